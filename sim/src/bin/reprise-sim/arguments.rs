//! The command line.

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Parser, Subcommand};
use reprise_sim::checkers::Invariant;
use reprise_sim::fault_kind::FaultKind;
use reprise_sim::network::ConnRef;
use reprise_sim::plan::Kind;
use reprise_sim::planted::{self, Bug};
use reprise_sim::switches::Switches;
use std::convert::Infallible;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

/// Runs seeded worlds of Reprise servers: network, disks, clocks, crashes, clients, checkers.
#[derive(Parser)]
#[command(name = "reprise-sim", args_conflicts_with_subcommands = true, after_help = EXIT_CODES)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    pub command: Option<Command>,
    #[command(flatten)]
    pub world: WorldArguments,
}

const EXIT_CODES: &str = "Exit codes: 0 all invariants held, 10 an engine panicked, 11 a safety invariant broke, \
    12 a liveness invariant broke, 13 two runs of one seed differed, 14 a coverage mark was never reached.";

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Run worlds of all kinds for a time, and list those that fail.
    Swarm(SwarmArguments),
    /// Run worlds until every coverage mark is reached, and name those that never are.
    Marks(SwarmArguments),
}

#[derive(Args)]
pub(crate) struct WorldArguments {
    /// The first seed; a commit hash is one, too [default: 1, or that of the scenario file].
    #[arg(long, value_parser = seed)]
    pub seed: Option<u64>,
    /// The kind of world.
    #[arg(long, default_value = "always", value_parser = kind())]
    pub kind: Kind,
    /// How many seeds, one after the other; more than one prints figures and failures only.
    #[arg(long, default_value_t = 1)]
    pub runs: u64,
    /// With --runs: do not stop after a few failures.
    #[arg(long)]
    pub all: bool,
    /// Plant this bug in the engines (only through `sim/planted/run --sim`).
    #[arg(long, value_name = "BUG", value_parser = planted::find)]
    pub plant: Option<Bug>,
    /// Run the world of this scenario file, with a planted bug only if --plant names it.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["kind", "runs"])]
    pub scenario: Option<PathBuf>,
    /// Cut a failing world down, in at most five minutes and this many runs, and save it as a scenario file.
    #[arg(long, value_name = "RUNS", num_args = 0..=1, default_missing_value = "10000", conflicts_with = "runs")]
    pub shrink: Option<usize>,
    /// Where --shrink saves the file [default: in sim/scenarios/].
    #[arg(long, value_name = "FILE", requires = "shrink")]
    pub save: Option<PathBuf>,
    #[command(flatten)]
    pub switches: SwitchArguments,
    #[command(flatten)]
    pub story: StoryArguments,
}

#[derive(Args)]
#[command(next_help_heading = "The story of one world")]
#[group(conflicts_with = "runs")]
pub(crate) struct StoryArguments {
    /// Print what happened: faults, roles, operations, phases. The filters imply this.
    #[arg(long)]
    pub story: bool,
    /// Print the servers' logs and the whole plan, too.
    #[arg(long)]
    pub verbose: bool,
    /// Print the messages between nodes, too.
    #[arg(long)]
    pub messages: bool,
    /// Write the story with its messages as a web page; with --verbose also the logs.
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// Only what concerns these nodes, such as 0,3.
    #[arg(long, value_delimiter = ',')]
    pub node: Vec<u16>,
    /// Only the operations that name this key, such as '{g2}s0'.
    #[arg(long)]
    pub key: Option<String>,
    /// Only the operations on keys of this slot.
    #[arg(long, value_parser = clap::value_parser!(u16).range(..16384))]
    pub slot: Option<u16>,
    /// Only the operations and messages on this connection, such as 12.3.
    #[arg(long)]
    pub connection: Option<ConnRef>,
}

#[derive(Args)]
pub(crate) struct SwarmArguments {
    /// Begin no world after this many seconds [default: 60, or no limit with --worlds].
    #[arg(long)]
    seconds: Option<u64>,
    /// Stop after this many worlds.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    pub worlds: Option<u64>,
    /// Number of threads [default: one for each processor].
    #[arg(long)]
    pub jobs: Option<NonZeroUsize>,
    /// The kinds of worlds, separated by commas [default: all].
    #[arg(long, value_delimiter = ',', value_parser = kind())]
    pub kind: Vec<Kind>,
    /// The first seed; a commit hash is one, too [default: from the clock].
    #[arg(long, value_parser = seed)]
    pub seed: Option<u64>,
    /// Plant this bug in the engines (only through `sim/planted/run --sim`).
    #[arg(long, value_name = "BUG", value_parser = planted::find)]
    pub plant: Option<Bug>,
    #[command(flatten)]
    pub switches: SwitchArguments,
}

impl SwarmArguments {
    /// After how long no world begins any more.
    pub(crate) fn time_limit(&self) -> Option<Duration> {
        let seconds = self.seconds.or(self.worlds.is_none().then_some(60));
        seconds.map(Duration::from_secs)
    }
}

#[derive(Args)]
#[command(next_help_heading = "Switches (names are separated by commas)")]
pub(crate) struct SwitchArguments {
    /// Leave out these kinds of faults.
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', value_parser = fault_kind())]
    without: Vec<FaultKind>,
    /// Leave out all other kinds of faults.
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', value_parser = fault_kind(), hide_possible_values = true)]
    only: Vec<FaultKind>,
    /// Do not check these invariants.
    #[arg(long, value_name = "INVARIANTS", value_delimiter = ',', value_parser = invariant())]
    unchecked: Vec<Invariant>,
}

impl SwitchArguments {
    pub(crate) fn chosen(&self) -> Switches {
        Switches {
            only: self.only.clone(),
            without: self.without.clone(),
            unchecked: self.unchecked.clone(),
        }
    }
}

fn fault_kind() -> impl TypedValueParser<Value = FaultKind> {
    let all = || FaultKind::ALL.iter().copied();
    PossibleValuesParser::new(all().map(FaultKind::name)).try_map(move |name| {
        all()
            .find(|kind| kind.name() == name)
            .ok_or("no such fault")
    })
}

fn invariant() -> impl TypedValueParser<Value = Invariant> {
    PossibleValuesParser::new(Invariant::ALL.iter().map(|invariant| invariant.name()))
        .try_map(|name| Invariant::of_name(&name).ok_or("no such invariant"))
}

fn kind() -> impl TypedValueParser<Value = Kind> {
    PossibleValuesParser::new(Kind::ALL.map(Kind::name))
        .try_map(|name| Kind::of_name(&name).ok_or("no such kind"))
}

/// A number as it is; any other word, such as a commit's hash, by its digest.
fn seed(text: &str) -> Result<u64, Infallible> {
    Ok(text.parse().unwrap_or_else(|_| {
        text.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)
        })
    }))
}
