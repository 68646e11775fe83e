//! Finds out what has become of the requests whose tunnel has ended, by a leader's [receipts].

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::exchange::{self, Exchange, Received};
use super::mirror;
use crate::executor::server_state::ServerState;
use crate::face::Now;
use crate::features::forwarding::state::frames::Question;
use crate::features::forwarding::state::receipts;
use crate::features::forwarding::state::relays::{Effect, Relays, Route, Stage};

/// The replies by the numbers of their requests; `None` if there is a receipt without one.
type Found<'a> = BTreeMap<u64, Option<&'a [u8]>>;

/// The question for all requests that are in doubt, if there are any.
pub(super) fn question(relays: &Relays) -> Option<Question> {
    let questions = relays.by_client.values().filter_map(|relay| {
        let Stage::InDoubt { since } = relay.stage else {
            return None;
        };
        Some(Question {
            since,
            lowest: relay.number,
            highest: relay.number + relay.receipts() - 1,
        })
    });
    questions.reduce(|one, other| Question {
        since: one.since.min(other.since),
        lowest: one.lowest.min(other.lowest),
        highest: one.highest.max(other.highest),
    })
}

/// If this server serves, its own receipts have the answer.
pub(super) fn resolve_here(state: &mut ServerState, now: Now) {
    let forwarding = &state.forwarding;
    if forwarding.relays.route == Route::Here
        && let Some(question) = question(&forwarding.relays)
    {
        let (found, known_from) = forwarding.receipts.answer(
            state.replication.ids(),
            question,
            &forwarding.relays.history_in_doubt,
        );
        resolve(state, now, &found, known_from);
    }
}

/// Answers the requests that were executed, and lets the others be sent again. No receipt after `known_from` is missing.
pub(super) fn resolve(state: &mut ServerState, now: Now, found: &[u8], known_from: u64) {
    let found: Found<'_> = receipts::read(found).collect();
    let relays = state.forwarding.relays.by_client.iter();
    let in_doubt = relays.filter_map(|(conn, relay)| match relay.stage {
        Stage::InDoubt { since } => Some((relay.since_us, *conn, since >= known_from)),
        _ => None,
    });
    let mut in_doubt = Vec::from_iter(in_doubt);
    in_doubt.sort_unstable();
    for (_, conn, is_complete) in in_doubt {
        exchange::with(state, now, conn, |it| resolve_one(it, &found, is_complete));
        state.forwarding.new.push(conn);
    }
    // This leader does not know of the reads among the replies.
    mirror::invalidate_caches(state);
}

fn resolve_one(exchange: &mut Exchange<'_>, found: &Found<'_>, is_complete: bool) {
    let first = exchange.relay.number;
    let ends = exchange.relay.entries.iter().scan(first, |end, entry| {
        *end += entry.count;
        Some((*end, entry.effect))
    });
    let executed =
        ends.filter(|(end, effect)| *effect != Effect::None && found.contains_key(&(end - 1)));
    for number in first..executed.last().map_or(first, |(end, _)| end) {
        match found.get(&number) {
            Some(Some(reply)) => exchange.on_reply(Received::Short(reply)),
            _ => return exchange.give_up(),
        }
    }
    let effects = exchange.relay.entries.iter().map(|entry| entry.effect);
    match effects.max() {
        Some(Effect::Other) => exchange.give_up(),
        Some(Effect::Journalled) if !is_complete => exchange.give_up(),
        _ => exchange.relay.stage = Stage::Waiting,
    }
}
