//! The debugger's Lua hook, which stops a script, and the functions that inspect a stopped script.
//!
//! These are plain C functions for Lua, since `mlua` has no safe functions for local variables, and since the hook
//! runs for every line. As in [`super::super::calls`], an error in Lua jumps over all stack frames up to the
//! protected call: wherever one is possible, these functions own nothing that must be dropped, and no `RefCell` is
//! borrowed. Text that is being written belongs to the [`Debugger`].
#![allow(unsafe_code)]

use alloc::format;
use alloc::vec::Vec;
use core::ffi::{CStr, c_char, c_int, c_void};
use core::{mem, ptr};

use mlua::{Function, LightUserData, Lua, ffi};

use super::{Debugger, End, HookAction};
use crate::convert::{bytes, push_error};
use crate::format::write_g;
use crate::stack::lua_toserial;
use crate::vm::{Event, Process};
use crate::{SLICE, TIMEOUT, sandbox};
use reprise_base::resp::quote;

/// The deepest nesting that is shown.
const MAX_DEPTH: usize = 10;

/// Most stack slots for showing a value: two per level, and a reserve.
const STACK_SLOTS: c_int = 2 * MAX_DEPTH as c_int + 8;

/// The name shown for a script's source.
const SCRIPT: &[u8] = b"user_script";

/// Key of the [`Process`] in Lua's registry.
static PROCESS: u8 = 1;

/// Key in Lua's registry of the function that converts the host's errors to those that scripts see.
static PLAIN: u8 = 2;

/// Installs the hook in a state, whose scripts are then debugged. They can run as long as `process` lives.
///
/// # Errors
/// Out of memory.
pub(crate) fn install(lua: &Lua, process: &Process<'_>, plain: Function) -> mlua::Result<()> {
    let process = LightUserData(ptr::from_ref(process).cast_mut().cast::<c_void>());
    // SAFETY: the closure pops its two arguments from the stack; the addresses are only used as keys.
    unsafe {
        lua.exec_raw((process, plain), |state| {
            ffi::lua_rawsetp(state, ffi::LUA_REGISTRYINDEX, name(&PLAIN));
            ffi::lua_rawsetp(state, ffi::LUA_REGISTRYINDEX, name(&PROCESS));
            let mask = ffi::LUA_MASKLINE | ffi::LUA_MASKCOUNT;
            ffi::lua_sethook(state, Some(line_hook), mask, SLICE as c_int);
        })
    }
}

/// `redis.debug()`.
///
/// # Errors
/// Out of memory.
pub(crate) fn debug(lua: &Lua, process: &Process<'_>) -> mlua::Result<Function> {
    let process = LightUserData(ptr::from_ref(process).cast_mut().cast::<c_void>());
    // SAFETY: the argument becomes the closure's upvalue.
    unsafe { lua.exec_raw(process, |state| ffi::lua_pushcclosure(state, log, 1)) }
}

fn name(place: &'static u8) -> *const c_void {
    ptr::from_ref(place).cast()
}

/// The process of a state.
///
/// # Safety
/// [`install`] was called for the state, which has room for a value; and its process lives.
unsafe fn process<'a>(state: *mut ffi::lua_State) -> &'a Process<'a> {
    // SAFETY: the caller guarantees it.
    unsafe {
        ffi::lua_rawgetp(state, ffi::LUA_REGISTRYINDEX, name(&PROCESS));
        let process = ffi::lua_touserdata(state, -1);
        ffi::lua_pop(state, 1);
        &*process.cast::<Process<'_>>()
    }
}

/// Calls `f` with the debugger, which exists whenever the hook does.
fn with<R>(process: &Process<'_>, f: impl FnOnce(&mut Debugger) -> R) -> Option<R> {
    process.io.debugger.borrow_mut().as_mut().map(f)
}

/// Raises an error as a table, like those of commands.
///
/// # Safety
/// As [`push_error`]; nothing between here and the protected call waits to be dropped.
unsafe fn raise(state: *mut ffi::lua_State, why: &'static str) {
    // SAFETY: the caller guarantees it.
    unsafe {
        push_error(state, why.as_bytes());
        ffi::lua_error(state);
    }
}

