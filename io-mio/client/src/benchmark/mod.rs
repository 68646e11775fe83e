//! `reprise benchmark`: a load generator with the options, the tests and the output of `redis-benchmark`.
//!
//! The `suite` says which tests run. Each is measured (`measure`) on its own connections (`client`, `link`), which
//! `worker` threads poll. A connection has one `pipeline` of requests under way at a time, and the `schedule` says
//! when the next is due, the `rhythm` with which system calls it is sent. Its `replies` are counted.
//! The result is a `report`, or a line of a `compare` table.
//!
//! `reprise-bench` has the same load from a `Generator`, and the same `comparison`.

mod client;
mod compare;
pub mod comparison;
mod cpu;
mod error;
mod generator;
mod idle;
mod latency;
mod link;
mod measure;
mod nodes;
mod options;
mod output;
mod pipeline;
mod progress;
mod replies;
mod report;
mod rhythm;
mod schedule;
mod server;
mod suite;
mod timer;
mod worker;

use clap::{CommandFactory, FromArgMatches};
use error::Error;
use options::{Format, Options};
use output::{print, warn};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use server::Server;
use std::ffi::OsString;
use std::io::ErrorKind;
use std::process::ExitCode;
use std::sync::atomic::AtomicBool;
use suite::Suite;

pub use {generator::Generator, latency::Measurement, pipeline::Batch, replies::ReplyCounter};

/// The options, for help, manual pages and completions.
pub fn command() -> clap::Command {
    Options::command()
}

/// Runs the tool with the arguments after the program's name.
pub fn run(args: Vec<OsString>) -> ExitCode {
    let matches = command().no_binary_name(true).try_get_matches_from(args);
    let options = match matches.and_then(|matches| Options::from_arg_matches(&matches)) {
        Ok(options) => options,
        Err(error) => {
            let _ = error.print();
            return ExitCode::from(u8::from(error.use_stderr()));
        }
    };
    match execute(&options) {
        Ok(()) => ExitCode::SUCCESS,
        // The reader has all that it wanted, as `head` has.
        Err(Error::Output(error)) if error.kind() == ErrorKind::BrokenPipe => ExitCode::SUCCESS,
        Err(error) => {
            output::print_error(&error);
            ExitCode::FAILURE
        }
    }
}

fn execute(options: &Options) -> Result<(), Error> {
    if options.version {
        return print(crate::version("redis-benchmark") + "\n");
    }
    options.warnings().for_each(warn);
    let (target, second) = (options.target()?, options.second_target()?);
    let suite = Suite::new(options)?;
    // As with redis-benchmark, a run outlives the session that started it.
    static IGNORED: AtomicBool = AtomicBool::new(false);
    let _ = signal_hook::flag::register(signal_hook::consts::SIGHUP, &IGNORED);

    let server = Server::discover(target, options)?;
    allow_descriptors(options, &server)?;
    if let Some(second) = second {
        let second = Server::discover(second, options)?;
        allow_descriptors(options, &second)?;
        return compare::run(options, suite, [&server, &second]);
    }
    if server.is_cluster() {
        print(report::cluster(&server.nodes()))?;
    }
    match options.idle {
        true => idle::run(options, &server),
        false => run_tests(options, suite, &server),
    }
}

fn run_tests(options: &Options, mut suite: Suite, server: &Server) -> Result<(), Error> {
    let format = options.output.format();
    let mut seeds = options.seeds();
    if format == Format::Csv {
        print(report::CSV_HEADER)?;
    }
    loop {
        for test in suite.next_pass() {
            let seed = seeds.u64(..);
            measure::warm_up(options, server, &test, seed)?;
            let clients = measure::connect(options, server)?;
            let result = measure::run(options, server, clients, &test, seed)?;
            print(match format {
                Format::Full => report::full(&test, options, server, &result),
                Format::Quiet => report::quiet(&test, &result),
                Format::Csv => report::csv(&test, &result),
            })?;
            report::warnings(&test, options, &result).for_each(warn);
        }
        if format != Format::Csv && options.command.is_empty() {
            print("\n")?;
        }
        if !options.forever {
            return Ok(());
        }
    }
}

/// Raises the limit on open files as far as the run needs it.
fn allow_descriptors(options: &Options, server: &Server) -> Result<(), Error> {
    // A thread has a poll, a waker, a timer, and at times a connection that replaces another.
    const PER_THREAD: u64 = 4;
    const OTHERS: u64 = 8;
    let clients = options.load.clients;
    let needed =
        u64::from(clients) + PER_THREAD * measure::workers(options, server) as u64 + OTHERS;
    let limit = getrlimit(Resource::Nofile);
    let Some(allowed) = limit.current.filter(|&allowed| allowed < needed) else {
        return Ok(());
    };
    let current = Some(needed);
    setrlimit(Resource::Nofile, Rlimit { current, ..limit }).map_err(|_| {
        Error::Input(format!(
            "{clients} clients need {needed} file descriptors, but the limit is {allowed}; raise it with ulimit -n"
        ))
    })
}
