//! A full synchronisation from our primary: the snapshot is loaded into a second store, a part in each turn, while the old
//! data is still served [if there is room](super::flush_before_load). The new store replaces the old one when it is complete,
//! and is then written to our [files].
//! The bytes that wait to be loaded are limited: beyond that the connection is not read ([`Engine::room`]).

mod files;

use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use core::mem;

use crate::config::{Config, VersionCheck};
use crate::engine::Engine;
use crate::executor::handle::Executor;
use crate::face::{ConnId, LogLevel, Now};
use crate::features::cluster::slot_ledger::Ledger;
use crate::features::peers::driver::links::LinkKind;
use crate::features::persistence::driver::applier::{Applier, LoadRules, batch_cost, event_cost};
use crate::features::persistence::driver::load::LOAD_STEP;
use crate::features::recording::driver::earlier_pace::plain_events;
use crate::features::settings::commands::apply;
use crate::features::settings::state::record::Record;
use crate::rdb::{Decoder, Event, Facts};
use crate::store::{Signal, Store};

/// Bytes that the decoder gets at a time.
const DECODE_BYTES: usize = 64 << 10;

/// The cost of decoding a piece, in small items.
const DECODE_COST: usize = 32;

/// Reading stops while more bytes than this wait to be loaded.
const PENDING_BYTES_MAX: usize = 256 << 10;

/// Most bytes that are read from our primary in one turn.
const PRIMARY_READ_MAX: usize = 64 << 10;

/// A snapshot that is being received.
pub(crate) struct IncomingSnapshot {
    decoder: Decoder,
    store: Store,
    applier: Applier,
    facts: Facts,
    /// The stamp of its group.
    stamp: Option<Vec<u8>>,
    /// The record of its group's users and directives.
    settings: Option<Vec<u8>>,
    /// The ledger of its shard.
    ledger: Vec<u8>,
    /// The snapshot's note, if it comes from an incomplete replica.
    unapplied: Option<Vec<u8>>,
    /// Keys loaded so far.
    keys: u64,
    /// Log lines that are still to be written.
    log: Vec<(LogLevel, String)>,
    /// Whether to verify the checksum (`rdbchecksum`).
    verify: bool,
    failed: Option<String>,
    done: bool,
    /// Bytes received and not decoded yet.
    pending: VecDeque<Bytes>,
    pending_bytes: usize,
    /// The decoder may have more events without more bytes.
    more: bool,
    /// All bytes have been received.
    ended: bool,
    /// The snapshot's length is known, which bounds the number of keys.
    size_known: bool,
    /// See [`Engine::keep_earlier_pace`].
    has_earlier_pace: bool,
    /// The snapshot has not fitted beside our data: it is only checked as it arrives, and loaded from a file afterwards.
    is_only_checked: bool,
    /// Our data as of this many changes has to be set aside before the snapshot replaces it.
    set_aside_changes: Option<u64>,
}

impl IncomingSnapshot {
    /// Prepares to load a snapshot into an empty store; `size` is its length in bytes, if known.
    pub(crate) fn new(size: Option<u64>, config: &Config, store: Store) -> IncomingSnapshot {
        let verify = config.rdbchecksum;
        let any_version = config.rdb_version_check == VersionCheck::Relaxed;
        IncomingSnapshot {
            decoder: Decoder::new(size, verify, crate::registry::TYPES)
                .any_version(any_version)
                .in_parts(),
            store,
            has_earlier_pace: false,
            is_only_checked: false,
            set_aside_changes: None,
            applier: Applier::default(),
            facts: Facts::default(),
            stamp: None,
            settings: None,
            ledger: Vec::new(),
            unapplied: None,
            keys: 0,
            log: Vec::new(),
            verify,
            failed: None,
            done: false,
            pending: VecDeque::new(),
            pending_bytes: 0,
            more: false,
            ended: false,
            size_known: size.is_some(),
        }
    }

    /// Loads a whole snapshot into an empty store, at once.
    pub(crate) fn load(
        config: &Config,
        now: Now,
        store: Store,
        parts: impl IntoIterator<Item = Bytes>,
    ) -> Result<Store, String> {
        let mut incoming = IncomingSnapshot::new(None, config, store);
        for bytes in parts {
            incoming.feed(bytes);
            while incoming.has_work() && !incoming.is_over() {
                incoming.step(config, now, false);
            }
        }
        match incoming.failed {
            None if incoming.done => Ok(incoming.store),
            None => Err(format!("{}", incoming.decoder.cut_short())),
            Some(why) => Err(why),
        }
    }

    /// Adds received bytes.
    pub(crate) fn feed(&mut self, bytes: Bytes) {
        if !self.is_loaded() {
            self.pending_bytes += bytes.len();
            self.pending.push_back(bytes);
        }
    }

