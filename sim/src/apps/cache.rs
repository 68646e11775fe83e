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

const LISTEN: &str = "SUBSCRIBE __redis__:invalidate";
const OPT_IN: &str = "ON OPTIN";
const OPT_OUT: &str = "ON OPTOUT";
const MODES: [&str; 6] = [
    "ON",
    "ON",
    "ON BCAST",
    "ON BCAST PREFIX {g PREFIX other",
    OPT_IN,
    OPT_OUT,
];

/// A client with a local cache, which `CLIENT TRACKING` keeps current.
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
    session: Option<Session>,
    wake_at: Option<Micros>,
}

/// All that ends when a connection does. It waits for replies on one connection at a time.
#[derive(Debug)]
struct Session {
    connection: Connection,
    /// The connection that gets the invalidations, with `REDIRECT`; and its client ID.
    listener: Option<Connection>,
    listener_id: Option<i64>,
    listens_in_resp3: bool,
    /// The tracking mode, from [`MODES`], once it was sent.
    mode: Option<&'static str>,
    no_loop: bool,
    awaited: VecDeque<Awaited>,
    cache: Cache,
    /// Invalidations that the listener has got since the last reads were sent: they may have overtaken the values.
    overtaking: Vec<Reply>,
}

/// What a reply answers. Numbers are indexes of `reads`.
#[derive(Debug)]
enum Awaited {
    Exec {
        indexes: Vec<usize>,
        is_tracked: bool,
        /// The transaction changes the client's own key.
        writes: bool,
    },
    ListenerId,
    Other,
    Ping,
    Read {
        index: usize,
        is_tracked: bool,
    },
    Setup,
}

impl Session {
    fn send(&mut self, env: &mut Context<'_>, argv: &[impl AsRef<[u8]>], awaited: Awaited) {
        self.connection.send(env, argv);
        self.awaited.push_back(awaited);
    }

    /// Sends a command over the connection that gets the invalidations.
    fn send_to_listener(&mut self, env: &mut Context<'_>, line: &str, awaited: Awaited) {
        let connection = self.listener.as_mut().unwrap_or(&mut self.connection);
        connection.send(env, &words(line));
        self.awaited.push_back(awaited);
    }

    /// Opens the listener or turns tracking on. The first connection has answered by now, so both reach one process.
    fn set_up(&mut self, env: &mut Context<'_>, host: Host, rng: &mut Rng) {
        if self.listener.is_none() && rng.chance(300) {
            self.listener = Some(Connection::open(env, host, self.connection.node));
            self.send_to_listener(env, "CLIENT ID", Awaited::ListenerId);
            let listen = *rng.pick(&["HELLO 3", LISTEN]);
            self.listens_in_resp3 = listen != LISTEN;
            return self.send_to_listener(env, listen, Awaited::Setup);
        }
        let mode = *rng.pick(&MODES);
        (self.mode, self.no_loop) = (Some(mode), rng.chance(300));
        let no_loop = if self.no_loop { " NOLOOP" } else { "" };
        let redirect = (self.listener_id).map_or(String::new(), |id| format!(" REDIRECT {id}"));
        let line = format!("CLIENT TRACKING {mode}{no_loop}{redirect}");
        self.send(env, &words(&line), Awaited::Setup);
    }

    /// CLI-6. With a listener, either connection can change its protocol without missing an invalidation.
    fn change_protocol(&mut self, env: &mut Context<'_>, rng: &mut Rng) {
        if self.listens_in_resp3
            && let Some(listener) = &mut self.listener
            && rng.chance(500)
        {
            self.listens_in_resp3 = false;
            // (It is answered by a push.)
            listener.send(env, &words(LISTEN));
            self.send_to_listener(env, "HELLO 2", Awaited::Setup);
        } else {
            // (Some values have another form then.)
            self.cache.on_invalidation(&Reply::Nil);
            self.send(env, &["HELLO", *rng.pick(&["2", "3"])], Awaited::Setup);
        }
    }

