//! Reads a series. Its samples are coded anew as they arrive; what the fields say about them is not needed.

use alloc::boxed::Box;
use alloc::vec::Vec;

use reprise_base::config::SeriesEncoding;
use reprise_base::data_type::{DataType, FieldReader, Loader, LongString, ReadResult};

use super::gorilla::{Gorilla, SAMPLE_BITS_MAX};
use super::{
    NO_BUCKET, POLICIES, UNCOMPRESSED, WITH_ALIGNMENT, WITH_IGNORE, WITH_LASTING_LAST, WITH_NAN,
    WITH_OVERFLOW, WITH_POLICY,
};
use crate::aggregator::{Accumulator, Aggregator, State};
use crate::buckets::Buckets;
use crate::labels::LabelWriter;
use crate::rule::Rule;
use crate::samples::Sample;
use crate::samples::bits::{BitReader, BitWriter};
use crate::series::{Ignore, Series};
use crate::time_weighted::TimeWeighted;

/// Redis's chunks have little more than 1 MB.
const CHUNK_BITS_MAX: u64 = 8 * (4 << 20);

/// Redis can leave a few samples out of order in the destination of a rule. Each costs the time to code a chunk.
const UNORDERED_MAX: u32 = 1000;

const PLAIN_SAMPLE_BITS: u32 = 128;

pub(crate) fn loader(version: u16) -> Box<dyn Loader> {
    Box::new(SeriesLoader {
        version,
        series: Series::default(),
        stage: Stage::Head,
        unordered: 0,
    })
}

struct SeriesLoader {
    version: u16,
    series: Series,
    stage: Stage,
    unordered: u32,
}

/// What comes next, with the number of those that are left.
enum Stage {
    Head,
    Labels(u64, LabelWriter),
    Rules(u64, Vec<Rule>),
    Chunks(u64, Option<Chunk>),
}

/// A chunk whose bytes are being read.
struct Chunk {
    /// `None` if it is not compressed.
    coder: Option<Gorilla>,
    samples_left: u64,
    /// How many of the chunk's bits are in use. `bits` has those that have arrived, and `decoded` counts the decoded ones.
    len: u32,
    bits: BitWriter,
    decoded: u32,
    string: LongString,
}

