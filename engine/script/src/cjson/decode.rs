//! `cjson.decode`.

use alloc::format;
use alloc::vec::Vec;
use core::ffi::c_int;

use super::scan::{bytes_equal, plain_len};
use super::{MAX_DEPTH, Settings};
use crate::native::{Call, Failure};
use crate::work::VALUE;

pub(super) fn decode(
    call: &mut Call<'_>,
    buffer: &mut Vec<u8>,
    settings: Settings,
) -> Result<c_int, Failure> {
    if call.arguments() != 1 {
        return Err(Failure::argument(1, "decode", "expected 1 argument"));
    }
    let text = call.text(1, "decode", buffer)?;
    call.count_reading(text.len())?;
    if text.len() >= 2 && (text[0] == 0 || text[1] == 0) {
        let why = "JSON parser does not support UTF-16 or UTF-32";
        return Err(Failure::Message(why.into()));
    }
    let mut decoder = Decoder {
        call,
        buffer,
        settings,
        text,
        at: 0,
        depth: 0,
    };
    let token = decoder.next();
    decoder.value(token)?;
    match decoder.next() {
        (Token::End, _) => Ok(1),
        token => Err(expected("the end", token)),
    }
}

#[derive(Clone, Copy)]
enum Token<'a> {
    ObjectBegin,
    ObjectEnd,
    ArrayBegin,
    ArrayEnd,
    String(&'a [u8]),
    /// A string with escapes; its text is in the decoder's buffer until the next token.
    Escaped,
    Number(f64),
    Boolean(bool),
    Null,
    Colon,
    Comma,
    End,
    Error(&'static str),
}

impl Token<'_> {
    fn name(&self) -> &'static str {
        match self {
            Token::ObjectBegin => "T_OBJ_BEGIN",
            Token::ObjectEnd => "T_OBJ_END",
            Token::ArrayBegin => "T_ARR_BEGIN",
            Token::ArrayEnd => "T_ARR_END",
            Token::String(_) | Token::Escaped => "T_STRING",
            Token::Number(_) => "T_NUMBER",
            Token::Boolean(_) => "T_BOOLEAN",
            Token::Null => "T_NULL",
            Token::Colon => "T_COLON",
            Token::Comma => "T_COMMA",
            Token::End => "T_END",
            Token::Error(why) => why,
        }
    }
}

