//! The model's state, and what may happen in it.

use super::super::founding::charter;
use super::super::seats::Seats;
use super::super::stamp::{Id, Position, Roster, Stamp, Term};
use super::super::voter::{Ballot, Role};
use super::history::{History, Mistake};
use super::server::{Fault, NAMES, Server, Tally};
use super::{Budget, Case, PANEL, Servers};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};

/// States share what they have in common.
#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) struct World {
    pub servers: Vec<Arc<Server>>,
    /// The first ballot of each candidate and leader, and each stamp for witnesses. They may arrive at any later time.
    ballots: Arc<Vec<OldBallot>>,
    offers: Arc<Vec<Stamp>>,
    /// With leases: what each server has shown at the very beginning.
    first_ballots: Arc<Vec<Ballot>>,
    pub history: Arc<History>,
    pub budget: Budget,
    /// The last name that was given.
    last_name: u64,
}

#[derive(Clone, Debug, PartialEq)]
struct OldBallot(Ballot);

/// What the server with this index does.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Action(pub usize, pub Transition);

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Transition {
    /// Stands for a term after this number and its own; without data, as a founder.
    Stand(u64),
    /// Stands for a new generation.
    Recover,
    /// On the ballot that has this term and role.
    Vote(Term, Role),
    Follow(Term, Role),
    TakeOffice,
    Resign,
    Write,
    BeginChange(Servers),
    EndChange,
    /// From the leader of its term.
    Receive,
    /// The leader of its term tells it where their data differs; and it drops what follows.
    BeSentBack,
    GoBack,
    /// The offer with this position.
    Witness(Position),
    Sync,
    Save,
    SwitchPolicy,
    BeginStop,
    /// The server's leases run out, first at their holders.
    Unbind,
    Restart(Fault),
}

/// Only what a follower reads, so that states which differ in the rest are one.
impl Hash for OldBallot {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let stamp = (self.0.stamp.as_ref()).filter(|_| self.0.role == Role::Leader);
        (self.0.term, self.0.role, stamp.map(Stamp::lineage)).hash(hasher);
    }
}

/// Servers and their first names are letters, and later names go on in the alphabet.
impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let letter = |index: u64| char::from(b'A' + index as u8);
        let term = |term: Term| alloc::format!("{}{}", term.number, letter(term.leader.0 - 1));
        write!(f, "{} ", letter(self.0 as u64))?;
        match self.1 {
            Transition::Vote(of, _) => write!(f, "Vote({})", term(of)),
            Transition::Follow(of, _) => write!(f, "Follow({})", term(of)),
            Transition::Witness(at) => write!(f, "Witness({}.{})", term(at.term), at.index),
            step => write!(f, "{step:?}"),
        }
    }
}

/// Voters read nothing else of seats.
fn seats(generation: u64) -> Seats {
    let all = Vec::new();
    Seats { generation, all }
}

impl World {
    pub(crate) fn new(case: &Case) -> World {
        let server = |index: usize| {
            let (is_witness, is_lazy) =
                (case.witnesses.contains(&index), case.lazy.contains(&index));
            let mut server = Server::new(Id(index as u64 + 1), is_witness, is_lazy);
            server.end_turn(false, false);
            Arc::new(server)
        };
        let servers: Vec<_> = (0..case.servers).map(server).collect();
        let ballots = servers.iter().filter_map(|server| server.voter.ballot());
        let mut world = World {
            first_ballots: Arc::new(ballots.filter(|_| case.has_leases).collect()),
            servers,
            ballots: Arc::default(),
            offers: Arc::default(),
            history: Arc::default(),
            budget: case.budget,
            last_name: case.servers as u64,
        };
        let mut script = Vec::new();
        if !case.is_unfounded {
            let (number, leader) = (1, Id(1));
            let others = || (case.founders.iter()).filter(|index| ![0, PANEL].contains(index));
            let term = Term { number, leader };
            let copy = |index| match case.witnesses.contains(index) {
                true => Transition::Witness(Position { term, index: 0 }),
                false => Transition::Receive,
            };
            script.push(Action(0, Transition::Stand(0)));
            script.extend(others().map(|i| Action(*i, Transition::Vote(term, Role::Candidate))));
            script.push(Action(0, Transition::TakeOffice));
            script.extend(others().map(|index| Action(*index, copy(index))));
        }
        let mut quick = case.clone();
        (quick.slow_syncs, quick.slow_saves) = (&[], &[]);
        for action in script.iter().chain(case.opening) {
            world = (world.after(&quick, *action)).unwrap_or_else(|| panic!("refused: {action}"));
            world.budget = case.budget;
        }
        world
    }

