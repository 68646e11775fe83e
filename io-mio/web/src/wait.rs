//! Sleeps until a socket is ready, a deadline has passed, or the server is dropped.

use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::time::Instant;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;

pub(crate) struct Waiter {
    /// Becomes readable, for good, when the server is dropped.
    stopped: UnixStream,
}

impl Waiter {
    pub(crate) fn new(stopped: UnixStream) -> Self {
        Self { stopped }
    }

    /// Returns what the first of `sockets` is ready for, which may be nothing. Fails once the server is dropped.
    pub(crate) fn wait(
        &self,
        sockets: &[(BorrowedFd<'_>, PollFlags)],
        deadline: Option<Instant>,
    ) -> io::Result<PollFlags> {
        let mut polled = vec![PollFd::new(&self.stopped, PollFlags::IN)];
        polled.extend(
            sockets
                .iter()
                .map(|(socket, flags)| PollFd::new(socket, *flags)),
        );
        let timeout = deadline
            .map(|deadline| Timespec::try_from(deadline.saturating_duration_since(Instant::now())))
            .transpose()
            .map_err(io::Error::other)?;
        match poll(&mut polled, timeout.as_ref()) {
            Ok(_) | Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
        let mut ready = polled.iter().map(PollFd::revents);
        if ready.next().is_some_and(|stop| !stop.is_empty()) {
            return Err(ErrorKind::ConnectionAborted.into());
        }
        Ok(ready.next().unwrap_or(PollFlags::empty()))
    }
}

/// A non-blocking stream that reads and writes as a blocking one does, until one deadline for all calls together.
pub(crate) struct TimedStream<'a> {
    pub(crate) stream: &'a TcpStream,
    pub(crate) waiter: &'a Waiter,
    pub(crate) deadline: Instant,
}

impl TimedStream<'_> {
    fn when_ready(
        &self,
        flags: PollFlags,
        mut transfer: impl FnMut(&TcpStream) -> io::Result<usize>,
    ) -> io::Result<usize> {
        while Instant::now() < self.deadline {
            self.waiter
                .wait(&[(self.stream.as_fd(), flags)], Some(self.deadline))?;
            match transfer(self.stream) {
                Err(error) if is_transient(&error) => {}
                result => return result,
            }
        }
        Err(ErrorKind::TimedOut.into())
    }
}

impl Read for TimedStream<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.when_ready(PollFlags::IN, |mut stream| stream.read(buffer))
    }
}

impl Write for TimedStream<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.when_ready(PollFlags::OUT, |mut stream| stream.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Whether the same call may succeed when the socket is ready.
pub(crate) fn is_transient(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
}
