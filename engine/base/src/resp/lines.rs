//! Lines of text files, with optional byte-order mark and LF, CR LF or CR as line ends.

/// The UTF-8 byte-order mark.
const BYTE_ORDER_MARK: &[u8] = b"\xEF\xBB\xBF";

/// The lines, numbered from 1, without line ends and byte-order mark.
pub fn lines(text: &[u8]) -> impl Iterator<Item = (usize, &[u8])> {
    let text = text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text);
    text.split(|&byte| byte == b'\n')
        .flat_map(|line| {
            let line = line.strip_suffix(b"\r").unwrap_or(line);
            line.split(|&byte| byte == b'\r')
        })
        .zip(1..)
        .map(|(line, number)| (number, line))
}

/// Detects UTF-16 and UTF-32, which cannot be read as lines of bytes, and returns the encoding's name.
pub fn wide_encoding(text: &[u8]) -> Option<&'static str> {
    match text {
        [0xFF, 0xFE, 0, 0, ..] | [0, 0, 0xFE, 0xFF, ..] => Some("UTF-32"),
        [0xFF, 0xFE, ..] | [0xFE, 0xFF, ..] => Some("UTF-16"),
        // Without a byte-order mark: files start with an ASCII character, whose zero bytes show the encoding.
        [1..=0x7F, 0, 0, 0, ..] | [0, 0, 0, 1..=0x7F, ..] => Some("UTF-32"),
        [1..=0x7F, 0, ..] | [0, 1..=0x7F, ..] => Some("UTF-16"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;

    #[test]
    fn all_line_ends_are_recognised() {
        for text in [
            "a\nb\n\nc",
            "a\r\nb\r\n\r\nc",
            "a\rb\r\rc",
            "\u{feff}a\r\nb\r\n\nc",
        ] {
            let found: Vec<_> = lines(text.as_bytes()).collect();
            let expected = [(1, &b"a"[..]), (2, b"b"), (3, b""), (4, b"c")];
            assert_eq!(found, expected, "{text:?}");
        }
    }

    #[test]
    fn utf_16_and_utf_32_are_detected() {
        for (text, encoding) in [
            (&b"\xFF\xFEp\0o\0"[..], Some("UTF-16")),
            (b"\xFE\xFF\0p\0o", Some("UTF-16")),
            (b"p\0o\0r\0", Some("UTF-16")),
            (b"\0p\0o", Some("UTF-16")),
            (b"\xFF\xFE\0\0p\0\0\0", Some("UTF-32")),
            (b"p\0\0\0o\0\0\0", Some("UTF-32")),
            (b"port 1", None),
            ("\u{feff}port 1".as_bytes(), None),
            (b"", None),
        ] {
            assert_eq!(wide_encoding(text), encoding, "{}", text.escape_ascii());
        }
    }
}
