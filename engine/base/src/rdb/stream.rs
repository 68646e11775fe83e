//! Streams in snapshots.
//!
//! ```text
//! value     n:length, n times (id:string of 16 bytes, block:string)
//!           entries:length last:id
//!           (from type 19 on) first:id max-deleted:id added:length
//!           n:length, n times group
//!           (from type 26 on) duration:length maximum:length
//!           n:length, n times producer            what is remembered of producers' messages: for how many seconds,
//!           added:length duplicates:length        how many of each; how many were ever added and refused
//! group     name:string last:id
//!           (from type 19 on) entries-read:length
//!           n:length, n times (id:16 bytes, delivered:i64 LE, deliveries:length)
//!           n:length, n times consumer
//!           (type 27) n:length, n times id:16 bytes        which of the group's were released, in this order
//! consumer  name:string seen:i64 LE
//!           (from type 21 on) active:i64 LE
//!           n:length, n times id:16 bytes        which of the group's are its own
//! producer  name:string n:length, n times (message:string id)
//! id        ms:length seq:length                 except where its size is given: big-endian, ms first
//! ```
//!
//! Blocks are listpacks in the format of `engine/value/src/stream/block.rs`; times are Unix milliseconds. Type 15 is written by
//! Redis 5, 19 by 7.0, 21 by 7.2, 26 by 8.6, 27 by 8.8. We write 27 if the stream has released entries, 26 if it
//! remembers messages, and otherwise 19, which Redis 7.0 can read. Before a stream of type 19, an aux field that other servers ignore holds what
//! that type lacks: [`ACTIVE_TIMES`], an i64 LE for each consumer of each group.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::encode::Encoder;
use super::event::Value;
use super::kind;
use super::reader::{ReadResult, Reader, corrupt};
use super::steps::InSteps;
use crate::value::ordered_map::OrderedMap;
use crate::value::stream::{
    Block, Group, Idempotency, MessageKey, Name, Pending, Stream, StreamId,
};

/// Name of the aux field with the times at which the consumers of the next stream last received an entry.
pub(super) const ACTIVE_TIMES: &[u8] = b"stream-active-times";

/// The type of a stream.
pub(super) fn kind_of(stream: &Stream) -> u8 {
    let has_released = || stream.groups.iter().any(|(_, g)| g.released_len() > 0);
    if has_released() {
        kind::STREAM_5
    } else if stream.idempotency.is_some() {
        kind::STREAM_4
    } else {
        kind::STREAM_2
    }
}

/// The value of [`ACTIVE_TIMES`]; `None` if the stream's type has the times, or readers derive them correctly from
/// the times at which consumers were last seen.
pub(super) fn active_times(stream: &Stream) -> Option<Vec<u8>> {
    let consumers = || (stream.groups.iter()).flat_map(|(_, group)| group.consumers().iter());
    let known = consumers().all(|(_, consumer)| consumer.active_ms == consumer.seen_ms);
    (!known && kind_of(stream) < kind::STREAM_3).then(|| {
        let times = consumers().flat_map(|(_, consumer)| consumer.active_ms.to_le_bytes());
        times.collect()
    })
}

/// Progress in writing a stream. The stream must not change between the steps.
#[derive(Clone, Debug, Default)]
pub struct StreamPosition {
    next: Next,
    /// The stream's type, once its first part is written.
    kind: u8,
}

#[derive(Clone, Debug, Default)]
enum Next {
    #[default]
    Head,
    /// The blocks after this one.
    Blocks(Option<StreamId>),
    /// The next group after this one.
    Group(Option<Name>),
    /// The group's pending entries after this one.
    Pending(Name, Option<StreamId>),
    /// The group's consumers after this one.
    Consumer(Name, Option<Name>),
    /// The consumer's pending entries after this one.
    Owned(Name, Name, Option<StreamId>),
    /// The group's released entries from this position on.
    Released(Name, u64),
    /// The settings of what is remembered of messages.
    Idempotency,
    /// The producer after this one.
    Producer(Option<Name>),
}

