//! The pass through the changes, which gives each key its track.
//!
//! A flush happens to keys that no change names. These share the track of their database, which a named key begins with.

use super::compactions::Compactions;
use super::share::Share;
use super::track::{ChangeToUndo, Event, Track, Write, WriteKind};
use crate::describe;
use crate::failure::Result;
use crate::receipt::{Position, Receipt, receipt_of};
use crate::select::{Choice, Selector, is_command, is_from_primary, is_linked_write, label_of};
use reprise_engine::changes::{Author, Cause, Change, Effect};
use reprise_engine::undo::elements::{Extent, Reach};
use reprise_record::past::{Gap, Key, Order, Past, Point, RecordedChange, Target};
use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

/// About what a named key needs until it is planned, besides three copies of its name.
const KEY_BYTES: usize = 1000;

/// The keys of a database that changes have named, each with how many of `Pass::database_events` its track has had.
type Named = HashMap<Box<[u8]>, (Track, usize)>;

#[derive(Default)]
pub(crate) struct Pass {
    named: BTreeMap<usize, Named>,
    /// The tracks of all other keys: in the databases that changes have named, and in the rest.
    pub databases: BTreeMap<usize, Track>,
    pub rest: Track,
    /// What has happened to all keys of a database, or of all.
    database_events: Vec<(Option<usize>, Event)>,
    /// The points before and after each row of chosen changes of definitions that no other change of them interrupts.
    pub definitions: Vec<(Point, Point)>,
    is_in_definition_run: bool,
    /// The last change of definitions is a step of an undo.
    pub undo_has_defined: bool,
    /// Who has written later.
    pub authors: Authors,
    /// The number of chosen changes; and the first and the last of them.
    pub changes: u64,
    pub chosen: Option<[Position; 2]>,
    /// The receipts of the steps since the first of them, each with the replication offset of a step that has it.
    pub receipts: BTreeMap<Vec<u8>, u64>,
    /// The keys of the share that a chosen write on another has changed through a link, by the database and the name of that.
    linked: BTreeMap<usize, HashMap<Vec<u8>, Vec<Vec<u8>>>>,
    /// The compactions of all shares that chosen changes have written. Only the first pass finds them.
    pub compactions: Compactions,
    /// This is not the pass of the first share.
    is_repeated: bool,
    /// When all data was last replaced, if it was since the first of them.
    pub loaded_us: u64,
    /// Nothing has changed since a restart, so data that is loaded now is the server's own.
    is_starting: bool,
    /// How many changes came from a primary that has not told their authors, if the request is about a client.
    pub unattributed: u64,
}

/// The authors of changes in words, each with a number.
#[derive(Default)]
pub(crate) struct Authors {
    names: Vec<String>,
    numbers: HashMap<(Option<Rc<Author>>, Vec<u8>), u32>,
}

impl Authors {
    pub(crate) fn number_of(&mut self, change: &Change<'_>) -> u32 {
        let known = (change.author.clone(), change.command.to_vec());
        *self.numbers.entry(known).or_insert_with(|| {
            self.names.push(describe::author(change));
            self.names.len() as u32 - 1
        })
    }

    /// By their numbers.
    pub(crate) fn names(&self) -> &[String] {
        &self.names
    }
}

/// What an effect of a change does to a key that it names; without one, to its first.
pub(crate) fn reach_of<'a>(
    change: &Change<'_>,
    effect: &Effect<'a>,
    key: Option<&[u8]>,
) -> Reach<'a> {
    let words = effect.words().unwrap_or_default();
    let mut reach = Reach::of(&words, key.or(words.get(1).copied()).unwrap_or_default());
    // Increments of floats, and steps, are journalled with their results.
    reach.adds |= Reach::is_increment(change.command) || receipt_of(change).is_some();
    reach
}

impl Pass {
    /// Goes through the changes. Of the keys that they name, it keeps those of the share.
    pub(crate) fn run(past: &Past, choice: &Choice<'_>, share: &mut Share) -> Result<Pass> {
        Pass::default().read(past, choice, share)
    }

    /// The pass for a further share. The chosen changes have been counted, so it skips those on other keys.
    pub(crate) fn repeat(&mut self, past: &Past, choice: &Choice<'_>, share: &mut Share) -> Result {
        let first = std::mem::take(self);
        let further = Pass {
            chosen: first.chosen,
            is_repeated: true,
            ..Pass::default()
        };
        *self = Pass {
            changes: first.changes,
            unattributed: first.unattributed,
            ..further.read(past, choice, share)?
        };
        Ok(())
    }

