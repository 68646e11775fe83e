//! A member's initiative: whom it follows, whom it supports if there is no leader, and when it stands itself.
//!
//! It acts on the latest status of each server, not on messages, so none of them needs to arrive, and none twice.
//! Nothing here can make the group unsafe, except the times of [leases](super::lease): the [`Voter`] refuses the rest.

use super::fingerprints::Fingerprints;
use super::founding::{self, Founding};
use super::leadership::Leadership;
use super::lease::{self, Clock};
use super::peers::Peers;
use super::seats::Seats;
use super::shard::Shard;
use super::slack::{self, Slack};
use super::stamp::{Id, Position, Roster, Stamp, Term};
use super::status::{Applicant, Fitness, Status};
use super::voter::{Role, Voter};
use super::{Facts, GroupSettings};
use crate::ReplId;
use crate::actions::Outbox;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::Now;
use reprise_base::random::Random;
use reprise_config::Endpoint;

/// The present state of the server that this member runs in.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Local {
    pub facts: Facts,
    /// The server's disk fails, or does not keep up.
    pub is_stuck: bool,
    /// The disk has lately not kept up.
    pub has_lagged: bool,
    /// The append-only file is on, and the disk works.
    pub is_healthy: bool,
    /// The data lacks commands of the leader.
    pub is_incomplete: bool,
    /// The data in memory has writes of a script that does not end. The journal and the files have none of them.
    pub is_void: bool,
    pub is_primary: bool,
    /// As a replica: the link to the primary is up.
    pub is_linked: bool,
    /// As a primary of a cluster: a group of its own would promise no less than it does now.
    pub may_found: bool,
    pub history: ReplId,
    pub offset: u64,
}

/// This server as a member of its group. Times are monotonic microseconds.
#[derive(Debug)]
pub(crate) struct Member {
    pub voter: Voter,
    pub peers: Peers,
    pub settings: GroupSettings,
    pub local: Local,
    /// The member's shard: only in a cluster, and not for a witness.
    pub shard: Option<Shard>,
    pub clock: Clock,
    pub leadership: Option<Leadership>,
    pub slack: Slack,
    process: Id,
    serial: u64,
    random: Random,
    bound_until_us: u64,
    /// Our last lease: its term, and its end on the leader's clock.
    granted: (Term, u64),
    /// The last leader that we have seen, and where.
    followed: Option<(Term, Endpoint)>,
    supports: Option<Id>,
    can_win: bool,
    /// The member that we have handed over to, and the time until which we support it.
    successor: Option<(Id, u64)>,
    /// We stand for a new generation, alone.
    recovers: bool,
    /// We were elected [against our directive](Member::is_passive), and have followed nobody since.
    stands_in: bool,
    /// An operator has let the group replace our data.
    yields: bool,
    /// Why we have no leader, unless we only wait for an election.
    pub obstacle: Option<String>,
    /// What our status says of users and directives.
    pub fingerprints: Fingerprints,
    /// The next time at which a timer may change something.
    pub next_us: u64,
}

impl Member {
    pub(crate) fn new(
        now: Now,
        voter: Voter,
        settings: GroupSettings,
        local: Local,
        mut random: Random,
    ) -> Member {
        Member {
            voter,
            peers: Peers::default(),
            settings,
            local,
            shard: None,
            clock: Clock::new(now),
            leadership: None,
            slack: Slack::default(),
            process: Id(random.word()),
            serial: 0,
            random,
            bound_until_us: now.mono_us + lease::LONGEST_US,
            granted: Default::default(),
            followed: None,
            supports: None,
            can_win: false,
            successor: None,
            recovers: false,
            stands_in: false,
            yields: false,
            obstacle: None,
            fingerprints: Fingerprints::default(),
            next_us: 0,
        }
    }

    /// Randomness for another member in this process.
    pub(crate) fn split_random(&mut self) -> Random {
        Random::new(self.random.seed(), "witness")
    }

    // ── Statuses ────────────────────────────────────────────────────────────────────────────────

