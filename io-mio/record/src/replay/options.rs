//! The command line.

use crate::player::{EventId, Stop};
use crate::time;
use clap::{Parser, ValueHint};
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

/// Play a server's recording again: who changed what, and how it was at any moment
///
/// Without options, plays all files and checks that each ends with the data with which the next begins.
#[derive(Parser)]
#[command(name = "replay", version, after_help = EXAMPLES)]
pub(super) struct Options {
    /// The directory of a recording, or one of its files; one for each server
    #[arg(required = true, value_name = "DIR", value_hint = ValueHint::AnyPath)]
    pub recordings: Vec<PathBuf>,
    /// Stop at a time (09:30, 10m, 2026-03-01T09:30:00.25Z), after a change (3-1742), or at a replication offset (88123).
    /// Opens a prompt, unless something else is asked for
    #[arg(long, value_name = "POINT", value_parser = point)]
    until: Option<Stop>,
    /// Stop right before a change
    #[arg(long, value_name = "CHANGE", conflicts_with = "until")]
    before: Option<EventId>,
    /// List the changes from a time on, or after a change or an offset
    #[arg(long, value_name = "POINT", value_parser = point)]
    pub since: Option<Stop>,
    /// List all changes
    #[arg(long)]
    changes: bool,
    /// List the changes of a key, or of the keys that match a pattern, with their values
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
  reprise replay recording --key 'price:*' --since 10m
  reprise replay recording --command flushall
  reprise replay recording --until 09:30 -- HGETALL cart:7
  reprise replay recording --before 3-1742 --export copy.rdb
  reprise replay node1 node2 node3 --html story.html";

impl Options {
    pub(crate) fn stop(&self) -> Stop {
        (self.until.or(self.before.map(Stop::Before))).unwrap_or(Stop::End)
    }

    pub(crate) fn lists_changes(&self) -> bool {
        let is_filtered = self.key.is_some() || self.command.is_some() || self.client.is_some();
        self.changes || self.since.is_some() || is_filtered
    }
}

/// A time, a change or an offset.
pub(super) fn point(text: &str) -> Result<Stop, String> {
    if let Ok(offset) = text.parse() {
        return Ok(Stop::Offset(offset));
    }
    if let Ok(id) = text.parse() {
        return Ok(Stop::After(id));
    }
    let unix_us = |time: SystemTime| Some(time.duration_since(UNIX_EPOCH).ok()?.as_micros() as u64);
    // A date with a time to the second is in UTC, as those of the lists are.
    let as_listed = time::parse_as_utc(text);
    let now_us = unix_us(SystemTime::now()).unwrap_or(0);
    let at_us = (as_listed.map_or_else(|| time::parse(text, now_us), Ok))
        .map_err(|why| format!("{why}; a change (3-1742); or an offset (88123)"))?;
    if !time::is_utc_at(at_us) && text.contains(':') && !text.ends_with('Z') {
        eprintln!("{text} is taken as {}", time::show(at_us));
    }
    Ok(Stop::Time(at_us))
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
        let elsewhere = point("1970-01-02T02:00:01.25+02:00");
        assert_eq!(elsewhere, Ok(Stop::Time(86_401_250_000)));
        for time in ["2026-03-01", "09:30", "10m"] {
            assert!(matches!(point(time), Ok(Stop::Time(_))), "{time}");
        }
        for wrong in ["", "3-", "-1", "soon"] {
            assert!(point(wrong).is_err(), "{wrong}");
        }
    }
}
