//! What the commands that change users or directives do in a group or cluster; and `GROUP SETTINGS`.

pub(crate) mod apply;
pub(crate) mod cluster;
pub(crate) mod keys;

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::gate;
use super::state::record::{self, Item, Record};
use super::state::{Reply, Waiter, members_user};
use crate::acl::{Acl, DEFAULT};
use crate::client::{Session, alert};
use crate::config::{Config, Directive, TlsAuthClientsUser};
use crate::data::error::{CommandError, Outcome};
use crate::executor::server_state::{Conditions, Server, ServerState};
use crate::face::Now;
use crate::features::group::commands::need_group;

/// Items that the leader is about to change for the whole group, with the values that they have now.
pub(crate) struct Change(Vec<(Item, Vec<u8>)>);

/// Whether what this client changes is changed for a whole group.
fn is_for_group(state: &ServerState, session: &Session) -> bool {
    state.config.declares_group()
        && state.replication.group().is_active()
        && !gate::is_for_one_process(session)
        && gate::members_share(&state.replication)
}

/// Whether the users that this client changes are changed for a whole group or cluster.
pub(crate) fn shares_users(state: &ServerState, session: &Session) -> bool {
    is_for_group(state, session) || is_for_cluster(state, session)
}

fn is_for_cluster(state: &ServerState, session: &Session) -> bool {
    gate::is_for_cluster(state.cluster.as_deref(), &state.group.settings, session)
}

/// Whether this member takes its own directives out of a `CONFIG SET`, and then sets the others for the group.
pub(crate) fn goes_in_two_parts(s: &Server<'_>, args: &[&[u8]]) -> bool {
    gate::is_mixed(args)
        && !s.session.is(alert::MULTI | alert::FORWARDED)
        && is_for_group(s.state, s.session)
}

/// Whether a change may have reached this server before its command. Tools send that to each node of a cluster.
pub(crate) fn may_be_repeat(s: &Server<'_>) -> bool {
    is_for_cluster(s.state, s.session)
}

/// Whether this server may journal a change between commands.
pub(crate) fn may_journal(state: &ServerState) -> bool {
    let group = state.replication.group();
    state.config.declares_group()
        && group.leads()
        && !state.is(Conditions::NOT_SERVING | Conditions::LOADING | Conditions::PAUSED)
        && !(state.suspended.owns_data() || state.debug.reloading)
        && gate::members_share(&state.replication)
}

impl Change {
    pub(crate) fn of(state: &ServerState, items: impl IntoIterator<Item = Item>) -> Change {
        let with_value = |item: Item| (item.clone(), apply::in_effect(state, &item));
        Change(items.into_iter().map(with_value).collect())
    }

    /// The change of these users by a command; `None` if that concerns only this server.
    pub(crate) fn of_users(s: &Server<'_>, names: &[&[u8]]) -> Option<Change> {
        let items = names.iter().map(|name| Item::User(name.to_vec()));
        shares_users(s.state, s.session).then(|| Change::of(s.state, items))
    }

    /// Like [`Change::of_users`], for roles.
    pub(crate) fn of_roles(s: &Server<'_>, names: &[&[u8]]) -> Option<Change> {
        let items = names.iter().map(|name| Item::Role(name.to_vec()));
        shares_users(s.state, s.session).then(|| Change::of(s.state, items))
    }

    /// The change of these directives by a command; `None` if that concerns only this server.
    ///
    /// # Errors
    /// Only some of them are the group's.
    pub(crate) fn of_directives(
        s: &Server<'_>,
        pairs: &[(&[u8], &[u8])],
    ) -> Result<Option<Change>, CommandError> {
        if gate::replaces_shared_password(&s.state.group.settings, pairs.iter().map(|it| it.0))
            && is_for_cluster(s.state, s.session)
        {
            return Ok(Change::of_users(s, &[DEFAULT]));
        }
        let directives = pairs.iter().filter_map(|(name, _)| Directive::find(name));
        let (shared, own): (Vec<_>, Vec<_>) = directives.partition(|it| it.is_shared());
        match (shared.first(), own.first()) {
            (None, _) => Ok(None),
            _ if !is_for_group(s.state, s.session) => Ok(None),
            (Some(shared), Some(own)) => Err(CommandError::text(format!(
                "ERR CONFIG SET failed - '{}' is set for the whole group, and '{}' for one member: send two commands",
                shared.name, own.name
            ))),
            (Some(_), None) => Ok(Some(Change::of(s.state, shared.into_iter().map(item_of)))),
        }
    }

    /// Leaves out the items that still have their values.
    pub(crate) fn only_differences(mut self, state: &ServerState) -> Change {
        (self.0).retain(|(item, before)| apply::in_effect(state, item) != *before);
        self
    }

