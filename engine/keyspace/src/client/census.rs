//! Totals over all clients, for INFO.
//!
//! A few clients are counted on request. Many are counted in parts, over several periodic runs, so that INFO takes
//! the same time for any number of clients; its totals are then about a second old.

use super::{Clients, Session, alert};
use crate::face::Now;

/// Up to this many clients are all counted on request.
const COUNT_AT_ONCE: usize = 1000;

/// Number of periodic runs that count all clients.
const COUNT_RUNS: usize = 10;

/// Totals over all sessions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Census {
    /// Number of replicas.
    pub replicas: usize,
    /// Memory of the replicas' sessions in bytes.
    pub replica_bytes: u64,
    /// Memory of all other sessions in bytes.
    pub bytes: u64,
    /// Number of connections of other members of a group, besides those of replication.
    pub members: usize,
    /// Number of clients with subscriptions.
    pub subscribed: usize,
    /// Number of clients that sent a command within the last second.
    pub active: usize,
    /// Number of blocked clients.
    pub blocked: usize,
    /// Number of blocked clients with a timeout.
    pub timed: usize,
    /// The largest query buffer in bytes.
    pub largest_query: usize,
    /// The largest output buffer in bytes.
    pub largest_output: usize,
}

impl Census {
    /// Adds a session.
    pub fn add(&mut self, session: &Session, now: Now) {
        if session.is(alert::REPLICA) {
            self.replicas += 1;
            self.replica_bytes += session.memory() as u64;
            return;
        }
        self.members += usize::from(session.is(alert::MEMBER));
        self.bytes += session.memory() as u64;
        self.active += usize::from(session.active_ms + 1000 > now.mono_ms());
        self.largest_query = self.largest_query.max(session.query.capacity());
        self.largest_output = self.largest_output.max(session.out.memory());
        let subscribed = (session.subscriptions.as_ref()).is_some_and(|mine| !mine.is_empty());
        self.subscribed += usize::from(subscribed);
        if session.shows_as_blocked() {
            self.blocked += 1;
            self.timed += usize::from(session.blocked_until_us().is_some());
        }
    }
}

/// The state of counting in parts.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PartialCount {
    /// The totals of the last complete count.
    last: Option<Census>,
    /// The totals of the current count, so far.
    now: Census,
    /// The client id to continue with.
    next: u64,
}

impl Clients {
    /// The totals over all sessions, except those that are taken out.
    pub fn census(&self, now: Now) -> Census {
        if let Some(last) = self.counting.last.filter(|_| self.len() > COUNT_AT_ONCE) {
            return last;
        }
        let mut census = Census::default();
        self.iter().for_each(|session| census.add(session, now));
        census
    }

    /// Counts the next part. Call it periodically.
    pub fn count_some(&mut self, now: Now) {
        if self.len() <= COUNT_AT_ONCE {
            self.counting = PartialCount::default();
            return;
        }
        let part = self.len() / COUNT_RUNS + 1;
        let PartialCount {
            now: mut count,
            next,
            ..
        } = self.counting;
        let mut up_to = None;
        for (&id, &conn) in self.by_id.range(next..).take(part) {
            if let Some(session) = self.get(conn) {
                count.add(session, now);
            }
            up_to = Some(id);
        }
        // (The count ends with the run that finds no more clients.)
        match up_to {
            Some(id) => {
                self.counting.now = count;
                self.counting.next = id + 1;
            }
            None => {
                self.counting = PartialCount {
                    last: Some(count),
                    ..PartialCount::default()
                };
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::face::{Address, ConnId, Listener};

    #[test]
    fn counting_in_parts_gives_the_same_totals() {
        let mut clients = Clients::default();
        let ip = || Address::Ip(([127, 0, 0, 1], 1).into());
        for n in 0..2 * COUNT_AT_ONCE as u32 {
            let id = clients.take_id();
            let conn = ConnId::accepted(n, 0);
            let mut session = Session::new(id, conn, Listener::Tcp, ip(), ip(), Now::default());
            session.query = alloc::vec::Vec::with_capacity(n as usize % 77).into();
            session.set(alert::REPLICA, n % 7 == 0);
            clients.add(session);
        }
        let mut all = Census::default();
        clients
            .iter()
            .for_each(|session| all.add(session, Now::default()));
        // Before the first count is complete all clients are counted.
        assert_eq!(clients.census(Now::default()), all);
        for _ in 0..=COUNT_RUNS {
            clients.count_some(Now::default());
        }
        assert!(clients.counting.last.is_some());
        assert_eq!(clients.census(Now::default()), all);
        assert_eq!(all.replicas, (2 * COUNT_AT_ONCE).div_ceil(7));
        for n in 0..COUNT_AT_ONCE as u32 {
            clients.remove(ConnId::accepted(n, 0));
        }
        clients.count_some(Now::default());
        assert!(clients.census(Now::default()).replicas < all.replicas);
    }
}
