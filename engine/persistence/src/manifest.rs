//! The manifest of an append-only file: the list of its files, in order.
//!
//! ```text
//! file appendonly.aof.2.base.rdb seq 2 type b      the base: at most one
//! file appendonly.aof.1.incr.aof seq 1 type h      history: obsolete, to be deleted
//! file appendonly.aof.2.incr.aof seq 2 type i      increments, in the order in which they are applied
//! #SUM:<16 hex digits>                             XXH3 (64 bits) of all bytes before; no line end follows
//! ```
//!
//! A base made of commands has its length in `bytes`; a snapshot marks its own end, and an increment's length is
//! noted in the next one. If an increment has `bytes`, a write or sync of it failed: only that many bytes are known to be
//! durable. The log ends there until a new base is complete, even if more data follows.
//!
//! A line consists of key-value pairs; unknown keys and lines that start with `#` are ignored. Names with blanks or
//! unprintable bytes are in double quotes with C escapes. They are `<appendfilename>.<seq>.base.rdb` and
//! `<appendfilename>.<seq>.incr.aof`; sequence numbers never decrease.
//!
//! The checksum is an extension: Redis reads it as a comment. It has no line end, so that tools which read line by
//! line ignore it. A wrong checksum, or anything after it, is refused; remove it when you edit a manifest by hand. A
//! manifest without one (by Redis, or edited) is accepted.
//!
//! The file is replaced atomically (write a temporary file, sync, rename, sync the directory). Format: Redis 7.0.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::resp::{quote, split_words};
use xxhash_rust::xxh3::xxh3_64;

/// The files of one append-only file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Manifest {
    /// A full copy of the data set at some moment.
    pub base: Option<Entry>,
    /// Files that the current base replaced.
    pub history: Vec<Entry>,
    /// The writes since then, oldest first.
    pub increments: Vec<Entry>,
    /// The highest sequence number of any base.
    pub base_seq: u64,
    /// The highest sequence number of any increment.
    pub increment_seq: u64,
}

/// One file of a manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The file's name in the manifest's directory.
    pub name: String,
    /// The file's sequence number.
    pub seq: u64,
    /// Length of a base made of commands; of an increment, how many bytes are durable after a failed sync.
    pub bytes: Option<u64>,
}

/// Why a manifest is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManifestError {
    /// The line's number, from 1, and its text; `None` if the error is not in a single line.
    pub line: Option<(usize, String)>,
    /// The reason, as worded by Redis.
    pub reason: &'static str,
}

/// Longer lines are refused.
const MAX_LINE: usize = 1024;

/// Prefix of the checksum line.
const SUM: &str = "#SUM:";

const INVALID: &str = "Invalid AOF manifest file format";

impl Manifest {
    /// Reads a manifest's text.
    pub fn parse(text: &[u8]) -> Result<Manifest, ManifestError> {
        let mut manifest = Manifest::default();
        if text.is_empty() {
            return Err(ManifestError {
                line: None,
                reason: "Found an empty AOF manifest",
            });
        }
        check_sum(text)?;
        for (index, line) in text.split_inclusive(|&byte| byte == b'\n').enumerate() {
            if line[0] == b'#' {
                continue;
            }
            if line.len() > MAX_LINE || line.last() != Some(&b'\n') {
                let reason = "The AOF manifest file contains too long line";
                return Err(ManifestError { line: None, reason });
            }
            let line = line.trim_ascii();
            manifest.add_line(line).map_err(|reason| ManifestError {
                line: Some((index + 1, String::from_utf8_lossy(line).into_owned())),
                reason,
            })?;
        }
        // An older increment may still be in use while a newer one is history: count the numbers of both.
        let old = manifest.history.iter();
        let old = old.filter(|entry| entry.name.ends_with(".incr.aof"));
        let newest = old.map(|entry| entry.seq).max().unwrap_or(0);
        manifest.increment_seq = manifest.increment_seq.max(newest);
        Ok(manifest)
    }