fn after<'a, K: Ord, V>(
    tree: &'a OrderedMap<K, V>,
    last: &Option<K>,
) -> impl Iterator<Item = (&'a K, &'a V)> {
    match last {
        Some(last) => tree.iter_after(last),
        None => tree.iter(),
    }
}

impl StreamPosition {
    /// Writes up to about `bytes` more bytes; returns whether the stream is complete.
    pub fn step(&mut self, stream: &Stream, out: &mut Encoder, bytes: usize) -> bool {
        let end = out.pending().saturating_add(bytes);
        while out.pending() < end {
            if self.part(stream, out, end) {
                return true;
            }
        }
        false
    }

    /// Writes one part, or as much as fits, and sets what comes next.
    fn part(&mut self, stream: &Stream, out: &mut Encoder, end: usize) -> bool {
        let entries = &stream.entries;
        self.next = match &self.next {
            Next::Head => {
                self.kind = kind_of(stream);
                let skipped = emptied_block(stream);
                out.length((entries.block_count() - usize::from(skipped.is_some())) as u64);
                Next::Blocks(skipped)
            }
            Next::Blocks(last) => {
                let blocks = match last {
                    Some(last) => entries.blocks_after(last),
                    None => entries.blocks(),
                };
                let mut written = None;
                for (id, block) in blocks {
                    out.string(&id.to_bytes());
                    out.string(block.bytes());
                    written = Some(*id);
                    if out.pending() >= end {
                        break;
                    }
                }
                if written.is_some() {
                    Next::Blocks(written)
                } else {
                    out.length(entries.len());
                    for id in [entries.last_id, entries.first_id, entries.max_deleted_id] {
                        out.length(id.ms);
                        out.length(id.seq);
                    }
                    out.length(entries.entries_added);
                    out.length(stream.groups.len() as u64);
                    Next::Group(None)
                }
            }
            Next::Group(last) => {
                let mut groups = match last {
                    Some(last) => stream.groups.iter_after(last),
                    None => stream.groups.iter(),
                };
                let Some((name, group)) = groups.next() else {
                    self.next = Next::Idempotency;
                    return self.kind < kind::STREAM_4;
                };
                out.string(name);
                out.length(group.last_id.ms);
                out.length(group.last_id.seq);
                out.length(group.entries_read as u64);
                out.length(group.pending().len() as u64);
                Next::Pending(name.clone(), None)
            }
            Next::Pending(name, last) => {
                let Some(group) = stream.groups.get(name) else {
                    return true;
                };
                let mut written = None;
                for (id, pending) in after(group.pending(), last) {
                    out.raw(&id.to_bytes());
                    out.raw(&pending.delivered_ms().to_le_bytes());
                    out.length(pending.deliveries);
                    written = Some(*id);
                    if out.pending() >= end {
                        break;
                    }
                }
                if written.is_some() {
                    Next::Pending(name.clone(), written)
                } else {
                    out.length(group.consumers().len() as u64);
                    Next::Consumer(name.clone(), None)
                }
            }
            Next::Consumer(group_name, last) => {
                let group = stream.groups.get(group_name);
                match group.and_then(|group| after(group.consumers(), last).next()) {
                    None if self.kind < kind::STREAM_5 => Next::Group(Some(group_name.clone())),
                    None => {
                        out.length(group.map_or(0, |group| group.released_len() as u64));
                        Next::Released(group_name.clone(), 0)
                    }
                    Some((name, consumer)) => {
                        out.string(name);
                        out.raw(&consumer.seen_ms.to_le_bytes());
                        if self.kind >= kind::STREAM_3 {
                            out.raw(&consumer.active_ms.to_le_bytes());
                        }
                        out.length(consumer.pending().len() as u64);
                        Next::Owned(group_name.clone(), name.clone(), None)
                    }
                }
            }
            Next::Owned(group_name, name, last) => {
                let group = stream.groups.get(group_name);
                let consumer = group.and_then(|group| group.consumers().get(name));
                let mut written = None;
                for (id, ()) in consumer.iter().flat_map(|c| after(c.pending(), last)) {
                    out.raw(&id.to_bytes());
                    written = Some(*id);
                    if out.pending() >= end {
                        break;
                    }
                }
                if written.is_some() {
                    Next::Owned(group_name.clone(), name.clone(), written)
                } else {
                    Next::Consumer(group_name.clone(), Some(name.clone()))
                }
            }
            Next::Released(name, from) => {
                let group = stream.groups.get(name);
                let mut next = None;
                for (at, id) in group.into_iter().flat_map(|g| g.released_from(*from)) {
                    out.raw(&id.to_bytes());
                    next = Some(at + 1);
                    if out.pending() >= end {
                        break;
                    }
                }
                match next {
                    Some(next) => Next::Released(name.clone(), next),
                    None => Next::Group(Some(name.clone())),
                }
            }
            Next::Idempotency => {
                let unused = Idempotency::default();
                let idempotency = stream.idempotency.as_deref().unwrap_or(&unused);
                out.length(idempotency.duration_s);
                out.length(idempotency.max_size);
                out.length(idempotency.producers_len() as u64);
                Next::Producer(None)
            }
            Next::Producer(last) => {
                let idempotency = stream.idempotency.as_deref();
                let next =
                    idempotency.and_then(|all| Some((all, all.producer_after(last.as_ref())?)));
                let Some((idempotency, (name, messages))) = next else {
                    out.length(idempotency.map_or(0, |all| all.added));
                    out.length(idempotency.map_or(0, |all| all.duplicates));
                    return true;
                };
                out.string(name);
                out.length(messages as u64);
                for (message, id) in idempotency.messages(name) {
                    out.string(message);
                    out.length(id.ms);
                    out.length(id.seq);
                }
                Next::Producer(Some(name.clone()))
            }
        };
        false
    }
}

