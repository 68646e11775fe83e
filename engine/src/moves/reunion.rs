//! A replication group that elections have left with two primaries gets one again.
//!
//! Only one of them can lead, so the other's slots would never be served. But any member may own any of the group's slots:
//! it serves them only with all that was acknowledged. So the one with the newer data claims the slots of the other, which
//! then follows it. It asks for the other's group first: a node with the shard's name may have data of its own.

use alloc::format;
use alloc::vec::Vec;
use core::cmp::Ordering;

use super::context::Context;
use crate::cluster::bus::MessageFlags;
use crate::cluster::node::{Node, NodeId};
use crate::face::{LogLevel, Now};
use crate::replication::GROUP_QUESTION;
use crate::resp::RawReply;
use crate::state::calls::Peer;
use crate::state::moves::Rival;

/// Asks each rival that has stayed for a node timeout. (Most follow their successor as soon as they hear of it.)
pub(super) fn advance(cx: &mut Context<'_>, now: Now) {
    let (ids, due_us) = (rivals(cx, now), next_due_us(cx, now));
    let mut rivals = core::mem::take(&mut cx.moves.rivals);
    for mut gone in rivals.extract_if(.., |rival| !ids.contains(&rival.id)) {
        gone.end_question(cx, now);
    }
    for id in ids {
        match rivals.iter_mut().find(|rival| rival.id == id) {
            Some(rival) => rival.advance(cx, now),
            None => rivals.push(Rival {
                id,
                due_us,
                question: None,
            }),
        }
    }
    cx.moves.rivals = rivals;
}

/// The primaries of our shard that will not follow us by themselves, if our map of slots is up to date.
fn rivals(cx: &Context<'_>, now: Now) -> Vec<NodeId> {
    let cluster = &*cx.cluster;
    // (With `group-shards` there is no need to ask: see `Cluster::set_group_role`.)
    let is_inferred = cx.has_group() && !cx.replication.declared_group().is_active();
    if !is_inferred || !cx.is_primary() || !cluster.is_settled(now) {
        return Vec::new();
    }
    let stays = |node: &&Node| {
        node.has_said(MessageFlags::REPRISE)
            && (node.votes() || node.config_epoch >= cluster.nodes().me().config_epoch)
    };
    let siblings = cluster.sibling_primaries();
    siblings.filter(stays).map(|node| node.id).collect()
}

fn next_due_us(cx: &Context<'_>, now: Now) -> u64 {
    now.mono_us.saturating_add(cx.timeout_us())
}

impl Rival {
    fn advance(&mut self, cx: &mut Context<'_>, now: Now) {
        let is_due = now.mono_us >= self.due_us;
        let Some(call) = self.question else {
            let node = cx.cluster.node_named(self.id);
            if let Some(peer) = node.filter(|_| is_due).map(Peer::of) {
                let call = cx.call(peer);
                cx.calls.send(call, &GROUP_QUESTION);
                (self.question, self.due_us) = (Some(call), next_due_us(cx, now));
            }
            return;
        };
        match cx.calls.success(call) {
            Ok(None) if !is_due => return,
            Ok(Some(reply)) => self.on_answer(cx, now, RawReply(&reply)),
            Ok(None) | Err(_) => {}
        }
        self.end_question(cx, now);
    }

    fn on_answer(&self, cx: &mut Context<'_>, now: Now, reply: RawReply<'_>) {
        let cluster = &*cx.cluster;
        let ours = (reply.text()).and_then(|text| cx.replication.compare_with_member(text));
        let prevails = ours.map(|ours| ours.then(self.id.cmp(&cluster.nodes().me().id)));
        let Some(node) = cluster.node_named(self.id) else {
            return;
        };
        if prevails != Some(Ordering::Greater) {
            return;
        }
        // What it no longer claims has gone to another shard.
        let mut slots = node.slots.clone();
        slots.subtract(&cluster.nodes().slots.unclaimed);
        let text = format!(
            "Node {} is a second primary of this replication group: claiming its {} slots",
            self.id,
            slots.len()
        );
        cx.log(LogLevel::Warning, text);
        cx.cluster.inherit_slots(now, &slots);
    }

    fn end_question(&mut self, cx: &mut Context<'_>, now: Now) {
        if let Some(call) = self.question.take() {
            cx.calls.close(call);
            self.due_us = next_due_us(cx, now);
        }
    }
}
