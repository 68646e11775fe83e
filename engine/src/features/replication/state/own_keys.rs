//! The keys with a deadline that [clients of a writable replica](crate::features::replication::own_keys) have written.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;

/// The tracked keys, by name and by deadline.
#[derive(Debug, Default)]
pub(crate) struct OwnKeys {
    pub(crate) deadlines: BTreeMap<(usize, Rc<[u8]>), u64>,
    pub(crate) by_time: BTreeSet<(u64, usize, Rc<[u8]>)>,
    /// The data has writes, with a TTL or without, that are not in the primary's stream.
    pub(crate) has_writes: bool,
}

impl OwnKeys {
    /// The number of tracked keys.
    pub(crate) fn len(&self) -> usize {
        self.deadlines.len()
    }

    /// Whether no key is tracked.
    pub(crate) fn is_empty(&self) -> bool {
        self.deadlines.is_empty()
    }

    /// Forgets all keys.
    pub(crate) fn clear(&mut self) {
        *self = OwnKeys::default();
    }

    /// Sets the deadline of a key (in Unix milliseconds); `None` if it has none any more.
    pub(crate) fn set(&mut self, db: usize, name: &[u8], deadline: Option<u64>) {
        let name: Rc<[u8]> = name.into();
        let old = match deadline {
            Some(at) => self.deadlines.insert((db, Rc::clone(&name)), at),
            None => self.deadlines.remove(&(db, Rc::clone(&name))),
        };
        if let Some(old) = old {
            self.by_time.remove(&(old, db, Rc::clone(&name)));
        }
        if let Some(at) = deadline {
            self.by_time.insert((at, db, name));
        }
    }

    /// The key that expires first, if its deadline is before `now_ms`.
    pub(crate) fn due(&self, now_ms: u64) -> Option<(usize, Rc<[u8]>)> {
        let (at, db, name) = self.by_time.first()?;
        (*at < now_ms).then(|| (*db, Rc::clone(name)))
    }
}