#[cold]
fn expected(what: &str, (token, index): (Token<'_>, usize)) -> Failure {
    let (found, at) = (token.name(), index + 1);
    Failure::Message(format!(
        "Expected {what} but found {found} at character {at}"
    ))
}

struct Decoder<'a, 'c> {
    call: &'c mut Call<'a>,
    buffer: &'c mut Vec<u8>,
    settings: Settings,
    text: &'a [u8],
    at: usize,
    depth: i64,
}

impl<'a> Decoder<'a, '_> {
    /// The byte at a position; 0 after the end, which ends the text as in C.
    fn byte(&self, at: usize) -> u8 {
        self.text.get(at).copied().unwrap_or(0)
    }

    /// The next token, and where it begins (or is invalid).
    #[inline(always)]
    fn next(&mut self) -> (Token<'a>, usize) {
        while matches!(self.byte(self.at), b' ' | b'\t' | b'\n' | b'\r') {
            self.at += 1;
        }
        let start = self.at;
        let single = match self.byte(start) {
            b'{' => Token::ObjectBegin,
            b'}' => Token::ObjectEnd,
            b'[' => Token::ArrayBegin,
            b']' => Token::ArrayEnd,
            b',' => Token::Comma,
            b':' => Token::Colon,
            0 => return (Token::End, start),
            b'"' => return self.string(),
            b'-' | b'0'..=b'9' => {
                if !self.settings.decode_invalid && self.is_invalid_number() {
                    return (Token::Error("invalid number"), start);
                }
                return (self.number(), start);
            }
            b'f' | b'i' | b'I' | b'n' | b'N' | b't' | b'+' => return (self.word(), start),
            _ => return (Token::Error("invalid token"), start),
        };
        self.at += 1;
        (single, start)
    }

    /// A literal, or a number that JSON does not allow.
    fn word(&mut self) -> Token<'a> {
        for (word, token) in [
            (&b"true"[..], Token::Boolean(true)),
            (b"false", Token::Boolean(false)),
            (b"null", Token::Null),
        ] {
            if self.text[self.at..].starts_with(word) {
                self.at += word.len();
                return token;
            }
        }
        if self.settings.decode_invalid && self.is_invalid_number() {
            return self.number();
        }
        Token::Error("invalid token")
    }

    /// Whether C accepts a number here that JSON does not allow.
    fn is_invalid_number(&self) -> bool {
        let mut at = self.at;
        if self.byte(at) == b'+' {
            return true;
        }
        if self.byte(at) == b'-' {
            at += 1;
        }
        match self.byte(at) {
            b'0' => {
                let next = self.byte(at + 1);
                next | 0x20 == b'x' || next.is_ascii_digit()
            }
            c if c <= b'9' => false,
            _ => {
                let rest = self.text.get(at..at + 3).unwrap_or_default();
                rest.eq_ignore_ascii_case(b"inf") || rest.eq_ignore_ascii_case(b"nan")
            }
        }
    }

    fn number(&mut self) -> Token<'a> {
        let rest = &self.text[self.at..];
        match short_decimal(rest).or_else(|| float_prefix(rest)) {
            Some((number, len)) => {
                self.at += len;
                Token::Number(number)
            }
            None => Token::Error("invalid number"),
        }
    }

    /// Reads on to the end of a string or to its next escape.
    #[inline]
    fn plain(&mut self) -> &'a [u8] {
        let rest = &self.text[self.at..];
        let len = plain_len(rest, |word| {
            bytes_equal(word, b'"') | bytes_equal(word, b'\\') | bytes_equal(word, 0)
        });
        self.at += len;
        &rest[..len]
    }

    #[inline]
    fn string(&mut self) -> (Token<'a>, usize) {
        let start = self.at;
        self.at += 1;
        let plain = self.plain();
        if self.byte(self.at) != b'"' {
            return self.escaped_string(start);
        }
        self.at += 1;
        (Token::String(plain), start)
    }

    fn escaped_string(&mut self, start: usize) -> (Token<'a>, usize) {
        self.at = start + 1;
        self.buffer.clear();
        loop {
            let plain = self.plain();
            self.buffer.extend_from_slice(plain);
            match self.byte(self.at) {
                b'"' => {
                    self.at += 1;
                    return (Token::Escaped, start);
                }
                b'\\' => {}
                _ => return (Token::Error("unexpected end of string"), self.at),
            }
            let plain = match self.byte(self.at + 1) {
                c @ (b'"' | b'\\' | b'/') => c,
                b'b' => 8,
                b't' => b'\t',
                b'n' => b'\n',
                b'f' => 12,
                b'r' => b'\r',
                b'u' => {
                    let Some((code, len)) = self.unicode() else {
                        return (Token::Error("invalid unicode escape code"), self.at);
                    };
                    write_utf8(self.buffer, code);
                    self.at += len;
                    continue;
                }
                _ => return (Token::Error("invalid escape code"), self.at),
            };
            self.buffer.push(plain);
            self.at += 2;
        }
    }

    fn hex4(&self, at: usize) -> Option<u32> {
        (at..at + 4).try_fold(0, |code, i| {
            char::from(self.byte(i))
                .to_digit(16)
                .map(|digit| code << 4 | digit)
        })
    }

    /// The code point of `\uXXXX` or of a surrogate pair, and its length.
    fn unicode(&self) -> Option<(u32, usize)> {
        let code = self.hex4(self.at + 2)?;
        if code & 0xF800 != 0xD800 {
            return Some((code, 6));
        }
        if code & 0x400 != 0 || self.byte(self.at + 6) != b'\\' || self.byte(self.at + 7) != b'u' {
            return None;
        }
        let low = self.hex4(self.at + 8)?;
        if low & 0xFC00 != 0xDC00 {
            return None;
        }
        Some((((code & 0x3FF) << 10 | low & 0x3FF) + 0x10000, 12))
    }

    /// Pushes the table for an object or array.
    fn descend(&mut self) -> Result<(), Failure> {
        self.depth += 1;
        if self.depth > self.settings.decode_depth.min(MAX_DEPTH) {
            return Err(Failure::Message(format!(
                "Found too many nested data structures ({}) at character {}",
                self.depth, self.at
            )));
        }
        self.call.push_table();
        Ok(())
    }

    /// Pushes the value that begins with this token.
    #[inline(always)]
    fn value(&mut self, token: (Token<'a>, usize)) -> Result<(), Failure> {
        self.call.count(VALUE)?;
        match token.0 {
            Token::String(text) => self.call.push_string(text),
            Token::Escaped => self.call.push_string(self.buffer),
            Token::Number(n) => self.call.push_number(n),
            Token::Boolean(on) => self.call.push_boolean(on),
            Token::Null => self.call.push_null(),
            Token::ObjectBegin => return self.object(),
            Token::ArrayBegin => return self.array(),
            _ => return Err(expected("value", token)),
        }
        Ok(())
    }

    fn object(&mut self) -> Result<(), Failure> {
        self.descend()?;
        let mut token = self.next();
        if !matches!(token.0, Token::ObjectEnd) {
            loop {
                match token.0 {
                    Token::String(key) => self.call.push_string(key),
                    Token::Escaped => self.call.push_string(self.buffer),
                    _ => return Err(expected("object key string", token)),
                }
                token = self.next();
                if !matches!(token.0, Token::Colon) {
                    return Err(expected("colon", token));
                }
                token = self.next();
                self.value(token)?;
                self.call.set_field();
                token = self.next();
                match token.0 {
                    Token::ObjectEnd => break,
                    Token::Comma => token = self.next(),
                    _ => return Err(expected("comma or object end", token)),
                }
            }
        }
        self.depth -= 1;
        Ok(())
    }

    fn array(&mut self) -> Result<(), Failure> {
        self.descend()?;
        let mut token = self.next();
        if !matches!(token.0, Token::ArrayEnd) {
            for i in 1.. {
                self.value(token)?;
                self.call.set_element(i);
                token = self.next();
                match token.0 {
                    Token::ArrayEnd => break,
                    Token::Comma => token = self.next(),
                    _ => return Err(expected("comma or array end", token)),
                }
            }
        }
        self.depth -= 1;
        Ok(())
    }
}

