//! The CLUSTER subcommands that change something. Errors are worded as in Redis.
//!
//! A change survives a crash once [`Cluster::durable`] has reached [`Cluster::version`]; the caller may delay the
//! reply until then. Subcommands that move slots need only [`Cluster::epoch_version`].

use super::bus::MessageFlags;
use super::marks::{Mark, MarkKind};
use super::node::{NodeId, NodeKey};
use super::slots::SlotSet;
use super::{Cluster, Decision, Offer};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::net::IpAddr;
use reprise_base::resp::command_error::CommandError;
use reprise_base::resp::error_text;
use reprise_base::{LogLevel, Now};
use reprise_value::slot::SLOTS;

/// The error reply of a refused subcommand, without the leading minus.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refused(pub Vec<u8>);

impl From<Refused> for CommandError {
    fn from(refused: Refused) -> CommandError {
        CommandError::text(refused.0)
    }
}

impl Refused {
    pub(super) fn new(text: &str) -> Refused {
        Refused(text.into())
    }

    /// An error that quotes the command's arguments.
    pub(super) fn quoting(pieces: &[&[u8]]) -> Refused {
        Refused(error_text(pieces))
    }
}

impl From<String> for Refused {
    fn from(text: String) -> Refused {
        Refused(text.into_bytes())
    }
}

type CommandResult = Result<(), Refused>;

fn changing_hands(slot: u16) -> Refused {
    format!("ERR Hash slot {slot} is changing hands by a migration. Try again when that has ended")
        .into()
}

impl Cluster {
    /// CLUSTER MEET. `address` is the IP address as sent by the client; the ports are parsed.
    pub fn meet(
        &mut self,
        now: Now,
        address: &[u8],
        port: i64,
        bus_port: Option<i64>,
    ) -> CommandResult {
        let bus = bus_port.unwrap_or(port.saturating_add(10_000));
        let valid = |port: i64| u16::try_from(port).ok().filter(|port| *port != 0);
        let ip = core::str::from_utf8(address).ok();
        let ip = ip.and_then(|ip| ip.parse::<IpAddr>().ok());
        let (Some(ip), Some(port_number), Some(bus)) = (ip, valid(port), valid(bus)) else {
            let port = port.to_string();
            return Err(Refused::quoting(&[
                b"ERR Invalid node address specified: ",
                address,
                b":",
                port.as_bytes(),
            ]));
        };
        let ip = ip.to_string();
        if !self.settings.allowed_peers.contains(&ip) {
            let text = format!("ERR Node address {ip} is not in cluster-allowed-peers");
            return Err(text.into());
        }
        let ports = (port_number, 0, bus);
        // A handshake that gossip has begun would neither send MEET nor admit a node without the password.
        let running = self.handshake_at(&ip, ports);
        if let Some(key) =
            running.filter(|key| self.has_password() && !self.nodes.node(*key).is_invited)
        {
            self.remove_node(key);
        }
        if let Some(key) = self.handshake(now, &ip, ports, true) {
            self.nodes.node_mut(key).is_invited = true;
        }
        self.settle(now);
        Ok(())
    }

    /// CLUSTER ADDSLOTS and ADDSLOTSRANGE: inclusive ranges. Redis gives them to a replica, too, but no other node
    /// believes that, and nobody would serve them.
    pub fn add_slots(&mut self, now: Now, ranges: &[(u16, u16)]) -> CommandResult {
        if self.is_replica() {
            return Err(Refused::new("ERR Please use ADDSLOTS only with masters."));
        }
        self.change_slots(now, ranges, true)
    }

    /// CLUSTER DELSLOTS and DELSLOTSRANGE: inclusive ranges.
    pub fn delete_slots(&mut self, now: Now, ranges: &[(u16, u16)]) -> CommandResult {
        self.change_slots(now, ranges, false)
    }

