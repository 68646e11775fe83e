//! Requests: RESP arrays of bulk strings, or inline lines of words.
//!
//! ```text
//! *3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n      multibulk: a count, then that many bulks
//! SET k "a \x41"\r\n                             inline: words, quoted as in Redis's sdssplitargs
//! ```
//!
//! A decoded command is a list of ranges of the caller's buffer: nothing is copied. [`Partial`] remembers the progress
//! in an incomplete multibulk request, so each byte is parsed once. Memory is never allocated for an announced length
//! alone. A request must be shorter than 4 GiB, even if `proto-max-bulk-len` is larger.
//!
//! Source: <https://redis.io/docs/latest/develop/reference/protocol-spec/>, and the behaviour of Redis 7.0.

use alloc::vec::Vec;
use thiserror::Error;

/// One argument: its range in the buffer, relative to the command's start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arg {
    /// First byte.
    pub start: u32,
    /// After the last byte.
    pub end: u32,
}

impl Arg {
    /// The argument's bytes in `command`, which starts where the command starts.
    #[inline]
    pub fn of(self, command: &[u8]) -> &[u8] {
        &command[self.start as usize..self.end as usize]
    }
}

/// Limits for a client's requests.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Longest bulk in bytes (`proto-max-bulk-len`).
    pub bulk: u64,
    /// Whether the client has not authenticated yet; then at most 10 arguments of 16 KiB are accepted.
    pub unauthenticated: bool,
}

/// Maximum length of an inline request, and of a line with a count or length, in bytes.
pub const INLINE_MAX: usize = 64 * 1024;

const UNAUTHENTICATED_ARGS: i64 = 10;
const UNAUTHENTICATED_BULK: i64 = 16384;

/// Progress in an incomplete multibulk request. `Default` is the start of a request.
#[derive(Clone, Copy, Debug, Default)]
pub struct Partial {
    /// Arguments still to come; 0 before the count is known.
    missing: u32,
    /// Position after the last complete element, relative to the command's start.
    at: u32,
    /// One more than the length of the bulk string whose header was already read; 0 if none.
    bulk: u32,
    /// The count's line did not end in `\r\n`. Redis does not check this, so it is no error, but the caller must know.
    nonstandard_line_end: bool,
}

impl Partial {
    /// The progress of a request of another protocol: `searched` bytes have no line end, and `more` must follow them.
    pub(crate) fn waiting(searched: usize, more: usize) -> Partial {
        Partial {
            at: searched as u32,
            bulk: more as u32,
            ..Partial::default()
        }
    }

    /// See [`Partial::waiting`].
    pub(crate) fn searched(&self) -> usize {
        self.at as usize
    }

    /// Start of the incomplete element's content, if the element has at least `least` bytes.
    pub fn large_element(&self, least: usize) -> Option<usize> {
        (self.bulk as usize > least).then_some(self.at as usize)
    }

    /// How many more bytes the next element needs at least, given `have` bytes of the command.
    pub fn wanted(&self, have: usize) -> usize {
        (self.at as usize + self.bulk as usize + 1).saturating_sub(have)
    }
}

/// The outcome of [`decode`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decoded {
    /// A complete multibulk request; its arguments were appended.
    Command {
        /// Bytes consumed.
        len: usize,
        /// Whether the count's line ends in `\r\n`; then the bytes are forwarded unchanged. Other line ends are not
        /// checked.
        canonical: bool,
    },
    /// A complete inline request; split its line with [`super::split_words`].
    Inline {
        /// Bytes consumed, including the line end.
        len: usize,
        /// Length of the line without its end.
        line: usize,
    },
    /// An empty request (`*0`, `*-1`): skip it without a reply.
    Empty {
        /// Bytes consumed.
        len: usize,
    },
    /// More bytes are needed.
    Incomplete,
}

