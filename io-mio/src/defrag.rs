//! Decides when the engine defragments its data, and for how long at a time (`activedefrag`, `active-defrag-…`).
//!
//! A pass begins when the process holds more memory than its data explains. Another follows as long as each
//! returns much. Some of that memory cannot be moved, so after a pass that has changed little, the next waits until the
//! waste has grown again. What a long command holds, such as its reply, looks like waste, too, so a pass waits until
//! that is gone. Near `maxmemory`, [pressure](crate::pressure) demands passes and sets their pace.
//!
//! A pass that empties many pages leaves holes between the others. The kernel would fill them again within minutes, to
//! make huge pages: so there are no new ones until the data has grown into the holes.

use crate::allocator;
use crate::clock::Clock;
use reprise_engine::config::Config;
use reprise_engine::{DefragReport, Engine, Report};
use reprise_record::Recorded;
use std::cell::Cell;

/// The clock is read after this many blocks.
const BLOCKS: usize = 256;

/// A step does this many of the blocks that a pass owes, which takes about 2 ms, and more only if it owes too many.
const OWED_IN_STEP: u64 = 1 << 15;

/// To move fewer blocks leaves no holes to speak of.
const FEW_BLOCKS: u64 = 1000;

/// Time for the allocator to return free pages to the system, in microseconds.
const PURGE_US: u64 = 2_500_000;

/// Long commands that follow each other delay a pass for at most this many microseconds.
const LONGEST_DELAY_US: u64 = 30_000_000;

/// What huge pages add to a process of any size, in bytes: each of its heaps and buffers is rounded up.
const HUGE_PAGE_ROUNDING: u64 = 16 << 20;

/// The memory of the data, and what the process holds beyond that and its own needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Usage {
    data: u64,
    waste: u64,
}

impl Usage {
    fn percent(self) -> u64 {
        self.waste * 100 / self.data
    }

    fn exceeds_threshold(self, config: &Config) -> bool {
        self.percent() >= u64::from(config.active_defrag_threshold_lower)
    }

    fn is_worth_a_pass(self, stuck_waste: u64, config: &Config) -> bool {
        self.waste >= config.active_defrag_ignore_bytes
            && self.exceeds_threshold(config)
            && self.waste > stuck_waste + stuck_waste / 4
    }

    /// The share of the engine's thread for defragmentation, in percent.
    fn share(self, config: &Config) -> u32 {
        let (low, high) = (
            config.active_defrag_threshold_lower,
            config.active_defrag_threshold_upper,
        );
        let least = config.active_defrag_cycle_min;
        let most = config.active_defrag_cycle_max.max(least);
        let percent = u32::try_from(self.percent()).unwrap_or(u32::MAX);
        if percent >= high {
            return most;
        }
        least + (most - least) * percent.saturating_sub(low) / high.saturating_sub(low).max(1)
    }
}

/// The least share of the thread for a pass that is demanded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Haste {
    /// As for any other.
    Usual,
    /// `active-defrag-cycle-max`.
    Most,
}

/// A pass that runs.
#[derive(Clone, Copy, Debug)]
struct Pass {
    began: Usage,
    /// The last measurement: keys may still be deleted while it runs.
    latest: Usage,
    /// The pass's share of the thread, in percent.
    share: u32,
    /// When the pass's last step ended, and when the next is due.
    last_us: u64,
    due_us: u64,
    /// Blocks that it has looked at, and those that it has moved.
    blocks: u64,
    moved: u64,
    /// If the pass was demanded, it empties all pages that it can.
    haste: Option<Haste>,
    /// Work that it has done, and that it has to do regardless of its share, in the blocks of `Engine::defragment`.
    done: u64,
    owed: u64,
    /// The most that it may still owe after a step.
    most_owed: u64,
}

impl Pass {
    fn begin(now_us: u64, usage: Usage, config: &Config) -> Pass {
        Pass {
            began: usage,
            latest: usage,
            share: usage.share(config),
            last_us: now_us,
            due_us: now_us,
            blocks: 0,
            moved: 0,
            haste: None,
            done: 0,
            owed: 0,
            most_owed: 0,
        }
    }

