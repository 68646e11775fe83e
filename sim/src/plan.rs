//! A plan: everything that defines a world, as plain data. It is drawn from a seed; the shrinker reduces it.

use crate::apps::{AppPlan, Job};
use crate::blunders::Blunder;
use crate::checkers::Invariant;
use crate::client::ClientSettings;
use crate::disk::DiskSettings;
use crate::faults::Fault;
use crate::layout::Layout;
use crate::network::NetSettings;
use crate::node::{self, Program};
use crate::planted::Bug;
use crate::switches::Switches;
use crate::time::{MS, Micros};
use crate::workload::{Act, Planned};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// Kinds of worlds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Kind {
    /// One server, `appendfsync always`.
    Always,
    /// One server, `appendfsync everysec`.
    EverySec,
    /// One server, `appendfsync no`.
    NoSync,
    /// One server, snapshots only.
    Snapshots,
    /// A primary and its replicas.
    Replicated,
    /// A primary whose replies wait until some of its replicas have the write.
    Synchronous,
    /// Like `Synchronous`, with Sentinels that decide who is the primary.
    Sentinel,
    /// Three primaries, three replicas.
    Cluster,
    /// A cluster whose slots move: see [`resharding`](crate::resharding).
    Resharding,
    /// Three primaries between which slots move key by key: see [`resharding`](crate::resharding).
    KeyByKey,
    /// As `Replicated`, with more of what may happen: see `varied`.
    VariedReplicated,
    /// As `Cluster`, in many shapes and with more of what may happen: see `varied`.
    VariedCluster,
    /// A group: see [`group`](crate::group).
    Group,
    /// A cluster whose shards are groups, and whose slots move: see `shards`.
    Shards,
    /// A group in a short world: see `elections`.
    Elections,
    /// Like `Elections`, for a cluster whose shards are groups.
    ShardElections,
    /// One server at full load: see `full_load`.
    FullLoad,
    /// The toy server: a test of the simulator itself.
    Toy,
}

impl Kind {
    /// All, in order.
    pub const ALL: [Kind; 18] = [
        Kind::Always,
        Kind::EverySec,
        Kind::NoSync,
        Kind::Snapshots,
        Kind::Replicated,
        Kind::Synchronous,
        Kind::Sentinel,
        Kind::Cluster,
        Kind::Resharding,
        Kind::KeyByKey,
        Kind::VariedReplicated,
        Kind::VariedCluster,
        Kind::Group,
        Kind::Shards,
        Kind::Elections,
        Kind::ShardElections,
        Kind::FullLoad,
        Kind::Toy,
    ];

    /// The kind's name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Always => "always",
            Kind::EverySec => "everysec",
            Kind::NoSync => "nosync",
            Kind::Snapshots => "snapshots",
            Kind::Replicated => "replicated",
            Kind::Synchronous => "synchronous",
            Kind::Sentinel => "sentinel",
            Kind::Cluster => "cluster",
            Kind::Resharding => "resharding",
            Kind::KeyByKey => "key-by-key",
            Kind::VariedReplicated => "varied-replicated",
            Kind::VariedCluster => "varied-cluster",
            Kind::Group => "group",
            Kind::Shards => "shards",
            Kind::Elections => "elections",
            Kind::ShardElections => "shard-elections",
            Kind::FullLoad => "full-load",
            Kind::Toy => "toy",
        }
    }

    /// Whether an operator decides who is the primary.
    pub(crate) fn has_operator(self) -> bool {
        matches!(
            self,
            Kind::Replicated | Kind::Synchronous | Kind::VariedReplicated
        )
    }

    /// Whether slots move between its shards.
    pub(crate) fn moves_slots(self) -> bool {
        matches!(self, Kind::Resharding | Kind::KeyByKey | Kind::Shards)
    }

    /// Whether its servers are one group.
    pub(crate) fn has_group(self) -> bool {
        matches!(self, Kind::Group | Kind::Elections)
    }

    /// Whether its worlds heal all nodes at once, and end with the audit.
    pub fn is_short(self) -> bool {
        matches!(self, Kind::Elections | Kind::ShardElections)
    }

    /// Whether the replies of all servers wait for replicas.
    pub(crate) fn is_synchronous(self) -> bool {
        matches!(self, Kind::Synchronous | Kind::Sentinel)
    }

    /// The kind with this name.
    pub fn of_name(name: &str) -> Option<Kind> {
        Kind::ALL.into_iter().find(|kind| kind.name() == name)
    }
}

/// What a single server may lose in a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Durability {
    /// Nothing that was acknowledged.
    All,
    /// Everything.
    Nothing,
    /// What was acknowledged in the last two seconds, and while the disk was late.
    TwoSeconds,
}

