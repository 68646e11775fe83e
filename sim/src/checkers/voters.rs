//! C14: a node votes only in the epoch in which it was asked, for a claim that is as new as any it knows, and, without an
//! operator's order, against a primary that it knows to have failed.
//!
//! A voter decides at some time between the request and its vote. So a vote is wrong only if each of its views in that time forbids it.

use super::{Invariant, Violation};
use crate::bus::{Packet, REQUEST, VOTE};
use crate::probe::{ClusterProbe, MemberProbe};
use crate::scenario::name;
use crate::time::Micros;
use std::collections::BTreeMap;

/// What a voter knows: its view, and the members in it.
pub(crate) type Knowledge<'a> = (&'a ClusterProbe, &'a [MemberProbe]);

/// The ledger of requests for votes.
#[derive(Debug)]
pub(crate) struct Voters {
    /// By voter, candidate and epoch.
    requests: BTreeMap<(u16, u16, u64), Request>,
    /// Then a view may name an owner that has given a slot away, and whose epoch says nothing about it.
    slots_move: bool,
}

#[derive(Debug)]
struct Request {
    packet: Packet,
    /// Why the voter must refuse, if it has had this reason all the time.
    objection: Option<&'static str>,
}

impl Voters {
    /// For a cluster whose slots move between shards, or do not.
    pub(crate) fn new(slots_move: bool) -> Voters {
        Voters {
            requests: BTreeMap::new(),
            slots_move,
        }
    }

    /// Checks a packet that a node has sent to a peer. `known`: what the peer knows, if it runs.
    pub(crate) fn on_packet(
        &mut self,
        [node, peer]: [u16; 2],
        at: Micros,
        packet: &Packet,
        known: Option<Knowledge<'_>>,
    ) -> Option<Violation> {
        let epoch = packet.current_epoch;
        if packet.kind == REQUEST && !packet.is_trial {
            let objection = known.and_then(|known| objection(known, self.slots_move, node, packet));
            let packet = packet.clone();
            self.requests
                .insert((peer, node, epoch), Request { packet, objection });
        }
        if packet.kind != VOTE || packet.is_trial {
            return None;
        }
        let why = match self.requests.get(&(node, peer, epoch)) {
            Some(request) => request.objection?,
            None => "it was not asked in that epoch",
        };
        let text = format!("n{node} votes for n{peer} in epoch {epoch}, although {why}");
        Some(Violation::new(Invariant::FairVote, at, text))
    }

    /// What a node knows has changed.
    pub(crate) fn on_view(&mut self, node: u16, known: Knowledge<'_>) {
        let own = self.requests.range_mut((node, 0, 0)..(node + 1, 0, 0));
        for ((_, candidate, _), request) in own.filter(|(_, request)| request.objection.is_some()) {
            // (Between two reasons there may have been none, in the middle of a turn.)
            let now = objection(known, self.slots_move, *candidate, &request.packet);
            request.objection = request.objection.filter(|before| Some(*before) == now);
        }
    }
}

