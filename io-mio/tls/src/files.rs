//! Reads certificates and keys from PEM files.

use crate::libcrypto::Certificate;
use crate::pem::{self, Block};
use crate::{encrypted, words};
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

/// All certificates of a file; at least one.
pub fn certificates(path: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    Ok(entries(path)?.iter().map(Certificate::to_der).collect())
}

fn entries(path: &str) -> Result<Vec<Certificate>, String> {
    const LABELS: [&str; 3] = ["CERTIFICATE", "TRUSTED CERTIFICATE", "X509 CERTIFICATE"];
    let mut found = Vec::new();
    for block in pem::blocks(&read(path)?) {
        if !LABELS.contains(&block.label.as_str()) {
            continue;
        }
        let certificate = Certificate::read_trusted(&block.bytes()?);
        found.push(certificate.ok_or("a certificate in it is malformed")?);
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
        Some(cipher) => encrypted::traditional(cipher, bytes, &password()?)?,
        None if block.label.starts_with("ENCRYPTED") => encrypted::pkcs8(&bytes, &password()?)?,
        None => bytes,
    };
    // By its content, since tools put the wrong label on keys.
    PrivateKeyDer::try_from(open).map_err(|_| format!("the {} cannot be read", block.label))
}

/// The certificates of a file and of all files in a directory. In the directory, other files are ignored, and names need
/// not be hashes.
pub(crate) fn trusted(file: &str, dir: &str) -> Result<Vec<Certificate>, String> {
    let failed =
        |path, why| format!("Failed to configure CA certificate(s) file/directory: {path}: {why}");
    let mut found = Vec::new();
    if !file.is_empty() {
        found = entries(file).map_err(|why| failed(file, why))?;
    }
    if !dir.is_empty() {
        let files = fs::read_dir(dir).map_err(|error| failed(dir, words(&error)))?;
        let mut paths: Vec<_> = files.flatten().map(|file| file.path()).collect();
        paths.sort();
        for path in paths {
            if path.is_file() {
                found.extend(entries(&path.to_string_lossy()).unwrap_or_default());
            }
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The forms of keys are tried beside Redis, in `tests/tests/certificates.rs`. This test is for Valgrind.
    #[test]
    fn libcrypto_decrypts_the_old_forms_of_keys() {
        for form in ["ec -aes128", "pkcs8 -topk8 -v1 PBE-SHA1-3DES"] {
            let file = tempfile::NamedTempFile::new().unwrap();
            let path = file.path().to_str().unwrap();
            let script = format!(
                "openssl ecparam -name prime256v1 -genkey | openssl {form} -passout pass:secret -out '{path}'"
            );
            let made = std::process::Command::new("sh")
                .args(["-c", &script])
                .output();
            assert!(made.unwrap().status.success());
            let key = private_key(path, b"secret").unwrap();
            assert!(rustls::crypto::aws_lc_rs::sign::any_ecdsa_type(&key).is_ok());
            assert_eq!(
                private_key(path, &[b'x'; 2000]).unwrap_err(),
                "the password is wrong"
            );
        }
    }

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
            trusted("", dir.path().to_str().unwrap())
                .unwrap()
                .is_empty()
        );
        assert!(trusted("", "/nowhere").is_err());
    }
}
