//! What a primary does about the records of its ledger, whether it wrote them itself or has found them in its data.
//!
//! | record | |
//! |---|---|
//! | `importing` without a connection | becomes `dropped` |
//! | `dropped` | its keys are deleted, then it is removed |
//! | `taken` | the slots are claimed, and claimed again if the source's shard outbids us |
//! | `offered` | the target is asked whether it has taken the slots. If not, it is removed |
//!
//! The last two stay for a while after the slots have changed hands, since elections that were under way on either side
//! may still end with the old map. In a group they also wait for nodes that are away, which may be told to
//! take over with a map of any age. Meanwhile those of a [series] are joined.

use alloc::vec::Vec;

use super::context::Context;
use super::state::Watch;
use super::{import, reports, trim};
use crate::client::Until;
use crate::cluster::ledger::{Record, Stage};
use crate::cluster::node::NodeId;
use crate::cluster::slots::SlotSet;
use crate::cluster::{Offer, series};
use crate::face::{LogLevel, Now};
use crate::features::peers::state::calls::Peer;
use crate::resp::RawReply;

/// For so long the slots of both sides wait for a replica that does not acknowledge `taken`, in microseconds.
const REPLICA_WAIT_US: u64 = 1_000_000;

/// Microseconds between two questions for the outcome: while commands wait, and while they are redirected.
const ASK_AGAIN_US: u64 = 50_000;
const CONFIRM_US: u64 = 1_000_000;

/// How often the node that has taken slots claims them without being asked by their source.
const OWN_CLAIMS: u32 = 16;

impl Watch {
    fn new(cx: &Context<'_>, now: Now, id: NodeId) -> Watch {
        let is_own = cx.moves.imports.iter().any(|import| import.id == id);
        Watch {
            since_us: now.mono_us,
            calm_since_us: None,
            is_at_rest: false,
            unsafe_to: None,
            own_claims: is_own.then_some(OWN_CLAIMS),
            is_asked: false,
            offer: Offer::Undecided,
            question: None,
            asked_us: None,
        }
    }

    /// Whether the map of slots has agreed with the record long enough that no election can undo that.
    fn is_over(&mut self, cx: &Context<'_>, now: Now, is_calm: bool) -> bool {
        if !is_calm || !cx.cluster.is_settled(now) {
            self.calm_since_us = None;
            return false;
        }
        let since_us = *self.calm_since_us.get_or_insert(now.mono_us);
        now.mono_us - since_us > cx.timeout_us().saturating_mul(2)
    }

    /// Claims the slots of a record `taken` that we do not own. Returns whether it is still needed.
    fn claim(&mut self, cx: &mut Context<'_>, now: Now, record: &Record) -> bool {
        let by_all = now.mono_us - self.since_us < REPLICA_WAIT_US;
        self.unsafe_to.take_if(|offset| cx.is_safe(*offset, by_all));
        let cluster = &*cx.cluster;
        let mut lacking = record.slots.clone();
        lacking.subtract(&cluster.nodes().me().slots);
        let offered = cluster.ledger().slots_in(Stage::Offered);
        let is_offered = record.slots.overlaps(&offered);
        if is_offered {
            // Whoever has them now may have got them from us.
            lacking.subtract(&offered);
            self.own_claims = None;
        } else if cx.has_group()
            && (lacking.is_empty() && cluster.is_settled(now)
                || cluster.has_leader_owned(record.id))
        {
            self.own_claims.get_or_insert(OWN_CLAIMS);
        }
        self.is_asked &= !lacking.is_empty();
        self.is_at_rest = lacking.is_empty() && !is_offered && self.unsafe_to.is_none();
        let nodes = cluster.nodes();
        let is_vacant = |slot| {
            let owner = nodes.slots.owner(slot);
            owner.is_none() || nodes.slots.is_unclaimed(slot) || owner == nodes.me().former_primary
        };
        if !lacking.is_empty()
            && (self.own_claims > Some(0) || self.is_asked || lacking.iter().all(is_vacant))
        {
            if self.unsafe_to.is_none() && cluster.is_settled(now) {
                self.own_claims = self.own_claims.map(|left| left.saturating_sub(1));
                self.is_asked = false;
                cx.cluster.take_slots(now, &lacking);
                trim::hide(cx);
                import::advance(cx, now);
            }
            return !self.is_over(cx, now, false);
        }
        // (The source may have had the slots from any shard.)
        let is_awaited = cx.has_group() && !record.slots.is_empty() && !cluster.hears_all();
        // The silence of a source that cannot ask does not show that the record is outdated.
        let may_ask_later = cluster.has_owner_that_may_ask(&lacking);
        let is_calm = cluster.hears_shard_of(record.peer) && !is_awaited && !may_ask_later;
        if self.is_over(cx, now, is_calm && !is_offered) {
            trim(cx, lacking.iter());
            return false;
        }
        true
    }

