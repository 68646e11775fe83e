//! Keeps the sum of unread replies within `maxmemory`, by postponing the requests that would add to it.
//!
//! | whose replies fill the memory | which requests wait | until |
//! |---|---|---|
//! | the client's own | all of that client ([`must_read_first`]) | [`Until::OwnRepliesRead`] |
//! | other clients' large ones | long reads of large values ([`admit_long_read`]) | [`Until::LargeRepliesRead`] |
//!
//! [`super::reply_limit`] limits the size of one reply.

use crate::client::{BACKLOG_BYTES, Session, Until, alert};
use crate::data::allowance::{NO_MEMORY, margin};
use crate::data::long::Work;
use crate::executor::server_state::ServerState;
use crate::face::Now;
use crate::features::long_commands::state::{WaitingReads, abandon_begun};
use crate::features::memory::evict::MemoryUse;

/// Unread output up to this size is never held against a client.
pub(crate) const UNCHECKED_BYTES: u64 = 256 << 10;

/// A client that had to read first goes on when its unread output has shrunk to this size.
const RESUME_BYTES: u64 = UNCHECKED_BYTES / 2;

/// A client waits only if its replies exceed its buffered requests divided by this: those are copied each time it waits.
const REQUEST_BYTES_DIVISOR: u64 = 4;

/// When no client has read any of the large replies for this time, further large reads fail instead of waiting.
const STALL_MS: u64 = 10_000;

/// Whether a client's next request has to wait until the client has read its replies. Its connection is still read, since
/// many clients send a whole pipeline before they read.
#[inline(always)]
pub(crate) fn must_read_first(state: &ServerState, session: &Session) -> bool {
    session.out.pending() > UNCHECKED_BYTES && is_backlog_too_large(state, session)
}

#[cold]
fn is_backlog_too_large(state: &ServerState, session: &Session) -> bool {
    let maxmemory = state.config.maxmemory;
    let clients = &state.sessions.clients;
    let is_short_of_memory = maxmemory > 0
        && clients.weight() > margin(maxmemory)
        && MemoryUse!(state).used() + clients.backlog_bytes() + margin(maxmemory) > maxmemory;
    // (A blocked command is executed again here, and a prepared write would lose its result.)
    let is_new = session.blocked.is_none() && state.keyspace.long.prepared.is_none();
    is_short_of_memory
        && is_new
        && !session.is(alert::REPLICA | alert::MULTI)
        && session.out.pending() > session.request_bytes as u64 / REQUEST_BYTES_DIVISOR
}

/// Whether a client that [had to read first](must_read_first) may go on.
pub(crate) fn has_read_enough(session: &Session) -> bool {
    session.must_read_first() && session.out.pending() <= RESUME_BYTES
}

/// Whether a client's command may go on that has just begun its steps, with a reply from `start` on. If it reads a large
/// value, and there is no room for that beside other large replies, it is given up: it is postponed, or gets an error.
#[cold]
pub(crate) fn admit_long_read(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    (number, start): (usize, u64),
) -> bool {
    let (maxmemory, handover) = (state.config.maxmemory, &state.keyspace.long);
    let own = handover.begun.as_ref().map_or(0, large_reply_bytes);
    // (A pop has taken effect, and so may have the transaction or script of a read.)
    let is_repeatable = !state.index.all()[number].may_write()
        && !handover.allowed.any()
        && !session.is(alert::MULTI);
    if maxmemory == 0 || own == 0 || !is_repeatable {
        return true;
    }
    let bytes = all_large_reply_bytes(state);
    let fits =
        MemoryUse!(state).used() + bytes + own <= maxmemory.saturating_add(margin(maxmemory));
    // (Reads that wait already come first.)
    if bytes == 0 || fits && state.long.waiting_reads.is_none_or(|it| it.is_stalled) {
        return true;
    }
    abandon_begun(&mut state.keyspace);
    session.out.truncate(start);
    let waiting = state.long.waiting_reads.get_or_insert(WaitingReads {
        bytes,
        changed_ms: now.mono_ms(),
        is_stalled: false,
    });
    if waiting.is_stalled {
        state.stats.commands[number].rejected += 1;
        state.stats.error(&NO_MEMORY.0);
        session.out.error(&NO_MEMORY.0);
    } else {
        session.is_held_up = true;
        state.sessions.postpone(session, Until::LargeRepliesRead);
    }
    false
}

/// Wakes the reads that [were not admitted](admit_long_read) when the other large replies are gone, or are stalled.
#[inline]
pub(crate) fn retry_long_reads(state: &mut ServerState, now: Now) {
    let Some(before) = state.long.waiting_reads else {
        return;
    };
    let bytes = all_large_reply_bytes(state);
    // (A reply that is being written always makes progress.)
    let has_changed = bytes != before.bytes || bytes > state.sessions.clients.backlog_bytes();
    let changed_ms = match has_changed {
        true => now.mono_ms(),
        false => before.changed_ms,
    };
    let is_stalled = now.mono_ms() >= changed_ms + STALL_MS;
    state.long.waiting_reads = (bytes > 0).then_some(WaitingReads {
        bytes,
        changed_ms,
        is_stalled,
    });
    if bytes == 0 || is_stalled && !before.is_stalled {
        state.sessions.wake(Until::LargeRepliesRead);
    }
}

/// The estimated size of a long command's reply if it reads a large value; else 0.
fn large_reply_bytes(work: &Work) -> u64 {
    match work {
        Work::Reply(views, _) if views.memory() > BACKLOG_BYTES => views.memory() as u64,
        _ => 0,
    }
}

/// The bytes of the large replies that are being written, and of those that are not read yet.
fn all_large_reply_bytes(state: &ServerState) -> u64 {
    let written = (state.long.queue.iter()).map(|(_, work)| large_reply_bytes(work));
    written.sum::<u64>() + state.sessions.clients.backlog_bytes()
}
