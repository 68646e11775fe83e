//! The changes of some keys, with the beginnings of their values before and after each.

use super::changes::{Search, any_target};
use super::scratch::{ChangePhase, Stretch};
use super::selection::{Selection, end_of};
use super::snapshot::Piece;
use super::span::Span;
use super::{Error, Filter, Key, Keys, Order, Past, Point, RecordedChange, SpanPosition, Target};
use crate::footprint::Footprint;
use reprise_engine::Engine;
use reprise_engine::snapshot::preview::Preview;
use std::collections::BTreeMap;

/// What a key holds: `None` if that is not known, `Some(None)` if there is no such key.
type Value = Option<Option<Preview>>;

/// What a change has done to a key.
pub(crate) struct Difference {
    pub name: Vec<u8>,
    pub was: Value,
    pub now: Value,
}

type Visitor<'a> = &'a mut dyn FnMut(&RecordedChange<'_>, &[Difference]) -> bool;

/// Follows some keys of one database.
struct Trace<'a> {
    past: &'a Past,
    filter: &'a Filter,
    keys: &'a Keys,
    db: usize,
    search: Search<'a>,
    visit: Visitor<'a>,
}

impl Past {
    /// Like [`Past::changes`], for a filter with a database. If it has keys, a change comes with what it has done to them, as
    /// far as that is known, and a flush that has met none of them is left out.
    pub(crate) fn trace(
        &self,
        filter: &Filter,
        from: Point,
        to: Point,
        visit: Visitor<'_>,
    ) -> Result<(), Error> {
        let (Some(keys), Some(db)) = (&filter.keys, filter.db) else {
            return self.changes(filter, from, to, Order::Oldest, &mut |it| visit(it, &[]));
        };
        let (past, search, from, to) = (
            self,
            Search::new(filter),
            self.find(from)?.0,
            self.find(to)?.0,
        );
        let start = self.id(from);
        let visit = &mut |found: &RecordedChange<'_>, differences: &[Difference]| {
            found.id <= start || visit(found, differences)
        };
        let mut trace = Trace {
            past,
            filter,
            keys,
            db,
            search,
            visit,
        };
        for at in from.span..=to.span {
            let Some(count) = self.tolerate(self.spans[at].count(self))? else {
                continue;
            };
            let last = if at == to.span {
                to.after.min(count)
            } else {
                count
            };
            if !trace.span(at, last)? {
                break;
            }
        }
        Ok(())
    }

    /// Whether a key with exactly this name is ever in the recording.
    pub(crate) fn has_key(&self, key: Key<'_>) -> Result<bool, Error> {
        let filter = Filter {
            keys: Some(Keys::Names([key.name.into()].into())),
            ..Filter::default()
        };
        let mut is_there = false;
        self.changes(
            &filter,
            Point::Start,
            Point::End,
            Order::Newest,
            &mut |found| {
                is_there = found.targets().contains(&Target::Key(key));
                !is_there
            },
        )?;
        let mut selection = Selection::default();
        selection.add(key.name, end_of(0));
        for span in &self.spans {
            for after in span
                .snapshots()
                .take_while(|_| !is_there)
                .collect::<Vec<_>>()
            {
                let searched = span.base(self, after).and_then(|mut base| {
                    let may_have =
                        |filter: &mut dyn FnMut() -> Vec<u8>| selection.may_be_in(false, filter);
                    base.visit((self, span), &may_have, &mut |piece| {
                        is_there |= matches!(piece, Piece::Key(found) if found == key);
                        Ok(false)
                    })
                });
                self.tolerate(searched)?;
            }
        }
        Ok(is_there)
    }
}

