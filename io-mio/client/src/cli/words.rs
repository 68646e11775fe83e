//! A command as the words that are sent. Names and keywords are compared without regard to case.

/// The name of a command or one of its arguments.
pub(crate) type Word = Vec<u8>;

/// Whether the word is this keyword.
pub(crate) fn is(word: &[u8], keyword: &str) -> bool {
    word.eq_ignore_ascii_case(keyword.as_bytes())
}

/// Whether the command begins with one of these names, such as `client list`.
pub(crate) fn begins_with_any(words: &[Word], names: &[&str]) -> bool {
    names.iter().any(|name| {
        let mut words = words.iter();
        (name.split(' ')).all(|part| words.next().is_some_and(|word| is(word, part)))
    })
}

/// The name of the command, in lower case.
pub(crate) fn name(words: &[Word]) -> String {
    let name = words.first().map(|name| String::from_utf8_lossy(name));
    name.unwrap_or_default().to_ascii_lowercase()
}

/// The word as a number.
pub(crate) fn number<T: std::str::FromStr>(word: &[u8]) -> Option<T> {
    str::from_utf8(word).ok()?.parse().ok()
}
