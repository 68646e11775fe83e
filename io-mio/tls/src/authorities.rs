//! The trusted certificates, and whether a peer's chain leads to one of them.
//!
//! libcrypto builds and validates the chain. [`beyond_libcrypto`] adds the checks that only OpenSSL has.

use crate::libcrypto::{Certificate, PublicKey, Purpose, Store, Validation, error_text};
use crate::{files, pss};
use aws_lc_sys as codes;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::{CertificateError, DistinguishedName, OtherError};
use std::collections::btree_map::{BTreeMap, Entry};
use std::ffi::c_int;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// The least sizes at OpenSSL's default security level, 2.
const MIN_MODULUS_BITS: c_int = 2048;
const MIN_CURVE_BITS: c_int = 224;
const MIN_HASH_BITS: c_int = 224;

/// Errors for which libcrypto has a code, but no text.
const WEAK_KEY: c_int = codes::X509_V_ERR_CA_KEY_TOO_SMALL;
const WEAK_HASH: c_int = codes::X509_V_ERR_CA_MD_TOO_WEAK;

/// The certificates of `tls-ca-cert-file` and `tls-ca-cert-dir`, or of the system.
#[derive(Debug, Default)]
pub struct Authorities {
    store: Store,
    by_der: BTreeMap<Vec<u8>, Certificate>,
}

impl Authorities {
    /// Reads a file and all files in a directory; either may be empty. An error is a line for the log.
    pub fn load(file: &str, dir: &str) -> Result<Authorities, String> {
        files::trusted(file, dir).map(Authorities::of)
    }

