//! Keeps replies within `maxmemory`, also those that have the same data many times.
//!
//! A reply may take what is needed to show each value that it reads once, and the [allowance](crate::data::allowance).
//!
//! | what repeats | what happens beyond that |
//! |---|---|
//! | the words of a request, as in `XREAD STREAMS s s s …` | the output drops the rest, and the command fails: [`run_limited`] |
//! | the reads of a transaction | further ones fail: [`transaction_bytes_max`] |
//! | the requests of a client that does not read its replies | further ones wait until it does: [`must_read_first`] |
//! | reads of large values by several clients | they take turns: [`admit_long_read`] |

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::RefCell;
use core::future::poll_fn;
use core::task::Poll;

use super::evict;
use crate::client::{BACKLOG_BYTES, Blocked, Multi, Session, alert};
use crate::data::allowance::{Allowance, FRAMING_BYTES, NO_MEMORY, margin};
use crate::data::error::Outcome;
use crate::data::long::Work;
use crate::executor::server_state::ServerState;
use crate::executor::table::{Command, flag};
use crate::face::{ConnId, Now};
use crate::features::long_commands::state::{WaitingReads, abandon};
use crate::resp::ReplyLimit;
use crate::store::{Object, Store};

/// A request of so many words can name a value only a few times, so its reply is not limited.
const FEW_WORDS: usize = 8;

/// Each word of a request may have an answer of so many bytes, besides its own text.
const WORD_BYTES: usize = 128;

/// So much unread output is never held against a client.
pub(crate) const UNCHECKED_BYTES: u64 = 256 << 10;

/// A client that had to read first goes on when it has so few bytes left to read.
const RESUME_BYTES: u64 = UNCHECKED_BYTES / 2;

/// A client waits only if its replies have more than one part in so many of the bytes of its requests, which are copied each time.
const REQUEST_PARTS: u64 = 4;

/// Reads wait so many milliseconds for a client that does not read its large reply.
const STALL_MS: u64 = 10_000;

/// The limit of one reply: its bytes so far, and its allowance.
struct Limit(RefCell<(usize, Allowance)>);

impl Limit {
    fn is_exceeded(&self) -> bool {
        self.0.borrow().1.is_exceeded()
    }
}

impl ReplyLimit for Limit {
    fn admits(&self, bytes: usize) -> bool {
        let (total, allowance) = &mut *self.0.borrow_mut();
        *total += bytes;
        allowance.grow_to(*total).is_ok()
    }
}

/// Whether a request has to be [`run_limited`]. Writes cannot fail afterwards, and fast commands are too short to pay for the
/// limit: those of them that can repeat a value take an allowance themselves.
#[inline(always)]
pub(crate) fn needs_limit(command: &Command, args: &[&[u8]]) -> bool {
    args.len() > FEW_WORDS && !command.may_write() && !command.is(flag::FAST | flag::SCRIPT)
}

/// Runs a handler, which fails if its reply exceeds the limit, also in a later step.
pub(crate) fn run_limited(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    (command, args): (&Command, &[&[u8]]),
    handler: impl FnOnce(&mut ServerState, &mut Session) -> Outcome,
) -> Outcome {
    let mut reads = Reads::default();
    reads.add(command, args);
    let own_bytes = reads.reply_bytes(&state.keyspace.store, session.db);
    let allowance = state.data(session, now, None).allowance_to_reply();
    let limit = Rc::new(Limit(RefCell::new((0, allowance.beyond(own_bytes)))));
    let (start, weak) = (session.out.position(), Rc::downgrade(&limit));
    session.out.set_limit(Some(weak));
    let outcome = handler(state, session);
    session.out.set_limit(None);
    if limit.is_exceeded() {
        give_up_steps(state);
        return Err(NO_MEMORY);
    }
    let handover = &mut state.keyspace.long;
    // (An error cannot take the place of a reply that has begun.)
    let is_whole = session.out.position() == start;
    let is_reply = |work: &mut Work| is_whole && matches!(work, Work::Reply(..));
    if let Some(Work::Reply(views, mut task)) = handover.begun.take_if(is_reply) {
        let limited = poll_fn(move |context| match task.as_mut().poll(context) {
            _ if limit.is_exceeded() => Poll::Ready(Err(NO_MEMORY)),
            step => step,
        });
        handover.begun = Some(Work::Reply(views, Box::pin(limited)));
    }
    outcome
}

/// When the reply of this transaction has so many bytes, its further reads fail.
#[cold]
pub(crate) fn transaction_bytes_max(state: &ServerState, multi: &Multi, db: usize) -> u64 {
    let mut reads = Reads::default();
    for queued in &multi.queue {
        let args = Vec::from_iter(queued.args.iter().map(|arg| arg.of(&queued.request)));
        reads.add(state.index.all()[usize::from(queued.number)], &args);
    }
    let allowed = state.keyspace.left_to_work(state.config.maxmemory);
    allowed.saturating_add(reads.reply_bytes(&state.keyspace.store, db)) as u64
}

/// For a client with more than [`UNCHECKED_BYTES`] of unread output: whether its next request has to wait until it has read that.
/// Its connection is still read, since many clients send a whole pipeline before they read.
#[cold]
pub(crate) fn must_read_first(state: &ServerState, session: &Session) -> bool {
    let maxmemory = state.config.maxmemory;
    let clients = &state.sessions.clients;
    let is_short_of_memory = maxmemory > 0
        && clients.weight() > margin(maxmemory)
        && evict::used(state) + clients.backlog_bytes() + margin(maxmemory) > maxmemory;
    // (A blocked command is executed again here, and a prepared write would lose its result.)
    let is_new = session.blocked.is_none() && state.keyspace.long.prepared.is_none();
    is_short_of_memory
        && is_new
        && !session.is(alert::REPLICA | alert::MULTI)
        && session.out.pending() > session.request_bytes as u64 / REQUEST_PARTS
}

