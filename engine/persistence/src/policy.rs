//! How disk errors are handled, and the delays involved.
//!
//! * A failed **write** is undone by truncation and retried each second. Until it succeeds the write status is `err`
//!   and write commands are refused. No reply waits for it, since the disk may be full for hours: the
//!   engine replaces those of the failed write with an error. A rewrite clears the error, too, and is due at once if
//!   the log has grown (see `aof::room`).
//! * After a failed **sync** the kernel may have dropped the data, and later syncs may still succeed. So no later
//!   sync of that file counts, and nothing more is written to it. The status is `err`, and a rewrite is due at once:
//!   a new base that was written and synced clears the error.
//! * A new **manifest** counts only after its rename *and* the directory's sync. If a step before the rename fails,
//!   the old one stays. If the directory sync fails, the state on disk is unknown: nothing is deleted, no operation
//!   starts, and the manifest is rewritten each second until it is durable.
//! * Under `appendfsync always` replies promise durability, so each of these errors ends the process. Not so in a
//!   group, whose replies wait until a majority of its disks has the write.
//! * An increment is synced before the next one is used, so that the log has no gap.
//! * Under `everysec` a **slow** sync delays no write. Each two seconds of it are counted in `aof_delayed_fsync`.
//! * A failed **rewrite** or **save** leaves the old files in place and is retried. Repeated failures of rewrites
//!   delay the next one by 1, 2, 4, … 60 minutes, or seconds while writes are refused; in a group by two seconds at most then.
//! * At **startup** any failure ends the process with code 1, with nothing changed.
//!
//! For operators: `docs/reference/persistence.md`.

use super::Fsync;

/// Delay before retrying a failed write, or a manifest whose directory sync failed.
pub(super) const RETRY_MS: u64 = 1000;
/// A sync that takes so long under `everysec` is reported.
pub(super) const SLOW_SYNC_MS: u64 = 2000;
/// Delay before a save point retries a failed save (Redis: 5 s).
pub(super) const SAVE_RETRY_MS: u64 = 5000;
/// Automatic rewrites are delayed after this many failures in a row.
pub(super) const FAILURES_BEFORE_BACKOFF: u64 = 3;
/// The longest delay: in minutes, or in seconds while writes are refused.
pub(super) const MAX_BACKOFF_STEPS: u64 = 60;
/// The longest delay in seconds for a member of a group, which lacks that member meanwhile.
pub(super) const MAX_BACKOFF_STEPS_IN_GROUP: u64 = 2;
/// How long to wait for another server's lock, in case that server is shutting down.
pub(super) const LOCK_TIMEOUT_MS: u64 = 1000;

/// A failed operation on an append-only file in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// The sync of the directory after the manifest was renamed.
    DirSync,
    /// The sync of an increment.
    Sync,
    /// A write to an increment.
    Write,
}

/// The reaction to a failure, which is always logged as well.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Remedy {
    /// The process ends with code 1.
    Exit,
    /// Refuse write commands, and retry each second.
    Retry,
    /// Refuse write commands until a rewrite has succeeded, and start one at once.
    Rewrite,
}

/// The reaction to a failure. `promised`: replies depend on the failed operation.
pub(super) fn remedy(failure: Failure, fsync: Fsync, promised: bool) -> Remedy {
    match (fsync, failure) {
        (Fsync::Always, _) if promised => Remedy::Exit,
        (_, Failure::Sync) => Remedy::Rewrite,
        (_, Failure::DirSync | Failure::Write) => Remedy::Retry,
    }
}
