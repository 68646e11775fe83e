//! An operator's mistakes with the files of a server that is stopped.

use crate::faults::Fault;
use crate::plan::Plan;
use crate::rng::Rng;
use serde::{Deserialize, Serialize};

/// What the operator does between an orderly stop and the next start. Neither may cost data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mistake {
    /// Gives `appendonly` its other value. The server must load the later of its files.
    TogglesLog,
    /// Copies in an old file of the kind that is not configured: a snapshot, or an append-only file. The server must load
    /// its own data or refuse, and then the operator puts the files back.
    LeavesStaleFile,
}

/// Lets the operator of some servers make one of them.
pub(super) fn add(plan: &mut Plan, rng: &mut Rng) {
    for node in 0..plan.servers() {
        if rng.chance(500) {
            let mistake = *rng.pick(&[Mistake::TogglesLog, Mistake::LeavesStaleFile]);
            let at = rng.below(plan.chaos_until);
            plan.faults.push((at, Fault::Mistake { node, mistake }));
        }
    }
    plan.faults.sort_by_key(|(at, _)| *at);
}
