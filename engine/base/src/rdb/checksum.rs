//! The checksum of snapshots and DUMP payloads: CRC-64 (Jones).

use crc_fast::{CrcAlgorithm, Digest};

/// The checksum of the bytes so far. The algorithm begins with 0 and has no final step, so this is all of its state.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Checksum(pub(super) u64);

impl Checksum {
    /// Adds the next bytes.
    pub(super) fn update(&mut self, bytes: &[u8]) {
        let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc64Redis, self.0);
        digest.update(bytes);
        self.0 = digest.finalize();
    }
}

/// CRC-64 (Jones) of `bytes`.
pub fn checksum(bytes: &[u8]) -> u64 {
    let mut sum = Checksum::default();
    sum.update(bytes);
    sum.0
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;

    /// The polynomial, with its bits reflected.
    const JONES: u64 = 0x95AC_9329_AC4B_C9B5;

    fn bit_by_bit(bytes: &[u8]) -> u64 {
        bytes.iter().fold(0, |sum, &byte| {
            (0..8).fold(sum ^ u64::from(byte), |sum, _| {
                (sum >> 1) ^ ((sum & 1) * JONES)
            })
        })
    }

    #[test]
    fn any_length_and_any_split_give_the_sum_of_the_definition() {
        assert_eq!(checksum(b"123456789"), 0xE9C6_D914_C4B8_D9CA);
        let bytes: Vec<u8> = (0..1100u32).map(|n| (n * n / 7) as u8).collect();
        let whole = bit_by_bit(&bytes);
        for at in 0..=bytes.len() {
            let (first, second) = bytes.split_at(at);
            let mut sum = Checksum(checksum(first));
            assert_eq!(sum.0, bit_by_bit(first), "{at}");
            sum.update(second);
            assert_eq!(sum.0, whole, "{at}");
        }
    }
}
