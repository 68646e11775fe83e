//! Writes a stream as commands, in steps.
//!
//! ```text
//! XADD key id field value…                                for each entry and each gap; if there is none:
//! XADD key MAXLEN 0 last-id x y
//! XSETID key last-id ENTRIESADDED n MAXDELETEDID id
//! XGROUP CREATE key group last-id ENTRIESREAD n           for each group; then for its consumers
//! XGROUP CREATECONSUMER key group consumer
//! XCLAIM key group consumer 0 id TIME ms RETRYCOUNT n JUSTID FORCE      and for what is pending
//! XNACK key group FAIL IDS 1 id RETRYCOUNT n FORCE                      without a consumer
//! XCFGSET key IDMP-DURATION seconds IDMP-MAXSIZE count                  if messages are remembered
//! XIDMPRECORD key producer message id                                   for each
//! XTRIM key MINID id, XDEL key id…                        if there are gaps; then XSETID again
//! ```
//!
//! A *gap* is an entry that was deleted, but is still pending or remembered. Commands can say that only of an entry that exists,
//! so there is one for the time being.

use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::mem;

use super::{CommandBuilder, MAX_PER_COMMAND};
use crate::resp::write_command;
use crate::value::number::ItoaBuffer;
use crate::value::stream::{Group, Name, Pending, Stream, StreamId};

/// The state of writing one stream as commands, in steps.
pub struct StreamJob {
    /// The stream as it was when the job began.
    pub stream: Rc<Stream>,
    gaps: BTreeSet<StreamId>,
    /// The last id while the gaps are filled.
    top_id: StreamId,
    at: Part,
}

/// What comes next. An optional name or id is the last one that is done.
enum Part {
    /// Looking for gaps among the pending entries of a group.
    PendingGaps(Name, Option<StreamId>),
    /// Looking for gaps among the messages of producers.
    MessageGaps(Option<Name>),
    /// The entries and gaps, beginning with this one.
    Entries(StreamId),
    Counters,
    Group(Option<Name>),
    /// The consumers of a group.
    Consumers(Name, Option<Name>),
    /// The pending entries of a group.
    Pending(Name, Option<StreamId>),
    /// The released entries of a group, from this position on.
    Released(Name, u64),
    /// The messages of producers.
    Messages(Option<Name>),
    /// The deletion of the gaps.
    Gaps,
    End,
}

impl StreamJob {
    /// A job that has written nothing yet.
    pub fn new(stream: Rc<Stream>) -> StreamJob {
        StreamJob {
            at: gaps_of_group_after(&stream, None),
            gaps: BTreeSet::new(),
            top_id: StreamId::MIN,
            stream,
        }
    }

    /// Writes the next commands, if any; returns true at the end.
    pub fn step(&mut self, out: &mut Vec<u8>, key: &[u8]) -> bool {
        self.at = match mem::replace(&mut self.at, Part::End) {
            Part::PendingGaps(group, after) => self.find_pending_gaps(group, after),
            Part::MessageGaps(after) => self.find_message_gaps(after),
            Part::Entries(from) => self.entries(out, key, from),
            Part::Counters => self.counters(out, key),
            Part::Group(after) => self.next_group(out, key, after),
            Part::Consumers(group, after) => self.consumers(out, key, group, after),
            Part::Pending(group, after) => self.pending(out, key, group, after),
            Part::Released(group, from) => self.released(out, key, group, from),
            Part::Messages(after) => self.messages(out, key, after),
            Part::Gaps => self.delete_gaps(out, key),
            Part::End => Part::End,
        };
        matches!(self.at, Part::End)
    }

    fn find_pending_gaps(&mut self, group: Name, after: Option<StreamId>) -> Part {
        let mut last = None;
        for (id, _) in next_pending(&self.stream, &group, after) {
            last = Some(*id);
            if self.stream.entries.get(*id).is_none() {
                self.gaps.insert(*id);
            }
        }
        match last {
            None => gaps_of_group_after(&self.stream, Some(&group)),
            last => Part::PendingGaps(group, last),
        }
    }

    fn find_message_gaps(&mut self, after: Option<Name>) -> Part {
        let Some((producer, messages)) = next_producer(&self.stream, after) else {
            // (Only a forged `RESTORE` names this id, which no entry can have.)
            self.gaps.remove(&StreamId::MIN);
            return Part::Entries(StreamId::MIN);
        };
        let ids = messages.map(|(_, id)| id);
        (self.gaps).extend(ids.filter(|id| self.stream.entries.get(*id).is_none()));
        Part::MessageGaps(Some(producer))
    }

