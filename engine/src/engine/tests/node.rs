//! A server with a disk in memory and a clock that the test controls: commands and replies as text, restarts and
//! crashes.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;

use crate::Engine;
use crate::config::Config;
use crate::config::file::Loader;
use crate::face::{Address, ConnId, DiskRequest, Effect, Input, Listener, Now, OpId};
use crate::resp;
use crate::resp::write_command;
use crate::testing::{NOW, shown};
use reprise_test_disk::{Disk, Loss};

/// After this many rounds without rest there must be an endless loop.
const ROUNDS: usize = 100_000;

pub(crate) struct Node {
    pub engine: Engine,
    pub disk: Disk,
    pub now: Now,
    pub log: Vec<String>,
    /// The process's exit code.
    pub exited: Option<i32>,
    /// The number of connections that it has opened.
    pub connects: usize,
    /// Connections that it has requested and that are neither established nor failed.
    pub asked_for: VecDeque<ConnId>,
    /// The port of each connection that it has requested.
    pub ports: BTreeMap<ConnId, u16>,
    /// Connections that it has closed.
    pub closed: Vec<ConnId>,
    /// Hold the disk's replies back.
    pub hold: bool,
    /// A connection whose peer does not read.
    pub deaf: Option<ConnId>,
    config: Config,
    held: VecDeque<(OpId, DiskRequest)>,
    replies: BTreeMap<ConnId, Vec<u8>>,
}

/// A configuration of these lines; without save points unless they contain some.
pub(crate) fn config(lines: &str) -> Config {
    let mut loader = Loader::new(Config::default());
    for (number, line) in ["save \"\"", "enable-debug-command yes"]
        .into_iter()
        .chain(lines.lines())
        .enumerate()
    {
        assert!(loader.line(number, line.as_bytes()).is_ok(), "{line}");
    }
    loader.finish().unwrap()
}

/// The `n`th client.
pub(crate) fn client(n: u32) -> ConnId {
    ConnId::accepted(n, 0)
}

impl Node {
    pub(crate) fn start(config: Config, disk: Disk) -> Node {
        Node::start_at(config, disk, NOW)
    }

    pub(crate) fn start_at(config: Config, disk: Disk, now: Now) -> Node {
        let mut node = Node::cold(config, disk, now);
        node.settle();
        node
    }

    /// Starts a server, and leaves all its disk requests unanswered.
    pub(crate) fn cold(config: Config, disk: Disk, now: Now) -> Node {
        Node::seeded(config, disk, now, [7; 32])
    }

    /// Like `cold`, for servers that must not draw the same IDs.
    pub(crate) fn seeded(config: Config, disk: Disk, now: Now, seed: [u8; 32]) -> Node {
        let mut node = Node {
            engine: Engine::new(config.clone(), seed, now),
            disk,
            now,
            log: Vec::new(),
            exited: None,
            connects: 0,
            asked_for: VecDeque::new(),
            ports: BTreeMap::new(),
            closed: Vec::new(),
            hold: false,
            deaf: None,
            config,
            held: VecDeque::new(),
            replies: BTreeMap::new(),
        };
        node.join(0);
        node
    }

    /// Starts a new process with the same disk after `after_ms`.
    pub(crate) fn restart(self, loss: Loss, after_ms: u64) -> Node {
        let config = self.config.clone();
        self.restart_as(config, loss, after_ms)
    }

    /// Like `restart`, with another configuration.
    pub(crate) fn restart_as(mut self, config: Config, loss: Loss, after_ms: u64) -> Node {
        self.disk.crash(loss);
        self.disk.faults.clear();
        let now = later(self.now, after_ms);
        Node::start_at(config, self.disk, now)
    }

    pub(crate) fn join(&mut self, n: u32) {
        self.join_at(n, Listener::Tcp, 6379);
    }

    /// Connects the `n`th client to this port.
    pub(crate) fn join_at(&mut self, n: u32, listener: Listener, port: u16) {
        let ip = |port| Address::Ip(([127, 0, 0, 1], port).into());
        let accepted = Input::Accepted {
            conn: client(n),
            listener,
            peer: ip(50_000 + n as u16),
            local: ip(port),
        };
        self.engine.handle(self.now, accepted);
    }

    /// Sends a command as the first client; returns the reply.
    pub(crate) fn run(&mut self, line: &str) -> String {
        self.send(0, line)
    }

    /// Sends a command as the `n`th client; returns what it has received.
    pub(crate) fn send(&mut self, n: u32, line: &str) -> String {
        self.send_slowly(n, line, 0)
    }

    /// Like `send`, with steps that take `ms` milliseconds each.
    pub(crate) fn send_slowly(&mut self, n: u32, line: &str, ms: u64) -> String {
        let words = resp::split_words(line.as_bytes()).unwrap();
        let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
        let mut request = Vec::new();
        write_command(&mut request, &words);
        self.feed(n, &request, ms);
        self.settle();
        self.heard(n)
    }

    /// Sends bytes as a client.
    pub(crate) fn feed(&mut self, n: u32, bytes: &[u8], ms: u64) {
        self.feed_slowly(client(n), bytes, ms);
    }

    /// Sends bytes over a connection.
    pub(crate) fn receive(&mut self, conn: ConnId, bytes: &[u8]) {
        self.feed_slowly(conn, bytes, 0);
        self.settle();
    }

    fn feed_slowly(&mut self, conn: ConnId, bytes: &[u8], ms: u64) {
        let reads = [(conn, bytes)];
        let mut turn = self.engine.receive(&reads);
        while turn.step(self.now) {
            self.now = later(self.now, ms);
        }
    }

