//! Which commands change the settings of a group, and so need its leader; or those of a cluster.

use crate::acl::DEFAULT;
use crate::client::{Pending, Session, alert};
use crate::cluster::Cluster;
use crate::config::Directive;
use crate::executor::request::queued_requests;
use crate::executor::table::{Command, Index, Properties, flag};
use crate::face::Now;
use crate::replication::Replication;

use super::state::Settings;

/// Whether only the leader executes this command, or this `EXEC`, for a client of a member.
pub(crate) fn needs_leader(
    index: &Index,
    replication: &Replication,
    session: &Session,
    (command, args): (&Command, &[&[u8]]),
) -> bool {
    let is_about_settings = match command.is(flag::EXEC) {
        true => queued_requests(index, session).any(|(queued, args)| concerns(queued, &args)),
        false => concerns(command, args) && !(command.name == "config|set" && is_mixed(args)),
    };
    is_about_settings && !is_for_one_process(session) && members_share(replication)
}

/// Whether the users that this client changes are changed for a whole cluster. Until a node has met others, they are its own.
pub(crate) fn is_for_cluster(
    cluster: Option<&Cluster>,
    settings: &Settings,
    session: &Session,
) -> bool {
    settings.are_of_cluster
        && !is_for_one_process(session)
        && (!settings.is_empty() || cluster.is_some_and(has_other_nodes))
}

pub(crate) fn has_other_nodes(cluster: &Cluster) -> bool {
    (cluster.nodes().by_name()).any(|node| node.id != cluster.my_id() && !node.in_handshake())
}

/// Whether this command, or this `EXEC`, changes a cluster's users, and has to wait until this node has the latest.
pub(crate) fn awaits_round(
    (cluster, index): (Option<&Cluster>, &Index),
    settings: &mut Settings,
    session: &Session,
    now: Now,
    (command, args): (&Command, &[&[u8]]),
) -> bool {
    let changes_users = |command: &Command, args: &[&[u8]]| match command.name {
        "acl|delrole" | "acl|deluser" | "acl|load" | "acl|setrole" | "acl|setuser" => true,
        "config|set" => replaces_shared_password(settings, args.iter().copied().skip(2).step_by(2)),
        _ => false,
    };
    let is_about_users = match &session.multi {
        None => changes_users(command, args),
        Some(multi) => {
            command.is(flag::EXEC)
                && multi.flags & flag::ADMIN != 0
                && queued_requests(index, session)
                    .any(|(queued, args)| changes_users(queued, &args))
        }
    };
    is_about_users
        && is_for_cluster(cluster, settings, session)
        && settings.rounds.delay_change(now)
}

/// Whether setting these directives changes a user of a cluster. As long as only files have given `default` its password, it
/// is changed node by node.
pub(crate) fn replaces_shared_password<'a>(
    settings: &Settings,
    mut names: impl Iterator<Item = &'a [u8]>,
) -> bool {
    settings.have_user(DEFAULT) && names.any(|name| name.eq_ignore_ascii_case(b"requirepass"))
}

/// Whether a client has asked, by `CLIENT FORWARD OFF`, to change only the server that it is connected to.
pub(crate) fn is_for_one_process(session: &Session) -> bool {
    session.forwards == Some(false) && !session.is(alert::FORWARDED) || session.is(alert::TRUSTED)
}

/// Whether all members that are present can share settings. During an upgrade each keeps its own.
pub(crate) fn members_share(replication: &Replication) -> bool {
    (replication.group().settings_of_members()).all(|member| member.fingerprints.is_some())
}

/// Whether a command changes settings.
pub(crate) fn concerns(command: &Command, args: &[&[u8]]) -> bool {
    match command.name {
        // (`ACL SAVE` writes the file that the next `ACL LOAD` reads.)
        "acl|delrole" | "acl|deluser" | "acl|load" | "acl|save" | "acl|setrole" | "acl|setuser" => {
            true
        }
        "config|set" => args.iter().skip(2).step_by(2).any(|name| is_shared(name)),
        _ => {
            command.has(Properties::CONFIGURES)
                && (args.get(1)).is_some_and(|word| word.eq_ignore_ascii_case(b"set"))
        }
    }
}

/// Whether a `CONFIG SET` names directives of the group and of one member.
pub(crate) fn is_mixed(args: &[&[u8]]) -> bool {
    let names = || args.iter().skip(2).step_by(2);
    names().any(|name| is_shared(name)) && !names().all(|name| is_shared(name))
}

pub(crate) fn is_shared(name: &[u8]) -> bool {
    Directive::find(name).is_some_and(Directive::is_shared)
}

/// After `EXEC`, whose reply begins at `start`: holds that back if the transaction has changed settings.
pub(crate) fn end_exec(settings: &mut Settings, session: &mut Session, start: u64) {
    let Some(at) = (settings.waiters.iter()).position(|waiter| waiter.conn == session.conn) else {
        return;
    };
    if session.blocked.is_some() {
        // The reply waits for the runtime, and like any other for the commit.
        settings.waiters.remove(at);
        return;
    }
    session.out.suspend(start);
    settings.waiters[at].closes = begin_waiting(session);
}

/// Blocks a client until its change is confirmed. True if it is to be closed after the reply.
pub(crate) fn begin_waiting(session: &mut Session) -> bool {
    let closes = session.is(alert::CLOSING);
    session.set(alert::CLOSING, false);
    session.begin_pending(Pending::Group);
    closes
}
