//! A Bloom filter of what a segment mentions.
//!
//! It is a power of two of 64-bit words. The low bits of a [`Token`] choose a word, and its five highest groups of six bits choose
//! bits in that. So a filter is made smaller by laying its halves over each other, when it is known how much it holds.

use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The size of a filter that is being filled, in words.
const WORDS: usize = 4096;

/// A filter keeps at least this many bits for each token. Then it is wrong for at most one in a hundred.
const TOKEN_BITS: usize = 12;

/// Something that a segment mentions: the XXH3 of its bytes, with a seed for each kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Token(pub u64);

impl Token {
    /// A key that is written, or that is in the snapshot; in any database.
    pub(crate) fn key(name: &[u8]) -> Token {
        Token(xxh3_64_with_seed(name, 0))
    }

    /// A key that is written with what another has.
    pub(crate) fn dependent_key(name: &[u8]) -> Token {
        Token(xxh3_64_with_seed(name, 1))
    }

    /// The name of a command, function or script, in any case.
    pub(crate) fn command(name: &[u8]) -> Token {
        Token(xxh3_64_with_seed(&name.to_ascii_lowercase(), 2))
    }

    /// An author's address, host, name or user.
    pub(crate) fn author(word: &[u8]) -> Token {
        Token(xxh3_64_with_seed(word, 3))
    }

    /// An author's id.
    pub(crate) fn author_id(id: u64) -> Token {
        Token(xxh3_64_with_seed(&id.to_le_bytes(), 4))
    }

    fn bits(self) -> u64 {
        (1..=5).fold(0, |bits, n| bits | 1 << (self.0 >> (64 - 6 * n) & 63))
    }
}

/// A filter that is being filled.
pub(super) struct Builder {
    words: Vec<u64>,
    /// About how many different tokens it has.
    tokens: usize,
}

impl Default for Builder {
    fn default() -> Builder {
        Builder {
            words: vec![0; WORDS],
            tokens: 0,
        }
    }
}

impl Builder {
    #[inline]
    pub(crate) fn add(&mut self, token: Token) {
        let (word, bits) = (&mut self.words[token.0 as usize % WORDS], token.bits());
        self.tokens += usize::from(*word & bits != bits);
        *word |= bits;
    }

    /// The filter as a file has it.
    pub(crate) fn finish(mut self) -> Vec<u8> {
        let needed = (self.tokens * TOKEN_BITS).div_ceil(64).max(1);
        while self.words.len() / 2 >= needed {
            let upper = self.words.split_off(self.words.len() / 2);
            (self.words.iter_mut().zip(upper)).for_each(|(word, other)| *word |= other);
        }
        self.words.iter().flat_map(|w| w.to_le_bytes()).collect()
    }
}

/// False if the segment with this filter does not mention the token.
pub(crate) fn may_have(filter: &[u8], token: Token) -> bool {
    let (words, bits) = (filter.as_chunks().0, token.bits());
    let word = words.get(token.0 as usize & words.len().wrapping_sub(1));
    word.is_none_or(|word| u64::from_le_bytes(*word) & bits == bits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_has_all_its_tokens_and_few_others() {
        for count in [0, 1, 100, 2700, 20_000] {
            let token = |n: u32| Token::key(&n.to_le_bytes());
            let mut builder = Builder::default();
            (0..count).for_each(|n| builder.add(token(n)));
            let filter = builder.finish();
            assert!((0..count).all(|n| may_have(&filter, token(n))));
            let wrong = (count..count + 10_000).filter(|n| may_have(&filter, token(*n)));
            assert!(wrong.count() < 150, "{count}");
            assert!(filter.len() <= 8 + 3 * count as usize, "{count}");
        }
    }
}
