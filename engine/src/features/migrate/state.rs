//! The transfers of MIGRATE: what each has sent and received, idle connections that later transfers can use, and the
//! keys that are locked meanwhile.
//!
//! ```text
//! Waiting ── a connection is idle ─────────────────┐
//!    │                                             ▼
//!    └─ Opening ── connected ────────────────▶ Talking ── last reply ──▶ Over
//!          └─ refused or timed out ─▶ Over        └─ closed before the first reply: back to Waiting, once
//! ```
//!
//! Redis blocks the whole server until the target has answered; here only the keys are locked. A key that is being
//! migrated can be read, but writes to it wait until the transfer is over , so that the value
//! that is deleted is the one that was sent. Only keys that the target has acknowledged are deleted.
//!
//! In a transaction or script, the commands after MIGRATE must run in the same atomic unit. So all clients wait until
//! its transfer is over ([`Transfers::suspends_server`]).

use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;

use crate::face::{ConnId, Now};
use crate::features::peers::state::calls::Peer;
use crate::features::peers::state::connection_pool::{ConnectionPool, Idle};

/// Most idle connections.
const IDLE_MAX: usize = 64;

/// How long an idle connection is kept, in microseconds.
const IDLE_US: u64 = 10_000_000;

/// Most bytes of a line in a reply; replies to RESTORE are short.
const LINE_BYTES_MAX: usize = 1 << 16;

/// The error if the connection to the target fails.
pub(crate) const CANNOT_CONNECT: &[u8] = b"IOERR error or timeout connecting to the client";

/// The arguments of MIGRATE.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MigrateOptions {
    /// The target's host.
    pub host: String,
    /// The target's port.
    pub port: u16,
    /// The target's database.
    pub target_db: i64,
    /// The target times out after so many microseconds without progress.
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
}

/// The result of a transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// The client that sent MIGRATE; `None` in a transaction or script.
    pub client: Option<ConnId>,
    /// The database of the keys.
    pub db: usize,
    /// Keys to delete: the target has acknowledged them.
    pub moved: Vec<Vec<u8>>,
    /// The error reply; `None` for OK.
    pub error: Option<Vec<u8>>,
}

/// The conversation with the target after the commands were sent.
#[derive(Debug)]
struct Conversation {
    conn: ConnId,
    /// When the target times out, in monotonic microseconds.
    until_us: u64,
    /// Pending replies to AUTH and SELECT.
    setup_commands: usize,
    /// The keys that were sent, as indexes of `MigrateOptions::keys`.
    sent: Vec<usize>,
    /// Replies to RESTORE that were received.
    answered: usize,
    /// The beginning of an incomplete line.
    line: Vec<u8>,
    /// The target's first error reply.
    error: Option<Vec<u8>>,
    /// AUTH or SELECT has failed: no key counts as moved.
    setup_failed: bool,
    /// The keys that the target has acknowledged, as indexes of `MigrateOptions::keys`.
    acknowledged: Vec<usize>,
}

#[derive(Debug)]
enum Stage {
    Waiting,
    Opening { conn: ConnId, until_us: u64 },
    Talking(Conversation),
}

#[derive(Debug)]
struct Transfer {
    client: Option<ConnId>,
    options: MigrateOptions,
    stage: Stage,
    /// The connection was closed once, and the transfer began again.
    retried: bool,
}

/// What a transfer needs next from the engine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Need {
    /// A new connection: see [`Transfers::opening`].
    Connection {
        /// Which transfer.
        ticket: u64,
        /// The target's host.
        host: String,
        /// The target's port.
        port: u16,
    },
    /// The commands, sent over this connection: see [`Transfers::sent`].
    Commands {
        /// Which transfer.
        ticket: u64,
        /// The connection.
        conn: ConnId,
        /// The database that is selected on the target, if known.
        selected: Option<i64>,
    },
}

/// The transfer of a transaction or script. There is at most one, since all clients wait for it.
#[derive(Debug, Default)]
enum Nested {
    #[default]
    None,
    UnderWay,
    Over(Outcome),
}

