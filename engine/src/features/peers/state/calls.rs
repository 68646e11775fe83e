//! Connections on which this node is a client of another server: to move slots, to forward commands, to import or migrate keys.
//!
//! Their owners send commands and poll for replies; the engine carries out what is wanted of the network.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::{Bytes, BytesMut};

use crate::cluster::node::Node;
use crate::config::Config;
use crate::face::ConnId;
use crate::resp::{RawReply, ReplyFramer, encode_command, write_command};

/// Connection numbers of calls begin here, above those of the cluster bus.
const FIRST_CALL: u64 = 1 << 48;

/// What the network has to do.
#[derive(Debug)]
pub(crate) enum Want {
    /// Connect to another node of the cluster or group, or to a server whose keys are imported.
    Connect(ConnId, Peer),
    /// Connect to a target of MIGRATE, which never gets this server's password, and so need not prove who it is.
    ConnectToTarget(ConnId, Peer),
    Send(ConnId, Bytes),
    Close(ConnId),
}

/// Where a server listens for clients.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Peer {
    pub host: String,
    pub port: u16,
}

impl Peer {
    /// The address of a node of our cluster. (A node that is alone does not know its own.)
    pub(crate) fn of(node: &Node) -> Peer {
        let alone = node.ip.is_empty() && node.flags.any(crate::cluster::node::Flags::MYSELF);
        Peer {
            host: if alone { "127.0.0.1" } else { &node.ip }.into(),
            port: node.port,
        }
    }
}

/// Commands that prepare a connection. Nothing else is sent before they are answered.
#[derive(Debug, Default)]
pub(crate) struct Greeting {
    commands: Vec<u8>,
    /// For each command, whether it has to succeed.
    needed: VecDeque<bool>,
}

impl Greeting {
    /// Authenticates as nodes do with each other: by `masteruser` and `masterauth`.
    pub(crate) fn of_node(config: &Config) -> Greeting {
        let mut greeting = Greeting::default();
        match (config.user_for_peers(), config.password_for_peers()) {
            (_, []) => {}
            ([], password) => greeting.demand(&[b"AUTH", password]),
            (user, password) => greeting.demand(&[b"AUTH", user, password]),
        }
        greeting
    }

    /// Adds a command that has to succeed.
    pub(crate) fn demand(&mut self, words: &[&[u8]]) {
        write_command(&mut self.commands, words);
        self.needed.push_back(true);
    }

    /// Adds a command that only Reprise knows.
    pub(crate) fn propose(&mut self, words: &[&[u8]]) {
        write_command(&mut self.commands, words);
        self.needed.push_back(false);
    }
}

/// The time, in microseconds, for which another server may leave a command unanswered.
pub(crate) fn reply_timeout_us(config: &Config) -> u64 {
    (config.cluster_node_timeout.max(2000)).saturating_mul(1000)
}

/// Why a connection has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Ended {
    /// The connection could not be opened, so no command was sent.
    Unreachable(String),
    /// The server has answered the greeting with this error, so no command was sent.
    Refused(String),
    /// Commands may have been executed.
    Broken(String),
}

impl From<Ended> for String {
    fn from(ended: Ended) -> String {
        match ended {
            Ended::Unreachable(why) => format!("cannot connect: {why}"),
            Ended::Refused(why) => format!("the connection was refused: {why}"),
            Ended::Broken(why) => format!("the connection was lost: {why}"),
        }
    }
}

#[derive(Debug, Default)]
struct Call {
    is_connected: bool,
    greeting: Greeting,
    /// Commands that wait for the end of the greeting.
    waiting: Vec<Bytes>,
    /// What follows the replies to the greeting is not RESP.
    is_stream: bool,
    /// For each [hint](Calls::hint) whose reply is due: how many other replies come between the last such one and it.
    hints_due: VecDeque<usize>,
    /// Whether the server has accepted all hints; `None` before its first reply to one.
    takes_hints: Option<bool>,
    received: BytesMut,
    framer: ReplyFramer,
    replies: VecDeque<Bytes>,
    ended: Option<Ended>,
}

impl Call {
    fn is_ready(&self) -> bool {
        self.is_connected && self.greeting.needed.is_empty()
    }
}

