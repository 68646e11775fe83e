//! Applications with invariants of their own. This file runs the bank, the tickets, and the queue with its producers
//! and patient consumers; the others have a file each.
//!
//! The invariants hold for every prefix of the writes. So they need no history, and are checked on any node, replicas
//! too, and after any loss.

mod application;
mod bank;
mod cache;
mod careless;
mod connection;
mod conversation;
mod durable;
mod intruder;
mod messages;
mod queue;
mod random;
mod search;
mod slot_mover;
mod tickets;

pub(crate) use application::{Application, start};
pub(crate) use queue::QUEUE;

use crate::checkers::copies::Copies;
use crate::checkers::primary_terms::PrimaryTerms;
use crate::checkers::{Invariant, Violation};
use crate::client::CLIENT_PORT;
use crate::history::{History, Stamp};
use crate::marks::Marks;
use crate::network::{EndRef, Host, Network, Notice};
use crate::node::Node;
use crate::plan::Plan;
use crate::resp::{self, Reply};
use crate::rng::Rng;
use crate::time::{MS, Micros, SEC};
use serde::{Deserialize, Serialize};

/// After this time an application gives up a request that does not block.
const TIMEOUT_US: Micros = 4 * SEC;

/// What an application does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Job {
    /// Moves money between accounts, and checks their sum.
    Bank,
    /// Adds the next number to the queue, sometimes with `WAIT`, and checks that none is missing or doubled.
    Produce,
    /// Waits for the next number: for many seconds or for ever, and never gives up.
    Consume,
    /// Keeps the keys of a group in a local cache, and checks that it is told of their changes.
    Cache,
    /// Writes a key, and checks what `WAITAOF` says of it.
    WaitForDisks,
    /// Moves the slots of the key groups key by key.
    MoveSlots,
    /// As `Bank`, with scripts that keep the server busy.
    SlowBank,
    /// Sends `SCRIPT KILL` to any node.
    KillScripts,
    /// Hands out tickets in batches, and checks that none is missing or doubled.
    Tickets,
    /// As `Bank`, with a long write between debit and credit.
    LongBank,
    /// As `Bank`, in a database of its own.
    BankElsewhere,
    /// Sends random commands over all types: alone, in transactions and scripts, and in memcached's protocol.
    RandomCommands,
    /// Sends random writes in a script that seals each key, and checks the seals.
    SealedCommands,
    /// Publishes numbers, and subscribes to them on any nodes.
    Messages,
    /// Writes hashes, and checks the hits of queries on them.
    Search,
    /// Like `Search`, with JSON documents, which servers may compress.
    SearchJson,
    /// Has no password, and floods the servers.
    Intrude,
    /// Sends the plan's blunders.
    Blunder,
    /// Stays at members of a group, and checks all that they say against a model of one server.
    Converse,
    /// Like `Converse`, where one member at a time crashes or stops. The clients of the others must notice nothing but a pause.
    ConverseCalmly,
}

/// One application of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppPlan {
    /// What it does.
    pub job: Job,
    /// The mean pause between its requests.
    pub pause_us: u64,
}

/// A client of the bank, the tickets or the queue, with one request at a time.
#[derive(Debug)]
struct App {
    plan: AppPlan,
    host: Host,
    nodes: u16,
    in_cluster: bool,
    /// A write may go to another node than a `WAIT` behind it.
    nodes_forward: bool,
    until: Micros,
    rng: Rng,
    /// Where it believes the primary of its keys to be.
    primary: u16,
    session: Option<Session>,
    wake_at: Option<Micros>,
}

/// A request, on a connection of its own.
#[derive(Debug)]
struct Session {
    node: u16,
    end: EndRef,
    request: Request,
    /// The commands whose replies are awaited; without them, the connection is being opened.
    awaited: usize,
    replies: Vec<Reply>,
    unparsed: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Request {
    AuditBank,
    AuditQueue,
    AuditTickets,
    HandleTickets,
    Kill,
    /// Blocks for this many seconds; 0 is for ever.
    Pop(u64),
    Push,
    /// A ping, whose reply shows the node's offset before a `PushAndWait`.
    Probe,
    PushAndWait(Stamp),
    LongTransfer,
    SlowTransfer,
    Transfer,
}

impl Request {
    /// Whether it only reads, and any node may answer it.
    fn is_audit(self) -> bool {
        matches!(
            self,
            Request::AuditBank | Request::AuditQueue | Request::AuditTickets
        )
    }
}

/// The parts of the world that an application uses.
pub struct Context<'a> {
    /// World time.
    pub now: Micros,
    /// The network.
    pub net: &'a mut Network,
    /// The nodes, for checks only.
    pub nodes: &'a [Node],
    /// Has the stamps of replies.
    pub history: &'a History,
    /// Knows the primaries' histories.
    pub terms: &'a PrimaryTerms,
    /// Knows how far replicas have come.
    pub copies: &'a Copies,
    /// A group has lost so many members' data that it promises nothing any more.
    pub has_lost_majority: bool,
    /// Coverage marks.
    pub marks: &'a mut Marks,
    /// Violations seen.
    pub violations: &'a mut Vec<Violation>,
}

