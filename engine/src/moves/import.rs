//! The target's side of a migration: the subcommands of `CLUSTER TRANSFER`.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use smallvec::SmallVec;

use super::export::changes_keys;
use super::reports::{self, CANCELLED};
use super::{OK, is_primary, is_safe, note, slots_of_rivals, trim};
use crate::client::{Blocked, Session};
use crate::cluster::ledger::{Record, Stage};
use crate::cluster::node::NodeId;
use crate::cluster::slot_of;
use crate::cluster::slots::SlotSet;
use crate::data::error::{CommandError, Outcome};
use crate::exec::execute;
use crate::exec::parts::{Parts, Server};
use crate::exec::request::Request;
use crate::exec::slot_ledger::journal_ledger;
use crate::exec::table::Handler;
use crate::exec::{evict, request};
use crate::face::{LogLevel, Now};
use crate::resp::{Decoded, Limits, Partial, RawReply, decode};
use crate::state::caller::Caller;
use crate::state::move_orders::Order;
use crate::state::move_reports::{Progress, Report};
use crate::state::moves::{Awaited, Import, Watch};

fn refusal(why: &str) -> CommandError {
    CommandError::text(format!("ERR {why}"))
}

/// `BEGIN id source slots`.
pub(crate) fn begin(s: &mut Server<'_>, order: Order) -> Outcome {
    let (parts, source) = (&mut *s.parts, Caller::of(s.session));
    let cluster = parts.in_cluster();
    let owner = cluster.node_named(order.source);
    let is_busy = |import: &Import| import.source == source || import.slots.overlaps(&order.slots);
    if !is_primary(parts) || cluster.is_replaced() || cluster.ledger().drains() {
        return Err(refusal("The target is a replica, or is being drained"));
    }
    if !owner.is_some_and(|owner| order.slots.is_subset(&owner.slots))
        || order.source == order.target
    {
        return Err(refusal(
            "The target does not know the source as the owner of the slots",
        ));
    }
    if order.slots.overlaps(&slots_of_rivals(parts)) {
        return Err(refusal("The source and the target are of one shard"));
    }
    let is_known = |report: &Report| !report.is_running();
    if parts.moves.imports.iter().any(is_busy)
        || order.slots.iter().any(|slot| cluster.is_open(slot))
        || cluster.ledger().get(order.id).is_some()
        || parts.moves.reports.get(order.id).is_some_and(is_known)
    {
        return Err(refusal("The target is importing some of the slots already"));
    }
    let (id, slots) = (order.id, order.slots.clone());
    let text = format!(
        "Importing slots {} from {} (migration {id})",
        slots.text(),
        order.source
    );
    parts.log(LogLevel::Notice, text);
    parts.in_cluster_mut().ledger_mut().add(Record {
        id,
        stage: Stage::Importing,
        peer: order.source,
        slots: slots.clone(),
    });
    journal_ledger(parts);
    trim(parts, slots.iter());
    parts.moves.reports.add(Report::new(order, s.now, None));
    parts.moves.imports.push(Import {
        id,
        slots,
        source,
        session: Session::trusted(s.now),
        awaits: Some(Awaited::Room),
        heard_us: s.now.mono_us,
        flushes: None,
        error: None,
    });
    s.session.blocked = Some(Box::new(Blocked::Cluster));
    Ok(())
}

/// Runs a subcommand on the connection's import. If it fails, so does the import.
fn with_import(
    s: &mut Server<'_>,
    progress: Progress,
    work: impl FnOnce(&mut Parts, &mut Import, Now) -> Result<(), String>,
) -> Outcome {
    let imports = &mut s.parts.moves.imports;
    let at = (imports.iter()).position(|import| import.source == Caller::of(s.session));
    let at = at.ok_or_else(|| refusal("The target has given the migration up: see its log"))?;
    let mut import = imports.swap_remove(at);
    import.heard_us = s.now.mono_us;
    let result = (import.check(s.parts)).and_then(|()| work(s.parts, &mut import, s.now));
    match &result {
        Err(why) => import.error = Some(why.clone()),
        Ok(()) if import.awaits.is_some() => s.session.blocked = Some(Box::new(Blocked::Cluster)),
        Ok(()) => s.session.out.ok(),
    }
    note(s.parts, s.now, import.id, progress);
    s.parts.moves.imports.push(import);
    result.map_err(|why| refusal(&why))
}

