//! TLS towards a server: the options, and how its certificate is checked.

use reprise_tls::verify::ServerVerifier;
use reprise_tls::{files, suites};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, verify_server_name};
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{
    ClientConfig, ClientConnection, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};
use std::sync::Arc;

/// The options for TLS.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "TLS", about = None, long_about = None)]
pub struct TlsOptions {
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
    #[arg(long, value_name = "FILE", requires = "key")]
    cert: Option<String>,
    /// Its private key
    #[arg(long, value_name = "FILE", requires = "cert")]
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
pub struct Tls {
    config: Arc<ClientConfig>,
    name: Option<String>,
}

impl Tls {
    /// Reads the files. An error is a line for the user.
    pub fn load(options: &TlsOptions) -> Result<Tls, String> {
        let text = |option: &Option<String>| option.clone().unwrap_or_default();
        let (ciphers, ciphersuites) = (text(&options.tls_ciphers), text(&options.tls_ciphersuites));
        let provider = CryptoProvider {
            cipher_suites: suites::selected(&ciphers, &ciphersuites)?,
            ..ring::default_provider()
        };
        let check = match (options.insecure, options.no_verify_hostname) {
            (true, _) => Check::Nothing,
            (false, true) => Check::Issuer,
            (false, false) => Check::IssuerAndName,
        };
        let authorities = match (&options.cacert, &options.cacertdir) {
            _ if check == Check::Nothing => RootCertStore::empty(),
            (None, None) => system_authorities(),
            (file, dir) => files::authorities(&text(file), &text(dir))?,
        };
        let issuer = ServerVerifier::new(Arc::new(authorities), &provider);
        let builder = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Verifier { issuer, check }));
        let mut config = match options.cert.as_ref().zip(options.key.as_ref()) {
            Some((cert, key)) => builder.with_client_cert_resolver(Arc::new(identity(cert, key)?)),
            None => builder.with_no_client_auth(),
        };
        // As with Redis's tools, each connection costs a full handshake, which `benchmark -k 0` measures.
        config.resumption = Resumption::disabled();
        Ok(Tls {
            config: Arc::new(config),
            name: options.sni.clone(),
        })
    }

    /// A session with a host, before its handshake.
    pub fn begin(&self, host: &str) -> Result<ClientConnection, Error> {
        let name = self.name.as_deref().unwrap_or(host);
        let name = ServerName::try_from(name.to_owned()).map_err(|_| {
            Error::General(format!("'{name}' is no host name; give one with --sni"))
        })?;
        ClientConnection::new(Arc::clone(&self.config), name)
    }
}

/// A certificate with its key. They are not compared, because rustls cannot parse a certificate of version 1.
fn identity(cert: &str, key: &str) -> Result<SingleCertAndKey, String> {
    let chain = files::certificates(cert)
        .map_err(|why| format!("Invalid client certificate {cert}: {why}"))?;
    let signer = files::private_key(key, b"")
        .and_then(|key| ring::sign::any_supported_type(&key).map_err(|error| error.to_string()))
        .map_err(|why| format!("Invalid private key {key}: {why}"))?;
    Ok(CertifiedKey::new(chain, signer).into())
}

fn system_authorities() -> RootCertStore {
    let mut store = RootCertStore::empty();
    store.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    store
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Check {
    Nothing,
    Issuer,
    IssuerAndName,
}

#[derive(Debug)]
struct Verifier {
    issuer: ServerVerifier,
    check: Check,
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
        if self.check == Check::IssuerAndName {
            // A certificate of version 1 cannot be parsed here, and has no names.
            let parsed = ParsedCertificate::try_from(certificate);
            if parsed
                .and_then(|parsed| verify_server_name(&parsed, name))
                .is_err()
            {
                return Err(Error::General(format!(
                    "the certificate is not for {}; name the server with --sni, or use --no-verify-hostname",
                    name.to_str()
                )));
            }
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
