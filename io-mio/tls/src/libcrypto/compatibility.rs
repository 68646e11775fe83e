//! Makes AWS-LC accept the few kinds of certificates that OpenSSL accepts and it does not.
//!
//! These functions change only the parsed form of a certificate that was just read. libcrypto keeps the original bytes,
//! and checks the signature on those.

use super::{Certificate, Owned, Purpose, sys};
use std::ffi::c_int;
use std::ptr::null_mut;

/// For any certificate.
pub(super) fn adapt(x509: &mut Owned<sys::X509>) -> Option<()> {
    // AWS-LC refuses critical distribution points unless it checks revocation lists. Redis checks none.
    if let Some(at) = position(x509, sys::NID_crl_distribution_points) {
        // SAFETY: the certificate has an extension at this position.
        unsafe { sys::X509_EXTENSION_set_critical(sys::X509_get_ext(x509.as_ptr(), at), 0) };
    }
    // AWS-LC calls `CA:FALSE,pathlen:0` malformed. OpenSSL ignores the length.
    // SAFETY: this extension is handed over as a `BASIC_CONSTRAINTS`.
    let has_needless_length = unsafe {
        let found = sys::X509_get_ext_d2i(
            x509.as_ptr(),
            sys::NID_basic_constraints,
            null_mut(),
            null_mut(),
        );
        Owned::new(found.cast(), sys::BASIC_CONSTRAINTS_free)
            .is_some_and(|found| (*found.as_ptr()).ca == 0 && !(*found.as_ptr()).pathlen.is_null())
    };
    if has_needless_length {
        set_basic_constraints(x509, false)?;
    }
    Some(())
}

/// Adapts a certificate that the operator trusts.
pub(super) fn adapt_trusted(x509: &mut Owned<sys::X509>) -> Option<()> {
    // In OpenSSL, a root needs no basic constraints if it has a key usage. That usage must still allow `keyCertSign`.
    // SAFETY: the certificate owns both names.
    let is_root = unsafe {
        let issuer = sys::X509_get_issuer_name(x509.as_ptr());
        sys::X509_NAME_cmp(issuer, sys::X509_get_subject_name(x509.as_ptr())) == 0
    };
    let has = |extension| position(x509, extension).is_some();
    if is_root && has(sys::NID_key_usage) && !has(sys::NID_basic_constraints) {
        set_basic_constraints(x509, true)?;
    }
    spell_out_trust(x509)
}

/// Replaces the settings of `openssl x509 -addtrust` and `-addreject` by OpenSSL's verdict for each purpose. AWS-LC
/// does not know `anyExtendedKeyUsage` there, and distrusts a root that is only rejected for other purposes.
fn spell_out_trust(x509: &mut Owned<sys::X509>) -> Option<()> {
    let extended_key_usage = position(x509, sys::NID_ext_key_usage);
    let x509 = x509.as_ptr();
    // SAFETY: the certificate is alive, and nobody else has it. The objects that name the purposes are static.
    unsafe {
        let settings = |usage| {
            [usage, sys::NID_anyExtendedKeyUsage].map(|usage| sys::X509_check_trust(x509, usage, 0))
        };
        let purposes = Purpose::ALL.map(|purpose| (purpose.usage(), settings(purpose.usage())));
        // No function tells whether there is a list of trusted purposes, but the encoding shrinks without it.
        let len = sys::i2d_X509_AUX(x509, null_mut());
        sys::X509_trust_clear(x509);
        let lists_trusted = sys::i2d_X509_AUX(x509, null_mut()) != len;
        sys::X509_reject_clear(x509);
        // A list of trusted purposes overrides what the certificate itself says about its purposes.
        if lists_trusted && let Some(at) = extended_key_usage {
            sys::X509_EXTENSION_free(sys::X509_delete_ext(x509, at));
        }
        let is_rejected = |settings: &[c_int; 2]| {
            settings.contains(&sys::X509_TRUST_REJECTED)
                || lists_trusted && !settings.contains(&sys::X509_TRUST_TRUSTED)
        };
        let rejects_any = purposes.iter().any(|(_, settings)| is_rejected(settings));
        let is_anchor = lists_trusted
            || rejects_any && sys::X509_get_extension_flags(x509) & sys::EXFLAG_SS as u32 != 0;
        for (usage, settings) in purposes {
            let add = match (is_rejected(&settings), is_anchor) {
                (true, _) => sys::X509_add1_reject_object,
                (false, true) => sys::X509_add1_trust_object,
                (false, false) => continue,
            };
            (add(x509, sys::OBJ_nid2obj(usage)) == 1).then_some(())?;
        }
    }
    Some(())
}

fn position(x509: &Owned<sys::X509>, extension: c_int) -> Option<c_int> {
    // SAFETY: the certificate is alive.
    let at = unsafe { sys::X509_get_ext_by_NID(x509.as_ptr(), extension, -1) };
    (at >= 0).then_some(at)
}

fn set_basic_constraints(x509: &mut Owned<sys::X509>, is_authority: bool) -> Option<()> {
    let mut constraints = sys::BASIC_CONSTRAINTS {
        ca: if is_authority { 0xFF } else { 0 },
        pathlen: null_mut(),
    };
    let (value, flags) = ((&raw mut constraints).cast(), sys::X509V3_ADD_REPLACE as _);
    // SAFETY: the value has the type of this extension, and the function copies it.
    let done = unsafe {
        sys::X509_add1_ext_i2d(x509.as_ptr(), sys::NID_basic_constraints, value, 0, flags)
    };
    (done == 1).then_some(())
}

/// Gives a certificate without an authority key identifier one that fits only `issuer`.
pub(super) fn name_issuer(x509: &mut Owned<sys::X509>, issuer: &Certificate) -> Option<()> {
    // SAFETY: the issuer owns its identifier and its number. The value has the type of this extension, and the function
    // only copies it.
    let done = unsafe {
        let mut identifier = sys::AUTHORITY_KEYID {
            keyid: sys::X509_get0_subject_key_id(issuer.as_ptr()).cast_mut(),
            issuer: null_mut(),
            serial: sys::X509_get0_serialNumber(issuer.as_ptr()).cast_mut(),
        };
        let (value, flags) = ((&raw mut identifier).cast(), sys::X509V3_ADD_DEFAULT as _);
        let extension = sys::NID_authority_key_identifier;
        sys::X509_add1_ext_i2d(x509.as_ptr(), extension, value, 0, flags)
    };
    (done == 1).then_some(())
}
