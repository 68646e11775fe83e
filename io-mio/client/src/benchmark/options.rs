//! The command line.

use super::error::Error;
use crate::target::{Address, Target, TargetOptions};
use clap::{ArgAction, value_parser};
use std::ffi::OsString;
use std::time::Duration;

/// For connecting, and for each reply outside of the tests.
pub(crate) const SETUP_TIMEOUT: Duration = Duration::from_secs(10);

/// The most that the requests of one pipeline may take together.
pub(crate) const PIPELINE_MAX_BYTES: usize = 2 << 30;
const VALUE_MAX_BYTES: i64 = 1 << 30;
/// A placeholder has room for 12 digits.
const KEYSPACE_MAX: i64 = 1_000_000_000_000;
const THREADS_MAX: usize = 500;

const EXAMPLES: &str = "\
Examples:
  reprise-benchmark -q                                   all tests, a line for each
  reprise-benchmark -t set,get -r 1000000 -P 16 --csv    random keys, in pipelines
  reprise-benchmark -r 1000 hincrby hits __rand_int__ 1  a command of your own
  reprise-benchmark -t get --rate 20000 --duration 30    latency under a given load
  reprise-benchmark -t set,get --compare 127.0.0.1:6380  two servers side by side";

/// Measures the throughput and the latency of a Reprise, Redis or Valkey server.
#[derive(clap::Parser)]
#[command(
    name = "reprise-benchmark",
    args_override_self = true,
    disable_help_flag = true,
    disable_version_flag = true,
    after_help = EXAMPLES
)]
pub(crate) struct Options {
    /// A command to run instead of the tests; see -r and --cluster for its placeholders
    #[arg(value_name = "COMMAND", trailing_var_arg = true)]
    pub command: Vec<OsString>,
    /// Run only these tests, separated by commas: ping (ping_inline, ping_mbulk), set, get, incr, lpush, rpush, lpop,
    /// rpop, sadd, hset, spop, zadd, zpopmin, lrange (lrange_100, lrange_300, lrange_500, lrange_600), mset, xadd; mget
    /// runs only if it is named
    #[arg(short = 't', value_name = "TESTS")]
    pub tests: Option<String>,
    /// The size of the values in the tests
    #[arg(short = 'd', value_name = "BYTES", default_value_t = 3)]
    #[arg(value_parser = value_parser!(u32).range(..=VALUE_MAX_BYTES))]
    pub value_bytes: u32,
    /// Replace each __rand_int__ with a random number below this one, in 12 digits [default: always the same key]
    #[arg(short = 'r', value_name = "KEYS")]
    #[arg(value_parser = value_parser!(u64).range(..=KEYSPACE_MAX as u64))]
    pub keyspace: Option<u64>,
    /// With -r, count the numbers up instead of drawing them
    #[arg(long)]
    pub sequential: bool,
    /// Draw the same random numbers as in other runs with this seed
    #[arg(long, value_name = "NUMBER", allow_negative_numbers = true)]
    seed: Option<i64>,
    /// Add standard input to the command, as its last argument
    #[arg(short = 'x')]
    pub stdin_argument: bool,
    /// Repeat the tests until interrupted
    #[arg(short = 'l')]
    pub forever: bool,
    /// Send no requests: open the connections and hold them until interrupted
    #[arg(short = 'I', conflicts_with_all = ["compare", "duration", "rate"])]
    pub idle: bool,
    /// Has no effect: an error reply always ends the run
    #[arg(short = 'e')]
    show_errors: bool,
    /// Print this help
    #[arg(long, action = ArgAction::Help)]
    help: Option<bool>,
    /// Print the version
    #[arg(short = 'v', long)]
    pub version: bool,
    #[command(flatten)]
    pub load: Load,
    #[command(flatten)]
    pub output: Output,
    #[command(flatten)]
    pub comparison: Comparison,
    #[command(flatten)]
    pub session: Session,
    #[command(flatten)]
    target: TargetOptions,
}

