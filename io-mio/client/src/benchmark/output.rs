//! Standard output and standard error, which may be closed: `println!` would panic then.

use super::error::Error;
use std::fmt::Display;
use std::io::{self, Write};

/// Writes to standard output at once.
pub(crate) fn print(text: impl AsRef<[u8]>) -> Result<(), Error> {
    let mut out = io::stdout().lock();
    let written = out.write_all(text.as_ref()).and_then(|()| out.flush());
    written.map_err(Error::Output)
}

/// Writes a line to standard error.
pub(crate) fn print_error(text: impl Display) {
    let _ = writeln!(io::stderr(), "{text}");
}

/// Tells of something that does not end the run.
pub(crate) fn warn(text: impl Display) {
    print_error(format_args!("WARNING: {text}"));
}