/// All connections on which this node is another server's client.
#[derive(Debug, Default)]
pub(crate) struct Calls {
    calls: BTreeMap<ConnId, Call>,
    opened: u64,
    wants: VecDeque<Want>,
    /// Connections that have got replies, or ended.
    woken: Vec<ConnId>,
    /// No hints are sent, as in the recordings of earlier releases.
    pub omits_hints: bool,
}

impl Calls {
    /// Opens a connection. It has to be [closed](Calls::close), also if it has ended.
    pub(crate) fn open(&mut self, peer: Peer, greeting: Greeting) -> ConnId {
        let conn = ConnId::outgoing(FIRST_CALL + self.opened);
        self.opened += 1;
        let call = Call {
            greeting,
            ..Call::default()
        };
        self.calls.insert(conn, call);
        self.wants.push_back(Want::Connect(conn, peer));
        conn
    }

    /// Like [`Calls::open`], for a connection whose bytes after the greeting are [taken](Calls::take_stream) as they come.
    pub(crate) fn open_stream(&mut self, peer: Peer, greeting: Greeting) -> ConnId {
        let conn = self.open(peer, greeting);
        self.calls
            .entry(conn)
            .and_modify(|call| call.is_stream = true);
        conn
    }

    /// Takes the bytes that have arrived on such a connection; and why no more will, if it has ended.
    pub(crate) fn take_stream(&mut self, conn: ConnId) -> (BytesMut, Option<Ended>) {
        let call = self.calls.get_mut(&conn).expect("it was not closed");
        let bytes = call.is_ready().then(|| core::mem::take(&mut call.received));
        (bytes.unwrap_or_default(), call.ended.clone())
    }

    /// Like [`Calls::open`], for a target of MIGRATE. The caller gives the ID, which is that of a link between servers, as in
    /// the recordings of earlier releases.
    pub(crate) fn open_to_target(&mut self, conn: ConnId, peer: Peer) -> ConnId {
        self.calls.insert(conn, Call::default());
        self.wants.push_back(Want::ConnectToTarget(conn, peer));
        conn
    }

    /// Sends a command.
    pub(crate) fn send(&mut self, conn: ConnId, words: &[&[u8]]) {
        self.send_encoded(conn, encode_command(words).into());
    }

    /// Sends a command that only Reprise knows, after `between` commands since the last such one whose replies are still due.
    /// Its own reply is dropped. A server that refuses one gets no more.
    pub(crate) fn hint(&mut self, conn: ConnId, between: usize, words: &[&[u8]]) {
        let call = self.calls.get_mut(&conn);
        if let Some(call) = call.filter(|it| it.takes_hints != Some(false) && !self.omits_hints) {
            call.hints_due.push_back(between);
            self.send(conn, words);
        }
    }

    /// Whether a connection is open, and its server has accepted a hint.
    pub(crate) fn takes_hints(&self, conn: ConnId) -> bool {
        (self.calls.get(&conn)).is_some_and(|it| it.ended.is_none() && it.takes_hints == Some(true))
    }

    /// Sends commands in RESP.
    pub(crate) fn send_encoded(&mut self, conn: ConnId, commands: Bytes) {
        match self.calls.get_mut(&conn).filter(|c| c.ended.is_none()) {
            Some(call) if call.is_ready() => self.wants.push_back(Want::Send(conn, commands)),
            Some(call) => call.waiting.push(commands),
            None => {}
        }
    }

    /// Takes the next reply, if it has arrived.
    pub(crate) fn reply(&mut self, conn: ConnId) -> Result<Option<Bytes>, Ended> {
        let call = self.calls.get_mut(&conn).expect("it was not closed");
        match (call.replies.pop_front(), &call.ended) {
            (None, Some(ended)) => Err(ended.clone()),
            (reply, _) => Ok(reply),
        }
    }

    /// Like [`Calls::reply`], where an error is a failure, too.
    pub(crate) fn success(&mut self, conn: ConnId) -> Result<Option<Bytes>, String> {
        let reply = self.reply(conn)?;
        match reply.as_ref().and_then(|reply| RawReply(reply).error()) {
            Some(error) => Err(String::from_utf8_lossy(error).into_owned()),
            None => Ok(reply),
        }
    }

    /// Whether no more replies will arrive.
    pub(crate) fn has_ended(&self, conn: ConnId) -> bool {
        self.calls
            .get(&conn)
            .is_some_and(|call| call.ended.is_some())
    }

