//! What a replica and its primary say about their group before PSYNC.
//!
//! ```text
//! REPLCONF capa all-hash-times …     +OK, +OK group or +OK unknown: an offer
//! REPLCONF GROUP report              +answer, +NONE, or an error: not now
//! ```
//!
//! The second line follows `+OK group`, and is repeated whenever the answer has changed the report. A replica that
//! joins while its link is up appends `GROUP report` to an acknowledgement.

use super::promise::Promise;
use super::stamp::{Id, Malformed, Position, Roster, Term};
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

/// The option of REPLCONF that carries a report.
pub const GROUP: &[u8] = b"group";

/// Asks a primary for its `Answer`, and promises nothing.
pub const GROUP_QUESTION: [&[u8]; 3] = [b"REPLCONF", GROUP, b"-"];

/// The status that answers a report if there is no group.
pub const NONE: &str = "NONE";

/// Whether a server's data belongs to a group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Offer {
    /// It does.
    Group,
    /// It does not. Redis and Valkey say so, too.
    #[default]
    None,
    /// The server is a replica that has yet to get its data, or the first mark of its group.
    Unknown,
}

/// What a replica says of itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
    /// `fetch`: it is a candidate, and wants our data because it is newer.
    Fetch,
    /// `position memory promise [leaders]`.
    Member(Member),
    /// `-`: it has no durable promise.
    Outsider,
}

/// The report of a server with a durable promise. It is a vote for the leader of the promise's term.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    pub position: Position,
    pub memory: Memory,
    pub promise: Promise,
    /// Those whose terms it has promised since it has had no stamp.
    pub leaders: Option<Roster>,
}

impl Member {
    /// Whether it knows of servers that may have its group's data.
    pub fn knows_others(&self) -> bool {
        let mut leaders = self.leaders.iter().flat_map(Roster::members);
        leaders.any(|leader| *leader != self.promise.member)
            || matches!(self.memory, Memory::Restarted(Some(_)))
    }
}

/// Whether a member's position tells what it has acknowledged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Memory {
    /// `intact`: it has all of that, or newer data.
    Intact,
    /// It has restarted, and may have lost some. Those who had it, too, are in this roster, the last one that it knew;
    /// `restarted` if it knew none.
    Restarted(Option<Roster>),
}

/// What a server says of itself to a replica: `group position [term [inherited]]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answer {
    pub group: Id,
    pub position: Position,
    /// The term that the replica is to promise; `None` from a server that is a replica itself.
    pub term: Option<Term>,
    /// The position at which it was elected.
    pub inherited: Option<Position>,
}

impl Answer {
    /// Whether it is a candidate's, in a group that has had a leader.
    pub fn awaits_members(&self) -> bool {
        self.term.is_some() && self.inherited.is_none() && self.position != Position::default()
    }
}

impl Offer {
    /// The status that says it.
    pub fn status(self) -> &'static str {
        match self {
            Offer::Group => "OK group",
            Offer::None => "OK",
            Offer::Unknown => "OK unknown",
        }
    }

    /// The offer in a line of reply.
    pub fn of(line: &[u8]) -> Offer {
        let is = |offer: &Offer| line.strip_prefix(b"+") == Some(offer.status().as_bytes());
        let offers = [Offer::Group, Offer::Unknown];
        offers.into_iter().find(is).unwrap_or_default()
    }
}

impl FromStr for Report {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Report, Malformed> {
        match text.splitn(3, ' ').collect::<Vec<_>>()[..] {
            ["fetch"] => Ok(Report::Fetch),
            ["-"] => Ok(Report::Outsider),
            [position, memory, rest] => {
                let parts = rest.rsplit_once(' ').filter(|(_, last)| last.contains('/'));
                Ok(Report::Member(Member {
                    position: position.parse()?,
                    memory: match memory {
                        "intact" => Memory::Intact,
                        "restarted" => Memory::Restarted(None),
                        roster => Memory::Restarted(Some(roster.parse()?)),
                    },
                    promise: parts.map_or(rest, |(promise, _)| promise).parse()?,
                    leaders: parts.map(|(_, leaders)| leaders.parse()).transpose()?,
                }))
            }
            _ => Err(Malformed),
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Report::Fetch => f.write_str("fetch"),
            Report::Member(member) => {
                let memory: &dyn fmt::Display = match &member.memory {
                    Memory::Intact => &"intact",
                    Memory::Restarted(None) => &"restarted",
                    Memory::Restarted(Some(roster)) => roster,
                };
                write!(f, "{} {memory} {}", member.position, member.promise)?;
                (member.leaders.iter()).try_for_each(|leaders| write!(f, " {leaders}"))
            }
            Report::Outsider => f.write_str("-"),
        }
    }
}

impl FromStr for Answer {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Answer, Malformed> {
        let mut words = text.split(' ');
        Ok(Answer {
            group: words.next().ok_or(Malformed)?.parse()?,
            position: words.next().ok_or(Malformed)?.parse()?,
            term: words.next().map(str::parse).transpose()?,
            inherited: words.next().map(str::parse).transpose()?,
        })
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.group, self.position)?;
        let Some(term) = self.term else { return Ok(()) };
        write!(f, " {term}")?;
        self.inherited.map_or(Ok(()), |from| write!(f, " {from}"))
    }
}
