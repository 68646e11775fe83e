//! The transfers of MIGRATE: what each has sent and received, and the idle connections that later transfers can use.
//!
//! ```text
//! unstarted ── gets an idle connection, or a new one ──▶ under way ── last reply, or a failure ──▶ ended
//!     ▲                                                      │
//!     └─────── closed before the first reply: once ──────────┘
//! ```
//!
//! The connections are [`Calls`]. Only keys that the target has acknowledged count as moved.
//!
//! In a transaction or script, the commands after MIGRATE must run in the same atomic unit. So all clients wait until
//! its transfer is over ([`Transfers::suspends_server`]).

use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;

use crate::face::{ConnId, Now};
use crate::features::peers::state::calls::{Calls, Peer};
use crate::features::peers::state::connection_pool::{ConnectionPool, Idle};
use crate::resp::RawReply;

/// The most idle connections that are kept.
const IDLE_MAX: usize = 64;

/// How long an idle connection is kept, in microseconds.
const IDLE_US: u64 = 10_000_000;

/// The most bytes of one reply; those to RESTORE are short.
const REPLY_BYTES_MAX: usize = 1 << 16;

const CANNOT_READ: &[u8] = b"IOERR error or timeout reading to target instance";
const CANNOT_WRITE: &[u8] = b"IOERR error or timeout writing to target instance";

/// The error if the connection to the target fails.
pub(crate) const CANNOT_CONNECT: &[u8] = b"IOERR error or timeout connecting to the client";

/// The arguments of MIGRATE.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MigrateOptions {
    /// The target's host.
    pub host: String,
    /// The target's port.
    pub port: u16,
    /// The target's database.
    pub target_db: i64,
    /// The time without progress after which the target has timed out, in microseconds.
    pub timeout_us: u64,
    /// The database of the keys on this server.
    pub db: usize,
    /// The keys that exist.
    pub keys: Vec<Vec<u8>>,
    /// COPY: the keys are not deleted here.
    pub copy: bool,
    /// REPLACE: existing keys of the target are replaced.
    pub replace: bool,
    /// The AUTH command to send, if any.
    pub auth: Vec<Vec<u8>>,
}

impl MigrateOptions {
    fn target(&self) -> Peer {
        let (host, port) = (self.host.clone(), self.port);
        Peer { host, port }
    }

    /// When the target times out if nothing happens from now on, in monotonic microseconds.
    fn deadline_us(&self, now: Now) -> u64 {
        now.mono_us.saturating_add(self.timeout_us)
    }
}

/// The result of a transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Outcome {
    /// The client that sent MIGRATE; `None` in a transaction or script.
    pub client: Option<ConnId>,
    /// The database of the keys.
    pub db: usize,
    /// Keys to delete: the target has acknowledged them.
    pub moved: Vec<Vec<u8>>,
    /// The error reply; `None` for OK.
    pub error: Option<Vec<u8>>,
}

/// The commands of a transfer: first those that move no key (AUTH, SELECT), then a RESTORE for each key.
pub(crate) struct Commands {
    pub(crate) bytes: Vec<u8>,
    pub(crate) setup_commands: usize,
    /// The keys, as indexes of [`MigrateOptions::keys`].
    pub(crate) keys: Vec<usize>,
}

/// All transfers.
#[derive(Debug, Default)]
pub(crate) struct Transfers {
    nested: Nested,
    /// Transfers that need a connection, in order.
    unstarted: VecDeque<Transfer>,
    under_way: BTreeMap<ConnId, Attempt>,
    /// The results of clients' transfers, in order, until they can be completed.
    ended: VecDeque<Outcome>,
    /// Idle connections, each with the database that is selected on its target, if known.
    idle: ConnectionPool<Peer, Option<i64>>,
}

/// The transfer of a transaction or script. There is at most one, since all clients wait for it.
#[derive(Debug, Default)]
enum Nested {
    #[default]
    None,
    UnderWay,
    Over(Outcome),
}