/// Why a request is invalid. The client gets Redis's error, then the connection is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum ProtocolError {
    /// The argument count is not a number or out of range.
    #[error("Protocol error: invalid multibulk length")]
    MultibulkLength,
    /// More than 10 arguments before AUTH.
    #[error("Protocol error: unauthenticated multibulk length")]
    UnauthenticatedMultibulk,
    /// The count's line exceeds 64 KiB.
    #[error("Protocol error: too big mbulk count string")]
    MultibulkLine,
    /// The line of a bulk length exceeds 64 KiB.
    #[error("Protocol error: too big bulk count string")]
    BulkLine,
    /// An argument does not begin with `$`.
    #[error("Protocol error: expected '$', got '{}'", *.0 as char)]
    ExpectedDollar(u8),
    /// A bulk length is not a number, negative, or above `proto-max-bulk-len`.
    #[error("Protocol error: invalid bulk length")]
    BulkLength,
    /// A bulk string above 16 KiB before AUTH.
    #[error("Protocol error: unauthenticated bulk length")]
    UnauthenticatedBulk,
    /// An inline request exceeds 64 KiB.
    #[error("Protocol error: too big inline request")]
    InlineTooBig,
    /// Unbalanced quotes in an inline request: [`super::split_words`] returned `None`.
    #[error("Protocol error: unbalanced quotes in request")]
    UnbalancedQuotes,
}

impl ProtocolError {
    /// The error reply. It may contain a byte of the request that is not UTF-8.
    pub fn reply(self) -> Vec<u8> {
        match self {
            ProtocolError::ExpectedDollar(got) => [
                &b"ERR Protocol error: expected '$', got '"[..],
                &[got],
                b"'",
            ]
            .concat(),
            error => alloc::format!("ERR {error}").into_bytes(),
        }
    }
}

/// Decodes one request at the start of `buf`. `args` receives the arguments; after [`Decoded::Incomplete`], call again
/// with the same `args` and `partial` and a longer `buf`.
///
/// # Errors
/// The request violates the protocol; the connection must be closed.
#[inline(always)]
pub fn decode(
    buf: &[u8],
    partial: &mut Partial,
    args: &mut Vec<Arg>,
    limits: &Limits,
) -> Result<Decoded, ProtocolError> {
    if buf.is_empty() {
        return Ok(Decoded::Incomplete);
    }
    if partial.missing == 0
        && let Some(len) = decode_short(buf, args, limits)
    {
        return Ok(Decoded::Command {
            len,
            canonical: true,
        });
    }
    decode_any(buf, partial, args, limits)
}

/// [`decode`] for whatever is not short and complete.
#[inline(never)]
fn decode_any(
    buf: &[u8],
    partial: &mut Partial,
    args: &mut Vec<Arg>,
    limits: &Limits,
) -> Result<Decoded, ProtocolError> {
    let mut at = partial.at as usize;
    if partial.missing == 0 {
        match buf.first() {
            None => return Ok(Decoded::Incomplete),
            Some(b'*') => {}
            Some(_) => return inline(buf),
        }
        let Some((count, next)) = number_line(buf, 1, ProtocolError::MultibulkLine)? else {
            return Ok(Decoded::Incomplete);
        };
        let count = count
            .filter(|&n| n <= i64::from(i32::MAX))
            .ok_or(ProtocolError::MultibulkLength)?;
        if count > UNAUTHENTICATED_ARGS && limits.unauthenticated {
            return Err(ProtocolError::UnauthenticatedMultibulk);
        }
        if count <= 0 {
            return Ok(Decoded::Empty { len: next });
        }
        partial.missing = count as u32;
        partial.nonstandard_line_end = buf[next - 1] != b'\n';
        at = next;
        partial.at = at as u32;
    }
    while partial.missing > 0 {
        let len = if partial.bulk > 0 {
            partial.bulk as usize - 1
        } else {
            match buf.get(at) {
                None => return Ok(Decoded::Incomplete),
                Some(b'$') => {}
                Some(&other) => return Err(ProtocolError::ExpectedDollar(other)),
            }
            let Some((len, next)) = number_line(buf, at + 1, ProtocolError::BulkLine)? else {
                return Ok(Decoded::Incomplete);
            };
            let len = len
                .filter(|&n| n >= 0 && n as u64 <= limits.bulk && fits_request(next, n as u64))
                .ok_or(ProtocolError::BulkLength)?;
            partial.nonstandard_line_end |= buf[next - 1] != b'\n';
            if len > UNAUTHENTICATED_BULK && limits.unauthenticated {
                return Err(ProtocolError::UnauthenticatedBulk);
            }
            at = next;
            len as usize
        };
        let end = at + len;
        if buf.len() < end + 2 {
            partial.at = at as u32;
            partial.bulk = len as u32 + 1;
            return Ok(Decoded::Incomplete);
        }
        partial.nonstandard_line_end |= buf[end..end + 2] != *b"\r\n";
        args.push(Arg {
            start: at as u32,
            end: end as u32,
        });
        at = end + 2;
        partial.missing -= 1;
        partial.bulk = 0;
        partial.at = at as u32;
    }
    let canonical = !partial.nonstandard_line_end;
    *partial = Partial::default();
    Ok(Decoded::Command { len: at, canonical })
}

