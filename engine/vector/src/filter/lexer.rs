//! The words of a filter expression.

use alloc::vec::Vec;

use super::{Constant, Instruction, Operator};
use reprise_value::number::parse_c_double;

/// The operators. Of those that a word begins with, the longest counts.
const OPERATORS: &[(&[u8], Operator)] = &[
    (b"||", Operator::Or),
    (b"or", Operator::Or),
    (b"&&", Operator::And),
    (b"and", Operator::And),
    (b">", Operator::Greater),
    (b">=", Operator::GreaterOrEqual),
    (b"<", Operator::Less),
    (b"<=", Operator::LessOrEqual),
    (b"==", Operator::Equal),
    (b"!=", Operator::NotEqual),
    (b"in", Operator::In),
    (b"+", Operator::Add),
    (b"-", Operator::Subtract),
    (b"/", Operator::Divide),
    (b"*", Operator::Multiply),
    (b"%", Operator::Remainder),
    (b"**", Operator::Power),
    (b"!", Operator::Not),
    (b"not", Operator::Not),
    (b"(", Operator::Open),
    (b")", Operator::Close),
];

/// A word of an expression.
pub(super) enum Token {
    End,
    Value(Instruction),
    Operator(Operator),
}

/// Splits an expression into tokens. An error is the offset where it cannot go on.
pub(super) struct Lexer<'a> {
    text: &'a [u8],
    at: usize,
    /// Whether a value has just ended: then a minus is an operator, not a sign.
    after_value: bool,
}

impl<'a> Lexer<'a> {
    pub(crate) fn new(text: &'a [u8]) -> Lexer<'a> {
        Lexer {
            text,
            at: 0,
            after_value: false,
        }
    }

    fn rest(&self) -> &'a [u8] {
        &self.text[self.at..]
    }

    /// Takes all bytes up to the first that does not belong to a word.
    fn take(&mut self, belongs: impl Fn(u8) -> bool) -> &'a [u8] {
        let rest = self.rest();
        let end = rest
            .iter()
            .position(|byte| !belongs(*byte))
            .unwrap_or(rest.len());
        self.at += end;
        &rest[..end]
    }

    fn skip_space(&mut self) {
        self.take(|byte| matches!(byte, b' ' | b'\t'..=b'\r'));
    }

    /// The next token.
    pub(crate) fn token(&mut self) -> Result<Token, usize> {
        self.skip_space();
        let after_value = core::mem::replace(&mut self.after_value, true);
        Ok(Token::Value(match *self.rest() {
            [] => return Ok(Token::End),
            [b'-', b'0'..=b'9', ..] if !after_value => Instruction::Constant(self.number()?),
            [b'0'..=b'9', ..] => Instruction::Constant(self.number()?),
            [b'"' | b'\'', ..] => Instruction::Constant(self.string()?),
            [b'[', ..] => Instruction::Constant(self.list()?),
            [b'.', ..] => {
                self.at += 1;
                let name = self.take(|b| b.is_ascii_alphanumeric() || b == b'_' || b == b'-');
                Instruction::Attribute(name.into())
            }
            _ => return self.operator(),
        }))
    }

    fn operator(&mut self) -> Result<Token, usize> {
        let belongs = |b: u8| b.is_ascii_alphabetic() || b"+-*%/!()<>=|&".contains(&b);
        // A word can be thousands of parentheses, so only its beginning is looked at.
        let rest = self.rest();
        if let Some(after) = rest.strip_prefix(b"null")
            && !after.first().copied().is_some_and(belongs)
        {
            self.take(belongs);
            return Ok(Token::Value(Instruction::Constant(Constant::Null)));
        }
        let matching = OPERATORS.iter().filter(|(name, _)| rest.starts_with(name));
        let Some((name, operator)) = matching.max_by_key(|(name, _)| name.len()) else {
            self.take(belongs);
            return Err(self.at);
        };
        self.at += name.len();
        self.after_value = *operator == Operator::Close;
        Ok(Token::Operator(*operator))
    }

    fn number(&mut self) -> Result<Constant, usize> {
        let start = self.at;
        self.at += usize::from(self.rest().starts_with(b"-"));
        self.take(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b'e' | b'E'));
        let number = parse_c_double(&self.text[start..self.at]).ok_or(self.at)?;
        Ok(Constant::Number(number))
    }

    /// A backslash protects a quotation mark, but stays.
    fn string(&mut self) -> Result<Constant, usize> {
        let rest = self.rest();
        let mut end = 1;
        while rest.get(end).is_some_and(|byte| *byte != rest[0]) {
            end += 1 + usize::from(rest[end] == b'\\');
        }
        if end >= rest.len() {
            return Err(self.text.len());
        }
        self.at += end + 1;
        Ok(Constant::Text(rest[1..end].into()))
    }

    fn list(&mut self) -> Result<Constant, usize> {
        let mut list = Vec::new();
        self.at += 1;
        loop {
            self.skip_space();
            match self.rest().first() {
                Some(b']') => break,
                Some(b'-' | b'0'..=b'9') => list.push(self.number()?),
                Some(b'"' | b'\'') => list.push(self.string()?),
                _ => return Err(self.at),
            }
            self.skip_space();
            match self.rest().first() {
                Some(b']') => break,
                Some(b',') => self.at += 1,
                _ => return Err(self.at),
            }
        }
        self.at += 1;
        Ok(Constant::List(list))
    }
}
