//! GEO commands. Positions are stored as scores of sorted sets: see [`crate::value::geohash`].

mod search;

pub use search::{
    georadius, georadius_keys, georadius_ro, georadiusbymember, georadiusbymember_keys,
    georadiusbymember_ro, geosearch, geosearchstore,
};

use alloc::format;
use alloc::vec::Vec;

use super::collection::{Reading, read};
use super::context::Data;
use super::error::{CommandError, Outcome};
use super::zset;
use crate::resp::Output;
use crate::value::geohash::{
    LATITUDE_MAX, LONGITUDE_MAX, Position, decode, distance, encode, text,
};
use crate::value::number::{ItoaBuffer, parse_f64, write_i64};
use crate::value::zset::ZSet;

/// Parses a longitude and a latitude.
fn parse_position(args: &[&[u8]]) -> Result<Position, CommandError> {
    let number = |arg| parse_f64(arg).ok_or(CommandError::NOT_FLOAT);
    let (longitude, latitude) = (number(args[0])?, number(args[1])?);
    if libm::fabs(longitude) > LONGITUDE_MAX || libm::fabs(latitude) > LATITUDE_MAX {
        return Err(CommandError::text(format!(
            "ERR invalid longitude,latitude pair {longitude:.6},{latitude:.6}"
        )));
    }
    Ok(Position {
        longitude,
        latitude,
    })
}

/// Parses a unit; returns its length in metres.
fn parse_unit(arg: &[u8]) -> Result<f64, CommandError> {
    match arg.to_ascii_lowercase().as_slice() {
        b"m" => Ok(1.0),
        b"km" => Ok(1000.0),
        b"ft" => Ok(0.3048),
        b"mi" => Ok(1609.34),
        _ => Err(CommandError::fixed(
            "ERR unsupported unit provided. please use M, KM, FT, MI",
        )),
    }
}

fn reply_position(out: &mut Output, position: Position) {
    out.array(2);
    out.double(position.longitude);
    out.double(position.latitude);
}

/// Replies a distance with four decimal places.
fn reply_distance(out: &mut Output, distance: f64) {
    let scaled = libm::rint(distance * 10_000.0);
    // A value beyond 64 bits is replied as x86-64 converts it, as in Redis.
    let fits = scaled.abs() < 9.2e18;
    let scaled = if fits { scaled as i64 } else { i64::MIN };
    let mut text = Vec::with_capacity(24);
    if scaled < 0 {
        text.push(b'-');
    }
    let digits = scaled.unsigned_abs();
    write_i64(&mut text, (digits / 10_000) as i64);
    text.extend_from_slice(format!(".{:04}", digits % 10_000).as_bytes());
    out.bulk(&text);
}

/// `GEOADD key [NX|XX] [CH] longitude latitude member [longitude latitude member …]`.
/// <https://redis.io/commands/geoadd/>
pub fn geoadd(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let is = |word: &[u8], name: &[u8]| word.eq_ignore_ascii_case(name);
    let options = args[2..]
        .iter()
        .take_while(|word| is(word, b"nx") || is(word, b"xx") || is(word, b"ch"))
        .count();
    let (options, members) = args[2..].split_at(options);
    let given = |name: &[u8]| options.iter().any(|word| is(word, name));
    if members.len() % 3 != 0 || (given(b"nx") && given(b"xx")) {
        return Err(CommandError::SYNTAX);
    }
    let mut scores = Vec::new();
    for triple in members.as_chunks::<3>().0 {
        let score = encode(parse_position(triple)?);
        scores.push((ItoaBuffer::new(score as i64), triple[2]));
    }
    let mut words: Vec<&[u8]> = alloc::vec![b"zadd", args[1]];
    words.extend_from_slice(options);
    for (score, member) in &scores {
        words.extend([&score[..], member]);
    }
    zset::zadd(d, &words)?;
    if d.keyspace.effects.dirty > 0 {
        d.keyspace.effects.instead(d.db, &words);
    }
    Ok(())
}

/// `GEOHASH key [member …]`. <https://redis.io/commands/geohash/>
pub fn geohash(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<ZSet>(d, args[1])?;
    out.array(args.len() - 2);
    for member in &args[2..] {
        match value.and_then(|set| set.score(member)) {
            Some(score) => out.bulk(&text(decode(score))),
            None => out.null(),
        }
    }
    Ok(())
}

/// `GEOPOS key [member …]`. <https://redis.io/commands/geopos/>
pub fn geopos(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<ZSet>(d, args[1])?;
    out.array(args.len() - 2);
    for member in &args[2..] {
        match value.and_then(|set| set.score(member)) {
            Some(score) => reply_position(out, decode(score)),
            None => out.null_array(),
        }
    }
    Ok(())
}

/// `GEODIST key member1 member2 [M|KM|FT|MI]`. <https://redis.io/commands/geodist/>
pub fn geodist(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let unit = match &args[4..] {
        [] => 1.0,
        [word] => parse_unit(word)?,
        _ => return Err(CommandError::SYNTAX),
    };
    let Reading { value, out, .. } = read::<ZSet>(d, args[1])?;
    let place = |member| value.and_then(|set| set.score(member)).map(decode);
    match (place(args[2]), place(args[3])) {
        (Some(a), Some(b)) => reply_distance(out, distance(a, b) / unit),
        _ => out.null(),
    }
    Ok(())
}
