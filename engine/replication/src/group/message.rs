//! The step of the replication handshake in which a follower and its leader make sure that they are in the same term.
//!
//! ```text
//! REPLCONF GROUP report     +answer, or an error
//!
//! report    position `intact` member group term
//! answer    group position term
//! ```

use super::stamp::{Id, Malformed, Position, Term};
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

/// The option of REPLCONF that carries a report.
pub(crate) const GROUP: &[u8] = b"group";

/// The error for a follower whose term this server does not lead. The follower asks again.
pub(crate) const NOT_NOW: &str = "NOMASTERLINK The replication group is not ready";

/// What a follower says of itself before PSYNC.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Report {
    pub position: Position,
    pub member: Id,
    pub group: Id,
    /// The term that the follower has promised on its disk.
    pub term: Term,
}

/// What the leader answers to a report of its own term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Answer {
    pub group: Id,
    pub position: Position,
    pub term: Term,
}

impl FromStr for Report {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Report, Malformed> {
        let [position, "intact", member, group, term] = Vec::from_iter(text.splitn(5, ' '))[..]
        else {
            return Err(Malformed);
        };
        Ok(Report {
            position: position.parse()?,
            member: member.parse()?,
            group: group.parse()?,
            term: term.parse()?,
        })
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Report {
            position,
            member,
            group,
            term,
        } = self;
        write!(f, "{position} intact {member} {group} {term}")
    }
}

impl FromStr for Answer {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Answer, Malformed> {
        let [group, position, term] = Vec::from_iter(text.splitn(3, ' '))[..] else {
            return Err(Malformed);
        };
        Ok(Answer {
            group: group.parse()?,
            position: position.parse()?,
            term: term.parse()?,
        })
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.group, self.position, self.term)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;

    /// Members of different releases form one group during an upgrade.
    #[test]
    fn the_texts_are_those_of_released_versions() {
        let report =
            "3.0000000000000001.7 intact 0000000000000002 00000000000000aa 4.0000000000000001";
        let parsed: Report = report.parse().unwrap();
        assert_eq!((parsed.member, parsed.term.number), (Id(2), 4));
        assert_eq!(parsed.to_string(), report);
        let answer = "00000000000000aa 4.0000000000000001.0 4.0000000000000001";
        assert_eq!(answer.parse::<Answer>().unwrap().to_string(), answer);
    }
}
