//! Clients that stay at one member of a group for as long as it lets them, and check all that it says against a [`model`] of one server.
//!
//! Each has two connections. On the first it subscribes, tracks a key, and sends pipelines. On the second it sends blocking pops.

mod model;

use super::connection::{Connection, Received};
use super::{AppPlan, Application, Context, Job, number, words};
use crate::checkers::{Invariant, Violation};
use crate::history::show;
use crate::network::{EndRef, Host, Notice};
use crate::node::Node;
use crate::plan::Plan;
use crate::resp::Reply;
use crate::rng::Rng;
use crate::time::{MS, Micros, SEC};
use model::{Knowledge, LASTING, LIFE_IN_STEPS, Request, Verdict, View, demand};
use std::collections::VecDeque;

const CLIENTS: usize = 4;

/// No other client uses this database.
const SELECT: &str = "SELECT 7";
const SUBSCRIBE: &str =
    "SUBSCRIBE steps __keyevent@7__:set __keyevent@7__:del __keyevent@7__:expired";

const STEP: &str = "local name, life_ms, life_in_steps, lasting, pushes = unpack(ARGV) \
    local n = redis.call('INCR', 'steps') \
    for i = 1, n == 1 and lasting or 0 do redis.call('SADD', 'set', ('k'):rep(65) .. i) redis.call('SADD', 'k' .. i, i) end \
    redis.call('SET', 'e' .. n, n, 'PX', life_ms) redis.call('DEL', 'e' .. n - life_in_steps) \
    if pushes == 'true' then redis.call('RPUSH', 'queue', redis.call('INCR', 'pushed')) end \
    return {n, redis.call('HINCRBY', 'counts', name, 1), redis.call('PUBLISH', 'steps', n)}";

/// The errors that say that a request was not executed: those of one server, and that of a group without a leader.
const REFUSALS: [&str; 5] = ["BUSY ", "LOADING ", "MASTERDOWN ", "MISCONF ", "OOM "];

/// In a calm world, no reply is later than this.
const DELAY_MAX_US: Micros = 1500 * MS;

/// In a calm world, the clients hurry from this long before each fault until as long after it. So it finds requests under way.
const HURRY_US: Micros = 20 * MS;

/// The clients, and what they know together.
#[derive(Debug)]
pub(super) struct Conversations {
    pause_us: u64,
    /// When the faults of a calm world come.
    fault_times: Vec<Micros>,
    host: Host,
    until: Micros,
    rng: Rng,
    all: Knowledge,
    clients: [Option<Client>; CLIENTS],
    /// How many clients there have been.
    count: u32,
    wake_at: Option<Micros>,
}

#[derive(Debug)]
struct Client {
    connection: Connection,
    /// How often its member had started when it connected.
    boots: u32,
    view: View,
    awaited: VecDeque<Request>,
    sent_at: Micros,
    /// The end of the transaction for which it has sent `WATCH`.
    exec: Option<Request>,
    /// The leader at its last reply.
    leader: Option<u16>,
    /// The second connection.
    waiter: Connection,
    has_selected: bool,
    pop: Option<Pop>,
}

#[derive(Clone, Copy, Debug)]
struct Pop {
    /// Otherwise its list is always empty.
    is_of_queue: bool,
    /// When its timeout is reached.
    deadline: Micros,
    timeout_us: Micros,
}

/// Why a client stops.
enum End {
    /// As the manual allows it after heavy faults, with this sign.
    Interrupted(String),
    Wrong(String),
}

impl From<String> for End {
    fn from(text: String) -> End {
        End::Wrong(text)
    }
}

impl Client {
    fn open(env: &mut Context<'_>, host: Host, node: u16, name: String) -> Client {
        let mut new = Client {
            connection: Connection::open(env, host, node),
            boots: env.nodes[usize::from(node)].boots,
            view: View::new(name.clone()),
            awaited: VecDeque::new(),
            sent_at: env.now,
            exec: None,
            leader: None,
            waiter: Connection::open(env, host, node),
            has_selected: false,
            pop: None,
        };
        new.waiter.send(env, &words(SELECT));
        for line in [
            &format!("HELLO 3 SETNAME {name}"),
            SELECT,
            "CLIENT TRACKING ON",
        ] {
            new.send(env, line, Request::Setup);
        }
        // (It is answered by pushes.)
        new.connection
            .send(env, &words(&format!("{SUBSCRIBE} {name}")));
        new.send(env, "CLIENT ID", Request::Id);
        new.send(env, "GET steps", Request::Read);
        new
    }

