//! Decodes a batch of requests and prefetches the data that they will access.
//!
//! Bytes come from *sources*: what was read from a connection now, appended to what its session had buffered. Each
//! memory access of a lookup depends on the one before, so the whole batch takes each step together: hash and
//! segment, bucket, entry, and then the element of a large collection.

use alloc::vec::Vec;
use core::mem;
use core::ops::Range;
use smallvec::SmallVec;

use super::{ADOPT_MIN_BYTES, Turn};
use crate::client::{Session, alert};
use crate::config::MemcachedProtocol;
use crate::executor::table::{Command, Index, Shape};
use crate::face::ConnId;
use crate::features::acl::login;
use crate::features::memory::client_memory::Closing;
use crate::memcached::{self, Dialect, Frame};
use crate::resp::{Arg, Decoded, Limits, Partial, ProtocolError, decode};
use crate::store::{Key, Located, Object, Store, Table, same_key};
use crate::value::hashtable::{fetch, prefetch_lines};
use crate::value::long_text::LongText;
use crate::value::zset;

/// Requests per batch: enough to overlap the cache misses, few enough for the prefetched lines to stay in the cache.
const BATCH: usize = 32;

/// Sessions are prefetched this many reads ahead, not all at once: a processor fetches only a few dozen lines at a time.
const AHEAD: usize = 8;

/// A read with at least this many requests counts for [`crate::Engine::pipelines`]. Fewer are often one transaction.
const PIPELINE_MIN: u32 = 8;

/// Buffers that are reused from turn to turn.
#[derive(Debug, Default)]
pub(crate) struct Scratch {
    pub(super) batch: Batch,
    pub(super) sources: Vec<Source>,
}

/// Requests that are decoded.
#[derive(Debug, Default)]
pub(super) struct Batch {
    pub requests: Vec<BatchedRequest>,
    /// The words of all of them.
    pub args: Vec<Arg>,
    /// The databases and hashes of the batch's first keys.
    lookups: Vec<(usize, Located)>,
    /// The batch has a command that looks up an element of a collection.
    has_elements: bool,
}

/// The requests of one connection.
#[derive(Debug)]
pub(super) struct Source {
    pub(super) conn: ConnId,
    pub(super) origin: Origin,
    /// Bytes that were decoded.
    pub(super) decoded: usize,
    /// Requests that were decoded and not yet counted for the session.
    pub(super) requests: u32,
    /// Bytes whose requests were executed.
    pub(super) done: usize,
    /// The state of the incomplete request at `decoded`.
    pub(super) partial: Partial,
    pub(super) partial_args: Vec<Arg>,
    /// No more requests of this connection are executed in this turn.
    pub(super) halted: bool,
    /// The most requests for the next batch. After a wait it begins small: the next request may well have to wait, too.
    lookahead: usize,
}

/// Where the bytes are.
#[derive(Debug)]
pub(super) enum Origin {
    /// An index of the turn's reads.
    Read(u32),
    /// The session's buffer, with the new bytes appended.
    Kept(LongText),
}

impl Origin {
    #[inline(always)]
    pub(super) fn bytes<'a>(&'a self, reads: &'a [(ConnId, &[u8])]) -> &'a [u8] {
        match self {
            Origin::Read(read) => reads[*read as usize].1,
            Origin::Kept(kept) => kept,
        }
    }
}

