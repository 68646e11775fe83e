//! Decides when files begin and end, and passes what was recorded to the [`writer`]'s thread. If the disk fails or
//! falls behind, recording stops, and begins again with a new snapshot. It pauses in the same way while the disk has no
//! [room](crate::space) for it. Only a server that loads data near `maxmemory` waits for the disk.
//!
//! A new file can be played only when its snapshot is complete. Until then the file before it goes on. The file that begins
//! with the process has its inputs, so it needs no other before it: it gets a snapshot whenever the data has been loaded.

mod mask;
mod retention;
mod writer;

use crate::calls::CallWriter;
use crate::file::{self, Content, Header, Kind, Note, Noted};
use crate::index::SEGMENT_BYTES;
use crate::passwords;
use crate::recorded::Tapped;
use crate::space::{Demand, Directory, SnapshotSize};
use reprise_engine::changes::Extent;
use reprise_engine::config::Config;
use reprise_engine::{Checkpoint, Input, LogLevel, Now, RecordingReport, Report};
use retention::Limits;
use std::mem::take;
use std::path::Path;
use std::sync::mpsc::Sender;
use std::time::Duration;
use writer::{Fill, Halt, Job, Writer};

/// What was recorded is passed on when it has this many bytes, or has waited for `LINGER_US`. Each turn of the writer's thread
/// costs as much as some 10 KB, for waking it and for cold caches; and it should stay well below a millisecond, since without
/// a free CPU it takes another thread's.
const BLOCK_BYTES: usize = 256 << 10;
const LINGER_US: u64 = 10_000;

/// The snapshot pauses while this many bytes wait for the disk; with more than `BACKLOG_BYTES`, or than `maxmemory` has room
/// for, recording stops.
const SNAPSHOT_BACKLOG_BYTES: usize = 2 << 20;
const BACKLOG_BYTES: usize = 128 << 20;

/// How long a server that loads data waits for the disk before recording stops.
const LOAD_PATIENCE: Duration = Duration::from_secs(2);

/// A snapshot that the disk takes nothing of for this long is given up: saves and replicas wait for it.
const STALL_US: u64 = 10_000_000;

/// How long after an error recording begins again.
const RETRY_US: u64 = 10_000_000;

/// A first file begins only if the disk has room for this many snapshots: its own, as much in changes, and that of its
/// successor. It needs `BUDGET_BYTES_MIN` besides.
const SNAPSHOTS_PER_BUDGET: u64 = 3;
const BUDGET_BYTES_MIN: u64 = 256 << 10;

/// How soon recording is tried again if the disk is still busy with the last file.
const BUSY_RETRY_US: u64 = 100_000;

/// How often the current file is marked as complete up to now, old files are looked for, and INFO is told what the files have.
pub(crate) const PRUNE_US: u64 = 1_000_000;

/// This many other bytes count as one of a segment of changes, which a reader has to pick out of them.
const OTHER_BYTES: usize = 16;

/// Why recording is paused.
const NO_ROOM: &str = "the rest of the disk is kept for the data's own files";

/// A file that is being written.
#[derive(Clone, Copy)]
struct OpenFile {
    number: u64,
    form: Form,
    /// The file has inputs, and no snapshot of the present data.
    lacks_snapshot: bool,
}

/// A [`Content`] without its data.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Calls,
    Changes,
    Masked,
}

/// The state of recording.
#[derive(Default)]
pub(crate) struct Recorder {
    /// There is one from when recording was first switched on.
    writer: Option<Writer>,
    /// Binds the thread that calls it to a list of CPUs.
    bind_thread: Option<fn(&str)>,
    /// The file that can be played up to now.
    current: Option<OpenFile>,
    /// The number of the file whose snapshot is being written, and when it last got further. It may be the current one.
    next: Option<(u64, u64)>,
    /// When the last file was created, in monotonic microseconds, and whether anything has changed since.
    created_us: u64,
    has_changes: bool,
    /// Changes and notes that were not passed on yet.
    changes: Vec<u8>,
    notes: Vec<Note>,
    /// When the oldest of them, or of the calls, is to be passed on.
    flush_us: Option<u64>,
    /// The size of the segment of changes that is not complete.
    segment_bytes: usize,
    /// Whoever waits for a snapshot.
    waiting: Vec<Sender<()>>,
    limits: Limits,
    /// The log has said that these leave no room for `record-keep`.
    has_told_shortage: bool,
    /// When old files are looked for next.
    prune_us: u64,
    /// No file begins before this time.
    retry_us: u64,
    /// The time of the last update or input.
    pub now: Now,
    role: char,
    /// Why recording has stopped, until it goes on.
    halt: Option<Halt>,
    snapshot_size: SnapshotSize,
    /// What INFO shows.
    shown: RecordingReport,
    extent: Extent,
    log: Vec<(LogLevel, String)>,
}

