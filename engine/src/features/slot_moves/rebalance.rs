//! `cluster-rebalance` and `CLUSTER DRAIN`: one node at a time decides which slots move, and orders one migration after
//! the other.
//!
//! That node is the working primary with slots and the lowest name among those that drain, or else among those that have
//! `cluster-rebalance` on. It needs a majority of the primaries, and its orders end with its connections. Two nodes that
//! both think that they decide do no harm: no slot is in two migrations.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Write;

use super::context::Context;
use super::orders::order;
use super::state::{Activity, Figures, Rebalancer};
use crate::cluster::balance::{self, Rules, Share};
use crate::cluster::bus::MessageFlags;
use crate::cluster::ledger::Stage;
use crate::cluster::node::{Node, NodeId};
use crate::cluster::{Cluster, SLOTS, State};
use crate::config::ClusterRebalance as Mode;
use crate::data::stats::Stats;
use crate::face::{ConnId, LogLevel, Now};
use crate::features::peers::state::calls::Peer;
use crate::resp::RawReply;
use crate::store::Store;

/// Where decisions are published, on all nodes.
pub(super) const CHANNEL: &[u8] = b"__cluster__:rebalance";

const SECOND_US: u64 = 1_000_000;

/// A primary without slots gets none for this long: it may be about to become a replica.
const GRACE_US: u64 = 5 * SECOND_US;

/// The time over which load is measured, and between two looks at the memory of a balanced cluster.
const WINDOW_US: u64 = 3 * SECOND_US;

/// The most slots in one migration.
const MOST_SLOTS: usize = 512;

/// What every slot weighs besides its memory in bytes, and besides its CPU time in microseconds per window. So a
/// cluster that is nearly empty, or nearly idle, is balanced by slots.
const BASE_BYTES: u64 = 256;
const BASE_CPU_US: u64 = 16;

/// The node that decides, if any does.
pub(crate) fn decider(cluster: &Cluster) -> Option<NodeId> {
    let first = |flag| {
        let mut nodes = cluster.nodes().by_name();
        nodes.find(|node| node.votes() && !is_failing(node) && node.has_said(flag))
    };
    let node = first(MessageFlags::DRAINS).or_else(|| first(MessageFlags::BALANCES));
    node.map(|node| node.id)
}

fn is_failing(node: &Node) -> bool {
    node.failed() || node.suspected()
}

/// The reply to `CLUSTER PEER WEIGHTS`: each of our slots that has any, and its memory or its CPU time so far.
pub(crate) fn weights(cluster: &Cluster, store: &Store, stats: &Stats, of_load: bool) -> String {
    let mut text = String::new();
    for slot in cluster.shard_slots().iter() {
        let weight = match of_load {
            true => (stats.slots.get(usize::from(slot))).map_or(0, |used| used.cpu_us),
            false => store.slot_usage(slot).bytes as u64,
        };
        if weight > 0 {
            let _ = write!(text, "{slot}:{weight} ");
        }
    }
    text
}

fn parse_weights(text: &[u8]) -> Option<BTreeMap<u16, u64>> {
    let pair = |text: &str| {
        let (slot, weight) = text.split_once(':')?;
        Some((slot.parse().ok()?, weight.parse().ok()?))
    };
    (core::str::from_utf8(text).ok()?.split_ascii_whitespace())
        .map(pair)
        .collect()
}

/// Does what is due.
pub(super) fn advance(cx: &mut Context<'_>, now: Now) {
    let mut state = core::mem::take(&mut cx.moves.rebalancer);
    state.activity = match core::mem::take(&mut state.activity) {
        Activity::None => state.begin(cx, now),
        Activity::Weighing(calls, figures, since_us) => {
            state.weigh(cx, now, calls, figures, since_us)
        }
        Activity::Assigning(call, since_us) => match cx.calls.success(call) {
            Ok(None) if now.mono_us - since_us < cx.timeout_us() => {
                Activity::Assigning(call, since_us)
            }
            result => {
                cx.calls.close(call);
                state.pause(cx, now, result.err(), SECOND_US)
            }
        },
        Activity::Moving(id) => match cx.moves.reports.get(id) {
            Some(report) if report.is_running() => Activity::Moving(id),
            report => {
                let error = report
                    .map(|report| report.error.clone())
                    .filter(|why| !why.is_empty());
                // (Time for the new owner's claim to get here.)
                state.pause(cx, now, error, SECOND_US / 20)
            }
        },
    };
    cx.moves.rebalancer = state;
}

