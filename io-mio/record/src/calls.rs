//! Every call that changes an engine, in the order in which it was made.
//!
//! ```text
//! call     := 0 time input                  handle; the input is in postcard's encoding
//!           | 1 count (conn bytes)*         receive: a turn begins
//!           | 2 | 3 time                    step, at the same time as the last call, or at another
//!           | 4 | 5                         stall; the turn ends
//!           | 6 | 7                         poll_effect, poll_output
//!           | 8 conn len                    sent
//!           | 9 number⁵                     count_turns
//!           | 10 rare                       another call, in postcard's encoding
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
    CertificatesReport, ConnId, DefragReport, Engine, Input, Now, RecordingReport, TurnReport,
    WasteReport,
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
const RARE: u8 = 10;

/// So much of each end of a piece of output is in its checksum.
const SUMMED_BYTES: usize = 512;

/// A call that was read.
#[derive(Debug)]
pub(crate) enum Call<'a> {
    Handle(Input),
    Receive(Vec<(ConnId, &'a [u8])>),
    Step,
    Stall,
    EndTurn,
    PollEffect,
    PollOutput,
    Sent(ConnId, usize),
    CountTurns(TurnReport),
    Rare(Rare),
}

/// Calls that are not made in every turn.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Rare {
    PollProgram,
    CountDefrag(DefragReport),
    BeginCheckpoint(Now),
    CheckpointStep(Now),
    AbortCheckpoint,
    ShowRecording(RecordingReport),
    /// No call: what the reports on memory say from now on, in a field that inputs are stored without.
    Allocator(String),
    /// No call: the [`add_output`] of all that was sent since the last of these.
    OutputSum(u64),
    ShowCertificates(CertificatesReport),
    ShowRecordingExtent(Extent),
    Waste(WasteReport),
    OfferHistory,
    /// With the id of the client.
    Answer(Now, u64, Vec<u8>),
    AllowBylines,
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
    pub fn tag(&mut self, tag: u8) {
        self.bytes.push(tag);
    }

    pub fn handle(&mut self, now: Now, input: &Input) {
        if let Input::Memory(report) = input
            && report.allocator != self.allocator
        {
            self.allocator = report.allocator;
            self.rare(&Rare::Allocator(report.allocator.into()));
        }
        self.tag(HANDLE);
        self.time(now);
        self.value(input);
    }

    pub fn receive(&mut self, reads: &[(ConnId, &[u8])]) {
        self.tag(RECEIVE);
        varint::push(&mut self.bytes, reads.len() as u64);
        for (conn, bytes) in reads {
            self.conn(*conn);
            put_bytes(&mut self.bytes, bytes);
        }
    }

    #[inline]
    pub fn step(&mut self, now: Now) {
        if clocks(now) == self.last {
            return self.tag(STEP);
        }
        self.tag(STEP_AT);
        self.time(now);
    }

    /// Before the call, while the engine has the bytes.
    pub fn sent(&mut self, engine: &Engine, conn: ConnId, len: usize) {
        self.output_sum = add_output(self.output_sum, engine, conn, len).unwrap_or_default();
        self.tag(SENT);
        self.conn(conn);
        varint::push(&mut self.bytes, len as u64);
    }

    pub fn count_turns(&mut self, turns: TurnReport) {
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

    pub fn rare(&mut self, call: &Rare) {
        self.tag(RARE);
        self.value(call);
    }

    /// Ends a block.
    pub fn add_output_sum(&mut self) {
        let sum = std::mem::take(&mut self.output_sum);
        self.rare(&Rare::OutputSum(sum));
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
    pub fn now(&self) -> Now {
        Now {
            mono_us: self.last.0,
            unix_us: self.last.0.wrapping_add(self.last.1),
        }
    }

    /// The next call in a block; `None` at its end.
    pub fn next<'a>(&mut self, block: &mut Reader<'a>) -> Result<Option<Call<'a>>, Malformed> {
        let Some(tag) = block.tag() else {
            return Ok(None);
        };
        if matches!(tag, HANDLE | STEP_AT) {
            block.difference(&mut self.last.0)?;
            block.difference(&mut self.last.1)?;
        }
        Ok(Some(match tag {
            HANDLE => Call::Handle(value(block)?),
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
            COUNT_TURNS => Call::CountTurns(TurnReport {
                count: block.number()?,
                total_us: block.number()?,
                requests_us: block.number()?,
                ticks_us: block.number()?,
                longest_us: block.number()?,
            }),
            RARE => Call::Rare(value(block)?),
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
