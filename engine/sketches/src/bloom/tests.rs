use super::*;
use crate::testing::Field::{Bytes, Double, Unsigned};
use crate::testing::{assert_refused, item, of_fields, payload, random, reloaded};

fn filter(capacity: u64, error_rate: f64, expansion: u32) -> Bloom {
    let settings = Settings {
        capacity,
        error_rate,
        expansion,
        scales: expansion > 0,
    };
    Bloom::new(settings, &mut Allowance::default()).unwrap()
}

fn add(bloom: &mut Bloom, item: &[u8]) -> Result<bool, AddError> {
    bloom.add(item, &mut Allowance::default())
}

#[test]
fn no_item_is_missed_and_few_others_are_found() {
    const TRIALS: u64 = 20_000;
    let random = &mut random(1);
    for (capacity, rate, expansion, count) in [
        (3000, 0.01, 0, 3000),
        (30_000, 0.002, 0, 30_000),
        (1000, 0.2, 0, 1000),
        (500, 0.01, 2, 7500),
        (1000, 0.05, 1, 6000),
        (300, 0.1, 4, 6300),
    ] {
        let (mut bloom, first) = (filter(capacity, rate, expansion), random.below(1 << 60));
        let is_new = |n: &u64| add(&mut bloom, &item(n)).unwrap();
        let new = (first..first + count).filter(is_new).count() as u64;
        let bloom = reloaded(&bloom);
        assert_eq!(bloom.items, new);
        assert!((first..first + count).all(|n| bloom.contains(&item(n))));
        let others = first + count..first + count + TRIALS;
        let found = others.filter(|n| bloom.contains(&item(n))).count() as f64;
        // The rate is a mean, and the number of hashes is rounded up.
        let stated = rate * TRIALS as f64;
        let most = 1.05 * stated + 3.0 * libm::sqrt(stated);
        assert!((stated / 3.0..most).contains(&found), "{rate}: {found}");
    }
}

#[test]
fn a_filter_that_cannot_grow_keeps_what_it_has() {
    let mut bloom = filter(1, 1e-322, 1);
    let results = Vec::from_iter((0..9).map(|n| add(&mut bloom, &item(n))));
    assert_eq!(results[8], Err(AddError::CannotGrow(Refusal::Limit)));
    assert_eq!(add(&mut reloaded(&bloom), &item(0)), Ok(false));
}

#[test]
fn absent_pages_take_little_room_in_a_payload() {
    // The last page is short, and absent at first.
    let mut bloom = filter(1_000_000, 0.01, 0);
    let bytes = bloom.filters.total_bytes();
    assert!(payload(&bloom).len() < bytes / 50);
    for n in 0..200 {
        add(&mut bloom, &item(n)).unwrap();
        if n == 5 {
            bloom.filters[0].bytes.write(bytes - 1, &[1]);
        }
        if matches!(n, 0 | 5 | 40 | 199) {
            assert_eq!(payload(&reloaded(&bloom)), payload(&bloom));
        }
    }
    assert!((bytes..bytes + 100).contains(&payload(&bloom).len()));
}

#[test]
fn fields_that_contradict_each_other_are_refused() {
    let fields = [
        [Unsigned(3), Unsigned(1), Unsigned(5), Unsigned(2)],
        [Unsigned(5), Double(0.005), Unsigned(8), Double(11.0)],
        [Unsigned(64), Unsigned(0), Bytes(&[1; 8]), Unsigned(3)],
    ];
    let changes = [
        (0, Unsigned(4)),
        (1, Unsigned(0)),
        (1, Unsigned(u64::MAX)),
        (2, Unsigned(7)),
        (5, Double(f64::NAN)),
        (5, Double(1.0)),
        (6, Unsigned(9)),
        (7, Double(1e18)),
        (8, Unsigned(0)),
        (8, Unsigned(63)),
        (8, Unsigned(1 << 60)),
        (9, Unsigned(7)),
        (9, Unsigned(64)),
        (10, Bytes(&[1; 7])),
        (10, Bytes(&[1; 9])),
    ];
    assert_refused::<Bloom>(4, fields.as_flattened(), &changes);
}

#[test]
fn no_change_of_a_header_breaks_its_filter() {
    let mut bloom = filter(2, 0.1, 2);
    (0..5).for_each(|n| _ = add(&mut bloom, &item(n)));
    let (header, fuzz) = (bloom.header(), crate::exercises::FUZZ_TARGETS[0].1);
    for at in 0..header.len() {
        assert!(Bloom::of_header(&header[..at], &mut Allowance::default()).is_none());
        for byte in [0, 1, 0x7F, 0xFF] {
            fuzz(&[&header[..at], &[byte], &header[at + 1..]].concat());
        }
    }
}

#[test]
fn a_filter_of_the_first_versions_has_short_hashes_and_powers_of_two() {
    let fields = [
        [
            Unsigned(0),
            Unsigned(1),
            Unsigned(6),
            Double(0.01),
            Unsigned(7),
        ],
        [
            Double(9.585),
            Unsigned(64),
            Unsigned(6),
            Bytes(&[0; 8]),
            Unsigned(0),
        ],
    ];
    let mut bloom: Bloom = of_fields(1, fields.as_flattened()).unwrap();
    assert_eq!(add(&mut bloom, b"a"), Ok(true));
    let a = hash32(b"a", 0x9747_b28c);
    let bit = |k: u32| 1u64 << (a.wrapping_add(k.wrapping_mul(hash32(b"a", a))) % 64);
    let expected = (0..7).map(bit).fold(0, |all, bit| all | bit);
    assert_eq!(bloom.filters[0].bytes.read(0), expected.to_le_bytes());
    (0..10).for_each(|n| _ = add(&mut bloom, &item(n)));
    let shape = reloaded(&bloom).filters[1].shape;
    assert_eq!((shape.bits, shape.log2_bits, shape.capacity), (256, 8, 23));
}
