//! Pub/sub: channels, patterns, sharded channels of the cluster, and keyspace notifications.

pub(crate) mod notified_key;
pub(crate) mod state;
#[cfg(test)]
pub(crate) mod tests;

use alloc::boxed::Box;
use alloc::vec::Vec;
use smallvec::SmallVec;

use super::group::state::announced;
use super::memory::client_memory::Closing;
use super::tracking;
use crate::client::{
    Channels, Clients, KeyEvent, NotifiedKey, Publication, ReplyMode, Scope, Session, alert,
};
use crate::config::NotifyEvents;
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::data::keyspace::Keyspace;
use crate::executor::delivery::Delivery;
use crate::executor::server_state::Server;
use crate::executor::state::sessions::Sessions;
use crate::face::{ConnId, Now};
use crate::resp::{Output, Push};
use crate::value::glob::glob_match;
use state::Message;

/// Writes the confirmation of a subscription change.
fn announce(out: &mut Output, what: &str, name: Option<&[u8]>, count: usize) {
    out.push(3);
    out.bulk(what.as_bytes());
    match name {
        Some(name) => out.bulk(name),
        None => out.null(),
    }
    out.int(count as i64);
}

fn subscribe_to(s: &mut Server<'_>, names: &[&[u8]], scope: Scope, what: &str) -> Outcome {
    let session = &mut *s.session;
    let mut mine = session.subscriptions.take().unwrap_or_default();
    for name in names {
        (s.state.sessions.channels).subscribe(session.conn, &mut mine, scope, name);
        announce(&mut session.out, what, Some(name), mine.count(scope));
    }
    keep(session, mine);
    Ok(())
}

/// Gives a remote session a subscription that its client has made earlier.
pub(crate) fn restore(channels: &mut Channels, session: &mut Session, scope: Scope, name: &[u8]) {
    let mut mine = session.subscriptions.take().unwrap_or_default();
    channels.subscribe(session.conn, &mut mine, scope, name);
    keep(session, mine);
}

fn unsubscribe_from(s: &mut Server<'_>, names: &[&[u8]], scope: Scope, what: &str) -> Outcome {
    let session = &mut *s.session;
    let mut mine = session.subscriptions.take().unwrap_or_default();
    let all: Vec<Box<[u8]>>;
    let mut which: Vec<&[u8]> = names.to_vec();
    if names.is_empty() {
        all = mine.names(scope).iter().cloned().collect();
        which = all.iter().map(|name| &**name).collect();
        if which.is_empty() {
            announce(&mut session.out, what, None, mine.count(scope));
        }
    }
    for name in which {
        (s.state.sessions.channels).unsubscribe(session.conn, &mut mine, scope, name);
        announce(&mut session.out, what, Some(name), mine.count(scope));
    }
    keep(session, mine);
    Ok(())
}

/// Marks what was just written as a push message, which CLIENT REPLY OFF and SKIP do not suppress.
fn mark_as_push(session: &mut Session) {
    if session.reply_mode != ReplyMode::On {
        session.muted_from = session.out.position();
    }
}

fn keep(session: &mut Session, mine: Box<crate::client::Subscriptions>) {
    mark_as_push(session);
    session.set(alert::SUBSCRIBED, !mine.is_empty());
    session.subscriptions = (!mine.is_empty()).then_some(mine);
}

/// `SUBSCRIBE channel [channel …]`. <https://redis.io/commands/subscribe/>
pub(crate) fn subscribe(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    subscribe_to(s, &args[1..], Scope::Channel, "subscribe")
}

/// `PSUBSCRIBE pattern [pattern …]`. <https://redis.io/commands/psubscribe/>
pub(crate) fn psubscribe(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    subscribe_to(s, &args[1..], Scope::Pattern, "psubscribe")
}

/// `SSUBSCRIBE shardchannel [shardchannel …]`. <https://redis.io/commands/ssubscribe/>
pub(crate) fn ssubscribe(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    subscribe_to(s, &args[1..], Scope::Shard, "ssubscribe")
}

/// `UNSUBSCRIBE [channel …]`. <https://redis.io/commands/unsubscribe/>
pub(crate) fn unsubscribe(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    unsubscribe_from(s, &args[1..], Scope::Channel, "unsubscribe")
}

/// `PUNSUBSCRIBE [pattern …]`. <https://redis.io/commands/punsubscribe/>
pub(crate) fn punsubscribe(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    unsubscribe_from(s, &args[1..], Scope::Pattern, "punsubscribe")
}

/// `SUNSUBSCRIBE [shardchannel …]`. <https://redis.io/commands/sunsubscribe/>
pub(crate) fn sunsubscribe(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    unsubscribe_from(s, &args[1..], Scope::Shard, "sunsubscribe")
}

