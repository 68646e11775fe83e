//! CLUSTER CALL and GROUP CALL: a client sends another node a command that concerns that node, through this one.
//!
//! Unlike a forwarded command, such a command is sent once and to one node, and its answer is passed on as it is. The node
//! checks it as the client's user.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::state::NodeCall;
use super::state::pool::Identity;
use super::{answer, plan};
use crate::client::{Pending, Session};
use crate::cluster::node::NodeId;
use crate::executor::server_state::ServerState;
use crate::face::Now;
use crate::features::peers::state::calls::Peer;

/// Sends a command, and blocks its session until the reply is there.
pub(crate) fn begin(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    peer: Peer,
    blocks_at: Option<NodeId>,
    words: &[&[u8]],
) {
    let config = &state.config;
    let (identity, timeout_ms) = match state.cluster {
        Some(_) => (
            Identity::of(&state.acl, session),
            config.cluster_forward_timeout,
        ),
        None => (
            Identity::in_group(&state.acl, session),
            config.group_command_timeout,
        ),
    };
    let lease = (state.forwarding.pool).lease(&mut state.calls, config, peer, &identity);
    state.calls.send(lease.call, words);
    let deadline_us = now.mono_us + u64::from(timeout_ms) * 1000;
    let call = NodeCall {
        lease,
        deadline_us,
        blocks_at,
    };
    state.forwarding.node_calls.insert(session.conn, call);
    session.begin_pending(Pending::Forwarded);
}

/// Answers the clients whose nodes have replied, or will not.
pub(crate) fn advance(state: &mut ServerState, now: Now) {
    let (forwarding, calls) = (&mut state.forwarding, &mut state.calls);
    let is_alive = |id| {
        let node = (state.cluster.as_deref()).and_then(|cluster| cluster.node_named(id));
        node.is_some_and(|node| !node.failed())
    };
    let mut ended = Vec::new();
    for (conn, call) in &forwarding.node_calls {
        match calls.reply(call.lease.call) {
            Ok(Some(reply)) => ended.push((*conn, Ok(reply))),
            Ok(None) if now.mono_us < call.deadline_us || call.blocks_at.is_some_and(is_alive) => {}
            Ok(None) => ended.push((*conn, Err(String::from("the time is up")))),
            Err(why) => ended.push((*conn, Err(why.into()))),
        }
    }
    for (conn, result) in ended {
        let call = forwarding.node_calls.remove(&conn).expect("it was there");
        // A group keeps idle connections only to its leader, which waits for their end before it exits.
        match result.is_ok() && state.cluster.is_some() && !calls.has_ended(call.lease.call) {
            true => forwarding.pool.give_back(call.lease, now),
            false => calls.close(call.lease.call),
        }
        let failure = |why| plan::error(&format!("IOERR The node has not answered: {why}"));
        let reply = result.unwrap_or_else(failure);
        answer(&mut state.sessions.clients, conn, &reply);
    }
}
