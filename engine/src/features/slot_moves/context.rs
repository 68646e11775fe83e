//! The state that migrations work with, and what they all ask of it.

use alloc::format;
use alloc::string::String;

use super::state::Moves;
use super::state::move_orders::Login;
use super::state::move_orders::Order;
use super::state::move_reports::Progress;
use crate::cluster::Cluster;
use crate::cluster::node::{Node, NodeId};
use crate::cluster::slots::SlotSet;
use crate::config::Config;
use crate::data::keyspace::Keyspace;
use crate::data::stats::Stats;
use crate::executor::server_state::{Conditions, PendingWork, ServerState};
use crate::executor::state::sessions::Sessions;
use crate::executor::table::Index;
use crate::face::{ConnId, LogLevel, Now};
use crate::features::cluster::slot_ledger::{has_newest_data, journal_ledger};
use crate::features::peers::state::caller::Caller;
use crate::features::peers::state::calls::{Calls, Greeting, Peer, reply_timeout_us};
use crate::persistence::Persistence;
use crate::replication::Replication;

pub(super) const OK: Result<&[u8], &str> = Ok(b"+OK\r\n");

/// What has become of a job.
pub(super) enum JobOutcome {
    Running,
    Done,
    /// The target has been told to take the slots: the ledger has the rest.
    HandedOver,
}

/// What migrations borrow of the server's state. They execute no command with it.
pub(crate) struct Context<'a> {
    pub(super) moves: &'a mut Moves,
    pub(super) cluster: &'a mut Cluster,
    pub(super) calls: &'a mut Calls,
    pub(super) config: &'a Config,
    pub(super) index: &'a Index,
    pub(super) keyspace: &'a mut Keyspace,
    pub(super) replication: &'a mut Replication,
    pub(super) persistence: &'a mut Persistence,
    pub(super) sessions: &'a mut Sessions,
    pub(super) stats: &'a mut Stats,
    pub(super) is_loading: bool,
    /// Neither the data nor the journal may be touched now.
    pub(super) is_frozen: bool,
    pending: &'a mut PendingWork,
}

impl Context<'_> {
    /// Borrows the state, in code that runs only in cluster mode.
    pub(crate) fn of(state: &mut ServerState) -> Context<'_> {
        Context::if_in_cluster(state).expect("cluster mode")
    }

    /// Borrows the state; `None` outside of cluster mode.
    #[inline]
    pub(crate) fn if_in_cluster(state: &mut ServerState) -> Option<Context<'_>> {
        Some(Context {
            is_frozen: state.is_data_frozen(),
            is_loading: state.is(Conditions::LOADING),
            moves: &mut state.moves,
            cluster: state.cluster.as_deref_mut()?,
            calls: &mut state.calls,
            config: &state.config,
            index: &state.index,
            keyspace: &mut state.keyspace,
            replication: &mut state.replication,
            persistence: &mut state.persistence,
            sessions: &mut state.sessions,
            stats: &mut state.stats,
            pending: &mut state.pending,
        })
    }

    pub(super) fn log(&mut self, level: LogLevel, text: impl Into<String>) {
        self.pending.log(self.config, level, text);
    }

    /// Opens a connection to a node of our cluster.
    pub(super) fn call(&mut self, peer: Peer) -> ConnId {
        self.calls.open(peer, Greeting::of_node(self.config))
    }

    /// Opens a connection to the target of a migration, as the user that its order names, if any.
    pub(super) fn call_target(&mut self, peer: Peer, migration: NodeId) -> ConnId {
        let Some([user, password]) = self.login_for(migration) else {
            return self.call(peer);
        };
        let mut greeting = Greeting::default();
        greeting.demand(&[b"AUTH", user, password]);
        self.calls.open(peer, greeting)
    }

    /// It is in no file, so after a restart there is none.
    pub(super) fn login_for(&self, migration: NodeId) -> Option<&Login> {
        self.moves.reports.get(migration)?.order.login.as_ref()
    }

    /// See [`reply_timeout_us`].
    pub(super) fn timeout_us(&self) -> u64 {
        reply_timeout_us(self.config)
    }

    /// See [`Caller::answer`].
    pub(super) fn answer(&mut self, caller: Caller, reply: Result<&[u8], &str>) {
        caller.answer(self.sessions, self.stats, reply);
    }

    /// See [`has_newest_data`].
    pub(super) fn leads(&self) -> bool {
        has_newest_data(self.replication, Some(self.cluster))
    }

    /// See [`journal_ledger`]. Its offset has to be [safe](Context::is_safe).
    pub(super) fn journal_ledger(&mut self) -> u64 {
        journal_ledger(self.cluster, self.keyspace, self.replication)
    }

    /// Whether this node may change its shard's data on its own.
    pub(super) fn is_primary(&self) -> bool {
        !self.cluster.is_replica() && !self.replication.following()
    }

    /// Whether this node's shard is a group, and so has one leader at most.
    pub(super) fn has_group(&self) -> bool {
        self.replication.group().is_active()
    }

    /// In a group: the slots of other primaries that are of our shard, or may be. Their keys here may be the only ones
    /// that are up to date. (For keeping keys, the name of the shard is proof enough.)
    pub(super) fn slots_of_rivals(&self) -> SlotSet {
        if !self.has_group() {
            return SlotSet::new();
        }
        let mut slots = self.cluster.slots_of_siblings();
        slots.unite(self.cluster.kept_slots());
        slots
    }

    /// Whether the journal up to an offset survives this node: it is on the disk if there is an append-only file, and
    /// acknowledged as `min-replicas-to-ack` demands. With `by_all`, every replica that is online has it, too.
    pub(super) fn is_safe(&mut self, offset: u64, by_all: bool) -> bool {
        let has_group = self.has_group();
        let (persistence, replication) = (&mut *self.persistence, &*self.replication);
        let is_synced = !persistence.settings().append_only
            || persistence.synced_offset().is_some_and(|at| at >= offset);
        if !is_synced {
            persistence.hurry_to(offset);
        }
        let all_have_it = || replication.acked_replicas(offset) >= replication.acked_replicas(0);
        is_synced
            && replication.allowed_replies() >= offset
            && (!by_all || has_group || all_have_it())
    }

    /// A primary that has not failed.
    pub(super) fn working(&self, id: NodeId) -> Result<&Node, String> {
        match self.cluster.node_named(id) {
            None => Err(format!("node {id} was forgotten")),
            Some(node) if node.failed() || node.suspected() => Err(format!("node {id} has failed")),
            Some(node) if !node.is_primary() => Err(format!("node {id} is a replica now")),
            Some(node) => Ok(node),
        }
    }

    /// Whether the node from which we have taken some of the slots may still claim them. If it has failed, so does the migration.
    pub(super) fn waits_for_last_source(&self, order: &Order) -> Result<bool, String> {
        match self.cluster.contender(&order.slots) {
            Some(node) if node.failed() => Err(format!(
                "node {} has failed, and may still claim some of the slots",
                node.id
            )),
            contender => Ok(contender.is_some()),
        }
    }

    pub(super) fn note(&mut self, now: Now, id: NodeId, progress: Progress) {
        if let Some(report) = self.moves.reports.running(id) {
            report.note(now, progress);
        }
    }
}