    /// Finds out what has become of a record `offered`. Returns whether it is still needed.
    fn resolve(&mut self, cx: &mut Context<'_>, now: Now, record: &Record) -> bool {
        // Slots that we have just taken may have been lost to their old owner's claim, not to the target's. Those of a rival
        // may become ours.
        let mut ours = cx.cluster.ledger().slots_in(Stage::Taken);
        ours.unite(&cx.cluster.nodes().me().slots);
        ours.unite(&cx.slots_of_rivals());
        self.is_at_rest = !record.slots.overlaps(&ours);
        if self.is_at_rest {
            self.end_question(cx, now);
            if self.calm_since_us.is_none() {
                trim(cx, record.slots.iter());
                self.finish(cx, now, record);
            }
            // A member that takes over has the record before it serves the slots.
            let cluster = &*cx.cluster;
            let is_awaited = cx.has_group()
                && !record.slots.is_empty()
                && !cluster.hears_shard_of(cluster.my_id());
            let is_calm = !is_awaited && !record.slots.overlaps(&cx.moves.trimming);
            return !self.is_over(cx, now, is_calm);
        }
        self.calm_since_us = None;
        let pause_us = cx
            .config
            .cluster_slot_migration_write_pause_timeout
            .saturating_mul(1000);
        if self.offer == Offer::Undecided && now.mono_us - self.since_us > pause_us {
            let text = alloc::format!(
                "Slots {} are not served until node {} or its successor says whether it has taken them. \
                 If its shard is gone for good, use CLUSTER FORGET",
                record.slots.text(),
                record.peer
            );
            cx.log(LogLevel::Warning, text);
            self.set_offer(cx, now, record.id, Offer::Overdue);
        }
        // A target that has lost the end of a series has some of its slots, and will never claim the others.
        let mut slots = record.slots.clone();
        if series::has(record.id) {
            slots.intersect(&ours);
        }
        match self.ask(cx, now, record, &slots) {
            Some(Some(taker)) => self.set_offer(cx, now, record.id, Offer::Taken(taker)),
            Some(None) => {
                self.set_offer(cx, now, record.id, Offer::Open);
                let why = "the target has not taken the slots".into();
                reports::finish(cx, now, record.id, Err(why));
                return false;
            }
            None => {}
        }
        true
    }

    /// The slots of a record `offered` have another owner.
    fn finish(&mut self, cx: &mut Context<'_>, now: Now, record: &Record) {
        let target = cx.cluster.successor_of(record.peer);
        let result = match target.is_some_and(|node| record.slots.overlaps(&node.slots)) {
            true => Ok(()),
            false if matches!(self.offer, Offer::Taken(_)) => Ok(()),
            false => Err("the source has lost the slots".into()),
        };
        self.set_offer(cx, now, record.id, Offer::Taken(record.peer));
        reports::finish(cx, now, record.id, result);
    }

