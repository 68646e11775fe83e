//! A client whose command is [pending](Pending::Cluster) on other nodes of the cluster.

use alloc::format;

use crate::client::{Clients, Pending, Session};
use crate::data::stats::Stats;
use crate::executor::state::sessions::{Answer, Sessions};
use crate::face::ConnId;

/// A client that waits for a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Caller {
    pub conn: ConnId,
    pub id: u64,
}

impl Caller {
    pub(crate) fn of(session: &Session) -> Caller {
        Caller {
            conn: session.conn,
            id: session.id,
        }
    }

    pub(crate) fn is_connected(self, clients: &Clients) -> bool {
        (clients.get(self.conn)).is_some_and(|session| session.id == self.id)
    }

    /// Whether this is the caller's session, and its command is still pending.
    pub(crate) fn waits_in(self, session: &Session) -> bool {
        session.id == self.id && session.awaits(Pending::Cluster)
    }

    /// Answers the caller's command, if it is still pending, with a reply in RESP or an error.
    pub(crate) fn answer(
        self,
        sessions: &mut Sessions,
        stats: &mut Stats,
        reply: Result<&[u8], &str>,
    ) {
        if !self.is_connected(&sessions.clients) {
            return;
        }
        // (The error may be another node's, which has its prefix already.)
        let reply = reply.map_err(|why| format!("ERR {}", why.strip_prefix("ERR ").unwrap_or(why)));
        let answer = match &reply {
            Ok(reply) => Answer::With(&move |out| out.raw(reply)),
            Err(error) => Answer::Error(error.as_bytes()),
        };
        sessions.complete(stats, self.conn, Pending::Cluster, answer);
    }
}
