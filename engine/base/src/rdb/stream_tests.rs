//! Streams of all RDB types, and corrupted ones.

use super::*;
use crate::rdb::dump::{DumpError, dump, restore};
use crate::rdb::{Decoder, Event, Header, KeyMeta, Options, Value, ValueView};
use crate::value::stream::{Keep, Limits, NEVER, Trim};
use alloc::format;
use alloc::vec;

/// DUMP of Redis 7.0.15 after:
/// ```text
/// CONFIG SET rdbcompression no
/// CONFIG SET stream-node-max-entries 3
/// XADD d 1-0 field one
/// XADD d 2-0 field 1000
/// XADD d 2-1 other x field y
/// XADD d 3-0 field one
/// XDEL d 3-0
/// XGROUP CREATE d g 0 ENTRIESREAD 0
/// XGROUP CREATE d h 0-5
/// XREADGROUP GROUP g ann COUNT 1 STREAMS d >
/// XREADGROUP GROUP g bob COUNT 1 STREAMS d >
/// XREADGROUP GROUP g bob STREAMS d 0
/// XGROUP CREATECONSUMER d h 42
/// ```
const PAYLOAD: &[u8] =
    b"\x13\x01\x10\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00@LL\x00\x00\x00\
    \x18\x00\x03\x01\x00\x01\x01\x01\x85field\x06\x00\x01\x02\x01\x00\x01\x00\x01\x83one\x04\x04\
    \x01\x02\x01\x01\x01\x00\x01\xc3\xe8\x02\x04\x01\x00\x01\x01\x01\x01\x01\x02\x01\x85other\
    \x06\x81x\x02\x85field\x06\x81y\x02\x08\x01\xff\x03\x03\x00\x01\x00\x03\x00\x04\x02\x01g\x02\
    \x00\x81\xff\xff\xff\xff\xff\xff\xff\xff\x02\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\
    \x00\x00\x00\x00N\x99\x93\xfe\xa1\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\
    \x00\x00\x00\x00\x00\x00N\x99\x93\xfe\xa1\x01\x00\x00\x02\x02\x03annN\x99\x93\xfe\xa1\x01\
    \x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x03bobN\x99\x93\
    \xfe\xa1\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x00\x01\
    h\x00\x05\x81\xff\xff\xff\xff\xff\xff\xff\xff\x00\x01\xc0*N\x99\x93\xfe\xa1\x01\x00\x00\x00\
    \x0a\x00FxaX\xf0\xbb\xb3\xee";

/// DUMP of Redis 8.8.0 after:
/// ```text
/// CONFIG SET rdbcompression no
/// XADD d 1-0 f v
/// XADD d 2-0 f w
/// XADD d 3-0 f x
/// XGROUP CREATE d g 0
/// XGROUP CREATECONSUMER d g bob
/// XREADGROUP GROUP g ann STREAMS d >
/// XNACK d g SILENT IDS 1 3-0
/// XNACK d g FATAL IDS 1 1-0
/// XCFGSET d IDMP-DURATION 86400 IDMP-MAXSIZE 7
/// XADD d 9999999999999-0 f y
/// XIDMPRECORD d p m 1-0
/// XIDMPRECORD d p n 9999999999999-0
/// XADD d IDMP p n * f y
/// ```
const NEWER_PAYLOAD: &[u8] =
    b"\x1b\x01\x10\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00@FF\x00\x00\x00\x19\x00\x04\
    \x01\x00\x01\x01\x01\x81f\x02\x00\x01\x02\x01\x00\x01\x00\x01\x81v\x02\x04\x01\x02\x01\x01\x01\x00\x01\
    \x81w\x02\x04\x01\x02\x01\x02\x01\x00\x01\x81x\x02\x04\x01\x02\x01\xf4\xfe\x9frN\x18\x09\x00\x00\x09\x00\
    \x01\x81y\x02\x04\x01\xff\x04\x81\x00\x00\x09\x18Nr\x9f\xff\x00\x01\x00\x00\x00\x04\x01\x01g\x03\x00\x03\
    \x03\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x81\
    \x7f\xff\xff\xff\xff\xff\xff\xff\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x00\x09F\
    \xec\xa0\xa2\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\
    \x00\x00\x00\x00\x00\x00\x02\x03ann\x09F\xec\xa0\xa2\x01\x00\x00\x09F\xec\xa0\xa2\x01\x00\x00\x01\x00\
    \x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x00\x03bob\x09F\xec\xa0\xa2\x01\x00\x00\xff\xff\
    \xff\xff\xff\xff\xff\xff\x00\x02\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\
    \x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x80\x00\x01Q\x80\x07\x01\x01p\x01\x01n\x81\x00\
    \x00\x09\x18Nr\x9f\xff\x00\x02\x01\x0e\x00\x8a\xb5\xde\xd7HDh\x08";