    /// All bytes have been received.
    pub(crate) fn end(&mut self) {
        self.ended = true;
    }

    /// The memory of what has been loaded.
    pub(crate) fn bytes(&self) -> u64 {
        self.store.bytes() as u64
    }

    /// The memory that it took at the primary; 0 if that is not known.
    pub(crate) fn expected_bytes(&self) -> u64 {
        self.facts.used_memory
    }

    /// Frees what was loaded, and only checks the rest.
    pub(crate) fn stop_loading(&mut self, store: &mut Store) {
        if !mem::replace(&mut self.is_only_checked, true) {
            let loaded = mem::replace(&mut self.store, store.blank());
            store.discard_all(loaded);
            mem::take(&mut self.applier).discard(store);
        }
    }

    /// Whether [`IncomingSnapshot::stop_loading`] was called.
    pub(crate) fn is_only_checked(&self) -> bool {
        self.is_only_checked
    }

    /// Gives up for this reason, unless it has failed already.
    pub(crate) fn fail(&mut self, reason: String) {
        self.failed.get_or_insert(reason);
    }

    /// Whether loading is over: it is complete, or has failed.
    pub(crate) fn is_loaded(&self) -> bool {
        self.done || self.failed.is_some()
    }

    /// Whether it has been loaded to its end without an error.
    fn is_whole(&self) -> bool {
        self.done && self.failed.is_none()
    }

    /// Whether there are bytes or events left to process.
    fn has_input(&self) -> bool {
        self.more || !self.pending.is_empty()
    }

    /// Whether the next step has something to do.
    pub(crate) fn has_work(&self) -> bool {
        self.ended || self.failed.is_some() || (!self.done && self.has_input())
    }

    /// Whether everything has been received and loaded, or has failed: then the primary need not send the rest.
    pub(crate) fn is_over(&self) -> bool {
        self.failed.is_some() || self.ended && (self.done || !self.has_input())
    }

    /// Loads a part of what was received; with `single_key`, only one key (`key-load-delay`).
    fn step(&mut self, config: &Config, now: Now, single_key: bool) {
        let mut left = if single_key { 1 } else { LOAD_STEP };
        let rules = LoadRules {
            config,
            now,
            // The primary sends a DEL when they expire.
            keep_expired: true,
            replace_existing: false,
            size_known: self.size_known,
        };
        self.more = true;
        while left > 0 && !self.is_loaded() {
            self.store.compress_loaded(config, now);
            if !single_key && self.has_earlier_pace {
                let (events, spent) = plain_events(&self.decoder.plain_keys());
                for event in events {
                    if self.failed.is_none() {
                        self.apply(event, &rules);
                    }
                }
                if spent > 0 {
                    left = left.saturating_sub(spent);
                    continue;
                }
            } else if !single_key && let Some(batch) = self.decoder.next_batch() {
                self.keys += batch.keys.len() as u64;
                left = left.saturating_sub(batch_cost(&batch));
                if !self.is_only_checked {
                    let outcome = self.applier.apply_batch(&mut self.store, batch, &rules);
                    self.failed = outcome.err();
                }
                continue;
            }
            match self.decoder.next_event() {
                Ok(Event::NeedMore) => {
                    let Some(front) = self.pending.front_mut() else {
                        self.more = false;
                        return;
                    };
                    let piece = front.split_to(front.len().min(DECODE_BYTES));
                    if front.is_empty() {
                        self.pending.pop_front();
                    }
                    self.pending_bytes -= piece.len();
                    self.decoder.feed(&piece);
                    if !single_key {
                        left = left.saturating_sub(DECODE_COST);
                    }
                }
                Ok(event) => {
                    left = left.saturating_sub(event_cost(&event));
                    self.apply(event, &rules);
                }
                Err(error) => {
                    let text = self.decoder.explain_with_key(&error.kind);
                    self.failed = Some(format!("{text} (at offset {})", error.offset));
                }
            }
        }
    }

    fn apply(&mut self, event: Event, rules: &LoadRules<'_>) {
        let log = |level, text| self.log.push((level, text));
        if self.facts.learn(rules.now, &event, log) {
            return;
        }
        if let Event::Aux { name, value } = &event
            && !Applier::takes_aux(name)
        {
            match core::str::from_utf8(name) {
                Ok(crate::rdb::LEDGER_AUX) => self.ledger = value.to_vec(),
                Ok(crate::rdb::SETTINGS_AUX) => self.settings = Some(value.to_vec()),
                Ok(crate::rdb::UNAPPLIED_AUX) => self.unapplied = Some(value.to_vec()),
                _ => self.stamp = Some(value.to_vec()),
            }
            return;
        }
        if let Event::End { checked } = event {
            let log = |level, text| self.log.push((level, text));
            (self.facts).end(self.keys, 0, !checked && self.verify, log);
            self.done = true;
            return;
        }
        self.keys += u64::from(matches!(event, Event::Key { .. }));
        if self.is_only_checked && !matches!(event, Event::SelectDb(_)) {
            return;
        }
        self.failed = self.applier.apply(&mut self.store, event, rules).err();
    }

