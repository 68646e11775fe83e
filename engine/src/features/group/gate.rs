//! The gate of a member of a group that does not serve: which commands need the leader, and what becomes of them.

use alloc::boxed::Box;
use alloc::format;

use super::state::announced;
use crate::client::limits::is_local;
use crate::client::{Scope, Session, Subscriptions, Until, alert};
use crate::cluster::Cluster;
use crate::config::Config;
use crate::data::error::CommandError;
use crate::executor::exec_conditions;
use crate::executor::gates::{LOADING, READ_ONLY, Verdict};
use crate::executor::request::{effective_flags, queued_commands, queued_requests};
use crate::executor::server_state::{Conditions, Pauses};
use crate::executor::state::suspended::Suspended;
use crate::executor::state::view::view;
use crate::executor::table::{Command, Index, Properties, flag};
use crate::face::Address;
use crate::features::forwarding::state::Forwarding;
use crate::features::forwarding::state::frames::Refusal;
use crate::features::group::state::GroupState;
use crate::features::scripting::state::Scripts;
use crate::features::settings::gate as settings;
use crate::replication::Replication;
use crate::value::number::parse_f64;

view! {
    /// What decides whether a member executes a command itself.
    pub(crate) struct Membership {
        reads {
            cluster: Option<Box<Cluster>>,
            conditions: Conditions,
            config: Config,
            forwarding: Forwarding,
            group: GroupState,
            index: Index,
            pauses: Pauses,
            replication: Replication,
            scripts: Scripts,
            suspended: Suspended,
        }
    }
}

/// What it takes to execute a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Need {
    Nothing,
    /// The clients of the whole group: the leader has them. Without one, or after `READONLY`, those of this member will do.
    Clients,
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
    } else if command.has(Properties::OF_GROUP) {
        Need::Clients
    } else {
        Need::Nothing
    }
}

/// Whether a client has come by a member's `group-sentinel-port`.
pub(crate) fn is_on_sentinel_port(config: &Config, session: &Session) -> bool {
    config.group_sentinel_port != 0
        && config.declares_group()
        && matches!(&session.local, Address::Ip(at) if at.port() == config.group_sentinel_port)
}

/// The sections of INFO that describe a process. The others describe the data and the clients, and are the leader's.
const SECTIONS_OF_PROCESS: [&str; 11] = [
    "cluster",
    "compression",
    "cpu",
    "debug",
    "memory",
    "persistence",
    "recording",
    "replication",
    "server",
    "threads",
    "tls",
];

/// Whether a client of a follower gets this section of INFO from that server itself. Clients for Sentinel go by `replication` to find
/// replicas. But StackExchange.Redis writes only to a server that calls itself a primary there, so it gets all from the leader.
pub(crate) fn has_own_section(session: &Session, name: &[u8]) -> bool {
    let is_it = |own: &&str| name.eq_ignore_ascii_case(own.as_bytes());
    !asks_where_to_write(session) && SECTIONS_OF_PROCESS.iter().any(is_it)
}

/// Whether the client takes the role in INFO for where it may write. That library also has its own in the connection's default name.
pub(crate) fn asks_where_to_write(session: &Session) -> bool {
    session.lib_name.starts_with(b"SE.Redis")
        || memchr::memmem::find(&session.name, b"(SE.Redis-").is_some()
}

/// What INFO needs.
fn need_of_info(config: &Config, session: &Session, sections: &[&[u8]]) -> Need {
    let is_own = !sections.is_empty() && sections.iter().all(|it| has_own_section(session, it));
    match asks_where_to_write(session) {
        _ if is_own || !forwards(session) || is_on_sentinel_port(config, session) => Need::Nothing,
        true => Need::Data,
        false => Need::Clients,
    }
}

/// Whether a command is a DEBUG that shows a key, or changes how commands are executed. A sleep that would depose the leader is not.
pub(crate) fn debugs_leader(config: &Config, command: &Command, args: &[&[u8]]) -> bool {
    const OF_LEADER: [&str; 12] = [
        "htstats-key",
        "listpack",
        "object",
        "pause-cron",
        "populate",
        "quicklist",
        "quicklist-packed-threshold",
        "replicate",
        "sdslen",
        "set-active-expire",
        "set-disable-deny-scripts",
        "set-skip-checksum-validation",
    ];
    let is_it = |name: &&str| args[1].eq_ignore_ascii_case(name.as_bytes());
    let is_short = |seconds: f64| seconds * 1000.0 < f64::from(config.group_timeout);
    let is_nap = || {
        is_it(&"sleep")
            && args
                .get(2)
                .and_then(|it| parse_f64(it))
                .is_some_and(is_short)
    };
    command.name == "debug" && (OF_LEADER.iter().any(is_it) || is_nap())
}

