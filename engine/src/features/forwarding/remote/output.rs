//! Sends the output of remote sessions to their members, and ends tunnels.

use alloc::vec::Vec;

use super::{Progress, look_at, progress};
use crate::client::{Blocked, Session, Waits, alert};
use crate::executor::state::sessions::Sessions;
use crate::executor::state::suspended::Suspended;
use crate::face::{ConnId, Now};
use crate::features::forwarding::state::frames::{self, Down, TAIL_MAX};
use crate::features::forwarding::state::receipts::Receipts;
use crate::features::forwarding::state::remotes::{Inlet, Remote, Remotes};
use crate::journal::Journal;
use crate::replication::Ids;

/// Moves a session's output into frames, until the tunnel has `room` bytes of them. True if nothing is left that may be sent.
pub(crate) fn send(
    (remote, inlet): (&mut Remote, &mut Inlet),
    suspended: &Suspended,
    session: &mut Session,
    now: Now,
    room: usize,
) -> bool {
    look_at(remote, suspended, session);
    let waits = remote.running_from.is_some() && progress(suspended, session) == Progress::Waits;
    // Messages that come while a request waits are no part of its reply.
    if waits && !session.is(alert::FORWARDED_MEMCACHED) {
        remote.running_from = Some(session.out.position());
    }
    loop {
        let from = session.out.sent();
        let sendable = from + session.out.sendable();
        let (to, head) = match (remote.replies.front(), remote.running_from) {
            (Some(reply), _) if reply.start <= from => (reply.end, Down::Reply(remote.handle)),
            (None, Some(start)) if start <= from => (u64::MAX, Down::Part(remote.handle)),
            (next, start) => {
                let next = next.map(|reply| reply.start).or(start);
                let to = next.map_or(sendable, |start| start.min(sendable));
                (to, Down::Messages(remote.handle))
            }
        };
        let end = to.min(sendable).min(from + TAIL_MAX as u64);
        let ends_reply = end == to && matches!(head, Down::Reply(_));
        // (An empty reply, as for memcached's `noreply`, is held like any other.)
        let is_held = to == from && sendable == from && session.out.waits_for().is_some();
        if end == from && (!ends_reply || is_held) {
            break;
        }
        if inlet.unsent.len() >= room {
            return false;
        }
        let head = match end == to {
            true => head,
            false => Down::Part(remote.handle),
        };
        let len = (end - from) as usize;
        frames::write_head(&mut inlet.unsent, &head, len);
        let full = inlet.unsent.len() + len;
        for slice in session.out.slices() {
            let taken = slice.len().min(full - inlet.unsent.len());
            inlet.unsent.extend_from_slice(&slice[..taken]);
            if inlet.unsent.len() == full {
                break;
            }
        }
        session.out.advance(len);
        if ends_reply {
            remote.replies.pop_front();
        }
    }
    let (instead, until_us): (&[u8], _) = match session.blocked.as_deref() {
        Some(Blocked::Keys(waiting)) => (&waiting.request, waiting.until_us),
        Some(Blocked::Wait { until_us, .. }) => (b"", *until_us),
        _ => return true,
    };
    if remote.replies.is_empty() && !core::mem::replace(&mut remote.is_known_blocked, true) {
        let left_us = until_us.map(|us| us.saturating_sub(now.mono_us));
        let head = Down::Blocked(remote.handle, left_us);
        frames::write(&mut inlet.unsent, &head, instead);
    }
    true
}

/// Tells a member which history this leader's offsets belong to, unless it knows.
pub(crate) fn tell_history(inlet: &mut Inlet, ids: &Ids) {
    if inlet.history.replace(ids.current()) != Some(ids.current()) {
        let id = ids.current();
        frames::write(&mut inlet.unsent, &Down::History, id.as_str().as_bytes());
    }
}

/// This server serves, and has committed its journal up to this offset: welcomes a member, and answers its question.
pub(crate) fn take_requests(inlet: &mut Inlet, (ids, receipts): (&Ids, &Receipts), committed: u64) {
    tell_history(inlet, ids);
    let out = &mut inlet.unsent;
    if !core::mem::replace(&mut inlet.is_welcome, true) {
        frames::write(out, &Down::Welcome(committed), b"");
    }
    let is_answerable = |(_, at): &mut (_, Option<u64>)| at.is_some_and(|at| at <= committed);
    if let Some((question, _)) = inlet.question.take_if(is_answerable) {
        let (found, known_from) = receipts.answer(ids, question, &inlet.history_of_question);
        frames::write(out, &Down::Receipts { known_from }, &found);
    }
}

/// A remote session has ended. Its client is closed, too, unless it will have another after this tunnel.
pub(super) fn report_closed(inlet: &mut Inlet, remote: &Remote, owes_reply: bool) {
    if inlet.by_handle.remove(&remote.handle).is_none() {
        return;
    }
    match inlet.ending_us {
        Some(_) => inlet.has_lost_reply |= owes_reply,
        None => frames::write(&mut inlet.unsent, &Down::Closed(remote.handle), b""),
    }
}

/// Begins to end a tunnel: its sessions execute nothing more and get no new messages, but those requests that have begun are completed and answered.
pub(crate) fn dismiss(
    remotes: &mut Remotes,
    (sessions, waits): (&mut Sessions, &mut Waits),
    (suspended, journal): (&Suspended, &Journal),
    tunnel: ConnId,
    now: Now,
) {
    let inlet = remotes.tunnels.get_mut(&tunnel);
    let Some(inlet) = inlet.filter(|inlet| inlet.ending_us.is_none()) else {
        return;
    };
    inlet.ending_us = Some(now.mono_us);
    let is_between_batches = sessions.batches.are_journalled();
    inlet.hears_until = Some(u64::from(is_between_batches) * journal.end());
    for conn in Vec::from_iter(inlet.by_handle.values().copied()) {
        let (Some((remote, inlet)), Some(mut session)) =
            (remotes.with_inlet(conn), sessions.clients.take(conn))
        else {
            continue;
        };
        if session.is(alert::CLOSING) {
            inlet.by_handle.remove(&remote.handle);
            frames::write(&mut inlet.unsent, &Down::Closed(remote.handle), b"");
            sessions.clients.doom(conn);
        }
        look_at(remote, suspended, &session);
        if progress(suspended, &session) == Progress::Waits {
            sessions.cancel_wait(waits, &mut session);
            // (The steps of a reply to memcached's `get` are parts, which the member drops.)
            if let Some(start) = remote.running_from.take()
                && session.is(alert::FORWARDED_MEMCACHED)
            {
                inlet.has_lost_reply |= start < session.out.position();
                session.out.truncate(start);
            }
            session.repeats_request = false;
        }
        session.set(alert::CLOSING, true);
        session.hears_from_leader = true;
        sessions.clients.put(session);
        sessions.clients.queue_output(conn);
    }
}

/// Whether a session that is closing has sent all that it has to.
pub(crate) fn is_done(remote: &Remote, session: &Session) -> bool {
    remote.running_from.is_none() && remote.replies.is_empty() && session.out.pending() == 0
}
