//! Pub/Sub subscriptions: the channels and patterns of each client.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::acl::UserId;
use crate::face::ConnId;
use crate::value::glob::{glob_match, literal_prefix};
use crate::value::prefixes::Prefixes;

/// The kinds of subscriptions, each with its own namespace.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize,
)]
pub enum Scope {
    /// SUBSCRIBE: channels.
    Channel,
    /// PSUBSCRIBE: patterns of channels.
    Pattern,
    /// SSUBSCRIBE: sharded channels, which belong to a slot of the cluster.
    Shard,
}

impl Scope {
    /// All of them.
    pub const ALL: [Scope; 3] = [Scope::Channel, Scope::Pattern, Scope::Shard];
}

/// The subscriptions of one session.
#[derive(Clone, Debug, Default)]
pub struct Subscriptions {
    names: [BTreeSet<Box<[u8]>>; 3],
    /// Subscriptions made before the session changed its user, with the old user.
    earlier: BTreeMap<(Scope, Box<[u8]>), UserId>,
    bytes: usize,
}

/// Overhead of a name in the set, in bytes.
const OVERHEAD: usize = 32;

impl Subscriptions {
    /// The names of one kind.
    pub fn names(&self, scope: Scope) -> &BTreeSet<Box<[u8]>> {
        &self.names[scope as usize]
    }

    /// The number in subscription replies: channels and patterns count together.
    pub fn count(&self, scope: Scope) -> usize {
        match scope {
            Scope::Channel | Scope::Pattern => self.names[0].len() + self.names[1].len(),
            Scope::Shard => self.names[2].len(),
        }
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.names.iter().all(BTreeSet::is_empty)
    }

    /// The session changes from `user` to another: existing subscriptions still belong to `user`, or to an earlier one.
    pub fn hand_over(&mut self, user: UserId) {
        for scope in Scope::ALL {
            for name in &self.names[scope as usize] {
                self.earlier
                    .entry((scope, name.clone()))
                    .or_insert_with(|| {
                        self.bytes += name.len() + OVERHEAD;
                        user
                    });
            }
        }
    }

    /// The user who made a subscription, if the session has changed its user since.
    pub fn earlier_user(&self, scope: Scope, name: &[u8]) -> Option<UserId> {
        if self.earlier.is_empty() {
            return None;
        }
        self.earlier.get(&(scope, name.into())).copied()
    }

    /// A subscription was renewed or ended.
    fn forget_earlier(&mut self, scope: Scope, name: &[u8]) {
        if !self.earlier.is_empty() && self.earlier.remove(&(scope, name.into())).is_some() {
            self.bytes -= name.len() + OVERHEAD;
        }
    }

    /// Approximate memory in bytes.
    pub fn memory(&self) -> usize {
        self.bytes
    }
}

/// The subscriptions of all sessions, by name.
#[derive(Debug, Default)]
pub struct Channels {
    by_scope: [BTreeMap<Box<[u8]>, BTreeSet<ConnId>>; 3],
    /// The patterns by their literal prefixes.
    patterns: BTreeMap<Box<[u8]>, BTreeSet<Box<[u8]>>>,
}

impl Channels {
    /// Adds a subscription; false if it existed.
    pub fn subscribe(
        &mut self,
        conn: ConnId,
        mine: &mut Subscriptions,
        scope: Scope,
        name: &[u8],
    ) -> bool {
        mine.forget_earlier(scope, name);
        if !mine.names[scope as usize].insert(name.into()) {
            return false;
        }
        mine.bytes += name.len() + OVERHEAD;
        let listeners = self.by_scope[scope as usize]
            .entry(name.into())
            .or_default();
        if scope == Scope::Pattern && listeners.is_empty() {
            let alike = self.patterns.entry(literal_prefix(name).into());
            alike.or_default().insert(name.into());
        }
        listeners.insert(conn)
    }

