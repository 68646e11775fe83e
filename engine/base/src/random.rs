//! The engine's only source of randomness: a separate stream for each purpose, all derived from one seed, so that an
//! additional draw in one part does not change the others.

use alloc::vec::Vec;

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng};

use crate::value::siphash::siphash;

/// A stream of random words.
#[derive(Clone, Debug)]
pub struct Random {
    generator: ChaCha8Rng,
    /// Words that were made for [`Random::peek`]. Those from `next` on come before the generator's.
    peeked: Vec<u64>,
    next: usize,
    position: u64,
}

impl Random {
    /// The stream for the purpose `part`.
    pub fn new(seed: [u8; 32], part: &str) -> Random {
        let mut generator = ChaCha8Rng::from_seed(seed);
        generator.set_stream(siphash((0, 0), part.as_bytes()));
        Random {
            generator,
            peeked: Vec::new(),
            next: 0,
            position: 0,
        }
    }

    /// Like [`Random::new`], with a seed made of text.
    pub fn of_text(text: &str, part: &str) -> Random {
        let mut seed = [0; 32];
        for (n, bytes) in seed.as_chunks_mut::<8>().0.iter_mut().enumerate() {
            *bytes = siphash((n as u64, 0), text.as_bytes()).to_le_bytes();
        }
        Random::new(seed, part)
    }

    /// The next word.
    #[inline]
    pub fn word(&mut self) -> u64 {
        self.position += 1;
        let Some(&word) = self.peeked.get(self.next) else {
            return self.generate();
        };
        self.next += 1;
        word
    }

    #[inline(never)]
    fn generate(&mut self) -> u64 {
        self.generator.next_u64()
    }

    /// The next `count` words, which stay in the stream.
    pub fn peek(&mut self, count: usize) -> &[u64] {
        self.peeked.drain(..core::mem::take(&mut self.next));
        let missing = self.peeked.len()..count;
        (self.peeked).extend(missing.map(|_| self.generator.next_u64()));
        &self.peeked[..count]
    }

    /// How many words were taken.
    #[inline]
    pub fn position(&self) -> u64 {
        self.position
    }

    /// A number below `n` (0 if `n` is 0).
    pub fn below(&mut self, n: u64) -> u64 {
        ((u128::from(self.word()) * u128::from(n)) >> 64) as u64
    }

    /// A seed for a part that has its own generator.
    pub fn seed(&mut self) -> [u8; 32] {
        let mut seed = [0; 32];
        for bytes in seed.as_chunks_mut::<8>().0 {
            *bytes = self.word().to_le_bytes();
        }
        seed
    }

    /// Forty hexadecimal digits: a run ID, replication ID or node ID.
    pub fn hex40(&mut self) -> [u8; 40] {
        let mut id = [0; 40];
        for digit in &mut id {
            *digit = b"0123456789abcdef"[self.below(16) as usize];
        }
        id
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peeking_changes_neither_words_nor_seeds() {
        let mut random = Random::new([7; 32], "test");
        let mut generator = random.generator.clone();
        for round in 0..100 {
            let peeked = random.peek(round * 7 % 40).to_vec();
            for at in 0..round % 9 {
                let word = generator.next_u64();
                assert_eq!(random.word(), word);
                assert!(peeked.get(at).is_none_or(|&peeked| peeked == word));
            }
            let mut seed = [0; 32];
            generator.fill_bytes(&mut seed);
            assert_eq!(random.seed(), seed);
        }
        assert_eq!(u128::from(random.position()) * 2, generator.get_word_pos());
    }
}
