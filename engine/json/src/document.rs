//! The value of a key, and what the store asks of it.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::pin::pin;

use reprise_base::data_type::{
    AnyValue, DataType, FlatForm, Mover, Purpose, Saver, ShowElement, TypeInfo,
};
use reprise_keyspace::data::pace::{Pace, at_once, step};
use reprise_keyspace::store::RegisteredCollection;
use reprise_value::hashtable::prefetch_lines;

use crate::format::print::{Printer, Style};
use crate::format::snapshot::{self, JSON};
use crate::value::{Node, Value, Window};
use crate::work::Work;

/// A JSON document. A clone copies at most a kilobyte.
#[derive(Clone, Debug, Default)]
pub struct Document(pub(crate) Node);

// With the reference counts around it, that is half a cache line.
const _: () = assert!(size_of::<Document>() == 2 * size_of::<usize>());

impl Document {
    /// The document's value.
    #[inline]
    pub fn root(&self) -> Value<'_> {
        self.0.value()
    }
}

static FLAT_FORM: FlatForm = FlatForm {
    info: &JSON,
    write: |value, out| {
        let document: &Document = value.downcast().expect("this is its form");
        document.0.flatten(out);
    },
    read: |bytes| AnyValue::holding(Document(Node::from_flat(bytes))),
};

impl RegisteredCollection for Document {}

impl DataType for Document {
    fn info(&self) -> &'static TypeInfo {
        &JSON
    }

    fn len(&self) -> usize {
        1
    }

    fn is_empty(&self) -> bool {
        false
    }

    fn memory(&self) -> usize {
        self.0.size().bytes
    }

    fn copy(&self) -> Box<dyn DataType> {
        Box::new(self.clone())
    }

    /// Digests the document's text, in numbered pieces. Where they end follows from the text alone.
    fn digest(&self, add: &mut dyn FnMut(&[&[u8]])) {
        let mut pieces = 0u64..;
        let mut printer = Printer::new(Style::SAVED, 4096, |text: &mut Vec<u8>| {
            add(&[&pieces.next().unwrap_or(0).to_le_bytes(), text]);
            text.clear();
        });
        at_once(printer.all(self.root(), &mut Work::unlimited(Pace::endless())));
    }

    fn digest_structure(&self, _: &mut dyn FnMut(&[&[u8]])) {}

    fn allocations(&self) -> usize {
        self.0.size().blocks
    }

    fn free_step(&mut self, mut budget: usize) -> bool {
        self.0.free(&mut budget)
    }

    fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        let mut window = Window {
            skip: from,
            seen: 0,
            left: 16,
        };
        self.0.defrag(&mut window, mover);
        (window.left == 0).then_some(window.seen)
    }

    fn save(self: Rc<Self>, _: &[u8], _: Purpose) -> Box<dyn Saver> {
        snapshot::saver(self)
    }

    /// The beginning of its text, as its only element.
    fn preview(&self, most: usize, show: &mut ShowElement<'_>) {
        const UNITS: usize = 256;
        let mut start = Vec::new();
        let mut printer =
            Printer::new(Style::default(), 0, |text: &mut Vec<u8>| start.append(text));
        step(pin!(
            printer.all(self.root(), &mut Work::unlimited(Pace::new(UNITS)))
        ));
        if most > 0 {
            show(&start, None);
        }
    }

    fn prefetch(&self) {
        /// The processor follows a longer scan by itself.
        const BYTES: usize = 384;
        if let Node::Packed(bytes) = &self.0 {
            prefetch_lines(bytes.as_ptr(), bytes.len().min(BYTES));
        }
    }

    fn flat_form(&self) -> Option<&'static FlatForm> {
        Some(&FLAT_FORM)
    }

    fn invariants(&self) {
        self.0.invariants();
    }
}
