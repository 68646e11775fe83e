//! The journal of a group's member goes back to an earlier offset of its history.
//!
//! Wherever the increment cannot simply follow, the append-only file begins anew, as after a full synchronisation.

use super::super::Persistence;
use super::super::appender::Appender;
use super::super::load::Stop;
use super::super::outbox::Outbox;
use super::steps::{AofStep, Purpose};
use super::{Aof, State};
use alloc::boxed::Box;
use reprise_base::face::{DiskRequest, Now};

impl Persistence {
    /// The journal has dropped the keepalives after this offset.
    pub fn rewind(&mut self, offset: u64) {
        self.backup.rewind(offset, &self.settings, &mut self.outbox);
        let aof = &mut self.aof;
        let may = aof.is_in_group && aof.is_at_rest();
        match may && aof.appender.as_mut().is_some_and(|it| it.rewind(offset)) {
            true => aof.lower_offsets(offset),
            false => aof.rebase(offset, &mut self.outbox),
        }
    }

    /// After a load that has [stopped](Persistence::has_stopped_load): drops what it has left out. The journal goes on at this
    /// offset. Nothing else may be asked of the files while [`Persistence::is_cutting`].
    pub fn cut(&mut self, now: Now, offset: u64) {
        let stop = self.load.as_mut().and_then(|load| load.stop.take());
        match stop.filter(|stop| self.aof.can_cut(stop)) {
            Some(stop) => self.aof.cut(now, offset, stop, &mut self.outbox),
            None => self.aof.rebase(offset, &mut self.outbox),
        }
    }

    /// Whether the cut is not durable yet, and has not failed.
    pub fn is_cutting(&self) -> bool {
        matches!(self.aof.chain, Some((Purpose::Cut(_), _)))
    }
}

impl Aof {
    fn is_at_rest(&self) -> bool {
        self.state == State::On && !self.rewriting() && self.error().is_none()
    }

    fn lower_offsets(&mut self, offset: u64) {
        (self.sealed, self.durable) = (offset, self.durable.min(offset));
        self.snapshot_needs = self.snapshot_needs.min(offset);
        self.flush_to = self.flush_to.map(|to| to.min(offset));
    }

    fn can_cut(&self, stop: &Stop) -> bool {
        let is_current = |it: &Appender| it.path == stop.path && !it.busy();
        let keeps_order = |mut extent: super::Extent| {
            extent.bytes = stop.len;
            self.order.allows(extent)
        };
        self.is_at_rest()
            && self.chain.is_none()
            && self.retry.is_none()
            && self.appender.as_ref().is_some_and(is_current)
            && self.durable_extent().is_some_and(keeps_order)
    }

    /// The new length is durable before anything is appended: a crash must not leave new bytes among old ones.
    fn cut(&mut self, now: Now, offset: u64, Stop { path, len, db }: Stop, outbox: &mut Outbox) {
        let old = self.appender.take().expect("it has the increment");
        let mut next = Appender::new(old.file, old.path, len, offset, Some(db), now);
        (next.follows, next.delayed_syncs) = (old.follows, old.delayed_syncs);
        self.lower_offsets(offset);
        let steps = [
            (AofStep::Truncate, DiskRequest::Truncate { path, len }),
            (AofStep::SyncIncrement, DiskRequest::Sync { file: old.file }),
        ];
        self.start_chain(Purpose::Cut(Box::new(next)), steps, outbox);
    }
}