/// Whether a session has subscribed to anything but what each member publishes for itself.
pub(crate) fn hears_whole_group(session: &Session) -> bool {
    let has_other = |all: &Subscriptions, scope| {
        (all.names(scope).iter()).any(|name| !announced::is_own_channel(scope, name))
    };
    (session.subscriptions.as_deref())
        .is_some_and(|all| Scope::ALL.into_iter().any(|scope| has_other(all, scope)))
}

/// Whether a command on the clients of the group waits for the end of an election. A list of clients would be incomplete, and
/// subscribers would miss messages. But Sentinel's clients subscribe to hear of that end.
fn awaits_election(session: &Session, command: &Command, args: &[&[u8]]) -> bool {
    let is_of_group = |name: &&[u8]| !announced::is_own_channel(Scope::Channel, name);
    match command.name {
        "info" => false,
        _ if command.has(Properties::SUBSCRIBES | Properties::SUBSCRIBES_TO_PATTERNS) => {
            args[1..].iter().any(is_of_group) || hears_whole_group(session)
        }
        _ if command.has(Properties::OF_GROUP) && !command.has(Properties::CHANGES_SESSION) => true,
        _ => hears_whole_group(session),
    }
}

/// Whether the reply has to come after the messages and invalidations that the leader has sent before, as that to PING or HELLO.
fn keeps_order_with_messages(session: &Session, command: &Command) -> bool {
    session.hears_from_leader
        && (session.is(alert::SUBSCRIBED) || session.tracking.is_some())
        && (command.is(flag::NO_STATE) || command.has(Properties::CHANGES_SESSION))
}

/// Whether a command with these flags may change something. (What PFCOUNT changes is only a cache.)
pub(crate) fn changes(flags: u32) -> bool {
    flags & flag::WRITE != 0
        || flags & (flag::MAY_REPLICATE | flag::READONLY) == flag::MAY_REPLICATE
}

/// Whether only the leader executes a command for a plain client, leaving transactions aside.
pub(crate) fn needs_leader(command: &Command) -> bool {
    need(command, command.flags) >= Need::Data
}

/// Whether a session's commands are sent to the leader.
pub(crate) fn forwards(session: &Session) -> bool {
    session.forwards.unwrap_or(!session.goes_elsewhere)
        && !session.is(alert::REPLICA | alert::DEBUGS)
}

/// Whether the commands of a session that does not forward wait: until this server serves, or knows where to send the client.
pub(crate) fn waits(replication: &Replication, session: &Session) -> bool {
    let group = replication.group();
    !session.is(alert::REPLICA | alert::MONITORS)
        && (group.leads() || session.goes_elsewhere && group.leader().is_none())
}

/// What a member does with a command; `None` if that is up to the other gates.
#[cold]
pub(crate) fn check(
    cx: &Membership<'_>,
    session: &Session,
    command: &'static Command,
    args: &[&[u8]],
) -> Option<Verdict> {
    let is_watching = !session.watched.is_empty() || cx.forwarding.is_watching(session.conn);
    let flags = effective_flags(cx.scripts, command, args);
    let changes_settings =
        || settings::needs_leader(cx.index, cx.replication, session, (command, args));
    let refusal_of_leader =
        (cx.forwarding.relays.leader_may_refuse()).filter(|_| forwards(session));
    let asks_first = refusal_of_leader.is_some();
    let debugs = |command: &Command, args: &[&[u8]]| {
        debugs_leader(cx.config, command, args) && may_debug(cx.config, session)
    };
    let (need, flags) = match &session.multi {
        Some(multi) if command.is(flag::EXEC) && multi.aborted => {
            return Some(if asks_first {
                Verdict::Forward
            } else {
                Verdict::Pass
            });
        }
        Some(multi) if command.is(flag::EXEC) && changes_settings() => {
            (Need::Leader, multi.flags | flag::MAY_REPLICATE)
        }
        None if changes_settings() => (Need::Leader, flags | flag::MAY_REPLICATE),
        Some(multi) if command.is(flag::EXEC) => {
            let needs = queued_commands(cx.index, cx.scripts, session)
                .map(|(queued, flags)| need(queued, flags));
            let watches = is_watching.then_some(Need::Leader);
            let has_debug = multi.flags & flag::ADMIN != 0
                && queued_requests(cx.index, session).any(|(queued, args)| debugs(queued, &args));
            let reads = has_debug || exec_conditions::are_in(args);
            let others = watches.or(reads.then_some(Need::Data));
            (needs.chain(others).max()?, multi.flags)
        }
        Some(_) if command.is(flag::UNQUEUED) => return None,
        _ if command.name == "info" => (need_of_info(cx.config, session, &args[1..]), flags),
        _ if debugs(command, args) => (Need::Data, flags),
        _ if keeps_order_with_messages(session, command) => (Need::Clients, flags),
        _ if command.is(flag::NO_STATE) && refusal_of_leader == Some(Refusal::Busy) => {
            (Need::Clients, flags)
        }
        _ => (need(command, flags), flags),
    };
    let reaches_leader = forwards(session) && cx.forwarding.relays.reaches_leader();
    let stays = match need {
        Need::Nothing => true,
        Need::Clients => {
            let waits = forwards(session)
                && cx.forwarding.relays.expects_leader
                && awaits_election(session, command, args);
            session.is(alert::READONLY) || !(reaches_leader || waits)
        }
        // What is read after WATCH must not be older than that.
        Need::Data => {
            session.is(alert::READONLY)
                && !is_watching
                && has_data(cx)
                && !(cx.group.settings.logins).has_doubtful_password(session.conn)
        }
        Need::Leader => concerns_this_server(cx, session, command),
    };
    if stays {
        return None;
    }
    if cx.conditions.intersects(Conditions::LOADING) && !reaches_leader {
        return Some(Verdict::Refuse(CommandError::fixed(LOADING)));
    }
    if !(forwards(session) || session.is(alert::FORWARDED) || waits(cx.replication, session)) {
        return Some(refusal(cx, session, flags));
    }
    let is_paused = (cx.pauses.pause).is_some_and(|pause| pause.all || changes(flags));
    Some(match session.is(alert::MULTI) && !command.is(flag::EXEC) {
        true if asks_first => Verdict::Forward,
        true => Verdict::Pass,
        // (A remote session waits until this server serves, or ends its tunnel.)
        false if is_paused || session.is(alert::FORWARDED) => Verdict::Later(Until::StateChanges),
        false => Verdict::Forward,
    })
}

