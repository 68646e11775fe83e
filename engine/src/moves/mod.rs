//! Migrations: slots move to another shard as a whole, while clients go on using them.
//!
//! ```text
//! source (`export`)                                target (`import`)
//!   CLUSTER TRANSFER BEGIN id source slots  ──▶    ledger: importing
//!   CLUSTER TRANSFER DATA commands …        ──▶    executed and journalled, but hidden
//!   ledger: offered
//!   CLUSTER TRANSFER PREPARE                ──▶    answered when its replicas and its disk have all that
//!   commands on the slots wait from here on
//!   CLUSTER TRANSFER TAKE                   ──▶    ledger: taken. When that is safe, it claims the slots and answers
//! ```
//!
//! The target decides, by the record `taken`. A source that has not heard its answer, or has only inherited the record
//! `offered`, asks for it (`CLUSTER TRANSFER OUTCOME`); `records` does that, and all else that follows from the
//! [ledger](crate::cluster::ledger). With Redis or Valkey on either side, slots move key by key (`by_keys`).

mod by_keys;
mod export;
pub(crate) mod import;
mod orders;
pub(crate) mod rebalance;
mod records;
pub(crate) mod reports;
pub(crate) mod retirement;
mod reunion;
pub(crate) mod slot_orders;
pub(crate) mod takeover;
mod trim;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;

use crate::cluster::bus::MessageFlags;
use crate::cluster::node::{Node, NodeId};
use crate::cluster::slots::SlotSet;
use crate::cluster::{DataState, ledger};
use crate::exec::parts::{Parts, condition};
use crate::exec::slot_ledger::leads;
use crate::face::{ConnId, LogLevel, Now};
use crate::state::caller::Caller;
use crate::state::calls::{Greeting, Peer};
use crate::state::move_orders::Order;
use crate::state::move_reports::{Progress, Report};
use crate::state::moves::{ByKeys, Export, Job, Watch, Work};
pub(crate) use orders::order;
pub(crate) use trim::{has_old_keys, report_left_over_keys, trim, trim_step};

/// How often everything is looked at that waits for time or for other nodes, in microseconds.
const PERIOD_US: u64 = 100_000;

/// What has become of a job.
enum Step {
    Running,
    Done,
    /// The target has been told to take the slots: the ledger has the rest.
    HandedOver,
}

const OK: Result<&[u8], &str> = Ok(b"+OK\r\n");

impl Caller {
    /// Answers the command for which it is [blocked](Blocked::Cluster), with a reply in RESP or an error.
    pub fn answer(self, parts: &mut Parts, reply: Result<&[u8], &str>) {
        let session = parts.sessions.clients.get_mut(self.conn);
        match (session.filter(|session| self.waits_in(session)), reply) {
            (None, _) => {}
            (Some(session), Ok(reply)) => {
                session.out.raw(reply);
                parts.unblock(self.conn);
            }
            (Some(_), Err(why)) => {
                // (It may be another node's error.)
                let why = why.strip_prefix("ERR ").unwrap_or(why);
                parts.fail(self.conn, format!("ERR {why}"));
            }
        }
    }
}

impl Parts {
    /// The time, in microseconds, for which another node may leave a command unanswered.
    pub(crate) fn patience_us(&self) -> u64 {
        (self.config.cluster_node_timeout.max(2000)).saturating_mul(1000)
    }

    /// Opens a connection to a node of our cluster.
    pub(crate) fn call(&mut self, peer: Peer) -> ConnId {
        self.calls.open(peer, Greeting::of_node(&self.config))
    }
}

/// Whether this node may change its shard's data on its own.
fn is_primary(parts: &Parts) -> bool {
    !parts.in_cluster().is_replica() && !parts.replication.following()
}

/// Whether replies wait for replicas without a time limit, so that a shard has one leader at most.
fn has_group(parts: &Parts) -> bool {
    parts.config.min_replicas_to_ack > 0 && parts.config.min_replicas_ack_timeout == 0
}

/// In a replication group: the slots of other primaries that are of our shard, or may be. Their keys here may be the only ones
/// that are up to date. (For keeping keys, the name of the shard is proof enough.)
fn slots_of_rivals(parts: &Parts) -> SlotSet {
    if !has_group(parts) {
        return SlotSet::new();
    }
    let mut slots = parts.in_cluster().slots_of_siblings();
    slots.unite(parts.in_cluster().kept_slots());
    slots
}

