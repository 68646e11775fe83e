//! `bit`: operations on 32-bit integers. <https://bitop.luajit.org/api.html>

use alloc::vec::Vec;
use core::ffi::c_int;

use mlua::{Lua, Table};

use super::native::{Call, Failure, Host};

/// Creates the library.
///
/// # Errors
/// Out of memory.
pub(super) fn open(lua: &Lua, host: Host) -> mlua::Result<Table> {
    let bit = lua.create_table()?;
    for (name, op) in UNARY {
        let f = host.function(lua, move |call, _| {
            let result = op(word(call, 1, name)?);
            Ok(push_signed(call, result))
        })?;
        bit.raw_set(name, f)?;
    }
    for (name, op) in FOLDS {
        let f = host.function(lua, move |call, _| {
            let mut result = word(call, 1, name)?;
            for n in (2..=call.arguments()).rev() {
                result = op(result, word(call, n, name)?);
            }
            Ok(push_signed(call, result))
        })?;
        bit.raw_set(name, f)?;
    }
    for (name, op) in SHIFTS {
        let f = host.function(lua, move |call, _| {
            let result = op(word(call, 1, name)?, word(call, 2, name)? & 31);
            Ok(push_signed(call, result))
        })?;
        bit.raw_set(name, f)?;
    }
    bit.raw_set("tohex", host.function(lua, tohex)?)?;
    Ok(bit)
}

type Unary = fn(u32) -> u32;
type Binary = fn(u32, u32) -> u32;

const UNARY: [(&str, Unary); 3] = [
    ("tobit", |b| b),
    ("bnot", |b| !b),
    ("bswap", u32::swap_bytes),
];

const FOLDS: [(&str, Binary); 3] = [
    ("band", |a, b| a & b),
    ("bor", |a, b| a | b),
    ("bxor", |a, b| a ^ b),
];

const SHIFTS: [(&str, Binary); 5] = [
    ("lshift", |b, n| b << n),
    ("rshift", |b, n| b >> n),
    ("arshift", |b, n| ((b as i32) >> n) as u32),
    ("rol", u32::rotate_left),
    ("ror", u32::rotate_right),
];

/// Pushes the one result.
fn push_signed(call: &mut Call<'_>, word: u32) -> c_int {
    call.push_number(f64::from(word as i32));
    1
}

/// An argument modulo 2³²: after adding this constant the low bits of the mantissa contain the integer.
fn word(call: &Call<'_>, n: c_int, function: &str) -> Result<u32, Failure> {
    Ok((call.number(n, function)? + 6_755_399_441_055_744.0).to_bits() as u32)
}

fn tohex(call: &mut Call<'_>, _: &mut Vec<u8>) -> Result<c_int, Failure> {
    let value = word(call, 1, "tohex")?;
    let digits = match call.arguments() {
        ..2 => 8,
        _ => word(call, 2, "tohex")? as i32,
    };
    let alphabet = match digits {
        ..0 => b"0123456789ABCDEF",
        _ => b"0123456789abcdef",
    };
    let text = [28, 24, 20, 16, 12, 8, 4, 0].map(|shift| alphabet[(value >> shift & 15) as usize]);
    call.push_string(&text[8 - digits.unsigned_abs().min(8) as usize..]);
    Ok(1)
}
