//! When temporary indexes have been idle for too long.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;

use super::{Catalog, Entry, Name};

/// A write knows only the time of the last background step, which is so old at most.
const CLOCK_LAG_MS: u64 = 100;

/// In a cluster, the keeper of the definitions hears of the writes of other shards within this time.
const REPORTED_MS: u64 = 2500;

/// Times are monotonic milliseconds.
#[derive(Default)]
pub(super) struct Expiry {
    /// The time of the last background step.
    pub now_ms: u64,
    /// Until then this server was a replica, which does not hear of its primary's queries.
    passive_until_ms: u64,
    /// Each temporary index, by the time at which it is looked at next.
    checks: BTreeSet<(u64, Name)>,
    /// The first of them has expired.
    is_due: bool,
}

impl Expiry {
    pub(crate) fn add(&mut self, entry: &Entry) {
        if entry.definition().temporary_s.is_some() {
            self.checks.insert((entry.check_ms, Rc::clone(&entry.name)));
            self.is_due = false;
        }
    }

    pub(crate) fn remove(&mut self, entry: &Entry) {
        self.is_due &= !(self.checks).remove(&(entry.check_ms, Rc::clone(&entry.name)));
    }

    pub(crate) fn advance(
        &mut self,
        entries: &mut BTreeMap<Name, Entry>,
        now_ms: u64,
        expires: bool,
        is_in_cluster: bool,
    ) {
        (self.now_ms, self.is_due) = (now_ms, false);
        if !expires {
            self.passive_until_ms = now_ms;
            return;
        }
        let grace_ms = if is_in_cluster {
            REPORTED_MS
        } else {
            CLOCK_LAG_MS
        };
        while let Some((_, name)) = self.checks.first().filter(|it| it.0 <= now_ms) {
            let entry = entries.get_mut(name).expect("it was not removed");
            if entry.check_ms == 0 {
                entry.used_ms.set(now_ms);
            }
            let idle_ms = (entry.definition().temporary_s.unwrap_or(0)).saturating_mul(1000);
            let since_ms = entry.used_ms.get().max(self.passive_until_ms);
            let end_ms = since_ms.saturating_add(idle_ms).saturating_add(grace_ms);
            if end_ms <= now_ms {
                self.is_due = true;
                return;
            }
            self.checks.pop_first();
            entry.check_ms = end_ms;
            self.checks.insert((end_ms, Rc::clone(&entry.name)));
        }
    }
}

impl Catalog {
    /// A temporary index that had expired at the last background step, and has not been used since.
    pub(crate) fn expired(&self) -> Option<&Name> {
        let (_, name) = self.expiry.checks.first().filter(|_| self.expiry.is_due)?;
        (self.named(name)?.used_ms.get() < self.expiry.now_ms).then_some(name)
    }

    /// The temporary indexes to which this node has written of late.
    pub(crate) fn lately_written(&self, now_ms: u64) -> impl Iterator<Item = &Name> {
        let names = self.expiry.checks.iter().map(|(_, name)| name);
        names.filter(move |name| {
            let written_ms = self.named(name).and_then(|entry| entry.written_ms);
            written_ms.is_some_and(|at| now_ms < at + REPORTED_MS)
        })
    }
}