impl Recorder {
    /// The recorder of an engine that is about to be created, and what its calls are to be written to.
    pub(crate) fn at_start(
        config: &Config,
        seed: [u8; 32],
        now: Now,
        bind_thread: fn(&str),
    ) -> Result<(Recorder, Option<CallWriter>), String> {
        let mut recorder = Recorder {
            bind_thread: Some(bind_thread),
            now,
            limits: Limits::of(config),
            role: match config.replicaof.0 {
                _ if config.sentinel_mode => 'X',
                Some(_) => 'S',
                None => 'M',
            },
            ..Recorder::default()
        };
        if !config.record {
            return Ok((recorder, None));
        }
        recorder.writer = Some(recorder.start_writer(&directory(config)?, config)?);
        if !config.record_values || !config.record_inputs && !config.sentinel_mode {
            return Ok((recorder, None));
        }
        if passwords::are_in(config) {
            recorder.begin_without_inputs(config);
            return Ok((recorder, None));
        }
        let content = Content::Calls {
            config: Box::new(config.clone()),
            seed,
        };
        let number = recorder.create(config, content);
        recorder.make_current(config, number, Form::Calls);
        Ok((recorder, Some(CallWriter::default())))
    }

    /// Begins to record a server that has passwords from its start. Of a sentinel, only the log is left to record.
    fn begin_without_inputs(&mut self, config: &Config) {
        self.tell_end_of_inputs(config, "This server has passwords");
        if config.sentinel_mode {
            let mut blank = Box::new(Config::default());
            blank.sentinel_mode = true;
            let number = self.create(
                config,
                Content::Calls {
                    config: blank,
                    seed: [0; 32],
                },
            );
            self.send(Job::EndInputs(number, self.now.unix_us));
            self.make_current(config, number, Form::Calls);
        }
    }

    /// The next input may have a password. The file goes on without inputs.
    #[cold]
    pub(crate) fn end_inputs(&mut self, tapped: &mut Tapped) {
        self.collect(tapped);
        self.flush(tapped);
        tapped.end_calls();
        if let Some(file) = self.current {
            self.send(Job::EndInputs(file.number, self.now.unix_us));
        }
        self.tell_end_of_inputs(tapped.engine.config(), "An input may have a password");
    }

    fn tell_end_of_inputs(&mut self, config: &Config, why: &str) {
        let rest = match config.sentinel_mode {
            true => "only the log is",
            false => "the data and all changes are",
        };
        let text = format!("{why}, so inputs are not recorded from now on; {rest}");
        self.log.push((LogLevel::Notice, text));
    }

    fn start_writer(&self, dir: &Path, config: &Config) -> Result<Writer, String> {
        let (bind, cpus) = (self.bind_thread, config.bio_cpulist.clone());
        Writer::start(dir, move || {
            if let Some(bind) = bind {
                bind(&cpus);
            }
        })
    }

    /// Applies changed directives.
    pub(crate) fn configure(&mut self, tapped: &mut Tapped) -> Result<(), String> {
        let config = tapped.engine.config();
        (self.retry_us, self.halt) = (0, None);
        (self.limits, self.prune_us) = (Limits::of(config), 0);
        self.has_told_shortage = false;
        if !config.record {
            self.stop(tapped);
            return Ok(());
        }
        if config.sentinel_mode && self.current.is_none() {
            return Err("a sentinel can be recorded only from its start".into());
        }
        let is_masked = self.current.is_some_and(|file| file.form == Form::Masked);
        let (dir, masks) = (directory(config)?, !config.record_values);
        if self.writer.as_ref().is_none_or(|w| w.dir != dir) {
            let writer = self.start_writer(&dir, config)?;
            self.stop(tapped);
            self.writer = Some(writer);
        } else if is_masked != masks {
            self.stop(tapped);
        }
        Ok(())
    }