    fn change_slots(&mut self, now: Now, ranges: &[(u16, u16)], add: bool) -> CommandResult {
        let mut slots = BTreeSet::new();
        for (first, last) in ranges {
            if first > last {
                return Err(format!(
                    "ERR start slot number {first} is greater than end slot number {last}"
                )
                .into());
            }
            for slot in *first..=*last {
                match (self.nodes.slots.owner(slot).is_some(), add) {
                    (false, false) => {
                        return Err(format!("ERR Slot {slot} is already unassigned").into());
                    }
                    (true, true) => return Err(format!("ERR Slot {slot} is already busy").into()),
                    _ => {}
                }
                if slot >= SLOTS {
                    return Err(Refused::new("ERR Invalid or out of range slot"));
                }
                if !slots.insert(slot) {
                    return Err(format!("ERR Slot {slot} specified multiple times").into());
                }
            }
        }
        let me = self.nodes.my_key();
        let mut dropped = Vec::new();
        for slot in slots {
            self.moves.ledger.forget_slot(slot);
            self.moves.ledger.unmark(slot);
            self.nodes.slots.importing.remove(&slot);
            if !add {
                // If we get the slot next, its old owner may not know of that yet: handle it like an import.
                let from = self.nodes.slots.owner(slot).filter(|from| *from != me);
                match from {
                    Some(from) => self.note_import(now, slot, from),
                    None => drop(self.imported.remove(&slot)),
                }
                if self.in_my_shard(slot) {
                    dropped.push(slot);
                }
            }
            self.nodes.assign(slot, add.then_some(me));
        }
        self.drop_channels(dropped);
        self.save_now(now)
    }

    /// CLUSTER FLUSHSLOTS; `keys` is the number of keys in the database.
    pub fn flush_slots(&mut self, now: Now, keys: usize) -> CommandResult {
        if keys != 0 {
            return Err(Refused::new(
                "ERR DB must be empty to perform CLUSTER FLUSHSLOTS.",
            ));
        }
        let slots = self.nodes.me().slots.iter().collect();
        self.nodes.unassign_all(self.nodes.my_key());
        self.moves.ledger.clear();
        self.drop_channels(slots);
        self.save_now(now)
    }

    /// CLUSTER SETSLOT MIGRATING.
    pub fn set_slot_migrating(&mut self, now: Now, slot: u16, to: &[u8]) -> CommandResult {
        self.only_primaries_set_slots()?;
        if self.nodes.slots.owner(slot) != Some(self.nodes.my_key()) {
            return Err(format!("ERR I'm not the owner of hash slot {slot}").into());
        }
        let to = self.migration_peer(to)?;
        // Without the record we would serve the slot, although its target may do so, too.
        if self.offer_of(slot) != Offer::Open {
            return Err(changing_hands(slot));
        }
        // Without the record nothing would defend the slot against its last source.
        if self.contender(&SlotSet::from_iter([slot])).is_some() {
            return Err(changing_hands(slot));
        }
        self.imported.remove(&slot);
        self.moves.ledger.forget_slot(slot);
        self.nodes.slots.migrating.insert(slot, to);
        self.mark(slot, MarkKind::Migrating, to);
        if !self.advertises(slot) {
            // We have just got this slot, and our packets so far denied it. Redis 7.0 remembers that even after it has
            // imported the slot, and would give it to any claimant: claim it before it moves on.
            self.epoch_version = self.touch(true);
            self.defer(self.epoch_version, super::deferred::Deferred::Pong);
        }
        self.save_lazily(now)
    }

    /// CLUSTER SETSLOT IMPORTING.
    pub fn set_slot_importing(&mut self, now: Now, slot: u16, from: &[u8]) -> CommandResult {
        self.only_primaries_set_slots()?;
        if self.nodes.slots.owner(slot) == Some(self.nodes.my_key()) {
            return Err(format!("ERR I'm already the owner of hash slot {slot}").into());
        }
        let from = self.migration_peer(from)?;
        // Without the record we would not claim the slot, although its source gives it up.
        if self.moves.ledger.has_taken(slot) {
            return Err(changing_hands(slot));
        }
        self.moves.ledger.forget_slot(slot);
        self.nodes.slots.importing.insert(slot, from);
        self.mark(slot, MarkKind::Importing, from);
        self.save_lazily(now)
    }

    /// CLUSTER SETSLOT STABLE.
    pub fn set_slot_stable(&mut self, now: Now, slot: u16) -> CommandResult {
        self.only_primaries_set_slots()?;
        self.nodes.slots.importing.remove(&slot);
        self.nodes.slots.migrating.remove(&slot);
        self.moves.ledger.unmark(slot);
        self.save_lazily(now)
    }

