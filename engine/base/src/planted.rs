//! Planted bugs: known wrong behaviour that the simulator must find, and harmless changes that it must not report.
//!
//! They test the simulator itself. The code asks `if planted::is(Bug::…)`; without the feature `planted`, which no
//! server build has, that is the constant `false`. The bugs of the runtime are in the simulator's own: `sim/src/planted.rs`.

macro_rules! bugs {
    ($(#[$first_doc:meta])* $first:ident, $($(#[$doc:meta])* $bug:ident,)*) => {
        /// The bugs and harmless changes.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[repr(u8)]
        pub enum Bug {
            $(#[$first_doc])* $first = 1,
            $($(#[$doc])* $bug,)*
        }

        impl Bug {
            /// All of them, in order.
            pub const ALL: [Bug; [Bug::$first, $(Bug::$bug),*].len()] = [Bug::$first, $(Bug::$bug),*];
        }
    };
}

bugs! {
    /// A replica acknowledges one byte more than it has applied.
    AcknowledgesAhead,
    /// Replies do not wait for the fsync (`appendfsync always`) or for replicas (`min-replicas-to-ack`).
    AcknowledgesBeforeSync,
    /// A replica with `appendfsync always` acknowledges what it has only in memory.
    AcknowledgesFromMemory,
    /// A primary that is demoted during a reload sends the replies that waited for replicas.
    AcknowledgesInReload,
    /// The reply to EXEC does not wait for replicas.
    AcknowledgesTransactionsEarly,
    /// A primary that becomes a replica sends the replies that waited for its replicas.
    AcknowledgesWhenDeposed,
    /// ASK does not wait until replicas know that the key is not here.
    AsksAtOnce,
    /// The source of a slot answers ASK for a key that it has not loaded yet.
    AsksWhileLoading,
    /// A candidate waits for the trial votes of nodes that know no trials.
    AwaitsTrialOfRedis,
    /// A member of a replication group follows a primary of an earlier term than it has promised.
    BreaksPromise,
    /// During a pause, any amount of requests may wait of a client that has not logged in.
    BuffersForIntruders,
    /// Keys can be written while MIGRATE sends them.
    ChangesKeysInTransit,
    /// Permissions are checked when a command comes, but not when it is executed later, by EXEC or after blocking on
    /// a key.
    ChecksQueuedOnly,
    /// A Sentinel promotes a replica without regard to its offset.
    ChoosesOldReplica,
    /// The target of a migration claims the slots before its replicas and its disk have their keys.
    ClaimsUnsafeSlots,
    /// Every PSYNC is answered with a partial resynchronisation, whatever the replica's history.
    ContinuesAnything,
    /// A restarted replica appends its primary's stream to a file in which another database is selected.
    ContinuesWithoutSelect,
    /// A primary that has been replaced takes its successor's epoch, and keeps its slots.
    CopiesRivalEpoch,
    /// WAIT counts all replicas that are online, however far behind they are.
    CountsLaggingReplicas,
    /// `min-replicas-to-ack` is met as soon as one replica has the write.
    CountsUnconfirmed,
    /// WAITAOF counts the local append-only file before it is synced.
    CountsUnsyncedLog,
    /// WAITAOF counts replicas that have the write only in memory.
    CountsUnsyncedReplicas,
    /// Deadlines are journalled as relative times.
    DeadlinesAsSpans,
    /// A primary deletes the keys of slots that it has lost, without knowing the shard of their new owner.
    DeletesOnHearsay,
    /// The leader of a replication group deletes the keys of slots that a second primary of the group owns.
    DeletesRivalsKeys,
    /// A MIGRATE that fails also deletes the keys that its target has not acknowledged.
    DeletesUnconfirmedKeys,
    /// `cluster-drop-foreign-keys` deletes keys of slots that only the ledger knows to be coming.
    DropsArrivingKeys,
    /// A replica that is promoted during a reload leaves out expired keys, and tells nobody.
    DropsExpiredInSilence,
    /// The beginning of a request is lost if its rest comes with a later read.
    DropsHalfRequests,
    /// Requests that arrive behind a blocked command are lost.
    DropsRequestsBehindBlocked,
    /// A replica stands for election although it has never synchronised with its primary.
    ElectsForeignData,
    /// A replica stands for election however long it has had no link.
    ElectsOldData,
    /// An empty primary of a cluster begins a new replication group, although its replicas have the shard's keys.
    EmptiesItsShard,
    /// A script that has written ends halfway when the cluster goes down.
    EndsScriptWhenDown,
    /// So does one on a primary that is demoted, with `replica-serve-stale-data no`.
    EndsScriptWhenStale,
    /// A script in a transaction that writes is refused if the server's state has changed since EXEC.
    EndsTransactionHalfway,
    /// Keys are evicted while a script keeps the server busy.
    EvictsDuringScript,
    /// The `volatile-` policies also evict keys without a deadline.
    EvictsLastingKeys,
    /// Eviction begins at twice `maxmemory`.
    EvictsTooLate,
    /// A server with save points writes no final snapshot.
    ExitsWithoutSave,
    /// The engine panics if a client leaves in the middle of a request.
    ExpectsWholeRequests,
    /// Expired keys are deleted at a fixed rate, whatever clients do.
    ExpiresAtFixedRate,
    /// The deletion of expired keys is not journalled.
    ExpiresInSilence,
    /// A replica deletes the keys that have expired by its own clock when its primary's commands use them.
    ExpiresOnReplica,
    /// A node declares another one failed on its own suspicion alone.
    FailsWithoutMajority,
    /// Gossip brings a forgotten node back at once.
    ForgetsBan,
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
    /// A primary with a `nodes.conf` from its time as a replica goes on following its own replica.
    ForgetsPromotionForEver,
    /// After a full synchronisation a replica applies the stream to database 0.
    ForgetsSelectedDb,
    /// After a restart a replica does not know which replication group is its shard's.
    ForgetsShardGroup,
    /// Data files are never synced.
    ForgetsSync,
    /// Directories are never synced.
    ForgetsSyncDir,
    /// Large values that were deleted are not freed in the background.
    FreesNothing,
    /// A replica whose connection is refused does not try again.
    GivesUpWhenRefused,
    /// Of two claimants with one epoch, both may give way.
    GivesWayToo,
    /// A replica of a cluster takes the data of whichever node has the address of its primary.
    GoesByAddress,
    /// A replica takes `NOAUTH` or `NOPERM` to mean that its primary knows no options, and has no replication group. It leaves
    /// its own at once.
    GoesOnWhenRefused,
    /// `CLUSTER FAILOVER` does not wait until the replica has all of the primary's writes.
    HandsOverEarly,
    /// While changes are logged, no client passes a suspended transaction or script: a replay differs from its run.
    HeedsChangeLog,
    /// A Sentinel follows a hello message with an older config epoch than its own.
    HeedsOldNews,
    /// In `import-mode` a write takes an expired key for absent, and does not tell replicas so.
    HidesKeysFromWrites,
    /// The checksums in an append-only file are not compared.
    IgnoresChecksums,
    /// A replica does not learn the new owners of slots.
    IgnoresClaimsAsReplica,
    /// Two primaries with the same config epoch both keep it.
    IgnoresCollisions,
    /// A node serves keys although the owner of other slots has failed.
    IgnoresCoverage,
    /// The runtime reports a write to a full disk as done.
    IgnoresFullDisk,
    /// `min-replicas-to-write` counts replicas that have long been silent.
    IgnoresLag,
    /// Other clients use the keys of a transaction or script while its long write is prepared.
    IgnoresLocks,
    /// The runtime takes the time for which it set its timer for the time at which it woke.
    IgnoresOversleeping,
    /// A Sentinel begins a failover although no other one sees the primary down.
    IgnoresQuorum,
    /// A replica does not wait for siblings with newer data.
    IgnoresRank,
    /// A replica learns the name of its shard only from its primary.
    IgnoresShardOfSibling,
    /// The runtime drops what a client's socket does not take at once.
    IgnoresShortWritesToClients,
    /// The same for the links between nodes.
    IgnoresShortWritesToNodes,
    /// The runtime reports a failed sync as done.
    IgnoresSyncErrors,
    /// Sentinels that name different primaries in one epoch each keep their own.
    IgnoresTiedPrimary,
    /// A Sentinel that has stood still trusts its timers.
    IgnoresTilt,
    /// Sentinels take a primary's replicas for outdated if they lost their links when it became a replica.
    IgnoresTimeAsReplica,
    /// The runtime reports a write that fails with EIO as done.
    IgnoresWriteErrors,
    /// A member of a replication group gives up its data for that of another group's candidate.
    JoinsForeignCandidate,
    /// A message that goes over the bus is sent to replicas, too.
    JournalsBusMessages,
    /// Clients stay blocked on keys when their primary becomes a replica.
    KeepsBlockedAtDemotion,
    /// Clients stay blocked on keys of a slot that has moved to another shard.
    KeepsBlockedAtMove,
    /// Clients that track a key are not told when it expires or is evicted.
    KeepsCachesAtExpiry,
    /// Clients that track keys are not told when all data is deleted or replaced.
    KeepsCachesAtFlush,
    /// A replica counts its wait after one failure of its primary towards the next one.
    KeepsElection,
    /// After `CLUSTER RESET`, a node without data is still a member of its replication group.
    KeepsGroupAtReset,
    /// Harmless: periodic work runs ten times as often.
    KeepsHouseOften,
    /// A primary that starts from a snapshot takes its replication ID for the writes that follow.
    KeepsIdAtRestart,
    /// A primary that becomes a replica in the middle of a script keeps its replication ID.
    KeepsIdInScript,
    /// A primary keeps its replication ID when it frees its backlog, and stops counting writes.
    KeepsIdWithoutBacklog,
    /// Subscriptions stay when the user loses permission for the channel.
    KeepsListeners,
    /// The source of a migration keeps the keys of the slots that it has given away.
    KeepsMovedKeys,
    /// The output limit of a replica stays as it is, although it aborts every full synchronisation.
    KeepsOutputLimit,
    /// RESET does not return to RESP2.
    KeepsProtocolAtReset,
    /// Changes of a debugged script that should be rolled back stay if a snapshot is in progress.
    KeepsRehearsals,
    /// The timer for the retry of a failed write stays due while a sync is under way.
    KeepsRetryTimer,
    /// Subscribers of a sharded channel are not told when its slot leaves the shard.
    KeepsShardChannels,
    /// A migration never ends while its source has fewer replicas than `min-replicas-to-write`.
    KeepsSlotsWithoutReplicas,
    /// After a full synchronisation, a replica reports the synced offset of its old history.
    KeepsSyncedOffset,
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
    /// When a forwarded command fails on one node, its connections to others stay open for ever.
    LeaksForwardingLinks,
    /// A replication group that has two primaries keeps both.
    LeavesGroupSplit,
    /// `CONFIG SET appendonly yes` does nothing.
    LeavesLogOff,
    /// A Sentinel does not demote the old primary that returns after a failover.
    LeavesOldPrimary,
    /// A node at whose address another one has answered is never contacted again.
    LosesAddressForEver,
    /// A script in a transaction looks for room under `maxmemory` again, and is refused if there is none.
    MakesRoomInTransaction,
    /// A client waits as if a transaction that another one has begun were its own.
    MixesUpTransactions,
    /// A migration does not pass on the writes to keys that it has copied.
    MovesWithoutChanges,
    /// A collection whose slot moves loses its deadline.
    MovesWithoutDeadline,
    /// A migration of slots goes on after its source was flushed.
    MovesWithoutFlush,
    /// The invalidation of all keys has the null of RESP3, also for a listener that speaks RESP2.
    NullsAsInResp3,
    /// `CLUSTER SETSLOT … MIGRATING` has a source serve a slot again that the target of a migration may have taken.
    OpensOfferedSlots,
    /// `CLUSTER SETSLOT … MIGRATING` has a target forget that it has taken a slot which its source still claims.
    OpensTakenSlots,
    /// A replica obeys another's request to pause for `CLUSTER FAILOVER`, and takes it for an order to itself.
    PausesAsReplica,
    /// A primary pauses its writes for `CLUSTER FAILOVER` only for a millisecond.
    PausesBriefly,
    /// Commands of Pub/Sub need no login.
    PublishesWithoutLogin,
    /// A replica answers reads of a slot whose keys are still arriving, or are being deleted.
    ReadsMovingSlots,
    /// A replica stops reading from its primary once a snapshot has begun to arrive.
    ReadsNoSnapshot,
    /// A replica's change log lacks the flags and versions of memcached's items.
    RecordsNoItems,
    /// A server does not start if its append-only file ends in the middle of a command.
    RefusesCutLog,
    /// With `replica-serve-stale-data no`, a member refuses its data to the candidate that needs it.
    RefusesFetchWhenStale,
    /// Commands are refused until eviction has made the data fit.
    RefusesWhileEvicting,
    /// A server does not start if its append-only file ends in zeros.
    RefusesZeros,
    /// A primary that was in a minority serves as soon as a majority answers.
    RejoinsAtOnce,
    /// A script is given up for a long write, and run again, although it has written before.
    RepeatsScripts,
    /// The same for a transaction.
    RepeatsTransactions,
    /// After failures, the first base of an append-only file is tried again only after minutes.
    RetriesFirstBaseLate,
    /// A transaction with `SPUBLISH` is executed wherever that command alone would be.
    RoutesKeysAsChannels,
    /// A script may write while writes are paused.
    RunsScriptsInPause,
    /// In a cluster, writes of scripts are not journalled.
    ScriptsInSilence,
    /// After ASKING a node serves any slot, although it does not import it.
    ServesAfterAsking,
    /// An elected replica becomes a primary before nodes.conf says so.
    ServesBeforeSync,
    /// A cluster node that is new and alone synchronises the replicas of another one.
    ServesForeignReplicas,
    /// A primary of a cluster serves without a majority.
    ServesInMinority,
    /// The source of a migration goes on serving slots that the target may have taken.
    ServesOfferedSlots,
    /// A replica without a link answers reads despite `replica-serve-stale-data no`.
    ServesStaleData,
    /// A promoted replica acknowledges writes before its append-only file has a base.
    ServesWithoutBase,
    /// In a pipeline, the request after one for the slow log is not executed.
    SkipsAfterSlowCommand,
    /// A partial resynchronisation leaves out what the replica has missed.
    SkipsBacklog,
    /// A replica goes on with its primary's stream while a long write is prepared.
    SkipsLongWrites,
    /// A replica beyond its output limit loses the bytes, not the link.
    SkipsOverflow,
    /// A snapshot for replicas begins in the middle of a script.
    SnapshotsDuringScript,
    /// Background work asks for its next step at once, although nothing is left to do.
    SpinsWhenIdle,
    /// The writes of a transaction are journalled one by one.
    SplitsTransactions,
    /// A replica of a cluster goes on following a node that has become a replica itself.
    StaysSubReplica,
    /// In a replication group `TAKEOVER` does not wait for the owners of slots.
    TakesOverUnheard,
    /// The runtime fires no timer until the wall clock has moved.
    TicksByWallClock,
    /// A blocked client may get its timeout up to 50 ms early.
    TimesOutEarly,
    /// The leader of a replication group deletes loaded or offered keys without knowing the shard of their slots' owner.
    TrimsOnHearsay,
    /// The engine panics at a negative length in a request.
    TrustsBulkLength,
    /// The number of gossip entries in a packet is not compared with its length.
    TrustsGossipCount,
    /// After a restart, the end of the append-only file counts as durable without an fsync.
    TrustsLoadedTail,
    /// A member that has restarted without `appendfsync always` counts as if it had all that it acknowledged.
    TrustsRestartedMember,
    /// The engine panics if the wall clock has gone back.
    TrustsWallClock,
    /// A primary ends its pause when it forgets the replica that is taking over.
    UnpausesWhenForgetting,
    /// A primary votes for a replica whose primary it does not know to have failed.
    VotesAgainstWorkingPrimary,
    /// A vote is sent before nodes.conf has it.
    VotesBeforeSync,
    /// A node votes for a candidate whose slots have a newer owner.
    VotesForOldClaim,
    /// A request of an old epoch gets a vote of the current one.
    VotesInLaterEpoch,
    /// A primary or a Sentinel forgets its vote in a failover election.
    VotesTwice,
    /// A candidate needs the votes of all primaries, also that of the failed one.
    WantsAllVotes,
    /// WATCH never sees a change.
    WatchesNothing,
    /// A replica wins an election with a single vote.
    WinsWithoutMajority,
    /// Writes are accepted although the data does not fit and nothing can be evicted.
    WritesBeyondMaxmemory,
    /// Writes go on while the final snapshot is written.
    WritesDuringShutdown,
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
