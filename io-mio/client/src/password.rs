//! Asks the user for a password.

use std::fs::File;
use std::io::{self, IsTerminal};

/// Asks on the terminal if stdin is one, and otherwise reads the first line of stdin. `None` at its end.
pub(crate) fn ask(prompt: &str) -> io::Result<Option<Vec<u8>>> {
    read(prompt, io::stdin().is_terminal())
}

/// As OpenSSL does: asks on the terminal if the process has one, since stdin may have data.
pub(crate) fn ask_terminal_first(prompt: &str) -> io::Result<Option<Vec<u8>>> {
    read(prompt, File::open("/dev/tty").is_ok())
}

fn read(prompt: &str, from_terminal: bool) -> io::Result<Option<Vec<u8>>> {
    if from_terminal {
        return Ok(Some(rpassword::prompt_password(prompt)?.into_bytes()));
    }
    // Byte by byte, because what follows the line is for another reader.
    let (mut line, mut byte) = (Vec::new(), [0]);
    while rustix::io::read(io::stdin(), &mut byte)? == 1 {
        if byte == *b"\n" {
            return Ok(Some(line));
        }
        line.extend(byte);
    }
    Ok(Some(line).filter(|line| !line.is_empty()))
}
