//! The migrations that were ordered here: which way each takes, and its end.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;

use super::context::{Context, JobOutcome};
use super::reports;
use super::state::move_orders::Order;
use super::state::move_reports::Report;
use super::state::{ByKeys, Export, Job, Work};
use crate::cluster::bus::MessageFlags;
use crate::cluster::ledger;
use crate::cluster::node::NodeId;
use crate::face::{LogLevel, Now};
use crate::features::peers::state::caller::Caller;
use crate::features::peers::state::calls::Peer;

/// Starts a migration that has its name. `caller` is answered at its end, and cancels it by leaving.
pub(crate) fn start(cx: &mut Context<'_>, now: Now, order: Order, caller: Option<Caller>) {
    (cx.moves.reports).add(Report::new(order.clone(), now, caller));
    begin(cx, order);
}

pub(super) fn begin(cx: &mut Context<'_>, order: Order) {
    let text = format!(
        "Migration {} begins: slots {} from {} to {}",
        order.id,
        order.slots.text(),
        order.source,
        order.target
    );
    cx.log(LogLevel::Notice, text);
    let work = Work::Waiting;
    cx.moves.jobs.push(Job { order, work });
}

/// Cancels a migration, unless its slots are changing hands already; whether it was cancelled.
pub(crate) fn cancel(cx: &mut Context<'_>, now: Now, id: NodeId) -> bool {
    if cx.moves.orders.has_waiting(id) {
        reports::finish(cx, now, id, Err(reports::CANCELLED.into()));
        return true;
    }
    let can_stop = |job: &Job| match &job.work {
        Work::Export(export) => !export.is_handing_over(),
        _ => true,
    };
    let moves = &mut cx.moves;
    let has_job = (moves.jobs.iter()).any(|job| job.order.id == id && can_stop(job));
    let has_import = moves.imports.iter().any(|import| import.id == id);
    let taken = cx.cluster.ledger().get(id);
    let taken = taken.is_some_and(|record| record.stage == ledger::Stage::Taken);
    let report = cx.moves.reports.running(id);
    let report = report.filter(|report| (has_job || has_import) && !taken && !report.is_cancelled);
    report.map(|report| report.is_cancelled = true).is_some()
}

/// Does what can be done for each. `may_copy`: also one step of each copy.
pub(super) fn advance(cx: &mut Context<'_>, now: Now, may_copy: bool) {
    for mut job in core::mem::take(&mut cx.moves.jobs) {
        match advance_job(cx, now, &mut job, may_copy) {
            Ok(JobOutcome::Running) => cx.moves.jobs.push(job),
            ended => end_job(cx, now, job, ended),
        }
    }
    // The exports have read the journal.
    (cx.keyspace.used_links).reset(cx.moves.exports().next().is_some());
}

fn advance_job(
    cx: &mut Context<'_>,
    now: Now,
    job: &mut Job,
    may_copy: bool,
) -> Result<JobOutcome, String> {
    let order = &job.order;
    let report = cx.moves.reports.get(order.id);
    let is_unwanted = report.is_none_or(|report| {
        report.is_cancelled
            || report
                .caller
                .is_some_and(|c| !c.is_connected(&cx.sessions.clients))
    });
    match &mut job.work {
        Work::Export(export) => export.advance(cx, now, order, (is_unwanted, may_copy)),
        Work::ByKeys(by_keys) => by_keys.advance(cx, now, order, is_unwanted),
        _ if is_unwanted => Err(reports::CANCELLED.into()),
        Work::Request(call) => match cx.calls.success(*call)? {
            Some(_) => Ok(JobOutcome::Done),
            None => cx.working(order.source).map(|_| JobOutcome::Running),
        },
        Work::Waiting => {
            job.work = choose_work(cx, now, order)?;
            Ok(JobOutcome::Running)
        }
    }
}

fn choose_work(cx: &mut Context<'_>, now: Now, order: &Order) -> Result<Work, String> {
    let (source, target) = (cx.working(order.source)?, cx.working(order.target)?);
    if source.says.is_none() || target.says.is_none() {
        return Ok(Work::Waiting);
    }
    let is_whole = [source, target].map(|node| node.has_said(MessageFlags::REPRISE)) == [true; 2];
    // SETSLOT would be refused here, after the target has opened the slots.
    let is_ours = order.source == cx.cluster.my_id();
    if !is_whole && is_ours && cx.waits_for_last_source(order)? {
        return Ok(Work::Waiting);
    }
    let (source, target) = (Peer::of(source), Peer::of(target));
    Ok(if !is_whole {
        Work::ByKeys(Box::new(ByKeys::begin(cx, now, order, source, target)))
    } else if is_ours {
        Work::Export(Box::new(Export::begin(cx, now, order, target)))
    } else {
        let (call, slots) = (cx.call(source), order.slots.text());
        let (id, target) = (order.id.as_bytes(), order.target.as_bytes());
        let words: [&[u8]; 6] = [b"CLUSTER", b"PEER", b"PUSH", id, target, slots.as_bytes()];
        cx.calls.send(call, &words);
        Work::Request(call)
    })
}

fn end_job(cx: &mut Context<'_>, now: Now, job: Job, result: Result<JobOutcome, String>) {
    let id = job.order.id;
    match job.work {
        Work::Waiting => {}
        Work::Export(export) => export.end(cx, id),
        Work::Request(call) => cx.calls.close(call),
        Work::ByKeys(by_keys) => by_keys.end(cx),
    }
    match result {
        Ok(JobOutcome::Running | JobOutcome::HandedOver) => {}
        Ok(JobOutcome::Done) => reports::finish(cx, now, id, Ok(())),
        Err(why) => reports::finish(cx, now, id, Err(why)),
    }
}
