//! Commands that read elements by their indexes.

use reprise_base::data_type::DataType;
use reprise_base::resp::Output;
use reprise_keyspace::data::allowance::FRAMING_BYTES;
use reprise_keyspace::data::collection::{Reading, read};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long::{self, Views};
use reprise_keyspace::data::pace::{Pace, at_once};
use reprise_keyspace::store::Collection;
use reprise_value::number::parse_i64;

use crate::array::{Array, INDEX_MAX, Span};
use crate::words::{self, index, unsigned};

/// Units of work to reply an element.
pub(crate) const REPLIED: usize = 4;

/// How much a read may have to do.
pub(crate) struct Work {
    /// The most elements that it visits.
    pub elements: u64,
    /// How many times as long as to copy them.
    pub weight: usize,
    /// Units that do not depend on the elements.
    pub fixed: usize,
}

impl Work {
    pub(crate) fn of(elements: u64, weight: usize) -> Work {
        Work {
            elements,
            weight,
            fixed: 0,
        }
    }
}

/// Looks up `key`, and has `write` reply from its array, in steps if that may be long. A missing key has an empty array.
pub(crate) fn reply(
    d: &mut Data<'_>,
    key: &[u8],
    work: Work,
    write: impl AsyncFnOnce(&Array, &mut Output, &mut Pace) + 'static,
) -> Outcome {
    let (units, empty) = (d.read_units(), Array::default());
    let Reading { value, out, .. } = read::<Array>(d, key)?;
    let (exists, array) = (value.is_some(), value.unwrap_or(&empty));
    let (count, bytes) = (array.tree.count, array.tree.bytes);
    let visited = work.elements.min(count as u64) as usize;
    if work.fixed <= units && !long::exceeds(units / work.weight, visited, count, bytes) {
        at_once(write(array, out, &mut Pace::endless()));
        return Ok(());
    }
    if exists {
        return long::reply_from_view(d, long::view(d, key), write);
    }
    let views = Views::new(d.db, &[key], &[None]);
    long::begin_reply(d, views, async move |_, out, pace| {
        write(&empty, out, pace).await;
        Ok(())
    })
}

/// The most positions of a reply in which holes count.
const POSITIONS_MAX: u64 = 1_000_000;

/// `ARGET key index`.
pub(crate) fn arget(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<Array>(d, args[1])?;
    reply_at(out, value, index(args[2])?);
    Ok(())
}

/// `ARMGET key index [index ...]`.
pub(crate) fn armget(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let allowance = d.allowance_to_reply();
    let Reading { value, out, .. } = read::<Array>(d, args[1])?;
    args[2..].iter().try_for_each(|it| index(it).map(drop))?;
    // Only indexes that are repeated need the allowance.
    let stored = value.map_or(0, DataType::memory);
    let (start, mut allowance) = (
        out.position(),
        allowance.beyond(stored + args.len() * FRAMING_BYTES),
    );
    out.array(args.len() - 2);
    for word in &args[2..] {
        reply_at(out, value, index(word)?);
        allowance.grow_to((out.position() - start) as usize)?;
    }
    Ok(())
}

fn reply_at(out: &mut Output, array: Option<&Array>, index: u64) {
    match array.and_then(|array| array.tree.get(index)) {
        Some(value) => out.bulk(value),
        None => out.null(),
    }
}

/// `ARLEN key`.
pub(crate) fn arlen(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<Array>(d, args[1])?;
    unsigned(out, value.map_or(0, Array::end));
    Ok(())
}

/// `ARCOUNT key`.
pub(crate) fn arcount(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<Array>(d, args[1])?;
    out.int(value.map_or(0, |array| array.tree.count as i64));
    Ok(())
}

/// `ARNEXT key`.
pub(crate) fn arnext(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<Array>(d, args[1])?;
    match value.map_or(0, |array| array.cursor) {
        cursor @ ..=INDEX_MAX => unsigned(out, cursor),
        _ => out.null(),
    }
    Ok(())
}

