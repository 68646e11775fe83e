//! Keeps the process's resident memory within `maxmemory` and its headroom.
//!
//! When the process has taken most of the headroom, a *round* begins:
//!
//! ```text
//! return free pages → if that was not enough: a pass of defragmentation → return free pages → report what is left
//! ```
//!
//! The engine evicts for what is left. A pass empties its pages only at its end, so that must come before the headroom is
//! gone: whatever the process grows by meanwhile is paid for with a part of the pass, the larger the less room is left. So
//! writes that waste memory quickly are slowed down. The engine refuses them only if what is left exceeds the whole headroom.

use crate::defrag::{Defrag, Haste};
use crate::purge::Purger;
use crate::report::INTERVAL_US;
use reprise_engine::{Engine, Report, WasteReport};
use reprise_record::Recorded;
use std::time::Duration;

/// See [`WasteReport::base_bytes`]: code, stacks, buffers and the rounding to huge pages take up to half of it.
const BASE_BYTES: u64 = 48 << 20;

/// The process gets no new huge pages when less than this many bytes of its headroom are left: each of the allocator's fronts
/// may hold two of them that are mostly blank.
const HUGE_PAGES_BYTES: u64 = 32 << 20;

/// A round begins when this percentage of the headroom is taken, and has to end before `END_PERCENT` is.
const BEGIN_PERCENT: u64 = 60;
const END_PERCENT: u64 = 90;

/// A round that has left much is repeated after a growth between these percents of the headroom. The first is also the
/// least room that a round has.
const GROWTH_PERCENT: (u64, u64) = (3, 12);

/// Without growth, it is repeated after a time that doubles between these, in microseconds.
const RETRY_US: (u64, u64) = (2_000_000, 600_000_000);

/// The process is measured often enough that it cannot pass a mark unnoticed if it grows by this many bytes in a microsecond.
const GROWTH_BYTES_PER_US: u64 = 4000;

/// The least time between two measurements, and between two purges during a pass, in microseconds.
const MEASURE_US: u64 = 500;
const PURGE_US: u64 = 20_000;

/// A turn in which the process has grown waits so long for free pages to be returned: usually, and if the room is gone.
const PURGE_WAITS: (Duration, Duration) = (Duration::from_millis(5), Duration::from_millis(100));

/// A pass may owe its work divided by this, and do that in short steps.
const DEBT_PARTS: u64 = 16;

/// A pass is taken to look at a block for this many bytes of data, until it turns out longer.
const BYTES_PER_BLOCK: u64 = 128;

/// A measurement, in bytes.
#[derive(Clone, Copy, Debug, Default)]
struct Reading {
    /// See [`Engine::held_bytes`].
    held: u64,
    waste: u64,
}

/// `maxmemory` and its headroom.
#[derive(Clone, Copy, Debug)]
struct Marks {
    limit: u64,
    headroom: u64,
}

impl Marks {
    fn of(engine: &Engine) -> Option<Marks> {
        let (limit, headroom) = (engine.config().maxmemory, engine.headroom_bytes()?);
        Some(Marks { limit, headroom })
    }

    fn at(self, percent: u64) -> u64 {
        self.limit.saturating_add(self.headroom / 100 * percent)
    }

    /// The least growth that is worth a pass, after the last has left `low`. If passes cannot stop it, they become rare.
    fn least_growth(self, low: Reading) -> u64 {
        (self.headroom / 100 * GROWTH_PERCENT.0).max(low.held.saturating_sub(self.at(100)))
    }

    /// Whether the process is too large, and has grown since it was at `low`.
    fn is_pressed(self, now: Reading, low: Reading) -> bool {
        let grown = (now.held.saturating_sub(low.held)).max(now.waste.saturating_sub(low.waste));
        let room = self.at(END_PERCENT).saturating_sub(low.held);
        let enough = (room / 3).min(self.headroom / 100 * GROWTH_PERCENT.1);
        now.held > self.at(BEGIN_PERCENT) && grown >= enough.max(self.least_growth(low))
    }
}

/// A round that is under way.
#[derive(Clone, Copy, Debug)]
struct Round {
    stage: Stage,
    /// The round began because time has passed, not because the process has grown.
    is_retry: bool,
    /// The most that the process has held in it.
    peak: u64,
    /// See [`Marks::least_growth`].
    least_room: u64,
    /// The blocks that growth has cost, from when, and until when.
    charged: u64,
    began_us: u64,
    charged_us: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    FirstPurge,
    Pass,
    LastPurge,
}

impl Round {
    fn begin(now_us: u64, marks: Marks, held: u64, low: Reading, is_retry: bool) -> Round {
        Round {
            stage: Stage::FirstPurge,
            is_retry,
            peak: held.max(marks.at(BEGIN_PERCENT)),
            least_room: marks.least_growth(low),
            charged: 0,
            began_us: now_us,
            charged_us: now_us,
        }
    }

