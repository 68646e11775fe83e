//! The target's side of a migration, between the source's [commands](super::transfer).

use alloc::string::String;

use super::context::{Context, OK};
use super::reports::{self, CANCELLED};
use super::state::move_reports::Report;
use super::state::{Awaited, Import};
use super::trim;
use crate::cluster::ledger::{Record, Stage};
use crate::face::Now;

impl Import {
    /// Checks that the keys so far are all there.
    pub(super) fn check(&self, cx: &Context<'_>) -> Result<(), String> {
        let record = cx.cluster.ledger().get(self.id);
        let is_whole =
            |r: &Record| r.stage == Stage::Importing && r.slots.len() == self.slots.len();
        let is_cancelled = |report: &Report| report.is_cancelled || !report.is_running();
        let flushes = cx.keyspace.store.flushes();
        Err(match &self.error {
            Some(why) => why,
            None if cx.moves.reports.get(self.id).is_none_or(is_cancelled) => CANCELLED,
            None if !cx.is_primary() => "the target has become a replica",
            None if !record.is_some_and(is_whole) => "the source or an operator has ended it",
            None if self.flushes.is_some_and(|n| n != flushes) => {
                "the target's data was flushed or reloaded"
            }
            None => return Ok(()),
        }
        .into())
    }

    /// Answers the source if what it waits for has happened. True if the import has succeeded.
    fn advance(&mut self, cx: &mut Context<'_>, now: Now) -> Result<bool, String> {
        if self.awaits == Some(Awaited::Claim) {
            let cluster = &*cx.cluster;
            let stage = cluster.ledger().get(self.id).map(|record| record.stage);
            return match stage == Some(Stage::Taken) && cx.is_primary() {
                true => Ok(self.slots.overlaps(&cluster.nodes().me().slots)),
                false => Err("the target was replaced before it could claim the slots".into()),
            };
        }
        self.check(cx)?;
        let is_over = match self.awaits {
            _ if !self.source.is_connected(&cx.sessions.clients) => {
                return Err("the source has left".into());
            }
            Some(Awaited::Room) => !self.slots.overlaps(&cx.moves.trimming),
            Some(Awaited::Safety(offset)) => cx.is_safe(offset, true),
            _ if now.mono_us - self.heard_us > cx.timeout_us() => {
                return Err("the source is silent".into());
            }
            _ => false,
        };
        if is_over {
            (self.awaits, self.heard_us) = (None, now.mono_us);
            cx.answer(self.source, OK);
        }
        Ok(false)
    }
}

/// Answers sources, and ends imports that are over.
pub(super) fn advance(cx: &mut Context<'_>, now: Now) {
    for mut import in core::mem::take(&mut cx.moves.imports) {
        let result = match import.advance(cx, now) {
            Ok(false) => {
                cx.moves.imports.push(import);
                continue;
            }
            Ok(true) => Ok(()),
            Err(why) => {
                // (Its record is dropped, too. But an operator may have taken slots out of that.)
                if cx.is_primary() && import.awaits != Some(Awaited::Claim) {
                    trim(cx, import.slots.iter());
                }
                Err(why)
            }
        };
        cx.answer(
            import.source,
            result.as_ref().map_or_else(|why| Err(&why[..]), |()| OK),
        );
        reports::finish(cx, now, import.id, result);
    }
}
