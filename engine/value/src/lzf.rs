//! LZF, the fast LZ77 compression of strings in snapshots.
//!
//! A compressed string is a sequence of items, each starting with a control byte:
//!
//! ```text
//! 000LLLLL                     literal run: L + 1 bytes follow (1..=32)
//! LLLooooo oooooooo            copy: L + 2 bytes (3..=8) from `o + 1` bytes back (1..=8192)
//! 111ooooo LLLLLLLL oooooooo   copy: L + 9 bytes (9..=264) from `o + 1` bytes back
//! ```
//!
//! The source of a copy may overlap its output: distance 1 repeats the last byte. The snapshot stores the uncompressed
//! length separately. Format: Marc Lehmann's liblzf.

use alloc::vec::Vec;
use core::hint::select_unpredictable;
use core::mem;
use core::ops::Range;

const MAX_LITERAL: usize = 32;
const MAX_DISTANCE: usize = 1 << 13;
const MIN_MATCH: usize = 3;
const MAX_MATCH: usize = 264;

/// Maximum compression ratio: three bytes copy at most `MAX_MATCH`.
pub const MAX_RATIO: usize = MAX_MATCH / 3;

/// The spare bytes that decompression wants after its input and its output. It copies this many for each short item,
/// and the next item overwrites the excess.
pub const SLACK: usize = MAX_LITERAL;

/// Room is made for at most this many bytes of a result at a time, which stay in the cache.
const GROWTH_MAX: usize = 32 << 10;

/// A compressor. Its table of recent positions is reused to avoid allocations; the output depends only on the input.
#[derive(Debug, Default)]
pub struct Compressor {
    /// For each hash of three bytes: the last position with that hash; 0 if none.
    recent: Vec<u32>,
    cursor: Cursor,
}

/// Progress of a compression.
#[derive(Clone, Copy, Debug, Default)]
struct Cursor {
    at: usize,
    /// Index of the first byte that is not written yet.
    literal_from: usize,
}

/// A string that is compressed in steps.
#[derive(Debug)]
pub struct Packing {
    compressor: Compressor,
    limit: usize,
    out: Vec<u8>,
}

impl Packing {
    /// Starts compressing a string; `limit` is the maximum compressed length.
    pub fn new(input: &[u8], limit: usize) -> Packing {
        let mut compressor = Compressor::default();
        compressor.begin(input);
        Packing {
            compressor,
            limit,
            out: Vec::new(),
        }
    }

    /// Compresses about `bytes` more bytes of the same string. At the end, returns whether the result is within the
    /// limit.
    pub fn step(&mut self, input: &[u8], bytes: usize) -> Option<bool> {
        let until = self.compressor.cursor.at.saturating_add(bytes);
        (self.compressor).emit(input, until, self.limit, 0, &mut self.out)
    }

    /// The compressed string.
    pub fn into_packed(self) -> Vec<u8> {
        self.out
    }
}

/// Whether the length allows compression.
fn compressible(input: &[u8]) -> bool {
    input.len() > MIN_MATCH && input.len() < u32::MAX as usize
}

impl Compressor {
    /// Appends the compressed `input` to `out` and returns true if it takes at most `limit` bytes. Otherwise `out` is
    /// unchanged.
    pub fn compress(&mut self, input: &[u8], limit: usize, out: &mut Vec<u8>) -> bool {
        self.begin(input);
        let start = out.len();
        out.reserve(limit.min(input.len()).min(GROWTH_MAX));
        let fits = self.emit(input, usize::MAX, limit, start, out) == Some(true);
        if !fits {
            out.truncate(start);
        }
        fits
    }

    fn begin(&mut self, input: &[u8]) {
        let slots = input.len().next_power_of_two().clamp(64, 1 << 14);
        self.recent.clear();
        self.recent.resize(slots, 0);
        // (Position 0 is in the table already.)
        self.cursor = Cursor {
            at: 1,
            literal_from: 0,
        };
    }

