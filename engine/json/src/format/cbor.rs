//! Reads the CBOR (RFC 8949) in which Redis 8.8 saves documents, in pieces of any size.
//!
//! ```text
//! item   head content        head: a major type in three bits; then a number below 24, or 24..27 for one of 1..8 bytes
//!
//! major  0  n                2  bytes     4  array of n items    6  tag n, and an item
//!        1  −1 − n           3  UTF-8     5  map of n pairs      7  false, true, null; floats of 2, 4 and 8 bytes
//! ```
//!
//! Keys are strings, and all lengths are definite. Bytes occur only after a tag, as a typed array of RFC 8746: numbers of
//! one kind, little-endian. The tag 65536 is for bfloat16.

use alloc::vec::Vec;
use core::mem;

use crate::value::{Builder, Built, DEPTH_LIMIT, Kind, Number, Precision, Unfit};

/// The bytes are no document.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Damaged;

impl From<Unfit> for Damaged {
    fn from(_: Unfit) -> Damaged {
        Damaged
    }
}

/// The kind of numbers in a typed array, with their bytes.
#[derive(Clone, Copy, Debug)]
enum Element {
    Unsigned(usize),
    Signed(usize),
    Float(Precision),
}

/// What comes next.
#[derive(Clone, Copy, Debug)]
enum State {
    Head,
    /// The head of a typed array's bytes.
    Tagged(Element),
    /// The bytes of a typed array, with how many are left.
    Numbers(Element, u64),
    /// The bytes of a string, with how many are left.
    String(u64),
}

pub(crate) struct Decoder {
    builder: Builder,
    state: State,
    /// For each open array or map, the items that it still lacks. Keys count, too.
    lacking: Vec<u64>,
    string: Vec<u8>,
}

impl Element {
    fn of_tag(tag: u64) -> Option<Element> {
        Some(match tag {
            64 => Element::Unsigned(1),
            69..=71 => Element::Unsigned(1 << (tag - 68)),
            72 => Element::Signed(1),
            77..=79 => Element::Signed(1 << (tag - 76)),
            84 => Element::Float(Precision::Half),
            85 => Element::Float(Precision::Single),
            86 => Element::Float(Precision::Double),
            65536 => Element::Float(Precision::Brain),
            _ => return None,
        })
    }

    fn size(self) -> usize {
        match self {
            Element::Unsigned(size) | Element::Signed(size) => size,
            Element::Float(Precision::Half | Precision::Brain) => 2,
            Element::Float(Precision::Single) => 4,
            Element::Float(Precision::Double) => 8,
        }
    }

    fn number(self, bits: u64) -> Result<Number, Damaged> {
        let x = match self {
            Element::Unsigned(_) => return Ok(Number::unsigned(bits)),
            Element::Signed(size) => {
                let unused = 64 - 8 * size;
                return Ok(Number::Int((bits << unused) as i64 >> unused));
            }
            Element::Float(Precision::Double) => f64::from_bits(bits),
            Element::Float(Precision::Single) => f32::from_bits(bits as u32).into(),
            Element::Float(Precision::Brain) => f32::from_bits((bits as u32) << 16).into(),
            Element::Float(Precision::Half) => half(bits),
        };
        x.is_finite().then_some(Number::Float(x)).ok_or(Damaged)
    }
}

fn half(bits: u64) -> f64 {
    let x = match ((bits >> 10 & 31) as i32, (bits & 1023) as f64) {
        (0, fraction) => libm::scalbn(fraction, -24),
        (31, _) => f64::NAN,
        (exponent, fraction) => libm::scalbn(1024.0 + fraction, exponent - 25),
    };
    if bits >> 15 == 0 { x } else { -x }
}

fn big_endian<'a>(bytes: impl Iterator<Item = &'a u8>) -> u64 {
    bytes.fold(0, |n, &byte| n << 8 | u64::from(byte))
}

impl Decoder {
    pub(crate) fn new() -> Decoder {
        Decoder {
            builder: Builder::new(DEPTH_LIMIT, 512),
            state: State::Head,
            lacking: Vec::new(),
            string: Vec::new(),
        }
    }

