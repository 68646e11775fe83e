//! Files and payloads from servers newer than Redis 7.2.

use super::dump::{self, DumpError, restore};
use super::{
    Decoder, Encoder, Event, Header, Options, Origin, RdbErrorKind, Value, ValueView, checksum,
};
use crate::value::hash::Hash;
use crate::value::listpack::Listpack;
use alloc::vec;
use alloc::vec::Vec;

const VALKEY: &[u8] = include_bytes!("testdata/valkey-9.1-hash-times.rdb");
const CLUSTER: &[u8] = include_bytes!("testdata/redis-8.0-cluster.rdb");

/// All events but aux fields, up to the end.
fn items(file: &[u8]) -> Result<Vec<Event>, RdbErrorKind> {
    let mut decoder = Decoder::new(Some(file.len() as u64), true, &[]);
    let mut found = Vec::new();
    for byte in file {
        decoder.feed(&[*byte]);
        loop {
            match decoder.next_event().map_err(|error| error.kind)? {
                Event::NeedMore => break,
                Event::Aux { .. } | Event::SelectDb(_) | Event::ResizeDb { .. } => {}
                event => found.push(event),
            }
        }
    }
    Ok(found)
}

fn key(key: &str, value: Value) -> Event {
    Event::Key {
        db: 0,
        key: key.into(),
        expire_ms: None,
        idle_s: None,
        frequency: None,
        is_blessed: false,
        value,
    }
}

fn timed_hash() -> Value {
    Value::HashTimed(vec![
        (b"f".to_vec(), b"v".to_vec(), Some(1_796_279_606_939)),
        (b"g".to_vec(), b"w".to_vec(), None),
    ])
}

#[test]
fn valkey_snapshots_are_decoded() {
    assert_eq!(
        items(VALKEY),
        Ok(vec![
            key("h", timed_hash()),
            key("k", Value::Str(b"v".to_vec())),
            Event::End { checked: true }
        ])
    );
}

#[test]
fn slot_hints_are_skipped() {
    assert_eq!(
        items(CLUSTER),
        Ok(vec![
            key("k", Value::Str(b"v".to_vec())),
            Event::End { checked: true }
        ])
    );
}

#[test]
fn magic_bytes_and_version_must_match() {
    let kind = |head: &[u8]| items(head).unwrap_err();
    assert_eq!(kind(b"VALKEY011"), RdbErrorKind::Version(11));
    assert_eq!(kind(b"VALUE0080"), RdbErrorKind::Signature);
}

/// A payload with this body and a footer of this version.
fn with_footer(body: &[u8], version: u16) -> Vec<u8> {
    let mut payload = body.to_vec();
    payload.extend_from_slice(&version.to_le_bytes());
    let sum = checksum(&payload);
    payload.extend_from_slice(&sum.to_le_bytes());
    payload
}

#[test]
fn the_version_of_a_payload_selects_its_format() {
    let mut body = b"\x16\x02\x01f\x01v".to_vec();
    body.extend_from_slice(&1_796_279_606_939i64.to_le_bytes());
    body.extend_from_slice(b"\x01g\x01w");
    body.extend_from_slice(&(-1i64).to_le_bytes());
    assert_eq!(restore(&with_footer(&body, 80), &[]), Ok(timed_hash()));
    // In payloads of a Redis 7.4 release candidate, the same type number means something else.
    assert_eq!(
        restore(&with_footer(&body, 12), &[]),
        Err(DumpError::Format)
    );
    assert_eq!(restore(&with_footer(&body, 85), &[]), Ok(timed_hash()));
    assert_eq!(
        restore(&with_footer(&body, 1000), &[]),
        Err(DumpError::Footer)
    );
}

#[test]
fn module_data_is_skipped_and_reported() {
    let mut file = b"REDIS0010\xf7\x81".to_vec();
    // "ReJSON-RL" encoded in six bits per character, and version 1.
    let letters = [17u64, 30, 9, 18, 14, 13, 62, 17, 11];
    let number = letters.iter().fold(0, |name, letter| name << 6 | letter) << 10 | 1;
    file.extend_from_slice(&number.to_be_bytes());
    file.extend_from_slice(b"\x02\x01");
    file.extend_from_slice(b"\x01\x05\x02\x40\x80\x03ffff\x04dddddddd\x05\x03str\x05\xc0\x07\x00");
    file.extend_from_slice(b"\x00\x01k\x01v\xff\0\0\0\0\0\0\0\0");
    assert_eq!(
        items(&file),
        Ok(vec![
            Event::ModuleAux {
                module: *b"ReJSON-RL"
            },
            key("k", Value::Str(b"v".to_vec())),
            Event::End { checked: false }
        ])
    );
    // An unknown opcode.
    let at = file
        .windows(5)
        .position(|piece| piece == b"\x04dddd")
        .unwrap();
    file[at] = 6;
    assert!(items(&file).is_err());
}

