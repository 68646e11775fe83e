//! SLOWLOG and COMMANDLOG: the latest commands that were slow, large, or had large replies.
//!
//! A command's time is known when the next step of the turn begins. Its words are then still in the read buffer, so
//! only commands that are logged have to be copied.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use crate::config::Config;
use crate::face::Now;

/// How much a log keeps.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    entries: usize,
    /// Words of a command (`slowlog-entry-max-argc`).
    words: usize,
    /// Bytes of a word (`slowlog-entry-max-string-len`).
    word_bytes: usize,
}

impl Limits {
    /// The configured limits, for a log with this many entries.
    pub(crate) fn new(config: &Config, entries: u64) -> Limits {
        Limits {
            entries: usize::try_from(entries).unwrap_or(usize::MAX),
            words: config.slowlog_entry_max_argc as usize,
            word_bytes: config.slowlog_entry_max_string_len as usize,
        }
    }
}

/// A logged command.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub id: u64,
    pub unix_s: u64,
    /// The command's time in microseconds, or its size in bytes.
    pub value: u64,
    pub words: Vec<Vec<u8>>,
    /// How many words the command had before they were cut.
    pub word_count: usize,
    pub peer: Box<[u8]>,
    pub name: Box<[u8]>,
}

/// One log: of slow commands, large requests or large replies.
#[derive(Clone, Debug, Default)]
pub(crate) struct SlowLog {
    /// The latest entry first.
    pub(crate) entries: VecDeque<Entry>,
    pub(crate) next_id: u64,
    /// Commands that had waited, and ended during another one: they are added after it.
    pub(crate) later: Vec<Entry>,
    pub(crate) totals: Totals,
}

/// Sums over all entries since the start or CONFIG RESETSTAT, also over those that are gone.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Totals {
    /// How many there were.
    pub count: u64,
    /// The highest value.
    pub max: u64,
    /// The sum of their values.
    pub sum: u64,
}

impl SlowLog {
    /// Adds a command with its time in microseconds (or size in bytes), as far as the limits allow.
    pub(crate) fn add(
        &mut self,
        now: Now,
        value: u64,
        words: &[&[u8]],
        peer: &str,
        name: &[u8],
        limits: Limits,
    ) {
        self.push(entry(now, value, words, peer, name, limits), limits.entries);
    }

    /// Like [`SlowLog::add`], but the entry appears only with [`SlowLog::add_waiting`].
    pub(crate) fn add_later(
        &mut self,
        now: Now,
        value: u64,
        words: &[&[u8]],
        peer: &str,
        name: &[u8],
        limits: Limits,
    ) {
        self.later
            .push(entry(now, value, words, peer, name, limits));
    }

    /// Adds the entries of [`SlowLog::add_later`], and keeps at most `most`.
    pub(crate) fn add_waiting(&mut self, most: usize) {
        for entry in core::mem::take(&mut self.later) {
            self.push(entry, most);
        }
    }

    fn push(&mut self, mut entry: Entry, most: usize) {
        if most == 0 {
            return;
        }
        entry.id = self.next_id;
        self.next_id += 1;
        self.totals.count += 1;
        self.totals.max = self.totals.max.max(entry.value);
        self.totals.sum += entry.value;
        self.entries.push_front(entry);
        self.entries.truncate(most);
    }

    /// The sums over all entries.
    pub(crate) fn totals(&self) -> Totals {
        self.totals
    }

    /// Begins the sums anew.
    pub(crate) fn reset_totals(&mut self) {
        self.totals = Totals::default();
    }

    /// The number of entries, and the latest one's ID and value.
    pub(crate) fn latest(&self) -> (usize, u64, u64) {
        let latest = self.entries.front();
        let (id, value) = latest.map_or((0, 0), |entry| (entry.id, entry.value));
        (self.entries.len(), id, value)
    }
}

/// A new entry, without its ID.
fn entry(now: Now, value: u64, words: &[&[u8]], peer: &str, name: &[u8], limits: Limits) -> Entry {
    let kept = if words.len() > limits.words {
        limits.words - 1
    } else {
        words.len()
    };
    let mut shown: Vec<Vec<u8>> = (words[..kept].iter())
        .map(|word| shortened(word, limits.word_bytes))
        .collect();
    if kept < words.len() {
        let rest = words.len() - kept;
        shown.push(alloc::format!("... ({rest} more arguments)").into_bytes());
    }
    Entry {
        id: 0,
        unix_s: now.unix_us / 1_000_000,
        value,
        words: shown,
        word_count: words.len(),
        peer: peer.as_bytes().into(),
        name: name.into(),
    }
}

fn shortened(word: &[u8], most: usize) -> Vec<u8> {
    let mut shown = word[..word.len().min(most)].to_vec();
    if word.len() > most {
        let rest = word.len() - most;
        shown.extend_from_slice(alloc::format!("... ({rest} more bytes)").as_bytes());
    }
    shown
}
