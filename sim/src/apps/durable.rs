//! A client that writes a new key, and asks with `WAITAOF` on which disks it is.

use super::connection::{Connection, moved_to};
use super::{AppPlan, Application, Context, TIMEOUT_US, words};
use crate::checkers::synced_write::SyncedWrite;
use crate::checkers::{Invariant, Violation};
use crate::history::Stamp;
use crate::network::{EndRef, Host, Notice};
use crate::node::Node;
use crate::plan::Plan;
use crate::resp::Reply;
use crate::rng::Rng;
use crate::time::{MS, Micros, SEC};

/// A client that writes new keys, and asks with `WAITAOF` on which disks they are.
#[derive(Debug)]
pub(super) struct DurableWriter {
    pause_us: u64,
    host: Host,
    nodes: u16,
    until: Micros,
    rng: Rng,
    /// Where it believes the primary to be.
    primary: u16,
    writes: u32,
    request: Option<Request>,
    wake_at: Option<Micros>,
}

#[derive(Debug)]
struct Request {
    connection: Connection,
    write: SyncedWrite,
    replies: Vec<(Reply, Stamp)>,
}

impl DurableWriter {
    pub(crate) fn new(plan: AppPlan, world: &Plan, host: Host, rng: Rng) -> DurableWriter {
        DurableWriter {
            pause_us: plan.pause_us,
            host,
            nodes: world.servers(),
            until: world.chaos_until,
            rng,
            primary: 0,
            writes: 0,
            request: None,
            wake_at: Some(SEC / 2),
        }
    }

    fn begin(&mut self, env: &mut Context<'_>) {
        self.writes += 1;
        let [old, new] =
            [self.writes - 1, self.writes].map(|number| format!("{{app}}w{}.{number}.", self.host));
        let (local, replicas, ms) = (
            self.rng.below(2),
            self.rng.below(3),
            self.rng.log_range(50, 3000),
        );
        let mut connection = Connection::open(env, self.host, self.primary);
        for line in [
            format!("DEL {old}"),
            format!("SET {new} 1"),
            format!("WAITAOF {local} {replicas} {ms}"),
        ] {
            connection.send(env, &words(&line));
        }
        self.request = Some(Request {
            connection,
            write: SyncedWrite::new(new),
            replies: Vec::new(),
        });
        self.wake_at = Some(env.now + TIMEOUT_US);
    }

    /// Ends the request, with as many replies as it has.
    fn end(&mut self, env: &mut Context<'_>) {
        let Some(Request {
            connection,
            write,
            replies,
        }) = self.request.take()
        else {
            return;
        };
        connection.close(env);
        self.wake_at = Some(env.now + MS + self.rng.exponential(self.pause_us));
        match &replies[..] {
            // (Between two terms as a primary the node may have got other data.)
            [_, (Reply::Simple(_), written), (counts, answered)]
                if written.term == answered.term =>
            {
                if let Reply::Array(counts) = counts
                    && let [Reply::Int(local), Reply::Int(replicas)] = counts[..]
                {
                    for (count, mark) in [(local, "waitaof.local"), (replicas, "waitaof.replicas")]
                    {
                        if count > 0 {
                            env.marks.hit(mark);
                        }
                    }
                    let violation = |text| Violation::new(Invariant::HonestWaitAof, env.now, text);
                    env.violations
                        .extend(write.judge(answered.node, local, replicas).map(violation));
                }
            }
            _ => {
                let named = replies
                    .first()
                    .and_then(|(reply, _)| moved_to(env.net, reply));
                self.primary = named.unwrap_or(self.rng.below(self.nodes.into()) as u16);
            }
        }
    }
}

impl Application for DurableWriter {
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
        request.replies.extend(received.replies);
        if received.is_closed || request.replies.len() >= 3 {
            self.end(env);
        }
    }

    fn on_sync(&mut self, node: &Node) {
        if let Some(request) = &mut self.request {
            request.write.observe(node.id, || node.disk.durable_image());
        }
    }
}
