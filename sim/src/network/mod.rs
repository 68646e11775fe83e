//! The network: TCP connections that carry bytes, with all delays and failures that TCP allows.
//!
//! A connection consists of two pipes. A pipe is a queue of items in the order of sending (steps of the handshake,
//! chunks of data, the end), each with its time of arrival. So nothing is lost, repeated or reordered within a
//! connection. But data may be split anywhere, arrive late, be throttled or stall in one direction, and a reset may cut
//! it off at any byte. Different connections are independent of each other.
//!
//! The window limits the data that was sent and not yet read: a sender notices a slow reader or a stalled link by short
//! writes.
//!
//! Each end that was reported by [`Notice::Accepted`] or returned by `Network::connect` must be closed exactly once
//! with `Network::close`.

mod delivery;
mod faults;
mod pipe;

use crate::rng::Rng;
use crate::time::{Micros, SEC};
use pipe::{Item, Pipe, Stamps};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// The most chunks of one write, by [`Chop`]. More would mostly arrive together, behind a slow one.
const MAX_PIECES: u32 = 3;
const MAX_SINGLE_BYTES: u32 = 16;

/// A machine on the network: nodes first, then clients.
pub type Host = u16;

/// A connection. Slots are reused, names are not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnRef {
    index: u32,
    serial: u32,
}

impl std::fmt::Display for ConnRef {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}.{}", self.index, self.serial)
    }
}

impl std::str::FromStr for ConnRef {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<ConnRef, Self::Err> {
        let parse = |(index, serial): (&str, &str)| {
            let (index, serial) = (index.parse().ok()?, serial.parse().ok()?);
            Some(ConnRef { index, serial })
        };
        let parts = text.trim_start_matches('#').split_once('.');
        parts
            .and_then(parse)
            .ok_or("a story names connections like 12.3")
    }
}

#[cfg(test)]
impl ConnRef {
    /// A name for tests without a network.
    pub(crate) fn for_test(index: u32) -> ConnRef {
        ConnRef { index, serial: 0 }
    }
}

/// One end of a connection: side 0 opened it, side 1 accepted it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EndRef {
    /// Which connection.
    pub conn: ConnRef,
    /// 0 or 1.
    pub side: u8,
}

impl EndRef {
    /// The other end of the connection.
    pub(crate) fn peer(self) -> EndRef {
        EndRef {
            conn: self.conn,
            side: 1 - self.side,
        }
    }
}

/// An event for the owner of a connection's end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// A peer connected to a listener.
    Accepted {
        /// The listener's port.
        port: u16,
        /// The peer.
        peer: Host,
        /// The peer's port.
        peer_port: u16,
    },
    /// An outgoing connection was established.
    Connected,
    /// There is data to read.
    Readable,
    /// After a short write: more can be sent.
    Writable,
    /// The connection ended; data delivered before can still be read. Call `Network::close`.
    Closed {
        /// The operating system's error message; empty for an orderly end.
        reason: &'static str,
    },
}

/// An event that the network schedules for itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NetEvent {
    /// The next item for this end may have arrived.
    Arrive(EndRef),
    /// A keepalive probe of this end.
    Keepalive(EndRef),
    /// `TCP_USER_TIMEOUT` of this end: its data was unacknowledged since this time.
    UserTimeout(EndRef, Micros),
}

/// The behaviour of a link, drawn from the seed and changed by faults.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct LinkSettings {
    /// Minimum latency.
    pub latency_min_us: u64,
    /// Mean of the additional latency, which is exponentially distributed.
    pub latency_mean_us: u64,
    /// Bytes a second; 0 for unlimited.
    pub bandwidth: u64,
}

/// How data is split into chunks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Chop {
    /// As it was sent.
    Whole,
    /// Each write into a few chunks: one of up to this length, and the rest at any place.
    Random(u32),
    /// Within the first this many bytes of each direction, each write begins with single bytes.
    Bytes(u32),
}

/// Settings of all connections.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct NetSettings {
    /// The initial behaviour of all links.
    pub link: LinkSettings,
    /// How data is split on connections where it is split at all.
    pub chop: Chop,
    /// Connections per thousand on which data is split; the others use [`Chop::Whole`].
    pub chopped_per_mille: u64,
    /// Window: the most bytes of one direction that are sent and not yet read.
    pub window: usize,
    /// After this time, keepalive detects that a peer has vanished.
    pub keepalive_us: u64,
    /// `TCP_USER_TIMEOUT`: how long data may stay unacknowledged.
    pub user_timeout_us: u64,
}

impl Default for NetSettings {
    fn default() -> Self {
        NetSettings {
            link: LinkSettings {
                latency_min_us: 50,
                latency_mean_us: 200,
                bandwidth: 0,
            },
            chop: Chop::Whole,
            chopped_per_mille: 0,
            window: 64 * 1024,
            keepalive_us: 30 * SEC,
            user_timeout_us: 60 * SEC,
        }
    }
}