/// Whether a bulk string of this length stays below the maximum request size: positions have 32 bits, and the following
/// line must fit, too.
fn fits_request(at: usize, len: u64) -> bool {
    (at as u64).saturating_add(len) < u64::from(u32::MAX) - 2 * INLINE_MAX as u64
}

/// Fast path for a complete multibulk request with short lengths, as nearly all are. Returns its length, or `None`
/// without changing anything.
#[inline(always)]
fn decode_short(buf: &[u8], args: &mut Vec<Arg>, limits: &Limits) -> Option<usize> {
    let (count, rest) = short_line(buf, b'*').filter(|&(count, _)| count > 0)?;
    if limits.unauthenticated || limits.bulk < SHORT_NUMBER_MAX {
        return None;
    }
    // `end` is before the line end of the last element.
    let (first, mut end) = (args.len(), buf.len() - rest.len() - 2);
    let is_whole = (0..count).all(|_| {
        let next = buf.get(end..end + 8).and_then(|next| next.try_into().ok());
        let Some((skipped, len)) = next.and_then(short_length) else {
            return false;
        };
        let start = (end + skipped) as u32;
        end += skipped + len;
        args.push(Arg {
            start,
            end: end as u32,
        });
        true
    });
    if is_whole && buf.get(end..end + 2) == Some(b"\r\n") {
        return Some(end + 2);
    }
    args.truncate(first);
    None
}

/// Reads a line end, and the line after it with a bulk length of up to three digits. Returns their size and that length.
/// Needs eight bytes, which every complete request has there.
#[inline(always)]
fn short_length(bytes: [u8; 8]) -> Option<(usize, usize)> {
    // The digits' values from the lowest byte up, and above them zeros if the rest is as in the pattern.
    let digits = |pattern: &[u8; 8], len: usize| {
        let difference = u64::from_le_bytes(bytes) ^ u64::from_le_bytes(*pattern);
        (difference & u64::MAX >> (64 - 8 * len)).rotate_right(24)
    };
    let one = digits(b"\r\n$0\r\n..", 6);
    if one < 10 {
        return Some((6, one as usize));
    }
    let two = digits(b"\r\n$00\r\n.", 7);
    let (first, second) = (two & 0xFF, two >> 8);
    if !(1..10).contains(&first) {
        return None;
    }
    if second < 10 {
        return Some((7, (first * 10 + second) as usize));
    }
    let (second, third) = (second & 0xFF, digits(b"\r\n$000\r\n", 8) >> 16);
    (second < 10 && third < 10).then_some((8, (first * 100 + second * 10 + third) as usize))
}

/// The largest number that [`short_line`] reads.
const SHORT_NUMBER_MAX: u64 = 999;