#[derive(Debug)]
struct Transfer {
    client: Option<ConnId>,
    options: MigrateOptions,
    /// The transfer's first connection was closed, and it has begun again.
    is_retry: bool,
}

/// A transfer on one connection.
#[derive(Debug)]
struct Attempt {
    transfer: Transfer,
    /// The database that is selected on the target, if known.
    selected: Option<i64>,
    /// When the target times out, in monotonic microseconds.
    until_us: u64,
    /// `None` until the connection is open and the commands are sent.
    conversation: Option<Conversation>,
}

/// The target's replies so far.
#[derive(Debug, Default)]
struct Conversation {
    /// The replies to AUTH and SELECT that are still to come.
    setup_commands: usize,
    /// AUTH or SELECT has failed: no key counts as moved.
    setup_failed: bool,
    /// The keys that were sent, and those that the target has acknowledged, as indexes of [`MigrateOptions::keys`].
    sent: Vec<usize>,
    acknowledged: Vec<usize>,
    /// The number of replies to RESTORE.
    answered: usize,
    /// The target's first error.
    error: Option<Vec<u8>>,
}

/// How an attempt has ended.
enum AttemptEnd {
    Answered,
    /// The target may have closed an idle connection long ago. No key was answered, so it is safe to begin again.
    Retry,
    Failed(&'static [u8]),
}

impl Transfers {
    /// Begins the transfer of a client's MIGRATE, or with `None` that of a transaction or script.
    pub(crate) fn begin(&mut self, client: Option<ConnId>, options: MigrateOptions) {
        if client.is_none() {
            self.nested = Nested::UnderWay;
        }
        self.unstarted.push_back(Transfer {
            client,
            options,
            is_retry: false,
        });
    }

    /// Whether no transfer is in progress or waits to be completed.
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.unstarted.is_empty() && self.under_way.is_empty() && self.ended.is_empty()
    }

    /// Whether there is nothing to do, not even for idle connections.
    #[inline]
    pub(crate) fn is_quiet(&self) -> bool {
        self.is_empty() && self.idle.len() == 0
    }

    /// Whether a transaction or script, and with it all clients, waits for a transfer.
    #[inline]
    pub(crate) fn suspends_server(&self) -> bool {
        matches!(self.nested, Nested::UnderWay)
    }

    /// Whether the transfer of a transaction or script has ended, which can continue now.
    pub(crate) fn nested_has_ended(&self) -> bool {
        matches!(self.nested, Nested::Over(_))
    }

    /// Takes the result of the transfer of a transaction or script, to complete its MIGRATE.
    pub(crate) fn take_nested(&mut self) -> Option<Outcome> {
        match core::mem::take(&mut self.nested) {
            Nested::Over(outcome) => Some(outcome),
            other => {
                self.nested = other;
                None
            }
        }
    }

    /// Takes the next ended transfer of a client; the caller completes it.
    pub(crate) fn next_ended(&mut self) -> Option<Outcome> {
        self.ended.pop_front()
    }

    /// The number of open connections, used and idle.
    pub(crate) fn connections(&self) -> usize {
        self.under_way.len() + self.idle.len()
    }

    /// When a target times out next, or an idle connection is to be closed, in monotonic microseconds.
    pub(crate) fn deadline(&self) -> Option<u64> {
        let timeouts = self.under_way.values().map(|attempt| attempt.until_us);
        timeouts.chain(self.idle.iter().map(|it| it.until_us)).min()
    }

    /// Bytes have left or arrived on a connection: restarts the timeout of its transfer.
    pub(crate) fn on_progress(&mut self, conn: ConnId, now: Now) {
        if let Some(attempt) = self.under_way.get_mut(&conn) {
            attempt.until_us = attempt.transfer.options.deadline_us(now);
        }
    }