    /// Notes what the server has said or become.
    pub(crate) fn note(&mut self, what: Noted) {
        if let Noted::Role(role) = what {
            self.role = role;
        }
        // (Lines of the log may have values in them.)
        let is_masked = self.current.is_some_and(|file| file.form == Form::Masked);
        if self.is_recording() && (matches!(what, Noted::Role(_)) || !is_masked) {
            let unix_us = self.now.unix_us;
            self.notes.push(Note { unix_us, what });
        }
    }

    /// See [`crate::Recorded::record`].
    #[inline]
    pub(crate) fn update(&mut self, tapped: &mut Tapped, now: Now) -> Vec<(LogLevel, String)> {
        if self.writer.is_none() {
            return Vec::new();
        }
        self.now = now;
        self.collect(tapped);
        if let Some(why) = self.failure(tapped) {
            self.fail(tapped, why);
        }
        if self.wants_file(tapped) && now.mono_us >= self.retry_us {
            self.begin_file(tapped);
        } else if self.can_begin_own_snapshot(tapped) {
            self.begin_own_snapshot(tapped);
        }
        self.continue_snapshot(tapped);
        let calls = tapped.calls.as_ref().map_or(0, |calls| calls.bytes.len());
        let waiting = calls + self.changes.len() + self.notes.len();
        if waiting >= BLOCK_BYTES || self.flush_us.is_some_and(|due| due <= now.mono_us) {
            self.flush(tapped);
            self.end_segment(tapped);
        } else if waiting > 0 {
            self.flush_us.get_or_insert(now.mono_us + LINGER_US);
        }
        if !self.waiting.is_empty() && !self.awaits_snapshot(tapped) {
            self.flush(tapped);
            for waiting in take(&mut self.waiting) {
                self.send(Job::Confirm(waiting));
            }
        }
        if now.mono_us >= self.prune_us && tapped.engine.config().record {
            self.prune(tapped);
        }
        if let Some(extent) = self.writer.as_ref().and_then(Writer::take_extent) {
            self.show_extent(tapped, extent);
        }
        self.show(tapped);
        take(&mut self.log)
    }

    /// Before requests are executed. If the data has just been loaded, its snapshot begins now, so that they come after it.
    #[inline]
    pub(crate) fn before_turn(&mut self, tapped: &mut Tapped) {
        if self.next.is_none() && self.writer.is_some() && self.awaits_snapshot(tapped) {
            self.log = self.update(tapped, self.now);
        }
    }

    /// See [`crate::Recorded::flush_recording`].
    pub(crate) fn confirm(&mut self, tapped: &mut Tapped, waiting: Sender<()>) {
        self.collect(tapped);
        self.flush(tapped);
        match self.writer.is_some() && self.awaits_snapshot(tapped) {
            true => self.waiting.push(waiting),
            false => self.send(Job::Confirm(waiting)),
        }
    }

    pub(crate) fn directory(&self) -> Option<Directory> {
        self.writer.as_ref().map(|writer| Directory {
            path: writer.dir.clone(),
            reserve_bytes: writer.reserve_bytes(),
        })
    }

    /// Whether the files cannot tell the present data before a snapshot is complete.
    #[inline]
    fn awaits_snapshot(&self, tapped: &Tapped) -> bool {
        let config = tapped.engine.config();
        match self.current {
            Some(file) => file.lacks_snapshot,
            None => config.record && !config.sentinel_mode && self.halt.is_none(),
        }
    }

    /// See [`crate::Recorded::recording_deadline`]. All else is noticed with the engine's own timers.
    pub(crate) fn deadline(&self, tapped: &Tapped) -> Option<u64> {
        self.writer.as_ref()?;
        match self.next {
            Some(_) if self.is_disk_busy() => Some(self.now.mono_us + 1000),
            Some(_) => Some(0),
            None if self.can_begin_first_file(tapped) => Some(self.retry_us),
            None if self.can_begin_own_snapshot(tapped) => Some(0),
            None => self.flush_us,
        }
    }

