//! The environment of scripts: see `sandbox.lua`.

use mlua::{Function, Lua, Table, Value};

use super::calls::Runner;
use super::vm::Kind;

/// The entry points of a prepared Lua state.
pub(super) struct Sandbox {
    /// Calls scripts and functions.
    pub runner: Runner,
    load: Option<Function>,
}

impl Sandbox {
    /// Prepares a new Lua state. `host` contains the functions that the sandbox uses, `libraries` those for scripts,
    /// and `functions` the compiled scripts by number.
    ///
    /// # Errors
    /// Out of memory.
    pub(crate) fn new(
        lua: &Lua,
        kind: Kind,
        host: Table,
        libraries: Table,
        functions: &Table,
    ) -> mlua::Result<Sandbox> {
        let chunk = lua.load(include_str!("sandbox.lua")).set_name("=[sandbox]");
        let arguments = (host, lua.globals(), libraries, kind == Kind::Eval);
        let (handler, load, keys): (Function, _, Option<Table>) = chunk.call(arguments)?;
        let runner = Runner::new(lua, functions, &handler, keys.as_ref())?;
        Ok(Sandbox { runner, load })
    }

    /// Runs a library's code: whether it succeeded, and its result or error.
    ///
    /// # Errors
    /// Out of memory.
    pub(crate) fn load(&self, body: &Function) -> mlua::Result<(bool, Value)> {
        match &self.load {
            Some(load) => load.call(body),
            None => Ok((true, Value::Nil)),
        }
    }
}

/// The sandbox's source name in error positions.
pub(super) const SOURCE: &str = "=[sandbox]";
