//! Faults as data: a list of times and faults. They are drawn from the seed, and the shrinker removes them one by one.
//!
//! Swarm testing: each seed allows a random subset of the kinds of faults, so that some worlds see one fault many times
//! and others see rare combinations.

use crate::aim::{Blow, Moment, SyncMoment};
use crate::blunders::Mistake;
use crate::bus_damage::Damage;
use crate::rng::Rng;
use crate::time::{MS, Micros, SEC};
use serde::{Deserialize, Serialize};

/// The bit of a partition's mask that stands for the clients. So a world has at most this many nodes.
pub(crate) const CLIENTS_BIT: u16 = 15;

/// A command line. (Under this name, serde does not try to borrow it from a file.)
pub type Line = &'static str;

/// A fault, or an operator's action. Those with `for_us` end after that time.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Fault {
    /// NODE-1, NODE-3, NET-7: the process dies (with `power`: the machine) after the effect or output number `after` of
    /// some turn, and starts again later.
    Crash {
        /// Which node.
        node: u16,
        /// The whole machine: data that was not synced is lost, and peers are not notified.
        power: bool,
        /// Number of effects and outputs that are still executed.
        after: u32,
        /// How long it stays down.
        for_us: u64,
    },
    /// NODE-6: power fails everywhere.
    CrashAll {
        /// How long they stay down.
        for_us: u64,
    },
    /// NODE-4: dies and restarts with an empty disk; only `nodes.conf` remains.
    Wipe {
        /// Which node.
        node: u16,
        /// How long it stays down.
        for_us: u64,
    },
    /// OP-9: from now on the operator makes a mistake whenever the node has stopped in order.
    Mistake {
        /// Which node.
        node: u16,
        /// Which mistake.
        mistake: Mistake,
    },
    /// NODE-5: the operator copies the durable files of a node.
    Backup {
        /// Which node.
        node: u16,
    },
    /// NODE-5: dies and restarts with its last backup, if there is one; `nodes.conf` remains.
    Restore {
        /// Which node.
        node: u16,
        /// How long it stays down.
        for_us: u64,
    },
    /// NODE-5: the same, but `nodes.conf` goes back, too, as with a snapshot of the whole volume.
    RollBack {
        /// Which node.
        node: u16,
        /// How long it stays down.
        for_us: u64,
    },
    /// NODE-8: SIGTERM under load, then a restart.
    Shutdown {
        /// Which node.
        node: u16,
        /// How long it stays down.
        for_us: u64,
    },
    /// NODE-9: SIGTERM, then a restart after which the node no longer speaks the plain bus.
    Upgrade {
        /// Which node.
        node: u16,
        /// How long it stays down.
        for_us: u64,
    },
    /// NODE-2: the process is paused while its queues fill.
    Pause {
        /// Which node.
        node: u16,
        /// How long.
        for_us: u64,
    },
    /// NODE-7: commands take longer.
    Slow {
        /// Which node.
        node: u16,
        /// Factor.
        factor: u32,
        /// How long.
        for_us: u64,
    },
    /// NET-4, NET-5: a partition between the nodes in `mask` and all others.
    Split {
        /// Bit n: node n is on this side. Bit 15: the clients are.
        mask: u16,
        /// Only what the masked side sends is held back.
        one_way: bool,
        /// How long.
        for_us: u64,
    },
    /// NET-10: nothing passes from one node to another; the reverse direction works.
    Clog {
        /// From this node.
        from: u16,
        /// To that one.
        to: u16,
        /// How long.
        for_us: u64,
    },
    /// NET-6: one direction between two nodes has a low bandwidth.
    Throttle {
        /// From this node.
        from: u16,
        /// To that one.
        to: u16,
        /// Bytes a second.
        bandwidth: u64,
        /// How long.
        for_us: u64,
    },
    /// NET-1: a node refuses connections.
    Refuse {
        /// Which node.
        node: u16,
        /// How long.
        for_us: u64,
    },
    /// NET-8: a connection is reset.
    Reset {
        /// Selects the connection: modulo the number of open ones.
        pick: u32,
    },
    /// NET-11: a connection stalls while others work.
    Stall {
        /// Selects the connection: modulo the number of open ones.
        pick: u32,
        /// How long.
        for_us: u64,
    },
    /// NET-12: a node of a cluster loses power, and a new, empty one has its address until it returns.
    Stranger {
        /// Which node.
        node: u16,
        /// How long.
        for_us: u64,
    },
    /// NET-13: packets of the cluster bus are damaged on their way to a node.
    Garble {
        /// Which node.
        node: u16,
        /// How they are damaged.
        damage: Damage,
        /// Damaged packets per thousand.
        packets: u32,
        /// How long.
        for_us: u64,
    },
    /// NET-14: a node of a cluster dies, and returns at another address, unless a node has that.
    Readdress {
        /// Which node.
        node: u16,
        /// The number of its new address. Each node has its own number at first.
        address: u16,
        /// The node's machine loses power, so its peers are not notified.
        power: bool,
        /// How long it stays down.
        for_us: u64,
    },
    /// CLK-2: the wall clock jumps.
    Jump {
        /// Which node.
        node: u16,
        /// How far, in microseconds.
        by_us: i64,
    },
    /// CLK-4: the wall clock stands still.
    Freeze {
        /// Which node.
        node: u16,
        /// How long.
        for_us: u64,
    },
    /// DISK-5: the disk is almost full.
    DiskFull {
        /// Which node.
        node: u16,
        /// Bytes that still fit.
        bytes: u64,
        /// How long.
        for_us: u64,
    },
    /// DISK-4, DISK-6: the process dies, and some reads fail when it starts again.
    BadReads {
        /// Which node.
        node: u16,
        /// Failing reads per thousand.
        reads: u32,
        /// How long.
        for_us: u64,
    },
    /// DISK-6, DISK-7: writes and syncs fail.
    DiskErrors {
        /// Which node.
        node: u16,
        /// Failing writes per thousand.
        writes: u32,
        /// Failing syncs per thousand.
        syncs: u32,
        /// How long.
        for_us: u64,
    },
    /// DISK-4, DISK-11: the process dies, and a bit or sector of its files has changed when it starts again.
    Rot {
        /// Which node.
        node: u16,
        /// Selects the place, by remainder.
        pick: u64,
        /// Overwrites a whole sector instead of flipping a bit.
        sector: bool,
        /// How long it stays down.
        for_us: u64,
    },
    /// DISK-8: syncs take long.
    SlowSync {
        /// Which node.
        node: u16,
        /// Mean additional time.
        mean_us: u64,
        /// How long.
        for_us: u64,
    },
    /// MEM-2: where a server asks whether there is room for a write, it may find none, however little it holds.
    NoRoom {
        /// Which node.
        node: u16,
        /// One bit for each request for room, going round: set if it is refused.
        pattern: u64,
        /// How long.
        for_us: u64,
    },
    /// OP-4: SIGHUP, which undoes `CONFIG SET`. Unlike a command, it also comes in the middle of a script or transaction.
    Reload {
        /// Which node.
        node: u16,
    },
    /// OP-6: the operator sends a command, such as `BGSAVE`.
    Command {
        /// Which node.
        node: u16,
        /// The command line.
        #[serde(deserialize_with = "crate::scenario_file::leaked")]
        line: Line,
    },
    /// OP-2: the operator has the slot of a key group moved to another shard.
    Reshard {
        /// Which group.
        group: u16,
        /// The target is this many shards after the owner.
        step: u16,
        /// This many slots on either side move with it, as far as they have the same owner.
        around: u16,
        /// The order goes to the target, not to the owner.
        pulls: bool,
    },
    /// OP-3: the operator has a node forget another one, if that is a replica. Later, nodes that lack a member meet it.
    Forget {
        /// The node that gets the order, and passes it on.
        node: u16,
        /// The node that is forgotten.
        other: u16,
        /// How long until the operator introduces it again.
        for_us: u64,
    },
    /// OP-3: the operator sends `CLUSTER RESET` to a node, if that is a replica, and later takes it back into its shard.
    Dismiss {
        /// Which node.
        node: u16,
        /// How long until the operator introduces it again.
        for_us: u64,
    },
    /// OP-3: the operator tells a replica of a cluster to follow another primary.
    Replicate {
        /// Which node.
        node: u16,
        /// The replica's new primary.
        primary: u16,
    },
    /// OP-5: the operator promotes this node and makes all others its replicas.
    Promote {
        /// Which node.
        node: u16,
    },
    /// NET-4, NET-5: a node is cut off from the other servers, but not from clients.
    Isolate {
        /// Which node.
        node: u16,
        /// Nothing passes to it.
        inbound: bool,
        /// Nothing passes from it.
        outbound: bool,
        /// How long.
        for_us: u64,
    },
    /// NODE-2: a machine is suspended, and its monotonic clock with it.
    Suspend {
        /// Which node.
        node: u16,
        /// How long.
        for_us: u64,
    },
    /// NODE-4: a member of a group dies, and restarts with no file but `group.conf`.
    LoseData {
        /// Which node.
        node: u16,
        /// How long it stays down.
        for_us: u64,
    },
    /// Another fault waits for the next such moment at any member of a group.
    Aimed {
        /// The moment.
        moment: Moment,
        /// The fault strikes the node that comes this many places after that member.
        victim: u16,
        /// The fault.
        blow: Blow,
        /// How long after the moment it begins.
        delay_us: u64,
        /// How long it lasts.
        for_us: u64,
    },
    /// Another fault waits for the next such moment in a full synchronisation of any replica.
    AtSync {
        /// The moment.
        moment: SyncMoment,
        /// The fault strikes that replica's primary, and not the replica.
        strikes_primary: bool,
        /// The fault.
        blow: Blow,
        /// How long it lasts.
        for_us: u64,
    },
    /// OP-1, OP-3: the operator gives the leader of a group an order about a node.
    Order {
        /// The order.
        order: Order,
        /// Which node.
        node: u16,
    },
    /// OP-4: a node that has started without its `group` directive gets it.
    Declare {
        /// Which node.
        node: u16,
        /// By a restart, and not by `CONFIG SET`.
        restarts: bool,
    },
}