fn objection(
    (view, members): Knowledge<'_>,
    slots_move: bool,
    candidate: u16,
    request: &Packet,
) -> Option<&'static str> {
    let member = |id: &str| members.iter().find(|member| member.id == id);
    // (An owner with slots outside the request may have its epoch from an election for those, in another shard. Its old
    // slots can stay in a view for a while.)
    let has_other_slots = |owner: &str| {
        let mut own = view.slots.iter().filter(|(.., one)| one == owner);
        own.any(|(first, last, _)| (*first..=*last).any(|slot| !request.claims(slot)))
    };
    // (The candidate itself may have won already: a late vote for it changes nothing.)
    let is_newer = |(first, last, owner): &(u16, u16, String)| {
        *owner != name(candidate)
            && member(owner).is_some_and(|owner| owner.config_epoch > request.config_epoch)
            && (*first..=*last).any(|slot| request.claims(slot))
            && !has_other_slots(owner)
    };
    if !slots_move && view.slots.iter().any(is_newer) {
        return Some("it knows a newer owner of these slots");
    }
    let primary = member(member(&name(candidate))?.follows.as_ref()?)?;
    // (The voter may hear whom the candidate follows in the same turn as its request, and then hear of another primary.)
    let has_failed = |(first, last, owner): &(u16, u16, String)| {
        member(owner).is_some_and(|owner| owner.failed)
            && (*first..=*last).any(|slot| request.claims(slot))
    };
    let works = !primary.failed && !view.slots.iter().any(has_failed);
    // (Replicas, where they vote, go by the silence of their primary.)
    (view.primary && works && !request.is_forced).then_some("it sees their owner work")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// n1's view, in which n3 follows n0, the owner of the first ten slots.
    fn view(config_epoch: u64, failed: bool) -> (ClusterProbe, Vec<MemberProbe>) {
        let probe = ClusterProbe {
            primary: true,
            slots: vec![(0, 9, name(0))],
            ..ClusterProbe::default()
        };
        let owner = MemberProbe {
            id: name(0),
            config_epoch,
            failed,
            ..MemberProbe::default()
        };
        let replica = MemberProbe {
            id: name(3),
            follows: Some(name(0)),
            ..MemberProbe::default()
        };
        (probe, vec![owner, replica])
    }

    /// Whether n1 may vote in an epoch after these views, when n3 has asked in epoch 7 with a claim of epoch 2.
    fn may_vote(views: &[(u64, bool)], is_forced: bool, current_epoch: u64) -> bool {
        let mut voters = Voters::new(false);
        let request = Packet {
            kind: REQUEST,
            current_epoch: 7,
            config_epoch: 2,
            is_forced,
            slots: vec![0xff, 0b11],
            ..Packet::default()
        };
        let (probe, members) = view(views[0].0, views[0].1);
        voters.on_packet([3, 1], 0, &request, Some((&probe, &members)));
        for (probe, members) in views.iter().map(|(epoch, failed)| view(*epoch, *failed)) {
            voters.on_view(1, (&probe, &members));
        }
        let vote = Packet {
            kind: VOTE,
            current_epoch,
            ..Packet::default()
        };
        voters.on_packet([1, 3], 0, &vote, None).is_none()
    }

    #[test]
    fn a_vote_needs_a_request_a_current_claim_and_a_failure_or_an_order() {
        assert!(may_vote(&[(2, true)], false, 7));
        assert!(!may_vote(&[(2, true)], false, 8));
        assert!(!may_vote(&[(3, true)], true, 7));
        assert!(!may_vote(&[(2, false)], false, 7));
        assert!(may_vote(&[(2, false)], true, 7));
    }

    #[test]
    fn an_owner_that_was_elected_in_another_shard_is_no_objection() {
        let request = Packet {
            config_epoch: 2,
            slots: vec![0xff, 0b11],
            ..Packet::default()
        };
        let (mut probe, members) = view(3, true);
        assert!(objection((&probe, &members), false, 3, &request).is_some());
        probe.slots.push((20, 29, name(0)));
        assert!(objection((&probe, &members), false, 3, &request).is_none());
    }

    #[test]
    fn a_failed_owner_is_enough_if_the_candidate_seems_to_follow_another_primary() {
        let request = Packet {
            config_epoch: 2,
            slots: vec![0xff, 0b11],
            ..Packet::default()
        };
        for failed in [true, false] {
            let (probe, mut members) = view(2, failed);
            members[1].follows = Some(name(2));
            members.push(MemberProbe {
                id: name(2),
                ..MemberProbe::default()
            });
            let objection = objection((&probe, &members), false, 3, &request);
            assert_eq!(objection.is_none(), failed);
        }
    }

    #[test]
    fn one_view_between_request_and_vote_is_enough() {
        assert!(may_vote(&[(2, false), (2, true), (3, true)], false, 7));
        assert!(!may_vote(&[(3, false), (3, true)], false, 7));
        // The node may have heard of the failure, voted, and heard of the winner in one turn.
        assert!(may_vote(&[(2, false), (3, true)], false, 7));
    }
}
