//! `cluster-allowed-peers`: the networks with which this node has bus connections at all.
//!
//! Connections from other addresses are closed at once, and none is opened to them, whatever the packets of members say.
//! A password is checked in addition: see [`super::admission`].

use super::Cluster;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::{ConnId, LogLevel, Now};

/// How often, in milliseconds, the log tells of somebody who was refused: many may try, and try again.
const REPORT_EVERY_MS: u64 = 10_000;

impl Cluster {
    /// Whether we speak with an address. If we do not, the log says so now and then.
    pub(super) fn allows(&mut self, now: Now, address: &str) -> bool {
        if self.settings.allowed_peers.contains(address) {
            return true;
        }
        let text = format!(
            "Refusing cluster node connections with {address}, which is not in cluster-allowed-peers"
        );
        self.report_refusal(now, text);
        false
    }

    /// Whether protected mode refuses a peer on another machine: the bus has no other guard, and no known node is there.
    pub fn refuses_unprotected(&mut self, now: Now, address: &str) -> bool {
        let is_guarded = self.has_password()
            || self.settings.tls_cluster
            || !self.settings.allowed_peers.is_empty()
            || self.is_trusted(address);
        if is_guarded || self.nodes.iter().any(|(_, node)| node.ip == address) {
            return false;
        }
        let text = format!(
            "Refusing a cluster node connection from {address}, because this node is in protected mode. Give the nodes \
             a password with 'requirepass', or set 'protected-mode no'."
        );
        self.report_refusal(now, text);
        true
    }

    /// Logs why a peer was refused, unless another refusal was logged recently.
    pub(super) fn report_refusal(&mut self, now: Now, text: String) {
        let now_ms = now.mono_ms();
        if self.next_refusal_report_ms <= now_ms {
            self.next_refusal_report_ms = now_ms + REPORT_EVERY_MS;
            self.log(LogLevel::Warning, text);
        }
    }

    /// Closes the connections with addresses that are not allowed any more.
    pub(super) fn close_disallowed(&mut self) {
        let allowed = &self.settings.allowed_peers;
        let links = self.links.iter();
        let refused = links.filter(|(_, link)| !allowed.contains(&link.peer));
        let refused: Vec<ConnId> = refused.map(|(conn, _)| *conn).collect();
        refused.into_iter().for_each(|conn| self.close(conn));
    }
}
