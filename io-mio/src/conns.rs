//! Connections: their ids, their sockets, and each thread's table of them.

use crate::tls::TlsStream;
use mio::event::Source;
use mio::net::{TcpStream, UnixStream};
use mio::{Interest, Registry, Token};
use reprise_engine::{Address, ConnId, Input};
use std::collections::{HashMap, VecDeque};
use std::io::{self, ErrorKind, IoSlice, Read, Write};

/// TCP's urgent data, for which Linux has an event of its own.
#[cfg(any(target_os = "linux", target_os = "android"))]
const URGENT: Interest = Interest::PRIORITY;
/// Other systems have no such event.
#[cfg(not(any(target_os = "linux", target_os = "android")))]
const URGENT: Interest = Interest::READABLE;

/// A connection's socket.
pub(crate) enum Stream {
    /// TCP.
    Tcp(TcpStream),
    /// TCP that speaks TLS.
    Tls(Box<TlsStream>),
    /// A Unix socket.
    Unix(UnixStream),
}

impl Stream {
    fn source(&mut self) -> &mut dyn Source {
        match self {
            Stream::Tcp(stream) => stream,
            Stream::Tls(stream) => stream.socket_mut(),
            Stream::Unix(stream) => stream,
        }
    }

    /// The interest to register at first. A TCP socket reports that it is writable only after it was not, so asking
    /// from the start costs nothing and saves a system call later. A Unix socket reports it whenever the peer has read
    /// something, so it is asked only after a short write.
    fn first_interest(&self) -> Interest {
        match self {
            Stream::Tcp(_) | Stream::Tls(_) => Interest::READABLE | Interest::WRITABLE | URGENT,
            Stream::Unix(_) => Interest::READABLE,
        }
    }

    /// Reads available data. `scratch` is a buffer for encrypted data.
    pub(crate) fn read(&mut self, buffer: &mut [u8], scratch: &mut [u8]) -> io::Result<usize> {
        match self {
            Stream::Tcp(stream) => stream.read(buffer),
            Stream::Tls(stream) => stream.read(buffer, scratch),
            Stream::Unix(stream) => read_all(stream, buffer),
        }
    }

    /// Whether there may be more to read although the last read was short.
    pub(crate) fn has_more(&self) -> bool {
        match self {
            Stream::Tls(stream) => stream.has_more(),
            _ => false,
        }
    }

