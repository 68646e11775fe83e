//! The kinds of faults, with the codes and names under which `docs/internals/simulation.md` explains them, and how each is taken
//! out of a plan. Some are events ([`Fault`]); others are properties of the network, the disks or the clients.

use crate::apps::Job;
use crate::faults::{Fault, Order};
use crate::network::Chop;
use crate::node::Program;
use crate::plan::Plan;
use crate::workload::Act;

macro_rules! fault_kinds {
    ($($(#[$doc:meta])* $variant:ident = $codes:literal $name:literal,)*) => {
        /// A kind of fault that can be switched off.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum FaultKind {
            $($(#[$doc])* $variant,)*
        }

        impl FaultKind {
            /// All of them, in order.
            pub const ALL: &[FaultKind] = &[$(FaultKind::$variant,)*];

            /// The codes that comments cite, such as `NET-4, NET-5`.
            pub fn codes(self) -> &'static str {
                match self {
                    $(FaultKind::$variant => $codes,)*
                }
            }

            /// The name of the kind, such as `partition`.
            pub fn name(self) -> &'static str {
                match self {
                    $(FaultKind::$variant => $name,)*
                }
            }
        }
    };
}

fault_kinds! {
    /// A server refuses connections.
    Refusal = "NET-1" "refusal",
    /// Messages take their time, and connections overtake each other.
    Latency = "NET-2, NET-3" "latency",
    /// A partition, in both directions or in one.
    Partition = "NET-4, NET-5" "partition",
    /// A link has a low bandwidth.
    SlowLink = "NET-6" "slow-link",
    /// A connection is reset.
    Reset = "NET-8" "reset",
    /// A write arrives in pieces.
    SplitWrites = "NET-9" "split-writes",
    /// One direction between two servers stands still.
    Clog = "NET-10" "clog",
    /// One connection stands still.
    Stall = "NET-11" "stall",
    /// Another node has the address of a member.
    Stranger = "NET-12" "stranger",
    /// Packets of the cluster bus are damaged.
    DamagedPackets = "NET-13" "damaged-packets",
    /// A node returns at another address, which may have been another node's.
    NewAddress = "NET-14" "new-address",
    /// A process dies.
    Crash = "NODE-1, NODE-3" "crash",
    /// A machine loses power.
    PowerFailure = "NET-7, DISK-1" "power-failure",
    /// A process is paused.
    Pause = "NODE-2" "pause",
    /// A disk is lost.
    LostDisk = "NODE-4" "lost-disk",
    /// The data files are replaced by a backup.
    OldBackup = "NODE-5" "old-backup",
    /// All machines lose power.
    Blackout = "NODE-6" "blackout",
    /// Commands take longer.
    SlowCpu = "NODE-7" "slow-cpu",
    /// SIGTERM under load.
    Sigterm = "NODE-8" "sigterm",
    /// Some nodes speak the bus as Redis does.
    MixedVersions = "NODE-9" "mixed-versions",
    /// Scripts keep a server busy.
    LongScripts = "NODE-10" "long-scripts",
    /// Clocks differ and drift.
    ClockSkew = "CLK-1, CLK-3" "clock-skew",
    /// A wall clock jumps.
    ClockJump = "CLK-2" "clock-jump",
    /// A wall clock stands still.
    FrozenClock = "CLK-4" "frozen-clock",
    /// A power failure leaves holes and zeros in files.
    TornWrites = "DISK-2, DISK-3, DISK-10" "torn-writes",
    /// A file changes while the server is down.
    BitRot = "DISK-4, DISK-11" "bit-rot",
    /// A disk is full.
    FullDisk = "DISK-5" "full-disk",
    /// Reads or writes fail.
    IoErrors = "DISK-6" "io-errors",
    /// Syncs fail.
    SyncErrors = "DISK-7" "sync-errors",
    /// Syncs take long.
    SlowSync = "DISK-8" "slow-sync",
    /// A power failure undoes changes of a directory that was not synced.
    LostNames = "DISK-9" "lost-names",
    /// The data reaches `maxmemory`.
    Maxmemory = "MEM-1" "maxmemory",
    /// A server finds no room for a write, at any place where it asks.
    NoRoom = "MEM-2" "no-room",
    /// A replica reaches its output buffer limit.
    OutputLimit = "MEM-3" "output-limit",
    /// A client reads slowly.
    SlowReader = "CLI-1" "slow-reader",
    /// Clients do not wait for the end of one operation before the next.
    Pipelining = "CLI-2" "pipelining",
    /// A client disconnects in the middle of an operation.
    Hangup = "CLI-3" "hangup",
    /// A client sends `ASKING` to nodes that import nothing.
    StrayAsking = "CLI-5" "stray-asking",
    /// Clients keep a local cache.
    Tracking = "CLI-6" "tracking",
    /// A client sends bytes that are no command.
    Garbage = "CLI-7" "garbage",
    /// A client without a password floods the servers.
    Intruder = "CLI-7" "intruder",
    /// Clients stay blocked for long.
    BlockedClients = "CLI-8" "blocked-clients",
    /// An operator orders a failover.
    Failover = "OP-1" "failover",
    /// Slots move.
    Resharding = "OP-2" "resharding",
    /// An operator removes a node, or sends it to another shard.
    Membership = "OP-3" "membership",
    /// `CONFIG SET`, SIGHUP, and the orders that no other kind has.
    Administration = "OP-4" "administration",
    /// An operator changes roles with `REPLICAOF`.
    ReplicaOf = "OP-5" "replicaof",
    /// An operator orders a snapshot or a rewrite.
    Saves = "OP-6" "saves",
    /// ACL rules change.
    AclChanges = "OP-7" "acl-changes",
    /// An operator flushes or swaps databases.
    Flushes = "OP-8" "flushes",
    /// An operator gives any orders to any nodes.
    Blunders = "OP-9" "blunders",
}

impl FaultKind {
    /// The kind of an event.
    fn of(fault: Fault) -> FaultKind {
        match fault {
            Fault::Crash { power: false, .. } => Self::Crash,
            Fault::Crash { power: true, .. } => Self::PowerFailure,
            Fault::CrashAll { .. } => Self::Blackout,
            Fault::Wipe { .. } | Fault::LoseData { .. } => Self::LostDisk,
            Fault::Backup { .. } | Fault::Restore { .. } | Fault::RollBack { .. } => {
                Self::OldBackup
            }
            Fault::Mistake { .. } => Self::Blunders,
            Fault::Shutdown { .. } => Self::Sigterm,
            Fault::Upgrade { .. } => Self::MixedVersions,
            Fault::Pause { .. } | Fault::Suspend { .. } => Self::Pause,
            Fault::Slow { .. } => Self::SlowCpu,
            Fault::Split { .. } | Fault::Isolate { .. } => Self::Partition,
            Fault::Clog { .. } => Self::Clog,
            Fault::Throttle { .. } => Self::SlowLink,
            Fault::Refuse { .. } => Self::Refusal,
            Fault::Reset { .. } => Self::Reset,
            Fault::Stall { .. } => Self::Stall,
            Fault::Stranger { .. } => Self::Stranger,
            Fault::Garble { .. } => Self::DamagedPackets,
            Fault::Readdress { .. } => Self::NewAddress,
            Fault::Jump { .. } => Self::ClockJump,
            Fault::Freeze { .. } => Self::FrozenClock,
            Fault::DiskFull { .. } => Self::FullDisk,
            Fault::BadReads { .. } | Fault::DiskErrors { syncs: 0, .. } => Self::IoErrors,
            Fault::DiskErrors { .. } => Self::SyncErrors,
            Fault::Rot { .. } => Self::BitRot,
            Fault::SlowSync { .. } => Self::SlowSync,
            Fault::NoRoom { .. } => Self::NoRoom,
            Fault::Reshard { .. } => Self::Resharding,
            Fault::Forget { .. } | Fault::Dismiss { .. } | Fault::Replicate { .. } => {
                Self::Membership
            }
            Fault::Reload { .. } | Fault::Declare { .. } => Self::Administration,
            Fault::Aimed { blow, .. } | Fault::AtSync { blow, .. } => Self::of(blow.on(0, 0)),
            Fault::Order { order, .. } => match order {
                Order::Add | Order::Remove => Self::Membership,
                Order::HandOver => Self::Failover,
            },
            Fault::Promote { .. } => Self::ReplicaOf,
            Fault::Command { line, .. } => {
                let line = line.trim_start_matches("SENTINEL ");
                match line.trim_start_matches("CLUSTER ").split(' ').next() {
                    Some("ACL") if line.starts_with("ACL SETUSER") => Self::AclChanges,
                    Some("FAILOVER") => Self::Failover,
                    Some("CANCELSLOTMIGRATIONS" | "DRAIN" | "MIGRATION") => Self::Resharding,
                    Some("REPLICAOF") => Self::ReplicaOf,
                    Some("BGREWRITEAOF" | "BGSAVE" | "SAVE") => Self::Saves,
                    _ if line == crate::group::JOIN => Self::Membership,
                    _ if line == crate::group::RESTORE => Self::Flushes,
                    Some("FLUSHALL" | "FLUSHDB" | "SWAPDB") => Self::Flushes,
                    _ => Self::Administration,
                }
            }
        }
    }

    /// Takes all faults of this kind out of a plan, and leaves the rest as it is.
    pub fn remove_from(self, plan: &mut Plan) {
        plan.faults.retain(|(_, fault)| Self::of(*fault) != self);
        let link = &mut plan.net.link;
        let clients = plan.clients.iter_mut().map(|client| &mut client.settings);
        match self {
            Self::Latency => (link.latency_min_us, link.latency_mean_us) = (1, 0),
            Self::SlowLink => link.bandwidth = 0,
            Self::SplitWrites => plan.net.chop = Chop::Whole,
            Self::MixedVersions => plan.plain_nodes.clear(),
            Self::LongScripts => plan.apps.retain(|app| app.job != Job::SlowBank),
            Self::ClockSkew => plan.clocks.fill((0, 0)),
            Self::TornWrites => plan.disk.holes = false,
            Self::LostNames => plan.disk.keeps_names = true,
            Self::Maxmemory => remove_directive(plan, "maxmemory"),
            Self::OutputLimit => remove_directive(plan, "client-output-buffer-limit"),
            Self::SlowReader => clients.for_each(|client| client.slow = None),
            Self::Pipelining => clients.for_each(|client| client.depth = 1),
            Self::Hangup => remove_operations(plan, |act| matches!(act, Act::Hangup(_))),
            Self::StrayAsking => clients.for_each(|client| client.always_asks = false),
            Self::Tracking => plan.apps.retain(|app| app.job != Job::Cache),
            Self::Garbage => remove_operations(plan, |act| act == Act::Garbage),
            Self::Intruder => plan.apps.retain(|app| app.job != Job::Intrude),
            Self::BlockedClients => plan.apps.retain(|app| app.job != Job::Consume),
            Self::Resharding => {
                plan.apps.retain(|app| app.job != Job::MoveSlots);
                remove_directive(plan, "cluster-rebalance");
            }
            Self::Blunders => plan.blunders.clear(),
            Self::AclChanges => plan.acl_client = false,
            _ => {}
        }
    }

    /// Whether a plan has a fault of this kind.
    pub fn is_in(self, plan: &Plan) -> bool {
        let mut without = plan.clone();
        self.remove_from(&mut without);
        without != *plan
    }
}

fn remove_directive(plan: &mut Plan, name: &str) {
    for program in &mut plan.programs {
        if let Program::Engine(directives) = program {
            directives.retain(|(known, _)| *known != name);
        }
    }
}

fn remove_operations(plan: &mut Plan, is_removed: impl Fn(Act) -> bool) {
    let mut operations = plan.operations();
    operations.retain(|op| !is_removed(op.act));
    plan.set_operations(&operations);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Kind;
    use crate::scenario;

    #[test]
    fn the_manual_explains_each_kind() {
        let manual = include_str!("../../docs/internals/simulation.md");
        for kind in FaultKind::ALL {
            let row = format!("| {} | `{}` |", kind.codes(), kind.name());
            assert!(manual.contains(&row), "{row}");
        }
    }

    #[test]
    fn seeds_draw_each_kind_and_it_goes_alone() {
        let kinds_in = |plan: &Plan| {
            Vec::from_iter(
                FaultKind::ALL
                    .iter()
                    .copied()
                    .filter(|kind| kind.is_in(plan)),
            )
        };
        let worlds = [
            Kind::VariedReplicated,
            Kind::VariedCluster,
            Kind::Resharding,
        ];
        for &kind in FaultKind::ALL {
            let mut plans =
                (0..300).flat_map(|seed| worlds.map(|world| scenario::plan(seed, world)));
            let mut plan = plans
                .find(|plan| kind.is_in(plan))
                .unwrap_or_else(|| panic!("no world has {kind:?}"));
            let mut others = kinds_in(&plan);
            others.retain(|other| *other != kind);
            kind.remove_from(&mut plan);
            assert_eq!(kinds_in(&plan), others, "without {kind:?}");
        }
    }
}
