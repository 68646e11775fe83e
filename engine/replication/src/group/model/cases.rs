//! The configurations. Each has few features, so that all of its states can be visited.
//!
//! `small` has them with bounds for `cargo test`, and `large` with those for `.ci/run-long`.

use super::super::stamp::{Id, Term};
use super::super::voter::Role;
use super::history::Commit;
use super::server::Fault::*;
use super::server::Server;
use super::world::{Action, Transition, World};
use super::{Budget, Case, Goal, PANEL, Servers};

const A: usize = 0;
const B: usize = 1;
const C: usize = 2;
const D: usize = 3;
const E: usize = 4;
const ALL: Servers = &[A, B, C];

const FIRST: Term = Term {
    number: 1,
    leader: Id(1),
};

/// Declares both tests of each case, with the budgets that differ from 0. `.ci/check-model` tries them in this order.
macro_rules! cases {
    ($($case:ident: { $($small:tt)* }, { $($large:tt)* };)*) => {
        mod small {
            use super::{Budget, Case};
            $(#[test]
            fn $case() {
                let budget = Budget { $($small)*, ..Budget::default() };
                Case { budget, ..super::$case() }.check();
            })*
        }

        mod large {
            use super::{Budget, Case};
            $(#[test]
            #[ignore = "it takes long: .ci/run-long runs it"]
            fn $case() {
                let budget = Budget { $($large)*, ..Budget::default() };
                Case { budget, ..super::$case() }.check();
            })*
        }
    };
}

