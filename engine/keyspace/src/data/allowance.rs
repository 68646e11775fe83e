//! What one command may still allocate under `maxmemory`.
//!
//! The gate before a command only asks whether the data fits. That is enough where a command needs about as much memory as
//! its request or its values have. Where a few words can ask for much more, the command takes that from an [`Allowance`]
//! before it changes anything, and fails with [`NO_MEMORY`] if there is too little.
//!
//! An allowance is what is left of `maxmemory`, and the [`margin`]. Commands that go on in steps at the same time share it.
//! If a write fails, and the policy can evict what it lacks, the executor does that and runs it again (`features::memory::evict`).
//!
//! Commands from our primary or from a file were accepted before, and have no limit.

use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use core::cell::Cell;

use super::context::{Data, Overdue};
use super::error::{CommandError, Outcome};
use super::keyspace::Keyspace;

/// The error of a command that exceeds its allowance.
pub const NO_MEMORY: CommandError =
    CommandError::fixed("OOM command needs more memory than 'maxmemory' leaves.");

/// Every command may take this many bytes, like any short write.
const ALWAYS_BYTES: usize = 64 << 10;

/// An element of a reply has at most about this many bytes more than in memory: its header, and the digits of a number.
pub const FRAMING_BYTES: usize = 32;

/// A value of this many bytes may be stored under any `maxmemory`, as by a request of that length.
const VALUE_BYTES_MIN: usize = 1 << 20;

/// By how many bytes commands may exceed `maxmemory`: a quarter of the process's headroom.
pub fn margin(maxmemory: u64) -> u64 {
    (maxmemory / 20).max(12 << 20)
}

fn left_to_work(maxmemory: u64, used: u64) -> u64 {
    (maxmemory.saturating_sub(used)).saturating_add(margin(maxmemory))
}

/// What allowances need to know beside the store's size.
#[derive(Default)]
pub struct MemoryUse {
    /// What else counts against `maxmemory`, as of the last request: clients' buffers, for example.
    pub other_bytes: u64,
    /// Whether the data is a primary's, whatever `maxmemory` says.
    pub is_exempt: bool,
    /// Whether keys are evicted if the data exceeds `maxmemory`.
    pub evicts: bool,
    shared: Rc<Shared>,
}

#[derive(Default)]
struct Shared {
    /// What all allowances have given.
    taken: Cell<usize>,
    /// For the last refusal: the free memory with which the command should be tried again, if it should.
    wanted: Cell<Option<usize>>,
}

impl MemoryUse {
    /// What running commands have taken beyond the margin. It counts against `maxmemory`.
    #[inline]
    pub fn counted_bytes(&self, maxmemory: u64) -> u64 {
        match self.shared.taken.get() {
            0 => 0,
            taken => (taken as u64).saturating_sub(margin(maxmemory)),
        }
    }

    /// The free memory with which a write that has just failed with [`NO_MEMORY`] should be tried again, if it should.
    pub fn take_wanted(&self) -> Option<usize> {
        self.shared.wanted.take()
    }

    /// Counts `bytes` against `maxmemory` until the result is dropped, so that eviction frees them.
    pub fn reserve(&self, bytes: usize, maxmemory: u64) -> Allowance {
        let bytes = bytes.saturating_add(margin(maxmemory) as usize);
        let mut reserved = self.allowance(usize::MAX, 0);
        reserved.add(bytes);
        reserved
    }

    #[inline]
    fn allowance(&self, limit: usize, guessed_max: usize) -> Allowance {
        Allowance {
            shared: Some(Rc::clone(&self.shared)),
            limit,
            guessed_max,
            taken: 0,
            covered: 0,
            is_exceeded: false,
            wanted: None,
        }
    }
}

