//! Loads the data files at start-up, a part in each turn.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::applier::{Applier, LoadRules, batch_cost, event_cost};
use super::reload::Reload;
use crate::client::Session;
use crate::cluster::ledger;
use crate::config::Config;
use crate::engine::Engine;
use crate::executor::execute;
use crate::executor::handle::Executor;
use crate::executor::propagated::{Divergence, Origin, is_from_primary, keep_transaction};
use crate::executor::request::Request;
use crate::executor::server_state::Conditions;
use crate::face::Now;
use crate::features::cluster::slot_ledger;
use crate::features::cluster::slot_ledger::Ledger;
use crate::features::settings::commands::apply;
use crate::features::settings::state::record;
use crate::persistence::LoadItem;
use crate::rdb::{Decompressed, Event, LEDGER_AUX, SETTINGS_AUX, UNAPPLIED_AUX};
use crate::replication::{mark_text, note_text};
use crate::snapshot::digest;
use crate::store::Signal;

/// Items of a file that are applied in one step.
pub(crate) const LOAD_STEP: usize = 256;

pub(crate) fn cost(item: &LoadItem) -> usize {
    match item {
        LoadItem::Snapshot { event, .. } => event_cost(event),
        LoadItem::Command(_) => 1,
    }
}

/// Rules for data from a file.
fn rules(config: &Config, now: Now, keep_expired: bool, replace_existing: bool) -> LoadRules<'_> {
    LoadRules {
        config,
        now,
        keep_expired,
        replace_existing,
        size_known: true,
    }
}

impl Engine {
    /// Whether the server starts, and has loaded less than `loading-process-events-interval-bytes`. A client that comes
    /// now is better left waiting than told LOADING: Redis says so only when it has much to load.
    pub fn is_about_to_serve(&self) -> bool {
        let state = &self.state;
        self.starting()
            && self.files.reload.is_none()
            && state.persistence.loaded_bytes() < state.config.loading_process_events_interval_bytes
    }

    /// Whether the server loads its files.
    pub fn is_loading(&self) -> bool {
        self.state.persistence.loading()
    }

    /// May be called right before an [`Input::Disk`](crate::Input::Disk) with data of the file that is being loaded, with
    /// [`Decompressed::of`] that data. This saves the engine time, and changes nothing that it does.
    pub fn offer_decompressed(&mut self, decompressed: Decompressed) {
        self.state.persistence.offer_decompressed(decompressed);
    }

    /// Loads the next part of the files; true if there is more.
    pub(crate) fn load_step(&mut self, now: Now) -> bool {
        if !self.state.persistence.loading() {
            self.files.loader_db = Default::default();
            return false;
        }
        let delay = self.state.config.key_load_delay;
        if self.files.load_delay.must_wait(now, delay) {
            return true;
        }
        let mut left = if delay == 0 { LOAD_STEP } else { 1 };
        self.files.load_delay.charge(now, delay, left as u64);
        if self.has_earlier_pace {
            return self.load_at_earlier_pace(now, left);
        }
        while left > 0 {
            let mut spent = (delay == 0).then(|| self.load_batch(now)).flatten();
            spent = spent.or_else(|| self.load_item(now));
            let Some(spent) = spent else { return false };
            (self.state.keyspace.store).compress_loaded(&self.state.config, now);
            left = left.saturating_sub(spent);
        }
        true
    }

    /// Whether expired keys are loaded, too. On a replica the primary deletes them. After a reload they expire
    /// as usual, so that our replicas and the append-only file hear of it.
    fn keeps_expired(&self) -> bool {
        self.state.is(Conditions::REPLICA)
            || self
                .files
                .reload
                .as_ref()
                .is_some_and(Reload::keeps_expired)
    }

    /// Applies the next batch of a snapshot, if one follows; returns its cost.
    fn load_batch(&mut self, now: Now) -> Option<usize> {
        let replace_existing = self
            .files
            .reload
            .as_ref()
            .is_some_and(Reload::replaces_existing);
        let keeps_expired = self.keeps_expired();
        let state = &mut self.state;
        let (base, batch) = state.persistence.next_batch()?;
        let rules = rules(&state.config, now, base || keeps_expired, replace_existing);
        let (cost, before) = (batch_cost(&batch), self.files.applier.expired.len());
        let outcome = state.keyspace.write(Signal::None, |store| {
            self.files.applier.apply_batch(store, batch, &rules)
        });
        self.handle_outcome(outcome, before);
        Some(cost)
    }

    /// Applies the next item, if there is one; returns its cost.
    fn load_item(&mut self, now: Now) -> Option<usize> {
        let item = self.state.persistence.poll_load(now)?;
        let cost = cost(&item);
        self.apply_item(now, item);
        Some(cost)
    }

    pub(crate) fn apply_item(&mut self, now: Now, item: LoadItem) {
        match item {
            LoadItem::Snapshot { event, base } => self.load_event(now, event, base),
            LoadItem::Command(words) => self.load_command(now, &words),
        }
    }

