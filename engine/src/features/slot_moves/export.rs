//! The source's side of a migration: copies the slots, follows the journal, and tells the target to take them.

use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use smallvec::SmallVec;

use super::context::{Context, JobOutcome};
use super::records;
use super::reports::CANCELLED;
use super::state::move_orders::Order;
use super::state::move_reports::Progress;
use super::state::{Export, Message, Phase};
use crate::cluster::Offer;
use crate::cluster::ledger::{Record, Stage};
use crate::cluster::node::NodeId;
use crate::executor::request;
use crate::executor::table::{flag, key};
use crate::face::Now;
use crate::features::peers::state::calls::Peer;
use crate::resp::{Decoded, Limits, Partial, decode};
use crate::snapshot::slots::SlotCopy;
use crate::store::Store;
use crate::value::number::parse_i64;

/// Bytes of keys in one batch: either side is busy with it for about a tenth of a millisecond. What clients have written
/// since the last batch comes on top, so that the copy keeps up with any load.
const BATCH_BYTES: usize = 8 << 10;

/// The most that clients' writes add to one batch.
const CHANGES_MAX_BYTES: usize = 8 << 20;

/// How often large values may be copied anew before the migration is given up.
const LARGE_REPEATS_MAX: u32 = 20;

/// Batches that may be unanswered: the target executes one while the next is written.
const WINDOW: usize = 2;

impl Export {
    pub(super) fn begin(cx: &mut Context<'_>, now: Now, order: &Order, target: Peer) -> Export {
        let mut export = Export {
            call: cx.call_target(target, order.id),
            phase: Phase::Beginning,
            unanswered: VecDeque::new(),
            heard_us: now.mono_us,
            sent_us: now.mono_us,
            copy: SlotCopy::new(order.slots.clone()),
            offset: 0,
            db: 0,
            flushes: 0,
        };
        let slots = order.slots.text();
        let words: [&[u8]; 4] = [
            b"BEGIN",
            order.id.as_bytes(),
            order.source.as_bytes(),
            slots.as_bytes(),
        ];
        export.send(cx, now, Message::Begin, &words);
        export
    }

    fn send(&mut self, cx: &mut Context<'_>, now: Now, request: Message, words: &[&[u8]]) {
        let words = [&[&b"CLUSTER"[..], b"TRANSFER"], words].concat();
        cx.calls.send(self.call, &words);
        if self.unanswered.is_empty() {
            self.heard_us = now.mono_us;
        }
        self.unanswered.push_back(request);
        self.sent_us = now.mono_us;
    }

    pub(super) fn can_continue(&self, store: &Store) -> bool {
        self.phase == Phase::Copying
            && self.unanswered.len() < WINDOW
            && !self.copy.is_complete(store)
    }

    pub(super) fn advance(
        &mut self,
        cx: &mut Context<'_>,
        now: Now,
        order: &Order,
        (is_unwanted, may_copy): (bool, bool),
    ) -> Result<JobOutcome, String> {
        let heard = self.read_replies(cx, now, order);
        if let Phase::HandingOver(since_us) = self.phase {
            if heard.is_ok() && !self.unanswered.is_empty() {
                return Ok(JobOutcome::Running);
            }
            let taker = heard.ok().map(|()| order.target);
            records::hand_over(cx, now, order.id, since_us, taker);
            return Ok(JobOutcome::HandedOver);
        }
        heard?;
        if is_unwanted {
            return Err(CANCELLED.into());
        }
        check_slots(cx, order)?;
        match self.phase {
            Phase::Beginning => return Ok(JobOutcome::Running),
            // A slot that the record lacks would be served here while the target takes it.
            Phase::Preparing(_) if !is_offered_whole(cx, order) => {
                return Err("an operator has ended it".into());
            }
            _ => {}
        }
        self.read_journal(cx)?;
        if may_copy {
            self.send_changes(cx, now);
        }
        if let Some(report) = cx.moves.reports.running(order.id) {
            report.waiting_bytes = self.copy.waiting_bytes();
        }
        if self.copy.is_complete(&cx.keyspace.store) {
            self.on_complete(cx, now, order);
        }
        Ok(JobOutcome::Running)
    }

