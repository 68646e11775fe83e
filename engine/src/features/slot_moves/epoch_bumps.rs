//! `CLUSTER BUMPEPOCH` on a primary that may have been replaced.
//!
//! Under a new epoch its old claim would beat those of its successor and of all who have got slots from that one, and they would
//! delete their keys. So the order waits until the node would know of a successor.

use alloc::format;

use super::context::Context;
use super::state::EpochBump;
use crate::face::Now;
use crate::features::peers::state::caller::Caller;

/// Without a majority of the primaries: the time for those that can be reached to tell what they know.
const NEWS_US: u64 = 1_000_000;

/// The longest wait: a primary that reaches a majority serves five seconds later.
const WAIT_US: u64 = 7_000_000;

const UNHEARD: &str = "ERR This node may have been replaced: neither a majority of the primaries nor all its replicas \
                       answer. Try again, or CLUSTER FORGET those that are gone";

/// Puts an order off if the node's slots may be another's; whether it was.
pub(crate) fn postpone(cx: &mut Context<'_>, now: Now, caller: Caller) -> bool {
    let (waits, since) = (cx.cluster.may_have_been_replaced(now), now);
    (cx.moves.epoch_bumps).extend(waits.then_some(EpochBump { caller, since }));
    waits
}

/// Carries out or refuses the orders that have waited long enough.
pub(super) fn advance(cx: &mut Context<'_>, now: Now) {
    while let Some(&EpochBump { caller, since }) = cx.moves.epoch_bumps.front() {
        let waited_us = now.mono_us - since.mono_us;
        if cx.cluster.is_replica() {
            cx.answer(
                caller,
                Err("This node has been replaced, and is a replica now"),
            );
        } else if !cx.cluster.may_have_been_replaced(now)
            || !cx.cluster.ask_unheard_replicas(now, since) && waited_us >= NEWS_US
        {
            bump(cx, now, caller);
        } else if waited_us >= WAIT_US {
            cx.answer(caller, Err(UNHEARD));
        } else {
            return;
        }
        cx.moves.epoch_bumps.pop_front();
    }
}

/// Takes the epoch, and answers when that is durable.
fn bump(cx: &mut Context<'_>, now: Now, caller: Caller) {
    let (is_new, epoch) = cx.cluster.bump_config_epoch(now);
    if !is_new {
        return cx.answer(caller, Ok(format!("+STILL {epoch}\r\n").as_bytes()));
    }
    if let Some(mut session) = cx.sessions.clients.take(caller.conn) {
        if caller.waits_in(&session) {
            let reply = format!("+BUMPED {epoch}\r\n").into_bytes();
            (cx.sessions).await_state_file(
                &mut session,
                cx.cluster.version(),
                &reply,
                Some(&reply),
            );
        }
        cx.sessions.clients.put(session);
    }
}
