//! `string.find`, `match`, `gmatch` and `gsub`, based on the matcher in [`pattern`](super::pattern).
//! <https://www.lua.org/manual/5.1/manual.html#5.4>
//!
//! These are plain C functions for Lua, as in [`calls`](super::calls): an error in Lua jumps over all stack frames up
//! to the protected call, so they own nothing that must be dropped wherever one is possible.
#![allow(unsafe_code)]

use core::ffi::{c_char, c_int, c_void};
use core::mem::MaybeUninit;
use core::ptr;

use mlua::{LightUserData, Lua, Table, ffi};

use super::convert;
use super::pattern::{Capture, Failure, Matcher};
use super::vm::{Event, Process};

/// The functions by name. They can be called as long as `process` lives.
///
/// # Errors
/// Out of memory.
pub(super) fn open(lua: &Lua, process: &Process<'_>) -> mlua::Result<Table> {
    let functions = lua.create_table()?;
    let all: [(&str, ffi::lua_CFunction); 4] = [
        ("find", find),
        ("match", first),
        ("gmatch", gmatch),
        ("gsub", gsub),
    ];
    for (name, function) in all {
        let process = LightUserData(ptr::from_ref(process).cast_mut().cast::<c_void>());
        // SAFETY: the argument becomes the closure's upvalue.
        let function: mlua::Function =
            unsafe { lua.exec_raw(process, |state| ffi::lua_pushcclosure(state, function, 1)) }?;
        functions.raw_set(name, function)?;
    }
    Ok(functions)
}

/// Raises an error that begins with the position in the calling script.
///
/// # Safety
/// The state is valid, and nothing waits to be dropped.
unsafe fn raise(state: *mut ffi::lua_State, failure: Failure) -> ! {
    // SAFETY: the caller guarantees it. Lua copies the pushed strings.
    unsafe {
        match failure {
            Failure::Ended(why) => convert::push_error(state, why.as_bytes()),
            Failure::Pattern(why) => {
                ffi::luaL_where(state, 1);
                ffi::lua_pushlstring(state, why.as_ptr().cast(), why.len());
                ffi::lua_concat(state, 2);
            }
        }
        ffi::lua_error(state)
    }
}

/// A string argument; numbers are converted.
unsafe fn text<'a>(state: *mut ffi::lua_State, index: c_int) -> &'a [u8] {
    // SAFETY: the state is valid, and other types raise an error. The string is an argument, so it stays on the
    // stack.
    unsafe {
        ffi::luaL_checklstring(state, index, ptr::null_mut());
        convert::bytes(state, index)
    }
}

