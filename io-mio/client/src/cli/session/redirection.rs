//! The errors with which a node of a cluster sends a client to another node.

use crate::resp::Value;
use crate::target::Address;

/// `MOVED 3999 host:port` or `ASK 3999 host:port`.
pub(crate) struct Redirection {
    /// The slot of the command's keys.
    pub slot: u16,
    /// The other node.
    pub address: Address,
    /// Whether the command must be preceded by ASKING there.
    pub is_ask: bool,
}

impl Redirection {
    /// `None` for any other reply. A redirection without a host means the host of the node that sent it.
    pub(crate) fn parse(reply: &Value, sender: &Address) -> Option<Redirection> {
        let Value::Error(text) = reply else {
            return None;
        };
        let parts: Vec<&str> = str::from_utf8(text).ok()?.split(' ').collect();
        let [kind @ ("MOVED" | "ASK"), slot, address] = parts[..] else {
            return None;
        };
        let address = match (Address::parse(address)?, sender) {
            (Address::Tcp(host, port), Address::Tcp(same, _)) if host.is_empty() => {
                Address::Tcp(same.clone(), port)
            }
            (address, _) => address,
        };
        Some(Redirection {
            slot: slot.parse().ok()?,
            address,
            is_ask: kind == "ASK",
        })
    }
}
