//! Where to connect and how: the options that all tools have.

use crate::tls::{Tls, TlsOptions};
use percent_encoding::percent_decode_str;
use std::ffi::OsString;
use std::fmt;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;
use std::time::Duration;

const DEFAULT_HOST: &str = "127.0.0.1";
const DEFAULT_PORT: u16 = 6379;

/// The address of a server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Address {
    /// A host name or an IP address, and a port.
    Tcp(String, u16),
    /// The path of a Unix socket.
    Unix(PathBuf),
}

impl Address {
    /// Parses `host:port`. An IPv6 address may be in brackets, or without them as servers write it.
    pub fn parse(text: &str) -> Option<Address> {
        let (host, port) = text.rsplit_once(':')?;
        Some(Address::Tcp(
            without_brackets(host).into(),
            port.parse().ok()?,
        ))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Address::Tcp(host, port) if host.contains(':') => write!(f, "[{host}]:{port}"),
            Address::Tcp(host, port) => write!(f, "{host}:{port}"),
            Address::Unix(path) => write!(f, "{}", path.display()),
        }
    }
}

fn without_brackets(host: &str) -> &str {
    let inside = host.strip_prefix('[').and_then(|h| h.strip_suffix(']'));
    inside.unwrap_or(host)
}

/// Which addresses of a host are tried first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Family {
    /// In the resolver's order.
    #[default]
    Any,
    /// IPv4.
    V4,
    /// IPv6.
    V6,
}

/// A server, and how to begin a session with it.
#[derive(Clone)]
pub(crate) struct Target {
    /// Where the server is.
    pub address: Address,
    /// For AUTH; counts only with a password.
    pub user: Option<Vec<u8>>,
    /// For AUTH.
    pub password: Option<Vec<u8>>,
    /// For CLIENT SETNAME.
    pub name: Option<Vec<u8>>,
    /// For SELECT.
    pub db: u32,
    /// Whether to send `HELLO 3`.
    pub resp3: bool,
    /// For connecting, with the TLS handshake.
    pub connect_timeout: Option<Duration>,
    /// See the type.
    pub family: Family,
    /// `None` without TLS.
    pub tls: Option<Tls>,
}

impl Target {
    /// These settings for another server, such as another node of a cluster.
    pub(crate) fn at(&self, address: Address) -> Target {
        Target {
            address,
            ..self.clone()
        }
    }
}

/// The options that name a server.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "Connection", about = None, long_about = None)]
pub(crate) struct TargetOptions {
    /// Host name or address of the server [default: 127.0.0.1]
    #[arg(short = 'h', value_name = "HOST")]
    pub host: Option<String>,
    /// The server's port [default: 6379]
    #[arg(short = 'p', value_name = "PORT", value_parser = |text: &str| text.trim().parse::<u16>())]
    pub port: Option<u16>,
    /// The server's Unix socket, instead of host and port
    #[arg(short = 's', value_name = "PATH")]
    pub socket: Option<PathBuf>,
    /// redis://[[user:]password@]host[:port][/db], or rediss:// for TLS; other options override its parts
    #[arg(short = 'u', value_name = "URI")]
    pub uri: Option<String>,
    /// The password
    #[arg(
        short = 'a',
        long = "pass",
        value_name = "PASSWORD",
        allow_hyphen_values = true
    )]
    pub password: Option<OsString>,
    /// The user whose password it is
    #[arg(long, value_name = "NAME")]
    pub user: Option<OsString>,
    /// See the type.
    #[command(flatten)]
    pub tls: TlsOptions,
}