/// Valkey has its own format for hashes with expiring fields.
#[test]
fn expiring_fields_are_encoded_for_valkey() {
    let pair = |field: &str, time| (field.as_bytes().to_vec(), b"v".to_vec(), time);
    let pairs = vec![pair("a", Some(1004)), pair("b", None)];
    let mut hash = Hash::new();
    let limits = crate::value::hash::Limits {
        max_entries: 10,
        max_value: 64,
        hash_key: (1, 2),
    };
    for (field, value, time) in &pairs {
        hash.set(field, value, &limits);
        hash.set_time(field, *time, limits.hash_key);
    }
    let payload = dump::dump_for(Origin::Valkey, ValueView::HashTimed(&hash), false);
    let (body, footer) = payload.split_at(payload.len() - 10);
    assert_eq!((body[0], &footer[..2]), (22, &[80, 0][..]));
    let Ok(Value::HashTimed(mut read)) = dump::restore(&payload, &[]) else {
        panic!("{payload:?}");
    };
    read.sort();
    assert_eq!(read, pairs);
    let mut encoder = Encoder::new(Options::default());
    encoder.require(Origin::Valkey.version_with_times());
    encoder.begin(&Header {
        redis_version: "7.0.15",
        ctime_s: 0,
        used_memory: 0,
        replication: None,
        aof_base: false,
    });
    assert!(encoder.take().starts_with(b"VALKEY080\xfa"));
}

/// A Valkey snapshot made during a slot import: the data is loaded, and the import is reported.
#[test]
fn slot_imports_are_reported() {
    let mut decoder = Decoder::new(None, false, &[]);
    let job = b"0123456789012345678901234567890123456789";
    let import = [
        b"VALKEY080\xf3\x28",
        &job[..],
        b"\x02\x00\x05\x0a\x40\x64\0\x01k\x01v\xff\0\0\0\0\0\0\0\0",
    ];
    decoder.feed(&import.concat());
    let aux = Event::Aux {
        name: b"slot-import".to_vec(),
        value: b" 0-5 10-100".to_vec(),
    };
    assert_eq!(decoder.next_event(), Ok(aux));
    core::assert_matches!(decoder.next_event(), Ok(Event::Key { .. }));
}

/// A file with these items and a checksum.
fn file(signature: &str, items: &[u8]) -> Vec<u8> {
    let file = [signature.as_bytes(), items, b"\xff"].concat();
    [&file[..], &checksum(&file).to_le_bytes()].concat()
}

#[test]
fn a_later_version_is_loaded_if_its_types_are_known_and_it_has_a_checksum() {
    for (signature, version) in [("REDIS0018", 18), ("VALKEY082", 82)] {
        let mut later = file(signature, b"\0\x01k\x01v");
        let expected = vec![
            key("k", Value::Str("v".into())),
            Event::End { checked: true },
        ];
        assert_eq!(items(&later), Ok(expected));
        let last = |file: &[u8], is_relaxed| {
            // `rdbchecksum no` does not waive it.
            let mut decoder = Decoder::new(None, false, &[]).any_version(is_relaxed);
            decoder.feed(file);
            decoder
                .next_event()
                .and_then(|_| decoder.next_event())
                .map_err(|error| error.kind)
        };
        assert_eq!(last(&later, false), Ok(Event::End { checked: true }));
        later.last_chunk_mut::<8>().unwrap().fill(0);
        assert_eq!(last(&later, false), Err(RdbErrorKind::Unchecked(version)));
        assert_eq!(last(&later, true), Ok(Event::End { checked: false }));
    }
    let unknown = |signature, item: &[u8]| items(&file(signature, item)).unwrap_err();
    assert_eq!(
        unknown("REDIS0018", b"\x28\x01k"),
        RdbErrorKind::UnknownType(40)
    );
    // Redis has these numbers, but Valkey would mean something else.
    assert_eq!(
        unknown("VALKEY082", b"\x18\x01k"),
        RdbErrorKind::UnknownType(24)
    );
    assert_eq!(
        unknown("VALKEY081", b"\xf2\0\x01\x01f"),
        RdbErrorKind::UnknownType(242)
    );
    let (number, name) = (23, "path hash");
    assert_eq!(
        unknown("VALKEY081", b"\x17\x01k"),
        RdbErrorKind::Unsupported { number, name }
    );
}

