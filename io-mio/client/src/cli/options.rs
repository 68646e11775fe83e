//! The options. The comments of the fields are their help.

use crate::target::TargetOptions;
use clap::{Args, Parser};
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

const AFTER_HELP: &str = "\
Environment:
  REDISCLI_AUTH       the password, unless an option gives one
  REDISCLI_HISTFILE   the prompt's history [default: ~/.rediscli_history]
  REDISCLI_RCFILE     the prompt's preferences [default: ~/.redisclirc]
  Each may begin with VALKEYCLI_ instead.

Examples:
  reprise cli -p 6380                          open the prompt; type \"help\" there
  reprise cli --table hgetall user:1           show a hash as a table
  reprise cli -x set photo < photo.jpg         take the last argument from a file
  reprise cli -r -1 -i 5 dbsize                repeat a command every five seconds
  reprise cli --scan --pattern 'session:*'     list keys without blocking the server
  reprise cli --eval move.lua from to , 10     run a script with two keys and an argument";

/// Send commands to a server and print its replies
///
/// Without a command, it reads commands from a prompt, or line by line from stdin. Options, output and exit codes are
/// those of redis-cli.
#[derive(Debug, Parser)]
#[command(
    name = "reprise-cli",
    args_override_self = true,
    disable_help_flag = true,
    after_help = AFTER_HELP
)]
#[group(skip)]
pub(crate) struct Options {
    /// The command and its arguments, after all options; without one, a prompt opens
    #[arg(value_name = "COMMAND", trailing_var_arg = true)]
    pub command: Vec<OsString>,
    /// Say more about what the cluster manager does
    #[arg(long)]
    pub verbose: bool,
    /// Print this help
    #[arg(long)]
    pub help: bool,
    /// Print the version
    #[arg(short = 'v', long)]
    pub version: bool,
    #[command(flatten)]
    pub target: TargetOptions,
    #[command(flatten)]
    pub session: SessionOptions,
    #[command(flatten)]
    pub commands: CommandOptions,
    #[command(flatten)]
    pub output: OutputOptions,
    #[command(flatten)]
    pub scripts: ScriptOptions,
    #[command(flatten)]
    pub keys: KeyOptions,
    #[command(flatten)]
    pub measure: MeasureOptions,
    #[command(flatten)]
    pub transfer: TransferOptions,
    #[command(flatten, next_help_heading = "Cluster manager")]
    pub cluster: crate::cluster::Options,
}

/// How to connect and begin a session.
#[derive(Debug, Args)]
#[command(next_help_heading = "Connection", about = None, long_about = None)]
pub(crate) struct SessionOptions {
    /// Ask for the password, or read it as the first line of stdin
    #[arg(long)]
    pub askpass: bool,
    /// Do not warn of a password on the command line
    #[arg(long)]
    pub no_auth_warning: bool,
    /// The number of the database
    #[arg(short = 'n', value_name = "DB", value_parser = database)]
    pub db: Option<u32>,
    /// The name of the connection in CLIENT LIST
    #[arg(long, value_name = "NAME")]
    pub name: Option<OsString>,
    /// Give up connecting after this time, such as 0.5; 0 leaves it to the system
    #[arg(short = 't', value_name = "SECONDS", value_parser = seconds)]
    pub connect_timeout: Option<Duration>,
    /// Speak RESP2, also for JSON
    #[arg(short = '2')]
    pub resp2: bool,
    /// Speak RESP3
    #[arg(short = '3')]
    pub resp3: bool,
    /// Try the host's IPv4 addresses first
    #[arg(short = '4')]
    pub ipv4: bool,
    /// Try the host's IPv6 addresses first
    #[arg(short = '6')]
    pub ipv6: bool,
}

/// How commands are put together and sent.
#[derive(Debug, Args)]
#[command(next_help_heading = "Commands", about = None, long_about = None)]
pub(crate) struct CommandOptions {
    /// Send the command this many times; -1 is for ever
    #[arg(short = 'r', value_name = "TIMES", default_value_t = 1)]
    pub repeat: i64,
    /// Pause after each command, each step of --scan, and 100 steps of other scans; the period of measurements
    #[arg(short = 'i', value_name = "SECONDS", value_parser = seconds)]
    interval: Option<Duration>,
    /// Add all of stdin as the last argument
    #[arg(short = 'x')]
    pub stdin_last: bool,
    /// Put all of stdin in the place of the argument TAG
    #[arg(short = 'X', value_name = "TAG")]
    pub stdin_tag: Option<OsString>,
    /// Read the arguments as quoted strings, with escapes such as "\x00"
    #[arg(long)]
    pub quoted_input: bool,
    /// Follow a cluster's redirections (MOVED and ASK)
    #[arg(short = 'c')]
    pub follow_redirections: bool,
    /// After an error reply, write it to stderr and exit with 1
    #[arg(short = 'e')]
    pub fail_on_error: bool,
}

impl CommandOptions {
    /// The value of `-i`, unless it is zero.
    pub(crate) fn interval(&self) -> Option<Duration> {
        self.interval.filter(|interval| !interval.is_zero())
    }
}

