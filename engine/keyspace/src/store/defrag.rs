//! A pass of defragmentation over all databases, in steps: see [`Mover`].
//!
//! It moves entries, the buckets of the table, strings, hashes, lists, sets, sorted sets, and the indexes of expiry and of modules.
//! Like SCAN it keeps only a position, so keys that change meanwhile may be missed, or visited twice.

use alloc::boxed::Box;
use alloc::collections::VecDeque;

use super::Store;
use super::expiry::Expiry;
use crate::value::mover::Mover;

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
    Deadlines(Expiry),
    FieldTimes(Expiry),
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
                    (database.indexes).before_defrag(database.table.entry(place));
                    let mut entry = database.table.defrag_entry(place, mover);
                    if let Some(next) = entry.defrag_value(0, mover) {
                        pass.large.push_back((entry.key().into(), next));
                    }
                    (database.indexes).defrag_key(database.table.entry(place), mover);
                    pass.key_hits += u64::from(mover.hits > hits);
                    pass.key_misses += u64::from(mover.hits == hits);
                }
                next.map_or(Stage::Deadlines((0, 0)), Stage::Keys)
            }
            Stage::Deadlines(from) => (database.deadlines.defrag(from, mover))
                .map_or(Stage::FieldTimes((0, 0)), Stage::Deadlines),
            Stage::FieldTimes(from) => match database.field_times.defrag(from, mover) {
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
