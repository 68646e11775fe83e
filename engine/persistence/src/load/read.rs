//! Reads one file after the other, and tells truncated files from damaged ones.

use super::super::aof_reader::{Command, CommandReader, Next};
use super::super::outbox::{Answer, Outbox, Ticket};
use super::super::{Settings, aof_sum, file};
use super::refuse::{remedies, unreadable_log, unreadable_snapshot};
use super::tail::Tail;
use super::{
    Figures, File, Form, Kind, Load, LoadItem, PIECE, ParseOutcome, Reading, SIGNATURE_BYTES,
    Stage, Stop,
};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::face::{DiskReply, DiskRequest, Now};
use reprise_base::rdb::{Batch, Decoder, Decompressed, Event, PLAIN_KEYS, Plain};
use smallvec::SmallVec;

impl Load {
    /// Opens the file at `self.current`, skipping empty ones; finishes loading if no file is left.
    pub(super) fn open_current(&mut self, now: Now, outbox: &mut Outbox) {
        while let Some(next) = self.files.get(self.current) {
            if next.len == 0
                && next.kind == Kind::Base
                && next.name.ends_with(".rdb")
                && self.append_only
            {
                let text = format!(
                    "The RDB base file {} is empty, AOF loading aborted",
                    next.name
                );
                return self.refuse([text], outbox);
            }
            if next.len > 0 || next.full_len.is_some() || !self.append_only {
                let path = next.path.clone();
                self.stage = Stage::OpenFile;
                return self.open(&path, outbox);
            }
            self.current += 1;
        }
        if self.append_only {
            let seconds = seconds_between(self.started, now);
            outbox.notice(format!(
                "DB loaded from append only file: {seconds} seconds"
            ));
        }
        self.finish(outbox);
    }

    pub(super) fn on_file_open(&mut self, now: Now, result: Answer, outbox: &mut Outbox) {
        let this = &self.files[self.current];
        match result {
            Ok(DiskReply::Opened { len }) if len == this.full_len.unwrap_or(this.len) => {
                self.reading = Some(Reading {
                    started: now,
                    next_offset: 0,
                    read_lens: VecDeque::new(),
                    pieces: VecDeque::new(),
                    form: Form::Unknown(Vec::new()),
                    transaction: None,
                    ready: VecDeque::new(),
                    valid: 0,
                });
                self.stage = Stage::Reading;
                self.ask_ahead(outbox);
            }
            Ok(_) => {
                let text = format!(
                    "Fatal error: the file {} changed while it was being loaded",
                    this.name
                );
                self.refuse([text], outbox);
            }
            Err(error) => {
                let (name, why) = (&this.name, error.message);
                let text = if self.append_only {
                    unreadable_log(name, &why)
                } else {
                    unreadable_snapshot(&why)
                };
                self.refuse([text], outbox);
            }
        }
    }

    pub(super) fn ask_ahead(&mut self, outbox: &mut Outbox) {
        if !matches!(self.stage, Stage::Reading) {
            return;
        }
        let (Some(reading), Some(this)) = (&mut self.reading, self.files.get(self.current)) else {
            return;
        };
        while reading.read_lens.len() + reading.pieces.len() < self.read_ahead
            && reading.next_offset < this.len
        {
            let len = PIECE.min(this.len - reading.next_offset);
            let request = DiskRequest::Read {
                file: file::LOAD,
                offset: reading.next_offset,
                len: len as u32,
            };
            outbox.disk(request, Ticket::LoadPiece);
            reading.next_offset += len;
            reading.read_lens.push_back(len);
        }
    }

    /// Handles the answer to the read of a piece.
    pub(crate) fn on_piece(&mut self, result: Answer, outbox: &mut Outbox) {
        let decompressed = core::mem::take(&mut self.offered);
        let Some(reading) = &mut self.reading else {
            return;
        };
        let expected = reading.read_lens.pop_front().unwrap_or(0);
        let why = match result {
            Ok(DiskReply::Data(piece)) if piece.len() as u64 == expected => {
                return reading.pieces.push_back((piece, decompressed));
            }
            Ok(_) => "the file became shorter".into(),
            Err(error) => error.message,
        };
        let name = &self.files[self.current].name;
        let text = if self.append_only {
            format!("Unrecoverable error reading the append only file {name}: {why}")
        } else {
            unreadable_snapshot(&why)
        };
        self.refuse([text], outbox);
    }

