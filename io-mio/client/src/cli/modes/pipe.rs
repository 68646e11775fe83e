//! `--pipe`: sends stdin to the server while it reads the replies, so that neither side waits for the other.
//!
//! The input is not parsed, so the number of replies is not known. An ECHO of random bytes follows it, and its reply is
//! the last.

use crate::cli::failure::{Failure, Result};
use crate::cli::output::{print_line, warn};
use crate::connection::{Connection, Error, Stream};
use crate::resp::{self, Decoder, Value};
use crate::target::Target;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use std::io::{self, ErrorKind, Read, Write};
use std::iter;
use std::time::Instant;

const CHUNK_BYTES: usize = 64 << 10;
/// How often the timeout is checked.
const TICK: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 100_000_000,
};

/// Fails if there was an error reply, or none at all for `timeout_s` after the end of the input.
pub(crate) fn run(target: &Target, timeout_s: u64) -> Result {
    let mut wire = Wire::new(Connection::session(target)?.into_stream()).map_err(Error::from)?;
    let mut tally = Tally::default();
    let mut buffer = vec![0; CHUNK_BYTES];
    let mut last_progress = Instant::now();
    while !tally.is_complete {
        let wants_input = tally.last_reply.is_none() && !wire.has_unsent();
        if wire.wait(wants_input).map_err(Error::from)? {
            take_input(&mut buffer, &mut wire, &mut tally)?;
            last_progress = Instant::now();
        }
        // Replies come first: if the server has closed the connection, they may say why.
        let sent = wire.send();
        if take_replies(&mut buffer, &mut wire, &mut tally)? {
            last_progress = Instant::now();
        }
        sent.map_err(Failure::io("Error writing to the server"))?;
        if tally.last_reply.is_some()
            && (1..=last_progress.elapsed().as_secs()).contains(&timeout_s)
        {
            warn(format!("No replies for {timeout_s} seconds: exiting."));
            tally.errors += 1;
            break;
        }
    }
    print_line(format!(
        "errors: {}, replies: {}",
        tally.errors, tally.replies
    ))?;
    if tally.errors == 0 {
        Ok(())
    } else {
        Err(Failure::Reported)
    }
}

fn take_input(buffer: &mut [u8], wire: &mut Wire, tally: &mut Tally) -> Result {
    let length = (io::stdin().read(buffer)).map_err(Failure::io("Error reading from stdin"))?;
    wire.unsent.extend_from_slice(&buffer[..length]);
    if length == 0 {
        let marker: Vec<u8> = iter::repeat_with(|| fastrand::alphanumeric() as u8)
            .take(20)
            .collect();
        // The line end completes an inline command that lacks one.
        wire.unsent.extend(b"\r\n");
        resp::encode(&mut wire.unsent, &[b"ECHO" as &[u8], &marker[..]]);
        tally.last_reply = Some(marker);
        print_line("All data transferred. Waiting for the last reply...")?;
    }
    Ok(())
}

/// Counts what has arrived, and returns whether anything has.
fn take_replies(buffer: &mut [u8], wire: &mut Wire, tally: &mut Tally) -> Result<bool> {
    let mut has_read = false;
    while !tally.is_complete {
        match wire.receive(buffer) {
            Ok(0) => return Err(Error::Closed.into()),
            Ok(length) => tally.add(&buffer[..length])?,
            Err(error) if error.kind() == ErrorKind::WouldBlock => break,
            Err(error) => return Err(Error::from(error).into()),
        }
        has_read = true;
    }
    Ok(has_read)
}

#[derive(Default)]
struct Tally {
    decoder: Decoder,
    replies: u64,
    errors: u64,
    /// What the final ECHO returns; set at the end of the input.
    last_reply: Option<Vec<u8>>,
    is_complete: bool,
}

impl Tally {
    fn add(&mut self, bytes: &[u8]) -> Result {
        self.decoder.feed(bytes);
        while let Some(reply) = self.decoder.next_reply().map_err(Error::from)? {
            match reply {
                Value::Push(_) => continue,
                Value::Bulk(text) if self.last_reply.as_ref() == Some(&text) => {
                    self.is_complete = true;
                    return print_line("Last reply received from server.");
                }
                Value::Error(text) => {
                    warn(text);
                    self.errors += 1;
                }
                _ => {}
            }
            self.replies += 1;
        }
        Ok(())
    }
}

/// A stream that never blocks, and whose two directions do not depend on each other, also with TLS.
struct Wire {
    stream: Stream,
    unsent: Vec<u8>,
}

impl Wire {
    fn new(stream: Stream) -> io::Result<Wire> {
        stream.socket.set_nonblocking(true)?;
        let unsent = Vec::new();
        Ok(Wire { stream, unsent })
    }

    fn has_unsent(&self) -> bool {
        !self.unsent.is_empty() || (self.stream.tls.as_ref()).is_some_and(|tls| tls.wants_write())
    }

    /// Waits until there is something to do, and returns whether stdin can be read.
    fn wait(&self, wants_input: bool) -> io::Result<bool> {
        let stdin = io::stdin();
        let mut events = PollFlags::IN;
        events.set(PollFlags::OUT, self.has_unsent());
        let mut sources = [
            PollFd::new(&self.stream.socket, events),
            PollFd::new(&stdin, PollFlags::IN),
        ];
        match poll(&mut sources[..1 + usize::from(wants_input)], Some(&TICK)) {
            Ok(_) | Err(Errno::INTR) => Ok(!sources[1].revents().is_empty()),
            Err(error) => Err(error.into()),
        }
    }

    /// Sends as much as the socket takes.
    fn send(&mut self) -> io::Result<()> {
        while self.has_unsent() {
            let Stream { socket, tls } = &mut self.stream;
            let taken = match tls {
                Some(tls) if tls.wants_write() => tls.write_tls(socket).map(|_| 0),
                Some(tls) => tls.writer().write(&self.unsent),
                None => socket.write(&self.unsent),
            };
            match taken {
                Ok(length) => drop(self.unsent.drain(..length)),
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn receive(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Stream { socket, tls } = &mut self.stream;
        let Some(tls) = tls else {
            return socket.read(buffer);
        };
        while tls.wants_read() && tls.read_tls(socket)? > 0 {
            tls.process_new_packets().map_err(io::Error::other)?;
        }
        tls.reader().read(buffer)
    }
}