    /// Notes what the process holds. Returns the part of a pass of `blocks` that is due for its growth.
    fn charge(&mut self, now_us: u64, marks: Marks, held: u64, blocks: u64) -> u64 {
        let part = |of: u64, some: u64, all: u64| {
            (u128::from(of) * u128::from(some) / u128::from(all.max(some).max(1))) as u64
        };
        let grown = held.saturating_sub(self.peak);
        self.peak += grown;
        let room = marks.at(END_PERCENT).saturating_sub(held);
        let for_growth = part(blocks, grown, room.max(self.least_room));
        // The pages that a pass empties towards its end hide further growth, so it keeps its pace for a while.
        let since_us = now_us - std::mem::replace(&mut self.charged_us, now_us);
        let for_pace = part(self.charged, since_us, now_us - self.began_us);
        self.charged += for_growth;
        for_growth.max(for_pace)
    }
}

/// Keeps the process's resident memory within `maxmemory` and its headroom.
pub(crate) struct Pressure {
    round: Option<Round>,
    /// The least of each figure since the last pass.
    low: Reading,
    /// The last pass has returned nothing. Memory that comes and goes must not cause one after the other, so `low` stays.
    was_futile: bool,
    /// See [`HUGE_PAGES_BYTES`].
    needs_small_pages: bool,
    /// The time until a retry, and when that is.
    retry_after_us: u64,
    retry_us: u64,
    measure_us: u64,
    purge_us: u64,
    purger: Purger,
    /// The last report to the engine.
    report: WasteReport,
}

impl Pressure {
    /// For a process that has not been measured yet.
    pub(crate) fn new(purger: Purger) -> Pressure {
        Pressure {
            round: None,
            low: Reading::default(),
            was_futile: false,
            needs_small_pages: false,
            retry_after_us: RETRY_US.0,
            retry_us: 0,
            measure_us: 0,
            purge_us: 0,
            purger,
            report: WasteReport {
                base_bytes: BASE_BYTES,
                ..WasteReport::default()
            },
        }
    }

    /// Passes a regular measurement to the engine.
    pub(crate) fn report(&mut self, rss_bytes: u64, available_bytes: u64, engine: &mut Recorded) {
        self.report.available_bytes = available_bytes;
        self.report.waste_bytes = rss_bytes.saturating_sub(engine.data_bytes());
        engine.report(Report::Waste(self.report));
    }

    /// Whether the headroom that is left is too little for new huge pages.
    pub(crate) fn needs_small_pages(&self) -> bool {
        self.needs_small_pages
    }

    /// When [`Pressure::update`] has to be called even if nothing happens. During a pass, its steps cause turns.
    pub(crate) fn deadline(&self) -> Option<u64> {
        let is_purging = self.round?.stage != Stage::Pass;
        is_purging.then_some(self.measure_us)
    }

    /// To be called in each turn, before defragmentation has its step.
    #[inline]
    pub(crate) fn update(
        &mut self,
        now_us: u64,
        rss_bytes: impl Fn() -> u64,
        engine: &mut Recorded,
        defrag: &mut Defrag,
    ) {
        if now_us < self.measure_us {
            return;
        }
        let Some(marks) = Marks::of(engine) else {
            (self.round, self.measure_us) = (None, now_us + INTERVAL_US);
            self.needs_small_pages = false;
            return;
        };
        // (Before the measurement, which then has all that was returned.)
        let is_purged = self.purger.wait(Duration::ZERO);
        let waste = rss_bytes().saturating_sub(engine.data_bytes());
        let held = engine.held_bytes(waste);
        self.needs_small_pages = held.saturating_add(HUGE_PAGES_BYTES) > marks.at(100);
        if !self.was_futile || held <= marks.at(BEGIN_PERCENT) {
            self.low.held = self.low.held.min(held);
            self.low.waste = self.low.waste.min(waste);
        }
        let reading = Reading { held, waste };
        self.round = match self.round {
            None => self.begin(now_us, marks, reading, engine.reserve_bytes() > 0),
            Some(round) => {
                self.advance(round, (now_us, is_purged), (marks, reading), engine, defrag)
            }
        };
        let below = (marks.at(BEGIN_PERCENT).saturating_sub(held)) / GROWTH_BYTES_PER_US;
        let pause_us = if self.round.is_some() { 0 } else { below };
        self.measure_us = now_us + pause_us.clamp(MEASURE_US, INTERVAL_US);
    }

    fn begin(
        &mut self,
        now_us: u64,
        marks: Marks,
        now: Reading,
        has_reserve: bool,
    ) -> Option<Round> {
        let is_pressed = marks.is_pressed(now, self.low);
        let is_left = has_reserve || now.held > marks.at(BEGIN_PERCENT);
        (is_pressed || is_left && now_us >= self.retry_us).then(|| {
            self.purger.request();
            Round::begin(now_us, marks, now.held, self.low, !is_pressed)
        })
    }

