//! Streams compared with simple models.

use super::*;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use proptest::prelude::*;

const LIMITS: Limits = Limits {
    max_bytes: 300,
    max_entries: 7,
};

type Fields = Vec<(Vec<u8>, Vec<u8>)>;
type Model = BTreeMap<StreamId, Fields>;

fn fields(item: &Item<'_>) -> Fields {
    item.pairs()
        .map(|(field, value)| (field.text().to_vec(), value.text().to_vec()))
        .collect()
}

fn contents(stream: &Stream) -> Model {
    stream
        .entries
        .iter()
        .map(|item| (item.id, fields(&item)))
        .collect()
}

fn add(stream: &mut Stream, id: StreamId, pairs: &Fields) {
    let flat: Vec<&[u8]> = pairs.iter().flat_map(|(f, v)| [&f[..], &v[..]]).collect();
    stream.entries.append(id, &flat, &LIMITS);
}

fn stream_of(n: u64) -> Stream {
    let mut stream = Stream::new();
    for ms in 1..=n {
        let pairs = alloc::vec![(b"f".to_vec(), ms.to_string().into_bytes())];
        add(&mut stream, StreamId::new(ms, 0), &pairs);
    }
    stream
}

/// Compared with Redis 7.0.15 after `XADD s 5-1 f 1`, `XADD s 6-0 f x`, `XADD s 6-1 g 300`, `XDEL s 6-0`.
#[test]
fn blocks_equal_those_of_redis() {
    let mut stream = Stream::new();
    let pair = |f: &str, v: &str| alloc::vec![(f.into(), v.into())];
    add(&mut stream, StreamId::new(5, 1), &pair("f", "1"));
    add(&mut stream, StreamId::new(6, 0), &pair("f", "x"));
    add(&mut stream, StreamId::new(6, 1), &pair("g", "300"));
    assert_eq!(stream.entries.delete(&[StreamId::new(6, 0)]), 1);
    let block = stream.entries.blocks().next().unwrap().1;
    let expected: &[u8] = b"\x38\0\0\0\x16\0\
        \x02\x01\x01\x01\x01\x01\x81f\x02\x00\x01\
        \x02\x01\x00\x01\x00\x01\x01\x01\x04\x01\
        \x03\x01\x01\x01\xdf\xff\x02\x81x\x02\x04\x01\
        \x00\x01\x01\x01\x00\x01\x01\x01\x81g\x02\xc1\x2c\x02\x06\x01\xff";
    assert_eq!(block.bytes(), expected);
    stream.invariants();
}

#[test]
fn blocks_respect_their_limits() {
    let stream = stream_of(15);
    assert_eq!(stream.entries.block_count(), 3);
    let mut stream = Stream::new();
    let long = alloc::vec![(b"f".to_vec(), alloc::vec![b'x'; 200])];
    add(&mut stream, StreamId::new(1, 0), &long);
    add(&mut stream, StreamId::new(2, 0), &long);
    assert_eq!(stream.entries.block_count(), 2);
    let none = Limits {
        max_bytes: 0,
        max_entries: 0,
    };
    for ms in 3..500 {
        stream
            .entries
            .append(StreamId::new(ms, 0), &[b"f", b"v"], &none);
    }
    assert_eq!(stream.entries.block_count(), 2);
    stream.invariants();
}

#[test]
fn approximate_trimming_removes_whole_blocks() {
    let mut stream = stream_of(30);
    let trim = |keep, limit| Trim {
        keep,
        approximate: true,
        limit,
    };
    assert_eq!(stream.entries.trim(&trim(Keep::Newest(20), 6)), 0);
    assert_eq!(stream.entries.trim(&trim(Keep::Newest(20), 0)), 7);
    assert_eq!(stream.entries.first_id, StreamId::new(8, 0));
    assert_eq!(
        stream
            .entries
            .trim(&trim(Keep::From(StreamId::new(22, 0)), 100)),
        14
    );
    assert_eq!(
        (stream.entries.len(), stream.entries.entries_added),
        (9, 30)
    );
    stream.invariants();
}

/// XSETID may lower the last id to that of the last entry. So deleted entries can be out of order.
#[test]
fn searches_from_both_ends_pass_deleted_entries() {
    let (id, pairs) = (|ms| StreamId::new(ms, 0), [&b"f"[..], b"v"]);
    let (mut block, live) = (Block::new(&pairs), [1, 3, 4, 5, 6, 7, 8]);
    for ms in [1, 30, 3, 4, 5, 6, 40, 7, 2, 8] {
        block.append(id(1), id(ms), &pairs);
    }
    block.delete(id(1), |item| Some(!live.contains(&item.id.ms)));
    for start in 0..50 {
        for skip in [block::Items::skip_below, block::Items::skip_below_from_end] {
            let mut items = block.items(id(1));
            skip(&mut items, id(start));
            let found = items.filter(|item| !item.is_deleted() && item.id.ms >= start);
            let expected = live.into_iter().filter(|ms| *ms >= start);
            assert!(found.map(|item| item.id.ms).eq(expected), "{start}");
        }
    }
}

