//! What keys, functions and definitions were at a point.

use super::keys::Shares;
use super::scratch::{ChangePhase, Stretch};
use super::selection::{Selection, end_of};
use super::thin::Fields;
use super::{Error, Key, Past, Point, SpanPosition};
use reprise_engine::snapshot::preview::Preview;
use reprise_engine::store::ItemMeta;
use reprise_engine::{Engine, Now};
use std::collections::{BTreeMap, HashMap, HashSet};

/// A value that is written out is in memory this many more times at once. Below `SMALL_BYTES` that is not worth measuring.
const COPIES: u64 = 3;
const SMALL_BYTES: u64 = 64 << 10;

/// A key at a point. One that is past its deadline exists until its deletion was recorded.
pub struct State<'a> {
    pub(super) past: &'a Past,
    pub(super) engine: &'a mut Engine,
    pub(super) key: Key<'a>,
    pub(super) now: Now,
}

/// What is not in keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Definitions {
    /// The code of the libraries of functions, by their names.
    pub libraries: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The commands that make the indexes, with their aliases and the like; each with its database.
    pub indexes: Vec<(usize, Vec<Vec<u8>>)>,
}

impl State<'_> {
    /// Which key it is.
    pub fn key(&self) -> Key<'_> {
        self.key
    }

    /// Whether there is such a key.
    #[cfg(test)]
    pub(crate) fn exists(&self) -> bool {
        self.kind().is_some()
    }

    /// What TYPE replies.
    pub fn kind(&self) -> Option<&'static str> {
        Some(self.engine.entry(self.key.db, self.key.name)?.type_name())
    }

    /// Checks that memory is left for some copies of its value, such as a [dump](State::dump) or a reply needs.
    ///
    /// # Errors
    /// It is not.
    pub fn check_memory_for_copies(&self) -> Result<(), Error> {
        let entry = self.engine.entry(self.key.db, self.key.name);
        self.check_memory_for_copies_of(entry.map_or(0, |it| it.memory() as u64))
    }

    /// Checks that memory is left for some copies of a part of the value, which has `bytes` bytes.
    ///
    /// # Errors
    /// It is not.
    pub fn check_memory_for_copies_of(&self, bytes: u64) -> Result<(), Error> {
        match bytes < SMALL_BYTES {
            true => Ok(()),
            false => self.past.check_memory(COPIES * bytes),
        }
    }

    /// The key's value for RESTORE, as MIGRATE sends it: a time series keeps its rules.
    pub fn dump(&self) -> Option<Vec<u8>> {
        self.engine.payload(self.key.db, self.key.name)
    }

    /// What memcached keeps with it.
    pub fn item(&self) -> Option<ItemMeta> {
        self.engine.entry(self.key.db, self.key.name)?.item()
    }

    /// The keys that a compaction rule links it to.
    pub fn links(&self) -> Vec<Vec<u8>> {
        self.engine.linked_keys(self.key.db, self.key.name)
    }

    /// The beginning of its value.
    pub fn preview(&self) -> Option<Preview> {
        self.engine.preview(self.key.db, self.key.name)
    }

    /// An engine in which this key is as it was, to be [inspected](Engine::inspect). It must not be changed.
    pub fn engine(&mut self) -> &mut Engine {
        self.engine
    }

    /// A time at which the key was so: not before its last change, and not after the point.
    pub fn now(&self) -> Now {
        self.now
    }
}

