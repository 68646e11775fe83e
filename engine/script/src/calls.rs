//! Calling scripts from the engine, and commands from scripts.
//!
//! Both are plain C functions for Lua. `mlua` would create a handle for each value that is passed, with a protected
//! call for each, which would take most of the time of a short script. Here one protected call covers everything,
//! including arguments and reply, so Lua's memory limit applies to those as well.
//!
//! An error in Lua jumps over all stack frames up to the protected call. So wherever an error is possible, these
//! functions own nothing that must be dropped, and no `RefCell` is borrowed; such values belong to a caller outside
//! of the protected call.
#![allow(unsafe_code)]

use alloc::vec::Vec;
use core::cell::RefCell;
use core::ffi::{c_int, c_void};
use core::ptr;

use mlua::{Function, LightUserData, Lua, Table, ffi};

use super::format::write_g;
use super::stack::{self, Item};
use super::vm::{Event, Finished, Process};
use super::words::Words;
use super::{MEMORY_LIMIT, convert};
use reprise_value::number::{integer_of, write_f64, write_i64};

/// Calls the functions of a Lua state.
pub(super) struct Runner {
    state: *mut ffi::lua_State,
    /// The reference to [`run`] in Lua's registry.
    entry: c_int,
}

/// The input and output of one call.
struct Run<'a> {
    process: &'a Process<'a>,
    function: u32,
    keys: usize,
    resp3: bool,
    finished: Finished,
}

/// The result if the arguments or the reply could not be converted: out of memory, or the script was killed.
const FAILED: Finished = Finished::Error {
    counted: false,
    located: false,
};

impl Runner {
    /// A runner for a state with these functions by number, and `handler` for their errors. `KEYS` and `ARGV` are set in the
    /// given table; without a table, they are passed as arguments.
    ///
    /// # Errors
    /// Out of memory.
    pub(crate) fn new(
        lua: &Lua,
        functions: &Table,
        handler: &Function,
        globals: Option<&Table>,
    ) -> mlua::Result<Runner> {
        let mut state = ptr::null_mut();
        // SAFETY: the three arguments and the two names become the closure's upvalues, in the order of `upvalue`.
        let entry = unsafe {
            lua.exec_raw((functions, handler, globals), |raw| {
                ffi::lua_pushliteral(raw, c"KEYS");
                ffi::lua_pushliteral(raw, c"ARGV");
                ffi::lua_pushcclosure(raw, run, 5);
                let entry = ffi::luaL_ref(raw, ffi::LUA_REGISTRYINDEX);
                ffi::lua_pushinteger(raw, entry as ffi::lua_Integer);
                state = raw;
            })
        }?;
        Ok(Runner { state, entry })
    }

    /// Bytes of the state's objects.
    pub(crate) fn memory(&self) -> usize {
        // SAFETY: the state lives as long as its `Lua`, which our owner holds.
        unsafe { stack::lua_totalbytes(self.state) }
    }

    /// Lets the state grow by `bytes` bytes from now on.
    #[inline]
    pub(crate) fn limit_growth(&self, bytes: usize) {
        // SAFETY: the state lives as long as its `Lua`, which our owner holds.
        unsafe { stack::lua_limitgrowth(self.state, bytes) }
    }

    /// Calls a function with [`super::Io::words`], of which the first `keys` are keys. The reply or the error is in
    /// [`super::Io::reply`].
    pub(crate) fn run(
        &self,
        process: &Process<'_>,
        function: u32,
        keys: usize,
        resp3: bool,
    ) -> Finished {
        let mut run = Run {
            process,
            function,
            keys,
            resp3,
            finished: FAILED,
        };
        // SAFETY: the state lives as long as its `Lua`, which our owner holds. The stack is left unchanged. Pushing
        // an existing value needs no memory, and at the bottom of a stack there are free slots.
        unsafe {
            stack::lua_beginslice(self.state);
            self.limit_growth(process.io.memory_limit());
            ffi::lua_rawgeti_(self.state, ffi::LUA_REGISTRYINDEX, self.entry);
            ffi::lua_pushlightuserdata(self.state, (&raw mut run).cast());
            if ffi::lua_pcall(self.state, 1, 0, 0) != ffi::LUA_OK {
                process.io.errors.borrow_mut().clear();
                let mut reply = process.io.reply.borrow_mut();
                reply.clear();
                reply.extend_from_slice(b"ERR ");
                convert::write_text(self.state, &mut reply);
                ffi::lua_pop(self.state, 1);
            }
            self.limit_growth(MEMORY_LIMIT);
        }
        run.finished
    }
}

