//! Commands that read vector sets without searching.

use alloc::vec::Vec;

use crate::value::StoredSet;
use crate::words::{reply_text, similarity};
use reprise_base::random::Random;
use reprise_base::resp::Output;
use reprise_keyspace::data::collection::{self, Reading, read};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::draw::{self, Draw, repeated_draws};
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long;
use reprise_keyspace::data::options::is;
use reprise_keyspace::data::pace::{BYTES_PER_UNIT, LOOKUP, Pace, at_once};
use reprise_keyspace::data::string::integer;
use reprise_vector::{Code, Name, Quantisation, VectorSet};

/// `VCARD key`. <https://redis.io/commands/vcard/>
pub(crate) fn vcard(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<StoredSet>(d, args[1])?;
    out.int(value.map_or(0, |set| set.len()) as i64);
    Ok(())
}

/// `VDIM key`. <https://redis.io/commands/vdim/>
pub(crate) fn vdim(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<StoredSet>(d, args[1])?;
    let set = value.ok_or(CommandError::fixed("ERR key does not exist"))?;
    out.int(set.shape().dim as i64);
    Ok(())
}

/// Looks up an element of a set; replies null if there is none.
fn look_up<'d>(
    d: &'d mut Data<'_>,
    key: &[u8],
    name: &[u8],
) -> Result<Option<(&'d StoredSet, u32, &'d mut Output)>, CommandError> {
    let Reading { value, out, .. } = read::<StoredSet>(d, key)?;
    match value.and_then(|set| Some((set, set.find(name)?))) {
        Some((set, element)) => Ok(Some((set, element, out))),
        None => {
            out.null();
            Ok(None)
        }
    }
}

/// `VEMB key element [RAW]`. <https://redis.io/commands/vemb/>
pub(crate) fn vemb(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if !args[3..].iter().all(|word| is(word, "raw")) {
        return Err(CommandError::fixed("ERR invalid option"));
    }
    let Some((set, element, out)) = look_up(d, args[1], args[2])? else {
        return Ok(());
    };
    if args.len() == 3 {
        let vector = set.vector(element);
        out.array(vector.len());
        vector.iter().for_each(|x| out.double(f64::from(*x)));
        return Ok(());
    }
    let code = set.code(element);
    let range = match code {
        Code::Q8 { range, .. } => Some(*range),
        _ => None,
    };
    out.array(3 + usize::from(range.is_some()));
    out.simple(quantisation_name(set));
    out.bulk(&code.to_bytes());
    let norm = set.element(element).norm;
    [Some(norm), range]
        .into_iter()
        .flatten()
        .for_each(|x| out.double(f64::from(x)));
    Ok(())
}

fn quantisation_name(set: &VectorSet) -> &'static str {
    match set.shape().quantisation {
        Quantisation::None => "f32",
        Quantisation::Q8 => "int8",
        Quantisation::Binary => "bin",
    }
}

/// `VGETATTR key element`. <https://redis.io/commands/vgetattr/>
pub(crate) fn vgetattr(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if let Some((set, element, out)) = look_up(d, args[1], args[2])? {
        reply_text(out, set.element(element).attributes.as_deref());
    }
    Ok(())
}

/// `VISMEMBER key element`. <https://redis.io/commands/vismember/>
pub(crate) fn vismember(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<StoredSet>(d, args[1])?;
    out.boolean(value.is_some_and(|set| set.find(args[2]).is_some()));
    Ok(())
}

/// `VINFO key`. <https://redis.io/commands/vinfo/>
pub(crate) fn vinfo(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<StoredSet>(d, args[1])?;
    let Some(set) = value else {
        out.null_array();
        return Ok(());
    };
    let shape = set.shape();
    let input = shape
        .projection
        .as_ref()
        .map_or(0, |projection| projection.input);
    let numbers = [
        ("hnsw-m", shape.m),
        ("vector-dim", shape.dim),
        ("projection-input-dim", input),
        ("size", set.len()),
        ("max-level", set.graph().top_level()),
        ("attributes-count", set.described()),
        ("vset-uid", set.uid() as usize),
        ("hnsw-max-node-uid", set.added() as usize),
    ];
    out.map(1 + numbers.len());
    out.simple("quant-type");
    out.simple(quantisation_name(set));
    for (name, number) in numbers {
        out.simple(name);
        out.int(number as i64);
    }
    Ok(())
}

/// `VLINKS key element [WITHSCORES]`. <https://redis.io/commands/vlinks/>
pub(crate) fn vlinks(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let with_scores = match &args[3..] {
        [] => false,
        [word] if is(word, "withscores") => true,
        _ => return Err(CommandError::wrong_arity("VLINKS")),
    };
    let Some((set, element, out)) = look_up(d, args[1], args[2])? else {
        return Ok(());
    };
    let graph = set.graph();
    out.array(graph.level(element) + 1);
    for level in (0..=graph.level(element)).rev() {
        let links = graph.links(element, level);
        if with_scores {
            out.map(links.len());
        } else {
            out.array(links.len());
        }
        for other in links {
            out.bulk(&set.element(*other).name);
            if with_scores {
                out.double(similarity(set.code(element).distance(set.code(*other))));
            }
        }
    }
    Ok(())
}

