//! Proofs that a node knows a password. They do not contain the password, and are valid on one link only.
//!
//! A proof is an HMAC-SHA256. Its key is the hash of a password, and its message is:
//!
//! ```text
//! "reprise bus 1" | 'C' from the node that connected, 'A' from the one that accepted
//!                 | the challenge of the first | that of the second | the prover's name | the verifier's name
//! ```
//!
//! The verifier's name keeps whoever answers at an address from passing a proof on to another node. A prover that does
//! not know yet whom it has reached puts the [address](address_name) that it has connected to in its place.

use super::node::NodeId;
use alloc::format;
use alloc::string::String;
use core::net::IpAddr;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

/// A random number that one end of a link has chosen, or a proof.
pub type Token = [u8; 32];

/// The most proofs in one packet: a node offers one for each of its first keys.
pub const MAX_PROOFS: usize = 8;

/// What a node knows of a password: its SHA-256 in hexadecimal digits, as the ACL keeps it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key(pub String);

impl core::fmt::Debug for Key {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str("Key(..)")
    }
}

/// The challenges of a link's two ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Challenges {
    pub connector: Token,
    pub acceptor: Token,
}

/// What a proof is about.
#[derive(Clone, Copy, Debug)]
pub(super) struct Statement<'a> {
    pub challenges: Challenges,
    pub by_connector: bool,
    pub prover: NodeId,
    /// Its name, or its address.
    pub verifier: &'a str,
}

/// How a proof names the address of a bus.
pub(super) fn address_name(ip: &str, port: u16) -> String {
    // A socket for both families shows IPv4 addresses as `::ffff:10.0.0.1`.
    match ip.parse::<IpAddr>() {
        Ok(ip) => format!("{} {port}", ip.to_canonical()),
        Err(_) => format!("{ip} {port}"),
    }
}

impl Statement<'_> {
    pub fn prove(&self, key: &Key) -> Token {
        self.mac(key).finalize().into_bytes().into()
    }

    /// Whether one of the proofs was made with this key. Compares in constant time.
    pub fn is_proven(&self, key: &Key, proofs: &[Token]) -> bool {
        let mac = self.mac(key);
        (proofs.iter()).any(|proof| mac.clone().verify_slice(proof).is_ok())
    }

    fn mac(&self, key: &Key) -> Hmac<Sha256> {
        let mut mac = Hmac::<Sha256>::new_from_slice(key.0.as_bytes()).expect("HMAC takes any key");
        mac.update(b"reprise bus 1");
        mac.update(if self.by_connector { b"C" } else { b"A" });
        mac.update(&self.challenges.connector);
        mac.update(&self.challenges.acceptor);
        mac.update(self.prover.as_bytes());
        mac.update(self.verifier.as_bytes());
        mac
    }
}
