//! A group as one of its servers sees it: for `GROUP STATUS`, INFO, and Sentinel's questions.

use super::member::Member;
use super::seats::Seat;
use super::stamp::{Id, Roster, Stamp};
use super::status::{Fitness, Status};
use super::voter::Role;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::Now;
use reprise_config::Endpoint;

/// A group as one of its servers sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupView {
    /// `leader`, `follower`, `witness`, `candidate`, or `waiting` for a leader.
    pub state: &'static str,
    /// This server's name; empty until it has one.
    pub name: String,
    /// The latest term that this server has promised.
    pub term: u64,
    /// How often the group has gone on without its majority.
    pub generation: u64,
    /// Where the group's leader is.
    pub leader: Option<Endpoint>,
    /// Why the group has none, unless an election is only a matter of time.
    pub obstacle: Option<String>,
    /// How many members a write or an election needs.
    pub quorum: usize,
    /// How many more members may fail now.
    pub spare: usize,
    /// The seats; before the group is founded, the addresses of the directive.
    pub members: Vec<MemberView>,
}

/// One seat of a [`GroupView`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberView {
    /// Where the member listens.
    pub address: Endpoint,
    /// The member's `group-sentinel-port`, if it has one and has been heard.
    pub sentinel_port: Option<u16>,
    /// The name of the seat's holder; empty without one.
    pub name: String,
    /// `leader`, `follower` or `witness`.
    pub role: &'static str,
    /// The member is this server.
    pub is_me: bool,
    /// The member counts for writes and elections. Otherwise it is new or out of step, and has yet to catch up.
    pub votes: bool,
    /// The seat's holder, or without one any server, has been heard within the timeout.
    pub is_present: bool,
    /// The member has not restarted without `appendfsync always`, or has caught up since.
    pub is_intact: bool,
    /// The member could acknowledge no write now: for its disk, or since it lacks its link to a leader that the group has.
    /// Or another member cannot connect to it.
    pub is_behind: bool,
    /// The member would lead: it has a working disk and a priority, and is not about to exit.
    pub is_willing: bool,
    /// How long ago the member was last heard, in milliseconds.
    pub silent_ms: Option<u64>,
    /// The member's replication offset when it was last heard.
    pub offset: u64,
}

impl Member {
    /// The leader of our group, if we know of one now.
    pub(crate) fn leader(&self) -> Option<Id> {
        match self.voter.role() {
            Role::Leader => Some(self.voter.name()),
            _ => self.other_leader().map(Status::member),
        }
    }

    pub(crate) fn view(&self, now: Now) -> GroupView {
        let (leader, own) = (self.leader(), self.status(now));
        // A follower's own stamp may be old.
        let leaders = self.other_leader().filter(|_| self.leadership.is_none());
        let stamp = leaders.map_or(self.voter.stamp(), |status| status.ballot.stamp.as_ref());
        let seats = stamp.map(|stamp| &stamp.seats);
        let listed = || self.settings.addresses.iter().cloned().map(Seat::vacant);
        let mut seats = seats.map_or_else(|| listed().collect(), |seats| seats.all.clone());
        // A shard has no use for its witnesses unless they are on its panel.
        let votes = |id| stamp.is_some_and(|stamp| stamp.rosters().any(|r| r.contains(id)));
        seats.retain(|seat| !seat.address.is_witness() || seat.holder.is_some_and(votes));
        let heard = |id: Id| match id == self.voter.name() {
            true => own.as_ref().map(|status| (status, now.mono_us, true)),
            false => {
                (self.peers.known(id)).map(|peer| (&peer.status, peer.heard_us, peer.is_present))
            }
        };
        let describe = |seat: Seat| {
            let server = seat.holder.or(self.peers.at(&seat.address));
            let last = server.and_then(heard);
            let counts = |id| stamp.is_some_and(|stamp| stamp.rosters().all(|r| r.contains(id)));
            MemberView {
                name: seat.holder.as_ref().map(Id::to_string).unwrap_or_default(),
                role: match () {
                    () if seat.is_witness || last.is_some_and(|l| l.0.ballot.is_witness) => {
                        "witness"
                    }
                    () if server.is_some() && server == leader => "leader",
                    () => "follower",
                },
                is_me: server == Some(self.voter.name()),
                votes: seat.holder.is_some_and(counts),
                is_present: last.is_some_and(|(.., is_present)| is_present),
                is_intact: last.is_some_and(|(status, ..)| status.ballot.is_intact),
                is_behind: last.is_some_and(|(status, ..)| {
                    status.is_behind && (leader.is_some() || status.fitness == Fitness::Stuck)
                        || self.is_unreached(status.member())
                }),
                is_willing: last.is_some_and(|(status, ..)| status.fitness >= Fitness::Willing),
                silent_ms: last.map(|(_, heard_us, _)| now.mono_us.saturating_sub(heard_us) / 1000),
                offset: last.map_or(0, |(status, ..)| status.offset),
                sentinel_port: last.and_then(|(status, ..)| status.sentinel_port),
                address: seat.address,
            }
        };
        let helps = |s: &Status| s.ballot.is_intact && !s.is_behind && s.fitness != Fitness::Stuck;
        let is_sound = |id: Id| {
            heard(id).is_some_and(|(s, _, is_present)| is_present && helps(s))
                && !self.is_unreached(id)
        };
        let spare = |roster: &Roster| {
            // The leader of a shard is on its panel, too, and may take that one's vote with it.
            let left = |lost| roster.votes_of(|id| id != lost && is_sound(id));
            let after_one = roster.voters().map(left).min().unwrap_or(0);
            (after_one + 1)
                .min(roster.votes_of(is_sound))
                .saturating_sub(roster.quorum())
        };
        let rosters = || stamp.into_iter().flat_map(Stamp::rosters);
        GroupView {
            state: match self.voter.role() {
                Role::Leader => "leader",
                Role::Candidate => "candidate",
                Role::Follower if leader.is_none() || self.obstacle.is_some() => "waiting",
                Role::Follower if self.voter.is_witness() => "witness",
                Role::Follower => "follower",
            },
            name: self.voter.name().to_string(),
            term: self.voter.term().number,
            generation: stamp.map_or(0, |stamp| stamp.lineage().1),
            leader: leader.and_then(|id| self.address_of(id)).cloned(),
            obstacle: self.obstacle.clone(),
            quorum: rosters().map(Roster::quorum).max().unwrap_or(0),
            spare: rosters().map(spare).min().unwrap_or(0),
            members: seats.into_iter().map(describe).collect(),
        }
    }
}