    fn update_share(&mut self, config: &Config) {
        self.share = self.latest.share(config).max(self.began.share(config));
        if self.haste == Some(Haste::Most) {
            self.share = self.share.max(config.active_defrag_cycle_max);
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum Phase {
    /// No pass runs. The last one could not reduce `stuck_waste`.
    Idle {
        stuck_waste: u64,
    },
    Running(Pass),
    /// A pass has ended, and its effect will show.
    Ended {
        began: Usage,
        until_us: u64,
    },
}

/// Decides when the engine defragments its data, and for how long at a time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Defrag {
    phase: Phase,
    /// The last measurement.
    usage: Usage,
    /// What the process held beyond its data at the first measurement: its code, stacks and buffers.
    own_bytes: Option<u64>,
    /// The size of the data up to which there are holes; 0 if there are none.
    holes_until: u64,
    /// When the latest series of long commands began, and when its memory will have been returned.
    long_commands_us: (u64, u64),
}

impl Defrag {
    /// At the start of the process.
    pub(crate) const NEW: Defrag = Defrag {
        phase: Phase::Idle { stuck_waste: 0 },
        usage: Usage { data: 1, waste: 0 },
        own_bytes: None,
        holes_until: 0,
        long_commands_us: (0, 0),
    };

    /// Takes a new measurement of the process's resident memory.
    pub(crate) fn measured(
        &mut self,
        now_us: u64,
        rss_bytes: u64,
        huge_pages: bool,
        engine: &Engine,
    ) {
        let usage = self.usage(rss_bytes, huge_pages, engine.data_bytes().max(1));
        self.usage = usage;
        if engine.has_long_command() {
            self.saw_long_command(now_us);
        }
        // Loading leaves no holes, but its buffers look like waste.
        if !engine.is_loading() {
            self.update(now_us, usage, engine.config());
        }
    }

    fn saw_long_command(&mut self, now_us: u64) {
        let (since_us, until_us) = self.long_commands_us;
        let since_us = if now_us < until_us { since_us } else { now_us };
        self.long_commands_us = (since_us, now_us + PURGE_US);
    }

    fn waits_for_long_commands(&self, now_us: u64) -> bool {
        let (since_us, until_us) = self.long_commands_us;
        now_us < until_us.min(since_us + LONGEST_DELAY_US)
    }

    fn usage(&mut self, rss_bytes: u64, huge_pages: bool, data: u64) -> Usage {
        let beyond = rss_bytes.saturating_sub(data);
        let own = *self.own_bytes.get_or_insert(beyond);
        let rounding = if huge_pages { HUGE_PAGE_ROUNDING } else { 0 };
        let waste = beyond.saturating_sub(own + rounding);
        Usage { data, waste }
    }

    fn update(&mut self, now_us: u64, usage: Usage, config: &Config) {
        if usage.data >= self.holes_until {
            self.holes_until = 0;
        }
        self.phase = match self.phase {
            Phase::Running(mut pass) => {
                pass.latest = usage;
                pass.update_share(config);
                Phase::Running(pass)
            }
            _ if !config.activedefrag => Phase::Idle { stuck_waste: 0 },
            idle @ Phase::Idle { .. } if self.waits_for_long_commands(now_us) => idle,
            Phase::Idle { stuck_waste } if usage.is_worth_a_pass(stuck_waste, config) => {
                Phase::Running(Pass::begin(now_us, usage, config))
            }
            Phase::Idle { stuck_waste } => Phase::Idle {
                stuck_waste: stuck_waste.min(usage.waste),
            },
            Phase::Ended { began, until_us } if now_us >= until_us => {
                let is_stuck = usage.waste.abs_diff(began.waste) < began.waste / 4
                    && usage.data >= began.data - began.data / 10;
                let has_returned_much = !is_stuck && usage.waste < began.waste;
                if has_returned_much && usage.exceeds_threshold(config) {
                    Phase::Running(Pass::begin(now_us, usage, config))
                } else {
                    Phase::Idle {
                        stuck_waste: if is_stuck { usage.waste } else { 0 },
                    }
                }
            }
            ended @ Phase::Ended { .. } => ended,
        }
    }

    /// Begins a pass whatever the thresholds say, unless one runs.
    pub(crate) fn demand_pass(&mut self, now_us: u64, haste: Haste, config: &Config) {
        let mut pass = match self.phase {
            Phase::Running(pass) => pass,
            Phase::Idle { .. } | Phase::Ended { .. } => Pass::begin(now_us, self.usage, config),
        };
        (pass.haste, pass.due_us) = (pass.haste.max(Some(haste)), now_us);
        pass.update_share(config);
        self.phase = Phase::Running(pass);
    }

    /// Has the running pass do `blocks` more blocks in the next turns; at once, as far as it would owe more than `most`.
    pub(crate) fn owe(&mut self, blocks: u64, most: u64, config: &Config) {
        if let Phase::Running(pass) = &mut self.phase {
            (pass.haste, pass.due_us) = (Some(Haste::Most), pass.last_us);
            (pass.owed, pass.most_owed) = (pass.owed.saturating_add(blocks), most);
            pass.update_share(config);
        }
    }

    /// The blocks that the running pass has done.
    pub(crate) fn blocks_done(&self) -> u64 {
        match self.phase {
            Phase::Running(pass) => pass.done,
            Phase::Idle { .. } | Phase::Ended { .. } => 0,
        }
    }

    /// Whether huge pages would take back what a pass has returned.
    pub(crate) fn has_left_holes(&self) -> bool {
        self.holes_until > 0
    }

    /// When the next step is due.
    pub(crate) fn deadline(&self) -> Option<u64> {
        match self.phase {
            Phase::Running(pass) => Some(pass.due_us),
            Phase::Idle { .. } | Phase::Ended { .. } => None,
        }
    }

    /// Does a step, if one is due in the turn that began at `now_us`.
    pub(crate) fn step(&mut self, now_us: u64, engine: &mut Recorded, clock: &Clock) {
        let pass = match self.phase {
            Phase::Running(pass) if now_us >= pass.due_us => pass,
            _ => return,
        };
        let (blocks, moved) = (Cell::new(pass.blocks), Cell::new(pass.moved));
        let is_sparse = |block| {
            let moves = match pass.haste {
                Some(_) => allocator::may_be_sparse(block),
                None => allocator::is_sparse(block),
            };
            blocks.update(|count| count + 1);
            moved.update(|count| count + u64::from(moves));
            moves
        };
        let start_us = clock.mono_us();
        // A snapshot or a long command delays clients already, and its steps wake the loop often enough for short ones.
        let until_us = match engine.snapshot_under_way() || engine.has_long_command() {
            true => start_us,
            false => start_us + step_us(start_us - now_us, pass.share, engine.config()),
        };
        let (mut report, mut done) = (DefragReport::default(), 0);
        let least = (pass.owed.min(OWED_IN_STEP)).max(pass.owed.saturating_sub(pass.most_owed));
        let (is_over, end_us) = loop {
            let is_over =
                !engine.config().activedefrag || engine.defragment(BLOCKS, &is_sparse, &mut report);
            let end_us = clock.mono_us();
            done += BLOCKS as u64;
            if is_over || end_us >= until_us && done >= least {
                break (is_over, end_us);
            }
        };
        engine.report(Report::Defrag(DefragReport {
            running_percent: if is_over { 0 } else { pass.share },
            elapsed_us: end_us - pass.last_us,
            ..report
        }));
        let pass = Pass {
            last_us: end_us,
            due_us: match pass.owed {
                0 => start_us + (end_us - start_us) * 100 / u64::from(pass.share),
                _ => end_us,
            },
            done: pass.done + done,
            owed: pass.owed.saturating_sub(done),
            blocks: blocks.get(),
            moved: moved.get(),
            ..pass
        };
        match is_over {
            true => self.end(pass),
            false => self.phase = Phase::Running(pass),
        }
    }

    fn end(&mut self, pass: Pass) {
        allocator::give_up_empty_pages();
        let Pass { began, latest, .. } = pass;
        if latest.percent() >= 50 && pass.moved >= FEW_BLOCKS.max(pass.blocks / 16) {
            self.holes_until = self.holes_until.max((latest.data + latest.waste) / 3 * 2);
        }
        if pass.haste.is_some() && pass.moved >= FEW_BLOCKS {
            // The data cannot grow into these holes, unless the limit is raised.
            self.holes_until = self.holes_until.max((latest.data + latest.waste) / 2 * 3);
        }
        self.phase = Phase::Ended {
            began,
            until_us: pass.last_us + PURGE_US,
        };
    }
}

/// The time for a step after a turn of `turn_us`: clients wait for both, so it is what the turn has left of
/// `active-defrag-cycle-us`. If all turns are long, a pass still gets its share.
fn step_us(turn_us: u64, share: u32, config: &Config) -> u64 {
    let most = u64::from(config.active_defrag_cycle_us);
    (turn_us * u64::from(share) / 100).clamp(most.saturating_sub(turn_us), most)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn megabytes(data: u64, waste: u64) -> Usage {
        Usage {
            data: data << 20,
            waste: waste << 20,
        }
    }

    fn begins(mut defrag: Defrag, usage: Usage, config: &Config) -> bool {
        defrag.update(0, usage, config);
        defrag.deadline().is_some()
    }

    #[test]
    fn a_pass_begins_above_both_thresholds() {
        let mut config = Config::default();
        assert!(begins(Defrag::NEW, megabytes(100, 20), &config));
        assert!(!begins(Defrag::NEW, megabytes(10, 5), &config));
        assert!(!begins(Defrag::NEW, megabytes(1000, 50), &config));
        config.activedefrag = false;
        assert!(!begins(Defrag::NEW, megabytes(100, 500), &config));
    }

    #[test]
    fn what_huge_pages_add_is_no_reason_for_a_pass() {
        let (mut defrag, config) = (Defrag::NEW, Config::default());
        assert_eq!(defrag.usage(13 << 20, false, 1 << 20), megabytes(1, 0));
        for (huge_pages, is_worth_it) in [(false, true), (true, false)] {
            let usage = defrag.usage(47 << 20, huge_pages, 15 << 20);
            assert_eq!(begins(defrag, usage, &config), is_worth_it);
        }
    }

    #[test]
    fn a_pass_waits_for_the_memory_of_long_commands_but_not_for_ever() {
        let begins_after = |long_commands: &[u64]| {
            let mut defrag = Defrag::NEW;
            (0..100).find(|second| {
                let now_us = (100 + second) * 1_000_000;
                if long_commands.contains(second) {
                    defrag.saw_long_command(now_us);
                }
                defrag.update(now_us, megabytes(100, 50), &Config::default());
                defrag.deadline().is_some()
            })
        };
        assert_eq!(begins_after(&[]), Some(0));
        assert_eq!(begins_after(&[0, 1, 3]), Some(6));
        assert_eq!(begins_after(&Vec::from_iter(0..100)), Some(30));
    }

    #[test]
    fn the_share_grows_with_the_waste() {
        let config = Config::default();
        let shares = [5, 10, 55, 100, 900].map(|waste| megabytes(100, waste).share(&config));
        assert_eq!(shares, [1, 1, 13, 25, 25]);
    }

    #[test]
    fn a_pass_without_effect_is_repeated_only_for_more_waste() {
        let (config, began) = (Config::default(), megabytes(100, 100));
        let after = |usage| {
            let mut defrag = Defrag::NEW;
            defrag.phase = Phase::Ended { began, until_us: 0 };
            defrag.update(0, usage, &config);
            defrag
        };
        assert!(!begins(after(began), megabytes(100, 120), &config));
        assert!(begins(after(began), megabytes(100, 130), &config));
        // The pass had an effect; or keys were deleted behind it.
        for usage in [megabytes(100, 50), megabytes(50, 100)] {
            assert!(begins(after(usage), usage, &config));
        }
    }

    #[test]
    fn passes_go_on_while_they_return_much() {
        let config = Config::default();
        for (before, after, goes_on) in [(300, 8, true), (9, 8, false), (300, 3, false)] {
            let mut defrag = Defrag::NEW;
            let began = megabytes(40, before);
            defrag.phase = Phase::Ended { began, until_us: 0 };
            assert_eq!(begins(defrag, megabytes(40, after), &config), goes_on);
        }
    }

    #[test]
    fn holes_last_until_the_data_has_grown_into_them() {
        let config = Config::default();
        for (moved, has_holes) in [(90_000, true), (5_000, false)] {
            let mut defrag = Defrag::NEW;
            // The pass begins while keys are being deleted.
            defrag.update(0, megabytes(260, 40), &config);
            defrag.update(0, megabytes(30, 270), &config);
            let Phase::Running(pass) = defrag.phase else {
                panic!("{defrag:?}");
            };
            defrag.end(Pass {
                blocks: 100_000,
                moved,
                ..pass
            });
            defrag.update(0, megabytes(150, 10), &config);
            assert_eq!(defrag.has_left_holes(), has_holes);
            defrag.update(0, megabytes(210, 10), &config);
            assert!(!defrag.has_left_holes());
        }
    }

    #[test]
    fn a_step_takes_what_its_turn_has_left_or_its_share() {
        let steps = [0, 300, 600, 9000].map(|turn_us| step_us(turn_us, 25, &Config::default()));
        assert_eq!(steps, [500, 200, 150, 500]);
    }
}
