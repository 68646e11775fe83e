//! GROUP, of Reprise: the state of a group, and an operator's orders to it.

pub(crate) mod proof;
pub(crate) mod sentinel;

use alloc::format;
use alloc::string::{String, ToString};

use crate::client::{Pending, alert};
use crate::config::Endpoint;
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::data::string::integer;
use crate::executor::server_state::Server;
use crate::features::slot_moves::commands::{NOT_ALL_RIGHTS, act_for};
use crate::replication::{GroupOrder, MemberView, NOT_LEADER};
use crate::resp::Output;

pub(crate) const STARTING: CommandError =
    CommandError::fixed("LOADING This member of the group is starting");

pub(super) const NO_GROUP: CommandError =
    CommandError::fixed("ERR This server is in no group: the directive group is not set");

pub(crate) fn need_group(s: &Server<'_>) -> Outcome {
    match s.state.config.is_group_member() {
        true => Ok(()),
        false => Err(NO_GROUP),
    }
}

/// `GROUP HELLO status [node]`, sent by members. In a cluster they say which node they mean, or which one's witness.
pub(crate) fn hello(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    need_group(s)?;
    let meant = match args[3..] {
        [] => None,
        [address] => Some(endpoint(address)?),
        _ => return Err(CommandError::SYNTAX),
    };
    let me = s.state.cluster.as_ref().map(|cluster| cluster.my_id());
    if meant.as_ref().and_then(Endpoint::node) != me.as_ref().map(|id| id.as_str()) {
        return Err(CommandError::fixed(
            "ERR This is not the server that you mean",
        ));
    }
    s.session.forwards = Some(false);
    s.session.set(alert::MEMBER, true);
    let group = s.state.replication.group_mut();
    let status = match meant.filter(Endpoint::is_witness) {
        Some(address) => group.answer_as_witness(s.now, &address, args[2]),
        None => (group.hear(s.now, None, args[2])).map(|()| group.next_status(s.now)),
    };
    let status = status.map_err(CommandError::fixed)?.ok_or(STARTING)?;
    s.session.out.bulk(status.as_bytes());
    Ok(())
}

fn need_member(s: &Server<'_>) -> Outcome {
    need_group(s)?;
    if s.state.cluster.is_some() {
        return Err(CommandError::fixed(
            "ERR This server is a node of a cluster",
        ));
    }
    match s.state.replication.group().is_active() && !s.session.is(alert::TRUSTED) {
        true => Ok(()),
        false => Err(STARTING),
    }
}

/// `GROUP TUNNEL origin`, sent by members to their leader: the [frames](crate::features::forwarding::state::frames) of their
/// clients follow. An earlier tunnel of that process ends.
pub(crate) fn tunnel(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    need_member(s)?;
    let origin = integer(args[2])?.cast_unsigned();
    if s.session.is(alert::LIMITED) {
        return Err(NOT_ALL_RIGHTS);
    }
    if s.session.alerts != 0 || !s.state.replication.group().leads() {
        return Err(CommandError::fixed(NOT_LEADER));
    }
    let session = &mut *s.session;
    if let Some(earlier) = s.state.forwarding.remotes.add_tunnel(session.conn, origin) {
        s.state.sessions.clients.doom(earlier);
    }
    (session.forwards, session.no_evict) = (Some(false), true);
    session.set(alert::TUNNEL | alert::MEMBER, true);
    session.out.ok();
    Ok(())
}

/// `GROUP FORWARD RESP2 | RESP3 db user`, sent by members for `GROUP CALL`: this server executes the commands that follow as
/// those of such a client.
pub(crate) fn forward(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    need_member(s)?;
    let resp3 = match &args[2].to_ascii_lowercase()[..] {
        b"resp2" => false,
        b"resp3" => true,
        _ => return Err(CommandError::SYNTAX),
    };
    let databases = s.state.keyspace.store.databases().len();
    let db = usize::try_from(integer(args[3])?)
        .ok()
        .filter(|db| *db < databases);
    let db = db.ok_or(CommandError::fixed("ERR DB index is out of range"))?;
    act_for(s, args[4], "member")?;
    let session = &mut *s.session;
    (session.db, session.out.resp3, session.forwards) = (db, resp3, Some(false));
    session.out.ok();
    Ok(())
}

/// `GROUP STATUS`.
pub(crate) fn status(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    need_group(s)?;
    let view = s.state.replication.group().view(s.now);
    // In a cluster that has its leader, the rights may be enough.
    let lack = lack_of_rights(s).filter(|_| s.state.cluster.is_none() || view.leader.is_none());
    let problem = [lack, view.obstacle, s.state.group.settings.problem()]
        .into_iter()
        .flatten()
        .reduce(|first, second| format!("{first}; {second}"));
    let out = &mut s.session.out;
    out.map(9);
    text_field(out, "state", Some(view.state));
    text_field(
        out,
        "leader",
        view.leader.as_ref().and_then(address).as_deref(),
    );
    text_field(out, "problem", problem.as_deref());
    text_field(out, "id", Some(&view.name));
    number_field(out, "term", Some(view.term));
    number_field(out, "generation", Some(view.generation));
    number_field(out, "quorum", Some(view.quorum as u64));
    number_field(out, "spare-members", Some(view.spare as u64));
    out.bulk(b"members");
    out.array(view.members.len());
    for member in &view.members {
        out.map(6);
        text_field(out, "address", address(&member.address).as_deref());
        text_field(out, "role", Some(member.role));
        text_field(out, "health", Some(health(member)));
        text_field(
            out,
            "id",
            Some(&member.name[..]).filter(|id| !id.is_empty()),
        );
        number_field(out, "offset", Some(member.offset));
        number_field(out, "last-heard-ms", member.silent_ms);
    }
    Ok(())
}

