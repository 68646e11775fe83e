//! Fewer dimensions (the option REDUCE): each new component is a sum of all old ones with different signs.
//!
//! The signs are those of Redis, a Walsh-Hadamard matrix: minus where the number of common one bits of row and column is
//! odd. So a set needs no stored matrix, and all servers project alike. A snapshot may bring another matrix.

use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

/// A projection from `input` to fewer dimensions.
#[derive(Clone, Debug)]
pub struct Projection {
    /// Dimensions of the vectors that clients send.
    pub input: usize,
    /// Rows of `input` factors, if a snapshot has brought another matrix.
    matrix: Option<Rc<[f32]>>,
}

impl Projection {
    /// The projection by the Walsh-Hadamard matrix.
    pub fn new(input: usize) -> Projection {
        Projection {
            input,
            matrix: None,
        }
    }

    fn scale(&self) -> f32 {
        (1.0 / libm::sqrt(self.input as f64)) as f32
    }

    /// The Walsh-Hadamard factor for an old and a new component.
    fn factor(&self, row: u32, column: u32) -> f32 {
        signed(self.scale(), row & column)
    }

    /// The projection with these factors, rows of little-endian floats. `None` if their number is wrong.
    pub fn from_bytes(input: usize, output: usize, matrix: &[u8]) -> Option<Projection> {
        let (factors, []) = matrix.as_chunks() else {
            return None;
        };
        if input == 0 || Some(factors.len()) != input.checked_mul(output) {
            return None;
        }
        let usual = Projection::new(input);
        let factors: Rc<[f32]> = factors.iter().map(|x| f32::from_le_bytes(*x)).collect();
        let is_usual = factors
            .iter()
            .enumerate()
            .all(|(at, factor)| *factor == usual.factor((at / input) as u32, (at % input) as u32));
        Some(Projection {
            matrix: (!is_usual).then_some(factors),
            ..usual
        })
    }

    /// One row of the matrix, as little-endian floats.
    pub fn row(&self, row: usize) -> impl Iterator<Item = u8> {
        let factor = move |column| match &self.matrix {
            Some(matrix) => matrix[row * self.input + column],
            None => self.factor(row as u32, column as u32),
        };
        (0..self.input).flat_map(move |column| factor(column).to_le_bytes())
    }

    /// Projects a vector of `input` dimensions to `output`.
    pub fn apply(&self, vector: &[f32], output: usize) -> Vec<f32> {
        let mut sums = vec![0f32; output];
        let scale = self.scale();
        for (column, x) in vector.iter().enumerate() {
            match &self.matrix {
                None => {
                    let x = x * scale;
                    for (row, sum) in sums.iter_mut().enumerate() {
                        *sum += signed(x, row as u32 & column as u32);
                    }
                }
                Some(matrix) => {
                    for (row, sum) in sums.iter_mut().enumerate() {
                        *sum += x * matrix[row * self.input + column];
                    }
                }
            }
        }
        sums
    }

    /// Heap memory.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.matrix
            .as_ref()
            .map_or(0, |matrix| size_of_val(&**matrix))
    }
}

/// The number, with its sign changed if `bits` has an odd number of ones. Without branches, for many at a time.
#[inline]
fn signed(x: f32, mut bits: u32) -> f32 {
    for shift in [16, 8, 4, 2, 1] {
        bits ^= bits >> shift;
    }
    f32::from_bits(x.to_bits() ^ bits << 31)
}