    // ── What may happen ─────────────────────────────────────────────────────────────────────────

    /// Voters are asked for all that they could do, and refuse by themselves.
    pub(crate) fn actions(&self, case: &Case, actions: &mut Vec<Action>) {
        for (index, server) in self.servers.iter().enumerate() {
            let mut may = |is_possible: bool, step| {
                actions.extend(is_possible.then_some(Action(index, step)));
            };
            let (voter, left) = (&server.voter, self.budget);
            let (leads, has_stamp) = (voter.marks().is_some(), voter.stamp().is_some());
            if case.candidates.contains(&index) {
                let (stands, latest) = (left.candidacies > 0, self.latest_term().number);
                may(stands, Transition::Stand(0));
                may(
                    stands && latest > voter.term().number,
                    Transition::Stand(latest),
                );
                may(
                    left.recoveries > 0 && has_stamp && !leads,
                    Transition::Recover,
                );
            }
            for OldBallot(ballot) in self.ballots.iter() {
                may(true, Transition::Vote(ballot.term, ballot.role));
                may(true, Transition::Follow(ballot.term, ballot.role));
            }
            for offer in self.offers.iter() {
                may(voter.may_take(offer), Transition::Witness(offer.position));
            }
            may(voter.role() == Role::Candidate, Transition::TakeOffice);
            may(leads && case.has_leases, Transition::Resign);
            may(leads && left.writes > 0, Transition::Write);
            for roster in case.rosters {
                may(leads && left.changes > 0, Transition::BeginChange(roster));
            }
            may(leads && !case.rosters.is_empty(), Transition::EndChange);
            let is_behind = |leader: &Server| leader.data != server.data;
            may(
                self.source_of(server).is_some_and(is_behind),
                Transition::Receive,
            );
            may(
                left.returns > 0 && self.source_of(server).is_some(),
                Transition::BeSentBack,
            );
            let is_saved = voter.is_saved() && server.saving.is_none();
            may(voter.back_to().is_some() && is_saved, Transition::GoBack);
            may(server.data != server.synced, Transition::Sync);
            may(server.saving.is_some(), Transition::Save);
            may(
                voter.is_bound() && !case.has_endless_leases,
                Transition::Unbind,
            );
            if case.failing.contains(&index) {
                may(
                    left.switches > 0 && !server.is_stopping,
                    Transition::SwitchPolicy,
                );
                may(
                    left.switches > 0 && !server.is_stopping,
                    Transition::BeginStop,
                );
                for &fault in case.faults {
                    may(
                        left.restarts > 0 && server.can_suffer(fault),
                        Transition::Restart(fault),
                    );
                }
            }
        }
    }

    fn latest_term(&self) -> Term {
        self.ballots.last().map(|b| b.0.term).unwrap_or_default()
    }

    fn leader_of(&self, term: Term) -> Option<usize> {
        let leads = |s: &Arc<Server>| s.voter.marks().is_some() && s.voter.term() == term;
        self.servers.iter().position(leads)
    }

    /// The leader from which a server may take data, and to which it acknowledges it.
    fn source_of(&self, server: &Server) -> Option<&Server> {
        let voter = &server.voter;
        let leader = &self.servers[self.leader_of(voter.durable_term()?)?];
        let may = !voter.is_witness() && voter.may_take(leader.voter.stamp()?);
        may.then_some(leader)
    }

