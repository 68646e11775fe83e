//! The syntax of paths: all of RFC 9535, and these forms of Redis.
//!
//! ```text
//! a.b   .a.b   .   ["a"]       a legacy path, which stands for $.a.b, $.a.b, $, $.["a"]
//! $.a-b   $.1   $.a:b          names of more characters
//! $.[0]   $. a   @a            a dot before a bracket; spaces anywhere; no dot after @ or $ in a filter
//! @.a =~ "x+"                  a regular expression
//! @.* == 1                     a comparison that holds if it does for any match
//! ```

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use super::regex::Flavor;
use super::{
    Comparison, Operand, Origin, Path, Query, Segment, Selector, Test, is_legacy, is_root,
};
use crate::format::parse::{leading_escape, leading_number};
use crate::value::{Node, TextBuf};

/// The most bytes of a client's path, which is parsed in one step.
const LEN_MAX: usize = 256 << 10;

/// The most filters, parentheses and functions within each other.
const NESTING_MAX: usize = 64;

/// The greatest index that the RFC allows.
const EXACT_MAX: i64 = (1 << 53) - 1;

const IN_BRACKETS: &str = "expected one of the following: '<string>[,<string>,...]', '<number>', ['start:end:steps'], '*'";
const AFTER_DOT: &str = "expected one of the following: <string>, '*'";
const AFTER_SEGMENT: &str = "expected one of the following: EOI, '..'";
const A_TEST: &str = "expected one of the following: single_filter";
const A_VALUE: &str = "expected a literal, a function or a path with at most one match";

/// A text is no path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Error occurred at position {position}, Error at position {position}: {what}")]
pub struct PathError {
    /// Counted in the JSONPath for which a legacy path stands.
    position: usize,
    what: &'static str,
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
                    b'-' | b'_' | b'`' | b'~' | b'+' | b'#' | b'%' | b'$' | b'^' | b'/' | b':'
                );
            byte += 1;
        }
        bytes
    };
    BYTES[usize::from(byte)]
}

pub(super) fn path(text: &str, origin: Origin) -> Parsed<Path> {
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
        at: 1,
        nesting: 0,
        filters: 0,
        is_standard: !is_legacy,
        is_known_to_redis: true,
        laxity: None,
    };
    let segments = parser.segments()?;
    parser.is_standard &= !parser.skip_blanks();
    if parser.at < text.len() {
        return parser.fail(AFTER_SEGMENT);
    }
    if let Some(error) = parser.laxity.filter(|_| !parser.is_known_to_redis) {
        return Err(error);
    }
    Ok(Path {
        segments,
        is_known_to_redis: parser.is_known_to_redis,
        is_as_in_redis: parser.is_known_to_redis
            && (!parser.is_standard || origin == Origin::Journal),
    })
}

struct Parser<'a> {
    text: &'a [u8],
    at: usize,
    nesting: usize,
    /// In how many filters it is.
    filters: usize,
    /// Whether all so far is in the RFC.
    is_standard: bool,
    is_known_to_redis: bool,
    /// The error for what is of no use, and is taken only in a path that Redis takes.
    laxity: Option<PathError>,
}

