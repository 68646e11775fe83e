//! A client that waits for work that involves other servers.

use alloc::format;

use crate::client::{Blocked, Clients, Session, Waits};
use crate::data::stats::Stats;
use crate::executor::state::sessions::Sessions;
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

    /// Answers the command for which it is [blocked](Blocked::Cluster), with a reply in RESP or an error.
    pub fn answer(
        self,
        sessions: &mut Sessions,
        waits: &mut Waits,
        stats: &mut Stats,
        reply: Result<&[u8], &str>,
    ) {
        let session = sessions.clients.get_mut(self.conn);
        match (session.filter(|session| self.waits_in(session)), reply) {
            (None, _) => {}
            (Some(session), Ok(reply)) => {
                session.out.raw(reply);
                sessions.unblock(waits, self.conn);
            }
            (Some(_), Err(why)) => {
                // (It may be another node's error.)
                let why = why.strip_prefix("ERR ").unwrap_or(why);
                sessions.fail(waits, stats, self.conn, format!("ERR {why}"));
            }
        }
    }
}
