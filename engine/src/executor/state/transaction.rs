//! A [transaction](crate::executor::transaction) in progress.

use alloc::boxed::Box;
use alloc::vec::Vec;
use smallvec::SmallVec;

use crate::client::{Multi, Queued, Session};
use crate::cluster::slots::SlotSet;
use crate::face::{ConnId, Now};
use crate::features::long_commands::state::Begun;

/// A transaction is refused as a whole or not at all. So its scripts go by the state in which EXEC was admitted.
#[derive(Debug, Default)]
pub(crate) struct Admission {
    /// The data did not fit into `maxmemory`, and nothing could be evicted.
    pub lacks_room: bool,
    /// The transaction was allowed to write: it has a write among its commands, or one of its scripts has written.
    pub writes: bool,
    /// The transaction may change the server's state itself, as with REPLICAOF. As in Redis, its scripts see that.
    pub administers: bool,
    /// The slots that this node had for itself; `None` as long as the cluster cannot have changed.
    pub slots: Option<SlotSet>,
}

/// A transaction in progress. Each of its commands gets a step of its own, so that its time can be measured.
#[derive(Debug)]
pub(crate) struct Transaction {
    /// The client's connection.
    pub conn: ConnId,
    /// When EXEC came; the commands see this time.
    pub since: Now,
    /// The number of the EXEC command.
    pub exec: usize,
    /// Where the reply begins in the client's output.
    pub start: u64,
    /// One of the transaction's scripts was suspended, or it had to wait for MIGRATE or a long write.
    pub interrupted: bool,
    /// The session, if its connection was closed meanwhile: the transaction is completed nevertheless.
    pub gone: Option<Box<Session>>,
    pub(crate) word: SmallVec<u8, 8>,
    /// The words after EXEC.
    pub(crate) conditions: Vec<Box<[u8]>>,
    pub(crate) multi: Box<Multi>,
    pub(crate) next: usize,
    /// The index of the last command whose first key was hashed, and the hash.
    pub(crate) last_key: Option<(usize, u64)>,
    /// The database that was selected when it began.
    pub(crate) db: usize,
    /// The transaction's commands may go on in steps.
    pub(crate) is_plain: bool,
    /// The transaction could be given up and run again, and nobody would see a difference.
    pub(crate) can_be_repeated: bool,
    /// The transaction's long reads, and where their replies belong in the client's output.
    pub(crate) reads: Vec<(u64, Box<Begun>)>,
    /// The size of the reply from which on further reads of the transaction fail. It is worked out when it is first needed.
    pub(crate) output_bytes_max: Option<u64>,
    /// The transaction's next write, if that has to be prepared.
    pub(crate) write: Option<Box<Begun>>,
}

impl Transaction {
    /// EXEC and its conditions, as the client has sent them.
    pub(crate) fn words(&self) -> Vec<&[u8]> {
        let conditions = self.conditions.iter().map(|word| &word[..]);
        Vec::from_iter([&self.word[..]].into_iter().chain(conditions))
    }

    /// The last command that was executed.
    pub(crate) fn last(&self) -> Option<&Queued> {
        self.multi.queue.get(self.next.checked_sub(1)?)
    }

    /// Whether the reply of the last command is still to be written.
    pub(crate) fn last_goes_on(&self, session: &Session) -> bool {
        (self.reads.last()).is_some_and(|(position, _)| *position == session.out.position())
    }

    /// Whether it has to be [postponed](crate::executor::transaction::postpone).
    pub(crate) fn needs_preparation(&self) -> bool {
        self.write.is_some() && self.can_be_repeated
    }

    /// The write for which it has to [let others pass](crate::features::long_commands::interleaving), if it need not be postponed.
    pub(crate) fn take_write(&mut self) -> Option<Box<Begun>> {
        self.write.take()
    }

    /// Whether it has only commands on data, scripts and messages. Only then it still has its watches.
    pub(crate) fn is_plain(&self) -> bool {
        self.is_plain
    }

    /// The transaction's commands, and whether each has been executed.
    pub(crate) fn commands(&self) -> impl ExactSizeIterator<Item = (&Queued, bool)> {
        self.multi
            .queue
            .iter()
            .enumerate()
            .map(|(at, queued)| (queued, at < self.next))
    }
}
