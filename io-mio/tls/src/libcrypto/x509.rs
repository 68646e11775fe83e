//! An X.509 certificate and its fields.

use super::{Owned, compatibility, content, elements, encode, sys};
use rustls::pki_types::{CertificateDer, ServerName};
use std::cell::RefCell;
use std::collections::VecDeque;
use std::ffi::{c_int, c_uint};
use std::net::IpAddr;
use std::ptr::null_mut;

/// How many certificates of peers each thread keeps parsed.
const MAX_RECENT: usize = 4;

thread_local! {
    /// A handshake needs the peer's certificate three times (for the chain, the signature and the user's name), and
    /// the connections of a pool all show the same one. Parsing it costs a good part of what a signature does.
    static RECENT: RefCell<VecDeque<(Vec<u8>, Certificate)>> = const { RefCell::new(VecDeque::new()) };
}

/// A parsed certificate. Clones share it.
#[derive(Debug)]
pub struct Certificate(Owned<sys::X509>);

// SAFETY: nothing changes a certificate after it is read, and libcrypto locks what it caches in it.
unsafe impl Send for Certificate {}
// SAFETY: as above.
unsafe impl Sync for Certificate {}

/// The kind of a certificate's key, as far as its strength depends on its size.
#[derive(Clone, Copy, Debug)]
pub(crate) enum PublicKey {
    /// RSA or DSA.
    Modulus {
        bits: c_int,
    },
    Curve {
        bits: c_int,
    },
    /// Ed25519 or ML-DSA.
    FixedSize,
}

impl Certificate {
    /// Parses what a peer has sent; `None` if it is malformed. Nothing is verified.
    pub fn read(der: &[u8]) -> Option<Certificate> {
        RECENT.with_borrow_mut(|recent| {
            if let Some((_, parsed)) = recent.iter().find(|(known, _)| known == der) {
                return Some(parsed.clone());
            }
            let parsed = Certificate(parse(der)?);
            recent.truncate(MAX_RECENT - 1);
            recent.push_front((der.to_vec(), parsed.clone()));
            Some(parsed)
        })
    }

    /// Parses a certificate of the operator's, which OpenSSL's trust settings may follow (`TRUSTED CERTIFICATE`).
    pub(crate) fn read_trusted(bytes: &[u8]) -> Option<Certificate> {
        let (mut next, len) = (bytes.as_ptr(), bytes.len().try_into().ok()?);
        // SAFETY: the function reads at most `len` bytes, and hands over a new certificate.
        let mut x509 = unsafe {
            Owned::new(
                sys::d2i_X509_AUX(null_mut(), &raw mut next, len),
                sys::X509_free,
            )?
        };
        compatibility::adapt(&mut x509)?;
        compatibility::adapt_trusted(&mut x509)?;
        Some(Certificate(x509))
    }

