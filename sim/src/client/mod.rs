//! Clients: they execute their plan over the simulated network and record what they see.
//!
//! A client keeps one connection to each node that it needs, pipelines up to its depth, follows redirections and times
//! out. It records for each operation whether it was answered, refused, or has an unknown outcome. It also checks the
//! protocol: replies parse, one for each command, in order (P1).

use crate::checkers::{Invariant, Violation};
use crate::history::{History, Op, Outcome, Shape, show};
use crate::marks::Marks;
use crate::network::{EndRef, Host, Network, Notice};
use crate::plan::Plan;
use crate::resp::{self, Reply};
use crate::rng::Rng;
use crate::time::{MS, Micros, SEC};
use crate::workload::{self, Act, Planned};
use link::{Awaited, Link};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

mod link;

/// The port on which every node serves clients.
pub(crate) const CLIENT_PORT: u16 = 6379;

/// The name under which Sentinels know the primary.
pub(crate) const PRIMARY_NAME: &str = "mymaster";

/// How a client behaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientSettings {
    /// Maximum number of operations in flight.
    pub depth: usize,
    /// Timeout for a reply.
    pub timeout_us: u64,
    /// Whether it sends `HELLO 3`.
    pub resp3: bool,
    /// Slow reader (CLI-1): reads at most this many bytes (first) each interval in microseconds (second).
    pub slow: Option<(usize, u64)>,
    /// Number of servers.
    pub nodes: u16,
    /// Number of Sentinels, whose nodes follow. If there are any, they are asked for the primary.
    pub sentinels: u16,
    /// Whether it finds the node of a key group by redirections (cluster) or by trying one after the other
    /// (replication).
    pub cluster: bool,
    /// The client sends `ASKING` before each operation, though no node has told it to (CLI-5).
    #[serde(default)]
    pub always_asks: bool,
    /// The client sends operations to any node, as through a load balancer.
    #[serde(default)]
    pub roams: bool,
    /// The client waits for up to this long before each `EXEC`: what held when the commands were queued may be over by then.
    #[serde(default)]
    pub exec_delay_us: u64,
    /// The client's transactions end with a message to a sharded channel, which is routed by other rules than keys.
    #[serde(default)]
    pub publishes: bool,
    /// Length of large values.
    pub large: u32,
}

/// One client.
#[derive(Debug)]
pub(crate) struct Client {
    id: u16,
    host: Host,
    settings: ClientSettings,
    rng: Rng,
    plan: VecDeque<Planned>,
    next_issue: Micros,
    group_nodes: BTreeMap<u16, u16>,
    /// Where the primary was last, as a Sentinel said.
    primary: u16,
    /// Whether a Sentinel has to be asked for the primary, and from when on.
    lost_primary: Option<Micros>,
    links: BTreeMap<u16, Link>,
    /// Connections on which garbage was sent; closed at the next tick.
    garbage_conns: Vec<EndRef>,
    in_flight: usize,
    exclusive: bool,
    /// When the world has to call [`Client::tick`] next.
    pub wake_at: Option<Micros>,
    /// Groups that are still to be read in the audit.
    audits: VecDeque<u16>,
    auditor: bool,
}

/// The parts of the world that a client uses.
pub(crate) struct Context<'a> {
    /// World time.
    pub now: Micros,
    /// The network.
    pub net: &'a mut Network,
    /// Where operations are recorded.
    pub history: &'a mut History,
    /// Violations seen.
    pub violations: &'a mut Vec<Violation>,
    /// Coverage marks.
    pub marks: &'a mut Marks,
    /// What operators may have caused.
    pub expected: ExpectedErrors,
}

/// The errors that are no violation in a world, beside those of a server that cannot serve now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExpectedErrors {
    /// No others.
    None,
    /// Nodes refuse the commands that others forward.
    Lockouts,
    /// Any, after blunders.
    Any,
}

impl ExpectedErrors {
    /// The errors that clients expect in this world.
    pub(crate) fn of(plan: &Plan) -> ExpectedErrors {
        match (plan.has_careless_operator(), plan.has_lockouts()) {
            (true, _) => ExpectedErrors::Any,
            (false, true) => ExpectedErrors::Lockouts,
            (false, false) => ExpectedErrors::None,
        }
    }

