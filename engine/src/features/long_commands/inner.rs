//! Long commands inside transactions, scripts and the primary's stream.
//!
//! A long read of a transaction takes its views of the values when its turn comes. Its reply is written after the
//! transaction has ended, into a gap in the reply of EXEC.
//!
//! If nothing has been changed before a long write, the transaction or script is given up, as if
//! it had not begun, and is executed anew when the result is there. The write uses the result if it has the same arguments and
//! its sources are the same; otherwise it runs at once. The primary's stream is held in the same way. For the
//! later writes of clients, and for the reads of scripts, see [`super::interleaving`].

use alloc::boxed::Box;
use alloc::collections::VecDeque;

use super::state::{Begun, Call, KeptRequest, LongCommands, PartOf, Prepared, abandon};
use super::{LongWork, block, enqueue, release, take_begun};
use crate::client::{Session, alert};
use crate::data::error::CommandError;
use crate::data::keyspace::Keyspace;
use crate::data::long::{Allowed, Handover, Product, Views, Work};
use crate::executor::state::suspended::Suspended;
use crate::executor::table::{Command, flag};
use crate::face::ConnId;

/// Whether a client has no special mode, such as subscriptions, CLIENT REPLY OFF or ASKING.
pub(crate) fn is_plain(session: &Session) -> bool {
    session.alerts & !(alert::ORDINARY | alert::MULTI) == 0
}

/// Whether a command changes nothing that anybody could see, apart from the selected database.
#[inline]
pub(crate) fn can_be_repeated(command: &Command) -> bool {
    match command.is_on_data() {
        // (`PFCOUNT` stores its result.)
        true => command.flags & (flag::READONLY | flag::MAY_REPLICATE) == flag::READONLY,
        false => command.is(flag::NO_STATE),
    }
}

/// To be called before an inner command: says what it may do in steps, and hands over its prepared result, if any.
#[inline]
pub(crate) fn before(
    long: &mut LongCommands,
    keyspace: &mut Keyspace,
    db: usize,
    args: &[&[u8]],
    mut allowed: Allowed,
) {
    if long.prepared.is_some() {
        allowed.writes = false;
        hand_over(long, keyspace, db, args);
    }
    keyspace.long.allowed = allowed;
}

#[cold]
fn hand_over(long: &mut LongCommands, keyspace: &mut Keyspace, db: usize, args: &[&[u8]]) {
    let is_its = |p: &mut Box<Prepared>| p.views.db == db && p.request.words() == args;
    if let Some(prepared) = long.prepared.take_if(is_its) {
        keyspace.long.prepared = Some((prepared.views, prepared.result));
    }
}

/// To be called after an inner command: returns the work that it has left to do.
#[inline]
pub(crate) fn after(keyspace: &mut Keyspace, number: usize, args: &[&[u8]]) -> Option<Box<Begun>> {
    let handover = &mut keyspace.long;
    handover.allowed = Allowed::default();
    if handover.prepared.is_none() && handover.begun.is_none() {
        return None;
    }
    take_over(keyspace, number, args)
}

#[cold]
fn take_over(keyspace: &mut Keyspace, number: usize, args: &[&[u8]]) -> Option<Box<Begun>> {
    if let Some((views, unused)) = keyspace.long.prepared.take() {
        release(&mut keyspace.store, views, unused);
    }
    take_begun(&mut keyspace.long, number, args)
        .map(|(request, work)| Box::new(Begun { request, work }))
}

/// Hands the long write of a transaction from the primary on to that transaction's EXEC, which has had no effect yet.
pub(crate) fn pass_on(handover: &mut Handover, write: Begun) {
    handover.allowed.writes = true;
    handover.begun = Some(write.work);
    handover.request = Some((write.request.bytes, write.request.args));
}

/// Blocks a client until a write of its request is prepared, and then executes the request again.
pub(crate) fn prepare(
    cx: &mut LongWork<'_>,
    session: &mut Session,
    request: KeptRequest,
    write: Begun,
) {
    let call = Call::new(
        session.conn,
        write.request,
        &write.work,
        PartOf::Request(request),
    );
    block(session);
    if cx.locks.has_long_write() {
        abandon(&mut cx.keyspace.store, write.work);
        return enqueue(cx, call, Work::Wait);
    }
    enqueue(cx, call, write.work);
}

/// Prepares a write of the primary, whose stream is held meanwhile. No other write may be under way.
pub(crate) fn prepare_for_primary(cx: &mut LongWork<'_>, link: ConnId, write: Begun) {
    let call = Call::new(link, write.request, &write.work, PartOf::Stream);
    enqueue(cx, call, write.work);
}

/// After a transaction: blocks its client until the replies of these reads are written, each at its position in the output.
/// A read fails if, at its end, the client has more than `unread_bytes_max` to read.
pub(crate) fn reply_later(
    cx: &mut LongWork<'_>,
    session: &mut Session,
    reads: impl DoubleEndedIterator<Item = (u64, Box<Begun>)>,
    unread_bytes_max: u64,
) {
    let mut calls = VecDeque::new();
    for (position, read) in reads.rev() {
        let part_of = PartOf::Reply(session.out.split_off(position), VecDeque::new());
        let mut call = Call::new(session.conn, read.request, &read.work, part_of);
        call.unread_bytes_max = unread_bytes_max;
        calls.push_front((call, read.work));
    }
    if let Some((mut first, work)) = calls.pop_front() {
        if let PartOf::Reply(_, later) = &mut first.part_of {
            *later = calls;
        }
        block(session);
        enqueue(cx, first, work);
    }
}

/// Keeps the result of a write until it is executed again.
pub(super) fn keep_prepared(
    long: &mut LongCommands,
    keyspace: &mut Keyspace,
    suspended: &Suspended,
    request: KeptRequest,
    views: Views,
    result: Result<Product, CommandError>,
) {
    drop_prepared(long, keyspace, suspended);
    let prepared = Prepared {
        request,
        views,
        result,
    };
    long.prepared = Some(Box::new(prepared));
}

/// Frees a prepared result that was not used, unless its transaction or script is still running.
#[inline]
pub(crate) fn drop_prepared(
    long: &mut LongCommands,
    keyspace: &mut Keyspace,
    suspended: &Suspended,
) {
    if let Some(unused) = (long.prepared).take_if(|_| !suspended.owns_data()) {
        release(&mut keyspace.store, unused.views, unused.result);
    }
}