/// A matcher that suspends the script regularly, also before it begins if the pattern is long.
unsafe fn matcher<'a>(
    state: *mut ffi::lua_State,
    text: &'a [u8],
    pattern: &'a [u8],
) -> Matcher<'a, impl FnMut() -> Result<(), &'static str>> {
    // SAFETY: the upvalue is that of `open`, and no code runs in a state whose process has ended.
    let process: &'a Process<'a> =
        unsafe { &*ffi::lua_touserdata(state, ffi::lua_upvalueindex(1)).cast::<Process<'a>>() };
    let mut matcher = Matcher::new(text, pattern, &process.io.search_steps, move || {
        process.wait(Event::Slice)
    });
    // SAFETY: the matcher needs no dropping.
    (matcher.look_at(pattern.len())).unwrap_or_else(|why| unsafe { raise(state, why) });
    matcher
}

/// Pushes a capture; without captures, number 0 is the whole match.
unsafe fn push_capture(
    state: *mut ffi::lua_State,
    text: &[u8],
    captures: &[Capture],
    number: usize,
    whole: (usize, usize),
) {
    let part = match captures.get(number) {
        None if number == 0 => &text[whole.0..whole.1],
        Some(&Capture::Text(start, end)) => &text[start..end],
        // SAFETY: there is a free stack slot, and no value that needs dropping is alive.
        Some(&Capture::Place(at)) => unsafe {
            return ffi::lua_pushinteger(state, at as ffi::lua_Integer + 1);
        },
        Some(Capture::Open(_)) => unsafe { raise(state, Failure::Pattern("unfinished capture")) },
        None => unsafe { raise(state, Failure::Pattern("invalid capture index")) },
    };
    // SAFETY: as above.
    unsafe { ffi::lua_pushlstring(state, part.as_ptr().cast(), part.len()) };
}

/// Pushes all captures, or the whole match if there are none; returns their number.
unsafe fn push_captures(
    state: *mut ffi::lua_State,
    text: &[u8],
    captures: &[Capture],
    whole: Option<(usize, usize)>,
) -> c_int {
    let least = usize::from(whole.is_some());
    let n = captures.len().max(least);
    // SAFETY: stack space for all pushed values is ensured first.
    unsafe {
        ffi::luaL_checkstack(state, n as c_int, c"too many captures".as_ptr());
        for number in 0..n {
            push_capture(state, text, captures, number, whole.unwrap_or_default());
        }
    }
    n as c_int
}

unsafe extern "C-unwind" fn find(state: *mut ffi::lua_State) -> c_int {
    // SAFETY: Lua passes a valid state.
    unsafe { search(state, true) }
}

unsafe extern "C-unwind" fn first(state: *mut ffi::lua_State) -> c_int {
    // SAFETY: Lua passes a valid state.
    unsafe { search(state, false) }
}

/// `find` and `match`.
unsafe fn search(state: *mut ffi::lua_State, find: bool) -> c_int {
    const SPECIAL: &[u8] = b"^$*+?.([%-";
    // SAFETY: the strings are arguments, so they stay on the stack; the matcher needs no dropping.
    unsafe {
        let (text, pattern) = (text(state, 1), text(state, 2));
        let init = ffi::luaL_optinteger(state, 3, 1) as i64;
        let init = match init {
            negative if negative < 0 => (negative + text.len() as i64).max(0),
            positive => (positive - 1).max(0),
        };
        let init = (init as usize).min(text.len());
        let plain = || !super::c_text(pattern).iter().any(|b| SPECIAL.contains(b));
        if find && (ffi::lua_toboolean(state, 4) != 0 || plain()) {
            let found = memchr::memmem::find(&text[init..], pattern);
            // (This search is many times faster than the matcher.)
            let work = found.unwrap_or(text.len() - init) / 8;
            (matcher(state, text, pattern).look_at(work)).unwrap_or_else(|why| raise(state, why));
            return match found {
                Some(at) => {
                    let start = (init + at) as ffi::lua_Integer;
                    ffi::lua_pushinteger(state, start + 1);
                    ffi::lua_pushinteger(state, start + pattern.len() as ffi::lua_Integer);
                    2
                }
                None => {
                    ffi::lua_pushnil(state);
                    1
                }
            };
        }
        let (anchored, pattern) = anchor(pattern);
        let mut matcher = matcher(state, text, pattern);
        for start in init..=text.len() {
            let matched = matcher.at(start).unwrap_or_else(|why| raise(state, why));
            if let Some(end) = matched {
                if !find {
                    return push_captures(state, text, matcher.captures(), Some((start, end)));
                }
                ffi::lua_pushinteger(state, start as ffi::lua_Integer + 1);
                ffi::lua_pushinteger(state, end as ffi::lua_Integer);
                return 2 + push_captures(state, text, matcher.captures(), None);
            }
            if anchored {
                break;
            }
        }
        ffi::lua_pushnil(state);
    }
    1
}

/// Whether a pattern begins with `^`, and the rest of it.
fn anchor(pattern: &[u8]) -> (bool, &[u8]) {
    match pattern {
        [b'^', rest @ ..] => (true, rest),
        _ => (false, pattern),
    }
}

unsafe extern "C-unwind" fn gmatch(state: *mut ffi::lua_State) -> c_int {
    // SAFETY: the upvalues are those that `next_match` reads.
    unsafe {
        text(state, 1);
        text(state, 2);
        ffi::lua_settop(state, 2);
        ffi::lua_pushvalue(state, ffi::lua_upvalueindex(1));
        ffi::lua_insert(state, 1);
        ffi::lua_pushinteger(state, 0);
        ffi::lua_pushcclosure(state, next_match, 4);
    }
    1
}

/// Upvalues: the process, the text, the pattern, and the position to continue at.
unsafe extern "C-unwind" fn next_match(state: *mut ffi::lua_State) -> c_int {
    // SAFETY: the upvalues are those of `gmatch`, which keep the strings alive; the matcher needs no dropping.
    unsafe {
        let text = convert::bytes(state, ffi::lua_upvalueindex(2));
        let pattern = convert::bytes(state, ffi::lua_upvalueindex(3));
        let from = ffi::lua_tointeger(state, ffi::lua_upvalueindex(4)) as usize;
        let mut matcher = matcher(state, text, pattern);
        for start in from..=text.len() {
            let matched = matcher.at(start).unwrap_or_else(|why| raise(state, why));
            if let Some(end) = matched {
                let next = if end == start { end + 1 } else { end };
                ffi::lua_pushinteger(state, next as ffi::lua_Integer);
                ffi::lua_replace(state, ffi::lua_upvalueindex(4));
                return push_captures(state, text, matcher.captures(), Some((start, end)));
            }
        }
    }
    0
}

unsafe extern "C-unwind" fn gsub(state: *mut ffi::lua_State) -> c_int {
    // SAFETY: the strings are arguments, so they stay on the stack. Lua's buffer requires that its own values are on
    // top whenever it is used, which they are. Neither the buffer nor the matcher needs dropping.
    unsafe {
        let (text, pattern) = (text(state, 1), text(state, 2));
        let by = ffi::lua_type(state, 3);
        if ![
            ffi::LUA_TNUMBER,
            ffi::LUA_TSTRING,
            ffi::LUA_TTABLE,
            ffi::LUA_TFUNCTION,
        ]
        .contains(&by)
        {
            ffi::luaL_argerror(state, 3, c"string/function/table expected".as_ptr());
        }
        let most = ffi::luaL_optinteger(state, 4, text.len() as ffi::lua_Integer + 1) as i64;
        let replacement_len = match by {
            ffi::LUA_TSTRING => convert::bytes(state, 3).len(),
            _ => 0,
        };
        let (anchored, pattern) = anchor(pattern);
        let mut matcher = matcher(state, text, pattern);
        let mut buffer = MaybeUninit::<ffi::luaL_Buffer>::uninit();
        let buffer = buffer.as_mut_ptr();
        ffi::luaL_buffinit(state, buffer);
        let add = |bytes: &[u8]| {
            ffi::luaL_addlstring(buffer, bytes.as_ptr().cast::<c_char>(), bytes.len());
        };
        let (mut at, mut done) = (0, 0);
        while i64::from(done) < most {
            let matched = matcher.at(at).unwrap_or_else(|why| raise(state, why));
            if let Some(end) = matched {
                done += 1;
                let found = GsubMatch {
                    text,
                    captures: matcher.captures(),
                    whole: (at, end),
                };
                found.replace(state, buffer, by);
                // A long replacement takes time even if its captures are empty.
                (matcher.look_at(replacement_len)).unwrap_or_else(|why| raise(state, why));
            }
            match matched {
                Some(end) if end > at => at = end,
                _ if at < text.len() => {
                    add(&text[at..=at]);
                    at += 1;
                }
                _ => break,
            }
            if anchored {
                break;
            }
        }
        add(&text[at..]);
        ffi::luaL_pushresult(buffer);
        ffi::lua_pushinteger(state, ffi::lua_Integer::from(done));
    }
    2
}

/// A match of `gsub`.
struct GsubMatch<'a> {
    text: &'a [u8],
    captures: &'a [Capture],
    whole: (usize, usize),
}

