//! What every request needs to know of its command's row, worked out once.

use super::{Command, Properties, flag, key};
use crate::acl::{READ, WRITE};

/// The facts of a command's row that every request needs.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Shape {
    /// The index of the first key among the words, and that of the element which is looked up in it; 0 if there is none.
    pub key: u8,
    pub element: u8,
    /// The command's time hardly depends on the data.
    pub is_quick: bool,
    pub uses: Uses,
}

/// What a command uses that needs a permission, apart from databases.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Uses {
    #[default]
    Nothing,
    /// The first key alone, with at most this access.
    OneKey(u8),
    /// Keys among the command's words.
    Keys,
    /// All keys, with this access.
    AllKeys(u8),
    /// Channels, or words that only stand where keys do.
    More,
}

impl Shape {
    pub(crate) fn of(command: &Command) -> Shape {
        let has = |property, needs| if command.has(property) { needs } else { 0 };
        let all_keys = has(Properties::READS_ALL_KEYS, READ)
            | has(Properties::WRITES_ALL_KEYS, WRITE)
            | has(Properties::SWAPS_DATABASES, READ | WRITE);
        let returned =
            has(Properties::RETURNS_DATA, READ) | has(Properties::RETURNS_INCREMENTED, READ);
        let uses = match command.keys {
            _ if all_keys != 0 => Uses::AllKeys(all_keys),
            _ if command.is(flag::PUBSUB) => Uses::More,
            _ if command.has_key(key::NOT_KEY) => Uses::More,
            [] => Uses::Nothing,
            [spec] if command.has_one_key() => Uses::OneKey(access(spec.flags) | returned),
            _ => Uses::Keys,
        };
        Shape {
            key: command.first_key().unwrap_or(0) as u8,
            element: command.element().map_or(0, |(_, element)| element as u8),
            is_quick: command.is_quick(),
            uses,
        }
    }
}

/// The access that these [flags](key) of a key need.
#[inline]
pub(crate) fn access(flags: u16) -> u8 {
    let reads = flags & key::ACCESS != 0;
    let writes = flags & (key::INSERT | key::DELETE | key::UPDATE) != 0;
    (if reads { READ } else { 0 }) | if writes { WRITE } else { 0 }
}