    pub(crate) fn load_event(&mut self, now: Now, event: Event, base: bool) {
        if let Event::Aux { name, value } = &event
            && !Applier::takes_aux(name)
        {
            return match core::str::from_utf8(name) {
                Ok(LEDGER_AUX) => self.load_ledger(value),
                Ok(SETTINGS_AUX) => self.load_settings(value),
                Ok(UNAPPLIED_AUX) => self.load_unapplied(value),
                _ => self.load_mark(value),
            };
        }
        let replace_existing = self
            .files
            .reload
            .as_ref()
            .is_some_and(Reload::replaces_existing);
        let keeps_expired = self.keeps_expired();
        let state = &mut self.state;
        let rules = rules(&state.config, now, base || keeps_expired, replace_existing);
        let before = self.files.applier.expired.len();
        let is_fatal = matches!(event, Event::SelectDb(_));
        let mut outcome = state.keyspace.write(Signal::None, |store| {
            self.files.applier.apply(store, event, &rules)
        });
        if is_fatal {
            outcome = outcome.map_err(|why| format!("FATAL: {why}. Exiting"));
        }
        self.handle_outcome(outcome, before);
    }

    /// Handles the outcome of an event; `expired` is how many expired keys had been dropped before it.
    fn handle_outcome(&mut self, outcome: Result<(), String>, expired: usize) {
        let persistence = &mut self.state.persistence;
        persistence.count_expired((self.files.applier.expired.len() - expired) as u64);
        if let Err(why) = outcome {
            persistence.reject_load(why);
        }
    }

    /// Reports the digest of a file that was loaded for the comparison of two at the start, and makes room for the second.
    pub(super) fn compare_loaded_data(&mut self, now: Now) {
        let state = &mut self.state;
        let digest = digest::as_saved(&state.keyspace.store);
        if state.persistence.loads_on_trial() {
            core::mem::take(&mut self.files.applier).discard(&mut state.keyspace.store);
            state.keyspace.write(Signal::None, |store| {
                store.replace(store.blank());
                store.free_all();
            });
            crate::features::scripting::libraries::refresh(&mut Executor::of(state));
            self.files.loader = Some(Session::trusted(now));
            self.files.loader_db = Default::default();
        }
        state.persistence.on_digest(digest);
    }

    /// Whether what a file says about the server, beside its data, counts: not in a reload, nor in a file that is only
    /// compared with another.
    fn loads_server_state(&self) -> bool {
        self.files.reload.is_none() && !self.state.persistence.loads_on_trial()
    }

    /// Handles the stamp or a mark of a group. A reload changes nothing of the server's place in it.
    fn load_mark(&mut self, text: &[u8]) {
        if let Some(back) = self.going_back() {
            let is_target = back.retrace.on_mark(text);
            self.state.persistence.stop_load(is_target);
        } else if self.loads_server_state() && !self.state.replication.has_unapplied() {
            self.state.replication.apply_mark(text);
        }
    }

    /// Handles the note of an incomplete replica, which still knows it after a reload.
    fn load_unapplied(&mut self, note: &[u8]) {
        if self.loads_server_state() {
            self.state.replication.set_unapplied_note(Some(note));
        }
    }

    /// Handles the ledger of a cluster's shard, which a reload does not change, either.
    fn load_ledger(&mut self, text: &[u8]) {
        if let Some(back) = self.going_back() {
            back.ledger = text.into();
        } else if self.loads_server_state() {
            slot_ledger::load_ledger(&mut Ledger!(self.state), text);
        }
    }

    /// Handles a record of a group's users and directives. Neither a reload nor a backup that is restored changes those.
    fn load_settings(&mut self, text: &[u8]) {
        if let Some(back) = self.going_back() {
            back.on_settings(text);
        } else if self.loads_server_state() {
            apply::receive_text(&mut self.state, text);
        }
    }

    fn load_command(&mut self, now: Now, words: &[Vec<u8>]) {
        let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
        if let Some(text) = mark_text(&words) {
            return self.load_mark(text);
        }
        if let Some(text) = ledger::text_of(&words) {
            return self.load_ledger(text);
        }
        if let Some(note) = note_text(&words) {
            return self.load_unapplied(note);
        }
        // (A record that counts is executed, since it may be in a transaction.)
        if let Some(text) = record::text_of(&words).filter(|_| !self.loads_server_state()) {
            return self.load_settings(text);
        }
        let Some(mut session) = self.files.loader.take() else {
            return;
        };
        match self.state.index.find_original(words[0]) {
            // (A replica's file has its primary's stream, and so the commands that it has skipped there.)
            None if !is_from_primary(&self.state.replication, self.state.cluster.as_deref()) => {
                self.state.persistence.reject_command(words[0]);
            }
            // Published messages were meant for replicas. A client that subscribes while we load must not get them again.
            Some((_, command)) if command.publishes() => {}
            command => {
                let request = Request::new(&words, command);
                let errors = self.state.stats.unexpected_errors;
                let missing = &mut self.files.loader_db;
                if !execute::reject_for_missing_db(&mut self.state, &mut session, missing, request)
                {
                    execute::process(&mut self.state, &mut session, now, request);
                }
                keep_transaction(&mut session);
                let pending = session.out.pending() as usize;
                session.out.advance(pending);
                if let Some(why) = Divergence!(self.state).fatal_error(Origin::File, errors) {
                    self.state.persistence.reject_load(why);
                }
            }
        }
        self.files.loader = Some(session);
    }
}