/// `PUBLISH channel message`. In a cluster the message is sent over the bus, otherwise replicas get it through the
/// replication stream. <https://redis.io/commands/publish/>
pub(crate) fn publish(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let receivers = publish_to(s, Scope::Channel, args);
    propagate_publish(s, args, false);
    s.session.out.int(receivers as i64);
    Ok(())
}

/// `SPUBLISH shardchannel message`. <https://redis.io/commands/spublish/>
pub(crate) fn spublish(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let receivers = publish_to(s, Scope::Shard, args);
    propagate_publish(s, args, true);
    s.session.out.int(receivers as i64);
    Ok(())
}

/// Sends the message to all subscribers, after the invalidations that earlier commands of the same transaction or
/// script have caused. A subscriber that is the caller itself gets it after the reply.
fn publish_to(s: &mut Server<'_>, scope: Scope, args: &[&[u8]]) -> usize {
    if s.state.keyspace.watches.tracking.any_due() {
        tracking::deliver(&mut Delivery!(s.state), None, s.now);
    }
    deliver(
        &mut Delivery!(s.state),
        None,
        s.now,
        scope,
        args[1],
        args[2],
    )
}

fn propagate_publish(s: &mut Server<'_>, args: &[&[u8]], sharded: bool) {
    match &mut s.state.cluster {
        Some(cluster) => cluster.publish(args[1], args[2], sharded),
        // The append-only file gets PUBLISH as well; it is skipped when that is loaded.
        None if s.state.replication.wants_journal() => {
            s.state.keyspace.effects.also(s.session.db, args)
        }
        None => {}
    }
}

/// Sends a message to all subscribers; returns their number. `current` is a session that is taken out and whose reply
/// is complete; others whose commands are running get the message after their replies.
pub(crate) fn deliver(
    cx: &mut Delivery<'_>,
    current: Option<&mut Session>,
    now: Now,
    scope: Scope,
    channel: &[u8],
    message: &[u8],
) -> usize {
    deliver_by_prefix(cx, current, now, scope, (channel, message), b"")
}

/// Like [`deliver`], but a pattern counts only if it begins with `prefix`.
#[inline]
pub(crate) fn deliver_by_prefix(
    cx: &mut Delivery<'_>,
    current: Option<&mut Session>,
    now: Now,
    scope: Scope,
    (channel, text): (&[u8], &[u8]),
    prefix: &[u8],
) -> usize {
    let message = Message {
        scope,
        channel,
        text,
    };
    // In a group, each member tells its own clients of the group's state, and the leader tells all clients everything else.
    let is_member = cx.replication.group().is_active();
    let is_of_member = is_member && announced::is_own_channel(scope, channel);
    let is_held = !is_of_member && commits_messages(cx);
    if is_held {
        let (journal, effects) = (&cx.keyspace.journal, &cx.keyspace.effects);
        cx.sessions
            .batches
            .add(journal, message, effects.is_nested());
    }
    let hears = |clients: &Clients, conn: ConnId| match is_of_member {
        true => !conn.is_remote(),
        false => !is_member || clients.get(conn).is_none_or(|it| !it.hears_from_leader),
    };
    fan_out(cx, current, now, (message, is_held), prefix, hears)
}

/// At a group's leader: sends a message of an earlier batch to those subscribers that are meant.
pub(crate) fn deliver_again(
    cx: &mut Delivery<'_>,
    now: Now,
    message: Message<'_>,
    is_meant: impl Fn(ConnId) -> bool,
) {
    fan_out(cx, None, now, (message, true), b"", |_, it| is_meant(it));
}

/// Whether messages go into [batches](state). In a cluster they go by the bus.
fn commits_messages(cx: &Delivery<'_>) -> bool {
    cx.replication.group().leads() && !cx.config.cluster_enabled
}

