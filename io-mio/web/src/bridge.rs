//! Carries bytes between a WebSocket and a client connection of the server.
//!
//! Each direction holds one piece at most, and reads the next only when that is written. So a slow reader slows its
//! writer down, and the server's own limits on a client's output apply. Neither direction ever waits for the other.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

use rustix::event::PollFlags;
use socket2::Socket;
use tungstenite::protocol::{Role, WebSocketConfig};
use tungstenite::{Bytes, Error, Message, WebSocket};

use crate::places::AdmittedConnection;
use crate::wait::{Waiter, is_transient};

/// The page cuts longer requests into several messages.
const MESSAGE_BYTES_MAX: usize = 1024 * 1024;
const PIECE_BYTES: usize = 64 * 1024;
/// A silent connection gets a ping, so that proxies keep it and TCP finds out if the browser's machine is gone.
const PING_AFTER: Duration = Duration::from_secs(30);

/// Returns when either side has closed or broken the protocol. Both sockets must be non-blocking.
pub(crate) fn run(place: &AdmittedConnection, server: Socket, waiter: &Waiter) -> io::Result<()> {
    let config = WebSocketConfig::default()
        .read_buffer_size(PIECE_BYTES)
        .write_buffer_size(0)
        .max_write_buffer_size(4 * PIECE_BYTES)
        .max_frame_size(Some(MESSAGE_BYTES_MAX))
        .max_message_size(Some(MESSAGE_BYTES_MAX));
    let mut bridge = Bridge {
        browser: WebSocket::from_raw_socket(place.stream(), Role::Server, Some(config)),
        server,
        place,
        login: Login::BeforeLine,
        to_server: Bytes::new(),
        piece: vec![0; PIECE_BYTES],
        browser_is_behind: false,
        server_has_closed: false,
        ping_at: Instant::now() + PING_AFTER,
    };
    while let Ok(progress) = bridge.step() {
        bridge.wait(waiter, progress)?;
    }
    Ok(())
}

struct Bridge<'a> {
    browser: WebSocket<&'a TcpStream>,
    server: Socket,
    place: &'a AdmittedConnection,
    login: Login,
    /// What the server has not yet taken of the browser's last message.
    to_server: Bytes,
    piece: Vec<u8>,
    /// Whether the WebSocket holds output that its socket has not taken.
    browser_is_behind: bool,
    server_has_closed: bool,
    ping_at: Instant,
}

/// Whether the server's replies show that the browser has logged in, or need not. Before that it gets only single lines that
/// begin with `-` or `+`; the page's HELLO gets a map.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Login {
    BeforeLine,
    InLine,
    Done,
}

impl Login {
    fn after(mut self, replies: &[u8]) -> Login {
        for byte in replies {
            self = match (self, byte) {
                (Login::InLine, b'\n') => Login::BeforeLine,
                (Login::InLine, _) | (Login::BeforeLine, b'-' | b'+') => Login::InLine,
                _ => return Login::Done,
            };
        }
        self
    }
}

/// The bridge has nothing more to carry.
struct Ended;

impl Bridge<'_> {
    /// Moves one piece in each direction, if it can. Returns whether a message came: more may be buffered behind it.
    fn step(&mut self) -> Result<bool, Ended> {
        let received = self.to_server.is_empty() && self.read_browser()?;
        let written = !self.to_server.is_empty() && self.write_server();
        self.browser_is_behind = unless_blocked(self.browser.flush())?.is_none();
        if !self.browser_is_behind {
            if self.server_has_closed {
                return Err(Ended);
            }
            if let Some(message) = self.next_for_browser() {
                self.ping_at = Instant::now() + PING_AFTER;
                self.browser_is_behind = unless_blocked(self.browser.send(message))?.is_none();
            }
        }
        Ok(received || written)
    }

    fn read_browser(&mut self) -> Result<bool, Ended> {
        match unless_blocked(self.browser.read())? {
            None => return Ok(false),
            Some(Message::Binary(bytes)) => self.to_server = bytes,
            Some(Message::Text(text)) => self.to_server = text.into(),
            // The library answers pings and the request to close.
            Some(_) => {}
        }
        Ok(true)
    }

    /// Returns whether the server has taken anything.
    fn write_server(&mut self) -> bool {
        match self.server.write(&self.to_server) {
            Ok(count) => self.to_server = self.to_server.slice(count..),
            Err(error) if is_transient(&error) => return false,
            // The server has closed. Its last words, which say why, are still to be read.
            Err(_) => self.to_server.clear(),
        }
        true
    }

    fn next_for_browser(&mut self) -> Option<Message> {
        match self.server.read(&mut self.piece) {
            Ok(count @ 1..) => {
                self.login = self.login.after(&self.piece[..count]);
                if self.login == Login::Done {
                    self.place.keep();
                }
                Some(Message::binary(self.piece[..count].to_vec()))
            }
            Err(error) if is_transient(&error) => {
                (Instant::now() >= self.ping_at).then(|| Message::Ping(Bytes::new()))
            }
            Ok(0) | Err(_) => {
                self.server_has_closed = true;
                Some(Message::Close(None))
            }
        }
    }

    /// After `progress` it does not sleep, and only looks whether the page's server has been dropped.
    fn wait(&self, waiter: &Waiter, progress: bool) -> io::Result<()> {
        let (mut of_browser, mut of_server) = (PollFlags::empty(), PollFlags::empty());
        of_browser.set(PollFlags::IN, self.to_server.is_empty());
        of_browser.set(PollFlags::OUT, self.browser_is_behind);
        of_server.set(PollFlags::IN, !self.browser_is_behind);
        of_server.set(PollFlags::OUT, !self.to_server.is_empty());
        let sockets = [
            (self.browser.get_ref().as_fd(), of_browser),
            (self.server.as_fd(), of_server),
        ];
        // A hang-up is reported unasked. The server's must not wake this thread while its output has to wait.
        let sockets = if of_server.is_empty() {
            &sockets[..1]
        } else {
            &sockets[..]
        };
        let deadline = if progress {
            Some(Instant::now())
        } else {
            (!self.browser_is_behind).then_some(self.ping_at)
        };
        let ready = waiter.wait(sockets, deadline)?;
        if ready.intersects(PollFlags::ERR | PollFlags::HUP) {
            return Err(io::ErrorKind::ConnectionReset.into());
        }
        Ok(())
    }
}

/// `None` if the socket was not ready. A message that was to be sent is then kept by the library.
fn unless_blocked<T>(result: Result<T, Error>) -> Result<Option<T>, Ended> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(Error::Io(error)) if is_transient(&error) => Ok(None),
        Err(_) => Err(Ended),
    }
}