/// All transfers.
#[derive(Debug, Default)]
pub struct Transfers {
    nested: Nested,
    under_way: BTreeMap<u64, Transfer>,
    next_ticket: u64,
    /// The transfer that uses each connection.
    connections_in_use: BTreeMap<ConnId, u64>,
    /// What transfers need, in order.
    needs: VecDeque<Need>,
    /// Idle connections, each with the database that is selected on its target, if known.
    idle: ConnectionPool<Peer, Option<i64>>,
    /// The results of clients' transfers that have ended, in order.
    ended: VecDeque<Outcome>,
    /// Connections to close.
    to_close: Vec<ConnId>,
}

impl Transfers {
    /// Begins the transfer of a MIGRATE in a transaction or script: see [`Transfers::suspends_server`].
    pub fn begin_nested(&mut self, options: MigrateOptions) {
        self.nested = Nested::UnderWay;
        self.start(None, options);
    }

    /// Begins the transfer of a client's MIGRATE.
    pub fn begin(&mut self, client: ConnId, options: MigrateOptions) {
        self.start(Some(client), options);
    }

    fn start(&mut self, client: Option<ConnId>, options: MigrateOptions) {
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        let transfer = Transfer {
            client,
            options,
            stage: Stage::Waiting,
            retried: false,
        };
        self.under_way.insert(ticket, transfer);
        self.look_for_connection(ticket);
    }

    /// Whether no transfer is in progress or waits to be completed.
    pub fn is_empty(&self) -> bool {
        self.under_way.is_empty() && self.ended.is_empty()
    }

    /// Whether a transaction or script, and with it all clients, waits for a transfer.
    #[inline]
    pub fn suspends_server(&self) -> bool {
        matches!(self.nested, Nested::UnderWay)
    }

    /// Whether the transfer of a transaction or script has ended, which can continue now.
    pub fn nested_has_ended(&self) -> bool {
        matches!(self.nested, Nested::Over(_))
    }

    /// Takes the result of the transfer of a transaction or script, to complete its MIGRATE.
    pub fn take_nested(&mut self) -> Option<Outcome> {
        if !self.nested_has_ended() {
            return None;
        }
        match core::mem::take(&mut self.nested) {
            Nested::Over(outcome) => Some(outcome),
            Nested::None | Nested::UnderWay => None,
        }
    }

    /// Whether there is nothing to do, not even for idle connections.
    #[inline]
    pub fn is_quiet(&self) -> bool {
        self.is_empty() && self.idle.len() == 0 && self.to_close.is_empty()
    }

    /// The number of open connections, used and idle.
    pub fn connections(&self) -> usize {
        self.connections_in_use.len() + self.idle.len()
    }

    /// What the next transfer needs.
    pub fn next_need(&mut self) -> Option<Need> {
        self.needs.pop_front()
    }

    /// The arguments of a transfer's MIGRATE.
    pub fn options(&self, ticket: u64) -> Option<&MigrateOptions> {
        self.under_way
            .get(&ticket)
            .map(|transfer| &transfer.options)
    }

    /// The connection that a transfer needs is being opened.
    pub fn opening(&mut self, ticket: u64, conn: ConnId, now: Now) {
        if let Some(transfer) = self.under_way.get_mut(&ticket) {
            let until_us = now.mono_us.saturating_add(transfer.options.timeout_us);
            transfer.stage = Stage::Opening { conn, until_us };
            self.connections_in_use.insert(conn, ticket);
        }
    }

    /// A connection was established.
    pub fn opened(&mut self, conn: ConnId) {
        if let Some(&ticket) = self.connections_in_use.get(&conn) {
            self.needs.push_back(Need::Commands {
                ticket,
                conn,
                selected: None,
            });
        }
    }

    /// The commands were sent: `setup_commands` that move no key (AUTH, SELECT), then a RESTORE for each of `keys`.
    pub fn sent(
        &mut self,
        ticket: u64,
        conn: ConnId,
        setup_commands: usize,
        keys: Vec<usize>,
        now: Now,
    ) {
        let Some(transfer) = self.under_way.get_mut(&ticket) else {
            return;
        };
        transfer.stage = Stage::Talking(Conversation {
            conn,
            until_us: now.mono_us.saturating_add(transfer.options.timeout_us),
            setup_commands,
            sent: keys,
            answered: 0,
            line: Vec::new(),
            error: None,
            setup_failed: false,
            acknowledged: Vec::new(),
        });
        self.end_if_answered(ticket, now);
    }

