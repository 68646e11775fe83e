//! What a world tells about itself: its story, and its state when a liveness invariant is broken.

use super::World;
use super::slot_table::{self, Column};
use crate::checkers::cluster::Cluster;
use crate::history::Outcome as Fate;
use crate::network::Network;
use crate::node::Node;
use crate::story::{Role, State, What};
use std::fmt::Write;

impl World<'_> {
    /// Adds an event to the story, if that is recorded.
    pub(super) fn tell(&mut self, what: impl FnOnce() -> What) {
        if self.options.story {
            self.story.add(self.now, what());
        }
    }

    /// Adds the state of a node to the story, if that is recorded.
    pub(super) fn tell_state(&mut self, id: u16) {
        if self.options.story {
            self.story
                .on_state(self.now, id, state(&self.nodes[usize::from(id)], &self.net));
        }
    }

    /// What clients wait for, and what the nodes are and believe.
    pub(super) fn waiting_for(&self) -> String {
        let mut lines = Vec::new();
        let ops = self.history.ops.iter();
        let pending = ops.clone().filter(|op| op.outcome == Fate::Pending);
        lines.extend(pending.take(5).map(|op| op.describe()));
        let refused = ops.rev().find(|op| matches!(op.outcome, Fate::Refused(_)));
        lines.extend(refused.map(|op| format!("last refused: {}", op.describe())));
        let busy = self.clients.iter().filter(|client| !client.idle());
        lines.extend(busy.map(|client| client.describe()));
        lines.extend(self.apps.iter().filter_map(|app| app.describe()));
        lines.extend(self.unfinished_moves());
        let views: Vec<_> = self.nodes.iter().filter_map(Node::cluster).collect();
        lines.extend(Cluster::collision(&views));
        let column = |node: &Node| {
            Some(Column {
                node: node.id,
                view: node.cluster()?,
                members: node.members(),
            })
        };
        let columns: Vec<Column> = self.nodes.iter().filter_map(column).collect();
        lines.extend(slot_table::lines(&columns));
        for node in &self.nodes {
            let mut line = format!("n{} is {}", node.id, state(node, &self.net));
            if let Some(standing) = node.standing() {
                let id = standing.replid[..8].escape_ascii();
                let _ = write!(line, ", at offset {} of {id}…", standing.offset);
            }
            if node.lacks_quorum() {
                line += ", without a quorum";
            }
            lines.push(line);
            lines.extend(self.describe_member(node));
            lines.extend(
                node.log
                    .iter()
                    .rev()
                    .take(4)
                    .rev()
                    .map(|line| format!("   │ {line}")),
            );
        }
        lines.iter().flat_map(|line| ["\n  ", line]).collect()
    }
}

fn state(node: &Node, net: &Network) -> State {
    let view = node.cluster();
    let (role, detail) = match node.standing() {
        _ if node.is_stranger() => (Role::Down, Some("while a stranger has its address".into())),
        _ if !node.running() => (Role::Down, None),
        None => (
            Role::Sentinel,
            node.named_primary()
                .map(|primary| format!("that names n{primary}")),
        ),
        Some(standing) if standing.loading => (Role::Loading, None),
        Some(standing) if standing.primary => {
            let own = view
                .iter()
                .flat_map(|view| view.slots.iter().filter(|(.., owner)| *owner == view.my_id));
            let ranges: Vec<_> = own
                .map(|(first, last, _)| format!("{first}-{last}"))
                .collect();
            (
                Role::Primary,
                (!ranges.is_empty()).then(|| format!("of slots {}", ranges.join(" "))),
            )
        }
        Some(standing) => {
            let link = if standing.link_up {
                ""
            } else {
                " without a link"
            };
            (
                Role::Replica,
                node.follows(net)
                    .map(|primary| format!("of n{primary}{link}")),
            )
        }
    };
    // (A replica's own epoch is that of its last time as a primary.)
    let epoch = view
        .filter(|_| role == Role::Primary)
        .map(|view| view.config_epoch);
    State {
        role,
        epoch,
        detail: detail.unwrap_or_default(),
    }
}
