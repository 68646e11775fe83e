//! The network: delays, partitions, and the sentinels' disks.

use super::super::*;
use super::server::{self, Effect, Server, words};
use alloc::collections::BTreeSet;
use alloc::string::ToString;
use bytes::Bytes;
use reprise_base::resp::split_words;
use reprise_config::SentinelLine;

/// `down-after-milliseconds` and `failover-timeout` of the group.
pub(crate) const DOWN_AFTER: u64 = 1000;
pub(crate) const TIMEOUT: u64 = 5000;
const LATENCY_US: u64 = 500;
const DISK_US: u64 = 3000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Node {
    Sentinel(usize),
    Server(usize),
}

pub(crate) struct Host {
    pub sentinel: Option<Sentinel>,
    /// The lines that survive a crash.
    pub file: Vec<SentinelLine>,
    pub log: Vec<String>,
    /// The host's disk accepts nothing.
    pub disk_full: bool,
    incarnation: u64,
    writing: Vec<SentinelLine>,
    /// Answers that wait for a version: the connection, the version, the text.
    waiting: Vec<(u64, u64, String)>,
}

/// A connection, seen from the sentinel that opened it.
struct Pipe {
    from: usize,
    incarnation: u64,
    conn: ConnId,
    to: Node,
    subscribed: bool,
    queued: Option<Vec<Vec<String>>>,
}

enum Event {
    Connected(u64),
    /// Requests for the peer.
    Request(u64, Bytes),
    /// Replies for the sentinel.
    Reply(u64, Bytes),
    Closed(u64),
    Saved(usize, u64),
}

pub(crate) struct World {
    pub now_us: u64,
    pub hosts: Vec<Host>,
    pub servers: Vec<Server>,
    pub cut: BTreeSet<(Node, Node)>,
    pipes: BTreeMap<u64, Pipe>,
    events: BTreeMap<(u64, u64), Event>,
    serial: u64,
    pub quorum: u64,
    /// Every vote that was sent: voter and epoch, and for whom.
    votes: BTreeMap<(usize, u64), String>,
    /// Each leader by epoch.
    pub leaders: BTreeMap<u64, usize>,
}

pub(crate) fn line(text: &str) -> SentinelLine {
    SentinelLine {
        number: 1,
        text: text.into(),
        words: split_words(text.as_bytes()).unwrap(),
    }
}

impl World {
    /// Sentinels that watch the first of the servers, which the others follow.
    pub(crate) fn new(sentinels: usize, servers: usize) -> World {
        let first = server::ip(0);
        let follow = |n: usize| (n > 0).then_some(&*first);
        let mut world = World {
            now_us: 10_000_000,
            hosts: Vec::new(),
            servers: (0..servers).map(|n| Server::new(n, follow(n))).collect(),
            cut: BTreeSet::new(),
            pipes: BTreeMap::new(),
            events: BTreeMap::new(),
            serial: 0,
            quorum: sentinels as u64 / 2 + 1,
            votes: BTreeMap::new(),
            leaders: BTreeMap::new(),
        };
        for n in 0..sentinels {
            let file = [
                format!("monitor main {first} 6379 {}", world.quorum),
                format!("down-after-milliseconds main {DOWN_AFTER}"),
                format!("failover-timeout main {TIMEOUT}"),
            ];
            world.hosts.push(Host {
                sentinel: None,
                file: file.iter().map(|text| line(text)).collect(),
                log: Vec::new(),
                disk_full: false,
                incarnation: 0,
                writing: Vec::new(),
                waiting: Vec::new(),
            });
            world.start(n);
        }
        world
    }

    pub(crate) fn now(&self) -> Now {
        Now {
            mono_us: self.now_us,
            unix_us: 0,
        }
    }

    pub(crate) fn start(&mut self, n: usize) {
        let now = self.now();
        let host = &mut self.hosts[n];
        host.incarnation += 1;
        let seed = [n as u8 + 1 + 16 * host.incarnation as u8; 32];
        let settings = Settings {
            port: 26379,
            ..Settings::default()
        };
        let mut sentinel = Sentinel::new(settings, seed, 0, now);
        sentinel.start(now, &host.file).unwrap();
        host.sentinel = Some(sentinel);
        self.perform(n);
    }

    /// Kills a sentinel: what its disk has not confirmed is lost.
    pub(crate) fn kill(&mut self, n: usize) {
        self.hosts[n].sentinel = None;
        self.hosts[n].waiting.clear();
        self.pipes.retain(|_, pipe| pipe.from != n);
        self.close_all(Node::Sentinel(n));
    }

    /// Kills a server.
    pub(crate) fn kill_server(&mut self, n: usize) {
        self.servers[n].running = false;
        self.close_all(Node::Server(n));
    }

