//! `cjson.encode`.

use alloc::format;
use alloc::vec::Vec;
use core::ffi::c_int;

use super::scan::{bytes_below, bytes_equal, plain_len};
use super::{MAX_DEPTH, Settings};
use crate::format::{is_integer, to_i64, write_g};
use crate::native::{Call, Failure, USUAL_BYTES};
use crate::stack::Item;
use crate::work::VALUE;

pub(super) fn encode(
    call: &mut Call<'_>,
    out: &mut Vec<u8>,
    settings: Settings,
) -> Result<c_int, Failure> {
    if call.arguments() != 1 {
        return Err(Failure::argument(1, "encode", "expected 1 argument"));
    }
    out.reserve(USUAL_BYTES);
    call.push_argument(1);
    Encoder {
        call,
        out,
        settings,
    }
    .value(0)?;
    call.push_string(out);
    Ok(1)
}

struct Encoder<'a, 'c> {
    call: &'c mut Call<'a>,
    out: &'c mut Vec<u8>,
    settings: Settings,
}

#[cold]
fn refusal(kind: &str, why: &str) -> Failure {
    Failure::Message(format!("Cannot serialise {kind}: {why}"))
}

impl Encoder<'_, '_> {
    fn write(&mut self, text: &[u8]) {
        self.out.extend_from_slice(text);
    }

    /// Writes the value on top of the stack.
    fn value(&mut self, depth: i64) -> Result<(), Failure> {
        let value = self.call.item(-1);
        self.call.count_writing(value, self.out)?;
        match value {
            Item::String(text) => write_string(self.out, text),
            Item::Number(n) => self.number(n)?,
            Item::Boolean(true) => self.write(b"true"),
            Item::Boolean(false) => self.write(b"false"),
            Item::Nil | Item::Null => self.write(b"null"),
            Item::Table { .. } => self.table(depth + 1)?,
            other => return Err(refusal(other.type_name(), "type not supported")),
        }
        Ok(())
    }

    fn number(&mut self, n: f64) -> Result<(), Failure> {
        match (n.is_finite(), self.settings.encode_invalid) {
            (false, 0) => return Err(refusal("number", "must not be NaN or Inf")),
            (false, 1) if n.is_nan() => self.write(b"nan"),
            (false, 2..) => self.write(b"null"),
            _ => write_g(self.out, n, self.settings.precision as usize),
        }
        Ok(())
    }

    fn table(&mut self, depth: i64) -> Result<(), Failure> {
        if depth > self.settings.encode_depth.min(MAX_DEPTH) {
            let why = format!("Cannot serialise, excessive nesting ({depth})");
            return Err(Failure::Message(why));
        }
        match self.array_length()? {
            Some(len) if len > 0 => self.array(len, depth),
            _ => self.object(depth),
        }
    }

    /// The largest index if all keys are positive integers; `None` if the table is encoded as an object, which a sparse
    /// array can be, too.
    fn array_length(&mut self) -> Result<Option<c_int>, Failure> {
        let (mut most, mut items) = (0.0f64, 0i64);
        // (The order of keys does not matter: any other key decides.)
        self.call.push_nil();
        while self.call.next_pair() {
            self.call.count(VALUE)?;
            match self.call.item(-2) {
                Item::Number(n) if n >= 1.0 && is_integer(n) => most = most.max(n),
                _ => {
                    self.call.pop(2);
                    return Ok(None);
                }
            }
            items += 1;
            self.call.pop(1);
        }
        let most = to_i64(most).min(i32::MAX.into());
        let s = &self.settings;
        if s.sparse_ratio > 0 && most > items.saturating_mul(s.sparse_ratio) && most > s.sparse_safe
        {
            return match s.sparse_convert {
                true => Ok(None),
                false => Err(refusal("table", "excessively sparse array")),
            };
        }
        Ok(c_int::try_from(most).ok())
    }

    fn array(&mut self, len: c_int, depth: i64) -> Result<(), Failure> {
        for i in 1..=len {
            self.out.push(if i == 1 { b'[' } else { b',' });
            self.call.push_element(i);
            self.value(depth)?;
            self.call.pop(1);
        }
        self.out.push(b']');
        Ok(())
    }

    fn object(&mut self, depth: i64) -> Result<(), Failure> {
        self.out.push(b'{');
        let mut first = true;
        self.call.push_nil();
        while self.call.next_pair() {
            let key = self.call.item(-2);
            self.call.count(VALUE + key.text_len())?;
            if !core::mem::take(&mut first) {
                self.out.push(b',');
            }
            match key {
                Item::String(text) => write_string(self.out, text),
                Item::Number(n) => {
                    self.out.push(b'"');
                    self.number(n)?;
                    self.out.push(b'"');
                }
                other => {
                    let why = "table key must be a number or string";
                    return Err(refusal(other.type_name(), why));
                }
            }
            self.out.push(b':');
            self.value(depth)?;
            self.call.pop(1);
        }
        self.out.push(b'}');
        Ok(())
    }
}

fn write_string(out: &mut Vec<u8>, mut text: &[u8]) {
    out.push(b'"');
    loop {
        let (plain, rest) = text.split_at(plain_len(text, |word| {
            let is = |byte| bytes_equal(word, byte);
            bytes_below(word, b' ') | is(b'"') | is(b'\\') | is(b'/') | is(127)
        }));
        out.extend_from_slice(plain);
        let Some((&special, rest)) = rest.split_first() else {
            return out.push(b'"');
        };
        write_escape(out, special);
        text = rest;
    }
}

fn write_escape(out: &mut Vec<u8>, byte: u8) {
    let letter = match byte {
        b'"' | b'\\' | b'/' => byte,
        8 => b'b',
        9 => b't',
        10 => b'n',
        12 => b'f',
        13 => b'r',
        _ => {
            let hex = |digit: u8| b"0123456789abcdef"[usize::from(digit)];
            return out.extend_from_slice(&[
                b'\\',
                b'u',
                b'0',
                b'0',
                hex(byte >> 4),
                hex(byte & 15),
            ]);
        }
    };
    out.extend_from_slice(&[b'\\', letter]);
}
