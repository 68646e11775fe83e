//! Vectors as they are stored: normalised, then quantised; and the distances between them.
//!
//! The formulas are Redis's, with the same rounding, so that both servers store the same bytes and reply the same
//! scores. (For vectors of floats with more than 15 dimensions the last digits differ: they are added in another order.)

use alloc::rc::Rc;
use alloc::vec::Vec;
use core::array::from_fn;

use super::kernel;
use reprise_value::hashtable::prefetch_lines;

/// How the components of a set's vectors are stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Quantisation {
    /// As 32-bit floats.
    None,
    /// As 8-bit integers, in proportion to the vector's largest component.
    #[default]
    Q8,
    /// As one bit: whether the component is positive.
    Binary,
}

/// A stored vector of length 1.
#[derive(Clone, Debug, PartialEq)]
pub enum Code {
    /// Components.
    Float(Rc<[f32]>),
    /// Components as multiples of `range / 127`.
    Q8 {
        /// The largest component's absolute value.
        range: f32,
        /// The quantised components.
        values: Rc<[i8]>,
    },
    /// Signs of the components, the first in the lowest bit.
    Binary {
        /// Number of components.
        dim: u32,
        /// The bits.
        bits: Rc<[u64]>,
    },
}

/// The largest distance: that of opposite vectors.
const FARTHEST: f32 = 2.0;

impl Code {
    /// Encodes a vector; also returns its length, which encoding loses. A vector without length is stored as zeros.
    pub fn new(vector: &[f32], quantisation: Quantisation) -> (Code, f32) {
        let norm = libm::sqrtf(vector.iter().map(|x| x * x).sum());
        let norm = if norm == 0.0 { 1.0 } else { norm };
        let unit = vector.iter().map(|x| x / norm);
        let code = match quantisation {
            Quantisation::None => Code::Float(unit.collect()),
            Quantisation::Q8 => {
                let range = unit.clone().fold(0f32, |range, x| range.max(x.abs()));
                let scale = if range > 0.0 { 127.0 / range } else { 0.0 };
                Code::Q8 {
                    range,
                    values: unit.map(|x| round_to_i8(x * scale)).collect(),
                }
            }
            Quantisation::Binary => {
                let unit: Vec<f32> = unit.collect();
                let bits = unit.chunks(64).map(|part| {
                    let bits = part.iter().enumerate();
                    bits.fold(0, |word, (at, x)| word | u64::from(*x > 0.0) << at)
                });
                Code::Binary {
                    dim: vector.len() as u32,
                    bits: bits.collect(),
                }
            }
        };
        (code, norm)
    }

    /// The vector, as far as encoding has preserved it; `norm` is its length.
    pub(crate) fn decode(&self, norm: f32) -> Vec<f32> {
        match self {
            Code::Float(values) => values.iter().map(|x| x * norm).collect(),
            Code::Q8 { range, values } => {
                let unit = values.iter().map(|x| f32::from(*x) * range / 127.0);
                unit.map(|x| x * norm).collect()
            }
            Code::Binary { dim, bits } => (0..*dim as usize)
                .map(|at| match bits[at / 64] >> (at % 64) & 1 {
                    0 => -1.0,
                    _ => 1.0,
                })
                .collect(),
        }
    }

    /// The distance from 0 (the same direction) to 2 (opposite).
    #[inline]
    pub fn distance(&self, other: &Code) -> f32 {
        let [distance] = self.distances([other].into_iter());
        distance
    }

