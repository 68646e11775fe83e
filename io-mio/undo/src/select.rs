//! Which changes a request means.

use crate::failure::{Failure, Result};
use crate::request::Request;
use crate::visible::{may_see, may_see_effect};
use reprise_engine::changes::{Cause, Change, Effect, Protocol};
use reprise_engine::undo::{Question, is_label};
use reprise_record::past::{EventId, Filter, Key, Order, Past, Point, RecordedChange, Target};
use reprise_record::time;
use std::collections::{BTreeMap, BTreeSet};

/// The name of the tool's connections. As a client, it stands for all undos.
const TOOL: &[u8] = b"reprise-undo";

/// The label of the undo that a change is a part of.
pub(crate) fn label_of<'a>(change: &Change<'a>) -> Option<&'a [u8]> {
    let mut scripts = change.scripts.split(|byte| *byte == b' ');
    scripts.find(|name| is_label(name))
}

/// Whether a change came from a primary that has not told who made it.
pub(crate) fn is_from_primary(change: &Change<'_>) -> bool {
    (change.author.as_ref()).is_some_and(|author| author.protocol == Protocol::Replication)
}

/// The name of an effect's command, which is the third line of its request.
pub(crate) fn is_command(effect: &Effect<'_>, names: &[&str]) -> bool {
    let line = effect.request.split(|byte| *byte == b'\n').nth(2);
    let name = line.unwrap_or_default().trim_ascii_end();
    (names.iter()).any(|it| name.eq_ignore_ascii_case(it.as_bytes()))
}

/// Whether an effect is `TOUCH linked key`: it says that a write on a key has changed another, such as a compaction's destination.
pub(crate) fn is_linked_write(effect: &Effect<'_>) -> bool {
    is_command(effect, &["touch"])
}

/// Tests changes against the filter of a request.
pub(crate) struct Selector<'a> {
    pub request: &'a Request<'a>,
    /// A change must pass all of the first, and one of the second unless there are none.
    commands: Vec<Filter>,
    clients: Vec<Filter>,
    /// The request asks for all undos.
    names_undos: bool,
}

