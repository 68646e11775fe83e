//! Networks of IP addresses, as `cluster-allowed-peers` lists them.

use super::setting::{Origin, Reason, Rewritten, Rule, Setting};
use super::special::joined;
use alloc::string::ToString;
use alloc::vec::Vec;
use core::net::IpAddr;
use ipnet::IpNet;

/// Addresses and networks (`10.0.0.0/8`, `fd00::/8`, `192.168.1.7`). An empty list stands for all addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Networks(Vec<IpNet>);

impl Networks {
    /// The networks that words name; `None` if one of them names none.
    pub fn parse(words: &[&[u8]]) -> Option<Networks> {
        let words = match words {
            [b""] => &[],
            _ => words,
        };
        let networks = words.iter().map(|word| network(word));
        networks.collect::<Option<_>>().map(Networks)
    }

    /// Whether an address is in one of the networks. What is no IP address is in none.
    pub fn contains(&self, address: &str) -> bool {
        // A socket for both families shows IPv4 addresses as `::ffff:10.0.0.1`.
        let ip = address.parse::<IpAddr>().map(|ip| ip.to_canonical());
        self.is_empty() || ip.is_ok_and(|ip| self.0.iter().any(|network| network.contains(&ip)))
    }

    /// Whether all addresses are meant.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

fn network(word: &[u8]) -> Option<IpNet> {
    let text = core::str::from_utf8(word).ok()?;
    let single = || text.parse::<IpAddr>().ok().map(IpNet::from);
    text.parse().ok().or_else(single)
}

impl Setting for Networks {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        const INVALID: &str = "argument must be IP addresses or networks such as 10.0.0.0/8";
        let words = args
            .iter()
            .flat_map(|arg| arg.split(|byte| b" ,".contains(byte)));
        *self = Networks::parse(&Vec::from_iter(words.filter(|word| !word.is_empty())))
            .ok_or(INVALID)?;
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        joined(self.0.iter().map(|network| {
            if network.prefix_len() == network.max_prefix_len() {
                network.addr().to_string()
            } else {
                network.to_string()
            }
        }))
    }

    fn rewritten(&self, rule: &Rule, _: &[u8]) -> Rewritten {
        match self.value(rule) {
            empty if empty.is_empty() => Rewritten::Absent,
            value => Rewritten::one(value, true),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn networks(words: &str) -> Option<Networks> {
        let words: Vec<&[u8]> = words.split(' ').map(str::as_bytes).collect();
        Networks::parse(&words)
    }

    #[test]
    fn addresses_are_in_their_networks() {
        let some = networks("10.1.0.0/16 192.168.1.7 fd00::/8").expect("networks");
        for inside in ["10.1.2.3", "::ffff:10.1.2.3", "192.168.1.7", "fd12::1"] {
            assert!(some.contains(inside), "{inside}");
        }
        for outside in ["10.2.0.1", "192.168.1.8", "fe80::1", "::1", "localhost", ""] {
            assert!(!some.contains(outside), "{outside}");
        }
    }

    #[test]
    fn no_networks_are_all_addresses() {
        let all = networks("").expect("none");
        assert!(
            ["10.1.2.3", "::1", "localhost", ""]
                .iter()
                .all(|it| all.contains(it))
        );
    }

    #[test]
    fn what_is_no_network_is_refused() {
        for word in [
            "localhost",
            "10.0.0.0/33",
            "10.0.0/8",
            "/8",
            "::/129",
            "10.0.0.0/8,",
        ] {
            assert_eq!(networks(word), None, "{word}");
        }
    }
}
