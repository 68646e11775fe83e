//! Which commands are [forwarded](crate::features::forwarding) instead of redirected, with `cluster-forward`.

use alloc::format;
use alloc::vec::Vec;

use super::state::Merge;
use crate::client::{Session, alert};
use crate::config::Config;
use crate::data::error::CommandError;
use crate::executor::table::{Begin, Command, Find, Handler, KeySpec, Properties, flag, tip};
use crate::face::Address;

/// Whether a session's commands are forwarded. Those of a client that follows an ASK are not, nor those of one with a
/// cache, which other nodes would not invalidate.
#[inline]
pub(crate) fn is_on(config: &Config, session: &Session) -> bool {
    (session.forwards)
        .unwrap_or_else(|| config.cluster_forward || is_on_forward_port(config, session))
        && !session.is(alert::ASKING | alert::REPLICA | alert::MONITORS | alert::DEBUGS)
        && session.tracking.is_none()
}

#[inline]
fn is_on_forward_port(config: &Config, session: &Session) -> bool {
    let port = config.cluster_forward_port;
    port != 0 && matches!(&session.local, Address::Ip(at) if at.port() == port)
}

/// For a command that can be divided by its keys: the words for each key, and how replies are merged.
pub(crate) fn division(command: &Command) -> Option<(usize, Merge)> {
    let [
        KeySpec {
            begin: Begin::Index(1),
            find: Find::Range { last: -1, step, .. },
            ..
        },
    ] = command.keys
    else {
        return None;
    };
    let merge = || merge_by_tips(command).unwrap_or(Merge::Gather(Vec::new()));
    command.has_tip(tip::MULTI_SHARD).then(|| (*step, merge()))
}

/// How the replies of several shards are merged; `None` if they are lists.
pub(crate) fn merge_by_tips(command: &Command) -> Option<Merge> {
    match command.has_tip(tip::SUM) {
        true => Some(Merge::Sum),
        false => command.has_tip(tip::ALL_SUCCEEDED).then_some(Merge::Same),
    }
}

/// Whether a command that this node cannot execute can be forwarded, or queued for a transaction that can be.
pub(crate) fn is_possible(command: &Command, is_queued: bool, has_several_slots: bool) -> bool {
    !command.has(Properties::BOUND_TO_NODE)
        && (!has_several_slots || !is_queued && division(command).is_some())
}

/// The error for a command that would hold up others on a [shared connection](super::state::queues).
pub(crate) const WOULD_WAIT: &[u8] = b"TRYAGAIN The command needs a connection of its own";

/// Whether a command may share its connection. A long read can be given up when it has begun, but a long write cannot.
pub(crate) fn may_share(command: &Command) -> bool {
    matches!(command.handler, Handler::Data(_))
        && !command.is(flag::BLOCKING)
        && (!command.may_write() || command.is_quick())
}

/// Whether commands of other clients follow this one on a session's connection.
pub(crate) fn has_followers(session: &Session, command: &Command) -> bool {
    session.is_shared && may_share(command) && !session.is(alert::MULTI)
}

/// The error for a command that does not mean the same on the one node that executes a transaction.
pub(crate) fn not_in_transaction(command: &Command) -> CommandError {
    let name = command.name;
    CommandError::text(format!(
        "ERR A transaction with '{name}' cannot be forwarded"
    ))
}

pub(crate) const CROSS_SLOT_TEXT: &str = "CROSSSLOT Keys in request don't hash to the same slot";
pub(crate) const CROSS_SLOT: CommandError = CommandError::fixed(CROSS_SLOT_TEXT);
