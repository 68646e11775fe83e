//! Commands that change an array. Each is journalled as it came.

use alloc::boxed::Box;
use alloc::vec::Vec;

use reprise_base::config::NotifyEvents;
use reprise_keyspace::data::collection::{delete_if_empty, edit, edit_counted, find, of};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long;
use reprise_keyspace::data::pace::Pace;
use reprise_keyspace::store::{Collection, Key, Place};
use reprise_value::number::parse_i64;

use crate::array::{Array, Span};
use crate::tree::{Builder, Tree};
use crate::words::{self, index, unsigned};

/// Units of work to move an element to its place in a resized ring.
const MOVED: usize = 3;

/// `ARSET key index value [value ...]`.
pub(crate) fn arset(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (start, values) = (index(args[2])?, &args[3..]);
    let end = start.checked_add(values.len() as u64);
    end.ok_or(CommandError::fixed("ERR array index overflow"))?;
    set(d, args[1], "arset", values.len(), |tree| {
        tree.set_all(start, values)
    })
}

/// `ARMSET key index value [index value ...]`.
pub(crate) fn armset(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (pairs, []) = args[2..].as_chunks() else {
        return Err(CommandError::wrong_arity("armset"));
    };
    let elements = pairs.iter().map(|[at, value]| Ok((index(at)?, *value)));
    let elements: Vec<_> = elements.collect::<Result<_, CommandError>>()?;
    set(d, args[1], "armset", pairs.len(), |tree| {
        elements.into_iter().for_each(|element| tree.set(element));
    })
}

/// Has `change` set `count` elements, and replies how many of them are new.
fn set(
    d: &mut Data<'_>,
    key: &[u8],
    event: &'static str,
    count: usize,
    change: impl FnOnce(&mut Tree),
) -> Outcome {
    let key = d.first_key(key);
    let found = find::<Array>(d, key)?;
    let added = edit(d, key, found, |Array { tree, .. }| {
        let before = tree.count;
        change(tree);
        tree.count - before
    });
    d.count_as(count);
    d.notify(NotifyEvents::ARRAY, event, key.bytes);
    d.out.int(added as i64);
    Ok(())
}

/// `ARINSERT key value [value ...]`.
pub(crate) fn arinsert(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (key, values) = (d.first_key(args[1]), &args[2..]);
    let found = find::<Array>(d, key)?;
    let start = found.map_or(0, |place| at(d, place).cursor);
    let end = start.checked_add(values.len() as u64);
    let end = end.ok_or(CommandError::fixed("ERR insert index overflow"))?;
    edit(d, key, found, |Array { tree, cursor }| {
        tree.set_all(start, values);
        *cursor = end;
    });
    d.count_as(values.len());
    d.notify(NotifyEvents::ARRAY, "arinsert", key.bytes);
    unsigned(d.out, end - 1);
    Ok(())
}

/// `ARRING key size value [value ...]`.
pub(crate) fn arring(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let size = match parse_i64(args[2]).ok_or(CommandError::fixed("ERR invalid size"))? {
        ..=0 => return Err(CommandError::fixed("ERR size must be positive")),
        size => size as u64,
    };
    let (key, values) = (d.first_key(args[1]), &args[3..]);
    let found = find::<Array>(d, key)?;
    let cursor = match found.filter(|&place| is_resized(at(d, place), size)) {
        None => edit(d, key, found, |array| push_to_ring(array, size, values)),
        Some(place) => {
            let tree = &at(d, place).tree;
            let is_long =
                long::exceeds(d.write_units() / MOVED, tree.count, tree.count, tree.bytes);
            let values = Vec::from_iter(values.iter().map(|&value| Box::<[u8]>::from(value)));
            let change = async move |array: &mut Array, pace: &mut Pace| {
                *array = resized(array, size, pace).await;
                push_to_ring(array, size, &values);
            };
            if !long::edit(d, key, place, is_long, change) {
                return Ok(());
            }
            at(d, place).cursor
        }
    };
    d.count_as(values.len());
    d.notify(NotifyEvents::ARRAY, "arring", key.bytes);
    unsigned(d.out, cursor - 1);
    Ok(())
}

