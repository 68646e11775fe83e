//! Periodic work, ten times a second: idle clients, output buffer limits, rates, save points. Expiry, eviction and
//! freeing of memory are in [`super::upkeep`].

use super::Engine;
use crate::client::limits;
use crate::config::OutputLimit;
use crate::executor::handle::Executor;
use crate::face::{LogLevel, Now};
use crate::features::memory::client_memory::Closing;

/// Time between two rounds of housekeeping, in microseconds.
pub(super) const HOUSEKEEPING_PERIOD_US: u64 = 100_000;

/// Clients whose limits are checked in one round at least; if there are many, a tenth of them.
const CLIENTS_PER_ROUND: usize = 1000;

impl Engine {
    /// Runs periodic work that is due, including upkeep.
    pub(super) fn housekeeping(&mut self, now: Now) {
        self.state.end_pause_if_over(now);
        // Nothing else may touch the data between two steps of a script or transaction.
        if now.mono_us < self.next_housekeeping_us() || self.state.suspended.owns_data() {
            return;
        }
        if self.state.debug.pause_housekeeping {
            self.next_round_us = now.mono_us + HOUSEKEEPING_PERIOD_US;
            self.upkeep
                .schedule(now, &self.state.stats, HOUSEKEEPING_PERIOD_US);
            return;
        }
        let round = now.mono_us >= self.next_round_us;
        // (Both at once, so that an idle server wakes up only ten times a second.)
        if round || now.mono_us >= self.upkeep.due_us(&self.state.stats) {
            self.upkeep(now);
        }
        if round {
            self.housekeeping_round(now);
        }
    }

    /// When [`Engine::housekeeping`] is due next, in monotonic microseconds.
    pub(super) fn next_housekeeping_us(&self) -> u64 {
        self.next_round_us
            .min(self.upkeep.due_us(&self.state.stats))
    }

    fn housekeeping_round(&mut self, now: Now) {
        self.next_round_us = now.mono_us + HOUSEKEEPING_PERIOD_US;
        self.state
            .persistence
            .tick(now, self.state.keyspace.changes);
        self.watch_set_aside(now);
        self.enforce_limits(now);
        crate::features::memcached::housekeeping(&mut Executor::of(&mut self.state));
        self.state.sessions.clients.count_some(now);
        (self.state.undo).end_idle_plans(&mut self.state.keyspace, now);
        self.redirect_moved(now);
        let used = self.state.process.startup_bytes
            + (self.state.keyspace.store.bytes() + self.state.keyspace.journal.bytes_held()) as u64;
        let stats = &mut self.state.stats;
        if used > stats.peak_bytes {
            (stats.peak_bytes, stats.peak_s) = (used, now.unix_us / 1_000_000);
        }
        let counts = [
            stats.processed,
            stats.bytes_in,
            stats.bytes_out,
            stats.replication_in,
            stats.replication_out,
        ];
        for (rate, count) in stats.rates.iter_mut().zip(counts) {
            rate.sample(now.mono_us, count);
        }
        let turns = stats.turns;
        stats.turn_rate.sample(now.mono_us, turns.count);
        // `Rate` divides by seconds; with turns in place of seconds it gives microseconds per turn.
        stats
            .turn_time
            .sample(turns.count.saturating_mul(1_000_000), turns.total_us);
    }

    /// Closes clients that are idle for longer than `timeout` or exceed their output buffer limit. Each client is
    /// checked at least once a second.
    fn enforce_limits(&mut self, now: Now) {
        let config = &self.state.config;
        let limits = &config.client_output_buffer_limit;
        let limited = |limit: OutputLimit| limit.hard_bytes > 0 || limit.soft_bytes > 0;
        let listens = limited(limits.pubsub) && !self.state.sessions.channels.nobody_listens();
        if config.timeout == 0 && !limited(limits.normal) && !listens {
            return;
        }
        let most = CLIENTS_PER_ROUND.max(self.state.sessions.clients.len() / 10 + 1);
        let (some, next) = self
            .state
            .sessions
            .clients
            .some_from(self.next_checked, most);
        self.next_checked = next;
        for conn in some {
            let state = &mut self.state;
            let Some(session) = state.sessions.clients.get_mut(conn) else {
                continue;
            };
            // (A replica is silent while it waits for its snapshot to begin, or for an election.)
            if limits::idle(session, state.config.timeout, now)
                && !state.replication.is_server(conn)
            {
                state.sessions.clients.doom(conn);
                state.log(LogLevel::Verbose, "Closing idle client");
            } else if limits::overrun(session, &state.config, now) {
                Closing!(state).close_for_output(conn, now);
            }
        }
    }
}