    /// CLUSTER SETSLOT NODE; `keys` is the number of keys that this node has in the slot.
    pub fn set_slot_node(&mut self, now: Now, slot: u16, id: &[u8], keys: usize) -> CommandResult {
        self.only_primaries_set_slots()?;
        let new = self.known(id)?;
        let me = self.nodes.my_key();
        if self.nodes.node(new).is_replica() {
            return Err(Refused::new("ERR Target node is not a master"));
        }
        // (An operator may repeat the command.)
        if new != me {
            self.imported.remove(&slot);
        }
        let old = self.nodes.slots.owner(slot);
        let was_mine = old == Some(me);
        if was_mine && new != me && keys != 0 {
            return Err(format!(
                "ERR Can't assign hashslot {slot} to a different node while I still hold keys for this hash slot."
            )
            .into());
        }
        if (new == me) != self.moves.ledger.has_taken(slot) {
            self.moves.ledger.forget_slot(slot);
        }
        if keys == 0 {
            self.nodes.slots.migrating.remove(&slot);
        }
        // A source keeps its mark when the slot goes, and a target when it comes.
        let is_migrating = |mark: &Mark| mark.step == MarkKind::Migrating;
        if !self.is_open(slot)
            && self.moves.ledger.mark_of(slot).map(is_migrating) == Some(new == me)
        {
            self.moves.ledger.unmark(slot);
        }
        if was_mine && new != me {
            self.drop_channels(alloc::vec![slot]);
        }
        self.nodes.assign(slot, Some(new));
        if was_mine && new != me {
            self.handovers.add(slot, new, now.mono_ms());
        }
        // A primary that gives its last slot away follows the new owner at once. It cannot wait for the new owner's
        // packets: when they arrive it has no slot left to lose, and so no reason to change.
        if was_mine && new != me && self.nodes.me().slots.is_empty() && self.may_migrate() {
            let text = format!(
                "Configuration change detected. Reconfiguring myself as a replica of {}",
                self.nodes.node(new).id
            );
            self.log(LogLevel::Warning, text);
            self.set_primary(new);
            self.emptied_ms = Some(now.mono_ms());
        }
        // Without an import an operator takes a slot by CLUSTER BUMPEPOCH first. Its owner may be taking an epoch, too.
        let outbid =
            old.filter(|old| self.nodes.node(*old).config_epoch < self.nodes.me().config_epoch);
        let source = (new == me).then(|| self.nodes.slots.importing.remove(&slot).or(outbid));
        if let Some(source) = source.flatten() {
            self.note_import(now, slot, source);
            self.mark(slot, MarkKind::Imported, source);
            if self.bump_epoch() {
                self.log(
                    LogLevel::Warning,
                    format!("configEpoch updated after importing slot {slot}"),
                );
            }
            // Announce the slot as soon as a crash cannot undo this.
            let version = self.touch(true);
            self.defer(version, super::deferred::Deferred::Pong);
            if self.has_foreign_primaries() {
                // The operator tells them next, and our packets must not deny the slot after that.
                self.epoch_version = version;
            }
        }
        self.save_lazily(now)
    }

    /// Whether some primary may be a Redis or Valkey.
    fn has_foreign_primaries(&self) -> bool {
        (self.nodes.iter())
            .any(|(_, node)| node.is_primary() && !node.has_said(MessageFlags::REPRISE))
    }

    /// Whether to ignore CLUSTER SETSLOT NODE on a replica. redis-cli sends it to all nodes that were primaries when
    /// it started, even if one has become a replica since its last slot was moved away. Each such command extends the
    /// time in which more are ignored.
    pub fn ignores_setslot_node(&mut self, now: Now) -> bool {
        const MORE_MS: u64 = 60_000;
        let at = now.mono_ms();
        let last = self.emptied_ms.filter(|_| self.is_replica());
        self.emptied_ms = last
            .filter(|last| at.saturating_sub(*last) < MORE_MS)
            .map(|_| at);
        self.emptied_ms.is_some()
    }

    /// CLUSTER BUMPEPOCH: whether the epoch changed, and the epoch.
    pub fn bump_config_epoch(&mut self, now: Now) -> (bool, u64) {
        let bumped = self.bump_epoch();
        self.settle(now);
        (bumped, self.nodes.me().config_epoch)
    }

    /// CLUSTER SET-CONFIG-EPOCH.
    pub fn set_config_epoch(&mut self, now: Now, epoch: i64) -> CommandResult {
        let Ok(wanted) = u64::try_from(epoch) else {
            return Err(format!("ERR Invalid config epoch specified: {epoch}").into());
        };
        if self.nodes.len() > 1 {
            return Err(Refused::new(
                "ERR The user can assign a config epoch only when the node does not know any other node.",
            ));
        }
        if self.nodes.me().config_epoch != 0 {
            return Err(Refused::new("ERR Node config epoch is already non-zero"));
        }
        self.nodes.me_mut().config_epoch = wanted;
        self.current_epoch = self.current_epoch.max(wanted);
        self.log(
            LogLevel::Warning,
            format!("configEpoch set to {wanted} via CLUSTER SET-CONFIG-EPOCH"),
        );
        self.save_now(now)
    }