/// One client.
#[derive(Clone, Debug, PartialEq)]
pub struct ClientPlan {
    /// How it behaves.
    pub settings: ClientSettings,
    /// The client's operations.
    pub ops: Vec<Planned>,
}

/// An operation with the time at which it is due, if its client is never held up. So the others keep their times when
/// one is removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimedOperation {
    /// When it is due.
    pub at_us: Micros,
    /// The operation's client.
    pub client: u16,
    /// The operation's key group.
    pub group: u16,
    /// What it does.
    pub act: Act,
    /// The number from which its values are made.
    pub value: u32,
}

impl TimedOperation {
    /// The operation as a client takes it, after one that was due at `previous_us`.
    pub(crate) fn after(self, previous_us: Micros) -> Planned {
        Planned {
            wait_us: u32::try_from(self.at_us.saturating_sub(previous_us)).unwrap_or(u32::MAX),
            group: self.group,
            act: self.act,
            value: self.value,
        }
    }
}

/// A whole world.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// The root seed.
    pub seed: u64,
    /// What kind of world.
    pub kind: Kind,
    /// What each node runs.
    pub programs: Vec<Program>,
    /// The shards, if the nodes form a cluster.
    pub layout: Option<Layout>,
    /// Each node's clock: offset in microseconds, drift in parts per million.
    pub clocks: Vec<(i64, i64)>,
    /// What a crash may lose.
    pub durability: Durability,
    /// The network.
    pub net: NetSettings,
    /// The disks.
    pub disk: DiskSettings,
    /// The clients.
    pub clients: Vec<ClientPlan>,
    /// Whether the world has an `acl_client`.
    pub acl_client: bool,
    /// Whether the world has a `script_debug_client`.
    pub script_debug_client: bool,
    /// The applications.
    pub apps: Vec<AppPlan>,
    /// Whether operators or eviction remove keys, so that applications cannot rely on theirs.
    pub drops_keys: bool,
    /// Number of key groups.
    pub groups: u16,
    /// Faults and their times.
    pub faults: Vec<(Micros, Fault)>,
    /// What a careless operator orders, in the order of time.
    pub blunders: Vec<Blunder>,
    /// When faults end.
    pub chaos_until: Micros,
    /// How long it may take after that until all requests are answered.
    pub recovery_us: u64,
    /// A bug to plant in the engines.
    pub planted: Option<Bug>,
    /// How early or late keys may expire because of wrong clocks; `u64::MAX` for no limit.
    pub clock_slack_us: u64,
    /// The nodes that speak the plain cluster bus.
    pub plain_nodes: Vec<u16>,
    /// What was left out of the world that its seed draws.
    pub switches: Switches,
}

impl Plan {
    /// The number of data servers. Their nodes come first, then those of the Sentinels.
    pub fn servers(&self) -> u16 {
        let sentinel = |program: &&Program| matches!(program, Program::Sentinel(_));
        (self.programs.len() - self.programs.iter().filter(sentinel).count()) as u16
    }

    /// Whether the world must keep this invariant.
    pub(crate) fn checks(&self, invariant: Invariant) -> bool {
        !self.switches.unchecked.contains(&invariant)
    }

    /// Whether an operator moves slots key by key.
    pub(crate) fn moves_keys(&self) -> bool {
        self.kind == Kind::KeyByKey || self.apps.iter().any(|app| app.job == Job::MoveSlots)
    }

    /// Whether it has a cluster whose shards are groups.
    pub(crate) fn has_group_shards(&self) -> bool {
        self.programs[0].directive("group-shards").is_some()
    }

    /// Whether an operator sends [blunders](crate::blunders).
    pub(crate) fn has_careless_operator(&self) -> bool {
        self.apps.iter().any(|app| app.job == Job::Blunder)
    }

    /// Whether an operator takes rights from the user with which servers log in at each other.
    pub(crate) fn has_lockouts(&self) -> bool {
        let locks = |fault: &Fault| matches!(fault, Fault::Command { line, .. } if line.starts_with("ACL SETUSER peer"));
        self.faults.iter().any(|(_, fault)| locks(fault))
    }

    /// The fewest replicas that a node's replies wait for at any time.
    pub(crate) fn replicas_to_ack(&self, node: u16) -> usize {
        match self.programs[usize::from(node)].is_synchronous() {
            true => *self.range_of(node, "min-replicas-to-ack", 0).start() as usize,
            false => 0,
        }
    }

    /// The shortest and the longest `cluster-node-timeout` of any node at any time.
    pub(crate) fn node_timeouts(&self) -> RangeInclusive<Micros> {
        let ms = self.range_of(0, "cluster-node-timeout", 15_000);
        ms.start() * MS..=ms.end() * MS
    }