/// A decoded request.
#[derive(Debug)]
pub(super) struct BatchedRequest {
    pub(super) source: u32,
    /// The database that its session has selected, ignoring a SELECT earlier in the batch.
    pub(super) db: usize,
    /// Where the request's bytes are in the source.
    pub(super) start: usize,
    pub(super) len: usize,
    pub(super) kind: RequestKind,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum RequestKind {
    Command {
        /// The range of its words in `Batch::args`.
        args: (u32, u32),
        canonical: bool,
        /// The command and its number, if the name is known.
        command: Option<&'static Command>,
        number: u16,
        /// Without a key or an element for which the request has too few words.
        shape: Shape,
        /// The hash of its first key, if the shape has one.
        hash: u64,
    },
    Inline {
        line: usize,
    },
    Broken(ProtocolError),
    Memcached {
        frame: Frame,
        hash: Option<u64>,
    },
}

impl RequestKind {
    /// A command whose words begin at `first` among those of the batch, and whose key is not hashed yet.
    #[inline(always)]
    fn command(
        index: &Index,
        bytes: &[u8],
        args: &[Arg],
        first: usize,
        canonical: bool,
    ) -> RequestKind {
        let found = index.find(args[first].of(bytes));
        let mut shape = found.map_or(Shape::default(), |(number, _)| index.shape(number));
        for at in [&mut shape.key, &mut shape.element] {
            if first + usize::from(*at) >= args.len() {
                *at = 0;
            }
        }
        RequestKind::Command {
            args: (first as u32, args.len() as u32),
            canonical,
            command: found.map(|(_, command)| command),
            number: found.map_or(0, |(number, _)| number as u16),
            shape,
            hash: 0,
        }
    }
}

impl Turn<'_> {
    /// Creates a source for each connection that has sent something or can continue.
    pub(super) fn open_sources(&mut self) {
        // With a single one there is nothing to overlap.
        if self.reads.len() > 1 {
            (0..AHEAD).for_each(|read| self.prefetch_read(read));
        }
        self.engine.state.stats.turns_with_reads += u64::from(!self.reads.is_empty());
        for (i, &(conn, bytes)) in self.reads.iter().enumerate() {
            self.prefetch_read(i + AHEAD);
            if self.engine.is_link(conn) {
                self.link_reads = true;
                continue;
            }
            let now = self.engine.time();
            let state = &mut self.engine.state;
            state.stats.bytes_in += bytes.len() as u64;
            state.stats.reads += 1;
            let Some(session) = state.sessions.clients.get_mut(conn) else {
                continue;
            };
            session.bytes_in += bytes.len() as u64;
            session.reads += 1;
            if session.is(alert::TUNNEL) {
                self.engine.receive_tunnel(now, conn, bytes);
                continue;
            }
            if session.query.is_empty() {
                let source = Source::new(session, Origin::Read(i as u32), 0..bytes.len());
                self.scratch.sources.push(source);
            } else {
                let (mut kept, start) = session.query.take();
                let need = kept.len() + bytes.len();
                if need > kept.capacity() {
                    let room = capacity_for_word(&session.partial, need).filter(|_| start == 0);
                    kept.reserve_exact(room.unwrap_or_else(|| buffer_capacity(need)) - kept.len());
                }
                kept.extend_from_slice(bytes);
                let requests = &kept[start..];
                if requests.len() as u64 > state.config.client_query_buffer_limit {
                    Closing!(state).close_for_query(conn, requests, now);
                    continue;
                }
                if login::is_flood(&state.acl, session, requests) {
                    // (Its first bytes are not logged: they may be a mistyped password.)
                    Closing!(state).close_for_query(conn, b"", now);
                    continue;
                }
                let source = Source::kept(session, kept, start);
                self.scratch.sources.push(source);
            }
            state.sessions.clients.weigh(conn);
        }
        let state = &mut self.engine.state;
        while let Some(conn) = state.sessions.clients.next_resumed() {
            let Some(session) = state.sessions.clients.get_mut(conn) else {
                continue;
            };
            let has_waited = session.is_held_up;
            session.is_held_up &= !session.runs();
            if session.runs() && !session.query.is_empty() {
                let (kept, start) = session.query.take();
                let mut source = Source::kept(session, kept, start);
                if has_waited {
                    source.lookahead = 1;
                }
                self.scratch.sources.push(source);
            }
            // The reply to a forwarded request has waited for this turn, to leave with the next ones.
            if mem::take(&mut session.gathers_replies) {
                state.sessions.clients.queue_output(conn);
            }
        }
        if let Some(tickets) = state.sessions.take_first_in_turn() {
            let place = |source: &Source| tickets.get(&source.conn).copied().unwrap_or(u64::MAX);
            self.scratch.sources.sort_by_cached_key(place);
        }
    }

