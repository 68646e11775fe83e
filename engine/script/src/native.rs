//! Library functions that work on Lua's stack, in safe Rust: `cjson`, `cmsgpack` and `bit`.
//!
//! `mlua` would make a handle and a protected call for each value. Here one protected call covers the whole function.
//! Lua leaves it by a jump if memory runs out, so **a function owns nothing that must be dropped** while it uses its
//! [`Call`]. It is lent a buffer for its text, and reports its own errors by returning a [`Failure`].
#![allow(unsafe_code)]

use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::Cell;
use core::ffi::{c_int, c_void};
use core::ptr;

use mlua::{Function, LightUserData, Lua, ffi};

use super::api::lua_number;
use super::format::write_g;
use super::raise::{self, Raise};
use super::stack::{self, Item};
use super::vm::Process;
use super::{shim, work};
use reprise_value::number::write_i64;

/// The room with which an encoder begins.
pub(super) const USUAL_BYTES: usize = 512;

/// Why a function has failed.
pub(super) enum Failure {
    /// The script gets this text after the position of its call.
    Message(String),
    OutOfMemory,
    /// The script must end, for this reason.
    Ended(&'static str),
}

impl Failure {
    /// A function was called with a wrong argument.
    #[cold]
    pub(crate) fn argument(n: c_int, function: &str, why: &str) -> Failure {
        Failure::Message(format!("bad argument #{n} to '{function}' ({why})"))
    }

    fn into_error(self, lua: &Lua) -> mlua::Error {
        match self {
            Failure::Message(text) => raise::fail(lua, text),
            Failure::OutOfMemory => Raise::Text(b"not enough memory".to_vec()).into(),
            Failure::Ended(why) => raise::reply(why),
        }
    }
}

/// Gets its call and an empty buffer; returns how many of the values on top of the stack are its results.
type Body = dyn Fn(&mut Call<'_>, &mut Vec<u8>) -> Result<c_int, Failure>;

/// Makes the functions of one Lua state. They can be called as long as its process lives.
#[derive(Clone, Copy)]
pub(super) struct Host(*const c_void);

struct Native {
    host: Host,
    body: Box<Body>,
    /// The failure on its way to the function that raises it.
    failure: Cell<Option<Failure>>,
}

/// Indexes of [`enter`]'s upvalues.
mod upvalue {
    /// The address of the [`Native`](super::Native).
    pub(crate) const NATIVE: i32 = 1;
    /// A function of `mlua` that owns the `Native`, and raises its failure as other functions of the host do.
    pub(crate) const RAISE: i32 = 3;
}

impl Host {
    pub(crate) fn new(process: &Process<'_>) -> Host {
        Host(ptr::from_ref(process).cast())
    }

    /// Makes a function.
    ///
    /// # Errors
    /// Out of memory.
    pub(crate) fn function(
        self,
        lua: &Lua,
        body: impl Fn(&mut Call<'_>, &mut Vec<u8>) -> Result<c_int, Failure> + 'static,
    ) -> mlua::Result<Function> {
        let native = Rc::new(Native {
            host: self,
            body: Box::new(body),
            failure: Cell::new(None),
        });
        let address = LightUserData(Rc::as_ptr(&native).cast_mut().cast());
        let raise = lua.create_function(move |lua, ()| {
            (native.failure.take()).map_or(Ok(()), |failure| Err(failure.into_error(lua)))
        })?;
        // SAFETY: the arguments become the closure's upvalues. The second is the one of `shim::check_arguments`.
        unsafe {
            lua.exec_raw((address, shim::TOO_MANY, raise), |state| {
                ffi::lua_pushcclosure(state, enter, 3);
            })
        }
    }
}

/// The state of a call that [`enter`] lends to the protected call.
struct Frame<'a> {
    native: &'a Native,
    buffer: Vec<u8>,
    outcome: Result<c_int, Failure>,
}

/// What Lua calls.
pub(super) unsafe extern "C-unwind" fn enter(state: *mut ffi::lua_State) -> c_int {
    // SAFETY: the upvalues are those of `Host::function`, and keep the `Native` alive. The frame is dropped before an
    // error is raised.
    unsafe {
        shim::check_arguments(state);
        let native = ffi::lua_touserdata(state, ffi::lua_upvalueindex(upvalue::NATIVE));
        let native = &*native.cast::<Native>();
        let status = {
            let mut frame = Frame {
                native,
                buffer: Vec::new(),
                outcome: Err(Failure::OutOfMemory),
            };
            let status = stack::lua_protect(state, run, (&raw mut frame).cast());
            match frame.outcome {
                Ok(results) => return results,
                Err(failure) => native.failure.set(Some(failure)),
            }
            status
        };
        if status == ffi::LUA_ERRRUN {
            // (A key that no table can have.)
            ffi::lua_error(state);
        }
        ffi::lua_settop(state, 0);
        ffi::lua_pushvalue(state, ffi::lua_upvalueindex(upvalue::RAISE));
        ffi::lua_call(state, 0, 0);
    }
    0
}

unsafe extern "C-unwind" fn run(state: *mut ffi::lua_State, frame: *mut c_void) {
    // SAFETY: only `enter` calls this, with its frame. No code runs in a state whose process has ended.
    let (frame, process, arguments) = unsafe {
        let frame = &mut *frame.cast::<Frame<'_>>();
        let process = &*frame.native.host.0.cast::<Process<'_>>();
        (frame, process, ffi::lua_gettop(state))
    };
    let mut call = Call {
        state,
        process,
        arguments,
        pushed: 0,
        room: ffi::LUA_MINSTACK,
        uncounted: Cell::new(0),
    };
    frame.outcome = (frame.native.body)(&mut call, &mut frame.buffer);
    assert!(!matches!(frame.outcome, Ok(results) if !(0..=call.pushed).contains(&results)));
}

/// A call's part of the stack: its arguments, which stay, and above them the values that it pushes.
pub(super) struct Call<'a> {
    state: *mut ffi::lua_State,
    process: &'a Process<'a>,
    arguments: c_int,
    pushed: c_int,
    /// The number of pushed values for which the stack has slots.
    room: c_int,
    /// [Work](work) that the process has not counted yet.
    uncounted: Cell<usize>,
}

/// Arguments.
impl<'a> Call<'a> {
    /// The number of arguments.
    pub(crate) fn arguments(&self) -> c_int {
        self.arguments
    }

