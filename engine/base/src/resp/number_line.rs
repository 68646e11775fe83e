//! Lines that hold a number: integers, and the lengths of strings and arrays, in requests and replies. Also whole
//! bulk strings, most of which are hardly longer than that line.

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

/// Appends a bulk string: the line with its length, and the line with its bytes.
///
/// A short one needs no call, and one test for room. The capacity grows as if each piece were appended by itself, since
/// it counts as a client's memory.
#[inline(always)]
pub(super) fn push_bulk(out: &mut Vec<u8>, bytes: &[u8]) {
    if bytes.len() > SHORT_BULK || !has_window(out) {
        return push_bulk_in_pieces(out, bytes);
    }
    push_short_bulk(out, bytes.len(), |room| match bytes.len() {
        16.. => copy_ends::<16>(room, bytes),
        8.. => copy_ends::<8>(room, bytes),
        4.. => copy_ends::<4>(room, bytes),
        2.. => copy_ends::<2>(room, bytes),
        1 => room[0] = bytes[0],
        0 => {}
    });
}

/// The longest string for [`push_short_bulk`], and the room that this needs.
const SHORT_BULK: usize = 32;
pub(super) const WINDOW: usize = 48;

/// Whether [`push_short_bulk`] would not allocate.
#[inline(always)]
pub(super) fn has_window(out: &Vec<u8>) -> bool {
    out.capacity() - out.len() >= WINDOW
}

/// Appends a bulk string of `len` bytes, which `write` puts at the start of its room.
#[inline(always)]
pub(super) fn push_short_bulk(out: &mut Vec<u8>, len: usize, write: impl FnOnce(&mut [u8])) {
    let (start, header) = (out.len(), if len < 10 { 4 } else { 5 });
    out.extend_from_slice(&[0; WINDOW]);
    let window = &mut out[start..][..WINDOW];
    window[..8].copy_from_slice(&(SHORT_LINES[len] | u64::from(b'$')).to_le_bytes());
    write(&mut window[header..][..SHORT_BULK]);
    window[header + len..][..2].copy_from_slice(b"\r\n");
    out.truncate(start + header + len + 2);
}

/// Copies from `N` to 2 × `N` bytes as two pieces, which may overlap.
#[inline(always)]
fn copy_ends<const N: usize>(to: &mut [u8], from: &[u8]) {
    let last = from.len() - N;
    to[..N].copy_from_slice(&from[..N]);
    to[last..][..N].copy_from_slice(&from[last..]);
}

#[inline(never)]
fn push_bulk_in_pieces(out: &mut Vec<u8>, bytes: &[u8]) {
    push_number_line(out, b'$', bytes.len() as i64);
    out.extend_from_slice(bytes);
    out.extend_from_slice(b"\r\n");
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_strings_give_the_bytes_and_the_capacity_of_their_pieces() {
        let text: Vec<u8> = (1..=WINDOW as u8).collect();
        for len in 0..=text.len() {
            let (mut whole, mut pieces) = (Vec::new(), Vec::new());
            for _ in 0..100 {
                push_bulk(&mut whole, &text[..len]);
                push_bulk_in_pieces(&mut pieces, &text[..len]);
                assert_eq!((&whole, whole.capacity()), (&pieces, pieces.capacity()));
            }
        }
    }
}
