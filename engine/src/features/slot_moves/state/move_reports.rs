//! What operators are told about migrations that run, and about the last ones that have ended.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use super::move_orders::Order;
use crate::cluster::SLOTS;
use crate::cluster::node::NodeId;
use crate::cluster::slots::SlotSet;
use crate::face::Now;
use crate::features::peers::state::caller::Caller;

/// How far a migration has got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    Connecting,
    Copying,
    /// Key by key, because one side is no Reprise.
    MovingKeys,
    /// All is copied, and the replicas of both sides catch up.
    Preparing,
    HandingOver,
    Succeeded,
    Failed,
    Cancelled,
}

/// One migration. Times are Unix milliseconds.
#[derive(Clone, Debug)]
pub(crate) struct Report {
    pub order: Order,
    pub progress: Progress,
    /// Why it has failed.
    pub error: String,
    pub created_ms: u64,
    /// When its progress last changed.
    pub changed_ms: u64,
    /// When the other side was last heard.
    pub heard_ms: u64,
    /// For how long commands on its slots had to wait, in microseconds.
    pub paused_us: u64,
    /// Bytes of changes that the source has yet to send.
    pub waiting_bytes: usize,
    /// The migration is to stop.
    pub is_cancelled: bool,
    pub caller: Option<Caller>,
}

impl Report {
    pub(crate) fn new(order: Order, now: Now, caller: Option<Caller>) -> Report {
        Report {
            order,
            progress: Progress::Connecting,
            error: String::new(),
            created_ms: now.unix_ms(),
            changed_ms: now.unix_ms(),
            heard_ms: now.unix_ms(),
            paused_us: 0,
            waiting_bytes: 0,
            is_cancelled: false,
            caller,
        }
    }

    pub(crate) fn is_running(&self) -> bool {
        use Progress::{Cancelled, Failed, Succeeded};
        !matches!(self.progress, Succeeded | Failed | Cancelled)
    }

    /// The other side was heard.
    pub(crate) fn note(&mut self, now: Now, progress: Progress) {
        self.heard_ms = now.unix_ms();
        if core::mem::replace(&mut self.progress, progress) != progress {
            self.changed_ms = now.unix_ms();
        }
    }
}

/// All reports. There may be one for each slot.
#[derive(Debug, Default)]
pub(crate) struct Reports {
    /// By their numbers, which rise.
    all: BTreeMap<u64, Report>,
    numbers: BTreeMap<NodeId, u64>,
    /// The numbers of those that have ended.
    ended: BTreeSet<u64>,
    /// For each slot: how many of the others have it. Empty before the first.
    moving: Vec<u32>,
}

impl Reports {
    /// The newest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Report> {
        self.all.values().rev()
    }

    pub(crate) fn get(&self, id: NodeId) -> Option<&Report> {
        self.all.get(self.numbers.get(&id)?)
    }

    pub(crate) fn running(&mut self, id: NodeId) -> Option<&mut Report> {
        let report = self.all.get_mut(self.numbers.get(&id)?);
        report.filter(|report| report.is_running())
    }

    pub(crate) fn add(&mut self, report: Report) {
        if self.get(report.order.id).is_some() {
            return;
        }
        self.moving.resize(SLOTS.into(), 0);
        (report.order.slots.iter()).for_each(|slot| self.moving[usize::from(slot)] += 1);
        let number = self.all.last_key_value().map_or(0, |(last, _)| last + 1);
        self.numbers.insert(report.order.id, number);
        self.all.insert(number, report);
    }

    /// The first of these slots that a running migration has.
    pub(crate) fn first_moving(&self, slots: &SlotSet) -> Option<u16> {
        let is_moving = |slot: &u16| self.moving.get(usize::from(*slot)) > Some(&0);
        slots.iter().find(is_moving)
    }

    /// A migration has just ended. Of those, only the newest `most` are kept.
    pub(crate) fn on_end(&mut self, id: NodeId, most: u64) {
        let number = self.numbers[&id];
        (self.all[&number].order.slots.iter()).for_each(|slot| self.moving[usize::from(slot)] -= 1);
        self.ended.insert(number);
        while self.ended.len() as u64 > most
            && let Some(oldest) = self.ended.pop_first()
            && let Some(report) = self.all.remove(&oldest)
        {
            self.numbers.remove(&report.order.id);
        }
    }
}
