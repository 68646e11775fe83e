//! One forwarded command: sends its parts in rounds, until each has its reply or the time is up.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use smallvec::SmallVec;

use super::plan::{self, Plan, error};
use super::query::Progress;
use super::state::pool::{Identity, Lease, Sharing, introduce};
use super::state::queues::Lane;
use super::state::{Forwarding, Gathering, Leg, Merge, Part, Request, State, Target, Watch};
use super::{gate, sweep};
use crate::acl::Acl;
use crate::client::Session;
use crate::cluster::node::{Node, NodeId};
use crate::cluster::{ClientSide, Cluster};
use crate::config::Config;
use crate::face::{ConnId, Now};
use crate::features::peers::state::calls::{Calls, Ended, Peer};
use crate::features::recording::authors;
use crate::random::Random;
use crate::resp::RawReply;

/// This many redirections in a row are followed at once. Then the nodes are given time to agree.
const QUICK_ROUNDS: u32 = 3;

/// The first pause between two rounds, in microseconds. Each is twice as long as the last, up to the longest.
const FIRST_PAUSE_US: u64 = 10_000;
const LONGEST_PAUSE_US: u64 = 160_000;

/// A node that holds a blocking command for this long has taken it, and the command's time to find a node begins again. One
/// that only redirects it must not renew that time.
const HELD_US: u64 = 100_000;

/// A command's time to find a node begins again in this many rounds at most: a slow redirection looks the same.
const MOST_HOLDS: u32 = 32;

/// Errors after which the command has not been executed, and may be a little later or elsewhere.
const PASSING: [&[u8]; 6] = [
    b"MOVED ",
    b"ASK ",
    b"TRYAGAIN ",
    b"CLUSTERDOWN ",
    b"LOADING ",
    b"READONLY ",
];

const ASKING: &[u8] = b"*1\r\n$6\r\nASKING\r\n";
const MULTI: &[u8] = b"*1\r\n$5\r\nMULTI\r\n";

/// What requests borrow of the server's state.
pub(super) struct Context<'a> {
    pub forwarding: &'a mut Forwarding,
    pub calls: &'a mut Calls,
    pub cluster: &'a Cluster,
    pub config: &'a Config,
    pub random: &'a mut Random,
}

/// What a request ends with.
pub(super) enum Answer {
    /// The client's reply.
    Reply(Bytes),
    /// The parts of a [query](super::query), which are yet to be merged.
    Parts(Box<Gathering>),
}

/// The states of parts that have not been sent.
fn unsent(parts: Vec<Part>) -> Vec<State> {
    let state = |part| State {
        part,
        redirect: None,
        reply: None,
    };
    parts.into_iter().map(state).collect()
}

impl Request {
    pub(super) fn new(
        acl: &Acl,
        config: &Config,
        session: &Session,
        now: Now,
        plan: Plan,
        watch: Option<Watch>,
    ) -> Request {
        Request {
            states: unsent(plan.parts),
            merge: plan.merge,
            // (Its first step may be repeated.)
            writes: plan.writes && plan.defining.is_none(),
            defining: plan.defining,
            blocks: plan.blocks,
            is_short: plan.is_short,
            identity: Identity::of(acl, session),
            author: authors::author(acl, session),
            legs: Vec::new(),
            rounds: 0,
            holds: 0,
            is_held: false,
            quick_rounds: QUICK_ROUNDS,
            pause_us: FIRST_PAUSE_US,
            sent_us: 0,
            next_us: Some(0),
            deadline_us: deadline_us(config, now),
            is_watched: watch.is_some(),
            watch: watch.and_then(|watch| watch.lease),
            obstacle: String::new(),
        }
    }

    /// Goes on as a new request with these parts.
    pub(super) fn begin_again(
        &mut self,
        config: &Config,
        now: Now,
        parts: Vec<Part>,
        merge: Merge,
    ) {
        (self.states, self.merge) = (unsent(parts), merge);
        (self.rounds, self.quick_rounds, self.pause_us) = (0, QUICK_ROUNDS, FIRST_PAUSE_US);
        (self.next_us, self.deadline_us) = (Some(0), deadline_us(config, now));
    }

