//! Checks signatures of certificates and of handshakes.

use crate::asn1::{self, Element};
use crate::certificate::Certificate;
use crate::pss;
use aws_lc_rs::signature::VerificationAlgorithm;
use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::SignatureVerificationAlgorithm;
use rustls::{CertificateError, DigitallySignedStruct, Error, ProtocolVersion};

/// A public key.
pub struct Key<'a> {
    algorithm: Element<'a>,
    pub bits: &'a [u8],
}

impl<'a> Key<'a> {
    /// Reads the content of a SubjectPublicKeyInfo.
    pub fn read(content: &'a [u8]) -> Option<Key<'a>> {
        let [algorithm, bits] = asn1::elements(content)?.try_into().ok()?;
        let bits = bits.bits()?;
        Some(Key { algorithm, bits })
    }

    /// Whether the certificate has a signature of this key, in an algorithm that is not broken.
    pub fn has_signed(&self, signed: &Certificate<'_>, known: &WebPkiSupportedAlgorithms) -> bool {
        let (message, signature) = (signed.tbs, signed.signature);
        if pss::is_named(signed.algorithm) {
            return pss::certificate_verifier(signed.algorithm, self.algorithm).is_some_and(
                |verifier| verifier.verify_sig(self.bits, message, signature).is_ok(),
            );
        }
        (known.all.iter())
            .filter(|algorithm| algorithm.signature_alg_id().as_ref() == signed.algorithm.value)
            .any(|algorithm| self.verifies(*algorithm, message, signature))
    }

    fn verifies(
        &self,
        algorithm: &dyn SignatureVerificationAlgorithm,
        message: &[u8],
        signature: &[u8],
    ) -> bool {
        algorithm.public_key_alg_id().as_ref() == self.algorithm.value
            && (algorithm.verify_signature(self.bits, message, signature)).is_ok()
    }
}

/// Checks that the peer has the private key of its certificate.
pub fn verify_handshake(
    version: ProtocolVersion,
    message: &[u8],
    certificate: &[u8],
    signed: &DigitallySignedStruct,
    known: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    let certificate = Certificate::read(certificate).ok_or(CertificateError::BadEncoding)?;
    let key = Key::read(certificate.key.value).ok_or(CertificateError::BadEncoding)?;
    let is_valid = if pss::is_named(key.algorithm) {
        pss::handshake_verifier(signed.scheme).is_some_and(|verifier| {
            verifier
                .verify_sig(key.bits, message, signed.signature())
                .is_ok()
        })
    } else if version == ProtocolVersion::TLSv1_2 {
        (known.mapping.iter())
            .filter(|(scheme, _)| *scheme == signed.scheme)
            .flat_map(|(_, algorithms)| *algorithms)
            .any(|algorithm| key.verifies(*algorithm, message, signed.signature()))
    } else {
        let key = certificate.key.whole.into();
        return verify_tls13_signature_with_raw_key(message, &key, signed, known);
    };
    (is_valid.then(HandshakeSignatureValid::assertion)).ok_or(CertificateError::BadSignature.into())
}
