//! Encoded commands that wait for the end of their command, transaction or script, when they go to the journal.

use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;

use crate::journal::{Audience, Journal};
use crate::resp::{write_command, write_header, write_word};

/// The size of a run of commands. One that is long and fills most of its memory becomes a chunk of the journal as it is.
const RUN_BYTES: usize = 64 << 10;

/// More than the lines around a word take, or the line before a command's words.
const LINE_BYTES: usize = 16;

/// Commands in RESP, joined in runs.
#[derive(Debug, Default)]
pub(super) struct Pending {
    runs: Vec<Run>,
    /// The number of commands in all runs.
    commands: usize,
    /// The empty memory of an earlier run, for the next.
    spare: Vec<u8>,
}

/// Commands for one database. If not everybody reads them, there is only one.
#[derive(Debug)]
struct Run {
    db: usize,
    audience: Audience,
    /// A long word that is shared with its request, and precedes `bytes`. Its command begins in the run before.
    word: Option<Bytes>,
    bytes: Vec<u8>,
}

impl Pending {
    /// The number of commands.
    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.commands
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.commands == 0
    }

    /// Adds a command; `raw` is its encoding, if that is known. Returns the encoding.
    pub(crate) fn push(
        &mut self,
        db: usize,
        audience: Audience,
        args: &[&[u8]],
        raw: Option<&[u8]>,
    ) -> &[u8] {
        self.commands += 1;
        let encoded = || LINE_BYTES + args.iter().map(|a| a.len() + LINE_BYTES).sum::<usize>();
        let run = self.run_with_room(db, audience, raw.map_or_else(encoded, <[u8]>::len));
        let start = run.len();
        match raw {
            Some(raw) => run.extend_from_slice(raw),
            None => write_command(run, args),
        }
        &run[start..]
    }

    /// Adds a command for everybody, without copying its word at the index `at`.
    pub(crate) fn push_around(&mut self, db: usize, args: &[&[u8]], (at, word): (usize, Bytes)) {
        self.commands += 1;
        let before = self.run_with_room(db, Audience::Everyone, 0);
        write_header(before, args.len());
        args[..at].iter().for_each(|it| write_word(before, it));
        before.extend_from_slice(alloc::format!("${}\r\n", word.len()).as_bytes());
        let mut bytes = Vec::from(b"\r\n");
        (args[at + 1..].iter()).for_each(|it| write_word(&mut bytes, it));
        self.runs.push(Run {
            db,
            audience: Audience::Everyone,
            word: Some(word),
            bytes,
        });
    }

    /// The run to which a command of at most `most` bytes is appended.
    #[inline]
    fn run_with_room(&mut self, db: usize, audience: Audience, most: usize) -> &mut Vec<u8> {
        let last = (self.runs.last())
            .filter(|run| run.db == db && [run.audience, audience] == [Audience::Everyone; 2]);
        if last.is_none_or(|run| run.bytes.len() + most > RUN_BYTES) {
            let mut bytes = mem::take(&mut self.spare);
            // (Commands that have filled one run tend to fill the next.)
            let is_sequel = last.is_some_and(|run| run.bytes.len() >= RUN_BYTES / 2);
            bytes.reserve_exact(most.max(if is_sequel { RUN_BYTES } else { 0 }));
            self.runs.push(Run {
                db,
                audience,
                word: None,
                bytes,
            });
        }
        let at = self.runs.len() - 1;
        &mut self.runs[at].bytes
    }

    /// Each run's database and bytes. No word is shared.
    pub(crate) fn runs(&self) -> impl Iterator<Item = (usize, &[u8])> {
        self.runs.iter().map(|run| (run.db, &run.bytes[..]))
    }

    /// Adds the commands of another, which everybody was to read, for this audience.
    pub(crate) fn append(&mut self, other: Pending, audience: Audience) {
        let runs = other.runs.into_iter();
        self.runs.extend(runs.map(|run| Run { audience, ..run }));
        self.commands += other.commands;
    }

    /// Moves all commands to the journal.
    #[inline]
    pub(crate) fn drain_into(&mut self, journal: &mut Journal) {
        self.commands = 0;
        for mut run in self.runs.drain(..) {
            journal.select(run.db as u32);
            if let Some(word) = run.word {
                journal.append_chunk(word);
            }
            let (len, capacity) = (run.bytes.len(), run.bytes.capacity());
            if run.audience == Audience::Everyone && len >= RUN_BYTES / 2 && capacity <= len / 3 * 4
            {
                journal.append_chunk(run.bytes.into());
                continue;
            }
            journal.append_for(run.audience, &run.bytes);
            if capacity <= RUN_BYTES {
                run.bytes.clear();
                self.spare = run.bytes;
            }
        }
    }
}
