//! Replica migration: spare replicas move to primaries that have none left.

use super::Cluster;
use super::bus::Kind;
use super::cron::Shards;
use super::node::{Flags, NodeKey};
use super::state::State;
use reprise_base::{LogLevel, Now};

/// Milliseconds for which a primary must have been without replicas: after a failover its replicas need a moment to
/// announce whom they follow.
const DELAY_MS: u64 = 5000;

/// Milliseconds for which a pong shows that its sender is alive: until the next run of the periodic work, or the one
/// after it.
const FRESH_MS: u64 = 200;

impl Cluster {
    /// Whether we may go to another shard without an order. Not as a member of a group, which may need us for its majority.
    pub(super) fn may_migrate(&self) -> bool {
        self.settings.allow_replica_migration && !self.group.is_active()
    }

    /// Follows an orphaned primary if we are the chosen replica: the one with the smallest name among the replicas of
    /// the primaries with the most working replicas.
    pub(super) fn migrate_to_orphan(&mut self, now: Now, shards: Shards) {
        let candidates = shards.orphans > 0 && shards.most >= 2 && shards.mine == shards.most;
        if !candidates || !self.may_migrate() || self.health.state() != State::Ok {
            return;
        }
        let me = self.nodes.my_key();
        let Some(primary) = self.nodes.me().primary.and_then(|key| self.nodes.get(key)) else {
            return;
        };
        let bad = Flags::FAIL.with(Flags::PFAIL);
        let working = primary
            .replicas
            .iter()
            .filter(|key| self.nodes.get(**key).is_some_and(|n| !n.flags.any(bad)));
        if working.count() <= self.settings.migration_barrier {
            return;
        }
        let mut chosen = me;
        let mut target: Option<NodeKey> = None;
        for key in self.nodes.keys() {
            let working = self.working_replicas(key);
            let orphan = self.is_orphan(key, working);
            let node = self.nodes.node_mut(key);
            node.orphaned_since = orphan.then(|| node.orphaned_since.unwrap_or(now.mono_ms()));
            if orphan && target.is_none() && !node.slots.is_empty() {
                target = Some(key);
            }
            if node.is_primary() && working == shards.most {
                for replica in &self.nodes.node(key).replicas {
                    if self.nodes.node(*replica).id < self.nodes.node(chosen).id {
                        chosen = *replica;
                    }
                }
            }
        }
        let Some(target) = target.filter(|_| chosen == me) else {
            return;
        };
        let node = self.nodes.node(target);
        let since = node.orphaned_since.unwrap_or(now.mono_ms());
        let id = node.id;
        if now.mono_ms().saturating_sub(since) > DELAY_MS && self.shard_answers(now) {
            let text = alloc::format!("Migrating to orphaned master {id}");
            self.log(LogLevel::Warning, text);
            self.move_to_shard_of(target);
        }
    }

    /// Whether our primary, and as many of its other replicas as the barrier demands, have just answered; pings them
    /// again. A dead node is suspected only after the node timeout, and by then its shard may need us.
    fn shard_answers(&mut self, now: Now) -> bool {
        let me = self.nodes.my_key();
        let Some(primary) = self.nodes.me().primary else {
            return false;
        };
        let mut siblings = self.nodes.node(primary).replicas.clone();
        siblings.retain(|key| *key != me);
        let needed = self.settings.migration_barrier;
        let mut answers = |key: NodeKey| {
            let node = self.nodes.node(key);
            let fresh = (node.pong_received)
                .is_some_and(|pong| now.mono_ms().saturating_sub(pong.mono) <= FRESH_MS);
            if let Some(conn) = node.link.filter(|_| node.ping_sent.is_none()) {
                self.ping(now, conn, Kind::Ping);
            }
            fresh
        };
        let staying = siblings.into_iter().filter(|key| answers(*key)).count();
        answers(primary) && staying >= needed
    }

    fn is_orphan(&self, key: NodeKey, working: usize) -> bool {
        let node = self.nodes.node(key);
        node.is_primary() && !node.failed() && working == 0 && node.flags.any(Flags::MIGRATE_TO)
    }
}
