//! Exact algorithms, to compare a server with. Each tells for each request whether a cache of a given number of keys misses
//! it.

use std::collections::{BTreeMap, HashMap, VecDeque};

/// The share of misses after the first quarter of the trace.
pub(crate) fn miss_ratio(model: fn(&[u32], usize) -> Vec<bool>, trace: &[u32], size: usize) -> f64 {
    let counted = &model(trace, size.max(1))[trace.len() / 4..];
    counted.iter().filter(|missed| **missed).count() as f64 / counted.len() as f64
}

/// Keys in the order in which they were last added.
#[derive(Default)]
struct Recent {
    times: HashMap<u32, u64>,
    keys: BTreeMap<u64, u32>,
    clock: u64,
}

impl Recent {
    fn remove(&mut self, key: u32) -> bool {
        let time = self.times.remove(&key);
        time.and_then(|time| self.keys.remove(&time)).is_some()
    }

    /// Adds a key that is not there, and forgets the oldest if there are more than `most`.
    fn add(&mut self, key: u32, most: usize) {
        self.clock += 1;
        self.times.insert(key, self.clock);
        self.keys.insert(self.clock, key);
        if self.keys.len() > most
            && let Some((_, oldest)) = self.keys.pop_first()
        {
            self.times.remove(&oldest);
        }
    }
}

pub(crate) fn lru(trace: &[u32], size: usize) -> Vec<bool> {
    let mut cache = Recent::default();
    let misses = |&key: &u32| {
        let was_there = cache.remove(key);
        cache.add(key, size);
        !was_there
    };
    trace.iter().map(misses).collect()
}

/// Yang et al., *FIFO queues are all you need for cache eviction* (2023): a small queue of a tenth, a main queue, and the
/// names of keys that left the small one.
pub(crate) fn s3_fifo(trace: &[u32], size: usize) -> Vec<bool> {
    let (mut small, mut main) = (VecDeque::new(), VecDeque::new());
    let (mut uses, mut ghosts) = (HashMap::<u32, u8>::new(), Recent::default());
    let misses = |&key: &u32| {
        if let Some(count) = uses.get_mut(&key) {
            *count = (*count + 1).min(3);
            return false;
        }
        let returns = ghosts.remove(key);
        while uses.len() >= size {
            let is_small = small.len() > size / 10 || main.is_empty();
            let queue = if is_small { &mut small } else { &mut main };
            let oldest = queue.pop_front().expect("a full cache has keys");
            match (is_small, uses.remove(&oldest).unwrap_or(0)) {
                (true, 0 | 1) => ghosts.add(oldest, size * 9 / 10),
                (false, 0) => {}
                (_, count) => {
                    uses.insert(oldest, if is_small { 0 } else { count - 1 });
                    main.push_back(oldest);
                }
            }
        }
        uses.insert(key, 0);
        if returns { &mut main } else { &mut small }.push_back(key);
        true
    };
    trace.iter().map(misses).collect()
}
