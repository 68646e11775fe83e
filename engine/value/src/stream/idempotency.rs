//! Which messages producers have added, so that a repeated XADD adds no second entry (`IDMP`, `IDMPAUTO`).
//!
//! Each producer's newest messages are remembered: up to [`Idempotency::max_size`], for [`Idempotency::duration_s`].
//! The age of a message is that of its entry's id. What is too old is ignored at once, and removed step by step when
//! messages are added.

use alloc::vec::Vec;

use super::group::Name;
use super::id::StreamId;
use crate::ordered_map::OrderedMap;
use xxhash_rust::xxh3::Xxh3;

/// Identifies a message: the names that the producer gave itself and the message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageKey<'a> {
    /// The producer.
    pub producer: &'a [u8],
    /// The message.
    pub message: &'a [u8],
}

/// The default for [`Idempotency::duration_s`].
const DEFAULT_DURATION_S: u64 = 100;
/// The default for [`Idempotency::max_size`].
const DEFAULT_MAX_SIZE: u64 = 100;
/// How many other producers are examined for old messages when a message is added.
const PRODUCERS_PER_STEP: usize = 2;
/// Approximate memory of a message besides its name, which two trees share.
const MESSAGE_BYTES: usize = 112;
/// Approximate memory of a producer besides its name.
const PRODUCER_BYTES: usize = 96;

/// The remembered messages of a stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Idempotency {
    /// For how many seconds messages are remembered.
    pub duration_s: u64,
    /// How many messages of each producer are remembered.
    pub max_size: u64,
    /// Number of messages ever added.
    pub added: u64,
    /// Number of repeated messages ever refused.
    pub duplicates: u64,
    producers: OrderedMap<Name, Producer>,
    /// The producer that was examined last for old messages.
    examined: Option<Name>,
    messages: usize,
    bytes: usize,
}

/// The messages of a producer. None is without messages.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Producer {
    /// The entry of each message.
    entries: OrderedMap<Name, StreamId>,
    /// The messages, oldest first.
    by_age: OrderedMap<(StreamId, Name), ()>,
}

impl Producer {
    fn remove_first(&mut self) -> Option<Name> {
        let (first, ()) = self.by_age.first()?;
        let first = first.clone();
        self.by_age.remove(&first);
        self.entries.remove(&*first.1);
        Some(first.1)
    }
}

impl Default for Idempotency {
    fn default() -> Idempotency {
        Idempotency::new(DEFAULT_DURATION_S, DEFAULT_MAX_SIZE)
    }
}

impl Idempotency {
    /// Nothing is remembered yet.
    pub fn new(duration_s: u64, max_size: u64) -> Idempotency {
        Idempotency {
            duration_s,
            max_size,
            added: 0,
            duplicates: 0,
            producers: OrderedMap::default(),
            examined: None,
            messages: 0,
            bytes: 0,
        }
    }

    /// The name of a message whose producer gave it none: a hash of its fields and values, in any order.
    pub fn name_of(pairs: &[&[u8]]) -> [u8; 16] {
        let mut sum = 0u128;
        for pair in pairs.as_chunks::<2>().0 {
            let mut hasher = Xxh3::new();
            for text in pair {
                hasher.update(&(text.len() as u64).to_le_bytes());
                hasher.update(text);
            }
            sum = sum.wrapping_add(hasher.digest128());
        }
        sum.to_be_bytes()
    }

    /// Whether a message with this entry is too old to be remembered.
    fn is_old(&self, entry: StreamId, now_ms: u64) -> bool {
        entry
            .ms
            .saturating_add(self.duration_s.saturating_mul(1000))
            < now_ms
    }

    /// The entry of a message.
    pub fn find(&self, key: MessageKey<'_>, now_ms: u64) -> Option<StreamId> {
        let entry = *self.producers.get(key.producer)?.entries.get(key.message)?;
        (!self.is_old(entry, now_ms)).then_some(entry)
    }

    /// Remembers the entry of a message, and forgets old messages.
    pub fn record(&mut self, key: MessageKey<'_>, entry: StreamId, now_ms: u64) {
        self.insert(key, entry);
        self.shrink(key.producer, now_ms);
        for _ in 0..PRODUCERS_PER_STEP {
            let next = match &self.examined {
                Some(last) => self.producers.iter_after(last).next(),
                None => self.producers.first(),
            };
            self.examined = next.map(|(name, _)| name.clone());
            if let Some(name) = self.examined.clone() {
                self.shrink(&name, now_ms);
            }
        }
    }

    /// Remembers the entry of a message.
    pub fn insert(&mut self, key: MessageKey<'_>, entry: StreamId) {
        if self.producers.get(key.producer).is_none() {
            let name = Name::from(key.producer);
            self.producers.insert(name, Producer::default());
            self.bytes += PRODUCER_BYTES + key.producer.len();
        }
        let Some(producer) = self.producers.get_mut(key.producer) else {
            return;
        };
        let name = Name::from(key.message);
        if let Some(old) = producer.entries.insert(name.clone(), entry) {
            producer.by_age.remove(&(old, name.clone()));
        } else {
            self.messages += 1;
            self.bytes += MESSAGE_BYTES + name.len();
        }
        producer.by_age.insert((entry, name), ());
    }

