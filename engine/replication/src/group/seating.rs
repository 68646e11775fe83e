//! Which seats and which roster a leader wants, given who answers where and who keeps up.

use super::peers::Peers;
use super::seats::{Seat, Seats};
use super::stamp::{Id, Roster};
use alloc::vec::Vec;
use reprise_config::{Endpoint, MAX_GROUP_MEMBERS};

/// What a leader knows of the others.
pub(crate) struct Attendance<'a> {
    pub leader: Id,
    pub peers: &'a Peers,
    /// Whether a server follows us and has caught up, so that it may become a member.
    pub is_ready: &'a dyn Fn(Id) -> bool,
    /// Whether commits need not wait for a member.
    pub is_in_step: &'a dyn Fn(Id) -> bool,
}

impl Attendance<'_> {
    fn is_present(&self, member: Id) -> bool {
        member == self.leader || self.peers.get(member).is_some()
    }

    /// A seat follows its holder to another address. One whose holder is gone goes to the server at its address.
    pub(crate) fn update_seats(&self, seats: &mut Seats) {
        for index in 0..seats.all.len() {
            let seat = &seats.all[index];
            let (old, there) = (seat.address.clone(), self.peers.at(&seat.address));
            if let Some(holder) = seat.holder.filter(|holder| self.is_present(*holder)) {
                let Some(new) = self.peers.address_of(holder, Some(&old)) else {
                    continue;
                };
                if let Some(other) = seats.index_of(new) {
                    seats.all[other].address = old;
                }
                seats.all[index].address = new.clone();
            } else if let Some(server) =
                there.filter(|id| seats.of(*id).is_none() && (self.is_ready)(*id))
            {
                let is_witness = self.peers.get(server).is_some_and(|s| s.ballot.is_witness);
                (seats.all[index].holder, seats.all[index].is_witness) = (Some(server), is_witness);
            }
        }
    }

    /// The roster for these seats, after `current`; `None` if no holder would have data.
    ///
    /// A witness holds no writes, so it only helps to agree on who does: if those in step are no majority without it, the
    /// others leave the roster until they have caught up. Witnesses are in it only as long as they are a minority.
    pub(crate) fn roster(&self, seats: &Seats, current: &Roster) -> Option<Roster> {
        let counts = |id: &Id| current.contains(*id) || (self.is_ready)(*id);
        let holders = seats.all.iter().filter_map(|seat| seat.holder);
        let (mut witnesses, mut members): (Vec<Id>, Vec<Id>) =
            holders.filter(counts).partition(|id| seats.is_witness(*id));
        let has_data = |id| !seats.is_witness(id) && (self.is_in_step)(id);
        if !current.has_quorum(has_data) && current.has_quorum(self.is_in_step) {
            members.retain(|id| (self.is_in_step)(*id));
        }
        witnesses.truncate(members.len().checked_sub(1)?);
        members.append(&mut witnesses);
        Some(Roster::majority(members))
    }
}

/// Resets the seats for a new generation: one vacant seat for each of these addresses, and the one of this member.
pub(crate) fn reset(seats: &mut Seats, addresses: &[Endpoint], (member, own): (Id, &Endpoint)) {
    let others = addresses.iter().filter(|address| *address != own);
    let others = others
        .take(MAX_GROUP_MEMBERS - 1)
        .cloned()
        .map(Seat::vacant);
    let own = Seat {
        holder: Some(member),
        ..Seat::vacant(own.clone())
    };
    seats.all = core::iter::once(own).chain(others).collect();
}
