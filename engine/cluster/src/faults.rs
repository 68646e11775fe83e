//! Faults that DEBUG can cause for tests of clusters: closed links and dropped packets.

use super::{Cluster, NodeId};
use reprise_base::{ConnId, LogLevel, Now};

/// The current faults.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Faults {
    /// Packets of this type are dropped.
    dropped_type: Option<u16>,
    /// Also close the link of a dropped packet.
    close_link: bool,
}

/// Which links with a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Both.
    All,
    /// The link that the node opened.
    From,
    /// The link that we opened.
    To,
}

impl Cluster {
    /// Closes links with a node; false if it is unknown, or this node.
    pub fn cut(&mut self, now: Now, id: &NodeId, which: Direction) -> bool {
        let Some(node) = self.nodes.find(id).and_then(|key| self.nodes.get(key)) else {
            return false;
        };
        let ends = [(Direction::To, node.link), (Direction::From, node.inbound)];
        for (direction, conn) in ends {
            if let Some(conn) = conn.filter(|_| which == direction || which == Direction::All) {
                self.close(conn);
            }
        }
        self.settle(now);
        true
    }

    /// Drops all packets of this type from now on; an invalid type ends that.
    pub fn set_deaf_to(&mut self, kind: i64) {
        self.faults.dropped_type = u16::try_from(kind).ok();
    }

    /// Sets whether the link of a dropped packet is closed, too.
    pub fn set_cuts(&mut self, close_link: bool) {
        self.faults.close_link = close_link;
    }

    /// Whether to drop a packet.
    pub(super) fn ignores(&mut self, conn: ConnId, kind: u16) -> bool {
        if self.faults.dropped_type != Some(kind) {
            return false;
        }
        self.log(
            LogLevel::Warning,
            "Packet that matches debug drop filter".into(),
        );
        if self.faults.close_link {
            self.close(conn);
        }
        true
    }
}
