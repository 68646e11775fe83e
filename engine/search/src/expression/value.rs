//! The values of expressions and of the rows of an aggregation.

use alloc::borrow::Cow;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::slice;

use reprise_value::number::{parse_f64, write_f64, write_i64, write_significant};
use smallvec::SmallVec;

/// What an allocation with a reference count takes besides its content.
const ALLOCATION_BYTES: usize = 24;

/// A value. Clones are cheap. In their order numbers come first, then texts, lists, and null, to which a missing one is equal.
#[derive(Clone, Debug, Default)]
pub(crate) enum Value {
    Number(f64),
    Text(Rc<[u8]>),
    List(Rc<List>),
    Null,
    /// A field that a document lacks, or the result of an operation on one.
    #[default]
    Missing,
}

/// Several values.
#[derive(Debug)]
pub(crate) struct List {
    pub items: Vec<Value>,
    /// Names and values alternate.
    pub is_map: bool,
    /// See [`Value::memory`].
    memory: usize,
}

impl Value {
    pub(crate) fn text(text: &[u8]) -> Value {
        Value::Text(text.into())
    }

    pub(crate) fn list(items: Vec<Value>) -> Value {
        Value::several(items, false)
    }

    /// `items` are names and values in turn.
    pub(crate) fn map(items: Vec<Value>) -> Value {
        Value::several(items, true)
    }

    fn several(items: Vec<Value>, is_map: bool) -> Value {
        let memory = (items.iter().map(Value::memory)).fold(0, usize::saturating_add);
        Value::List(Rc::new(List {
            items,
            is_map,
            memory,
        }))
    }

    /// Whether it is null or missing.
    pub(crate) fn is_null(&self) -> bool {
        matches!(self, Value::Null | Value::Missing)
    }

    pub(crate) fn is_missing(&self) -> bool {
        matches!(self, Value::Missing)
    }

    /// The value of something that a document may lack.
    pub(crate) fn or_missing(value: Option<impl Into<Value>>) -> Value {
        value.map_or(Value::Missing, Into::into)
    }

    /// The memory that it would take if it shared nothing. That also bounds its length in a reply.
    pub(crate) fn memory(&self) -> usize {
        let heap = match self {
            Value::Number(_) | Value::Null | Value::Missing => 0,
            Value::Text(text) => text.len() + ALLOCATION_BYTES,
            Value::List(list) => list.memory.saturating_add(3 * ALLOCATION_BYTES),
        };
        heap.saturating_add(size_of::<Value>())
    }

    /// The items of a list; any other value is its own only item.
    pub(crate) fn items(&self) -> &[Value] {
        match self {
            Value::List(list) if !list.is_map => &list.items,
            _ => slice::from_ref(self),
        }
    }

    /// The items of a list or a map. They are copied only if it is shared.
    pub(crate) fn into_items(self) -> Option<Vec<Value>> {
        let Value::List(list) = self else {
            return None;
        };
        Some(Rc::try_unwrap(list).map_or_else(|shared| shared.items.clone(), |own| own.items))
    }

    /// A number, or a text that is one.
    pub(crate) fn to_number(&self) -> Option<f64> {
        /// No longer text is taken for a number, so that this takes constant time.
        const LONGEST: usize = 512;
        match self {
            Value::Number(number) => Some(*number),
            Value::Text(text) if text.len() <= LONGEST => parse_f64(text),
            _ => None,
        }
    }

    /// A text, or the digits of a number.
    pub(crate) fn to_text(&self) -> Option<Cow<'_, [u8]>> {
        match self {
            Value::Number(number) => Some(number_text(*number).into()),
            Value::Text(text) => Some(Cow::Borrowed(text)),
            Value::List(_) | Value::Null | Value::Missing => None,
        }
    }

    /// The value's truth as a condition; a missing one has none.
    pub(crate) fn truth(&self) -> Option<bool> {
        match self {
            Value::Number(number) => Some(*number != 0.0),
            Value::Text(text) => Some(!text.is_empty()),
            Value::List(list) => Some(!list.items.is_empty()),
            Value::Null => Some(false),
            Value::Missing => None,
        }
    }

    /// This value and all that are in it, each list before its items.
    pub(crate) fn walk(&self) -> impl Iterator<Item = &Value> {
        let mut open: SmallVec<_, 4> = SmallVec::from_iter([slice::from_ref(self).iter()]);
        core::iter::from_fn(move || {
            loop {
                let Some(value) = open.last_mut()?.next() else {
                    open.pop();
                    continue;
                };
                if let Value::List(list) = value {
                    open.push(list.items.iter());
                }
                return Some(value);
            }
        })
    }

    fn rank(&self) -> u8 {
        match self {
            Value::Number(_) => 0,
            Value::Text(_) => 1,
            Value::List(list) => 2 + u8::from(list.is_map),
            Value::Null | Value::Missing => 4,
        }
    }
}

impl From<f64> for Value {
    fn from(number: f64) -> Value {
        Value::Number(number)
    }
}

impl From<Vec<u8>> for Value {
    fn from(text: Vec<u8>) -> Value {
        Value::text(&text)
    }
}

impl From<bool> for Value {
    fn from(truth: bool) -> Value {
        Value::Number(f64::from(u8::from(truth)))
    }
}

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Value {
        value.map_or(Value::Null, T::into)
    }
}

impl Ord for Value {
    fn cmp(&self, other: &Value) -> Ordering {
        match (self, other) {
            // The sign of NaN depends on the CPU, so it must not count.
            (Value::Number(a), Value::Number(b)) => {
                (a.partial_cmp(b)).unwrap_or_else(|| a.is_nan().cmp(&b.is_nan()))
            }
            (Value::Text(a), Value::Text(b)) => a.cmp(b),
            (Value::List(a), Value::List(b)) if a.is_map == b.is_map => a.items.cmp(&b.items),
            _ => self.rank().cmp(&other.rank()),
        }
    }
}

impl PartialOrd for Value {
    fn partial_cmp(&self, other: &Value) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Value {
    fn eq(&self, other: &Value) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Value {}

/// A number as Redis shows it in aggregations: an integer with all its digits, any other as C's `%.12g`.
pub(crate) fn number_text(number: f64) -> Vec<u8> {
    let mut text = Vec::new();
    match number.abs() < i64::MAX as f64 && number as i64 as f64 == number {
        true => write_i64(&mut text, number as i64),
        // The sign of NaN depends on the CPU.
        false if number.is_nan() => text.extend(b"nan"),
        false => write_significant(&mut text, number, 12),
    }
    text
}

/// Like [`number_text`], with more digits where those would make it another number.
pub(crate) fn exact_number_text(number: f64) -> Vec<u8> {
    let mut text = number_text(number);
    if !number.is_nan() && parse_f64(&text) != Some(number) {
        text.clear();
        write_f64(&mut text, number);
    }
    text
}
