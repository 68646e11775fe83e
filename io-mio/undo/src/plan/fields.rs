//! Undoes changes of a hash field by field, if there is no memory for a copy of it.
//!
//! That is right if nothing but commands on single fields has written the hash since it was as it should be: then all other
//! fields and its deadline are the same at each point that matters, and need not be known.

use super::items::Words;
use super::track::Track;
use crate::failure::Result;
use reprise_engine::store::Object;
use reprise_engine::undo::Fingerprint;
use reprise_engine::undo::elements::{Extent, Reach};
use reprise_record::past::{Filter, Key, Keys, Order, Past, Point, State, Target};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashSet};

type Names = BTreeSet<Vec<u8>>;

/// The hashes that are undone so, and the fields that changes have named in each.
#[derive(Default)]
pub(crate) struct NamedFields(BTreeMap<(usize, Vec<u8>), Names>);

impl NamedFields {
    /// Finds those among these keys. `from` is not after the point at which any of them is wanted.
    pub(crate) fn find(
        past: &Past,
        keys: &[(Key<'_>, &Track)],
        (from, overwrites): (Point, bool),
    ) -> Result<NamedFields> {
        let last_gap = past.gaps().last().map(|gap| gap.before);
        // Each with the first change that matters for it.
        let mut all = BTreeMap::from_iter(keys.iter().filter_map(|(key, track)| {
            let Point::Before(first) = track.wanted(overwrites)? else {
                return None;
            };
            let is_known = track.left.is_none() && last_gap <= Some(first);
            is_known.then(|| ((key.db, key.name.to_vec()), (*key, first, Names::new())))
        }));
        let filter = Filter {
            keys: Some(Keys::Names(all.keys().map(|it| it.1.clone()).collect())),
            ..Filter::default()
        };
        past.changes(&filter, from, Point::End, Order::Oldest, &mut |found| {
            let matters = |first| first <= found.id;
            if found.change.replaces_all() {
                all.retain(|_, it| !matters(it.1));
            }
            for effect in &found.change.effects {
                let words = found.words_of(effect, |_| true, true);
                for target in found.targets_of(effect) {
                    match target {
                        Target::Key(key) => {
                            let name = (key.db, key.name.to_vec());
                            match (
                                all.get_mut(&name).filter(|it| matters(it.1)),
                                fields_of(&words),
                            ) {
                                (Some((.., names)), Some(fields)) => names.extend(fields),
                                (Some(_), None) => _ = all.remove(&name),
                                (None, _) => {}
                            }
                        }
                        Target::Database(db) => all.retain(|_, it| it.0.db != db || !matters(it.1)),
                        Target::AllDatabases => all.retain(|_, it| !matters(it.1)),
                        Target::Functions | Target::Definitions(_) => {}
                    }
                }
            }
            !all.is_empty()
        })?;
        let named = all.into_iter().map(|(key, (.., names))| (key, names));
        Ok(NamedFields(named.filter(|it| !it.1.is_empty()).collect()))
    }

    pub(crate) fn has(&self, key: Key<'_>) -> bool {
        self.0.contains_key(&(key.db, key.name.to_vec()))
    }

    /// Visits states like [`Past::states`]; if there are any such hashes, without the values of their other fields.
    pub(crate) fn states(
        &self,
        past: &Past,
        wanted: &[(Key<'_>, Point)],
        visit: &mut dyn FnMut(usize, State<'_>) -> bool,
    ) -> Result {
        match self.names() {
            None => past.states(wanted, visit)?,
            Some(fields) => past.states_of_fields(wanted, &fields, visit)?,
        }
        Ok(())
    }

    /// The fields of all its hashes, if it has any.
    pub(crate) fn names(&self) -> Option<HashSet<&[u8]>> {
        let fields = HashSet::from_iter(self.0.values().flatten().map(Vec::as_slice));
        (!fields.is_empty()).then_some(fields)
    }

    /// The part of a hash that is undone. `None` if that is the whole key.
    pub(crate) fn part_of(&self, state: &mut State<'_>) -> Option<Part<'_>> {
        if self.0.is_empty() {
            return None;
        }
        let (db, name) = (state.key().db, state.key().name.to_vec());
        let names = self.0.get(&(db, name.clone()))?;
        let Object::Hash(hash) = state.engine().entry(db, &name)?.resident_object()? else {
            return None;
        };
        let known = names.iter().filter(|name| hash.contains(name)).count();
        (known < hash.len()).then_some(Part { db, name, names })
    }
}

/// Some fields of a hash that also has others.
pub(crate) struct Part<'a> {
    db: usize,
    name: Vec<u8>,
    names: &'a Names,
}

impl Part<'_> {
    pub(crate) fn fingerprint(&self, state: &mut State<'_>) -> Fingerprint {
        let entry = state.engine().entry(self.db, &self.name);
        Fingerprint::of_fields(entry, self.names.iter().map(Vec::as_slice))
    }

    /// The words of `UNDO RESTORE` from its payload on.
    pub(crate) fn words(&self, state: &mut State<'_>) -> Result<Words> {
        let count = self.names.len().to_string();
        let mut words = Vec::from([Vec::new(), "FIELDS".into(), count.into()]);
        let entry = state.engine().entry(self.db, &self.name);
        let Some(Object::Hash(hash)) = entry.and_then(|it| it.resident_object()) else {
            unreachable!("a part is of a hash");
        };
        // (A clone shares its memory.)
        let hash = hash.clone();
        let values = self.names.iter().filter_map(|name| hash.get(name));
        state.check_memory_for_copies_of(values.map(|it| it.text().len() as u64).sum())?;
        for name in self.names {
            let (deadline, value) = match hash.get(name) {
                Some(value) => (hash.time(name).unwrap_or(0) as i64, value.text().to_vec()),
                None => (-1, Vec::new()),
            };
            words.extend([name.clone(), deadline.to_string().into(), value]);
        }
        Ok(words)
    }
}

/// The fields that a command writes. `None` unless it writes only fields of a hash.
fn fields_of(words: &[Cow<'_, [u8]>]) -> Option<Vec<Vec<u8>>> {
    let words = Vec::from_iter(words.iter().map(|word| &word[..]));
    let is_of_hash = words.first()?.first()?.eq_ignore_ascii_case(&b'h');
    match Reach::of(&words, words.get(1)?).extent {
        Extent::Places(fields) if is_of_hash => {
            Some(fields.iter().map(|it| it.name.to_vec()).collect())
        }
        _ => None,
    }
}
