//! Commands that are blocked on keys whose slots move to another node, or at a leader that has stepped down.

use alloc::format;
use alloc::vec::Vec;

use crate::client::{Blocked, Waiting, alert};
use crate::executor::blocking::refuse;
use crate::executor::gates::Verdict;
use crate::executor::request::Request;
use crate::executor::server_state::ServerState;
use crate::face::{ConnId, Now};
use crate::features::cluster::redirect;
use crate::features::forwarding;
use crate::resp::write_command;

/// Redirects clients that are blocked on keys of slots that moved to another node.
pub(crate) fn redirect_moved(state: &mut ServerState, now: Now) {
    if state.cluster.is_none() {
        return;
    }
    for conn in state.keyspace.watches.waits.conns() {
        let Some(session) = state.sessions.clients.get(conn) else {
            continue;
        };
        let Some(Blocked::Keys(waiting)) = session.blocked.as_deref() else {
            continue;
        };
        let args: Vec<&[u8]> = (waiting.args.iter().map(|a| a.of(&waiting.request))).collect();
        let number = usize::from(waiting.number);
        let command = state.index.all()[number];
        let request = Request::new(&args, Some((number, command)));
        match redirect::check(state, session, now, command, &request) {
            Some(Verdict::Redirect(error)) => refuse(state, conn, now, &error.0),
            Some(Verdict::Forward) => forward_blocked(state, conn, now, &waiting.clone()),
            _ => {}
        }
    }
}

/// Has a blocked command wait on the node that has its keys now. Its time-out begins anew.
fn forward_blocked(state: &mut ServerState, conn: ConnId, now: Now, waiting: &Waiting) {
    let Some(mut session) = state.sessions.clients.take(conn) else {
        return;
    };
    let args: Vec<&[u8]> = (waiting.args.iter().map(|a| a.of(&waiting.request))).collect();
    let command = state.index.all()[usize::from(waiting.number)];
    let begun = forwarding::begin(state, &mut session, now, command, &args);
    state.sessions.clients.put(session);
    match begun {
        Ok(()) => state.keyspace.watches.waits.remove(conn, waiting),
        Err(error) => refuse(state, conn, now, &error.0),
    }
}

/// This server no longer leads its group: has blocked commands pass the gates again, so that they wait at the next leader.
/// The timeouts of those on keys begin anew.
pub(crate) fn repeat_blocked(state: &mut ServerState, now: Now) {
    for conn in [
        state.keyspace.watches.waits.conns(),
        state.sessions.replica_waits().to_vec(),
    ]
    .concat()
    {
        let session = state.sessions.clients.get_mut(conn);
        let Some(session) = session.filter(|session| !session.is(alert::CLOSING)) else {
            continue;
        };
        let request = match session.blocked.as_deref() {
            Some(Blocked::Keys(waiting)) => {
                state.keyspace.watches.waits.remove(conn, waiting);
                waiting.request.to_vec()
            }
            Some(Blocked::Wait { wish, until_us }) => {
                let left_ms = until_us.map_or(0, |us| us.saturating_sub(now.mono_us) / 1000 + 1);
                let line = match wish.on_disk {
                    Some(local) => {
                        format!("WAITAOF {} {} {left_ms}", u8::from(local), wish.replicas)
                    }
                    None => format!("WAIT {} {left_ms}", wish.replicas),
                };
                let mut request = Vec::new();
                write_command(
                    &mut request,
                    &Vec::from_iter(line.split(' ').map(str::as_bytes)),
                );
                request
            }
            _ => continue,
        };
        forwarding::leader::put_in_front(session, request);
        state.sessions.unblock(conn);
    }
}
