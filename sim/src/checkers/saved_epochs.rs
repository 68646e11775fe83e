//! C3 and C4 without a crash: a node acts on an epoch only when its `nodes.conf` would have it after a power failure.
//!
//! A crash right between the act and the sync is too rare to wait for.

use super::{Invariant, Violation};
use crate::bus::{Packet, REQUEST, VOTE};
use crate::time::Micros;
use std::collections::BTreeMap;

/// Compares what nodes do with their platters.
#[derive(Debug, Default)]
pub(crate) struct SavedEpochs {
    /// For each node: the highest epochs that were seen on its platter. A packet may leave long after it was made.
    saved: BTreeMap<u16, Epochs>,
    /// For each replica that has won its primary's slots: the lowest epoch in which it may have saved that.
    victories: BTreeMap<u16, u64>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Epochs {
    current: u64,
    vote: u64,
    /// The node's own config epoch as a primary.
    config: u64,
}

impl SavedEpochs {
    /// Checks a packet that a node sends. `is_primary`: it is one now. `file` gives the `nodes.conf` on its platter.
    pub(crate) fn on_packet(
        &mut self,
        node: u16,
        at: Micros,
        packet: &Packet,
        is_primary: bool,
        file: impl FnOnce() -> Vec<u8>,
    ) -> Option<Violation> {
        let only_if = |is_bound: bool, epoch: u64| if is_bound { epoch } else { 0 };
        let is = |kind| packet.kind == kind && !packet.is_trial;
        // The file that a deposed primary goes by may already have been replaced, by one with only the current epoch.
        // It may even have become a primary again, in a later epoch that it does not name yet.
        let has_won_since =
            (self.victories.get(&node)).is_some_and(|won| *won > packet.config_epoch);
        let is_primary = is_primary && !has_won_since;
        let is_deposed = packet.from_primary && !is_primary;
        let needed = Epochs {
            current: only_if(is(REQUEST), packet.current_epoch)
                .max(only_if(is_deposed, packet.config_epoch)),
            vote: only_if(is(VOTE), packet.current_epoch),
            config: only_if(packet.from_primary && is_primary, packet.config_epoch),
        };
        self.demand(node, at, needed, file)
    }

    /// A node has started with this `nodes.conf`, and has warned that it cannot sync it.
    pub(crate) fn on_unsynced_start(&mut self, node: u16, file: &[u8]) {
        self.saved
            .entry(node)
            .or_default()
            .raise(&String::from_utf8_lossy(file));
    }

    /// A replica has become a primary in its own view, in this epoch or a later one.
    pub(crate) fn on_victory(&mut self, node: u16, epoch: u64) {
        self.victories.insert(node, epoch);
    }

    /// Checks a replica that has begun to accept writes.
    pub(crate) fn on_promotion(
        &mut self,
        node: u16,
        at: Micros,
        file: impl FnOnce() -> Vec<u8>,
    ) -> Option<Violation> {
        let needed = Epochs {
            config: self.victories.remove(&node)?,
            ..Epochs::default()
        };
        self.demand(node, at, needed, file)
    }

    fn demand(
        &mut self,
        node: u16,
        at: Micros,
        needed: Epochs,
        file: impl FnOnce() -> Vec<u8>,
    ) -> Option<Violation> {
        let saved = self.saved.entry(node).or_default();
        saved.lacks(needed)?;
        saved.raise(&String::from_utf8_lossy(&file()));
        let (invariant, act, epoch) = saved.lacks(needed)?;
        let text =
            format!("n{node} {act} epoch {epoch}, which a power failure would make it forget");
        Some(Violation::new(invariant, at, text))
    }
}

impl Epochs {
    fn lacks(self, needed: Epochs) -> Option<(Invariant, &'static str, u64)> {
        if needed.vote > self.vote {
            Some((Invariant::OneVote, "votes in", needed.vote))
        } else if needed.current > self.current {
            Some((Invariant::DurableEpochs, "stands in", needed.current))
        } else if needed.config > self.config {
            Some((Invariant::DurableEpochs, "is a primary in", needed.config))
        } else {
            None
        }
    }

    /// Takes the epochs of a `nodes.conf` where they are higher.
    fn raise(&mut self, file: &str) {
        let raise = |epoch: &mut u64, word: &str| *epoch = word.parse().unwrap_or(0).max(*epoch);
        for line in file.lines() {
            match Vec::from_iter(line.split(' '))[..] {
                ["vars", "currentEpoch", current, "lastVoteEpoch", vote, ..] => {
                    raise(&mut self.current, current);
                    raise(&mut self.vote, vote);
                }
                [_, _, flags, _, _, _, config, ..] if flags.starts_with("myself,master") => {
                    raise(&mut self.config, config);
                }
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bus::PONG;

    fn file(role: &str) -> Vec<u8> {
        let other = "b 10.0.0.2:6379@16379 master - 0 0 9 connected";
        let own = format!("a 10.0.0.1:6379@16379 myself,{role} - 0 0 3 connected");
        format!("{other}\n{own}\nvars currentEpoch 7 lastVoteEpoch 5\n").into_bytes()
    }

    #[test]
    fn a_primary_that_was_a_replica_meanwhile_may_name_its_earlier_epoch() {
        let send = |victory, config_epoch| {
            let mut saved = SavedEpochs::default();
            saved.on_victory(0, victory);
            let packet = Packet {
                config_epoch,
                from_primary: true,
                ..Packet::default()
            };
            let violation = saved.on_packet(0, 1, &packet, true, || file("slave"));
            violation.map(|violation| violation.invariant)
        };
        assert_eq!(send(8, 7), None);
        assert_eq!(send(7, 7), Some(Invariant::DurableEpochs));
        assert_eq!(send(9, 8), Some(Invariant::DurableEpochs));
    }

    #[test]
    fn packets_may_name_only_the_saved_epochs() {
        let send = |kind, current_epoch, config_epoch, is_trial| {
            let packet = Packet {
                kind,
                current_epoch,
                config_epoch,
                from_primary: kind != REQUEST,
                is_trial,
                ..Packet::default()
            };
            let found = SavedEpochs::default().on_packet(0, 0, &packet, true, || file("master"));
            found.map(|violation| violation.invariant)
        };
        assert_eq!(send(VOTE, 5, 3, false), None);
        assert_eq!(send(VOTE, 6, 3, false), Some(Invariant::OneVote));
        assert_eq!(send(VOTE, 6, 3, true), None);
        assert_eq!(send(REQUEST, 7, 9, false), None);
        assert_eq!(send(REQUEST, 8, 9, false), Some(Invariant::DurableEpochs));
        assert_eq!(send(PONG, 8, 3, false), None);
        assert_eq!(send(PONG, 8, 4, false), Some(Invariant::DurableEpochs));
    }

    #[test]
    fn a_deposed_primary_needs_only_the_current_epoch() {
        let holds = |config_epoch, is_primary| {
            let packet = Packet {
                config_epoch,
                from_primary: true,
                ..Packet::default()
            };
            let found =
                SavedEpochs::default().on_packet(0, 0, &packet, is_primary, || file("slave"));
            found.is_none()
        };
        assert!(holds(7, false) && !holds(8, false) && !holds(7, true));
    }

    #[test]
    fn a_promotion_must_have_been_saved_once() {
        let mut saved = SavedEpochs::default();
        let mut holds = |node, role| {
            saved.on_victory(node, 3);
            saved.on_promotion(node, 0, || file(role)).is_none()
        };
        assert!(!holds(0, "slave"));
        assert!(holds(0, "master"));
        assert!(holds(0, "slave"));
        assert!(!holds(1, "slave"));
    }
}
