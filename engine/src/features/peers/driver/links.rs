//! Connections between servers: to our primary, to targets of MIGRATE, and the cluster bus in both directions.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;

use crate::face::{Address, ConnId};
use crate::resp::Output;

/// The purpose of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LinkKind {
    /// The connection to our primary.
    Primary,
    /// Another connection to it, for its snapshot.
    PrimarySnapshot,
    /// A cluster bus connection.
    Bus,
    /// A connection of Sentinel to a server or another sentinel.
    Sentinel,
    /// A connection to a target of MIGRATE.
    Target,
    /// A connection on which this node is another one's client: see [`crate::features::peers::state::calls`].
    Call,
}

#[derive(Debug)]
struct Link {
    kind: LinkKind,
    /// The addresses of the peer and of our end; only kept for the link to our primary.
    ends: Option<(Address, Address)>,
    out: Output,
    queued: bool,
}

/// All links between servers.
#[derive(Debug, Default)]
pub(crate) struct Links {
    links: BTreeMap<ConnId, Link>,
    opened: u64,
    ready: VecDeque<ConnId>,
    /// The links whose users must not log in yet.
    pub unconfirmed: BTreeMap<ConnId, Unconfirmed>,
}

/// A link to the address of a cluster's member, where a stranger may be by now.
#[derive(Debug)]
pub(crate) struct Unconfirmed {
    pub host: String,
    pub port: u16,
    /// Once it is established: when (monotonic milliseconds), and the addresses of the peer and of our end.
    pub established: Option<(u64, Address, Address)>,
}

impl Links {
    /// The ID for a connection that we are about to open.
    pub(crate) fn next_id(&mut self) -> ConnId {
        self.opened += 1;
        ConnId::outgoing(self.opened)
    }

    /// Registers a connection with a given ID.
    pub(crate) fn add(&mut self, conn: ConnId, kind: LinkKind) {
        self.links.insert(
            conn,
            Link {
                kind,
                ends: None,
                out: Output::default(),
                queued: false,
            },
        );
    }

    /// A connection that we opened is established.
    pub(crate) fn opened(&mut self, conn: ConnId, peer: &Address, local: &Address) {
        if let Some(link) = self.links.get_mut(&conn) {
            link.ends = Some((peer.clone(), local.clone()));
        }
    }

    /// The addresses of the peer and of our end, once the connection is [open](Links::opened).
    pub(crate) fn ends(&self, conn: ConnId) -> Option<(Address, Address)> {
        self.links.get(&conn)?.ends.clone()
    }

    /// The purpose of a link; `None` for a client's connection.
    pub(crate) fn kind(&self, conn: ConnId) -> Option<LinkKind> {
        self.links.get(&conn).map(|link| link.kind)
    }

    /// Removes a link; returns its purpose.
    pub(crate) fn remove(&mut self, conn: ConnId) -> Option<LinkKind> {
        self.unconfirmed.remove(&conn);
        self.links.remove(&conn).map(|link| link.kind)
    }

    /// Queues bytes to be sent.
    pub(crate) fn send(&mut self, conn: ConnId, bytes: Bytes) {
        let Some(link) = self.links.get_mut(&conn) else {
            return;
        };
        link.out.shared(bytes);
        if !link.queued {
            link.queued = true;
            self.ready.push_back(conn);
        }
    }

    /// The next connection with something to send.
    pub(crate) fn next_ready(&mut self) -> Option<ConnId> {
        while let Some(conn) = self.ready.pop_front() {
            if let Some(link) = self.links.get_mut(&conn) {
                link.queued = false;
                if link.out.pending() > 0 {
                    return Some(conn);
                }
            }
        }
        None
    }

    /// Bytes that wait to be sent.
    pub(crate) fn output(&self, conn: ConnId) -> Option<&Output> {
        self.links.get(&conn).map(|link| &link.out)
    }

    /// Unsent bytes of each link of this kind that has any.
    pub(crate) fn unsent(&self, kind: LinkKind) -> Vec<(ConnId, u64)> {
        let links = self.links.iter().filter(|(_, link)| link.kind == kind);
        let unsent = links.map(|(conn, link)| (*conn, link.out.pending()));
        unsent.filter(|(_, bytes)| *bytes > 0).collect()
    }

    /// The network has taken `n` bytes.
    pub(crate) fn advance(&mut self, conn: ConnId, n: usize) {
        if let Some(link) = self.links.get_mut(&conn) {
            link.out.advance(n);
        }
    }
}
