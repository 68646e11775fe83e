//! Opens the listeners that the configuration asks for.

use crate::connect;
use crate::conns::Stream;
use crate::log::{Logger, words};
use crate::sys;
use mio::event::Source;
use mio::net::{TcpListener, UnixListener};
use reprise_engine::config::Config;
use reprise_engine::{Address, Listener};
use socket2::{Domain, Protocol, Socket, Type};
use std::fs;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs};
use std::os::unix::fs::PermissionsExt;

/// An open listener.
pub(crate) enum Open {
    /// For clients or the cluster bus.
    Tcp(TcpListener),
    /// For memcached's clients that speak TLS.
    Secure(TcpListener),
    /// For clients.
    Unix(UnixListener),
}

/// An accepted connection.
pub(crate) struct Accepted {
    /// The socket.
    pub stream: Stream,
    /// The peer's address.
    pub peer: Address,
    /// The local address, as the peer sees it.
    pub local: Address,
    /// The connection speaks TLS, whatever its kind of listener.
    pub is_secure: bool,
}

impl Open {
    /// The socket to register.
    pub(crate) fn source(&mut self) -> &mut dyn Source {
        match self {
            Open::Tcp(listener) | Open::Secure(listener) => listener,
            Open::Unix(listener) => listener,
        }
    }

    /// Whether the listener has a port.
    pub(crate) fn is_tcp(&self) -> bool {
        !matches!(self, Open::Unix(_))
    }

    /// Whether other machines can reach it.
    fn is_reachable(&self) -> bool {
        match self {
            Open::Tcp(tcp) | Open::Secure(tcp) => {
                tcp.local_addr().is_ok_and(|at| !at.ip().is_loopback())
            }
            Open::Unix(_) => false,
        }
    }

    /// Accepts the next connection.
    pub(crate) fn accept(&self, keepalive_s: u32) -> io::Result<Accepted> {
        match self {
            Open::Tcp(tcp) | Open::Secure(tcp) => {
                let (stream, peer) = tcp.accept()?;
                connect::set_socket_options(&stream, keepalive_s);
                Ok(Accepted {
                    local: Address::Ip(stream.local_addr()?),
                    peer: Address::Ip(peer),
                    stream: Stream::Tcp(stream),
                    is_secure: matches!(self, Open::Secure(_)),
                })
            }
            Open::Unix(unix) => {
                let (stream, _) = unix.accept()?;
                let local = unix.local_addr()?;
                let path = local.as_pathname().map(|path| path.to_string_lossy());
                let path = Address::Unix(path.unwrap_or_default().into_owned());
                Ok(Accepted {
                    local: path.clone(),
                    peer: path,
                    stream: Stream::Unix(stream),
                    is_secure: false,
                })
            }
        }
    }
}

/// Why listening failed: the last line of the log.
#[derive(Debug)]
pub(crate) struct Failed(pub String);

/// Opens all listeners that the configuration asks for.
pub(crate) fn open_all(config: &Config, log: &Logger) -> Result<Vec<(Listener, Open)>, Failed> {
    let mut open = Vec::new();
    for kind in [Listener::Tcp, Listener::Tls, Listener::Memcached] {
        open.extend(open_clients(config, kind, log)?);
    }
    let is_reachable = open.iter().any(|(_, open)| open.is_reachable());
    for warning in crate::group_warnings::of(config, is_reachable) {
        log.warning(&warning);
    }
    if !config.unixsocket.is_empty() {
        open.push((Listener::Unix, unix(&config.unixsocket, config)?));
    }
    if !config.memcached_unixsocket.is_empty() {
        open.push((
            Listener::Memcached,
            unix(&config.memcached_unixsocket, config)?,
        ));
    }
    if open.is_empty() && config.memcached_udp_port == 0 {
        return Err(Failed("Configured to not listen anywhere, exiting.".into()));
    }
    if config.cluster_enabled {
        open.extend(bus(config, log)?);
    }
    Ok(open)
}

