//! A model of a group around the real [`Voter`](super::voter::Voter). `stateright` visits each of its states.
//!
//! | file | what it has |
//! |---|---|
//! | `server.rs` | what is around one voter: its log, its disk, and its restarts |
//! | `world.rs` | what may happen next. Any server may take any initiative, so no rule of `member.rs` is relied on |
//! | `history.rs` | what has been promised to clients, and the properties |
//! | `cases.rs` | the configurations and their bounds |
//!
//! There is no network. A message that comes late is either an old ballot or offer, all of which are kept, or it has
//! the effect of one that came at once and was acted on late. So votes, acknowledgements and grants of leases arrive at
//! once and stay with their receiver: that allows all that a slower network would.

extern crate std;

mod cases;
mod history;
mod server;
mod world;

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use server::Fault;
use stateright::{Checker, Expectation, HasDiscoveries, Model, Property};
use world::{Action, World};

/// Some servers, by their indices.
type Servers = &'static [usize];

/// Among the servers of a roster: those that follow are its panel.
const PANEL: usize = usize::MAX;

/// Something that some state must show, or else the case checks less than it claims to.
type Goal = (&'static str, fn(&Case, &World) -> bool);

/// One configuration.
#[derive(Clone, Default)]
struct Case {
    servers: usize,
    founders: Servers,
    witnesses: Servers,
    /// The servers that begin with `Policy::Lazy`.
    lazy: Servers,
    /// Syncing their data, or saving their record, is a step of its own. The others do it at once.
    slow_syncs: Servers,
    slow_saves: Servers,
    /// Otherwise no member stays bound.
    has_leases: bool,
    /// Only a resignation ends them.
    has_endless_leases: bool,
    /// Otherwise the first server leads at the start, and all founders have its first mark.
    is_unfounded: bool,
    /// What has happened after that, outside the budget.
    opening: &'static [Action],
    /// Who may stand.
    candidates: Servers,
    /// Who may restart, change its policy and stop; and what a restart may do.
    failing: Servers,
    faults: &'static [Fault],
    /// What leaders may change the members to.
    rosters: &'static [Servers],
    budget: Budget,
    goals: &'static [Goal],
}

/// How often each of these may still happen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Hash)]
struct Budget {
    candidacies: u8,
    writes: u8,
    changes: u8,
    restarts: u8,
    /// Changes of policy, and beginnings of orderly stops.
    switches: u8,
    recoveries: u8,
    /// Orders to go back to an earlier mark.
    returns: u8,
}

impl Model for Case {
    type State = World;
    type Action = Action;

    fn init_states(&self) -> Vec<World> {
        Vec::from([World::new(self)])
    }

    fn actions(&self, world: &World, actions: &mut Vec<Action>) {
        world.actions(self, actions);
    }

    fn next_state(&self, world: &World, action: Action) -> Option<World> {
        world.after(self, action)
    }

    fn properties(&self) -> Vec<Property<Case>> {
        let goals = (self.goals.iter()).map(|(name, shows)| Property::sometimes(name, *shows));
        history::properties().into_iter().chain(goals).collect()
    }
}

impl Case {
    /// Visits all states, and prints how many there are.
    ///
    /// # Panics
    /// With a counterexample, or if a goal is not reached.
    fn check(self) {
        let properties = self.properties();
        let builder = self.checker().finish_when(HasDiscoveries::AnyFailures);
        let checker = builder.spawn_bfs().join();
        let (states, depth) = (checker.unique_state_count(), checker.max_depth());
        let steps = checker.state_count();
        std::println!("{states} states, {steps} steps, depth {depth}");
        let mut found = checker.discoveries();
        for Property {
            name, expectation, ..
        } in properties
        {
            match (expectation, found.remove(name)) {
                (Expectation::Always, Some(path)) => {
                    let steps = path.into_actions().into_iter();
                    let steps: Vec<String> = steps.map(|step| format!("{step}")).collect();
                    panic!("violated: {name}: {}", steps.join("; "));
                }
                (Expectation::Sometimes, None) => panic!("not reached: {name}"),
                _ => {}
            }
        }
    }
}
