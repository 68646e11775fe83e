//! Lua 5.1 scripts, each running in a coroutine.
//!
//! An interpreter ([`Vm`]) works like a process. The driver gives it a job, and it returns an [`Event`]: the script
//! wants to execute a command, or has used up a slice of instructions, or is done. So commands never run inside the
//! interpreter, nor the interpreter inside a command: the driver executes the command like any other, stores the
//! reply, and resumes the interpreter. Time limits count instructions, so that runs are reproducible.
//!
//! What takes most of the time of a short script uses Lua's C API directly: calls of scripts, and of commands by scripts
//! (`calls.rs`, `convert.rs`), and the busiest libraries (`native.rs`, `search.rs`). Everything else uses `mlua`.
//!
//! This module knows no commands and no data: the driver decides what a script may do (`engine/src/features/scripting/`).
#![no_std]

extern crate alloc;

// Only linked.
use reprise_lua as _;

mod api;
mod bit;
mod calls;
mod cjson;
mod cmsgpack;
mod convert;
mod debug;
mod flags;
mod format;
mod lua_struct;
mod native;
mod order;
mod pattern;
mod raise;
mod random;
mod sandbox;
mod search;
mod shim;
mod stack;
mod vm;
mod words;
mod work;

pub use debug::Debugger;
pub use flags::{Shebang, flag, flag_names, shebang};
pub use vm::{Declared, Event, Finished, Io, Job, KILLED, Kind, Outcome, TIMEOUT, Vm};
pub use words::Words;

use sha1::{Digest, Sha1};

/// How many instructions run before the driver gets control.
pub(crate) const SLICE: u32 = 100_000;

/// Memory limit of one interpreter in bytes: a script that needs more fails. Lua enforces it, less a reserve of some
/// megabytes (`LUAI_MAXMEMORY` in `engine/lua/`).
pub(crate) const MEMORY_LIMIT: usize = 1 << 30;

/// The SHA-1 of a script, in hexadecimal digits.
pub type Sha = [u8; 40];

/// Computes the SHA-1 of a script.
pub fn sha1hex(body: &[u8]) -> Sha {
    let digest = Sha1::digest(body);
    let mut hex = [0; 40];
    for (pair, byte) in hex.as_chunks_mut::<2>().0.iter_mut().zip(digest) {
        pair[0] = b"0123456789abcdef"[usize::from(byte >> 4)];
        pair[1] = b"0123456789abcdef"[usize::from(byte & 15)];
    }
    hex
}

/// Normalises a SHA-1 sent by a client; `None` if its length is wrong.
pub fn sha_of(name: &[u8]) -> Option<Sha> {
    let mut sha: Sha = name.try_into().ok()?;
    sha.make_ascii_lowercase();
    Some(sha)
}

/// The text of a C string: up to the first zero byte.
pub(crate) fn c_text(text: &[u8]) -> &[u8] {
    &text[..memchr::memchr(0, text).unwrap_or(text.len())]
}
