//! The commands that make bitmaps, change them and list their bits.

use alloc::vec::Vec;

use super::combine::Source;
use super::value::{Bitmap, WINDOW_BYTES};
use crate::config::NotifyEvents;
use crate::data::bitmap::{Bits, Subcommand, counted_range, reply_fields};
use crate::data::collection;
use crate::data::context::{Data, Overdue};
use crate::data::error::{CommandError, Outcome};
use crate::data::long::{self, Views};
use crate::data::pace::{LOOKUP, Pace, at_once};
use crate::data::string::integer;
use crate::store::{Collection, Deadline, Key, OwnedValue, Place, Value};
use crate::value::bitmap;

/// Whether this command is to make a bitmap where it would make a string. Replicas and files are told by the journal.
#[inline]
pub(crate) fn is_default(d: &Data<'_>) -> bool {
    d.config.bitmap_default_roaring && matches!(d.overdue, Overdue::Delete | Overdue::Show)
}

fn is_bitmap(d: &Data<'_>, found: Option<Place>) -> bool {
    found.is_some_and(|place| collection::of::<Bitmap>(d.value(place)).is_ok())
}

/// The place of the bitmap whose bits are to be written, unless they are those of a string. If bitmaps are the default, it
/// is made first.
#[inline]
pub(crate) fn target(
    d: &mut Data<'_>,
    key: Key<'_>,
    found: Option<Place>,
) -> Result<Option<Place>, CommandError> {
    if is_bitmap(d, found) {
        return Ok(found);
    }
    if !is_default(d) {
        return Ok(None);
    }
    convert(d, key, found)?;
    d.keyspace.effects.also(d.db, &[b"BITCONVERT", key.bytes]);
    Ok(d.keyspace.store.find(d.db, key))
}

/// Whether the conversion of a long string has begun in steps. The handler must then return, and is called again.
pub(crate) fn prepare_conversion(d: &mut Data<'_>, key: Key<'_>) -> bool {
    long::prepare_from_strings(
        d,
        &[key.bytes],
        Bitmap::SLOWER_THAN_COPY,
        async |texts, pace| Bitmap::of_string(texts[0], pace).await.into_object().into(),
    )
}

/// Turns a string into a bitmap, or makes an empty one.
fn convert(d: &mut Data<'_>, key: Key<'_>, found: Option<Place>) -> Outcome {
    let Some(place) = found else {
        collection::put(d, key, Bitmap::default());
        return Ok(());
    };
    d.check_growth(d.string(place)?.len())?;
    let value = Value::Object(match long::prepared_from_strings(d, &[key.bytes]) {
        Some(OwnedValue::Object(bitmap)) => bitmap,
        _ => at_once(Bitmap::of_string(&d.string(place)?, &mut Pace::endless())).into_object(),
    });
    let access = d.keyspace.store.entry(d.db, place).access();
    d.set((key, found), value, Deadline::Keep, access);
    d.notify(NotifyEvents::TYPE_CHANGED, "type_changed", key.bytes);
    Ok(())
}

/// `BITCONVERT key`.
pub(super) fn bitconvert(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = d.lookup_write(key);
    if !is_bitmap(d, found) {
        if prepare_conversion(d, key) {
            return Ok(());
        }
        convert(d, key, found)?;
    }
    d.out.ok();
    Ok(())
}

/// The rest of SETBIT, for the result of [`target`].
pub(crate) fn setbit(
    d: &mut Data<'_>,
    key: Key<'_>,
    place: Place,
    offset: u64,
    on: bool,
) -> Outcome {
    let bitmap = collection::of::<Bitmap>(d.value(place))?;
    let (old, needed) = (bitmap.bit(offset), offset / 8 + 1);
    if old != on || needed > bitmap.bytes() {
        check_length(needed)?;
        collection::edit(d, key, Some(place), |bitmap: &mut Bitmap| {
            bitmap.grow_to(needed);
            if old != on {
                bitmap.flip(offset);
            }
        });
        d.notify(NotifyEvents::BITMAP, "setbit", key.bytes);
    }
    d.out.int(old.into());
    Ok(())
}

