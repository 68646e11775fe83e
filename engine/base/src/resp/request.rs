//! Encoding requests: as clients send them, and as they stand in the journal and in append-only files.

use alloc::vec::Vec;

use super::Arg;
use super::number_line::{WINDOW, push_bulk, push_number_line};

/// Appends a request: an array of bulk strings.
pub fn write_command(out: &mut Vec<u8>, words: &[&[u8]]) {
    write_header(out, words.len());
    words.iter().for_each(|word| write_word(out, word));
}

/// A request in a buffer of its own, which is allocated once.
pub fn encode_command(words: &[&[u8]]) -> Vec<u8> {
    let mut out = Vec::with_capacity(command_len(words) + WINDOW);
    write_command(&mut out, words);
    out
}

/// How many bytes [`write_command`] appends.
#[inline]
pub fn command_len(words: &[&[u8]]) -> usize {
    let each = words.iter().map(|it| line_len(it.len()) + it.len() + 2);
    line_len(words.len()) + each.sum::<usize>()
}

/// The length of a line with this number.
#[inline]
fn line_len(number: usize) -> usize {
    match number {
        0..10 => 4,
        10..100 => 5,
        _ => number.ilog10() as usize + 4,
    }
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
    let line = |number| line_len(number) as u32;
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
