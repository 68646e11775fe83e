//! ACL LOG: recently denied commands and logins.

use alloc::boxed::Box;
use alloc::collections::VecDeque;

/// How many of the latest entries are compared with a new one.
const COMPARED_ENTRIES: usize = 10;

/// Entries older than this are not merged with a new one, in milliseconds.
const MERGE_WINDOW_MS: u64 = 60_000;

/// Names are cut to this many bytes.
const NAME_MAX: usize = 4096;

/// Why access was denied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The user may not run the command.
    Command,
    /// The user may not access the key.
    Key,
    /// The user may not access the channel.
    Channel,
    /// The user may not access the database.
    Database,
    /// Wrong password, or no such user.
    Auth,
    /// No enabled user has the name in the client's certificate.
    Certificate,
}

impl Reason {
    /// The context's name in ACL LOG.
    pub fn name(self) -> &'static str {
        match self {
            Reason::Command => "command",
            Reason::Key => "key",
            Reason::Channel => "channel",
            Reason::Database => "database",
            Reason::Auth => "auth",
            Reason::Certificate => "tls-cert",
        }
    }
}

/// Where the denied command was run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Context {
    /// Outside of transactions and scripts.
    TopLevel,
    /// In a transaction (MULTI).
    Multi,
    /// In a Lua script.
    Lua,
}

impl Context {
    /// The context's name in ACL LOG.
    pub fn name(self) -> &'static str {
        match self {
            Context::TopLevel => "toplevel",
            Context::Multi => "multi",
            Context::Lua => "lua",
        }
    }
}

/// One entry: a denial and its repetitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// How often the denial happened.
    pub count: u64,
    /// Why access was denied.
    pub reason: Reason,
    /// Where the command was run.
    pub context: Context,
    /// The command, key, channel or database; for AUTH, the command's name as the client wrote it.
    pub object: Box<[u8]>,
    /// The user's name.
    pub user: Box<[u8]>,
    /// The last client that was denied, as CLIENT LIST shows it.
    pub client: Box<[u8]>,
    /// Unique id of the entry.
    pub id: u64,
    /// First occurrence, in Unix milliseconds.
    pub created_ms: u64,
    /// Latest occurrence, in Unix milliseconds.
    pub updated_ms: u64,
}

/// The entries, the latest first.
#[derive(Clone, Debug, Default)]
pub struct Log {
    entries: VecDeque<Entry>,
    next_id: u64,
}

impl Log {
    /// The entries, the latest first.
    pub fn entries(&self) -> &VecDeque<Entry> {
        &self.entries
    }

    /// Removes all entries (ACL LOG RESET).
    pub fn reset(&mut self) {
        self.entries.clear();
    }

    /// A copy of a name, cut to a limit: an entry must not keep a whole request in memory.
    pub fn kept(name: &[u8]) -> Box<[u8]> {
        name[..name.len().min(NAME_MAX)].into()
    }

    /// Adds a denial, or counts it in a recent entry that equals it. At most `most` entries are kept
    /// (`acllog-max-len`).
    pub fn add(&mut self, mut new: Entry, most: u64) {
        let is_repetition = |old: &Entry| {
            old.reason == new.reason
                && old.context == new.context
                && old.updated_ms.abs_diff(new.updated_ms) <= MERGE_WINDOW_MS
                && old.object == new.object
                && old.user == new.user
        };
        let at = self
            .entries
            .iter()
            .take(COMPARED_ENTRIES)
            .position(is_repetition);
        if let Some(mut old) = at.and_then(|at| self.entries.remove(at)) {
            old.count += 1;
            old.client = new.client;
            old.updated_ms = new.updated_ms;
            return self.entries.push_front(old);
        }
        new.id = self.next_id;
        self.next_id += 1;
        self.entries.push_front(new);
        self.entries
            .truncate(usize::try_from(most).unwrap_or(usize::MAX));
    }
}