    /// Asks the target's shard, from time to time. When there is an answer: who has taken the slots, if anybody has.
    fn ask(
        &mut self,
        cx: &mut Context<'_>,
        now: Now,
        record: &Record,
        slots: &SlotSet,
    ) -> Option<Option<NodeId>> {
        let cluster = &*cx.cluster;
        let me = cluster.nodes().me().id;
        let Some(target) = cluster
            .successor_of(record.peer)
            .filter(|node| node.id != me)
        else {
            return Some(None);
        };
        let (id, peer) = (target.id, Peer::of(target));
        let waited_us = self.asked_us.map_or(u64::MAX, |at| now.mono_us - at);
        let Some((call, asked)) = self.question else {
            let pause_us = if matches!(self.offer, Offer::Taken(_)) {
                CONFIRM_US
            } else {
                ASK_AGAIN_US
            };
            if waited_us >= pause_us {
                let (call, slots) = (cx.call_target(peer, record.id), slots.text());
                let words: [&[u8]; 5] = [
                    b"CLUSTER",
                    b"TRANSFER",
                    b"OUTCOME",
                    record.id.as_bytes(),
                    slots.as_bytes(),
                ];
                cx.calls.send(call, &words);
                (self.question, self.asked_us) = (Some((call, id)), Some(now.mono_us));
            }
            return None;
        };
        let reply = cx.calls.success(call);
        if reply == Ok(None) && asked == id && waited_us < cx.timeout_us() {
            return None;
        }
        self.end_question(cx, now);
        let is_unknown = |why: &alloc::string::String| why.starts_with("ERR unknown subcommand");
        match &reply {
            Ok(Some(reply)) if RawReply(reply).text() == Some(b"TAKEN") => Some(Some(asked)),
            Ok(Some(reply)) if RawReply(reply).text() == Some(b"DROPPED") => Some(None),
            // A Redis has replaced the target. It knows no ledger, so it claims nothing that it has not heard of.
            Err(why) if is_unknown(why) => Some(None),
            _ => None,
        }
    }

    fn end_question(&mut self, cx: &mut Context<'_>, now: Now) {
        if let Some((call, _)) = self.question.take() {
            cx.calls.close(call);
            self.asked_us = Some(now.mono_us);
        }
    }

    /// Changes what happens to commands on the slots, also to those that have waited.
    fn set_offer(&mut self, cx: &mut Context<'_>, now: Now, id: NodeId, offer: Offer) {
        if let Offer::Taken(_) = offer {
            cx.cluster.ledger_mut().pass_on(id);
        }
        let before = core::mem::replace(&mut self.offer, offer);
        if before == offer {
            return;
        }
        if let Some(report) = cx.moves.reports.running(id)
            && matches!(before, Offer::Undecided | Offer::Overdue)
        {
            report.paused_us = now.mono_us - self.since_us;
        }
        cx.cluster.set_offer(id, Some(offer));
        release_clients(cx);
    }
}

/// Lets commands try again that wait for slots, and has those looked at that are blocked on keys.
fn release_clients(cx: &mut Context<'_>) {
    cx.sessions.wake(Until::StateChanges);
    cx.moves.has_changed_offers = true;
}

/// Commands also wait for an offer that nobody watches, on a primary that does not lead its group yet. It ends
/// when this node loses the slots, or gets a newer ledger from its leader.
pub(super) fn notice_ended_offers(cx: &mut Context<'_>) {
    let cluster = &*cx.cluster;
    if cluster.ledger().records().is_empty() && cx.moves.offered.is_empty() {
        return;
    }
    let mut offered = cluster.ledger().slots_in(Stage::Offered);
    offered.intersect(&cluster.nodes().me().slots);
    if !cx.moves.offered.is_subset(&offered) {
        cx.sessions.wake(Until::StateChanges);
    }
    cx.moves.offered = offered;
}

/// An export has sent TAKE at `since_us`, and ends. `taker` has answered it, if anybody has.
pub(super) fn hand_over(
    cx: &mut Context<'_>,
    now: Now,
    id: NodeId,
    since_us: u64,
    taker: Option<NodeId>,
) {
    let mut watch = Watch::new(cx, now, id);
    watch.since_us = since_us;
    if let Some(taker) = taker {
        watch.set_offer(cx, now, id, Offer::Taken(taker));
        watch.asked_us = Some(now.mono_us);
    }
    cx.moves.watches.insert(id, watch);
    cx.moves.look_at_records();
}

