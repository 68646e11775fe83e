//! A non-blocking TLS socket.
//!
//! Encrypted data is read into the caller's buffer, at most its length at a time. Decrypted data that does not fit into
//! the caller's room remains in the session until the next read. Data to send is accepted up to rustls's limit (64 kB)
//! and encrypted at once. What the socket does not take is kept, and nothing more is accepted until it was sent. So the
//! memory for each connection is bounded.

use mio::net::TcpStream;
use reprise_engine::CertificateNames;
use reprise_tls::Certificate;
use rustls::Connection;
use std::io::{self, ErrorKind, IoSlice, Read, Write};

/// A socket with its TLS session.
pub(crate) struct TlsStream {
    socket: TcpStream,
    session: Connection,
    /// Encrypted data that was read, but not processed by the session yet.
    inbox: Vec<u8>,
    /// An error to return after the data that was read before it.
    failure: Option<io::Error>,
    /// The last read did not empty the socket.
    more: bool,
}

impl TlsStream {
    /// Starts a session. Nothing is sent or read yet.
    pub(crate) fn new(socket: TcpStream, session: impl Into<Connection>) -> TlsStream {
        TlsStream {
            socket,
            session: session.into(),
            inbox: Vec::new(),
            failure: None,
            more: false,
        }
    }

    /// The underlying socket.
    pub(crate) fn socket(&self) -> &TcpStream {
        &self.socket
    }

    /// The underlying socket, for registration.
    pub(crate) fn socket_mut(&mut self) -> &mut TcpStream {
        &mut self.socket
    }

    /// Whom the peer's certificate names; `None` if it has sent none.
    pub(crate) fn peer_names(&self) -> Option<CertificateNames> {
        let certificate = Certificate::read(self.session.peer_certificates()?.first()?)?;
        Some(CertificateNames {
            common_name: certificate.common_names().next(),
            uris: certificate.uris(),
        })
    }

    /// Whether there may be more to read without another event.
    pub(crate) fn has_more(&self) -> bool {
        self.more || !self.inbox.is_empty() || self.failure.is_some()
    }

    /// Continues the handshake; true once it is complete. Its last messages may still be unsent then: see
    /// [`TlsStream::flush`]. With `read_until_end`, a short read does not mean that the socket is empty.
    pub(crate) fn handshake(
        &mut self,
        scratch: &mut [u8],
        read_until_end: bool,
    ) -> io::Result<bool> {
        let mut cipher = self.take_unprocessed(scratch);
        let mut short = false;
        loop {
            self.flush()?;
            if !self.session.is_handshaking() {
                self.inbox = scratch[cipher].to_vec();
                self.more = !short;
                return Ok(true);
            }
            if cipher.is_empty() {
                if short {
                    return Ok(false);
                }
                match self.socket.read(scratch) {
                    Ok(0) => return Err(io::Error::other("Connection closed by peer")),
                    Ok(n) => (cipher, short) = (0..n, n < scratch.len() && !read_until_end),
                    Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                    Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
                    Err(error) => return Err(error),
                }
            }
            self.process(scratch, &mut cipher)?;
        }
    }

    /// Reads decrypted data into `room`. Returns 0 at the end, and WouldBlock if there is none. If the room was not
    /// filled, the socket is empty, unless [`TlsStream::has_more`].
    pub(crate) fn read(&mut self, room: &mut [u8], scratch: &mut [u8]) -> io::Result<usize> {
        if let Some(failure) = self.failure.take() {
            return Err(failure);
        }
        let mut cipher = self.take_unprocessed(scratch);
        let mut filled = 0;
        self.more = true;
        while filled < room.len() {
            match self.session.reader().read(&mut room[filled..]) {
                Ok(n) if n > 0 => {
                    filled += n;
                    continue;
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                // The end of the connection, even if the peer did not send close_notify.
                _ => {
                    self.more = true;
                    return Ok(filled);
                }
            }
            if cipher.is_empty() {
                if !self.more {
                    break;
                }
                match self.socket.read(scratch) {
                    Ok(n) => (cipher, self.more) = (0..n, n == scratch.len() || n == 0),
                    Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                    Err(error) if error.kind() == ErrorKind::WouldBlock => self.more = false,
                    Err(error) => return self.fail(filled, error),
                }
                if cipher.is_empty() && !self.more {
                    break;
                }
            }
            if let Err(error) = self.process(scratch, &mut cipher) {
                return self.fail(filled, error);
            }
        }
        if !cipher.is_empty() {
            self.inbox = scratch[cipher].to_vec();
        }
        if filled == 0 {
            return Err(ErrorKind::WouldBlock.into());
        }
        Ok(filled)
    }

    /// Returns data that was read before the error first.
    fn fail(&mut self, filled: usize, error: io::Error) -> io::Result<usize> {
        if filled == 0 {
            return Err(error);
        }
        self.failure = Some(error);
        Ok(filled)
    }

    /// Copies unprocessed encrypted data to the start of the buffer.
    fn take_unprocessed(&mut self, scratch: &mut [u8]) -> std::ops::Range<usize> {
        let inbox = std::mem::take(&mut self.inbox);
        scratch[..inbox.len()].copy_from_slice(&inbox);
        0..inbox.len()
    }

    /// Passes encrypted data to the session (none means the end of the stream), and processes it.
    fn process(&mut self, scratch: &[u8], cipher: &mut std::ops::Range<usize>) -> io::Result<()> {
        let n = self.session.read_tls(&mut &scratch[cipher.clone()])?;
        cipher.start += n;
        self.session.process_new_packets().map_err(|error| {
            // Sends the TLS alert with the reason, if the peer still reads.
            let _ = self.flush();
            io::Error::new(ErrorKind::InvalidData, error)
        })?;
        Ok(())
    }

    /// Encrypts and sends data. Returns how much was accepted, and whether the socket is full (then call
    /// [`TlsStream::flush`] when it is writable).
    pub(crate) fn write(&mut self, slices: &[IoSlice<'_>]) -> io::Result<(usize, bool)> {
        let taken = self.session.writer().write_vectored(slices)?;
        Ok((taken, !self.flush()?))
    }

    /// Sends buffered data; true if nothing is left.
    pub(crate) fn flush(&mut self) -> io::Result<bool> {
        while self.session.wants_write() {
            match self.session.write_tls(&mut self.socket) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(error),
            }
        }
        Ok(true)
    }
}

impl Drop for TlsStream {
    /// Sends close_notify, so that the peer can distinguish the end from an attack.
    fn drop(&mut self) {
        self.session.send_close_notify();
        let _ = self.flush();
    }
}