    /// Reads as much of a piece as is whole; returns how many bytes those are. The next piece begins with the rest.
    pub(crate) fn feed(&mut self, piece: &[u8]) -> Result<usize, Damaged> {
        let mut at = 0;
        while at < piece.len() {
            let rest = &piece[at..];
            let here = |left: u64| &rest[..left.min(rest.len() as u64) as usize];
            at += match self.state {
                _ if self.builder.is_complete() => return Err(Damaged),
                State::String(left) => self.string(here(left), left)?,
                State::Numbers(element, _) if rest.len() < element.size() => break,
                State::Numbers(element, left) => self.numbers(element, here(left), left)?,
                State::Head | State::Tagged(_) => {
                    let (major, short) = (rest[0] >> 5, rest[0] & 31);
                    let (n, len) = match (short, rest.get(1..=1 << (short & 3))) {
                        (..24, _) => (short.into(), 0),
                        (28.., _) => return Err(Damaged),
                        (_, Some(bytes)) => (big_endian(bytes.iter()), bytes.len()),
                        (_, None) => break,
                    };
                    self.head(major, n, len)?;
                    1 + len
                }
            };
        }
        Ok(at)
    }

    /// `rest` is what the last piece has left.
    pub(crate) fn finish(self, rest: &[u8]) -> Result<Built, Damaged> {
        let is_whole = rest.is_empty() && self.builder.is_complete();
        is_whole.then(|| self.builder.finish()).ok_or(Damaged)
    }

    /// Takes a head whose number `n` has `len` bytes of its own.
    fn head(&mut self, major: u8, n: u64, len: usize) -> Result<(), Damaged> {
        if let State::Tagged(element) = self.state {
            if major != 2 || !n.is_multiple_of(element.size() as u64) {
                return Err(Damaged);
            }
            self.builder.begin(Kind::Array)?;
            if let Element::Float(precision) = element {
                self.builder.round_to(precision);
            }
            return self.numbers(element, &[], n).map(drop);
        }
        let float = |precision| Element::Float(precision).number(n);
        match (major, len, n) {
            (3, ..) => return self.string(&[], n).map(drop),
            _ if self.expects_key() => return Err(Damaged),
            (0, ..) => self.builder.number(Number::unsigned(n))?,
            (1, ..) => self
                .builder
                .number(Number::Int(!i64::try_from(n).or(Err(Damaged))?))?,
            (4, ..) => return self.begin(Kind::Array, n),
            (5, ..) => return self.begin(Kind::Object, n.checked_mul(2).ok_or(Damaged)?),
            (6, ..) => {
                self.state = State::Tagged(Element::of_tag(n).ok_or(Damaged)?);
                return Ok(());
            }
            (7, 0, 20 | 21) => self.builder.bool(n == 21),
            (7, 0, 22) => self.builder.null(),
            (7, 2, _) => self.builder.number(float(Precision::Half)?)?,
            (7, 4, _) => self.builder.number(float(Precision::Single)?)?,
            (7, 8, _) => self.builder.number(float(Precision::Double)?)?,
            _ => return Err(Damaged),
        }
        self.end_item();
        Ok(())
    }

    fn expects_key(&self) -> bool {
        self.builder.open() == Some(Kind::Object) && self.lacking.last().is_some_and(|n| n % 2 == 0)
    }

    fn begin(&mut self, kind: Kind, items: u64) -> Result<(), Damaged> {
        self.builder.begin(kind)?;
        if items > 0 {
            self.lacking.push(items);
        } else {
            self.builder.end();
            self.end_item();
        }
        Ok(())
    }

    /// Takes bytes of a string, of which `left` were to come; returns their number.
    fn string(&mut self, bytes: &[u8], left: u64) -> Result<usize, Damaged> {
        self.string.extend_from_slice(bytes);
        self.state = State::String(left - bytes.len() as u64);
        if left == bytes.len() as u64 {
            str::from_utf8(&self.string).or(Err(Damaged))?;
            match self.expects_key() {
                true => self.builder.name(&self.string),
                false => self.builder.owned_string(mem::take(&mut self.string)),
            }
            self.string.clear();
            self.end_item();
        }
        Ok(bytes.len())
    }

    /// Like `string`, for the whole numbers among the bytes of a typed array.
    fn numbers(&mut self, element: Element, bytes: &[u8], left: u64) -> Result<usize, Damaged> {
        for number in bytes.chunks_exact(element.size()) {
            self.builder
                .number(element.number(big_endian(number.iter().rev()))?)?;
        }
        let used = bytes.len() - bytes.len() % element.size();
        self.state = State::Numbers(element, left - used as u64);
        if left == used as u64 {
            self.builder.end();
            self.end_item();
        }
        Ok(used)
    }

    /// Counts an item, and ends the arrays and maps whose last it is.
    fn end_item(&mut self) {
        self.state = State::Head;
        while let Some(lacking) = self.lacking.last_mut() {
            *lacking -= 1;
            if *lacking > 0 {
                return;
            }
            self.lacking.pop();
            self.builder.end();
        }
    }
}
