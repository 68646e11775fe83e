//! Values in replies: as JSON text, or as the types of RESP.

use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;
use reprise_base::resp::Output;
use reprise_keyspace::data::error::{CommandError, Outcome};

use super::call::Call;
use super::errors::REPLY_FORMAT;
use super::targets::Answers;
use crate::format::print::{Printer, Style};
use crate::path::is_legacy;
use crate::value::{Event, Kind, Number, Scratch, Text, Value, View, Walk};
use crate::work::{LimitError, Work};

/// A long string of a reply is made of pieces of this size, so that it never grows by a copy.
const PIECE_BYTES: usize = 60 << 10;

/// The option FORMAT.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// One text for all.
    String,
    /// A text for each value.
    Strings,
    /// The types of RESP3 for `null`, booleans and numbers, and a text for each other value.
    Expand1,
    /// The types of RESP3 throughout.
    Expand,
}

impl Format {
    pub(super) fn named(word: &[u8]) -> Result<Format, CommandError> {
        match word {
            b"STRING" => Ok(Format::String),
            b"STRINGS" => Ok(Format::Strings),
            b"EXPAND1" => Ok(Format::Expand1),
            b"EXPAND" => Ok(Format::Expand),
            _ => Err(REPLY_FORMAT),
        }
    }
}

/// What a text has for a path.
#[derive(Clone, Copy)]
pub(super) enum Shown<'a> {
    One(Value<'a>),
    List(&'a [Value<'a>]),
}

impl<'a> Shown<'a> {
    /// `None` if a legacy path has no match.
    pub(super) fn of(values: &'a [Value<'a>], is_legacy: bool) -> Option<Shown<'a>> {
        match is_legacy {
            true => values.first().copied().map(Shown::One),
            false => Some(Shown::List(values)),
        }
    }

    async fn print(
        self,
        printer: &mut Printer<'_, impl FnMut(&mut Vec<u8>)>,
        work: &mut Work,
    ) -> Result<(), LimitError> {
        let values = match self {
            Shown::One(value) => return printer.value(value, work).await,
            Shown::List(values) => values,
        };
        printer.begin(Kind::Array);
        for value in values {
            printer.element();
            printer.value(*value, work).await?;
        }
        printer.end(Kind::Array);
        Ok(())
    }
}

fn cut(pieces: &mut Vec<Bytes>) -> impl FnMut(&mut Vec<u8>) {
    |text| pieces.push(mem::replace(text, Vec::with_capacity(PIECE_BYTES + (4 << 10))).into())
}

fn bulk(out: &mut Output, mut pieces: Vec<Bytes>, rest: Vec<u8>) {
    if pieces.is_empty() {
        return out.bulk(&rest);
    }
    pieces.push(rest.into());
    out.bulk_pieces(pieces);
}

impl Call<'_> {
    /// Replies JSON text.
    pub(super) async fn reply_text(&mut self, shown: Shown<'_>, style: Style<'_>) -> Outcome {
        let mut pieces = Vec::new();
        let mut printer = Printer::new(style, PIECE_BYTES, cut(&mut pieces));
        shown.print(&mut printer, &mut self.work).await?;
        let rest = printer.into_rest();
        bulk(self.out, pieces, rest);
        Ok(())
    }

    /// Replies the text of an object with a member for each path.
    pub(super) async fn reply_by_path(
        &mut self,
        members: &[(&[u8], Shown<'_>)],
        style: Style<'_>,
    ) -> Outcome {
        let mut pieces = Vec::new();
        let mut printer = Printer::new(style, PIECE_BYTES, cut(&mut pieces));
        printer.begin(Kind::Object);
        for (path, shown) in members {
            printer.member(path, &mut self.work).await?;
            shown.print(&mut printer, &mut self.work).await?;
        }
        printer.end(Kind::Object);
        let rest = printer.into_rest();
        bulk(self.out, pieces, rest);
        Ok(())
    }

    /// Replies one value.
    pub(super) async fn reply_value(
        &mut self,
        value: Value<'_>,
        format: Format,
        style: Style<'_>,
    ) -> Outcome {
        match (format, value.kind()) {
            (Format::Expand, _) | (Format::Expand1, Kind::Null | Kind::Bool | Kind::Number) => {
                self.reply_nested(value, Nesting::Resp3).await
            }
            _ => self.reply_text(Shown::One(value), style).await,
        }
    }

    /// Replies a value without JSON text.
    pub(super) async fn reply_nested(&mut self, value: Value<'_>, nesting: Nesting) -> Outcome {
        for event in Walk::new(value) {
            let Event::Item(item) = event else { continue };
            if let Some(name) = item.name {
                self.reply_string(name).await?;
            }
            let (out, value) = (&mut *self.out, item.value);
            match (value.view(), nesting) {
                (View::Null, _) => out.null(),
                (View::Bool(value), Nesting::Resp3) => out.boolean(value),
                (View::Bool(value), Nesting::Marked) => {
                    out.simple(if value { "true" } else { "false" })
                }
                (View::Number(it), _) => number(out, it),
                (View::String(text), _) => self.reply_string(text).await?,
                (View::Array, Nesting::Resp3) => out.array(value.len()),
                (View::Object, Nesting::Resp3) => out.map(value.len()),
                (View::Array, Nesting::Marked) => {
                    out.array(1 + value.len());
                    out.simple("[");
                }
                (View::Object, Nesting::Marked) => {
                    out.array(1 + 2 * value.len());
                    out.simple("{");
                }
            }
            self.work.write(3, 4).await?;
        }
        Ok(())
    }

    pub(super) async fn reply_string(&mut self, text: Text<'_>) -> Outcome {
        let Some(long) = text.plain().filter(|plain| plain.len() > PIECE_BYTES) else {
            self.out.bulk(text.bytes(&mut Scratch::new()));
            return Ok(self.work.write(2, 6 + text.size()).await?);
        };
        let mut pieces = Vec::new();
        for piece in long.chunks(PIECE_BYTES) {
            pieces.push(Bytes::copy_from_slice(piece));
            self.work.write(0, piece.len()).await?;
        }
        self.out.bulk_pieces(pieces);
        Ok(())
    }

    /// Replies a list with what `write` makes of each answer; for a legacy path, the last one alone or an error.
    pub(super) async fn reply_answers<A>(
        &mut self,
        (path, none): (&[u8], CommandError),
        answers: &Answers<A>,
        write: impl Fn(&mut Output, &A),
    ) -> Outcome {
        if is_legacy(path) {
            write(self.out, answers.last().ok_or(none)?);
            return Ok(());
        }
        let write = |out: &mut Output, answer: &Option<A>| match answer {
            Some(answer) => write(out, answer),
            None => out.null(),
        };
        self.out.array(answers.all.len());
        (self.work.pace)
            .reply_each(self.out, answers.all.len(), answers.all.iter(), write)
            .await;
        Ok(())
    }
}

/// How a reply without JSON text tells values apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Nesting {
    /// By the types of RESP3.
    Resp3,
    /// By simple strings: `true`, `false`, and `[` or `{` as the first element of an array.
    Marked,
}

#[inline]
pub(super) fn number(out: &mut Output, number: Number) {
    match number {
        Number::Int(n) => out.int(n),
        other => out.double(other.to_f64()),
    }
}

pub(super) fn count(out: &mut Output, count: &usize) {
    out.int(*count as i64);
}
