//! Checks the signature of a handshake. rustls's own functions would refuse certificates of version 1 and keys of RSA-PSS.

use crate::libcrypto::Certificate;
use crate::pss;
use aws_lc_rs::signature::VerificationAlgorithm;
use pkcs8::SubjectPublicKeyInfoRef;
use pkcs8::der::asn1::AnyRef;
use pkcs8::der::{Decode, Encode};
use rustls::CertificateError::{BadEncoding, BadSignature};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::{DigitallySignedStruct, Error, ProtocolVersion};

/// Checks that the peer has the private key of its certificate.
pub(crate) fn verify_handshake(
    version: ProtocolVersion,
    message: &[u8],
    certificate: &[u8],
    signed: &DigitallySignedStruct,
    known: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    let der = (Certificate::read(certificate).ok_or(BadEncoding)?).public_key_info();
    let key = SubjectPublicKeyInfoRef::from_der(&der).map_err(|_| BadEncoding)?;
    let bits = key.subject_public_key.as_bytes().ok_or(BadEncoding)?;
    let signature = signed.signature();
    let is_valid = if key.algorithm.oid == pss::NAME {
        pss::handshake_verifier(signed.scheme)
            .is_some_and(|verifier| verifier.verify_sig(bits, message, signature).is_ok())
    } else if version == ProtocolVersion::TLSv1_2 {
        let key_algorithm = key.algorithm.to_der().map_err(|_| BadEncoding)?;
        let key_algorithm = AnyRef::from_der(&key_algorithm).map_err(|_| BadEncoding)?;
        (known.mapping.iter())
            .filter(|(scheme, _)| *scheme == signed.scheme)
            .flat_map(|(_, algorithms)| *algorithms)
            .filter(|algorithm| algorithm.public_key_alg_id().as_ref() == key_algorithm.value())
            .any(|algorithm| algorithm.verify_signature(bits, message, signature).is_ok())
    } else {
        return verify_tls13_signature_with_raw_key(message, &der[..].into(), signed, known);
    };
    (is_valid.then(HandshakeSignatureValid::assertion)).ok_or(BadSignature.into())
}
