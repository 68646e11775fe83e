//! RESTORE: a key's value from the serialized form that DUMP replies.

use alloc::format;

use super::dataset::{self, Building, Limits};
use crate::config::NotifyEvents;
use crate::data::allowance::Allowance;
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::pace::{LOOKUP, Pace};
use crate::data::string::integer;
use crate::data::{access, long};
use crate::data_type::Types;
use crate::rdb::dump::{DumpError, Part, Unpacking, describe_unknown};
use crate::store::{Deadline, OwnedValue};
use crate::value::number::ItoaBuffer;

/// Bytes of a payload that are decoded in a unit of work, and that are checksummed in one.
const DECODED_PER_UNIT: usize = 4;
const SUMMED_PER_UNIT: usize = 32;

/// The decoder gets at most this many bytes at a time.
const PIECE_BYTES: usize = 32 << 10;

/// The options of RESTORE.
#[derive(Default)]
struct Options {
    replace: bool,
    absolute: bool,
    idle_s: Option<u64>,
    frequency: Option<u8>,
}

impl Options {
    fn parse(mut words: &[&[u8]]) -> Result<Options, CommandError> {
        let mut o = Options::default();
        while let [word, rest @ ..] = words {
            let is = |name: &str| word.eq_ignore_ascii_case(name.as_bytes());
            words = rest;
            match rest {
                _ if is("replace") => o.replace = true,
                _ if is("absttl") => o.absolute = true,
                [idle, rest @ ..] if is("idletime") && o.frequency.is_none() => {
                    let idle = u64::try_from(integer(idle)?);
                    o.idle_s = Some(idle.map_err(|_| {
                        CommandError::fixed("ERR Invalid IDLETIME value, must be >= 0")
                    })?);
                    words = rest;
                }
                [frequency, rest @ ..] if is("freq") && o.idle_s.is_none() => {
                    let frequency = u8::try_from(integer(frequency)?);
                    o.frequency = Some(frequency.map_err(|_| {
                        CommandError::fixed("ERR Invalid FREQ value, must be >= 0 and <= 255")
                    })?);
                    words = rest;
                }
                _ => return Err(CommandError::SYNTAX),
            }
        }
        Ok(o)
    }
}

/// Decodes a payload; it also fails if it exceeds the allowance. After an error, `building` may have a part of the value.
async fn decode(
    payload: &[u8],
    types: Types,
    verifies: bool,
    limits: &Limits,
    (building, allowance): (&mut Building, &mut Allowance),
    pace: &mut Pace,
) -> Result<OwnedValue, DumpError> {
    let mut unpacking = Unpacking::new(payload, types)?;
    while verifies && !unpacking.verify(pace.left().saturating_mul(SUMMED_PER_UNIT))? {
        pace.end_step().await;
    }
    loop {
        let bytes = PIECE_BYTES.min(pace.left().saturating_mul(DECODED_PER_UNIT));
        let part = unpacking.next(bytes)?;
        let needed = building.memory().max(unpacking.expanded_bytes() as usize);
        allowance.grow_to(needed).map_err(|_| DumpError::Format)?;
        match part {
            Part::Nothing => pace.spend(bytes / DECODED_PER_UNIT).await,
            Part::Elements(value, left) => {
                let len = building.len();
                let is_list = matches!(value, crate::rdb::Value::List(_));
                (building.add(value, left, limits)).map_err(|_| DumpError::Format)?;
                let each = if is_list { 1 } else { 2 * LOOKUP };
                pace.spend((building.len() - len) * each).await;
            }
            Part::Last(Some(value)) if building.len() == 0 => {
                return dataset::decode_value(value, limits).map_err(|_| DumpError::Format);
            }
            Part::Last(value) => {
                if let Some(value) = value {
                    (building.add(value, 0, limits)).map_err(|_| DumpError::Format)?;
                }
                return building.take().map(Into::into).ok_or(DumpError::Format);
            }
        }
    }
}

/// `RESTORE key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]`.
/// <https://redis.io/commands/restore/>
pub fn restore(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let o = Options::parse(&args[4..])?;
    let key = d.first_key(args[1]);
    if !o.replace && d.lookup_no_stats(key).is_some() {
        return Err(CommandError::fixed(
            "BUSYKEY Target key name already exists.",
        ));
    }
    let ttl = u64::try_from(integer(args[2])?)
        .map_err(|_| CommandError::fixed("ERR Invalid TTL value, must be >= 0"))?;
    let (limits, verifies) = (
        Limits::new(d.config, &d.keyspace.store),
        !d.config.skip_checksums,
    );
    let types = d.keyspace.types;
    let is_long = args[3].len() / DECODED_PER_UNIT > d.write_units();
    let mut allowance = d.allowance_to_store().beyond(args[3].len());
    let decoded = long::decode(d, (args, 3), is_long, async move |payload, pace| {
        let mut building = Building::default();
        let value = decode(
            payload,
            types,
            verifies,
            &limits,
            (&mut building, &mut allowance),
            pace,
        )
        .await;
        if let Some(unused) = building.take() {
            pace.free(unused).await;
        }
        if allowance.is_exceeded() {
            return Err(allowance.refusal());
        }
        value.map_err(|error| {
            CommandError::text(match (error, describe_unknown(payload, types)) {
                (DumpError::Format, Some(what)) => format!("ERR {error}: {what}"),
                _ => format!("ERR {error}"),
            })
        })
    })?;
    let Some(value) = decoded else {
        return Ok(());
    };
    // (Without REPLACE, an existing key was refused above; an expired one is replaced.)
    let replaced = d.keyspace.store.find(d.db, key);
    let old_type = replaced.map(|place| d.value(place).type_name());
    let is_blessed = replaced.is_some_and(|place| d.keyspace.store.entry(d.db, place).is_blessed());
    if let Some(place) = replaced {
        d.keyspace.store.delete(d.db, key, place);
    }
    const LAST: u64 = i64::MAX as u64;
    let at = match (ttl, o.absolute) {
        (0, _) => None,
        (at, true) => Some(at),
        // (A deadline beyond the maximum counts as past, as in Redis.)
        (span, false) => Some(match span.saturating_add(d.now.unix_ms()) {
            at @ ..=LAST => at,
            _ => 0,
        }),
    };
    if at.is_some_and(|at| at <= d.now.unix_ms()) && d.obeys_past_deadlines() {
        if replaced.is_some() {
            let verb: &[u8] = if d.config.lazyfree_lazy_server_del {
                b"UNLINK"
            } else {
                b"DEL"
            };
            d.keyspace.effects.instead(d.db, &[verb, args[1]]);
            d.keyspace.effects.dirty += 1;
            d.notify(NotifyEvents::GENERIC, "del", key.bytes);
        }
        d.out.ok();
        return Ok(());
    }
    d.notify_new(d.db, key);
    let access = access::loaded(d.config, d.now, o.idle_s, o.frequency);
    let value = value.as_value();
    let deadline = at.map_or(Deadline::Clear, Deadline::At);
    let place = d.set((key, None), value, deadline, access);
    d.keyspace.store.set_blessed(d.db, key, place, is_blessed);
    d.notify(NotifyEvents::GENERIC, "restore", key.bytes);
    if let Some(old) = old_type {
        d.notify_overwritten(d.db, key, [old, d.value(place).type_name()]);
    }
    if let (Some(at), false) = (at, o.absolute) {
        let at = ItoaBuffer::new(at as i64);
        let mut words = args.to_vec();
        words[2] = &at;
        words.push(b"ABSTTL");
        d.keyspace.effects.instead(d.db, &words);
    }
    d.out.ok();
    Ok(())
}
