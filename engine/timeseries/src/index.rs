//! The index of labels: one ordered set of (hash of a label with its value, key) for each database.
//!
//! So the keys with one label are neighbours, in the order in which replies have them, and a search intersects such lists by
//! leaps. It only finds candidates: the filter then decides from their labels, so equal hashes do no harm.

use alloc::boxed::Box;
use alloc::collections::{BTreeSet, BinaryHeap};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Reverse;

use reprise_base::data_type::Mover;
use reprise_keyspace::data::pace::{LOOKUP, Pace};
use reprise_keyspace::store::{Collection, Hasher, Index, Object, Table};
use reprise_value::ordered_map::OrderedMap;
use reprise_value::siphash::siphash;
use reprise_value::size_class::size_class;

use crate::filter::Filter;
use crate::labels::Labels;
use crate::series::Series;

/// The name of a key. Its postings share it.
pub(crate) type Name = Rc<[u8]>;

type Posting = (u64, Name);

/// A posting's share of the tree, whose nodes are half full.
const POSTING_BYTES: usize = 2 * size_of::<Posting>();

/// A leaf of the tree has at most this many postings.
const LEAF_POSTINGS: usize = 32;

/// Finds the series of a database by their labels. Clones are cheap.
#[derive(Clone, Default)]
pub(crate) struct LabelIndex {
    postings: OrderedMap<Posting, ()>,
    secret: (u64, u64),
    name_bytes: usize,
    /// The labels of the value that is being changed.
    changing: Labels,
}

impl LabelIndex {
    pub(crate) fn boxed(hasher: &Hasher) -> Box<dyn Index> {
        Box::new(LabelIndex {
            secret: hasher.keys(),
            ..LabelIndex::default()
        })
    }

    fn hash(&self, name: &[u8], value: &[u8]) -> u64 {
        siphash((siphash(self.secret, name), self.secret.1), value)
    }

    #[cold]
    fn relabel(&mut self, key: &[u8], old: &Labels, new: &Labels) {
        let key = Name::from(key);
        for (name, value) in old.iter() {
            (self.postings).remove(&(self.hash(name, value), Rc::clone(&key)));
        }
        for (name, value) in new.iter() {
            (self.postings).insert((self.hash(name, value), Rc::clone(&key)), ());
        }
        self.name_bytes = self.name_bytes + name_bytes(&key, new) - name_bytes(&key, old);
    }
}

fn name_bytes(key: &[u8], labels: &Labels) -> usize {
    size_class(16 + key.len()) * usize::from(!labels.is_empty())
}

impl Index for LabelIndex {
    fn follows_core_types(&self) -> bool {
        false
    }

    fn before_change(&mut self, _: &[u8], value: &Object) {
        if let Some(series) = Series::of(value) {
            self.changing = series.labels.clone();
        }
    }

    fn after_change(&mut self, key: &[u8], value: Option<&Object>, _: Option<u64>) {
        let (old, none) = (core::mem::take(&mut self.changing), Labels::default());
        let new = (value.and_then(Series::of)).map_or(&none, |series| &series.labels);
        if !new.is_clone_of(&old) {
            self.relabel(key, &old, new);
        }
    }

    fn memory(&self) -> usize {
        self.postings.len() * POSTING_BYTES + self.name_bytes
    }

    fn free_step(&mut self, budget: usize) -> bool {
        self.postings.free_step(budget / LEAF_POSTINGS)
    }

    fn defrag_key(&mut self, key: &[u8], value: Option<&Object>, mover: &mut Mover<'_>) {
        let Some(Series { labels, .. }) = value.and_then(Series::of) else {
            return;
        };
        // What all its postings are to share.
        let (copy, mut chosen) = (Name::from(key), None);
        let mut move_name = |(_, name): &mut Posting, mover: &mut Mover<'_>| match **name == *key {
            true => {
                let choose = || Rc::clone(if mover.wants(&**name) { &copy } else { name });
                *name = Rc::clone(chosen.get_or_insert_with(choose));
            }
            // A bound that is left of a posting that has gone.
            false => mover.move_slice(name),
        };
        for (name, value) in labels.iter() {
            let posting = (self.hash(name, value), Rc::clone(&copy));
            self.postings.defrag(&posting, mover, &mut move_name);
        }
    }

    fn invariants(&self, table: &Table) {
        let (mut expected, mut bytes, mut position) = (BTreeSet::new(), 0, Some(0));
        while let Some(at) = position {
            position = table.walk(at, |_, entry| {
                let labels = |value: &Object| Some(Series::of(value)?.labels.clone());
                let Some(labels) = entry.read_collection(labels).flatten() else {
                    return;
                };
                let hashes = labels.iter().map(|(name, value)| self.hash(name, value));
                expected.extend(hashes.map(|hash| (hash, Name::from(entry.key()))));
                bytes += name_bytes(entry.key(), &labels);
            });
        }
        self.postings.invariants();
        let postings = self.postings.iter().map(|(posting, ())| posting);
        assert!(
            postings.eq(&expected),
            "the index has the labels of all series"
        );
        assert_eq!(self.name_bytes, bytes);
    }
}

