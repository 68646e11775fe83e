//! Limits the size of one reply under `maxmemory`, since a short request can ask for the same data many times.
//!
//! A reply may take what is needed to show each value that it reads once, and the [allowance](crate::data::allowance). Beyond
//! that, a command such as `XREAD STREAMS s s s …` fails ([`begin`]), and so do the further reads of a transaction
//! ([`transaction_bytes_max`]). [`super::unread_replies`] limits the sum of many replies.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::{Cell, RefCell};
use core::future::poll_fn;
use core::task::Poll;

use crate::client::Multi;
use crate::data::allowance::{Allowance, FRAMING_BYTES, NO_MEMORY};
use crate::data::context::Data;
use crate::data::error::Outcome;
use crate::data::keyspace::Keyspace;
use crate::data::long::Work;
use crate::executor::table::{Command, Index, flag};
use crate::features::long_commands::state::abandon_begun;
use crate::resp::{Output, ReplyLimit};
use crate::store::{Object, Store};

/// A request with at most this number of words can name a value only a few times, so its reply is not limited.
const FEW_WORDS: usize = 8;

/// The bytes that a reply may have for each word of its request, besides the word's own text.
const WORD_BYTES: usize = 128;

/// Whether a request needs a [limit](begin). Writes cannot fail afterwards, and fast commands are too short to pay for the
/// limit: those that can repeat a value take an allowance themselves.
#[inline(always)]
pub(crate) fn needs_limit(command: &Command, args: &[&[u8]]) -> bool {
    args.len() > FEW_WORDS && !command.may_write() && !command.is(flag::FAST | flag::SCRIPT)
}

/// A reply that is being written under a limit.
pub(crate) struct LimitedReply {
    limit: Rc<Limit>,
    /// Where the reply begins in the output.
    start: u64,
}

/// Limits the reply that a command's handler is about to write.
pub(crate) fn begin(data: &mut Data<'_>, command: &Command, args: &[&[u8]]) -> LimitedReply {
    let mut reads = Reads::default();
    reads.add(command, args);
    let own_bytes = reads.reply_bytes(&data.keyspace.store, data.db);
    let limit = Rc::new(Limit {
        reply_bytes: Cell::new(0),
        allowance: RefCell::new(data.allowance_to_reply().beyond(own_bytes)),
    });
    let (start, weak) = (data.out.position(), Rc::downgrade(&limit));
    data.out.set_limit(Some(weak));
    LimitedReply { limit, start }
}

/// The outcome of a handler whose reply was limited: the command fails if the reply exceeds the limit, also in a later step.
pub(crate) fn end(
    keyspace: &mut Keyspace,
    out: &mut Output,
    LimitedReply { limit, start }: LimitedReply,
    outcome: Outcome,
) -> Outcome {
    out.set_limit(None);
    if limit.is_exceeded() {
        abandon_begun(keyspace);
        return Err(NO_MEMORY);
    }
    let handover = &mut keyspace.long;
    // (An error cannot take the place of a reply that has begun.)
    let is_whole = out.position() == start;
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

/// The size of a transaction's reply beyond which its further reads fail.
#[cold]
pub(crate) fn transaction_bytes_max(
    keyspace: &Keyspace,
    index: &Index,
    maxmemory: u64,
    multi: &Multi,
    db: usize,
) -> u64 {
    let mut reads = Reads::default();
    for queued in &multi.queue {
        let args = Vec::from_iter(queued.args.iter().map(|arg| arg.of(&queued.request)));
        reads.add(index.all()[usize::from(queued.number)], &args);
    }
    let allowed = keyspace.left_to_work(maxmemory);
    allowed.saturating_add(reads.reply_bytes(&keyspace.store, db)) as u64
}

/// The limit of one reply, which the output asks as it grows.
struct Limit {
    reply_bytes: Cell<usize>,
    allowance: RefCell<Allowance>,
}

impl Limit {
    fn is_exceeded(&self) -> bool {
        self.allowance.borrow().is_exceeded()
    }
}

impl ReplyLimit for Limit {
    fn admits(&self, bytes: usize) -> bool {
        self.reply_bytes.update(|so_far| so_far + bytes);
        let mut allowance = self.allowance.borrow_mut();
        allowance.grow_to(self.reply_bytes.get()).is_ok()
    }
}

/// The keys and words of one request, or of all in a transaction.
#[derive(Default)]
struct Reads<'a> {
    keys: BTreeSet<&'a [u8]>,
    /// A request finds its keys itself, as a query does.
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

    /// An upper estimate of the replies' bytes, if they show each value once.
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