/// Does what the records ask for.
pub(super) fn advance(cx: &mut Context<'_>, now: Now) {
    let mut watches = core::mem::take(&mut cx.moves.watches);
    if cx.is_primary() {
        if !cx.leads() {
            // A primary that does not lead its group yet may have an outdated ledger.
            cx.moves.watches = watches;
            return end_moves_if_replaced(cx, now);
        }
        let records: Vec<Record> = cx.cluster.ledger().records().into();
        for record in &records {
            let mut watch = watches.remove(&record.id);
            if !advance_record(cx, now, record, &mut watch) {
                cx.cluster.ledger_mut().remove(record.id);
                watches.extend(watch.take().map(|watch| (record.id, watch)));
            }
            (cx.moves.watches).extend(watch.map(|watch| (record.id, watch)));
        }
        join_series(cx);
        advance_marks(cx, now);
        trim::trim_split_shard(cx, now);
        cx.journal_ledger();
    } else {
        cx.moves.trimming = SlotSet::new();
    }
    // The rest has no record any more, or is our primary's business.
    for (id, mut watch) in watches {
        watch.end_question(cx, now);
        let report = cx.moves.reports.get(id).map(|report| &report.order);
        let target = report.and_then(|order| Some((cx.cluster.successor_of(order.target)?, order)));
        let result = match target.is_some_and(|(node, order)| order.slots.overlaps(&node.slots)) {
            true => Ok(()),
            false => Err("this node no longer has a say in it".into()),
        };
        reports::finish(cx, now, id, result);
        cx.cluster.set_offer(id, None);
        release_clients(cx);
    }
    if !cx.moves.watches.values().any(Watch::waits)
        && cx.moves.jobs.is_empty()
        && cx.moves.imports.is_empty()
    {
        cx.persistence.hurry_to(0);
    }
}

/// Joins the records that are at rest. The watch of the last one goes on, as if all their slots had just moved.
fn join_series(cx: &mut Context<'_>) {
    let (cluster, watches) = (&mut *cx.cluster, &mut cx.moves.watches);
    let at_rest = |record: &Record| {
        watches
            .get(&record.id)
            .is_some_and(|watch| watch.is_at_rest)
    };
    for id in cluster.join_records(at_rest) {
        if let Some(watch) = watches.get_mut(&id) {
            watch.calm_since_us = None;
        }
    }
}

fn end_moves_if_replaced(cx: &mut Context<'_>, now: Now) {
    if !cx.is_loading {
        let store = &cx.keyspace.store;
        (cx.cluster).end_moves_if_replaced(now, |slot| store.slot_size(slot) == 0);
    }
}

/// Tends the slots that move key by key. Like a record, a mark stays until no election can undo its move.
fn advance_marks(cx: &mut Context<'_>, now: Now) {
    let leads_group = cx.has_group();
    let cluster = &mut *cx.cluster;
    let is_calm = cluster.tend_open_slots(now, leads_group)
        && cluster.is_settled(now)
        && (!leads_group || cluster.hears_all());
    let version = cluster.ledger().version();
    let since_us = match cx.moves.old_marks {
        Some((seen, since_us)) if seen == version => since_us,
        _ => now.mono_us,
    };
    cx.moves.old_marks = is_calm.then_some((version, since_us));
    if is_calm && now.mono_us - since_us > cx.timeout_us().saturating_mul(2) {
        cx.cluster.forget_old_marks();
    }
}

/// Returns whether the record is still needed.
fn advance_record(
    cx: &mut Context<'_>,
    now: Now,
    record: &Record,
    watch: &mut Option<Watch>,
) -> bool {
    let (id, moves) = (record.id, &cx.moves);
    match record.stage {
        Stage::Importing if moves.imports.iter().any(|import| import.id == id) => true,
        Stage::Offered if moves.jobs.iter().any(|job| job.order.id == id) => true,
        Stage::Importing | Stage::Dropped => {
            if record.stage == Stage::Importing {
                cx.cluster.ledger_mut().set_stage(id, Stage::Dropped);
            }
            trim(cx, record.slots.iter());
            record.slots.overlaps(&cx.moves.trimming)
        }
        Stage::Taken => {
            let watch = watch.get_or_insert_with(|| Watch {
                unsafe_to: Some(cx.keyspace.journal.data_end()),
                ..Watch::new(cx, now, id)
            });
            watch.claim(cx, now, record)
        }
        Stage::Offered => {
            let watch = watch.get_or_insert_with(|| Watch::new(cx, now, id));
            watch.resolve(cx, now, record)
        }
    }
}
