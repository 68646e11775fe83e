//! The items for keys. Each key is looked at in three places: where it was right, after the last chosen change, and at the end.

use super::compactions::{Compactions, Fate};
use super::fields::NamedFields;
use super::items::{Action, Draft, Elements, Item};
use super::pass::Pass;
use super::share::{KeySet, Share};
use super::track::{Track, WriteKind};
use super::{SKEW_MS, check_rights, elements};
use crate::failure::Result;
use crate::select::{Choice, Selector};
use reprise_engine::store::EntryRef;
use reprise_engine::undo::Fingerprint;
use reprise_engine::undo::elements::Shape;
use reprise_record::past::{Key, Keys, Past, Point, State, Target};
use std::collections::{BTreeMap, HashMap};
use xxhash_rust::xxh3::xxh3_64;

/// About what a key that no change names needs until it is planned, besides its name.
const UNNAMED_BYTES: usize = 500;

/// The types whose fingerprint has all that a command can change.
const PLAIN_TYPES: [&str; 5] = ["string", "list", "set", "zset", "hash"];

type OwnedKey = (usize, Box<[u8]>);

/// Enough of a key's state to compare it.
#[derive(Clone, Copy, Default, PartialEq)]
struct Look {
    fingerprint: Fingerprint,
    /// A hash of what the fingerprint leaves out, such as a stream's groups. It may differ although nothing else does.
    details: u64,
    kind: &'static str,
    /// Writes on other keys may change it.
    is_linked: bool,
    /// When the last field of a hash expires, if all of them do.
    empty_ms: Option<u64>,
}

impl Look {
    fn of(state: &mut State<'_>, fields: &NamedFields) -> Result<Look> {
        let Some(kind) = state.kind() else {
            return Ok(Look::default());
        };
        if let Some(part) = fields.part_of(state) {
            return Ok(Look {
                fingerprint: part.fingerprint(state),
                kind,
                ..Look::default()
            });
        }
        let (db, name) = (state.key().db, state.key().name.to_vec());
        Ok(Look {
            fingerprint: Fingerprint::of(state.engine().entry(db, &name)),
            details: match PLAIN_TYPES.contains(&kind) {
                true => state.item().map_or(0, |item| item.flags.into()),
                false => xxh3_64(&dump(state)?),
            },
            kind,
            empty_ms: state.engine().entry(db, &name).and_then(last_deadline),
            is_linked: !state.links().is_empty(),
        })
    }

    fn exists(self) -> bool {
        self.fingerprint != Fingerprint::ABSENT
    }

    /// What has become of it by this time.
    fn at(self, unix_ms: u64) -> Look {
        match self.fingerprint.at(unix_ms) {
            Fingerprint::ABSENT => Look::default(),
            _ if self.empty_ms.is_some_and(|empty_ms| empty_ms < unix_ms) => Look::default(),
            _ => self,
        }
    }
}

fn dump(state: &State<'_>) -> Result<Vec<u8>> {
    state.check_memory_for_copies()?;
    Ok(state.dump().unwrap_or_default())
}

fn last_deadline(entry: EntryRef<'_>) -> Option<u64> {
    let object = entry.resident_object()?;
    let times = object.times().filter(|times| times.len() == object.len())?;
    times.last()
}

/// A key after the last chosen change, and at the end.
#[derive(Clone, Copy, Default)]
struct Since {
    after: Look,
    end: Look,
}