    fn roster(&self, servers: Servers) -> Roster {
        let name = |index: &usize| self.servers[*index].voter.name();
        let parts = servers.split(|index| *index == PANEL);
        let mut parts = parts.map(|part| part.iter().map(name).collect());
        Roster::with_panel(
            parts.next().unwrap_or_default(),
            parts.next().unwrap_or_default(),
        )
    }

    // ── One step ────────────────────────────────────────────────────────────────────────────────

    /// `None` if the voter refuses.
    pub(crate) fn after(&self, case: &Case, Action(index, step): Action) -> Option<World> {
        let before = &self.servers[index];
        let mut server = Server::clone(before);
        if !self.perform(case, &mut server, step) {
            return None;
        }
        let part = |s: &Server| (s.voter.term(), s.voter.role());
        if part(&server) != part(before) {
            server.tally = Tally::default();
        }
        let mut next = self.clone();
        next.servers[index] = Arc::new(server);
        // A voter must not rely on hearing of its disk between two saves.
        if step != Transition::Save {
            next.end_turn(case, index);
        }
        next.record(before, index, step);
        next.deliver(case);
        Some(next)
    }

    /// Changes only this server; false if nothing happens.
    fn perform(&self, case: &Case, server: &mut Server, step: Transition) -> bool {
        let ballot = |term, role| {
            let mut all = self.ballots.iter().map(|old| &old.0);
            let found = all.find(|b| (b.term, b.role) == (term, role));
            found.expect("it was shown")
        };
        let (voter, data) = (&mut server.voter, &mut server.data);
        let (position, generation) = (voter.position(), voter.stamp().map(|s| s.lineage().1));
        match step {
            Transition::Stand(number) => {
                let group = Id(self.ballots.len() as u64 + 1);
                let founds = generation.is_none();
                let charter = founds.then(|| Stamp {
                    roster: self.roster(case.founders),
                    ..charter(group, Vec::new(), seats(0))
                });
                let leader = Id::default();
                return voter.stand(Term { number, leader }, charter);
            }
            Transition::Recover => {
                let (group, generation) = voter.stamp().expect("it has data").lineage();
                let charter = charter(group, Vec::from([voter.name()]), seats(generation + 1));
                return voter.stand(Term::default(), Some(charter));
            }
            Transition::Vote(term, role) => return voter.vote(ballot(term, role)),
            Transition::Follow(term, role) => {
                let is_new = case.has_leases || term != voter.term();
                server.granted = case.has_leases.then_some(term);
                return voter.follow(ballot(term, role)) && is_new;
            }
            Transition::TakeOffice => voter.take_office(data),
            Transition::Write => voter.mark_writes(data),
            Transition::BeginChange(servers) => {
                let roster = self.roster(servers);
                if voter.stamp().is_some_and(|stamp| stamp.roster != roster) {
                    voter.begin_change(roster, seats(generation.unwrap_or(0)), data);
                }
            }
            Transition::EndChange => return voter.end_change(None, data),
            Transition::Witness(at) => {
                let offer = self.offers.iter().find(|offer| offer.position == at);
                voter.witness(offer.expect("it was offered"));
            }
            Transition::Resign => voter.resign(),
            Transition::Receive => {
                server.receive(&self.source_of(server).expect("it follows").data)
            }
            Transition::BeSentBack => {
                return server.be_sent_back(self.source_of(server).expect("it follows"));
            }
            Transition::GoBack => server.go_back(),
            Transition::Sync => server.sync(),
            Transition::Save => server.finish_save(),
            Transition::SwitchPolicy => server.is_lazy ^= true,
            Transition::BeginStop => server.is_stopping = true,
            Transition::Unbind => {
                voter.unbind();
                server.granted = None;
            }
            Transition::Restart(fault) => server.restart(fault, Id(self.last_name + 1)),
        }
        match step {
            Transition::TakeOffice => server.voter.marks().is_some(),
            Transition::BeginChange(_) | Transition::Witness(_) => {
                server.voter.position() != position
            }
            _ => true,
        }
    }

