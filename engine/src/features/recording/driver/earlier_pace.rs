//! The pace of earlier releases, for the player of their recordings.
//!
//! Recorded inputs fit only the steps that the recorded engine took: a write that was refused during loading must be refused
//! again, a cluster's answers fit only its own pings, and the steps of a VSIM decide when its client's next write comes.

use alloc::vec::Vec;

use crate::engine::Engine;
use crate::face::Now;
use crate::features::persistence::driver::load::cost;
use crate::persistence::LoadItem;
use crate::rdb::{Event, Plain, PlainValue, Value};

/// This many small items were decoded together, and then applied.
const GROUP: usize = 16;

/// This many keys with short strings counted as one item.
const PLAIN_KEYS_PER_ITEM: usize = 4;

/// This many pieces of a file were read ahead.
const READ_AHEAD: usize = 2;

impl Engine {
    /// Makes a new engine keep the pace of releases up to `0.1.0+3`.
    pub fn keep_earlier_pace(&mut self) {
        self.has_earlier_pace = true;
        self.state.sessions.lets_newcomers_pass = true;
        self.state.keyspace.has_old_vector_costs = true;
        self.state.persistence.limit_read_ahead(READ_AHEAD);
        if let Some(cluster) = &mut self.state.cluster {
            cluster.keep_pings_dense();
        }
    }

    /// Makes a new engine account for strings as releases up to `0.1.0+6` did.
    pub fn keep_earlier_sizes(&mut self) {
        self.state.keyspace.store.keep_earlier_sizes();
    }

    /// Makes a new engine ask the disk what releases up to `0.1.0+8` did when they loaded and saved.
    pub fn keep_earlier_files(&mut self) {
        self.state.persistence.keep_earlier_files();
    }

    /// Makes a new node of a cluster number its clients, and talk to other nodes, as releases up to `0.1.0+8` did.
    pub fn keep_earlier_calls(&mut self) {
        if self.state.cluster.is_some() {
            self.state.sessions.clients = Default::default();
            self.state.calls.omits_hints = true;
            self.state.group.settings = Default::default();
        }
    }

    /// A step of loading that ends after the same item as it did then; true if there is more.
    pub(crate) fn load_at_earlier_pace(&mut self, now: Now, mut left: usize) -> bool {
        let takes_many = left > 1;
        while left > 0 {
            if takes_many {
                let (base, keys) = self.state.persistence.plain_keys();
                let (events, spent) = plain_events(&keys);
                drop(keys);
                (events.into_iter()).for_each(|event| self.load_event(now, event, base));
                if spent > 0 {
                    left = left.saturating_sub(spent);
                    continue;
                }
            }
            let (mut group, mut has_more) = (Vec::new(), true);
            while has_more && group.len() < GROUP.min(left) && group.last().is_none_or(is_small) {
                let item = self.state.persistence.poll_load(now);
                has_more = item.is_some();
                group.extend(item);
            }
            left = left.saturating_sub(group.iter().map(cost).sum());
            group
                .into_iter()
                .for_each(|item| self.apply_item(now, item));
            if !has_more {
                return false;
            }
        }
        true
    }
}

fn is_small(item: &LoadItem) -> bool {
    matches!(item, LoadItem::Snapshot { event: Event::Key { value, .. }, .. } if value.is_small())
}

/// The events for keys with short strings, and what they cost together: only these were taken in batches.
pub(crate) fn plain_events(keys: &[Plain<'_>]) -> (Vec<Event>, usize) {
    let events = keys.iter().map(|plain| Event::Key {
        db: plain.db,
        key: plain.key.to_vec(),
        expire_ms: plain.expire_ms,
        idle_s: plain.idle_s,
        frequency: plain.frequency,
        is_blessed: false,
        value: match plain.value {
            PlainValue::Str(bytes) => Value::Str(bytes.to_vec()),
            PlainValue::Int(number) => Value::Int(number),
        },
    });
    (events.collect(), keys.len().div_ceil(PLAIN_KEYS_PER_ITEM))
}