    /// Compresses up to `until`, or slightly beyond. At the end, returns whether the output from `start` on is within
    /// the limit.
    fn emit(
        &mut self,
        input: &[u8],
        until: usize,
        limit: usize,
        start: usize,
        out: &mut Vec<u8>,
    ) -> Option<bool> {
        if !compressible(input) {
            return Some(false);
        }
        let Cursor {
            mut at,
            mut literal_from,
        } = self.cursor;
        let end = input.len() - MIN_MATCH + 1;
        while at < end {
            if at >= until {
                self.cursor = Cursor { at, literal_from };
                return None;
            }
            let to = end.min(literal_from + MAX_LITERAL);
            let Some((found, from)) = find_match(&mut self.recent, input, at..to) else {
                at = to;
                // Incompressible data must be cheap: stop as soon as the literals alone exceed the limit.
                if at - literal_from == MAX_LITERAL {
                    literals(&input[literal_from..at], out);
                    literal_from = at;
                    if out.len() - start > limit {
                        return Some(false);
                    }
                }
                continue;
            };
            at = found;
            let room = (input.len() - at).min(MAX_MATCH);
            let length = MIN_MATCH
                + common_prefix(
                    &input[at + MIN_MATCH..at + room],
                    &input[from + MIN_MATCH..],
                );
            literals(&input[literal_from..at], out);
            copy(length, at - from, out);
            at += length;
            literal_from = at;
            if out.len() - start > limit {
                return Some(false);
            }
        }
        literals(&input[literal_from..], out);
        Some(out.len() - start <= limit)
    }
}

/// Decompresses `input`, which must give exactly `length` bytes; otherwise returns `None`. Safe for untrusted input:
/// allocates at most 88 times its size.
pub fn decompress(input: &[u8], length: usize) -> Option<Vec<u8>> {
    if length > input.len().saturating_mul(MAX_RATIO) {
        return None;
    }
    let mut out = alloc::vec![0; length];
    (decompress_into(input, input.len(), &mut out) == Some(length)).then_some(out)
}

/// Whether `input` could give `length` bytes, judging by its length and its first two items.
pub fn may_be(input: &[u8], length: usize) -> bool {
    let Some(&first @ ..0x20) = input.first() else {
        return false;
    };
    // A copy cannot reach back further than the first run is long.
    let second = input.get(usize::from(first) + 2);
    second.is_some_and(|second| *second < 0x20 || second & 0x1F == 0)
        && length <= input.len().saturating_mul(MAX_RATIO)
}

/// Decompresses the first `packed` bytes of `input` to the start of `out`, and returns the length of the result. `None` if
/// they are corrupt, or the result does not fit. Up to [`SLACK`] bytes after the result are overwritten, too.
pub fn decompress_into(input: &[u8], packed: usize, out: &mut [u8]) -> Option<usize> {
    match unpack(input, packed, out, 0) {
        (Stop::InputEnds, at) if at.read == packed => Some(at.written),
        _ => None,
    }
}

/// A string that is decompressed as it arrives.
#[derive(Debug)]
pub struct Unpacking {
    length: usize,
    out: Vec<u8>,
}

impl Unpacking {
    /// Starts decompressing a string of `length` bytes from `packed` bytes; `None` if that ratio is impossible.
    /// Allocates nothing.
    pub fn new(packed: u64, length: u64) -> Option<Unpacking> {
        let possible = length <= packed.saturating_mul(MAX_RATIO as u64);
        let length = usize::try_from(length).ok().filter(|_| possible)?;
        let out = Vec::new();
        Some(Unpacking { length, out })
    }

    /// Reserves space for `bytes` bytes, but not more than the string's length.
    pub fn reserve(&mut self, bytes: usize) {
        let room = bytes.min(self.length);
        self.out.reserve_exact(room.saturating_sub(self.out.len()));
    }

    /// Whether nothing was decompressed yet.
    pub fn is_empty(&self) -> bool {
        self.out.is_empty()
    }

    /// Decompresses the next bytes; returns how many were consumed, since the last item may be incomplete. `None` if
    /// the data is corrupt.
    pub fn step(&mut self, input: &[u8]) -> Option<usize> {
        let mut rest = input;
        loop {
            let filled = self.out.len();
            let growth = rest.len().saturating_mul(4).min(GROWTH_MAX) + MAX_MATCH;
            let room = self.length.min(filled + growth);
            self.out.resize(room, 0);
            let (stop, at) = unpack(rest, rest.len(), &mut self.out, filled);
            self.out.truncate(at.written);
            rest = &rest[at.read..];
            match stop {
                Stop::InputEnds => return Some(input.len() - rest.len()),
                Stop::OutputEnds if room < self.length => {}
                Stop::OutputEnds | Stop::Corrupt => return None,
            }
        }
    }

    /// What was decompressed so far.
    pub fn plain(&self) -> &[u8] {
        &self.out
    }