    /// Prefetches the session and the first request of a read, if there is one at this index.
    #[inline(always)]
    fn prefetch_read(&self, read: usize) {
        if let Some(&(conn, bytes)) = self.reads.get(read) {
            self.engine.state.sessions.clients.prefetch(conn);
            // (An I/O thread may have written them on another core.)
            prefetch_lines(bytes.as_ptr(), bytes.len().min(128));
        }
    }

    /// Decodes the next batch and prefetches its data. The batch must be empty.
    pub(super) fn decode_ahead(&mut self) {
        while self.scratch.batch.requests.len() < BATCH && self.source < self.scratch.sources.len()
        {
            match self.decode_source() {
                Decode::More => {}
                Decode::NextSource => self.source += 1,
                Decode::EndBatch => break,
            }
        }
        // (Their segments were prefetched while decoding.)
        let lookups = self.scratch.batch.lookups.iter().copied();
        self.engine.state.keyspace.store.prefetch_located(lookups);
        // With a single request there is nothing to overlap.
        if self.scratch.batch.has_elements && self.scratch.batch.requests.len() > 1 {
            self.prefetch_elements();
        }
    }

    /// Decodes requests of the current source, as many as the batch takes.
    #[inline(never)]
    fn decode_source(&mut self) -> Decode {
        let state = &mut self.engine.state;
        let scratch = &mut self.scratch;
        let source = &mut scratch.sources[self.source];
        let session = state.sessions.clients.get_mut(source.conn);
        let Some(session) = session.filter(|session| session.runs() && !source.halted) else {
            source.halted = true;
            return Decode::NextSource;
        };
        let limits = Limits {
            bulk: state.config.proto_max_bulk_len,
            unauthenticated: session.is(alert::UNAUTHENTICATED),
        };
        // The limits for a request depend on whether the AUTH before it succeeds: decode one at a time until then.
        let is_ours = |item: &BatchedRequest| item.source as usize == self.source;
        if limits.unauthenticated && scratch.batch.requests.last().is_some_and(is_ours) {
            return Decode::EndBatch;
        }
        if session.is(alert::MEMCACHED) {
            return self.decode_memcached();
        }
        session.out.prefetch();
        let (db, earlier) = (session.db, scratch.batch.requests.len());
        let all = source.origin.bytes(self.reads);
        let next = loop {
            let first = scratch.batch.args.len();
            if !source.partial_args.is_empty() {
                scratch.batch.args.append(&mut source.partial_args);
            }
            let (start, bytes) = (source.decoded, &all[source.decoded..]);
            let (len, kind) =
                match decode(bytes, &mut source.partial, &mut scratch.batch.args, &limits) {
                    Ok(Decoded::Command { len, canonical }) => {
                        let (index, args) = (&state.index, &scratch.batch.args);
                        (
                            len,
                            RequestKind::command(index, bytes, args, first, canonical),
                        )
                    }
                    Ok(Decoded::Inline { len, line }) => (len, RequestKind::Inline { line }),
                    Ok(Decoded::Empty { len }) => {
                        source.decoded += len;
                        break Decode::More;
                    }
                    Ok(Decoded::Incomplete) => {
                        if scratch.batch.args.len() > first {
                            source
                                .partial_args
                                .extend(scratch.batch.args.drain(first..));
                        }
                        session.awaited_bytes = source.partial.wanted(0);
                        session.pipelined += u64::from(source.requests);
                        session.pipelines += u64::from(source.requests > 0);
                        state.stats.pipelines += u64::from(source.requests >= PIPELINE_MIN);
                        source.requests = 0;
                        break Decode::NextSource;
                    }
                    Err(error) => (bytes.len(), RequestKind::Broken(error)),
                };
            source.decoded += len;
            source.requests += 1;
            scratch.batch.requests.push(BatchedRequest {
                source: self.source as u32,
                db,
                start,
                len,
                kind,
            });
            if scratch.batch.requests.len() == BATCH || limits.unauthenticated {
                break Decode::More;
            }
            if scratch.batch.requests.len() - earlier == source.lookahead {
                source.lookahead *= 2;
                break Decode::EndBatch;
            }
        };
        (scratch.batch).hash_keys(earlier, all, &state.keyspace.store, db);
        next
    }

