//! The options, and the filter that they make. The comments of the fields are their help.

use super::{Failure, Outcome, ParseTime};
use crate::target::TargetOptions;
use clap::{ArgAction, Parser};
use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt;

macro_rules! examples {
    () => {
        "  reprise undo --command flushall            the last such change
  reprise undo --client nightly --since 10m  all that a client, user or function did
  reprise undo --key 'price:*' --to 09:29    these keys, as they were then"
    };
}

pub(crate) const SAY_WHAT: &str = concat!(
    "Say what is to be undone. You will see the plan before anything is changed.\n",
    examples!()
);

/// Take changes back on a running server that records
///
/// It shows what it would do, and asks. Keys that were written since are left alone. It can be interrupted and run again, and
/// an undo can be undone. In a group or a cluster, name any server.
#[derive(Debug, Parser)]
#[command(name = "undo", disable_help_flag = true, after_help = concat!("Examples:\n", examples!()))]
#[group(skip)]
pub(crate) struct Options {
    /// Changes by this command, function or script; `undo` for an undo
    #[arg(long, value_name = "NAME")]
    command: Option<OsString>,
    /// Changes by the client with this name, user, host, address or id, by this function, or by the undo with this label
    #[arg(long, value_name = "WHO")]
    client: Option<OsString>,
    /// Only keys that match, in database 0 unless there is an -n; may be given several times
    #[arg(long = "key", value_name = "PATTERN")]
    patterns: Vec<OsString>,
    /// Only this database
    #[arg(short = 'n', value_name = "DB")]
    pub db: Option<u32>,
    /// All such changes since then, not only the last: 10m, 09:29, "yesterday 14:00"
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// No change after this time
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// Make the keys as they were then, whoever has changed them
    #[arg(long, value_name = "TIME", conflicts_with_all = ["command", "client", "since", "until", "change"])]
    to: Option<String>,
    /// The change with this id on this server, as --list shows it
    #[arg(long, value_name = "ID", conflicts_with_all = ["command", "client", "since", "until"])]
    change: Option<String>,
    /// Also restore keys that were written since
    #[arg(long)]
    overwrite: bool,
    /// Do not ask
    #[arg(long, short = 'y', conflicts_with_all = ["dry_run", "list"])]
    pub yes: bool,
    /// Only show the plan
    #[arg(long)]
    pub dry_run: bool,
    /// Only list the latest such changes
    #[arg(long, conflicts_with = "to")]
    pub list: bool,
    /// List all keys, not only the first
    #[arg(long)]
    pub verbose: bool,
    /// Also ask the recording of this server, such as a former primary
    #[arg(long, value_name = "HOST:PORT")]
    pub ask: Vec<String>,
    /// Print this help
    #[arg(long, action = ArgAction::Help)]
    help: Option<bool>,
    #[command(flatten)]
    pub target: TargetOptions,
}

/// Which changes are meant.
pub(crate) struct Selection {
    /// The words for HISTORY and UNDO.
    pub filter: Vec<Vec<u8>>,
    pub overwrites: bool,
    pub now_us: u64,
    pub since_us: Option<u64>,
    pub to_us: Option<u64>,
    /// The options that are times, and what they have meant.
    pub times: Vec<(&'static str, u64)>,
    /// The options say nothing of which changes are meant.
    pub is_empty: bool,
    pub has_client: bool,
    pub has_id: bool,
    /// The selection is limited to database 0 without the user's saying so.
    pub assumes_db: bool,
}

impl Selection {
    pub(crate) fn new(
        options: &Options,
        db: Option<u32>,
        now_us: u64,
        parse: ParseTime,
    ) -> Outcome<Selection> {
        let (mut filter, mut times) = (Vec::new(), Vec::new());
        let mut add = |name: &str, value: &[u8]| filter.extend([name.into(), value.into()]);
        for (name, text) in [
            ("since", &options.since),
            ("until", &options.until),
            ("to", &options.to),
        ] {
            let Some(text) = text else { continue };
            let invalid = |why| Failure::Usage(format!("--{name} {text}: {why}"));
            let unix_us = parse(text, now_us).map_err(invalid)?;
            add(name, unix_us.to_string().as_bytes());
            times.push((name, unix_us));
        }
        let named = [("command", &options.command), ("client", &options.client)];
        for (name, value) in named {
            value.iter().for_each(|value| add(name, value.as_bytes()));
        }
        options
            .patterns
            .iter()
            .for_each(|key| add("key", key.as_bytes()));
        options
            .change
            .iter()
            .for_each(|id| add("change", id.as_bytes()));
        let assumes_db = db.is_none() && !options.patterns.is_empty();
        if let Some(db) = db.or(assumes_db.then_some(0)) {
            add("db", db.to_string().as_bytes());
        }
        let time = |name| times.iter().find(|it| it.0 == name).map(|it| it.1);
        Ok(Selection {
            is_empty: filter
                .chunks(2)
                .all(|it| it[0] == b"db" || it[0] == b"until"),
            filter,
            overwrites: options.overwrite,
            now_us,
            since_us: time("since"),
            to_us: time("to"),
            times,
            has_client: options.client.is_some(),
            has_id: options.change.is_some(),
            assumes_db,
        })
    }

    /// Whether the selection means only the last change that matches.
    pub(crate) fn is_last(&self) -> bool {
        self.since_us.is_none() && self.to_us.is_none() && !self.has_id
    }

    /// A command with the filter.
    pub(crate) fn command(&self, words: &[&str]) -> Vec<Vec<u8>> {
        let words = words.iter().map(|word| word.as_bytes().to_vec());
        words.chain(self.filter.iter().cloned()).collect()
    }
}