impl<'a> Selector<'a> {
    pub(crate) fn new(request: &'a Request<'a>) -> Selector<'a> {
        let with = |set: &dyn Fn(&mut Filter)| {
            let mut filter = Filter::default();
            set(&mut filter);
            filter
        };
        let names_undos = request
            .command
            .is_some_and(|it| it.eq_ignore_ascii_case(b"undo"));
        // (A subcommand comes after its command. Steps that a node has sent itself are known only by their label.)
        let words = request.command.filter(|_| !names_undos).unwrap_or_default();
        let words = words.split(|byte| b" |".contains(byte));
        let commands = words.filter(|word| !word.is_empty());
        let mut clients = Vec::new();
        if let Some(who) = request.client {
            clients.push(with(&|it| it.client = Some(who.into())));
            clients.push(with(&|it| it.function = Some(who.into())));
            let id = str::from_utf8(who).ok().and_then(|it| it.parse().ok());
            clients.extend(id.map(|id| with(&|it| it.client_id = Some(id))));
        }
        Selector {
            request,
            commands: Vec::from_iter(
                commands.map(|word| with(&|it| it.command = Some(word.into()))),
            ),
            clients,
            names_undos,
        }
    }

    /// Whether the keys and the database of the request let a target pass. It is never about keys that its user may not read.
    pub(crate) fn has_target(&self, target: Target<'_>) -> bool {
        let Request { keys, db, .. } = self.request;
        let rights = &self.request.question.rights;
        let has_db = |other| db.is_none_or(|db| db == other);
        match target {
            Target::Key(key) => {
                has_db(key.db)
                    && (keys.is_empty() || keys.iter().any(|it| it.has(key.name)))
                    && may_see(rights, target)
            }
            Target::Database(db) => has_db(db) && may_see(rights, target),
            Target::AllDatabases => true,
            Target::Functions => keys.is_empty() && db.is_none(),
            Target::Definitions(db) => {
                keys.is_empty() && has_db(db) && rights.may_read_all(Some(db))
            }
        }
    }

    /// Whether the request is about a key because a write on this other one has changed it, as on the source of a compaction.
    pub(crate) fn has_linked(&self, key: Key<'_>, written: &[u8]) -> bool {
        self.has_target(Target::Key(Key {
            name: written,
            ..key
        })) && may_see(&self.request.question.rights, Target::Key(key))
    }

    /// Lets pass at least all changes that have such a target.
    pub(crate) fn by_target(&self) -> Filter {
        let keys = &self.request.keys;
        Filter {
            keys: keys.first().filter(|_| keys.len() == 1).cloned(),
            db: self.request.db,
            ..Filter::default()
        }
    }

    /// Whether a change has the request's command, among those that its user may see.
    fn has_command(&self, found: &RecordedChange<'_>) -> bool {
        let has_all = |change: &Change<'_>| self.commands.iter().all(|it| it.has_origin(change));
        let rights = &self.request.question.rights;
        has_all(found.change)
            && (self.commands.is_empty() || rights.may_read_all(None) || {
                let mut visible = found.change.clone();
                visible
                    .effects
                    .retain(|it| may_see_effect(rights, found, it));
                has_all(&visible)
            })
    }

    fn has_origin(&self, found: &RecordedChange<'_>) -> bool {
        let change = found.change;
        self.has_command(found)
            && (self.clients.is_empty() || self.clients.iter().any(|it| it.has_origin(change)))
            && (!self.names_undos || label_of(change).is_some())
    }

    fn has_time(&self, change: &Change<'_>) -> bool {
        let Request {
            since_us, until_us, ..
        } = self.request;
        (since_us.unwrap_or(0)..=until_us.unwrap_or(u64::MAX)).contains(&change.unix_us)
    }

    fn is_shown(&self, target: Target<'_>) -> bool {
        self.has_target(target) && may_see(&self.request.question.rights, target)
    }

    /// Whether a list has a change.
    pub(crate) fn lists(&self, found: &RecordedChange<'_>) -> bool {
        self.has_time(found.change)
            && self.has_origin(found)
            && found.targets().into_iter().any(|it| self.is_shown(it))
    }

    /// Whether keys only come to this node of a cluster by a change, or leave it.
    pub(crate) fn is_move(&self, change: &Change<'_>) -> bool {
        self.request.question.in_cluster
            && (change.author.is_none() || matches!(change.command, b"migrate" | b"restore-asking"))
    }

    /// Whether a change is one to undo, if it is not too early or too late.
    pub(crate) fn undoes(&self, found: &RecordedChange<'_>) -> bool {
        let (request, change) = (self.request, found.change);
        let is_meant = |label| {
            self.names_undos
                || request.to.is_some()
                || [Some(label), Some(TOOL)].contains(&request.client)
        };
        self.has_time(change)
            && self.has_origin(found)
            && label_of(change).is_none_or(is_meant)
            && self.has_request(found)
    }

    /// Whether somebody has asked for a write that the request is about.
    fn has_request(&self, found: &RecordedChange<'_>) -> bool {
        let effects = found.change.effects.iter();
        let mut targets =
            (effects.filter(|it| it.cause == Cause::Request)).flat_map(|it| found.targets_of(it));
        !self.is_move(found.change) && targets.any(|it| self.has_target(it))
    }

    /// The newest changes before a point that `take` makes something of, the newest first.
    pub(crate) fn newest<T>(
        &self,
        past: &Past,
        (before, count): (Point, usize),
        take: &mut dyn FnMut(&RecordedChange<'_>) -> Option<T>,
    ) -> Result<Vec<(EventId, T)>> {
        let command = self.commands.first().and_then(|it| it.command.clone());
        let anybody = self.clients.is_empty().then(Filter::default);
        let by_origin = self
            .clients
            .iter()
            .cloned()
            .chain(anybody)
            .map(|client| Filter {
                keys: self.by_target().keys,
                db: self.request.db,
                command: command.clone(),
                ..client
            });
        let from = since(self.request.since_us);
        let mut all = BTreeMap::new();
        for filter in by_origin {
            past.changes(&filter, from, before, Order::Newest, &mut |found| {
                let is_too_old = |oldest: &EventId| found.id <= *oldest;
                if all.len() == count && all.keys().next().is_some_and(is_too_old) {
                    return false;
                }
                all.extend(take(found).map(|it| (found.id, it)));
                if all.len() > count {
                    all.pop_first();
                }
                true
            })?;
        }
        Ok(all.into_iter().rev().collect())
    }

    /// The changes that the request is to undo.
    pub(crate) fn choose(&'a self, past: &Past) -> Result<Choice<'a>> {
        let request = self.request;
        let mut choice = Choice {
            selector: self,
            from: Point::End,
            which: Which::Matching,
            previous_us: None,
        };
        if let Some(to) = request.to {
            check_reach(past, to, request.question)?;
            choice.from = to;
        } else if request.since_us.is_some() {
            choice.from = since(request.since_us);
        } else if let Some(id) = request.change {
            choice.take_with_its_parts(past, past.resolve(id))?;
        } else {
            let mut take = |found: &RecordedChange<'_>| {
                (self.undoes(found) && self.is_visible(found)).then_some(found.change.unix_us)
            };
            if let Some((id, _)) = self.newest(past, (Point::End, 1), &mut take)?.pop() {
                choice.take_with_its_parts(past, id)?;
                let previous = self.newest(past, (choice.from, 1), &mut take)?.pop();
                choice.previous_us = previous.map(|(_, unix_us)| unix_us);
            }
        }
        Ok(choice)
    }

    /// Whether the request is about something that a change writes, and its user may know of that.
    pub(crate) fn is_visible(&self, found: &RecordedChange<'_>) -> bool {
        found.targets().into_iter().any(|it| self.is_shown(it))
    }
}

