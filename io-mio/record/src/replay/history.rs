//! Lists changes: all, or those of a key, a command or a client.

use super::options::Options;
use super::{Error, words};
use crate::file::Content;
use crate::player::{EventId, Moment, Needs, Part, Recording, Seen, Stop};
use reprise_engine::Engine;
use reprise_engine::changes::{Change, Effect};
use reprise_engine::exec::table::{Index, key};
use reprise_engine::snapshot::preview::Preview;
use std::fmt::Write as _;
use std::io::Write;

/// The most commands of one change that are shown.
const EFFECTS: usize = 20;

/// Which changes are of interest.
pub(super) struct Filter {
    /// A key, with its database.
    pub key: Option<(usize, Vec<u8>)>,
    command: Option<Vec<u8>>,
    client: Option<Vec<u8>>,
    commands: Index,
}

/// A change that is of interest.
pub(super) struct Entry<'a> {
    pub id: EventId,
    pub change: &'a Change<'a>,
    /// Its commands that are.
    pub effects: Vec<&'a Effect<'a>>,
    /// The key's value before and after, as far as that is known.
    pub was: Option<String>,
    pub now: Option<String>,
}

/// How a command concerns the key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Concern {
    None,
    /// It may have changed it, as FLUSHALL and MOVE may.
    Perhaps,
    Writes,
}

impl Filter {
    pub fn of(options: &Options) -> Filter {
        Filter {
            key: (options.key.as_ref()).map(|key| (options.db, key.as_encoded_bytes().into())),
            command: options.command.clone().map(Into::into),
            client: options.client.clone().map(Into::into),
            ..Filter::of_key(None)
        }
    }

    pub fn of_key(key: Option<(usize, Vec<u8>)>) -> Filter {
        Filter {
            key,
            command: None,
            client: None,
            commands: Index::renamed(&[]),
        }
    }

    /// The keys of a command, and whether it writes to each. In a masked one, they are the words that have stayed.
    pub fn keys<'a>(&self, words: &[&'a [u8]], is_masked: bool) -> Vec<(&'a [u8], bool)> {
        let Some((_, command)) = words.first().and_then(|name| self.commands.find(name)) else {
            return Vec::new();
        };
        let subcommand = words.get(1).and_then(|word| command.subcommand(word));
        if is_masked {
            let is_mask = |word: &[u8]| word.starts_with(b"<") && word.ends_with(b">");
            let rest = words[1 + usize::from(subcommand.is_some())..].iter();
            return rest
                .filter(|word| !is_mask(word))
                .map(|word| (*word, true))
                .collect();
        }
        let mut keys = Vec::new();
        // (A command that was executed has no contradictory arguments.)
        let _ = subcommand.unwrap_or(command).each_key(
            words.len(),
            |at| words[at],
            |at, flags| keys.push((words[at], flags & key::RO == 0)),
        );
        keys
    }

    fn concern(&self, effect: &Effect<'_>, is_masked: bool) -> Concern {
        let Some((db, key)) = &self.key else {
            return Concern::Writes;
        };
        let words = effect.words().unwrap_or_default();
        let is = |name: &str| {
            words
                .first()
                .is_some_and(|word| word.eq_ignore_ascii_case(name.as_bytes()))
        };
        if is("flushall") || is("swapdb") || is("flushdb") && effect.db == *db {
            return Concern::Perhaps;
        }
        if !words.contains(&&key[..]) {
            return Concern::None;
        }
        let is_written = self.keys(&words, is_masked).contains(&(key, true));
        match effect.db == *db {
            true if is_written && !is("copy") => Concern::Writes,
            true => Concern::Perhaps,
            false if is("move") || is("copy") => Concern::Perhaps,
            false => Concern::None,
        }
    }

    fn has_author(&self, change: &Change<'_>) -> bool {
        self.client.as_ref().is_none_or(|who| {
            change.author.as_ref().is_some_and(|author| {
                let host = author.address.strip_prefix(&who[..]);
                [&author.address, &author.name, &author.user].contains(&who)
                    || host.is_some_and(|port| port.starts_with(b":"))
            })
        })
    }

    fn has_command(&self, change: &Change<'_>) -> bool {
        self.command.as_ref().is_none_or(|name| {
            let effects = change.effects.iter();
            let names = effects.filter_map(|effect| effect.words().ok()?.first().copied());
            let scripts = change.scripts.split(|&byte| byte == b' ');
            let mut all = change
                .command
                .split(|&byte| byte == b'|')
                .chain(scripts)
                .chain(names);
            all.any(|word| word.eq_ignore_ascii_case(name))
        })
    }

    /// Shows the changes of interest in a recording, up to the stop. Returns where each file has ended.
    pub fn visit<'r>(
        &self,
        recording: &'r Recording,
        stop: Stop,
        show: &mut dyn FnMut(&Part, Entry<'_>) -> bool,
    ) -> Result<Vec<(&'r Part, Moment)>, Error> {
        let Some(last) = recording.part_at(stop)? else {
            return Ok(Vec::new());
        };
        let needs = self.key.as_ref().map_or(Needs::Changes, |_| Needs::Data);
        let preview = |engine: &Engine| {
            let (db, key) = self.key.as_ref()?;
            Some(engine.preview(*db, key))
        };
        let mut ends = Vec::new();
        for part in recording.parts.iter().filter(|p| p.number <= last.number) {
            let is_masked = matches!(part.header.content, Content::Masked);
            // The key's value, if it is known.
            let (mut known, mut goes_on): (Option<Option<Preview>>, bool) = (None, true);
            let stop = if part.number == last.number {
                stop
            } else {
                Stop::End
            };
            let mut moment = part.play(stop, needs, &mut |seen| {
                let (id, change, engine) = match seen {
                    Seen::Start(engine) => {
                        known = engine.and_then(preview);
                        return true;
                    }
                    Seen::Change(id, change, engine) => (id, change, engine),
                };
                let concerns = change
                    .effects
                    .iter()
                    .map(|e| (e, self.concern(e, is_masked)));
                let concerns: Vec<_> = concerns.filter(|(_, c)| *c != Concern::None).collect();
                let most = concerns.iter().map(|(_, concern)| *concern).max();
                let Some(most) = most.or(change.replaces_all().then_some(Concern::Perhaps)) else {
                    if known.is_none() {
                        known = engine.and_then(preview);
                    }
                    return true;
                };
                let was = std::mem::replace(&mut known, engine.and_then(preview));
                let is_untouched = most == Concern::Perhaps
                    && was.is_some()
                    && was == known
                    && (!change.replaces_all() || known == Some(None));
                if !is_untouched && self.has_author(change) && self.has_command(change) {
                    let entry = Entry {
                        id,
                        change,
                        effects: concerns.into_iter().map(|(effect, _)| effect).collect(),
                        was: was.map(|value| words::value(value.as_ref())),
                        now: known.as_ref().map(|value| words::value(value.as_ref())),
                    };
                    goes_on = show(part, entry);
                }
                goes_on
            })?;
            words::warn(part, &moment);
            moment.engine = None;
            ends.push((part, moment));
            if !goes_on {
                break;
            }
        }
        Ok(ends)
    }
}