impl App {
    fn new(plan: AppPlan, world: &Plan, host: Host, rng: Rng) -> App {
        App {
            plan,
            host,
            nodes: world.servers(),
            in_cluster: world.layout.is_some(),
            nodes_forward: crate::resharding::forwards(world),
            until: world.chaos_until,
            rng,
            primary: 0,
            session: None,
            wake_at: Some(SEC / 2),
        }
    }
}

impl Application for App {
    fn wake_at(&self) -> Option<Micros> {
        self.wake_at
    }

    fn waits_for(&self) -> Option<(u16, bool)> {
        let session = self.session.as_ref()?;
        Some((session.node, session.request == Request::Pop(0)))
    }

    fn describe(&self) -> Option<String> {
        let Session {
            node, request, end, ..
        } = self.session.as_ref()?;
        Some(format!(
            "an application waits for {request:?} from n{node} on #{}",
            end.conn
        ))
    }

    fn tick(&mut self, env: &mut Context<'_>) {
        self.wake_at = None;
        if self.session.is_some() {
            self.primary = self.any_node();
            return self.end_session(env);
        }
        if env.now >= self.until {
            return;
        }
        let request = match (self.plan.job, self.rng.below(6)) {
            (Job::Bank | Job::BankElsewhere | Job::LongBank | Job::SlowBank, 0..3) => {
                Request::AuditBank
            }
            (Job::Bank | Job::BankElsewhere, _) => Request::Transfer,
            (Job::LongBank, _) => Request::LongTransfer,
            (Job::SlowBank, _) => Request::SlowTransfer,
            (Job::KillScripts, _) => Request::Kill,
            (Job::Produce, 0..3) => Request::AuditQueue,
            (Job::Produce, 3) if !self.nodes_forward => Request::Probe,
            (Job::Produce, _) => Request::Push,
            (Job::Tickets, 0..2) => Request::AuditTickets,
            (Job::Tickets, _) => Request::HandleTickets,
            (_, 0..2) => Request::Pop(0),
            _ => Request::Pop(self.rng.log_range(1, 15)),
        };
        let node = match request.is_audit() || request == Request::Kill {
            true => self.any_node(),
            false => self.primary,
        };
        self.session = Some(Session {
            node,
            end: env.net.connect(env.now, self.host, node, CLIENT_PORT),
            request,
            awaited: 0,
            replies: Vec::new(),
            unparsed: Vec::new(),
        });
        self.wake_at = Some(env.now + TIMEOUT_US);
    }

    fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice) {
        let Some(request) = self
            .session
            .as_ref()
            .filter(|s| s.end == end)
            .map(|s| s.request)
        else {
            return;
        };
        match notice {
            Notice::Connected => self.send(env, request),
            Notice::Readable => self.read(env),
            Notice::Closed { .. } => {
                self.primary = self.any_node();
                self.end_session(env);
            }
            Notice::Accepted { .. } | Notice::Writable => {}
        }
    }
}

impl App {
    fn send(&mut self, env: &mut Context<'_>, request: Request) {
        let mut commands = match request {
            Request::AuditBank => bank::audit(),
            Request::AuditQueue => queue::audit(),
            Request::AuditTickets => vec![tickets::audit()],
            Request::HandleTickets => vec![tickets::handle(&mut self.rng)],
            Request::Kill => vec![words("SCRIPT KILL")],
            Request::LongTransfer => bank::long_transfer(&mut self.rng),
            Request::Pop(seconds) => vec![queue::pop(seconds)],
            Request::Probe => vec![words("PING")],
            Request::Push => vec![queue::push()],
            Request::PushAndWait(_) => {
                let (replicas, ms) = (self.rng.range(1, 3), self.rng.log_range(1, 2000));
                vec![queue::push(), words(&format!("WAIT {replicas} {ms}"))]
            }
            Request::SlowTransfer => bank::slow_transfer(&mut self.rng),
            Request::Transfer => bank::transfer(&mut self.rng),
        };
        if self.plan.job == Job::BankElsewhere {
            commands.insert(0, words("SELECT 3"));
        }
        if self.in_cluster && request.is_audit() {
            commands.insert(0, words("READONLY"));
        }
        let Some(session) = &mut self.session else {
            return;
        };
        (session.request, session.awaited) = (request, commands.len());
        let mut bytes = Vec::new();
        commands
            .iter()
            .for_each(|argv| resp::encode_request(&mut bytes, argv));
        let sent = env.net.send(env.now, session.end, &bytes, 0);
        assert_eq!(sent, bytes.len(), "a request fits into any window");
        if matches!(request, Request::Pop(_)) {
            self.wake_at = None;
        }
    }

