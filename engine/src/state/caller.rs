//! A client that waits for work that involves other servers.

use crate::client::{Blocked, Clients, Session};
use crate::face::ConnId;

/// A client that waits for a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Caller {
    pub conn: ConnId,
    pub id: u64,
}

impl Caller {
    pub fn of(session: &Session) -> Caller {
        Caller {
            conn: session.conn,
            id: session.id,
        }
    }

    pub fn is_connected(self, clients: &Clients) -> bool {
        (clients.get(self.conn)).is_some_and(|session| session.id == self.id)
    }

    /// Whether this is its session, and still blocked.
    pub fn waits_in(self, session: &Session) -> bool {
        session.id == self.id && session.blocked.as_deref() == Some(&Blocked::Cluster)
    }
}
