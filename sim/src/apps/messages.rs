//! A publisher of numbers, and subscribers on any nodes: to the channel, to a pattern, and to the sharded channel.
//!
//! Faults may lose messages. But none arrives twice (A6), and in the end each subscriber that was not told otherwise gets
//! them again (L3).

use super::connection::Connection;
use super::{AppPlan, Application, Context, words};
use crate::checkers::{Invariant, Violation};
use crate::network::{EndRef, Host, Notice};
use crate::node::Node;
use crate::plan::Plan;
use crate::resp::Reply;
use crate::rng::Rng;
use crate::time::{Micros, SEC};
use reprise_engine::cluster::slot_of;
use std::collections::BTreeSet;

/// The channel is in the slot of the first key group, and moves with that.
const CHANNEL: &str = "{g0}news";
const SUBSCRIPTIONS: [&str; 5] = [
    "SUBSCRIBE {g0}news",
    "PSUBSCRIBE *news",
    "SSUBSCRIBE {g0}news",
    "SSUBSCRIBE {g0}news",
    "SSUBSCRIBE {g0}news",
];

/// After the faults a number is published so often: seldom enough for replicas to be seen to catch up.
const LATE_PAUSE_US: Micros = SEC / 2;

/// A publisher of numbers, and its subscribers.
#[derive(Debug)]
pub(super) struct Messages {
    pause_us: u64,
    host: Host,
    until: Micros,
    rng: Rng,
    /// The last number that was sent.
    number: u32,
    /// The connections over which it, and the one before, were published.
    publishers: Vec<Connection>,
    subscribers: [Option<Subscriber>; SUBSCRIPTIONS.len()],
    wake_at: Micros,
}

#[derive(Debug)]
struct Subscriber {
    connection: Connection,
    has_asked_for_resp3: bool,
    heard: BTreeSet<u32>,
}

impl Messages {
    pub(crate) fn new(plan: AppPlan, world: &Plan, host: Host, rng: Rng) -> Messages {
        Messages {
            pause_us: plan.pause_us,
            host,
            until: world.chaos_until,
            rng,
            number: 0,
            publishers: Vec::new(),
            subscribers: Default::default(),
            wake_at: SEC / 2,
        }
    }

    /// Publishes on a primary, whose replicas get the message, too.
    fn publish(&mut self, env: &mut Context<'_>) {
        let is_primary = |node: &&Node| node.standing().is_some_and(|it| it.primary);
        let primaries = Vec::from_iter(env.nodes.iter().filter(is_primary));
        if primaries.is_empty() {
            return;
        }
        let any = *self.rng.pick(&primaries);
        let has_slot = |node: &&Node| node.owns(slot_of(CHANNEL.as_bytes()));
        let owner = [any]
            .into_iter()
            .chain(primaries)
            .find(has_slot)
            .unwrap_or(any)
            .id;
        self.number += 1;
        let old = self.publishers.len().saturating_sub(2);
        self.publishers.drain(..old).for_each(|old| old.close(env));
        for (node, verb) in [(any.id, "PUBLISH"), (owner, "SPUBLISH")] {
            let mut connection = Connection::open(env, self.host, node);
            connection.send(env, &[verb, CHANNEL, &self.number.to_string()]);
            self.publishers.push(connection);
        }
    }

    /// Opens what has ended, and checks the other connections, as libraries do.
    fn subscribe(&mut self, env: &mut Context<'_>) {
        let servers = env.nodes.iter().filter(|node| !node.is_sentinel()).count();
        for (subscriber, line) in self.subscribers.iter_mut().zip(SUBSCRIPTIONS) {
            match subscriber {
                Some(Subscriber { connection, .. }) if self.number.is_multiple_of(4) => {
                    connection.send(env, &["PING"])
                }
                None if env.now < self.until => {
                    let node = self.rng.below(servers as u64) as u16;
                    let new = subscriber.insert(Subscriber {
                        connection: Connection::open(env, self.host, node),
                        has_asked_for_resp3: false,
                        heard: BTreeSet::new(),
                    });
                    new.subscribe(env, line, &mut self.rng);
                }
                Some(subscriber) if env.now < self.until && self.rng.chance(50) => {
                    subscriber.change_protocol(env, line, &mut self.rng)
                }
                _ => {}
            }
        }
    }

