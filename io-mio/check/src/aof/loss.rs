//! What the end of a file holds, to be told before it is cut off.

use reprise_engine::persistence::{CommandReader, Next};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};

/// Small, because what is left of a piece is copied at each place that cannot be read.
const PIECE: usize = 4096;

/// This many names of commands are counted, and `NAMES_SHOWN` of them shown.
const NAMES_COUNTED: usize = 1000;
const NAMES_SHOWN: usize = 6;

/// This many bytes of a word are shown.
const WORD_BYTES: usize = 40;

/// The commands behind an offset.
#[derive(Default)]
pub(super) struct Loss {
    commands: u64,
    by_name: BTreeMap<String, u64>,
    /// The beginning of the first of them.
    first: String,
    /// There are bytes that are no whole command.
    has_fragments: bool,
}

impl Loss {
    /// Reads a file from an offset to its end. After damage it goes on at the next line that may begin a command.
    pub(crate) fn of(mut file: File, from: u64) -> io::Result<Loss> {
        let size = file.metadata()?.len();
        file.seek(SeekFrom::Start(from))?;
        let reader_at = |offset| CommandReader::new(offset, size).ignoring_checksums();
        let (mut loss, mut reader, mut piece) = (Loss::default(), reader_at(from), [0; PIECE]);
        loop {
            match reader.next_command() {
                Next::Command(words) => loss.add(&words),
                Next::Note(_) => {}
                Next::NeedMore => match file.read(&mut piece)? {
                    0 => {
                        loss.has_fragments |= !reader.at_boundary();
                        return Ok(loss);
                    }
                    count => reader.feed(&piece[..count]),
                },
                Next::Short | Next::Damage(_) | Next::Rot(_) => {
                    loss.has_fragments = true;
                    let rest = reader.rest();
                    // Within a command, the line that does not fit may itself begin the next one.
                    let skipped = usize::from(reader.is_between_commands());
                    let next = rest.iter().skip(skipped).position(|&byte| byte == b'*');
                    let next = next.map_or(rest.len(), |at| at + skipped);
                    let mut resumed = reader_at(reader.offset() + next as u64);
                    resumed.feed(&rest[next..]);
                    reader = resumed;
                }
            }
        }
    }

    fn add(&mut self, words: &[Vec<u8>]) {
        let shown = |word: &Vec<u8>| {
            word[..word.len().min(WORD_BYTES)]
                .escape_ascii()
                .to_string()
        };
        let name = shown(&words[0]).to_uppercase();
        // These commands change no data.
        if ["EXEC", "MULTI", "PING", "REPLCONF", "SELECT"].contains(&name.as_str()) {
            return;
        }
        if self.commands == 0 {
            self.first = words
                .iter()
                .take(2)
                .map(shown)
                .collect::<Vec<_>>()
                .join(" ");
        }
        self.commands += 1;
        if self.by_name.len() < NAMES_COUNTED || self.by_name.contains_key(&name) {
            *self.by_name.entry(name).or_default() += 1;
        }
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut names: Vec<_> = self.by_name.iter().collect();
        names.sort_by_key(|(_, count)| Reverse(**count));
        let most = names.iter().take(NAMES_SHOWN);
        let mut most: Vec<_> = most
            .map(|(name, count)| format!("{count} {name}"))
            .collect();
        if names.len() > NAMES_SHOWN {
            most.push("...".into());
        }
        let (most, first) = (most.join(", "), &self.first);
        match self.commands {
            0 => write!(f, "no whole command")?,
            1 => write!(f, "1 whole command, '{first}'")?,
            count => write!(f, "{count} whole commands ({most}), from '{first}' on")?,
        }
        match self.has_fragments {
            true => write!(f, ", and bytes that cannot be read"),
            false => Ok(()),
        }
    }
}
