//! Lists changes: all, or those of some keys, a command or a client.

use super::options::Options;
use super::{Error, words};
use crate::footprint::Footprint;
use crate::past::{self, Difference, Key, Keys, Past, Point, RecordedChange};
use crate::player::{EventId, Moment, Needs, Part, Recording, Stop};
use reprise_engine::changes::{Change, Effect};
use std::fmt::Write as _;
use std::io::Write;
use std::path::{Path, PathBuf};

/// The most commands of one change that are shown, and the most keys with their values.
const EFFECTS: usize = 20;
const KEYS: usize = 20;

/// Which changes are of interest.
#[derive(Default)]
pub(super) struct Filter {
    /// A key or a pattern, with its database.
    pub key: Option<(usize, Vec<u8>)>,
    command: Option<Vec<u8>>,
    client: Option<Vec<u8>>,
    since: Option<Stop>,
}

/// A change that is of interest.
pub(super) struct Entry<'a> {
    pub id: EventId,
    pub change: &'a Change<'a>,
    /// The change's commands that are of interest.
    pub effects: Vec<&'a Effect<'a>>,
    /// A single key's value before and after, as far as that is known.
    pub was: Option<String>,
    pub now: Option<String>,
    /// What the change has done to the keys that match a pattern.
    matches: &'a [Difference],
}

impl Filter {
    pub(crate) fn of(options: &Options) -> Filter {
        Filter {
            key: (options.key.as_ref()).map(|key| (options.db, key.as_encoded_bytes().into())),
            command: options.command.clone().map(Into::into),
            client: options.client.clone().map(Into::into),
            since: options.since,
        }
    }

    pub(crate) fn of_key(db: usize, key: &[u8]) -> Filter {
        Filter {
            key: Some((db, key.into())),
            ..Filter::default()
        }
    }

    /// The keys of a command, and whether it writes to each.
    pub(crate) fn keys<'a>(&self, words: &[&'a [u8]], is_masked: bool) -> Vec<(&'a [u8], bool)> {
        Footprint::of_words(words, is_masked).keys().collect()
    }

    /// What looks like a pattern is a name if the recording has such a key.
    fn wanted_keys(&self, past: &Past) -> Result<Option<Keys>, Error> {
        let Some((db, name)) = &self.key else {
            return Ok(None);
        };
        let pattern = Keys::Pattern(name.clone());
        if pattern.names().is_some() || !past.has_key(Key { db: *db, name })? {
            return Ok(Some(pattern));
        }
        let word = words::word(name);
        eprintln!("{word} is the name of a key, so it is not taken as a pattern");
        Ok(Some(Keys::Names([name.clone()].into())))
    }

    /// Shows the changes of interest in the recording at a path, up to the stop. Returns when the recording begins.
    fn list(
        &self,
        path: &Path,
        stop: Stop,
        show: &mut dyn FnMut(Entry<'_>) -> bool,
    ) -> Result<u64, Error> {
        let past = Past::open(path)?;
        let filter = past::Filter {
            keys: self.wanted_keys(&past)?,
            db: self.key.as_ref().map(|(db, _)| *db),
            client: self.client.clone(),
            command: self.command.clone(),
            ..past::Filter::default()
        };
        let from = match self.since {
            None => Point::Start,
            Some(Stop::Time(unix_us)) => Point::Time(unix_us.saturating_sub(1)),
            Some(since) => point(path, since)?,
        };
        past.trace(
            &filter,
            from,
            point(path, stop)?,
            &mut |found, differences| show(Entry::of(&filter, found, differences)),
        )?;
        for problem in past.problems() {
            eprintln!("skipped {problem}");
        }
        Ok(past.start_us())
    }

    /// Like `list`, with the file of each change. Returns where each file has ended.
    pub(crate) fn visit<'r>(
        &self,
        recording: &'r Recording,
        stop: Stop,
        show: &mut dyn FnMut(&Part, Entry<'_>) -> bool,
    ) -> Result<Vec<(&'r Part, Moment)>, Error> {
        let (Some(last), parts) = (recording.part_at(stop)?, &recording.parts) else {
            return Ok(Vec::new());
        };
        self.list(&recording.path, stop, &mut |entry| {
            let later = parts.partition_point(|part| part.number <= entry.id.file);
            show(&parts[later.saturating_sub(1)], entry)
        })?;
        let mut ends = Vec::new();
        for part in parts.iter().filter(|part| part.number <= last.number) {
            let stop = if part.number == last.number {
                stop
            } else {
                Stop::End
            };
            let mut moment = part.play(stop, Needs::Changes, &mut |_| true)?;
            moment.engine = None;
            ends.push((part, moment));
        }
        Ok(ends)
    }
}

