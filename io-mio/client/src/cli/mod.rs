//! `reprise cli`: sends commands and prints replies, with the options, output and exit codes of `redis-cli`.
//!
//! `arguments` reads the command line. What follows is the cluster manager, one of the `modes`, a
//! `single` command, a script (`eval`), or commands line by line from the `prompt`. The last three send their
//! commands through a `session`.

mod arguments;
mod eval;
pub(crate) mod failure;
mod format;
pub(crate) mod interrupt;
mod keyspace;
pub(crate) mod modes;
mod options;
mod output;
mod prompt;
pub(crate) mod quoting;
mod session;
mod single;
mod words;

use crate::connection::Connection;
use arguments::{Invocation, Request};
use clap::CommandFactory;
use failure::{Failure, Result};
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::Path;
use std::process::ExitCode;

/// The options, for help, manual pages and completions.
pub fn command() -> clap::Command {
    options::Options::command()
}

/// Runs the tool with the arguments after the program's name.
pub fn run(args: Vec<OsString>) -> ExitCode {
    try_run(args).unwrap_or_else(|failure| {
        failure.report();
        failure.exit_code()
    })
}

/// A reply in RESP as it is printed for people, after the command with these words.
pub fn show_reply(command: &[&[u8]], reply: &[u8]) -> Vec<u8> {
    let mut decoder = crate::resp::Decoder::default();
    decoder.feed(reply);
    let command: Vec<words::Word> = command.iter().map(|word| word.to_vec()).collect();
    match decoder.next_reply() {
        Ok(Some(reply)) => format::Style::standard().reply(&command, &reply),
        _ => format!("{}\n", quoting::quote(reply)).into(),
    }
}

/// Saves a server's snapshot as `--rdb` does, for the cluster manager; false after it has printed an error.
pub(crate) fn save_snapshot(connection: Connection, path: &Path) -> bool {
    modes::rdb::save(connection, path)
        .inspect_err(Failure::report)
        .is_ok()
}

fn try_run(args: Vec<OsString>) -> Result<ExitCode> {
    match arguments::parse(args)? {
        Request::Help => output::print(command().render_help().to_string())?,
        Request::Version => output::print_line(crate::version("redis-cli"))?,
        Request::Work(invocation) if invocation.options.cluster.cluster_command.is_some() => {
            return manage_cluster(&invocation);
        }
        Request::Work(invocation) => work(&invocation)?,
    }
    Ok(ExitCode::SUCCESS)
}

fn manage_cluster(invocation: &Invocation) -> Result<ExitCode> {
    let Invocation {
        options, target, ..
    } = invocation;
    let words = single::with_stdin(invocation.words.clone(), &options.commands)?;
    let args: Vec<OsString> = words.into_iter().map(OsString::from_vec).collect();
    let verbose = options.verbose;
    Ok(crate::cluster::run(
        &options.cluster,
        &args,
        target,
        verbose,
    ))
}

fn work(invocation: &Invocation) -> Result {
    if let Some(result) = modes::run(invocation) {
        result
    } else if let Some(path) = &invocation.options.scripts.eval {
        eval::run(invocation, path)
    } else if invocation.words.is_empty() {
        prompt::run(invocation)
    } else {
        single::run(invocation)
    }
}
