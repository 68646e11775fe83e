//! TLS with rustls: creates the contexts for new connections from the `tls-…` directives.
//!
//! [`Tls::load`] reads all files again and creates either all three contexts or none. So CONFIG SET replaces them for
//! new connections, an invalid file changes nothing, and existing connections keep their context. Errors are logged,
//! with Redis's messages where it has any.
//!
//! ```text
//! clients   → our certificate; asks for theirs depending on tls-auth-clients
//! bus       → our certificate; always requires theirs
//! outgoing  ← to a primary or another node: sends the client certificate, or the server's if there is none
//! ```
//!
//! Differences to OpenSSL: there is no TLS 1.0 and 1.1, and there are no cipher suites without forward secrecy or with
//! finite-field Diffie-Hellman (so `tls-dh-params-file` has no effect).

mod identities;
mod sessions;
mod stream;
mod watch;

pub(crate) use stream::TlsStream;
pub(crate) use watch::FileWatch;

use crate::log::Logger;
use identities::Identities;
use reprise_engine::config::{Config, TlsAuthClients};
use reprise_engine::{CertificateReport, CertificatesReport};
use reprise_tls::verify::{ClientVerifier, ServerVerifier};
use reprise_tls::{Authorities, Certificate, files};
use rustls::client::Resumption;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::ServerName;
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoClientAuth, NoServerSessionStorage};
use rustls::sign::CertifiedKey;
use rustls::{
    ClientConfig, ClientConnection, Error, ServerConfig, ServerConnection,
    SupportedProtocolVersion, version,
};
use sessions::SessionCache;
use std::net::IpAddr;
use std::sync::Arc;

/// The contexts for new connections.
#[derive(Clone)]
pub(crate) struct Tls {
    clients: Arc<ServerConfig>,
    /// `None` without CA certificates, which the bus needs to authenticate its peers.
    bus: Option<Arc<ServerConfig>>,
    outgoing: Arc<ClientConfig>,
    /// When the contexts' certificates expire.
    pub report: CertificatesReport,
}

/// Whether any directive enables TLS.
pub(crate) fn wanted(config: &Config) -> bool {
    config.tls_port != 0
        || config.tls_replication
        || config.tls_cluster
        || crate::listen::has_memcached_tls(config)
}

impl Tls {
    /// Creates the contexts, or logs why that failed.
    pub(crate) fn load(config: &Config, log: &Logger) -> Option<Tls> {
        load(config, log).map_err(|why| log.warning(&why)).ok()
    }

    /// A server session for a connection from a client or on the cluster bus.
    pub(crate) fn accept(&self, bus: bool) -> Result<ServerConnection, Error> {
        let context = if bus {
            let without = || Error::General("no certificates of authorities".into());
            self.bus.as_ref().ok_or_else(without)?
        } else {
            &self.clients
        };
        ServerConnection::new(Arc::clone(context))
    }

    /// A client session for a connection to a peer.
    pub(crate) fn connect(&self, peer: IpAddr) -> Result<ClientConnection, Error> {
        ClientConnection::new(Arc::clone(&self.outgoing), ServerName::from(peer))
    }
}