    /// The network has taken some of the commands: restarts the timeout.
    pub fn progress(&mut self, conn: ConnId, now: Now) {
        let Some(transfer) =
            (self.connections_in_use.get(&conn)).and_then(|ticket| self.under_way.get_mut(ticket))
        else {
            return;
        };
        if let Stage::Talking(conversation) = &mut transfer.stage {
            conversation.until_us = now.mono_us.saturating_add(transfer.options.timeout_us);
        }
    }

    /// Handles bytes from the target.
    pub fn receive(&mut self, conn: ConnId, bytes: &[u8], now: Now) {
        let Some(&ticket) = self.connections_in_use.get(&conn) else {
            // Unexpected bytes on an idle connection: close it.
            return self.drop_idle(|idle| idle.conn == conn);
        };
        self.progress(conn, now);
        let Some(Transfer {
            stage: Stage::Talking(conversation),
            ..
        }) = self.under_way.get_mut(&ticket)
        else {
            return;
        };
        for piece in bytes.split_inclusive(|&b| b == b'\n') {
            conversation.line.extend_from_slice(piece);
            if conversation.line.ends_with(b"\n") {
                let line = core::mem::take(&mut conversation.line);
                conversation.reply(line.trim_ascii_end());
            }
        }
        if conversation.line.len() > LINE_BYTES_MAX {
            self.to_close.push(conn);
            return self.connection_failed(conn, FailedStep::Reading, false);
        }
        self.end_if_answered(ticket, now);
    }

    /// A connection was closed.
    pub fn closed(&mut self, conn: ConnId) {
        drop(self.idle.take_where(|idle| idle.conn == conn));
        self.connection_failed(conn, FailedStep::Reading, true);
    }

    /// Ends transfers that have timed out, and closes connections that were idle for too long. `unsent` tells whether
    /// a connection still has bytes to send.
    pub fn end_timed_out(&mut self, now: Now, unsent: impl Fn(ConnId) -> bool) {
        let overdue: Vec<ConnId> = (self.under_way.values())
            .filter_map(|transfer| transfer.stage.deadline())
            .filter(|&(until, _)| until <= now.mono_us)
            .map(|(_, conn)| conn)
            .collect();
        for conn in overdue {
            let fault = if unsent(conn) {
                FailedStep::Writing
            } else {
                FailedStep::Reading
            };
            self.to_close.push(conn);
            self.connection_failed(conn, fault, false);
        }
        self.drop_idle(|idle| idle.until_us <= now.mono_us);
    }

