//! GROUP PROVE, of Reprise: a member shows another that it knows the password, before that one logs in.

use alloc::string::String;
use alloc::vec::Vec;

use crate::acl::DEFAULT;
use crate::cluster::{AddressProof, Provable as _, Token, address_name};
use crate::data::error::{CommandError, Outcome};
use crate::executor::server_state::Server;
use crate::face::Address;
use crate::features::acl::permission;
use crate::features::peers::peer_keys;
use crate::features::peers::state::calls::Peer;

/// `GROUP PROVE challenge proof proof`, sent by members. Their proofs name the address in `group`, and the one that it has
/// led to. Only a right one is answered, so that no stranger gets a proof from which to guess the password.
pub(crate) fn prove(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let is_member = s.state.config.declares_group();
    if !is_member && s.state.cluster.is_none() {
        return Err(crate::features::group::commands::NO_GROUP);
    }
    let token = |word: &[u8]| Token::try_from(word).map_err(|_| CommandError::SYNTAX);
    let (challenge, proofs) = (token(args[2])?, [token(args[3])?, token(args[4])?]);
    let of_group = s.state.group.settings.accepted_keys();
    let mut keys = Vec::from_iter(of_group.filter_map(peer_keys::of_password));
    // (The nodes of a cluster prove passwords on their bus.)
    if is_member {
        keys.extend(peer_keys::accepted(
            &s.state.config.masterauth,
            &s.state.acl,
            b"group|hello",
        ));
    }
    for address in &own_addresses(s) {
        let proof = |by_connector| AddressProof {
            challenge,
            by_connector,
            address,
        };
        if let Some(key) = keys.iter().find(|key| proof(true).is_proven(key, &proofs)) {
            s.session.out.bulk(&proof(false).prove(key));
            return Ok(());
        }
    }
    permission::log_failed_login(s, args[0], DEFAULT);
    Err(CommandError::fixed(
        "WRONGPASS The member has another password, or is behind NAT without replica-announce-ip and -port",
    ))
}

/// The addresses that lead to this server. A proof for any other was passed on by whoever holds that one.
fn own_addresses(s: &Server<'_>) -> Vec<String> {
    let seat = s.state.replication.group().own_seat();
    let mut addresses = Vec::from_iter(seat.map(|seat| address_name(&seat.host, seat.port)));
    if let Some(me) = s.state.cluster.as_deref().map(|it| it.nodes().me()) {
        addresses
            .extend([me.port, me.plain_port].map(|port| address_name(&Peer::of(me).host, port)));
    }
    if let Address::Ip(local) = &s.session.local {
        let config = &s.state.config;
        let ip = alloc::format!("{}", local.ip());
        let announced_host = match &*config.replica_announce_ip {
            "" => ip.clone(),
            host => host.to_ascii_lowercase(),
        };
        let announced_port = match config.replica_announce_port {
            0 => local.port(),
            port => port,
        };
        addresses.push(address_name(&ip, local.port()));
        addresses.push(address_name(&announced_host, announced_port));
    }
    addresses
}
