//! The stamp: what a group's data says about itself. It travels with the data, in the stream, the append-only file and
//! snapshots, so it is exactly as durable as the data is.
//!
//! ```text
//! stamp     group position roster [roster] = seats       the second roster is the next one, while the members change
//! position  term.index                                   the last mark that the data contains
//! term      number.leader
//! roster    quorum/member,member,…[+member,member,…]     after the plus is the panel, which only a shard may have
//! ```
//!
//! The [seats](super::seats) have their own grammar.
//! Groups and members are 16 hexadecimal digits, the other numbers are decimal. A *mark* is the command
//! `REPLCONF GETACK * MARK text`. Its text is a whole stamp, only the next index, or `-` if the group has ended. Redis
//! and Valkey do not read beyond `GETACK`.

use super::seats::Seats;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

/// The name of the stamp among a snapshot's aux fields is [`reprise_base::rdb::GROUP_AUX`]; in commands these words precede it.
const MARK: [&[u8]; 4] = [b"REPLCONF", b"GETACK", b"*", b"MARK"];

/// Larger numbers from peers and files are refused, because counting on could overflow.
pub(crate) const MAX_NUMBER: u64 = 1 << 62;

/// The error for a text that cannot be parsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Malformed;

/// Names a group or a member. It is chosen at random.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Id(pub u64);

/// One attempt of one member to lead. Later terms are greater.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Term {
    pub number: u64,
    pub leader: Id,
}

/// How new data is. The default is that of data without a stamp.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Position {
    pub term: Term,
    /// Counts the marks of the term.
    pub index: u64,
}

/// The members of a group, and how many of them make a leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Roster {
    /// The members in ascending order; at least one.
    members: Vec<Id>,
    /// In ascending order. If there are any, a majority of them counts as one more member.
    panel: Vec<Id>,
    quorum: usize,
}

/// The group, position and members that a copy of the data belongs to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Stamp {
    pub group: Id,
    pub position: Position,
    pub roster: Roster,
    /// The roster that replaces the other one. Until then elections and writes need both.
    pub next: Option<Roster>,
    pub seats: Seats,
}

/// What a mark says.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Mark {
    /// The data belongs to no group any more.
    End,
    /// Only the index has changed.
    Index(u64),
    /// A new term, or other members.
    Whole(Stamp),
}

impl Roster {
    /// The roster in which more than half of the members make a leader.
    pub(crate) fn majority(members: Vec<Id>) -> Roster {
        Roster::with_panel(members, Vec::new())
    }

    /// The roster in which more than half of the votes make a leader. The panel may have some of the members in it.
    pub(crate) fn with_panel(members: Vec<Id>, panel: Vec<Id>) -> Roster {
        let [members, panel] = [members, panel].map(|mut ids| {
            ids.sort_unstable();
            ids.dedup();
            ids
        });
        let mut roster = Roster {
            members,
            panel,
            quorum: 0,
        };
        roster.quorum = roster.votes() / 2 + 1;
        roster
    }

    /// How many votes there are.
    fn votes(&self) -> usize {
        self.members.len() + usize::from(!self.panel.is_empty())
    }

    /// How many votes the servers have for which `counts` holds.
    pub(crate) fn votes_of(&self, counts: impl Fn(Id) -> bool) -> usize {
        let among = |ids: &[Id]| ids.iter().filter(|id| counts(**id)).count();
        among(&self.members) + usize::from(2 * among(&self.panel) > self.panel.len())
    }

    /// Whether enough intact members have voted, or else all members: then no better data can turn up.
    /// `vote` tells whether a member that has voted is intact.
    pub(crate) fn elects(&self, vote: impl Fn(Id) -> Option<bool>) -> bool {
        self.has_quorum(|id| vote(id) == Some(true)) || self.has_all(|id| vote(id).is_some())
    }

    pub(crate) fn has_quorum(&self, counts: impl Fn(Id) -> bool) -> bool {
        self.votes_of(counts) >= self.quorum
    }