fn load(config: &Config, log: &Logger) -> Result<Tls, String> {
    if config.tls_cert_file.is_empty() {
        return Err("No tls-cert-file configured!".into());
    }
    if config.tls_key_file.is_empty() {
        return Err("No tls-key-file configured!".into());
    }
    let known_authorities =
        !(config.tls_ca_cert_file.is_empty() && config.tls_ca_cert_dir.is_empty());
    let by_certificate = config.tls_auth_clients != TlsAuthClients::No;
    if (by_certificate || config.tls_cluster || config.tls_replication) && !known_authorities {
        return Err(
            "Either tls-ca-cert-file or tls-ca-cert-dir must be specified when tls-cluster, tls-replication or \
             tls-auth-clients are enabled!"
                .into(),
        );
    }
    let versions = versions(&config.tls_protocols)?;
    let mut provider = reprise_tls::provider(&config.tls_ciphers, &config.tls_ciphersuites)?;
    reprise_tls::keep_groups(&mut provider, &config.tls_groups)?;
    let provider = Arc::new(provider);
    let authorities = Arc::new(Authorities::load(
        &config.tls_ca_cert_file,
        &config.tls_ca_cert_dir,
    )?);
    if known_authorities && !authorities.has_anchor() {
        log.warning(
            "No peer's certificate can be verified: tls-ca-cert-file and tls-ca-cert-dir have no root certificate. Add \
             the root, or trust an intermediate authority alone: openssl x509 -addtrust anyExtendedKeyUsage -in FILE",
        );
    }
    let read = |cert: &str, key: &str, password: &[u8]| {
        identity(&provider, &authorities, cert, key, password)
    };
    let ours = Arc::new(Identities {
        main: read(
            &config.tls_cert_file,
            &config.tls_key_file,
            &config.tls_key_file_pass,
        )?,
        alternative: match (&config.tls_alt_cert_file[..], &config.tls_alt_key_file[..]) {
            ("", "") => None,
            ("", _) | (_, "") => {
                return Err("tls-alt-cert-file and tls-alt-key-file must be set together.".into());
            }
            (cert, key) => Some(read(cert, key, &config.tls_alt_key_file_pass)?),
        },
    });
    let as_client = match (
        &config.tls_client_cert_file[..],
        &config.tls_client_key_file[..],
    ) {
        ("", _) | (_, "") => Arc::clone(&ours),
        (cert, key) => Arc::new(Identities {
            main: read(cert, key, &config.tls_client_key_file_pass)?,
            alternative: None,
        }),
    };
    check_dh_params(config, log)?;
    let report = report(&ours.main, &as_client.main, &authorities);

    let maker = ServerContexts {
        config,
        provider: &provider,
        versions: &versions,
        ours: &ours,
        authorities: &authorities,
    };
    let bus = known_authorities
        .then(|| maker.make(TlsAuthClients::Yes, &config.tls_expected_peer_name))
        .transpose()?;
    let mut outgoing = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_protocol_versions(&versions)
        .map_err(unusable)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(
            ServerVerifier::new(Arc::clone(&authorities), &provider)
                .expecting(&config.tls_expected_peer_name),
        ))
        .with_client_cert_resolver(as_client);
    // Peers are IP addresses; and connections between servers are opened too rarely for session resumption to matter.
    outgoing.enable_sni = false;
    outgoing.resumption = Resumption::disabled();
    Ok(Tls {
        clients: maker.make(config.tls_auth_clients, "")?,
        bus,
        outgoing: Arc::new(outgoing),
        report,
    })
}

fn report(
    ours: &Arc<CertifiedKey>,
    as_client: &Arc<CertifiedKey>,
    authorities: &Authorities,
) -> CertificatesReport {
    let describe = |certificate: &Certificate| CertificateReport {
        serial: certificate.serial(),
        until_unix_s: certificate.until_unix_s(),
    };
    let own = |identity: &CertifiedKey| Some(describe(&Certificate::read(identity.cert.first()?)?));
    CertificatesReport {
        server: own(ours),
        client: own(as_client).filter(|_| !Arc::ptr_eq(ours, as_client)),
        authority: (authorities
            .certificates()
            .min_by_key(|certificate| certificate.until_unix_s()))
        .map(describe),
    }
}

/// The common part of the server contexts.
struct ServerContexts<'a> {
    config: &'a Config,
    provider: &'a Arc<CryptoProvider>,
    versions: &'a [&'static SupportedProtocolVersion],
    ours: &'a Arc<Identities>,
    authorities: &'a Arc<Authorities>,
}

