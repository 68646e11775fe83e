//! A server whose data set is a counter: a minimal engine that drives persistence and knows which writes must
//! survive.
//!
//! Operation `i` sets `n` to `i`; every third one is a transaction that also sets `k<i mod 7>` to `i`. So the state
//! after `i` operations is known, and a loaded state shows which prefix of the operations it contains, if any.

use crate::{Action, Fsync, LoadItem, Persistence, Settings, Source};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::face::{DiskRequest, FileId, LogLevel, Now};
use reprise_base::journal::Journal;
use reprise_base::rdb::{Encoder, Event, Header, KeyMeta, Options, Value, ValueView};
use reprise_test_disk::{Disk, Loss};

pub(crate) type State = BTreeMap<String, u64>;

/// The state after this many operations.
pub(crate) fn state_after(count: u64) -> State {
    let mut state = State::new();
    (1..=count).for_each(|i| execute(&mut state, i));
    state
}

fn execute(state: &mut State, i: u64) {
    state.insert("n".into(), i);
    if i.is_multiple_of(3) {
        state.insert(format!("k{}", i % 7), i);
    }
}

pub(crate) fn snapshot(state: &State, base: bool) -> Vec<Bytes> {
    let mut encoder = Encoder::new(Options::default());
    encoder.begin(&Header {
        redis_version: "7.0.15",
        ctime_s: 0,
        used_memory: 0,
        replication: None,
        aof_base: base,
    });
    encoder.select_db(0, state.len() as u64, 0);
    let mut pieces = [encoder.take()].to_vec();
    for (key, value) in state {
        encoder.key(
            key.as_bytes(),
            &KeyMeta::default(),
            ValueView::Int(*value as i64),
        );
        pieces.push(encoder.take());
    }
    encoder.end();
    pieces.push(encoder.take());
    pieces
}

/// Commands that create this state.
pub(crate) fn commands(state: &State) -> Vec<Bytes> {
    let set = |(key, value): (&String, &u64)| {
        let value = format!("{value}");
        let (key_len, value_len) = (key.len(), value.len());
        Bytes::from(format!(
            "*3\r\n$3\r\nSET\r\n${key_len}\r\n{key}\r\n${value_len}\r\n{value}\r\n"
        ))
    };
    state.iter().map(set).collect()
}

#[derive(Debug)]
pub(crate) struct World {
    pub disk: Disk,
    pub persistence: Persistence,
    pub journal: Journal,
    pub now: Now,
    pub state: State,
    /// Journal offset and time at the end of each operation.
    pub ends: Vec<(u64, u64)>,
    /// The last operation whose reply was sent.
    pub released: u64,
    pub log: Vec<(LogLevel, String)>,
    pub ready: bool,
    pub failed: bool,
    pub exited: bool,
    base: VecDeque<Bytes>,
    save: VecDeque<Bytes>,
    rewrites_begun: u64,
    pub rewrites_done: u64,
    pub rewrites_aborted: u64,
    pub saves_done: u64,
    pub saves_aborted: u64,
    /// Hold back the disk's answers, like a slow disk.
    pub hold: bool,
    /// How many answers per turn are given while `hold` is set.
    pub pace: usize,
    held: VecDeque<DiskRequest>,
    /// The files contained something that no operation writes.
    pub has_unknown_data: bool,
    /// The file whose sync has failed last, and whether a write to it was under way then. A crash before the manifest says
    /// where the file ends can leave a hole in it.
    pub failed_sync: Option<(FileId, bool)>,
    /// The world crashes after this many disk operations.
    pub crash_at: Option<u64>,
}

impl World {
    pub(crate) fn new(settings: Settings, disk: Disk) -> World {
        let now = Now {
            mono_us: 1_000_000,
            unix_us: 1_700_000_000_000_000,
        };
        World {
            persistence: Persistence::new(settings, &[], now),
            disk,
            journal: Journal::new(0),
            now,
            state: State::new(),
            ends: Vec::new(),
            released: 0,
            log: Vec::new(),
            ready: false,
            failed: false,
            exited: false,
            base: VecDeque::new(),
            save: VecDeque::new(),
            rewrites_begun: 0,
            rewrites_done: 0,
            rewrites_aborted: 0,
            saves_done: 0,
            saves_aborted: 0,
            hold: false,
            pace: 0,
            held: VecDeque::new(),
            has_unknown_data: false,
            failed_sync: None,
            crash_at: None,
        }
    }

    /// Loads the files and opens the append-only file.
    pub(crate) fn start(settings: Settings, disk: Disk) -> World {
        World::start_crashing(settings, disk, None)
    }

