//! The format in which settings are stored and sent. A record is one array of strings in RESP:
//!
//! ```text
//! record   label scope (kind name value)*
//! label    "reprise-directives" if it has only those, else "reprise-passwords"      recordings look for the latter
//! scope    "change", or "whole" if it replaces all settings
//! kind     "directive"    the value is as CONFIG SET takes it
//!          "user"         the value is its rules as ACL LIST shows them, or empty if it is deleted
//!          "role"         likewise
//!          "keys"         without a name; the value is the members' keys between spaces, the newest first
//!          "stamp"        only in a cluster: the [stamp](super::stamps) of the item whose kind and name it has as its name
//! ```
//!
//! In the journal it is the command `REPLCONF GETACK * SETTINGS record`, of which Redis and Valkey read no more than `GETACK`.
//! In a snapshot it is the aux field [`crate::rdb::SETTINGS_AUX`].
//! The file of a cluster's node has a line with the label, and one with the three quoted words of each entry.

use alloc::string::String;
use alloc::vec::Vec;

use crate::resp::{RawReply, quote, split_words, write_command};

const COMMAND: [&[u8]; 4] = [b"REPLCONF", b"GETACK", b"*", b"SETTINGS"];

const SECRETS_LABEL: &str = "reprise-passwords";

/// What a setting is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Item {
    Directive(Vec<u8>),
    Keys,
    Role(Vec<u8>),
    Stamp(Vec<u8>),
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
    fn named(kind: &[u8], name: &[u8]) -> Option<Item> {
        Some(match kind {
            b"directive" => Item::Directive(name.into()),
            b"keys" => Item::Keys,
            b"role" => Item::Role(name.into()),
            b"stamp" => Item::Stamp(name.into()),
            b"user" => Item::User(name.into()),
            _ => return None,
        })
    }

    /// The kind and the name.
    pub(crate) fn words(&self) -> [&[u8]; 2] {
        match self {
            Item::Directive(name) => [b"directive", name],
            Item::Keys => [b"keys", b""],
            Item::Role(name) => [b"role", name],
            Item::Stamp(name) => [b"stamp", name],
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
        let entries = (entries.iter())
            .filter_map(|&[kind, name, value]| Some((Item::named(kind, name)?, value.into())));
        Some(Record {
            is_whole: scope == b"whole",
            entries: entries.collect(),
        })
    }

    pub(crate) fn text(&self) -> Vec<u8> {
        let label: &[u8] = match self.has_secrets() {
            true => SECRETS_LABEL.as_bytes(),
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

    /// `None` if the text is no file of settings.
    pub(crate) fn parse_file(text: &[u8]) -> Option<Record> {
        let mut lines = text.strip_suffix(b"\n")?.split(|byte| *byte == b'\n');
        lines.next().filter(|it| *it == SECRETS_LABEL.as_bytes())?;
        let mut record = Record::NONE;
        for line in lines {
            let [kind, name, value] = <[Vec<u8>; 3]>::try_from(split_words(line)?).ok()?;
            (record.entries).extend(Item::named(&kind, &name).map(|item| (item, value)));
        }
        Some(record)
    }

    pub(crate) fn file_text(&self) -> String {
        let mut text = Vec::from(SECRETS_LABEL);
        for (item, value) in &self.entries {
            let [kind, name] = item.words();
            for (separator, word) in [(b'\n', kind), (b' ', name), (b' ', &value[..])] {
                text.push(separator);
                quote(&mut text, word);
            }
        }
        text.push(b'\n');
        String::from_utf8(text).expect("quoted words are ASCII")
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