/// The number on a line of `kind`, up to three digits and `\r\n`, and what follows the line. Needs six bytes, which
/// every complete request has there.
#[inline(always)]
fn short_line(buf: &[u8], kind: u8) -> Option<(usize, &[u8])> {
    let line: &[u8; 6] = buf.first_chunk()?;
    let digit = |at: usize| usize::from(line[at]).wrapping_sub(usize::from(b'0'));
    let ends = |at: usize| line[at..at + 2] == *b"\r\n";
    if line[0] != kind || digit(1) > 9 {
        return None;
    }
    if ends(2) {
        return Some((digit(1), &buf[4..]));
    }
    if digit(1) == 0 || digit(2) > 9 {
        return None;
    }
    let two = digit(1) * 10 + digit(2);
    if ends(3) {
        return Some((two, &buf[5..]));
    }
    (digit(3) < 10 && ends(4)).then(|| (two * 10 + digit(3), &buf[6..]))
}

/// The number on the line that starts at `at` (`None` if it is invalid), and the position after the line. Like Redis,
/// skips the byte after `\r` without checking it.
#[inline]
fn number_line(
    buf: &[u8],
    at: usize,
    too_long: ProtocolError,
) -> Result<Option<(Option<i64>, usize)>, ProtocolError> {
    if let Some((number, rest)) = short_line(&buf[at - 1..], buf[at - 1]) {
        return Ok(Some((Some(number as i64), buf.len() - rest.len())));
    }
    let rest = &buf[at..];
    match memchr::memchr(b'\r', rest) {
        Some(end) if end + 1 < rest.len() => Ok(Some((
            crate::value::number::parse_i64(&rest[..end]),
            at + end + 2,
        ))),
        Some(_) => Ok(None),
        None if rest.len() > INLINE_MAX => Err(too_long),
        None => Ok(None),
    }
}

/// How the notes in Reprise's append-only files begin. As requests they are skipped, since people load such a file by sending
/// it to a server.
pub const FILE_NOTES: [&str; 3] = ["#HISTORY:", "#PREV:", "#SUM:"];

fn inline(buf: &[u8]) -> Result<Decoded, ProtocolError> {
    match memchr::memchr(b'\n', &buf[..buf.len().min(INLINE_MAX + 1)]) {
        Some(end)
            if FILE_NOTES
                .iter()
                .any(|note| buf.starts_with(note.as_bytes())) =>
        {
            Ok(Decoded::Empty { len: end + 1 })
        }
        Some(end) => {
            let line = if end > 0 && buf[end - 1] == b'\r' {
                end - 1
            } else {
                end
            };
            Ok(Decoded::Inline { len: end + 1, line })
        }
        None if buf.len() > INLINE_MAX => Err(ProtocolError::InlineTooBig),
        None => Ok(Decoded::Incomplete),
    }
}

#[cfg(test)]
mod tests {
    use super::super::split_words;
    use super::*;
    use alloc::vec;
    use proptest::prelude::*;

    const OPEN: Limits = Limits {
        bulk: 512 << 20,
        unauthenticated: false,
    };

    /// Decodes all requests in `input`, which arrives in pieces that end at `cuts`.
    fn all(
        input: &[u8],
        cuts: &[usize],
        limits: &Limits,
    ) -> (Vec<Vec<Vec<u8>>>, Option<ProtocolError>) {
        let (mut out, mut start, mut partial, mut args) = (vec![], 0, Partial::default(), vec![]);
        let mut ends: Vec<usize> = cuts.iter().copied().filter(|&c| c < input.len()).collect();
        ends.push(input.len());
        for end in ends {
            loop {
                let buf = &input[start..end.max(start)];
                match decode(buf, &mut partial, &mut args, limits) {
                    Err(e) => return (out, Some(e)),
                    Ok(Decoded::Incomplete) => break,
                    Ok(Decoded::Empty { len }) => start += len,
                    Ok(Decoded::Command { len, .. }) => {
                        out.push(args.drain(..).map(|a| a.of(buf).to_vec()).collect());
                        start += len;
                    }
                    Ok(Decoded::Inline { len, line }) => {
                        match split_words(&buf[..line]) {
                            Some(words) => out.push(words),
                            None => return (out, Some(ProtocolError::UnbalancedQuotes)),
                        }
                        start += len;
                    }
                }
            }
        }
        (out, None)
    }

