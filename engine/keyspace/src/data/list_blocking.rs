//! List commands that block until there is an element.

use super::collection::find;
use super::context::Data;
use super::error::Outcome;
use super::list_move::{Move, move_elements, reply};
use super::list_pop::{Amount, parse_mpop, pop_with_key};
use super::waiting::{Wait, timeout_seconds};
use crate::client::{Null, WaitKind};
use crate::value::list::{End, List};

/// Pops elements from the first list that exists, or blocks.
fn pop_or_block(
    d: &mut Data<'_>,
    keys: &[&[u8]],
    until_us: Option<u64>,
    end: End,
    amount: Amount,
) -> Outcome {
    for key in keys {
        let key = d.key(key);
        if let Some(place) = find::<List>(d, key)? {
            return pop_with_key(d, key, place, end, amount);
        }
    }
    d.block(Wait {
        keys,
        kind: WaitKind::List,
        until_us,
        null: Null::Array,
        instead: None,
    });
    Ok(())
}

fn pop(d: &mut Data<'_>, args: &[&[u8]], end: End) -> Outcome {
    let last = args.len() - 1;
    let until_us = timeout_seconds(args[last], d.now)?;
    pop_or_block(d, &args[1..last], until_us, end, Amount::One)
}

/// `BLPOP key [key …] timeout`. <https://redis.io/commands/blpop/>
pub fn blpop(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    pop(d, args, End::Front)
}

/// `BRPOP key [key …] timeout`. <https://redis.io/commands/brpop/>
pub fn brpop(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    pop(d, args, End::Back)
}

/// `BLMPOP timeout numkeys key [key …] LEFT|RIGHT [COUNT count]`. <https://redis.io/commands/blmpop/>
pub fn blmpop(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (keys, end, count) = parse_mpop(&args[2..])?;
    let until_us = timeout_seconds(args[1], d.now)?;
    pop_or_block(d, keys, until_us, end, Amount::UpTo(count))
}

/// Moves an element, or blocks. The move is journalled as `effect`.
fn move_or_block(
    d: &mut Data<'_>,
    args: &[&[u8]],
    ends: (End, End),
    timeout: &[u8],
    effect: &[&[u8]],
) -> Outcome {
    let until_us = timeout_seconds(timeout, d.now)?;
    let (source, destination) = (d.first_key(args[1]), d.key(args[2]));
    let m = Move::one(ends.0, ends.1);
    if let Some(moved) = move_elements(d, source, destination, &m)? {
        d.out.bulk(moved.get(0));
        d.keyspace.effects.instead(d.db, effect);
    } else if d.may_block {
        wait_for_source(d, args, until_us);
    } else {
        // If the command may not block, its reply differs from that of a timeout.
        d.out.null();
    }
    Ok(())
}

fn wait_for_source(d: &mut Data<'_>, args: &[&[u8]], until_us: Option<u64>) {
    d.block(Wait {
        keys: &args[1..2],
        kind: WaitKind::List,
        until_us,
        null: Null::Array,
        instead: None,
    });
}

/// `BLMOVE source destination LEFT|RIGHT LEFT|RIGHT timeout`. <https://redis.io/commands/blmove/>
pub fn blmove(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (from, to) = (
        super::list::parse_end(args[3])?,
        super::list::parse_end(args[4])?,
    );
    let effect: [&[u8]; 5] = [b"LMOVE", args[1], args[2], args[3], args[4]];
    move_or_block(d, args, (from, to), args[5], &effect)
}

/// `BRPOPLPUSH source destination timeout`. <https://redis.io/commands/brpoplpush/>
pub fn brpoplpush(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let effect: [&[u8]; 3] = [b"RPOPLPUSH", args[1], args[2]];
    let ends = (End::Back, End::Front);
    move_or_block(d, args, ends, args[3], &effect)
}

/// `BLMOVEM source destination LEFT|RIGHT LEFT|RIGHT timeout [COUNT count|EXACTLY count OBO|BULK]`. With EXACTLY it
/// blocks until the source has enough elements. <https://redis.io/commands/blmovem/>
pub fn blmovem(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let m = Move::parse(&args[3..5], &args[6..])?;
    let until_us = timeout_seconds(args[5], d.now)?;
    let (source, destination) = (d.first_key(args[1]), d.key(args[2]));
    match move_elements(d, source, destination, &m)? {
        Some(moved) => {
            m.journal(d, args[1], args[2], &moved);
            reply(d, &moved);
        }
        None => wait_for_source(d, args, until_us),
    }
    Ok(())
}