    fn read(self, past: &Past, choice: &Choice<'_>, share: &mut Share) -> Result<Pass> {
        let (mut pass, request) = (self, choice.selector.request);
        let is_later = |gap: &Gap| match choice.from {
            Point::Time(unix_us) => gap.until_us > unix_us,
            Point::Before(id) | Point::After(id) => gap.before > past.resolve(id),
            Point::Start => true,
            Point::End => false,
        };
        let mut gaps = past.gaps().into_iter().filter(is_later).peekable();
        let filter = choice.selector.by_target();
        past.changes(
            &filter,
            choice.from,
            Point::End,
            Order::Oldest,
            &mut |found| {
                while let Some(gap) = gaps.next_if(|gap| gap.before <= found.id) {
                    pass.add_gap(gap.is_restart, request.to);
                }
                pass.add_change(choice, found, share);
                true
            },
        )?;
        gaps.for_each(|gap| pass.add_gap(gap.is_restart, request.to));
        for (db, keys) in &mut pass.named {
            (keys.values_mut()).for_each(|key| catch_up(key, *db, &pass.database_events));
        }
        Ok(pass)
    }

    /// The keys that changes have named, with their tracks.
    pub(crate) fn named(&self) -> impl Iterator<Item = (Key<'_>, &Track)> {
        let all = self.named.iter();
        all.flat_map(|(&db, keys)| keys.iter().map(move |(name, it)| (Key { db, name }, &it.0)))
    }

    pub(crate) fn forget_named(&mut self) {
        self.named.clear();
    }

    /// The receipt for steps that take increments back, if the plan undoes exactly its chosen changes.
    pub(crate) fn receipt(&self, choice: &Choice<'_>) -> Option<String> {
        let (request, [client, command]) = (choice.selector.request, choice.origin());
        let chosen = self
            .chosen
            .filter(|_| request.to.is_none() && !request.overwrites)?;
        Some(Receipt::new(chosen, client, command).word())
    }

    /// The track of the keys that no change has named.
    pub(crate) fn of_database(&self, db: usize) -> &Track {
        self.databases.get(&db).unwrap_or(&self.rest)
    }

    fn add_gap(&mut self, is_restart: bool, to: Option<Point>) {
        self.is_starting = is_restart;
        self.add_wholesale(None, Event::Gap(to, is_restart));
        match to {
            Some(to) if self.definitions.is_empty() => self.definitions.push((to, Point::End)),
            _ => self.is_in_definition_run = false,
        }
    }

