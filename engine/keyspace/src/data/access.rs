//! The access field of an entry, 24 bits: the time of the last use or, under an LFU policy, a use counter.
//!
//! ```text
//! LRU, LRM  seconds:24, modulo 2²⁴; under LRM only a change counts as a use
//! LFU       minute of the last decay:16, logarithmic counter:8
//! adaptive  seconds + standing × 2²¹, modulo 2²⁴
//! ```
//!
//! The counter rises with a probability that falls as it grows (`lfu-log-factor`), and falls by one for each
//! `lfu-decay-time` minutes. Source: <https://redis.io/docs/latest/develop/reference/eviction/>
//!
//! So a field of LRU is one of an adaptive policy, too: that of an unused key, with the same idle time. Under an adaptive
//! policy the idle time begins again after 24 days, and the key's [`EvictionState`] drops by one.

use super::context::Data;
use crate::config::{DataConfig, MaxmemoryPolicy};
use crate::face::Now;
use crate::random::Random;
use crate::store::{Place, Store};

/// The LFU counter of a new key: above 0, so that new keys are not the first to be evicted.
pub const INITIAL_COUNTER: u32 = 5;

/// All bits of an access field.
pub(crate) const CLOCK_MASK: u32 = 0xFF_FFFF;

/// The bits of an idle time under an adaptive policy.
const ADAPTIVE_IDLE_BITS: u32 = 21;
const ADAPTIVE_IDLE_MASK: u32 = (1 << ADAPTIVE_IDLE_BITS) - 1;

/// The longest idle time that a key brings along under an adaptive policy: it does not begin again for some days.
const LOADED_IDLE_MAX_S: u64 = 21 * 86_400;

/// What an adaptive policy knows of a key, besides the time of its last use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EvictionState {
    /// The key is not on probation, and no use of it is known.
    Unused,
    /// The key is not on probation. The number counts its recent uses, up to [`EvictionState::USES_MAX`].
    Main(u8),
    /// The key is on probation, and has been used there.
    Proven,
    /// The key is on probation, and has not been used there.
    Unproven,
}

impl EvictionState {
    /// Uses are counted up to here.
    pub const USES_MAX: u8 = 4;

    /// The standing and the idle time in an access field.
    #[inline]
    pub fn of(now: Now, access: u32) -> (EvictionState, u32) {
        let behind = idle_s(now, access);
        let standing = match (behind >> ADAPTIVE_IDLE_BITS).wrapping_neg() & 7 {
            0 => EvictionState::Unused,
            6 => EvictionState::Proven,
            7 => EvictionState::Unproven,
            number => EvictionState::Main(number as u8 - 1),
        };
        (standing, behind & ADAPTIVE_IDLE_MASK)
    }

    /// The access field with this standing and idle time.
    #[inline]
    pub fn access(self, now: Now, idle_s: u32) -> u32 {
        let number = match self {
            EvictionState::Unused => 0,
            EvictionState::Main(uses) => u32::from(uses) + 1,
            EvictionState::Proven => 6,
            EvictionState::Unproven => 7,
        };
        (now.access_clock() + (number << ADAPTIVE_IDLE_BITS)).wrapping_sub(idle_s) & CLOCK_MASK
    }
}

/// The access field after one more use under an adaptive policy.
#[inline]
pub(crate) fn after_adaptive_use(now: Now, access: u32) -> u32 {
    let standing = match EvictionState::of(now, access).0 {
        EvictionState::Unused => EvictionState::Main(1),
        EvictionState::Main(uses) => EvictionState::Main((uses + 1).min(EvictionState::USES_MAX)),
        EvictionState::Proven | EvictionState::Unproven => EvictionState::Proven,
    };
    standing.access(now, 0)
}

/// The bits of [`idle_s`] that are the idle time. Keys keep their standing when an adaptive policy is replaced by another.
pub fn idle_mask(store: &Store) -> u32 {
    match store.usage.was_adaptive {
        true => ADAPTIVE_IDLE_MASK,
        false => CLOCK_MASK,
    }
}

/// Whether the access field after a use depends on the one before.
#[inline]
pub(crate) fn counts_uses(config: &DataConfig) -> bool {
    is_lfu(config) || config.evicts_adaptively()
}

/// Whether `maxmemory-policy` is an LFU policy, so that entries keep a use counter.
#[inline]
pub fn is_lfu(config: &DataConfig) -> bool {
    use MaxmemoryPolicy::{AllkeysLfu, VolatileLfu};
    matches!(config.maxmemory_policy, AllkeysLfu | VolatileLfu)
}

/// Whether `maxmemory-policy` is an LRM policy, so that entries keep the time of their last change.
#[inline]
pub fn is_lrm(config: &DataConfig) -> bool {
    use MaxmemoryPolicy::{AllkeysLrm, VolatileLrm};
    matches!(config.maxmemory_policy, AllkeysLrm | VolatileLrm)
}

