//! Several servers' recordings on one time line.

use super::history::Filter;
use super::{Error, words};
use crate::file::{Content, Noted};
use crate::player::{Recording, Stop};
use reprise_timeline::{Clock, Lane, Mark, Operation, Outcome, Role, State, Timeline};
use std::collections::VecDeque;
use std::fs::{File, TryLockError};
use std::path::Path;

/// The most changes and lines of the log on a page: the last ones.
const OPERATIONS: usize = 50_000;
const MARKS: usize = 20_000;

pub(super) fn timeline(
    recordings: &[(String, Recording)],
    stop: Stop,
    filter: &Filter,
) -> Result<Timeline, Error> {
    let mut timeline = Timeline {
        title: match &filter.key {
            Some((_, key)) => format!("Changes of {}", words::word(key)),
            None => "Recording".into(),
        },
        clock: Clock::Unix,
        ..Timeline::default()
    };
    let (mut last_ends, mut latest_us) = (Vec::new(), 0);
    for (lane, (name, recording)) in recordings.iter().enumerate() {
        let (mut operations, mut count) = (VecDeque::new(), 0);
        let ends = filter.visit(recording, stop, &mut |part, entry| {
            let is_masked = matches!(part.header.content, Content::Masked);
            let commands = entry
                .effects
                .iter()
                .filter_map(|effect| effect.words().ok());
            let keys = commands.flat_map(|words| filter.keys(&words, is_masked));
            let values = [("was", &entry.was), ("now", &entry.now)].into_iter();
            let values =
                values.filter_map(|(name, value)| Some(format!("{name} {}", value.as_ref()?)));
            count += 1;
            if operations.len() == OPERATIONS / recordings.len() {
                operations.pop_front();
            }
            operations.push_back(Operation {
                lane,
                from_us: entry.change.unix_us,
                until_us: entry.change.unix_us,
                client: words::author(entry.change),
                keys: keys
                    .take(16)
                    .map(|(key, _)| words::word(&key[..key.len().min(200)]))
                    .collect(),
                text: format!("{}  {}", entry.id, entry.commands().join("; ")),
                result: values.collect::<Vec<_>>().join(", "),
                outcome: Outcome::Done,
            });
            true
        })?;
        if count > operations.len() {
            timeline.notes.push(format!(
                "{name}: only the last {} of {count} changes are shown; --until, --key, --command and --client choose others.",
                operations.len()
            ));
        }
        timeline.operations.extend(operations);
        let (mut states, mut marks) = (Vec::new(), Vec::new());
        for (part, moment) in ends {
            let text = format!("file {}", part.number);
            states.push(state(
                part.header.now.unix_us,
                role(part.header.role),
                &text,
            ));
            let mut end_us = moment.now.unix_us;
            let is_early = |unix_us| stop == Stop::End || unix_us <= moment.now.unix_us;
            for note in part
                .notes()?
                .into_iter()
                .filter(|note| is_early(note.unix_us))
            {
                end_us = end_us.max(note.unix_us);
                match note.what {
                    Noted::Role(letter) => states.push(state(note.unix_us, role(letter), &text)),
                    Noted::Log(_, text) => marks.push(Mark {
                        at_us: note.unix_us,
                        lane: Some(lane),
                        text,
                        is_violation: false,
                    }),
                }
            }
            let is_last = recording
                .parts
                .last()
                .is_some_and(|it| it.number == part.number);
            if is_last && !is_being_written(&part.path) {
                last_ends.push((lane, end_us));
            } else if !is_last && part.successor.is_none() {
                states.push(state(end_us, Role::Down, "not recorded"));
            }
            latest_us = latest_us.max(end_us);
        }
        let left_out = marks.len().saturating_sub(MARKS / recordings.len());
        if left_out > 0 {
            timeline.notes.push(format!(
                "{name}: the first {left_out} lines of the log are not shown."
            ));
        }
        timeline.marks.extend(marks.drain(left_out..));
        let name = format!("{name}, port {}", recording.parts[0].header.port);
        timeline.lanes.push(Lane { name, states });
    }
    // The latest may be a copy from a server that still runs.
    for (lane, end_us) in last_ends.into_iter().filter(|(_, us)| *us < latest_us) {
        (timeline.lanes[lane].states).push(state(end_us, Role::Down, "not recorded"));
    }
    Ok(timeline)
}

/// Whether a server has locked the directory of this file.
fn is_being_written(file: &Path) -> bool {
    let dir = file.parent().and_then(|dir| File::open(dir).ok());
    dir.is_some_and(|dir| matches!(dir.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

fn role(letter: char) -> Role {
    match letter {
        'S' => Role::Replica,
        'X' => Role::Sentinel,
        _ => Role::Primary,
    }
}

fn state(from_us: u64, role: Role, text: &str) -> State {
    State {
        from_us,
        role,
        epoch: None,
        text: text.into(),
    }
}
