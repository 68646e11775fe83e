//! Keys that are for RSA-PSS alone (`openssl genpkey -algorithm RSA-PSS`), which rustls lacks. They need TLS 1.3: in 1.2,
//! rustls lets no server use their schemes.
//!
//! ```text
//! algorithm  := SEQUENCE { id-RSASSA-PSS, parameters? }
//! parameters := SEQUENCE { [0] hash?, [1] mask function?, [2] salt length?, … }
//! ```
//!
//! Sources: RFC 4055, section 3.1; RFC 8446, section 4.2.3.

use aws_lc_rs::signature::{self, RsaParameters};
use pkcs8::der::asn1::ContextSpecific;
use pkcs8::der::{Decode, SliceReader, TagNumber};
use pkcs8::{AlgorithmIdentifierRef, ObjectIdentifier, PrivateKeyInfoRef};
use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::{PrivateKeyDer, SubjectPublicKeyInfoDer};
use rustls::sign::{Signer, SigningKey};
use rustls::{Error, SignatureAlgorithm, SignatureScheme};
use std::sync::Arc;

/// id-RSASSA-PSS.
pub(crate) const NAME: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.10");

/// The names of the SHA-2 and SHA-3 functions are below this one.
const NIST_HASHES: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.16.840.1.101.3.4.2");

struct Hash {
    name: ObjectIdentifier,
    /// The scheme for keys of RSA-PSS, and the one that makes the same signatures with ordinary keys.
    scheme: SignatureScheme,
    ordinary: SignatureScheme,
    verifier: &'static RsaParameters,
}

static HASHES: [Hash; 3] = [
    Hash {
        name: ObjectIdentifier::new_unwrap("2.16.840.1.101.3.4.2.1"),
        scheme: SignatureScheme::Unknown(0x0809),
        ordinary: SignatureScheme::RSA_PSS_SHA256,
        verifier: &signature::RSA_PSS_2048_8192_SHA256,
    },
    Hash {
        name: ObjectIdentifier::new_unwrap("2.16.840.1.101.3.4.2.2"),
        scheme: SignatureScheme::Unknown(0x080A),
        ordinary: SignatureScheme::RSA_PSS_SHA384,
        verifier: &signature::RSA_PSS_2048_8192_SHA384,
    },
    Hash {
        name: ObjectIdentifier::new_unwrap("2.16.840.1.101.3.4.2.3"),
        scheme: SignatureScheme::Unknown(0x080B),
        ordinary: SignatureScheme::RSA_PSS_SHA512,
        verifier: &signature::RSA_PSS_2048_8192_SHA512,
    },
];

/// TLS's signature schemes for keys of RSA-PSS.
pub(crate) fn schemes() -> impl Iterator<Item = SignatureScheme> {
    HASHES.iter().map(|hash| hash.scheme)
}

/// Whether the algorithm of a signature, in DER, is RSA-PSS with SHA-1, which is its default, or with an older hash.
pub(crate) fn has_weak_hash(algorithm: &[u8]) -> bool {
    let Ok(algorithm) = AlgorithmIdentifierRef::from_der(algorithm) else {
        return true;
    };
    algorithm.oid == NAME
        && hash_name(algorithm).is_none_or(|name| name.parent() != Some(NIST_HASHES))
}

fn hash_name(algorithm: AlgorithmIdentifierRef<'_>) -> Option<ObjectIdentifier> {
    let mut parameters = SliceReader::new(algorithm.parameters?.value()).ok()?;
    let hash = ContextSpecific::<AlgorithmIdentifierRef<'_>>::decode_explicit(
        &mut parameters,
        TagNumber(0),
    );
    Some(hash.ok()??.value.oid)
}

/// What verifies a handshake that a key of RSA-PSS has signed.
pub(crate) fn handshake_verifier(scheme: SignatureScheme) -> Option<&'static RsaParameters> {
    let found = HASHES.iter().find(|hash| hash.scheme == scheme);
    found.map(|hash| hash.verifier)
}

/// A private key of RSA-PSS: an ordinary one that signs under other names.
#[derive(Debug)]
pub(crate) struct Key {
    ordinary: Arc<dyn SigningKey>,
    /// The only scheme, if the certificate names a hash.
    only: Option<SignatureScheme>,
}

impl Key {
    /// `None` unless the key is usable, and its certificate names RSA-PSS as its `algorithm`.
    pub(crate) fn read(
        key: &PrivateKeyDer<'_>,
        algorithm: AlgorithmIdentifierRef<'_>,
    ) -> Option<Key> {
        let inner = match key {
            _ if algorithm.oid != NAME => return None,
            PrivateKeyDer::Pkcs1(key) => key.secret_pkcs1_der(),
            _ => (PrivateKeyInfoRef::from_der(key.secret_der())
                .ok()?
                .private_key)
                .as_bytes(),
        };
        let hash =
            hash_name(algorithm).and_then(|name| HASHES.iter().find(|hash| hash.name == name));
        Some(Key {
            ordinary: any_supported_type(&PrivateKeyDer::Pkcs1(inner.into())).ok()?,
            only: hash.map(|hash| hash.scheme),
        })
    }
}

impl SigningKey for Key {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        let fits =
            |scheme| offered.contains(&scheme) && self.only.is_none_or(|only| only == scheme);
        let hash = HASHES.iter().find(|hash| fits(hash.scheme))?;
        let signer = self.ordinary.choose_scheme(&[hash.ordinary])?;
        Some(Box::new(Renamed(signer, hash.scheme)))
    }

    fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'_>> {
        self.ordinary.public_key()
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::RSA
    }
}

#[derive(Debug)]
struct Renamed(Box<dyn Signer>, SignatureScheme);

impl Signer for Renamed {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        self.0.sign(message)
    }

    fn scheme(&self) -> SignatureScheme {
        self.1
    }
}
