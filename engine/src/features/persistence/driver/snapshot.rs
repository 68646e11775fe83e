//! Snapshots: at most one walk of the store is in progress, encoded in steps for one reader.

use alloc::boxed::Box;
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_keyspace::module::definitions;

use crate::cluster::ledger::{self, Ledger};
use crate::config::{MaxmemoryPolicy, RdbCompatibility};
use crate::data::access::idle_mask;
use crate::engine::Engine;
use crate::executor::server_state::Conditions;
use crate::face::{LogLevel, Now};
use crate::features::settings::state::record;
use crate::persistence::Walked;
use crate::rdb::{
    Encoder, GROUP_AUX, Header, LEDGER_AUX, Options, Origin, ReplicationPoint, SETTINGS_AUX,
    UNAPPLIED_AUX,
};
use crate::replication::{Filter, mark_command, note_command};
use crate::snapshot::dataset::{AccessMeta, Writer};
use crate::snapshot::rebuild::CommandWriter;
use crate::snapshot::version;
use crate::store::Store;

/// The walk pauses while more bytes than this wait for a replica's socket.
pub(crate) const REPLICA_PENDING_MAX: u64 = 256 << 10;

/// Buckets that are visited in one step to end an aborted walk.
const ABANDONED_STEPS: usize = 256;

/// A step visits this many buckets, or parts of large values: some microseconds' worth while clients are active, since a
/// request that comes during a step waits for it; more if they are not, or if their own commands take long anyway.
const FEWEST_PIECES: usize = 2;
const MOST_PIECES: usize = 64;

/// The replies to at most this many commands leave before the next step, which would take longer than they did.
const FEW_COMMANDS: u64 = 8;

/// Clients count as active for this long after a command, in microseconds.
const ACTIVE_US: u64 = 20_000;

/// What is encoded is passed on when it has this many bytes.
const CHUNK_BYTES: usize = 24 << 10;

/// Decides how much a step does.
#[derive(Clone, Copy, Debug)]
struct StepSize {
    /// Commands that were executed before the last step.
    commands: u64,
    /// Until when clients count as active, in monotonic microseconds.
    active_until_us: u64,
    /// The last step was left to the next turn.
    has_given_way: bool,
}

impl StepSize {
    fn new(commands: u64) -> StepSize {
        StepSize {
            commands,
            active_until_us: 0,
            has_given_way: false,
        }
    }

    /// The number of pieces for the step that begins, after `commands` commands in all. It is never 0 twice in a row.
    fn next(&mut self, now: Now, commands: u64) -> usize {
        let since_last = commands.saturating_sub(self.commands);
        self.has_given_way = !self.has_given_way && (1..=FEW_COMMANDS).contains(&since_last);
        if self.has_given_way {
            return 0;
        }
        self.commands = commands;
        if since_last > 0 {
            self.active_until_us = now.mono_us + ACTIVE_US;
        }
        match now.mono_us < self.active_until_us {
            true => (FEWEST_PIECES as u64)
                .max(since_last)
                .min(MOST_PIECES as u64) as usize,
            false => MOST_PIECES,
        }
    }
}

/// Who reads the snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reader {
    /// The base file of a backup.
    Backup,
    /// The base file of a new append-only file.
    Base,
    /// A recorder, which asks for each step.
    Checkpoint,
    /// The RDB file.
    File,
    /// Replicas (diskless).
    Replicas,
    /// A file that keeps a replica's data before another history replaces it.
    SetAside,
}

/// The snapshot in progress.
pub(crate) struct SnapshotJob {
    pub reader: Reader,
    /// The number of keys when it began.
    total: u64,
    /// See [`Store::copied_bytes`].
    copied_bytes: u64,
    writer: SnapshotWriter,
    step_size: StepSize,
    /// The writer has come to its end.
    written: bool,
}

/// The format of the snapshot.
enum SnapshotWriter {
    Commands(CommandWriter),
    Snapshot(Box<Writer>),
}

impl SnapshotWriter {
    /// Writes up to `pieces` pieces. True when complete.
    fn step(&mut self, store: &mut Store, pieces: usize) -> bool {
        match self {
            SnapshotWriter::Commands(writer) => writer.step(store, pieces),
            SnapshotWriter::Snapshot(writer) => writer.step(store, pieces),
        }
    }

