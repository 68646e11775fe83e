//! Receipts: how a group's log tells whether a forwarded write has happened, and what its reply was.
//!
//! The leader journals the receipts of a turn after its writes and before their mark. So the data that a later leader inherits has
//! a receipt for each forwarded write before its last mark. All members keep the latest receipts in memory.
//!
//! ```text
//! record  := REPLCONF capa receipts=receipt…     Redis, Valkey and earlier releases ignore it
//! receipt := number length reply                 in postcard's encoding; the length is absent if the reply is
//! ```
//!
//! The turn's [batch of messages](crate::features::pubsub::state) is the reply of a receipt with the number 2^64 − 1.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::frames::Question;
use crate::face::Now;
use crate::journal::Journal;
use crate::replication::Ids;

const COMMAND: [&[u8]; 2] = [b"REPLCONF", b"capa"];
const PREFIX: &[u8] = b"receipts=";

/// A longer reply is not put into its receipt.
pub(crate) const REPLY_MAX: usize = 256 << 10;

/// The number of the receipt that has a batch of messages. No request has it.
pub(crate) const OF_MESSAGES: u64 = u64::MAX;

/// Receipts are kept up to this many bytes, and for this many microseconds.
const KEPT_BYTES: usize = 4 << 20;
const KEPT_US: u64 = 10_000_000;

/// The receipts of a record, if these words are one.
pub(crate) fn of_command<'a>(words: &[&'a [u8]]) -> Option<&'a [u8]> {
    match words.strip_prefix(&COMMAND[..])? {
        [text] => text.strip_prefix(PREFIX),
        _ => None,
    }
}

/// Appends a receipt. Without a reply it says only that the request may have had an effect.
pub(crate) fn write(bytes: &mut Vec<u8>, number: u64, reply: Option<&[u8]>) {
    postcard::to_extend(&(number, reply.map(<[u8]>::len)), &mut *bytes).expect("plain data");
    bytes.extend_from_slice(reply.unwrap_or_default());
}

/// The receipts in these bytes, up to the first that is malformed. Of two for one request, the later counts.
pub(crate) fn read(mut bytes: &[u8]) -> impl Iterator<Item = (u64, Option<&[u8]>)> {
    core::iter::from_fn(move || {
        let ((number, len), rest) = postcard::take_from_bytes::<(_, Option<usize>)>(bytes).ok()?;
        let (reply, rest) = rest.split_at_checked(len.unwrap_or(0))?;
        bytes = rest;
        Some((number, len.map(|_| reply)))
    })
}

struct Record {
    /// The journal's offset after the record.
    end: u64,
    /// When it was kept, in monotonic microseconds.
    since_us: u64,
    receipts: Vec<u8>,
}

impl Record {
    fn memory(&self) -> usize {
        size_of::<Record>() + self.receipts.len()
    }
}

/// The latest receipts in this server's journal.
#[derive(Default)]
pub(crate) struct Receipts {
    records: VecDeque<Record>,
    bytes: usize,
    /// Each forwarded write after this offset has its receipt here, or is not marked yet. `None` before the journal goes on.
    known_from: Option<u64>,
    /// The offset after the last mark.
    marked: u64,
}

impl Receipts {
    /// The data was replaced.
    pub(crate) fn forget(&mut self) {
        *self = Receipts::default();
    }

    /// The journal goes on from its end, with a leader's stream.
    pub(crate) fn begin(&mut self, journal: &Journal) {
        if self.known_from.is_none() {
            (self.known_from, self.marked) = (Some(journal.end()), journal.data_end());
        }
    }

    /// A term may begin after `data_end`. If a leader's last writes have no mark, their receipts may be lost with it.
    pub(crate) fn begin_term(&mut self, data_end: u64) {
        if self.known_from.is_none() || data_end > self.marked {
            self.forget();
            self.known_from = Some(data_end);
        }
    }

    /// The journal has a mark that ends at this offset.
    pub(crate) fn note_mark(&mut self, end: u64) {
        self.known_from.get_or_insert(end);
        self.marked = end;
    }

    /// Whether the journal has writes after its last mark.
    pub(crate) fn has_unmarked(&self, journal: &Journal) -> bool {
        journal.data_end() > self.marked
    }

    /// Appends a record to the journal, and keeps it.
    pub(crate) fn journal(&mut self, journal: &mut Journal, now: Now, receipts: &[u8]) {
        journal.append_command(&[COMMAND[0], COMMAND[1], &[PREFIX, receipts].concat()]);
        self.keep(now, journal.end(), receipts);
    }

    /// Keeps the receipts of a record that ends at this offset.
    pub(crate) fn keep(&mut self, now: Now, end: u64, receipts: &[u8]) {
        let record = Record {
            end,
            since_us: now.mono_us,
            receipts: receipts.into(),
        };
        self.bytes += record.memory();
        self.records.push_back(record);
        while self.bytes > KEPT_BYTES && self.records.len() > 1 {
            self.drop_oldest();
        }
    }

    /// Drops the receipts for which nobody will ask any more.
    pub(crate) fn drop_old(&mut self, now: Now) {
        while (self.records.front()).is_some_and(|it| it.since_us + KEPT_US <= now.mono_us) {
            self.drop_oldest();
        }
    }

    fn drop_oldest(&mut self) {
        if let Some(oldest) = self.records.pop_front() {
            self.bytes -= oldest.memory();
            self.known_from = self.known_from.max(Some(oldest.end));
        }
    }

    /// The receipts that are asked for, and from which offset on none is missing. The question's offset is one of `history`.
    /// Unless ours continues that, offsets say nothing: they begin anew at a member whose last write to disk was torn.
    pub(crate) fn answer(&self, ids: &Ids, question: Question, history: &[u8]) -> (Vec<u8>, u64) {
        let mut found = Vec::new();
        for (number, reply) in self.after(question.since) {
            if (question.lowest..=question.highest).contains(&number) {
                write(&mut found, number, reply);
            }
        }
        let known_from = self
            .known_from
            .filter(|_| ids.shares(history, question.since));
        (found, known_from.unwrap_or(u64::MAX))
    }

    /// The batches of messages after this offset of `history`. `None` if some may be missing.
    pub(crate) fn messages(&self, ids: &Ids, history: &[u8], since: u64) -> Option<Vec<u8>> {
        let batches = self
            .after(since)
            .filter(|(number, _)| *number == OF_MESSAGES);
        (since >= self.known_from? && ids.shares(history, since))
            .then(|| Vec::from_iter(batches.filter_map(|(_, batch)| batch)).concat())
    }

    fn after(&self, offset: u64) -> impl Iterator<Item = (u64, Option<&[u8]>)> {
        let first = (self.records).partition_point(|record| record.end <= offset);
        (self.records.range(first..)).flat_map(|record| read(&record.receipts))
    }
}