    /// Decodes one request of the current source in memcached's protocol.
    #[inline(never)]
    fn decode_memcached(&mut self) -> Decode {
        let state = &mut self.engine.state;
        let source = &mut self.scratch.sources[self.source];
        let Some(session) = state.sessions.clients.get_mut(source.conn) else {
            return Decode::NextSource;
        };
        let bytes = source.origin.bytes(self.reads);
        if session.skip_bytes > 0 {
            // (The request that announced them ended its batch, so all before them is done.)
            let skipped = (bytes.len() - source.decoded).min(session.skip_bytes as usize);
            session.skip_bytes -= skipped as u32;
            source.decoded += skipped;
            source.done = source.decoded;
        }
        let (start, bytes) = (source.decoded, &bytes[source.decoded..]);
        let limits = memcached::Limits {
            block: state.config.memcached_max_item_size as usize,
            unauthenticated: session.is(alert::UNAUTHENTICATED),
        };
        let framed = bytes.first().and_then(|first| {
            let new = || match state.config.memcached_protocol {
                MemcachedProtocol::Auto => Dialect::of(*first),
                MemcachedProtocol::Ascii => Dialect::Text,
                MemcachedProtocol::Binary => Dialect::Binary,
            };
            let dialect = *session.memcached.dialect.get_or_insert_with(new);
            memcached::frame(dialect, bytes, &mut source.partial, &limits)
        });
        let Some((len, frame)) = framed else {
            session.awaited_bytes = source.partial.wanted(0);
            return Decode::NextSource;
        };
        let store = &state.keyspace.store;
        let hash = frame.key(&bytes[..len]).map(|key| store.hasher().hash(key));
        if let Some(hash) = hash {
            let table = store.database(session.db).table();
            add_lookup(&mut self.scratch.batch.lookups, table, session.db, hash);
        }
        source.decoded += len;
        self.scratch.batch.requests.push(BatchedRequest {
            source: self.source as u32,
            db: session.db,
            start,
            len,
            kind: RequestKind::Memcached { frame, hash },
        });
        match frame.skip() {
            0 => Decode::More,
            _ => Decode::EndBatch,
        }
    }

    /// Prefetches elements of large collections, which miss the cache just like keys. The entries should have arrived
    /// by now.
    #[inline(never)]
    fn prefetch_elements(&self) {
        // (Remember the last collection: often many requests use the same one.)
        let mut last = None;
        let mut members = SmallVec::<_, BATCH>::new();
        fetch(self.scratch.batch.requests.iter().filter_map(|item| {
            let RequestKind::Command {
                args, shape, hash, ..
            } = item.kind
            else {
                return None;
            };
            if shape.element == 0 {
                return None;
            }
            let source = &self.scratch.sources[item.source as usize];
            let bytes = &source.origin.bytes(self.reads)[item.start..];
            let word =
                |at: u8| self.scratch.batch.args[args.0 as usize + usize::from(at)].of(bytes);
            let object = match last {
                Some((key, object)) if key == (item.db, hash) => object,
                _ => {
                    let bytes = word(shape.key);
                    let store = &self.engine.state.keyspace.store;
                    let found = store.find_entry(item.db, Key { bytes, hash });
                    let object = found.and_then(|(_, entry)| entry.resident_object());
                    last = Some(((item.db, hash), object));
                    object
                }
            };
            if let Object::ZSet(set) = object? {
                members.push(set.ahead(word(shape.element))?);
            }
            object?.ahead(word(shape.element))
        }));
        zset::fetch(&members);
    }
}