    /// Bytes that were written and not taken.
    fn pending(&self) -> usize {
        match self {
            SnapshotWriter::Commands(writer) => writer.pending(),
            SnapshotWriter::Snapshot(writer) => writer.pending(),
        }
    }

    /// Keys that were written so far, including an incomplete one.
    fn keys(&self) -> u64 {
        match self {
            SnapshotWriter::Commands(writer) => writer.keys,
            SnapshotWriter::Snapshot(writer) => writer.keys,
        }
    }

    fn take(&mut self) -> Bytes {
        match self {
            SnapshotWriter::Commands(writer) => writer.take(),
            SnapshotWriter::Snapshot(writer) => writer.take(),
        }
    }

    fn abandon(self, store: &mut Store) {
        match self {
            SnapshotWriter::Commands(writer) => writer.abandon(store),
            SnapshotWriter::Snapshot(writer) => writer.abandon(store),
        }
    }
}

impl Engine {
    /// Whether a snapshot is in progress, for a file or for replicas, or an aborted one is not cleaned up yet.
    pub fn snapshot_under_way(&self) -> bool {
        self.files.snapshot_job.is_some() || self.state.keyspace.store.walking()
    }

    /// Whether a snapshot for `reader` may begin: no other is in progress, and it would not have a part of a script or
    /// transaction.
    pub(crate) fn may_begin_snapshot(&self, reader: Reader) -> bool {
        let suspended = &self.state.suspended;
        let would_be_torn = match reader {
            Reader::File | Reader::SetAside => suspended.is_half_done(),
            // These readers go on with a log, which may have something even of a script that only reads.
            Reader::Backup | Reader::Base | Reader::Checkpoint | Reader::Replicas => {
                suspended.owns_data()
            }
        };
        !self.snapshot_under_way() && !would_be_torn && !self.lacks_data()
    }

    /// The format of snapshot files and DUMP payloads (`rdb-compatibility`).
    pub(crate) fn file_origin(&self) -> Origin {
        match self.state.config.rdb_compatibility {
            RdbCompatibility::Redis => Origin::Redis,
            RdbCompatibility::Valkey => Origin::Valkey,
        }
    }

