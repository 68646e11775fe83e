//! Conversion between RESP replies and Lua values.
//! <https://redis.io/docs/latest/develop/interact/programmability/lua-api/#data-type-conversion>
//!
//! Works on Lua's stack: see [`super::calls`] for what callers must ensure.
#![allow(unsafe_code)]

use alloc::vec::Vec;
use core::ffi::{CStr, c_int};
use core::slice;

use mlua::{Lua, Table, Value, ffi};

use super::format::{to_i64, write_g};
use super::stack::{Item, lua_haselement, push};
use super::vm::{Finished, Process};
use super::words::Words;
use super::{MEMORY_LIMIT, work};
use reprise_value::number::{parse_f64, parse_i64, write_f64, write_i64};

/// The deepest nesting of a reply: as much as fits on Redis's Lua stack.
const MAX_DEPTH: usize = 2000;

/// How many levels a map counts for, since iterating over it needs more stack.
const ITERATION: usize = 4;

/// Most stack slots for one level of a reply.
const LEVEL: c_int = 6;

/// Marks an error that the statistics include already.
const COUNTED: &CStr = c"ignore_error_stats_update";

/// Pushes a RESP reply as a Lua value. The bytes come from our own encoder; invalid ones become nil.
///
/// # Safety
/// Errors of Lua's may be raised: see [`super::calls`]. The bytes stay as they are meanwhile.
pub(super) unsafe fn push_reply(state: *mut ffi::lua_State, bytes: &[u8]) {
    let mut reader = Reader { state, rest: bytes };
    // SAFETY: the caller guarantees it.
    unsafe { reader.value() }
}

/// Pushes an error as scripts see it: a table whose `err` begins with the code `ERR`.
///
/// # Safety
/// As [`push_reply`]; there is room for three values.
pub(super) unsafe fn push_error(state: *mut ffi::lua_State, text: &[u8]) {
    // SAFETY: the caller guarantees it.
    unsafe {
        ffi::lua_createtable(state, 0, 1);
        ffi::lua_pushliteral(state, c"ERR ");
        push(state, text);
        ffi::lua_concat(state, 2);
        ffi::lua_setfield(state, -2, c"err".as_ptr());
    }
}

/// The bytes of the string at an index.
///
/// # Safety
/// It is a string, and stays on the stack as long as they are used.
pub(super) unsafe fn bytes<'a>(state: *mut ffi::lua_State, index: c_int) -> &'a [u8] {
    let mut len = 0;
    // SAFETY: Lua does not move strings, and returns their length. (The pointer is null only for other types.)
    unsafe {
        let start = ffi::lua_tolstring(state, index, &mut len);
        match start.is_null() {
            true => &[],
            false => slice::from_raw_parts(start.cast(), len),
        }
    }
}

