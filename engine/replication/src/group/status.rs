//! What members tell each other in `GROUP HELLO`: the caller's status is its argument, and the other's is its reply.
//!
//! A status is `name=value` fields between semicolons. Unknown ones are ignored, and an empty one is left out.

use super::fingerprints::Fingerprints;
use super::stamp::{Id, Malformed, Stamp, number};
use super::voter::{Ballot, Role};
use crate::ReplId;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;
use reprise_config::Endpoint;

/// Only the ballot and the lease matter for safety. The rest decides who tries to lead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Status {
    /// Names the sender's process, and counts its statuses: they come over two connections.
    pub process: Id,
    pub serial: u64,
    /// The sender's [clock](super::lease::Clock).
    pub sent_us: u64,
    pub ballot: Ballot,
    /// The leader of the ballot's term has the sender's lease until this time of its own clock.
    pub lease_us: u64,
    /// Where the sender has reached itself.
    pub address: Option<Endpoint>,
    /// The sender's `group-sentinel-port`.
    pub sentinel_port: Option<u16>,
    /// The members that call the server, but do not answer its own calls: perhaps their names cannot be resolved yet.
    pub unreached: Vec<Id>,
    /// Whom the server follows, or would vote for. That is its trial vote.
    pub supports: Option<Id>,
    /// The server has just handed over to this member.
    pub successor: Option<Id>,
    /// The server sees no leader, but a quorum without newer data.
    pub can_win: bool,
    pub fitness: Fitness,
    /// The server is completing its files to exit.
    pub is_stopping: bool,
    /// The node has `cluster-replica-no-failover`.
    pub is_passive: bool,
    /// The server could acknowledge no write now: it has no link to a leader, or no complete files on a working disk.
    pub is_behind: bool,
    /// The server is a witness whose next ballot waits for its disk.
    pub is_saving: bool,
    /// The server answers `GROUP PROVE`, which release 0.1.0 does not.
    pub proves: bool,
    /// The seconds of [slack](super::slack) that the server's clients need.
    pub slack_s: u64,
    /// `None` in a cluster, and from release 0.2.0 or an earlier one.
    pub fingerprints: Option<Fingerprints>,
    /// The end of the server's journal.
    pub offset: u64,
    /// From a leader: what its witnesses are to keep.
    pub for_witness: Option<Stamp>,
    /// From a server without the data of a group.
    pub applicant: Option<Applicant>,
}

/// How well a server would do as the leader. A leader hands over to any member that would do better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fitness {
    /// The server's disk fails or does not keep up, so nobody can count on its votes and acknowledgements either.
    Stuck,
    /// The server is no member with data, it sees too few others to be elected, its files are not complete yet, or it is about to exit.
    Unfit,
    /// The server's disk has lately not kept up.
    Lagging,
    /// The server has `replica-priority 0`.
    Reluctant,
    Willing,
    /// The server has been sent `CLUSTER FAILOVER`.
    Ordered,
}

/// What counts when a group is founded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Applicant {
    /// A digest of the addresses in the server's `group` directive.
    pub list: Id,
    /// The replication ID of the server's data.
    pub history: ReplId,
    pub has_data: bool,
    /// The server still serves as a primary outside the group.
    pub is_primary: bool,
}

impl Status {
    pub(crate) fn member(&self) -> Id {
        self.ballot.member
    }

    pub(crate) fn leads(&self) -> bool {
        self.ballot.role == Role::Leader
    }

    /// Whether the others should hear of this at once, given that they know `earlier`.
    pub(crate) fn is_news_after(&self, earlier: &Status) -> bool {
        let gist = |s: &Status| {
            let witnessed = s.ballot.is_witness.then(|| s.ballot.position());
            let offered = s.for_witness.as_ref().map(|stamp| stamp.position);
            let (ballot, wishes) = (&s.ballot, (s.supports, s.successor, s.can_win, s.fitness));
            let part = (ballot.member, ballot.term, ballot.role, ballot.is_intact);
            (
                part,
                wishes,
                witnessed,
                offered,
                s.lease_us > 0,
                s.is_stopping,
                s.slack_s,
                s.fingerprints.map(|it| it.shared),
            )
        };
        gist(self) != gist(earlier)
    }
}

/// The text of a status, split once: a member looks up some thirty names in each that it gets.
struct Fields<'a> {
    pairs: Vec<(&'a str, &'a str)>,
    /// The words of the field `is`.
    flags: Vec<&'a str>,
}

impl<'a> Fields<'a> {
    fn new(text: &'a str) -> Fields<'a> {
        let pairs = text.split(';').filter_map(|field| field.split_once('='));
        let mut fields = Fields {
            pairs: pairs.collect(),
            flags: Vec::new(),
        };
        fields.flags = fields.text("is").unwrap_or_default().split(',').collect();
        fields
    }

    fn text(&self, name: &str) -> Option<&'a str> {
        (self.pairs.iter()).find_map(|(key, value)| (*key == name).then_some(*value))
    }

