//! The ACL file.
//!
//! ```text
//! file := line (end line)*     for line ends and byte-order marks see [`lines`]
//! line := '' | ('user ' | 'role ') name (' ' rule)*      leading and trailing blanks, tabs and \r are ignored
//! ```
//!
//! There are no comments and no quotes. Each user and role may appear once, in any order. Loading replaces all of them or changes nothing.

use alloc::format;
use alloc::vec::Vec;

use super::rule::{RuleError, has_spaces, merge_selectors};
use super::{Acl, DEFAULT, User, UserId};
use crate::resp::{lines, wide_encoding};

impl Acl {
    /// The ACL file's content for the current users.
    pub fn text(&self) -> Vec<u8> {
        let mut text = Vec::new();
        for line in self.lines() {
            text.extend(line);
            text.push(b'\n');
        }
        text
    }

    /// Replaces all users by those of an ACL file; `path` is used in error messages. If the file has no user `default`,
    /// it gets its initial permissions. Clients keep a user that is still there. Returns the removed users.
    ///
    /// # Errors
    /// All errors found, in Redis's words; the users are unchanged.
    pub fn load(&mut self, text: &[u8], path: &str) -> Result<Vec<UserId>, Vec<u8>> {
        let mut fresh = self.clone();
        fresh.names.clear();
        fresh.users.clear();
        fresh.roles.clear();
        let mut errors = Vec::new();
        let encoding = wide_encoding(text);
        if let Some(encoding) = encoding {
            let why = format!("{path} is encoded in {encoding}: save it as UTF-8. ");
            errors.extend_from_slice(why.as_bytes());
        }
        let all = lines(text).take_while(|_| encoding.is_none());
        let all = all.map(|(number, line)| (number, trimmed(line, b" \t\r\n")));
        let (roles, users): (Vec<_>, Vec<_>) =
            all.partition(|(_, line)| line.starts_with(b"role "));
        for (number, line) in roles {
            if let Err(why) = fresh.load_role(line) {
                errors.extend([format!("{path}:{number}: ").as_bytes(), &why, b". "].concat());
            }
        }
        for (number, line) in users {
            fresh.load_line(line, &format!("{path}:{number}"), number, &mut errors);
        }
        if !errors.is_empty() {
            errors.extend_from_slice(
                b"WARNING: ACL errors detected, no change to the previously active ACL rules was performed",
            );
            return Err(errors);
        }
        if !fresh.names.contains_key(DEFAULT) {
            fresh.put(DEFAULT, User::all_powerful());
        }
        let old = core::mem::replace(self, fresh);
        let mut gone = Vec::new();
        for (name, id) in old.names {
            match self.names.get_mut(&name) {
                Some(new) => {
                    let account = self.users.remove(new);
                    self.users.extend(account.map(|account| (id, account)));
                    *new = id;
                }
                None => gone.push(id),
            }
        }
        Ok(gone)
    }

    fn load_role(&mut self, line: &[u8]) -> Result<(), Vec<u8>> {
        let words = line.split(|&byte| byte == b' ');
        let words = Vec::from_iter(words.map(|word| trimmed(word, b"\t\r\n")));
        let (name, rules) = (words[1], &words[2..]);
        if self.roles.contains_key(name) {
            return Err([b"Duplicate role '", name, b"'"].concat());
        }
        let grants = self.edited_role(name, None, rules)?;
        self.put_role(name, Some(grants));
        Ok(())
    }

    fn load_line(&mut self, line: &[u8], place: &str, number: usize, errors: &mut Vec<u8>) {
        if line.is_empty() {
            return;
        }
        let mut note = |pieces: &[&[u8]]| errors.extend(pieces.concat());
        let words: Vec<&[u8]> = line.split(|&byte| byte == b' ').collect();
        let [b"user", name, rules @ ..] = &words[..] else {
            return note(&[
                place.as_bytes(),
                b" should start with user keyword followed by the username. ",
            ]);
        };
        if has_spaces(name) {
            let place = place.as_bytes();
            return note(&[
                b"'",
                place,
                b": username '",
                name,
                b"' contains invalid characters. ",
            ]);
        }
        if self.names.contains_key(*name) {
            let line = format!("{number}");
            return note(&[
                b"WARNING: Duplicate user '",
                name,
                b"' found on line ",
                line.as_bytes(),
                b". ",
            ]);
        }
        let mut user = User::new(self.all_channels);
        let Ok(rules) = merge_selectors(rules) else {
            return note(&[
                place.as_bytes(),
                b": Unmatched parenthesis in selector definition.",
            ]);
        };
        let mut reported = false;
        for rule in rules {
            let rule = trimmed(&rule, b"\t\r\n");
            match self.apply_to(&mut user, rule) {
                Ok(()) => {}
                // Other invalid rules may contain a password, so only this message shows the rule.
                Err(error @ RuleError::Unknown) => note(&[
                    place.as_bytes(),
                    b": Error in applying operation '",
                    rule,
                    b"': ",
                    error.text().as_bytes(),
                    b". ",
                ]),
                // Only the first of the other errors is reported: the rest may be consequences of it.
                Err(error) if !core::mem::replace(&mut reported, true) => {
                    note(&[place.as_bytes(), b": ", error.text().as_bytes(), b". "]);
                }
                Err(_) => {}
            }
        }
        self.put(name, user);
    }
}

fn trimmed<'a>(text: &'a [u8], blanks: &[u8]) -> &'a [u8] {
    let is_text = |byte: &u8| !blanks.contains(byte);
    let start = text.iter().position(is_text).unwrap_or(text.len());
    let end = text
        .iter()
        .rposition(is_text)
        .map_or(start, |last| last + 1);
    &text[start..end]
}
