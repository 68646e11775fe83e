//! The contract for a data type beyond the six core ones: what the store, snapshots and DEBUG ask of its values.
//!
//! Only optional jobs have a default, so a type cannot forget one. `docs/internals/adding-a-type.md` has the whole way.

mod any_value;
mod fields;

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::any::Any;
use core::fmt::Debug;

pub use crate::rdb::reader::{ReadError, ReadResult};
pub use crate::value::mover::Mover;
pub use any_value::AnyValue;
pub(crate) use fields::Loading;
pub use fields::{FieldReader, FieldWriter, LongString, Saving};

/// A value of a registered type.
///
/// Snapshots, COPY and long commands share a value, and a write to a shared one clones it first. So a large value is
/// made of reference-counted pieces, and a write copies only the piece that it changes.
pub trait DataType: Any + Debug {
    /// The description of the value's type.
    fn info(&self) -> &'static TypeInfo;

    /// The number of elements, in constant time.
    fn len(&self) -> usize;

    /// Whether the key must be deleted. Always false for a type whose keys can exist without elements.
    fn is_empty(&self) -> bool;

    /// The value's heap memory, in constant time. Eviction depends on it, so it must follow from the commands alone.
    fn memory(&self) -> usize;

    /// The bytes that count for `maxmemory`: the value, its heap memory, and a fixed overhead for reference counts and the
    /// allocator. Recordings of inputs evict the same keys only while this figure stays the same.
    #[inline]
    fn accounted_bytes(&self) -> usize {
        self.memory() + size_of_val(self) + 48
    }

    /// An independent copy, which shares the pieces.
    fn copy(&self) -> Box<dyn DataType>;

    /// Gives its content to DEBUG DIGEST, as a module of Redis does: the order within a call of `add` matters, that of
    /// the calls does not.
    fn digest(&self, add: &mut dyn FnMut(&[&[u8]]));

    /// Digests the state that [`DataType::digest`] leaves out, but that must be equal on replicas and after a restart.
    fn digest_structure(&self, add: &mut dyn FnMut(&[&[u8]]));

    /// About how many allocations it has, in constant time.
    fn allocations(&self) -> usize;

    /// Frees about `budget` allocations of a deleted value; returns whether the rest can be dropped at once.
    fn free_step(&mut self, budget: usize) -> bool;

    /// Moves the blocks of the part that begins at `from`, 0 at first; returns where the next part begins. The value
    /// may change between the calls.
    fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize>;

    /// Begins to write the value of `key` to a snapshot or a payload.
    fn save(self: Rc<Self>, key: &[u8], purpose: Purpose) -> Box<dyn Saver>;

    /// Shows up to `most` of its first elements to people, each with its value if it has one.
    fn preview(&self, most: usize, show: &mut ShowElement<'_>);

    /// Prefetches what most commands on it read first. It is a hint: a batch of requests then waits for memory together.
    fn prefetch(&self) {}

    /// How the value becomes bytes for `value-compression`; `None` if its type is never compressed.
    fn flat_form(&self) -> Option<&'static FlatForm> {
        None
    }

    /// Panics if it is inconsistent. May take time in proportion to its size.
    fn invariants(&self);
}

/// How the values of a type become bytes and values again. The bytes never leave the process, so they need no version and
/// no checks.
#[derive(Debug)]
pub struct FlatForm {
    /// The type.
    pub info: &'static TypeInfo,
    /// Appends the bytes of a value of this type, which are about as many as it has memory.
    pub write: fn(&AnyValue, &mut Vec<u8>),
    /// A value that no command can tell from the one that was written.
    pub read: fn(&[u8]) -> AnyValue,
}

/// Takes an element of a preview, and its value.
pub type ShowElement<'a> = dyn FnMut(&[u8], Option<&[u8]>) + 'a;

/// The types that a decoder knows. A value of any other is [`Unsupported`](crate::rdb::RdbErrorKind::Unsupported).
pub type Types = &'static [&'static TypeInfo];

/// The description of a type: its names, and its form in snapshots.
#[derive(Debug)]
pub struct TypeInfo {
    /// The reply of TYPE. A module's type has this name in snapshots, too, and so it has nine characters.
    pub name: &'static str,
    /// The reply of OBJECT ENCODING.
    pub encoding: &'static str,
    /// How snapshots mark its values.
    pub format: Format,
    /// Begins to read a value with this version of a module's encoding (0 if it is no module's); `None` if the version
    /// is unknown.
    pub load: fn(version: u16) -> Option<Box<dyn Loader>>,
    /// What a truncated file lacks: "expected …".
    pub expected: &'static str,
    /// The error for a value that is damaged.
    pub damaged: &'static str,
}

/// How snapshots and DUMP payloads mark the values of a type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// As the value of a Redis module: its id, tagged fields, and an end mark.
    Module {
        /// The version of the encoding that is written, below 1024.
        version: u16,
    },
    /// With an RDB type of its own, and fields without tags.
    Native {
        /// The type byte.
        rdb_type: u8,
        /// The first version of the format that has it, from 80 on Valkey's. Snapshots and DUMP payloads claim that one.
        rdb_version: u32,
    },
}

/// Why a value is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// The key lives on: in a file, on a replica or on another node.
    Keep,
    /// For DUMP. It may be restored under any name, so Redis leaves out what ties it to other keys.
    Dump,
}

/// A value that is being written.
pub trait Saver {
    /// Writes fields until `out` [is full](FieldWriter::is_full); returns whether the last one is written.
    fn step(&mut self, out: &mut FieldWriter<'_>) -> bool;
}

/// A value that is being read. Any client can send one, so nothing in it is trusted.
pub trait Loader {
    /// Reads a few fields; returns whether they were the last.
    ///
    /// # Errors
    /// Those of `input`, and [`FieldReader::damaged`]. If bytes are missing, the step is repeated from its first
    /// field: it must change nothing before its last read.
    fn step(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<bool>;

    /// The value, after the last step.
    fn finish(self: Box<Self>) -> Box<dyn DataType>;
}
