//! Remembers how recent requests began, so that the next one of their kind needs only its arguments decoded.
//!
//! The *head* of a request is its number of words and its command's name: `*2\r\n$3\r\nGET\r\n`. Clients use few
//! different ones, and all that follows from a head is worked out once.

use alloc::boxed::Box;

use super::{Precision, repeats};
use crate::exec::request::Request;
use crate::exec::table::{Command, Handler, Index, flag};
use crate::resp::Arg;

/// The longest head that is remembered, in words of eight bytes. A shorter request is recognised only if more follows.
const WORDS: usize = 3;

/// How many heads are remembered. A new one replaces the one in its place.
const PLACES: usize = 64;

/// What follows from a command's name and its number of words.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Shape {
    /// The command, if the name is known, and its number.
    pub command: Option<&'static Command>,
    pub number: u16,
    /// The index of the first key among the words, and that of the element which is looked up in it; 0 if there is none.
    pub key: u8,
    pub element: u8,
    /// It is a command on data under its own name, without subcommands, and the number of words is right.
    pub is_plain: bool,
    /// Its time hardly depends on the data.
    pub is_quick: bool,
}

impl Shape {
    /// The shape of a request of so many words, whose `name` the index has `found`.
    pub fn new(
        index: &Index,
        found: Option<(usize, &'static Command)>,
        name: &[u8],
        words: usize,
    ) -> Shape {
        let Some((number, command)) = found else {
            return Shape::default();
        };
        let among_words = |at: Option<usize>| at.filter(|at| *at < words).unwrap_or(0) as u8;
        Shape {
            command: Some(command),
            number: number as u16,
            key: among_words(command.first_key()),
            element: among_words(command.element().map(|(_, element)| element)),
            is_plain: matches!(command.handler, Handler::Data(_))
                && command.subcommands.is_empty()
                && command.arity_ok(words)
                && !index.is_renamed(command, name),
            is_quick: command.flags & flag::FAST != 0 || command.name == "set",
        }
    }

    /// How exact the time between a request of this shape and the next has to be.
    #[inline(always)]
    pub fn precision_before(&self, next: &Shape) -> Precision {
        match self.is_quick && next.number == self.number {
            true => Precision::Rough,
            false => Precision::Exact,
        }
    }

    /// A request of this shape; `hash` is that of its first key, if it has one.
    #[inline(always)]
    pub fn request<'a>(
        self,
        args: &'a [&'a [u8]],
        raw: Option<&'a [u8]>,
        hash: u64,
    ) -> Request<'a> {
        Request {
            args,
            raw,
            command: self
                .command
                .map(|command| (usize::from(self.number), command)),
            first_hash: (self.key != 0).then_some(hash),
        }
    }
}

/// See the module's documentation.
#[derive(Clone, Copy, Debug)]
pub(super) struct Head {
    /// Its bytes, and which bits of them belong to it.
    text: [u64; WORDS],
    mask: [u64; WORDS],
    pub name: Arg,
    /// The request's number of words.
    pub words: usize,
    pub shape: Shape,
    /// Requests with this head can be [`repeats`].
    pub may_repeat: bool,
}

impl Head {
    /// Whether these bytes are known to begin with it.
    #[inline(always)]
    pub fn begins(&self, bytes: &[u8]) -> bool {
        bytes.first_chunk().map(words_of).is_some_and(|text| {
            let differs = |at: usize| (text[at] ^ self.text[at]) & self.mask[at];
            differs(0) == 0 && differs(1) | differs(2) == 0
        })
    }
}

/// The heads of recent requests.
#[derive(Debug, Default)]
pub(super) struct Heads(Option<Box<[Option<Head>; PLACES]>>);

impl Heads {
    /// The head with which these bytes begin, if it is remembered.
    #[inline(always)]
    pub fn find(&self, bytes: &[u8]) -> Option<&Head> {
        let text = words_of(bytes.first_chunk()?);
        let head = self.0.as_ref()?[place_of(text)].as_ref()?;
        head.begins(bytes).then_some(head)
    }

    /// Remembers the head of the request with which these bytes begin. It must be canonical RESP.
    pub fn remember(&mut self, bytes: &[u8], args: &[Arg], shape: Shape) {
        let (name, mut mask) = (args[0], [0; 8 * WORDS]);
        let Some((text, own)) = bytes
            .first_chunk()
            .zip(mask.get_mut(..name.end as usize + 2))
        else {
            return;
        };
        own.fill(u8::MAX);
        let text = words_of(text);
        self.0.get_or_insert_with(|| Box::new([None; PLACES]))[place_of(text)] = Some(Head {
            text,
            mask: words_of(&mask),
            name,
            words: args.len(),
            shape,
            may_repeat: shape.is_plain && args.len() <= repeats::MOST_WORDS,
        });
    }
}

#[inline(always)]
fn words_of(bytes: &[u8; 8 * WORDS]) -> [u64; WORDS] {
    core::array::from_fn(|at| u64::from_le_bytes(bytes.as_chunks().0[at]))
}

/// Depends on the first 13 bytes only: the head of a name with three letters has no more.
#[inline(always)]
fn place_of(text: [u64; WORDS]) -> usize {
    let mixed = (text[0] ^ (text[1] << 24 >> 8)).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    (mixed >> (64 - PLACES.ilog2())) as usize
}
