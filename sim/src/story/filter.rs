//! Selects the events of a story that concern a node, a key, a slot or a connection.

use super::{Event, What};
use crate::network::ConnRef;
use crate::workload;

/// An event must meet all conditions that are set.
///
/// Keys, slots and connections select among operations and messages. Faults and changes of role stay, since they
/// explain those.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    /// Only events of these nodes; all if there is none.
    pub nodes: Vec<u16>,
    /// Only operations that name this key.
    pub key: Option<String>,
    /// Only operations on keys of this slot.
    pub slot: Option<u16>,
    /// Only operations and messages on this connection.
    pub connection: Option<ConnRef>,
}

impl Filter {
    /// Whether the event is selected.
    pub fn admits(&self, event: &Event) -> bool {
        let has = |node: &u16| self.nodes.is_empty() || self.nodes.contains(node);
        let is_on = |connection| self.connection.is_none() || self.connection == connection;
        match &event.what {
            What::Fault {
                nodes, connection, ..
            } => {
                (nodes.is_empty() || nodes.iter().any(has))
                    && (connection.is_none() || is_on(*connection))
            }
            What::Log(node, _) | What::Note(node, _) | What::State(node, _) => has(node),
            What::Message(message) => {
                (has(&message.from) || has(&message.to))
                    && is_on(Some(message.connection))
                    && self.key.is_none()
                    && self.slot.is_none()
            }
            What::Operation(op) => {
                has(&op.node)
                    && is_on(op.conn)
                    && self
                        .key
                        .as_ref()
                        .is_none_or(|key| op.keys().contains(key.as_bytes()))
                    && self
                        .slot
                        .is_none_or(|slot| workload::slot(op.group) == slot)
            }
            What::Phase(_) | What::Violation(_) => true,
        }
    }
}
