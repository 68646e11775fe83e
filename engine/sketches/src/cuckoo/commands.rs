//! The commands `CF.…`. Those that Bloom filters have, too, are in [`crate::filter`].

use alloc::format;
use core::ops::RangeInclusive;

use reprise_base::config::DataConfig;
use reprise_base::resp::Output;
use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::collection::{find, of, put};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::{after, wrong_arity};
use reprise_keyspace::data::pace::LOOKUP;
use reprise_keyspace::data::{draft, long};
use reprise_keyspace::store::{Key, Place};
use reprise_value::number::parse_i64;

use super::codec::HEADER_BYTES;
use super::{AddError, BUCKET_SIZE_MAX, Cuckoo, Extent, ITERATIONS_MAX, Probe, Settings};
use crate::command::{existing, natural, reply_figures, was_accepted};
use crate::filter::{self, CAPACITY_MAX, EXISTS, EXPANSION_MAX, Filter, NOT_FOUND, TOO_LARGE};
use crate::sub_filters::Refusal;

const BAD_CAPACITY: CommandError = CommandError::fixed("Bad capacity");
const INVALID_POSITION: CommandError = CommandError::fixed("Invalid position");

/// What a client or the directives ask for.
#[derive(Clone, Copy)]
struct Request {
    capacity: u64,
    bucket_size: u64,
    max_iterations: u64,
    expansion: u64,
}

impl Request {
    fn of(config: &DataConfig) -> Request {
        Request {
            capacity: config.cf_initial_size,
            bucket_size: config.cf_bucket_size.into(),
            max_iterations: config.cf_max_iterations.into(),
            expansion: config.cf_expansion_factor.into(),
        }
    }

    fn has_valid_capacity(self) -> bool {
        (2 * self.bucket_size..=CAPACITY_MAX).contains(&self.capacity)
    }

    fn make(self, allowance: &mut Allowance) -> Result<Cuckoo, CommandError> {
        let settings = Settings {
            buckets: (self.capacity / self.bucket_size).next_power_of_two(),
            bucket_size: self.bucket_size,
            max_iterations: self.max_iterations,
            expansion: match self.expansion {
                0 => 0,
                expansion => expansion.next_power_of_two(),
            },
        };
        Cuckoo::new(settings, allowance).map_err(|_| TOO_LARGE)
    }
}

/// A negative one counts as 0, which is out of range, too.
fn capacity(word: &[u8]) -> Result<u64, CommandError> {
    Ok(parse_i64(word).ok_or(BAD_CAPACITY)?.max(0) as u64)
}

/// `CF.RESERVE key capacity [BUCKETSIZE size] [MAXITERATIONS iterations] [EXPANSION expansion]`.
/// <https://redis.io/commands/cf.reserve/>
pub(crate) fn reserve(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if args.len().is_multiple_of(2) {
        return Err(wrong_arity(args));
    }
    let option = |name: &str, range: RangeInclusive<u64>, default: u64| {
        let Some(rest) = after(&args[3..], name) else {
            return Ok(default);
        };
        let word = rest.first().filter(|word| parse_i64(word).is_some());
        let word = word.ok_or_else(|| CommandError::text(format!("Couldn't parse {name}")))?;
        natural(word)
            .filter(|it| range.contains(it))
            .ok_or_else(|| {
                let (least, most) = range.into_inner();
                CommandError::text(format!(
                    "{name}: value must be in the range [{least}, {most}]"
                ))
            })
    };
    let default = Request::of(d.config);
    let request = Request {
        capacity: capacity(args[2])?,
        max_iterations: option("MAXITERATIONS", 1..=ITERATIONS_MAX, default.max_iterations)?,
        bucket_size: option("BUCKETSIZE", 1..=BUCKET_SIZE_MAX, default.bucket_size)?,
        expansion: option("EXPANSION", 0..=EXPANSION_MAX, default.expansion)?,
    };
    if !request.has_valid_capacity() {
        return Err(CommandError::fixed(
            "Capacity must be in the range [2 * BUCKETSIZE, 1073741824]",
        ));
    }
    filter::reserve(d, args[1], |allowance| request.make(allowance))
}

/// The filter to which items are to be added, and whether it is new. With a request, it is created if it does not exist.
fn open(
    d: &mut Data<'_>,
    key: Key<'_>,
    request: Option<Request>,
) -> Result<(Place, bool), CommandError> {
    let check = |d: &Data<'_>, sub_filters: usize| match sub_filters
        < d.config.cf_max_expansions as usize
        || was_accepted(d)
    {
        true => Ok(()),
        false => Err(CommandError::fixed("Maximum expansions reached")),
    };
    if let Some(place) = find::<Cuckoo>(d, key)? {
        check(d, of::<Cuckoo>(d.value(place))?.filters.len())?;
        return Ok((place, false));
    }
    let request = request.ok_or(NOT_FOUND)?;
    if !request.has_valid_capacity() {
        return Err(CommandError::fixed("ERR Could not create filter"));
    }
    check(d, 1)?;
    let cuckoo = filter::make(d, |allowance| request.make(allowance))?;
    Ok((filter::create(d, key, cuckoo), true))
}

