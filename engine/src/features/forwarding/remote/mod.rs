//! At a group's leader: the clients of the other members. Each has a *remote session*, which is like any other, except that its
//! bytes come and go on its member's [tunnel](super::leader).
//!
//! This module finds where each reply ends, and journals the [receipts](super::state::receipts). `output` sends the replies.

pub(crate) mod output;
pub(crate) mod profile;

use alloc::boxed::Box;

use super::state::Forwarding;
use super::state::receipts;
use super::state::remotes::{Remote, Remotes};
use crate::client::{Blocked, Multi, Session, alert};
use crate::data::error::CommandError;
use crate::executor::state::sessions::Sessions;
use crate::executor::state::suspended::Suspended;
use crate::face::Now;
use crate::journal::Journal;

/// How far a session's last request has got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Progress {
    Ended,
    /// The request waits, and has had no effect.
    Waits,
    /// The request has begun, and may have had one.
    Runs,
}

fn progress(suspended: &Suspended, session: &Session) -> Progress {
    match session.blocked.as_deref() {
        _ if (suspended.transaction.as_ref()).is_some_and(|it| it.conn == session.conn) => {
            Progress::Runs
        }
        Some(Blocked::Keys(_) | Blocked::Wait { .. } | Blocked::Postponed(..)) => Progress::Waits,
        Some(Blocked::Pending(_) | Blocked::Script | Blocked::Steps) => Progress::Runs,
        None if session.repeats_request => Progress::Waits,
        None => Progress::Ended,
    }
}

/// A remote session's next request is about to be executed. Returns the error if it must not be.
pub(crate) fn begin_request(remotes: &mut Remotes, session: &mut Session) -> Option<CommandError> {
    remotes.activate(session.conn);
    let remote = remotes.get_mut(session.conn)?;
    let is_repeated = core::mem::take(&mut session.repeats_request);
    if !is_repeated {
        remote.end_request(session);
        session.transaction_flags = 0;
    }
    // (A request of memcached's is repeated for each step of its reply.)
    if !(is_repeated && session.is(alert::FORWARDED_MEMCACHED)) {
        remote.running_from = Some(session.out.position());
    }
    if remote.asks_to_queue {
        // (An EXEC is asked about only if its transaction has failed.)
        let (aborted, empty) = (true, Multi::default());
        session.multi = Some(Box::new(Multi { aborted, ..empty }));
        session.set(alert::MULTI, true);
    }
    let user = remote.unknown_user.as_deref()?;
    Some(CommandError::showing(&[
        b"NOPERM User ",
        user,
        b" is not enabled on the leader",
    ]))
}

/// A remote session's request has been executed, queued or refused.
pub(crate) fn after_request(remotes: &mut Remotes, suspended: &Suspended, session: &mut Session) {
    let is_special = session.is(alert::SUBSCRIBED | alert::MULTI);
    let Some(remote) = is_special.then(|| remotes.get_mut(session.conn)).flatten() else {
        return;
    };
    if remote.asks_to_queue {
        session.multi = None;
        session.set(alert::MULTI, false);
    }
    // The messages that a subscriber gets from now on are no part of the reply.
    look_at(remote, suspended, session);
}

/// Notes the end of the session's request, if that has come.
pub(crate) fn look_at(remote: &mut Remote, suspended: &Suspended, session: &Session) {
    if remote.running_from.is_some() && progress(suspended, session) == Progress::Ended {
        remote.end_request(session);
    }
}

/// Gives a request that has begun a receipt without a reply, once.
fn note_running(remote: &mut Remote) {
    if remote.receipts_due > 0 && !core::mem::replace(&mut remote.is_known_running, true) {
        receipts::write(&mut remote.receipts, remote.number, None);
    }
}

/// Before the leader marks the writes of a turn: journals the receipts and the messages. A turn without writes needs no receipts.
pub(crate) fn journal_receipts(
    forwarding: &mut Forwarding,
    Sessions {
        clients, batches, ..
    }: &mut Sessions,
    (suspended, journal): (&Suspended, &mut Journal),
    now: Now,
) {
    let remotes = &mut forwarding.remotes;
    let has_writes = forwarding.receipts.has_unmarked(journal);
    let mut record = core::mem::take(&mut remotes.orphaned_receipts);
    let mut active = core::mem::take(&mut remotes.active);
    active.retain(|&conn| {
        let (Some(remote), Some(session)) = (remotes.get_mut(conn), clients.get(conn)) else {
            return false;
        };
        look_at(remote, suspended, session);
        let runs = remote.running_from.is_some() && progress(suspended, session) == Progress::Runs;
        if has_writes {
            if runs {
                note_running(remote);
            }
            record.append(&mut remote.receipts);
        }
        // (Replies before a write are kept for the turn of that.)
        if remote.receipts_due == 0 {
            remote.receipts.clear();
            remote.receipts.shrink_to(1024);
        }
        remote.is_active = runs;
        // Also a request without a reply has its frame.
        clients.queue_output(conn);
        runs
    });
    remotes.active = active;
    let messages = batches.take();
    if !messages.is_empty() {
        receipts::write(&mut record, receipts::OF_MESSAGES, Some(&messages));
    }
    if !record.is_empty() {
        forwarding.receipts.journal(journal, now, &record);
    }
    batches.on_journalled(journal.end());
    for inlet in remotes.tunnels.values_mut() {
        if let Some((_, offset)) = &mut inlet.question {
            offset.get_or_insert(journal.data_end());
        }
    }
}

/// A remote session is being removed. `has_writes`: the journal has some that are not marked yet.
pub(crate) fn on_removed(
    remotes: &mut Remotes,
    suspended: &Suspended,
    session: &Session,
    has_writes: bool,
) {
    let Some(mut remote) = remotes.remove(session.conn) else {
        return;
    };
    look_at(&mut remote, suspended, session);
    // A script or transaction goes on without its client.
    let runs = remote.running_from.is_some() && progress(suspended, session) == Progress::Runs;
    if runs {
        note_running(&mut remote);
    }
    if runs || has_writes {
        remotes.orphaned_receipts.append(&mut remote.receipts);
    }
    if let Some(inlet) = remotes.tunnels.get_mut(&remote.tunnel) {
        output::report_closed(inlet, &remote, runs || !remote.replies.is_empty());
        if session.is(alert::SUBSCRIBED) && session.out.pending() > 0 {
            inlet.hears_until = inlet.hears_until.and(Some(0));
        }
    }
}