/// A subcommand of `GROUP` that takes an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// `ADD`.
    Add,
    /// `REMOVE`.
    Remove,
    /// `HANDOVER`.
    HandOver,
}

impl Order {
    /// As it is sent.
    pub fn name(self) -> &'static str {
        match self {
            Order::Add => "ADD",
            Order::Remove => "REMOVE",
            Order::HandOver => "HANDOVER",
        }
    }
}

/// Which faults may be drawn, and how often.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Menu {
    /// Number of nodes.
    pub nodes: u16,
    /// Mean time between two faults.
    pub every_us: u64,
    /// Crashes of processes.
    pub crash: bool,
    /// Power failures of machines.
    pub power: bool,
    /// Graceful shutdowns.
    pub shutdown: bool,
    /// Paused and slow processes.
    pub pause: bool,
    /// Partitions, blocked directions, slow links.
    pub partition: bool,
    /// Resets, stalls, refused connections.
    pub reset: bool,
    /// Wall clocks that jump or freeze.
    pub clock: bool,
    /// Full disks, failing writes and syncs.
    pub disk_errors: bool,
    /// Slow syncs.
    pub slow_sync: bool,
    /// Disks that are lost.
    pub wipe: bool,
    /// BGSAVE, BGREWRITEAOF, …
    pub commands: &'static [&'static str],
    /// Promotions by an operator (replicated worlds).
    pub promote: bool,
}

