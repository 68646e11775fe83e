//! What the model's leaders have promised to clients, and what must hold in each state. No server can see any of this.

use super::super::stamp::{Id, Position, Stamp, Term};
use super::Case;
use super::server::{Data, Names, Server};
use super::world::World;
use alloc::sync::Arc;
use alloc::vec::Vec;
use stateright::Property;

#[derive(Clone, Debug, Default, PartialEq, Hash)]
pub(crate) struct History {
    /// In ascending order of terms and of positions.
    pub offices: Vec<Office>,
    pub commits: Vec<Commit>,
    /// A fault has taken something that was durable.
    pub has_destroyed: bool,
    pub mistake: Option<Mistake>,
}

/// A leader has taken office.
#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) struct Office {
    pub term: Term,
    pub lineage: (Id, u64),
    members: Names,
    /// The positions of the marks that it had then.
    inherited: Vec<Position>,
}

/// A leader has committed a mark of its term, and with it all before.
#[derive(Clone, Copy, Debug, PartialEq, Hash)]
pub(crate) struct Commit {
    pub position: Position,
    pub lineage: (Id, u64),
    pub is_write: bool,
    /// The members of the rosters at the time of the commit.
    members: Names,
    /// The faults have gone beyond what a group can bear: at some moment none of these members had it.
    pub is_excused: bool,
}

/// What a single step can do wrong.
#[derive(Clone, Copy, Debug, PartialEq, Hash)]
pub(crate) enum Mistake {
    TookOlderLineage,
    LostName,
    LostMemory,
}

impl Office {
    /// Whether this leader has to respect what one of that term and lineage has done. An operator has given up what other
    /// generations have, but no founding may take a group's members.
    fn succeeds(&self, term: Term, (group, generation): (Id, u64), members: Names) -> bool {
        self.term > term
            && match self.lineage.0 == group {
                true => self.lineage.1 == generation,
                false => self.members.meets(members),
            }
    }
}

impl History {
    pub(crate) fn note_office(&mut self, stamp: &Stamp, data: &Data) {
        self.offices.push(Office {
            term: stamp.position.term,
            lineage: stamp.lineage(),
            members: Names::of(stamp),
            inherited: data.0.iter().map(|entry| entry.position).collect(),
        });
        self.offices.sort_by_key(|office| office.term);
    }

    pub(crate) fn has_commit(&self, position: Position) -> bool {
        self.commits.iter().any(|c| c.position == position)
    }

    pub(crate) fn note_commit(&mut self, stamp: &Stamp, position: Position, is_write: bool) {
        self.commits.push(Commit {
            position,
            lineage: stamp.lineage(),
            is_write,
            members: Names::of(stamp),
            is_excused: false,
        });
        self.commits.sort_by_key(|commit| commit.position);
    }

    /// After a restart. Forgetting excuses only the loss of a write; that of a term or a change takes a fault that `destroys`.
    pub(crate) fn excuse(&mut self, servers: &[Arc<Server>], destroys: bool) {
        self.has_destroyed |= destroys;
        for commit in (self.commits.iter_mut()).filter(|commit| commit.is_write || destroys) {
            let holds = |server: &Arc<Server>| {
                let data = match commit.is_write {
                    true => &server.data,
                    false => &server.synced,
                };
                commit.members.has(server.voter.name()) && data.has(commit.position)
            };
            commit.is_excused |= !servers.iter().any(holds);
        }
    }

    /// Whether a later leader lacks this.
    pub(crate) fn has_lost(&self, commit: &Commit) -> bool {
        let is_later = |office: &&Office| {
            office.succeeds(commit.position.term, commit.lineage, commit.members)
        };
        let mut later = self.offices.iter().filter(is_later);
        later.any(|office| !office.inherited.contains(&commit.position))
    }

    fn keeps(&self, writes: bool) -> bool {
        let mut binding = (self.commits.iter()).filter(|c| c.is_write == writes && !c.is_excused);
        binding.all(|commit| !self.has_lost(commit))
    }
}

impl Server {
    /// Whether the server answers reads alone.
    pub(crate) fn serves(&self) -> bool {
        self.voter.has_lease(|id| self.tally.grants.has(id))
    }
}

/// With the first property, a read under a lease thus shows every acknowledged write.
fn leases_exclude_successors(case: &Case, world: &World) -> bool {
    let serving = (world.servers.iter()).filter(|server| case.has_leases && server.serves());
    serving.filter_map(|s| s.voter.stamp()).all(|stamp| {
        let succeeds = |office: &Office| {
            office.succeeds(stamp.position.term, stamp.lineage(), Names::of(stamp))
        };
        !world.history.offices.iter().any(succeeds)
    })
}

/// Otherwise it would refuse its vote to everybody for ever.
fn witnesses_are_not_ahead(_: &Case, world: &World) -> bool {
    let mut witnesses = world.servers.iter().filter(|s| s.voter.is_witness());
    let is_on_a_disk = |position| (world.servers.iter()).any(|s| s.synced.position() >= position);
    world.history.has_destroyed || witnesses.all(|w| is_on_a_disk(w.voter.position()))
}

pub(crate) fn properties() -> [Property<Case>; 9] {
    let always = Property::<Case>::always;
    [
        always("every later leader has each acknowledged write", |_, w| {
            w.history.keeps(true)
        }),
        always("committed terms and changes are one history", |_, w| {
            w.history.keeps(false)
        }),
        always("a lease excludes later leaders", leases_exclude_successors),
        always("a position names one mark", |_, w| {
            let ascends = |s: &Arc<Server>| s.data.0.is_sorted_by(|a, b| a.position < b.position);
            (w.history.offices).is_sorted_by(|a, b| a.term < b.term)
                && w.servers.iter().all(ascends)
        }),
        always(
            "a witness is not ahead of all disks",
            witnesses_are_not_ahead,
        ),
        always("a witness never leads", |_, w| {
            let leads = |s: &Arc<Server>| s.voter.is_witness() && s.voter.marks().is_some();
            !w.servers.iter().any(leads)
        }),
        always(
            "no other group or earlier generation replaces data",
            |_, w| w.history.mistake != Some(Mistake::TookOlderLineage),
        ),
        always("a member keeps its name as long as its files", |_, w| {
            w.history.mistake != Some(Mistake::LostName)
        }),
        always("a member that has synced all restarts intact", |_, w| {
            w.history.mistake != Some(Mistake::LostMemory)
        }),
    ]
}
