//! Ctrl-C as a request to stop, and waits that it ends.

use super::failure::{Failure, Result};
use crate::connection::Connection;
use crate::resp::Value;
use signal_hook::consts::SIGINT;
use signal_hook::flag;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// The longest that a wait goes on after a signal that came just before it.
pub(crate) const CHECK_PERIOD: Duration = Duration::from_millis(100);

/// Whether Ctrl-C was pressed. The default leaves the signal alone, so that it ends the program.
#[derive(Clone, Default)]
pub(crate) struct Interrupt(Option<Arc<AtomicBool>>);

impl Interrupt {
    /// Catches the signal from now on. One that comes while another is pending ends the program.
    pub(crate) fn catch() -> Result<Interrupt> {
        let pending = Arc::new(AtomicBool::new(false));
        flag::register_conditional_default(SIGINT, Arc::clone(&pending))
            .and_then(|_| flag::register(SIGINT, Arc::clone(&pending)))
            .map_err(Failure::io("Can't catch SIGINT"))?;
        Ok(Interrupt(Some(pending)))
    }

    /// Whether a signal has come that [`Interrupt::check`] has not taken.
    pub(crate) fn is_pending(&self) -> bool {
        (self.0.as_ref()).is_some_and(|pending| pending.load(Ordering::Relaxed))
    }

    /// Takes a pending signal, and fails if there was one.
    pub(crate) fn check(&self) -> Result {
        match &self.0 {
            Some(pending) if pending.swap(false, Ordering::Relaxed) => Err(Failure::Interrupted),
            _ => Ok(()),
        }
    }

    /// Sleeps, but not beyond a signal.
    pub(crate) fn sleep(&self, duration: Duration) {
        let start = Instant::now();
        while start.elapsed() < duration && !self.is_pending() {
            thread::sleep(duration.saturating_sub(start.elapsed()).min(CHECK_PERIOD));
        }
    }

    /// Waits for a reply, but not beyond a signal.
    pub(crate) fn receive(&self, connection: &mut Connection) -> Result<Value> {
        if self.0.is_none() {
            return Ok(connection.receive()?);
        }
        loop {
            self.check()?;
            if let Some(reply) = connection.receive_within(CHECK_PERIOD)? {
                return Ok(reply);
            }
        }
    }
}
