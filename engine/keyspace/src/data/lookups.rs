//! Lets a [long command](super::long) look up keys that its request does not name, as they were when it began.
//!
//! Its task has no access to the store. It asks for a batch, ends its step, and finds the answers in a later one.

use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::{Cell, RefCell};

use smallvec::SmallVec;

use super::context::Data;
use super::pace::{BYTES_PER_UNIT, LOOKUP, Pace};
use crate::store::{Key, KeyPattern, OldValues, PatternValue};

/// This many keys are prefetched together.
const PREFETCHED: usize = 16;

/// Shared by a task and the executor.
pub struct Lookups {
    old: Rc<RefCell<OldValues>>,
    /// Names of keys, each with the index of its pattern.
    asked: RefCell<VecDeque<(Vec<u8>, usize)>>,
    answers: RefCell<VecDeque<PatternValue>>,
    /// The earliest time at which a key that was met, or one of its fields, expires; in Unix milliseconds.
    first_deadline: Cell<u64>,
}

impl Lookups {
    /// For the keys of these patterns, as they are now.
    pub fn begin(d: &mut Data<'_>, patterns: Vec<KeyPattern>) -> Rc<Lookups> {
        let old = OldValues::new(d.db, d.due_before(), patterns);
        Rc::new(Lookups {
            old: d.keyspace.store.keep_old_values(old),
            asked: RefCell::default(),
            answers: RefCell::default(),
            first_deadline: Cell::new(u64::MAX),
        })
    }

    /// Whether one of the patterns can name this key.
    pub fn may_ask_for(&self, key: &[u8]) -> bool {
        self.old.borrow().matches(key)
    }

    /// Whether the running command would get the same answers, and so would whoever repeats it from the journal. They
    /// would not if a key has expired: its deletion has to be journalled first.
    pub(crate) fn are_current(&self, d: &Data<'_>) -> bool {
        self.old.borrow().are_current_in(d.db)
            && self.first_deadline.get() >= d.due_before().max(self.old.borrow().due_before)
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
    pub async fn next(&self, pace: &mut Pace) -> PatternValue {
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
            let part: SmallVec<_, PREFETCHED> = asked.drain(..count).collect();
            let keys: SmallVec<_, PREFETCHED> = part.iter().map(|(name, _)| d.key(name)).collect();
            d.prefetch(&keys);
            for (key, (_, pattern)) in keys.into_iter().zip(&part) {
                let found = self.find(d, &old, key, *pattern);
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

    /// What a pattern finds in a key; `None` if that did not exist.
    fn find(
        &self,
        d: &mut Data<'_>,
        old: &OldValues,
        key: Key<'_>,
        pattern: usize,
    ) -> Option<PatternValue> {
        if let Some(settled) = old.settled(key.bytes, pattern) {
            return settled;
        }
        let (place, entry) = d.keyspace.store.find_entry(d.db, key)?;
        let deadlines = [entry.deadline(), entry.next_time()].into_iter().flatten();
        self.first_deadline
            .update(|first| deadlines.fold(first, u64::min));
        if !old.shows(entry) {
            return None;
        }
        d.used(place);
        Some(old.patterns[pattern].find(d.value(place), old.due_before))
    }
}
