//! The engine's only source of randomness: a separate stream for each purpose, all derived from one seed, so that an
//! additional draw in one part does not change the others.

use rand_chacha::ChaCha8Rng;
use rand_core::{RngCore, SeedableRng};

use crate::siphash::siphash;

/// A stream of random words.
#[derive(Clone, Debug)]
pub struct Random(ChaCha8Rng);

impl Random {
    /// The stream for the purpose `part`.
    pub fn new(seed: [u8; 32], part: &str) -> Random {
        let mut rng = ChaCha8Rng::from_seed(seed);
        rng.set_stream(siphash((0, 0), part.as_bytes()));
        Random(rng)
    }

    /// Like [`Random::new`], with a seed made of text.
    pub fn of_text(text: &str, part: &str) -> Random {
        let mut seed = [0; 32];
        for (n, bytes) in seed.chunks_exact_mut(8).enumerate() {
            bytes.copy_from_slice(&siphash((n as u64, 0), text.as_bytes()).to_le_bytes());
        }
        Random::new(seed, part)
    }

    /// The next word.
    pub fn word(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// A number below `n` (0 if `n` is 0).
    pub fn below(&mut self, n: u64) -> u64 {
        ((u128::from(self.word()) * u128::from(n)) >> 64) as u64
    }

    /// A seed for a part that has its own generator.
    pub fn seed(&mut self) -> [u8; 32] {
        let mut seed = [0; 32];
        self.0.fill_bytes(&mut seed);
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
