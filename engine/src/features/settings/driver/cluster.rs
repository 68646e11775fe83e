//! The settings of a cluster's node: their file, and the clients that wait for a change.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::{ROUND_US, ROUNDS_UNTIL_DURABLE, waiters};
use crate::config::Config;
use crate::engine::Engine;
use crate::engine::disk::DiskOwner;
use crate::face::{DiskError, DiskReply, FileId, LogLevel, Now};
use crate::features::settings::commands::cluster;
use crate::features::settings::gate::has_other_nodes;
use crate::features::settings::state::record::{Item, Record};
use crate::saver::{Progress, Saver};

const FILE: FileId = FileId(0x2_0005);

pub(super) struct File {
    saver: Saver,
    /// That of the settings which it has, or is about to get.
    fingerprint: u64,
}

impl File {
    /// Whether nobody has to wait for it.
    fn is_settled(&self) -> bool {
        self.saver.durable() == self.saver.version() || self.saver.has_failed()
    }
}

fn path(config: &Config) -> String {
    format!("{}.users", config.cluster_config_file)
}

impl Engine {
    /// Lets a new node of a cluster share its users. Until it has its file, and has heard another node, it may have old ones.
    pub(crate) fn prepare_cluster_users(&mut self) {
        let settings = &mut self.state.group.settings;
        if self.state.cluster.is_some() {
            settings.are_of_cluster = true;
            settings.logins.doubt();
        }
    }

    /// The path of the file that has to be read before nodes.conf, if there may be one.
    pub(crate) fn cluster_users_path(&self) -> Option<String> {
        (self.state.group.settings.are_of_cluster).then(|| path(&self.state.config))
    }

    /// Takes the text of that file, if it exists.
    ///
    /// # Errors
    /// It is damaged.
    pub(crate) fn load_cluster_users(&mut self, text: Option<&[u8]>) -> Result<(), &'static str> {
        let record = text.map_or(Some(Record::NONE), Record::parse_file);
        let record =
            record.ok_or("it is damaged. Without it, this node gets the users from the others")?;
        self.state.group.settings.store(record);
        self.settings.file = Some(File {
            saver: Saver::new(FILE, &path(&self.state.config)),
            fingerprint: self.state.group.settings.fingerprint(),
        });
        if !self.state.group.settings.is_empty() {
            self.begin_settings();
        }
        Ok(())
    }

    /// The work of a cluster's node between turns.
    pub(crate) fn advance_cluster_users(&mut self, now: Now) {
        if self.settings.file.is_none() {
            return;
        }
        let is_tick = now.mono_us >= self.settings.next_round_us;
        if is_tick {
            self.settings.next_round_us = now.mono_us + ROUND_US;
            self.drop_old_keys(now);
            if !self.has_users() || !has_other_nodes(self.state.in_cluster()) {
                _ = self.state.group.settings.logins.confirm();
            }
        }
        self.exchange_users(now, is_tick);
        let is_saved = self.save_cluster_users(now);
        let state = &mut self.state;
        // (A transaction begins to wait at its end.)
        if is_saved && !state.group.settings.rounds.is_under_way() && !state.suspended.owns_data() {
            for waiter in core::mem::take(&mut state.group.settings.waiters) {
                waiters::reply(state, waiter, Ok(()));
            }
        }
    }

    /// Whether this node has more than a `default` that needs no password.
    pub(super) fn has_users(&self) -> bool {
        let (acl, settings) = (&self.state.acl, &self.state.group.settings);
        !settings.is_empty() || acl.len() > 1 || acl.wants_authentication()
    }

    /// Drops the keys that no node needs any more.
    fn drop_old_keys(&mut self, now: Now) {
        let (driver, state) = (&mut self.settings, &mut self.state);
        let settings = &state.group.settings;
        let is_agreed = settings.keys().nth(1).is_some()
            && (driver.partners).all_have(state.in_cluster(), settings.fingerprint());
        driver.rounds_agreed = if is_agreed {
            driver.rounds_agreed + 1
        } else {
            0
        };
        if driver.rounds_agreed >= ROUNDS_UNTIL_DURABLE {
            let newest = Vec::from(settings.keys().next().expect("there are several"));
            cluster::store(state, (Item::Keys, newest), &[], now);
        }
    }

    /// Begins a save if one is due. True if nobody has to wait for the file.
    fn save_cluster_users(&mut self, now: Now) -> bool {
        let (file, settings) = (self.settings.file.as_mut(), &self.state.group.settings);
        let file = file.expect("it was loaded");
        if core::mem::replace(&mut file.fingerprint, settings.fingerprint())
            != settings.fingerprint()
        {
            file.saver.touch(true);
        }
        let is_settled = file.is_settled();
        if file.saver.wanted(now.mono_ms(), false) {
            let request = file.saver.begin(settings.whole().file_text());
            self.disk(DiskOwner::ClusterUsers, request);
        }
        is_settled
    }

    /// Takes the disk's reply to a step of a save. After a failure the node goes on, and tries again.
    pub(crate) fn on_cluster_users_disk(&mut self, now: Now, result: Result<DiskReply, DiskError>) {
        let saver = &mut self
            .settings
            .file
            .as_mut()
            .expect("it is being saved")
            .saver;
        let had_failed = saver.has_failed();
        match saver.on_disk(now.mono_ms(), result) {
            Progress::Next(request) => self.disk(DiskOwner::ClusterUsers, request),
            Progress::Failed(_, error) if !had_failed => {
                let (path, why) = (path(&self.state.config), error.message);
                let text = format!(
                    "Cannot save {path}: {why}. After a restart, this node depends on the others for its users"
                );
                self.state.log(LogLevel::Warning, text);
            }
            Progress::Failed(..) | Progress::Saved(_) | Progress::Idle => {}
        }
    }
}
