//! The variables of redis-cli, which valkey-cli has under names of its own.

use std::env;
use std::ffi::OsString;
use std::path::Path;

/// The value of `REDISCLI_name` or `VALKEYCLI_name`. If both are set, the name of the program decides.
pub(crate) fn get(name: &str) -> Option<OsString> {
    let program = env::args_os().next().unwrap_or_default();
    let program = Path::new(&program).file_name().unwrap_or_default();
    let prefixes = match program.as_encoded_bytes().starts_with(b"valkey") {
        true => ["VALKEYCLI", "REDISCLI"],
        false => ["REDISCLI", "VALKEYCLI"],
    };
    (prefixes.iter()).find_map(|prefix| env::var_os(format!("{prefix}_{name}")))
}