    /// Discards the loaded part, in steps.
    pub(crate) fn discard(self, store: &mut Store) {
        store.discard_all(self.store);
        self.applier.discard(store);
    }
}

impl Engine {
    /// The primary's snapshot begins; `size` is its length in bytes, if known.
    pub(super) fn begin_incoming(&mut self, now: Now, size: Option<u64>) {
        let store = self.state.keyspace.store.blank();
        let mut incoming = IncomingSnapshot::new(size, &self.state.config, store);
        incoming.set_aside_changes = self.changes_to_set_aside();
        self.sync.incoming = Some(incoming);
        if self.may_lack_room() {
            self.state.persistence.begin_received();
        }
        self.set_data_aside(now);
        self.flush_before_load(now);
    }

    /// Drops the snapshot, if there is one, with its file.
    pub(super) fn discard_incoming(&mut self) {
        if let Some(incoming) = self.sync.incoming.take() {
            incoming.discard(&mut self.state.keyspace.store);
            self.state.persistence.remove_received();
        }
    }

    /// Whether the next step of the snapshot has something to do.
    pub(crate) fn incoming_can_continue(&self) -> bool {
        self.sync.incoming.as_ref().is_some_and(|incoming| {
            incoming.has_work()
                && !self.flush_waits()
                && (!incoming.is_over() || self.may_finish_incoming())
        })
    }

    /// Whether the snapshot is over, and nothing keeps it from replacing our data or being reported as failed.
    fn may_finish_incoming(&self) -> bool {
        let is_closing = self.state.persistence.received().is_closing();
        self.sync.incoming.as_ref().is_some_and(|incoming| {
            let waits = incoming.is_whole() && (is_closing || self.awaits_set_aside());
            incoming.is_over() && !waits && self.may_replace_data()
        })
    }

    /// Loads the next part of the snapshot.
    pub(crate) fn load_incoming(&mut self, now: Now) {
        let Some(incoming) = &mut self.sync.incoming else {
            return;
        };
        let delay = self.state.config.key_load_delay;
        if incoming.has_work() && !self.files.load_delay.must_wait(now, delay) {
            incoming.has_earlier_pace = self.has_earlier_pace;
            incoming.step(&self.state.config, now, delay != 0);
            self.files.load_delay.charge(now, delay, 1);
            self.state.persistence.count_synchronised(incoming.keys);
            for (level, text) in incoming.log.drain(..) {
                self.state.log(level, text);
            }
        }
        let is_whole = incoming.is_whole();
        if is_whole && incoming.is_over() && incoming.is_only_checked {
            self.state.persistence.received_end();
        }
        if self.may_finish_incoming() {
            self.finish_incoming(now);
        }
    }

    /// Whether a primary's data may take the place of ours now. A suspended script keeps the data with which it began,
    /// and so do a reload, which would put it back, and a shutdown, whose files would be void.
    pub(super) fn may_replace_data(&self) -> bool {
        !self.data_is_frozen() && self.shutdown.is_none()
    }

    /// How many bytes may be read from this connection now; at most the caller's `room`. Reading from our primary slows down
    /// to the speed at which its data is applied, and a client is not read while its requests wait for a long command or the
    /// next turn. If this returns 0, ask again in the next turn.
    pub fn room(&self, conn: ConnId, room: usize) -> usize {
        let replication = &self.state.replication;
        let full = match self.links.kind(conn) {
            Some(LinkKind::Primary) if self.loads_received() => true,
            Some(LinkKind::PrimarySnapshot) => self.snapshot_buffer_is_full(),
            Some(LinkKind::Primary) if replication.streams_beside_snapshot() => {
                self.stream_buffer_is_full()
            }
            Some(LinkKind::Primary) if self.sync.incoming.is_some() => {
                // The snapshot and the stream share the connection: the stream has to wait.
                self.snapshot_buffer_is_full()
                    || self.sync.incoming.as_ref().is_some_and(|i| i.ended)
            }
            Some(LinkKind::Primary) if self.sync.primary_stream.is_some() => {
                self.data_is_frozen() || self.stream_buffer_is_full() || self.stream_has_piled_up()
            }
            None if self.holds_up(conn) || self.has_forwarding_backlog(conn) => return 0,
            _ => return room,
        };
        if full { 0 } else { room.min(PRIMARY_READ_MAX) }
    }

