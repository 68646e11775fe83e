//! The cache for TLS session resumption: at most `tls-session-cache-size` sessions, each for
//! `tls-session-cache-timeout` seconds.

use rustls::server::StoresServerSessions;
use std::collections::{HashMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Upper limit for the directive (0 means "no limit" in Redis).
const MAX_SESSIONS: u32 = 1 << 20;

/// The cache. (The one in rustls has no timeout.)
#[derive(Debug)]
pub(crate) struct SessionCache {
    limit: usize,
    lifetime: Duration,
    entries: Mutex<Entries>,
}

#[derive(Debug, Default)]
struct Entries {
    by_id: HashMap<Vec<u8>, (Vec<u8>, Instant)>,
    /// Session ids in order of arrival. Those that were removed or replaced since are skipped.
    order: VecDeque<(Vec<u8>, Instant)>,
}

impl SessionCache {
    /// An empty cache. With a lifetime of 0 seconds, sessions expire at once.
    pub(crate) fn new(size: u32, lifetime_s: u32) -> SessionCache {
        SessionCache {
            limit: if size == 0 {
                MAX_SESSIONS
            } else {
                size.min(MAX_SESSIONS)
            } as usize,
            lifetime: Duration::from_secs(u64::from(lifetime_s)),
            entries: Mutex::default(),
        }
    }

    fn entries(&self) -> MutexGuard<'_, Entries> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn put_at(&self, id: Vec<u8>, value: Vec<u8>, now: Instant) {
        let mut entries = self.entries();
        while entries
            .order
            .front()
            .is_some_and(|(_, since)| now.duration_since(*since) >= self.lifetime)
            || entries.order.len() >= self.limit
        {
            let Some((oldest, since)) = entries.order.pop_front() else {
                break;
            };
            if entries
                .by_id
                .get(&oldest)
                .is_some_and(|(_, at)| *at == since)
            {
                entries.by_id.remove(&oldest);
            }
        }
        entries.order.push_back((id.clone(), now));
        entries.by_id.insert(id, (value, now));
    }

    fn fresh(&self, found: (Vec<u8>, Instant), now: Instant) -> Option<Vec<u8>> {
        (now.duration_since(found.1) < self.lifetime).then_some(found.0)
    }
}

impl StoresServerSessions for SessionCache {
    fn put(&self, key: Vec<u8>, value: Vec<u8>) -> bool {
        self.put_at(key, value, Instant::now());
        true
    }

    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        let found = self.entries().by_id.get(key).cloned()?;
        self.fresh(found, Instant::now())
    }

    fn take(&self, key: &[u8]) -> Option<Vec<u8>> {
        let found = self.entries().by_id.remove(key)?;
        self.fresh(found, Instant::now())
    }

    fn can_cache(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oldest_sessions_are_evicted_and_old_ones_expire() {
        let cache = SessionCache::new(2, 300);
        let start = Instant::now();
        for n in 1..=3 {
            cache.put_at(
                vec![n],
                vec![n * 10],
                start + Duration::from_secs(u64::from(n)),
            );
        }
        assert_eq!(cache.get(&[1]), None);
        assert_eq!(cache.get(&[2]), Some(vec![20]));
        assert_eq!(cache.take(&[3]), Some(vec![30]));
        assert_eq!(cache.take(&[3]), None);
        cache.put_at(vec![4], vec![40], start + Duration::from_secs(400));
        assert_eq!(cache.get(&[2]), None);
        assert_eq!(cache.entries().order.len(), 1);
        let none = SessionCache::new(0, 0);
        assert!(none.put(vec![1], vec![1]));
        assert_eq!(none.get(&[1]), None);
    }
}
