//! Collections that snapshots store element by element: the elements decoded so far.

use super::event::{TimedMember, TimedPair, Value};
use super::list::{self, ListPart};
use super::reader::{ReadResult, Reader, corrupt};
use super::{Origin, kind, legacy};
use crate::value::times::MAX_TIME_MS;
use alloc::vec::Vec;
use core::mem::take;

/// How many elements one [`Event::Part`](super::Event::Part) contains.
pub(super) const PART_ELEMENTS: usize = 256;
/// How many nodes of a list one part contains. They have some kilobytes each.
const PART_NODES: usize = 16;

/// The elements of a collection decoded so far.
pub(super) enum PartialCollection {
    /// A hash.
    Pairs(legacy::Pairs),
    /// A hash with expiring fields.
    TimedPairs { pairs: Vec<TimedPair>, times: Times },
    /// A list.
    Parts {
        /// The collection's RDB type.
        kind: u8,
        parts: Vec<ListPart>,
        /// Some were returned already, so it is not empty even if all further nodes are.
        is_begun: bool,
    },
    /// A set.
    Elements(Vec<Vec<u8>>),
    /// A set with expiring members, the first at `first`.
    TimedElements {
        members: Vec<TimedMember>,
        first: u64,
    },
    /// A sorted set.
    Members {
        members: legacy::Members,
        /// Whether scores are binary rather than text.
        binary: bool,
    },
}

/// How the file stores the expiry of a field.
#[derive(Clone, Copy)]
pub(super) enum Times {
    /// Before field and value: 0 for none, else one more than the milliseconds since this time.
    Since(u64),
    /// After field and value: Unix milliseconds, or -1 for none.
    Absolute,
}

impl PartialCollection {
    /// Starts a collection of RDB type `kind` and reads what precedes its number of elements. `None` if files of type
    /// `origin` do not have this type.
    pub(super) fn begin(
        kind: u8,
        origin: Origin,
        reader: &mut Reader<'_>,
    ) -> ReadResult<Option<PartialCollection>> {
        let timed = |times| PartialCollection::TimedPairs {
            pairs: Vec::new(),
            times,
        };
        Ok(Some(match kind {
            kind::HASH => PartialCollection::Pairs(Vec::new()),
            kind::HASH_TIMED_VALKEY if origin == Origin::Valkey => timed(Times::Absolute),
            kind::HASH_TIMED_PRE_GA => timed(Times::Since(1)),
            kind::HASH_TIMED => timed(Times::Since(first_time(reader)?)),
            kind::SET_TIMED => PartialCollection::TimedElements {
                members: Vec::new(),
                first: first_time(reader)?,
            },
            kind if list::in_parts(kind) => PartialCollection::Parts {
                kind,
                parts: Vec::new(),
                is_begun: false,
            },
            kind::SET => PartialCollection::Elements(Vec::new()),
            kind::ZSET | kind::ZSET_2 => PartialCollection::Members {
                members: Vec::new(),
                binary: kind == kind::ZSET_2,
            },
            _ => return Ok(None),
        }))
    }

    /// Decodes one more element.
    pub(super) fn push_element(&mut self, reader: &mut Reader<'_>) -> ReadResult<()> {
        match self {
            PartialCollection::Pairs(pairs) => pairs.push((reader.string()?, reader.string()?)),
            PartialCollection::TimedPairs { pairs, times } => {
                pairs.push(timed_pair(reader, *times)?)
            }
            PartialCollection::Parts { kind, parts, .. } => parts.extend(part(reader, *kind)?),
            PartialCollection::Elements(elements) => elements.push(reader.string()?),
            PartialCollection::TimedElements { members, first } => {
                let time = time_since(reader, *first)?;
                members.push((reader.string()?, time));
            }
            PartialCollection::Members { members, binary } => {
                members.push((reader.string()?, score(reader, *binary)?))
            }
        }
        Ok(())
    }

    /// Whether there are enough elements for an [`Event::Part`](super::Event::Part).
    pub(super) fn is_part(&self) -> bool {
        match self {
            PartialCollection::Pairs(pairs) => pairs.len() >= PART_ELEMENTS,
            PartialCollection::TimedPairs { pairs, .. } => pairs.len() >= PART_ELEMENTS,
            PartialCollection::Parts { parts, .. } => parts.len() >= PART_NODES,
            PartialCollection::Elements(elements) => elements.len() >= PART_ELEMENTS,
            PartialCollection::TimedElements { members, .. } => members.len() >= PART_ELEMENTS,
            PartialCollection::Members { members, .. } => members.len() >= PART_ELEMENTS,
        }
    }

