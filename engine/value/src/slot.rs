//! A key's cluster slot: CRC-16 (XMODEM) of the key or its hash tag, modulo 16384.
//!
//! The hash tag is the text between the first `{` and the next `}`, if it is not empty. Source: the Redis Cluster
//! specification, "Key distribution model" and "Hash tags".

use alloc::string::String;
use alloc::vec::Vec;

use crc16::{State, XMODEM};

/// Number of cluster slots.
pub const SLOTS: u16 = 16384;

/// The cluster slot of a key or sharded channel, below [`SLOTS`].
#[inline]
pub fn slot_of(key: &[u8]) -> u16 {
    State::<XMODEM>::calculate(hashed_part(key)) % SLOTS
}

/// The hashed part of a key: the hash tag if there is one, otherwise the whole key.
#[inline]
fn hashed_part(key: &[u8]) -> &[u8] {
    let Some(open) = memchr::memchr(b'{', key) else {
        return key;
    };
    let after = &key[open + 1..];
    match memchr::memchr(b'}', after) {
        Some(close) if close > 0 => &after[..close],
        _ => key,
    }
}

/// The slot of all keys that match a glob-style pattern, if its text before the first special character tells.
pub fn pattern_slot(pattern: &[u8]) -> Option<u16> {
    let is_special = |b: &u8| matches!(b, b'*' | b'?' | b'[' | b'\\');
    let plain = match pattern.iter().position(is_special) {
        Some(end) => &pattern[..end],
        None => return Some(slot_of(pattern)),
    };
    let has_tag = hashed_part(plain).len() < plain.len();
    has_tag.then(|| slot_of(plain))
}

/// A short text with this slot, the same as Valkey's: one, two or three letters and digits.
pub fn hash_tag(slot: u16) -> String {
    const FIRST: &[u8] = b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    // The checksum is linear: that of a text is the XOR of its characters' checksums, each with zeros behind it.
    let checksums = |zeros: usize| {
        FIRST.iter().map(move |&byte| {
            let padded = [byte, 0, 0];
            (byte, slot_of(&padded[..=zeros]))
        })
    };
    let ends: Vec<(u8, u16)> = checksums(0).collect();
    let end = |wanted: u16| ends.iter().find(|(_, sum)| *sum == wanted).map(|e| e.0);
    let middles: Vec<(u8, u16)> = checksums(1).collect();
    let two = |wanted: u16| {
        let mut all = middles.iter();
        all.find_map(|(byte, sum)| Some([*byte, end(wanted ^ sum)?]))
    };
    let tag: Vec<u8> = if let Some(one) = end(slot) {
        alloc::vec![one]
    } else if let Some(two) = two(slot) {
        two.to_vec()
    } else {
        let three = checksums(2).find_map(|(byte, sum)| {
            let [second, third] = two(slot ^ sum)?;
            Some(alloc::vec![byte, second, third])
        });
        three.unwrap_or_default()
    };
    tag.into_iter().map(char::from).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_equal_those_of_redis() {
        // Compared with CLUSTER KEYSLOT of Redis 7.0.15.
        assert_eq!(slot_of(b"123456789"), 12739);
        assert_eq!(slot_of(b"foo"), 12182);
        assert_eq!(slot_of(b""), 0);
        assert_eq!(slot_of(b"somekey"), 11058);
    }

    #[test]
    fn only_the_hash_tag_determines_the_slot() {
        assert_eq!(
            slot_of(b"{user1000}.following"),
            slot_of(b"{user1000}.followers")
        );
        assert_eq!(slot_of(b"foo{hash_tag}"), slot_of(b"hash_tag"));
        assert_eq!(hashed_part(b"foo{}{bar}"), b"foo{}{bar}");
        assert_eq!(hashed_part(b"foo{{bar}}zap"), b"{bar");
        assert_eq!(hashed_part(b"foo{bar}{zap}"), b"bar");
        assert_eq!(hashed_part(b"foo}{bar"), b"foo}{bar");
    }

    #[test]
    fn patterns_have_a_slot_if_their_tag_is_plain() {
        for pattern in ["a", "w_{a}*", "{a}*->field", "{a}", "x{a}[b]"] {
            assert_eq!(pattern_slot(pattern.as_bytes()), Some(slot_of(b"a")));
        }
        for pattern in ["*", "w_*", "*{a}", "{a*}", "a\\{a}*", "{}{a}*", "{a*"] {
            assert_eq!(pattern_slot(pattern.as_bytes()), None, "{pattern}");
        }
    }
}
