//! The grammar of expressions. From the weakest operators to the strongest:
//!
//! ```text
//! ||     &&     !     == != < <= > >= (not chained)     + -     * / %     ^ (from the right)     - + (before an operand)
//! operand   number | 'text' | "text" | @property | $parameter | NULL | function(expression, …) | (expression)
//! ```

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_value::number::parse_c_double;

use super::functions::Function;
use super::{Expression, MATCHED_TERMS, Operation, Operator, Parameters, Value};
use crate::words::quoting;

const TEXT_BYTES_MAX: usize = 64 << 10;

/// Parentheses, calls, signs and powers may be nested so deeply.
const DEPTH_MAX: usize = 128;

const TOO_LONG: CommandError =
    CommandError::fixed("SEARCH_LIMIT_OVER The expression is longer than 65536 bytes");
const TOO_DEEP: CommandError =
    CommandError::fixed("SEARCH_LIMIT_OVER The expression is nested more than 128 levels deep");

/// The operators, with their strengths. One that begins another comes after it.
const OPERATORS: [(&str, Operator, u8); 14] = [
    ("||", Operator::Or, 1),
    ("&&", Operator::And, 2),
    ("==", Operator::Equal, COMPARISON),
    ("!=", Operator::Unequal, COMPARISON),
    ("<=", Operator::LessOrEqual, COMPARISON),
    ("<", Operator::Less, COMPARISON),
    (">=", Operator::GreaterOrEqual, COMPARISON),
    (">", Operator::Greater, COMPARISON),
    ("+", Operator::Add, 5),
    ("-", Operator::Subtract, 5),
    ("*", Operator::Multiply, 6),
    ("/", Operator::Divide, 6),
    ("%", Operator::Remainder, 6),
    ("^", Operator::Power, 7),
];

const COMPARISON: u8 = 4;

/// Stronger than any of those.
const OPERAND: u8 = 8;

impl Expression {
    pub(crate) fn parse(
        text: &[u8],
        parameters: Parameters<'_>,
    ) -> Result<Expression, CommandError> {
        let (expression, mistake) = Expression::parse_leniently(text, parameters)?;
        mistake.map(|()| expression)
    }

    /// Reads chained comparisons from the left, and returns their error beside the expression.
    pub(super) fn parse_leniently(
        text: &[u8],
        parameters: Parameters<'_>,
    ) -> Result<(Expression, Outcome), CommandError> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(TOO_LONG);
        }
        let mut parser = Parser {
            len: text.len(),
            rest: text.trim_ascii_start(),
            parameters,
            expression: Expression::default(),
            known: BTreeMap::new(),
            mistake: Ok(()),
        };
        parser.expression(0, 0)?;
        match parser.rest {
            [] => Ok((parser.expression, parser.mistake)),
            _ => Err(parser.syntax_error()),
        }
    }
}

struct Parser<'a> {
    len: usize,
    /// The text that is left, which never begins with a blank.
    rest: &'a [u8],
    parameters: Parameters<'a>,
    expression: Expression,
    /// The indexes of the properties.
    known: BTreeMap<Vec<u8>, usize>,
    mistake: Outcome,
}

impl<'a> Parser<'a> {
    /// An operand, and what follows it with operators of at least this strength.
    fn expression(&mut self, strength: u8, depth: usize) -> Outcome {
        if depth > DEPTH_MAX {
            return Err(TOO_DEEP);
        }
        self.operand(depth + 1)?;
        let mut has_compared = false;
        while let Some(&(sign, operator, own)) = (OPERATORS.iter())
            .find(|(sign, ..)| self.rest.starts_with(sign.as_bytes()))
            .filter(|(.., own)| *own >= strength)
        {
            if own == COMPARISON && core::mem::replace(&mut has_compared, true) {
                self.mistake = Err(self.syntax_error());
            }
            self.advance(sign.len());
            let skip = (own < COMPARISON).then(|| self.leave_room());
            match operator {
                Operator::Power => self.expression(own, depth + 1)?,
                _ => self.expression(own + 1, depth + 1)?,
            }
            self.push(Operation::Binary(operator));
            if let Some(at) = skip {
                self.skip_here(at, |end| Operation::Settle(operator == Operator::Or, end));
            }
        }
        Ok(())
    }

    fn operand(&mut self, depth: usize) -> Outcome {
        match *self.rest {
            [b'(', ..] => {
                self.advance(1);
                self.expression(0, depth)?;
                self.expect(b')')?;
            }
            [sign @ (b'!' | b'-' | b'+'), ..] => {
                self.advance(1);
                self.expression(if sign == b'!' { COMPARISON } else { OPERAND }, depth)?;
                match sign {
                    b'!' => self.push(Operation::Not),
                    b'-' => self.push(Operation::Negate),
                    _ => {}
                }
            }
            [b'@', ..] => {
                let name = self.name()?;
                self.property(name);
            }
            [b'$', ..] => {
                let name = self.name()?;
                let missing = || quoting("SEARCH_PARAM_NOT_FOUND No such parameter `", &name, "`");
                let value = (self.parameters)(&name).ok_or_else(missing)?;
                self.push(Operation::Constant(value));
            }
            [quote @ (b'\'' | b'"'), ..] => self.text(quote)?,
            [b'0'..=b'9' | b'.', ..] => self.number()?,
            [first, ..] if first.is_ascii_alphabetic() => self.word(depth)?,
            _ => return Err(self.syntax_error()),
        }
        Ok(())
    }

