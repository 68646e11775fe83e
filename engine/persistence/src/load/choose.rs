//! Chooses between the snapshot and the append-only file at startup, whatever `appendonly` says.
//!
//! ```text
//! only one exists                         load it
//! the snapshot has a marker (`order`)     load the later one
//! no marker at all: the files are from    if their times say that the kind which `appendonly` names is the later,
//!   Redis, Valkey or an earlier release     load it; otherwise compare
//! the snapshot is not the marked one      compare
//! the log is not as its marker says       compare
//! ```
//!
//! To *compare* is to load both, the configured kind last. If the data is equal the server goes on. If not it refuses,
//! since either may be the only copy of something.

use super::super::order::{Extent, Fingerprint, HEAD_BYTES, Later, SnapshotId, TAIL_BYTES};
use super::super::outbox::{Action, Answer, Outbox, Ticket};
use super::super::{DEFAULT_DB_FILENAME, Settings, file, lock};
use super::refuse::no_length;
use super::{Figures, Load, Stage};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::face::{DiskErrorKind, DiskReply, DiskRequest, OpenMode};
use reprise_base::rdb::{Decoder, Event, Facts};

/// What is known about the files so far.
#[derive(Debug, Default)]
pub(super) struct Survey {
    step: ProbeStage,
    snapshot: Option<Fingerprint>,
    /// The snapshot exists, but cannot be read.
    error: Option<String>,
    /// The increments whose lengths are still to be asked for, and those that have one: each with its number.
    unmeasured: Vec<(u64, String)>,
    increments: Vec<(u64, u64)>,
    /// The files whose times are still to be asked for; the snapshot is the first.
    paths: Vec<String>,
    /// When the snapshot, and any part of the append-only file, was last written to, in Unix microseconds.
    snapshot_us: u64,
    log_us: Option<u64>,
}

impl Survey {
    /// The stage of loading that waits for the answer to this step.
    fn at(self, step: ProbeStage) -> Stage {
        Stage::Survey(Survey { step, ..self })
    }
}

#[derive(Clone, Copy, Debug, Default)]
enum ProbeStage {
    /// Opening an increment for its length, and closing it.
    Measure,
    Measured,
    #[default]
    Open,
    Head,
    Tail,
    Close,
    Time,
}

/// The state of a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Comparison {
    /// The kind that is not configured is being loaded.
    First,
    /// The configured kind is being loaded; the digest of the other.
    Second([u8; 20]),
}

/// When a snapshot was begun, in Unix seconds.
fn creation_time(snapshot: &Fingerprint) -> Option<u64> {
    let mut decoder = Decoder::new(Some(snapshot.len), false, &[]).any_version(true);
    decoder.feed(&snapshot.head);
    loop {
        let Ok(Event::Aux { name, value }) = decoder.next_event() else {
            return None;
        };
        if name == b"ctime" {
            return str::from_utf8(&value).ok()?.parse().ok();
        }
    }
}

/// Makes the length of an increment durable, before a marker names it as the most. An earlier start may have cut off a
/// torn end, which a power failure would bring back.
fn sync_length(path: String, outbox: &mut Outbox) {
    let (file, mode) = (file::IDLE_INCREMENT, OpenMode::Append);
    outbox.disk(DiskRequest::Open { file, path, mode }, Ticket::Nobody);
    outbox.disk(DiskRequest::Sync { file }, Ticket::Nobody);
    outbox.close(file);
}

/// What an operator can do if the server cannot choose.
fn ways_on(log: &str, settings: &Settings) -> String {
    let (dir, snapshot) = (&settings.dir, &settings.db_filename);
    format!(
        "To go on with the snapshot, run: mv {dir}/{log} {dir}/{log}.old  \
         To go on with the append-only file, run: mv {dir}/{snapshot} {dir}/{snapshot}.old"
    )
}

impl Load {
    /// With `appendonly no`: whether the append-only file is ours, and not that of a server which shares `dir` and has
    /// another `dbfilename`.
    pub(super) fn may_own_log(&self, settings: &Settings) -> bool {
        match self.order.has_markers() {
            true => self.order.knows_name(&settings.db_filename),
            false => settings.db_filename == DEFAULT_DB_FILENAME,
        }
    }

