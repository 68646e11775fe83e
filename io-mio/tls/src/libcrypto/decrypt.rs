//! The two old forms of encrypted private keys. Both functions return `None` if the password is wrong.

use super::{Owned, encode, sys};
use std::ffi::{CString, c_char, c_int, c_long, c_void};

/// The cipher of a PEM block, with its initialisation vector.
pub(crate) struct PemCipher(sys::EVP_CIPHER_INFO);

impl PemCipher {
    /// Reads the value of the header `DEK-Info`; `None` if it is malformed, or names an unknown cipher.
    pub(crate) fn read(dek_info: &str) -> Option<PemCipher> {
        let headers =
            CString::new(format!("Proc-Type: 4,ENCRYPTED\nDEK-Info: {dek_info}\n")).ok()?;
        let mut headers = headers.into_bytes_with_nul();
        let mut info = sys::EVP_CIPHER_INFO {
            cipher: std::ptr::null(),
            iv: [0; _],
        };
        // SAFETY: the function reads and writes the text up to its NUL.
        let done =
            unsafe { sys::PEM_get_EVP_CIPHER_INFO(headers.as_mut_ptr().cast(), &raw mut info) };
        (done == 1).then_some(PemCipher(info))
    }

    /// Decrypts the content of the block.
    pub(crate) fn decrypt(mut self, mut data: Vec<u8>, mut password: &[u8]) -> Option<Vec<u8>> {
        let mut len = c_long::from(c_int::try_from(data.len()).ok()?);
        let password = (&raw mut password).cast();
        // SAFETY: the function decrypts `len` bytes in place, and calls `copy_password` with the pointer to the slice.
        let done = unsafe {
            sys::PEM_do_header(
                &raw mut self.0,
                data.as_mut_ptr(),
                &raw mut len,
                Some(copy_password),
                password,
            )
        };
        data.truncate(len.try_into().ok()?);
        (done == 1).then_some(data)
    }
}

/// Decrypts an `ENCRYPTED PRIVATE KEY` with a cipher of PKCS #12, which Java and older tools write.
pub(crate) fn pkcs12(der: &[u8], password: &[u8]) -> Option<Vec<u8>> {
    let mut input = sys::CBS {
        data: der.as_ptr(),
        len: der.len(),
    };
    // SAFETY: the first function reads both slices within their lengths. Each object that is handed over is new.
    unsafe {
        let key = sys::PKCS8_parse_encrypted_private_key(
            &raw mut input,
            password.as_ptr().cast(),
            password.len(),
        );
        let key = Owned::new(key, sys::EVP_PKEY_free)?;
        if sys::EVP_PKEY_id(key.as_ptr()) == sys::EVP_PKEY_RSA_PSS {
            // AWS-LC cannot write such a key as PKCS #8. The certificate says that it is for RSA-PSS.
            let rsa = sys::EVP_PKEY_get0_RSA(key.as_ptr());
            return Some(encode(|out| sys::i2d_RSAPrivateKey(rsa, out)));
        }
        let info = Owned::new(
            sys::EVP_PKEY2PKCS8(key.as_ptr()),
            sys::PKCS8_PRIV_KEY_INFO_free,
        )?;
        Some(encode(|out| {
            sys::i2d_PKCS8_PRIV_KEY_INFO(info.as_ptr(), out)
        }))
    }
}

/// A `pem_password_cb`. As OpenSSL's own, it cuts a password that is too long.
///
/// # Safety
///
/// `buffer` must have `size` bytes, and `password` must point to a `&[u8]`.
unsafe extern "C" fn copy_password(
    buffer: *mut c_char,
    size: c_int,
    _: c_int,
    password: *mut c_void,
) -> c_int {
    // SAFETY: see above.
    unsafe {
        let password = *password.cast::<&[u8]>();
        let len = password.len().min(size.try_into().unwrap_or(0));
        buffer.copy_from_nonoverlapping(password.as_ptr().cast(), len);
        len as c_int
    }
}