impl ServerContexts<'_> {
    fn make(&self, auth: TlsAuthClients, names: &str) -> Result<Arc<ServerConfig>, String> {
        let verifier: Arc<dyn ClientCertVerifier> = match auth {
            TlsAuthClients::No => Arc::new(NoClientAuth),
            TlsAuthClients::Optional | TlsAuthClients::Yes => Arc::new(
                ClientVerifier::new(
                    Arc::clone(self.authorities),
                    auth == TlsAuthClients::Yes,
                    self.provider,
                )
                .expecting(names),
            ),
        };
        let mut made = ServerConfig::builder_with_provider(Arc::clone(self.provider))
            .with_protocol_versions(self.versions)
            .map_err(unusable)?
            .with_client_cert_verifier(verifier)
            .with_cert_resolver(Arc::<Identities>::clone(self.ours));
        made.ignore_client_order = self.config.tls_prefer_server_ciphers;
        if self.config.tls_session_caching {
            made.session_storage = Arc::new(SessionCache::new(
                self.config.tls_session_cache_size,
                self.config.tls_session_cache_timeout,
            ));
        } else {
            made.session_storage = Arc::new(NoServerSessionStorage {});
            made.send_tls13_tickets = 0;
        }
        Ok(Arc::new(made))
    }
}

fn unusable(error: Error) -> String {
    format!("Failed to configure TLS: {error}")
}

/// The versions in `tls-protocols` that rustls supports.
fn versions(protocols: &str) -> Result<Vec<&'static SupportedProtocolVersion>, String> {
    let mut found: Vec<&'static SupportedProtocolVersion> = Vec::new();
    for name in protocols.split(' ').filter(|name| !name.is_empty()) {
        let version = match name.to_ascii_lowercase().as_str() {
            "tlsv1.3" => &version::TLS13,
            "tlsv1.2" => &version::TLS12,
            "tlsv1" | "tlsv1.1" => continue,
            _ => {
                return Err(
                    "Invalid tls-protocols specified. Use a combination of 'TLSv1', 'TLSv1.1', 'TLSv1.2' and \
                     'TLSv1.3'."
                        .into(),
                );
            }
        };
        if !found.contains(&version) {
            found.push(version);
        }
    }
    match (found.is_empty(), protocols.trim().is_empty()) {
        (true, true) => Ok(vec![&version::TLS13, &version::TLS12]),
        (true, false) => Err(format!(
            "None of the tls-protocols '{protocols}' is supported: there are TLSv1.2 and TLSv1.3."
        )),
        _ => Ok(found),
    }
}

/// A certificate with its chain and key.
fn identity(
    provider: &CryptoProvider,
    authorities: &Authorities,
    cert_file: &str,
    key_file: &str,
    password: &[u8],
) -> Result<Arc<CertifiedKey>, String> {
    let no_cert = |why: String| format!("Failed to load certificate: {cert_file}: {why}");
    let no_key = |why: String| format!("Failed to load private key: {key_file}: {why}");
    let chain = files::certificates(cert_file).map_err(no_cert)?;
    let key = files::private_key(key_file, password).map_err(no_key)?;
    let made = reprise_tls::identity(chain, key, authorities, provider).map_err(no_key)?;
    Ok(Arc::new(made))
}

/// The parameters would have no effect, but a missing file is still an error.
fn check_dh_params(config: &Config, log: &Logger) -> Result<(), String> {
    let path = &config.tls_dh_params_file;
    if path.is_empty() {
        return Ok(());
    }
    files::read(path).map_err(|why| format!("Failed to load {path}: {why}"))?;
    log.notice(
        "tls-dh-params-file has no effect: no suite with finite-field Diffie-Hellman is supported.",
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tls_protocols_are_parsed() {
        let names = |text| {
            versions(text).map(|found| {
                found
                    .iter()
                    .map(|version| version.version)
                    .collect::<Vec<_>>()
            })
        };
        use rustls::ProtocolVersion::{TLSv1_2, TLSv1_3};
        assert_eq!(names("").unwrap(), [TLSv1_3, TLSv1_2]);
        assert_eq!(
            names("TLSv1.2  TLSv1.1 tlsv1.3").unwrap(),
            [TLSv1_2, TLSv1_3]
        );
        assert_eq!(names("TLSv1.2").unwrap(), [TLSv1_2]);
        assert!(names("TLSv1.1").unwrap_err().contains("None of"));
        assert!(names("SSLv3").unwrap_err().starts_with("Invalid"));
    }
}
