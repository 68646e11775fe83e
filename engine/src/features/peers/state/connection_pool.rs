//! Connections to other servers that are open and idle, for MIGRATE and for forwarded commands to use again.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use crate::face::ConnId;

/// Idle connections. Those with the same key `K` can serve the same requests; `S` is what else is known of each.
#[derive(Debug)]
pub(crate) struct ConnectionPool<K, S = ()> {
    /// The oldest is first. A queue may be empty.
    idle: BTreeMap<K, VecDeque<Idle<S>>>,
    len: usize,
    next_serial: u64,
}

/// A connection in the pool.
#[derive(Debug)]
pub(crate) struct Idle<S> {
    pub conn: ConnId,
    pub state: S,
    /// When it is to be closed, in monotonic microseconds.
    pub until_us: u64,
    /// Counts the connections that have entered the pool.
    pub serial: u64,
}

impl<K, S> Default for ConnectionPool<K, S> {
    fn default() -> Self {
        ConnectionPool {
            idle: BTreeMap::new(),
            len: 0,
            next_serial: 0,
        }
    }
}

impl<K: Ord, S> ConnectionPool<K, S> {
    /// Keeps a connection whose replies have all been read.
    pub(crate) fn put(&mut self, key: K, conn: ConnId, state: S, until_us: u64) {
        let serial = self.next_serial;
        self.idle.entry(key).or_default().push_back(Idle {
            conn,
            state,
            until_us,
            serial,
        });
        self.next_serial += 1;
        self.len += 1;
    }

    /// Takes the connection with this key that was used last.
    pub(crate) fn take_latest(&mut self, key: &K) -> Option<Idle<S>> {
        self.idle
            .get_mut(key)?
            .pop_back()
            .inspect(|_| self.len -= 1)
    }

    /// Takes the connection with this key that has been idle for longest.
    pub(crate) fn take_oldest(&mut self, key: &K) -> Option<Idle<S>> {
        self.idle
            .get_mut(key)?
            .pop_front()
            .inspect(|_| self.len -= 1)
    }

    /// Takes all that are meant, in the order of their keys.
    #[must_use = "they are still open"]
    pub(crate) fn take_where(&mut self, is_meant: impl Fn(&Idle<S>) -> bool) -> Vec<Idle<S>> {
        let mut taken = Vec::new();
        self.idle.retain(|_, queue| {
            while let Some(at) = queue.iter().position(&is_meant) {
                taken.extend(queue.remove(at));
            }
            !queue.is_empty()
        });
        self.len -= taken.len();
        taken
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Idle<S>> {
        self.idle.values().flatten()
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_are_taken_by_key_and_by_age() {
        let mut pool = ConnectionPool::default();
        for (n, key) in (0..).zip(["b", "a", "a", "a", "b", "a"]) {
            pool.put(key, ConnId::outgoing(n), n, 10 * n);
        }
        let state = |idle: Idle<u64>| idle.state;
        assert_eq!(pool.take_latest(&"a").map(state), Some(5));
        assert_eq!(pool.take_oldest(&"a").map(state), Some(1));
        assert_eq!(pool.take_oldest(&"c").map(state), None);
        let expired = pool.take_where(|idle| idle.until_us <= 30);
        assert!(expired.into_iter().map(state).eq([2, 3, 0]));
        assert_eq!((pool.len(), pool.iter().count()), (1, 1));
    }
}