impl Menu {
    /// Draws the faults between two times.
    pub(crate) fn schedule(
        &self,
        rng: &mut Rng,
        from: Micros,
        until: Micros,
    ) -> Vec<(Micros, Fault)> {
        let mut faults = Vec::new();
        let mut at = from;
        loop {
            at += 1 + rng.exponential(self.every_us);
            if at >= until {
                return faults;
            }
            let longest = (until - at).max(10 * MS);
            if let Some(fault) = self.draw(rng, longest) {
                faults.push((at, fault));
            }
        }
    }

    fn draw(&self, rng: &mut Rng, longest: u64) -> Option<Fault> {
        let node = rng.below(u64::from(self.nodes)) as u16;
        let other = rng.below(u64::from(self.nodes)) as u16;
        let for_us = rng.log_range(5 * MS, 10 * SEC).min(longest);
        let bit = rng.next_u64();
        Some(match rng.below(21) {
            0 | 1 if self.crash => Fault::Crash {
                node,
                power: false,
                after: rng.below(6) as u32,
                for_us,
            },
            2 | 3 if self.power => Fault::Crash {
                node,
                power: true,
                after: rng.below(6) as u32,
                for_us,
            },
            4 if self.power && bit.is_multiple_of(4) => Fault::CrashAll { for_us },
            5 if self.shutdown => Fault::Shutdown { node, for_us },
            6 if self.pause => Fault::Pause { node, for_us },
            7 if self.pause => Fault::Slow {
                node,
                factor: rng.log_range(5, 300) as u32,
                for_us,
            },
            8 | 9 if self.partition => {
                let hosts = ((1 << self.nodes) - 1) | 1 << CLIENTS_BIT;
                let mask = rng.next_u64() as u16 & hosts;
                Fault::Split {
                    mask,
                    one_way: bit.is_multiple_of(3),
                    for_us,
                }
            }
            10 if self.partition => Fault::Clog {
                from: node,
                to: other,
                for_us,
            },
            11 if self.partition => Fault::Throttle {
                from: node,
                to: other,
                bandwidth: rng.log_range(1_000, 1_000_000),
                for_us,
            },
            12 if self.reset => Fault::Refuse { node, for_us },
            13 if self.reset => Fault::Reset { pick: bit as u32 },
            14 if self.reset => Fault::Stall {
                pick: bit as u32,
                for_us,
            },
            15 if self.clock && bit.is_multiple_of(3) => Fault::Freeze { node, for_us },
            15 if self.clock => {
                let far = rng.log_range(MS, 86_400 * SEC) as i64;
                Fault::Jump {
                    node,
                    by_us: if bit.is_multiple_of(2) { far } else { -far },
                }
            }
            16 if self.disk_errors && bit.is_multiple_of(5) => Fault::Rot {
                node,
                pick: rng.next_u64(),
                sector: bit.is_multiple_of(3),
                for_us,
            },
            16 if self.disk_errors && bit.is_multiple_of(7) => Fault::BadReads {
                node,
                reads: rng.range(100, 1000) as u32,
                for_us,
            },
            16 if self.disk_errors && bit.is_multiple_of(2) => Fault::DiskFull {
                node,
                bytes: rng.log_range(1, 5_000),
                for_us,
            },
            16 if self.disk_errors => {
                let (writes, syncs) = if bit.is_multiple_of(3) {
                    (300, 0)
                } else {
                    (0, 400)
                };
                Fault::DiskErrors {
                    node,
                    writes,
                    syncs,
                    for_us,
                }
            }
            17 if self.slow_sync => Fault::SlowSync {
                node,
                mean_us: rng.log_range(10 * MS, 10 * SEC),
                for_us,
            },
            18 if !self.commands.is_empty() => Fault::Command {
                node,
                line: rng.pick::<&str>(self.commands),
            },
            19 if self.promote => Fault::Promote { node },
            20 if self.wipe && bit.is_multiple_of(3) => Fault::Wipe { node, for_us },
            _ => return None,
        })
    }
}

