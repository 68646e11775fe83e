//! Clients that have no socket of their own for the poll loop: browsers, and memcached's clients by UDP. A thread stands
//! between each of them and one end of a socket pair; the poll loop gets the other end, and serves it like any
//! connection from that client's address.

mod udp;

use crate::conns::Stream;
use crate::listen::{self, Accepted};
use crate::log::words;
use mio::Waker;
use reprise_engine::config::Config;
use reprise_engine::{Address, Listener};
use std::io;
use std::net::SocketAddr;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};

/// The poll loop's side.
pub(crate) struct Gateways {
    connections: Receiver<(Listener, Accepted)>,
    connector: Connector,
    page: Option<reprise_web::Server>,
    udp: Vec<udp::Port>,
}

/// Lets a thread make connections.
#[derive(Clone)]
struct Connector {
    connections: Sender<(Listener, Accepted)>,
    waker: Arc<Waker>,
}

impl Gateways {
    /// None is open yet. `waker` is woken for each new connection.
    pub(crate) fn new(waker: Arc<Waker>) -> Gateways {
        let (sender, connections) = channel();
        Gateways {
            connections,
            connector: Connector {
                connections: sender,
                waker,
            },
            page: None,
            udp: Vec::new(),
        }
    }

    /// Opens those that the configuration asks for. An error is a line for the log.
    pub(crate) fn open(&mut self, config: &Config) -> Result<(), String> {
        self.serve_udp(config)?;
        self.serve_page(config)
    }

    /// Closes the UDP port, and opens it as the configuration says now. An error is a line for the log.
    pub(crate) fn serve_udp(&mut self, config: &Config) -> Result<(), String> {
        self.udp.clear();
        self.udp = udp::serve(config, &self.connector).map_err(|error| {
            let port = config.memcached_udp_port;
            format!("Failed listening on port {port} (UDP): {}", words(&error))
        })?;
        Ok(())
    }

    /// Ends the web page, and serves it as the configuration says now. An error is a line for the log.
    pub(crate) fn serve_page(&mut self, config: &Config) -> Result<(), String> {
        self.page = None;
        let (host, port) = (&config.http_bind, config.http_port);
        if port == 0 {
            return Ok(());
        }
        let hosts = config
            .http_hosts
            .split([' ', ','])
            .filter(|host| !host.is_empty());
        let settings = reprise_web::Settings {
            hosts: hosts.map(String::from).collect(),
        };
        let connector = self.connector.clone();
        let connect = move |peer, local| Ok(connector.connect(Listener::Tcp, peer, local)?.into());
        let page = listen::socket(host, port, config)
            .and_then(|socket| reprise_web::serve(socket.into(), settings, connect));
        self.page = Some(page.map_err(|error| {
            format!(
                "Could not create the listening socket for the web page {host}:{port}: {}",
                words(&error)
            )
        })?);
        Ok(())
    }

    /// The next new connection.
    pub(crate) fn accept(&self) -> Option<(Listener, Accepted)> {
        self.connections.try_recv().ok()
    }
}

impl Connector {
    fn connect(
        &self,
        kind: Listener,
        peer: SocketAddr,
        local: SocketAddr,
    ) -> io::Result<UnixStream> {
        let (ours, theirs) = UnixStream::pair()?;
        theirs.set_nonblocking(true)?;
        let accepted = Accepted {
            stream: Stream::Unix(mio::net::UnixStream::from_std(theirs)),
            peer: Address::Ip(peer),
            local: Address::Ip(local),
            is_secure: false,
        };
        let sent = self.connections.send((kind, accepted));
        sent.map_err(|_| io::ErrorKind::ConnectionRefused)?;
        self.waker.wake()?;
        Ok(ours)
    }
}
