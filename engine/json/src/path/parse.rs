//! The syntax of paths: all of RFC 9535, and these forms of Redis.
//!
//! ```text
//! a.b   .a.b   .   ["a"]       a legacy path, which stands for $.a.b, $.a.b, $, $.["a"]
//! $.a-b   $.1   $.a:b          names of more characters
//! $.[0]   $. a   @a            a dot before a bracket; spaces anywhere; no dot after @ or $ in a filter
//! @.a =~ "x+"                  a regular expression
//! @.* == 1                     a comparison that holds if it does for any match
//! $.a.length() * 2   @ in [1]  the [expressions](expression) of Redis 8.10, in a filter or in place of a path
//! ```

mod expression;

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use super::{Operand, Origin, Path, Projection, Segment, Selection, Selector, is_legacy, is_root};
use crate::format::parse::leading_escape;
use crate::value::TextBuf;
pub(super) use expression::begins_call;
use expression::begins_operator;

/// The most bytes of a client's path, which is parsed in one step.
const LEN_MAX: usize = 256 << 10;

/// The most filters, parentheses and functions within each other.
const NESTING_MAX: usize = 64;

/// The greatest index that the RFC allows.
const EXACT_MAX: i64 = (1 << 53) - 1;

const IN_BRACKETS: &str = "expected one of the following: '<string>[,<string>,...]', '<number>', ['start:end:steps'], '*'";
const AFTER_DOT: &str = "expected one of the following: <string>, '*'";
const AFTER_SEGMENT: &str = "expected one of the following: EOI, '..'";

/// A text is no path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Error occurred at position {position}, Error at position {position}: {what}")]
pub struct PathError {
    /// Counted in the JSONPath for which a legacy path stands.
    position: usize,
    what: &'static str,
}

impl PathError {
    /// The text is a projection, where a path is needed.
    pub(crate) const PROJECTION: PathError = PathError {
        position: 0,
        what: "expected a path, not a computed value",
    };
}

type Parsed<T> = Result<T, PathError>;

/// Whether Redis takes this byte in a name after a dot.
#[inline]
pub(super) fn is_name_byte(byte: u8) -> bool {
    const BYTES: [bool; 256] = {
        let (mut bytes, mut byte) = ([false; 256], 0u8);
        while byte < 128 {
            bytes[byte as usize] = byte.is_ascii_alphanumeric()
                || matches!(
                    byte,
                    b'-' | b'_' | b'`' | b'+' | b'#' | b'%' | b'$' | b'^' | b'/' | b':'
                );
            byte += 1;
        }
        bytes
    };
    BYTES[usize::from(byte)]
}

pub(super) fn selection(text: &str, origin: Origin) -> Parsed<Selection> {
    let (text, is_legacy) = (text.as_bytes(), is_legacy(text.as_bytes()));
    let text = match text {
        _ if text.len() > LEN_MAX && origin == Origin::Client => {
            let (position, what) = (LEN_MAX, "the path is too long");
            return Err(PathError { position, what });
        }
        _ if is_root(text) => b"$",
        _ if !is_legacy => text,
        [b'.', ..] => &[b"$", text].concat()[..],
        _ => &[b"$.", text].concat()[..],
    };
    let mut parser = Parser {
        text,
        origin,
        at: 0,
        nesting: 0,
        filters: 0,
        is_standard: !is_legacy,
        since: Since::Redis8_8,
        laxity: None,
    };
    let operand = parser.sum()?;
    parser.is_standard &= !parser.skip_blanks();
    if parser.at < text.len() {
        return parser.fail(AFTER_SEGMENT);
    }
    if let Some(error) = parser.laxity.filter(|_| parser.since == Since::Never) {
        return Err(error);
    }
    Ok(match operand {
        Operand::Query(query) if query.is_absolute => Selection::Path(Path {
            segments: query.segments,
            is_known_to_redis: parser.since == Since::Redis8_8,
            is_as_in_redis: parser.since < Since::Never
                && (!parser.is_standard || origin == Origin::Journal),
        }),
        operand => Selection::Projection(Projection(operand)),
    })
}

struct Parser<'a> {
    text: &'a [u8],
    origin: Origin,
    at: usize,
    nesting: usize,
    /// In how many filters it is.
    filters: usize,
    /// Whether all so far is in the RFC.
    is_standard: bool,
    /// The first version that takes all so far.
    since: Since,
    /// The error for what is of no use, and is taken only in a path that Redis takes.
    laxity: Option<PathError>,
}

