//! Keeps replies within `maxmemory`, also those that have the same data many times.
//!
//! A reply may take what is needed to show each value that it reads once, and the [allowance](crate::data::allowance).
//!
//! | what repeats | what happens beyond that |
//! |---|---|
//! | the words of a request, as in `XREAD STREAMS s s s …` | the output drops the rest, and the command fails: [`run_limited`] |
//! | the reads of a transaction | further ones fail: [`transaction_bytes_max`] |
//! | the requests of a client that does not read its replies | further ones wait until it does: [`must_read_first`] |

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::RefCell;
use core::future::poll_fn;
use core::task::Poll;

use super::evict;
use super::parts::Parts;
use super::table::{Command, flag};
use crate::client::{Blocked, Multi, Session, alert};
use crate::data::allowance::{Allowance, FRAMING_BYTES, NO_MEMORY, margin};
use crate::data::error::Outcome;
use crate::data::long::Work;
use crate::face::{ConnId, Now};
use crate::resp::ReplyLimit;
use crate::state::long::abandon;
use crate::store::{Object, Store};

/// A request of so many words can name a value only a few times, so its reply is not limited.
const FEW_WORDS: usize = 8;

/// Each word of a request may have an answer of so many bytes, besides its own text.
const WORD_BYTES: usize = 128;

/// So much unread output is never held against a client.
pub(super) const UNCHECKED_BYTES: u64 = 256 << 10;

/// A client that had to read first goes on when it has so few bytes left to read.
const RESUME_BYTES: u64 = UNCHECKED_BYTES / 2;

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
pub(super) fn needs_limit(command: &Command, args: &[&[u8]]) -> bool {
    args.len() > FEW_WORDS && !command.may_write() && !command.is(flag::FAST | flag::SCRIPT)
}

/// Runs a handler, which fails if its reply exceeds the limit, also in a later step.
pub(super) fn run_limited(
    parts: &mut Parts,
    session: &mut Session,
    now: Now,
    (command, args): (&Command, &[&[u8]]),
    handler: impl FnOnce(&mut Parts, &mut Session) -> Outcome,
) -> Outcome {
    let mut reads = Reads::default();
    reads.add(command, args);
    let own_bytes = reads.reply_bytes(&parts.keyspace.store, session.db);
    let allowance = parts.data(session, now, None).allowance_to_reply();
    let limit = Rc::new(Limit(RefCell::new((0, allowance.beyond(own_bytes)))));
    let (start, weak) = (session.out.position(), Rc::downgrade(&limit));
    session.out.set_limit(Some(weak));
    let outcome = handler(parts, session);
    session.out.set_limit(None);
    let handover = &mut parts.keyspace.long;
    if limit.is_exceeded() {
        handover.request = None;
        if let Some(work) = handover.begun.take() {
            abandon(&mut parts.keyspace.store, work);
        }
        return Err(NO_MEMORY);
    }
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
pub(super) fn transaction_bytes_max(parts: &Parts, multi: &Multi, db: usize) -> u64 {
    let mut reads = Reads::default();
    for queued in &multi.queue {
        let args = Vec::from_iter(queued.args.iter().map(|arg| arg.of(&queued.request)));
        reads.add(parts.index.all()[usize::from(queued.number)], &args);
    }
    let allowed = parts.keyspace.left_to_work(parts.config.maxmemory);
    allowed.saturating_add(reads.reply_bytes(&parts.keyspace.store, db)) as u64
}

/// For a client with more than [`UNCHECKED_BYTES`] of unread output: whether its next request has to wait until it has read that.
/// Its connection is still read, since many clients send a whole pipeline before they read.
#[cold]
pub(super) fn must_read_first(parts: &Parts, session: &Session) -> bool {
    let maxmemory = parts.config.maxmemory;
    let is_short_of_memory = maxmemory > 0
        && parts.sessions.clients.weight() > margin(maxmemory)
        && evict::used(parts) + margin(maxmemory) > maxmemory;
    // (A blocked command is executed again here, and a prepared write would lose its result.)
    let is_new = session.blocked.is_none() && parts.keyspace.long.prepared.is_none();
    is_short_of_memory
        && is_new
        && !session.is(alert::REPLICA | alert::MULTI)
        // Otherwise its requests would take more memory than their replies.
        && session.out.pending() > session.request_bytes as u64
}

/// Lets a client that [had to read first](must_read_first) go on, if it has read enough.
#[cold]
pub(crate) fn resume_if_read(parts: &mut Parts, conn: ConnId) {
    if let Some(session) = parts.sessions.clients.get_mut(conn)
        && session.out.pending() <= RESUME_BYTES
    {
        session.must_read_first = false;
        if session.blocked.as_deref() == Some(&Blocked::Paused) {
            parts.unblock(conn);
        }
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
