//! `CLUSTER FAILOVER TAKEOVER` on a replica whose map of slots may be old.
//!
//! No voter checks such a claim, so it also takes slots that the shard has given away, and their keys are lost. With
//! `group-shards` or `min-replicas-to-ack` the order therefore waits a moment for the owners of slots that the replica has not heard lately.

use alloc::string::String;

use super::context::{Context, OK};
use super::state::Takeover;
use crate::cluster::Refused;
use crate::face::{LogLevel, Now};
use crate::features::peers::state::caller::Caller;

/// The longest wait: the order is made for the case that most primaries are gone. Clients often give up after 3 s.
const OWNER_WAIT_US: u64 = 2_000_000;

const UNHEARD: &str =
    "Some owners of slots do not answer: the map of slots for this takeover may be old";

/// Puts an order off if the map may be old; whether it was.
pub(crate) fn postpone(cx: &mut Context<'_>, now: Now, caller: Caller) -> bool {
    let prefers_safety = cx.has_group() || cx.config.min_replicas_to_ack > 0;
    let waits = prefers_safety && cx.cluster.ask_unheard_owners(now);
    let until_us = now.mono_us + OWNER_WAIT_US;
    (cx.moves.takeovers).extend(waits.then_some(Takeover { caller, until_us }));
    waits
}

/// Carries out the orders that have waited long enough.
pub(super) fn advance(cx: &mut Context<'_>, now: Now) {
    while let Some(&Takeover { caller, until_us }) = cx.moves.takeovers.front() {
        // (Loading may take minutes, and the order would surprise everybody then.)
        let outcome = if cx.is_loading {
            Err(Refused("ERR The replica has begun to load its data".into()))
        } else {
            let is_unheard = cx.cluster.ask_unheard_owners(now);
            if is_unheard && now.mono_us < until_us {
                return;
            }
            if is_unheard {
                cx.log(LogLevel::Warning, UNHEARD);
            }
            cx.cluster.failover(now, true, true)
        };
        cx.moves.takeovers.pop_front();
        match outcome {
            Ok(()) => cx.answer(caller, OK),
            Err(refused) => cx.answer(caller, Err(&String::from_utf8_lossy(&refused.0))),
        }
    }
}
