//! What the server and the client tools need to use rustls where Redis uses OpenSSL: PEM files, OpenSSL's names of
//! cipher suites, and verifiers that accept the certificates which Redis's users have.

pub mod files;
pub mod suites;
pub mod verify;
mod version1;

/// The system's error message, without the number that Rust adds.
pub fn words(error: &std::io::Error) -> String {
    let text = error.to_string();
    match text.rfind(" (os error ") {
        Some(at) => text[..at].to_string(),
        None => text,
    }
}
