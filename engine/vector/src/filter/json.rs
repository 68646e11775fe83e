//! Finds an attribute in a JSON object without parsing all of it. Only members of the object itself are found, and only
//! values without structure, and arrays of them.

use alloc::vec::Vec;

use super::Value;
use reprise_value::number::parse_c_double;

/// JSON text from the present position on.
struct Scanner<'a>(&'a [u8]);

/// The value of an attribute; `None` if it is missing, or the object is damaged before it.
pub(super) fn attribute<'a>(object: &'a [u8], name: &[u8]) -> Option<Value<'a>> {
    let mut json = Scanner(object);
    json.expect(b'{')?;
    loop {
        json.space();
        let (Value::Text(key) | Value::Escaped(key)) = json.string()? else {
            return None;
        };
        json.expect(b':')?;
        json.space();
        if key == name {
            return json.value();
        }
        json.skip()?;
        json.expect(b',')?;
    }
}

/// The elements of an array that was checked.
pub(super) fn elements(array: &[u8]) -> impl Iterator<Item = Value<'_>> {
    let mut json = Scanner(array);
    core::iter::from_fn(move || {
        json.space();
        let value = json.scalar()?;
        json.expect(b',');
        Some(value)
    })
}

/// The text of a string with escapes. `\uXXXX` is not decoded.
pub(super) fn unescaped(text: &[u8]) -> Vec<u8> {
    let mut bytes = text.iter();
    let mut plain = Vec::with_capacity(text.len());
    while let Some(byte) = bytes.next() {
        plain.push(match byte {
            b'\\' => match bytes.next() {
                Some(b'n') => b'\n',
                Some(b'r') => b'\r',
                Some(b't') => b'\t',
                Some(other) => *other,
                None => b'\\',
            },
            _ => *byte,
        });
    }
    plain
}

impl<'a> Scanner<'a> {
    fn space(&mut self) {
        self.0 = self.0.trim_ascii_start();
    }

    /// Takes this byte, and the space before it.
    fn expect(&mut self, byte: u8) -> Option<()> {
        self.space();
        self.0 = self.0.strip_prefix(&[byte])?;
        Some(())
    }

    fn string(&mut self) -> Option<Value<'a>> {
        let text = self.0.strip_prefix(b"\"")?;
        let (mut end, mut escaped) = (0, false);
        loop {
            match text.get(end)? {
                b'"' => break,
                b'\\' => (end, escaped) = (end + 2, true),
                _ => end += 1,
            }
        }
        self.0 = &text[end + 1..];
        let text = &text[..end];
        Some(if escaped {
            Value::Escaped(text)
        } else {
            Value::Text(text)
        })
    }

    fn scalar(&mut self) -> Option<Value<'a>> {
        match self.0.first()? {
            b'"' => return self.string(),
            b'0'..=b'9' | b'-' | b'+' => {
                let belongs = |b: &u8| b.is_ascii_digit() || b".eE+-".contains(b);
                let end = self.0.iter().position(|byte| !belongs(byte));
                let (number, rest) = self.0.split_at(end.unwrap_or(self.0.len()));
                self.0 = rest;
                return parse_c_double(number).map(Value::Number);
            }
            _ => {}
        }
        let literals: [(&[u8], Value<'a>); 3] = [
            (b"true", Value::Number(1.0)),
            (b"false", Value::Number(0.0)),
            (b"null", Value::Null),
        ];
        let end = self.0.iter().position(|byte| !byte.is_ascii_alphanumeric());
        let (word, rest) = self.0.split_at(end.unwrap_or(self.0.len()));
        self.0 = rest;
        literals
            .into_iter()
            .find(|(name, _)| *name == word)
            .map(|(_, value)| value)
    }

    fn value(&mut self) -> Option<Value<'a>> {
        if !self.0.starts_with(b"[") {
            return self.scalar();
        }
        let start = &self.0[1..];
        self.0 = start;
        if self.expect(b']').is_some() {
            return Some(Value::Array(&[]));
        }
        loop {
            self.space();
            self.scalar()?;
            let end = start.len() - self.0.len();
            if self.expect(b']').is_some() {
                return Some(Value::Array(&start[..end]));
            }
            self.expect(b',')?;
        }
    }

    /// Skips a value of any kind.
    fn skip(&mut self) -> Option<()> {
        let mut depth = 0usize;
        loop {
            match self.0.first()? {
                b'[' | b'{' => depth += 1,
                b']' | b'}' => depth = depth.checked_sub(1)?,
                b'"' => {
                    self.string()?;
                    if depth == 0 {
                        return Some(());
                    }
                    continue;
                }
                _ if depth == 0 => return self.scalar().map(drop),
                _ => {}
            }
            self.0 = &self.0[1..];
            if depth == 0 {
                return Some(());
            }
        }
    }
}
