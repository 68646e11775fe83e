//! The little of DER that certificates and keys need: taking elements apart, and putting them together.

use der::asn1::AnyRef;
use der::{Decode, Encode, Length, Reader, SliceReader};

pub const BOOLEAN: u8 = 0x01;
pub const BIT_STRING: u8 = 0x03;
pub const OCTET_STRING: u8 = 0x04;
pub const OID: u8 = 0x06;
pub const SEQUENCE: u8 = 0x30;

/// The tag `[number]` around other elements.
pub const fn explicit(number: u8) -> u8 {
    0xA0 | number
}

/// A tag, a length and a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Element<'a> {
    pub whole: &'a [u8],
    pub value: &'a [u8],
}

impl<'a> Element<'a> {
    /// The element that these bytes are.
    pub fn read(whole: &'a [u8]) -> Option<Element<'a>> {
        let value = AnyRef::from_der(whole).ok()?.value();
        Some(Element { whole, value })
    }

    pub fn tag(&self) -> u8 {
        self.whole[0]
    }

    /// The elements in its value.
    pub fn inside(&self) -> Option<Vec<Element<'a>>> {
        elements(self.value)
    }

    /// The content of a bit string of whole bytes.
    pub fn bits(&self) -> Option<&'a [u8]> {
        (self.value.strip_prefix(&[0])).filter(|_| self.tag() == BIT_STRING)
    }

    /// The value of an integer that is not negative.
    pub fn number(&self) -> Option<u32> {
        u32::from_der(self.whole).ok()
    }
}

/// All elements in these bytes.
pub fn elements(bytes: &[u8]) -> Option<Vec<Element<'_>>> {
    let mut reader = SliceReader::new(bytes).ok()?;
    let mut found = Vec::new();
    while !reader.is_finished() {
        found.push(Element::read(reader.tlv_bytes().ok()?)?);
    }
    Some(found)
}

/// The elements in the one element that these bytes are.
pub fn fields(bytes: &[u8]) -> Option<Vec<Element<'_>>> {
    Element::read(bytes)?.inside()
}

/// An element whose value is these parts. They come from files and handshakes, which are far below DER's limit of 256 MiB.
pub fn wrap(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let value = parts.concat();
    let length = Length::try_from(value.len()).and_then(|length| length.to_der());
    [&[tag], &length.expect("a length of DER")[..], &value].concat()
}