/// DUMP of Redis 8.6.2 after:
/// ```text
/// CONFIG SET rdbcompression no
/// XADD d 1-0 f v
/// XGROUP CREATE d g 0
/// XREADGROUP GROUP g ann STREAMS d >
/// XCFGSET d IDMP-DURATION 86400 IDMP-MAXSIZE 7
/// XADD d IDMP p n * f y
/// XADD d IDMP p n * f y
/// XADD d 9999999999999-0 f z
/// ```
const PAYLOAD_WITH_MESSAGES: &[u8] =
    b"\x1a\x01\x10\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00@CC\x00\x00\x00\x14\x00\
    \x03\x01\x00\x01\x01\x01\x81f\x02\x00\x01\x02\x01\x00\x01\x00\x01\x81v\x02\x04\x01\x02\x01\xf4;?\x9e\xa1\
    \xa2\x01\x00\x00\x09\x00\x01\x81y\x02\x04\x01\x02\x01\xf4\xfe\x9frN\x18\x09\x00\x00\x09\x00\x01\x81z\x02\
    \x04\x01\xff\x03\x81\x00\x00\x09\x18Nr\x9f\xff\x00\x01\x00\x00\x00\x03\x01\x01g\x01\x00\x01\x01\x00\x00\
    \x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00%?\x9e\xa1\xa2\x01\x00\x00\x01\x01\x03ann%?\x9e\
    \xa1\xa2\x01\x00\x00%?\x9e\xa1\xa2\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\
    \x00\x00\x00\x80\x00\x01Q\x80\x07\x01\x01p\x01\x01n\x81\x00\x00\x01\xa2\xa1\x9e?<\x00\x01\x01\x0d\x00\
    \xd4\x0bE\x1cK\x996\xf0";

fn stream_of(payload: &[u8]) -> Stream {
    match restore(payload, &[]) {
        Ok(Value::Stream(stream)) => *stream,
        other => panic!("{other:?}"),
    }
}

#[test]
fn streams_of_redis_survive_a_round_trip() {
    let stream = stream_of(PAYLOAD);
    stream.invariants();
    assert_eq!(dump(ValueView::Stream(&stream), false), PAYLOAD);
    assert_eq!((stream.entries.len(), stream.groups.len()), (3, 2));
    let group = stream.groups.get(b"g").unwrap();
    assert_eq!((group.pending().len(), group.consumers().len()), (2, 2));
    assert_eq!(
        group
            .pending()
            .get(&StreamId::new(2, 0))
            .unwrap()
            .deliveries,
        2
    );
    let mut copy = stream.clone();
    copy.groups.remove(b"h");
    assert_ne!(copy, stream);
}

#[test]
fn released_entries_and_messages_survive_a_round_trip() {
    let stream = stream_of(NEWER_PAYLOAD);
    stream.invariants();
    assert_eq!(dump(ValueView::Stream(&stream), false), NEWER_PAYLOAD);
    let group = stream.groups.get(b"g").unwrap();
    let released: Vec<StreamId> = group.released().collect();
    assert_eq!(released, [StreamId::new(3, 0), StreamId::new(1, 0)]);
    let active = |name: &[u8]| group.consumers().get(name).unwrap().active_ms;
    assert!(active(b"ann") > 0);
    assert_eq!(active(b"bob"), NEVER);
    let idempotency = stream.idempotency.as_ref().unwrap();
    assert_eq!((idempotency.len(), idempotency.duplicates), (1, 1));
}