    /// When its pause ends, if it has one.
    pub(super) fn retry_us(&self) -> Option<u64> {
        self.next_us
    }

    /// Leaves its connections.
    pub(super) fn abandon(
        &mut self,
        forwarding: &mut Forwarding,
        calls: &mut Calls,
        client: ConnId,
    ) {
        for leg in self.legs.drain(..) {
            forwarding.queues.give_up(calls, leg.call, client);
        }
        if let Some(lease) = self.watch.take() {
            calls.close(lease.call);
        }
    }

    /// Does what can be done now; returns the client's reply in the end.
    pub(super) fn advance(
        &mut self,
        cx: &mut Context<'_>,
        now: Now,
        client: ConnId,
    ) -> Option<Answer> {
        let answer = loop {
            let answer = self.advance_parts(cx, now, client)?;
            if let Some(answer) = self.after_step(cx, now, answer) {
                break answer;
            }
        };
        let reply = match answer {
            Answer::Reply(reply) => reply,
            parts => return Some(parts),
        };
        Some(Answer::Reply(match RawReply(&reply).error() {
            // On its own, a refusal would say that nothing has changed.
            Some(why) if self.may_have_written() => error(&format!(
                "{} (other parts of the command may have been executed)",
                String::from_utf8_lossy(why)
            )),
            _ => reply,
        }))
    }

    /// Whether it is a write of which a part has succeeded, or is under way.
    fn may_have_written(&self) -> bool {
        let mut replies = self.states.iter().filter_map(|state| state.reply.as_ref());
        self.writes
            && (!self.legs.is_empty()
                || matches!(&self.merge, Merge::Sweep(sweep) if sweep.has_run)
                || replies.any(|reply| RawReply(reply).error().is_none()))
    }

    fn advance_parts(&mut self, cx: &mut Context<'_>, now: Now, client: ConnId) -> Option<Answer> {
        if self.merge == Merge::Abort {
            return Some(Answer::Reply(plan::aborted(self.identity.resp3)));
        }
        let mut at = 0;
        while at < self.legs.len() {
            let mut leg = self.legs.remove(at);
            match self.read(cx, now, client, &mut leg) {
                Ok(()) if !leg.waiting.is_empty() => {
                    self.legs.insert(at, leg);
                    at += 1;
                }
                Ok(()) => {
                    if let Some(lease) = cx.forwarding.queues.finish(cx.calls, leg.call) {
                        self.release(cx, now, client, lease);
                    }
                }
                Err(ended) => {
                    cx.forwarding.queues.give_up(cx.calls, leg.call, client);
                    if let Some(reply) = self.on_ended(&leg, ended) {
                        return Some(Answer::Reply(reply));
                    }
                }
            }
        }
        if !self.legs.is_empty() {
            return None;
        }
        self.join(cx)
            .or_else(|| self.try_again(cx, now, client).map(Answer::Reply))
    }

    /// No round is under way. `None` if another one is needed.
    fn join(&mut self, cx: &mut Context<'_>) -> Option<Answer> {
        if let Merge::Sweep(sweep) = &mut self.merge {
            let states = core::mem::take(&mut self.states);
            match sweep.end_round(cx.cluster, &states) {
                sweep::Progress::Reply(reply) => return Some(Answer::Reply(reply)),
                sweep::Progress::Plain(states) => {
                    (self.states, self.merge) = (states, sweep.merge.clone())
                }
                sweep::Progress::Incomplete => {
                    if !states.is_empty() && states.iter().all(|state| state.reply.is_some()) {
                        self.obstacle = "some slots are still moving".into();
                    }
                    return None;
                }
            }
        }
        let Merge::Query(gathering) = &mut self.merge else {
            let replies = self.states.iter().map(|state| state.reply.clone());
            let replies = replies.collect::<Option<SmallVec<Bytes, 1>>>()?;
            let reply = plan::merge(&mut cx.forwarding.cursors, cx.random, &self.merge, &replies);
            return Some(Answer::Reply(reply.unwrap_or_else(plan::invalid_reply)));
        };
        if self.states.is_empty() {
            return None;
        }
        let have_all_replied = self.states.iter().all(|state| state.reply.is_some());
        match gathering.end_round(cx.cluster, core::mem::take(&mut self.states)) {
            Progress::Complete => return Some(Answer::Parts(core::mem::take(gathering))),
            Progress::Error(reply) => return Some(Answer::Reply(reply)),
            Progress::Open => self.obstacle = "both sides of an open slot must answer".into(),
            Progress::Disagreed => self.obstacle = "the shards have different definitions".into(),
            Progress::Refused => {
                if have_all_replied {
                    self.obstacle = "no shard answers for some slots".into();
                }
                self.quick_rounds = 0;
            }
        }
        None
    }

