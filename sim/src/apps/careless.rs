//! The operator who sends a plan's [blunders](crate::blunders), each on a connection of its own, and counts the replies (P1).

use super::connection::Connection;
use super::{Application, Context};
use crate::blunders::Blunder;
use crate::checkers::{Invariant, Violation};
use crate::network::{EndRef, Host, Notice};
use crate::plan::Plan;
use crate::resp::Reply;
use crate::scenario;
use crate::time::Micros;
use std::collections::VecDeque;

/// It gives up the oldest order when more are unanswered.
const WAITING_MAX: usize = 4;

/// The reply to a `PING` after the last command.
const END: &str = "end of the orders";

/// See the module's documentation.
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
    /// The number of replies that are still to come before [`END`].
    awaited: usize,
}

impl CarelessOperator {
    pub fn new(world: &Plan, host: Host) -> CarelessOperator {
        CarelessOperator {
            host,
            until: world.chaos_until,
            unsent: world.blunders.clone().into(),
            waiting: VecDeque::new(),
        }
    }
}

/// A word of a blunder, as it is sent.
fn resolve(env: &Context<'_>, word: &str) -> String {
    match word.strip_prefix('%').and_then(|id| id.parse::<u16>().ok()) {
        Some(id) => match env
            .nodes
            .get(usize::from(id))
            .and_then(|node| node.cluster())
        {
            Some(view) => view.my_id,
            None => scenario::name(id),
        },
        None if word == "''" => String::new(),
        None => word.into(),
    }
}

impl Pipeline {
    /// Returns whether more replies are to come.
    fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice) -> bool {
        let received = self.connection.on_notice(env, end, notice);
        for (reply, _) in &received.replies {
            let is_end = matches!(reply, Reply::Bulk(text) if text == END.as_bytes());
            // (A server that is busy or loading refuses the `PING`.)
            let is_last = is_end || reply.error_code().is_some();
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
            let mut connection = Connection::open(env, self.host, node);
            let mut awaited = 0;
            for command in line.split(" ; ") {
                let argv = Vec::from_iter(command.split(' ').map(|word| resolve(env, word)));
                connection.send(env, &argv);
                awaited += 1;
            }
            connection.send(env, &["PING", END]);
            self.waiting.push_back(Pipeline {
                connection,
                line,
                awaited,
            });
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
