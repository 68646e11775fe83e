//! Closes clients whose buffers exceed a limit: their own, or `maxmemory-clients` for all of them together. The clients that
//! use most memory are closed first. Source: <https://redis.io/docs/latest/develop/reference/clients/#client-eviction>

use crate::acl::Acl;
use crate::client::{Clients, Session, alert};
use crate::config::Config;
use crate::data::keyspace::Keyspace;
use crate::data::stats::Stats;
use crate::executor::describe::ClientFacts;
use crate::executor::server_state::{PendingWork, Process};
use crate::executor::state::sessions::Sessions;
use crate::executor::state::view::view;
use crate::executor::table::Index;
use crate::face::{ConnId, LogLevel, Now};
use crate::replication::Replication;

/// The lowest effective limit.
const LIMIT_MIN: u64 = 128 * 1024;

view! {
    /// What it takes to close a client, and to log and count that.
    pub(crate) struct Closing {
        reads {
            acl: Acl,
            config: Config,
            index: Index,
            keyspace: Keyspace,
            process: Process,
            replication: Replication,
        }
        writes { pending: PendingWork, sessions: Sessions, stats: Stats }
    }
}

/// How many bytes all clients together may use; `None` if unlimited.
fn limit(config: &Config) -> Option<u64> {
    let bytes = config.bytes_of_limit(config.maxmemory_clients)?;
    Some(bytes.max(LIMIT_MIN))
}

/// Updates the clients' memory use. Returns the limit if they exceed it.
#[inline(never)]
fn exceeded_limit(
    config: &Config,
    clients: &mut Clients,
    mut current: Option<&mut Session>,
) -> Option<u64> {
    let limit = limit(config);
    // (Clients' memory also counts against `maxmemory`.)
    let weighs = limit.is_some() || config.maxmemory != 0;
    if let Some(session) = current.as_deref_mut().filter(|_| !weighs) {
        clients.unweigh(session);
    }
    clients.set_weighing(weighs);
    let Some(limit) = limit else {
        clients.set_total_only(true);
        return None;
    };
    if let Some(session) = current {
        clients.weigh_session(session);
    }
    // Sorting clients by memory costs time with every request, so it begins above the limit and ends far below it.
    let weight = clients.weight();
    if weight < limit / 2 {
        clients.set_total_only(true);
    }
    (weight > limit).then_some(limit)
}

impl Closing<'_> {
    /// Closes clients until the others fit into `maxmemory-clients`. `current` is the session whose command is about to
    /// run; it has been taken out of `clients`.
    #[inline(always)]
    pub(crate) fn enforce_memory_limit(&mut self, mut current: Option<&mut Session>, now: Now) {
        let (config, clients) = (self.config, &mut self.sessions.clients);
        if (config.maxmemory_clients != 0) | (config.maxmemory != 0) | clients.weighs()
            && let Some(limit) = exceeded_limit(config, clients, current.as_deref_mut())
        {
            Closing!(self).evict_clients(current, now, limit);
        }
    }

    #[cold]
    fn evict_clients(&mut self, mut current: Option<&mut Session>, now: Now, limit: u64) {
        self.sessions.clients.set_total_only(false);
        if let Some(session) = current.as_deref_mut() {
            self.sessions.clients.weigh_session(session);
        }
        while self.sessions.clients.weight() > limit {
            let Some(id) = self.sessions.clients.heaviest() else {
                return;
            };
            let own = current.as_deref_mut().filter(|session| session.id == id);
            let client = match (&own, self.sessions.clients.by_id(id)) {
                (Some(session), _) => ClientFacts!(self).describe(session, now),
                (None, Some(conn)) => match self.sessions.clients.get(conn) {
                    Some(session) => ClientFacts!(self).describe(session, now),
                    None => return,
                },
                (None, None) => return,
            };
            self.pending.log(
                self.config,
                LogLevel::Notice,
                alloc::format!("Evicting client: {client}"),
            );
            self.stats.evicted_clients += 1;
            match own {
                Some(session) => {
                    self.sessions.clients.unweigh(session);
                    session.set(alert::CLOSING, true);
                    self.sessions.clients.doom(session.conn);
                }
                None => {
                    if let Some(conn) = self.sessions.clients.by_id(id) {
                        self.sessions.clients.unweigh_at(conn);
                        self.sessions.clients.doom(conn);
                    }
                }
            }
        }
    }

    /// Closes a client that has exceeded its output buffer limit.
    #[cold]
    pub(crate) fn close_for_output(&mut self, conn: ConnId, now: Now) {
        if let Some(session) = self.sessions.clients.get(conn) {
            let client = ClientFacts!(self).describe(session, now);
            self.pending.log(
                    self.config,
                    LogLevel::Warning,
                    alloc::format!(
                        "Client {client} scheduled to be closed ASAP for overcoming of output buffer limits."
                    ),
                );
            self.stats.output_buffer_kills += 1;
            self.sessions.clients.doom(conn);
        }
    }

    /// Closes a client whose request exceeds the query buffer limit.
    #[cold]
    pub(crate) fn close_for_query(&mut self, conn: ConnId, query: &[u8], now: Now) {
        if let Some(session) = self.sessions.clients.get(conn) {
            let client = ClientFacts!(self).describe(session, now);
            let start = query[..query.len().min(64)].escape_ascii();
            let start = crate::resp::user_data(alloc::format!("{start}"));
            self.pending.log(
                    self.config,
                    LogLevel::Warning,
                    alloc::format!(
                        "Closing client that reached max query buffer length: {client} (qbuf initial bytes: \"{start}\")"
                    ),
                );
            self.stats.query_buffer_kills += 1;
            self.sessions.clients.doom(conn);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::testing::*;

    #[test]
    fn clients_are_ordered_by_memory_as_soon_as_they_exceed_a_limit() {
        let mut e = engine();
        run(&mut e, "CONFIG SET maxmemory 1gb");
        let heavy = join(&mut e, 1);
        send_raw(&mut e, heavy, b"*2\r\n$3\r\nGET\r\n$900000\r\n");
        send_raw(&mut e, heavy, &b"x".repeat(500_000));
        let clients = &e.state.sessions.clients;
        assert!(clients.weight() > 500_000 && clients.heaviest().is_none());
        run(&mut e, "CONFIG SET maxmemory-clients 100mb");
        assert!(e.state.sessions.clients.heaviest().is_none());
        run(&mut e, "CONFIG SET maxmemory-clients 300kb");
        assert_eq!(e.state.sessions.clients.conns(), [conn()]);
        e.invariants();
    }
}
