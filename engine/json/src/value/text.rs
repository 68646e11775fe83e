//! Strings and member names as they are stored: in UTF-8, or in radix 40 if that is shorter.
//!
//! Radix 40 puts three symbols into two bytes. Lower-case letters, digits, `_`, `-` and the space are one symbol; capitals
//! and some punctuation are two, of which the first is a shift. A last symbol on its own takes one byte, and a last pair
//! is filled up with a shift. Names, dates, addresses and ids become a fifth to a third shorter, in any language.
//!
//! A text has only one stored form, so texts are equal if their forms are.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::string::String;
use core::cmp::Ordering;

/// The most bytes of a text in radix 40.
pub(super) const DENSE_MAX: usize = 63;

const RADIX: usize = 40;
const SHIFT: u8 = 39;
const UNSHIFTED: &[u8; 39] = b"abcdefghijklmnopqrstuvwxyz0123456789_- ";
const SHIFTED: &[u8; 39] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ.@:/,+()'!#&=";

/// For each byte its symbol; plus [`RADIX`] if it needs a shift; [`NO_SYMBOL`] if it has none.
const SYMBOLS: [u8; 256] = {
    let (mut symbols, mut symbol) = ([NO_SYMBOL; 256], 0);
    while symbol < UNSHIFTED.len() {
        symbols[UNSHIFTED[symbol] as usize] = symbol as u8;
        symbols[SHIFTED[symbol] as usize] = (symbol + RADIX) as u8;
        symbol += 1;
    }
    symbols
};
const NO_SYMBOL: u8 = u8::MAX;

/// A string or a member name of a document.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Text<'a> {
    pub(super) stored: &'a [u8],
    pub(super) is_dense: bool,
}

/// Room for a text that is brought into or out of radix 40.
pub(crate) struct Scratch([u8; 96]);

impl Scratch {
    #[inline]
    pub(crate) fn new() -> Scratch {
        Scratch([0; 96])
    }
}

impl<'a> Text<'a> {
    /// The text as a string.
    pub fn to_str(self) -> Cow<'a, str> {
        match self.plain() {
            Some(plain) => String::from_utf8_lossy(plain),
            None => Cow::Owned(String::from_utf8_lossy(self.bytes(&mut Scratch::new())).into()),
        }
    }

    /// The stored form of UTF-8 bytes.
    #[inline]
    pub(crate) fn of(plain: &'a [u8], scratch: &'a mut Scratch) -> Text<'a> {
        let dense = encode(plain, scratch);
        Text {
            stored: dense.unwrap_or(plain),
            is_dense: dense.is_some(),
        }
    }

    /// The text's UTF-8 bytes.
    #[inline]
    pub(crate) fn bytes<'s>(self, scratch: &'s mut Scratch) -> &'s [u8]
    where
        'a: 's,
    {
        match self.plain() {
            Some(plain) => plain,
            None => decode(self.stored, scratch),
        }
    }

    /// The text's UTF-8 bytes, if it is stored as such. If not, it is short, and JSON escapes none of its characters.
    #[inline]
    pub(crate) fn plain(self) -> Option<&'a [u8]> {
        (!self.is_dense).then_some(self.stored)
    }

    /// The number of its UTF-8 bytes.
    pub(crate) fn len(self) -> usize {
        self.bytes(&mut Scratch::new()).len()
    }

    /// The size of its stored form.
    pub(crate) fn size(self) -> usize {
        self.stored.len()
    }

    /// The order of code points.
    pub(crate) fn compare(self, other: Text<'_>) -> Ordering {
        (self.bytes(&mut Scratch::new())).cmp(other.bytes(&mut Scratch::new()))
    }
}

/// A [`Text`] that owns its bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TextBuf {
    stored: Box<[u8]>,
    is_dense: bool,
}

impl TextBuf {
    pub(crate) fn of(plain: &[u8]) -> TextBuf {
        Text::of(plain, &mut Scratch::new()).into()
    }

    pub(crate) fn text(&self) -> Text<'_> {
        Text {
            stored: &self.stored,
            is_dense: self.is_dense,
        }
    }
}

impl From<Text<'_>> for TextBuf {
    fn from(text: Text<'_>) -> TextBuf {
        TextBuf {
            stored: text.stored.into(),
            is_dense: text.is_dense,
        }
    }
}

/// `None` unless radix 40 is shorter, and within [`DENSE_MAX`].
#[inline]
fn encode<'s>(plain: &[u8], Scratch(out): &'s mut Scratch) -> Option<&'s [u8]> {
    let most = DENSE_MAX.min(plain.len().checked_sub(1)?);
    let (mut len, mut group, mut symbols) = (0, 0u16, 0);
    for &byte in plain {
        let mut push = |symbol: u8| {
            (group, symbols) = (group * RADIX as u16 + u16::from(symbol), symbols + 1);
            if symbols == 3 {
                out[len..len + 2].copy_from_slice(&group.to_le_bytes());
                (len, group, symbols) = (len + 2, 0, 0);
            }
        };
        match SYMBOLS[usize::from(byte)] {
            symbol @ ..SHIFT => push(symbol),
            NO_SYMBOL => return None,
            shifted => [SHIFT, shifted - RADIX as u8].into_iter().for_each(push),
        }
        if len > most {
            return None;
        }
    }
    if symbols == 2 {
        group = group * RADIX as u16 + u16::from(SHIFT);
    }
    out[len..len + 2].copy_from_slice(&group.to_le_bytes());
    len += symbols;
    (len <= most).then_some(&out[..len])
}

fn decode<'s>(dense: &[u8], Scratch(out): &'s mut Scratch) -> &'s [u8] {
    let (mut len, mut alphabet) = (0, UNSHIFTED);
    let mut push = |symbol: usize| match alphabet.get(symbol) {
        Some(&byte) => {
            out[len] = byte;
            (len, alphabet) = (len + 1, UNSHIFTED);
        }
        None => alphabet = SHIFTED,
    };
    let (groups, last) = dense.as_chunks();
    for &group in groups {
        let group = usize::from(u16::from_le_bytes(group));
        push(group / (RADIX * RADIX));
        push(group / RADIX % RADIX);
        push(group % RADIX);
    }
    if let [symbol] = *last {
        push(symbol.into());
    }
    &out[..len]
}
