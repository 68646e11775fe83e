//! The server's HTTP: the built-in web page, and the endpoint for metrics.
//!
//! This crate serves the files of `page/`, and bridges each WebSocket to one ordinary client connection, byte for
//! byte. The page speaks RESP3 and logs in as any client does, so nothing here knows of users, commands or sessions.
//!
//! One thread accepts (`listener`, `places`), and each connection has a thread of its own (`connection`): it reads one request
//! (`request`), which `page` or `metrics` answers (`response`). The page checks where a request comes from (`guards`), and
//! sends a file (`files`) or becomes a `bridge`.
//! All sockets are non-blocking, and every thread sleeps in `wait`, which the end of the server interrupts.

mod bridge;
mod connection;
mod files;
mod guards;
mod listener;
mod metrics;
mod page;
mod places;
mod request;
mod response;
mod wait;

use std::io;
use std::net::{Shutdown, SocketAddr, TcpListener};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use socket2::Socket;

use crate::connection::Site;
use crate::wait::Waiter;

/// What an operator can set.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// Names that are accepted in the Host header, without a port. IP addresses and `localhost` always are.
    pub hosts: Vec<String>,
}

/// An open port. Dropping it closes the listener and all connections, without waiting for any peer.
#[derive(Debug)]
#[must_use = "the port is served only until this is dropped"]
pub struct Server {
    stop: UnixStream,
    acceptor: Option<JoinHandle<()>>,
}

/// Serves the page on `listener`, on threads of its own.
///
/// `connect` is called for each WebSocket that has passed the guards, on that connection's thread, with the browser's
/// address and the local one. It returns a stream socket that leads to a new client connection of the server.
pub fn serve(
    listener: TcpListener,
    settings: Settings,
    connect: impl Fn(SocketAddr, SocketAddr) -> io::Result<Socket> + Send + Sync + 'static,
) -> io::Result<Server> {
    start(listener, page::site(settings, connect))
}

/// Serves `/metrics` on `listener`, on threads of its own. `text` is called for each request; `None` refuses it.
pub fn serve_metrics(
    listener: TcpListener,
    text: impl Fn() -> Option<String> + Send + Sync + 'static,
) -> io::Result<Server> {
    start(listener, metrics::site(text))
}

fn start(listener: TcpListener, site: Site) -> io::Result<Server> {
    listener.set_nonblocking(true)?;
    let (stop, stopped) = UnixStream::pair()?;
    let shared = Arc::new(Shared {
        site,
        waiter: Waiter::new(stopped),
    });
    let acceptor = thread::Builder::new()
        .name(format!("{}-accept", shared.site.name))
        .spawn(move || listener::run(&listener, &shared))?;
    Ok(Server {
        stop,
        acceptor: Some(acceptor),
    })
}

impl Drop for Server {
    fn drop(&mut self) {
        // The acceptor blocks on nothing but this signal. It is joined so that the port can be bound again at once.
        if self.stop.shutdown(Shutdown::Both).is_ok()
            && let Some(acceptor) = self.acceptor.take()
        {
            let _ = acceptor.join();
        }
    }
}

/// What all threads need.
struct Shared {
    site: Site,
    waiter: Waiter,
}
