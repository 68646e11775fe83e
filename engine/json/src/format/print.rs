//! Writes JSON text, in steps.

use alloc::vec::Vec;

use reprise_keyspace::data::pace::Pace;
use reprise_value::number::ItoaBuffer;

use crate::value::{Event, Item, Kind, Number, Precision, Scratch, Text, Value, View, Walk};
use crate::work::{LimitError, Work};

/// A longer string is written in pieces of this size.
const STRING_PIECE: usize = 2048;

/// The white space after the `[` of an array with a precision, in snapshots. To other readers it means nothing.
const MARKS: [(Precision, u8); 3] = [
    (Precision::Single, b'\n'),
    (Precision::Half, b'\t'),
    (Precision::Brain, b'\r'),
];

pub(super) fn precision_marked(mark: u8) -> Option<Precision> {
    MARKS.iter().find(|it| it.1 == mark).map(|it| it.0)
}

/// What is written besides the values.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Style<'a> {
    /// For each level, before an item and before an end.
    pub indent: &'a [u8],
    /// Before those.
    pub newline: &'a [u8],
    /// After a colon.
    pub space: &'a [u8],
    /// Whether an array with a precision gets its mark and all digits, so that it is read back as it is.
    pub is_exact: bool,
}

impl Style<'_> {
    pub(crate) const SAVED: Style<'static> = Style {
        indent: &[],
        newline: &[],
        space: &[],
        is_exact: true,
    };
}

/// Where text goes.
pub(crate) trait Sink {
    fn put(&mut self, bytes: &[u8]);
}

impl Sink for Vec<u8> {
    #[inline]
    fn put(&mut self, bytes: &[u8]) {
        self.extend_from_slice(bytes);
    }
}

/// A text on the stack: a scalar that [fits](ShortText::fits), and a pair of brackets.
pub(crate) struct ShortText([u8; 256], usize);

impl ShortText {
    #[inline]
    pub(crate) fn new() -> ShortText {
        ShortText([0; 256], 0)
    }

    /// An escape has six bytes at most, and a string in radix 40 has none.
    #[inline]
    pub(crate) fn fits(value: Value<'_>) -> bool {
        match value.kind() {
            Kind::Array | Kind::Object => false,
            Kind::String => (value.text().and_then(Text::plain)).is_none_or(|plain| {
                plain.len() <= 42 || plain.len() <= 252 && unescaped_len(plain) == plain.len()
            }),
            _ => true,
        }
    }

    #[inline]
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.0[..self.1]
    }
}

impl Sink for ShortText {
    #[inline]
    fn put(&mut self, bytes: &[u8]) {
        self.0[self.1..][..bytes.len()].copy_from_slice(bytes);
        self.1 += bytes.len();
    }
}

/// Writes a value that is no array or object.
#[inline]
pub(crate) fn scalar(out: &mut impl Sink, value: View<'_>) {
    match value {
        View::Null => out.put(b"null"),
        View::Bool(true) => out.put(b"true"),
        View::Bool(false) => out.put(b"false"),
        View::Number(Number::Int(n)) => out.put(&ItoaBuffer::new(n)),
        View::Number(Number::Big(n)) => {
            out.put(&ItoaBuffer::new((n / 10) as i64));
            out.put(&[b'0' + (n % 10) as u8]);
        }
        View::Number(Number::Float(x)) => out.put(ryu::Buffer::new().format_finite(x).as_bytes()),
        View::String(text) => {
            out.put(b"\"");
            match text.plain() {
                Some(plain) => escaped(out, plain),
                None => out.put(text.bytes(&mut Scratch::new())),
            }
            out.put(b"\"");
        }
        View::Array | View::Object => unreachable!("it is no scalar"),
    }
}

/// How many bytes a text begins with that are the same in a JSON string.
#[inline]
pub(super) fn unescaped_len(text: &[u8]) -> usize {
    let is_special = |byte: &u8| *byte < b' ' || *byte == b'"' || *byte == b'\\';
    // Without a branch for each byte, the compiler looks at a block at once.
    let is_plain = |block: &&[u8; 16]| !block.iter().fold(false, |any, it| any | is_special(it));
    let start = 16 * text.as_chunks().0.iter().take_while(is_plain).count();
    start
        + text[start..]
            .iter()
            .take_while(|it| !is_special(it))
            .count()
}

fn escaped(out: &mut impl Sink, mut text: &[u8]) {
    loop {
        let (plain, rest) = text.split_at(unescaped_len(text));
        out.put(plain);
        let Some((&special, rest)) = rest.split_first() else {
            return;
        };
        let hex = |digit: u8| b"0123456789abcdef"[usize::from(digit)];
        match special {
            b'"' | b'\\' => out.put(&[b'\\', special]),
            b'\x08' => out.put(b"\\b"),
            b'\x0c' => out.put(b"\\f"),
            b'\n' => out.put(b"\\n"),
            b'\r' => out.put(b"\\r"),
            b'\t' => out.put(b"\\t"),
            _ => out.put(&[
                b'\\',
                b'u',
                b'0',
                b'0',
                hex(special >> 4),
                hex(special & 15),
            ]),
        }
        text = rest;
    }
}

impl Value<'_> {
    /// The value's JSON text, without white space.
    pub async fn to_text(self, pace: &mut Pace) -> Vec<u8> {
        let mut work = Work::unlimited(core::mem::replace(pace, Pace::endless()));
        let mut printer = Printer::new(Style::default(), usize::MAX, |_: &mut Vec<u8>| {});
        printer.all(self, &mut work).await;
        *pace = work.pace;
        printer.into_rest()
    }

    /// The value's JSON text, made in one step.
    pub fn json(self) -> Vec<u8> {
        reprise_keyspace::data::pace::at_once(self.to_text(&mut Pace::endless()))
    }
}

