//! Connects Sentinel to the rest of the engine: performs its actions and passes events to it.

use alloc::boxed::Box;
use alloc::string::ToString;

use crate::client::Scope;
use crate::config::Config;
use crate::engine::Engine;
use crate::executor::delivery::Delivery;
use crate::executor::server_state::Conditions;
use crate::face::{Address, ConnId, Effect, LogLevel, Now, Status};
use crate::features::cluster::driver::ip;
use crate::features::peers::driver::links::LinkKind;
use crate::features::pubsub;
use crate::random::Random;
use crate::sentinel::{Action, Sentinel, Settings};

/// Connection numbers of Sentinel begin here.
const FIRST_CONN: u64 = 1 << 32;

/// Sentinel's settings, from the configuration.
pub(crate) fn settings(config: &Config) -> Settings {
    Settings {
        port: config.port,
        tls_port: config.tls_port,
        tls: config.tls_replication,
        password: config.requirepass.clone(),
    }
}

/// The state of a sentinel; `None` for a data server.
pub(crate) fn new(config: &Config, seed: [u8; 32], now: Now) -> Option<Box<Sentinel>> {
    let seed = Random::new(seed, "sentinel").seed();
    config
        .sentinel_mode
        .then(|| Box::new(Sentinel::new(settings(config), seed, FIRST_CONN, now)))
}

impl Engine {
    /// Passes an event to Sentinel, if this is one.
    pub(crate) fn with_sentinel(&mut self, now: Now, event: impl FnOnce(&mut Sentinel)) {
        if let Some(sentinel) = &mut self.state.sentinel {
            event(sentinel);
            self.run_sentinel_actions(now);
        }
    }

    /// Starts to watch, with the `sentinel` lines of the configuration. There is no data to load.
    pub(crate) fn start_sentinel(&mut self, now: Now) {
        let lines = core::mem::take(&mut self.state.config.sentinel);
        let started = (self.state.sentinel.as_mut()).map_or(Ok(()), |s| s.start(now, &lines));
        self.state.config.sentinel = lines;
        let state = &mut self.state;
        state.set(Conditions::LOADING, false);
        state.set(Conditions::SENTINEL, true);
        let effect = match started {
            Ok(()) => Effect::Status(Status::Ready { replica: false }),
            Err(error) => {
                state.log(LogLevel::Warning, error.to_string());
                Effect::Exit { code: 1 }
            }
        };
        state.pending.outbox.push_back(effect);
        self.run_sentinel_actions(now);
    }

    /// Runs Sentinel's timer if it is due.
    pub(crate) fn sentinel_tick(&mut self, now: Now) {
        let sentinel = self.state.sentinel.as_ref();
        if self.boot.is_none() && sentinel.is_some_and(|s| s.deadline() <= now.mono_us) {
            self.with_sentinel(now, |sentinel| sentinel.tick(now));
        }
    }

    /// A connection of Sentinel is open.
    pub(crate) fn sentinel_connected(
        &mut self,
        now: Now,
        conn: ConnId,
        peer: &Address,
        local: &Address,
    ) {
        self.with_sentinel(now, |sentinel| {
            sentinel.on_connected(now, conn, &ip(peer), &ip(local));
        });
    }

    /// Performs Sentinel's actions until there are none left. True if there were any.
    pub(crate) fn run_sentinel_actions(&mut self, now: Now) -> bool {
        let mut any = false;
        while let Some(action) = (self.state.sentinel.as_mut()).and_then(|s| s.poll_action()) {
            any = true;
            match action {
                Action::Connect { conn, host, port } => {
                    self.connect(conn, host, port, LinkKind::Sentinel)
                }
                Action::Close { conn } => self.close(conn),
                Action::Send { conn, bytes } => self.links.send(conn, bytes),
                Action::Log { level, text } => self.state.log(level, text),
                Action::Publish { channel, message } => {
                    let (channel, message) = (channel.as_bytes(), message.as_bytes());
                    let state = &mut self.state;
                    pubsub::deliver(
                        &mut Delivery!(state),
                        None,
                        now,
                        Scope::Channel,
                        channel,
                        message,
                    );
                }
                Action::Save => self.save_sentinel(),
                Action::Saved { version } => {
                    (self.state.sessions).on_state_file_saved(&mut self.state.stats, Ok(version));
                }
                Action::SaveFailed => {
                    let error = Err("ERR Failed to save config file. Check server logs.");
                    (self.state.sessions).on_state_file_saved(&mut self.state.stats, error);
                }
                Action::Program(request) => self
                    .state
                    .pending
                    .outbox
                    .push_back(Effect::Program(request)),
                Action::Exit { code } => {
                    self.state.pending.outbox.push_back(Effect::Exit { code });
                }
            }
        }
        any
    }

    /// SHUTDOWN of a sentinel: as soon as its configuration file is not being written.
    pub(crate) fn shut_down_sentinel(&mut self) {
        self.state
            .log(LogLevel::Warning, "User requested shutdown...");
        let stopping = Effect::Status(Status::Stopping);
        self.state.pending.outbox.push_back(stopping);
        self.sentinel_stops = true;
        self.stop_sentinel();
    }

    /// Exits if that was requested and the configuration file is not being written.
    pub(crate) fn stop_sentinel(&mut self) {
        if self.sentinel_stops && !self.config_driver.rewrites.in_progress() {
            self.sentinel_stops = false;
            let state = &mut self.state;
            let text = "Sentinel is now ready to exit, bye bye...";
            state.log(LogLevel::Warning, text);
            state.pending.outbox.push_back(Effect::Exit { code: 0 });
        }
    }
}