/// What may begin a test.
enum Term {
    Operand(Operand),
    /// A function that is true or false.
    Test(Test),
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
        self.is_known_to_redis &= blanks.iter().all(|byte| *byte == b' ');
        !blanks.is_empty()
    }

    /// Skips blanks, and this token if it is next.
    fn eat_after_blanks(&mut self, token: &str) -> bool {
        self.skip_blanks();
        self.eat(token)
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
            self.is_known_to_redis &= !self.skip_blanks() || start > 1;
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
        let name = self.take_while(|byte| is_name_byte(byte) || !byte.is_ascii());
        let is_standard =
            |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_' || !byte.is_ascii();
        self.is_standard &= !name.first()?.is_ascii_digit() && name.iter().all(is_standard);
        self.is_known_to_redis &= name.is_ascii();
        Some(Selector::Name(TextBuf::of(name)))
    }

    /// What follows a `[`.
    fn selectors(&mut self) -> Parsed<Vec<Selector>> {
        let mut selectors = vec![self.selector()?];
        while self.eat_after_blanks(",") {
            let next = self.selector()?;
            self.is_known_to_redis &= matches!(
                (&selectors[0], &next),
                (Selector::Name(_), Selector::Name(_)) | (Selector::Index(_), Selector::Index(_))
            );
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
        self.is_known_to_redis &= step > 0;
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
                    self.is_known_to_redis = false;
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

    fn any(&mut self) -> Parsed<Test> {
        self.list("||", Test::Any, |parser| {
            parser.list("&&", Test::All, Parser::test)
        })
    }

    fn list(
        &mut self,
        operator: &str,
        join: fn(Vec<Test>) -> Test,
        part: fn(&mut Self) -> Parsed<Test>,
    ) -> Parsed<Test> {
        let mut tests = vec![part(self)?];
        while self.eat_after_blanks(operator) {
            tests.push(part(self)?);
        }
        Ok(if tests.len() == 1 {
            tests.remove(0)
        } else {
            join(tests)
        })
    }

    fn test(&mut self) -> Parsed<Test> {
        let is_negated = self.eat_after_blanks("!");
        self.is_known_to_redis &= !is_negated;
        let test = if self.eat_after_blanks("(") {
            let test = self.nested(Parser::any)?;
            self.expect(")", "expected ')'")?;
            test
        } else {
            match self.term()? {
                Term::Test(test) => test,
                Term::Operand(operand @ Operand::Query(_)) if is_negated => Test::Exists(operand),
                Term::Operand(_) if is_negated => return self.fail(A_TEST),
                Term::Operand(left) => self.comparison(left)?,
            }
        };
        Ok(if is_negated {
            Test::Not(Box::new(test))
        } else {
            test
        })
    }

    /// The rest of a test that begins with an operand.
    fn comparison(&mut self, left: Operand) -> Parsed<Test> {
        const OPERATORS: [(&str, Option<Comparison>); 7] = [
            ("==", Some(Comparison::Equal)),
            ("!=", Some(Comparison::NotEqual)),
            ("<=", Some(Comparison::LessOrEqual)),
            ("<", Some(Comparison::Less)),
            (">=", Some(Comparison::GreaterOrEqual)),
            (">", Some(Comparison::Greater)),
            ("=~", None),
        ];
        self.skip_blanks();
        let Some((_, comparison)) = OPERATORS.into_iter().find(|(token, _)| self.eat(token)) else {
            match left {
                Operand::Query(_) => {}
                Operand::Literal(_) => self.tolerate("expected a comparison after this literal"),
                _ => return self.fail("expected a comparison after this function"),
            }
            return Ok(Test::Exists(left));
        };
        self.skip_blanks();
        let start = self.at;
        let Term::Operand(right) = self.term()? else {
            return self.fail(A_VALUE);
        };
        if let (None, [b'"' | b'\'', pattern @ .., _]) = (comparison, &self.text[start..self.at]) {
            // In Redis, such a pattern never matches.
            self.is_known_to_redis &= !pattern.iter().any(|byte| b"\\\"'".contains(byte));
        }
        self.is_standard &= comparison.is_some() && is_singular(&left) && is_singular(&right);
        Ok(match comparison {
            Some(comparison) => Test::Compare(left, comparison, right),
            None => Test::Regex(left, Flavor::Redis, right),
        })
    }

    fn term(&mut self) -> Parsed<Term> {
        self.skip_blanks();
        if let Some(query) = self.query()? {
            return Ok(Term::Operand(Operand::Query(query)));
        }
        let literal = |node| Ok(Term::Operand(Operand::Literal(node)));
        if let Some(text) = self.string()? {
            return literal(Node::string(text));
        }
        if let Some((number, len)) = leading_number(self.rest()) {
            let has_exponent = self.rest()[..len].iter().any(u8::is_ascii_alphabetic);
            self.is_known_to_redis &= !has_exponent;
            self.at += len;
            return literal(number.into());
        }
        let start = self.at;
        match self.take_while(|byte| byte.is_ascii_lowercase()) {
            b"null" => literal(Node::default()),
            b"true" => literal(true.into()),
            b"false" => literal(false.into()),
            name @ (b"length" | b"count" | b"value" | b"match" | b"search") if self.eat("(") => {
                self.is_known_to_redis = false;
                let call = self.nested(|parser| parser.arguments(name))?;
                self.expect(")", "expected ')'")?;
                Ok(call)
            }
            _ => {
                self.at = start;
                self.fail(A_TEST)
            }
        }
    }

    fn query(&mut self) -> Parsed<Option<Query>> {
        let is_absolute = self.eat_after_blanks("$");
        if !is_absolute && !self.eat("@") {
            return Ok(None);
        }
        // In a filter within a filter, Redis takes `$` for the value at which the outer query began.
        self.is_known_to_redis &= !is_absolute || self.filters == 1;
        let segments = self.segments()?;
        Ok(Some(Query {
            is_absolute,
            is_singular: segments.iter().all(|segment| segment.single().is_some()),
            segments,
        }))
    }

    /// What is in the parentheses of a function.
    fn arguments(&mut self, function: &[u8]) -> Parsed<Term> {
        let nodes = |parser: &mut Self| parser.query()?.map_or(parser.fail("expected a path"), Ok);
        let value = |parser: &mut Self| match parser.term()? {
            Term::Operand(operand) if is_singular(&operand) => Ok(operand),
            _ => parser.fail(A_VALUE),
        };
        Ok(Term::Operand(match function {
            b"length" => Operand::Length(Box::new(value(self)?)),
            b"count" => Operand::Count(nodes(self)?),
            b"value" => Operand::Value(nodes(self)?),
            _ => {
                let flavor = if function == b"match" {
                    Flavor::Match
                } else {
                    Flavor::Search
                };
                let text = value(self)?;
                self.expect(",", "expected ','")?;
                return Ok(Term::Test(Test::Regex(text, flavor, value(self)?)));
            }
        }))
    }
}

fn is_singular(operand: &Operand) -> bool {
    !matches!(operand, Operand::Query(query) if !query.is_singular)
}
