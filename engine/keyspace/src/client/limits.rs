//! Limits for clients: connections, idle time, and output buffers.

use core::net::IpAddr;

use super::{Session, alert};
use crate::config::{Config, OutputLimit, TlsAuthClients};
use crate::face::{Address, Listener, Now};

/// The error for clients refused by protected mode.
const PROTECTED: &str = "DENIED Redis is running in protected mode because protected mode is enabled and no password \
is set for the default user. In this mode connections are only accepted from the loopback interface. If you want to \
connect from external computers to Redis you may adopt one of the following solutions: 1) Just disable protected mode \
sending the command 'CONFIG SET protected-mode no' from the loopback interface by connecting to Redis from the same \
host the server is running, however MAKE SURE Redis is not publicly accessible from internet if you do so. Use CONFIG \
REWRITE to make this change permanent. 2) Alternatively you can just disable the protected mode by editing the Redis \
configuration file, and setting the protected mode option to 'no', and then restarting the server. 3) If you started \
the server manually just for testing, restart it with the '--protected-mode no' option. 4) Setup a an authentication \
password for the default user. NOTE: You only need to do one of the above things in order for the server to start \
accepting connections from the outside.";

/// Whether the peer is on this machine.
pub fn is_local(peer: &Address) -> bool {
    match peer {
        Address::Ip(socket) => match socket.ip() {
            IpAddr::V4(ip) => ip.octets() == [127, 0, 0, 1],
            IpAddr::V6(ip) => ip == core::net::Ipv6Addr::LOCALHOST,
        },
        Address::Unix(_) => true,
    }
}

/// Why a new connection must be refused, as its error reply; `None` if it is accepted. `clients` and `bus` are the
/// numbers of existing client and cluster bus connections; `open`: no password is required.
pub fn refusal(
    config: &Config,
    open: bool,
    peer: &Address,
    clients: usize,
    bus: usize,
) -> Option<&'static str> {
    if clients + bus >= config.maxclients as usize {
        return Some(if config.cluster_enabled {
            "ERR max number of clients + cluster connections reached"
        } else {
            "ERR max number of clients reached"
        });
    }
    exposure(config, open, peer)
}

/// Why protected mode refuses a connection; `None` if it does not. `open`: no password is required.
pub fn exposure(config: &Config, open: bool, peer: &Address) -> Option<&'static str> {
    (config.protected_mode && open && !is_local(peer)).then_some(PROTECTED)
}

/// Whether a new client gets around what protects the server in place of a password: that its only port demands a
/// certificate, or that it has only a Unix socket. A browser does so through the web page, and a client of memcached
/// through a port without TLS. Such a client may not be a user that has `nopass`.
pub fn needs_password(config: &Config, listener: Listener, local: &Address) -> bool {
    let is_guarded = config.port == 0
        && match config.tls_port {
            0 => listener == Listener::Tcp && !config.unixsocket.is_empty(),
            _ => config.tls_auth_clients == TlsAuthClients::Yes,
        };
    is_guarded
        && match (listener, local) {
            (Listener::Tcp, _) => true,
            (Listener::Memcached, Address::Ip(local)) => !is_memcached_tls(config, local.port()),
            _ => false,
        }
}

/// Whether all of memcached's clients on this port use TLS.
fn is_memcached_tls(config: &Config, port: u16) -> bool {
    let has_port = |entry: &&str| entry.rsplit(':').next().map(str::parse) == Some(Ok(port));
    let further = || config.memcached_listen.split([' ', ',']).filter(has_port);
    let has_tls = port == config.memcached_tls_port || further().next().is_some();
    has_tls
        && ![config.memcached_port, config.memcached_udp_port].contains(&port)
        && further().all(|entry| entry.starts_with("tls:"))
}

/// Whether a client was idle for longer than `timeout` allows.
pub fn idle(session: &Session, config: &Config, now: Now) -> bool {
    let exempt = alert::REPLICA | alert::MONITORS | alert::TRUSTED | alert::CLOSING;
    let silent_ms = now.mono_ms().saturating_sub(session.active_ms);
    config.timeout > 0
        && session.alerts & (exempt | alert::SUBSCRIBED | alert::FORWARDED) == 0
        && session.blocked.is_none()
        && silent_ms / 1000 > u64::from(config.timeout)
}

/// The output limit before authentication: such a client gets only errors.
const MAX_UNAUTHENTICATED_OUTPUT: u64 = 32 << 10;

/// Output that no limit concerns: that of Redis's buffer for short replies, so that a low limit admits them.
pub const EXEMPT_OUTPUT: u64 = 16 << 10;

/// Further output counts in blocks of this size, as it does in Redis, so that the same replies exceed a limit.
const OUTPUT_BLOCK: u64 = 20 << 10;

/// Whether a client exceeds `client-output-buffer-limit`. Replicas have a limit of their own, in `replication`.
#[inline(always)]
pub fn overrun(session: &mut Session, config: &Config, now: Now) -> bool {
    !is_exempt(session) && exceeds_limit(session, config, now)
}

/// Whether a client has too little output for any limit, and had so before.
#[inline(always)]
pub fn is_exempt(session: &Session) -> bool {
    session.out.pending() <= EXEMPT_OUTPUT && session.above_soft_limit_since_ms.is_none()
}