    /// Begins the next round when it is due. Returns the client's reply if there is none.
    fn try_again(&mut self, cx: &mut Context<'_>, now: Now, client: ConnId) -> Option<Bytes> {
        if self.is_watched && self.rounds > 0 {
            return Some(self.lose_watch(cx, client));
        }
        if now.mono_us >= self.deadline_us {
            let why = &self.obstacle;
            return Some(error(&format!(
                "CLUSTERDOWN No node has taken the command in time: {why}"
            )));
        }
        if now.mono_us >= self.next_round_us(now) {
            self.send_round(cx, now, client);
            if self.legs.is_empty() {
                self.next_round_us(now);
            }
        }
        (self.is_watched && self.legs.is_empty()).then(|| self.lose_watch(cx, client))
    }

    /// A round is over: when the next one begins. A pause counts from the round's end, so a slow node gets it, too.
    fn next_round_us(&mut self, now: Now) -> u64 {
        *self.next_us.get_or_insert_with(|| {
            if self.quick_rounds > 0 {
                self.quick_rounds -= 1;
                return now.mono_us;
            }
            let pause_us = self.pause_us;
            self.quick_rounds = QUICK_ROUNDS;
            self.pause_us = (2 * pause_us).min(LONGEST_PAUSE_US);
            (now.mono_us + pause_us).min(self.deadline_us)
        })
    }

    /// The keys that the client has watched are elsewhere now, or the connection that watches them is gone or no longer
    /// fits the client: its transaction must fail.
    fn lose_watch(&mut self, cx: &mut Context<'_>, client: ConnId) -> Bytes {
        let (Merge::Watch, Target::Slot(slot)) = (&self.merge, self.states[0].part.target) else {
            return plan::aborted(self.identity.resp3);
        };
        cx.forwarding
            .watches
            .insert(client, Watch { slot, lease: None });
        Bytes::from_static(b"+OK\r\n")
    }

    /// A connection has all its replies.
    fn release(&mut self, cx: &mut Context<'_>, now: Now, client: ConnId, lease: Lease) {
        let state = &self.states[0];
        let is_ok = state
            .reply
            .as_ref()
            .is_some_and(|reply| RawReply(reply).error().is_none());
        match (&self.merge, state.part.target) {
            (Merge::Watch, Target::Slot(slot))
                if is_ok || self.is_watched && state.reply.is_some() =>
            {
                let lease = Some(lease);
                cx.forwarding.watches.insert(client, Watch { slot, lease });
            }
            // (After an error it may still watch keys.)
            _ if self.is_watched && !is_ok || cx.calls.has_ended(lease.call) => {
                cx.calls.close(lease.call)
            }
            _ => cx.forwarding.pool.give_back(lease, now),
        }
    }

    fn send_round(&mut self, cx: &mut Context<'_>, now: Now, client: ConnId) {
        match &self.merge {
            Merge::Query(gathering) => self.states = unsent(gathering.requests(cx.cluster)),
            Merge::Sweep(sweep) => self.states = unsent(sweep.requests(cx.cluster)),
            _ => {}
        }
        cx.forwarding.retries += u64::from(self.rounds > 0);
        self.rounds += 1;
        self.holds += u32::from(core::mem::take(&mut self.is_held));
        (self.sent_us, self.next_us) = (now.mono_us, None);
        let mut by_node = SmallVec::<(&Node, usize), 1>::new();
        for (index, state) in (self.states.iter().enumerate()).filter(|(_, s)| s.reply.is_none()) {
            match destination(cx.cluster, state) {
                Some(node) => by_node.push((node, index)),
                None => {
                    self.obstacle = "its keys have no working owner".into();
                    self.quick_rounds = 0;
                }
            }
        }
        by_node.sort_by_key(|(node, _)| node.id);
        for of_node in by_node.chunk_by(|a, b| a.0.id == b.0.id) {
            let node = of_node[0].0;
            let Some(call) = self.connect(cx, client, node) else {
                return;
            };
            let mut waiting = VecDeque::with_capacity(of_node.len());
            for &(_, index) in of_node {
                let state = &mut self.states[index];
                let asks = state.redirect.take().is_some_and(|(_, asks)| asks);
                if asks {
                    cx.calls.send_encoded(call, Bytes::from_static(ASKING));
                }
                cx.calls.send_encoded(call, state.part.commands.clone());
                waiting.push_back((index, state.part.count + usize::from(asks)));
            }
            self.legs.push(Leg {
                call,
                node: node.id,
                waiting,
                early_error: None,
                asks: 0,
            });
        }
    }