    pub(crate) fn start_crashing(settings: Settings, disk: Disk, crash_at: Option<u64>) -> World {
        let mut world = World::new(settings, disk);
        world.crash_at = crash_at;
        world.persistence.begin_load(world.now, Source::Configured);
        world.settle();
        // (The first base may have to be written.)
        while !world.ready && world.persistence.rewriting() && !world.crashed() {
            world.turn();
        }
        world
    }

    pub(crate) fn crashed(&self) -> bool {
        self.exited || self.crash_at.is_some_and(|at| self.disk.operations >= at)
    }

    /// Restarts on the same disk after a crash.
    pub(crate) fn restart(self, loss: Loss) -> World {
        let settings = self.persistence.settings().clone();
        let mut disk = self.disk;
        disk.crash(loss);
        disk.faults.clear();
        World::start(settings, disk)
    }

    pub(crate) fn operate(&mut self) {
        let i = self.state.get("n").copied().unwrap_or(0) + 1;
        execute(&mut self.state, i);
        let text = format!("{i}");
        self.journal.select(0);
        if i.is_multiple_of(3) {
            let key = format!("k{}", i % 7);
            self.journal.append_command(&[b"MULTI"]);
            self.journal
                .append_command(&[b"SET", b"n", text.as_bytes()]);
            self.journal
                .append_command(&[b"SET", key.as_bytes(), text.as_bytes()]);
            self.journal.append_command(&[b"EXEC"]);
        } else {
            self.journal
                .append_command(&[b"SET", b"n", text.as_bytes()]);
        }
        self.journal.seal();
        self.ends.push((self.journal.sealed(), self.now.mono_us));
    }

    pub(crate) fn executed(&self) -> u64 {
        self.state.get("n").copied().unwrap_or(0)
    }

    /// Whether the rewrite started, at once or after creating the next increment.
    pub(crate) fn begin_rewrite(&mut self) -> bool {
        let begun = self.rewrites_begun;
        self.try_rewrite();
        self.settle();
        self.rewrites_begun > begun
    }

    fn try_rewrite(&mut self) {
        let begun =
            self.persistence
                .begin_rewrite(self.now, self.journal.sealed(), self.journal.db());
        if begun {
            self.base = if self.persistence.base_is_commands() {
                commands(&self.state).into()
            } else {
                snapshot(&self.state, true).into()
            };
            self.rewrites_begun += 1;
        }
    }

    pub(crate) fn begin_save(&mut self) {
        let changes = self.executed();
        assert!(self.persistence.begin_save(self.now, true, changes));
        self.save = snapshot(&self.state, false).into();
    }

    pub(crate) fn advance_ms(&mut self, ms: u64) {
        self.now.mono_us += ms * 1000;
        self.now.unix_us += ms * 1000;
    }

    /// One turn: at most one piece of each snapshot, then all disk requests, unless answers are held back.
    pub(crate) fn turn(&mut self) {
        if self.crashed() {
            return;
        }
        if self.persistence.wants_base() {
            match self.base.pop_front() {
                Some(piece) => self.persistence.base_chunk(piece),
                None => self.persistence.base_end(),
            }
        }
        if self.persistence.wants_save() {
            match self.save.pop_front() {
                Some(piece) => self.persistence.save_chunk(piece),
                None => self.persistence.save_end(),
            }
        }
        if self.ready {
            self.persistence.tick(self.now, self.executed());
        }
        self.settle();
        self.answer_held(self.pace);
    }

    pub(crate) fn settle(&mut self) {
        loop {
            if self.ready && !self.crashed() {
                self.persistence.pump(self.now, &self.journal, false);
                if let Some(needed) = self.persistence.needed_from() {
                    self.journal.retain_from(needed);
                }
            }
            self.apply_loaded();
            let Some(action) = self.persistence.poll_action() else {
                break;
            };
            self.act(action);
        }
        if !self.crashed() {
            let durable = self.persistence.durable_offset();
            let released = self.ends.iter().filter(|(end, _)| *end <= durable).count() as u64;
            let before = self.executed() - self.ends.len() as u64;
            self.released = self.released.max(before + released);
        }
    }

    /// Gives this many of the answers that were held back.
    pub(crate) fn answer_held(&mut self, count: usize) {
        for _ in 0..count {
            let Some(request) = self.held.pop_front() else {
                break;
            };
            let result = self.disk.perform(&request);
            self.persistence.on_disk(self.now, result);
            self.settle();
        }
    }

    /// Answers the append that was held back, before all other requests; false if there is none.
    pub(crate) fn answer_append(&mut self) -> bool {
        let at = self.held.iter().position(DiskRequest::is_append);
        let Some(request) = at.and_then(|at| self.held.remove(at)) else {
            return false;
        };
        let result = self.disk.perform(&request);
        self.persistence.on_append(self.now, result);
        self.settle();
        true
    }

