//! Histories that can and cannot be explained.

use super::*;
use crate::checkers::Invariant;
use crate::checkers::primary_terms::NO_TERM;
use crate::history::{PrimaryTerm, Shape, Stamp};
use crate::network::ConnRef;
use crate::resp::Reply;

fn argv(line: &str) -> Vec<Vec<u8>> {
    line.split(' ').map(|arg| arg.as_bytes().to_vec()).collect()
}

fn reply(text: &str) -> Reply {
    match text {
        "nil" => Reply::Nil,
        "OK" => Reply::ok(),
        _ => text
            .strip_prefix(':')
            .map_or(Reply::bulk(text), |n| Reply::Int(n.parse().unwrap())),
    }
}

/// `invoke..end command → reply`, with `?` for an unknown outcome and `;` between the commands of a transaction.
fn op(term: u32, line: &str) -> (u32, Op) {
    let (times, rest) = line.split_once(' ').unwrap();
    let (invoke, ended) = times.split_once("..").unwrap();
    let (cmds, seen) = rest.split_once(" → ").unwrap();
    let cmds: Vec<_> = cmds.split("; ").map(argv).collect();
    let outcome = match seen {
        "?" => Outcome::Unknown,
        _ => Outcome::Done(seen.split("; ").map(reply).collect()),
    };
    let shape = if cmds.len() > 1 {
        Shape::Transaction
    } else {
        Shape::Single
    };
    let op = Op {
        client: 0,
        group: 0,
        cmds,
        shape,
        invoke: invoke.parse().unwrap(),
        ended: ended.parse().ok(),
        outcome,
        node: 0,
        conn: None,
        stamp: 0,
    };
    (term, op)
}

fn history(forks: &[Fork], lines: &[(u32, &str)]) -> History {
    let mut history = History::default();
    for term in 0..=forks.len() {
        let parent = term
            .checked_sub(1)
            .map(|index| (index as u32, forks[index]));
        let start = term as u64 * 1000;
        let end = (term < forks.len()).then_some(start + 999);
        history.terms.push(PrimaryTerm {
            node: 0,
            start,
            end,
            parent,
            held: Vec::new(),
        });
    }
    for &(term, line) in lines {
        let (term, mut op) = op(term, line);
        let offset = op.ended.unwrap_or(0);
        // A connection does not outlive its server process.
        let conn = ConnRef::for_test(term);
        op.conn = Some(conn);
        if let Some(end) = history.terms[term as usize].end {
            history.server_closed.insert(conn, end);
        }
        op.stamp = history.stamp(Stamp {
            node: 0,
            term,
            offset,
        });
        history.ops.push(op);
    }
    history
}

fn holds(forks: &[Fork], lines: &[(u32, &str)]) -> bool {
    holds_with(Evictable::None, forks, lines)
}

fn holds_with(evictable: Evictable, forks: &[Fork], lines: &[(u32, &str)]) -> bool {
    let limits = Limits {
        clock_slack_us: 0,
        evictable,
        ..Limits::default()
    };
    let history = history(forks, lines);
    let verdict = check(&history, limits);
    let answers = history.ops.iter().filter_map(|op| history.executed_in(op));
    assert!(!verdict.violations.is_empty() || verdict.explained == answers.count());
    verdict.violations.is_empty()
}

#[test]
fn only_a_read_from_before_the_promotion_may_be_stale() {
    let after_write = |read| holds(&[Fork::Nothing], &[(0, "1..2 SET a x → OK"), (1, read)]);
    assert!(after_write("990..1005 GET a → nil"));
    assert!(!after_write("1001..1005 GET a → nil"));
}

#[test]
fn a_reply_that_leaves_in_a_later_term_may_be_from_either() {
    // Term 1 is another node's. The first node has the write already when it leads again.
    let with = |write, read| {
        let mut history = history(&[Fork::Offset(0), Fork::Nothing], &[(2, write), (1, read)]);
        (history.terms[1].node, history.ops[1].node) = (1, 1);
        check(&history, Limits::default()).violations.is_empty()
    };
    assert!(with("990..2005 INCR a → :1", "1001..1002 GET a → 1"));
    assert!(with("990..2005 INCR a → :1", "1001..1002 GET a → nil"));
    assert!(!with("1000..2005 INCR a → :1", "1001..1002 GET a → 1"));
}

