//! C7: an elected replica's data continues the history of the slots that it takes.
//!
//! A failover may lose the last writes. It must not replace a shard's data with nothing, or with another shard's.

use super::{Invariant, Violation};
use crate::probe::Standing;
use crate::time::Micros;
use std::collections::{BTreeMap, BTreeSet};

/// Remembers which slots each history of data was written for.
#[derive(Debug, Default)]
pub(crate) struct Descent {
    /// For each replication id: the ranges of slots that a primary has owned under it.
    owned: BTreeMap<[u8; 40], BTreeSet<(u16, u16)>>,
}

impl Descent {
    /// Records the ranges of slots that a node owns.
    pub(crate) fn observe(&mut self, standing: &Standing, slots: &[(u16, u16)]) {
        if standing.primary {
            self.owned.entry(standing.replid).or_default().extend(slots);
        }
    }

    /// Checks a replica that has been elected to own these slots. It gets none if they have just left its shard.
    pub(crate) fn judge(
        &self,
        node: u16,
        at: Micros,
        standing: &Standing,
        slots: &[(u16, u16)],
    ) -> Option<Violation> {
        let ids = [standing.replid]
            .into_iter()
            .chain(standing.previous.map(|(id, _)| id));
        let owned: BTreeSet<_> = ids.filter_map(|id| self.owned.get(&id)).flatten().collect();
        let is_taken = |(from, to): &&(u16, u16)| {
            slots
                .iter()
                .any(|(first, last)| from <= last && first <= to)
        };
        (!slots.is_empty() && !owned.iter().any(is_taken)).then(|| {
            let origin = match owned.is_empty() {
                true => "which no owner of slots ever had".into(),
                false => format!("which is that of the slots {owned:?}"),
            };
            let text = format!(
                "n{node} is elected for the slots {slots:?} with the data at offset {} of {}, {origin}",
                standing.offset,
                standing.replid.escape_ascii()
            );
            Violation::new(Invariant::Descent, at, text)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn standing(primary: bool, id: u8) -> Standing {
        Standing {
            primary,
            replid: [id; 40],
            ..Standing::default()
        }
    }

    #[test]
    fn foreign_and_empty_replicas_are_found() {
        let mut descent = Descent::default();
        descent.observe(&standing(true, b'a'), &[(0, 9)]);
        descent.observe(&standing(true, b'b'), &[(10, 19)]);
        // A replica's claim says nothing about its data.
        descent.observe(&standing(false, b'c'), &[(0, 9)]);
        let may_take = |replica: Standing| descent.judge(3, 0, &replica, &[(0, 9)]).is_none();
        assert!(may_take(standing(false, b'a')));
        assert!(!may_take(standing(false, b'b')));
        assert!(!may_take(standing(false, b'c')));
        assert!(descent.judge(3, 0, &standing(false, b'a'), &[]).is_none());
        assert!(may_take(Standing {
            previous: Some(([b'a'; 40], 7)),
            ..standing(false, b'd')
        }));
    }
}
