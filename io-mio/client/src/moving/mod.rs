//! `reprise move`: takes the data of a running Redis, Valkey or Reprise to a Reprise, and hands over.
//!
//! It copies *values*, not commands. The replication stream (`feed`) only tells which keys have changed; their values are
//! then read again, and replace the target's (`copy`). So no write can be applied twice, and it does not matter in which
//! slots a command's keys lie, or what expires meanwhile. Only writes to large values are repeated (`large`).
//!
//! After the `check`, a `round` copies all, compares all, catches up, and ends with the `handover`. It relies on both `side`s
//! keeping their primaries and slots. When one does not, or the stream breaks, the target is emptied for a new round.

mod check;
mod copy;
mod definitions;
mod feed;
mod formats;
mod handover;
mod large;
mod options;
mod progress;
mod round;
mod series;
mod side;
mod users;

pub use formats::{Formats, Head, HeadReader, Reach};

use crate::cli::interrupt::Interrupt;
use crate::cluster::console::{self, Tone};
use clap::{CommandFactory, Parser};
use options::Options;
use side::Side;
use std::ffi::OsString;
use std::process::ExitCode;
use users::Users;

/// After so many rounds, another one is not likely to get through either.
const MOST_ROUNDS: u32 = 10;

/// Why a round ends early.
#[derive(Debug)]
enum Failure {
    /// The options are wrong.
    Usage(String),
    /// Another round would fail in the same way.
    Fatal(String),
    /// Something has changed that the round relies on.
    Disturbed(String),
    Interrupted,
}

impl From<String> for Failure {
    fn from(why: String) -> Failure {
        Failure::Disturbed(why)
    }
}

type Outcome<T = ()> = Result<T, Failure>;

/// The words of a command.
type Words = Vec<Vec<u8>>;

/// What all rounds share.
struct Job {
    options: Options,
    formats: Formats,
    interrupt: Interrupt,
    source: Side,
    target: Side,
    users: Users,
    /// The target may have data that a round has to delete first.
    has_written: bool,
}

/// The options, for help, manual pages and completions.
pub fn command() -> clap::Command {
    Options::command()
}

/// Runs the tool with the arguments after its name.
pub fn run(args: Vec<OsString>, formats: Formats) -> ExitCode {
    let options = Options::parse_from(["reprise move".into()].into_iter().chain(args));
    let mut has_written = false;
    let result = Job::new(options, formats).and_then(|mut job| {
        let result = job.work();
        has_written = job.has_written;
        result
    });
    let (text, code) = match result {
        Ok(()) => return ExitCode::SUCCESS,
        Err(Failure::Usage(text)) => (text, 2),
        Err(Failure::Fatal(text) | Failure::Disturbed(text)) => (text, 1),
        Err(Failure::Interrupted) => ("Interrupted".into(), 130),
    };
    console::note(printable(&text));
    if has_written {
        console::note(
            "Nothing was handed over: keep the clients at the source. To start again, add --replace.",
        );
    }
    ExitCode::from(code)
}

impl Job {
    fn new(options: Options, formats: Formats) -> Outcome<Job> {
        let (from, to) = options.logins().map_err(Failure::Usage)?;
        Ok(Job {
            source: Side::find("source", from)?,
            target: Side::find("target", to)?,
            users: Users::default(),
            interrupt: Interrupt::default(),
            has_written: false,
            options,
            formats,
        })
    }

    fn work(&mut self) -> Outcome {
        check::run(self)?;
        if self.options.check {
            say(Tone::Good, "Ready to move. Nothing was changed.");
            return Ok(());
        }
        // (Without this, Ctrl-C would leave the source paused for a moment.)
        self.interrupt = Interrupt::catch().unwrap_or_default();
        let mut rounds = 1;
        loop {
            match round::run(self) {
                Err(Failure::Disturbed(why)) if rounds < MOST_ROUNDS => {
                    say(Tone::Warning, format!("Starting again: {why}"));
                }
                result => return result,
            }
            rounds += 1;
            self.source.find_again(&self.interrupt)?;
            self.target.find_again(&self.interrupt)?;
        }
    }
}

fn say(tone: Tone, text: impl AsRef<str>) {
    console::line(tone, printable(text.as_ref()));
}

/// Texts quote servers, which must not control the terminal.
fn printable(text: &str) -> String {
    text.replace(char::is_control, " ")
}

/// A key or another name, for a message.
fn quoted(name: &[u8]) -> String {
    const SHOWN_BYTES: usize = 128;
    format!("'{}'", name[..name.len().min(SHOWN_BYTES)].escape_ascii())
}
