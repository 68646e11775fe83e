//! The files of a backup while they are written: base and increment side by side, and then the manifest.

use super::Wait;
use crate::aof_sum::{NOTE_BYTES, RunningChecksum};
use crate::manifest::Manifest;
use crate::outbox::{Answer, Outbox, Ticket};
use crate::stream::{Stream, StreamProgress, StreamWait};
use crate::{Settings, file};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::journal::Journal;
use reprise_base::resp::write_command;

/// The most of the journal that one turn copies to the increment.
const PIECE_BYTES: u64 = 1 << 20;

/// A file of a backup.
#[derive(Clone, Copy)]
pub(super) enum Part {
    Base,
    Increment,
    TempManifest,
    Manifest,
}

impl Part {
    /// In the order in which they are deleted.
    pub(super) const ALL: [Part; 4] = [
        Part::Manifest,
        Part::TempManifest,
        Part::Increment,
        Part::Base,
    ];
}

/// The names of the files, which are those of a new append-only file.
pub(super) struct Names<'a> {
    settings: &'a Settings,
    manifest: Manifest,
}

impl Names<'_> {
    pub(super) fn of(settings: &Settings) -> Names<'_> {
        let mut manifest = Manifest::default();
        manifest.add_base(&settings.append_filename, "rdb", None);
        manifest.add_increment(&settings.append_filename);
        Names { settings, manifest }
    }

    fn name(&self, part: Part) -> String {
        let name = &self.settings.append_filename;
        match part {
            Part::Base => self
                .manifest
                .base
                .as_ref()
                .expect("it was added")
                .name
                .clone(),
            Part::Increment => self.manifest.increments[0].name.clone(),
            Part::TempManifest => format!("temp-{name}.manifest"),
            Part::Manifest => format!("{name}.manifest"),
        }
    }

    pub(super) fn path(&self, part: Part) -> String {
        format!("{}/{}", self.settings.backup_dirname, self.name(part))
    }

    pub(super) fn has(&self, name: &str) -> bool {
        Part::ALL.into_iter().any(|part| self.name(part) == name)
    }
}

/// Where the increment ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    Open,
    /// With the journal, as soon as that is sealed.
    Ordered,
    At(u64),
    /// All of it has gone to the disk.
    Reached,
}

#[derive(Debug)]
pub(super) struct Files {
    /// The number of the backup.
    number: u32,
    /// By [`Part`]; each until it is durable and closed.
    streams: [Option<Stream>; 3],
    /// The increment has the journal up to here.
    position: u64,
    /// That is between two commands.
    is_at_boundary: bool,
    end: End,
    sum: RunningChecksum,
}

impl Files {
    pub(super) fn open(
        number: u32,
        journal: &Journal,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> Files {
        let mut files = Files {
            number,
            streams: Default::default(),
            position: journal.sealed(),
            is_at_boundary: true,
            end: End::Open,
            sum: RunningChecksum::default(),
        };
        files.start(Part::Base, settings, outbox);
        files.start(Part::Increment, settings, outbox);
        if let Some(db) = journal.db() {
            let mut select = Vec::new();
            write_command(&mut select, &[b"SELECT", db.to_string().as_bytes()]);
            files.sum.update(&select);
            files.push(Part::Increment, select.into(), false, outbox);
        }
        files
    }

    fn start(&mut self, part: Part, settings: &Settings, outbox: &mut Outbox) {
        let number = self.number * Part::ALL.len() as u32 + part as u32;
        let (file, path) = (file::BACKUP[part as usize], Names::of(settings).path(part));
        let wrap = |wait| Ticket::Backup(Wait::Stream(wait));
        self.streams[part as usize] = Some(Stream::start(number, file, path, true, wrap, outbox));
    }

    fn push(&mut self, part: Part, piece: Bytes, is_last: bool, outbox: &mut Outbox) {
        if let Some(stream) = &mut self.streams[part as usize] {
            stream.push(piece, outbox);
            if is_last {
                stream.end(outbox);
            }
        }
    }

    fn wants(&self, part: Part) -> bool {
        self.streams[part as usize]
            .as_ref()
            .is_some_and(Stream::wants_more)
    }

    pub(super) fn wants_base(&self) -> bool {
        self.wants(Part::Base)
    }

    pub(super) fn push_base(&mut self, piece: Bytes, is_last: bool, outbox: &mut Outbox) {
        self.push(Part::Base, piece, is_last, outbox);
    }

    /// Whether the base is complete and durable.
    pub(super) fn has_base(&self) -> bool {
        self.streams[Part::Base as usize].is_none()
    }

    pub(super) fn seal(&mut self) {
        self.end = End::Ordered;
    }

    pub(super) fn is_sealing(&self) -> bool {
        self.end != End::Open
    }

    pub(super) fn needed_from(&self) -> Option<u64> {
        (self.end != End::Reached).then_some(self.position)
    }

    /// The keepalives after this offset are gone from the journal; they may stay in the file. False if a part of one is there.
    pub(super) fn rewind(&mut self, offset: u64) -> bool {
        let is_whole = self.is_at_boundary || self.position <= offset;
        self.position = self.position.min(offset);
        if let End::At(end) = &mut self.end {
            *end = offset.min(*end);
        }
        is_whole
    }

    /// Copies more of the journal to the increment, if the disk keeps up.
    pub(super) fn pump(&mut self, journal: &Journal, outbox: &mut Outbox) {
        if self.end == End::Ordered {
            self.end = End::At(journal.sealed());
        }
        let end = match self.end {
            End::At(end) => end,
            _ => journal.sealed(),
        };
        let has_work = self.position < end || self.end == End::At(self.position);
        if !has_work || !self.wants(Part::Increment) {
            return;
        }
        let pieces = journal.read_for_file(self.position, PIECE_BYTES.min(end - self.position));
        let mut piece = Vec::from_iter(pieces).concat();
        self.position += piece.len() as u64;
        self.is_at_boundary = self.position == end;
        self.sum.update(&piece);
        let is_last = self.end == End::At(self.position);
        if is_last && self.sum.bytes() > 0 || self.is_at_boundary && self.sum.bytes() >= NOTE_BYTES
        {
            piece.extend(self.sum.note().bytes());
        }
        if is_last {
            self.end = End::Reached;
        }
        self.push(Part::Increment, piece.into(), is_last, outbox);
    }

    /// Finished when the temporary manifest is durable.
    pub(super) fn on_disk(
        &mut self,
        wait: StreamWait,
        result: Answer,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> StreamProgress {
        let index = wait.stream as usize % Part::ALL.len();
        let Some(stream) = &mut self.streams[index] else {
            return StreamProgress::Going;
        };
        let progress = stream.on_disk(wait, result);
        if !matches!(progress, StreamProgress::Finished) || index == Part::TempManifest as usize {
            return progress;
        }
        self.streams[index] = None;
        if index == Part::Increment as usize {
            self.start(Part::TempManifest, settings, outbox);
            let text = Names::of(settings).manifest.format();
            self.push(Part::TempManifest, text.into(), true, outbox);
        }
        StreamProgress::Going
    }

    pub(super) fn close(self, outbox: &mut Outbox) {
        for stream in self.streams.into_iter().flatten() {
            stream.close(outbox);
        }
    }
}
