//! Commands that go through the paths with a prefix, or through the fields of a path.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use reprise_base::data_type::DataType;
use reprise_base::resp::Output;
use reprise_keyspace::data::collection::{Reading, read};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long;
use reprise_keyspace::data::options::is;
use reprise_keyspace::data::pace::BYTES_PER_UNIT;
use reprise_keyspace::data::scan::cursor_number;
use reprise_value::glob::glob_match;

use crate::fields::{Text, rank};
use crate::path_hash::PathHash;
use crate::words::{self, Words, at_least, once};

/// The cursor of PHPATHSCAN is this, and then the last path in hexadecimal.
const PATH_CURSOR: &str = "1:";

/// `PHPATHCOUNT key [PREFIX prefix]`.
pub(crate) fn phpathcount(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let prefix = match args[2..] {
        [] => b"",
        [word, prefix] if is(word, "PREFIX") => prefix,
        _ => return Err(CommandError::SYNTAX),
    };
    let Reading { value, out, .. } = read::<PathHash>(d, args[1])?;
    if prefix.is_empty() || value.is_none() {
        out.int(value.map_or(0, PathHash::len) as i64);
        return Ok(());
    }
    let prefix = Text::from(prefix);
    long::reply_from(d, args[1], async move |value: &PathHash, out, pace| {
        let mut count = 0;
        for _ in value.with_prefix(&prefix, None) {
            count += 1;
            pace.spend_on(4, &prefix).await;
        }
        out.int(count);
    })
}

/// `PHPATHSCAN key cursor [PREFIX prefix] [COUNT count]`.
pub(crate) fn phpathscan(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (prefix, count) = options(&args[3..], "PREFIX")?;
    let after = match args[2] {
        b"0" => None,
        cursor => Some(path_of(cursor).ok_or(CommandError::fixed("ERR invalid cursor"))?),
    };
    let prefix = prefix.unwrap_or_default();
    if after
        .as_ref()
        .is_some_and(|path| !path.starts_with(&prefix))
    {
        return Err(CommandError::fixed(
            "ERR cursor does not belong to the requested prefix",
        ));
    }
    if read::<PathHash>(d, args[1])?.value.is_none() {
        reply_page(d.out, b"0", 0, Output::default());
        return Ok(());
    }
    long::reply_from(d, args[1], async move |value: &PathHash, out, pace| {
        let mut paths = value.with_prefix(&prefix, after.as_deref());
        let (mut page, mut len, mut last) = (out.blank(), 0, None);
        for (path, _) in paths.by_ref().take(count) {
            page.bulk(path);
            (len, last) = (len + 1, Some(path));
            pace.spend_on(4, path).await;
        }
        let cursor = paths
            .next()
            .and(last)
            .map_or("0".into(), |path| cursor_of(path));
        reply_page(out, cursor.as_bytes(), len, page);
    })
}

/// `PHSCAN key path cursor [MATCH pattern] [COUNT count]`.
pub(crate) fn phscan(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (path, cursor) = (Text::from(args[2]), cursor_number(args[3])?);
    let (pattern, count) = options(&args[4..], "MATCH")?;
    let pattern = pattern.filter(|pattern| **pattern != *b"*");
    let value = read::<PathHash>(d, args[1])?.value;
    if value.and_then(|value| value.get(&path)).is_none() {
        reply_page(d.out, b"0", 0, Output::default());
        return Ok(());
    }
    long::reply_from(d, args[1], async move |value: &PathHash, out, pace| {
        let fields = value.get(&path).expect("it was found");
        let (mut page, mut len, mut last_rank, mut next) = (out.blank(), 0, 0, 0);
        for (met, (name, value)) in fields.iter_from(cursor).enumerate() {
            // No cursor leads between fields of the same rank.
            let previous = core::mem::replace(&mut last_rank, rank(&name));
            if met >= count && !fields.is_packed() && last_rank > previous {
                next = last_rank;
                break;
            }
            if (pattern.as_ref()).is_none_or(|pattern| glob_match(pattern, &name, false)) {
                page.bulk(&name);
                page.bulk(&value);
                len += 2;
            }
            pace.spend(6 + name.len() / 16 + value.len() / BYTES_PER_UNIT)
                .await;
        }
        reply_page(out, format!("{next}").as_bytes(), len, page);
    })
}

/// The value of the option with the name `filter`, and the count.
fn options(mut rest: Words<'_>, filter: &str) -> Result<(Option<Text>, usize), CommandError> {
    const DEFAULT_COUNT: usize = 10;
    let (mut text, mut count) = (None, None);
    while let Some(word) = rest.split_off_first() {
        match words::value(&mut rest)? {
            value if is(word, "COUNT") => once(&mut count, at_least(1, value)?),
            value if is(word, filter) => once(&mut text, value.into()),
            _ => Err(CommandError::SYNTAX),
        }?;
    }
    Ok((text, count.unwrap_or(DEFAULT_COUNT)))
}

fn reply_page(out: &mut Output, cursor: &[u8], len: usize, page: Output) {
    out.array(2);
    out.bulk(cursor);
    out.array(len);
    out.append(page);
}

fn cursor_of(path: &[u8]) -> String {
    let digits = path.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    let digits = digits.filter_map(|digit| char::from_digit(digit.into(), 16));
    PATH_CURSOR.chars().chain(digits).collect()
}

/// Undoes [`cursor_of`].
fn path_of(cursor: &[u8]) -> Option<Vec<u8>> {
    let (pairs, []) = cursor.strip_prefix(PATH_CURSOR.as_bytes())?.as_chunks() else {
        return None;
    };
    let digit = |byte: u8| char::from(byte).to_digit(16);
    let byte = |&[high, low]: &[u8; 2]| Some((digit(high)? << 4 | digit(low)?) as u8);
    pairs.iter().map(byte).collect()
}
