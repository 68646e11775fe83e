//! Writes a long string in steps: compresses it first if enabled, then copies it piece by piece.
//!
//! The compressed length comes first, so the whole compressed string must be in memory. Very long strings are therefore
//! written uncompressed.

use super::encode::{Encoder, MIN_GAIN};
use super::lzf::Packing;
use crate::value::long_text::Held;
use alloc::vec::Vec;

/// Maximum length of strings that are compressed.
const MAX_COMPRESSED: usize = 8 << 20;
/// Bytes compressed per step.
const COMPRESS_STEP: usize = 2 << 10;
/// Bytes copied per step.
const COPY_STEP: usize = 32 << 10;

/// Progress in writing a long string.
#[derive(Debug, Default)]
pub enum TextPosition {
    /// Nothing has been written.
    #[default]
    Begin,
    /// The string is being compressed.
    Packing(Packing),
    /// The compressed string is being written, from this offset on.
    Packed(Vec<u8>, usize),
    /// The uncompressed string is being written, from this offset on.
    Plain(usize),
}

impl TextPosition {
    /// The beginning of a string that is compressed whatever its length, if the encoder compresses.
    pub fn of_any_length(text: &[u8], encoder: &Encoder) -> TextPosition {
        match encoder.compresses() {
            true => TextPosition::packing(text),
            false => TextPosition::Begin,
        }
    }

    fn packing(text: &[u8]) -> TextPosition {
        TextPosition::Packing(Packing::new(text, text.len().saturating_sub(MIN_GAIN)))
    }

    /// Writes the next piece of `text`, which must be the same in each call; returns whether it is complete.
    pub fn step(&mut self, text: &[u8], encoder: &mut Encoder) -> bool {
        match self {
            TextPosition::Begin => {
                *self = if encoder.compresses() && text.len() <= MAX_COMPRESSED {
                    TextPosition::packing(text)
                } else {
                    TextPosition::plain(text, encoder)
                };
                false
            }
            TextPosition::Packing(packing) => {
                match packing.step(text, COMPRESS_STEP) {
                    None => {}
                    Some(false) => *self = TextPosition::plain(text, encoder),
                    Some(true) => {
                        if let TextPosition::Packing(packing) = core::mem::take(self) {
                            let packed = packing.into_packed();
                            encoder.compressed_head(packed.len() as u64, text.len() as u64);
                            *self = TextPosition::Packed(packed, 0);
                        }
                    }
                }
                false
            }
            TextPosition::Packed(packed, at) => copy(packed, at, encoder),
            TextPosition::Plain(at) => copy(text, at, encoder),
        }
    }

    fn plain(text: &[u8], encoder: &mut Encoder) -> TextPosition {
        encoder.length(text.len() as u64);
        TextPosition::Plain(0)
    }
}

/// A held string being written: it may change meanwhile, but its old content is written.
#[derive(Debug)]
pub struct HeldText {
    text: Held,
    /// The content to compress, which is collected first.
    gathered: Vec<u8>,
    at: TextPosition,
}

impl HeldText {
    /// Nothing has been written yet.
    pub fn new(text: Held) -> HeldText {
        HeldText {
            text,
            gathered: Vec::new(),
            at: TextPosition::Begin,
        }
    }

    /// Writes the next piece; returns whether the string is complete.
    pub fn step(&mut self, encoder: &mut Encoder) -> bool {
        let (len, gathered) = (self.text.len(), &mut self.gathered);
        if !encoder.compresses() || len > MAX_COMPRESSED {
            if let TextPosition::Begin = self.at {
                encoder.length(len as u64);
                self.at = TextPosition::Plain(0);
            }
            self.text.read(|piece| encoder.raw(piece));
            return self.text.is_over();
        }
        if self.text.is_over() {
            return self.at.step(gathered, encoder);
        }
        gathered.reserve_exact(len - gathered.len());
        self.text.read(|piece| gathered.extend_from_slice(piece));
        false
    }
}

/// Writes the next piece; returns whether it was the last.
fn copy(bytes: &[u8], at: &mut usize, encoder: &mut Encoder) -> bool {
    let end = bytes.len().min(*at + COPY_STEP);
    encoder.raw(&bytes[*at..end]);
    *at = end;
    end == bytes.len()
}

#[cfg(test)]
mod tests {
    use super::super::{Decoder, Event, KeyMeta, Options, Value};
    use super::*;

    /// Writes a string in steps: returns the output, the number of steps, and the largest output of one step.
    fn write(text: &[u8], compress: bool) -> (Vec<u8>, usize, usize) {
        let mut encoder = Encoder::new(Options {
            compress,
            checksum: false,
        });
        encoder.text(b"k", &KeyMeta::default());
        let (mut at, mut steps, mut most) = (TextPosition::default(), 0, 0);
        loop {
            let before = encoder.pending();
            let done = at.step(text, &mut encoder);
            most = most.max(encoder.pending() - before);
            steps += 1;
            if done {
                return (encoder.take().to_vec(), steps, most);
            }
        }
    }

    #[test]
    fn strings_written_in_steps_are_complete() {
        let mut word = 1u32;
        let noise: Vec<u8> = (0..300_000)
            .map(|_| {
                word = word.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                (word >> 24) as u8
            })
            .collect();
        let prose = b"so it goes, and so it goes on, ".repeat(20_000);
        for text in [&noise, &prose] {
            for compress in [false, true] {
                let (bytes, steps, most) = write(text, compress);
                assert!(
                    steps > 5 && most <= COPY_STEP + 20,
                    "{steps} steps, {most} at most"
                );
                let shrinks = compress && text == &prose;
                assert_eq!(bytes.len() < text.len() / 10, shrinks);
                let mut decoder = Decoder::items(&bytes);
                let Ok(Event::Key { value, .. }) = decoder.next_event() else {
                    panic!("no key");
                };
                assert_eq!(value, Value::Str(text.clone()));
            }
        }
    }

    #[test]
    fn very_long_strings_are_not_compressed() {
        let (bytes, ..) = write(&[7; MAX_COMPRESSED + 1], true);
        assert!(bytes.len() > MAX_COMPRESSED);
    }
}
