//! The commands `BF.…`. Those that cuckoo filters have, too, are in [`crate::filter`].

use alloc::format;
use alloc::string::String;

use reprise_base::config::{DataConfig, ErrorRate};
use reprise_base::resp::Output;
use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::collection::{find, of, put, read};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::{after, is, wrong_arity};
use reprise_keyspace::store::{Key, Place};
use reprise_value::number::{parse_f64, parse_i64};

use super::{AddError, Bloom, HASHES_OF_64_BITS, NONSCALING, Settings};
use crate::command::{existing, natural, reply_figures, was_accepted};
use crate::filter::{self, CAPACITY_MAX, EXPANSION_MAX, Filter, NOT_FOUND, TOO_LARGE};
use crate::sub_filters::Refusal;

const BAD_DATA: CommandError = CommandError::fixed("ERR received bad data");

impl Settings {
    fn of(config: &DataConfig) -> Settings {
        Settings {
            capacity: config.bf_initial_size,
            error_rate: config.bf_error_rate.0,
            expansion: config.bf_expansion_factor,
            scales: config.bf_expansion_factor > 0,
        }
    }

    fn make(self, allowance: &mut Allowance) -> Result<Bloom, CommandError> {
        Bloom::new(self, allowance).map_err(|_| TOO_LARGE)
    }
}

fn valid_rate(rate: f64) -> Option<f64> {
    (rate > 0.0 && rate < 1.0).then_some(rate.min(ErrorRate::MAX))
}

fn valid_capacity(word: &[u8]) -> Option<u64> {
    natural(word).filter(|capacity| (1..=CAPACITY_MAX).contains(capacity))
}

fn valid_expansion(word: &[u8]) -> Option<u32> {
    Some(natural(word).filter(|expansion| *expansion <= EXPANSION_MAX)? as u32)
}

/// `BF.RESERVE key error_rate capacity [EXPANSION expansion] [NONSCALING]`. <https://redis.io/commands/bf.reserve/>
pub(crate) fn reserve(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if args.len() > 7 {
        return Err(wrong_arity(args));
    }
    let mut settings = Settings::of(d.config);
    let rate = parse_f64(args[2]).ok_or(CommandError::fixed("ERR bad error rate"))?;
    settings.error_rate = valid_rate(rate).ok_or(CommandError::fixed(
        "ERR error rate must be in the range (0.000000, 1.000000)",
    ))?;
    parse_i64(args[3]).ok_or(CommandError::fixed("ERR bad capacity"))?;
    settings.capacity = valid_capacity(args[3]).ok_or(CommandError::fixed(
        "ERR capacity must be in the range [1, 1073741824]",
    ))?;
    let is_nonscaling = after(&args[4..], "nonscaling").is_some();
    settings.scales &= !is_nonscaling;
    if let Some(rest) = after(&args[4..], "expansion") {
        let word = (rest.first()).ok_or(CommandError::fixed("ERR no expansion"))?;
        let expands = parse_i64(word).ok_or(CommandError::fixed("ERR bad expansion"))? != 0;
        if expands && !settings.scales && (is_nonscaling || !was_accepted(d)) {
            return Err(CommandError::fixed("Nonscaling filters cannot expand"));
        }
        settings.scales = expands;
        settings.expansion = valid_expansion(word).ok_or(CommandError::fixed(
            "ERR expansion must be in the range [0, 32768]",
        ))?;
    }
    filter::reserve(d, args[1], |allowance| settings.make(allowance))
}

#[cold]
fn create(d: &mut Data<'_>, key: Key<'_>, settings: Settings) -> Result<Place, CommandError> {
    let bloom = filter::make(d, |allowance| settings.make(allowance))?;
    Ok(filter::create(d, key, bloom))
}

fn reply_added(out: &mut Output, result: Result<bool, AddError>) {
    match result {
        Ok(is_new) => out.boolean(is_new),
        Err(AddError::Full) => out.error("ERR non scaling filter is full"),
        Err(AddError::CannotGrow(_)) => out.error("ERR problem inserting into filter"),
    }
}

