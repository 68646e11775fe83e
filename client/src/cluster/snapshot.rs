//! Gets a snapshot from a server, as a replica would.
//!
//! ```text
//! \n \n …                          while the server prepares it
//! $LENGTH\r\n BYTES                or
//! $EOF:MARK\r\n BYTES MARK         with a mark of 40 bytes
//! ```

use crate::connection::{Connection, Error};
use std::io::{self, BufRead, Read, Write};
use std::time::Duration;

const MARK_BYTES: usize = 40;
const MAX_LINE_BYTES: u64 = 4_096;

/// The default of `repl-timeout`. A server that works sends something each second.
const SILENCE: Duration = Duration::from_secs(60);

/// How the end of a snapshot is known.
pub enum Length {
    Bytes(u64),
    /// These bytes follow it.
    UpTo([u8; MARK_BYTES]),
}

/// Asks for a snapshot. It does not offer the form with a mark, which servers delay for further replicas.
pub fn request(connection: &mut Connection) -> Result<(), Error> {
    match connection.query(&["REPLCONF", "rdb-only", "1"]) {
        // Without it, the server only buffers commands that nobody will read.
        Ok(_) | Err(Error::Server(_)) => {}
        Err(error) => return Err(error),
    }
    connection.socket().set_read_timeout(Some(SILENCE))?;
    connection.send(&["SYNC"]);
    connection.flush()
}

/// Waits until the snapshot begins.
pub fn read_length(input: &mut impl BufRead) -> io::Result<Length> {
    let mut line = b"\n".to_vec();
    while line == b"\n" {
        line.clear();
        if (input.take(MAX_LINE_BYTES)).read_until(b'\n', &mut line)? == 0 {
            return Err(cut_short());
        }
    }
    let line = line.trim_ascii_end();
    let text = String::from_utf8_lossy(line);
    let length = match line.strip_prefix(b"$EOF:") {
        Some(mark) => mark.try_into().ok().map(Length::UpTo),
        None => (text.strip_prefix('$')).and_then(|bytes| bytes.parse().ok().map(Length::Bytes)),
    };
    length.ok_or_else(|| io::Error::other(format!("SYNC with master failed: {text}")))
}

/// Copies the snapshot, and nothing that follows it.
pub fn copy(input: &mut impl BufRead, length: &Length, output: &mut impl Write) -> io::Result<()> {
    match *length {
        Length::Bytes(bytes) if io::copy(&mut input.take(bytes), output)? == bytes => Ok(()),
        Length::Bytes(_) => Err(cut_short()),
        Length::UpTo(mark) => copy_up_to(input, &mark, output),
    }
}

fn copy_up_to(input: &mut impl BufRead, mark: &[u8], output: &mut impl Write) -> io::Result<()> {
    let mut held = Vec::new();
    loop {
        let piece = input.fill_buf()?;
        let len = piece.len();
        if len == 0 {
            return Err(cut_short());
        }
        held.extend_from_slice(piece);
        input.consume(len);
        if let Some(end) = memchr::memmem::find(&held, mark) {
            return output.write_all(&held[..end]);
        }
        // The last bytes may be the beginning of the mark.
        let certain = held.len().saturating_sub(mark.len());
        output.write_all(&held[..certain])?;
        held.drain(..certain);
    }
}

fn cut_short() -> io::Error {
    io::Error::other("The server closed the connection before the end of the snapshot")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn receive(sent: &str, piece: usize) -> io::Result<Vec<u8>> {
        let mut input = io::BufReader::with_capacity(piece, sent.as_bytes());
        let (length, mut output) = (read_length(&mut input)?, Vec::new());
        copy(&mut input, &length, &mut output).map(|()| output)
    }

    #[test]
    fn both_forms_end_where_they_say() {
        let (mark, data) = ("m".repeat(MARK_BYTES), "REDIS mmm\n".repeat(10));
        for sent in [
            format!("\n\n$100\r\n{data}PING"),
            format!("\n$EOF:{mark}\r\n{data}{mark}PING"),
        ] {
            for piece in 1..sent.len() {
                assert_eq!(receive(&sent, piece).unwrap(), data.as_bytes());
            }
            assert!(receive(&sent[..sent.len() - 5], 7).is_err());
        }
    }

    #[test]
    fn a_refusal_is_passed_on() {
        let error = receive("-NOPERM no\r\n", 64).unwrap_err();
        assert_eq!(error.to_string(), "SYNC with master failed: -NOPERM no");
    }
}
