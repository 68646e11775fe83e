//! Reads a part of the journal back from the current increment, for a member that lacks more than the backlog has.
//!
//! An increment has the journal's bytes, with notes between its commands. The appender remembers some *landmarks*: places
//! where a checksum ends, with their offsets. What lies between two of them is checked, and has a known length.

use super::aof_reader::{CommandReader, Next};
use super::outbox::{Action, Answer, Outbox, Ticket};
use super::{Persistence, file};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use core::ops::Range;
use reprise_base::face::{DiskReply, DiskRequest, OpenMode};
use reprise_base::resp::{write_header, write_word};

/// About one landmark in this many bytes is kept, and this many are parsed in one step.
const STEP_BYTES: u64 = 128 << 10;

/// A place in an increment, and the journal's offset there.
#[derive(Clone, Copy, Debug)]
pub(super) struct Landmark {
    pub position: u64,
    pub offset: u64,
}

/// The landmarks of an increment, in ascending order.
#[derive(Debug, Default)]
pub(super) struct Landmarks(Vec<Landmark>);

impl Landmarks {
    /// Adds the latest landmark, in place of the last one if those around that are close.
    pub(super) fn add(&mut self, latest: Landmark) {
        if let [.., before_last, _] = self.0[..]
            && latest.position - before_last.position < STEP_BYTES
        {
            self.0.pop();
        }
        self.0.push(latest);
    }

    /// The nearest landmarks around these offsets.
    pub(super) fn around(&self, offsets: &Range<u64>) -> Option<[Landmark; 2]> {
        let first = self.0.iter().rfind(|it| it.offset <= offsets.start)?;
        let last = self.0.iter().find(|it| it.offset >= offsets.end)?;
        Some([*first, *last])
    }
}

/// A part of the journal that is being read.
#[derive(Debug)]
pub(super) struct Recall {
    reader: CommandReader,
    /// How far the file was read, and which offset its commands have reached.
    next: Landmark,
    last: Landmark,
    /// The journal has what follows this offset.
    end: u64,
    pieces: Vec<Bytes>,
}

impl Recall {
    /// Takes the answer to the last request. True if all was read.
    fn on_disk(&mut self, answer: Answer) -> Result<bool, String> {
        match answer.map_err(|error| error.message)? {
            DiskReply::Opened { .. } => return Ok(false),
            DiskReply::Data(data) if !data.is_empty() => {
                self.next.position += data.len() as u64;
                self.reader.feed(&data);
            }
            _ => return Err("it is too short".into()),
        }
        let mut piece = Vec::new();
        loop {
            match self.reader.next_command() {
                Next::Command(words) => {
                    write_header(&mut piece, words.len());
                    words.iter().for_each(|word| write_word(&mut piece, word));
                }
                Next::Note(_) => {}
                Next::NeedMore => break,
                Next::Short | Next::Damage(_) | Next::Rot(_) => return Err("it is damaged".into()),
            }
        }
        let wanted = self.end.saturating_sub(self.next.offset);
        self.next.offset += piece.len() as u64;
        piece.truncate(wanted as usize);
        piece.shrink_to_fit();
        self.pieces
            .extend((!piece.is_empty()).then(|| piece.into()));
        if self.next.position < self.last.position {
            return Ok(false);
        }
        // (A checksum whose own bytes are damaged reads as some other note.)
        let is_checked = self.reader.sum_starts() == [self.last.position];
        match is_checked && self.reader.at_boundary() && self.next.offset == self.last.offset {
            true => Ok(true),
            false => Err("it is not as it was written".into()),
        }
    }

    fn read_on(&self, outbox: &mut Outbox) {
        let request = DiskRequest::Read {
            file: file::RECALL,
            offset: self.next.position,
            len: STEP_BYTES.min(self.last.position - self.next.position) as u32,
        };
        outbox.disk(request, Ticket::Recall);
    }
}

impl Persistence {
    /// Reads these offsets of the journal, and perhaps some before them, from the file. [`Action::Recalled`] follows.
    pub fn recall(&mut self, offsets: Range<u64>) {
        let place = self
            .aof
            .place_of(&offsets)
            .filter(|_| self.recall.is_none());
        let Some((path, [next, last])) = place else {
            return self.outbox.push(Action::Recalled(offsets.end, Vec::new()));
        };
        let open = DiskRequest::Open {
            file: file::RECALL,
            path: path.into(),
            mode: OpenMode::Read,
        };
        self.outbox.disk(open, Ticket::Recall);
        self.recall = Some(Recall {
            reader: CommandReader::new(next.position, last.position),
            next,
            last,
            end: offsets.end,
            pieces: Vec::new(),
        });
    }

    pub(super) fn on_recall(&mut self, answer: Answer) {
        let Some(mut recall) = self.recall.take() else {
            return;
        };
        match recall.on_disk(answer) {
            Ok(false) => {
                recall.read_on(&mut self.outbox);
                self.recall = Some(recall);
                return;
            }
            Ok(true) => {}
            Err(why) => {
                (self.outbox).warn(format!(
                    "Can't read the AOF for a member that is behind: {why}"
                ));
                recall.pieces.clear();
            }
        }
        self.outbox.close(file::RECALL);
        self.outbox
            .push(Action::Recalled(recall.end, recall.pieces));
    }
}
