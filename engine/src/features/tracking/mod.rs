//! Client-side caching: CLIENT TRACKING and related commands, and the invalidation messages.
//!
//! [`crate::client::tracking`] decides who gets a message; this module sends it, after the reply of the command that
//! changed the key. <https://redis.io/docs/latest/develop/reference/client-side-caching/>

#[cfg(test)]
pub(crate) mod tests;

use alloc::boxed::Box;
use alloc::collections::{BTreeSet, VecDeque};

use crate::client::tracking::{Listener, Mode, Notice, Tracking};
use crate::client::{Blocked, Session, alert, limits};
use crate::data::error::{CommandError, Outcome};
use crate::data::keyspace::Keyspace;
use crate::data::string::integer;
use crate::executor::delivery::Delivery;
use crate::executor::describe::redirection;
use crate::executor::server_state::Server;
use crate::executor::table::{Command, Properties, flag};
use crate::face::{ConnId, Now};
use crate::features::memory::client_memory::Closing;
use crate::resp::Output;

/// The channel for invalidation messages to RESP2 clients.
pub(crate) const CHANNEL: &[u8] = b"__redis__:invalidate";

/// `CLIENT TRACKING ON | OFF [REDIRECT client-id] [PREFIX prefix …] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]`.
/// <https://redis.io/commands/client-tracking/>
pub(crate) fn tracking(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let mut mode = Mode::default();
    let mut prefixes: alloc::vec::Vec<&[u8]> = alloc::vec::Vec::new();
    let mut rest = &args[3..];
    loop {
        rest = match rest {
            [] => break,
            [word, id, more @ ..] if word.eq_ignore_ascii_case(b"redirect") => {
                if mode.redirect != 0 {
                    return Err(CommandError::fixed(
                        "ERR A client can only redirect to a single other client",
                    ));
                }
                mode.redirect = u64::try_from(integer(id)?)
                    .ok()
                    .filter(|id| {
                        // (The leader has looked among the clients of all members.)
                        s.session.hears_from_leader
                            || *id == s.session.id
                            || s.state.sessions.clients.by_id(*id).is_some()
                    })
                    .ok_or(CommandError::fixed(
                        "ERR The client ID you want redirect to does not exist",
                    ))?;
                more
            }
            [word, prefix, more @ ..] if word.eq_ignore_ascii_case(b"prefix") => {
                prefixes.push(prefix);
                more
            }
            [word, more @ ..] => {
                *match word.to_ascii_lowercase().as_slice() {
                    b"bcast" => &mut mode.broadcast,
                    b"optin" => &mut mode.opt_in,
                    b"optout" => &mut mode.opt_out,
                    b"noloop" => &mut mode.no_loop,
                    _ => return Err(CommandError::SYNTAX),
                } = true;
                more
            }
        }
    }
    match args[2].to_ascii_lowercase().as_slice() {
        b"on" => {
            let old = s.session.tracking.as_deref();
            check(&mode, old, &prefixes)?;
            if let Some(old) = s.session.tracking.take() {
                mode.caching = old.caching;
                mode.prefixes = old.prefixes;
                mode.prefix_bytes = old.prefix_bytes;
            }
            if mode.broadcast && prefixes.is_empty() {
                prefixes.push(b"");
            }
            for &prefix in &prefixes {
                if mode.prefixes.insert(prefix.into()) {
                    mode.prefix_bytes += prefix.len();
                }
            }
            let tracking = &mut s.state.keyspace.watches.tracking;
            tracking.add_client(s.session.id, prefixes);
            s.state.keyspace.update_listeners();
            s.session.tracking = Some(Box::new(mode));
        }
        b"off" => forget(&mut s.state.keyspace.watches.tracking, s.session),
        _ => return Err(CommandError::SYNTAX),
    }
    s.session.out.ok();
    Ok(())
}

/// Gives a remote session the mode that its client has chosen earlier.
pub(crate) fn restore(keyspace: &mut Keyspace, session: &mut Session, mut mode: Box<Mode>) {
    mode.prefix_bytes = mode.prefixes.iter().map(|prefix| prefix.len()).sum();
    forget(&mut keyspace.watches.tracking, session);
    let prefixes = mode.prefixes.iter().map(|prefix| &**prefix);
    keyspace.watches.tracking.add_client(session.id, prefixes);
    keyspace.update_listeners();
    session.tracking = Some(mode);
}

