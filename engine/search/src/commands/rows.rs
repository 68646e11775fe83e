//! The commands: name, arity, flags, ACL categories, keys, tips and handler; then their documentation.

use reprise_keyspace::module::ModuleCommand;
use reprise_keyspace::module_commands;

pub const COMMANDS: &[ModuleCommand] = module_commands! {};