    /// The argument with this number, from 1.
    #[inline]
    pub(crate) fn argument(&self, n: c_int) -> Item<'a> {
        match (1..=self.arguments).contains(&n) {
            // SAFETY: it exists, and stays until the call ends.
            true => unsafe { Item::at(self.state, n) },
            false => Item::Missing,
        }
    }

    /// An argument that is a number, or a string that can be converted to one.
    #[inline]
    pub(crate) fn number(&self, n: c_int, function: &str) -> Result<f64, Failure> {
        let number = match self.argument(n) {
            Item::Number(number) => Some(number),
            Item::String(text) => {
                self.count_reading(text.len())?;
                lua_number(text)
            }
            _ => None,
        };
        number.ok_or_else(|| self.wrong_type(n, function, "number"))
    }

    /// An argument that is a string, or a number, which is converted with the help of the empty `buffer`.
    pub(crate) fn text(
        &mut self,
        n: c_int,
        function: &str,
        buffer: &mut Vec<u8>,
    ) -> Result<&'a [u8], Failure> {
        if let Item::Number(number) = self.argument(n) {
            let integer = number as i64;
            match (integer as f64).to_bits() == number.to_bits() && number < i64::MAX as f64 {
                true => write_i64(buffer, integer),
                false => write_g(buffer, number, 14),
            }
            self.push_string(buffer);
            buffer.clear();
            self.shrink(1);
            // SAFETY: the string on top replaces a number, of which nothing is borrowed.
            unsafe { ffi::lua_replace(self.state, n) };
        }
        match self.argument(n) {
            Item::String(text) => Ok(text),
            _ => Err(self.wrong_type(n, function, "string")),
        }
    }

    #[cold]
    fn wrong_type(&self, n: c_int, function: &str, expected: &str) -> Failure {
        let got = self.argument(n).type_name();
        Failure::argument(n, function, &format!("{expected} expected, got {got}"))
    }
}

/// Counting [work]. Each of these may end the slice, and fails if the script must end.
impl Call<'_> {
    #[inline]
    pub(crate) fn count(&self, bytes: usize) -> Result<(), Failure> {
        self.uncounted.set(self.uncounted.get() + bytes);
        match self.uncounted.get() {
            ..work::BATCH => Ok(()),
            _ => self.count_reading(self.uncounted.take()),
        }
    }

    /// For a function that reads `bytes` bytes.
    pub(crate) fn count_reading(&self, bytes: usize) -> Result<(), Failure> {
        match bytes {
            ..work::SHORT => Ok(()),
            _ => self.process.count_work(bytes).map_err(Failure::Ended),
        }
    }

    /// Counts a value that is about to be appended to `out`, without what a table contains. Also limits `out`.
    #[inline]
    pub(crate) fn count_writing(&self, value: Item<'_>, out: &[u8]) -> Result<(), Failure> {
        if out.len() > self.process.io.memory_limit() / 2 {
            return Err(Failure::OutOfMemory);
        }
        self.count(work::VALUE + value.text_len())
    }
}

