//! Counts the work of library functions, so that a long call lets other clients in as a loop does.
//!
//! Work is measured in bytes: reading or writing 16 of them takes about as long as one of Lua's instructions.

use mlua::{Function, Lua, MultiValue, Value};

/// The name of [`Process::count_work`](super::vm::Process::count_work) in Lua's registry.
pub(super) const COUNT_FUNCTION: &str = "count work";

/// The work of visiting or creating one value.
pub(super) const VALUE: usize = 128;

/// Less work is not worth the call that reports it.
pub(super) const BATCH: usize = 8 * 1024;

/// Reading fewer bytes is not counted.
pub(super) const SHORT: usize = 1024;

/// The work of one call that is not reported yet.
pub(super) struct Work<'a> {
    lua: &'a Lua,
    pending: usize,
}

impl<'a> Work<'a> {
    pub(crate) fn new(lua: &'a Lua) -> Work<'a> {
        Work { lua, pending: 0 }
    }

    /// Adds work, and ends the slice if it is used up.
    ///
    /// # Errors
    /// The script must end.
    pub(crate) fn add(&mut self, bytes: usize) -> mlua::Result<()> {
        self.pending += bytes;
        if self.pending < BATCH {
            return Ok(());
        }
        report(self.lua, core::mem::take(&mut self.pending))
    }
}

/// Counts the work of a function that reads all of its arguments.
///
/// # Errors
/// The script must end.
pub(super) fn count_arguments(lua: &Lua, args: &MultiValue) -> mlua::Result<()> {
    count_reading(lua, args.iter().map(length).sum())
}

/// For a function that reads `bytes` bytes.
///
/// # Errors
/// The script must end.
pub(super) fn count_reading(lua: &Lua, bytes: usize) -> mlua::Result<()> {
    match bytes {
        ..SHORT => Ok(()),
        bytes => report(lua, bytes),
    }
}

fn length(value: &Value) -> usize {
    value.as_string().map_or(0, |text| text.as_bytes().len())
}

fn report(lua: &Lua, bytes: usize) -> mlua::Result<()> {
    // (The libraries also work without a process.)
    let count = lua.named_registry_value::<Option<Function>>(COUNT_FUNCTION)?;
    count.map_or(Ok(()), |count| count.call(bytes))
}
