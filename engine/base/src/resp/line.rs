//! Checks and escaping for untrusted text that is written into lines or packets: files, the log, INFO, CLIENT LIST,
//! metrics, the cluster bus.
//!
//! Each such text must pass one of these functions, so that it can neither end its line nor forge another field.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::String;

/// Whether a text is valid as a client name: only printable ASCII without spaces.
pub fn is_plain_name(text: &[u8]) -> bool {
    text.iter().all(u8::is_ascii_graphic)
}

/// Whether a text is valid as a host to connect to: no blanks, control characters, commas or quotes.
pub fn is_host(text: &[u8]) -> bool {
    let separates =
        |c: char| c.is_whitespace() || c.is_control() || matches!(c, ',' | '"' | '\'' | '\\');
    core::str::from_utf8(text).is_ok_and(|text| !text.contains(separates))
}

/// Whether a text is valid as a node address in `nodes.conf` and on the cluster bus.
pub fn is_node_address(text: &[u8]) -> bool {
    let is_part =
        |b: &u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b':' | b'-' | b'_' | b'%');
    text.iter().all(is_part)
}

/// Whether some reader treats a character as a line end, or a terminal as a control character.
fn is_unsafe_char(c: char) -> bool {
    c != '\t' && c.is_control() || matches!(c, '\u{2028}' | '\u{2029}')
}

/// Whether a text is a single line without control characters.
pub fn is_one_line(text: &str) -> bool {
    !text.contains(is_unsafe_char)
}

/// Escapes line ends and control characters as in C.
pub fn one_line(text: &str) -> Cow<'_, str> {
    if is_one_line(text) {
        return text.into();
    }
    let mut line = String::with_capacity(text.len() + 8);
    for c in text.chars() {
        match c {
            '\n' => line += "\\n",
            '\r' => line += "\\r",
            c if !is_unsafe_char(c) => line.push(c),
            c if c.is_ascii() => line += &format!("\\x{:02x}", u32::from(c)),
            c => line += &format!("\\u{:04x}", u32::from(c)),
        }
    }
    line.into()
}

/// A text as a value in a list `name=value,…` of INFO: one line, with the list's separators escaped, too.
pub fn list_value(text: &str) -> String {
    one_line(text).replace(',', "\\x2c").replace('=', "\\x3d")
}

/// A byte of a field's name in INFO. As in Redis, `_` replaces what would end the name or begin a title.
pub fn field_name_byte(byte: u8) -> u8 {
    match byte {
        b':' | b'#' => b'_',
        byte => byte,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_in_a_list_forges_no_other() {
        assert_eq!(list_value("a,b=c\n"), "a\\x2cb\\x3dc\\n");
    }

    #[test]
    fn line_ends_and_control_characters_are_escaped() {
        core::assert_matches!(one_line("a\tb ü"), Cow::Borrowed("a\tb ü"));
        assert_eq!(
            one_line("a\r\nb\0\u{1b}[1m\u{85}\u{2028}"),
            "a\\r\\nb\\x00\\x1b[1m\\u0085\\u2028"
        );
    }

    #[test]
    fn names_and_hosts_cannot_contain_separators() {
        for host in [
            "redis-1.example.org",
            "::1",
            "fe80::1%eth0",
            "bücher.example",
            "-::*",
            "",
        ] {
            assert!(is_host(host.as_bytes()), "{host}");
        }
        for text in ["a b", "a\nb", "a,b", "a\"b", "a\u{2028}b", "\u{7f}"] {
            assert!(
                !is_host(text.as_bytes()) && !is_node_address(text.as_bytes()),
                "{text:?}"
            );
        }
        assert!(!is_host(b"\xff") && !is_plain_name(b"a b") && is_plain_name(b"a,b"));
    }
}
