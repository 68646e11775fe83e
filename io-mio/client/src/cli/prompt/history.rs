//! The history file. It has one command a line and nothing else, so that redis-cli can share it.
//!
//! A file that cannot be read or written costs the history and is no error: containers often have no home directory.

use crate::cli::words::{self, Word, begins_with_any};
use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::PathBuf;

/// How many lines are kept. The file is cut to that when it has grown to twice as many.
pub(crate) const MAX_LINES: usize = 1_000;
const OWNER_ONLY: u32 = 0o600;

/// See the module.
pub(crate) struct HistoryFile(PathBuf);

impl HistoryFile {
    /// The file need not exist.
    pub(crate) fn new(path: PathBuf) -> HistoryFile {
        HistoryFile(path)
    }

    /// The file's last lines.
    pub(crate) fn load(&self) -> Vec<String> {
        let bytes = fs::read(&self.0).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let lines: Vec<&str> = text.lines().collect();
        let last = &lines[lines.len().saturating_sub(MAX_LINES)..];
        if lines.len() >= 2 * MAX_LINES && fs::write(&self.0, "").is_ok() {
            self.append(&last.join("\n"));
        }
        last.iter().map(|&line| line.into()).collect()
    }

    /// Adds a line, without overwriting those of sessions that run at the same time.
    pub(crate) fn append(&self, line: &str) {
        let _ = (self.open()).and_then(|mut file| file.write_all(format!("{line}\n").as_bytes()));
    }

    fn open(&self) -> io::Result<File> {
        let mut options = File::options();
        let file = (options.create(true).append(true).mode(OWNER_ONLY)).open(&self.0)?;
        if file.metadata()?.is_file() {
            file.set_permissions(Permissions::from_mode(OWNER_ONLY))?;
        }
        Ok(file)
    }
}

/// Whether a command may contain a password or the name of a user. It errs towards yes.
pub(crate) fn is_secret(command: &[Word]) -> bool {
    const ALWAYS: &[&str] = &["auth", "acl deluser", "acl getuser", "acl setuser"];
    const SETTERS: &[&str] = &["config set", "sentinel config set", "sentinel set"];
    let names_secret = |word: &Word| {
        let word = word.to_ascii_lowercase();
        let endings = ["auth", "pass", "password", "secret", "user"];
        endings
            .iter()
            .any(|ending| word.ends_with(ending.as_bytes()))
    };
    // HELLO and MIGRATE have their password after a keyword.
    let is_keyword = |word: &Word| words::is(word, "auth") || words::is(word, "auth2");
    begins_with_any(command, ALWAYS)
        || (begins_with_any(command, SETTERS) && command.iter().any(names_secret))
        || command.iter().rev().skip(1).any(is_keyword)
}
