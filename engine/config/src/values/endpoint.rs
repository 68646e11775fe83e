//! The addresses of a group's members.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use super::setting::{Origin, Reason, Rewritten, Rule, Setting};
use super::special::joined;

/// A group has at most this many members.
pub const MAX_GROUP_MEMBERS: usize = 15;

const MAX_HOST_BYTES: usize = 253;

const WITNESS: &str = "witness-";

/// Where a server listens for clients: `host:port`, or `[address]:port` for IPv6.
///
/// A cluster keeps track of addresses itself. There it is the name of a node, or `witness-` and that name for the witness
/// that the node keeps for another shard.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Endpoint {
    /// A name in lower case, or an address without brackets.
    pub host: String,
    /// 0 only for a node of a cluster.
    pub port: u16,
}

impl Endpoint {
    /// The endpoint of the node with this name, or of its witness.
    pub fn of_node(name: &str, is_witness: bool) -> Endpoint {
        let host = [if is_witness { WITNESS } else { "" }, name].concat();
        Endpoint { host, port: 0 }
    }

    /// The name of the node, if it is one of a cluster.
    pub fn node(&self) -> Option<&str> {
        (self.port == 0).then(|| self.host.strip_prefix(WITNESS).unwrap_or(&self.host))
    }

    /// Whether the endpoint is that of a node's witness.
    pub fn is_witness(&self) -> bool {
        self.port == 0 && self.host.starts_with(WITNESS)
    }
}

const INVALID: &str = "an address looks like 10.0.0.1:6379, db1:6379 or [fd00::1]:6379";

impl FromStr for Endpoint {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Endpoint, &'static str> {
        let name = text.strip_prefix(WITNESS).unwrap_or(text);
        if name.len() == 40 && name.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            return Ok(Endpoint::of_node(name, name != text));
        }
        let (host, port) = text.rsplit_once(':').ok_or(INVALID)?;
        let port = port.parse().ok().filter(|port| *port != 0).ok_or(INVALID)?;
        let in_brackets = host.strip_prefix('[').and_then(|ip| ip.strip_suffix(']'));
        let is_allowed = |byte: u8| {
            byte.is_ascii_alphanumeric()
                || b".-_".contains(&byte)
                || in_brackets.is_some() && b":%".contains(&byte)
        };
        let host = in_brackets.unwrap_or(host).to_ascii_lowercase();
        let is_valid = (1..=MAX_HOST_BYTES).contains(&host.len())
            && host.bytes().all(is_allowed)
            && host.contains(':') == in_brackets.is_some();
        is_valid.then_some(Endpoint { host, port }).ok_or(INVALID)
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.contains(':') {
            _ if self.port == 0 => f.write_str(&self.host),
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// The value of `group`: different addresses, in the order in which they were written, between spaces or commas.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupAddresses(Vec<Endpoint>);

impl GroupAddresses {
    /// Empty if this server is in no group.
    pub fn endpoints(&self) -> &[Endpoint] {
        &self.0
    }
}

impl Setting for GroupAddresses {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        let mut endpoints = Vec::new();
        let words = args.iter().flat_map(|arg| arg.split(|&byte| byte == b','));
        for word in words.filter(|word| !word.is_empty()) {
            let endpoint: Endpoint = String::from_utf8_lossy(word).parse()?;
            if endpoint.node().is_some() {
                return Err(INVALID.into());
            }
            if endpoints.contains(&endpoint) {
                return Err(alloc::format!("{endpoint} is named twice").into());
            }
            if endpoints.len() == MAX_GROUP_MEMBERS {
                return Err(
                    alloc::format!("a group has at most {MAX_GROUP_MEMBERS} members").into(),
                );
            }
            endpoints.push(endpoint);
        }
        self.0 = endpoints;
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        joined(self.0.iter().map(ToString::to_string))
    }

    fn rewritten(&self, rule: &Rule, _: &[u8]) -> Rewritten {
        match self.value(rule) {
            empty if empty.is_empty() => Rewritten::Absent,
            value => Rewritten::one(value, true),
        }
    }
}
