//! `SHUTDOWN FAILOVER` and `SHUTDOWN SAFE`: what a primary of a cluster does about its slots before it shuts down.
//!
//! It sends `CLUSTER FAILOVER` to its best replica, as an operator would. So no write is lost, and the replica may be a Redis
//! or Valkey. The shutdown itself begins when that is over.

use alloc::format;
use alloc::string::String;

use super::context::Context;
use super::state::{Moves, Retirement};
use crate::cluster::Cluster;
use crate::cluster::node::{Flags, Node};
use crate::config::ShutdownFlags;
use crate::face::{ConnId, LogLevel, Now};
use crate::features::peers::state::calls::{Calls, Peer};

/// How long a replica's victory may take to be heard after its time limit, in milliseconds.
const GRACE_MS: u64 = 1000;

/// Takes over a shutdown if its flags ask for that; whether it has.
pub(crate) fn begin(
    cx: &mut Context<'_>,
    now: Now,
    flags: ShutdownFlags,
    is_by_signal: bool,
) -> bool {
    let owns_slots = has_slots(cx.cluster);
    if !owns_slots || !(flags.failover || flags.safe) {
        return false;
    }
    let running = (cx.moves.retirement.take()).and_then(|earlier| earlier.failover);
    let failover = match running {
        None if flags.failover => ask_replica(cx, now),
        running => running,
    };
    cx.moves.retirement = Some(Retirement {
        flags,
        is_by_signal,
        failover,
    });
    true
}

/// Whether a shutdown waits here.
pub(crate) fn is_waiting(moves: &Moves) -> bool {
    moves.retirement.is_some()
}

/// Ends the wait, and returns the shutdown. A failover that has begun goes on.
pub(crate) fn end(moves: &mut Moves, calls: &mut Calls) -> Option<Retirement> {
    let retirement = moves.retirement.take()?;
    if let Some((call, _)) = retirement.failover {
        calls.close(call);
    }
    Some(retirement)
}

/// The shutdown that is to begin now, or the reason why it must not.
pub(crate) fn poll(cx: &mut Context<'_>, now: Now) -> Option<Result<Retirement, &'static str>> {
    let failover = cx.moves.retirement.as_ref()?.failover;
    let owns_slots = has_slots(cx.cluster);
    if let Some((call, until_us)) = failover.filter(|_| owns_slots) {
        let why = match cx.calls.success(call) {
            Err(why) => why,
            Ok(_) if now.mono_us >= until_us => String::from("it has not won in time"),
            Ok(_) => return None,
        };
        let text = format!("The replica has not taken over before the shutdown: {why}");
        cx.log(LogLevel::Warning, text);
    }
    let retirement = end(cx.moves, cx.calls)?;
    Some(
        match owns_slots && retirement.flags.safe && !retirement.flags.force {
            true => Err(
                "This is a master with slots, and the cluster could go down without it. Can't exit.",
            ),
            false => Ok(retirement),
        },
    )
}

fn has_slots(cluster: &Cluster) -> bool {
    cluster.nodes().me().votes()
}

fn ask_replica(cx: &mut Context<'_>, now: Now) -> Option<(ConnId, u64)> {
    let cluster = &*cx.cluster;
    let limit_ms = (cluster.settings().manual_failover_timeout_ms).saturating_add(GRACE_MS);
    let Some((id, peer)) = best_replica(cluster).map(|node| (node.id, Peer::of(node))) else {
        let text = "No replica can take over before the shutdown";
        cx.log(LogLevel::Warning, text);
        return None;
    };
    let text = format!("Asking replica {id} to take over before the shutdown");
    cx.log(LogLevel::Notice, text);
    let call = cx.call(peer);
    cx.calls.send(call, &[b"CLUSTER", b"FAILOVER"]);
    let until_us = now.mono_us.saturating_add(limit_ms.saturating_mul(1000));
    Some((call, until_us))
}

/// Of those that work and may be elected, the one with the newest data.
fn best_replica(cluster: &Cluster) -> Option<&Node> {
    let nodes = cluster.nodes();
    let unfit = Flags::FAIL.with(Flags::PFAIL).with(Flags::NOFAILOVER);
    (nodes.me().replicas.iter())
        .map(|key| nodes.node(*key))
        .filter(|node| !node.flags.any(unfit.with(Flags::NOADDR)))
        .max_by_key(|node| node.repl_offset)
}
