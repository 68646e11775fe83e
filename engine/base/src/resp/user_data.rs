//! Users' data in the text of the log, for `hide-user-data-from-log`.
//!
//! Whoever puts a key, a value, an argument or a client's name into a line wraps it in [`user_data`], and an error that
//! may quote one in [`user_error`]. That needs no configuration, and survives any number of `format!`s. The marks are
//! removed, with or without what they enclose, where text leaves the engine: in the log, INFO and the crash report. A
//! marked text must not be put into any other reply.

use alloc::format;
use alloc::string::String;

/// Two of the characters that Unicode reserves for a program's internal use.
const BEGIN: char = '\u{fdd0}';
const END: char = '\u{fdd1}';

/// What stands for hidden data, as in Redis.
const REDACTED: &str = "*redacted*";

/// Marks a text as users' data.
pub fn user_data(text: impl AsRef<[u8]>) -> String {
    let text = String::from_utf8_lossy(text.as_ref()).replace([BEGIN, END], "");
    format!("{BEGIN}{text}{END}")
}

/// Marks an error reply as users' data, except for its code.
pub fn user_error(error: impl AsRef<[u8]>) -> String {
    let error = String::from_utf8_lossy(error.as_ref());
    let is_code = |word: &str| word.bytes().all(|b| b.is_ascii_uppercase() || b == b'-');
    match error.split_once(' ') {
        Some((code, rest)) if is_code(code) => format!("{code} {}", user_data(rest)),
        _ => user_data(&*error),
    }
}

/// The text without its marks; if it `hides`, also without the data.
pub fn unmarked(text: String, hides: bool) -> String {
    if !text.contains(BEGIN) {
        return text;
    }
    let mut pieces = text.split(BEGIN);
    let mut shown = String::from(pieces.next().unwrap_or_default());
    for piece in pieces {
        // (A text that was cut short has lost its last mark.)
        let (data, rest) = piece.split_once(END).unwrap_or((piece, ""));
        shown += if hides { REDACTED } else { data };
        shown += rest;
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marked_data_is_shown_or_hidden_whole() {
        let key = user_data(format!("a{END}b"));
        let line = format!(
            "key '{key}': {}, {}",
            user_error("ERR no c"),
            user_error("d e")
        );
        assert_eq!(unmarked(line.clone(), false), "key 'ab': ERR no c, d e");
        assert_eq!(
            unmarked(line, true),
            "key '*redacted*': ERR *redacted*, *redacted*"
        );
    }
}
