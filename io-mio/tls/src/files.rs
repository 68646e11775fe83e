//! Reads certificates and keys from PEM files.

use crate::certificate::Certificate;
use crate::pem::{self, Block};
use crate::{asn1, encrypted, words};
use rustls::RootCertStore;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::fs::{self, File};
use std::io::Read;

/// Maximum size of a file with certificates or keys.
const MAX_FILE_BYTES: u64 = 16 << 20;

/// Reads a file, or returns why that failed.
pub fn read(path: &str) -> Result<Vec<u8>, String> {
    let mut text = Vec::new();
    File::open(path)
        .and_then(|file| file.take(MAX_FILE_BYTES).read_to_end(&mut text))
        .map_err(|error| words(&error))?;
    Ok(text)
}

/// A certificate in a file.
#[derive(Debug)]
pub(crate) struct Entry {
    pub der: CertificateDer<'static>,
    /// What OpenSSL has added to a `TRUSTED CERTIFICATE`.
    pub trust: Vec<u8>,
}

/// All certificates of a file; at least one.
pub fn certificates(path: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    Ok(entries(path)?.into_iter().map(|entry| entry.der).collect())
}

fn entries(path: &str) -> Result<Vec<Entry>, String> {
    const LABELS: [&str; 3] = ["CERTIFICATE", "TRUSTED CERTIFICATE", "X509 CERTIFICATE"];
    let mut found = Vec::new();
    for block in pem::blocks(&read(path)?) {
        if !LABELS.contains(&block.label.as_str()) {
            continue;
        }
        let bytes = block.bytes()?;
        let first = asn1::elements(&bytes).and_then(|all| Certificate::read(all.first()?.whole));
        let der = first.ok_or("a certificate in it is malformed")?.der;
        found.push(Entry {
            der: der.to_vec().into(),
            trust: bytes[der.len()..].to_vec(),
        });
    }
    if found.is_empty() {
        return Err("no certificate in PEM form in it".into());
    }
    Ok(found)
}

/// The first private key of a file. `password` decrypts an encrypted one.
pub fn private_key(path: &str, password: &[u8]) -> Result<PrivateKeyDer<'static>, String> {
    private_key_asking(path, || match password {
        [] => Err("it is encrypted, and tls-key-file-pass is empty".into()),
        given => Ok(given.to_vec()),
    })
}

/// The first private key of a file. `password` is called if it is encrypted.
pub fn private_key_asking(
    path: &str,
    password: impl FnOnce() -> Result<Vec<u8>, String>,
) -> Result<PrivateKeyDer<'static>, String> {
    let is_key = |block: &Block| block.label.ends_with("PRIVATE KEY");
    let block = pem::blocks(&read(path)?).into_iter().find(is_key);
    let block = block.ok_or("no private key in PEM form in it")?;
    let bytes = block.bytes()?;
    let open = match &block.cipher {
        Some(cipher) => encrypted::traditional(cipher, &bytes, &password()?)?,
        None if block.label.starts_with("ENCRYPTED") => encrypted::pkcs8(&bytes, &password()?)?,
        None => bytes,
    };
    // By its content, since tools put the wrong label on keys.
    PrivateKeyDer::try_from(open).map_err(|_| format!("the {} cannot be read", block.label))
}

/// The CA certificates of a file and of all files in a directory, for rustls's own verifiers.
pub fn authorities(file: &str, dir: &str) -> Result<RootCertStore, String> {
    let mut store = RootCertStore::empty();
    store.add_parsable_certificates(trusted(file, dir)?.into_iter().map(|entry| entry.der));
    Ok(store)
}

/// The certificates of a file and of all files in a directory. In the directory, other files are ignored, and names need
/// not be hashes.
pub(crate) fn trusted(file: &str, dir: &str) -> Result<Vec<Entry>, String> {
    let failed =
        |path, why| format!("Failed to configure CA certificate(s) file/directory: {path}: {why}");
    let mut found = Vec::new();
    if !file.is_empty() {
        found = entries(file).map_err(|why| failed(file, why))?;
    }
    if !dir.is_empty() {
        let files = fs::read_dir(dir).map_err(|error| failed(dir, words(&error)))?;
        for path in files.flatten().map(|file| file.path()) {
            if path.is_file() {
                found.extend(entries(&path.to_string_lossy()).unwrap_or_default());
            }
        }
    }
    // `openssl rehash` gives each file a second name.
    found.sort_by(|a, b| a.der.cmp(&b.der));
    found.dedup_by(|a, b| a.der == b.der && a.trust == b.trust);
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_in_files_are_described() {
        let dir = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| {
            let path = dir.path().join(name);
            fs::write(&path, text).unwrap();
            path.to_str().unwrap().to_string()
        };
        assert_eq!(
            certificates("/nowhere/a.pem").unwrap_err(),
            "No such file or directory"
        );
        assert!(certificates(&write("empty", "")).is_err());
        for (text, why) in [
            ("-----BEGIN CERTIFICATE-----\nMAA=\n", "is missing"),
            (
                "-----BEGIN CERTIFICATE-----\n!\n-----END CERTIFICATE-----",
                "base64",
            ),
            (
                "-----BEGIN CERTIFICATE-----\nMAA=\n-----END CERTIFICATE-----",
                "malformed",
            ),
        ] {
            let error = certificates(&write("damaged", text)).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
        assert!(private_key(&write("text", "hello"), b"").is_err());
        let old = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,00\n\nAAAA\n-----END RSA PRIVATE KEY-----\n";
        assert!(
            private_key(&write("old", old), b"x")
                .unwrap_err()
                .contains("DEK-Info is malformed")
        );
        let sealed =
            "-----BEGIN ENCRYPTED PRIVATE KEY-----\nMAA=\n-----END ENCRYPTED PRIVATE KEY-----\n";
        let sealed = write("sealed", sealed);
        assert!(
            private_key(&sealed, b"")
                .unwrap_err()
                .contains("tls-key-file-pass is empty")
        );
        assert!(private_key(&sealed, b"x").is_err());
        assert!(
            authorities("", dir.path().to_str().unwrap())
                .unwrap()
                .is_empty()
        );
        assert!(authorities("", "/nowhere").is_err());
    }
}