    /// See [`crate::Recorded::end_recording`].
    pub(crate) fn finish(&mut self, tapped: &mut Tapped) -> Option<Box<Path>> {
        self.collect(tapped);
        self.flush(tapped);
        let mut writer = self.writer.take()?;
        if let Some(number) = self.successor() {
            writer.send(Job::Discard(number));
        }
        if let Some(file) = self.current {
            writer.send(Job::Reach(file.number, self.now.unix_us));
            writer.send(Job::Close(file.number));
        }
        (self.next, self.waiting) = (None, Vec::new());
        let path = self.current.map(|f| file::path(&writer.dir, f.number));
        writer.finish();
        path.map(Into::into)
    }

    /// Whether a snapshot has to wait for the disk.
    fn is_disk_busy(&self) -> bool {
        (self.writer.as_ref()).is_some_and(|writer| writer.backlog() >= SNAPSHOT_BACKLOG_BYTES)
    }

    fn is_recording(&self) -> bool {
        self.current.is_some() || self.next.is_some()
    }

    /// The number of the file whose snapshot is being written, unless that is the current one.
    fn successor(&self) -> Option<u64> {
        let (number, _) = self.next?;
        (self.current.map(|file| file.number) != Some(number)).then_some(number)
    }

    /// Takes the engine's changes. If its data was replaced, no snapshot so far is good for what follows.
    fn collect(&mut self, tapped: &mut Tapped) {
        if tapped.engine.drain_changes(&mut self.changes) {
            self.flush(tapped);
            self.discard_next(tapped);
            match &mut self.current {
                Some(file) if file.form == Form::Calls => file.lacks_snapshot = true,
                Some(file) if file.form == Form::Changes => self.stop(tapped),
                _ => {}
            }
        }
    }

    fn failure(&self, tapped: &Tapped) -> Option<Halt> {
        let writer = self.writer.as_ref()?;
        // (The process may have been paused.)
        let is_late = (self.next).is_some_and(|(_, at)| self.now.mono_us > at + STALL_US);
        let is_stalled = is_late && self.is_disk_busy();
        let backlog = writer.backlog_without_largest();
        let is_behind = is_stalled
            || backlog > SNAPSHOT_BACKLOG_BYTES
                && (backlog > most_backlog(tapped) || !self.keeps_up_with_load(writer, tapped));
        let why = (writer.take_halt())
            .or_else(|| is_behind.then(|| Halt::Failed("the disk does not keep up".into())))?;
        self.is_recording().then_some(why)
    }

    /// Data is loaded faster than its inputs are recorded, and the loader's buffers need the headroom. So this waits until the
    /// backlog fits into an eighth of what the data leaves of `maxmemory`. False if it has waited in vain.
    fn keeps_up_with_load(&self, writer: &Writer, tapped: &Tapped) -> bool {
        let engine = &tapped.engine;
        let maxmemory = engine.config().maxmemory;
        let loads = engine.is_loading() || engine.receives_snapshot();
        if maxmemory == 0 || !loads || !self.is_recording() {
            return true;
        }
        let unused = maxmemory.saturating_sub(engine.data_bytes()) as usize;
        writer.wait_for_backlog(SNAPSHOT_BACKLOG_BYTES + unused / 8, LOAD_PATIENCE)
    }

    fn fail(&mut self, tapped: &mut Tapped, why: Halt) {
        self.stop(tapped);
        self.retry_us = self.now.mono_us + RETRY_US;
        let text = match (&why, tapped.engine.config().sentinel_mode) {
            (Halt::NoRoom, true) => format!("Recording has stopped: {NO_ROOM}."),
            (Halt::NoRoom, false) => format!(
                "Recording is paused: {NO_ROOM}. Changes cannot be undone until it resumes, which it does when there is \
                 room. Free some space, or put record-dir on another disk."
            ),
            (Halt::Failed(why), true) => format!("Recording has stopped: {why}."),
            (Halt::Failed(why), false) => {
                format!("Recording has stopped: {why}. It is tried again every 10 s.")
            }
        };
        if self.halt.as_ref() != Some(&why) {
            self.log.push((LogLevel::Warning, text));
        }
        self.halt = Some(why);
    }

