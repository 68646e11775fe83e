//! How far vectors are apart. Each distance is the same both ways and on every CPU, and never NaN.

use alloc::vec::Vec;
use core::cell::Cell;

use half::{bf16, f16};
use reprise_value::hashtable::prefetch_lines;
use reprise_value::number::write_significant;
use reprise_vector::encoded::Component;
use reprise_vector::{Metric, NearElement, Paged};

use super::value::Vector;

/// This many vectors go to a kernel together.
pub(super) const BATCH: usize = 32;

/// Sums of 32-bit floats below this have lost digits to underflow.
const TINY: f64 = 1e-30;

/// A distance as clients get it.
pub(crate) fn distance_text(distance: f64) -> Vec<u8> {
    let mut text = Vec::new();
    write_significant(&mut text, distance, 12);
    text
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Distance {
    /// One minus the cosine of the angle. A vector of zeros is at 1 from all.
    Cosine,
    /// The square of the Euclidean distance.
    Euclidean,
    /// One minus the inner product.
    InnerProduct,
    /// `Euclidean` after each vector is divided by the square of its length. No field has it: see [`Space::of_links`].
    Inverted,
}

/// The vectors that a field may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Space {
    pub component: Component,
    pub dim: usize,
    pub distance: Distance,
}

impl Space {
    /// The size of a vector in bytes.
    pub(crate) fn size(&self) -> usize {
        self.dim * self.component.size()
    }

    /// The space in which the graph chooses links. By inner product, all vectors would want links to the few longest. The
    /// inversion, a Möbius transformation, brings those close together, and leaves each of the others neighbours of its own.
    fn of_links(&self) -> Space {
        let distance = match self.distance {
            Distance::InnerProduct => Distance::Inverted,
            other => other,
        };
        Space { distance, ..*self }
    }

    /// The units of work for this number of comparisons.
    pub(crate) fn units(&self, comparisons: usize) -> usize {
        comparisons * (2 + self.size() / 768)
    }

    /// One over the length of a vector, or 0 if it has none. `None` if a component is not finite.
    pub(crate) fn inverse_length(&self, bytes: &[u8]) -> Option<f64> {
        let mut squares = [0.0];
        self.component.dots(bytes, &[bytes], &mut squares);
        let is_ordinary = (TINY..f64::INFINITY).contains(&squares[0]);
        // The kernel takes an infinite FLOAT16 for a large number.
        let may_be_infinite = !is_ordinary || self.component == Component::Float16;
        if may_be_infinite && !self.decode(bytes).all(f64::is_finite) {
            return None;
        }
        let squares = match is_ordinary {
            true => squares[0],
            false => self.wide_dot(bytes, bytes),
        };
        Some(match squares > 0.0 {
            true => 1.0 / libm::sqrt(squares),
            false => 0.0,
        })
    }

    pub(crate) fn between(&self, a: &Vector, b: &Vector) -> f64 {
        let [distance] = self.distances(a, &[b]);
        distance
    }

    /// The distances from up to `N` others, followed by filler.
    #[inline]
    pub(crate) fn distances<const N: usize>(&self, from: &Vector, others: &[&Vector]) -> [f64; N] {
        let (size, mut batch, mut sums) = (self.size(), [&[][..]; N], [0.0; N]);
        for (bytes, other) in batch.iter_mut().zip(others) {
            *bytes = other.bytes(size);
            prefetch_lines(bytes.as_ptr(), 0);
        }
        let (own, batch) = (from.bytes(size), &batch[..others.len()]);
        match self.distance {
            Distance::Euclidean | Distance::Inverted => {
                self.component.squared_distances(own, batch, &mut sums)
            }
            Distance::Cosine | Distance::InnerProduct => self.component.dots(own, batch, &mut sums),
        }
        for (sum, other) in sums.iter_mut().zip(others) {
            let distance = self.round(match self.distance {
                Distance::Cosine => 1.0 - self.cosine(from, other, *sum),
                Distance::Euclidean => *sum,
                Distance::InnerProduct => 1.0 - *sum,
                Distance::Inverted => match from.inverse_length() * other.inverse_length() {
                    // A vector of zeros is infinitely far away.
                    0.0 if *sum > 0.0 => f64::INFINITY,
                    factor => *sum * factor * factor,
                },
            });
            // Sums that overflow both ways.
            *sum = if distance.is_nan() {
                f64::INFINITY
            } else {
                distance
            };
        }
        sums
    }

    #[inline]
    fn cosine(&self, a: &Vector, b: &Vector, mut dot: f64) -> f64 {
        let factor = a.inverse_length() * b.inverse_length();
        if !dot.is_finite() || factor > 1.0 / TINY {
            dot = self.wide_dot(a.bytes(self.size()), b.bytes(self.size()));
        }
        self.round(dot * factor).clamp(-1.0, 1.0)
    }

    /// Whether distances have more digits than the graph works with.
    pub(crate) fn has_double_precision(&self) -> bool {
        self.component == Component::Float64
    }

