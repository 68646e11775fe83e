//! Replication IDs, which name histories of writes.
//!
//! A pair (id, offset) identifies one byte of one history for ever. A server gives its replicas its *current* ID.
//! After a promotion it also remembers the *previous* ID, and up to which offset it shares that history, so that the
//! old primary's other replicas can continue with it. Source: the PSYNC2 protocol as documented on redis.io ("How
//! Redis replication works").
//!
//! ```text
//! history A:  ──────────────────────┬──────▶ (bytes that only the dead primary had)
//!                                   │ promoted here
//! history B:                        └──────▶ current = B, previous = A up to this offset
//! ```
//!
//! Earlier IDs are remembered, too: after several promotions a replica of the first primary can still continue. Redis
//! remembers one, and INFO shows one.
//!
//! Rules that keep every pair unique:
//! * a primary that stops counting its writes (its backlog is freed) takes a new ID and forgets the previous one;
//! * a promoted replica takes a new ID and keeps the old one as previous, up to its current offset;
//! * a full synchronisation replaces both IDs by the primary's;
//! * a partial synchronisation with a primary whose ID has changed makes the old ID the previous one, up to the
//!   current offset.

use alloc::collections::VecDeque;
use core::fmt;
use core::str;
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng};

/// A replication ID: 40 characters, usually hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct ReplId([u8; ReplId::LEN]);

impl ReplId {
    /// Length of an ID.
    pub(crate) const LEN: usize = 40;

    /// The ID that means "none": forty zeros.
    pub(crate) const NONE: ReplId = ReplId([b'0'; ReplId::LEN]);

    /// Parses an ID from a message or file: exactly 40 visible ASCII characters.
    pub fn parse(text: &[u8]) -> Option<ReplId> {
        let id: [u8; ReplId::LEN] = text.try_into().ok()?;
        id.iter().all(u8::is_ascii_graphic).then_some(ReplId(id))
    }

    /// The characters.
    pub fn as_str(&self) -> &str {
        // The constructors accept only ASCII.
        str::from_utf8(&self.0).unwrap_or_default()
    }

    /// Whether a peer's text is this ID, ignoring case.
    pub fn matches(&self, text: &[u8]) -> bool {
        self.0.eq_ignore_ascii_case(text)
    }

    fn random(rng: &mut ChaCha8Rng) -> ReplId {
        ReplId(hex(rng))
    }
}

impl fmt::Display for ReplId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Debug for ReplId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The current and previous ID of a server, and the random generator for new ones.
#[derive(Debug)]
pub struct Ids {
    rng: ChaCha8Rng,
    first: ReplId,
    current: ReplId,
    /// The IDs that our history had before, the latest first.
    previous: VecDeque<Previous>,
}

/// How many previous IDs are remembered.
const MAX_PREVIOUS: usize = 8;

#[derive(Clone, Copy, Debug)]
struct Previous {
    id: ReplId,
    /// Up to this offset both histories are the same.
    until: u64,
}

impl Ids {
    /// Starts with a new ID. Use a seed of its own for replication.
    pub fn new(seed: [u8; 32]) -> Ids {
        let mut rng = ChaCha8Rng::from_seed(seed);
        let current = ReplId::random(&mut rng);
        Ids {
            rng,
            first: current,
            current,
            previous: VecDeque::new(),
        }
    }

    /// The ID with which this process began. No other process began with it.
    pub(super) fn first(&self) -> ReplId {
        self.first
    }

    /// `master_replid`: the ID of the current history.
    pub fn current(&self) -> ReplId {
        self.current
    }

    /// `master_replid2`: the previous ID, or forty zeros.
    pub fn previous(&self) -> ReplId {
        (self.previous.front()).map_or(ReplId::NONE, |previous| previous.id)
    }

    /// `second_repl_offset`: the last byte, counted from one, that may be requested with the previous ID; -1 without
    /// one.
    pub fn second_offset(&self) -> i64 {
        (self.previous.front()).map_or(-1, |previous| previous.until as i64 + 1)
    }

    /// Whether history `id` up to `offset` is a prefix of ours. Does not check that our history reaches that far.
    pub fn shares(&self, id: &[u8], offset: u64) -> bool {
        self.current.matches(id)
            || (self.previous.iter())
                .any(|previous| previous.id.matches(id) && offset <= previous.until)
    }