impl Rebalancer {
    /// Ends an activity.
    fn pause(
        &mut self,
        cx: &mut Context<'_>,
        now: Now,
        error: Option<String>,
        pause_us: u64,
    ) -> Activity {
        let pause_us = if error.is_some() { WINDOW_US } else { pause_us };
        if let Some(why) = error {
            announce(cx, format!("pause {why}"));
        }
        self.next_us = self.next_us.max(now.mono_us + pause_us);
        Activity::None
    }

    fn begin(&mut self, cx: &mut Context<'_>, now: Now) -> Activity {
        let cluster = &*cx.cluster;
        let says = MessageFlags(MessageFlags::BALANCES.0 | MessageFlags::DRAINS.0);
        if !cluster.nodes().me().has_said(says) || !decides(cx, now) {
            (self.empty_since_us, self.earlier) = (BTreeMap::new(), None);
            return Activity::None;
        }
        let is_empty = |node: &&Node| {
            node.is_primary()
                && node.slots.is_empty()
                && node.says.is_some()
                && !is_failing(node)
                && !node.has_said(MessageFlags::DRAINS)
        };
        let empty = cluster.nodes().by_name().filter(is_empty);
        let since = |node: &Node| {
            (
                node.id,
                *self.empty_since_us.get(&node.id).unwrap_or(&now.mono_us),
            )
        };
        self.empty_since_us = empty.map(since).collect();
        if now.mono_us < self.next_us || is_moving(cx) {
            return Activity::None;
        }
        if let Some(activity) = self.assign_replica(cx, now) {
            return activity;
        }
        let of_load = match cx.config.cluster_rebalance {
            Mode::No | Mode::Slots => return self.decide(cx, now, None),
            mode => mode == Mode::Load,
        };
        // Redis and Valkey cannot tell, and keep their slots.
        let nodes = self
            .shards(cx, now)
            .filter(|node| node.has_said(MessageFlags::REPRISE));
        let peers: Vec<(NodeId, Peer)> = nodes.map(|node| (node.id, Peer::of(node))).collect();
        let ask = |(id, peer)| {
            let (call, measure) = (cx.call(peer), if of_load { "LOAD" } else { "MEMORY" });
            (cx.calls).send(call, &[b"CLUSTER", b"PEER", b"WEIGHTS", measure.as_bytes()]);
            (id, call)
        };
        Activity::Weighing(
            peers.into_iter().map(ask).collect(),
            Figures::new(),
            now.mono_us,
        )
    }

    /// The primaries that have slots or may get some.
    fn shards<'a>(&self, cx: &'a Context<'_>, now: Now) -> impl Iterator<Item = &'a Node> {
        let balances = cx.config.cluster_rebalance != Mode::No;
        let has_waited = move |since_us: &u64| balances && now.mono_us - since_us >= GRACE_US;
        let nodes = cx.cluster.nodes().by_name();
        nodes.filter(move |node| {
            node.votes() || self.empty_since_us.get(&node.id).is_some_and(has_waited)
        })
    }

    /// Makes an empty primary the replica of one that has fewer than `cluster-rebalance-replicas`.
    fn assign_replica(&mut self, cx: &mut Context<'_>, now: Now) -> Option<Activity> {
        let nodes = cx.cluster.nodes();
        let replicas = |node: &Node| {
            let replicas = node.replicas.iter().filter_map(|key| nodes.get(*key));
            replicas.filter(|replica| !replica.failed()).count()
        };
        let spare = self
            .shards(cx, now)
            .filter(|node| !node.votes() && node.replicas.is_empty())
            .last()?;
        let wanted = cx.config.cluster_rebalance_replicas as usize;
        let lacking = (self.shards(cx, now)).filter(|node| {
            node.id != spare.id && replicas(node) < wanted && !node.has_said(MessageFlags::DRAINS)
        });
        let primary = lacking.min_by_key(|node| {
            (
                !node.votes(),
                node.replicas.is_empty() && !node.votes(),
                replicas(node),
            )
        })?;
        let (primary, replica, peer) = (primary.id, spare.id, Peer::of(spare));
        announce(cx, format!("replicate {replica} {primary}"));
        let call = cx.call(peer);
        (cx.calls).send(call, &[b"CLUSTER", b"REPLICATE", primary.as_bytes()]);
        Some(Activity::Assigning(call, now.mono_us))
    }

