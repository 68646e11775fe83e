//! Gives all primaries of a cluster the same [definitions](reprise_keyspace::module::definitions). Replicas get them in
//! their stream.
//!
//! The [keeper](super::define) has all other primaries as its partners, and each primary with slots has the keeper. A node
//! asks its partners for their versions every second, and gives its definitions to those whose version is lower. The keeper
//! does that at once after a change. So it does not matter who has missed what, or who was the keeper before.
//!
//! What a node without slots has brought along does not count: it gets the keeper's, whatever its version.
//!
//! A shard that is flushed loses its definitions, and [gets them back](Version::flushed) from the others. They wait a
//! moment before that, because a client flushes a whole cluster shard by shard, and then no index must be left.
//!
//! A node that has never had a definition sends nothing.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_keyspace::module::definitions::{self, Command, Definitions, Version};

use super::define::keeper;
use super::state::spreading::{Partner, Subject};
use crate::cluster::Cluster;
use crate::cluster::node::{Node, NodeId};
use crate::config::Config;
use crate::data::keyspace::Keyspace;
use crate::executor::server_state::{Conditions, PendingWork};
use crate::executor::state::view::view;
use crate::face::{LogLevel, Now};
use crate::features::forwarding::state::Forwarding;
use crate::features::peers::state::calls::{Calls, Greeting, Peer, reply_timeout_us};
use crate::resp::RawReply;
use crate::store::Store;

view! {
    /// What spreading definitions needs.
    pub(super) struct Spread {
        reads {
            cluster: Option<Box<Cluster>>,
            conditions: Conditions,
            config: Config,
            keyspace: Keyspace,
        }
        writes { calls: Calls, forwarding: Forwarding, pending: PendingWork }
    }
}

/// How often a partner is asked, and how long one is left alone after a failure, in microseconds.
const ASK_US: u64 = 1_000_000;

/// How long a partner that was flushed stays without our definitions, in case we are flushed next.
const FLUSH_WAIT_US: u64 = 2_000_000;

/// How often the partners are chosen anew while no version changes.
const PERIOD_US: u64 = 100_000;

/// Asks the partners that are due, and sends them what they lack.
pub(super) fn advance(cx: &mut Spread<'_>, now: Now) {
    let versions = match cx
        .conditions
        .intersects(Conditions::REPLICA | Conditions::LOADING)
    {
        true => BTreeMap::new(),
        false => versions(&cx.keyspace.store),
    };
    let spreading = &mut cx.forwarding.spreading;
    if versions.is_empty() && spreading.partners.is_empty() {
        return;
    }
    if versions != spreading.versions || now.mono_us >= spreading.next_us {
        (spreading.versions, spreading.next_us) = (versions, now.mono_us + PERIOD_US);
        choose_partners(cx);
    }
    let spreading = &mut cx.forwarding.spreading;
    let mut round = Context {
        calls: cx.calls,
        config: cx.config,
        store: &cx.keyspace.store,
        versions: &spreading.versions,
        is_keeper: spreading.is_keeper,
        now,
    };
    let mut failures = Vec::new();
    for (id, partner) in &mut spreading.partners {
        if let Err(why) = partner.advance(&mut round) {
            partner.hang_up(round.calls);
            partner.ask_us = now.mono_us + ASK_US;
            if !core::mem::replace(&mut partner.has_failed, true) {
                failures.push(format!("Node {id} does not take index definitions: {why}"));
            }
        }
    }
    (failures.into_iter()).for_each(|text| cx.pending.log(cx.config, LogLevel::Notice, text));
}

/// The versions of all definitions that exist, or have existed.
fn versions(store: &Store) -> BTreeMap<Subject, Version> {
    let mut versions = BTreeMap::new();
    for db in (0..store.databases().len()).filter(|db| store.has_indexes(*db)) {
        for (module, definitions) in definitions::all(store) {
            let version = (definitions.version)(store, db);
            if version != Version::default() {
                versions.insert(Subject { db, module }, version);
            }
        }
    }
    versions
}

fn choose_partners(cx: &mut Spread<'_>) {
    let cluster = cx.cluster.as_deref().expect("cluster mode");
    let (spreading, me) = (&mut cx.forwarding.spreading, cluster.nodes().me());
    let keeper = keeper(cluster).map(|node| node.id);
    spreading.is_keeper = keeper == Some(me.id);
    // The keeper is a partner of itself, too, for the commands that are due.
    let is_partner = |node: &&Node| match spreading.is_keeper {
        true => node.is_primary() && !node.failed() && !node.in_handshake(),
        false => me.votes() && keeper == Some(node.id),
    };
    let nodes = cluster.nodes().by_name();
    let nodes = nodes.filter(|_| !spreading.versions.is_empty());
    let nodes: BTreeMap<NodeId, &Node> = nodes.filter(is_partner).map(|it| (it.id, it)).collect();
    spreading.partners.retain(|id, partner| {
        let stays = (nodes.get(id)).is_some_and(|node| Peer::of(node) == partner.peer);
        if !stays {
            partner.hang_up(cx.calls);
        }
        stays
    });
    for (id, node) in nodes {
        let new = || Partner::new(Peer::of(node), id == me.id);
        spreading.partners.entry(id).or_insert_with(new).has_slots = node.votes();
    }
}

