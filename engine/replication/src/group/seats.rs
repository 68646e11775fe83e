//! The seats of a group: the addresses that it was given, and who is at each.
//!
//! ```text
//! seats   generation seat,seat,…
//! seat    holder@address        the holder is a member's name, `w` and a witness's name, or `-` for nobody yet
//! ```
//!
//! Seats say whom to call. Who counts is said by the rosters alone.

use super::stamp::{Id, Malformed, number};
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;
use reprise_config::{Endpoint, MAX_GROUP_MEMBERS};

/// A shard has seats for its witnesses besides those for its nodes.
const MAX_SEATS: usize = 2 * MAX_GROUP_MEMBERS;

/// All seats of a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Seats {
    /// How often an operator has made the group go on without its majority. Later generations replace earlier ones.
    pub generation: u64,
    /// The seats: at least one, and with different addresses and holders.
    pub all: Vec<Seat>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Seat {
    pub address: Endpoint,
    pub holder: Option<Id>,
    /// The holder has no data.
    pub is_witness: bool,
}

impl Seat {
    pub(crate) fn vacant(address: Endpoint) -> Seat {
        Seat {
            address,
            holder: None,
            is_witness: false,
        }
    }
}

impl Seats {
    pub(crate) fn of(&self, member: Id) -> Option<&Seat> {
        self.all.iter().find(|seat| seat.holder == Some(member))
    }

    pub(crate) fn index_of(&self, address: &Endpoint) -> Option<usize> {
        self.all.iter().position(|seat| seat.address == *address)
    }

    pub(crate) fn is_witness(&self, member: Id) -> bool {
        self.of(member).is_some_and(|seat| seat.is_witness)
    }
}

impl FromStr for Seat {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Seat, Malformed> {
        let (holder, address) = text.split_once('@').ok_or(Malformed)?;
        let witness = holder.strip_prefix('w');
        Ok(Seat {
            address: address.parse().map_err(|_| Malformed)?,
            holder: match holder {
                "-" => None,
                _ => Some(witness.unwrap_or(holder).parse()?),
            },
            is_witness: witness.is_some(),
        })
    }
}

impl FromStr for Seats {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Seats, Malformed> {
        let (generation, seats) = text.split_once(' ').ok_or(Malformed)?;
        let all = seats.splitn(MAX_SEATS, ',').map(str::parse);
        let (generation, all): (_, Vec<Seat>) =
            (number(generation)?, all.collect::<Result<_, _>>()?);
        let overlap = |a: &Seat, b: &Seat| {
            a.address == b.address || a.holder.is_some() && a.holder == b.holder
        };
        let repeats = (0..all.len()).any(|i| all[..i].iter().any(|seat| overlap(seat, &all[i])));
        (!repeats)
            .then_some(Seats { generation, all })
            .ok_or(Malformed)
    }
}

impl fmt::Display for Seat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, address) = (if self.is_witness { "w" } else { "" }, &self.address);
        match self.holder {
            Some(holder) => write!(f, "{kind}{holder}@{address}"),
            None => write!(f, "-@{address}"),
        }
    }
}

impl fmt::Display for Seats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.generation)?;
        let separators = core::iter::once(' ').chain(core::iter::repeat(','));
        (separators.zip(&self.all)).try_for_each(|(before, seat)| write!(f, "{before}{seat}"))
    }
}