    /// Ends all files.
    fn stop(&mut self, tapped: &mut Tapped) {
        tapped.engine.drain_changes(&mut self.changes);
        self.flush(tapped);
        self.discard_next(tapped);
        self.close_current(tapped);
        tapped.engine.log_changes(false);
    }

    fn close_current(&mut self, tapped: &mut Tapped) {
        tapped.end_calls();
        if let Some(file) = self.current.take() {
            self.send(Job::Reach(file.number, self.now.unix_us));
            self.send(Job::Close(file.number));
        }
    }

    fn discard_next(&mut self, tapped: &mut Tapped) {
        if let Some(number) = self.successor() {
            self.send(Job::Discard(number));
        }
        if self.next.take().is_some() {
            tapped.handle(self.now, Input::AbortCheckpoint);
            tapped.engine.log_changes(self.current.is_some());
        }
    }

    /// Whether a file should begin. Ends one that has grown to twice its size without a successor.
    fn wants_file(&mut self, tapped: &mut Tapped) -> bool {
        let config = tapped.engine.config();
        let (Some(file), Some(writer)) = (self.current, &self.writer) else {
            return config.record && !config.sentinel_mode && self.next.is_none();
        };
        let file_bytes = match config.sentinel_mode {
            true => self.limits.file_bytes,
            false => self.limits.file_bytes_within(writer.budget_bytes()),
        };
        let fill = writer.fill(file.number, file_bytes);
        if config.sentinel_mode && fill != Fill::Room {
            let why = "a sentinel has only one file, which has reached record-file-size";
            self.fail(tapped, Halt::Failed(why.into()));
            return false;
        }
        if fill == Fill::Overfull && self.next.is_none_or(|(number, _)| number != file.number) {
            self.flush(tapped);
            self.close_current(tapped);
            tapped.engine.log_changes(self.next.is_some());
        }
        let age_us = self.now.mono_us.saturating_sub(self.created_us);
        let is_old = self.has_changes && age_us >= self.limits.file_us();
        (fill != Fill::Room || is_old) && self.next.is_none()
    }

    fn can_begin_own_snapshot(&self, tapped: &Tapped) -> bool {
        let is_wanted = self.current.is_some_and(|file| file.lacks_snapshot);
        is_wanted && self.next.is_none() && tapped.engine.can_begin_checkpoint()
    }

    fn begin_own_snapshot(&mut self, tapped: &mut Tapped) {
        self.flush(tapped);
        if let Some(file) = self.current {
            self.begin_snapshot(tapped, file.number);
        }
    }

    fn begin_snapshot(&mut self, tapped: &mut Tapped, number: u64) {
        self.send(Job::BeginSnapshot(number));
        self.snapshot_size.begin(tapped.engine.data_bytes());
        tapped.handle(self.now, Input::BeginCheckpoint);
        self.next = Some((number, self.now.mono_us));
    }

    fn can_begin_first_file(&self, tapped: &Tapped) -> bool {
        let config = tapped.engine.config();
        config.record && !config.sentinel_mode && self.current.is_none() && can_begin(tapped)
    }

    /// Whether the disk has room for a first file.
    fn has_room(&self, tapped: &Tapped) -> bool {
        let snapshot_bytes = match tapped.engine.config().record_values {
            true => self.snapshot_size.estimate(tapped.engine.data_bytes()),
            false => 0,
        };
        let needed = SNAPSHOTS_PER_BUDGET * snapshot_bytes + BUDGET_BYTES_MIN;
        (self.writer.as_ref()).is_some_and(|writer| writer.budget_bytes() >= needed)
    }

    fn begin_file(&mut self, tapped: &mut Tapped) {
        if !can_begin(tapped) {
            return;
        }
        if self.current.is_none() && self.is_disk_busy() {
            self.retry_us = self.now.mono_us + BUSY_RETRY_US;
            return;
        }
        if self.current.is_none() && !self.has_room(tapped) {
            return self.fail(tapped, Halt::NoRoom);
        }
        self.flush(tapped);
        tapped.engine.log_changes(true);
        tapped.engine.restart_changes();
        self.segment_bytes = 0;
        let config = tapped.engine.config();
        if !config.record_values {
            let number = self.create(config, Content::Masked);
            self.close_current(tapped);
            return self.make_current(tapped.engine.config(), number, Form::Masked);
        }
        let for_data = Box::new(config.for_data_only());
        let number = self.create(config, Content::Changes { config: for_data });
        if let Some(file) = self.current {
            self.send(Job::Handover(file.number, number));
        }
        self.begin_snapshot(tapped, number);
    }