    /// Decides whether the next read or transaction is tracked, where the mode leaves that to the client.
    fn opts(&mut self, env: &mut Context<'_>, rng: &mut Rng) -> bool {
        let is_tracked = !matches!(self.mode, Some(OPT_IN | OPT_OUT)) || rng.chance(700);
        match (self.mode, is_tracked) {
            (Some(OPT_IN), true) => self.send(env, &words("CLIENT CACHING YES"), Awaited::Setup),
            (Some(OPT_OUT), false) => self.send(env, &words("CLIENT CACHING NO"), Awaited::Setup),
            _ => {}
        }
        is_tracked
    }

    /// Reads some keys: in a pipeline, or in a transaction that may also change its own key.
    fn read_some(&mut self, env: &mut Context<'_>, reads: &[Argv], rng: &mut Rng) {
        self.overtaking.clear();
        let own = reads.len() - 1;
        let mut chosen: Vec<usize> = (0..own).filter(|_| rng.chance(400)).collect();
        chosen.push(own);
        if rng.chance(700) {
            for index in chosen {
                let is_tracked = self.opts(env, rng);
                self.send(env, &reads[index], Awaited::Read { index, is_tracked });
            }
            return;
        }
        let is_tracked = self.opts(env, rng);
        self.send(env, &["MULTI"], Awaited::Other);
        for &index in &chosen {
            self.send(env, &reads[index], Awaited::Other);
        }
        let writes = rng.chance(500);
        if writes {
            self.send(env, &[&b"INCR"[..], &reads[own][1]], Awaited::Other);
            self.send(env, &["PING"], Awaited::Other);
        }
        let awaited = Awaited::Exec {
            indexes: chosen,
            is_tracked,
            writes,
        };
        self.send(env, &["EXEC"], awaited);
    }

    fn on_invalidation(&mut self, env: &mut Context<'_>, keys: &Reply) {
        if self.listener.is_some() {
            env.marks.hit("cache.redirected");
            self.overtaking.push(keys.clone());
        }
        if self.cache.on_invalidation(keys) {
            env.marks.hit(match keys {
                Reply::Nil => "cache.flushed",
                _ => "cache.invalidated",
            });
        }
    }

    /// Handles a reply or a push; false if the session cannot go on.
    fn on_reply(&mut self, env: &mut Context<'_>, reads: &[Argv], reply: Reply) -> bool {
        if let Some(keys) = invalidated_keys(&reply) {
            self.on_invalidation(env, keys);
            return true;
        }
        if matches!(reply, Reply::Push(_)) {
            return true;
        }
        let node = self.connection.node;
        match (self.awaited.pop_front(), reply) {
            (Some(Awaited::Setup | Awaited::ListenerId), Reply::Error(_)) => return false,
            (Some(Awaited::ListenerId), Reply::Int(id)) => self.listener_id = Some(id),
            (Some(Awaited::Read { index, is_tracked }), value) => {
                self.on_value(env, &reads[index], value, is_tracked)
            }
            (
                Some(Awaited::Exec {
                    indexes,
                    is_tracked,
                    writes,
                }),
                Reply::Array(values),
            ) => {
                for (index, value) in indexes.into_iter().zip(values) {
                    self.on_value(env, &reads[index], value, is_tracked);
                }
                if writes {
                    self.on_own_change(&reads[reads.len() - 1][1]);
                }
            }
            (Some(Awaited::Ping), Reply::Simple(_) | Reply::Array(_)) => {
                let text = (self.cache.stale_value()).map(|text| format!("on n{node}: {text}"));
                let violation = |text| Violation::new(Invariant::FreshCache, env.now, text);
                env.violations.extend(text.map(violation));
            }
            (Some(_), _) | (None, Reply::Error(_)) => {}
            (None, reply) => {
                let text = format!("n{node} sent {reply:?} for nothing");
                env.violations
                    .push(Violation::new(Invariant::Protocol, env.now, text));
            }
        }
        true
    }

    /// With `NOLOOP` it is not told of changes that its own commands make.
    fn on_own_change(&mut self, key: &[u8]) {
        if self.no_loop {
            self.cache
                .on_invalidation(&Reply::Array(vec![Reply::bulk(key)]));
        }
    }

