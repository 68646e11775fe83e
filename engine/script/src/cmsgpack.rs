//! `cmsgpack`: MessagePack, in the shortest form of each value. <https://github.com/msgpack/msgpack/blob/master/spec.md>

use alloc::format;
use alloc::vec::Vec;
use core::ffi::c_int;

use mlua::{Lua, Table};

use super::format::to_i64;
use super::native::{Call, Failure, Host, USUAL_BYTES};
use super::stack::Item;
use super::work::VALUE;

/// Tables that are nested deeper are written as nil.
const MAX_PACK_DEPTH: usize = 16;

/// The deepest nesting for which the stack has room.
const MAX_UNPACK_DEPTH: usize = 2000;

/// Most results of one call: as many as fit on Lua's stack.
const MAX_RESULTS: c_int = 7000;

/// Creates the library.
///
/// # Errors
/// Out of memory.
pub(super) fn open(lua: &Lua, host: Host) -> mlua::Result<Table> {
    let library = lua.create_table()?;
    library.raw_set("pack", host.function(lua, pack)?)?;
    let all = host.function(lua, |call, buffer| unpack(call, buffer, 0, 0))?;
    library.raw_set("unpack", all)?;
    let one = host.function(lua, |call, buffer| {
        let offset = offset(call, 2, "unpack_one")?;
        unpack(call, buffer, 1, offset)
    })?;
    library.raw_set("unpack_one", one)?;
    let limit = host.function(lua, |call, buffer| {
        let limit = to_i64(call.number(2, "unpack_limit")?);
        let offset = offset(call, 3, "unpack_limit")?;
        unpack(call, buffer, limit, offset)
    })?;
    library.raw_set("unpack_limit", limit)?;
    library.raw_set("_NAME", "cmsgpack")?;
    library.raw_set("_VERSION", "lua-cmsgpack 0.4.0")?;
    library.raw_set("_COPYRIGHT", "Copyright (C) 2012, Salvatore Sanfilippo")?;
    library.raw_set("_DESCRIPTION", "MessagePack C implementation for Lua")?;
    Ok(library)
}

fn offset(call: &Call<'_>, n: c_int, function: &str) -> Result<i64, Failure> {
    match call.argument(n) {
        Item::Missing | Item::Nil => Ok(0),
        _ => call.number(n, function).map(to_i64),
    }
}

// ---- encoding

fn pack(call: &mut Call<'_>, out: &mut Vec<u8>) -> Result<c_int, Failure> {
    if call.arguments() == 0 {
        return Err(Failure::argument(
            0,
            "pack",
            "MessagePack pack needs input.",
        ));
    }
    out.reserve(USUAL_BYTES);
    for n in 1..=call.arguments() {
        call.push_argument(n);
        write(call, out, 0)?;
    }
    call.push_string(out);
    Ok(1)
}

/// Writes the value on top of the stack, and pops it.
fn write(call: &mut Call<'_>, out: &mut Vec<u8>, level: usize) -> Result<(), Failure> {
    let value = call.item(-1);
    call.count_writing(value, out)?;
    match value {
        Item::String(text) => {
            match text.len() {
                n @ 0..32 => out.push(0xA0 | n as u8),
                n @ 32..=0xFF => out.extend([0xD9, n as u8]),
                n => head(out, n, 0xDA),
            }
            out.extend_from_slice(text);
        }
        Item::Boolean(on) => out.push(if on { 0xC3 } else { 0xC2 }),
        Item::Number(n) if (n as i64) as f64 == n => write_int(out, n as i64),
        Item::Number(n) => write_float(out, n),
        Item::Table { .. } if level < MAX_PACK_DEPTH => write_table(call, out, level)?,
        _ => out.push(0xC0),
    }
    call.pop(1);
    Ok(())
}

/// Writes a length in 16 bits after `code`, or in 32 bits after the next code.
fn head(out: &mut Vec<u8>, n: usize, code: u8) {
    if n <= 0xFFFF {
        out.push(code);
        out.extend_from_slice(&(n as u16).to_be_bytes());
    } else {
        out.push(code + 1);
        out.extend_from_slice(&(n as u32).to_be_bytes());
    }
}

fn write_int(out: &mut Vec<u8>, n: i64) {
    let mut put = |code: u8, bytes: &[u8]| {
        out.push(code);
        out.extend_from_slice(bytes);
    };
    match n {
        -32..=0x7F => put(n as u8, &[]),
        0x80..=0xFF => put(0xCC, &[n as u8]),
        0x100..=0xFFFF => put(0xCD, &(n as u16).to_be_bytes()),
        0x1_0000..=0xFFFF_FFFF => put(0xCE, &(n as u32).to_be_bytes()),
        0x1_0000_0000.. => put(0xCF, &n.to_be_bytes()),
        -0x80..=-33 => put(0xD0, &[n as u8]),
        -0x8000..=-0x81 => put(0xD1, &(n as i16).to_be_bytes()),
        -0x8000_0000..=-0x8001 => put(0xD2, &(n as i32).to_be_bytes()),
        _ => put(0xD3, &n.to_be_bytes()),
    }
}

fn write_float(out: &mut Vec<u8>, n: f64) {
    let short = n as f32;
    if f64::from(short) == n {
        out.push(0xCA);
        out.extend_from_slice(&short.to_be_bytes());
    } else {
        out.push(0xCB);
        out.extend_from_slice(&n.to_be_bytes());
    }
}

