//! A blocking connection to a server: TCP or a Unix socket, with or without TLS.

use crate::resp::{self, Decoder, ProtocolError, Value};
use crate::target::{Address, Family, Target};
use reprise_tls::words;
use rustls::ClientConnection;
use socket2::{Domain, SockAddr, Socket, TcpKeepalive, Type};
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, ToSocketAddrs};
use std::time::Duration;

/// TCP keepalive, so that a dead peer is noticed, and an idle session outlives firewalls.
const KEEPALIVE: Duration = Duration::from_secs(15);
const READ_BYTES: usize = 16 << 10;

/// Why a command got no reply, or an error reply where one was not expected.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// No connection was made.
    #[error("Could not connect to Redis at {address}: {reason}")]
    Connect {
        /// The server.
        address: Address,
        /// What the system or TLS said.
        reason: String,
    },
    /// The server has closed the connection.
    #[error("Server closed the connection")]
    Closed,
    /// Reading or writing has failed, or timed out.
    #[error("{}", words(.0))]
    Io(io::Error),
    /// See the type.
    #[error(transparent)]
    Protocol(#[from] ProtocolError),
    /// An error reply. The connection can still be used.
    #[error("{0}")]
    Server(String),
    /// An error reply to AUTH, HELLO or SELECT at the beginning of a session.
    #[error("{step} failed: {reply}")]
    Session {
        /// `AUTH`, `HELLO 3`, `SELECT 9`.
        step: String,
        /// The error.
        reply: String,
    },
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Error {
        match error.kind() {
            // TLS reports so that the peer closed without saying so first.
            ErrorKind::UnexpectedEof => Error::Closed,
            ErrorKind::WouldBlock => Error::Io(ErrorKind::TimedOut.into()),
            _ => Error::Io(error),
        }
    }
}

/// The bytes of a connection. The fields are public for those who make the socket non-blocking and poll it.
pub(crate) struct Stream {
    /// The connected socket.
    pub socket: Socket,
    /// After its handshake.
    pub tls: Option<Box<ClientConnection>>,
}

impl Stream {
    /// Connects, and completes the TLS handshake.
    pub(crate) fn open(target: &Target) -> Result<Stream, Error> {
        Stream::try_open(target).map_err(|error| Error::Connect {
            address: target.address.clone(),
            reason: match error.kind() {
                ErrorKind::WouldBlock | ErrorKind::TimedOut => "Connection timed out".into(),
                _ => words(&error)
                    .replace("failed to lookup address information: ", "")
                    .replace("unexpected error: ", ""),
            },
        })
    }

    fn try_open(target: &Target) -> io::Result<Stream> {
        let (mut socket, host) = match &target.address {
            Address::Tcp(host, port) => (connect_tcp(host, *port, target)?, host.as_str()),
            Address::Unix(path) => {
                let socket = Socket::new(Domain::UNIX, Type::STREAM, None)?;
                socket.connect(&SockAddr::unix(path)?)?;
                (socket, "localhost")
            }
        };
        let Some(tls) = &target.tls else {
            return Ok(Stream { socket, tls: None });
        };
        let mut session = tls.begin(host).map_err(io::Error::other)?;
        socket.set_read_timeout(target.connect_timeout)?;
        while session.is_handshaking() {
            session.complete_io(&mut socket)?;
        }
        socket.set_read_timeout(None)?;
        let tls = Some(Box::new(session));
        Ok(Stream { socket, tls })
    }
}

/// Tries each address of a host; the error is that of the last one.
fn connect_tcp(host: &str, port: u16, target: &Target) -> io::Result<Socket> {
    let mut addresses: Vec<SocketAddr> = (host, port).to_socket_addrs()?.collect();
    match target.family {
        Family::Any => {}
        Family::V4 => addresses.sort_by_key(SocketAddr::is_ipv6),
        Family::V6 => addresses.sort_by_key(SocketAddr::is_ipv4),
    }
    let connect = |address: SocketAddr| {
        let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
        match target.connect_timeout {
            Some(timeout) => socket.connect_timeout(&address.into(), timeout)?,
            None => socket.connect(&address.into())?,
        }
        socket.set_tcp_nodelay(true)?;
        socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE))?;
        Ok(socket)
    };
    let none = Err(io::Error::other("The name has no address"));
    (addresses.into_iter()).fold(none, |result, address| result.or_else(|_| connect(address)))
}

impl Read for Stream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match &mut self.tls {
            Some(tls) => rustls::Stream::new(&mut **tls, &mut self.socket).read(buffer),
            None => self.socket.read(buffer),
        }
    }
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match &mut self.tls {
            Some(tls) => rustls::Stream::new(&mut **tls, &mut self.socket).write(bytes),
            None => self.socket.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match &mut self.tls {
            Some(tls) => rustls::Stream::new(&mut **tls, &mut self.socket).flush(),
            None => Ok(()),
        }
    }
}