cases! {
    lone_member: { candidacies: 2, writes: 1, restarts: 1, recoveries: 1 }, { candidacies: 2, writes: 2, restarts: 2, recoveries: 1 };
    foreign_group: { candidacies: 2, writes: 1, restarts: 1 }, { candidacies: 3, writes: 1, restarts: 2 };
    four_members: { candidacies: 1, writes: 1 }, { candidacies: 2, writes: 2 };
    slow_records: { candidacies: 1, writes: 1, restarts: 1 }, { candidacies: 2, writes: 2, restarts: 1 };
    handover: { candidacies: 2 }, { candidacies: 3, writes: 1, restarts: 1 };
    early_loss: { candidacies: 1, writes: 1, restarts: 1 }, { candidacies: 2, writes: 1, restarts: 1 };
    rolled_back_change: { candidacies: 1, changes: 1, restarts: 1 }, { candidacies: 2, writes: 1, changes: 1, restarts: 1 };
    recovered_memory: { candidacies: 1, writes: 1, restarts: 2, switches: 2 }, { candidacies: 2, writes: 1, restarts: 2, switches: 2 };
    fourth_server: { candidacies: 1, changes: 1 }, { candidacies: 1, writes: 1, changes: 2 };
    leases: { candidacies: 2, restarts: 1 }, { candidacies: 3, writes: 1, restarts: 1 };
    leases_and_changes: { candidacies: 1, changes: 1 }, { candidacies: 2, changes: 1, restarts: 1 };
    leases_and_witness: { candidacies: 1, changes: 2 }, { candidacies: 2, changes: 2 };
    generations: { candidacies: 1, changes: 1, recoveries: 1 }, { candidacies: 2, writes: 1, changes: 1, recoveries: 1 };
    founding_with_witness: { candidacies: 2, restarts: 1 }, { candidacies: 2, writes: 1, restarts: 2 };
    founding: { candidacies: 2, restarts: 1 }, { candidacies: 3, restarts: 1 };
    replacement: { candidacies: 1, writes: 1, changes: 1, restarts: 1 }, { candidacies: 2, writes: 1, changes: 1, restarts: 1 };
    witness_restarts: { candidacies: 1, changes: 1, restarts: 1 }, { candidacies: 1, writes: 1, changes: 2, restarts: 1 };
    forgetting_with_witness: { candidacies: 1, writes: 1, changes: 1, restarts: 1 }, { candidacies: 1, writes: 1, changes: 1, restarts: 2 };
    five_members: { candidacies: 1, writes: 1, restarts: 1 }, { candidacies: 1, writes: 2, restarts: 2 };
    elections: { candidacies: 2, writes: 2 }, { candidacies: 3, writes: 1 };
    forgetting: { candidacies: 1, writes: 1, restarts: 2 }, { candidacies: 2, writes: 1, restarts: 2 };
    lost_files: { candidacies: 1, writes: 1, restarts: 1, switches: 1 }, { candidacies: 1, writes: 2, restarts: 2, switches: 1 };
    policies: { candidacies: 1, writes: 1, restarts: 1, switches: 3 }, { candidacies: 1, writes: 2, restarts: 2, switches: 3 };
    orderly_stops: { candidacies: 1, writes: 1, restarts: 2, switches: 1 }, { candidacies: 1, writes: 2, restarts: 3, switches: 2 };
    changes: { candidacies: 1, writes: 1, changes: 2 }, { candidacies: 2, writes: 1, changes: 2 };
    unsynced_change: { candidacies: 2, changes: 1, restarts: 1 }, { candidacies: 2, writes: 1, changes: 1, restarts: 1 };
    growth: { candidacies: 2, restarts: 1 }, { candidacies: 2, writes: 1, restarts: 1 };
    going_back: { candidacies: 1, writes: 1, restarts: 1, switches: 1, returns: 1 }, { candidacies: 2, writes: 1, restarts: 1, switches: 1, returns: 1 };
    going_back_over_terms: { candidacies: 2, writes: 2, returns: 1 }, { candidacies: 3, writes: 1, returns: 2 };
    going_back_with_witness: { candidacies: 1, changes: 1, restarts: 1, returns: 1 }, { candidacies: 2, changes: 1, restarts: 1, returns: 1 };
    slow_data: { candidacies: 1, writes: 1, restarts: 2 }, { candidacies: 2, writes: 1, restarts: 1 };
    witness: { candidacies: 1, writes: 1, changes: 2 }, { candidacies: 2, writes: 1, changes: 2 };
    panel: { candidacies: 1, writes: 1, changes: 1 }, { candidacies: 2, writes: 1, changes: 1 };
    panel_changes: { candidacies: 1, changes: 1 }, { candidacies: 1, changes: 2 };
    leases_and_panel: { candidacies: 1 }, { candidacies: 1, changes: 1 };
    panel_loses_a_disk: { candidacies: 1, changes: 1, restarts: 1 }, { candidacies: 1, writes: 1, changes: 1, restarts: 1 };
    forgetting_changes: { candidacies: 1, changes: 1, restarts: 3 }, { candidacies: 1, writes: 1, changes: 1, restarts: 2 };
    leases_and_records: { candidacies: 2, restarts: 1 }, { candidacies: 2, writes: 1, restarts: 2 };
    leases_and_growth: { candidacies: 2, restarts: 1 }, { candidacies: 2, restarts: 2 };
}

fn three() -> Case {
    Case {
        servers: 3,
        founders: ALL,
        candidates: ALL,
        failing: ALL,
        faults: &[PowerLoss],
        goals: &[SUCCESSION],
        ..Case::default()
    }
}

fn founding() -> Case {
    Case {
        is_unfounded: true,
        candidates: &[A, B],
        slow_syncs: &[A],
        faults: &[PowerLoss, Wipe],
        goals: &[SUCCESSION, FOUNDED_AGAIN],
        ..three()
    }
}

fn founding_with_witness() -> Case {
    Case {
        witnesses: &[C],
        ..founding()
    }
}

fn elections() -> Case {
    Case {
        goals: &[
            SUCCESSION,
            ("a successor has a write committed", |_, w| {
                committed(w).any(|c| c.is_write && c.position.term.number > 1)
            }),
        ],
        ..three()
    }
}

/// Half of the members are no majority.
fn four_members() -> Case {
    Case {
        servers: 4,
        founders: &[A, B, C, D],
        candidates: &[D],
        ..three()
    }
}

