//! Clients that send random commands over all types.
//!
//! No model says what these reply. They are judged by what must be the same afterwards: the data of replicas (R1), that after
//! a restart (D3), and the [seals](seal).

mod patterns;
mod seal;
#[cfg(test)]
mod tests;

use super::connection::{Connection, moved_to};
use super::{AppPlan, Application, Context, Job, TIMEOUT_US, words};
use crate::checkers::Violation;
use crate::grammar::Grammar;
use crate::network::{EndRef, Host, Notice};
use crate::node::MEMCACHED_PORT;
use crate::plan::Plan;
use crate::resp::Reply;
use crate::rng::Rng;
use crate::time::{MS, Micros, SEC};
use patterns::{MEMCACHED, OTHER_WRITES, READS, RULES, WRITES};

/// The keys are in the slot of the first key group, and move with it.
const PREFIX: &str = "{g0}any:";
const SEALED_PREFIX: &str = "{g0}sealed:";

/// Executes the commands in `ARGV`, each after the number of its words.
const BATCH: &str = "local at = 1 \
    while at <= #ARGV do redis.pcall(unpack(ARGV, at + 1, at + ARGV[at])) at = at + 1 + ARGV[at] end";

/// A client that sends random commands over all types.
#[derive(Debug)]
pub(super) struct RandomClient {
    plan: AppPlan,
    host: Host,
    nodes: u16,
    in_cluster: bool,
    has_databases: bool,
    until: Micros,
    rng: Rng,
    /// The writes that it draws most often: a few types get large values and rare sequences in each world.
    favourites: Vec<&'static str>,
    /// Where it believes the primary of its keys to be.
    primary: u16,
    request: Option<Request>,
    wake_at: Option<Micros>,
}

/// A pipeline, on a connection of its own.
#[derive(Debug)]
struct Request {
    connection: Connection,
    /// The number of replies that are still to come. One in memcached's protocol ends with its connection.
    awaited: usize,
}

impl RandomClient {
    pub(crate) fn new(plan: AppPlan, world: &Plan, host: Host, mut rng: Rng) -> RandomClient {
        // (Patterns of one type are neighbours.)
        let from = WRITES
            .iter()
            .cycle()
            .skip(rng.below(WRITES.len() as u64) as usize);
        RandomClient {
            plan,
            host,
            nodes: world.servers(),
            in_cluster: world.layout.is_some(),
            has_databases: world.layout.is_none()
                || world.programs[0].directive("cluster-databases").is_some(),
            until: world.chaos_until,
            favourites: from.take(rng.range(4, 25) as usize).copied().collect(),
            rng,
            primary: 0,
            request: None,
            wake_at: Some(SEC / 2),
        }
    }

    fn begin(&mut self, env: &mut Context<'_>) {
        self.wake_at = Some(env.now + TIMEOUT_US);
        let unix_ms = env.nodes[usize::from(self.primary)]
            .clock
            .now(env.now)
            .unix_ms();
        let is_sealed = self.plan.job == Job::SealedCommands;
        if !is_sealed && !self.in_cluster && self.rng.chance(100) {
            let lines = self.draw(&[MEMCACHED], unix_ms).into_iter();
            let text = String::from_iter(lines.map(|words| words.join(" ") + "\r\n")) + "quit\r\n";
            let mut connection = Connection::open_at(env, self.host, self.primary, MEMCACHED_PORT);
            connection.send_bytes(env, text.as_bytes());
            self.request = Some(Request {
                connection,
                awaited: 1,
            });
            return;
        }
        let only_reads = self.rng.chance(if is_sealed { 400 } else { 100 });
        let mut commands = match (is_sealed, only_reads) {
            (true, true) => vec![seal::sealed(SEALED_PREFIX, Vec::new())],
            (true, false) => vec![seal::sealed(SEALED_PREFIX, self.draw(&[&WRITES], unix_ms))],
            (false, true) => self.draw(&[&READS], unix_ms),
            (false, false) => self.pipeline(unix_ms),
        };
        if only_reads && self.in_cluster {
            commands.insert(0, words("READONLY"));
        }
        let node = if only_reads {
            self.any_node()
        } else {
            self.primary
        };
        let mut connection = Connection::open(env, self.host, node);
        commands.iter().for_each(|argv| connection.send(env, argv));
        let awaited = commands.len();
        self.request = Some(Request {
            connection,
            awaited,
        });
    }