/// What is wrong if the user as whom members log in is limited here. All members should have the same users.
fn lack_of_rights(s: &Server<'_>) -> Option<String> {
    let (config, acl) = (&s.state.config, &s.state.acl);
    let name = match config.user_for_peers() {
        name if name.is_empty() || config.password_for_peers().is_empty() => b"default",
        name => name,
    };
    let is_limited = !acl.user(acl.find_enabled(name)?)?.is_all_powerful();
    let name = String::from_utf8_lossy(name);
    is_limited
        .then(|| format!("members log in as the user '{name}', who needs all rights (+@all ~* &*)"))
}

fn address(endpoint: &Endpoint) -> Option<String> {
    (!endpoint.host.is_empty()).then(|| endpoint.to_string())
}

fn health(member: &MemberView) -> &'static str {
    let counts = member.votes && member.is_intact && !member.is_behind;
    match (member.is_present, counts) {
        (false, _) => "absent",
        (true, false) => "catching-up",
        (true, true) => "ok",
    }
}

fn text_field(out: &mut Output, name: &str, value: Option<&str>) {
    out.bulk(name.as_bytes());
    match value {
        Some(value) => out.bulk(value.as_bytes()),
        None => out.null(),
    }
}

fn number_field(out: &mut Output, name: &str, value: Option<u64>) {
    out.bulk(name.as_bytes());
    match value {
        Some(value) => out.int(value as i64),
        None => out.null(),
    }
}

/// `GROUP ADD host:port`.
pub(crate) fn add(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    order(s, GroupOrder::Add(endpoint(args[2])?))
}

/// `GROUP REMOVE host:port`.
pub(crate) fn remove(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    order(s, GroupOrder::Remove(endpoint(args[2])?))
}

/// `GROUP HANDOVER [host:port]`.
pub(crate) fn handover(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    match args[2..] {
        [] => order(s, GroupOrder::HandOver(None)),
        [address] => order(s, GroupOrder::HandOver(Some(endpoint(address)?))),
        _ => Err(CommandError::SYNTAX),
    }
}

/// `GROUP RECOVER [FORCE]`.
pub(crate) fn recover(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let force = match args[2..] {
        [] => false,
        [word] if word.eq_ignore_ascii_case(b"force") => true,
        _ => return Err(CommandError::SYNTAX),
    };
    order(s, GroupOrder::Recover { force })
}

/// `GROUP JOIN`.
pub(crate) fn join(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    order(s, GroupOrder::Join)
}

/// `GROUP RESTORE file`.
pub(crate) fn restore(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    need_group(s)?;
    let is_name = |name: &&str| !name.is_empty() && !name.contains(['/', '\\', '\0']);
    let file = (core::str::from_utf8(args[2]).ok().filter(is_name)).ok_or(CommandError::fixed(
        "ERR The backup has to be named without a path: it is a file in the leader's dir",
    ))?;
    s.state
        .group
        .restores
        .push_back((s.session.conn, file.into()));
    s.session.begin_pending(Pending::Group);
    Ok(())
}

pub(crate) fn endpoint(word: &[u8]) -> Result<Endpoint, CommandError> {
    let parsed = String::from_utf8_lossy(word).parse();
    parsed.map_err(|why| CommandError::text(format!("ERR Invalid address: {why}")))
}

/// Blocks the client until the order has an outcome.
pub(crate) fn order(s: &mut Server<'_>, order: GroupOrder) -> Outcome {
    need_group(s)?;
    let replication = &mut s.state.replication;
    if !replication.group().has_started() || s.session.is(alert::TRUSTED) {
        return Err(STARTING);
    }
    replication.order_group(s.now, s.session.id, order);
    s.session.begin_pending(Pending::Group);
    Ok(())
}

/// `GROUP HELP`.
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    write_help(&mut s.session.out, "GROUP", HELP);
    Ok(())
}

const HELP: &[&str] = &[
    "STATUS",
    "    Show the group as this server sees it, and why it has no leader.",
    "CALL <host:port> INFO [<section> ...]",
    "    Ask the member at this address about itself.",
    "ADD <host:port>",
    "    Make the server at this address a member, once it has caught up.",
    "REMOVE <host:port>",
    "    Take the member at this address out of the group.",
    "HANDOVER [<host:port>]",
    "    Let another member lead, without losing a write.",
    "RECOVER [FORCE]",
    "    Go on from this server's data, because a majority is gone for good.",
    "    Without FORCE, only say what may be lost.",
    "RESTORE <file>",
    "    On the leader: replace the data of all members by a snapshot in its dir.",
    "JOIN",
    "    Let the group replace the data that this server has of its own.",
];
