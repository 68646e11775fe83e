//! A witness gets no replication stream, and so no messages. It subscribes at the leader to what its own clients subscribe to, on
//! one connection, and passes on what arrives.
//!
//! A client's subscription is confirmed when the leader has it, so that it misses nothing that is published after that. Without a
//! leader it is confirmed at once: clients of Sentinel subscribe to hear of the next one.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::client::{Pending, Scope};
use crate::executor::delivery::Delivery;
use crate::executor::server_state::ServerState;
use crate::executor::state::sessions::Answer;
use crate::face::{ConnId, LogLevel, Now};
use crate::features::forwarding::state::relays::Route;
use crate::features::forwarding::state::witness_feed::Name;
use crate::features::group::state::announced;
use crate::features::peers::state::calls::Greeting;
use crate::features::pubsub;
use crate::resp::RawReply;

/// How often subscriptions are ended that no client has any more, and a lost connection is opened again, in microseconds.
const PERIOD_US: u64 = 500_000;

/// Passes on messages, and brings the subscriptions at the leader up to date. `has_moved`: the leader has changed.
pub(super) fn advance(state: &mut ServerState, now: Now, has_moved: bool) {
    let has_ended = receive(state, now);
    if has_ended || has_moved {
        disconnect(state);
    }
    let feed = &mut state.forwarding.relays.feed;
    let mut names = core::mem::take(&mut feed.new_names);
    let reconnects = feed.call.is_none() && !names.is_empty();
    if has_moved || reconnects || now.mono_us >= feed.next_us {
        feed.next_us = now.mono_us + PERIOD_US;
        end_unused(state);
        let of =
            |scope| (state.sessions.channels.all(scope).keys()).map(move |n| (scope, n.clone()));
        names = Scope::ALL.into_iter().flat_map(of).collect();
    }
    names.into_iter().for_each(|name| subscribe(state, name));
    confirm(state);
}

/// True if the connection has ended.
fn receive(state: &mut ServerState, now: Now) -> bool {
    let Some(call) = state.forwarding.relays.feed.call else {
        return false;
    };
    loop {
        let reply = match state.calls.reply(call) {
            Ok(Some(reply)) => reply,
            Ok(None) => return false,
            Err(_) => return true,
        };
        let reply = RawReply(&reply);
        let words: Vec<&[u8]> = (reply.elements().iter())
            .filter_map(|word| word.bulk())
            .collect();
        let (scope, channel) = match words[..] {
            [b"message", channel, _] => (Scope::Channel, channel),
            [b"pmessage", _, channel, _] => (Scope::Pattern, channel),
            [b"smessage", channel, _] => (Scope::Shard, channel),
            _ => {
                state.forwarding.relays.feed.answers += 1;
                if let Some(error) = reply.error().map(String::from_utf8_lossy) {
                    let text = format!("The leader refuses this witness a subscription: {error}");
                    state.log(LogLevel::Warning, text);
                }
                continue;
            }
        };
        if !announced::is_own_channel(scope, channel) {
            pubsub::deliver_as_it_is(&mut Delivery!(state), now, scope, &words);
        }
    }
}

fn disconnect(state: &mut ServerState) {
    let feed = &mut state.forwarding.relays.feed;
    if let Some(call) = feed.call.take() {
        state.calls.close(call);
    }
    feed.names.clear();
    feed.answers = feed.requests;
}

/// The connection to the leader, if there is one; it is opened if need be.
fn call(state: &mut ServerState) -> Option<ConnId> {
    let relays = &mut state.forwarding.relays;
    let Route::There(peer, _) = &relays.route else {
        return None;
    };
    let open = || (state.calls).open(peer.clone(), Greeting::of_node(&state.config));
    Some(*relays.feed.call.get_or_insert_with(open))
}

fn subscribe(state: &mut ServerState, name: Name) {
    let is_needless = name.0 == Scope::Channel && announced::is_own_channel(name.0, &name.1);
    if is_needless || state.forwarding.relays.feed.names.contains(&name) {
        return;
    }
    let Some(call) = call(state) else {
        return;
    };
    let command: &[u8] = match name.0 {
        Scope::Channel => b"SUBSCRIBE",
        Scope::Pattern => b"PSUBSCRIBE",
        Scope::Shard => b"SSUBSCRIBE",
    };
    state.calls.send(call, &[command, &name.1]);
    let feed = &mut state.forwarding.relays.feed;
    feed.requests += 1;
    feed.names.insert(name);
}

fn end_unused(state: &mut ServerState) {
    let (feed, channels) = (&mut state.forwarding.relays.feed, &state.sessions.channels);
    let Some(call) = feed.call else {
        return;
    };
    feed.names.retain(|(scope, name)| {
        let is_used = channels.count(*scope, name) > 0;
        if !is_used {
            let command: &[u8] = match scope {
                Scope::Channel => b"UNSUBSCRIBE",
                Scope::Pattern => b"PUNSUBSCRIBE",
                Scope::Shard => b"SUNSUBSCRIBE",
            };
            state.calls.send(call, &[command, name]);
            feed.requests += 1;
        }
        is_used
    });
    if feed.names.is_empty() {
        disconnect(state);
    }
}

/// Sends the confirmations that the leader has given, or cannot give.
fn confirm(state: &mut ServerState) {
    let feed = &mut state.forwarding.relays.feed;
    let requests = feed.requests;
    (feed.clients).extend(feed.new_clients.drain(..).map(|conn| (conn, requests)));
    let due = (feed.clients).partition_point(|(_, requests)| *requests <= feed.answers);
    for (conn, _) in feed.clients.drain(..due) {
        (state.sessions).complete(
            &mut state.stats,
            conn,
            Pending::Subscription,
            Answer::Suspended,
        );
    }
}