/// `BF.ADD key item`. <https://redis.io/commands/bf.add/>
pub(crate) fn add(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let place = match find::<Bloom>(d, key)? {
        Some(place) => place,
        None => create(d, key, Settings::of(d.config))?,
    };
    filter::update(d, (key, place), |bloom: &mut Bloom, out, allowance| {
        let result = bloom.add(args[2], allowance);
        reply_added(out, result);
        result == Ok(true)
    })?;
    Ok(())
}

/// `BF.MADD key item [item …]`. <https://redis.io/commands/bf.madd/>
pub(crate) fn madd(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    add_items(d, args, 2, Some(Settings::of(d.config)))
}

/// `BF.INSERT key [CAPACITY capacity] [ERROR error] [EXPANSION expansion] [NOCREATE] [NONSCALING] ITEMS item [item …]`.
/// <https://redis.io/commands/bf.insert/>
///
/// As in Redis, an option is known by the first letters that tell it from the others.
pub(crate) fn insert(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (mut settings, mut creates) = (Settings::of(d.config), true);
    let mut words = args[2..].iter();
    loop {
        let mut next = || words.next().ok_or_else(|| wrong_arity(args));
        let option = next()?;
        match [0, 1, 2].map(|at| option.get(at).map_or(0, u8::to_ascii_lowercase)) {
            [b'i', ..] => break,
            [b'c', ..] => {
                let capacity = valid_capacity(next()?);
                settings.capacity = capacity.ok_or(CommandError::fixed("Bad capacity"))?;
            }
            [b'e', b'r', _] => {
                let rate = parse_f64(next()?).and_then(valid_rate);
                settings.error_rate = rate.ok_or(CommandError::fixed("Bad error rate"))?;
            }
            [b'e', ..] => {
                let expansion = valid_expansion(next()?);
                settings.expansion = expansion.ok_or(CommandError::fixed("Bad expansion"))?;
            }
            [b'n', _, b'c'] => creates = false,
            [b'n', ..] => settings.scales = false,
            _ => return Err(CommandError::fixed("Unknown argument received")),
        }
    }
    settings.scales &= settings.expansion > 0;
    match words.len() {
        0 => Err(wrong_arity(args)),
        items => add_items(d, args, args.len() - items, creates.then_some(settings)),
    }
}

/// Adds the words from `first` on. With `settings`, the filter is created if it does not exist.
fn add_items(
    d: &mut Data<'_>,
    args: &[&[u8]],
    first: usize,
    settings: Option<Settings>,
) -> Outcome {
    let key = d.first_key(args[1]);
    let place = match find::<Bloom>(d, key)? {
        Some(place) => place,
        None => create(d, key, settings.ok_or(NOT_FOUND)?)?,
    };
    let mut refused_at = None;
    let changed = filter::update(d, (key, place), |bloom: &mut Bloom, out, allowance| {
        // The reply ends with the first item for which the filter is full, so its length is not known yet.
        let mut results = smallvec::SmallVec::<_, 64>::new();
        for (at, item) in args.iter().enumerate().skip(first) {
            let result = bloom.add(item, allowance);
            results.push(result);
            match result {
                Err(AddError::Full) => break,
                Err(AddError::CannotGrow(Refusal::Memory)) => _ = refused_at.get_or_insert(at),
                _ => {}
            }
        }
        out.array(results.len());
        results.iter().for_each(|result| reply_added(out, *result));
        results.contains(&Ok(true))
    })?;
    if let Some(at) = refused_at.filter(|_| changed) {
        d.keyspace.effects.instead(d.db, &args[..at]);
    }
    Ok(())
}

/// `BF.CARD key`. <https://redis.io/commands/bf.card/>
pub(crate) fn card(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let reading = read::<Bloom>(d, args[1])?;
    (reading.out).int(reading.value.map_or(0, |bloom| bloom.items) as i64);
    Ok(())
}