#[inline]
fn fan_out(
    cx: &mut Delivery<'_>,
    mut current: Option<&mut Session>,
    now: Now,
    (message, is_held): (Message<'_>, bool),
    prefix: &[u8],
    hears: impl Fn(&Clients, ConnId) -> bool,
) -> usize {
    let (scope, channel, text) = (message.scope, message.channel, message.text);
    let hears = |conn: &ConnId| hears(&cx.sessions.clients, *conn);
    let channels = &cx.sessions.channels;
    let mut audiences = SmallVec::<(Push, Vec<ConnId>), 1>::new();
    let mut add = |words: &[&[u8]], conns: Vec<ConnId>| {
        if !conns.is_empty() {
            audiences.push((Push::new(words), conns));
        }
    };
    let conns = channels.listeners(scope, channel).filter(hears).collect();
    if scope == Scope::Shard {
        add(&[b"smessage", channel, text], conns);
    } else {
        add(&[b"message", channel, text], conns);
        for pattern in channels.matching(channel) {
            if pattern.starts_with(prefix) {
                let conns = channels.listeners(Scope::Pattern, pattern).filter(hears);
                add(&[b"pmessage", pattern, channel, text], conns.collect());
            }
        }
    }
    let mut receivers = 0;
    for (push, conns) in audiences {
        receivers += conns.len();
        let about = notified_key::of(channel, text);
        for conn in conns {
            let current = current.as_deref_mut();
            send(cx, current, conn, now, (&push, is_held), about.as_ref());
        }
    }
    receivers
}

/// `is_held`: the message may not leave before its batch is committed. `about`: the key of a keyspace notification, of which not
/// every user may hear.
fn send(
    cx: &mut Delivery<'_>,
    current: Option<&mut Session>,
    conn: ConnId,
    now: Now,
    (message, is_held): (&Push, bool),
    about: Option<&NotifiedKey>,
) {
    let current = current.filter(|session| session.conn == conn);
    if current.is_none() && cx.is_replying(conn) {
        return (cx.keyspace.events).hold(conn, message.clone(), about.cloned());
    }
    let offset = is_held.then(|| cx.sessions.batches.hold_offset(&cx.keyspace.journal));
    let is_other = current.is_none();
    let Some(session) = current.or_else(|| cx.sessions.clients.get_mut(conn)) else {
        return;
    };
    let limits = about.zip(session.limited_user(cx.acl));
    if limits.is_some_and(|(about, user)| !user.may_hear_of(about.db, &about.key)) {
        return;
    }
    let new_hold = offset.filter(|offset| session.out.last_hold() < Some(*offset));
    if let Some(offset) = new_hold {
        session.out.hold(session.out.position(), offset);
    }
    message.write(&mut session.out);
    session.muted_from = session.out.position();
    let overrun = is_other && crate::client::limits::overrun(session, cx.config, now);
    if let Some(offset) = new_hold {
        cx.sessions.clients.hold(conn, offset);
    }
    match overrun {
        true => Closing!(cx).close_for_output(conn, now),
        false => cx.sessions.clients.queue_output(conn),
    }
}

/// Publishes the queued keyspace notifications, and sends the messages that had to wait for the end of a reply. For
/// `current` see [`deliver`].
#[cold]
pub(crate) fn publish_events(cx: &mut Delivery<'_>, mut current: Option<&mut Session>, now: Now) {
    if cx.keyspace.watches.tracking.any_due() {
        // Others learn first that a key is invalid, then what happened to it.
        tracking::deliver(cx, None, now);
    }
    let chosen = cx.config.notify_keyspace_events;
    for publication in cx.keyspace.events.take() {
        let event = match publication {
            Publication::Event(event) => event,
            Publication::Message {
                conn,
                message,
                about,
            } => {
                let (current, message) = (current.as_deref_mut(), (&message, commits_messages(cx)));
                send(cx, current, conn, now, message, about.as_ref());
                continue;
            }
        };
        // (Somebody may listen at a member that has no tunnel just now.)
        if cx.sessions.channels.nobody_listens() && !commits_messages(cx) {
            continue;
        }
        let mut tell = |space: &str, of: &[u8], message: &[u8]| {
            let mut channel = alloc::format!("__{space}@{}__:", event.db).into_bytes();
            channel.extend_from_slice(of);
            let current = current.as_deref_mut();
            deliver(cx, current, now, Scope::Channel, &channel, message);
        };
        if chosen.contains(NotifyEvents::KEYSPACE) {
            tell("keyspace", &event.key, event.name.as_bytes());
        }
        if chosen.contains(NotifyEvents::KEYEVENT) {
            tell("keyevent", event.name.as_bytes(), &event.key);
        }
        if !event.fields.is_empty() {
            tell_of_fields(chosen, &event, tell);
        }
    }
}

/// Has `tell` publish an event on the channels that name its fields: their kind, the rest of their name, the message.
fn tell_of_fields(
    chosen: NotifyEvents,
    KeyEvent {
        name, key, fields, ..
    }: &KeyEvent,
    mut tell: impl FnMut(&str, &[u8], &[u8]),
) {
    let counted = |text: &Vec<u8>| [alloc::format!("{}:", text.len()).as_bytes(), text].concat();
    let (name, list) = (
        name.as_bytes(),
        Vec::from_iter(fields.iter().map(counted)).join(&b','),
    );
    if chosen.contains(NotifyEvents::SUBKEYSPACE) {
        tell("subkeyspace", key, &[name, &list].join(&b'|'));
    }
    if chosen.contains(NotifyEvents::SUBKEYEVENT) {
        tell("subkeyevent", name, &[&counted(key)[..], &list].join(&b'|'));
    }
    // With a line break in the key, nobody could tell where the field begins.
    if chosen.contains(NotifyEvents::SUBKEYSPACE_ITEM) && !key.contains(&b'\n') {
        for field in fields {
            tell("subkeyspaceitem", &[&key[..], field].join(&b'\n'), name);
        }
    }
    if chosen.contains(NotifyEvents::SUBKEYSPACE_EVENT) {
        tell("subkeyspaceevent", &[name, key].join(&b'|'), &list);
    }
}

/// Replies with the names of all channels that match the pattern, if one is given.
fn names(s: &mut Server<'_>, scope: Scope, args: &[&[u8]]) -> Outcome {
    if args.len() > 3 {
        return Err(CommandError::subcommand("PUBSUB", args[1]));
    }
    let matching: Vec<&Box<[u8]>> = (s.state.sessions.channels.all(scope).keys())
        .filter(|name| {
            args.get(2)
                .is_none_or(|pattern| glob_match(pattern, name, false))
        })
        .collect();
    s.session.out.bulks(matching);
    Ok(())
}

fn counts(s: &mut Server<'_>, scope: Scope, names: &[&[u8]]) -> Outcome {
    s.session.out.array(names.len() * 2);
    for name in names {
        s.session.out.bulk(name);
        s.session
            .out
            .int(s.state.sessions.channels.count(scope, name) as i64);
    }
    Ok(())
}

/// `PUBSUB CHANNELS [pattern]`. <https://redis.io/commands/pubsub-channels/>
pub(crate) fn channels(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    names(s, Scope::Channel, args)
}

/// `PUBSUB SHARDCHANNELS [pattern]`. <https://redis.io/commands/pubsub-shardchannels/>
pub(crate) fn shardchannels(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    names(s, Scope::Shard, args)
}

/// `PUBSUB NUMSUB [channel …]`. <https://redis.io/commands/pubsub-numsub/>
pub(crate) fn numsub(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    counts(s, Scope::Channel, &args[2..])
}

/// `PUBSUB SHARDNUMSUB [shardchannel …]`. <https://redis.io/commands/pubsub-shardnumsub/>
pub(crate) fn shardnumsub(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    counts(s, Scope::Shard, &args[2..])
}

/// `PUBSUB NUMPAT`. <https://redis.io/commands/pubsub-numpat/>
pub(crate) fn numpat(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let patterns = s.state.sessions.channels.all(Scope::Pattern).len();
    s.session.out.int(patterns as i64);
    Ok(())
}

/// `PUBSUB HELP`. <https://redis.io/commands/pubsub-help/>
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    write_help(&mut s.session.out, "PUBSUB", HELP);
    Ok(())
}

