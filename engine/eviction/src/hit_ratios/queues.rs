//! The miniature of the [adaptive policies](crate::adaptive).
//!
//! The server's hand meets keys in an order that has nothing to do with their age, which matters when a load goes through
//! more keys than fit. So the main part and the unused keys are divided into sectors by hash, and a hand goes through one after
//! the other.

use alloc::vec::Vec;
use reprise_keyspace::data::access::EvictionState;

use super::miniature::{Id, Miniature, Policy, SampledKey};
use crate::adaptive::ghosts::{Ghosts, Part};
use crate::adaptive::{ROUNDS_MAX, SLACK_PART, WINDOW_PART};

const SECTORS: u8 = 16;

/// The queues: the first sectors of the main part and of the unused keys, and the others.
const MAIN: u8 = 0;
const UNUSED: u8 = SECTORS;
const WINDOW: u8 = 2 * SECTORS;
const PROBATION: u8 = WINDOW + 1;
const NOWHERE: u8 = WINDOW + 2;

/// Most unused keys in a row that are spared for being young.
const SPARED_MAX: usize = 8;

/// The mean idle time is taken over about this many keys.
const MEAN_OF: f32 = 16.0;

#[derive(Clone, Copy, Debug)]
struct Node {
    before: Id,
    after: Id,
    queue: u8,
    uses: u8,
}

/// A ring of nodes.
#[derive(Clone, Copy, Debug, Default)]
struct Queue {
    oldest: Id,
    len: u16,
}

/// A way round the sectors of one part.
#[derive(Clone, Copy, Debug, Default)]
struct Hand {
    sector: u8,
    /// The keys that it has still to pass there.
    left: u16,
    /// The mean idle time of the candidates that the hand has passed lately.
    mean_idle_s: f32,
}

/// The queues of one miniature.
#[derive(Debug, Default)]
pub(super) struct Queues {
    /// By [`Id`].
    nodes: Vec<Node>,
    sectors: [[Queue; SECTORS as usize]; 2],
    window: Queue,
    probation: Queue,
    ghosts: Ghosts,
    len: usize,
    bytes: u64,
    probation_bytes: u64,
    unused_len: usize,
    /// For the main part, and for the unused keys.
    hands: [Hand; 2],
}

/// Keys of the sample have some bits of their own hash in common.
fn mixed_hash(key: &SampledKey) -> u64 {
    (key.hash.wrapping_mul(0x9E37_79B9_7F4A_7C15)).rotate_right(16)
}

fn sector(key: &SampledKey) -> u8 {
    (mixed_hash(key) >> 8) as u8 % SECTORS
}

fn is_unused(queue: u8) -> bool {
    (UNUSED..WINDOW).contains(&queue)
}

impl Queues {
    fn node(&mut self, id: Id) -> &mut Node {
        &mut self.nodes[usize::from(id)]
    }

    fn queue(&mut self, queue: u8) -> &mut Queue {
        match queue {
            WINDOW => &mut self.window,
            PROBATION => &mut self.probation,
            _ => &mut self.sectors[usize::from(queue / SECTORS)][usize::from(queue % SECTORS)],
        }
    }

    fn link(&mut self, queue: u8, id: Id, key: &SampledKey, uses: u8) {
        let (before, after) = match *self.queue(queue) {
            Queue { len: 0, .. } => (id, id),
            Queue { oldest, .. } => (self.node(oldest).before, oldest),
        };
        *self.node(id) = Node {
            before,
            after,
            queue,
            uses,
        };
        self.node(before).after = id;
        self.node(after).before = id;
        let ring = self.queue(queue);
        (ring.oldest, ring.len) = (after, ring.len + 1);
        self.unused_len += usize::from(is_unused(queue));
        if queue == PROBATION {
            self.probation_bytes += u64::from(key.bytes);
        }
    }

    fn unlink(&mut self, id: Id, key: &SampledKey) {
        let node = *self.node(id);
        self.node(id).queue = NOWHERE;
        self.node(node.before).after = node.after;
        self.node(node.after).before = node.before;
        let ring = self.queue(node.queue);
        ring.len -= 1;
        if ring.oldest == id {
            ring.oldest = node.after;
        }
        self.unused_len -= usize::from(is_unused(node.queue));
        if node.queue == PROBATION {
            self.probation_bytes -= u64::from(key.bytes);
        }
    }

    fn move_to(&mut self, queue: u8, id: Id, key: &SampledKey, uses: u8) {
        self.unlink(id, key);
        self.link(queue, id, key, uses);
    }

    fn probation_share(&self) -> u64 {
        (self.bytes as f64 * self.ghosts.probation_share()) as u64
    }

    fn admit(&mut self, id: Id, key: &SampledKey) {
        let uses = self.node(id).uses;
        if self.ghosts.take(key.db as usize, mixed_hash(key), self.len) {
            self.move_to(MAIN + sector(key), id, key, 1);
        } else if self.probation_bytes > self.probation_share() + self.bytes / SLACK_PART as u64 {
            let part = if uses == 0 { UNUSED } else { MAIN };
            self.move_to(part + sector(key), id, key, uses);
        } else {
            self.move_to(PROBATION, id, key, (uses == EvictionState::USES_MAX).into());
        }
    }

