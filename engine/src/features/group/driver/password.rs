//! A member of a group sends its password only to a server that has proven that it knows it.
//!
//! Each connection to a member's address begins with `GROUP PROVE`. Its user, be it replication, a hello or forwarding,
//! learns of the connection only after the right answer.
//!
//! Release 0.1.0 cannot answer, and a stranger could pretend the same. So a missing proof is forgiven only while a member
//! that runs that release is logged in here. Such a member sends the password to whoever holds an address anyway.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::cluster::{AddressProof, Key, Provable as _, Token, address_name};
use crate::engine::Engine;
use crate::face::{Address, ConnId, Effect, Now};
use crate::features::peers::driver::links::LinkKind;
use crate::features::peers::peer_keys;
use crate::random::Random;
use crate::resp::{RawReply, ReplyFramer, write_command};

/// An answer that is not complete after this many bytes is no proof.
const ANSWER_BYTES_MAX: usize = 1024;

/// The links whose peers have not given their proof yet.
#[derive(Debug)]
pub(crate) struct Proofs {
    due: BTreeMap<ConnId, Check>,
    challenges: Random,
}

#[derive(Debug)]
struct Check {
    key: Key,
    challenge: Token,
    /// The address as it was given, and the one that it has led to.
    addresses: [String; 2],
    /// The addresses of the peer and of our end, once the link is established.
    ends: Option<(Address, Address)>,
    answer: Vec<u8>,
}

impl Proofs {
    pub(crate) fn new(seed: [u8; 32]) -> Proofs {
        Proofs {
            due: BTreeMap::new(),
            challenges: Random::new(seed, "challenges of the group"),
        }
    }

    pub(crate) fn is_due(&self, conn: ConnId) -> bool {
        self.due.contains_key(&conn)
    }

    pub(crate) fn forget(&mut self, conn: ConnId) {
        self.due.remove(&conn);
    }
}

impl Check {
    /// What either side proves, for each address.
    fn statements(&self, by_connector: bool) -> [AddressProof<'_>; 2] {
        self.addresses.each_ref().map(|address| AddressProof {
            challenge: self.challenge,
            by_connector,
            address,
        })
    }

    fn is_answered(&self, reply: RawReply<'_>) -> bool {
        let proof = reply.bulk().and_then(|bytes| Token::try_from(bytes).ok());
        proof.is_some_and(|proof| {
            (self.statements(false).iter()).any(|it| it.is_proven(&self.key, &[proof]))
        })
    }
}

impl Engine {
    /// Notes a new link on which this server will log in at a member of its group.
    pub(crate) fn require_proof(&mut self, conn: ConnId, host: &str, port: u16, kind: LinkKind) {
        let config = &self.state.config;
        let leads_to_member = match kind {
            LinkKind::Call => true,
            // Until the group has taken a replica in, its primary is the one that `replicaof` names.
            LinkKind::Primary | LinkKind::PrimarySnapshot => {
                self.state.replication.group().is_active()
            }
            LinkKind::Bus | LinkKind::Sentinel | LinkKind::Target => false,
        };
        if config.declares_group()
            && leads_to_member
            && let Some(key) = peer_keys::of_password(config.password_for_peers())
        {
            let address = address_name(host, port);
            let check = Check {
                key,
                challenge: self.group.proofs.challenges.seed(),
                addresses: [address.clone(), address],
                ends: None,
                answer: Vec::new(),
            };
            self.group.proofs.due.insert(conn, check);
        }
    }

    /// A link is established. True if its peer has been asked for a proof, for which the link's user has to wait.
    pub(crate) fn asks_for_proof(&mut self, conn: ConnId, peer: &Address, local: &Address) -> bool {
        let Some(check) = self.group.proofs.due.get_mut(&conn) else {
            return false;
        };
        if let Address::Ip(reached) = peer {
            check.addresses[1] = address_name(&reached.ip().to_string(), reached.port());
        }
        check.ends = Some((peer.clone(), local.clone()));
        let [first, second] = check.statements(true).map(|it| it.prove(&check.key));
        let words: [&[u8]; 5] = [b"GROUP", b"PROVE", &check.challenge, &first, &second];
        let mut request = Vec::new();
        write_command(&mut request, &words);
        self.links.send(conn, request.into());
        true
    }

    /// Takes bytes of the answer. When that is complete, the link goes to its user, or is closed.
    pub(crate) fn receive_proof(&mut self, now: Now, conn: ConnId, bytes: &[u8]) {
        let Some(check) = self.group.proofs.due.get_mut(&conn) else {
            return;
        };
        check.answer.extend(bytes.iter().take(ANSWER_BYTES_MAX));
        let reply = match ReplyFramer::default().frame(&check.answer) {
            Ok(None) if check.answer.len() < ANSWER_BYTES_MAX => return,
            Ok(Some(len)) => Some(RawReply(&check.answer[..len])),
            Ok(None) | Err(_) => None,
        };
        let is_admitted = reply.is_some_and(|reply| check.is_answered(reply))
            || reply.is_some() && self.state.replication.group().hears_old_release();
        match check.ends.take() {
            Some((peer, local)) if is_admitted => {
                self.group.proofs.forget(conn);
                self.connected(now, conn, &peer, &local);
            }
            _ => {
                let error = reply.and_then(RawReply::error).unwrap_or(b"no valid proof");
                let error = String::from_utf8_lossy(error);
                let why = format!("it has not proven that it knows the password ({error})");
                self.state.calls.on_refused(conn, &why);
                self.closed(now, conn, &why);
                self.state.pending.outbox.push_back(Effect::Close { conn });
            }
        }
        self.run_replication_actions(now);
    }
}
