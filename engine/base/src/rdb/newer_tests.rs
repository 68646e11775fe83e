//! Files and payloads from servers newer than Redis 7.2.

use super::dump::{self, DumpError, restore};
use super::{
    Decoder, Encoder, Event, Header, Options, Origin, RdbErrorKind, Value, ValueView, checksum,
};
use crate::value::hash::Hash;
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
    assert_eq!(kind(b"VALKEY081"), RdbErrorKind::Version(81));
    assert_eq!(kind(b"REDIS0080"), RdbErrorKind::Version(80));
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
    assert_eq!(
        restore(&with_footer(&body, 15), &[]),
        Err(DumpError::Footer)
    );
    assert_eq!(
        restore(&with_footer(&body, 79), &[]),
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
    encoder.with_times_for_valkey();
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
