//! Which of the commands that scripts call are measured; [`Nested`](crate::features::monitoring::state::nested::Nested) estimates the others.

use super::state::nested::timed;
use crate::data::stats::CommandStats;
use crate::executor::table::{Command, flag};

/// A command without the FAST flag is measured this many times before its calls are estimated.
const KNOWN: u64 = 8;

/// Commands with a longer mean time than this, in microseconds, are always measured: a step costs about one.
const LONG_US: u64 = 64;

/// One call in this many is measured: for commands without the FAST flag, and for those with it.
const ONE_IN: u64 = 64;
const FAST_ONE_IN: u64 = 1024;

/// Whether a command that a script calls gets a step of its own, to be measured.
#[inline]
pub(crate) fn needs_own_step(stats: &CommandStats, command: &Command) -> bool {
    let fast = command.flags & flag::FAST != 0;
    let (timed, micros) = timed(stats);
    micros > timed.saturating_mul(LONG_US)
        || (!fast && timed < KNOWN)
        || stats.calls % if fast { FAST_ONE_IN } else { ONE_IN } == ONE_IN - 1
}