/// A write can be committed with the acknowledgement of a member that has forgotten it.
fn five_members() -> Case {
    Case {
        servers: 5,
        founders: &[A, B, C, D, E],
        lazy: &[A, B],
        slow_syncs: &[A, B],
        failing: &[A, B],
        candidates: &[E],
        ..three()
    }
}

fn slow_records() -> Case {
    Case {
        slow_saves: &[B, C],
        candidates: &[C],
        failing: &[B, C],
        faults: &[PowerLoss, PowerLossAfterSave],
        ..three()
    }
}

fn slow_data() -> Case {
    Case {
        slow_syncs: ALL,
        candidates: &[A, C],
        faults: &[PowerLoss, Kill],
        ..three()
    }
}

/// A deposed leader drops a write, with a slow disk.
fn going_back() -> Case {
    Case {
        slow_syncs: &[A],
        slow_saves: &[A],
        candidates: &[B],
        failing: &[A],
        faults: &[PowerLoss, PowerLossAfterSave, Kill],
        goals: &[SUCCESSION, WENT_BACK],
        ..three()
    }
}

fn going_back_over_terms() -> Case {
    Case {
        candidates: &[A, B],
        goals: &[SUCCESSION, WENT_BACK],
        ..three()
    }
}

/// A change is dropped that a witness keeps, while the new leader's disk is slow.
fn going_back_with_witness() -> Case {
    Case {
        servers: 5,
        founders: &[A, B, C, D, E],
        witnesses: &[E],
        slow_syncs: &[B],
        candidates: &[B],
        failing: &[B],
        rosters: &[&[A, B, E]],
        goals: &[SUCCESSION, WENT_BACK],
        ..three()
    }
}

const WENT_BACK: Goal = ("a member has dropped a mark", |case, w| {
    let first = &w.servers[A];
    w.budget.returns < case.budget.returns
        && w.budget.restarts == case.budget.restarts
        && first.voter.back_to().is_none()
        && first.voter.term() > FIRST
        && first.data.0.len() == 1
        && w.servers[B..].iter().all(|s| s.voter.back_to().is_none())
});

fn forgetting() -> Case {
    Case {
        lazy: ALL,
        goals: &[
            SUCCESSION,
            (
                "all holders forget a write, and the group goes on",
                |_, w| committed(w).any(|c| c.is_write && w.history.has_lost(c)),
            ),
        ],
        faults: &[PowerLoss],
        ..slow_data()
    }
}

fn forgetting_changes() -> Case {
    Case {
        lazy: ALL,
        slow_syncs: ALL,
        candidates: &[C],
        rosters: &[&[A], &[B, C]],
        goals: &[SUCCESSION, ALONE],
        ..three()
    }
}

fn policies() -> Case {
    Case {
        slow_syncs: &[B],
        slow_saves: &[B],
        candidates: &[C],
        failing: &[B],
        faults: &[PowerLoss, PowerLossAfterSave],
        ..three()
    }
}

fn recovered_memory() -> Case {
    Case {
        lazy: &[B],
        slow_saves: &[],
        goals: &[
            SUCCESSION,
            ("a member is intact again", |case, w| {
                let (left, all) = (w.budget, case.budget);
                let has_forgotten = left.restarts < all.restarts && left.switches == all.switches;
                has_forgotten && w.servers[B].voter.is_intact()
            }),
        ],
        ..policies()
    }
}

fn orderly_stops() -> Case {
    Case {
        lazy: &[B],
        ..policies()
    }
}

fn lost_files() -> Case {
    Case {
        slow_saves: &[B],
        candidates: &[B, C],
        failing: &[B],
        faults: &[Wipe, LoseData, LoseRecord, RollBack, ChangeKind],
        goals: &[
            SUCCESSION,
            ("a server takes a new name", |_, w| {
                is_renamed(&w.servers[B])
            }),
        ],
        ..three()
    }
}

