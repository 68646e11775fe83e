//! Closes clients whose buffers exceed a limit: their own, or `maxmemory-clients` for all of them together. For that, those
//! that use most memory go first. Source: <https://redis.io/docs/latest/develop/reference/clients/#client-eviction>

use crate::client::{Session, alert};
use crate::config::Config;
use crate::executor::server_state::ServerState;
use crate::face::{ConnId, LogLevel, Now};

/// The lowest effective limit.
const LIMIT_MIN: u64 = 128 * 1024;

/// How many bytes all clients together may use; `None` if unlimited.
fn limit(config: &Config) -> Option<u64> {
    let bytes = match config.maxmemory_clients {
        0 => return None,
        bytes if bytes > 0 => bytes as u64,
        _ if config.maxmemory == 0 => return None,
        percents => {
            (u128::from(config.maxmemory) * u128::from(percents.unsigned_abs()) / 100) as u64
        }
    };
    Some(bytes.max(LIMIT_MIN))
}

/// Closes clients until the others fit into `maxmemory-clients`. `current` is the session whose command is about to
/// run; it has been taken out of `clients`.
#[inline]
pub(crate) fn enforce(state: &mut ServerState, current: Option<&mut Session>, now: Now) {
    if (state.config.maxmemory_clients != 0)
        | (state.config.maxmemory != 0)
        | state.sessions.clients.weighs()
    {
        enforce_limit(state, current, now);
    }
}

#[inline(never)]
fn enforce_limit(state: &mut ServerState, mut current: Option<&mut Session>, now: Now) {
    let limit = limit(&state.config);
    // (Clients' memory also counts against `maxmemory`.)
    let weighs = limit.is_some() || state.config.maxmemory != 0;
    if let Some(session) = current.as_deref_mut().filter(|_| !weighs) {
        state.sessions.clients.unweigh(session);
    }
    state.sessions.clients.set_weighing(weighs);
    let Some(limit) = limit else {
        return state.sessions.clients.set_total_only(true);
    };
    if let Some(session) = current.as_deref_mut() {
        state.sessions.clients.weigh_session(session);
    }
    // To keep clients in order costs with every request. So that begins when the limit is exceeded, and ends far below it.
    let weight = state.sessions.clients.weight();
    if weight > limit {
        evict_clients(state, current, now, limit);
    } else if weight < limit / 2 {
        state.sessions.clients.set_total_only(true);
    }
}

#[cold]
fn evict_clients(state: &mut ServerState, mut current: Option<&mut Session>, now: Now, limit: u64) {
    state.sessions.clients.set_total_only(false);
    if let Some(session) = current.as_deref_mut() {
        state.sessions.clients.weigh_session(session);
    }
    while state.sessions.clients.weight() > limit {
        let Some(id) = state.sessions.clients.heaviest() else {
            return;
        };
        let own = current.as_deref_mut().filter(|session| session.id == id);
        let client = match (&own, state.sessions.clients.by_id(id)) {
            (Some(session), _) => crate::executor::describe::describe(state, session, now),
            (None, Some(conn)) => match state.sessions.clients.get(conn) {
                Some(session) => crate::executor::describe::describe(state, session, now),
                None => return,
            },
            (None, None) => return,
        };
        state.log(
            LogLevel::Notice,
            alloc::format!("Evicting client: {client}"),
        );
        state.stats.evicted_clients += 1;
        match own {
            Some(session) => {
                state.sessions.clients.unweigh(session);
                session.set(alert::CLOSING, true);
                state.sessions.clients.doom(session.conn);
            }
            None => {
                if let Some(conn) = state.sessions.clients.by_id(id) {
                    state.sessions.clients.unweigh_at(conn);
                    state.sessions.clients.doom(conn);
                }
            }
        }
    }
}

/// Closes a client that has exceeded its output buffer limit.
#[cold]
pub(crate) fn close_for_output(state: &mut ServerState, conn: ConnId, now: Now) {
    if let Some(session) = state.sessions.clients.get(conn) {
        let client = crate::executor::describe::describe(state, session, now);
        state.log(
                LogLevel::Warning,
                alloc::format!(
                    "Client {client} scheduled to be closed ASAP for overcoming of output buffer limits."
                ),
            );
        state.stats.output_buffer_kills += 1;
        state.sessions.clients.doom(conn);
    }
}

/// Closes a client whose request exceeds the query buffer limit.
#[cold]
pub(crate) fn close_for_query(state: &mut ServerState, conn: ConnId, query: &[u8], now: Now) {
    if let Some(session) = state.sessions.clients.get(conn) {
        let client = crate::executor::describe::describe(state, session, now);
        let start = query[..query.len().min(64)].escape_ascii();
        let start = crate::resp::user_data(alloc::format!("{start}"));
        state.log(
                LogLevel::Warning,
                alloc::format!(
                    "Closing client that reached max query buffer length: {client} (qbuf initial bytes: \"{start}\")"
                ),
            );
        state.stats.query_buffer_kills += 1;
        state.sessions.clients.doom(conn);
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