    pub(crate) fn has_all(&self, counts: impl Fn(Id) -> bool) -> bool {
        self.votes_of(counts) == self.votes()
    }

    pub(crate) fn contains(&self, member: Id) -> bool {
        self.voters().any(|id| id == member)
    }

    /// The members, and then the panel.
    pub(crate) fn voters(&self) -> impl Iterator<Item = Id> + Clone {
        self.members.iter().chain(&self.panel).copied()
    }

    pub(crate) fn members(&self) -> &[Id] {
        &self.members
    }

    /// How many members make a leader.
    pub(crate) fn quorum(&self) -> usize {
        self.quorum
    }
}

impl Stamp {
    /// The rosters that count now.
    pub(crate) fn rosters(&self) -> impl Iterator<Item = &Roster> {
        core::iter::once(&self.roster).chain(&self.next)
    }

    /// Whether a member is in a roster, or holds a seat.
    pub(crate) fn names(&self, member: Id) -> bool {
        self.rosters().any(|roster| roster.contains(member)) || self.seats.of(member).is_some()
    }

    /// The group and its generation. Only positions of the same lineage say which data is newer.
    pub(crate) fn lineage(&self) -> (Id, u64) {
        (self.group, self.seats.generation)
    }
}

/// The text of a mark, if this command is one.
pub fn mark_text<'a>(command: &[&'a [u8]]) -> Option<&'a [u8]> {
    let (text, words) = command.split_last()?;
    (words == MARK).then_some(text)
}

/// The command for a mark with this text.
pub fn mark_command(text: &str) -> [&[u8]; 5] {
    let [replconf, getack, any, mark] = MARK;
    [replconf, getack, any, mark, text.as_bytes()]
}

/// Parses text from a peer or a file.
pub(crate) fn parse<T: FromStr<Err = Malformed>>(text: &[u8]) -> Result<T, Malformed> {
    core::str::from_utf8(text).map_err(|_| Malformed)?.parse()
}

pub(super) fn number(text: &str) -> Result<u64, Malformed> {
    let number = text.parse().ok().filter(|number| *number <= MAX_NUMBER);
    number.ok_or(Malformed)
}

impl FromStr for Id {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Id, Malformed> {
        let id = u64::from_str_radix(text, 16).ok();
        id.filter(|_| text.len() == 16).map(Id).ok_or(Malformed)
    }
}

impl FromStr for Term {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Term, Malformed> {
        let (count, leader) = text.split_once('.').ok_or(Malformed)?;
        Ok(Term {
            number: number(count)?,
            leader: leader.parse()?,
        })
    }
}

impl FromStr for Position {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Position, Malformed> {
        let (term, index) = text.rsplit_once('.').ok_or(Malformed)?;
        Ok(Position {
            term: term.parse()?,
            index: number(index)?,
        })
    }
}

impl FromStr for Roster {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Roster, Malformed> {
        let (quorum, members) = text.split_once('/').ok_or(Malformed)?;
        let names = |text: &str| {
            let names: Vec<Id> = text.split(',').map(str::parse).collect::<Result<_, _>>()?;
            (names.is_sorted_by(|a, b| a < b).then_some(names)).ok_or(Malformed)
        };
        let (members, panel) = match members.split_once('+') {
            Some((members, panel)) => (names(members)?, names(panel)?),
            None => (names(members)?, Vec::new()),
        };
        let quorum = quorum.parse().map_err(|_| Malformed)?;
        let roster = Roster {
            members,
            panel,
            quorum,
        };
        let valid = (1..=roster.members.len()).contains(&quorum);
        valid.then_some(roster).ok_or(Malformed)
    }
}

impl FromStr for Mark {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Mark, Malformed> {
        if !text.contains(' ') {
            return match text {
                "-" => Ok(Mark::End),
                index => number(index).map(Mark::Index),
            };
        }
        match text.contains(" = ") {
            true => text.parse().map(Mark::Whole),
            // Earlier releases wrote stamps without seats for `min-replicas-to-ack`. That data belongs to no group now.
            false => Ok(Mark::End),
        }
    }
}

