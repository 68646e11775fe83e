//! Every call that changes an engine, in the order in which it was made.
//!
//! ```text
//! call     := 0 time input                  handle; the input is in postcard's encoding
//!           | 1 count (conn bytes)*         receive: a turn begins
//!           | 2 | 3 time                    step, at the same time as the last call, or at another
//!           | 4 | 5                         stall; the turn ends
//!           | 6 | 7                         poll_effect, poll_output
//!           | 8 conn len                    sent
//!           | 9 number⁵                     handle of Report::Turns
//!           | 10 tagged                     see `Tagged`; in postcard's encoding
//! time     := Δmonotonic Δ(Unix − monotonic)
//! conn     := index serial
//! ```
//!
//! Numbers, differences and bytes are those of [`reprise_engine::changes::wire`].

use crate::passwords::Lookout;
use reprise_engine::changes::Extent;
use reprise_engine::changes::wire::{Malformed, Reader, put_bytes, put_difference};
use reprise_engine::value::varint;
use reprise_engine::{
    CertificatesReport, ConnId, DefragReport, Engine, Input, Now, RecordingReport, Report,
    TurnReport, WasteReport,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64_with_seed;

const HANDLE: u8 = 0;
const RECEIVE: u8 = 1;
pub(crate) const STEP: u8 = 2;
const STEP_AT: u8 = 3;
pub(crate) const STALL: u8 = 4;
pub(crate) const END_TURN: u8 = 5;
pub(crate) const POLL_EFFECT: u8 = 6;
pub(crate) const POLL_OUTPUT: u8 = 7;
const SENT: u8 = 8;
const COUNT_TURNS: u8 = 9;
const TAGGED: u8 = 10;

/// The bytes at each end of a piece of output that are in its checksum.
const SUMMED_BYTES: usize = 512;

/// A call that was read.
#[derive(Debug)]
pub(crate) enum Call<'a> {
    Handle(Now, Input),
    Receive(Vec<(ConnId, &'a [u8])>),
    Step,
    Stall,
    EndTurn,
    PollEffect,
    PollOutput,
    Sent(ConnId, usize),
    CheckpointStep(Now),
    /// No call: what the reports on memory say from now on, in a field that inputs are stored without.
    Allocator(String),
    /// No call: the [`add_output`] of all that was sent since the last of these.
    OutputSum(u64),
}

/// The calls and inputs that the format stores under tag 10. This list is closed: a new input needs nothing here.
#[derive(Debug, Serialize, Deserialize)]
enum Tagged {
    /// Only in files of earlier releases, in which programs were no effects.
    PollProgram,
    Defrag(DefragReport),
    BeginCheckpoint(Now),
    CheckpointStep(Now),
    AbortCheckpoint,
    Recording(RecordingReport),
    Allocator(String),
    OutputSum(u64),
    Certificates(CertificatesReport),
    RecordingExtent(Extent),
    Waste(WasteReport),
    AnswersHistory,
    Answer(Now, u64, Vec<u8>),
    AllowsAuthorTags,
}

impl Tagged {
    /// The stored form of an input, if it is in the list.
    fn of(now: Now, input: &Input) -> Option<Tagged> {
        Some(match input {
            Input::Answer { client, reply } => Tagged::Answer(now, *client, reply.clone()),
            Input::BeginCheckpoint => Tagged::BeginCheckpoint(now),
            Input::AbortCheckpoint => Tagged::AbortCheckpoint,
            Input::Report(Report::Defrag(report)) => Tagged::Defrag(*report),
            Input::Report(Report::Certificates(report)) => Tagged::Certificates(report.clone()),
            Input::Report(Report::Recording(report)) => Tagged::Recording(report.clone()),
            Input::Report(Report::RecordingExtent(extent)) => Tagged::RecordingExtent(*extent),
            Input::Report(Report::Waste(report)) => Tagged::Waste(*report),
            Input::Report(Report::AnswersHistory) => Tagged::AnswersHistory,
            Input::Report(Report::AllowsAuthorTags) => Tagged::AllowsAuthorTags,
            _ => return None,
        })
    }

    /// The call, unless it no longer exists. An input that is stored without a time gets `last`; the engine does not read it.
    fn into_call(self, last: Now) -> Option<Call<'static>> {
        let report = |report| Call::Handle(last, Input::Report(report));
        Some(match self {
            Tagged::PollProgram => return None,
            Tagged::Defrag(defrag) => report(Report::Defrag(defrag)),
            Tagged::BeginCheckpoint(now) => Call::Handle(now, Input::BeginCheckpoint),
            Tagged::CheckpointStep(now) => Call::CheckpointStep(now),
            Tagged::AbortCheckpoint => Call::Handle(last, Input::AbortCheckpoint),
            Tagged::Recording(recording) => report(Report::Recording(recording)),
            Tagged::Allocator(name) => Call::Allocator(name),
            Tagged::OutputSum(sum) => Call::OutputSum(sum),
            Tagged::Certificates(certificates) => report(Report::Certificates(certificates)),
            Tagged::RecordingExtent(extent) => report(Report::RecordingExtent(extent)),
            Tagged::Waste(waste) => report(Report::Waste(waste)),
            Tagged::AnswersHistory => report(Report::AnswersHistory),
            Tagged::Answer(now, client, reply) => {
                Call::Handle(now, Input::Answer { client, reply })
            }
            Tagged::AllowsAuthorTags => report(Report::AllowsAuthorTags),
        })
    }
}

/// Adds the next `len` bytes of a connection's output to a checksum. `None` if there are fewer.
pub(crate) fn add_output(mut sum: u64, engine: &Engine, conn: ConnId, len: usize) -> Option<u64> {
    if let Some(whole) = engine.whole_output(conn) {
        return Some(add_piece(sum, whole.get(..len)?));
    }
    let (mut left, mut slices) = (len, engine.output(conn));
    while left > 0 {
        let slice = slices.next()?;
        let part = &slice[..slice.len().min(left)];
        (sum, left) = (add_piece(sum, part), left - part.len());
    }
    Some(sum)
}

/// Of a long piece only the ends count: to read it would cost about as much as to send it.
#[inline]
fn add_piece(sum: u64, piece: &[u8]) -> u64 {
    if piece.len() <= 2 * SUMMED_BYTES {
        return xxh3_64_with_seed(piece, sum);
    }
    let sum = xxh3_64_with_seed(&piece[..SUMMED_BYTES], sum);
    xxh3_64_with_seed(&piece[piece.len() - SUMMED_BYTES..], sum)
}

/// Writes calls.
#[derive(Default)]
pub(crate) struct CallWriter {
    pub bytes: Vec<u8>,
    /// Inputs must pass it before they are written.
    pub lookout: Lookout,
    /// The time of the last call: monotonic, and how far Unix time was ahead.
    last: (u64, u64),
    allocator: &'static str,
    output_sum: u64,
}

impl CallWriter {
    #[inline]
    pub(crate) fn tag(&mut self, tag: u8) {
        self.bytes.push(tag);
    }

    pub(crate) fn handle(&mut self, now: Now, input: &Input) {
        if let Input::Report(Report::Turns(turns)) = input {
            return self.count_turns(*turns);
        }
        if let Some(tagged) = Tagged::of(now, input) {
            return self.tagged(&tagged);
        }
        if let Input::Memory(report) = input
            && report.allocator != self.allocator
        {
            self.allocator = report.allocator;
            self.tagged(&Tagged::Allocator(report.allocator.into()));
        }
        self.tag(HANDLE);
        self.time(now);
        self.value(input);
    }

    pub(crate) fn receive(&mut self, reads: &[(ConnId, &[u8])]) {
        self.tag(RECEIVE);
        varint::push(&mut self.bytes, reads.len() as u64);
        for (conn, bytes) in reads {
            self.conn(*conn);
            put_bytes(&mut self.bytes, bytes);
        }
    }

    #[inline]
    pub(crate) fn step(&mut self, now: Now) {
        if clocks(now) == self.last {
            return self.tag(STEP);
        }
        self.tag(STEP_AT);
        self.time(now);
    }

    /// Before the call, while the engine has the bytes.
    pub(crate) fn sent(&mut self, engine: &Engine, conn: ConnId, len: usize) {
        self.output_sum = add_output(self.output_sum, engine, conn, len).unwrap_or_default();
        self.tag(SENT);
        self.conn(conn);
        varint::push(&mut self.bytes, len as u64);
    }

    fn count_turns(&mut self, turns: TurnReport) {
        let TurnReport {
            count,
            total_us,
            requests_us,
            ticks_us,
            longest_us,
        } = turns;
        self.tag(COUNT_TURNS);
        for number in [count, total_us, requests_us, ticks_us, longest_us] {
            varint::push(&mut self.bytes, number);
        }
    }

    pub(crate) fn checkpoint_step(&mut self, now: Now) {
        self.tagged(&Tagged::CheckpointStep(now));
    }

    fn tagged(&mut self, call: &Tagged) {
        self.tag(TAGGED);
        self.value(call);
    }

    /// Ends a block.
    pub(crate) fn add_output_sum(&mut self) {
        let sum = std::mem::take(&mut self.output_sum);
        self.tagged(&Tagged::OutputSum(sum));
    }

    fn time(&mut self, now: Now) {
        let (mono_us, ahead_us) = clocks(now);
        put_difference(&mut self.bytes, &mut self.last.0, mono_us);
        put_difference(&mut self.bytes, &mut self.last.1, ahead_us);
    }

    fn conn(&mut self, conn: ConnId) {
        varint::push(&mut self.bytes, conn.to_bits() & u64::from(u32::MAX));
        varint::push(&mut self.bytes, conn.to_bits() >> 32);
    }

    fn value(&mut self, value: &impl Serialize) {
        postcard::to_extend(value, &mut self.bytes).expect("inputs are plain data");
    }
}

#[inline]
fn clocks(now: Now) -> (u64, u64) {
    (now.mono_us, now.unix_us.wrapping_sub(now.mono_us))
}

/// Reads calls.
#[derive(Default)]
pub(crate) struct CallReader {
    last: (u64, u64),
}

impl CallReader {
    /// The time of the last call that had one.
    pub(crate) fn now(&self) -> Now {
        Now {
            mono_us: self.last.0,
            unix_us: self.last.0.wrapping_add(self.last.1),
        }
    }

    /// The next call in a block; `None` at its end.
    pub(crate) fn next<'a>(
        &mut self,
        block: &mut Reader<'a>,
    ) -> Result<Option<Call<'a>>, Malformed> {
        while let Some(tag) = block.tag() {
            if let Some(call) = self.read(tag, block)? {
                return Ok(Some(call));
            }
        }
        Ok(None)
    }

    /// Reads what follows a tag; `None` for a call that no longer exists.
    fn read<'a>(&mut self, tag: u8, block: &mut Reader<'a>) -> Result<Option<Call<'a>>, Malformed> {
        if matches!(tag, HANDLE | STEP_AT) {
            block.difference(&mut self.last.0)?;
            block.difference(&mut self.last.1)?;
        }
        Ok(Some(match tag {
            HANDLE => Call::Handle(self.now(), value(block)?),
            RECEIVE => {
                let count: u64 = block.number()?;
                let reads = (0..count).map(|_| Ok((conn(block)?, block.bytes()?)));
                Call::Receive(reads.collect::<Result<_, _>>()?)
            }
            STEP | STEP_AT => Call::Step,
            STALL => Call::Stall,
            END_TURN => Call::EndTurn,
            POLL_EFFECT => Call::PollEffect,
            POLL_OUTPUT => Call::PollOutput,
            SENT => Call::Sent(conn(block)?, block.number()?),
            COUNT_TURNS => {
                let turns = TurnReport {
                    count: block.number()?,
                    total_us: block.number()?,
                    requests_us: block.number()?,
                    ticks_us: block.number()?,
                    longest_us: block.number()?,
                };
                Call::Handle(self.now(), Input::Report(Report::Turns(turns)))
            }
            TAGGED => return Ok(value::<Tagged>(block)?.into_call(self.now())),
            _ => return Err(Malformed),
        }))
    }
}

