//! XCFGSET and XIDMPRECORD: settings and contents of what a stream remembers of its producers' messages.

use alloc::boxed::Box;

use super::{edit, strict_id};
use crate::config::DataConfig;
use crate::data::collection;
use crate::data::collection::find;
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::string::integer;
use crate::store::Place;
use crate::value::stream::{Idempotency, MessageKey, Stream};

/// The state of a stream that has not remembered anything yet.
pub(super) fn unused(config: &DataConfig) -> Idempotency {
    Idempotency::new(config.stream_idmp_duration, config.stream_idmp_maxsize)
}

/// What a stream remembers.
pub(super) fn of<'s>(stream: &'s mut Stream, config: &DataConfig) -> &'s mut Idempotency {
    let idempotency = &mut stream.idempotency;
    idempotency.get_or_insert_with(|| Box::new(unused(config)))
}

fn existing<'d>(d: &'d mut Data<'_>, key: &[u8]) -> Result<(Place, &'d Stream), CommandError> {
    let key = d.first_key(key);
    let place = find::<Stream>(d, key)?.ok_or(CommandError::NO_SUCH_KEY)?;
    Ok((place, collection::of(d.value(place))?))
}

/// Parses the value of an option, which may be given once.
fn setting(
    old: Option<u64>,
    value: &[u8],
    most: u64,
    (repeated, range): (&'static str, &'static str),
) -> Result<Option<u64>, CommandError> {
    if old.is_some() {
        return Err(CommandError::fixed(repeated));
    }
    let value = u64::try_from(integer(value)?).ok();
    let value = value.filter(|value| (1..=most).contains(value));
    value.ok_or(CommandError::fixed(range)).map(Some)
}

/// `XCFGSET key [IDMP-DURATION seconds] [IDMP-MAXSIZE count]`. <https://redis.io/commands/xcfgset/>
pub fn xcfgset(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let unused = unused(d.config);
    let (place, stream) = existing(d, args[1])?;
    let (mut duration_s, mut max_size) = (None, None);
    let old = stream.idempotency.as_deref().unwrap_or(&unused);
    let old = (old.duration_s, old.max_size);
    let mut words = args[2..].iter();
    while let Some(word) = words.next() {
        match words.next() {
            Some(value) if word.eq_ignore_ascii_case(b"idmp-duration") => {
                let errors = (
                    "ERR IDMP-DURATION specified multiple times",
                    "ERR IDMP-DURATION must be between 1 and 86400 seconds",
                );
                duration_s = setting(duration_s, value, 86_400, errors)?;
            }
            Some(value) if word.eq_ignore_ascii_case(b"idmp-maxsize") => {
                let errors = (
                    "ERR IDMP-MAXSIZE specified multiple times",
                    "ERR IDMP-MAXSIZE must be between 1 and 10000 entries",
                );
                max_size = setting(max_size, value, 10_000, errors)?;
            }
            _ => return Err(CommandError::SYNTAX),
        }
    }
    if duration_s.is_none() && max_size.is_none() {
        return Err(CommandError::fixed(
            "ERR At least one parameter must be specified",
        ));
    }
    let new = (duration_s.unwrap_or(old.0), max_size.unwrap_or(old.1));
    if new != old {
        let (key, config) = (d.first_key(args[1]), d.config);
        edit(d, key, place, |stream, _, _| {
            of(stream, config).configure(new.0, new.1);
        });
        d.keyspace.effects.dirty += 1;
    }
    d.out.ok();
    Ok(())
}

/// `XIDMPRECORD key producer message id`. <https://redis.io/commands/xidmprecord/>
pub fn xidmprecord(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let id = strict_id(args[4])?;
    let message = MessageKey {
        producer: args[2],
        message: args[3],
    };
    let now_ms = d.now.unix_ms();
    let (place, stream) = existing(d, args[1])?;
    if message.producer.is_empty() {
        return Err(CommandError::fixed("ERR producer ID must be non-empty"));
    }
    if message.message.is_empty() {
        return Err(CommandError::fixed("ERR idempotent ID must be non-empty"));
    }
    if stream.entries.get(id).is_none() {
        return Err(CommandError::fixed("ERR No such message in stream"));
    }
    let idempotency = stream.idempotency.as_deref();
    match idempotency.and_then(|idempotency| idempotency.find(message, now_ms)) {
        Some(known) if known == id => {}
        Some(_) => {
            return Err(CommandError::fixed(
                "ERR IID already exists for this producer with a different stream ID",
            ));
        }
        None => {
            let (key, config) = (d.first_key(args[1]), d.config);
            edit(d, key, place, |stream, _, _| {
                let idempotency = of(stream, config);
                idempotency.record(message, id, now_ms);
                idempotency.added += 1;
            });
            d.keyspace.effects.dirty += 1;
        }
    }
    d.out.ok();
    Ok(())
}