impl Past {
    /// Visits keys, each at its own point, with their indexes in `wanted`. Those of one name come in the order of their points.
    /// Memory is bounded: if the values are large together, the files are read several times.
    ///
    /// # Errors
    /// A point is not in the recording, or its data is not. Some keys may have been visited.
    pub fn states(
        &self,
        wanted: &[(Key<'_>, Point)],
        visit: &mut dyn FnMut(usize, State<'_>) -> bool,
    ) -> Result<(), Error> {
        self.visit_states(wanted, None, visit)
    }

    /// Like `states`, in less memory: of a hash only these fields are sure to have their values, and a value of another type
    /// may be wrong if it was made from those of a hash.
    ///
    /// # Errors
    /// As for [`Past::states`].
    pub fn states_of_fields(
        &self,
        wanted: &[(Key<'_>, Point)],
        fields: &HashSet<&[u8]>,
        visit: &mut dyn FnMut(usize, State<'_>) -> bool,
    ) -> Result<(), Error> {
        self.visit_states(wanted, Some(Fields(fields)), visit)
    }

    fn visit_states(
        &self,
        wanted: &[(Key<'_>, Point)],
        fields: Option<Fields<'_>>,
        visit: &mut dyn FnMut(usize, State<'_>) -> bool,
    ) -> Result<(), Error> {
        let (mut places, mut at_times) = (Vec::with_capacity(wanted.len()), HashMap::new());
        for (index, (_, point)) in wanted.iter().enumerate() {
            // (A time has to be looked for in the changes.)
            let place = match point {
                Point::Time(unix_us) => match at_times.get(unix_us) {
                    Some(place) => *place,
                    None => *at_times
                        .entry(*unix_us)
                        .or_insert(self.locate_data(*point)?),
                },
                _ => self.locate_data(*point)?,
            };
            places.push((place, index));
        }
        places.sort_unstable();
        let mut rest = &places[..];
        while let Some((first, _)) = rest.first() {
            // One snapshot serves until the data is replaced, or the file has another.
            let span = &self.spans[first.span];
            let next = span.replacements(self)?.chain(span.snapshots());
            let after = next
                .filter(|it| *it > first.after)
                .min()
                .unwrap_or(u64::MAX);
            let end = SpanPosition { after, ..*first };
            let group;
            (group, rest) = rest.split_at(rest.partition_point(|(place, _)| *place < end).max(1));
            let mut stretch = self.stretch(*first, group[group.len() - 1].0.after)?;
            let requests = group
                .iter()
                .map(|(place, index)| (place.after, *index, wanted[*index].0));
            if !states_in_shares(&mut stretch, &Vec::from_iter(requests), fields, visit)? {
                break;
            }
        }
        Ok(())
    }

    /// The functions and the definitions of indexes at a point.
    ///
    /// # Errors
    /// The point is not in the recording, or its data is not.
    pub fn definitions(&self, at: Point) -> Result<Definitions, Error> {
        let place = self.locate_data(at)?;
        let mut selection = Selection::default();
        selection.has_definitions = true;
        let engine = (self.stretch(place, place.after)?).play(selection, &mut |_, _, _| true)?;
        Ok(
            engine.map_or_else(Definitions::default, |engine| Definitions {
                libraries: engine.libraries_by_name(),
                indexes: engine.index_commands(),
            }),
        )
    }

    /// The snapshot for a place, and the changes up to one that is there or later.
    pub(super) fn stretch(&self, first: SpanPosition, last: u64) -> Result<Stretch<'_>, Error> {
        let span = &self.spans[first.span];
        let base = span.base(self, first.after)?;
        match base.snapshot().after > first.after {
            true => Err(span.no_values()),
            false => Stretch::new(self, span, base, last),
        }
    }

    /// Where the data of a point is best found.
    pub(super) fn locate_data(&self, point: Point) -> Result<SpanPosition, Error> {
        let mut place = self.locate(point)?;
        // A server that has not loaded its files yet has the data of the one before it.
        while self.is_before_loading(place)? {
            place = match (place.span.checked_sub(1), point) {
                (Some(span), _) => self.end_of(span)?,
                (None, Point::Start | Point::Time(_)) if self.spans[0].count(self)? > 0 => {
                    SpanPosition { span: 0, after: 1 }
                }
                (None, _) => break,
            };
        }
        let span = &self.spans[place.span];
        let next = self.spans.get(place.span + 1);
        let is_handed_over = next.is_some_and(|next| span.leads_to(next) && next.has_values());
        if is_handed_over && place == self.end_of(place.span)? {
            (place.span, place.after) = (place.span + 1, 0);
        }
        Ok(place)
    }

    fn is_before_loading(&self, place: SpanPosition) -> Result<bool, Error> {
        let span = &self.spans[place.span];
        if place.after > 0 || !span.has_inputs() {
            return Ok(false);
        }
        let is_void =
            span.is_indexed() && span.snapshots().next().is_none() && span.count(self)? == 0;
        Ok(is_void && span.successor.is_none() || span.replacements(self)?.next() == Some(1))
    }
}

/// A wanted state: the number of changes before it, its index among the caller's, and its key.
type Request<'a> = (u64, usize, Key<'a>);

/// The requests are in order. False if the visitor has stopped.
fn states_in_shares(
    stretch: &mut Stretch<'_>,
    requests: &[Request<'_>],
    fields: Option<Fields<'_>>,
    visit: &mut dyn FnMut(usize, State<'_>) -> bool,
) -> Result<bool, Error> {
    if requests.iter().all(|it| it.2.name == requests[0].2.name) {
        return states(stretch, requests, fields, visit);
    }
    for share in Shares::of(stretch, &select(requests))? {
        let own = requests.iter().filter(|(_, _, key)| share.has(key.name));
        if !states(stretch, &Vec::from_iter(own.copied()), fields, visit)? {
            return Ok(false);
        }
    }
    Ok(true)
}

fn select<'a>(requests: &[Request<'_>]) -> Selection<'a> {
    let mut selection = Selection::default();
    for (after, _, key) in requests.iter().rev() {
        selection.add(key.name, end_of(*after));
    }
    selection
}

fn states(
    stretch: &mut Stretch<'_>,
    requests: &[Request<'_>],
    fields: Option<Fields<'_>>,
    visit: &mut dyn FnMut(usize, State<'_>) -> bool,
) -> Result<bool, Error> {
    let mut selection = select(requests);
    selection.fields = fields;
    let (past, span, mut rest) = (stretch.past, stretch.span, requests.iter().peekable());
    let mut now = span.header.now;
    let mut answer = |before: u64, engine: &mut Engine, now| {
        let mut due = std::iter::from_fn(|| rest.next_if(|(after, ..)| *after < before));
        due.all(|&(_, index, key)| {
            visit(
                index,
                State {
                    past,
                    engine,
                    key,
                    now,
                },
            )
        })
    };
    let engine = stretch.play(selection, &mut |step, found, engine| match step {
        ChangePhase::Before => answer(found.id.change, engine, now),
        ChangePhase::Effect(..) => true,
        ChangePhase::After => {
            now = span.time(found.change.unix_us);
            true
        }
    })?;
    Ok(engine.is_some_and(|mut engine| answer(u64::MAX, &mut engine, now)))
}
