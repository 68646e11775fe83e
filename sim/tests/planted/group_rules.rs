//! Each rule of `docs/internals/groups.md` is needed: without it a short world breaks an invariant of safety. A stall does
//! not count, and no world is staged for its bug.

use crate::{broken, is_chosen, take_turn};
use reprise_sim::checkers::Kind as Breach;
use reprise_sim::plan::Kind;
use reprise_sim::planted::Bug;
use reprise_sim::scenario;

/// The number of a rule, and the bugs that take it out, or a part of it.
#[rustfmt::skip]
const RULES: [(u8, Kind, &[Bug]); 9] = [
    (1, Kind::Elections, &["ShowsUnsavedVote", "AcknowledgesAfterVote", "FollowsEarlierTerm"]),
    (2, Kind::Elections, &["VotesForOldData", "CommitsWithoutMajority", "TakesHalfForMajority"]),
    (3, Kind::Elections, &["StandsWithoutTrial"]),
    (4, Kind::Elections, &["ServesBeforeFirstCommit"]),
    (5, Kind::Elections, &[
        "ChangesMembersAtOnce", "EndsChangeEarly", "ElectsByOldMembers", "ElectsByNewMembers", "CommitsByOldMembers",
        "CommitsByNewMembers", "AcknowledgesUnsyncedChange",
    ]),
    (6, Kind::Elections, &["CountsForgetfulVoters", "CountsBeforeCatchingUp", "KeepsIdWithoutData"]),
    (7, Kind::Elections, &["ServesWithoutLease", "VotesUnderLease", "TrustsWholeLease", "VotesRightAfterStart", "IgnoresSuspension"]),
    (8, Kind::Elections, &["IgnoresWitnessedMarks", "CountsWitnessAsCopy", "ForgetsWitnessedMark", "ShowsUnsavedMark"]),
    (9, Kind::ShardElections, &["CountsPanelMinority", "ChangesPanelAtOnce"]),
];

/// The most worlds for a bug. This many of the kind `elections` take less than a CPU minute.
const WORLDS_MAX: u64 = 2000;

#[test]
fn the_manual_has_no_other_rules() {
    let manual = include_str!("../../../docs/internals/groups.md");
    let numbers = (manual.lines()).filter_map(|line| line.split_once(". **")?.0.parse().ok());
    assert_eq!(numbers.collect::<Vec<u8>>(), RULES.map(|rule| rule.0));
}

#[test]
fn each_rule_of_a_group_is_needed_for_safety() {
    let _turn = take_turn();
    let mut missed = Vec::new();
    for (rule, kind, bugs) in RULES {
        for &bug in bugs.iter().filter(|bug| is_chosen(bug)) {
            let found = (1..=WORLDS_MAX).find_map(|seed| {
                let plan = scenario::plan(seed, kind);
                let invariant =
                    broken(&plan, Some(bug)).filter(|it| it.kind() == Breach::Safety)?;
                assert_eq!(broken(&plan, None), None, "seed {seed} without {bug}");
                Some((seed, invariant))
            });
            match found {
                Some((seed, invariant)) => {
                    println!("rule {rule}, {bug}: {invariant} in world {seed}")
                }
                None => missed.push(bug),
            }
        }
    }
    assert!(missed.is_empty(), "not found: {missed:?}");
}
