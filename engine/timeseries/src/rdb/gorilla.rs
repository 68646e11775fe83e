//! Redis's compressed chunks, a variant of the coding in Pelkonen et al., "Gorilla" (2015).
//!
//! ```text
//! chunk    u size, u samples, u bits, u first value, u first time, u last time, u last step, u last value,
//!          u leading zeros, u trailing zeros, s (step value)… for each sample but the first, lowest bit first
//! step     up to six ones, ended by a zero if fewer: the change of the step follows in 0, 5, 8, 11, 15, 32 or 64 bits
//! value    0                                        the same
//!          1 0 bits                                 xor the last, in the last window
//!          1 1 leading zeros:5 (length − 1):6 bits  in a new one
//! ```

use crate::samples::Sample;
use crate::samples::bits::{BitReader, BitWriter, low_bits};

const CHANGE_BITS: [u32; 7] = [0, 5, 8, 11, 15, 32, 64];
const ONES_MAX: u32 = 6;
const WINDOW_BITS: u32 = 11;

/// No sample takes more.
pub(crate) const SAMPLE_BITS_MAX: u32 = ONES_MAX + 64 + 2 + WINDOW_BITS + 64;

/// What the writer and the reader know of the samples so far.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Gorilla {
    pub last: Sample,
    pub step: u64,
    /// The zeros around the last window.
    pub leading: u32,
    pub trailing: u32,
}

impl Gorilla {
    pub(crate) fn new(first: Sample) -> Gorilla {
        Gorilla {
            last: first,
            step: 0,
            leading: 32,
            trailing: 32,
        }
    }

    fn window_len(&self) -> u32 {
        64 - self.leading - self.trailing
    }

    pub(crate) fn write(&mut self, out: &mut BitWriter, sample: Sample) {
        let step = sample.time.wrapping_sub(self.last.time);
        let change = step.wrapping_sub(self.step);
        let too_short = |bits: &&u32| sign_extended(change, **bits) != change;
        let ones = CHANGE_BITS.iter().take_while(too_short).count() as u32;
        out.push(low_bits(ones), (ones + 1).min(ONES_MAX));
        out.push(change, CHANGE_BITS[ones as usize]);

        let change = sample.value.to_bits() ^ self.last.value.to_bits();
        (self.last, self.step) = (sample, step);
        if change == 0 {
            return out.push(0, 1);
        }
        let (leading, trailing) = (change.leading_zeros().min(31), change.trailing_zeros());
        let len = 64 - leading - trailing;
        if leading >= self.leading
            && trailing >= self.trailing
            && self.window_len() < len + WINDOW_BITS
        {
            out.push(0b01, 2);
        } else {
            (self.leading, self.trailing) = (leading, trailing);
            out.push(
                u64::from(0b11 | leading << 2 | (len - 1) << 7),
                2 + WINDOW_BITS,
            );
        }
        out.push(change >> self.trailing, self.window_len());
    }

    /// `None` if the bits are no sample.
    pub(crate) fn read(&mut self, input: &mut BitReader<'_>) -> Option<Sample> {
        let bits = CHANGE_BITS[input.ones(ONES_MAX) as usize];
        self.step = self
            .step
            .wrapping_add(sign_extended(input.take(bits), bits));
        self.last.time = self.last.time.wrapping_add(self.step);
        match input.ones(2) {
            0 => return Some(self.last),
            1 => {}
            _ => {
                self.leading = input.take(5) as u32;
                self.trailing = (63 - self.leading).checked_sub(input.take(6) as u32)?;
            }
        }
        let change = input.take(self.window_len()) << self.trailing;
        self.last.value = f64::from_bits(self.last.value.to_bits() ^ change);
        Some(self.last)
    }
}

/// The lowest bits of a word as a signed number.
fn sign_extended(word: u64, bits: u32) -> u64 {
    match bits {
        0 => 0,
        _ => ((word << (64 - bits)) as i64 >> (64 - bits)) as u64,
    }
}