/// Checks that the options fit together, and that they can follow the client's previous mode.
fn check(mode: &Mode, old: Option<&Mode>, prefixes: &[&[u8]]) -> Outcome {
    let wrong = |text| Err(CommandError::fixed(text));
    if !mode.broadcast && !prefixes.is_empty() {
        return wrong("ERR PREFIX option requires BCAST mode to be enabled");
    }
    if old.is_some_and(|old| old.broadcast != mode.broadcast) {
        return wrong(
            "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling \
             it with a different mode.",
        );
    }
    if mode.broadcast && (mode.opt_in || mode.opt_out) {
        return wrong("ERR OPTIN and OPTOUT are not compatible with BCAST");
    }
    if mode.opt_in && mode.opt_out {
        return wrong("ERR You can't specify both OPTIN mode and OPTOUT mode");
    }
    if old.is_some_and(|old| mode.opt_in && old.opt_out || mode.opt_out && old.opt_in) {
        return wrong(
            "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling \
             it with a different mode.",
        );
    }
    let none = BTreeSet::new();
    let existing = old.map_or(&none, |old| &old.prefixes);
    check_prefixes(existing, prefixes)
}

/// A client's prefixes must not overlap, so that it gets only one message for each change.
fn check_prefixes(existing: &BTreeSet<Box<[u8]>>, prefixes: &[&[u8]]) -> Outcome {
    let overlap = |a: &[u8], b: &[u8]| a.starts_with(b) || b.starts_with(a);
    let error = |new: &[u8], which: &[u8], other: &[u8]| {
        Err(CommandError::showing(&[
            b"ERR Prefix '",
            new,
            b"' overlaps with ",
            which,
            b" prefix '",
            other,
            b"'. Prefixes for a single client must not overlap.",
        ]))
    };
    let mut seen: BTreeSet<&[u8]> = BTreeSet::new();
    for (i, &new) in prefixes.iter().enumerate() {
        // As the prefixes in the set do not overlap each other, only the neighbours in sorted order can overlap the
        // new one.
        if let Some(other) = neighbours(existing, new).find(|other| overlap(other, new)) {
            return error(new, b"an existing", other);
        }
        let mut near = (seen.range(..=new).next_back().into_iter()).chain(seen.range(new..).next());
        if near.any(|other| overlap(other, new)) {
            // As in Redis, the error names the earlier of the two first.
            let first = prefixes[..i]
                .iter()
                .copied()
                .find(|other| overlap(other, new));
            return error(first.unwrap_or(new), b"another provided", new);
        }
        seen.insert(new);
    }
    Ok(())
}

/// The names next to a name in sorted order, and the name itself if it is there.
fn neighbours<'a>(names: &'a BTreeSet<Box<[u8]>>, name: &[u8]) -> impl Iterator<Item = &'a [u8]> {
    use core::ops::Bound::{Excluded, Included, Unbounded};
    let before = names
        .range::<[u8], _>((Unbounded, Included(name)))
        .next_back();
    let after = names.range::<[u8], _>((Excluded(name), Unbounded)).next();
    before.into_iter().chain(after).map(|name| &**name)
}

/// `CLIENT CACHING YES | NO`. <https://redis.io/commands/client-caching/>
pub(crate) fn caching(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let Some(mode) = &mut s.session.tracking else {
        return Err(CommandError::fixed(
            "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode \
             enabled",
        ));
    };
    match args[2].to_ascii_lowercase().as_slice() {
        b"yes" if mode.opt_in => {}
        b"yes" => {
            return Err(CommandError::fixed(
                "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.",
            ));
        }
        b"no" if mode.opt_out => {}
        b"no" => {
            return Err(CommandError::fixed(
                "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.",
            ));
        }
        _ => return Err(CommandError::SYNTAX),
    }
    mode.caching = true;
    s.session.out.ok();
    Ok(())
}

/// `CLIENT GETREDIR`. <https://redis.io/commands/client-getredir/>
pub(crate) fn getredir(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    s.session.out.int(redirection(s.session));
    Ok(())
}