    fn error(input: &[u8]) -> Option<ProtocolError> {
        all(input, &[], &OPEN).1
    }

    #[test]
    fn protocol_errors_equal_those_of_redis() {
        assert_eq!(error(b"*x\r\n"), Some(ProtocolError::MultibulkLength));
        assert_eq!(
            error(b"*2147483648\r\n"),
            Some(ProtocolError::MultibulkLength)
        );
        assert_eq!(
            error(b"*1\r\n:1\r\n"),
            Some(ProtocolError::ExpectedDollar(b':'))
        );
        assert_eq!(error(b"*1\r\n$-1\r\n"), Some(ProtocolError::BulkLength));
        assert_eq!(
            error(b"*1\r\n$999999999\r\n"),
            Some(ProtocolError::BulkLength)
        );
        // Lengths beyond 1 and 2 GiB are accepted if the limit allows, but not beyond 32-bit positions.
        let large = Limits {
            bulk: 1 << 40,
            ..OPEN
        };
        for (len, taken) in [
            (3_000_000_000_u64, true),
            (4_294_000_000, true),
            (4_294_967_295, false),
            (4_294_967_297, false),
            (1 << 40, false),
        ] {
            let (mut partial, mut args) = (Partial::default(), vec![]);
            let header = alloc::format!("*2\r\n$3\r\nGET\r\n${len}\r\nabc");
            let decoded = decode(header.as_bytes(), &mut partial, &mut args, &large);
            if taken {
                assert_eq!(decoded, Ok(Decoded::Incomplete));
                assert_eq!(partial.wanted(header.len()), len as usize - 3 + 2);
            } else {
                assert_eq!(decoded, Err(ProtocolError::BulkLength), "{len}");
            }
        }
        assert_eq!(error(b"set \"a\r\n"), Some(ProtocolError::UnbalancedQuotes));
        assert_eq!(
            error(b"set \"a\"b\r\n"),
            Some(ProtocolError::UnbalancedQuotes)
        );
        assert_eq!(
            error(&[b'a'; INLINE_MAX + 1]),
            Some(ProtocolError::InlineTooBig)
        );
        assert_eq!(error(&[b'a'; INLINE_MAX]), None);
        let mut long = vec![b'1'; INLINE_MAX + 2];
        long[0] = b'*';
        assert_eq!(error(&long), Some(ProtocolError::MultibulkLine));
        let closed = Limits {
            unauthenticated: true,
            ..OPEN
        };
        assert_eq!(
            all(b"*11\r\n", &[], &closed).1,
            Some(ProtocolError::UnauthenticatedMultibulk)
        );
        assert_eq!(
            all(b"*1\r\n$16385\r\n", &[], &closed).1,
            Some(ProtocolError::UnauthenticatedBulk)
        );
    }

