//! Returns free memory to the system, on a thread of its own: for 100 MB that takes tens of milliseconds, for which the
//! poll loop would have to stop.

use crate::{allocator, cpus, sys};
use std::io;
use std::thread;
use std::time::Duration;

/// Interval between two calls, in milliseconds.
const EVERY_MS: u32 = 100;

/// Starts the thread on these CPUs.
pub fn start(cpus: String) -> io::Result<()> {
    thread::Builder::new().name("purge".into()).spawn(move || {
        cpus::bind(&cpus);
        sys::yield_to_others();
        for round in 1.. {
            thread::sleep(Duration::from_millis(EVERY_MS.into()));
            allocator::purge_in_round(round, EVERY_MS);
        }
    })?;
    Ok(())
}