/// An empty record for Lua to fill in.
fn blank() -> ffi::lua_Debug {
    // SAFETY: the struct consists of numbers and pointers, for which zero is valid.
    unsafe { mem::zeroed() }
}

/// Called by Lua before each line, and after each slice of instructions.
unsafe extern "C-unwind" fn line_hook(state: *mut ffi::lua_State, ar: *mut ffi::lua_Debug) {
    // SAFETY: Lua passes a valid state and record, with 20 free stack slots. No value that needs dropping is alive
    // where an error can be raised: strings and lists belong to the debugger, or are dropped before.
    unsafe {
        let process = process(state);
        let counted = (*ar).event == ffi::LUA_HOOKCOUNT;
        if counted && let Err(why) = process.wait(Event::Slice) {
            raise(state, why);
        }
        if !process.io.running.get() {
            return;
        }
        ffi::lua_getstack(state, 0, ar);
        ffi::lua_getinfo(state, c"Sl".as_ptr(), ar);
        if !of_script(&*ar) {
            return;
        }
        let line = i64::from((*ar).currentline);
        if with(process, |d| d.arrive(line, counted)) != Some(true) {
            return;
        }
        ffi::lua_checkstack(state, STACK_SLOTS);
        if let Err(why) = run_debugger_commands(state, process, counted) {
            raise(state, why);
        }
    }
}

/// Called by Lua after each slice of instructions of code from the `eval` command.
unsafe extern "C-unwind" fn eval_hook(state: *mut ffi::lua_State, _: *mut ffi::lua_Debug) {
    // SAFETY: as in [`line_hook`].
    unsafe {
        if let Err(why) = process(state).wait(Event::Slice) {
            raise(state, why);
        }
    }
}

fn of_script(ar: &ffi::lua_Debug) -> bool {
    text(&ar.short_src)
        .windows(SCRIPT.len())
        .any(|w| w == SCRIPT)
}

/// The text in a C buffer.
fn text(buffer: &[c_char]) -> &[u8] {
    // SAFETY: signed and unsigned bytes have the same layout.
    let buffer: &[u8] = unsafe { &*(ptr::from_ref(buffer) as *const [u8]) };
    crate::c_text(buffer)
}

/// Executes debugger commands while the script is stopped.
///
/// # Errors
/// The reason why the script must end.
///
/// # Safety
/// Called from a hook, with room for [`STACK_SLOTS`] values.
unsafe fn run_debugger_commands(
    state: *mut ffi::lua_State,
    process: &Process<'_>,
    counted: bool,
) -> Result<(), &'static str> {
    loop {
        process.wait(Event::Stopped)?;
        let end = with(process, |d| d.end.take()).flatten();
        match end {
            Some(End::Broken) => return Err("protocol error"),
            Some(End::Gone) => {
                with(process, |d| {
                    d.step = false;
                    d.breakpoints.clear();
                });
                return match counted {
                    true => Err(TIMEOUT),
                    false => Ok(()),
                };
            }
            None => {}
        }
        let act = with(process, |d| d.command(&process.io.words.borrow()));
        // SAFETY: the caller guarantees it.
        unsafe {
            match act.unwrap_or(HookAction::GoOn) {
                HookAction::Abort => return Err("script aborted for user request"),
                HookAction::Evaluate => evaluate(state, process),
                HookAction::GoOn => return Ok(()),
                HookAction::Print => print(state, process),
                HookAction::PrintAll => print_all(state, process),
                HookAction::Redis => command(process)?,
                HookAction::Stay => {}
                HookAction::Trace => trace(state, process),
            }
        }
    }
}