    /// Redis does not look at the byte after a `\r`, nor at the two after an argument. Such requests must not be copied
    /// into the append-only file, where its line ends count.
    #[test]
    fn requests_with_odd_line_ends_are_executed_but_not_canonical() {
        for (wire, expected) in [
            (&b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n"[..], true),
            (b"*2\rX$3\r\nGET\r\n$1\r\nk\r\n", false),
            (b"*2\r\n$3\rXGET\r\n$1\r\nk\r\n", false),
            (b"*2\r\n$3\r\nGET\r\n$1\rXk\r\n", false),
            (b"*2\r\n$3\r\nGETXY$1\r\nk\r\n", false),
            (b"*2\r\n$3\r\nGET\r\n$1\r\nkXY", false),
        ] {
            let (mut partial, mut args) = (Partial::default(), vec![]);
            let (len, canonical) = (wire.len(), expected);
            let decoded = decode(wire, &mut partial, &mut args, &OPEN);
            assert_eq!(decoded, Ok(Decoded::Command { len, canonical }), "{wire:?}");
            let words: Vec<&[u8]> = args.iter().map(|arg| arg.of(wire)).collect();
            assert_eq!(words, [&b"GET"[..], b"k"]);
        }
    }

    #[test]
    fn the_way_for_short_requests_agrees_with_the_general_one_on_any_damage() {
        let limits = Limits {
            bulk: 1 << 20,
            unauthenticated: false,
        };
        let mut whole = Vec::new();
        super::super::write_command(&mut whole, &[&[7; 9], b"", &[7; 10], &[7; 109]]);
        for (at, byte) in (0..whole.len()).flat_map(|at| (0..=255).map(move |byte| (at, byte))) {
            let (mut bytes, mut short, mut any) = (whole.repeat(2), Vec::new(), Vec::new());
            bytes[at] = byte;
            match decode_short(&bytes, &mut short, &limits) {
                Some(len) => {
                    let decoded = decode_any(&bytes, &mut Partial::default(), &mut any, &limits);
                    assert_eq!(
                        decoded,
                        Ok(Decoded::Command {
                            len,
                            canonical: true
                        })
                    );
                }
                None => assert_ne!(byte, whole[at]),
            }
            assert_eq!(short, any);
        }
    }

    #[test]
    fn inline_requests_are_split_like_in_redis() {
        let words = split_words(br#" set "a\x41\n" 'it\'s' plain"#).unwrap();
        assert_eq!(words, [&b"set"[..], b"aA\n", b"it's", b"plain"]);
        assert_eq!(
            all(b"PING\r\n\r\n*0\r\n*-1\r\nECHO x\n", &[], &OPEN)
                .0
                .len(),
            3
        );
    }

    #[test]
    fn requests_are_decoded_however_they_are_split() {
        for (words, len) in [
            (1, 0),
            (2, 9),
            (9, 10),
            (10, 99),
            (99, 100),
            (100, 999),
            (101, 1000),
        ] {
            let word = vec![b'w'; len];
            let mut wire = alloc::format!("*{words}\r\n").into_bytes();
            for _ in 0..words {
                wire.extend(alloc::format!("${len}\r\n").bytes());
                wire.extend(&word);
                wire.extend(b"\r\n");
            }
            let whole = vec![vec![word; words]];
            for cut in (0..40).chain(wire.len() - 40.min(wire.len())..wire.len()) {
                assert_eq!(all(&wire, &[cut], &OPEN), (whole.clone(), None), "at {cut}");
            }
        }
    }

    proptest! {
        #[test]
        fn random_requests_are_decoded_however_they_are_split(
            commands in prop::collection::vec(prop::collection::vec(prop::collection::vec(any::<u8>(), 0..40), 1..6), 1..5),
            cuts in prop::collection::btree_set(0usize..600, 0..40),
        ) {
            let mut wire = vec![];
            for c in &commands {
                wire.extend(alloc::format!("*{}\r\n", c.len()).bytes());
                for a in c {
                    wire.extend(alloc::format!("${}\r\n", a.len()).bytes());
                    wire.extend(a);
                    wire.extend(b"\r\n");
                }
            }
            let cuts: Vec<usize> = cuts.into_iter().collect();
            let (got, err) = all(&wire, &cuts, &OPEN);
            prop_assert_eq!(err, None);
            prop_assert_eq!(&got, &commands);
        }

        #[test]
        fn random_bytes_give_the_same_result_in_pieces(
            wire in prop::collection::vec(prop::sample::select(&b"*$123-\r\n a\"'\\x0"[..]), 0..80),
            cuts in prop::collection::btree_set(0usize..80, 0..20),
        ) {
            let cuts: Vec<usize> = cuts.into_iter().collect();
            prop_assert_eq!(all(&wire, &cuts, &OPEN), all(&wire, &[], &OPEN));
        }
    }
}