    /// The name in `dir` under which the append-only file is.
    fn log_name<'a>(&self, settings: &'a Settings) -> &'a str {
        match self.manifest.is_empty() {
            true => &settings.append_filename,
            false => &settings.append_dirname,
        }
    }

    /// Identifies the snapshot, and then chooses. The manifest is known.
    pub(super) fn begin_survey(&mut self, settings: &Settings, outbox: &mut Outbox) {
        let listed = self.manifest.increments.iter();
        let unmeasured = match self.manifest.is_empty() {
            _ if self.order.log_is_foreign => Vec::new(),
            true => self.newer_files(settings, "incr.aof", 0),
            false => listed.map(|it| (it.seq, it.name.clone())).collect(),
        };
        let survey = Survey {
            unmeasured,
            ..Survey::default()
        };
        self.open_next(survey, settings, outbox);
    }

    /// Opens the next increment, or else the snapshot.
    fn open_next(&mut self, survey: Survey, settings: &Settings, outbox: &mut Outbox) {
        let (step, path) = match survey.unmeasured.last() {
            Some((_, name)) => (ProbeStage::Measure, settings.aof_path(name)),
            None => (ProbeStage::Open, settings.db_filename.clone()),
        };
        let (file, mode) = (file::SURVEY, OpenMode::Read);
        self.ask(
            survey.at(step),
            DiskRequest::Open { file, path, mode },
            outbox,
        );
    }

    pub(super) fn on_survey(
        &mut self,
        mut survey: Survey,
        result: Answer,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        let file = file::SURVEY;
        let read = |offset, len: usize| DiskRequest::Read {
            file,
            offset,
            len: len as u32,
        };
        let (step, request) = match (survey.step, result, &mut survey.snapshot) {
            (ProbeStage::Measure, result, _) => {
                let (seq, name) = survey.unmeasured.pop().unwrap_or_default();
                match result {
                    Ok(DiskReply::Opened { len }) => {
                        survey.increments.push((seq, len));
                        if self.has_claimed_log && self.locked {
                            sync_length(settings.aof_path(&name), outbox);
                        }
                    }
                    Err(error) if error.kind != DiskErrorKind::NotFound => {
                        return self.refuse([no_length(&name, &error.message)], outbox);
                    }
                    // (Loading reports a part that is missing.)
                    _ => return self.open_next(survey, settings, outbox),
                }
                (ProbeStage::Measured, DiskRequest::Close { file })
            }
            (ProbeStage::Measured, ..) => return self.open_next(survey, settings, outbox),
            (ProbeStage::Open, Ok(DiskReply::Opened { len }), snapshot) => {
                snapshot.get_or_insert_default().len = len;
                (ProbeStage::Head, read(0, HEAD_BYTES))
            }
            (ProbeStage::Open, result, _) => {
                let error = result.err().filter(|it| it.kind != DiskErrorKind::NotFound);
                survey.error = error.map(|error| error.message);
                return self.on_identified(survey, settings, outbox);
            }
            (ProbeStage::Head, Ok(DiskReply::Data(head)), Some(snapshot)) => {
                snapshot.head = head;
                let offset = snapshot.len.saturating_sub(TAIL_BYTES as u64);
                (ProbeStage::Tail, read(offset, TAIL_BYTES))
            }
            (ProbeStage::Tail, Ok(DiskReply::Data(tail)), Some(snapshot)) => {
                snapshot.tail = tail;
                (ProbeStage::Close, DiskRequest::Close { file })
            }
            (ProbeStage::Head | ProbeStage::Tail, result, _) => {
                survey.error = result.err().map(|error| error.message);
                (ProbeStage::Close, DiskRequest::Close { file })
            }
            (ProbeStage::Close, ..) => return self.on_identified(survey, settings, outbox),
            (ProbeStage::Time, result, _) => {
                // (Loading reports a part that is missing.)
                let time = match result {
                    Ok(DiskReply::Modified { unix_us }) => Some(unix_us),
                    _ => None,
                };
                survey.paths.pop();
                if survey.paths.is_empty() {
                    survey.snapshot_us = time.unwrap_or(0);
                    return self.choose_by_times(&survey, settings, outbox);
                }
                survey.log_us = survey.log_us.max(time);
                return self.ask_time(survey, outbox);
            }
        };
        self.ask(survey.at(step), request, outbox);
    }

    fn on_identified(&mut self, mut survey: Survey, settings: &Settings, outbox: &mut Outbox) {
        let name = &settings.db_filename;
        let id = SnapshotId::new(name, survey.snapshot.as_ref());
        self.order.add_snapshot(id);
        let has_log = !self.manifest.is_empty();
        if self.order.log_is_foreign {
            return self.load_configured(settings, outbox);
        }
        let bytes = survey.increments.iter().map(|(_, len)| len).sum();
        if !has_log && self.has_lost_manifest(&survey.increments, settings) {
            let (manifest, dir) = (settings.manifest_path(), &settings.append_dirname);
            let text = format!(
                "{manifest} is missing, but the files that it named are there. Nothing was changed. Restore it, or move \
                 {dir} away to go on without their data."
            );
            return self.refuse([text], outbox);
        }
        let base_seq = self.manifest.base.as_ref().map_or(0, |base| base.seq);
        if has_log && !settings.append_only {
            self.order.log_end = Some(Extent {
                base_seq,
                increment_seq: 0,
                bytes,
            });
        }
        if self.preloads(settings) {
            return self.load_configured(settings, outbox);
        }
        match (&survey.error, &survey.snapshot) {
            (Some(why), _) if has_log => {
                let ways = ways_on(self.log_name(settings), settings);
                let text = format!(
                    "Can't read {name}, which may have later data than the append-only file: {why}"
                );
                return self.refuse([text, ways], outbox);
            }
            (Some(_), _) => return self.load_configured(settings, outbox),
            (None, None) if has_log => return self.load_log(settings, outbox),
            (None, None) if self.append_only => return self.load_configured(settings, outbox),
            (None, Some(_)) if has_log && self.order.has_markers() => {
                return match self.order.later(id, base_seq, &survey.increments) {
                    Some(Later::Log) => self.load_log(settings, outbox),
                    Some(Later::Snapshot) => self.load_later_snapshot(settings, outbox),
                    None => self.begin_comparison(settings, outbox),
                };
            }
            (None, _) => {}
        }
        survey.paths.push(name.clone());
        let parts = self.manifest.files();
        (survey.paths).extend(parts.map(|entry| settings.aof_path(&entry.name)));
        if self.wants_old_style(settings) {
            survey.paths.push(settings.append_filename.clone());
        }
        self.ask_time(survey, outbox);
    }

    /// There is no manifest: whether the parts that are there had one. `increments`: their numbers and lengths.
    fn has_lost_manifest(&self, increments: &[(u64, u64)], settings: &Settings) -> bool {
        let has_writes = increments.iter().any(|(_, len)| *len > 0);
        if !self.order.has_markers() {
            // Another program's files, which a new log would overwrite. (A crash of ours leaves markers, or a first base and no writes.)
            let was_rewritten = self.has_base_after(1, settings);
            return settings.append_only && (has_writes || was_rewritten);
        }
        let has_parts = !increments.is_empty() || self.has_base_after(0, settings);
        has_parts && self.order.proves_manifest(has_writes)
    }

    fn ask_time(&mut self, survey: Survey, outbox: &mut Outbox) {
        let path = survey.paths.last().cloned().unwrap_or_default();
        let request = DiskRequest::Modified { path };
        self.ask(survey.at(ProbeStage::Time), request, outbox);
    }

    /// Times do not survive every copy, so they can only confirm the configuration.
    fn choose_by_times(&mut self, survey: &Survey, settings: &Settings, outbox: &mut Outbox) {
        let Some(log_us) = survey.log_us else {
            return self.load_configured(settings, outbox);
        };
        let Some(snapshot) = &survey.snapshot else {
            return self.load_log(settings, outbox);
        };
        let log_has_grown = log_us > survey.snapshot_us
            || creation_time(snapshot).is_some_and(|begun_s| log_us / 1_000_000 > begun_s);
        let is_confirmed = match self.append_only {
            true => log_has_grown || log_us == survey.snapshot_us,
            false => !log_has_grown,
        };
        match is_confirmed {
            true => self.load_configured(settings, outbox),
            false => self.begin_comparison(settings, outbox),
        }
    }

    fn load_log(&mut self, settings: &Settings, outbox: &mut Outbox) {
        if settings.is_cache() {
            outbox.warn(format!(
                "This server keeps no files, but {0} has data: it is loaded at each start, without the changes since. To \
                 start empty, delete {0}, and {1} if it exists",
                self.log_name(settings),
                settings.db_filename
            ));
        } else if !self.append_only {
            let text =
                "Loading the append-only file although appendonly is no: it has the latest data";
            outbox.notice(text.into());
        }
        self.append_only = true;
        self.load_configured(settings, outbox);
    }

    fn load_later_snapshot(&mut self, settings: &Settings, outbox: &mut Outbox) {
        (self.snapshot_fallback, self.append_only) = (self.append_only, false);
        self.load_configured(settings, outbox);
    }

    fn begin_comparison(&mut self, settings: &Settings, outbox: &mut Outbox) {
        outbox.notice(format!(
            "It is not known whether {} or the append-only file has the later data: loading both to compare them",
            settings.db_filename
        ));
        self.comparison = Some(Comparison::First);
        // (A file from before Redis 7 is in the directory by then, if it is going to be used.)
        let log = match settings.append_only {
            true => &settings.append_dirname,
            false => self.log_name(settings),
        };
        self.ways_on = ways_on(log, settings);
        self.append_only = !self.append_only;
        self.load_configured(settings, outbox);
    }

    /// Whether the data that is being loaded only serves for a comparison.
    pub(crate) fn is_trial(&self) -> bool {
        self.comparison == Some(Comparison::First)
    }

    /// One side of a comparison is loaded.
    pub(super) fn ask_for_digest(&mut self, outbox: &mut Outbox) {
        self.stage = Stage::Digest;
        outbox.push(Action::WantDigest);
    }

    /// Takes the digest of the data that was just loaded.
    pub(crate) fn on_digest(&mut self, digest: [u8; 20], settings: &Settings, outbox: &mut Outbox) {
        // (The engine may have rejected the last item.)
        let (Stage::Digest, Some(comparison)) = (&self.stage, self.comparison) else {
            return;
        };
        match comparison {
            Comparison::First => {
                self.comparison = Some(Comparison::Second(digest));
                self.append_only = !self.append_only;
                (self.current, self.place) = (0, Default::default());
                (self.facts, self.collector) = (Facts::default(), Default::default());
                self.figures = Figures {
                    started_s: self.figures.started_s,
                    ..Figures::default()
                };
                self.load_configured(settings, outbox);
            }
            Comparison::Second(other) if other == digest => {
                outbox.notice("The snapshot and the append-only file have the same data".into());
                self.comparison = None;
                self.finish(outbox);
            }
            Comparison::Second(_) => {
                let text = format!(
                    "{} and the append-only file have different data, and it cannot be told which is the later. One of \
                     them may have been copied or changed. The server does not start, so that neither is overwritten.",
                    settings.db_filename
                );
                self.refuse([text], outbox);
            }
        }
    }

    /// With `appendonly no`: locks the append-only file all the same. Our snapshots are later than it only as long as
    /// nobody else writes to it. If another server has the lock, the file is not ours.
    pub(super) fn claim_log(&mut self, settings: &Settings, outbox: &mut Outbox) {
        self.ask(Stage::ClaimLog, lock::lock_aof(settings), outbox);
    }

    pub(super) fn on_log_claimed(
        &mut self,
        result: Answer,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        (self.has_claimed_log, self.locked) = (true, result.is_ok());
        // (Its last owner may have rewritten it meanwhile.)
        self.list_dir(settings, outbox);
        self.log_is_in_use = result.is_err_and(|error| error.kind == DiskErrorKind::Locked);
    }
}
