//! The sockets of one thread: its poll, the ready list, reads and writes, and TLS handshakes.
//!
//! The engine's thread has one of these, and so has each I/O thread ([`crate::threads`]).
//!
//! Sockets are edge-triggered. One that was not read completely stays in the ready list and is read in the next turn,
//! without an event. A read that does not fill its buffer has emptied the socket, which saves a second read.

use crate::conns::{Conn, Conns, Stream};
use crate::log::words;
use mio::event::Event;
use mio::{Events, Poll, Registry};
use reprise_engine::{ConnId, Input, Listener};
use std::collections::VecDeque;
use std::io::{self, ErrorKind, IoSlice};
use std::time::{Duration, Instant};

/// Buffer size for one socket in a turn, if many are ready.
const READ_BYTES: usize = 16 * 1024;
/// With at most this many ready sockets, each may get a larger buffer.
const FEW_SOCKETS: usize = 3;
/// Maximum number of encrypted bytes that are read from a socket at once.
const CIPHER_BYTES: usize = 16 * 1024;

/// The data that was read in a turn.
pub(crate) struct Arena {
    bytes: Box<[u8]>,
    used: usize,
    /// The connection, start and length of each read.
    spans: Vec<(ConnId, usize, usize)>,
}

impl Arena {
    /// An arena for `room` bytes.
    pub(crate) fn new(room: usize) -> Arena {
        Arena {
            bytes: vec![0; room].into_boxed_slice(),
            used: 0,
            spans: Vec::new(),
        }
    }

    /// Removes all data.
    pub(crate) fn clear(&mut self) {
        self.used = 0;
        self.spans.clear();
    }

    /// Number of bytes that were read.
    pub(crate) fn len(&self) -> usize {
        self.used
    }

    /// The reads, in order.
    pub(crate) fn reads(&self) -> impl ExactSizeIterator<Item = (ConnId, &[u8])> {
        let bytes = |&(id, start, len): &(ConnId, usize, usize)| (id, &self.bytes[start..][..len]);
        self.spans.iter().map(bytes)
    }
}

/// Limits for handshakes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct HandshakeLimits {
    /// Handshakes that are continued in a turn: one takes longer than a hundred commands, and other clients must not
    /// wait for many.
    pub per_turn: u32,
    /// Time limit of a client's handshake.
    pub timeout: Duration,
}

/// A connection that has ended.
pub(crate) struct EndedConnection {
    /// The connection's id.
    pub conn: ConnId,
    /// The reason, for the log; empty for an orderly end.
    pub reason: String,
    /// If the connection failed in its handshake: the input that the engine would have got.
    pub unannounced: Option<Box<Input>>,
}

/// The result of a write.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Written {
    /// Number of bytes that the socket took.
    pub taken: usize,
    /// Whether the socket can take more now.
    pub open: bool,
}

/// The sockets of one thread, with its poll and its ready list.
pub(crate) struct Sockets {
    poll: Poll,
    conns: Conns,
    /// Sockets that may have data.
    ready: VecDeque<ConnId>,
    /// The ready sockets from which nothing was read in the last turn.
    unread: Vec<ConnId>,
    /// Buffer for encrypted data; empty until TLS is used.
    cipher: Box<[u8]>,
    /// Clients and nodes in a handshake, or recently so, with the time of their arrival.
    handshakes: VecDeque<(Instant, ConnId)>,
    /// Limits for these.
    pub limits: HandshakeLimits,
    /// Inputs for new connections, which the engine gets before the data that was read from them.
    pub opened: Vec<Input>,
    /// Connections that have ended, which the engine gets after the data that was read from them.
    pub lost: Vec<EndedConnection>,
    /// Connections that can take output again.
    pub writable: Vec<ConnId>,
}

impl Sockets {
    /// No sockets yet.
    pub(crate) fn new() -> io::Result<Sockets> {
        Ok(Sockets {
            poll: Poll::new()?,
            conns: Conns::default(),
            ready: VecDeque::new(),
            unread: Vec::new(),
            cipher: Box::default(),
            handshakes: VecDeque::new(),
            limits: HandshakeLimits {
                per_turn: 1,
                timeout: Duration::from_secs(60),
            },
            opened: Vec::new(),
            lost: Vec::new(),
            writable: Vec::new(),
        })
    }

    /// To register other things than connections, with tokens that are no connection's id.
    pub(crate) fn registry(&self) -> &Registry {
        self.poll.registry()
    }

    /// Waits for events.
    pub(crate) fn poll(
        &mut self,
        events: &mut Events,
        timeout: Option<Duration>,
    ) -> io::Result<()> {
        match self.poll.poll(events, timeout) {
            Err(error) if error.kind() == ErrorKind::Interrupted => {
                events.clear();
                Ok(())
            }
            polled => polled,
        }
    }

    /// Whether there is work without any further event.
    pub(crate) fn has_work(&self) -> bool {
        self.has_work_within(|_, room| room)
    }

