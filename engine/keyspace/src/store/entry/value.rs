//! A value as it is given to an entry, borrowed from one, or owned apart from one.
#![deny(unsafe_code)]

use alloc::vec::Vec;

use super::Object;

/// A borrowed value.
#[derive(Clone, Copy, Debug)]
pub enum ValueRef<'a> {
    /// A short string.
    Inline(&'a [u8]),
    /// A string in the canonical form of a 64-bit integer.
    Int(i64),
    /// Any other value.
    Object(&'a Object),
}

/// A value to be stored in an entry.
#[derive(Clone, Debug)]
pub enum Value<'a> {
    /// String bytes; their length decides whether they are stored inline.
    Bytes(&'a [u8]),
    /// A string in the canonical form of an integer.
    Int(i64),
    /// Any other value.
    Object(Object),
}

/// A value that is not part of an entry.
#[derive(Clone, Debug)]
pub enum OwnedValue {
    /// String bytes.
    Bytes(Vec<u8>),
    /// A string in the canonical form of an integer.
    Int(i64),
    /// Any other value.
    Object(Object),
}

impl From<Object> for OwnedValue {
    fn from(object: Object) -> OwnedValue {
        OwnedValue::Object(object)
    }
}

impl OwnedValue {
    /// Borrows the value. Long bytes are shown as inline, although an entry would store them as an object.
    pub fn view(&self) -> ValueRef<'_> {
        match self {
            OwnedValue::Bytes(b) => ValueRef::Inline(b),
            OwnedValue::Int(n) => ValueRef::Int(*n),
            OwnedValue::Object(o) => ValueRef::Object(o),
        }
    }

    /// The value in the form for storing it in an entry.
    pub fn as_value(&self) -> Value<'_> {
        match self {
            OwnedValue::Bytes(b) => Value::Bytes(b),
            OwnedValue::Int(n) => Value::Int(*n),
            OwnedValue::Object(o) => Value::Object(o.clone()),
        }
    }
}

impl ValueRef<'_> {
    /// The type's name in replies of TYPE.
    pub fn type_name(self) -> &'static str {
        match self {
            ValueRef::Inline(_) | ValueRef::Int(_) | ValueRef::Object(Object::Str(_)) => "string",
            ValueRef::Object(Object::Hash(_)) => "hash",
            ValueRef::Object(Object::Set(_)) => "set",
            ValueRef::Object(Object::Stream(_)) => "stream",
            ValueRef::Object(Object::ZSet(_)) => "zset",
            ValueRef::Object(Object::List(_)) => "list",
            ValueRef::Object(Object::Module(value)) => value.info().name,
        }
    }

    /// The earliest expiry of a field or member, in Unix milliseconds.
    #[inline]
    pub fn next_time(self) -> Option<u64> {
        match self {
            ValueRef::Object(Object::Hash(hash)) => hash.next_time(),
            ValueRef::Object(Object::Set(set)) => set.next_time(),
            ValueRef::Inline(_) | ValueRef::Int(_) | ValueRef::Object(_) => None,
        }
    }

    /// An independent copy; objects are shared.
    pub fn to_owned(self) -> OwnedValue {
        match self {
            ValueRef::Inline(b) => OwnedValue::Bytes(b.to_vec()),
            ValueRef::Int(n) => OwnedValue::Int(n),
            ValueRef::Object(o) => OwnedValue::Object(o.clone()),
        }
    }
}
