//! The query buffer of a session.

use alloc::vec::Vec;
use core::ops::Deref;

/// Requests of up to this many bytes are copied, to free the buffer in which they arrived.
const COPIED_BYTES: usize = 4096;

/// What a client has sent, as far as that is not executed: an incomplete request, or requests that came while it was blocked.
///
/// In a long pipeline every request may have to wait. So executed requests stay in the buffer until they are half of it, and
/// the rest is not copied for each.
#[derive(Debug, Default)]
pub struct QueryBuffer {
    bytes: Vec<u8>,
    /// The bytes before this were executed.
    start: usize,
}

impl QueryBuffer {
    /// The requests of `bytes` from `start` on.
    pub fn rest_of(bytes: Vec<u8>, start: usize) -> QueryBuffer {
        match bytes.len() - start {
            rest if start > 0 && rest <= start.max(COPIED_BYTES) => bytes[start..].to_vec().into(),
            _ => QueryBuffer { bytes, start },
        }
    }

    /// Takes the whole buffer, and where the requests begin in it.
    pub fn take(&mut self) -> (Vec<u8>, usize) {
        let QueryBuffer { bytes, start } = core::mem::take(self);
        (bytes, start)
    }

    /// Removes the first `len` bytes.
    pub fn consume(&mut self, len: usize) {
        let (bytes, start) = self.take();
        *self = QueryBuffer::rest_of(bytes, start + len);
    }

    /// Adds bytes at the end.
    pub fn append(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    /// Adds requests at the beginning.
    pub fn prepend(&mut self, mut requests: Vec<u8>) {
        requests.extend_from_slice(self);
        *self = requests.into();
    }

    /// The size of the whole buffer in bytes.
    pub fn capacity(&self) -> usize {
        self.bytes.capacity()
    }

    /// How many of the buffer's bytes were ever written.
    pub(super) fn written_bytes(&self) -> usize {
        self.bytes.len()
    }
}

impl From<Vec<u8>> for QueryBuffer {
    fn from(bytes: Vec<u8>) -> QueryBuffer {
        QueryBuffer { bytes, start: 0 }
    }
}

impl Deref for QueryBuffer {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.bytes[self.start..]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_pipeline_is_copied_about_once_in_all() {
        let pipeline = Vec::from_iter((0..1_000_000u32).map(|n| n as u8));
        let (mut query, mut copied) = (QueryBuffer::from(pipeline.clone()), 0);
        for done in (1000..=pipeline.len()).step_by(1000) {
            query.consume(1000);
            assert_eq!(query.len(), pipeline.len() - done);
            assert_eq!(query.first(), pipeline.get(done));
            assert!(query.capacity() <= 2 * query.len());
            copied += if query.start == 0 { query.len() } else { 0 };
        }
        assert!(copied < pipeline.len() + 10 * COPIED_BYTES, "{copied}");
    }
}