/// The first version of Redis that takes a form.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Since {
    Redis8_8,
    Redis8_10,
    Never,
}

impl<'a> Parser<'a> {
    fn fail<T>(&self, what: &'static str) -> Parsed<T> {
        let position = self.at;
        Err(PathError { position, what })
    }

    fn tolerate(&mut self, what: &'static str) {
        self.is_standard = false;
        self.laxity = self.laxity.or(self.fail::<()>(what).err());
    }

    fn needs(&mut self, since: Since) {
        self.since = self.since.max(since);
    }

    /// Notes a form that Redis 8.10 has added, and that the RFC lacks.
    fn extends(&mut self) {
        self.is_standard = false;
        self.needs(Since::Redis8_10);
    }

    /// Notes a form that only the RFC has, if it is one.
    fn only_standard_if(&mut self, is_one: bool) {
        if is_one {
            self.needs(Since::Never);
        }
    }

    fn rest(&self) -> &'a [u8] {
        &self.text[self.at..]
    }

    fn eat(&mut self, token: &str) -> bool {
        let is_next = self.rest().starts_with(token.as_bytes());
        self.at += if is_next { token.len() } else { 0 };
        is_next
    }

    fn take_while(&mut self, wanted: impl Fn(u8) -> bool) -> &'a [u8] {
        let rest = self.rest();
        let len = rest.iter().take_while(|byte| wanted(**byte)).count();
        self.at += len;
        &rest[..len]
    }

    /// Returns whether there were any.
    fn skip_blanks(&mut self) -> bool {
        let blanks = self.take_while(|byte| matches!(byte, b' ' | b'\t' | b'\n' | b'\r'));
        self.only_standard_if(blanks.iter().any(|byte| *byte != b' '));
        !blanks.is_empty()
    }

    /// Skips blanks, and this token if it is next.
    fn eat_after_blanks(&mut self, token: &str) -> bool {
        self.skip_blanks();
        self.eat(token)
    }

    /// Like `eat_after_blanks`, but the blanks stay if the token is not next.
    fn eat_if_next(&mut self, token: &str) -> bool {
        self.rest().trim_ascii_start().starts_with(token.as_bytes()) && self.eat_after_blanks(token)
    }

    fn expect(&mut self, token: &str, what: &'static str) -> Parsed<()> {
        if self.eat_after_blanks(token) {
            Ok(())
        } else {
            self.fail(what)
        }
    }

    fn nested<T>(&mut self, parse: impl FnOnce(&mut Self) -> Parsed<T>) -> Parsed<T> {
        if self.nesting == NESTING_MAX {
            return self.fail("the path is nested too deeply");
        }
        self.nesting += 1;
        let parsed = parse(self);
        self.nesting -= 1;
        parsed
    }

    /// What follows a `$` or an `@`.
    fn segments(&mut self) -> Parsed<Vec<Segment>> {
        let mut segments = Vec::new();
        loop {
            let start = self.at;
            // To Redis, a path that begins with `$` and a space is a legacy one.
            let has_blanks = self.skip_blanks();
            self.only_standard_if(has_blanks && start == 1);
            let is_method = (self.rest().strip_prefix(b"."))
                .is_some_and(|it| begins_call(it.trim_ascii_start()));
            let is_operator = segments.is_empty() && begins_operator(self.rest());
            if is_method || is_operator && has_blanks {
                self.at = start;
                return Ok(segments);
            }
            // `@size` was a name until Redis 8.10, which a replica may be.
            if is_operator {
                self.extends();
            }
            let is_descendant = self.eat("..");
            let has_dot = is_descendant || self.eat(".");
            if has_dot && self.skip_blanks() {
                self.tolerate(AFTER_DOT);
            }
            let selectors = if self.eat("[") {
                self.is_standard &= is_descendant || !has_dot;
                self.selectors()?
            } else if let Some(selector) = (has_dot || segments.is_empty())
                .then(|| self.shorthand())
                .flatten()
            {
                self.is_standard &= has_dot;
                vec![selector]
            } else if has_dot {
                return self.fail(AFTER_DOT);
            } else {
                self.at = start;
                return Ok(segments);
            };
            segments.push(Segment {
                is_descendant,
                selectors,
            });
        }
    }

    fn shorthand(&mut self) -> Option<Selector> {
        if self.eat("*") {
            return Some(Selector::Wildcard);
        }
        let is_part = |byte: u8| is_name_byte(byte) || !byte.is_ascii();
        let (start, may_end_name) = (self.at, self.origin == Origin::Journal && self.filters == 0);
        self.take_while(is_part);
        // Since Redis 8.10, `~` is an operator. It stays a part of a name where it cannot be that.
        while let [b'~', rest @ ..] = self.rest()
            && (may_end_name || rest.first().is_some_and(|next| is_part(*next)))
        {
            self.extends();
            self.at += 1;
            self.take_while(is_part);
        }
        let name = &self.text[start..self.at];
        let is_standard =
            |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_' || !byte.is_ascii();
        self.is_standard &= !name.first()?.is_ascii_digit() && name.iter().all(is_standard);
        self.only_standard_if(!name.is_ascii());
        Some(Selector::Name(TextBuf::of(name)))
    }

    /// What follows a `[`.
    fn selectors(&mut self) -> Parsed<Vec<Selector>> {
        let mut selectors = vec![self.selector()?];
        while self.eat_after_blanks(",") {
            let next = self.selector()?;
            self.only_standard_if(!matches!(
                (&selectors[0], &next),
                (Selector::Name(_), Selector::Name(_)) | (Selector::Index(_), Selector::Index(_))
            ));
            selectors.push(next);
        }
        self.expect("]", "expected ']'")?;
        Ok(selectors)
    }

    fn selector(&mut self) -> Parsed<Selector> {
        if self.eat_after_blanks("*") {
            return Ok(Selector::Wildcard);
        }
        if self.eat("?") {
            self.filters += 1;
            let test = self.nested(Parser::any)?;
            self.filters -= 1;
            return Ok(Selector::Filter(Box::new(test)));
        }
        if let Some(name) = self.string()? {
            return Ok(Selector::Name(TextBuf::of(&name)));
        }
        let start = self.integer()?;
        if !self.eat_after_blanks(":") {
            return start.map_or(self.fail(IN_BRACKETS), |index| Ok(Selector::Index(index)));
        }
        let end = self.integer()?;
        let step = if self.eat_after_blanks(":") {
            self.integer()?
        } else {
            None
        };
        let step = step.unwrap_or(1);
        self.only_standard_if(step <= 0);
        Ok(Selector::Slice { start, end, step })
    }

    fn integer(&mut self) -> Parsed<Option<i64>> {
        let is_negative = self.eat_after_blanks("-");
        let digits = match self.rest() {
            [b'0', b'0'..=b'9', ..] => {
                return self.fail("expected a number without a leading zero");
            }
            [b'0'..=b'9', ..] => self.take_while(|byte| byte.is_ascii_digit()),
            _ if is_negative => return self.fail("expected one of the following: '<number>'"),
            _ => return Ok(None),
        };
        let append =
            |n: i64, digit: &u8| n.saturating_mul(10).saturating_add((digit - b'0').into());
        let n = digits.iter().fold(0, append);
        if n > EXACT_MAX || n == 0 && is_negative {
            self.tolerate("expected an integer that a double holds, and not -0");
        }
        Ok(Some(if is_negative { -n } else { n }))
    }

    fn string(&mut self) -> Parsed<Option<Vec<u8>>> {
        let [quote @ (b'"' | b'\''), ..] = *self.rest() else {
            return Ok(None);
        };
        self.at += 1;
        let mut text = Vec::new();
        loop {
            let plain = self.take_while(|byte| byte != quote && byte != b'\\');
            self.is_standard &= plain.iter().all(|byte| *byte >= b' ');
            text.extend_from_slice(plain);
            let (character, len) = match *self.rest() {
                [] => return self.fail("expected the end of the string"),
                [first, ..] if first == quote => break,
                [_, same, ..] if same == quote || same == b'\\' => (same.into(), 2),
                _ => {
                    self.needs(Since::Never);
                    let escape = leading_escape(self.rest()).filter(|_| self.rest()[1] != b'"');
                    escape.map_or(self.fail("invalid escape"), Ok)?
                }
            };
            text.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
            self.at += len;
        }
        self.at += 1;
        Ok(Some(text))
    }
}
