//! Receives the snapshot with which a server answers SYNC or PSYNC.
//!
//! ```text
//! [+FULLRESYNC id offset\r\n]  $length\r\n bytes         a snapshot from a file
//! [+FULLRESYNC id offset\r\n]  $EOF:mark\r\n bytes mark  one that is sent while it is made; the mark has 40 bytes
//! +CONTINUE id\r\n                                       none, because the replica has the data
//! ```
//!
//! While the server prepares, it sends empty lines.

use crate::cli::failure::{Failure, Result};
use crate::cli::interrupt::{CHECK_PERIOD, Interrupt};
use crate::cli::output::warn;
use crate::cli::quoting::printable;
use crate::cli::words;
use crate::connection::{Connection, Error};
use std::io::{ErrorKind, Read};
use std::time::{Duration, Instant};

const MARK_BYTES: usize = 40;
const MAX_LINE_BYTES: usize = 4_096;
const READ_BYTES: usize = 64 << 10;

/// The default of `repl-timeout`. A server that works sends something each second.
const SILENCE: Duration = Duration::from_secs(60);

/// How the end of a snapshot is known.
pub(crate) enum Extent {
    /// The snapshot has this many bytes.
    Length(u64),
    /// These bytes follow the snapshot.
    Mark(Vec<u8>),
}

/// Sends `REPLCONF name value`, and returns whether the server has accepted it.
pub(crate) fn configure(connection: &mut Connection, name: &str, value: &str) -> Result<bool> {
    warn(format!("sending REPLCONF {name} {value}"));
    match connection.query(&["REPLCONF", name, value]) {
        Ok(_) => Ok(true),
        Err(Error::Server(reply)) => {
            warn(format!("REPLCONF {name} error: {reply}"));
            Ok(false)
        }
        Err(error) => Err(error.into()),
    }
}

/// The receiving end of a transfer.
pub(crate) struct Transfer<'a> {
    connection: &'a mut Connection,
    interrupt: &'a Interrupt,
}

impl<'a> Transfer<'a> {
    /// Sends the command that asks for a snapshot.
    pub(crate) fn request(
        connection: &'a mut Connection,
        command: &[impl AsRef<[u8]>],
        interrupt: &'a Interrupt,
    ) -> Result<Transfer<'a>> {
        connection.send(command);
        connection.flush()?;
        (connection.socket().set_read_timeout(Some(CHECK_PERIOD))).map_err(Error::from)?;
        Ok(Transfer {
            connection,
            interrupt,
        })
    }

    /// Waits for the snapshot to begin; `None` if none is needed.
    pub(crate) fn begin(&mut self) -> Result<Option<Extent>> {
        let mut line = self.line()?;
        if line.starts_with(b"+") {
            warn(format!("PSYNC replied {}", printable(&line)));
            if line.starts_with(b"+CONTINUE") {
                return Ok(None);
            }
            line = self.line()?;
        }
        let mark = (line.strip_prefix(b"$EOF:")).filter(|mark| mark.len() == MARK_BYTES);
        match (mark, line.strip_prefix(b"$").and_then(words::number)) {
            (Some(mark), _) => Ok(Some(Extent::Mark(mark.to_vec()))),
            (_, Some(length)) => Ok(Some(Extent::Length(length))),
            _ => Err(format!("SYNC with master failed: {}", printable(&line)).into()),
        }
    }

    /// Passes the bytes of the snapshot to `write`, and returns their number.
    pub(crate) fn copy(
        &mut self,
        extent: &Extent,
        mut write: impl FnMut(&[u8]) -> Result,
    ) -> Result<u64> {
        let (mut buffer, mut copied) = (vec![0; READ_BYTES], 0);
        // The number of bytes at the start of the buffer that are held back, because they may be the mark.
        let mut held = 0;
        loop {
            let (room, to_hold) = match extent {
                Extent::Length(length) if copied == *length => return Ok(copied),
                Extent::Length(length) => ((length - copied).min(READ_BYTES as u64) as usize, 0),
                Extent::Mark(mark) if buffer[..held] == *mark => return Ok(copied),
                Extent::Mark(_) => (READ_BYTES, MARK_BYTES),
            };
            let filled = held + self.read(&mut buffer[held..room])?;
            held = filled.min(to_hold);
            write(&buffer[..filled - held])?;
            copied += (filled - held) as u64;
            buffer.copy_within(filled - held..filled, 0);
        }
    }

    /// The next line that is not empty.
    pub(crate) fn line(&mut self) -> Result<Vec<u8>> {
        let (mut line, mut byte) = (Vec::new(), [0]);
        while line.len() < MAX_LINE_BYTES {
            self.read(&mut byte)?;
            match byte {
                [b'\n'] if !line.is_empty() => break,
                [b'\r' | b'\n'] => {}
                _ => line.extend(byte),
            }
        }
        Ok(line)
    }

    /// Reads at least one byte.
    fn read(&mut self, buffer: &mut [u8]) -> Result<usize> {
        let since = Instant::now();
        loop {
            self.interrupt.check()?;
            let error = match self.connection.read(buffer) {
                Ok(0) => Error::Closed,
                Ok(length) => return Ok(length),
                Err(error)
                    if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
                        && since.elapsed() < SILENCE =>
                {
                    continue;
                }
                Err(error) => error.into(),
            };
            return Err(Failure::Message(format!(
                "Error reading the RDB payload: {error}"
            )));
        }
    }
}
