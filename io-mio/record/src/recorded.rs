//! An engine whose calls can be recorded. It lends the engine out only for reading, so no call that changes it is missed.

use crate::calls::{self, CallWriter};
use crate::file::Noted;
use crate::passwords::Lookout;
use crate::recorder::Recorder;
use crate::space::Directory;
use reprise_engine::config::Config;
use reprise_engine::rdb::Decompressed;
use reprise_engine::{
    Checkpoint, ConnId, DefragReport, Effect, Engine, Input, LogLevel, Now, Precision, Report, Turn,
};
use std::ops::Deref;
use std::path::Path;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;

/// An engine, and the calls of it that are not in a file yet. Each call is noted before it is made, in case it crashes.
pub(crate) struct Tapped {
    /// Only for what changes nothing that the engine does; else see the methods.
    pub engine: Engine,
    pub calls: Option<CallWriter>,
    /// What commands draw their random numbers from once the calls have ended. No file has it.
    secret_seed: [u8; 32],
}

impl Tapped {
    #[inline]
    fn call(&mut self, note: impl FnOnce(&mut CallWriter)) -> &mut Engine {
        if let Some(calls) = &mut self.calls {
            note(calls);
        }
        &mut self.engine
    }

    pub(crate) fn handle(&mut self, now: Now, input: Input) {
        (self.call(|calls| calls.handle(now, &input))).handle(now, input);
    }

    /// No more calls are noted. The recorded seed must not tell the passwords that are generated afterwards.
    pub(crate) fn end_calls(&mut self) {
        if self.calls.take().is_some() {
            self.engine.reseed_commands(self.secret_seed);
        }
    }

    pub(crate) fn checkpoint_step(&mut self, now: Now, starts: &mut Vec<usize>) -> Checkpoint {
        (self.call(|calls| calls.checkpoint_step(now))).checkpoint_step(now, starts)
    }
}

/// An engine that is recorded as its directives `record…` say. Its methods are those of [`Engine`].
pub struct Recorded {
    tapped: Tapped,
    recorder: Recorder,
}

impl Deref for Recorded {
    type Target = Engine;

    #[inline]
    fn deref(&self) -> &Engine {
        &self.tapped.engine
    }
}

impl Recorded {
    /// Creates the engine, and begins to record if the configuration says so. The thread that writes the files, whenever it
    /// is started, first calls `bind_thread` with `bio_cpulist`.
    ///
    /// # Errors
    /// The recording's directory cannot be used.
    pub fn new(
        config: Config,
        seed: [u8; 32],
        now: Now,
        bind_thread: fn(&str),
    ) -> Result<Recorded, String> {
        let [seed, secret_seed] = Engine::split_seed(seed);
        let (recorder, calls) = Recorder::at_start(&config, seed, now, bind_thread)?;
        let has_log = calls.is_some() && !config.sentinel_mode;
        let mut engine = Engine::new(config, seed, now);
        engine.log_changes(has_log);
        let mut tapped = Tapped {
            engine,
            calls,
            secret_seed,
        };
        tapped.handle(now, Input::Report(Report::AllowsAuthorTags));
        Ok(Recorded { tapped, recorder })
    }

    /// Applies the directives `record…` after one has changed.
    ///
    /// # Errors
    /// The recording's directory cannot be used.
    pub fn configure_recording(&mut self) -> Result<(), String> {
        self.recorder.configure(&mut self.tapped)
    }

    /// Passes on what was recorded, and begins and ends files. To be called in each turn, after its requests and before
    /// its effects. Returns lines for the log.
    #[inline]
    #[must_use]
    pub fn record(&mut self, now: Now) -> Vec<(LogLevel, String)> {
        self.recorder.update(&mut self.tapped, now)
    }

    /// When [`Recorded::record`] has something to do, in monotonic microseconds.
    pub fn recording_deadline(&self) -> Option<u64> {
        self.recorder.deadline(&self.tapped)
    }

    /// The recording's directory, if recording is on.
    pub fn recording_dir(&self) -> Option<Directory> {
        self.recorder.directory().filter(|_| self.config().record)
    }

    /// Passes on all that was recorded so far, for a thread that is going to [read it](crate::past).
    pub fn flush_recording(&mut self) -> Written {
        let (confirm, confirmed) = mpsc::channel();
        self.recorder.confirm(&mut self.tapped, confirm);
        Written(confirmed)
    }

    /// Before the process ends, also in a crash: waits a few seconds at most until all is in the file. Returns its path.
    pub fn end_recording(&mut self) -> Option<Box<Path>> {
        self.recorder.finish(&mut self.tapped)
    }