struct Context<'a> {
    calls: &'a mut Calls,
    config: &'a Config,
    store: &'a Store,
    versions: &'a BTreeMap<Subject, Version>,
    is_keeper: bool,
    now: Now,
}

impl Context<'_> {
    fn definitions(&self, subject: Subject) -> &'static Definitions {
        let found = definitions::all(self.store).find(|(name, _)| *name == subject.module);
        found.expect("it has a version").1
    }
}

impl Partner {
    fn new(peer: Peer, is_myself: bool) -> Partner {
        Partner {
            peer,
            is_myself,
            has_slots: true,
            call: None,
            db: 0,
            awaited: VecDeque::new(),
            known: BTreeMap::new(),
            flushed: BTreeMap::new(),
            sent_us: 0,
            ask_us: 0,
            has_failed: false,
        }
    }

    fn hang_up(&mut self, calls: &mut Calls) {
        if let Some(call) = self.call.take() {
            calls.close(call);
        }
        self.awaited.clear();
        self.known.clear();
    }

    fn advance(&mut self, cx: &mut Context<'_>) -> Result<(), String> {
        self.read(cx)?;
        let is_due = cx.now.mono_us >= self.ask_us;
        if !self.awaited.is_empty() || !is_due && self.call.is_none() {
            return Ok(());
        }
        for (&subject, &own) in cx.versions {
            let (it, db) = (cx.definitions(subject), subject.db);
            let command = match self.known.get(&subject).copied() {
                _ if self.is_myself => is_due.then(|| (it.due)(cx.store, db, cx.now)).flatten(),
                Some(other) if self.is_just_flushed(subject, (other, own), cx.now) => None,
                Some(other) if other < own || other != own && !self.has_slots => {
                    Some((it.update)(cx.store, db, other))
                }
                None if cx.is_keeper => Some((it.question)(cx.store, db, cx.now)),
                _ => is_due.then(|| (it.question)(cx.store, db, cx.now)),
            };
            if let Some(command) = command {
                self.send(cx, subject, &command);
            }
        }
        if is_due {
            self.ask_us = cx.now.mono_us + ASK_US;
        }
        if !cx.is_keeper {
            // The keeper's versions change without our help.
            self.known.clear();
        }
        Ok(())
    }

    /// Whether the partner's version is ours after a flush, and has not been so for long.
    fn is_just_flushed(
        &mut self,
        subject: Subject,
        (other, own): (Version, Version),
        now: Now,
    ) -> bool {
        if other == own || other != own.flushed() {
            self.flushed.remove(&subject);
            return false;
        }
        let begun = (own, now.mono_us + FLUSH_WAIT_US);
        let wait = self.flushed.entry(subject).or_insert(begun);
        if wait.0 != own {
            *wait = begun;
        }
        now.mono_us < wait.1
    }

    fn read(&mut self, cx: &mut Context<'_>) -> Result<(), String> {
        let Some(call) = self.call else {
            return Ok(());
        };
        while let Some(reply) = cx.calls.success(call)? {
            let awaited = self.awaited.pop_front().ok_or("it replies unasked")?;
            if let Some(subject) = awaited {
                let version = RawReply(&reply).text().and_then(Version::parse);
                (self.known).insert(subject, version.ok_or("its reply is not valid")?);
                self.has_failed = false;
            }
        }
        let is_late = cx.now.mono_us.saturating_sub(self.sent_us) > reply_timeout_us(cx.config);
        match is_late && !self.is_myself && !self.awaited.is_empty() {
            true => Err("it does not answer".into()),
            false => Ok(()),
        }
    }

    fn send(&mut self, cx: &mut Context<'_>, subject: Subject, command: &Command) {
        let call = *self.call.get_or_insert_with(|| {
            self.db = 0;
            (cx.calls).open(self.peer.clone(), Greeting::of_node(cx.config))
        });
        if core::mem::replace(&mut self.db, subject.db) != subject.db {
            (cx.calls).send(call, &[b"SELECT", subject.db.to_string().as_bytes()]);
            self.awaited.push_back(None);
        }
        let words = Vec::from_iter(command.iter().map(Vec::as_slice));
        cx.calls.send(call, &words);
        self.awaited.push_back((!self.is_myself).then_some(subject));
        self.sent_us = cx.now.mono_us;
    }
}
