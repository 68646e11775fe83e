//! Lets a [long read](super::long) look up keys that its request does not name, as they were when it began.
//!
//! Its task has no access to the store. It asks for a batch, ends its step, and finds the answers in a later one.

use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::RefCell;

use smallvec::SmallVec;

use super::context::Data;
use super::pace::{BYTES_PER_UNIT, LOOKUP, Pace};
use crate::store::{Found, Key, KeyPattern, OldValues};

/// So many keys are prefetched together.
const PREFETCHED: usize = 16;

/// Shared by a task and the executor.
pub(crate) struct Lookups {
    old: Rc<RefCell<OldValues>>,
    /// Names of keys, each with the index of its pattern.
    asked: RefCell<VecDeque<(Vec<u8>, usize)>>,
    answers: RefCell<VecDeque<Found>>,
}

impl Lookups {
    /// For the keys of these patterns, as they are now.
    pub fn begin(d: &mut Data<'_>, patterns: Vec<KeyPattern>) -> Rc<Lookups> {
        let old = OldValues::new(d.db, d.due_before(), patterns);
        Rc::new(Lookups {
            old: d.keyspace.store.keep_old_values(old),
            asked: RefCell::default(),
            answers: RefCell::default(),
        })
    }

    /// How many elements make a batch, if each is looked up so often.
    pub fn batch(pace: &Pace, lookups: usize) -> usize {
        (pace.step() / (2 * LOOKUP * lookups.max(1))).max(1)
    }

    /// Asks what the pattern with this index finds for an element.
    pub fn ask(&self, pattern: usize, element: &[u8]) {
        let KeyPattern { before, after, .. } = &self.old.borrow().patterns[pattern];
        let name = [before, element, after].concat();
        self.asked.borrow_mut().push_back((name, pattern));
    }

    /// The answer to the oldest question.
    pub async fn next(&self, pace: &mut Pace) -> Found {
        loop {
            let answer = self.answers.borrow_mut().pop_front();
            match answer {
                Some(found) => return found,
                None => pace.end_step().await,
            }
        }
    }

    /// Frees what was remembered.
    pub async fn end(&self, pace: &mut Pace) {
        while !self.old.borrow_mut().forget_some(PREFETCHED) {
            pace.spend(PREFETCHED * LOOKUP).await;
        }
    }

    /// Answers questions for about `units`. Hits, misses and uses of the keys are counted.
    pub fn answer(&self, d: &mut Data<'_>, units: usize) {
        let (old, mut asked, mut spent) = (self.old.borrow(), self.asked.borrow_mut(), 0);
        d.db = old.db;
        while spent <= units && !asked.is_empty() {
            let count = asked.len().min(PREFETCHED);
            let part: SmallVec<[_; PREFETCHED]> = asked.drain(..count).collect();
            let keys: SmallVec<[_; PREFETCHED]> =
                part.iter().map(|(name, _)| d.key(name)).collect();
            d.prefetch(&keys);
            for (key, (_, pattern)) in keys.into_iter().zip(&part) {
                let found = find(d, &old, key, *pattern);
                match found {
                    Some(_) => d.stats.hits += 1,
                    None => d.stats.misses += 1,
                }
                let found = found.flatten();
                spent += LOOKUP + found.as_ref().map_or(0, |text| text.len()) / BYTES_PER_UNIT;
                self.answers.borrow_mut().push_back(found);
            }
        }
    }
}

/// What a pattern finds in a key; `None` if that did not exist.
fn find(d: &mut Data<'_>, old: &OldValues, key: Key<'_>, pattern: usize) -> Option<Found> {
    if let Some(settled) = old.settled(key.bytes) {
        return Some(settled?[pattern].clone());
    }
    let store = &d.keyspace.store;
    let place = (store.find(d.db, key)).filter(|place| old.shows(store.entry(d.db, *place)))?;
    d.used(place);
    Some(old.patterns[pattern].find(d.value(place), old.due_before))
}
