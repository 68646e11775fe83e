//! The connections to servers and other sentinels.
//!
//! A link has one connection for commands and, to servers, one that is subscribed to the hello messages. Requests are
//! pipelined: each connection knows who asked what, in order. A sentinel that watches several groups with us has one
//! link, which these groups share.

use super::instance::{InstanceId, Kind};
use super::reply;
use super::{Action, Sentinel};
use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::resp::{InvalidReply, RawReply, write_command};
use reprise_base::{ConnId, LogLevel, Now};

/// Identifies a link.
pub(crate) type LinkId = u64;

/// Periodic requests stop while this many have no reply, for each user of the link.
const UNANSWERED_MAX: usize = 100;

/// The purpose of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Channel {
    /// Commands and their replies.
    Commands,
    /// Hello messages of other sentinels.
    Hello,
}

/// What a request asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Question {
    /// Nothing: the effect shows in INFO.
    Nothing,
    /// Whether the primary has begun to hand over.
    Handover,
    /// INFO.
    Info,
    /// Whether the primary is down, and for a vote.
    IsDown,
    /// PING.
    Ping,
    /// PUBLISH of a hello message.
    Publish,
}

/// A connection.
#[derive(Clone, Debug)]
pub(crate) struct Connection {
    conn: ConnId,
    open: bool,
    /// When we began to connect.
    since_ms: u64,
    /// Our own address on it, once it is open.
    local_ip: String,
    received: Vec<u8>,
    /// Requests that wait until it is open.
    waiting: Vec<u8>,
    asked: VecDeque<(InstanceId, Question)>,
}

/// The connections to a server or sentinel, and whether it answers.
#[derive(Clone, Debug)]
pub(crate) struct Link {
    /// The instances that use it.
    pub users: Vec<InstanceId>,
    commands: Option<Connection>,
    hello: Option<Connection>,
    /// When we last tried to connect.
    tried_ms: Option<u64>,
    /// When a message last came on the connection for hello messages.
    pub heard_ms: u64,
    /// Since when a ping has no answer.
    pub ping_unanswered_ms: Option<u64>,
    /// When the last ping was sent.
    pub pinged_ms: Option<u64>,
    /// When a ping was last answered as by a healthy server.
    pub available_ms: u64,
    /// When a ping was last answered at all.
    pub answered_ms: u64,
    /// The server wants a password that we do not have, and the log says so.
    refused: bool,
}

impl Link {
    /// A link that counts as unanswered from now on, so that an instance that never answers is found to be down.
    fn new(now_ms: u64, user: InstanceId) -> Link {
        Link {
            users: Vec::from([user]),
            commands: None,
            hello: None,
            tried_ms: None,
            heard_ms: now_ms,
            ping_unanswered_ms: Some(now_ms),
            pinged_ms: None,
            available_ms: now_ms,
            answered_ms: now_ms,
            refused: false,
        }
    }

    fn connection(&mut self, channel: Channel) -> &mut Option<Connection> {
        match channel {
            Channel::Commands => &mut self.commands,
            Channel::Hello => &mut self.hello,
        }
    }

    /// Whether the link has all connections that an instance of this kind needs, or they are being opened.
    pub(crate) fn is_connected(&self, kind: Kind) -> bool {
        self.commands.is_some() && (kind == Kind::Sentinel || self.hello.is_some())
    }

    /// Requests without reply.
    pub(crate) fn unanswered(&self) -> usize {
        let connections = [&self.commands, &self.hello].into_iter().flatten();
        connections.map(|connection| connection.asked.len()).sum()
    }

    /// Whether periodic requests may be sent.
    pub(crate) fn keeps_up(&self) -> bool {
        self.unanswered() < UNANSWERED_MAX * self.users.len()
    }

    /// Whether this question of an instance has no reply yet.
    pub(crate) fn awaits(&self, user: InstanceId, question: Question) -> bool {
        let commands = self.commands.as_ref();
        commands.is_some_and(|commands| commands.asked.contains(&(user, question)))
    }

