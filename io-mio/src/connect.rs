//! Opens outgoing connections without blocking.

use crate::listen;
use mio::net::TcpStream;
use reprise_engine::config::Config;
use socket2::{Domain, Socket, TcpKeepalive, Type};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

/// Starts to connect to the first of `addresses` that does not fail at once. Uses `bind-source-addr` if that address is
/// available, otherwise any, as Redis does.
pub(crate) fn begin(
    addresses: &[SocketAddr],
    config: &Config,
) -> io::Result<(TcpStream, SocketAddr)> {
    let mut failure = io::Error::from_raw_os_error(libc::EADDRNOTAVAIL);
    for address in addresses {
        match begin_one(*address, config) {
            Ok(stream) => return Ok((stream, *address)),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

fn begin_one(address: SocketAddr, config: &Config) -> io::Result<TcpStream> {
    let socket = Socket::new(
        Domain::for_address(address),
        Type::STREAM,
        Some(listen::protocol(config.repl_mptcp)),
    )?;
    socket.set_nonblocking(true)?;
    listen::mark(&socket, config)?;
    if let Ok(source) = config.bind_source_addr.parse::<IpAddr>()
        && source.is_ipv4() == address.is_ipv4()
    {
        let _ = socket.bind(&SocketAddr::new(source, 0).into());
    }
    match socket.connect(&address.into()) {
        Ok(()) => {}
        Err(error) if error.raw_os_error() == Some(libc::EINPROGRESS) => {}
        Err(error) => return Err(error),
    }
    let stream = TcpStream::from_std(socket.into());
    set_socket_options(&stream, config.tcp_keepalive);
    Ok(stream)
}

/// Sets TCP_NODELAY and keepalive. Errors are ignored: the connection works without them.
pub(crate) fn set_socket_options(stream: &TcpStream, keepalive_s: u32) {
    let _ = stream.set_nodelay(true);
    if keepalive_s > 0 {
        let idle = u64::from(keepalive_s);
        let probes = TcpKeepalive::new()
            .with_time(Duration::from_secs(idle))
            .with_interval(Duration::from_secs((idle / 3).max(1)))
            .with_retries(3);
        let _ = socket2::SockRef::from(stream).set_tcp_keepalive(&probes);
    }
}
