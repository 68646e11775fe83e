//! Decoding in batches, with and without strings that were decompressed ahead, compared with decoding event by event.

use super::super::super::{Decompressed, Encoder, Event, Header, Options, RdbError, ValueView};
use super::*;
use crate::value::hash::{self, Hash};
use crate::value::list::{self, List};
use crate::value::set::{self, Set};
use crate::value::zset::ZSet;
use alloc::format;
use alloc::string::ToString;

#[derive(Clone, Copy, PartialEq)]
enum Way {
    Events,
    Batches,
    Helped,
}

#[derive(Debug, Default, PartialEq)]
struct Read {
    events: Vec<Event>,
    error: Option<RdbError>,
    /// The number of events, elements and bytes of each batch.
    batches: Vec<[usize; 3]>,
}

fn read(file: &[u8], step: usize, way: Way) -> Read {
    let mut decoder = Decoder::new(Some(file.len() as u64), true, &[]).in_parts();
    let mut read = Read::default();
    for piece in file.chunks(step) {
        match way {
            Way::Helped => decoder.feed_decompressed(piece, Decompressed::of(piece)),
            Way::Events | Way::Batches => decoder.feed(piece),
        }
        loop {
            if way != Way::Events
                && let Some(batch) = decoder.next_batch()
            {
                let events = batch.keys.len() + usize::from(batch.part.is_some());
                read.batches.push([events, batch.elements, batch.bytes]);
                read.events.extend(events_of(batch));
                continue;
            }
            match decoder.next_event() {
                Ok(Event::NeedMore) => break,
                Ok(event) => read.events.push(event),
                Err(error) => {
                    read.error = Some(error);
                    return read;
                }
            }
        }
    }
    read
}

fn events_of(batch: Batch<'_>) -> impl Iterator<Item = Event> {
    let keys = batch.keys.into_iter().map(move |key| Event::Key {
        db: batch.db,
        key: key.name.to_vec(),
        expire_ms: key.meta.expire_ms,
        idle_s: key.meta.idle_s,
        frequency: key.meta.frequency,
        is_blessed: key.meta.is_blessed,
        value: owned(key.value),
    });
    keys.chain(batch.part.map(|(elements, left)| Event::Part {
        value: owned(BatchValue::Elements(elements)),
        left,
    }))
}

fn owned(value: BatchValue<'_>) -> Value {
    match value {
        BatchValue::Str(bytes) => Value::Str(bytes.into()),
        BatchValue::Int(number) => Value::Int(number),
        BatchValue::HashListpack(bytes) => Value::HashListpack(bytes.into()),
        BatchValue::SetListpack(bytes) => Value::SetListpack(bytes.into()),
        BatchValue::ZSetListpack(bytes) => Value::ZSetListpack(bytes.into()),
        BatchValue::Elements(Elements::Hash(pairs)) => {
            Value::Hash(pairs.iter().map(|&(f, v)| (f.into(), v.into())).collect())
        }
        BatchValue::Elements(Elements::Set(members)) => {
            Value::Set(members.into_iter().map(Vec::from).collect())
        }
        BatchValue::Elements(Elements::ZSet(members)) => {
            Value::ZSet(members.iter().map(|&(m, s)| (m.into(), s)).collect())
        }
        BatchValue::Owned(value) => value,
    }
}

/// Numbers, and texts that compress or do not.
fn text(n: usize) -> Vec<u8> {
    match n % 3 {
        0 => (n * n).to_string(),
        1 => format!("text {n}"),
        _ => format!("{n:0>50}"),
    }
    .into()
}

const LIST_LIMITS: list::Limits = list::Limits {
    fill: 4,
    compress_depth: 0,
    plain_at: list::PLAIN_AT,
};

/// Writes a collection of one of the types that have a small encoding.
fn write_small(encoder: &mut Encoder, key: &[u8], meta: &KeyMeta, n: usize) {
    let limits = hash::Limits {
        max_entries: 128,
        max_value: 64,
        hash_key: (1, 2),
    };
    let set_limits = set::Limits {
        max_intset: 128,
        max_listpack: 128,
        max_value: 64,
        hash_key: (1, 2),
    };
    let (mut hash, mut zset, mut list) = (Hash::new(), ZSet::new(), List::new());
    let (mut set, mut integers) = (Set::new(), Set::new());
    for at in 1..=n % 7 + 1 {
        hash.set(&text(at), &text(n), &limits);
        zset.set(&text(at), at as f64 / 2.0, &limits);
        list.append(&text(at), &LIST_LIMITS);
        set.insert(&text(at), &set_limits);
        integers.insert(&text(at * 3), &set_limits);
    }
    let view = match n % 5 {
        0 => ValueView::HashPack(hash.as_pack().unwrap()),
        1 => ValueView::ZSetPack(zset.as_pack().unwrap()),
        2 => ValueView::List(&list),
        3 => ValueView::Set(&set),
        _ => ValueView::Set(&integers),
    };
    encoder.key(key, meta, view);
}