    /// The connection on which its commands go to a node. `None` if the one that watches its keys is gone.
    fn connect(&mut self, cx: &mut Context<'_>, client: ConnId, node: &Node) -> Option<ConnId> {
        let lane = (self.is_short && self.rounds == 1).then_some(Lane {
            node: node.id,
            writes: self.writes,
        });
        let queues = &mut cx.forwarding.queues;
        if let Some(call) = lane.and_then(|lane| queues.join(lane, &self.identity, client)) {
            introduce(cx.calls, call, &self.author, Sharing::Later);
            return Some(call);
        }
        let peer = Peer::of(node);
        let is_usable = |lease: &mut Lease| {
            lease.fits(&peer, &self.identity) && !cx.calls.has_ended(lease.call)
        };
        let lease = match self.watch.take_if(is_usable) {
            Some(lease) => lease,
            None if self.is_watched => return None,
            None => (cx.forwarding.pool).lease(cx.calls, cx.config, peer, &self.identity),
        };
        // (Redis and Valkey would let the others wait.)
        let (call, lane) = (
            lease.call,
            lane.filter(|_| cx.calls.takes_hints(lease.call)),
        );
        let sharing = lane.map_or(Sharing::Alone, |_| Sharing::First);
        introduce(cx.calls, call, &self.author, sharing);
        queues.begin(lease, client, lane);
        Some(call)
    }

    /// Reads the replies that have arrived on a connection.
    fn read(
        &mut self,
        cx: &mut Context<'_>,
        now: Now,
        client: ConnId,
        leg: &mut Leg,
    ) -> Result<(), Ended> {
        while let Some((index, lacking)) = leg.waiting.front_mut() {
            let Some(reply) = cx.forwarding.queues.reply(cx.calls, leg.call, client)? else {
                return self.check_patience(cx, now, leg);
            };
            *lacking -= 1;
            if *lacking > 0 {
                let passes = |error: &[u8]| PASSING.iter().any(|code| error.starts_with(code));
                let part = &self.states[*index].part;
                let is_of_multi = *lacking + 1 == part.count && part.commands.starts_with(MULTI);
                leg.asks += usize::from(reply.starts_with(b"-ASK "));
                match RawReply(&reply).error() {
                    Some(error) if passes(error) => drop(leg.early_error.get_or_insert(reply)),
                    // (A Redis executes the commands one by one.)
                    Some(error) if is_of_multi => {
                        return Err(Ended::Broken(String::from_utf8_lossy(error).into()));
                    }
                    _ => {}
                }
                continue;
            }
            let index = *index;
            leg.waiting.pop_front();
            let may_have_keys = core::mem::take(&mut leg.asks) < self.states[index].part.with_keys;
            let reply = match leg.early_error.take() {
                // The target would execute it if a failed MIGRATE has left old copies of those keys there.
                Some(early) if may_have_keys && early.starts_with(b"-ASK ") => {
                    error("TRYAGAIN Some of the transaction's keys have not moved yet")
                }
                early => early.unwrap_or(reply),
            };
            self.on_reply(cx, index, reply);
        }
        Ok(())
    }

