//! Author tags: how a primary tells its replicas who makes the changes in its stream, so that their logs name the same authors.
//!
//! ```text
//! tag    := REPLCONF capa text           a command of the journal. Servers ignore a capability that they do not know
//! text   := "by=" cause command scripts  as in the log; the cause is that of all effects, or else 0
//!           [2 id protocol address name user]
//!         | "by="                        the primary no longer tells
//! ```
//!
//! An author tag holds until the next one, or until the link ends. The first change after each seal of the journal has one, so a
//! replica may begin to read anywhere.

use super::read::{self, Entry};
use super::wire::{Malformed, Reader, put_bytes};
use super::{Author, Cause, ChangeLog, place, put_author};
use crate::journal::Journal;
use alloc::vec::Vec;
use xxhash_rust::xxh3::xxh3_64;

const COMMAND: [&[u8]; 2] = [b"REPLCONF", b"capa"];
const PREFIX: &[u8] = b"by=";

/// The text of an author tag after its prefix, if these words are one.
pub fn author_tag_text<'a>(words: &[&'a [u8]]) -> Option<&'a [u8]> {
    match words.strip_prefix(&COMMAND[..])? {
        [text] => text.strip_prefix(PREFIX),
        _ => None,
    }
}

/// A primary's writer of author tags.
#[derive(Debug, Default)]
pub struct AuthorTags {
    /// The last text, and up to where the journal was sealed when it was written.
    last: Vec<u8>,
    sealed: u64,
    /// The memory for the next text.
    next: Vec<u8>,
    /// The id of the last author, and its entry.
    author: (u64, Vec<u8>),
}

impl AuthorTags {
    /// Whether the replicas take further changes for those of an author.
    pub fn is_in_force(&self) -> bool {
        self.last.len() > PREFIX.len()
    }

    /// Says who makes the next changes, if nothing else is said: a client with this id, or the server for 0.
    pub fn set_author(&mut self, id: u64, author: impl FnOnce() -> Author) {
        if self.author.0 != id {
            self.forget_author();
            self.author.0 = id;
            if id != 0 {
                put_author(&mut self.author.1, &author());
            }
        }
    }

    /// From now on the author is the server.
    pub fn forget_author(&mut self) {
        self.author.0 = 0;
        self.author.1.clear();
    }

    /// Precedes the change that the log has not signed yet. `has_request`: the command itself is still to be added to that.
    pub fn write(
        &mut self,
        journal: &mut Journal,
        log: &ChangeLog,
        command: &str,
        has_request: bool,
    ) {
        let cause = if has_request {
            Cause::Request
        } else {
            log.cause
        };
        self.next.extend_from_slice(PREFIX);
        self.next.push(cause as u8);
        put_bytes(&mut self.next, command.as_bytes());
        put_bytes(&mut self.next, &log.scripts);
        self.next.extend_from_slice(&self.author.1);
        self.append(journal);
    }

    /// Precedes a change whose author is not told.
    pub fn revoke(&mut self, journal: &mut Journal) {
        if self.is_in_force() {
            self.next.extend_from_slice(PREFIX);
            self.append(journal);
        }
    }

    fn append(&mut self, journal: &mut Journal) {
        if self.next != self.last || self.sealed != journal.sealed() {
            journal.append_command(&[COMMAND[0], COMMAND[1], &self.next]);
            core::mem::swap(&mut self.next, &mut self.last);
            self.sealed = journal.sealed();
        }
        self.next.clear();
    }
}

/// What an author tag says.
struct AuthorTag<'a> {
    cause: Cause,
    command: &'a [u8],
    scripts: &'a [u8],
    /// The author's id and entry; 0 and nothing for the server.
    id: u64,
    entry: &'a [u8],
}

impl AuthorTag<'_> {
    fn parse(text: &[u8]) -> Result<AuthorTag<'_>, Malformed> {
        let mut reader = Reader(text);
        let cause = read::cause(&mut reader)?;
        let (command, scripts) = (reader.bytes()?, reader.bytes()?);
        let entry = reader.0;
        let id = match read::entry(&mut reader)? {
            None => 0,
            Some(Entry::Author(id @ 1..)) if reader.0.is_empty() => id,
            Some(_) => return Err(Malformed),
        };
        Ok(AuthorTag {
            cause,
            command,
            scripts,
            id,
            entry,
        })
    }
}

impl ChangeLog {
    /// An author tag has come from the primary. With a text that says nothing, such as the empty one, none is in force.
    pub fn set_author_tag(&mut self, text: &[u8]) {
        self.author_tag.clear();
        self.author_tag.extend_from_slice(text);
    }

    /// Ends a change of the primary's as its author tag says. False if none is in force.
    pub fn sign_as_told(&mut self, offset: u64) -> bool {
        let text = core::mem::take(&mut self.author_tag);
        let is_told = AuthorTag::parse(&text)
            .map(|author_tag| self.sign_with(offset, &author_tag))
            .is_ok();
        self.author_tag = text;
        is_told
    }

    fn sign_with(&mut self, offset: u64, author_tag: &AuthorTag<'_>) {
        if !core::mem::take(&mut self.is_unsigned) {
            return;
        }
        if author_tag.cause != Cause::Request {
            self.set_causes(author_tag.cause);
        }
        if author_tag.id != 0 {
            // Our own clients, and those of another primary, may have the same id. No id has the highest bit.
            let known = xxh3_64(author_tag.entry) | 1 << 63;
            if core::mem::replace(&mut self.authors[place(author_tag.id)], known) != known {
                self.bytes.extend_from_slice(author_tag.entry);
            }
        }
        self.scripts.clear();
        self.scripts.extend_from_slice(author_tag.scripts);
        self.add_signature(offset, author_tag.id, author_tag.command);
    }

    /// Sets the cause of the commands that wait for their signature.
    fn set_causes(&mut self, cause: Cause) {
        let mut at = self.whole;
        loop {
            let mut log = Reader(&self.bytes[at..]);
            let Ok(Some(entry)) = read::entry(&mut log) else {
                return;
            };
            let end = self.bytes.len() - log.0.len();
            if let Entry::Command { head_len, .. } = entry {
                self.bytes[at + head_len - 1] = cause as u8;
            }
            at = end;
        }
    }
}