/// Whether an item was added: with `NX`, only if the filter did not have it.
type Added = Result<bool, AddError>;

/// Adds the items from `args[first]` on, in steps if they may need many moves. `reply` gets the result for each, and its index.
///
/// Unless an item is added, the command is not journalled, and no client hears of it. If that is for lack of memory, it fails as
/// a whole.
fn add_items<const NX: bool>(
    d: &mut Data<'_>,
    (args, first): (&[&[u8]], usize),
    request: Option<Request>,
    reply: impl Fn(&mut Output, Added, usize) + 'static,
) -> Outcome {
    const NO_ROOM: Added = Err(AddError::CannotGrow(Refusal::Memory));
    let key = d.first_key(args[1]);
    let (place, is_new) = open(d, key, request)?;
    let units = match is_new {
        // (A draft must be the command's first effect.)
        true => 0,
        false => of::<Cuckoo>(d.value(place))?.moving_units(args.len() - first),
    };
    let mut allowance = d.allowance_to_store();
    let add = async move |cuckoo: &mut Cuckoo, w: &mut draft::Writing<'_>| {
        let (mut has_changed, mut refused_at) = (false, None);
        for (at, item) in w.args.iter().enumerate().skip(first) {
            // Replicas get only the items before one for which there is no memory.
            let added = match refused_at {
                Some(_) => NO_ROOM,
                None if NX && cuckoo.contains(item) => Ok(false),
                None => (cuckoo.add(item, &mut allowance, &mut w.pace).await).map(|()| true),
            };
            refused_at = refused_at.or((added == NO_ROOM).then_some(at));
            has_changed |= added == Ok(true);
            reply(w.out, added, at - first);
            w.pace.spend_on(LOOKUP, item).await;
        }
        match refused_at {
            Some(at) if has_changed => w.effects.instead(w.db, &w.args[..at]),
            _ if !has_changed && allowance.is_exceeded() => return Err(allowance.refusal()),
            _ => {}
        }
        Ok(has_changed)
    };
    d.counted(|d| {
        let result = draft::edit(d, args, (key, place), units, add).unwrap_or(Ok(false));
        let changes = usize::from(matches!(result, Ok(true)));
        (result.map(drop), changes)
    })
}

/// `CF.ADD key item`, and `CF.ADDNX`. <https://redis.io/commands/cf.add/>
pub(crate) fn add<const NX: bool>(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let request = Some(Request::of(d.config));
    add_items::<NX>(d, (args, 2), request, |out, added, _| match added {
        Ok(is_added) => out.boolean(is_added),
        Err(AddError::Full) => out.error("Filter is full"),
        Err(AddError::CannotGrow(_)) => out.error("ERR Insufficient memory"),
    })
}

/// The options of `CF.INSERT`, and the index of its first item. As in Redis, an option is known by its first letter.
fn insert_options(d: &Data<'_>, args: &[&[u8]]) -> Result<(Option<Request>, usize), CommandError> {
    let (mut request, mut creates) = (Request::of(d.config), true);
    let mut words = args[2..].iter();
    loop {
        let mut next = || words.next().ok_or_else(|| wrong_arity(args));
        match next()?.first().map(u8::to_ascii_lowercase) {
            Some(b'i') => break,
            Some(b'c') => {
                request.capacity = capacity(next()?)?;
                if !request.has_valid_capacity() && !was_accepted(d) {
                    return Err(CommandError::fixed(
                        "Capacity must be in the range [cf-bucket-size * 2, 1073741824]",
                    ));
                }
            }
            Some(b'n') => creates = false,
            _ => return Err(CommandError::fixed("Unknown argument received")),
        }
    }
    match words.len() {
        0 => Err(wrong_arity(args)),
        items => Ok((creates.then_some(request), args.len() - items)),
    }
}

/// `CF.INSERT key [CAPACITY capacity] [NOCREATE] ITEMS item [item …]`, and `CF.INSERTNX`.
/// <https://redis.io/commands/cf.insert/>
pub(crate) fn insert<const NX: bool>(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (request, first) = insert_options(d, args)?;
    let count = args.len() - first;
    add_items::<NX>(d, (args, first), request, move |out, added, index| {
        if index == 0 {
            out.array(count);
        }
        match out.resp3 && !NX {
            true => out.boolean(added.is_ok()),
            false => out.int(added.map_or(-1, i64::from)),
        }
    })
}

/// `CF.COUNT key item`. <https://redis.io/commands/cf.count/>
pub(crate) fn count(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    filter::query(d, args[1], |cuckoo: Option<&Cuckoo>, out| {
        out.int(cuckoo.map_or(0, |cuckoo| cuckoo.count(args[2])) as i64);
    })
}