    /// The next item; `None` while waiting for the disk, or at the end.
    pub(crate) fn poll(
        &mut self,
        now: Now,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> Option<LoadItem> {
        while let Stage::Reading = self.stage {
            match self.parse(now, settings, outbox) {
                ParseOutcome::Item(item) => return Some(item),
                ParseOutcome::Nothing | ParseOutcome::Refused => {}
                ParseOutcome::Short => self.begin_tail(settings, outbox),
                ParseOutcome::NeedMore => {
                    let reading = self.reading.as_mut()?;
                    if let Some((piece, decompressed)) = reading.pieces.pop_front() {
                        self.figures.loaded_bytes += piece.len() as u64;
                        self.feed(&piece, decompressed, settings, outbox);
                        self.ask_ahead(outbox);
                    } else if reading.read_lens.is_empty() {
                        self.file_ends(now, settings, outbox);
                    } else {
                        return None;
                    }
                }
            }
        }
        None
    }

    /// Whether the snapshot being read is the base of an append-only file, or is compared with one.
    pub(crate) fn is_base(&self) -> bool {
        self.append_only || self.comparison.is_some()
    }

    /// The next batch, if a snapshot is being read.
    pub(crate) fn next_batch(&mut self, last: &mut Figures) -> Option<Batch<'_>> {
        let batch = decoder(&self.stage, &mut self.reading)?.next_batch()?;
        self.figures.keys += batch.keys.len() as u64;
        *last = self.figures;
        Some(batch)
    }