    fn snapshot_buffer_is_full(&self) -> bool {
        let incoming = self.sync.incoming.as_ref();
        incoming.is_some_and(|incoming| incoming.pending_bytes > PENDING_BYTES_MAX)
            || self.state.persistence.received().is_behind()
    }

    /// The snapshot has been received: replaces our data with it, or reports the failure.
    fn finish_incoming(&mut self, now: Now) {
        let state = &mut self.state;
        let Some(mut incoming) = self.sync.incoming.take() else {
            return;
        };
        if !incoming.is_whole() || !incoming.is_only_checked {
            state.persistence.remove_received();
        }
        if !incoming.is_whole() {
            let reason = (incoming.failed.take())
                .unwrap_or_else(|| format!("{}", incoming.decoder.cut_short()));
            incoming.discard(&mut state.keyspace.store);
            return state
                .replication
                .load_failed(now, &mut state.keyspace.journal, &reason);
        }
        // Abort our own snapshot: its data is being replaced.
        self.files.snapshot_job = None;
        self.state.persistence.abort_set_aside();
        self.sync.full_syncs += 1;
        let state = &mut self.state;
        (state.keyspace).write(Signal::All, |store| store.replace(incoming.store));
        state.keyspace.effects.data_replaced();
        state.own_keys.clear();
        crate::features::scripting::libraries::refresh(&mut Executor::of(state));
        state.forwarding.receipts.forget();
        state.replication.replace_stamp(incoming.stamp.as_deref());
        match &incoming.settings {
            Some(text) => apply::receive_text(state, text),
            None => apply::receive(state, Record::NONE),
        }
        (state.replication).set_unapplied_note(incoming.unapplied.as_deref());
        crate::features::cluster::slot_ledger::receive_ledger(
            &mut Ledger!(state),
            now,
            &incoming.ledger,
        );
        let stream_db = incoming.facts.replication.selected_db;
        let stream_db = stream_db.and_then(|db| u32::try_from(db).ok());
        let is_unsaved = incoming.is_only_checked || state.persistence.keeps_files();
        state.replication.set_unsaved(is_unsaved);
        state
            .replication
            .loaded(now, &mut state.keyspace.journal, stream_db);
        // The AOF and later saves continue from the new data and its offset.
        state.persistence.abort_save();
        state.persistence.rebase(state.keyspace.journal.end());
        // Replies that wait for an offset of the old history would wait until the new one is as long.
        state.sessions.clients.release(u64::MAX);
        match incoming.is_only_checked {
            true => self.load_received(now),
            false => self.save_synchronised(now),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::features::persistence::driver::applier::BATCHED_PER_ITEM;
    use crate::rdb::{Encoder, Header, KeyMeta, Options, ValueView};
    use crate::store::Hasher;
    use crate::testing::NOW;

    /// A snapshot of `keys` small keys, received completely.
    fn arrived(keys: usize) -> IncomingSnapshot {
        let mut encoder = Encoder::new(Options {
            compress: false,
            checksum: true,
        });
        encoder.begin(&Header {
            redis_version: crate::REDIS_VERSION,
            ctime_s: 0,
            used_memory: 0,
            replication: None,
            aof_base: false,
        });
        encoder.select_db(0, keys as u64, 0);
        for key in 0..keys {
            let key = format!("key:{key}");
            encoder.key(
                key.as_bytes(),
                &KeyMeta::default(),
                ValueView::Str(b"value"),
            );
        }
        encoder.end();
        let store = Store::new(1, Hasher::new((1, 2), false));
        let mut incoming = IncomingSnapshot::new(None, &Config::default(), store);
        incoming.feed(encoder.take());
        incoming.end();
        incoming
    }

    fn load(keys: usize, single_key: bool) -> usize {
        let (mut incoming, config) = (arrived(keys), Config::default());
        let (mut steps, mut loaded) = (0, 0);
        while !incoming.is_over() {
            incoming.step(&config, NOW, single_key);
            let now = incoming.store.databases()[0].len();
            let most = if single_key {
                1
            } else {
                LOAD_STEP * BATCHED_PER_ITEM
            };
            assert!(now - loaded <= most, "{} keys in one step", now - loaded);
            (steps, loaded) = (steps + 1, now);
        }
        assert_eq!((loaded, &incoming.failed), (keys, &None));
        steps
    }

    #[test]
    fn snapshot_is_loaded_in_steps() {
        assert!(load(10_000, false) >= 10);
    }

    #[test]
    fn key_load_delay_loads_one_key_per_step() {
        assert!(load(100, true) >= 100);
    }
}