    pub(crate) fn revive_server(&mut self, n: usize) {
        let server = &mut self.servers[n];
        server.running = true;
        server.run_id = server.run_id.replace('0', "a");
        server.moved_ms = self.now_us / 1000;
    }

    /// Cuts or heals the network between two groups of nodes, in both directions.
    pub(crate) fn partition(&mut self, one: &[Node], other: &[Node], cut: bool) {
        for (a, b) in one.iter().flat_map(|a| other.iter().map(move |b| (*a, *b))) {
            for pair in [(a, b), (b, a)] {
                match cut {
                    true => self.cut.insert(pair),
                    false => self.cut.remove(&pair),
                };
            }
        }
    }

    fn close_all(&mut self, to: Node) {
        let pipes = self.pipes.iter().filter(|(_, pipe)| pipe.to == to);
        for id in pipes.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.push(LATENCY_US, Event::Closed(id));
        }
    }

    fn push(&mut self, delay_us: u64, event: Event) {
        self.serial += 1;
        self.events
            .insert((self.now_us + delay_us, self.serial), event);
    }

    fn is_up(&self, node: Node) -> bool {
        match node {
            Node::Sentinel(n) => self.hosts[n].sentinel.is_some(),
            Node::Server(n) => self.servers[n].running,
        }
    }

    fn find(&self, host: &str) -> Node {
        let n = |prefix: &str| host.strip_prefix(prefix)?.parse::<usize>().ok();
        match (n("10.0.0."), n("10.0.1.")) {
            (Some(n), _) => Node::Sentinel(n - 1),
            (_, Some(n)) => Node::Server(n - 1),
            _ => panic!("{host}"),
        }
    }

    /// Performs the actions of a sentinel.
    pub(crate) fn perform(&mut self, n: usize) {
        while let Some(action) = self.hosts[n]
            .sentinel
            .as_mut()
            .and_then(Sentinel::poll_action)
        {
            match action {
                Action::Connect { conn, host, .. } => self.connect(n, conn, &host),
                Action::Close { conn } => self
                    .pipes
                    .retain(|_, pipe| pipe.from != n || pipe.conn != conn),
                Action::Send { conn, bytes } => {
                    let mut pipes = self.pipes.iter();
                    let pipe = pipes.find(|(_, p)| p.from == n && p.conn == conn);
                    if let Some((&id, _)) = pipe {
                        self.push(LATENCY_US, Event::Request(id, bytes));
                    }
                }
                Action::Log { text, .. } => self.note(n, text),
                Action::Save => {
                    let host = &mut self.hosts[n];
                    let lines = host.sentinel.as_mut().unwrap().begin_save();
                    let text = |l: &conf::Line| {
                        format!("{} {}", l.option, String::from_utf8_lossy(&l.value))
                    };
                    host.writing = lines.iter().map(|l| line(&text(l))).collect();
                    let incarnation = host.incarnation;
                    self.push(DISK_US, Event::Saved(n, incarnation));
                }
                Action::Saved { version } => self.answer(n, version),
                Action::Exit { .. } => self.kill(n),
                Action::SaveFailed => self.answer(n, u64::MAX),
                Action::Publish { .. } | Action::Program(_) => {}
            }
        }
    }

    fn note(&mut self, n: usize, text: String) {
        if text.starts_with("+elected-leader") {
            let sentinel = self.hosts[n].sentinel.as_ref().unwrap();
            let group = sentinel.groups.values().next().unwrap();
            let other = self.leaders.insert(group.leader_epoch, n);
            assert!(
                other.is_none(),
                "two leaders in epoch {}",
                group.leader_epoch
            );
        }
        self.hosts[n].log.push(text);
    }

    fn connect(&mut self, from: usize, conn: ConnId, host: &str) {
        let to = self.find(host);
        self.serial += 1;
        let id = self.serial;
        let incarnation = self.hosts[from].incarnation;
        let pipe = Pipe {
            from,
            incarnation,
            conn,
            to,
            subscribed: false,
            queued: None,
        };
        self.pipes.insert(id, pipe);
        if self.cut.contains(&(Node::Sentinel(from), to)) {
            // Nobody answers.
        } else if self.is_up(to) {
            self.push(LATENCY_US, Event::Connected(id));
        } else {
            self.push(LATENCY_US, Event::Closed(id));
        }
    }

    /// Sends the answers that have waited for a version.
    fn answer(&mut self, n: usize, version: u64) {
        let waiting = core::mem::take(&mut self.hosts[n].waiting);
        for (pipe, due, text) in waiting {
            match due <= version {
                true => self.push(LATENCY_US, Event::Reply(pipe, text.into())),
                false => self.hosts[n].waiting.push((pipe, due, text)),
            }
        }
    }

    /// Lets time pass.
    pub(crate) fn run(&mut self, ms: u64) {
        let end = self.now_us + ms * 1000;
        loop {
            let event = self.events.keys().next().map(|(at, _)| *at);
            let running = self.hosts.iter().filter_map(|h| h.sentinel.as_ref());
            let tick = running.map(Sentinel::deadline).min();
            let next = event.into_iter().chain(tick).min().unwrap_or(end);
            if next > end {
                self.now_us = end;
                return;
            }
            self.now_us = self.now_us.max(next);
            if event == Some(next) {
                let (_, event) = self.events.pop_first().unwrap();
                self.handle(event);
                continue;
            }
            let now = self.now();
            for n in 0..self.hosts.len() {
                if let Some(sentinel) = &mut self.hosts[n].sentinel {
                    sentinel.tick(now);
                    sentinel.invariants();
                    self.perform(n);
                }
            }
        }
    }

    /// Lets time pass until something is true; returns after how many milliseconds.
    pub(crate) fn until(&mut self, limit_ms: u64, done: impl Fn(&World) -> bool) -> u64 {
        let begin = self.now_us;
        while !done(self) {
            let passed = (self.now_us - begin) / 1000;
            assert!(
                passed < limit_ms,
                "not within {limit_ms} ms:\n{}",
                self.logs()
            );
            self.run(50);
        }
        (self.now_us - begin) / 1000
    }

    pub(crate) fn logs(&self) -> String {
        let logs = self.hosts.iter().enumerate();
        let lines = logs.flat_map(|(n, host)| host.log.iter().map(move |l| format!("{n}: {l}")));
        lines.collect::<Vec<_>>().join("\n")
    }

    /// Whether all running sentinels name this server as the primary, and it is one.
    pub(crate) fn agree_on(&self, n: usize) -> bool {
        let ip = server::ip(n);
        let mut sentinels = self.hosts.iter().filter_map(|h| h.sentinel.as_ref());
        let named = |s: &Sentinel| s.primary_address(b"main") == Some((&ip, 6379));
        sentinels.all(named) && self.servers[n].primary.is_none()
    }

    /// How often a line that begins so is in any sentinel's log.
    pub(crate) fn count(&self, begin: &str) -> usize {
        let lines = self.hosts.iter().flat_map(|host| &host.log);
        lines.filter(|line| line.starts_with(begin)).count()
    }

    fn handle(&mut self, event: Event) {
        let now = self.now();
        if let Event::Saved(n, incarnation) = event {
            let host = &mut self.hosts[n];
            let Some(sentinel) = host.sentinel.as_mut() else {
                return;
            };
            if host.incarnation == incarnation && host.disk_full {
                sentinel.on_save_failed(now, "No space left on device");
            } else if host.incarnation == incarnation {
                host.file = core::mem::take(&mut host.writing);
                sentinel.on_saved(now);
            }
            return self.perform(n);
        }
        let (Event::Connected(id)
        | Event::Request(id, _)
        | Event::Reply(id, _)
        | Event::Closed(id)) = event
        else {
            return;
        };
        let Some(pipe) = self.pipes.get(&id) else {
            return;
        };
        let (from, to, conn) = (pipe.from, pipe.to, pipe.conn);
        let gone = self.hosts[from].incarnation != pipe.incarnation;
        if gone || self.cut.contains(&(Node::Sentinel(from), to)) {
            return;
        }
        let sentinel = self.hosts[from].sentinel.as_mut();
        match event {
            Event::Request(_, bytes) => return self.serve(id, to, &bytes),
            Event::Connected(_) => {
                let (peer, local) = (address(to), address(Node::Sentinel(from)));
                sentinel.unwrap().on_connected(now, conn, &peer, &local);
            }
            Event::Reply(_, bytes) => sentinel.unwrap().on_received(now, conn, &bytes),
            Event::Closed(_) => {
                self.pipes.remove(&id);
                sentinel.unwrap().on_closed(now, conn, "Connection refused");
            }
            Event::Saved(..) => {}
        }
        self.perform(from);
    }

    fn serve(&mut self, id: u64, to: Node, mut bytes: &[u8]) {
        while let Some(request) = reply::parse(bytes).unwrap() {
            bytes = &bytes[request.0.len()..];
            let words = words(request);
            match to {
                Node::Sentinel(n) => self.ask_sentinel(id, n, &words),
                Node::Server(n) if self.servers[n].running && !self.servers[n].frozen => {
                    self.ask_server(id, n, words);
                }
                Node::Server(_) => {}
            }
        }
    }

    fn ask_sentinel(&mut self, id: u64, n: usize, words: &[String]) {
        let now = self.now();
        let Some(sentinel) = &mut self.hosts[n].sentinel else {
            return;
        };
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let (text, version) = match words[..] {
            ["PING"] => ("+PONG\r\n".to_string(), 0),
            ["PUBLISH", channel, message] => {
                let (channel, message) = (channel.as_bytes(), message.as_bytes());
                sentinel.publish(now, channel, message).unwrap();
                (":1\r\n".into(), 0)
            }
            ["SENTINEL", _, host, port, epoch, candidate] => {
                let (port, epoch) = (port.parse().unwrap(), epoch.parse().unwrap());
                let opinion = sentinel.opinion(now, host, port, epoch, candidate);
                let opinion = opinion.unwrap();
                let (leader, epoch) = opinion.vote.clone().unwrap_or(("*".into(), 0));
                if leader != "*" {
                    let before = self.votes.insert((n, epoch), leader.clone());
                    assert!(before.is_none_or(|before| before == leader), "voted twice");
                }
                let (down, len) = (u8::from(opinion.down), leader.len());
                let text = format!("*3\r\n:{down}\r\n${len}\r\n{leader}\r\n:{epoch}\r\n");
                (text, opinion.version)
            }
            _ => ("+OK\r\n".into(), 0),
        };
        let host = &mut self.hosts[n];
        if !host.waiting.is_empty() || !host.sentinel.as_ref().unwrap().is_tried(version) {
            host.waiting.push((id, version, text));
        } else {
            self.push(LATENCY_US, Event::Reply(id, text.into()));
        }
        self.perform(n);
    }

    fn ask_server(&mut self, id: u64, n: usize, words: Vec<String>) {
        let now_ms = self.now_us / 1000;
        let Some(pipe) = self.pipes.get_mut(&id) else {
            return;
        };
        let text = match (words[0].as_str(), &mut pipe.queued) {
            ("MULTI", queued) => {
                *queued = Some(Vec::new());
                "+OK\r\n".to_string()
            }
            ("EXEC", queued) => {
                let commands = queued.take().unwrap();
                let mut text = format!("*{}\r\n", commands.len());
                for command in commands {
                    let (reply, effect) = self.servers[n].execute(now_ms, &command);
                    text += reply;
                    self.apply(id, n, effect);
                }
                text
            }
            (_, Some(queued)) => {
                queued.push(words);
                "+QUEUED\r\n".into()
            }
            ("INFO", None) => {
                let info = Server::info(&self.servers, n, now_ms);
                format!("${}\r\n{info}\r\n", info.len())
            }
            _ => {
                let (reply, effect) = self.servers[n].execute(now_ms, &words);
                self.apply(id, n, effect);
                reply.into()
            }
        };
        self.push(LATENCY_US, Event::Reply(id, text.into()));
    }

    fn apply(&mut self, id: u64, n: usize, effect: Effect) {
        match effect {
            Effect::None => {}
            Effect::Subscribe => self.pipes.get_mut(&id).unwrap().subscribed = true,
            Effect::Publish(message) => {
                // Replicas get the messages of their primary, too.
                let ip = &self.servers[n].ip;
                let hears = |m: usize| {
                    let primary = self.servers[m].primary.as_ref();
                    m == n || primary.is_some_and(|(primary, _)| primary == ip)
                };
                let pipes = self.pipes.iter();
                let pipes = pipes.filter(|(_, pipe)| {
                    pipe.subscribed && matches!(pipe.to, Node::Server(m) if hears(m))
                });
                let ids: Vec<u64> = pipes.map(|(id, _)| *id).collect();
                let head = "*3\r\n$7\r\nmessage\r\n$18\r\n__sentinel__:hello\r\n";
                let text = format!("{head}${}\r\n", message.len());
                let text = [text.as_bytes(), &message, b"\r\n"].concat();
                for id in ids {
                    self.push(LATENCY_US, Event::Reply(id, text.clone().into()));
                }
            }
            Effect::Kill => {
                let pipes = self.pipes.iter();
                let others = pipes.filter(|(i, p)| **i != id && p.to == Node::Server(n));
                for other in others.map(|(id, _)| *id).collect::<Vec<_>>() {
                    self.push(LATENCY_US, Event::Closed(other));
                }
            }
            Effect::HandOver(host) => {
                let now_ms = self.now_us / 1000;
                let Node::Server(to) = self.find(&host) else {
                    panic!("a replica")
                };
                self.servers[to].follow(now_ms, None);
                self.servers[n].follow(now_ms, Some((host, 6379)));
            }
        }
    }
}

fn address(node: Node) -> String {
    match node {
        Node::Sentinel(n) => format!("10.0.0.{}", n + 1),
        Node::Server(n) => server::ip(n),
    }
}