/// The data is lost before the record says that there is any.
fn early_loss() -> Case {
    Case {
        is_unfounded: true,
        opening: &[
            Action(A, Transition::Stand(0)),
            Action(B, Transition::Vote(FIRST, Role::Candidate)),
            Action(C, Transition::Vote(FIRST, Role::Candidate)),
            Action(A, Transition::TakeOffice),
        ],
        faults: &[LoseData],
        ..lost_files()
    }
}

fn rolled_back_change() -> Case {
    Case {
        rosters: &[&[A]],
        faults: &[RollBack],
        ..lost_files()
    }
}

/// A replica of a lone member meets the group that replaces it.
fn foreign_group() -> Case {
    Case {
        servers: 2,
        founders: &[A],
        candidates: &[A],
        failing: &[A],
        faults: &[Wipe],
        goals: &[FOUNDED_AGAIN],
        ..three()
    }
}

fn changes() -> Case {
    Case {
        rosters: &[&[A], &[B, C], ALL],
        candidates: &[B, C],
        goals: &[
            SUCCESSION,
            ALONE,
            ("the leader has removed itself", |_, w| {
                settled(w).any(|s| {
                    s.voter
                        .stamp()
                        .is_some_and(|stamp| !stamp.names(s.voter.name()))
                })
            }),
        ],
        ..three()
    }
}

/// A follower has a change that its leader loses.
fn unsynced_change() -> Case {
    Case {
        slow_syncs: &[A],
        failing: &[A],
        rosters: &[&[B]],
        candidates: &[B, C],
        goals: &[SUCCESSION, ALONE],
        ..three()
    }
}

/// The group grows from one member to three.
fn growth() -> Case {
    Case {
        founders: &[A],
        opening: &[
            Action(B, Transition::Follow(FIRST, Role::Leader)),
            Action(B, Transition::Receive),
            Action(A, Transition::BeginChange(ALL)),
            Action(C, Transition::Follow(FIRST, Role::Leader)),
            Action(C, Transition::Receive),
        ],
        rosters: &[&[B]],
        candidates: &[A, B],
        goals: &[("a new member leads", |_, w| {
            w.servers[B].voter.is_settled() && is_member(w, B)
        })],
        ..unsynced_change()
    }
}

fn fourth_server() -> Case {
    Case {
        servers: 4,
        rosters: &[&[A, B, C, D], &[A, B, D]],
        candidates: &[C, D],
        goals: &[("the new member leads", |_, w| {
            w.servers[D].voter.is_established() && is_member(w, D)
        })],
        ..three()
    }
}

fn replacement() -> Case {
    Case {
        failing: &[B],
        faults: &[Wipe],
        rosters: &[ALL],
        goals: &[("a wiped server is a member again, and leads", |_, w| {
            is_renamed(&w.servers[B]) && is_member(w, B) && w.servers[B].voter.is_settled()
        })],
        ..three()
    }
}

fn witness() -> Case {
    Case {
        witnesses: &[C],
        rosters: &[&[A], &[B], ALL],
        goals: &[
            SUCCESSION,
            ALONE,
            (
                "the witness lets a leader go on alone and grow again",
                |_, w| {
                    w.budget.changes == 0
                        && w.servers[B].data.0.len() == 1
                        && settled(w).any(|s| members(s) == 3)
                },
            ),
        ],
        ..three()
    }
}

/// A shard of two in a cluster of three primaries, of which its leader is one.
fn panel() -> Case {
    Case {
        servers: 4,
        founders: &[A, B, PANEL, A, C, D],
        witnesses: &[C, D],
        candidates: &[A, B],
        rosters: &[&[A], &[B]],
        goals: &[SUCCESSION, ALONE],
        ..three()
    }
}

/// Another shard has had a failover.
fn panel_changes() -> Case {
    Case {
        servers: 5,
        witnesses: &[C, D, E],
        candidates: &[B],
        rosters: &[&[A], &[A, B, PANEL, A, C, E]],
        ..panel()
    }
}

