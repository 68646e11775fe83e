use alloc::vec::Vec;

use proptest::prelude::*;
use reprise_base::config::SeriesEncoding;
use reprise_base::data_type::{AnyValue, DataType, Purpose, Saving};
use reprise_base::rdb::Value;
use reprise_base::rdb::dump::{self, Pieces, Shape};

use super::gorilla::Gorilla;
use super::*;
use crate::aggregator::Aggregator;
use crate::buckets::Buckets;
use crate::samples::bits::BitWriter;
use crate::samples::tests::{ascending, bits, seeded};
use crate::series::Series;

static TYPES: &[&TypeInfo] = &[&SERIES];

fn payload(series: &Series, purpose: Purpose) -> Vec<u8> {
    let mut pieces = Pieces::new(Shape::Registered(&SERIES), true);
    let mut saving = Saving::new(AnyValue::holding(series.clone()), b"k", purpose);
    while !saving.step(&mut pieces.encoder, 1) {}
    pieces.end().concat()
}

fn restored(payload: &[u8]) -> Option<Series> {
    let Value::Module(value) = dump::restore(payload, TYPES).ok()? else {
        panic!("it has a core type");
    };
    value.invariants();
    value.downcast::<Series>().cloned()
}

fn digests(series: &Series) -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    series.digest(&mut |parts| all.push(parts.concat()));
    series.digest_structure(&mut |parts| all.push(parts.concat()));
    all
}

/// A value of this encoding from its fields: numbers, doubles with a point, and strings in quotes or in hexadecimal.
fn from_fields(version: u8, fields: &str) -> Option<Series> {
    let mut bytes = payload(&Series::default(), Purpose::Dump)[..10].to_vec();
    bytes[9] = version;
    for field in fields.split_whitespace() {
        let hex = |digits: &str| {
            let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap();
            Vec::from_iter((0..digits.len()).step_by(2).map(byte))
        };
        let text = (field
            .strip_prefix('\'')
            .map(|text| text.as_bytes().to_vec()))
        .or(field.strip_prefix('x').map(hex));
        bytes.extend(match text {
            Some(text) => [&[5, 0x80][..], &(text.len() as u32).to_be_bytes(), &text].concat(),
            None if field.contains('.') => {
                [&[4][..], &field.parse::<f64>().unwrap().to_le_bytes()].concat()
            }
            None => [&[2, 0x81][..], &field.parse::<u64>().unwrap().to_be_bytes()].concat(),
        });
    }
    restored(&[&bytes[..], &[0, 10, 0], &[0; 8]].concat())
}

fn pairs(series: &Series) -> Vec<(u64, f64)> {
    (series.samples.iter_from(0).map(|it| (it.time, it.value))).collect()
}

proptest! {
    #![proptest_config(seeded(40))]

    #[test]
    fn a_series_is_the_same_after_saving_and_loading(
        samples in ascending(),
        is_plain in any::<bool>(),
        chunk_bytes in prop::sample::select(&[48, 4096][..]),
        retention in prop::sample::select(&[0, 50_000][..]),
    ) {
        let mut series = Series::default();
        (series.chunk_bytes, series.retention) = (chunk_bytes, retention);
        series.encoding = if is_plain { SeriesEncoding::Uncompressed } else { SeriesEncoding::Compressed };
        series.labels = [(&b"name"[..], &[b'v'; 300][..])].into_iter().collect();
        let buckets = Buckets { duration: 7000, alignment: 3 };
        let rules = (1..=15).map(|n| Rule::new(&[n], Aggregator::numbered(n.into()).unwrap(), buckets));
        series.change_links(|links| links.rules.extend(rules));
        for sample in samples {
            series.put(sample);
            (series.rules_mut().0.iter_mut()).for_each(|rule| _ = rule.on_append(sample));
        }
        let loaded = restored(&payload(&series, Purpose::Keep)).unwrap();
        prop_assert_eq!(digests(&loaded), digests(&series));
        let dumped = restored(&payload(&series, Purpose::Dump)).unwrap();
        prop_assert!(dumped.rules().is_empty());
        prop_assert_eq!(bits(dumped.samples.iter_from(0)), bits(series.samples.iter_from(0)));
    }
}

/// The bits of the samples (10, 1), (20, 1), (30, 1.5), worked out from the format: a step that grows by 10 and the same
/// value, `10 01010 0`; the same step, `0`, and a window of one bit behind 12 zeros, `11 00110 000000 1`.
const THREE_SAMPLES: &str =
    "8 3 23 4607182418800017408 10 30 10 4609434218613702656 12 51 x2966400000000000";

