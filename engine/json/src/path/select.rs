//! Finds the matches of a path, one segment after the other, in steps.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use super::regex::Regexes;
use super::{Path, Segment, Selector};
use crate::value::{Item, Kind, PathStep, TextBuf, Value};
use crate::work::{LimitError, Work};

/// The matches of a path in their order. A value may be among them more than once.
pub(crate) struct Matches<'a> {
    found: Vec<PathMatch<'a>>,
    /// For each value on the way to a match, its parent's entry and the step from there.
    ways: Vec<(usize, PathStep<'a>)>,
    /// Whether Redis would have found the same.
    pub is_portable: bool,
}

#[derive(Clone, Copy)]
pub(super) struct PathMatch<'a> {
    pub value: Value<'a>,
    /// The match's entry of [`Matches::ways`].
    way: usize,
}

/// The `way` of the value at which a path begins, and of all if no ways are noted.
const NO_WAY: usize = usize::MAX;

/// How far a path of single names and indexes leads.
pub(crate) struct Followed<'a> {
    pub steps: Vec<PathStep<'a>>,
    /// The value after those steps.
    pub value: Value<'a>,
    /// The rest of the path: names, and `None` for indexes.
    pub missing: Vec<Option<TextBuf>>,
    /// See [`Matches::is_portable`].
    pub is_portable: bool,
}

impl<'a> Matches<'a> {
    pub(crate) fn values(&self) -> impl ExactSizeIterator<Item = Value<'a>> {
        self.found.iter().map(|found| found.value)
    }

    /// The steps to a match, the last one first.
    pub(crate) fn way_back(&self, index: usize) -> impl Iterator<Item = PathStep<'a>> {
        let last = self.ways.get(self.found[index].way);
        core::iter::successors(last, |(parent, _)| self.ways.get(*parent)).map(|(_, step)| *step)
    }
}

impl Path {
    pub(crate) async fn matches<'a>(
        &self,
        root: Value<'a>,
        notes_ways: bool,
        work: &mut Work,
    ) -> Result<Matches<'a>, LimitError> {
        let (mut search, mut found) = (
            Search::new(self.is_as_in_redis, root, work),
            List::new(notes_ways),
        );
        search.all(&self.segments, root, &mut found).await?;
        Ok(Matches {
            found: found.found,
            ways: found.ways.unwrap_or_default(),
            is_portable: self.is_known_to_redis && !search.differs_from_redis,
        })
    }

    /// `None` unless the path is one of single names and indexes.
    pub(crate) fn follow<'a>(&self, root: Value<'a>, work: &mut Work) -> Option<Followed<'a>> {
        let (mut search, mut value) = (Search::new(self.is_as_in_redis, root, work), root);
        let (mut steps, mut missing) = (Vec::new(), Vec::new());
        for segment in &self.segments {
            let selector = segment.single()?;
            match (
                missing
                    .is_empty()
                    .then(|| search.one(selector, value))
                    .flatten(),
                selector,
            ) {
                (Some((index, item)), _) => {
                    steps.push(item.step(index));
                    value = item.value;
                }
                (None, Selector::Name(name)) => missing.push(Some(name.clone())),
                (None, _) => missing.push(None),
            }
        }
        Some(Followed {
            steps,
            value,
            missing,
            is_portable: self.is_known_to_redis && !search.differs_from_redis,
        })
    }

    /// The single names at its end, and the values from which they lead on. There are no such values if there are no such names.
    pub(crate) async fn split_names<'a>(
        &self,
        root: Value<'a>,
        work: &mut Work,
    ) -> Result<(Matches<'a>, Vec<TextBuf>), LimitError> {
        let (mut rest, mut names, mut descends) = (&self.segments[..], Vec::new(), false);
        while let [others @ .., last] = rest
            && let [Selector::Name(name)] = &last.selectors[..]
            && !descends
        {
            names.push(name.clone());
            (rest, descends) = (others, last.is_descendant);
        }
        names.reverse();
        let (mut search, mut starts) = (
            Search::new(self.is_as_in_redis, root, work),
            List::new(true),
        );
        if !names.is_empty() {
            search.all(rest, root, &mut starts).await?;
        }
        if descends {
            for start in core::mem::take(&mut starts.found) {
                starts.found.push(start);
                search.select_within(&[], start, &mut starts).await?;
            }
        }
        let starts = Matches {
            found: starts.found,
            ways: starts.ways.unwrap_or_default(),
            is_portable: self.is_known_to_redis && !search.differs_from_redis,
        };
        Ok((starts, names))
    }

    /// Whether a match can be within another.
    pub(crate) fn descends(&self) -> bool {
        self.segments.iter().any(|segment| segment.is_descendant)
    }
}