/// Indexes of [`run`]'s upvalues.
mod upvalue {
    pub(crate) const FUNCTIONS: i32 = 1;
    pub(crate) const HANDLER: i32 = 2;
    pub(crate) const GLOBALS: i32 = 3;
    pub(crate) const KEYS: i32 = 4;
    pub(crate) const ARGV: i32 = 5;
}

/// Calls a function and writes its reply. Its argument is a [`Run`].
unsafe extern "C-unwind" fn run(state: *mut ffi::lua_State) -> c_int {
    // SAFETY: only `Runner::run` calls this, and its `Run` outlives the call. The words do not change while they are
    // converted, since the script is not running yet; nobody uses the reply and its errors after the script has
    // ended, also not between slices.
    unsafe {
        let run = &mut *ffi::lua_touserdata(state, 1).cast::<Run<'_>>();
        let io = run.process.io;
        let words = &*io.words.as_ptr();
        let (keys, rest) = (0..run.keys, run.keys..words.len());
        ffi::lua_settop(state, 0);
        ffi::lua_pushvalue(state, ffi::lua_upvalueindex(upvalue::HANDLER));
        let functions = ffi::lua_upvalueindex(upvalue::FUNCTIONS);
        ffi::lua_rawgeti_(state, functions, run.function as c_int);
        let globals = ffi::lua_upvalueindex(upvalue::GLOBALS);
        let arguments = if ffi::lua_type(state, globals) == ffi::LUA_TTABLE {
            for (name, part) in [(upvalue::KEYS, keys), (upvalue::ARGV, rest)] {
                ffi::lua_pushvalue(state, ffi::lua_upvalueindex(name));
                push_list(state, words.range(part));
                ffi::lua_rawset(state, globals);
            }
            0
        } else {
            push_list(state, words.range(keys));
            push_list(state, words.range(rest));
            2
        };
        let status = ffi::lua_pcall(state, arguments, 1, 1);
        let (reply, errors) = (&mut *io.reply.as_ptr(), &mut *io.errors.as_ptr());
        reply.clear();
        errors.clear();
        run.finished = if status == ffi::LUA_OK {
            convert::write_reply(state, run.process, (reply, errors), run.resp3)
        } else {
            convert::write_error(state, reply)
        };
    }
    0
}

/// Pushes a table with a list of strings.
///
/// # Safety
/// As [`convert::push_reply`]; there is room for two values more.
unsafe fn push_list<'a>(
    state: *mut ffi::lua_State,
    words: impl ExactSizeIterator<Item = &'a [u8]>,
) {
    // SAFETY: the caller guarantees it; each word is popped again.
    unsafe {
        ffi::lua_createtable(state, c_int::try_from(words.len()).unwrap_or(c_int::MAX), 0);
        for (i, word) in words.enumerate() {
            stack::push(state, word);
            ffi::lua_rawseti_(state, -2, i as c_int + 1);
        }
    }
}

/// What a script requests for a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Request {
    /// `redis.call`.
    Call = 0,
    /// `redis.pcall`.
    Pcall = 1,
    /// `redis.acl_check_cmd`.
    MayRun = 2,
}

/// The function with which scripts make this request. It can be called as long as `process` lives.
///
/// # Errors
/// Out of memory.
pub(super) fn request_function(
    lua: &Lua,
    process: &Process<'_>,
    what: Request,
) -> mlua::Result<Function> {
    let process = LightUserData(ptr::from_ref(process).cast_mut().cast::<c_void>());
    let ask = match what {
        Request::Call => ask::<{ Request::Call as u8 }>,
        Request::Pcall => ask::<{ Request::Pcall as u8 }>,
        Request::MayRun => ask::<{ Request::MayRun as u8 }>,
    };
    // SAFETY: the argument becomes the closure's upvalue.
    unsafe { lua.exec_raw(process, |state| ffi::lua_pushcclosure(state, ask, 1)) }
}