struct Reader<'a> {
    state: *mut ffi::lua_State,
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    fn line(&mut self) -> &'a [u8] {
        // (Nearly all lines are a few digits.)
        let end = self.rest.iter().position(|&c| c == b'\r');
        let end = end.unwrap_or(self.rest.len());
        let line = &self.rest[..end];
        self.rest = self.rest.get(end + 2..).unwrap_or_default();
        line
    }

    fn bytes(&mut self, n: usize) -> &'a [u8] {
        let bytes = &self.rest[..n.min(self.rest.len())];
        self.rest = self.rest.get(n.saturating_add(2)..).unwrap_or_default();
        bytes
    }

    /// Pushes the next value.
    ///
    /// # Safety
    /// As [`push_reply`].
    unsafe fn value(&mut self) {
        let state = self.state;
        let Some((&kind, rest)) = self.rest.split_first() else {
            // SAFETY: there is a free stack slot, as below.
            return unsafe { ffi::lua_pushnil(state) };
        };
        self.rest = rest;
        let line = self.line();
        let n = || parse_i64(line).unwrap_or(0);
        // SAFETY: each case pushes one value, and pops everything else. Nested values ensure their own stack space;
        // at the top level Lua guarantees enough for each C function.
        unsafe {
            match kind {
                b'$' => match usize::try_from(n()) {
                    Ok(len) => push(state, self.bytes(len)),
                    Err(_) => ffi::lua_pushboolean(state, 0),
                },
                b':' => ffi::lua_pushnumber(state, n() as f64),
                b'+' => {
                    push(state, line);
                    self.name(c"ok");
                }
                b'-' => self.error(line),
                b'*' | b'>' => match usize::try_from(n()) {
                    Ok(len) => self.array(len),
                    Err(_) => ffi::lua_pushboolean(state, 0),
                },
                b'%' => self.pairs(n(), c"map", false),
                b'~' => self.pairs(n(), c"set", true),
                b'#' => ffi::lua_pushboolean(state, (line == b"t").into()),
                b',' => {
                    ffi::lua_pushnumber(state, parse_f64(line).unwrap_or(f64::NAN));
                    self.name(c"double");
                }
                b'(' => {
                    push(state, line);
                    self.name(c"big_number");
                }
                b'=' => {
                    let bytes = self.bytes(n().max(0) as usize);
                    let (format, text) = bytes.split_at(bytes.len().min(4));
                    ffi::lua_createtable(state, 0, 2);
                    push(state, &format[..format.len().min(3)]);
                    ffi::lua_setfield(state, -2, c"format".as_ptr());
                    push(state, text);
                    ffi::lua_setfield(state, -2, c"string".as_ptr());
                    self.name(c"verbatim_string");
                }
                b'|' => {
                    self.room();
                    for _ in 0..n().saturating_mul(2) {
                        self.value();
                        ffi::lua_pop(state, 1);
                    }
                    self.value();
                }
                _ => ffi::lua_pushnil(state),
            }
        }
    }

    /// Ensures stack space for a nested level.
    unsafe fn room(&self) {
        // SAFETY: it raises an error if there is no space.
        unsafe { ffi::luaL_checkstack(self.state, LEVEL, c"reply".as_ptr()) }
    }

    /// Replaces the value on top by a table that has it in this field.
    unsafe fn name(&self, name: &CStr) {
        // SAFETY: the table replaces the value, which becomes its field.
        unsafe {
            ffi::lua_createtable(self.state, 0, 1);
            ffi::lua_insert(self.state, -2);
            ffi::lua_setfield(self.state, -2, name.as_ptr());
        }
    }

    /// Pushes an error, adding a code if it has none.
    unsafe fn error(&self, text: &[u8]) {
        let state = self.state;
        // SAFETY: values pushed after the table become its fields.
        unsafe {
            ffi::lua_createtable(state, 0, 2);
            if memchr::memchr(b' ', text).is_some() {
                push(state, text.trim_ascii_end());
            } else {
                ffi::lua_pushliteral(state, c"ERR ");
                push(state, text);
                ffi::lua_concat(state, 2);
            }
            ffi::lua_setfield(state, -2, c"err".as_ptr());
            ffi::lua_pushboolean(state, 1);
            ffi::lua_setfield(state, -2, COUNTED.as_ptr());
        }
    }

    unsafe fn array(&mut self, len: usize) {
        let room = len.min(self.rest.len());
        // SAFETY: the table stays on the stack, and each element is moved into it.
        unsafe {
            self.room();
            ffi::lua_createtable(self.state, c_int::try_from(room).unwrap_or(c_int::MAX), 0);
            for i in 0..len {
                self.value();
                ffi::lua_rawseti_(self.state, -2, i as c_int + 1);
            }
        }
    }

    /// Pushes a map, or a set as the keys of a table.
    unsafe fn pairs(&mut self, n: i64, name: &CStr, set: bool) {
        let state = self.state;
        // SAFETY: the table stays on the stack, and each pair is moved into it.
        unsafe {
            self.room();
            ffi::lua_createtable(state, 0, 0);
            for _ in 0..n {
                self.value();
                match set {
                    true => ffi::lua_pushboolean(state, 1),
                    false => self.value(),
                }
                // (nil cannot be a key; setting it would raise an error.)
                if ffi::lua_type(state, -2) == ffi::LUA_TNIL {
                    ffi::lua_pop(state, 2);
                } else {
                    ffi::lua_rawset(state, -3);
                }
            }
            self.name(name);
        }
    }
}

/// The table for an error. The text may begin with `-` and a code, or have neither.
pub(super) fn error_table(lua: &Lua, text: &[u8]) -> mlua::Result<Table> {
    let text = match text.strip_prefix(b"-") {
        Some(text) => match memchr::memchr(b' ', text) {
            Some(at) => {
                let message = text[at + 1..].to_vec();
                [&text[..=at], trim_lines(&message)].concat()
            }
            None => [b"ERR ", trim_lines(text)].concat(),
        },
        None => [b"ERR ", trim_lines(text)].concat(),
    };
    let table = lua.create_table()?;
    table.raw_set("err", lua.create_string(text)?)?;
    Ok(table)
}

fn trim_lines(mut text: &[u8]) -> &[u8] {
    while let [b'\r' | b'\n', rest @ ..] | [rest @ .., b'\r' | b'\n'] = text {
        text = rest;
    }
    text
}

