//! MONITOR: shows every executed command to the connections that asked for it.

use alloc::vec::Vec;

use crate::client::{Session, alert, limits};
use crate::data::error::{CommandError, Outcome};
use crate::executor::server_state::{Server, ServerState};
use crate::executor::state::sessions::Sessions;
use crate::executor::table::{Command, Properties, flag};
use crate::face::{ConnId, Now};
use crate::features::memory::client_memory::Closing;

/// `MONITOR`. <https://redis.io/commands/monitor/>
pub(crate) fn monitor(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    if s.session.is(alert::MULTI) {
        return Err(CommandError::fixed(
            "ERR MONITOR isn't allowed for DENY BLOCKING client",
        ));
    }
    begin(&mut s.state.sessions.monitors, s.session);
    s.session.out.ok();
    Ok(())
}

/// Adds a session to the monitors.
pub(crate) fn begin(monitors: &mut Vec<ConnId>, session: &mut Session) {
    if !session.is(alert::MONITORS) {
        monitors.push(session.conn);
        session.set(alert::MONITORS, true);
    }
    session.monitor_user = session.user;
}

/// Sends a command to all monitors, unless it is hidden from them.
#[cold]
pub(crate) fn show(
    cx: &mut Closing<'_>,
    session: &mut Session,
    now: Now,
    command: &Command,
    words: &[&[u8]],
) {
    // (The leader shows a follower's transaction from its beginning.)
    let comes_again = session.hears_from_leader && command.has(Properties::BEGINS_TRANSACTION);
    if command.flags & (flag::SKIP_MONITOR | flag::ADMIN) != 0 || comes_again {
        return;
    }
    show_words(
        cx,
        session,
        now,
        &crate::executor::redact::redacted(command, words),
    );
}

/// Shows the MULTI of a follower's transaction that does not reach the leader.
#[inline]
pub(crate) fn show_late_multi(state: &mut ServerState, session: &mut Session, now: Now) {
    if session.hears_from_leader && !state.sessions.monitors.is_empty() {
        show_words(&mut Closing!(state), session, now, &[b"multi"]);
    }
}

/// Sends a command that runs a script to all monitors: before the script's own commands, and even if the script is
/// unknown.
pub(crate) fn show_script(s: &mut Server<'_>, args: &[&[u8]]) {
    if !s.state.sessions.monitors.is_empty() && !s.session.is(alert::TRUSTED) {
        show_words(&mut Closing!(s.state), s.session, s.now, args);
    }
}

/// Sends a request to all monitors.
fn show_words(cx: &mut Closing<'_>, session: &mut Session, now: Now, words: &[&[u8]]) {
    let line = line(session, now, words);
    let watching: Vec<ConnId> = cx.sessions.monitors.clone();
    for conn in watching {
        if conn == session.conn {
            session.out.raw(&line);
            continue;
        }
        let Some(watcher) = cx.sessions.clients.get_mut(conn) else {
            continue;
        };
        watcher.out.raw(&line);
        if limits::overrun(watcher, cx.config, now) {
            cx.close_for_output(conn, now);
        } else {
            cx.sessions.clients.queue_output(conn);
        }
    }
}

/// The line that monitors get, as a simple string.
fn line(session: &Session, now: Now, words: &[&[u8]]) -> Vec<u8> {
    let (seconds, micros) = (now.unix_us / 1_000_000, now.unix_us % 1_000_000);
    let peer = crate::executor::describe::address_of_author(session);
    let peer = match &session.peer {
        _ if session.author.is_some() => peer,
        // A script's session has no connection; its address is the path `lua`.
        crate::face::Address::Unix(path) if session.conn.is_outgoing() => path.clone(),
        crate::face::Address::Unix(path) => alloc::format!("unix:{path}"),
        crate::face::Address::Ip(_) => peer,
    };
    let mut line = alloc::format!("+{seconds}.{micros:06} [{} {peer}]", session.db).into_bytes();
    for word in words {
        line.push(b' ');
        crate::resp::quote(&mut line, word);
    }
    line.extend_from_slice(b"\r\n");
    line
}

/// Stops monitoring: the session ends or is reset.
pub(crate) fn forget(sessions: &mut Sessions, session: &mut Session) {
    if session.is(alert::MONITORS) {
        session.set(alert::MONITORS, false);
        sessions.monitors.retain(|conn| *conn != session.conn);
    }
}