    /// Begins a snapshot of the current data in the format of `origin`. False if another is in progress.
    pub(crate) fn begin_snapshot(
        &mut self,
        now: Now,
        reader: Reader,
        filter: Filter,
        origin: Origin,
    ) -> bool {
        if self.snapshot_under_way() {
            return false;
        }
        let settings = self.settings_for_snapshot(reader).filter(|_| filter.data);
        let state = &mut self.state;
        state.stats.snapshots += 1;
        // The journal may have its first reader from here on, and this turn more changes.
        let is_continued = state.replication.wants_journal()
            || state.config.appendonly
            || reader == Reader::Backup;
        if is_continued && !state.replication.following() && !state.is(Conditions::LOADING) {
            state.keyspace.effects.want(true);
        }
        let step_size = StepSize::new(state.stats.processed);
        let sizes = filter
            .data
            .then(|| state.keyspace.store.begin_walk())
            .flatten();
        let total = sizes.iter().flatten().map(|size| size.keys as u64).sum();
        state.persistence.set_walked(Walked { keys: 0, total });
        // A recording's snapshot is only data: whoever loads it must not take it for a place in our history.
        let has_history = reader != Reader::Checkpoint;
        let stamp = state
            .replication
            .stamp()
            .filter(|_| filter.data && has_history);
        let ledger = state.cluster.as_ref().map(|cluster| cluster.ledger());
        let ledger =
            (ledger.filter(|l| filter.data && has_history && !l.is_empty())).map(Ledger::text);
        let unapplied = (state.replication.unapplied_note()).filter(|_| filter.data && has_history);
        if reader == Reader::Base && state.persistence.base_is_commands() {
            let mut writer = CommandWriter::new(&state.keyspace.store, sizes.is_some());
            if let Some(stamp) = &stamp {
                writer.add(&mark_command(stamp));
            }
            if let Some(text) = &settings {
                writer.add(&record::command(text));
            }
            if let Some(text) = &ledger {
                writer.add(&ledger::command(text));
            }
            if let Some(note) = &unapplied {
                writer.add(&note_command(note));
            }
            self.files.snapshot_job = Some(SnapshotJob {
                reader,
                total,
                copied_bytes: 0,
                step_size,
                written: false,
                writer: SnapshotWriter::Commands(writer),
            });
            return true;
        }
        let timed = state
            .keyspace
            .store
            .databases()
            .iter()
            .any(|d| d.timed_hashes() > 0);
        if timed && (reader, origin) == (Reader::Replicas, Origin::Redis) {
            let text = "Fields of hashes expire: this snapshot can be loaded by Redis from 7.4 on, and by no Valkey";
            state.log(LogLevel::Notice, text);
        }
        let config = &state.config;
        let mut encoder = Encoder::new(Options {
            // (A recorder compresses on its own thread, and several times as fast.)
            compress: config.rdbcompression && reader != Reader::Checkpoint,
            checksum: config.rdbchecksum,
        });
        let info = state.replication.rdb_info(&state.keyspace.journal);
        let info = info.filter(|_| has_history);
        let id = info.as_ref().map(|i| alloc::format!("{}", i.replid));
        let replication = info
            .as_ref()
            .zip(id.as_ref())
            .map(|(info, id)| ReplicationPoint {
                selected_db: i64::from(info.stream_db),
                id,
                offset: info.offset,
            });
        encoder.require(version::oldest(&state.keyspace.store, origin));
        encoder.begin(&Header {
            redis_version: crate::REDIS_VERSION,
            ctime_s: now.unix_us / 1_000_000,
            used_memory: state.keyspace.store.bytes() as u64,
            replication,
            aof_base: matches!(reader, Reader::Backup | Reader::Base),
        });
        if let Some(stamp) = &stamp {
            encoder.aux(GROUP_AUX, stamp);
        }
        if let Some(text) = &settings {
            encoder.plain_aux(SETTINGS_AUX, text);
        }
        if let Some(text) = &ledger {
            encoder.aux(LEDGER_AUX, text);
        }
        if let Some(note) = &unapplied {
            encoder.aux(UNAPPLIED_AUX, note);
        }
        if filter.functions {
            state
                .keyspace
                .store
                .functions()
                .for_each(|f| encoder.function(f));
        }
        let access = match config.maxmemory_policy.without_adaptation() {
            MaxmemoryPolicy::AllkeysLru
            | MaxmemoryPolicy::VolatileLru
            | MaxmemoryPolicy::AllkeysLrm
            | MaxmemoryPolicy::VolatileLrm => AccessMeta::Idle(now.access_clock()),
            MaxmemoryPolicy::AllkeysLfu | MaxmemoryPolicy::VolatileLfu => {
                AccessMeta::Frequency(now, config.lfu_decay_time)
            }
            _ => AccessMeta::None,
        };
        let records = filter
            .data
            .then(|| definitions::save(&state.keyspace.store));
        let writer = Writer::new(encoder, sizes, access)
            .with_records(records)
            .with_starts(reader == Reader::Checkpoint)
            .with_idle_mask(idle_mask(&state.keyspace.store));
        self.files.snapshot_job = Some(SnapshotJob {
            reader,
            total,
            copied_bytes: 0,
            step_size,
            written: false,
            writer: SnapshotWriter::Snapshot(Box::new(writer)),
        });
        true
    }

    /// Whether the snapshot can go on: there is one, and its reader keeps up.
    pub(crate) fn snapshot_can_continue(&self) -> bool {
        let state = &self.state;
        match self.snapshot_reader() {
            None => state.keyspace.store.walking(),
            Some(Reader::Backup) => state.persistence.wants_backup_base(),
            Some(Reader::Base) => state.persistence.wants_base(),
            Some(Reader::Checkpoint) => false,
            Some(Reader::File) => state.persistence.wants_save(),
            Some(Reader::Replicas) => state.replication.snapshot_pending() <= REPLICA_PENDING_MAX,
            Some(Reader::SetAside) => state.persistence.wants_set_aside(),
        }
    }

