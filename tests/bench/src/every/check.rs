//! `every --check`: whether each case does work, and whether the cases and the server's commands match.

use super::subject::{Scale, Subject};
use super::table::{self, Section};
use super::trial::Trial;
use super::{SMALL, shorten};
use crate::Result;
use redis::cmd;
use std::collections::BTreeSet;

/// Lines of the form `COMMAND, COMMAND: reason`.
const UNTIMED: &str = include_str!("cases/untimed.txt");

/// Runs each case on little data and prints its first reply. Returns what is wrong.
pub(super) fn cases(subject: &mut Subject<'_>, sections: &[Section]) -> Vec<String> {
    let mut faults = Vec::new();
    for section in sections {
        let size = section.sizes.first().copied().unwrap_or(SMALL);
        for case in &section.cases {
            let trial = Trial::new(subject, section, case, Scale { size, keys: 3 });
            // The later batches show whether the data is steady.
            let replies = trial.and_then(|mut trial| {
                let replies = trial.check(1)?;
                trial.check(3).and_then(|_| trial.check(3))?;
                Ok(replies)
            });
            match replies {
                Ok(replies) => println!("{}: {}", case.text, shorten(&format!("{replies:?}"))),
                Err(error) => faults.push(format!("{}, {}: {error}", section.name, case.text)),
            }
        }
    }
    faults
}

/// Compares the table with the commands that the program has as a server and as a sentinel. Returns what is wrong.
pub(super) fn coverage(subject: &mut Subject<'_>, sections: &[Section]) -> Result<Vec<String>> {
    let mut known = BTreeSet::new();
    for servers in [table::Servers::One, table::Servers::Sentinel] {
        let empty = Section {
            servers,
            ..Section::default()
        };
        let (server, _) = subject.prepare(&empty, Scale { size: 0, keys: 0 })?;
        let names: Vec<String> = cmd("COMMAND").arg("LIST").query(&mut server.connect()?)?;
        let as_written = |name: String| name.to_uppercase().replace('|', " ");
        known.extend(names.into_iter().map(as_written));
    }
    let cases = sections.iter().flat_map(|section| &section.cases);
    let timed = cases.flat_map(table::Case::commands);
    let untimed = table::lines(UNTIMED).filter_map(|line| line.split_once(": "));
    let untimed = untimed.flat_map(|(names, _reason)| names.split(", "));
    Ok(mismatches(&known, timed, untimed))
}

fn mismatches<'a>(
    known: &BTreeSet<String>,
    timed: impl Iterator<Item = &'a str>,
    untimed: impl Iterator<Item = &'a str>,
) -> Vec<String> {
    let containers = known.iter().filter_map(|name| name.split_once(' '));
    let containers: BTreeSet<&str> = containers.map(|(container, _)| container).collect();
    let name = |command: &'a str| {
        let first = command.split(' ').next().unwrap_or_default();
        let words = if containers.contains(first) { 2 } else { 1 };
        let end = command.match_indices(' ').nth(words - 1);
        end.map_or(command, |(end, _)| &command[..end])
    };
    let timed: BTreeSet<&str> = timed.map(name).collect();
    let untimed: BTreeSet<&str> = untimed.collect();
    let is_covered = |name: &str| {
        [&timed, &untimed, &containers]
            .iter()
            .any(|all| all.contains(name))
    };
    let missing = known.iter().filter(|name| !is_covered(name));
    let unknown = timed.union(&untimed).filter(|name| !known.contains(**name));
    let both = timed.intersection(&untimed);
    (missing.map(|name| format!("{name} has neither a case nor a reason in untimed.txt")))
        .chain(unknown.map(|name| format!("{name} is no command")))
        .chain(both.map(|name| format!("{name} has both a case and a reason")))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_needs_either_a_case_or_a_reason() {
        let known = ["ACL", "ACL CAT", "ACL LOG", "GET", "SET", "SYNC"].map(String::from);
        let timed = ["ACL CAT hash", "GET key", "GOT key", "SET key value"];
        let untimed = ["SET", "SYNC", "ACL OLD"];
        assert_eq!(
            mismatches(&known.into(), timed.into_iter(), untimed.into_iter()),
            [
                "ACL LOG has neither a case nor a reason in untimed.txt",
                "ACL OLD is no command",
                "GOT is no command",
                "SET has both a case and a reason",
            ]
        );
    }
}