fn write_table(call: &mut Call<'_>, out: &mut Vec<u8>, level: usize) -> Result<(), Failure> {
    let (mut pairs, mut most, mut array) = (0, 0.0f64, true);
    call.push_nil();
    while call.next_pair() {
        call.count(VALUE)?;
        pairs += 1;
        let index = match call.item(-2) {
            Item::Number(n) => n,
            _ => 0.0,
        };
        array &= index > 0.0 && f64::from(index as i32) == index;
        most = most.max(index);
        call.pop(1);
    }
    let mut header = |fixed: u8, code: u8| match pairs {
        ..=15 => out.push(fixed | pairs as u8),
        _ => head(out, pairs as usize, code),
    };
    if array && most == f64::from(pairs) {
        header(0x90, 0xDC);
        for i in 1..=pairs {
            call.push_element(i);
            write(call, out, level + 1)?;
        }
        return Ok(());
    }
    header(0x80, 0xDE);
    call.push_nil();
    while call.next_pair() {
        call.push_copy(-2);
        write(call, out, level + 1)?;
        write(call, out, level + 1)?;
    }
    Ok(())
}

// ---- decoding

const MISSING: &str = "Missing bytes in input.";
const BAD_FORMAT: &str = "Bad data format in input.";
const TOO_MANY: &str =
    "stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)";

#[cold]
fn broken(why: &str) -> Failure {
    Failure::Message(why.into())
}

fn unpack(
    call: &mut Call<'_>,
    buffer: &mut Vec<u8>,
    limit: i64,
    offset: i64,
) -> Result<c_int, Failure> {
    let text = call.text(1, "unpack", buffer)?;
    let len = text.len();
    if offset < 0 || limit < 0 {
        let why = format!("Invalid request to unpack with offset of {offset} and limit of {len}.");
        return Err(Failure::Message(why));
    }
    let Some(rest) = text.get(offset as usize..) else {
        let why = format!("Start offset {offset} greater than input length {len}.");
        return Err(Failure::Message(why));
    };
    let all = limit == 0 && offset == 0;
    let mut reader = Reader { call, rest };
    let mut values = 0;
    while !reader.rest.is_empty() && (all || i64::from(values) < limit) {
        if values > MAX_RESULTS {
            return Err(broken(TOO_MANY));
        }
        reader.value(0)?;
        values += 1;
    }
    if all {
        return Ok(values);
    }
    let at = match reader.rest.len() {
        0 => -1.0,
        left => (len - left) as f64,
    };
    call.push_number(at);
    call.move_to_front();
    Ok(values + 1)
}

struct Reader<'a, 'c> {
    call: &'c mut Call<'a>,
    rest: &'a [u8],
}

impl<'a> Reader<'a, '_> {
    fn take(&mut self, n: usize) -> Result<&'a [u8], Failure> {
        let (head, rest) = self
            .rest
            .split_at_checked(n)
            .ok_or_else(|| broken(MISSING))?;
        self.rest = rest;
        Ok(head)
    }

    /// An unsigned integer of `n` bytes.
    fn number(&mut self, n: usize) -> Result<u64, Failure> {
        Ok(self
            .take(n)?
            .iter()
            .fold(0, |value, &byte| value << 8 | u64::from(byte)))
    }

    /// A signed integer of `n` bytes.
    fn signed(&mut self, n: usize) -> Result<i64, Failure> {
        let unused = 64 - 8 * n as u32;
        Ok((self.number(n)? << unused) as i64 >> unused)
    }

    fn string(&mut self, n: usize) -> Result<(), Failure> {
        let bytes = self.take(n)?;
        self.call.push_string(bytes);
        Ok(())
    }

    fn array(&mut self, n: usize, depth: usize) -> Result<(), Failure> {
        self.call.push_table();
        // (Each element takes a byte of the input, so the index stays small enough.)
        for i in 1..=n {
            self.value(depth + 1)?;
            self.call.set_element(i as c_int);
        }
        Ok(())
    }

    fn map(&mut self, n: usize, depth: usize) -> Result<(), Failure> {
        self.call.push_table();
        for _ in 0..n {
            self.value(depth + 1)?;
            self.value(depth + 1)?;
            self.call.set_field();
        }
        Ok(())
    }

    /// Pushes the next value.
    fn value(&mut self, depth: usize) -> Result<(), Failure> {
        if depth > MAX_UNPACK_DEPTH {
            return Err(broken(TOO_MANY));
        }
        self.call.count(VALUE)?;
        let code = self.take(1)?[0];
        let number = match code {
            0x00..=0x7F => f64::from(code),
            0xE0..=0xFF => f64::from(code as i8),
            0xCA => f64::from(f32::from_bits(self.number(4)? as u32)),
            0xCB => f64::from_bits(self.number(8)?),
            0xCC..=0xCF => self.number(1 << (code - 0xCC))? as f64,
            0xD0..=0xD3 => self.signed(1 << (code - 0xD0))? as f64,
            _ => return self.other(code, depth),
        };
        self.call.push_number(number);
        Ok(())
    }

    /// Pushes a value that is no number.
    fn other(&mut self, code: u8, depth: usize) -> Result<(), Failure> {
        match code {
            0xA0..=0xBF => self.string(usize::from(code & 0x1F))?,
            0x90..=0x9F => self.array(usize::from(code & 15), depth)?,
            0x80..=0x8F => self.map(usize::from(code & 15), depth)?,
            0xC0 => self.call.push_nil(),
            0xC2 | 0xC3 => self.call.push_boolean(code == 0xC3),
            0xD9..=0xDB => {
                let n = self.number(1 << (code - 0xD9))? as usize;
                self.string(n)?;
            }
            0xDC | 0xDD => {
                let n = self.number(2 << (code - 0xDC))? as usize;
                self.array(n, depth)?;
            }
            0xDE | 0xDF => {
                let n = self.number(2 << (code - 0xDE))? as usize;
                self.map(n, depth)?;
            }
            _ => return Err(broken(BAD_FORMAT)),
        }
        Ok(())
    }
}
