//! Signs changes in the [change log](crate::changes) with the client that has made them.

use super::describe;
use super::parts::{Conditions, Parts};
use super::table::{Command, Handler};
use crate::acl::Acl;
use crate::changes::{Author, Protocol};
use crate::client::{Session, alert};
use crate::data::effects::Effects;
use crate::face::Now;

/// After a command, if there is a log.
#[inline(never)]
pub(super) fn after_command(parts: &mut Parts, session: &Session, now: Now, command: &Command) {
    if !session.is_script() && matches!(command.handler, Handler::Server(_)) {
        let effects = &mut parts.keyspace.effects;
        if let ("auth" | "hello" | "reset" | "client|setname", Some(log)) =
            (command.name, &mut effects.log)
        {
            log.forget(session.id);
        }
        // (The client of a suspended script may be gone when it ends.)
        if effects.is_nested() {
            introduce(&mut parts.keyspace.effects, &parts.acl, session);
        }
    }
    if let Some(log) = &mut parts.keyspace.effects.log {
        log.now_us = now.unix_us;
    }
    sign(parts, session, command.name);
}

/// Signs what the session's command has changed, unless that is a part of a transaction or script.
pub(crate) fn sign(parts: &mut Parts, session: &Session, command: &str) {
    let is_loading = parts.is(Conditions::LOADING);
    let effects = &mut parts.keyspace.effects;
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
    if !session.is_script() {
        introduce(&mut parts.keyspace.effects, &parts.acl, session);
    }
    // (The primary's command gets into the journal after it was executed.)
    let offset = parts.keyspace.journal.end() + u64::from(is_from_primary(session));
    if let Some(log) = &mut parts.keyspace.effects.log {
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
    log.introduce(&Author {
        id: session.id,
        protocol: match session.is(alert::MEMCACHED) {
            true => Protocol::Memcached,
            false if is_from_primary(session) => Protocol::Replication,
            false => Protocol::Resp,
        },
        address: describe::address(&session.peer).into(),
        name: session.name.to_vec(),
        user: acl.name(session.user).into(),
    });
}