/// Executes a Redis command, and shows it with its reply.
fn command(process: &Process<'_>) -> Result<(), &'static str> {
    {
        let mut words = process.io.words.borrow_mut();
        let mut rest = super::Words::default();
        words.range(1..words.len()).for_each(|word| rest.push(word));
        *words = rest;
    }
    with(process, |d| d.step = true);
    let ended = process.wait(Event::Command);
    with(process, |d| d.step = false);
    ended
}

/// Shows the call stack.
unsafe fn trace(state: *mut ffi::lua_State, process: &Process<'_>) {
    let mut ar = blank();
    let mut level = 0;
    // SAFETY: these calls only read, at stack levels that exist. The names belong to Lua, and are valid while no code
    // runs.
    unsafe {
        while ffi::lua_getstack(state, level, &raw mut ar) != 0 {
            ffi::lua_getinfo(state, c"Snl".as_ptr(), &raw mut ar);
            if of_script(&ar) {
                let mut line = if level == 0 {
                    b"In ".to_vec()
                } else {
                    b"From ".to_vec()
                };
                line.extend_from_slice(match ar.name.is_null() {
                    true => b"top level",
                    false => CStr::from_ptr(ar.name).to_bytes(),
                });
                line.push(b':');
                with(process, |d| {
                    d.say(line);
                    d.show_line(ar.currentline.into());
                });
            }
            level += 1;
        }
    }
}

/// Calls `f` with the name of each local variable of a function, whose value is on top of the stack then, until `f`
/// returns true.
unsafe fn each_local(
    state: *mut ffi::lua_State,
    ar: &ffi::lua_Debug,
    mut f: impl FnMut(&[u8]) -> bool,
) -> bool {
    // SAFETY: the record belongs to an existing stack level. All pushed values are popped.
    unsafe {
        for i in 1.. {
            let name = ffi::lua_getlocal(state, ar, i);
            if name.is_null() {
                break;
            }
            let found = f(CStr::from_ptr(name).to_bytes());
            ffi::lua_pop(state, 1);
            if found {
                return true;
            }
        }
    }
    false
}

/// Shows the variable of this name in the current function, or else in one of its callers.
unsafe fn print(state: *mut ffi::lua_State, process: &Process<'_>) {
    let wanted = with(process, |d| mem::take(&mut d.scratch)).unwrap_or_default();
    let mut ar = blank();
    let mut level = 0;
    // SAFETY: reading raises no errors, and the caller has ensured the stack slots. (The two names are interned
    // already, since the sandbox uses them, so pushing them allocates no memory.)
    unsafe {
        while ffi::lua_getstack(state, level, &raw mut ar) != 0 {
            level += 1;
            ffi::lua_getinfo(state, c"S".as_ptr(), &raw mut ar);
            // Skip functions of the sandbox that replace those of Lua.
            if CStr::from_ptr(ar.source).to_bytes() == sandbox::SOURCE.as_bytes() {
                continue;
            }
            let found = each_local(state, &ar, |name| {
                let found = name == wanted;
                if found {
                    say_value(state, process, b"<value> ");
                }
                found
            });
            if found {
                return;
            }
        }
        let global = match &wanted[..] {
            b"KEYS" => c"KEYS",
            b"ARGV" => c"ARGV",
            _ => {
                with(process, |d| d.say(b"No such variable.".to_vec()));
                return;
            }
        };
        ffi::lua_getglobal(state, global.as_ptr());
        say_value(state, process, b"<value> ");
        ffi::lua_pop(state, 1);
    }
}

/// Shows all local variables of the current function.
unsafe fn print_all(state: *mut ffi::lua_State, process: &Process<'_>) {
    const TEMPORARY: &[u8] = b"(*temporary)";
    let mut ar = blank();
    let mut any = false;
    // SAFETY: as in [`print`].
    unsafe {
        if ffi::lua_getstack(state, 0, &raw mut ar) != 0 {
            each_local(state, &ar, |name| {
                if !name.windows(TEMPORARY.len()).any(|w| w == TEMPORARY) {
                    any = true;
                    say_value(state, process, &[b"<value> ", name, b" = "].concat());
                }
                false
            });
        }
    }
    if !any {
        let none = b"No local variables in the current context.";
        with(process, |d| d.say(none.to_vec()));
    }
}

/// Shows the value on top of the stack.
unsafe fn say_value(state: *mut ffi::lua_State, process: &Process<'_>, before: &[u8]) {
    with(process, |d| {
        let mut line = before.to_vec();
        let room = d.room();
        // SAFETY: there is a value on the stack, with enough free slots; no error is raised.
        unsafe { show(state, ffi::lua_gettop(state), &mut line, room, 0) };
        d.say_value(line);
    });
}

/// Runs the code in the scratch buffer, and shows its result.
unsafe fn evaluate(state: *mut ffi::lua_State, process: &Process<'_>) {
    // SAFETY: the thread is popped from the stack when it is done. The only possible error is out of memory, when it
    // is created.
    unsafe {
        let thread = ffi::lua_newthread(state);
        ffi::lua_sethook(thread, Some(eval_hook), ffi::LUA_MASKCOUNT, SLICE as c_int);
        let process = ptr::from_ref(process).cast_mut().cast::<c_void>();
        if ffi::lua_cpcall(thread, evaluate_in, process) != ffi::LUA_OK {
            say_failure(thread, &*process.cast::<Process<'_>>());
        }
        ffi::lua_settop(thread, 0);
        ffi::lua_pop(state, 1);
    }
}

/// The part of [`evaluate`] that runs in its own Lua thread. The argument is the [`Process`].
unsafe extern "C-unwind" fn evaluate_in(state: *mut ffi::lua_State) -> c_int {
    // SAFETY: only `evaluate` calls this. The buffers that Lua reads while it compiles belong to the debugger, and
    // are not used by others meanwhile.
    unsafe {
        let process = &*ffi::lua_touserdata(state, 1).cast::<Process<'_>>();
        ffi::lua_settop(state, 0);
        ffi::lua_checkstack(state, STACK_SLOTS);
        ffi::lua_rawgetp(state, ffi::LUA_REGISTRYINDEX, name(&PLAIN));
        // Lua keeps no reference to the chunk's name while it compiles (CVE-2025-49844), so keep one here.
        ffi::lua_pushliteral(state, c"@ldb_eval");
        if !compile(state, process, true) {
            ffi::lua_pop(state, 1);
            if !compile(state, process, false) {
                say_failure(state, process);
                return 0;
            }
        }
        match ffi::lua_pcall(state, 0, 1, 1) {
            ffi::LUA_OK => say_value(state, process, b"<retval> "),
            _ => say_failure(state, process),
        }
    }
    0
}

/// Compiles the code in the scratch buffer, as an expression or as it is; or pushes the error.
unsafe fn compile(state: *mut ffi::lua_State, process: &Process<'_>, expression: bool) -> bool {
    const RETURN: &[u8] = b"return ";
    let source = with(process, |d| {
        if expression {
            d.scratch.splice(0..0, RETURN.iter().copied());
        } else {
            d.scratch.drain(..RETURN.len());
        }
        (
            d.scratch.as_ptr(),
            d.scratch.len(),
            d.scratch.first() == Some(&0x1b),
        )
    });
    let Some((start, len, compiled)) = source else {
        return false;
    };
    // SAFETY: the buffer does not change during compilation.
    unsafe {
        if compiled {
            // (Compiled code could do anything, so it is refused.)
            ffi::lua_pushliteral(state, c"bad binary format (truncated precompiled chunk)");
            return false;
        }
        ffi::luaL_loadbuffer(state, start.cast(), len, c"@ldb_eval".as_ptr()) == ffi::LUA_OK
    }
}

/// Shows the error on top of the stack.
unsafe fn say_failure(state: *mut ffi::lua_State, process: &Process<'_>) {
    with(process, |d| {
        // SAFETY: there is a value on the stack, and a free slot. Reading raises no errors: `lua_rawget` ignores
        // metatables, and the name of the field is interned already.
        let error = unsafe {
            if ffi::lua_type(state, -1) == ffi::LUA_TTABLE {
                ffi::lua_pushliteral(state, c"err");
                ffi::lua_rawget(state, -2);
                ffi::lua_remove(state, -2);
            }
            match ffi::lua_type(state, -1) {
                ffi::LUA_TSTRING => bytes(state, -1).to_vec(),
                _ => b"(null)".to_vec(),
            }
        };
        d.show_error(&error);
    });
}

/// `redis.debug()`. Upvalue: the [`Process`].
unsafe extern "C-unwind" fn log(state: *mut ffi::lua_State) -> c_int {
    // SAFETY: the upvalue is that of [`debug`]; the values to show are arguments, and stack space is ensured first.
    unsafe {
        let process = &*ffi::lua_touserdata(state, ffi::lua_upvalueindex(1)).cast::<Process<'_>>();
        ffi::lua_checkstack(state, STACK_SLOTS);
        with(process, |d| {
            let mut line = format!("<debug> line {}: ", d.line).into_bytes();
            for i in 1..=ffi::lua_gettop(state) {
                if i > 1 {
                    line.extend_from_slice(b", ");
                }
                show(state, i, &mut line, super::MAX_LINE_BYTES, 0);
            }
            d.say(line);
        });
    }
    0
}

/// Appends the value at a stack index, until `out` is longer than `room`.
///
/// # Safety
/// There is a value, and room for two values for each level from here to [`MAX_DEPTH`]. Nothing is raised.
unsafe fn show(
    state: *mut ffi::lua_State,
    index: c_int,
    out: &mut Vec<u8>,
    room: usize,
    level: usize,
) {
    if level == MAX_DEPTH {
        return out.extend_from_slice(b"<max recursion level reached! Nested table?>");
    }
    // SAFETY: the caller guarantees it; each value is read according to its type.
    unsafe {
        let kind = match ffi::lua_type(state, index) {
            ffi::LUA_TSTRING => {
                let text = bytes(state, index);
                return quote(out, &text[..text.len().min(room)]);
            }
            ffi::LUA_TBOOLEAN => {
                let text: &[u8] = match ffi::lua_toboolean(state, index) {
                    0 => b"false",
                    _ => b"true",
                };
                return out.extend_from_slice(text);
            }
            ffi::LUA_TNUMBER => return write_g(out, ffi::lua_tonumber(state, index), 6),
            ffi::LUA_TNIL => return out.extend_from_slice(b"nil"),
            ffi::LUA_TTABLE => {
                out.push(b'{');
                show_table(state, index, out, room, level + 1);
                return out.push(b'}');
            }
            ffi::LUA_TFUNCTION => "function",
            ffi::LUA_TTHREAD => "thread",
            ffi::LUA_TLIGHTUSERDATA => "light-userdata",
            _ => "userdata",
        };
        let at = lua_toserial(state, index);
        out.extend_from_slice(format!("\"{kind}@{at:p}\"").as_bytes());
    }
}

/// Appends the elements of a table; without their keys if these are 1, 2, 3 and so on.
///
/// # Safety
/// As [`show`].
unsafe fn show_table(
    state: *mut ffi::lua_State,
    index: c_int,
    out: &mut Vec<u8>,
    room: usize,
    level: usize,
) {
    // SAFETY: the caller guarantees it; `lua_next` gets only keys that Lua returned. All pushed values are popped.
    unsafe {
        let mut is_array = true;
        let mut next = 1.0;
        ffi::lua_pushnil(state);
        while is_array && ffi::lua_next(state, index) != 0 {
            ffi::lua_pop(state, 1);
            is_array = ffi::lua_type(state, -1) == ffi::LUA_TNUMBER
                && ffi::lua_tonumber(state, -1) == next;
            next += 1.0;
        }
        if !is_array {
            ffi::lua_pop(state, 1);
        }
        let mut first = true;
        ffi::lua_pushnil(state);
        while ffi::lua_next(state, index) != 0 {
            if !mem::take(&mut first) {
                out.extend_from_slice(b"; ");
            }
            let value = ffi::lua_gettop(state);
            if !is_array {
                out.push(b'[');
                show(state, value - 1, out, room, level);
                out.extend_from_slice(b"]=");
            }
            show(state, value, out, room, level);
            ffi::lua_pop(state, 1);
            if out.len() > room {
                return ffi::lua_pop(state, 1);
            }
        }
    }
}
