//! DUMP: a key's value in serialized form, with a checksum.

use alloc::vec::Vec;

use bytes::Bytes;

use crate::config::{DataConfig, RdbCompatibility};
use crate::data::context::Data;
use crate::data::error::Outcome;
use crate::data::long;
use crate::data::pace::Pace;
use crate::data_type::{Purpose, Saving};
use crate::rdb::dump::{Pieces, Shape};
use crate::rdb::{self, StreamPosition, TextPosition, ValueView};
use crate::store::{EntryRef, INLINE_MAX, Object, ValueRef};

/// Whose format a hash with expiring fields gets.
fn reader(config: &DataConfig) -> rdb::Origin {
    match config.rdb_compatibility {
        RdbCompatibility::Redis => rdb::Origin::Redis,
        RdbCompatibility::Valkey => rdb::Origin::Valkey,
    }
}

/// The serialized value of a key that moves to another server: see [`rdb::dump`].
pub fn payload(entry: EntryRef<'_>, config: &DataConfig) -> Vec<u8> {
    payload_for(Purpose::Keep, entry, config)
}

fn payload_for(purpose: Purpose, entry: EntryRef<'_>, config: &DataConfig) -> Vec<u8> {
    let compress = config.rdbcompression;
    entry.read(|value| match value {
        ValueRef::Inline(bytes) => rdb::dump::dump(ValueView::Str(bytes), compress),
        ValueRef::Int(n) => rdb::dump::dump(ValueView::Int(n), compress),
        ValueRef::Object(Object::Str(bytes)) => rdb::dump::dump(ValueView::Str(bytes), compress),
        ValueRef::Object(Object::List(list)) => rdb::dump::dump(ValueView::List(list), compress),
        ValueRef::Object(Object::Set(set)) => rdb::dump::dump(ValueView::Set(set), compress),
        ValueRef::Object(Object::Stream(stream)) => {
            rdb::dump::dump(ValueView::Stream(stream), compress)
        }
        ValueRef::Object(Object::Module(value)) => {
            let mut pieces = Pieces::new(Shape::Registered(value.info()), compress);
            let mut saving = Saving::new(value.clone(), entry.key(), purpose);
            while !saving.step(&mut pieces.encoder, usize::MAX) {}
            pieces.end().concat()
        }
        ValueRef::Object(Object::Hash(hash)) if hash.next_time().is_some() => {
            rdb::dump::dump_for(reader(config), ValueView::HashTimed(hash), compress)
        }
        ValueRef::Object(Object::Hash(hash)) => match hash.to_pack() {
            Some(pack) => rdb::dump::dump(ValueView::HashPack(&pack), compress),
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
    })
}

/// `DUMP key`. <https://redis.io/commands/dump/>
pub fn dump(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let Some(place) = d.lookup_read(key) else {
        d.out.null();
        return Ok(());
    };
    if let ValueRef::Object(value) = d.value(place)
        && long::exceeds(
            d.read_units(),
            value.len(),
            value.len(),
            value.content_bytes(),
        )
        && let Some(shape) = shape_of(value, d.config)
    {
        let (pieces, key) = (
            Pieces::new(shape, d.config.rdbcompression),
            args[1].to_vec(),
        );
        return long::reply(d, &args[1..], async move |values, out, pace| {
            out.bulk_pieces(write_elements(&key, values[0], pieces, pace).await);
            Ok(())
        });
    }
    let payload = payload_for(Purpose::Dump, d.keyspace.store.entry(d.db, place), d.config);
    d.out.bulk(&payload);
    Ok(())
}

/// The shape of a value that can be dumped element by element.
fn shape_of<'a>(value: &'a Object, config: &DataConfig) -> Option<Shape<'a>> {
    match value {
        Object::Str(text) if text.len() > INLINE_MAX => Some(Shape::Text),
        Object::Hash(hash) if hash.as_table().is_some() => Some(match hash.next_time() {
            None => Shape::Hash(hash.len()),
            Some(first_ms) => Shape::TimedHash(hash.len(), first_ms, reader(config)),
        }),
        Object::Stream(stream) => Some(Shape::Stream(stream)),
        Object::Module(value) => Some(Shape::Registered(value.info())),
        Object::List(list) => Some(Shape::List(list.nodes())),
        Object::Set(set) if set.as_intset().is_none() => Some(match set.next_time() {
            None => Shape::Set(set.len()),
            Some(first_ms) => Shape::TimedSet(set.len(), first_ms),
        }),
        Object::ZSet(set) if set.as_pack().is_none() => Some(Shape::ZSet(set.len())),
        Object::Str(_) | Object::Hash(_) | Object::Set(_) | Object::ZSet(_) => None,
    }
}

/// A part of a string, a stream or a registered type takes as long as to compress this many bytes.
const PART_BYTES: usize = 2 << 10;

/// Completes the payload of a value that has a [shape](shape_of).
async fn write_elements(
    key: &[u8],
    value: Option<&Object>,
    mut to: Pieces,
    pace: &mut Pace,
) -> Vec<Bytes> {
    // Compressing a byte takes as long as copying sixteen.
    let mut wrote = async |to: &mut Pieces, bytes: usize| {
        to.cut();
        pace.spend(3 + bytes / 4).await;
    };
    match value {
        Some(Object::Str(text)) => {
            let mut at = TextPosition::of_any_length(text, &to.encoder);
            while !at.step(text, &mut to.encoder) {
                wrote(&mut to, PART_BYTES).await;
            }
        }
        Some(Object::Stream(stream)) => {
            let mut at = StreamPosition::default();
            while !at.step(stream, &mut to.encoder, PART_BYTES / 4) {
                wrote(&mut to, PART_BYTES).await;
            }
        }
        Some(Object::Module(value)) => {
            let mut saving = Saving::new(value.clone(), key, Purpose::Dump);
            while !saving.step(&mut to.encoder, PART_BYTES) {
                wrote(&mut to, PART_BYTES).await;
            }
        }
        Some(Object::Hash(hash)) => {
            let first_ms = hash.next_time();
            for (field, value) in hash.iter() {
                let (field, value) = (field.text(), value.text());
                match first_ms {
                    None => to.encoder.pair(&field, &value),
                    Some(first) => {
                        (to.encoder).timed_pair(&field, &value, hash.time(&field), first)
                    }
                }
                wrote(&mut to, field.len() + value.len()).await;
            }
        }
        Some(Object::List(list)) => {
            let (mut next, node_bytes) = (Some(0), list.content_bytes() / list.nodes().max(1));
            while let Some(index) = next {
                next = list.visit_node(index, |node| to.encoder.list_node(node));
                wrote(&mut to, node_bytes).await;
            }
        }
        Some(Object::Set(set)) => {
            for member in set.iter().map(|member| member.text()) {
                to.encoder.member_of(set, &member);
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
        None => {}
    }
    to.end()
}
