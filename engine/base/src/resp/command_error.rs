//! Error replies of commands, with Redis's texts.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use crate::resp;
use crate::value::hll;

/// What a command's function returns; the executor turns an error into its reply.
pub type Outcome = Result<(), CommandError>;

/// An error reply, which begins with its code. Bytes, since it may quote arguments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommandError(pub Cow<'static, [u8]>);

impl CommandError {
    /// The key holds another type of value.
    pub const WRONG_TYPE: CommandError =
        CommandError::fixed("WRONGTYPE Operation against a key holding the wrong kind of value");
    /// Unknown or contradictory options.
    pub const SYNTAX: CommandError = CommandError::fixed("ERR syntax error");
    /// An argument is not a 64-bit integer.
    pub const NOT_INTEGER: CommandError =
        CommandError::fixed("ERR value is not an integer or out of range");
    /// An argument is not a number.
    pub const NOT_FLOAT: CommandError = CommandError::fixed("ERR value is not a valid float");
    /// The key does not exist.
    pub const NO_SUCH_KEY: CommandError = CommandError::fixed("ERR no such key");
    /// A database number beyond `databases`.
    pub const DB_INDEX: CommandError = CommandError::fixed("ERR DB index is out of range");
    /// A value would be longer than `proto-max-bulk-len`.
    pub const TOO_LONG: CommandError =
        CommandError::fixed("ERR string exceeds maximum allowed size (proto-max-bulk-len)");

    /// An error with a constant text, which begins with its code.
    pub const fn fixed(text: &'static str) -> CommandError {
        CommandError(Cow::Borrowed(text.as_bytes()))
    }

    /// An error with a computed text, which begins with its code.
    pub fn text(text: impl Into<Vec<u8>>) -> CommandError {
        CommandError(Cow::Owned(text.into()))
    }

    /// The reply to a command with a wrong number of arguments.
    pub fn wrong_arity(command: impl AsRef<[u8]>) -> CommandError {
        let before = b"ERR wrong number of arguments for '";
        CommandError::showing(&[before, command.as_ref(), b"' command"])
    }

    /// The reply to an unknown subcommand, or one with a wrong number of arguments; `command` is in upper case.
    pub fn subcommand(command: &str, subcommand: &[u8]) -> CommandError {
        CommandError::showing(&[
            b"ERR unknown subcommand or wrong number of arguments for '",
            resp::shown(subcommand),
            b"'. Try ",
            command.as_bytes(),
            b" HELP.",
        ])
    }

    /// An error that quotes arguments as Redis does, each up to its first NUL byte (see [`resp::error_text`]). The
    /// pieces are concatenated; the first begins with the code.
    pub fn showing(pieces: &[&[u8]]) -> CommandError {
        CommandError::text(resp::error_text(pieces))
    }
}

impl From<hll::Corrupt> for CommandError {
    fn from(_: hll::Corrupt) -> CommandError {
        CommandError::fixed("INVALIDOBJ Corrupted HLL object detected")
    }
}
