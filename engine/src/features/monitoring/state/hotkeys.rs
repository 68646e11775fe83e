//! HOTKEYS: the keys on which most time is spent, and those with most traffic.
//!
//! While a session runs, the turn passes each executed command to [`Hotkeys::record`]. Each metric has a table of
//! counters of bounded size. When it is full, its smaller half is dropped, so that keys that are used often remain, and
//! others are counted from their next use on.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::face::Now;
use crate::value::slot::slot_of;

/// Counters that a table has at most, for each key of the answer.
const COUNTERS_PER_KEY: usize = 256;

/// The arguments of HOTKEYS START.
#[derive(Debug)]
pub(crate) struct Options {
    /// METRICS … CPU.
    pub cpu: bool,
    /// METRICS … NET.
    pub net: bool,
    /// COUNT: how many keys are shown.
    pub count: usize,
    /// DURATION.
    pub duration_s: Option<u64>,
    /// SAMPLE: one of this many commands is counted.
    pub sample: u64,
    /// SLOTS, in order; all if empty.
    pub slots: Vec<u16>,
}

/// Time and traffic of commands.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    pub micros: u64,
    pub bytes: u64,
}

impl Usage {
    fn add(&mut self, more: Usage) {
        self.micros += more.micros;
        self.bytes += more.bytes;
    }
}

/// A session: from HOTKEYS START until its results are dropped.
#[derive(Debug)]
pub(crate) struct Hotkeys {
    pub(crate) options: Options,
    pub(crate) started: Now,
    /// When it was stopped.
    pub(crate) stopped: Option<Now>,
    /// CPU seconds of the process in user mode and in the kernel, at the start and at the end.
    pub(crate) cpu_from: (f64, f64),
    pub(crate) cpu_to: Option<(f64, f64)>,
    /// Commands with keys.
    pub(crate) commands: u64,
    pub(crate) all: Usage,
    pub(crate) in_slots: Usage,
    pub(crate) sampled: Usage,
    pub(crate) by_time: Counters,
    pub(crate) by_bytes: Counters,
}

/// Sums by key.
#[derive(Debug, Default)]
pub(crate) struct Counters(BTreeMap<Box<[u8]>, u64>);

impl Counters {
    pub(super) fn add(&mut self, key: &[u8], amount: u64, most: usize) {
        if let Some(sum) = self.0.get_mut(key) {
            *sum += amount;
            return;
        }
        if self.0.len() >= most {
            let mut sums: Vec<u64> = self.0.values().copied().collect();
            let middle = sums.len() / 2;
            let (_, &mut median, _) = sums.select_nth_unstable(middle);
            // Equal sums would otherwise all stay.
            let mut room = most - middle;
            self.0.retain(|_, &mut sum| {
                let stays = sum > median || sum == median && room > 0;
                room = room.saturating_sub(usize::from(stays));
                stays
            });
        }
        self.0.insert(key.into(), amount);
    }

    /// The keys with the highest sums, the highest first.
    pub(crate) fn top(&self, count: usize) -> Vec<(&[u8], u64)> {
        let mut all: Vec<(&[u8], u64)> = self.0.iter().map(|(key, sum)| (&**key, *sum)).collect();
        all.sort_unstable_by(|a, b| b.1.cmp(&a.1).then(a.0.cmp(b.0)));
        all.truncate(count);
        all
    }

    fn bytes(&self) -> usize {
        let keys: usize = self.0.keys().map(|key| key.len()).sum();
        keys + self.0.len() * size_of::<(Box<[u8]>, u64)>()
    }
}

impl Hotkeys {
    /// Whether commands are counted now.
    pub(crate) fn is_active(&self, now: Now) -> bool {
        self.end(now).is_none()
    }

    /// When it ended: by HOTKEYS STOP, or after its duration.
    pub(crate) fn end(&self, now: Now) -> Option<u64> {
        let due = |seconds| self.started.mono_us + seconds * 1_000_000;
        let due = self.options.duration_s.map(due);
        let stopped = self.stopped.map(|at| at.mono_us);
        stopped.or(due.filter(|due| *due <= now.mono_us))
    }

    /// Memory that it uses, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        size_of::<Hotkeys>() + self.by_time.bytes() + self.by_bytes.bytes()
    }

    /// Counts a command with these keys: `micros` is its time, `bytes` the length of its request and reply. False if the
    /// session is over.
    pub(crate) fn record(&mut self, now: Now, keys: &[&[u8]], micros: u64, bytes: u64) -> bool {
        let is_active = self.is_active(now);
        if is_active && !keys.is_empty() {
            self.count(keys, Usage { micros, bytes });
        }
        is_active
    }

    fn count(&mut self, keys: &[&[u8]], usage: Usage) {
        self.all.add(usage);
        if !self.selects(keys[0]) {
            return;
        }
        self.in_slots.add(usage);
        self.commands += 1;
        if !is_sampled(self.commands, self.options.sample) {
            return;
        }
        let most = self.options.count * COUNTERS_PER_KEY;
        let share = |amount: u64| amount / keys.len() as u64;
        for key in keys {
            if self.options.cpu {
                self.by_time.add(key, share(usage.micros), most);
            }
            if self.options.net {
                self.by_bytes.add(key, share(usage.bytes), most);
            }
            self.sampled.add(Usage {
                micros: share(usage.micros),
                bytes: share(usage.bytes),
            });
        }
    }

    fn selects(&self, key: &[u8]) -> bool {
        let slots = &self.options.slots;
        slots.is_empty() || slots.binary_search(&slot_of(key)).is_ok()
    }
}

/// Whether the `n`th command is one of those that are counted, about one in `ratio`.
fn is_sampled(n: u64, ratio: u64) -> bool {
    mixed(n).is_multiple_of(ratio)
}

/// A command's number, mixed for sampling: clients repeat their commands in a pattern.
pub(super) fn mixed(n: u64) -> u64 {
    let mixed = n.wrapping_mul(0x9E37_79B9_7F4A_7C15);
    let mixed = (mixed ^ (mixed >> 32)).wrapping_mul(0xD6E8_FEB8_6659_FD93);
    mixed >> 32
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;

    #[test]
    fn keys_used_often_stay_in_a_full_table() {
        let mut counters = Counters::default();
        for n in 0..100_000u32 {
            counters.add(b"hot", 1, 64);
            counters.add(format!("cold{n}").as_bytes(), 1, 64);
            assert!(counters.0.len() <= 64);
        }
        assert_eq!(counters.top(1), [(&b"hot"[..], 100_000)]);
        assert_eq!(counters.top(100).len(), counters.0.len());
    }

    #[test]
    fn about_one_in_ratio_commands_is_sampled() {
        for ratio in [1, 2, 3, 10, 64] {
            // Also if clients repeat their commands in a pattern: of every second command as many are chosen.
            for step in [1, 2, 10] {
                let chosen = (1..=100_000)
                    .filter(|n| is_sampled(n * step, ratio))
                    .count();
                let expected = 100_000 / ratio as usize;
                assert!(
                    chosen.abs_diff(expected) <= expected / 10,
                    "{ratio} {step}: {chosen}"
                );
            }
        }
    }
}
