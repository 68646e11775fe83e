//! Strings of bits in 64-bit words, lowest bit first.

use alloc::boxed::Box;
use alloc::vec::Vec;

use reprise_base::data_type::Mover;
use reprise_value::size_class::size_class;

/// A string of bits that grows at its end.
#[derive(Clone, Debug, Default)]
pub(crate) struct BitWriter {
    /// Zero behind the end.
    words: Box<[u64]>,
    len: u32,
}

impl BitWriter {
    /// The number of bits.
    pub(crate) fn len(&self) -> u32 {
        self.len
    }

    /// The words that have bits.
    pub(crate) fn words(&self) -> &[u64] {
        &self.words[..self.len.div_ceil(64) as usize]
    }

    pub(crate) fn memory(&self) -> usize {
        size_of_val(&*self.words)
    }

    /// Appends the lowest `bits` of `value`, up to 64.
    #[inline]
    pub(crate) fn push(&mut self, value: u64, bits: u32) {
        if bits == 0 {
            return;
        }
        if (self.len + bits) as usize > self.words.len() * 64 {
            self.grow();
        }
        let (at, used) = ((self.len / 64) as usize, self.len % 64);
        let value = value & low_bits(bits);
        self.words[at] |= value << used;
        if used + bits > 64 {
            self.words[at + 1] = value >> (64 - used);
        }
        self.len += bits;
    }

    #[cold]
    fn grow(&mut self) {
        let len = size_class(self.memory() + 16) / 8;
        let mut words = Vec::from(core::mem::take(&mut self.words));
        words.reserve_exact(len - words.len());
        words.resize(len, 0);
        self.words = words.into();
    }

    pub(crate) fn defrag(&mut self, mover: &mut Mover<'_>) {
        if mover.wants(&*self.words) {
            self.words = self.words.clone();
        }
    }
}

/// Reads a string of bits. Behind its end it finds zeros.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BitReader<'a> {
    pub words: &'a [u64],
    /// The number of bits that were read.
    pub at: u32,
}

impl BitReader<'_> {
    /// The next 64 bits.
    #[inline(always)]
    pub(crate) fn peek(&self) -> u64 {
        let word = |at: usize| u128::from(self.words.get(at).copied().unwrap_or(0));
        let at = (self.at / 64) as usize;
        ((word(at) | word(at + 1) << 64) >> (self.at % 64)) as u64
    }

    /// Reads up to 64 bits.
    #[inline(always)]
    pub(crate) fn take(&mut self, bits: u32) -> u64 {
        let value = self.peek() & low_bits(bits);
        self.at += bits;
        value
    }

    /// Counts up to `most` ones, and reads the zero that ends fewer.
    #[inline(always)]
    pub(crate) fn ones(&mut self, most: u32) -> u32 {
        let ones = self.peek().trailing_ones().min(most);
        self.at += ones + u32::from(ones < most);
        ones
    }
}

/// A word with `bits` ones, up to 64.
#[inline]
pub(crate) fn low_bits(bits: u32) -> u64 {
    u64::MAX.checked_shr(64 - bits).unwrap_or(0)
}
