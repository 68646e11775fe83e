//! Aggregations of random documents, on one node and on several, against a plain computation.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::cmp::Reverse;

use proptest::prelude::*;
use reprise_keyspace::data::pace::{at_once, step};

use super::fuzz::{bytes_of, parse};
use super::held::Row;
use super::plan::shown_values;
use super::*;
use crate::expression::Value;

/// The fields `t` and `n` of the key whose name is its position.
type Document = (Option<String>, Option<i32>);

fn documents() -> impl Strategy<Value = Vec<Document>> {
    let field = (
        prop::option::weighted(0.9, "[a-c](,[a-d])?"),
        prop::option::weighted(0.9, -20..20),
    );
    prop::collection::vec(field, 0..60)
}

fn row_of(plan: &Plan, key: usize, (tag, number): &Document) -> Row {
    let value = |origin: &Origin| match origin {
        Origin::Key => Value::text(key.to_string().as_bytes()),
        Origin::KeyLength => (key.to_string().len() as f64).into(),
        Origin::Indexed(_) => Value::or_missing(number.map(f64::from)),
        Origin::Field(_) => Value::or_missing(tag.clone().map(String::into_bytes)),
        _ => Value::Missing,
    };
    plan.origins.iter().map(value).collect()
}

fn text(value: &Value) -> String {
    match value {
        Value::List(list) => format!(
            "[{}]",
            Vec::from_iter(list.items.iter().map(text)).join(" ")
        ),
        Value::Number(number) => rounded(*number),
        Value::Text(text) => String::from_utf8_lossy(text).into(),
        Value::Null | Value::Missing => "nil".into(),
    }
}

/// Shards add in another order. The offset keeps the quotients of small integers away from a rounding boundary.
fn rounded(number: f64) -> String {
    format!("{}", libm::round(number * 1e6 + 0.123) / 1e6 + 0.0)
}

fn or_nil(value: Option<impl ToString>) -> String {
    value.map_or("nil".into(), |it| it.to_string())
}

/// The total, and the values of each row. With 0 shards there is no cluster.
fn run(
    steps: &str,
    documents: &[Document],
    shards: usize,
) -> Result<(usize, Vec<String>), CommandError> {
    let words = Vec::from_iter(steps.split_whitespace().map(str::as_bytes));
    let Aggregation { plan, settings, .. } = parse(b"*", &words)?;
    let pace = &mut Pace::new(30);
    let feed =
        async |pipeline: &mut Pipeline<'_>, is_own: &dyn Fn(usize) -> bool, pace: &mut Pace| {
            for (key, document) in documents.iter().enumerate().rev().filter(|it| is_own(it.0)) {
                match pipeline.wanted() {
                    0 => pipeline.count(1),
                    _ => {
                        pipeline
                            .add(&mut row_of(&plan, key, document), pace)
                            .await?
                    }
                }
            }
            Ok::<_, CommandError>(())
        };
    let results = at_once(async {
        if shards == 0 {
            let mut pipeline = Pipeline::new(&plan, settings);
            feed(&mut pipeline, &|_| true, pace).await?;
            return pipeline.finish(pace).await;
        }
        let mut joined = Pipeline::of_parts(&plan, settings);
        for shard in 0..shards {
            let (mut pipeline, mut part, mut out) = (
                Pipeline::of_shard(&plan, settings),
                PartWriter::default(),
                Output::default(),
            );
            feed(&mut pipeline, &|key| key % shards == shard, pace).await?;
            pipeline.write(&mut part, pace).await?;
            part.reply(&mut out);
            joined
                .read(&mut part::PartReader::new(&bytes_of(out))?, pace)
                .await?;
        }
        joined.finish(pace).await
    })?;
    assert_eq!(
        results.memory,
        results.rows.iter().map(|row| held::memory_of(row)).sum()
    );
    let line = |row: &Row| {
        Vec::from_iter(shown_values(&results.columns, row).map(|it| text(it.1))).join(" ")
    };
    Ok((results.total, results.rows.iter().map(line).collect()))
}

