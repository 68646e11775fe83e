//! Decrypts private keys, in the forms that OpenSSL 3 reads without its legacy provider.

use crate::asn1::{self, Element};
use aes::{Aes128, Aes192, Aes256};
use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, KeyInit, KeyIvInit};
use des::TdesEde3;
use md5::{Digest, Md5};
use pkcs8::EncryptedPrivateKeyInfoRef;
use sha1::Sha1;

/// pbeWithSHAAnd3-KeyTripleDES-CBC, 1.2.840.113549.1.12.1.3.
const PKCS12_3DES: &[u8] = &[0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 1, 12, 1, 3];

/// The content of an `ENCRYPTED PRIVATE KEY`.
pub fn pkcs8(der: &[u8], password: &[u8]) -> Result<Vec<u8>, String> {
    if let Some((salt, rounds, data)) = pkcs12_parameters(der) {
        let derive = |purpose| pkcs12_derive(purpose, password, salt, rounds);
        return checked(decrypt::<TdesEde3>(&derive(1), &derive(2)[..8], data));
    }
    let sealed = EncryptedPrivateKeyInfoRef::try_from(der)
        .ok()
        .filter(|sealed| sealed.encryption_algorithm.pbes2().is_some())
        .ok_or_else(|| unsupported("its cipher"))?;
    let open = sealed.decrypt(password).ok();
    checked(open.map(|open| open.as_bytes().to_vec()))
}

/// The content of a block with the header `DEK-Info: cipher`. Source: PEM_read_bio_PrivateKey(3).
pub fn traditional(cipher: &str, data: &[u8], password: &[u8]) -> Result<Vec<u8>, String> {
    let (name, digits) = cipher.split_once(',').unwrap_or_default();
    let byte = |at| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok();
    let vector: Option<Vec<u8>> = (0..digits.len()).step_by(2).map(byte).collect();
    let vector = (vector.filter(|vector| vector.len() >= 8)).ok_or("its DEK-Info is malformed")?;
    let first = Md5::digest([password, &vector[..8]].concat());
    let second = Md5::digest([&first, password, &vector[..8]].concat());
    let key = [first, second].concat();
    checked(match name {
        "AES-128-CBC" => decrypt::<Aes128>(&key, &vector, data),
        "AES-192-CBC" => decrypt::<Aes192>(&key, &vector, data),
        "AES-256-CBC" => decrypt::<Aes256>(&key, &vector, data),
        "DES-EDE3-CBC" => decrypt::<TdesEde3>(&key, &vector, data),
        _ => return Err(unsupported(name)),
    })
}

fn unsupported(cipher: &str) -> String {
    format!("{cipher} is not supported: encrypt the key anew with `openssl pkey -aes256`")
}

/// With a wrong password the padding is right now and then, but the result is no DER.
fn checked(open: Option<Vec<u8>>) -> Result<Vec<u8>, String> {
    (open.filter(|open| Element::read(open).is_some())).ok_or("the password is wrong".into())
}

/// Decrypts with as many of the first bytes of `key` as the cipher takes.
fn decrypt<C>(key: &[u8], vector: &[u8], data: &[u8]) -> Option<Vec<u8>>
where
    C: BlockCipherDecrypt + KeyInit,
{
    let cipher = cbc::Decryptor::<C>::new_from_slices(&key[..C::key_size()], vector).ok()?;
    let mut data = data.to_vec();
    Some(cipher.decrypt_padded::<Pkcs7>(&mut data).ok()?.to_vec())
}

/// Salt, rounds and data of a key that is encrypted as in PKCS #12, which Java and older tools write.
fn pkcs12_parameters(der: &[u8]) -> Option<(&[u8], u32, &[u8])> {
    let [algorithm, data] = asn1::fields(der)?.try_into().ok()?;
    let [name, parameters] = algorithm.inside()?.try_into().ok()?;
    let [salt, rounds] = parameters.inside()?.try_into().ok()?;
    (name.value == PKCS12_3DES).then_some((salt.value, rounds.number()?, data.value))
}

/// 40 bytes for a key (`purpose` 1) or an initialisation vector (2). Source: RFC 7292, appendix B.2.
fn pkcs12_derive(purpose: u8, password: &[u8], salt: &[u8], rounds: u32) -> Vec<u8> {
    const BLOCK: usize = 64;
    let filled = |bytes: &[u8]| -> Vec<u8> {
        let len = bytes.len().next_multiple_of(BLOCK);
        bytes.iter().copied().cycle().take(len).collect()
    };
    let password = String::from_utf8_lossy(password);
    let wide = password.encode_utf16().chain([0]);
    let wide: Vec<u8> = wide.flat_map(u16::to_be_bytes).collect();
    let mut input = [filled(salt), filled(&wide)].concat();
    let mut derived = Vec::new();
    for _ in 0..2 {
        let start = Sha1::digest([&[purpose; BLOCK], &input[..]].concat());
        let hash = (1..rounds).fold(start, |hash, _| Sha1::digest(hash));
        derived.extend(hash);
        // Each block, as a big-endian number, grows by the repeated hash and by one.
        for block in input.chunks_mut(BLOCK) {
            let mut carry = 1;
            for (byte, added) in block.iter_mut().zip(filled(&hash)).rev() {
                let sum = u16::from(*byte) + u16::from(added) + carry;
                (*byte, carry) = (sum as u8, sum >> 8);
            }
        }
    }
    derived
}