/// How many requests are sent, and when.
#[derive(Clone, clap::Args)]
#[command(next_help_heading = "Load", about = None, long_about = None)]
pub(crate) struct Load {
    /// The number of connections
    #[arg(short = 'c', value_name = "CLIENTS", default_value_t = 50)]
    #[arg(value_parser = value_parser!(u32).range(1..))]
    pub clients: u32,
    /// The number of requests in each test, rounded up to whole pipelines
    #[arg(short = 'n', value_name = "REQUESTS", default_value_t = 100_000)]
    #[arg(value_parser = value_parser!(u64).range(1..=i64::MAX as u64), overrides_with = "duration")]
    pub requests: u64,
    /// Run each test this long, instead of counting its requests
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    pub duration: Option<Duration>,
    /// Before each test, run it this long without measuring
    #[arg(long, value_name = "SECONDS", value_parser = |text: &str| or_zero(text).map(Duration::from_secs_f64))]
    pub warmup: Option<Duration>,
    /// Make this many requests due each second, whatever the server does, and count latency from then [default: send as soon
    /// as the replies are there]
    #[arg(long, value_name = "REQUESTS", value_parser = positive)]
    rate: Option<f64>,
    /// valkey-benchmark's name for --rate; 0 is no limit
    #[arg(long, value_name = "REQUESTS", value_parser = or_zero, overrides_with = "rate")]
    rps: Option<f64>,
    /// The number of requests that a connection sends together
    #[arg(short = 'P', value_name = "REQUESTS", default_value_t = 1)]
    #[arg(value_parser = value_parser!(u32).range(1..))]
    pub pipeline: u32,
    /// 1 keeps the connections; 0 opens a new one for each request or pipeline
    #[arg(short = 'k', value_name = "0|1", default_value_t = 1)]
    pub keep_alive: u32,
    /// Divide the connections among this many threads [default: 1, or one for each primary of a cluster]
    #[arg(long, value_name = "THREADS")]
    threads: Option<usize>,
    /// Spend as little time as possible on each request, as with --rate and --compare: more load, but figures that are
    /// not comparable with redis-benchmark's
    #[arg(long)]
    pub fast: bool,
}

/// How results are shown.
#[derive(clap::Args)]
#[command(next_help_heading = "Output", about = None, long_about = None)]
pub(crate) struct Output {
    /// Print one line for each test
    #[arg(short = 'q')]
    quiet: bool,
    /// Print comma-separated values
    #[arg(long)]
    csv: bool,
    /// The significant digits to which latencies are recorded, 1 to 4
    #[arg(long, value_name = "DIGITS", default_value_t = 3)]
    precision: u8,
}

/// The second server.
#[derive(clap::Args)]
#[command(next_help_heading = "Comparison", about = None, long_about = None)]
pub(crate) struct Comparison {
    /// Run the tests on this server as well, and print both results with their ratios
    #[arg(long, value_name = "HOST:PORT|URI")]
    pub compare: Option<String>,
    /// How often each test runs on each server, in turn; the medians are shown
    #[arg(long, value_name = "ROUNDS", default_value_t = 3, requires = "compare")]
    #[arg(value_parser = value_parser!(u32).range(1..))]
    pub rounds: u32,
}

/// What a connection is set up for.
#[derive(clap::Args)]
#[command(next_help_heading = "Session", about = None, long_about = None)]
pub(crate) struct Session {
    /// The number of the database [default: 0]
    #[arg(long, value_name = "DB")]
    dbnum: Option<u32>,
    /// Speak RESP3
    #[arg(short = '3')]
    resp3: bool,
    /// Turn CLIENT TRACKING on for each connection
    #[arg(long)]
    pub enable_tracking: bool,
    /// Divide the connections among the primaries of the server's cluster; the keys of a command need {tag}, which
    /// becomes a hash tag of the right node
    #[arg(long)]
    pub cluster: bool,
}

/// The form of the results.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    /// With the distributions of latency.
    Full,
    /// `-q`
    Quiet,
    /// `--csv`
    Csv,
}

impl Options {
    /// The server.
    pub(crate) fn target(&self) -> Result<Target, Error> {
        self.resolve(&self.target)
    }

    /// The server of `--compare`. A URI brings its own password and scheme; a host and port have those of the first.
    pub(crate) fn second_target(&self) -> Result<Option<Target>, Error> {
        let Some(text) = &self.comparison.compare else {
            return Ok(None);
        };
        if !text.contains("://") {
            let wrong = || Error::Input("--compare takes HOST:PORT or a URI".into());
            let address = Address::parse(text).ok_or_else(wrong)?;
            return Ok(Some(self.target()?.at(address)));
        }
        let mut options = TargetOptions {
            uri: Some(text.clone()),
            tls: self.target.tls.clone(),
            ..TargetOptions::default()
        };
        options.tls.enabled = false;
        self.resolve(&options).map(Some)
    }

