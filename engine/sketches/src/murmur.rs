//! The hash functions of all sketches: MurmurHash2 (Austin Appleby, public domain), with 32 and with 64 bits.

pub(crate) use reprise_value::hll::murmur64a as hash64;

pub(crate) fn hash32(bytes: &[u8], seed: u32) -> u32 {
    const M: u32 = 0x5bd1_e995;
    let (words, rest) = bytes.as_chunks::<4>();
    let mut hash = words.iter().fold(seed ^ bytes.len() as u32, |hash, word| {
        let k = u32::from_le_bytes(*word).wrapping_mul(M);
        hash.wrapping_mul(M) ^ (k ^ k >> 24).wrapping_mul(M)
    });
    if !rest.is_empty() {
        let last = (rest.iter().rev()).fold(0, |word, byte| word << 8 | u32::from(*byte));
        hash = (hash ^ last).wrapping_mul(M);
    }
    hash = (hash ^ hash >> 13).wrapping_mul(M);
    hash ^ hash >> 15
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    /// SMHasher's check: the hash of the hashes of 256 keys of growing length.
    #[test]
    fn both_functions_have_their_published_verification_values() {
        let key = Vec::from_iter(0..=255);
        let short = (0..256).flat_map(|len| hash32(&key[..len], 256 - len as u32).to_le_bytes());
        assert_eq!(hash32(&Vec::from_iter(short), 0), 0x2786_4C1E);
        let long = (0..256).flat_map(|len| hash64(&key[..len], 256 - len as u64).to_le_bytes());
        assert_eq!(hash64(&Vec::from_iter(long), 0) as u32, 0x1F0D_3804);
    }
}
