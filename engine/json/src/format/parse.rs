//! Reads JSON text (RFC 8259), in pieces of any size.
//!
//! Libraries parse a text in one call, and a large one must be read in steps. Errors have the words and the positions that
//! Redis gives. A number becomes the nearest double, unless it is an integer from −2⁶³ to 2⁶⁴ − 1.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem;

use reprise_keyspace::data::pace::Pace;

use super::print::{precision_marked, unescaped_len};
use crate::value::{Builder, Built, Kind, Number, Precision, Unfit};

/// The most characters of a number. One that has not ended is read again with each piece.
const NUMBER_MAX: usize = 16 << 10;

/// What is wrong with a text, and how many bytes have been read when that shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Malformed {
    what: &'static str,
    end: usize,
}

const END_IN_VALUE: &str = "EOF while parsing a value";
const END_IN_STRING: &str = "EOF while parsing a string";
const INVALID_ESCAPE: &str = "invalid escape";
const INVALID_NUMBER: &str = "invalid number";
const LONE_SURROGATE: &str = "lone leading surrogate in hex escape";
const OUT_OF_RANGE: &str = "number out of range";

impl Malformed {
    /// The message, for the whole text.
    pub(crate) fn describe(self, text: &[u8]) -> String {
        let read = &text[..self.end.min(text.len())];
        let line = 1 + memchr::memchr_iter(b'\n', read).count();
        let column = read.len() - memchr::memrchr(b'\n', read).map_or(0, |at| at + 1);
        format!("{} at line {line} column {column}", self.what)
    }
}

/// Why the parser does not go on.
enum Stop {
    /// The piece ends within a token. If no other follows, this is the error.
    Short(&'static str),
    /// With a position in the piece.
    Malformed(&'static str, usize),
}

/// What comes next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// The first element or member, or the end.
    First,
    /// An element or a member, after a comma.
    Further,
    Colon,
    Value,
    /// A comma or an end.
    After,
    /// The rest of a string, or of a name.
    String {
        is_name: bool,
    },
}

/// Which arrays of numbers become floats of a precision.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum Rounding {
    #[default]
    None,
    All(Precision),
    /// The arrays that [`Style::SAVED`](super::print::Style::SAVED) has marked.
    Marked,
}

pub(crate) struct Parser {
    builder: Builder,
    rounding: Rounding,
    state: State,
    /// The beginning of a string that has escapes, or that began in an earlier piece.
    string: Vec<u8>,
    /// The bytes that earlier calls have used.
    used: usize,
}

/// Reads a whole text in steps. Nesting of `depth_limit` levels is refused.
pub(crate) async fn parse(
    text: &[u8],
    (depth_limit, rounding): (usize, Rounding),
    pace: &mut Pace,
) -> Result<Built, Malformed> {
    const PIECE_BYTES: usize = 2048;
    const BYTES_PER_UNIT: usize = 4;
    pace.announce(text.len() / BYTES_PER_UNIT).await;
    let (mut parser, mut end) = (Parser::new(depth_limit, rounding, text.len()), PIECE_BYTES);
    while end < text.len() {
        parser.feed(&text[parser.used..end])?;
        pace.spend(PIECE_BYTES / BYTES_PER_UNIT).await;
        end += PIECE_BYTES;
    }
    let rest = &text[parser.used..];
    pace.spend(4 + rest.len() / BYTES_PER_UNIT).await;
    parser.finish(rest)
}

impl Parser {
    pub(crate) fn new(depth_limit: usize, rounding: Rounding, expected_bytes: usize) -> Parser {
        Parser {
            builder: Builder::new(depth_limit, expected_bytes),
            rounding,
            state: State::Value,
            string: Vec::new(),
            used: 0,
        }
    }

    /// Reads a piece up to its last whole token; returns how many bytes those are. The next piece begins with the rest.
    pub(crate) fn feed(&mut self, piece: &[u8]) -> Result<usize, Malformed> {
        let used = self.read(piece, false)?;
        self.used += used;
        Ok(used)
    }

    /// Reads the last piece.
    pub(crate) fn finish(mut self, piece: &[u8]) -> Result<Built, Malformed> {
        self.read(piece, true)?;
        let what = match (self.state, self.builder.open()) {
            (State::After, None) => return Ok(self.builder.finish()),
            (State::String { .. }, _) => END_IN_STRING,
            (State::Value | State::Further, _) => END_IN_VALUE,
            (_, Some(Kind::Array)) => "EOF while parsing a list",
            _ => "EOF while parsing an object",
        };
        let end = self.used + piece.len();
        Err(Malformed { what, end })
    }

