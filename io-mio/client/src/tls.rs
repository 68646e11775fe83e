//! TLS towards a server: the options, and how its certificate is checked.

use crate::password;
use reprise_tls::verify::ServerVerifier;
use reprise_tls::{Authorities, Certificate, files};
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::sign::SingleCertAndKey;
use rustls::{
    CertificateError, ClientConfig, ClientConnection, DigitallySignedStruct, Error, SignatureScheme,
};
use std::sync::Arc;

/// The options for TLS.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "TLS", about = None, long_about = None)]
pub(crate) struct TlsOptions {
    /// Connect with TLS
    #[arg(long = "tls")]
    pub enabled: bool,
    /// The name to ask the server for, and to expect in its certificate [default: the host]
    #[arg(long, value_name = "HOST")]
    sni: Option<String>,
    /// Trust the authorities in this file [default: those of the system]
    #[arg(long, value_name = "FILE")]
    cacert: Option<String>,
    /// Trust the authorities in this directory
    #[arg(long, value_name = "DIR")]
    cacertdir: Option<String>,
    /// Accept a trusted certificate that is for another host, as redis-cli does
    #[arg(long)]
    no_verify_hostname: bool,
    /// Accept any certificate
    #[arg(long)]
    insecure: bool,
    /// The certificate to authenticate with
    #[arg(long, value_name = "FILE")]
    cert: Option<String>,
    /// The private key of the certificate
    #[arg(long, value_name = "FILE")]
    key: Option<String>,
    /// Cipher suites for TLS 1.2, in OpenSSL's notation
    #[arg(long, value_name = "LIST")]
    tls_ciphers: Option<String>,
    /// Cipher suites for TLS 1.3, separated by colons
    #[arg(long, value_name = "LIST")]
    tls_ciphersuites: Option<String>,
}

/// What is needed to begin TLS connections.
#[derive(Clone)]
pub(crate) struct Tls {
    config: Arc<ClientConfig>,
    name: Option<String>,
}

impl Tls {
    /// Reads the files. An error is a line for the user.
    pub(crate) fn load(options: &TlsOptions) -> Result<Tls, String> {
        let text = |option: &Option<String>| option.clone().unwrap_or_default();
        let (ciphers, ciphersuites) = (text(&options.tls_ciphers), text(&options.tls_ciphersuites));
        let provider = Arc::new(reprise_tls::provider(&ciphers, &ciphersuites)?);
        let (authorities, check) = match (&options.cacert, &options.cacertdir) {
            _ if options.insecure => (Authorities::default(), Check::Nothing),
            (None, None) => (system_authorities(), Check::IssuerAndName),
            (file, dir) => (
                Authorities::load(&text(file), &text(dir))?,
                Check::PrivateIssuerAndName,
            ),
        };
        let authorities = Arc::new(authorities);
        let verifier = Verifier {
            issuer: ServerVerifier::new(Arc::clone(&authorities), &provider),
            authorities: Arc::clone(&authorities),
            check: if options.no_verify_hostname {
                check.min(Check::Issuer)
            } else {
                check
            },
        };
        let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match (&options.cert, &options.key) {
            (Some(cert), Some(key)) => {
                let identity = identity(cert, key, &authorities, &provider)?;
                builder.with_client_cert_resolver(Arc::new(identity))
            }
            (None, None) => builder.with_no_client_auth(),
            _ => return Err("Options --cert and --key must be given together".into()),
        };
        // As with Redis's tools, each connection costs a full handshake, which `benchmark -k 0` measures.
        config.resumption = Resumption::disabled();
        Ok(Tls {
            config: Arc::new(config),
            name: options.sni.clone(),
        })
    }

    /// A session with a host, before its handshake.
    pub(crate) fn begin(&self, host: &str) -> Result<ClientConnection, Error> {
        let name = self.name.as_deref().unwrap_or(host);
        let name = ServerName::try_from(name.to_owned()).map_err(|_| {
            Error::General(format!("'{name}' is no host name; give one with --sni"))
        })?;
        ClientConnection::new(Arc::clone(&self.config), name)
    }
}

/// A certificate with its key. Asks for the pass phrase of an encrypted key.
fn identity(
    cert: &str,
    key: &str,
    authorities: &Authorities,
    provider: &CryptoProvider,
) -> Result<SingleCertAndKey, String> {
    let chain = files::certificates(cert)
        .map_err(|why| format!("Invalid client certificate {cert}: {why}"))?;
    let ask = || match password::ask_terminal_first("Enter PEM pass phrase:") {
        Ok(Some(phrase)) => Ok(phrase),
        Ok(None) => Err("it is encrypted, and no pass phrase was given".into()),
        Err(error) => Err(reprise_tls::words(&error)),
    };
    files::private_key_asking(key, ask)
        .and_then(|key| reprise_tls::identity(chain, key, authorities, provider))
        .map(SingleCertAndKey::from)
        .map_err(|why| format!("Invalid private key {key}: {why}"))
}

fn system_authorities() -> Authorities {
    Authorities::from_der(&rustls_native_certs::load_native_certs().certs)
}

/// What is checked, from the least to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Check {
    Nothing,
    Issuer,
    /// With the user's own authorities: see [`Verifier::needs_no_name`].
    PrivateIssuerAndName,
    IssuerAndName,
}

#[derive(Debug)]
struct Verifier {
    issuer: ServerVerifier,
    authorities: Arc<Authorities>,
    check: Check,
}

impl Verifier {
    /// redis-cli checks no names. So private certificates often have none, and health checks call the server `localhost`.
    /// A certificate that the user trusts by itself can belong to no other server.
    fn needs_no_name(&self, der: &[u8], read: &Certificate, host: &ServerName<'_>) -> bool {
        let is_local = ["localhost", "127.0.0.1", "::1"].contains(&&*host.to_str());
        match self.check {
            Check::Nothing | Check::Issuer => true,
            Check::PrivateIssuerAndName => {
                is_local || !read.names_hosts() || self.authorities.contains(der)
            }
            Check::IssuerAndName => false,
        }
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.check != Check::Nothing {
            (self.issuer).verify_server_cert(certificate, intermediates, name, ocsp, now)?;
        }
        let read = Certificate::read(certificate).ok_or(CertificateError::BadEncoding)?;
        if !self.needs_no_name(certificate, &read, name) && !read.is_for_host(name) {
            return Err(Error::General(format!(
                "the certificate is not for {}; name the server with --sni, or use --no-verify-hostname",
                name.to_str()
            )));
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        (self.issuer).verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        (self.issuer).verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.issuer.supported_verify_schemes()
    }
}
