//! Encoding requests: as clients send them, and as they stand in the journal and in append-only files.

use alloc::vec::Vec;

use super::Arg;
use super::number_line::{push_bulk, push_number_line};

/// Appends a request: an array of bulk strings.
pub fn write_command(out: &mut Vec<u8>, words: &[&[u8]]) {
    write_header(out, words.len());
    words.iter().for_each(|word| write_word(out, word));
}

/// Appends the header of a request; that many calls of [`write_word`] must follow.
#[inline]
pub fn write_header(out: &mut Vec<u8>, words: usize) {
    push_number_line(out, b'*', words as i64);
}

/// Appends a word of a request.
#[inline]
pub fn write_word(out: &mut Vec<u8>, word: &[u8]) {
    push_bulk(out, word);
}

/// Where each word is in what [`write_command`] appends.
#[inline]
pub fn word_positions(words: &[&[u8]]) -> impl ExactSizeIterator<Item = Arg> {
    let line = |n: usize| match n {
        0..10 => 4,
        10..100 => 5,
        _ => n.ilog10() + 4,
    };
    let mut next = line(words.len());
    words.iter().map(move |word| {
        let start = next + line(word.len());
        let end = start + word.len() as u32;
        next = end + 2;
        Arg { start, end }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_at_their_positions_whatever_their_lengths_and_number() {
        let text: Vec<u8> = (0..100_000).map(|at| at as u8).collect();
        let lengths = [0, 1, 9, 10, 99, 100, 999, 1000, 9999, 10_000, 100_000];
        for count in [1, 9, 10, 100] {
            let words = lengths.iter().cycle().take(count).map(|len| &text[..*len]);
            let (words, mut bytes) = (Vec::from_iter(words), Vec::new());
            write_command(&mut bytes, &words);
            let found = word_positions(&words).map(|arg| arg.of(&bytes));
            assert!(found.eq(words.iter().copied()), "{count}");
        }
    }
}