fn leases_and_panel() -> Case {
    Case {
        has_leases: true,
        candidates: &[B],
        rosters: &[&[A]],
        goals: &[("a successor has a lease", |_, w| w.servers[B].serves())],
        ..panel()
    }
}

fn panel_loses_a_disk() -> Case {
    Case {
        failing: &[C],
        faults: &[Wipe],
        candidates: &[B],
        rosters: &[&[A]],
        ..panel()
    }
}

fn witness_restarts() -> Case {
    Case {
        slow_syncs: &[A],
        slow_saves: &[C],
        failing: &[A, C],
        rosters: &[&[A]],
        goals: &[SUCCESSION, ALONE],
        ..witness()
    }
}

fn forgetting_with_witness() -> Case {
    Case {
        lazy: &[A, B],
        slow_syncs: &[A, B],
        slow_saves: &[],
        failing: &[A, B],
        ..witness_restarts()
    }
}

fn leases() -> Case {
    Case {
        has_leases: true,
        candidates: &[A, C],
        failing: &[B],
        goals: &[SUCCESSOR_SERVES],
        ..three()
    }
}

fn handover() -> Case {
    Case {
        has_endless_leases: true,
        opening: &[
            Action(B, Transition::Follow(FIRST, Role::Leader)),
            Action(C, Transition::Follow(FIRST, Role::Leader)),
        ],
        ..leases()
    }
}

fn leases_and_witness() -> Case {
    Case {
        witnesses: &[B],
        rosters: &[&[A], ALL],
        ..leases_and_changes()
    }
}

fn leases_and_growth() -> Case {
    Case {
        has_leases: true,
        ..growth()
    }
}

fn leases_and_changes() -> Case {
    Case {
        rosters: &[&[A], &[B, C]],
        goals: &[SUCCESSOR_SERVES, ALONE],
        ..leases()
    }
}

fn leases_and_records() -> Case {
    Case {
        slow_saves: &[A, B],
        failing: &[A, B],
        ..leases()
    }
}

fn lone_member() -> Case {
    Case {
        servers: 1,
        founders: &[A],
        slow_syncs: &[A],
        slow_saves: &[A],
        faults: &[Kill, PowerLoss, PowerLossAfterSave, LoseRecord],
        ..three()
    }
}

fn generations() -> Case {
    Case {
        candidates: &[A, C],
        rosters: &[&[B, C]],
        goals: &[(
            "a new generation takes in a member of the old one",
            |_, w| {
                settled(w)
                    .any(|s| members(s) == 2 && s.voter.stamp().is_some_and(|s| s.lineage().1 == 1))
            },
        )],
        ..three()
    }
}

// ── Goals ───────────────────────────────────────────────────────────────────────────────────────

const SUCCESSION: Goal = ("a successor is established", |_, w| {
    committed(w).any(|commit| commit.position.term.number > 1)
});

const FOUNDED_AGAIN: Goal = ("a group is founded again", |_, w| {
    (w.history.offices.windows(2)).any(|pair| pair[0].lineage != pair[1].lineage)
});

const SUCCESSOR_SERVES: Goal = ("a successor has a lease", |_, w| w.servers[C].serves());

const ALONE: Goal = ("one member is left", |_, w| {
    settled(w).any(|s| members(s) == 1)
});

fn committed(world: &World) -> impl Iterator<Item = &Commit> {
    world.history.commits.iter()
}

/// The leaders whose last change has ended.
fn settled(world: &World) -> impl Iterator<Item = &Server> {
    let servers = world.servers.iter().map(|server| &**server);
    servers.filter(|server| server.voter.is_settled())
}

fn members(server: &Server) -> usize {
    (server.voter.stamp()).map_or(0, |stamp| stamp.roster.members().len())
}

fn is_member(world: &World, index: usize) -> bool {
    let voter = &world.servers[index].voter;
    (voter.stamp()).is_some_and(|stamp| stamp.roster.contains(voter.name()))
}

fn is_renamed(server: &Server) -> bool {
    server.voter.name().0 > ALL.len() as u64
}