fn conn(block: &mut Reader<'_>) -> Result<ConnId, Malformed> {
    let (index, serial): (u32, u32) = (block.number()?, block.number()?);
    Ok(ConnId::from_bits(
        u64::from(serial) << 32 | u64::from(index),
    ))
}

fn value<T: DeserializeOwned>(block: &mut Reader<'_>) -> Result<T, Malformed> {
    let (value, rest) = postcard::take_from_bytes(block.0).map_err(|_| Malformed)?;
    block.0 = rest;
    Ok(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Now = Now {
        mono_us: 1,
        unix_us: 2,
    };

    #[test]
    fn inputs_with_a_tag_keep_the_bytes_of_released_files() {
        let report = Input::Report;
        let (client, reply) = (7, b"x".into());
        let cases: [(Input, &[u8]); 11] = [
            (
                report(Report::Turns(Default::default())),
                &[9, 0, 0, 0, 0, 0],
            ),
            (
                report(Report::Defrag(Default::default())),
                &[10, 1, 0, 0, 0, 0, 0, 0],
            ),
            (Input::BeginCheckpoint, &[10, 2, 1, 2]),
            (Input::AbortCheckpoint, &[10, 4]),
            (
                report(Report::Recording(Default::default())),
                &[10, 5, 0, 0, 0],
            ),
            (
                report(Report::Certificates(Default::default())),
                &[10, 8, 0, 0, 0],
            ),
            (
                report(Report::RecordingExtent(Default::default())),
                &[10, 9, 0, 0, 0],
            ),
            (
                report(Report::Waste(Default::default())),
                &[10, 10, 0, 0, 0, 0],
            ),
            (report(Report::AnswersHistory), &[10, 11]),
            (Input::Answer { client, reply }, &[10, 12, 1, 2, 7, 1, b'x']),
            (report(Report::AllowsAuthorTags), &[10, 13]),
        ];
        for (input, bytes) in cases {
            let mut writer = CallWriter::default();
            writer.handle(NOW, &input);
            assert_eq!(writer.bytes, bytes, "{input:?}");

            let after_poll_program = [&[10, 0], bytes].concat();
            let mut block = Reader(&after_poll_program);
            let Ok(Some(Call::Handle(_, read))) = CallReader::default().next(&mut block) else {
                panic!("{input:?} is not read back");
            };
            assert_eq!(format!("{read:?}"), format!("{input:?}"));
            assert!(block.0.is_empty(), "{input:?}");
        }
    }
}
