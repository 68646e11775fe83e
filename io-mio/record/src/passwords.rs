//! Keeps passwords out of recordings.
//!
//! Their snapshots and changes have none. Inputs may have one anywhere: in a mistyped request, in a peer's error, in a configuration
//! file that is read back, in the checksum of what was sent. So they are recorded only while the server knows no password, and
//! no input has a word after which one can come. Hashes count as passwords, since they are enough to join a cluster.

use reprise_engine::config::{Config, Directive};
use reprise_engine::{ConnId, DiskReply, DiskRequest, Effect, FileId, Input, OpId};
use std::collections::{HashMap, HashSet};

/// Precedes the users and keys of a group, in its stream and in its data files.
const GROUP_LABEL: &str = "reprise-passwords";

/// The words that announce a password, in any case: commands, options, directives and a header of HTTP.
const WORDS: [&str; 14] = [
    "auth",
    "auth-pass",
    "auth2",
    "authorization:",
    "genpass",
    "masterauth",
    "primaryauth",
    GROUP_LABEL,
    "requirepass",
    "sentinel-pass",
    "setuser",
    "tls-alt-key-file-pass",
    "tls-client-key-file-pass",
    "tls-key-file-pass",
];

/// The mechanism of a login in memcached's binary protocol. A name or a zero byte follows it directly.
const SASL_PLAIN: &[u8] = b"PLAIN";

/// Each of those has one of these, which are quicker to search for.
const FRAGMENTS: [&[u8; 4]; 4] = [b"auth", b"pass", b"plai", b"setu"];

/// Of a word that goes on in the next read, this many bytes are kept: more than any of the words has.
const KEPT_BYTES: usize = 32;

/// Whether a configuration has a password, or names a file of them.
pub(crate) fn are_in(config: &Config) -> bool {
    let defaults = Config::default();
    let mut directives = Config::names().filter_map(|name| Directive::find(name.as_bytes()));
    directives.any(|it| it.is_sensitive() && !it.is_same(config, &defaults))
        || !config.aclfile.is_empty()
        || (config.users.iter().flatten()).any(|rule| is_password_rule(rule))
        || (config.sentinel.iter()).any(|line| has_word(line.text.as_bytes()))
        // A command under another name would not be noticed.
        || (config.renamed_commands.iter()).any(|(old, new)| is_word(old) && !new.is_empty())
        || (config.included.as_ref()).is_some_and(|included| are_in(&included.config))
}

/// Looks at inputs before they are recorded.
#[derive(Default)]
pub(crate) struct Lookout {
    /// The word in which a connection's last read has ended.
    unfinished: HashMap<ConnId, Vec<u8>>,
    /// The reads of the configuration file that have no answer yet.
    config_reads: HashSet<OpId>,
    /// The end of what was last read from any other file.
    file_tail: Vec<u8>,
}

impl Lookout {
    /// Whether a password may be in these bytes of a connection, or in its next ones.
    #[inline]
    pub(crate) fn finds_in_read(&mut self, conn: ConnId, mut bytes: &[u8]) -> bool {
        if !self.unfinished.is_empty()
            && let Some(mut word) = self.unfinished.remove(&conn)
        {
            let len = bytes.iter().take_while(|it| is_in_word(**it)).count();
            word.extend(&bytes[..len.min(KEPT_BYTES - word.len())]);
            bytes = &bytes[len..];
            if word.starts_with(SASL_PLAIN) || !bytes.is_empty() && is_word(&word) {
                return true;
            }
            if bytes.is_empty() {
                self.unfinished.insert(conn, word);
                return false;
            }
        }
        let len = bytes.iter().rev().take_while(|it| is_in_word(**it)).count();
        let (whole, last) = bytes.split_at(bytes.len() - len);
        if len > 0 {
            self.unfinished
                .insert(conn, last[..len.min(KEPT_BYTES)].into());
        }
        has_word(whole) || last.starts_with(SASL_PLAIN)
    }

    /// Whether a password may be in an input.
    pub(crate) fn finds_in_input(&mut self, input: &Input) -> bool {
        match input {
            Input::Reload { config, .. } => are_in(config),
            Input::Disk { op, result } if self.config_reads.remove(op) => {
                let Ok(DiskReply::Data(text)) = result else {
                    return false;
                };
                let mut words = text.split(|it| it.is_ascii_whitespace() || b"\"'".contains(it));
                has_word(text) || words.any(is_password_rule)
            }
            Input::Disk {
                result: Ok(DiskReply::Data(data)),
                ..
            } => {
                let label = GROUP_LABEL.as_bytes();
                self.file_tail.extend(data.iter().take(label.len()));
                let is_found = [&self.file_tail[..], data]
                    .iter()
                    .any(|bytes| memchr::memmem::find(bytes, label).is_some());
                if data.len() > label.len() {
                    self.file_tail = data[data.len() - label.len()..].into();
                }
                let excess = self.file_tail.len().saturating_sub(label.len());
                self.file_tail.drain(..excess);
                is_found
            }
            Input::Closed { conn, .. } => {
                self.unfinished.remove(conn);
                false
            }
            _ => false,
        }
    }

