//! Puts the settings that come from the leader, or from this server's data files, into effect.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use crate::acl::{Grants, User, UserId};
use crate::config::Directive;
use crate::executor::server_state::ServerState;
use crate::face::LogLevel;
use crate::features::acl::permission::{AllSessions, Permissions};
use crate::features::acl::revocation;
use crate::features::config::commands::apply_changes;
use crate::features::settings::state::record::{Item, Record};
use crate::resp::user_data;

/// The value that an item has on this server, as a record would have it.
pub(crate) fn in_effect(state: &ServerState, item: &Item) -> Vec<u8> {
    let value = match item {
        Item::Directive(name) => shared_directive(name).map(|it| it.shared_value(&state.config)),
        Item::Keys | Item::Stamp(_) => None,
        Item::Role(name) => state.acl.role(name).map(Grants::describe),
        Item::User(name) => state.acl.named(name).map(User::describe),
    };
    value.unwrap_or_default()
}

/// Takes the text of a record.
pub(crate) fn receive_text(state: &mut ServerState, text: &[u8]) {
    match Record::parse(text) {
        Some(record) => receive(state, record),
        None => {
            let text = "The data has an invalid record of its group's users and directives";
            state.log(LogLevel::Warning, text);
        }
    }
}

/// Takes a record. A server outside the group only keeps it with the data: it has its own users, and may join later. A
/// node of a cluster ignores it.
pub(crate) fn receive(state: &mut ServerState, record: Record) {
    if state.group.settings.are_of_cluster {
        return;
    }
    let items = state.group.settings.store(record);
    if state.config.declares_group() {
        put_into_effect(state, items);
    }
}

/// Gives these items the group's values, or this server's own if the group has none.
pub(crate) fn put_into_effect(state: &mut ServerState, items: Vec<Item>) {
    let (mut directives, revision) = (Vec::new(), state.acl.revision());
    // A right may move between a user and its role, so what is lost shows only at the end.
    let mut former = BTreeMap::new();
    for item in items {
        let before = in_effect(state, &item);
        let settings = &mut state.group.settings;
        let wanted = match settings.get(&item).map(Vec::from) {
            _ if matches!(item, Item::Keys | Item::Stamp(_)) => continue,
            Some(value) => {
                (settings.own.entry(item.clone())).or_insert_with(|| before.clone());
                value
            }
            None => (settings.own.remove(&item)).unwrap_or_else(|| before.clone()),
        };
        match &item {
            _ if wanted == before => {}
            Item::Directive(name) => directives.extend(set_directive(state, name, &wanted)),
            Item::Keys | Item::Stamp(_) => {}
            Item::Role(name) => {
                remember(&mut former, state.acl.holders(name));
                set_role(state, name, &wanted);
            }
            Item::User(name) => {
                remember(&mut former, state.acl.find(name).zip(state.acl.named(name)));
                set_user(state, name, &wanted);
            }
        }
    }
    for (id, before) in &former {
        revocation::after_change(&Permissions!(state), &mut state.sessions, None, *id, before);
    }
    if state.acl.revision() != revision {
        AllSessions!(state).update_permissions(None);
        (state.group.settings.logins).check(&state.acl, &mut state.sessions.clients);
    }
    apply_changes(state, None, directives, None);
}

/// Keeps these users as they are, unless that was done before.
fn remember<'a>(
    former: &mut BTreeMap<UserId, User>,
    users: impl IntoIterator<Item = (UserId, &'a User)>,
) {
    for (id, user) in users {
        former.entry(id).or_insert_with(|| user.clone());
    }
}

/// Returns the name of the directive if that has taken the value.
fn set_directive(state: &mut ServerState, name: &[u8], value: &[u8]) -> Option<&'static str> {
    let directive = shared_directive(name).filter(|it| it.adopt(&mut state.config, value));
    if directive.is_none() {
        let (name, value) = (name.escape_ascii(), value.escape_ascii());
        let text = format!("This release cannot take the group's directive: {name} {value}");
        state.log(LogLevel::Warning, text);
    }
    directive.map(|it| it.name)
}

fn set_user(state: &mut ServerState, name: &[u8], wanted: &[u8]) {
    if wanted.is_empty() {
        let gone = state.acl.remove(name);
        return revocation::after_removal(&mut AllSessions!(state), None, gone.as_slice());
    }
    if !state.acl.adopt(name, &rules(wanted)) {
        let user = user_data(name);
        let text =
            format!("This release cannot take the shared rules for '{user}': the user is off here");
        state.log(LogLevel::Warning, text);
    }
}

fn set_role(state: &mut ServerState, name: &[u8], wanted: &[u8]) {
    let grants = (!wanted.is_empty()).then(|| state.acl.edited_role(name, None, &rules(wanted)));
    if let Some(Err(_)) = grants {
        let role = user_data(name);
        let text =
            format!("This release cannot take the shared role '{role}': it grants nothing here");
        state.log(LogLevel::Warning, text);
    }
    state.acl.put_role(name, grants.and_then(Result::ok));
}

fn shared_directive(name: &[u8]) -> Option<&'static Directive> {
    Directive::find(name).filter(|it| it.is_shared() && !it.is_sensitive())
}

fn rules(description: &[u8]) -> Vec<&[u8]> {
    description.split(|byte| *byte == b' ').collect()
}
