//! X2: a snapshot and the changes after it give the data that the server has.
//!
//! A node with `record yes` is recorded as the crate `reprise-record` does it, but without files, and played at once. Unlike
//! other checkers this one acts on its node: it has the engine take checkpoints, which compete with all other snapshots.

use super::difference;
use crate::node::content_of;
use crate::rng::Rng;
use crate::time::{MS, Micros, SEC};
use bytes::Bytes;
use reprise_engine::changes::Decoder;
use reprise_engine::changes::wire::Reader;
use reprise_engine::config::Config;
use reprise_engine::{Checkpoint, Engine, Input, Now};

/// The time between two steps of a checkpoint, as with a busy disk.
const STEP_US: Micros = MS;

/// In this many of a thousand turns with changes, the data is compared.
const COMPARED: u64 = 50;

/// In this many of a thousand turns in which a file is full, recording is turned off for a while.
const PAUSED: u64 = 300;

/// The recording of one process.
pub struct Recording {
    rng: Rng,
    /// Has the data up to now.
    player: Option<Player>,
    next: Option<NextFile>,
    /// When the next file is to begin, in monotonic microseconds.
    due_us: u64,
    /// The data was found equal since [`Recording::take_compared`].
    has_compared: bool,
}

/// A file whose snapshot is not complete.
struct NextFile {
    config: Config,
    began: Now,
    snapshot: Vec<Bytes>,
    changes: Vec<u8>,
}

struct Player {
    engine: Engine,
    decoder: Decoder,
}

impl Recording {
    /// A recording that begins as soon as the engine allows.
    pub fn new(rng: Rng) -> Recording {
        Recording {
            rng,
            player: None,
            next: None,
            due_us: 0,
            has_compared: false,
        }
    }

    /// Whether the data was compared since the last call.
    pub(crate) fn take_compared(&mut self) -> bool {
        std::mem::take(&mut self.has_compared)
    }

    /// In how many microseconds it wants a turn, if it does.
    pub fn pause_us(&self) -> Option<Micros> {
        self.next.as_ref().map(|_| STEP_US)
    }

    /// To be called in each turn, after its requests and before its effects.
    ///
    /// # Errors
    /// How the recording differs from the run.
    pub(crate) fn update(&mut self, engine: &mut Engine, now: Now) -> Result<(), String> {
        let mut changes = Vec::new();
        if engine.drain_changes(&mut changes) {
            engine.handle(now, Input::AbortCheckpoint);
            (self.player, self.next, self.due_us) = (None, None, 0);
        }
        if let Some(next) = &mut self.next {
            next.changes.extend(&changes);
        }
        let is_due = now.mono_us >= self.due_us && self.next.is_none();
        let pauses = is_due && self.player.is_some() && self.rng.chance(PAUSED);
        let begins = is_due && !pauses && engine.can_begin_checkpoint();
        if let Some(player) = &mut self.player {
            player.play(&changes, now)?;
            if begins || !changes.is_empty() && self.rng.chance(COMPARED) {
                self.has_compared |= player.compare(engine)?;
            }
        }
        if pauses {
            engine.log_changes(false);
            self.player = None;
            self.due_us = now.mono_us + self.rng.log_range(MS, SEC);
        }
        if begins {
            engine.log_changes(true);
            engine.restart_changes();
            engine.handle(now, Input::BeginCheckpoint);
            self.next = Some(NextFile {
                config: engine.config().for_data_only(),
                began: now,
                snapshot: Vec::new(),
                changes: Vec::new(),
            });
        }
        self.continue_snapshot(engine, now)
    }

    fn continue_snapshot(&mut self, engine: &mut Engine, now: Now) -> Result<(), String> {
        let Some(mut next) = self.next.take() else {
            return Ok(());
        };
        match engine.checkpoint_step(now, &mut Vec::new()) {
            Checkpoint::Part(bytes) => {
                next.snapshot.push(bytes);
                self.next = Some(next);
            }
            Checkpoint::Last(bytes) => {
                next.snapshot.push(bytes);
                let loaded = Engine::from_snapshot(&next.config, next.began, next.snapshot);
                let player = self.player.insert(Player {
                    engine: loaded
                        .map_err(|why| format!("its snapshot cannot be loaded: {why}"))?,
                    decoder: Decoder::default(),
                });
                player.play(&next.changes, now)?;
                self.has_compared |= player.compare(engine)?;
                self.due_us = now.mono_us + self.rng.log_range(100 * MS, 20 * SEC);
            }
            Checkpoint::Aborted => {}
        }
        Ok(())
    }
}

impl Player {
    fn play(&mut self, changes: &[u8], now: Now) -> Result<(), String> {
        let mut log = Reader(changes);
        while let Some(change) = self.decoder.next(&mut log).map_err(|e| e.to_string())? {
            let unix_us = change.unix_us;
            for effect in &change.effects {
                (self.engine.apply(Now { unix_us, ..now }, effect)).map_err(|why| {
                    format!("{} cannot be applied: {why}", effect.request.escape_ascii())
                })?;
            }
        }
        Ok(())
    }

    /// Returns whether it could compare: not while the server's data is not whole.
    fn compare(&self, server: &Engine) -> Result<bool, String> {
        if !server.is_between_changes() || server.is_suspended() || server.standing().loading {
            return Ok(false);
        }
        let [live, played] = [server, &self.engine].map(content_of);
        if live != played {
            let keys = difference::describe([&live, &played], ["on the node", "in the recording"]);
            return Err(format!("it differs in {keys}"));
        }
        match server.digest_as_saved() == self.engine.digest_as_saved() {
            true => Ok(true),
            false => Err("it has another digest".into()),
        }
    }
}
