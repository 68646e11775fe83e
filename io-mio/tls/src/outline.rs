//! Restates certificates so that webpki can judge all those that OpenSSL accepts.
//!
//! webpki finds chains, and checks their times, purposes and constraints. But it refuses version 1, a peer whose certificate
//! says that it is an authority (as `openssl req -x509` makes them), critical policies, and most of RSA-PSS. So it gets
//! an outline of each certificate: one of version 3 with the same names, times and extensions. The outline's "key" holds
//! the real key with its algorithm, its "signature" is the whole real certificate, and both name an algorithm of ours,
//! [`Originals`], which checks the real signature. Only outlines reach webpki, so none can come from a peer.

use crate::asn1::{BIT_STRING, OCTET_STRING, OID, SEQUENCE, explicit, wrap};
use crate::certificate::{BASIC_CONSTRAINTS, Certificate, DNS_NAME, SUBJECT_ALT_NAME};
use crate::signatures::Key;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm,
};

/// The name of [`Originals`]: 2.999, which is reserved for examples.
const ALGORITHM: &[u8] = &[OID, 2, 0x88, 0x37];

const VERSION_3: &[u8] = &[explicit(0), 3, 2, 1, 2];
const SERIAL: &[u8] = &[2, 1, 1];

/// certificatePolicies, policyMappings, policyConstraints, inhibitAnyPolicy. Redis asks for no policy, so OpenSSL accepts any.
const POLICIES: [&[u8]; 4] = [
    &[0x55, 29, 32],
    &[0x55, 29, 33],
    &[0x55, 29, 36],
    &[0x55, 29, 54],
];

/// The outline of a peer's own certificate.
pub fn of_peer(certificate: &Certificate<'_>) -> CertificateDer<'static> {
    let mut extensions = extensions(certificate, BASIC_CONSTRAINTS);
    // As in OpenSSL, a common name that looks like a domain is subject to name constraints, if there is no other name.
    let is_domain = |name: &&[u8]| {
        name.contains(&b'.')
            && (name.iter()).all(|c| c.is_ascii_alphanumeric() || b".-_".contains(c))
    };
    if certificate.extension(SUBJECT_ALT_NAME).is_none()
        && let Some(domain) = certificate.common_name().filter(is_domain)
    {
        let names = wrap(SEQUENCE, &[&wrap(DNS_NAME, &[domain])]);
        let (name, value) = (
            wrap(OID, &[SUBJECT_ALT_NAME]),
            wrap(OCTET_STRING, &[&names]),
        );
        extensions.extend(wrap(SEQUENCE, &[&name, &value]));
    }
    outline(certificate, &extensions)
}

/// The outline of an authority's certificate.
pub fn of_issuer(certificate: &Certificate<'_>) -> CertificateDer<'static> {
    outline(certificate, &extensions(certificate, &[]))
}

/// The content of an outline's key, from that of a real one.
pub fn key(real: &[u8]) -> Vec<u8> {
    [
        wrap(SEQUENCE, &[ALGORITHM]),
        wrap(BIT_STRING, &[&[0], real]),
    ]
    .concat()
}

fn extensions(certificate: &Certificate<'_>, without: &[u8]) -> Vec<u8> {
    (certificate.extensions.iter())
        .filter(|found| found.name != without && !POLICIES.contains(&found.name))
        .flat_map(|found| found.whole.iter().copied())
        .collect()
}

fn outline(real: &Certificate<'_>, extensions: &[u8]) -> CertificateDer<'static> {
    let algorithm = wrap(SEQUENCE, &[ALGORITHM]);
    let extensions = match extensions {
        [] => Vec::new(),
        some => wrap(explicit(3), &[&wrap(SEQUENCE, &[some])]),
    };
    let tbs = [
        VERSION_3,
        SERIAL,
        &algorithm,
        real.issuer.whole,
        real.validity.whole,
        real.subject.whole,
        &wrap(SEQUENCE, &[&key(real.key.value)]),
        &extensions,
    ];
    let signature = wrap(BIT_STRING, &[&[0], real.der]);
    wrap(SEQUENCE, &[&wrap(SEQUENCE, &tbs), &algorithm, &signature]).into()
}

/// The algorithm of outlines.
#[derive(Debug)]
pub struct Originals<'a> {
    pub known: &'a WebPkiSupportedAlgorithms,
    /// A certificate that is trusted as it is. As in OpenSSL, its signature of itself says nothing, and is not checked.
    pub trusted: Option<&'a [u8]>,
}

impl SignatureVerificationAlgorithm for Originals<'_> {
    fn verify_signature(&self, key: &[u8], _: &[u8], real: &[u8]) -> Result<(), InvalidSignature> {
        let certificate = Certificate::read(real).ok_or(InvalidSignature)?;
        let is_valid = self.trusted == Some(real) && certificate.key.value == key
            || Key::read(key).is_some_and(|key| key.has_signed(&certificate, self.known));
        is_valid.then_some(()).ok_or(InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        AlgorithmIdentifier::from_slice(ALGORITHM)
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        AlgorithmIdentifier::from_slice(ALGORITHM)
    }
}