/// The network of one world.
#[derive(Debug)]
pub struct Network {
    settings: NetSettings,
    rng: Rng,
    hosts: Vec<HostState>,
    links: Vec<Link>,
    conns: Vec<Conn>,
    free: Vec<u32>,
    next_port: u16,
    /// Events for the owners, in order.
    pub notices: VecDeque<(Host, EndRef, Notice)>,
    /// Events to schedule for `Network::on_event`.
    pub schedule: Vec<(Micros, NetEvent)>,
    /// Connections whose accepting end was closed, and when: later data is not read.
    pub server_closed: Vec<(ConnRef, Micros)>,
}

#[derive(Clone, Debug)]
struct HostState {
    /// The host's address, as the number of the host that has that at first.
    address: u16,
    up: bool,
    refusing: bool,
    ports: Vec<u16>,
}

#[derive(Clone, Debug)]
struct Link {
    settings: LinkSettings,
    blocks: u32,
    busy_until: Micros,
}

#[derive(Debug)]
struct Conn {
    serial: u32,
    live: bool,
    /// The address and the port to which it was opened.
    address: u16,
    port: u16,
    peer_port: u16,
    chop: Chop,
    ends: [End; 2],
    /// `pipes[s]` carries the data that side `s` receives.
    pipes: [Pipe; 2],
}

#[derive(Clone, Copy, Debug)]
struct End {
    host: Host,
    state: EndState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EndState {
    Opening,
    Open,
    /// Ended by the peer or a fault; the owner has not called `close` yet.
    Ended,
    Closed,
}

impl Network {
    /// A network of `hosts` running machines without listeners.
    pub fn new(hosts: usize, settings: NetSettings, rng: Rng) -> Network {
        Network {
            settings,
            rng,
            hosts: Vec::from_iter((0..hosts as u16).map(|address| HostState {
                address,
                up: true,
                refusing: false,
                ports: Vec::new(),
            })),
            links: vec![
                Link {
                    settings: settings.link,
                    blocks: 0,
                    busy_until: 0
                };
                hosts * hosts
            ],
            conns: Vec::new(),
            free: Vec::new(),
            next_port: 20_000,
            notices: VecDeque::new(),
            schedule: Vec::new(),
            server_closed: Vec::new(),
        }
    }

    /// The number of a host's address. At first it is the host's own.
    pub(crate) fn address_of(&self, host: Host) -> u16 {
        self.hosts[usize::from(host)].address
    }

    /// The host that has the address with this number.
    pub(crate) fn host_at(&self, address: u16) -> Option<Host> {
        let index = self.hosts.iter().position(|host| host.address == address);
        index.map(|index| index as Host)
    }

    /// Gives a machine that is down an address that no other one has.
    pub(crate) fn set_address(&mut self, host: Host, address: u16) {
        debug_assert_eq!(self.host_at(address), None);
        self.hosts[usize::from(host)].address = address;
    }

    /// A process on `host` listens on these ports.
    pub(crate) fn listen(&mut self, host: Host, ports: &[u16]) {
        self.hosts[usize::from(host)].ports = ports.to_vec();
    }

    /// Opens a connection. [`Notice::Connected`] or [`Notice::Closed`] follows.
    pub fn connect(&mut self, now: Micros, from: Host, to: Host, port: u16) -> EndRef {
        // A damaged packet can name any address. One that no host has is refused, like a port on which nobody listens.
        let exists = usize::from(to) < self.hosts.len();
        let (to, port) = if exists { (to, port) } else { (from, 0) };
        let chop = if self.rng.chance(self.settings.chopped_per_mille) {
            self.settings.chop
        } else {
            Chop::Whole
        };
        self.next_port = if self.next_port >= 60_000 {
            20_000
        } else {
            self.next_port + 1
        };
        let end = |host| End {
            host,
            state: EndState::Opening,
        };
        let index = self.free.pop().unwrap_or(self.conns.len() as u32);
        let serial = self
            .conns
            .get(index as usize)
            .map_or(0, |old| old.serial + 1);
        let conn = Conn {
            serial,
            live: true,
            address: self.address_of(to),
            port,
            peer_port: self.next_port,
            chop,
            ends: [end(from), end(to)],
            pipes: Default::default(),
        };
        match self.conns.get_mut(index as usize) {
            Some(slot) => *slot = conn,
            None => self.conns.push(conn),
        }
        let conn = ConnRef { index, serial };
        self.push(now, EndRef { conn, side: 1 }, Item::Syn { tries: 0 });
        EndRef { conn, side: 0 }
    }