/// Where a stop is. The index has no offsets, so one is looked for in the changes.
fn point(path: &Path, stop: Stop) -> Result<Point, Error> {
    Ok(match stop {
        Stop::End => Point::End,
        Stop::Time(unix_us) => Point::Time(unix_us),
        Stop::After(id) => Point::After(id),
        Stop::Before(id) => Point::Before(id),
        Stop::Offset(_) => match Recording::open(path)?.part_at(stop)? {
            Some(part) => Point::After(part.play(stop, Needs::Changes, &mut |_| true)?.last),
            None => Point::Start,
        },
    })
}

impl<'a> Entry<'a> {
    /// A change with all its commands.
    pub(crate) fn whole(id: EventId, change: &'a Change<'a>) -> Entry<'a> {
        Entry {
            id,
            change,
            effects: change.effects.iter().collect(),
            was: None,
            now: None,
            matches: &[],
        }
    }

    fn of(
        filter: &past::Filter,
        found: &'a RecordedChange<'a>,
        differences: &'a [Difference],
    ) -> Entry<'a> {
        let mut entry = Entry::whole(found.id, found.change);
        let Some(keys) = &filter.keys else {
            return entry;
        };
        let is_of_interest = |effect: &&Effect<'a>| {
            (found.targets_of(effect).into_iter()).any(|target| filter.has_target(target))
        };
        // (A time series may be changed by a command that names another.)
        if entry.effects.iter().any(is_of_interest) {
            entry.effects.retain(is_of_interest);
        }
        match differences {
            [only] if keys.names().is_some() => [entry.was, entry.now] = values(only),
            _ => entry.matches = differences,
        }
        entry
    }

    /// What was done, a line for each command.
    pub(crate) fn commands(&self) -> Vec<String> {
        let mut lines: Vec<String> = (self.effects.iter().take(EFFECTS).copied())
            .map(words::effect)
            .collect();
        if self.effects.len() > EFFECTS {
            lines.push(format!("... ({} commands)", self.effects.len()));
        }
        if self.change.replaces_all() {
            lines.push("(all data was loaded anew)".into());
        }
        lines
    }

    /// The entry as it is listed.
    pub(crate) fn text(&self, server: &str) -> String {
        let (time, author) = (words::time(self.change.unix_us), words::author(self.change));
        let mut text = format!("{server}{}  {time}  {author}\n", self.id);
        for line in self.commands() {
            let _ = writeln!(text, "    {line}");
        }
        add_values(&mut text, "", [&self.was, &self.now]);
        for difference in self.matches.iter().take(KEYS) {
            let key = words::word(&difference.name) + " ";
            add_values(&mut text, &key, values(difference).each_ref());
        }
        if self.matches.len() > KEYS {
            let _ = writeln!(text, "      ... ({} keys)", self.matches.len());
        }
        text
    }
}

/// What a key was and is, in words.
fn values(difference: &Difference) -> [Option<String>; 2] {
    [&difference.was, &difference.now].map(|known| Some(words::value(known.as_ref()?.as_ref())))
}

fn add_values(text: &mut String, key: &str, values: [&Option<String>; 2]) {
    for (name, value) in ["was", "now"].into_iter().zip(values) {
        if let Some(value) = value {
            let _ = writeln!(text, "      {key}{name} {value}");
        }
    }
}

/// Lists the changes of interest; those of several servers in the order of their times.
pub(super) fn print(
    paths: &[PathBuf],
    stop: Stop,
    filter: &Filter,
    out: &mut dyn Write,
) -> Result<(), Error> {
    if let [path] = paths {
        return print_one(path, stop, filter, out);
    }
    let mut all = Vec::new();
    for path in paths {
        let server = format!("{}  ", path.display());
        filter.list(path, stop, &mut |entry| {
            all.push((entry.change.unix_us, entry.text(&server)));
            true
        })?;
    }
    all.sort_by_key(|(unix_us, _)| *unix_us);
    Ok(all
        .iter()
        .try_for_each(|(_, text)| out.write_all(text.as_bytes()))?)
}

/// Lists the changes of interest in one recording, as they are found.
pub(super) fn print_one(
    path: &Path,
    stop: Stop,
    filter: &Filter,
    out: &mut dyn Write,
) -> Result<(), Error> {
    let mut written = None;
    let start_us = filter.list(path, stop, &mut |entry| {
        written
            .insert(out.write_all(entry.text("").as_bytes()))
            .is_ok()
    })?;
    match (written, filter.since) {
        (Some(written), _) => written?,
        (None, Some(_)) => eprintln!("no such change since then"),
        (None, None) => {
            let since = words::time(start_us);
            eprintln!("no such change since the recording's beginning at {since}");
        }
    }
    Ok(())
}