    /// CLUSTER SAVECONFIG: returns the version that is being saved. Reply when [`Cluster::durable`] reaches it, or
    /// with `ERR error saving the cluster node config: …` at [`Decision::SaveFailed`].
    pub fn save_config(&mut self, now: Now) -> u64 {
        let version = self.touch(true);
        self.settle(now);
        version
    }

    /// CLUSTER FORGET. Succeeds, too, if another node has just told us to forget that node: `redis-cli --cluster
    /// del-node` sends the command to all nodes, while they also tell each other.
    pub fn forget_node(&mut self, now: Now, id: &[u8]) -> CommandResult {
        if self.has_forgotten(now, id) {
            return Ok(());
        }
        let key = self.known(id)?;
        if key == self.nodes.my_key() {
            return Err(Refused::new(
                "ERR I tried hard but I can't forget myself...",
            ));
        }
        if self.is_replica() && self.nodes.me().primary == Some(key) {
            return Err(Refused::new("ERR Can't forget my master!"));
        }
        self.forget(now, key);
        self.save_now(now)
    }

    /// CLUSTER REPLICATE; `keys` is the number of keys in the database.
    pub fn replicate(&mut self, now: Now, id: &[u8], keys: usize) -> CommandResult {
        let key = self.known(id)?;
        if key == self.nodes.my_key() {
            return Err(Refused::new("ERR Can't replicate myself"));
        }
        if self.nodes.node(key).is_replica() {
            return Err(Refused::new(
                "ERR I can only replicate a master, not a replica.",
            ));
        }
        let me = self.nodes.me();
        if !me.slots.is_empty() || (me.is_primary() && keys != 0) {
            return Err(Refused::new(
                "ERR To set a master the node must be empty and without assigned slots.",
            ));
        }
        self.move_to_shard_of(key);
        // The shard sends its messages only to replicas that it knows.
        let version = self.touch(true);
        self.defer(version, super::deferred::Deferred::Pong);
        self.save_now(now)
    }

    /// CLUSTER REPLICATE NO ONE: a replica becomes an empty primary in a shard of its own, and stays in the cluster.
    pub fn replicate_no_one(&mut self, now: Now) -> CommandResult {
        if !self.is_replica() {
            return Ok(());
        }
        let text = "Stopping replication to become an empty master (user request).";
        self.log(LogLevel::Warning, text.into());
        self.drop_channels(self.shard_slots().iter().collect());
        self.leave_shard();
        self.become_empty_primary();
        self.reset_manual();
        self.election.reset();
        self.moves.ledger.clear();
        let version = self.touch(true);
        self.defer(version, super::deferred::Deferred::Pong);
        self.save_now(now)
    }

    /// Ends replication and deletes the data. We succeed nobody.
    fn become_empty_primary(&mut self) {
        self.nodes.make_primary(self.nodes.my_key());
        self.nodes.me_mut().former_primary = None;
        self.replication_target = None;
        self.decide(Decision::Promote);
        self.decide(Decision::FlushAll);
    }

    /// CLUSTER FAILOVER, optionally with FORCE or TAKEOVER.
    pub fn failover(&mut self, now: Now, force: bool, takeover: bool) -> CommandResult {
        let me = self.nodes.me();
        if me.is_primary() {
            return Err(Refused::new(
                "ERR You should send CLUSTER FAILOVER to a replica",
            ));
        }
        let Some(primary) = me.primary.and_then(|key| self.nodes.get(key)) else {
            return Err(Refused::new(
                "ERR I'm a replica but my master is unknown to me",
            ));
        };
        if !force && !takeover && (primary.failed() || primary.link.is_none()) {
            return Err(Refused::new(
                "ERR Master is down or failed, please use CLUSTER FAILOVER FORCE",
            ));
        }
        if !force && !takeover && self.view.offset == super::View::INCOMPLETE_OFFSET {
            return Err(Refused::new(
                "ERR This replica is incomplete: see INFO replication, or use CLUSTER FAILOVER FORCE",
            ));
        }
        if self.group.is_active() {
            self.order_to_lead(now, !takeover);
        } else if takeover {
            self.log(
                LogLevel::Warning,
                "Taking over the master (user request).".into(),
            );
            self.reset_manual();
            // Also if our old epoch is still the highest: the primary may have the same.
            self.take_unvoted_epoch();
            self.replace_primary(now);
        } else {
            self.begin_manual(now, force);
        }
        self.settle(now);
        Ok(())
    }