/// The keys of the documents with each tag, that without one last.
fn groups_of(documents: &[Document]) -> Vec<(String, Vec<usize>)> {
    let mut groups: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for (key, (tags, _)) in documents.iter().enumerate() {
        (or_nil(tags.as_ref()).split(','))
            .for_each(|tag| groups.entry(tag.into()).or_default().push(key));
    }
    groups.into_iter().collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn statistics_are_those_of_each_groups_numbers(documents in documents(), shards in 0usize..4, tenths in 0usize..=8) {
        let share = tenths as f64 / 8.0;
        let steps = format!(
            "APPLY split(@t) AS tag GROUPBY 1 @tag REDUCE COUNT 0 REDUCE SUM 1 @n REDUCE MIN 1 @n REDUCE MAX 1 @n
             REDUCE AVG 1 @n REDUCE STDDEV 1 @n REDUCE QUANTILE 2 @n {share} REDUCE COUNT_DISTINCT 1 @n REDUCE TOLIST 1 @n"
        );
        let line = |(tag, keys): &(String, Vec<usize>)| {
            let mut numbers = Vec::from_iter(keys.iter().filter_map(|key| documents[*key].1));
            numbers.sort_unstable();
            let distinct = Vec::from_iter(BTreeSet::from_iter(&numbers).iter().map(|it| it.to_string()));
            let (sum, len) = (f64::from(numbers.iter().sum::<i32>()), numbers.len() as f64);
            let squares: f64 = numbers.iter().map(|it| libm::pow(f64::from(*it) - sum / len, 2.0)).sum();
            let quantile = (1..).zip(&numbers).find(|(count, _)| f64::from(*count) >= share * len);
            let statistics = [
                if len == 0.0 { f64::NAN } else { sum },
                numbers.first().map_or(f64::INFINITY, |it| f64::from(*it)),
                numbers.last().map_or(f64::NEG_INFINITY, |it| f64::from(*it)),
                sum / len,
                if len < 2.0 { 0.0 } else { libm::sqrt(squares / (len - 1.0)) },
                quantile.map_or(f64::NAN, |it| f64::from(*it.1)),
            ];
            format!("{tag} {} {} {} [{}]", keys.len(), statistics.map(rounded).join(" "), distinct.len(), distinct.join(" "))
        };
        let expected = Vec::from_iter(groups_of(&documents).iter().map(line));
        prop_assert_eq!(run(&steps, &documents, shards), Ok((expected.len(), expected)));
    }

    #[test]
    fn reducers_pick_the_best_rows(documents in documents(), shards in 0usize..4, offset in 0usize..3, count in 0usize..5) {
        let steps = format!(
            "APPLY split(@t) AS tag GROUPBY 1 @tag REDUCE FIRST_VALUE 4 @__key BY @n DESC
             REDUCE COLLECT 10 FIELDS 1 @__key SORTBY 2 @n DESC LIMIT {offset} {count} AS best
             REDUCE COLLECT 11 FIELDS 1 @n DISTINCT SORTBY 2 @n DESC LIMIT {offset} {count} AS different"
        );
        let line = |(tag, mut keys): (String, Vec<usize>)| {
            keys.sort_by_key(|key| (Reverse(documents[*key].1), *key));
            let mut numbers = Vec::from_iter(keys.iter().map(|key| documents[*key].1));
            numbers.dedup();
            let page = |all: &mut dyn Iterator<Item = String>| Vec::from_iter(all.skip(offset).take(count)).join(" ");
            let best = page(&mut keys.iter().map(|key| format!("[__key {key}]")));
            let different = page(&mut numbers.iter().map(|it| it.map_or("[]".into(), |n| format!("[n {n}]"))));
            format!("{tag} {} [{best}] [{different}]", keys[0])
        };
        let expected = Vec::from_iter(groups_of(&documents).into_iter().map(line));
        prop_assert_eq!(run(&steps, &documents, shards), Ok((expected.len(), expected)));
    }

    #[test]
    fn rows_are_filtered_sorted_and_paged(
        documents in documents(),
        shards in 0usize..4,
        (least, offset, count, most) in (-25..25, 0usize..20, 1usize..40, 1usize..60),
    ) {
        let steps = format!(
            "LOAD 2 @__key @n APPLY @n*2 AS n FILTER @n>={least} SORTBY 3 @t @n DESC MAX {most} LIMIT {offset} {count}"
        );
        let doubled = documents.iter().enumerate().filter_map(|(key, (tag, n))| Some((or_nil(tag.as_ref()), Reverse((*n)? * 2), key)));
        let kept = BTreeSet::from_iter(doubled.filter(|it| it.1.0 >= least));
        let page = kept.iter().skip(offset).take(count);
        let expected = page.map(|(tag, n, key)| format!("{key} {} {tag}", n.0).replace(" nil", ""));
        prop_assert_eq!(run(&steps, &documents, shards), Ok((kept.len(), expected.collect())));
    }

    #[test]
    fn groups_are_grouped_again(documents in documents(), shards in 0usize..4) {
        let steps = "GROUPBY 1 @t REDUCE COUNT 0 AS size FILTER @size>1 GROUPBY 1 @size REDUCE COUNT 0 AS tags
            APPLY @size*@tags AS all SORTBY 2 @size DESC LIMIT 0 100";
        let size = |tag| documents.iter().filter(|it| it.0 == tag).count();
        let mut tags_by_size: BTreeMap<usize, usize> = BTreeMap::new();
        for tag in BTreeSet::from_iter(documents.iter().map(|it| it.0.clone())) {
            *tags_by_size.entry(size(tag)).or_default() += 1;
        }
        tags_by_size.remove(&1);
        let expected = tags_by_size.iter().rev().map(|(size, tags)| format!("{size} {tags} {}", size * tags));
        prop_assert_eq!(run(steps, &documents, shards), Ok((tags_by_size.len(), expected.collect())));
    }

    #[test]
    fn a_limit_alone_gives_so_many_different_rows(documents in documents(), shards in 0usize..4, offset in 0usize..30) {
        let (total, rows) = run(&format!("LOAD 1 @__key LIMIT {offset} 20"), &documents, shards).unwrap();
        let expected = documents.len().saturating_sub(offset).min(20);
        prop_assert_eq!((total, rows.len(), BTreeSet::from_iter(&rows).len()), (documents.len(), expected, expected));
    }
}

