//! A member of a group drops the writes that its leader lacks: it [reloads](super::reload) its append-only file up to the last mark
//! that both have, and cuts the file there. If the file has no such place, all of it is loaded, and the member asks for all data.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::snapshot::Reader;
use crate::engine::Engine;
use crate::face::{LogLevel, Now};
use crate::features::cluster::slot_ledger::{self, Ledger};
use crate::features::settings::commands::apply;
use crate::features::settings::state::record::{Item, Record};
use crate::replication::Retrace;

/// What the files say about the server so far. It takes effect only at the end, so that no old password works meanwhile.
pub(crate) struct GoingBack {
    pub(super) retrace: Retrace,
    pub(super) ledger: Vec<u8>,
    settings: BTreeMap<Item, Vec<u8>>,
}

impl GoingBack {
    pub(super) fn on_settings(&mut self, text: &[u8]) {
        let record = Record::parse(text).unwrap_or_default();
        if record.is_whole {
            self.settings.clear();
        }
        self.settings.extend(record.entries);
    }
}

impl Engine {
    /// Between two turns: begins to go back, if the group wants that and nothing else uses the data.
    pub(crate) fn go_back_if_due(&mut self, now: Now) {
        if !self.state.replication.group().is_going_back() || self.files.reload.is_some() {
            return;
        }
        self.run_persistence_actions(now);
        if !self.can_discard_changes() || !self.files_have_stream() {
            return self.give_up_going_back();
        }
        let state = &self.state;
        let is_idle = self.may_begin_snapshot(Reader::Base)
            && self.shutdown.is_none()
            && !(state.persistence.saving() || state.persistence.rewriting());
        if let Some(retrace) = state.replication.group().retrace().filter(|_| is_idle) {
            self.discard_changes();
            self.files.reload.as_mut().expect("it has begun").going_back = Some(GoingBack {
                retrace,
                ledger: Vec::new(),
                settings: BTreeMap::new(),
            });
        }
    }

    pub(super) fn going_back(&mut self) -> Option<&mut GoingBack> {
        self.files.reload.as_mut()?.going_back.as_mut()
    }

    pub(super) fn give_up_going_back(&mut self) {
        let text = "The append-only file cannot go back to that mark: this member needs all data";
        self.state.log(LogLevel::Notice, text);
        self.state.replication.group_mut().give_up_going_back();
    }

    /// The load has stopped at the mark: all else goes back, too.
    pub(super) fn went_back(&mut self, now: Now, back: GoingBack) {
        let state = &mut self.state;
        (state.replication).went_back(now, &mut state.keyspace.journal, back.retrace);
        self.restore_history(now);
        let state = &mut self.state;
        state.persistence.cut(now, state.keyspace.journal.end());
        state.forwarding.receipts.forget();
        let (is_whole, entries) = (true, Vec::from_iter(back.settings));
        apply::receive(state, Record { is_whole, entries });
        slot_ledger::load_ledger(&mut Ledger!(state), &back.ledger);
        // Replies must not wait for offsets that are gone.
        state.sessions.clients.release(u64::MAX);
        state.log(
            LogLevel::Notice,
            "The writes that were never committed are discarded",
        );
    }
}
