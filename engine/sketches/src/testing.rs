//! Helpers for the tests of all sketches.

use alloc::format;
use alloc::vec::Vec;

use reprise_base::data_type::{AnyValue, DataType, TypeInfo};
use reprise_base::random::Random;
use reprise_base::rdb::{Value, ValueView, dump};

use crate::{bloom, count_min, cuckoo, t_digest, top_k};

pub(crate) fn random(seed: u8) -> Random {
    Random::new([seed; 32], "test")
}

/// From 0 up to, but without, 1.
pub(crate) fn uniform(random: &mut Random) -> f64 {
    (random.word() >> 11) as f64 / (1u64 << 53) as f64
}

/// A number below `end`; the chance of `n` is about in proportion to 1 / (n + 1).
pub(crate) fn zipf(random: &mut Random, end: usize) -> usize {
    libm::pow(end as f64 + 1.0, uniform(random)) as usize - 1
}

pub(crate) fn item(number: impl core::fmt::Display) -> Vec<u8> {
    format!("item {number}").into()
}

pub(crate) fn payload(value: &(impl DataType + Clone)) -> Vec<u8> {
    dump::dump(ValueView::Module(&AnyValue::holding(value.clone())), true)
}

/// `None` if the payload is refused.
pub(crate) fn restored<T: DataType + Clone>(payload: &[u8]) -> Option<T> {
    const TYPES: &[&TypeInfo] = &[
        &bloom::TYPE,
        &count_min::TYPE,
        &cuckoo::TYPE,
        &t_digest::TYPE,
        &top_k::TYPE,
    ];
    let Value::Module(value) = dump::restore(payload, TYPES).ok()? else {
        panic!("a core type");
    };
    value.invariants();
    value.downcast::<T>().cloned()
}

/// The value after saving and loading, which must not change its digest.
pub(crate) fn reloaded<T: DataType + Clone>(value: &T) -> T {
    let loaded = restored(&payload(value)).expect("what is saved loads");
    assert!(digest(value) == digest(&loaded));
    loaded
}

pub(crate) fn digest(value: &impl DataType) -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    value.digest(&mut |parts| all.push(parts.concat()));
    value.digest_structure(&mut |parts| all.push(parts.concat()));
    all
}

/// A field of a module's value.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Field<'a> {
    Unsigned(u64),
    Double(f64),
    Bytes(&'a [u8]),
}

/// What loads from these fields, in this version of the type's encoding.
pub(crate) fn of_fields<T: DataType + Clone + Default>(
    version: u64,
    fields: &[Field<'_>],
) -> Option<T> {
    const LETTERS: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    let length = |number: u64| [&[0x81][..], &number.to_be_bytes()].concat();
    let letters = T::default().info().name.chars();
    let id = letters.fold(0, |id, it| id << 6 | LETTERS.find(it).unwrap() as u64);
    let mut payload = [&[7][..], &length(id << 10 | version)].concat();
    for field in fields {
        payload.extend(match *field {
            Field::Unsigned(number) => [&[2][..], &length(number)].concat(),
            Field::Double(number) => [&[4][..], &number.to_le_bytes()].concat(),
            Field::Bytes(bytes) => [&[5][..], &length(bytes.len() as u64), bytes].concat(),
        });
    }
    // The end mark, the version of the format, and no checksum.
    restored(&[&payload[..], &[0, 10, 0], &[0; 8]].concat())
}

/// Asserts that the fields load, and no longer with any one of the changes.
pub(crate) fn assert_refused<T: DataType + Clone + Default>(
    version: u64,
    fields: &[Field<'_>],
    changes: &[(usize, Field<'_>)],
) {
    assert!(of_fields::<T>(version, fields).is_some());
    for (index, field) in changes {
        let mut changed = fields.to_vec();
        changed[*index] = *field;
        let loaded = of_fields::<T>(version, &changed);
        assert!(loaded.is_none(), "field {index} as {field:?}");
    }
}
