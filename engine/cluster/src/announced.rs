//! Addresses that nodes announce for clients only (`cluster-announce-client-…`): behind NAT or a load balancer, clients
//! may reach a node elsewhere than other nodes do. Each node tells the others its own with its pings (Valkey 9).

use super::bus::Extension;
use super::node::Node;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::{Ipv4Addr, Ipv6Addr};

/// How a client is connected, which decides what it is told.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClientSide {
    /// The client uses plain text.
    pub plain: bool,
    /// The client uses IPv6.
    pub ipv6: bool,
}

/// Where clients reach a node. What is empty or 0 is the same as for other nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientAddress {
    /// For clients that use IPv4.
    pub ipv4: String,
    /// For clients that use IPv6.
    pub ipv6: String,
    /// For plain text.
    pub port: u16,
    /// For TLS.
    pub tls_port: u16,
}

impl ClientAddress {
    /// The extensions that tell other nodes.
    pub(crate) fn extensions(&self) -> Vec<Extension<'_>> {
        let text = |text: &String| !text.is_empty();
        [
            text(&self.ipv4).then_some(Extension::ClientIpv4(&self.ipv4)),
            text(&self.ipv6).then_some(Extension::ClientIpv6(&self.ipv6)),
            (self.port != 0).then_some(Extension::ClientPort(self.port)),
            (self.tls_port != 0).then_some(Extension::ClientTlsPort(self.tls_port)),
        ]
        .into_iter()
        .flatten()
        .collect()
    }

    /// Takes over what an extension says.
    pub(crate) fn learn(&mut self, extension: &Extension<'_>) {
        match *extension {
            Extension::ClientIpv4(text) => self.ipv4 = text.into(),
            Extension::ClientIpv6(text) => self.ipv6 = text.into(),
            Extension::ClientPort(port) => self.port = port,
            Extension::ClientTlsPort(port) => self.tls_port = port,
            _ => {}
        }
    }
}

impl Node {
    /// The address that a client is told.
    pub fn ip_for(&self, client: ClientSide) -> &str {
        let own = match client.ipv6 {
            true => &self.for_clients.ipv6,
            false => &self.for_clients.ipv4,
        };
        if own.is_empty() { &self.ip } else { own }
    }

    /// The port that a client is told. `tls_cluster`: the node's normal port is for TLS.
    pub fn port_for(&self, client: ClientSide, tls_cluster: bool) -> u16 {
        let own = match client.plain {
            true => self.for_clients.port,
            false => self.for_clients.tls_port,
        };
        match own {
            0 => self.client_port(tls_cluster && client.plain),
            own => own,
        }
    }
}

/// Whether a text is an IPv4 address.
pub(crate) fn is_ipv4(text: &str) -> bool {
    text.parse::<Ipv4Addr>().is_ok()
}

/// Whether a text is an IPv6 address.
pub(crate) fn is_ipv6(text: &str) -> bool {
    text.parse::<Ipv6Addr>().is_ok()
}