/// Finds the keys that may satisfy all matchers of a filter, in order; without matchers, all that have labels, in any order.
pub(crate) struct Search {
    index: LabelIndex,
    /// For each matcher, the next key of each of its values' lists.
    matchers: Vec<BinaryHeap<Reverse<(Name, u64)>>>,
    /// Without matchers: the last posting that was looked at, and the keys that were found.
    last: Option<Posting>,
    found: NameSet,
}

/// Names in order, which can be freed in steps.
#[derive(Default)]
pub(crate) struct NameSet(OrderedMap<Name, ()>);

impl NameSet {
    /// Returns whether it is new.
    pub(crate) async fn add(&mut self, name: &[u8], pace: &mut Pace) -> bool {
        pace.spend_on(LOOKUP, name).await;
        self.0.get(name).is_none() && self.0.insert(name.into(), ()).is_none()
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// Shows each name, and frees them.
    pub(crate) async fn drain(&mut self, pace: &mut Pace, mut show: impl FnMut(&[u8])) {
        for (name, ()) in self.0.iter() {
            show(name);
            pace.spend_on(2, name).await;
        }
        while !self.0.free_step(1) {
            pace.spend(LEAF_POSTINGS).await;
        }
    }
}

impl Search {
    pub(crate) async fn new(index: LabelIndex, filter: &Filter, pace: &mut Pace) -> Search {
        let (mut matchers, start) = (Vec::new(), Name::default());
        for (name, values) in filter.matchers() {
            let mut heads = BinaryHeap::new();
            for value in values {
                let from = (index.hash(name, value), Rc::clone(&start));
                heads.extend(head(index.postings.iter_from(&from), from.0));
                pace.spend(LOOKUP).await;
            }
            matchers.push(heads);
        }
        Search {
            index,
            matchers,
            last: None,
            found: NameSet::default(),
        }
    }

    pub(crate) async fn next(&mut self, pace: &mut Pace) -> Option<Name> {
        if self.matchers.is_empty() {
            return self.next_of_all(pace).await;
        }
        loop {
            let mut firsts = (self.matchers.iter()).map(|heads| Some(&heads.peek()?.0.0));
            let first = firsts.next()??;
            let (least, most) = firsts.try_fold((first, first), |(least, most), key| {
                Some((least.min(key?), most.max(key?)))
            })?;
            let (is_common, key) = (least == most, Rc::clone(most));
            for heads in &mut self.matchers {
                let is_passed = |next: &Name| *next < key || is_common && *next == key;
                while heads.peek().is_some_and(|next| is_passed(&next.0.0)) {
                    let from = (heads.pop()?.0.1, Rc::clone(&key));
                    let postings = match is_common {
                        true => self.index.postings.iter_after(&from),
                        false => self.index.postings.iter_from(&from),
                    };
                    heads.extend(head(postings, from.0));
                    pace.spend(LOOKUP).await;
                }
            }
            if is_common {
                return Some(key);
            }
        }
    }

    async fn next_of_all(&mut self, pace: &mut Pace) -> Option<Name> {
        let postings = match &self.last {
            Some(last) => self.index.postings.iter_after(last),
            None => self.index.postings.iter(),
        };
        for (posting @ (_, key), ()) in postings {
            self.last = Some(posting.clone());
            if self.found.add(key, pace).await {
                return Some(Rc::clone(key));
            }
        }
        None
    }

    /// Frees what only the search has kept of the index.
    pub(crate) async fn end(mut self, pace: &mut Pace) {
        self.found.drain(pace, |_| {}).await;
        while !self.index.free_step(LEAF_POSTINGS) {
            pace.spend(LEAF_POSTINGS).await;
        }
    }
}

/// The first of these postings, if it has this hash.
fn head<'a>(
    mut postings: impl Iterator<Item = (&'a Posting, &'a ())>,
    hash: u64,
) -> Option<Reverse<(Name, u64)>> {
    let ((found, key), ()) = postings.next()?;
    (*found == hash).then(|| Reverse((Rc::clone(key), hash)))
}
