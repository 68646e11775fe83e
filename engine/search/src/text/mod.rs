//! Turns text into words: the same way in documents and in queries.

mod language;
mod pattern;
mod phonetic;
mod stop_words;

use alloc::string::String;
use core::ops::Range;

use smallvec::SmallVec;

pub(crate) use language::Language;
pub(crate) use pattern::{Pattern, edit_distance};
pub(crate) use phonetic::sound;
pub(crate) use stop_words::StopWords;

/// A word or a tag. Most need no allocation.
pub(crate) type Word = SmallVec<u8, 16>;

/// No word has this byte, and no UTF-8. In a dictionary, stems begin with it, and sounds with two of it.
pub(crate) const DERIVED: u8 = 0xff;

/// A word of a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Token {
    /// In lower case, and without the backslashes of escapes.
    pub word: Word,
    /// Where the word is in the text.
    pub span: Range<usize>,
}

/// The words of a text, with its stop words.
pub(crate) fn tokens(text: &[u8], language: Language) -> impl Iterator<Item = Token> {
    let mut at = 0;
    core::iter::from_fn(move || {
        loop {
            let start = at + text[at..].iter().position(|it| begins_word(*it))?;
            let (len, is_word) = match language {
                Language::Chinese => chinese_word(&text[start..]),
                _ => (word_len(&text[start..]), true),
            };
            at = start + len;
            let (word, span) = (normalized(&text[start..at]), start..at);
            if is_word && !word.is_empty() {
                return Some(Token { word, span });
            }
        }
    })
}

pub(crate) fn begins_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'\\' | 0x80..=0xfe)
}

/// The length of the word with which a text begins. A backslash makes the next byte a part of it.
pub(crate) fn word_len(text: &[u8]) -> usize {
    let mut len = 0;
    while let Some(&byte) = text.get(len).filter(|it| begins_word(**it)) {
        len += if byte == b'\\' { 2 } else { 1 };
    }
    len.min(text.len())
}

/// Like [`word_len`], but a Chinese character stands alone. Also says whether it is a word, and not punctuation.
fn chinese_word(text: &[u8]) -> (usize, bool) {
    let stands_alone = |it: &char| matches!(u32::from(*it), 0x2000..=0x206f | 0x2e80..=0x9fff | 0xf900..=0xfaff | 0xfe30..=0xfe4f | 0xff00..=0xffef | 0x2_0000..=0x3_ffff);
    let mut len = 0;
    while let Some(&byte) = text.get(len).filter(|it| begins_word(**it)) {
        let start = text[len..text.len().min(len + 4)].utf8_chunks().next();
        match start
            .and_then(|it| it.valid().chars().next())
            .filter(stands_alone)
        {
            Some(letter) if len == 0 => return (letter.len_utf8(), letter.is_alphanumeric()),
            Some(_) => break,
            None => len += if byte == b'\\' { 2 } else { 1 },
        }
    }
    (len.min(text.len()), true)
}

/// A word as the index has it.
pub(crate) fn normalized(written: &[u8]) -> Word {
    if !written.iter().any(|it| matches!(*it, b'\\' | DERIVED)) {
        return lower_case(written);
    }
    let (mut bytes, mut plain) = (written.iter().copied(), Word::new());
    while let Some(byte) = bytes.next() {
        let byte = (byte != b'\\').then_some(byte).or_else(|| bytes.next());
        plain.extend(byte.filter(|it| *it != DERIVED));
    }
    lower_case(&plain)
}

/// Letter by letter, so that a prefix stays one. What is not UTF-8 is kept.
pub(crate) fn lower_case(text: &[u8]) -> Word {
    if text.is_ascii() {
        let mut word = Word::from(text);
        word.make_ascii_lowercase();
        return word;
    }
    let mut word = Word::with_capacity(text.len());
    for chunk in text.utf8_chunks() {
        for letter in chunk.valid().chars().flat_map(char::to_lowercase) {
            // The two small forms of sigma have one capital.
            let letter = if letter == 'ς' { 'σ' } else { letter };
            word.extend_from_slice_copy(letter.encode_utf8(&mut [0; 4]).as_bytes());
        }
        word.extend_from_slice_copy(chunk.invalid());
    }
    word
}

/// Like [`lower_case`], but also `ß` becomes `ss`: for sorting and for suggestions.
pub(crate) fn folded(text: &[u8]) -> Word {
    let lower = lower_case(text);
    let Some(letters) = (str::from_utf8(&lower).ok()).filter(|it| !it.is_ascii()) else {
        return lower;
    };
    let mut capitals = String::new();
    for letter in letters.chars() {
        match letter {
            // Its capital is that of `i`.
            'ı' => capitals.push(letter),
            _ => capitals.extend(letter.to_uppercase()),
        }
    }
    lower_case(capitals.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;

    fn words(text: &[u8]) -> Vec<String> {
        let text_of = |token: Token| String::from_utf8_lossy(&token.word).into_owned();
        tokens(text, Language::default()).map(text_of).collect()
    }

    #[test]
    fn text_is_split_at_blanks_and_punctuation_unless_escaped() {
        assert_eq!(words(b"Foo-bar.baz_1\nx"), ["foo", "bar", "baz_1", "x"]);
        assert_eq!(words(br"a\-b c\\ d\ e \"), ["a-b", r"c\", "d e"]);
        assert_eq!(
            words("ÄRGER, ΟΔΟΣ οδος".as_bytes()),
            ["ärger", "οδοσ", "οδοσ"]
        );
        assert_eq!(words(b"a\xffb \\\xff"), ["a", "b"]);
    }
}
