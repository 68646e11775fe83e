//! Kept for programs that name these paths. No bug can be planted through them: the bugs are patches in `sim/planted/`.
#![allow(missing_docs)]

macro_rules! bugs {
    ($first:ident $($bug:ident)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[repr(u8)]
        pub enum Bug { $first = 1, $($bug),* }

        impl Bug {
            pub const ALL: [Bug; 174] = [Bug::$first, $(Bug::$bug),*];
        }
    };
}

// Frozen: a new bug is not added here.
bugs! {
    AcknowledgesAhead AcknowledgesBeforeSync AcknowledgesFromMemory AcknowledgesInReload AcknowledgesTransactionsEarly
    AcknowledgesWhenDeposed AsksAtOnce AsksWhileLoading AwaitsTrialOfRedis BreaksPromise BuffersForIntruders
    ChangesKeysInTransit ChecksQueuedOnly ChoosesOldReplica ClaimsUnsafeSlots ContinuesAnything ContinuesWithoutSelect
    CopiesRivalEpoch CountsLaggingReplicas CountsUnconfirmed CountsUnsyncedLog CountsUnsyncedReplicas DeadlinesAsSpans
    DeletesOnHearsay DeletesRivalsKeys DeletesUnconfirmedKeys DropsArrivingKeys DropsExpiredInSilence DropsHalfRequests
    DropsRequestsBehindBlocked ElectsForeignData ElectsOldData EmptiesItsShard EndsScriptWhenDown EndsScriptWhenStale
    EndsTransactionHalfway EvictsDuringScript EvictsLastingKeys EvictsTooLate ExitsWithoutSave ExpectsWholeRequests
    ExpiresAtFixedRate ExpiresInSilence ExpiresOnReplica FailsWithoutMajority ForgetsBan ForgetsClusterSync
    ForgetsDeletions ForgetsDraftedEffect ForgetsOpenSlots ForgetsPromise ForgetsPromotionForEver ForgetsSelectedDb
    ForgetsShardGroup ForgetsSync ForgetsSyncDir FreesNothing GivesUpWhenRefused GivesWayToo GoesByAddress
    GoesOnWhenRefused HandsOverEarly HeedsChangeLog HeedsOldNews HidesKeysFromWrites IgnoresChecksums
    IgnoresClaimsAsReplica IgnoresCollisions IgnoresCoverage IgnoresFullDisk IgnoresLag IgnoresLocks IgnoresOversleeping
    IgnoresQuorum IgnoresRank IgnoresShardOfSibling IgnoresShortWritesToClients IgnoresShortWritesToNodes
    IgnoresSyncErrors IgnoresTiedPrimary IgnoresTilt IgnoresTimeAsReplica IgnoresWriteErrors JoinsForeignCandidate
    JournalsBusMessages KeepsBlockedAtDemotion KeepsBlockedAtMove KeepsCachesAtExpiry KeepsCachesAtFlush KeepsElection
    KeepsGroupAtReset KeepsHouseOften KeepsIdAtRestart KeepsIdInScript KeepsIdWithoutBacklog KeepsListeners
    KeepsMovedKeys KeepsOutputLimit KeepsProtocolAtReset KeepsRehearsals KeepsRetryTimer KeepsShardChannels
    KeepsSlotsWithoutReplicas KeepsSyncedOffset KillsWritingScripts LazyExpiryOnly LeadsWithOldData LeadsWithoutMajority
    LeadsWithoutQuorum LeaksForwardingLinks LeavesGroupSplit LeavesLogOff LeavesOldPrimary LosesAddressForEver
    MakesRoomInTransaction MixesUpTransactions MovesWithoutChanges MovesWithoutDeadline MovesWithoutFlush NullsAsInResp3
    OpensOfferedSlots OpensTakenSlots PausesAsReplica PausesBriefly PublishesWithoutLogin ReadsMovingSlots
    ReadsNoSnapshot RecordsNoItems RefusesCutLog RefusesFetchWhenStale RefusesWhileEvicting RefusesZeros RejoinsAtOnce
    RepeatsScripts RepeatsTransactions RetriesFirstBaseLate RoutesKeysAsChannels RunsScriptsInPause ScriptsInSilence
    ServesAfterAsking ServesBeforeSync ServesForeignReplicas ServesInMinority ServesOfferedSlots ServesStaleData
    ServesWithoutBase SkipsAfterSlowCommand SkipsBacklog SkipsLongWrites SkipsOverflow SnapshotsDuringScript
    SpinsWhenIdle SplitsTransactions StaysSubReplica TakesOverUnheard TicksByWallClock TimesOutEarly TrimsOnHearsay
    TrustsBulkLength TrustsGossipCount TrustsLoadedTail TrustsRestartedMember TrustsWallClock UnpausesWhenForgetting
    VotesAgainstWorkingPrimary VotesBeforeSync VotesForOldClaim VotesInLaterEpoch VotesTwice WantsAllVotes
    WatchesNothing WinsWithoutMajority WritesBeyondMaxmemory WritesDuringShutdown
}

#[cfg(feature = "planted")]
pub fn plant(_bug: Option<Bug>) {}

pub const fn is(_bug: Bug) -> bool {
    false
}