    /// The bytes that have arrived of an incomplete reply.
    pub(crate) fn partial_reply_bytes(&self, conn: ConnId) -> usize {
        self.calls.get(&conn).map_or(0, |call| call.received.len())
    }

    /// Whether a connection is open, and nothing has arrived on it that was not taken.
    pub(crate) fn is_idle(&self, conn: ConnId) -> bool {
        (self.calls.get(&conn)).is_some_and(|call| {
            call.ended.is_none() && call.replies.is_empty() && call.received.is_empty()
        })
    }

    /// Whether commands may have reached the server.
    pub(crate) fn has_sent(&self, conn: ConnId) -> bool {
        self.calls.get(&conn).is_some_and(Call::is_ready)
    }

    /// Closes a connection and forgets it.
    pub(crate) fn close(&mut self, conn: ConnId) {
        if self.calls.remove(&conn).is_some() {
            self.wants.push_back(Want::Close(conn));
        }
    }

    /// The connections that have got replies or ended since the last call.
    pub(crate) fn take_woken(&mut self) -> Vec<ConnId> {
        core::mem::take(&mut self.woken)
    }

    /// The next thing for the network to do.
    pub(crate) fn next_want(&mut self) -> Option<Want> {
        self.wants.pop_front()
    }

    /// A connection is established.
    pub(crate) fn on_connected(&mut self, conn: ConnId) {
        let Some(call) = self.calls.get_mut(&conn) else {
            return;
        };
        call.is_connected = true;
        let greeting = core::mem::take(&mut call.greeting.commands);
        if !greeting.is_empty() {
            self.wants.push_back(Want::Send(conn, greeting.into()));
        }
        self.send_waiting(conn);
    }

    fn send_waiting(&mut self, conn: ConnId) {
        if let Some(call) = self.calls.get_mut(&conn).filter(|call| call.is_ready()) {
            let waiting = call.waiting.drain(..);
            (self.wants).extend(waiting.map(|commands| Want::Send(conn, commands)));
        }
    }

    /// Bytes have arrived.
    pub(crate) fn on_bytes(&mut self, conn: ConnId, bytes: &[u8]) {
        let Some(call) = self.calls.get_mut(&conn).filter(|c| c.ended.is_none()) else {
            return;
        };
        self.woken.push(conn);
        call.received.extend_from_slice(bytes);
        while !(call.is_stream && call.is_ready())
            && let Some(framed) = call.framer.frame(&call.received).transpose()
        {
            let Ok(len) = framed else {
                call.ended = Some(Ended::Broken("its reply is not valid".into()));
                return;
            };
            let reply = call.received.split_to(len).freeze();
            match (call.greeting.needed.front(), RawReply(&reply).error()) {
                (None, error) if call.hints_due.front() == Some(&0) => {
                    call.hints_due.pop_front();
                    call.takes_hints = Some(error.is_none() && call.takes_hints != Some(false));
                }
                (None, _) => {
                    if let Some(between) = call.hints_due.front_mut() {
                        *between -= 1;
                    }
                    call.replies.push_back(reply);
                }
                (Some(true), Some(error)) => {
                    call.ended = Some(Ended::Refused(String::from_utf8_lossy(error).into()));
                    return;
                }
                (Some(_), _) => drop(call.greeting.needed.pop_front()),
            }
        }
        if call.received.is_empty() {
            // (The buffer may be as large as the largest reply.)
            call.received = BytesMut::new();
        }
        self.send_waiting(conn);
    }

    /// The server at the other end must not be greeted, for this reason.
    pub(crate) fn on_refused(&mut self, conn: ConnId, why: &str) {
        if let Some(call) = self.calls.get_mut(&conn) {
            call.ended.get_or_insert(Ended::Refused(why.into()));
            self.woken.push(conn);
        }
    }

    /// A connection was closed, or could not be opened.
    pub(crate) fn on_closed(&mut self, conn: ConnId, reason: &str) {
        let Some(call) = self.calls.get_mut(&conn) else {
            return;
        };
        let reason = if reason.is_empty() { "closed" } else { reason }.into();
        let ended = match call.is_ready() {
            true => Ended::Broken(reason),
            false => Ended::Unreachable(reason),
        };
        call.ended.get_or_insert(ended);
        self.woken.push(conn);
    }
}
