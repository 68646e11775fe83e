//! Periodic work, ten times a second: opens connections, sends pings, and detects silent nodes.

use super::Cluster;
use super::bus::Kind;
use super::node::{Flags, NodeKey};
use super::state::State;
use alloc::vec::Vec;
use rand_core::Rng as _;
use reprise_base::Now;

/// Milliseconds between two runs.
pub(super) const PERIOD_MS: u64 = 100;
/// A replica is the first to notice when its primary falls silent: it pings it this many times in a node timeout.
const PRIMARY_PINGS: u64 = 15;
/// The least time between two of a replica's frequent pings to its primary.
const PRIMARY_PING_MS: u64 = 300;
/// MEET is repeated for this many handshake timeouts to a node that does not connect to us.
const MEET_RETRIES: u64 = 10;

/// The schedule of the periodic work.
#[derive(Clone, Debug)]
pub(super) struct Cron {
    next_us: u64,
    last_ms: Option<u64>,
    round: u64,
}

impl Cron {
    pub(super) fn new(now: Now) -> Cron {
        Cron {
            next_us: now.mono_us,
            last_ms: None,
            round: 0,
        }
    }

    pub(super) fn due(&self, now: Now) -> bool {
        now.mono_us >= self.next_us
    }

    pub(super) fn next_us(&self) -> u64 {
        self.next_us
    }

    /// Starts a run; returns its number and the milliseconds since the last one.
    fn begin(&mut self, now: Now) -> (u64, u64) {
        self.next_us = now.mono_us + PERIOD_MS * 1000;
        self.round += 1;
        let gap = now.mono_ms() - self.last_ms.unwrap_or(now.mono_ms()).min(now.mono_ms());
        self.last_ms = Some(now.mono_ms());
        (self.round, gap)
    }
}

/// What replica migration needs to know about the shards.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Shards {
    /// Number of primaries with slots whose replicas have all failed.
    pub orphans: usize,
    /// The highest number of working replicas of any primary.
    pub most: usize,
    /// The number of working replicas of our own primary.
    pub mine: usize,
}

impl Cluster {
    pub(super) fn on_cron(&mut self, now: Now) {
        let (round, gap) = self.cron.begin(now);
        // Send nothing before our name is durable.
        if self.advertised.is_some() {
            if gap > self.settings.node_timeout_ms / 2 {
                self.restart_ping_timers(now);
            }
            self.reconnect(now);
            self.search(now);
            self.announce_new_nodes(now);
            self.check_sparse(now);
            if round.is_multiple_of(10) && !self.sparse.is_on {
                self.ping_at_random(now);
            }
            self.check_neighbours(now);
            let shards = self.check_nodes(now);
            self.expire_manual(now);
            self.repeat_handovers(now);
            self.follow_group(now);
            if self.is_replica() {
                self.advance_manual();
                self.advance_election(now);
                self.migrate_to_orphan(now, shards);
            }
        }
        self.forget_known_imports();
        if self.nodes.me().is_primary() || self.health.state() == State::Fail {
            self.todo.update_state = true;
        }
        self.publish_changes();
        self.save(now, true);
    }

    /// This process was suspended: restarts all ping timers, since the others are not to blame.
    fn restart_ping_timers(&mut self, now: Now) {
        for key in self.nodes.keys() {
            if let Some(ping) = self
                .nodes
                .get_mut(key)
                .and_then(|node| node.ping_sent.as_mut())
            {
                ping.mono = now.mono_ms();
            }
        }
    }

    /// Opens missing connections.
    pub(super) fn reconnect(&mut self, now: Now) {
        let handshake = self.settings.handshake_timeout_ms();
        for key in self.nodes.keys() {
            let node = self.nodes.node(key);
            if node.flags.any(Flags::MYSELF) {
                continue;
            }
            if node.in_handshake() && now.mono_ms().saturating_sub(node.created) > handshake {
                self.remove_node(key);
            } else if node.link.is_none() && node.has_address() {
                self.connect(now, key);
            } else if node.link.is_none() && node.ping_sent.is_none() {
                // A node without an address counts as not answering: only then is it suspected, and gossip can give it an
                // address.
                self.nodes.node_mut(key).ping_sent = Some(now.into());
            }
        }
    }

    /// Pings the node, out of five random ones, whose last answer is oldest.
    fn ping_at_random(&mut self, now: Now) {
        let keys = self.nodes.keys();
        let skip = Flags::MYSELF.with(Flags::HANDSHAKE);
        let mut oldest: Option<(u64, NodeKey)> = None;
        for _ in 0..5 {
            let key = keys[(self.rng.next_u64() % keys.len() as u64) as usize];
            let node = self.nodes.node(key);
            if node.link.is_none() || node.ping_sent.is_some() || node.flags.any(skip) {
                continue;
            }
            let candidate = (node.pong_received.map_or(0, |at| at.mono), key);
            oldest = Some(oldest.map_or(candidate, |best| best.min(candidate)));
        }
        if let Some(conn) = oldest.and_then(|(_, key)| self.nodes.node(key).link) {
            self.ping(now, conn, Kind::Ping);
        }
    }