    fn read_replies(
        &mut self,
        cx: &mut Context<'_>,
        now: Now,
        order: &Order,
    ) -> Result<(), String> {
        while !self.unanswered.is_empty() && cx.calls.success(self.call)?.is_some() {
            self.heard_us = now.mono_us;
            if self.unanswered.pop_front() == Some(Message::Begin) {
                let keyspace = &mut cx.keyspace;
                keyspace.effects.wanted = !cx.replication.following();
                self.offset = keyspace.journal.end();
                self.db = keyspace.journal.db().unwrap_or(0) as usize;
                (self.phase, self.flushes) = (Phase::Copying, keyspace.store.flushes());
            }
            let progress = match self.phase {
                Phase::Beginning | Phase::Copying => Progress::Copying,
                Phase::Preparing(_) => Progress::Preparing,
                Phase::HandingOver(_) => Progress::HandingOver,
            };
            cx.note(now, order.id, progress);
        }
        if !self.unanswered.is_empty() && now.mono_us - self.heard_us > cx.timeout_us() {
            return Err("the target does not answer".into());
        }
        Ok(())
    }

    /// Passes the journal's new commands to the copy.
    fn read_journal(&mut self, cx: &mut Context<'_>) -> Result<(), String> {
        let journal = &mut cx.keyspace.journal;
        let is_kept = (journal.start()..=journal.end()).contains(&self.offset);
        let is_flushed = cx.keyspace.store.flushes() != self.flushes;
        if !is_kept || is_flushed {
            return Err("the source's data was flushed or reloaded".into());
        }
        if self.offset == journal.end() {
            return Ok(());
        }
        journal.seal();
        let mut bytes = Vec::with_capacity((journal.end() - self.offset) as usize);
        for chunk in journal.read(self.offset, u64::MAX) {
            bytes.extend_from_slice(&chunk);
        }
        self.offset = journal.end();
        let limits = Limits {
            bulk: u64::from(u32::MAX),
            unauthenticated: false,
        };
        let (mut rest, mut args) = (&bytes[..], Vec::new());
        while let Ok(Decoded::Command { len, .. }) =
            decode(rest, &mut Partial::default(), &mut args, &limits)
        {
            let words: SmallVec<&[u8], 8> = args.drain(..).map(|arg| arg.of(rest)).collect();
            self.on_command(cx, &rest[..len], &words);
            rest = &rest[len..];
        }
        assert!(rest.is_empty(), "the journal consists of commands");
        if self.copy.large_repeats > LARGE_REPEATS_MAX {
            return Err(
                "a large key keeps changing by commands that also use keys which stay".into(),
            );
        }
        let limit = cx.config.client_output_buffer_limit.replica.hard_bytes;
        if limit > 0 && self.copy.waiting_bytes() as u64 > limit {
            return Err(
                "the target does not keep up with the writes (client-output-buffer-limit replica)"
                    .into(),
            );
        }
        Ok(())
    }

    fn on_command(&mut self, cx: &Context<'_>, bytes: &[u8], words: &[&[u8]]) {
        let found = cx.index.find_original(words[0]);
        let Ok((_, command)) = request::resolve(words, found) else {
            return;
        };
        if command.is(flag::SELECT) {
            self.db = parse_i64(words[1]).unwrap_or(0) as usize;
        }
        if !command.changes_keys() {
            return;
        }
        let store = &cx.keyspace.store;
        let (mut keys, mut changed) = (SmallVec::<&[u8], 4>::new(), SmallVec::<&[u8], 4>::new());
        // (A command with contradictory arguments is not journalled.)
        let _ = command.each_key(
            words.len(),
            |i| words[i],
            |i, flags| {
                keys.push(words[i]);
                changed.extend((flags & key::RO == 0).then_some(words[i]));
            },
        );
        if changed.is_empty() {
            // (The key of XREADGROUP counts as read.)
            changed.clone_from(&keys);
        }
        for at in 0..keys.len() {
            for linked in cx.keyspace.used_links.of(self.db, keys[at]) {
                keys.push(linked);
                changed.push(linked);
            }
        }
        let databases = if command.has_key(key::OTHER_DB) && store.databases().len() > 1 {
            0..store.databases().len()
        } else if !command.reads_unnamed_keys() && self.copy.pass_on(store, self.db, bytes, &keys) {
            return;
        } else {
            self.db..self.db + 1
        };
        for db in databases {
            changed
                .iter()
                .for_each(|key| self.copy.on_change(store, db, key));
        }
    }

