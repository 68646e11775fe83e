//! Accepts connections, up to a limit, and gives each a thread.

use std::io::{self, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::fd::AsFd;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use rustix::event::PollFlags;

use crate::places::Places;
use crate::response::Refusal;
use crate::wait::is_transient;
use crate::{Shared, connection};

/// Without free descriptors the listener stays readable, and trying again at once would spin.
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(100);

/// Returns when the server is dropped.
pub(crate) fn run(listener: &TcpListener, shared: &Arc<Shared>) {
    let mut places = Places::new(shared.site.connections_max);
    while accept_next(listener, &mut places, shared).is_ok() {}
}

fn accept_next(
    listener: &TcpListener,
    places: &mut Places,
    shared: &Arc<Shared>,
) -> io::Result<()> {
    shared
        .waiter
        .wait(&[(listener.as_fd(), PollFlags::IN)], None)?;
    if let Err(error) = listener
        .accept()
        .and_then(|(stream, peer)| admit(stream, peer, places, shared))
        && !is_transient(&error)
    {
        shared
            .waiter
            .wait(&[], Some(Instant::now() + PAUSE_AFTER_ERROR))?;
    }
    Ok(())
}

fn admit(
    stream: TcpStream,
    peer: SocketAddr,
    places: &mut Places,
    shared: &Arc<Shared>,
) -> io::Result<()> {
    stream.set_nonblocking(true)?;
    let place = match places.take(stream, peer) {
        Ok(place) => place,
        Err(mut stream) => {
            let _ = stream.write(&Refusal::TooManyConnections.response().to_bytes());
            return Ok(());
        }
    };
    let shared = Arc::clone(shared);
    thread::Builder::new()
        .name(shared.site.name.into())
        .spawn(move || {
            // An error means that the peer has gone or was too slow: there is nobody to tell.
            let _ = connection::serve(&place, &shared);
        })?;
    Ok(())
}