impl<'a> Entry<'a> {
    /// A change with all its commands.
    pub fn whole(id: EventId, change: &'a Change<'a>) -> Entry<'a> {
        Entry {
            id,
            change,
            effects: change.effects.iter().collect(),
            was: None,
            now: None,
        }
    }

    /// What was done, a line for each command.
    pub fn commands(&self) -> Vec<String> {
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
    pub fn text(&self, server: &str) -> String {
        let (time, author) = (words::time(self.change.unix_us), words::author(self.change));
        let mut text = format!("{server}{}  {time}  {author}\n", self.id);
        for line in self.commands() {
            let _ = writeln!(text, "    {line}");
        }
        for (name, value) in [("was", &self.was), ("now", &self.now)] {
            if let Some(value) = value {
                let _ = writeln!(text, "      {name} {value}");
            }
        }
        text
    }
}

/// Lists the changes of interest; those of several servers in the order of their times.
pub(super) fn print(
    recordings: &[(String, Recording)],
    stop: Stop,
    filter: &Filter,
    out: &mut dyn Write,
) -> Result<(), Error> {
    if let [(_, recording)] = recordings {
        return print_one(recording, stop, filter, out);
    }
    let mut all = Vec::new();
    for (name, recording) in recordings {
        filter.visit(recording, stop, &mut |_, entry| {
            all.push((entry.change.unix_us, entry.text(&format!("{name}  "))));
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
    recording: &Recording,
    stop: Stop,
    filter: &Filter,
    out: &mut dyn Write,
) -> Result<(), Error> {
    let mut written = None;
    filter.visit(recording, stop, &mut |_, entry| {
        written
            .insert(out.write_all(entry.text("").as_bytes()))
            .is_ok()
    })?;
    if written.is_none() {
        let since = words::time(recording.parts[0].header.now.unix_us);
        eprintln!("no such change since the recording's beginning at {since}");
    }
    Ok(written.unwrap_or(Ok(()))?)
}
