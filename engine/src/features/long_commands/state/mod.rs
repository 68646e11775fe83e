//! The [long commands](crate::features::long_commands) that are under way.

pub(crate) mod used_keys;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use bytes::Bytes;

use crate::client::tracking::Notice;
use crate::cluster::slot_of;
use crate::data::error::CommandError;
use crate::data::keyspace::Keyspace;
use crate::data::long::{Product, Views, Work};
use crate::data::waiting::keep;
use crate::face::ConnId;
use crate::resp::{Arg, Output};
use crate::store::Store;

/// The commands that go on in steps.
#[derive(Default)]
pub(crate) struct LongCommands {
    /// The commands with the work that is left of each. The first has the next step.
    pub queue: VecDeque<(Call, Work)>,
    /// The command of the last step, until that step's time is counted; without work if the command has ended.
    pub stepped: Option<(Call, Option<Work>)>,
    /// The result of an [inner](crate::features::long_commands::inner) write, until its command is executed again.
    pub prepared: Option<Box<Prepared>>,
    /// Set while reads of large values [wait for memory](crate::features::memory::unread_replies).
    pub waiting_reads: Option<WaitingReads>,
}

/// Reads wait until other large replies are written and read.
#[derive(Clone, Copy)]
pub(crate) struct WaitingReads {
    /// The bytes of the other large replies, and when that number last changed, in monotonic milliseconds.
    pub bytes: u64,
    pub changed_ms: u64,
    /// No client reads its large reply any more, so further large reads fail instead of waiting.
    pub is_stalled: bool,
}

/// A command with its arguments.
#[derive(Clone)]
pub(crate) struct KeptRequest {
    pub number: usize,
    pub bytes: Bytes,
    pub args: Box<[Arg]>,
}

impl KeptRequest {
    pub(crate) fn new(number: usize, words: &[&[u8]]) -> KeptRequest {
        let (bytes, args) = keep(words);
        KeptRequest {
            number,
            bytes: bytes.into(),
            args,
        }
    }

    pub(crate) fn words(&self) -> Vec<&[u8]> {
        self.args.iter().map(|a| a.of(&self.bytes)).collect()
    }
}

/// What a long command is a part of.
pub(crate) enum PartOf {
    /// The long command is a client's whole request.
    Nothing,
    /// The reply of EXEC, which goes on with these replies, and then with the next long reads.
    Reply(Output, VecDeque<(Call, Work)>),
    /// This EXEC or script, which is executed again when the write is prepared.
    Request(KeptRequest),
    /// The primary's stream, which waits.
    Stream,
    /// The suspended transaction or script, which goes on even if its client leaves.
    Suspended,
}

/// A long command, with the time and the reply bytes that it has taken so far.
pub(crate) struct Call {
    pub conn: ConnId,
    pub request: KeptRequest,
    pub part_of: PartOf,
    /// The slot of the command's keys, if it has any.
    pub slot: Option<u16>,
    /// The time of all steps together, and of the longest step.
    pub micros: u64,
    pub longest_us: u64,
    pub reply_bytes: u64,
    /// A read fails if, at its end, its client has more unread bytes than this.
    pub unread_bytes_max: u64,
    /// Invalidations that have to follow the command's reply.
    pub notices: VecDeque<Notice>,
}

impl Call {
    pub(crate) fn new(conn: ConnId, request: KeptRequest, work: &Work, part_of: PartOf) -> Call {
        let first_key = match work {
            Work::Reply(views, _) | Work::Build(views, _) => views.keys.first(),
            Work::Keys(_) | Work::Wait | Work::Evict(_) => None,
        };
        Call {
            conn,
            request,
            part_of,
            slot: first_key.map(|key| slot_of(key)),
            micros: 0,
            longest_us: 0,
            reply_bytes: 0,
            unread_bytes_max: u64::MAX,
            notices: VecDeque::new(),
        }
    }

    /// The client that is [blocked for it](Blocked::Steps), or the link to the primary.
    pub(crate) fn waiting(&self) -> Option<ConnId> {
        (!matches!(self.part_of, PartOf::Suspended)).then_some(self.conn)
    }

    pub(crate) fn add_time(&mut self, micros: u64) {
        self.micros += micros;
        self.longest_us = self.longest_us.max(micros);
    }

    pub(crate) fn is_of_primary(&self) -> bool {
        matches!(self.part_of, PartOf::Stream)
    }
}

impl LongCommands {
    /// Whether no command is under way.
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Whether the primary's stream waits for a write that is being prepared.
    pub(crate) fn holds_stream(&self) -> bool {
        self.queue.iter().any(|(call, _)| call.is_of_primary())
    }

    /// Keeps an invalidation for a client until its command has ended; returns it if the client has none here.
    pub(crate) fn postpone(&mut self, conn: ConnId, notice: Notice) -> Option<Notice> {
        match self
            .queue
            .iter_mut()
            .find(|(call, _)| call.waiting() == Some(conn))
        {
            Some((call, _)) => call.notices.push_back(notice),
            None => return Some(notice),
        }
        None
    }
}

/// Gives up the work of a command.
pub(crate) fn abandon(store: &mut Store, work: Work) {
    // A task is dropped first: it has clones of the views.
    match work {
        Work::Keys(id) => store.cancel_listing(id),
        Work::Wait | Work::Evict(_) => {}
        Work::Reply(views, task) => {
            drop(task);
            views.release(store);
        }
        Work::Build(views, task) => {
            drop(task);
            views.release(store);
        }
    }
}

/// Gives up the work that the last handler has left to do, if any.
pub(crate) fn abandon_begun(keyspace: &mut Keyspace) {
    keyspace.long.request = None;
    if let Some(work) = keyspace.long.begun.take() {
        abandon(&mut keyspace.store, work);
    }
}

/// A command that has left work to do.
pub(crate) struct Begun {
    pub request: KeptRequest,
    pub work: Work,
}

impl core::fmt::Debug for Begun {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Begun").finish_non_exhaustive()
    }
}

impl Begun {
    /// Whether the command is a write, and so has not taken effect.
    pub(crate) fn is_write(&self) -> bool {
        matches!(self.work, Work::Build(..))
    }

    /// Whether the command has done a part of its work, and is to be executed again.
    pub(crate) fn is_repeated(&self) -> bool {
        matches!(self.work, Work::Wait)
    }

    /// Gives the command up.
    pub(crate) fn abandon(self, store: &mut Store) {
        abandon(store, self.work);
    }
}

/// The prepared result of a long write, and the views of the sources that it was made from.
pub(crate) struct Prepared {
    pub request: KeptRequest,
    pub views: Views,
    pub result: Result<Product, CommandError>,
}

/// The state of a transaction or script that lets other clients pass.
pub(crate) struct Interleaving {
    /// The request may use any key, so no command on keys passes. Otherwise its keys are in the table of locks.
    pub(crate) locks_all: bool,
    /// When others began to pass, in monotonic microseconds.
    pub since_us: u64,
}
