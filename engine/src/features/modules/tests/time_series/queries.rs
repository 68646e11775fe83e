//! Finding series by their labels.

use alloc::format;
use alloc::string::String;

use super::{plain, server, talk};
use crate::Engine;
use crate::engine::tests::node::Node;
use crate::features::long_commands::steps::can_step;
use crate::testing::{NOW, collect, engine, join, run, send};

fn rooms() -> Node {
    let mut node = server("");
    let lines = "TS.ADD t1 10 20 LABELS kind temperature room a floor 1
        TS.ADD t2 10 24 LABELS kind temperature room b
        TS.ADD h1 10 50 LABELS kind humidity room a
        TS.MADD t1 20 21 t2 30 nan
        TS.CREATE bare";
    talk(&mut node, lines);
    node
}

#[test]
fn filters_combine_their_conditions() {
    talk(
        &mut rooms(),
        "TS.QUERYINDEX room=a => h1 t1
         TS.QUERYINDEX room=(b,a,c,a) kind=temperature => t1 t2
         TS.QUERYINDEX room=(a,b) kind!=humidity floor= => t2
         TS.QUERYINDEX room=(a,b) floor!= => t1
         TS.QUERYINDEX kind=(humidity,temperature) room!=(a,c) => t2
         TS.QUERYINDEX room=() =>
         TS.QUERYINDEX room=a room=b =>
         TS.QUERYINDEX room!=a floor!= => -ERR TSDB: please provide at least one matcher
         TS.QUERYINDEX room=(a => -ERR TSDB: failed parsing labels
         TS.QUERYINDEX room=(a,) => -ERR TSDB: failed parsing labels
         TS.MGET SELECTED_LABELS floor kind FILTER room=a => h1 floor nil kind humidity 10 50 t1 floor 1 kind temperature 20 21
         TS.MGET WITHLABELS SELECTED_LABELS a FILTER room=a => -ERR TSDB: cannot accept…
         TS.MGET LATEST room=a => -ERR wrong number of arguments for 'ts.mget' command
         TS.MREVRANGE - + COUNT 1 FILTER kind=temperature => t1 20 21 t2 30 NaN
         TS.MRANGE - + room=a => -ERR TSDB: missing FILTER argument
         TS.MRANGE - + FILTER => -ERR TSDB: missing labels for filter argument",
    );
}

#[test]
fn labels_are_listed_once_and_in_order() {
    talk(
        &mut rooms(),
        "TS.QUERYLABELS LABELS => floor kind room
         TS.QUERYLABELS labels FILTER room=(a,b) floor= => kind room
         TS.QUERYLABELS VALUES room => a b
         TS.QUERYLABELS VALUES kind FILTER room=b => temperature
         TS.QUERYLABELS VALUES Room =>
         DEL t2
         TS.QUERYLABELS VALUES room => a
         TS.QUERYLABELS VALUES => -ERR wrong number of arguments…
         TS.QUERYLABELS NAMES => -ERR TSDB: unknown subtype…
         TS.QUERYLABELS LABELS room=a => -ERR TSDB: unknown argument, expected FILTER
         TS.QUERYLABELS LABELS FILTER => -ERR TSDB: FILTER given with no filter expressions
         TS.QUERYLABELS LABELS FILTER room!=a => -ERR TSDB: please provide at least one matcher",
    );
}

#[test]
fn series_without_rows_can_be_left_out() {
    talk(
        &mut rooms(),
        "TS.MRANGE 20 + FILTER room=(a,b) => h1 t1 20 21 t2 30 NaN
         TS.MRANGE 20 + FILTER room=(a,b) EXCLUDEEMPTY => t1 20 21 t2 30 NaN
         TS.MREVRANGE 30 + SELECTED_LABELS room EXCLUDEEMPTY FILTER room=(a,b) => t2 room b 30 NaN
         TS.MRANGE 99 + EXCLUDEEMPTY FILTER room=a =>
         TS.MRANGE - + FILTER room=a GROUPBY room REDUCE sum EXCLUDEEMPTY => -ERR TSDB: EXCLUDEEMPTY is not allowed with GROUPBY",
    );
}

#[test]
fn several_series_are_read_as_one_table() {
    let node = &mut rooms();
    assert_eq!(
        node.run("TS.NRANGE 2 t1 bare - 10"),
        "*1 *2 :10 *2 +20 +NaN"
    );
    talk(
        node,
        "TS.NRANGE 3 t1 t2 t1 - + => 10 20 24 20 20 21 NaN 21 30 NaN NaN NaN
         TS.NREVRANGE 2 h1 t1 - + COUNT 1 => 20 NaN 21
         TS.NRANGE 2 t1 h1 - + FILTER_BY_VALUE 21 50 => 10 NaN 50 20 21 NaN
         TS.NRANGE 2 t1 h1 - + AGGREGATION min,max count 100 BUCKETTIMESTAMP + => 100 20 21 1
         TS.NRANGE 1 t1 - + AGGREGATION sum,count 5 EMPTY => 10 20 1 15 0 0 20 21 1
         TS.CREATERULE h1 bare AGGREGATION sum 100
         TS.ADD h1 20 1
         TS.NRANGE 2 t1 bare - 10 LATEST => 0 NaN 1 10 20 NaN
         TS.NRANGE 2 t1 h1 - + AGGREGATION min 100 => -ERR TSDB: the number of AGGREGATION arguments…
         TS.NRANGE 2 t1 h1 - + AGGREGATION min max avg 100 => -ERR TSDB: the number of AGGREGATION arguments…
         TS.NRANGE 0 t1 - + => -ERR TSDB: numkeys must be a positive integer
         TS.NRANGE 9223372036854775807 t1 - + => -ERR wrong number of arguments…
         TS.NRANGE 2 t1 none - + => -ERR TSDB: the key does not exist",
    );
}

#[test]
fn groups_reduce_the_values_of_each_time() {
    talk(
        &mut rooms(),
        "TS.MRANGE - + FILTER room=(a,b) GROUPBY kind REDUCE avg => kind=humidity 10 50 kind=temperature 10 22 20 21 30 NaN
         TS.MREVRANGE - + COUNT 2 FILTER kind=temperature GROUPBY kind REDUCE count => kind=temperature 30 0 20 1
         TS.MRANGE - + WITHLABELS AGGREGATION max 100 FILTER room=a GROUPBY room REDUCE range => room=a room a __reducer__ range __source__ h1,t1 0 29
         TS.MRANGE - + COUNT 1 FILTER room=(a,b) GROUPBY floor REDUCE sum => floor=1 10 20
         TS.MRANGE - + FILTER room=a GROUPBY room REDUCE last => -ERR TSDB: Invalid reducer type
         TS.MRANGE - + FILTER room=a GROUPBY room => -ERR wrong number of arguments…
         TS.MRANGE - + GROUPBY room REDUCE sum FILTER room=a => -ERR TSDB: GROUPBY should always come after filter",
    );
}

#[test]
fn the_index_follows_every_change_of_keys() {
    let node = &mut rooms();
    talk(
        node,
        "RENAME t1 moved
         COPY h1 copy
         TS.ALTER t2 LABELS room a
         TS.QUERYINDEX room=a => copy h1 moved t2
         SET h1 text
         RENAME bare t2
         EVAL \"redis.call('RESTORE', 'again', 0, redis.call('DUMP', 'copy'))\" 0
         MOVE copy 1
         DEBUG RELOAD
         TS.QUERYINDEX room=a => again moved
         SWAPDB 0 1
         TS.QUERYINDEX room=a => copy
         FLUSHDB
         TS.QUERYINDEX room=a =>
         SELECT 1
         DEBUG SET-ACTIVE-EXPIRE 0
         PEXPIRE moved 5",
    );
    node.advance(10);
    talk(
        node,
        "DBSIZE => 4
         TS.QUERYINDEX room=a => again
         TS.MGET FILTER room=a => again 10 50
         CONFIG SET maxmemory-policy allkeys-random maxmemory 1
         TS.QUERYINDEX room=a =>",
    );
}

#[test]
fn a_user_sees_only_permitted_keys() {
    talk(
        &mut rooms(),
        "ACL SETUSER heating on nopass +@all ~t* %W~h*
         AUTH heating any
         TS.QUERYINDEX room=a => t1
         TS.QUERYLABELS VALUES kind => temperature
         TS.NRANGE 2 t1 h1 - + => -NOPERM…
         TS.MGET FILTER kind=temperature floor=1 => t1 20 21
         TS.MGET FILTER room=a => t1 20 21
         TS.MRANGE - + FILTER room=a GROUPBY room REDUCE max => room=a 10 20 20 21
         EVAL \"return redis.call('TS.QUERYINDEX', 'room=a')\" 0 => t1
         MULTI
         TS.QUERYINDEX room=a
         EXEC => t1",
    );
}

/// An engine with `count` series, and rules to as many others.
fn many(count: usize) -> Engine {
    let mut e = engine();
    for n in 0..count {
        run(
            &mut e,
            &format!("TS.CREATE raw{n} LABELS all 1 part {}", n % 3),
        );
        run(
            &mut e,
            &format!("TS.CREATE sum{n} LABELS all 1 part {}", n % 3),
        );
        run(
            &mut e,
            &format!("TS.CREATERULE raw{n} sum{n} AGGREGATION sum 10"),
        );
        run(&mut e, &format!("TS.MADD raw{n} 1 {n} raw{n} 15 0.1"));
    }
    e
}

#[test]
fn a_long_query_shows_the_data_as_it_was_when_it_began() {
    for (query, last_change) in [
        ("TS.QUERYINDEX all=1 part=(0,2)", "PING"),
        ("TS.MGET LATEST WITHLABELS FILTER all=1", "FLUSHALL"),
        ("TS.MRANGE - + LATEST FILTER all=1 part!=1", "SWAPDB 0 1"),
        (
            "TS.MREVRANGE - + FILTER all=1 GROUPBY part REDUCE sum",
            "PING",
        ),
    ] {
        let e = &mut many(30);
        let expected = run(e, query);
        e.state.config.long_command_step = 30;
        let (reader, writer) = (join(e, 1), join(e, 2));
        assert_eq!(send(e, reader, NOW, query), "");
        for change in [
            "TS.ADD raw9 30 1",
            "DEL raw8",
            "TS.ALTER sum6 LABELS other 1",
            "RENAME sum5 z",
            "TS.ADD zz 1 1 LABELS all 1 part 0",
            last_change,
        ] {
            assert!(
                !send(e, writer, NOW, change).is_empty() && can_step(&e.state),
                "{query}: {change}"
            );
        }
        run(e, "PING");
        assert_eq!(collect(e, reader), expected, "{query}");
        e.invariants();
    }
}

#[test]
fn long_ranges_and_deletions_take_steps() {
    let e = &mut engine();
    run(e, "TS.CREATE k CHUNK_SIZE 48 UNCOMPRESSED");
    run(
        e,
        &format!(
            "TS.MADD{}",
            String::from_iter((0..600).map(|n| format!(" k {n} 1")))
        ),
    );
    e.state.config.long_command_step = 30;
    let client = join(e, 1);
    for (command, reply) in [
        ("TS.RANGE k - + AGGREGATION sum 1000", "0 600"),
        ("TS.DEL k 1 598", "598"),
    ] {
        assert_eq!(send(e, client, NOW, command), "");
        assert_eq!(run(e, "TS.GET k"), "*2 :599 +1");
        assert_eq!(plain(&collect(e, client)), reply);
    }
    assert_eq!(plain(&run(e, "TS.RANGE k - +")), "0 1 599 1");
}

#[test]
fn defragmentation_moves_the_index() {
    let moved = |labels: &str| {
        let mut node = server("");
        let lines = (0..300).map(|n| format!("TS.CREATE k{n} LABELS {labels}\n"));
        talk(&mut node, &String::from_iter(lines));
        let mut report = crate::DefragReport::default();
        while !node.engine.defragment(10, &|_| true, &mut report) {}
        talk(&mut node, "TS.QUERYINDEX a=b => k0 k1 k10 …");
        report.blocks.0
    };
    // Each series has its entry, its labels and its name; a leaf has 16 to 32 postings, and two blocks.
    let (few, more) = (moved("a b"), moved("a b c d e f"));
    assert!(few > 3 * 300, "{few}");
    assert!((few + 30..few + 90).contains(&more), "{few} {more}");
}
