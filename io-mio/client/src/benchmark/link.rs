//! A non-blocking socket in a poll, with or without TLS. A request and its reply take one write and one read: a short
//! read is taken to have emptied the socket. The poll is told of a wish to write only while the socket is full, or for
//! the [rhythm](super::rhythm) of `redis-benchmark`.

use super::error::Error;
use crate::connection::{self, Stream};
use crate::target::{Address, Target};
use mio::event::Event;
use mio::unix::SourceFd;
use mio::{Interest, Registry, Token};
use reprise_tls::words;
use rustix::io::{Errno, ioctl_fionbio};
use rustls::ClientConnection;
use socket2::{SockAddr, Socket, Type};
use std::io::{self, BufRead, ErrorKind, Read, Write};
use std::os::fd::AsRawFd;

/// The size of the buffer that [`Link::read`] is best given.
pub(crate) const READ_BYTES: usize = 64 << 10;

/// The bytes of a connection.
pub(crate) struct Link {
    stream: Stream,
    /// The server's address, so that connecting again needs no lookup.
    peer: SockAddr,
    /// The socket takes no bytes: it is full, or still connecting.
    blocked: bool,
    /// What the poll was told last.
    interest: Option<Interest>,
}

impl Link {
    /// Takes over a connection to this address.
    pub(crate) fn new(stream: Stream, address: &Address) -> io::Result<Link> {
        let peer = match address {
            Address::Tcp(..) => stream.socket.peer_addr()?,
            Address::Unix(path) => SockAddr::unix(path)?,
        };
        ioctl_fionbio(&stream.socket, true)?;
        Ok(Link {
            stream,
            peer,
            blocked: false,
            interest: None,
        })
    }

    /// Replaces the connection by a new one to the same address, whose first event says that it is made or has failed.
    pub(crate) fn reconnect(&mut self, target: &Target, address: &Address) -> io::Result<()> {
        let socket = Socket::new(self.peer.domain(), Type::STREAM, None)?;
        let host = match address {
            Address::Tcp(host, _) => {
                ioctl_fionbio(&socket, true)?;
                socket.set_tcp_nodelay(true)?;
                match socket.connect(&self.peer) {
                    Err(error) if Errno::from_io_error(&error) == Some(Errno::INPROGRESS) => {}
                    other => other?,
                }
                host
            }
            // If the server's backlog is full, a Unix socket that must not block fails instead of waiting.
            Address::Unix(_) => {
                socket.connect(&self.peer)?;
                ioctl_fionbio(&socket, true)?;
                "localhost"
            }
        };
        let session = target.tls.as_ref().map(|tls| tls.begin(host));
        let tls = session.transpose().map_err(io::Error::other)?.map(Box::new);
        self.stream = Stream { socket, tls };
        (self.blocked, self.interest) = (true, None);
        Ok(())
    }

    /// Whether the first event of a new connection says that it is made.
    pub(crate) fn connected(&self, event: &Event) -> io::Result<()> {
        match event.is_error() || event.is_write_closed() {
            true => self.stream.socket.take_error()?.map_or(Ok(()), Err),
            false => Ok(()),
        }
    }

    /// Tells the poll what to wait for, if that has changed.
    pub(crate) fn watch(&mut self, registry: &Registry, token: Token) -> io::Result<()> {
        let interest = match self.blocked {
            true => Interest::READABLE | Interest::WRITABLE,
            false => Interest::READABLE,
        };
        let mut source = SourceFd(&self.stream.socket.as_raw_fd());
        match self.interest.replace(interest) {
            None => registry.register(&mut source, token, interest),
            Some(Interest::WRITABLE) => {
                registry.deregister(&mut source)?;
                registry.register(&mut source, token, interest)
            }
            Some(old) if old != interest => registry.reregister(&mut source, token, interest),
            Some(_) => Ok(()),
        }
    }

    /// Has the poll wait only until the socket is writable. One call would do, here and on the way back in
    /// [`Link::watch`]; the others are those of `redis-benchmark`, and are made for the time that they take.
    pub(crate) fn watch_writable(&mut self, registry: &Registry, token: Token) -> io::Result<()> {
        let mut source = SourceFd(&self.stream.socket.as_raw_fd());
        if let Some(old) = self.interest.replace(Interest::WRITABLE) {
            registry.reregister(&mut source, token, old)?;
            registry.deregister(&mut source)?;
        }
        registry.register(&mut source, token, Interest::WRITABLE)
    }