/// Opens the clients' TCP listeners of one kind. Also used when a port or `bind` changes at run time.
pub(crate) fn open_clients(
    config: &Config,
    kind: Listener,
    log: &Logger,
) -> Result<Vec<(Listener, Open)>, Failed> {
    let port = match kind {
        Listener::Tls => config.tls_port,
        Listener::Memcached => return memcached(config, log),
        _ => config.port,
    };
    let has_sentinel_port = (kind == Listener::Tls) == config.tls_replication;
    let sentinel_port = has_sentinel_port.then_some(config.group_sentinel_port);
    let has_forward_port = config.cluster_enabled && (kind == Listener::Tls) == config.tls_cluster;
    let forward_port = has_forward_port.then_some(config.cluster_forward_port);
    let ports = [Some(port), sentinel_port, forward_port]
        .into_iter()
        .flatten();
    let mut open = Vec::new();
    for port in ports.filter(|port| *port != 0) {
        open.extend(tcp(config, (&config.bind.0, port), kind, log)?);
    }
    Ok(open)
}

/// Opens the TCP listeners for memcached's clients, if that protocol can be spoken at all.
fn memcached(config: &Config, log: &Logger) -> Result<Vec<(Listener, Open)>, Failed> {
    let mut wanted = vec![
        (config.bind.0.clone(), config.memcached_port, false),
        (config.bind.0.clone(), config.memcached_tls_port, true),
    ];
    for (entry, is_secure) in further_addresses(config) {
        let parsed = entry.rsplit_once(':').and_then(|(host, port)| {
            Some((
                vec![host.trim_matches(['[', ']']).into()],
                port.parse().ok()?,
                is_secure,
            ))
        });
        let invalid = || {
            Failed(format!(
                "memcached-listen: '{entry}' is not of the form host:port."
            ))
        };
        wanted.push(parsed.ok_or_else(invalid)?);
    }
    wanted.retain(|(_, port, _)| *port != 0);
    let is_wanted = !wanted.is_empty()
        || config.memcached_udp_port != 0
        || !config.memcached_unixsocket.is_empty();
    if is_wanted && (config.cluster_enabled || config.sentinel_mode) {
        return Err(Failed(
            "Neither a cluster node nor a sentinel speaks memcached's protocol.".into(),
        ));
    }
    let mut all = Vec::new();
    for (hosts, port, is_secure) in wanted {
        let opened = tcp(config, (&hosts, port), Listener::Memcached, log)?;
        all.extend(opened.into_iter().map(|(kind, open)| match open {
            Open::Tcp(listener) if is_secure => (kind, Open::Secure(listener)),
            open => (kind, open),
        }));
    }
    Ok(all)
}

/// The entries of `memcached-listen`, and whether each has TLS.
fn further_addresses(config: &Config) -> impl Iterator<Item = (&str, bool)> {
    let entries = config.memcached_listen.split([' ', ',']);
    (entries.filter(|entry| !entry.is_empty()))
        .map(|entry| (entry.strip_prefix("tls:")).map_or((entry, false), |rest| (rest, true)))
}

/// Whether a listener for memcached's clients speaks TLS.
pub(crate) fn has_memcached_tls(config: &Config) -> bool {
    config.memcached_tls_port != 0 || further_addresses(config).any(|(_, is_secure)| is_secure)
}

/// Opens the listeners of the cluster bus.
fn bus(config: &Config, log: &Logger) -> Result<Vec<(Listener, Open)>, Failed> {
    if config.cluster_require_tls && !config.tls_cluster {
        return Err(Failed(
            "'cluster-require-tls yes' needs 'tls-cluster yes': the cluster bus would not be encrypted. Exiting.".into(),
        ));
    }
    let port = bus_port(config)?;
    let open = tcp(config, (&config.bind.0, port), Listener::Bus, log)?;
    let has_logins = !(config.requirepass.is_empty()
        && config.masterauth.is_empty()
        && config.aclfile.is_empty()
        && config.users.is_empty());
    let closed = has_logins
        || config.protected_mode
        || config.tls_cluster
        || !config.cluster_allowed_peers.is_empty();
    if !closed && open.iter().any(|(_, open)| open.is_reachable()) {
        log.warning(&format!(
            "WARNING: whoever can reach port {port} can take part in the cluster. Give its nodes a password with \
             'requirepass', name their networks in 'cluster-allowed-peers', or set 'tls-cluster yes'."
        ));
    }
    Ok(open)
}