impl GsubMatch<'_> {
    unsafe fn push(&self, state: *mut ffi::lua_State, number: usize) {
        // SAFETY: the caller guarantees it.
        unsafe { push_capture(state, self.text, self.captures, number, self.whole) };
    }

    /// Appends the replacement, given by the third argument of type `by`.
    ///
    /// # Safety
    /// The state is `gsub`'s, with the buffer's values at the top.
    unsafe fn replace(&self, state: *mut ffi::lua_State, buffer: *mut ffi::luaL_Buffer, by: c_int) {
        // SAFETY: pushed values are popped again, or added to the buffer, which pops them.
        unsafe {
            match by {
                ffi::LUA_TFUNCTION => {
                    ffi::lua_pushvalue(state, 3);
                    let n = push_captures(state, self.text, self.captures, Some(self.whole));
                    ffi::lua_call(state, n, 1);
                }
                ffi::LUA_TTABLE => {
                    self.push(state, 0);
                    ffi::lua_gettable(state, 3);
                }
                _ => return self.expand(state, buffer),
            }
            if ffi::lua_toboolean(state, -1) == 0 {
                ffi::lua_pop(state, 1);
                let same = &self.text[self.whole.0..self.whole.1];
                ffi::lua_pushlstring(state, same.as_ptr().cast(), same.len());
            } else if ffi::lua_isstring(state, -1) == 0 {
                let kind = ffi::luaL_typename(state, -1);
                ffi::luaL_error(state, c"invalid replacement value (a %s)".as_ptr(), kind);
            }
            ffi::luaL_addvalue(buffer);
        }
    }

    /// Appends a replacement text, in which `%1` stands for a capture.
    unsafe fn expand(&self, state: *mut ffi::lua_State, buffer: *mut ffi::luaL_Buffer) {
        // SAFETY: the caller guarantees it. The text is an argument, so it stays on the stack.
        unsafe {
            let by = convert::bytes(state, 3);
            let add = |bytes: &[u8]| {
                ffi::luaL_addlstring(buffer, bytes.as_ptr().cast::<c_char>(), bytes.len());
            };
            let mut rest = by;
            while let Some(mark) = memchr::memchr(b'%', rest) {
                add(&rest[..mark]);
                match rest.get(mark + 1) {
                    Some(b'0') => add(&self.text[self.whole.0..self.whole.1]),
                    Some(digit @ b'1'..=b'9') => {
                        self.push(state, usize::from(digit - b'1'));
                        ffi::luaL_addvalue(buffer);
                    }
                    Some(other) => add(&[*other]),
                    // (C reads the zero byte after the end.)
                    None => return add(&[0]),
                }
                rest = &rest[mark + 2..];
            }
            add(rest);
        }
    }
}