/// `CLIENT TRACKINGINFO`. <https://redis.io/commands/client-trackinginfo/>
pub(crate) fn trackinginfo(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let off = Mode::default();
    let (on, mode) = match &s.session.tracking {
        Some(mode) => (true, &**mode),
        None => (false, &off),
    };
    let flags = [
        (!on, "off"),
        (on, "on"),
        (mode.broadcast, "bcast"),
        (mode.opt_in, "optin"),
        (mode.opt_in && mode.caching, "caching-yes"),
        (mode.opt_out, "optout"),
        (mode.opt_out && mode.caching, "caching-no"),
        (mode.no_loop, "noloop"),
        (mode.broken, "broken_redirect"),
    ];
    let redirect = redirection(s.session);
    let out = &mut s.session.out;
    out.map(3);
    out.bulk(b"flags");
    out.set(flags.iter().filter(|(set, _)| *set).count());
    for (_, name) in flags.iter().filter(|(set, _)| *set) {
        out.bulk(name.as_bytes());
    }
    out.bulk(b"redirect");
    out.int(redirect);
    out.bulk(b"prefixes");
    out.bulks(&mode.prefixes);
    Ok(())
}

/// Turns tracking off for a session, or removes one that ends.
pub(crate) fn forget(tracking: &mut Tracking, session: &mut Session) {
    if let Some(mode) = session.tracking.take() {
        tracking.remove_client(session.id, &mode);
    }
}

/// Adds the keys that a command has read to the tracking table. False if the session or the command does not track keys.
#[cold]
pub(crate) fn remember(
    tracking: &mut Tracking,
    session: &Session,
    command: &Command,
    args: &[&[u8]],
) -> bool {
    if !(session.tracking.as_deref()).is_some_and(Mode::remembers) {
        return false;
    }
    // (For scripts, only the commands that they call count.)
    if !command.is(flag::READONLY) || command.is(flag::PUBSUB | flag::SCRIPT) {
        return false;
    }
    let remember = |i: usize, _| tracking.remember(session.id, args[i]);
    // If the arguments are contradictory, the command has failed, and read no more keys than were found.
    let _ = command.each_key(args.len(), |i| args[i], remember);
    true
}

/// The tracking mode for a script's session: its caller's.
pub(crate) fn script_mode(caller: &Session) -> Option<Box<Mode>> {
    let mode = caller.tracking.as_deref()?;
    Some(Box::new(Mode {
        opt_in: mode.opt_in,
        opt_out: mode.opt_out,
        caching: mode.caching,
        broadcast: mode.broadcast,
        ..Mode::default()
    }))
}

/// After a command: ends the effect of CLIENT CACHING, which applies to the next command or transaction.
pub(crate) fn end_caching(session: &mut Session, command: Option<&Command>) {
    let kept = session.is(alert::MULTI)
        || session.is_postponed()
        || command.is_some_and(|command| command.has(Properties::KEEPS_CACHING));
    if let Some(mode) = session.tracking.as_mut().filter(|_| !kept) {
        mode.caching = false;
    }
}

/// Sends the changes that were collected for clients in BCAST mode, before the event loop waits.
pub(crate) fn broadcast(cx: &mut Delivery<'_>, now: Now) {
    let (clients, acl) = (&cx.sessions.clients, cx.acl);
    cx.keyspace.watches.tracking.broadcast(|id| {
        let session = clients.get(clients.by_id(id)?)?;
        Some(Listener {
            skips_own: session.tracking.as_deref()?.no_loop,
            limits: session.limited_user(acl),
        })
    });
    if cx.keyspace.watches.tracking.any_due() {
        deliver(cx, None, now);
    }
}

/// The state of the client with a given ID.
enum Recipient {
    Current,
    Other(ConnId),
    /// The client's command is running: send the message after that.
    Busy(ConnId),
    Gone,
}

fn find_recipient(cx: &Delivery<'_>, current: Option<&Session>, id: u64) -> Recipient {
    if let Some(session) = current.filter(|session| session.id == id) {
        // An EXEC that has just begun has written the length of its reply.
        let in_exec = (cx.suspended.transaction.as_ref()).is_some_and(|t| t.conn == session.conn);
        return match in_exec || session.blocked.as_deref() == Some(&Blocked::Steps) {
            true => Recipient::Busy(session.conn),
            false => Recipient::Current,
        };
    }
    let Some(conn) = cx.sessions.clients.by_id(id) else {
        return Recipient::Gone;
    };
    match cx.is_replying(conn) {
        true => Recipient::Busy(conn),
        false => Recipient::Other(conn),
    }
}