    fn add_change(&mut self, choice: &Choice<'_>, found: &RecordedChange<'_>, share: &mut Share) {
        let (selector, change) = (choice.selector, found.change);
        let request = selector.request;
        let is_start = std::mem::take(&mut self.is_starting);
        if change.replaces_all() {
            self.loaded_us = change.unix_us;
            self.add_gap(is_start, request.to);
            self.is_starting = false;
            return;
        }
        let is_elsewhere = || found.only_key().is_some_and(|key| !share.has(key));
        if self.is_repeated && self.linked.is_empty() && is_elsewhere() {
            return;
        }
        let is_chosen = choice.has(found);
        let is_anonymous = is_from_primary(change);
        let may_be_meant = is_anonymous && !is_chosen && request.client.is_some();
        self.unattributed += u64::from(may_be_meant && selector.is_visible(found));
        if is_chosen && !self.is_repeated {
            self.changes += 1;
            let position = Position::of(found);
            self.chosen.get_or_insert([position; 2])[1] = position;
        }
        if request.to.is_none() && self.chosen.is_none_or(|[first, _]| found.id < first.id) {
            return;
        }
        if let Some(word) = receipt_of(change).filter(|it| !self.receipts.contains_key(*it)) {
            self.receipts.insert(word.into(), change.offset);
        }
        let is_flush = |it: &Effect<'_>| is_command(it, &["flushall", "flushdb"]);
        let swaps = change.effects.iter().any(|it| is_command(it, &["swapdb"]));
        if is_chosen && !self.is_repeated {
            self.note_compactions(selector, change);
        }
        for effect in &change.effects {
            let mut targets = found.targets_of(effect);
            let linked = self.linked_to(&targets, is_chosen);
            targets.extend(
                linked
                    .iter()
                    .map(|(db, name)| Target::Key(Key { db: *db, name })),
            );
            let is_elsewhere = |it: &Target<'_>| matches!(it, Target::Key(key) if !share.has(*key));
            let words =
                (is_chosen && is_linked_write(effect)).then(|| effect.words().unwrap_or_default());
            let is_linked = |it: &Target<'_>| match (*it, words.as_deref()) {
                (Target::Key(key), Some(&[_, _, written])) => selector.has_linked(key, written),
                (Target::Key(key), _) => linked.iter().any(|it| it.0 == key.db && it.1 == key.name),
                _ => false,
            };
            targets.retain(|it| !is_elsewhere(it) && (selector.has_target(*it) || is_linked(it)));
            if targets.is_empty() {
                continue;
            }
            if is_chosen && is_linked_write(effect) {
                self.note_link(effect);
            }
            let reach = reach_of(change, effect, None);
            let chosen = Event::Chosen(ChangeToUndo {
                id: found.id,
                is_flush: is_flush(effect) && !swaps,
                may_be_arrival: is_anonymous && request.question.in_cluster,
                adds: reach.adds,
            });
            let deletes = || is_command(effect, &["del", "unlink"]);
            let event = match effect.cause {
                Cause::Eviction if request.to.is_some() => chosen,
                Cause::Expiry | Cause::Eviction => continue,
                Cause::Migration => Event::Left(found.id),
                Cause::Request if selector.is_move(change) && deletes() => Event::Left(found.id),
                Cause::Request if selector.is_move(change) => Event::Arrived,
                Cause::Request if is_chosen => chosen,
                Cause::Request => Event::Written(Write {
                    kind: match label_of(change) {
                        Some(_) => WriteKind::Undo,
                        None if is_anonymous && deletes() => WriteKind::PrimaryDeletion,
                        None => WriteKind::Client,
                    },
                    unix_us: change.unix_us,
                    author: self.authors.number_of(change),
                    is_by_element: reach.adds || !matches!(reach.extent, Extent::Whole),
                }),
            };
            (targets.into_iter()).for_each(|it| self.add(found, it, event, share));
        }
    }

    fn note_compactions(&mut self, selector: &Selector<'_>, change: &Change<'_>) {
        // The TOUCH of a RENAME comes right before it, and has changed only the names in a rule.
        let mut is_of_rename = false;
        for effect in change.effects.iter().rev() {
            if !is_linked_write(effect) {
                is_of_rename = is_command(effect, &["rename", "renamenx"]);
                continue;
            }
            let has = |name| {
                selector.has_target(Target::Key(Key {
                    db: effect.db,
                    name,
                }))
            };
            if let Ok(&[_, name, source]) = effect.words().as_deref()
                && (has(name)
                    || selector.has_linked(
                        Key {
                            db: effect.db,
                            name,
                        },
                        source,
                    ))
                && !is_of_rename
            {
                self.compactions.add(
                    Key {
                        db: effect.db,
                        name,
                    },
                    source,
                    has(source),
                );
            }
        }
    }

    fn note_link(&mut self, effect: &Effect<'_>) {
        if let Ok([_, linked, key]) = effect.words().as_deref() {
            let all = self.linked.entry(effect.db).or_default();
            let names = all.entry(key.to_vec()).or_default();
            if !names.iter().any(|name| name == linked) {
                names.push(linked.to_vec());
            }
        }
    }

    /// The keys for which a write on these targets counts, too. A compaction must not go back while its source stays.
    fn linked_to(&self, targets: &[Target<'_>], is_chosen: bool) -> Vec<(usize, Vec<u8>)> {
        let of_target = |target: &Target<'_>| match target {
            Target::Key(key) if !is_chosen => {
                let (db, names) = (key.db, self.linked.get(&key.db)?.get(key.name)?);
                Some(names.iter().map(move |name| (db, name.clone())))
            }
            _ => None,
        };
        targets.iter().filter_map(of_target).flatten().collect()
    }

    fn add(
        &mut self,
        found: &RecordedChange<'_>,
        target: Target<'_>,
        event: Event,
        share: &mut Share,
    ) {
        match target {
            Target::Key(key) => return self.add_to_key(key, event, share),
            Target::Database(db) => self.add_wholesale(Some(db), event),
            Target::AllDatabases => self.add_wholesale(None, event),
            Target::Functions | Target::Definitions(_) => {}
        }
        let (was_in_definition_run, is_chosen) =
            (self.is_in_definition_run, matches!(event, Event::Chosen(_)));
        (self.is_in_definition_run, self.undo_has_defined) =
            (is_chosen, label_of(found.change).is_some());
        match self.definitions.last_mut() {
            _ if !is_chosen => {}
            Some((_, after)) if was_in_definition_run => *after = Point::After(found.id),
            _ => (self.definitions).push((Point::Before(found.id), Point::After(found.id))),
        }
    }

    fn add_to_key(&mut self, key: Key<'_>, event: Event, share: &mut Share) {
        if !share.has(key) {
            return;
        }
        let mut track = *self.of_database(key.db);
        let keys = self.named.entry(key.db).or_default();
        if let Some(known) = keys.get_mut(key.name) {
            catch_up(known, key.db, &self.database_events);
            known.0.apply(event);
        } else if track.before.is_some() || !matches!(event, Event::Written(_)) {
            track.apply(event);
            keys.insert(key.name.into(), (track, self.database_events.len()));
            if share.add(KEY_BYTES + 3 * key.name.len()) {
                for (&db, keys) in &mut self.named {
                    keys.retain(|name, _| share.has(Key { db, name }));
                }
            }
        }
    }

    fn add_wholesale(&mut self, db: Option<usize>, event: Event) {
        self.database_events.push((db, event));
        match db {
            Some(db) => self.databases.entry(db).or_insert(self.rest).apply(event),
            None => {
                (self.databases.values_mut().chain([&mut self.rest])).for_each(|it| it.apply(event))
            }
        }
    }
}

fn catch_up(
    (track, seen): &mut (Track, usize),
    db: usize,
    database_events: &[(Option<usize>, Event)],
) {
    let missed = database_events[std::mem::replace(seen, database_events.len())..].iter();
    (missed.filter(|it| it.0.is_none_or(|it| it == db))).for_each(|(_, event)| track.apply(*event));
}