/// Writes the value on top as a reply, or as an error if it is one. Also lists nested errors that the statistics do
/// not include yet.
///
/// # Safety
/// As [`push_reply`].
pub(super) unsafe fn write_reply(
    state: *mut ffi::lua_State,
    process: &Process<'_>,
    (out, errors): (&mut Vec<u8>, &mut Words),
    client3: bool,
) -> Finished {
    // SAFETY: the value stays below everything that is pushed meanwhile.
    unsafe {
        if let Item::Table { is_array: false } = Item::at(state, -1) {
            if field(state, c"err") == ffi::LUA_TSTRING {
                out.extend_from_slice(bytes(state, -1));
                ffi::lua_pop(state, 1);
                return Finished::Error {
                    counted: is_counted(state),
                    located: false,
                };
            }
            ffi::lua_pop(state, 1);
        }
        Writer {
            state,
            out,
            errors,
            process,
            counted_bytes: 0,
            script3: process.io.resp3.get(),
            client3,
        }
        .value(0);
    }
    Finished::Reply
}

/// Writes the error on top that ended a script, with its location if that is known.
///
/// # Safety
/// As [`push_reply`].
pub(super) unsafe fn write_error(state: *mut ffi::lua_State, out: &mut Vec<u8>) -> Finished {
    // SAFETY: the value stays below everything that is pushed meanwhile.
    unsafe {
        if ffi::lua_type(state, -1) != ffi::LUA_TTABLE {
            write_text(state, out);
            return Finished::Error {
                counted: false,
                located: false,
            };
        }
        field(state, c"err");
        if !is_text(state, -1) {
            out.extend_from_slice(b"ERR unknown error");
        } else {
            write_text(state, out);
        }
        ffi::lua_pop(state, 1);
        field(state, c"source");
        ffi::lua_insert(state, -2);
        field(state, c"line");
        if is_text(state, -3) && is_text(state, -1) {
            // The driver inserts the script's name at the zero byte.
            out.extend_from_slice(b" script: \0, on ");
            ffi::lua_pushvalue(state, -3);
            write_text(state, out);
            ffi::lua_pop(state, 1);
            out.push(b':');
            write_text(state, out);
            out.push(b'.');
        }
        ffi::lua_pop(state, 1);
        Finished::Error {
            counted: is_counted(state),
            located: true,
        }
    }
}

/// Writes the string on top, or the number as Lua formats it; a placeholder for other types.
///
/// # Safety
/// There is a value.
pub(super) unsafe fn write_text(state: *mut ffi::lua_State, out: &mut Vec<u8>) {
    // SAFETY: the value stays on the stack while it is copied, and numbers are not converted in place.
    unsafe {
        match ffi::lua_type(state, -1) {
            ffi::LUA_TSTRING => out.extend_from_slice(bytes(state, -1)),
            ffi::LUA_TNUMBER => write_g(out, ffi::lua_tonumber(state, -1), 14),
            _ => out.extend_from_slice(b"execution failure"),
        }
    }
}

unsafe fn is_text(state: *mut ffi::lua_State, index: c_int) -> bool {
    // SAFETY: there is a value at this index.
    let kind = unsafe { ffi::lua_type(state, index) };
    kind == ffi::LUA_TSTRING || kind == ffi::LUA_TNUMBER
}

/// Pushes a field of the table on top, ignoring its metatable; returns the field's type.
unsafe fn field(state: *mut ffi::lua_State, name: &CStr) -> c_int {
    // SAFETY: the field's value replaces its name on the stack.
    unsafe {
        push(state, name.to_bytes());
        ffi::lua_rawget(state, -2)
    }
}

/// Replaces the value on top by another [`field`] of the table below it.
unsafe fn next_field(state: *mut ffi::lua_State, name: &CStr) -> c_int {
    // SAFETY: the caller guarantees the same as for `field`.
    unsafe {
        ffi::lua_pop(state, 1);
        field(state, name)
    }
}

unsafe fn is_counted(state: *mut ffi::lua_State) -> bool {
    // SAFETY: all pushed values are popped.
    unsafe {
        field(state, COUNTED);
        let counted =
            ffi::lua_type(state, -1) == ffi::LUA_TBOOLEAN && ffi::lua_toboolean(state, -1) != 0;
        ffi::lua_pop(state, 1);
        counted
    }
}

/// The text of an error that ended the loading of a library.
pub(super) fn failure(error: &Value) -> Vec<u8> {
    match error {
        Value::Table(table) => {
            let text = table.raw_get::<Value>("err").ok().and_then(|v| text_of(&v));
            text.unwrap_or_else(|| b"(null)".to_vec())
        }
        other => [b"ERR ", &text_of(other).unwrap_or_default()[..]].concat(),
    }
}

