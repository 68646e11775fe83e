//! Returns free memory to the system, on a thread of its own: for 100 MB that takes tens of milliseconds, for which the
//! poll loop would have to stop. That thread gives way to all others, so a [`Purger`] has another for when it cannot wait.

use crate::{allocator, cpus, sys};
use std::io;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

/// Interval between two calls, in milliseconds.
const EVERY_MS: u32 = 100;

/// mimalloc skips a purge while another runs.
static PURGING: Mutex<()> = Mutex::new(());

/// Starts the thread on these CPUs.
pub(crate) fn start(cpus: String) -> io::Result<()> {
    thread::Builder::new().name("purge".into()).spawn(move || {
        cpus::bind(&cpus);
        sys::yield_to_others();
        for round in 1..=u64::MAX {
            thread::sleep(Duration::from_millis(EVERY_MS.into()));
            if let Ok(_alone) = PURGING.try_lock() {
                allocator::purge_in_round(round, EVERY_MS);
            }
        }
    })?;
    Ok(())
}

/// Returns all free memory on request. Its thread starts with the first.
pub(crate) struct Purger {
    cpus: String,
    /// Requests to the thread, and its answers.
    thread: Option<(Sender<()>, Receiver<()>)>,
    /// Requests without an answer.
    open: usize,
}

impl Purger {
    /// A purger that works on these CPUs.
    pub(crate) fn new(cpus: String) -> Purger {
        Purger {
            cpus,
            thread: None,
            open: 0,
        }
    }

    /// Begins to return what is free now.
    pub(crate) fn request(&mut self) {
        let (requests, _) = self.thread.get_or_insert_with(|| {
            let ((requests, requested), (answer, answers)) = (mpsc::channel(), mpsc::channel());
            let cpus = self.cpus.clone();
            // Without the thread, requests fail.
            let _ = thread::Builder::new().name("purge".into()).spawn(move || {
                cpus::bind(&cpus);
                requested.iter().try_for_each(|()| {
                    let _alone = PURGING.lock().unwrap_or_else(PoisonError::into_inner);
                    allocator::purge();
                    answer.send(())
                })
            });
            (requests, answers)
        });
        match requests.send(()) {
            Ok(()) => self.open += 1,
            Err(_) => allocator::purge(),
        }
    }

    /// Whether all requests are done. Waits at most `most` for each.
    pub(crate) fn wait(&mut self, most: Duration) -> bool {
        while let Some((_, answers)) = self.thread.as_ref().filter(|_| self.open > 0) {
            if answers.recv_timeout(most) == Err(RecvTimeoutError::Timeout) {
                return false;
            }
            self.open -= 1;
        }
        true
    }
}
