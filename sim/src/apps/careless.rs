//! The operator who sends a plan's [blunders](crate::blunders), each on a connection of its own, and counts the replies (P1).

use super::connection::Connection;
use super::{Application, Context};
use crate::blunders::{Blunder, PAUSE};
use crate::checkers::{Invariant, Violation};
use crate::network::{EndRef, Host, Notice};
use crate::node::Node;
use crate::plan::Plan;
use crate::resp::{self, Reply};
use crate::scenario;
use crate::time::Micros;
use std::collections::VecDeque;

/// The operator gives up the oldest order when more than this are unanswered.
const WAITING_MAX: usize = 4;

/// The reply to a `PING` after the last command.
const END: &str = "end of the orders";

/// After a command that begins so, a connection no longer gets one reply for each.
const UNCOUNTED: &[&str] = &[
    "CLIENT REPLY",
    "CLIENT TRACKING",
    "HELLO",
    "MONITOR",
    "PSYNC",
    "REPLCONF ACK",
    "REPLCONF GETACK",
    "SUBSCRIBE",
    "SYNC",
];

/// The operator who sends a plan's blunders.
#[derive(Debug)]
pub(super) struct CarelessOperator {
    host: Host,
    /// Then it gives up all orders.
    until: Micros,
    unsent: VecDeque<Blunder>,
    waiting: VecDeque<Pipeline>,
}

#[derive(Debug)]
struct Pipeline {
    connection: Connection,
    line: String,
    /// The commands that wait for the next blunder.
    unsent: VecDeque<String>,
    /// The number of replies that are still to come before [`END`].
    awaited: usize,
}

impl CarelessOperator {
    pub(crate) fn new(world: &Plan, host: Host) -> CarelessOperator {
        CarelessOperator {
            host,
            until: world.chaos_until,
            unsent: world.blunders.clone().into(),
            waiting: VecDeque::new(),
        }
    }
}

/// A word of a blunder, as it is sent to this node.
fn resolve(env: &Context<'_>, node: u16, word: &str) -> String {
    let standing = || env.nodes[usize::from(node)].standing().unwrap_or_default();
    let Some(name) = word.strip_prefix('%') else {
        return if word == "''" { "" } else { word }.into();
    };
    if let Ok(id) = name.parse::<u16>() {
        let view = env.nodes.get(usize::from(id)).and_then(Node::cluster);
        view.map_or_else(|| scenario::name(id), |view| view.my_id)
    } else if let Some(Ok(distance)) = name.strip_prefix("offset").map(str::parse) {
        standing()
            .offset
            .saturating_add_signed(distance)
            .to_string()
    } else if name == "replid" {
        String::from_utf8_lossy(&standing().replid).into()
    } else {
        let mut request = Vec::new();
        resp::encode_request(&mut request, &Vec::from_iter(name.split(',')));
        String::from_utf8_lossy(&request).into()
    }
}

impl Pipeline {
    /// Sends the commands up to the next pause.
    fn send(&mut self, env: &mut Context<'_>) {
        while let Some(command) = self.unsent.pop_front() {
            if command != PAUSE {
                if UNCOUNTED.iter().any(|begin| command.starts_with(begin)) {
                    self.connection.ignore_replies();
                }
                let node = self.connection.node;
                let argv = Vec::from_iter(command.split(' ').map(|word| resolve(env, node, word)));
                self.connection.send(env, &argv);
                self.awaited += 1;
            }
            if self.unsent.is_empty() {
                self.connection.send(env, &["PING", END]);
            } else if command == PAUSE {
                return;
            }
        }
    }

    /// Returns whether more replies are to come.
    fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice) -> bool {
        let received = self.connection.on_notice(env, end, notice);
        for (reply, _) in &received.replies {
            let is_end = matches!(reply, Reply::Bulk(text) if text == END.as_bytes());
            // (A server that is busy or loading refuses the `PING`, and an open transaction queues it.)
            let is_queued = matches!(reply, Reply::Simple(text) if text == b"QUEUED");
            let is_last = is_end || is_queued || reply.error_code().is_some();
            let wrong = match self.awaited {
                0 if is_last => return false,
                0 => "too many",
                _ if is_end => "too few",
                _ => {
                    self.awaited -= 1;
                    continue;
                }
            };
            let (node, line) = (self.connection.node, &self.line);
            let text = format!("n{node} has sent {wrong} replies to {line}");
            env.violations
                .push(Violation::new(Invariant::Protocol, env.now, text));
            return false;
        }
        !received.is_closed
    }
}

impl Application for CarelessOperator {
    fn wake_at(&self) -> Option<Micros> {
        let next = self.unsent.front().map(|blunder| blunder.at_us);
        next.or(self.waiting.front().map(|_| self.until))
    }

    fn tick(&mut self, env: &mut Context<'_>) {
        while self.wake_at().is_some_and(|at| at <= env.now)
            && let Some(Blunder { node, line, .. }) = self.unsent.pop_front()
        {
            self.waiting.push_back(Pipeline {
                connection: Connection::open(env, self.host, node),
                unsent: line.split(" ; ").map(String::from).collect(),
                line,
                awaited: 0,
            });
            (self.waiting.iter_mut()).for_each(|pipeline| pipeline.send(env));
        }
        let kept = if env.now < self.until { WAITING_MAX } else { 0 };
        let old = self.waiting.len().saturating_sub(kept);
        (self.waiting.drain(..old)).for_each(|old| old.connection.close(env));
    }

    fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice) {
        let mut waiting = self.waiting.iter();
        if let Some(at) = waiting.position(|pipeline| pipeline.connection.is_at(end))
            && !self.waiting[at].on_notice(env, end, notice)
            && let Some(ended) = self.waiting.remove(at)
        {
            ended.connection.close(env);
        }
    }
}
