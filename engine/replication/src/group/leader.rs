//! A group's primary: it stands for a term, is elected, marks its writes, and keeps the roster.

use super::attendance::{Attendance, Reads};
use super::marks::{Log, Marks};
use super::member::Membership;
use super::message::{Answer, Member, Memory, Report};
use super::promise::Promise;
use super::stamp::{Id, Mark, Position, Roster, Stamp, Term, mark_command};
use crate::Context;
use crate::actions::Outbox;
use crate::primary::{Link, LinkState, Serving};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::journal::Journal;

/// After so many microseconds without a quorum the log says what an operator can do.
const WARN_AFTER_US: u64 = 5_000_000;

/// A primary that has not been elected yet.
#[derive(Debug)]
pub struct Candidate {
    /// Who has promised our term and has no newer data.
    votes: BTreeMap<Id, Member>,
    /// A replica with newer data.
    pub(super) newer: Option<Source>,
    /// When the log is to warn, in monotonic microseconds.
    warn_us: Option<u64>,
}

/// A server from which a candidate fetches its data.
#[derive(Clone, Debug)]
pub struct Source {
    pub host: String,
    pub port: u16,
    pub group: Id,
    pub position: Position,
}

/// An elected primary.
#[derive(Debug)]
pub struct Leader {
    /// The position of the data with which we were elected.
    inherited: Position,
    pub(super) marks: Marks,
    pub(super) attendance: Attendance,
}

/// Who we are to the replicas.
pub fn answer(me: &Membership, promise: Promise, leader: Option<&Leader>) -> Answer {
    Answer {
        group: promise.group,
        position: me.position(),
        term: Some(promise.term),
        inherited: leader.map(|leader| leader.inherited),
    }
}

impl Log for Journal {
    fn append_mark(&mut self, mark: &Mark) -> u64 {
        self.append_command(&mark_command(&mark.to_string()));
        self.end()
    }
}

/// Up to where a member has acknowledged the journal.
pub fn acknowledged_by(member: Id, serving: &Serving) -> u64 {
    let is = |link: &&Link| member_of(link).is_some_and(|m| m.promise.member == member);
    let offsets = serving.links.iter().filter(is).map(Link::confirmed_offset);
    offsets.max().unwrap_or(0)
}

/// What the server behind a link has reported, if it has a name.
pub fn member_of(link: &Link) -> Option<&Member> {
    match &link.replconf.report {
        Some(Report::Member(member)) => Some(member),
        _ => None,
    }
}

impl Candidate {
    /// Stands for a term after `seen` and all that we know.
    pub fn new(now_us: u64, me: &mut Membership, seen: Term, out: &mut Outbox) -> Candidate {
        let promise = me.file.wanted().expect("a candidate has a group");
        let term = Term {
            number: seen.max(promise.term).max(me.position().term).number + 1,
            leader: promise.member,
        };
        me.file.set(Some(Promise { term, ..promise }));
        if let Some(stamp) = &me.stamp {
            out.notice(format!(
                "Standing for term {}: no data is served until {} of the {} members agree",
                term.number,
                stamp.roster.quorum(),
                stamp.roster.members().len()
            ));
        }
        Candidate {
            votes: BTreeMap::new(),
            newer: None,
            warn_us: Some(now_us + WARN_AFTER_US),
        }
    }

    pub fn add_vote(&mut self, member: Member) {
        self.votes.insert(member.promise.member, member);
    }

    pub fn vote_of(&self, member: Id) -> Option<&Member> {
        self.votes.get(&member)
    }

    /// Says in the log, once and not at first, why no data is served.
    pub fn warn(&mut self, now_us: u64, absent: &str, out: &mut Outbox) {
        if self.warn_us.take_if(|at| now_us >= *at).is_some() {
            out.warning(format!(
                "No data is served: acknowledged writes may be on members that do not follow this server ({absent}). \
                 If they are gone for good, CONFIG SET min-replicas-to-ack 0 goes on without them"
            ));
        }
    }

    /// Whether we may lead.
    pub fn is_elected(&mut self, cx: &mut Context<'_>, serving: &Serving) -> bool {
        let me = &cx.group.me;
        let Report::Member(own) = me.report() else {
            return false;
        };
        self.add_vote(own);
        if self.lacking(me).is_some() {
            if self.warn_us.is_some_and(|at| cx.now.mono_us >= at) {
                self.warn(cx.now.mono_us, &self.absent(me).unwrap_or_default(), cx.out);
            }
            return false;
        }
        let to_ack = cx.settings.min_replicas_to_ack;
        // Data without a stamp begins the group as soon as writes could be acknowledged.
        if !me.has_stamp() && (self.newer.is_some() || serving.online_servers().count() < to_ack) {
            return false;
        }
        let restarted = self
            .votes
            .values()
            .filter(|vote| vote.memory != Memory::Intact);
        if restarted.count() > to_ack {
            cx.out.warning("Several members have restarted without appendfsync always: writes that only they had may be lost");
        }
        true
    }

    /// A roster of which too few have voted.
    fn lacking<'a>(&'a self, me: &'a Membership) -> Option<&'a Roster> {
        // What a voter has lost may be on members that joined after our own data's time.
        let forgotten = self.votes.values().filter_map(|vote| match &vote.memory {
            Memory::Intact => None,
            Memory::Restarted(roster) => roster.as_ref(),
        });
        match &me.stamp {
            Some(stamp) => (stamp.rosters().chain(forgotten)).find(|r| !self.has_quorum(r)),
            // Only all who may have data can tell that there is none.
            None => {
                let leaders = self.votes.values().filter_map(|vote| vote.leaders.as_ref());
                forgotten.chain(leaders).find(|r| !self.has_all(r))
            }
        }
    }