    /// What follows `@` or `$`. A backslash makes any byte a part of it.
    fn name(&mut self) -> Result<Vec<u8>, CommandError> {
        let is_part =
            |byte: u8| byte.is_ascii_alphanumeric() || !byte.is_ascii() || b"_.$".contains(&byte);
        let (name, len) = unescape(&self.rest[1..], is_part, |_| true);
        if name.is_empty() {
            return Err(self.syntax_error());
        }
        self.advance(1 + len);
        Ok(name)
    }

    fn property(&mut self, name: Vec<u8>) {
        let properties = &mut self.expression.properties;
        let at = *self.known.entry(name).or_insert_with_key(|name| {
            properties.push(name[..].into());
            properties.len() - 1
        });
        self.push(Operation::Property(at));
    }

    fn text(&mut self, quote: u8) -> Outcome {
        let is_escapable = |byte: u8| byte.is_ascii_punctuation() || byte.is_ascii_whitespace();
        let (text, len) = unescape(&self.rest[1..], |byte| byte != quote, is_escapable);
        if self.rest.get(1 + len).is_none() {
            return Err(self.syntax_error());
        }
        self.advance(len + 2);
        self.push(Operation::Constant(Value::text(&text)));
        Ok(())
    }

    fn number(&mut self) -> Outcome {
        let digits_end = |from: usize| {
            let digits = self.rest[from..].iter();
            from + (digits.take_while(|byte| matches!(byte, b'0'..=b'9' | b'.'))).count()
        };
        let mantissa = digits_end(0);
        let len = match self.rest[mantissa..] {
            [b'e' | b'E', b'+' | b'-', ..] => digits_end(mantissa + 2),
            [b'e' | b'E', ..] => digits_end(mantissa + 1),
            _ => mantissa,
        };
        let number = parse_c_double(&self.rest[..len]).ok_or_else(|| self.syntax_error())?;
        self.advance(len);
        self.push(Operation::Constant(number.into()));
        Ok(())
    }

    /// A call, `NULL` or `inf`.
    fn word(&mut self, depth: usize) -> Outcome {
        let letters = self.rest.iter();
        let len =
            (letters.take_while(|byte| byte.is_ascii_alphanumeric() || **byte == b'_')).count();
        let word = self.advance(len);
        if self.take(b'(') {
            return self.call(word, depth);
        }
        let value = match &word.to_ascii_lowercase()[..] {
            b"null" => Value::Null,
            b"inf" => f64::INFINITY.into(),
            _ => return Err(quoting("SEARCH_EXPR Unknown symbol '", word, "'")),
        };
        self.push(Operation::Constant(value));
        Ok(())
    }

    fn call(&mut self, name: &[u8], depth: usize) -> Outcome {
        let unknown = || quoting("SEARCH_EXPR Unknown function name '", name, "'");
        let function = Function::named(name).ok_or_else(unknown)?;
        let (mut count, mut skips) = (0, Vec::new());
        while !self.take(b')') {
            if count > 0 {
                self.expect(b',')?;
                skips.extend((function.name == "case").then(|| self.leave_room()));
            }
            self.expression(0, depth)?;
            count += 1;
        }
        function.check_count(count)?;
        if let [condition, first] = skips[..] {
            self.expression.operations[condition] = Operation::SkipUnless(first + 1);
            self.skip_here(first, Operation::Skip);
            count = 1;
        }
        if function.name == "matched_terms" {
            self.property(MATCHED_TERMS.into());
            count += 1;
        }
        self.push(Operation::Call(function, count));
        Ok(())
    }

    fn push(&mut self, operation: Operation) {
        self.expression.operations.push(operation);
    }

    /// Returns the place for an operation that skips what follows.
    fn leave_room(&mut self) -> usize {
        self.push(Operation::Skip(0));
        self.expression.operations.len() - 1
    }

    fn skip_here(&mut self, from: usize, skip: impl FnOnce(usize) -> Operation) {
        let operations = &mut self.expression.operations;
        operations[from] = skip(operations.len());
    }

    fn advance(&mut self, len: usize) -> &'a [u8] {
        let (taken, rest) = self.rest.split_at(len);
        self.rest = rest.trim_ascii_start();
        taken
    }

    fn take(&mut self, byte: u8) -> bool {
        let is_next = self.rest.first() == Some(&byte);
        self.advance(usize::from(is_next));
        is_next
    }

    fn expect(&mut self, byte: u8) -> Outcome {
        match self.take(byte) {
            true => Ok(()),
            false => Err(self.syntax_error()),
        }
    }

    fn syntax_error(&self) -> CommandError {
        let start = format!(
            "SEARCH_EXPR Syntax error at offset {} near '",
            self.len - self.rest.len()
        );
        CommandError::showing(&[
            start.as_bytes(),
            &self.rest[..self.rest.len().min(20)],
            b"'",
        ])
    }
}

/// The start of `text` up to a byte that is no part of it, without the backslashes of escapes; and its length in `text`.
fn unescape(
    text: &[u8],
    is_part: impl Fn(u8) -> bool,
    is_escapable: impl Fn(u8) -> bool,
) -> (Vec<u8>, usize) {
    let (mut plain, mut at) = (Vec::new(), 0);
    loop {
        match text[at..] {
            [b'\\', byte, ..] if is_escapable(byte) => at += 1,
            [byte, ..] if is_part(byte) => {}
            _ => return (plain, at),
        }
        plain.push(text[at]);
        at += 1;
    }
}
