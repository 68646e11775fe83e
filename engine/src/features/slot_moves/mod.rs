//! Migrations: slots move to another shard as a whole, while clients go on using them.
//!
//! ```text
//! source (`export`)                                target (`import`)
//!   CLUSTER TRANSFER BEGIN id source slots  ──▶    ledger: importing
//!   CLUSTER TRANSFER DATA commands …        ──▶    executed and journalled, but hidden
//!   ledger: offered
//!   CLUSTER TRANSFER PREPARE                ──▶    answered when its replicas and its disk have all that
//!   commands on the slots wait from here on
//!   CLUSTER TRANSFER TAKE                   ──▶    ledger: taken. When that is safe, it claims the slots and answers
//! ```
//!
//! The target decides, by the record `taken`. A source that has not heard its answer, or has only inherited the record
//! `offered`, asks for it (`CLUSTER TRANSFER OUTCOME`); `records` does that, and all else that follows from the
//! [ledger](crate::cluster::ledger). With Redis or Valkey on either side, slots move key by key (`by_keys`).

mod by_keys;
pub(crate) mod commands;
mod context;
mod driver;
pub(crate) mod epoch_bumps;
mod export;
mod import;
mod jobs;
mod orders;
pub(crate) mod rebalance;
mod records;
mod reports;
pub(crate) mod retirement;
pub(crate) mod slot_orders;
pub(crate) mod state;
pub(crate) mod takeover;
#[cfg(test)]
pub(crate) mod tests;
pub(crate) mod transfer;
mod trim;

use crate::face::Now;
use crate::store::Store;
pub(crate) use context::Context;
pub(crate) use jobs::{cancel, start};
pub(crate) use orders::order;
use state::{Moves, Watch};
pub(crate) use trim::{has_old_keys, report_left_over_keys, trim, trim_step};

/// How often everything is looked at that waits for time or for other nodes, in microseconds.
const PERIOD_US: u64 = 100_000;

/// Whether there is work that can be done at once, unless the data is frozen. (For all other work
/// the cluster's timer is enough.)
pub(crate) fn can_continue(moves: &Moves, store: &Store) -> bool {
    let is_due = moves.orders.can_continue();
    is_due || !moves.jobs.is_empty() && moves.exports().any(|export| export.can_continue(store))
}

fn advance_migrations(cx: &mut Context<'_>, now: Now, may_copy: bool) {
    let is_period = now.mono_us >= cx.moves.next_period_us;
    if is_period {
        cx.moves.next_period_us = now.mono_us + PERIOD_US / 2;
    }
    if is_period || cx.moves.rebalancer.is_busy() {
        rebalance::advance(cx, now);
    }
    if is_period || cx.moves.orders.can_continue() {
        orders::advance(cx, now);
    }
    jobs::advance(cx, now, may_copy);
    import::advance(cx, now);
    let versions = |cx: &Context<'_>| Some((cx.cluster.ledger().version(), cx.cluster.version()));
    let waits = cx.moves.watches.values().any(Watch::waits);
    if is_period || waits || versions(cx) != cx.moves.seen {
        records::advance(cx, now);
        records::notice_ended_offers(cx);
        trim::hide(cx);
        cx.moves.seen = versions(cx);
    }
}