    /// Reads the targets' replies, and ends the transfers that are answered, have failed or have timed out. `has_unsent`
    /// tells whether a connection still has bytes to send.
    pub(crate) fn read_replies(
        &mut self,
        calls: &mut Calls,
        now: Now,
        has_unsent: impl Fn(ConnId) -> bool,
    ) {
        for conn in Vec::from_iter(self.under_way.keys().copied()) {
            if let Some(attempt) = self.under_way.get_mut(&conn)
                && let Some(end) = attempt.read(calls, conn, now, has_unsent(conn))
            {
                self.end_attempt(calls, conn, end, now);
            }
        }
        let unusable = (self.idle).take_where(|idle| !calls.is_idle(idle.conn));
        close_all(calls, unusable);
    }

    /// Finds connections for new transfers, and sends their commands as soon as those are open. `new_conn` gives the ID of a
    /// new connection; `build` gets the database that is selected on the target, if known.
    pub(crate) fn send_commands(
        &mut self,
        calls: &mut Calls,
        now: Now,
        mut new_conn: impl FnMut() -> ConnId,
        build: impl Fn(&MigrateOptions, Option<i64>) -> Commands,
    ) {
        while let Some(transfer) = self.unstarted.pop_front() {
            let target = transfer.options.target();
            let idle = (!transfer.is_retry).then(|| self.idle.take_oldest(&target));
            let (conn, selected) = match idle.flatten() {
                Some(idle) => (idle.conn, idle.state),
                None => (calls.open_to_target(new_conn(), target), None),
            };
            let attempt = Attempt {
                until_us: transfer.options.deadline_us(now),
                transfer,
                selected,
                conversation: None,
            };
            self.under_way.insert(conn, attempt);
        }
        // The commands are built as late as possible, since they have the keys' remaining times to live.
        let mut answered = Vec::new();
        for (&conn, attempt) in &mut self.under_way {
            if attempt.conversation.is_none() && calls.has_sent(conn) {
                let commands = build(&attempt.transfer.options, attempt.selected);
                match commands.bytes.is_empty() {
                    true => answered.push(conn),
                    false => calls.send_encoded(conn, commands.bytes.into()),
                }
                attempt.until_us = attempt.transfer.options.deadline_us(now);
                attempt.conversation = Some(Conversation {
                    setup_commands: commands.setup_commands,
                    sent: commands.keys,
                    ..Conversation::default()
                });
            }
        }
        for conn in answered {
            self.end_attempt(calls, conn, AttemptEnd::Answered, now);
        }
        let expired = (self.idle).take_where(|idle| idle.until_us <= now.mono_us);
        close_all(calls, expired);
    }

    /// Ends all transfers with this error: this server has become a replica.
    pub(crate) fn abort(&mut self, calls: &mut Calls, error: &[u8]) {
        for (conn, attempt) in core::mem::take(&mut self.under_way) {
            calls.close(conn);
            self.end(attempt.transfer, Conversation::default(), None);
        }
        while let Some(transfer) = self.unstarted.pop_front() {
            self.end(transfer, Conversation::default(), None);
        }
        // The target may have acknowledged some keys, but a replica must not delete them by itself.
        let nested = match &mut self.nested {
            Nested::Over(outcome) => Some(outcome),
            Nested::None | Nested::UnderWay => None,
        };
        for outcome in self.ended.iter_mut().chain(nested) {
            outcome.moved.clear();
            outcome.error.get_or_insert_with(|| error.to_vec());
        }
    }

    fn end_attempt(&mut self, calls: &mut Calls, conn: ConnId, end: AttemptEnd, now: Now) {
        let Some(attempt) = self.under_way.remove(&conn) else {
            return;
        };
        let mut transfer = attempt.transfer;
        let conversation = attempt.conversation.unwrap_or_default();
        match end {
            AttemptEnd::Answered => {
                let selected = (conversation.error.is_none()).then_some(transfer.options.target_db);
                let until_us = now.mono_us.saturating_add(IDLE_US);
                (self.idle).put(transfer.options.target(), conn, selected, until_us);
                if self.idle.len() > IDLE_MAX {
                    let oldest = self.idle.iter().map(|idle| idle.serial).min();
                    close_all(calls, self.idle.take_where(|it| Some(it.serial) == oldest));
                }
                self.end(transfer, conversation, None);
            }
            AttemptEnd::Retry => {
                calls.close(conn);
                transfer.is_retry = true;
                self.unstarted.push_back(transfer);
            }
            AttemptEnd::Failed(error) => {
                calls.close(conn);
                self.end(transfer, conversation, Some(error));
            }
        }
    }

