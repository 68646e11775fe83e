//! The quoted strings of redis-cli, in both directions.
//!
//! Between double quotes, `\n \r \t \a \b` and `\xHH` stand for bytes, and a backslash before any other character for
//! that character. Between single quotes, only `\'` is special. A quote may open inside a word, but closing it must end
//! the word.

use super::words::Word;
use std::fmt::Write;

const ESCAPES: [(u8, u8); 5] = [
    (b'n', b'\n'),
    (b'r', b'\r'),
    (b't', b'\t'),
    (b'a', 0x07),
    (b'b', 0x08),
];

/// The words of a line; `None` if its quotes are wrong.
pub(crate) fn split(mut line: &[u8]) -> Option<Vec<Word>> {
    let mut words = Vec::new();
    while let Some(start) = line.iter().position(|&byte| !is_space(byte)) {
        line = &line[start..];
        let plain = line.iter().position(|byte| b" \t\r\n\"'".contains(byte));
        let (word, rest) = line.split_at(plain.unwrap_or(line.len()));
        let mut word = word.to_vec();
        line = match rest {
            [quote @ (b'"' | b'\''), rest @ ..] => read_quoted(rest, *quote, &mut word)?,
            _ => rest,
        };
        words.push(word);
    }
    Some(words)
}

/// The word in this text; `None` unless there is exactly one.
pub(crate) fn unquote(text: &[u8]) -> Option<Word> {
    let [word] = split(text)?.try_into().ok()?;
    Some(word)
}

/// The bytes between double quotes, in ASCII.
pub(crate) fn quote(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len() + 2);
    text.push('"');
    for &byte in bytes {
        match byte {
            b'"' | b'\\' => text.extend(['\\', byte.into()]),
            b' '..=b'~' => text.push(byte.into()),
            _ => escape(byte, &mut text),
        }
    }
    text.push('"');
    text
}

/// Text that cannot control a terminal: UTF-8 stays, control characters and other bytes are escaped.
pub(crate) fn printable(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            let changes_direction =
                matches!(character, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
            if character.is_control() || changes_direction {
                let mut buffer = [0; 4];
                let encoded = character.encode_utf8(&mut buffer);
                encoded.bytes().for_each(|byte| escape(byte, &mut text));
            } else {
                text.push(character);
            }
        }
        (chunk.invalid().iter()).for_each(|&byte| escape(byte, &mut text));
    }
    text
}

fn escape(byte: u8, text: &mut String) {
    match ESCAPES.iter().find(|(_, meant)| *meant == byte) {
        Some(&(letter, _)) => text.extend(['\\', letter.into()]),
        // Writing to a string cannot fail.
        None => _ = write!(text, "\\x{byte:02x}"),
    }
}

/// Appends what precedes the closing quote to the word, and returns what follows it.
fn read_quoted<'a>(mut text: &'a [u8], quote: u8, word: &mut Word) -> Option<&'a [u8]> {
    loop {
        let (byte, rest) = match (quote, text) {
            (b'"', [b'\\', letter, rest @ ..]) => read_escape(*letter, rest),
            (b'\'', [b'\\', b'\'', rest @ ..]) => (b'\'', rest),
            (_, [byte, rest @ ..]) if *byte != quote => (*byte, rest),
            (_, [_, rest @ ..]) => {
                return rest.first().is_none_or(|&b| is_space(b)).then_some(rest);
            }
            (_, []) => return None,
        };
        word.push(byte);
        text = rest;
    }
}

fn read_escape(letter: u8, rest: &[u8]) -> (u8, &[u8]) {
    let digit = |at: usize| char::from(*rest.get(at)?).to_digit(16);
    if let (b'x', Some(high), Some(low)) = (letter, digit(0), digit(1)) {
        return ((high * 16 + low) as u8, &rest[2..]);
    }
    let known = ESCAPES.iter().find(|(known, _)| *known == letter);
    (known.map_or(letter, |&(_, meant)| meant), rest)
}

fn is_space(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t'..=b'\r')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_byte_survives_quoting() {
        let bytes: Vec<u8> = (0..=255).collect();
        assert_eq!(unquote(quote(&bytes).as_bytes()), Some(bytes));
    }

    #[test]
    fn printable_text_has_no_controls() {
        let bytes = ["é\x1b[2J\u{9b}\u{202e}\n".as_bytes(), b"\xff"].concat();
        assert_eq!(printable(&bytes), r"é\x1b[2J\xc2\x9b\xe2\x80\xae\n\xff");
    }
}