    /// Like `has_work`, if `room` limits reads, as in [`Sockets::read`]: a connection that must not be read now is no work.
    pub(crate) fn has_work_within(&self, room: impl Fn(ConnId, usize) -> usize) -> bool {
        !self.ready.is_empty()
            || self.unread.iter().any(|id| room(*id, READ_BYTES) > 0)
            || !self.opened.is_empty()
            || !self.lost.is_empty()
            || !self.writable.is_empty()
    }

    /// When the oldest handshake times out.
    pub(crate) fn handshake_due(&self) -> Option<Instant> {
        let (came, _) = self.handshakes.front()?;
        Some(*came + self.limits.timeout)
    }

    /// Adds a connection.
    pub(crate) fn add(&mut self, mut conn: Box<Conn>) -> io::Result<()> {
        conn.register(self.poll.registry())?;
        if let Stream::Tls(_) = conn.stream
            && self.cipher.is_empty()
        {
            self.cipher = vec![0; CIPHER_BYTES].into_boxed_slice();
        }
        if let Some(Input::Accepted { .. }) = conn.announce.as_deref() {
            self.handshakes.push_back((Instant::now(), conn.id));
        }
        // For data that was read from the socket already, there will be no event.
        conn.queued = !conn.connecting && conn.stream.has_more();
        if conn.queued {
            self.ready.push_back(conn.id);
        }
        self.conns.add(conn);
        Ok(())
    }

    /// Removes a connection without closing it.
    pub(crate) fn take(&mut self, id: ConnId) -> Option<Box<Conn>> {
        let mut conn = self.conns.remove(id)?;
        // (This fails only if it is not registered.)
        let _ = conn.deregister(self.poll.registry());
        Some(conn)
    }