    pub(crate) fn held(&self) -> Vec<&DiskRequest> {
        self.held.iter().collect()
    }

    pub(crate) fn logged(&self, part: &str) -> usize {
        self.log
            .iter()
            .filter(|(_, text)| text.contains(part))
            .count()
    }

    fn act(&mut self, action: Action) {
        match action {
            Action::Disk(request) if self.crashed() => drop(request),
            Action::Disk(request) if self.hold => self.held.push_back(request),
            Action::Disk(request) => {
                let result = self.disk.perform(&request);
                match (&request, &mut self.failed_sync) {
                    (DiskRequest::Sync { file }, _) if result.is_err() && file.is_increment() => {
                        self.failed_sync = Some((*file, false));
                    }
                    (DiskRequest::Write { file, .. }, Some((failed, passed))) => {
                        *passed |= file == failed;
                    }
                    (DiskRequest::Close { file }, failed) => {
                        failed.take_if(|(failed, _)| failed == file);
                    }
                    _ => {}
                }
                self.persistence.on_disk(self.now, result);
            }
            Action::Log { level, text } => self.log.push((level, text)),
            Action::Loaded => {
                self.persistence
                    .open(self.now, self.journal.sealed(), self.executed())
            }
            Action::WantDigest => {
                let mut digest = [0; 20];
                digest[..8].copy_from_slice(&self.executed().to_le_bytes());
                if self.persistence.loads_on_trial() {
                    self.state.clear();
                }
                self.persistence.on_digest(digest);
            }
            Action::Ready => self.ready = true,
            Action::LoadFailed => self.failed = true,
            Action::WantRewrite => self.try_rewrite(),
            Action::WantSave => self.begin_save(),
            Action::RewriteDone => self.rewrites_done += 1,
            Action::RewriteAborted => {
                self.base.clear();
                self.rewrites_aborted += 1;
            }
            Action::SaveDone => self.saves_done += 1,
            Action::SaveAborted => {
                self.save.clear();
                self.saves_aborted += 1;
            }
            Action::Recalled(..) => unreachable!("nothing is recalled here"),
            Action::BackupAnswer(..) => unreachable!("no backup is ordered here"),
            Action::Exit => self.exited = true,
        }
    }

    fn apply_loaded(&mut self) {
        while let Some(item) = self.persistence.poll_load(self.now) {
            match item {
                LoadItem::Snapshot {
                    event:
                        Event::Key {
                            db: 0,
                            key,
                            value: Value::Int(value),
                            ..
                        },
                    ..
                } => {
                    let key = String::from_utf8_lossy(&key).into_owned();
                    let before = self.state.insert(key, value as u64);
                    self.has_unknown_data |= before.is_some();
                }
                LoadItem::Snapshot {
                    event: Event::SelectDb(_) | Event::ResizeDb { .. },
                    ..
                } => {}
                LoadItem::Command(args) if args[0] == b"SET" => {
                    let text = |at: usize| {
                        args.get(at)
                            .map(|arg| String::from_utf8_lossy(arg).into_owned())
                    };
                    let value = text(2).and_then(|value| value.parse().ok());
                    self.has_unknown_data |= args.len() != 3 || value.is_none();
                    self.state
                        .insert(text(1).unwrap_or_default(), value.unwrap_or_default());
                }
                LoadItem::Command(args) if args[0] == b"SELECT" => {
                    self.has_unknown_data |= args.get(1).is_none_or(|db| db != b"0");
                }
                LoadItem::Command(args) => self.persistence.reject_command(&args[0]),
                _ => self.has_unknown_data = true,
            }
        }
    }

    /// Asserts that the loaded state contains at least `at_least` and at most `at_most` operations, and that the
    /// server accepts writes.
    pub(crate) fn check_recovered(&self, at_least: u64, at_most: u64, context: &str) {
        assert!(
            !self.failed && self.ready,
            "refused to start: {:?} {:?} {context}",
            self.log,
            self.disk.paths()
        );
        assert!(
            !self.has_unknown_data,
            "{context}: what was never written was loaded"
        );
        let count = self.executed();
        assert_eq!(
            self.state,
            state_after(count),
            "{context}: not the state of a prefix"
        );
        assert!(
            count >= at_least,
            "{context}: {count} operations survive, {at_least} must"
        );
        assert!(
            count <= at_most,
            "{context}: {count} operations after {at_most} were executed"
        );
    }
}

pub(crate) fn settings(fsync: Fsync) -> Settings {
    Settings {
        append_only: true,
        fsync,
        save_points: Vec::new(),
        ..Settings::default()
    }
}
