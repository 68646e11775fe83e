//! The default comparison of `table.sort`.
//!
//! With Lua's own comparison a sort could not be suspended, and for some tables it takes quadratic time.
#![allow(unsafe_code)]

use core::ffi::{c_int, c_void};
use core::ptr;

use mlua::{Function, LightUserData, Lua, ffi};

use super::vm::{Event, Process};
use super::{SLICE, convert};

/// How many bytes of a string are compared in about the time of one step.
const BYTES_PER_STEP: usize = 64;

/// The comparison function. It can be called as long as `process` lives.
///
/// # Errors
/// Out of memory.
pub(super) fn less(lua: &Lua, process: &Process<'_>) -> mlua::Result<Function> {
    let process = LightUserData(ptr::from_ref(process).cast_mut().cast::<c_void>());
    // SAFETY: the argument and the number become the closure's upvalues.
    unsafe {
        lua.exec_raw(process, |state| {
            ffi::lua_pushinteger(state, 0);
            ffi::lua_pushcclosure(state, is_less, 2);
        })
    }
}

/// Upvalues: the process, and the number of steps since it was last suspended.
unsafe extern "C-unwind" fn is_less(state: *mut ffi::lua_State) -> c_int {
    // SAFETY: Lua passes a valid state, and no value that needs dropping is alive when an error is raised.
    unsafe {
        let steps = ffi::lua_tointeger(state, ffi::lua_upvalueindex(2)) as usize;
        let length = match ffi::lua_type(state, 1) {
            ffi::LUA_TSTRING => ffi::lua_rawlen(state, 1),
            _ => 0,
        };
        let steps = steps + 1 + length / BYTES_PER_STEP;
        let over = steps >= SLICE as usize;
        ffi::lua_pushinteger(state, if over { 0 } else { steps as ffi::lua_Integer });
        ffi::lua_replace(state, ffi::lua_upvalueindex(2));
        if over {
            let process = ffi::lua_touserdata(state, ffi::lua_upvalueindex(1));
            if let Err(why) = (*process.cast::<Process<'_>>()).wait(Event::Slice) {
                convert::push_error(state, why.as_bytes());
                ffi::lua_error(state);
            }
        }
        let less = ffi::lua_lessthan(state, 1, 2);
        ffi::lua_pushboolean(state, less);
    }
    1
}
