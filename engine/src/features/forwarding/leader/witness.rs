//! A witness gets no replication stream, and so no messages. It subscribes at the leader to what its own clients subscribe to, on
//! one connection, and passes on what arrives.
//!
//! A client's subscription is confirmed when the leader has it, so that it misses nothing that is published after that. Without a
//! leader it is confirmed at once: clients of Sentinel subscribe to hear of the next one.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::acl::Acl;
use crate::client::{Pending, Scope};
use crate::config::Config;
use crate::data::keyspace::Keyspace;
use crate::data::stats::Stats;
use crate::executor::delivery::Delivery;
use crate::executor::server_state::{PendingWork, Process};
use crate::executor::state::sessions::{Answer, Sessions};
use crate::executor::state::suspended::Suspended;
use crate::executor::state::view::view;
use crate::executor::table::Index;
use crate::face::{ConnId, LogLevel, Now};
use crate::features::forwarding::state::Forwarding;
use crate::features::forwarding::state::relays::Route;
use crate::features::forwarding::state::witness_feed::Name;
use crate::features::group::state::announced;
use crate::features::long_commands::state::LongCommands;
use crate::features::peers::state::calls::{Calls, Greeting};
use crate::features::pubsub;
use crate::replication::Replication;
use crate::resp::RawReply;

view! {
    /// What a witness needs to subscribe at the leader, and to deliver its messages.
    pub(super) struct Witness {
        reads {
            acl: Acl,
            config: Config,
            index: Index,
            process: Process,
            replication: Replication,
            suspended: Suspended,
        }
        writes {
            calls: Calls,
            forwarding: Forwarding,
            keyspace: Keyspace,
            long: LongCommands,
            pending: PendingWork,
            sessions: Sessions,
            stats: Stats,
        }
    }
}

/// How often subscriptions are ended that no client has any more, and a lost connection is opened again, in microseconds.
const PERIOD_US: u64 = 500_000;

/// Passes on messages, and brings the subscriptions at the leader up to date. `has_moved`: the leader has changed.
pub(super) fn advance(cx: &mut Witness<'_>, now: Now, has_moved: bool) {
    let has_ended = receive(cx, now);
    if has_ended || has_moved {
        disconnect(cx);
    }
    let feed = &mut cx.forwarding.relays.feed;
    let mut names = core::mem::take(&mut feed.new_names);
    let reconnects = feed.call.is_none() && !names.is_empty();
    if has_moved || reconnects || now.mono_us >= feed.next_us {
        feed.next_us = now.mono_us + PERIOD_US;
        end_unused(cx);
        let of = |scope| (cx.sessions.channels.all(scope).keys()).map(move |n| (scope, n.clone()));
        names = Scope::ALL.into_iter().flat_map(of).collect();
    }
    names.into_iter().for_each(|name| subscribe(cx, name));
    confirm(cx);
}

/// Delivers the leader's messages; true if the connection has ended.
fn receive(cx: &mut Witness<'_>, now: Now) -> bool {
    let Some(call) = cx.forwarding.relays.feed.call else {
        return false;
    };
    loop {
        let reply = match cx.calls.reply(call) {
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
                cx.forwarding.relays.feed.answers += 1;
                if let Some(error) = reply.error().map(String::from_utf8_lossy) {
                    let text = format!("The leader refuses this witness a subscription: {error}");
                    cx.pending.log(cx.config, LogLevel::Warning, text);
                }
                continue;
            }
        };
        if !announced::is_own_channel(scope, channel) {
            pubsub::deliver_as_it_is(&mut Delivery!(cx), now, scope, &words);
        }
    }
}

fn disconnect(cx: &mut Witness<'_>) {
    let feed = &mut cx.forwarding.relays.feed;
    if let Some(call) = feed.call.take() {
        cx.calls.close(call);
    }
    feed.names.clear();
    feed.answers = feed.requests;
}

/// The connection to the leader, if there is one; it is opened if need be.
fn call(cx: &mut Witness<'_>) -> Option<ConnId> {
    let relays = &mut cx.forwarding.relays;
    let Route::There(peer, _) = &relays.route else {
        return None;
    };
    let open = || (cx.calls).open(peer.clone(), Greeting::of_node(cx.config));
    Some(*relays.feed.call.get_or_insert_with(open))
}

fn subscribe(cx: &mut Witness<'_>, name: Name) {
    let is_needless = name.0 == Scope::Channel && announced::is_own_channel(name.0, &name.1);
    if is_needless || cx.forwarding.relays.feed.names.contains(&name) {
        return;
    }
    let Some(call) = call(cx) else {
        return;
    };
    let command: &[u8] = match name.0 {
        Scope::Channel => b"SUBSCRIBE",
        Scope::Pattern => b"PSUBSCRIBE",
        Scope::Shard => b"SSUBSCRIBE",
    };
    cx.calls.send(call, &[command, &name.1]);
    let feed = &mut cx.forwarding.relays.feed;
    feed.requests += 1;
    feed.names.insert(name);
}

fn end_unused(cx: &mut Witness<'_>) {
    let (feed, channels) = (&mut cx.forwarding.relays.feed, &cx.sessions.channels);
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
            cx.calls.send(call, &[command, name]);
            feed.requests += 1;
        }
        is_used
    });
    if feed.names.is_empty() {
        disconnect(cx);
    }
}

/// Sends the confirmations that the leader has given, or cannot give.
fn confirm(cx: &mut Witness<'_>) {
    let feed = &mut cx.forwarding.relays.feed;
    let requests = feed.requests;
    (feed.clients).extend(feed.new_clients.drain(..).map(|conn| (conn, requests)));
    let due = (feed.clients).partition_point(|(_, requests)| *requests <= feed.answers);
    for (conn, _) in feed.clients.drain(..due) {
        (cx.sessions).complete(cx.stats, conn, Pending::Subscription, Answer::Suspended);
    }
}