    /// Up to which offset we are known to share this earlier history.
    pub(crate) fn shared_until(&self, id: &[u8]) -> Option<u64> {
        let previous = self
            .previous
            .iter()
            .find(|previous| previous.id.matches(id));
        previous.map(|previous| previous.until)
    }

    /// Takes a new ID and forgets the previous ones.
    pub(crate) fn renew(&mut self) {
        self.current = ReplId::random(&mut self.rng);
        self.previous.clear();
    }

    /// Takes a new ID that continues the current history from `offset` on: a promotion.
    pub(crate) fn shift(&mut self, offset: u64) {
        let id = ReplId::random(&mut self.rng);
        self.continue_as(id, offset);
    }

    /// The primary that we follow has changed its ID; its history continues from `offset`.
    pub(crate) fn continue_as(&mut self, id: ReplId, offset: u64) {
        for previous in &mut self.previous {
            previous.until = previous.until.min(offset);
        }
        self.previous.push_front(Previous {
            id: self.current,
            until: offset,
        });
        self.previous.truncate(MAX_PREVIOUS);
        self.current = id;
    }

    /// Takes the primary's ID after a full synchronisation.
    pub fn adopt(&mut self, id: ReplId) {
        self.current = id;
        self.previous.clear();
    }

    /// Takes a replica's own ID from its files, and the earlier ones, the oldest first, each up to its offset.
    pub(crate) fn restore(&mut self, id: ReplId, earlier: &[(ReplId, u64)]) {
        self.current = id;
        let latest = earlier.iter().rev().take(MAX_PREVIOUS);
        self.previous = latest.map(|&(id, until)| Previous { id, until }).collect();
    }

    /// Makes `id` the previous ID, up to `offset`, and keeps the current one: a primary restarted from a file.
    pub(crate) fn descend_from(&mut self, id: ReplId, offset: u64) {
        self.previous = [Previous { id, until: offset }].into();
    }

    /// Forty unguessable characters: the EOF mark of a streamed snapshot.
    pub(super) fn mark(&mut self) -> [u8; ReplId::LEN] {
        hex(&mut self.rng)
    }
}

fn hex(rng: &mut ChaCha8Rng) -> [u8; ReplId::LEN] {
    let mut bytes = [0; ReplId::LEN];
    rng.fill_bytes(&mut bytes);
    bytes.map(|byte| b"0123456789abcdef"[usize::from(byte & 15)])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids() -> Ids {
        Ids::new([7; 32])
    }

    #[test]
    fn new_ids_are_hexadecimal_and_unique() {
        let mut ids = ids();
        let first = ids.current();
        assert!(
            first
                .as_str()
                .bytes()
                .all(|b| b"0123456789abcdef".contains(&b))
        );
        ids.renew();
        assert_ne!(ids.current(), first);
        assert_eq!(ids.previous(), ReplId::NONE);
        assert_eq!(ids.second_offset(), -1);
    }

    #[test]
    fn a_promoted_replica_shares_history_up_to_its_promotion() {
        let mut ids = ids();
        let old = ids.current();
        ids.shift(50);
        assert_eq!((ids.previous(), ids.second_offset()), (old, 51));
        assert!(ids.shares(old.as_str().as_bytes(), 50));
        assert!(!ids.shares(old.as_str().as_bytes(), 51));
        assert!(ids.shares(ids.current().as_str().as_bytes(), 51));
        assert!(!ids.shares(&[b'0'; 40], 0));
        assert!(!ids.shares(b"?", 0));
        // After more promotions the first ID is still known, as far as all have that history.
        ids.shift(60);
        assert!(ids.shares(old.as_str().as_bytes(), 50));
        assert!(!ids.shares(old.as_str().as_bytes(), 51));
        ids.shift(40);
        assert!(ids.shares(old.as_str().as_bytes(), 40));
        assert!(!ids.shares(old.as_str().as_bytes(), 41));
        ids.renew();
        assert!(!ids.shares(old.as_str().as_bytes(), 10));
    }

    #[test]
    fn ids_have_forty_visible_characters() {
        assert!(ReplId::parse(&[b'a'; 40]).is_some());
        assert!(ReplId::parse(&[b'a'; 39]).is_none());
        assert!(ReplId::parse(&[b'\n'; 40]).is_none());
        assert!(ReplId::parse(&[0xc3; 40]).is_none());
        assert!(ReplId::parse(&[b'F'; 40]).unwrap().matches(&[b'f'; 40]));
    }
}