#[test]
fn a_write_counts_although_a_deposed_primary_acknowledges_it() {
    let keeps = |fork, read| {
        let mut history = history(&[fork], &[(0, "990..1005 SET a x → OK"), (1, read)]);
        (history.terms[1].node, history.ops[1].node) = (1, 1);
        history.ops[0].stamp = history.stamp(Stamp {
            node: 0,
            term: NO_TERM,
            offset: 0,
        });
        check(&history, Limits::default()).violations.is_empty()
    };
    assert!(keeps(Fork::Nothing, "1010..1011 GET a → x"));
    assert!(!keeps(Fork::Nothing, "1010..1011 GET a → nil"));
    // The offset of a replica does not show how far it had come as a primary.
    assert!(keeps(Fork::Offset(5), "1010..1011 GET a → nil"));
}

#[test]
fn reads_see_the_last_or_a_concurrent_write() {
    assert!(holds(
        &[],
        &[(0, "1..2 SET a x → OK"), (0, "3..4 GET a → x")]
    ));
    assert!(!holds(
        &[],
        &[(0, "1..2 SET a x → OK"), (0, "3..4 GET a → nil")]
    ));
    assert!(holds(
        &[],
        &[(0, "1..5 SET a x → OK"), (0, "2..4 GET a → nil")]
    ));
    // Both readers must agree on the order.
    let split = [
        (0, "1..9 SET a x → OK"),
        (0, "1..9 SET a y → OK"),
        (0, "10..11 GET a → x"),
        (0, "12..13 GET a → y"),
    ];
    assert!(!holds(&[], &split));
}

#[test]
fn unanswered_writes_happen_late_or_never_but_once() {
    let lost = [(0, "1..2 INCR n → ?"), (0, "3..4 GET n → nil")];
    assert!(holds(&[], &lost));
    assert!(holds(&[], &[lost[0], lost[1], (0, "5..6 GET n → 1")]));
    assert!(!holds(&[], &[lost[0], (0, "5..6 GET n → 2")]));
    assert!(!holds(
        &[],
        &[lost[0], (0, "3..4 GET n → 1"), (0, "5..6 GET n → nil")]
    ));
}

#[test]
fn transactions_are_atomic() {
    let write = (0, "1..9 SET a 1; SET b 1 → OK; OK");
    assert!(holds(&[], &[write, (0, "2..3 GET a; GET b → nil; nil")]));
    assert!(holds(&[], &[write, (0, "2..3 GET a; GET b → 1; 1")]));
    assert!(!holds(&[], &[write, (0, "2..3 GET a; GET b → 1; nil")]));
}

#[test]
fn watched_value_must_be_unchanged_at_exec() {
    let mut history = history(
        &[],
        &[
            (0, "1..2 SET a 1 → OK"),
            (0, "3..4 SET a 2 → OK"),
            (0, "5..6 SET a 3 → OK"),
        ],
    );
    let shape = |seen: &str| Shape::Guarded {
        key: b"a".to_vec(),
        seen: Some(seen.into()),
    };
    history.ops[2].shape = shape("2");
    assert!(check(&history, Limits::default()).violations.is_empty());
    history.ops[2].shape = shape("1");
    assert_eq!(check(&history, Limits::default()).violations.len(), 1);
}

#[test]
fn expired_keys_do_not_come_back() {
    let set = (0, "1000..2000 SET a x PX 10 → OK");
    assert!(holds(&[], &[set, (0, "10000..10001 GET a → x")]));
    assert!(!holds(&[], &[set, (0, "10000..10001 GET a → nil")]));
    assert!(holds(
        &[],
        &[
            set,
            (0, "11500..11501 GET a → x"),
            (0, "11502..11503 GET a → nil")
        ]
    ));
    assert!(!holds(
        &[],
        &[
            set,
            (0, "11500..11501 GET a → nil"),
            (0, "11502..11503 GET a → x")
        ]
    ));
    assert!(!holds(&[], &[set, (0, "12500..12501 GET a → x")]));
}