fn exceeds_limit(session: &mut Session, config: &Config, now: Now) -> bool {
    if session.is(alert::UNAUTHENTICATED) && session.out.pending() > MAX_UNAUTHENTICATED_OUTPUT {
        return !session.is(alert::REPLICA | alert::CLOSING);
    }
    let limits = &config.client_output_buffer_limit;
    let limit = if session.is(alert::SUBSCRIBED) {
        limits.pubsub
    } else {
        limits.normal
    };
    if limit == OutputLimit::default() || session.is(alert::REPLICA | alert::CLOSING) {
        return false;
    }
    let waiting = session.out.pending().saturating_sub(EXEMPT_OUTPUT);
    let waiting = waiting.next_multiple_of(OUTPUT_BLOCK);
    let above = |bytes: u64| bytes > 0 && waiting > bytes;
    if !above(limit.soft_bytes) {
        session.above_soft_limit_since_ms = None;
        return above(limit.hard_bytes);
    }
    let since = *session
        .above_soft_limit_since_ms
        .get_or_insert(now.mono_ms());
    above(limit.hard_bytes) || now.mono_ms().saturating_sub(since) / 1000 > limit.soft_seconds
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::face::ConnId;

    #[test]
    fn clients_that_get_around_certificates_need_a_password() {
        let guarded = Config {
            port: 0,
            tls_port: 1,
            memcached_port: 2,
            memcached_tls_port: 3,
            memcached_listen: "tls:a:4 a:5 tls:b:6,c:6".into(),
            ..Config::default()
        };
        let asks = |config: &Config, listener, port| {
            let local = Address::Ip(([127, 0, 0, 1], port).into());
            needs_password(config, listener, &local)
        };
        let plain = (2..=6).filter(|&port| asks(&guarded, Listener::Memcached, port));
        assert!(plain.eq([2, 5, 6]));
        assert!(asks(&guarded, Listener::Tcp, 80) && !asks(&guarded, Listener::Tls, 1));

        let mut config = guarded.clone();
        config.tls_auth_clients = TlsAuthClients::Optional;
        assert!(!asks(&config, Listener::Tcp, 80));
        (config.tls_port, config.unixsocket) = (0, "/s".into());
        assert!(asks(&config, Listener::Tcp, 80) && !asks(&config, Listener::Memcached, 2));
        config.port = 6379;
        assert!(!asks(&config, Listener::Tcp, 80));
    }

    fn session() -> Session {
        let address = || Address::Unix("/s".into());
        Session::new(
            1,
            ConnId::accepted(0, 0),
            Listener::Unix,
            address(),
            address(),
            Now::default(),
        )
    }

    fn at_s(seconds: u64) -> Now {
        Now {
            mono_us: seconds * 1_000_000,
            unix_us: 0,
        }
    }

    #[test]
    fn protected_mode_and_maxclients_refuse_connections() {
        let mut config = Config::default();
        let far = Address::Ip(([10, 0, 0, 1], 1).into());
        let near = Address::Ip(([127, 0, 0, 1], 1).into());
        let refused = |open| refusal(&config, open, &far, 0, 0);
        assert!(refused(true).is_some_and(|e| e.starts_with("DENIED ")));
        assert_eq!(refusal(&config, true, &near, 0, 0), None);
        assert_eq!(refused(false), None);
        config.maxclients = 3;
        assert_eq!(refusal(&config, false, &far, 1, 1), None);
        assert_eq!(
            refusal(&config, false, &far, 2, 1),
            Some("ERR max number of clients reached")
        );
    }

    #[test]
    fn the_soft_limit_must_be_exceeded_continuously() {
        let mut config = Config::default();
        config.client_output_buffer_limit.normal = OutputLimit {
            hard_bytes: 10 * OUTPUT_BLOCK,
            soft_bytes: OUTPUT_BLOCK,
            soft_seconds: 5,
        };
        const BLOCK: usize = OUTPUT_BLOCK as usize;
        let mut session = session();
        session.out.raw(&[0; EXEMPT_OUTPUT as usize + BLOCK]);
        assert!(!overrun(&mut session, &config, at_s(0)));
        session.out.raw(&[0; 10]);
        assert!(!overrun(&mut session, &config, at_s(0)));
        assert!(!overrun(&mut session, &config, at_s(5)));
        session.out.advance(15);
        assert!(!overrun(&mut session, &config, at_s(6)));
        session.out.raw(&[0; 20]);
        assert!(!overrun(&mut session, &config, at_s(7)));
        assert!(overrun(&mut session, &config, at_s(13)));
        session.out.advance(25);
        assert!(!overrun(&mut session, &config, at_s(14)));
        session.out.raw(&[0; 9 * BLOCK]);
        assert!(!overrun(&mut session, &config, at_s(14)));
        session.out.raw(&[0; 11]);
        assert!(overrun(&mut session, &config, at_s(14)));
    }

    #[test]
    fn idle_time_counts_from_the_last_request() {
        let config = Config {
            timeout: 10,
            ..Config::default()
        };
        let mut session = session();
        assert!(!idle(&session, &config, at_s(10)));
        assert!(idle(&session, &config, at_s(11)));
        session.active_ms = 5_000;
        assert!(!idle(&session, &config, at_s(11)));
        session.set(alert::REPLICA, true);
        assert!(!idle(&session, &config, at_s(1000)));
    }
}