/// `pass` is that of the first share.
pub(crate) fn add(
    past: &Past,
    choice: &Choice<'_>,
    (pass, mut share): (&mut Pass, Share),
    draft: &mut Draft<'_>,
) -> Result {
    check_whole_databases(choice.selector, pass)?;
    let (selector, mut named, mut linked) = (choice.selector, KeySet::default(), BTreeMap::new());
    let (mut compactions, mut postponed) = (std::mem::take(&mut pass.compactions), Vec::new());
    loop {
        let mut keys = Vec::from_iter(pass.named());
        keys.sort_unstable_by_key(|(key, _)| *key);
        named.add(&share, keys.iter().map(|(key, _)| *key))?;
        keys.retain(|(_, track)| track.before.is_some());
        let last = keys.extract_if(.., |(key, _)| compactions.source_of(*key).is_some());
        postponed.extend(last.map(|(key, track)| (key.db, key.name.to_vec(), *track)));
        let request = selector.request;
        if request.to.is_none() && !request.overwrites {
            // This recording does not tell whether a key that has left was written at its new node.
            let may_be_mixed =
                |it: &Track| it.is_mixed || it.left.is_some() || it.has_gap_after_increments;
            let is_known = |it: &Track| !it.may_have_arrived && !it.was_away_with_increments;
            let mixed = keys.extract_if(.., |(_, it)| may_be_mixed(it) && is_known(it));
            let whole = elements::add(past, (choice, pass), &Vec::from_iter(mixed), draft)?;
            keys.extend(whole);
        }
        let mut planner = Planner {
            past,
            selector,
            from: choice.from,
            receipt: pass.receipt(choice),
            pass,
            draft,
            compactions: &mut compactions,
            linked,
        };
        planner.add_named(&keys)?;
        linked = planner.linked;
        pass.forget_named();
        let Some(next) = share.next() else {
            break;
        };
        share = next;
        pass.repeat(past, choice, &mut share)?;
    }
    let is_named = |key: Key<'_>| named.has(key);
    let mut planner = Planner {
        past,
        selector,
        from: choice.from,
        receipt: None,
        pass,
        draft,
        compactions: &mut compactions,
        linked: BTreeMap::new(),
    };
    let postponed = (postponed.iter()).map(|(db, name, track)| (Key { db: *db, name }, track));
    planner.add_named(&Vec::from_iter(postponed))?;
    let linked = (linked.iter()).map(|((db, name), track)| (Key { db: *db, name }, track));
    planner.add_named(&Vec::from_iter(linked.filter(|(key, _)| !is_named(*key))))?;

    // Databases with the same track share a walk through the keys.
    let mut tracks = Vec::new();
    for track in pass.databases.values().chain([&pass.rest]) {
        if !tracks.contains(&track) {
            tracks.push(track);
            let mut next = Some(Share::first(past));
            while let Some(mut share) = next {
                planner.add_unnamed(track, &is_named, &mut share)?;
                next = share.next();
            }
        }
    }
    Ok(())
}

/// Refuses to undo only a part of a flush, unless the request says which. Which keys there were must not matter for that.
fn check_whole_databases(selector: &Selector<'_>, pass: &Pass) -> Result {
    let request = selector.request;
    let named = pass.databases.iter().map(|(db, track)| (Some(*db), track));
    let mut all = named.chain([(request.db, &pass.rest)]);
    let is_denied = |(db, track): (_, &Track)| {
        track.before.is_some() && !request.question.rights.may_read_all(db)
    };
    match request.keys.is_empty() && all.any(is_denied) {
        true => Err("NOPERM This undo is about all keys of a database, and the user may read only some. Limit it to the user's own keys".into()),
        false => Ok(()),
    }
}

struct Planner<'a, 'b> {
    past: &'a Past,
    selector: &'a Selector<'a>,
    /// Where the pass has begun.
    from: Point,
    receipt: Option<String>,
    pass: &'a Pass,
    draft: &'a mut Draft<'b>,
    compactions: &'a mut Compactions,
    /// Keys that are linked to one that a change names: a time series and its compactions. Recordings of the first release do
    /// not name them when they change.
    linked: BTreeMap<OwnedKey, Track>,
}

impl Planner<'_, '_> {
    /// Where a key has to be looked at to know it after the last chosen change.
    fn after(&self, track: &Track) -> Option<Point> {
        let last = track
            .last
            .filter(|it| !it.is_flush && self.selector.request.to.is_none())?;
        Some(Point::After(last.id))
    }