/// The memory that one command may take. What it has given counts as in use until it is dropped. The default has no limit.
pub struct Allowance {
    /// `None` if there is no limit.
    shared: Option<Rc<Shared>>,
    /// For what all allowances give.
    limit: usize,
    /// At most this many bytes are evicted for a result whose size is not known yet.
    guessed_max: usize,
    taken: usize,
    /// `taken`, and the bytes that need no allowance.
    covered: usize,
    is_exceeded: bool,
    /// The `wanted` of [`Shared`] after this allowance's last refusal.
    wanted: Option<usize>,
}

impl Default for Allowance {
    #[inline]
    fn default() -> Allowance {
        Allowance {
            shared: None,
            limit: usize::MAX,
            guessed_max: 0,
            taken: 0,
            covered: usize::MAX,
            is_exceeded: false,
            wanted: None,
        }
    }
}

impl Allowance {
    /// Lets [`Allowance::grow_to`] count only what goes beyond `bytes`, such as those of the request.
    #[inline]
    #[must_use]
    pub fn beyond(mut self, bytes: usize) -> Allowance {
        self.covered = self.covered.saturating_add(bytes);
        self
    }

    /// An allowance for another part of the same command. Both together have the limit.
    #[must_use]
    pub fn part(&self) -> Allowance {
        Allowance {
            shared: self.shared.clone(),
            taken: 0,
            covered: if self.is_limited() { 0 } else { usize::MAX },
            is_exceeded: false,
            ..*self
        }
    }

    /// Lets [`Allowance::grow_to`] count from 0 again, for a result that needs memory beside what was taken so far.
    pub(crate) fn begin_next_result(&mut self) {
        if self.is_limited() {
            self.covered = 0;
        }
    }

    /// Whether the allowance has a limit.
    #[inline]
    pub fn is_limited(&self) -> bool {
        self.shared.is_some()
    }

    /// Whether the allowance has refused anything.
    #[inline]
    pub fn is_exceeded(&self) -> bool {
        self.is_exceeded
    }

    /// The error of its last refusal once more, for a command that has first freed what it had built.
    pub fn refusal(&mut self) -> CommandError {
        self.refuse(self.wanted)
    }

    /// The bytes that it can still give.
    #[inline]
    pub fn left(&self) -> usize {
        let all = self.shared.as_ref().map_or(0, |shared| shared.taken.get());
        (self.limit.saturating_sub(all)).max(ALWAYS_BYTES.saturating_sub(self.taken))
    }

    /// Takes `bytes` more bytes, which are all that the command needs as far as it knows.
    ///
    /// # Errors
    /// [`NO_MEMORY`].
    #[inline]
    pub fn take(&mut self, bytes: usize) -> Outcome {
        if bytes > self.left() {
            return Err(self.refuse(Some(self.taken.saturating_add(bytes))));
        }
        self.add(bytes);
        Ok(())
    }

    /// Takes what a result still lacks that has `bytes` bytes now, and may grow further.
    ///
    /// # Errors
    /// [`NO_MEMORY`], and after that for any further growth.
    #[inline]
    pub fn grow_to(&mut self, bytes: usize) -> Outcome {
        match bytes.saturating_sub(self.covered) {
            0 => Ok(()),
            more => self.grow_by(more),
        }
    }

    /// Like `grow_to`, for a result that grows by `bytes`.
    ///
    /// # Errors
    /// [`NO_MEMORY`].
    #[inline]
    pub fn grow_by(&mut self, bytes: usize) -> Outcome {
        if bytes > self.left() || self.is_exceeded {
            let needed = self.taken.saturating_add(bytes);
            let guess = needed.saturating_mul(2).min(self.guessed_max);
            return Err(self.refuse((guess >= needed).then_some(guess)));
        }
        self.add(bytes);
        Ok(())
    }

    #[inline]
    fn add(&mut self, bytes: usize) {
        if let Some(shared) = &self.shared {
            shared.taken.update(|all| all + bytes);
            self.taken += bytes;
            self.covered = self.covered.saturating_add(bytes);
        }
    }

    #[cold]
    fn refuse(&mut self, wanted: Option<usize>) -> CommandError {
        (self.is_exceeded, self.wanted) = (true, wanted);
        if let Some(shared) = &self.shared {
            shared.wanted.set(wanted);
        }
        NO_MEMORY
    }
}

