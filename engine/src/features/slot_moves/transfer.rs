//! The subcommands of `CLUSTER TRANSFER`, by which a source sends its slots to this node.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use smallvec::SmallVec;

use super::context::Context;
use super::state::move_orders::Order;
use super::state::move_reports::{Progress, Report};
use super::state::{Awaited, Import, Moves, Watch};
use super::trim;
use crate::client::{Pending, Session};
use crate::cluster::ledger::{Record, Stage};
use crate::cluster::node::NodeId;
use crate::cluster::slot_of;
use crate::cluster::slots::SlotSet;
use crate::data::error::{CommandError, Outcome};
use crate::executor::handle::Executor;
use crate::executor::request::{self, Request};
use crate::executor::server_state::Server;
use crate::executor::table::{Handler, flag};
use crate::face::{LogLevel, Now};
use crate::features::peers::state::caller::Caller;
use crate::resp::{Decoded, Limits, Partial, RawReply, decode};

fn refusal(why: &str) -> CommandError {
    CommandError::text(format!("ERR {why}"))
}

/// `BEGIN id source slots`.
pub(crate) fn begin(s: &mut Server<'_>, order: Order) -> Outcome {
    let (cx, source) = (&mut Context::of(s.state), Caller::of(s.session));
    let cluster = &*cx.cluster;
    let owner = cluster.node_named(order.source);
    let is_busy = |import: &Import| import.source == source || import.slots.overlaps(&order.slots);
    if !cx.is_primary() || cluster.is_replaced() || cluster.ledger().drains() {
        return Err(refusal("The target is a replica, or is being drained"));
    }
    if !owner.is_some_and(|owner| order.slots.is_subset(&owner.slots))
        || order.source == order.target
    {
        return Err(refusal(
            "The target does not know the source as the owner of the slots",
        ));
    }
    if order.slots.overlaps(&cx.slots_of_rivals()) {
        return Err(refusal("The source and the target are of one shard"));
    }
    let is_known = |report: &Report| !report.is_running();
    if cx.moves.imports.iter().any(is_busy)
        || order.slots.iter().any(|slot| cluster.is_open(slot))
        || cluster.ledger().get(order.id).is_some()
        || cx.moves.reports.get(order.id).is_some_and(is_known)
    {
        return Err(refusal("The target is importing some of the slots already"));
    }
    let (id, slots) = (order.id, order.slots.clone());
    let text = format!(
        "Importing slots {} from {} (migration {id})",
        slots.text(),
        order.source
    );
    cx.log(LogLevel::Notice, text);
    cx.cluster.ledger_mut().add(Record {
        id,
        stage: Stage::Importing,
        peer: order.source,
        slots: slots.clone(),
    });
    cx.journal_ledger();
    trim(cx, slots.iter());
    cx.moves.reports.add(Report::new(order, s.now, None));
    cx.moves.imports.push(Import {
        id,
        slots,
        source,
        session: Session::trusted(s.now),
        awaits: Some(Awaited::Room),
        heard_us: s.now.mono_us,
        flushes: None,
        error: None,
    });
    s.session.begin_pending(Pending::Cluster);
    Ok(())
}

