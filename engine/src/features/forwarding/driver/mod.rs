//! Passes on the commands that are blocked on keys whose slots move to another node, or at a leader that has stepped down.

mod tunnels;

use alloc::format;
use alloc::vec::Vec;

use crate::client::{Blocked, Waiting, alert};
use crate::engine::Engine;
use crate::executor::blocking::refuse;
use crate::executor::gates::Verdict;
use crate::executor::request::Request;
use crate::face::{ConnId, Now};
use crate::features::cluster::redirect;
use crate::features::cluster::redirect::Routing;
use crate::features::forwarding;
use crate::resp::write_command;

impl Engine {
    /// Redirects clients that are blocked on keys of slots that moved to another node.
    pub(crate) fn redirect_moved(&mut self, now: Now) {
        if self.state.cluster.is_none() {
            return;
        }
        for conn in self.state.keyspace.watches.waits.conns() {
            let Some(session) = self.state.sessions.clients.get(conn) else {
                continue;
            };
            let Some(Blocked::Keys(waiting)) = session.blocked.as_deref() else {
                continue;
            };
            let args: Vec<&[u8]> = (waiting.args.iter().map(|a| a.of(&waiting.request))).collect();
            let number = usize::from(waiting.number);
            let command = self.state.index.all()[number];
            let request = Request::new(&args, Some((number, command)));
            match redirect::check(&Routing!(self.state), session, now, command, &request) {
                Some(Verdict::Redirect(error)) => refuse(&mut self.state, conn, now, &error.0),
                Some(Verdict::Forward) => self.forward_blocked(conn, now, &waiting.clone()),
                _ => {}
            }
        }
    }

    /// Has a blocked command wait on the node that has its keys now. Its timeout begins anew.
    fn forward_blocked(&mut self, conn: ConnId, now: Now, waiting: &Waiting) {
        let Some(mut session) = self.state.sessions.clients.take(conn) else {
            return;
        };
        let args: Vec<&[u8]> = (waiting.args.iter().map(|a| a.of(&waiting.request))).collect();
        let command = self.state.index.all()[usize::from(waiting.number)];
        let begun = forwarding::begin(&mut self.state, &mut session, now, command, &args);
        self.state.sessions.clients.put(session);
        match begun {
            Ok(()) => self.state.keyspace.watches.waits.remove(conn, waiting),
            Err(error) => refuse(&mut self.state, conn, now, &error.0),
        }
    }

    /// This server no longer leads its group: has blocked commands pass the gates again, so that they wait at the next leader.
    pub(crate) fn repeat_blocked(&mut self) {
        for conn in [
            self.state.keyspace.watches.waits.conns(),
            self.state.sessions.replica_waits().to_vec(),
        ]
        .concat()
        {
            let session = self.state.sessions.clients.get_mut(conn);
            let Some(session) = session.filter(|session| !session.is(alert::CLOSING)) else {
                continue;
            };
            let (request, until_us) = match session.blocked.as_deref() {
                Some(Blocked::Keys(waiting)) => {
                    self.state.keyspace.watches.waits.remove(conn, waiting);
                    (waiting.request.to_vec(), waiting.until_us)
                }
                Some(Blocked::Wait { wish, until_us }) => {
                    let line = match wish.on_disk {
                        Some(local) => format!("WAITAOF {} {} 0", u8::from(local), wish.replicas),
                        None => format!("WAIT {} 0", wish.replicas),
                    };
                    let mut request = Vec::new();
                    write_command(
                        &mut request,
                        &Vec::from_iter(line.split(' ').map(str::as_bytes)),
                    );
                    (request, *until_us)
                }
                _ => continue,
            };
            session.keep_deadline(until_us);
            crate::executor::request::put_in_front(session, request);
            self.state.sessions.unblock(conn);
        }
    }
}