    /// Gives up on a node that has failed, or does not answer in time.
    fn check_patience(&mut self, cx: &Context<'_>, now: Now, leg: &Leg) -> Result<(), Ended> {
        let has_sent = cx.calls.has_sent(leg.call);
        let may_wait = self.blocks && has_sent;
        if may_wait && now.mono_us >= self.sent_us + HELD_US && self.holds < MOST_HOLDS {
            (self.deadline_us, self.is_held) = (deadline_us(cx.config, now), true);
            (self.quick_rounds, self.pause_us) = (QUICK_ROUNDS, FIRST_PAUSE_US);
        }
        let why = match cx.cluster.node_named(leg.node) {
            Some(node) if node.failed() => "the node has failed",
            _ if !may_wait && now.mono_us >= self.deadline_us => "the node does not answer",
            _ => return Ok(()),
        };
        Err(if has_sent {
            Ended::Broken(why.into())
        } else {
            Ended::Unreachable(why.into())
        })
    }

    fn on_reply(&mut self, cx: &Context<'_>, index: usize, reply: Bytes) {
        let state = &mut self.states[index];
        let error = RawReply(&reply).error().unwrap_or_default();
        if error.starts_with(b"NOSCRIPT ")
            && let Some(commands) = state.part.with_script.take()
        {
            state.part.commands = commands;
            return;
        }
        let reason = error
            .strip_prefix(b"EXECABORT Transaction discarded because of: ")
            .unwrap_or(error);
        // A script may have written something before it came to such an error, or have made it up.
        let is_of_script = || memchr::memmem::find(reason, b" script: ").is_some();
        let was_unblocked = self.blocks && reason.starts_with(b"UNBLOCKED force unblock");
        if !(PASSING.iter().any(|code| reason.starts_with(code)) && !is_of_script()
            || was_unblocked)
        {
            state.reply = Some(reply);
            return;
        }
        self.obstacle = String::from_utf8_lossy(reason).into();
        state.redirect = redirection(cx.cluster, &self.obstacle);
        if state.redirect.is_none() && reason != gate::WOULD_WAIT {
            self.quick_rounds = 0;
        }
    }

    /// A connection has ended before all its replies. Returns the client's reply if there is no way on.
    fn on_ended(&mut self, leg: &Leg, ended: Ended) -> Option<Bytes> {
        let node = leg.node;
        match ended {
            Ended::Refused(why) if !why.starts_with("LOADING ") => Some(error(&format!(
                "ERR Node {node} refuses forwarded commands: {why}"
            ))),
            Ended::Broken(why) if self.writes => Some(error(&format!(
                "IOERR Node {node} may or may not have executed the command: {why}"
            ))),
            ended => {
                (self.obstacle, self.quick_rounds) = (ended.into(), 0);
                None
            }
        }
    }
}

fn deadline_us(config: &Config, now: Now) -> u64 {
    now.mono_us + u64::from(config.cluster_forward_timeout) * 1000
}

/// The node to which a part is to be sent now.
fn destination<'a>(cluster: &'a Cluster, state: &State) -> Option<&'a Node> {
    let node = match (state.redirect, state.part.target) {
        (Some((id, _)), _) => cluster.node_named(id),
        (None, Target::Slot(slot)) => cluster.nodes().get(cluster.nodes().slots.owner(slot)?),
        (None, Target::Shard(id)) => cluster.successor_of(id),
        (None, Target::Keeper) => super::define::keeper(cluster),
    };
    node.filter(|node| !node.failed())
}

/// The node that a MOVED or ASK names, and whether it is an ASK. Only members of the cluster are found.
fn redirection(cluster: &Cluster, error: &str) -> Option<(NodeId, bool)> {
    let mut words = error.split(' ');
    let code = words
        .next()
        .filter(|code| matches!(*code, "MOVED" | "ASK"))?;
    let (host, port) = words.nth(1)?.rsplit_once(':')?;
    let (port, tls): (u16, bool) = (port.parse().ok()?, cluster.settings().tls_cluster);
    let is_there = |node: &&Node, ipv6| {
        let side = ClientSide { plain: !tls, ipv6 };
        node.port_for(side, tls) == port && [node.ip_for(side), &node.hostname].contains(&host)
    };
    let node = cluster
        .nodes()
        .by_name()
        .find(|node| is_there(node, false) || is_there(node, true))?;
    Some((node.id, code == "ASK"))
}