    /// Notes what the engine asks for.
    pub(crate) fn on_effect(&mut self, effect: &Effect) {
        match effect {
            Effect::Disk {
                op,
                request: DiskRequest::Read { file, .. },
            } if *file == FileId::CONFIG => _ = self.config_reads.insert(*op),
            Effect::Close { conn } => _ = self.unfinished.remove(conn),
            _ => {}
        }
    }
}

/// Whether a rule of the ACL adds or removes a password or its hash.
fn is_password_rule(rule: &[u8]) -> bool {
    match rule {
        [b'>' | b'<', ..] => true,
        [b'#' | b'!', hash @ ..] => hash.len() == 64,
        _ => false,
    }
}

/// With these bytes, a key such as `auth:42` is one word.
#[inline]
fn is_in_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-./:_{}".contains(&byte)
}

fn is_word(word: &[u8]) -> bool {
    word.starts_with(SASL_PLAIN)
        || (WORDS.iter()).any(|it| word.eq_ignore_ascii_case(it.as_bytes()))
}

fn has_word(text: &[u8]) -> bool {
    has_fragment(text) && text.split(|byte| !is_in_word(*byte)).any(is_word)
}

/// Without a branch for each byte, so that it is compiled to vector instructions.
fn has_fragment(text: &[u8]) -> bool {
    let from = |start: usize| text.get(start..).unwrap_or_default().iter();
    let windows = from(0).zip(from(1)).zip(from(2)).zip(from(3));
    windows.fold(false, |is_found, (((a, b), c), d)| {
        let [a, b, c, d] = [a | 0x20, b | 0x20, c | 0x20, d | 0x20];
        let is = |it: &[u8; 4]| (a == it[0]) & (b == it[1]) & (c == it[2]) & (d == it[3]);
        FRAGMENTS.iter().fold(is_found, |any, it| any | is(it))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many bytes would be recorded of a text that comes in pieces of this size.
    fn recorded(text: &str, size: usize) -> usize {
        let (mut lookout, conn) = (Lookout::default(), ConnId::accepted(0, 0));
        let pieces = text.as_bytes().chunks(size);
        let passed = pieces.take_while(|piece| !lookout.finds_in_read(conn, piece));
        passed.map(<[u8]>::len).sum()
    }

    #[test]
    fn no_byte_of_a_password_passes_however_its_request_is_split() {
        let sensitive = Config::names()
            .filter(|name| Directive::find(name.as_bytes()).is_some_and(Directive::is_sensitive))
            .filter(|name| *name != "masteruser");
        let settings = sensitive.map(|name| format!("CONFIG SET {name} SECRET\r\n"));
        let others = [
            "*2\r\n$4\r\nAuTh\r\n$6\r\nSECRET\r\n",
            "PING\r\nauth\tSECRET\n",
            "HELLO 3 \"AUTH\" u SECRET\r\n",
            "ACL SETUSER u >SECRET\r\n",
            "CONFIG SET primaryauth SECRET\r\n",
            "*2\r\n$17\r\nreprise-passwords\r\n$6\r\nSECRET\r\n",
            "MIGRATE h 1 k 0 1 AUTH2 u SECRET\r\n",
            "SENTINEL SET m auth-pass SECRET\r\n",
            "SENTINEL CONFIG SET sentinel-pass SECRET\r\n",
            "EVAL \"redis.call('migrate','h',1,'k',0,1,'auth','SECRET')\" 0\r\n",
            "GET / HTTP/1.1\r\nAuthorization: Basic SECRET\r\n",
            "\0\0\0\0PLAIN\0u\0SECRET",
            "\0\0\0\0PLAINa-name-that-is-longer-than-what-is-kept\0u\0SECRET",
        ];
        for text in settings.chain(others.map(String::from)) {
            for size in 1..=text.len() {
                assert!(
                    recorded(&text, size) <= text.find("SECRET").unwrap(),
                    "{text:?} {size}"
                );
            }
        }
    }

    #[test]
    fn the_users_of_a_group_do_not_pass_when_its_files_are_loaded() {
        let text = format!("SET auth x {GROUP_LABEL} SECRET");
        let label_end = text.find(" SECRET").unwrap();
        for size in 1..=text.len() {
            let mut lookout = Lookout::default();
            let passed = text.as_bytes().chunks(size).take_while(|piece| {
                let (op, result) = (OpId(1), Ok(DiskReply::Data(piece.to_vec())));
                !lookout.finds_in_input(&Input::Disk { op, result })
            });
            assert_eq!(passed.count(), (label_end - 1) / size, "{size}");
        }
    }

    #[test]
    fn data_that_only_resembles_those_words_passes() {
        let text = "HSET auth:42 author x password y oauth z type text/plain setup auth_token\r\n";
        for size in 1..=text.len() {
            assert_eq!(recorded(text, size), text.len(), "{size}");
        }
    }
}
