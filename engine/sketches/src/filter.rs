//! What the commands of Bloom and cuckoo filters have in common.

use alloc::format;
use alloc::vec::Vec;
use core::ops::Range;

use reprise_base::resp::Output;
use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::collection::{edit, edit_and_reply, find, put, read};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long;
use reprise_keyspace::data::pace::BYTES_PER_UNIT;
use reprise_keyspace::store::{Key, Place, RegisteredCollection};

use crate::sub_filters::SubFilters;

pub(crate) const NOT_FOUND: CommandError = CommandError::fixed("ERR not found");
pub(crate) const EXISTS: CommandError = CommandError::fixed("ERR item exists");
pub(crate) const TOO_LARGE: CommandError =
    CommandError::fixed("ERR Insufficient memory to create filter");

/// The largest capacity and expansion that a command can ask for.
pub(crate) const CAPACITY_MAX: u64 = 1 << 30;
pub(crate) const EXPANSION_MAX: u64 = 1 << 15;

pub(crate) trait Filter: RegisteredCollection {
    /// What a sub-filter has besides its bytes.
    type Shape;

    const LOADCHUNK: &'static [u8];

    /// The first chunk of SCANDUMP: all but the bytes of the sub-filters.
    fn header(&self) -> Vec<u8>;

    /// Panics if the header does not describe its sub-filters.
    fn check_header(&self);

    fn sub_filters(&self) -> &SubFilters<Self::Shape>;

    fn sub_filters_mut(&mut self) -> &mut SubFilters<Self::Shape>;

    fn contains(&self, item: &[u8]) -> bool;
}

/// Makes a [`Filter`] a type of values. It has the fields `items` and `filters`, and the method `figures`; its module has
/// `codec`. (A foreign trait cannot be implemented for all types with a trait of ours.)
macro_rules! data_type {
    ($filter:ty) => {
        const _: () = {
            use alloc::{boxed::Box, rc::Rc};
            use reprise_base::data_type::{DataType, Mover, Purpose, Saver, ShowElement, TypeInfo};

            impl reprise_keyspace::store::RegisteredCollection for $filter {}

            impl DataType for $filter {
                fn info(&self) -> &'static TypeInfo {
                    &codec::TYPE
                }

                /// A header can claim any number of items, and lengths are added and multiplied.
                fn len(&self) -> usize {
                    self.items.min(1 << 40) as usize
                }

                fn is_empty(&self) -> bool {
                    false
                }

                fn memory(&self) -> usize {
                    self.filters.memory()
                }

                fn prefetch(&self) {
                    self.filters.prefetch();
                }

                fn copy(&self) -> Box<dyn DataType> {
                    Box::new(self.clone())
                }

                fn digest(&self, add: &mut dyn FnMut(&[&[u8]])) {
                    add(&[&self.header()]);
                    self.filters.digest(add);
                }

                fn digest_structure(&self, _: &mut dyn FnMut(&[&[u8]])) {}

                fn allocations(&self) -> usize {
                    self.filters.allocations()
                }

                fn free_step(&mut self, budget: usize) -> bool {
                    self.filters.free_step(budget)
                }

                fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
                    self.filters.defrag(from, mover)
                }

                fn save(self: Rc<Self>, _: &[u8], _: Purpose) -> Box<dyn Saver> {
                    codec::saver(self)
                }

                fn preview(&self, most: usize, show: &mut ShowElement<'_>) {
                    crate::command::show_figures(&self.figures(), most, show);
                }

                fn invariants(&self) {
                    self.filters.invariants();
                    self.check_header();
                }
            }
        };
    };
}
pub(crate) use data_type;

/// Stores an empty filter at a key that does not exist.
///
/// No command that creates a filter says all about it in Redis: some directive always has a part. So its header is
/// journalled, which gives the same filter on any server.
pub(crate) fn create<F: Filter>(d: &mut Data<'_>, key: Key<'_>, filter: F) -> Place {
    if d.keyspace.effects.are_read() {
        let words = [F::LOADCHUNK, key.bytes, b"1", &filter.header()];
        d.keyspace.effects.also(d.db, &words);
    }
    put(d, key, filter);
    (d.keyspace.store.find(d.db, key)).expect("it has just been stored")
}

/// The filter that `make` makes within the command's allowance. If it exceeds that, this is the error.
pub(crate) fn make<F>(
    d: &Data<'_>,
    make: impl FnOnce(&mut Allowance) -> Result<F, CommandError>,
) -> Result<F, CommandError> {
    let mut allowance = d.allowance_to_store();
    let made = make(&mut allowance);
    match allowance.is_exceeded() {
        true => Err(allowance.refusal()),
        false => made,
    }
}

