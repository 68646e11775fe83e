//! Reading one series.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::{plain, server, talk};
use crate::testing::{engine, run};

const SAMPLES: &str = "TS.CREATE k CHUNK_SIZE 48 UNCOMPRESSED
    TS.MADD k 10 2 k 12 4 k 14 nan k 18 9 k 20 6 k 45 nan k 52 1\n";

#[test]
fn samples_have_the_shape_of_each_protocol() {
    let node = &mut server("");
    talk(node, "TS.CREATE k LABELS a b\nTS.MADD k 1 0.25 k 2 nan");
    assert_eq!(node.run("TS.RANGE k - +"), "*2 *2 :1 +2.5E-1 *2 :2 +NaN");
    assert_eq!(
        node.run("TS.MGET WITHLABELS FILTER a=b"),
        "*1 *3 $1 k *1 *2 $1 a $1 b *2 :2 +NaN"
    );
    node.run("HELLO 3");
    assert_eq!(node.run("TS.REVRANGE k - +"), "*2 *2 :2 ,nan *2 :1 ,0.25");
    assert_eq!(node.run("TS.QUERYINDEX a=b"), "~1 $1 k");
    assert_eq!(
        node.run("TS.MRANGE - + SELECTED_LABELS c AGGREGATION min,countall 5 FILTER a=b"),
        "%1 $1 k *3 %1 $1 c _ %1 $11 aggregators *2 $3 min $8 countall *1 *3 :0 ,0.25 ,2"
    );
    assert_eq!(
        node.run("TS.MRANGE - 1 WITHLABELS FILTER a=b GROUPBY a REDUCE max"),
        "%1 $3 a=b *4 %1 $1 a $1 b %1 $8 reducers *1 $3 max %1 $7 sources *1 $1 k *1 *2 :1 ,0.25"
    );
}

#[test]
fn filters_and_counts_apply_in_both_directions() {
    let lines = "TS.RANGE k 12 20 COUNT 2 => 12 4 14 NaN
        TS.REVRANGE k 12 44 COUNT 2 => 20 6 18 9
        TS.RANGE k 20 12 =>
        TS.RANGE k - + FILTER_BY_VALUE 2 6 => 10 2 12 4 20 6
        TS.REVRANGE k 11 + FILTER_BY_TS 52 10 13 18 18 FILTER_BY_VALUE -inf inf => 52 1 18 9";
    talk(&mut server(""), &format!("{SAMPLES}{lines}"));
}

#[test]
fn each_aggregator_has_its_value() {
    let lines = "TS.RANGE k 10 19 AGGREGATION min,max,range,sum,avg,first,last 10 => 10 2 9 7 15 5 2 9
        TS.RANGE k 10 19 AGGREGATION count,countnan,countall 10 => 10 3 1 4
        TS.RANGE k 10 19 AGGREGATION var.s,std.s,var.p 10 => 10 13 3.605551275463989 8.666666666666666
        TS.RANGE k 10 12 AGGREGATION std.p,twa 10 => 10 1 3
        TS.REVRANGE k 10 19 AGGREGATION first,last 10 => 10 9 2
        TS.RANGE k - 20 AGGREGATION twa 10 => 10 6 20 6
        TS.REVRANGE k - 20 AGGREGATION twa 10 => 20 6 10 6";
    talk(&mut server(""), &format!("{SAMPLES}{lines}"));
}

#[test]
fn buckets_are_aligned_named_and_filled() {
    let lines = "TS.RANGE k - + AGGREGATION count 10 => 10 3 20 1 50 1
        TS.RANGE k - + ALIGN 13 AGGREGATION count 20 => 0 2 13 2 33 1
        TS.RANGE k 11 + ALIGN start AGGREGATION count 20 BUCKETTIMESTAMP mid => 21 3 61 1
        TS.RANGE k - 19 ALIGN + AGGREGATION COUNT 20 BUCKETTIMESTAMP + COUNT 1 => 20 3
        TS.RANGE k 20 + AGGREGATION sum,last,max 10 EMPTY => 20 6 6 6 30 0 6 NaN 40 0 6 NaN 50 1 1 1
        TS.REVRANGE k 20 + AGGREGATION last 10 EMPTY => 50 1 40 1 30 1 20 6
        TS.RANGE k 28 44 AGGREGATION twa 8 EMPTY => 24 4.4375 32 3.5 40 2.5625
        TS.RANGE k 60 + AGGREGATION twa 8 EMPTY =>
        TS.RANGE k - + FILTER_BY_VALUE 2 2 AGGREGATION twa 1000 EMPTY => 0 …";
    talk(&mut server(""), &format!("{SAMPLES}{lines}"));
}

