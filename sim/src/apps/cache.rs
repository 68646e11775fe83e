//! A client with a local cache (`CLIENT TRACKING`). It reads the keys that the ordinary clients write, on any node.

use super::connection::{Connection, moved_to};
use super::{AppPlan, Application, Context, TIMEOUT_US, words};
use crate::checkers::cache::Cache;
use crate::checkers::{Invariant, Violation};
use crate::model::Argv;
use crate::network::{EndRef, Host, Notice};
use crate::plan::Plan;
use crate::resp::Reply;
use crate::rng::Rng;
use crate::time::{MS, Micros, SEC};
use crate::workload;
use std::collections::VecDeque;

const MODES: [&str; 4] = ["ON", "ON", "ON BCAST", "ON BCAST PREFIX {g PREFIX other"];

/// See the module's documentation.
#[derive(Debug)]
pub(super) struct CachingClient {
    pause_us: u64,
    host: Host,
    nodes: u16,
    until: Micros,
    rng: Rng,
    /// A read of each key of its group. The last key is its own.
    reads: Vec<Argv>,
    /// Where a redirection has sent it.
    next_node: Option<u16>,
    connection: Option<Connection>,
    awaited: VecDeque<Awaited>,
    cache: Cache,
    wake_at: Option<Micros>,
}

/// What a reply answers. Numbers are indexes of `reads`.
#[derive(Debug)]
enum Awaited {
    Exec(Vec<usize>),
    Other,
    Ping,
    Read(usize),
    Setup,
}

impl CachingClient {
    pub fn new(plan: AppPlan, world: &Plan, host: Host, mut rng: Rng) -> CachingClient {
        // (The first client uses these groups.)
        let group = rng.below(3) as u16 * 2 % world.groups.max(1);
        let mut reads = workload::audit(group);
        reads.push(vec![
            b"GET".into(),
            format!("{}cached", workload::tag(group)).into(),
        ]);
        CachingClient {
            pause_us: plan.pause_us,
            host,
            nodes: world.servers(),
            until: world.chaos_until,
            rng,
            reads,
            next_node: None,
            connection: None,
            awaited: VecDeque::new(),
            cache: Cache::default(),
            wake_at: Some(SEC / 2),
        }
    }

    fn send(&mut self, env: &mut Context<'_>, argv: &[impl AsRef<[u8]>], awaited: Awaited) {
        if let Some(connection) = &mut self.connection {
            connection.send(env, argv);
            self.awaited.push_back(awaited);
            self.wake_at = Some(env.now + TIMEOUT_US);
        }
    }

    fn connect(&mut self, env: &mut Context<'_>) {
        let node = self
            .next_node
            .take()
            .unwrap_or(self.rng.below(self.nodes.into()) as u16);
        self.connection = Some(Connection::open(env, self.host, node));
        let tracking = format!("CLIENT TRACKING {}", self.rng.pick(&MODES));
        self.send(env, &["HELLO", "3"], Awaited::Setup);
        self.send(env, &words(&tracking), Awaited::Setup);
        self.send(env, &["READONLY"], Awaited::Other);
    }

    fn disconnect(&mut self, env: &mut Context<'_>) {
        if let Some(connection) = self.connection.take() {
            connection.close(env);
        }
        self.awaited.clear();
        self.cache = Cache::default();
    }

    /// Reads some keys: in a pipeline, or in a transaction that may also change its own key.
    fn read_some(&mut self, env: &mut Context<'_>) {
        let own = self.reads.len() - 1;
        let mut chosen: Vec<usize> = (0..own).filter(|_| self.rng.chance(400)).collect();
        chosen.push(own);
        if self.rng.chance(700) {
            for index in chosen {
                self.send(env, &self.reads[index].clone(), Awaited::Read(index));
            }
            return;
        }
        self.send(env, &["MULTI"], Awaited::Other);
        for &index in &chosen {
            self.send(env, &self.reads[index].clone(), Awaited::Other);
        }
        if self.rng.chance(500) {
            let key = self.reads[own][1].clone();
            self.send(env, &[&b"INCR"[..], &key], Awaited::Other);
            self.send(env, &["PING"], Awaited::Other);
        }
        self.send(env, &["EXEC"], Awaited::Exec(chosen));
    }

    fn on_reply(&mut self, env: &mut Context<'_>, node: u16, reply: Reply) {
        if let Reply::Push(message) = &reply {
            if let [kind, keys] = &message[..]
                && *kind == Reply::bulk("invalidate")
                && self.cache.on_invalidation(keys)
            {
                env.marks.hit(if *keys == Reply::Nil {
                    "cache.flushed"
                } else {
                    "cache.invalidated"
                });
            }
            return;
        }
        self.next_node = moved_to(&reply);
        match (self.awaited.pop_front(), reply) {
            _ if self.next_node.is_some() => self.disconnect(env),
            (Some(Awaited::Setup), Reply::Error(_)) => self.disconnect(env),
            (Some(Awaited::Read(index)), value) => self.on_values(env, node, [(index, value)]),
            (Some(Awaited::Exec(indexes)), Reply::Array(values)) => {
                self.on_values(env, node, indexes.into_iter().zip(values))
            }
            (Some(Awaited::Ping), Reply::Simple(_)) => {
                let violation = |text| {
                    Violation::new(
                        Invariant::FreshCache,
                        env.now,
                        format!("on n{node}: {text}"),
                    )
                };
                env.violations
                    .extend(self.cache.stale_value().map(violation));
            }
            (Some(_), _) | (None, Reply::Error(_)) => {}
            (None, reply) => {
                let text = format!("n{node} sent {reply:?} for nothing");
                env.violations
                    .push(Violation::new(Invariant::Protocol, env.now, text));
            }
        }
    }

    fn on_values(
        &mut self,
        env: &Context<'_>,
        node: u16,
        values: impl IntoIterator<Item = (usize, Reply)>,
    ) {
        for (index, mut value) in values {
            let (command, key) = (&self.reads[index][0], &self.reads[index][1]);
            if let (Reply::Array(items), b"HGETALL" | b"SMEMBERS") = (&mut value, &command[..]) {
                items.sort();
            }
            // A replica, or a paused primary, hides an expired key, and invalidates it only when it is deleted.
            let is_missing = value == Reply::Nil || value == Reply::Array(Vec::new());
            let is_hidden = is_missing && env.nodes[usize::from(node)].stores(key);
            if !is_hidden && value.error_code().is_none() {
                self.cache.on_read(key, value);
            }
        }
    }
}

impl Application for CachingClient {
    fn wake_at(&self) -> Option<Micros> {
        self.wake_at
    }

    fn tick(&mut self, env: &mut Context<'_>) {
        self.wake_at = None;
        if !self.awaited.is_empty() || env.now >= self.until || self.rng.chance(10) {
            self.disconnect(env);
        }
        match self.connection {
            _ if env.now >= self.until => {}
            None => self.connect(env),
            Some(_) => self.read_some(env),
        }
    }

    fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice) {
        let Some(connection) = &mut self.connection else {
            return;
        };
        let (node, received) = (connection.node, connection.on_notice(env, end, notice));
        let was_waiting = !self.awaited.is_empty();
        for (reply, _) in received.replies {
            if self.connection.is_some() {
                self.on_reply(env, node, reply);
            }
        }
        if received.is_closed {
            self.disconnect(env);
        }
        if was_waiting && self.awaited.is_empty() {
            self.wake_at = Some(env.now + MS + self.rng.exponential(self.pause_us));
            if self.cache.stale_value().is_some() {
                self.send(env, &["PING"], Awaited::Ping);
            }
        }
    }
}