    /// A subscriber that has got none of the last numbers.
    fn deaf(&self) -> Option<(&Subscriber, &str)> {
        let is_deaf =
            |one: &&Subscriber| one.heard.last().is_none_or(|last| last + 3 < self.number);
        let mut all = self.subscribers.iter().zip(SUBSCRIPTIONS);
        all.find_map(|(one, line)| Some((one.as_ref().filter(is_deaf)?, line)))
    }
}

impl Subscriber {
    fn subscribe(&mut self, env: &mut Context<'_>, line: &str, rng: &mut Rng) {
        self.has_asked_for_resp3 = rng.chance(500);
        if self.has_asked_for_resp3 {
            self.connection.send(env, &words("HELLO 3"));
        }
        self.connection.send(env, &words(line));
    }

    /// CLI-6. In RESP2 a subscriber must not send `HELLO`: it begins again.
    fn change_protocol(&mut self, env: &mut Context<'_>, line: &str, rng: &mut Rng) {
        if self.has_asked_for_resp3 && rng.chance(500) {
            self.has_asked_for_resp3 = false;
            self.connection.send(env, &words("HELLO 2"));
        } else {
            self.connection.send(env, &["RESET"]);
            self.subscribe(env, line, rng);
        }
    }

    /// Returns whether its subscription goes on.
    fn on_reply(&mut self, env: &mut Context<'_>, reply: &Reply) -> bool {
        let (Reply::Array(parts) | Reply::Push(parts)) = reply else {
            return reply.error_code().is_none();
        };
        match &parts[..] {
            [Reply::Bulk(kind), ..] if kind == b"sunsubscribe" => {
                env.marks.hit("pubsub.slot-left");
                return false;
            }
            [Reply::Bulk(kind), .., text] if kind.ends_with(b"message") => {
                let number = super::number(text).unwrap_or_default() as u32;
                if !self.heard.insert(number) {
                    let node = self.connection.node;
                    let text = format!("a subscriber on n{node} gets the message {number} twice");
                    env.violations
                        .push(Violation::new(Invariant::Messages, env.now, text));
                }
            }
            _ => {}
        }
        true
    }
}

impl Application for Messages {
    fn wake_at(&self) -> Option<Micros> {
        Some(self.wake_at)
    }

    fn tick(&mut self, env: &mut Context<'_>) {
        self.subscribe(env);
        self.publish(env);
        self.wake_at = env.now
            + if env.now < self.until {
                self.pause_us
            } else {
                LATE_PAUSE_US
            };
    }

    fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice) {
        if let Some(publisher) = self.publishers.iter_mut().find(|one| one.is_at(end)) {
            publisher.on_notice(env, end, notice);
        }
        for place in &mut self.subscribers {
            let has_ended = |subscriber: &mut Subscriber| {
                let received = subscriber.connection.on_notice(env, end, notice);
                let mut replies = received.replies.iter();
                !replies.all(|(reply, _)| subscriber.on_reply(env, reply)) || received.is_closed
            };
            if let Some(subscriber) = place.take_if(has_ended) {
                subscriber.connection.close(env);
            }
        }
    }

    fn waits_for(&self) -> Option<(u16, bool)> {
        Some((self.deaf()?.0.connection.node, false))
    }

    fn describe(&self) -> Option<String> {
        let (
            Subscriber {
                connection, heard, ..
            },
            line,
        ) = self.deaf()?;
        Some(format!(
            "after {line} on n{}, the last of {} messages that has arrived is {:?}",
            connection.node,
            self.number,
            heard.last()
        ))
    }
}
