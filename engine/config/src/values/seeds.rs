//! `cluster-seeds`: where a node looks for the others.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::setting::{Origin, Reason, Rewritten, Rule, Setting};
use super::special::joined;
use reprise_base::resp::is_host;

/// Addresses of the form `host:port` or `host:port@bus-port`, as they were written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Seeds(Vec<String>);

impl Seeds {
    /// The hosts with their bus ports.
    pub fn bus_addresses(&self) -> Vec<(String, u16)> {
        self.0.iter().filter_map(|seed| bus_address(seed)).collect()
    }
}

fn bus_address(seed: &str) -> Option<(String, u16)> {
    let number = |text: &str| text.parse::<u16>().ok().filter(|port| *port != 0);
    let (host, ports) = seed.rsplit_once(':')?;
    let bus_port = match ports.split_once('@') {
        Some((port, bus_port)) => number(port).and(number(bus_port))?,
        None => number(ports)?.checked_add(10_000)?,
    };
    let bare = host.strip_prefix('[').and_then(|ip| ip.strip_suffix(']'));
    let host = bare.unwrap_or(host);
    (!host.is_empty() && is_host(host.as_bytes())).then(|| (host.into(), bus_port))
}

impl Setting for Seeds {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        const INVALID: &str = "argument must be addresses such as host:6379 or host:6379@16379";
        let seed = |word: &&[u8]| {
            let text = core::str::from_utf8(word).ok()?;
            bus_address(text).map(|_| text.to_string())
        };
        let seeds = args.iter().filter(|word| !word.is_empty()).map(seed);
        self.0 = seeds.collect::<Option<_>>().ok_or(INVALID)?;
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        joined(self.0.iter().cloned())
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

    #[test]
    fn a_seed_names_its_bus_port_or_the_one_for_clients() {
        assert_eq!(bus_address("a.b:7000"), Some(("a.b".into(), 17000)));
        assert_eq!(bus_address("[::1]:7000@80"), Some(("::1".into(), 80)));
        for wrong in ["a", ":7000", "a:0", "a:60000", "a:x@1", "a b:1"] {
            assert_eq!(bus_address(wrong), None, "{wrong}");
        }
    }
}
