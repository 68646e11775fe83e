//! Checksums and other metadata inside an append-only file, as comment lines that Redis skips.
//!
//! ```text
//! #SUM:<bytes>:<16 hex digits>\r\n     XXH3 (64 bits) of this many bytes before the note: everything since the last
//!                                      such note, or since the start of the file
//! #SUM:0:\r\n                          the checksum restarts here: another program may have written the bytes before
//! #PREV:<seq>:<bytes>\r\n              sequence number and length of the previous increment
//! #HISTORY:<id>:<db>:<offset>:<at>\r\n replication ID, selected database and offset of the data up to here; written at
//!                                      a clean shutdown, and in a group with each write. It counts only at position `at`
//!                                      of the file: elsewhere, commands before it were removed or added. (Format version
//!                                      2 has no `at`.)
//! #HISTORY:+<bytes>\r\n                in a group, before each write: this many bytes continue the history of the last note,
//!                                      unless another note comes first. So each command has an offset, also in a torn write
//! #HISTORY:+<bytes>:<id>:<offset>:<at>\r\n  the same, where no note says from which ID and offset they continue
//! ```
//!
//! Corruption that turns one command into another valid one can only be found with a checksum, which also tells
//! between which offsets it lies. Bytes after the last note are not covered: less than [`NOTE_BYTES`], or what
//! arrived within the last second before a crash.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use reprise_base::rdb::LoadedReplication;
use reprise_base::resp::FILE_NOTES;
use xxhash_rust::xxh3::Xxh3;

/// A checksum note is written after at least this many bytes, together with their batch.
pub(super) const NOTE_BYTES: u64 = 4096;

/// Prefix of a note about the previous increment.
const PREVIOUS: &str = "#PREV:";

/// Prefix of a note about the replication history.
const HISTORY: &str = "#HISTORY:";

/// The note about the replication history, for position `at` of a file.
pub(super) fn history_note(id: &str, db: u32, offset: u64, at: u64) -> String {
    format!("{HISTORY}{id}:{db}:{offset}:{at}\r\n")
}

/// Parses a `#HISTORY` note (without its line end) that ends at `end` in its file: the replication ID and offset of the
/// data before it.
pub(super) fn read_history(note: &[u8], end: u64) -> Option<LoadedReplication> {
    let said = core::str::from_utf8(note).ok()?.strip_prefix(HISTORY)?;
    let mut words = said.splitn(4, ':');
    let history = LoadedReplication {
        id: words.next().map(String::from),
        selected_db: Some(words.next()?.parse().ok()?),
        offset: Some(words.next()?.parse().ok()?),
    };
    let at = end.checked_sub(note.len() as u64 + 2);
    (words.next().is_none_or(|said| said.parse().ok() == at)).then_some(history)
}

/// The note before this many bytes of the replication stream. `from`: their ID, their offset and the note's position.
pub(super) fn stream_note(bytes: u64, from: Option<(&str, u64, u64)>) -> String {
    match from {
        Some((id, offset, at)) => format!("{HISTORY}+{bytes}:{id}:{offset}:{at}\r\n"),
        None => format!("{HISTORY}+{bytes}\r\n"),
    }
}

/// Parses such a note (without its line end) that ends at `end` in its file.
pub(super) fn read_stream(note: &[u8], end: u64) -> Option<(u64, Option<(&str, u64)>)> {
    let said = core::str::from_utf8(note).ok()?.strip_prefix(HISTORY)?;
    let mut words = said.strip_prefix('+')?.splitn(4, ':');
    let bytes = words.next()?.parse().ok()?;
    let Some(id) = words.next() else {
        return Some((bytes, None));
    };
    let (offset, at) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
    (end.checked_sub(note.len() as u64 + 2) == Some(at)).then_some((bytes, Some((id, offset))))
}

/// Whether a note is about the replication history, valid or not.
pub(super) fn is_history(note: &[u8]) -> bool {
    note.starts_with(HISTORY.as_bytes())
}

/// Whether a note is one of these, and not one of Redis or of a person.
pub fn is_own_note(note: &[u8]) -> bool {
    (FILE_NOTES.iter()).any(|prefix| note.starts_with(prefix.as_bytes()))
}

