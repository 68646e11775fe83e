//! Answers the clients that have changed settings: when the change is committed, and in effect at the members that are present.

use alloc::format;
use alloc::string::String;

use crate::client::{Pending, alert};
use crate::executor::server_state::ServerState;
use crate::executor::state::sessions::Answer;
use crate::face::Now;
use crate::features::settings::state::{Reply, Waiter};

const UNCONFIRMED: &str =
    "IOERR No majority of the group has confirmed the change: it may or may not stay in effect";

pub(super) fn answer(state: &mut ServerState, now: Now) {
    if state.replication.group().leads() {
        (state.group.settings).on_committed(state.replication.allowed_replies());
    }
    let mut at = 0;
    while at < state.group.settings.waiters.len() {
        match outcome(state, now, at) {
            Some(outcome) => {
                let waiter = state.group.settings.waiters.remove(at);
                reply(state, waiter, outcome);
            }
            None => at += 1,
        }
    }
}

/// How the wait of the client at this place ends; `None` while it goes on.
fn outcome(state: &ServerState, now: Now, at: usize) -> Option<Result<(), String>> {
    let (group, settings) = (state.replication.group(), &state.group.settings);
    let waiter = &settings.waiters[at];
    let is_late = now.mono_us >= waiter.until_us;
    waiter.offset?;
    if !waiter.is_committed {
        return (is_late || !group.leads()).then(|| Err(UNCONFIRMED.into()));
    }
    let has_change = |fingerprint: u64| {
        let mut later = settings.waiters[at..].iter();
        fingerprint == settings.fingerprint() || later.any(|it| it.fingerprint == fingerprint)
    };
    // The client of a member may be at one that is catching up.
    let session = state.sessions.clients.get(waiter.conn);
    let is_elsewhere = session.is_some_and(|session| session.is(alert::FORWARDED));
    let lacking = group.settings_of_members().find(|member| {
        (is_elsewhere || !member.is_behind)
            && member.fingerprints.is_some_and(|it| !has_change(it.shared))
    });
    match lacking {
        Some(_) if !is_late => None,
        Some(member) if is_elsewhere => Some(Err(format!(
            "TIMEOUT The change is committed, but not yet in effect at {}",
            member.address
        ))),
        _ => Some(Ok(())),
    }
}

pub(super) fn reply(state: &mut ServerState, waiter: Waiter, outcome: Result<(), String>) {
    let conn = waiter.conn;
    let answer = match (&outcome, waiter.reply) {
        // No error can take the place of the replies of a transaction.
        (Err(_), Reply::Suspended) => return state.sessions.clients.doom(conn),
        (Err(error), _) => Answer::Error(error.as_bytes()),
        (Ok(()), Reply::Ok) => Answer::Ok,
        (Ok(()), Reply::Count(count)) => Answer::With(&move |out| out.int(count)),
        (Ok(()), Reply::Suspended) => Answer::Suspended,
    };
    state.complete(conn, Pending::Group, answer);
    if waiter.closes
        && let Some(session) = state.sessions.clients.get_mut(conn)
    {
        session.set(alert::CLOSING, true);
        if session.out.pending() == 0 {
            state.sessions.clients.doom(conn);
        }
    }
}
