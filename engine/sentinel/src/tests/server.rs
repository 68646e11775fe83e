//! A model of a data server: only what sentinels see of it.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::resp::RawReply;

pub(crate) struct Server {
    pub ip: String,
    pub run_id: String,
    /// The server that it follows.
    pub primary: Option<(String, u16)>,
    /// When it last began to follow another server: the link is down for some time.
    pub moved_ms: u64,
    /// How long it synchronises then.
    pub sync_ms: u64,
    pub offset: u64,
    pub priority: u64,
    pub running: bool,
    /// The server accepts connections but does not answer.
    pub frozen: bool,
    /// `CLIENT PAUSE` is in force.
    pub is_paused: bool,
    /// The server answers `FAILOVER` with an error.
    pub refuses_failover: bool,
    /// How often it was promoted.
    pub promotions: usize,
    /// All commands that changed its role, with their times.
    pub orders: Vec<(u64, String)>,
}

/// What a command does beyond its reply.
#[derive(PartialEq, Eq)]
pub(crate) enum Effect {
    None,
    /// Subscribe the connection to hello messages.
    Subscribe,
    /// Send this message to all subscribers.
    Publish(Vec<u8>),
    /// Disconnect all other clients.
    Kill,
    /// Hand over to the replica at this address.
    HandOver(String),
}

impl Server {
    pub(crate) fn new(n: usize, primary: Option<&str>) -> Server {
        Server {
            ip: ip(n),
            run_id: format!("{n:040}"),
            primary: primary.map(|ip| (ip.into(), 6379)),
            moved_ms: 0,
            sync_ms: 300,
            offset: 0,
            priority: 100,
            running: true,
            frozen: false,
            is_paused: false,
            refuses_failover: false,
            promotions: 0,
            orders: Vec::new(),
        }
    }

    pub(crate) fn follow(&mut self, now_ms: u64, primary: Option<(String, u16)>) {
        let order = primary
            .as_ref()
            .map_or("NO ONE".into(), |(ip, _)| ip.clone());
        self.orders.push((now_ms, order));
        if primary != self.primary {
            self.promotions += usize::from(primary.is_none());
            self.primary = primary;
            self.moved_ms = now_ms;
        }
    }

    pub(crate) fn link_up(&self, now_ms: u64, servers: &[Server]) -> bool {
        let there = |s: &Server| Some((s.ip.clone(), 6379)) == self.primary && s.running;
        now_ms >= self.moved_ms + self.sync_ms && servers.iter().any(there)
    }

    /// The INFO of server `n`.
    pub(crate) fn info(servers: &[Server], n: usize, now_ms: u64) -> String {
        let server = &servers[n];
        let mut text = format!("# Server\r\nrun_id:{}\r\n# Replication\r\n", server.run_id);
        let Some((host, port)) = &server.primary else {
            text += "role:master\r\n";
            let follows = |s: &&Server| {
                s.primary.as_ref().is_some_and(|(ip, _)| *ip == server.ip) && s.running
            };
            for (i, replica) in servers.iter().filter(follows).enumerate() {
                text += &format!("slave{i}:ip={},port=6379,state=online\r\n", replica.ip);
            }
            return text;
        };
        let up = server.link_up(now_ms, servers);
        text += &format!(
            "role:slave\r\nmaster_host:{host}\r\nmaster_port:{port}\r\nmaster_link_status:{}\r\n\
             slave_repl_offset:{}\r\nslave_priority:{}\r\nreplica_announced:1\r\n",
            if up { "up" } else { "down" },
            server.offset,
            server.priority,
        );
        if !up {
            text += "master_link_down_since_seconds:1\r\n";
        }
        text
    }

    /// Executes a command; returns its reply.
    pub(crate) fn execute(&mut self, now_ms: u64, words: &[String]) -> (&'static str, Effect) {
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let effect = match words[..] {
            ["PING"] => return ("+PONG\r\n", Effect::None),
            ["SLAVEOF", "NO", "ONE"] => {
                self.follow(now_ms, None);
                Effect::None
            }
            ["SLAVEOF", host, port] => {
                self.follow(now_ms, Some((host.into(), port.parse().unwrap())));
                Effect::None
            }
            ["SUBSCRIBE", _] => {
                let reply = "*3\r\n$9\r\nsubscribe\r\n$18\r\n__sentinel__:hello\r\n:1\r\n";
                return (reply, Effect::Subscribe);
            }
            ["PUBLISH", _, message] => return (":1\r\n", Effect::Publish(message.into())),
            ["CLIENT", "KILL", ..] => Effect::Kill,
            ["CLIENT", verb @ ("PAUSE" | "UNPAUSE"), ..] => {
                self.is_paused = verb == "PAUSE";
                Effect::None
            }
            ["FAILOVER", ..] if self.refuses_failover => {
                return (
                    "-ERR FAILOVER target replica is not online.\r\n",
                    Effect::None,
                );
            }
            ["FAILOVER", "TO", host, ..] => Effect::HandOver(host.into()),
            ["CLIENT" | "CONFIG" | "AUTH", ..] => Effect::None,
            _ => panic!("{words:?}"),
        };
        ("+OK\r\n", effect)
    }
}

pub(crate) fn ip(n: usize) -> String {
    format!("10.0.1.{}", n + 1)
}

/// The words of a request.
pub(crate) fn words(request: RawReply<'_>) -> Vec<String> {
    let word = |word: RawReply<'_>| String::from_utf8_lossy(word.bulk().unwrap()).to_string();
    request.array().unwrap().into_iter().map(word).collect()
}
