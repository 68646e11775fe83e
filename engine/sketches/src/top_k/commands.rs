//! The commands `TOPK.…`.

use alloc::vec::Vec;
use core::cmp::Reverse;

use reprise_base::data_type::DataType;
use reprise_base::resp::Output;
use reprise_keyspace::data::collection::{edit_and_reply, find, put};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long;
use reprise_keyspace::data::options::wrong_arity;
use reprise_value::number::parse_f64;

use super::heap::Entry;
use super::{TopK, is_valid_decay};
use crate::command::{existing, natural, reply_figures};

const MISSING: CommandError = CommandError::fixed("TopK: key does not exist");

const INCREMENT_MAX: u64 = 100_000;

/// The spaces are Redis's.
const INVALID_INCREMENT: &str = "TopK: increment must be an integer greater or equal to 0                            and smaller or equal to 100,000";

/// `TOPK.RESERVE key topk [width depth decay]`. <https://redis.io/commands/topk.reserve/>
pub(crate) fn reserve(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let [width, depth, decay]: [&[u8]; 3] = match args[3..] {
        [] => [b"8", b"7", b"0.9"],
        [width, depth, decay] => [width, depth, decay],
        _ => return Err(wrong_arity(args)),
    };
    let key = d.first_key(args[1]);
    if d.lookup_write(key).is_some() {
        return Err(CommandError::fixed("TopK: key already exists"));
    }
    let size = |word, error| {
        let size = natural(word).filter(|size| (1..=u32::MAX.into()).contains(size));
        size.ok_or(CommandError::fixed(error))
    };
    let sketch = TopK::new(
        size(args[2], "TopK: invalid k")?,
        size(width, "TopK: invalid width")?,
        size(depth, "TopK: invalid depth")?,
        (parse_f64(decay).filter(|decay| is_valid_decay(*decay))).ok_or(CommandError::fixed(
            "TopK: invalid decay value. must be '<= 1' & '> 0'",
        ))?,
    );
    let sketch = sketch.ok_or(CommandError::fixed(
        "ERR Insufficient memory to create topk data structure",
    ))?;
    d.check_growth(sketch.memory())?;
    put(d, key, sketch);
    d.out.ok();
    Ok(())
}

fn reply_expelled(out: &mut Output, expelled: Option<Entry>) {
    match expelled {
        Some(entry) => out.bulk(entry.item()),
        None => out.null(),
    }
}

/// `TOPK.ADD key item [item …]`. <https://redis.io/commands/topk.add/>
pub(crate) fn add(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let place = find::<TopK>(d, key)?.ok_or(MISSING)?;
    edit_and_reply(d, key, place, |sketch: &mut TopK, out, _| {
        out.array(args.len() - 2);
        (args[2..].iter()).for_each(|item| reply_expelled(out, sketch.add(item, 1)));
    });
    Ok(())
}

/// `TOPK.INCRBY key item increment [item increment …]`. <https://redis.io/commands/topk.incrby/>
///
/// As in Redis, it ends at an invalid increment, and the items before that count. Redis's reply then lacks the rest of
/// its elements; ours repeats the error.
pub(crate) fn incrby(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (pairs, []) = args[2..].as_chunks::<2>() else {
        return Err(wrong_arity(args));
    };
    let key = d.first_key(args[1]);
    let place = find::<TopK>(d, key)?.ok_or(MISSING)?;
    d.counted(|d| {
        edit_and_reply(d, key, place, |sketch: &mut TopK, out, _| {
            out.array(pairs.len());
            let valid = pairs.iter().map_while(|[item, increment]| {
                Some((item, natural(increment).filter(|it| *it <= INCREMENT_MAX)?))
            });
            let mut done = 0;
            for (item, increment) in valid {
                reply_expelled(out, sketch.add(item, increment as u32));
                done += 1;
            }
            (done..pairs.len()).for_each(|_| out.error(INVALID_INCREMENT));
            ((), done.min(1))
        })
    });
    Ok(())
}

/// `TOPK.QUERY key item [item …]`. <https://redis.io/commands/topk.query/>
pub(crate) fn query(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (sketch, out) = existing::<TopK>(d, args[1], MISSING)?;
    out.array(args.len() - 2);
    (args[2..].iter()).for_each(|item| out.boolean(sketch.is_listed(item)));
    Ok(())
}

/// `TOPK.COUNT key item [item …]`. <https://redis.io/commands/topk.count/>
pub(crate) fn count(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (sketch, out) = existing::<TopK>(d, args[1], MISSING)?;
    out.array(args.len() - 2);
    (args[2..].iter()).for_each(|item| out.int(sketch.estimate(item).into()));
    Ok(())
}

/// `TOPK.LIST key [WITHCOUNT]`. As in Redis, the option may be abbreviated. <https://redis.io/commands/topk.list/>
pub(crate) fn list(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let with_count = match args[2..] {
        [] => false,
        [word] if b"withcount".starts_with(&word.to_ascii_lowercase()) => true,
        [_] => return Err(CommandError::fixed("WITHCOUNT keyword expected")),
        _ => return Err(wrong_arity(args)),
    };
    existing::<TopK>(d, args[1], MISSING)?;
    long::reply_from(d, args[1], async move |sketch: &TopK, out, pace| {
        let mut listed = Vec::new();
        for (entry, index) in sketch.heap.iter().zip(0u32..) {
            listed.extend((entry.count > 0).then_some((Reverse(entry.count), index)));
            pace.spend(1).await;
        }
        let len = listed.len();
        pace.sort(&mut listed, 0..len, Ord::cmp).await;
        out.array(len * (1 + usize::from(with_count)));
        let reply = |out: &mut Output, (Reverse(count), index): (Reverse<u32>, u32)| {
            out.bulk(sketch.heap.at(index as usize).item());
            if with_count {
                out.int(count.into());
            }
        };
        pace.reply_each(out, len, listed.into_iter(), reply).await;
    })
}

/// `TOPK.INFO key`. <https://redis.io/commands/topk.info/>
pub(crate) fn info(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (sketch, out) = existing::<TopK>(d, args[1], MISSING)?;
    let figures = sketch.figures();
    out.map(figures.len() + 1);
    reply_figures(out, &figures);
    out.simple("decay");
    out.double(sketch.decay);
    Ok(())
}
