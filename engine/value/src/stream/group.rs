//! Consumer groups, with the entries that were delivered but not acknowledged.

use alloc::rc::Rc;

use super::id::StreamId;
use crate::ordered_map::{Iter, OrderedMap};

/// The name of a group or consumer, shared by all references.
pub type Name = Rc<[u8]>;

/// The number of entries read is unknown.
pub const UNKNOWN: i64 = -1;

/// [`Consumer::active_ms`] of a consumer that never received an entry.
pub const NEVER: i64 = -1;

/// A pending entry: delivered but not acknowledged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pending {
    /// Number of deliveries.
    pub deliveries: u64,
    holder: Holder,
}

/// Who has a pending entry.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Holder {
    /// A consumer, since this time in Unix milliseconds.
    Consumer(Name, i64),
    /// Nobody: it was released, and this is its position in [`Group::released`].
    Nobody(u64),
}

impl Pending {
    /// An entry that was delivered to `owner`.
    pub fn new(owner: Name, delivered_ms: i64, deliveries: u64) -> Pending {
        Pending {
            deliveries,
            holder: Holder::Consumer(owner, delivered_ms),
        }
    }

    /// The consumer that owns it; `None` if it was released.
    pub fn owner(&self) -> Option<&Name> {
        match &self.holder {
            Holder::Consumer(name, _) => Some(name),
            Holder::Nobody(_) => None,
        }
    }

    /// The owner's name; empty if the entry was released.
    pub fn owner_text(&self) -> &[u8] {
        self.owner().map_or(b"", |name| name)
    }

    /// Time of the last delivery, in Unix milliseconds; 0 if the entry was released.
    pub fn delivered_ms(&self) -> i64 {
        match self.holder {
            Holder::Consumer(_, delivered_ms) => delivered_ms,
            Holder::Nobody(_) => 0,
        }
    }
}

/// A consumer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Consumer {
    /// Time of its last command, in Unix milliseconds.
    pub seen_ms: i64,
    /// Time at which it last received or claimed an entry, or [`NEVER`].
    pub active_ms: i64,
    /// The ids of its pending entries; details are in [`Group::pending`].
    pending: OrderedMap<StreamId, ()>,
}

impl Consumer {
    /// The ids of its pending entries.
    pub fn pending(&self) -> &OrderedMap<StreamId, ()> {
        &self.pending
    }
}

/// A consumer group.
#[derive(Clone, Debug)]
pub struct Group {
    /// The id of the last delivered entry.
    pub last_id: StreamId,
    /// Number of entries read, or [`UNKNOWN`]. Deleted entries count as read.
    pub entries_read: i64,
    pending: OrderedMap<StreamId, Pending>,
    /// The pending entries that nobody owns, in the order in which they were released.
    released: OrderedMap<u64, StreamId>,
    /// The other pending entries by time of delivery. Built when it is first needed.
    by_time: Option<OrderedMap<(i64, StreamId), ()>>,
    consumers: OrderedMap<Name, Consumer>,
    /// Memory of the consumers' names.
    name_bytes: usize,
}

impl PartialEq for Group {
    fn eq(&self, other: &Group) -> bool {
        let counters = |group: &Group| (group.last_id, group.entries_read);
        let released = |group: &Group| group.released().collect::<alloc::vec::Vec<_>>();
        let holders = |group: &Group| {
            let each = group.pending.iter();
            each.map(|(id, p)| (*id, p.owner().cloned(), p.delivered_ms(), p.deliveries))
                .collect::<alloc::vec::Vec<_>>()
        };
        counters(self) == counters(other)
            && self.consumers == other.consumers
            && released(self) == released(other)
            && holders(self) == holders(other)
    }
}

impl Eq for Group {}

impl Group {
    /// A group that has read the entries up to `last_id`.
    pub fn new(last_id: StreamId, entries_read: i64) -> Group {
        Group {
            last_id,
            entries_read,
            pending: OrderedMap::default(),
            released: OrderedMap::default(),
            by_time: None,
            consumers: OrderedMap::default(),
            name_bytes: 0,
        }
    }

    /// The pending entries.
    pub fn pending(&self) -> &OrderedMap<StreamId, Pending> {
        &self.pending
    }

    /// The consumers by name.
    pub fn consumers(&self) -> &OrderedMap<Name, Consumer> {
        &self.consumers
    }