#[test]
fn a_payload_of_a_later_version_is_loaded_or_refused_by_its_type() {
    assert_eq!(
        restore(&with_footer(b"\0\x01v", 18), &[]),
        Ok(Value::Str("v".into()))
    );
    assert_eq!(
        restore(&with_footer(b"\0\x01v!", 18), &[]),
        Err(DumpError::Format)
    );
    let described = |body: &[u8], version| dump::describe_unknown(&with_footer(body, version), &[]);
    let expected = "a value of the unknown type 40, from RDB version 18";
    assert_eq!(described(b"\x28", 18).as_deref(), Some(expected));
    assert_eq!(described(b"\x28", 17), None);
    let module = described(b"\x07\x81\x6e\x5a\x28\x99\xf9\x6d\xac\x01\x00", 11);
    assert!(module.unwrap().contains("'bloomfltr'"));
}

/// A listpack as a string of a snapshot.
fn packed(entries: &[&str]) -> Vec<u8> {
    let mut list = Listpack::new();
    entries
        .iter()
        .for_each(|entry| list.append(entry.as_bytes()));
    [&[list.bytes().len() as u8], list.bytes()].concat()
}

#[test]
fn hashes_with_templates_are_ordinary_hashes() {
    let hash = || Value::Hash(vec![("a".into(), "1".into()), ("bb".into(), "x".into())]);
    let (template, values) = (
        &b"\xf2\x07\x02\x01a\x02bb"[..],
        &packed(&["7", "1", "x"])[..],
    );
    let both = [
        template,
        b"\x1e\x01k",
        values,
        b"\x20\x01l\x07\xc0\x01\x01x",
    ]
    .concat();
    let expected = vec![
        key("k", hash()),
        key("l", hash()),
        Event::End { checked: true },
    ];
    assert_eq!(items(&file("REDIS0015", &both)), Ok(expected));
    for names in [
        &[b"\0", &packed(&["a", "bb"])[..]].concat()[..],
        b"\x01\x02\x01a\x02bb",
    ] {
        for body in [[b"\x1d", names, values], [b"\x1f", names, b"\x011\x01x"]] {
            assert_eq!(restore(&with_footer(&body.concat(), 15), &[]), Ok(hash()));
        }
    }
    for damaged in [
        [template, template, b""],
        [b"\xf2\x07\x00", b"", b""],
        [template, b"\x1e\x01k", &packed(&["8", "1", "x"])],
        [template, b"\x1e\x01k", &packed(&["7"])],
        [template, b"\x1e\x01k", &packed(&["7", "1"])],
        [template, b"\x1e\x01k", &packed(&["7", "1", "x", "y"])],
    ] {
        let outcome = items(&file("REDIS0015", &damaged.concat()));
        core::assert_matches!(outcome, Err(RdbErrorKind::Corrupt(_)));
    }
}

#[test]
fn sets_with_expiring_members_are_read_in_both_forms() {
    let set = Value::SetTimed(vec![("a".into(), Some(1004)), ("b".into(), None)]);
    let first = 1000_u64.to_le_bytes();
    let read = |kind: u8, rest: &[u8]| {
        restore(&with_footer(&[&[kind][..], &first, rest].concat(), 17), &[])
    };
    assert_eq!(read(34, &packed(&["a", "1004", "b", "0"])), Ok(set.clone()));
    assert_eq!(read(35, b"\x02\x05\x01a\x00\x01b"), Ok(set));
    for damaged in [
        &["a"][..],
        &["a", "x"],
        &["a", "-1"],
        &["a", "281474976710656"],
    ] {
        assert_eq!(read(34, &packed(damaged)), Err(DumpError::Format));
    }
}