/// What the cluster has to know about the data.
pub(crate) fn data_state(parts: &Parts) -> DataState {
    match parts.is(condition::LOADING) {
        true => DataState::Loading,
        false if leads(parts) => DataState::Current,
        false => DataState::Unconfirmed,
    }
}

/// Whether there is work that can be done at once. (For all other work the cluster's timer is enough.)
pub(crate) fn can_continue(parts: &Parts) -> bool {
    let moves = &parts.moves;
    let is_due = moves.orders.can_continue();
    (is_due || !moves.jobs.is_empty())
        && !parts.is_data_frozen()
        && (is_due || moves.exports().any(|export| export.can_continue(parts)))
}

/// Starts a migration that has its name. `caller` is answered at its end, and cancels it by leaving.
pub(crate) fn start(parts: &mut Parts, now: Now, order: Order, caller: Option<Caller>) {
    (parts.moves.reports).add(Report::new(order.clone(), now, caller));
    begin(parts, order);
}

fn begin(parts: &mut Parts, order: Order) {
    let text = format!(
        "Migration {} begins: slots {} from {} to {}",
        order.id,
        order.slots.text(),
        order.source,
        order.target
    );
    parts.log(LogLevel::Notice, text);
    let work = Work::Waiting;
    parts.moves.jobs.push(Job { order, work });
}

/// Cancels a migration, unless its slots are changing hands already; whether it was cancelled.
pub(crate) fn cancel(parts: &mut Parts, now: Now, id: NodeId) -> bool {
    if parts.moves.orders.has_waiting(id) {
        reports::finish(parts, now, id, Err(reports::CANCELLED.into()));
        return true;
    }
    let can_stop = |job: &Job| match &job.work {
        Work::Export(export) => !export.is_handing_over(),
        _ => true,
    };
    let moves = &mut parts.moves;
    let has_job = (moves.jobs.iter()).any(|job| job.order.id == id && can_stop(job));
    let has_import = moves.imports.iter().any(|import| import.id == id);
    let taken = parts.in_cluster().ledger().get(id);
    let taken = taken.is_some_and(|record| record.stage == ledger::Stage::Taken);
    let report = parts.moves.reports.running(id);
    let report = report.filter(|report| (has_job || has_import) && !taken && !report.is_cancelled);
    report.map(|report| report.is_cancelled = true).is_some()
}

/// Takes the ledger that our files have.
pub(crate) fn load_ledger(parts: &mut Parts, text: &[u8]) {
    if let Some(cluster) = &mut parts.cluster
        && !cluster.ledger_mut().load(text)
    {
        let text = "The data has an invalid list of the slots that are changing hands";
        parts.log(LogLevel::Warning, text);
    }
}

/// Takes the ledger that another node has sent. One that has been elected may still get the last data of its shard.
pub(crate) fn receive_ledger(parts: &mut Parts, now: Now, text: &[u8]) {
    load_ledger(parts, text);
    if let Some(cluster) = parts
        .cluster
        .as_mut()
        .filter(|cluster| !cluster.is_replica())
    {
        cluster.inherit_open_slots(now);
    }
}

/// Whether the journal up to an offset survives this node: it is on the disk if there is an append-only file, and
/// acknowledged as `min-replicas-to-ack` demands. With `by_all`, every replica that is online has it, too.
fn is_safe(parts: &mut Parts, offset: u64, by_all: bool) -> bool {
    let has_group = has_group(parts);
    let (persistence, replication) = (&mut parts.persistence, &parts.replication);
    let is_synced = !persistence.settings().append_only
        || persistence.synced_offset().is_some_and(|at| at >= offset);
    if !is_synced {
        persistence.hurry_to(offset);
    }
    let all_have_it = || replication.acked_replicas(offset) >= replication.acked_replicas(0);
    is_synced && replication.allowed_replies() >= offset && (!by_all || has_group || all_have_it())
}

/// Does all that can be done now. `may_copy`: also one step of each copy.
pub(crate) fn advance(parts: &mut Parts, now: Now, may_copy: bool) {
    takeover::advance(parts, now);
    slot_orders::advance(parts, now);
    if parts.is_data_frozen() {
        return;
    }
    let is_period = now.mono_us >= parts.moves.next_period_us;
    if is_period {
        parts.moves.next_period_us = now.mono_us + PERIOD_US / 2;
        reunion::advance(parts, now);
    }
    if is_period || parts.moves.rebalancer.is_busy() {
        rebalance::advance(parts, now);
    }
    if is_period || parts.moves.orders.can_continue() {
        orders::advance(parts, now);
    }
    for mut job in core::mem::take(&mut parts.moves.jobs) {
        match advance_job(parts, now, &mut job, may_copy) {
            Ok(Step::Running) => parts.moves.jobs.push(job),
            ended => end_job(parts, now, job, ended),
        }
    }
    import::advance(parts, now);
    let versions = |parts: &Parts| {
        let cluster = parts.in_cluster();
        Some((cluster.ledger().version(), cluster.version()))
    };
    let waits = parts.moves.watches.values().any(Watch::waits);
    if is_period || waits || versions(parts) != parts.moves.seen {
        records::advance(parts, now);
        records::notice_ended_offers(parts);
        trim::hide(parts);
        parts.moves.seen = versions(parts);
    }
}

