//! Serves other clients in the middle of a transaction or script, while one of its commands goes on in steps.
//!
//! This is for the reads of scripts, and for writes of requests that [`inner`](super::inner) cannot execute anew. They
//! stay atomic by two-phase locking: what they have written cannot be used, and what they have read cannot be written. So
//! each command that passes could have come before them, and that is its place in the journal.
//!
//! Everything else waits, as for any [suspended](crate::executor::state::suspended) request: other transactions, scripts and long
//! commands, blocked clients, eviction and expiry in the background.

use alloc::boxed::Box;
use alloc::vec::Vec;
use reprise_keyspace::module::links::linked_keys;

use super::state::used_keys::{USES_MAX, UsedKeys};
use super::state::{Begun, Call, Interleaving, LongCommands, PartOf};
use super::used_keys::{add_command, each_use, names_all_it_uses};
use crate::client::{Blocked, Holder, Session, alert};
use crate::config::Config;
use crate::data::keyspace::Keyspace;
use crate::executor::exec_conditions;
use crate::executor::locks::Locking;
use crate::executor::server_state::Conditions;
use crate::executor::state::key_locks::{KeyLocks, Use};
use crate::executor::state::sessions::Sessions;
use crate::executor::state::suspended::Suspended;
use crate::executor::state::view::view;
use crate::executor::table::{Command, Handler, Index, Properties, flag, key};
use crate::face::{ConnId, Now};
use crate::features::memory::evict::MemoryUse;
use crate::features::memory::state::eviction::Pool;
use crate::features::scripting::state::Scripts;
use crate::store::Key;

view! {
    /// What it takes to suspend a transaction or script for a long write, and to resume it.
    pub(crate) struct Interleaver {
        reads { config: Config, index: Index }
        writes {
            conditions: Conditions,
            keyspace: Keyspace,
            locks: KeyLocks,
            long: LongCommands,
            sessions: Sessions,
            suspended: Suspended,
        }
    }
}

view! {
    /// What decides whether a command may run meanwhile.
    pub(crate) struct InterleavingGate {
        reads {
            conditions: Conditions,
            config: Config,
            keyspace: Keyspace,
            locks: KeyLocks,
            pool: Pool,
            scripts: Scripts,
            sessions: Sessions,
        }
    }
}

/// Begins the steps of a command of the suspended transaction or script, which executes a write again when it is prepared.
pub(crate) fn begin(cx: &mut Interleaver<'_>, now: Now, caller: ConnId, begun: Begun) {
    let keys = keys_to_lock(cx, &begun);
    let uses = keys.uses().filter(|_| !keys.has_all());
    cx.locks.lock(Holder::Interleaving, None, uses);
    cx.suspended.interleaving = Some(Interleaving {
        locks_all: keys.has_all(),
        since_us: now.mono_us,
    });
    cx.conditions.set(Conditions::SCRIPT, true);
    cx.keyspace.effects.suspend();
    if let Some(session) = cx.sessions.clients.get_mut(caller) {
        session.blocked = Some(Box::new(Blocked::Script));
        session.is_held_up = true;
    }
    let call = Call::new(caller, begun.request, &begun.work, PartOf::Suspended);
    cx.long.queue.push_front((call, begun.work));
}

/// Lets the transaction or script go on: the steps of its command are over.
pub(super) fn end(cx: &mut Interleaver<'_>, now: Now, call: &Call) {
    let Some(interleaving) = cx.suspended.interleaving.take() else {
        return;
    };
    cx.keyspace.effects.resume();
    if let Some(script) = &mut cx.suspended.script {
        script.has_waited(
            now.mono_us.saturating_sub(interleaving.since_us),
            call.micros,
        );
    } else if let Some(session) = cx.sessions.clients.get_mut(call.conn) {
        session.blocked = None;
    }
    Locking!(cx).release(Holder::Interleaving);
}

