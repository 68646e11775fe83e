//! Writes a series. Each of its chunks becomes one of Redis's, which is no larger than it has to be.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::config::SeriesEncoding;
use reprise_base::data_type::{FieldWriter, Purpose, Saver};

use super::gorilla::Gorilla;
use super::{COMPRESSED, Field, UNCOMPRESSED, plain_bytes, policy_number, rule_fields};
use crate::samples::Sample;
use crate::samples::bits::BitWriter;
use crate::series::Series;

/// The size of a chunk without samples. Redis needs one, with room for its first samples.
const EMPTY_CHUNK_BYTES: usize = 48;

pub(crate) fn saver(series: Rc<Series>, key: &[u8], purpose: Purpose) -> Box<dyn Saver> {
    Box::new(SeriesSaver {
        series,
        head: Some((key.into(), purpose)),
        next_time: 0,
    })
}

struct SeriesSaver {
    series: Rc<Series>,
    /// What is needed for the fields before the chunks, until they are written.
    head: Option<(Box<[u8]>, Purpose)>,
    next_time: u64,
}

impl Saver for SeriesSaver {
    fn step(&mut self, out: &mut FieldWriter<'_>) -> bool {
        if let Some((key, purpose)) = self.head.take() {
            write_head(out, &self.series, &key, purpose);
        }
        let (all, mut times) = (&self.series.samples, self.next_time..=u64::MAX);
        let mut samples = Vec::new();
        loop {
            all.read(&mut times, false, &mut samples);
            match self.series.encoding {
                SeriesEncoding::Compressed => write_compressed(out, &samples),
                SeriesEncoding::Uncompressed => write_plain(out, &samples),
            }
            if samples.last().map(|it| it.time) == all.last().map(|it| it.time) {
                return true;
            }
            if out.is_full() {
                self.next_time = *times.start();
                return false;
            }
        }
    }
}

fn write_head(out: &mut FieldWriter<'_>, series: &Series, key: &[u8], purpose: Purpose) {
    let (samples, chunks) = series.samples.count_from(0);
    let last = series.samples.last().unwrap_or_default();
    out.string(key);
    out.unsigned(series.retention);
    out.unsigned(series.chunk_bytes.into());
    out.unsigned(match series.encoding {
        SeriesEncoding::Compressed => COMPRESSED,
        SeriesEncoding::Uncompressed => UNCOMPRESSED,
    });
    out.unsigned(last.time);
    out.double(last.value);
    out.unsigned(samples as u64);
    out.unsigned(policy_number(series.duplicate_policy));

    let (source, rules) = match purpose {
        Purpose::Keep => (series.source(), series.rules()),
        Purpose::Dump => (None, &[][..]),
    };
    out.unsigned(source.is_some().into());
    source.into_iter().for_each(|source| out.string(source));
    out.unsigned(series.ignore().time);
    out.double(series.ignore().value);
    out.unsigned(series.labels.iter().count() as u64);
    for (name, value) in series.labels.iter() {
        out.string(name);
        out.string(value);
    }
    out.unsigned(rules.len() as u64);
    for rule in rules.iter().rev() {
        out.string(&rule.destination);
        rule_fields(rule, |field| match field {
            Field::Unsigned(number) => out.unsigned(number),
            Field::Double(_) => out.double(f64::from_bits(field.bits())),
        });
    }
    out.unsigned(chunks.max(1) as u64);
}

fn write_plain(out: &mut FieldWriter<'_>, samples: &[Sample]) {
    let mut bytes = Vec::from_iter(samples.iter().copied().flat_map(plain_bytes));
    if bytes.is_empty() {
        bytes.resize(EMPTY_CHUNK_BYTES, 0);
    }
    out.unsigned(samples.first().map_or(0, |first| first.time));
    out.unsigned(samples.len() as u64);
    out.unsigned(bytes.len() as u64);
    out.string(&bytes);
}

fn write_compressed(out: &mut FieldWriter<'_>, samples: &[Sample]) {
    let first = samples.first().copied().unwrap_or_default();
    let (mut coder, mut bits) = (Gorilla::new(first), BitWriter::default());
    (samples.iter().skip(1)).for_each(|sample| coder.write(&mut bits, *sample));
    let mut bytes = Vec::from_iter(bits.words().iter().flat_map(|word| word.to_le_bytes()));
    if bytes.is_empty() {
        bytes.resize(EMPTY_CHUNK_BYTES, 0);
    }
    for number in [
        bytes.len() as u64,
        samples.len() as u64,
        bits.len().into(),
        first.value.to_bits(),
        first.time,
        coder.last.time,
        coder.step,
        coder.last.value.to_bits(),
        coder.leading.into(),
        coder.trailing.into(),
    ] {
        out.unsigned(number);
    }
    out.string(&bytes);
}