/// `DATA commands`.
pub(crate) fn data(s: &mut Server<'_>, commands: &[u8]) -> Outcome {
    with_import(s, Progress::Copying, |parts, import, now| {
        if !evict::make_room(parts, now) {
            return Err("the target has reached its maxmemory".into());
        }
        // Subscribers hear nothing of keys that are hidden.
        let events = core::mem::take(&mut parts.keyspace.events);
        let result = import.execute_all(parts, now, commands);
        parts.keyspace.events = events;
        parts.keyspace.effects.begin();
        result
    })
}

/// `PREPARE`.
pub(crate) fn prepare(s: &mut Server<'_>) -> Outcome {
    with_import(s, Progress::Preparing, |parts, import, _| {
        parts.replication.request_acks();
        import.awaits = Some(Awaited::Safety(parts.keyspace.journal.data_end()));
        Ok(())
    })
}

/// `TAKE`.
pub(crate) fn take(s: &mut Server<'_>) -> Outcome {
    with_import(s, Progress::HandingOver, |parts, import, now| {
        let cluster = parts.in_cluster_mut();
        if !cluster.is_settled(now) {
            return Err("the target reaches no majority of the primaries".into());
        }
        cluster.ledger_mut().set_stage(import.id, Stage::Taken);
        journal_ledger(parts);
        import.awaits = Some(Awaited::Claim);
        Ok(())
    })
}

/// `OUTCOME id slots`: `TAKEN`, `DROPPED`, or `UNDECIDED`. After `DROPPED` the slots can no longer be taken.
pub(crate) fn outcome(s: &mut Server<'_>, id: NodeId, slots: &SlotSet) -> Outcome {
    let parts = &mut *s.parts;
    let cluster = parts.in_cluster();
    let taken: Vec<Record> = cluster.ledger().taken_for(id, slots).cloned().collect();
    let mut ours = cluster.nodes().me().slots.clone();
    if taken.is_empty() {
        // (Those that we have offered may be ours only by an outdated claim.)
        ours.subtract(&cluster.ledger().slots_in(Stage::Offered));
    }
    let answer = if !is_primary(parts) || !cluster.is_settled(s.now) {
        "UNDECIDED"
    } else if !taken.is_empty() {
        let mut passed_on = slots.clone();
        for record in &taken {
            passed_on.subtract(&record.slots);
            (parts.moves.watches.entry(record.id)).and_modify(Watch::on_question);
        }
        parts.moves.look_at_records();
        let is_claimed = slots.overlaps(&ours) || !passed_on.is_empty();
        if is_claimed { "TAKEN" } else { "UNDECIDED" }
    } else if slots.overlaps(&ours) {
        "TAKEN"
    } else {
        let ledger = parts.in_cluster_mut().ledger_mut();
        // Also if nothing changes: with `min-replicas-to-ack` the reply then waits until it is certain that this node
        // leads its shard.
        ledger.set_stage(id, Stage::Dropped);
        journal_ledger(parts);
        "DROPPED"
    };
    s.session.out.simple(answer);
    Ok(())
}