/// Removes all subscriptions of a session that ends or is reset.
pub(crate) fn forget(sessions: &mut Sessions, keyspace: &mut Keyspace, session: &mut Session) {
    if let Some(mut mine) = session.subscriptions.take() {
        sessions.channels.forget(session.conn, &mut mine);
        keyspace.events.forget(session.conn);
    }
    session.set(alert::SUBSCRIBED, false);
}

/// Ends the subscriptions to sharded channels whose slots have moved to other nodes, and tells the subscribers.
pub(crate) fn drop_shard_channels(sessions: &mut Sessions, is_lost: impl Fn(&[u8]) -> bool) {
    for name in sessions.channels.shard_channels(is_lost) {
        let conns: Vec<ConnId> = sessions.channels.listeners(Scope::Shard, &name).collect();
        for conn in conns {
            let Some(session) = sessions.clients.get_mut(conn) else {
                continue;
            };
            let mut mine = session.subscriptions.take().unwrap_or_default();
            (sessions.channels).unsubscribe(conn, &mut mine, Scope::Shard, &name);
            let count = mine.count(Scope::Shard);
            announce(&mut session.out, "sunsubscribe", Some(&name), count);
            keep(session, mine);
            sessions.clients.queue_output(conn);
        }
    }
}

const HELP: &[&str] = &[
    "CHANNELS [<pattern>]",
    "    Return the currently active channels matching a <pattern> (default: '*').",
    "NUMPAT",
    "    Return number of subscriptions to patterns.",
    "NUMSUB [<channel> ...]",
    "    Return the number of subscribers for the specified channels, excluding",
    "    pattern subscriptions(default: no channels).",
    "SHARDCHANNELS [<pattern>]",
    "    Return the currently active shard level channels matching a <pattern> (default: '*').",
    "SHARDNUMSUB [<shardchannel> ...]",
    "    Return the number of subscribers for the specified shard level channel(s)",
];
