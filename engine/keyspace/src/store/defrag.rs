//! A pass of defragmentation over all databases, in steps: see [`Mover`].
//!
//! It moves entries, the buckets of the table, strings, hashes, lists, sets, sorted sets, and the indexes of expiry.
//! Like SCAN it keeps only a position, so keys that change meanwhile may be missed, or visited twice.

use alloc::boxed::Box;
use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::ops::Bound;

use super::Store;
use crate::value::mover::Mover;

/// So many neighbours in an index of expiry are moved together: those of a dozen nodes.
const TIMES_PER_STEP: usize = 128;

/// Where a pass is.
#[derive(Debug, Default)]
pub struct Pass {
    db: usize,
    stage: Stage,
    /// Keys whose values take more than one step, and where the next begins.
    large: VecDeque<(Box<[u8]>, usize)>,
    /// Keys of which something was moved, and others.
    pub key_hits: u64,
    /// Keys of which no block was moved.
    pub key_misses: u64,
}

#[derive(Clone, Copy, Debug)]
enum Stage {
    /// The table, from this position on.
    Keys(u64),
    /// The expiry of keys, and that of fields.
    Deadlines(Bound<(u64, u64)>),
    FieldTimes(Bound<(u64, u64)>),
}

impl Default for Stage {
    fn default() -> Stage {
        Stage::Keys(0)
    }
}

impl Store {
    /// Goes on with a pass for a bucket of keys, or a part of a large value or of an index. Returns true at its end;
    /// the next step then begins another.
    pub fn defrag_step(&mut self, pass: &mut Pass, mover: &mut Mover<'_>) -> bool {
        if pass.db >= self.databases.len() {
            pass.db = 0;
            return true;
        }
        let database = &mut self.databases[pass.db];
        if let Some((key, from)) = pass.large.pop_front() {
            let place = database.table.find(self.hasher.hash(&key), &key);
            let next = place.and_then(|at| database.table.entry_mut(at).defrag_value(from, mover));
            (next.into_iter()).for_each(|next| pass.large.push_front((key.clone(), next)));
            return false;
        }
        pass.stage = match pass.stage {
            Stage::Keys(position) => {
                let (places, next) = database.table.defrag_buckets(position, mover);
                for place in places {
                    let hits = mover.hits;
                    let mut entry = database.table.defrag_entry(place, mover);
                    if let Some(next) = entry.defrag_value(0, mover) {
                        pass.large.push_back((entry.key().into(), next));
                    }
                    pass.key_hits += u64::from(mover.hits > hits);
                    pass.key_misses += u64::from(mover.hits == hits);
                }
                next.map_or(Stage::Deadlines(Bound::Unbounded), Stage::Keys)
            }
            Stage::Deadlines(from) => defrag_times(&mut database.deadlines, from, mover)
                .map_or(Stage::FieldTimes(Bound::Unbounded), Stage::Deadlines),
            Stage::FieldTimes(from) => match defrag_times(&mut database.field_times, from, mover) {
                Some(next) => Stage::FieldTimes(next),
                None => {
                    let later = self.databases.iter().skip(pass.db + 1);
                    pass.db += 1 + later.take_while(|database| database.is_empty()).count();
                    Stage::default()
                }
            },
        };
        false
    }
}

/// Moves some nodes of an index; returns where to go on. A B-tree does not lend its nodes, but frees them when their
/// elements are removed, and makes new ones when they come back.
fn defrag_times(
    times: &mut BTreeSet<(u64, u64)>,
    from: Bound<(u64, u64)>,
    mover: &mut Mover<'_>,
) -> Option<Bound<(u64, u64)>> {
    let some = || times.range((from, Bound::Unbounded)).take(TIMES_PER_STEP);
    let last = *some().last()?;
    // (A node has at least five elements.)
    if some().step_by(5).filter(|time| mover.wants(*time)).count() > 0 {
        let moved: Vec<(u64, u64)> = some().copied().collect();
        for time in &moved {
            times.remove(time);
        }
        times.extend(moved);
    }
    Some(Bound::Excluded(last))
}
