//! Users as files declare them: how `requirepass` combines with the user `default`, and what an edit of a file changes.
//!
//! `requirepass` gives `default` its password if the files give it none, also if they say `nopass`. If they give it
//! passwords, `requirepass` must be one of them. The server does not repeat that password in the `user` lines that it
//! writes, so there is one place to edit.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::{Acl, Catalogue, DEFAULT, User, UserId};

/// The operator's choices if `requirepass` is not among the passwords of `default`.
pub const PASSWORD_CONFLICT: &str = "'requirepass' and the line 'user default' give different passwords. To use that of \
    'requirepass', delete the words that begin with '#' or '>' from the line 'user default'. To use those of that line, \
    delete 'requirepass'";

/// What [`Acl::apply_edits`] has changed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Edits {
    /// The names of the users and roles that were added, changed or deleted.
    pub names: BTreeSet<Box<[u8]>>,
    /// The users that were deleted.
    pub gone: Vec<UserId>,
}

impl Acl {
    /// The users of a server whose files declare none, with the same commands.
    #[must_use]
    pub fn initial(&self) -> Acl {
        Acl::new(self.catalogue.clone(), self.all_channels)
    }

    /// The user `default`.
    pub fn default_user(&self) -> &User {
        &self.users[&UserId::DEFAULT].user
    }

    /// Applies `requirepass` to users that were just read from files. False if it conflicts with them: then nothing changes.
    #[must_use]
    pub fn require_password(&mut self, password: &[u8]) -> bool {
        let mut default = self.default_user().clone();
        let agrees = default.require_password(password);
        self.put(DEFAULT, default);
        agrees
    }

    /// Gives `default` the passwords that it has in `running`, if the files from which the users were just read give it none.
    pub fn keep_passwords(&mut self, running: &Acl) {
        let mut default = self.default_user().clone();
        if default.passwords().next().is_none() {
            default.copy_passwords(running.default_user());
            self.put(DEFAULT, default);
        }
    }

    /// Takes a password from `default` if it is its only one, before the users are written beside that `requirepass`.
    pub fn omit_password(&mut self, password: &[u8]) {
        let mut default = self.default_user().clone();
        if default.has_password(password) && default.passwords().count() == 1 {
            default.copy_passwords(&User::new(false));
            self.put(DEFAULT, default);
        }
    }

    /// Gives each user and role that was edited in the files its new rules. The others stay as they are.
    ///
    /// `fresh` has the users of the files now, and `known` those of their unedited versions, all without `requirepass`.
    /// The passwords of `default` count apart from its other rules: they change if they or `requirepass` were edited.
    pub fn apply_edits(
        &mut self,
        known: &[Acl],
        fresh: &Acl,
        requirepass: &[u8],
        is_requirepass_edited: bool,
    ) -> Edits {
        let mut edits = Edits::default();
        let running = self.default_user().clone();
        let roles = known.iter().chain([fresh]).flat_map(|acl| acl.roles.keys());
        for name in BTreeSet::from_iter(roles) {
            let wanted = fresh.role(name);
            if known.iter().all(|acl| acl.role(name) != wanted) {
                edits.names.insert([b"role ", &name[..]].concat().into());
                self.put_role(name, wanted.cloned());
            }
        }
        let names = known.iter().chain([fresh]).flat_map(|acl| acl.names.keys());
        for name in BTreeSet::from_iter(names) {
            let wanted = fresh.named(name);
            if known.iter().any(|acl| acl.named(name) == wanted) {
                continue;
            }
            edits.names.insert(name.clone());
            match wanted {
                Some(user) => _ = self.put(name, user.clone()),
                None => edits.gone.extend(self.remove(name)),
            }
        }
        let mut passwords = fresh.default_user().clone();
        let is_known = |acl: &Acl| acl.default_user().has_same_passwords(&passwords);
        if !is_requirepass_edited && known.iter().any(is_known) {
            passwords = running;
        } else if !passwords.require_password(requirepass) && is_requirepass_edited {
            passwords.set_password(requirepass);
        }
        let mut default = self.default_user().clone();
        default.copy_passwords(&passwords);
        self.put(DEFAULT, default);
        edits
    }

    /// The user of this name.
    pub fn named(&self, name: &[u8]) -> Option<&User> {
        self.user(self.find(name)?)
    }
}

/// Whether `requirepass` conflicts with the rules of a line `user default`. Invalid rules are ignored.
pub fn has_other_passwords(rules: &[Vec<u8>], requirepass: &[u8]) -> bool {
    let (mut user, catalogue) = (User::new(false), Catalogue::default());
    for rule in rules {
        let _ = user.apply(rule, false, &catalogue);
    }
    !user.require_password(requirepass)
}
