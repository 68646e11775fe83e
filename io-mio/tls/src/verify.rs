//! Verifies peers' certificates: their chains must lead to the configured CAs.
//!
//! Connections between servers use addresses. So, as in Redis, host names are checked only if some are expected.

use crate::authorities::Authorities;
use crate::libcrypto::{Certificate, Purpose};
use crate::pss;
use crate::signatures::verify_handshake;
use rustls::ProtocolVersion::{TLSv1_2, TLSv1_3};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use std::sync::Arc;

/// The common part of both verifiers.
#[derive(Debug)]
struct Trust {
    authorities: Arc<Authorities>,
    algorithms: WebPkiSupportedAlgorithms,
    /// The peer must have one of these, unless there are none.
    names: Vec<String>,
}

impl Trust {
    fn new(authorities: Arc<Authorities>, provider: &CryptoProvider) -> Trust {
        Trust {
            authorities,
            algorithms: provider.signature_verification_algorithms,
            names: Vec::new(),
        }
    }

    fn expect(&mut self, names: &str) {
        self.names = names.split_whitespace().map(String::from).collect();
    }

    fn check_name(&self, peer: &CertificateDer<'_>) -> Result<(), Error> {
        let has_one = |peer: Certificate| self.names.iter().any(|name| peer.has_name(name));
        match self.names.is_empty() || Certificate::read(peer).is_some_and(has_one) {
            true => Ok(()),
            false => Err(CertificateError::NotValidForName.into()),
        }
    }

    fn schemes(&self) -> Vec<SignatureScheme> {
        let ordinary = self.algorithms.supported_schemes();
        ordinary.into_iter().chain(pss::schemes()).collect()
    }
}

/// Verifies servers: accepts all certificates that one of the CAs has signed.
#[derive(Debug)]
pub struct ServerVerifier(Trust);

impl ServerVerifier {
    /// A verifier that trusts `authorities`.
    pub fn new(authorities: Arc<Authorities>, provider: &CryptoProvider) -> ServerVerifier {
        ServerVerifier(Trust::new(authorities, provider))
    }

    /// Accepts only certificates with one of these names between spaces, if there are any.
    #[must_use]
    pub fn expecting(mut self, names: &str) -> ServerVerifier {
        self.0.expect(names);
        self
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        (self.0.authorities).verify(Purpose::Server, end_entity, intermediates, now)?;
        self.0.check_name(end_entity)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_handshake(TLSv1_2, message, cert, dss, &self.0.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_handshake(TLSv1_3, message, cert, dss, &self.0.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.schemes()
    }
}

/// Verifies clients: accepts all certificates that one of the CAs has signed.
#[derive(Debug)]
pub struct ClientVerifier {
    trust: Trust,
    is_mandatory: bool,
    /// The names by which clients choose their certificate.
    hints: Vec<DistinguishedName>,
}

impl ClientVerifier {
    /// A verifier that trusts `authorities`. Unless it `is_mandatory`, clients need not send a certificate.
    pub fn new(
        authorities: Arc<Authorities>,
        is_mandatory: bool,
        provider: &CryptoProvider,
    ) -> ClientVerifier {
        ClientVerifier {
            hints: authorities.subjects(),
            trust: Trust::new(authorities, provider),
            is_mandatory,
        }
    }

    /// See [`ServerVerifier::expecting`].
    #[must_use]
    pub fn expecting(mut self, names: &str) -> ClientVerifier {
        self.trust.expect(names);
        self
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.is_mandatory
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.hints
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        (self.trust.authorities).verify(Purpose::Client, end_entity, intermediates, now)?;
        self.trust.check_name(end_entity)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_handshake(TLSv1_2, message, cert, dss, &self.trust.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_handshake(TLSv1_3, message, cert, dss, &self.trust.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.schemes()
    }
}