/// Returns the new cursor.
fn push_to_ring(array: &mut Array, size: u64, values: &[impl AsRef<[u8]>]) -> u64 {
    for value in values {
        let index = array.cursor % size;
        array.tree.set((index, value.as_ref()));
        array.cursor = index + 1;
    }
    array.cursor
}

/// Whether a ring has to be rearranged for this size: it shrinks, or it grows after it has wrapped around.
fn is_resized(array: &Array, size: u64) -> bool {
    let end = array.end();
    size < end || size > end && (1..end).contains(&array.cursor)
}

/// A ring of the latest elements that fit and have no hole between them, with the oldest at index 0.
async fn resized(array: &Array, size: u64, pace: &mut Pace) -> Array {
    let end = array.end();
    let newest = array.cursor.checked_sub(1).map_or(end - 1, |it| it % end);
    let mut kept = 0;
    let [older, newer] = array.latest(newest, size.min(end));
    for span in [newer, older].into_iter().flatten().map(Span::reversed) {
        let before = kept;
        for (index, _) in array.elements(span) {
            if span.start - index != kept - before {
                break;
            }
            kept += 1;
            pace.spend(1).await;
        }
        if kept - before < span.len() {
            break;
        }
    }
    let mut builder = Builder::default();
    let spans = array.latest(newest, kept).into_iter().flatten();
    for (index, (_, value)) in (0..).zip(spans.flat_map(|span| array.elements(span))) {
        builder.push((index, value));
        pace.spend_on(MOVED - 1, value).await;
    }
    Array {
        tree: builder.finish(),
        cursor: kept,
    }
}

/// `ARSEEK key index`.
pub(crate) fn arseek(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (position, key) = (words::position(args[2])?, d.first_key(args[1]));
    let found = find::<Array>(d, key)?;
    if found.is_some() {
        edit(d, key, found, |array: &mut Array| array.cursor = position);
        d.notify(NotifyEvents::ARRAY, "arseek", key.bytes);
    }
    d.out.int(found.is_some().into());
    Ok(())
}

/// `ARDEL key index [index ...]`.
pub(crate) fn ardel(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let spans = args[2..].iter().map(|word| words::span(word, word));
    let spans = spans.collect::<Result<_, _>>()?;
    delete(d, d.first_key(args[1]), "ardel", spans)
}

/// `ARDELRANGE key start end [start end ...]`.
pub(crate) fn ardelrange(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (pairs, []) = args[2..].as_chunks() else {
        return Err(CommandError::wrong_arity("ardelrange"));
    };
    let spans = pairs.iter().map(|[start, end]| words::span(start, end));
    let spans = spans.collect::<Result<_, _>>()?;
    delete(d, d.first_key(args[1]), "ardelrange", spans)
}

fn delete(d: &mut Data<'_>, key: Key<'_>, event: &'static str, spans: Vec<Span>) -> Outcome {
    let Some(place) = find::<Array>(d, key)? else {
        d.out.int(0);
        return Ok(());
    };
    let mut garbage = Vec::new();
    let deleted = edit_counted(d, key, Some(place), |Array { tree, .. }| {
        let before = tree.count;
        let remove = |Span { start, end }| tree.remove(start.min(end), start.max(end));
        garbage.extend(spans.into_iter().map(remove).filter(|it| it.count > 0));
        before - tree.count
    });
    for tree in garbage {
        (d.keyspace.store).discard_object(Array { tree, cursor: 0 }.into_object());
    }
    if deleted > 0 {
        d.notify(NotifyEvents::ARRAY, event, key.bytes);
        delete_if_empty::<Array>(d, key, place);
    }
    d.out.int(deleted as i64);
    Ok(())
}

fn at<'d>(d: &'d Data<'_>, place: Place) -> &'d Array {
    of(d.value(place)).expect("the lookup has checked the type")
}
