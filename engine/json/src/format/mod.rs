//! Documents as bytes: JSON text in both directions, and the forms that snapshots have.

pub(crate) mod cbor;
mod nodes;
pub(crate) mod parse;
pub(crate) mod print;
pub(crate) mod snapshot;
#[cfg(test)]
mod tests;

use alloc::vec::Vec;

/// What a decoder has been given, but could not use yet.
#[derive(Default)]
pub(crate) struct Pending(Vec<u8>);

impl Pending {
    /// Has `decode` go on with a further piece. It returns how many bytes it has used.
    pub(crate) fn feed<E>(
        &mut self,
        piece: &[u8],
        decode: impl FnOnce(&[u8]) -> Result<usize, E>,
    ) -> Result<(), E> {
        if self.0.is_empty() {
            self.0.extend_from_slice(&piece[decode(piece)?..]);
            return Ok(());
        }
        self.0.extend_from_slice(piece);
        let used = decode(&self.0)?;
        self.0.drain(..used);
        Ok(())
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.0
    }
}