    /// Makes the values that the items have now the group's, or the cluster's.
    pub(crate) fn share(self, state: &mut ServerState, db: usize, now: Now) {
        if state.group.settings.are_of_cluster {
            return cluster::share(state, self.0, now);
        }
        let mut record = Record::default();
        for (item, before) in self.0 {
            let value = apply::in_effect(state, &item);
            (state.group.settings.own.entry(item.clone())).or_insert(before);
            record.entries.push((item, value));
        }
        if record.has_secrets() && state.group.settings.keys().next().is_none() {
            record.entries.push(keys::with_new(state));
        }
        if !record.entries.is_empty() {
            journal(state, db, record);
        }
    }
}

/// The item that `CONFIG SET` of a shared directive changes.
fn item_of(directive: &Directive) -> Item {
    match directive.name {
        "requirepass" => Item::User(DEFAULT.into()),
        name => Item::Directive(name.into()),
    }
}

/// Stores and journals a record whose values are in effect.
pub(crate) fn journal(state: &mut ServerState, db: usize, record: Record) {
    let (keyspace, text) = (&mut state.keyspace, record.text());
    (keyspace.effects).journal_only(&mut keyspace.journal, db, &record::command(&text));
    state.group.settings.store(record);
}

/// Ends a command that has changed users or directives. If it has done so for the group, the reply waits for the members.
pub(crate) fn finish(s: &mut Server<'_>, change: Option<Change>, reply: Reply) {
    let is_shared = change.is_some();
    if let Some(change) = change {
        change.share(s.state, s.session.db, s.now);
    }
    // A request of memcached's cannot be blocked. Its reply waits for the commit, like that of a write.
    let waits = is_shared && !s.session.is(alert::MEMCACHED | alert::FORWARDED_MEMCACHED);
    if waits && !s.session.is(alert::MULTI) {
        return await_members(s.state, s.session, reply);
    }
    match reply {
        Reply::Count(count) => s.session.out.int(count),
        Reply::Ok | Reply::Suspended => s.session.out.ok(),
    }
    if waits {
        await_members(s.state, s.session, Reply::Suspended);
    }
}

/// Has a client wait for its change. A transaction goes on, and [waits at its end](gate::end_exec).
pub(crate) fn await_members(state: &mut ServerState, session: &mut Session, reply: Reply) {
    let settings = &mut state.group.settings;
    let waiter = Waiter {
        conn: session.conn,
        reply,
        fingerprint: settings.fingerprint(),
        offset: None,
        is_committed: false,
        closes: reply != Reply::Suspended && gate::begin_waiting(session),
        until_us: u64::MAX,
    };
    settings.waiters.retain(|other| other.conn != waiter.conn);
    settings.waiters.push(waiter);
}

/// Checks the users that a change is going to leave.
///
/// # Errors
/// The members could not log in to each other any more, and so not even take the change back.
pub(crate) fn keep_members_in(state: &ServerState, users: &Acl) -> Result<(), String> {
    let name = members_user(&state.config);
    if !admits_members(&state.config, &state.acl) || admits_members(&state.config, users) {
        return Ok(());
    }
    Err(format!(
        "The members of the group log in as the user '{}', who must stay on and keep all rights. \
         First give each member another masteruser and masterauth",
        String::from_utf8_lossy(name)
    ))
}

/// Whether these users let servers with this configuration log in to each other.
fn admits_members(config: &Config, users: &Acl) -> bool {
    let by_tls = if config.cluster_enabled {
        config.tls_cluster
    } else {
        config.tls_replication
    };
    let by_certificate = by_tls
        && config.password_for_peers().is_empty()
        && config.tls_auth_clients_user != TlsAuthClientsUser::Off;
    by_certificate || keys::has_all_rights(users, members_user(config))
}

/// Like [`keep_members_in`], for a command that is about to do `edit` to the users of these names.
pub(crate) fn check_edit(s: &Server<'_>, names: &[&[u8]], edit: impl FnOnce(&mut Acl)) -> Outcome {
    if !names.contains(&members_user(&s.state.config)) || !is_for_group(s.state, s.session) {
        return Ok(());
    }
    let mut users = s.state.acl.clone();
    edit(&mut users);
    keep_members_in(s.state, &users).map_err(|why| CommandError::text(format!("ERR {why}")))
}

/// `GROUP SETTINGS`, sent by members that do not get the leader's stream.
pub(crate) fn settings(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    need_group(s)?;
    // The reply has the members' keys.
    if s.session.is(alert::LIMITED) {
        return Err(CommandError::fixed(
            "NOPERM Only a user with all rights may read the settings of the group",
        ));
    }
    s.session.out.bulk(&s.state.group.settings.whole().text());
    Ok(())
}