    fn read(&mut self, piece: &[u8], is_last: bool) -> Result<usize, Malformed> {
        let mut at = 0;
        while at < piece.len() {
            let (what, end) = match self.token(&piece[at..], is_last) {
                Ok(len) => {
                    at += len;
                    continue;
                }
                Err(Stop::Short(_)) if !is_last => break,
                Err(Stop::Short(what)) => (what, self.used + piece.len()),
                Err(Stop::Malformed(what, end)) => (what, self.used + at + end),
            };
            return Err(Malformed { what, end });
        }
        Ok(at)
    }

    /// Reads the token that `text` begins with, or a part of a string; returns its length.
    #[inline]
    fn token(&mut self, text: &[u8], is_last: bool) -> Result<usize, Stop> {
        use State::{After, Colon, First, Further, Value};
        let wrong = |what| Err(Stop::Malformed(what, 1));
        self.state = match (self.state, text[0], self.builder.open()) {
            (State::String { is_name }, ..) => return self.string(text, is_name),
            (_, b' ' | b'\t' | b'\n' | b'\r', _) => self.state,
            (Colon, b':', _) => Value,
            (Colon, ..) => return wrong("expected `:`"),
            (After, _, None) => return wrong("trailing characters"),
            (After, b',', _) => Further,
            (state @ (First | After | Further), b']', Some(Kind::Array))
            | (state @ (First | After | Further), b'}', Some(Kind::Object)) => {
                if state == Further {
                    return wrong("trailing comma");
                }
                self.builder.end();
                After
            }
            (After, _, Some(Kind::Array)) => return wrong("expected `,` or `]`"),
            (After, ..) => return wrong("expected `,` or `}`"),
            (First | Further, b'"', Some(Kind::Object)) => State::String { is_name: true },
            (First | Further, _, Some(Kind::Object)) => return wrong("key must be a string"),
            (_, b'"', _) => State::String { is_name: false },
            (_, b'[' | b'{', _) => {
                self.begin(text, is_last)?;
                First
            }
            _ => {
                let len = self.scalar(text, is_last)?;
                self.state = After;
                return Ok(len);
            }
        };
        Ok(1)
    }

    fn begin(&mut self, text: &[u8], is_last: bool) -> Result<(), Stop> {
        let (kind, rounding) = match (text, self.rounding) {
            ([b'{', ..], _) => (Kind::Object, None),
            (_, Rounding::All(precision)) => (Kind::Array, Some(precision)),
            ([_], Rounding::Marked) if !is_last => return Err(Stop::Short(END_IN_VALUE)),
            ([_, mark, ..], Rounding::Marked) => (Kind::Array, precision_marked(*mark)),
            _ => (Kind::Array, None),
        };
        self.builder.begin(kind).map_err(|it| refused(it, 1))?;
        if let Some(precision) = rounding {
            self.builder.round_to(precision);
        }
        Ok(())
    }

    fn scalar(&mut self, text: &[u8], is_last: bool) -> Result<usize, Stop> {
        let word: &[u8] = match text[0] {
            b'-' | b'0'..=b'9' => {
                let (number, len) = number(text, is_last)?;
                // (Redis has read the comma or the bracket by then.)
                self.builder
                    .number(number)
                    .map_err(|it| refused(it, len + 1))?;
                return Ok(len);
            }
            b'n' => b"null",
            b't' => b"true",
            b'f' => b"false",
            _ => return Err(Stop::Malformed("expected value", 1)),
        };
        match word.iter().zip(text).position(|(a, b)| a != b) {
            Some(at) => return Err(Stop::Malformed("expected ident", at + 1)),
            None if text.len() < word.len() => return Err(Stop::Short(END_IN_VALUE)),
            None if word == b"null" => self.builder.null(),
            None => self.builder.bool(word == b"true"),
        }
        Ok(word.len())
    }

    /// Reads a string up to its end, or up to an escape, or that escape.
    fn string(&mut self, text: &[u8], is_name: bool) -> Result<usize, Stop> {
        let (plain, rest) = text.split_at(unescaped_len(text));
        match rest.first() {
            Some(b'"') => {}
            Some(b'\\') if plain.is_empty() => {
                let (character, len) = escape(text)?;
                let mut bytes = [0; 4];
                self.string
                    .extend_from_slice(character.encode_utf8(&mut bytes).as_bytes());
                return Ok(len);
            }
            Some(b'\\') | None => {
                self.string.extend_from_slice(plain);
                return Ok(plain.len());
            }
            Some(_) => {
                let what = "control character (\\u0000-\\u001F) found while parsing a string";
                return Err(Stop::Malformed(what, plain.len() + 1));
            }
        }
        let is_whole = self.string.is_empty();
        if !is_whole {
            self.string.extend_from_slice(plain);
        }
        let whole = if is_whole { plain } else { &self.string };
        if !whole.is_ascii() && str::from_utf8(whole).is_err() {
            return Err(Stop::Malformed(
                "invalid unicode code point",
                plain.len() + 1,
            ));
        }
        match (is_name, is_whole) {
            (true, _) => self.builder.name(whole),
            (false, true) => self.builder.string(whole),
            (false, false) => self.builder.owned_string(mem::take(&mut self.string)),
        }
        self.string.clear();
        self.state = if is_name { State::Colon } else { State::After };
        Ok(plain.len() + 1)
    }
}