/// `VRANDMEMBER key [count]`. <https://redis.io/commands/vrandmember/>
pub(crate) fn vrandmember(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let not_integer = CommandError::fixed("ERR COUNT value is not an integer");
    let count = match &args[2..] {
        [] => None,
        [count] => Some(integer(count).map_err(|_| not_integer)?),
        _ => return Err(CommandError::wrong_arity("VRANDMEMBER")),
    };
    if count == Some(0) {
        d.out.array(0);
        return Ok(());
    }
    let key = d.first_key(args[1]);
    let exists = match d.lookup_no_stats(key) {
        Some(place) => collection::of::<StoredSet>(d.value(place)).map(|_| true)?,
        None => false,
    };
    let draw = Draw {
        count: match count {
            Some(count @ ..0) if exists => repeated_draws(d, count.unsigned_abs())?,
            count => usize::try_from(count.unwrap_or(0)).unwrap_or(usize::MAX),
        },
        repeats: count.is_some_and(|count| count < 0),
        with_values: false,
    };
    let (units, mut allowance) = (d.read_units(), d.allowance_to_reply());
    let Reading { value, out, random } = read::<StoredSet>(d, args[1])?;
    let Some(set) = value else {
        match count {
            Some(_) => out.array(0),
            None => out.null(),
        }
        return Ok(());
    };
    if count.is_none() {
        out.bulk(&set.element(random.below(set.len() as u64) as u32).name);
        return Ok(());
    }
    let lengths = (0..set.len() as u32).map(|number| set.element(number).name.len());
    draw.take_memory(&mut allowance, (set.len(), set.text_bytes()), lengths)?;
    out.array(draw.replied(set.len()));
    let Some(mut random) = draw.long(units, (set.len(), set.text_bytes()), random) else {
        at_once(reply_drawn(set, draw, random, out, &mut Pace::endless()));
        return Ok(());
    };
    let view = long::view(d, args[1]);
    long::reply_from_view(d, view, async move |set: &StoredSet, out, pace| {
        let _in_use = allowance;
        reply_drawn(set, draw, &mut random, out, pace).await;
    })
}

/// Replies the names of random elements, in random order.
async fn reply_drawn(
    set: &VectorSet,
    draw: Draw,
    random: &mut Random,
    out: &mut Output,
    pace: &mut Pace,
) {
    let (len, count) = (set.len(), draw.replied(set.len()));
    let mut chosen = Vec::new();
    if !draw.repeats {
        chosen.reserve_exact(count);
        let (all, nth) = ((0..len as u32, len), Some(|at| Some(at as u32)));
        let choose = |number| {
            chosen.push(number);
            0
        };
        draw::distinct(count, random, all, nth, pace, choose).await;
    }
    for _ in 0..count {
        let number = match draw.repeats {
            true => random.below(len as u64) as u32,
            false => chosen.swap_remove(random.below(chosen.len() as u64) as usize),
        };
        let name = &set.element(number).name;
        out.bulk(name);
        pace.spend_on(2 * LOOKUP, name).await;
    }
}

/// One end of a range of names: the name, and whether it belongs to the range. `None` for `-` and `+`.
type Bound<'a> = Option<(&'a [u8], bool)>;

fn bound<'a>(word: &'a [u8], open: &[u8], error: &'static str) -> Result<Bound<'a>, CommandError> {
    match word {
        [b'[', name @ ..] if !name.is_empty() => Ok(Some((name, true))),
        [b'(', name @ ..] if !name.is_empty() => Ok(Some((name, false))),
        _ if word == open => Ok(None),
        b"-" | b"+" => Err(CommandError::fixed(
            "ERR '-' can only be used as first argument, '+' only as second",
        )),
        _ => Err(CommandError::fixed(error)),
    }
}

/// `VRANGE key start end [count]`. <https://redis.io/commands/vrange/>
pub(crate) fn vrange(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let count = match &args[4..] {
        [] => -1,
        [count] => integer(count).map_err(|_| CommandError::fixed("ERR invalid COUNT value"))?,
        _ => return Err(CommandError::wrong_arity("VRANGE")),
    };
    let count = usize::try_from(count).unwrap_or(usize::MAX);
    let start = bound(args[2], b"-", "ERR invalid start range format");
    let end = bound(args[3], b"+", "ERR invalid end range format");
    // A wrong format is reported before a sign in the wrong place.
    let (start, end) = match (start, end) {
        (Err(_), Err(end)) if matches!(args[2], b"-" | b"+") => return Err(end),
        (start, end) => (start?, end?),
    };
    let units = d.read_units();
    let Reading { value, out, .. } = read::<StoredSet>(d, args[1])?;
    let Some(set) = value else {
        out.array(0);
        return Ok(());
    };
    let most = units / (LOOKUP + set.text_bytes() / set.len().max(1) / BYTES_PER_UNIT);
    let names: Vec<_> = (names_between(set, start, end).take(count.min(most + 1))).collect();
    if names.len() <= most {
        out.bulks(names);
        return Ok(());
    }
    let [start, end] = [start, end].map(|b| b.map(|(name, belongs)| (name.to_vec(), belongs)));
    let view = long::view(d, args[1]);
    long::reply_from_view(d, view, async move |set: &StoredSet, out, pace| {
        let [start, end] = [&start, &end].map(|b| b.as_ref().map(|b| (&b.0[..], b.1)));
        let (mut names, mut len) = (out.blank(), 0);
        for name in names_between(set, start, end).take(count) {
            names.bulk(name);
            len += 1;
            pace.spend_on(LOOKUP, name).await;
        }
        out.array(len);
        out.append(names);
    })
}

fn names_between<'a>(
    set: &'a VectorSet,
    start: Bound<'a>,
    end: Bound<'a>,
) -> impl Iterator<Item = &'a Name> {
    let (first, includes_first) = start.unwrap_or((b"", true));
    set.names_from(first)
        .skip_while(move |name| !includes_first && ***name == *first)
        .take_while(move |name| match end {
            Some((end, true)) => ***name <= *end,
            Some((end, false)) => ***name < *end,
            None => true,
        })
}