/// Sends a [`Request`] to the driver. Upvalue: the [`Process`].
unsafe extern "C-unwind" fn ask<const WHAT: u8>(state: *mut ffi::lua_State) -> c_int {
    // SAFETY: the upvalue is that of `request_function`, and no code runs in a state whose process has ended. All
    // borrows end before Lua is called; only the driver changes the reply, and it does not run meanwhile.
    unsafe {
        let process = &*ffi::lua_touserdata(state, ffi::lua_upvalueindex(1)).cast::<Process<'_>>();
        let may_run = WHAT == Request::MayRun as u8;
        let raises = WHAT != Request::Pcall as u8;
        if !process.io.running.get() {
            let why: &[u8] = match may_run {
                true => b"redis.acl_check_cmd can only be called inside a script invocation",
                false => b"redis.call/pcall can only be called inside a script invocation",
            };
            convert::push_error(state, why);
            ffi::lua_error(state);
        }
        if let Err(why) = read_arguments(state, &process.io.words, process.io.memory_limit()) {
            process.show_error(why.as_bytes());
            convert::push_error(state, why.as_bytes());
            if raises {
                ffi::lua_error(state);
            }
            return 1;
        }
        // (The arguments may be very many values.)
        ffi::lua_settop(state, 0);
        let event = if may_run {
            Event::MayRun
        } else {
            Event::Command
        };
        let bytes = process.io.words.borrow().bytes();
        if let Err(why) = process.count_work(bytes).and_then(|()| process.wait(event)) {
            convert::push_error(state, why.as_bytes());
            ffi::lua_error(state);
        }
        let answer: &[u8] = &*process.io.reply.as_ptr();
        if may_run && answer.first() == Some(&b':') {
            ffi::lua_pushboolean(state, (answer.get(1) == Some(&b'1')).into());
            return 1;
        }
        if let Some(error) = answer.strip_prefix(b"-ERR ").filter(|_| may_run) {
            // (Unlike a command's error, it does not count in the statistics yet.)
            process.show_error(error.trim_ascii_end());
            convert::push_error(state, error.trim_ascii_end());
            ffi::lua_error(state);
        }
        let fails = raises && answer.first() == Some(&b'-');
        if !fails && stack::lua_wantsresults(state) == 0 {
            return 0;
        }
        convert::push_reply(state, answer);
        if fails {
            ffi::lua_error(state);
        }
    }
    1
}

/// Converts the arguments to the words of a command.
///
/// # Safety
/// The stack holds the arguments, and nothing else.
unsafe fn read_arguments(
    state: *mut ffi::lua_State,
    words: &RefCell<Words>,
    most_bytes: usize,
) -> Result<(), &'static str> {
    let mut words = words.borrow_mut();
    words.clear();
    // SAFETY: only existing stack slots are read. Strings are not converted, so no error can be raised.
    unsafe {
        let n = ffi::lua_gettop(state);
        if n == 0 {
            return Err("Please specify at least one argument for this redis lib call");
        }
        for i in 1..=n {
            match Item::at(state, i) {
                Item::String(text) => words.push(text),
                Item::Number(number) => words.push_with(|out| write_number(out, number)),
                _ => return Err("Lua redis lib command arguments must be strings or integers"),
            }
            // (The same long string can be passed many times.)
            if words.bytes() > most_bytes {
                return Err("not enough memory");
            }
        }
    }
    Ok(())
}

/// Writes a number as a command's argument.
fn write_number(out: &mut Vec<u8>, number: f64) {
    match integer_of(number) {
        Some(integer) => write_i64(out, integer),
        // (Unlike in replies, a NaN keeps its sign.)
        None if number.is_nan() => write_g(out, number, 17),
        None => write_f64(out, number),
    }
}
