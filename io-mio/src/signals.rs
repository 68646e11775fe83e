//! Signals, as bytes in a pipe that the poll loop watches.
//!
//! SIGTERM, SIGQUIT and SIGINT start an orderly shutdown; a SIGINT after any of them ends the process at once. SIGHUP
//! reloads the configuration. Rust's runtime ignores SIGPIPE. [`crate::crash`] handles fatal signals.

use crate::crash;
use mio::net::UnixStream;
use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGXFSZ};
use signal_hook::{flag, low_level};
use std::io::{self, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The signals that have arrived.
pub(crate) struct Signals {
    /// Becomes readable when a signal arrives.
    pub pipe: UnixStream,
    terminate: Arc<AtomicBool>,
    quit: Arc<AtomicBool>,
    interrupt: Arc<AtomicBool>,
    hang_up: Arc<AtomicBool>,
    /// A shutdown was requested and not cancelled.
    shutdown_requested: Arc<AtomicBool>,
}

impl Signals {
    /// Installs the signal handlers.
    pub(crate) fn install() -> io::Result<Signals> {
        let (pipe, sender) = std::os::unix::net::UnixStream::pair()?;
        pipe.set_nonblocking(true)?;
        let [terminate, quit, interrupt, hang_up, shutdown_requested] =
            [(); 5].map(|()| Arc::default());
        // These two handlers have no effect until the flag is set. After that, the second one exits.
        crash::log_on_signal(
            SIGINT,
            Arc::clone(&shutdown_requested),
            "You insist... exiting now.",
        )?;
        flag::register_conditional_shutdown(SIGINT, 1, Arc::clone(&shutdown_requested))?;
        for (signal, arrived) in [
            (SIGINT, &interrupt),
            (SIGQUIT, &quit),
            (SIGTERM, &terminate),
        ] {
            flag::register(signal, Arc::clone(&shutdown_requested))?;
            flag::register(signal, Arc::clone(arrived))?;
            low_level::pipe::register(signal, sender.try_clone()?)?;
        }
        flag::register(SIGHUP, Arc::clone(&hang_up))?;
        low_level::pipe::register(SIGHUP, sender)?;
        // With any handler, a write beyond `ulimit -f` fails as on a full disk, instead of ending the process.
        flag::register(SIGXFSZ, Arc::default())?;
        Ok(Signals {
            pipe: UnixStream::from_std(pipe),
            terminate,
            quit,
            interrupt,
            hang_up,
            shutdown_requested,
        })
    }

    /// The name of a signal that requests a shutdown, once for each time that it arrived.
    pub(crate) fn shutdown(&mut self) -> Option<&'static str> {
        let mut bytes = [0; 64];
        while matches!(self.pipe.read(&mut bytes), Ok(n) if n > 0) {}
        let signals = [
            (&self.terminate, "SIGTERM"),
            (&self.quit, "SIGQUIT"),
            (&self.interrupt, "SIGINT"),
        ];
        let mut arrived = None;
        for (flag, name) in signals {
            if flag.swap(false, Ordering::Relaxed) {
                arrived = arrived.or(Some(name));
            }
        }
        arrived
    }

    /// Whether SIGHUP arrived since the last call. To be called after [`Signals::shutdown`], which empties the pipe.
    pub(crate) fn reload(&self) -> bool {
        self.hang_up.swap(false, Ordering::Relaxed)
    }

    /// The shutdown was cancelled: the next SIGINT requests one again.
    pub(crate) fn shutdown_cancelled(&self) {
        self.shutdown_requested.store(false, Ordering::Relaxed);
    }
}
