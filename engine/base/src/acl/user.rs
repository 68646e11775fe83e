//! A user: its passwords and permissions.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use sha2::{Digest, Sha256};

use super::catalogue::Catalogue;
use super::role::{self, Grants, HeldRole};
use super::rule::RuleError;
use super::selector::{Denied, Question, Selector};
use crate::resp::c_string;

/// A user. It may do what its own selectors permit, and those of its roles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    enabled: bool,
    /// `nopass`: any password is accepted.
    no_password: bool,
    /// `sanitize-payload`. (Payloads of RESTORE are always checked completely.)
    sanitizes: bool,
    /// SHA-256 of each password.
    passwords: Vec<[u8; 32]>,
    pub(super) own: Grants,
    pub(super) roles: Vec<HeldRole>,
}

impl User {
    /// A disabled user without permissions, except for all channels if `all_channels` (`acl-pubsub-default`).
    pub fn new(all_channels: bool) -> User {
        User {
            enabled: false,
            no_password: false,
            sanitizes: true,
            passwords: Vec::new(),
            own: Grants::new(all_channels),
            roles: Vec::new(),
        }
    }

    /// The initial user `default`: no password, all permissions.
    pub(crate) fn all_powerful() -> User {
        let mut user = User::new(true);
        user.enabled = true;
        user.no_password = true;
        user.own.root.all_keys = true;
        user.own.root.all_commands = true;
        user.own.root.commands = super::Bits::ALL;
        user
    }

    /// Whether clients can authenticate as this user.
    pub fn is_enabled(&self) -> bool {
        self.enabled
    }

    /// Whether any password is accepted (`nopass`).
    pub fn needs_no_password(&self) -> bool {
        self.no_password
    }

    /// Whether everything is permitted, so that checks can be skipped.
    pub fn is_all_powerful(&self) -> bool {
        self.all_selectors().any(Selector::is_all)
    }

    /// Whether a command's keys never matter for its permission.
    pub fn ignores_keys(&self) -> bool {
        self.all_selectors().all(Selector::ignores_keys)
    }

    /// Whether a command's databases matter for its permission.
    pub fn limits_databases(&self) -> bool {
        !self
            .all_selectors()
            .all(|selector| selector.databases.is_all())
    }

    /// The permissions that it has without its roles.
    pub fn own(&self) -> &Grants {
        &self.own
    }

    /// The names of its roles, in the order of their assignment.
    pub fn role_names(&self) -> impl Iterator<Item = &[u8]> {
        self.roles.iter().map(|held| &*held.name)
    }

    /// Whether it has this role.
    pub fn holds(&self, role: &[u8]) -> bool {
        self.role_names().any(|name| name == role)
    }

    /// The first root selector, its own or a role's, that [permits a command](Selector::permits_command).
    #[inline]
    pub fn root_for(&self, command: u16) -> Option<&Selector> {
        if self.own.root.permits_command(command) {
            return Some(&self.own.root);
        }
        (self.of_roles().map(Grants::root)).find(|root| root.permits_command(command))
    }

    fn of_roles(&self) -> impl Iterator<Item = &Grants> {
        self.roles.iter().filter_map(|held| held.grants.as_deref())
    }

    /// Its own selectors, and those of its roles.
    pub fn all_selectors(&self) -> impl Iterator<Item = &Selector> {
        (self.own.all_selectors()).chain(self.of_roles().flat_map(Grants::all_selectors))
    }