    /// Reads a manifest that was changed on purpose: its checksum, wherever that is now, does not count.
    pub fn parse_edited(text: &[u8]) -> Result<Manifest, ManifestError> {
        let mut kept = Vec::new();
        for line in text.split_inclusive(|&byte| byte == b'\n') {
            // (What is appended to the file continues the checksum's line.)
            let line = match line.strip_prefix(SUM.as_bytes()) {
                Some(sum) => sum.get(16..).unwrap_or_default().trim_ascii(),
                None => line.trim_ascii(),
            };
            if !line.is_empty() {
                kept.extend(line.iter().chain(b"\n"));
            }
        }
        Manifest::parse(&kept)
    }

    fn add_line(&mut self, line: &[u8]) -> Result<(), &'static str> {
        let words = split_words(line).ok_or(INVALID)?;
        if words.len() < 6 || words.len() % 2 != 0 {
            return Err(INVALID);
        }
        let (mut name, mut seq, mut kind, mut bytes) = (None, 0, None, None);
        for pair in words.as_chunks::<2>().0 {
            let value = &pair[1];
            if pair[0].eq_ignore_ascii_case(b"file") {
                if value.iter().any(|byte| matches!(byte, b'/' | b'\\')) {
                    return Err("File can't be a path, just a filename");
                }
                name = Some(String::from_utf8(value.clone()).map_err(|_| INVALID)?);
            } else if pair[0].eq_ignore_ascii_case(b"seq") {
                seq = core::str::from_utf8(value)
                    .ok()
                    .and_then(|text| text.parse().ok())
                    .ok_or(INVALID)?;
            } else if pair[0].eq_ignore_ascii_case(b"bytes") {
                bytes = core::str::from_utf8(value)
                    .ok()
                    .and_then(|text| text.parse().ok());
            } else if pair[0].eq_ignore_ascii_case(b"type") {
                kind = value.first().copied();
            }
        }
        let (Some(name), Some(kind)) = (name.filter(|name| !name.is_empty()), kind) else {
            return Err(INVALID);
        };
        if seq == 0 {
            return Err(INVALID);
        }
        let entry = Entry { name, seq, bytes };
        match kind {
            b'b' if self.base.is_some() => return Err("Found duplicate base file information"),
            b'b' => {
                self.base_seq = seq;
                self.base = Some(entry);
            }
            b'h' => self.history.push(entry),
            b'i' if seq <= self.increment_seq => {
                return Err("Found a non-monotonic sequence number");
            }
            b'i' => {
                self.increment_seq = seq;
                self.increments.push(entry);
            }
            _ => return Err("Unknown AOF file type"),
        }
        Ok(())
    }

    /// The manifest's text.
    pub fn format(&self) -> String {
        let mut text = String::new();
        let base = self.base.iter().map(|entry| (entry, 'b'));
        let history = self.history.iter().map(|entry| (entry, 'h'));
        let increments = self.increments.iter().map(|entry| (entry, 'i'));
        for (entry, kind) in base.chain(history).chain(increments) {
            text.push_str(&format!(
                "file {} seq {} type {kind}",
                quoted(&entry.name),
                entry.seq
            ));
            if let Some(bytes) = entry.bytes {
                text.push_str(&format!(" bytes {bytes}"));
            }
            text.push('\n');
        }
        let sum = xxh3_64(text.as_bytes());
        text.push_str(&format!("{SUM}{sum:016x}"));
        text
    }

    /// Whether no file holds data.
    pub fn is_empty(&self) -> bool {
        self.base.is_none() && self.increments.is_empty()
    }

    /// The files to load, in order.
    pub(crate) fn files(&self) -> impl Iterator<Item = &Entry> {
        self.base.iter().chain(&self.increments)
    }

    /// Whether the manifest names this file, in use or as history.
    pub(super) fn lists(&self, name: &str) -> bool {
        (self.files().chain(&self.history)).any(|entry| entry.name == name)
    }

    /// Adds a new base in this format (`rdb` or `aof`); the current one becomes history.
    pub(crate) fn add_base(
        &mut self,
        append_filename: &str,
        suffix: &str,
        bytes: Option<u64>,
    ) -> &Entry {
        self.history.splice(..0, self.base.take());
        self.base_seq += 1;
        let seq = self.base_seq;
        self.base.insert(Entry {
            name: format!("{append_filename}.{seq}.base.{suffix}"),
            seq,
            bytes,
        })
    }

    /// Adds the next increment.
    pub(crate) fn add_increment(&mut self, append_filename: &str) -> &Entry {
        self.increment_seq += 1;
        let seq = self.increment_seq;
        self.increments.push(Entry {
            name: format!("{append_filename}.{seq}.incr.aof"),
            seq,
            bytes: None,
        });
        &self.increments[self.increments.len() - 1]
    }

    /// Marks all increments but the last `keep` as history: the new base contains their data.
    pub(crate) fn retire_increments(&mut self, keep: usize) {
        let retired = self.increments.len().saturating_sub(keep);
        let retired: Vec<Entry> = self.increments.drain(..retired).rev().collect();
        self.history.splice(..0, retired);
    }
}