fn advance_job(parts: &mut Parts, now: Now, job: &mut Job, may_copy: bool) -> Result<Step, String> {
    let order = &job.order;
    let report = parts.moves.reports.get(order.id);
    let is_unwanted = report.is_none_or(|report| {
        report.is_cancelled
            || report
                .caller
                .is_some_and(|c| !c.is_connected(&parts.sessions.clients))
    });
    match &mut job.work {
        Work::Export(export) => export.advance(parts, now, order, (is_unwanted, may_copy)),
        Work::ByKeys(by_keys) => by_keys.advance(parts, now, order, is_unwanted),
        _ if is_unwanted => Err(reports::CANCELLED.into()),
        Work::Request(call) => match parts.calls.success(*call)? {
            Some(_) => Ok(Step::Done),
            None => working(parts, order.source).map(|_| Step::Running),
        },
        Work::Waiting => {
            job.work = choose_work(parts, now, order)?;
            Ok(Step::Running)
        }
    }
}

/// A primary that has not failed.
fn working(parts: &Parts, id: NodeId) -> Result<&Node, String> {
    match parts.in_cluster().node_named(id) {
        None => Err(format!("node {id} was forgotten")),
        Some(node) if node.failed() || node.suspected() => Err(format!("node {id} has failed")),
        Some(node) if !node.is_primary() => Err(format!("node {id} is a replica now")),
        Some(node) => Ok(node),
    }
}

/// Whether the node from which we have taken some of the slots may still claim them. If it has failed, so does the migration.
fn waits_for_last_source(parts: &Parts, order: &Order) -> Result<bool, String> {
    match parts.in_cluster().contender(&order.slots) {
        Some(node) if node.failed() => Err(format!(
            "node {} has failed, and may still claim some of the slots",
            node.id
        )),
        contender => Ok(contender.is_some()),
    }
}

fn choose_work(parts: &mut Parts, now: Now, order: &Order) -> Result<Work, String> {
    let (source, target) = (working(parts, order.source)?, working(parts, order.target)?);
    if source.says.is_none() || target.says.is_none() {
        return Ok(Work::Waiting);
    }
    let is_whole = [source, target].map(|node| node.has_said(MessageFlags::REPRISE)) == [true; 2];
    // SETSLOT would be refused here, after the target has opened the slots.
    let is_ours = order.source == parts.in_cluster().my_id();
    if !is_whole && is_ours && waits_for_last_source(parts, order)? {
        return Ok(Work::Waiting);
    }
    let (source, target) = (Peer::of(source), Peer::of(target));
    Ok(if !is_whole {
        Work::ByKeys(Box::new(ByKeys::begin(parts, now, order, source, target)))
    } else if is_ours {
        Work::Export(Box::new(Export::begin(parts, now, order, target)))
    } else {
        let (call, slots) = (parts.call(source), order.slots.text());
        let (id, target) = (order.id.as_bytes(), order.target.as_bytes());
        let words: [&[u8]; 6] = [b"CLUSTER", b"PEER", b"PUSH", id, target, slots.as_bytes()];
        parts.calls.send(call, &words);
        Work::Request(call)
    })
}

fn end_job(parts: &mut Parts, now: Now, job: Job, result: Result<Step, String>) {
    let id = job.order.id;
    match job.work {
        Work::Waiting => {}
        Work::Export(export) => export.end(parts, id),
        Work::Request(call) => parts.calls.close(call),
        Work::ByKeys(by_keys) => by_keys.end(parts),
    }
    match result {
        Ok(Step::Running | Step::HandedOver) => {}
        Ok(Step::Done) => reports::finish(parts, now, id, Ok(())),
        Err(why) => reports::finish(parts, now, id, Err(why)),
    }
}

fn note(parts: &mut Parts, now: Now, id: NodeId, progress: Progress) {
    if let Some(report) = parts.moves.reports.running(id) {
        report.note(now, progress);
    }
}
