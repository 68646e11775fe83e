//! Signs changes in the [change log](crate::changes) with the client that has made them, and names that client to the replicas.

use crate::acl::Acl;
use crate::changes::{Author, Protocol};
use crate::client::{Session, alert};
use crate::data::effects::Effects;
use crate::data::keyspace::Keyspace;
use crate::executor::describe;
use crate::executor::server_state::{Conditions, Running};
use crate::executor::state::view::view;
use crate::executor::table::{Command, Handler};
use crate::face::Now;

/// The names of a client and of its user are cut to this length, since each write may repeat them.
pub(crate) const NAME_BYTES: usize = 256;

view! {
    /// What it takes to sign changes with their author.
    pub(crate) struct Authors {
        reads { acl: Acl, conditions: Conditions, running: Running }
        writes { keyspace: Keyspace }
    }
}

/// Journals an author tag ahead of a command's effects, if replicas need one. `write`: the command itself may be journalled.
#[inline(never)]
pub(crate) fn before_end(
    keyspace: &mut Keyspace,
    acl: &Acl,
    session: &Session,
    command: &str,
    write: bool,
) {
    if let Some(author_tags) = keyspace.effects.author_tags_before_end(write) {
        author_tags.set_author(session.author_id(), || author(acl, session));
        (keyspace.effects).write_author_tag(&mut keyspace.journal, command, write);
    }
}

impl Authors<'_> {
    /// Journals and signs the effects of the transaction or script that the session has begun with this command.
    pub(crate) fn close_effects(&mut self, session: &Session, command: &str) {
        if let Some(author_tags) = self.keyspace.effects.author_tags_before_close() {
            author_tags.set_author(session.author_id(), || author(self.acl, session));
            (self.keyspace.effects).write_author_tag(&mut self.keyspace.journal, command, false);
        }
        self.keyspace.effects.close(&mut self.keyspace.journal);
        self.sign(session, command);
    }

    /// Journals and signs effects that a command has after its end.
    pub(crate) fn end_late_effects(&mut self, session: &Session, command: &str, db: usize) {
        before_end(self.keyspace, self.acl, session, command, false);
        (self.keyspace.effects).end(&mut self.keyspace.journal, db, false, &[], None);
        self.sign(session, command);
    }

    /// Signs a command's changes. Call it after each command while there is a change log.
    #[inline(never)]
    pub(crate) fn sign_command(&mut self, session: &Session, now: Now, command: &Command) {
        if !session.is_script() && matches!(command.handler, Handler::Server(_)) {
            let effects = &mut self.keyspace.effects;
            if matches!(command.name, "auth" | "hello" | "reset" | "client|setname") {
                forget(effects, session.id);
            }
            // (The client of a suspended script may be gone when it ends.)
            if effects.is_nested() {
                introduce(&mut self.keyspace.effects, self.acl, session);
            }
        }
        if let Some(log) = &mut self.keyspace.effects.log {
            log.now_us = now.unix_us;
        }
        self.sign(session, command.name);
    }

    /// Signs what the session's command has changed, unless that is a part of a transaction or script.
    fn sign(&mut self, session: &Session, command: &str) {
        let is_loading = self.conditions.intersects(Conditions::LOADING);
        let effects = &mut self.keyspace.effects;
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
        let coming = u64::from(is_from_primary(session)) * self.running.stream_bytes;
        let offset = self.keyspace.journal.end() + coming;
        if session.is_primary() && log.sign_as_told(offset) {
            return;
        }
        if !session.is_script() {
            introduce(&mut self.keyspace.effects, self.acl, session);
        }
        if let Some(log) = &mut self.keyspace.effects.log {
            log.sign(offset, session.author_id(), command);
        }
    }
}

/// The client with this ID has got another name or user.
pub(crate) fn forget(effects: &mut Effects, id: u64) {
    if let Some(log) = &mut effects.log {
        log.forget(id);
    }
    (effects.author_tags.iter_mut()).for_each(|it| it.forget_author());
}

/// Takes an author tag that the primary has sent: it names the author of the changes that follow.
pub(crate) fn hear_author_tag(keyspace: &mut Keyspace, text: &[u8]) {
    if let Some(log) = &mut keyspace.effects.log {
        log.set_author_tag(text);
    }
}

/// Whether the session applies the primary's stream. Sessions that load files or import keys are trusted too, but have no id.
fn is_from_primary(session: &Session) -> bool {
    session.is_primary() && session.id != 0
}

#[inline]
fn introduce(effects: &mut Effects, acl: &Acl, session: &Session) {
    let log = effects.log.as_mut();
    let Some(log) = log.filter(|log| session.id != 0 && !log.knows(session.author_id())) else {
        return;
    };
    log.introduce(&author(acl, session));
}

/// The client whose commands a session executes.
pub(crate) fn author(acl: &Acl, session: &Session) -> Author {
    if let Some(author) = &session.author {
        return Author::clone(author);
    }
    let cut = |name: &[u8]| name[..name.len().min(NAME_BYTES)].into();
    Author {
        id: session.id,
        protocol: match session.is(alert::MEMCACHED | alert::FORWARDED_MEMCACHED) {
            true => Protocol::Memcached,
            false if is_from_primary(session) => Protocol::Replication,
            false => Protocol::Resp,
        },
        address: describe::address(&session.peer).into(),
        name: cut(&session.name),
        user: cut(acl.name(session.user)),
    }
}