    /// CLUSTER RESET; `keys` is the number of keys in the database.
    pub fn reset(&mut self, now: Now, hard: bool, keys: usize) -> CommandResult {
        if self.nodes.me().is_primary() && keys != 0 {
            return Err(Refused::new(
                "ERR CLUSTER RESET can't be called with master nodes containing keys",
            ));
        }
        self.drop_channels(self.shard_slots().iter().collect());
        if self.is_replica() || self.promotion_pending() || hard || self.group.is_active() {
            self.leave_shard();
        }
        // (Until its promotion is durable, a new primary still replicates the old one.)
        if self.is_replica() || self.promotion_pending() {
            self.become_empty_primary();
        }
        self.reset_manual();
        self.election.reset();
        self.deferred.clear();
        self.nodes.slots.migrating.clear();
        self.nodes.slots.importing.clear();
        self.imported.clear();
        self.completed_imports = SlotSet::new();
        self.handovers.clear();
        self.forgotten = Default::default();
        self.moves.ledger.clear();
        self.nodes.assign_range(0..SLOTS, None);
        for key in self.nodes.keys() {
            self.remove_node(key);
        }
        // Close all other links, too: their peers know us as we were before the reset.
        let conns: Vec<_> = self.links.keys().copied().collect();
        conns.into_iter().for_each(|conn| self.close(conn));
        // Do not announce our old state any more, nor the new one before it is durable.
        self.advertised = None;
        self.saving = None;
        if hard {
            self.change_name();
        }
        self.save_now(now)
    }

    fn change_name(&mut self) {
        self.current_epoch = 0;
        self.last_vote_epoch = 0;
        self.nodes.me_mut().config_epoch = 0;
        self.log(
            LogLevel::Warning,
            "configEpoch set to 0 via CLUSTER RESET HARD".into(),
        );
        let id = NodeId::draw(&mut self.rng);
        self.nodes.rename(self.nodes.my_key(), id);
        self.log(LogLevel::Notice, format!("Node hard reset, now I'm {id}"));
    }

    /// After loading the data: takes slots that have keys but no owner, and marks those of other nodes as importing,
    /// so that redis-cli can repair them.
    pub fn reconcile(&mut self, now: Now, slots_with_keys: &[u16]) {
        if self.is_replica() {
            return;
        }
        let me = self.nodes.my_key();
        for slot in slots_with_keys.iter().copied() {
            match self.nodes.slots.owner(slot) {
                // (The ledger says what becomes of these keys.)
                _ if self.moves.ledger.of_slot(slot).is_some() => continue,
                Some(owner) if owner == me || self.nodes.slots.importing.contains_key(&slot) => {
                    continue;
                }
                None if self.nodes.slots.importing.contains_key(&slot) => continue,
                None => {
                    let text = format!(
                        "I have keys for unassigned slot {slot}. Taking responsibility for it."
                    );
                    self.log(LogLevel::Warning, text);
                    self.nodes.assign(slot, Some(me));
                }
                Some(owner) => {
                    let text = format!(
                        "I have keys for slot {slot}, but the slot is assigned to another node. Setting it to importing state."
                    );
                    self.log(LogLevel::Warning, text);
                    self.nodes.slots.importing.insert(slot, owner);
                }
            }
            self.touch(true);
        }
        self.todo.update_state = true;
        self.settle(now);
    }

    fn only_primaries_set_slots(&self) -> CommandResult {
        if self.is_replica() {
            return Err(Refused::new("ERR Please use SETSLOT only with masters."));
        }
        Ok(())
    }

    /// The other node of a slot's migration.
    fn migration_peer(&self, id: &[u8]) -> Result<NodeKey, Refused> {
        let Some(key) = self.nodes.find_text(id) else {
            return Err(Refused::quoting(&[b"ERR I don't know about node ", id]));
        };
        if self.nodes.node(key).is_replica() {
            return Err(Refused::new("ERR Target node is not a master"));
        }
        Ok(key)
    }

    fn in_my_shard(&self, slot: u16) -> bool {
        let owner = self.nodes.slots.owner(slot);
        owner.is_some() && owner == self.nodes.primary_of(self.nodes.my_key())
    }

    pub(super) fn drop_channels(&mut self, slots: Vec<u16>) {
        if !slots.is_empty() {
            self.decide(Decision::DropShardChannels { slots });
        }
    }

    /// Saves lazily: the many SETSLOT commands of a reshard are saved together, ten times a second.
    fn save_lazily(&mut self, now: Now) -> CommandResult {
        self.todo.update_state = true;
        self.touch(false);
        self.settle(now);
        Ok(())
    }

    fn save_now(&mut self, now: Now) -> CommandResult {
        self.todo.update_state = true;
        self.touch(true);
        self.settle(now);
        Ok(())
    }
}