/// Sends pending messages. `current` is the session whose command has ended or is about to begin; it has been taken
/// out of `clients`. Messages for other clients whose commands are running stay pending.
#[cold]
pub(crate) fn deliver(cx: &mut Delivery<'_>, mut current: Option<&mut Session>, now: Now) {
    let mut later = VecDeque::new();
    for notice in cx.keyspace.watches.tracking.take_due() {
        let recipient = find_recipient(cx, current.as_deref(), notice.client);
        let session = match recipient {
            Recipient::Gone => continue,
            Recipient::Busy(conn) => {
                later.extend(cx.long.postpone(conn, notice));
                continue;
            }
            Recipient::Current => current.as_deref(),
            Recipient::Other(conn) => cx.sessions.clients.get(conn),
        };
        // The client may have turned tracking off, or changed its mode.
        let Some(mode) = session.and_then(|session| session.tracking.as_deref()) else {
            continue;
        };
        let flush = notice.keys.is_none();
        // (The leader does not know when this server has lost it.)
        if session.is_some_and(|it| it.hears_from_leader) && !(flush && notice.by == 0) {
            continue;
        }
        let meant = flush || mode.broadcast == notice.broadcast;
        if !meant || (mode.no_loop && notice.by == notice.client && !flush) {
            continue;
        }
        let to = mode.redirect;
        if to == 0 {
            let write = |out: &mut Output, _| {
                if out.resp3 {
                    write_invalidation(out, &notice);
                }
            };
            write_to(cx, current.as_deref_mut(), &recipient, now, write);
            continue;
        }
        let receiver = find_recipient(cx, current.as_deref(), to);
        match receiver {
            Recipient::Busy(conn) => later.extend(cx.long.postpone(conn, notice)),
            Recipient::Gone => {
                let session = match recipient {
                    Recipient::Other(conn) => cx.sessions.clients.get_mut(conn),
                    _ => current.as_deref_mut(),
                };
                if let Some(mode) = session.and_then(|session| session.tracking.as_mut()) {
                    mode.broken = true;
                }
                let write = |out: &mut Output, _| {
                    if out.resp3 {
                        out.push(2);
                        out.bulk(b"tracking-redir-broken");
                        out.int(to as i64);
                    }
                };
                write_to(cx, current.as_deref_mut(), &recipient, now, write);
            }
            Recipient::Current | Recipient::Other(_) => {
                let write = |out: &mut Output, subscribed| {
                    if out.resp3 {
                        write_invalidation(out, &notice);
                    } else if subscribed {
                        out.push(3);
                        out.bulk(b"message");
                        out.bulk(CHANNEL);
                        write_keys(out, &notice);
                    }
                };
                write_to(cx, current.as_deref_mut(), &receiver, now, write);
            }
        }
    }
    cx.keyspace.watches.tracking.put_back(later);
}

fn write_invalidation(out: &mut Output, notice: &Notice) {
    out.push(2);
    out.bulk(b"invalidate");
    write_keys(out, notice);
}

/// Writes the keys, or a null for all. (Redis encodes that for the client that tracks, even if the listener cannot read it.)
fn write_keys(out: &mut Output, notice: &Notice) {
    match &notice.keys {
        Some(keys) => out.shared(keys.clone()),
        None => out.null(),
    }
}

/// Writes to a client's output, even if it has turned replies off. `write` also gets whether the client is subscribed
/// to a channel.
fn write_to(
    cx: &mut Delivery<'_>,
    current: Option<&mut Session>,
    recipient: &Recipient,
    now: Now,
    write: impl FnOnce(&mut Output, bool),
) {
    let session = match recipient {
        Recipient::Other(conn) => cx.sessions.clients.get_mut(*conn),
        _ => current,
    };
    // A replica's connection only carries the replication stream.
    let Some(session) = session.filter(|s| !s.is(alert::REPLICA | alert::CLOSING)) else {
        return;
    };
    let subscribed = session.is(alert::SUBSCRIBED);
    write(&mut session.out, subscribed);
    if session.is(alert::MUTED) {
        session.muted_from = session.out.position();
    }
    if let Recipient::Other(conn) = *recipient {
        if limits::overrun(session, cx.config, now) {
            return Closing!(cx).close_for_output(conn, now);
        }
        cx.sessions.clients.queue_output(conn);
    }
}