    /// Our status, without advancing `serial`; `None` until our name is durable.
    pub(crate) fn status(&self, now: Now) -> Option<Status> {
        let ballot = self.voter.ballot()?;
        let (term, lease_us) = self.granted;
        let applicant = ballot.stamp.is_none().then(|| Applicant {
            list: self.settings.digest,
            history: self.local.history,
            has_data: self.has_own_data(),
            is_primary: self.local.is_primary,
        });
        Some(Status {
            process: self.process,
            serial: self.serial,
            sent_us: self.clock.read(now),
            lease_us: if term == ballot.term { lease_us } else { 0 },
            ballot,
            address: self.address_of(self.voter.name()).cloned(),
            sentinel_port: self.settings.sentinel_port,
            unreached: self.unreached().collect(),
            supports: self.supports,
            successor: self.successor.map(|(successor, _)| successor),
            can_win: self.can_win,
            fitness: self.fitness(),
            is_stopping: self.local.facts.is_stopping,
            is_passive: self
                .shard
                .as_ref()
                .is_some_and(|shard| !shard.may_take_over),
            is_behind: self.is_behind(),
            is_saving: self.voter.is_witness() && !self.voter.is_saved(),
            proves: true,
            slack_s: self.slack.seconds(now.mono_us),
            fingerprints: (!self.settings.addresses.is_empty()).then_some(self.fingerprints),
            offset: self.local.offset,
            for_witness: (self.leadership.as_ref()).and_then(|l| l.for_witness.clone()),
            applicant,
        })
    }

    pub(crate) fn next_status(&mut self, now: Now) -> Option<Status> {
        self.clock.update(now);
        self.serial += 1;
        self.status(now)
    }