fn minutes(now: Now) -> u32 {
    (now.mono_us / 60_000_000) as u32 & 0xFFFF
}

/// The LFU access field with this counter, or with that of a new entry.
pub(crate) fn counted(now: Now, counter: Option<u32>) -> u32 {
    minutes(now) << 8 | counter.unwrap_or(INITIAL_COUNTER).min(255)
}

/// The access field of an entry that was loaded from a file or received from another server.
pub fn loaded(config: &DataConfig, now: Now, idle_s: Option<u64>, frequency: Option<u8>) -> u32 {
    if is_lfu(config) {
        counted(now, frequency.map(u32::from))
    } else if config.evicts_adaptively() {
        let idle_s = idle_s.unwrap_or(0).min(LOADED_IDLE_MAX_S);
        EvictionState::Unused.access(now, idle_s as u32)
    } else {
        now.access_clock().wrapping_sub(idle_s.unwrap_or(0) as u32) & 0xFF_FFFF
    }
}

/// The LFU counter in an access field, minus its decay since it was written (see `lfu-decay-time`).
pub fn frequency(decay_time: u32, now: Now, access: u32) -> u32 {
    let elapsed = minutes(now).wrapping_sub(access >> 8) & 0xFFFF;
    let periods = elapsed.checked_div(decay_time).unwrap_or(0);
    (access & 0xFF).saturating_sub(periods)
}

/// Seconds since the last use (LRU).
pub fn idle_s(now: Now, access: u32) -> u32 {
    now.access_clock().wrapping_sub(access) & 0xFF_FFFF
}

/// The access field after one more use.
#[inline(never)]
fn after_use(config: &DataConfig, random: &mut Random, now: Now, access: u32) -> u32 {
    let counter = frequency(config.lfu_decay_time, now, access);
    let base = f64::from(counter.saturating_sub(INITIAL_COUNTER));
    let chance = 1.0 / (base * f64::from(config.lfu_log_factor) + 1.0);
    let draw = (random.word() >> 11) as f64 / (1u64 << 53) as f64;
    let rises = counter < 255 && draw < chance;
    counted(now, Some(counter + u32::from(rises)))
}

impl Data<'_> {
    /// The access field of a new entry.
    #[inline]
    pub fn access(&self) -> u32 {
        if is_lfu(self.config) {
            counted(self.now, None)
        } else {
            self.now.access_clock()
        }
    }

    /// The access field for an entry that is about to be overwritten at `place`, or created.
    #[inline(always)]
    pub(crate) fn access_at(&mut self, place: Option<Place>) -> u32 {
        match place {
            Some(place) if is_lfu(self.config) => {
                let access = self.keyspace.store.entry(self.db, place).access();
                after_use(self.config, &mut self.keyspace.random, self.now, access)
            }
            Some(place) if self.config.evicts_adaptively() => {
                let access = self.keyspace.store.entry(self.db, place).access();
                after_adaptive_use(self.now, access)
            }
            _ => self.access(),
        }
    }

    /// Records a use of the entry at `place`.
    #[inline]
    pub(crate) fn used(&mut self, place: Place) {
        if !self.touches {
            return;
        }
        let access = match is_lrm(self.config) {
            true => self.keyspace.store.entry(self.db, place).access(),
            false => self.access_at(Some(place)),
        };
        self.keyspace.store.touch(self.db, place, access);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at_minute(minute: u64) -> Now {
        Now {
            mono_us: minute * 60_000_000,
            unix_us: 0,
        }
    }

    #[test]
    fn lfu_counter_decays_with_time_and_grows_logarithmically() {
        let mut config = DataConfig::default();
        let access = counted(at_minute(65_535), Some(20));
        assert_eq!(
            frequency(config.lfu_decay_time, at_minute(65_535), access),
            20
        );
        assert_eq!(
            frequency(config.lfu_decay_time, at_minute(65_538), access),
            17
        );
        assert_eq!(
            frequency(config.lfu_decay_time, at_minute(65_535 + 100), access),
            0
        );
        config.lfu_decay_time = 0;
        assert_eq!(
            frequency(config.lfu_decay_time, at_minute(65_600), access),
            20
        );
        config.lfu_decay_time = 1;
        let mut random = Random::new([1; 32], "test");
        let mut after = |uses| {
            let mut access = counted(at_minute(1), None);
            (0..uses).for_each(|_| {
                access = after_use(&config, &mut random, at_minute(1), access);
            });
            access & 0xFF
        };
        // With `lfu-log-factor 10`, Redis documents a counter of 10 after 100 hits, 18 after 1,000, 142 after 100,000.
        assert!((8..=13).contains(&after(100)));
        assert!((14..=24).contains(&after(1000)));
        assert!((120..=165).contains(&after(100_000)));
    }
}