    /// Sends the next batch, if there is room for one.
    fn send_changes(&mut self, cx: &mut Context<'_>, now: Now) {
        // In the end one at a time: what is left for the pause is then what clients write in one round trip.
        let window = if self.phase == Phase::Copying {
            WINDOW
        } else {
            1
        };
        if self.unanswered.len() >= window {
            return;
        }
        let bytes = BATCH_BYTES + self.copy.waiting_bytes().min(CHANGES_MAX_BYTES);
        let batch = (self.copy).take(&mut cx.keyspace.store, cx.config, bytes);
        // (Each answer is followed by the next batch.)
        let has_more = !batch.is_empty() || !self.copy.is_complete(&cx.keyspace.store);
        // (The target gives up on a source that is silent.)
        if has_more || now.mono_us - self.sent_us > cx.timeout_us() / 4 {
            self.send(cx, now, Message::Data, &[b"DATA", &batch]);
        }
    }

    /// The target is going to have the slots as they are now.
    fn on_complete(&mut self, cx: &mut Context<'_>, now: Now, order: &Order) {
        match self.phase {
            Phase::Copying if cx.cluster.contender(&order.slots).is_some() => {}
            // (`min-replicas-to-write` is no reason to wait: the keys are safer on the target.)
            Phase::Copying if cx.leads() => {
                let cluster = &mut *cx.cluster;
                cluster.set_offer(order.id, Some(Offer::Open));
                cluster.ledger_mut().add(Record {
                    id: order.id,
                    stage: Stage::Offered,
                    peer: order.target,
                    slots: order.slots.clone(),
                });
                self.phase = Phase::Preparing(cx.journal_ledger());
                self.send(cx, now, Message::Prepare, &[b"PREPARE"]);
            }
            Phase::Preparing(offset) => {
                let is_offered = cx.is_safe(offset, true);
                let has_caught_up = self.unanswered.iter().all(|r| *r == Message::Data)
                    && self.unanswered.len() <= 1;
                if is_offered && has_caught_up && cx.cluster.is_settled(now) {
                    cx.cluster.set_offer(order.id, Some(Offer::Undecided));
                    self.phase = Phase::HandingOver(now.mono_us);
                    self.send(cx, now, Message::Take, &[b"TAKE"]);
                }
            }
            _ => {}
        }
    }

    pub(super) fn end(mut self, cx: &mut Context<'_>, id: NodeId) {
        cx.calls.close(self.call);
        self.copy.abandon(&mut cx.keyspace.store);
        if let Phase::Preparing(_) = self.phase {
            // TAKE was never sent, and cannot be on another connection.
            let is_ours = cx.is_primary();
            let cluster = &mut *cx.cluster;
            cluster.set_offer(id, None);
            if is_ours {
                cluster.ledger_mut().remove(id);
            }
        }
    }
}

fn is_offered_whole(cx: &Context<'_>, order: &Order) -> bool {
    let record = cx.cluster.ledger().get(order.id);
    record.is_some_and(|record| order.slots.is_subset(&record.slots))
}

/// Checks that the slots can still move.
fn check_slots(cx: &Context<'_>, order: &Order) -> Result<(), String> {
    cx.working(order.target)?;
    let nodes = cx.cluster.nodes();
    if !cx.is_primary() || !order.slots.is_subset(&nodes.me().slots) {
        return Err("the source has lost the slots".into());
    }
    // (A slot that was offered to two targets would be taken by both.)
    let is_rival = |record: &&Record| record.stage == Stage::Offered && record.id != order.id;
    let records = cx.cluster.ledger().records().iter();
    if let Some(rival) = records
        .filter(is_rival)
        .find(|record| record.slots.overlaps(&order.slots))
    {
        return Err(format!("migration {} has some of the slots", rival.id));
    }
    cx.waits_for_last_source(order)?;
    let mut open = nodes.slots.migrating.keys();
    match open.find(|slot| order.slots.contains(**slot)) {
        Some(slot) => Err(format!("slot {slot} is being moved by CLUSTER SETSLOT")),
        None => Ok(()),
    }
}
