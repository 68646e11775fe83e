//! The keys with which servers prove to each other that they know a password.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::acl::{Acl, User};
use crate::cluster::Key;
use crate::config::Config;

/// The key of a password; `None` for an empty one.
pub(crate) fn of_password(password: &[u8]) -> Option<Key> {
    let mut user = User::new(false);
    user.set_password(password);
    user.passwords().next().map(Key)
}

/// The keys that admit a peer: that of `masterauth`, and those of the users who may send `command`, beginning with
/// `default`.
pub(crate) fn accepted(masterauth: &[u8], acl: &Acl, command: &[u8]) -> Vec<Key> {
    let users = acl.by_id().map(|(_, user)| user);
    let holders = users.filter(|user| may_send(acl, user, command));
    let of_users = holders.flat_map(User::passwords).map(Key);
    let keys = of_password(masterauth).into_iter().chain(of_users);
    let mut seen = BTreeSet::new();
    keys.filter(|key| seen.insert(key.clone())).collect()
}

/// Whether peers need no key: there is no `masterauth` to protect, and either no password or `command` is open to anybody.
pub(crate) fn needs_none(config: &Config, acl: &Acl, command: &[u8]) -> bool {
    let default = acl.default_user();
    let is_open = default.needs_no_password() && may_send(acl, default, command)
        || acl
            .by_id()
            .all(|(_, user)| user.passwords().next().is_none());
    is_open && config.masterauth.is_empty()
}

fn may_send(acl: &Acl, user: &User, command: &[u8]) -> bool {
    let mut selectors = user.all_selectors();
    user.is_enabled()
        && (acl.catalogue().find(command))
            .is_some_and(|command| selectors.any(|selector| selector.permits_command(command)))
}
