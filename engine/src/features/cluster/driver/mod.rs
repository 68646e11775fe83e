//! Connects the cluster module to the rest of the engine: performs its actions and passes events to it.

pub(crate) mod bus_password;

use alloc::boxed::Box;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::slot_ledger;
use crate::changes::Cause;
use crate::client::Scope;
use crate::cluster::{
    Action, ClientAddress, Cluster, Decision, EndpointType, Settings, View, slot_of,
};
use crate::config::{self, Config};
use crate::engine::disk::DiskOwner;
use crate::engine::{Engine, admission};
use crate::executor::delivery::Delivery;
use crate::executor::handle::Executor;
use crate::executor::server_state::Conditions;
use crate::face::{Address, ConnId, Effect, LogLevel, Now};
use crate::features::peers::driver::links::LinkKind;
use crate::features::slot_moves::Context;
use crate::features::{pubsub, scripting, slot_moves};
use crate::random::Random;
use crate::store::Signal;

/// Connection numbers of the cluster begin here; replication uses those below.
const FIRST_LINK: u64 = 1 << 32;

/// How the names of the cluster's own channels begin.
const EVENTS: &[u8] = b"__cluster__";

/// The cluster's settings, from the configuration.
pub(crate) fn settings(config: &Config) -> Settings {
    Settings {
        port: config.port,
        tls_port: config.tls_port,
        tls_cluster: config.tls_cluster,
        tls_replication: config.tls_replication,
        bus_port: config.cluster_port,
        announce_ip: config.cluster_announce_ip.clone(),
        announce_port: config.cluster_announce_port,
        announce_tls_port: config.cluster_announce_tls_port,
        announce_bus_port: config.cluster_announce_bus_port,
        announce_hostname: config.cluster_announce_hostname.clone(),
        announce_human_nodename: config.cluster_announce_human_nodename.clone(),
        announce_client: ClientAddress {
            ipv4: config.cluster_announce_client_ipv4.clone(),
            ipv6: config.cluster_announce_client_ipv6.clone(),
            port: config.cluster_announce_client_port,
            tls_port: config.cluster_announce_client_tls_port,
        },
        preferred_endpoint: match config.cluster_preferred_endpoint_type {
            config::ClusterPreferredEndpointType::Ip => EndpointType::Ip,
            config::ClusterPreferredEndpointType::Hostname => EndpointType::Hostname,
            config::ClusterPreferredEndpointType::UnknownEndpoint => EndpointType::Unknown,
        },
        config_file: config.cluster_config_file.clone(),
        allowed_peers: config.cluster_allowed_peers.clone(),
        trusted_peers: config.cluster_trusted_peers.clone(),
        node_timeout_ms: config.cluster_node_timeout.min(config::LONGEST_MS),
        ping_interval_ms: config.cluster_ping_interval.min(config::LONGEST_MS),
        manual_failover_timeout_ms: u64::from(config.cluster_manual_failover_timeout),
        tolerates_failed_saves: config.cluster_config_save_behavior
            == config::ClusterConfigSaveBehavior::BestEffort,
        blacklist_ttl_s: config.cluster_blacklist_ttl,
        link_sendbuf_limit: config.cluster_link_sendbuf_limit,
        replica_validity_factor: u64::from(config.cluster_replica_validity_factor),
        repl_ping_period_ms: u64::from(config.repl_ping_replica_period) * 1000,
        replica_no_failover: config.cluster_replica_no_failover
            == config::ClusterReplicaNoFailover::Yes,
        replica_priority: config.cluster_replica_priority,
        migration_barrier: config.cluster_migration_barrier as usize,
        allow_replica_migration: config.cluster_allow_replica_migration,
        require_full_coverage: config.cluster_require_full_coverage,
        allow_reads_when_down: config.cluster_allow_reads_when_down,
        allow_pubsubshard_when_down: config.cluster_allow_pubsubshard_when_down,
        no_empty_promotion: config.cluster_replica_no_failover
            == config::ClusterReplicaNoFailover::IfEmpty,
        balances: config.cluster_rebalance != config::ClusterRebalance::No,
        seeds: config.cluster_seeds.bus_addresses(),
    }
}

/// The cluster state of a new engine; `None` outside of cluster mode.
pub(crate) fn new(config: &Config, seed: [u8; 32], now: Now) -> Option<Box<Cluster>> {
    let seed = Random::new(seed, "cluster").seed();
    let new = || Box::new(Cluster::new(settings(config), seed, FIRST_LINK, now));
    let mut cluster = config.cluster_enabled.then(new)?;
    if config.group_shards {
        cluster.start_in_group();
    }
    Some(cluster)
}

/// The IP address of one end of a connection, as text.
pub(crate) fn ip(address: &Address) -> String {
    match address {
        Address::Ip(socket) => socket.ip().to_string(),
        Address::Unix(_) => String::new(),
    }
}

impl Engine {
    /// Passes an event to the cluster, if cluster mode is on, after updating its view of the server.
    pub(crate) fn with_cluster(&mut self, now: Now, event: impl FnOnce(&mut Cluster)) {
        self.with_cluster_view(now, |cluster, view| {
            cluster.observe(now, &view);
            event(cluster);
        });
    }