/// Ends `BF.RESERVE` and `CF.RESERVE`.
pub(crate) fn reserve<F: Filter>(
    d: &mut Data<'_>,
    key: &[u8],
    make: impl FnOnce(&mut Allowance) -> Result<F, CommandError>,
) -> Outcome {
    let key = d.first_key(key);
    if find::<F>(d, key)?.is_some() {
        return Err(EXISTS);
    }
    let filter = self::make(d, make)?;
    create(d, key, filter);
    d.keyspace.effects.nothing();
    d.out.ok();
    Ok(())
}

/// Has `change` edit a filter and reply. It returns whether it has changed anything: otherwise the command is not
/// journalled, and no client hears of it. If that is for lack of memory, the command fails as a whole.
#[inline]
pub(crate) fn update<F: Filter>(
    d: &mut Data<'_>,
    (key, place): (Key<'_>, Place),
    change: impl FnOnce(&mut F, &mut Output, &mut Allowance) -> bool,
) -> Result<bool, CommandError> {
    let mut allowance = d.allowance_to_store();
    let changed = d.counted(|d| {
        let changed = edit_and_reply(d, key, place, |it, out, _| change(it, out, &mut allowance));
        (changed, usize::from(changed))
    });
    match !changed && allowance.is_exceeded() {
        true => Err(allowance.refusal()),
        false => Ok(changed),
    }
}

/// Has `reply` answer from the filter at a key. As in Redis, a key of another type counts as absent.
#[inline]
pub(crate) fn query<F: Filter>(
    d: &mut Data<'_>,
    key: &[u8],
    reply: impl FnOnce(Option<&F>, &mut Output),
) -> Outcome {
    match read::<F>(d, key) {
        Ok(reading) => reply(reading.value, reading.out),
        Err(_) => reply(None, d.out),
    }
    Ok(())
}

/// `BF.EXISTS key item`, and `CF.EXISTS`. <https://redis.io/commands/bf.exists/>
pub(crate) fn exists<F: Filter>(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    query(d, args[1], |filter: Option<&F>, out| {
        out.boolean(filter.is_some_and(|filter| filter.contains(args[2])));
    })
}

/// `BF.MEXISTS key item [item …]`, and `CF.MEXISTS`. <https://redis.io/commands/bf.mexists/>
pub(crate) fn mexists<F: Filter>(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    query(d, args[1], |filter: Option<&F>, out| {
        out.array(args.len() - 2);
        for item in &args[2..] {
            out.boolean(filter.is_some_and(|filter| filter.contains(item)));
        }
    })
}

/// The reply of SCANDUMP: the next iterator, and a chunk if there is one.
pub(crate) fn reply_chunk(out: &mut Output, next: i64, chunk: Option<&[u8]>) {
    out.array(2);
    out.int(next);
    match chunk {
        Some(chunk) => out.bulk(chunk),
        None => out.null(),
    }
}

/// The reply of SCANDUMP for a range of a sub-filter, which begins at `iterator`; in steps if it is long.
pub(crate) fn reply_range<F: Filter>(
    d: &mut Data<'_>,
    key: &[u8],
    iterator: i64,
    (index, range): (usize, Range<usize>),
) -> Outcome {
    long::reply_from(d, key, async move |filter: &F, out, pace| {
        pace.announce(range.len() / BYTES_PER_UNIT).await;
        out.array(2);
        out.int(iterator + range.len() as i64);
        out.raw(format!("${}\r\n", range.len()).as_bytes());
        for piece in filter.sub_filters()[index].bytes.pieces(range) {
            out.raw(piece);
            pace.spend_on(1, piece).await;
        }
        out.raw(b"\r\n");
    })
}

/// Ends a LOADCHUNK whose chunk fits into the sub-filter with this index, from this offset on.
pub(crate) fn load_chunk<F: Filter>(
    d: &mut Data<'_>,
    (key, place): (Key<'_>, Place),
    (index, offset): (usize, usize),
    chunk: &[u8],
) -> Outcome {
    edit(d, key, Some(place), |filter: &mut F| {
        filter.sub_filters_mut()[index].bytes.write(offset, chunk);
    });
    d.out.ok();
    Ok(())
}

/// Takes the next field off a header.
pub(crate) fn field<const N: usize>(header: &mut &[u8]) -> Option<[u8; N]> {
    let (field, rest) = header.split_first_chunk()?;
    *header = rest;
    Some(*field)
}
