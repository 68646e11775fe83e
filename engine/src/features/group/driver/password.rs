//! A member of a group sends its password only to a server that has proven that it knows it.
//!
//! Each connection to a member's address begins with `GROUP PROVE`. Its user, be it replication, a hello or forwarding,
//! learns of the connection only after the right answer.
//!
//! The [keys of the group](crate::features::settings) are tried first, since they outlast a change of the password. After a
//! proof with a key, the member logs in with that key, too. The nodes of a cluster do the same once commands have set the
//! user as whom they log in. If no key fits they send their password, as to Redis: the bus has confirmed who gets it.
//!
//! Release 0.1.0 cannot answer, and a stranger could pretend the same. So a missing proof is forgiven only while a member
//! that runs that release is logged in here. Such a member sends the password to whoever holds an address anyway.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::cluster::node::Node;
use crate::cluster::{AddressProof, Key, Provable as _, Token, address_name};
use crate::engine::Engine;
use crate::executor::server_state::ServerState;
use crate::face::{Address, ConnId, Effect, Now};
use crate::features::peers::driver::links::LinkKind;
use crate::features::peers::peer_keys;
use crate::features::peers::state::calls::Peer;
use crate::features::settings::commands::keys::has_all_rights;
use crate::features::settings::state::members_user;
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
    /// The first is being tried. The others follow if the peer does not know it.
    secrets: VecDeque<Secret>,
    /// The peer has given its proof, and the answer that is due is that to the login with the key.
    is_logging_in: bool,
    challenge: Token,
    /// The address as it was given, and the one that it has led to.
    addresses: [String; 2],
    /// The addresses of the peer and of our end, once the link is established.
    ends: Option<(Address, Address)>,
    answer: Vec<u8>,
}

/// What may let this server in at another.
#[derive(Debug)]
enum Secret {
    /// A key of the group: what proves it, and the key itself.
    OfGroup(Key, Key),
    Password(Key),
    /// No proof is needed: the group has no password, or a cluster's bus has confirmed the peer.
    Nothing,
}

/// What follows an answer of the peer.
enum Next {
    Send(Vec<u8>),
    Admit,
    Refuse,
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

    fn is_answered(&self, key: &Key, reply: RawReply<'_>) -> bool {
        let proof = reply.bulk().and_then(|bytes| Token::try_from(bytes).ok());
        proof.is_some_and(|proof| {
            (self.statements(false).iter()).any(|it| it.is_proven(key, &[proof]))
        })
    }

    /// Begins with the first secret that is left.
    fn ask(&self) -> Next {
        match self.secrets.front() {
            Some(Secret::OfGroup(key, _) | Secret::Password(key)) => {
                let [first, second] = self.statements(true).map(|it| it.prove(key));
                request(&[b"GROUP", b"PROVE", &self.challenge, &first, &second])
            }
            Some(Secret::Nothing) => Next::Admit,
            None => Next::Refuse,
        }
    }

    /// `user`: as whom this server logs in. `forgives`: a peer that cannot prove anything gets the password.
    fn on_reply(&mut self, reply: RawReply<'_>, user: &[u8], forgives: bool) -> Next {
        let is_logging_in = core::mem::take(&mut self.is_logging_in);
        match self.secrets.front() {
            Some(_) if is_logging_in && reply.status().is_some() => Next::Admit,
            Some(Secret::OfGroup(proven, key))
                if !is_logging_in && self.is_answered(proven, reply) =>
            {
                self.is_logging_in = true;
                request(&[b"AUTH", user, key.0.as_bytes()])
            }
            Some(Secret::Password(key)) if forgives || self.is_answered(key, reply) => Next::Admit,
            _ => {
                self.secrets.pop_front();
                self.ask()
            }
        }
    }
}

fn request(words: &[&[u8]]) -> Next {
    let mut bytes = Vec::new();
    write_command(&mut bytes, words);
    Next::Send(bytes)
}

/// What this server has for a login at the other members, in the order in which it tries that.
fn secrets(state: &ServerState) -> VecDeque<Secret> {
    let (config, settings) = (&state.config, &state.group.settings);
    let (name, password) = (members_user(config), config.password_for_peers());
    let keys = settings.keys().filter(|_| has_all_rights(&state.acl, name));
    let of_group = |key| {
        let text = Key(String::from_utf8_lossy(key).into());
        Some(Secret::OfGroup(peer_keys::of_password(key)?, text))
    };
    let mut secrets = VecDeque::from_iter(keys.filter_map(of_group));
    if settings.are_of_cluster {
        secrets.push_back(Secret::Nothing);
        return secrets;
    }
    // Whoever knows a password that the group has withdrawn is no member.
    if secrets.is_empty() || !settings.have_withdrawn(&state.acl, name, password) {
        let password = peer_keys::of_password(password);
        secrets.push_back(password.map_or(Secret::Nothing, Secret::Password));
    }
    secrets
}

impl Engine {
    /// Notes a new link on which this server will log in at a member of its group.
    pub(crate) fn require_proof(&mut self, conn: ConnId, host: &str, port: u16, kind: LinkKind) {
        let config = &self.state.config;
        let leads_to_member = match kind {
            LinkKind::Call => true,
            // Until the group has taken a replica in, its primary is the one that `replicaof` names.
            LinkKind::Primary | LinkKind::PrimarySnapshot => {
                self.state.replication.group().is_active() || config.cluster_enabled
            }
            LinkKind::Bus | LinkKind::Sentinel | LinkKind::Target => false,
        };
        let is_there = |node: &Node| {
            Peer::of(node).host == host && [node.port, node.plain_port].contains(&port)
        };
        let has_keys = match &self.state.cluster {
            Some(cluster) => {
                self.state.group.settings.have_user(members_user(config))
                    && cluster.nodes().by_name().any(is_there)
            }
            None => config.declares_group(),
        };
        if !has_keys || !leads_to_member {
            return;
        }
        let secrets = secrets(&self.state);
        if !matches!(secrets.front(), Some(Secret::Nothing)) {
            let address = address_name(host, port);
            let check = Check {
                secrets,
                is_logging_in: false,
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
        if let Next::Send(request) = check.ask() {
            self.links.send(conn, request.into());
        }
        true
    }

    /// Takes bytes of an answer. After the last one, the link goes to its user, or is closed.
    pub(crate) fn receive_proof(&mut self, now: Now, conn: ConnId, bytes: &[u8]) {
        let Some(check) = self.group.proofs.due.get_mut(&conn) else {
            return;
        };
        check.answer.extend(bytes.iter().take(ANSWER_BYTES_MAX));
        let len = match ReplyFramer::default().frame(&check.answer) {
            Ok(None) if check.answer.len() < ANSWER_BYTES_MAX => return,
            len => len.ok().flatten(),
        };
        let answer = core::mem::take(&mut check.answer);
        let reply = len.map(|len| RawReply(&answer[..len]));
        let user = members_user(&self.state.config);
        let forgives = self.state.replication.group().hears_old_release();
        let next = reply.map_or(Next::Refuse, |reply| check.on_reply(reply, user, forgives));
        match (next, check.ends.clone()) {
            (Next::Send(request), Some(_)) => self.links.send(conn, request.into()),
            (Next::Admit, Some((peer, local))) => {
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
