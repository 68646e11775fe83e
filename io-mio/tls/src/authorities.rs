//! The trusted certificates, and whether a peer's chain leads to one of them.

use crate::asn1::{self, explicit};
use crate::certificate::Certificate;
use crate::files::{self, Entry};
use crate::outline::{self, Originals};
use crate::signatures::Key;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, TrustAnchor, UnixTime};
use rustls::{CertificateError, DistinguishedName, OtherError, RootCertStore};
use std::sync::Arc;
use webpki::{EndEntityCert, KeyUsage, VerifiedPath};

/// The longest chain that is completed; webpki accepts no longer one.
const MAX_CHAIN: usize = 8;

/// id-kp, 1.3.6.1.5.5.7.3, and anyExtendedKeyUsage.
const PURPOSES: &[u8] = &[0x2B, 6, 1, 5, 5, 7, 3];
const ANY_PURPOSE: &[u8] = &[0x55, 29, 37, 0];

/// What a peer is. The numbers end the names of these purposes.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Role {
    Server = 1,
    Client = 2,
}

/// The certificates of `tls-ca-cert-file` and `tls-ca-cert-dir`.
#[derive(Debug, Default)]
pub struct Authorities {
    /// With the keys of outlines.
    anchors: Vec<TrustAnchor<'static>>,
    /// What each anchor was made of; empty if they come from a [`RootCertStore`].
    entries: Vec<Entry>,
}

impl Authorities {
    /// Reads a file and all files in a directory; either may be empty. An error is a line for the log.
    pub fn load(file: &str, dir: &str) -> Result<Authorities, String> {
        let mut loaded = Authorities::default();
        for entry in files::trusted(file, dir)? {
            let outline = Certificate::read(&entry.der).map(|read| outline::of_issuer(&read));
            if let Some(Ok(anchor)) = outline.as_ref().map(webpki::anchor_from_trusted_cert) {
                loaded.anchors.push(anchor.to_owned());
                loaded.entries.push(entry);
            }
        }
        Ok(loaded)
    }

    /// All of them.
    pub fn certificates(&self) -> impl Iterator<Item = Certificate<'_>> {
        (self.entries.iter()).filter_map(|entry| Certificate::read(&entry.der))
    }

    /// Whether this very certificate is among them.
    pub fn contains(&self, certificate: &[u8]) -> bool {
        (self.entries.iter()).any(|entry| *entry.der == *certificate)
    }

    pub(crate) fn subjects(&self) -> Vec<DistinguishedName> {
        let subject = |anchor: &TrustAnchor<'_>| DistinguishedName::in_sequence(&anchor.subject);
        self.anchors.iter().map(subject).collect()
    }

    /// Adds the authorities between a single certificate and its root, as OpenSSL does: peers may know only the root.
    pub(crate) fn complete(
        &self,
        chain: &mut Vec<CertificateDer<'static>>,
        known: &WebPkiSupportedAlgorithms,
    ) {
        let issuer = |certificate: &[u8]| {
            let signed = Certificate::read(certificate).filter(|read| !read.is_self_issued())?;
            let issuers = self.certificates().filter(|issuer| {
                issuer.subject == signed.issuer
                    && !issuer.is_self_issued()
                    && Key::read(issuer.key.value).is_some_and(|key| key.has_signed(&signed, known))
            });
            let newest = issuers.max_by_key(Certificate::until_unix_s)?;
            Some(CertificateDer::from(newest.der.to_vec()))
        };
        if let [first] = &chain[..] {
            let issuers = std::iter::successors(issuer(first), |last| issuer(last));
            let issuers: Vec<_> = issuers.take(MAX_CHAIN - 1).collect();
            chain.extend(issuers);
        }
    }

    /// Checks a peer's certificate, with the others that it has sent in any order.
    pub(crate) fn verify(
        &self,
        role: Role,
        own: &[u8],
        others: &[CertificateDer<'_>],
        now: UnixTime,
        known: &WebPkiSupportedAlgorithms,
    ) -> Result<(), CertificateError> {
        let peer = Certificate::read(own).ok_or(CertificateError::BadEncoding)?;
        let outline = outline::of_peer(&peer);
        let others: Vec<_> = (others.iter().filter_map(|other| Certificate::read(other)))
            .filter(Certificate::may_issue)
            .map(|other| outline::of_issuer(&other))
            .collect();
        let trusted = self.contains(own).then_some(own);
        let usage = match role {
            Role::Server => KeyUsage::server_auth(),
            Role::Client => KeyUsage::client_auth(),
        };
        (EndEntityCert::try_from(&outline).map_err(reason)?)
            .verify_for_usage(
                &[&Originals { known, trusted }],
                &self.anchors,
                &others,
                now,
                usage,
                None,
                Some(&|path| self.check_anchor(path, role, own, now)),
            )
            .map(drop)
            .map_err(reason)
    }

    /// Of the trusted end of a chain, webpki knows only the name, the key and the name constraints. This checks the rest.
    fn check_anchor(
        &self,
        path: &VerifiedPath<'_>,
        role: Role,
        peer: &[u8],
        now: UnixTime,
    ) -> Result<(), webpki::Error> {
        let mut pairs = self.anchors.iter().zip(&self.entries);
        let Some((_, entry)) = pairs.find(|(anchor, _)| std::ptr::eq(*anchor, path.anchor()))
        else {
            return Ok(());
        };
        let anchor = Certificate::read(&entry.der).ok_or(webpki::Error::BadDer)?;
        let between = path.intermediate_certificates().count();
        if !(anchor.from_unix_s..=anchor.until_unix_s()).contains(&now.as_secs()) {
            Err(webpki::Error::InvalidCertValidity)
        } else if anchor.der != peer && !anchor.may_issue() {
            Err(webpki::Error::EndEntityUsedAsCa)
        } else if (anchor.path_limit()).is_some_and(|limit| between > limit as usize) {
            Err(webpki::Error::PathLenConstraintViolated)
        } else if is_trusted_for(role, &entry.trust) != Some(true) {
            Err(webpki::Error::UnknownIssuer)
        } else {
            Ok(())
        }
    }
}