/// `CF.DEL key item`. <https://redis.io/commands/cf.del/>
pub(crate) fn del(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let place = find::<Cuckoo>(d, key).ok().flatten();
    let place = place.ok_or(CommandError::fixed("Not found"))?;
    let (cuckoo, probe) = (of::<Cuckoo>(d.value(place))?, Probe::of(args[2]));
    if !cuckoo.has(probe) {
        d.out.boolean(false);
        return Ok(());
    }
    let is_long = cuckoo.compacts_after_deletion() && cuckoo.compaction_units() > d.write_units();
    let is_done = long::edit(
        d,
        key,
        place,
        is_long,
        async move |it: &mut Cuckoo, pace| {
            it.delete(probe, pace).await;
        },
    );
    if is_done {
        d.out.boolean(true);
    }
    Ok(())
}

/// `CF.COMPACT key`: moves fingerprints to older sub-filters, and frees those that this empties.
///
/// Redis describes it as a read, and we keep its ACL categories. But it changes the filter, so it is a write.
pub(crate) fn compact(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let [_, key] = args else {
        return Err(wrong_arity(args));
    };
    let key = d.first_key(key);
    let place = find::<Cuckoo>(d, key).ok().flatten();
    let place = place.ok_or(CommandError::fixed("Cuckoo filter was not found"))?;
    let is_long = of::<Cuckoo>(d.value(place))?.compaction_units() > d.write_units();
    let is_done = long::edit(d, key, place, is_long, async |it: &mut Cuckoo, pace| {
        it.compact(Extent::All, pace).await;
    });
    if is_done {
        d.out.ok();
    }
    Ok(())
}

/// `CF.INFO key`. <https://redis.io/commands/cf.info/>
pub(crate) fn info(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (cuckoo, out) = existing::<Cuckoo>(d, args[1], NOT_FOUND)?;
    let figures = cuckoo.figures();
    out.map(figures.len());
    reply_figures(out, &figures);
    Ok(())
}

/// `CF.DEBUG key`: nearly the same as one text.
pub(crate) fn debug(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let [_, key] = args else {
        return Err(wrong_arity(args));
    };
    let (cuckoo, out) = existing::<Cuckoo>(d, key, NOT_FOUND)?;
    let text = format!(
        "bktsize:{} buckets:{} items:{} deletes:{} filters:{} max_iterations:{} expansion:{}",
        cuckoo.settings.bucket_size,
        cuckoo.settings.buckets,
        cuckoo.items,
        cuckoo.deletions,
        cuckoo.filters.len(),
        cuckoo.settings.max_iterations,
        cuckoo.settings.expansion,
    );
    out.bulk(text.as_bytes());
    Ok(())
}

/// `CF.SCANDUMP key iterator`. As in Redis, a filter without items has no chunks. <https://redis.io/commands/cf.scandump/>
pub(crate) fn scandump(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let iterator = natural(args[2]).ok_or(INVALID_POSITION)? as i64;
    let (cuckoo, out) = existing::<Cuckoo>(d, args[1], NOT_FOUND)?;
    match cuckoo.filters.chunk(iterator) {
        _ if cuckoo.items == 0 => filter::reply_chunk(out, 0, None),
        Some(chunk) => return filter::reply_range::<Cuckoo>(d, args[1], iterator, chunk),
        None if iterator == 0 => filter::reply_chunk(out, 1, Some(&cuckoo.header())),
        None => filter::reply_chunk(out, 0, None),
    }
    Ok(())
}

/// `CF.LOADCHUNK key iterator data`. <https://redis.io/commands/cf.loadchunk/>
pub(crate) fn loadchunk(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let iterator = parse_i64(args[2]).filter(|iterator| *iterator != 0);
    let iterator = iterator.ok_or(INVALID_POSITION)?;
    let (key, chunk) = (d.first_key(args[1]), args[3]);
    let place = match (find::<Cuckoo>(d, key)?, iterator) {
        (Some(_), 1) => return Err(EXISTS),
        (None, 1) => return load_header(d, key, chunk),
        (place, _) => place.ok_or(NOT_FOUND)?,
    };
    // The iterator is that of the next chunk.
    let filters = &of::<Cuckoo>(d.value(place))?.filters;
    let fits = |(index, offset): &(usize, usize)| {
        !chunk.is_empty() && offset + chunk.len() <= filters[*index].bytes.len()
    };
    let start = filters.locate(iterator.saturating_sub(chunk.len() as i64));
    let start = (start.filter(fits)).ok_or(CommandError::fixed("Couldn't load chunk!"))?;
    filter::load_chunk::<Cuckoo>(d, (key, place), start, chunk)
}

fn load_header(d: &mut Data<'_>, key: Key<'_>, header: &[u8]) -> Outcome {
    if header.len() != HEADER_BYTES {
        return Err(CommandError::fixed("Invalid header"));
    }
    let cuckoo = filter::make(d, |allowance| {
        Cuckoo::of_header(header, allowance).ok_or(CommandError::fixed("Couldn't create filter!"))
    })?;
    put(d, key, cuckoo);
    d.out.ok();
    Ok(())
}