/// Each method returns false if the visitor has stopped.
impl Trace<'_> {
    /// The changes of a span, up to the one with this number.
    fn span(&mut self, at: usize, last: u64) -> Result<bool, Error> {
        let span = &self.past.spans[at];
        let replacements = Vec::from_iter(span.replacements(self.past)?);
        // From each of these on, another snapshot serves.
        let mut bounds = Vec::from_iter(span.snapshots().chain(replacements.iter().copied()));
        bounds.extend([0, last]);
        bounds.retain(|bound| *bound <= last);
        bounds.sort_unstable();
        bounds.dedup();
        for (&from, &to) in bounds.iter().zip(&bounds[1..]) {
            let is_replaced = replacements.contains(&to);
            if !self.between(span, from, to - u64::from(is_replaced))?
                || is_replaced
                    && !self.replacement(SpanPosition {
                        span: at,
                        after: to,
                    })?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The changes after `from`, up to `to`.
    fn between(&mut self, span: &Span, from: u64, to: u64) -> Result<bool, Error> {
        let past = self.past;
        // A snapshot that the file lacks is made only if it is needed.
        let is_needed = span.snapshots().any(|it| it == from)
            || !(self.search).run(past, span, from + 1..to + 1, Order::Oldest, &mut |_| false)?;
        if from == to || !is_needed {
            return Ok(true);
        }
        let stretch = span
            .base(past, from)
            .and_then(|base| Stretch::new(past, span, base, to));
        let Some(mut stretch) = past.tolerate(stretch)? else {
            return self.without_values(span, from, to);
        };
        let mut shown = stretch.base.snapshot().after.max(from);
        if !self.without_values(span, from, shown)? {
            return Ok(false);
        }
        match past.tolerate(self.with_values(&mut stretch, to, &mut shown))? {
            Some(goes_on) => Ok(goes_on),
            None => self.without_values(span, shown, to),
        }
    }

    fn without_values(&mut self, span: &Span, from: u64, to: u64) -> Result<bool, Error> {
        let visit = &mut |found: &RecordedChange<'_>| (self.visit)(found, &[]);
        (self.search).run(self.past, span, from + 1..to + 1, Order::Oldest, visit)
    }

    /// `shown` is the last change that was dealt with.
    fn with_values(
        &mut self,
        stretch: &mut Stretch<'_>,
        to: u64,
        shown: &mut u64,
    ) -> Result<bool, Error> {
        let keys = self.keys;
        let selection = match keys.names() {
            None => Selection::of_group(keys, |_| true, end_of(to)),
            Some(names) => {
                let mut selection = Selection::default();
                names
                    .iter()
                    .for_each(|name| _ = selection.add(name, end_of(to)));
                selection
            }
        };
        let mut before = BTreeMap::new();
        let engine = stretch.play(selection, &mut |step, found, engine| {
            let is_within = matches!(step, ChangePhase::Effect(..));
            if is_within || found.id.change <= *shown || !self.filter.has_origin(found.change) {
                return true;
            }
            let candidates = self.candidates(found, engine);
            if step == ChangePhase::Before {
                let value = |name: &Vec<u8>| (name.clone(), engine.preview(self.db, name));
                before = candidates.keys().map(value).collect();
                return true;
            }
            *shown = found.id.change;
            let mut names = BTreeMap::from_iter(before.keys().map(|name| (name.clone(), false)));
            names.extend(candidates);
            let differences = Vec::from_iter(names.into_iter().filter_map(|(name, is_named)| {
                let now = Some(engine.preview(self.db, &name));
                let was = Some(before.remove(&name).flatten());
                (is_named || was != now).then_some(Difference { name, was, now })
            }));
            differences.is_empty() || (self.visit)(found, &differences)
        })?;
        Ok(engine.is_some())
    }

    /// The wanted keys that a change may change, and whether it names each.
    fn candidates(&self, found: &RecordedChange<'_>, engine: &Engine) -> BTreeMap<Vec<u8>, bool> {
        let (mut names, mut takes_all) = (BTreeMap::new(), false);
        for effect in &found.change.effects {
            any_target(&Footprint::of(effect, false), |target| {
                match target {
                    Target::Key(key) if key.db == self.db => {
                        for other in engine.linked_keys(key.db, key.name) {
                            names.entry(other).or_insert(false);
                        }
                        names.insert(key.name.to_vec(), true);
                    }
                    _ => takes_all |= self.filter.has_target(target),
                }
                false
            });
        }
        if takes_all {
            for (_, name) in engine.all_keys().into_iter().filter(|it| it.0 == self.db) {
                names.entry(name).or_insert(false);
            }
        }
        names.retain(|name, _| self.keys.has(name));
        names
    }

    /// The change that has replaced all data.
    fn replacement(&mut self, place: SpanPosition) -> Result<bool, Error> {
        let (past, span) = (self.past, &self.past.spans[place.span]);
        let mut differences = Vec::new();
        let names = self.keys.names().filter(|_| !span.is_masked());
        for name in names.iter().flatten() {
            let was = match place.after == 1 && span.has_inputs() {
                true => Some(None),
                false => self.value(
                    name,
                    SpanPosition {
                        after: place.after - 1,
                        ..place
                    },
                )?,
            };
            let now = match self.loaded(place)? {
                Some(loaded) => self.value(name, loaded)?,
                None => None,
            };
            if (&was, &now) != (&Some(None), &Some(None)) {
                differences.push(Difference {
                    name: name.to_vec(),
                    was,
                    now,
                });
            }
        }
        if names.is_some() && differences.is_empty() {
            return Ok(true);
        }
        let visit = &mut |found: &RecordedChange<'_>| (self.visit)(found, &differences);
        (self.search).run(
            past,
            span,
            place.after..place.after + 1,
            Order::Oldest,
            visit,
        )
    }

    /// The first place with a snapshot of the data that a change has loaded.
    fn loaded(&self, place: SpanPosition) -> Result<Option<SpanPosition>, Error> {
        let (past, span) = (self.past, &self.past.spans[place.span]);
        if !span.is_indexed() {
            let base = past.tolerate(span.base(past, place.after))?;
            return Ok(base.map(|it| SpanPosition {
                after: it.snapshot().after,
                ..place
            }));
        }
        let replaced = span.replacements(past)?.find(|it| *it > place.after);
        let is_of_it = |after: &u64| (place.after..replaced.unwrap_or(u64::MAX)).contains(after);
        let own = span
            .snapshots()
            .find(is_of_it)
            .map(|after| SpanPosition { after, ..place });
        let is_continued = replaced.is_none() && span.handover().is_some();
        Ok(own.or(is_continued.then_some(SpanPosition {
            span: place.span + 1,
            after: 0,
        })))
    }

    fn value(&self, name: &[u8], place: SpanPosition) -> Result<Value, Error> {
        let mut selection = Selection::default();
        selection.add(name, end_of(place.after));
        let stretch = self.past.stretch(place, place.after);
        let engine = stretch.and_then(|mut it| it.play(selection, &mut |_, _, _| true));
        let engine = self.past.tolerate(engine)?.flatten();
        Ok(engine.map(|engine| engine.preview(self.db, name)))
    }
}