/// Checks the text against its checksum, if it has one.
fn check_sum(text: &[u8]) -> Result<(), ManifestError> {
    let mut lines = text.split_inclusive(|&byte| byte == b'\n');
    let mut at = 0;
    let Some(line) = lines.find(|line| {
        let found = line.starts_with(SUM.as_bytes());
        at += if found { 0 } else { line.len() };
        found
    }) else {
        return Ok(());
    };
    let expected = format!("{SUM}{:016x}", xxh3_64(&text[..at]));
    if text[at..].trim_ascii_end() == expected.as_bytes() {
        return Ok(());
    }
    Err(ManifestError {
        line: Some((
            text[..at].iter().filter(|&&byte| byte == b'\n').count() + 1,
            String::from_utf8_lossy(line.trim_ascii_end()).into_owned(),
        )),
        reason: "The AOF manifest file is not as it was written, by its checksum. If it was changed on purpose, remove \
                 this line",
    })
}

fn quoted(name: &str) -> String {
    if name
        .bytes()
        .all(|byte| byte.is_ascii_graphic() && !matches!(byte, b'\\' | b'"' | b'\''))
    {
        return name.into();
    }
    let mut text = Vec::new();
    quote(&mut text, name.as_bytes());
    // (Only ASCII is left.)
    String::from_utf8_lossy(&text).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn parse(text: &str) -> Result<Manifest, ManifestError> {
        Manifest::parse(text.as_bytes())
    }

    /// The text without its checksum.
    fn lines(manifest: &Manifest) -> String {
        let text = manifest.format();
        text[..text.rfind(SUM).unwrap()].into()
    }

    fn reason(text: &str) -> &'static str {
        parse(text).unwrap_err().reason
    }

    #[test]
    fn manifests_by_redis_round_trip() {
        let text = "file a.aof.2.base.rdb seq 2 type b\nfile a.aof.1.base.rdb seq 1 type h\n\
                    file a.aof.3.incr.aof seq 3 type i\nfile a.aof.7.incr.aof seq 7 type i\n";
        let manifest = parse(text).unwrap();
        assert_eq!(lines(&manifest), text);
        assert_eq!((manifest.base_seq, manifest.increment_seq), (2, 7));
        let names: Vec<_> = manifest.files().map(|entry| entry.name.as_str()).collect();
        assert_eq!(
            names,
            ["a.aof.2.base.rdb", "a.aof.3.incr.aof", "a.aof.7.incr.aof"]
        );
        let spaced = "file \" file seq \\n\\n.aof.1.base.rdb\" seq 1 type b\n";
        assert_eq!(
            parse(spaced).unwrap().base.unwrap().name,
            " file seq \n\n.aof.1.base.rdb"
        );
        assert_eq!(lines(&parse(spaced).unwrap()), spaced);
        let odd = "# a comment\nSEQ 1 newkey newvalue TYPE i FILE x\r\n";
        assert_eq!(parse(odd).unwrap().increments[0].name, "x");
    }

    #[test]
    fn invalid_manifests_are_refused_with_redis_messages() {
        assert_eq!(reason(""), "Found an empty AOF manifest");
        assert_eq!(
            reason("file a seq 1 type i"),
            "The AOF manifest file contains too long line"
        );
        let long = format!("file {} seq 1 type i\n", "a".repeat(1024));
        assert_eq!(
            reason(&long),
            "The AOF manifest file contains too long line"
        );
        for text in [
            "\n",
            "file a seq 1 type\n",
            "file a type i\n",
            "file a seq 0 type i\n",
            "file \"a seq 1 type i\n",
        ] {
            assert_eq!(reason(text), INVALID, "{text:?}");
        }
        assert_eq!(
            reason("file ../a seq 1 type i\n"),
            "File can't be a path, just a filename"
        );
        assert_eq!(reason("file a seq 1 type x\n"), "Unknown AOF file type");
        assert_eq!(
            reason("file a seq 1 type b\nfile b seq 2 type b\n"),
            "Found duplicate base file information"
        );
        let error = parse("file a seq 2 type i\nfile b seq 2 type i\n").unwrap_err();
        assert_eq!(error.reason, "Found a non-monotonic sequence number");
        assert_eq!(error.line, Some((2, "file b seq 2 type i".into())));
    }

    #[test]
    fn a_rewrite_makes_replaced_files_history() {
        let mut manifest = Manifest::default();
        manifest.add_base("a", "rdb", None);
        manifest.add_increment("a");
        manifest.add_increment("a");
        manifest.add_base("a", "rdb", None);
        manifest.retire_increments(1);
        let text = "file a.2.base.rdb seq 2 type b\nfile a.1.incr.aof seq 1 type h\n\
                    file a.1.base.rdb seq 1 type h\nfile a.2.incr.aof seq 2 type i\n";
        assert_eq!(lines(&manifest), text);
    }

    #[test]
    fn any_flipped_bit_or_truncation_is_detected_or_harmless() {
        let mut manifest = Manifest::default();
        manifest.add_base("a", "rdb", None);
        manifest.add_increment("a");
        manifest.add_base("a", "rdb", None);
        manifest.retire_increments(0);
        manifest.add_increment("a");
        manifest.add_increment("a");
        let text = manifest.format();
        assert_eq!(parse(&text), Ok(manifest.clone()));
        let mut harmless = 0;
        for bit in 0..text.len() * 8 {
            let mut flipped = text.clone().into_bytes();
            flipped[bit / 8] ^= 1 << (bit % 8);
            if let Ok(found) = Manifest::parse(&flipped) {
                assert_eq!(found, manifest, "{flipped:?}");
                harmless += 1;
            }
        }
        // A flip within `#SUM:` turns the checksum into an ordinary comment.
        assert!(harmless <= 4 * 8, "{harmless}");
        for cut in 0..text.len() {
            let Ok(found) = Manifest::parse(&text.as_bytes()[..cut]) else {
                continue;
            };
            // The cut removed whole lines and the checksum: loading will notice an unlisted file.
            let lines = found.files().count() + found.history.len();
            assert!(found == manifest || text.as_bytes()[cut - 1] == b'\n' && lines < 6);
        }
        let appended = text + "\nfile a.9.incr.aof seq 9 type i\n";
        assert!(reason(&appended).contains("checksum"));
    }

    proptest! {
        #[test]
        fn any_file_name_round_trips(name in "[^/\\\\]{1,30}", seq in 1u64..) {
            let manifest = Manifest { increments: [Entry { name, seq, bytes: None }].into(), increment_seq: seq, ..Manifest::default() };
            prop_assert_eq!(parse(&manifest.format()), Ok(manifest));
        }

        #[test]
        fn any_text_is_parsed_without_panic(text in proptest::collection::vec(any::<u8>(), 0..200)) {
            let _ = Manifest::parse(&text);
        }
    }
}