    fn advance(
        &mut self,
        mut round: Round,
        (now_us, is_purged): (u64, bool),
        (marks, now): (Marks, Reading),
        engine: &mut Recorded,
        defrag: &mut Defrag,
    ) -> Option<Round> {
        let blocks = (engine.data_bytes() / BYTES_PER_BLOCK).max(2 * defrag.blocks_done());
        let has_grown = now.held > round.peak;
        let owed = round.charge(now_us, marks, now.held, blocks);
        let haste = if round.is_retry {
            Haste::Usual
        } else {
            Haste::Most
        };
        match round.stage {
            Stage::FirstPurge | Stage::LastPurge if !is_purged => {
                if has_grown {
                    let has_room = now.held <= marks.at(END_PERCENT);
                    (self.purger).wait(if has_room {
                        PURGE_WAITS.0
                    } else {
                        PURGE_WAITS.1
                    });
                }
            }
            Stage::FirstPurge if !round.is_retry && !marks.is_pressed(now, self.low) => {
                return None;
            }
            Stage::FirstPurge if engine.config().activedefrag => {
                defrag.demand_pass(now_us, haste, engine.config());
                round.stage = Stage::Pass;
            }
            Stage::Pass if defrag.deadline().is_some() => {
                if owed > 0 {
                    defrag.owe(owed, blocks / DEBT_PARTS, engine.config());
                }
                if has_grown && is_purged && now_us >= self.purge_us {
                    self.purge_us = now_us + PURGE_US;
                    self.purger.request();
                }
            }
            Stage::Pass => {
                self.purger.request();
                round.stage = Stage::LastPurge;
            }
            Stage::FirstPurge | Stage::LastPurge => {
                self.was_futile = now.held + round.least_room > round.peak;
                self.end(now_us, round, now, engine);
                return None;
            }
        }
        Some(round)
    }

    fn end(&mut self, now_us: u64, round: Round, left: Reading, engine: &mut Recorded) {
        engine.report(Report::Waste(WasteReport {
            waste_bytes: left.waste,
            is_lasting: true,
            ..self.report
        }));
        self.retry_after_us = match round.is_retry {
            true => (2 * self.retry_after_us).clamp(RETRY_US.0, RETRY_US.1),
            false => RETRY_US.0,
        };
        (self.low, self.retry_us) = (left, now_us + self.retry_after_us);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MARKS: Marks = Marks {
        limit: 50_000,
        headroom: 10_000,
    };

    #[test]
    fn a_round_needs_a_large_process_that_has_grown() {
        let reading = |held, waste| Reading { held, waste };
        let left = reading(58_000, 8000);
        for (now, low, is_pressed) in [
            (reading(56_000, 30_000), Reading::default(), false),
            (reading(56_001, 6001), Reading::default(), true),
            (reading(56_500, 6500), reading(55_500, 5500), false),
            (reading(56_700, 6700), reading(55_500, 5500), true),
            (reading(58_300, 8300), left, false),
            (reading(58_400, 8000), left, true),
            (reading(75_000, 25_000), reading(70_000, 20_000), false),
            (reading(80_000, 30_000), reading(70_000, 20_000), true),
            // Keys were evicted for the waste: a pass can return their memory.
            (reading(58_000, 9200), left, true),
        ] {
            assert_eq!(MARKS.is_pressed(now, low), is_pressed, "{now:?}");
        }
    }

    /// What the process holds at the end of a pass of `blocks` that begins at `held`, if it grows until `most` of them are done.
    fn after_a_pass(mut held: u64, blocks: u64, most: u64) -> (u64, u64) {
        let (mut now_us, mut done) = (0, 0);
        let mut round = Round::begin(now_us, MARKS, held, Reading { held, waste: 0 }, false);
        while done < blocks && now_us < 1_000_000 {
            held += if done < most { 20 } else { 0 };
            now_us += MEASURE_US;
            done += round.charge(now_us, MARKS, held, (2 * done).max(1_000_000));
        }
        (held, now_us)
    }

    #[test]
    fn a_pass_is_paid_for_within_the_headroom_even_if_it_is_longer_than_expected() {
        for blocks in [100_000, 1_000_000, 4_000_000] {
            for percent in [BEGIN_PERCENT, 75, END_PERCENT] {
                let (held, _) = after_a_pass(MARKS.at(percent), blocks, blocks);
                assert!(held <= MARKS.at(100), "{blocks}, {percent}: {held}");
            }
        }
    }

    #[test]
    fn a_pass_keeps_its_pace_when_its_own_effect_hides_the_growth() {
        let time_us = |most| after_a_pass(MARKS.at(BEGIN_PERCENT), 1_000_000, most).1;
        assert!(time_us(800_000) < time_us(1_000_000) * 3 / 2);
        assert_eq!(time_us(0), 1_000_000, "without growth nothing is due");
    }
}
