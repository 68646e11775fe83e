//! The fields of one path.
//!
//! A few are packed, in the order in which they came. More are in a tree, in the order of their hashes. That hash has no
//! secret, since a tree does not suffer from collisions. So it is a cursor for PHSCAN on every server that has the value.

use alloc::boxed::Box;
use alloc::rc::Rc;

use reprise_base::data_type::Mover;
use reprise_value::hash::{Hash, Limits};
use reprise_value::listpack::Text as Stored;
use reprise_value::ordered_map::OrderedMap;
use reprise_value::siphash::siphash;
use reprise_value::size_class::size_class;

/// The most fields, and the most bytes, that are packed.
const PACKED_FIELDS_MAX: usize = 128;
const PACKED_BYTES_MAX: usize = 16 << 10;

const ALWAYS_PACKED: Limits = Limits {
    max_entries: usize::MAX,
    max_value: usize::MAX,
    hash_key: (0, 0),
};

/// A path, a field or a value.
pub(crate) type Text = Rc<[u8]>;

/// A field's name after its [`rank`].
pub(crate) type RankedName = (u64, Text);

/// A field's name and value.
pub(crate) type Pair<'a> = (Stored<'a>, Stored<'a>);

#[derive(Clone, Debug)]
pub(crate) enum Fields {
    Packed(Hash),
    Tree {
        values: OrderedMap<RankedName, Text>,
        /// The memory of the names and values.
        text_bytes: usize,
    },
}

/// The memory of a [`Text`], with its reference counts.
pub(crate) fn text_memory(text: &[u8]) -> usize {
    size_class(16 + text.len())
}

/// A field's position in a scan. It fits a signed integer.
pub(crate) fn rank(name: &[u8]) -> u64 {
    siphash((0, 0), name) >> 1
}

fn ranked(name: &[u8]) -> RankedName {
    (rank(name), name.into())
}

impl Default for Fields {
    fn default() -> Fields {
        Fields::Packed(Hash::new())
    }
}

impl Fields {
    pub(crate) fn len(&self) -> usize {
        match self {
            Fields::Packed(hash) => hash.len(),
            Fields::Tree { values, .. } => values.len(),
        }
    }

    pub(crate) fn is_packed(&self) -> bool {
        matches!(self, Fields::Packed(_))
    }

    pub(crate) fn memory(&self) -> usize {
        match self {
            Fields::Packed(hash) => hash.memory_bytes(),
            Fields::Tree { values, text_bytes } => values.memory_bytes() + text_bytes,
        }
    }

    pub(crate) fn allocations(&self) -> usize {
        if self.is_packed() { 1 } else { 2 * self.len() }
    }

    pub(crate) fn get(&self, name: &[u8]) -> Option<Stored<'_>> {
        match self {
            Fields::Packed(hash) => Some(hash.get(name)?.text()),
            Fields::Tree { values, .. } => Some(Stored::Str(values.get(&ranked(name))?)),
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Pair<'_>> {
        self.iter_from(0)
    }

    /// The fields from a [`rank`] on; all of them if they are packed.
    pub(crate) fn iter_from(&self, rank: u64) -> Box<dyn Iterator<Item = Pair<'_>> + '_> {
        match self {
            Fields::Packed(hash) => {
                Box::new(hash.iter().map(|(name, value)| (name.text(), value.text())))
            }
            Fields::Tree { values, .. } => {
                let entries = values.iter_from(&(rank, Text::default()));
                Box::new(entries.map(|((_, name), value)| (Stored::Str(name), Stored::Str(value))))
            }
        }
    }

    /// Returns whether the field is new.
    pub(crate) fn set(&mut self, name: &[u8], value: &[u8]) -> bool {
        match self {
            Fields::Packed(_) if name.len() + value.len() > PACKED_BYTES_MAX => {
                self.unpack();
                self.set(name, value)
            }
            Fields::Packed(hash) => {
                let is_new = hash.set(name, value, &ALWAYS_PACKED);
                if hash.len() > PACKED_FIELDS_MAX || hash.memory_bytes() > PACKED_BYTES_MAX {
                    self.unpack();
                }
                is_new
            }
            Fields::Tree { values, text_bytes } => {
                let old = values.insert(ranked(name), value.into());
                *text_bytes += text_memory(name) + text_memory(value);
                *text_bytes -= (old.as_ref()).map_or(0, |old| text_memory(name) + text_memory(old));
                old.is_none()
            }
        }
    }

    /// Returns whether the field existed.
    pub(crate) fn remove(&mut self, name: &[u8]) -> bool {
        match self {
            Fields::Packed(hash) => hash.remove(name),
            Fields::Tree { values, text_bytes } => {
                let old = values.remove(&ranked(name));
                *text_bytes -= (old.as_ref()).map_or(0, |old| text_memory(name) + text_memory(old));
                old.is_some()
            }
        }
    }

    #[cold]
    fn unpack(&mut self) {
        let mut tree = Fields::Tree {
            values: OrderedMap::default(),
            text_bytes: 0,
        };
        for (name, value) in self.iter() {
            tree.set(&name, &value);
        }
        *self = tree;
    }

    /// Frees one node of a tree. When none is left, the fields are packed and empty.
    pub(crate) fn free_node(&mut self) {
        if let Fields::Tree { values, .. } = self
            && values.free_step(1)
        {
            *self = Fields::default();
        }
    }

    /// Moves the blocks of one field from `from` on, or all if they are packed; returns the next field.
    pub(crate) fn defrag(
        &mut self,
        from: &RankedName,
        mover: &mut Mover<'_>,
    ) -> Option<RankedName> {
        let values = match self {
            Fields::Packed(hash) => {
                hash.defrag(0, mover);
                return None;
            }
            Fields::Tree { values, .. } => values,
        };
        // A copy, since what is shared does not move.
        let copy = |((rank, name), _): (&RankedName, _)| (*rank, Text::from(&**name));
        let field = values.iter_from(from).next().map(copy)?;
        if let Some(value) = values.defrag(&field, mover, &mut |(_, name), mover| {
            mover.move_slice(name)
        }) {
            mover.move_slice(value);
        }
        let next = values.iter_after(&field).next();
        next.map(|((rank, name), _)| (*rank, Text::from(&**name)))
    }

    pub(crate) fn invariants(&self) {
        assert!(self.len() > 0);
        match self {
            Fields::Packed(hash) => {
                hash.invariants();
                assert!(hash.len() <= PACKED_FIELDS_MAX && hash.as_pack().is_some());
            }
            Fields::Tree { values, text_bytes } => {
                values.invariants();
                assert!(values.iter().all(|((at, name), _)| *at == rank(name)));
                let bytes =
                    (self.iter()).map(|(name, value)| text_memory(&name) + text_memory(&value));
                assert_eq!(bytes.sum::<usize>(), *text_bytes);
            }
        }
    }
}