impl FromStr for Stamp {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Stamp, Malformed> {
        let (text, seats) = text.split_once(" = ").ok_or(Malformed)?;
        let words: Vec<&str> = text.split(' ').collect();
        let (group, position, roster, next) = match words[..] {
            [group, position, roster] => (group, position, roster, None),
            [group, position, roster, next] => (group, position, roster, Some(next)),
            _ => return Err(Malformed),
        };
        let stamp = Stamp {
            group: group.parse()?,
            position: position.parse()?,
            roster: roster.parse()?,
            next: next.map(str::parse).transpose()?,
            seats: seats.parse()?,
        };
        let is_majority = |roster: &Roster| 2 * roster.quorum > roster.votes();
        let valid = stamp.rosters().all(is_majority);
        valid.then_some(stamp).ok_or(Malformed)
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.number, self.leader)
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.term, self.index)
    }
}

impl fmt::Display for Roster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.quorum)?;
        for (first, names) in [('/', &self.members), ('+', &self.panel)] {
            let separators = core::iter::once(first).chain(core::iter::repeat(','));
            (separators.zip(names)).try_for_each(|(before, id)| write!(f, "{before}{id}"))?;
        }
        Ok(())
    }
}

impl fmt::Display for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.group, self.position)?;
        (self.rosters()).try_for_each(|roster| write!(f, " {roster}"))?;
        write!(f, " = {}", self.seats)
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Mark::End => f.write_str("-"),
            Mark::Index(index) => index.fmt(f),
            Mark::Whole(stamp) => stamp.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;

    #[test]
    fn a_majority_of_the_panel_has_one_vote() {
        let ids = |ids: &[u64]| ids.iter().copied().map(Id).collect();
        let roster = Roster::with_panel(ids(&[1, 2]), ids(&[1, 3, 4]));
        let agree = |some: &[u64]| roster.has_quorum(|id| some.contains(&id.0));
        assert!(agree(&[1, 2]) && agree(&[1, 3]) && agree(&[2, 3, 4]));
        assert!(!agree(&[1]) && !agree(&[2, 3]) && !agree(&[3, 4]));
        assert!(roster.has_all(|id| id != Id(4)) && !roster.has_all(|id| id != Id(2)));
    }

    #[test]
    fn a_later_term_is_newer_than_any_index() {
        let position = |text: &str| text.parse::<Position>().unwrap();
        assert!(position("2.0000000000000001.0") > position("1.0000000000000002.900"));
        assert!(position("2.0000000000000001.10") > position("2.0000000000000001.9"));
    }

    #[test]
    fn marks_are_read_as_they_were_written() {
        let without_seats = "00000000000000aa 3.0000000000000001.7 2/0000000000000001,0000000000000002 1/0000000000000001";
        assert_eq!(without_seats.parse(), Ok(Mark::End));
        let whole = alloc::format!(
            "{without_seats} = 0 0000000000000001@a:1,w0000000000000002@[::1]:2,-@10.0.0.3:6379"
        );
        let shard = whole.replacen("02 ", "02+0000000000000001,0000000000000003 ", 1);
        for text in ["-", "12", &whole, &shard] {
            assert_eq!(text.parse::<Mark>().unwrap().to_string(), text);
            assert_eq!(mark_text(&mark_command(text)), Some(text.as_bytes()));
        }
        for (good, bad) in [
            ("2/", "3/"),
            ("2/", "0/"),
            ("01,", "02,"),
            ("aa ", "a "),
            (".7", ".18446744073709551615"),
            (" 1/", " 1/0000000000000001 1/"),
            ("2/", "1/"),
            ("10.0.0.3:6379", "a:1"),
            ("-@", "0000000000000001@"),
        ] {
            let text = whole.replacen(good, bad, 1);
            assert_eq!(text.parse::<Mark>(), Err(Malformed), "{text}");
        }
    }
}