impl Fault {
    /// The nodes that it names. For a partition, those of its mask.
    pub fn nodes(&self) -> Vec<u16> {
        match *self {
            Fault::Crash { node, .. }
            | Fault::Wipe { node, .. }
            | Fault::Backup { node }
            | Fault::Mistake { node, .. }
            | Fault::Restore { node, .. }
            | Fault::RollBack { node, .. }
            | Fault::Shutdown { node, .. }
            | Fault::Upgrade { node, .. }
            | Fault::Pause { node, .. }
            | Fault::Slow { node, .. }
            | Fault::Refuse { node, .. }
            | Fault::Stranger { node, .. }
            | Fault::Garble { node, .. }
            | Fault::Readdress { node, .. }
            | Fault::Jump { node, .. }
            | Fault::Freeze { node, .. }
            | Fault::DiskFull { node, .. }
            | Fault::BadReads { node, .. }
            | Fault::DiskErrors { node, .. }
            | Fault::Rot { node, .. }
            | Fault::SlowSync { node, .. }
            | Fault::NoRoom { node, .. }
            | Fault::Reload { node }
            | Fault::Command { node, .. }
            | Fault::Dismiss { node, .. }
            | Fault::Isolate { node, .. }
            | Fault::Suspend { node, .. }
            | Fault::LoseData { node, .. }
            | Fault::Order { node, .. }
            | Fault::Declare { node, .. }
            | Fault::Promote { node } => vec![node],
            Fault::Clog { from, to, .. } | Fault::Throttle { from, to, .. } => vec![from, to],
            Fault::Forget { node, other, .. } => vec![node, other],
            Fault::Replicate { node, primary } => vec![node, primary],
            Fault::Split { mask, .. } => (0..CLIENTS_BIT)
                .filter(|node| mask >> node & 1 == 1)
                .collect(),
            Fault::CrashAll { .. }
            | Fault::Reset { .. }
            | Fault::Stall { .. }
            | Fault::Aimed { .. }
            | Fault::AtSync { .. }
            | Fault::Reshard { .. } => Vec::new(),
        }
    }