    /// The values of a numeric directive: that with which a node starts, and those that any node is ordered to set.
    pub(crate) fn range_of(&self, node: u16, name: &str, default: u64) -> RangeInclusive<u64> {
        let configured = self.programs[usize::from(node)].directive(name);
        let first = (configured.and_then(|value| value.parse().ok())).unwrap_or(default);
        let ordered = self.faults.iter().filter_map(|(_, fault)| match fault {
            Fault::Command { line, .. } => line.strip_prefix("CONFIG SET ")?.strip_prefix(name),
            _ => None,
        });
        let values = ordered.filter_map(|value| value.trim().parse().ok());
        values.fold(first..=first, |range, value: u64| {
            value.min(*range.start())..=value.max(*range.end())
        })
    }

    /// Gives all servers a directive.
    pub fn configure(&mut self, name: &'static str, value: &str) {
        for program in &mut self.programs {
            if let Program::Engine(directives) = program {
                directives.push((name, value.into()));
            }
        }
    }

    /// The operations of all clients, in the order of their times.
    pub fn operations(&self) -> Vec<TimedOperation> {
        let mut all = Vec::new();
        for (client, plan) in (0..).zip(&self.clients) {
            let mut at_us = 0;
            for &Planned {
                wait_us,
                group,
                act,
                value,
            } in &plan.ops
            {
                at_us += u64::from(wait_us);
                all.push(TimedOperation {
                    at_us,
                    client,
                    group,
                    act,
                    value,
                });
            }
        }
        all.sort_by_key(|op| op.at_us);
        all
    }

    /// Replaces the operations of all clients.
    pub fn set_operations(&mut self, all: &[TimedOperation]) {
        for (client, plan) in (0..).zip(&mut self.clients) {
            let mut previous_us = 0;
            let own = all.iter().filter(|op| op.client == client);
            plan.ops = own
                .map(|op| op.after(std::mem::replace(&mut previous_us, op.at_us)))
                .collect();
        }
    }

    /// The files with which a node's disk begins.
    pub(crate) fn files(&self, node: u16) -> BTreeMap<String, Vec<u8>> {
        let has_sentinels = usize::from(self.servers()) < self.programs.len();
        let file = match (&self.layout, &self.programs[usize::from(node)]) {
            (Some(layout), _) => Some(("nodes.conf", layout.nodes_conf(node))),
            // Sentinels rewrite their configuration, and that of the servers.
            (None, Program::Engine(directives) | Program::Sentinel(directives))
                if has_sentinels =>
            {
                Some((node::CONFIG_FILE, node::config_text(directives)))
            }
            _ => None,
        };
        file.into_iter()
            .map(|(path, text)| (path.into(), text.into()))
            .collect()
    }

    /// A one-line summary.
    pub fn summary(&self) -> String {
        let ops: usize = self.clients.iter().map(|client| client.ops.len()).sum();
        format!(
            "seed {} kind {} nodes {} clients {} ops {ops} groups {} faults {} chaos until {:.1} s",
            self.seed,
            self.kind.name(),
            self.programs.len(),
            self.clients.len(),
            self.groups,
            self.faults.len(),
            self.chaos_until as f64 / 1e6,
        )
    }

    /// The command that replays this seed.
    pub(crate) fn replay(&self) -> String {
        let program = match self.planted {
            Some(bug) => format!("sim/planted/run --sim --plant {bug}"),
            None => "cargo run --profile sim --bin reprise-sim --".into(),
        };
        // What the seed leaves unchecked needs no option.
        let drawn = crate::scenario::plan(self.seed, self.kind).switches;
        let mut switches = self.switches.clone();
        (switches.unchecked).retain(|invariant| !drawn.unchecked.contains(invariant));
        format!(
            "{program} --kind {} --seed {}{switches} --verbose",
            self.kind.name(),
            self.seed
        )
    }

    /// The whole plan, for `--verbose`.
    pub fn describe(&self) -> String {
        let mut text = format!(
            "{}\n  net {:?}\n  disk {:?}\n  clocks {:?}\n",
            self.summary(),
            self.net,
            self.disk,
            self.clocks
        );
        for (index, program) in self.programs.iter().enumerate() {
            text.push_str(&format!("  node {index}: {program:?}\n"));
        }
        for node in &self.plain_nodes {
            text.push_str(&format!("  node {node} speaks the bus as Redis does\n"));
        }
        for (index, client) in self.clients.iter().enumerate() {
            text.push_str(&format!("  client {index}: {:?}\n", client.settings));
        }
        for (at, fault) in &self.faults {
            text.push_str(&format!("  fault at {:.6} s: {fault}\n", *at as f64 / 1e6));
        }
        text
    }
}
