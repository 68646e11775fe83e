//! Lets readers pass while a long request is written to the append-only file, which can take a second.
//!
//! Usually each reply waits for all that is in the journal, which costs nothing. From a long request on, the keys that change
//! are noted. A read of other keys shows only what was in the journal before that request, and waits for no more.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;

use crate::client::Session;
use crate::data::keyspace::{Keyspace, NoticeReader};
use crate::executor::server_state::{Conditions, ServerState};
use crate::executor::state::key_locks::Use;
use crate::executor::table::{Command, flag, key};
use crate::features::long_commands::used_keys::{each_use, names_all_it_uses};
use crate::store::{Notice, Store};
use reprise_keyspace::module::links::linked_keys;

/// A request of this size is long. It takes some milliseconds to write.
const LONG_BYTES: usize = 4 << 20;

/// If more keys change, all count as changed.
const KEYS_MAX: usize = 1 << 16;

/// Under any of these conditions the store may be ahead of the journal, or replies wait for more than the file.
const OBSTACLES: Conditions = (Conditions::SCRIPT)
    .union(Conditions::REPLICA)
    .union(Conditions::ACKNOWLEDGED);

/// The keys that have changed since an offset of the journal.
struct ChangedKeys {
    since: u64,
    /// `None` stands for all keys.
    hashes: Option<BTreeSet<u64>>,
}

impl NoticeReader for ChangedKeys {
    fn read(&mut self, notice: Notice<'_>, store: &Store) {
        match (&mut self.hashes, notice) {
            (Some(hashes), Notice::KeyWritten { key, .. } | Notice::KeyRemoved { key, .. })
                if hashes.len() < KEYS_MAX =>
            {
                hashes.insert(store.hasher().hash(key));
            }
            _ => self.hashes = None,
        }
    }
}

/// To be called before a large request is executed, with its size.
#[cold]
pub(crate) fn before_request(state: &mut ServerState, bytes: usize) {
    let is_wanted =
        bytes >= LONG_BYTES && state.is(Conditions::APPEND_ONLY) && !state.is(OBSTACLES);
    let keyspace = &mut state.keyspace;
    if is_wanted && keyspace.reader::<ChangedKeys>().is_none() {
        let since = keyspace.journal.data_end();
        keyspace.add_reader(Box::new(ChangedKeys {
            since,
            hashes: None,
        }));
        // (A reader's first notice is about all keys.)
        if let Some(changed) = keyspace.reader_mut::<ChangedKeys>() {
            changed.hashes = Some(BTreeSet::new());
        }
    }
}

/// Stops noting keys when the file, which has the journal up to `written`, has caught up.
#[inline]
pub(crate) fn after_write(keyspace: &mut Keyspace, written: u64) {
    if keyspace.reader::<ChangedKeys>().is_some() && written >= keyspace.journal.data_end() {
        keyspace.remove_reader::<ChangedKeys>();
    }
}

/// Up to which offset the reply to a command that has just run shows the journal, if that is not its end.
#[inline(always)]
pub(crate) fn shown_offset(
    state: &ServerState,
    db: usize,
    command: &Command,
    args: &[&[u8]],
) -> Option<u64> {
    let changed = state.keyspace.reader::<ChangedKeys>()?;
    shows_no_change(state, changed, db, (command, args)).then_some(changed.since)
}

#[cold]
fn shows_no_change(
    state: &ServerState,
    changed: &ChangedKeys,
    db: usize,
    (command, args): (&Command, &[&[u8]]),
) -> bool {
    let Some(hashes) = changed.hashes.as_ref().filter(|_| !state.is(OBSTACLES)) else {
        return false;
    };
    if command.is(flag::ALLOW_SUSPENDED) {
        return true;
    }
    let store = &state.keyspace.store;
    let mut is_unchanged = command.flags & flag::READONLY != 0
        && !command.has_key(key::OTHER_DB)
        && names_all_it_uses(command, args);
    each_use(command, args, |at, how| {
        // A read of a key with links may show keys that it does not name.
        is_unchanged = is_unchanged
            && how == Use::Read
            && !hashes.contains(&store.hasher().hash(args[at]))
            && linked_keys(store, &state.config, db, args[at]).is_empty();
    });
    is_unchanged
}

/// Holds a reply that begins at `start` until the file has the journal up to its [`shown_offset`].
#[cold]
pub(crate) fn hold(state: &mut ServerState, session: &mut Session, start: u64, offset: u64) {
    if offset > state.persistence.durable_offset() {
        session.out.hold(start, offset);
        state.sessions.clients.hold_ahead(session.conn, offset);
    }
}