/// The port of the cluster bus.
fn bus_port(config: &Config) -> Result<u16, Failed> {
    const OFFSET: u16 = 10000;
    let port = if config.tls_cluster {
        config.tls_port
    } else {
        config.port
    };
    match (config.cluster_port, port.checked_add(OFFSET)) {
        (0, Some(port)) => Ok(port),
        (0, None) => Err(Failed(format!(
            "Redis port number too high for cluster mode. Cluster bus port number cannot be greater than 65535. \
             Your Redis port number must be {} or less.",
            u16::MAX - OFFSET
        ))),
        (port, _) => Ok(port),
    }
}

fn tcp(
    config: &Config,
    (hosts, port): (&[String], u16),
    kind: Listener,
    log: &Logger,
) -> Result<Vec<(Listener, Open)>, Failed> {
    let mut open = Vec::new();
    for entry in hosts {
        let (optional, host) = match entry.strip_prefix('-') {
            Some(host) => (true, host),
            None => (false, entry.as_str()),
        };
        match sockets(host, port, config) {
            Ok(sockets) => open.extend(sockets.into_iter().map(|socket| {
                let listener = TcpListener::from_std(socket.into());
                (kind, Open::Tcp(listener))
            })),
            Err(error) => {
                log.warning(&format!(
                    "Warning: Could not create server TCP listening socket {host}:{port}: {}",
                    described(&error)
                ));
                if !(optional && error.raw_os_error() == Some(libc::EADDRNOTAVAIL)
                    || is_unsupported(&error))
                {
                    let name = match kind {
                        Listener::Bus => "cluster",
                        Listener::Tls => "TLS",
                        Listener::Memcached => "memcached",
                        _ => "TCP",
                    };
                    return Err(Failed(format!(
                        "Failed listening on port {port} ({name}), aborting."
                    )));
                }
            }
        }
    }
    Ok(open)
}

/// The error message, which names the failed call, as in Redis.
fn described(error: &io::Error) -> String {
    match error.raw_os_error() {
        Some(libc::EADDRINUSE | libc::EADDRNOTAVAIL | libc::EACCES) => {
            format!("bind: {}", words(error))
        }
        _ => words(error),
    }
}

/// Whether the machine has no support for this address family.
fn is_unsupported(error: &io::Error) -> bool {
    matches!(
        error.raw_os_error(),
        Some(
            libc::ENOPROTOOPT
                | libc::EPROTONOSUPPORT
                | libc::ESOCKTNOSUPPORT
                | libc::EPFNOSUPPORT
                | libc::EAFNOSUPPORT
        )
    )
}

/// Listening sockets for all addresses of a host.
fn sockets(host: &str, port: u16, config: &Config) -> io::Result<Vec<Socket>> {
    for_all_addresses(host, port, |address| listening(address, config))
}

/// Opens a socket for each address of a host. A name may stand for addresses of both families, and the machine may lack
/// one of them.
fn for_all_addresses<T>(
    host: &str,
    port: u16,
    bind: impl Fn(SocketAddr) -> io::Result<T>,
) -> io::Result<Vec<T>> {
    let mut open = Vec::new();
    let mut unavailable = io::Error::from_raw_os_error(libc::EADDRNOTAVAIL);
    for address in addresses(host, port)? {
        match bind(address) {
            Ok(socket) => open.push(socket),
            Err(error) if is_unavailable(&error) => unavailable = error,
            Err(error) => return Err(error),
        }
    }
    if open.is_empty() {
        return Err(unavailable);
    }
    Ok(open)
}

/// One listening socket; IPv4 is preferred.
pub(crate) fn socket(host: &str, port: u16, config: &Config) -> io::Result<Socket> {
    let mut unavailable = io::Error::from_raw_os_error(libc::EADDRNOTAVAIL);
    for address in addresses(host, port)? {
        match listening(address, config) {
            Err(error) if is_unavailable(&error) => unavailable = error,
            result => return result,
        }
    }
    Err(unavailable)
}

