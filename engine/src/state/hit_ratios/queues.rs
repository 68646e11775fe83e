//! The miniature of the [adaptive policies](crate::state::adaptive).
//!
//! The server's hand meets keys in an order that has nothing to do with their age, which matters when a load goes through
//! more keys than fit. So the main part is divided into sectors by hash, and the hand goes through one after the other.

use alloc::vec::Vec;

use super::miniature::{Id, Miniature, Policy, SampledKey};
use crate::data::access::Standing;
use crate::state::adaptive::ghosts::{Ghosts, Part};
use crate::state::adaptive::{ROUNDS_MAX, SLACK_PART, WINDOW_PART};

/// The queues: the sectors come first.
const SECTORS: u8 = 16;
const WINDOW: u8 = SECTORS;
const PROBATION: u8 = SECTORS + 1;
const NOWHERE: u8 = SECTORS + 2;

/// The mean idle time is of about so many keys.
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

/// See the module's documentation.
#[derive(Debug, Default)]
pub(super) struct Queues {
    /// By [`Id`].
    nodes: Vec<Node>,
    queues: [Queue; NOWHERE as usize],
    ghosts: Ghosts,
    len: usize,
    bytes: u64,
    probation_bytes: u64,
    /// The sector that the hand is in, and how many keys it has still to pass there.
    hand: (u8, u16),
    /// Of the keys without uses that the hand has passed lately.
    mean_idle_s: f32,
}

/// Keys of the sample have some bits of their own hash in common.
fn mixed_hash(key: &SampledKey) -> u64 {
    (key.hash.wrapping_mul(0x9E37_79B9_7F4A_7C15)).rotate_right(16)
}

fn sector(key: &SampledKey) -> u8 {
    (mixed_hash(key) >> 8) as u8 % SECTORS
}

impl Queues {
    fn node(&mut self, id: Id) -> &mut Node {
        &mut self.nodes[usize::from(id)]
    }

    fn queue(&self, queue: u8) -> Queue {
        self.queues[usize::from(queue)]
    }

    fn link(&mut self, queue: u8, id: Id, key: &SampledKey, uses: u8) {
        let (before, after) = match self.queue(queue) {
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
        let ring = &mut self.queues[usize::from(queue)];
        (ring.oldest, ring.len) = (after, ring.len + 1);
        if queue == PROBATION {
            self.probation_bytes += u64::from(key.bytes);
        }
    }

    fn unlink(&mut self, id: Id, key: &SampledKey) {
        let node = *self.node(id);
        self.node(id).queue = NOWHERE;
        self.node(node.before).after = node.after;
        self.node(node.after).before = node.before;
        let ring = &mut self.queues[usize::from(node.queue)];
        ring.len -= 1;
        if ring.oldest == id {
            ring.oldest = node.after;
        }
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
            self.move_to(sector(key), id, key, 1);
        } else if self.probation_bytes > self.probation_share() + self.bytes / SLACK_PART as u64 {
            self.move_to(sector(key), id, key, uses);
        } else {
            self.move_to(PROBATION, id, key, (uses == Standing::USES_MAX).into());
        }
    }

    /// Moves the hand past one key. The main part must have one.
    fn advance(&mut self) -> Id {
        while self.hand.1 == 0 || self.queue(self.hand.0).len == 0 {
            let sector = (self.hand.0 + 1) % SECTORS;
            self.hand = (sector, self.queue(sector).len);
        }
        self.hand.1 -= 1;
        let id = self.queue(self.hand.0).oldest;
        self.queues[usize::from(self.hand.0)].oldest = self.node(id).after;
        id
    }

    /// Whether a key without uses is not far younger than the others.
    fn is_old(&mut self, key: &SampledKey, policy: &Policy) -> bool {
        let idle_s = policy.now_s.saturating_sub(key.used_s) as f32;
        self.mean_idle_s += (idle_s - self.mean_idle_s) / MEAN_OF;
        idle_s as u32 >= (self.mean_idle_s / 2.0) as u32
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
        while usize::from(self.queue(WINDOW).len) > window {
            let id = self.queue(WINDOW).oldest;
            self.admit(id, &keys[usize::from(id)]);
        }
    }

    fn on_use(&mut self, id: Id, _: &SampledKey, _: &Policy) {
        let node = self.node(id);
        node.uses = (node.uses + 1).min(Standing::USES_MAX);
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
        let share = self.probation_share();
        let (id, part) = loop {
            let (window, probation) = (self.queue(WINDOW), self.queue(PROBATION));
            let has_main = self.len > usize::from(window.len + probation.len);
            if probation.len > 0 && (self.probation_bytes > share || !has_main) {
                let (id, key) = (probation.oldest, &keys[usize::from(probation.oldest)]);
                match self.node(id).uses {
                    0 => break (id, Part::Probation),
                    _ => self.move_to(sector(key), id, key, 1),
                }
            } else if has_main {
                let id = self.advance();
                let uses = self.node(id).uses.min(ROUNDS_MAX);
                if uses == 0 && self.is_old(&keys[usize::from(id)], policy) {
                    break (id, Part::Main);
                }
                self.node(id).uses = uses.saturating_sub(1);
            } else {
                return window.oldest;
            }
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