#[test]
fn a_sample_favours_no_shard_and_no_position() {
    let documents = Vec::from_iter((0..3000).map(|n| (None, Some(n))));
    for shards in [0, 3] {
        let (_, rows) = run(
            "GROUPBY 0 REDUCE RANDOM_SAMPLE 2 @n 600",
            &documents,
            shards,
        )
        .unwrap();
        let sample = BTreeSet::from_iter(
            rows[0]
                .trim_matches(['[', ']'])
                .split(' ')
                .map(|it| it.parse::<usize>().unwrap()),
        );
        assert_eq!(sample.len(), 600);
        for third in 0..3 {
            let counts = [|n| n % 3, |n| n / 1000]
                .map(|of: fn(usize) -> usize| sample.iter().filter(|n| of(**n) == third).count());
            assert!(
                counts.iter().all(|count| (150..250).contains(count)),
                "{counts:?}"
            );
        }
    }
}

#[test]
fn the_items_of_a_long_list_are_reduced_in_steps() {
    let items = Value::list((0..5000).map(|n| f64::from(n).into()).collect());
    let words = [
        "LOAD", "1", "t", "GROUPBY", "0", "REDUCE", "TOLIST", "1", "t",
    ]
    .map(str::as_bytes);
    let Aggregation { plan, settings, .. } = parse(b"*", &words).unwrap();
    let (mut pipeline, pace) = (Pipeline::new(&plan, settings), &mut Pace::new(1000));
    let mut row = [items].into();
    let mut work = core::pin::pin!(pipeline.add(&mut row, pace));
    assert!(
        core::iter::repeat_with(|| step(work.as_mut()))
            .take_while(Option::is_none)
            .count()
            > 20
    );
}

#[test]
fn values_that_double_at_each_step_are_refused() {
    let refusal = |step: &str, times| {
        let error = run(
            &format!("LOAD 1 @t{}", step.repeat(times)),
            &[(Some("a,b".into()), None)],
            0,
        )
        .unwrap_err();
        String::from_utf8(error.0.into()).unwrap()
    };
    assert!(refusal(" APPLY format('%s%s',@t,@t) AS t", 40).contains("64 MB"));
    assert!(
        refusal(
            " GROUPBY 0 REDUCE COLLECT 2 FIELDS * AS t REDUCE COLLECT 2 FIELDS * AS u",
            80
        )
        .contains("1 GB")
    );
    assert!(refusal(" FILTER 1", 256).contains("256 steps"));
    let lists = String::from_iter((0..21).map(|n| format!(" APPLY split(@t) AS {n}")));
    let names = String::from_iter((0..21).map(|n| format!(" @{n}")));
    assert!(refusal(&format!("{lists} GROUPBY 21{names}"), 1).contains("1048576 groups"));
}
