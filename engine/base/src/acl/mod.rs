//! Access control: users, their passwords, and their permissions. This module has no I/O; the caller knows the client
//! and sends the error.
//!
//! ```text
//! rule      := flag | password | '(' permission… ')' | 'clearselectors' | 'reset' | permission
//!            | 'role=' name (',' name)* | 'resetroles'
//! flag      := 'on' | 'off' | 'sanitize-payload' | 'skip-sanitize-payload'
//! password  := '>' text | '<' text | '#' sha256 | '!' sha256 | 'nopass' | 'resetpass'
//! permission:= ('+' | '-') ('@' category | command | container '|' subcommand)
//!            | '+' command '|' first-argument | 'allcommands' | 'nocommands'
//!            | '~' pattern | '%' ('R' | 'W' | 'RW') '~' pattern | 'allkeys' | 'resetkeys'
//!            | '&' pattern | 'allchannels' | 'resetchannels'
//!            | 'db=' number (',' number)* | 'alldbs' | 'resetdbs'
//! ```
//!
//! A session refers to its user by [`UserId`], which is never reused; so changes to the user apply to its open sessions
//! at once. Source: <https://redis.io/docs/latest/operate/oss_and_stack/management/security/acl/>

mod catalogue;
mod command_rules;
mod databases;
mod declaration;
mod declared;
mod describe;
mod file;
mod key_rights;
mod log;
mod role;
mod rule;
mod selector;
#[cfg(test)]
mod tests;
mod user;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

pub use catalogue::{Bits, Catalogue, Category, Row};
pub use databases::DatabaseUse;
pub use declaration::{DeclarationError, check_declaration, declaration};
pub use declared::{Edits, PASSWORD_CONFLICT, has_other_passwords};
pub use key_rights::{KeyRights, LimitedUser};
pub use log::{Context, Entry, Log, Reason};
pub use role::Grants;
pub use rule::{RuleError, has_spaces};
pub use selector::channel_fits;
pub use selector::{ChannelUse, Denied, KeyPattern, KeyUse, Question, READ, Selector, WRITE};
pub use user::User;

use rule::apply_all;

/// The user of connections that have not authenticated as another.
pub const DEFAULT: &[u8] = b"default";

/// Identifies a user in sessions. Never reused after the user is deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct UserId(u64);

impl UserId {
    /// The user `default`, which always exists.
    pub const DEFAULT: UserId = UserId(0);
}

/// The result of [`Acl::set`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The user.
    pub user: UserId,
    /// The user before the change; `None` for a new user.
    pub before: Option<User>,
}

#[derive(Clone, Debug)]
struct Account {
    name: Box<[u8]>,
    user: User,
}

/// All users and roles.
#[derive(Clone, Debug)]
pub struct Acl {
    catalogue: Catalogue,
    names: BTreeMap<Box<[u8]>, UserId>,
    users: BTreeMap<UserId, Account>,
    roles: BTreeMap<Box<[u8]>, Arc<Grants>>,
    last: u64,
    /// Counts the changes.
    revision: u64,
    /// New users may access all channels (`acl-pubsub-default`).
    pub all_channels: bool,
}

impl Acl {
    /// Only the user `default`, with all permissions.
    pub fn new(catalogue: Catalogue, all_channels: bool) -> Acl {
        let mut acl = Acl {
            catalogue,
            names: BTreeMap::new(),
            users: BTreeMap::new(),
            roles: BTreeMap::new(),
            last: 0,
            revision: 0,
            all_channels,
        };
        acl.put(DEFAULT, User::all_powerful());
        acl
    }

    /// The commands and categories that rules can name.
    pub fn catalogue(&self) -> &Catalogue {
        &self.catalogue
    }

    /// Lets rules name the commands that the catalogue has hidden.
    pub fn reveal_commands(&mut self) {
        self.catalogue.reveal();
    }

    /// A user; `None` if it was deleted.
    pub fn user(&self, id: UserId) -> Option<&User> {
        self.users.get(&id).map(|account| &account.user)
    }

    /// A user's name; empty if it was deleted.
    pub fn name(&self, id: UserId) -> &[u8] {
        self.users.get(&id).map_or(&[], |account| &account.name)
    }

    /// Finds a user by name.
    pub fn find(&self, name: &[u8]) -> Option<UserId> {
        self.names.get(name).copied()
    }