    fn create(&mut self, config: &Config, content: Content) -> u64 {
        let header = Header {
            version: file::VERSION.into(),
            now: self.now,
            port: match config.port {
                0 => config.tls_port,
                port => port,
            },
            role: self.role,
            follows: self.current.map(|file| file.number),
            content,
        };
        (self.created_us, self.has_changes) = (self.now.mono_us, false);
        let writer = self.writer.as_mut().expect("files have a writer");
        writer.create(Box::new(header))
    }

    fn make_current(&mut self, config: &Config, number: u64, form: Form) {
        self.current = Some(OpenFile {
            number,
            form,
            lacks_snapshot: form == Form::Calls && !config.sentinel_mode,
        });
        (self.halt, self.prune_us) = (None, 0);
    }

    /// The limits apply only while a file can be played; the data's demand always does.
    fn prune(&mut self, tapped: &mut Tapped) {
        self.prune_us = self.now.mono_us + PRUNE_US;
        if let Some(file) = self.current {
            self.flush(tapped);
            self.send(Job::Reach(file.number, self.now.unix_us));
        }
        let limits = self.current.map_or(Limits::default(), |_| self.limits);
        let snapshot_bytes = self.snapshot_size.estimate(tapped.engine.data_bytes());
        let demand = Demand::of(&tapped.engine, snapshot_bytes);
        self.send(Job::Prune(limits, demand, self.now.unix_us));
        // A burst leaves many large buffers, which would stay in turn for ever.
        self.writer.iter().for_each(Writer::free_spare_buffers);
    }

    fn continue_snapshot(&mut self, tapped: &mut Tapped) {
        let Some((number, _)) = self.next.filter(|_| !self.is_disk_busy()) else {
            return;
        };
        self.next = Some((number, self.now.mono_us));
        let mut starts = Vec::new();
        match tapped.checkpoint_step(self.now, &mut starts) {
            Checkpoint::Part(bytes) if bytes.is_empty() => {}
            Checkpoint::Part(bytes) => {
                self.segment_bytes += bytes.len() / OTHER_BYTES;
                self.snapshot_size.add(bytes.len());
                self.send(Job::Snapshot(number, bytes, starts));
            }
            Checkpoint::Last(bytes) => {
                self.snapshot_size.add(bytes.len());
                self.snapshot_size.end();
                self.flush(tapped);
                self.send(Job::Snapshot(number, bytes, starts));
                self.send(Job::EndSnapshot(number));
                self.next = None;
                match &mut self.current {
                    Some(file) if file.number == number => file.lacks_snapshot = false,
                    _ => {
                        self.close_current(tapped);
                        self.make_current(tapped.engine.config(), number, Form::Changes);
                    }
                }
            }
            Checkpoint::Aborted => {
                self.flush(tapped);
                self.discard_next(tapped);
            }
        }
    }

    /// Passes everything on to the files that it belongs in.
    fn flush(&mut self, tapped: &mut Tapped) {
        self.flush_us = None;
        let files = [self.current.map(|file| file.number), self.successor()];
        let mut blocks = Vec::new();
        if let Some(calls) = &mut tapped.calls {
            calls.add_output_sum();
            self.segment_bytes += calls.bytes.len() / OTHER_BYTES;
            blocks.push((
                [files[0], None],
                Kind::Calls,
                self.swap_buffer(&mut calls.bytes),
            ));
        }
        if !self.changes.is_empty() {
            // (Two bytes can only say that the log begins anew.)
            self.has_changes |= self.changes.len() > 2;
            self.segment_bytes += self.changes.len();
            let mut changes = take(&mut self.changes);
            blocks.push((files, Kind::Changes, self.swap_buffer(&mut changes)));
            self.changes = changes;
        }
        if !self.notes.is_empty() {
            let bytes = postcard::to_vec(&take(&mut self.notes)).expect("plain data");
            blocks.push((files, Kind::Notes, bytes));
        }
        if !blocks.is_empty() {
            self.send(Job::Append(blocks));
        }
    }

