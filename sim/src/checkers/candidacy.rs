//! C13: without an order, a replica stands for election only with recent data, and after the waits that `docs/reference/cluster.md` states.

use super::{Invariant, Violation};
use crate::time::{MS, Micros, SEC};

/// Every candidate waits for the old primary's lease to end, and a second for each sibling with newer data.
const WAIT_US: Micros = 350 * MS;
const RANK_US: Micros = SEC;

/// Nodes count whole milliseconds, by clocks that may run fast or slow.
const SLACK_US: Micros = 20 * MS;

/// What decides whether one process may stand.
#[derive(Clone, Debug, Default)]
pub(crate) struct Candidacy {
    failure: Option<Failure>,
    /// Since when it has been a replica without a link.
    unlinked_since: Option<Micros>,
}

/// The failure of its primary.
#[derive(Clone, Copy, Debug)]
struct Failure {
    primary: u16,
    /// When it learnt of it, and how many siblings had newer data then.
    since: Micros,
    rank: u64,
}

impl Candidacy {
    /// Notes that the replica's view has changed. `failed`: its primary, if that counts as failed. `rank`: how many siblings
    /// have newer data.
    pub(crate) fn on_view(&mut self, now: Micros, failed: Option<u16>, rank: u64) {
        if self.failure.map(|failure| failure.primary) != failed {
            self.failure = failed.map(|primary| Failure {
                primary,
                since: now,
                rank,
            });
        }
    }

    /// Says whether it is a replica without a link.
    pub(crate) fn set_unlinked(&mut self, now: Micros, is_unlinked: bool) {
        self.unlinked_since = is_unlinked.then(|| self.unlinked_since.unwrap_or(now));
    }

    /// Checks an election that it has begun by itself. `max_age`: for how long it may have been without a link.
    pub(crate) fn judge(
        &self,
        node: u16,
        now: Micros,
        rank: u64,
        max_age: Micros,
    ) -> Option<Violation> {
        let failure = self.failure?;
        let (waited, rank) = (now - failure.since, rank.min(failure.rank));
        let age = self
            .unlinked_since
            .map_or(0, |since| now.saturating_sub(since));
        let text = if waited + SLACK_US < WAIT_US + rank * RANK_US {
            let (ms, primary) = (waited / MS, failure.primary);
            format!(
                "n{node} stands {ms} ms after it has learnt of the failure of n{primary}; {rank} of its siblings have newer data"
            )
        } else if age > max_age + SLACK_US {
            format!("n{node} stands after {} ms without a link", age / MS)
        } else {
            return None;
        };
        Some(Violation::new(Invariant::Candidacy, now, text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether a replica may stand at a time in milliseconds, with this rank.
    fn may_stand(candidacy: &Candidacy, ms: u64, rank: u64) -> bool {
        candidacy.judge(3, ms * MS, rank, 5 * SEC).is_none()
    }

    #[test]
    fn the_wait_counts_from_the_last_failure_and_grows_with_the_rank() {
        let mut candidacy = Candidacy::default();
        candidacy.on_view(SEC, Some(0), 1);
        candidacy.on_view(2 * SEC, Some(0), 1);
        assert!(!may_stand(&candidacy, 2300, 1) && may_stand(&candidacy, 2350, 1));
        assert!(!may_stand(&candidacy, 1300, 0) && may_stand(&candidacy, 1350, 0));
        candidacy.on_view(6 * SEC, None, 0);
        candidacy.on_view(9 * SEC, Some(0), 0);
        assert!(!may_stand(&candidacy, 9100, 0));
    }

    #[test]
    fn the_age_counts_from_the_loss_of_the_link() {
        let mut candidacy = Candidacy::default();
        candidacy.on_view(0, Some(0), 0);
        candidacy.set_unlinked(SEC, true);
        candidacy.set_unlinked(3 * SEC, true);
        assert!(may_stand(&candidacy, 6000, 0) && !may_stand(&candidacy, 6100, 0));
        candidacy.set_unlinked(6 * SEC, false);
        assert!(may_stand(&candidacy, 6100, 0));
    }
}
