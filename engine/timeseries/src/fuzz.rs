//! Fuzz targets. Each panics if its input shows a fault. (The target for values of any type has the decoder of snapshots.)

use alloc::vec::Vec;

use bytes::Bytes;
use reprise_base::resp::Output;
use reprise_keyspace::data::pace::{Pace, at_once};
use reprise_keyspace::module::FuzzTarget;

use crate::commands::merge::merge;
use crate::commands::range_options::{Query, Shown};
use crate::number::{ValueText, parse_value};
use crate::range::{Range, Reader};
use crate::rdb::plain_sample;
use crate::samples::{Capacity, Sample, Samples};
use crate::series::Retained;

pub(crate) const TARGETS: &[FuzzTarget] = &[("series-samples", samples), ("series-query", query)];

/// Any samples in any order come back as they were, also from their text.
fn samples(input: &[u8]) {
    let (mut samples, mut expected) = (Samples::default(), alloc::collections::BTreeMap::new());
    for sample in input.as_chunks().0.iter().copied().map(plain_sample) {
        samples.put(sample, Capacity::of_bytes(48));
        expected.insert(sample.time, sample.value.to_bits());
        if sample.value.is_finite() {
            let parsed = parse_value(&ValueText::new(sample.value));
            assert_eq!(parsed.map(f64::to_bits), Some(sample.value.to_bits()));
        }
    }
    samples.invariants();
    assert!((samples.iter_from(0).map(|it| (it.time, it.value.to_bits()))).eq(expected));
}

/// The words of a `TS.MRANGE` on the first line, which is also run on a series; then a shard's part.
fn query(input: &[u8]) {
    let mut pieces = input.splitn(2, |&byte| byte == b'\n');
    let (line, part) = (
        pieces.next().unwrap_or_default(),
        pieces.next().unwrap_or_default(),
    );
    let mut words: Vec<&[u8]> = alloc::vec![b"TS.MRANGE"];
    words.extend(line.split(|&byte| byte == b' '));
    let Some(query) = (words.len() > 3)
        .then(|| Query::parse(&words).ok())
        .flatten()
    else {
        return;
    };
    let parts = alloc::vec![Bytes::copy_from_slice(part); 2];
    _ = at_once(merge(&words, parts, Output::default(), Pace::new(10)));
    if let Shown::Range(range) | Shown::Groups(range, ..) = query.shown {
        read_both_ways(range);
    }
}

fn read_both_ways(range: Range) {
    let mut samples = Samples::default();
    for (n, time) in [0, 3, 4, 10, 11, 50, 1000, i64::MAX as u64]
        .into_iter()
        .enumerate()
    {
        let value = if n % 3 == 2 { f64::NAN } else { n as f64 };
        samples.put(Sample { time, value }, Capacity::of_samples(2));
    }
    let series = Retained {
        samples: &samples,
        oldest: 0,
    };
    for reverse in [false, true] {
        let (count, mut times) = (range.count.min(100), Vec::new());
        let range = Range {
            reverse,
            count,
            ..range.clone()
        };
        let (reader, pace) = (&mut Reader::default(), &mut Pace::new(10));
        let rows = at_once(reader.read((series, None), &range, pace, |time, _| times.push(time)));
        assert_eq!(rows, Ok(times.len()));
        assert!(times.len() <= count && times.is_sorted_by(|a, b| a != b && (a > b) == reverse));
    }
}