impl Batch {
    pub(crate) fn clear(&mut self) {
        self.requests.clear();
        self.args.clear();
        self.lookups.clear();
        self.has_elements = false;
    }

    /// Hashes the first keys of the requests from the index `from` on, whose bytes are in `all`, and begins to prefetch them.
    #[inline(never)]
    fn hash_keys(&mut self, from: usize, all: &[u8], store: &Store, db: usize) {
        let (table, hasher) = (store.database(db).table(), store.hasher());
        // (A pipeline often works on one collection. Other keys mostly differ at their ends.)
        let mut last: Option<Key<'_>> = None;
        for item in &mut self.requests[from..] {
            let RequestKind::Command {
                args, shape, hash, ..
            } = &mut item.kind
            else {
                continue;
            };
            if shape.key == 0 {
                continue;
            }
            self.has_elements |= shape.element != 0;
            let key = self.args[args.0 as usize + usize::from(shape.key)].of(&all[item.start..]);
            *hash = match last {
                Some(last)
                    if last.bytes.last_chunk::<4>() == key.last_chunk()
                        && same_key(last.bytes, key) =>
                {
                    last.hash
                }
                _ => {
                    let hash = last.insert(hasher.key(key)).hash;
                    add_lookup(&mut self.lookups, table, db, hash);
                    hash
                }
            };
        }
    }
}

/// Notes a key of the batch, and prefetches its segment.
#[inline(always)]
fn add_lookup(lookups: &mut Vec<(usize, Located)>, table: &Table, db: usize, hash: u64) {
    let located = table.locate(hash);
    table.prefetch_located(located);
    lookups.push((db, located));
}

/// The result of [`Turn::decode_source`].
enum Decode {
    /// The source may contain another request.
    More,
    /// The source has no further complete request.
    NextSource,
    /// The next request can only be decoded after the batch was executed.
    EndBatch,
}

impl Source {
    fn kept(session: &mut Session, kept: Vec<u8>, start: usize) -> Source {
        let requests = start..kept.len();
        Source::new(session, Origin::Kept(kept.into()), requests)
    }

    #[inline]
    fn new(session: &mut Session, origin: Origin, requests: Range<usize>) -> Source {
        session.request_bytes = requests.len();
        Source {
            conn: session.conn,
            origin,
            decoded: requests.start,
            requests: 0,
            done: requests.start,
            partial: mem::take(&mut session.partial),
            partial_args: mem::take(&mut session.partial_args),
            halted: false,
            lookahead: BATCH,
        }
    }
}

/// The final capacity for the buffer of a request that is mostly one long word, if its first `bytes` are enough to grant that.
/// It is exact, since the store will adopt the buffer.
pub(super) fn capacity_for_word(partial: &Partial, bytes: usize) -> Option<usize> {
    /// A shorter buffer is copied when it grows, so it grows only once.
    const COPIED_BYTES: usize = 2 << 20;
    let (start, whole) = (partial.large_element(ADOPT_MIN_BYTES)?, partial.wanted(0));
    let is_near = whole < buffer_capacity(bytes) || whole <= COPIED_BYTES.min(32 * bytes);
    (start <= whole / 16 && is_near && bytes <= whole + whole / 16).then(|| whole.max(bytes))
}

/// The capacity for the buffer of an incomplete request. It grows by an eighth, which keeps the cost of growing low,
/// and makes the memory depend on what a client has sent, not on how it arrived.
fn buffer_capacity(bytes: usize) -> usize {
    const SMALL: usize = 64 * 1024;
    let most = bytes.next_power_of_two();
    if bytes <= SMALL {
        return most;
    }
    bytes.next_multiple_of(most / 8)
}