    fn on_value(&mut self, env: &Context<'_>, read: &Argv, mut value: Reply, is_tracked: bool) {
        let (command, key) = (&read[0], &read[1]);
        if let (Reply::Array(items), b"HGETALL" | b"SMEMBERS") = (&mut value, &command[..]) {
            items.sort();
        }
        // A replica, or a paused primary, hides an expired key, and invalidates it only when it is deleted.
        let is_missing = value == Reply::Nil || value == Reply::Array(Vec::new());
        let is_hidden = is_missing && env.nodes[usize::from(self.connection.node)].stores(key);
        if is_missing {
            // The read may have deleted an expired key, which counts as its change, as in Redis.
            self.on_own_change(key);
        }
        if is_tracked && !is_hidden && value.error_code().is_none() {
            self.cache.on_read(key, value);
            for keys in &self.overtaking {
                self.cache.on_invalidation(keys);
            }
        }
    }
}

/// The keys of an invalidation, in RESP3 or as a message of RESP2.
fn invalidated_keys(reply: &Reply) -> Option<&Reply> {
    let (Reply::Push(message) | Reply::Array(message)) = reply else {
        return None;
    };
    match &message[..] {
        [kind, keys] if *kind == Reply::bulk("invalidate") => Some(keys),
        [kind, _, keys] if *kind == Reply::bulk("message") => Some(keys),
        _ => None,
    }
}

impl CachingClient {
    pub(crate) fn new(plan: AppPlan, world: &Plan, host: Host, mut rng: Rng) -> CachingClient {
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
            session: None,
            wake_at: Some(SEC / 2),
        }
    }

    fn connect(&mut self, env: &mut Context<'_>) {
        let node = self
            .next_node
            .take()
            .unwrap_or(self.rng.below(self.nodes.into()) as u16);
        let session = self.session.insert(Session {
            connection: Connection::open(env, self.host, node),
            listener: None,
            listener_id: None,
            listens_in_resp3: false,
            mode: None,
            no_loop: false,
            awaited: VecDeque::new(),
            cache: Cache::default(),
            overtaking: Vec::new(),
        });
        session.send(env, &["HELLO", "3"], Awaited::Setup);
        session.send(env, &["READONLY"], Awaited::Other);
    }

    fn disconnect(&mut self, env: &mut Context<'_>) {
        if let Some(session) = self.session.take() {
            let connections = session.listener.into_iter().chain([session.connection]);
            connections.for_each(|connection| connection.close(env));
        }
    }

    fn is_waiting(&self) -> bool {
        (self.session.as_ref()).is_some_and(|session| !session.awaited.is_empty())
    }
}

impl Application for CachingClient {
    fn wake_at(&self) -> Option<Micros> {
        self.wake_at
    }

    fn tick(&mut self, env: &mut Context<'_>) {
        if self.is_waiting() || env.now >= self.until || self.rng.chance(10) {
            self.disconnect(env);
        }
        self.wake_at = (env.now < self.until).then_some(env.now + TIMEOUT_US);
        match &mut self.session {
            _ if env.now >= self.until => {}
            None => self.connect(env),
            Some(session) if session.listener.is_some() && self.rng.chance(30) => {
                session.change_protocol(env, &mut self.rng)
            }
            Some(session) => session.read_some(env, &self.reads, &mut self.rng),
        }
    }

    fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice) {
        let was_waiting = self.is_waiting();
        let Some(session) = &mut self.session else {
            return;
        };
        let received = match &mut session.listener {
            Some(listener) if listener.is_at(end) => listener.on_notice(env, end, notice),
            _ => session.connection.on_notice(env, end, notice),
        };
        let goes_on = received.replies.into_iter().all(|(reply, _)| {
            self.next_node = moved_to(env.net, &reply);
            self.next_node.is_none() && session.on_reply(env, &self.reads, reply)
        });
        if !goes_on || received.is_closed {
            self.disconnect(env);
        }
        if !was_waiting || self.is_waiting() {
            return;
        }
        match &mut self.session {
            Some(session) if session.mode.is_none() => {
                session.set_up(env, self.host, &mut self.rng)
            }
            Some(session) if session.cache.stale_value().is_some() => {
                session.send_to_listener(env, "PING", Awaited::Ping)
            }
            _ => {}
        }
        self.wake_at = Some(match self.is_waiting() {
            true => env.now + TIMEOUT_US,
            false => env.now + MS + self.rng.exponential(self.pause_us),
        });
    }
}
