//! memcached's protocols over UDP. Each datagram is served as a short connection, one after the other.
//!
//! ```text
//! datagram := request id, sequence number, count of datagrams, 0 (16 bits each, big-endian); then requests or replies
//! ```
//!
//! A request is one datagram; its reply may be many.

use super::Connector;
use crate::listen;
use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token, Waker};
use reprise_engine::Listener;
use reprise_engine::config::Config;
use reprise_engine::memcached::whole_conversation;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::AsRawFd;
use std::sync::{Arc, Weak};
use std::time::Duration;

const HEADER: usize = 8;

/// The payload of one datagram of a reply: the whole stays below the size of an Ethernet frame.
const PAYLOAD_MAX: usize = 1400 - HEADER;

/// What the count in the header allows.
const REPLY_MAX: usize = PAYLOAD_MAX * u16::MAX as usize;

/// The time that a request may take: those of all other clients wait for it.
const TIMEOUT: Duration = Duration::from_millis(500);

/// How the refusal of protected mode begins. No more of it is sent, because the sender's address may be forged.
const DENIED: &[u8] = b"SERVER_ERROR DENIED";

/// A socket, which a thread serves until this is dropped. Then its port is free.
pub(crate) struct Port {
    /// The thread has it only for a call, not while it waits for a datagram or for the poll loop.
    socket: Option<Arc<UdpSocket>>,
    waker: Arc<Waker>,
}

/// Opens the port on each address of `bind`, if there is one.
pub(crate) fn serve(config: &Config, connector: &Connector) -> io::Result<Vec<Port>> {
    let (port, mut open) = (config.memcached_udp_port, Vec::new());
    for entry in config.bind.0.iter().filter(|_| port != 0) {
        let optional = entry.strip_prefix('-');
        let sockets = match listen::datagram_sockets(optional.unwrap_or(entry), port) {
            Err(error) if optional.is_some() && listen::is_unavailable(&error) => continue,
            sockets => sockets?,
        };
        for socket in sockets {
            open.push(Port::serve(socket, connector.clone())?);
        }
    }
    Ok(open)
}

impl Port {
    fn serve(socket: UdpSocket, connector: Connector) -> io::Result<Port> {
        let poll = Poll::new()?;
        let (registry, fd) = (poll.registry(), socket.as_raw_fd());
        registry.register(&mut SourceFd(&fd), Token(0), Interest::READABLE)?;
        let waker = Arc::new(Waker::new(registry, Token(1))?);
        socket.set_write_timeout(Some(TIMEOUT))?;
        let socket = Arc::new(socket);
        let worker = Worker {
            local: socket.local_addr()?,
            socket: Arc::downgrade(&socket),
            connector,
            _waker: Arc::clone(&waker),
        };
        let thread = std::thread::Builder::new().name("memcached-udp".into());
        thread.spawn(move || worker.run(poll))?;
        Ok(Port {
            socket: Some(socket),
            waker,
        })
    }
}

impl Drop for Port {
    fn drop(&mut self) {
        let mut shared = self.socket.take();
        while let Some(socket) = shared {
            shared = Arc::try_unwrap(socket).err();
            std::thread::yield_now();
        }
        // If this fails, a thread sleeps that has no socket.
        let _ = self.waker.wake();
    }
}

/// The thread's side of a [`Port`].
struct Worker {
    socket: Weak<UdpSocket>,
    local: SocketAddr,
    connector: Connector,
    /// Kept alive, because a waker's event is lost when the waker is dropped.
    _waker: Arc<Waker>,
}

impl Worker {
    fn run(&self, mut poll: Poll) {
        let (mut buffer, mut events) = (vec![0; usize::from(u16::MAX)], Events::with_capacity(2));
        while self.socket.strong_count() > 0 {
            // A request that fails gets no reply, as if it had been lost.
            let _ = match self.receive(&mut buffer) {
                Ok((len, peer)) => self.answer(peer, &buffer[..len]),
                Err(error) if error.kind() == ErrorKind::WouldBlock => poll.poll(&mut events, None),
                Err(error) => Err(error),
            };
        }
    }

    fn socket(&self) -> io::Result<Arc<UdpSocket>> {
        (self.socket.upgrade()).ok_or_else(|| ErrorKind::NotConnected.into())
    }

    /// Does not wait. Sending does, or a long reply would lose its end.
    fn receive(&self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        let socket = self.socket()?;
        socket.set_nonblocking(true)?;
        let received = socket.recv_from(buffer);
        socket.set_nonblocking(false)?;
        received
    }

    fn answer(&self, peer: SocketAddr, datagram: &[u8]) -> io::Result<()> {
        let Some(([id @ .., _, _, 0, 1, _, _], requests)) = datagram.split_first_chunk::<HEADER>()
        else {
            return Ok(());
        };
        let Some(requests) = whole_conversation(requests) else {
            return Ok(());
        };
        let mut stream = (self.connector).connect(Listener::Memcached, peer, self.local)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.set_write_timeout(Some(TIMEOUT))?;
        let (mut reply, sent) = (Vec::new(), stream.write_all(&requests));
        let read = stream.take(REPLY_MAX as u64 + 1).read_to_end(&mut reply);
        if reply.starts_with(DENIED) {
            reply = [DENIED, b"\r\n"].concat();
        } else if sent.and(read)? > REPLY_MAX {
            reply = b"SERVER_ERROR the reply is too large for UDP\r\n".into();
        }
        let count = reply.len().div_ceil(PAYLOAD_MAX) as u16;
        for (payload, number) in reply.chunks(PAYLOAD_MAX).zip(0..count) {
            let header = [*id, number.to_be_bytes(), count.to_be_bytes(), [0, 0]];
            (self.socket()?).send_to(&[header.as_flattened(), payload].concat(), peer)?;
        }
        Ok(())
    }
}