/// Matches that are being collected.
pub(super) struct List<'a> {
    pub found: Vec<PathMatch<'a>>,
    ways: Option<Vec<(usize, PathStep<'a>)>>,
}

impl<'a> List<'a> {
    pub(super) fn new(notes_ways: bool) -> List<'a> {
        List {
            found: Vec::new(),
            ways: notes_ways.then(Vec::new),
        }
    }

    /// Notes the way to an item of `parent`.
    fn reach(&mut self, parent: PathMatch<'a>, index: usize, item: Item<'a>) -> PathMatch<'a> {
        let way = self.ways.as_mut().map_or(NO_WAY, |ways| {
            ways.push((parent.way, item.step(index)));
            ways.len() - 1
        });
        let value = item.value;
        PathMatch { value, way }
    }

    fn push(&mut self, parent: PathMatch<'a>, index: usize, item: Item<'a>) {
        let found = self.reach(parent, index, item);
        self.found.push(found);
    }

    fn len(&self) -> usize {
        self.found
            .len()
            .max(self.ways.as_ref().map_or(0, Vec::len) / 2)
    }
}

/// The evaluation of a path on a document.
pub(super) struct Search<'a, 'w> {
    pub root: Value<'a>,
    pub work: &'w mut Work,
    pub regexes: Regexes,
    is_as_in_redis: bool,
    differs_from_redis: bool,
}

impl<'a, 'w> Search<'a, 'w> {
    pub(super) fn new(is_as_in_redis: bool, root: Value<'a>, work: &'w mut Work) -> Search<'a, 'w> {
        Search {
            root,
            work,
            regexes: Regexes::default(),
            is_as_in_redis,
            differs_from_redis: false,
        }
    }

    /// To be asked only where the RFC and Redis come to different results.
    pub(super) fn is_as_in_redis(&mut self) -> bool {
        self.differs_from_redis |= !self.is_as_in_redis;
        self.is_as_in_redis
    }

    /// For a path that is not portable in any case.
    pub(super) fn has_meaning_of_redis(&self) -> bool {
        self.is_as_in_redis
    }

    /// Leaves the matches of segments in an empty list.
    pub(super) async fn all(
        &mut self,
        segments: &[Segment],
        value: Value<'a>,
        list: &mut List<'a>,
    ) -> Result<(), LimitError> {
        list.found.push(PathMatch { value, way: NO_WAY });
        for segment in segments {
            for start in core::mem::take(&mut list.found) {
                self.select(&segment.selectors, start, list).await?;
                if segment.is_descendant && start.value.is_container() {
                    self.select_within(&segment.selectors, start, list).await?;
                }
            }
            if list.found.is_empty() {
                break;
            }
        }
        Ok(())
    }

    /// The item of a value for a name or an index.
    pub(super) fn one(
        &mut self,
        selector: &Selector,
        value: Value<'a>,
    ) -> Option<(usize, Item<'a>)> {
        value.follow(match *selector {
            Selector::Name(ref name) => PathStep::Name(name.text()),
            Selector::Index(index @ 0..) => PathStep::Index(index.try_into().ok()?),
            Selector::Index(from_end) if value.kind() == Kind::Array => match value.len() as i64 {
                len if len + from_end >= 0 => PathStep::Index((len + from_end) as usize),
                1.. if self.is_as_in_redis() => PathStep::Index(0),
                _ => return None,
            },
            _ => return None,
        })
    }