fn keys_to_lock(cx: &Interleaver<'_>, begun: &Begun) -> UsedKeys {
    let (suspended, keyspace) = (&*cx.suspended, &*cx.keyspace);
    let (mut keys, hasher) = (suspended.used_by_scripts.clone(), keyspace.store.hasher());
    // Others may not write the keys that the request is yet to use, since its commands see the time at which it began. They may
    // read them, unless a client may have been told of the request's changes so far, and so expects the remaining ones.
    let is_heard = !cx.config.notify_keyspace_events.is_empty()
        && !cx.sessions.channels.nobody_listens()
        || keyspace.watches.tracking.is_on();
    let reserve = |keys: &mut UsedKeys, number: usize, args: &[&[u8]]| {
        each_use(cx.index.all()[number], args, |at, how| {
            keys.add(
                hasher.hash(args[at]),
                if is_heard { how } else { Use::Read },
            );
        });
    };
    let words = begun.request.words();
    reserve(&mut keys, begun.request.number, &words);
    if !names_all_it_uses(cx.index.all()[begun.request.number], &words) {
        keys.add_all();
    }
    if let Some(script) = &suspended.script
        && let Some(number) = script.number
    {
        let words: Vec<&[u8]> = script.words.iter().map(Vec::as_slice).collect();
        reserve(&mut keys, number, &words);
    }
    if let Some(transaction) = &suspended.transaction {
        if !transaction.is_plain() || transaction.commands().len() > USES_MAX {
            keys.add_all();
            return keys;
        }
        for (queued, has_run) in transaction.commands() {
            let words: Vec<&[u8]> = queued.args.iter().map(|a| a.of(&queued.request)).collect();
            let command = cx.index.all()[usize::from(queued.number)];
            if has_run && !command.is(flag::SCRIPT) {
                add_command(&mut keys, hasher, command, &words);
            } else {
                reserve(&mut keys, queued.number.into(), &words);
            }
        }
        let words = transaction.words();
        for (at, _) in exec_conditions::keys(&words).unwrap_or_default() {
            keys.add(hasher.hash(words[at.start]), Use::Read);
        }
        let session = transaction
            .gone
            .as_deref()
            .or(cx.sessions.clients.get(transaction.conn));
        for watched in session.iter().flat_map(|session| &session.watched) {
            keys.add(hasher.hash(&watched.key), Use::Read);
        }
    }
    keys
}

/// Whether another client's command can be executed now.
#[cold]
pub(crate) fn admits(
    interleaving: &Interleaving,
    cx: &InterleavingGate<'_>,
    session: &Session,
    now: Now,
    command: &Command,
    args: &[&[u8]],
) -> bool {
    if session.is(!(alert::ORDINARY | alert::UNAUTHENTICATED | alert::SUBSCRIBED)) {
        return session.is(alert::REPLICA) && command.has(Properties::FROM_REPLICA);
    }
    // (A primary that has been demoted meanwhile journals the rest of the suspended request, and nothing else.)
    let is_open = !interleaving.locks_all && !cx.conditions.intersects(Conditions::REPLICA);
    if command.is(flag::ALLOW_SUSPENDED) {
        return true;
    }
    if command.publishes() {
        return is_open;
    }
    if command.has_key(key::OTHER_DB) {
        return false;
    }
    let needs_room = command.flags & flag::DENYOOM != 0
        && cx.conditions.intersects(Conditions::MAXMEMORY)
        && MemoryUse!(cx).used() > cx.config.maxmemory;
    let mut admits = is_open
        && matches!(command.handler, Handler::Data(_))
        && names_all_it_uses(command, args)
        && !needs_room;
    each_use(command, args, |at, how| {
        let key = cx.keyspace.store.hasher().key(args[at]);
        admits = admits && is_free(cx, now, (session.db, key), how);
    });
    admits
}

/// Whether another client may use a key in this way while the request is suspended.
fn is_free(cx: &InterleavingGate<'_>, now: Now, (db, key): (usize, Key<'_>), how: Use) -> bool {
    // A command on a key with links may use keys that it does not name, and so may the suspended request.
    let store = &cx.keyspace.store;
    if (store.find_entry(db, key)).is_some_and(|(_, entry)| entry.resident_object().is_some())
        && !linked_keys(store, cx.config, db, key.bytes).is_empty()
    {
        return false;
    }
    match (cx.locks.use_by(Holder::Interleaving, key.hash), how) {
        (None, Use::Read) => true,
        // (Blocked clients are not served now: others would take their elements.)
        (None, Use::Write) => !cx.keyspace.watches.waits.is_awaited(db, key.bytes),
        // A read deletes an expired key, which is a write. And an absent key may have been deleted so by the suspended request.
        (Some(Use::Read), Use::Read) => {
            cx.keyspace
                .store
                .find_entry(db, key)
                .is_some_and(|(_, entry)| {
                    let deadlines = [entry.deadline(), entry.next_time()];
                    deadlines
                        .into_iter()
                        .flatten()
                        .all(|at| at >= now.unix_ms())
                })
        }
        (Some(_), _) => false,
    }
}
