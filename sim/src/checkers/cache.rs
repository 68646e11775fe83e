//! A3: a client that tracks keys keeps no stale value.
//!
//! The client reads keys again although it has them. Another value proves that the key has changed. In broadcast mode
//! the invalidation may come after that reply, but never after the reply to a request that is sent later.

use crate::resp::Reply;
use std::collections::BTreeMap;

/// What one connection has read, and was not told to forget.
#[derive(Debug, Default)]
pub(crate) struct Cache {
    values: BTreeMap<Vec<u8>, Reply>,
    /// The keys of `values` that have been read with another value, and that value.
    stale: BTreeMap<Vec<u8>, Reply>,
}

impl Cache {
    /// A key was read.
    pub(crate) fn on_read(&mut self, key: &[u8], value: Reply) {
        if *self
            .values
            .entry(key.into())
            .or_insert_with(|| value.clone())
            != value
        {
            self.stale.insert(key.into(), value);
        }
    }

    /// The keys of an invalidation message; null for all. Returns whether the cache had any of them.
    pub(crate) fn on_invalidation(&mut self, keys: &Reply) -> bool {
        let stays = |key: &Vec<u8>, _: &mut Reply| match keys {
            Reply::Array(keys) => !keys.contains(&Reply::bulk(&key[..])),
            other => *other != Reply::Nil,
        };
        let before = self.values.len();
        self.values.retain(stays);
        self.stale.retain(stays);
        self.values.len() < before
    }

    /// Describes a stale value. It breaks the invariant if it is still there after a round trip without reads.
    pub(crate) fn stale_value(&self) -> Option<String> {
        let (key, new) = self.stale.first_key_value()?;
        let [old, new] = [&self.values[key], new].map(crate::history::show);
        Some(format!(
            "{} has changed from {old} to {new} without an invalidation",
            key.escape_ascii()
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_needs_an_invalidation_of_its_key_or_of_all() {
        let key = |name: &str| Reply::Array(vec![Reply::bulk(name)]);
        for (keys, holds) in [(key("a"), true), (Reply::Nil, true), (key("b"), false)] {
            for comes_first in [false, true] {
                let mut cache = Cache::default();
                cache.on_read(b"a", Reply::Int(1));
                cache.on_read(b"a", Reply::Int(1));
                assert_eq!(cache.stale_value(), None);
                if comes_first {
                    cache.on_invalidation(&keys);
                }
                cache.on_read(b"a", Reply::Nil);
                if !comes_first {
                    cache.on_invalidation(&keys);
                }
                assert_eq!(cache.stale_value().is_none(), holds, "{keys:?}");
            }
        }
    }
}
