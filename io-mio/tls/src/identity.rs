//! What we show to peers: a certificate with its chain and its key.

use crate::authorities::Authorities;
use crate::certificate::Certificate;
use crate::signatures::Key;
use crate::{asn1, pss};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use std::sync::Arc;

/// Joins a chain and the key of its first certificate. An error says what is wrong with the key.
pub fn identity(
    mut chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    authorities: &Authorities,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, String> {
    const UNUSABLE: &str = "it is damaged, or none of RSA with 2048 to 8192 bits, P-256, P-384, P-521, Ed25519 and ML-DSA";
    let signer = match pss::Key::read(&key) {
        Some(key) => Arc::new(key),
        None => (provider.key_provider.load_private_key(key)).map_err(|_| UNUSABLE)?,
    };
    let public = signer.public_key();
    let ours = (public.as_deref()).and_then(|key| Key::read(asn1::Element::read(key)?.value));
    let certified =
        (chain.first()).and_then(|first| Key::read(Certificate::read(first)?.key.value));
    if let Some((ours, certified)) = ours.zip(certified)
        && ours.bits != certified.bits
    {
        return Err("it is not the key of the certificate".into());
    }
    authorities.complete(&mut chain, &provider.signature_verification_algorithms);
    Ok(CertifiedKey::new(chain, signer))
}
