//! The connections by which a primary with `min-replicas-to-ack` finds out that none of its absent members is running.

use alloc::vec::Vec;

use crate::exec::parts::Parts;
use crate::face::{ConnId, Now};
use crate::state::calls::{Ended, Greeting, Peer};

/// Nothing is sent on them.
#[derive(Debug, Default)]
pub(super) struct RollCall {
    /// One for each absent member.
    calls: Vec<ConnId>,
    /// When they were opened, in monotonic microseconds.
    called_us: u64,
}

/// A host that is reached, and has no server at a port, refuses at once.
const TIMEOUT_US: u64 = 500_000;

impl RollCall {
    /// Passes on the result, and begins the next one if that is due. True if it has opened or closed a connection.
    pub fn advance(&mut self, parts: &mut Parts, now: Now) -> bool {
        let has_ended = !self.calls.is_empty() && self.end(parts, now);
        let Some(addresses) = parts.replication.poll_roll_call(now) else {
            return has_ended;
        };
        self.hang_up(parts);
        self.called_us = now.mono_us;
        for address in addresses {
            let (host, port) = (address.host, address.port);
            let call = parts.calls.open(Peer { host, port }, Greeting::default());
            self.calls.push(call);
        }
        true
    }

    /// False if it goes on.
    fn end(&mut self, parts: &mut Parts, now: Now) -> bool {
        let calls = &mut parts.calls;
        let is_refused = |call: &ConnId| matches!(calls.reply(*call), Err(Ended::Unreachable(why)) if why.contains("refused"));
        if self.calls.iter().all(is_refused) {
            parts.replication.on_members_down(self.called_us);
        } else if now.mono_us < self.called_us + TIMEOUT_US {
            return false;
        }
        self.hang_up(parts);
        true
    }

    fn hang_up(&mut self, parts: &mut Parts) {
        self.calls
            .drain(..)
            .for_each(|call| parts.calls.close(call));
    }
}