impl Drop for Allowance {
    #[inline]
    fn drop(&mut self) {
        if let Some(shared) = &self.shared {
            shared.taken.update(|all| all - self.taken);
        }
    }
}

impl Keyspace {
    /// What [`Data::allowance_to_reply`] has at most, for a script.
    #[inline]
    pub fn left_to_work(&self, maxmemory: u64) -> usize {
        match maxmemory {
            0 => usize::MAX,
            _ => left_to_work(
                maxmemory,
                self.memory.other_bytes + self.store.bytes() as u64,
            ) as usize,
        }
    }

    /// By how many bytes `maxmemory` is exceeded, without data that is a primary's.
    #[inline]
    pub fn excess_bytes(&self, maxmemory: u64) -> usize {
        let data = match self.memory.is_exempt {
            true => 0,
            false => self.store.bytes() as u64,
        };
        match maxmemory {
            0 => 0,
            _ => (self.memory.other_bytes + data).saturating_sub(maxmemory) as usize,
        }
    }

    /// Whether indexes may be built further. They may exceed `maxmemory` by a twentieth or by one value, so that those of a
    /// full server are built again after its restart.
    pub fn has_room_for_indexes(&self, maxmemory: u64) -> bool {
        let used = self.memory.other_bytes + self.store.bytes() as u64;
        let excess = (maxmemory / 20).max(VALUE_BYTES_MIN as u64);
        maxmemory == 0 || self.memory.is_exempt || used <= maxmemory.saturating_add(excess)
    }
}

impl Data<'_> {
    /// For what the command stores. No value may be larger than `maxmemory`: it would evict all others, and then itself.
    #[inline]
    pub fn allowance_to_store(&self) -> Allowance {
        self.allowance(|maxmemory, used| {
            let left = maxmemory
                .saturating_add(margin(maxmemory))
                .saturating_sub(used);
            left.min(maxmemory.max(VALUE_BYTES_MIN as u64))
        })
    }

    /// The allowance for the command's reply, and for what it needs on the way. That has the margin even if the data exceeds
    /// `maxmemory`.
    #[inline]
    pub fn allowance_to_reply(&self) -> Allowance {
        self.allowance(left_to_work)
    }

    /// Checks that the command may store `bytes` more bytes now.
    ///
    /// # Errors
    /// [`NO_MEMORY`].
    #[inline]
    pub fn check_growth(&self, bytes: usize) -> Outcome {
        match bytes {
            ..=ALWAYS_BYTES => Ok(()),
            _ => self.allowance_to_store().take(bytes),
        }
    }

    /// Checks that there is room for a copy of a value each time that its key comes again. For writes, which have to fail before
    /// they change anything; the executor limits the replies of reads.
    ///
    /// # Errors
    /// [`NO_MEMORY`].
    pub fn check_repeated_keys(&self, keys: &[&[u8]]) -> Outcome {
        if keys.len() < 2 || self.config.maxmemory == 0 {
            return Ok(());
        }
        let (store, mut seen) = (&self.keyspace.store, BTreeSet::new());
        let repeated = keys.iter().filter(|key| !seen.insert(**key));
        let found = repeated.filter_map(|key| store.find_entry(self.db, self.key(key)));
        let bytes = found.map(|(_, entry)| entry.memory() + entry.cold_len());
        self.allowance_to_reply().take(bytes.sum())
    }

    /// `limit` gets `maxmemory` and the bytes that count against it.
    #[inline]
    fn allowance(&self, limit: impl FnOnce(u64, u64) -> u64) -> Allowance {
        let (maxmemory, memory) = (self.config.maxmemory, &self.keyspace.memory);
        if maxmemory == 0 || self.overdue == Overdue::Keep {
            return Allowance::default();
        }
        let used = memory.other_bytes + self.keyspace.store.bytes() as u64;
        memory.allowance(limit(maxmemory, used) as usize, (maxmemory / 2) as usize)
    }
}
