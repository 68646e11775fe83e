//! `record-values no`: of each command only the name and the keys stay. Every other word becomes its length and a hash,
//! as in `<12 bytes 9f3a01c4>`. The hash has a random key that is not kept: it shows which words are equal, and cannot be
//! used to guess them.

use reprise_engine::changes;
use reprise_engine::commands::table::{Index, key};
use reprise_engine::resp::{write_header, write_word};
use std::hash::{BuildHasher, RandomState};

pub(super) struct Mask {
    commands: Index,
    hasher: RandomState,
}

impl Mask {
    pub(crate) fn new() -> Mask {
        Mask {
            commands: Index::renamed(&[]),
            hasher: RandomState::new(),
        }
    }

    /// Masks a piece of the change log.
    pub(crate) fn changes(&self, piece: &[u8]) -> Vec<u8> {
        let masked = changes::rewrite(piece, |words, out| self.command(words, out));
        masked.expect("the engine's own log")
    }

    fn command(&self, words: &[&[u8]], out: &mut Vec<u8>) {
        let mut stays = vec![false; words.len()];
        stays[0] = true;
        if let Some((_, mut command)) = self.commands.find(words[0]) {
            if let Some(subcommand) = words.get(1).and_then(|word| command.subcommand(word)) {
                (command, stays[1]) = (subcommand, true);
            }
            // (A command that was executed has no contradictory arguments.)
            let _ = command.each_key(
                words.len(),
                |at| words[at],
                |at, flags| stays[at] = flags & key::NOT_KEY == 0,
            );
        }
        write_header(out, words.len());
        for (word, stays) in words.iter().zip(stays) {
            if stays {
                write_word(out, word);
            } else {
                let hash = self.hasher.hash_one(word) as u32;
                write_word(out, format!("<{} bytes {hash:08x}>", word.len()).as_bytes());
            }
        }
    }
}