    /// The distances from up to `N` others, followed by filler.
    #[inline]
    pub(crate) fn distances<'a, const N: usize>(
        &self,
        others: impl ExactSizeIterator<Item = &'a Code>,
    ) -> [f32; N] {
        let count = others.len().min(N);
        let distances: [f32; N] = match self {
            Code::Float(values) => {
                let (mut batch, mut dots) = (Batch::<_, N>::new(), [0.0; N]);
                batch.fill(others, |other| match other {
                    Code::Float(values) => Some((values, 1.0)),
                    _ => None,
                });
                kernel::dot_f32(values, &batch.vectors[..count], &mut dots);
                from_fn(|n| 1.0 - dots[n] * batch.scales[n])
            }
            Code::Q8 { range, values } => {
                let (mut batch, mut dots) = (Batch::<_, N>::new(), [0; N]);
                batch.fill(others, |other| match other {
                    Code::Q8 { range, values } => Some((values, range / 127.0)),
                    _ => None,
                });
                kernel::dot_i8(values, &batch.vectors[..count], &mut dots);
                from_fn(|n| 1.0 - dots[n] as f32 * ((range / 127.0) * batch.scales[n]))
            }
            Code::Binary { dim, bits } => {
                let (mut batch, mut differing) = (Batch::<_, N>::new(), [0; N]);
                batch.fill(others, |other| match other {
                    Code::Binary { bits, .. } => Some((bits, 2.0)),
                    _ => None,
                });
                kernel::hamming(bits, &batch.vectors[..count], &mut differing);
                from_fn(|n| differing[n] as f32 * batch.scales[n] / *dim as f32)
            }
        };
        // Infinite components give NaN, which is as far as can be.
        distances.map(|distance| match distance < FARTHEST {
            true => distance.max(0.0),
            false => FARTHEST,
        })
    }

    /// Whether both are stored alike, bit for bit.
    pub(crate) fn is_same(&self, other: &Code) -> bool {
        match (self, other) {
            (Code::Float(a), Code::Float(b)) => {
                (a.iter().zip(&**b)).all(|(a, b)| a.to_bits() == b.to_bits())
            }
            (
                Code::Q8 { range, values },
                Code::Q8 {
                    range: r,
                    values: v,
                },
            ) => range.to_bits() == r.to_bits() && values == v,
            _ => self == other,
        }
    }

    /// The stored bytes, in the form of Redis: little-endian.
    pub fn to_bytes(&self) -> Vec<u8> {
        match self {
            Code::Float(values) => values.iter().flat_map(|x| x.to_le_bytes()).collect(),
            Code::Q8 { values, .. } => values.iter().map(|x| *x as u8).collect(),
            Code::Binary { bits, .. } => bits.iter().flat_map(|x| x.to_le_bytes()).collect(),
        }
    }

    /// The vector with these stored bytes. `None` if their number is wrong.
    pub fn from_bytes(
        bytes: &[u8],
        quantisation: Quantisation,
        dim: usize,
        range: f32,
    ) -> Option<Code> {
        match quantisation {
            Quantisation::None => {
                let (words, []) = bytes.as_chunks() else {
                    return None;
                };
                let values: Rc<[f32]> = words.iter().map(|x| f32::from_le_bytes(*x)).collect();
                (values.len() == dim).then_some(Code::Float(values))
            }
            Quantisation::Q8 => (bytes.len() == dim).then(|| Code::Q8 {
                range,
                values: bytes.iter().map(|x| *x as i8).collect(),
            }),
            Quantisation::Binary => {
                let (words, []) = bytes.as_chunks() else {
                    return None;
                };
                let bits: Rc<[u64]> = words.iter().map(|x| u64::from_le_bytes(*x)).collect();
                let dim = dim as u32;
                (bits.len() == dim.div_ceil(64) as usize).then_some(Code::Binary { dim, bits })
            }
        }
    }
}

/// Vectors as a kernel takes them, each with the factor for its result.
struct Batch<'a, T, const N: usize> {
    vectors: [&'a [T]; N],
    /// NaN for a vector of another quantisation.
    scales: [f32; N],
}

impl<'a, T, const N: usize> Batch<'a, T, N> {
    #[inline]
    fn new() -> Self {
        Batch {
            vectors: [&[]; N],
            scales: [f32::NAN; N],
        }
    }

    /// Fills the batch, and prefetches the first cache line of each vector.
    #[inline]
    fn fill(
        &mut self,
        codes: impl Iterator<Item = &'a Code>,
        unpack: impl Fn(&'a Code) -> Option<(&'a [T], f32)>,
    ) {
        for (n, code) in (0..N).zip(codes) {
            if let Some((vector, scale)) = unpack(code) {
                prefetch_lines(vector.as_ptr(), 0);
                (self.vectors[n], self.scales[n]) = (vector, scale);
            }
        }
    }
}

/// `roundf(x) as i8`, without a call.
#[inline]
pub(crate) fn round_to_i8(x: f32) -> i8 {
    // With 0.5 itself, the sum for the float below 0.5 would be rounded up to 1.
    (x + 0.5f32.next_down().copysign(x)) as i8
}