    /// Drops the beginning of the string, as far as no further item can refer to it.
    pub fn forget_beginning(&mut self) {
        if self.out.len() > 4 * MAX_DISTANCE {
            let gone = self.out.len() - MAX_DISTANCE;
            self.out.drain(..gone);
            self.length -= gone;
        }
    }

    /// The string, if it is complete.
    pub fn into_plain(self) -> Option<Vec<u8>> {
        (self.out.len() == self.length).then_some(self.out)
    }
}

/// Progress of a decompression: the indexes of the next item, and of its place in the output.
#[derive(Clone, Copy)]
struct Progress {
    read: usize,
    written: usize,
}

/// Why a decompression has stopped.
enum Stop {
    /// No complete item is left.
    InputEnds,
    /// The next item does not fit.
    OutputEnds,
    /// The next item copies from before the start.
    Corrupt,
}

/// For each control byte: the size of its item, and the length that this produces without an extra length byte.
static SIZES: [(u8, u8); 256] = {
    let (mut sizes, mut control) = ([(0, 0); 256], 0);
    while control < sizes.len() {
        sizes[control] = match control as u8 {
            literal @ ..0x20 => (literal + 2, literal + 1),
            copy @ ..0xE0 => (2, (copy >> 5) + 2),
            _ => (3, 9),
        };
        control += 1;
    }
    sizes
};

/// Decompresses the items that begin before `end`, to `out[written..]`.
fn unpack(input: &[u8], end: usize, out: &mut [u8], written: usize) -> (Stop, Progress) {
    let mut at = Progress { read: 0, written };
    while at.read < end {
        at = match short_item(input, out, at).map_or_else(|| any_item(input, out, at), Ok) {
            Ok(next) => next,
            Err(stop) => return (stop, at),
        };
    }
    (Stop::InputEnds, at)
}

/// Decompresses the usual item: one of at most [`SLACK`] bytes, far from the ends, whose source does not overlap it.
///
/// No branch depends on the kind of the item: that could not be predicted.
#[inline(always)]
fn short_item(input: &[u8], out: &mut [u8], at: Progress) -> Option<Progress> {
    let [control, literal @ ..]: &[u8; SLACK + 1] =
        input.get(at.read..at.read + SLACK + 1)?.first_chunk()?;
    let out = out.get_mut(..at.written + SLACK)?;
    let (is_literal, is_long) = (*control < 0x20, *control >= 0xE0);
    let (size, count) = SIZES[usize::from(*control)];
    let count = usize::from(count) + select_unpredictable(is_long, usize::from(literal[0]), 0);
    let distance = distance(*control, literal[usize::from(is_long)]);
    let distance = select_unpredictable(is_literal, 0, distance);
    if count > SLACK || distance.wrapping_sub(1) < count - 1 {
        return None;
    }
    let earlier = out[at.written.checked_sub(distance)?..].first_chunk()?;
    let bytes = *select_unpredictable(is_literal, literal, earlier);
    *out.last_chunk_mut()? = bytes;
    Some(Progress {
        read: at.read + usize::from(size),
        written: at.written + count,
    })
}

#[inline(never)]
fn any_item(input: &[u8], out: &mut [u8], at: Progress) -> Result<Progress, Stop> {
    let (size, count) = SIZES[usize::from(input[at.read])];
    let read = at.read + usize::from(size);
    let item = input.get(at.read..read).ok_or(Stop::InputEnds)?;
    let more = if item[0] >= 0xE0 { item[1] } else { 0 };
    let written = at.written + usize::from(count) + usize::from(more);
    let out = out.get_mut(..written).ok_or(Stop::OutputEnds)?;
    if item[0] < 0x20 {
        out[at.written..].copy_from_slice(&item[1..]);
        return Ok(Progress { read, written });
    }
    let distance = distance(item[0], item[item.len() - 1]);
    let from = at.written.checked_sub(distance).ok_or(Stop::Corrupt)?;
    let mut to = at.written;
    while to < written {
        // The available source doubles with each iteration, so overlapping copies take log(n) iterations.
        let step = (written - to).min(to - from);
        out.copy_within(from..from + step, to);
        to += step;
    }
    Ok(Progress { read, written })
}

/// How far back a copy with these first and last bytes begins.
#[inline(always)]
fn distance(control: u8, last: u8) -> usize {
    (usize::from(control & 0x1F) << 8 | usize::from(last)) + 1
}