    /// The RDB type, if it has no elements now and the next may come as a [`Batch`](super::Batch).
    pub(super) fn kind_if_empty(&self) -> Option<u8> {
        match self {
            PartialCollection::Pairs(pairs) => pairs.is_empty().then_some(kind::HASH),
            PartialCollection::Elements(elements) => elements.is_empty().then_some(kind::SET),
            PartialCollection::Members { members, binary } => {
                (*binary && members.is_empty()).then_some(kind::ZSET_2)
            }
            PartialCollection::TimedPairs { .. }
            | PartialCollection::TimedElements { .. }
            | PartialCollection::Parts { .. } => None,
        }
    }

    /// Returns the elements so far, which must not be empty; more will follow.
    pub(super) fn take_part(&mut self) -> Value {
        match self {
            PartialCollection::Pairs(pairs) => Value::Hash(take(pairs)),
            PartialCollection::TimedPairs { pairs, .. } => Value::HashTimed(take(pairs)),
            PartialCollection::Parts {
                parts, is_begun, ..
            } => {
                *is_begun = true;
                Value::List(take(parts))
            }
            PartialCollection::Elements(elements) => Value::Set(take(elements)),
            PartialCollection::TimedElements { members, .. } => Value::SetTimed(take(members)),
            PartialCollection::Members { members, .. } => Value::ZSet(take(members)),
        }
    }

    /// Returns the complete value; `None` if it is empty.
    pub(super) fn value(self) -> Option<Value> {
        let (empty, value) = match self {
            PartialCollection::Pairs(pairs) => (pairs.is_empty(), Value::Hash(pairs)),
            PartialCollection::TimedPairs { pairs, .. } => {
                (pairs.is_empty(), Value::HashTimed(pairs))
            }
            PartialCollection::Parts {
                parts, is_begun, ..
            } => (parts.is_empty() && !is_begun, Value::List(parts)),
            PartialCollection::Elements(elements) => (elements.is_empty(), Value::Set(elements)),
            PartialCollection::TimedElements { members, .. } => {
                (members.is_empty(), Value::SetTimed(members))
            }
            PartialCollection::Members { members, .. } => {
                (members.is_empty(), Value::ZSet(members))
            }
        };
        (!empty).then_some(value)
    }

    /// What is missing, for the error about a truncated file.
    pub(super) fn expected(&self) -> &'static str {
        match self {
            PartialCollection::Pairs(_) | PartialCollection::TimedPairs { .. } => {
                "the fields of a hash"
            }
            PartialCollection::Parts { .. } => "the nodes of a list",
            PartialCollection::Elements(_) | PartialCollection::TimedElements { .. } => {
                "the elements of a collection"
            }
            PartialCollection::Members { .. } => "the members of a sorted set",
        }
    }
}

fn first_time(reader: &mut Reader<'_>) -> ReadResult<u64> {
    let first = Some(u64::from_le_bytes(reader.array()?)).filter(|first| *first <= MAX_TIME_MS);
    first.ok_or_else(|| corrupt("Hash or set read invalid minExpire value"))
}

/// See [`Times::Since`].
fn time_since(reader: &mut Reader<'_>, first: u64) -> ReadResult<Option<u64>> {
    match (reader.length()?.checked_sub(1)).map(|after| after.saturating_add(first)) {
        Some(time) if time > MAX_TIME_MS => Err(corrupt("invalid expireAt time")),
        time => Ok(time),
    }
}

fn timed_pair(reader: &mut Reader<'_>, times: Times) -> ReadResult<TimedPair> {
    let (field, value, time);
    match times {
        Times::Since(first) => {
            time = time_since(reader, first)?;
            (field, value) = (reader.string()?, reader.string()?);
        }
        Times::Absolute => {
            (field, value) = (reader.string()?, reader.string()?);
            time = match i64::from_le_bytes(reader.array()?) {
                -1 => None,
                ..0 => return Err(corrupt("invalid expireAt time")),
                // Valkey accepts times beyond the year 10,000.
                time => Some((time as u64).min(MAX_TIME_MS)),
            };
        }
    }
    Ok((field, value, time))
}

/// Decodes one node of a list; `None` if it is empty.
fn part(reader: &mut Reader<'_>, kind: u8) -> ReadResult<Option<ListPart>> {
    let mut container = 0;
    if kind == kind::LIST_QUICKLIST_2 {
        container = reader.length()?;
        if !list::is_container(container) {
            return Err(corrupt(list::BAD_CONTAINER));
        }
    }
    list::part(kind, container, reader.string()?).map_err(corrupt)
}

#[inline]
pub(super) fn score(reader: &mut Reader<'_>, binary: bool) -> ReadResult<f64> {
    let score = if binary {
        f64::from_le_bytes(reader.array()?)
    } else {
        match reader.byte()? {
            253 => f64::NAN,
            254 => f64::INFINITY,
            255 => f64::NEG_INFINITY,
            length => legacy::score(reader.take(u64::from(length))?)
                .ok_or_else(|| corrupt("Invalid score"))?,
        }
    };
    if score.is_nan() {
        return Err(corrupt("Zset with NAN score detected"));
    }
    Ok(score)
}
