//! Commands that pop elements from a list without blocking.

use super::collection::{edit_and_reply, find, of};
use super::context::Data;
use super::error::{CommandError, Outcome};
use super::limits::list_limits;
use super::list::{at_least, cut, len, removal_units, reply, visit};
use super::long;
use super::pace::Pace;
use crate::config::NotifyEvents;
use crate::store::{Key, Place};
use crate::value::list::{End, List};
use crate::value::number::ItoaBuffer;

/// Pops and replies `count` elements, at least one, which the list at `place` has. `begin` is called when it is certain
/// that this happens now, and writes what comes before them.
#[inline]
fn take(
    d: &mut Data<'_>,
    key: Key<'_>,
    place: Place,
    end: End,
    count: usize,
    begin: impl FnOnce(&mut Data<'_>),
) -> Outcome {
    if count > 1 {
        let list = of::<List>(d.value(place))?;
        if long::exceeds(d.pop_units(), count, list.len(), list.content_bytes()) {
            return take_in_steps(d, key, place, end, count, begin);
        }
    }
    begin(d);
    let limits = list_limits(d.config);
    let is_empty = edit_and_reply(d, key, place, |list: &mut List, out, _| {
        list.visit(0, count, end, |entry| {
            reply(out, entry);
            true
        });
        list.pop(end, count, &limits);
        list.shrink(&limits);
        list.is_empty()
    });
    popped(d, key, end, count);
    if is_empty {
        d.delete_emptied(key, place);
    }
    Ok(())
}

#[cold]
fn take_in_steps(
    d: &mut Data<'_>,
    key: Key<'_>,
    place: Place,
    end: End,
    count: usize,
    begin: impl FnOnce(&mut Data<'_>),
) -> Outcome {
    let (list, limits) = (of::<List>(d.value(place))?, list_limits(d.config));
    let keep = list.len() - count;
    let is_long = removal_units(list, count) > d.write_units();
    let remove = async move |list: &mut List, pace: &mut Pace| {
        cut(list, end, keep, &limits, pace).await;
        list.shrink(&limits);
    };
    let before = long::view(d, key.bytes);
    if keep > 0 && !long::edit(d, key, place, is_long, remove) {
        return Ok(());
    }
    begin(d);
    popped(d, key, end, count);
    if keep == 0 {
        d.delete(key, place);
    }
    long::reply_from_view(d, before, async move |list: &List, out, pace| {
        visit(list, 0..count, end, pace, |entry| reply(out, entry)).await;
    })
}

/// Counts and publishes a pop.
#[inline]
fn popped(d: &mut Data<'_>, key: Key<'_>, end: End, count: usize) {
    d.count_as(count);
    d.notify(NotifyEvents::LIST, end.pop_event(), key.bytes);
}

fn pop(d: &mut Data<'_>, args: &[&[u8]], end: End) -> Outcome {
    let count = match args {
        [_, _] => None,
        [_, _, count] => Some(at_least(
            count,
            0,
            "ERR value is out of range, must be positive",
        )?),
        _ => {
            return Err(CommandError::wrong_arity(end.pop_event()));
        }
    };
    let key = d.first_key(args[1]);
    let Some(place) = find::<List>(d, key)? else {
        match count {
            Some(_) => d.out.null_array(),
            None => d.out.null(),
        }
        return Ok(());
    };
    match count.map(|count| count.min(len(d, place))) {
        None => take(d, key, place, end, 1, |_| {})?,
        Some(0) => d.out.array(0),
        Some(n) => take(d, key, place, end, n, |d| d.out.array(n))?,
    }
    Ok(())
}

/// `LPOP key [count]`. <https://redis.io/commands/lpop/>
pub fn lpop(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    pop(d, args, End::Front)
}

/// `RPOP key [count]`. <https://redis.io/commands/rpop/>
pub fn rpop(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    pop(d, args, End::Back)
}

/// How many elements to pop, and the form of the reply.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Amount {
    /// One element: the reply is the key and the element.
    One,
    /// Up to this many: the reply is the key and an array of elements.
    UpTo(usize),
}

/// Pops elements from the non-empty list at `place`, replies them with the key, and journals an LPOP or RPOP.
pub(crate) fn pop_with_key(
    d: &mut Data<'_>,
    key: Key<'_>,
    place: Place,
    end: End,
    amount: Amount,
) -> Outcome {
    let n = match amount {
        Amount::One => 1,
        Amount::UpTo(count) => count.min(len(d, place)),
    };
    take(d, key, place, end, n, |d| {
        d.out.array(2);
        d.out.bulk(key.bytes);
        let verb = end.pop_command();
        match amount {
            Amount::One => d.keyspace.effects.instead(d.db, &[verb, key.bytes]),
            Amount::UpTo(_) => {
                let text = ItoaBuffer::new(n as i64);
                d.keyspace.effects.instead(d.db, &[verb, key.bytes, &text]);
                d.out.array(n);
            }
        }
    })
}

/// Parses the arguments of LMPOP and BLMPOP: keys, end and count.
///
/// # Errors
/// With Redis's texts. `args` begins with `numkeys`.
pub(crate) fn parse_mpop<'a>(
    args: &'a [&'a [u8]],
) -> Result<(&'a [&'a [u8]], End, usize), CommandError> {
    let keys = at_least(args[0], 1, "ERR numkeys should be greater than 0")?;
    if keys >= args.len() - 1 {
        return Err(CommandError::SYNTAX);
    }
    let (keys, rest) = args[1..].split_at(keys);
    let end = super::list::parse_end(rest[0])?;
    let count = match &rest[1..] {
        [] => 1,
        [word, count, rest @ ..] if word.eq_ignore_ascii_case(b"count") => {
            let count = at_least(count, 1, "ERR count should be greater than 0")?;
            if !rest.is_empty() {
                return Err(CommandError::SYNTAX);
            }
            count
        }
        _ => return Err(CommandError::SYNTAX),
    };
    Ok((keys, end, count))
}

/// `LMPOP numkeys key [key …] LEFT|RIGHT [COUNT count]`. <https://redis.io/commands/lmpop/>
pub fn lmpop(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (keys, end, count) = parse_mpop(&args[1..])?;
    for key in keys {
        let key = d.key(key);
        if let Some(place) = find::<List>(d, key)? {
            return pop_with_key(d, key, place, end, Amount::UpTo(count));
        }
    }
    d.out.null_array();
    Ok(())
}