impl Loader for SeriesLoader {
    fn step(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<bool> {
        let series = &mut self.series;
        match &mut self.stage {
            Stage::Head => {
                let labels;
                (*series, labels) = read_head(input, self.version)?;
                self.stage = Stage::Labels(labels, LabelWriter::default());
            }
            Stage::Labels(0, labels) => {
                let rules = input.unsigned()?;
                series.labels = core::mem::take(labels).finish();
                self.stage = Stage::Rules(rules, Vec::new());
            }
            Stage::Labels(left, labels) => {
                labels.push(&input.string()?, &input.string()?);
                *left -= 1;
            }
            Stage::Rules(0, rules) => {
                let chunks = input.unsigned()?;
                series.change_links(|links| links.rules.extend(rules.drain(..).rev()));
                self.stage = Stage::Chunks(chunks, None);
            }
            Stage::Rules(left, rules) => {
                rules.push(read_rule(input, self.version)?);
                *left -= 1;
            }
            Stage::Chunks(left, next) => {
                let (capacity, encoding) = (series.capacity(), series.encoding);
                let mut add = |sample: Sample| {
                    let last = series.samples.last();
                    self.unordered += u32::from(last.is_some_and(|last| sample.time < last.time));
                    (self.unordered <= UNORDERED_MAX).then(|| series.samples.put(sample, capacity))
                };
                match next {
                    Some(chunk) => {
                        if chunk.read(input, add)? {
                            (*left, *next) = (*left - 1, None);
                        }
                    }
                    None => {
                        let chunk = Chunk::read_head(input, encoding)?;
                        if let Some(coder) = chunk.coder {
                            add(coder.last).ok_or(input.damaged())?;
                        }
                        *next = Some(chunk);
                    }
                }
            }
        }
        Ok(matches!(self.stage, Stage::Chunks(0, _)))
    }

    fn finish(self: Box<Self>) -> Box<dyn DataType> {
        Box::new(self.series)
    }
}

/// The fields up to the number of labels, which is returned with the series.
fn read_head(input: &mut FieldReader<'_, '_>, version: u16) -> ReadResult<(Series, u64)> {
    let (_key, mut series) = (input.string()?, Series::default());
    series.retention = input.unsigned()?;
    let chunk_bytes = u32::try_from(input.unsigned()?).ok();
    series.chunk_bytes = chunk_bytes.filter(|it| *it > 0).ok_or(input.damaged())?;
    if input.unsigned()? & UNCOMPRESSED != 0 {
        series.encoding = SeriesEncoding::Uncompressed;
    }
    let _last_and_count = (input.unsigned()?, input.double()?, input.unsigned()?);
    let policy = usize::try_from(unsigned_if(version >= WITH_POLICY, input)?).ok();
    series.duplicate_policy = *policy
        .and_then(|it| POLICIES.get(it))
        .ok_or(input.damaged())?;
    if input.unsigned()? != 0 {
        let source = input.string()?;
        series.change_links(|links| links.source = Some(source.into()));
    }
    if version >= WITH_IGNORE {
        series.set_ignore(Ignore {
            time: input.unsigned()?,
            value: input.double()?,
        });
    }
    Ok((series, input.unsigned()?))
}

fn read_rule(input: &mut FieldReader<'_, '_>, version: u16) -> ReadResult<Rule> {
    let destination = input.string()?.into();
    let buckets = Buckets {
        duration: input.unsigned()?,
        alignment: unsigned_if(version >= WITH_ALIGNMENT, input)?,
    };
    let aggregator = Aggregator::numbered(input.unsigned()?);
    let aggregator = aggregator.filter(|_| (1..=i64::MAX as u64).contains(&buckets.duration));
    let mut accumulator = Accumulator::new(aggregator.ok_or(input.damaged())?);
    let open = Some(input.unsigned()?).filter(|start| *start != NO_BUCKET);
    let has_samples = version < WITH_NAN || input.unsigned()? != 0;
    match &mut accumulator.state {
        State::Extremes { max, min } => {
            let extremes = (input.double()?, input.double()?);
            // Before, a byte said whether there are none yet.
            if version >= WITH_ALIGNMENT || input.string()? == [0] {
                (*max, *min) = extremes;
            }
        }
        State::Total(value) | State::Last(value) => {
            *value = input.double()?;
            let _is_empty =
                unsigned_if((WITH_POLICY..WITH_LASTING_LAST).contains(&version), input)?;
        }
        State::Mean {
            value,
            count,
            has_overflowed,
        } => {
            (*value, *count) = (input.double()?, input.double()?);
            *has_overflowed = unsigned_if(version >= WITH_OVERFLOW, input)? != 0;
        }
        State::First(first) => {
            let value = input.double()?;
            let is_empty = match version {
                WITH_POLICY.. => input.unsigned()? != 0,
                _ => open.is_none(),
            };
            *first = (!is_empty).then_some(value);
        }
        State::Moments {
            sum,
            squares,
            count,
        } => (*sum, *squares, *count) = (input.double()?, input.double()?, input.unsigned()?),
        State::TimeWeighted(state) => {
            *state = TimeWeighted {
                area: input.double()?,
                previous: Sample {
                    time: input.unsigned()?,
                    value: input.double()?,
                },
                near: input.unsigned()?,
                far: input.unsigned()?,
                first_time: input.unsigned()?,
                last_time: input.unsigned()?,
                has_neighbour: input.unsigned()? == 0,
                count: input.unsigned()?,
            };
            let _is_reverse = input.unsigned()?;
        }
    }
    Ok(Rule {
        counted: None,
        destination,
        buckets,
        open,
        has_samples,
        accumulator,
    })
}

impl Chunk {
    /// Reads the fields before its bytes. If it has a coder, that has the first sample.
    fn read_head(input: &mut FieldReader<'_, '_>, encoding: SeriesEncoding) -> ReadResult<Chunk> {
        let (coder, samples_left, len) = match encoding {
            SeriesEncoding::Uncompressed => {
                let [_first, samples, _size] = unsigned(input)?;
                (
                    None,
                    samples,
                    samples.saturating_mul(PLAIN_SAMPLE_BITS.into()),
                )
            }
            SeriesEncoding::Compressed => {
                let [_size, samples, len, value, time, ..] = unsigned::<10>(input)?;
                let value = f64::from_bits(value);
                let coder = (samples > 0).then(|| Gorilla::new(Sample { time, value }));
                (coder, samples.saturating_sub(1), len)
            }
        };
        if len > CHUNK_BITS_MAX {
            return Err(input.damaged());
        }
        Ok(Chunk {
            coder,
            samples_left,
            len: len as u32,
            bits: BitWriter::default(),
            decoded: 0,
            string: LongString::default(),
        })
    }

    /// Reads further bytes, and gives `add` their samples; returns whether they were the last.
    fn read(
        &mut self,
        input: &mut FieldReader<'_, '_>,
        mut add: impl FnMut(Sample) -> Option<()>,
    ) -> ReadResult<bool> {
        let is_whole = input.long_string(&mut self.string, |piece| {
            let wanted = self.len.saturating_sub(self.bits.len()).div_ceil(8) as usize;
            (piece.iter().take(wanted)).for_each(|byte| self.bits.push((*byte).into(), 8));
        })?;
        let (words, arrived) = (self.bits.words(), self.bits.len());
        let mut bits = BitReader {
            words,
            at: self.decoded,
        };
        while self.samples_left > 0 && (is_whole || bits.at + SAMPLE_BITS_MAX <= arrived) {
            let sample = match &mut self.coder {
                Some(coder) => coder.read(&mut bits),
                None => Some(Sample {
                    time: bits.take(64),
                    value: f64::from_bits(bits.take(64)),
                }),
            };
            let sample = sample.filter(|_| bits.at <= arrived.min(self.len));
            sample.and_then(&mut add).ok_or(input.damaged())?;
            self.samples_left -= 1;
        }
        self.decoded = bits.at;
        Ok(is_whole)
    }
}

/// A field that not every version has; 0 if this one does not.
fn unsigned_if(is_present: bool, input: &mut FieldReader<'_, '_>) -> ReadResult<u64> {
    if is_present { input.unsigned() } else { Ok(0) }
}

fn unsigned<const N: usize>(input: &mut FieldReader<'_, '_>) -> ReadResult<[u64; N]> {
    let mut numbers = [0; N];
    for number in &mut numbers {
        *number = input.unsigned()?;
    }
    Ok(numbers)
}