    /// The names of the members that we wait for.
    pub fn absent(&self, me: &Membership) -> Option<String> {
        let members = self.lacking(me)?.members().iter();
        let absent = members.filter(|id| !self.votes.contains_key(id));
        Some(absent.map(Id::to_string).collect::<Vec<_>>().join(", "))
    }

    fn has_quorum(&self, roster: &Roster) -> bool {
        roster.elects(|id| Some(self.votes.get(&id)?.memory == Memory::Intact))
    }

    fn has_all(&self, roster: &Roster) -> bool {
        roster.has_all(|id| self.votes.contains_key(&id))
    }
}

impl Leader {
    /// Begins the term that was promised.
    pub fn new(cx: &mut Context<'_>) -> Leader {
        let me = &mut cx.group.me;
        let promise = me.file.durable().expect("a leader has voted for itself");
        let (inherited, term) = (me.position(), promise.term);
        let stamp = me.stamp.get_or_insert_with(|| Stamp {
            group: promise.group,
            position: inherited,
            roster: Roster::new(Vec::from([promise.member]), 0),
            next: None,
            seats: None,
        });
        let marks = Marks::begin(stamp, term, cx.journal);
        me.on_elected();
        me.remember_roster();
        (cx.out).notice(format!(
            "Leading the replication group in term {}",
            term.number
        ));
        cx.group.is_sent_away = false;
        Leader {
            inherited,
            marks,
            attendance: Attendance::new(cx.now.mono_us),
        }
    }

    /// Whether the group has had no leader before.
    pub fn is_founder(&self) -> bool {
        self.inherited == Position::default()
    }

    pub fn reads(&self, now_us: u64) -> Reads {
        match self.marks.committed {
            // Their replies wait for the first commit, which shows that there is no successor.
            0 => Reads::Serve,
            _ => self.attendance.reads(now_us),
        }
    }

    /// Makes sure that the data's end is committed only with a mark that no member has been sent yet.
    pub fn confirm(&mut self, stamp: &mut Stamp, journal: &mut Journal) {
        if journal.data_end() == self.marks.last && journal.sealed() >= self.marks.last {
            self.marks.mark_writes(stamp, journal);
        }
    }

    /// Counts acknowledgements, and appends a mark if there are new writes or the roster can take its next step.
    pub fn advance(&mut self, cx: &mut Context<'_>, serving: &mut Serving) {
        let own = match cx.group.syncs_first(cx.settings) {
            true => cx.synced.unwrap_or(0),
            false => cx.journal.end(),
        };
        // We may be the only one who has a new roster, and must not forget it.
        let counts = cx.group.me.file.is_up_to_date();
        let stamp = cx.group.me.stamp.as_mut().expect("a leader has a stamp");
        let me = stamp.position.term.leader;
        if counts {
            self.marks.commit(stamp, |id| match id == me {
                true => own,
                false => acknowledged_by(id, serving),
            });
        }
        self.attendance.update(cx.now.mono_us, stamp, serving);
        let is_replaced = |id| self.attendance.is_replaced(id) && !cx.group.has_earlier_rules;
        let to_ack = cx.settings.min_replicas_to_ack;
        if self.marks.allow_change() && !serving.holds_stream() {
            if self.marks.end_change(stamp, cx.journal) {
                cx.out.notice(format!(
                    "The replication group has {} members; a failover needs {} of them",
                    stamp.roster.members().len(),
                    stamp.roster.quorum()
                ));
            } else if let Some(roster) = next_roster(stamp, serving, to_ack, is_replaced) {
                self.marks.begin_change(stamp, roster, cx.journal);
            }
        }
        for link in serving.links.iter_mut().filter(|link| !link.counts) {
            let members = stamp.roster.members();
            link.counts = member_of(link).is_some_and(|m| members.contains(&m.promise.member));
        }
        if cx.journal.data_end() != self.marks.last {
            self.marks.mark_writes(stamp, cx.journal);
        }
    }
}

/// The roster that fits the connected replicas, if that is another one.
///
/// Members that are away stay as long as a write would need most of the others: each may be the one that makes a
/// quorum after the next failure. For the same reason a group that has enough of them takes only a server that has
/// acknowledged its data. A name that is replaced by another will never vote again, and is dropped at once.
fn next_roster(
    stamp: &Stamp,
    serving: &Serving,
    to_ack: usize,
    is_replaced: impl Fn(Id) -> bool,
) -> Option<Roster> {
    let old = stamp.roster.members();
    let connected = serving.links.iter().filter_map(|link| {
        let id = member_of(link)?.promise.member;
        let is_ready = link.confirmed_offset() > 0 || old.len() <= 2 * to_ack;
        (link.state == LinkState::Online && is_ready || old.contains(&id)).then_some(id)
    });
    let mut members: Vec<Id> = connected.chain([stamp.position.term.leader]).collect();
    members.sort_unstable();
    members.dedup();
    for id in old {
        if members.len() <= 2 * to_ack && !members.contains(id) && !is_replaced(*id) {
            members.push(*id);
        }
    }
    Some(Roster::new(members, to_ack)).filter(|next| *next != stamp.roster)
}