    /// The next keys with short strings, if a snapshot is being read.
    pub(crate) fn plain_keys(&mut self, last: &mut Figures) -> SmallVec<Plain<'_>, PLAIN_KEYS> {
        let decoder = decoder(&self.stage, &mut self.reading);
        let keys = decoder.map(Decoder::plain_keys).unwrap_or_default();
        self.figures.keys += keys.len() as u64;
        *last = self.figures;
        keys
    }

    pub(super) fn feed(
        &mut self,
        piece: &[u8],
        decompressed: Decompressed,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        let Some(reading) = &mut self.reading else {
            return;
        };
        let this = &self.files[self.current];
        match &mut reading.form {
            Form::Snapshot(decoder) => decoder.feed_decompressed(piece, decompressed),
            Form::Commands(reader) => reader.feed(piece),
            Form::Tail(tail) => {
                if let Some((from, to)) = tail.feed(piece) {
                    self.refuse_rot(from, to, settings, outbox);
                }
            }
            Form::Zeros(_) if piece.iter().all(|&byte| byte == 0) => {}
            &mut Form::Zeros(at) => {
                self.refuse_format(at, settings, outbox);
            }
            Form::Unknown(head) => {
                head.extend_from_slice(piece);
                if head.len() < SIGNATURE_BYTES {
                    return;
                }
                if !self.append_only || reprise_base::rdb::has_signature(head) {
                    if self.append_only {
                        outbox.notice(if this.name == settings.append_filename {
                            "Reading RDB preamble from AOF file...".into()
                        } else {
                            "Reading RDB base file on AOF loading...".into()
                        });
                    }
                    let mut decoder =
                        Decoder::new(Some(this.len), settings.rdb_checksum, self.types)
                            .any_version(settings.any_rdb_version)
                            .in_parts();
                    decoder.feed(head);
                    reading.form = Form::Snapshot(Box::new(decoder));
                } else {
                    let mut reader = CommandReader::new(0, this.len);
                    reader.feed(head);
                    reading.form = Form::Commands(reader);
                }
            }
        }
    }

    pub(super) fn parse(
        &mut self,
        now: Now,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> ParseOutcome {
        let Some(reading) = &mut self.reading else {
            return ParseOutcome::Refused;
        };
        if let Some(command) = reading.ready.pop_front() {
            return ParseOutcome::Item(LoadItem::Command(command));
        }
        if self.may_stop
            && reading.transaction.is_none()
            && let Some((.., db)) = self.place.known()
        {
            let (path, len) = (self.files[self.current].path.clone(), reading.valid);
            (self.stop, self.reading) = (Some(Stop { path, len, db }), None);
            outbox.close(file::LOAD);
            self.finish(outbox);
            return ParseOutcome::Nothing;
        }
        match &mut reading.form {
            Form::Unknown(_) | Form::Zeros(_) | Form::Tail(_) => ParseOutcome::NeedMore,
            Form::Commands(reader) => match reader.next_command() {
                Next::NeedMore => ParseOutcome::NeedMore,
                Next::Note(note) => {
                    let end = reader.offset();
                    if reading.transaction.is_none() {
                        reading.valid = end;
                    }
                    self.on_note(&note, end, settings, outbox)
                }
                Next::Short => ParseOutcome::Short,
                Next::Damage(at) if at - reader.offset() < reader.rest().len() as u64 => {
                    self.damaged(at, settings, outbox)
                }
                Next::Damage(at) => self.refuse_format(at, settings, outbox),
                Next::Rot(from) => {
                    let to = reader.offset();
                    self.refuse_rot(from, to, settings, outbox)
                }
                Next::Command(command) => {
                    let end = reader.offset();
                    self.collector.on_command(&command);
                    self.place.on_command(&command);
                    reading.sort(command, end);
                    if reading.transaction.is_none() {
                        self.collector.on_applied();
                        self.place.on_applied(end);
                    }
                    ParseOutcome::Nothing
                }
            },
            Form::Snapshot(decoder) => match decoder.next_event() {
                Ok(event) => self.on_event(now, event, settings, outbox),
                Err(error) => self.refuse_snapshot(&error, settings, outbox),
            },
        }
    }

    /// Handles a note: it may contain the length of the previous increment, or the replication history of the data.
    fn on_note(
        &mut self,
        note: &[u8],
        end: u64,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> ParseOutcome {
        self.place.on_note(note, end);
        if let Some(history) = aof_sum::read_history(note, end) {
            let left = self.files[self.current..]
                .iter()
                .map(|file| file.len)
                .sum::<u64>()
                - end;
            // (Notes may take more of a file than commands do.)
            if let (Some(id), Some(offset)) = (&history.id, history.offset)
                && left / 4 < settings.backlog_bytes
            {
                self.collector.on_note(id, offset);
            }
            self.facts.replication = history;
        }
        let Some((seq, len)) = aof_sum::read_previous(note) else {
            return ParseOutcome::Nothing;
        };
        let is_it = |file: &&File| file.kind == Kind::Increment(seq) && file.len != len;
        match self.files[..self.current].iter().find(is_it) {
            None => ParseOutcome::Nothing,
            Some(previous) => {
                let (name, has) = (&previous.name, previous.len);
                let text = format!(
                    "The append only file {name} has {has} bytes and had {len} when the next one was begun: it was cut \
                     short or changed. {}",
                    remedies(settings)
                );
                self.refuse_item(text, outbox)
            }
        }
    }

    /// Handles an invalid byte at offset `at` of a command file: if only zeros follow, the file may end there.
    pub(super) fn damaged(
        &mut self,
        at: u64,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> ParseOutcome {
        let last = self.is_last();
        let Some(Reading { form, .. }) = &mut self.reading else {
            return ParseOutcome::Refused;
        };
        if let Form::Commands(reader) = form {
            let tail = &reader.rest()[(at - reader.offset()) as usize..];
            if last && tail.iter().all(|&byte| byte == 0) {
                *form = Form::Zeros(at);
                return ParseOutcome::NeedMore;
            }
        }
        self.refuse_format(at, settings, outbox)
    }

    /// A command seems to reach beyond the end of the file: that was cut short by a crash, unless checksums follow.
    fn begin_tail(&mut self, settings: &Settings, outbox: &mut Outbox) {
        let Some(reading) = &mut self.reading else {
            return;
        };
        let Form::Commands(reader) = &reading.form else {
            return;
        };
        let mut tail = Tail::new(reader.sum_starts(), reader.offset());
        let found = tail.feed(reader.rest());
        reading.form = Form::Tail(tail);
        if let Some((from, to)) = found {
            self.refuse_rot(from, to, settings, outbox);
        }
    }

    /// Whether all later files are empty.
    pub(super) fn is_last(&self) -> bool {
        self.files[self.current + 1..]
            .iter()
            .all(|file| file.len == 0)
    }

    pub(super) fn file_ends(&mut self, now: Now, settings: &Settings, outbox: &mut Outbox) {
        let Some(reading) = &mut self.reading else {
            return;
        };
        let name = self.files[self.current].name.clone();
        let whole = match &reading.form {
            Form::Snapshot(decoder) => {
                if self.append_only || !decoder.is_done() {
                    let error = decoder.cut_short();
                    self.refuse_snapshot(&error, settings, outbox);
                    return;
                }
                true
            }
            // Fewer than five bytes, so the format is unknown. Reading them as commands gives the best error message.
            Form::Unknown(head) => {
                let head = head.clone();
                if !self.append_only {
                    let mut decoder =
                        Decoder::new(Some(head.len() as u64), settings.rdb_checksum, self.types)
                            .any_version(settings.any_rdb_version);
                    decoder.feed(&head);
                    let error = decoder
                        .next_event()
                        .err()
                        .unwrap_or_else(|| decoder.cut_short());
                    self.refuse_snapshot(&error, settings, outbox);
                    return;
                }
                let mut reader = CommandReader::new(0, head.len() as u64);
                reader.feed(&head);
                reading.form = Form::Commands(reader);
                return;
            }
            Form::Commands(reader) => reader.at_boundary(),
            Form::Zeros(_) | Form::Tail(_) => false,
        };
        if whole && reading.transaction.is_some() {
            outbox.warn(format!(
                "Revert incomplete MULTI/EXEC transaction in AOF file {name}"
            ));
        }
        if !whole || reading.transaction.is_some() {
            return self.cut_short(settings, outbox);
        }
        if self.files[self.current].full_len.is_some() {
            let valid = reading.valid;
            return self.truncate(valid, "", outbox);
        }
        outbox.close(file::LOAD);
        self.next_file(now, outbox);
    }

    pub(super) fn next_file(&mut self, now: Now, outbox: &mut Outbox) {
        let Some(reading) = self.reading.take() else {
            return;
        };
        let this = &self.files[self.current];
        let seconds = seconds_between(reading.started, now);
        outbox.notice(match (self.append_only, this.kind) {
            (false, _) => format!("DB loaded from disk: {seconds} seconds"),
            (true, Kind::Base) => {
                format!("DB loaded from base file {}: {seconds} seconds", this.name)
            }
            (true, _) => format!("DB loaded from incr file {}: {seconds} seconds", this.name),
        });
        self.place.end_file();
        self.current += 1;
        if self.append_only {
            self.open_current(now, outbox)
        } else {
            self.finish(outbox)
        }
    }

    // ---- truncated files

    pub(super) fn cut_short(&mut self, settings: &Settings, outbox: &mut Outbox) {
        let Some(reading) = &self.reading else { return };
        let (this, valid) = (&self.files[self.current], reading.valid);
        let name = &this.name;
        if !settings.load_truncated {
            let text = format!(
                "Unexpected end of file reading the append only file {name}. You can: 1) Make a backup of your AOF \
                 file, then use reprise-check-aof --fix <filename.manifest>. 2) Alternatively you can set the \
                 'aof-load-truncated' configuration option to yes and restart the server."
            );
            let place = self.place(valid, "the rest of a command or transaction", settings);
            return self.refuse([text, place], outbox);
        }
        let warning = format!("!!! Warning: short read while loading the AOF file {name}!!!");
        if !self.is_last() {
            return self.refuse(
                [
                    warning,
                    "Fatal error: the truncated file is not the last file".into(),
                    self.place(valid, "the rest of a command or transaction", settings),
                ],
                outbox,
            );
        }
        outbox.warn(warning);
        self.truncate(valid, "aof-load-truncated", outbox);
    }

    /// Cuts off the damaged end of the last file, if it is small enough for `aof-load-corrupt-tail-max-size`.
    pub(super) fn cut_corrupt_tail(&mut self, settings: &Settings, outbox: &mut Outbox) -> bool {
        let Some(reading) = self.reading.as_ref().filter(|_| self.is_last()) else {
            return false;
        };
        let valid = reading.valid;
        if self.files[self.current].len - valid > settings.corrupt_tail_max {
            return false;
        }
        outbox.warn("!!! Warning: corrupt AOF file tail!!!".into());
        self.truncate(valid, "aof-load-corrupt-tail-max-size", outbox);
        true
    }

    /// `allowed_by`: the directive that permits the loss of what is cut off, if any is lost.
    fn truncate(&mut self, valid: u64, allowed_by: &'static str, outbox: &mut Outbox) {
        let this = &self.files[self.current];
        let (name, path) = (&this.name, this.path.clone());
        if self.preload.is_some() {
            let text = format!(
                "{path} is incomplete or damaged at offset {valid}, and preload-file changes no file. Copy it again, or \
                 repair it with reprise-check-aof --fix"
            );
            return self.refuse([text], outbox);
        }
        outbox.warn(format!(
            "!!! Truncating the AOF {name} at offset {valid} !!!"
        ));
        outbox.close(file::LOAD);
        self.stage = Stage::Truncating {
            len: valid,
            allowed_by,
        };
        self.send(DiskRequest::Truncate { path, len: valid }, outbox);
    }

    pub(super) fn on_truncated(
        &mut self,
        now: Now,
        (len, allowed_by): (u64, &'static str),
        result: Answer,
        outbox: &mut Outbox,
    ) {
        let this = &mut self.files[self.current];
        if let Err(error) = result {
            let text = format!(
                "Error truncating the AOF file {}: {}",
                this.name, error.message
            );
            return self.refuse([text], outbox);
        }
        if !allowed_by.is_empty() {
            outbox.warn(format!(
                "AOF {} loaded anyway because {allowed_by} is enabled",
                this.name
            ));
        }
        this.len = len;
        self.next_file(now, outbox);
    }

    // ---- snapshots

    fn on_event(
        &mut self,
        now: Now,
        event: Event,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> ParseOutcome {
        let log = |level, text| outbox.log(level, text);
        if self.facts.learn(now, &event, log) {
            return ParseOutcome::Nothing;
        }
        match event {
            Event::NeedMore => ParseOutcome::NeedMore,
            Event::End { checked } => {
                let (keys, expired) = (self.figures.keys, self.figures.expired);
                let unchecked = !checked && settings.rdb_checksum;
                let log = |level, text| outbox.log(level, text);
                self.facts.end(keys, expired, unchecked, log);
                self.snapshot_ends(settings, outbox);
                ParseOutcome::Nothing
            }
            event => {
                self.figures.keys += u64::from(matches!(event, Event::Key { .. }));
                ParseOutcome::Item(LoadItem::Snapshot {
                    event,
                    base: self.is_base(),
                })
            }
        }
    }

    /// An append-only file from before Redis 7 may begin with a snapshot, followed by commands.
    fn snapshot_ends(&mut self, settings: &Settings, outbox: &mut Outbox) {
        let Some(reading) = self.reading.as_mut().filter(|_| self.append_only) else {
            return;
        };
        if let Form::Snapshot(decoder) = &mut reading.form {
            if self.files[self.current].name == settings.append_filename {
                outbox.notice("Reading the remaining AOF tail...".into());
            }
            let mut reader =
                CommandReader::new(decoder.file_offset(), self.files[self.current].len);
            reading.valid = decoder.file_offset();
            reader.feed(&decoder.take_rest());
            reading.form = Form::Commands(reader);
        }
    }
}

impl Reading {
    /// Queues a command for the caller; commands of a transaction wait for its EXEC. `end` is the file offset after
    /// it.
    fn sort(&mut self, command: Command, end: u64) {
        let is = |name: &[u8]| command.len() == 1 && command[0].eq_ignore_ascii_case(name);
        match &mut self.transaction {
            None if is(b"MULTI") => self.transaction = Some(Vec::new()),
            None => {
                self.valid = end;
                self.ready.push_back(command);
            }
            Some(commands) if is(b"EXEC") => {
                self.ready.extend(commands.drain(..));
                self.transaction = None;
                self.valid = end;
            }
            Some(_) if is(b"DISCARD") => {
                self.transaction = None;
                self.valid = end;
            }
            Some(_) if is(b"MULTI") => {}
            Some(commands) => commands.push(command),
        }
    }
}

/// The decoder of the snapshot that is being read.
fn decoder<'a>(stage: &Stage, reading: &'a mut Option<Reading>) -> Option<&'a mut Decoder> {
    match (stage, &mut reading.as_mut()?.form) {
        (Stage::Reading, Form::Snapshot(decoder)) => Some(decoder),
        _ => None,
    }
}

fn seconds_between(from: Now, to: Now) -> String {
    let ms = to.mono_us.saturating_sub(from.mono_us) / 1000;
    format!("{}.{:03}", ms / 1000, ms % 1000)
}
