//! What a command is given, and the addresses in it.

use super::failure::{Failure, Outcome};
use super::members::Cluster;
use super::options::Options;
use crate::target::{Address, Target};
use std::borrow::Cow;
use std::ffi::OsString;
use std::fmt;

const INVALID_ADDRESS: &str = "[ERR] Invalid arguments: you need to pass either a valid address \
    (ie. 120.0.0.1:7000) or space separated IP and port (ie. 120.0.0.1 7000)";

/// The command line.
pub(crate) struct Invocation<'a> {
    pub options: &'a Options,
    /// The words after the command's name.
    pub args: &'a [OsString],
    /// How to connect to any node.
    pub target: &'a Target,
    pub verbose: bool,
}

impl Invocation<'_> {
    /// An argument as text; empty if there is none.
    pub(crate) fn word(&self, index: usize) -> Cow<'_, str> {
        let word = self.args.get(index);
        word.map_or("".into(), |word| word.to_string_lossy())
    }

    /// An argument that must be `host:port`.
    pub(crate) fn endpoint(&self, index: usize) -> Outcome<Endpoint> {
        valid(&self.word(index))
    }

    /// The cluster of the node that all arguments name: `host:port` or `host port`.
    pub(crate) fn cluster(&self) -> Outcome<Cluster> {
        let entry = match self.args.len() {
            1 => self.endpoint(0)?,
            _ => valid(&format!("{}:{}", self.word(0), self.word(1)))?,
        };
        Cluster::load(&entry, self.target)
    }
}

fn valid(text: &str) -> Outcome<Endpoint> {
    Endpoint::parse(text).ok_or_else(|| Failure::Stderr(INVALID_ADDRESS.into()))
}

/// A host and a port. It is shown as servers write it: an IPv6 address has no brackets.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Endpoint {
    pub host: String,
    pub port: u16,
}

impl Endpoint {
    /// Parses `host:port`, and ignores an `@` and what follows it. The host must not be empty, nor the port zero.
    pub(crate) fn parse(text: &str) -> Option<Endpoint> {
        match Address::parse(text.split('@').next()?)? {
            Address::Tcp(host, port) if !host.is_empty() && port != 0 => {
                Some(Endpoint { host, port })
            }
            _ => None,
        }
    }

    pub(crate) fn address(&self) -> Address {
        Address::Tcp(self.host.clone(), self.port)
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}
