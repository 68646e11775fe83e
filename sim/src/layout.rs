//! The shards with which a cluster begins, and its `nodes.conf`.

use crate::node::{self, BUS_PORT, PORT};
use crate::scenario::name;
use serde::{Deserialize, Serialize};

/// The first nodes are primaries with equal shares of the slots; the others are replicas.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Layout {
    /// The number of primaries.
    pub primaries: u16,
    /// The primary of each replica.
    pub replicas_of: Vec<u16>,
}

impl Layout {
    /// The number of nodes.
    pub fn nodes(&self) -> u16 {
        self.primaries + self.replicas_of.len() as u16
    }

    /// The initial `nodes.conf` of a node. Only the word `myself` differs between nodes.
    pub(crate) fn nodes_conf(&self, node: u16) -> String {
        let mut text = String::new();
        for other in 0..self.nodes() {
            let (role, epoch, slots) = match self.primary_of(other) {
                None => {
                    let (first, last) = self.slots_of(other);
                    ("master -".into(), other + 1, format!(" {first}-{last}"))
                }
                Some(primary) => (
                    format!("slave {}", name(primary)),
                    primary + 1,
                    String::new(),
                ),
            };
            let myself = if other == node { "myself," } else { "" };
            let (name, ip) = (name(other), node::ip(other));
            text += &format!(
                "{name} {ip}:{PORT}@{BUS_PORT} {myself}{role} 0 0 {epoch} connected{slots}\n"
            );
        }
        text + &format!("vars currentEpoch {} lastVoteEpoch 0\n", self.primaries)
    }

    /// The primary of a node, if that is a replica.
    pub(crate) fn primary_of(&self, node: u16) -> Option<u16> {
        let replica = node.checked_sub(self.primaries)?;
        Some(self.replicas_of[usize::from(replica)])
    }

    /// The first and the last slot of a primary.
    pub(crate) fn slots_of(&self, primary: u16) -> (u32, u32) {
        (self.first_slot(primary), self.first_slot(primary + 1) - 1)
    }

    fn first_slot(&self, primary: u16) -> u32 {
        let primaries = u32::from(self.primaries);
        (u32::from(primary) * 16384 + primaries / 2) / primaries
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_are_divided_as_redis_cli_divides_them() {
        let layout = Layout {
            primaries: 3,
            replicas_of: vec![2],
        };
        let text = layout.nodes_conf(3);
        let ends = [
            "1 connected 0-5460",
            "2 connected 5461-10922",
            "3 connected 10923-16383",
            "3 connected",
        ];
        assert!(
            text.lines()
                .zip(ends)
                .all(|(line, end)| line.ends_with(end)),
            "{text}"
        );
        assert!(
            text.contains(&format!("myself,slave {}", name(2))),
            "{text}"
        );
    }
}
