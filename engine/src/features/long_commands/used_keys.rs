//! Which keys a command adds to the [`UsedKeys`] of its transaction or script.

use super::state::used_keys::UsedKeys;
use crate::executor::state::key_locks::Use;
use crate::executor::table::{Command, Handler, flag, key};
use crate::store::Hasher;

/// Adds what an executed command uses. Returns the hash of its [first key](Command::first_key), if that was computed.
pub(crate) fn add_command(
    used: &mut UsedKeys,
    hasher: &Hasher,
    command: &Command,
    args: &[&[u8]],
) -> Option<u64> {
    if !names_all_it_uses(command, args) {
        used.add_all();
    }
    if used.has_all() {
        return None;
    }
    if command.has_one_key()
        && let Some(key) = command.first_key().and_then(|at| args.get(at))
    {
        let hash = hasher.hash(key);
        used.add(hash, use_of(command.keys[0].flags));
        return Some(hash);
    }
    let mut first_hash = None;
    each_use(command, args, |at, how| {
        let hash = hasher.hash(args[at]);
        if Some(at) == command.first_key() {
            first_hash = Some(hash);
        }
        used.add(hash, how);
    });
    first_hash
}

/// Whether a command reads and changes nothing but the keys among its arguments, and its own session.
pub(crate) fn names_all_it_uses(command: &Command, args: &[&[u8]]) -> bool {
    match command.handler {
        _ if command.reads_unnamed_keys() => !args[2..].iter().any(|word| word.contains(&b'*')),
        Handler::Data(_) => command
            .keys
            .iter()
            .any(|spec| spec.flags & key::NOT_KEY == 0),
        _ => command.is(flag::NO_STATE),
    }
}

/// Calls `emit` with the index of each key of a command, and how it is used.
#[inline]
pub(crate) fn each_use(command: &Command, args: &[&[u8]], mut emit: impl FnMut(usize, Use)) {
    // If the arguments are contradictory there are no keys: the command will fail.
    let _ = command.each_key(args.len(), |i| args[i], |at, flags| emit(at, use_of(flags)));
}

/// How a key with these flags is used.
fn use_of(flags: u16) -> Use {
    match flags & key::RO == 0 || flags & key::CONSUMED != 0 {
        true => Use::Write,
        false => Use::Read,
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;
    use crate::executor::table::flag;

    #[test]
    fn no_other_write_has_only_keys_that_are_described_as_read_only() {
        let e = crate::testing::engine();
        let writes = e
            .state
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
