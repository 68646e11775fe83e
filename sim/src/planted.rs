//! The planted bugs of the runtime: a [`Node`](crate::node::Node) tells its engine something else than what happened.
//! Without the feature `planted`, nothing here has an effect.

use crate::disk::DiskEvent;
use reprise_engine::planted::{self, Bug};
use reprise_engine::{DiskError, DiskErrorKind, Now};

/// Whether the engine is told that a request has succeeded, which has failed in this way.
pub fn hides(error: &DiskError, event: Option<&DiskEvent>) -> bool {
    match (event, error.kind) {
        (Some(DiskEvent::Write { .. }), DiskErrorKind::NoSpace) => {
            planted::is(Bug::IgnoresFullDisk)
        }
        (Some(DiskEvent::Write { .. }), _) => planted::is(Bug::IgnoresWriteErrors),
        (Some(DiskEvent::Sync { .. }), _) => planted::is(Bug::IgnoresSyncErrors),
        _ => false,
    }
}

/// Whether the engine is told that a socket has taken all that it was offered.
pub fn ignores_short_write(to_node: bool) -> bool {
    planted::is(match to_node {
        true => Bug::IgnoresShortWritesToNodes,
        false => Bug::IgnoresShortWritesToClients,
    })
}

/// The time that the engine is given, in a turn that it has asked for at `deadline`.
pub fn time(mut now: Now, deadline: Option<u64>) -> Now {
    if planted::is(Bug::IgnoresOversleeping)
        && let Some(due @ 1..) = deadline
    {
        now.unix_us -= now.mono_us.saturating_sub(due);
    }
    now
}

/// Whether a timer that is due does not fire.
pub fn skips_tick(is_wall_clock_frozen: bool) -> bool {
    planted::is(Bug::TicksByWallClock) && is_wall_clock_frozen
}
