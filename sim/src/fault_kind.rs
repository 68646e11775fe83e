//! The kinds of faults, with the codes that comments cite and the names that options take, and how each is taken out of a
//! plan. Some are events ([`Fault`]); others are properties of the network, the disks or the clients. All clients begin
//! with wrong maps of slots (CLI-5), and go to another node after a timeout (CLI-4).

use crate::apps::Job;
use crate::faults::{Fault, Order};
use crate::network::Chop;
use crate::node::Program;
use crate::plan::Plan;
use crate::workload::Act;

macro_rules! fault_kinds {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)*) => {
        /// A kind of fault that can be switched off.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum FaultKind {
            $($(#[$doc])* $variant,)*
        }

        impl FaultKind {
            /// All of them, in order.
            pub const ALL: &[FaultKind] = &[$(FaultKind::$variant,)*];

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
    /// NET-1: A server refuses connections.
    Refusal = "refusal",
    /// NET-2, NET-3: Each message has its own delay, so connections overtake each other.
    Latency = "latency",
    /// NET-4, NET-5: A partition, in both directions or in one.
    Partition = "partition",
    /// NET-6: A link carries as little as 1 kB/s.
    SlowLink = "slow-link",
    /// NET-8: A connection is reset.
    Reset = "reset",
    /// NET-9: A write arrives in pieces.
    SplitWrites = "split-writes",
    /// NET-10: One direction between two servers stands still.
    Clog = "clog",
    /// NET-11: One connection stalls while later ones work.
    Stall = "stall",
    /// NET-12: An empty node has the address of a node that is down.
    Stranger = "stranger",
    /// NET-13: Packets of the cluster bus are damaged.
    DamagedPackets = "damaged-packets",
    /// NET-14: A node returns at another address, which may have been another node's.
    NewAddress = "new-address",
    /// NODE-1, NODE-3: A process dies, also in the middle of a turn.
    Crash = "crash",
    /// NET-7, DISK-1: A machine loses what was not synced, and its peers are not told.
    PowerFailure = "power-failure",
    /// NODE-2: A process is paused; in a group its monotonic clock may stop, too.
    Pause = "pause",
    /// NODE-4: The data files are lost.
    LostDisk = "lost-disk",
    /// NODE-5: The data files are replaced by a backup.
    OldBackup = "old-backup",
    /// NODE-6: All machines lose power together.
    Blackout = "blackout",
    /// NODE-7: Commands take up to 300 times as long.
    SlowCpu = "slow-cpu",
    /// NODE-8: A server gets SIGTERM under load.
    Sigterm = "sigterm",
    /// NODE-9: Some nodes speak the cluster bus as Redis does.
    MixedVersions = "mixed-versions",
    /// NODE-10: A script runs for up to half a second.
    LongScripts = "long-scripts",
    /// CLK-1, CLK-3: Wall clocks differ, and clocks run fast or slow.
    ClockSkew = "clock-skew",
    /// CLK-2: A wall clock jumps by up to a day.
    ClockJump = "clock-jump",
    /// CLK-4: A wall clock stands still.
    FrozenClock = "frozen-clock",
    /// DISK-2, DISK-3, DISK-10: Sectors that were not synced are lost, torn or zeroed.
    TornWrites = "torn-writes",
    /// DISK-4, DISK-11: A bit or a sector changes while the server is down.
    BitRot = "bit-rot",
    /// DISK-5: The disk is full.
    FullDisk = "full-disk",
    /// DISK-6: Reads or writes fail.
    IoErrors = "io-errors",
    /// DISK-7: A sync fails, and the next one succeeds without its data.
    SyncErrors = "sync-errors",
    /// DISK-8: Syncs take seconds.
    SlowSync = "slow-sync",
    /// DISK-9: A power failure undoes changes of a directory that was not synced.
    LostNames = "lost-names",
    /// MEM-1: The data reaches `maxmemory`.
    Maxmemory = "maxmemory",
    /// MEM-2: A server finds no room for a write, at any place where it asks.
    NoRoom = "no-room",
    /// MEM-3: A replica reaches its output buffer limit.
    OutputLimit = "output-limit",
    /// CLI-1: A client reads slowly.
    SlowReader = "slow-reader",
    /// CLI-2: Clients do not wait for the end of one operation before the next.
    Pipelining = "pipelining",
    /// CLI-3: A client disconnects in the middle of a command or transaction.
    Hangup = "hangup",
    /// CLI-5: A client sends `ASKING` to nodes that import nothing.
    StrayAsking = "stray-asking",
    /// CLI-6: A client gets pushes between its replies.
    Tracking = "tracking",
    /// CLI-7: A client sends bytes that are no command.
    Garbage = "garbage",
    /// CLI-7: A client or node without the password tries commands, and floods the servers.
    Intruder = "intruder",
    /// CLI-8: Clients stay blocked while roles change.
    BlockedClients = "blocked-clients",
    /// OP-1: Every form of a failover by order.
    Failover = "failover",
    /// OP-2: Slots are moved, and moves are cancelled.
    Resharding = "resharding",
    /// OP-3: An operator removes a node, or sends it to another shard.
    Membership = "membership",
    /// OP-4: `CONFIG SET`, SIGHUP, `CLIENT KILL`, `CLIENT PAUSE` and the like.
    Administration = "administration",
    /// OP-5: An operator changes roles with `REPLICAOF`.
    ReplicaOf = "replicaof",
    /// OP-6: An operator orders a snapshot or a rewrite.
    Saves = "saves",
    /// OP-7: Clients and servers lose rights while they work.
    AclChanges = "acl-changes",
    /// OP-8: An operator flushes or swaps databases.
    Flushes = "flushes",
    /// OP-9: An operator gives any orders to any nodes.
    Blunders = "blunders",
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
