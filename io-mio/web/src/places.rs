//! A limited number of places for connections, which those that have not logged in cannot keep from others.
//!
//! When all are taken, a new connection gets the place of one that has not logged in: the oldest of the address that has
//! the most of them. So a peer that connects again and again only closes its own connections.

use std::collections::HashMap;
use std::net::{IpAddr, Shutdown, SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

/// The places of one listener.
#[derive(Debug)]
pub(crate) struct Places {
    most: usize,
    /// The oldest is first.
    taken: Vec<Weak<AdmittedConnection>>,
}

/// A connection that has a place, until this is dropped.
#[derive(Debug)]
pub(crate) struct AdmittedConnection {
    stream: TcpStream,
    peer: IpAddr,
    has_logged_in: AtomicBool,
}

impl Places {
    /// Makes `most` places, all free.
    pub(crate) fn new(most: usize) -> Places {
        Places {
            most,
            taken: Vec::new(),
        }
    }

    /// Gives a new connection a place. If that was another one's, its reads and writes fail from now on.
    ///
    /// # Errors
    /// The connection, if all the others have logged in.
    pub(crate) fn take(
        &mut self,
        stream: TcpStream,
        peer: SocketAddr,
    ) -> Result<Arc<AdmittedConnection>, TcpStream> {
        self.taken.retain(|place| place.strong_count() > 0);
        if self.taken.len() >= self.most && !self.close_one() {
            return Err(stream);
        }
        let place = Arc::new(AdmittedConnection {
            stream,
            peer: peer.ip(),
            has_logged_in: AtomicBool::new(false),
        });
        self.taken.push(Arc::downgrade(&place));
        Ok(place)
    }

    /// Returns whether a place has come free.
    fn close_one(&mut self) -> bool {
        let strangers: Vec<_> = (self.taken.iter().enumerate())
            .filter_map(|(at, place)| Some((at, place.upgrade()?)))
            .filter(|(_, place)| !place.has_logged_in.load(Ordering::Relaxed))
            .collect();
        let mut counts = HashMap::<IpAddr, usize>::new();
        for (_, place) in &strangers {
            *counts.entry(place.peer).or_default() += 1;
        }
        // (Of several that are equal, this finds the last.)
        let chosen = (strangers.iter().rev()).max_by_key(|(_, place)| counts[&place.peer]);
        chosen.is_some_and(|(at, place)| {
            // The shutdown fails only if the peer has gone already.
            let _ = place.stream.shutdown(Shutdown::Both);
            self.taken.remove(*at);
            true
        })
    }
}

impl AdmittedConnection {
    /// The connection.
    pub(crate) fn stream(&self) -> &TcpStream {
        &self.stream
    }

    /// Notes that the connection has logged in: it keeps its place from now on.
    pub(crate) fn keep(&self) {
        self.has_logged_in.store(true, Ordering::Relaxed);
    }
}
