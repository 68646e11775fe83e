//! Decides how much of `maxmemory` the data may use, given what the allocator wastes.
//!
//! The process may exceed `maxmemory` by a *headroom*. What it holds beyond the engine's own accounting is *waste*, which the
//! runtime measures. The runtime defragments to stay within the headroom. If the process is still above the *target*, half
//! of the headroom, the engine keeps a *reserve*: a part of `maxmemory` that the data may not use while keys can be evicted.
//!
//! ```text
//! 0            budget        maxmemory            target          maxmemory + headroom
//! |---- data ----|-- reserve --|--------------------|--------------------|
//! ```
//!
//! Eviction does not return all kinds of waste. So the reserve grows in steps, and when a step has returned little, the
//! target rises to what the process holds. The reserve shrinks whenever the process is below its target.
//!
//! If lasting waste takes the process beyond the whole headroom all the same, the limit itself is *lowered*: keys are evicted
//! for that, or else writes are refused.

use crate::face::WasteReport;

/// The headroom is `maxmemory` divided by this.
const HEADROOM_PARTS: u64 = 5;

/// One report lowers the data's budget by at most that budget divided by this.
const STEP_PARTS: u64 = 8;

/// Whether eviction returns memory is judged when the data has shrunk by its size divided by this.
const TRIAL_PARTS: u64 = 16;

/// The limit is not lowered below this many bytes, nor below half of `maxmemory`.
const LOWERED_BYTES_MIN: u64 = 48 << 20;

/// The bytes that count against `maxmemory`, and those with the waste.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Level {
    pub used: u64,
    pub held: u64,
}

/// Decides how much of `maxmemory` the data may use, given what the allocator wastes.
#[derive(Debug, Default)]
pub(crate) struct Waste {
    /// The last report, if there was one.
    report: Option<WasteReport>,
    /// The `maxmemory` that the other fields are for.
    limit: u64,
    reserve: u64,
    /// The level before the evictions that have not been judged yet.
    trial: Option<Level>,
    /// The target, if it is raised by waste that eviction did not return.
    raised_target: Option<u64>,
    /// A `maxmemory`, and the limit that takes its place.
    lowered: Option<(u64, u64)>,
    /// The last report, until it is taken for `lowered` and `is_crowded`.
    pub(crate) unseen: Option<(WasteReport, Level)>,
    /// The waste, and the bytes that counted, at the last report without a snapshot or a long command.
    at_rest: (u64, u64),
    /// The old content of values that those still need has taken the process near the end of its headroom.
    pub is_crowded: bool,
    /// The number of long commands when `is_crowded` was last looked at.
    pub long_commands: usize,
    /// Since when writes wait for a snapshot that replicas read, in monotonic microseconds.
    pub waits_for_replicas_since_us: Option<u64>,
}

impl Waste {
    /// The bytes of `limit` that the data may not use while keys can be evicted.
    #[inline]
    pub(crate) fn reserve(&self, limit: u64) -> u64 {
        if limit == self.limit { self.reserve } else { 0 }
    }

    /// The bytes that it may use.
    #[inline]
    pub(crate) fn budget(&self, limit: u64) -> u64 {
        (limit - self.reserve(limit)).min(self.lowered(limit))
    }

    /// The bytes that it may use if no key can be evicted.
    #[inline]
    pub(crate) fn lowered(&self, limit: u64) -> u64 {
        (self.lowered.filter(|(of, _)| *of == limit)).map_or(limit, |(_, lowered)| lowered)
    }

    /// After [`Waste::update`]: lowers `limit` by a step if the process has exceeded its headroom for good, and restores it
    /// when that is over.
    pub(crate) fn lower_if_exceeded(&mut self, report: WasteReport, limit: u64, level: Level) {
        let excess = (level.held).saturating_sub(limit.saturating_add(self.headroom(limit)));
        let least = (limit / 2).max(LOWERED_BYTES_MIN);
        if excess == 0 || limit <= least {
            self.lowered = None;
        } else if report.is_lasting {
            let lowered = level.used - excess.min(level.used / STEP_PARTS);
            self.lowered = Some((limit, lowered.min(self.lowered(limit)).max(least)));
        }
    }

    /// After [`Waste::update`]: finds out whether the process [is crowded](Waste::is_crowded). `keeps_old`: whether a snapshot
    /// or a long command is under way. Their growth counts if it is more than `margin`.
    pub(crate) fn note_old_content(
        &mut self,
        report: WasteReport,
        (limit, margin): (u64, u64),
        level: Level,
        keeps_old: bool,
    ) {
        if !keeps_old {
            self.at_rest = (report.waste_bytes, level.used);
        }
        // There cannot be more old content than there was data.
        let (waste, used) = self.at_rest;
        let grown = report.waste_bytes.saturating_sub(waste).min(used);
        let mark = limit.saturating_add(self.headroom(limit) / 4 * 3);
        self.is_crowded = limit > 0 && grown > margin && level.held > mark;
    }