#[test]
fn messages_survive_a_round_trip_through_the_format_of_redis_8_6() {
    let stream = stream_of(PAYLOAD_WITH_MESSAGES);
    stream.invariants();
    assert_eq!(
        dump(ValueView::Stream(&stream), false),
        PAYLOAD_WITH_MESSAGES
    );
    let idempotency = stream.idempotency.as_ref().unwrap();
    assert_eq!((idempotency.len(), idempotency.duplicates), (1, 1));
}

/// In a snapshot, the times that type 19 lacks precede the stream.
#[test]
fn snapshots_keep_the_times_at_which_consumers_were_active() {
    let mut stream = stream_of(PAYLOAD);
    stream.groups.edit(b"g", |group| {
        group.set_active(b"ann", 5);
        group.set_active(b"bob", NEVER);
    });
    let mut out = Encoder::new(Options {
        compress: false,
        checksum: false,
    });
    out.begin(&Header {
        redis_version: "7.0.15",
        ctime_s: 0,
        used_memory: 0,
        replication: None,
        aof_base: false,
    });
    out.key(b"s", &KeyMeta::default(), ValueView::Stream(&stream));
    // The next stream needs no field, and does not get that of the first.
    let other = stream_of(PAYLOAD);
    out.key(b"t", &KeyMeta::default(), ValueView::Stream(&other));
    out.end();
    let file = out.take();
    let fields = |name: &[u8]| file.windows(name.len()).filter(|at| *at == name).count();
    assert_eq!(fields(ACTIVE_TIMES), 1);
    let mut decoder = Decoder::new(None, false, &[]);
    decoder.feed(&file);
    let mut streams = vec![];
    while !decoder.is_done() {
        if let Event::Key { value, .. } = decoder.next_event().unwrap() {
            streams.push(value);
        }
    }
    assert_eq!(
        streams,
        [stream, other].map(|stream| Value::Stream(Box::new(stream)))
    );
}

/// Adds a footer to a payload's body.
fn with_footer(body: Vec<u8>) -> Vec<u8> {
    super::super::tests::with_footer(&body, 10)
}

/// The stream of `PAYLOAD` in other RDB types: without the fields that older ones lack, with those that newer ones add.
fn of_kind(kind: u8) -> Vec<u8> {
    let stream = stream_of(PAYLOAD);
    let mut out = Encoder::new(Options {
        compress: false,
        checksum: false,
    });
    let id = |out: &mut Encoder, id: StreamId| {
        out.length(id.ms);
        out.length(id.seq);
    };
    out.raw(&[kind]);
    let entries = &stream.entries;
    out.length(entries.block_count() as u64);
    for (base, block) in entries.blocks() {
        out.string(&base.to_bytes());
        out.string(block.bytes());
    }
    out.length(entries.len());
    id(&mut out, entries.last_id);
    if kind > kind::STREAM {
        id(&mut out, entries.first_id);
        id(&mut out, entries.max_deleted_id);
        out.length(entries.entries_added);
    }
    out.length(stream.groups.len() as u64);
    for (name, group) in stream.groups.iter() {
        out.string(name);
        id(&mut out, group.last_id);
        if kind > kind::STREAM {
            out.length(group.entries_read as u64);
        }
        out.length(group.pending().len() as u64);
        for (id, pending) in group.pending().iter() {
            out.raw(&id.to_bytes());
            out.raw(&pending.delivered_ms().to_le_bytes());
            out.length(pending.deliveries);
        }
        out.length(group.consumers().len() as u64);
        for (name, consumer) in group.consumers().iter() {
            out.string(name);
            out.raw(&consumer.seen_ms.to_le_bytes());
            if kind == kind::STREAM_3 {
                out.raw(&consumer.active_ms.to_le_bytes());
            }
            out.length(consumer.pending().len() as u64);
            consumer
                .pending()
                .iter()
                .for_each(|(id, ())| out.raw(&id.to_bytes()));
        }
    }
    with_footer(out.take().to_vec())
}