/// The first of these positions whose three bytes were seen recently, and where. Enters those up to it in the table.
///
/// Neither an empty slot nor a distant position is a case of its own: such a branch could not be predicted, and would take
/// most of the time.
#[inline(always)]
fn find_match(recent: &mut [u32], input: &[u8], positions: Range<usize>) -> Option<(usize, usize)> {
    let word = |bytes: &[u8]| {
        u32::from(u16::from_le_bytes([bytes[0], bytes[1]])) | u32::from(bytes[2]) << 16
    };
    let mask = recent.len().checked_sub(1)?;
    let triples = input[positions.start..positions.end + MIN_MATCH - 1].windows(MIN_MATCH);
    for (at, here) in (positions.start..).zip(triples.map(word)) {
        let hash = (here.wrapping_mul(0x9E37_79B1) >> 16) as usize;
        // Always fits, since `compressible` excludes longer strings.
        let from = mem::replace(&mut recent[hash & mask], at as u32) as usize;
        let too_far = ((at - from - 1) / MAX_DISTANCE) as u32;
        if (word(&input[from..from + MIN_MATCH]) ^ here) | too_far == 0 {
            return Some((at, from));
        }
    }
    None
}

/// The number of equal bytes at the beginning. `b` is not the shorter one.
#[inline]
fn common_prefix(a: &[u8], b: &[u8]) -> usize {
    let (words, rest) = a.as_chunks();
    for (at, (a, b)) in words.iter().zip(b.as_chunks().0).enumerate() {
        let difference = u64::from_le_bytes(*a) ^ u64::from_le_bytes(*b);
        if difference != 0 {
            return 8 * at + difference.trailing_zeros() as usize / 8;
        }
    }
    let at = a.len() - rest.len();
    at + rest
        .iter()
        .zip(&b[at..])
        .take_while(|(a, b)| a == b)
        .count()
}

#[inline]
fn literals(run: &[u8], out: &mut Vec<u8>) {
    for piece in run.chunks(MAX_LITERAL) {
        out.push(piece.len() as u8 - 1);
        out.extend_from_slice(piece);
    }
}

