//! The change log: each change of the data with its time and its author, for recordings.
//!
//! A change consists of commands with a fixed result, as in the journal. But the log is also written where the journal is
//! not: on replicas, without readers, for scripts that switch replication off. Unless a primary is told to write [`AuthorTags`],
//! nothing in the engine reads it, so a run is the same with and without it.
//!
//! ```text
//! log      := entry*                                    numbers, differences and bytes: see wire.rs
//! entry    := 0 db cause bytes                          a command in RESP; it belongs to the next signature
//!           | 1 Δtime Δoffset id command scripts        a signature; id 0: no client
//!           | 2 id protocol address name user           who has this id, for the signatures that follow
//!           | 3                                         forget all authors; differences are from 0 again
//!           | 4 Δtime                                   all data was replaced, by what the log does not have
//! ```

mod author_tag;
mod read;
pub mod wire;

pub use author_tag::{AuthorTags, author_tag_text};
pub use read::{Change, Decoder, Effect, rewrite, stands_alone};

use crate::resp::{command_len, write_command};
use crate::value::varint;
use alloc::boxed::Box;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use wire::{difference, put_bytes, put_difference, put_numbers};

const COMMAND: u8 = 0;
const SIGNATURE: u8 = 1;
const AUTHOR: u8 = 2;
const RESTART: u8 = 3;
const REPLACED: u8 = 4;

/// Writer and reader remember an author in the place that its id names, until another needs the place.
const AUTHOR_PLACES: usize = 4096;

/// No more names of scripts are added to a change once they have this many bytes.
const SCRIPT_NAMES_BYTES: usize = 200;

/// A buffer that has grown beyond this is not kept.
const KEPT_BYTES: usize = 1 << 20;

/// Why a command is in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The command is what the author asked for.
    Request = 0,
    /// The key, or a field, has expired.
    Expiry = 1,
    /// The key was evicted because of `maxmemory`.
    Eviction = 2,
    /// The key's slot belongs to another node now.
    Migration = 3,
}

/// How an author talks to the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Protocol {
    /// A client with RESP.
    Resp = 0,
    /// A client of memcached.
    Memcached = 1,
    /// The server's primary, which has not told who made the change.
    Replication = 2,
}

/// A connection that has changed data.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Author {
    /// The connection's CLIENT ID.
    pub id: u64,
    /// The kind of connection.
    pub protocol: Protocol,
    /// The peer's address, as CLIENT LIST shows it.
    pub address: Vec<u8>,
    /// The connection's CLIENT SETNAME.
    pub name: Vec<u8>,
    /// The connection's ACL user.
    pub user: Vec<u8>,
}

/// What the files of a recording have together. Only for display.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extent {
    /// When the oldest begins, in Unix microseconds; 0 if there is none.
    pub since_us: u64,
    /// The number of files.
    pub files: u64,
    /// The size of all files.
    pub bytes: u64,
}

/// The writer of the log.
#[derive(Debug)]
pub struct ChangeLog {
    bytes: Vec<u8>,
    /// The bytes before this can be taken.
    whole: usize,
    /// There are commands that wait for their signature.
    is_unsigned: bool,
    /// The scripts that have issued them, and their cause if all have the same.
    scripts: Vec<u8>,
    cause: Cause,
    /// The text of the primary's last author tag.
    author_tag: Vec<u8>,
    /// The ids of the authors that the reader knows.
    authors: Box<[u64]>,
    /// The time, in Unix microseconds, and the offset from which the next differences count.
    last: (u64, u64),
    /// The time for changes without an author, in Unix microseconds.
    pub now_us: u64,
    /// The data was replaced since the log was drained.
    has_gap: bool,
    /// The unsigned change of a transaction or script, while other clients are served in its middle.
    suspended: Option<Unsigned>,
    /// The next change has ended after this time, although its commands have the time at which it began.
    not_before_us: u64,
}

/// The entries and scripts of a change that has not ended.
#[derive(Debug)]
struct Unsigned {
    bytes: Vec<u8>,
    scripts: Vec<u8>,
}

impl ChangeLog {
    /// An empty log.
    pub fn new(now_us: u64) -> ChangeLog {
        ChangeLog {
            bytes: Vec::from([RESTART]),
            whole: 1,
            is_unsigned: false,
            scripts: Vec::new(),
            cause: Cause::Request,
            author_tag: Vec::new(),
            authors: alloc::vec![0; AUTHOR_PLACES].into(),
            last: (0, 0),
            now_us,
            has_gap: false,
            suspended: None,
            not_before_us: 0,
        }
    }