    /// Keeps the result of a transfer. An error of the target comes before a `failure` of the connection.
    fn end(&mut self, transfer: Transfer, conversation: Conversation, failure: Option<&[u8]>) {
        let options = transfer.options;
        let keys = conversation.acknowledged.iter();
        let moved = keys.filter(|_| !options.copy);
        let refusal = (conversation.error)
            .map(|text| [&b"ERR Target instance replied with error: "[..], &text].concat());
        let outcome = Outcome {
            client: transfer.client,
            db: options.db,
            moved: moved.map(|&at| options.keys[at].clone()).collect(),
            error: refusal.or(failure.map(<[u8]>::to_vec)),
        };
        match outcome.client {
            Some(_) => self.ended.push_back(outcome),
            None => self.nested = Nested::Over(outcome),
        }
    }
}

fn close_all(calls: &mut Calls, connections: Vec<Idle<Option<i64>>>) {
    for idle in connections {
        calls.close(idle.conn);
    }
}

impl Attempt {
    /// Takes the replies that have arrived. Returns how the attempt has ended, if it has.
    fn read(
        &mut self,
        calls: &mut Calls,
        conn: ConnId,
        now: Now,
        has_unsent: bool,
    ) -> Option<AttemptEnd> {
        let is_overdue = self.until_us <= now.mono_us;
        let Some(conversation) = &mut self.conversation else {
            return match calls.reply(conn) {
                // (Redis notices a refused connection only when it writes.)
                Err(_) => Some(AttemptEnd::Failed(CANNOT_WRITE)),
                // A server says nothing before it is asked.
                Ok(Some(_)) => Some(AttemptEnd::Failed(CANNOT_READ)),
                Ok(None) => is_overdue.then_some(AttemptEnd::Failed(CANNOT_CONNECT)),
            };
        };
        while !conversation.is_complete() {
            let failure = match calls.reply(conn) {
                Ok(Some(reply)) => {
                    conversation.on_reply(RawReply(&reply));
                    continue;
                }
                Err(_) if conversation.answered == 0 && !self.transfer.is_retry => {
                    return Some(AttemptEnd::Retry);
                }
                Err(_) => CANNOT_READ,
                Ok(None) if calls.partial_reply_bytes(conn) > REPLY_BYTES_MAX => CANNOT_READ,
                Ok(None) if !is_overdue => return None,
                Ok(None) if has_unsent => CANNOT_WRITE,
                Ok(None) => CANNOT_READ,
            };
            return Some(AttemptEnd::Failed(failure));
        }
        Some(AttemptEnd::Answered)
    }
}

impl Conversation {
    fn is_complete(&self) -> bool {
        self.setup_commands == 0 && self.answered == self.sent.len()
    }