    /// Approximate heap memory.
    pub(crate) fn memory_bytes(&self) -> usize {
        // Each pending entry is also in its consumer's tree.
        let ids = self.pending.len() * size_of::<StreamId>() * 5 / 4;
        let orders = self.released.memory_bytes()
            + (self.by_time.as_ref()).map_or(0, |by_time| by_time.memory_bytes());
        self.pending.memory_bytes() + ids + orders + self.consumers.memory_bytes() + self.name_bytes
    }

    /// The shared name of a consumer; `None` if it does not exist.
    fn consumer_name(&self, name: &[u8]) -> Option<Name> {
        self.consumers.entry(name).map(|(name, _)| Rc::clone(name))
    }

    /// Adds a consumer; returns `None` if it exists.
    pub fn add_consumer(&mut self, name: &[u8], now_ms: i64) -> Option<Name> {
        if self.consumers.get(name).is_some() {
            return None;
        }
        let shared = Name::from(name);
        let consumer = Consumer {
            seen_ms: now_ms,
            active_ms: NEVER,
            pending: OrderedMap::default(),
        };
        self.consumers.insert(Rc::clone(&shared), consumer);
        self.name_bytes += name.len() + 16;
        Some(shared)
    }

    /// Updates the time of a consumer's last command; returns its shared name.
    pub fn see_consumer(&mut self, name: &[u8], now_ms: i64) -> Option<Name> {
        self.consumers.get_mut(name)?.seen_ms = now_ms;
        self.consumer_name(name)
    }

    /// Updates the time at which a consumer last received an entry.
    pub fn set_active(&mut self, name: &[u8], time_ms: i64) {
        if let Some(consumer) = self.consumers.get_mut(name) {
            consumer.active_ms = time_ms;
        }
    }

    /// Removes a consumer with its pending entries; returns their number.
    pub fn delete_consumer(&mut self, name: &[u8]) -> Option<usize> {
        let consumer = self.consumers.remove(name)?;
        for (id, ()) in consumer.pending.iter() {
            if let Some(pending) = self.pending.remove(id) {
                self.leave_order(*id, &pending);
            }
        }
        self.name_bytes -= name.len() + 16;
        Some(consumer.pending.len())
    }

    /// Removes an entry from `released` or `by_time`.
    fn leave_order(&mut self, id: StreamId, pending: &Pending) {
        match (&pending.holder, &mut self.by_time) {
            (Holder::Nobody(at), _) => {
                self.released.remove(at);
            }
            (Holder::Consumer(_, delivered_ms), Some(by_time)) => {
                by_time.remove(&(*delivered_ms, id));
            }
            (Holder::Consumer(..), None) => {}
        }
    }

    /// Replaces an entry's details, except in its consumers' lists; returns the old ones.
    fn put(&mut self, id: StreamId, pending: Pending) -> Option<Pending> {
        let holder = pending.holder.clone();
        let old = self.pending.insert(id, pending);
        if let Some(old) = &old {
            self.leave_order(id, old);
        }
        match (holder, &mut self.by_time) {
            (Holder::Nobody(at), _) => {
                self.released.insert(at, id);
            }
            (Holder::Consumer(_, delivered_ms), Some(by_time)) => {
                by_time.insert((delivered_ms, id), ());
            }
            (Holder::Consumer(..), None) => {}
        }
        old
    }

    /// Assigns an entry to a consumer, removing it from any previous one.
    pub fn assign(&mut self, id: StreamId, pending: Pending) {
        let owner = pending.owner().cloned();
        let old = self.put(id, pending);
        let old = old.as_ref().and_then(Pending::owner);
        if old == owner.as_ref() && old.is_some() {
            return;
        }
        if let Some(consumer) = old.and_then(|old| self.consumers.get_mut(&**old)) {
            consumer.pending.remove(&id);
        }
        if let Some(consumer) = owner.and_then(|owner| self.consumers.get_mut(&*owner)) {
            consumer.pending.insert(id, ());
        }
    }

    /// Releases an entry: it remains pending without an owner, after all that were released before.
    pub fn release(&mut self, id: StreamId, deliveries: u64) {
        let at = self.released.last().map_or(0, |(at, _)| at + 1);
        let holder = Holder::Nobody(at);
        self.assign(id, Pending { deliveries, holder });
    }

    /// The released entries, in the order of their release.
    pub fn released(&self) -> impl Iterator<Item = StreamId> {
        self.released_from(0).map(|(_, id)| id)
    }