    /// Does what a step means beyond its server, which was like this before.
    fn record(&mut self, before: &Server, index: usize, step: Transition) {
        let server = Arc::clone(&self.servers[index]);
        let (voter, left) = (&server.voter, &mut self.budget);
        match step {
            Transition::Stand(_) => left.candidacies = left.candidacies.saturating_sub(1),
            Transition::Recover => left.recoveries = left.recoveries.saturating_sub(1),
            Transition::BeSentBack => left.returns = left.returns.saturating_sub(1),
            Transition::Write => left.writes = left.writes.saturating_sub(1),
            Transition::BeginChange(_) => left.changes = left.changes.saturating_sub(1),
            Transition::SwitchPolicy | Transition::BeginStop => {
                left.switches = left.switches.saturating_sub(1)
            }
            Transition::Restart(fault) => {
                left.restarts = left.restarts.saturating_sub(1);
                self.last_name = self.last_name.max(voter.name().0);
                let history = Arc::make_mut(&mut self.history);
                history.excuse(&self.servers, fault.destroys());
                if fault.destroys() {
                } else if before
                    .voter
                    .ballot()
                    .is_some_and(|b| b.member != voter.name())
                {
                    history.mistake = Some(Mistake::LostName);
                } else if before.should_remember() && !voter.is_intact() {
                    history.mistake = Some(Mistake::LostMemory);
                }
            }
            Transition::TakeOffice => {
                let stamp = voter.stamp().expect("a leader has one");
                Arc::make_mut(&mut self.history).note_office(stamp, &server.data);
            }
            Transition::Receive => {
                let lineage = |server: &Server| server.voter.stamp().map(Stamp::lineage);
                let both = lineage(before).zip(lineage(&server));
                if both.is_some_and(|(old, new)| old.0 != new.0 || old.1 > new.1) {
                    Arc::make_mut(&mut self.history).mistake = Some(Mistake::TookOlderLineage);
                }
            }
            Transition::Unbind => {
                for holder in &mut self.servers {
                    if holder.tally.grants.has(voter.name()) {
                        Arc::make_mut(holder).tally.grants.set(voter.name(), false);
                    }
                }
            }
            _ => {}
        }
    }

    fn server_mut(&mut self, index: usize) -> &mut Server {
        Arc::make_mut(&mut self.servers[index])
    }

    fn end_turn(&mut self, case: &Case, index: usize) {
        let is_in = |servers: Servers| servers.contains(&index);
        (self.server_mut(index)).end_turn(is_in(case.slow_syncs), is_in(case.slow_saves));
    }

    // ── What arrives at once ────────────────────────────────────────────────────────────────────

    fn deliver(&mut self, case: &Case) {
        let all = 0..self.servers.len();
        all.clone().for_each(|index| self.admit(case, index));
        let ballots: Vec<Ballot> = (self.servers.iter())
            .filter_map(|server| server.voter.ballot())
            .collect();
        ballots.iter().for_each(|ballot| self.keep(ballot));
        all.clone().for_each(|i| self.grant(case, i, &ballots));
        for index in all {
            match self.servers[index].voter.role() {
                Role::Follower => {}
                Role::Candidate => self.count(index, &ballots),
                Role::Leader => self.lead(case, index, &ballots),
            }
        }
    }

    /// The handshake of a server that has to recover its memory. For the others it changes nothing.
    fn admit(&mut self, case: &Case, index: usize) {
        let server = &self.servers[index];
        let is_due = !server.voter.is_intact() && server.admitted != Some(server.voter.term());
        if let Some(leader) = self.source_of(server).filter(|_| is_due) {
            let position = leader.voter.position();
            let server = self.server_mut(index);
            server.admitted = Some(position.term);
            server.voter.on_admitted(position);
            self.end_turn(case, index);
        }
    }

