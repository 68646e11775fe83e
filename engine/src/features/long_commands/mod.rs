//! Takes over long commands ([`crate::data::long`]), whose [`steps`] run at the end of each turn.
//!
//! The client is blocked ([`Blocked::Steps`]), so its later commands wait, and so do its invalidations.
//!
//! A read is counted, shown to monitors and remembered for client-side caching when it begins, and its reply is held
//! for the journal as of then. The steps only write the reply.
//!
//! A write has no effect until its result is prepared. Then it is processed like a new request, gates and all, and
//! journalled as it came. Writes that name one of its sources wait meanwhile ([`crate::executor::locks`]), or the result would be
//! of no use. One write is prepared at a time, so that the waiting writes run between two long ones.
//!
//! A command that leaves [`Work::Wait`] has done a part of its work, without a reply, and is processed again in its turn. So is a
//! write that lacks memory, when keys were evicted for it ([`Work::Evict`]).
//!
//! [`inner`] and [`interleaving`] do the same for the commands of transactions, scripts and the primary.

pub(crate) mod inner;
pub(crate) mod interleaving;
pub(crate) mod state;
pub(crate) mod steps;
#[cfg(test)]
mod tests;
pub(crate) mod used_keys;

use alloc::boxed::Box;
use reprise_keyspace::module::query::Reply;

use crate::client::{Blocked, Holder, Session, Until};
use crate::data::error::CommandError;
use crate::data::keyspace::Keyspace;
use crate::data::long::{Handover, Product, Views, Work};
use crate::executor::conditions::Conditions;
use crate::executor::locks::Locking;
use crate::executor::state::key_locks::KeyLocks;
use crate::executor::state::sessions::Sessions;
use crate::executor::state::suspended::Suspended;
use crate::executor::state::view::view;
use crate::face::ConnId;
use crate::features::long_commands::state::LongCommands;
use crate::store::Store;
use state::{Call, KeptRequest, PartOf, abandon};

view! {
    /// The queue of long commands, with their sessions, values and locks.
    pub(crate) struct LongWork {
        writes {
            conditions: Conditions,
            keyspace: Keyspace,
            locks: KeyLocks,
            long: LongCommands,
            sessions: Sessions,
        }
    }
}

/// Takes over what the handler of the command that just ran has left to do. Returns whether the command has taken
/// effect.
#[cold]
pub(crate) fn begin(
    cx: &mut LongWork<'_>,
    session: &mut Session,
    number: usize,
    args: &[&[u8]],
) -> bool {
    let is_write = matches!(cx.keyspace.long.begun, Some(Work::Build(..)));
    let is_repeated = matches!(cx.keyspace.long.begun, Some(Work::Wait | Work::Evict(_)));
    let allowed = cx.keyspace.long.allowed;
    if allowed.any() || allowed.repeats {
        // The transaction, script or stream that has allowed the steps takes the work over.
        return !is_write && !is_repeated;
    }
    if is_write && cx.locks.has_long_write() {
        let handover = &mut cx.keyspace.long;
        (handover.begun, handover.request) = (None, None);
        session.is_held_up = true;
        session.long_write_at = session.commands;
        (cx.sessions).postpone(session, Until::Unlocked(Holder::LongWrite));
        return false;
    }
    if let Some((request, work)) = take_begun(&mut cx.keyspace.long, number, args) {
        let call = Call::new(session.conn, request, &work, PartOf::Nothing);
        block(session);
        enqueue(cx, call, work);
    }
    !is_write && !is_repeated
}

/// Writes the reply of a pending command, such as a forwarded query, in steps.
pub(crate) fn reply_in_steps(
    cx: &mut LongWork<'_>,
    conn: ConnId,
    request: KeptRequest,
    reply: Reply,
) {
    let Some(session) = cx.sessions.clients.get_mut(conn) else {
        return;
    };
    block(session);
    let work = Work::Reply(Views::new(session.db, &[], &[]), reply);
    let call = Call::new(conn, request, &work, PartOf::Nothing);
    enqueue(cx, call, work);
}

/// Takes the work that a command's handler has left, with the request that it belongs to.
fn take_begun(
    handover: &mut Handover,
    number: usize,
    args: &[&[u8]],
) -> Option<(KeptRequest, Work)> {
    let work = handover.begun.take()?;
    let request = match handover.request.take() {
        Some((bytes, args)) => KeptRequest {
            number,
            bytes,
            args,
        },
        None => KeptRequest::new(number, args),
    };
    Some((request, work))
}

fn block(session: &mut Session) {
    session.is_held_up = true;
    session.blocked = Some(Box::new(Blocked::Steps));
}

/// Queues a command for its steps. A write also locks its sources.
fn enqueue(cx: &mut LongWork<'_>, call: Call, work: Work) {
    if let Work::Build(views, _) = &work {
        Locking!(cx).lock(Holder::LongWrite, views.db, &views.keys);
        cx.locks.lock_patterns(views.lookups.clone());
    }
    cx.long.queue.push_back((call, work));
}

/// Frees a result that was prepared in vain.
fn release(store: &mut Store, views: Views, unused: Result<Product, CommandError>) {
    views.release(store);
    if let Ok(product) = unused {
        product.release(store);
    }
}

/// Gives up the command of a connection that has ended.
pub(crate) fn forget(cx: &mut LongWork<'_>, conn: ConnId) {
    let at = (cx.long.queue.iter()).position(|(call, _)| call.waiting() == Some(conn));
    let Some((mut call, work)) = at.and_then(|at| cx.long.queue.remove(at)) else {
        return;
    };
    if matches!(work, Work::Build(..)) {
        Locking!(cx).release(Holder::LongWrite);
    }
    abandon(&mut cx.keyspace.store, work);
    if let PartOf::Reply(_, reads) = call.part_of {
        (reads.into_iter()).for_each(|(_, work)| abandon(&mut cx.keyspace.store, work));
    }
    // (Invalidations that were redirected to the closed client go back, so that their owners hear of the broken redirection.)
    let tracking = &mut cx.keyspace.watches.tracking;
    call.notices.append(&mut tracking.take_due());
    tracking.put_back(call.notices);
}

/// Checks that the queue has a command for exactly the clients that are [blocked in steps](Blocked::Steps).
pub(crate) fn invariants(
    keyspace: &Keyspace,
    locks: &KeyLocks,
    long: &LongCommands,
    clients: &[&Session],
    suspended: &Suspended,
) {
    let is_stepping = |s: &&Session| s.blocked.as_deref() == Some(&Blocked::Steps);
    let stepping = clients.iter().copied().filter(is_stepping);
    let is_first_suspended = long
        .queue
        .front()
        .is_some_and(|(call, _)| call.waiting().is_none());
    assert_eq!(is_first_suspended, suspended.interleaving.is_some());
    let others = long.queue.iter().skip(is_first_suspended.into());
    let of_clients = others.clone().filter(|(call, _)| !call.is_of_primary());
    assert_eq!(stepping.count(), of_clients.count());
    let writes = others.filter(|(_, work)| matches!(work, Work::Build(..)));
    assert_eq!(writes.count(), usize::from(locks.has_long_write()));
    let handover = &keyspace.long;
    assert!(long.stepped.is_none() && handover.begun.is_none() && handover.prepared.is_none());
    assert!(!handover.allowed.any());
}