impl Import {
    /// Checks that the keys so far are all there.
    fn check(&self, parts: &Parts) -> Result<(), String> {
        let record = parts.in_cluster().ledger().get(self.id);
        let is_whole =
            |r: &Record| r.stage == Stage::Importing && r.slots.len() == self.slots.len();
        let is_cancelled = |report: &Report| report.is_cancelled || !report.is_running();
        let flushes = parts.keyspace.store.flushes();
        Err(match &self.error {
            Some(why) => why,
            None if parts.moves.reports.get(self.id).is_none_or(is_cancelled) => CANCELLED,
            None if !is_primary(parts) => "the target has become a replica",
            None if !record.is_some_and(is_whole) => "the source or an operator has ended it",
            None if self.flushes.is_some_and(|n| n != flushes) => {
                "the target's data was flushed or reloaded"
            }
            None => return Ok(()),
        }
        .into())
    }

    fn execute_all(&mut self, parts: &mut Parts, now: Now, mut rest: &[u8]) -> Result<(), String> {
        self.flushes = Some(parts.keyspace.store.flushes());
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
            let words: SmallVec<[&[u8]; 8]> = args.drain(..).map(|arg| arg.of(rest)).collect();
            self.execute(parts, now, &words, canonical.then_some(&rest[..len]))?;
            rest = &rest[len..];
        }
        Ok(())
    }

    fn execute(
        &mut self,
        parts: &mut Parts,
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
        let found = parts.index.find_original(args[0]);
        let (number, command) =
            request::resolve(parts, args, found).map_err(|error| shown(&error.0))?;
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
        let is_on_data = matches!(command.handler, Handler::Data(_))
            && changes_keys(command.name, command.flags);
        if !(is_on_data && keys > 0 && foreign == 0 || command.name == "select") {
            return Err(format!("{} changes no key of the slots", command.name));
        }
        let request = Request {
            args,
            raw,
            command: Some((number, command)),
            first_hash: None,
        };
        execute::execute(parts, &mut self.session, now, number, command, &request);
        let out = &mut self.session.out;
        let error = out
            .whole()
            .and_then(|reply| RawReply(reply).error())
            .map(shown);
        out.advance(out.pending() as usize);
        error.map_or(Ok(()), Err)
    }

    /// Answers the source if what it waits for has happened. True if the import has succeeded.
    fn advance(&mut self, parts: &mut Parts, now: Now) -> Result<bool, String> {
        if self.awaits == Some(Awaited::Claim) {
            let cluster = parts.in_cluster();
            let stage = cluster.ledger().get(self.id).map(|record| record.stage);
            return match stage == Some(Stage::Taken) && is_primary(parts) {
                true => Ok(self.slots.overlaps(&cluster.nodes().me().slots)),
                false => Err("the target was replaced before it could claim the slots".into()),
            };
        }
        self.check(parts)?;
        let is_over = match self.awaits {
            _ if !self.source.is_connected(&parts.sessions.clients) => {
                return Err("the source has left".into());
            }
            Some(Awaited::Room) => !self.slots.overlaps(&parts.moves.trimming),
            Some(Awaited::Safety(offset)) => is_safe(parts, offset, true),
            _ if now.mono_us - self.heard_us > parts.patience_us() => {
                return Err("the source is silent".into());
            }
            _ => false,
        };
        if is_over {
            (self.awaits, self.heard_us) = (None, now.mono_us);
            self.source.answer(parts, OK);
        }
        Ok(false)
    }
}

/// Answers sources, and ends imports that are over.
pub(super) fn advance(parts: &mut Parts, now: Now) {
    for mut import in core::mem::take(&mut parts.moves.imports) {
        let result = match import.advance(parts, now) {
            Ok(false) => {
                parts.moves.imports.push(import);
                continue;
            }
            Ok(true) => Ok(()),
            Err(why) => {
                // (Its record is dropped, too. But an operator may have taken slots out of that.)
                if is_primary(parts) && import.awaits != Some(Awaited::Claim) {
                    trim(parts, import.slots.iter());
                }
                Err(why)
            }
        };
        (import.source).answer(
            parts,
            result.as_ref().map_or_else(|why| Err(&why[..]), |()| OK),
        );
        reports::finish(parts, now, import.id, result);
    }
}