/// The stack. Indexes count from the top, which is -1.
impl Call<'_> {
    /// Makes room for a value that is about to be pushed.
    #[inline]
    fn grow(&mut self) {
        if self.pushed == self.room {
            // SAFETY: the state is that of the running call.
            unsafe { stack::lua_reserve(self.state, ffi::LUA_MINSTACK) };
            self.room += ffi::LUA_MINSTACK;
        }
        self.pushed += 1;
    }

    /// Notes that values are about to be popped.
    #[inline]
    fn shrink(&mut self, n: c_int) {
        assert!((0..=self.pushed).contains(&n));
        self.pushed -= n;
    }

    #[inline]
    fn expect_table(&self, index: c_int) {
        assert!(matches!(self.item(index), Item::Table { .. }));
    }

    #[inline]
    pub(crate) fn item(&self, index: c_int) -> Item<'_> {
        assert!((-self.pushed..0).contains(&index));
        // SAFETY: it exists, and cannot be popped while the call is borrowed.
        unsafe { Item::at(self.state, index) }
    }

    #[inline]
    pub(crate) fn pop(&mut self, n: c_int) {
        self.shrink(n);
        // SAFETY: they were pushed.
        unsafe { ffi::lua_pop(self.state, n) }
    }

    pub(crate) fn push_argument(&mut self, n: c_int) {
        assert!((1..=self.arguments).contains(&n));
        self.grow();
        // SAFETY: it exists, and there is room.
        unsafe { ffi::lua_pushvalue(self.state, n) }
    }

    #[inline]
    pub(crate) fn push_nil(&mut self) {
        self.grow();
        // SAFETY: there is room.
        unsafe { ffi::lua_pushnil(self.state) }
    }

    /// Pushes `cjson.null`.
    pub(crate) fn push_null(&mut self) {
        self.grow();
        // SAFETY: there is room.
        unsafe { ffi::lua_pushlightuserdata(self.state, ptr::null_mut()) }
    }

    pub(crate) fn push_boolean(&mut self, on: bool) {
        self.grow();
        // SAFETY: there is room.
        unsafe { ffi::lua_pushboolean(self.state, on.into()) }
    }

    #[inline]
    pub(crate) fn push_number(&mut self, number: f64) {
        self.grow();
        // SAFETY: there is room.
        unsafe { ffi::lua_pushnumber(self.state, number) }
    }

    #[inline]
    pub(crate) fn push_string(&mut self, text: &[u8]) {
        self.grow();
        // SAFETY: there is room, and the call is protected.
        unsafe { stack::push(self.state, text) }
    }

    /// Pushes an empty table. (With space for its keys from the start, it would have them in another order.)
    #[inline]
    pub(crate) fn push_table(&mut self) {
        self.grow();
        // SAFETY: there is room, and the call is protected.
        unsafe { ffi::lua_createtable(self.state, 0, 0) }
    }

    /// Pushes an element of the table on top.
    #[inline]
    pub(crate) fn push_element(&mut self, i: c_int) {
        self.expect_table(-1);
        self.grow();
        // SAFETY: it is a table, and there is room.
        unsafe { ffi::lua_rawgeti_(self.state, -1, i) }
    }

    /// Moves the value on top into the table below it.
    #[inline]
    pub(crate) fn set_element(&mut self, i: c_int) {
        self.expect_table(-2);
        self.shrink(1);
        // SAFETY: it is a table, and the call is protected.
        unsafe { ffi::lua_rawseti_(self.state, -2, i) }
    }

    /// Moves the key and the value on top into the table below them.
    #[inline]
    pub(crate) fn set_field(&mut self) {
        self.expect_table(-3);
        self.shrink(2);
        // SAFETY: it is a table, and the call is protected.
        unsafe { ffi::lua_rawset(self.state, -3) }
    }

    /// Replaces the key on top by the next key of the table below it, and pushes its value; after the last key, pops it and
    /// returns false. Nil comes before the first key.
    #[inline]
    pub(crate) fn next_pair(&mut self) -> bool {
        self.expect_table(-2);
        self.grow();
        // SAFETY: it is a table, there is room, and the call is protected.
        let found = unsafe { ffi::lua_next(self.state, -2) != 0 };
        if !found {
            self.shrink(2);
        }
        found
    }

    /// Pushes the value at an index once more.
    pub(crate) fn push_copy(&mut self, index: c_int) {
        assert!((-self.pushed..0).contains(&index));
        self.grow();
        // SAFETY: it exists, and there is room.
        unsafe { ffi::lua_pushvalue(self.state, index) }
    }

    /// Moves the value on top below all others that were pushed.
    pub(crate) fn move_to_front(&mut self) {
        assert!(self.pushed > 0);
        // SAFETY: the index is that of a pushed value.
        unsafe { ffi::lua_insert(self.state, -self.pushed) }
    }
}
