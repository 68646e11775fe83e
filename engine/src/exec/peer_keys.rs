//! The keys with which servers prove to each other that they know a password.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::acl::{Acl, User, UserId};
use crate::cluster::Key;
use crate::config::Config;

/// The key of a password; `None` for an empty one.
pub(crate) fn of_password(password: &[u8]) -> Option<Key> {
    let mut user = User::new(false);
    user.set_password(password);
    user.passwords().next().map(Key)
}

/// The keys that admit a peer: that of `masterauth`, and those of the users who may send `command`, beginning with
/// `default`. `None` if the server has no password, or if anybody may send that command and there is no `masterauth` to
/// protect.
pub(crate) fn accepted(config: &Config, acl: &Acl, command: &[u8]) -> Option<Vec<Key>> {
    let command = acl.catalogue().find(command)?;
    let may_send = |user: &&User| {
        let mut selectors = core::iter::once(user.root()).chain(user.selectors());
        user.is_enabled() && selectors.any(|selector| selector.permits_command(command))
    };
    let users = || acl.by_id().map(|(_, user)| user);
    let is_open = (acl.user(UserId::DEFAULT).filter(may_send)).is_some_and(User::needs_no_password)
        || users().all(|user| user.passwords().next().is_none());
    if is_open && config.masterauth.is_empty() {
        return None;
    }
    let of_users = users().filter(may_send).flat_map(User::passwords).map(Key);
    let keys = of_password(&config.masterauth).into_iter().chain(of_users);
    let mut seen = BTreeSet::new();
    Some(keys.filter(|key| seen.insert(key.clone())).collect())
}