    fn keep(&mut self, ballot: &Ballot) {
        let key = |b: &Ballot| (b.term, b.role == Role::Leader);
        if ballot.role != Role::Follower
            && let Err(at) = (self.ballots).binary_search_by_key(&key(ballot), |old| key(&old.0))
        {
            Arc::make_mut(&mut self.ballots).insert(at, OldBallot(ballot.clone()));
        }
    }

    /// Passes a server's lease on once its ballot has that term, and unbinds it if any ballot shows a resignation.
    fn grant(&mut self, case: &Case, index: usize, ballots: &[Ballot]) {
        let (server, name) = (&self.servers[index], self.servers[index].voter.name());
        let is_shown = |term: &Term| ballots.iter().any(|b| (b.member, b.term) == (name, *term));
        if let Some(term) = server.granted.filter(is_shown) {
            self.server_mut(index).granted = None;
            if let Some(leader) = self.leader_of(term) {
                self.server_mut(leader).tally.grants.set(name, true);
            }
        }
        let voter = &self.servers[index].voter;
        let old = self.ballots.iter().map(|old| &old.0);
        let mut all = old.chain(ballots).chain(self.first_ballots.iter());
        if voter.is_bound() && (!case.has_leases || all.any(|b| voter.shows_resignation(b))) {
            self.server_mut(index).voter.unbind();
        }
    }

    fn count(&mut self, index: usize, ballots: &[Ballot]) {
        let Server { voter, tally, .. } = self.server_mut(index);
        let name = voter.name();
        for ballot in ballots.iter().filter(|ballot| ballot.member != name) {
            if !tally.intact_votes.has(ballot.member) {
                voter.count(ballot);
                let is_counted = ballot.term == voter.term() && voter.would_count(ballot);
                (tally.intact_votes).set(ballot.member, is_counted && ballot.is_intact);
            }
        }
    }

    /// Commits, and makes an offer to the witnesses.
    fn lead(&mut self, case: &Case, index: usize, ballots: &[Ballot]) {
        let leader = &*self.servers[index];
        let (mut held, marks) = (leader.tally.held, leader.voter.marks());
        if marks.is_some_and(|marks| marks.first_pending().is_some()) {
            let mut note = |name: Id, offset: u8| {
                held[name.0 as usize] = held[name.0 as usize].max(offset);
            };
            for server in &self.servers {
                let follows = self
                    .source_of(server)
                    .is_some_and(|s| core::ptr::eq(s, leader));
                if follows && server.data.is_prefix_of(&leader.data) {
                    note(server.voter.name(), server.acknowledged() as u8);
                }
            }
            for ballot in ballots {
                note(ballot.member, leader.voter.held_by_witness(ballot) as u8);
            }
            self.commit(index, held);
        }
        let voter = &self.servers[index].voter;
        if !case.witnesses.is_empty()
            && let Some(offer) = voter.synced_change()
            && let Err(at) = (self.offers).binary_search_by_key(&offer.position, |o| o.position)
        {
            Arc::make_mut(&mut self.offers).insert(at, offer);
        }
    }

    fn commit(&mut self, index: usize, held: [u8; NAMES]) {
        let Server {
            voter, data, tally, ..
        } = Arc::make_mut(&mut self.servers[index]);
        voter.commit(|name| held[name.0 as usize].into());
        let (marks, stamp) = voter.marks().zip(voter.stamp()).expect("it leads");
        let own = data.0.iter().zip(1..);
        let own = own.filter(|(entry, _)| entry.position.term == voter.term());
        let mut settled = 0;
        for (entry, offset) in own {
            if entry.position.index == 0 {
                settled = marks.committed.max(offset - 1);
            }
            // An established leader shows what it has inherited.
            let is_shown = entry.position.index == 0 && voter.is_established();
            if (offset <= marks.committed || is_shown) && !self.history.has_commit(entry.position) {
                let is_write = entry.stamp.is_none();
                Arc::make_mut(&mut self.history).note_commit(stamp, entry.position, is_write);
            }
        }
        for (kept, held) in tally.held.iter_mut().zip(held) {
            *kept = if u64::from(held) > settled { held } else { 0 };
        }
    }
}
