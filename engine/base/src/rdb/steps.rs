//! Values that are decoded part by part.

use alloc::boxed::Box;

use super::event::Value;
use super::reader::{ReadResult, Reader};

/// A value that is being decoded.
pub(crate) trait InSteps {
    /// Decodes one part and returns whether it was the last. If the part is incomplete, nothing is consumed.
    fn step(&mut self, reader: &mut Reader<'_>) -> ReadResult<bool>;

    /// The value, once [`InSteps::step`] has returned true.
    fn value(self: Box<Self>) -> Value;

    /// What is missing, for the error about a truncated file.
    fn expected(&self) -> &'static str;
}
