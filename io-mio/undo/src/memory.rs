//! How much memory questions may take.
//!
//! They measure the whole process, so all that they allocate counts, and so do the other questions and what clients write
//! meanwhile. The engine says how large the process may become.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// A question may add this much to a process that is at its limit already, so that small ones are always answered.
const ALLOWANCE_BYTES: u64 = 16 << 20;

/// The allocator keeps what a question has freed for a second, so it is purged whenever the process has grown by this much.
const PURGE_BYTES: u64 = 8 << 20;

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
        let purged_bytes = Cell::new((memory.process.resident_bytes)());
        let least_limit = purged_bytes.get() + ALLOWANCE_BYTES;
        move |wanted| {
            let limit = memory.limit_bytes.load(Relaxed).max(least_limit);
            let mut bytes = (memory.process.resident_bytes)();
            if bytes.saturating_add(wanted) >= limit || bytes > purged_bytes.get() + PURGE_BYTES {
                memory.purge();
                bytes = (memory.process.resident_bytes)();
                purged_bytes.set(bytes);
            }
            limit.saturating_sub(bytes)
        }
    }

    pub(crate) fn purge(&self) {
        (self.process.purge)();
    }
}