#[inline]
fn copy(length: usize, distance: usize, out: &mut Vec<u8>) {
    let (length, distance) = (length - 2, distance - 1);
    let high = (distance >> 8) as u8;
    if length < 7 {
        out.extend([(length as u8) << 5 | high, distance as u8]);
    } else {
        out.extend([7 << 5 | high, (length - 7) as u8, distance as u8]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;
    use proptest::prelude::*;

    fn compress(input: &[u8]) -> Option<Vec<u8>> {
        let mut out = vec![7];
        let done = Compressor::default().compress(input, input.len(), &mut out);
        assert_eq!(out[0], 7);
        assert!(done || out.len() == 1);
        done.then(|| out[1..].to_vec())
    }

    #[test]
    fn repetitive_data_is_compressed_and_random_data_is_not() {
        let zeros = vec![0u8; 100_000];
        let small = compress(&zeros).unwrap();
        assert!(small.len() < 1300, "{}", small.len());
        assert_eq!(decompress(&small, zeros.len()).unwrap(), zeros);
        let mut word = 1u32;
        let noise: Vec<u8> = (0..5000)
            .map(|_| {
                word = word.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                (word >> 24) as u8
            })
            .collect();
        assert_eq!(compress(&noise), None);
    }

    #[test]
    fn corrupt_data_is_rejected() {
        assert_eq!(
            decompress(&[0x20, 0x00], 3),
            None,
            "copy from before the start"
        );
        assert_eq!(decompress(&[0x02, b'a'], 3), None, "literal run cut short");
        assert_eq!(decompress(&[0x00, b'a'], 2), None, "too little");
        assert_eq!(decompress(&[0x01, b'a', b'b'], 1), None, "too much");
        assert_eq!(decompress(&[0xE0], 264), None, "no length byte");
        assert_eq!(
            decompress(&[0x00, b'a'], usize::MAX),
            None,
            "impossible length"
        );
        assert_eq!(
            decompress(&[0x00, b'a', 0xE0, 255, 0], 265).unwrap(),
            vec![b'a'; 265]
        );
    }

    /// A literal run or a copy, whose distance is reduced to what was written before it, plus `beyond`.
    type Item = (bool, usize, usize, u8);

    /// The encoding of the items, and what they stand for; `None` if a copy begins before the start.
    fn encode(items: &[Item], beyond: usize) -> (Vec<u8>, Option<Vec<u8>>) {
        let (mut packed, mut plain, mut is_valid) = (Vec::new(), Vec::new(), true);
        for &(is_literal, count, distance, byte) in items {
            if is_literal || plain.is_empty() {
                let run: Vec<u8> = (0..count % 32 + 1).map(|n| byte ^ n as u8).collect();
                literals(&run, &mut packed);
                plain.extend(run);
                continue;
            }
            let distance = distance % (plain.len() + beyond).min(MAX_DISTANCE) + 1;
            copy(count, distance, &mut packed);
            is_valid &= distance <= plain.len();
            (0..count).for_each(|_| plain.push(plain[plain.len().saturating_sub(distance)]));
        }
        (packed, is_valid.then_some(plain))
    }

    fn items() -> impl Strategy<Value = Vec<Item>> {
        let count = prop_oneof![3usize..40, 3usize..=MAX_MATCH];
        let distance = prop_oneof![0usize..40, 0..MAX_DISTANCE];
        proptest::collection::vec((any::<bool>(), count, distance, any::<u8>()), 1..80)
    }

    proptest! {
        #[test]
        fn items_give_their_bytes_with_any_slack(items in items(), beyond in 0usize..3, slack in 0usize..40) {
            let (mut input, plain) = encode(&items, beyond);
            let (packed, length) = (input.len(), plain.as_ref().map_or(30_000, Vec::len));
            prop_assert_eq!(&decompress(&input, length), &plain);
            input.resize(packed + slack, 0x03);
            let mut out = vec![0xAA; length + slack];
            let written = decompress_into(&input, packed, &mut out);
            prop_assert_eq!(written.map(|written| &out[..written]), plain.as_deref());
            prop_assert_eq!(decompress_into(&input, packed - 1, &mut out), None);
            prop_assert_eq!(decompress_into(&input, packed, &mut out[..length - 1]), None);
        }

        #[test]
        fn round_trip(seed in proptest::collection::vec(any::<u8>(), 0..40),
                      picks in proptest::collection::vec((0usize..40, 1usize..300), 0..60)) {
            let mut input = seed.clone();
            for (from, count) in picks {
                let from = from % (input.len() + 1);
                let piece: Vec<u8> = input[from..].iter().copied().take(count).collect();
                input.extend_from_slice(&piece);
                input.truncate(60_000);
            }
            if let Some(small) = compress(&input) {
                prop_assert!(small.len() <= input.len());
                prop_assert_eq!(decompress(&small, input.len()).unwrap(), input);
            }
        }

        #[test]
        fn compressing_in_steps_gives_the_same_result(word in proptest::collection::vec(any::<u8>(), 1..400),
                                    many in 1usize..40, step in 1usize..5000) {
            let input = word.repeat(many);
            let limit = input.len().saturating_sub(4);
            let mut whole = Vec::new();
            let fits = Compressor::default().compress(&input, limit, &mut whole);
            let mut packing = Packing::new(&input, limit);
            let answer = loop {
                if let Some(fits) = packing.step(&input, step) {
                    break fits;
                }
            };
            prop_assert_eq!(answer, fits);
            if fits {
                prop_assert_eq!(packing.into_packed(), whole);
            }
        }

        /// The result does not depend on how the input is split.
        #[test]
        fn decompressing_in_pieces_gives_the_same_result(word in proptest::collection::vec(any::<u8>(), 1..400),
                                                 many in 1usize..40, piece in 1usize..600, flip in any::<(bool, usize)>()) {
            let input = word.repeat(many);
            let mut packed = Vec::new();
            Compressor::default().compress(&input, usize::MAX, &mut packed);
            if flip.0 && !packed.is_empty() {
                let at = flip.1 % packed.len();
                packed[at] ^= 0x41;
            }
            let in_pieces = || {
                let mut unpacking = Unpacking::new(packed.len() as u64, input.len() as u64)?;
                let mut used = 0;
                for end in (piece..packed.len()).step_by(piece).chain([packed.len()]) {
                    used += unpacking.step(&packed[used..end])?;
                }
                unpacking.into_plain().filter(|_| used == packed.len())
            };
            prop_assert_eq!(in_pieces(), decompress(&packed, input.len()));
        }

        #[test]
        fn arbitrary_input_never_panics(input in proptest::collection::vec(any::<u8>(), 0..200), length in 0usize..3000) {
            if let Some(out) = decompress(&input, length) {
                prop_assert_eq!(out.len(), length);
            }
        }
    }
}
