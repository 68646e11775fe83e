//! When the engine wants to be called again, and why.

use super::{Engine, housekeeping};
use crate::features::persistence::driver::key_delay::KeyDelay;
use crate::features::slot_moves;

/// Why a tick is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timer {
    /// Clients have requests that can continue, or a script or a long command its next step.
    GoOn,
    /// A client is blocked by something other than keys: WAIT, CLIENT PAUSE, a failover.
    BlockedClient,
    /// A client is blocked on keys.
    BlockedOnKeys,
    /// The end of CLIENT PAUSE.
    Pause,
    /// A timeout of MIGRATE.
    Transfer,
    /// Pings, timeouts and reconnects between primary and replicas.
    Replication,
    /// Syncs, saves and retries after errors.
    Persistence,
    /// The cluster's pings and elections, migrations of slots, and forwarded commands.
    Cluster,
    /// Sentinel's pings and failovers.
    Sentinel,
    /// The next step of a snapshot.
    Snapshot,
    /// The next part of the primary's stream that has waited for its snapshot.
    Stream,
    /// The next step of loading.
    Load,
    /// Upkeep, or the periodic work that is due ten times a second.
    Housekeeping,
}

impl Engine {
    /// When the next [`crate::Input::Tick`] is due, in monotonic microseconds.
    pub fn deadline(&self) -> Option<u64> {
        self.next_timer().map(|(_, at)| at)
    }

    /// The timer that is due next, and when.
    pub fn next_timer(&self) -> Option<(Timer, u64)> {
        if self.can_continue() {
            return Some((Timer::GoOn, 0));
        }
        let state = &self.state;
        let config = &state.config;
        let sessions = &state.sessions;
        let blocked = (sessions.replica_waits().iter())
            .filter_map(|&conn| sessions.clients.get(conn)?.blocked_until_us())
            .min();
        let relays = (state.forwarding.deadline()).filter(|_| state.cluster.is_none());
        let replication = [
            state.replication.deadline(),
            self.group.hellos.deadline(),
            relays,
        ];
        let replication = replication.into_iter().flatten().min();
        let cluster = state.cluster.as_ref().map(|cluster| {
            let can_move = slot_moves::can_continue(&state.moves, &state.keyspace.store);
            let at_once = (can_move && !state.is_data_frozen()).then_some(0);
            let others = [at_once, state.forwarding.deadline()].into_iter().flatten();
            others.fold(cluster.deadline(), u64::min)
        });
        let sentinel = state.sentinel.as_ref().map(|sentinel| sentinel.deadline());
        let delayed = |per_key: &KeyDelay, delay| if delay == 0 { 0 } else { per_key.next_us() };
        // From the last to the first, so that of two with the same time the earlier in `Timer` wins.
        let mut next = (Timer::Housekeeping, self.next_periodic_work_us());
        let mut consider = |timer, due: Option<u64>| {
            if let Some(at) = due.filter(|at| *at <= next.1) {
                next = (timer, at);
            }
        };
        let loads = self.files.load_has_more || self.incoming_can_continue() || self.reload_frees();
        consider(
            Timer::Load,
            loads.then(|| delayed(&self.files.load_delay, config.key_load_delay)),
        );
        consider(Timer::Stream, self.stream_can_continue().then_some(0));
        let saves = self.snapshot_can_continue();
        consider(
            Timer::Snapshot,
            saves.then(|| delayed(&self.files.save_delay, config.rdb_key_save_delay)),
        );
        consider(Timer::Sentinel, sentinel.filter(|_| self.boot.is_none()));
        consider(Timer::Cluster, cluster.filter(|_| self.boot.is_none()));
        consider(Timer::Persistence, state.persistence.deadline());
        consider(Timer::Replication, replication.filter(|_| !self.starting()));
        consider(Timer::Transfer, state.suspended.transfers.deadline());
        consider(Timer::Pause, state.pause_ends_us());
        consider(
            Timer::BlockedOnKeys,
            state.keyspace.watches.waits.deadline(),
        );
        consider(Timer::BlockedClient, blocked);
        Some(next)
    }

    /// Whether there is work that can continue at once.
    fn can_continue(&self) -> bool {
        let suspended = &self.state.suspended;
        let scripts = suspended.script_can_continue() || self.state.scripts.can_continue();
        self.state.sessions.clients.resuming()
            || crate::features::long_commands::steps::can_step(&self.state)
            || (scripts && !suspended.transfers.suspends_server())
            || suspended.transfers.nested_has_ended()
            || suspended.transaction_rests
            || self.has_messages_to_journal()
    }

    fn next_periodic_work_us(&self) -> u64 {
        match self.state.suspended.owns_data() {
            // (While a debugged script is stopped, or a script waits, periodic work is suspended.)
            true => self.now.mono_us + housekeeping::HOUSEKEEPING_PERIOD_US,
            false => self.next_housekeeping_us(),
        }
    }
}