    fn entries(&self, out: &mut Vec<u8>, key: &[u8], from: StreamId) -> Part {
        let mut entries = self.stream.entries.range(from, StreamId::MAX).peekable();
        let mut gaps = self.gaps.range(from..).copied().peekable();
        for count in 0.. {
            let next_entry = entries.peek().map(|entry| entry.id);
            let Some(id) = next_entry.into_iter().chain(gaps.peek().copied()).min() else {
                break;
            };
            if count == MAX_PER_COMMAND {
                return Part::Entries(id);
            }
            let Some(entry) = entries.next_if(|entry| entry.id == id) else {
                gaps.next();
                write_command(out, &[b"XADD", key, &id.text(), b"x", b"y"]);
                continue;
            };
            let mut args = CommandBuilder::new(b"XADD", key);
            args.push(&id.text());
            for (field, value) in entry.pairs() {
                args.push(&field.text());
                args.push(&value.text());
            }
            args.write(out);
        }
        Part::Counters
    }

    /// Groups need them: none can have read more entries than were added.
    fn counters(&mut self, out: &mut Vec<u8>, key: &[u8]) -> Part {
        let entries = &self.stream.entries;
        if let Some(last_gap) = self.gaps.last() {
            self.top_id = entries.last_id.max(*last_gap);
            let added = entries
                .entries_added
                .max(entries.len() + self.gaps.len() as u64);
            write_counters(out, key, self.top_id, added, StreamId::MIN);
            return Part::Group(None);
        }
        if entries.is_empty() {
            let id = entries.last_id.max(StreamId { ms: 0, seq: 1 }).text();
            write_command(out, &[b"XADD", key, b"MAXLEN", b"0", &id, b"x", b"y"]);
        }
        write_counters(
            out,
            key,
            entries.last_id,
            entries.entries_added,
            entries.max_deleted_id,
        );
        Part::Group(None)
    }

    fn next_group(&self, out: &mut Vec<u8>, key: &[u8], after: Option<Name>) -> Part {
        if let Some((name, group)) = group_after(&self.stream, after.as_ref()) {
            let (last, read) = (group.last_id.text(), ItoaBuffer::new(group.entries_read));
            write_command(
                out,
                &[
                    b"XGROUP",
                    b"CREATE",
                    key,
                    name,
                    &last,
                    b"ENTRIESREAD",
                    &read,
                ],
            );
            return Part::Consumers(Rc::clone(name), None);
        }
        if let Some(idempotency) = &self.stream.idempotency {
            let [seconds, count] = [idempotency.duration_s, idempotency.max_size].map(number);
            write_command(
                out,
                &[
                    b"XCFGSET",
                    key,
                    b"IDMP-DURATION",
                    &seconds,
                    b"IDMP-MAXSIZE",
                    &count,
                ],
            );
        }
        Part::Messages(None)
    }

    fn consumers(&self, out: &mut Vec<u8>, key: &[u8], group: Name, after: Option<Name>) -> Part {
        let all = group_of(&self.stream, &group).consumers();
        let rest = after
            .as_ref()
            .map_or_else(|| all.iter(), |last| all.iter_after(last));
        let mut last = None;
        for (consumer, _) in rest.take(MAX_PER_COMMAND) {
            write_command(out, &[b"XGROUP", b"CREATECONSUMER", key, &group, consumer]);
            last = Some(Rc::clone(consumer));
        }
        match last {
            None => Part::Pending(group, None),
            last => Part::Consumers(group, last),
        }
    }

    fn pending(&self, out: &mut Vec<u8>, key: &[u8], group: Name, after: Option<StreamId>) -> Part {
        let mut last = None;
        for (id, pending) in next_pending(&self.stream, &group, after) {
            last = Some(*id);
            let Some(owner) = pending.owner() else {
                continue;
            };
            let (time, count) = (
                ItoaBuffer::new(pending.delivered_ms()),
                number(pending.deliveries),
            );
            let head: [&[u8]; 6] = [b"XCLAIM", key, &group, owner, b"0", &id.text()];
            let tail: [&[u8]; 6] = [b"TIME", &time, b"RETRYCOUNT", &count, b"JUSTID", b"FORCE"];
            write_command(out, &[head, tail].concat());
        }
        match last {
            None => Part::Released(group, 0),
            last => Part::Pending(group, last),
        }
    }

