//! Encoding requests: as clients send them, and as they stand in the journal and in append-only files.

use alloc::vec::Vec;

use crate::value::number::write_i64;

/// Appends a request: an array of bulk strings.
pub fn write_command(out: &mut Vec<u8>, words: &[&[u8]]) {
    write_header(out, words.len());
    words.iter().for_each(|word| write_word(out, word));
}

/// Appends the header of a request; that many calls of [`write_word`] must follow.
pub fn write_header(out: &mut Vec<u8>, words: usize) {
    write_length(out, b'*', words);
}

/// Appends a word of a request.
pub fn write_word(out: &mut Vec<u8>, word: &[u8]) {
    write_length(out, b'$', word.len());
    out.extend_from_slice(word);
    out.extend_from_slice(b"\r\n");
}

fn write_length(out: &mut Vec<u8>, kind: u8, n: usize) {
    out.push(kind);
    write_i64(out, n as i64);
    out.extend_from_slice(b"\r\n");
}