/// Commands and replies over a [`Stream`].
pub(crate) struct Connection {
    stream: Stream,
    decoder: Decoder,
    unsent: Vec<u8>,
}

impl Connection {
    /// Connects, and sends nothing.
    pub(crate) fn open(target: &Target) -> Result<Connection, Error> {
        Ok(Connection {
            stream: Stream::open(target)?,
            decoder: Decoder::default(),
            unsent: Vec::new(),
        })
    }

    /// Connects, and begins the session.
    pub(crate) fn session(target: &Target) -> Result<Connection, Error> {
        let mut connection = Connection::open(target)?;
        connection.begin_session(target)?;
        Ok(connection)
    }

    /// Sends AUTH, SELECT and HELLO, as far as the target needs them, up to the first that fails.
    pub(crate) fn begin_session(&mut self, target: &Target) -> Result<(), Error> {
        let mut step = |step: String, args: &[&[u8]]| match self.query(args) {
            Err(Error::Server(reply)) => Err(Error::Session { step, reply }),
            other => other.map(drop),
        };
        match (&target.user, &target.password) {
            (Some(user), Some(password)) => step("AUTH".into(), &[b"AUTH", user, password])?,
            (None, Some(password)) => step("AUTH".into(), &[b"AUTH", password])?,
            (_, None) => {}
        }
        if target.db != 0 {
            let db = target.db.to_string();
            step(format!("SELECT {db}"), &[b"SELECT", db.as_bytes()])?;
        }
        if target.resp3 {
            step("HELLO 3".into(), &[b"HELLO", b"3"])?;
        }
        if let Some(name) = &target.name {
            step("CLIENT SETNAME".into(), &[b"CLIENT", b"SETNAME", name])?;
        }
        Ok(())
    }

    /// Queues a command. It is sent before the next reply is waited for.
    pub(crate) fn send(&mut self, args: &[impl AsRef<[u8]>]) {
        resp::encode(&mut self.unsent, args);
    }

    /// Sends what is queued.
    pub(crate) fn flush(&mut self) -> Result<(), Error> {
        let unsent = std::mem::take(&mut self.unsent);
        self.stream.write_all(&unsent)?;
        Ok(self.stream.flush()?)
    }

    /// Waits for the next reply, which may be an error or a push. A signal does not end the wait.
    pub(crate) fn receive(&mut self) -> Result<Value, Error> {
        loop {
            match self.fill_reply() {
                Err(Error::Io(error)) if error.kind() == ErrorKind::Interrupted => {}
                other => return other,
            }
        }
    }

    /// The next reply, or `None` if nothing arrives within `timeout` or a signal comes first. The time must not be zero.
    pub(crate) fn receive_within(&mut self, timeout: Duration) -> Result<Option<Value>, Error> {
        self.stream.socket.set_read_timeout(Some(timeout))?;
        let result = self.fill_reply();
        self.stream.socket.set_read_timeout(None)?;
        match result {
            Err(Error::Io(error))
                if matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::Interrupted) =>
            {
                Ok(None)
            }
            other => other.map(Some),
        }
    }

    fn fill_reply(&mut self) -> Result<Value, Error> {
        if !self.unsent.is_empty() {
            self.flush()?;
        }
        loop {
            if let Some(reply) = self.decoder.next_reply()? {
                return Ok(reply);
            }
            let mut buffer = [0; READ_BYTES];
            match self.stream.read(&mut buffer)? {
                0 => return Err(Error::Closed),
                len => self.decoder.feed(&buffer[..len]),
            }
        }
    }

    /// The next reply that is no push; an error reply becomes [`Error::Server`].
    pub(crate) fn result(&mut self) -> Result<Value, Error> {
        loop {
            match self.receive()? {
                Value::Push(_) => {}
                Value::Error(text) => {
                    return Err(Error::Server(String::from_utf8_lossy(&text).into_owned()));
                }
                reply => return Ok(reply),
            }
        }
    }

    /// Sends a command and waits for its [result](Connection::result).
    pub(crate) fn query(&mut self, args: &[impl AsRef<[u8]>]) -> Result<Value, Error> {
        self.send(args);
        self.result()
    }

    /// A count that grows by the length of each reply that is received.
    pub(crate) fn decoded_bytes(&self) -> u64 {
        self.decoder.used_bytes()
    }

    /// The socket, to poll it or to set its time limits.
    pub(crate) fn socket(&self) -> &Socket {
        &self.stream.socket
    }

    /// The stream, for those who go on without this type. Nothing must be queued or unread.
    pub(crate) fn into_stream(self) -> Stream {
        self.stream
    }
}

/// Reads what follows the last reply without decoding it.
impl Read for Connection {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self.decoder.take_raw(buffer) {
            0 => self.stream.read(buffer),
            len => Ok(len),
        }
    }
}