    /// Since when a connection exists.
    pub(crate) fn connected_since_ms(&self, channel: Channel) -> Option<u64> {
        let connection = match channel {
            Channel::Commands => &self.commands,
            Channel::Hello => &self.hello,
        };
        connection.as_ref().map(|connection| connection.since_ms)
    }

    /// Our own address as the peer sees it; `None` while the connection for commands is not open.
    pub(crate) fn local_ip(&self) -> Option<&str> {
        let commands = self.commands.as_ref()?;
        (!commands.local_ip.is_empty()).then_some(&commands.local_ip)
    }
}

impl Sentinel {
    pub(super) fn add_link(&mut self, user: InstanceId) -> LinkId {
        self.last_link += 1;
        self.links
            .insert(self.last_link, Link::new(self.now_ms, user));
        self.last_link
    }

    /// An instance no longer uses a link: without users it is closed.
    pub(super) fn leave_link(&mut self, link: LinkId, user: InstanceId) {
        let Some(left) = self.links.get_mut(&link) else {
            return;
        };
        left.users.retain(|other| *other != user);
        if left.users.is_empty() {
            self.disconnect(link);
            self.links.remove(&link);
        }
    }

    /// Lets an instance use another one's link in place of its own.
    pub(super) fn share_link(&mut self, user: InstanceId, shared: LinkId) {
        let Some(instance) = self.instances.get_mut(&user) else {
            return;
        };
        let own = core::mem::replace(&mut instance.link, shared);
        self.leave_link(own, user);
        if let Some(link) = self.links.get_mut(&shared) {
            link.users.push(user);
        }
    }

    /// The link of an instance.
    pub(super) fn link_of(&self, id: InstanceId) -> Option<&Link> {
        self.links.get(&self.instances.get(&id)?.link)
    }

    /// Closes both connections of a link; they are opened again.
    pub(super) fn disconnect(&mut self, link: LinkId) {
        self.disconnect_channel(link, Channel::Commands);
        self.disconnect_channel(link, Channel::Hello);
    }

    pub(super) fn disconnect_channel(&mut self, link: LinkId, channel: Channel) {
        let connection = self.links.get_mut(&link).map(|l| l.connection(channel));
        if let Some(connection) = connection.and_then(Option::take) {
            self.conns.remove(&connection.conn);
            let conn = connection.conn;
            self.act(Action::Close { conn });
        }
    }

    /// Opens the missing connections of an instance, and introduces us.
    pub(super) fn reconnect(&mut self, id: InstanceId) {
        let Some(instance) = self.instances.get(&id) else {
            return;
        };
        let (kind, link_id, port) = (instance.kind, instance.link, instance.address.port);
        let pause = self.ping_period(instance.group) / 2;
        let now_ms = self.now_ms;
        let Some(link) = self.links.get_mut(&link_id) else {
            return;
        };
        let too_soon = (link.tried_ms).is_some_and(|at| now_ms.saturating_sub(at) < pause);
        if link.is_connected(kind) || port == 0 || too_soon {
            return;
        }
        link.tried_ms = Some(now_ms);
        let (commands, hello) = (link.commands.is_some(), link.hello.is_some());
        if !commands {
            self.open(id, link_id, Channel::Commands);
            self.ping(id);
        }
        if !hello && kind != Kind::Sentinel {
            if let Some(link) = self.links.get_mut(&link_id) {
                link.heard_ms = now_ms;
            }
            self.open(id, link_id, Channel::Hello);
            let subscribe = [b"SUBSCRIBE".as_slice(), super::hello::CHANNEL.as_bytes()];
            self.ask_on(id, Channel::Hello, Question::Nothing, &subscribe);
        }
    }

