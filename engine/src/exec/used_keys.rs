//! The keys that a transaction or script has read and written: they are locked while
//! [other clients are served in its middle](super::long::interleaving).
//!
//! Keys are kept as hashes, and without their database. That can only lock too many.

use alloc::vec::Vec;

use super::table::{Command, Handler, key};
use crate::store::Hasher;

/// With more uses of keys than this, all keys count as used: sorting them would take more than a step.
pub(super) const USES_MAX: usize = 4096;

/// How a key is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Use {
    Write,
    Read,
}

/// See the module's documentation.
#[derive(Clone, Debug, Default)]
pub(crate) struct UsedKeys {
    uses: Vec<(u64, Use)>,
    /// It may have used any key, or has done something else that others must not come between.
    all: bool,
}

impl UsedKeys {
    #[inline]
    pub fn clear(&mut self) {
        self.uses.clear();
        self.all = false;
    }

    /// The number of uses so far.
    pub fn len(&self) -> usize {
        self.uses.len()
    }

    /// Takes back the uses after the first `len`: their command has not taken effect.
    pub fn truncate(&mut self, len: usize) {
        self.uses.truncate(len);
    }

    pub fn add_all(&mut self) {
        self.all = true;
    }

    pub fn has_all(&self) -> bool {
        self.all
    }

    #[inline]
    pub(super) fn add(&mut self, hash: u64, how: Use) {
        self.all |= self.uses.len() == USES_MAX;
        if !self.all && self.uses.last() != Some(&(hash, how)) {
            self.uses.push((hash, how));
        }
    }

    /// Adds what an executed command uses. Returns the hash of its [first key](Command::first_key), if that was computed.
    pub fn add_command(
        &mut self,
        hasher: &Hasher,
        command: &Command,
        args: &[&[u8]],
    ) -> Option<u64> {
        self.all |= !names_all_it_uses(command, args);
        if self.all {
            return None;
        }
        let mut first_hash = None;
        each_use(command, args, |at, how| {
            let hash = hasher.hash(args[at]);
            if Some(at) == command.first_key() {
                first_hash = Some(hash);
            }
            self.add(hash, how);
        });
        first_hash
    }

    /// Must be called between the last addition and [`UsedKeys::use_of`].
    pub fn sort(&mut self) {
        self.uses.sort_unstable();
    }

    /// The strongest use of a key.
    pub(super) fn use_of(&self, hash: u64) -> Option<Use> {
        let first = self.uses.partition_point(|(other, _)| *other < hash);
        let (found, how) = *self.uses.get(first)?;
        (found == hash).then_some(how)
    }
}

/// Whether a command reads and changes nothing but the keys among its arguments, and its own session.
pub(super) fn names_all_it_uses(command: &Command, args: &[&[u8]]) -> bool {
    match (&command.handler, command.name) {
        (_, "sort" | "sort_ro") => !args[2..].iter().any(|word| word.contains(&b'*')),
        (Handler::Data(_), _) => command
            .keys
            .iter()
            .any(|spec| spec.flags & key::NOT_KEY == 0),
        (_, name) => matches!(name, "echo" | "ping" | "select" | "time"),
    }
}

/// Calls `emit` with the index of each key of a command, and how it is used.
#[inline]
pub(super) fn each_use(command: &Command, args: &[&[u8]], mut emit: impl FnMut(usize, Use)) {
    // (As in Redis, the keys of XREADGROUP are described as read-only.)
    let how = |flags: u16| match flags & key::RO == 0 || command.name == "xreadgroup" {
        true => Use::Write,
        false => Use::Read,
    };
    // If the arguments are contradictory there are no keys: the command will fail.
    let _ = command.each_key(args.len(), |i| args[i], |at, flags| emit(at, how(flags)));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exec::table::flag;

    #[test]
    fn no_other_write_has_only_keys_that_are_described_as_read_only() {
        let e = crate::testing::engine();
        let writes = e
            .parts
            .index
            .all()
            .iter()
            .filter(|c| c.flags & flag::WRITE != 0 && !c.keys.is_empty());
        let misleading = writes.filter(|c| c.keys.iter().all(|spec| spec.flags & key::RO != 0));
        assert_eq!(
            misleading.map(|c| c.name).collect::<Vec<_>>(),
            ["xreadgroup"]
        );
    }
}
