//! A member whose group is a shard of a cluster: `group-shards`.
//!
//! The cluster says which nodes belong to the shard, and its primaries are the shard's [witnesses](super::witnesses). The
//! group says which of the nodes leads, and the cluster gives that one the slots.
//!
//! Only members that are in step are in the roster. While their number is even, a *panel* of primaries has one more vote. So
//! a write is on both disks of a shard of two, until a majority of the panel has recorded that one of them is out of step.

use super::member::Member;
use super::seating::Attendance;
use super::seats::{Seat, Seats};
use super::stamp::{Id, Roster, Stamp};
use super::status::Status;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::Now;
use reprise_config::{Endpoint, MAX_GROUP_MEMBERS};

/// A node's shard, as its map of the cluster has it. Nodes are named as by [`Endpoint::of_node`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shard {
    /// This node.
    pub me: Endpoint,
    /// The shard's primary, which may be this node; `None` if it is not known.
    pub primary: Option<Endpoint>,
    /// The nodes of the shard that have `group-shards` or may have it, this one among them, and where replicas reach each.
    pub nodes: BTreeMap<Endpoint, (String, u16)>,
    /// Other nodes are in the shard, too.
    pub has_outsiders: bool,
    /// The witnesses that the shard should have.
    pub witnesses: Vec<Endpoint>,
    /// This node's data is known to be the shard's, and not that of one which it has left.
    pub has_shard_data: bool,
    /// If this node has lost its group's data: a node that may have it, although it is not among `nodes`.
    pub possible_member: Option<Endpoint>,
    /// This node may take over by itself.
    pub may_take_over: bool,
    /// An operator has told this node to take over.
    pub is_ordered: bool,
}

/// What the cluster has to know of its node's group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShardRole {
    /// The group of this node's data.
    pub group: Option<u64>,
    /// The addresses of the group's seats.
    pub seats: Vec<Endpoint>,
    /// The group's leader. That is this node only while it has a lease.
    pub leader: Option<Endpoint>,
}

impl Shard {
    pub(super) fn is_primary(&self) -> bool {
        self.primary.as_ref() == Some(&self.me)
    }

    /// Whether the primary has no `group-shards`, so that this node follows it as any replica does.
    pub(super) fn follows_outsider(&self) -> bool {
        (self.primary.as_ref()).is_some_and(|primary| !self.nodes.contains_key(primary))
    }
}

impl Member {
    /// Whether our data may be that of a shard which we have left. Then we vote, but do not lead.
    pub(crate) fn has_left_shard(&self) -> bool {
        self.voter.stamp().is_some() && self.shard.as_ref().is_some_and(|s| !s.has_shard_data)
    }