    /// Takes a status that has come as an answer from an address, or in a call.
    ///
    /// # Errors
    /// It is from another server that has our name.
    pub(crate) fn hear(
        &mut self,
        now: Now,
        from: Option<&Endpoint>,
        status: Status,
    ) -> Result<(), &'static str> {
        let (member, is_own) = (status.member(), status.process == self.process);
        if member == self.voter.name() && !is_own {
            return Err("ERR Another server has a copy of this one's group.conf");
        }
        if let Some(address) = from {
            self.peers.note_answer(address, Some(member));
        }
        if !is_own {
            self.peers.hear(now.mono_us, status, from.is_some());
        }
        // Follow at once, so that our answer grants the lease.
        if member == self.voter.term().leader && self.leadership.is_none() {
            self.follow(member);
        }
        Ok(())
    }

    /// The addresses to call.
    pub(crate) fn addresses(&self) -> Vec<Endpoint> {
        let mut addresses = self.settings.addresses.clone();
        let leaders = self.peers.present().filter(|status| status.leads());
        let stamps = leaders.filter_map(|status| status.ballot.stamp.as_ref());
        let stamps = (stamps.filter(|stamp| self.voter.may_take(stamp))).chain(self.voter.stamp());
        for stamp in stamps {
            let seats = stamp.seats.all.iter();
            addresses.extend(seats.map(|seat| seat.address.clone()));
            // A member may have moved.
            let holders = self.peers.present().filter(|s| stamp.names(s.member()));
            addresses.extend(holders.filter_map(|status| status.address.clone()));
        }
        if let Some(shard) = &self.shard {
            addresses.extend(shard.nodes.keys().cloned());
            let has_group = self.voter.stamp().is_some();
            addresses.retain(|at| *at != shard.me && (has_group || !at.is_witness()));
        }
        addresses.sort_unstable();
        addresses.dedup();
        addresses
    }

    /// A node of a cluster knows its own address without calling it.
    pub(crate) fn note_own_address(&mut self) {
        if let Some(shard) = &self.shard {
            self.peers.note_answer(&shard.me, Some(self.voter.name()));
        }
    }

    // ── What it knows ───────────────────────────────────────────────────────────────────────────

    pub(crate) fn seats(&self) -> Option<&Seats> {
        Some(&self.voter.stamp()?.seats)
    }

    /// Where a server answers; its seat's address, if it does so there.
    pub(crate) fn address_of(&self, member: Id) -> Option<&Endpoint> {
        let seat = self.seats().and_then(|seats| seats.of(member));
        (self.peers).address_of(member, seat.map(|seat| &seat.address))
    }

    /// For messages: where a server answers, or else its name.
    pub(crate) fn place_of(&self, member: Id) -> String {
        (self.address_of(member)).map_or(format!("{member}"), |address| format!("{address}"))
    }

    /// The members that we hear, but at no address that we call. (The witness of a shard calls nobody.)
    fn unreached(&self) -> impl Iterator<Item = Id> {
        let stamp = self.voter.stamp().filter(|_| self.settings.is_set());
        let is_member = move |id: &Id| stamp.is_some_and(|stamp| stamp.names(*id));
        let members = self.peers.present().map(Status::member).filter(is_member);
        members.filter(|id| self.address_of(*id).is_none())
    }

    /// Whether a member that is present could not connect to this one, and so could not follow it.
    pub(crate) fn is_unreached(&self, member: Id) -> bool {
        let lacks = |s: &Status| self.voter.is_kin(&s.ballot) && s.unreached.contains(&member);
        self.unreached().any(|id| id == member) || self.peers.present().any(lacks)
    }

    /// The most slack that we or another member need, in microseconds. One whose connection has ended is not just busy.
    pub(crate) fn slack_us(&self, now_us: u64) -> u64 {
        let connected = (self.peers.present()).filter(|s| self.address_of(s.member()).is_some());
        let seconds = connected.map(|status| status.slack_s);
        slack::in_us(seconds.fold(self.slack.seconds(now_us), u64::max))
    }

    /// Whether `holds` is true of each of our rosters.
    pub(crate) fn all_rosters(&self, holds: impl Fn(&Roster) -> bool) -> bool {
        (self.voter.stamp()).is_some_and(|stamp| stamp.rosters().all(holds))
    }

    pub(crate) fn fitness(&self) -> Fitness {
        let (local, name) = (&self.local, self.voter.name());
        let is_fit = local.is_healthy
            && !local.facts.is_retiring
            && !self.has_left_shard()
            && (self.leadership.is_some() || self.is_electable(|s| self.voter.is_kin(&s.ballot)))
            && (self.voter.stamp()).is_some_and(|stamp| stamp.roster.contains(name));
        let is_willing = self.settings.may_lead && !self.stands_in && !self.is_passive();
        match (is_fit, is_willing) {
            _ if local.is_stuck => Fitness::Stuck,
            (false, _) => Fitness::Unfit,
            _ if self.shard.as_ref().is_some_and(|shard| shard.is_ordered) => Fitness::Ordered,
            _ if local.has_lagged => Fitness::Lagging,
            (true, false) => Fitness::Reluctant,
            (true, true) => Fitness::Willing,
        }
    }

    /// Whether a server that is present, or this one, has a disk on which nobody can count.
    pub(crate) fn is_stuck(&self, member: Id) -> bool {
        match member == self.voter.name() {
            true => self.local.is_stuck,
            false => (self.peers.get(member)).is_some_and(|s| s.fitness == Fitness::Stuck),
        }
    }

    fn is_behind(&self) -> bool {
        let gets_writes = self.leadership.is_some() || self.local.is_linked;
        !(self.voter.is_witness() || self.local.is_healthy && gets_writes && !self.local.is_void)
    }

    fn has_own_data(&self) -> bool {
        !(self.local.facts.is_blank || self.yields || self.voter.is_witness())
    }

    /// The latest leader of our group that is present, other than ourselves.
    pub(crate) fn other_leader(&self) -> Option<&Status> {
        let lineage = |status: &Status| status.ballot.stamp.as_ref().map(Stamp::lineage);
        let is_ours = |stamp: &Stamp| match self.voter.stamp() {
            Some(_) => self.voter.may_take(stamp),
            None => self.is_invited(stamp),
        };
        // The shard that we have left may still have a seat for us.
        let is_near = |status: &Status| match (&self.shard, self.voter.stamp(), &status.address) {
            (Some(shard), None, Some(node)) => shard.nodes.contains_key(node),
            _ => true,
        };
        let leaders = self.peers.present().filter(|s| s.leads() && is_near(s));
        let ours = leaders.filter(|status| status.ballot.stamp.as_ref().is_some_and(is_ours));
        ours.max_by_key(|status| (lineage(status), status.ballot.term))
    }

    /// Whether a group names us, or has a seat at our address.
    pub(crate) fn is_invited(&self, stamp: &Stamp) -> bool {
        let name = self.voter.name();
        let mut seats = stamp.seats.all.iter();
        stamp.names(name) || seats.any(|seat| self.peers.at(&seat.address) == Some(name))
    }

    /// The leader whose data we take.
    pub(crate) fn followed(&self) -> Option<&Endpoint> {
        let (term, address) = self.followed.as_ref()?;
        (Some(*term) == self.voter.durable_term() && !self.voter.is_witness()).then_some(address)
    }

    // ── Without an office ───────────────────────────────────────────────────────────────────────

    /// Does all that a member has to do while it does not lead.
    pub(crate) fn update(&mut self, now: Now, out: &mut Outbox) {
        let now_us = now.mono_us;
        if self.has_to_give_up_data() {
            out.notice("This node has left its shard, and gives up its place in that one's group");
            self.give_up_data();
        }
        let owner = self.peers.known(self.voter.term().leader);
        let has_resigned =
            owner.is_some_and(|peer| self.voter.shows_resignation(&peer.status.ballot));
        if has_resigned || now_us >= self.bound_until_us {
            self.voter.unbind();
        }
        if has_resigned {
            self.followed = None;
        }
        self.successor.take_if(|(_, until_us)| now_us >= *until_us);
        (self.supports, self.can_win, self.obstacle) = (None, false, None);
        let leader = self.other_leader().map(Status::member);
        match leader {
            _ if self.recovers => self.supports = Some(self.voter.name()),
            Some(leader) if self.follow(leader) => {}
            _ => self.seek_leader(now, leader, out),
        }
        if self.bound_until_us > now_us {
            self.next_us = self.next_us.min(self.bound_until_us);
        }
    }

    /// Follows a server, if it leads and we may.
    fn follow(&mut self, leader: Id) -> bool {
        let Some(peer) = self.peers.known(leader).filter(|peer| peer.is_present) else {
            return false;
        };
        let (status, ballot) = (&peer.status, &peer.status.ballot);
        if self.reason_not_to_follow(status).is_some()
            || self.recovers
            || !self.voter.follow(ballot)
        {
            return false;
        }
        let length_us = self.settings.lease_us();
        self.bound_until_us = self.bound_until_us.max(peer.heard_us + length_us);
        self.granted = (ballot.term, status.sent_us + lease::usable(length_us));
        if let Some(stamp) = &status.for_witness {
            self.voter.witness(stamp);
        }
        let seat = (ballot.stamp.as_ref()).and_then(|stamp| stamp.seats.of(leader));
        if let Some(address) = self
            .peers
            .address_of(leader, seat.map(|seat| &seat.address))
        {
            self.followed = Some((ballot.term, address.clone()));
        }
        (self.supports, self.can_win, self.successor) = (Some(leader), false, None);
        self.stands_in = false;
        true
    }

    fn reason_not_to_follow(&self, leader: &Status) -> Option<&'static str> {
        let stamp = leader.ballot.stamp.as_ref()?;
        // A server that the group names has agreed to give up its own data.
        // A replica in a cluster has agreed by following its primary.
        let has_agreed =
            self.voter.stamp().is_some() || stamp.names(self.voter.name()) || self.shard.is_some();
        if !self.is_invited(stamp) && self.shard.is_some() {
            Some("the leader has no seat for this node")
        } else if !self.is_invited(stamp) {
            Some("this server is not a member of its group. GROUP ADD makes it one")
        } else if !has_agreed && self.has_own_data() {
            Some("this server has data of its own. GROUP JOIN lets the group replace it")
        } else {
            None
        }
    }

    /// Votes, stands, or says whom it would vote for. There may be a `leader` whom we cannot follow.
    fn seek_leader(&mut self, now: Now, leader: Option<Id>, out: &mut Outbox) {
        let name = self.voter.name();
        let refusal = leader.and_then(|leader| self.reason_not_to_follow(self.peers.get(leader)?));
        if let Some(reason) = refusal {
            (self.obstacle, self.followed) = (Some(reason.into()), None);
            return self.voter.resign();
        }
        let founding = match (self.voter.stamp(), self.status(now)) {
            (None, Some(own)) => (self.founding(&own))
                .map_err(|obstacle| self.obstacle = Some(obstacle))
                .ok(),
            _ => None,
        };
        let founder = founding.as_ref().map(|founding| founding.founder);
        let is_ours = |status: &&Status| match &status.ballot.stamp {
            Some(stamp) => self.voter.is_kin(&status.ballot) && stamp.names(name),
            // The first mark of the founder whom we have voted for can come before its status that has it.
            None => [founder, Some(self.voter.term().leader)].contains(&Some(status.member())),
        };
        let ours: Vec<&Status> = self.peers.present().filter(is_ours).collect();
        let candidates = (ours.iter()).filter(|s| s.ballot.role == Role::Candidate);
        let candidate = candidates.max_by_key(|status| status.ballot.term);
        if let Some(candidate) = candidate {
            self.voter.vote(&candidate.ballot);
        }
        let promised = candidate.filter(|status| status.ballot.term == self.voter.term());
        let can_win = self.is_electable(|status| self.voter.would_count(&status.ballot));
        self.supports = if let Some(candidate) = promised {
            Some(candidate.member())
        } else if self.voter.role() == Role::Candidate {
            Some(name)
        } else if leader.is_some() || self.voter.is_bound() {
            // A leader with an earlier term than ours stands again when it sees that.
            leader
        } else {
            founder.or_else(|| self.choose(&ours, can_win))
        };
        self.can_win = can_win && leader.is_none();
        if !can_win && leader.is_none() && self.voter.stamp().is_some() {
            self.obstacle = Some(self.why_not_electable());
        }
        if self.supports == Some(name) {
            self.campaign(founding, out);
        }
    }

    fn founding(&self, own: &Status) -> Result<Founding, String> {
        match &self.shard {
            Some(shard) => self.shard_founder(shard).map(Founding::alone),
            None => Founding::of(&self.settings.addresses, &self.peers, own),
        }
    }

    /// Whether we would be elected by the present members for which `votes` holds.
    fn is_electable(&self, votes: impl Fn(&Status) -> bool) -> bool {
        let vote = |id| match id == self.voter.name() {
            _ if self.is_stuck(id) => None,
            true => Some(self.voter.is_intact()),
            false => (self.peers.get(id).filter(|s| votes(s))).map(|s| s.ballot.is_intact),
        };
        let local = &self.local;
        !(self.voter.is_witness()
            || local.is_incomplete
            || local.is_void
            || local.is_stuck
            || local.facts.is_stopping
            || self.later_generation().is_some()
            || self.reason_not_to_stand().is_some())
            && self.all_rosters(|roster| roster.elects(vote))
    }

    /// A present server whose data is to replace ours, after `GROUP RECOVER`. Our roster may elect us without it, but then
    /// we would outbid its leader in each election that this one holds to get past our term.
    fn later_generation(&self) -> Option<Id> {
        let is_later = |status: &&Status| {
            let stamp = status.ballot.stamp.as_ref();
            !self.voter.is_kin(&status.ballot) && stamp.is_some_and(|s| self.voter.may_take(s))
        };
        self.peers.present().find(is_later).map(Status::member)
    }

    fn why_not_electable(&self) -> String {
        let is_there = |id| {
            id == self.voter.name()
                || (self.peers.get(id)).is_some_and(|s| self.voter.is_kin(&s.ballot))
        };
        let absent = self.absent_members().join(", ");
        if let Some(reason) = self.reason_not_to_stand() {
            reason.into()
        } else if self.local.is_void {
            "this server has to discard the writes of a script that does not end".into()
        } else if let Some(server) = self.later_generation() {
            let place = self.place_of(server);
            format!(
                "{place} has data of a later generation of the group. If that gets no leader, see GROUP RECOVER"
            )
        } else if !self.all_rosters(|roster| roster.has_quorum(is_there)) {
            format!(
                "a majority of the members is away or has lost its data ({absent}). If that is for good, see GROUP RECOVER"
            )
        } else if !self.all_rosters(|roster| roster.has_all(|id| !self.is_stuck(id))) {
            "the disk of a member fails, or is too slow".into()
        } else if absent.is_empty() {
            "another member has newer data".into()
        } else {
            format!(
                "acknowledged writes may be only on {absent}. If that is gone for good, see GROUP RECOVER"
            )
        }
    }

    /// Whether a member is not present with the group's data.
    pub(crate) fn is_absent(&self, member: Id) -> bool {
        member != self.voter.name()
            && (self.peers.get(member)).is_none_or(|s| !self.voter.is_kin(&s.ballot))
    }

    /// The addresses, or else the names, of the members that are not.
    fn absent_members(&self) -> Vec<String> {
        let rosters = self.voter.stamp().into_iter().flat_map(Stamp::rosters);

        let describe = |id: Id| match self.seats().and_then(|seats| seats.of(id)) {
            Some(seat) => format!("{}", seat.address),
            None => format!("{id}"),
        };
        let members = rosters.flat_map(Roster::voters);
        let mut absent: Vec<String> = members
            .filter(|id| self.is_absent(*id))
            .map(describe)
            .collect();
        absent.sort_unstable();
        absent.dedup();
        absent
    }

    /// Our trial vote. All rank those who can win alike, so the first of them gets the votes of all whom it sees.
    fn choose(&self, others: &[&Status], can_win: bool) -> Option<Id> {
        if let Some((successor, _)) = self.successor {
            return Some(successor);
        }
        // Not all see the last leader, so its choice counts only for a moment.
        let last_leader = self.peers.get(self.voter.term().leader);
        let heir = last_leader.and_then(|status| status.successor);
        let rank = |id: Id, fitness: Fitness, position: Position, offset: u64| {
            (Some(id) == heir, fitness, position, offset, id)
        };
        let (name, position) = (self.voter.name(), self.voter.position());
        let own = can_win.then(|| rank(name, self.fitness(), position, self.local.offset));
        let others = (others.iter().filter(|status| status.can_win))
            .map(|s| rank(s.member(), s.fitness, s.ballot.position(), s.offset));
        others.chain(own).max().map(|(.., id)| id)
    }

    /// Stands for as long as enough members support us, and counts their votes.
    fn campaign(&mut self, founding: Option<Founding>, out: &mut Outbox) {
        let (name, term) = (self.voter.name(), self.voter.term());
        for status in self.peers.present() {
            self.voter.count(&status.ballot);
        }
        if self.voter.is_elected() {
            return;
        }
        let supports = |status: &Status| {
            status.supports == Some(name) && self.voter.would_count(&status.ballot)
        };
        let is_supported = match &founding {
            Some(founding) => {
                let others = founding.members().filter(|id| *id != name);
                others
                    .map(|id| self.peers.get(id))
                    .all(|status| status.is_some_and(supports))
            }
            None => self.is_electable(supports),
        };
        // Also those whose votes do not count can follow us only in a term after theirs.
        let supporters = self.peers.present().filter(|s| s.supports == Some(name));
        let seen = supporters.map(|s| s.ballot.term).max().unwrap_or_default();
        if !is_supported {
            self.voter.resign();
        } else if self.voter.role() != Role::Candidate || seen > term {
            let charter = founding.map(|founding| founding.charter(Id(self.random.word())));
            if self.voter.stand(seen, charter) {
                let number = self.voter.term().number;
                out.notice(format!("Standing for term {number} of the group"));
            }
        }
    }

    // ── Changes of office ───────────────────────────────────────────────────────────────────────

    pub(crate) fn on_took_office(&mut self, now_us: u64) {
        let first = self.voter.marks().map_or(0, |marks| marks.last);
        self.leadership = Some(Leadership::new(now_us, first));
        self.stands_in |= self.is_passive() && !self.recovers;
        (self.supports, self.can_win) = (Some(self.voter.name()), false);
        (self.successor, self.obstacle, self.recovers) = (None, None, false);
    }

    /// Stops leading, in favour of this member if there is one.
    pub(crate) fn step_down(&mut self, now_us: u64, successor: Option<Id>) {
        self.voter.resign();
        self.leadership = None;
        self.successor = successor.map(|id| (id, now_us + self.settings.timeout_us));
    }

    /// `GROUP RECOVER FORCE`: stands for a new generation, of which we are the only member at first.
    pub(crate) fn recover(&mut self) -> Result<(), &'static str> {
        let name = self.voter.name();
        let (Some(stamp), Some(mut seats)) = (self.voter.stamp(), self.seats().cloned()) else {
            return Err("ERR This server has no data of a group");
        };
        let address = self
            .address_of(name)
            .ok_or("ERR This server is at none of the addresses of its group directive")?;
        let stamps = self.peers.present().filter_map(|s| s.ballot.stamp.as_ref());
        let ours = stamps
            .filter(|other| other.group == stamp.group)
            .chain([stamp]);
        seats.generation = ours.map(|stamp| stamp.lineage().1).max().unwrap_or(0) + 1;
        let others = match &self.shard {
            Some(shard) => shard.nodes.keys().cloned().collect(),
            None => self.settings.addresses.clone(),
        };
        super::seating::reset(&mut seats, &others, (name, address));
        let charter = founding::charter(stamp.group, Vec::from([name]), seats);
        let terms = self.peers.present().map(|status| status.ballot.term);
        let seen = terms.max().unwrap_or_default();
        self.voter.unbind();
        self.recovers = self.voter.stand(seen, Some(charter));
        Ok(())
    }

    /// `GROUP JOIN`: any group may replace our data. Without a group's data we keep our name, on which ours may count.
    pub(crate) fn join(&mut self) {
        match self.voter.stamp() {
            Some(_) => self.give_up_data(),
            None => self.yields = true,
        }
    }

    /// Becomes a new server, whose data any group may replace.
    pub(crate) fn give_up_data(&mut self) {
        let fresh = Id(self.random.word());
        self.voter = Voter::start(None, None, self.voter.is_witness(), fresh);
        (self.yields, self.followed, self.recovers) = (true, None, false);
        self.note_own_address();
    }
}