#[test]
fn lag_is_reported_if_known() {
    let mut stream = stream_of(10);
    let group = |ms, read| Group::new(StreamId::new(ms, 0), read);
    assert_eq!(stream.entries.lag(&group(0, 0)), Some(10));
    assert_eq!(stream.entries.lag(&group(4, UNKNOWN)), None);
    assert_eq!(stream.entries.lag(&group(10, UNKNOWN)), Some(0));
    assert_eq!(stream.entries.lag(&group(1, UNKNOWN)), Some(9));
    stream.entries.delete(&[StreamId::new(5, 0)]);
    assert_eq!(stream.entries.lag(&group(2, 2)), None);
    assert_eq!(stream.entries.lag(&group(7, 7)), Some(3));
    let mut late = group(7, UNKNOWN);
    assert!(stream.entries.advance(&mut late, StreamId::new(10, 0)));
    assert_eq!(late.entries_read, 10);
    assert!(!stream.entries.advance(&mut late, StreamId::new(3, 0)));
}

/// As in Redis 8: a group that has read everything has read as many entries as were ever added, even if some were
/// deleted.
#[test]
fn entries_read_includes_deleted_and_trimmed_entries() {
    let read = |stream: &Stream, group: &mut Group, ids: core::ops::RangeInclusive<u64>| {
        for ms in ids {
            stream.entries.advance(group, StreamId::new(ms, 0));
        }
        (group.entries_read, stream.entries.lag(group))
    };
    let (mut stream, mut group) = (stream_of(4), Group::new(StreamId::MIN, 0));
    assert_eq!(read(&stream, &mut group, 1..=2), (2, Some(2)));
    stream.entries.delete(&[StreamId::new(3, 0)]);
    assert_eq!(read(&stream, &mut group, 4..=4), (4, Some(0)));

    let (mut stream, mut group) = (stream_of(5), Group::new(StreamId::MIN, 0));
    assert_eq!(read(&stream, &mut group, 1..=1), (1, Some(4)));
    stream.entries.trim(&Trim {
        keep: Keep::Newest(2),
        approximate: false,
        limit: 0,
    });
    assert_eq!(stream.entries.lag(&group), Some(2));
    assert_eq!(read(&stream, &mut group, 4..=4), (4, Some(1)));
    assert_eq!(read(&stream, &mut group, 5..=5), (5, Some(0)));
}

#[test]
fn pending_entries_have_one_owner() {
    let mut stream = stream_of(3);
    stream.groups.add(b"g", Group::new(StreamId::MIN, 0));
    let id = StreamId::new(1, 0);
    stream.with_group(b"g", |_, group| {
        let ann = group.add_consumer(b"ann", 1).unwrap();
        let bob = group.add_consumer(b"bob", 2).unwrap();
        assert_eq!(group.add_consumer(b"ann", 3), None);
        for owner in [&ann, &bob] {
            let pending = Pending::new(Rc::clone(owner), 5, 1);
            group.assign(id, pending);
        }
        assert!(group.consumers().get(&ann).unwrap().pending().is_empty());
        assert_eq!(group.consumers().get(&bob).unwrap().pending().len(), 1);
    });
    stream.invariants();
    let copy = stream.clone();
    stream.with_group(b"g", |_, group| {
        assert_eq!(group.delete_consumer(b"bob"), Some(1));
        assert_eq!(group.acknowledge(id), None);
    });
    stream.invariants();
    copy.invariants();
    assert_eq!(copy.groups.get(b"g").unwrap().pending().len(), 1);
}

#[test]
fn streams_are_freed_in_steps() {
    let mut stream = stream_of(5000);
    stream.groups.add(b"g", Group::new(StreamId::MIN, 0));
    stream.with_group(b"g", |entries, group| {
        let owner = group.add_consumer(b"c", 0).unwrap();
        for item in entries.iter() {
            let pending = Pending::new(Rc::clone(&owner), 0, 1);
            group.assign(item.id, pending);
        }
    });
    stream.invariants();
    let steps = (0..).find(|_| stream.free_step(32)).unwrap();
    assert!((10..1000).contains(&steps), "{steps}");
    assert_eq!(stream.memory_bytes(), 0);
}

#[test]
fn corrupt_blocks_are_rejected_or_consistent() {
    let stream = stream_of(5);
    let good = stream.entries.blocks().next().unwrap().1.bytes().to_vec();
    assert!(Block::from_bytes(good.clone()).is_ok());
    let mut accepted = Vec::new();
    for at in 0..good.len() {
        for byte in [0u8, 1, 2, 3, 5, 0x7F, 0x81, 0xF4, 0xFF] {
            let mut bad = good.clone();
            bad[at] = byte;
            if bad != good
                && let Ok(block) = Block::from_bytes(bad)
            {
                accepted.push(at);
                // Every block that passes the check can be iterated from both ends.
                let ids = |items: &mut dyn Iterator<Item = Item<'_>>| -> Vec<String> {
                    items.map(|item| item.id.to_string()).collect()
                };
                let mut back = ids(&mut block.items(StreamId::MIN).rev());
                back.reverse();
                assert_eq!(ids(&mut block.items(StreamId::MIN)), back);
            }
        }
    }
    // Texts and ids may differ, but not counters and lengths.
    assert!(accepted.iter().all(|at| *at > 10), "{accepted:?}");
}