    /// Single commands, a script, or a transaction, which may have a script in it. The protocol may change on the way.
    fn pipeline(&mut self, unix_ms: u64) -> Vec<Vec<String>> {
        let mut commands = self.draw(&[&WRITES, &WRITES, &WRITES, OTHER_WRITES, &READS], unix_ms);
        match self.rng.below(5) {
            0 => {
                if self.rng.chance(400) {
                    let [a, b] =
                        [(); 2].map(|()| self.rng.below(commands.len() as u64 + 1) as usize);
                    let script = batch(commands.drain(a.min(b)..a.max(b)).collect());
                    commands.insert(a.min(b), script);
                }
                commands.insert(0, words("MULTI"));
                commands.push(words("EXEC"));
            }
            1 => commands = vec![batch(commands)],
            _ => {}
        }
        if self.rng.chance(100) && self.has_databases {
            commands.insert(0, words("SELECT 5"));
        }
        if self.rng.chance(300) {
            commands.insert(0, words("HELLO 3"));
        }
        if self.rng.chance(100) {
            let at = self.rng.below(commands.len() as u64) as usize;
            commands.insert(at, words(self.rng.pick::<&str>(&["HELLO 2", "HELLO 3"])));
        }
        commands
    }

    /// Some commands from these tables.
    fn draw(&mut self, tables: &[&[&'static str]], unix_ms: u64) -> Vec<Vec<String>> {
        let expires = self.plan.job != Job::SealedCommands;
        let mut grammar = Grammar {
            rng: &mut self.rng,
            rules: RULES,
            prefix: if expires { PREFIX } else { SEALED_PREFIX },
            unix_ms,
            expires,
        };
        let count = grammar.rng.range(1, 16);
        let draw = |_| {
            let table = match *grammar.rng.pick(tables) {
                table if table == *WRITES && grammar.rng.chance(700) => &self.favourites,
                table => table,
            };
            let pattern = *grammar.rng.pick(table);
            let mut words = grammar.draw(pattern);
            // Indexes of their own: another client's `FT.DROPINDEX … DD` would delete sealed keys.
            if !expires && words[0].starts_with("FT.") {
                let indexes = words.iter_mut().filter(|word| word.starts_with("ix"));
                indexes.for_each(|name| name.replace_range(..1, "s"));
            }
            words
        };
        (0..count).map(draw).collect()
    }

    fn on_reply(&mut self, env: &mut Context<'_>, node: u16, reply: &Reply) {
        if let Some(owner) = moved_to(env.net, reply) {
            self.primary = owner;
        } else if matches!(reply.error_code(), Some(b"READONLY" | b"MASTERDOWN")) {
            self.primary = self.any_node();
        }
        if self.plan.job != Job::SealedCommands {
            return;
        }
        if matches!(reply, Reply::Array(_)) {
            env.marks.hit("seals.audited");
        }
        if let Some((invariant, text)) = seal::judge(reply) {
            let text = format!("on n{node}, {text}");
            env.violations
                .push(Violation::new(invariant, env.now, text));
        }
    }

    fn end(&mut self, env: &mut Context<'_>) {
        if let Some(Request {
            connection,
            awaited,
        }) = self.request.take()
        {
            if awaited > 0 && connection.node == self.primary {
                self.primary = self.any_node();
            }
            connection.close(env);
        }
        self.wake_at = Some(env.now + MS + self.rng.exponential(self.plan.pause_us));
    }

    fn any_node(&mut self) -> u16 {
        self.rng.below(self.nodes.into()) as u16
    }
}

impl Application for RandomClient {
    fn wake_at(&self) -> Option<Micros> {
        self.wake_at
    }

    fn tick(&mut self, env: &mut Context<'_>) {
        self.wake_at = None;
        if self.request.is_some() {
            self.end(env);
        } else if env.now < self.until {
            self.begin(env);
        }
    }

    fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice) {
        let Some(request) = &mut self.request else {
            return;
        };
        let received = request.connection.on_notice(env, end, notice);
        request.awaited = request.awaited.saturating_sub(received.replies.len());
        let (node, is_over) = (
            request.connection.node,
            request.awaited == 0 || received.is_closed,
        );
        for (reply, _) in &received.replies {
            self.on_reply(env, node, reply);
        }
        if is_over {
            self.end(env);
        }
    }
}

/// A script that executes these commands.
fn batch(commands: Vec<Vec<String>>) -> Vec<String> {
    let script = ["EVAL", BATCH, "1", PREFIX].map(String::from);
    script.into_iter().chain(counted(commands)).collect()
}

/// The words of these commands, those of each after their number.
fn counted(commands: Vec<Vec<String>>) -> impl Iterator<Item = String> {
    let with_count = |words: Vec<String>| [words.len().to_string()].into_iter().chain(words);
    commands.into_iter().flat_map(with_count)
}
