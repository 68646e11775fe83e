//! Lines that hold a number: integers, and the lengths of strings and arrays, in requests and replies.

use alloc::vec::Vec;

use crate::value::number;

/// The line for each small number, little-endian: room for its kind, digits and line end; in the last byte its length.
static SHORT_LINES: [u64; 1000] = {
    let (mut lines, mut n) = ([0; 1000], 0);
    while n < lines.len() {
        let (hundreds, tens, ones) = (
            b'0' + (n / 100) as u8,
            b'0' + (n / 10 % 10) as u8,
            b'0' + (n % 10) as u8,
        );
        lines[n] = u64::from_le_bytes(match n {
            0..10 => [0, ones, b'\r', b'\n', 0, 0, 0, 4],
            10..100 => [0, tens, ones, b'\r', b'\n', 0, 0, 5],
            _ => [0, hundreds, tens, ones, b'\r', b'\n', 0, 6],
        });
        n += 1;
    }
    lines
};

/// Appends a line of this kind, such as `$`, with a number.
#[inline(always)]
pub(super) fn push_number_line(out: &mut Vec<u8>, kind: u8, n: i64) {
    match n {
        0..1000 => {
            let line = SHORT_LINES[n as usize];
            push_word(out, (line | u64::from(kind), (line >> 56) as usize));
        }
        _ => push_long_line(out, kind, n),
    }
}

/// Appends the lowest bytes of a word. All eight are one store; the others are taken back.
#[inline(always)]
pub(super) fn push_word(out: &mut Vec<u8>, (word, len): (u64, usize)) {
    let end = out.len() + len;
    out.extend_from_slice(&word.to_le_bytes());
    out.truncate(end);
}

#[inline(never)]
fn push_long_line(out: &mut Vec<u8>, kind: u8, n: i64) {
    out.push(kind);
    match n {
        1..100_000_000 => push_word(out, number::eight_digits(n as u64)),
        _ => number::write_i64(out, n),
    }
    out.extend_from_slice(b"\r\n");
}
