//! Connects a group to the rest of the engine: what its member has to know, and what follows for clients.

pub(crate) mod hellos;
pub(crate) mod password;
pub(crate) mod sentinel;
mod shard;

use alloc::vec::Vec;

use super::rest;
use crate::client::{Blocked, Pending, alert};
use crate::config::ShutdownFlags;
use crate::engine::Engine;
use crate::engine::disk::DiskOwner;
use crate::engine::shutdown::Asker;
use crate::executor::server_state::Conditions;
use crate::executor::state::sessions::Answer;
use crate::face::{ConnId, Effect, LogLevel, Now};
use crate::features::forwarding::state::relays::Tunnel;
use crate::features::{forwarding, memcached};
use crate::replication::{Facts, Group, GroupEvent};
use hellos::Hellos;
use password::Proofs;
use shard::ShardNews;

/// In place of a reply that has waited for a majority in vain.
const UNCONFIRMED: &str = "IOERR No majority of the group has confirmed the command: \
                           it may or may not have been executed, and so may those that were sent after it";

/// The end of a lease that a server without a group does not need.
pub(crate) const NEVER: Now = Now {
    mono_us: u64::MAX,
    unix_us: u64::MAX,
};

/// A shutdown that waits until another member leads, and has sent the replies that it owes to our clients.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Retirement {
    options: ShutdownFlags,
    asker: Asker,
    /// In monotonic microseconds.
    until_us: u64,
    /// Since when another member leads.
    replaced_us: Option<u64>,
    /// Our clients' requests from before that are answered.
    has_answered: bool,
}

/// What the engine keeps for a member of a group.
pub(crate) struct GroupDriver {
    pub(crate) proofs: Proofs,
    /// A shutdown that waits until another member leads our group.
    pub(crate) retirement: Option<Retirement>,
    /// The calls to the other members.
    pub(crate) hellos: Hellos,
    /// The end of the lease: a leader executes commands until either clock reaches it.
    serves_until: Now,
    shard_news: ShardNews,
}

impl GroupDriver {
    pub(crate) fn new(seed: [u8; 32]) -> GroupDriver {
        GroupDriver {
            proofs: Proofs::new(seed),
            retirement: None,
            hellos: Hellos::default(),
            serves_until: NEVER,
            shard_news: ShardNews::default(),
        }
    }
}

impl Engine {
    pub(crate) fn update_membership(&mut self, now: Now) {
        if !self.state.config.group_shards {
            return self.update_member(now);
        }
        let mut has_changed = self.exchange_shard_news(now);
        self.update_member(now);
        if self.exchange_shard_news(now) {
            has_changed = true;
            self.update_member(now);
            self.exchange_shard_news(now);
        }
        if has_changed && self.state.is(Conditions::NOT_SERVING) {
            // Commands that wait for this node may be another's now.
            self.state.update_pause();
        }
    }

    fn update_member(&mut self, now: Now) {
        self.journal_receipts(now);
        let state = &mut self.state;
        if rest::end_if_over(&state.suspended, &mut state.conditions) {
            state.retry_waiting_commands();
        }
        let databases = state.keyspace.store.databases();
        // Statuses still leave in the turn in which a shutdown ends.
        let is_stopping = self.shutdown.is_some()
            || (state.pending.outbox.iter()).any(|effect| matches!(effect, Effect::Exit { .. }));
        let disk_works = !state.conditions.contains(Conditions::DISK_ERROR);
        let facts = Facts {
            is_blank: state.scripts.libraries.all().is_empty()
                && databases.iter().all(|database| database.is_empty()),
            disk_works,
            is_clogged: !disk_works && state.has_long_unwritten_journal(),
            is_quiet: !state.suspended.owns_data() && !state.locks.has_long_write(),
            is_retiring: self.group.retirement.is_some() || is_stopping,
            is_stopping,
        };
        let (replication, journal) = (&mut state.replication, &mut state.keyspace.journal);
        // (Commands that wait have to be looked at when this changes.)
        let waiting = |group: &Group| (group.is_handing_over(), group.is_overdue());
        let before = replication.group();
        let (waited, has_led, has_hurried) =
            (waiting(before), before.leads(), before.syncs_first());
        replication.set_synced(state.persistence.synced_offset());
        let data_end = journal.data_end();
        replication.update_group(now, journal, facts);
        let has_tunnels = state.cluster.is_none();
        if replication.group().leads() && has_tunnels {
            let receipts = &mut state.forwarding.receipts;
            if !has_led {
                receipts.begin_term(data_end);
            }
            receipts.note_mark(journal.data_end());
            if !has_led {
                self.begin_gathering(now);
            }
        }
        let is_gathering = self.is_gathering(now);
        let state = &mut self.state;
        let (group, journal) = (state.replication.group(), &state.keyspace.journal);
        state.persistence.set_in_group(group.is_active());
        if group.is_active() {
            // Migrations of slots may be in a hurry, too.
            match group.syncs_first() {
                true => state.persistence.hurry_to(journal.data_end()),
                false if has_hurried => state.persistence.hurry_to(0),
                false => {}
            }
            let serves_for_us = if is_gathering {
                0
            } else {
                group.serves_for_us(now)
            };
            let waits = waiting(group);
            self.group.serves_until = Now {
                mono_us: now.mono_us.saturating_add(serves_for_us),
                unix_us: now.unix_us.saturating_add(serves_for_us),
            };
            let serves_again = state.is(Conditions::NOT_SERVING) && serves_for_us > 0;
            state.set(Conditions::NOT_SERVING, serves_for_us == 0);
            if waits != waited || serves_again {
                state.update_pause();
            }
        } else if state.is(Conditions::NOT_SERVING) {
            self.group.serves_until = NEVER;
            state.set(Conditions::NOT_SERVING, false);
            state.update_pause();
        }
        while let Some(event) = self.state.replication.group_mut().poll_event() {
            match event {
                GroupEvent::Unconfirmed { committed } => self.fail_unconfirmed(now, committed),
                GroupEvent::Outcome(client, outcome) => self.answer_order(client, outcome),
            }
        }
        let is_deposed = has_led && !self.state.replication.group().leads();
        if is_deposed && has_tunnels {
            self.dismiss_tunnels(now);
            self.repeat_blocked();
        }
        if let Some(request) = self.state.replication.poll_group_disk() {
            self.disk(DiskOwner::Group, request);
        }
    }