    /// Handles the target's next reply. Only a status acknowledges a command: another service may listen at that address.
    fn on_reply(&mut self, reply: RawReply<'_>) {
        let is_ok = reply.status().is_some();
        if !is_ok {
            let text = reply.error().unwrap_or(b"unexpected reply");
            self.error.get_or_insert_with(|| text.to_vec());
        }
        if self.setup_commands > 0 {
            self.setup_commands -= 1;
            self.setup_failed |= !is_ok;
            return;
        }
        if is_ok && !self.setup_failed {
            self.acknowledged.push(self.sent[self.answered]);
        }
        self.answered += 1;
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::features::peers::state::calls::Want;

    fn at(ms: u64) -> Now {
        Now {
            mono_us: ms * 1000,
            unix_us: 0,
        }
    }

    /// Transfers to one target, whose part a test plays.
    #[derive(Default)]
    struct Source {
        transfers: Transfers,
        calls: Calls,
        opened: u64,
        has_unsent: bool,
    }

    impl Source {
        /// Does what the engine does after each input. Returns what is wanted of the network.
        fn advance(&mut self, now: Now) -> Vec<Want> {
            (self.transfers).read_replies(&mut self.calls, now, |_| self.has_unsent);
            let new_conn = || {
                self.opened += 1;
                ConnId::outgoing(self.opened)
            };
            let build = |options: &MigrateOptions, _| Commands {
                bytes: b"SELECT and RESTORE".to_vec(),
                setup_commands: 1,
                keys: (0..options.keys.len()).collect(),
            };
            (self.transfers).send_commands(&mut self.calls, now, new_conn, build);
            core::iter::from_fn(|| self.calls.next_want()).collect()
        }

        /// Accepts the connection that a transfer opens, if any. Returns the one on which its commands were sent.
        fn connect(&mut self, now: Now) -> ConnId {
            match self.advance(now).pop() {
                Some(Want::ConnectToTarget(conn, _)) => {
                    self.calls.on_connected(conn);
                    self.connect(now)
                }
                Some(Want::Send(conn, _)) => conn,
                other => panic!("{other:?}"),
            }
        }

        fn begin(&mut self, keys: &[&str], now: Now) -> ConnId {
            (self.transfers).begin(Some(ConnId::accepted(1, 0)), options(keys));
            self.connect(now)
        }

        fn receive(&mut self, conn: ConnId, bytes: &[u8], now: Now) -> Vec<Want> {
            self.transfers.on_progress(conn, now);
            self.calls.on_bytes(conn, bytes);
            self.advance(now)
        }

        /// Checks the next ended transfer: the names of its moved keys, joined, and its error, which is empty for OK.
        #[track_caller]
        fn expect_end(&mut self, moved: &[u8], error: &[u8]) {
            let outcome = self.transfers.next_ended().unwrap();
            assert_eq!(outcome.moved.concat(), moved);
            assert_eq!(outcome.error.unwrap_or_default(), error);
        }
    }

    fn options(keys: &[&str]) -> MigrateOptions {
        MigrateOptions {
            host: "h".into(),
            port: 1,
            timeout_us: 1_000_000,
            keys: keys.iter().map(|k| k.as_bytes().to_vec()).collect(),
            ..MigrateOptions::default()
        }
    }

    fn closes(wants: &[Want], conn: ConnId) -> bool {
        matches!(wants, [Want::Close(closed)] if *closed == conn)
    }

    #[test]
    fn a_transfer_ends_with_its_last_reply() {
        let mut source = Source::default();
        let conn = source.begin(&["a", "b", "c"], at(0));
        source.receive(conn, b"+OK\r\n+OK\r\n-BUSY", at(1));
        assert_eq!(source.transfers.next_ended(), None);
        source.receive(conn, b"KEY it is there\r\n+OK\r\n", at(2));
        let error = b"ERR Target instance replied with error: BUSYKEY it is there";
        source.expect_end(b"ac", error);
        assert!(source.transfers.is_empty());
    }

    #[test]
    fn no_key_has_moved_if_select_fails() {
        let mut source = Source::default();
        let conn = source.begin(&["a"], at(0));
        source.receive(conn, b"-ERR DB index is out of range\r\n+OK\r\n", at(1));
        let error = b"ERR Target instance replied with error: ERR DB index is out of range";
        source.expect_end(b"", error);
    }

    #[test]
    fn no_key_has_moved_if_the_target_is_another_service() {
        let mut source = Source::default();
        let mut conn = source.begin(&["a"], at(0));
        let http = b"HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n";
        source.calls.on_bytes(conn, http);
        conn = source.connect(at(1));
        source.receive(conn, http, at(2));
        source.expect_end(b"", CANNOT_READ);

        let echo = source.begin(&["a"], at(3));
        source.receive(
            echo,
            b"*1\r\n$6\r\nSELECT\r\n*1\r\n$7\r\nRESTORE\r\n",
            at(4),
        );
        let error = b"ERR Target instance replied with error: unexpected reply";
        source.expect_end(b"", error);

        conn = source.begin(&["a"], at(5));
        source.receive(conn, b"$100000000\r\n", at(6));
        let wants = source.receive(conn, &vec![b'x'; REPLY_BYTES_MAX], at(6));
        assert!(closes(&wants, conn));
        source.expect_end(b"", CANNOT_READ);
    }

    #[test]
    fn connections_are_reused_and_retried_once() {
        let mut source = Source::default();
        let first = source.begin(&["a"], at(0));
        source.receive(first, b"+OK\r\n+OK\r\n", at(1));
        source.expect_end(b"a", b"");
        assert_eq!(source.begin(&["b"], at(2)), first);
        source.calls.on_closed(first, "");
        let second = source.connect(at(3));
        assert_ne!(second, first);
        source.calls.on_closed(second, "");
        assert!(closes(&source.advance(at(4)), second));
        source.expect_end(b"", CANNOT_READ);
    }

    #[test]
    fn an_idle_connection_is_closed_after_its_time_or_when_it_speaks() {
        let mut source = Source::default();
        let conn = source.begin(&["a"], at(10));
        source.receive(conn, b"+OK\r\n+OK\r\n", at(10));
        assert!(source.advance(at(10_009)).is_empty());
        assert_eq!(source.transfers.deadline(), Some(10_010_000));
        assert!(closes(&source.advance(at(10_010)), conn));

        let conn = source.begin(&["a"], at(20_000));
        source.receive(conn, b"+OK\r\n+OK\r\n", at(20_000));
        assert!(closes(&source.receive(conn, b"+O", at(20_001)), conn));
        assert_eq!(source.transfers.connections(), 0);
    }

    #[test]
    fn the_oldest_idle_connection_makes_room() {
        let mut source = Source::default();
        let conns = Vec::from_iter((0..=IDLE_MAX).map(|_| source.begin(&["a"], at(0))));
        let answer = |&conn: &ConnId| source.receive(conn, b"+OK\r\n+OK\r\n", at(1));
        let wants = Vec::from_iter(conns.iter().rev().flat_map(answer));
        assert!(closes(&wants, conns[IDLE_MAX]));
        assert_eq!(source.transfers.connections(), IDLE_MAX);
        assert_eq!(source.begin(&["b"], at(2)), conns[IDLE_MAX - 1]);
    }

    #[test]
    fn silent_target_times_out() {
        let mut source = Source::default();
        let conn = source.begin(&["a", "b"], at(0));
        source.receive(conn, b"+OK\r\n+OK\r\n", at(900));
        assert!(source.advance(at(1800)).is_empty());
        assert!(closes(&source.advance(at(1900)), conn));
        source.expect_end(b"a", CANNOT_READ);

        source.begin(&["a"], at(2000));
        source.has_unsent = true;
        source.advance(at(3000));
        source.expect_end(b"", CANNOT_WRITE);

        (source.transfers).begin(Some(ConnId::accepted(1, 0)), options(&["k"]));
        source.advance(at(4000));
        source.advance(at(5000));
        source.expect_end(b"", CANNOT_CONNECT);
    }

    #[test]
    fn abort_ends_all_transfers_without_moving_keys() {
        let mut source = Source::default();
        let conn = source.begin(&["a"], at(0));
        source.receive(conn, b"+OK\r\n+OK\r\n", at(1));
        source.begin(&["b"], at(2));
        source.transfers.begin(None, options(&["c"]));
        assert!(source.transfers.suspends_server());
        source.transfers.abort(&mut source.calls, b"UNBLOCKED");
        source.expect_end(b"", b"UNBLOCKED");
        source.expect_end(b"", b"UNBLOCKED");
        let transfers = &mut source.transfers;
        assert!(!transfers.suspends_server() && transfers.is_quiet());
        let ended = transfers.take_nested().unwrap();
        assert!(ended.moved.is_empty() && ended.error.is_some());
        assert_eq!(transfers.take_nested(), None);
    }
}
