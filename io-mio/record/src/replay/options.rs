//! The command line.

use crate::player::{EventId, Stop};
use clap::{Parser, ValueHint};
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::UNIX_EPOCH;

/// Play a server's recording again: who changed what, and how it was at any moment
///
/// Without options, plays all files and checks that each ends with the data with which the next begins.
#[derive(Parser)]
#[command(name = "replay", version, after_help = EXAMPLES)]
pub(super) struct Options {
    /// The directory of a recording, or one of its files; one for each server
    #[arg(required = true, value_name = "DIR", value_hint = ValueHint::AnyPath)]
    pub recordings: Vec<PathBuf>,
    /// Stop at a time in UTC (2026-03-01T09:30:00.25), after a change (3-1742), or at a replication offset (88123).
    /// Opens a prompt, unless something else is asked for
    #[arg(long, value_name = "POINT", value_parser = point)]
    until: Option<Stop>,
    /// Stop right before a change
    #[arg(long, value_name = "CHANGE", value_parser = event, conflicts_with = "until")]
    before: Option<EventId>,
    /// List all changes
    #[arg(long)]
    changes: bool,
    /// List the changes of a key, with its values
    #[arg(long)]
    pub key: Option<OsString>,
    /// List the changes by a command, a function, or a script's SHA-1
    #[arg(long, value_name = "NAME")]
    pub command: Option<String>,
    /// List the changes by a client: its address, host, name or user
    #[arg(long, value_name = "WHO")]
    pub client: Option<String>,
    /// The database of the key, the prompt and the command
    #[arg(short = 'n', long, default_value_t = 0)]
    pub db: usize,
    /// Write the data as a snapshot
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub export: Option<PathBuf>,
    /// Draw roles, log and changes as a web page, instead of listing them
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub html: Option<PathBuf>,
    /// Open a prompt
    #[arg(long, conflicts_with = "words")]
    pub prompt: bool,
    /// A command that reads, to be answered as of the stop
    #[arg(last = true, value_name = "COMMAND")]
    pub words: Vec<OsString>,
}

const EXAMPLES: &str = "\
Examples:
  reprise replay recording --key price:42
  reprise replay recording --command flushall
  reprise replay recording --before 3-1742 --export dump.rdb
  reprise replay recording --until 2026-03-01T09:30:00 -- HGETALL cart:7
  reprise replay node1 node2 node3 --html story.html";

impl Options {
    pub fn stop(&self) -> Stop {
        (self.until.or(self.before.map(Stop::Before))).unwrap_or(Stop::End)
    }

    pub fn lists_changes(&self) -> bool {
        self.changes || self.key.is_some() || self.command.is_some() || self.client.is_some()
    }
}

/// A time, a change or an offset.
pub(super) fn point(text: &str) -> Result<Stop, String> {
    if let Ok(offset) = text.parse() {
        return Ok(Stop::Offset(offset));
    }
    if let Ok(id) = event(text) {
        return Ok(Stop::After(id));
    }
    let time = humantime::parse_rfc3339_weak(text).ok();
    let since = time.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    since
        .map(|since| Stop::Time(since.as_micros() as u64))
        .ok_or_else(|| {
            "expected a time in UTC (2026-03-01T09:30:00), a change (3-1742) or an offset (88123)"
                .into()
        })
}

/// A change.
pub(super) fn event(text: &str) -> Result<EventId, String> {
    let numbers = text.split_once('-');
    let numbers = numbers.and_then(|(file, change)| file.parse().ok().zip(change.parse().ok()));
    let (file, change) = numbers.ok_or("expected a change as they are listed, such as 3-1742")?;
    Ok(EventId { file, change })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn points_are_told_apart_by_their_form() {
        let id = EventId {
            file: 3,
            change: 17,
        };
        assert_eq!(point("3-17"), Ok(Stop::After(id)));
        assert_eq!(point("317"), Ok(Stop::Offset(317)));
        for time in ["1970-01-02 00:00:01.25", "1970-01-02T00:00:01.250000Z"] {
            assert_eq!(point(time), Ok(Stop::Time(86_401_250_000)));
        }
        // Another zone must not be taken for UTC.
        for wrong in [
            "",
            "3-",
            "-1",
            "2026-03-01",
            "2026-03-01T09:30:00+02:00",
            "09:30",
        ] {
            assert!(point(wrong).is_err(), "{wrong}");
        }
    }
}