    /// Moves the hand of a part past one key. There must be one.
    fn advance(&mut self, part: u8) -> Id {
        let mut hand = self.hands[usize::from(part / SECTORS)];
        while hand.left == 0 || self.queue(part + hand.sector).len == 0 {
            hand.sector = (hand.sector + 1) % SECTORS;
            hand.left = self.queue(part + hand.sector).len;
        }
        hand.left -= 1;
        self.hands[usize::from(part / SECTORS)] = hand;
        let id = self.queue(part + hand.sector).oldest;
        self.queue(part + hand.sector).oldest = self.node(id).after;
        id
    }

    /// Whether a candidate is too old to be spared.
    fn is_old(&mut self, part: u8, key: &SampledKey, policy: &Policy) -> bool {
        let idle_s = policy.now_s.saturating_sub(key.used_s);
        let mean_s = &mut self.hands[usize::from(part / SECTORS)].mean_idle_s;
        *mean_s += (idle_s as f32 - *mean_s) / MEAN_OF;
        idle_s >= *mean_s as u32 / if part == MAIN { 2 } else { 1 }
    }

    /// While probation has more than its share, moves its oldest keys to the main part, up to the first that is unused.
    fn end_probations(&mut self, keys: &[SampledKey]) -> Option<Id> {
        let share = self.probation_share();
        while self.probation.len > 0 && (self.probation_bytes > share || self.is_only_queued()) {
            let id = self.probation.oldest;
            let key = &keys[usize::from(id)];
            match self.node(id).uses {
                0 => return Some(id),
                _ => self.move_to(MAIN + sector(key), id, key, 1),
            }
        }
        None
    }

    fn is_only_queued(&self) -> bool {
        self.len == usize::from(self.window.len + self.probation.len)
    }

    fn choose_unused(&mut self, keys: &[SampledKey], policy: &Policy) -> Id {
        for _ in 0..SPARED_MAX {
            let id = self.advance(UNUSED);
            if self.is_old(UNUSED, &keys[usize::from(id)], policy) {
                return id;
            }
        }
        self.advance(UNUSED)
    }

    fn choose_in_main(&mut self, keys: &[SampledKey], policy: &Policy) -> Id {
        loop {
            let id = self.advance(MAIN);
            let uses = self.node(id).uses.min(ROUNDS_MAX);
            if uses == 0 && self.is_old(MAIN, &keys[usize::from(id)], policy) {
                return id;
            }
            self.node(id).uses = uses.saturating_sub(1);
        }
    }
}

impl Miniature for Queues {
    fn add_id(&mut self) {
        self.nodes.push(Node {
            before: 0,
            after: 0,
            queue: NOWHERE,
            uses: 0,
        });
    }

    fn holds(&self, id: Id) -> bool {
        self.nodes[usize::from(id)].queue != NOWHERE
    }

    fn insert(&mut self, id: Id, keys: &[SampledKey], policy: &Policy) {
        let key = &keys[usize::from(id)];
        self.link(WINDOW, id, key, 0);
        self.len += 1;
        self.bytes += u64::from(key.bytes);
        self.ghosts.fit(self.len);
        let window = policy.window.min(self.len / WINDOW_PART).max(1);
        while usize::from(self.window.len) > window {
            let id = self.window.oldest;
            self.admit(id, &keys[usize::from(id)]);
        }
    }

    fn on_use(&mut self, id: Id, key: &SampledKey, _: &Policy) {
        if is_unused(self.node(id).queue) {
            self.move_to(MAIN + sector(key), id, key, 0);
        }
        let node = self.node(id);
        node.uses = (node.uses + 1).min(EvictionState::USES_MAX);
    }

    fn resize(&mut self, id: Id, key: &SampledKey, bytes: u32) {
        let resized = |all: u64| all + u64::from(bytes) - u64::from(key.bytes);
        self.bytes = resized(self.bytes);
        if self.node(id).queue == PROBATION {
            self.probation_bytes = resized(self.probation_bytes);
        }
    }

    fn remove(&mut self, id: Id, key: &SampledKey) {
        self.unlink(id, key);
        self.len -= 1;
        self.bytes -= u64::from(key.bytes);
    }

    fn choose(&mut self, keys: &[SampledKey], policy: &Policy) -> Id {
        let (id, part) = match self.end_probations(keys) {
            released if self.unused_len > 0 => {
                let older = self.choose_unused(keys, policy);
                if let Some(id) = released {
                    let key = &keys[usize::from(id)];
                    self.move_to(UNUSED + sector(key), id, key, 0);
                }
                (older, Part::Probation)
            }
            Some(id) => (id, Part::Probation),
            None if self.is_only_queued() => return self.window.oldest,
            None => (self.choose_in_main(keys, policy), Part::Main),
        };
        let key = &keys[usize::from(id)];
        self.ghosts.add(key.db as usize, mixed_hash(key), part);
        id
    }

    fn len(&self) -> usize {
        self.len
    }

    fn bytes(&self) -> u64 {
        self.bytes
    }

    fn memory(&self) -> usize {
        self.nodes.capacity() * size_of::<Node>() + self.ghosts.bytes()
    }
}