/// A UDP socket for each address of a host.
pub(crate) fn datagram_sockets(host: &str, port: u16) -> io::Result<Vec<std::net::UdpSocket>> {
    let bind = |address: SocketAddr| {
        let socket = Socket::new(Domain::for_address(address), Type::DGRAM, None)?;
        if address.is_ipv6() {
            socket.set_only_v6(true)?;
        }
        socket.bind(&address.into())?;
        Ok(socket.into())
    };
    for_all_addresses(host, port, bind)
}

/// Whether the machine lacks the address or its family.
pub(crate) fn is_unavailable(error: &io::Error) -> bool {
    error.raw_os_error() == Some(libc::EADDRNOTAVAIL) || is_unsupported(error)
}

fn listening(address: SocketAddr, config: &Config) -> io::Result<Socket> {
    let socket = Socket::new(
        Domain::for_address(address),
        Type::STREAM,
        Some(protocol(config.mptcp)),
    )?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.set_reuse_address(true)?;
    mark(&socket, config)?;
    socket.bind(&address.into())?;
    socket.listen(i32::try_from(config.tcp_backlog).unwrap_or(i32::MAX))?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}

/// TCP, or Multipath TCP, which only Linux has.
pub(crate) fn protocol(multipath: bool) -> Protocol {
    #[cfg(target_os = "linux")]
    if multipath {
        return Protocol::MPTCP;
    }
    let _ = multipath;
    Protocol::TCP
}

/// `socket-mark-id`: marks the socket's packets for firewalls and routing. Only Linux has this.
pub(crate) fn mark(socket: &Socket, config: &Config) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if config.socket_mark_id != 0 {
        socket.set_mark(config.socket_mark_id)?;
    }
    let _ = (socket, config);
    Ok(())
}

/// `*` stands for all of IPv4, `::*` for all of IPv6. Names are resolved, which blocks: at the start, and when an
/// address or port changes.
fn addresses(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    let ip: IpAddr = match host {
        "*" => Ipv4Addr::UNSPECIFIED.into(),
        "::*" => Ipv6Addr::UNSPECIFIED.into(),
        _ => match host.parse() {
            Ok(ip) => ip,
            Err(_) => return Ok(in_order((host, port).to_socket_addrs()?)),
        },
    };
    Ok(vec![SocketAddr::new(ip, port)])
}

/// Each address once, IPv4 first, because most clients try that first.
fn in_order(found: impl Iterator<Item = SocketAddr>) -> Vec<SocketAddr> {
    let mut addresses: Vec<SocketAddr> = Vec::new();
    for address in found {
        if !addresses.contains(&address) {
            addresses.push(address);
        }
    }
    addresses.sort_by_key(SocketAddr::is_ipv6);
    addresses
}