/// Decodes a stream, part by part.
#[derive(Debug)]
pub(super) struct Builder {
    kind: u8,
    stream: Stream,
    at: Stage,
    /// Number of groups that follow.
    groups: u64,
    group: Option<PartialGroup>,
    /// The value of [`ACTIVE_TIMES`] before the stream.
    active_times: Vec<u8>,
}

#[derive(Debug)]
enum Stage {
    Head,
    Blocks(u64),
    Meta,
    Group,
    Pending(u64),
    Consumers(u64),
    /// Number of consumers after this one, and of its pending entries.
    Owned(u64, u64),
    /// Number of released entries.
    Released(u64),
    Idempotency,
    /// Number of producers.
    Producers(u64),
    /// Number of producers after this one, and of its messages.
    Messages(u64, Name, u64),
}

/// A group that is being decoded.
#[derive(Debug)]
struct PartialGroup {
    name: Vec<u8>,
    group: Group,
    /// Pending entries whose consumer is not known yet.
    unowned: OrderedMap<StreamId, (i64, u64)>,
    /// The consumer that is being decoded.
    owner: Name,
}

impl Builder {
    pub(super) fn new(kind: u8, active_times: Vec<u8>) -> Builder {
        Builder {
            kind,
            stream: Stream::new(),
            at: Stage::Head,
            groups: 0,
            group: None,
            active_times,
        }
    }

    /// The stream, once [`Builder::step`] has returned true.
    pub(super) fn into_stream(mut self) -> Stream {
        let (times, _) = self.active_times.as_chunks::<8>();
        let mut times = times.iter().map(|time| i64::from_le_bytes(*time));
        let groups: Vec<Name> = match times.len() {
            0 => Vec::new(),
            _ => (self.stream.groups.iter())
                .map(|(name, _)| name.clone())
                .collect(),
        };
        for name in groups {
            self.stream.groups.edit(&name, |group| {
                let consumers: Vec<Name> = (group.consumers().iter())
                    .map(|(name, _)| name.clone())
                    .collect();
                for (consumer, time_ms) in consumers.iter().zip(&mut times) {
                    group.set_active(consumer, time_ms);
                }
            });
        }
        self.stream
    }
}

impl InSteps for Builder {
    fn value(self: Box<Self>) -> Value {
        Value::Stream(Box::new(self.into_stream()))
    }

