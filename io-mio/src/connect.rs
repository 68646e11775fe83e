//! Opens outgoing connections: host names are resolved on a thread of their own, and sockets connect without blocking.

use crate::cpus;
use crate::listen;
use mio::Waker;
use mio::net::TcpStream;
use reprise_engine::ConnId;
use reprise_engine::config::Config;
use socket2::{Domain, Socket, TcpKeepalive, Type};
use std::collections::HashSet;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::Duration;

/// The connection, whether it is to use TLS, and the addresses.
type Resolved = (ConnId, bool, io::Result<Vec<SocketAddr>>);

/// The interface to the resolver thread.
pub struct Resolver {
    questions: Sender<(ConnId, String, u16, bool)>,
    answers: Receiver<Resolved>,
    asked: HashSet<ConnId>,
}

impl Resolver {
    /// Starts the thread on these CPUs. It wakes `waker` when an answer is ready.
    pub fn start(waker: Arc<Waker>, cpus: String) -> io::Result<Resolver> {
        let (questions, inbox) = channel::<(ConnId, String, u16, bool)>();
        let (outbox, answers) = channel();
        thread::Builder::new()
            .name("resolver".into())
            .spawn(move || {
                cpus::bind(&cpus);
                while let Ok((conn, host, port, tls)) = inbox.recv() {
                    let found = (host.as_str(), port)
                        .to_socket_addrs()
                        .map(Iterator::collect);
                    if outbox.send((conn, tls, found)).is_err() || waker.wake().is_err() {
                        return;
                    }
                }
            })?;
        Ok(Resolver {
            questions,
            answers,
            asked: HashSet::new(),
        })
    }

    /// Resolves a host. `tls` is returned with the answer.
    pub fn ask(&mut self, conn: ConnId, host: String, port: u16, tls: bool) {
        self.asked.insert(conn);
        self.questions
            .send((conn, host, port, tls))
            .expect("the resolver lives as long as its channel");
    }

    /// Drops the answer for this connection.
    pub fn forget(&mut self, conn: ConnId) {
        self.asked.remove(&conn);
    }

    /// The next answer that has not been dropped.
    pub fn answer(&mut self) -> Option<Resolved> {
        while !self.asked.is_empty() {
            let answer = self.answers.try_recv().ok()?;
            if self.asked.remove(&answer.0) {
                return Some(answer);
            }
        }
        None
    }
}

/// Starts to connect to the first of `addresses` that does not fail at once. Uses `bind-source-addr` if that address is
/// available, otherwise any, as Redis does.
pub fn begin(addresses: &[SocketAddr], config: &Config) -> io::Result<(TcpStream, SocketAddr)> {
    let mut failure = io::Error::from_raw_os_error(libc::EADDRNOTAVAIL);
    for address in addresses {
        match begin_one(*address, config) {
            Ok(stream) => return Ok((stream, *address)),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

fn begin_one(address: SocketAddr, config: &Config) -> io::Result<TcpStream> {
    let socket = Socket::new(
        Domain::for_address(address),
        Type::STREAM,
        Some(listen::protocol(config.repl_mptcp)),
    )?;
    socket.set_nonblocking(true)?;
    listen::mark(&socket, config)?;
    if let Ok(source) = config.bind_source_addr.parse::<IpAddr>()
        && source.is_ipv4() == address.is_ipv4()
    {
        let _ = socket.bind(&SocketAddr::new(source, 0).into());
    }
    match socket.connect(&address.into()) {
        Ok(()) => {}
        Err(error) if error.raw_os_error() == Some(libc::EINPROGRESS) => {}
        Err(error) => return Err(error),
    }
    let stream = TcpStream::from_std(socket.into());
    set_socket_options(&stream, config.tcp_keepalive);
    Ok(stream)
}

/// Sets TCP_NODELAY and keepalive. Errors are ignored: the connection works without them.
pub fn set_socket_options(stream: &TcpStream, keepalive_s: u32) {
    let _ = stream.set_nodelay(true);
    if keepalive_s > 0 {
        let idle = u64::from(keepalive_s);
        let probes = TcpKeepalive::new()
            .with_time(Duration::from_secs(idle))
            .with_interval(Duration::from_secs((idle / 3).max(1)))
            .with_retries(3);
        let _ = socket2::SockRef::from(stream).set_tcp_keepalive(&probes);
    }
}