    fn released(&self, out: &mut Vec<u8>, key: &[u8], name: Name, from: u64) -> Part {
        let (group, mut next) = (group_of(&self.stream, &name), None);
        for (at, id) in group.released_from(from).take(MAX_PER_COMMAND) {
            next = Some(at + 1);
            let count = number(
                group
                    .pending()
                    .get(&id)
                    .map_or(0, |pending| pending.deliveries),
            );
            let head: [&[u8]; 7] = [b"XNACK", key, &name, b"FAIL", b"IDS", b"1", &id.text()];
            let tail: [&[u8]; 3] = [b"RETRYCOUNT", &count, b"FORCE"];
            write_command(out, &[&head[..], &tail[..]].concat());
        }
        match next {
            None => Part::Group(Some(name)),
            Some(next) => Part::Released(name, next),
        }
    }

    fn messages(&self, out: &mut Vec<u8>, key: &[u8], after: Option<Name>) -> Part {
        let Some((producer, messages)) = next_producer(&self.stream, after) else {
            return if self.gaps.is_empty() {
                Part::End
            } else {
                Part::Gaps
            };
        };
        for (message, id) in messages.filter(|(_, id)| !id.is_zero()) {
            write_command(out, &[b"XIDMPRECORD", key, &producer, message, &id.text()]);
        }
        Part::Messages(Some(producer))
    }

    /// Writes the commands that delete some gaps. Those before the first entry are trimmed: Redis cannot be told that nothing
    /// was deleted after an `XDEL`.
    fn delete_gaps(&mut self, out: &mut Vec<u8>, key: &[u8]) -> Part {
        let entries = &self.stream.entries;
        let first_entry = entries.iter().next().map(|entry| entry.id);
        let mut some = Vec::from_iter((0..MAX_PER_COMMAND).map_while(|_| self.gaps.pop_first()));
        if first_entry.is_none_or(|first| some.first().is_some_and(|gap| *gap < first)) {
            some.retain(|gap| first_entry.is_some_and(|first| first < *gap));
            match first_entry
                .into_iter()
                .chain(self.gaps.first().copied())
                .min()
            {
                Some(kept) => write_command(out, &[b"XTRIM", key, b"MINID", &kept.text()]),
                None => write_command(out, &[b"XTRIM", key, b"MAXLEN", b"0"]),
            }
        }
        let mut args = CommandBuilder::new(b"XDEL", key);
        some.iter().for_each(|gap| args.push(&gap.text()));
        args.write(out);
        if !self.gaps.is_empty() {
            return Part::Gaps;
        }
        // (The last id cannot be set below one that counts as deleted.)
        write_counters(
            out,
            key,
            self.top_id,
            entries.entries_added,
            entries.max_deleted_id,
        );
        if self.top_id != entries.last_id {
            write_command(out, &[b"XSETID", key, &entries.last_id.text()]);
        }
        Part::End
    }
}

fn write_counters(
    out: &mut Vec<u8>,
    key: &[u8],
    last: StreamId,
    added: u64,
    max_deleted: StreamId,
) {
    let (last, added, deleted) = (last.text(), number(added), max_deleted.text());
    write_command(
        out,
        &[
            b"XSETID",
            key,
            &last,
            b"ENTRIESADDED",
            &added,
            b"MAXDELETEDID",
            &deleted,
        ],
    );
}

/// A counter as an argument. It may have counted on from the largest number that commands accept.
fn number(number: u64) -> Vec<u8> {
    alloc::format!("{}", number.min(i64::MAX as u64)).into_bytes()
}

fn group_of<'a>(stream: &'a Stream, name: &[u8]) -> &'a Group {
    stream.groups.get(name).expect("the stream does not change")
}

fn group_after<'a>(stream: &'a Stream, last: Option<&Name>) -> Option<(&'a Name, &'a Group)> {
    match last {
        None => stream.groups.iter().next(),
        Some(name) => stream.groups.iter_after(name).next(),
    }
}

fn gaps_of_group_after(stream: &Stream, last: Option<&Name>) -> Part {
    match group_after(stream, last) {
        Some((name, _)) => Part::PendingGaps(Rc::clone(name), None),
        None => Part::MessageGaps(None),
    }
}

/// The pending entries of a group for one step.
fn next_pending<'a>(
    stream: &'a Stream,
    group: &[u8],
    after: Option<StreamId>,
) -> impl Iterator<Item = (&'a StreamId, &'a Pending)> + use<'a> {
    let all = group_of(stream, group).pending();
    let rest = after.map_or_else(|| all.iter(), |last| all.iter_after(&last));
    rest.take(MAX_PER_COMMAND)
}

/// The next producer, with its messages and their entries.
fn next_producer(
    stream: &Stream,
    after: Option<Name>,
) -> Option<(Name, impl Iterator<Item = (&Name, StreamId)>)> {
    let all = stream.idempotency.as_deref()?;
    let (producer, _) = all.producer_after(after.as_ref())?;
    Some((Rc::clone(producer), all.messages(producer)))
}