#[test]
fn crash_with_fsync_always_loses_no_acknowledged_write() {
    let before = [
        (0, "1..2 SET a x → OK"),
        (0, "3..4 SET b y → OK"),
        (0, "5..6 SET c z → ?"),
    ];
    let fork = [Fork::Nothing];
    let after = |line| [before[0], before[1], before[2], (1, line)];
    assert!(holds(&fork, &after("1001..1002 GET a → x")));
    assert!(!holds(&fork, &after("1001..1002 GET b → nil")));
    assert!(holds(&fork, &after("1001..1002 GET c → nil")));
    assert!(holds(&fork, &after("1001..1002 GET c → z")));
    let flip = [
        before[2],
        (1, "1001..1002 GET c → nil"),
        (1, "1003..1004 GET c → z"),
    ];
    assert!(!holds(&fork, &flip));
}

#[test]
fn crash_with_fsync_everysec_loses_a_recent_suffix() {
    let fork = [Fork::Time(5)];
    let before = [
        (0, "1..2 SET a x → OK"),
        (0, "3..7 SET b y → OK"),
        (0, "8..9 SET c z → OK"),
    ];
    let after = |a: &'static str, b: &'static str, c: &'static str| {
        holds(
            &fork,
            &[before[0], before[1], before[2], (1, a), (1, b), (1, c)],
        )
    };
    assert!(after(
        "1001..1002 GET a → x",
        "1003..1004 GET b → y",
        "1005..1006 GET c → z"
    ));
    assert!(after(
        "1001..1002 GET a → x",
        "1003..1004 GET b → y",
        "1005..1006 GET c → nil"
    ));
    assert!(after(
        "1001..1002 GET a → x",
        "1003..1004 GET b → nil",
        "1005..1006 GET c → nil"
    ));
    // Not a suffix.
    assert!(!after(
        "1001..1002 GET a → x",
        "1003..1004 GET b → nil",
        "1005..1006 GET c → z"
    ));
    // Too old to be lost.
    assert!(!after(
        "1001..1002 GET a → nil",
        "1003..1004 GET b → nil",
        "1005..1006 GET c → nil"
    ));
}

#[test]
fn failover_loses_only_writes_beyond_the_promoted_offset() {
    // Offsets equal the times of the replies.
    let before = [(0, "1..2 SET a x → OK"), (0, "3..4 SET a y → OK")];
    let after = |offset, seen| holds(&[Fork::Offset(offset)], &[before[0], before[1], (1, seen)]);
    assert!(after(4, "1001..1002 GET a → y"));
    assert!(!after(4, "1001..1002 GET a → x"));
    assert!(after(3, "1001..1002 GET a → x"));
    assert!(!after(3, "1001..1002 GET a → nil"));
    assert!(holds(
        &[Fork::Anything],
        &[before[0], (1, "1001..1002 GET a → nil")]
    ));
}

#[test]
fn files_may_have_data_of_any_followed_primary() {
    // Term 2: the node followed term 0, saved a snapshot, followed term 1, crashed, and loaded the snapshot.
    let mut history = history(
        &[Fork::Everything, Fork::Anything],
        &[
            (0, "1..2 SET a x → OK"),
            (1, "1001..1002 SET a y → OK"),
            (2, "2001..2002 GET a → x"),
        ],
    );
    history.terms[1].parent = None;
    let holds = |history: &History| check(history, Limits::default()).violations.is_empty();
    assert!(!holds(&history));
    history.terms[2].held = vec![0, 1];
    assert!(holds(&history));
}