fn check_length(bytes: u64) -> Outcome {
    match bytes {
        ..=Bitmap::BYTES_MAX => Ok(()),
        _ => Err(CommandError::fixed("ERR bit offset is out of range")),
    }
}

/// The rest of a BITFIELD that writes up to the byte before `needed`, for the result of [`target`].
pub(crate) fn bitfield(
    d: &mut Data<'_>,
    (key, place): (Key<'_>, Place),
    steps: &[Subcommand],
    needed: u64,
) -> Outcome {
    check_length(needed)?;
    let mut replies = Vec::with_capacity(steps.len());
    let changes = collection::edit_counted(d, key, Some(place), |bitmap: &mut Bitmap| {
        let (has_grown, mut changes) = (needed > bitmap.bytes(), 0);
        bitmap.grow_to(needed);
        for step in steps {
            let (start, old) = (step.offset / 8 * 8, bitmap.window(step.offset));
            let mut new = old;
            let (reply, is_changed) = step.within_window().write(&mut new);
            for bit in 0..WINDOW_BYTES as u64 * 8 {
                if bitmap::bit(&old, bit) != bitmap::bit(&new, bit) {
                    bitmap.flip(start + bit);
                }
            }
            changes += usize::from(is_changed);
            replies.push(reply);
        }
        changes.max(has_grown.into())
    });
    if changes > 0 {
        d.notify(NotifyEvents::BITMAP, "setbit", key.bytes);
    }
    reply_fields(d.out, &replies);
    Ok(())
}

/// `BITRANGEINTARRAY key start end [BYTE|BIT] [LIMIT n] [ZEROS]`. <https://redis.io/commands/bitrangeintarray/>
pub(super) fn bitrangeintarray(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (start, end) = (integer(args[2])?, integer(args[3])?);
    let (mut are_bits, mut one, mut limit, mut rest) = (false, true, usize::MAX, &args[4..]);
    while let Some(word) = rest.split_off_first() {
        let is = |name: &str| word.eq_ignore_ascii_case(name.as_bytes());
        if is("bit") || is("byte") {
            are_bits = is("bit");
        } else if is("zeros") {
            one = false;
        } else if let (true, Some(count)) = (is("limit"), rest.split_off_first()) {
            limit = usize::try_from(integer(count)?)
                .map_err(|_| CommandError::fixed("ERR LIMIT can't be negative"))?;
        } else {
            return Err(CommandError::SYNTAX);
        }
    }
    let found = d.lookup_read(d.first_key(args[1]));
    let held = found
        .map(|place| Source::hold(d.value(place)))
        .transpose()?;
    let bytes = Source::of(held.as_ref()).bytes();
    let Some(Bits(first, last)) = counted_range(bytes, start, end, are_bits) else {
        d.out.array(0);
        return Ok(());
    };
    let mut allowance = d.allowance_to_reply();
    let views = Views::new(d.db, &args[1..2], &[held.as_ref()]);
    drop(held);
    long::begin_reply(d, views, async move |values, out, pace| {
        /// This many bits of a string are searched at a time.
        const SEARCHED_BITS: u64 = 1 << 15;
        let (mut offsets, mut count, mut at) = (out.blank(), 0, first);
        let before = offsets.position();
        while at <= last && count < limit {
            let (found, end) = match Source::of(values[0]) {
                Source::Compressed(bits) => (bits.find(one, at, last), last),
                Source::Plain(text) => {
                    let end = last.min(at + SEARCHED_BITS);
                    (bitmap::find(text, one, at, end), end)
                }
            };
            if let Some(offset) = found {
                offsets.int(offset as i64);
                count += 1;
                allowance.grow_to((offsets.position() - before) as usize)?;
            }
            at = found.unwrap_or(end) + 1;
            pace.spend(LOOKUP).await;
        }
        out.array(count);
        out.append(offsets);
        Ok(())
    })
}