/// `ARGETRANGE key start end`.
pub(crate) fn argetrange(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let span = words::span(args[2], args[3])?;
    if span.len() > POSITIONS_MAX {
        read::<Array>(d, args[1])?;
        return Err(CommandError::fixed(
            "ERR range exceeds maximum of 1000000 items",
        ));
    }
    let work = Work {
        fixed: span.len() as usize,
        ..Work::of(span.len(), REPLIED)
    };
    reply(d, args[1], work, async move |array, out, pace| {
        out.array(span.len() as usize);
        reply_with_holes(array, span, out, pace).await;
    })
}

async fn reply_with_holes(array: &Array, span: Span, out: &mut Output, pace: &mut Pace) {
    let mut elements = array.elements(span).peekable();
    for distance in 0..span.len() {
        match elements.next_if(|(index, _)| index.abs_diff(span.start) == distance) {
            Some((_, value)) => {
                out.bulk(value);
                pace.spend_on(REPLIED, value).await;
            }
            None => {
                out.null();
                pace.spend(1).await;
            }
        }
    }
}

/// `ARSCAN key start end [LIMIT limit]`.
pub(crate) fn arscan(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let span = words::span(args[2], args[3])?;
    let limit = match args[4..] {
        [] => usize::MAX,
        [word, limit] if word.eq_ignore_ascii_case(b"limit") => words::limit(limit)?,
        [_, _] => return Err(CommandError::SYNTAX),
        _ => return Err(CommandError::wrong_arity("arscan")),
    };
    let work = Work::of(span.len().min(limit as u64), 2 * REPLIED);
    reply(d, args[1], work, async move |array, out, pace| {
        let (mut pairs, mut count) = (out.blank(), 0);
        for (index, value) in array.elements(span).take(limit) {
            pairs.array(2);
            unsigned(&mut pairs, index);
            pairs.bulk(value);
            count += 1;
            pace.spend_on(2 * REPLIED, value).await;
        }
        out.array(count);
        out.append(pairs);
    })
}

/// `ARLASTITEMS key count [REV]`.
pub(crate) fn arlastitems(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let count = parse_i64(args[2]).ok_or(CommandError::fixed("ERR invalid COUNT"))?;
    let Ok(count @ 1..) = u64::try_from(count) else {
        d.out.array(0);
        return Ok(());
    };
    let is_reversed = match args[3..] {
        [] => false,
        [word] if word.eq_ignore_ascii_case(b"rev") => true,
        [_] => return Err(CommandError::SYNTAX),
        _ => return Err(CommandError::wrong_arity("arlastitems")),
    };
    // Holes count, too, so a few elements can make a long reply.
    let array = d
        .keyspace
        .store
        .object(d.db, d.key(args[1]))
        .and_then(Array::of);
    let (end, elements) = array.map_or((0, 0), |it| (it.end(), it.tree.count as u64));
    let count = count.min(end);
    if count > elements.max(POSITIONS_MAX) && read::<Array>(d, args[1])?.value.is_some() {
        return Err(CommandError::fixed(
            "ERR count exceeds maximum of 1000000 items",
        ));
    }
    let work = Work {
        fixed: count as usize,
        ..Work::of(count, REPLIED)
    };
    reply(d, args[1], work, async move |array, out, pace| {
        let count = count.min(array.end());
        out.array(count as usize);
        let cursor = array.cursor.checked_sub(1).filter(|at| *at < array.end());
        let Some(newest) = cursor.or_else(|| array.tree.last()) else {
            return;
        };
        let [older, newer] = array.latest(newest, count);
        let spans = match is_reversed {
            true => [newer, older].map(|span| span.map(Span::reversed)),
            false => [older, newer],
        };
        for span in spans.into_iter().flatten() {
            reply_with_holes(array, span, out, pace).await;
        }
    })
}
