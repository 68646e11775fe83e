//! The format in which settings are stored and sent. A record is one array of strings in RESP:
//!
//! ```text
//! record   label scope (kind name value)*
//! label    "reprise-directives" if it has only those, else "reprise-passwords"      recordings look for the latter
//! scope    "change", or "whole" if it replaces all settings
//! kind     "directive"    the value is as CONFIG SET takes it
//!          "user"         the value is its rules as ACL LIST shows them, or empty if it is deleted
//!          "keys"         without a name; the value is the members' keys between spaces, the newest first
//! ```
//!
//! In the journal it is the command `REPLCONF GETACK * SETTINGS record`, of which Redis and Valkey read no more than `GETACK`.
//! In a snapshot it is the aux field [`crate::rdb::SETTINGS_AUX`].

use alloc::vec::Vec;

use crate::resp::{RawReply, write_command};

const COMMAND: [&[u8]; 4] = [b"REPLCONF", b"GETACK", b"*", b"SETTINGS"];

/// What a setting is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Item {
    Directive(Vec<u8>),
    Keys,
    User(Vec<u8>),
}

/// Some items with their values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Record {
    /// The items that it lacks are no settings of the group.
    pub is_whole: bool,
    pub entries: Vec<(Item, Vec<u8>)>,
}

impl Item {
    /// The kind and the name.
    pub(crate) fn words(&self) -> [&[u8]; 2] {
        match self {
            Item::Directive(name) => [b"directive", name],
            Item::Keys => [b"keys", b""],
            Item::User(name) => [b"user", name],
        }
    }
}

impl Record {
    /// The record that ends all settings.
    pub(crate) const NONE: Record = Record {
        is_whole: true,
        entries: Vec::new(),
    };

    /// `None` if the text is no record. Entries of unknown kinds are skipped.
    pub(crate) fn parse(text: &[u8]) -> Option<Record> {
        let words = RawReply::all_in(text).next()?.array()?;
        let words: Vec<&[u8]> = words
            .into_iter()
            .map(RawReply::bulk)
            .collect::<Option<_>>()?;
        let (&[_, scope], rest) = words.split_first_chunk()?;
        let (entries, []) = rest.as_chunks() else {
            return None;
        };
        let entries = entries.iter().filter_map(|&[kind, name, value]| {
            let item = match kind {
                b"directive" => Item::Directive(name.into()),
                b"keys" => Item::Keys,
                b"user" => Item::User(name.into()),
                _ => return None,
            };
            Some((item, value.into()))
        });
        Some(Record {
            is_whole: scope == b"whole",
            entries: entries.collect(),
        })
    }

    pub(crate) fn text(&self) -> Vec<u8> {
        let label: &[u8] = match self.has_secrets() {
            true => b"reprise-passwords",
            false => b"reprise-directives",
        };
        let scope: &[u8] = if self.is_whole { b"whole" } else { b"change" };
        let mut words = Vec::from([label, scope]);
        for (item, value) in &self.entries {
            words.extend(item.words());
            words.push(value);
        }
        let mut text = Vec::new();
        write_command(&mut text, &words);
        text
    }

    /// Whether it has more than directives.
    pub(crate) fn has_secrets(&self) -> bool {
        (self.entries.iter()).any(|(item, _)| !matches!(item, Item::Directive(_)))
    }
}

/// The command for a record with this text.
pub(crate) fn command(text: &[u8]) -> [&[u8]; 5] {
    let [replconf, getack, any, settings] = COMMAND;
    [replconf, getack, any, settings, text]
}

/// The text of a record, if this command has one.
pub(crate) fn text_of<'a>(command: &[&'a [u8]]) -> Option<&'a [u8]> {
    let (text, words) = command.split_last()?;
    (words == COMMAND).then_some(text)
}
