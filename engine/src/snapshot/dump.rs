//! DUMP and RESTORE: a key's value in serialized form, with a checksum.

use alloc::vec::Vec;

use bytes::Bytes;

use super::dataset;
use super::dataset::Limits;
use crate::config::{Config, NotifyEvents, RdbCompatibility};
use crate::data::access;
use crate::data::context::{Data, Overdue};
use crate::data::error::{CommandError, Outcome};
use crate::data::long;
use crate::data::pace::Pace;
use crate::data::string::integer;
use crate::rdb::dump::{Pieces, Shape};
use crate::rdb::{self, ValueView};
use crate::store::{Deadline, EntryRef, Object, OwnedValue, Value, ValueRef};
use crate::value::number::ItoaBuffer;

/// The serialized value that DUMP replies: see [`rdb::dump`].
pub(crate) fn payload(entry: EntryRef<'_>, config: &Config) -> Vec<u8> {
    let compress = config.rdbcompression;
    match entry.value() {
        ValueRef::Inline(bytes) => rdb::dump::dump(ValueView::Str(bytes), compress),
        ValueRef::Int(n) => rdb::dump::dump(ValueView::Int(n), compress),
        ValueRef::Object(Object::Str(bytes)) => rdb::dump::dump(ValueView::Str(bytes), compress),
        ValueRef::Object(Object::List(list)) => rdb::dump::dump(ValueView::List(list), compress),
        ValueRef::Object(Object::Set(set)) => rdb::dump::dump(ValueView::Set(set), compress),
        ValueRef::Object(Object::Stream(stream)) => {
            rdb::dump::dump(ValueView::Stream(stream), compress)
        }
        ValueRef::Object(Object::Vectors(set)) => {
            rdb::dump::dump(ValueView::Vectors(set), compress)
        }
        ValueRef::Object(Object::Hash(hash)) if hash.next_time().is_some() => {
            let reader = match config.rdb_compatibility {
                RdbCompatibility::Redis => rdb::Origin::Redis,
                RdbCompatibility::Valkey => rdb::Origin::Valkey,
            };
            rdb::dump::dump_for(reader, ValueView::HashTimed(hash), compress)
        }
        ValueRef::Object(Object::Hash(hash)) => match hash.as_pack() {
            Some(pack) => rdb::dump::dump(ValueView::HashPack(pack), compress),
            None => {
                let pairs: Vec<(Vec<u8>, Vec<u8>)> = hash
                    .iter()
                    .map(|(f, v)| (f.text().to_vec(), v.text().to_vec()))
                    .collect();
                let pairs = pairs.iter().map(|(f, v)| (&f[..], &v[..]));
                rdb::dump::dump_hash(hash.len() as u64, pairs, compress)
            }
        },
        ValueRef::Object(Object::ZSet(set)) => match set.as_pack() {
            Some(pack) => rdb::dump::dump(ValueView::ZSetPack(pack), compress),
            None => {
                let members = set.slice(0..set.len(), true);
                rdb::dump::dump_zset(set.len() as u64, members, compress)
            }
        },
    }
}

/// `DUMP key`. <https://redis.io/commands/dump/>
pub(crate) fn dump(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let Some(place) = d.look(key) else {
        d.out.null();
        return Ok(());
    };
    if let ValueRef::Object(value) = d.value(place)
        && long::exceeds(d.step_units(), value.len(), value.len(), value.memory())
        && let Some(shape) = shape_of(value)
    {
        let pieces = Pieces::new(shape, d.config.rdbcompression);
        return long::reply(d, &args[1..], async move |values, out, pace| {
            out.bulk_pieces(write_elements(values[0], pieces, pace).await);
            Ok(())
        });
    }
    let payload = payload(d.keyspace.store.entry(d.db, place), d.config);
    d.out.bulk(&payload);
    Ok(())
}

/// The shape of a value that can be dumped element by element.
fn shape_of(value: &Object) -> Option<Shape> {
    match value {
        Object::Hash(hash) if hash.as_table().is_some() && hash.next_time().is_none() => {
            Some(Shape::Hash(hash.len()))
        }
        Object::List(list) => Some(Shape::List(list.nodes())),
        Object::Set(set) if set.as_intset().is_none() => Some(Shape::Set(set.len())),
        Object::ZSet(set) if set.as_pack().is_none() => Some(Shape::ZSet(set.len())),
        _ => None,
    }
}

/// Completes the payload of a value that has a [shape](shape_of).
async fn write_elements(value: Option<&Object>, mut to: Pieces, pace: &mut Pace) -> Vec<Bytes> {
    // Compressing a byte takes as long as copying sixteen.
    let mut wrote = async |to: &mut Pieces, bytes: usize| {
        to.cut();
        pace.spend(3 + bytes / 4).await;
    };
    match value {
        Some(Object::Hash(hash)) => {
            for (field, value) in hash.iter() {
                let (field, value) = (field.text(), value.text());
                to.encoder.pair(&field, &value);
                wrote(&mut to, field.len() + value.len()).await;
            }
        }
        Some(Object::List(list)) => {
            let (mut next, node_bytes) = (Some(0), list.memory_bytes() / list.nodes().max(1));
            while let Some(index) = next {
                next = list.visit_node(index, |node| to.encoder.list_node(node));
                wrote(&mut to, node_bytes).await;
            }
        }
        Some(Object::Set(set)) => {
            for member in set.iter().map(|member| member.text()) {
                to.encoder.element(&member);
                wrote(&mut to, member.len()).await;
            }
        }
        Some(Object::ZSet(set)) => {
            for (member, score) in set.slice(0..set.len(), true) {
                let member = member.text();
                to.encoder.member(&member, score);
                wrote(&mut to, member.len()).await;
            }
        }
        _ => {}
    }
    to.end()
}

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

/// `RESTORE key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]`.
/// <https://redis.io/commands/restore/>
pub(crate) fn restore(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let o = Options::parse(&args[4..])?;
    let key = d.first_key(args[1]);
    if !o.replace && d.seek(key).is_some() {
        return Err(CommandError::fixed(
            "BUSYKEY Target key name already exists.",
        ));
    }
    let ttl = u64::try_from(integer(args[2])?)
        .map_err(|_| CommandError::fixed("ERR Invalid TTL value, must be >= 0"))?;
    let bad_format = || CommandError::fixed("ERR Bad data format");
    let mut unchecked;
    let mut payload = args[3];
    if d.config.skip_checksums {
        unchecked = payload.to_vec();
        if let Some((checked, sum)) = unchecked.split_last_chunk_mut() {
            *sum = rdb::checksum(checked).to_le_bytes();
        }
        payload = &unchecked;
    }
    let value = rdb::dump::restore(payload)
        .map_err(|error| CommandError::text(alloc::format!("ERR {error}")))?;
    let value = dataset::decode_value(value, &Limits::new(d.config, &d.keyspace.store))
        .map_err(|_| bad_format())?;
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
    if at.is_some_and(|at| at <= d.now.unix_ms()) && d.overdue == Overdue::Delete {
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