    /// A copy for which libcrypto finds the issuer that OpenSSL finds; `None` if it needs none.
    ///
    /// Where several `candidates` have the issuer's name and no key identifier tells them apart, AWS-LC takes the first.
    /// OpenSSL skips those whose type of key cannot have made the signature.
    pub(crate) fn with_issuer_among<'a>(
        &'a self,
        candidates: impl Iterator<Item = &'a Certificate>,
        unix_s: u64,
    ) -> Option<Certificate> {
        // SAFETY: both certificates are alive.
        let is_named = |it: &&Certificate| unsafe {
            sys::X509_check_issued(it.as_ptr(), self.as_ptr()) == sys::X509_V_OK
        };
        let named = std::iter::once(self).chain(candidates).filter(is_named);
        let (fitting, others): (Vec<_>, Vec<_>) = named.partition(|it| it.has_key_type_for(self));
        let is_valid =
            |it: &&Certificate| (it.since_unix_s()..=it.until_unix_s()).contains(&unix_s);
        let issuer = fitting
            .into_iter()
            .find(is_valid)
            .filter(|_| !others.is_empty())?;
        let mut copy = parse(&self.to_der())?;
        compatibility::name_issuer(&mut copy, issuer)?;
        Some(Certificate(copy))
    }

    /// Whether the certificate's key is of the type with which `signed` was signed.
    fn has_key_type_for(&self, signed: &Certificate) -> bool {
        let (mut signer, none) = (0, null_mut());
        // SAFETY: the certificate owns its key. X509_get_signature_info skips the results whose pointers are null.
        let own = unsafe {
            let key = sys::X509_get0_pubkey(self.as_ptr());
            sys::X509_get_signature_info(signed.as_ptr(), none, &raw mut signer, none, null_mut());
            (!key.is_null()).then(|| sys::EVP_PKEY_id(key))
        };
        own == Some(signer) || own == Some(sys::EVP_PKEY_RSA_PSS) && signer == sys::EVP_PKEY_RSA
    }

    /// One more reference to a certificate.
    ///
    /// # Safety
    ///
    /// `x509` must be that of a live [`Certificate`].
    pub(super) unsafe fn share(x509: *mut sys::X509) -> Certificate {
        // SAFETY: `X509_free` gives back the reference that is counted here.
        unsafe {
            sys::X509_up_ref(x509);
            Certificate(Owned::new(x509, sys::X509_free).expect("a live certificate"))
        }
    }

    pub(super) fn as_ptr(&self) -> *mut sys::X509 {
        self.0.as_ptr()
    }

    /// The first second in which it is valid.
    pub(crate) fn since_unix_s(&self) -> u64 {
        self.time(sys::X509_get0_notBefore).unwrap_or(u64::MAX)
    }

    /// The last second in which it is valid.
    pub fn until_unix_s(&self) -> u64 {
        self.time(sys::X509_get0_notAfter).unwrap_or(0)
    }

    /// The certificate's serial number, in hexadecimal.
    pub fn serial(&self) -> String {
        // SAFETY: the certificate owns the number.
        let bytes = unsafe { content(sys::X509_get0_serialNumber(self.as_ptr())) };
        let digits: String = bytes.iter().map(|byte| format!("{byte:02X}")).collect();
        format!("{digits:0>2}")
    }

    /// The common names of its subject.
    pub fn common_names(&self) -> impl Iterator<Item = Vec<u8>> {
        let mut at = -1;
        // SAFETY: the certificate owns its subject, and that owns its entries.
        let next = move || unsafe {
            let subject = sys::X509_get_subject_name(self.as_ptr());
            at = sys::X509_NAME_get_index_by_NID(subject, sys::NID_commonName, at);
            let entry = (at >= 0).then(|| sys::X509_NAME_get_entry(subject, at))?;
            Some(content(sys::X509_NAME_ENTRY_get_data(entry)))
        };
        std::iter::from_fn(next).fuse()
    }

    /// The URIs among its alternative names.
    pub fn uris(&self) -> Vec<Vec<u8>> {
        self.alternative_names(&[sys::GEN_URI])
    }

    /// Whether there is a host name or an address among its alternative names.
    pub fn names_hosts(&self) -> bool {
        !(self.alternative_names(&[sys::GEN_DNS, sys::GEN_IPADD])).is_empty()
    }

    /// Whether the certificate is for this host: by its alternative names or, if no domain is among them, by its common name.
    pub fn is_for_host(&self, host: &ServerName<'_>) -> bool {
        let host = host.to_str();
        let address = match host.parse() {
            Ok(IpAddr::V4(address)) => address.octets().to_vec(),
            Ok(IpAddr::V6(address)) => address.octets().to_vec(),
            Err(_) => return self.is_for_domain(host.trim_end_matches('.')),
        };
        // SAFETY: the function reads that many bytes.
        unsafe { sys::X509_check_ip(self.as_ptr(), address.as_ptr(), address.len(), 0) == 1 }
    }

    /// Whether the certificate is for this domain or, if that begins with a dot, for one below it.
    pub(crate) fn has_name(&self, name: &str) -> bool {
        if !name.starts_with('.') {
            return self.is_for_domain(name);
        }
        let mut own = self.alternative_names(&[sys::GEN_DNS]);
        if own.is_empty() {
            own.extend(self.common_names());
        }
        own.iter().any(|own| {
            let (host, parent) = own.split_at(own.len().saturating_sub(name.len()));
            !host.is_empty() && !host.contains(&0) && parent.eq_ignore_ascii_case(name.as_bytes())
        })
    }

    fn is_for_domain(&self, domain: &str) -> bool {
        // Name constraints do not limit a common name without a dot, so such a name proves nothing.
        let flags = match domain.contains('.') {
            true => 0,
            false => sys::X509_CHECK_FLAG_NEVER_CHECK_SUBJECT as c_uint,
        };
        let (text, len) = (domain.as_ptr().cast(), domain.len());
        // SAFETY: the function reads that many bytes.
        unsafe { sys::X509_check_host(self.as_ptr(), text, len, flags, null_mut()) == 1 }
    }

    /// The certificate as it was read, without trust settings.
    pub(crate) fn to_der(&self) -> CertificateDer<'static> {
        // SAFETY: the certificate is alive.
        unsafe { encode(|out| sys::i2d_X509(self.as_ptr(), out)).into() }
    }

    /// The certificate's subject, in DER.
    pub(crate) fn subject(&self) -> Vec<u8> {
        // SAFETY: the certificate owns its subject.
        unsafe { encode(|out| sys::i2d_X509_NAME(sys::X509_get_subject_name(self.as_ptr()), out)) }
    }

    /// The certificate's SubjectPublicKeyInfo, in DER.
    pub(crate) fn public_key_info(&self) -> Vec<u8> {
        // SAFETY: the certificate owns its key.
        unsafe { encode(|out| sys::i2d_X509_PUBKEY(sys::X509_get_X509_PUBKEY(self.as_ptr()), out)) }
    }

    /// `None` if libcrypto cannot use its key.
    pub(crate) fn public_key(&self) -> Option<PublicKey> {
        // SAFETY: the certificate owns its key.
        let (kind, bits) = unsafe {
            let key = sys::X509_get0_pubkey(self.as_ptr());
            (!key.is_null()).then(|| (sys::EVP_PKEY_id(key), sys::EVP_PKEY_bits(key)))?
        };
        Some(match kind {
            sys::EVP_PKEY_RSA | sys::EVP_PKEY_RSA_PSS | sys::EVP_PKEY_DSA => {
                PublicKey::Modulus { bits }
            }
            sys::EVP_PKEY_EC => PublicKey::Curve { bits },
            _ => PublicKey::FixedSize,
        })
    }

    /// The algorithm by which it is signed, in DER.
    pub(crate) fn signature_algorithm(&self) -> Vec<u8> {
        // SAFETY: the certificate owns the algorithm.
        unsafe { encode(|out| sys::i2d_X509_ALGOR(sys::X509_get0_tbs_sigalg(self.as_ptr()), out)) }
    }

    /// The size of the hash in its signature. `None` if the algorithm's name has no hash: Ed25519, ML-DSA, RSA-PSS.
    pub(crate) fn signature_hash_bits(&self) -> Option<c_int> {
        let mut strength_bits = 0;
        // SAFETY: the function skips the results whose pointers are null.
        unsafe {
            sys::X509_get_signature_info(
                self.as_ptr(),
                null_mut(),
                null_mut(),
                &raw mut strength_bits,
                null_mut(),
            );
        }
        (strength_bits >= 0).then_some(strength_bits * 2)
    }

    /// How many authorities may be between it and a peer, if that is limited.
    pub(crate) fn path_limit(&self) -> Option<usize> {
        // SAFETY: the certificate is alive.
        unsafe { sys::X509_get_pathlen(self.as_ptr()).try_into().ok() }
    }

    /// Whether the certificate's issuer has the same name as its subject.
    pub(crate) fn is_self_issued(&self) -> bool {
        // SAFETY: the certificate is alive.
        unsafe { sys::X509_get_extension_flags(self.as_ptr()) & sys::EXFLAG_SI as u32 != 0 }
    }

    /// Whether the certificate is self-issued, and names no other key as its issuer's. As in OpenSSL, the signature is not
    /// checked.
    pub(crate) fn is_self_signed(&self) -> bool {
        // SAFETY: the certificate owns both identifiers.
        self.is_self_issued()
            && unsafe {
                let own = sys::X509_get0_subject_key_id(self.as_ptr());
                let issuers = sys::X509_get0_authority_key_id(self.as_ptr());
                own.is_null() || issuers.is_null() || sys::ASN1_STRING_cmp(own, issuers) == 0
            }
    }

    fn time(
        &self,
        field: unsafe extern "C" fn(*const sys::X509) -> *const sys::ASN1_TIME,
    ) -> Option<u64> {
        let mut unix_s = 0;
        // SAFETY: the certificate owns its times.
        let is_valid =
            unsafe { sys::ASN1_TIME_to_posix(field(self.as_ptr()), &raw mut unix_s) == 1 };
        is_valid.then(|| unix_s.try_into().unwrap_or(0))
    }

    /// The alternative names of these kinds, which must be kinds of strings.
    fn alternative_names(&self, kinds: &[c_int]) -> Vec<Vec<u8>> {
        // SAFETY: this extension is handed over as a stack of names, which lives until the end of the block.
        unsafe {
            let names = sys::X509_get_ext_d2i(
                self.as_ptr(),
                sys::NID_subject_alt_name,
                null_mut(),
                null_mut(),
            );
            let Some(names) = Owned::new(names.cast(), sys::GENERAL_NAMES_free) else {
                return Vec::new();
            };
            let wanted = |name: *mut sys::GENERAL_NAME| {
                let mut kind = 0;
                let value = sys::GENERAL_NAME_get0_value(name, &raw mut kind);
                kinds.contains(&kind).then(|| content(value.cast()))
            };
            elements(names.as_ptr().cast()).filter_map(wanted).collect()
        }
    }
}

impl Clone for Certificate {
    fn clone(&self) -> Certificate {
        // SAFETY: the certificate is alive.
        unsafe { Certificate::share(self.as_ptr()) }
    }
}

/// A certificate of a peer that nobody else has yet.
fn parse(der: &[u8]) -> Option<Owned<sys::X509>> {
    let (mut next, len) = (der.as_ptr(), der.len().try_into().ok()?);
    // SAFETY: the function reads at most `len` bytes, and hands over a new certificate.
    let mut x509 = unsafe {
        Owned::new(
            sys::d2i_X509(null_mut(), &raw mut next, len),
            sys::X509_free,
        )?
    };
    if next != der.as_ptr_range().end {
        return None;
    }
    compatibility::adapt(&mut x509)?;
    Some(x509)
}
