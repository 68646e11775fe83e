//! Documents in snapshots and DUMP payloads: values of the module type `ReJSON-RL`.
//!
//! | encoding | fields | written by |
//! |---|---|---|
//! | 0 | [some for each value](super::nodes) | RedisJSON 1 |
//! | 2 | the text; a number; unless that is 0, two strings about an index | previews of RedisJSON 2 |
//! | 3 | the text | Reprise, Valkey, and Redis before 8.8 |
//! | 4 | a string of [CBOR](super::cbor) | Redis 8.8 |
//!
//! All of those servers read encoding 3, but RedisJSON 1.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::RefCell;
use core::mem;
use core::pin::Pin;

use reprise_base::data_type::{
    DataType, FieldReader, FieldWriter, Format, Loader, LongString, ReadResult, Saver, TypeInfo,
};
use reprise_keyspace::data::pace::{Pace, at_once, step};

use super::Pending;
use super::cbor::Decoder;
use super::nodes::NodeLoader;
use super::parse::{Parser, Rounding};
use super::print::{Printer, Style};
use crate::Document;
use crate::value::{DEPTH_LIMIT, Node};
use crate::work::Work;

pub(crate) const JSON: TypeInfo = TypeInfo {
    name: "ReJSON-RL",
    encoding: "raw",
    format: Format::Module { version: 3 },
    load: loader,
    expected: "the rest of a JSON document",
    damaged: "A JSON document is damaged.",
};

/// A document with no more memory is written at once, and may be compressed.
const AT_ONCE_BYTES: usize = 8 << 10;

/// The work between two looks at the writer: some 2 KB of text.
const PART_UNITS: usize = 256;

pub(crate) fn saver(document: Rc<Document>) -> Box<dyn Saver> {
    if document.memory() <= AT_ONCE_BYTES {
        return Box::new(SmallSaver(document));
    }
    let text = Rc::default();
    Box::new(LargeSaver {
        printing: printing(Rc::clone(&document), Rc::clone(&text)),
        document,
        text,
        measured: Some(0),
    })
}

struct SmallSaver(Rc<Document>);

impl Saver for SmallSaver {
    fn step(&mut self, out: &mut FieldWriter<'_>) -> bool {
        let mut printer = Printer::new(Style::SAVED, usize::MAX, |text| out.string(text));
        at_once(printer.all(self.0.root(), &mut Work::unlimited(Pace::endless())));
        true
    }
}

/// Prints a document twice, since the length comes before the text, and the whole text would double the memory.
struct LargeSaver {
    document: Rc<Document>,
    printing: Pin<Box<dyn Future<Output = ()>>>,
    /// What has been printed since it was last taken.
    text: Rc<RefCell<Vec<u8>>>,
    /// During the first time, the length so far.
    measured: Option<usize>,
}

fn printing(document: Rc<Document>, to: Rc<RefCell<Vec<u8>>>) -> Pin<Box<dyn Future<Output = ()>>> {
    Box::pin(async move {
        let mut printer = Printer::new(Style::SAVED, 512, |text| to.borrow_mut().append(text));
        let work = &mut Work::unlimited(Pace::new(PART_UNITS));
        printer.all(document.root(), work).await;
    })
}

impl Saver for LargeSaver {
    fn step(&mut self, out: &mut FieldWriter<'_>) -> bool {
        loop {
            let has_ended = step(self.printing.as_mut()).is_some();
            let mut text = self.text.borrow_mut();
            let Some(len) = &mut self.measured else {
                out.raw(&text);
                text.clear();
                if has_ended || out.is_full() {
                    return has_ended;
                }
                continue;
            };
            *len += text.len();
            text.clear();
            if has_ended {
                out.begin_string(*len);
                self.measured = None;
                self.printing = printing(Rc::clone(&self.document), Rc::clone(&self.text));
            }
            return false;
        }
    }
}

fn loader(version: u16) -> Option<Box<dyn Loader>> {
    let decoding = match version {
        0 => return Some(Box::new(NodeLoader::new())),
        2 | 3 => Decoding::Text(Parser::new(DEPTH_LIMIT, Rounding::Marked, 512)),
        4 => Decoding::Cbor(Decoder::new()),
        _ => return None,
    };
    Some(Box::new(StringLoader {
        decoding,
        string: LongString::default(),
        pending: Pending::default(),
        has_index: version == 2,
    }))
}

/// For the encodings that have the document in one string.
struct StringLoader {
    decoding: Decoding,
    string: LongString,
    pending: Pending,
    /// Whether the fields about an index follow.
    has_index: bool,
}

enum Decoding {
    Text(Parser),
    Cbor(Decoder),
    Done(Node),
}

impl Decoding {
    fn feed(&mut self, piece: &[u8]) -> Result<usize, ()> {
        match self {
            Decoding::Text(parser) => parser.feed(piece).map_err(drop),
            Decoding::Cbor(decoder) => decoder.feed(piece).map_err(drop),
            Decoding::Done(_) => Err(()),
        }
    }

    fn finish(self, rest: &[u8]) -> Option<Node> {
        match self {
            Decoding::Text(parser) => Some(parser.finish(rest).ok()?.node),
            Decoding::Cbor(decoder) => Some(decoder.finish(rest).ok()?.node),
            Decoding::Done(node) => Some(node),
        }
    }
}

impl Loader for StringLoader {
    fn step(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<bool> {
        if let Decoding::Done(_) = self.decoding {
            if input.unsigned()? > 0 {
                input.string()?;
                input.string()?;
            }
            return Ok(true);
        }
        let mut fed = Ok(());
        let has_ended = input.long_string(&mut self.string, |piece| {
            fed = self.pending.feed(piece, |bytes| self.decoding.feed(bytes));
        })?;
        fed.or(Err(input.damaged()))?;
        if has_ended {
            let decoding = mem::replace(&mut self.decoding, Decoding::Done(Node::default()));
            let node = decoding.finish(self.pending.bytes());
            self.decoding = Decoding::Done(node.ok_or(input.damaged())?);
        }
        Ok(has_ended && !self.has_index)
    }

    fn finish(self: Box<Self>) -> Box<dyn DataType> {
        let node = self.decoding.finish(&[]);
        Box::new(Document(node.expect("the last step has checked it")))
    }
}
