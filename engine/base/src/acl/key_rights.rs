//! The rights to keys that a command does not name.
//!
//! The keys among a command's arguments are checked before it runs. A command that finds keys itself, by a scan, a pattern, an
//! index or a link, asks for its [`KeyRights`], and must treat every other key as absent. A selector counts only with its own
//! commands and databases.

use alloc::vec::Vec;

use super::selector::{KeyPattern, READ};
use super::{Acl, DatabaseUse, Question, UserId};

/// A user who lacks some permission.
#[derive(Clone, Copy, Debug)]
pub struct LimitedUser<'a> {
    /// All users.
    pub acl: &'a Acl,
    /// The user. If it was deleted, it has no rights.
    pub id: UserId,
}

impl LimitedUser<'_> {
    /// The keys that the user reaches with a permitted command, given by its words with the original name. `db` is `None` for
    /// rights that hold in all databases.
    pub fn key_rights(self, db: Option<usize>, words: &[&[u8]]) -> KeyRights {
        let Some(user) = self.acl.user(self.id) else {
            return KeyRights::NONE;
        };
        if user.ignores_keys() && !user.limits_databases() {
            return KeyRights::ALL;
        }
        let Some(command) = self.acl.catalogue.find_called(words) else {
            return KeyRights::NONE;
        };
        let question = Question {
            command,
            for_all: false,
            words,
            keys: &[],
            channels: &[],
            databases: &[database(db)],
        };
        let mut patterns = Vec::new();
        for selector in (user.all_selectors()).filter(|it| it.check(&question).is_ok()) {
            if selector.all_keys {
                return KeyRights::ALL;
            }
            patterns.extend_from_slice(&selector.keys);
        }
        KeyRights(Some(patterns))
    }

    /// Whether the user may be told that a key has changed, by a keyspace notification or a broadcast invalidation. That takes
    /// a selector which may read the key, and has a command that reads or subscribes.
    pub fn may_hear_of(self, db: usize, key: &[u8]) -> bool {
        let (commands, db) = (self.acl.catalogue.listening(), [database(Some(db))]);
        self.acl.user(self.id).is_some_and(|user| {
            user.all_selectors().any(|selector| {
                selector.permits_key(key, READ)
                    && selector.databases.first_denied(&db).is_none()
                    && selector.permits_any_of(commands)
            })
        })
    }
}

fn database(db: Option<usize>) -> DatabaseUse {
    DatabaseUse {
        at: 0,
        number: db.map(|db| db as u32),
    }
}

/// The keys that a user reaches with one command in one database: those of some patterns, or all.
#[derive(Clone, Debug)]
pub struct KeyRights(Option<Vec<KeyPattern>>);

impl KeyRights {
    /// All keys, to read and to write.
    pub const ALL: KeyRights = KeyRights(None);

    const NONE: KeyRights = KeyRights(Some(Vec::new()));

    /// Whether the user may read a key.
    #[inline]
    pub fn may_read(&self, key: &[u8]) -> bool {
        self.permits(key, READ)
    }

    /// Whether the user may read every key.
    pub fn reads_all(&self) -> bool {
        self.permits_prefix(b"", READ)
    }

    /// Whether the user has this access to a key: [`READ`], [`WRITE`](super::WRITE) or both.
    #[inline]
    pub fn permits(&self, key: &[u8], needs: u8) -> bool {
        (self.0.as_ref()).is_none_or(|all| all.iter().any(|it| it.permits(key, needs)))
    }

    /// Whether the user has this access to every key that could begin with `prefix`.
    pub fn permits_prefix(&self, prefix: &[u8], needs: u8) -> bool {
        (self.0.as_ref()).is_none_or(|all| KeyPattern::cover(all, prefix, needs))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::acl::WRITE;

    fn rights(patterns: &[(&str, u8)]) -> KeyRights {
        let pattern = |(text, allows): &(&str, u8)| KeyPattern::new(text.as_bytes(), *allows);
        KeyRights(Some(patterns.iter().map(pattern).collect()))
    }

    #[test]
    fn a_pattern_covers_a_prefix_if_it_matches_whatever_follows() {
        for (pattern, prefix, covers) in [
            ("*", "", true),
            ("app:*", "app:", true),
            ("app:*", "app:doc:", true),
            ("app:*", "app", false),
            ("app:*", "", false),
            ("app:", "app:", false),
            ("[a-c]*", "b", true),
            ("*:doc:*", "x:doc:", true),
            ("a*b", "ab", false),
            ("a\\*", "a*", false),
            ("a[b*", "ab", false),
        ] {
            let rights = rights(&[(pattern, READ)]);
            let found = rights.permits_prefix(prefix.as_bytes(), READ);
            assert_eq!(found, covers, "{pattern} {prefix}");
        }
        let rights = rights(&[("*", READ), ("a*", WRITE)]);
        assert!(rights.permits_prefix(b"a", READ | WRITE));
        assert!(!rights.permits_prefix(b"b", READ | WRITE));
    }

    proptest! {
        #[test]
        fn all_keys_of_a_covered_prefix_are_permitted(
            pattern in r"[a*?\[\]\\^-]{0,5}\*",
            prefix in r"[a*\]-]{0,2}",
            rest in r"[ab*]{1,3}",
        ) {
            let rights = rights(&[(&pattern, READ)]);
            let key = [prefix.as_bytes(), rest.as_bytes()].concat();
            prop_assert!(!rights.permits_prefix(prefix.as_bytes(), READ) || rights.may_read(&key));
        }
    }
}
