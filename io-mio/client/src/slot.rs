//! Which slot of a cluster a key belongs to.

/// How many slots a cluster has.
pub(crate) const SLOTS: u16 = 16_384;

/// The slot of a key: by the text between the first `{` and the next `}` if there is any, otherwise by all of it.
pub(crate) fn of_key(key: &[u8]) -> u16 {
    let tag = memchr::memchr(b'{', key).and_then(|open| {
        let rest = &key[open + 1..];
        Some(&rest[..memchr::memchr(b'}', rest)?])
    });
    let hashed = tag.filter(|tag| !tag.is_empty()).unwrap_or(key);
    crc16::State::<crc16::XMODEM>::calculate(hashed) % SLOTS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_tag_counts_and_only_if_it_is_not_empty() {
        assert_eq!(of_key(b"foo"), 12_182);
        assert_eq!(of_key(b"a{foo}{bar}"), 12_182);
        assert_ne!(of_key(b"{}{foo}"), 12_182);
        assert_ne!(of_key(b"{foo"), 12_182);
    }
}
