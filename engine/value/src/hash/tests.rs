use super::*;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::ToString;
use alloc::vec;
use proptest::prelude::*;

const LIMITS: Limits = Limits {
    max_entries: 8,
    max_value: 10,
    hash_key: (1, 2),
};

fn contents(hash: &Hash) -> BTreeMap<Vec<u8>, Vec<u8>> {
    hash.iter()
        .map(|(field, value)| (field.text().to_vec(), value.text().to_vec()))
        .collect()
}

fn of(n: usize) -> Hash {
    let mut hash = Hash::new();
    for i in 0..n {
        hash.set(i.to_string().as_bytes(), b"v", &LIMITS);
    }
    hash
}

/// The limits are inclusive, as in Redis 7.0.15.
#[test]
fn large_hashes_are_converted_to_a_table() {
    assert_eq!(of(8).encoding(), "listpack");
    assert_eq!(of(9).encoding(), "hashtable");
    let mut hash = of(9);
    assert!(hash.remove(b"1") && !hash.remove(b"1"));
    assert_eq!((hash.encoding(), hash.len()), ("hashtable", 8));
    for (field, value, encoding) in [
        (10, 10, "listpack"),
        (11, 1, "hashtable"),
        (1, 11, "hashtable"),
    ] {
        let mut hash = of(3);
        assert!(hash.set(&vec![b'f'; field], &vec![b'v'; value], &LIMITS));
        assert_eq!(hash.encoding(), encoding);
        assert_eq!(hash.len(), 4);
        hash.invariants();
    }
    for (pairs, element_len) in [(1, 11), (LIMITS.max_entries + 1, 1)] {
        let mut hash = of(3);
        hash.make_room_for(pairs, element_len, &LIMITS);
        assert_eq!(
            (hash.encoding(), contents(&hash)),
            ("hashtable", contents(&of(3)))
        );
    }
}

#[test]
fn untrusted_packs_must_contain_pairs_with_distinct_fields() {
    let list = |texts: &[&str]| {
        Pack::of(
            0,
            texts.iter().map(|text| Element::of_text(text.as_bytes())),
        )
    };
    assert!(Hash::from_pack(list(&[])).is_ok());
    assert!(Hash::from_pack(list(&["a", "b", "b", "b"])).is_ok());
    assert!(Hash::from_pack(list(&["a", "b", "c"])).is_err());
    assert!(Hash::from_pack(list(&["a", "b", "a", "c"])).is_err());
    assert!(Hash::from_pack(list(&["1", "b", "1", "c"])).is_err());
}

#[test]
fn samples_contain_distinct_pairs() {
    let mut state = 9u64;
    let mut random = || {
        state = state
            .wrapping_mul(6364136223846793005)
            .wrapping_add(1442695040888963407);
        state ^ state >> 29
    };
    for len in [8usize, 500] {
        let hash = of(len);
        for count in [0, 1, 5, len / 2, len - 1, len, len + 5] {
            let mut seen = BTreeSet::new();
            let mut calls = 0;
            hash.sample(count, &mut random, |field, value| {
                assert_eq!(&*value.text(), b"v");
                seen.insert(field.text().to_vec());
                calls += 1;
            });
            assert_eq!((seen.len(), calls), (count.min(len), count.min(len)));
        }
        let seen: BTreeSet<_> = (0..20 * len)
            .filter_map(|_| hash.random(random()))
            .map(|(f, _)| f.text().to_vec())
            .collect();
        assert_eq!(seen.len(), len, "a pair that is never chosen");
    }
    assert!(Hash::new().random(7).is_none());
}

