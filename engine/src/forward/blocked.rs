//! Commands that are blocked on keys whose slots move to another node.

use alloc::vec::Vec;

use crate::client::{Blocked, Waiting};
use crate::exec::blocking::refuse;
use crate::exec::gates::Verdict;
use crate::exec::parts::Parts;
use crate::exec::redirect;
use crate::exec::request::Request;
use crate::face::{ConnId, Now};
use crate::forward;

/// Redirects clients that are blocked on keys of slots that moved to another node.
pub(crate) fn redirect_moved(parts: &mut Parts, now: Now) {
    if parts.cluster.is_none() {
        return;
    }
    for conn in parts.keyspace.watches.waits.conns() {
        let Some(session) = parts.sessions.clients.get(conn) else {
            continue;
        };
        let Some(Blocked::Keys(waiting)) = session.blocked.as_deref() else {
            continue;
        };
        let args: Vec<&[u8]> = (waiting.args.iter().map(|a| a.of(&waiting.request))).collect();
        let number = usize::from(waiting.number);
        let command = parts.index.all()[number];
        let request = Request::new(&args, Some((number, command)));
        match redirect::check(parts, session, now, command, &request) {
            Some(Verdict::Redirect(error)) => refuse(parts, conn, now, &error.0),
            Some(Verdict::Forward) => forward_blocked(parts, conn, now, &waiting.clone()),
            _ => {}
        }
    }
}

/// Has a blocked command wait on the node that has its keys now. Its time-out begins anew.
fn forward_blocked(parts: &mut Parts, conn: ConnId, now: Now, waiting: &Waiting) {
    let Some(mut session) = parts.sessions.clients.take(conn) else {
        return;
    };
    let args: Vec<&[u8]> = (waiting.args.iter().map(|a| a.of(&waiting.request))).collect();
    let command = parts.index.all()[usize::from(waiting.number)];
    let begun = forward::begin(parts, &mut session, now, command, &args);
    parts.sessions.clients.put(session);
    match begun {
        Ok(()) => parts.keyspace.watches.waits.remove(conn, waiting),
        Err(error) => refuse(parts, conn, now, &error.0),
    }
}