/// `BF.INFO key [CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]`. <https://redis.io/commands/bf.info/>
pub(crate) fn info(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    const OPTIONS: [&str; 5] = ["capacity", "size", "filters", "items", "expansion"];
    const EXPANSION: &str = "Expansion rate";
    if args.len() > 3 {
        return Err(wrong_arity(args));
    }
    let (bloom, out) = existing::<Bloom>(d, args[1], NOT_FOUND)?;
    let reply_expansion = |out: &mut Output| match bloom.has(NONSCALING) {
        true => out.null(),
        false => out.int(bloom.expansion.into()),
    };
    let Some(option) = args.get(2) else {
        out.map(OPTIONS.len());
        reply_figures(out, &bloom.figures());
        out.simple(EXPANSION);
        reply_expansion(out);
        return Ok(());
    };
    let index = OPTIONS.iter().position(|name| is(option, name));
    let index = index.ok_or(CommandError::fixed("Invalid information value"))?;
    let figure = bloom.figures().get(index).copied();
    if out.resp3 {
        out.map(1);
        out.simple(figure.map_or(EXPANSION, |(name, _)| name));
    } else {
        out.array(1);
    }
    match figure {
        Some((_, figure)) => out.int(figure as i64),
        None => reply_expansion(out),
    }
    Ok(())
}

/// `BF.DEBUG key`: the sub-filters, as texts.
pub(crate) fn debug(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let [_, key] = args else {
        return Err(wrong_arity(args));
    };
    let (bloom, out) = existing::<Bloom>(d, key, NOT_FOUND)?;
    let width = if bloom.has(HASHES_OF_64_BITS) { 64 } else { 32 };
    out.array(1 + bloom.filters.len());
    out.bulk(format!("size:{}", bloom.items).as_bytes());
    for shape in bloom.filters.iter().map(|filter| &filter.shape) {
        let text = format!(
            "bytes:{} bits:{} hashes:{} hashwidth:{width} capacity:{} size:{} ratio:{}",
            shape.bytes(),
            shape.bits,
            shape.hashes,
            shape.capacity,
            shape.items,
            short_rate(shape.error_rate),
        );
        out.bulk(text.as_bytes());
    }
    Ok(())
}

/// A number between 0 and 1 as C's `%g` writes it.
fn short_rate(rate: f64) -> String {
    let text = format!("{rate:.5e}");
    let (digits, exponent) = text.split_once('e').expect("the format has an exponent");
    match exponent.parse::<i32>() {
        Ok(exponent @ ..-4) => {
            let digits = digits.trim_end_matches('0').trim_end_matches('.');
            format!("{digits}e-{:02}", -exponent)
        }
        _ => format!("{}", text.parse().unwrap_or(rate)),
    }
}

/// `BF.SCANDUMP key iterator`. <https://redis.io/commands/bf.scandump/>
pub(crate) fn scandump(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (bloom, out) = existing::<Bloom>(d, args[1], NOT_FOUND)?;
    let iterator =
        parse_i64(args[2]).ok_or(CommandError::fixed("Second argument must be numeric"))?;
    match bloom.filters.chunk(iterator) {
        Some(chunk) => return filter::reply_range::<Bloom>(d, args[1], iterator, chunk),
        None if iterator == 0 => filter::reply_chunk(out, 1, Some(&bloom.header())),
        None => filter::reply_chunk(out, 0, Some(b"")),
    }
    Ok(())
}

/// `BF.LOADCHUNK key iterator data`. <https://redis.io/commands/bf.loadchunk/>
pub(crate) fn loadchunk(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let iterator =
        parse_i64(args[2]).ok_or(CommandError::fixed("ERR Second argument must be numeric"))?;
    let (key, chunk) = (d.first_key(args[1]), args[3]);
    let Some(place) = find::<Bloom>(d, key)? else {
        if iterator != 1 {
            return Err(NOT_FOUND);
        }
        let bloom = filter::make(d, |allowance| {
            Bloom::of_header(chunk, allowance).ok_or(BAD_DATA)
        })?;
        put(d, key, bloom);
        d.out.ok();
        return Ok(());
    };
    if iterator < (chunk.len() as i64).max(1) {
        return Err(BAD_DATA);
    }
    // The iterator is that of the next chunk.
    let filters = &of::<Bloom>(d.value(place))?.filters;
    let (index, offset) = (filters.locate(iterator - chunk.len() as i64))
        .ok_or(CommandError::fixed("ERR invalid offset - no link found"))?;
    if offset + chunk.len() > filters[index].bytes.len() {
        return Err(CommandError::fixed(
            "ERR invalid chunk - Too big for current filter",
        ));
    }
    filter::load_chunk::<Bloom>(d, (key, place), (index, offset), chunk)
}
