//! What a `sentinel` line is about, and which line counts if several sources have one about the same thing.
//!
//! A sentinel writes only its main file. What that says of a primary and its group is newer than the `sentinel monitor`
//! of an included file or of the command line, which may name the primary of several failovers ago.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

/// A `sentinel` line, which only `sentinel` understands.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct SentinelLine {
    /// The line number, from 1.
    pub number: usize,
    /// The whole line.
    pub text: String,
    /// The words after `sentinel`.
    pub words: Vec<Vec<u8>>,
}

/// Where a line comes from. A source may declare again what a greater one has declared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Source {
    /// Include depth: 0 for the main file and the command line.
    pub depth: usize,
    /// False for the command line.
    pub is_file: bool,
}

impl Source {
    /// The file that CONFIG REWRITE writes.
    pub(crate) const MAIN: Source = Source {
        depth: 0,
        is_file: true,
    };
}

/// Options of the sentinel itself. All others begin with the name of a group.
pub const OWN_OPTIONS: &[&str] = &[
    "announce-ip",
    "announce-port",
    "deny-scripts-reconfig",
    "sentinel-user",
    "sentinel-pass",
    "current-epoch",
    "myid",
    "resolve-hostnames",
    "announce-hostnames",
];

/// What a line sets: its option, and the words before its value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Subject {
    /// In lower case, under the name that Redis writes.
    pub option: Vec<u8>,
    /// The name of the group, unless the option is one of [`OWN_OPTIONS`].
    pub group: Option<Vec<u8>>,
    /// For `rename-command`: the command, in upper case.
    pub command: Option<Vec<u8>>,
}

impl Subject {
    /// The subject of the words after `sentinel`.
    pub fn of(words: &[Vec<u8>]) -> Subject {
        let option = canonical(words.first().map_or(&[][..], Vec::as_slice));
        let command = words.get(2).filter(|_| option == b"rename-command");
        Subject {
            group: words.get(1).filter(|_| !is_own(&option)).cloned(),
            command: command.map(|name| name.to_ascii_uppercase()),
            option,
        }
    }

    /// Whether the subject is what a sentinel learns of a group, and no setting.
    pub fn is_group_state(&self) -> bool {
        matches!(
            self.option.as_slice(),
            b"monitor" | b"known-replica" | b"known-sentinel" | b"config-epoch" | b"leader-epoch"
        )
    }
}

/// An option under the name that Redis writes.
pub(crate) fn canonical(option: &[u8]) -> Vec<u8> {
    match option.to_ascii_lowercase().as_slice() {
        b"known-slave" => b"known-replica".to_vec(),
        b"primary-reboot-down-after-period" => b"master-reboot-down-after-period".to_vec(),
        option => option.to_vec(),
    }
}

/// How many words an option needs.
pub(crate) fn arity(option: &[u8]) -> usize {
    match canonical(option).as_slice() {
        b"monitor" => 4,
        b"known-replica" | b"known-sentinel" | b"rename-command" => 3,
        option if is_own(option) => 1,
        _ => 2,
    }
}

/// The lines that count, of those that were read from these sources.
pub(crate) fn merge(lines: Vec<SentinelLine>, sources: &[Source]) -> Vec<SentinelLine> {
    let subjects = lines.iter().map(|line| Subject::of(&line.words));
    let read: Vec<(Subject, Source)> = subjects.zip(sources.iter().copied()).collect();
    let saved_groups: BTreeSet<_> = (read.iter())
        .filter(|(subject, source)| subject.option == b"monitor" && *source == Source::MAIN)
        .map(|(subject, _)| &subject.group)
        .collect();
    let last_source: BTreeMap<_, _> = read.iter().map(|(what, source)| (what, source)).collect();
    // (Of two other lines the later one overwrites the earlier, without an error.)
    let counts = |(subject, source): &(Subject, Source)| match subject.is_group_state() {
        true => *source == Source::MAIN || !saved_groups.contains(&subject.group),
        false => subject.command.is_none() || last_source.get(subject) == Some(&source),
    };
    let lines = lines.into_iter().zip(&read);
    lines
        .filter_map(|(line, read)| counts(read).then_some(line))
        .collect()
}

fn is_own(option: &[u8]) -> bool {
    OWN_OPTIONS.iter().any(|own| own.as_bytes() == option)
}