    /// Applies selectors to all arrays and objects within a value, in the order of the text. Without any, it selects
    /// these arrays and objects themselves.
    async fn select_within(
        &mut self,
        selectors: &[Selector],
        start: PathMatch<'a>,
        list: &mut List<'a>,
    ) -> Result<(), LimitError> {
        let mut open = vec![(start, start.value.items().enumerate())];
        while let Some((parent, items)) = open.last_mut() {
            match items.next() {
                Some((index, item)) if item.value.is_container() => {
                    let inner = list.reach(*parent, index, item);
                    if selectors.is_empty() {
                        list.found.push(inner);
                        self.work.hold(list.len())?;
                    }
                    self.select(selectors, inner, list).await?;
                    open.push((inner, inner.value.items().enumerate()));
                }
                Some(_) => {}
                None => _ = open.pop(),
            }
            self.work.spend(1).await?;
        }
        Ok(())
    }

    async fn select(
        &mut self,
        selectors: &[Selector],
        parent: PathMatch<'a>,
        list: &mut List<'a>,
    ) -> Result<(), LimitError> {
        let value = parent.value;
        if !value.is_container() {
            return self.work.spend(1).await;
        }
        for selector in selectors {
            match *selector {
                Selector::Name(_) | Selector::Index(_) => {
                    if let Some((index, item)) = self.one(selector, value) {
                        list.push(parent, index, item);
                    }
                }
                Selector::Slice { start, end, step } if value.kind() == Kind::Array => {
                    self.slice((start, end, step), parent, list).await?;
                }
                Selector::Slice { .. } => {}
                Selector::Wildcard => {
                    for (index, item) in value.items().enumerate() {
                        list.push(parent, index, item);
                        self.count(1, list).await?;
                    }
                }
                Selector::Filter(ref test) => {
                    for (index, item) in value.items().enumerate() {
                        if Box::pin(self.holds(test, item.value)).await? {
                            list.push(parent, index, item);
                        }
                        self.count(2, list).await?;
                    }
                }
            }
            self.count(selector.units(value), list).await?;
        }
        Ok(())
    }

    async fn slice(
        &mut self,
        (start, end, step): (Option<i64>, Option<i64>, i64),
        parent: PathMatch<'a>,
        list: &mut List<'a>,
    ) -> Result<(), LimitError> {
        let (array, len) = (parent.value, parent.value.len() as i64);
        // Backwards, −1 is the end that is before the first element.
        let (low, high) = if step < 0 { (-1, len - 1) } else { (0, len) };
        let bound = |given: Option<i64>, default| {
            given.map_or(default, |it| {
                if it < 0 { len + it } else { it }.clamp(low, high)
            })
        };
        let (first, last) = if step < 0 { (high, low) } else { (low, high) };
        let (mut index, end) = (bound(start, first), bound(end, last));
        let mut in_order = (step == 1).then(|| array.items_from(index as usize));
        while step > 0 && index < end || step < 0 && index > end {
            let (item, units) = match &mut in_order {
                Some(items) => (items.next(), 1),
                None => (array.item(index as usize), array.lookup_units()),
            };
            list.push(
                parent,
                index as usize,
                item.expect("the bounds are within the array"),
            );
            self.count(units, list).await?;
            index = index.saturating_add(step);
        }
        Ok(())
    }

    #[inline]
    async fn count(&mut self, units: usize, list: &List<'a>) -> Result<(), LimitError> {
        self.work.hold(list.len())?;
        self.work.spend(units).await
    }
}

impl Selector {
    /// The work of applying it to a value, besides that for each item.
    pub(super) fn units(&self, value: Value<'_>) -> usize {
        /// A long name is hashed or compared.
        const NAME_BYTES_PER_UNIT: usize = 16;
        match self {
            Selector::Name(name) => value.lookup_units() + name.text().size() / NAME_BYTES_PER_UNIT,
            Selector::Index(_) | Selector::Slice { .. } => value.lookup_units(),
            Selector::Wildcard | Selector::Filter(_) => 1,
        }
    }
}
