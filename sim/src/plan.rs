//! A plan: everything that defines a world, as plain data. It is drawn from a seed; the shrinker reduces it.

use crate::client::ClientSettings;
use crate::disk::DiskSettings;
use crate::faults::Fault;
use crate::network::NetSettings;
use crate::node::Program;
use crate::time::Micros;
use crate::workload::Planned;
use reprise_engine::planted::Bug;

/// Kinds of worlds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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
    /// A primary whose replies wait until some of its replicas have the write: no failover loses anything.
    Synchronous,
    /// The same, and Sentinels that decide who is the primary.
    Sentinel,
    /// Three primaries, three replicas. In some worlds the replies of one shard wait for a replica.
    Cluster,
    /// A cluster whose slots move: see [`resharding`](crate::resharding).
    Resharding,
    /// One server at full load: see [`full_load`](crate::full_load).
    FullLoad,
    /// The toy server: a test of the simulator itself.
    Toy,
}

impl Kind {
    /// All, in order.
    pub const ALL: [Kind; 11] = [
        Kind::Always,
        Kind::EverySec,
        Kind::NoSync,
        Kind::Snapshots,
        Kind::Replicated,
        Kind::Synchronous,
        Kind::Sentinel,
        Kind::Cluster,
        Kind::Resharding,
        Kind::FullLoad,
        Kind::Toy,
    ];

    /// Its name on the command line.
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
            Kind::FullLoad => "full-load",
            Kind::Toy => "toy",
        }
    }

    /// Whether an operator decides who is the primary.
    pub fn has_operator(self) -> bool {
        matches!(self, Kind::Replicated | Kind::Synchronous)
    }

    /// Whether the replies of all servers wait for replicas.
    pub fn is_synchronous(self) -> bool {
        matches!(self, Kind::Synchronous | Kind::Sentinel)
    }

    /// The kind with this name.
    pub fn of_name(name: &str) -> Option<Kind> {
        Kind::ALL.into_iter().find(|kind| kind.name() == name)
    }
}

/// The planted bug with this name, in any case.
pub fn bug_of_name(name: &str) -> Option<Bug> {
    let is_named = |bug: &Bug| format!("{bug:?}").eq_ignore_ascii_case(name);
    Bug::ALL.into_iter().find(is_named)
}

/// What a single server may lose in a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
    /// Its operations.
    pub ops: Vec<Planned>,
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
    /// Initial files on each node's disk.
    pub files: Vec<Vec<(&'static str, String)>>,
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
    /// Whether the world has an [`acl_client`](crate::acl_client).
    pub acl_client: bool,
    /// Whether the world has a [`script_debug_client`](crate::script_debug_client).
    pub script_debug_client: bool,
    /// Number of key groups.
    pub groups: u16,
    /// Faults and their times.
    pub faults: Vec<(Micros, Fault)>,
    /// When faults end.
    pub chaos_until: Micros,
    /// How long it may take after that until all requests are answered.
    pub recovery_us: u64,
    /// A bug to plant in the engines.
    pub planted: Option<Bug>,
    /// How early or late keys may expire because of wrong clocks; `u64::MAX` for no limit.
    pub clock_slack_us: u64,
    /// The nodes that speak the [plain](crate::plain_bus) cluster bus.
    pub plain_nodes: Vec<u16>,
}

impl Plan {
    /// The number of data servers. Their nodes come first, then those of the Sentinels.
    pub fn servers(&self) -> u16 {
        let sentinel = |program: &&Program| matches!(program, Program::Sentinel(_));
        (self.programs.len() - self.programs.iter().filter(sentinel).count()) as u16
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
    pub fn replay(&self) -> String {
        let (features, plant) = match self.planted {
            Some(bug) => (" --features planted", format!(" --plant {bug:?}")),
            None => ("", String::new()),
        };
        format!(
            "cargo run --profile sim{features} --bin reprise-sim -- --kind {} --seed {}{plant} --verbose",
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
        for (index, client) in self.clients.iter().enumerate() {
            text.push_str(&format!("  client {index}: {:?}\n", client.settings));
        }
        for (at, fault) in &self.faults {
            text.push_str(&format!("  fault at {:.6} s: {fault}\n", *at as f64 / 1e6));
        }
        text
    }
}