    fn check_nodes(&mut self, now: Now) -> Shards {
        let mut shards = Shards::default();
        let mut suspects = Vec::new();
        let mine = self.nodes.me().primary;
        let skip = Flags::MYSELF.with(Flags::HANDSHAKE);
        for key in self.nodes.keys() {
            let Some(node) = self.nodes.get(key).filter(|node| !node.flags.any(skip)) else {
                continue;
            };
            if node.is_primary() && !node.failed() {
                let working = self.working_replicas(key);
                let node = self.nodes.node(key);
                let orphan =
                    working == 0 && !node.slots.is_empty() && node.flags.any(Flags::MIGRATE_TO);
                shards.orphans += usize::from(orphan);
                shards.most = shards.most.max(working);
                if mine == Some(key) {
                    shards.mine = working;
                }
            }
            if self.is_silent(now, key) {
                suspects.push(key);
            } else {
                self.ping_if_due(now, key);
            }
        }
        for key in &suspects {
            self.todo.update_state |= self.suspect(now, *key);
        }
        suspects.retain(|key| self.nodes.node(*key).suspected());
        if !suspects.is_empty() && self.nodes.me().votes() {
            self.report_suspects(now, &suspects);
        }
        shards
    }

    /// The number of a primary's replicas that have not failed.
    pub(super) fn working_replicas(&self, primary: NodeKey) -> usize {
        let replicas = self
            .nodes
            .get(primary)
            .map(|node| node.replicas.as_slice())
            .unwrap_or_default();
        replicas
            .iter()
            .filter(|key| self.nodes.get(**key).is_some_and(|node| !node.failed()))
            .count()
    }

    /// Closes a link that seems dead, so that it is opened again, and pings a node that was silent for half the
    /// timeout, or for `cluster-ping-interval`.
    fn ping_if_due(&mut self, now: Now, key: NodeKey) {
        let at = now.mono_ms();
        let timeout = self.settings.node_timeout_ms;
        let node = self.nodes.node(key);
        let Some(conn) = node.link else { return };
        let since = |then: Option<u64>| then.map_or(u64::MAX, |then| at.saturating_sub(then));
        let waiting = node
            .ping_sent
            .map_or(0, |ping| at.saturating_sub(ping.mono));
        let Some(link) = self.links.get(&conn) else {
            return;
        };
        // The link is silent. If the node sends packets over other links it may just be busy, and gets more time.
        let mute = at.saturating_sub(link.heard) > timeout / 2
            && at.saturating_sub(link.created.mono) > timeout;
        if mute
            && waiting
                > if since(node.data_received) > timeout / 2 {
                    timeout / 2
                } else {
                    timeout
                }
        {
            return self.close(conn);
        }
        // Pongs renew leases (see state.rs), so ping those who give us one more often.
        let me = self.nodes.me();
        let lessor = node.votes() && me.votes() || me.is_primary() && self.is_large();
        let pause = match self.settings.ping_interval_ms {
            0 if me.primary == Some(key) => self.primary_ping_ms(),
            0 => timeout / 2,
            ms => ms,
        };
        let pause = if lessor {
            pause.min(timeout / 4)
        } else {
            pause
        };
        let due = node.ping_sent.is_none()
            && since(node.pong_received.map(|pong| pong.mono)) > pause
            && self.watches(key)
            && !self.postpones_ping(now, key);
        let pausing = self.manual.replica == Some(key) && self.nodes.me().is_primary();
        if due || pausing {
            self.ping(now, conn, Kind::Ping);
        } else if self.needs_meet_again(now, key) {
            self.ping(now, conn, Kind::Meet);
        }
    }

    /// Milliseconds between a replica's pings to its primary.
    fn primary_ping_ms(&self) -> u64 {
        let timeout = self.settings.node_timeout_ms;
        let pause = match self.sparse.is_disabled {
            true => PRIMARY_PING_MS,
            false => PRIMARY_PING_MS.max(timeout / PRIMARY_PINGS),
        };
        pause.min(timeout / 2)
    }

    /// Whether to repeat MEET. A node that answered our MEET but never connected to us may have failed to do so, and
    /// not know us. This applies only to nodes that we met recently: one that knew us and does not any more
    /// was told to forget us.
    fn needs_meet_again(&mut self, now: Now, key: NodeKey) -> bool {
        let handshake = self.settings.handshake_timeout_ms();
        let node = self.nodes.node_mut(key);
        let Some(since) = node
            .unmet_since
            .map(|since| now.mono_ms().saturating_sub(since))
        else {
            return false;
        };
        let met = now.mono_ms().saturating_sub(node.created);
        if met > MEET_RETRIES * handshake {
            node.unmet_since = None;
            return false;
        }
        if since <= handshake {
            return false;
        }
        node.unmet_since = Some(now.mono_ms());
        true
    }

    /// Whether a ping was unanswered, and no other packet came, for longer than the node timeout.
    fn is_silent(&self, now: Now, key: NodeKey) -> bool {
        let at = now.mono_ms();
        let node = self.nodes.node(key);
        let Some(ping) = node.ping_sent else {
            return false;
        };
        let heard = node.data_received.unwrap_or(0).max(ping.mono);
        let silent = at.saturating_sub(heard) > self.settings.node_timeout_ms;
        silent && !node.flags.any(Flags::FAIL.with(Flags::PFAIL))
    }
}
