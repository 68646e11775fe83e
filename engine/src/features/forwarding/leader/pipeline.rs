//! Which requests of a pipeline go to the leader together.
//!
//! A relay ends before the first request that this server answers itself, since that may change the connection's database,
//! protocol or user, and its reply has to keep its place.

use alloc::boxed::Box;
use alloc::vec::Vec;
use smallvec::SmallVec;

use super::memcached;
use crate::acl::Acl;
use crate::client::{Session, alert};
use crate::cluster::Cluster;
use crate::config::Config;
use crate::data::keyspace::Keyspace;
use crate::executor::gates::Verdict;
use crate::executor::request::{forget_partial, resolve};
use crate::executor::server_state::{Conditions, Pauses};
use crate::executor::state::suspended::Suspended;
use crate::executor::state::view::view;
use crate::executor::table::{Command, Index, Properties, flag};
use crate::features::acl::permission::Permissions;
use crate::features::forwarding::state::Forwarding;
use crate::features::forwarding::state::relays::{BATCH_BYTES, Effect, Entry, Relay, Relayed};
use crate::features::group::gate as leader_gate;
use crate::features::group::gate::Membership;
use crate::features::group::state::GroupState;
use crate::features::long_commands::state::KeptRequest;
use crate::features::scripting::state::Scripts;
use crate::replication::Replication;
use crate::resp::{Arg, Decoded, Limits, Partial, decode, split_words};

view! {
    /// What decides whether the next request of a pipeline goes to the leader, too.
    pub(super) struct Batching {
        reads {
            acl: Acl,
            cluster: Option<Box<Cluster>>,
            conditions: Conditions,
            config: Config,
            forwarding: Forwarding,
            group: GroupState,
            index: Index,
            keyspace: Keyspace,
            pauses: Pauses,
            replication: Replication,
            scripts: Scripts,
            suspended: Suspended,
        }
    }
}

/// The most requests of a relay.
const BATCH_REQUESTS: usize = 4096;

pub(super) fn command_entry(
    index: &Index,
    session: &Session,
    number: usize,
    args: &[&[u8]],
) -> Entry {
    let request = Relayed::Command(KeptRequest::new(number, args));
    let is_exec = index.all()[number].is(flag::EXEC);
    if (session.multi.as_ref()).is_some_and(|multi| multi.aborted || !is_exec) {
        return Entry {
            request,
            count: 1,
            effect: Effect::None,
            asks_to_queue: true,
            may_block: false,
            script: None,
        };
    }
    // (Not by what a script declares: the leader may have another function of that name.)
    let effect = |number: usize| match index.all()[number] {
        command if command.has(Properties::SHOWS) => Effect::None,
        command if command.is(flag::ADMIN) => Effect::Other,
        command if leader_gate::changes(command.flags) => Effect::Journalled,
        _ => Effect::None,
    };
    let queue = session.multi.iter().flat_map(|multi| &multi.queue);
    let effects = queue.clone().map(|queued| effect(queued.number.into()));
    // A transaction that writes has not happened unless the log has it, whatever else it does.
    let writes = effects.clone().find(|effect| *effect == Effect::Journalled);
    Entry {
        request,
        count: (queue.count() + usize::from(session.is(alert::MULTI)) + 1) as u64,
        effect: writes.unwrap_or(effects.fold(effect(number), Effect::max)),
        asks_to_queue: false,
        may_block: index.all()[number].is(flag::BLOCKING),
        script: None,
    }
}

/// Whether the gates would not forward the first request any more, since no leader is within reach.
pub(super) fn is_for_this_server(cx: &Membership<'_>, session: &Session, relay: &Relay) -> bool {
    let Relayed::Command(request) = &relay.entries[0].request else {
        return false;
    };
    let command = cx.index.all()[request.number];
    !cx.forwarding.relays.reaches_leader()
        && leader_gate::check(cx, session, command, &request.words()).is_none()
}

/// The command of an entry, unless that is in memcached's protocol.
pub(super) fn command_of(index: &Index, entry: &Entry) -> Option<&'static Command> {
    match &entry.request {
        Relayed::Command(request) => Some(index.all()[request.number]),
        Relayed::Memcached(..) => None,
    }
}

/// Whether a command has a relay of its own: it depends on watched keys, or is an order.
fn goes_alone(command: &Command) -> bool {
    command.is(flag::EXEC | flag::ADMIN) || command.has(Properties::WATCHES)
}

/// Whether no request may follow this one.
fn is_last(index: &Index, entry: &Entry) -> bool {
    match &entry.request {
        Relayed::Command(request) => {
            let command = index.all()[request.number];
            entry.asks_to_queue
                || goes_alone(command)
                || command.is(flag::BLOCKING)
                || command.has(Properties::CHANGES_SESSION)
        }
        Relayed::Memcached(frame, _) => frame.skip() > 0,
    }
}

/// Moves requests from the session's buffer to its relay, which is not under way.
pub(super) fn extend(cx: &Batching<'_>, session: &mut Session, relay: &mut Relay) {
    let room = BATCH_BYTES.saturating_sub(
        (relay.entries.iter())
            .map(|entry| entry.request.bytes().len())
            .sum(),
    );
    let (mut taken, mut places) = (0, Vec::new());
    while taken < session.query.len().min(room)
        && relay.entries.len() < BATCH_REQUESTS
        && (relay.entries.back()).is_some_and(|last| !is_last(cx.index, last))
    {
        let next = match session.is(alert::MEMCACHED) {
            true => memcached::next_entry(cx.config, cx.pauses, session, &session.query[taken..]),
            false => next_command(cx, session, &session.query[taken..], &mut places),
        };
        let Some((len, entry)) = next else {
            break;
        };
        relay.entries.push_back(entry);
        taken += len;
    }
    if taken > 0 {
        session.query.consume(taken);
        forget_partial(session);
    }
}

/// The request at the start of `bytes` with its length, if the gates would forward it. `places` is working memory.
fn next_command(
    cx: &Batching<'_>,
    session: &Session,
    bytes: &[u8],
    places: &mut Vec<Arg>,
) -> Option<(usize, Entry)> {
    let limits = Limits {
        bulk: cx.config.proto_max_bulk_len,
        unauthenticated: false,
    };
    places.clear();
    let inline_words;
    let (len, args): (_, SmallVec<&[u8], 8>) =
        match decode(bytes, &mut Partial::default(), places, &limits).ok()? {
            Decoded::Command { len, .. } => (len, places.iter().map(|it| it.of(bytes)).collect()),
            Decoded::Inline { len, line } => {
                inline_words = split_words(&bytes[..line])?;
                (len, inline_words.iter().map(Vec::as_slice).collect())
            }
            Decoded::Empty { .. } | Decoded::Incomplete => return None,
        };
    let named @ (number, command) = resolve(&args, cx.index.find(args.first()?)).ok()?;
    let is_allowed =
        !session.is(alert::LIMITED) || Permissions!(cx).check(session, named, &args).is_ok();
    let follows = is_allowed
        && !goes_alone(command)
        && leader_gate::check(&Membership!(cx), session, command, &args) == Some(Verdict::Forward);
    follows.then(|| (len, command_entry(cx.index, session, number, &args)))
}
