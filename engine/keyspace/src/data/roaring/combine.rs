//! BITOP with a compressed result, from bitmaps and strings.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;

use roaring::RoaringBitmap;

use super::value::{Bitmap, CHUNK_BITS, CHUNK_BYTES, chunk_of};
use crate::config::NotifyEvents;
use crate::data::allowance::Allowance;
use crate::data::collection;
use crate::data::context::{Data, Overdue, Text};
use crate::data::error::{CommandError, Outcome};
use crate::data::long::{self, Views, Work};
use crate::data::pace::{BYTES_PER_UNIT, LOOKUP, Pace, at_once};
use crate::data_type::DataType;
use crate::store::{Collection, Object, ValueRef};
use crate::value::bitmap::Operation;

/// The work for a chunk of one source, at most.
const CHUNK_UNITS: usize = LOOKUP + CHUNK_BYTES / BYTES_PER_UNIT;

/// NOT fills at least this many chunks that its source lacks. A longer source cannot be made with the default configuration.
const FILLED_CHUNKS_MIN: u64 = 1 << 16;

/// The bits of a key, whatever its type.
#[derive(Clone, Copy)]
pub(super) enum Source<'a> {
    Compressed(&'a Bitmap),
    Plain(&'a [u8]),
}

impl<'a> Source<'a> {
    /// A clone of a string or a bitmap, which shares their memory.
    pub(super) fn hold(value: ValueRef<'_>) -> Result<Object, CommandError> {
        match (value, Text::of(value)) {
            (_, Some(Text::Long(text))) => Ok(Object::Str(text.clone())),
            (_, Some(short)) => Ok(Object::Str(short.to_vec().into())),
            (ValueRef::Object(object), _) if Bitmap::of(object).is_some() => Ok(object.clone()),
            _ => Err(CommandError::WRONG_TYPE),
        }
    }

    /// The bits of what [`Source::hold`] has returned. A missing key has none.
    pub(super) fn of(held: Option<&'a Object>) -> Source<'a> {
        match held {
            Some(Object::Str(text)) => Source::Plain(text),
            _ => held
                .and_then(Bitmap::of)
                .map_or(Source::Plain(&[]), Source::Compressed),
        }
    }

    pub(super) fn bytes(self) -> u64 {
        match self {
            Source::Compressed(bitmap) => bitmap.bytes(),
            Source::Plain(text) => text.len() as u64,
        }
    }

    /// The number of chunks that may have ones.
    fn chunks(self) -> u64 {
        match self {
            Source::Compressed(bitmap) => bitmap.chunks().len() as u64,
            Source::Plain(text) => text.len().div_ceil(CHUNK_BYTES) as u64,
        }
    }

    /// The first of them from this index on.
    fn next_index(self, from: u64) -> Option<u64> {
        match self {
            Source::Compressed(bitmap) => Some(*bitmap.chunks().iter_from(&from).next()?.0),
            Source::Plain(_) => (from < self.chunks()).then_some(from),
        }
    }

    fn chunk(self, index: u64) -> Cow<'a, RoaringBitmap> {
        let chunk = match self {
            Source::Compressed(bitmap) => {
                (bitmap.chunks().get(&index)).map(|chunk| Cow::Borrowed(&**chunk))
            }
            Source::Plain(text) => (text.chunks(CHUNK_BYTES).nth(index as usize))
                .map(|bytes| Cow::Owned(chunk_of(bytes))),
        };
        chunk.unwrap_or_default()
    }
}

/// Whether one of these keys has a bitmap.
pub(crate) fn is_for_bitmaps(d: &Data<'_>, keys: &[&[u8]]) -> bool {
    keys.iter().any(|key| {
        let found = d.keyspace.store.find_entry(d.db, d.key(key));
        let entry = found
            .map(|(_, entry)| entry)
            .filter(|entry| !d.is_due(entry.deadline()));
        entry.is_some_and(|entry| entry.resident_object().and_then(Bitmap::of).is_some())
    })
}

/// The rest of BITOP or BITROAROP, whose operation and number of keys are valid.
pub(crate) fn bitop(d: &mut Data<'_>, args: &[&[u8]], operation: Operation) -> Outcome {
    let (names, is_again) = (&args[3..], long::is_prepared(d));
    let mut held = Vec::with_capacity(names.len());
    for name in names {
        let key = d.key(name);
        let found = if is_again {
            d.lookup_no_stats(key)
        } else {
            d.lookup_read(key)
        };
        held.push(
            found
                .map(|place| Source::hold(d.value(place)))
                .transpose()?,
        );
    }
    let values: Vec<_> = held.iter().map(Option::as_ref).collect();
    let mut chunks: u64 = values.iter().map(|it| Source::of(*it).chunks()).sum();
    if operation == Operation::Not {
        chunks += filled_chunks(d, Source::of(values[0]))?;
    }
    let units = d.write_units();
    let result = if let Some((_, result)) =
        (d.keyspace.long.prepared).take_if(|(views, _)| views.show(&values))
    {
        result?.into_collection().expect("the task makes a bitmap")
    } else if !is_again && (chunks as usize).saturating_mul(CHUNK_UNITS) > units {
        let (views, allowance) = (Views::new(d.db, names, &values), d.allowance_to_store());
        let task = Box::pin(async move {
            let result =
                combine(operation, &held, allowance, &mut Pace::of_long_work(units)).await?;
            Ok(result.into_object().into())
        });
        d.keyspace.long.begun = Some(Work::Build(views, task));
        return Ok(());
    } else {
        at_once(combine(
            operation,
            &held,
            d.allowance_to_store(),
            &mut Pace::endless(),
        ))?
    };
    let (key, bytes) = (d.key(args[2]), result.bytes());
    if bytes > 0 {
        // Replicas must make the same type, whatever their configuration.
        let words = [&[&b"BITROAROP"[..]], &args[1..]].concat();
        collection::put(d, key, result);
        d.keyspace.effects.instead(d.db, &words);
        d.notify(NotifyEvents::BITMAP, "set", key.bytes);
    } else {
        d.clear_destination(key);
    }
    d.out.int(bytes as i64);
    Ok(())
}

/// The number of chunks that NOT makes out of nothing, unless they are too many: a short payload can have any length.
fn filled_chunks(d: &Data<'_>, source: Source<'_>) -> Result<u64, CommandError> {
    let filled = source.bytes().div_ceil(CHUNK_BYTES as u64) - source.chunks();
    let most = FILLED_CHUNKS_MIN.max(d.max_string_len().div_ceil(CHUNK_BYTES as u64));
    if filled > most && (d.overdue != Overdue::Keep || filled > u64::from(u32::MAX)) {
        return Err(CommandError::text(format!(
            "ERR BITOP NOT would materialize more than {most} missing Roaring chunks"
        )));
    }
    Ok(filled)
}

async fn combine(
    operation: Operation,
    held: &[Option<Object>],
    mut allowance: Allowance,
    pace: &mut Pace,
) -> Result<Bitmap, CommandError> {
    let sources: Vec<_> = held.iter().map(|it| Source::of(it.as_ref())).collect();
    let bytes = sources.iter().map(|it| it.bytes()).max().unwrap_or(0);
    let next_index = |from: u64| match operation {
        Operation::Not => (from * CHUNK_BITS < bytes * 8).then_some(from),
        _ => sources.iter().filter_map(|it| it.next_index(from)).min(),
    };
    let (mut result, mut from) = (Bitmap::of_zeros(bytes), 0);
    while let Some(index) = next_index(from) {
        let bits = (bytes * 8 - index * CHUNK_BITS).min(CHUNK_BITS) as u32;
        result.add_chunk(index, combine_chunks(operation, &sources, index, bits));
        if let Err(refusal) = allowance.grow_to(result.memory()) {
            pace.free(result.into_object()).await;
            return Err(refusal);
        }
        pace.spend(sources.len() * CHUNK_UNITS).await;
        from = index + 1;
    }
    Ok(result)
}

/// The result's chunk with this index, which has `bits` bits.
fn combine_chunks(
    operation: Operation,
    sources: &[Source<'_>],
    index: u64,
    bits: u32,
) -> RoaringBitmap {
    let first = sources[0].chunk(index).into_owned();
    let others = sources[1..].iter().map(|it| it.chunk(index));
    let any_other = || (others.clone()).fold(RoaringBitmap::new(), |all, it| all | &*it);
    match operation {
        Operation::And => others.fold(first, |all, it| all & &*it),
        Operation::Or => first | any_other(),
        Operation::Xor => others.fold(first, |all, it| all ^ &*it),
        Operation::Not => {
            let mut all = RoaringBitmap::new();
            all.insert_range(0..bits);
            all - first
        }
        Operation::Diff => first - any_other(),
        Operation::Diff1 => any_other() - first,
        Operation::AndOr => first & any_other(),
        Operation::One => {
            let (mut any, mut several) = (first, RoaringBitmap::new());
            for chunk in others {
                several |= &any & &*chunk;
                any |= &*chunk;
            }
            any - several
        }
    }
}
