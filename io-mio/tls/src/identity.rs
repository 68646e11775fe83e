//! What we show to peers: a certificate with its chain and its key.

use crate::authorities::Authorities;
use crate::libcrypto::Certificate;
use crate::pss;
use pkcs8::SubjectPublicKeyInfoRef;
use pkcs8::der::Decode;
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
    let info = (chain.first()).and_then(|first| Some(Certificate::read(first)?.public_key_info()));
    let parsed = (info.as_deref()).and_then(|info| SubjectPublicKeyInfoRef::from_der(info).ok());
    let signer = match parsed.and_then(|info| pss::Key::read(&key, info.algorithm)) {
        Some(key) => Arc::new(key),
        None => (provider.key_provider.load_private_key(key)).map_err(|_| UNUSABLE)?,
    };
    let ours = signer.public_key().and_then(|info| key_bits(&info));
    let certified = info.and_then(|info| key_bits(&info));
    if let Some((ours, certified)) = ours.zip(certified)
        && ours != certified
    {
        return Err("it is not the key of the certificate".into());
    }
    authorities.complete(&mut chain);
    Ok(CertifiedKey::new(chain, signer))
}

/// The key in a SubjectPublicKeyInfo, without its algorithm: a key of RSA-PSS signs as an ordinary one.
fn key_bits(info: &[u8]) -> Option<Vec<u8>> {
    let info = SubjectPublicKeyInfoRef::from_der(info).ok()?;
    Some(info.subject_public_key.raw_bytes().to_vec())
}
