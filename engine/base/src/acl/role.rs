//! Roles: permissions with a name, which any number of users hold, as in Valkey 9.2.
//!
//! A user shares the permissions of its roles by reference, so whatever checks a user needs to know nothing of roles. A role that
//! does not exist grants nothing. No command or file can assign one, but another server of a group or cluster may have done so.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::catalogue::Catalogue;
use super::rule::{RuleError, apply_all};
use super::selector::Selector;
use super::{Acl, User, UserId};
use crate::resp::{c_string, split_words};

/// The permissions of a role, or a user's own. Rules outside of parentheses apply to `root`, and each rule in parentheses makes one
/// of `selectors`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grants {
    pub(super) root: Selector,
    selectors: Vec<Selector>,
}

/// A role that a user holds. Only its name is a part of the user's rules.
#[derive(Clone, Debug)]
pub(super) struct HeldRole {
    pub(super) name: Box<[u8]>,
    pub(super) grants: Option<Arc<Grants>>,
}

impl PartialEq for HeldRole {
    fn eq(&self, other: &HeldRole) -> bool {
        self.name == other.name
    }
}

impl Eq for HeldRole {}

impl Grants {
    pub(super) fn new(all_channels: bool) -> Grants {
        Grants {
            root: Selector::new(all_channels),
            selectors: Vec::new(),
        }
    }

    /// The permissions set by rules outside of parentheses.
    pub fn root(&self) -> &Selector {
        &self.root
    }

    /// The selectors set by rules in parentheses.
    pub fn selectors(&self) -> &[Selector] {
        &self.selectors
    }

    pub(super) fn all_selectors(&self) -> impl Iterator<Item = &Selector> {
        core::iter::once(&self.root).chain(&self.selectors)
    }

    /// Takes back the selectors that were added since `before`, if it had them all.
    pub fn drop_repeated_selectors(&mut self, before: &Grants) {
        let added = (self.selectors.strip_prefix(before.selectors())).unwrap_or_default();
        if !added.is_empty() && added.iter().all(|it| before.selectors.contains(it)) {
            self.selectors.truncate(before.selectors.len());
        }
    }

    pub(super) fn apply(
        &mut self,
        rule: &[u8],
        all_channels: bool,
        catalogue: &Catalogue,
    ) -> Result<(), RuleError> {
        match rule {
            [] => {}
            [b'(', inner @ .., b')'] => {
                let mut selector = Selector::new(all_channels);
                // As in Redis, a selector with unbalanced quotes is empty.
                for rule in split_words(inner).unwrap_or_default() {
                    selector.apply(&rule, catalogue)?;
                }
                self.selectors.push(selector);
            }
            _ if c_string(rule).eq_ignore_ascii_case(b"clearselectors") => self.selectors.clear(),
            _ => self.root.apply(rule, catalogue)?,
        }
        Ok(())
    }

    /// The rules that grant this, in one line.
    pub fn describe(&self) -> Vec<u8> {
        let mut line = Vec::new();
        self.write_rules(&mut line);
        line
    }

    pub(super) fn write_rules(&self, line: &mut Vec<u8>) {
        self.root.describe(line);
        for selector in &self.selectors {
            line.extend_from_slice(b" (");
            selector.describe(line);
            line.push(b')');
        }
    }
}

/// Checks that a name fits into a rule `role=a,b`, and needs no quotes in a file.
pub(super) fn check_name(name: &[u8]) -> Result<(), &'static str> {
    match name
        .iter()
        .find(|it| !it.is_ascii_graphic() || b",\"'\\".contains(it))
    {
        _ if name.is_empty() => Err("Role names can't be empty"),
        None => Ok(()),
        Some(b',') => Err("Role names can't contain commas"),
        Some(b'"' | b'\'' | b'\\') => Err("Role names can't contain quotes or backslashes"),
        Some(_) => Err("Role names can only contain printable ASCII characters"),
    }
}

/// The list of a rule `role=a,b`, if this is one.
pub(super) fn list_in(rule: &[u8]) -> Option<&[u8]> {
    let (word, list) = rule.split_at_checked("role=".len())?;
    word.eq_ignore_ascii_case(b"role=").then_some(list)
}

/// The roles of that list, each once.
pub(super) fn parse_list(list: &[u8]) -> Result<Vec<HeldRole>, RuleError> {
    let (mut roles, mut seen) = (Vec::new(), BTreeSet::new());
    for name in list.split(|&byte| byte == b',') {
        check_name(name).map_err(|_| RuleError::Syntax)?;
        if seen.insert(name) {
            roles.push(HeldRole {
                name: name.into(),
                grants: None,
            });
        }
    }
    Ok(roles)
}

impl Acl {
    /// The role of this name.
    pub fn role(&self, name: &[u8]) -> Option<&Grants> {
        self.roles.get(name).map(|grants| &**grants)
    }

    /// All roles, sorted by name.
    pub fn roles(&self) -> impl Iterator<Item = (&[u8], &Grants)> {
        self.roles.iter().map(|(name, grants)| (&**name, &**grants))
    }

    /// The users that hold a role.
    pub fn holders<'a>(&'a self, role: &'a [u8]) -> impl Iterator<Item = (UserId, &'a User)> {
        self.by_id().filter(move |(_, user)| user.holds(role))
    }

    /// What a role would grant after these rules (ACL SETROLE). `base` is what it grants before them; `None` for a new one.
    ///
    /// # Errors
    /// The reason, in Valkey's words.
    pub fn edited_role(
        &self,
        name: &[u8],
        base: Option<&Grants>,
        rules: &[&[u8]],
    ) -> Result<Grants, Vec<u8>> {
        check_name(name)?;
        let mut grants = (base.cloned()).unwrap_or_else(|| Grants::new(self.all_channels));
        apply_all("SETROLE", rules, |rule| {
            grants.apply(rule, self.all_channels, &self.catalogue)
        })?;
        Ok(grants)
    }

    /// Replaces or adds a role, or with `None` deletes it. That takes effect for its users.
    pub fn put_role(&mut self, name: &[u8], grants: Option<Grants>) {
        match grants {
            Some(grants) => self.roles.insert(name.into(), Arc::new(grants)),
            None => self.roles.remove(name),
        };
        self.revision += 1;
        let users = self.users.values_mut().map(|account| &mut account.user);
        for held in users.flat_map(|user| &mut user.roles) {
            if *held.name == *name {
                held.grants = self.roles.get(name).cloned();
            }
        }
    }

    /// Applies a rule to a user that is yet to be stored. The roles that it names must exist.
    pub(super) fn apply_to(&self, user: &mut User, rule: &[u8]) -> Result<(), RuleError> {
        user.apply(rule, self.all_channels, &self.catalogue)?;
        match list_in(rule).is_some() && user.role_names().any(|it| self.role(it).is_none()) {
            true => Err(RuleError::NoSuchRole),
            false => Ok(()),
        }
    }
}
