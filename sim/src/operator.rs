//! The operator: sends single commands to nodes, and repeats each until it is answered without an error.

use crate::client::CLIENT_PORT;
use crate::group;
use crate::history::{Op, Outcome};
use crate::model::{Argv, is_flush};
use crate::network::{EndRef, Host, Network, Notice};
use crate::resp::{self, Reply};
use crate::time::{MS, Micros};
use std::collections::BTreeMap;

/// How often a command is sent at most, half a second apart.
const TRIES: u32 = 10;

/// The operator, who repeats each command until it is answered without an error.
#[derive(Debug)]
pub(crate) struct Operator {
    host: Host,
    jobs: Vec<Job>,
    /// The time for which [`Operator::tick`] has last asked.
    next_tick: Option<Micros>,
    /// Each `FLUSHALL`, `FLUSHDB` and `SWAPDB` that it has sent; `GROUP RESTORE` counts as the first.
    pub flushes: Vec<Op>,
    /// When each command was last accepted.
    accepted: BTreeMap<String, Micros>,
}

#[derive(Debug)]
struct Job {
    node: u16,
    line: String,
    end: Option<EndRef>,
    due: Micros,
    tries: u32,
}

impl Operator {
    /// An operator on this host.
    pub(crate) fn new(host: Host) -> Operator {
        Operator {
            host,
            jobs: Vec::new(),
            next_tick: None,
            flushes: Vec::new(),
            accepted: BTreeMap::new(),
        }
    }

    /// Queues a command for the next tick. Several, separated by ` ; `, go as a pipeline, and the first reply counts.
    /// The word `''` is empty, and a tab is a space within a word.
    pub(crate) fn add(&mut self, node: u16, line: String) {
        self.jobs.push(Job {
            node,
            line,
            end: None,
            due: 0,
            tries: 0,
        });
    }

    /// Drops all commands that are not answered yet. (One that was sent may still be executed.)
    pub(crate) fn forget(&mut self) {
        self.jobs.clear();
    }

    /// The nodes that have yet to accept this command.
    pub(crate) fn waits_for(&self, line: &str) -> impl Iterator<Item = u16> {
        let jobs = self.jobs.iter().filter(move |job| job.line == line);
        jobs.map(|job| job.node)
    }

    /// Whether any node has accepted this command after a time.
    pub(crate) fn has_done(&self, line: &str, after: Micros) -> bool {
        self.accepted.get(line).is_some_and(|at| *at > after)
    }

    /// Opens connections that are due; returns when to call again, unless it has asked for that time already.
    pub(crate) fn tick(&mut self, now: Micros, net: &mut Network) -> Option<Micros> {
        for job in self.jobs.iter_mut().filter(|job| job.due <= now) {
            if let Some(end) = job.end.take() {
                net.close(now, end);
            }
            job.tries += 1;
            job.due = now + 500 * MS;
            job.end =
                (job.tries <= TRIES).then(|| net.connect(now, self.host, job.node, CLIENT_PORT));
        }
        self.jobs.retain(|job| job.tries <= TRIES);
        let next = self.jobs.iter().map(|job| job.due).min();
        next.filter(|_| std::mem::replace(&mut self.next_tick, next) != next)
    }

    /// Handles an event of a connection.
    pub(crate) fn on_notice(
        &mut self,
        now: Micros,
        net: &mut Network,
        end: EndRef,
        notice: &Notice,
    ) {
        let Some(index) = self.jobs.iter().position(|job| job.end == Some(end)) else {
            if matches!(notice, Notice::Closed { .. }) {
                net.close(now, end);
            }
            return;
        };
        match notice {
            Notice::Connected => {
                let mut bytes = Vec::new();
                for command in self.jobs[index].line.split(" ; ") {
                    let words = command
                        .split(' ')
                        .map(|word| word.trim_matches('\'').replace('\t', " "));
                    resp::encode_request(&mut bytes, &Vec::from_iter(words));
                }
                net.send(now, end, &bytes, 0);
                let Job { node, line, .. } = &self.jobs[index];
                let line = if line == group::RESTORE {
                    "FLUSHALL"
                } else {
                    line
                };
                let argv: Argv = line.split(' ').map(Vec::from).collect();
                if is_flush(&argv[0]) {
                    (self.flushes).push(Op::of_operator(vec![argv], now, *node, end.conn));
                }
            }
            Notice::Readable => {
                if let Ok(Some((reply, len))) = resp::parse(net.readable(end)) {
                    let is_this = |op: &&mut Op| op.conn == Some(end.conn);
                    if let Some(op) = self.flushes.iter_mut().find(is_this) {
                        (op.ended, op.stamp) = (Some(now), net.stamps(end).at(len - 1));
                        op.outcome = outcome(&reply);
                    }
                    net.close(now, end);
                    self.jobs[index].end = None;
                    if !matches!(reply, Reply::Error(_)) {
                        self.accepted.insert(self.jobs.remove(index).line, now);
                    }
                }
            }
            Notice::Closed { .. } => {
                net.close(now, end);
                self.jobs[index].end = None;
            }
            Notice::Accepted { .. } | Notice::Writable => {}
        }
    }
}

fn outcome(reply: &Reply) -> Outcome {
    match reply {
        // The command was forwarded.
        Reply::Error(text)
            if text.starts_with(b"IOERR") || text.ends_with(b"may have been executed)") =>
        {
            Outcome::Unknown
        }
        Reply::Error(text) => Outcome::Refused(text.clone()),
        _ => Outcome::Done(vec![reply.clone()]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Kind;
    use crate::rng::Rng;

    #[test]
    fn a_command_that_has_failed_is_repeated_although_others_come_between() {
        let settings = crate::scenario::plan(1, Kind::Always).net;
        let net = &mut Network::new(2, settings, Rng::from_state(1));
        let mut operator = Operator::new(1);
        operator.add(0, "FIRST".into());
        assert_eq!(operator.tick(0, net), Some(500 * MS));
        let end = operator.jobs[0].end.expect("it connects");
        operator.on_notice(MS, net, end, &Notice::Closed { reason: "" });
        operator.add(0, "SECOND".into());
        assert_eq!(operator.tick(100 * MS, net), None);
        assert_eq!(operator.tick(500 * MS, net), Some(600 * MS));
        let tries = Vec::from_iter(operator.jobs.iter().map(|job| job.tries));
        assert_eq!(tries, [2, 1]);
    }
}
