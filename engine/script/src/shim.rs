//! Guards the host functions that scripts can call, implements `unpack`, and has what `mlua` lacks.
//!
//! `mlua` keeps each non-numeric argument of a call on an internal stack, and panics if that cannot grow. A script
//! can pass any number of arguments: `f(...)` can add to its own arguments repeatedly. So every host function
//! is wrapped in this C function, which raises an error if there are too many arguments, before `mlua` sees them.
//!
//! The wrapper cannot be written in Lua: `return redis.log(…)` would be a tail call, and errors would lose the
//! caller's line. It needs `unsafe`, because `mlua`'s safe functions use that very stack.
//!
//! Compilers can miscompile the overflow checks in Lua's own `unpack` (CVE-2025-46817), so it is replaced here, too.
#![allow(unsafe_code)]

use core::ffi::c_int;
use core::ptr;

use mlua::{Function, Lua, ffi};

use super::{native, stack};

/// Most arguments of a call. With its results and nested tables they fit into Lua's reserve (`LUAI_MAXMEMORY`).
const MAX_ARGUMENTS: c_int = 4000;

/// The usual error for more.
pub(super) const TOO_MANY: &str = "too many arguments";

/// The upvalue that has this error, in the wrapper and in [`native`] functions.
const WHY: c_int = 2;

/// Wraps `f`, unless it is [`native`] and checks for itself. A call with too many arguments raises an error with this text.
///
/// # Errors
/// Out of memory.
pub(super) fn guard(
    lua: &Lua,
    (f, why): (Function, Option<mlua::LuaString>),
) -> mlua::Result<Function> {
    let why = why.map_or_else(|| lua.create_string(TOO_MANY), Ok)?;
    let is_native = |f| ptr::fn_addr_eq(f, native::enter as ffi::lua_CFunction);
    // SAFETY: the text becomes an upvalue: of a native function, or with the function of the wrapper, which is returned.
    unsafe {
        lua.exec_raw((f, why), |state| {
            if ffi::lua_tocfunction(state, -2).is_some_and(is_native) {
                ffi::lua_setupvalue(state, -2, WHY);
            } else {
                ffi::lua_pushcclosure(state, enter, 2);
            }
        })
    }
}

/// Does as much garbage collection as allocating `kbytes` would. `mlua` has only the smallest step.
///
/// # Errors
/// A finalizer has failed.
pub(super) fn collect(lua: &Lua, kbytes: i32) -> mlua::Result<()> {
    // SAFETY: the call is protected, and leaves the stack as it is.
    unsafe {
        lua.exec_raw((), |state| {
            ffi::lua_gc(state, ffi::LUA_GCSTEP, kbytes);
        })
    }
}

/// The function with which the sandbox puts a shortcut before one of its wrappers.
///
/// # Errors
/// Out of memory.
pub(super) fn shortcut(lua: &Lua) -> mlua::Result<Function> {
    // SAFETY: the function is the only value left on the stack.
    unsafe {
        lua.exec_raw((), |state| {
            ffi::lua_pushcfunction(state, stack::lua_shortcut)
        })
    }
}

/// Raises an error if the running function has too many arguments; returns their number.
///
/// # Safety
/// The function has the upvalue [`WHY`], and owns nothing that must be dropped.
#[inline]
pub(super) unsafe fn check_arguments(state: *mut ffi::lua_State) -> c_int {
    // SAFETY: the caller guarantees it.
    unsafe {
        let n = ffi::lua_gettop(state);
        if n > MAX_ARGUMENTS {
            let why = ffi::lua_tostring(state, ffi::lua_upvalueindex(WHY));
            ffi::luaL_error(state, c"%s".as_ptr(), why);
        }
        n
    }
}

/// `unpack`. <https://www.lua.org/manual/5.1/manual.html#pdf-unpack>
///
/// # Errors
/// Out of memory.
pub(super) fn unpack(lua: &Lua) -> mlua::Result<Function> {
    // SAFETY: the function is the only value left on the stack.
    unsafe { lua.exec_raw((), |state| ffi::lua_pushcfunction(state, unpack_list)) }
}

/// Pushes the elements of a table between two indexes. Owns nothing that must be dropped.
unsafe extern "C-unwind" fn unpack_list(state: *mut ffi::lua_State) -> c_int {
    // SAFETY: Lua passes a valid state, and stack space for all pushed values is ensured first.
    unsafe {
        ffi::luaL_checktype(state, 1, ffi::LUA_TTABLE);
        // (In C these are ints with 32 bits, too.)
        let first = ffi::luaL_optinteger(state, 2, 1) as i32;
        let last = match ffi::lua_type(state, 3) {
            ffi::LUA_TNIL | ffi::LUA_TNONE => ffi::lua_objlen(state, 1) as i32,
            _ => ffi::luaL_checkinteger(state, 3) as i32,
        };
        let results = i64::from(last) - i64::from(first) + 1;
        if results <= 0 {
            return 0;
        }
        match c_int::try_from(results) {
            Ok(n) if ffi::lua_checkstack(state, n) != 0 => {
                for i in first..=last {
                    ffi::lua_rawgeti_(state, 1, i);
                }
                n
            }
            _ => ffi::luaL_error(state, c"too many results to unpack".as_ptr()),
        }
    }
}

/// The wrapper. Upvalues: the function, and the error for too many arguments.
///
/// Owns nothing that must be dropped, so errors may jump over it.
unsafe extern "C-unwind" fn enter(state: *mut ffi::lua_State) -> c_int {
    // SAFETY: Lua passes a valid state with the arguments on the stack and 20 free slots, of which one is used. Only
    // `guard` creates such closures, so the upvalues are its.
    unsafe {
        let n = check_arguments(state);
        ffi::lua_pushvalue(state, ffi::lua_upvalueindex(1));
        ffi::lua_insert(state, 1);
        ffi::lua_call(state, n, ffi::LUA_MULTRET);
        ffi::lua_gettop(state)
    }
}