/// Like [`check`], in a cluster whose map has given the verdict `by_map`. A replica redirects as ever. At the shard's primary or leader, commands
/// wait until it serves or has a successor.
#[cold]
pub(crate) fn check_shard(
    cx: &Membership<'_>,
    session: &Session,
    (command, args): (&'static Command, &[&[u8]]),
    by_map: Option<Verdict>,
) -> Option<Verdict> {
    let (cluster, group) = (
        cx.cluster.as_deref().expect("cluster mode"),
        cx.replication.group(),
    );
    // While a slot moves key by key, the verdict goes by the keys that this node has.
    let rests_on_data = by_map.is_none() || cluster.has_open_slots();
    let is_queued = session.is(alert::MULTI) && !command.is(flag::UNQUEUED);
    if !rests_on_data
        || is_queued
        || cluster.is_replica() && !group.leads()
        || cx.conditions.intersects(Conditions::LOADING)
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
        true => queued_commands(cx.index, cx.scripts, session)
            .map(need)
            .chain(exec_conditions::are_in(args).then_some(Need::Data))
            .max(),
        false => Some(need((command, effective_flags(cx.scripts, command, args)))),
    };
    match need {
        None | Some(Need::Nothing | Need::Clients) => by_map,
        Some(Need::Data) if session.is(alert::READONLY) && has_data(cx) => by_map,
        _ if !group.is_overdue() => Some(Verdict::Later(Until::StateChanges)),
        _ => {
            let why = group.obstacle().unwrap_or("too few of its nodes answer");
            let text = format!("CLUSTERDOWN The shard has no leader: {why}");
            Some(Verdict::Redirect(CommandError::text(text)))
        }
    }
}

fn may_debug(config: &Config, session: &Session) -> bool {
    forwards(session) && config.enable_debug_command.allows(is_local(&session.peer))
}

/// Whether this member has a whole copy of the data, however old.
pub(crate) fn has_data(cx: &Membership<'_>) -> bool {
    cx.replication.group().has_data()
        && !cx.conditions.intersects(Conditions::AWAITS_DATA)
        && !cx.replication.is_incomplete()
}

/// Orders to the group need no lease, and a script is killed where it runs.
fn concerns_this_server(cx: &Membership<'_>, session: &Session, command: &Command) -> bool {
    let has_script = cx.suspended.script.is_some() && !session.is(alert::FORWARDED);
    command.has(Properties::NEEDS_LEADER)
        && match cx.replication.group().leads() {
            true => command.is(flag::ADMIN | flag::ALLOW_BUSY),
            false => command.is(flag::ALLOW_BUSY) && has_script,
        }
}

/// The answer to a client that finds the leader itself.
fn refusal(cx: &Membership<'_>, session: &Session, flags: u32) -> Verdict {
    let group = cx.replication.group();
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
