//! CLUSTER CALL and GROUP CALL, of Reprise: which node a client may [ask](crate::features::forwarding::node_call) what. And
//! CLUSTER AUTHOR, by which that node learns of the client.

use alloc::borrow::ToOwned as _;
use alloc::boxed::Box;
use alloc::vec::Vec;

use super::node_call;
use crate::changes::{Author, Protocol};
use crate::client::alert;
use crate::cluster::node::NodeId;
use crate::data::error::{CommandError, Outcome};
use crate::executor::request::resolve;
use crate::executor::server_state::Server;
use crate::executor::table::{Properties, flag};
use crate::features::acl::permission;
use crate::features::cluster::commands as cluster;
use crate::features::forwarding::node_call::NodeCalls;
use crate::features::group::commands as group;
use crate::features::group::gate::needs_leader;
use crate::features::peers::state::calls::Peer;
use crate::features::recording::authors::{self, NAME_BYTES};
use crate::features::slot_moves::commands::NOT_ALL_RIGHTS;
use crate::value::number::parse_i64;

/// `CLUSTER AUTHOR id RESP | MEMCACHED address name user ALONE | SHARED`, which a node sends ahead of each command of a client.
/// It gives no rights. The last word says whether the command [shares](super::state::queues) the connection.
pub(crate) fn author(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    cluster::cluster_and_session(s)?;
    if s.session.is(alert::LIMITED) && !s.session.acts_for_client {
        return Err(NOT_ALL_RIGHTS);
    }
    let id = parse_i64(args[2]).filter(|id| *id > 0);
    let id = id.ok_or(CommandError::SYNTAX)?.cast_unsigned();
    let protocol = match args[3] {
        b"RESP" => Protocol::Resp,
        b"MEMCACHED" => Protocol::Memcached,
        _ => return Err(CommandError::SYNTAX),
    };
    s.session.is_shared = match args[7] {
        b"ALONE" => false,
        b"SHARED" => true,
        _ => return Err(CommandError::SYNTAX),
    };
    // It may have had another name or user when it last wrote, on any connection.
    authors::forget(&mut s.state.keyspace.effects, id);
    // (The memory of the last author is used again.)
    let author = s.session.author.get_or_insert_with(|| {
        Box::new(Author {
            id,
            protocol,
            address: Vec::new(),
            name: Vec::new(),
            user: Vec::new(),
        })
    });
    (author.id, author.protocol) = (id, protocol);
    let texts = [&mut author.address, &mut author.name, &mut author.user];
    for (text, word) in texts.into_iter().zip(&args[4..]) {
        word[..word.len().min(NAME_BYTES)].clone_into(text);
    }
    s.session.out.ok();
    Ok(())
}

/// `CLUSTER CALL node-id command [argument …]`.
pub(crate) fn in_cluster(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (cluster, _) = cluster::cluster_and_session(s)?;
    let id = NodeId::parse(args[2]);
    let node = id.and_then(|id| cluster.node_named(id));
    let node = node.ok_or_else(|| CommandError::showing(&[b"ERR Unknown node ", args[2]]))?;
    if node.failed() {
        return Err(CommandError::fixed("IOERR The node has failed"));
    }
    let peer = Peer::of(node);
    call(s, peer, id, &args[3..])
}

/// `GROUP CALL host:port command [argument …]`.
pub(crate) fn in_group(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    group::need_group(s)?;
    if s.state.cluster.is_some() {
        return Err(CommandError::fixed(
            "ERR This server is a node of a cluster: use CLUSTER CALL",
        ));
    }
    let (address, group) = (group::endpoint(args[2])?, s.state.replication.group());
    if !group.is_active() {
        return Err(group::STARTING);
    }
    // Only a member may get this server's password.
    if !(group.view(s.now).members.iter()).any(|member| member.address == address) {
        return Err(CommandError::fixed(
            "ERR The group has no such member: see GROUP STATUS",
        ));
    }
    let (host, port) = (address.host, address.port);
    call(s, Peer { host, port }, None, &args[3..])
}

fn call(s: &mut Server<'_>, peer: Peer, id: Option<NodeId>, words: &[&[u8]]) -> Outcome {
    let found = resolve(words, s.state.index.find(words[0]))?;
    // In a group, a read would wait for the leader.
    let is_local = s.state.cluster.is_some() || !needs_leader(found.1);
    if !found.1.has(Properties::CALLABLE) || !is_local {
        return Err(CommandError::fixed(
            "ERR This command cannot be sent to another node",
        ));
    }
    permission::check_inner(s, found, words)?;
    if s.session
        .is(alert::TRUSTED | alert::FORWARDED | alert::REPLICA | alert::MONITORS)
    {
        return Err(CommandError::fixed(
            "ERR This connection cannot wait for another node",
        ));
    }
    // (Nobody would get the reply.)
    if !s.session.is(alert::MUTED) {
        s.session.has_forwarded_writes |= found.1.is(flag::WRITE);
        let blocks_at = id.filter(|_| found.1.is(flag::BLOCKING));
        node_call::begin(
            &mut NodeCalls!(s.state),
            s.session,
            s.now,
            peer,
            blocks_at,
            words,
        );
    }
    Ok(())
}
