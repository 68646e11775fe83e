//! With `appendfsync everysec` or `no`: a write that does not reach the append-only file is not acknowledged.
//!
//! Its reply is ready before the file is written. It cannot wait for the disk, which may be full for hours, and the command
//! cannot be undone. So an error takes the reply's place, which unlike `MISCONF` says that the command may have had its effect.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use crate::client::{Blocked, Session, alert};
use crate::data::stats::Stats;
use crate::executor::server_state::{Conditions, PendingWork};
use crate::executor::state::sessions::{Sessions, UnwrittenReply};
use crate::executor::state::view::view;
use crate::executor::table::{Index, flag};
use crate::face::ConnId;
use crate::features::config::confirmation::waits_for_runtime;
use crate::features::group::gate as leader_gate;
use crate::persistence::Persistence;

view! {
    /// What the replies to unwritten commands depend on.
    pub(crate) struct Unwritten {
        reads {
            conditions: Conditions,
            index: Index,
            pending: PendingWork,
            persistence: Persistence,
        }
        writes { sessions: Sessions, stats: Stats }
    }
}

/// The reply that begins at `start` waits for the journal up to `offset`: remembers it if it is that of a write.
#[inline]
pub(crate) fn note(cx: &mut Unwritten<'_>, session: &Session, start: u64, offset: u64) {
    // With replicas that acknowledge, the write is safe there. With `always`, an error ends the process.
    let is_exempt = Conditions::ACKNOWLEDGED | Conditions::STRICT;
    let Some(number) = session
        .last_command
        .filter(|_| !cx.conditions.intersects(is_exempt))
    else {
        return;
    };
    let command = cx.index.all()[usize::from(number)];
    let flags = match command.is(flag::EXEC) {
        true => session.transaction_flags,
        false => command.flags,
    };
    if leader_gate::changes(flags) && !command.publishes() {
        // A long reply, as that of RPOP with a count, is completed in steps. That to EXEC may also get the refusal of its CONFIG SET.
        let will_change = session.blocked.as_deref() == Some(&Blocked::Steps)
            || command.is(flag::EXEC) && waits_for_runtime(cx.pending, session.conn);
        cx.sessions.unwritten.push_back(UnwrittenReply {
            conn: session.conn,
            place: start..session.out.position(),
            will_change,
            offset,
        });
    }
}

/// The reply that begins at `start` is a refusal: its command has written nothing.
pub(crate) fn forget(sessions: &mut Sessions, session: &Session, start: u64) {
    let is_it =
        |reply: &mut UnwrittenReply| reply.conn == session.conn && reply.place.start == start;
    sessions.unwritten.pop_back_if(is_it);
}

/// The replies that wait for the journal up to `offset` are about to be sent: replaces those of writes that the file lacks.
/// True if that may have marked clients to be closed.
#[inline]
pub(crate) fn before_release(cx: &mut Unwritten<'_>, offset: u64) -> bool {
    if cx.sessions.unwritten.is_empty() {
        return false;
    }
    let has_failed = cx.conditions.intersects(Conditions::DISK_ERROR);
    if has_failed {
        fail(cx);
    }
    let replies = &mut cx.sessions.unwritten;
    replies.drain(..replies.partition_point(|reply| reply.offset <= offset));
    has_failed
}

#[cold]
fn fail(cx: &mut Unwritten<'_>) {
    let Some((written, gate)) = cx.persistence.failed_append() else {
        return;
    };
    let error = format!(
        "IOERR The command may have been executed, but a restart would undo it ({})",
        gate.message()
    );
    let mut replies: BTreeMap<ConnId, Vec<UnwrittenReply>> = BTreeMap::new();
    for reply in core::mem::take(&mut cx.sessions.unwritten) {
        if reply.offset > written {
            replies.entry(reply.conn).or_default().push(reply);
        }
    }
    let clients = &mut cx.sessions.clients;
    for (conn, mut replies) in replies {
        let Some(session) = clients.get_mut(conn) else {
            continue;
        };
        // Without a reply there is no acknowledgement. (Memcached's reply is made later.)
        let first_held = session.out.sent() + session.out.sendable();
        let has_reply = |reply: &UnwrittenReply| reply.will_change || !reply.place.is_empty();
        replies.retain(|reply| reply.place.start >= first_held && has_reply(reply));
        let is_irreplaceable =
            |reply: &UnwrittenReply| reply.will_change || knows_positions(session);
        if session.is(alert::MEMCACHED) || replies.iter().any(is_irreplaceable) {
            clients.doom(conn);
        } else {
            replace(session, &replies, &error);
            replies.iter().for_each(|_| cx.stats.error(&error));
        }
    }
}

/// Whether a later command of the session may have noted a position in its output.
fn knows_positions(session: &Session) -> bool {
    session.blocked.is_some() || session.is(alert::MUTED | alert::MULTI)
}

fn replace(session: &mut Session, replies: &[UnwrittenReply], error: &str) {
    let Some(first) = replies.first().map(|reply| reply.place.start) else {
        return;
    };
    let old = session.out.take_back(first);
    let mut kept = 0;
    for UnwrittenReply { place, .. } in replies {
        session.out.raw(&old[kept..(place.start - first) as usize]);
        session.out.error(error);
        kept = (place.end - first) as usize;
    }
    session.out.raw(&old[kept..]);
}