    /// Writes as much of `slices`, `offered` bytes in all, as possible. Returns the number of bytes taken, and whether
    /// the socket is full.
    pub(crate) fn write(
        &mut self,
        slices: &[IoSlice<'_>],
        offered: usize,
    ) -> io::Result<(usize, bool)> {
        let taken = match (self, slices) {
            (Stream::Tcp(stream), [one]) => stream.write(one)?,
            // (`writev` would go through the kernel's layer for files first.)
            (Stream::Tcp(stream), _) => socket2::SockRef::from(&*stream).send_vectored(slices)?,
            (Stream::Tls(stream), _) => return stream.write(slices),
            (Stream::Unix(stream), [one]) => stream.write(one)?,
            (Stream::Unix(stream), _) => stream.write_vectored(slices)?,
        };
        Ok((taken, taken < offered))
    }

    /// Sends what earlier writes left in the TLS session's buffer. True if the buffer is empty.
    pub(crate) fn flush(&mut self) -> io::Result<bool> {
        match self {
            Stream::Tls(stream) => stream.flush(),
            _ => Ok(true),
        }
    }

    /// The local and the peer's address, once it is connected.
    pub(crate) fn addresses(&self) -> io::Result<(Address, Address)> {
        let socket = match self {
            Stream::Tcp(stream) => stream,
            Stream::Tls(stream) => stream.socket(),
            Stream::Unix(_) => {
                return Ok((Address::Unix(String::new()), Address::Unix(String::new())));
            }
        };
        Ok((
            Address::Ip(socket.local_addr()?),
            Address::Ip(socket.peer_addr()?),
        ))
    }

    /// Lets the kernel delay small writes to send them together (Nagle's algorithm).
    pub(crate) fn delay(&self) {
        // Errors are ignored: the connection works without it.
        let _ = match self {
            Stream::Tcp(stream) => stream.set_nodelay(false),
            Stream::Tls(stream) => stream.socket().set_nodelay(false),
            Stream::Unix(_) => Ok(()),
        };
    }

    /// The socket's pending error.
    pub(crate) fn error(&self) -> Option<io::Error> {
        match self {
            Stream::Tcp(stream) => stream.take_error(),
            Stream::Tls(stream) => stream.socket().take_error(),
            Stream::Unix(stream) => stream.take_error(),
        }
        .unwrap_or_else(Some)
    }
}

/// Reads from a Unix socket until the buffer is full or the socket is empty. A single read stops after a message with
/// control data (such as file descriptors), even if there is more. An end or error after some bytes is reported by
/// another event.
fn read_all(stream: &mut UnixStream, buffer: &mut [u8]) -> io::Result<usize> {
    let mut filled = stream.read(buffer)?;
    while filled > 0 && filled < buffer.len() {
        match stream.read(&mut buffer[filled..]) {
            Ok(n) if n > 0 => filled += n,
            _ => break,
        }
    }
    Ok(filled)
}

/// A connection.
pub(crate) struct Conn {
    /// The connection's id.
    pub id: ConnId,
    /// The connection's socket.
    pub stream: Stream,
    /// Outgoing, and not connected yet.
    pub connecting: bool,
    /// During a TLS handshake: the input for the engine when the handshake is complete. Until then the engine does not
    /// know an accepted connection, and considers an outgoing one as not connected.
    pub announce: Option<Box<Input>>,
    /// The connection is in the list of sockets to read.
    pub queued: bool,
    /// A short read does not mean that the socket is empty: the peer has closed its side, the socket failed, or there
    /// is urgent data, at which a read stops. Read until the socket reports WouldBlock or the end.
    pub read_until_end: bool,
    /// Everything was read, up to the end.
    pub ended: bool,
    /// The socket is full: wait until it is writable.
    pub blocked: bool,
    /// Output that was taken from the engine and not yet by the socket.
    pub rest: VecDeque<u8>,
    /// A client's connection and not a link between servers: any thread may serve it.
    pub client: bool,
}

impl Conn {
    /// An open connection, or one that is still connecting.
    pub(crate) fn new(id: ConnId, stream: Stream, connecting: bool) -> Box<Conn> {
        Box::new(Conn {
            id,
            stream,
            connecting,
            announce: None,
            queued: false,
            read_until_end: false,
            ended: false,
            blocked: false,
            rest: VecDeque::new(),
            client: false,
        })
    }

    /// Sends the output in `rest`; true if nothing is left.
    #[inline]
    pub(crate) fn flush(&mut self) -> io::Result<bool> {
        Ok((self.rest.is_empty() || self.flush_rest()?) && self.stream.flush()?)
    }

    #[cold]
    fn flush_rest(&mut self) -> io::Result<bool> {
        while !self.rest.is_empty() {
            if !self.stream.flush()? {
                return Ok(false);
            }
            let (first, second) = self.rest.as_slices();
            let slices = [IoSlice::new(first), IoSlice::new(second)];
            let slices = &slices[..1 + usize::from(!second.is_empty())];
            match self.stream.write(slices, self.rest.len()) {
                Ok((taken, blocked)) => {
                    self.rest.drain(..taken);
                    if blocked {
                        return Ok(false);
                    }
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(error),
            }
        }
        self.rest = VecDeque::new();
        Ok(true)
    }

    /// Registers the socket, with the connection's id as its token.
    pub(crate) fn register(&mut self, registry: &Registry) -> io::Result<()> {
        let interest = self.stream.first_interest();
        registry.register(self.stream.source(), token(self.id), interest)
    }

    /// Removes the socket from the poll.
    pub(crate) fn deregister(&mut self, registry: &Registry) -> io::Result<()> {
        registry.deregister(self.stream.source())
    }

    /// Starts or stops waiting for a Unix socket to be writable. TCP sockets always report it.
    pub(crate) fn watch_writable(&mut self, registry: &Registry, on: bool) -> io::Result<()> {
        if !matches!(self.stream, Stream::Unix(_)) {
            return Ok(());
        }
        let interest = if on {
            Interest::READABLE | Interest::WRITABLE
        } else {
            Interest::READABLE
        };
        registry.reregister(self.stream.source(), token(self.id), interest)
    }
}

/// A connection's id is its token.
fn token(id: ConnId) -> Token {
    const { assert!(usize::BITS == u64::BITS) };
    Token(id.to_bits() as usize)
}

/// Ids of accepted connections: a small index, which is reused, and a serial number that changes with each use. An id
/// remains taken until the engine has forgotten the connection.
#[derive(Default)]
pub(crate) struct ConnectionIds {
    /// For each index: the serial number of its current or next connection.
    serials: Vec<u32>,
    free: Vec<u32>,
}

impl ConnectionIds {
    /// An id for a new connection.
    pub(crate) fn take(&mut self) -> ConnId {
        let index = self.free.pop().unwrap_or_else(|| {
            self.serials.push(0);
            self.serials.len() as u32 - 1
        });
        ConnId::accepted(index, self.serials[index as usize])
    }