    /// Trusts those of the system's certificates that can be read. They vouch for the names of hosts.
    pub fn from_der(certificates: &[CertificateDer<'_>]) -> Authorities {
        let readable = (certificates.iter()).filter_map(|der| Certificate::read_trusted(der));
        let mut made = Authorities::of(readable);
        made.store.constrains_wildcards = true;
        made
    }

    fn of(certificates: impl IntoIterator<Item = Certificate>) -> Authorities {
        let mut made = Authorities::default();
        for certificate in certificates {
            // `openssl rehash` gives each file a second name.
            if let Entry::Vacant(place) = made.by_der.entry(certificate.to_der().to_vec()) {
                made.store.add(place.insert(certificate));
            }
        }
        made
    }

    /// All of them.
    pub fn certificates(&self) -> impl Iterator<Item = &Certificate> {
        self.by_der.values()
    }

    /// Whether this very certificate is among them.
    pub fn contains(&self, certificate: &[u8]) -> bool {
        self.by_der.contains_key(certificate)
    }

    /// Whether a chain can end at one of them. An intermediate authority is not enough, unless it is marked as trusted.
    pub fn has_anchor(&self) -> bool {
        self.certificates().any(|certificate| {
            let is_marked = |purpose| certificate.is_trusted_for(purpose) == Some(true);
            certificate.is_self_signed() || Purpose::ALL.into_iter().any(is_marked)
        })
    }

    pub(crate) fn subjects(&self) -> Vec<DistinguishedName> {
        let subject = |certificate: &Certificate| certificate.subject().into();
        self.certificates().map(subject).collect()
    }

    /// Adds the authorities between a single certificate and its root, as OpenSSL does: peers may know only the root.
    pub(crate) fn complete(&self, chain: &mut Vec<CertificateDer<'static>>) {
        if let [only] = &chain[..]
            && let Some(own) = Certificate::read(only)
        {
            // Whether the chain is valid is for the peers to say.
            let now = UnixTime::now().as_secs();
            let found = self.store.validate(&own, &[], false, Purpose::Server, now);
            let issuers = found.chain.iter().skip(1);
            chain.extend(
                (issuers.filter(|issuer| !issuer.is_self_signed())).map(Certificate::to_der),
            );
        }
    }

    /// Checks a peer's certificate, with the others that it has sent in any order.
    pub(crate) fn verify(
        &self,
        purpose: Purpose,
        own: &[u8],
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        let (peer, others, is_anchor) = match self.by_der.get(own) {
            // AWS-LC by itself would recognise this certificate only if its key may sign certificates.
            Some(trusted) if trusted.is_self_signed() => (trusted.clone(), Vec::new(), true),
            _ => {
                let peer = Certificate::read(own).ok_or(CertificateError::BadEncoding)?;
                let others = others.iter().filter_map(|der| Certificate::read(der));
                (peer, others.collect(), false)
            }
        };
        let validate = |peer: &Certificate, others: &[Certificate]| {
            (self.store).validate(peer, others, is_anchor, purpose, now.as_secs())
        };
        let mut validation = validate(&peer, &others);
        if validation.error.is_some()
            && !is_anchor
            && let Some(sent) = self.with_issuers(&peer, &others, now)
        {
            validation = validate(&sent[0], &sent[1..]);
        }
        let Validation { chain, error } = validation;
        match error.or_else(|| beyond_libcrypto(&chain, purpose, now.as_secs())) {
            None => Ok(()),
            Some((code, depth)) => Err(reason(code, chain.get(depth).unwrap_or(&peer), now)),
        }
    }

    /// The peer's certificate and the others, if libcrypto may have taken a namesake for the issuer of one of them.
    fn with_issuers(
        &self,
        peer: &Certificate,
        others: &[Certificate],
        now: UnixTime,
    ) -> Option<Vec<Certificate>> {
        let mut has_changed = false;
        let sent = std::iter::once(peer).chain(others).map(|certificate| {
            let candidates = self.certificates().chain(others);
            let copy = certificate.with_issuer_among(candidates, now.as_secs());
            has_changed |= copy.is_some();
            copy.unwrap_or_else(|| certificate.clone())
        });
        let sent = Vec::from_iter(sent);
        has_changed.then_some(sent)
    }
}

/// Finds an error, and its position, in a chain that libcrypto has accepted. AWS-LC has no security levels. It also does
/// not apply the path length of a root, nor the times and trust settings of each kind of anchor.
fn beyond_libcrypto(
    chain: &[Certificate],
    purpose: Purpose,
    unix_s: u64,
) -> Option<(c_int, usize)> {
    let mut authorities_below = 0;
    for (depth, certificate) in chain.iter().enumerate() {
        let is_anchor = depth + 1 == chain.len();
        let code = if has_weak_key(certificate) {
            WEAK_KEY
        } else if !is_anchor && has_weak_signature(certificate) {
            WEAK_HASH
        } else if (certificate.path_limit()).is_some_and(|limit| authorities_below > limit) {
            codes::X509_V_ERR_PATH_LENGTH_EXCEEDED
        } else if is_anchor && unix_s < certificate.since_unix_s() {
            codes::X509_V_ERR_CERT_NOT_YET_VALID
        } else if is_anchor && unix_s > certificate.until_unix_s() {
            codes::X509_V_ERR_CERT_HAS_EXPIRED
        } else if is_anchor && certificate.is_trusted_for(purpose) == Some(false) {
            codes::X509_V_ERR_CERT_REJECTED
        } else {
            authorities_below += usize::from(depth > 0 && !certificate.is_self_issued());
            continue;
        };
        return Some((code, depth));
    }
    None
}

fn has_weak_key(certificate: &Certificate) -> bool {
    match certificate.public_key() {
        Some(PublicKey::Modulus { bits }) => bits < MIN_MODULUS_BITS,
        Some(PublicKey::Curve { bits }) => bits < MIN_CURVE_BITS,
        Some(PublicKey::FixedSize) => false,
        None => true,
    }
}

fn has_weak_signature(certificate: &Certificate) -> bool {
    match certificate.signature_hash_bits() {
        Some(bits) => bits < MIN_HASH_BITS,
        None => pss::has_weak_hash(&certificate.signature_algorithm()),
    }
}

/// The error by which rustls chooses its alert, for an `X509_V_ERR_` code about a certificate.
fn reason(code: c_int, certificate: &Certificate, time: UnixTime) -> CertificateError {
    let at = |unix_s| UnixTime::since_unix_epoch(Duration::from_secs(unix_s));
    let other = |text| CertificateError::Other(OtherError(Arc::new(Refusal(text))));
    match code {
        codes::X509_V_ERR_CERT_HAS_EXPIRED => CertificateError::ExpiredContext {
            time,
            not_after: at(certificate.until_unix_s()),
        },
        codes::X509_V_ERR_CERT_NOT_YET_VALID => CertificateError::NotValidYetContext {
            time,
            not_before: at(certificate.since_unix_s()),
        },
        codes::X509_V_ERR_CERT_SIGNATURE_FAILURE => CertificateError::BadSignature,
        codes::X509_V_ERR_INVALID_PURPOSE => CertificateError::InvalidPurpose,
        codes::X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT
        | codes::X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN
        | codes::X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY => CertificateError::UnknownIssuer,
        codes::X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT => {
            other("the root of its authority is not among the trusted certificates")
        }
        WEAK_KEY => other("a key in the chain is too weak; RSA needs 2048 bits"),
        WEAK_HASH => other("a certificate in the chain is signed with SHA-1 or MD5"),
        _ => other(error_text(code)),
    }
}

/// A reason that rustls has no variant for. rustls prints it with `Debug`.
struct Refusal(&'static str);

impl fmt::Debug for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

impl std::error::Error for Refusal {}

#[cfg(test)]
mod tests;
