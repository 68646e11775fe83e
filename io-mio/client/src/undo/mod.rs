//! `reprise undo`: takes recorded changes back on running servers.
//!
//! The servers work out the plans and guard each write. This finds them (`servers`), gets a plan for each shard (`plan`), shows
//! these (`show`), and sends their steps where they belong (`apply`).

mod apply;
mod options;
mod plan;
mod servers;
mod show;

use crate::cluster::console::{self, Tone};
use crate::{connection, variables};
use clap::{CommandFactory, FromArgMatches};
use options::{Options, Selection};
use servers::Servers;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::process::ExitCode;

/// Gives the Unix time, in microseconds, that a text names at another such time; or says what it expects.
pub type ParseTime = fn(&str, u64) -> Result<u64, String>;

/// Why the tool ends early.
#[derive(Debug)]
enum Failure {
    /// The options are wrong.
    Usage(String),
    /// An error reply, and the server that gave it.
    Refused(String, String),
    Other(String),
}

impl From<String> for Failure {
    fn from(text: String) -> Failure {
        Failure::Other(text)
    }
}

impl Failure {
    fn of(server: &impl ToString, error: connection::Error) -> Failure {
        match error {
            connection::Error::Server(reply) => Failure::Refused(reply, server.to_string()),
            connection::Error::Connect { address, reason } => {
                Failure::Other(format!("Cannot connect to {address}: {reason}"))
            }
            error => Failure::Other(format!("{}: {error}", server.to_string())),
        }
    }

    fn has_code(&self, code: &str) -> bool {
        matches!(self, Failure::Refused(reply, _) if reply.split(' ').next() == Some(code))
    }

    fn text(&self) -> String {
        let text = match self {
            Failure::Usage(text) | Failure::Other(text) => text.clone(),
            Failure::Refused(reply, server) if reply.starts_with("ERR unknown command") => {
                format!("{server} is no data server of Reprise that can undo")
            }
            Failure::Refused(reply, server) => format!("{server}: {reply}"),
        };
        show::plain(text.as_bytes())
    }
}

type Outcome<T = ()> = Result<T, Failure>;

/// The options, for help, manual pages and completions.
pub fn command() -> clap::Command {
    // Other tools call this one `--key`.
    Options::command().mut_arg("key", |key| key.long("tls-key"))
}

/// Runs the tool with the arguments after its name.
pub fn run(args: Vec<OsString>, parse_time: ParseTime) -> ExitCode {
    let command = command().bin_name("reprise undo").no_binary_name(true);
    let options = Options::from_arg_matches(&command.get_matches_from(args));
    let options = options.unwrap_or_else(|error| error.exit());
    match work(&options, parse_time) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(failure) => {
            console::note(failure.text());
            ExitCode::from(if matches!(failure, Failure::Usage(_)) {
                2
            } else {
                1
            })
        }
    }
}

/// Returns whether all is done.
fn work(options: &Options, parse_time: ParseTime) -> Outcome<bool> {
    let mut target = options.target.resolve().map_err(Failure::Usage)?;
    target.password = (target.password).or_else(|| variables::get("AUTH").map(OsString::into_vec));
    let db = options.db.or((target.db != 0).then_some(target.db));
    let mut servers = Servers::find(target, &options.ask)?;
    let selection = Selection::new(options, db, servers.now_us(), parse_time)?;
    if options.list || selection.is_empty {
        show::list(&mut servers, &selection)?;
        return match options.list {
            true => Ok(true),
            false => Err(Failure::Usage(options::SAY_WHAT.into())),
        };
    }
    let plans = plan::make(&mut servers, &selection)?;
    show::preview(&mut servers, &plans, &selection, options.verbose)?;
    if plans.sum("changes") == 0 && selection.to_us.is_none() {
        return Ok(false);
    }
    if plans.steps() == 0 || options.dry_run {
        return Ok(plans.is_whole);
    }
    if !options.yes && !is_confirmed() {
        return Ok(false);
    }
    let mut tally = apply::Tally::new(plans.steps(), options.verbose);
    let applied = apply::run(&mut servers, &plans, &mut tally);
    show::result(&servers, &plans, &selection, &tally, &applied);
    Ok(applied.is_ok() && plans.is_whole)
}

fn is_confirmed() -> bool {
    let answer = console::ask("Nothing has been changed yet. Go ahead? [y/N] ");
    let is_yes = (answer.as_ref()).is_some_and(|it| ["y", "yes"].contains(&&*it.to_lowercase()));
    match answer {
        _ if is_yes => {}
        Some(_) => console::line(Tone::Plain, "Nothing was changed."),
        None => console::line(
            Tone::Plain,
            "\nNo answer, so nothing was changed. --yes does not ask.",
        ),
    }
    is_yes
}