    /// Writes the next part of the snapshot, if its reader keeps up.
    pub(crate) fn snapshot_step(&mut self, now: Now) {
        let delay = self.state.config.rdb_key_save_delay;
        if !self.snapshot_can_continue() || self.files.save_delay.must_wait(now, delay) {
            return;
        }
        let Some(reader) = self.snapshot_reader() else {
            // Clean up after an aborted snapshot.
            let store = &mut self.state.keyspace.store;
            let _over = (0..ABANDONED_STEPS).any(|_| store.walk_step(|_| ()));
            return;
        };
        let Some((bytes, done)) = self.encode_snapshot_step(now, delay, &mut Vec::new()) else {
            return;
        };
        let state = &mut self.state;
        match reader {
            Reader::Backup => state.persistence.backup_base_chunk(bytes, done),
            Reader::Base => {
                state.persistence.base_chunk(bytes);
                if done {
                    state.persistence.base_end();
                }
            }
            Reader::Checkpoint => unreachable!("its recorder asks for the steps"),
            Reader::File => {
                state.persistence.save_chunk(bytes);
                if done {
                    state.persistence.save_end();
                }
            }
            Reader::Replicas => {
                let journal = &mut state.keyspace.journal;
                state.replication.snapshot_chunk(now, journal, &bytes);
                if done {
                    state.replication.snapshot_ended(now, journal, true);
                }
            }
            Reader::SetAside => state.persistence.set_aside_chunk(bytes, done),
        }
    }

    /// Encodes the next part of the snapshot. Returns bytes once there are enough, and whether they are the last.
    /// For a checkpoint, `starts` gets where keys begin in them.
    pub(crate) fn encode_snapshot_step(
        &mut self,
        now: Now,
        delay: i32,
        starts: &mut Vec<usize>,
    ) -> Option<(Bytes, bool)> {
        let state = &mut self.state;
        let job = self.files.snapshot_job.as_mut()?;
        let before = job.writer.keys();
        job.copied_bytes = job.copied_bytes.max(state.keyspace.store.copied_bytes());
        let pieces = match delay {
            0 => job.step_size.next(now, state.stats.processed),
            _ => 1,
        };
        job.written = job.written || job.writer.step(&mut state.keyspace.store, pieces);
        let keys = job.writer.keys();
        // (The last keys have their delay, too.)
        let done = job.written && (delay == 0 || keys == before);
        self.files.save_delay.charge(now, delay, keys - before);
        let total = job.total;
        state.persistence.set_walked(Walked { keys, total });
        if !done && delay == 0 && job.writer.pending() < CHUNK_BYTES {
            return None;
        }
        let bytes = job.writer.take();
        if let SnapshotWriter::Snapshot(writer) = &mut job.writer {
            writer.take_starts(starts);
        }
        if done {
            match job.reader {
                Reader::Base => state.stats.aof_copied_bytes = job.copied_bytes,
                Reader::Backup | Reader::Checkpoint | Reader::SetAside => {}
                Reader::File | Reader::Replicas => state.stats.rdb_copied_bytes = job.copied_bytes,
            }
            self.files.snapshot_job = None;
        }
        Some((bytes, done))
    }

    /// Who reads the snapshot in progress.
    pub(crate) fn snapshot_reader(&self) -> Option<Reader> {
        self.files.snapshot_job.as_ref().map(|job| job.reader)
    }

    /// Aborts the snapshot of this reader.
    pub(crate) fn cancel_snapshot(&mut self, reader: Reader) {
        if let Some(job) = self.files.snapshot_job.take_if(|job| job.reader == reader) {
            self.state.keyspace.store.abandon_walk();
            job.writer.abandon(&mut self.state.keyspace.store);
        }
    }

    /// Whether a snapshot is in progress that is neither for the snapshot file nor for the append-only file.
    pub(crate) fn snapshot_is_diskless(&self) -> bool {
        matches!(
            self.snapshot_reader(),
            Some(Reader::Backup | Reader::Replicas | Reader::Checkpoint | Reader::SetAside)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::after_ms;

    #[test]
    fn steps_are_small_while_clients_are_active_and_grow_with_their_load() {
        let mut size = StepSize::new(7);
        let steps = [(0, 7), (3, 40), (4, 5000), (23, 5000), (24, 5000)];
        let pieces = steps.map(|(ms, commands)| size.next(after_ms(ms), commands));
        assert_eq!(pieces, [64, 33, 64, 2, 64]);
    }

    #[test]
    fn a_step_gives_way_to_a_few_replies_but_only_once() {
        let mut size = StepSize::new(0);
        let pieces = [1, 1, 1, 3, 5, 6, 7].map(|commands| size.next(after_ms(0), commands));
        assert_eq!(pieces, [0, 2, 2, 0, 4, 0, 2]);
    }
}