impl From<&RootCertStore> for Authorities {
    fn from(store: &RootCertStore) -> Authorities {
        let outline = |root: &TrustAnchor<'static>| TrustAnchor {
            subject_public_key_info: outline::key(&root.subject_public_key_info).into(),
            ..root.clone()
        };
        Authorities {
            anchors: store.roots.iter().map(outline).collect(),
            entries: Vec::new(),
        }
    }
}

/// Reads what follows a `TRUSTED CERTIFICATE`: `SEQUENCE { SEQUENCE trusted purposes?, [0] rejected purposes?, … }`.
fn is_trusted_for(role: Role, trust: &[u8]) -> Option<bool> {
    if trust.is_empty() {
        return Some(true);
    }
    let has_role = |list: asn1::Element<'_>| {
        let is_role = |name: &[u8]| name.strip_prefix(PURPOSES) == Some(&[role as u8]);
        Some((list.inside()?.iter()).any(|name| is_role(name.value) || name.value == ANY_PURPOSE))
    };
    let mut is_trusted = true;
    for list in asn1::fields(trust)? {
        if list.tag() == asn1::SEQUENCE {
            is_trusted &= has_role(list)?;
        } else if list.tag() == explicit(0) {
            is_trusted &= !has_role(list)?;
        }
    }
    Some(is_trusted)
}

/// The error by which rustls chooses its alert.
fn reason(error: webpki::Error) -> CertificateError {
    use webpki::Error::*;
    match error {
        BadDer | BadDerTime | TrailingData(_) => CertificateError::BadEncoding,
        CertExpired { time, not_after } => CertificateError::ExpiredContext { time, not_after },
        CertNotValidYet { time, not_before } => {
            CertificateError::NotValidYetContext { time, not_before }
        }
        InvalidCertValidity => CertificateError::Expired,
        InvalidSignatureForPublicKey => CertificateError::BadSignature,
        RequiredEkuNotFoundContext(_) => CertificateError::InvalidPurpose,
        UnknownIssuer => CertificateError::UnknownIssuer,
        other => CertificateError::Other(OtherError(Arc::new(other))),
    }
}

#[cfg(test)]
mod tests;