    /// Ends the recording of inputs if the next one may have a password.
    #[inline]
    fn look_for_password(&mut self, finds: impl FnOnce(&mut Lookout) -> bool) {
        if (self.tapped.calls.as_mut()).is_some_and(|calls| finds(&mut calls.lookout)) {
            self.recorder.end_inputs(&mut self.tapped);
        }
    }

    /// See [`Engine::handle`].
    pub fn handle(&mut self, now: Now, input: Input) {
        self.recorder.now = now;
        self.look_for_password(|lookout| lookout.finds_in_input(&input));
        self.tapped.handle(now, input);
    }

    /// Handles an [`Input::Report`], for callers without a clock: the engine does not read a report's time.
    #[inline]
    pub fn report(&mut self, report: Report) {
        self.tapped.handle(self.recorder.now, Input::Report(report));
    }

    /// See [`Engine::receive`].
    pub fn receive<'a>(&'a mut self, reads: &'a [(ConnId, &'a [u8])]) -> RecordedTurn<'a> {
        self.recorder.before_turn(&mut self.tapped);
        self.look_for_password(|lookout| {
            (reads.iter()).any(|(conn, bytes)| lookout.finds_in_read(*conn, bytes))
        });
        let Tapped { engine, calls, .. } = &mut self.tapped;
        if let Some(calls) = calls {
            calls.receive(reads);
        }
        RecordedTurn {
            turn: engine.receive(reads),
            calls: calls.as_mut(),
        }
    }

    /// See [`Engine::poll_effect`].
    #[inline]
    pub fn poll_effect(&mut self) -> Option<Effect> {
        let effect = (self.tapped.call(|calls| calls.tag(calls::POLL_EFFECT))).poll_effect()?;
        if let Some(calls) = &mut self.tapped.calls {
            calls.lookout.on_effect(&effect);
        }
        match &effect {
            Effect::Log { level, text } if *level >= LogLevel::Notice => {
                self.recorder.note(Noted::Log(*level, text.clone()));
            }
            Effect::Role(role) => self.recorder.note(Noted::Role(*role)),
            _ => {}
        }
        Some(effect)
    }

    /// See [`Engine::poll_output`].
    #[inline]
    #[must_use]
    pub fn poll_output(&mut self) -> Option<ConnId> {
        (self.tapped.call(|calls| calls.tag(calls::POLL_OUTPUT))).poll_output()
    }

    /// See [`Engine::sent`].
    #[inline]
    pub fn sent(&mut self, conn: ConnId, len: usize) {
        let Tapped { engine, calls, .. } = &mut self.tapped;
        if let Some(calls) = calls {
            calls.sent(engine, conn, len);
        }
        engine.sent(conn, len);
    }

    /// See [`Engine::defragment`]. It changes only addresses, so it is not recorded.
    pub fn defragment(
        &mut self,
        blocks: usize,
        is_sparse: &dyn Fn(*const u8) -> bool,
        report: &mut DefragReport,
    ) -> bool {
        self.tapped.engine.defragment(blocks, is_sparse, report)
    }

    /// See [`Engine::offer_decompressed`]. It changes only speed, so it is not recorded.
    pub fn offer_decompressed(&mut self, decompressed: Decompressed) {
        self.tapped.engine.offer_decompressed(decompressed);
    }
}

/// Tells when the files have what [`Recorded::flush_recording`] has passed on.
pub struct Written(Receiver<()>);

impl Written {
    /// True when they have those changes and the snapshot that they build on, or when recording has stopped. False if the time
    /// is over first; it may be called again then.
    pub fn wait(&self, timeout: Duration) -> bool {
        self.0.recv_timeout(timeout) != Err(RecvTimeoutError::Timeout)
    }
}

/// A [`Turn`] of a [`Recorded`] engine.
pub struct RecordedTurn<'a> {
    turn: Turn<'a>,
    calls: Option<&'a mut CallWriter>,
}

impl RecordedTurn<'_> {
    /// See [`Turn::steps`]. They are recorded as single ones.
    #[inline]
    pub fn steps(&mut self, mut clock: impl FnMut(Precision) -> Now) -> bool {
        match &mut self.calls {
            None => self.turn.steps(&mut clock),
            Some(calls) => self.turn.steps(&mut |precision| {
                let now = clock(precision);
                calls.step(now);
                now
            }),
        }
    }

    /// See [`Turn::engine`].
    #[inline]
    pub fn engine(&self) -> &Engine {
        self.turn.engine()
    }

    /// See [`Turn::stall`].
    pub fn stall(&mut self) -> Option<u64> {
        if let Some(calls) = &mut self.calls {
            calls.tag(calls::STALL);
        }
        self.turn.stall()
    }
}

impl Drop for RecordedTurn<'_> {
    fn drop(&mut self) {
        if let Some(calls) = &mut self.calls {
            calls.tag(calls::END_TURN);
        }
    }
}
