//! `hotkeys-top-k`: the keys that were used most often in the last window of time, as Valkey 9.2 reports them.

use alloc::vec::Vec;

use super::hotkeys::{Counters, mixed};
use crate::config::Config;
use crate::face::Now;

/// Counters that a window has at most, for each key of the answer.
const COUNTERS_PER_KEY: usize = 16;

/// The window that is being filled, and the one before it.
#[derive(Debug, Default)]
pub(crate) struct HotWindows {
    /// `hotkeys-window-seconds` and `hotkeys-sampling-percentage`, as both windows were counted.
    settings: (u32, u32),
    /// The current window's number, counted from the beginning of monotonic time.
    number: u64,
    commands: u64,
    /// By a database's number in four bytes, followed by the key.
    current: Counters,
    last: Counters,
}

/// A key that is used often.
pub(crate) struct HotKey<'a> {
    pub key: &'a [u8],
    pub db: u32,
    pub per_second: u64,
}

impl HotWindows {
    /// Counts the keys of a command, if it is among the samples.
    pub(crate) fn record<'a>(
        &mut self,
        (config, now): (&Config, Now),
        db: usize,
        keys: impl FnOnce() -> Vec<&'a [u8]>,
    ) {
        self.commands += 1;
        if mixed(self.commands) % 100 >= config.hotkeys_sampling_percentage.into() {
            return;
        }
        self.advance(config, now);
        let most = config.hotkeys_top_k as usize * COUNTERS_PER_KEY;
        for key in keys() {
            (self.current).add(&[&(db as u32).to_be_bytes()[..], key].concat(), 1, most);
        }
    }

    /// The hottest keys of the last complete window, the hottest first.
    pub(crate) fn top(&mut self, config: &Config, now: Now) -> Vec<HotKey<'_>> {
        self.advance(config, now);
        let (seconds, percent) = self.settings;
        let top = self.last.top(config.hotkeys_top_k as usize).into_iter();
        top.map(|(name, samples)| {
            let (db, key) = name.split_first_chunk().expect("it begins with a database");
            HotKey {
                key,
                db: u32::from_be_bytes(*db),
                per_second: (samples * 100).div_ceil(u64::from(seconds * percent)),
            }
        })
        .collect()
    }

    fn advance(&mut self, config: &Config, now: Now) {
        let settings = (
            config.hotkeys_window_seconds,
            config.hotkeys_sampling_percentage,
        );
        let number = now.mono_us / 1_000_000 / u64::from(settings.0);
        if (settings, number) != (self.settings, self.number) {
            let ended = core::mem::take(&mut self.current);
            let is_next = (settings, number) == (self.settings, self.number + 1);
            self.last = if is_next { ended } else { Counters::default() };
            (self.settings, self.number) = (settings, number);
        }
    }
}