    /// By how many bytes the process may exceed `limit`.
    pub(crate) fn headroom(&self, limit: u64) -> u64 {
        let base = self.report.map_or(0, |report| report.base_bytes);
        (limit / HEADROOM_PARTS).max(base)
    }

    /// The last report, if there was one.
    pub(crate) fn report(&self) -> Option<WasteReport> {
        self.report
    }

    /// Takes a report. `limit` is `maxmemory`, or 0 if this server evicts nothing.
    pub(crate) fn update(&mut self, report: WasteReport, limit: u64, level: Level) {
        if limit != self.limit {
            *self = Waste::default();
        }
        (self.report, self.limit) = (Some(report), limit);
        self.unseen = Some((report, level));
        let allowed = self.headroom(limit) / 2;
        let usual_target = limit.saturating_add(allowed);
        if level.held <= usual_target {
            (self.trial, self.raised_target) = (None, None);
        }
        let target = self.raised_target.unwrap_or(usual_target);
        let budget = limit - self.reserve;
        let least = (limit / 2).max(report.base_bytes).min(limit);
        let is_evicting = level.used.saturating_sub(budget) > budget / TRIAL_PARTS;
        let budget = if level.held <= target {
            budget.max(level.used.saturating_add(target - level.held))
        } else if !report.is_lasting || is_evicting {
            budget
        } else if self.was_futile(level) {
            self.raised_target = Some(level.held.saturating_add(allowed / 8));
            budget
        } else {
            // Waste may grow with the data, so both are taken to shrink alike.
            let data = budget.min(level.used);
            let share = u128::from(level.held - target) * u128::from(data) / u128::from(level.held);
            data - (share as u64).min(data / STEP_PARTS)
        };
        self.reserve = limit - budget.clamp(least, limit);
    }

    /// Whether enough was evicted to judge, and less than a quarter of it has left the process.
    fn was_futile(&mut self, level: Level) -> bool {
        let before = *self.trial.get_or_insert(level);
        let evicted = before.used.saturating_sub(level.used);
        if evicted < before.used / TRIAL_PARTS {
            return false;
        }
        let was_futile = before.held.saturating_sub(level.held) < evicted / 4;
        self.trial = (!was_futile).then_some(level);
        was_futile
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: u64 = 1000;
    const TARGET: u64 = 1100;

    /// A full cache whose process holds `held(used)`. Returns the least and the last budget.
    fn budgets(waste: &mut Waste, limit: u64, held: impl Fn(u64) -> u64) -> (u64, u64) {
        let mut least = limit;
        for round in 0..200 {
            let used = waste.budget(limit);
            let level = Level {
                used,
                held: held(used),
            };
            let report = WasteReport {
                base_bytes: 100,
                is_lasting: round % 2 == 1,
                ..WasteReport::default()
            };
            waste.update(report, limit, level);
            least = least.min(waste.budget(limit));
        }
        (least, waste.budget(limit))
    }

    #[test]
    fn waste_within_the_target_costs_nothing() {
        let found = budgets(&mut Waste::default(), LIMIT, |used| used + 100);
        assert_eq!(found, (LIMIT, LIMIT));
    }

    #[test]
    fn the_data_gives_way_as_far_as_needed_and_comes_back() {
        let kinds: [fn(u64) -> u64; 3] = [|n| n + 300, |n| n * 3 / 2, |n| n * 2];
        for held in kinds {
            let mut waste = Waste::default();
            let (least, last) = budgets(&mut waste, LIMIT, held);
            assert!(
                held(last) <= TARGET + 5 && held(least) >= TARGET - 5,
                "{last}"
            );
            assert_eq!(budgets(&mut waste, LIMIT, |used| used).1, LIMIT);
        }
    }

    #[test]
    fn waste_that_eviction_does_not_return_costs_one_step_for_a_while() {
        for held in [1130, 2000, u64::MAX] {
            let (least, last) = budgets(&mut Waste::default(), LIMIT, |_| held);
            assert!(least >= LIMIT - LIMIT / STEP_PARTS, "{held}: {least}");
            assert!(last == LIMIT || held == u64::MAX, "{held}: {last}");
        }
    }

    #[test]
    fn half_of_the_limit_and_all_of_a_small_one_stay_usable() {
        for (limit, least) in [(LIMIT, 500), (150, 100), (100, 100), (1, 1), (0, 0)] {
            let found = budgets(&mut Waste::default(), limit, |used| used + 5000);
            assert_eq!(found, (least, least));
        }
    }

    #[test]
    fn a_new_limit_begins_without_a_reserve() {
        let mut waste = Waste::default();
        budgets(&mut waste, LIMIT, |used| used + 300);
        assert!(waste.reserve(LIMIT) > 100);
        assert_eq!((waste.budget(50), waste.budget(2000)), (50, 2000));
    }
}
