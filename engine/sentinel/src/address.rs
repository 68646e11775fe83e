//! Addresses of servers and sentinels, as a host name, an IP address or both.
//!
//! The runtime resolves host names when it connects, so a name's IP address is known only after the first connection.
//! Until then the name takes its place.

use super::{Refused, Sentinel};
use alloc::string::{String, ToString};
use core::net::IpAddr;
use reprise_base::resp::is_host;

/// Where a server or sentinel can be reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    /// The host as it was configured or reported: a name or an IP address.
    pub host: String,
    /// The IP address; empty until it is known.
    pub ip: String,
    /// The port; 0 if the address is known to be out of date.
    pub port: u16,
}

/// Why an address cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InvalidAddress {
    /// A host name while `resolve-hostnames` is off, or not a host at all.
    Host,
    /// The port is out of range.
    Port,
}

impl InvalidAddress {
    /// The error message of the configuration file and of SENTINEL MONITOR.
    pub(crate) fn message(self) -> &'static str {
        match self {
            InvalidAddress::Host => "Can't resolve instance hostname.",
            InvalidAddress::Port => "Invalid port number.",
        }
    }
}

impl From<InvalidAddress> for Refused {
    fn from(invalid: InvalidAddress) -> Refused {
        Refused::new(invalid.message())
    }
}

impl Address {
    /// The host for replies, messages and the configuration file: the name if `hostnames` is on, else the IP address.
    pub(crate) fn shown(&self, hostnames: bool) -> &str {
        match hostnames || self.ip.is_empty() {
            true => &self.host,
            false => &self.ip,
        }
    }

    /// Whether both are the same place.
    pub fn is(&self, other: &Address) -> bool {
        let same_ip = !self.ip.is_empty() && self.ip == other.ip;
        self.port == other.port && (same_ip || self.host.eq_ignore_ascii_case(&other.host))
    }
}

impl Sentinel {
    /// Checks an address. Host names are only allowed with `resolve-hostnames`.
    pub(super) fn address(&self, host: &str, port: i64) -> Result<Address, InvalidAddress> {
        let port = u16::try_from(port).map_err(|_| InvalidAddress::Port)?;
        let ip = match host.parse::<IpAddr>() {
            Ok(_) => host.to_string(),
            Err(_) if host.is_empty() || !is_host(host.as_bytes()) => {
                return Err(InvalidAddress::Host);
            }
            Err(_) if !self.options.resolve_hostnames => return Err(InvalidAddress::Host),
            Err(_) => self.resolved.get(host).cloned().unwrap_or_default(),
        };
        let host = host.to_string();
        Ok(Address { host, ip, port })
    }

    /// The host that is shown for an address.
    pub(super) fn shown<'a>(&self, address: &'a Address) -> &'a str {
        address.shown(self.options.announce_hostnames)
    }

    /// Whether an address is at this host and port, as another server reports them.
    pub(super) fn is_at(&self, address: &Address, host: &str, port: u16) -> bool {
        let ip = self.resolved.get(host).map_or("", String::as_str);
        let other = Address {
            host: host.into(),
            ip: if ip.is_empty() { host } else { ip }.into(),
            port,
        };
        address.is(&other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_ip_addresses_are_the_same_place() {
        let address = |host: &str, ip: &str| Address {
            host: host.into(),
            ip: ip.into(),
            port: 1,
        };
        let (named, plain) = (address("db", "10.0.0.1"), address("10.0.0.1", "10.0.0.1"));
        assert!(named.is(&plain) && named.is(&address("DB", "")));
        assert!(!address("a", "").is(&address("b", "")));
        assert_eq!((named.shown(true), named.shown(false)), ("db", "10.0.0.1"));
        assert_eq!(address("db", "").shown(false), "db");
    }
}
