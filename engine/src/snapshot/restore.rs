//! RESTORE: a key's value from the serialized form that DUMP replies.

use super::dataset::{self, Building, Limits};
use crate::config::NotifyEvents;
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::pace::{LOOKUP, Pace};
use crate::data::string::integer;
use crate::data::{access, long};
use crate::rdb::dump::{DumpError, Part, Unpacking};
use crate::store::{Deadline, OwnedValue, Value};
use crate::value::number::ItoaBuffer;

/// Bytes of a payload that are decoded in a unit of work, and that are checksummed in one.
const DECODED_PER_UNIT: usize = 4;
const SUMMED_PER_UNIT: usize = 32;

/// The decoder gets at most so many bytes at a time.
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

/// Decodes a payload. After an error, `building` may have a part of the value.
async fn decode(
    payload: &[u8],
    verifies: bool,
    limits: &Limits,
    building: &mut Building,
    pace: &mut Pace,
) -> Result<OwnedValue, DumpError> {
    let mut unpacking = Unpacking::new(payload)?;
    while verifies && !unpacking.verify(pace.left().saturating_mul(SUMMED_PER_UNIT))? {
        pace.end_step().await;
    }
    loop {
        let bytes = PIECE_BYTES.min(pace.left().saturating_mul(DECODED_PER_UNIT));
        match unpacking.next(bytes)? {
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
pub(crate) fn restore(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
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
    let is_long = args[3].len() / DECODED_PER_UNIT > d.write_units();
    let decoded = long::decode(d, (args, 3), is_long, async move |payload, pace| {
        let mut building = Building::default();
        let value = decode(payload, verifies, &limits, &mut building, pace).await;
        if let Some(unused) = building.take() {
            pace.free(unused).await;
        }
        value.map_err(|error| CommandError::text(alloc::format!("ERR {error}")))
    })?;
    let Some(value) = decoded else {
        return Ok(());
    };
    // (Without REPLACE, an existing key was refused above; an expired one is replaced.)
    let replaced = d.keyspace.store.find(d.db, key);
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
            d.changed(key.bytes);
            d.notify(NotifyEvents::GENERIC, "del", key.bytes);
        }
        d.out.ok();
        return Ok(());
    }
    d.notify_new(d.db, key);
    let access = access::loaded(d.config, d.now, o.idle_s, o.frequency);
    let value = match &value {
        OwnedValue::Bytes(bytes) => Value::Bytes(bytes),
        other => other.as_value(),
    };
    let deadline = at.map_or(Deadline::Clear, Deadline::At);
    d.keyspace.store.set(d.db, key, value, deadline, access);
    d.changed(key.bytes);
    d.notify(NotifyEvents::GENERIC, "restore", key.bytes);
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

#[cfg(test)]
mod tests {
    use crate::resp;
    use crate::testing::*;

    #[test]
    fn overflowing_ttl_has_expired() {
        let mut engine = engine();
        run(&mut engine, "SET k v");
        for (span, there) in [("9223372036854775807", ":0"), ("1000", ":1")] {
            let restore =
                alloc::format!("redis.call('restore','r',{span:?},redis.call('dump','k'))");
            let eval = alloc::format!("EVAL \"return {}\" 0", restore.replace('"', "'"));
            assert_eq!(run(&mut engine, &eval), "+OK");
            assert_eq!(run(&mut engine, "EXISTS r"), there);
        }
    }

    /// A dumped value is restored with the same digest in another engine; damaged payloads are refused.
    #[test]
    fn dump_and_restore_round_trip() {
        let (mut here, mut there) = (engine(), engine());
        let values = [
            "SET k hello",
            "SET k 12345",
            "RPUSH k a b 3",
            "SADD k 1 2 3",
            "SADD k a b c",
            "ZADD k 1 a 2.5 b",
            "HSET k f v g w",
            "XADD k 1-1 f v",
        ];
        for command in values {
            run(&mut here, "DEL k");
            run(&mut here, command);
            let mut request = alloc::vec::Vec::new();
            crate::resp::write_command(&mut request, &[b"DUMP", b"k"]);
            let reads = [(conn(), &request[..])];
            let mut turn = here.receive(&reads);
            while turn.step(NOW) {}
            drop(turn);
            while here.poll_effect().is_some() {}
            while here.poll_output().is_some() {}
            let reply: alloc::vec::Vec<u8> = here.output(conn()).flatten().copied().collect();
            here.sent(conn(), reply.len());
            let start = reply.iter().position(|&b| b == b'\n').unwrap() + 1;
            let payload = &reply[start..reply.len() - 2];
            let quoted: alloc::string::String = payload
                .iter()
                .map(|b| alloc::format!("\\x{b:02x}"))
                .collect();
            assert!(resp::split_words(alloc::format!("\"{quoted}\"").as_bytes()).is_some());
            let restored = run(
                &mut there,
                &alloc::format!("RESTORE k 0 \"{quoted}\" REPLACE"),
            );
            assert_eq!(restored, "+OK", "{command}");
            let digest = "DEBUG DIGEST-VALUE k";
            here.parts.config.enable_debug_command = crate::config::ProtectedAction::Yes;
            there.parts.config.enable_debug_command = crate::config::ProtectedAction::Yes;
            assert_eq!(run(&mut here, digest), run(&mut there, digest), "{command}");
            let busy = run(&mut there, &alloc::format!("RESTORE k 0 \"{quoted}\""));
            assert_eq!(busy, "-BUSYKEY Target key name already exists.");
            let cut = &quoted[..quoted.len() - 4];
            let refused = run(&mut there, &alloc::format!("RESTORE l 0 \"{cut}\""));
            assert_eq!(refused, "-ERR DUMP payload version or checksum are wrong");
            let (reply, effects) = run_and_journal(
                &mut there,
                NOW,
                &alloc::format!("RESTORE t 1000 \"{quoted}\" REPLACE"),
            );
            assert_eq!(reply, "+OK");
            assert!(effects[0].contains("1700000001000") && effects[0].ends_with("ABSTTL"));
            run(&mut there, "DEL t");
        }
        assert_eq!(run(&mut there, "DUMP none"), "$-1");
        assert_eq!(
            run(&mut there, "RESTORE n -1 x"),
            "-ERR Invalid TTL value, must be >= 0"
        );
    }
}
