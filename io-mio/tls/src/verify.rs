//! Verifies peers' certificates: one of the configured CAs must have signed them, or they are among those themselves.
//!
//! Host names are not checked when connecting to a server, because connections between servers use addresses; Redis
//! does the same.

use crate::authorities::{Authorities, Role};
use crate::certificate::Certificate;
use crate::signatures::verify_handshake;
use crate::{outline, pss};
use rustls::ProtocolVersion::{TLSv1_2, TLSv1_3};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore,
    SignatureScheme,
};
use std::sync::Arc;

/// Whether a certificate is for this host: by its alternative names, or without them by a domain as its common name.
pub fn is_for_host(certificate: &Certificate<'_>, host: &ServerName<'_>) -> bool {
    webpki::EndEntityCert::try_from(&outline::of_peer(certificate))
        .is_ok_and(|read| read.verify_is_valid_for_subject_name(host).is_ok())
}

/// The common part of both verifiers.
#[derive(Debug)]
struct Trust {
    authorities: Arc<Authorities>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Trust {
    fn new(authorities: Arc<Authorities>, provider: &CryptoProvider) -> Trust {
        Trust {
            authorities,
            algorithms: provider.signature_verification_algorithms,
        }
    }

    fn verify(
        &self,
        role: Role,
        own: &[u8],
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        (self.authorities).verify(role, own, others, now, &self.algorithms)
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
    /// A verifier that trusts the authorities of a store, which knows neither when they expire nor what they may sign.
    pub fn new(authorities: Arc<RootCertStore>, provider: &CryptoProvider) -> ServerVerifier {
        ServerVerifier::trusting(Arc::new(Authorities::from(&*authorities)), provider)
    }

    /// A verifier that trusts `authorities`.
    pub fn trusting(authorities: Arc<Authorities>, provider: &CryptoProvider) -> ServerVerifier {
        ServerVerifier(Trust::new(authorities, provider))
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
        (self.0).verify(Role::Server, end_entity, intermediates, now)?;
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
    /// See [`ClientVerifier::new`].
    rest: Option<Arc<dyn ClientCertVerifier>>,
}

impl ClientVerifier {
    /// A verifier that leaves all to `rest`, which has the same CAs, except for certificates of version 1.
    pub fn new(
        rest: Arc<dyn ClientCertVerifier>,
        authorities: Arc<RootCertStore>,
        provider: &CryptoProvider,
    ) -> ClientVerifier {
        ClientVerifier {
            trust: Trust::new(Arc::new(Authorities::from(&*authorities)), provider),
            is_mandatory: rest.client_auth_mandatory(),
            hints: rest.root_hint_subjects().to_vec(),
            rest: Some(rest),
        }
    }

    /// A verifier that trusts `authorities`. Unless it `is_mandatory`, clients need not send a certificate.
    pub fn trusting(
        authorities: Arc<Authorities>,
        is_mandatory: bool,
        provider: &CryptoProvider,
    ) -> ClientVerifier {
        ClientVerifier {
            hints: authorities.subjects(),
            trust: Trust::new(authorities, provider),
            is_mandatory,
            rest: None,
        }
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn offer_client_auth(&self) -> bool {
        (self.rest.as_ref()).is_none_or(|rest| rest.offer_client_auth())
    }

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
        if let Some(rest) = &self.rest
            && !Certificate::read(end_entity).is_some_and(|read| read.is_version_1)
        {
            return rest.verify_client_cert(end_entity, intermediates, now);
        }
        (self.trust).verify(Role::Client, end_entity, intermediates, now)?;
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
