//! The logins at a member whose users may be out of date, as after a restart. A password may have been withdrawn meanwhile.
//!
//! Such a client is not passed on, and reads no data by its password, until the member has the leader's users.
//! Each change on the way checks its login again.

use alloc::collections::BTreeMap;

use crate::acl::{Acl, UserId};
use crate::client::{Clients, Session};
use crate::cluster::Key;
use crate::face::ConnId;

#[derive(Default)]
pub(crate) struct Logins {
    /// This server is a member, and does not know that it has its leader's users.
    is_in_doubt: bool,
    /// Each with the hash of its password, if it has shown one.
    unconfirmed: BTreeMap<ConnId, (UserId, Option<Key>)>,
}

impl Logins {
    /// From now on, logins have to be confirmed.
    pub(crate) fn doubt(&mut self) {
        self.is_in_doubt = true;
    }

    /// A client may have logged in, by the password with this hash, or because it needs none.
    pub(crate) fn note(&mut self, session: &Session, hash: impl FnOnce() -> Option<Key>) {
        if self.is_in_doubt && session.authenticated && !session.conn.is_remote() {
            self.unconfirmed
                .insert(session.conn, (session.user, hash()));
        }
    }

    pub(crate) fn is_unconfirmed(&self, conn: ConnId) -> bool {
        self.unconfirmed.contains_key(&conn)
    }

    /// Whether a client has logged in by a password that may have been withdrawn.
    pub(crate) fn has_doubtful_password(&self, conn: ConnId) -> bool {
        matches!(self.unconfirmed.get(&conn), Some((_, Some(_))))
    }

    /// A client has left.
    pub(crate) fn forget(&mut self, conn: ConnId) {
        self.unconfirmed.remove(&conn);
    }

    /// The group's users have changed here: closes the unconfirmed clients that these would not have let in.
    pub(crate) fn check(&mut self, acl: &Acl, clients: &mut Clients) {
        for (&conn, (id, hash)) in &self.unconfirmed {
            let is_admitted = acl.user(*id).is_some_and(|user| {
                let has = |hash: &Key| user.passwords().any(|known| known == hash.0);
                user.is_enabled() && (user.needs_no_password() || hash.as_ref().is_some_and(has))
            });
            // (A certificate may have given it another user.)
            if !is_admitted && clients.get(conn).is_some_and(|session| session.user == *id) {
                clients.doom(conn);
            }
        }
    }

    /// The users are up to date. Returns the clients that have waited for that.
    pub(crate) fn confirm(&mut self) -> impl Iterator<Item = ConnId> + use<> {
        self.is_in_doubt = false;
        core::mem::take(&mut self.unconfirmed).into_keys()
    }
}
