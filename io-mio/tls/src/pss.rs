//! RSA-PSS where rustls has none: keys that are for it alone (`openssl genpkey -algorithm RSA-PSS`), and certificates that
//! are signed with a salt of any length. Such keys need TLS 1.3: in 1.2, rustls lets no server use their schemes.
//!
//! ```text
//! algorithm  := SEQUENCE { id-RSASSA-PSS, parameters? }
//! parameters := SEQUENCE { [0] hash?, [1] mask function?, [2] salt length?, … }
//! ```
//!
//! Sources: RFC 4055, section 3.1; RFC 8446, section 4.2.3.

use crate::asn1::{self, Element, explicit};
use aws_lc_rs::signature::{self, RsaParameters, RsaPssSaltLength};
use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::{PrivateKeyDer, SubjectPublicKeyInfoDer, alg_id};
use rustls::sign::{Signer, SigningKey};
use rustls::{Error, SignatureAlgorithm, SignatureScheme};
use std::sync::Arc;

/// id-RSASSA-PSS, 1.2.840.113549.1.1.10.
const NAME: &[u8] = &[0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 1, 1, 10];

/// The names of the SHA-2 functions begin with 2.16.840.1.101.3.4.2.
const SHA2: &[u8] = &[0x60, 0x86, 0x48, 1, 0x65, 3, 4, 2];

const DEFAULT_SALT_BYTES: u32 = 20;

struct Hash {
    /// The last number of its name.
    number: u8,
    /// The scheme for keys of RSA-PSS, and the one that makes the same signatures with ordinary keys.
    scheme: SignatureScheme,
    ordinary: SignatureScheme,
    verifier: &'static RsaParameters,
}

static HASHES: [Hash; 3] = [
    Hash {
        number: 1,
        scheme: SignatureScheme::Unknown(0x0809),
        ordinary: SignatureScheme::RSA_PSS_SHA256,
        verifier: &signature::RSA_PSS_2048_8192_SHA256,
    },
    Hash {
        number: 2,
        scheme: SignatureScheme::Unknown(0x080A),
        ordinary: SignatureScheme::RSA_PSS_SHA384,
        verifier: &signature::RSA_PSS_2048_8192_SHA384,
    },
    Hash {
        number: 3,
        scheme: SignatureScheme::Unknown(0x080B),
        ordinary: SignatureScheme::RSA_PSS_SHA512,
        verifier: &signature::RSA_PSS_2048_8192_SHA512,
    },
];

/// TLS's signature schemes for keys of RSA-PSS.
pub fn schemes() -> impl Iterator<Item = SignatureScheme> {
    HASHES.iter().map(|hash| hash.scheme)
}

/// Whether the algorithm of a key or a signature is RSA-PSS.
pub fn is_named(algorithm: Element<'_>) -> bool {
    (algorithm.inside()).is_some_and(|fields| fields.first().is_some_and(|id| id.value == NAME))
}

fn parameter(algorithm: Element<'_>, number: u8) -> Option<Element<'_>> {
    let all = algorithm.inside()?.get(1)?.inside()?;
    let found = all.iter().find(|field| field.tag() == explicit(number))?;
    Element::read(found.value)
}

fn named_hash(algorithm: Element<'_>) -> Option<&'static Hash> {
    let name = parameter(algorithm, 0)?.inside()?.first()?.value;
    (HASHES.iter()).find(|hash| name.strip_prefix(SHA2) == Some(&[hash.number]))
}

/// What verifies a certificate that is signed with this algorithm by a key of that one.
pub fn certificate_verifier(
    algorithm: Element<'_>,
    key_algorithm: Element<'_>,
) -> Option<RsaParameters> {
    if !is_named(key_algorithm) && key_algorithm.value != alg_id::RSA_ENCRYPTION.as_ref() {
        return None;
    }
    let salt = parameter(algorithm, 2).map_or(Some(DEFAULT_SALT_BYTES), |salt| salt.number())?;
    let salt = RsaPssSaltLength::Custom(salt.try_into().ok()?);
    Some(
        named_hash(algorithm)?
            .verifier
            .copy_with_pss_salt_length(salt),
    )
}

/// What verifies a handshake that a key of RSA-PSS has signed.
pub fn handshake_verifier(scheme: SignatureScheme) -> Option<&'static RsaParameters> {
    let found = HASHES.iter().find(|hash| hash.scheme == scheme);
    found.map(|hash| hash.verifier)
}

/// A private key of RSA-PSS: an ordinary one that signs under other names.
#[derive(Debug)]
pub struct Key {
    ordinary: Arc<dyn SigningKey>,
    /// The only scheme, if the key names its hash.
    only: Option<SignatureScheme>,
}

impl Key {
    /// `None` if this is no usable key of RSA-PSS.
    pub fn read(key: &PrivateKeyDer<'_>) -> Option<Key> {
        let [_version, algorithm, inner, ..] = asn1::fields(key.secret_der())?[..] else {
            return None;
        };
        let inner = is_named(algorithm).then(|| PrivateKeyDer::Pkcs1(inner.value.into()))?;
        Some(Key {
            ordinary: any_supported_type(&inner).ok()?,
            only: named_hash(algorithm).map(|hash| hash.scheme),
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