    /// The released entries from a position on, with their positions.
    pub fn released_from(&self, at: u64) -> impl Iterator<Item = (u64, StreamId)> {
        self.released.iter_from(&at).map(|(at, id)| (*at, *id))
    }

    /// Number of released entries.
    pub fn released_len(&self) -> usize {
        self.released.len()
    }

    /// The pending entries that were delivered up to this time, in the order in which XREADGROUP claims them: first
    /// the released ones, then those that wait longest. Also the delivery time of the next one.
    pub fn idle_since(
        &mut self,
        latest_ms: i64,
    ) -> (impl Iterator<Item = StreamId> + use<>, Option<i64>) {
        let by_time = self.by_time.get_or_insert_with(|| {
            let mut by_time = OrderedMap::default();
            for (id, pending) in self.pending.iter() {
                if let Holder::Consumer(_, delivered_ms) = pending.holder {
                    by_time.insert((delivered_ms, *id), ());
                }
            }
            by_time
        });
        let next = by_time.iter_after(&(latest_ms, StreamId::MAX)).next();
        let next = next.map(|((delivered_ms, _), ())| *delivered_ms);
        // The clones share their nodes. The caller may change the group while it iterates.
        let released = Steps::new(self.released.clone()).map(|(_, id)| id);
        let delivered = Steps::new(by_time.clone())
            .map(|(key, ())| key)
            .take_while(move |(delivered_ms, _)| *delivered_ms <= latest_ms)
            .map(|(_, id)| id);
        (released.chain(delivered), next)
    }

    /// Counts another delivery of a pending entry to its consumer.
    pub fn delivered_again(&mut self, id: StreamId, now_ms: i64) {
        let Some(pending) = self.pending.get(&id) else {
            return;
        };
        if let Some(owner) = pending.owner().cloned() {
            // (It is a signed number in replies and commands.)
            let deliveries = pending.deliveries.saturating_add(1).min(i64::MAX as u64);
            self.put(id, Pending::new(owner, now_ms, deliveries));
        }
    }

    /// Removes a pending entry and returns its details.
    pub fn acknowledge(&mut self, id: StreamId) -> Option<Pending> {
        let pending = self.pending.remove(&id)?;
        self.leave_order(id, &pending);
        let owner = pending.owner();
        if let Some(consumer) = owner.and_then(|owner| self.consumers.get_mut(&**owner)) {
            consumer.pending.remove(&id);
        }
        Some(pending)
    }

    /// Whether the group has not read this entry yet, or has not acknowledged it.
    pub fn needs(&self, id: StreamId) -> bool {
        id > self.last_id || self.pending.get(&id).is_some()
    }

    /// Frees about `budget` chunks; returns whether everything is freed.
    fn free_step(&mut self, budget: usize) -> bool {
        let by_time = self.by_time.as_mut();
        if !self.pending.free_step(budget)
            || !self.released.free_step(budget)
            || !by_time.is_none_or(|by_time| by_time.free_step(budget))
        {
            return false;
        }
        match self.consumers.last_mut() {
            None => true,
            Some((name, consumer)) => {
                if consumer.pending.free_step(budget) {
                    let name = Rc::clone(name);
                    self.consumers.remove(&*name);
                }
                false
            }
        }
    }

    fn invariants(&self) {
        self.pending.invariants();
        self.consumers.invariants();
        let mut owned = 0;
        for (name, consumer) in self.consumers.iter() {
            consumer.pending.invariants();
            owned += consumer.pending.len();
            for (id, ()) in consumer.pending.iter() {
                assert_eq!(self.pending.get(id).and_then(Pending::owner), Some(name));
            }
        }
        assert_eq!(owned + self.released.len(), self.pending.len());
        for (at, id) in self.released.iter() {
            let holder = self.pending.get(id).map(|p| &p.holder);
            assert_eq!(holder, Some(&Holder::Nobody(*at)));
        }
        for (delivered_ms, id) in self.by_time.iter().flat_map(|t| t.iter().map(|(k, ())| k)) {
            let pending = self.pending.get(id);
            assert_eq!(pending.map(Pending::delivered_ms), Some(*delivered_ms));
        }
        let ordered = self.by_time.as_ref().map_or(owned, OrderedMap::len);
        assert_eq!(ordered, owned);
        let names: usize = self.consumers.iter().map(|(n, _)| n.len() + 16).sum();
        assert_eq!(names, self.name_bytes);
    }
}

/// Iterates over a map that it owns.
struct Steps<K, V> {
    map: OrderedMap<K, V>,
    last: Option<K>,
}