#[test]
fn radix_nodes_are_counted_like_in_redis() {
    let mut stream = Stream::new();
    assert_eq!(stream.entries.radix_nodes(), 1);
    let one = Limits {
        max_bytes: 1,
        max_entries: 1,
    };
    for (ms, nodes) in [(1, 2), (2, 6), (3, 8), (256, 11)] {
        stream
            .entries
            .append(StreamId::new(ms, 0), &[b"f", b"v"], &one);
        assert_eq!(stream.entries.radix_nodes(), nodes, "{ms}");
    }
}

#[derive(Clone, Debug)]
enum Op {
    Add(u64, u64, Fields),
    Delete(Vec<u8>),
    Trim(bool, Result<u8, u8>),
    Clone,
}

fn op() -> impl Strategy<Value = Op> {
    let name = prop_oneof![Just("f"), Just("g"), Just("12"), Just("")];
    let value = prop_oneof![
        any::<i64>().prop_map(|i| (i >> 40).to_string().into_bytes()),
        prop::collection::vec(any::<u8>(), 0..20),
    ];
    let pair = (name.prop_map(|n| n.as_bytes().to_vec()), value);
    let pairs = prop::collection::vec(pair, 1..4);
    prop_oneof![
        8 => (0u64..3, 0u64..3, pairs).prop_map(|(ms, seq, pairs)| Op::Add(ms, seq, pairs)),
        3 => prop::collection::vec(any::<u8>(), 1..4).prop_map(Op::Delete),
        1 => (any::<bool>(), prop_oneof![
            (0u8..60).prop_map(Ok),
            any::<u8>().prop_map(Err),
        ]).prop_map(|(approximate, keep)| Op::Trim(approximate, keep)),
        1 => Just(Op::Clone),
    ]
}

fn nth(model: &Model, n: u8) -> StreamId {
    let at = usize::from(n) * model.len() / 256;
    model.keys().nth(at).copied().unwrap_or(StreamId::new(1, 1))
}

proptest! {
    #[test]
    fn stream_behaves_like_a_map(ops in prop::collection::vec(op(), 1..120)) {
        let (mut stream, mut model) = (Stream::new(), Model::new());
        let mut last = StreamId::new(5, 5);
        let mut copies = Vec::new();
        for op in ops {
            match op {
                Op::Add(ms, seq, pairs) => {
                    // Also a smaller sequence number in a later millisecond.
                    last = if ms > 0 {
                        StreamId::new(last.ms + ms, seq)
                    } else {
                        StreamId::new(last.ms, last.seq + 1 + seq)
                    };
                    add(&mut stream, last, &pairs);
                    model.insert(last, pairs);
                }
                Op::Delete(picks) => {
                    let ids: Vec<_> = picks.iter().map(|n| nth(&model, *n)).collect();
                    let gone = ids.iter().filter(|id| model.remove(id).is_some()).count();
                    prop_assert_eq!(stream.entries.delete(&ids), gone as u64);
                }
                Op::Trim(approximate, keep) => {
                    let keep = match keep {
                        Ok(n) => Keep::Newest(n.into()),
                        Err(n) => Keep::From(nth(&model, n)),
                    };
                    let trim = Trim { keep, approximate, limit: 0 };
                    let gone = stream.entries.trim(&trim);
                    let excess = match keep {
                        Keep::Newest(n) => (model.len() as u64).saturating_sub(n),
                        Keep::From(id) => model.range(..id).count() as u64,
                    };
                    prop_assert!(gone <= excess && (approximate || gone == excess));
                    (0..gone).for_each(|_| drop(model.pop_first()));
                }
                Op::Clone => copies.push((stream.clone(), model.clone())),
            }
            stream.invariants();
            let entries = &stream.entries;
            prop_assert_eq!(entries.len(), model.len() as u64);
            let first = model.keys().next().copied().unwrap_or_default();
            prop_assert_eq!(entries.first_id, first);
            prop_assert_eq!(entries.last_valid_id(), model.keys().next_back().copied());
            let (a, b) = (nth(&model, 90), nth(&model, 170));
            let ids: Vec<_> = entries.range(a, b).map(|item| item.id).collect();
            prop_assert!(ids.iter().eq(model.range(a..=b).map(|(id, _)| id)));
            let back: Vec<_> = entries.range_back(a, b).map(|item| item.id).collect();
            prop_assert!(back.iter().eq(model.range(a..=b).rev().map(|(id, _)| id)));
            for start in model.keys().rev().take(4) {
                let ids = entries.range(*start, StreamId::MAX).map(|item| item.id);
                prop_assert!(ids.eq(model.range(start..).map(|(id, _)| *id)));
            }
            prop_assert_eq!(entries.get(a).is_some(), model.contains_key(&a));
        }
        copies.push((stream, model));
        for (stream, model) in copies {
            stream.invariants();
            prop_assert_eq!(contents(&stream), model);
        }
    }
}