    /// What the `n`th client has received since the last call.
    pub(crate) fn heard(&mut self, n: u32) -> String {
        shown(&self.sent(client(n)))
    }

    /// What was sent over a connection since the last call.
    pub(crate) fn sent(&mut self, conn: ConnId) -> Vec<u8> {
        self.replies.remove(&conn).unwrap_or_default()
    }

    /// Reads at most `most` bytes on a connection whose peer does not read by itself.
    pub(crate) fn take(&mut self, conn: ConnId, most: usize) -> Vec<u8> {
        let bytes = self.engine.output(conn).flatten().copied();
        let bytes: Vec<u8> = bytes.take(most).collect();
        self.engine.sent(conn, bytes.len());
        self.settle();
        bytes
    }

    /// Establishes the next connection that the server requests, within two seconds.
    pub(crate) fn connected(&mut self) -> ConnId {
        for _ in 0..20 {
            if let Some(conn) = self.asked_for.pop_front() {
                self.open(conn);
                return conn;
            }
            self.advance(100);
        }
        panic!("it asks for no connection: {:?}", self.log);
    }

    /// Establishes the requested connections, until the server sends this word on one.
    pub(crate) fn called_with(&mut self, word: &str) -> ConnId {
        for _ in 0..20 {
            let conn = self.connected();
            if String::from_utf8_lossy(&self.sent(conn)).contains(word) {
                return conn;
            }
        }
        panic!("it sends no {word}: {:?}", self.log);
    }

    /// Establishes a requested connection.
    pub(crate) fn open(&mut self, conn: ConnId) {
        let ip = |port| Address::Ip(([127, 0, 0, 1], port).into());
        let (local, peer) = (ip(40_000), ip(7000));
        self.engine
            .handle(self.now, Input::Connected { conn, local, peer });
        self.settle();
    }

    /// Closes a connection from the outside.
    pub(crate) fn lose(&mut self, conn: ConnId) {
        let reason = String::new();
        self.engine.handle(self.now, Input::Closed { conn, reason });
        self.settle();
    }

    /// Lets time pass, and ticks whenever the engine wants to.
    pub(crate) fn advance(&mut self, ms: u64) {
        let end = later(self.now, ms);
        while self.now < end {
            let due = self.engine.deadline().unwrap_or(u64::MAX);
            let step_us = due.saturating_sub(self.now.mono_us).max(1);
            let left_us = end.mono_us - self.now.mono_us;
            self.now.mono_us += step_us.min(left_us);
            self.now.unix_us += step_us.min(left_us);
            self.settle();
        }
    }

    /// Performs effects and ticks that are due until there is nothing left to do.
    pub(crate) fn settle(&mut self) {
        for _ in 0..ROUNDS {
            let mut idle = true;
            while let Some(effect) = self.engine.poll_effect() {
                idle = false;
                self.apply_effect(effect);
            }
            while let Some(conn) = self.engine.poll_output() {
                if self.deaf == Some(conn) {
                    continue;
                }
                let bytes: Vec<u8> = self.engine.output(conn).flatten().copied().collect();
                self.engine.sent(conn, bytes.len());
                self.replies.entry(conn).or_default().extend(bytes);
                idle = false;
            }
            if !self.hold && self.answer_one() {
                idle = false;
            }
            if self.exited.is_some() {
                return;
            }
            let due = self.engine.deadline();
            if due.is_some_and(|due| due <= self.now.mono_us) && !self.hold {
                self.turn();
                idle = false;
            }
            if idle {
                return;
            }
        }
        panic!("never quiet: {:?}", self.log);
    }

    /// One turn with a tick and without requests.
    pub(crate) fn turn(&mut self) {
        self.engine.handle(self.now, Input::Tick);
        let mut turn = self.engine.receive(&[]);
        while turn.step(self.now) {}
    }

    /// Answers the oldest disk request; false if there is none.
    pub(crate) fn answer_one(&mut self) -> bool {
        let Some((op, request)) = self.held.pop_front() else {
            return false;
        };
        let result = self.disk.perform(&request);
        self.engine.handle(self.now, Input::Disk { op, result });
        true
    }

    /// The number of log lines that contain `part`.
    pub(crate) fn logged(&self, part: &str) -> usize {
        self.log.iter().filter(|line| line.contains(part)).count()
    }

    /// A field of INFO.
    pub(crate) fn info(&mut self, name: &str) -> String {
        // (A follower would ask its leader.)
        let text = match self.engine.state.forwarding.relays.reaches_leader() {
            true => self.engine.crash_report().replace("\r\n", " "),
            false => self.run("INFO everything"),
        };
        let from = text.find(&alloc::format!(" {name}:"));
        let value = from.map_or("", |from| &text[from + name.len() + 2..]);
        value.split(' ').next().unwrap_or_default().into()
    }

    pub(crate) fn apply_effect(&mut self, effect: Effect) {
        match effect {
            Effect::Disk { op, request } => self.held.push_back((op, request)),
            Effect::Log { text, .. } => self.log.push(text),
            Effect::Exit { code } => self.exited = Some(code),
            Effect::Connect { conn, port, .. } => {
                self.ports.insert(conn, port);
                self.connects += 1;
                self.asked_for.push_back(conn);
            }
            Effect::Close { conn } => self.closed.push(conn),
            Effect::Reconfigured { .. } => {
                let done = Input::Reconfigured { refused: None };
                self.engine.handle(self.now, done);
            }
            _ => {}
        }
    }
}

pub(crate) fn later(now: Now, ms: u64) -> Now {
    Now {
        mono_us: now.mono_us + ms * 1000,
        unix_us: now.unix_us + ms * 1000,
    }
}
