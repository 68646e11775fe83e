//! What pub/sub and client-side caching share: both write to other clients than the one whose command runs.

use crate::acl::Acl;
use crate::client::Blocked;
use crate::config::Config;
use crate::data::keyspace::Keyspace;
use crate::data::stats::Stats;
use crate::executor::server_state::{PendingWork, Process};
use crate::executor::state::sessions::Sessions;
use crate::executor::state::suspended::Suspended;
use crate::executor::state::view::view;
use crate::executor::table::Index;
use crate::face::ConnId;
use crate::features::long_commands::state::LongCommands;
use crate::replication::Replication;

view! {
    /// What it takes to send a client a message, to postpone that, or to close the client if its output grows too large.
    pub(crate) struct Delivery {
        reads {
            acl: Acl,
            config: Config,
            index: Index,
            process: Process,
            replication: Replication,
            suspended: Suspended,
        }
        writes {
            keyspace: Keyspace,
            long: LongCommands,
            pending: PendingWork,
            sessions: Sessions,
            stats: Stats,
        }
    }
}

impl Delivery<'_> {
    /// Whether a client has got a part of a reply that is not complete yet, since its command is running or suspended:
    /// messages for it have to wait.
    pub(crate) fn is_replying(&self, conn: ConnId) -> bool {
        let transaction = self.suspended.transaction.as_ref();
        // (The session of a running command is taken out.)
        transaction.is_some_and(|transaction| transaction.conn == conn)
            || (self.sessions.clients.get(conn)).is_none_or(|session| {
                matches!(
                    session.blocked.as_deref(),
                    Some(Blocked::Script | Blocked::Steps)
                )
            })
    }
}
