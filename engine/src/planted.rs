//! Planted bugs: known wrong behaviour that the simulator must find, and harmless changes that it must not report.
//!
//! They test the simulator itself. The code asks `if planted::is(Bug::…)`; without the feature `planted`, which no
//! server build has, that is the constant `false`.

/// The bugs and harmless changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Bug {
    /// Replies do not wait for the fsync (`appendfsync always`) or for replicas (`min-replicas-to-ack`).
    AcknowledgesBeforeSync = 1,
    /// A replica with `appendfsync always` acknowledges what it has only in memory.
    AcknowledgesFromMemory,
    /// ASK does not wait until replicas know that the key is not here.
    AsksAtOnce,
    /// A member of a replication group follows a primary of an earlier term than it has promised.
    BreaksPromise,
    /// Keys can be written while MIGRATE sends them.
    ChangesKeysInTransit,
    /// Permissions are checked when a command comes, but not when it is executed later, by EXEC or after blocking on
    /// a key.
    ChecksQueuedOnly,
    /// The target of a migration claims the slots before its replicas and its disk have their keys.
    ClaimsUnsafeSlots,
    /// Every PSYNC is answered with a partial resynchronisation, whatever the replica's history.
    ContinuesAnything,
    /// WAIT counts all replicas that are online, however far behind they are.
    CountsLaggingReplicas,
    /// WAITAOF counts the local append-only file before it is synced.
    CountsUnsyncedLog,
    /// WAITAOF counts replicas that have the write only in memory.
    CountsUnsyncedReplicas,
    /// Deadlines are journalled as relative times.
    DeadlinesAsSpans,
    /// A replica stands for election although it has never synchronised with its primary.
    ElectsForeignData,
    /// The `volatile-` policies also evict keys without a deadline.
    EvictsLastingKeys,
    /// Expired keys are deleted at a fixed rate, whatever clients do.
    ExpiresAtFixedRate,
    /// The deletion of expired keys is not journalled.
    ExpiresInSilence,
    /// A node declares another one failed on its own suspicion alone.
    FailsWithoutMajority,
    /// nodes.conf is never synced.
    ForgetsClusterSync,
    /// DEL is not journalled.
    ForgetsDeletions,
    /// The first effect of a write that was drafted in steps is not journalled.
    ForgetsDraftedEffect,
    /// A replica that is elected does not know which slots were moving key by key.
    ForgetsOpenSlots,
    /// The promise to a replication group is never synced.
    ForgetsPromise,
    /// Data files are never synced.
    ForgetsSync,
    /// Directories are never synced.
    ForgetsSyncDir,
    /// `CLUSTER FAILOVER` does not wait until the replica has all of the primary's writes.
    HandsOverEarly,
    /// While changes are logged, no client passes a suspended transaction or script: a replay differs from its run.
    HeedsChangeLog,
    /// Other clients use the keys of a transaction or script while its long write is prepared.
    IgnoresLocks,
    /// Clients stay blocked on keys when their primary becomes a replica.
    KeepsBlockedAtDemotion,
    /// Clients that track a key are not told when it expires or is evicted.
    KeepsCachesAtExpiry,
    /// Clients that track keys are not told when all data is deleted or replaced.
    KeepsCachesAtFlush,
    /// Harmless: periodic work runs ten times as often.
    KeepsHouseOften,
    /// Subscriptions stay when the user loses permission for the channel.
    KeepsListeners,
    /// Changes of a debugged script that should be rolled back stay if a snapshot is in progress.
    KeepsRehearsals,
    /// SCRIPT KILL also ends a script that has written.
    KillsWritingScripts,
    /// Harmless: expired keys are only deleted when they are accessed.
    LazyExpiryOnly,
    /// A candidate counts the votes of replicas with newer data, and overwrites it.
    LeadsWithOldData,
    /// A Sentinel fails over with its own vote alone.
    LeadsWithoutMajority,
    /// A candidate leads its replication group without asking the members.
    LeadsWithoutQuorum,
    /// A Sentinel does not demote the old primary that returns after a failover.
    LeavesOldPrimary,
    /// A migration does not pass on the writes to keys that it has copied.
    MovesWithoutChanges,
    /// A script is given up for a long write, and run again, although it has written before.
    RepeatsScripts,
    /// The same for a transaction.
    RepeatsTransactions,
    /// In a cluster, writes of scripts are not journalled.
    ScriptsInSilence,
    /// The source of a migration goes on serving slots that the target may have taken.
    ServesOfferedSlots,
    /// A replica goes on with its primary's stream while a long write is prepared.
    SkipsLongWrites,
    /// The writes of a transaction are journalled one by one.
    SplitsTransactions,
    /// The number of gossip entries in a packet is not compared with its length.
    TrustsGossipCount,
    /// After a restart, the end of the append-only file counts as durable without an fsync.
    TrustsLoadedTail,
    /// A member that has restarted without `appendfsync always` counts as if it had all that it acknowledged.
    TrustsRestartedMember,
    /// A primary or a Sentinel forgets its vote in a failover election.
    VotesTwice,
    /// WATCH never sees a change.
    WatchesNothing,
    /// A replica wins an election with a single vote.
    WinsWithoutMajority,
}

