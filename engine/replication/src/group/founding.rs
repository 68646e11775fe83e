//! Who founds a group, and with which members. That needs all servers of the `group` directive, and replaces no data.

use super::peers::Peers;
use super::seats::{Seat, Seats};
use super::stamp::{Id, Position, Roster, Stamp};
use super::status::{Applicant, Status};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::cmp::Reverse;
use reprise_base::random::Random;
use reprise_config::Endpoint;

/// A group that can be founded.
#[derive(Debug)]
pub(crate) struct Founding {
    pub founder: Id,
    seats: Vec<Seat>,
}

/// A digest of the addresses that does not depend on their order.
pub(crate) fn digest(addresses: &[Endpoint]) -> Id {
    let mut texts: Vec<String> = addresses.iter().map(ToString::to_string).collect();
    texts.sort_unstable();
    Id(Random::of_text(&texts.join(" "), "group").word())
}

/// The first stamp of a group or a generation.
pub(crate) fn charter(group: Id, roster: Vec<Id>, seats: Seats) -> Stamp {
    Stamp {
        group,
        position: Position::default(),
        roster: Roster::majority(roster),
        next: None,
        seats,
    }
}

impl Founding {
    /// How these servers can found a group, or else why they cannot yet.
    pub(crate) fn of(
        addresses: &[Endpoint],
        peers: &Peers,
        own: &Status,
    ) -> Result<Founding, String> {
        let mut addresses: Vec<&Endpoint> = addresses.iter().collect();
        addresses.sort_unstable();
        let status_at = |address: &Endpoint| match peers.at(address)? {
            member if member == own.member() => Some(own),
            member => peers.get(member),
        };
        let leads = |a: &&&Endpoint| status_at(a).is_some_and(Status::leads);
        if let Some(address) = addresses.iter().find(leads) {
            return Err(format!(
                "this server is not a member of the group that {address} leads. GROUP ADD makes it one"
            ));
        }
        let has_group = |a: &&&Endpoint| status_at(a).is_some_and(|s| s.applicant.is_none());
        if let Some(address) = addresses.iter().find(has_group) {
            return Err(format!(
                "this server is empty, and waits for the leader of the group that {address} is in"
            ));
        }
        let mut servers: Vec<(&Endpoint, &Status, Applicant)> = Vec::new();
        for address in addresses {
            let Some((status, applicant)) =
                status_at(address).and_then(|s| Some((s, s.applicant?)))
            else {
                return Err(format!(
                    "founding needs all members, and {address} does not answer"
                ));
            };
            if Some(applicant.list) != own.applicant.map(|own| own.list) {
                return Err(format!(
                    "{address} has other addresses in its group directive"
                ));
            }
            if let Some((other, ..)) = servers.iter().find(|s| s.1.member() == status.member()) {
                return Err(format!("{other} and {address} are the same server"));
            }
            servers.push((address, status, applicant));
        }
        if !servers.iter().any(|s| s.1.member() == own.member()) {
            return Err("this server is at none of the addresses of its group directive".into());
        }
        let seat = |(address, status, _): &(&Endpoint, &Status, Applicant)| Seat {
            address: (*address).clone(),
            holder: Some(status.member()),
            is_witness: status.ballot.is_witness,
        };
        let seats: Vec<Seat> = servers.iter().map(seat).collect();
        if 2 * seats.iter().filter(|seat| seat.is_witness).count() >= seats.len() {
            return Err(
                "more than half of the members must have data, and not be witnesses".into(),
            );
        }
        servers.retain(|(_, status, _)| !status.ballot.is_witness);
        let mut with_data = servers.iter().filter(|(.., applicant)| applicant.has_data);
        if let Some(&(first, _, Applicant { history, .. })) = with_data.next() {
            if let Some((other, ..)) = with_data.find(|(.., other)| other.history != history) {
                return Err(format!(
                    "{first} and {other} have different data. GROUP JOIN lets the group replace that of one"
                ));
            }
            servers.retain(|(.., applicant)| applicant.history == history);
        }
        let best = (servers.iter()).max_by_key(|(address, status, applicant)| {
            (applicant.is_primary, status.offset, Reverse(*address))
        });
        let founder = best.expect("most have data").1.member();
        Ok(Founding { founder, seats })
    }

    /// The holder of this seat founds a group alone.
    pub(crate) fn alone(seat: Seat) -> Founding {
        let founder = seat.holder.expect("the founder holds it");
        let seats = Vec::from([seat]);
        Founding { founder, seats }
    }

    pub(crate) fn members(&self) -> impl Iterator<Item = Id> {
        self.seats.iter().filter_map(|seat| seat.holder)
    }

    /// The first stamp of the group with this name.
    pub(crate) fn charter(self, group: Id) -> Stamp {
        let roster = self.members().collect();
        let seats = Seats {
            generation: 0,
            all: self.seats,
        };
        charter(group, roster, seats)
    }
}
