//! How much memory one command may reserve.
//!
//! `maxmemory` is checked before a command, which is enough for those whose request is about as large as their data. A
//! few words can ask for a sketch of gigabytes, though. That would evict all other keys, and then itself.

use reprise_base::config::MaxmemoryPolicy;
use reprise_keyspace::data::context::Data;

use crate::command::was_accepted;

/// So much may exceed `maxmemory`, as with any other write.
const ALWAYS_BYTES: usize = 64 << 10;

/// Why a sketch is not created, or does not grow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// It would exceed a limit that all servers have.
    Limit,
    /// It would exceed `maxmemory`. A replica would not refuse it.
    Memory,
}

/// The bytes that are left.
pub(crate) struct Room(usize);

impl Room {
    pub fn unlimited() -> Room {
        Room(usize::MAX)
    }

    #[inline]
    pub fn of(d: &Data<'_>) -> Room {
        if d.config.maxmemory == 0 || was_accepted(d) {
            return Room::unlimited();
        }
        let kept = match d.config.maxmemory_policy {
            MaxmemoryPolicy::NoEviction => d.keyspace.store.bytes(),
            _ => 0,
        };
        let free = (d.config.maxmemory as usize).saturating_sub(kept);
        Room(free.max(ALWAYS_BYTES))
    }

    pub fn take(&mut self, bytes: usize) -> Result<(), Refusal> {
        self.0 = self.0.checked_sub(bytes).ok_or(Refusal::Memory)?;
        Ok(())
    }
}