    /// Number of ids in use.
    pub(crate) fn taken(&self) -> usize {
        self.serials.len() - self.free.len()
    }

    /// The engine has forgotten a connection. (Ids of outgoing connections come from the engine.)
    pub(crate) fn release(&mut self, id: ConnId) {
        if id.is_outgoing() {
            return;
        }
        let Some(serial) = self.serials.get_mut(id.index()) else {
            return;
        };
        if ConnId::accepted(id.index() as u32, *serial) == id {
            // Ids have 31 bits for the serial number.
            *serial = serial.wrapping_add(1) & (u32::MAX >> 1);
            self.free.push(id.index() as u32);
        }
    }
}

/// The connections of one thread.
#[derive(Default)]
pub(crate) struct Conns {
    /// Accepted connections, by index.
    accepted: Vec<Option<Box<Conn>>>,
    /// Outgoing connections, and accepted ones whose index was given to another.
    others: HashMap<ConnId, Box<Conn>>,
}

impl Conns {
    /// Adds a connection.
    pub(crate) fn add(&mut self, conn: Box<Conn>) {
        if conn.id.is_outgoing() {
            self.others.insert(conn.id, conn);
            return;
        }
        let index = conn.id.index();
        if self.accepted.len() <= index {
            self.accepted.resize_with(index + 1, || None);
        }
        self.accepted[index] = Some(conn);
    }

    /// The connection with this id.
    #[inline]
    pub(crate) fn get_mut(&mut self, id: ConnId) -> Option<&mut Conn> {
        match self.accepted.get_mut(id.index()) {
            Some(Some(conn)) if conn.id == id => Some(conn),
            _ if self.others.is_empty() => None,
            _ => self.others.get_mut(&id).map(Box::as_mut),
        }
    }

    /// Removes a connection. Dropping it closes the socket, which also removes it from the poll.
    pub(crate) fn remove(&mut self, id: ConnId) -> Option<Box<Conn>> {
        let place = self.accepted.get_mut(id.index());
        place
            .and_then(|place| place.take_if(|conn| conn.id == id))
            .or_else(|| self.others.remove(&id))
    }

    /// Frees the index of this connection for another one.
    pub(crate) fn free_index(&mut self, id: ConnId) {
        if let Some(conn) = self.remove(id) {
            self.others.insert(id, conn);
        }
    }

    /// Removes and returns all accepted connections.
    pub(crate) fn take_accepted(&mut self) -> impl Iterator<Item = Box<Conn>> {
        std::mem::take(&mut self.accepted).into_iter().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stream() -> Stream {
        let (ours, _) = std::os::unix::net::UnixStream::pair().unwrap();
        ours.set_nonblocking(true).unwrap();
        Stream::Unix(UnixStream::from_std(ours))
    }

    #[test]
    fn connection_ids_are_never_reused() {
        let (mut names, mut conns) = (ConnectionIds::default(), Conns::default());
        let (first, other) = (names.take(), names.take());
        assert_eq!((first.index(), other.index()), (0, 1));
        conns.add(Conn::new(first, stream(), false));
        assert!(conns.remove(first).is_some() && conns.remove(first).is_none());
        names.release(first);
        names.release(first);
        let second = names.take();
        assert_eq!(second.index(), 0);
        assert_ne!(first, second);
        assert_eq!(names.take().index(), 2);
        conns.add(Conn::new(second, stream(), false));
        assert!(conns.get_mut(first).is_none() && conns.get_mut(second).is_some());
    }

    #[test]
    fn outgoing_connections_are_stored_separately() {
        let mut conns = Conns::default();
        let (accepted, outgoing) = (ConnId::accepted(0, 0), ConnId::outgoing(0));
        conns.add(Conn::new(accepted, stream(), false));
        conns.add(Conn::new(outgoing, stream(), true));
        assert!(conns.get_mut(outgoing).is_some_and(|conn| conn.connecting));
        assert!(conns.remove(outgoing).is_some() && conns.get_mut(outgoing).is_none());
        assert!(conns.get_mut(accepted).is_some());
    }
}
