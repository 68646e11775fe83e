//! CLUSTER CALL and GROUP CALL: a client sends another node a command that concerns that node, through this one.
//!
//! Unlike a forwarded command, such a command is sent once and to one node, and its answer is passed on as it is. The node
//! checks it as the client's user.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::state::NodeCall;
use super::state::pool::{Identity, Sharing, introduce};
use super::{answer, plan};
use crate::acl::Acl;
use crate::client::{Pending, Session};
use crate::cluster::Cluster;
use crate::cluster::node::NodeId;
use crate::config::Config;
use crate::executor::state::sessions::Sessions;
use crate::executor::state::view::view;
use crate::face::Now;
use crate::features::forwarding::state::Forwarding;
use crate::features::peers::state::calls::{Calls, Peer};
use crate::features::recording::authors;

view! {
    /// What calls to single nodes need.
    pub(crate) struct NodeCalls {
        reads { acl: Acl, cluster: Option<Box<Cluster>>, config: Config }
        writes { calls: Calls, forwarding: Forwarding, sessions: Sessions }
    }
}

/// Sends a command, and blocks its session until the reply is there.
pub(crate) fn begin(
    cx: &mut NodeCalls<'_>,
    session: &mut Session,
    now: Now,
    peer: Peer,
    blocks_at: Option<NodeId>,
    words: &[&[u8]],
) {
    let config = cx.config;
    let (identity, timeout_ms) = match cx.cluster {
        Some(_) => (
            Identity::of(cx.acl, session),
            config.cluster_forward_timeout,
        ),
        None => (
            Identity::in_group(cx.acl, session),
            config.group_command_timeout,
        ),
    };
    let lease = (cx.forwarding.pool).lease(cx.calls, config, peer, &identity);
    if cx.cluster.is_some() {
        let author = authors::author(cx.acl, session);
        introduce(cx.calls, lease.call, &author, Sharing::Alone);
    }
    cx.calls.send(lease.call, words);
    let deadline_us = now.mono_us + u64::from(timeout_ms) * 1000;
    let call = NodeCall {
        lease,
        deadline_us,
        blocks_at,
    };
    cx.forwarding.node_calls.insert(session.conn, call);
    session.begin_pending(Pending::Forwarded);
}

/// Answers the clients whose nodes have replied, or will not.
pub(crate) fn advance(cx: &mut NodeCalls<'_>, now: Now) {
    let (forwarding, calls) = (&mut *cx.forwarding, &mut *cx.calls);
    let is_alive = |id| {
        let node = (cx.cluster.as_deref()).and_then(|cluster| cluster.node_named(id));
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
        match result.is_ok() && cx.cluster.is_some() && !calls.has_ended(call.lease.call) {
            true => forwarding.pool.give_back(call.lease, now),
            false => calls.close(call.lease.call),
        }
        let failure = |why| plan::error(&format!("IOERR The node has not answered: {why}"));
        let reply = result.unwrap_or_else(failure);
        answer(&mut cx.sessions.clients, conn, &reply);
    }
}