    /// Ends all transfers with this error: this server has become a replica.
    pub fn abort(&mut self, error: &[u8]) {
        self.needs.clear();
        self.to_close.extend(self.connections_in_use.keys());
        self.connections_in_use.clear();
        for (_, transfer) in core::mem::take(&mut self.under_way) {
            let outcome = Outcome {
                client: transfer.client,
                db: transfer.options.db,
                moved: Vec::new(),
                error: Some(error.to_vec()),
            };
            self.store_outcome(outcome);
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

    /// The next connection to close.
    pub fn next_to_close(&mut self) -> Option<ConnId> {
        self.to_close.pop()
    }

    /// Whether a transfer has ended and must be completed.
    pub fn has_ended(&self) -> bool {
        !self.ended.is_empty()
    }

    /// Takes the next ended transfer; the caller completes it.
    pub(crate) fn next_ended(&mut self) -> Option<Outcome> {
        self.ended.pop_front()
    }

    fn store_outcome(&mut self, outcome: Outcome) {
        match outcome.client {
            Some(_) => self.ended.push_back(outcome),
            None => self.nested = Nested::Over(outcome),
        }
    }

    /// When [`Transfers::end_timed_out`] is due next, in monotonic microseconds.
    pub fn deadline(&self) -> Option<u64> {
        let talks = (self.under_way.values()).filter_map(|t| Some(t.stage.deadline()?.0));
        talks.chain(self.idle.iter().map(|i| i.until_us)).min()
    }

    /// Assigns an idle connection to a transfer, or requests a new one.
    fn look_for_connection(&mut self, ticket: u64) {
        let Some(transfer) = self.under_way.get(&ticket) else {
            return;
        };
        let target = transfer.options.target();
        let kept = (!transfer.retried).then(|| self.idle.take_oldest(&target));
        let need = match kept.flatten() {
            Some(idle) => {
                self.connections_in_use.insert(idle.conn, ticket);
                Need::Commands {
                    ticket,
                    conn: idle.conn,
                    selected: idle.state,
                }
            }
            None => Need::Connection {
                ticket,
                host: target.host,
                port: target.port,
            },
        };
        self.needs.push_back(need);
    }

    fn drop_idle(&mut self, which: impl Fn(&Idle<Option<i64>>) -> bool) {
        let mut dropped = self.idle.take_where(which);
        dropped.sort_by_key(|idle| idle.serial);
        self.to_close.extend(dropped.iter().map(|idle| idle.conn));
    }

    /// If all replies were received: ends the transfer, and keeps its connection for the next one.
    fn end_if_answered(&mut self, ticket: u64, now: Now) {
        let Some(Transfer {
            stage: Stage::Talking(conversation),
            options,
            ..
        }) = self.under_way.get(&ticket)
        else {
            return;
        };
        if conversation.setup_commands > 0 || conversation.answered < conversation.sent.len() {
            return;
        }
        let selected = conversation.error.is_none().then_some(options.target_db);
        let until_us = now.mono_us.saturating_add(IDLE_US);
        self.connections_in_use.remove(&conversation.conn);
        (self.idle).put(options.target(), conversation.conn, selected, until_us);
        if self.idle.len() > IDLE_MAX {
            let oldest = self.idle.iter().map(|idle| idle.serial).min();
            self.drop_idle(|idle| Some(idle.serial) == oldest);
        }
        self.end(ticket, None);
    }

    /// Ends or restarts the transfer of a connection that has failed.
    fn connection_failed(&mut self, conn: ConnId, fault: FailedStep, may_retry: bool) {
        let Some(ticket) = self.connections_in_use.remove(&conn) else {
            return;
        };
        self.needs
            .retain(|need| !matches!(need, Need::Commands { conn: c, .. } if *c == conn));
        let Some(transfer) = self.under_way.get_mut(&ticket) else {
            return;
        };
        let fault = match &transfer.stage {
            // (Redis notices a refused connection only when it writes.)
            Stage::Opening { .. } if may_retry => FailedStep::Writing,
            Stage::Opening { .. } => FailedStep::Connecting,
            Stage::Waiting => fault,
            Stage::Talking(conversation) if conversation.answered > 0 => fault,
            Stage::Talking(_) if !may_retry || transfer.retried => fault,
            // The target may have closed an idle connection long ago. Nothing was acknowledged, so it is safe to
            // begin again.
            Stage::Talking(_) => {
                transfer.retried = true;
                transfer.stage = Stage::Waiting;
                return self.look_for_connection(ticket);
            }
        };
        self.end(ticket, Some(fault));
    }

    fn end(&mut self, ticket: u64, fault: Option<FailedStep>) {
        let Some(transfer) = self.under_way.remove(&ticket) else {
            return;
        };
        let Transfer {
            client,
            options,
            stage,
            ..
        } = transfer;
        let (mut error, mut moved) = (None, Vec::new());
        if let Stage::Talking(conversation) = stage {
            error = conversation.error.map(|line| {
                let mut text = b"ERR Target instance replied with error: ".to_vec();
                text.extend_from_slice(&line);
                text
            });
            if !options.copy {
                let keys = conversation.acknowledged.iter();
                moved = keys.map(|&i| options.keys[i].clone()).collect();
            }
        }
        let outcome = Outcome {
            client,
            db: options.db,
            moved,
            error: error.or(fault.map(|fault| fault.text().to_vec())),
        };
        self.store_outcome(outcome);
    }
}

impl Stage {
    /// When the target times out, and on which connection.
    fn deadline(&self) -> Option<(u64, ConnId)> {
        match self {
            Stage::Waiting => None,
            Stage::Opening { conn, until_us } => Some((*until_us, *conn)),
            Stage::Talking(conversation) => Some((conversation.until_us, conversation.conn)),
        }
    }
}

impl Conversation {
    /// Handles the target's next reply, without the line end.
    fn reply(&mut self, line: &[u8]) {
        let error = line.strip_prefix(b"-");
        if let Some(error) = error {
            self.error.get_or_insert_with(|| error.to_vec());
        }
        if self.setup_commands > 0 {
            self.setup_commands -= 1;
            self.setup_failed |= error.is_some();
        } else if let Some(&key) = self.sent.get(self.answered) {
            self.answered += 1;
            if error.is_none() && !self.setup_failed {
                self.acknowledged.push(key);
            }
        }
    }
}

/// What failed, for the error message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FailedStep {
    Connecting,
    Reading,
    Writing,
}

impl FailedStep {
    fn text(self) -> &'static [u8] {
        match self {
            FailedStep::Connecting => CANNOT_CONNECT,
            FailedStep::Reading => b"IOERR error or timeout reading to target instance",
            FailedStep::Writing => b"IOERR error or timeout writing to target instance",
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    const CLIENT: fn() -> ConnId = || ConnId::accepted(1, 0);

    fn at(ms: u64) -> Now {
        Now {
            mono_us: ms * 1000,
            unix_us: 0,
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

    /// Begins a transfer, connects and sends its commands; returns the connection.
    fn begun(transfers: &mut Transfers, n: u64, keys: &[&str], now: Now) -> ConnId {
        transfers.begin(CLIENT(), options(keys));
        let (ticket, conn) = match transfers.next_need() {
            Some(Need::Connection { ticket, .. }) => {
                let conn = ConnId::outgoing(n);
                transfers.opening(ticket, conn, now);
                transfers.opened(conn);
                assert!(
                    matches!(transfers.next_need(), Some(Need::Commands { conn: c, .. }) if c == conn)
                );
                (ticket, conn)
            }
            Some(Need::Commands { ticket, conn, .. }) => (ticket, conn),
            None => panic!("it needs something"),
        };
        transfers.sent(ticket, conn, 1, (0..keys.len()).collect(), now);
        conn
    }

    #[test]
    fn a_transfer_ends_with_its_last_reply() {
        let mut transfers = Transfers::default();
        let conn = begun(&mut transfers, 1, &["a", "b", "c"], at(0));
        transfers.receive(conn, b"+OK\r\n+OK\r\n-BUSY", at(1));
        assert!(transfers.next_ended().is_none());
        transfers.receive(conn, b"KEY it is there\r\n+OK\r\n", at(2));
        assert!(transfers.has_ended());
        let ended = transfers.next_ended().unwrap();
        assert_eq!(ended.moved, [b"a".to_vec(), b"c".to_vec()]);
        assert_eq!(
            ended.error.unwrap(),
            b"ERR Target instance replied with error: BUSYKEY it is there"
        );
        assert!(transfers.is_empty());
    }

    #[test]
    fn no_key_has_moved_if_select_fails() {
        let mut transfers = Transfers::default();
        let conn = begun(&mut transfers, 1, &["a"], at(0));
        transfers.receive(conn, b"-ERR DB index is out of range\r\n+OK\r\n", at(1));
        let ended = transfers.next_ended().unwrap();
        assert_eq!(ended.moved, Vec::<Vec<u8>>::new());
        assert!(ended.error.unwrap().ends_with(b"out of range"));
    }

    #[test]
    fn connections_are_reused_and_retried_once() {
        let mut transfers = Transfers::default();
        let conn = begun(&mut transfers, 1, &["a"], at(0));
        transfers.receive(conn, b"+OK\r\n+OK\r\n", at(1));
        assert_eq!(begun(&mut transfers, 2, &["b"], at(2)), conn);
        transfers.closed(conn);
        // It tries again over a new connection.
        let Some(Need::Connection { ticket, .. }) = transfers.next_need() else {
            panic!("it tries again");
        };
        let conn = ConnId::outgoing(3);
        transfers.opening(ticket, conn, at(3));
        transfers.opened(conn);
        let selected = match transfers.next_need() {
            Some(Need::Commands { selected, .. }) => selected,
            other => panic!("{other:?}"),
        };
        assert_eq!(selected, None);
        transfers.sent(ticket, conn, 1, vec![0], at(3));
        transfers.closed(conn);
        assert_eq!(transfers.next_need(), None);
        let errors: Vec<_> = core::iter::from_fn(|| transfers.next_ended())
            .map(|o| o.error)
            .collect();
        let expected = b"IOERR error or timeout reading to target instance".to_vec();
        assert_eq!(errors, [None, Some(expected)]);
        let conn = begun(&mut transfers, 4, &["a"], at(10));
        transfers.receive(conn, b"+OK\r\n+OK\r\n", at(10));
        transfers.end_timed_out(at(10_009), |_| false);
        assert_eq!(transfers.next_to_close(), None);
        assert_eq!(transfers.deadline(), Some(10_010_000));
        transfers.end_timed_out(at(10_010), |_| false);
        assert_eq!(transfers.next_to_close(), Some(conn));
        assert_eq!(transfers.connections(), 0);
    }

    #[test]
    fn the_oldest_idle_connection_makes_room() {
        let mut transfers = Transfers::default();
        let conns: Vec<_> = (0..=IDLE_MAX as u64)
            .map(|n| begun(&mut transfers, n, &["a"], at(0)))
            .collect();
        for &conn in conns.iter().rev() {
            transfers.receive(conn, b"+OK\r\n+OK\r\n", at(1));
        }
        assert_eq!(transfers.connections(), IDLE_MAX);
        assert_eq!(transfers.next_to_close(), Some(conns[IDLE_MAX]));
        assert_eq!(transfers.next_to_close(), None);
        assert_eq!(
            begun(&mut transfers, 99, &["b"], at(2)),
            conns[IDLE_MAX - 1]
        );
    }

    #[test]
    fn silent_target_times_out() {
        let mut transfers = Transfers::default();
        let conn = begun(&mut transfers, 1, &["a", "b"], at(0));
        transfers.receive(conn, b"+OK\r\n+OK\r\n", at(900));
        transfers.end_timed_out(at(1800), |_| false);
        assert!(transfers.next_ended().is_none());
        transfers.end_timed_out(at(1900), |_| false);
        let ended = transfers.next_ended().unwrap();
        assert_eq!(ended.moved, [b"a".to_vec()]);
        assert!(
            ended
                .error
                .unwrap()
                .starts_with(b"IOERR error or timeout reading")
        );
        assert_eq!(transfers.next_to_close(), Some(conn));
        let conn = begun(&mut transfers, 2, &["a"], at(2000));
        transfers.end_timed_out(at(3000), |c| c == conn);
        let ended = transfers.next_ended().unwrap();
        assert!(
            ended
                .error
                .unwrap()
                .starts_with(b"IOERR error or timeout writing")
        );
        transfers.begin(CLIENT(), options(&["k"]));
        let Some(Need::Connection { ticket, .. }) = transfers.next_need() else {
            panic!("it needs a connection");
        };
        transfers.opening(ticket, ConnId::outgoing(3), at(4000));
        transfers.end_timed_out(at(5000), |_| false);
        let ended = transfers.next_ended().unwrap();
        assert!(
            ended
                .error
                .unwrap()
                .starts_with(b"IOERR error or timeout connecting")
        );
    }

    #[test]
    fn abort_ends_all_transfers_without_moving_keys() {
        let mut transfers = Transfers::default();
        let conn = begun(&mut transfers, 1, &["a"], at(0));
        transfers.receive(conn, b"+OK\r\n+OK\r\n", at(1));
        begun(&mut transfers, 2, &["b"], at(2));
        transfers.abort(b"UNBLOCKED");
        for _ in 0..2 {
            let ended = transfers.next_ended().unwrap();
            assert!(ended.moved.is_empty());
            assert_eq!(ended.error.as_deref(), Some(&b"UNBLOCKED"[..]));
        }
        transfers.begin_nested(options(&["c"]));
        assert!(transfers.suspends_server());
        transfers.abort(b"UNBLOCKED");
        assert!(!transfers.suspends_server() && transfers.next_ended().is_none());
        let ended = transfers.take_nested().unwrap();
        assert!(
            ended.moved.is_empty() && ended.error.is_some() && transfers.take_nested().is_none()
        );
        assert!(transfers.is_empty());
    }
}
