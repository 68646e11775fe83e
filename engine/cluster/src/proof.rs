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
//!
//! The members of a group without a cluster have no bus. They use the same keys for an [`AddressProof`].

use super::node::NodeId;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::IpAddr;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

/// A random number that one end of a link has chosen, or a proof.
pub type Token = [u8; 32];

/// The most proofs in one packet: a node offers one for each of its first keys.
pub(crate) const MAX_PROOFS: usize = 8;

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
    /// The verifier's name, or its address.
    pub verifier: &'a str,
}

/// A proof between the members of a group. Its message is:
///
/// ```text
/// "reprise group 1" | 'C' or 'A' | the connector's challenge | the address that it has connected to
/// ```
///
/// One challenge is enough: the connector's proof earns nothing but the acceptor's, so a replay gains nothing.
#[derive(Clone, Copy, Debug)]
pub struct AddressProof<'a> {
    /// Chosen by the connector.
    pub challenge: Token,
    /// Whether the connector gives the proof.
    pub by_connector: bool,
    /// An [`address_name`] of the acceptor.
    pub address: &'a str,
}

/// How a proof names an address.
pub fn address_name(ip: &str, port: u16) -> String {
    // A socket for both families shows IPv4 addresses as `::ffff:10.0.0.1`.
    match ip.parse::<IpAddr>() {
        Ok(ip) => format!("{} {port}", ip.to_canonical()),
        Err(_) => format!("{ip} {port}"),
    }
}

/// What can be proven with a key.
pub trait Provable {
    /// The message of its HMAC.
    fn message(&self) -> Vec<u8>;

    /// The proof of this message with `key`.
    fn prove(&self, key: &Key) -> Token {
        mac(key, &self.message()).finalize().into_bytes().into()
    }

    /// Whether one of the proofs was made with this key. Compares in constant time.
    fn is_proven(&self, key: &Key, proofs: &[Token]) -> bool {
        let mac = mac(key, &self.message());
        (proofs.iter()).any(|proof| mac.clone().verify_slice(proof).is_ok())
    }
}

impl Provable for Statement<'_> {
    fn message(&self) -> Vec<u8> {
        let parts: [&[u8]; 6] = [
            b"reprise bus 1",
            side(self.by_connector),
            &self.challenges.connector,
            &self.challenges.acceptor,
            self.prover.as_bytes(),
            self.verifier.as_bytes(),
        ];
        parts.concat()
    }
}

impl Provable for AddressProof<'_> {
    fn message(&self) -> Vec<u8> {
        let (side, address) = (side(self.by_connector), self.address.as_bytes());
        [b"reprise group 1", side, &self.challenge, address].concat()
    }
}

fn side(by_connector: bool) -> &'static [u8] {
    if by_connector { b"C" } else { b"A" }
}

fn mac(key: &Key, message: &[u8]) -> Hmac<Sha256> {
    let mac = Hmac::<Sha256>::new_from_slice(key.0.as_bytes()).expect("HMAC takes any key");
    mac.chain_update(message)
}
