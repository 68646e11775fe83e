//! Safe wrappers of AWS-LC's libcrypto: X.509 certificates, the validation of chains, and encrypted keys.
//!
//! AWS-LC descends from OpenSSL, and rustls links it already. The `openssl` crate can wrap it, but only if CMake and
//! libclang are there to build it.
//!
//! All `unsafe` of this crate is in this module, and keeps to the rules of AWS-LC's headers:
//!
//! - What a function hands over goes into an [`Owned`] at once, which frees it.
//! - What a function lends (`get0`) is used only while its owner is borrowed.
//! - A certificate is changed only while it is read, before anyone else has it. From then on, threads may share it.
#![allow(unsafe_code)]

mod compatibility;
pub(crate) mod decrypt;
mod store;
mod x509;

pub(crate) use store::{Purpose, Store, Validation, error_text};
pub use x509::Certificate;
pub(crate) use x509::PublicKey;

use aws_lc_sys as sys;
use std::ffi::c_int;
use std::ptr::{self, NonNull};

/// An object of libcrypto, with the function that frees it.
#[derive(Debug)]
struct Owned<T> {
    object: NonNull<T>,
    free: unsafe extern "C" fn(*mut T),
}

impl<T> Owned<T> {
    /// `None` for a null pointer.
    ///
    /// # Safety
    ///
    /// The caller must own `object`, and `free` must be the function that frees it.
    unsafe fn new(object: *mut T, free: unsafe extern "C" fn(*mut T)) -> Option<Owned<T>> {
        NonNull::new(object).map(|object| Owned { object, free })
    }

    fn as_ptr(&self) -> *mut T {
        self.object.as_ptr()
    }
}

impl<T> Drop for Owned<T> {
    fn drop(&mut self) {
        // SAFETY: see `new`.
        unsafe { (self.free)(self.as_ptr()) }
    }
}

/// The elements of a `STACK_OF(T)`. A null pointer is an empty stack.
///
/// # Safety
///
/// The stack must stay alive and unchanged while the iterator is used.
unsafe fn elements<T>(stack: *const sys::OPENSSL_STACK) -> impl Iterator<Item = *mut T> {
    // SAFETY: the stack is alive, and each index is below its length.
    unsafe {
        (0..sys::OPENSSL_sk_num(stack)).map(move |at| sys::OPENSSL_sk_value(stack, at).cast())
    }
}

/// A copy of the content of a string or an integer.
///
/// # Safety
///
/// `string` must be alive.
unsafe fn content(string: *const sys::ASN1_STRING) -> Vec<u8> {
    // SAFETY: the string has as many bytes as it says. Only an empty one may have a null pointer.
    unsafe {
        match sys::ASN1_STRING_length(string) {
            ..=0 => Vec::new(),
            len => {
                std::slice::from_raw_parts(sys::ASN1_STRING_get0_data(string), len as usize).into()
            }
        }
    }
}

/// The DER that one of the `i2d_` functions writes; empty if it fails.
///
/// # Safety
///
/// `i2d` must pass its argument to such a function, with an object that does not change.
unsafe fn encode(i2d: impl Fn(*mut *mut u8) -> c_int) -> Vec<u8> {
    let mut der = ptr::null_mut();
    let Ok(len) = usize::try_from(i2d(&raw mut der)) else {
        return Vec::new();
    };
    // SAFETY: given a null pointer, the function has allocated and filled `len` bytes.
    unsafe {
        let copy =
            NonNull::new(der).map(|der| NonNull::slice_from_raw_parts(der, len).as_ref().to_vec());
        sys::OPENSSL_free(der.cast());
        copy.unwrap_or_default()
    }
}
