//! A push message that is encoded once, for any number of clients.

use alloc::vec::Vec;
use bytes::Bytes;

use super::output::BY_REFERENCE;
use super::{Output, write_word};

/// A push message of bulk strings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Push {
    words: usize,
    /// All but the header, which depends on the client's protocol.
    encoded: Bytes,
}

impl Push {
    /// Encodes the words.
    pub fn new(words: &[&[u8]]) -> Push {
        const FRAMING: usize = 16;
        let mut encoded = Vec::with_capacity(words.iter().map(|word| word.len() + FRAMING).sum());
        words.iter().for_each(|word| write_word(&mut encoded, word));
        Push {
            words: words.len(),
            encoded: encoded.into(),
        }
    }

    /// Appends it to a client's output. Clients share a large message.
    #[inline]
    pub fn write(&self, out: &mut Output) {
        out.push(self.words);
        if self.encoded.len() < BY_REFERENCE {
            out.raw(&self.encoded);
        } else {
            out.shared(self.encoded.clone());
        }
    }
}