    fn with_cluster_view(&mut self, now: Now, event: impl FnOnce(&mut Cluster, View)) {
        // Before nodes.conf is read the node has no ID yet: the cluster would overwrite the file with a new one.
        if self.boot.is_some() {
            return;
        }
        scripting::remember_slots(&mut Executor::of(&mut self.state));
        // Perform first what earlier commands of this turn asked for.
        self.run_cluster_actions(now);
        let (view, data) = (
            self.state.view(now),
            slot_ledger::data_state(
                self.state.conditions,
                &self.state.replication,
                self.state.cluster.as_deref(),
            ),
        );
        if let Some(cluster) = &mut self.state.cluster {
            cluster.set_data_state(data);
            event(cluster, view);
            self.run_cluster_actions(now);
        }
    }

    /// A node connected to our cluster bus port.
    pub(crate) fn bus_accepted(&mut self, now: Now, conn: ConnId, peer: &Address, local: &Address) {
        if self.boot.is_some() {
            self.state.pending.outbox.push_back(Effect::Close { conn });
            return;
        }
        self.update_bus_keys(now);
        let state = &self.state;
        let is_exposed = admission::exposure(&state.config, state.acl.is_open(), peer).is_some();
        let mut is_refused = false;
        self.links.add(conn, LinkKind::Bus);
        self.with_cluster(now, |cluster| {
            is_refused = is_exposed && cluster.refuses_unprotected(now, &ip(peer));
            if !is_refused {
                cluster.on_accepted(now, conn, &ip(peer), &ip(local));
            }
        });
        if is_refused {
            self.close(conn);
        }
    }

    /// A cluster bus connection that we opened is established.
    pub(crate) fn bus_connected(
        &mut self,
        now: Now,
        conn: ConnId,
        peer: &Address,
        local: &Address,
    ) {
        self.update_bus_keys(now);
        self.with_cluster(now, |cluster| {
            cluster.on_connected(now, conn, &ip(peer), &ip(local))
        });
    }

    /// Runs the cluster's timers if they are due.
    pub(crate) fn cluster_tick(&mut self, now: Now) {
        if self
            .state
            .cluster
            .as_ref()
            .is_some_and(|c| c.deadline() <= now.mono_us)
        {
            let unsent = self.links.unsent(LinkKind::Bus);
            self.with_cluster_view(now, |cluster, view| {
                cluster.tick(now, &view);
                cluster.on_backlogs(now, &unsent);
            });
            self.publish_cluster_events(now);
            self.release_confirmed(now);
            // Housekeeping falls into step, so that an idle node wakes up only ten times a second.
            if self.next_round_us > now.mono_us && self.boot.is_none() {
                self.next_round_us = self.state.in_cluster().next_cron_us();
            }
        }
    }

    /// Only to those who ask for these channels by name: a subscriber to `*` does not expect them.
    fn publish_cluster_events(&mut self, now: Now) {
        let state = &mut self.state;
        for (channel, message) in state.in_cluster_mut().take_events() {
            let event = (channel.as_bytes(), message.as_bytes());
            pubsub::deliver_by_prefix(
                &mut Delivery!(state),
                None,
                now,
                Scope::Channel,
                event,
                EVENTS,
            );
        }
    }

    /// Performs the cluster's actions until there are none left. True if there were any.
    pub(crate) fn run_cluster_actions(&mut self, now: Now) -> bool {
        let (mut any, mut paused) = (false, false);
        while let Some(action) = self.state.cluster.as_mut().and_then(|c| c.poll_action()) {
            any = true;
            match action {
                Action::Connect { conn, host, port } => {
                    self.connect(conn, host, port, LinkKind::Bus)
                }
                Action::Close { conn } => self.close(conn),
                Action::Send { conn, bytes } => self.links.send(conn, bytes),
                Action::Disk(request) => self.disk(DiskOwner::Cluster, request),
                Action::Log { level, text } => self.state.log(level, text),
                Action::Decision(decision) => {
                    paused |= matches!(decision, Decision::PauseWrites { .. });
                    self.apply_decision(now, decision);
                }
            }
        }
        if paused {
            // Writes are paused: tell the replica the offset at once.
            self.with_cluster(now, |_| {});
        }
        any
    }

