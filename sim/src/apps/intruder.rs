//! A client without a password or a certificate (CLI-7). It opens one connection after the other, tries any commands,
//! and floods some connections; on some it reads nothing. In a cluster it is also a node that the operator has started
//! without the password, and has told to meet the others.

use super::connection::Connection;
use super::{AppPlan, Application, Context, words};
use crate::bus;
use crate::checkers::{Invariant, Violation, locked_out};
use crate::client::CLIENT_PORT;
use crate::network::{EndRef, Host, Notice};
use crate::node::{BUS_PORT, MEMCACHED_PORT};
use crate::plan::Plan;
use crate::resp;
use crate::rng::Rng;
use crate::time::{Micros, SEC};
use reprise_engine::commands::table::{Command, Index};
use std::collections::VecDeque;
use std::sync::LazyLock;

/// The intruder closes its oldest connection when it has more than this.
const CONNECTIONS_MAX: usize = 12;

/// A flood is more than a server may keep.
const FLOOD_BYTES: usize = locked_out::MEMORY_MAX * 5 / 4;

/// What is executed without a login, and so waits when all clients do.
const OPEN: &[&str] = &[
    "AUTH wrong",
    "AUTH default wrong",
    "AUTH nobody secret",
    "HELLO 3",
    "HELLO 3 AUTH default wrong SETNAME intruder",
    "RESET",
];
/// Commands that servers treat in ways of their own.
const SPECIAL: &[&str] = &[
    "CLUSTER FAILOVER TAKEOVER",
    "FLUSHALL",
    "MONITOR",
    "PING",
    "PSYNC ? -1",
    "PUBLISH {g0}news 1",
    "REPLCONF ACK 99999",
    "SCRIPT KILL",
    "SET {g0}s0 intruder",
    "SHUTDOWN NOSAVE",
];
const MEMCACHED: &[&str] = &[
    "delete {g0}s0\r\n",
    "flush_all\r\n",
    "ms {g0}s0 1\r\nx\r\n",
    "set {g0}s0 0 0 13\r\ndefault wrong\r\n",
];
/// The beginnings of requests that are too large.
const HUGE: &[&str] = &[
    "*2\r\n$4\r\nAUTH\r\n$500000000\r\n",
    "*1000000\r\n",
    "AUTH ",
];

static COMMANDS: LazyLock<Vec<&Command>> = LazyLock::new(|| Index::default().all().to_vec());

/// A client without a password or a certificate, which tries any commands.
#[derive(Debug)]
pub(super) struct Intruder {
    pause_us: u64,
    host: Host,
    nodes: u16,
    in_cluster: bool,
    until: Micros,
    rng: Rng,
    attempts: VecDeque<Attempt>,
    wake_at: Option<Micros>,
}

/// What it does on one connection.
#[derive(Debug)]
struct Attempt {
    connection: Connection,
    is_on_bus: bool,
    reads: bool,
    has_quit: bool,
    /// What it still sends, again and again, and how often.
    flood: Vec<u8>,
    repeats: usize,
}

impl Intruder {
    pub(crate) fn new(plan: AppPlan, world: &Plan, host: Host, rng: Rng) -> Intruder {
        Intruder {
            pause_us: plan.pause_us,
            host,
            nodes: world.servers(),
            in_cluster: world.layout.is_some(),
            until: world.chaos_until,
            rng,
            attempts: VecDeque::new(),
            wake_at: Some(SEC / 2),
        }
    }

