//! The invariants, with the codes that comments and failures cite, and the names that options take.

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
    /// One order of the operations that respects real time explains what the clients saw under each primary, and in a group
    /// under all leaders.
    Linearizability = "D1" "linearizability" Safety,
    /// A killed process loses nothing, and a power failure no more than `appendfsync` allows.
    Durability = "D2" "durability" Safety,
    /// A server ends only when asked or for a failing disk, and has the same data after an orderly restart.
    CleanRestart = "D3" "clean-restart" Safety,
    /// No write is acknowledged while the append-only file cannot be written, nor after a failed sync until a rewrite.
    WriteErrors = "D4" "write-errors" Safety,
    /// A key expires at its deadline, and does not come back.
    Expiry = "D5" "expiry" Safety,
    /// Transactions and scripts take effect as a whole or not at all.
    Atomicity = "D6" "atomicity" Safety,
    /// `WAITAOF` counts only nodes that have the write on their platter.
    HonestWaitAof = "D7" "honest-waitaof" Safety,
    /// Servers with the same replication id and offset have the same data.
    EqualReplicas = "R1" "equal-replicas" Safety,
    /// A replication id and offset stand for the same byte on all servers, for ever.
    OneStream = "R2" "one-stream" Safety,
    /// A replica continues without a full synchronisation only if its history is a part of its primary's.
    PartialSync = "R3" "partial-sync" Safety,
    /// A replica acknowledges only what it has applied.
    HonestAcks = "R5" "honest-acks" Safety,
    /// A failover loses only writes that had not reached the promoted replica. With `min-replicas-to-ack`, that many replicas
    /// have each acknowledged write.
    FailoverLoss = "R6" "failover-loss" Safety,
    /// `FAILOVER` and `CLUSTER FAILOVER` lose nothing, and accept no write in their pause.
    LosslessHandover = "R7" "lossless-handover" Safety,
    /// `WAIT` counts only replicas that have applied the write.
    HonestWait = "R8" "honest-wait" Safety,
    /// No write is accepted with fewer replicas than `min-replicas-to-write`.
    MinReplicas = "R9" "min-replicas" Safety,
    /// With `replica-serve-stale-data no`, a replica without a link serves no key.
    NoStaleData = "R10" "no-stale-data" Safety,
    /// A full synchronisation is on the platter before the link is up, and destroys no old data by breaking or by coming from
    /// an empty primary.
    SafeSync = "R11" "safe-sync" Safety,
    /// No two members of a group may serve at the same time.
    OneLease = "G1" "one-lease" Safety,
    /// A member has no data of a later term than it has promised.
    PromisedTerms = "G2" "promised-terms" Safety,
    /// A member's vote never goes back, whatever crashes, and ends its link to an earlier leader.
    KeptVotes = "G3" "kept-votes" Safety,
    /// A leader has all that was committed in earlier terms.
    CompleteLeaders = "G4" "complete-leaders" Safety,
    /// A leader takes office, commits, serves and changes its roster only with a majority of each roster.
    Majorities = "G5" "majorities" Safety,
    /// A member that hears no other server does not stand.
    PreVote = "G6" "pre-vote" Safety,
    /// A slot has at most one primary in an epoch.
    OneOwner = "C1" "one-owner" Safety,
    /// In the end the epochs of the slots' owners differ.
    DistinctEpochs = "C2" "distinct-epochs" Safety,
    /// A node votes once in an epoch, whatever crashes.
    OneVote = "C3" "one-vote" Safety,
    /// An epoch is on a node's platter before it stands or leads in it.
    DurableEpochs = "C4" "durable-epochs" Safety,
    /// All nodes come to the same map of slots.
    SlotAgreement = "C5" "slot-agreement" Liveness,
    /// A primary that reaches no majority stops serving within the node timeout and a second.
    MinorityStops = "C6" "minority-stops" Safety,
    /// An elected replica has the data of the shard whose slots it takes.
    Descent = "C7" "descent" Safety,
    /// Gossip does not bring a forgotten node back while it is banned.
    StaysForgotten = "C9" "stays-forgotten" Safety,
    /// A node that a majority of the primaries could always reach is not declared failed.
    Suspicion = "C10" "suspicion" Safety,
    /// Who becomes a primary in an epoch has a majority of that epoch's votes.
    ElectedByMajority = "C11" "elected-by-majority" Safety,
    /// A node serves no key while a slot has no working owner, unless it is configured to.
    FullCoverage = "C12" "full-coverage" Safety,
    /// A replica stands for election only with recent data, and after its wait.
    Candidacy = "C13" "candidacy" Safety,
    /// A node votes only for a current claim, and without an order only against a failed primary.
    FairVote = "C14" "fair-vote" Safety,
    /// A node executes an operation only if it has the slot by its own view.
    OwnerServes = "C15" "owner-serves" Safety,
    /// Where shards lose nothing, no key is lost, doubled or served by two nodes.
    OneCopy = "M1" "one-copy" Safety,
    /// In the end no migration runs, and no node has unreported keys of another shard's slots.
    KeysInPlace = "M2" "keys-in-place" Liveness,
    /// A sentinel votes once in an epoch, whatever crashes.
    SentinelOneVote = "S1" "sentinel-one-vote" Safety,
    /// A sentinel promotes a replica by itself only with the votes of a majority and of its quorum.
    SentinelMajority = "S2" "sentinel-majority" Safety,
    /// The config epoch that a Sentinel announces never goes back.
    SentinelEpochs = "S3" "sentinel-epochs" Safety,
    /// A sentinel begins a failover by itself only if a quorum has found the primary down.
    SentinelQuorum = "S4" "sentinel-quorum" Safety,
    /// A Sentinel promotes the working replica with the best priority, then with the newest data.
    SentinelChoice = "S5" "sentinel-choice" Safety,
    /// After a pause, a sentinel finds nobody down and drives no failover for 30 s.
    Tilt = "S6" "tilt" Safety,
    /// Transfers leave the sum of all accounts as it is.
    Bank = "A1" "bank" Safety,
    /// The consumed numbers, followed by those in the queue, are all that were produced.
    Queue = "A2" "queue" Safety,
    /// A client that tracks a key is told when it changes.
    FreshCache = "A3" "fresh-cache" Safety,
    /// No ticket that is handed out in a batch is lost or doubled.
    Tickets = "A4" "tickets" Safety,
    /// A key of any type matches the digest that was stored with its last write.
    Seals = "A5" "seals" Safety,
    /// No subscriber gets a message twice.
    Messages = "A6" "messages" Safety,
    /// A query finds exactly the keys that match it.
    ExactSearch = "A7" "exact-search" Safety,
    /// While a connection to a member lasts, its replies, messages, events and invalidations are those of one server.
    Conversation = "A8" "conversation" Safety,
    /// After the faults, the servers that are left serve every key.
    CoreServes = "L1" "core-serves" Liveness,
    /// All servers converge.
    Convergence = "L2" "convergence" Liveness,
    /// Each request ends, and each subscriber gets messages again or is told that it will not.
    RequestsEnd = "L3" "requests-end" Liveness,
    /// A full synchronisation ends under steady writes.
    SyncEnds = "L4" "sync-ends" Liveness,
    /// No engine keeps its processor busy without an end.
    Progress = "L5" "progress" Liveness,
    /// Each command gets one well-formed reply, in order.
    Protocol = "P1" "protocol" Safety,
    /// A user can do what the rules allow at that moment, and nothing else.
    Permissions = "P2" "permissions" Safety,
    /// The engine never panics, and its own invariants hold.
    NoPanic = "P3" "no-panic" Crash,
    /// A blocking command gives up only when its timeout has passed.
    Timeouts = "P4" "timeouts" Safety,
    /// A client that has not logged in gets only errors, and takes little memory.
    LockedOut = "P5" "locked-out" Safety,
    /// Expired keys and fields are deleted within 100 ms.
    TimelyExpiry = "T1" "timely-expiry" Liveness,
    /// With a policy that may evict everything, no command is refused for lack of memory.
    NoRefusal = "T2" "no-refusal" Safety,
    /// The data exceeds `maxmemory` only a little.
    MemoryLimit = "T3" "memory-limit" Safety,
    /// Soon after the load, all that was due is deleted and freed.
    Cleanup = "T4" "cleanup" Liveness,
    /// Two runs of one seed are the same, although the second runs as the player of a recording does.
    Determinism = "X1" "determinism" Determinism,
    /// A snapshot and the recorded changes after it give the data that the server has.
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