#[test]
fn random_results_must_be_possible() {
    let add = (0, "1..2 SADD s p q → :2");
    assert!(holds(
        &[],
        &[add, (0, "3..4 SPOP s → q"), (0, "5..6 SPOP s → p")]
    ));
    assert!(!holds(
        &[],
        &[add, (0, "3..4 SPOP s → q"), (0, "5..6 SPOP s → q")]
    ));
    // The reply was lost: either member may be left, but both cannot have been popped.
    let unseen = (0, "3..4 SPOP s → ?");
    for member in ["p", "q"] {
        let left = format!("5..6 SPOP s → {member}");
        assert!(holds(
            &[],
            &[add, unseen, (0, &left), (0, "7..8 SPOP s → nil")]
        ));
    }
    assert!(!holds(&[], &[add, unseen, (0, "7..8 SPOP s → nil")]));
}

/// Whether operations can be explained that come one after the other.
fn holds_in_order(evictable: Evictable, lines: &[&str]) -> bool {
    let timed = |(at, line)| format!("{at}0..{at}1 {line}");
    let lines = Vec::from_iter((1..).zip(lines).map(timed));
    holds_with(
        evictable,
        &[],
        &Vec::from_iter(lines.iter().map(|line| (0, &line[..]))),
    )
}

#[test]
fn eviction_takes_only_the_keys_of_its_policy() {
    for (evictable, expected) in [
        (Evictable::None, [false, false]),
        (Evictable::Volatile, [true, false]),
        (Evictable::All, [true, true]),
    ] {
        let vanishes = |set| holds_in_order(evictable, &[set, "GET a → nil"]);
        assert_eq!(
            ["SET a x PX 900 → OK", "SET a x → OK"].map(vanishes),
            expected
        );
    }
}

#[test]
fn a_key_is_evicted_for_good_and_not_within_a_transaction() {
    let holds = |lines: &[&str]| holds_in_order(Evictable::All, lines);
    assert!(holds(&["INCR n → :1", "INCR n → :1", "INCR n → :2"]));
    assert!(!holds(&["INCR n → :1", "GET n → nil", "INCR n → :2"]));
    assert!(!holds(&["INCR n; INCR n → :1; :1"]));
}

#[test]
fn a_flush_takes_all_keys_or_none() {
    let holds = |flush, read| holds_in_order(Evictable::None, &["MSET a x b y → OK", flush, read]);
    let reads = [
        "GET a; GET b → nil; nil",
        "GET a; GET b → x; y",
        "GET a; GET b → x; nil",
    ];
    assert_eq!(
        reads.map(|read| holds("FLUSHALL ASYNC → OK", read)),
        [true, false, false]
    );
    assert_eq!(
        reads.map(|read| holds("FLUSHALL → ?", read)),
        [true, true, false]
    );
}

#[test]
fn swapped_keys_come_back_unless_all_were_flushed() {
    let swap = "SWAPDB 0 1 → OK";
    let is_back_after = |line| {
        holds_in_order(
            Evictable::None,
            &["SET a x → OK", swap, line, swap, "GET a → x"],
        )
    };
    assert!(is_back_after("GET a → nil") && is_back_after("FLUSHDB → OK"));
    assert!(!is_back_after("GET a → x") && !is_back_after("FLUSHALL → OK"));
}

#[test]
fn a_failed_migrate_may_leave_a_copy_but_loses_nothing() {
    let holds = |migrate, write, read| {
        holds_in_order(Evictable::None, &["SET a x → OK", migrate, write, read])
    };
    let (plain, replacing) = ("MIGRATE a → OK", "MIGRATE a REPLACE → OK");
    assert!(holds(plain, "DEL a → :1", "GET a → x"));
    assert!(holds(plain, "DEL a → :1", "GET a → nil"));
    assert!(!holds("MIGRATE b → OK", "DEL a → :1", "GET a → x"));
    assert!(!holds(plain, "SET a y → OK", "GET a → x"));
    assert!(holds(replacing, "SET a y → OK", "GET a → x"));
    assert!(!holds(replacing, "SET b y → OK", "GET a → nil"));
}