/// Writes values, and arrays and objects around them.
pub(crate) struct Printer<'s, D> {
    style: Style<'s>,
    text: Vec<u8>,
    /// When the text has this many bytes, `drain` takes them out.
    piece_bytes: usize,
    drain: D,
    /// The length of the text when work was last counted.
    counted: usize,
    depth: usize,
    /// Whether the innermost array or object has no item yet.
    is_first: bool,
}

impl<'s, D: FnMut(&mut Vec<u8>)> Printer<'s, D> {
    pub(crate) fn new(style: Style<'s>, piece_bytes: usize, drain: D) -> Printer<'s, D> {
        Printer {
            style,
            text: Vec::with_capacity(1024),
            piece_bytes,
            drain,
            counted: 0,
            depth: 0,
            is_first: true,
        }
    }

    /// Writes one value, and drains all of it. `work` has no limits.
    pub(crate) async fn all(&mut self, value: Value<'_>, work: &mut Work) {
        self.value(value, work).await.expect("there is no limit");
        (self.drain)(&mut self.text);
    }

    /// The text that has not been drained.
    pub(crate) fn into_rest(self) -> Vec<u8> {
        self.text
    }

    /// Begins an array or an object.
    pub(crate) fn begin(&mut self, kind: Kind) {
        self.text
            .push(if kind == Kind::Array { b'[' } else { b'{' });
        (self.depth, self.is_first) = (self.depth + 1, true);
    }

    pub(crate) fn end(&mut self, kind: Kind) {
        self.depth -= 1;
        if !core::mem::replace(&mut self.is_first, false) {
            self.new_line();
        }
        self.text
            .push(if kind == Kind::Array { b']' } else { b'}' });
    }

    /// Begins an element, whose value follows.
    #[inline]
    pub(crate) fn element(&mut self) {
        if !core::mem::replace(&mut self.is_first, false) {
            self.text.push(b',');
        }
        self.new_line();
    }

    /// Begins a member with this name in UTF-8, whose value follows.
    pub(crate) async fn member(&mut self, name: &[u8], work: &mut Work) -> Result<(), LimitError> {
        self.element();
        self.long_string(name, work).await?;
        self.colon();
        Ok(())
    }

    pub(crate) async fn value(
        &mut self,
        value: Value<'_>,
        work: &mut Work,
    ) -> Result<(), LimitError> {
        let (outer_depth, mut precision) = (self.depth, Precision::Double);
        let long = |text: Text<'_>| text.size() > STRING_PIECE;
        for event in Walk::new(value) {
            let Item { name, value } = match event {
                Event::Item(item) => item,
                Event::End(kind) => {
                    self.end(kind);
                    precision = Precision::Double;
                    self.count(work).await?;
                    continue;
                }
            };
            match name {
                Some(name) if long(name) => {
                    self.member(name.plain().unwrap_or_default(), work).await?
                }
                Some(name) => {
                    self.element();
                    scalar(&mut self.text, View::String(name));
                    self.colon();
                }
                None if self.depth > outer_depth => self.element(),
                None => {}
            }
            match value.view() {
                View::Array => precision = self.begin_array(value.precision()),
                View::Object => self.begin(Kind::Object),
                View::String(text) if long(text) => {
                    self.long_string(text.plain().unwrap_or_default(), work)
                        .await?;
                }
                View::Number(Number::Float(x)) if precision != Precision::Double => {
                    self.short_float(x, precision);
                }
                view => scalar(&mut self.text, view),
            }
            self.count(work).await?;
        }
        Ok(())
    }

    /// Returns the precision with which its elements are written.
    fn begin_array(&mut self, precision: Precision) -> Precision {
        self.begin(Kind::Array);
        if !self.style.is_exact {
            return precision;
        }
        (self.text).extend(MARKS.iter().find(|it| it.0 == precision).map(|it| it.1));
        Precision::Double
    }

    fn short_float(&mut self, x: f64, precision: Precision) {
        let mut digits = ryu::Buffer::new();
        let digits = match precision {
            Precision::Single => digits.format_finite(x as f32),
            _ => digits.format_finite(precision.shortest(x)),
        };
        self.text.put(digits.as_bytes());
    }

    async fn long_string(&mut self, plain: &[u8], work: &mut Work) -> Result<(), LimitError> {
        self.text.push(b'"');
        for piece in plain.chunks(STRING_PIECE) {
            escaped(&mut self.text, piece);
            self.count(work).await?;
        }
        self.text.push(b'"');
        Ok(())
    }

    #[inline]
    fn colon(&mut self) {
        self.text.push(b':');
        if !self.style.space.is_empty() {
            self.text.put(self.style.space);
        }
    }

    #[inline]
    fn new_line(&mut self) {
        if !self.style.newline.is_empty() || !self.style.indent.is_empty() {
            self.text.put(self.style.newline);
            (0..self.depth).for_each(|_| self.text.put(self.style.indent));
        }
    }

    /// Counts what has been written since the last call.
    #[inline]
    async fn count(&mut self, work: &mut Work) -> Result<(), LimitError> {
        let bytes = self.text.len() - self.counted;
        if self.text.len() >= self.piece_bytes {
            (self.drain)(&mut self.text);
        }
        self.counted = self.text.len();
        work.write(2, bytes).await
    }
}
