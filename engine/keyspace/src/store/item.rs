//! What memcached keeps with a value. A string has it from a write by that protocol until any other command changes
//! the string.
//!
//! In files and in the replication stream it is the text `cas ' ' flags [' stale']`: in a snapshot as the aux field
//! [`crate::rdb::ITEM_AUX`] before its key, in the journal as `REPLCONF GETACK * ITEM text KEY key` after the write.
//! Redis and Valkey skip the one, and read no more of the other than `GETACK`.

use alloc::format;
use alloc::string::String;

const COMMAND: [&[u8]; 4] = [b"REPLCONF", b"GETACK", b"*", b"ITEM"];

/// The version and the flags that memcached keeps with a value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(C)]
pub struct ItemMeta {
    /// The value's version.
    pub cas: u64,
    /// The client's own bits, which usually say how the value is encoded.
    pub flags: u32,
    /// The item was invalidated, and is served until somebody renews it.
    pub stale: bool,
    /// A client was told to renew it. Only this server knows that.
    pub won: bool,
    /// The item was read. Only this server knows that.
    pub fetched: bool,
}

impl ItemMeta {
    /// The part that is saved and replicated.
    pub fn text(&self) -> String {
        let stale = if self.stale { " stale" } else { "" };
        format!("{} {}{stale}", self.cas, self.flags)
    }

    /// Reads [`ItemMeta::text`].
    pub fn parse(text: &[u8]) -> Option<ItemMeta> {
        let mut words = core::str::from_utf8(text).ok()?.split(' ');
        Some(ItemMeta {
            cas: words.next()?.parse().ok()?,
            flags: words.next()?.parse().ok()?,
            stale: words.any(|word| word == "stale"),
            ..ItemMeta::default()
        })
    }

    /// The command that gives a key the metadata with this text.
    pub fn command<'a>(text: &'a str, key: &'a [u8]) -> [&'a [u8]; 7] {
        let [a, b, c, d] = COMMAND;
        [a, b, c, d, text.as_bytes(), b"KEY", key]
    }

    /// The key and the metadata, if the words are such a command.
    pub fn of_command<'a>(words: &[&'a [u8]]) -> Option<(&'a [u8], ItemMeta)> {
        match words.strip_prefix(&COMMAND[..])? {
            [text, b"KEY", key] => Some((key, ItemMeta::parse(text)?)),
            _ => None,
        }
    }
}
