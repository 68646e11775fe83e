//! The checks before a command is executed, in Redis's order.
//!
//! Each is behind a bit of the session or the server. Those that are set in production (users, cluster mode, `maxmemory`) are
//! checked in line; the others cost one comparison together.

use super::delivery::Delivery;
use super::locks::LockGate;
use super::request;
use super::request::Request;
use super::server_state::{Conditions, ServerState};
use super::table::{Command, Properties, flag};
use crate::acl::Context;
use crate::client::{Holder, Session, Until, alert};
use crate::data::error::CommandError;
use crate::face::Now;
use crate::features::acl::permission;
use crate::features::acl::permission::Audit;
use crate::features::cluster::compatibility::Sampling;
use crate::features::cluster::redirect::Routing;
use crate::features::cluster::{compatibility, redirect};
use crate::features::group::gate::Membership;
use crate::features::group::{gate as leader_gate, rest};
use crate::features::long_commands::interleaving;
use crate::features::long_commands::interleaving::InterleavingGate;
use crate::features::memory::evict::{Eviction, MemoryUse};
use crate::features::memory::{evict, unread_replies};
use crate::features::replication::gate as replica_gate;
use crate::features::replication::gate::Acknowledging;
use crate::features::sentinel::gate as sentinel_gate;
use crate::features::sentinel::gate::Strangers;
use crate::features::settings::gate::awaits_round;
use crate::features::tracking;

/// The result of the checks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The command may be executed.
    Pass,
    /// The request is postponed until this event.
    Later(Until),
    /// Another cluster node serves the keys, or none does; EXEC discards its transaction.
    Redirect(CommandError),
    /// Other cluster nodes or the leader of a group have to execute it, and this one passes it on.
    Forward,
    /// The command fails with this error.
    Refuse(CommandError),
}

use Verdict::{Later, Pass, Refuse};

fn refuse(text: &'static str) -> Verdict {
    Refuse(CommandError::fixed(text))
}

const CHANGES: u32 = flag::WRITE | flag::MAY_REPLICATE;

pub(crate) const LOADING: &str = "LOADING Redis is loading the dataset in memory";
pub(crate) const READ_ONLY: &str = "READONLY You can't write against a read only replica.";

