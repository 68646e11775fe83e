//! Writes the keys of some slots as commands while they change: what a migration sends to its target.
//!
//! The keys are walked in the order of their hashes, and each is written as it is at that moment. From then on the
//! journal's commands on it are passed on; earlier ones are not, since its value has their effect. So no snapshot of the
//! whole store is needed, and any number of copies can run beside a `BGSAVE`.
//!
//! A command that also uses other keys cannot be passed on. The keys that it has changed are *stale*: they are
//! written anew after the walk.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;

use super::dump;
use super::rebuild::{JobValue, write_blessing, write_pexpireat, write_select};
use crate::config::DataConfig;
use crate::resp::write_command;
use crate::store::{EntryRef, Object, SLOT_SHIFT, Store, ValueRef};
use crate::value::number::ItoaBuffer;
use crate::value::slot::{SLOTS, slot_of};
use crate::value::slot_set::SlotSet;

/// A value with more memory than this is written in many commands, so that neither side is busy for long.
const LARGE_BYTES: usize = 32 << 10;

/// A step in a large value that only looks for something counts as this many bytes.
const SEARCH_BYTES: usize = 2 << 10;

enum Piece {
    Commands(Vec<u8>),
    /// A large value as it was, with its key and expiry.
    Value(JobValue, Vec<u8>, Option<u64>),
}

/// The state of writing the keys of some slots as commands, while they change.
pub struct SlotCopy {
    slots: SlotSet,
    /// The database and position of the first key that has not been written.
    next: (usize, u64),
    queue: Queue,
    /// Keys to be written anew.
    stale: BTreeSet<(usize, Vec<u8>)>,
    /// How often large values were written anew.
    pub large_repeats: u32,
}

/// What was written and not taken yet.
#[derive(Default)]
struct Queue {
    pieces: VecDeque<Piece>,
    /// The length of the commands among them.
    bytes: usize,
    /// The database that is selected at the end.
    db: Option<usize>,
}

impl Queue {
    fn write(&mut self, db: usize, write: impl FnOnce(&mut Vec<u8>)) {
        if !matches!(self.pieces.back(), Some(Piece::Commands(out)) if out.len() < LARGE_BYTES) {
            self.pieces.push_back(Piece::Commands(Vec::new()));
        }
        if let Some(Piece::Commands(out)) = self.pieces.back_mut() {
            let before = out.len();
            if self.db.replace(db) != Some(db) {
                write_select(out, db);
            }
            write(out);
            self.bytes += out.len() - before;
        }
    }

    /// Writes a key that the target does not have.
    fn write_key(&mut self, db: usize, entry: EntryRef<'_>, config: &DataConfig) {
        let (key, deadline) = (entry.key(), entry.deadline());
        let at = ItoaBuffer::new(deadline.unwrap_or(0) as i64);
        let set = |out: &mut Vec<u8>, value: &[u8]| {
            let words: [&[u8]; 5] = [b"SET", key, value, b"PXAT", &at];
            write_command(out, &words[..if deadline.is_some() { 5 } else { 3 }]);
        };
        entry.read(|value| match value {
            ValueRef::Inline(bytes) => self.write(db, |out| set(out, bytes)),
            ValueRef::Int(n) => self.write(db, |out| set(out, &ItoaBuffer::new(n))),
            ValueRef::Object(object) if object.content_bytes() > LARGE_BYTES => {
                self.write(db, |_| {});
                let value = Piece::Value(JobValue::of(key, object), key.to_vec(), deadline);
                self.pieces.push_back(value);
            }
            ValueRef::Object(Object::Str(bytes)) => self.write(db, |out| set(out, bytes)),
            ValueRef::Object(_) => {
                let payload = dump::payload(entry, config);
                self.write(db, |out| {
                    write_command(out, &[b"RESTORE", key, &at, &payload, b"ABSTTL"]);
                });
            }
        });
        if entry.is_blessed() {
            self.write(db, |out| write_blessing(out, key, true));
        }
    }
}

impl SlotCopy {
    /// A copy of these slots that has not begun.
    pub fn new(slots: SlotSet) -> SlotCopy {
        SlotCopy {
            slots,
            next: (0, 0),
            queue: Queue::default(),
            stale: BTreeSet::new(),
            large_repeats: 0,
        }
    }