    /// The user's flags by name, as ACL GETUSER lists them.
    pub fn flags(&self) -> impl Iterator<Item = &'static str> {
        let flags = [
            (self.enabled, "on"),
            (!self.enabled, "off"),
            (self.no_password, "nopass"),
            (!self.sanitizes, "skip-sanitize-payload"),
            (self.sanitizes, "sanitize-payload"),
        ];
        flags.into_iter().filter(|flag| flag.0).map(|flag| flag.1)
    }

    /// The hashes of its passwords, in hexadecimal digits.
    pub fn passwords(&self) -> impl Iterator<Item = String> {
        self.passwords.iter().map(hex)
    }

    /// Checks a password in constant time.
    pub fn accepts(&self, password: &[u8]) -> bool {
        if !self.enabled {
            return false;
        }
        if self.no_password {
            return true;
        }
        let given = hash(password);
        let same = |known: &[u8; 32]| {
            let differences = known.iter().zip(given).fold(0, |all, (a, b)| all | (a ^ b));
            differences == 0
        };
        self.passwords
            .iter()
            .fold(false, |any, known| any | same(known))
    }

    /// Replaces all passwords by one; an empty one means that none is needed (`requirepass`).
    pub fn set_password(&mut self, password: &[u8]) {
        self.passwords.clear();
        self.no_password = password.is_empty();
        if !password.is_empty() {
            self.passwords.push(hash(password));
        }
    }

    /// Whether this is one of its passwords, also if it is disabled.
    pub fn has_password(&self, password: &[u8]) -> bool {
        self.passwords.contains(&hash(password))
    }

    /// Sets `requirepass` as the password of a user that has none. False if the user is enabled and has only others.
    pub(super) fn require_password(&mut self, password: &[u8]) -> bool {
        if !password.is_empty() && self.passwords.is_empty() {
            self.set_password(password);
        }
        password.is_empty() || self.has_password(password) || !self.enabled
    }

    pub(super) fn has_same_passwords(&self, other: &User) -> bool {
        self.no_password == other.no_password && self.passwords == other.passwords
    }

    pub(super) fn copy_passwords(&mut self, other: &User) {
        self.no_password = other.no_password;
        self.passwords.clone_from(&other.passwords);
    }

    /// Checks the permission for a command.
    ///
    /// # Errors
    /// The greatest [`Denied`] that the selectors report.
    pub fn check(&self, question: &Question<'_>) -> Result<(), Denied> {
        let mut reason = self.own.root.check(question);
        for selector in self.all_selectors().skip(1) {
            let Err(denied) = reason else {
                break;
            };
            reason = selector.check(question).map_err(|other| denied.max(other));
        }
        reason
    }

    /// The channel patterns that remain if the user becomes `new`; `None` if no permission is revoked.
    pub fn revoked_channels(&self, new: &User) -> Option<Vec<Box<[u8]>>> {
        if new.all_selectors().any(|selector| selector.all_channels) {
            return None;
        }
        let left: Vec<Box<[u8]>> = (new.all_selectors())
            .flat_map(|selector| selector.channels.iter().cloned())
            .collect();
        let is_left = |own| {
            new.all_selectors()
                .any(|selector| selector.has_channel_pattern(own))
        };
        let keeps = self.all_selectors().all(|selector| {
            !selector.all_channels && selector.channels.iter().all(|own| is_left(own))
        });
        (!keeps).then_some(left)
    }

    /// Applies an ACL rule. A selector in parentheses must be one word, see `rule::merge_selectors`.
    ///
    /// # Errors
    /// The rule is invalid; the user is unchanged.
    pub fn apply(
        &mut self,
        rule: &[u8],
        all_channels: bool,
        catalogue: &Catalogue,
    ) -> Result<(), RuleError> {
        match rule {
            [b'>', password @ ..] => self.add_password(hash(password)),
            [b'#', digits @ ..] => self.add_password(unhex(digits)?),
            [b'<', password @ ..] => self.remove_password(&hash(password))?,
            [b'!', digits @ ..] => self.remove_password(&unhex(digits)?)?,
            _ if let Some(list) = role::list_in(rule) => self.roles = role::parse_list(list)?,
            _ => match c_string(rule).to_ascii_lowercase().as_slice() {
                b"on" => self.enabled = true,
                b"off" => self.enabled = false,
                b"skip-sanitize-payload" => self.sanitizes = false,
                b"sanitize-payload" => self.sanitizes = true,
                b"nopass" => {
                    self.no_password = true;
                    self.passwords.clear();
                }
                b"resetpass" => {
                    self.no_password = false;
                    self.passwords.clear();
                }
                b"resetroles" => self.roles.clear(),
                b"reset" => *self = User::new(all_channels),
                _ => self.own.apply(rule, all_channels, catalogue)?,
            },
        }
        Ok(())
    }

    fn add_password(&mut self, hash: [u8; 32]) {
        if !self.passwords.contains(&hash) {
            self.passwords.push(hash);
        }
        self.no_password = false;
    }

    fn remove_password(&mut self, hash: &[u8; 32]) -> Result<(), RuleError> {
        let mut all = self.passwords.iter();
        let at = all
            .position(|known| known == hash)
            .ok_or(RuleError::NoSuchPassword)?;
        self.passwords.remove(at);
        Ok(())
    }

    /// The ACL rules that turn a new user into this one, in one line.
    pub fn describe(&self) -> Vec<u8> {
        let mut line = Vec::new();
        self.describe_with(self.role_names(), &mut line);
        line
    }

    /// Appends [`User::describe`] without the roles that do not exist: a file that names one cannot be loaded.
    pub(super) fn describe_for_file(&self, line: &mut Vec<u8>) {
        let existing = self.roles.iter().filter(|held| held.grants.is_some());
        self.describe_with(existing.map(|held| &*held.name), line);
    }

    fn describe_with<'a>(&self, roles: impl Iterator<Item = &'a [u8]>, line: &mut Vec<u8>) {
        for flag in self.flags() {
            line.extend_from_slice(flag.as_bytes());
            line.push(b' ');
        }
        for password in &self.passwords {
            line.push(b'#');
            line.extend_from_slice(hex_digits(password).as_flattened());
            line.push(b' ');
        }
        self.own.write_rules(line);
        for (at, name) in roles.enumerate() {
            line.extend_from_slice(if at == 0 { b" role=" } else { b"," });
            line.extend_from_slice(name);
        }
    }
}

pub(super) fn hash(password: &[u8]) -> [u8; 32] {
    Sha256::digest(password).into()
}

pub(super) fn hex(hash: &[u8; 32]) -> String {
    String::from_utf8_lossy(hex_digits(hash).as_flattened()).into()
}

fn hex_digits(hash: &[u8; 32]) -> [[u8; 2]; 32] {
    let digit = |n: u8| if n < 10 { b'0' + n } else { b'a' - 10 + n };
    hash.map(|byte| [digit(byte >> 4), digit(byte & 15)])
}

fn unhex(digits: &[u8]) -> Result<[u8; 32], RuleError> {
    let value = |digit: u8| match digit {
        b'0'..=b'9' => Ok(digit - b'0'),
        b'a'..=b'f' => Ok(digit - b'a' + 10),
        _ => Err(RuleError::Hash),
    };
    if digits.len() != 64 {
        return Err(RuleError::Hash);
    }
    let mut hash = [0; 32];
    for (byte, &[high, low]) in hash.iter_mut().zip(digits.as_chunks().0) {
        *byte = value(high)? << 4 | value(low)?;
    }
    Ok(hash)
}