    fn attempt(&mut self, env: &mut Context<'_>) -> Attempt {
        let rng = &mut self.rng;
        let node = rng.below(self.nodes.into()) as u16;
        if self.in_cluster && rng.chance(200) {
            let mut connection = Connection::open_at(env, self.host, node, BUS_PORT);
            connection.send_bytes(env, &bus::meet(CLIENT_PORT, BUS_PORT));
            return Attempt {
                connection,
                is_on_bus: true,
                reads: true,
                has_quit: false,
                flood: Vec::new(),
                repeats: 0,
            };
        }
        let speaks_resp = self.in_cluster || rng.chance(900);
        let port = [MEMCACHED_PORT, CLIENT_PORT][usize::from(speaks_resp)];
        let (mut bytes, mut has_quit) = (Vec::new(), false);
        for _ in 0..rng.log_range(1, 30) {
            if speaks_resp {
                let argv = any_command(rng);
                has_quit |= argv[0] == "quit";
                resp::encode_request(&mut bytes, &argv);
            } else {
                bytes.extend(rng.pick(MEMCACHED).bytes());
            }
        }
        if rng.chance(100) {
            bytes.extend(rng.pick(HUGE).bytes());
        }
        let mut flood = Vec::new();
        if rng.chance(100) {
            match rng.chance(800) {
                true => resp::encode_request(&mut flood, &["ECHO", &"x".repeat(16_000)]),
                // (Short requests have long replies.)
                false => flood = b"PING\r\n".repeat(2_000),
            }
        }
        let mut connection = Connection::open_at(env, self.host, node, port);
        connection.send_bytes(env, &bytes);
        Attempt {
            connection,
            is_on_bus: false,
            // (Reading the replies to a flood of PINGs would take most of a world's time.)
            reads: speaks_resp && !flood.starts_with(b"PING") && rng.chance(800),
            has_quit,
            repeats: FLOOD_BYTES.checked_div(flood.len()).unwrap_or(0),
            flood,
        }
    }
}

/// Any of the server's commands, with as many words as it needs.
fn any_command(rng: &mut Rng) -> Vec<String> {
    match rng.below(3) {
        0 => words(rng.pick::<&str>(OPEN)),
        1 => words(rng.pick::<&str>(SPECIAL)),
        _ => {
            let command = rng.pick(&COMMANDS);
            let mut argv = words(&command.name.replace('|', " "));
            argv.resize(command.arity.unsigned_abs() as usize, "{g0}s0".into());
            argv
        }
    }
}

impl Attempt {
    /// Returns whether the connection is still open.
    fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice) -> bool {
        if !self.reads && matches!(notice, Notice::Readable) {
            return true;
        }
        if self.is_on_bus && matches!(notice, Notice::Readable) && !env.net.readable(end).is_empty()
        {
            let node = self.connection.node;
            let text = format!("n{node} answers the MEET of a node without the password");
            (env.violations).push(Violation::new(Invariant::LockedOut, env.now, text));
        }
        let received = self.connection.on_notice(env, end, notice);
        while self.repeats > 0 && self.connection.has_sent_all() && !received.is_closed {
            self.repeats -= 1;
            self.connection.send_bytes(env, &self.flood);
        }
        let node = self.connection.node;
        let memory = env.nodes[usize::from(node)].memory_for(end.peer());
        let mut replies = received.replies.iter();
        let wrong = replies.find_map(|(reply, _)| locked_out::judge_reply(reply, self.has_quit));
        if let Some(wrong) = wrong.or(locked_out::judge_memory(memory)) {
            let text = format!("on n{node}, a client that has not logged in {wrong}");
            env.violations
                .push(Violation::new(Invariant::LockedOut, env.now, text));
        }
        !received.is_closed
    }
}

impl Application for Intruder {
    fn wake_at(&self) -> Option<Micros> {
        self.wake_at
    }

    fn tick(&mut self, env: &mut Context<'_>) {
        self.wake_at = None;
        let mut kept = 0;
        if env.now < self.until {
            let attempt = self.attempt(env);
            self.attempts.push_back(attempt);
            self.wake_at = Some(env.now + 1 + self.rng.exponential(self.pause_us));
            kept = CONNECTIONS_MAX;
        }
        let old = self.attempts.len().saturating_sub(kept);
        (self.attempts.drain(..old)).for_each(|old| old.connection.close(env));
    }

    fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice) {
        let mut attempts = self.attempts.iter();
        if let Some(at) = attempts.position(|attempt| attempt.connection.is_at(end))
            && !self.attempts[at].on_notice(env, end, notice)
            && let Some(ended) = self.attempts.remove(at)
        {
            ended.connection.close(env);
        }
    }
}