impl<K, V> Steps<K, V> {
    fn new(map: OrderedMap<K, V>) -> Steps<K, V> {
        Steps { map, last: None }
    }
}

impl<K: Ord + Copy, V: Copy> Iterator for Steps<K, V> {
    type Item = (K, V);

    fn next(&mut self) -> Option<(K, V)> {
        let next = match &self.last {
            None => self.map.first(),
            Some(last) => self.map.iter_after(last).next(),
        };
        let (key, value) = next.map(|(key, value)| (*key, *value))?;
        self.last = Some(key);
        Some((key, value))
    }
}

/// The consumer groups of a stream, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Groups {
    tree: OrderedMap<Name, Group>,
    /// Memory of the names and groups.
    bytes: usize,
}

impl Groups {
    /// Number of groups.
    pub fn len(&self) -> usize {
        self.tree.len()
    }

    /// Whether there are no groups.
    pub fn is_empty(&self) -> bool {
        self.tree.is_empty()
    }

    /// The group with this name.
    pub fn get(&self, name: &[u8]) -> Option<&Group> {
        self.tree.get(name)
    }

    /// All groups, sorted by name.
    pub fn iter(&self) -> Iter<'_, Name, Group> {
        self.tree.iter()
    }

    /// The groups whose names sort after this one.
    pub fn iter_after(&self, name: &Name) -> Iter<'_, Name, Group> {
        self.tree.iter_after(name)
    }

    /// Adds a group; returns false if the name exists.
    pub fn add(&mut self, name: &[u8], group: Group) -> bool {
        if self.get(name).is_some() {
            return false;
        }
        self.bytes += name.len() + 16 + group.memory_bytes();
        self.tree.insert(Name::from(name), group);
        true
    }

    /// Removes a group.
    pub fn remove(&mut self, name: &[u8]) -> Option<Group> {
        let group = self.tree.remove(name)?;
        self.bytes -= name.len() + 16 + group.memory_bytes();
        Some(group)
    }

    /// Calls `change` with a group.
    pub fn edit<R>(&mut self, name: &[u8], change: impl FnOnce(&mut Group) -> R) -> Option<R> {
        let group = self.tree.get_mut(name)?;
        let before = group.memory_bytes();
        let result = change(group);
        self.bytes = (self.bytes + group.memory_bytes()).saturating_sub(before);
        Some(result)
    }

    /// Approximate heap memory.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.tree.memory_bytes() + self.bytes
    }

    /// Frees about `budget` chunks, group by group from the last; returns whether everything is freed.
    pub(crate) fn free_step(&mut self, budget: usize) -> bool {
        self.bytes = 0;
        match self.tree.last_mut() {
            None => true,
            Some((name, group)) => {
                if group.free_step(budget) {
                    let name = Rc::clone(name);
                    self.tree.remove(&*name);
                }
                self.tree.is_empty()
            }
        }
    }

    /// Checks the consistency; O(n).
    pub fn invariants(&self) {
        self.tree.invariants();
        let mut bytes = 0;
        for (name, group) in self.iter() {
            group.invariants();
            bytes += name.len() + 16 + group.memory_bytes();
        }
        assert_eq!(bytes, self.bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::collections::BTreeMap;
    use alloc::vec::Vec;
    use proptest::prelude::*;

    /// A pending entry's consumer, delivery time and number of deliveries.
    type Given = (u8, i64, u64);

    /// The owner of a released entry.
    const NOBODY: u8 = u8::MAX;

    #[derive(Clone, Debug)]
    enum Op {
        Add(u8),
        Delete(u8),
        Assign(u64, u8),
        Again(u64),
        Release(u64),
        /// Asks for the entries that were delivered up to some time ago.
        Idle(i64),
        Acknowledge(u64),
        Snapshot,
    }

    fn op() -> impl Strategy<Value = Op> {
        let id = || 0u64..200;
        prop_oneof![
            2 => (0u8..6).prop_map(Op::Add),
            1 => (0u8..6).prop_map(Op::Delete),
            9 => (id(), 0u8..6).prop_map(|(id, owner)| Op::Assign(id, owner)),
            2 => id().prop_map(Op::Again),
            2 => id().prop_map(Op::Release),
            1 => (0i64..50).prop_map(Op::Idle),
            4 => id().prop_map(Op::Acknowledge),
            1 => Just(Op::Snapshot),
        ]
    }

    fn id(n: u64) -> StreamId {
        StreamId {
            ms: n / 7,
            seq: n % 7,
        }
    }

    fn contents(group: &Group) -> BTreeMap<StreamId, Given> {
        (group.pending().iter())
            .map(|(id, p)| {
                (
                    *id,
                    (
                        p.owner_text().first().copied().unwrap_or(NOBODY),
                        p.delivered_ms(),
                        p.deliveries,
                    ),
                )
            })
            .collect()
    }

    proptest! {
        /// Each entry has one consumer, each consumer exactly its own entries, and clones do not change.
        #[test]
        fn group_behaves_like_a_map(ops in prop::collection::vec(op(), 1..300)) {
            let mut groups = Groups::default();
            prop_assert!(groups.add(b"g", Group::new(id(0), 0)) && !groups.add(b"g", Group::new(id(1), 1)));
            let (mut model, mut consumers) = (BTreeMap::<StreamId, Given>::new(), BTreeMap::<u8, i64>::new());
            let (mut copy, mut queue) = (None, Vec::<StreamId>::new());
            for (now, op) in (0i64..).zip(ops) {
                groups.edit(b"g", |group| match op {
                    Op::Add(c) => {
                        let fresh = !consumers.contains_key(&c);
                        assert_eq!(group.add_consumer(&[c], now).is_some(), fresh);
                        consumers.entry(c).or_insert(now);
                    }
                    Op::Delete(c) => {
                        let had = model.values().filter(|given| given.0 == c).count();
                        let had = consumers.remove(&c).map(|_| had);
                        assert_eq!(group.delete_consumer(&[c]), had);
                        model.retain(|_, given| given.0 != c);
                    }
                    Op::Assign(n, c) => {
                        let Some(owner) = group.see_consumer(&[c], now) else {
                            assert!(!consumers.contains_key(&c));
                            return;
                        };
                        consumers.insert(c, now);
                        group.assign(id(n), Pending::new(owner, now, 1));
                        model.insert(id(n), (c, now, 1));
                        queue.retain(|released| *released != id(n));
                    }
                    Op::Release(n) => {
                        if group.pending().get(&id(n)).is_some() {
                            group.release(id(n), 5);
                            model.insert(id(n), (NOBODY, 0, 5));
                            queue.retain(|released| *released != id(n));
                            queue.push(id(n));
                        }
                    }
                    Op::Idle(ms) => {
                        let (found, next) = group.idle_since(now - ms);
                        let found: Vec<StreamId> = found.collect();
                        let mut owned: Vec<_> = (model.iter())
                            .filter(|(_, given)| given.0 != NOBODY)
                            .map(|(id, given)| (given.1, *id))
                            .collect();
                        owned.sort();
                        let late = owned.partition_point(|(time, _)| *time <= now - ms);
                        assert_eq!(next, owned.get(late).map(|(time, _)| *time));
                        let old = owned[..late].iter().map(|(_, id)| *id);
                        assert_eq!(found, queue.iter().copied().chain(old).collect::<Vec<_>>());
                    }
                    Op::Again(n) => {
                        group.delivered_again(id(n), now);
                        if let Some(given) = model.get_mut(&id(n)).filter(|given| given.0 != NOBODY) {
                            *given = (given.0, now, given.2 + 1);
                        }
                    }
                    Op::Acknowledge(n) => {
                        let was = group.acknowledge(id(n)).map(|p| p.deliveries);
                        assert_eq!(was, model.remove(&id(n)).map(|given| given.2));
                        queue.retain(|released| *released != id(n));
                    }
                    Op::Snapshot => copy = Some((group.clone(), model.clone())),
                });
                groups.invariants();
            }
            let group = groups.get(b"g").unwrap();
            prop_assert_eq!(contents(group), model.clone());
            for (name, consumer) in group.consumers().iter() {
                let mine: Vec<StreamId> = consumer.pending().iter().map(|(id, ())| *id).collect();
                let his: Vec<StreamId> = (model.iter().filter(|(_, given)| given.0 == name[0])).map(|(id, _)| *id).collect();
                prop_assert_eq!(mine, his);
                prop_assert_eq!(consumers.remove(&name[0]), Some(consumer.seen_ms));
            }
            prop_assert!(consumers.is_empty());
            if let Some((copy, model)) = copy {
                prop_assert_eq!(contents(&copy), model);
            }
            while !groups.free_step(1) {}
            prop_assert!(groups.is_empty());
        }
    }
}
