//! `CLUSTER FAILOVER TAKEOVER` on a replica whose map of slots may be old.
//!
//! No voter checks such a claim, so it also takes slots that the shard has given away, and their keys are lost. In a
//! replication group the order therefore waits a moment for the owners of slots that the replica has not heard lately.

use alloc::string::String;

use super::{OK, has_group};
use crate::cluster::Refused;
use crate::exec::parts::{Parts, condition};
use crate::face::{LogLevel, Now};
use crate::state::caller::Caller;
use crate::state::moves::Takeover;

/// The longest wait: the order is made for the case that most primaries are gone. Clients often give up after 3 s.
const OWNER_WAIT_US: u64 = 2_000_000;

const UNHEARD: &str =
    "Some owners of slots do not answer: the map of slots for this takeover may be old";

/// Puts an order off if the map may be old; whether it was.
pub(crate) fn postpone(parts: &mut Parts, now: Now, caller: Caller) -> bool {
    let waits = has_group(parts) && parts.in_cluster_mut().ask_unheard_owners(now);
    let until_us = now.mono_us + OWNER_WAIT_US;
    (parts.moves.takeovers).extend(waits.then_some(Takeover { caller, until_us }));
    waits
}

/// Carries out the orders that have waited long enough.
pub(super) fn advance(parts: &mut Parts, now: Now) {
    while let Some(&Takeover { caller, until_us }) = parts.moves.takeovers.front() {
        // (Loading may take minutes, and the order would surprise everybody then.)
        let outcome = if parts.is(condition::LOADING) {
            Err(Refused("ERR The replica has begun to load its data".into()))
        } else {
            let is_unheard = parts.in_cluster_mut().ask_unheard_owners(now);
            if is_unheard && now.mono_us < until_us {
                return;
            }
            if is_unheard {
                parts.log(LogLevel::Warning, UNHEARD);
            }
            parts.in_cluster_mut().failover(now, true, true)
        };
        parts.moves.takeovers.pop_front();
        match outcome {
            Ok(()) => caller.answer(parts, OK),
            Err(refused) => caller.answer(parts, Err(&String::from_utf8_lossy(&refused.0))),
        }
    }
}
