//! The gate of a primary with `min-replicas-to-ack`: what a command's reply has to wait for.

use smallvec::SmallVec;

use super::state::unacknowledged::UnacknowledgedKeys;
use crate::client::{ReplyWait, Session};
use crate::data::keyspace::Keyspace;
use crate::executor::exec_conditions;
use crate::executor::server_state::Conditions;
use crate::executor::state::suspended::Suspended;
use crate::executor::state::view::view;
use crate::executor::table::{Command, Index, flag};
use crate::features::long_commands::used_keys::{each_use, names_all_it_uses};
use crate::replication::{Replication, to_acknowledge};

view! {
    /// What decides for which replicas a reply waits.
    pub(crate) struct Acknowledging {
        reads {
            conditions: Conditions,
            index: Index,
            replication: Replication,
            suspended: Suspended,
        }
        writes { keyspace: Keyspace }
    }
}

/// Notes what the reply to a command waits for that has passed the other gates. `flags`: its effective ones, or its
/// transaction's.
pub(crate) fn set_reply_wait(
    cx: &mut Acknowledging<'_>,
    session: &mut Session,
    (command, flags): (&'static Command, u32),
    args: &[&[u8]],
) {
    let may_run_writes =
        flags & (flag::SCRIPT | flag::MAY_REPLICATE) == flag::SCRIPT | flag::MAY_REPLICATE;
    let may_write = flags & flag::WRITE != 0 || may_run_writes;
    let only_reads = flags & (flag::READONLY | flag::SCRIPT) != 0 && !may_write;
    let wait = if only_reads && shows_only_acknowledged(cx, session, command, args) {
        ReplyWait::ChangesAfter(cx.keyspace.journal.data_end())
    } else {
        ReplyWait::Journal
    };
    // A request of memcached's may pass the gates as several commands.
    session.reply_wait = session.reply_wait.and(wait);
}

fn shows_only_acknowledged(
    cx: &mut Acknowledging<'_>,
    session: &Session,
    command: &Command,
    args: &[&[u8]],
) -> bool {
    match &session.multi {
        Some(multi) if command.is(flag::EXEC) => {
            session.watched.is_empty()
                && !exec_conditions::are_in(args)
                && multi.queue.iter().all(|queued| {
                    let command = cx.index.all()[usize::from(queued.number)];
                    let args = queued.args.iter().map(|arg| arg.of(&queued.request));
                    reads_acknowledged_keys(cx, command, &SmallVec::<_, 8>::from_iter(args))
                })
        }
        _ => reads_acknowledged_keys(cx, command, args),
    }
}

fn reads_acknowledged_keys(cx: &mut Acknowledging<'_>, command: &Command, args: &[&[u8]]) -> bool {
    let acknowledged = cx.replication.allowed_replies();
    let hasher = *cx.keyspace.store.hasher();
    let Some(keys) = cx.keyspace.reader_mut::<UnacknowledgedKeys>() else {
        return false;
    };
    let mut are_acknowledged = !command.is(flag::WRITE) && names_all_it_uses(command, args);
    each_use(command, args, |at, _| {
        are_acknowledged = are_acknowledged && !keys.contains(hasher.hash(args[at]), acknowledged);
    });
    are_acknowledged
}

/// After a turn: replies may show the journal up to this offset.
pub(crate) fn after_turn(cx: &mut Acknowledging<'_>, acknowledged: u64) {
    let is_needed =
        cx.conditions.intersects(Conditions::ACKNOWLEDGED) && !cx.replication.group().is_active();
    let keyspace = &mut *cx.keyspace;
    if is_needed && keyspace.reader::<UnacknowledgedKeys>().is_none() {
        keyspace.add_reader(alloc::boxed::Box::new(UnacknowledgedKeys::default()));
    }
    let is_journalled = !cx.suspended.is_half_done() && !keyspace.effects.has_collected();
    let offset = to_acknowledge(&keyspace.journal);
    let Some(keys) = keyspace.reader_mut::<UnacknowledgedKeys>() else {
        return;
    };
    if is_journalled {
        keys.on_journalled(offset);
    }
    keys.on_acknowledged(acknowledged);
    if !is_needed {
        keyspace.remove_reader::<UnacknowledgedKeys>();
    }
}