    /// The fault's duration, if it ends by itself.
    pub(crate) fn lasts(&self) -> Option<u64> {
        match *self {
            Fault::Crash { for_us, .. }
            | Fault::CrashAll { for_us }
            | Fault::Wipe { for_us, .. }
            | Fault::Restore { for_us, .. }
            | Fault::RollBack { for_us, .. }
            | Fault::Forget { for_us, .. }
            | Fault::Dismiss { for_us, .. }
            | Fault::Shutdown { for_us, .. }
            | Fault::Upgrade { for_us, .. }
            | Fault::Pause { for_us, .. }
            | Fault::Slow { for_us, .. }
            | Fault::Split { for_us, .. }
            | Fault::Clog { for_us, .. }
            | Fault::Throttle { for_us, .. }
            | Fault::Refuse { for_us, .. }
            | Fault::Stranger { for_us, .. }
            | Fault::Garble { for_us, .. }
            | Fault::Readdress { for_us, .. }
            | Fault::Stall { for_us, .. }
            | Fault::Freeze { for_us, .. }
            | Fault::DiskFull { for_us, .. }
            | Fault::BadReads { for_us, .. }
            | Fault::DiskErrors { for_us, .. }
            | Fault::Rot { for_us, .. }
            | Fault::NoRoom { for_us, .. }
            | Fault::Isolate { for_us, .. }
            | Fault::Suspend { for_us, .. }
            | Fault::LoseData { for_us, .. }
            | Fault::SlowSync { for_us, .. } => Some(for_us),
            Fault::Reset { .. }
            | Fault::Jump { .. }
            | Fault::Reload { .. }
            | Fault::Command { .. }
            | Fault::Reshard { .. }
            | Fault::Backup { .. }
            | Fault::Mistake { .. }
            | Fault::Replicate { .. }
            | Fault::Aimed { .. }
            | Fault::AtSync { .. }
            | Fault::Order { .. }
            | Fault::Declare { .. }
            | Fault::Promote { .. } => None,
        }
    }
}