proptest! {
    #[test]
    fn field_expiry_behaves_like_a_map(
        ops in proptest::collection::vec((0u8..30, 0u8..8, prop_oneof![0u64..40, 1_700_000_000_000u64..1_700_000_000_200]), 1..150)
    ) {
        let (mut hash, mut model) = (Hash::new(), BTreeMap::new());
        let mut snapshots = Vec::new();
        for (i, what, time) in ops {
            let field = field(i);
            match what {
                0 => {
                    hash.remove(&field);
                    model.remove(&field);
                }
                1 if model.contains_key(&field) => {
                    hash.set_time(&field, None, LIMITS.hash_key);
                    model.insert(field, None);
                }
                2 => snapshots.push((hash.clone(), model.clone())),
                // A new value, even in another encoding, does not change the field's expiry.
                4 => {
                    let value: &[u8] = if time % 2 == 0 { b"other" } else { b"beyond limits" };
                    hash.set(&field, value, &LIMITS);
                    model.entry(field).or_insert(None);
                }
                3 => {
                    let before = time;
                    let due = hash.due(before, 3);
                    prop_assert!(due.iter().all(|f| model[f].is_some_and(|t| t < before)));
                    let all = model.values().flatten().filter(|t| **t < before).count();
                    prop_assert_eq!(due.len(), all.min(3));
                    let live = hash.at(before);
                    prop_assert_eq!((live.len(), live.hides_some()), (hash.len() - all, all > 0));
                    prop_assert_eq!(live.iter().count(), live.len());
                    for field in due {
                        prop_assert!(live.get(&field).is_none() && hash.get(&field).is_some());
                    }
                }
                5 => {
                    let taken = hash.take_due(time, 3);
                    let all = model.values().flatten().filter(|t| **t < time).count();
                    prop_assert_eq!(taken.len(), all.min(3));
                    for field in taken {
                        prop_assert!(model.remove(&field).flatten().is_some_and(|t| t < time));
                    }
                }
                _ => {
                    hash.set(&field, b"v", &LIMITS);
                    hash.set_time(&field, Some(time), LIMITS.hash_key);
                    model.insert(field, Some(time));
                }
            }
            hash.invariants();
            prop_assert_eq!(hash.next_time(), model.values().flatten().min().copied());
        }
        snapshots.push((hash, model));
        for (hash, model) in snapshots {
            hash.invariants();
            prop_assert_eq!(hash.timed_len(), model.values().flatten().count());
            prop_assert!(model.iter().all(|(field, time)| hash.time(field) == *time));
        }
    }
}

#[test]
fn many_fields_may_expire_at_the_same_time() {
    let mut hash = Hash::new_table((1, 2));
    for i in 0..5000 {
        let field = i.to_string().into_bytes();
        hash.set(&field, b"", &LIMITS);
        hash.set_time(&field, Some(1_700_000_000_000), (1, 2));
    }
    hash.invariants();
    assert_eq!(hash.at(1_700_000_000_001).len(), 0);
    assert_eq!(hash.due(1_700_000_000_001, 100).len(), 100);
    assert_eq!(
        (hash.clone().encoding(), of(3).encoding()),
        ("hashtable", "listpack")
    );
    let mut small = of(3);
    small.set_time(b"1", Some(5), (1, 2));
    assert_eq!(small.encoding(), "listpackex");
    while !hash.free_step(10) {}
    assert!(hash.is_empty() && hash.next_time().is_none());
    hash.invariants();
}

#[derive(Clone, Debug)]
enum Op {
    Set(u8, Vec<u8>),
    Remove(u8),
    Snapshot,
}

fn op() -> impl Strategy<Value = Op> {
    let value = prop_oneof![
        any::<i64>().prop_map(|i| (i >> 40).to_string().into_bytes()),
        proptest::collection::vec(any::<u8>(), 0..11),
        Just(b"beyond limits".to_vec()),
    ];
    prop_oneof![
        6 => (0u8..20, value).prop_map(|(field, value)| Op::Set(field, value)),
        4 => (0u8..20).prop_map(Op::Remove),
        1 => Just(Op::Snapshot),
    ]
}

fn field(i: u8) -> Vec<u8> {
    if i.is_multiple_of(2) {
        i.to_string().into_bytes()
    } else {
        format!("f{i}").into_bytes()
    }
}