    /// Begins to open a connection, and sends our password and name.
    fn open(&mut self, id: InstanceId, link: LinkId, channel: Channel) {
        let Some(instance) = self.instances.get(&id) else {
            return;
        };
        let address = &instance.address;
        let (host, port) = (address.host.clone(), address.port);
        self.last_conn += 1;
        let conn = ConnId::outgoing(self.last_conn);
        self.conns.insert(conn, (link, channel));
        if let Some(link) = self.links.get_mut(&link) {
            *link.connection(channel) = Some(Connection {
                conn,
                open: false,
                since_ms: self.now_ms,
                local_ip: String::new(),
                received: Vec::new(),
                waiting: Vec::new(),
                asked: VecDeque::new(),
            });
        }
        self.act(Action::Connect { conn, host, port });
        let (user, password) = self.credentials(id);
        match (user.is_empty(), password.is_empty()) {
            (_, true) => {}
            (true, _) => self.ask_on(id, channel, Question::Nothing, &[b"AUTH", &password]),
            (false, _) => {
                self.ask_on(id, channel, Question::Nothing, &[b"AUTH", &user, &password]);
            }
        }
        let purpose = match channel {
            Channel::Commands => "cmd",
            Channel::Hello => "pubsub",
        };
        let name = format!("sentinel-{}-{purpose}", &self.my_id[..8]);
        let words = [b"CLIENT".as_slice(), b"SETNAME", name.as_bytes()];
        self.ask_on(id, channel, Question::Nothing, &words);
    }

    /// The user and password for an instance.
    fn credentials(&self, id: InstanceId) -> (Vec<u8>, Vec<u8>) {
        let Some(instance) = self.instances.get(&id) else {
            return Default::default();
        };
        let options = &self.options;
        match self.groups.get(&instance.group) {
            Some(group) if instance.is_server() => {
                (group.auth_user.clone(), group.auth_pass.clone())
            }
            _ if options.sentinel_pass.is_empty() => (Vec::new(), self.settings.password.clone()),
            _ => (options.sentinel_user.clone(), options.sentinel_pass.clone()),
        }
    }

    /// Sends a request on the connection for commands. False if there is none.
    pub(super) fn ask(&mut self, id: InstanceId, question: Question, words: &[&[u8]]) -> bool {
        let connected = (self.link_of(id)).is_some_and(|link| link.commands.is_some());
        if connected {
            self.ask_on(id, Channel::Commands, question, words);
        }
        connected
    }

    fn ask_on(&mut self, id: InstanceId, channel: Channel, question: Question, words: &[&[u8]]) {
        let Some(instance) = self.instances.get(&id) else {
            return;
        };
        let mut words = words.to_vec();
        if instance.is_server()
            && let Some(group) = self.groups.get(&instance.group)
            && let Some(first) = words.first_mut()
            && let Ok(name) = core::str::from_utf8(first)
        {
            *first = group.command(name).as_bytes();
        }
        let link = self.links.get_mut(&instance.link);
        let Some(connection) = link.and_then(|link| link.connection(channel).as_mut()) else {
            return;
        };
        connection.asked.push_back((id, question));
        if !connection.open {
            return write_command(&mut connection.waiting, &words);
        }
        let conn = connection.conn;
        let mut request = Vec::new();
        write_command(&mut request, &words);
        let bytes = Bytes::from(request);
        self.act(Action::Send { conn, bytes });
    }

    /// A connection that we requested is open. `peer` and `local` are the IP addresses of the two ends.
    pub fn on_connected(&mut self, now: Now, conn: ConnId, peer: &str, local: &str) {
        self.begin(now);
        let Some((link_id, channel)) = self.conns.get(&conn).copied() else {
            return;
        };
        let Some(link) = self.links.get_mut(&link_id) else {
            return;
        };
        let users = link.users.clone();
        if let Some(connection) = link.connection(channel) {
            connection.open = true;
            connection.local_ip = local.to_string();
            let waiting = core::mem::take(&mut connection.waiting);
            if !waiting.is_empty() {
                let bytes = waiting.into();
                self.act(Action::Send { conn, bytes });
            }
        }
        for id in users {
            if let Some(instance) = self.instances.get_mut(&id)
                && !peer.is_empty()
                && instance.address.ip != peer
            {
                let host = instance.address.host.clone();
                instance.address.ip = peer.to_string();
                self.resolved.insert(host, peer.to_string());
            }
        }
        self.settle();
    }