#[test]
fn compressed_chunks_have_the_bits_of_the_format() {
    let sample = |time, value| Sample { time, value };
    let (mut coder, mut out) = (Gorilla::new(sample(10, 1.0)), BitWriter::default());
    coder.write(&mut out, sample(20, 1.0));
    coder.write(&mut out, sample(30, 1.5));
    assert_eq!((out.len(), out.words()), (23, &[0x40_6629][..]));
    assert_eq!((coder.leading, coder.trailing), (12, 51));
}

#[test]
fn the_encodings_from_7_to_9_load() {
    for (version, ignore, has_samples) in [(7, "", ""), (8, "5 0.5", ""), (9, "5 0.5", "1")] {
        let rule = alloc::format!("'sums 100 0 3 0 {has_samples} 3.5");
        let fields =
            alloc::format!("'k 0 4096 2 30 1.5 3 0 0 {ignore} 1 'a 'b 1 {rule} 1 {THREE_SAMPLES}");
        let series = from_fields(version, &fields).unwrap();
        assert_eq!(pairs(&series), [(10, 1.0), (20, 1.0), (30, 1.5)]);
        assert_eq!(series.ignore().time, if version == 7 { 0 } else { 5 });
        assert_eq!(series.duplicate_policy, None);
        assert!(series.rules()[0].has_samples);
        assert_eq!(series.rules()[0].latest().map(|it| it.value), Some(3.5));
        assert!(from_fields(1, &fields).is_none() && from_fields(10, &fields).is_none());
    }
}

/// RedisTimeSeries 1.4 wrote version 2, and Redis Stack 6.2 began with 4 and 5.
#[test]
fn the_encodings_from_2_to_6_load_with_the_open_buckets_of_their_rules() {
    for version in 2..=6 {
        let from = |first, field| if version >= first { field } else { "" };
        let (policy, aligned, flag) = (from(3, "2"), from(6, "0"), from(3, "0"));
        let [has_extremes, has_none] = if version < 6 { ["x00", "x01"] } else { [""; 2] };
        let none = if version < 6 {
            "0.0 0.0"
        } else {
            "-1.7976931348623157e308 1.7976931348623157e308"
        };
        let rules = [
            alloc::format!("'min 100 {aligned} 1 {NO_BUCKET} {none} {has_none}"),
            alloc::format!("'range 100 {aligned} 8 0 1.5 1.0 {has_extremes}"),
            alloc::format!("'sum 100 {aligned} 3 0 3.5 {flag}"),
            alloc::format!("'avg 100 {aligned} 4 0 3.0 2.0 {}", from(4, "0")),
            alloc::format!("'first 100 {aligned} 6 0 1.0 {flag}"),
        ];
        let rules = rules.join(" ");
        let fields =
            alloc::format!("'k 0 4096 0 30 1.5 3 {policy} 0 0 5 {rules} 1 {THREE_SAMPLES}");
        let series = from_fields(version, &fields).unwrap();
        assert_eq!(pairs(&series), [(10, 1.0), (20, 1.0), (30, 1.5)]);
        let expected = (version >= 3).then_some(DuplicatePolicy::Last);
        assert_eq!(series.duplicate_policy, expected);
        let results = series.rules().iter().map(|rule| rule.accumulator.result());
        assert!(
            results.eq([Some(1.0), Some(1.5), Some(3.5), Some(0.5), None]),
            "{version}"
        );
    }
}

#[test]
fn samples_that_redis_has_left_out_of_order_are_put_in_order() {
    let chunk = "30 2 32 x1e00000000000000000000000000f03f0a000000000000000000000000000040";
    let series = from_fields(
        9,
        &alloc::format!("'k 0 4096 1 10 2.0 2 1 0 0 0.0 0 0 1 {chunk}"),
    );
    assert_eq!(pairs(&series.unwrap()), [(10, 2.0), (30, 1.0)]);
}

#[test]
fn damaged_values_are_refused() {
    let whole = alloc::format!(
        "'k 0 4096 2 30 1.5 3 1 0 0 0.0 0 1 'sums 100 0 3 0 1 3.5 1 {THREE_SAMPLES}"
    );
    assert!(from_fields(9, &whole).is_some());
    for (what, good, bad) in [
        ("a chunk size of 0", "0 4096 2", "0 0 2"),
        ("an unknown policy", "3 1 0", "3 7 0"),
        ("an empty bucket", "'sums 100", "'sums 0"),
        ("an unknown aggregator", "100 0 3", "100 0 16"),
        (
            "more samples than bits",
            "8 3 23",
            "8 18446744073709551615 23",
        ),
        (
            "more bits than a chunk has",
            "8 3 23",
            "8 3 18446744073709551615",
        ),
        ("too few bytes", "x2966400000000000", "x2966"),
        ("a window beyond the value", "x296640", "x29ffff"),
        ("a missing chunk", "3.5 1 8", "3.5 2 8"),
    ] {
        assert!(whole.contains(good), "{what}");
        assert!(
            from_fields(9, &whole.replace(good, bad)).is_none(),
            "{what}"
        );
    }
}