#[test]
fn all_stream_types_are_decoded() {
    let stream = stream_of(PAYLOAD);
    assert_eq!(stream_of(&of_kind(kind::STREAM_2)), stream);
    assert_eq!(stream_of(&of_kind(kind::STREAM_3)), stream);
    let old = stream_of(&of_kind(kind::STREAM));
    old.invariants();
    assert_eq!(old.entries.entries_added, 3);
    assert_eq!(old.entries.max_deleted_id, StreamId::MIN);
    assert_eq!(old.entries.first_id, stream.entries.first_id);
    // The group's entries-read counter is computed where possible.
    assert_eq!(old.groups.get(b"h").unwrap().entries_read, 0);
}

#[test]
fn a_block_with_only_deleted_entries_is_not_written() {
    let limits = Limits {
        max_bytes: 200,
        max_entries: 2,
    };
    for (last, blocks) in [(2, 0), (3, 1)] {
        let mut stream = Stream::new();
        (1..=last).for_each(|ms| {
            stream
                .entries
                .append(StreamId::new(ms, 0), &[b"f", b"v"], &limits)
        });
        stream.entries.delete(&[StreamId::new(2, 0)]);
        stream.entries.trim(&Trim {
            keep: Keep::From(StreamId::new(2, 0)),
            approximate: false,
            limit: 0,
        });
        assert_eq!(stream.entries.block_count(), blocks + 1);
        let loaded = stream_of(&dump(ValueView::Stream(&stream), false));
        assert_eq!(
            (loaded.entries.block_count(), loaded.entries.iter().count()),
            (blocks, blocks)
        );
    }
}

#[test]
fn large_streams_are_written_in_steps() {
    let limits = Limits {
        max_bytes: 200,
        max_entries: 10,
    };
    let mut stream = Stream::new();
    for ms in 1..500 {
        let text = format!("value {ms}");
        (stream.entries).append(StreamId::new(ms, 0), &[b"f", text.as_bytes()], &limits);
    }
    for name in ["a", "b", "c"] {
        let mut group = Group::new(StreamId::new(5, 0), 5);
        for consumer in ["x", "y", "z"] {
            let owner = group.add_consumer(consumer.as_bytes(), 7).unwrap();
            group.set_active(&owner, 7);
            for ms in 1..100 {
                let pending = Pending::new(owner.clone(), ms, 1);
                group.assign(StreamId::new(ms as u64, consumer.len() as u64), pending);
            }
        }
        stream.groups.add(name.as_bytes(), group);
    }
    let whole = dump(ValueView::Stream(&stream), true);
    for step in [1, 100, 5000] {
        let mut out = Encoder::new(Options {
            compress: true,
            checksum: false,
        });
        out.raw(&[kind::STREAM_2]);
        let (mut at, mut steps, mut bytes) = (StreamPosition::default(), 0, vec![]);
        loop {
            let done = at.step(&stream, &mut out, step);
            let piece = out.take();
            assert!(piece.len() < step + 600, "{}", piece.len());
            bytes.extend_from_slice(&piece);
            steps += 1;
            if done {
                break;
            }
        }
        assert_eq!(bytes, whole[..whole.len() - 10]);
        assert!(steps > whole.len() / (step + 600));
    }
    assert_eq!(stream_of(&whole), stream);
}

#[test]
fn corrupt_streams_are_rejected_or_consistent() {
    for payload in [PAYLOAD, NEWER_PAYLOAD] {
        corrupt_payload(&payload[..payload.len() - 10]);
    }
}

fn corrupt_payload(body: &[u8]) {
    let mut refused = 0;
    for at in 1..body.len() {
        for byte in [0, 1, 2, 0x7F, 0x80, 0x81, 0xC3, 0xFF] {
            let mut bad = body.to_vec();
            bad[at] = byte;
            match restore(&with_footer(bad), &[]) {
                Ok(Value::Stream(stream)) => stream.invariants(),
                Ok(other) => panic!("{other:?}"),
                Err(DumpError::Format) => refused += 1,
                Err(DumpError::Footer) => panic!("the footer is right"),
            }
        }
        assert!(restore(&with_footer(body[..at].to_vec()), &[]).is_err());
    }
    assert!(refused > body.len());
}