    /// Right after a flush: lets the next changes begin a segment of the index, if it is time for that.
    fn end_segment(&mut self, tapped: &mut Tapped) {
        if self.segment_bytes >= SEGMENT_BYTES && tapped.engine.is_between_changes() {
            tapped.engine.restart_changes();
            self.segment_bytes = 0;
        }
    }

    /// Takes a buffer's bytes, and leaves one that the writer is done with: fresh memory costs more than the copying.
    fn swap_buffer(&self, buffer: &mut Vec<u8>) -> Vec<u8> {
        let spare = self.writer.as_ref().and_then(Writer::spare_buffer);
        std::mem::replace(buffer, spare.unwrap_or_default())
    }

    fn send(&mut self, job: Job) {
        if let Some(writer) = &mut self.writer {
            writer.send(job);
        }
    }

    /// Tells INFO and the log what has changed.
    fn show(&mut self, tapped: &mut Tapped) {
        let number = self.current.map(|file| file.number);
        let (is_waiting, error) = match &self.halt {
            None => (true, ""),
            Some(Halt::NoRoom) => (true, NO_ROOM),
            Some(Halt::Failed(why)) => (false, why.as_str()),
        };
        let is_starting = is_waiting && number.is_none() && tapped.engine.config().record;
        let Some(writer) = &mut self.writer else {
            return;
        };
        let is_same_file = std::mem::replace(&mut writer.shown, number) == number
            && number.is_none() == self.shown.file.is_empty();
        if is_same_file && (is_starting, error) == (self.shown.is_starting, &self.shown.error) {
            return;
        }
        let path = number.map(|number| file::path(&writer.dir, number));
        let file = path.map_or(String::new(), |path| path.display().to_string());
        if !is_same_file && number.is_some() {
            self.log
                .push((LogLevel::Notice, format!("Recording to {file}")));
        }
        self.shown = RecordingReport {
            file,
            is_starting,
            error: error.into(),
        };
        let report = Report::Recording(self.shown.clone());
        tapped.handle(self.now, Input::Report(report));
    }

    fn show_extent(&mut self, tapped: &mut Tapped, extent: Extent) {
        let before = std::mem::replace(&mut self.extent, extent);
        if before != extent {
            tapped.handle(self.now, Input::Report(Report::RecordingExtent(extent)));
        }
        let has_lost_oldest = (1..extent.since_us).contains(&before.since_us);
        let reach_us = self.now.unix_us.saturating_sub(extent.since_us);
        let is_short = self
            .limits
            .keep_us
            .is_some_and(|keep_us| reach_us < keep_us);
        if has_lost_oldest && is_short && !std::mem::replace(&mut self.has_told_shortage, true) {
            let text = format!(
                "The recording reaches back only {} s, less than record-keep: it is at record-max-size or record-files, or the disk has no more room.",
                reach_us / 1_000_000
            );
            self.log.push((LogLevel::Warning, text));
        }
    }
}

/// The backlog may take what the data leaves of `maxmemory`, and half of the headroom.
fn most_backlog(tapped: &Tapped) -> usize {
    let engine = &tapped.engine;
    let unused = (engine.config().maxmemory).saturating_sub(engine.data_bytes());
    let spare =
        (engine.headroom_bytes()).map_or(u64::MAX, |bytes| unused.saturating_add(bytes / 2));
    spare.min(BACKLOG_BYTES as u64) as usize
}

/// Whether the engine is ready for the next file.
fn can_begin(tapped: &Tapped) -> bool {
    match tapped.engine.config().record_values {
        true => tapped.engine.can_begin_checkpoint(),
        false => tapped.engine.is_between_changes(),
    }
}

fn directory(config: &Config) -> Result<std::path::PathBuf, String> {
    if config.sentinel_mode && !config.record_values {
        return Err(
            "a sentinel has no keys, so there is nothing to record with record-values no".into(),
        );
    }
    Ok(Path::new(&config.dir.0).join(&config.record_dir))
}