    fn is_lockout(self, reply: &Reply) -> bool {
        let text = match reply {
            Reply::Error(text) => text,
            // The user has lost its rights between the transaction's commands and its EXEC.
            Reply::Array(replies) => {
                return !replies.is_empty() && replies.iter().all(|one| self.is_lockout(one));
            }
            _ => return false,
        };
        let refuses = || String::from_utf8_lossy(text).contains("refuses forwarded commands");
        self == ExpectedErrors::Lockouts && (text.starts_with(b"NOPERM") || refuses())
    }
}

impl Client {
    /// A client that will execute `plan`.
    pub(crate) fn new(
        id: u16,
        host: Host,
        settings: ClientSettings,
        rng: Rng,
        plan: Vec<Planned>,
    ) -> Client {
        Client {
            id,
            host,
            settings,
            rng,
            next_issue: plan.first().map_or(0, |first| u64::from(first.wait_us)),
            plan: plan.into(),
            group_nodes: BTreeMap::new(),
            primary: 0,
            lost_primary: None,
            links: BTreeMap::new(),
            garbage_conns: Vec::new(),
            in_flight: 0,
            exclusive: false,
            wake_at: Some(0),
            audits: VecDeque::new(),
            auditor: false,
        }
    }

    /// Whether all operations have ended.
    pub(crate) fn idle(&self) -> bool {
        self.plan.is_empty() && self.audits.is_empty() && self.in_flight == 0
    }

    /// What it still waits for, for a failure report.
    pub(crate) fn describe(&self) -> String {
        let waits = self
            .links
            .values()
            .map(|link| link.sent.len())
            .sum::<usize>();
        format!(
            "c{}: {} planned, {} audits, {} in flight, {waits} answers awaited, wakes at {:?}",
            self.id,
            self.plan.len(),
            self.audits.len(),
            self.in_flight,
            self.wake_at,
        )
    }

    /// From now on it sends `ASKING` only when it is told to.
    pub(crate) fn stop_stray_asking(&mut self) {
        self.settings.always_asks = false;
    }

    /// Whether all groups of the audit were read.
    pub(crate) fn audited(&self) -> bool {
        self.audits.is_empty()
    }

    /// Drops the rest of the plan, and reads these groups until each was answered once.
    pub(crate) fn audit(
        &mut self,
        now: Micros,
        groups: impl IntoIterator<Item = u16>,
        timeout_us: u64,
    ) {
        self.plan.clear();
        self.auditor = true;
        self.settings.slow = None;
        self.settings.exec_delay_us = 0;
        self.settings.timeout_us = timeout_us;
        self.audits.extend(groups);
        self.next_issue = now;
        self.wake_at = Some(now);
    }

    /// Drops the rest of the plan.
    pub(crate) fn stop(&mut self) {
        self.plan.clear();
    }