    fn apply_decision(&mut self, now: Now, decision: Decision) {
        let sets_role = matches!(decision, Decision::Promote | Decision::Replicate { .. });
        if sets_role && self.state.replication.group().is_active() {
            return;
        }
        if matches!(decision, Decision::Promote) {
            self.catch_up_with_stream(now);
        }
        let state = &mut self.state;
        match decision {
            Decision::Replicate { host, port } => {
                state
                    .replication
                    .set_primary(now, &mut state.keyspace.journal, &host, port);
                if let Some(name) = state.in_cluster().followed_node() {
                    let me = state.in_cluster().my_id();
                    state.replication.name_nodes(name.as_str(), me.as_str());
                }
                // The next command of this turn must already see the new role.
                state.update_conditions();
            }
            Decision::Promote => {
                (state.replication).unset_primary(now, &mut state.keyspace.journal);
                slot_moves::report_left_over_keys(&mut Context::of(state));
            }
            Decision::PauseWrites { until_ms } => {
                state.pauses.failover_pause_until_ms = Some(until_ms);
                state.replication.hold_stream(true);
                self.update_pause();
            }
            Decision::Unpause => self.end_failover_pause(),
            Decision::FlushAll => {
                // First, so that no file has the group's stamp without its data.
                (state.replication).reset_group(now, &mut state.keyspace.journal);
                state.keyspace.write(Signal::All, |store| {
                    (0..store.databases().len()).for_each(|db| store.flush(db));
                });
                // This node was a replica, which journals nothing of its own, until now.
                state.keyspace.effects.wanted = true;
                // No file may have the ledger without the data: it would claim slots whose keys are gone.
                if let Some(cluster) = &mut state.cluster {
                    slot_ledger::journal_ledger(
                        cluster,
                        &mut state.keyspace,
                        &mut state.replication,
                    );
                }
                let journal = &mut state.keyspace.journal;
                (state.keyspace.effects).by_server(journal, Cause::Request, 0, &[b"FLUSHALL"]);
            }
            Decision::DeleteSlotKeys { slots } => {
                slot_moves::trim(&mut Context::of(state), slots.into_iter())
            }
            // The command has taken effect even if a crash would undo it: a broken disk must not block clients.
            Decision::SaveFailed { message } => {
                let error = alloc::format!("ERR error saving the cluster node config: {message}");
                (self.state.sessions).on_state_file_saved(&mut self.state.stats, Err(&error));
            }
            Decision::Saved { version } => {
                (self.state.sessions).on_state_file_saved(&mut self.state.stats, Ok(version));
            }
            Decision::StateChanged { .. } => self.redirect_moved(now),
            Decision::DropShardChannels { slots } => {
                pubsub::drop_shard_channels(&mut state.sessions, |name| {
                    slots.contains(&slot_of(name))
                });
            }
            Decision::Publish {
                channel,
                message,
                sharded,
            } => {
                let scope = if sharded {
                    Scope::Shard
                } else {
                    Scope::Channel
                };
                pubsub::deliver(&mut Delivery!(state), None, now, scope, &channel, &message);
            }
        }
    }

    /// Ends the pause of a manual failover.
    pub(crate) fn end_failover_pause(&mut self) {
        if self.state.pauses.failover_pause_until_ms.take().is_some() {
            self.state.replication.hold_stream(false);
            self.update_pause();
        }
    }

    /// Starts the cluster with the text of nodes.conf, if there is one.
    pub(crate) fn start_cluster(&mut self, now: Now, text: Option<&str>) {
        let Some(mut cluster) = self.state.cluster.take() else {
            return;
        };
        let started = cluster.start(now, text);
        self.state.cluster = Some(cluster);
        if let Err(error) = started {
            let file = self.state.config.cluster_config_file.clone();
            self.state.log(
                LogLevel::Warning,
                alloc::format!(
                    "Unrecoverable error: corrupted cluster config file {file}: {error}"
                ),
            );
            self.state
                .pending
                .outbox
                .push_back(Effect::Exit { code: 1 });
        }
        self.run_cluster_actions(now);
    }

    /// After loading: tells the cluster which slots have keys.
    pub(crate) fn reconcile_cluster(&mut self, now: Now) {
        if self.state.cluster.is_none() {
            return;
        }
        let store = &self.state.keyspace.store;
        let (mut slots, mut foreign) = (store.slots_with_keys(), Vec::new());
        if self.state.config.cluster_drop_foreign_keys {
            let cluster = self.state.in_cluster();
            let is_foreign = |slot: &mut u16| {
                // The ledger is as new as the keys; nodes.conf may be older.
                let is_moving = cluster.ledger().mentions(*slot);
                cluster.is_served(*slot)
                    && !cluster.shard_slots().contains(*slot)
                    && !cluster.is_open(*slot)
                    && !is_moving
            };
            foreign.extend(slots.extract_if(.., is_foreign));
            let keys: usize = foreign.iter().map(|slot| store.slot_size(*slot)).sum();
            if keys > 0 {
                let text = alloc::format!(
                    "Deleting {keys} keys that are in the slots of other nodes (cluster-drop-foreign-keys)"
                );
                self.state.log(LogLevel::Notice, text);
            }
            slot_moves::trim(&mut Context::of(&mut self.state), foreign.iter().copied());
        }
        // In a group the files may have news that came from another member, and that nodes.conf lacks.
        let has_group = self.state.replication.group().is_active();
        // With `appendfsync always`, ASK has waited for the slot's mark in the file, but not for nodes.conf.
        let has_all_marks = self.state.is(Conditions::STRICT);
        self.with_cluster(now, |cluster| {
            if has_group && !cluster.is_replica() {
                cluster.reopen_slots(now);
                cluster.keep_loaded_keys(&foreign);
            } else if has_all_marks && !cluster.is_replica() {
                cluster.reopen_migrating_slots(now);
            }
            cluster.reconcile(now, &slots);
        });
    }
}
