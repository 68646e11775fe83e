//! The invariants, with the codes and names under which `docs/internals/simulation.md` explains them.

use std::fmt;

/// Kinds of invariants; the exit code of `reprise-sim` depends on them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The engine does not panic.
    Crash,
    /// Nothing bad happens.
    Safety,
    /// Something good happens in time.
    Liveness,
    /// A run can be repeated.
    Determinism,
}

macro_rules! invariants {
    ($($(#[$doc:meta])* $variant:ident = $code:literal $name:literal $kind:ident,)*) => {
        /// A promise that worlds check.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Invariant {
            $($(#[$doc])* $variant,)*
        }

        impl Invariant {
            /// All of them, in order.
            pub const ALL: &[Invariant] = &[$(Invariant::$variant,)*];

            fn row(self) -> (&'static str, &'static str, Kind) {
                match self {
                    $(Invariant::$variant => ($code, $name, Kind::$kind),)*
                }
            }
        }
    };
}

invariants! {
    /// What the clients saw can be explained by one order of their operations.
    Linearizability = "D1" "linearizability" Safety,
    /// A crash loses no more than `appendfsync` allows.
    Durability = "D2" "durability" Safety,
    /// A server ends only for a reason, and has the same data after an orderly restart.
    CleanRestart = "D3" "clean-restart" Safety,
    /// No write is acknowledged while the append-only file cannot be written.
    WriteErrors = "D4" "write-errors" Safety,
    /// Keys expire at their deadline, and do not come back.
    Expiry = "D5" "expiry" Safety,
    /// Transactions and scripts take effect as a whole or not at all.
    Atomicity = "D6" "atomicity" Safety,
    /// `WAITAOF` counts only nodes on which the write is durable.
    HonestWaitAof = "D7" "honest-waitaof" Safety,
    /// Servers with the same replication id and offset have the same data.
    EqualReplicas = "R1" "equal-replicas" Safety,
    /// A replication id and offset stand for the same byte for ever.
    OneStream = "R2" "one-stream" Safety,
    /// A replica continues only a history of which its own is a part.
    PartialSync = "R3" "partial-sync" Safety,
    /// A replica acknowledges only what it has applied.
    HonestAcks = "R5" "honest-acks" Safety,
    /// A failover loses only writes that had not reached the promoted replica.
    FailoverLoss = "R6" "failover-loss" Safety,
    /// A failover that the old primary takes part in loses nothing.
    LosslessHandover = "R7" "lossless-handover" Safety,
    /// `WAIT` counts only replicas that have had the write.
    HonestWait = "R8" "honest-wait" Safety,
    /// No write is accepted with fewer replicas than `min-replicas-to-write`.
    MinReplicas = "R9" "min-replicas" Safety,
    /// With `replica-serve-stale-data no`, a replica without a link serves no key.
    NoStaleData = "R10" "no-stale-data" Safety,
    /// A full synchronisation loses neither the old data nor the new.
    SafeSync = "R11" "safe-sync" Safety,
    /// No two members of a group may serve at the same time.
    OneLease = "G1" "one-lease" Safety,
    /// A member has only data of terms that it has promised.
    PromisedTerms = "G2" "promised-terms" Safety,
    /// A member's vote never goes back, and ends its link to an earlier leader.
    KeptVotes = "G3" "kept-votes" Safety,
    /// A leader has all that was committed in earlier terms.
    CompleteLeaders = "G4" "complete-leaders" Safety,
    /// A leader takes office, commits and changes its roster only with a majority of each roster.
    Majorities = "G5" "majorities" Safety,
    /// A member that hears no other server does not stand.
    PreVote = "G6" "pre-vote" Safety,
    /// A slot has at most one primary in an epoch.
    OneOwner = "C1" "one-owner" Safety,
    /// After convergence the primaries' epochs differ.
    DistinctEpochs = "C2" "distinct-epochs" Safety,
    /// A node votes once in an epoch.
    OneVote = "C3" "one-vote" Safety,
    /// Epochs to which a node is bound do not go back.
    DurableEpochs = "C4" "durable-epochs" Safety,
    /// All nodes come to the same map of slots.
    SlotAgreement = "C5" "slot-agreement" Liveness,
    /// A primary that reaches no majority stops serving, and waits before it serves again.
    MinorityStops = "C6" "minority-stops" Safety,
    /// An elected replica has the data of the shard whose slots it takes.
    Descent = "C7" "descent" Safety,
    /// Gossip does not bring a forgotten node back while it is banned.
    StaysForgotten = "C9" "stays-forgotten" Safety,
    /// A node that a majority could reach all the time is not declared failed.
    Suspicion = "C10" "suspicion" Safety,
    /// Who becomes a primary in an epoch has a majority of that epoch's votes.
    ElectedByMajority = "C11" "elected-by-majority" Safety,
    /// A node serves no key while a slot has no working owner.
    FullCoverage = "C12" "full-coverage" Safety,
    /// A replica stands for election only with recent data, and after its wait.
    Candidacy = "C13" "candidacy" Safety,
    /// A node votes only for a request that it knows no reason to refuse.
    FairVote = "C14" "fair-vote" Safety,
    /// A node executes commands only on its own slots.
    OwnerServes = "C15" "owner-serves" Safety,
    /// Shards that lose nothing are as one server, whichever has a key.
    OneCopy = "M1" "one-copy" Safety,
    /// In the end no node has keys of another shard's slots.
    KeysInPlace = "M2" "keys-in-place" Liveness,
    /// A Sentinel votes once in an epoch.
    SentinelOneVote = "S1" "sentinel-one-vote" Safety,
    /// A Sentinel promotes a replica only with a majority of the votes.
    SentinelMajority = "S2" "sentinel-majority" Safety,
    /// The config epoch that a Sentinel announces never goes back.
    SentinelEpochs = "S3" "sentinel-epochs" Safety,
    /// A Sentinel begins a failover only if a quorum has found the primary down.
    SentinelQuorum = "S4" "sentinel-quorum" Safety,
    /// A Sentinel promotes the working replica with the best priority, then with the newest data.
    SentinelChoice = "S5" "sentinel-choice" Safety,
    /// A Sentinel that has stood still only watches for a time.
    Tilt = "S6" "tilt" Safety,
    /// Transfers leave the sum of all accounts as it is.
    Bank = "A1" "bank" Safety,
    /// A queue loses, doubles and reorders nothing.
    Queue = "A2" "queue" Safety,
    /// A client that tracks a key is told when it changes.
    FreshCache = "A3" "fresh-cache" Safety,
    /// What is handed out in batches is neither lost nor doubled.
    Tickets = "A4" "tickets" Safety,
    /// Data of any type changes only by commands.
    Seals = "A5" "seals" Safety,
    /// No subscriber gets a message twice.
    Messages = "A6" "messages" Safety,
    /// A query finds exactly the keys that match it.
    ExactSearch = "A7" "exact-search" Safety,
    /// After the faults the rest serves every key.
    CoreServes = "L1" "core-serves" Liveness,
    /// All servers converge.
    Convergence = "L2" "convergence" Liveness,
    /// Each request ends.
    RequestsEnd = "L3" "requests-end" Liveness,
    /// A full synchronisation ends under steady writes.
    SyncEnds = "L4" "sync-ends" Liveness,
    /// Nothing runs for ever without progress.
    Progress = "L5" "progress" Liveness,
    /// Replies parse, one for each command, in order.
    Protocol = "P1" "protocol" Safety,
    /// A user can do what the rules allow, and nothing else.
    Permissions = "P2" "permissions" Safety,
    /// The engine never panics.
    NoPanic = "P3" "no-panic" Crash,
    /// A blocking command gives up only when its timeout has passed.
    Timeouts = "P4" "timeouts" Safety,
    /// A client that has not logged in gets only errors, and takes little memory.
    LockedOut = "P5" "locked-out" Safety,
    /// Expired keys and fields are deleted in time.
    TimelyExpiry = "T1" "timely-expiry" Liveness,
    /// A server that may evict everything refuses no command.
    NoRefusal = "T2" "no-refusal" Safety,
    /// The data exceeds `maxmemory` only a little.
    MemoryLimit = "T3" "memory-limit" Safety,
    /// Soon after the load everything is freed that was due.
    Cleanup = "T4" "cleanup" Liveness,
    /// Two runs of one plan are the same.
    Determinism = "X1" "determinism" Determinism,
    /// A snapshot and the changes after it give the data that the server has.
    Recording = "X2" "recording" Safety,
}

impl Invariant {
    /// The code that comments cite, such as `D2`.
    pub(crate) fn code(self) -> &'static str {
        self.row().0
    }

    /// The invariant's name, such as `durability`.
    pub fn name(self) -> &'static str {
        self.row().1
    }

    /// The invariant with this name.
    pub fn of_name(name: &str) -> Option<Invariant> {
        Self::ALL.iter().copied().find(|known| known.name() == name)
    }

    /// The invariant's kind.
    pub fn kind(self) -> Kind {
        self.row().2
    }
}

impl fmt::Display for Invariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name(), self.code())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_explains_each_invariant() {
        let manual = include_str!("../../../docs/internals/simulation.md");
        for invariant in Invariant::ALL {
            let row = format!("| {} | `{}` |", invariant.code(), invariant.name());
            assert!(manual.contains(&row), "{row}");
        }
    }
}