    /// Removes all accepted connections.
    #[expect(
        clippy::vec_box,
        reason = "they stay where they are while they change hands"
    )]
    pub(crate) fn take_accepted(&mut self) -> Vec<Box<Conn>> {
        let mut all: Vec<Box<Conn>> = self.conns.take_accepted().collect();
        for conn in &mut all {
            let _ = conn.deregister(self.poll.registry());
        }
        all
    }

    /// The connection with this id.
    pub(crate) fn get_mut(&mut self, id: ConnId) -> Option<&mut Conn> {
        self.conns.get_mut(id)
    }

    /// Frees the index of a connection that is closed except for output that its socket has yet to take.
    pub(crate) fn free_index(&mut self, id: ConnId) {
        self.conns.free_index(id);
    }

    /// Closes a connection. False if there is none with this id.
    pub(crate) fn close(&mut self, id: ConnId) -> bool {
        self.conns.remove(id).is_some()
    }

    /// Handles an event of a connection.
    pub(crate) fn handle_event(&mut self, event: &Event) {
        let id = ConnId::from_bits(event.token().0 as u64);
        let Some(conn) = self.conns.get_mut(id) else {
            return;
        };
        if conn.connecting {
            match finish_connect(conn) {
                Ok(opened) => self.opened.extend(opened),
                Err(error) => return self.end_connection(id, words(&error)),
            }
            if conn.connecting {
                return;
            }
        }
        conn.read_until_end |= event.is_read_closed() || event.is_error() || event.is_priority();
        let readable = event.is_readable() || conn.read_until_end || conn.announce.is_some();
        if readable && !conn.queued && !conn.ended {
            conn.queued = true;
            self.ready.push_back(id);
        }
        if event.is_writable() && conn.blocked {
            conn.blocked = false;
            match conn.flush() {
                Ok(true) => {
                    let _ = conn.watch_writable(self.poll.registry(), false);
                    self.writable.push(id);
                }
                Ok(false) => conn.blocked = true,
                Err(error) => self.end_connection(id, words(&error)),
            }
        }
    }

    /// Reads the ready sockets until the arena is full. `room` returns how much may be read from a connection; if that
    /// is nothing, it is tried again in the next turn.
    pub(crate) fn read(&mut self, arena: &mut Arena, room: impl Fn(ConnId, usize) -> usize) {
        self.ready.extend(self.unread.drain(..));
        let mut handshakes_left = self.limits.per_turn;
        for _ in 0..self.ready.len() {
            let left = arena.bytes.len() - arena.used;
            if left < READ_BYTES {
                return;
            }
            let share = if self.ready.len() <= FEW_SOCKETS {
                left / self.ready.len().max(1)
            } else {
                READ_BYTES
            };
            let Some(id) = self.ready.pop_front() else {
                return;
            };
            let Some(conn) = self.conns.get_mut(id) else {
                continue;
            };
            if conn.announce.is_some() {
                if handshakes_left == 0 {
                    self.ready.push_back(id);
                    continue;
                }
                handshakes_left -= 1;
                conn.queued = false;
                if !self.continue_handshake(id) {
                    continue;
                }
            }
            let room = room(id, share);
            if room == 0 {
                self.unread.push(id);
                continue;
            }
            self.read_one(id, arena, room);
        }
    }

    fn read_one(&mut self, id: ConnId, arena: &mut Arena, room: usize) {
        let Some(conn) = self.conns.get_mut(id) else {
            return;
        };
        let room = &mut arena.bytes[arena.used..][..room];
        let more = match conn.stream.read(room, &mut self.cipher) {
            // The peer has closed its side. Ours stays open until `close`, so that its last requests are answered.
            Ok(0) => {
                conn.ended = true;
                return self.lost.push(EndedConnection {
                    conn: id,
                    reason: String::new(),
                    unannounced: None,
                });
            }
            Ok(n) => {
                let full = n == room.len();
                arena.spans.push((id, arena.used, n));
                arena.used += n;
                full || conn.read_until_end || conn.stream.has_more()
            }
            Err(error) if error.kind() == ErrorKind::Interrupted => true,
            Err(error) if error.kind() == ErrorKind::WouldBlock => false,
            Err(error) => return self.end_connection(id, words(&error)),
        };
        conn.queued = more;
        if more {
            self.ready.push_back(id);
        }
        if let Stream::Tls(_) = conn.stream {
            self.send_rest(id);
        }
    }

    /// Writes output, `offered` bytes in all, to a connection.
    pub(crate) fn write(&mut self, id: ConnId, slices: &[IoSlice<'_>], offered: usize) -> Written {
        let Some(conn) = self.conns.get_mut(id) else {
            return Written::default();
        };
        if conn.blocked || conn.connecting || conn.announce.is_some() {
            return Written::default();
        }
        let sent = match conn.flush() {
            Ok(true) => conn.stream.write(slices, offered),
            Ok(false) => Ok((0, true)),
            Err(error) => Err(error),
        };
        let (taken, blocked) = match sent {
            Ok(sent) => sent,
            Err(error) if error.kind() == ErrorKind::Interrupted => (0, false),
            Err(error) if error.kind() == ErrorKind::WouldBlock => (0, true),
            Err(error) => {
                self.end_connection(id, words(&error));
                return Written::default();
            }
        };
        conn.blocked = blocked;
        if blocked && let Err(error) = conn.watch_writable(self.poll.registry(), true) {
            self.end_connection(id, words(&error));
        }
        Written {
            taken,
            open: !blocked,
        }
    }

    /// Sends what the TLS session has to send after a read.
    fn send_rest(&mut self, id: ConnId) {
        let Some(conn) = self.conns.get_mut(id).filter(|conn| !conn.blocked) else {
            return;
        };
        match conn.flush() {
            Ok(done) => conn.blocked = !done,
            Err(error) => self.end_connection(id, words(&error)),
        }
    }

    /// A connection has ended.
    fn end_connection(&mut self, id: ConnId, reason: String) {
        if let Some(conn) = self.conns.remove(id) {
            self.lost.push(EndedConnection {
                conn: id,
                reason,
                unannounced: (conn.announce)
                    .filter(|input| matches!(**input, Input::Accepted { .. })),
            });
        }
    }

    /// Continues a handshake. True once it is complete.
    fn continue_handshake(&mut self, id: ConnId) -> bool {
        let Some(conn) = self.conns.get_mut(id) else {
            return false;
        };
        let Stream::Tls(stream) = &mut conn.stream else {
            return false;
        };
        let complete = match stream.handshake(&mut self.cipher, conn.read_until_end) {
            Ok(complete) => complete,
            Err(error) => {
                self.end_connection(id, words(&error));
                return false;
            }
        };
        if complete {
            let names = stream.peer_names();
            let announced = conn.announce.take().map(|input| *input);
            let by_client = matches!(
                announced,
                Some(Input::Accepted {
                    listener: Listener::Tls,
                    ..
                })
            );
            self.opened.extend(announced);
            if let Some(names) = names.filter(|_| by_client) {
                self.opened.push(Input::Certificate { conn: id, names });
            }
        }
        self.send_rest(id);
        complete
    }

    /// Closes connections whose handshake takes too long. (The engine closes outgoing ones.)
    pub(crate) fn end_slow_handshakes(&mut self) {
        while let Some(&(came, id)) = self.handshakes.front() {
            let conn = self.conns.get_mut(id);
            let (in_handshake, heard) = conn.map_or((false, false), |conn| {
                (conn.announce.is_some(), conn.queued)
            });
            let now = if in_handshake { Instant::now() } else { came };
            if in_handshake && now < came + self.limits.timeout {
                return;
            }
            self.handshakes.pop_front();
            if in_handshake && heard {
                // The peer waits for us: grant it the time again.
                self.handshakes.push_back((now, id));
            } else if in_handshake {
                self.end_connection(id, "TLS handshake timed out".into());
            }
        }
    }
}

/// Checks whether an outgoing connection is established, failed, or neither yet. Returns the engine's input, unless a
/// TLS handshake follows.
fn finish_connect(conn: &mut Conn) -> io::Result<Option<Input>> {
    if let Some(error) = conn.stream.error() {
        return Err(error);
    }
    let Ok((local, peer)) = conn.stream.addresses() else {
        return Ok(None);
    };
    conn.connecting = false;
    let open = Input::Connected {
        conn: conn.id,
        local,
        peer,
    };
    if let Stream::Tls(_) = conn.stream {
        conn.announce = Some(Box::new(open));
        return Ok(None);
    }
    Ok(Some(open))
}