    fn resolve(&self, options: &TargetOptions) -> Result<Target, Error> {
        let target = options.resolve().map_err(Error::Input)?;
        Ok(Target {
            db: self.session.dbnum.unwrap_or(target.db),
            resp3: self.session.resp3,
            connect_timeout: Some(SETUP_TIMEOUT),
            ..target
        })
    }

    /// The source of a seed for each test.
    pub(crate) fn seeds(&self) -> fastrand::Rng {
        let seeded = |seed: i64| fastrand::Rng::with_seed(seed.cast_unsigned());
        self.seed.map(seeded).unwrap_or_default()
    }

    /// What to say about options that are accepted, but may not do what is expected.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> {
        let own_command = !self.command.is_empty();
        let all = [
            (
                self.show_errors,
                "-e has no effect: an error reply always ends the run.".into(),
            ),
            (
                self.load.threads > Some(THREADS_MAX),
                format!("Too many threads, limiting threads to {THREADS_MAX}."),
            ),
            (
                self.load.keep_alive == 0,
                "Keepalive disabled. A long run may use up the local ports.".into(),
            ),
            (
                own_command && self.tests.is_some(),
                "Option -t is ignored.".into(),
            ),
            (
                !own_command && self.stdin_argument,
                "Option -x is ignored.".into(),
            ),
        ];
        all.into_iter()
            .filter_map(|(applies, text)| applies.then_some(text))
    }
}

impl Load {
    /// The requests that are due each second, if that is fixed.
    pub(crate) fn rate(&self) -> Option<f64> {
        self.rate.or(self.rps).filter(|&rate| rate > 0.0)
    }

    /// This load for the time of `--warmup`, if there is one.
    pub(crate) fn for_warmup(&self) -> Option<Load> {
        let mut load = self.clone();
        load.duration = Some(self.warmup.filter(|time| !time.is_zero())?);
        Some(load)
    }

    /// The threads that were asked for, if any.
    pub(crate) fn threads(&self) -> Option<usize> {
        let asked = self.threads.filter(|&threads| threads > 0);
        asked.map(|threads| threads.min(THREADS_MAX))
    }
}

impl Output {
    /// `--csv` wins over `-q`.
    pub(crate) fn format(&self) -> Format {
        match (self.csv, self.quiet) {
            (true, _) => Format::Csv,
            (false, true) => Format::Quiet,
            (false, false) => Format::Full,
        }
    }

    /// The significant digits of latencies.
    pub(crate) fn digits(&self) -> u8 {
        self.precision.clamp(1, 4)
    }
}

/// The bounds keep all times that are computed from rates and durations finite.
fn positive(text: &str) -> Result<f64, &'static str> {
    let number = text.parse().ok();
    let number = number.filter(|number| (0.001..=1e9).contains(number));
    number.ok_or("expected a number from 0.001 to 1000000000")
}

fn or_zero(text: &str) -> Result<f64, &'static str> {
    if text == "0" { Ok(0.0) } else { positive(text) }
}

fn seconds(text: &str) -> Result<Duration, &'static str> {
    positive(text).map(Duration::from_secs_f64)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use clap::{CommandFactory, Parser};

    pub(crate) fn parse(line: &str) -> Options {
        Options::parse_from(["benchmark"].into_iter().chain(line.split_whitespace()))
    }

    #[test]
    fn every_option_has_help() {
        Options::command().debug_assert();
        for option in Options::command().get_arguments() {
            assert!(option.get_help().is_some(), "{}", option.get_id());
        }
    }

    #[test]
    fn the_last_of_a_repeated_option_wins() {
        let options = parse("-c 1 -q -h a -c 2 -q -h b --duration 1 -n 5");
        assert_eq!(options.load.clients, 2);
        assert_eq!(options.target.host.as_deref(), Some("b"));
        assert_eq!((options.load.requests, options.load.duration), (5, None));
        assert!(parse("-n 5 --duration 1").load.duration.is_some());
    }

    #[test]
    fn options_end_where_the_command_begins() {
        let options = parse("-n 5 lrange list -3 -n -- --help");
        assert_eq!(
            options.command,
            ["lrange", "list", "-3", "-n", "--", "--help"]
        );
        assert!(!options.session.resp3);
    }

    #[test]
    fn a_second_server_shares_the_password_unless_it_has_a_uri() {
        let second = |line| parse(line).second_target().unwrap().unwrap();
        assert_eq!(second("-a x --compare b:1").password, Some(b"x".to_vec()));
        assert_eq!(second("-a x --compare redis://b:1").password, None);
        assert!(parse("--compare b").second_target().is_err());
    }
}