    /// Handles an event of one of its connections.
    pub(crate) fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice) {
        if let Some(index) = self.garbage_conns.iter().position(|conn| *conn == end) {
            match notice {
                Notice::Connected => {
                    let bytes = garbage(&mut self.rng);
                    env.net.send(env.now, end, &bytes, 0);
                }
                Notice::Closed { .. } => {
                    self.garbage_conns.swap_remove(index);
                    env.net.close(env.now, end);
                }
                _ => {}
            }
            return;
        }
        let Some((&node, _)) = self.links.iter().find(|(_, link)| link.end == end) else {
            return;
        };
        match notice {
            Notice::Connected => {
                if let Some(link) = self.links.get_mut(&node) {
                    link.connected = true;
                    link.flush(env);
                }
            }
            Notice::Writable => {
                if let Some(link) = self.links.get_mut(&node) {
                    link.flush(env);
                }
            }
            Notice::Readable => self.read(env, node, usize::MAX),
            Notice::Closed { .. } => {
                self.read(env, node, usize::MAX);
                self.on_connection_end(env, node);
            }
            Notice::Accepted { .. } => {}
        }
        self.look_for_primary(env);
        self.plan_wake(env.now);
    }

    /// Handles timeouts, reads if the client is a slow reader, and sends the next operations.
    pub(crate) fn tick(&mut self, env: &mut Context<'_>) {
        for end in std::mem::take(&mut self.garbage_conns) {
            env.net.close(env.now, end);
        }
        let links = self.links.values_mut();
        for link in links.filter(|link| link.paused_until().is_some()) {
            link.flush(env);
        }
        let nodes: Vec<u16> = self.links.keys().copied().collect();
        for node in nodes {
            if self.settings.slow.is_some() {
                self.read(env, node, usize::MAX);
            }
            let is_late = |link: &&mut Link| link.is_late(env.now, self.settings.timeout_us);
            match self.links.get_mut(&node).filter(is_late) {
                // The audit judges the servers, not how long large values take on a slow network.
                Some(link) if self.auditor && env.net.is_arriving(link.end) => {
                    env.marks.hit("audit.waited");
                    link.sent.iter_mut().for_each(|sent| sent.at = env.now);
                }
                Some(_) => self.on_connection_end(env, node),
                None => {}
            }
        }
        while self.may_issue() && self.next_issue <= env.now {
            if let Some(planned) = self.plan.pop_front() {
                self.next_issue =
                    env.now + self.plan.front().map_or(0, |next| u64::from(next.wait_us));
                self.issue(env, planned);
            } else if let Some(group) = self.audits.pop_front() {
                // If it fails, `finish_operation` queues the audit again.
                self.issue(
                    env,
                    Planned {
                        wait_us: 0,
                        group,
                        act: Act::Audit,
                        value: 0,
                    },
                );
                self.next_issue = env.now + 20 * MS;
            }
        }
        self.look_for_primary(env);
        self.plan_wake(env.now);
    }

    /// Asks a Sentinel for the primary, if the last one did not serve us.
    fn look_for_primary(&mut self, env: &mut Context<'_>) {
        if self.lost_primary.is_none_or(|due| due > env.now) {
            return;
        }
        self.lost_primary = None;
        let sentinels = u64::from(self.settings.sentinels);
        let node = self.settings.nodes + self.rng.below(sentinels) as u16;
        let link = self.link(env, node);
        let question = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", PRIMARY_NAME];
        resp::encode_request(&mut link.out, &question);
        link.expect(Awaited::Address, 1, env.now);
        link.flush(env);
    }

    /// A Sentinel's answer.
    fn on_address(&mut self, now: Micros, reply: Option<Reply>) {
        let address = match reply {
            Some(Reply::Array(words)) => match &words[..] {
                [Reply::Bulk(host), Reply::Bulk(port)] => Some([&host[..], port].join(&b':')),
                _ => None,
            },
            _ => None,
        };
        match address.and_then(|address| node_of_address(&address)) {
            Some(node) if node < self.settings.nodes => {
                self.primary = node;
                self.group_nodes.clear();
            }
            _ => self.lost_primary = Some(now + 20 * MS),
        }
    }

    fn may_issue(&self) -> bool {
        let more = !self.plan.is_empty() || !self.audits.is_empty();
        let depth = if self.plan.is_empty() {
            1
        } else {
            self.settings.depth
        };
        more && !self.exclusive && self.in_flight < depth
    }

    fn plan_wake(&mut self, now: Micros) {
        let mut wake = self.may_issue().then_some(self.next_issue.max(now + 1));
        let mut sooner = |at: Micros| wake = Some(wake.map_or(at, |wake| wake.min(at)));
        if !self.garbage_conns.is_empty() {
            sooner(now + SEC / 10);
        }
        if let Some(due) = self.lost_primary {
            sooner(due.max(now + 1));
        }
        for link in self.links.values() {
            if let Some(sent) = link.sent.front() {
                sooner((sent.at + self.settings.timeout_us).max(now + 1));
                if let Some((_, every)) = self.settings.slow {
                    sooner(link.next_read.clamp(now + 1, now + every.max(1)));
                }
            }
            if let Some(until) = link.paused_until() {
                sooner(until.max(now + 1));
            }
            if !link.connected {
                sooner((link.opened + self.settings.timeout_us).max(now + 1));
            }
        }
        self.wake_at = wake;
    }

    fn issue(&mut self, env: &mut Context<'_>, planned: Planned) {
        if planned.act == Act::Garbage {
            let node = self.rng.below(u64::from(self.settings.nodes)) as u16;
            self.garbage_conns
                .push(env.net.connect(env.now, self.host, node, CLIENT_PORT));
            return;
        }
        let cmds = workload::commands(&planned, self.id, self.settings.large);
        let shape = match planned.act {
            Act::Guarded(..) => Shape::Guarded {
                key: workload::guarded_key(&planned),
                seen: None,
            },
            Act::Audit | Act::Many(..) => Shape::Transaction,
            Act::Scripted(..) => Shape::Script,
            Act::Hangup(_) if self.rng.chance(500) => Shape::Transaction,
            Act::Garbage | Act::Hangup(_) | Act::One(_) => Shape::Single,
        };
        let op = env.history.ops.len();
        if self.settings.roams && self.rng.chance(150) {
            self.try_next_node(planned.group, self.settings.nodes);
        }
        let node = self.node_of_group(planned.group);
        env.history.ops.push(Op {
            client: self.id,
            group: planned.group,
            cmds,
            shape,
            invoke: env.now,
            ended: None,
            outcome: Outcome::Pending,
            node,
            conn: None,
            stamp: 0,
        });
        self.in_flight += 1;
        match planned.act {
            Act::Guarded(..) => {
                self.exclusive = true;
                self.watch(env, op, node);
            }
            Act::Hangup(_) => self.hang_up(env, op, node),
            _ => self.queue(env, op, node, 0, false).flush(env),
        }
    }

    fn node_of_group(&self, group: u16) -> u16 {
        let guess = if self.settings.cluster {
            group % self.settings.nodes
        } else {
            self.primary
        };
        self.group_nodes.get(&group).copied().unwrap_or(guess)
    }

    fn watch(&mut self, env: &mut Context<'_>, op: usize, node: u16) {
        let Shape::Guarded { key, .. } = &env.history.ops[op].shape else {
            return;
        };
        let key = key.clone();
        let link = self.link(env, node);
        resp::encode_request(&mut link.out, &[b"WATCH" as &[u8], key.as_slice()]);
        resp::encode_request(&mut link.out, &[b"GET" as &[u8], key.as_slice()]);
        link.expect(Awaited::Watch { op }, 2, env.now);
        link.flush(env);
    }

    /// Adds an operation to the output of the link to a node.
    fn queue(
        &mut self,
        env: &mut Context<'_>,
        op: usize,
        node: u16,
        tries: u32,
        asking: bool,
    ) -> &mut Link {
        let settings = self.settings;
        let delay_us = (settings.exec_delay_us > 0).then(|| self.rng.below(settings.exec_delay_us));
        let link = self.link(env, node);
        if asking || settings.always_asks {
            resp::encode_request(&mut link.out, &[b"ASKING"]);
            link.expect(Awaited::Asking, 1, env.now);
        }
        let entry = &mut env.history.ops[op];
        (entry.node, entry.conn) = (node, Some(link.end.conn));
        let mut want = 1;
        if entry.shape == Shape::Single {
            resp::encode_request(&mut link.out, &entry.cmds[0]);
        } else if entry.shape == Shape::Script {
            resp::encode_request(&mut link.out, &workload::script(&entry.cmds));
        } else {
            want = entry.cmds.len() + 2 + usize::from(settings.publishes);
            resp::encode_request(&mut link.out, &[b"MULTI"]);
            for argv in &entry.cmds {
                resp::encode_request(&mut link.out, argv);
            }
            if settings.publishes {
                let channel = workload::tag(entry.group) + "changes";
                resp::encode_request(&mut link.out, &["SPUBLISH", &channel, "1"]);
            }
            if let Some(delay_us) = delay_us {
                link.pause_until(env.now + delay_us);
            }
            resp::encode_request(&mut link.out, &[b"EXEC"]);
        }
        link.expect(Awaited::Operation { op, tries }, want, env.now);
        link
    }

    fn link(&mut self, env: &mut Context<'_>, node: u16) -> &mut Link {
        let (host, resp3, now) = (self.host, self.settings.resp3, env.now);
        self.links.entry(node).or_insert_with(|| {
            let end = env.net.connect(now, host, node, CLIENT_PORT);
            let mut link = Link::new(end, now);
            if resp3 {
                resp::encode_request(&mut link.out, &["HELLO", "3"]);
                link.expect(Awaited::Hello, 1, now);
            }
            link
        })
    }

    /// Sends an operation or, as often, only its beginning, and closes the connection (CLI-3).
    fn hang_up(&mut self, env: &mut Context<'_>, op: usize, node: u16) {
        let per_mille = self.rng.below(2000) as usize;
        let link = self.queue(env, op, node, 0, false);
        link.out.truncate(link.out.len() * per_mille / 1000);
        link.flush(env);
        self.on_connection_end(env, node);
    }

    fn read(&mut self, env: &mut Context<'_>, node: u16, limit: usize) {
        let mut limit = limit;
        if let (Some((bytes, every)), Some(link)) = (self.settings.slow, self.links.get_mut(&node))
        {
            if link.next_read > env.now {
                return;
            }
            link.next_read = env.now + every;
            limit = bytes;
        }
        let Some(link) = self.links.get_mut(&node) else {
            return;
        };
        let bytes = env.net.readable(link.end);
        let taken = bytes.len().min(limit);
        let earlier = link.read.len();
        link.read.extend_from_slice(&bytes[..taken]);
        let (end, stamps) = (link.end, env.net.stamps(link.end));
        env.net.consume(end, taken);
        let mut unread = std::mem::take(&mut link.read);
        let mut at = 0;
        while let Some(link) = self.links.get_mut(&node) {
            match resp::parse(&unread[at..]) {
                Ok(None) => {
                    unread.drain(..at);
                    link.read = unread;
                    return;
                }
                Ok(Some((reply, len))) => {
                    at += len;
                    // The reply's last byte is among those just read, or it would have been parsed before.
                    self.on_reply(env, node, reply, stamps.at(at - 1 - earlier));
                }
                Err(resp::Malformed) => {
                    let rest = &unread[at..];
                    let text = format!(
                        "client {}: node {node} sent what is no reply: {:?}",
                        self.id,
                        String::from_utf8_lossy(&rest[..rest.len().min(200)])
                    );
                    env.violations
                        .push(Violation::new(Invariant::Protocol, env.now, text));
                    self.on_connection_end(env, node);
                }
            }
        }
    }

    fn on_reply(&mut self, env: &mut Context<'_>, node: u16, reply: Reply, stamp: u32) {
        if matches!(reply, Reply::Push(_)) {
            return;
        }
        let Some(link) = self.links.get_mut(&node) else {
            return;
        };
        let Some(front) = link.sent.front_mut() else {
            // Redis sends an error without a request when `maxclients` is reached, and after a protocol error.
            if reply.error_code().is_none() {
                let text = format!("client {}: node {node} sent {reply:?} for nothing", self.id);
                env.violations
                    .push(Violation::new(Invariant::Protocol, env.now, text));
            }
            return;
        };
        front.got.push(reply);
        if front.got.len() < front.want {
            return;
        }
        let Some(sent) = link.sent.pop_front() else {
            return;
        };
        match sent.what {
            Awaited::Hello | Awaited::Asking => {}
            Awaited::Address => self.on_address(env.now, sent.got.into_iter().next()),
            Awaited::Watch { op } => self.on_watched(env, node, op, sent.got),
            Awaited::Operation { op, tries } => {
                self.on_answer(env, node, op, tries, sent.got, stamp)
            }
        }
    }

    fn on_watched(&mut self, env: &mut Context<'_>, node: u16, op: usize, got: Vec<Reply>) {
        let seen = match &got[..] {
            [watched, Reply::Nil] if *watched == Reply::ok() => None,
            [watched, Reply::Bulk(text)] if *watched == Reply::ok() => Some(text.clone()),
            _ => {
                self.on_error_reply(env.net, env.history.ops[op].group, node, &got[1]);
                self.finish_operation(env, op, Outcome::Refused(b"not watched".to_vec()), 0);
                // The WATCH may have been executed. Close, or it would abort a later transaction on this connection.
                return self.on_connection_end(env, node);
            }
        };
        if let Shape::Guarded { seen: slot, .. } = &mut env.history.ops[op].shape {
            *slot = seen;
        }
        // The outcome counts from here on: what was read must still hold when the transaction runs.
        self.queue(env, op, node, 9, false).flush(env);
    }

    fn on_answer(
        &mut self,
        env: &mut Context<'_>,
        node: u16,
        op: usize,
        tries: u32,
        mut got: Vec<Reply>,
        stamp: u32,
    ) {
        let Some(mut last) = got.pop() else { return };
        if let Reply::Array(replies) = &mut last
            && self.settings.publishes
            && !got.is_empty()
        {
            replies.pop();
        }
        let (group, guarded) = {
            let entry = &env.history.ops[op];
            (entry.group, matches!(entry.shape, Shape::Guarded { .. }))
        };
        if got.first().is_some_and(|multi| *multi != Reply::ok()) {
            let text = format!("client {}: MULTI was answered {:?}", self.id, got[0]);
            env.violations
                .push(Violation::new(Invariant::Protocol, env.now, text));
        }
        let refusal = got
            .iter()
            .chain([&last])
            .find(|reply| was_not_executed(reply) || env.expected.is_lockout(reply))
            .cloned();
        let single = got.is_empty();
        let script = env.history.ops[op].shape == Shape::Script;
        let outcome = match (refusal, last) {
            (Some(error), _) => {
                let asking = error.error_code() == Some(b"ASK");
                let target = self.on_error_reply(env.net, group, node, &error);
                // A transaction sent now would run under another operation's WATCH, and end it.
                let open = single || !(asking || self.exclusive);
                if let Some(target) = target.filter(|_| tries < 5 && open) {
                    return self.queue(env, op, target, tries + 1, asking).flush(env);
                }
                Outcome::Refused(error_text(&error))
            }
            // (A node has lost its connection to the one to which it had forwarded the command.)
            (None, last) if last.error_code() == Some(b"IOERR") => Outcome::Unknown,
            (None, Reply::Error(_)) if env.expected == ExpectedErrors::Any => Outcome::Unknown,
            (None, Reply::Nil) if guarded => Outcome::Refused(b"aborted by WATCH".to_vec()),
            (None, last) if single && !script => {
                if last
                    .error_code()
                    .is_some_and(|code| code != b"WRONGTYPE" && code != b"ERR")
                {
                    let text = format!("client {}: unexpected {}", self.id, show(&last));
                    env.violations
                        .push(Violation::new(Invariant::Protocol, env.now, text));
                }
                Outcome::Done(vec![last])
            }
            (None, Reply::Array(replies)) if replies.len() == env.history.ops[op].cmds.len() => {
                Outcome::Done(replies)
            }
            (None, other) => {
                let text = format!("client {}: EXEC was answered {}", self.id, show(&other));
                env.violations
                    .push(Violation::new(Invariant::Protocol, env.now, text));
                Outcome::Unknown
            }
        };
        if matches!(outcome, Outcome::Done(_)) {
            self.group_nodes.insert(group, node);
        }
        self.finish_operation(env, op, outcome, stamp);
    }

    /// Updates the node of a group after an error. Returns the node to try at once, if the error names one (MOVED,
    /// ASK).
    fn on_error_reply(
        &mut self,
        net: &Network,
        group: u16,
        node: u16,
        error: &Reply,
    ) -> Option<u16> {
        let Reply::Error(text) = error else {
            return None;
        };
        let mut words = text.split(|&byte| byte == b' ');
        match words.next() {
            Some(b"MOVED" | b"ASK") => {
                let target = words
                    .nth(1)
                    .and_then(|address| net.host_at(node_of_address(address)?))
                    .filter(|&to| to < self.settings.nodes)?;
                if text.starts_with(b"MOVED") {
                    self.group_nodes.insert(group, target);
                }
                Some(target)
            }
            Some(b"READONLY" | b"CLUSTERDOWN" | b"MASTERDOWN" | b"LOADING") => {
                self.try_next_node(group, node);
                None
            }
            Some(b"TRYAGAIN") if self.settings.roams => {
                self.try_next_node(group, node);
                None
            }
            _ => None,
        }
    }

    fn try_next_node(&mut self, group: u16, from: u16) {
        if self.settings.sentinels > 0 {
            let asked = |link: &Link| {
                let mut sent = link.sent.iter();
                sent.any(|sent| matches!(sent.what, Awaited::Address))
            };
            if !self.links.values().any(asked) {
                self.lost_primary.get_or_insert(0);
            }
            return;
        }
        let mut next = self.rng.below(u64::from(self.settings.nodes)) as u16;
        if next == from {
            next = (next + 1) % self.settings.nodes;
        }
        self.group_nodes.insert(group, next);
    }

    fn finish_operation(&mut self, env: &mut Context<'_>, op: usize, outcome: Outcome, stamp: u32) {
        let entry = &mut env.history.ops[op];
        entry.outcome = outcome;
        entry.ended = Some(env.now);
        entry.stamp = stamp;
        self.in_flight -= 1;
        if matches!(entry.shape, Shape::Guarded { .. }) {
            self.exclusive = false;
        }
        let answered = matches!(entry.outcome, Outcome::Done(_));
        let auditing = self.auditor && entry.cmds == workload::audit(entry.group);
        if auditing && !answered {
            self.audits.push_back(entry.group);
        }
        if !answered {
            self.next_issue = self.next_issue.max(env.now + self.rng.range(MS, 50 * MS));
        }
    }

    /// Handles the end of a connection: operations that were sent have an unknown outcome, the others were not
    /// executed.
    fn on_connection_end(&mut self, env: &mut Context<'_>, node: u16) {
        let Some(link) = self.links.remove(&node) else {
            return;
        };
        env.net.close(env.now, link.end);
        for sent in link.sent {
            match sent.what {
                Awaited::Hello | Awaited::Asking => {}
                Awaited::Address => self.on_address(env.now, None),
                Awaited::Watch { op } => {
                    self.try_next_node(env.history.ops[op].group, node);
                    self.finish_operation(env, op, Outcome::Refused(b"not watched".to_vec()), 0);
                }
                Awaited::Operation { op, .. } => {
                    self.try_next_node(env.history.ops[op].group, node);
                    let outcome = if link.connected {
                        Outcome::Unknown
                    } else {
                        Outcome::Refused(b"never sent".to_vec())
                    };
                    self.finish_operation(env, op, outcome, 0);
                }
            }
        }
    }
}

