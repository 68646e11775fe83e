//! The labels of a series, in one block.
//!
//! ```text
//! labels   (text text)…                 name and value
//! text     length:u8 bytes              up to 254 bytes
//!          255 length:u64 bytes
//! ```

use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::data_type::Mover;
use reprise_value::size_class::size_class;

const LONG: u8 = u8::MAX;

/// Names with their values, in the order in which they were given. A name may repeat. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Labels(Option<Rc<[u8]>>);

/// Collects labels.
#[derive(Debug, Default)]
pub(crate) struct LabelWriter(Vec<u8>);

impl LabelWriter {
    pub(crate) fn push(&mut self, name: &[u8], value: &[u8]) {
        for text in [name, value] {
            self.0.push(text.len().min(LONG.into()) as u8);
            if text.len() >= LONG.into() {
                self.0.extend((text.len() as u64).to_le_bytes());
            }
            self.0.extend_from_slice(text);
        }
    }

    pub(crate) fn finish(self) -> Labels {
        Labels((!self.0.is_empty()).then(|| self.0.into()))
    }
}

impl<'a> FromIterator<(&'a [u8], &'a [u8])> for Labels {
    fn from_iter<I: IntoIterator<Item = (&'a [u8], &'a [u8])>>(pairs: I) -> Labels {
        let mut writer = LabelWriter::default();
        (pairs.into_iter()).for_each(|(name, value)| writer.push(name, value));
        writer.finish()
    }
}

impl Labels {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Whether one is a clone of the other.
    #[inline]
    pub(crate) fn is_clone_of(&self, other: &Labels) -> bool {
        match (&self.0, &other.0) {
            (Some(own), Some(other)) => Rc::ptr_eq(own, other),
            (own, other) => own.is_none() && other.is_none(),
        }
    }

    /// All of them as one text, which is the same if they are.
    pub(crate) fn bytes(&self) -> &[u8] {
        self.0.as_deref().unwrap_or_default()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&[u8], &[u8])> + Clone {
        let mut rest = self.bytes();
        core::iter::from_fn(move || Some((take_text(&mut rest)?, take_text(&mut rest)?)))
    }

    #[inline]
    pub(crate) fn memory(&self) -> usize {
        (self.0.as_ref()).map_or(0, |bytes| size_class(16 + bytes.len()))
    }

    pub(crate) fn defrag(&mut self, mover: &mut Mover<'_>) {
        if let Some(bytes) = &mut self.0 {
            mover.move_slice(bytes);
        }
    }
}

fn take_text<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = match *rest.split_off_first()? {
        LONG => u64::from_le_bytes(rest.split_off(..8)?.try_into().ok()?) as usize,
        len => len.into(),
    };
    rest.split_off(..len)
}