/// The point before the changes from this time on.
fn since(unix_us: Option<u64>) -> Point {
    (unix_us.and_then(|it| it.checked_sub(1))).map_or(Point::Start, Point::Time)
}

fn check_reach(past: &Past, to: Point, question: &Question) -> Result {
    match to {
        Point::Time(unix_us) if unix_us > question.now.unix_us => {
            Err("ERR That time is in the future".into())
        }
        Point::Time(unix_us) if unix_us < past.start_us() => Err(Failure(format!(
            "NOHISTORY The recording goes back only to {}",
            time::show(past.start_us())
        ))),
        Point::Time(unix_us) => {
            let open = (!question.is_recorded).then(|| past.open_gap());
            let mut gaps = past.gaps().into_iter().chain(open);
            gaps.find(|gap| gap.hides(unix_us)).map_or(Ok(()), |gap| {
                Err(Failure(format!(
                    "NOHISTORY Nothing is recorded at that time: the server was down, or did not record. The last time before \
                     it with known data is {}",
                    time::show(gap.from_us)
                )))
            })
        }
        Point::After(_) => Ok(past.definitions(to).map(drop)?),
        _ => Ok(()),
    }
}

/// The changes to undo.
pub(crate) struct Choice<'a> {
    pub selector: &'a Selector<'a>,
    /// None of them is before this.
    pub from: Point,
    which: Which,
    /// If only the last matching change is chosen: the time of the one before.
    pub previous_us: Option<u64>,
}

enum Which {
    Matching,
    Undo(Vec<u8>),
    These(BTreeSet<EventId>),
}

impl Choice<'_> {
    pub(crate) fn has(&self, found: &RecordedChange<'_>) -> bool {
        match &self.which {
            Which::Matching => self.selector.undoes(found),
            Which::Undo(label) => {
                label_of(found.change) == Some(label) && self.selector.has_request(found)
            }
            Which::These(ids) => ids.contains(&found.id) && self.selector.has_request(found),
        }
    }

    /// The client and the command that tell its changes from the others between the first and the last. Empty ones stand for any.
    pub(crate) fn origin(&self) -> [&[u8]; 2] {
        let request = self.selector.request;
        match &self.which {
            Which::Matching => [request.client, request.command].map(Option::unwrap_or_default),
            Which::Undo(label) => [label, &[]],
            Which::These(_) => [&[], &[]],
        }
    }

    /// Chooses one change. An undo consists of many, and so does dropping an index with its keys.
    fn take_with_its_parts(&mut self, past: &Past, id: EventId) -> Result {
        let (mut seen, all) = (None, Filter::default());
        past.changes(
            &all,
            Point::Before(id),
            Point::After(id),
            Order::Oldest,
            &mut |found| {
                let change = found.change;
                if found.id == id && self.selector.is_visible(found) {
                    seen = Some((label_of(change).map(Vec::from), change.command.to_vec()));
                }
                false
            },
        )?;
        let (label, command) = seen.ok_or("NOHISTORY The recording has no such change")?;
        let mut ids = BTreeSet::from([id]);
        if label.is_some() {
            let filter = Filter {
                function: label.clone(),
                ..all
            };
            past.changes(
                &filter,
                Point::Start,
                Point::End,
                Order::Oldest,
                &mut |found| {
                    ids.insert(found.id);
                    false
                },
            )?;
        } else if command.starts_with(b"ft.drop") || command == b"ft._sync" {
            ids.extend(deletions_before_drop(past, id)?);
        }
        self.from = Point::Before(ids.first().copied().unwrap_or(id));
        self.which = label.map_or(Which::These(ids), Which::Undo);
        Ok(())
    }
}

/// The steps in which FT.DROPINDEX has deleted keys, back to the drop before it.
fn deletions_before_drop(past: &Past, id: EventId) -> Result<Vec<EventId>> {
    let mut ids = Vec::new();
    for name in ["ft.dropindex", "ft.drop"] {
        let filter = Filter {
            command: Some(name.into()),
            ..Filter::default()
        };
        let mut of_name = Vec::new();
        past.changes(
            &filter,
            Point::Start,
            Point::Before(id),
            Order::Newest,
            &mut |found| {
                let is_step = (found.targets().iter()).all(|it| matches!(it, Target::Key(_)));
                of_name.push((found.id, is_step));
                is_step
            },
        )?;
        ids.append(&mut of_name);
    }
    ids.sort_unstable();
    Ok(Vec::from_iter(
        ids.iter().rev().take_while(|it| it.1).map(|it| it.0),
    ))
}
