//! Keeps the sum of unread replies within `maxmemory`, by postponing the requests that would add to it.
//!
//! | whose replies fill the memory | which requests wait | until |
//! |---|---|---|
//! | the client's own | all of that client ([`must_read_first`]) | [`Until::OwnRepliesRead`] |
//! | other clients' large ones | long reads of large values ([`LargeReads::admit`]) | [`Until::LargeRepliesRead`] |
//!
//! [`super::reply_limit`] limits the size of one reply.

use crate::client::{BACKLOG_BYTES, Session, Until, alert};
use crate::config::Config;
use crate::data::allowance::{NO_MEMORY, margin};
use crate::data::keyspace::Keyspace;
use crate::data::long::Work;
use crate::data::stats::Stats;
use crate::executor::state::sessions::Sessions;
use crate::executor::state::view::view;
use crate::executor::table::Index;
use crate::face::Now;
use crate::features::long_commands::state::{LongCommands, WaitingReads, abandon_begun};
use crate::features::memory::evict::MemoryUse;
use crate::features::memory::state::eviction::Pool;
use crate::features::scripting::state::Scripts;

/// Unread output up to this size is never held against a client.
pub(crate) const UNCHECKED_BYTES: u64 = 256 << 10;

/// A client that had to read first goes on when its unread output has shrunk to this size.
const RESUME_BYTES: u64 = UNCHECKED_BYTES / 2;

/// A client waits only if its replies exceed its buffered requests divided by this: those are copied each time it waits.
const REQUEST_BYTES_DIVISOR: u64 = 4;

/// When no client has read any of the large replies for this time, further large reads fail instead of waiting.
const STALL_MS: u64 = 10_000;

view! {
    /// What it takes to admit the read of a large value, or to postpone it.
    pub(crate) struct LargeReads {
        reads { config: Config, index: Index, pool: Pool, scripts: Scripts }
        writes { keyspace: Keyspace, long: LongCommands, sessions: Sessions, stats: Stats }
    }
}

/// Whether a client's next request has to wait until the client has read its replies. Its connection is still read, since
/// many clients send a whole pipeline before they read.
#[inline(always)]
pub(crate) fn must_read_first(cx: &MemoryUse<'_>, session: &Session) -> bool {
    session.out.pending() > UNCHECKED_BYTES && is_backlog_too_large(&MemoryUse!(cx), session)
}

#[cold]
fn is_backlog_too_large(cx: &MemoryUse<'_>, session: &Session) -> bool {
    let maxmemory = cx.config.maxmemory;
    let clients = &cx.sessions.clients;
    let is_short_of_memory = maxmemory > 0
        && clients.weight() > margin(maxmemory)
        && cx.used() + clients.backlog_bytes() + margin(maxmemory) > maxmemory;
    // (A blocked command is executed again here, and a prepared write would lose its result.)
    let is_new = session.blocked.is_none() && cx.keyspace.long.prepared.is_none();
    is_short_of_memory
        && is_new
        && !session.is(alert::REPLICA | alert::MULTI)
        && session.out.pending() > session.request_bytes as u64 / REQUEST_BYTES_DIVISOR
}

/// Whether a client that [had to read first](must_read_first) may go on.
pub(crate) fn has_read_enough(session: &Session) -> bool {
    session.must_read_first() && session.out.pending() <= RESUME_BYTES
}

impl LargeReads<'_> {
    /// Whether a client's command may go on that has just begun its steps, with a reply from `start` on. If it reads a large
    /// value, and there is no room for that beside other large replies, it is given up: it is postponed, or gets an error.
    #[cold]
    pub(crate) fn admit(
        &mut self,
        session: &mut Session,
        now: Now,
        (number, start): (usize, u64),
    ) -> bool {
        let (maxmemory, handover) = (self.config.maxmemory, &self.keyspace.long);
        let own = handover.begun.as_ref().map_or(0, large_reply_bytes);
        // (A pop has taken effect, and so may have the transaction or script of a read.)
        let is_repeatable = !self.index.all()[number].may_write()
            && !handover.allowed.any()
            && !session.is(alert::MULTI);
        if maxmemory == 0 || own == 0 || !is_repeatable {
            return true;
        }
        let bytes = all_large_reply_bytes(self.long, self.sessions);
        let fits =
            MemoryUse!(self).used() + bytes + own <= maxmemory.saturating_add(margin(maxmemory));
        // (Reads that wait already come first.)
        if bytes == 0 || fits && self.long.waiting_reads.is_none_or(|it| it.is_stalled) {
            return true;
        }
        abandon_begun(self.keyspace);
        session.out.truncate(start);
        let waiting = self.long.waiting_reads.get_or_insert(WaitingReads {
            bytes,
            changed_ms: now.mono_ms(),
            is_stalled: false,
        });
        if waiting.is_stalled {
            self.stats.commands[number].rejected += 1;
            self.stats.error(&NO_MEMORY.0);
            session.out.error(&NO_MEMORY.0);
        } else {
            session.is_held_up = true;
            self.sessions.postpone(session, Until::LargeRepliesRead);
        }
        false
    }
}

/// Wakes the reads that [were not admitted](LargeReads::admit) when the other large replies are gone, or are stalled.
#[inline]
pub(crate) fn retry_long_reads(long: &mut LongCommands, sessions: &mut Sessions, now: Now) {
    let Some(before) = long.waiting_reads else {
        return;
    };
    let bytes = all_large_reply_bytes(long, sessions);
    // (A reply that is being written always makes progress.)
    let has_changed = bytes != before.bytes || bytes > sessions.clients.backlog_bytes();
    let changed_ms = match has_changed {
        true => now.mono_ms(),
        false => before.changed_ms,
    };
    let is_stalled = now.mono_ms() >= changed_ms + STALL_MS;
    long.waiting_reads = (bytes > 0).then_some(WaitingReads {
        bytes,
        changed_ms,
        is_stalled,
    });
    if bytes == 0 || is_stalled && !before.is_stalled {
        sessions.wake(Until::LargeRepliesRead);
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
fn all_large_reply_bytes(long: &LongCommands, sessions: &Sessions) -> u64 {
    let written = (long.queue.iter()).map(|(_, work)| large_reply_bytes(work));
    written.sum::<u64>() + sessions.clients.backlog_bytes()
}
