//! The keys with which members log in to each other, in place of a password.
//!
//! A key is 40 random hexadecimal digits, and then 8 that are made from these and from the passwords of the members' user.
//! So the leader sees when it needs a new one, also after a restart with another `requirepass`.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::acl::{Acl, User};
use crate::executor::server_state::{Server, ServerState};
use crate::features::acl::permission;
use crate::features::peers::peer_keys;
use crate::features::settings::state::record::Item;
use crate::features::settings::state::{digest_with, members_user};

/// The most keys that are kept for members that are away.
const KEYS_MAX: usize = 8;

const RANDOM_DIGITS: usize = 40;

/// Whether the newest key was made for other passwords than the members' user has now.
pub(crate) fn is_outdated(state: &ServerState) -> bool {
    let newest = state.group.settings.keys().next();
    newest.is_some_and(|key| key != completed(state, &key[..key.len().min(RANDOM_DIGITS)]))
}

/// The entry for the members' keys, with one more.
pub(crate) fn with_new(state: &mut ServerState) -> (Item, Vec<u8>) {
    let random = state.keyspace.random.hex40();
    let new = completed(state, &random);
    let mut keys = Vec::from_iter(state.group.settings.keys());
    if keys.len() >= KEYS_MAX {
        // A member that has been away all the time has only the oldest.
        keys.remove(KEYS_MAX - 2);
    }
    keys.insert(0, &new);
    (Item::Keys, keys.join(&b' '))
}

fn completed(state: &ServerState, random: &[u8]) -> Vec<u8> {
    let user = state.acl.named(members_user(&state.config));
    let passwords = String::from_iter(user.into_iter().flat_map(User::passwords));
    let digest = digest_with(random, &[passwords.as_bytes()]) as u32;
    [random, format!("{digest:08x}").as_bytes()].concat()
}

/// Whether a user is on, and may do everything.
pub(crate) fn has_all_rights(acl: &Acl, name: &[u8]) -> bool {
    (acl.named(name)).is_some_and(|user| user.is_enabled() && user.is_all_powerful())
}

/// Whether an `AUTH` is a member's, and has succeeded.
///
/// A member sends `AUTH user key` before it gives a connection to its purpose. That then begins with the `AUTH` of the member's
/// own configuration, whose password may have been withdrawn since.
pub(crate) fn admits_member(s: &mut Server<'_>, args: &[&[u8]]) -> bool {
    let (state, id) = (&mut *s.state, s.session.id);
    let settings = &mut state.group.settings;
    if settings.logged_in.remove(&id) {
        return s.session.authenticated;
    }
    let &[_, name, given] = args else {
        return false;
    };
    // (The time that a comparison of hashes takes tells nothing of the key.)
    let is_given = |key| peer_keys::of_password(key) == peer_keys::of_password(given);
    let is_member = (state.config.declares_group() || settings.are_of_cluster)
        && settings.accepted_keys().any(is_given)
        && has_all_rights(&state.acl, name);
    let Some(user) = state.acl.find(name).filter(|_| is_member) else {
        return false;
    };
    let clients = &state.sessions.clients;
    (settings.logged_in).retain(|other| clients.by_id(*other).is_some());
    settings.logged_in.insert(id);
    settings.logins.forget(s.session.conn);
    permission::log_in(&state.acl, s.session, user);
    true
}