/// Runs a subcommand on the connection's import. If it fails, so does the import.
fn with_import(
    s: &mut Server<'_>,
    progress: Progress,
    work: impl FnOnce(&mut Server<'_>, &mut Import) -> Result<(), String>,
) -> Outcome {
    let imports = &mut s.state.moves.imports;
    let at = (imports.iter()).position(|import| import.source == Caller::of(s.session));
    let at = at.ok_or_else(|| refusal("The target has given the migration up: see its log"))?;
    let mut import = imports.swap_remove(at);
    import.heard_us = s.now.mono_us;
    let result = (import.check(&Context::of(s.state))).and_then(|()| work(s, &mut import));
    match &result {
        Err(why) => import.error = Some(why.clone()),
        Ok(()) if import.awaits.is_some() => s.session.begin_pending(Pending::Cluster),
        Ok(()) => s.session.out.ok(),
    }
    Context::of(s.state).note(s.now, import.id, progress);
    s.state.moves.imports.push(import);
    result.map_err(|why| refusal(&why))
}

/// `DATA commands`.
pub(crate) fn data(s: &mut Server<'_>, commands: &[u8]) -> Outcome {
    with_import(s, Progress::Copying, |s, import| {
        let executor = &mut Executor::of(s.state);
        if !executor.make_room(s.now) {
            return Err("the target has reached its maxmemory".into());
        }
        // Subscribers hear nothing of keys that are hidden.
        let events = core::mem::take(&mut executor.keyspace_mut().events);
        let result = import.execute_all(executor, s.now, commands);
        executor.keyspace_mut().events = events;
        executor.keyspace_mut().effects.begin();
        result
    })
}

/// `PREPARE`.
pub(crate) fn prepare(s: &mut Server<'_>) -> Outcome {
    with_import(s, Progress::Preparing, |s, import| {
        s.state.replication.request_acks();
        import.awaits = Some(Awaited::Safety(s.state.keyspace.journal.data_end()));
        Ok(())
    })
}

/// `TAKE`.
pub(crate) fn take(s: &mut Server<'_>) -> Outcome {
    with_import(s, Progress::HandingOver, |s, import| {
        let cx = &mut Context::of(s.state);
        if !cx.cluster.is_settled(s.now) {
            return Err("the target reaches no majority of the primaries".into());
        }
        cx.cluster.ledger_mut().set_stage(import.id, Stage::Taken);
        cx.journal_ledger();
        import.awaits = Some(Awaited::Claim);
        Ok(())
    })
}

/// `OUTCOME id slots`: `TAKEN`, `DROPPED`, or `UNDECIDED`. After `DROPPED` the slots can no longer be taken.
pub(crate) fn outcome(s: &mut Server<'_>, id: NodeId, slots: &SlotSet) -> Outcome {
    let cx = &mut Context::of(s.state);
    let cluster = &*cx.cluster;
    let taken: Vec<Record> = cluster.ledger().taken_for(id, slots).cloned().collect();
    let mut ours = cluster.nodes().me().slots.clone();
    if taken.is_empty() {
        // (Those that we have offered may be ours only by an outdated claim.)
        ours.subtract(&cluster.ledger().slots_in(Stage::Offered));
    }
    let answer = if !cx.is_primary() || !cluster.is_settled(s.now) {
        "UNDECIDED"
    } else if !taken.is_empty() {
        let mut passed_on = slots.clone();
        for record in &taken {
            passed_on.subtract(&record.slots);
            (cx.moves.watches.entry(record.id)).and_modify(Watch::on_question);
        }
        cx.moves.look_at_records();
        let is_claimed = slots.overlaps(&ours) || !passed_on.is_empty();
        if is_claimed { "TAKEN" } else { "UNDECIDED" }
    } else if slots.overlaps(&ours) {
        "TAKEN"
    } else {
        let ledger = cx.cluster.ledger_mut();
        // Also if nothing changes: with `min-replicas-to-ack` the reply then waits until it is certain that this node
        // leads its shard.
        ledger.set_stage(id, Stage::Dropped);
        cx.journal_ledger();
        "DROPPED"
    };
    s.session.out.simple(answer);
    Ok(())
}

impl Import {
    fn execute_all(
        &mut self,
        executor: &mut Executor<'_, Moves>,
        now: Now,
        mut rest: &[u8],
    ) -> Result<(), String> {
        self.flushes = Some(executor.keyspace().store.flushes());
        let limits = Limits {
            bulk: u64::from(u32::MAX),
            unauthenticated: false,
        };
        let mut args = Vec::new();
        while !rest.is_empty() {
            let Ok(Decoded::Command { len, canonical }) =
                decode(rest, &mut Partial::default(), &mut args, &limits)
            else {
                return Err("the source has sent something that is no command".into());
            };
            let words: SmallVec<&[u8], 8> = args.drain(..).map(|arg| arg.of(rest)).collect();
            self.execute(executor, now, &words, canonical.then_some(&rest[..len]))?;
            rest = &rest[len..];
        }
        Ok(())
    }

    fn execute(
        &mut self,
        executor: &mut Executor<'_, Moves>,
        now: Now,
        args: &[&[u8]],
        raw: Option<&[u8]>,
    ) -> Result<(), String> {
        let shown = |error: &[u8]| {
            format!(
                "the target cannot execute a command: {}",
                String::from_utf8_lossy(error)
            )
        };
        let found = executor.commands().find_original(args[0]);
        let (number, command) = request::resolve(args, found).map_err(|error| shown(&error.0))?;
        let (mut keys, mut foreign) = (0, 0);
        // (With contradictory arguments it has no keys.)
        let _ = command.each_key(
            args.len(),
            |i| args[i],
            |i, _| {
                keys += 1;
                foreign += usize::from(!self.slots.contains(slot_of(args[i])));
            },
        );
        let is_on_data = matches!(command.handler, Handler::Data(_)) && command.changes_keys();
        if !(is_on_data && keys > 0 && foreign == 0 || command.is(flag::SELECT)) {
            return Err(format!("{} changes no key of the slots", command.name));
        }
        let request = Request {
            args,
            raw,
            command: Some((number, command)),
            first_hash: None,
        };
        executor.execute(&mut self.session, now, (number, command), &request);
        let out = &mut self.session.out;
        let error = out
            .whole()
            .and_then(|reply| RawReply(reply).error())
            .map(shown);
        out.advance(out.pending() as usize);
        error.map_or(Ok(()), Err)
    }
}
