//! Keeps a client's `WATCH` across a change of leader.
//!
//! The client's member watches the keys in its own data, too. It begins before the leader does, and its data is never ahead, so it
//! misses no change. The next leader watches the keys from when the client's session is opened there. Once the member's data has
//! reached that point, the two watches leave no gap.

use crate::client::Session;
use crate::executor::server_state::ServerState;
use crate::executor::transaction;
use crate::face::Now;
use crate::features::forwarding::state::relays::Watches;
use crate::features::group::gate::{self as leader_gate, Membership};

/// Whether a transaction may be sent to the leader.
pub(super) enum Outlook {
    /// The leader can tell whether its watched keys have changed.
    Send,
    /// This server's data is behind.
    Wait,
    /// A key has changed, or nobody can tell.
    Abort,
}

/// A client's `WATCH` of these keys is about to be sent on the open tunnel.
pub(super) fn begin(state: &mut ServerState, session: &mut Session, keys: &[&[u8]]) {
    for key in keys {
        transaction::watch_copy(&mut state.keyspace, session, session.db, key);
    }
    let tunnel = state.forwarding.relays.tunnel.as_mut();
    let mirror = tunnel.and_then(|tunnel| tunnel.mirrors.get_mut(&session.conn));
    if let Some(mirror) = mirror.filter(|it| it.watches == Watches::None) {
        mirror.watches = Watches::Kept;
    }
}

/// A client's `EXEC` is about to be sent on the open tunnel.
pub(super) fn outlook(state: &ServerState, session: &Session, now: Now) -> Outlook {
    let tunnel = state.forwarding.relays.tunnel.as_ref();
    let tunnel = tunnel.expect("it is open");
    match tunnel.mirrors[&session.conn].watches {
        Watches::None | Watches::Kept => return Outlook::Send,
        Watches::Lost => return Outlook::Abort,
        Watches::Restored => {}
    }
    if !leader_gate::has_data(&Membership!(state))
        || transaction::watched_changed(state, session, now)
    {
        return Outlook::Abort;
    }
    let since = tunnel.welcomed_at;
    let has_caught_up = state.replication.ids().shares(&tunnel.history, since)
        && state.keyspace.journal.end() >= since
        && !state.suspended.owns_data();
    match has_caught_up {
        true => Outlook::Send,
        false => Outlook::Wait,
    }
}
