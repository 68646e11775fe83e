//! Decrypts private keys, in the forms that OpenSSL 3 reads without its legacy provider.

use crate::libcrypto::decrypt::{self, PemCipher};
use pkcs8::der::Decode;
use pkcs8::der::asn1::AnyRef;
use pkcs8::{AlgorithmIdentifierRef, EncryptedPrivateKeyInfoRef, ObjectIdentifier};

/// pbeWithSHAAnd3-KeyTripleDES-CBC.
const PKCS12_3DES: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.12.1.3");

/// The content of an `ENCRYPTED PRIVATE KEY`.
pub(crate) fn pkcs8(der: &[u8], password: &[u8]) -> Result<Vec<u8>, String> {
    if scheme(der) == Some(PKCS12_3DES) {
        return checked(decrypt::pkcs12(der, password));
    }
    // libcrypto reads PBES2, too, but not with scrypt or with all of the hashes.
    let sealed = EncryptedPrivateKeyInfoRef::try_from(der)
        .ok()
        .filter(|sealed| sealed.encryption_algorithm.pbes2().is_some())
        .ok_or_else(|| unsupported("its cipher"))?;
    let open = sealed.decrypt(password).ok();
    checked(open.map(|open| open.as_bytes().to_vec()))
}

/// The content of a block with the header `DEK-Info`.
pub(crate) fn traditional(
    dek_info: &str,
    data: Vec<u8>,
    password: &[u8],
) -> Result<Vec<u8>, String> {
    let (name, _) = dek_info.split_once(',').unwrap_or((dek_info, ""));
    if !["AES-128-CBC", "AES-192-CBC", "AES-256-CBC", "DES-EDE3-CBC"].contains(&name) {
        return Err(unsupported(name));
    }
    let cipher = PemCipher::read(dek_info).ok_or("its DEK-Info is malformed")?;
    checked(cipher.decrypt(data, password))
}

fn scheme(der: &[u8]) -> Option<ObjectIdentifier> {
    let fields = Vec::<AnyRef<'_>>::from_der(der).ok()?;
    let algorithm: AlgorithmIdentifierRef<'_> = fields.first()?.decode_as().ok()?;
    Some(algorithm.oid)
}

fn unsupported(cipher: &str) -> String {
    format!("{cipher} is not supported: encrypt the key anew with `openssl pkey -aes256`")
}

/// With a wrong password the padding is right now and then, but the result is no DER.
fn checked(open: Option<Vec<u8>>) -> Result<Vec<u8>, String> {
    (open.filter(|open| AnyRef::from_der(open).is_ok())).ok_or("the password is wrong".into())
}