    /// Sends as much as the window takes, and returns how much that was. After a short write, [`Notice::Writable`]
    /// follows. `stamp` travels with the data, for the checkers.
    pub fn send(&mut self, now: Micros, from: EndRef, bytes: &[u8], stamp: u32) -> usize {
        let window = self.settings.window;
        let Some(conn) = self.conn_mut(from.conn) else {
            return bytes.len();
        };
        if conn.ends[usize::from(from.side)].state != EndState::Open {
            return bytes.len(); // The kernel would report EPIPE; the owner is about to get the end.
        }
        let chop = conn.chop;
        let to = from.peer();
        let pipe = &mut conn.pipes[usize::from(to.side)];
        let space = window.saturating_sub(pipe.buf.len() - pipe.head);
        let taken = bytes.len().min(space);
        pipe.sender_waits = taken < bytes.len();
        pipe.append(&bytes[..taken], stamp);
        if pipe.void {
            return taken;
        }
        let mut left = taken;
        for piece in 1.. {
            let sent = self.conns[from.conn.index as usize].pipes[usize::from(to.side)].sent;
            let most = match chop {
                _ if left == 0 => break,
                Chop::Bytes(first) if sent < u64::from(first) && piece < MAX_SINGLE_BYTES => 1,
                Chop::Random(max) if piece == 1 => max.max(1) as usize,
                Chop::Random(_) if piece < MAX_PIECES => left,
                _ => 0,
            };
            let len = match most {
                0 => left,
                _ => (self.rng.range(1, most as u64) as usize).min(left),
            };
            self.push(now, to, Item::Data { len: len as u32 });
            left -= len;
        }
        taken
    }

    /// Data that was delivered and not consumed yet.
    pub(crate) fn readable(&self, end: EndRef) -> &[u8] {
        self.conn(end.conn).map_or(&[], |conn| {
            let pipe = &conn.pipes[usize::from(end.side)];
            &pipe.buf[pipe.head..pipe.head + pipe.ready]
        })
    }

    /// Whether data is on its way to this end.
    pub(crate) fn is_arriving(&self, end: EndRef) -> bool {
        self.conn(end.conn).is_some_and(|conn| {
            let pipe = &conn.pipes[usize::from(end.side)];
            !pipe.void && pipe.buf.len() > pipe.head + pipe.ready
        })
    }

    /// The stamps of the data that is [readable](Self::readable).
    pub(crate) fn stamps(&self, end: EndRef) -> Stamps {
        let stamps = |conn: &Conn| conn.pipes[usize::from(end.side)].stamps();
        self.conn(end.conn).map(stamps).unwrap_or_default()
    }

    /// Consumes `n` bytes; the sender's window opens.
    pub(crate) fn consume(&mut self, end: EndRef, n: usize) {
        let Some(conn) = self.conn_mut(end.conn) else {
            return;
        };
        let sender = conn.ends[usize::from(1 - end.side)].host;
        let pipe = &mut conn.pipes[usize::from(end.side)];
        pipe.take(n);
        if pipe.sender_waits {
            pipe.sender_waits = false;
            self.notices
                .push_back((sender, end.peer(), Notice::Writable));
        }
    }

    /// Closes an end: its owner reads nothing more, and what it sent is still delivered.
    pub fn close(&mut self, now: Micros, end: EndRef) {
        let abrupt = self.rng.chance(500);
        let Some(conn) = self.conn_mut(end.conn) else {
            return;
        };
        let side = usize::from(end.side);
        let state = std::mem::replace(&mut conn.ends[side].state, EndState::Closed);
        let unread = conn.pipes[side].ready > 0;
        conn.pipes[side].discard_ready();
        if end.side == 1 {
            self.server_closed.push((end.conn, now));
        }
        if state == EndState::Open {
            // Closing a socket with unread data sends RST instead of FIN.
            let item = if unread && abrupt {
                Item::Rst
            } else {
                Item::Fin
            };
            self.push(now, end.peer(), item);
        }
        self.recycle(end.conn);
    }

    /// The host at the other end.
    pub(crate) fn peer_host(&self, end: EndRef) -> Option<Host> {
        self.conn(end.conn)
            .map(|conn| conn.ends[usize::from(1 - end.side)].host)
    }

    /// The ports of a connection: the listener's, and the client's.
    pub(crate) fn ports(&self, end: EndRef) -> (u16, u16) {
        self.conn(end.conn)
            .map_or((0, 0), |conn| (conn.port, conn.peer_port))
    }

    /// Connections that are not fully closed.
    pub(crate) fn live(&self) -> impl Iterator<Item = ConnRef> {
        (0u32..)
            .zip(&self.conns)
            .filter(|(_, conn)| conn.live)
            .map(|(index, conn)| ConnRef {
                index,
                serial: conn.serial,
            })
    }

    /// The two hosts of a connection, side 0 first.
    pub(crate) fn hosts_of(&self, conn: ConnRef) -> Option<[Host; 2]> {
        self.conn(conn)
            .map(|conn| [conn.ends[0].host, conn.ends[1].host])
    }

    fn link_index(&self, from: Host, to: Host) -> usize {
        usize::from(from) * self.hosts.len() + usize::from(to)
    }

    fn conn(&self, conn: ConnRef) -> Option<&Conn> {
        self.conns
            .get(conn.index as usize)
            .filter(|found| found.live && found.serial == conn.serial)
    }

    fn conn_mut(&mut self, conn: ConnRef) -> Option<&mut Conn> {
        self.conns
            .get_mut(conn.index as usize)
            .filter(|found| found.live && found.serial == conn.serial)
    }
}

#[cfg(test)]
mod tests;