    fn add_named(&mut self, keys: &[(Key<'_>, &Track)]) -> Result {
        let (whole, mut is_done) = (&NamedFields::default(), vec![false; keys.len()]);
        match self.add_states(keys, whole, &mut |at| is_done[at] = true) {
            Err(failure) if failure.is_out_of_memory() => {
                let left = keys.iter().zip(is_done).filter(|(_, is_done)| !is_done);
                let left = Vec::from_iter(left.map(|(key, _)| *key));
                let range = (self.from, self.selector.request.overwrites);
                let fields = NamedFields::find(self.past, &left, range)?;
                let (hashes, others): (Vec<_>, Vec<_>) =
                    left.into_iter().partition(|it| fields.has(it.0));
                if hashes.is_empty() {
                    return Err(failure);
                }
                self.add_states(&others, whole, &mut |_| {})?;
                self.add_states(&hashes, &fields, &mut |_| {})
            }
            outcome => outcome,
        }
    }

    /// Looks at keys, and calls `note_done` with the index of each that it has decided on.
    fn add_states(
        &mut self,
        keys: &[(Key<'_>, &Track)],
        fields: &NamedFields,
        note_done: &mut dyn FnMut(usize),
    ) -> Result {
        let ends = keys
            .iter()
            .enumerate()
            .map(|(at, (key, track))| (at, (*key, track.end())));
        let afters = keys.iter().enumerate();
        let afters = afters.filter_map(|(at, (key, track))| Some((at, (*key, self.after(track)?))));
        let (places, points): (Vec<_>, Vec<_>) = ends.chain(afters).unzip();
        let mut since = vec![Since::default(); keys.len()];
        let (past, mut outcome) = (self.past, Ok(()));
        fields.states(past, &points, &mut |index, mut state| {
            let Since { after, end } = &mut since[places[index]];
            let place = if index < keys.len() { end } else { after };
            outcome = Look::of(&mut state, fields).map(|look| *place = look);
            outcome.is_ok()
        })?;
        outcome?;
        drop((places, points));

        let overwrites = self.selector.request.overwrites;
        let points = keys
            .iter()
            .map(|(key, track)| (*key, track.wanted(overwrites).expect("it was chosen")));
        let mut outcome = Ok(());
        fields.states(past, &Vec::from_iter(points), &mut |at, mut state| {
            let (key, track) = keys[at];
            self.note_links(&state, track);
            let decided = self.decide((key, track), Some(&mut state), since[at], fields);
            outcome = decided.map(|()| note_done(at));
            outcome.is_ok()
        })?;
        outcome
    }

    fn note_links(&mut self, state: &State<'_>, track: &Track) {
        let db = state.key().db;
        for name in state.links() {
            let key = Key { db, name: &name };
            let is_covered = self.pass.of_database(db).before.is_some();
            if !is_covered && self.selector.has_target(Target::Key(key)) {
                self.linked.insert((db, name.into()), *track);
            }
        }
    }

    /// The keys of a share that only changes of whole databases have met. After a flush they are not held in memory.
    fn add_unnamed(
        &mut self,
        track: &Track,
        is_named: &dyn Fn(Key<'_>) -> bool,
        share: &mut Share,
    ) -> Result {
        let request = self.selector.request;
        let Some(wanted) = track.wanted(request.overwrites) else {
            return Ok(());
        };
        let (past, selector, pass) = (self.past, self.selector, self.pass);
        let pattern = match &request.keys[..] {
            [Keys::Pattern(pattern)] => Some(&pattern[..]),
            [Keys::Names(names)] if names.len() == 1 => names.iter().next().map(Vec::as_slice),
            _ => None,
        };
        type Visitor<'a> = &'a mut dyn FnMut(OwnedKey, &mut State<'_>, &mut Share) -> Result;
        let mut walk = |at, visit: Visitor<'_>| {
            let mut outcome = Ok(());
            past.keys(request.db, pattern, at, &mut |mut state| {
                let key = state.key();
                let is_own = pass.of_database(key.db) == track && share.has(key) && !is_named(key);
                if is_own && selector.has_target(Target::Key(key)) {
                    outcome = visit((key.db, key.name.into()), &mut state, share);
                }
                outcome.is_ok()
            })?;
            outcome
        };
        let whole = &NamedFields::default();
        let is_flushed = track.last.is_some_and(|it| it.is_flush);
        let is_as_left =
            track.later.is_none() && !track.has_gap && (is_flushed || request.to.is_none());
        let mut since: HashMap<OwnedKey, Since> = HashMap::new();
        let mut note = |key: OwnedKey, share: &mut Share, set: &dyn Fn(&mut Since)| {
            let (count, bytes) = (since.len(), UNNAMED_BYTES + key.1.len());
            set(since.entry(key).or_default());
            if since.len() > count && share.add(bytes) {
                since.retain(|(db, name), _| share.has(Key { db: *db, name }));
            }
        };
        if let Some(after) = self.after(track) {
            walk(after, &mut |key, state, share| {
                let after = Look::of(state, whole)?;
                let end = if is_as_left { after } else { Look::default() };
                note(key, share, &|it| *it = Since { after, end });
                Ok(())
            })?;
        }
        if !is_as_left {
            walk(Point::End, &mut |key, state, share| {
                let end = Look::of(state, whole)?;
                note(key, share, &|it| it.end = end);
                Ok(())
            })?;
        }
        walk(wanted, &mut |key, state, _| {
            let since = since.remove(&key).unwrap_or_default();
            let (db, name) = (key.0, &key.1);
            self.decide((Key { db, name }, track), Some(state), since, whole)
        })?;
        (since.iter()).try_for_each(|((db, name), it)| {
            self.decide((Key { db: *db, name }, track), None, *it, whole)
        })
    }

    /// Adds the item that a key needs, if any. `state` is the key as it should be.
    fn decide(
        &mut self,
        (key, track): (Key<'_>, &Track),
        mut state: Option<&mut State<'_>>,
        since: Since,
        fields: &NamedFields,
    ) -> Result {
        let request = self.selector.request;
        let (rights, now_ms) = (&request.question.rights, request.question.now.unix_ms());
        let right = state
            .as_deref_mut()
            .map(|state| Look::of(state, fields))
            .transpose()?
            .unwrap_or_default();
        let after = request.to.is_none().then_some(since.after);
        let (wanted, end) = (right.at(now_ms), since.end.at(now_ms));
        let is_plainly_changed = after.is_some_and(|it| it.fingerprint != right.fingerprint);
        let is_as_wanted =
            wanted == end || is_plainly_changed && wanted.fingerprint == end.fingerprint;
        let is_partial = track.wanted(request.overwrites) != track.wanted(true);
        let mut item = Item {
            kind: "key",
            db: key.db,
            name: key.name,
            value_type: end.kind,
            action: Action::Keep,
            note: None,
            steps: Vec::new(),
            is_exact: track.left.is_none(),
            elements: Elements::default(),
        };
        self.compactions.note(key, Fate::Stays);
        if (after == Some(right) || is_as_wanted)
            && is_partial
            && track.is_interrupted
            && end.exists()
        {
            let note = "an earlier change stays, because another client has written after it";
            item.note = Some(format!("{note}{}", why_whole(end.kind)));
            return self.draft.add(item);
        }
        if after == Some(right) || is_as_wanted {
            self.compactions
                .note(key, Fate::GoesBack(wanted.fingerprint));
        }
        if after == Some(right) {
            return Ok(());
        }
        if is_as_wanted {
            let counts = &mut self.draft.counts;
            counts.expired += u64::from(right.exists() && !wanted.exists());
            counts.unchanged += u64::from(wanted.exists() || !right.exists() && is_plainly_changed);
            return Ok(());
        }
        let obstacle = match after {
            _ if track.may_have_arrived && !right.exists() => {
                Some("it may have come with its slot".into())
            }
            Some(_) if track.was_away_with_increments => Some(
                "its slot has been at another node, where its increments may have been taken back"
                    .into(),
            ),
            Some(after) => self.later_write(track, after, end).or_else(|| {
                (track.has_gap_after_increments).then(|| {
                    "its increments may have been taken back where the recording has a gap".into()
                })
            }),
            None => None,
        };
        // (A compaction that does not exist has no bucket to lose.)
        let source = self.compactions.source_of(key).filter(|_| end.exists());
        let obstacle = obstacle.or_else(|| {
            matches!(source, Some((_, Fate::Stays)))
                .then(|| "its source does not go back with it".into())
        });
        let condition = match source {
            Some((name, Fate::GoesBack(it))) => {
                vec!["SOURCE".into(), name.to_vec(), it.text().into()]
            }
            _ => Vec::new(),
        };
        (item.value_type, item.action) = match wanted.exists() {
            true => (wanted.kind, Action::Restore),
            false => (end.kind, Action::Delete),
        };
        if let Some(obstacle) = obstacle.as_ref().filter(|_| !request.overwrites) {
            (item.action, item.note) = (
                Action::Keep,
                Some(format!("{obstacle}{}", why_whole(end.kind))),
            );
            return self.draft.add(item);
        }
        // The payload of a series has the names at the other ends of its rules.
        let links = state
            .as_ref()
            .filter(|_| wanted.exists())
            .map(|it| it.links());
        if links
            .iter()
            .flatten()
            .any(|name| !rights.may_read(key.db, name))
        {
            item.action = Action::Keep;
            item.note =
                Some("only a user who may read all keys of its rules can restore it".into());
            return self.draft.add(item);
        }
        check_rights(rights, key, wanted.exists())?;
        self.compactions
            .note(key, Fate::GoesBack(wanted.fingerprint));
        item.note = (right.exists() && !wanted.exists()).then(|| "it would have expired".into());
        if let Some(obstacle) = obstacle {
            self.draft.counts.overwritten += 1;
            item.note = Some(format!("although {obstacle}"));
        } else if is_partial {
            self.draft.counts.partial += 1;
            item.note = Some(format!(
                "as another client has left it{}",
                why_whole(item.value_type)
            ));
        }
        // (This server has not seen what has become of a key that has left it.)
        let is_unknown = request.overwrites && track.left.is_some();
        let expected = if is_unknown {
            "*".into()
        } else {
            since.end.fingerprint.text()
        };
        let state = state.filter(|_| wanted.exists());
        let subcommand = if state.is_some() { "RESTORE" } else { "DELETE" };
        let mut step = self.draft.step(subcommand, Some(key.name));
        step.extend([request.question.plan.clone(), expected].map(Vec::from));
        if let Some(state) = state {
            step.push(wanted.fingerprint.text().into());
            match fields.part_of(state) {
                Some(part) => step.extend(part.words(state)?),
                None => {
                    step.push(dump(state)?);
                    let entry = state.engine().entry(key.db, key.name);
                    step.extend(
                        entry
                            .is_some_and(EntryRef::is_blessed)
                            .then(|| "BLESSED".into()),
                    );
                }
            }
            let flags = state.item().map(|item| item.flags.to_string());
            step.extend(flags.into_iter().flat_map(|it| ["FLAGS".into(), it.into()]));
        }
        let receipt = self
            .receipt
            .as_deref()
            .filter(|_| track.has_increments && !is_partial);
        step.extend(
            receipt
                .into_iter()
                .flat_map(|it| ["RECEIPT", it].map(Vec::from)),
        );
        step.extend(condition);
        item.steps.push(step);
        self.draft.add(item)
    }

    /// In words, if somebody else has changed the key since it was `after`.
    fn later_write(&self, track: &Track, after: Look, end: Look) -> Option<String> {
        let is_different = after.at(self.selector.request.question.now.unix_ms()) != end;
        let may_be_untraced =
            track.has_gap || after.is_linked || end.is_linked || !self.draft.is_exact;
        let Some(write) = track.later else {
            return (is_different && may_be_untraced).then(|| "it has changed since".into());
        };
        let is_in_the_way = match write.kind {
            WriteKind::Client => true,
            // (An undo of increments may have left the same number, with those of others.)
            WriteKind::Undo => is_different || track.is_mixed && track.has_increments,
            WriteKind::PrimaryDeletion => {
                !after.exists() || after.at(write.unix_us / 1000 + SKEW_MS).exists()
            }
        };
        is_in_the_way.then(|| {
            format!(
                "it was written since, by {}",
                self.pass.authors.names()[write.author as usize]
            )
        })
    }
}

/// The end of a note, which says why a key of this type is not undone by element.
fn why_whole(kind: &str) -> &'static str {
    match kind {
        "list" | "stream" => {
            "; it cannot be undone by element, because its order depends on all writes"
        }
        _ if kind.is_empty() || Shape::named(kind.as_bytes()).is_some() => "",
        _ => "; this type cannot be undone by element",
    }
}
