//! C9: a node that has forgotten another one does not take it back while it is banned, unless an operator introduces it.

use super::{Invariant, Violation};
use crate::time::{MS, Micros};
use std::collections::{BTreeMap, BTreeSet};

/// How long a ban lasts at least, by a clock that runs fast: nodes pass its rest on in whole seconds.
const BAN_US: Micros = 990 * MS;

/// Follows the members that each node knows.
#[derive(Debug, Default)]
pub(crate) struct Bans {
    /// For a node and one that it has forgotten: when it did.
    since: BTreeMap<(u16, u16), Micros>,
    /// The nodes that an operator has introduced. The order may take effect at any later time, and in both directions.
    introduced: BTreeSet<u16>,
    /// The addresses that these orders have named.
    addresses: BTreeSet<u16>,
}

impl Bans {
    /// The node's process ended. Bans are kept only in memory.
    pub(crate) fn gone(&mut self, node: u16) {
        self.since.retain(|(own, _), _| *own != node);
    }

    /// An operator tells some node to meet this one, at this address.
    pub(crate) fn on_meet(&mut self, node: u16, address: u16) {
        self.introduced.insert(node);
        self.addresses.insert(address);
    }

    /// A node gets another address. A late order introduces whoever has the one that it names.
    pub(crate) fn on_new_address(&mut self, node: u16, address: u16) {
        if self.addresses.contains(&address) {
            self.introduced.insert(node);
        }
    }

    /// Checks a change of the members that a node knows.
    pub(crate) fn observe(
        &mut self,
        node: u16,
        at: Micros,
        before: &BTreeSet<u16>,
        after: &BTreeSet<u16>,
    ) -> Option<Violation> {
        self.since
            .extend(before.difference(after).map(|other| ((node, *other), at)));
        after.difference(before).find_map(|&other| {
            let away_us = at - self.since.remove(&(node, other))?;
            let is_introduced = self.introduced.contains(&other) || self.introduced.contains(&node);
            (away_us < BAN_US && !is_introduced).then(|| {
                let text = format!(
                    "n{node} knows n{other} again, {} ms after it forgot it",
                    away_us / MS
                );
                Violation::new(Invariant::StaysForgotten, at, text)
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether it is reported that n0 knows n1 again at this time.
    fn is_reported(at: Micros, meanwhile: fn(&mut Bans)) -> bool {
        let (mut bans, all, rest) = (Bans::default(), [0, 1, 2].into(), [0, 2].into());
        assert_eq!(bans.observe(0, 0, &all, &rest), None);
        meanwhile(&mut bans);
        bans.observe(0, at, &rest, &all).is_some()
    }

    #[test]
    fn a_ban_ends_with_its_time_its_process_or_a_meet() {
        assert!(is_reported(BAN_US - 1, |_| {}));
        assert!(is_reported(MS, |bans| bans.gone(1)));
        assert!(is_reported(MS, |bans| bans.on_meet(2, 2)));
        assert!(!is_reported(BAN_US, |_| {}));
        assert!(!is_reported(MS, |bans| bans.gone(0)));
        assert!(!is_reported(MS, |bans| bans.on_meet(1, 1)));
    }

    #[test]
    fn a_late_meet_introduces_the_next_holder_of_its_address() {
        assert!(!is_reported(MS, |bans| {
            bans.on_meet(2, 2);
            bans.on_new_address(1, 2);
        }));
        assert!(is_reported(MS, |bans| {
            bans.on_meet(2, 2);
            bans.on_new_address(1, 3);
        }));
    }
}
