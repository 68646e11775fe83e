//! Parser for the snapshot that a primary sends, in pieces of any size.
//!
//! ```text
//! \n …                                keepalives, until the snapshot begins; then either
//! $<length>\r\n  <bytes>              or
//! $EOF:<mark>\r\n  <bytes>  <mark>    with a mark of 40 random characters
//! ```

use super::id::ReplId;
use bytes::{Bytes, BytesMut};
use memchr::memmem;

const MARK_BYTES: usize = ReplId::LEN;

/// A snapshot whose header line was read.
#[derive(Debug)]
pub(super) struct Payload {
    framing: Framing,
    /// Bytes of the snapshot read so far.
    read: u64,
}

#[derive(Debug)]
enum Framing {
    Length {
        total: u64,
    },
    Mark {
        mark: [u8; MARK_BYTES],
        /// The last bytes received, fewer than a mark's length: they may be the start of the mark.
        held: BytesMut,
    },
}

impl Payload {
    /// Parses the header line, without its line end; `None` if it is invalid.
    pub(crate) fn parse(line: &[u8]) -> Option<Payload> {
        let text = line.strip_prefix(b"$")?;
        let framing = match text.strip_prefix(b"EOF:") {
            Some(mark) => Framing::Mark {
                mark: mark.get(..MARK_BYTES)?.try_into().ok()?,
                held: BytesMut::new(),
            },
            None => Framing::Length {
                total: core::str::from_utf8(text).ok()?.parse().ok()?,
            },
        };
        Some(Payload { framing, read: 0 })
    }

    /// The snapshot's length, if the primary sent it.
    pub(crate) fn size(&self) -> Option<u64> {
        match self.framing {
            Framing::Length { total } => Some(total),
            Framing::Mark { .. } => None,
        }
    }

    /// Bytes of the snapshot read so far.
    pub(crate) fn read(&self) -> u64 {
        self.read
    }

    /// Whether the snapshot ends with a mark: then the primary waits for an acknowledgement before it continues.
    pub(crate) fn is_marked(&self) -> bool {
        matches!(self.framing, Framing::Mark { .. })
    }

    /// Parses the next bytes: returns the snapshot's bytes in them and, once it is complete, the bytes after it.
    pub(crate) fn take<'a>(&mut self, bytes: &'a [u8]) -> (Bytes, Option<&'a [u8]>) {
        let (content, rest) = match &mut self.framing {
            Framing::Length { total } => {
                let left = usize::try_from(*total - self.read).unwrap_or(usize::MAX);
                let (content, rest) = bytes.split_at(left.min(bytes.len()));
                let done = content.len() == left;
                (Bytes::copy_from_slice(content), done.then_some(rest))
            }
            Framing::Mark { mark, held } => {
                let before = held.len();
                held.extend_from_slice(bytes);
                match memmem::find(held, mark) {
                    Some(at) => {
                        let after = &bytes[at + MARK_BYTES - before..];
                        (held.split_to(at).freeze(), Some(after))
                    }
                    None => {
                        let safe = held.len().saturating_sub(MARK_BYTES - 1);
                        (held.split_to(safe).freeze(), None)
                    }
                }
            }
        };
        self.read += content.len() as u64;
        (content, rest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;
    use proptest::prelude::*;

    const MARK: &[u8] = b"abcabcabcabcabcabcabcabcabcabcabcabcabcX";

    /// Feeds a stream in pieces; returns the snapshot and what followed it.
    fn feed(head: &[u8], stream: &[u8], cuts: &[usize]) -> (Vec<u8>, Option<Vec<u8>>) {
        let mut payload = Payload::parse(head).unwrap();
        let (mut content, mut rest): (Vec<u8>, Option<Vec<u8>>) = (Vec::new(), None);
        let mut at = 0;
        for end in cuts.iter().copied().chain([stream.len()]) {
            let piece = &stream[at..end.clamp(at, stream.len())];
            at = end.clamp(at, stream.len());
            match &mut rest {
                Some(rest) => rest.extend_from_slice(piece),
                None => {
                    let (bytes, after) = payload.take(piece);
                    content.extend_from_slice(&bytes);
                    rest = after.map(<[u8]>::to_vec);
                }
            }
        }
        assert_eq!(payload.read(), content.len() as u64);
        (content, rest)
    }

    proptest! {
        #[test]
        fn any_split_gives_the_same_content(
            // Content made of the mark's own characters, to cause many false starts.
            body in prop::collection::vec(prop::sample::select(b"abcX".to_vec()), 0..200),
            after in prop::collection::vec(any::<u8>(), 0..50),
            mut cuts in prop::collection::vec(0usize..300, 0..20),
            one_by_one in any::<bool>(),
        ) {
            prop_assume!(memmem::find(&body, MARK).is_none());
            let with = |tail: &[u8]| [&body[..], tail, &after[..]].concat();
            cuts.sort_unstable();
            if one_by_one {
                cuts = (1..300).collect();
            }
            let head = [b"$EOF:", MARK].concat();
            let (content, rest) = feed(&head, &with(MARK), &cuts);
            prop_assert_eq!(&content, &body);
            prop_assert_eq!(rest.as_ref(), Some(&after));

            let head = alloc::format!("${}", body.len());
            let (content, rest) = feed(head.as_bytes(), &with(b""), &cuts);
            prop_assert_eq!(&content, &body);
            prop_assert_eq!(rest.unwrap_or_default(), after);
        }
    }

    #[test]
    fn invalid_headers_are_rejected() {
        for head in [
            "",
            "$",
            "$-1",
            "$EOF:",
            "$EOF:short",
            "+OK",
            "$12x",
            "-ERR",
            "$99999999999999999999",
        ] {
            assert!(Payload::parse(head.as_bytes()).is_none(), "{head}");
        }
        // Nothing is allocated for a huge length.
        assert!(Payload::parse(b"$18446744073709551615").is_some());
    }
}
