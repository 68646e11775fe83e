//! New connections and their TLS handshakes. The engine never learns of a connection whose handshake fails.

use super::Server;
use crate::conns::{Conn, Stream};
use crate::listen::Accepted;
use crate::log::words;
use crate::sockets::{EndedConnection, HandshakeLimits};
use crate::threads::{AcceptJob, AcceptReport};
use crate::tls::TlsStream;
use reprise_engine::{Address, Input, Listener, LogLevel, Now};
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

/// Time limit for a handshake, unless `timeout` is shorter.
const HANDSHAKE: Duration = Duration::from_secs(60);
/// Pause before the next accept when the process has no free file descriptors.
const ACCEPT_PAUSE_US: u64 = 100_000;
/// For how long after the start connections may be left waiting until the server is ready, and how often that is checked.
const START_PATIENCE_US: u64 = 10_000_000;
const START_PAUSE_US: u64 = 1000;

impl Server {
    /// The limits for handshakes by the configuration.
    fn handshake_limits(&self) -> HandshakeLimits {
        let config = self.engine.config();
        HandshakeLimits {
            per_turn: config.max_new_tls_connections_per_cycle,
            timeout: match config.timeout {
                0 => HANDSHAKE,
                timeout_s => HANDSHAKE.min(Duration::from_secs(timeout_s.into())),
            },
        }
    }

    /// Informs the engine of a connection that is established, after its handshake if it uses TLS.
    pub(super) fn opened(&mut self, input: Input, now: Now) {
        if let Input::Accepted { .. } = input {
            self.handshakes -= 1;
        }
        self.engine.handle(now, input);
    }

    /// Accepts waiting connections, or lets an I/O thread do so if those are in use.
    pub(super) fn accept(&mut self, now: Now) {
        self.sockets.limits = self.handshake_limits();
        self.threads.set_limits(self.sockets.limits);
        while let Some((kind, accepted)) = self.gateways.accept() {
            self.add_connection(kind, accepted, now);
        }
        if now.mono_us < START_PATIENCE_US && self.engine.is_about_to_serve() {
            self.accept_after_us = now.mono_us + START_PAUSE_US;
        }
        let config = self.engine.config();
        let keepalive_s = config.tcp_keepalive;
        let mut left = config.max_new_connections_per_cycle;
        for slot in 0..self.listeners.len() {
            while let Some(listener) = self.listeners[slot].as_mut().filter(|l| l.ready) {
                if left == 0 || now.mono_us < self.accept_after_us {
                    return;
                }
                let kind = listener.kind;
                if self.threads.in_use() && kind != Listener::Bus {
                    listener.ready = false;
                    self.threads.accept(AcceptJob {
                        slot,
                        kind,
                        listener: Arc::downgrade(&listener.open),
                        most: left,
                        keepalive_s,
                    });
                    break;
                }
                left -= 1;
                match listener.open.accept(keepalive_s) {
                    Ok(accepted) => self.add_connection(kind, accepted, now),
                    Err(error) => self.accept_failed(slot, &error, now),
                }
            }
        }
    }

    /// An I/O thread has accepted connections, and possibly reports why it stopped.
    pub(super) fn accepted(&mut self, report: AcceptReport, now: Now) {
        for accepted in report.accepted {
            self.add_connection(report.kind, accepted, now);
        }
        match report.end {
            Some(error) => self.accept_failed(report.slot, &error, now),
            None => self.wait_for_more(report.slot, true),
        }
    }

    fn wait_for_more(&mut self, slot: usize, ready: bool) {
        if let Some(Some(listener)) = self.listeners.get_mut(slot) {
            listener.ready = ready;
        }
    }

    fn accept_failed(&mut self, slot: usize, error: &io::Error, now: Now) {
        if error.kind() == ErrorKind::WouldBlock {
            return self.wait_for_more(slot, false);
        }
        // The connection stays in the backlog, and there will be no other event for it.
        self.wait_for_more(slot, true);
        self.log.warning(&format!(
            "Accepting client connection: accept: {}",
            words(error)
        ));
        let exhausted = [libc::EMFILE, libc::ENFILE, libc::ENOBUFS, libc::ENOMEM];
        if error
            .raw_os_error()
            .is_some_and(|code| exhausted.contains(&code))
        {
            self.accept_after_us = now.mono_us + ACCEPT_PAUSE_US;
        }
    }

    /// Gives a connection its id, and chooses the thread that serves it.
    fn add_connection(&mut self, kind: Listener, accepted: Accepted, now: Now) {
        let secure = accepted.is_secure
            || kind == Listener::Tls
            || kind == Listener::Bus && self.engine.config().tls_cluster;
        let stream = match accepted.stream {
            Stream::Tcp(socket) if secure => match self.tls_stream(socket, kind == Listener::Bus) {
                Ok(Some(stream)) => stream,
                Ok(None) => return,
                Err(error) => {
                    let what = "Accepting client connection: TLS";
                    return self.log.warning(&format!("{what}: {}", words(&error)));
                }
            },
            stream => stream,
        };
        let id = self.names.take();
        let input = Input::Accepted {
            conn: id,
            listener: kind,
            peer: accepted.peer,
            local: accepted.local,
        };
        let mut conn = Conn::new(id, stream, false);
        conn.client = kind != Listener::Bus;
        if secure {
            conn.announce = Some(Box::new(input));
            self.handshakes += 1;
        } else {
            self.engine.handle(now, input);
        }
        // A handshake takes longer than a hundred commands: if there are I/O threads, they do it in any case.
        if conn.client && (self.threads.in_use() || secure && self.threads.any()) {
            self.threads.spread(conn);
        } else if let Err(error) = self.sockets.add(conn) {
            self.lost(EndedConnection {
                conn: id,
                reason: words(&error),
                unannounced: None,
            });
            self.handshakes -= usize::from(secure);
        }
    }

    /// A TLS session on a socket; `None` if there are too many handshakes already.
    fn tls_stream(&self, socket: mio::net::TcpStream, bus: bool) -> io::Result<Option<Stream>> {
        let most = self.engine.config().maxclients as usize;
        let Some(tls) = self.tls.as_ref().filter(|_| self.handshakes < most) else {
            return Ok(None);
        };
        let session = tls.accept(bus).map_err(io::Error::other)?;
        Ok(Some(Stream::Tls(Box::new(TlsStream::new(socket, session)))))
    }

    pub(super) fn log_failed_handshake(&self, input: &Input, reason: &str) {
        let Input::Accepted {
            listener,
            peer: Address::Ip(peer),
            local: Address::Ip(local),
            ..
        } = input
        else {
            return;
        };
        let (level, what) = match listener {
            Listener::Bus => (LogLevel::Verbose, "Error accepting cluster node connection"),
            _ => (LogLevel::Warning, "Error accepting a client connection"),
        };
        self.log.line(
            level,
            &format!("{what}: {reason} (addr={peer} laddr={local})"),
        );
    }
}