    fn optional<T: FromStr>(&self, name: &str) -> Result<Option<T>, Malformed> {
        let value = self.text(name).map(str::parse).transpose();
        value.map_err(|_| Malformed)
    }

    fn list(&self, name: &str) -> Result<Vec<Id>, Malformed> {
        let names = self.text(name).unwrap_or_default().split_terminator(',');
        names.map(str::parse).collect()
    }

    fn needed<T: FromStr>(&self, name: &str) -> Result<T, Malformed> {
        self.optional(name)?.ok_or(Malformed)
    }

    fn number(&self, name: &str) -> Result<u64, Malformed> {
        number(self.text(name).ok_or(Malformed)?)
    }

    fn is(&self, flag: &str) -> bool {
        self.flags.contains(&flag)
    }
}

impl FromStr for Status {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Status, Malformed> {
        let fields = Fields::new(text);
        let ballot = Ballot {
            member: fields.needed("name")?,
            term: fields.needed("term")?,
            role: match (fields.is("leader"), fields.is("candidate")) {
                (true, _) => Role::Leader,
                (_, true) => Role::Candidate,
                _ => Role::Follower,
            },
            stamp: fields.optional("stamp")?,
            is_intact: fields.is("intact"),
            is_witness: fields.is("witness"),
        };
        let applicant = |list| {
            let history = fields.text("history").unwrap_or_default();
            Ok(Applicant {
                list,
                history: ReplId::parse(history.as_bytes()).ok_or(Malformed)?,
                has_data: fields.is("filled"),
                is_primary: fields.is("primary"),
            })
        };
        Ok(Status {
            process: fields.needed("process")?,
            serial: fields.number("serial")?,
            sent_us: fields.number("sent")?,
            ballot,
            lease_us: fields.number("lease")?,
            address: fields.optional("address")?,
            sentinel_port: fields.optional("sentinel")?,
            unreached: fields.list("unreached")?,
            supports: fields.optional("supports")?,
            successor: fields.optional("successor")?,
            can_win: fields.is("electable"),
            fitness: match () {
                () if fields.is("ordered") => Fitness::Ordered,
                () if fields.is("willing") => Fitness::Willing,
                () if fields.is("reluctant") => Fitness::Reluctant,
                () if fields.is("lagging") => Fitness::Lagging,
                () if fields.is("stuck") => Fitness::Stuck,
                () => Fitness::Unfit,
            },
            is_stopping: fields.is("stopping"),
            is_passive: fields.is("passive"),
            is_behind: fields.is("behind"),
            is_saving: fields.is("saving"),
            proves: fields.is("proving"),
            slack_s: fields.optional("slack")?.unwrap_or(0),
            fingerprints: fields.optional("settings")?,
            offset: fields.number("offset")?,
            for_witness: fields.optional("keep")?,
            applicant: fields.optional("list")?.map(applicant).transpose()?,
        })
    }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fn field(
            f: &mut fmt::Formatter<'_>,
            name: &str,
            value: Option<impl fmt::Display>,
        ) -> fmt::Result {
            value.map_or(Ok(()), |value| write!(f, ";{name}={value}"))
        }
        let (ballot, applicant) = (&self.ballot, self.applicant);
        write!(f, "process={};serial={}", self.process, self.serial)?;
        write!(f, ";sent={};lease={}", self.sent_us, self.lease_us)?;
        write!(f, ";name={};term={}", ballot.member, ballot.term)?;
        write!(f, ";offset={};is=", self.offset)?;
        for (flag, holds) in [
            ("leader", ballot.role == Role::Leader),
            ("candidate", ballot.role == Role::Candidate),
            ("intact", ballot.is_intact),
            ("witness", ballot.is_witness),
            ("electable", self.can_win),
            ("stopping", self.is_stopping),
            ("passive", self.is_passive),
            ("behind", self.is_behind),
            ("saving", self.is_saving),
            ("proving", self.proves),
            ("ordered", self.fitness == Fitness::Ordered),
            ("willing", self.fitness == Fitness::Willing),
            ("reluctant", self.fitness == Fitness::Reluctant),
            ("lagging", self.fitness == Fitness::Lagging),
            ("stuck", self.fitness == Fitness::Stuck),
            ("filled", applicant.is_some_and(|a| a.has_data)),
            ("primary", applicant.is_some_and(|a| a.is_primary)),
        ] {
            if holds {
                write!(f, "{flag},")?;
            }
        }
        field(f, "address", self.address.as_ref())?;
        field(f, "sentinel", self.sentinel_port)?;
        field(f, "slack", Some(self.slack_s).filter(|s| *s > 0))?;
        if !self.unreached.is_empty() {
            f.write_str(";unreached=")?;
            (self.unreached.iter()).try_for_each(|id| write!(f, "{id},"))?;
        }
        field(f, "supports", self.supports)?;
        field(f, "successor", self.successor)?;
        field(f, "stamp", ballot.stamp.as_ref())?;
        field(f, "keep", self.for_witness.as_ref())?;
        field(f, "settings", self.fingerprints)?;
        field(f, "list", applicant.map(|a| a.list))?;
        field(f, "history", applicant.map(|a| a.history))
    }
}
