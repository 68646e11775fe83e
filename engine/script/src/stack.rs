//! Reads Lua's stack, and declares what `engine/lua/src/` adds to Lua's C API.
#![allow(unsafe_code)]

use core::ffi::{c_char, c_int, c_void};
use core::mem::MaybeUninit;
use core::slice;

use mlua::ffi::{self, lua_State};

unsafe extern "C-unwind" {
    pub(crate) fn lua_formatnumber(text: *mut c_char, number: f64, precision: c_int) -> usize;
    pub(crate) fn lua_haselement(state: *mut lua_State, i: c_int) -> c_int;
    pub(crate) fn lua_protect(
        state: *mut lua_State,
        f: unsafe extern "C-unwind" fn(*mut lua_State, *mut c_void),
        argument: *mut c_void,
    ) -> c_int;
    pub(crate) fn lua_reserve(state: *mut lua_State, slots: c_int);
    pub(crate) fn lua_beginslice(state: *mut lua_State);
    pub(crate) fn lua_limitgrowth(state: *mut lua_State, bytes: usize);
    pub(crate) fn lua_shortcut(state: *mut lua_State) -> c_int;
    pub(crate) fn lua_toserial(state: *mut lua_State, index: c_int) -> *const c_void;
    pub(crate) fn lua_totalbytes(state: *mut lua_State) -> usize;
    fn lua_view(state: *mut lua_State, index: c_int, view: *mut View);
    pub(crate) fn lua_wantsresults(state: *mut lua_State) -> c_int;
}

/// `lua_View`.
#[repr(C)]
struct View {
    kind: c_int,
    size: usize,
    pointer: *const u8,
    number: f64,
}

/// A value on the stack.
#[derive(Clone, Copy)]
pub(super) enum Item<'a> {
    /// An argument that was not given.
    Missing,
    Nil,
    Boolean(bool),
    Number(f64),
    String(&'a [u8]),
    Table {
        /// The table has no hash part, so all its keys are positive integers.
        is_array: bool,
    },
    /// `cjson.null`.
    Null,
    /// Another type, by its name.
    Other(&'static str),
}

impl<'a> Item<'a> {
    /// The value at an index.
    ///
    /// # Safety
    /// The index is acceptable to Lua, and a string stays on the stack as long as its bytes are used.
    #[inline(always)]
    pub(crate) unsafe fn at(state: *mut lua_State, index: c_int) -> Item<'a> {
        let mut view = MaybeUninit::<View>::uninit();
        let view = view.as_mut_ptr();
        // SAFETY: `lua_view` sets the fields that are read for each type. Lua does not move strings.
        unsafe {
            lua_view(state, index, view);
            match (*view).kind {
                ffi::LUA_TSTRING => {
                    Item::String(slice::from_raw_parts((*view).pointer, (*view).size))
                }
                ffi::LUA_TNUMBER => Item::Number((*view).number),
                ffi::LUA_TTABLE => Item::Table {
                    is_array: (*view).size == 0,
                },
                ffi::LUA_TBOOLEAN => Item::Boolean((*view).size != 0),
                ffi::LUA_TNIL => Item::Nil,
                ffi::LUA_TNONE => Item::Missing,
                ffi::LUA_TLIGHTUSERDATA if (*view).pointer.is_null() => Item::Null,
                ffi::LUA_TFUNCTION => Item::Other("function"),
                ffi::LUA_TTHREAD => Item::Other("thread"),
                _ => Item::Other("userdata"),
            }
        }
    }

    /// The name of its type, as in errors.
    pub(crate) fn type_name(self) -> &'static str {
        match self {
            Item::Missing => "no value",
            Item::Nil => "nil",
            Item::Boolean(_) => "boolean",
            Item::Number(_) => "number",
            Item::String(_) => "string",
            Item::Table { .. } => "table",
            Item::Null => "userdata",
            Item::Other(name) => name,
        }
    }

    /// The length of a string; 0 for other types.
    pub(crate) fn text_len(self) -> usize {
        match self {
            Item::String(text) => text.len(),
            _ => 0,
        }
    }
}

/// Pushes a string.
///
/// # Safety
/// There is a free stack slot. Errors of Lua's may be raised: see [`super::calls`].
#[inline]
pub(super) unsafe fn push(state: *mut lua_State, text: &[u8]) {
    // SAFETY: the caller guarantees it.
    unsafe { ffi::lua_pushlstring_(state, text.as_ptr().cast(), text.len()) }
}