/// A string, or a number as Lua formats it.
pub(super) fn text_of(value: &Value) -> Option<Vec<u8>> {
    match value {
        Value::String(text) => Some(text.as_bytes().to_vec()),
        Value::Integer(n) => Some(alloc::format!("{n}").into_bytes()),
        Value::Number(n) => {
            let mut out = Vec::new();
            write_g(&mut out, *n, 14);
            Some(out)
        }
        _ => None,
    }
}

/// Like [`text_of`], without a copy: for functions that may read only a part.
pub(super) fn string_of(lua: &Lua, value: Option<&Value>) -> mlua::Result<Option<mlua::LuaString>> {
    match value {
        Some(Value::String(text)) => Ok(Some(text.clone())),
        other => other
            .and_then(text_of)
            .map(|text| lua.create_string(text))
            .transpose(),
    }
}

struct Writer<'a> {
    state: *mut ffi::lua_State,
    out: &'a mut Vec<u8>,
    errors: &'a mut Words,
    process: &'a Process<'a>,
    /// How much of `out` has been counted as work.
    counted_bytes: usize,
    script3: bool,
    client3: bool,
}

impl Writer<'_> {
    fn header(&mut self, kind: u8, n: usize) {
        self.out.push(kind);
        write_i64(self.out, n as i64);
        self.end();
    }

    fn end(&mut self) {
        self.out.extend_from_slice(b"\r\n");
    }

    fn bulk(&mut self, bytes: &[u8]) {
        self.header(b'$', bytes.len());
        self.out.extend_from_slice(bytes);
        self.end();
    }

    fn line(&mut self, kind: u8, text: &[u8]) {
        self.out.push(kind);
        let text = text
            .iter()
            .map(|&c| if matches!(c, b'\r' | b'\n') { b' ' } else { c });
        self.out.extend(text);
        self.end();
    }

    fn null(&mut self) {
        let text: &[u8] = if self.client3 { b"_\r\n" } else { b"$-1\r\n" };
        self.out.extend_from_slice(text);
    }

    fn integer(&mut self, n: i64) {
        self.out.push(b':');
        write_i64(self.out, n);
        self.end();
    }

    /// Counts the work for one value. Tables can be shared or contain themselves, so a small value can have a reply
    /// without end.
    ///
    /// # Safety
    /// As [`push_reply`]; there is a free stack slot.
    unsafe fn step(&mut self) {
        let written = self.out.len() - core::mem::replace(&mut self.counted_bytes, self.out.len());
        let counted = match self.out.len() {
            len if len > MEMORY_LIMIT => Err("the script's reply is larger than 1 GiB"),
            len if len > self.process.io.memory_limit() => Err("not enough memory"),
            _ => self.process.count_work(work::VALUE + written),
        };
        if let Err(why) = counted {
            // SAFETY: the caller guarantees it.
            unsafe {
                push(self.state, why.as_bytes());
                ffi::lua_error(self.state);
            }
        }
    }

    /// Writes the value on top.
    ///
    /// # Safety
    /// As [`push_reply`].
    unsafe fn value(&mut self, depth: usize) {
        // SAFETY: there is a value on top, and it stays there.
        unsafe {
            self.step();
            let value = Item::at(self.state, -1);
            let is_table = matches!(value, Item::Table { .. });
            if depth > MAX_DEPTH || (is_table && ffi::lua_checkstack(self.state, LEVEL) == 0) {
                self.errors.push(b"ERR ");
                return self.line(b'-', b"ERR reached lua stack limit");
            }
            match value {
                Item::String(text) => self.bulk(text),
                Item::Number(number) => self.integer(to_i64(number)),
                Item::Boolean(on) => self.boolean(on),
                Item::Table { is_array: true } => self.array(depth),
                Item::Table { is_array: false } => self.table(depth),
                _ => self.null(),
            }
        }
    }

    fn boolean(&mut self, on: bool) {
        match (self.script3, self.client3, on) {
            (false, _, true) => self.integer(1),
            (false, _, false) => self.null(),
            (true, true, true) => self.out.extend_from_slice(b"#t\r\n"),
            (true, true, false) => self.out.extend_from_slice(b"#f\r\n"),
            (true, false, on) => self.integer(i64::from(on)),
        }
    }

    /// Writes the table on top; the caller has ensured [`LEVEL`] free stack slots.
    unsafe fn table(&mut self, depth: usize) {
        let state = self.state;
        // SAFETY: each field is popped again, after the bytes of strings were copied.
        unsafe {
            if field(state, c"err") == ffi::LUA_TSTRING {
                let text = trim_lines(bytes(state, -1));
                self.line(b'-', text);
                ffi::lua_insert(state, -2);
                if !is_counted(state) {
                    // (Only the code matters.)
                    self.errors.push(&text[..text.len().min(64)]);
                }
                ffi::lua_insert(state, -2);
            } else if next_field(state, c"ok") == ffi::LUA_TSTRING {
                self.line(b'+', super::c_text(bytes(state, -1)));
            } else if next_field(state, c"double") == ffi::LUA_TNUMBER {
                self.double(ffi::lua_tonumber(state, -1));
            } else if next_field(state, c"big_number") == ffi::LUA_TSTRING {
                match self.client3 {
                    true => self.line(b'(', bytes(state, -1)),
                    false => self.bulk_line(bytes(state, -1)),
                }
            } else if next_field(state, c"verbatim_string") == ffi::LUA_TTABLE && self.verbatim() {
            } else if next_field(state, c"map") == ffi::LUA_TTABLE {
                let kind = if self.client3 { b'%' } else { b'*' };
                let pairs = self.count();
                self.header(kind, if self.client3 { pairs } else { pairs * 2 });
                ffi::lua_pushnil(state);
                while ffi::lua_next(state, -2) != 0 {
                    ffi::lua_pushvalue(state, -2);
                    self.value(depth + ITERATION);
                    ffi::lua_pop(state, 1);
                    self.value(depth + ITERATION);
                    ffi::lua_pop(state, 1);
                }
            } else if next_field(state, c"set") == ffi::LUA_TTABLE {
                let members = self.count();
                self.header(if self.client3 { b'~' } else { b'*' }, members);
                ffi::lua_pushnil(state);
                while ffi::lua_next(state, -2) != 0 {
                    ffi::lua_pop(state, 1);
                    self.value(depth + ITERATION);
                }
            } else {
                ffi::lua_pop(state, 1);
                return self.array(depth);
            }
            ffi::lua_pop(state, 1);
        }
    }

    /// Writes the table on top as an array, up to its first nil.
    unsafe fn array(&mut self, depth: usize) {
        let state = self.state;
        // SAFETY: each element is popped again.
        unsafe {
            let mut elements = 0;
            while lua_haselement(state, elements + 1) != 0 {
                elements += 1;
                self.step();
            }
            self.header(b'*', elements as usize);
            for i in 1..=elements {
                ffi::lua_rawgeti_(state, -1, i);
                self.value(depth + 1);
                ffi::lua_pop(state, 1);
            }
        }
    }

    /// Number of pairs in the table on top.
    unsafe fn count(&mut self) -> usize {
        let mut pairs = 0;
        // SAFETY: each value is popped again, and `lua_next` pops the last key.
        unsafe {
            ffi::lua_pushnil(self.state);
            while ffi::lua_next(self.state, -2) != 0 {
                ffi::lua_pop(self.state, 1);
                pairs += 1;
                self.step();
            }
        }
        pairs
    }

    /// Writes the table on top as a verbatim string; false if it is none.
    unsafe fn verbatim(&mut self) -> bool {
        let state = self.state;
        // SAFETY: both fields stay on the stack while their bytes are used.
        unsafe {
            let format = field(state, c"format");
            ffi::lua_insert(state, -2);
            let text = field(state, c"string");
            let both = format == ffi::LUA_TSTRING && text == ffi::LUA_TSTRING;
            if both && self.client3 {
                let (format, text) = (super::c_text(bytes(state, -3)), bytes(state, -1));
                self.header(b'=', text.len() + 4);
                for i in 0..3 {
                    self.out.push(format.get(i).copied().unwrap_or(b' '));
                }
                self.out.push(b':');
                self.out.extend_from_slice(text);
                self.end();
            } else if both {
                self.bulk(bytes(state, -1));
            }
            ffi::lua_pop(state, 1);
            ffi::lua_remove(state, -2);
            both
        }
    }

    fn double(&mut self, value: f64) {
        let mut text = Vec::new();
        // (A NaN has no sign in replies.)
        write_f64(&mut text, if value.is_nan() { f64::NAN } else { value });
        if self.client3 {
            self.line(b',', &text);
        } else {
            self.bulk(&text);
        }
    }

    fn bulk_line(&mut self, text: &[u8]) {
        let text: Vec<u8> = text
            .iter()
            .map(|&c| if matches!(c, b'\r' | b'\n') { b' ' } else { c })
            .collect();
        self.bulk(&text);
    }
}
