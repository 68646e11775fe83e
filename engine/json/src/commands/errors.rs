//! Errors, in Redis's words. Many have no code there.

use alloc::format;

use reprise_keyspace::data::error::CommandError;

pub(super) const WRONG_KEY_TYPE: CommandError =
    CommandError::fixed("Existing key has wrong Redis type");
pub(super) const NO_KEY: CommandError =
    CommandError::fixed("ERR could not perform this operation on a key that doesn't exist");
pub(super) const NOT_AT_ROOT: CommandError =
    CommandError::fixed("ERR new objects must be created at the root");
pub(super) const NO_PATH: CommandError = CommandError::fixed("ERR Path does not exist");
pub(super) const NO_ARRAY: CommandError =
    CommandError::fixed("ERR Path does not exist or not an array");
pub(super) const NO_OBJECT: CommandError =
    CommandError::fixed("ERR Path does not exist or not an object");
pub(super) const NOT_UTF8: CommandError = CommandError::fixed("Couldn't parse as UTF-8 string");
pub(super) const PROJECTION: CommandError = CommandError::fixed(
    "ERR computed/projection expressions are only supported by JSON.GET/JSON.MGET/JSON.RESP",
);
pub(super) const TOO_DEEP: CommandError = CommandError::fixed("ERR recursion limit exceeded");
pub(super) const REPLY_FORMAT: CommandError = CommandError::fixed("ERR wrong reply format");
pub(super) const FORMAT_IN_RESP2: CommandError =
    CommandError::fixed("ERR FORMAT argument is not supported on RESP2");

pub(super) fn expected(kind: &str) -> CommandError {
    CommandError::text(format!(
        "WRONGTYPE wrong type of path value - expected {kind}"
    ))
}

pub(super) fn integer(word: &[u8]) -> Result<i64, CommandError> {
    reprise_value::number::parse_i64(word).ok_or(CommandError::fixed("Couldn't parse as integer"))
}
