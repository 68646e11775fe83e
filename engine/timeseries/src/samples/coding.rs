//! How the samples of a chunk are coded in memory. No bit of a value is lost.
//!
//! Most measurements are decimals with few digits, whose doubles differ in nearly all bits. So a value is kept as an
//! integer and a number of decimals, as long as that gives the same double; otherwise as in Gorilla.
//!
//! ```text
//! sample   number(change of the step in time) value
//!
//! value, after a decimal   number(change of the integer)
//!                          1×8 126:7 decimal
//!                          1×8 127:7 window
//! value, after another     0                           the same
//!                          1 0 bits                    xor the last, in the last window
//!                          1 1 0 window
//!                          1 1 1 decimal
//!
//! number    1×q 0 bits:k                               q × 2^k + bits, for q below 8: a Rice code
//!           1×8 length:7 bits
//! decimal   decimals:4 length:7 bits                   the whole integer
//! window    leading zeros:6 (length − 1):6 bits        xor the last
//! ```
//!
//! Signed numbers are zigzag-coded. k follows the length of the recent numbers, so a constant series takes two bits a sample.

use super::Sample;
use super::bits::{BitReader, BitWriter, low_bits};

/// No sample takes more bits.
pub(crate) const SAMPLE_BITS_MAX: u32 = 2 * (ESCAPE + LENGTH_BITS + 64) + 12;

const ESCAPE: u32 = 8;
const LENGTH_BITS: u32 = 7;
const TO_DECIMAL: u32 = 126;
const TO_WINDOW: u32 = 127;

const POWERS_OF_TEN: [f64; 10] = [1.0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9];

/// What the writer and the reader of a chunk know of the samples so far.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Coder {
    time: u64,
    step: u64,
    bits: u64,
    /// The last value times a power of ten, if its form is decimal.
    integer: i64,
    steps: Rice,
    changes: Rice,
    form: Form,
}

#[derive(Clone, Copy, Debug)]
enum Form {
    Decimal { decimals: u8 },
    Window { trailing: u8, len: u8 },
}

impl Default for Form {
    fn default() -> Form {
        Form::Decimal { decimals: 0 }
    }
}

impl Coder {
    /// A coder for a chunk whose first sample has this time.
    pub(crate) fn new(time: u64) -> Coder {
        Coder {
            time,
            ..Coder::default()
        }
    }

    /// The time of the last sample.
    pub(crate) fn time(&self) -> u64 {
        self.time
    }

    #[inline]
    pub(crate) fn write(&mut self, out: &mut BitWriter, sample: Sample) {
        let step = sample.time - self.time;
        (self.steps).write(out, zigzag(step.wrapping_sub(self.step) as i64));
        (self.time, self.step) = (sample.time, step);
        if let Form::Decimal { decimals } = self.form
            && let Some(integer) = scaled(sample.value, decimals)
        {
            self.changes.write(out, zigzag(integer - self.integer));
            self.integer = integer;
        } else {
            self.write_other(out, sample.value);
        }
        self.bits = sample.value.to_bits();
    }

    fn write_other(&mut self, out: &mut BitWriter, value: f64) {
        let change = value.to_bits() ^ self.bits;
        if change == 0 {
            return out.push(0, 1);
        }
        let mut all_decimals = 0..POWERS_OF_TEN.len() as u8;
        let decimal = all_decimals.find_map(|n| Some((n, scaled(value, n)?)));
        let (leading, trailing) = (change.leading_zeros(), change.trailing_zeros());
        let len = 64 - leading - trailing;
        match (self.form, decimal) {
            (Form::Decimal { .. }, _) => {
                out.push(low_bits(ESCAPE), ESCAPE);
                out.push(
                    decimal.map_or(TO_WINDOW, |_| TO_DECIMAL).into(),
                    LENGTH_BITS,
                );
            }
            (_, Some(_)) => out.push(0b111, 3),
            (Form::Window { trailing, len: old }, None)
                if change & !(low_bits(old.into()) << trailing) == 0
                    && u32::from(old) <= len + 12 =>
            {
                out.push(0b01, 2);
                return out.push(change >> trailing, old.into());
            }
            (_, None) => out.push(0b011, 3),
        }
        if let Some((decimals, integer)) = decimal {
            out.push(decimals.into(), 4);
            write_with_length(out, zigzag(integer));
            (self.form, self.integer) = (Form::Decimal { decimals }, integer);
            return;
        }
        out.push(u64::from(leading | (len - 1) << 6), 12);
        out.push(change >> trailing, len);
        self.form = Form::Window {
            trailing: trailing as u8,
            len: len as u8,
        };
    }

