//! Error messages that quote words of the request.
//!
//! Redis formats them with C's `printf`, which is visible to clients: a word ends at its first NUL byte, and all other
//! bytes appear unchanged. Line ends become spaces when the reply is written (see [`super::Output::error`]); trailing
//! ones are removed.

use alloc::vec::Vec;

/// How many bytes of a word errors about commands and subcommands show.
pub(crate) const SHOWN: usize = 128;

/// Joins the pieces of a message.
pub fn error_text(pieces: &[&[u8]]) -> Vec<u8> {
    let mut text = Vec::new();
    for piece in pieces {
        text.extend_from_slice(c_string(piece));
    }
    let end = text.iter().rposition(|b| !b"\r\n".contains(b));
    text.truncate(end.map_or(0, |last| last + 1));
    text
}

/// The word as a C string: up to its first NUL byte.
pub fn c_string(word: &[u8]) -> &[u8] {
    &word[..memchr::memchr(0, word).unwrap_or(word.len())]
}

/// The word as a C string of at most `SHOWN` bytes.
pub fn shown(word: &[u8]) -> &[u8] {
    c_string(&word[..word.len().min(SHOWN)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_end_at_the_first_nul_byte() {
        assert_eq!(error_text(&[b"a '", b"x\0y", b"'"]), b"a 'x'");
        assert_eq!(
            error_text(&[b"ERR \xff", b"\r\nb\n", b"\r\n"]),
            b"ERR \xff\r\nb"
        );
        assert_eq!(shown(&[b'a'; 200]).len(), SHOWN);
        assert_eq!(shown(b"ab\0c"), b"ab");
    }
}