fn refused(why: Unfit, end: usize) -> Stop {
    let what = match why {
        Unfit::TooDeep => "recursion limit exceeded",
        Unfit::OutOfRange(Precision::Half) => "value out of range for F16",
        Unfit::OutOfRange(Precision::Brain) => "value out of range for BF16",
        Unfit::OutOfRange(_) => "value out of range for F32",
    };
    Stop::Malformed(what, end)
}

/// The number that a text begins with, and its length; `None` if there is none.
#[inline]
pub(crate) fn leading_number(text: &[u8]) -> Option<(Number, usize)> {
    number(text, true).ok()
}

#[inline]
fn number(text: &[u8], is_last: bool) -> Result<(Number, usize), Stop> {
    // The end of at least one digit.
    let digits = |start: usize| {
        let len = text[start..]
            .iter()
            .take_while(|it| it.is_ascii_digit())
            .count();
        match (len, start + len) {
            _ if start + len > NUMBER_MAX => Err(Stop::Malformed(OUT_OF_RANGE, NUMBER_MAX)),
            (_, end) if end == text.len() && (len == 0 || !is_last) => {
                Err(Stop::Short(END_IN_VALUE))
            }
            (0, end) => Err(Stop::Malformed(INVALID_NUMBER, end + 1)),
            (_, end) => Ok(end),
        }
    };
    let sign = usize::from(text.first() == Some(&b'-'));
    if let [b'0', b'0'..=b'9', ..] = text[sign..] {
        return Err(Stop::Malformed(INVALID_NUMBER, sign + 2));
    }
    let integer_end = digits(sign)?;
    let mut end = integer_end;
    if text.get(end) == Some(&b'.') {
        end = digits(end + 1)?;
    }
    if let Some(b'e' | b'E') = text.get(end) {
        end = digits(end + 1 + usize::from(matches!(text.get(end + 1), Some(b'+' | b'-'))))?;
    }
    let append = |n: u64, digit: &u8| n.checked_mul(10)?.checked_add((digit - b'0').into());
    let integer = match (end == integer_end).then(|| text[sign..end].iter().try_fold(0, append)) {
        Some(Some(n)) if sign == 0 => Some(Number::unsigned(n)),
        Some(Some(n @ 1..)) => 0i64.checked_sub_unsigned(n).map(Number::Int),
        _ => None,
    };
    let float = || {
        let x: f64 = str::from_utf8(&text[..end]).ok()?.parse().ok()?;
        x.is_finite().then_some(Number::Float(x))
    };
    let number = integer
        .or_else(float)
        .ok_or(Stop::Malformed(OUT_OF_RANGE, end))?;
    Ok((number, end))
}

/// The character of the escape that a text begins with, and its length; `None` if there is none.
pub(crate) fn leading_escape(text: &[u8]) -> Option<(char, usize)> {
    escape(text).ok()
}

fn escape(text: &[u8]) -> Result<(char, usize), Stop> {
    let byte = |at: usize| text.get(at).copied().ok_or(Stop::Short(END_IN_STRING));
    let unit = |at: usize| {
        let digits = text.get(at..at + 4).ok_or(Stop::Short(END_IN_STRING))?;
        let append = |unit, &digit| Some(unit * 16 + char::from(digit).to_digit(16)?);
        (digits.iter().try_fold(0, append)).ok_or(Stop::Malformed(INVALID_ESCAPE, at + 4))
    };
    let character = match byte(1)? {
        same @ (b'"' | b'\\' | b'/') => same.into(),
        b'b' => '\x08',
        b'f' => '\x0c',
        b'n' => '\n',
        b'r' => '\r',
        b't' => '\t',
        b'u' => {
            let (mut code, mut len) = (unit(2)?, 6);
            if let high @ 0xd800..0xdc00 = code {
                for (at, expected) in [(6, b'\\'), (7, b'u')] {
                    if byte(at)? != expected {
                        return Err(Stop::Malformed("unexpected end of hex escape", at + 1));
                    }
                }
                len = 12;
                if let low @ 0xdc00..0xe000 = unit(8)? {
                    code = 0x10000 + ((high & 0x3ff) << 10 | low & 0x3ff);
                }
            }
            let character = char::from_u32(code).ok_or(Stop::Malformed(LONE_SURROGATE, len))?;
            return Ok((character, len));
        }
        _ => return Err(Stop::Malformed(INVALID_ESCAPE, 2)),
    };
    Ok((character, 2))
}
