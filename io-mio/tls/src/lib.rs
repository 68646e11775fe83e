//! What the server and the client tools need to use rustls where Redis uses OpenSSL: PEM files, OpenSSL's names of
//! cipher suites, and verifiers that accept and refuse the same certificates as Redis.

mod authorities;
mod encrypted;
pub mod files;
mod groups;
mod identity;
mod libcrypto;
mod p521;
mod pem;
mod pss;
mod signatures;
mod suites;
pub mod verify;

pub use authorities::Authorities;
pub use groups::keep_groups;
pub use identity::identity;
pub use libcrypto::Certificate;

use rustls::crypto::{CryptoProvider, aws_lc_rs};

/// The cryptography, with the suites that `tls-ciphers` and `tls-ciphersuites` select, or an error message for the log.
pub fn provider(ciphers: &str, ciphersuites: &str) -> Result<CryptoProvider, String> {
    let mut provider = aws_lc_rs::default_provider();
    provider.cipher_suites = suites::selected(ciphers, ciphersuites)?;
    provider.kx_groups.push(&p521::Group);
    Ok(provider)
}

/// The system's error message, without the number that Rust adds.
pub fn words(error: &std::io::Error) -> String {
    let text = error.to_string();
    match text.rfind(" (os error ") {
        Some(at) => text[..at].to_string(),
        None => text,
    }
}