    /// Forgets what a producer has too much, and what is too old.
    fn shrink(&mut self, name: &[u8], now_ms: u64) {
        let limit = self.max_size;
        while let Some(producer) = self.producers.get(name) {
            let Some(((oldest, _), ())) = producer.by_age.first() else {
                break;
            };
            if producer.by_age.len() as u64 <= limit && !self.is_old(*oldest, now_ms) {
                break;
            }
            let Some(producer) = self.producers.get_mut(name) else {
                break;
            };
            if let Some(message) = producer.remove_first() {
                self.messages -= 1;
                self.bytes -= MESSAGE_BYTES + message.len();
            }
            if producer.by_age.is_empty() {
                self.producers.remove(name);
                self.bytes -= PRODUCER_BYTES + name.len();
            }
        }
    }

    /// Forgets everything that is too old. This takes time for each producer.
    pub fn forget_old(&mut self, now_ms: u64) {
        let names: Vec<Name> = (self.producers.iter())
            .filter(|(_, producer)| {
                let oldest = producer.by_age.first();
                oldest.is_some_and(|((oldest, _), ())| self.is_old(*oldest, now_ms))
            })
            .map(|(name, _)| name.clone())
            .collect();
        names.iter().for_each(|name| self.shrink(name, now_ms));
    }

    /// Changes the limits, and forgets all messages.
    pub fn configure(&mut self, duration_s: u64, max_size: u64) {
        let (added, duplicates) = (self.added, self.duplicates);
        *self = Idempotency {
            added,
            duplicates,
            ..Idempotency::new(duration_s, max_size)
        };
    }

    /// Number of producers with messages.
    pub fn producers_len(&self) -> usize {
        self.producers.len()
    }

    /// Number of messages.
    pub fn len(&self) -> usize {
        self.messages
    }

    /// Whether no messages are remembered.
    pub fn is_empty(&self) -> bool {
        self.messages == 0
    }

    /// The first producer whose name sorts after `last`, with its number of messages.
    pub fn producer_after(&self, last: Option<&Name>) -> Option<(&Name, usize)> {
        let next = match last {
            Some(last) => self.producers.iter_after(last).next(),
            None => self.producers.first(),
        };
        next.map(|(name, producer)| (name, producer.by_age.len()))
    }

    /// The messages of a producer with their entries, oldest first.
    pub fn messages(&self, producer: &[u8]) -> impl Iterator<Item = (&Name, StreamId)> {
        let producer = self.producers.get(producer);
        let all = producer.into_iter().flat_map(|p| p.by_age.iter());
        all.map(|((entry, name), ())| (name, *entry))
    }

    /// Approximate heap memory.
    pub(crate) fn memory_bytes(&self) -> usize {
        size_of::<Idempotency>() + self.bytes
    }

    /// Frees about `budget` chunks; returns whether everything is freed.
    pub(crate) fn free_step(&mut self, budget: usize) -> bool {
        (self.messages, self.bytes) = (0, 0);
        match self.producers.last_mut() {
            None => true,
            Some((name, producer)) => {
                if producer.entries.free_step(budget) && producer.by_age.free_step(budget) {
                    let name = name.clone();
                    self.producers.remove(&*name);
                }
                self.producers.is_empty()
            }
        }
    }

    /// Checks the consistency; O(n).
    pub fn invariants(&self) {
        let (mut messages, mut bytes) = (0, 0);
        for (name, producer) in self.producers.iter() {
            assert!(!producer.by_age.is_empty());
            assert_eq!(producer.by_age.len(), producer.entries.len());
            for ((entry, message), ()) in producer.by_age.iter() {
                assert_eq!(producer.entries.get(&**message), Some(entry));
                bytes += MESSAGE_BYTES + message.len();
            }
            messages += producer.by_age.len();
            bytes += PRODUCER_BYTES + name.len();
        }
        assert_eq!((messages, bytes), (self.messages, self.bytes));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;

    fn key<'a>(producer: &'a str, message: &'a str) -> MessageKey<'a> {
        MessageKey {
            producer: producer.as_bytes(),
            message: message.as_bytes(),
        }
    }

    #[test]
    fn messages_are_forgotten_by_number_and_age() {
        let mut all = Idempotency::new(2, 3);
        for n in 1..=5u64 {
            all.record(
                key("p", &format!("m{n}")),
                StreamId::new(n * 100, 0),
                n * 100,
            );
            all.invariants();
        }
        assert_eq!(all.find(key("p", "m2"), 500), None);
        assert_eq!(all.find(key("p", "m3"), 500), Some(StreamId::new(300, 0)));
        assert_eq!(all.find(key("q", "m3"), 500), None);
        assert_eq!(all.find(key("p", "m3"), 2300), Some(StreamId::new(300, 0)));
        assert_eq!(all.find(key("p", "m3"), 2301), None);
        assert_eq!(all.len(), 3);
        // Messages of other producers remove it in the end.
        for n in 0..3u64 {
            all.record(key(&format!("q{n}"), "m"), StreamId::new(3000, n), 3000);
            all.invariants();
        }
        assert_eq!((all.producers_len(), all.len()), (3, 3));
        all.forget_old(6000);
        assert!(all.is_empty());
        all.invariants();
    }

    #[test]
    fn names_of_messages_depend_on_their_fields_but_not_on_the_order() {
        let name = |pairs: &[&str]| {
            let pairs: Vec<&[u8]> = pairs.iter().map(|text| text.as_bytes()).collect();
            Idempotency::name_of(&pairs)
        };
        assert_eq!(name(&["a", "b", "c", "d"]), name(&["c", "d", "a", "b"]));
        let different = [
            name(&["a", "b", "c", "d"]),
            name(&["a", "d", "c", "b"]),
            name(&["b", "a", "c", "d"]),
            name(&["a", "b"]),
            name(&["ab", ""]),
            name(&["", "ab"]),
        ];
        for (n, one) in different.iter().enumerate() {
            assert!(!different[n + 1..].contains(one));
        }
    }
}