    /// All users, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], &User)> {
        (self.names.iter()).filter_map(|(name, id)| Some((&**name, self.user(*id)?)))
    }

    /// All users, by the ID that sessions have.
    pub fn by_id(&self) -> impl Iterator<Item = (UserId, &User)> {
        (self.users.iter()).map(|(id, account)| (*id, &account.user))
    }

    /// A number that grows whenever a user or role changes.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Number of users.
    pub fn len(&self) -> usize {
        self.names.len()
    }

    /// Always false: the user `default` always exists.
    pub fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// All roles and users as lines of an ACL file, without line ends.
    pub fn lines(&self) -> Vec<Vec<u8>> {
        /// Room for most lines.
        const LINE_BYTES: usize = 256;
        let line = |kind: &[u8], name: &[u8], describe: &dyn Fn(&mut Vec<u8>)| {
            let mut line = Vec::with_capacity(LINE_BYTES);
            for part in [kind, name, b" "] {
                line.extend_from_slice(part);
            }
            describe(&mut line);
            line
        };
        let roles = (self.roles()).map(|(name, it)| line(b"role ", name, &|to| it.write_rules(to)));
        let users =
            (self.iter()).map(|(name, it)| line(b"user ", name, &|to| it.describe_for_file(to)));
        roles.chain(users).collect()
    }

    /// The XOR of the SHA-256 of those lines, in hexadecimal digits (ACL DIGEST).
    pub fn digest(&self) -> String {
        let mut digest = [0; 32];
        for hash in self.lines().iter().map(|line| user::hash(line)) {
            digest
                .iter_mut()
                .zip(hash)
                .for_each(|(all, byte)| *all ^= byte);
        }
        user::hex(&digest)
    }

    /// Whether new connections must authenticate before any other command.
    pub fn wants_authentication(&self) -> bool {
        let default = self.user(UserId::DEFAULT);
        default.is_none_or(|user| !user.needs_no_password() || !user.is_enabled())
    }

    /// Whether new connections become `default` without a password; protected mode then refuses remote clients.
    pub fn is_open(&self) -> bool {
        let default = self.user(UserId::DEFAULT);
        default.is_some_and(User::needs_no_password)
    }

    /// The user with this name, if the password is right and the user is enabled.
    pub fn authenticate(&self, name: &[u8], password: &[u8]) -> Option<UserId> {
        let id = self.find(name)?;
        self.user(id)?.accepts(password).then_some(id)
    }

    /// The enabled user that a client's certificate names; it needs no password.
    pub fn find_enabled(&self, name: &[u8]) -> Option<UserId> {
        let id = self.find(name)?;
        self.user(id)?.is_enabled().then_some(id)
    }

    /// Applies ACL rules to a user, or creates it (ACL SETUSER). Applies all rules or none.
    ///
    /// # Errors
    /// The reason, in Redis's words.
    pub fn set(&mut self, name: &[u8], rules: &[&[u8]]) -> Result<Change, Vec<u8>> {
        let before = self.named(name).cloned();
        let mut user = (before.clone()).unwrap_or_else(|| User::new(self.all_channels));
        apply_all("SETUSER", rules, |rule| self.apply_to(&mut user, rule))?;
        let id = self.put(name, user);
        Ok(Change { user: id, before })
    }

    /// Replaces a user by the one that another server has [described](User::describe), whose roles may be missing here. False if
    /// the rules are invalid: then the user is off, and has no rights.
    #[must_use]
    pub fn adopt(&mut self, name: &[u8], rules: &[&[u8]]) -> bool {
        let (all_channels, mut user) = (self.all_channels, User::new(self.all_channels));
        let apply = |rule: &[u8]| user.apply(rule, all_channels, &self.catalogue);
        let is_valid = apply_all("SETUSER", rules, apply).is_ok();
        self.put(
            name,
            if is_valid {
                user
            } else {
                User::new(all_channels)
            },
        );
        is_valid
    }

    /// Takes back the selectors that a user has got since `before`, if it had them all.
    pub fn drop_repeated_selectors(&mut self, id: UserId, before: &User) {
        if let Some(account) = self.users.get_mut(&id) {
            account.user.own.drop_repeated_selectors(&before.own);
            self.revision += 1;
        }
    }

    /// Replaces the user with this name, or adds it.
    fn put(&mut self, name: &[u8], mut user: User) -> UserId {
        for held in &mut user.roles {
            held.grants = self.roles.get(&held.name).cloned();
        }
        let id = if name == DEFAULT {
            UserId::DEFAULT
        } else {
            self.find(name).unwrap_or(UserId(self.last + 1))
        };
        self.last = self.last.max(id.0);
        self.revision += 1;
        self.names.insert(name.into(), id);
        let name = name.into();
        self.users.insert(id, Account { name, user });
        id
    }

    /// Deletes a user, except `default`.
    pub fn remove(&mut self, name: &[u8]) -> Option<UserId> {
        if name == DEFAULT {
            return None;
        }
        let id = self.names.remove(name)?;
        self.users.remove(&id);
        self.revision += 1;
        Some(id)
    }

    /// Sets the only password of the user `default`; an empty one means that no password is needed (`requirepass`).
    pub fn set_default_password(&mut self, password: &[u8]) {
        if let Some(default) = self.users.get_mut(&UserId::DEFAULT) {
            default.user.set_password(password);
            self.revision += 1;
        }
    }

    /// Disables logins until the users have been loaded.
    pub fn lock(&mut self) {
        self.put(DEFAULT, User::new(false));
    }
}