    fn expected(&self) -> &'static str {
        "the parts of a stream"
    }

    fn step(&mut self, reader: &mut Reader<'_>) -> ReadResult<bool> {
        self.at = match (&self.at, &mut self.group) {
            (Stage::Head, _) => Stage::Blocks(reader.length()?),
            (Stage::Blocks(0), _) => Stage::Meta,
            (Stage::Blocks(left), _) => {
                let left = left - 1;
                let id = <[u8; 16]>::try_from(reader.string()?)
                    .map_err(|_| corrupt("Stream node key entry is not the size of a stream ID"))?;
                let block = Block::from_bytes(reader.string()?)
                    .map_err(|_| corrupt("Stream listpack integrity check failed."))?;
                if !(self.stream.entries).insert_block(StreamId::from_bytes(id), block) {
                    return Err(corrupt("Listpack re-added with existing key"));
                }
                Stage::Blocks(left)
            }
            (Stage::Meta, _) => {
                self.meta(reader)?;
                Stage::Group
            }
            (Stage::Group, _) if self.groups == 0 && self.kind >= kind::STREAM_4 => {
                Stage::Idempotency
            }
            (Stage::Group, _) if self.groups == 0 => return Ok(true),
            (Stage::Group, _) => Stage::Pending(self.group_head(reader)?),
            (Stage::Pending(0), _) => Stage::Consumers(reader.length()?),
            (Stage::Pending(left), Some(partial)) => {
                let id = StreamId::from_bytes(reader.array()?);
                let delivered_ms = i64::from_le_bytes(reader.array()?);
                let known = (delivered_ms, reader.length()?);
                if partial.unowned.insert(id, known).is_some() {
                    return Err(corrupt(
                        "Duplicated global PEL entry loading stream consumer group",
                    ));
                }
                Stage::Pending(left - 1)
            }
            (Stage::Consumers(0), _) if self.kind >= kind::STREAM_5 => {
                Stage::Released(reader.length()?)
            }
            (Stage::Consumers(0) | Stage::Released(0), Some(_)) => {
                self.end_group()?;
                Stage::Group
            }
            (Stage::Released(left), Some(partial)) => {
                let id = StreamId::from_bytes(reader.array()?);
                let (_, deliveries) = (partial.unowned.remove(&id))
                    .ok_or_else(|| corrupt("Released entry not found in group global PEL"))?;
                partial.group.release(id, deliveries);
                Stage::Released(left - 1)
            }
            (Stage::Idempotency, _) => {
                let (duration_s, max_size) = (reader.length()?, reader.length()?);
                let producers = reader.length()?;
                let idempotency = Idempotency::new(duration_s, max_size);
                self.stream.idempotency = Some(Box::new(idempotency));
                Stage::Producers(producers)
            }
            (Stage::Producers(0), _) => {
                let (added, duplicates) = (reader.length()?, reader.length()?);
                if let Some(idempotency) = &mut self.stream.idempotency {
                    (idempotency.added, idempotency.duplicates) = (added, duplicates);
                }
                // Redis writes these fields for every stream.
                if self.stream.idempotency.as_deref() == Some(&Idempotency::default()) {
                    self.stream.idempotency = None;
                }
                return Ok(true);
            }
            (Stage::Producers(left), _) => {
                let name = Name::from(reader.string()?);
                Stage::Messages(left - 1, name, reader.length()?)
            }
            (Stage::Messages(left, _, 0), _) => Stage::Producers(*left),
            (Stage::Messages(left, producer, messages), _) => {
                let message = reader.string()?;
                let id = read_id(reader)?;
                let message = MessageKey {
                    producer,
                    message: &message,
                };
                if let Some(idempotency) = &mut self.stream.idempotency {
                    idempotency.insert(message, id);
                }
                Stage::Messages(*left, producer.clone(), messages - 1)
            }
            (Stage::Consumers(left), Some(partial)) => {
                let left = left - 1;
                let name = reader.string()?;
                let seen_ms = i64::from_le_bytes(reader.array()?);
                let active_ms = if self.kind >= kind::STREAM_3 {
                    i64::from_le_bytes(reader.array()?)
                } else {
                    seen_ms
                };
                let owned = reader.length()?;
                partial.owner = (partial.group)
                    .add_consumer(&name, seen_ms)
                    .ok_or_else(|| corrupt("Duplicate stream consumer detected."))?;
                partial.group.set_active(&name, active_ms);
                Stage::Owned(left, owned)
            }
            (Stage::Owned(left, 0), _) => Stage::Consumers(*left),
            (Stage::Owned(left, owned), Some(partial)) => {
                let id = StreamId::from_bytes(reader.array()?);
                let (delivered_ms, deliveries) = partial
                    .unowned
                    .remove(&id)
                    .ok_or_else(|| corrupt("Consumer entry not found in group global PEL"))?;
                let pending = Pending::new(partial.owner.clone(), delivered_ms, deliveries);
                partial.group.assign(id, pending);
                Stage::Owned(*left, owned - 1)
            }
            // `group` is set whenever a group is being decoded.
            (
                Stage::Pending(_) | Stage::Consumers(_) | Stage::Owned(..) | Stage::Released(_),
                None,
            ) => {
                return Err(corrupt("Stream cgroup loading failed."));
            }
        };
        Ok(false)
    }
}