/// Writes a collection element by element.
fn write_elements(encoder: &mut Encoder, key: &[u8], meta: &KeyMeta, n: usize, len: usize) {
    match n % 3 {
        0 => encoder.hash(key, meta, len as u64),
        1 => encoder.set(key, meta, len as u64),
        _ => encoder.zset(key, meta, len as u64),
    }
    (0..len).for_each(|at| match n % 3 {
        0 => encoder.pair(&text(at), &text(at + 1)),
        1 => encoder.element(&text(at)),
        _ => encoder.member(&text(at), at as f64),
    });
}

fn snapshot(keys: usize, with_large: bool) -> Vec<u8> {
    let mut encoder = Encoder::new(Options::default());
    encoder.begin(&Header {
        redis_version: "7.0.15",
        ctime_s: 1,
        used_memory: 1,
        replication: None,
        aof_base: false,
    });
    encoder.select_db(3, keys as u64, 0);
    for n in 0..keys {
        let key = &text(n / 7 + n);
        let meta = &KeyMeta {
            expire_ms: n.is_multiple_of(4).then_some(n as u64 * 1_000_000),
            idle_s: n.is_multiple_of(3).then_some(n as u64),
            frequency: n.is_multiple_of(5).then_some(7),
            is_blessed: n.is_multiple_of(23),
        };
        match (n % 100, n % 4) {
            (40..43, _) if with_large => {
                let len = [256, 257, 768, 1100][n / 100 % 4];
                write_elements(&mut encoder, key, meta, n, len);
            }
            (70..72, _) if with_large => {
                let long = text(1).repeat([3000, 10_000, 15_000, 25_000][n / 100 % 4]);
                encoder.key(key, meta, ValueView::Str(&long));
            }
            (_, 0) => write_small(&mut encoder, key, meta, n),
            (_, 1) => write_elements(&mut encoder, key, meta, n, n % 5),
            _ => encoder.key(key, meta, ValueView::Str(&text(n))),
        }
    }
    encoder.end();
    encoder.take().to_vec()
}

/// Returns what was read in batches.
fn all_ways_agree(file: &[u8], step: usize) -> Read {
    let (single, batched) = (
        read(file, step, Way::Events),
        read(file, step, Way::Batches),
    );
    assert_eq!(batched.error, single.error);
    assert!(batched.events == single.events);
    assert!(read(file, step, Way::Helped) == batched);
    batched
}

#[test]
fn batches_stand_for_the_same_events() {
    let file = snapshot(400, true);
    for step in [1, 7, 100, 4096, 1 << 20] {
        let read = all_ways_agree(&file, step);
        assert_eq!(read.events.last(), Some(&Event::End { checked: true }));
        let batched: usize = read.batches.iter().map(|[events, ..]| events).sum();
        assert!(step < 4096 || batched > 300, "{batched} in steps of {step}");
    }
    let read = read(&file, file.len(), Way::Batches);
    let is_part = |batch: &&[usize; 3]| batch[..2] == [1, PART_ELEMENTS];
    assert!(read.batches.iter().filter(is_part).count() >= 12);
    assert!(Decompressed::of(&file).len() > 1000);
}

#[test]
fn damage_gives_the_same_events_and_error() {
    let file = snapshot(40, false);
    for at in 0..file.len() {
        let mut damaged = file.clone();
        damaged[at] ^= 1 << (at % 8);
        assert!(all_ways_agree(&damaged, 500).error.is_some(), "{at}");
    }
}

#[test]
fn the_end_is_found_after_a_cut_anywhere() {
    let file = snapshot(4, false);
    for step in 1..file.len() {
        let events = all_ways_agree(&file, step).events;
        assert_eq!(events.last(), Some(&Event::End { checked: true }), "{step}");
    }
}

#[test]
fn strings_that_were_decompressed_ahead_are_not_decompressed_again() {
    for (length, way) in [
        (100, Way::Batches),
        (100, Way::Events),
        (200_000, Way::Events),
    ] {
        // The decoder gets other bytes than the helper, so the result shows who has decompressed them.
        let [ours, theirs] = b"ab".map(|byte| {
            let mut encoder = Encoder::new(Options::default());
            let (meta, value) = (KeyMeta::default(), vec![byte; length]);
            encoder.key(b"key", &meta, ValueView::Str(&value));
            [&encoder.take()[..], &[0; 60_000]].concat()
        });
        let mut decoder = Decoder::new(None, false, &[]);
        decoder.feed(b"REDIS0010");
        assert_eq!(decoder.next_event(), Ok(Event::NeedMore));
        decoder.feed_decompressed(&ours, Decompressed::of(&theirs));
        let event = match way {
            Way::Batches => events_of(decoder.next_batch().unwrap()).next(),
            _ => decoder.next_event().ok(),
        };
        let expected = Value::Str(vec![b'b'; length]);
        core::assert_matches!(event, Some(Event::Key { value, .. }) if value == expected);
    }
}