#[test]
fn a_copy_that_a_primary_has_deleted_may_be_missing_only_after_its_term() {
    let holds = |deleted, term| {
        let read = format!("{term}003..{term}004 GET a → nil");
        let lines = [(0, "1..2 SET a x → OK"), (term, &read[..])];
        let mut history = history(&[Fork::Nothing; 3], &lines);
        history.deleted_copies.insert(deleted);
        broken(&history).is_none()
    };
    assert!(holds((1, 0), 2) && holds((1, 0), 3));
    assert!(!holds((1, 0), 1) && !holds((1, 1), 2));
}

#[test]
fn a_loss_is_found_behind_many_unknown_outcomes() {
    // The second term may begin in 2^20 states.
    let unknown = Vec::from_iter((0..20).map(|key| format!("5..6 SET k{key} x → ?")));
    let after = |read| {
        let mut lines = vec![
            (0, "1..2 SET a x; INCR n → OK; :1"),
            (0, "3..4 RENAME a b → OK"),
            (1, read),
        ];
        lines.extend(unknown.iter().map(|line| (0, &line[..])));
        holds(&[Fork::Nothing], &lines)
    };
    assert!(after("1001..1002 GET n; GET k3; GET b → 1; x; x"));
    assert!(!after("1001..1002 GET n; GET k3; GET b → 1; x; nil"));
}

#[test]
fn what_no_search_reaches_does_not_count_as_explained() {
    let unknown = Vec::from_iter((0..6).map(|text| format!("5..6 APPEND a {text} → ?")));
    let mut lines = vec![
        (1, "1001..1002 GET a → wrong"),
        (1, "1003..1004 GET b → nil"),
    ];
    lines.extend(unknown.iter().map(|line| (0, &line[..])));
    let verdict = check(&history(&[Fork::Nothing], &lines), Limits::default());
    assert_eq!((verdict.violations.len(), verdict.explained), (0, 1));
}

#[test]
fn a_history_that_is_cut_off_keeps_late_writes_as_unknown() {
    let lines = [
        "1..9 SET a x → OK",
        "2..3 GET a → x",
        "4..8 GET a → y",
        "7..8 GET a → z",
    ];
    let is_broken = |at| {
        let mut history = history(&[], &lines.map(|line| (0, line)));
        history.cut_off(at);
        broken(&history).is_some()
    };
    assert_eq!([5, 9].map(is_broken), [false, true]);
}

fn broken(history: &History) -> Option<Invariant> {
    let limits = Limits {
        clock_slack_us: 0,
        ..Limits::default()
    };
    let violations = check(history, limits).violations;
    violations.first().map(|violation| violation.invariant)
}

#[test]
fn a_violation_is_named_after_the_promise_that_it_breaks() {
    let set = (0, "1..2 SET a x → OK");
    let invented = history(&[Fork::Nothing], &[set, (1, "1001..1002 GET a → y")]);
    assert_eq!(broken(&invented), Some(Invariant::Linearizability));

    let mut lost = history(&[Fork::Nothing], &[set, (1, "1001..1002 GET a → nil")]);
    assert_eq!(broken(&lost), Some(Invariant::Durability));
    lost.terms[1].node = 1;
    assert_eq!(broken(&lost), Some(Invariant::FailoverLoss));

    let half = [
        (0, "1..2 SET a x; SET b y → ?"),
        (1, "1001..1002 GET a; GET b → x; nil"),
    ];
    assert_eq!(
        broken(&history(&[Fork::Nothing], &half)),
        Some(Invariant::Atomicity)
    );

    let late = [(0, "1..2 SET a x PX 1 → OK"), (0, "90000..90001 GET a → x")];
    assert_eq!(broken(&history(&[], &late)), Some(Invariant::Expiry));
}

#[test]
fn a_coordinated_failover_loses_only_what_came_after_the_pause() {
    let lines = [(0, "1..20 SET a x → OK"), (1, "1001..1002 GET a → nil")];
    let after = |fork| broken(&history(&[fork], &lines));
    assert_eq!(after(Fork::Offset(10)), None);
    assert_eq!(
        after(Fork::Handover {
            offset: 10,
            until: 500
        }),
        Some(Invariant::LosslessHandover)
    );
    assert_eq!(
        after(Fork::Handover {
            offset: 10,
            until: 15
        }),
        None
    );
}
