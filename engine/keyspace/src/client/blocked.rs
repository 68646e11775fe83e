//! Why a session executes no requests for now.
//!
//! | kind | its command | the wait ends |
//! |---|---|---|
//! | [`Blocked::Postponed`] | has not begun: the request is kept | when its queue is woken. The request then passes the gates again |
//! | [`Blocked::Pending`] | has begun | with an answer from the disk, the runtime or another server |
//! | [`Blocked::Keys`], [`Blocked::Wait`] | is a blocking command | with data or acknowledgements, a timeout, or CLIENT UNBLOCK |
//! | [`Blocked::Script`], [`Blocked::Steps`] | is running, over several turns | with the command's last step |

use alloc::boxed::Box;

use super::session::{Session, WaitCondition};
use super::waits::Waiting;
use crate::face::ConnId;

/// What a blocked session waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Blocked {
    /// A blocking command waits for keys.
    Keys(Waiting),
    /// The command has begun, and awaits an answer from outside.
    Pending(Pending),
    /// The next request has not begun. The number is its ticket: requests are woken in the order of their tickets.
    Postponed(Until, u64),
    /// The session's script or transaction is suspended.
    Script,
    /// A long command goes on in steps.
    Steps,
    /// WAIT or WAITAOF.
    Wait {
        /// The condition.
        wish: WaitCondition,
        /// When the wait times out and returns the current count, in monotonic microseconds.
        until_us: Option<u64>,
    },
}

/// The answer that a command awaits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pending {
    /// ACL LOAD waits until the ACL file is read, ACL SAVE until it is in place.
    AclFile,
    /// BACKUP waits for the disk.
    Backup,
    /// A move of slots, a new epoch or a takeover needs other nodes.
    Cluster,
    /// CONFIG REWRITE waits until the new configuration file is in place.
    ConfigRewrite,
    /// CONFIG SET waits until the runtime has accepted the new values.
    ConfigSet,
    /// The command was forwarded to other nodes, or to the leader of the group.
    Forwarded,
    /// A GROUP command waits for the other members.
    Group,
    /// HISTORY or UNDO PLAN waits for the runtime, which reads the recording.
    History,
    /// MIGRATE waits for the target's replies.
    Migrate,
    /// DEBUG RELOAD waits until the data is loaded.
    Reload,
    /// SAVE waits for the snapshot.
    Save,
    /// SHUTDOWN waits for the end of the process, or for an error.
    Shutdown,
    /// A command waits until its change is in `nodes.conf`, or in a sentinel's configuration file.
    StateFile,
}

/// The event that a postponed request waits for. Each has its own queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Until {
    /// The large replies of other clients are written and read, so that there is memory for another one.
    LargeRepliesRead,
    /// The client has read most of its own replies.
    OwnRepliesRead,
    /// The server's state changes: a pause, a SAVE or backpressure ends, a leader is elected, a slot has a new owner.
    StateChanges,
    /// No MIGRATE is in progress.
    TransfersEnd,
    /// This holder releases its keys.
    Unlocked(Holder),
}

/// Who has locked keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    /// The transaction or script in whose middle other clients are served.
    Interleaving,
    /// The long write that is being prepared.
    LongWrite,
    /// The MIGRATE of this client; `None` for that of a transaction or script.
    Transfer(Option<ConnId>),
}

impl Session {
    /// Blocks the session until its command gets this answer.
    pub fn begin_pending(&mut self, reason: Pending) {
        self.blocked = Some(Box::new(Blocked::Pending(reason)));
    }

    /// Whether the session's command awaits this answer.
    pub fn awaits(&self, reason: Pending) -> bool {
        matches!(self.blocked.as_deref(), Some(Blocked::Pending(own)) if *own == reason)
    }

    /// Whether the session's next request is kept, to pass the gates again.
    #[inline]
    pub fn is_postponed(&self) -> bool {
        matches!(self.blocked.as_deref(), Some(Blocked::Postponed(..)))
    }

    /// Whether memory is short, so that the next request waits until the client has read its replies.
    #[inline]
    pub fn must_read_first(&self) -> bool {
        matches!(
            self.blocked.as_deref(),
            Some(Blocked::Postponed(Until::OwnRepliesRead, _))
        )
    }

    /// Whether the session counts as blocked in INFO and CLIENT LIST: not while its own command is being executed.
    pub fn shows_as_blocked(&self) -> bool {
        (self.blocked.as_deref()).is_some_and(|why| *why != Blocked::Steps)
    }

    /// When the session's blocking command times out, in monotonic microseconds.
    pub fn blocked_until_us(&self) -> Option<u64> {
        match self.blocked.as_deref() {
            Some(Blocked::Wait { until_us, .. }) => *until_us,
            Some(Blocked::Keys(waiting)) => waiting.until_us,
            _ => None,
        }
    }
}