    /// Requests that were received by `now` need a lease that still runs then.
    #[inline]
    pub(crate) fn check_lease(&mut self, now: Now) {
        if now.mono_us >= self.group.serves_until.mono_us
            || now.unix_us >= self.group.serves_until.unix_us
        {
            let is_member = self.state.replication.group().is_active();
            self.state.set(Conditions::NOT_SERVING, is_member);
        }
    }

    /// Sends the replies that a majority has confirmed. Clients with others get an error, and are closed: what they have
    /// sent since is lost with those replies.
    fn fail_unconfirmed(&mut self, now: Now, committed: u64) {
        self.dismiss_tunnels(now);
        self.state.group.settings.on_committed(committed);
        let (sessions, journal) = (&mut self.state.sessions, &self.state.keyspace.journal);
        let clients = &mut sessions.clients;
        clients.release(sessions.batches.release(journal, committed));
        // A long command may show what it has found before.
        let in_steps = clients
            .iter()
            .filter(|s| s.blocked.as_deref() == Some(&Blocked::Steps));
        for conn in in_steps
            .map(|session| session.conn)
            .collect::<Vec<ConnId>>()
        {
            clients.doom(conn);
        }
        for conn in clients.take_waiting() {
            let Some(session) = clients
                .get_mut(conn)
                .filter(|s| s.out.waits_for().is_some())
            else {
                continue;
            };
            if session.blocked.is_some() && !session.awaits(Pending::Forwarded) {
                clients.doom(conn);
                continue;
            }
            if conn.is_remote() {
                // The client's member asks the next leader.
                clients.doom(conn);
                continue;
            }
            forwarding::forget(&mut self.state.forwarding, &mut self.state.calls, conn);
            session.blocked = None;
            session.out.drop_held();
            match session.is(alert::MEMCACHED) {
                true => memcached::refuse_connection(&mut session.out, UNCONFIRMED),
                // (Only messages may have waited, and clients choke on a reply to nothing.)
                false if session.is(alert::SUBSCRIBED) => {}
                false => session.out.error(UNCONFIRMED),
            }
            session.set(alert::CLOSING, true);
            self.state.stats.error(UNCONFIRMED.as_bytes());
            match session.out.pending() {
                0 => clients.doom(conn),
                _ => clients.queue_output(conn),
            }
        }
    }

    fn answer_order(&mut self, id: u64, outcome: Result<(), alloc::string::String>) {
        if let Some(conn) = self.state.sessions.clients.by_id(id) {
            let answer = Answer::ok_unless(outcome.as_ref().err());
            self.state.complete(conn, Pending::Group, answer);
        }
    }

    /// Has a shutdown wait for a handover, or for the end of our tunnel; false if there is neither.
    pub(crate) fn begin_retirement(
        &mut self,
        now: Now,
        options: ShutdownFlags,
        asker: Asker,
    ) -> bool {
        let group = self.state.replication.group();
        let has_heir =
            || (group.view(now).members.iter()).any(|m| m.role == "follower" && m.is_present);
        let must_wait = match group.leads() {
            true => has_heir(),
            false => (self.state.forwarding.relays.tunnel.as_ref()).is_some_and(Tunnel::is_open),
        };
        if self.group.retirement.take().is_some() || options.now || !must_wait {
            return false;
        }
        self.group.retirement = Some(Retirement {
            options,
            asker,
            until_us: now.mono_us + 3 * group.settings().timeout_us(),
            replaced_us: None,
            has_answered: false,
        });
        if group.leads() {
            let text = "The shutdown waits until another member leads the group.";
            self.state.log(LogLevel::Notice, text);
        }
        true
    }

    /// Whether this server is about to exit, so that no leader may execute further requests of its clients.
    pub(crate) fn is_leaving(&self) -> bool {
        self.shutdown.is_some() || self.group.retirement.is_some_and(|it| it.has_answered)
    }

    /// Goes on with that shutdown when another member leads, has answered the commands that have waited for it, and the
    /// others no longer forward to this server.
    pub(crate) fn advance_retirement(&mut self, now: Now) {
        let (Some(retirement), state) = (&mut self.group.retirement, &self.state) else {
            return;
        };
        let group = state.replication.group();
        // In a cluster the successor may need our vote for the slots.
        let has_slots = (state.cluster.as_ref()).is_some_and(|c| c.nodes().me().votes());
        if !group.leads() && group.leader().is_some() && !has_slots {
            retirement.replaced_us.get_or_insert(now.mono_us);
        }
        let forwarding = &state.forwarding;
        retirement.has_answered |= retirement.replaced_us.is_some_and(|replaced_us| {
            let mut relays = forwarding.relays.by_client.values();
            !relays.any(|relay| relay.since_us <= replaced_us && !relay.is_blocked)
        });
        let is_done = retirement.has_answered
            && forwarding.relays.tunnel.is_none()
            && forwarding.remotes.tunnels.is_empty();
        let retirement = *retirement;
        if is_done || now.mono_us >= retirement.until_us {
            self.shut_down(now, retirement.options, retirement.asker);
        }
    }
}