    fn send(&mut self, env: &mut Context<'_>, line: &str, request: Request) {
        self.connection.send(env, &words(line));
        self.awaited.push_back(request);
    }

    fn send_step(&mut self, env: &mut Context<'_>, rng: &mut Rng, request: Request) {
        let (name, life_ms, pushes) = (&self.view.name, rng.log_range(1, 2000), rng.chance(150));
        let mut argv = words(&format!(
            "EVAL - 0 {name} {life_ms} {LIFE_IN_STEPS} {LASTING} {pushes}"
        ));
        argv[1] = STEP.into();
        self.connection.send(env, &argv);
        self.awaited.push_back(request);
    }

    fn send_pipeline(&mut self, env: &mut Context<'_>, all: &Knowledge, rng: &mut Rng) {
        self.view.begin_pipeline(all);
        self.sent_at = env.now;
        if let Some(exec) = self.exec.take() {
            self.send(env, "MULTI", Request::Setup);
            self.send_step(env, rng, Request::Setup);
            return self.send(env, "EXEC", exec);
        }
        if rng.chance(200) {
            let watches_steps = all.steps == 0 || rng.chance(500);
            self.exec = Some(Request::Exec { watches_steps });
            self.send(
                env,
                if watches_steps {
                    "WATCH steps"
                } else {
                    "WATCH k1"
                },
                Request::Setup,
            );
            return self.send(env, "GET steps", Request::Read);
        }
        let (name, id) = (self.view.name.clone(), self.view.id.unwrap_or_default());
        let mut kinds = [0, 1, 2, 3, 4, 5, 6, 7];
        rng.shuffle(&mut kinds);
        for kind in &kinds[..rng.range(1, 5) as usize] {
            match kind {
                0 => self.send(env, "GET steps", Request::Read),
                1 => self.send(env, &format!("HINCRBY counts {name} 1"), Request::Count),
                2 => self.send(env, "CLIENT ID", Request::Id),
                3 => self.send(env, &format!("CLIENT LIST ID {id}"), Request::Line),
                4 | 5 => {
                    let own = self.view.publish();
                    self.send(env, &format!("PUBLISH {name} {own}"), Request::Publish(own));
                }
                6 if all.steps > 0 => {
                    let (is_of_set, cursor) = &self.view.scan;
                    let verb = if *is_of_set { "SSCAN set" } else { "SCAN" };
                    self.send(
                        env,
                        &format!("{verb} {cursor} MATCH k* COUNT 8"),
                        Request::Scan,
                    );
                }
                _ => self.send_step(env, rng, Request::Step),
            }
        }
    }

    fn send_pop(&mut self, env: &mut Context<'_>, all: &mut Knowledge, rng: &mut Rng) {
        let (is_of_queue, timeout_us) = (rng.chance(850), rng.range(10, 4000) * MS);
        let list = if is_of_queue { "queue" } else { "nothing" };
        let seconds = timeout_us as f64 / 1e6;
        self.waiter
            .send(env, &words(&format!("BLPOP {list} {seconds}")));
        all.open_pops += i64::from(is_of_queue);
        self.pop = Some(Pop {
            is_of_queue,
            deadline: env.now + timeout_us,
            timeout_us,
        });
    }

    /// Sends on each connection that is idle, or does not.
    fn go_on(&mut self, env: &mut Context<'_>, all: &mut Knowledge, rng: &mut Rng) {
        if self.awaited.is_empty() && rng.chance(500) {
            self.send_pipeline(env, all, rng);
        }
        if self.pop.is_none() && self.has_selected {
            self.send_pop(env, all, rng);
        }
    }

    fn check_delays(&self, now: Micros) -> Verdict {
        if let Some(request) = self.awaited.front() {
            demand!(
                now < self.sent_at + DELAY_MAX_US,
                "has no reply to {request:?}"
            );
        }
        if let Some(pop) = self.pop {
            demand!(now < pop.deadline + DELAY_MAX_US, "still waits for {pop:?}");
        }
        Ok(())
    }

