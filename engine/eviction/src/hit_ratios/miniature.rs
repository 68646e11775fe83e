//! A cache in miniature: it holds keys of the sample, and evicts as the server's policy would.

use core::fmt::Debug;

/// The index of a key in the sample.
pub(super) type Id = u16;

/// What all miniatures know of a key.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SampledKey {
    pub hash: u64,
    pub db: u32,
    /// The key's memory when it was last written.
    pub bytes: u32,
    /// Unix milliseconds, or [`NEVER`].
    pub deadline: u64,
    /// When it was last used, in monotonic seconds.
    pub used_s: u32,
    /// The number of miniatures that hold it; 0 if its index is free.
    pub holders: u8,
    /// The server has missed it, so its next write is no further use.
    pub is_awaited: bool,
}

/// The deadline of a key that does not expire.
pub(super) const NEVER: u64 = u64::MAX;

/// The order of eviction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    Adaptive,
    Lru,
    Lfu,
    Random,
    Ttl,
}

/// The policy, as of one use of a key.
#[derive(Clone, Copy, Debug)]
pub(super) struct Policy {
    pub order: Order,
    /// Monotonic seconds.
    pub now_s: u32,
    /// `maxmemory-samples`.
    pub samples: u32,
    /// `lfu-decay-time`.
    pub decay_minutes: u32,
    /// An LFU counter rises if it is at most this far above a new key's.
    pub rises_up_to: u8,
    /// Most keys in the window of an adaptive policy.
    pub window: usize,
}

/// The keys of a miniature, in the form that its policy needs. All methods but the first three are for keys that it holds.
pub(super) trait Miniature: Debug + Default {
    /// Makes room for one more [`Id`].
    fn add_id(&mut self);

    fn holds(&self, id: Id) -> bool;

    /// Adds a key that it does not hold.
    fn insert(&mut self, id: Id, keys: &[SampledKey], policy: &Policy);

    /// Records a use, before the key's time of use is set.
    fn on_use(&mut self, id: Id, key: &SampledKey, policy: &Policy);

    /// The key is about to get another size.
    fn resize(&mut self, id: Id, key: &SampledKey, bytes: u32);

    fn remove(&mut self, id: Id, key: &SampledKey);

    /// The key that the policy would evict, and that the caller must remove. There must be one.
    fn choose(&mut self, keys: &[SampledKey], policy: &Policy) -> Id;

    /// The number of keys in the miniature.
    fn len(&self) -> usize;

    /// The memory of the keys in the miniature.
    fn bytes(&self) -> u64;

    /// The memory of the miniature itself.
    fn memory(&self) -> usize;
}