    #[inline]
    fn round(&self, number: f64) -> f64 {
        match self.has_double_precision() {
            true => number,
            false => f64::from(number as f32),
        }
    }

    /// The dot product in double precision, for components whose products do not fit a 32-bit float.
    #[cold]
    fn wide_dot(&self, a: &[u8], b: &[u8]) -> f64 {
        self.decode(a).zip(self.decode(b)).map(|(a, b)| a * b).sum()
    }

    pub(crate) fn decode(&self, bytes: &[u8]) -> impl Iterator<Item = f64> {
        let component = self.component;
        bytes.chunks_exact(component.size()).map(move |bytes| {
            let bits = (bytes.iter().rev()).fold(0, |bits, byte| bits << 8 | u64::from(*byte));
            match component {
                Component::BFloat16 => bf16::from_bits(bits as u16).to_f64(),
                Component::Float16 => f16::from_bits(bits as u16).to_f64_const(),
                Component::Float32 => f32::from_bits(bits as u32).into(),
                Component::Float64 => f64::from_bits(bits),
                Component::Int8 => (bits as i8).into(),
                Component::Uint8 => (bits as u8).into(),
            }
        })
    }

    /// Appends a component. Floats are rounded; `None` for what is none of the integer type's values.
    pub(crate) fn encode(&self, number: f64, out: &mut Vec<u8>) -> Option<()> {
        match self.component {
            Component::BFloat16 => out.extend(bf16::from_f64(number).to_le_bytes()),
            // The CPU's own conversion, where there is one, rounds twice.
            Component::Float16 => out.extend(f16::from_f64_const(number).to_le_bytes()),
            Component::Float32 => out.extend((number as f32).to_le_bytes()),
            Component::Float64 => out.extend(number.to_le_bytes()),
            Component::Int8 if f64::from(number as i8) == number => out.push(number as i8 as u8),
            Component::Uint8 if f64::from(number as u8) == number => out.push(number as u8),
            Component::Int8 | Component::Uint8 => return None,
        }
        Some(())
    }
}

/// Distances of numbered vectors, as the graph asks for them.
pub(super) struct Numbered<'a> {
    space: Space,
    vectors: &'a Paged<Vector>,
    comparisons: Cell<usize>,
}

impl<'a> Numbered<'a> {
    pub(crate) fn new(space: Space, vectors: &'a Paged<Vector>) -> Numbered<'a> {
        Numbered {
            space,
            vectors,
            comparisons: Cell::new(0),
        }
    }

    /// The units of work so far.
    pub(crate) fn units(&self) -> usize {
        self.space.units(self.comparisons.get())
    }

    /// Sets the distance of each of some vectors to that from a query's.
    #[inline]
    pub(crate) fn measure_from(&self, from: &Vector, found: &mut [NearElement]) {
        self.measure_in(&self.space, from, found);
    }

    #[inline]
    fn measure_in(&self, space: &Space, from: &Vector, found: &mut [NearElement]) {
        self.comparisons.set(self.comparisons.get() + found.len());
        (found.iter()).for_each(|it| self.vectors.prefetch(it.element()));
        for found in found.chunks_mut(BATCH) {
            let mut others = [from; BATCH];
            for (other, it) in others.iter_mut().zip(&*found) {
                *other = self.vectors.at(it.element());
            }
            let distances: [f64; BATCH] = space.distances(from, &others[..found.len()]);
            for (it, distance) in found.iter_mut().zip(distances) {
                it.set_distance(distance as f32);
            }
        }
    }
}

impl Metric for Numbered<'_> {
    fn between(&self, a: u32, b: u32) -> f32 {
        self.comparisons.set(self.comparisons.get() + 1);
        (self.space.of_links()).between(self.vectors.at(a), self.vectors.at(b)) as f32
    }

    fn are_twins(&self, a: u32, b: u32) -> bool {
        /// The rounding errors of a cosine.
        const SAME_DIRECTION: f32 = 2e-7;
        let bytes = |number| self.vectors.at(number).bytes(self.space.size());
        bytes(a) == bytes(b)
            || (self.space.distance == Distance::Cosine && self.between(a, b) < SAME_DIRECTION)
    }

    fn measure(&self, from: u32, others: &mut [NearElement]) {
        self.measure_in(&self.space.of_links(), self.vectors.at(from), others);
    }

    /// Only links that no chosen one makes needless, by leading to a vector that is clearly nearer to their end. Beside
    /// the choice of vector sets, a search needs about a tenth fewer comparisons for the same recall.
    fn choose(&self, near: &[NearElement], level: usize, m: usize) -> Vec<NearElement> {
        const CLEARLY: f32 = 1.1;
        let most = if level == 0 { m + m / 2 } else { m };
        let mut chosen: Vec<NearElement> = Vec::with_capacity(most);
        for found in near {
            let is_apart = |other: &NearElement| {
                self.between(found.element(), other.element()) * CLEARLY > found.distance()
            };
            if chosen.len() < most && chosen.iter().all(is_apart) {
                chosen.push(*found);
            }
        }
        chosen
    }
}
