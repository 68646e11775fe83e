//! The miniature of the policies that draw samples: LRU, LFU, TTL and random.

use alloc::vec::Vec;
use reprise_keyspace::data::access::INITIAL_COUNTER;

use super::miniature::{Id, Miniature, Order, Policy, SampledKey};

/// The server keeps good candidates in a pool. Without one, twice as many samples find about as good a key.
const SAMPLES_FACTOR: u32 = 2;
const SAMPLES_MAX: u32 = 16;

/// The place of a key that is not held.
const NOWHERE: u16 = u16::MAX;

/// The keys of one miniature.
#[derive(Debug, Default)]
pub(super) struct Sampling {
    /// The keys with their LFU counters, in no order.
    members: Vec<(Id, u8)>,
    /// The position of each [`Id`] in the list of keys.
    places: Vec<u16>,
    bytes: u64,
    /// The state of a linear congruential generator.
    random: u64,
}

impl Sampling {
    fn draw(&mut self) -> (Id, u8) {
        self.random = (self.random.wrapping_mul(6_364_136_223_846_793_005)).wrapping_add(1);
        self.members[(((self.random >> 32) * self.members.len() as u64) >> 32) as usize]
    }
}

impl Miniature for Sampling {
    fn add_id(&mut self) {
        self.places.push(NOWHERE);
    }

    fn holds(&self, id: Id) -> bool {
        self.places[usize::from(id)] != NOWHERE
    }

    fn insert(&mut self, id: Id, keys: &[SampledKey], _: &Policy) {
        self.places[usize::from(id)] = self.members.len() as u16;
        self.members.push((id, INITIAL_COUNTER as u8));
        self.bytes += u64::from(keys[usize::from(id)].bytes);
    }

    fn on_use(&mut self, id: Id, key: &SampledKey, policy: &Policy) {
        if policy.order == Order::Lfu {
            let (_, counter) = &mut self.members[usize::from(self.places[usize::from(id)])];
            *counter = decayed(*counter, key, policy);
            let rises = counter.saturating_sub(INITIAL_COUNTER as u8) <= policy.rises_up_to;
            *counter = counter.saturating_add(rises.into());
        }
    }

    fn resize(&mut self, _: Id, key: &SampledKey, bytes: u32) {
        self.bytes = self.bytes + u64::from(bytes) - u64::from(key.bytes);
    }

    fn remove(&mut self, id: Id, key: &SampledKey) {
        let place = core::mem::replace(&mut self.places[usize::from(id)], NOWHERE);
        self.members.swap_remove(place.into());
        if let Some(&(moved, _)) = self.members.get(usize::from(place)) {
            self.places[usize::from(moved)] = place;
        }
        self.bytes -= u64::from(key.bytes);
    }

    fn choose(&mut self, keys: &[SampledKey], policy: &Policy) -> Id {
        let count = match policy.order {
            Order::Random => 1,
            _ => (policy.samples * SAMPLES_FACTOR).clamp(1, SAMPLES_MAX),
        };
        let score = |&(id, counter): &(Id, u8)| {
            let key = &keys[usize::from(id)];
            match policy.order {
                Order::Lfu => decayed(counter, key, policy).into(),
                Order::Ttl => key.deadline,
                _ => key.used_s.into(),
            }
        };
        let least = (0..count).map(|_| self.draw()).min_by_key(score);
        least.map_or(0, |(id, _)| id)
    }

    fn len(&self) -> usize {
        self.members.len()
    }

    fn bytes(&self) -> u64 {
        self.bytes
    }

    fn memory(&self) -> usize {
        self.members.capacity() * size_of::<(Id, u8)>() + self.places.capacity() * size_of::<u16>()
    }
}

/// An LFU counter, less its decay since the key was last used.
fn decayed(counter: u8, key: &SampledKey, policy: &Policy) -> u8 {
    let minutes = (policy.now_s / 60).wrapping_sub(key.used_s / 60);
    let periods = minutes.checked_div(policy.decay_minutes).unwrap_or(0);
    counter.saturating_sub(periods.try_into().unwrap_or(u8::MAX))
}
