//! What members tell each other of their users and directives. The engine makes the numbers, and compares them.
//!
//! ```text
//! fingerprints   shared[.users.directives]       16 hexadecimal digits each
//! ```

use super::Group;
use super::member::Member;
use super::stamp::Id;
use super::status::Status;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;
use reprise_config::Endpoint;

/// Digests of a server's users and directives.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fingerprints {
    /// Of those that commands have set for the whole group.
    pub shared: u64,
    /// Of all users, and of all shared directives, as they are in effect. `None` for a moment after a change.
    pub in_effect: Option<[u64; 2]>,
}

/// What another server that is present has said of its users and directives.
#[derive(Clone, Copy, Debug)]
pub struct PeerSettings<'a> {
    /// Where the server answers.
    pub address: &'a Endpoint,
    /// `None` if its release shares nothing.
    pub fingerprints: Option<Fingerprints>,
    /// The server is a witness.
    pub is_witness: bool,
    /// The server does not get the leader's writes now.
    pub is_behind: bool,
}

impl Group {
    /// Sets what our status says of users and directives.
    pub fn set_fingerprints(&mut self, fingerprints: Fingerprints) {
        if let Some(member) = &mut self.member {
            self.is_stirred |= member.fingerprints.shared != fingerprints.shared;
            member.fingerprints = fingerprints;
        }
    }

    /// The other members that are present.
    pub fn settings_of_members(&self) -> impl Iterator<Item = PeerSettings<'_>> {
        self.member.iter().flat_map(|member| {
            let seats = member.seats().into_iter().flat_map(|seats| &seats.all);
            seats.filter_map(|seat| {
                Some(settings_of(&seat.address, member.peers.get(seat.holder?)?))
            })
        })
    }

    /// Whether all members are present.
    pub fn hears_all_members(&self) -> bool {
        let seats = self.member.as_ref().and_then(Member::seats);
        seats.is_some_and(|seats| self.settings_of_members().count() + 1 == seats.all.len())
    }

    /// The latest leader that answers at one of our addresses, also if this server is no member of its group yet.
    pub fn settings_of_leader(&self) -> Option<PeerSettings<'_>> {
        let member = self.member.as_ref()?;
        let any = || (member.peers.present().filter(|s| s.leads())).max_by_key(|s| s.ballot.term);
        let status = member.other_leader().or_else(any)?;
        Some(settings_of(member.address_of(status.member())?, status))
    }
}

fn settings_of<'a>(address: &'a Endpoint, status: &Status) -> PeerSettings<'a> {
    PeerSettings {
        address,
        fingerprints: status.fingerprints,
        is_witness: status.ballot.is_witness,
        is_behind: status.is_behind,
    }
}

impl FromStr for Fingerprints {
    type Err = ();

    fn from_str(text: &str) -> Result<Fingerprints, ()> {
        let numbers = text
            .split('.')
            .map(|word| word.parse().map(|Id(it)| it).map_err(drop));
        let (shared, in_effect) = match numbers.collect::<Result<Vec<_>, _>>()?[..] {
            [shared] => (shared, None),
            [shared, users, directives] => (shared, Some([users, directives])),
            _ => return Err(()),
        };
        Ok(Fingerprints { shared, in_effect })
    }
}

impl fmt::Display for Fingerprints {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Id(self.shared).fmt(f)?;
        (self.in_effect.iter().flatten()).try_for_each(|number| write!(f, ".{}", Id(*number)))
    }
}