/// Lets a client that [had to read first](must_read_first) go on, if it has read enough.
#[cold]
pub(crate) fn resume_if_read(state: &mut ServerState, conn: ConnId) {
    if let Some(session) = state.sessions.clients.get_mut(conn)
        && session.out.pending() <= RESUME_BYTES
    {
        session.must_read_first = false;
        if session.blocked.as_deref() == Some(&Blocked::Paused) {
            state.unblock(conn);
        }
    }
}

/// About the reply of a long command, if it reads a large value; else 0.
fn large_reply_bytes(work: &Work) -> u64 {
    match work {
        Work::Reply(views, _) if views.memory() > BACKLOG_BYTES => views.memory() as u64,
        _ => 0,
    }
}

/// The large replies that are being written, and those that are not read yet.
fn all_large_reply_bytes(state: &ServerState) -> u64 {
    let written = (state.long.queue.iter()).map(|(_, work)| large_reply_bytes(work));
    written.sum::<u64>() + state.sessions.clients.backlog_bytes()
}

/// For a client's command that has just begun its steps, with a reply from `start` on. If it reads a large value, and there is no
/// room for that beside other large replies, it is given up: its session waits to try again, or gets an error. False if so.
#[cold]
pub(crate) fn admit_long_read(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    (number, start): (usize, u64),
) -> bool {
    let (maxmemory, handover) = (state.config.maxmemory, &state.keyspace.long);
    let own = handover.begun.as_ref().map_or(0, large_reply_bytes);
    // (A pop has taken effect, and so may have the transaction or script of a read.)
    let is_repeatable = !state.index.all()[number].may_write()
        && !handover.allowed.any()
        && !session.is(alert::MULTI);
    if maxmemory == 0 || own == 0 || !is_repeatable {
        return true;
    }
    let bytes = all_large_reply_bytes(state);
    let fits = evict::used(state) + bytes + own <= maxmemory.saturating_add(margin(maxmemory));
    // (Those that wait come first.)
    if bytes == 0 || fits && state.long.waiting_reads.is_none_or(|it| it.is_stalled) {
        return true;
    }
    give_up_steps(state);
    session.out.truncate(start);
    let waiting = state.long.waiting_reads.get_or_insert(WaitingReads {
        bytes,
        changed_ms: now.mono_ms(),
        is_stalled: false,
    });
    if waiting.is_stalled {
        state.stats.commands[number].rejected += 1;
        state.stats.error(&NO_MEMORY.0);
        session.out.error(&NO_MEMORY.0);
    } else {
        session.is_held_up = true;
        state.sessions.wait_for_pause(session);
    }
    false
}

/// Has the reads that [were not admitted](admit_long_read) try again when the other large replies are gone, or are stalled.
#[inline]
pub(crate) fn retry_long_reads(state: &mut ServerState, now: Now) {
    let Some(before) = state.long.waiting_reads else {
        return;
    };
    let bytes = all_large_reply_bytes(state);
    // (A reply that is being written always gets on.)
    let has_changed = bytes != before.bytes || bytes > state.sessions.clients.backlog_bytes();
    let changed_ms = match has_changed {
        true => now.mono_ms(),
        false => before.changed_ms,
    };
    let is_stalled = now.mono_ms() >= changed_ms + STALL_MS;
    state.long.waiting_reads = (bytes > 0).then_some(WaitingReads {
        bytes,
        changed_ms,
        is_stalled,
    });
    if bytes == 0 || is_stalled && !before.is_stalled {
        state.retry_waiting_commands();
    }
}

/// Drops what the last handler has left to do.
fn give_up_steps(state: &mut ServerState) {
    let handover = &mut state.keyspace.long;
    handover.request = None;
    if let Some(work) = handover.begun.take() {
        abandon(&mut state.keyspace.store, work);
    }
}

/// What some requests name.
#[derive(Default)]
struct Reads<'a> {
    keys: BTreeSet<&'a [u8]>,
    /// One of them finds its keys itself, as a query does.
    has_query: bool,
    word_bytes: usize,
}

impl<'a> Reads<'a> {
    fn add(&mut self, command: &Command, args: &[&'a [u8]]) {
        self.word_bytes += args.iter().map(|it| it.len() + WORD_BYTES).sum::<usize>();
        self.has_query |= command.is(flag::READONLY) && command.keys.is_empty();
        let add_key = |at: usize, _| _ = self.keys.insert(args[at]);
        // (With invalid keys, the command fails.)
        let _ = command.each_key(args.len(), |at| args[at], add_key);
    }

    /// About the most that their replies have if they show each value once.
    fn reply_bytes(&self, store: &Store, db: usize) -> usize {
        if self.has_query {
            return self.word_bytes + store.bytes();
        }
        let find = |key: &&[u8]| store.find_entry(db, store.hasher().key(key));
        let values = self.keys.iter().filter_map(find).map(|(_, entry)| {
            let elements = match entry.resident_object() {
                None | Some(Object::Str(_)) => 1,
                Some(collection) => collection.len(),
            };
            2 * (entry.memory() + entry.cold_len()) + elements * FRAMING_BYTES
        });
        self.word_bytes + values.sum::<usize>()
    }
}