    fn weigh(
        &mut self,
        cx: &mut Context<'_>,
        now: Now,
        mut calls: Vec<(NodeId, ConnId)>,
        mut figures: Figures,
        since_us: u64,
    ) -> Activity {
        let mut error =
            (now.mono_us - since_us > cx.timeout_us()).then(|| "a node does not answer".into());
        calls.retain(|(id, call)| {
            let weights = match cx.calls.success(*call) {
                Ok(None) => return true,
                Ok(Some(reply)) => RawReply(&reply)
                    .text()
                    .and_then(parse_weights)
                    .ok_or("its reply is not valid".into()),
                Err(why) => Err(why),
            };
            match weights {
                Ok(weights) => drop(figures.insert(*id, weights)),
                Err(why) => error = Some(format!("node {id} does not tell its weights: {why}")),
            }
            cx.calls.close(*call);
            false
        });
        if error.is_some() {
            calls.iter().for_each(|(_, call)| cx.calls.close(*call));
            self.earlier = None;
            return self.pause(cx, now, error, 0);
        }
        if !calls.is_empty() {
            return Activity::Weighing(calls, figures, since_us);
        }
        if cx.config.cluster_rebalance != Mode::Load {
            return self.decide(cx, now, Some(figures));
        }
        let Some(earlier) = self.earlier.replace(figures.clone()) else {
            return self.pause(cx, now, None, WINDOW_US);
        };
        for (id, times) in &mut figures {
            for (slot, time) in times {
                let before = earlier.get(id).and_then(|times| times.get(slot));
                *time = time.saturating_sub(before.copied().unwrap_or(0));
            }
        }
        self.decide(cx, now, Some(figures))
    }

    /// Orders the next migration, if one is needed. Without `figures` all slots weigh the same.
    fn decide(&mut self, cx: &mut Context<'_>, now: Now, figures: Option<Figures>) -> Activity {
        let (base, tolerance_percent, name) = match (cx.config.cluster_rebalance, &figures) {
            (Mode::Load, Some(_)) => (BASE_CPU_US, 25, "load"),
            (_, Some(_)) => (BASE_BYTES, 5, "memory"),
            (_, None) => (1, 0, "slots"),
        };
        let rate = u64::from(cx.config.cluster_rebalance_rate);
        let rules = Rules {
            tolerance_percent,
            heaviest_first: name == "load",
            most_slots: MOST_SLOTS.min(rate as usize),
        };
        let none = BTreeMap::new();
        let share = |node: &Node| {
            let weights = figures
                .as_ref()
                .map_or(Some(&none), |all| all.get(&node.id))?;
            let weight = |slot| {
                (
                    slot,
                    base.saturating_add(weights.get(&slot).copied().unwrap_or(0)),
                )
            };
            let share = Share {
                slots: node.slots.iter().map(weight).collect(),
                drains: node.has_said(MessageFlags::DRAINS),
            };
            Some((node.id, share))
        };
        let (ids, shares): (Vec<NodeId>, Vec<Share>) =
            self.shards(cx, now).filter_map(share).unzip();
        // (Either may have changed while the weights were on their way.)
        let may_begin = decides(cx, now) && !is_moving(cx);
        let Some(next) = balance::next_move(&shares, rules).filter(|_| may_begin) else {
            return self.pause(
                cx,
                now,
                None,
                if figures.is_some() {
                    WINDOW_US
                } else {
                    SECOND_US
                },
            );
        };
        let (from, to) = (&shares[next.from], &shares[next.to]);
        let (source, target) = (ids[next.from], ids[next.to]);
        let why = if from.drains { "drain" } else { name };
        let text = format!(
            "move {source} {target} {why} {} {} {}",
            from.weight(),
            to.weight(),
            next.slots.text()
        );
        announce(cx, text);
        self.next_us = now.mono_us + u64::from(next.slots.len()) * SECOND_US / rate;
        self.earlier = None;
        Activity::Moving(order(cx, now, next.slots, source, target, None))
    }
}

/// Whether this node decides, and the cluster is healthy enough for that.
fn decides(cx: &Context<'_>, now: Now) -> bool {
    let cluster = &*cx.cluster;
    let nodes = cluster.nodes();
    let working = nodes.iter().filter(|(_, node)| !is_failing(node));
    let served: u32 = working.map(|(_, node)| u32::from(node.slots.len())).sum();
    cx.is_primary()
        && cluster.state(now) == State::Ok
        && served == u32::from(SLOTS)
        && nodes.slots.migrating.is_empty()
        && nodes.slots.importing.is_empty()
        && decider(cluster) == Some(nodes.me().id)
}

/// Whether this node has a part in a migration that is not decided yet.
fn is_moving(cx: &Context<'_>) -> bool {
    let cluster = &*cx.cluster;
    let offered = cluster.ledger().slots_in(Stage::Offered);
    cx.moves.reports.iter().any(|report| report.is_running())
        || offered.overlaps(cluster.shard_slots())
}

fn announce(cx: &mut Context<'_>, text: String) {
    cx.log(LogLevel::Notice, format!("Rebalancing: {text}"));
    cx.cluster.publish(CHANNEL, text.as_bytes(), false);
    cx.moves.announcements.push(text);
}