    /// Returns how many of the bytes were taken; after 0, the next event is the time to try again.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // What TLS still holds goes first. Then it has room, except during a handshake, which ends with an event too.
        self.flush()?;
        if self.blocked {
            return Ok(0);
        }
        let Some(tls) = &mut self.stream.tls else {
            let written = without_blocking(|| (&self.stream.socket).write(bytes))?;
            self.blocked = written.is_none();
            return Ok(written.unwrap_or(0));
        };
        let taken = tls.writer().write(bytes)?;
        self.flush()?;
        Ok(taken)
    }

    /// Writes what TLS holds, as far as the socket takes it.
    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.blocked = false;
        if let Some(tls) = &mut self.stream.tls {
            while tls.wants_write() && !self.blocked {
                let written = without_blocking(|| tls.write_tls(&mut &self.stream.socket))?;
                self.blocked = written.is_none();
            }
        }
        Ok(())
    }

    /// Passes on all that has arrived. If the peer is `closing`, no further event will come, so the end is read too.
    pub(crate) fn read(
        &mut self,
        buffer: &mut [u8],
        closing: bool,
        mut consume: impl FnMut(&[u8]) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let Stream { socket, tls } = &mut self.stream;
        while let Some(len) = without_blocking(|| socket.read(buffer)).map_err(lost)? {
            match tls {
                _ if len == 0 => return Err(connection::Error::Closed.into()),
                Some(tls) => decrypt(tls, &buffer[..len], &mut consume)?,
                None => consume(&buffer[..len])?,
            }
            if len < buffer.len() && !closing {
                break;
            }
        }
        Ok(())
    }
}

/// The error of a connection that was made.
pub(crate) fn lost(error: io::Error) -> Error {
    Error::Connection(error.into())
}

/// The error of a connection that was not made.
pub(crate) fn not_connected(address: &Address, error: &io::Error) -> Error {
    Error::Connect(connection::Error::Connect {
        address: address.clone(),
        reason: words(error),
    })
}

fn decrypt(
    tls: &mut ClientConnection,
    mut bytes: &[u8],
    consume: &mut impl FnMut(&[u8]) -> Result<(), Error>,
) -> Result<(), Error> {
    while !bytes.is_empty() {
        tls.read_tls(&mut bytes).map_err(lost)?;
        let processed = tls.process_new_packets();
        processed.map_err(|error| lost(io::Error::other(error)))?;
        let mut reader = tls.reader();
        loop {
            let len = match reader.fill_buf() {
                Ok([]) => return Err(connection::Error::Closed.into()),
                Ok(plain) => consume(plain).map(|()| plain.len())?,
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Err(error) => return Err(lost(error)),
            };
            reader.consume(len);
        }
    }
    Ok(())
}

/// `None` if the call would block.
fn without_blocking(mut call: impl FnMut() -> io::Result<usize>) -> io::Result<Option<usize>> {
    loop {
        match call() {
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(None),
            other => return other.map(Some),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mio::{Events, Poll};
    use std::time::Duration;

    /// Whether the socket is reported as readable, and as writable.
    fn readiness(poll: &mut Poll) -> (bool, bool) {
        let mut events = Events::with_capacity(2);
        poll.poll(&mut events, Some(Duration::ZERO)).unwrap();
        let any = |is: fn(&Event) -> bool| events.iter().any(is);
        (any(Event::is_readable), any(Event::is_writable))
    }

    #[test]
    fn no_event_is_lost_between_waiting_to_write_and_waiting_to_read() {
        let (socket, peer) = Socket::pair(socket2::Domain::UNIX, Type::STREAM, None).unwrap();
        let stream = Stream { socket, tls: None };
        let mut link = Link::new(stream, &Address::Unix("unused".into())).unwrap();
        let mut poll = Poll::new().unwrap();
        for _ in 0..2 {
            link.watch_writable(poll.registry(), Token(0)).unwrap();
            (&peer).write_all(b"+OK\r\n").unwrap();
            assert_eq!(readiness(&mut poll), (false, true));
            link.watch(poll.registry(), Token(0)).unwrap();
            assert_eq!(readiness(&mut poll), (true, false));
            assert!(link.read(&mut [0; 16], false, |_| Ok(())).is_ok());
        }
    }
}