/// Parses a number like `-12.5` if it has few enough digits for one exact division to round it correctly.
#[inline]
fn short_decimal(text: &[u8]) -> Option<(f64, usize)> {
    const EXACT_DIGITS: usize = 15;
    let sign = usize::from(text.first() == Some(&b'-'));
    let (mut digits, mut count, mut divisor) = (0i64, 0, None);
    for &byte in &text[sign..] {
        match (byte, divisor) {
            (b'0'..=b'9', _) if count < EXACT_DIGITS => {
                digits = digits * 10 + i64::from(byte - b'0');
                divisor = divisor.map(|divisor: i64| divisor * 10);
                count += 1;
            }
            (b'.', None) => divisor = Some(1),
            (b',' | b']' | b'}' | ..=b' ', _) => break,
            _ => return None,
        }
    }
    let value = divisor.map_or(digits as f64, |divisor| digits as f64 / divisor as f64);
    let len = sign + count + usize::from(divisor.is_some());
    (count > 0).then_some((if sign == 1 { -value } else { value }, len))
}

/// Parses the number at the start of a text as C's `strtod` does; returns it with its length.
fn float_prefix(text: &[u8]) -> Option<(f64, usize)> {
    let byte = |i: usize| text.get(i).copied().unwrap_or(0);
    let sign = usize::from(matches!(byte(0), b'+' | b'-'));
    let negate = |n: f64| if byte(0) == b'-' { -n } else { n };
    let rest = &text[sign..];
    let is = |word: &[u8]| {
        rest.get(..word.len())
            .is_some_and(|r| r.eq_ignore_ascii_case(word))
    };
    if is(b"infinity") {
        return Some((negate(f64::INFINITY), sign + 8));
    }
    if is(b"inf") {
        return Some((negate(f64::INFINITY), sign + 3));
    }
    if is(b"nan") {
        return Some((negate(f64::NAN), sign + 3));
    }
    if is(b"0x") && byte(sign + 2).is_ascii_hexdigit() {
        let digits = rest[2..].iter().take_while(|c| c.is_ascii_hexdigit());
        let (mut value, mut len) = (0.0, 0);
        for &digit in digits {
            value = value * 16.0 + f64::from(char::from(digit).to_digit(16).unwrap_or(0));
            len += 1;
        }
        return Some((negate(value), sign + 2 + len));
    }
    let digits = |from: usize| {
        text[from.min(text.len())..]
            .iter()
            .take_while(|c| c.is_ascii_digit())
            .count()
    };
    let whole = digits(sign);
    let mut end = sign + whole;
    let mut fraction = 0;
    if byte(end) == b'.' {
        fraction = digits(end + 1);
        if whole + fraction > 0 {
            end += 1 + fraction;
        }
    }
    if whole + fraction == 0 {
        return None;
    }
    if byte(end) | 0x20 == b'e' {
        let signed = usize::from(matches!(byte(end + 1), b'+' | b'-'));
        let exponent = digits(end + 1 + signed);
        if exponent > 0 {
            end += 1 + signed + exponent;
        }
    }
    let text = core::str::from_utf8(&text[..end]).ok()?;
    Some((text.parse().ok()?, end))
}

fn write_utf8(out: &mut Vec<u8>, code: u32) {
    let tail = |shift: u32| (code >> shift & 0x3F) as u8 | 0x80;
    match code {
        0..=0x7F => out.push(code as u8),
        0x80..=0x7FF => out.extend([(code >> 6) as u8 | 0xC0, tail(0)]),
        0x800..=0xFFFF => out.extend([(code >> 12) as u8 | 0xE0, tail(6), tail(0)]),
        _ => out.extend([(code >> 18) as u8 | 0xF0, tail(12), tail(6), tail(0)]),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn short_decimals_are_read_like_other_numbers(text in "-?[0-9]{0,17}\\.?[0-9]{0,9}[,}e.x ]?[0-9]?") {
            if let Some((value, len)) = short_decimal(text.as_bytes()) {
                let expected = float_prefix(text.as_bytes()).map(|(value, len)| (value.to_bits(), len));
                prop_assert_eq!(Some((value.to_bits(), len)), expected);
            }
        }
    }
}
