//! The `user` and `role` lines of a configuration file.
//!
//! A *declaration* is such a line's subject, followed by its rules. A user's subject is its name. That of a role is `role NAME` as
//! one word, which no user can be called. So whatever replaces or compares declarations treats both kinds alike.

use alloc::string::String;
use alloc::vec::Vec;

use super::role::{self, Grants};
use super::rule::{RuleError, has_spaces, merge_selectors};
use super::{Acl, Catalogue, User};

const ROLE: &[u8] = b"role ";

/// Why the declarations of a configuration are invalid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeclarationError(pub Vec<u8>);

/// The declaration of a line, given as its words. Empty if it has no name.
pub fn declaration(line: &[impl AsRef<[u8]>]) -> Vec<Vec<u8>> {
    let mut words = Vec::from_iter(line.iter().skip(1).map(|word| word.as_ref().to_vec()));
    if let Some(name) = words.first_mut()
        && is_role(line[0].as_ref())
    {
        *name = [ROLE, name].concat();
    }
    words
}

fn is_role(keyword: &[u8]) -> bool {
    keyword.eq_ignore_ascii_case(b"role")
}

impl Acl {
    /// Adds the declared roles and users, or replaces them. Returns notes for the log.
    ///
    /// # Errors
    /// A message for the log; some of them may have been added.
    pub fn declare(&mut self, all: &[Vec<Vec<u8>>]) -> Result<Vec<String>, DeclarationError> {
        let (mut users, mut notes) = (Vec::new(), Vec::new());
        for (subject, rules) in all.iter().filter_map(|words| words.split_first()) {
            let rules = Vec::from_iter(rules.iter().map(Vec::as_slice));
            let Some(name) = subject.strip_prefix(ROLE) else {
                users.push((&subject[..], rules));
                continue;
            };
            let grants = self.edited_role(name, None, &rules).map_err(|why| {
                DeclarationError([b"Error loading ACL role '", name, b"': ", &why].concat())
            })?;
            self.put_role(name, Some(grants));
        }
        for (name, rules) in &users {
            let mut user = User::new(self.all_channels);
            for rule in merge_selectors(rules).unwrap_or_default() {
                user.apply(&rule, self.all_channels, &self.catalogue)
                    .map_err(|error| invalid_rule(name, &rule, error))?;
            }
            if !user.is_enabled() {
                let name = String::from_utf8_lossy(name);
                notes.push(alloc::format!(
                    "The user '{name}' is disabled (there is no 'on' modifier in the user description). Make sure this is \
                     not a configuration error."
                ));
            }
            self.put(name, user);
        }
        // Only a user's last declaration counts.
        for (name, _) in users {
            let mut roles = self.named(name).into_iter().flat_map(User::role_names);
            if let Some(role) = roles.find(|role| self.role(role).is_none()) {
                let rule = [b"role=", role].concat();
                return Err(invalid_rule(name, &rule, RuleError::NoSuchRole));
            }
        }
        Ok(notes)
    }

    /// Whether this subject is the same in both, or in neither.
    pub fn has_same(&self, other: &Acl, subject: &[u8]) -> bool {
        match subject.strip_prefix(ROLE) {
            Some(name) => self.role(name) == other.role(name),
            None => self.named(subject) == other.named(subject),
        }
    }

    /// If a subject does not exist: the line that takes the rights which an earlier declaration has given it.
    pub fn revoking_line(&self, subject: &[u8]) -> Option<Vec<u8>> {
        match subject.strip_prefix(ROLE) {
            Some(name) => {
                (self.role(name).is_none()).then(|| [subject, b" resetchannels"].concat())
            }
            None => (self.find(subject).is_none()).then(|| [b"user ", subject, b" reset"].concat()),
        }
    }
}

fn invalid_rule(user: &[u8], rule: &[u8], error: RuleError) -> DeclarationError {
    let (named, why) = (b"' for the user named '", error.text().as_bytes());
    DeclarationError([b"Error loading ACL rule '", rule, named, user, b"': ", why].concat())
}

/// Checks a `user` or `role` line, given as its words. Unknown commands and roles are not reported yet. `known`: the declarations
/// so far.
///
/// # Errors
/// Redis's message without the part that names the line.
pub fn check_declaration(
    words: &[Vec<u8>],
    known: &[Vec<Vec<u8>>],
    catalogue: &Catalogue,
) -> Result<(), Vec<u8>> {
    let is_role = words.first().is_some_and(|keyword| is_role(keyword));
    let kind = if is_role { "role" } else { "user" };
    let error = |at: usize, text: &str| {
        let start = alloc::format!("Error in {kind} declaration '");
        let word = words.get(at).map_or(&b""[..], Vec::as_slice);
        [start.as_bytes(), word, b"': ", text.as_bytes()].concat()
    };
    let [_, name, rules @ ..] = words else {
        return Err(error(0, "Wrong format"));
    };
    if is_role {
        role::check_name(name).map_err(|why| error(1, why))?;
    } else if has_spaces(name) {
        return Err(error(1, "Spaces not allowed in ACL usernames"));
    }
    let subject = declaration(&words[..2]);
    if known.iter().any(|other| other.first() == subject.first()) {
        let why = alloc::format!(
            "Duplicate {kind} found. A {kind} can only be defined once in config files"
        );
        return Err(error(1, &why));
    }
    let rules: Vec<&[u8]> = rules.iter().map(Vec::as_slice).collect();
    let merged = merge_selectors(&rules).map_err(|at| error(at, "Wrong format"))?;
    let (mut user, mut grants) = (User::new(false), Grants::new(false));
    for (at, rule) in merged.iter().enumerate() {
        let outcome = match is_role {
            true => grants.apply(rule, false, catalogue),
            false => user.apply(rule, false, catalogue),
        };
        match outcome {
            Ok(()) | Err(RuleError::Unknown) => {}
            // As in Redis, the message shows the word two before the invalid one.
            Err(wrong) => return Err(error(at, wrong.text())),
        }
    }
    Ok(())
}