proptest! {
        #[test]
        fn hash_behaves_like_a_map(ops in proptest::collection::vec(op(), 1..60)) {
            let (mut hash, mut model) = (Hash::new(), BTreeMap::new());
            let mut snapshots = Vec::new();
            let mut large = false;
            for op in ops {
                match op {
                    Op::Set(i, value) => {
                        large |= value.len() > LIMITS.max_value;
                        let new = hash.set(&field(i), &value, &LIMITS);
                        prop_assert_eq!(new, model.insert(field(i), value).is_none());
                    }
                    Op::Remove(i) => prop_assert_eq!(hash.remove(&field(i)), model.remove(&field(i)).is_some()),
                    Op::Snapshot => snapshots.push((hash.clone(), model.clone())),
                }
                large |= model.len() > LIMITS.max_entries;
                prop_assert_eq!(hash.encoding(), if large { "hashtable" } else { "listpack" });
                prop_assert_eq!((hash.len(), hash.is_empty()), (model.len(), model.is_empty()));
            }
            snapshots.push((hash, model));
            for (hash, model) in snapshots {
                hash.invariants();
                prop_assert_eq!(&contents(&hash), &model);
                for i in 0..25 {
                    let expected = model.get(&field(i));
                    let value = hash.get(&field(i)).map(|value| value.text().to_vec());
prop_assert_eq!(value.as_ref(), expected);
                    prop_assert_eq!(hash.get(&field(i)).map(Entry::text_len), expected.map(Vec::len));
                    prop_assert_eq!(hash.contains(&field(i)), expected.is_some());
                }
                let mut scanned = BTreeMap::new();
                let mut cursor = 0;
                loop {
                    cursor = hash.scan(cursor, 3, |field, value| {
                        scanned.insert(field.text().to_vec(), value.text().to_vec());
                    });
                    if cursor == 0 {
                        break;
                    }
                }
                prop_assert_eq!(scanned, model);
            }
        }
    }

/// A hash of these fields, once as it is made and once with a template.
fn record(fields: usize) -> (Hash, Hash) {
    let mut plain = Hash::new();
    for i in 0..fields {
        plain.set(format!("column {i}").as_bytes(), b"7", &LIMITS);
    }
    let (mut templates, mut templated) = (Templates::default(), plain.clone());
    (0..templates::SIGHTINGS).for_each(|_| templated.share_names(&mut templates));
    assert!(templated.as_pack().is_none());
    assert!(templated.memory_bytes() < plain.memory_bytes() / 2);
    (plain, templated)
}

proptest! {
    #[test]
    fn a_template_changes_nothing_but_memory(
        fields in 2usize..=8,
        ops in proptest::collection::vec((0u8..8, 0usize..10, "[0-9]{0,4}|[a-z]{0,11}"), 1..12)
    ) {
        let (mut plain, mut templated) = record(fields);
        let (before, neighbour) = (plain.clone(), templated.clone());
        for (what, i, value) in ops {
            let field = format!("column {i}").into_bytes();
            let results = [&mut plain, &mut templated].map(|hash| match what {
                0 => hash.remove(&field),
                1 if hash.contains(&field) => {
                    hash.set_time(&field, Some(5), LIMITS.hash_key);
                    true
                }
                _ => hash.set(&field, value.as_bytes(), &LIMITS),
            });
            prop_assert_eq!(results[0], results[1]);
            templated.invariants();
            prop_assert!(templated.iter().eq(plain.iter()));
            prop_assert_eq!(templated.to_pack(), plain.to_pack());
            prop_assert_eq!((templated.encoding(), templated.len()), (plain.encoding(), plain.len()));
            for i in 0..10 {
                let field = format!("column {i}").into_bytes();
                prop_assert_eq!(templated.get(&field), plain.get(&field));
                prop_assert_eq!(templated.contains(&field), plain.contains(&field));
                prop_assert_eq!(templated.nth(i), plain.nth(i));
            }
        }
        prop_assert!(neighbour.iter().eq(before.iter()));
    }
}