    /// Removes a subscription; false if there was none.
    pub fn unsubscribe(
        &mut self,
        conn: ConnId,
        mine: &mut Subscriptions,
        scope: Scope,
        name: &[u8],
    ) -> bool {
        mine.forget_earlier(scope, name);
        if !mine.names[scope as usize].remove(name) {
            return false;
        }
        mine.bytes -= name.len() + OVERHEAD;
        let all = &mut self.by_scope[scope as usize];
        if let Some(listeners) = all.get_mut(name) {
            listeners.remove(&conn);
            if listeners.is_empty() {
                all.remove(name);
                if scope == Scope::Pattern {
                    self.remove_pattern(name);
                }
            }
        }
        true
    }

    fn remove_pattern(&mut self, pattern: &[u8]) {
        let prefix = literal_prefix(pattern);
        let alike = self.patterns.get_mut(prefix).expect("it was added");
        alike.remove(pattern);
        if alike.is_empty() {
            self.patterns.remove(prefix);
        }
    }

    /// The patterns that match a channel, in order.
    pub fn matching(&self, channel: &[u8]) -> Vec<&[u8]> {
        let (mut prefixes, mut found) = (Prefixes::of(channel), Vec::new());
        while let Some((_, alike)) = prefixes.next_in(&self.patterns) {
            let alike = alike.iter().map(|pattern| &pattern[..]);
            found.extend(alike.filter(|pattern| glob_match(pattern, channel, false)));
        }
        found.sort_unstable();
        found
    }

    /// Removes all subscriptions of a session.
    pub fn forget(&mut self, conn: ConnId, mine: &mut Subscriptions) {
        for scope in Scope::ALL {
            let names: Vec<Box<[u8]>> = mine.names(scope).iter().cloned().collect();
            for name in names {
                self.unsubscribe(conn, mine, scope, &name);
            }
        }
    }

    /// The subscribers of a channel, not counting patterns.
    pub fn listeners(&self, scope: Scope, name: &[u8]) -> impl Iterator<Item = ConnId> {
        self.by_scope[scope as usize]
            .get(name)
            .into_iter()
            .flatten()
            .copied()
    }

    /// The number of subscribers of a channel, not counting patterns.
    pub fn count(&self, scope: Scope, name: &[u8]) -> usize {
        self.by_scope[scope as usize]
            .get(name)
            .map_or(0, BTreeSet::len)
    }

    /// All names of one kind, with their subscribers.
    pub fn all(&self, scope: Scope) -> &BTreeMap<Box<[u8]>, BTreeSet<ConnId>> {
        &self.by_scope[scope as usize]
    }

    /// Whether nobody is subscribed to any unsharded channel or pattern.
    #[inline]
    pub fn nobody_listens(&self) -> bool {
        self.by_scope[0].is_empty() && self.by_scope[1].is_empty()
    }

    /// The sharded channels with subscribers that `is_wanted` selects.
    pub fn shard_channels(&self, is_wanted: impl Fn(&[u8]) -> bool) -> Vec<Box<[u8]>> {
        let names = self.by_scope[Scope::Shard as usize].keys();
        names.filter(|name| is_wanted(name)).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn text(letters: &'static [u8]) -> impl Strategy<Value = Vec<u8>> {
        prop::collection::vec(prop::sample::select(letters), 0..5)
    }

    proptest! {
        #[test]
        fn exactly_the_patterns_that_match_are_found(
            patterns in prop::collection::vec((text(b"aabb*?[]\\"), any::<bool>()), 0..60),
            channel in text(b"aabb*"),
        ) {
            let (mut channels, mut mine, conn) = (Channels::default(), Subscriptions::default(), ConnId::accepted(0, 0));
            for (pattern, _) in &patterns {
                channels.subscribe(conn, &mut mine, Scope::Pattern, pattern);
            }
            for (pattern, _) in patterns.iter().filter(|(_, goes)| *goes) {
                channels.unsubscribe(conn, &mut mine, Scope::Pattern, pattern);
            }
            let all = mine.names(Scope::Pattern).iter().map(|it| &it[..]);
            prop_assert!(all.filter(|it| glob_match(it, &channel, false)).eq(channels.matching(&channel)));
            channels.forget(conn, &mut mine);
            prop_assert!(channels.patterns.is_empty());
        }
    }
}