impl Builder {
    /// Reads the counters and the number of groups.
    fn meta(&mut self, reader: &mut Reader<'_>) -> ReadResult<()> {
        let entries = &mut self.stream.entries;
        let length = reader.length()?;
        let last_id = read_id(reader)?;
        let (mut first_id, mut max_deleted_id) = (StreamId::MIN, StreamId::MIN);
        let mut added = length;
        if self.kind >= kind::STREAM_2 {
            first_id = read_id(reader)?;
            max_deleted_id = read_id(reader)?;
            added = reader.length()?;
        } else if let Some(first) = entries.iter().next() {
            first_id = first.id;
        }
        self.groups = reader.length()?;
        if entries.len() != length {
            return Err(corrupt("Stream length inconsistent with rax entries"));
        }
        entries.last_id = last_id;
        entries.first_id = first_id;
        entries.max_deleted_id = max_deleted_id;
        entries.entries_added = added;
        Ok(())
    }

    /// Starts a group; returns its number of pending entries.
    fn group_head(&mut self, reader: &mut Reader<'_>) -> ReadResult<u64> {
        let name = reader.string()?;
        let last_id = read_id(reader)?;
        let entries_read = if self.kind >= kind::STREAM_2 {
            reader.length()? as i64
        } else {
            self.stream.entries.entries_up_to(last_id)
        };
        let pending = reader.length()?;
        if self.stream.groups.get(&name).is_some() {
            return Err(corrupt("Duplicated consumer group name"));
        }
        self.groups -= 1;
        self.group = Some(PartialGroup {
            name,
            group: Group::new(last_id, entries_read),
            unowned: OrderedMap::default(),
            owner: Name::from(&b""[..]),
        });
        Ok(pending)
    }

    fn end_group(&mut self) -> ReadResult<()> {
        if let Some(partial) = self.group.take() {
            if !partial.unowned.is_empty() {
                return Err(corrupt("Stream CG PEL entry without consumer"));
            }
            self.stream.groups.add(&partial.name, partial.group);
        }
        Ok(())
    }
}

fn read_id(reader: &mut Reader<'_>) -> ReadResult<StreamId> {
    Ok(StreamId {
        ms: reader.length()?,
        seq: reader.length()?,
    })
}

/// The first block, if trimming has left only deleted entries in it. Redis 8.12 refuses a file that has such a block.
fn emptied_block(stream: &Stream) -> Option<StreamId> {
    let mut bases = stream.entries.blocks().map(|(base, _)| *base);
    let (first, second) = (bases.next(), bases.next());
    let oldest = stream.entries.iter().next();
    first.filter(|_| oldest.is_none_or(|item| second.is_some_and(|base| item.id >= base)))
}

#[cfg(test)]
#[path = "stream_tests.rs"]
mod tests;