    fn on_reply(
        &mut self,
        env: &mut Context<'_>,
        all: &mut Knowledge,
        reply: &Reply,
    ) -> Result<(), End> {
        if let Reply::Push(parts) = reply {
            return Ok(self.view.on_push(all, parts)?);
        }
        let request = self.awaited.pop_front();
        let request = request.ok_or_else(|| format!("gets {} for nothing", show(reply)))?;
        if request == Request::Scan && self.view.ends_scan(reply) {
            return Err(End::Interrupted(show(reply)));
        }
        if let Some(error) = refusal(reply)? {
            let is_alone =
                !matches!(request, Request::Setup | Request::Exec { .. }) && self.exec.is_none();
            return match is_alone && self.view.has_begun() && !all.is_calm {
                true => Ok(self.view.on_refusal(request)?),
                false => Err(End::Interrupted(error)),
            };
        }
        // A script in a transaction is refused within the reply to EXEC.
        if let Reply::Array(results) = reply
            && let ([result], Request::Exec { .. }) = (&results[..], request)
            && let Some(error) = refusal(result)?
        {
            return Err(End::Interrupted(error));
        }
        self.view.on_reply(all, request, reply)?;
        if request == Request::Read
            && let Some(leader) = leader(env)
            && self.leader.replace(leader).is_some_and(|old| old != leader)
        {
            env.marks.hit("conversation.outlasted-leader");
        }
        Ok(())
    }

    fn on_popped(&mut self, now: Micros, all: &mut Knowledge, reply: &Reply) -> Result<(), End> {
        if *reply == Reply::ok() {
            self.has_selected = true;
            return Ok(());
        }
        let (error, pop) = (refusal(reply)?, self.pop.take());
        all.open_pops -= i64::from(pop.is_some_and(|pop| pop.is_of_queue));
        match (pop, reply, error) {
            (.., Some(error)) => Err(End::Interrupted(error)),
            // A member's clock may run an eighth faster.
            (Some(pop), Reply::Nil, _) if now + pop.timeout_us / 8 + 2 * MS >= pop.deadline => {
                Ok(())
            }
            (
                Some(Pop {
                    is_of_queue: true, ..
                }),
                Reply::Array(pair),
                _,
            ) if let Some(element) = pair.last().and_then(number) => Ok(all.on_popped(element)?),
            _ => Err(End::Wrong(format!("gets {} for {pop:?}", show(reply)))),
        }
    }

    fn on_notice(
        &mut self,
        env: &mut Context<'_>,
        all: &mut Knowledge,
        end: EndRef,
        notice: &Notice,
    ) -> Result<(), End> {
        let is_of_waiter = self.waiter.is_at(end);
        let Received { replies, is_closed } = match is_of_waiter {
            true => self.waiter.on_notice(env, end, notice),
            false => self.connection.on_notice(env, end, notice),
        };
        for (reply, _) in replies {
            match is_of_waiter {
                true => self.on_popped(env.now, all, &reply)?,
                false => self.on_reply(env, all, &reply)?,
            }
        }
        let which = if is_of_waiter { "second" } else { "first" };
        match is_closed {
            true => Err(End::Interrupted(format!(
                "the end of its {which} connection"
            ))),
            false => Ok(()),
        }
    }

    /// Whether it must notice nothing of the faults but a short pause.
    fn is_spared(&self, env: &Context<'_>, all: &Knowledge) -> bool {
        let node = &env.nodes[usize::from(self.connection.node)];
        all.is_calm && self.view.has_begun() && node.boots == self.boots && is_member(node, env.now)
    }

    fn is_waiting(&self) -> bool {
        !self.awaited.is_empty() || self.pop.is_some()
    }
}

/// The text of an error by which the request was not executed. Other errors end the conversation.
fn refusal(reply: &Reply) -> Result<Option<String>, End> {
    let Reply::Error(text) = reply else {
        return Ok(None);
    };
    let text = String::from_utf8_lossy(text).into_owned();
    let reason = text.trim_start_matches("EXECABORT Transaction discarded because of: ");
    match REFUSALS.iter().any(|code| reason.starts_with(code)) {
        true => Ok(Some(text)),
        false if text.starts_with("IOERR ") => Err(End::Interrupted(text)),
        false => Err(End::Wrong(format!("gets the error {text}"))),
    }
}

