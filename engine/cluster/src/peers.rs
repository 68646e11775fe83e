//! With whom we speak at all: `cluster-allowed-peers`.
//!
//! The bus has no passwords, and what a packet says of its sender anybody can say. Nor does the address that it comes
//! from tell members from others by itself: behind NAT, with several interfaces or after a restart, members come from
//! addresses that nobody has heard of. So it is the operator who says where members can be. Nobody else is let in, and
//! nobody else is called, whatever the packets of members say.

use super::Cluster;
use alloc::format;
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
        let now_ms = now.mono_ms();
        if self.next_refusal_report_ms <= now_ms {
            self.next_refusal_report_ms = now_ms + REPORT_EVERY_MS;
            let text = format!(
                "Refusing cluster node connections with {address}, which is not in cluster-allowed-peers"
            );
            self.log(LogLevel::Warning, text);
        }
        false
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
