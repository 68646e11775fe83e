//! The gate of a member of a group that does not serve: which commands need the leader, and what becomes of them.

use alloc::format;

use crate::client::{Session, Until, alert};
use crate::data::error::CommandError;
use crate::executor::gates::{LOADING, READ_ONLY, Verdict};
use crate::executor::request::{effective_flags, queued_commands};
use crate::executor::server_state::{Conditions, ServerState};
use crate::executor::table::{Command, Properties, flag};

/// What it takes to execute a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Need {
    Nothing,
    /// The data: after `READONLY`, that of a follower will do.
    Data,
    Leader,
}

fn need(command: &Command, flags: u32) -> Need {
    let of_leader = Properties::NEEDS_LEADER | Properties::CHANGES_SCRIPTS | Properties::WATCHES;
    let reads = Properties::READS_SCRIPTS | Properties::READS_RECORDING;
    if changes(flags) || command.has(of_leader) {
        Need::Leader
    } else if flags & (flag::READONLY | flag::SCRIPT) != 0 || command.has(reads) {
        Need::Data
    } else {
        Need::Nothing
    }
}

/// Whether a command with these flags may change something. (What PFCOUNT changes is only a cache.)
pub(crate) fn changes(flags: u32) -> bool {
    flags & flag::WRITE != 0
        || flags & (flag::MAY_REPLICATE | flag::READONLY) == flag::MAY_REPLICATE
}

/// Whether only the leader executes a command for a plain client, leaving transactions aside.
pub(crate) fn needs_leader(command: &Command) -> bool {
    need(command, command.flags) != Need::Nothing
}

/// Whether a session's commands are sent to the leader.
pub(crate) fn forwards(session: &Session) -> bool {
    session.forwards.unwrap_or(!session.goes_elsewhere)
        && !session.is(alert::REPLICA | alert::MONITORS | alert::DEBUGS)
}

/// Whether the commands of a session that does not forward wait: until this server serves, or knows where to send the client.
pub(crate) fn waits(state: &ServerState, session: &Session) -> bool {
    let group = state.replication.group();
    !session.is(alert::REPLICA | alert::MONITORS)
        && (group.leads() || session.goes_elsewhere && group.leader().is_none())
}

/// What becomes of a command; `None` if that is up to the other gates.
#[cold]
pub(crate) fn check(
    state: &ServerState,
    session: &Session,
    command: &'static Command,
    args: &[&[u8]],
) -> Option<Verdict> {
    let is_watching = !session.watched.is_empty() || state.forwarding.is_watching(session.conn);
    let flags = effective_flags(&state.scripts, command, args);
    let (need, flags) = match &session.multi {
        Some(multi) if command.is(flag::EXEC) && multi.aborted => return Some(Verdict::Pass),
        Some(multi) if command.is(flag::EXEC) => {
            let needs = queued_commands(&state.index, &state.scripts, session)
                .map(|(queued, flags)| need(queued, flags));
            let watches = is_watching.then_some(Need::Leader);
            (needs.chain(watches).max()?, multi.flags)
        }
        Some(_) if command.is(flag::UNQUEUED) => return None,
        _ => (need(command, flags), flags),
    };
    let is_local = match need {
        Need::Nothing => true,
        // What is read after WATCH must not be older than that.
        Need::Data => session.is(alert::READONLY) && !is_watching && has_data(state),
        Need::Leader => concerns_this_server(state, session, command),
    };
    if is_local {
        return None;
    }
    if state.is(Conditions::LOADING) {
        return Some(Verdict::Refuse(CommandError::fixed(LOADING)));
    }
    if !(forwards(session) || session.is(alert::FORWARDED) || waits(state, session)) {
        return Some(refusal(state, session, flags));
    }
    let is_paused = (state.pauses.pause).is_some_and(|pause| pause.all || changes(flags));
    Some(match session.is(alert::MULTI) && !command.is(flag::EXEC) {
        true => Verdict::Pass,
        // (Those of another member must go on to the leader.)
        false if is_paused && !session.is(alert::FORWARDED) => Verdict::Later(Until::StateChanges),
        false => Verdict::Forward,
    })
}

/// The same in a cluster, whose map has this verdict. A replica redirects as ever. At the shard's primary or leader, commands
/// wait until it serves or has a successor.
#[cold]
pub(crate) fn check_shard(
    state: &ServerState,
    session: &Session,
    (command, args): (&'static Command, &[&[u8]]),
    by_map: Option<Verdict>,
) -> Option<Verdict> {
    let (cluster, group) = (state.in_cluster(), state.replication.group());
    // While a slot moves key by key, the verdict goes by the keys that this node has.
    let rests_on_data = by_map.is_none() || cluster.has_open_slots();
    let is_queued = session.is(alert::MULTI) && !command.is(flag::UNQUEUED);
    if !rests_on_data
        || is_queued
        || cluster.is_replica() && !group.leads()
        || state.is(Conditions::LOADING)
    {
        return by_map;
    }
    let need = |(command, flags): (&Command, u32)| match need(command, flags) {
        _ if command.has(Properties::ASSIGNS_SLOT | Properties::READS_SLOT) => Need::Leader,
        // Messages go by the bus, and each node has its own scripts.
        _ if command.publishes() || command.has(Properties::NEEDS_LEADER) => Need::Nothing,
        _ if command.has(Properties::CHANGES_SCRIPTS | Properties::READS_SCRIPTS) => Need::Nothing,
        need => need,
    };
    let need = match command.is(flag::EXEC) {
        true => queued_commands(&state.index, &state.scripts, session)
            .map(need)
            .max(),
        false => Some(need((
            command,
            effective_flags(&state.scripts, command, args),
        ))),
    };
    match need {
        None | Some(Need::Nothing) => by_map,
        Some(Need::Data) if session.is(alert::READONLY) && has_data(state) => by_map,
        _ if !group.is_overdue() => Some(Verdict::Later(Until::StateChanges)),
        _ => {
            let why = group.obstacle().unwrap_or("too few of its nodes answer");
            let text = format!("CLUSTERDOWN The shard has no leader: {why}");
            Some(Verdict::Redirect(CommandError::text(text)))
        }
    }
}

fn has_data(state: &ServerState) -> bool {
    state.replication.group().has_data()
        && !state.is(Conditions::AWAITS_DATA)
        && !state.replication.is_incomplete()
}

/// Orders to the group need no lease, and a script is killed where it runs.
fn concerns_this_server(state: &ServerState, session: &Session, command: &Command) -> bool {
    let has_script = state.suspended.script.is_some() && !session.is(alert::FORWARDED);
    command.has(Properties::NEEDS_LEADER)
        && match state.replication.group().leads() {
            true => command.is(flag::ADMIN | flag::ALLOW_BUSY),
            false => command.is(flag::ALLOW_BUSY) && has_script,
        }
}

/// The answer to a client that finds the leader itself.
fn refusal(state: &ServerState, session: &Session, flags: u32) -> Verdict {
    let group = state.replication.group();
    match group.leader().filter(|_| session.goes_elsewhere) {
        Some((leader, _)) => {
            let text = format!("REDIRECT {}:{}", leader.host, leader.port);
            Verdict::Redirect(CommandError::text(text))
        }
        None => Verdict::Refuse(CommandError::fixed(match changes(flags) {
            true => READ_ONLY,
            false => {
                "MASTERDOWN This server does not lead its group, and the connection does not forward"
            }
        })),
    }
}