    /// Reads what [`Coder::write`] has written.
    #[inline(always)]
    pub(crate) fn read(&mut self, input: &mut BitReader<'_>) -> Sample {
        let change = self.steps.read(input).expect("only values escape");
        self.step = self.step.wrapping_add(unzigzag(change) as u64);
        self.time += self.step;
        match self.form {
            Form::Decimal { decimals } => match self.changes.read(input) {
                Ok(change) => self.set_decimal(decimals, self.integer + unzigzag(change)),
                Err(TO_DECIMAL) => self.read_decimal(input),
                Err(_) => self.read_window(input),
            },
            Form::Window { trailing, len } => match input.ones(3) {
                0 => {}
                1 => self.bits ^= input.take(len.into()) << trailing,
                2 => self.read_window(input),
                _ => self.read_decimal(input),
            },
        }
        Sample {
            time: self.time,
            value: f64::from_bits(self.bits),
        }
    }

    #[inline]
    fn set_decimal(&mut self, decimals: u8, integer: i64) {
        self.integer = integer;
        self.bits = unscaled(integer, decimals).to_bits();
    }

    #[inline(always)]
    fn read_decimal(&mut self, input: &mut BitReader<'_>) {
        let (decimals, len) = (input.take(4) as u8, input.take(LENGTH_BITS) as u32);
        self.form = Form::Decimal { decimals };
        self.set_decimal(decimals, unzigzag(input.take(len)));
    }

    #[inline(always)]
    fn read_window(&mut self, input: &mut BitReader<'_>) {
        let (leading, len) = (input.take(6) as u8, input.take(6) as u8 + 1);
        let trailing = 64 - leading - len;
        self.form = Form::Window { trailing, len };
        self.bits ^= input.take(len.into()) << trailing;
    }
}

/// The integer that gives exactly this value with `decimals` decimals.
#[inline]
fn scaled(value: f64, decimals: u8) -> Option<i64> {
    // With more digits, arbitrary doubles would often pass for decimals, and the changes of form cost more than they save.
    let limit = if decimals == 0 { 9e15 } else { 1e13 };
    let product = value * POWERS_OF_TEN[usize::from(decimals)];
    let integer = (product + 0.5f64.copysign(product)) as i64;
    let is_exact =
        product.abs() < limit && unscaled(integer, decimals).to_bits() == value.to_bits();
    is_exact.then_some(integer)
}

#[inline]
fn unscaled(integer: i64, decimals: u8) -> f64 {
    integer as f64 / POWERS_OF_TEN[usize::from(decimals)]
}

/// A Rice code that adapts: a moving average of the numbers' lengths, in sixteenths of a bit. An outlier hardly moves it.
#[derive(Clone, Copy, Debug, Default)]
struct Rice(u16);

impl Rice {
    /// Below 64.
    #[inline]
    fn low_len(self) -> u32 {
        u32::from(self.0 / 16)
    }

    #[inline]
    fn adapt(&mut self, number: u64) {
        self.0 = (3 * self.0 + 16 * length(number) as u16) / 4;
    }

    #[inline]
    fn write(&mut self, out: &mut BitWriter, number: u64) {
        match number >> self.low_len() {
            high if high < ESCAPE.into() => {
                out.push(low_bits(high as u32), high as u32 + 1);
                out.push(number, self.low_len());
            }
            _ => {
                out.push(low_bits(ESCAPE), ESCAPE);
                write_with_length(out, number);
            }
        }
        self.adapt(number);
    }

    /// A number, or the escape that stands in the place of a length.
    #[inline(always)]
    fn read(&mut self, input: &mut BitReader<'_>) -> Result<u64, u32> {
        let (bits, low_len) = (input.peek(), self.low_len());
        let high = bits.trailing_ones().min(ESCAPE);
        let number = if high == ESCAPE {
            input.at += ESCAPE;
            match input.take(LENGTH_BITS) as u32 {
                len @ ..=64 => input.take(len),
                escape => return Err(escape),
            }
        } else {
            input.at += high + 1;
            // The low bits are nearly always among those that were read.
            let low = match low_len <= 64 - ESCAPE {
                true => bits >> (high + 1),
                false => input.peek(),
            };
            input.at += low_len;
            u64::from(high) << low_len | low & !(u64::MAX << low_len)
        };
        self.adapt(number);
        Ok(number)
    }
}

fn write_with_length(out: &mut BitWriter, number: u64) {
    out.push(length(number).into(), LENGTH_BITS);
    out.push(number, length(number));
}

#[inline]
fn length(number: u64) -> u32 {
    64 - number.leading_zeros()
}

#[inline]
fn zigzag(number: i64) -> u64 {
    (number << 1 ^ number >> 63) as u64
}

#[inline]
fn unzigzag(number: u64) -> i64 {
    (number >> 1) as i64 ^ -((number & 1) as i64)
}
