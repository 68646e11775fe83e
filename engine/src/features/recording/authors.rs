//! Signs changes in the [change log](crate::changes) with the client that has made them, and names that client to the replicas.

use crate::acl::Acl;
use crate::changes::{Author, Protocol};
use crate::client::{Session, alert};
use crate::data::effects::Effects;
use crate::executor::describe;
use crate::executor::server_state::{Conditions, ServerState};
use crate::executor::table::{Command, Handler};
use crate::face::Now;

/// No more of a client's name, or its user's, is noted: they may be repeated with each write.
const NAME_BYTES: usize = 256;

/// Before the effects of a command are journalled, if there are bylines. `write`: whether the command itself may be.
#[inline(never)]
pub(crate) fn before_end(state: &mut ServerState, session: &Session, command: &str, write: bool) {
    let keyspace = &mut state.keyspace;
    if let Some(bylines) = keyspace.effects.bylines_before_end(write) {
        bylines.set_author(session.id, || author(&state.acl, session));
        (keyspace.effects).write_byline(&mut keyspace.journal, command, write);
    }
}

/// Journals and signs the effects of the transaction or script that the session has begun with this command.
pub(crate) fn close(state: &mut ServerState, session: &Session, command: &str) {
    let keyspace = &mut state.keyspace;
    if let Some(bylines) = keyspace.effects.bylines_before_close() {
        bylines.set_author(session.id, || author(&state.acl, session));
        (keyspace.effects).write_byline(&mut keyspace.journal, command, false);
    }
    keyspace.effects.close(&mut keyspace.journal);
    sign(state, session, command);
}

/// Journals and signs effects that a command has after its end.
pub(crate) fn end_late(state: &mut ServerState, session: &Session, command: &str, db: usize) {
    before_end(state, session, command, false);
    let keyspace = &mut state.keyspace;
    (keyspace.effects).end(&mut keyspace.journal, db, false, &[], None);
    sign(state, session, command);
}

/// The primary has sent a byline with this text.
pub(crate) fn hear_byline(state: &mut ServerState, text: &[u8]) {
    if let Some(log) = &mut state.keyspace.effects.log {
        log.set_byline(text);
    }
}

/// After a command, if there is a log.
#[inline(never)]
pub(crate) fn after_command(
    state: &mut ServerState,
    session: &Session,
    now: Now,
    command: &Command,
) {
    if !session.is_script() && matches!(command.handler, Handler::Server(_)) {
        let effects = &mut state.keyspace.effects;
        if let ("auth" | "hello" | "reset" | "client|setname", Some(log)) =
            (command.name, &mut effects.log)
        {
            log.forget(session.id);
            effects.bylines.iter_mut().for_each(|it| it.forget_author());
        }
        // (The client of a suspended script may be gone when it ends.)
        if effects.is_nested() {
            introduce(&mut state.keyspace.effects, &state.acl, session);
        }
    }
    if let Some(log) = &mut state.keyspace.effects.log {
        log.now_us = now.unix_us;
    }
    sign(state, session, command.name);
}

/// Signs what the session's command has changed, unless that is a part of a transaction or script.
fn sign(state: &mut ServerState, session: &Session, command: &str) {
    let is_loading = state.is(Conditions::LOADING);
    let effects = &mut state.keyspace.effects;
    let is_nested = effects.is_nested();
    let Some(log) = &mut effects.log else {
        return;
    };
    if is_nested || !log.is_unsigned() {
        return;
    }
    if is_loading {
        return log.discard();
    }
    // The primary's command gets into the journal after it was executed. Its change must have the same offset on both servers,
    // since the receipts of an undo name changes by that.
    let coming = u64::from(is_from_primary(session)) * state.running.stream_bytes;
    let offset = state.keyspace.journal.end() + coming;
    if session.is_primary() && log.sign_as_told(offset) {
        return;
    }
    if !session.is_script() {
        introduce(&mut state.keyspace.effects, &state.acl, session);
    }
    if let Some(log) = &mut state.keyspace.effects.log {
        log.sign(offset, session.id, command);
    }
}

/// Sessions that load files or import keys have no id.
fn is_from_primary(session: &Session) -> bool {
    session.is_primary() && session.id != 0
}

#[inline]
fn introduce(effects: &mut Effects, acl: &Acl, session: &Session) {
    let log = effects.log.as_mut();
    let Some(log) = log.filter(|log| session.id != 0 && !log.knows(session.id)) else {
        return;
    };
    log.introduce(&author(acl, session));
}

fn author(acl: &Acl, session: &Session) -> Author {
    let cut = |name: &[u8]| name[..name.len().min(NAME_BYTES)].into();
    Author {
        id: session.id,
        protocol: match session.is(alert::MEMCACHED) {
            true => Protocol::Memcached,
            false if is_from_primary(session) => Protocol::Replication,
            false => Protocol::Resp,
        },
        address: describe::address(&session.peer).into(),
        name: cut(&session.name),
        user: cut(acl.name(session.user)),
    }
}