fn unix(path: &str, config: &Config) -> Result<Open, Failed> {
    let failed = |error: io::Error| {
        Failed(format!(
            "Failed opening Unix socket: bind: {}",
            words(&error)
        ))
    };
    // The socket file of a process that could not remove it. If there is none, nothing is wrong.
    let _ = fs::remove_file(path);
    let socket = Socket::new(Domain::UNIX, Type::STREAM, None).map_err(failed)?;
    socket
        .bind(&socket2::SockAddr::unix(path).map_err(failed)?)
        .map_err(failed)?;
    if !config.unixsocketgroup.is_empty() {
        let group = sys::group_id(&config.unixsocketgroup).ok_or_else(|| {
            Failed(format!(
                "Failed opening Unix socket: there is no group '{}'",
                config.unixsocketgroup
            ))
        })?;
        std::os::unix::fs::chown(path, None, Some(group)).map_err(|error| {
            Failed(format!(
                "Failed opening Unix socket: chown: {}",
                words(&error)
            ))
        })?;
    }
    if config.unixsocketperm != 0 {
        let mode = fs::Permissions::from_mode(config.unixsocketperm);
        fs::set_permissions(path, mode).map_err(failed)?;
    }
    socket
        .listen(i32::try_from(config.tcp_backlog).unwrap_or(i32::MAX))
        .map_err(failed)?;
    socket.set_nonblocking(true).map_err(failed)?;
    Ok(Open::Unix(UnixListener::from_std(socket.into())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use reprise_engine::LogLevel;
    use reprise_engine::config::BindList;

    fn config(bind: &[&str], port: u16) -> Config {
        let bind = BindList(bind.iter().map(|s| s.to_string()).collect());
        Config {
            bind,
            port,
            ..Config::default()
        }
    }

    fn quiet(dir: &tempfile::TempDir) -> Logger {
        Logger::new(dir.path().join("log").to_str().unwrap(), LogLevel::Debug)
    }

    fn own_group() -> String {
        let shown = std::process::Command::new("id").arg("-gn").output();
        let shown = String::from_utf8(shown.unwrap().stdout).unwrap();
        shown.trim_end().into()
    }

    /// Nothing has listened on it: a program that another test is starting would keep that socket open for a moment.
    fn free_port() -> u16 {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        socket.set_reuse_address(true).unwrap();
        let any = SocketAddr::from(([127, 0, 0, 1], 0));
        socket.bind(&any.into()).unwrap();
        socket.local_addr().unwrap().as_socket().unwrap().port()
    }

    #[test]
    fn port_in_use_is_reported() {
        let dir = tempfile::tempdir().unwrap();
        let log = quiet(&dir);
        let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = taken.local_addr().unwrap().port();
        let failed = open_all(&config(&["127.0.0.1"], port), &log).err().unwrap();
        assert_eq!(
            failed.0,
            format!("Failed listening on port {port} (TCP), aborting.")
        );
        let text = fs::read_to_string(dir.path().join("log")).unwrap();
        let line = format!(
            "Warning: Could not create server TCP listening socket 127.0.0.1:{port}: bind: Address already in use\n"
        );
        assert!(text.ends_with(&line), "{text}");
    }

    #[test]
    fn optional_addresses_may_be_unavailable() {
        let dir = tempfile::tempdir().unwrap();
        let log = quiet(&dir);
        let free = free_port();
        // 192.0.2.0/24 is reserved for documentation: no machine has such an address.
        assert_eq!(
            open_all(&config(&["127.0.0.1", "-192.0.2.1"], free), &log)
                .unwrap()
                .len(),
            1
        );
        assert!(open_all(&config(&["192.0.2.1"], free), &log).is_err());
        assert!(open_all(&config(&["127.0.0.1"], 0), &log).is_err());
        let socket = dir.path().join("s").to_str().unwrap().to_string();
        let unix = Config {
            unixsocket: socket.clone(),
            unixsocketperm: 0o700,
            unixsocketgroup: own_group(),
            ..config(&[], 0)
        };
        let unknown = Config {
            unixsocketgroup: "no such group".into(),
            ..unix.clone()
        };
        assert!(open_all(&unknown, &log).is_err());
        // Twice: the first listener leaves its socket file behind.
        for _ in 0..2 {
            assert!(matches!(
                open_all(&unix, &log).unwrap()[..],
                [(Listener::Unix, Open::Unix(_))]
            ));
        }
        assert_eq!(
            fs::metadata(socket).unwrap().permissions().mode() & 0o777,
            0o700
        );
    }

    #[test]
    fn host_names_stand_for_all_their_addresses() {
        let [four, six, other]: [SocketAddr; 3] =
            ["127.0.0.1:1", "[::1]:1", "127.0.0.2:1"].map(|text| text.parse().unwrap());
        let found = in_order([six, four, six, other].into_iter());
        assert_eq!(found, [four, other, six]);
        let port = free_port();
        let config = Config::default();
        let open = sockets("localhost", port, &config).unwrap();
        assert!(!open.is_empty());
        std::net::TcpStream::connect(("127.0.0.1", port)).unwrap();
        // An address in use is an error, unlike one that the machine lacks.
        assert!(sockets("localhost", port, &config).is_err());
        let one = socket("localhost", free_port(), &config).unwrap();
        assert!(one.local_addr().unwrap().is_ipv4());
    }

    #[test]
    fn bus_port_is_derived_or_configured() {
        let port = |port, cluster_port| {
            bus_port(&Config {
                port,
                cluster_port,
                ..Config::default()
            })
        };
        assert_eq!(port(7000, 0).unwrap(), 17000);
        assert_eq!(port(7000, 9).unwrap(), 9);
        assert!(port(60000, 0).is_err());
    }
}