/// Whether this error says that nothing was executed.
fn was_not_executed(reply: &Reply) -> bool {
    let codes: [&[u8]; 14] = [
        b"ASK",
        b"BUSY",
        b"CLUSTERDOWN",
        b"CROSSSLOT",
        b"EXECABORT",
        b"LOADING",
        b"MASTERDOWN",
        b"MISCONF",
        b"MOVED",
        b"NOREPLICAS",
        b"OOM",
        b"READONLY",
        b"TRYAGAIN",
        b"UNBLOCKED",
    ];
    reply.error_code().is_some_and(|code| codes.contains(&code)) || reply.is_killed_script()
}

fn error_text(reply: &Reply) -> Vec<u8> {
    match reply {
        Reply::Error(text) => text.clone(),
        _ => Vec::new(),
    }
}

/// The node that has this address at first: 10.0.0.(number + 1).
pub(crate) fn node_of_address(address: &[u8]) -> Option<u16> {
    let text = std::str::from_utf8(address).ok()?;
    let host = text.rsplit_once(':')?.0;
    let last: u16 = host.rsplit('.').next()?.parse().ok()?;
    last.checked_sub(1)
}

fn garbage(rng: &mut Rng) -> Vec<u8> {
    let mut bytes = match rng.below(6) {
        0 => b"*3\r\n$3\r\nSET\r\n$-5\r\n".to_vec(),
        1 => b"*1000000000\r\n$1\r\n".to_vec(),
        2 => b"*2\r\n$999999999999\r\n".to_vec(),
        3 => b"GET \"unbalanced\r\n\r\nPING\r\n".to_vec(),
        4 => b"PSYNC ? -1\r\nREPLCONF ACK 99\r\n".to_vec(),
        _ => Vec::new(),
    };
    for _ in 0..rng.below(60) {
        bytes.push(rng.next_u64() as u8);
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The user of a forwarded transaction has lost its rights just before EXEC.
    #[test]
    fn an_exec_is_refused_if_each_of_its_commands_is() {
        let refusal = || Reply::Error(b"NOPERM No permissions to access a key".into());
        let is_lockout = |replies| ExpectedErrors::Lockouts.is_lockout(&Reply::Array(replies));
        assert!(is_lockout(vec![refusal(), refusal()]));
        assert!(!is_lockout(vec![refusal(), Reply::Nil]));
        assert!(!is_lockout(Vec::new()));
    }
}
