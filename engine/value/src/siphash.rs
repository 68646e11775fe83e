//! SipHash-1-3, the hash function of all tables.

use siphasher::sip::SipHasher13;

/// The hash of some bytes under a secret key.
// With only this caller, the library's function is compiled for a new hasher, which then stays in registers.
#[inline(never)]
pub fn siphash(key: (u64, u64), bytes: &[u8]) -> u64 {
    SipHasher13::new_with_keys(key.0, key.1).hash(bytes)
}
