//! Decodes a batch of requests and prefetches the data that they will access.
//!
//! Bytes come from *sources*: what was read from a connection now, appended to what its session had buffered. Each
//! memory access of a lookup depends on the one before, so the whole batch takes each step together: hash and
//! segment, bucket, entry, and then the element of a large collection.

use alloc::vec::Vec;
use core::mem;

use super::{ADOPT_MIN_BYTES, Turn};
use crate::client::{Session, alert};
use crate::exec::table::{Command, Recent};
use crate::face::ConnId;
use crate::memcached::{self, Frame};
use crate::resp::{Arg, Decoded, Limits, Partial, ProtocolError, decode};
use crate::store::Key;
use crate::value::hashtable::{fetch, prefetch_lines};
use crate::value::long_text::LongText;

/// Requests per batch: enough to overlap the cache misses, few enough for the prefetched lines to stay in the cache.
const BATCH: usize = 32;

/// Buffers that are reused from turn to turn.
#[derive(Debug, Default)]
pub(crate) struct Scratch {
    pub(super) batch: Vec<BatchedRequest>,
    pub(super) args: Vec<Arg>,
    pub(super) sources: Vec<Source>,
    recent: Recent,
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
    #[inline]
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
    /// Its bytes in the source.
    pub(super) start: usize,
    pub(super) len: usize,
    pub(super) kind: RequestKind,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum RequestKind {
    Command {
        /// The range of its words in `Scratch::args`.
        args: (u32, u32),
        canonical: bool,
        command: Option<(u16, &'static Command)>,
        hash: Option<u64>,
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

impl Turn<'_> {
    /// Creates a source for each connection that has sent something or can continue.
    pub(super) fn open_sources(&mut self) {
        // With a single one there is nothing to overlap.
        if self.reads.len() > 1 {
            for &(conn, bytes) in self.reads {
                // (An I/O thread may have written them on another core.)
                prefetch_lines(bytes.as_ptr(), 128);
                self.engine.parts.sessions.clients.prefetch(conn);
            }
        }
        self.engine.parts.stats.turns_with_reads += u64::from(!self.reads.is_empty());
        for (i, &(conn, bytes)) in self.reads.iter().enumerate() {
            if self.engine.is_link(conn) {
                self.link_reads = true;
                continue;
            }
            let now = self.engine.time();
            let parts = &mut self.engine.parts;
            parts.stats.bytes_in += bytes.len() as u64;
            parts.stats.reads += 1;
            let Some(session) = parts.sessions.clients.get_mut(conn) else {
                continue;
            };
            session.bytes_in += bytes.len() as u64;
            session.reads += 1;
            session.out.prefetch();
            if session.query.is_empty() {
                self.scratch.sources.push(Source::new(
                    session,
                    Origin::Read(i as u32),
                    bytes.len(),
                ));
            } else {
                let mut kept = mem::take(&mut session.query);
                let need = kept.len() + bytes.len();
                if need > kept.capacity() {
                    let room = buffer_capacity(need);
                    let whole = session.partial.wanted(0);
                    // Adjust the last growth of the buffer for a long argument exactly, since the store will adopt
                    // the buffer.
                    let is_word = (session.partial.large_element(ADOPT_MIN_BYTES))
                        .is_some_and(|start| start <= whole / 16);
                    let fits = is_word && (need..room).contains(&whole);
                    kept.reserve_exact(if fits { whole } else { room } - kept.len());
                }
                kept.extend_from_slice(bytes);
                if kept.len() as u64 > parts.config.client_query_buffer_limit {
                    parts.close_for_query(conn, &kept, now);
                    continue;
                }
                let source = Source::kept(session, kept);
                self.scratch.sources.push(source);
            }
            parts.sessions.clients.weigh(conn);
        }
        let parts = &mut self.engine.parts;
        while let Some(conn) = parts.sessions.clients.next_resumed() {
            let Some(session) = parts.sessions.clients.get_mut(conn) else {
                continue;
            };
            session.waits_for_steps &= !session.runs();
            if session.runs() && !session.query.is_empty() {
                let kept = mem::take(&mut session.query);
                let source = Source::kept(session, kept);
                self.scratch.sources.push(source);
            }
        }
    }

    /// Decodes the next batch and prefetches its data. The batch must be empty.
    pub(super) fn decode_ahead(&mut self) {
        while self.scratch.batch.len() < BATCH && self.source < self.scratch.sources.len() {
            match self.decode_one() {
                Decode::More => {}
                Decode::NextSource => self.source += 1,
                Decode::EndBatch => break,
            }
        }
        self.prefetch();
        self.prefetch_elements();
    }

    /// Decodes one request of the current source.
    fn decode_one(&mut self) -> Decode {
        let parts = &mut self.engine.parts;
        let scratch = &mut self.scratch;
        let source = &mut scratch.sources[self.source];
        if source.halted {
            return Decode::NextSource;
        }
        let bytes = source.origin.bytes(self.reads);
        let bytes = &bytes[source.decoded..];
        let Some(session) = parts.sessions.clients.get(source.conn) else {
            source.halted = true;
            return Decode::NextSource;
        };
        if !session.runs() {
            source.halted = true;
            return Decode::NextSource;
        }
        let unauthenticated = session.is(alert::UNAUTHENTICATED);
        // The limits for a request depend on whether the AUTH before it succeeds: decode one at a time until then.
        if unauthenticated
            && scratch
                .batch
                .last()
                .is_some_and(|i| i.source as usize == self.source)
        {
            return Decode::EndBatch;
        }
        if session.is(alert::MEMCACHED) {
            return self.decode_memcached();
        }
        let first = scratch.args.len();
        if !source.partial_args.is_empty() {
            scratch.args.append(&mut source.partial_args);
        }
        let limits = Limits {
            bulk: parts.config.proto_max_bulk_len,
            unauthenticated,
        };
        let start = source.decoded;
        let (len, kind) = match decode(bytes, &mut source.partial, &mut scratch.args, &limits) {
            Ok(Decoded::Command { len, canonical }) => {
                let args = &scratch.args[first..];
                let command = (parts.index).find_again(args[0].of(bytes), &mut scratch.recent);
                let hash = command.and_then(|(_, c)| {
                    let key = args.get(c.first_key()?)?;
                    Some(parts.keyspace.store.hasher().hash(key.of(bytes)))
                });
                if let Some(hash) = hash {
                    parts
                        .keyspace
                        .store
                        .database(session.db)
                        .table()
                        .prefetch_segment(hash);
                }
                let command = command.map(|(n, c)| (n as u16, c));
                (
                    len,
                    RequestKind::Command {
                        args: (first as u32, scratch.args.len() as u32),
                        canonical,
                        command,
                        hash,
                    },
                )
            }
            Ok(Decoded::Inline { len, line }) => (len, RequestKind::Inline { line }),
            Ok(Decoded::Empty { len }) => {
                source.decoded += len;
                return Decode::More;
            }
            Ok(Decoded::Incomplete) => {
                if scratch.args.len() > first {
                    source.partial_args.extend(scratch.args.drain(first..));
                }
                if let Some(session) = parts.sessions.clients.get_mut(source.conn) {
                    session.awaited_bytes = source.partial.wanted(0);
                    session.pipelined += u64::from(source.requests);
                    session.pipelines += u64::from(source.requests > 0);
                    source.requests = 0;
                }
                return Decode::NextSource;
            }
            Err(error) => (bytes.len(), RequestKind::Broken(error)),
        };
        source.decoded += len;
        source.requests += 1;
        scratch.batch.push(BatchedRequest {
            source: self.source as u32,
            db: session.db,
            start,
            len,
            kind,
        });
        Decode::More
    }

    /// Like [`Turn::decode_one`], for memcached's protocol.
    #[inline(never)]
    fn decode_memcached(&mut self) -> Decode {
        let parts = &mut self.engine.parts;
        let source = &mut self.scratch.sources[self.source];
        let Some(session) = parts.sessions.clients.get_mut(source.conn) else {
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
            block: parts.config.memcached_max_item_size as usize,
            unauthenticated: session.is(alert::UNAUTHENTICATED),
        };
        let Some((len, frame)) = memcached::frame(bytes, &mut source.partial, &limits) else {
            session.awaited_bytes = source.partial.wanted(0);
            return Decode::NextSource;
        };
        // In most requests the second word is a key.
        let store = &parts.keyspace.store;
        let hash = match frame {
            Frame::Whole { line } => memcached::words(&bytes[..line as usize]).nth(1),
            _ => None,
        }
        .map(|key| store.hasher().hash(key));
        if let Some(hash) = hash {
            store.database(session.db).table().prefetch_segment(hash);
        }
        source.decoded += len;
        self.scratch.batch.push(BatchedRequest {
            source: self.source as u32,
            db: session.db,
            start,
            len,
            kind: RequestKind::Memcached { frame, hash },
        });
        match frame {
            Frame::Oversized { .. } => Decode::EndBatch,
            _ => Decode::More,
        }
    }

    /// Prefetches the buckets of the batch, whose segments were prefetched while decoding, and then the entries.
    fn prefetch(&self) {
        let mut last = None;
        let keys = (self.scratch.batch.iter())
            .filter_map(|item| match item.kind {
                RequestKind::Command { hash, .. } | RequestKind::Memcached { hash, .. } => {
                    Some((item.db, hash?))
                }
                _ => None,
            })
            .filter(move |&key| last.replace(key) != Some(key));
        self.engine.parts.keyspace.store.prefetch(keys);
    }

    /// Prefetches elements of large collections, which miss the cache just like keys. The entries should have arrived
    /// by now.
    fn prefetch_elements(&self) {
        // With a single one there is nothing to overlap.
        if self.scratch.batch.len() < 2 {
            return;
        }
        // (Remember the last collection: often many requests use the same one.)
        let mut last = None;
        fetch(self.scratch.batch.iter().filter_map(|item| {
            let RequestKind::Command {
                args,
                command: Some((_, command)),
                hash: Some(hash),
                ..
            } = item.kind
            else {
                return None;
            };
            let (name, element) = command.element()?;
            let words = &self.scratch.args[args.0 as usize..args.1 as usize];
            let (name, element) = (words.get(name)?, words.get(element)?);
            let source = &self.scratch.sources[item.source as usize];
            let bytes = source.origin.bytes(self.reads);
            let bytes = &bytes[item.start..item.start + item.len];
            let object = match last {
                Some((key, object)) if key == (item.db, hash) => object,
                _ => {
                    let bytes = name.of(bytes);
                    let store = &self.engine.parts.keyspace.store;
                    let object = store.object(item.db, Key { bytes, hash });
                    last = Some(((item.db, hash), object));
                    object
                }
            };
            object?.ahead(element.of(bytes))
        }));
    }
}

/// The result of [`Turn::decode_one`].
enum Decode {
    /// The source may contain another request.
    More,
    /// The source has no further complete request.
    NextSource,
    /// The next request can only be decoded after the batch was executed.
    EndBatch,
}

impl Source {
    fn kept(session: &mut Session, kept: Vec<u8>) -> Source {
        let bytes = kept.len();
        Source::new(session, Origin::Kept(kept.into()), bytes)
    }

    #[inline]
    fn new(session: &mut Session, origin: Origin, bytes: usize) -> Source {
        session.request_bytes = bytes;
        Source {
            conn: session.conn,
            origin,
            decoded: 0,
            requests: 0,
            done: 0,
            partial: mem::take(&mut session.partial),
            partial_args: mem::take(&mut session.partial_args),
            halted: false,
        }
    }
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
