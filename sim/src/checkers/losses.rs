//! Whether what a group has suffered is within its promise, and which of its members can go on.
//!
//! A member is *lost* if its data is gone, or if it has stopped abruptly without `appendfsync always` and has not caught
//! up since. So is one that has restarted before it got its first data: it cannot tell that it had none.
//! Every majority may be the one that has a write, so the promise holds while none consists of lost members.

use crate::probe::GroupProbe;
use crate::time::Micros;
use std::collections::{BTreeMap, BTreeSet};

/// The losses of data among the members of a group. Members are known by their names.
#[derive(Clone, Debug, Default)]
pub(crate) struct Losses {
    /// The last roster that a leader has settled on, at which position, and all later ones.
    rosters: BTreeSet<Vec<u64>>,
    settled_at: [u64; 4],
    lost: BTreeMap<u64, Loss>,
    /// Whether each member is a witness, and its position.
    positions: BTreeMap<u64, (bool, [u64; 4])>,
    /// From this time on, acknowledged writes may be gone.
    pub excessive_since: Option<Micros>,
}

#[derive(Clone, Copy, Debug)]
struct Loss {
    /// The loss has taken the member's name with it.
    is_total: bool,
    /// The position of the first leader that has served after it.
    healed_at: Option<[u64; 4]>,
}

impl Losses {
    /// A member is like this after its turn.
    pub(crate) fn observe(&mut self, now: Micros, member: &GroupProbe) {
        (self.positions).insert(member.name, (member.is_witness, member.position));
        let doubts_itself = member.group.is_none() && !member.is_intact;
        if doubts_itself && !self.lost.contains_key(&member.name) {
            self.add(now, member.name, false);
        }
        if member.serves {
            for loss in self.lost.values_mut() {
                loss.healed_at.get_or_insert(member.position);
            }
        }
        let is_healed = |loss: &Loss| loss.healed_at.is_some_and(|at| member.position >= at);
        if member.is_intact && self.lost.get(&member.name).is_some_and(is_healed) {
            self.lost.remove(&member.name);
        }
        if member.serves && member.is_settled {
            self.settled_at = member.position;
            self.rosters.retain(|roster| *roster == member.rosters[0]);
        }
        let is_current = member.position >= self.settled_at;
        if is_current && !member.rosters.iter().all(|r| self.rosters.contains(r)) {
            self.rosters.extend(member.rosters.iter().cloned());
            self.judge(now);
        }
    }

    /// A member has lost its latest writes, or with `is_total` all.
    pub(crate) fn add(&mut self, now: Micros, name: u64, is_total: bool) {
        let is_total = is_total || self.is_gone(name);
        let healed_at = None;
        self.lost.insert(
            name,
            Loss {
                is_total,
                healed_at,
            },
        );
        self.judge(now);
    }

    /// Whether nothing acknowledged is lost, and no operator is needed once all servers run.
    pub(crate) fn are_bearable(&self) -> bool {
        self.excessive_since.is_none() && self.can_elect(|name| !self.is_gone(name))
    }

    /// Whether these members make a leader: a majority with its data does, and so do all together.
    ///
    /// A witness may know that a leader has gone on alone. Then it votes for none of the others.
    pub(crate) fn can_elect(&self, is_present: impl Fn(u64) -> bool) -> bool {
        let is_member = |name: &u64| self.rosters.iter().any(|roster| roster.contains(name));
        let with_data = (self.positions.iter())
            .filter(|(name, (is_witness, _))| !is_witness && is_present(**name) && is_member(name));
        let newest = with_data.map(|(_, (_, position))| position).max();
        let is_ahead = |name| (self.positions.get(&name)).is_some_and(|(_, at)| Some(at) > newest);
        let is_there = |name| is_present(name) && !is_ahead(name);
        self.rosters.iter().all(|roster| {
            is_majority(roster, |name| {
                is_there(name) && !self.lost.contains_key(&name)
            }) || roster.iter().all(|name| is_there(*name))
        })
    }

    fn is_gone(&self, name: u64) -> bool {
        self.lost.get(&name).is_some_and(|loss| loss.is_total)
    }

    fn judge(&mut self, now: Micros) {
        let is_lost = |roster: &Vec<u64>| is_majority(roster, |name| self.lost.contains_key(&name));
        if self.rosters.iter().any(is_lost) {
            self.excessive_since.get_or_insert(now);
        }
    }
}

fn is_majority(roster: &[u64], counts: impl Fn(u64) -> bool) -> bool {
    2 * roster.iter().filter(|name| counts(**name)).count() > roster.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(name: u64, index: u64, leads: bool) -> GroupProbe {
        let mut member = GroupProbe::default();
        (member.name, member.position) = (name, [0, 1, 1, index]);
        (member.leads, member.serves, member.is_intact) = (leads, leads, true);
        member.rosters = vec![vec![1, 2, 3]];
        member
    }

    #[test]
    fn a_second_member_of_three_may_be_lost_once_the_first_has_caught_up() {
        let mut losses = Losses::default();
        losses.observe(0, &member(1, 5, true));
        losses.add(1, 2, false);
        assert!(losses.are_bearable() && !losses.can_elect(|name| name != 1));
        let bears_another = |mut losses: Losses| {
            losses.add(9, 3, true);
            losses.are_bearable()
        };
        losses.observe(2, &member(1, 7, true));
        losses.observe(3, &member(2, 6, false));
        assert!(!bears_another(losses.clone()));
        losses.observe(4, &member(2, 7, false));
        assert!(bears_another(losses));
    }
}