impl Bug {
    /// All of them, in order.
    pub const ALL: [Bug; 52] = [
        Bug::AcknowledgesBeforeSync,
        Bug::AcknowledgesFromMemory,
        Bug::AsksAtOnce,
        Bug::BreaksPromise,
        Bug::ChangesKeysInTransit,
        Bug::ChecksQueuedOnly,
        Bug::ClaimsUnsafeSlots,
        Bug::ContinuesAnything,
        Bug::CountsLaggingReplicas,
        Bug::CountsUnsyncedLog,
        Bug::CountsUnsyncedReplicas,
        Bug::DeadlinesAsSpans,
        Bug::ElectsForeignData,
        Bug::EvictsLastingKeys,
        Bug::ExpiresAtFixedRate,
        Bug::ExpiresInSilence,
        Bug::FailsWithoutMajority,
        Bug::ForgetsClusterSync,
        Bug::ForgetsDeletions,
        Bug::ForgetsDraftedEffect,
        Bug::ForgetsOpenSlots,
        Bug::ForgetsPromise,
        Bug::ForgetsSync,
        Bug::ForgetsSyncDir,
        Bug::HandsOverEarly,
        Bug::HeedsChangeLog,
        Bug::IgnoresLocks,
        Bug::KeepsBlockedAtDemotion,
        Bug::KeepsCachesAtExpiry,
        Bug::KeepsCachesAtFlush,
        Bug::KeepsHouseOften,
        Bug::KeepsListeners,
        Bug::KeepsRehearsals,
        Bug::KillsWritingScripts,
        Bug::LazyExpiryOnly,
        Bug::LeadsWithOldData,
        Bug::LeadsWithoutMajority,
        Bug::LeadsWithoutQuorum,
        Bug::LeavesOldPrimary,
        Bug::MovesWithoutChanges,
        Bug::RepeatsScripts,
        Bug::RepeatsTransactions,
        Bug::ScriptsInSilence,
        Bug::ServesOfferedSlots,
        Bug::SkipsLongWrites,
        Bug::SplitsTransactions,
        Bug::TrustsGossipCount,
        Bug::TrustsLoadedTail,
        Bug::TrustsRestartedMember,
        Bug::VotesTwice,
        Bug::WatchesNothing,
        Bug::WinsWithoutMajority,
    ];
}

#[cfg(feature = "planted")]
static PLANTED: core::sync::atomic::AtomicU8 = core::sync::atomic::AtomicU8::new(0);

/// Plants a bug in all engines of the process, or removes it.
#[cfg(feature = "planted")]
pub fn plant(bug: Option<Bug>) {
    PLANTED.store(
        bug.map_or(0, |bug| bug as u8),
        core::sync::atomic::Ordering::SeqCst,
    );
}

/// Whether this bug is planted.
#[cfg(feature = "planted")]
#[inline]
pub fn is(bug: Bug) -> bool {
    PLANTED.load(core::sync::atomic::Ordering::Relaxed) == bug as u8
}

/// Whether this bug is planted: never, in this build.
#[cfg(not(feature = "planted"))]
#[inline]
pub const fn is(_bug: Bug) -> bool {
    false
}