/// How replies are printed.
#[derive(Debug, Args)]
#[command(next_help_heading = "Output", about = None, long_about = None)]
pub(crate) struct OutputOptions {
    /// Print the bytes of replies and nothing else [default unless stdout is a terminal]
    #[arg(long)]
    pub raw: bool,
    /// Print replies with types, quotes and numbered elements [default on a terminal]
    #[arg(long)]
    pub no_raw: bool,
    /// Print each reply as a line of comma-separated values
    #[arg(long)]
    pub csv: bool,
    /// Print each reply as a line of JSON; speaks RESP3 unless -2 is given
    #[arg(long)]
    pub json: bool,
    /// Like --json, with the bytes outside ASCII as escapes
    #[arg(long)]
    pub quoted_json: bool,
    /// Print replies that are pairs or rows as tables
    #[arg(long)]
    pub table: bool,
    /// What separates the elements of a raw reply [default: a line end]
    #[arg(short = 'd', value_name = "TEXT")]
    pub element_delimiter: Option<OsString>,
    /// What follows a raw reply [default: a line end]
    #[arg(short = 'D', value_name = "TEXT")]
    pub reply_delimiter: Option<OsString>,
    /// Whether to print RESP3 pushes, such as invalidations [default: yes on a terminal]
    #[arg(long, value_name = "yes|no")]
    pub show_pushes: Option<String>,
}

/// Lua scripts.
#[derive(Debug, Args)]
#[command(next_help_heading = "Scripts", about = None, long_about = None)]
pub(crate) struct ScriptOptions {
    /// Run this Lua script; the arguments are its keys, a comma, and its other arguments
    #[arg(long, value_name = "FILE")]
    pub eval: Option<PathBuf>,
    /// Step through the script in the debugger; its changes are discarded
    #[arg(long)]
    pub ldb: bool,
    /// Like --ldb, but the changes stay, and the server serves nobody else meanwhile
    #[arg(long)]
    pub ldb_sync_mode: bool,
}

/// The modes that scan the keys.
#[derive(Debug, Args)]
#[command(next_help_heading = "Scanning keys", about = None, long_about = None)]
pub(crate) struct KeyOptions {
    /// List the keys
    #[arg(long)]
    pub scan: bool,
    /// Find the longest key of each type
    #[arg(long)]
    pub bigkeys: bool,
    /// Find the key of each type that takes the most memory
    #[arg(long)]
    pub memkeys: bool,
    /// Like --memkeys, estimating from this many elements of a key; 0 is all
    #[arg(long, value_name = "N")]
    pub memkeys_samples: Option<u64>,
    /// Report both memory and lengths, with their distributions
    #[arg(long)]
    pub keystats: bool,
    /// Like --keystats, estimating memory from this many elements of a key; 0 is all
    #[arg(long, value_name = "N")]
    pub keystats_samples: Option<u64>,
    /// Find the most used keys; needs an LFU maxmemory-policy
    #[arg(long)]
    pub hotkeys: bool,
    /// Like --hotkeys, listing this many keys instead of 16
    #[arg(long, value_name = "N")]
    pub hotkeys_count: Option<usize>,
    /// Scan only the keys that match this glob
    #[arg(long, value_name = "GLOB", overrides_with = "quoted_pattern")]
    pub pattern: Option<OsString>,
    /// Like --pattern, as a quoted string with escapes
    #[arg(long, value_name = "GLOB")]
    pub quoted_pattern: Option<OsString>,
    /// Ask for about this many keys in each step
    #[arg(long, value_name = "N", default_value_t = 10)]
    pub count: i64,
    /// Continue an interrupted --keystats here
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub cursor: u64,
    /// How many of the largest keys --keystats lists
    #[arg(long, value_name = "N", default_value_t = 10)]
    pub top: usize,
}

/// The modes that measure.
#[derive(Debug, Args)]
#[command(next_help_heading = "Measuring", about = None, long_about = None)]
pub(crate) struct MeasureOptions {
    /// Print the server's keys, memory, clients and requests every second
    #[arg(long)]
    pub stat: bool,
    /// Time PINGs, in milliseconds: continuously on a terminal, otherwise for a second
    #[arg(long)]
    pub latency: bool,
    /// Like --latency, beginning anew every 15 seconds
    #[arg(long)]
    pub latency_history: bool,
    /// Draw the distribution of latencies every second, in 256 colours
    #[arg(long)]
    pub latency_dist: bool,
    /// Draw --latency-dist in shades of grey
    #[arg(long)]
    pub mono: bool,
    /// Measure, for this time, how much this machine delays a busy program; needs no server
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    pub intrinsic_latency: Option<Duration>,
    /// Write and read up to this many keys (lru:N), a few of them often, and print the hit rate
    #[arg(long, value_name = "KEYS")]
    pub lru_test: Option<u64>,
}

/// The modes that move data in bulk.
#[derive(Debug, Args)]
#[command(next_help_heading = "Transferring data", about = None, long_about = None)]
pub(crate) struct TransferOptions {
    /// Send stdin to the server as it is, and count the replies
    #[arg(long)]
    pub pipe: bool,
    /// After the end of the input, fail if no reply comes this long; 0 is never
    #[arg(long, value_name = "SECONDS", default_value_t = 30)]
    pub pipe_timeout: u64,
    /// Save a snapshot of the server in this file; - is stdout
    #[arg(long, value_name = "FILE")]
    pub rdb: Option<PathBuf>,
    /// Like --rdb, with the functions but no keys
    #[arg(long, value_name = "FILE")]
    pub functions_rdb: Option<PathBuf>,
    /// Print the commands that the server sends to its replicas
    #[arg(long, visible_alias = "slave")]
    pub replica: bool,
}

/// A variable that is not set means the first.
fn database(text: &str) -> Result<u32, std::num::ParseIntError> {
    match text.trim() {
        "" => Ok(0),
        number => number.parse(),
    }
}

fn seconds(text: &str) -> Result<Duration, &'static str> {
    let duration = text.parse().ok().map(Duration::try_from_secs_f64);
    (duration.and_then(Result::ok)).ok_or("expected a number of seconds that is not negative")
}