fn leader(env: &Context<'_>) -> Option<u16> {
    let serves = |node: &&Node| node.group(env.now).is_some_and(|member| member.serves);
    env.nodes.iter().find(serves).map(|node| node.id)
}

/// Whether the node runs, is not about to stop, and is no server of its own any more.
fn is_member(node: &Node, now: Micros) -> bool {
    !node.shutdown_requested
        && (node.group(now)).is_some_and(|it| it.is_active && it.group.is_some())
}

impl Conversations {
    pub(super) fn new(plan: AppPlan, world: &Plan, host: Host, rng: Rng) -> Conversations {
        let mut all = Knowledge::default();
        all.is_calm = plan.job == Job::ConverseCalmly;
        let faults = world.faults.iter().filter(|_| all.is_calm);
        Conversations {
            fault_times: faults.map(|(at, _)| *at).collect(),
            pause_us: plan.pause_us,
            host,
            until: world.chaos_until,
            rng,
            all,
            clients: Default::default(),
            count: 0,
            wake_at: Some(SEC / 2),
        }
    }

    fn stop(&mut self, env: &mut Context<'_>, index: usize, end: Option<End>) {
        let client = self.clients[index].take().expect("only a client stops");
        let node = client.connection.node;
        let text = match end {
            Some(End::Wrong(text)) => Some(text),
            Some(End::Interrupted(sign)) if client.is_spared(env, &self.all) => {
                Some(format!("gets {sign}, though its member stays up"))
            }
            _ => None,
        };
        if let Some(text) = text.filter(|_| !env.has_lost_majority) {
            let (name, conn) = (&client.view.name, client.connection.conn());
            let text = format!("{name}, at n{node} on #{conn}, {text}");
            (env.violations).push(Violation::new(Invariant::Conversation, env.now, text));
        }
        client.connection.close(env);
        client.waiter.close(env);
    }

    fn next_tick(&mut self, now: Micros) -> Micros {
        let usual = now + MS + self.rng.exponential(self.pause_us);
        match self.fault_times.iter().find(|at| now < *at + HURRY_US) {
            Some(at) => usual.min(
                at.saturating_sub(HURRY_US)
                    .max(now + self.rng.range(MS, 4 * MS)),
            ),
            None => usual,
        }
    }

    fn waiting(&self) -> Option<&Client> {
        self.clients.iter().flatten().find(|one| one.is_waiting())
    }
}

impl Application for Conversations {
    fn wake_at(&self) -> Option<Micros> {
        self.wake_at
    }

    fn tick(&mut self, env: &mut Context<'_>) {
        let is_over = env.now >= self.until || env.has_lost_majority;
        for index in 0..CLIENTS {
            match &mut self.clients[index] {
                Some(client) if is_over && !client.is_waiting() => self.stop(env, index, None),
                _ if is_over => {}
                Some(client) => match client.check_delays(env.now) {
                    Err(text) if client.is_spared(env, &self.all) => {
                        self.stop(env, index, Some(End::Wrong(text)))
                    }
                    _ => client.go_on(env, &mut self.all, &mut self.rng),
                },
                None => {
                    let node = self.rng.pick(env.nodes);
                    if is_member(node, env.now) {
                        self.count += 1;
                        let name = format!("client{}", self.count);
                        self.clients[index] = Some(Client::open(env, self.host, node.id, name));
                    }
                }
            }
        }
        let goes_on = !is_over || self.clients.iter().any(Option::is_some);
        self.wake_at = goes_on.then(|| self.next_tick(env.now));
    }

    fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice) {
        // (The later phases cut members off.)
        self.all.is_calm &= env.now < self.until;
        for index in 0..CLIENTS {
            if let Some(client) = &mut self.clients[index]
                && let Err(why) = client.on_notice(env, &mut self.all, end, notice)
            {
                self.stop(env, index, Some(why));
            }
        }
    }

    fn waits_for(&self) -> Option<(u16, bool)> {
        Some((self.waiting()?.connection.node, false))
    }

    fn describe(&self) -> Option<String> {
        let Client {
            view,
            awaited,
            pop,
            connection,
            ..
        } = self.waiting()?;
        let (name, node) = (&view.name, connection.node);
        Some(format!(
            "{name} waits at n{node} for {awaited:?} and {pop:?}"
        ))
    }
}