    /// Whether the walk has passed a key.
    fn has_written(&self, store: &Store, db: usize, key: &[u8]) -> bool {
        self.slots.contains(slot_of(key))
            && (db < self.next.0 || (db, store.hasher().hash(key)) < self.next)
    }

    /// Passes on a command of the journal that uses only these keys, in one database. False if the target could not repeat
    /// it: then call [`SlotCopy::on_change`] for those that it has changed.
    pub fn pass_on(&mut self, store: &Store, db: usize, command: &[u8], keys: &[&[u8]]) -> bool {
        let is_current = |key: &&[u8]| {
            self.has_written(store, db, key)
                && (self.stale.is_empty() || !self.stale.contains(&(db, key.to_vec())))
        };
        let passes = !keys.is_empty() && keys.iter().all(is_current);
        if passes {
            self.queue.write(db, |out| out.extend_from_slice(command));
        }
        passes
    }

    /// A key has changed in a way that the target cannot repeat.
    pub fn on_change(&mut self, store: &Store, db: usize, key: &[u8]) {
        if self.has_written(store, db, key) {
            self.stale.insert((db, key.to_vec()));
        }
    }

    /// Writes the stale keys anew: all at once, or commands on two of them would make the first stale again.
    fn write_stale(&mut self, store: &Store, config: &DataConfig) {
        for (db, key) in core::mem::take(&mut self.stale) {
            (self.queue).write(db, |out| write_command(out, &[b"UNLINK", &key]));
            if let Some(place) = store.find(db, store.hasher().key(&key)) {
                self.queue.write_key(db, store.entry(db, place), config);
            }
        }
        let is_large = |piece: &Piece| matches!(piece, Piece::Value(..));
        self.large_repeats += u32::from(self.queue.pieces.iter().any(is_large));
    }

    /// The length of the commands that wait to be taken, without large values.
    pub fn waiting_bytes(&self) -> usize {
        self.queue.bytes
    }

    /// Whether the commands taken so far give the slots as they are.
    pub fn is_complete(&self, store: &Store) -> bool {
        self.next.0 == store.databases().len()
            && self.queue.pieces.is_empty()
            && self.stale.is_empty()
    }

    /// Takes the next commands: about `bytes` bytes, or fewer if that is as much work or makes the copy complete. All
    /// commands up to the journal's end must have been handled.
    pub fn take(&mut self, store: &mut Store, config: &DataConfig, bytes: usize) -> Vec<u8> {
        let (mut out, mut searches) = (Vec::new(), 0);
        while out.len() + searches * SEARCH_BYTES < bytes && !self.is_complete(store) {
            let before = out.len();
            match self.queue.pieces.pop_front() {
                Some(Piece::Commands(commands)) => {
                    self.queue.bytes -= commands.len();
                    out.extend_from_slice(&commands);
                }
                Some(Piece::Value(mut value, key, deadline)) => match value.step(&mut out, &key) {
                    true => {
                        write_pexpireat(&mut out, &key, deadline);
                        value.discard(store);
                    }
                    false => {
                        searches += usize::from(out.len() == before);
                        (self.queue.pieces).push_front(Piece::Value(value, key, deadline));
                    }
                },
                None if self.next.0 < store.databases().len() => self.walk(store, config),
                None => self.write_stale(store, config),
            }
        }
        out
    }

    /// Writes the keys of the next bucket.
    fn walk(&mut self, store: &Store, config: &DataConfig) {
        let (db, position) = self.next;
        let has_keys = |slot: &u16| self.slots.contains(*slot) && store.slot_size_in(db, *slot) > 0;
        let slot = ((position >> SLOT_SHIFT) as u16..SLOTS).find(has_keys);
        let next = slot.and_then(|slot| {
            let position = position.max(u64::from(slot) << SLOT_SHIFT);
            let hash_of = |key: &[u8]| store.hasher().hash(key);
            (store.database(db).table()).walk_once(position, hash_of, |_, entry| {
                if self.slots.contains(slot_of(entry.key())) {
                    self.queue.write_key(db, entry, config);
                }
            })
        });
        self.next = next.map_or((db + 1, 0), |position| (db, position));
    }

    /// Ends the copy. Values that only it still holds are freed in steps.
    pub fn abandon(&mut self, store: &mut Store) {
        for piece in self.queue.pieces.drain(..) {
            if let Piece::Value(value, ..) = piece {
                value.discard(store);
            }
        }
    }
}
