//! Applies a changed configuration to all features, and reads and rewrites its files.

mod config_files;
mod rewrite;

use alloc::collections::VecDeque;

use crate::config::Config;
use crate::engine::Engine;
use crate::executor::server_state::Conditions;
use crate::face::{Now, Refusal};
use crate::features::cluster::driver as clustering;
use crate::features::persistence::driver as persist;
use crate::features::replication::driver as replicate;
use crate::features::sentinel::driver as sentinel;
use crate::replication::GroupSettings;
use config_files::ConfigFiles;
use rewrite::Rewrites;

/// Keys evicted at once after CONFIG SET, if `maxmemory` was lowered.
const EVICTED_WITH_CONFIG_SET: usize = 256;

/// The changes of the configuration and of its files that are in progress.
pub(crate) struct ConfigDriver {
    /// Replies of the runtime to configuration changes, held until the disk has replied, too.
    reconfigured: VecDeque<Option<Refusal>>,
    /// Pending CONFIG REWRITE commands.
    pub(crate) rewrites: Rewrites,
    pub(crate) config_files: ConfigFiles,
}

impl ConfigDriver {
    pub(crate) fn new(config: &Config) -> ConfigDriver {
        ConfigDriver {
            reconfigured: VecDeque::new(),
            rewrites: Rewrites::default(),
            config_files: ConfigFiles::new(config),
        }
    }
}

impl Engine {
    /// The runtime has applied or refused a change.
    pub(crate) fn on_reconfigured(&mut self, refused: Option<Refusal>) {
        self.config_driver.reconfigured.push_back(refused);
        self.answer_reconfigured();
    }

    /// Applies changed directives to all modules.
    pub(crate) fn reconfigure(&mut self, now: Now) {
        self.add_commands_of_members();
        let config = &self.state.config;
        let cluster = clustering::settings(config);
        self.state
            .replication
            .configure(replicate::settings(config));
        (self.state.replication.group_mut()).configure(GroupSettings::of(config));
        let persistence = &mut self.state.persistence;
        persistence.configure(persist::settings(config, &self.state.process.run_id));
        persistence.keep_replaced_files(config.aof_disable_auto_gc);
        self.apply_append_only();
        self.state.update_conditions();
        self.with_cluster(now, |c| c.set_settings(now, cluster));
        self.update_bus_keys(now);
        let settings = sentinel::settings(&self.state.config);
        self.with_sentinel(now, |s| s.set_settings(settings));
        if !self.state.suspended.owns_data() {
            self.evict_some(now, EVICTED_WITH_CONFIG_SET);
        }
    }

    /// Turns the append-only file on or off, as configured; while data is loaded, that waits for the end.
    pub(crate) fn apply_append_only(&mut self) {
        let state = &mut self.state;
        let wanted = state.config.appendonly;
        if wanted != state.persistence.settings().append_only && !state.is(Conditions::LOADING) {
            let journal = &mut state.keyspace.journal;
            journal.seal();
            state.persistence.set_append_only(wanted, journal.sealed());
        }
    }

    /// Answers CONFIG SET with the runtime's replies, once the lock on the append-only directory has been taken or
    /// refused, if the change needs one.
    pub(crate) fn answer_reconfigured(&mut self) {
        while !self.state.persistence.locking()
            && let Some(refused) = self.config_driver.reconfigured.pop_front()
        {
            let refused = refused
                .or_else(|| persist::refused(&mut self.state.persistence, &self.state.pending));
            if let (Some(_), Some(change)) = (&refused, self.state.pending.config_changes.front()) {
                self.config_driver
                    .config_files
                    .on_refusal(change, &self.state.config);
            }
            crate::features::config::commands::reconfigured(&mut self.state, refused);
            let state = &mut self.state;
            // A client waits for the first base, so that begins now, and not at the next tick.
            if !state.pending.awaiting_first_base.is_empty() && !state.is(Conditions::LOADING) {
                state.persistence.tick(self.now, state.keyspace.changes);
            }
        }
    }
}
