//! What a server's allocator wastes, as the runtime would report it.

use crate::rng::Rng;
use reprise_engine::{Engine, Input, Now, Report, WasteReport};

/// More than any world needs.
const AVAILABLE_BYTES: u64 = 1 << 30;

/// Small enough for the limits of the worlds to be affected.
const BASE_BYTES: u64 = 16 << 10;

/// How the waste behaves.
#[derive(Clone, Copy)]
enum Waste {
    None,
    /// This percentage of `maxmemory`, whatever the data does.
    Constant(u64),
    /// This percentage of the data.
    Proportional(u64),
    /// The process stays at this percentage of `maxmemory`: eviction returns nothing.
    Stuck(u64),
    /// Anything, each time.
    Erratic,
}

/// The allocator of one process.
pub(super) struct Allocator {
    rng: Rng,
    waste: Waste,
}

impl Allocator {
    pub(crate) fn new(seed: u64) -> Allocator {
        let (rng, waste) = (Rng::from_state(seed), Waste::None);
        Allocator { rng, waste }
    }

    /// Reports to an engine that has a `maxmemory`.
    pub(crate) fn report(&mut self, engine: &mut Engine, now: Now) {
        let (limit, data, rng) = (
            engine.config().maxmemory,
            engine.data_bytes(),
            &mut self.rng,
        );
        if limit == 0 {
            return;
        }
        if rng.chance(50) {
            self.waste = match rng.below(5) {
                0 => Waste::None,
                1 => Waste::Constant(rng.log_range(1, 200)),
                2 => Waste::Proportional(rng.log_range(1, 200)),
                3 => Waste::Stuck(rng.range(100, 300)),
                _ => Waste::Erratic,
            };
        }
        // (An operator may set any limit.)
        let share = |bytes: u64, percent: u64| bytes.saturating_mul(percent) / 100;
        let waste_bytes = match self.waste {
            Waste::None => 0,
            Waste::Constant(percent) => share(limit, percent),
            Waste::Proportional(percent) => share(data, percent),
            Waste::Stuck(percent) => share(limit, percent).saturating_sub(data),
            Waste::Erratic => rng.next_u64() >> rng.below(64),
        };
        let report = WasteReport {
            available_bytes: AVAILABLE_BYTES,
            base_bytes: BASE_BYTES,
            waste_bytes,
            is_lasting: rng.chance(300),
        };
        engine.handle(now, Input::Report(Report::Waste(report)));
    }
}