    fn read(&mut self, env: &mut Context<'_>) {
        let Some(session) = &mut self.session else {
            return;
        };
        let count = env.net.readable(session.end).len();
        if count == 0 {
            return;
        }
        let stamp = env.net.stamps(session.end).at(count - 1);
        session
            .unparsed
            .extend_from_slice(env.net.readable(session.end));
        env.net.consume(session.end, count);
        loop {
            match resp::parse(&session.unparsed) {
                Ok(None) => break,
                Ok(Some((reply, length))) => {
                    session.unparsed.drain(..length);
                    session.replies.push(reply);
                }
                Err(resp::Malformed) => {
                    let text = format!(
                        "n{} sent what is no reply: {}",
                        session.node,
                        session.unparsed.escape_ascii()
                    );
                    return env
                        .violations
                        .push(Violation::new(Invariant::Protocol, env.now, text));
                }
            }
        }
        if session.replies.len() >= session.awaited.max(1) {
            let (request, replies) = (session.request, std::mem::take(&mut session.replies));
            let stamp = env.history.stamps[stamp as usize];
            self.on_replies(env, request, &replies, stamp);
        }
    }

    fn on_replies(
        &mut self,
        env: &mut Context<'_>,
        request: Request,
        replies: &[Reply],
        stamp: Stamp,
    ) {
        if let Some(error) = replies.iter().find(|reply| reply.error_code().is_some()) {
            match error.error_code() {
                Some(b"BUSY") => env.marks.hit("script.busy"),
                Some(b"UNBLOCKED") => env.marks.hit("queue.unblocked"),
                Some(b"UNKILLABLE") => env.marks.hit("script.unkillable"),
                _ if error.is_killed_script() => env.marks.hit("script.killed"),
                _ => {}
            }
            match connection::moved_to(env.net, error) {
                Some(node) => self.primary = node,
                None if request.is_audit() => {}
                None => self.primary = self.any_node(),
            }
            return self.end_session(env);
        }
        let (mark, broken) = match (request, replies) {
            (Request::Probe, _) => return self.send(env, Request::PushAndWait(stamp)),
            (Request::AuditBank, [.., accounts]) => ("bank.audited", bank::judge(accounts)),
            (Request::AuditQueue, [.., lists]) => ("queue.audited", queue::judge(lists)),
            (Request::AuditTickets, [.., counts]) => ("tickets.audited", tickets::judge(counts)),
            (Request::PushAndWait(before), [_, Reply::Int(count @ 1..)])
                if before.term == stamp.term =>
            {
                (
                    "queue.replicas-awaited",
                    queue::judge_wait(env.terms, env.copies, before, *count),
                )
            }
            (Request::Pop(_), [Reply::Nil]) => ("queue.timed-out", None),
            _ => return self.end_session(env),
        };
        env.marks.hit(mark);
        if let Some((invariant, text)) = broken {
            env.violations.push(Violation::new(
                invariant,
                env.now,
                format!("on n{}: {text}", stamp.node),
            ));
        }
        self.end_session(env);
    }

    fn end_session(&mut self, env: &mut Context<'_>) {
        if let Some(session) = self.session.take() {
            env.net.close(env.now, session.end);
        }
        self.wake_at = Some(env.now + MS + self.rng.exponential(self.plan.pause_us));
    }

    fn any_node(&mut self) -> u16 {
        self.rng.below(u64::from(self.nodes)) as u16
    }
}

/// An invariant that a reply breaks, and how.
type Breach = Option<(Invariant, String)>;

fn words(line: &str) -> Vec<String> {
    line.split(' ').map(String::from).collect()
}

/// The number in a string; 0 for a key that does not exist.
fn number(reply: &Reply) -> Option<i64> {
    match reply {
        Reply::Nil => Some(0),
        Reply::Bulk(digits) => std::str::from_utf8(digits).ok()?.parse().ok(),
        _ => None,
    }
}