/// How many bytes before it a checksum note covers; `None` if it is none, or covers nothing.
pub(super) fn covered_bytes(note: &[u8]) -> Option<u64> {
    let said = core::str::from_utf8(note.strip_prefix(b"#SUM:")?).ok()?;
    let (bytes, sum) = said.split_once(':')?;
    let is_sum = sum.len() == 16 && sum.bytes().all(|byte| byte.is_ascii_hexdigit());
    bytes.parse().ok().filter(|bytes| *bytes > 0 && is_sum)
}

/// Running checksum of the bytes since the last note.
#[derive(Default)]
pub(super) struct RunningChecksum {
    hash: Box<Xxh3>,
    bytes: u64,
}

impl Clone for RunningChecksum {
    fn clone(&self) -> RunningChecksum {
        RunningChecksum {
            hash: self.hash.clone(),
            bytes: self.bytes,
        }
    }

    /// Reuses the allocation: the state has half a kilobyte and is copied for each write.
    fn clone_from(&mut self, source: &RunningChecksum) {
        self.hash.clone_from(&source.hash);
        self.bytes = source.bytes;
    }
}

/// The note about the previous increment: its sequence number and length.
pub(super) fn previous_note((number, bytes): (u64, u64)) -> String {
    format!("{PREVIOUS}{number}:{bytes}\r\n")
}

/// Parses a `#PREV` note (without its line end): sequence number and length of the previous increment.
pub fn read_previous(note: &[u8]) -> Option<(u64, u64)> {
    let said = core::str::from_utf8(note).ok()?.strip_prefix(PREVIOUS)?;
    let (number, bytes) = said.split_once(':')?;
    Some((number.parse().ok()?, bytes.parse().ok()?))
}

/// Result of checking a note.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The note is not a checksum note.
    Other,
    /// The checksum matches; the next one starts here.
    Valid,
    /// The checksum does not match.
    Mismatch,
}

impl RunningChecksum {
    /// The note that restarts the checksum.
    pub(crate) const RESTART_TEXT: &str = "#SUM:0:\r\n";
    /// `RESTART_TEXT` as bytes.
    pub(crate) const RESTART: &[u8] = Self::RESTART_TEXT.as_bytes();

    /// Number of bytes covered so far.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Adds bytes of the file.
    pub(crate) fn update(&mut self, bytes: &[u8]) {
        self.hash.update(bytes);
        self.bytes += bytes.len() as u64;
    }

    /// Returns the checksum note for the bytes so far and restarts the checksum.
    pub(crate) fn note(&mut self) -> String {
        let note = format!("#SUM:{}:{:016x}\r\n", self.bytes, self.hash.digest());
        self.reset();
        note
    }

    /// Restarts the checksum.
    pub(crate) fn reset(&mut self) {
        self.hash.reset();
        self.bytes = 0;
    }

    /// Checks the bytes so far against a note, given without its line end.
    pub(crate) fn check(&mut self, note: &[u8]) -> Verdict {
        let Some(said) = note.strip_prefix(b"#SUM:") else {
            return Verdict::Other;
        };
        let expected = format!("{}:{:016x}", self.bytes, self.hash.digest());
        if said != expected.as_bytes() && said != b"0:" {
            return Verdict::Mismatch;
        }
        self.reset();
        Verdict::Valid
    }
}

impl core::fmt::Debug for RunningChecksum {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "Sum of {} bytes", self.bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checksum_covers_only_the_bytes_before_it() {
        let mut writer = RunningChecksum::default();
        writer.update(b"one ");
        writer.update(b"two");
        let note = writer.note();
        let said = note.trim_end().as_bytes();
        let check = |bytes: &[u8], note: &[u8]| {
            let mut reader = RunningChecksum::default();
            reader.update(bytes);
            (reader.check(note), reader.bytes())
        };
        assert_eq!(check(b"one two", said), (Verdict::Valid, 0));
        assert_eq!(check(b"one twO", said), (Verdict::Mismatch, 7));
        assert_eq!(check(b"one", said), (Verdict::Mismatch, 3));
        assert_eq!(check(b"one two", b"#TS:12"), (Verdict::Other, 7));
        assert_eq!(check(b"whatever", b"#SUM:0:"), (Verdict::Valid, 0));
        assert_eq!(check(b"one two", b"#SUM:7:"), (Verdict::Mismatch, 7));
    }
}
