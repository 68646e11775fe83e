//! How much memory questions may take.
//!
//! They measure the whole process, so all that they allocate counts, and so do the other questions and what clients write
//! meanwhile. The engine says how large the process may become.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// A question may add this much to a process that is at its limit already, so that small ones are always answered.
const ALLOWANCE_BYTES: u64 = 16 << 20;

/// What only the runtime can do.
pub struct Process {
    /// Measures its resident memory.
    pub resident_bytes: Box<dyn Fn() -> u64 + Send + Sync>,
    /// Returns the calling thread's free memory to the system.
    pub purge: fn(),
}

/// Shared by the engine's thread and those that answer.
pub(crate) struct Memory {
    process: Process,
    limit_bytes: AtomicU64,
}

impl Memory {
    pub(crate) fn new(process: Process) -> Memory {
        let limit_bytes = u64::MAX.into();
        Memory {
            process,
            limit_bytes,
        }
    }

    pub(crate) fn set_limit(&self, bytes: u64) {
        self.limit_bytes.store(bytes, Relaxed);
    }

    /// The meter of a question that begins now: see [`Past::limit_memory`](reprise_record::past::Past::limit_memory).
    pub(crate) fn meter(self: &Arc<Memory>) -> impl Fn(u64) -> u64 + use<> {
        let memory = Arc::clone(self);
        let least_limit = (memory.process.resident_bytes)() + ALLOWANCE_BYTES;
        move |wanted| {
            let limit = memory.limit_bytes.load(Relaxed).max(least_limit);
            let spare = || limit.saturating_sub((memory.process.resident_bytes)());
            match spare() {
                bytes if bytes > wanted => bytes,
                _ => {
                    memory.purge();
                    spare()
                }
            }
        }
    }

    pub(crate) fn purge(&self) {
        (self.process.purge)();
    }
}