    /// Why the cluster keeps us from standing.
    pub(crate) fn reason_not_to_stand(&self) -> Option<&'static str> {
        self.shard.as_ref()?;
        // Our own marks may be on no other node, which then cannot be elected.
        let has_led_last = self.voter.position().term.leader == self.voter.name();
        if self.has_left_shard() {
            Some("this node's data may be that of another shard")
        } else if self.is_passive() && !has_led_last && !self.is_needed_as_stand_in() {
            Some("this node has cluster-replica-no-failover, and waits for CLUSTER FAILOVER")
        } else {
            None
        }
    }

    /// Whether we are a replica with `cluster-replica-no-failover`, and have no order to take over.
    pub(crate) fn is_passive(&self) -> bool {
        (self.shard.as_ref()).is_some_and(|s| !(s.is_primary() || s.may_take_over || s.is_ordered))
    }

    /// Whether there is no leader, and a node that may take over lacks some of our data. It gets that only if we lead.
    fn is_needed_as_stand_in(&self) -> bool {
        let is_behind = |status: &Status| {
            !(status.is_passive || status.is_stopping)
                && self.voter.is_kin(&status.ballot)
                && status.ballot.position() < self.voter.position()
        };
        let nodes = self.shard.iter().flat_map(|shard| shard.nodes.keys());
        self.other_leader().is_none()
            && (nodes.filter_map(|node| self.status_at(node))).any(is_behind)
    }

    /// Whether our data is of no use any more: we have been reset, or the shard that we are in now has a leader.
    pub(crate) fn has_to_give_up_data(&self) -> bool {
        let is_reset = self.shard.as_ref().is_some_and(Shard::is_primary);
        let primary = self.shard.as_ref().and_then(|shard| shard.primary.as_ref());
        let leader = primary.and_then(|primary| self.status_at(primary));
        let stamp = leader
            .filter(|s| s.leads())
            .and_then(|s| s.ballot.stamp.as_ref());
        self.has_left_shard()
            && (is_reset || stamp.is_some_and(|stamp| !self.voter.may_take(stamp)))
    }

    fn status_at(&self, address: &Endpoint) -> Option<&Status> {
        self.peers.get(self.peers.at(address)?)
    }

    /// A primary founds its shard's group alone, when all other nodes have said that no data would be lost by that.
    pub(crate) fn shard_founder(&self, shard: &Shard) -> Result<Seat, String> {
        if !shard.is_primary() {
            return Err("this node is empty, and waits for the leader of its shard".into());
        }
        if !self.local.may_found {
            return Err("its replicas need group-shards first".into());
        }
        if let Some(node) = &shard.possible_member {
            return Err(format!(
                "this node has lost the data of its group, and {node} may have it. If that is gone for good, use CLUSTER FORGET"
            ));
        }
        for node in shard.nodes.keys().filter(|node| **node != shard.me) {
            let Some(status) = self.status_at(node) else {
                return Err(format!(
                    "founding needs all nodes of the shard, and {node} does not answer. If it is gone for good, use CLUSTER FORGET"
                ));
            };
            let seats = status.ballot.stamp.as_ref().map(|stamp| &stamp.seats);
            let is_ours = seats.is_some_and(|seats| seats.index_of(&shard.me).is_some());
            let has_data = status.applicant.is_some_and(|a| a.has_data);
            if is_ours || has_data && self.local.facts.is_blank {
                return Err(format!(
                    "{node} has data of the shard that this node lacks. If that node is not elected, see GROUP RECOVER or GROUP JOIN there"
                ));
            }
        }
        Ok(Seat {
            holder: Some(self.voter.name()),
            ..Seat::vacant(shard.me.clone())
        })
    }

    pub(crate) fn shard_role(&self, now: Now) -> ShardRole {
        let seats = self.seats().into_iter().flat_map(|seats| &seats.all);
        let leader = match self.leadership {
            Some(_) => (self.serves_for_us(now) > 0).then(|| self.voter.name()),
            None => (self.other_leader())
                .filter(|status| self.voter.is_kin(&status.ballot))
                .map(Status::member),
        };
        ShardRole {
            group: self.voter.stamp().map(|stamp| stamp.group.0),
            seats: seats.map(|seat| seat.address.clone()).collect(),
            leader: leader.and_then(|id| self.address_of(id)).cloned(),
        }
    }
}

impl Attendance<'_> {
    /// The roster after that of this stamp, and the seats for it.
    pub(crate) fn plan_shard(&self, shard: &Shard, stamp: &Stamp, seats: &mut Seats) -> Roster {
        let current = &stamp.roster;
        // A leader that is not the primary yet may know the shard less well than its data does.
        let is_wanted = |seat: &Seat| {
            !shard.is_primary()
                || shard.nodes.contains_key(&seat.address)
                || shard.nodes.len() > 1 && shard.witnesses.contains(&seat.address)
        };
        // Whoever counts until the change has ended must be found until then.
        (seats.all).retain(|s| is_wanted(s) || s.holder.is_some_and(|id| current.contains(id)));
        if shard.is_primary() {
            add_seats(seats, shard);
        }
        self.update_seats(seats);
        let holders = |is_witness: bool| {
            let seats = seats.all.iter().filter(|seat| is_wanted(seat));
            let seats = seats.filter(move |seat| seat.address.is_witness() == is_witness);
            let holders = seats.filter_map(|seat| seat.holder);
            holders.filter(|id| current.contains(*id) || (self.is_ready)(*id))
        };
        let mut panel: Vec<Id> = holders(true).collect();
        let (mut members, behind): (Vec<Id>, Vec<Id>) =
            holders(false).partition(|id| (self.is_in_step)(*id));
        if !members.contains(&self.leader) {
            members.push(self.leader);
        }
        if members.len() % 2 == 1 {
            return Roster::majority(members);
        }
        if panel.is_empty() {
            // A member that is away may return, and then make a majority.
            members.extend(behind.iter().find(|id| current.contains(**id)));
            return Roster::majority(members);
        }
        panel.push(self.leader);
        Roster::with_panel(members, panel)
    }
}

fn add_seats(seats: &mut Seats, shard: &Shard) {
    let witnesses = shard.witnesses.iter().filter(|_| shard.nodes.len() > 1);
    for address in shard.nodes.keys().chain(witnesses) {
        let is_alike = |seat: &&Seat| seat.address.is_witness() == address.is_witness();
        let has_room = seats.all.iter().filter(is_alike).count() < MAX_GROUP_MEMBERS;
        if has_room && seats.index_of(address).is_none() {
            seats.all.push(Seat::vacant(address.clone()));
        }
    }
}
