//! Writes to stdout and stderr. Unlike `println!`, it does not panic when they are closed.

use super::failure::{Failure, Result};
use std::env;
use std::io::{self, ErrorKind, IsTerminal, Write};

/// Returns to the first column and erases the line.
pub(crate) const ERASE_LINE: &str = "\x1b[2K\r";

/// Writes to stdout, at once.
pub(crate) fn print(bytes: impl AsRef<[u8]>) -> Result {
    let mut stdout = io::stdout().lock();
    let written = (stdout.write_all(bytes.as_ref())).and_then(|()| stdout.flush());
    written.map_err(|error| match error.kind() {
        ErrorKind::BrokenPipe => Failure::OutputClosed,
        _ => Failure::io("Error writing to stdout")(error),
    })
}

/// Writes a line to stdout, at once.
pub(crate) fn print_line(bytes: impl AsRef<[u8]>) -> Result {
    print([bytes.as_ref(), b"\n"].concat())
}

/// Writes a line to stderr.
pub(crate) fn warn(bytes: impl AsRef<[u8]>) {
    // There is no other place to report that this has failed.
    let _ = io::stderr().write_all(&[bytes.as_ref(), b"\n"].concat());
}

/// Whether a person reads stdout. As with redis-cli, `FAKETTY` says so of a pipe.
pub(crate) fn is_terminal() -> bool {
    io::stdout().is_terminal() || env::var_os("FAKETTY").is_some()
}

/// Whether the terminal is of a kind that redis-cli uses colours on.
pub(crate) fn has_colors() -> bool {
    env::var("TERM").is_ok_and(|name| name.contains("xterm"))
}

/// The columns of the terminal, if stdout is one.
pub(crate) fn width() -> Option<u16> {
    let size = rustix::termios::tcgetwinsize(io::stdout()).ok()?;
    Some(size.ws_col).filter(|&columns| columns > 0)
}