    /// Adds a command, which `raw` has in RESP if that is at hand.
    #[inline(never)]
    pub fn add(&mut self, db: usize, cause: Cause, words: &[&[u8]], raw: Option<&[u8]>) {
        let is_mixed = core::mem::replace(&mut self.is_unsigned, true) && self.cause != cause;
        self.cause = if is_mixed { Cause::Request } else { cause };
        let len = raw.map_or_else(|| command_len(words), <[u8]>::len);
        put_numbers(&mut self.bytes, [COMMAND.into(), db as u64, cause as u64]);
        varint::push(&mut self.bytes, len as u64);
        let start = self.bytes.len();
        match raw {
            Some(raw) => self.bytes.extend_from_slice(raw),
            None => write_command(&mut self.bytes, words),
        }
        debug_assert_eq!(self.bytes.len() - start, len);
    }

    /// Whether there are commands that wait for their signature.
    pub fn is_unsigned(&self) -> bool {
        self.is_unsigned
    }

    /// A script has issued some of these commands.
    pub fn add_script(&mut self, name: &[u8]) {
        if self.is_unsigned && self.scripts.len() < SCRIPT_NAMES_BYTES {
            if !self.scripts.is_empty() {
                self.scripts.push(b' ');
            }
            self.scripts.extend_from_slice(name);
        }
    }

    /// Whether the reader knows the author with this id.
    pub fn knows(&self, id: u64) -> bool {
        self.authors[place(id)] == id
    }

    /// The author's name or user may have changed.
    pub fn forget(&mut self, id: u64) {
        self.authors[place(id)] = 0;
    }

    /// Tells the reader about an author.
    pub fn introduce(&mut self, author: &Author) {
        self.authors[place(author.id)] = author.id;
        put_author(&mut self.bytes, author);
    }

    /// Ends a change, if there is one: the client with this id has made it with this command.
    #[inline]
    pub fn sign(&mut self, offset: u64, id: u64, command: &str) {
        if core::mem::take(&mut self.is_unsigned) {
            self.add_signature(offset, id, command.as_bytes());
        }
    }

    #[inline(never)]
    fn add_signature(&mut self, offset: u64, id: u64, command: &[u8]) {
        let unix_us = self.now_us.max(core::mem::take(&mut self.not_before_us));
        let elapsed = difference(&mut self.last.0, unix_us);
        let advanced = difference(&mut self.last.1, offset);
        put_numbers(&mut self.bytes, [SIGNATURE.into(), elapsed]);
        varint::push(&mut self.bytes, advanced);
        varint::push(&mut self.bytes, id);
        put_bytes(&mut self.bytes, command);
        put_bytes(&mut self.bytes, &self.scripts);
        self.scripts.clear();
        self.whole = self.bytes.len();
    }

    /// Until [`ChangeLog::resume`], changes come before the commands that wait for their signature.
    pub fn suspend(&mut self) {
        if core::mem::take(&mut self.is_unsigned) {
            self.suspended = Some(Unsigned {
                bytes: self.bytes.split_off(self.whole),
                scripts: core::mem::take(&mut self.scripts),
            });
            // (Those entries may have introduced anybody.)
            self.authors.fill(0);
        }
    }

    /// Goes on with the change that was suspended.
    pub fn resume(&mut self) {
        self.not_before_us = self.now_us;
        if let Some(Unsigned { bytes, scripts }) = self.suspended.take() {
            self.bytes.extend(bytes);
            (self.is_unsigned, self.scripts, self.cause) = (true, scripts, Cause::Request);
            self.authors.fill(0);
        }
    }

    /// Drops the commands that wait for their signature.
    pub fn discard(&mut self) {
        self.suspended = None;
        if core::mem::take(&mut self.is_unsigned) {
            self.bytes.truncate(self.whole);
            self.scripts.clear();
            self.authors.fill(0);
        }
    }

    /// The data is not what the log says any more.
    pub fn data_replaced(&mut self) {
        self.discard();
        self.bytes.push(REPLACED);
        put_difference(&mut self.bytes, &mut self.last.0, self.now_us);
        (self.whole, self.has_gap) = (self.bytes.len(), true);
    }

    /// Lets a reader begin here. No command may wait for its signature.
    pub fn restart(&mut self) {
        debug_assert!(!self.is_unsigned);
        self.bytes.push(RESTART);
        (self.whole, self.last) = (self.bytes.len(), (0, 0));
        self.authors.fill(0);
    }

    /// Moves all whole changes to `out`. True if the data was replaced somewhere among them.
    pub fn drain(&mut self, out: &mut Vec<u8>) -> bool {
        let whole = core::mem::take(&mut self.whole);
        out.extend_from_slice(&self.bytes[..whole]);
        self.bytes.drain(..whole);
        if self.bytes.is_empty() {
            self.bytes.shrink_to(KEPT_BYTES);
        }
        core::mem::take(&mut self.has_gap)
    }
}

fn put_author(out: &mut Vec<u8>, author: &Author) {
    out.push(AUTHOR);
    varint::push(out, author.id);
    out.push(author.protocol as u8);
    for text in [&author.address, &author.name, &author.user] {
        put_bytes(out, text);
    }
}

fn place(id: u64) -> usize {
    id as usize % AUTHOR_PLACES
}
