//! Writes that have to wait for their keys: while MIGRATE sends them, or a long write is prepared from them.
//!
//! MIGRATE depends on that, so commands that may write any key wait for it, too. A long write only loses its time if a
//! source changes after all.
//!
//! REPLICAOF waits for a long write of the primary: what has arrived behind that would be lost.

use reprise_keyspace::module::links::linked_keys;

use super::request::Request;
use super::server_state::{Conditions, ServerState};
use super::table::{Command, Properties, flag, key};
use crate::client::{Session, alert};

/// Whether a command must wait because it may write a locked key. `flags` are the command's, or those that its
/// script declares.
#[cold]
pub(crate) fn must_wait(
    state: &ServerState,
    session: &Session,
    command: &'static Command,
    flags: u32,
    request: &Request<'_>,
) -> bool {
    if session.long_write_at == session.commands && state.long.is_preparing() {
        // Or each of many that wait would do its first step again whenever one of them has ended.
        return true;
    }
    if !command.is(flag::EXEC) {
        let word = |i: usize| request.args[i];
        let queued = session.is(alert::MULTI);
        return !queued
            && writes_locked_key(
                state,
                Some(session.db),
                command,
                flags,
                request.args.len(),
                word,
            );
    }
    let Some(multi) = &session.multi else {
        return false;
    };
    multi.queue.iter().any(|queued| {
        let command = state.index.all()[usize::from(queued.number)];
        let word = |i: usize| queued.args[i].of(&queued.request);
        // (The transaction may contain a SELECT.)
        writes_locked_key(state, None, command, command.flags, queued.args.len(), word)
    })
}

/// Whether a blocked command that could be served must wait because of a migration.
pub(super) fn must_keep_waiting(
    state: &mut ServerState,
    db: usize,
    command: &'static Command,
    args: &[&[u8]],
) -> bool {
    let word = |i: usize| args[i];
    let holds = state.is(Conditions::MIGRATING)
        && writes_locked_key(state, Some(db), command, command.flags, args.len(), word);
    if holds {
        state.suspended.transfers.note_skipped_client();
        state.pauses.skipped_client |= state.long.is_preparing();
    }
    holds
}

fn writes_locked_key<'a>(
    state: &ServerState,
    db: Option<usize>,
    command: &'static Command,
    flags: u32,
    words: usize,
    word: impl Fn(usize) -> &'a [u8],
) -> bool {
    if command.has(Properties::CHANGES_PRIMARY) {
        return state.long.holds_stream();
    }
    if flags & (flag::WRITE | flag::MAY_REPLICATE) == 0 {
        return false;
    }
    let may_write_any_key = command.is(flag::SCRIPT) && !command.is(flag::READONLY)
        || command.has(Properties::WRITES_DATABASE);
    if may_write_any_key && state.is(Conditions::MIGRATING) {
        return true;
    }
    let store = &state.keyspace.store;
    let link_dbs = match db {
        _ if !state.is(Conditions::MIGRATING) => 0..0,
        Some(db) => db..db + 1,
        None => 0..store.databases().len(),
    };
    let is_linked_to_locked = |key: &[u8]| {
        link_dbs.clone().any(|db| {
            let linked = linked_keys(store, &state.config, db, key);
            (linked.iter()).any(|key| state.suspended.transfers.is_locked(Some(db), key))
        })
    };
    let db = db.filter(|_| !command.has_key(key::OTHER_DB));
    let mut found = false;
    // If the arguments are contradictory there are no keys: the command will fail.
    let _ = command.each_key(words, &word, |i, _| {
        found |= state.suspended.transfers.is_locked(db, word(i))
            || state.long.is_locked(db, word(i))
            || is_linked_to_locked(word(i))
    });
    found
}
