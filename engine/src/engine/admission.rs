//! Which new connections are refused, and which need a password.

use alloc::string::ToString;

use crate::client::limits::is_local;
use crate::config::{Config, TlsAuthClients};
use crate::face::{Address, Listener};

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

/// Why a new connection must be refused, as its error reply; `None` if it is accepted. `clients` and `bus` are the
/// numbers of existing client and cluster bus connections; `open`: no password is required.
pub(crate) fn refusal(
    config: &Config,
    open: bool,
    peer: &Address,
    clients: usize,
    bus: usize,
) -> Option<&'static str> {
    let subnets = &config.priority_subnets;
    let has_priority = || {
        subnets.is_empty()
            || matches!(peer, Address::Ip(it) if subnets.contains(&it.ip().to_string()))
    };
    let free = (config.maxclients as usize).saturating_sub(clients + bus);
    if free == 0 || free <= config.maxclients_reserved as usize && !has_priority() {
        return Some(if config.cluster_enabled {
            "ERR max number of clients + cluster connections reached"
        } else {
            "ERR max number of clients reached"
        });
    }
    exposure(config, open, peer)
}

/// Why protected mode refuses a connection; `None` if it does not. `open`: no password is required.
pub(crate) fn exposure(config: &Config, open: bool, peer: &Address) -> Option<&'static str> {
    (config.protected_mode && open && !is_local(peer)).then_some(PROTECTED)
}

/// Whether a new client gets around what protects the server in place of a password: that its only port demands a
/// certificate, or that it has only a Unix socket. A browser does so through the web page, and a client of memcached
/// through a port without TLS. Such a client may not be a user that has `nopass`.
pub(crate) fn needs_password(config: &Config, listener: Listener, local: &Address) -> bool {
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

#[cfg(test)]
mod tests {
    use super::*;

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

    #[test]
    fn the_last_places_are_reserved_for_priority_subnets() {
        let mut config = Config::default();
        (config.maxclients, config.maxclients_reserved) = (5, 2);
        let places = |config: &Config| {
            [10, 11].map(|net| {
                let peer = Address::Ip(([net, 0, 0, 1], 1).into());
                (0..9)
                    .filter(|clients| refusal(config, false, &peer, *clients, 0).is_none())
                    .count()
            })
        };
        assert_eq!(places(&config), [5, 5]);
        config.priority_subnets = crate::config::Networks::parse(&[b"10.0.0.0/8"]).unwrap();
        assert_eq!(places(&config), [5, 3]);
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
}
