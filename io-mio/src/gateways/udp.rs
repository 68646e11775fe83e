//! memcached's protocol over UDP. Each datagram is served as a short connection, one after the other.
//!
//! ```text
//! datagram := request id, sequence number, count of datagrams, 0 (16 bits each, big-endian); then text
//! ```
//!
//! A request is one datagram; its reply may be many.

use super::Connector;
use crate::listen;
use reprise_engine::Listener;
use reprise_engine::config::Config;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

const HEADER: usize = 8;

/// The text in one datagram of a reply: the whole stays below the size of an Ethernet frame.
const TEXT_MAX: usize = 1400 - HEADER;

/// What the count in the header allows.
const REPLY_MAX: usize = TEXT_MAX * u16::MAX as usize;

/// The time that a request may take: those of all other clients wait for it.
const TIMEOUT: Duration = Duration::from_millis(500);

/// Starts a thread for each address of `bind`, if there is a port. They run until the process ends.
pub fn serve(config: &Config, connector: &Connector) -> io::Result<()> {
    let port = config.memcached_udp_port;
    for entry in config.bind.0.iter().filter(|_| port != 0) {
        let optional = entry.strip_prefix('-');
        let sockets = match listen::datagram_sockets(optional.unwrap_or(entry), port) {
            Err(_) if optional.is_some() => continue,
            sockets => sockets?,
        };
        for socket in sockets {
            let connector = connector.clone();
            let thread = std::thread::Builder::new().name("memcached-udp".into());
            thread.spawn(move || run(&socket, &connector))?;
        }
    }
    Ok(())
}

fn run(socket: &UdpSocket, connector: &Connector) {
    let mut buffer = vec![0; usize::from(u16::MAX)];
    loop {
        // A request that fails gets no reply, as if it had been lost.
        let _ = (socket.recv_from(&mut buffer))
            .and_then(|(len, peer)| answer(socket, connector, peer, &buffer[..len]));
    }
}

fn answer(
    socket: &UdpSocket,
    connector: &Connector,
    peer: SocketAddr,
    datagram: &[u8],
) -> io::Result<()> {
    let Some(([id @ .., _, _, 0, 1, _, _], request)) = datagram.split_first_chunk::<HEADER>()
    else {
        return Ok(());
    };
    // (Otherwise `quit` would become a part of its last line.)
    if !request.ends_with(b"\n") {
        return Ok(());
    }
    let mut stream = connector.connect(Listener::Memcached, peer, socket.local_addr()?)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))?;
    stream.write_all(&[request, b"quit\r\n"].concat())?;
    let mut reply = Vec::new();
    if stream.take(REPLY_MAX as u64 + 1).read_to_end(&mut reply)? > REPLY_MAX {
        reply = b"SERVER_ERROR the reply is too large for UDP\r\n".into();
    }
    let count = reply.len().div_ceil(TEXT_MAX) as u16;
    for (text, number) in reply.chunks(TEXT_MAX).zip(0..count) {
        let header = [*id, number.to_be_bytes(), count.to_be_bytes(), [0, 0]];
        socket.send_to(&[header.as_flattened(), text].concat(), peer)?;
    }
    Ok(())
}
