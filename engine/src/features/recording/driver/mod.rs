//! What a recorder needs from the engine: the [change log](crate::changes), and a snapshot to which it can be applied.

pub(crate) mod earlier_pace;
pub(crate) mod replay;

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::changes::ChangeLog;
use crate::engine::Engine;
use crate::executor::server_state::Conditions;
use crate::face::{Checkpoint, Now};
use crate::features::persistence::driver::snapshot::Reader;
use crate::random::Random;
use crate::rdb::Origin;
use crate::replication::Filter;

impl Engine {
    /// Begins or ends the change log. Apart from [author tags](crate::Report::AllowsAuthorTags), the engine does the same with and without it.
    /// If it begins within a transaction or script, its first change is incomplete.
    pub fn log_changes(&mut self, on: bool) {
        let log = &mut self.state.keyspace.effects.log;
        if on != log.is_some() {
            *log = on.then(|| Box::new(ChangeLog::new(self.now.unix_us)));
            self.update_author_tags();
        }
    }

    pub(crate) fn allow_author_tags(&mut self) {
        self.state.logs.allows_author_tags = true;
        self.update_author_tags();
    }

    pub(crate) fn update_author_tags(&mut self) {
        let state = &mut self.state;
        let is_wanted = state.logs.allows_author_tags && state.replication.wants_journal();
        state.keyspace.effects.want_author_tags(is_wanted);
    }

    /// Moves the whole changes in the log to `out`. True if the data was replaced meanwhile, so that only a new checkpoint
    /// says what it is.
    pub fn drain_changes(&mut self, out: &mut Vec<u8>) -> bool {
        let log = self.state.keyspace.effects.log.as_mut();
        log.is_some_and(|log| log.drain(out))
    }

    /// Lets a new reader begin with what is drained next, if everything was drained and [`Engine::is_between_changes`].
    pub fn restart_changes(&mut self) {
        if let Some(log) = &mut self.state.keyspace.effects.log {
            log.restart();
        }
    }

    /// Whether no transaction or script has begun and not ended.
    pub fn is_between_changes(&self) -> bool {
        !self.state.keyspace.effects.is_open()
    }

    /// Whether a checkpoint can begin: it comes after all other snapshots.
    pub fn can_begin_checkpoint(&self) -> bool {
        let state = &self.state;
        let is_wanted = self.files.save_wanted || self.sync.snapshot_wanted.is_some();
        self.is_between_changes()
            && self.may_begin_snapshot(Reader::Checkpoint)
            && !is_wanted
            && state.pending.requests.is_empty()
            && !(state.is(Conditions::LOADING) || state.debug.reloading || self.shutdown.is_some())
            && !(state.persistence.saving() || state.persistence.rewriting())
    }

    pub(crate) fn begin_checkpoint(&mut self, now: Now) {
        if self.can_begin_checkpoint() {
            self.begin_snapshot(now, Reader::Checkpoint, Filter::ALL, Origin::Redis);
            self.settled = false;
        }
    }

    /// Does a step of the checkpoint. `starts` gets the positions in the step's bytes at which a key begins, or the last one ends.
    pub fn checkpoint_step(&mut self, now: Now, starts: &mut Vec<usize>) -> Checkpoint {
        if self.snapshot_reader() != Some(Reader::Checkpoint) {
            return Checkpoint::Aborted;
        }
        match self.encode_snapshot_step(now, 0, starts) {
            None => Checkpoint::Part(bytes::Bytes::new()),
            Some((bytes, false)) => Checkpoint::Part(bytes),
            Some((bytes, true)) => {
                self.settled = false;
                Checkpoint::Last(bytes)
            }
        }
    }

    pub(crate) fn abort_checkpoint(&mut self) {
        self.cancel_snapshot(Reader::Checkpoint);
        self.settled = false;
    }

    /// Two seeds, neither of which tells the other.
    pub fn split_seed(seed: [u8; 32]) -> [[u8; 32]; 2] {
        ["first", "second"].map(|part| Random::new(seed, part).seed())
    }

    /// Gives commands a new source of random numbers, so that the engine's seed, which a recording has, does not tell what
    /// ACL GENPASS replies from now on.
    pub fn reseed_commands(&mut self, seed: [u8; 32]) {
        self.state.keyspace.random = Random::new(seed, "commands");
    }
}