#[test]
fn bad_ranges_get_their_errors() {
    let lines = "TS.RANGE k - -1 => -ERR TSDB: wrong toTimestamp
        TS.RANGE k - + COUNT => -ERR TSDB: COUNT argument is missing
        TS.RANGE k - + COUNT many => -ERR TSDB: Couldn't parse COUNT
        TS.RANGE k - + AGGREGATION avg => -ERR TSDB: Couldn't parse AGGREGATION
        TS.RANGE k - + AGGREGATION avg, 5 => -ERR TSDB: Empty aggregation type in list
        TS.RANGE k - + EMPTY AGGREGATION avg 5 => -ERR TSDB: EMPTY flag should be…
        TS.RANGE k - + AGGREGATION avg 5 BUCKETTIMESTAMP x => -ERR TSDB: unknown BUCKETTIMESTAMP parameter
        TS.RANGE k - + ALIGN x AGGREGATION avg 5 => -ERR TSDB: unknown ALIGN parameter
        TS.RANGE k - + FILTER_BY_VALUE 1 => -ERR TSDB: FILTER_BY_VALUE one or more…
        TS.RANGE k - + FILTER_BY_TS x => -ERR TSDB: FILTER_BY_TS one or more…
        TS.GET k NEWEST => -ERR TSDB: wrong 3rd argument
        TS.ADD k 9223372036854775807 0
        TS.RANGE k - + AGGREGATION sum 1 EMPTY => -ERR TSDB: more than 4194304 empty buckets…
        TS.REVRANGE k - + COUNT 2 AGGREGATION sum 1 EMPTY => 9223372036854775807 0 9223372036854775806 0";
    talk(&mut server(""), &format!("{SAMPLES}{lines}"));
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(942_300_001),
        failure_persistence: None,
        ..ProptestConfig::with_cases(40)
    })]

    /// A rule's destination is the source, aggregated, whatever was overwritten or deleted.
    #[test]
    fn ranges_and_rules_agree_with_a_map(
        changes in prop::collection::vec((0..300i64, -50..50i64, prop::option::weighted(0.08, 0..80i64)), 1..80),
        (duration, alignment) in (1..60i64, 0..100i64),
        (from, to) in (0..150i64, 100..400i64),
    ) {
        let (e, mut model) = (&mut engine(), BTreeMap::new());
        e.state.config.long_command_step = 20;
        run(e, "TS.CREATE k CHUNK_SIZE 48 UNCOMPRESSED DUPLICATE_POLICY SUM");
        run(e, "TS.CREATE sums");
        run(e, &format!("TS.CREATERULE k sums AGGREGATION sum {duration} {alignment}"));
        for (time, value, deleted) in changes {
            let (command, reply) = match deleted {
                Some(len) => {
                    let before = model.len();
                    model.retain(|other, _| !(time..=time + len).contains(other));
                    (format!("TS.DEL k {time} {}", time + len), (before - model.len()) as i64)
                }
                None => {
                    *model.entry(time).or_insert(0) += value;
                    (format!("TS.ADD k {time} {value}"), time)
                }
            };
            prop_assert_eq!(run(e, &command), format!(":{reply}"));
        }
        let sums = |from: i64, to: i64| {
            let mut sums = BTreeMap::new();
            for (time, value) in model.iter().filter(|(time, _)| (from..=to).contains(time)) {
                *sums.entry((time - (time - alignment).rem_euclid(duration)).max(0)).or_insert(0) += value;
            }
            Vec::from_iter(sums.iter().map(|(time, sum): (_, &i64)| format!("{time} {sum}")))
        };
        let mut ask = |command: String| plain(&run(e, &command));
        let options = format!("{from} {to} ALIGN {alignment} AGGREGATION sum {duration}");
        let mut expected = sums(from, to);
        prop_assert_eq!(ask(format!("TS.RANGE k {options}")), expected.join(" "));
        expected.reverse();
        prop_assert_eq!(ask(format!("TS.REVRANGE k {options}")), expected.join(" "));
        prop_assert_eq!(ask("TS.RANGE sums - + LATEST".into()), sums(0, 400).join(" "));
        e.invariants();
    }
}