/// Checks whether the command may be executed (or queued, in MULTI).
#[inline(always)]
pub(crate) fn check(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    (number, command): (usize, &'static Command),
    request: &Request<'_>,
) -> Verdict {
    if session.alerts == 0 && !state.is(!Conditions::HELD_REPLIES) {
        return Pass;
    }
    if (session.is(alert::SUBSCRIBED | alert::UNAUTHENTICATED)
        || command.is(flag::NO_MULTI)
        || state.suspended.interleaving.is_some())
        && let Some(verdict) = check_session(state, session, now, command, request)
    {
        return verdict;
    }
    if session.is(alert::LIMITED) {
        let context = match session.is(alert::MULTI) {
            true => Context::Multi,
            false => Context::TopLevel,
        };
        let named = (number, command);
        let verdict = Audit!(state).check(session, now, named, request.args, context, None);
        if let Err(denied) = verdict {
            return Refuse(permission::refusal(
                &state.acl,
                session.user,
                denied,
                command,
            ));
        }
    }
    if !session.is(alert::TRUSTED) {
        // (Also before a request is forwarded: its reply will wait here.)
        if state.is(Conditions::MAXMEMORY)
            && unread_replies::must_read_first(&MemoryUse!(state), session)
        {
            return Later(Until::OwnRepliesRead);
        }
        if state.is(Conditions::COMPATIBILITY
            | Conditions::NOT_SERVING
            | Conditions::YIELDED_FOR_HEARTBEAT)
        {
            if let Some(verdict) = check_group(state, session, command, request) {
                return verdict;
            }
            if state.is(Conditions::COMPATIBILITY) {
                compatibility::sample(&mut Sampling!(state), session, command, request.args);
            }
        }
        if state.is(Conditions::CLUSTER)
            && let Some(verdict) = check_cluster(state, session, now, command, request)
        {
            return verdict;
        }
        if state.is(Conditions::MAXMEMORY) {
            let fits = evict::make_room(&mut Eviction!(state), now);
            if state.keyspace.watches.tracking.any_due() {
                tracking::deliver(&mut Delivery!(state), Some(session), now);
            }
            if !fits && needs_room(state, session, command, request) {
                return refuse("OOM command not allowed when used memory > 'maxmemory'.");
            }
        }
    }
    let checked = Conditions::HELD_REPLIES | Conditions::CLUSTER | Conditions::MAXMEMORY;
    if !state.is(!checked) && !session.is(alert::REPLICA | alert::MONITORS) {
        return Pass;
    }
    check_server(state, session, now, command, request)
}

/// The checks before permissions: whether the session may send this command now.
#[cold]
fn check_session(
    state: &ServerState,
    session: &mut Session,
    now: Now,
    command: &'static Command,
    request: &Request<'_>,
) -> Option<Verdict> {
    if let Some(interleaving) = &state.suspended.interleaving
        && !interleaving::admits(
            interleaving,
            &InterleavingGate!(state),
            session,
            now,
            command,
            request.args,
        )
    {
        session.is_held_up = true;
        return Some(Later(Until::Unlocked(Holder::Interleaving)));
    }
    if session.is(alert::SUBSCRIBED) && !session.out.resp3 && !command.is(flag::ALLOW_SUBSCRIBED) {
        return Some(Refuse(CommandError::showing(&[
            b"ERR Can't execute '",
            command.name.as_bytes(),
            b"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context",
        ])));
    }
    if session.is(alert::UNAUTHENTICATED) && !command.is(flag::NO_AUTH) {
        return Some(refuse("NOAUTH Authentication required."));
    }
    (session.is(alert::MULTI) && command.is(flag::NO_MULTI))
        .then(|| refuse("ERR Command not allowed inside a transaction"))
}

/// The checks of a node of a cluster.
#[inline]
fn check_cluster(
    state: &mut ServerState,
    session: &Session,
    now: Now,
    command: &'static Command,
    request: &Request<'_>,
) -> Option<Verdict> {
    let cluster = state.cluster.as_deref();
    let verdict = if redirect::is_plainly_local(cluster, now, (command, request)) {
        debug_assert!(redirect::check(&Routing!(state), session, now, command, request).is_none());
        None
    } else if command.is(flag::ADMIN | flag::EXEC)
        && awaits_round(
            (cluster, &state.index),
            &mut state.group.settings,
            session,
            now,
            (command, request.args),
        )
    {
        return Some(Later(Until::StateChanges));
    } else {
        redirect::check(&Routing!(state), session, now, command, request)
    };
    match state.is(Conditions::NOT_SERVING) {
        true => leader_gate::check_shard(
            &Membership!(state),
            session,
            (command, request.args),
            verdict,
        ),
        false => verdict,
    }
}

/// The checks of a member of a group.
#[cold]
fn check_group(
    state: &ServerState,
    session: &Session,
    command: &'static Command,
    request: &Request<'_>,
) -> Option<Verdict> {
    (state.is(Conditions::NOT_SERVING) && !state.is(Conditions::CLUSTER))
        .then(|| leader_gate::check(&Membership!(state), session, command, request.args))
        .flatten()
        .or_else(|| {
            (state.is(Conditions::YIELDED_FOR_HEARTBEAT)
                && rest::must_wait(&state.suspended, command))
            .then_some(Later(Until::StateChanges))
        })
}

/// Whether a command is refused if no room can be made.
#[cold]
fn needs_room(
    state: &ServerState,
    session: &Session,
    command: &'static Command,
    request: &Request<'_>,
) -> bool {
    request::effective_flags(&state.scripts, command, request.args) & flag::DENYOOM != 0
        || command.is(flag::EXEC) && queued(session) & flag::DENYOOM != 0
}

/// The checks after `maxmemory`: whether the server's role and state allow the command.
#[inline(never)]
fn check_server(
    state: &mut ServerState,
    session: &mut Session,
    now: Now,
    command: &'static Command,
    request: &Request<'_>,
) -> Verdict {
    let own = request::effective_flags(&state.scripts, command, request.args);
    let is = |flags: u32| own & flags != 0;
    let trusted = session.is(alert::TRUSTED);
    if state.is(Conditions::SENTINEL)
        && sentinel_gate::refuses(&Strangers!(state), session, command)
    {
        return refuse(sentinel_gate::DENIED);
    }
    if state.is(Conditions::TRACKING_FULL) && !trusted {
        limit_tracking(state, Some(session), now);
    }
    let exec = command.is(flag::EXEC);
    let any = |flags: u32| is(flags) || (exec && queued(session) & flags != 0);
    let lacks = |flags: u32| {
        !is(flags) || (exec && (session.multi.as_ref()).is_some_and(|m| m.lacking & flags != 0))
    };
    let writes = any(flag::WRITE);
    if !trusted {
        if state.is(Conditions::DISK_ERROR)
            && (writes || command.has(Properties::REPORTS_DISK_ERROR))
            && let Some(gate) = state.persistence.write_gate()
        {
            return Refuse(CommandError::text(gate.message()));
        }
        if state.is(Conditions::AWAITS_DATA) && lacks(flag::LOADING) {
            return refuse(LOADING);
        }
        if writes
            && state.is(Conditions::MIN_REPLICAS)
            && lacks_replicas(state, now, command, request)
        {
            return refuse("NOREPLICAS Not enough good replicas to write.");
        }
        if session.goes_elsewhere
            && state.is(Conditions::REPLICA)
            && !state.is(Conditions::CLUSTER)
            && (writes || (any(flag::READONLY) && !session.is(alert::READONLY)))
            && let Some((host, port)) = state.replication.primary()
        {
            return Refuse(CommandError::text(alloc::format!("REDIRECT {host}:{port}")));
        }
        if writes && state.is(Conditions::REPLICA) && state.config.replica_read_only {
            return refuse(READ_ONLY);
        }
        if state.is(Conditions::STALE)
            && !state.config.replica_serve_stale_data
            && lacks(flag::STALE)
        {
            return refuse(
                "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
            );
        }
        if state.is(Conditions::LOADING) && lacks(flag::LOADING) {
            return refuse(LOADING);
        }
    }
    // Replicas are exempt from pauses, so their connections must not execute commands on keys. (As in Redis, neither do
    // those that monitor.)
    if session.is(alert::REPLICA | alert::MONITORS)
        && any(flag::WRITE | flag::MAY_REPLICATE | flag::READONLY)
    {
        return refuse("ERR Replica can't interact with the keyspace");
    }
    // (Commands of our primary's stream cannot be refused.)
    if state.is(Conditions::SCRIPT)
        && !trusted
        && !is(flag::ALLOW_BUSY)
        && let Some(busy) = state.suspended.busy()
    {
        return Refuse(busy);
    }
    if state.is(Conditions::PAUSED) && !trusted && !session.is(alert::REPLICA) {
        let all =
            state.pauses.pause.is_some_and(|p| p.all) && !command.has(Properties::FROM_MEMBER);
        let waits = |(command, flags)| is_paused(state, command, flags);
        if all
            || writes
            || waits((command, own))
            || exec && request::queued_commands(&state.index, &state.scripts, session).any(waits)
        {
            return Later(Until::StateChanges);
        }
    }
    // (Messages go on: a sentinel sends them on the connection on which it waits for PING.)
    if state.is(Conditions::NO_BASE)
        && !trusted
        && !is(flag::PUBSUB)
        && (any(CHANGES)
            || exec
                && request::queued_commands(&state.index, &state.scripts, session)
                    .any(|(_, flags)| flags & CHANGES != 0))
    {
        return Later(Until::StateChanges);
    }
    if state.is(Conditions::UNSAVED)
        && !trusted
        && (promotes(command, request.args) || exec && queues_promotion(state, session))
    {
        return Later(Until::StateChanges);
    }
    // (A long write that is prepared would lose its result.)
    if state.is(Conditions::BACKPRESSURE)
        && !trusted
        && !is(flag::PUBSUB)
        && any(CHANGES)
        && state.keyspace.long.prepared.is_none()
    {
        session.is_held_up = true;
        return Later(Until::StateChanges);
    }
    if state.is(Conditions::LOCKS)
        && !trusted
        && let Some(until) = LockGate!(state).obstacle(session, command, own, request)
    {
        // (A MIGRATE depends on another server, so waiting for one does not count as this server's own work.)
        session.is_held_up |= matches!(
            until,
            Until::Unlocked(Holder::Interleaving | Holder::LongWrite)
        );
        return Later(until);
    }
    if state
        .conditions
        .contains(Conditions::ACKNOWLEDGED | Conditions::MIN_REPLICAS)
        && !trusted
    {
        let flags = if exec { own | queued(session) } else { own };
        replica_gate::set_reply_wait(
            &mut Acknowledging!(state),
            session,
            (command, flags),
            request.args,
        );
    }
    Pass
}

/// Removes keys from the tracking table if it is too large, and invalidates them.
#[cold]
pub(crate) fn limit_tracking(state: &mut ServerState, current: Option<&mut Session>, now: Now) {
    let most = state.config.tracking_table_max_keys;
    state.keyspace.watches.tracking.drop_excess(most);
    state.update_conditions();
    tracking::deliver(&mut Delivery!(state), current, now);
}

/// Whether a request makes a replica a primary.
fn promotes(command: &Command, args: &[&[u8]]) -> bool {
    let has = |at: usize, word: &[u8]| args.get(at).is_some_and(|it| it.eq_ignore_ascii_case(word));
    command.has(Properties::CHANGES_PRIMARY) && has(2, b"one")
        || command.has(Properties::CONTINUES_STREAM) && has(3, b"failover")
        || command.name == "cluster|failover"
}

fn queues_promotion(state: &ServerState, session: &Session) -> bool {
    request::queued_requests(&state.index, session).any(|(command, args)| promotes(command, &args))
}

/// Whether a write is refused for lack of replicas.
fn lacks_replicas(state: &ServerState, now: Now, command: &Command, request: &Request<'_>) -> bool {
    // The question for a transfer's outcome writes no key, and the source of a migration serves its slots to nobody until it has the answer.
    let is_question = || {
        command.has(Properties::TRANSFERS_SLOTS) && request.args[2].eq_ignore_ascii_case(b"outcome")
    };
    !(state.replication.writes_allowed(now) || is_question() && state.replication.has_quorum())
}

/// Whether a command with these effective flags waits while writes are paused.
fn is_paused(state: &ServerState, command: &Command, flags: u32) -> bool {
    // The mark of CLUSTER SETSLOT cannot be journalled now. Tools that move slots during CLIENT PAUSE rely on Redis's promises only.
    let is_by_client =
        state.pauses.failover_pause_until_ms.is_none() && !state.pauses.shutting_down;
    let opens_slot =
        command.has(Properties::ASSIGNS_SLOT) && (!is_by_client || state.replies_need_replicas());
    // A group journals its scripts. Only a handover needs the journal to stand still.
    let is_journalled = command.has(Properties::CHANGES_SCRIPTS)
        && state.config.declares_group()
        && (!is_by_client || state.replication.group().is_handing_over());
    opens_slot || is_journalled || flags & (flag::WRITE | flag::MAY_REPLICATE) != 0
}

fn queued(session: &Session) -> u32 {
    session.multi.as_ref().map_or(0, |m| m.flags)
}