impl TargetOptions {
    /// Reads the URI and the files for TLS. An error is a line for the user.
    pub(crate) fn resolve(&self) -> Result<Target, String> {
        let uri = self.uri.as_deref().map(Uri::parse).transpose()?;
        let uri = uri.unwrap_or_default();
        let host = self.host.clone().or(uri.host);
        let address = match &self.socket {
            Some(path) => Address::Unix(path.clone()),
            None => Address::Tcp(
                host.unwrap_or_else(|| DEFAULT_HOST.into()),
                self.port.or(uri.port).unwrap_or(DEFAULT_PORT),
            ),
        };
        let bytes = |text: &Option<OsString>| text.clone().map(OsString::into_vec);
        let tls = (self.tls.enabled || uri.tls).then(|| Tls::load(&self.tls));
        Ok(Target {
            address,
            user: bytes(&self.user).or(uri.user),
            password: bytes(&self.password).or(uri.password),
            name: None,
            db: uri.db,
            resp3: false,
            connect_timeout: None,
            family: Family::Any,
            tls: tls.transpose()?,
        })
    }
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Uri {
    tls: bool,
    user: Option<Vec<u8>>,
    password: Option<Vec<u8>>,
    host: Option<String>,
    port: Option<u16>,
    db: u32,
}

impl Uri {
    /// Errors do not quote the text: it may have a password.
    fn parse(text: &str) -> Result<Uri, String> {
        let (scheme, rest) = text.trim().split_once("://").unwrap_or_default();
        let tls = match scheme.to_ascii_lowercase().as_str() {
            "redis" | "valkey" => false,
            "rediss" | "valkeys" => true,
            _ => return Err("Invalid URI scheme".into()),
        };
        let (login, rest) = split_login(rest);
        // Unlike in other URIs, a single word is the password.
        let (user, password) = login.split_once(':').unwrap_or(("", login));
        // As in redis-cli, what applications add for their libraries is ignored: a query, a fragment, a namespace.
        let mut path = rest.split(['?', '#']).next().unwrap_or_default().split('/');
        let (server, db) = (
            path.next().unwrap_or_default(),
            path.next().unwrap_or_default(),
        );
        let (host, port) = match server.rsplit_once(':') {
            Some((host, port)) if !server.ends_with(']') => (host, Some(port)),
            _ => (server, None),
        };
        let decoded = |text: &str| (!text.is_empty()).then(|| percent_decode_str(text).collect());
        let port = port.map(str::parse).transpose();
        let db = if db.is_empty() { Ok(0) } else { db.parse() };
        Ok(Uri {
            tls,
            user: decoded(user),
            password: decoded(password),
            host: (!host.is_empty()).then(|| without_brackets(host).into()),
            port: port.map_err(|_| "Invalid port in the URI")?,
            db: db.map_err(|_| "Invalid database number in the URI")?,
        })
    }
}

/// Splits at the `@` that ends the login. People leave any character of a password unencoded, so that is the last one,
/// unless a query follows a login and a host with a port or a path.
fn split_login(text: &str) -> (&str, &str) {
    let before_query = text
        .split_once('?')
        .filter(|(_, query)| query.contains('='));
    let has_port_or_path = |(_, server): &(&str, &str)| {
        let port = server
            .split('/')
            .next()
            .and_then(|host| host.rsplit_once(':'));
        let db = server.split('/').nth(1);
        (port.map(|(_, port)| port).or(db)).is_some_and(|number| number.parse::<u16>().is_ok())
    };
    (before_query.and_then(|(before, _)| before.rsplit_once('@').filter(has_port_or_path)))
        .or_else(|| text.rsplit_once('@'))
        .unwrap_or(("", text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_part_of_a_uri_is_optional() {
        let whole = Uri {
            tls: true,
            user: Some(b"ann".to_vec()),
            password: Some(b"p@ss:/".to_vec()),
            host: Some("::1".into()),
            port: Some(7000),
            db: 3,
        };
        assert_eq!(Uri::parse("rediss://ann:p%40ss:/@[::1]:7000/3"), Ok(whole));
        assert_eq!(Uri::parse("redis://"), Ok(Uri::default()));
        assert_eq!(Uri::parse("redis://[::1]").unwrap().port, None);
        for text in ["redis://secret@db", "redis://:secret@db/"] {
            let uri = Uri::parse(text).unwrap();
            assert_eq!((uri.user, uri.password), (None, Some(b"secret".to_vec())));
        }
        for text in ["db:6379", "http://db", "redis://db:x", "redis://db/x"] {
            assert!(Uri::parse(text).is_err(), "{text}");
        }
    }
}