    /// A connection was closed or could not be opened. Requests without reply are forgotten.
    pub fn on_closed(&mut self, now: Now, conn: ConnId, reason: &str) {
        self.begin(now);
        let Some((link_id, channel)) = self.conns.remove(&conn) else {
            return;
        };
        let Some(link) = self.links.get_mut(&link_id) else {
            return;
        };
        *link.connection(channel) = None;
        let user = link.users.first().copied();
        let kind = match channel {
            Channel::Commands => "-cmd-link-reconnection",
            Channel::Hello => "-pubsub-link-reconnection",
        };
        if let Some(user) = user {
            self.event(LogLevel::Debug, kind, Some(user), &format!(" #{reason}"));
        }
        self.settle();
    }

    /// Bytes arrived on a connection.
    pub fn on_received(&mut self, now: Now, conn: ConnId, bytes: &[u8]) {
        self.begin(now);
        let Some((link, channel)) = self.conns.get(&conn).copied() else {
            return;
        };
        let connection = (self.links.get_mut(&link)).and_then(|l| l.connection(channel).as_mut());
        let Some(connection) = connection else { return };
        connection.received.extend_from_slice(bytes);
        let mut received = core::mem::take(&mut connection.received);
        let mut at = 0;
        // (A reply can have the connection closed: then the others are dropped.)
        while self.conns.contains_key(&conn) {
            match reply::parse(&received[at..]) {
                Ok(Some(reply)) => {
                    at += reply.0.len();
                    self.on_reply(link, channel, reply);
                }
                Ok(None) => {
                    received.drain(..at);
                    let link = self.links.get_mut(&link);
                    if let Some(connection) = link.and_then(|l| l.connection(channel).as_mut()) {
                        connection.received = received;
                    }
                    break;
                }
                Err(InvalidReply) => {
                    self.disconnect_channel(link, channel);
                    break;
                }
            }
        }
        self.settle();
    }

    /// A server has not accepted our password. Only new connections try it again.
    fn on_refused(&mut self, link_id: LinkId) {
        self.disconnect(link_id);
        if let Some(link) = self.links.get_mut(&link_id)
            && !core::mem::replace(&mut link.refused, true)
            && let Some(server) = link.users.first().and_then(|id| self.instances.get(id))
        {
            let (host, port) = (&server.address.host, server.address.port);
            let text =
                format!("Cannot authenticate to {host}:{port}: check auth-user and auth-pass");
            self.log(LogLevel::Warning, text);
        }
    }

    fn on_reply(&mut self, link_id: LinkId, channel: Channel, reply: RawReply<'_>) {
        let now_ms = self.now_ms;
        let Some(link) = self.links.get_mut(&link_id) else {
            return;
        };
        if channel == Channel::Hello {
            if reply
                .error()
                .is_some_and(|text| text.starts_with(b"NOAUTH"))
            {
                return self.on_refused(link_id);
            }
            // A subscriber gets messages that nobody asked for.
            if let Some(words) = reply.array() {
                link.heard_ms = now_ms;
                link.refused = false;
                self.on_message(&words);
            }
            if let Some(connection) = self.links.get_mut(&link_id).and_then(|l| l.hello.as_mut()) {
                connection.asked.pop_front();
            }
            return;
        }
        let asked = link.commands.as_mut().and_then(|c| c.asked.pop_front());
        let Some((id, question)) = asked else {
            // A reply without a request: all later ones would be misunderstood.
            return self.disconnect_channel(link_id, channel);
        };
        match question {
            Question::Nothing => {}
            // Other users of the link must know, too, even if the one that asked is gone.
            Question::Ping => self.on_pong(link_id, id, reply),
            _ if !self.instances.contains_key(&id) => {}
            Question::Info => {
                if let Some(text) = reply.bulk() {
                    self.on_info(id, text.to_vec());
                }
            }
            Question::Handover => self.on_handover_reply(id, reply),
            Question::IsDown => self.on_opinion(id, reply),
            Question::Publish => {
                if let (Some(_), Some(instance)) = (reply.error(), self.instances.get_mut(&id)) {
                    instance.greeted_ms = 0;
                }
            }
        }
    }
}
