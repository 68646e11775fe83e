//! The body of the fuzz target.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use reprise_base::data_type::{AnyValue, DataType, Purpose, Saving};
use reprise_base::rdb::Value;
use reprise_base::rdb::dump::{self, Pieces, Shape};
use reprise_keyspace::data::pace::{Pace, at_once};

use crate::codec::PATH_HASH;
use crate::path_hash::PathHash;

/// The values, by path and field.
type Model = BTreeMap<(Vec<u8>, Vec<u8>), Vec<u8>>;

/// Three bytes are an operation, a path and a field. The value stays like a plain map, also as a clone and as a payload.
pub(crate) fn operations(data: &[u8]) {
    let (mut value, mut model, mut clone) = (PathHash::default(), Model::new(), None);
    for &[operation, path, field] in data.as_chunks().0.iter().take(100) {
        // Up to five letters, so that many paths begin with others.
        let path = Vec::from_iter((0..path % 6).map(|at| b'a' + (path >> (3 + at) & 1)));
        let mut set = |name: &[u8], text: &[u8]| {
            let is_new = model
                .insert((path.clone(), name.into()), text.into())
                .is_none();
            assert_eq!(value.edit(&path, |fields| fields.set(name, text)), is_new);
        };
        match operation % 16 {
            0 => (0..=field).for_each(|name| set(&[name], b"12")),
            1 => set(&[field], &alloc::vec![operation; 300 * usize::from(field)]),
            2..10 => set(&[field], &[operation]),
            10..13 => {
                let existed = model.remove(&(path.clone(), [field].into())).is_some();
                assert_eq!(value.edit(&path, |fields| fields.remove(&[field])), existed);
            }
            13 | 14 => {
                let removed = model.extract_if(.., |(of, _), _| *of == path).count();
                assert_eq!(
                    value.remove(&path).map_or(0, |fields| fields.len()),
                    removed
                );
            }
            _ => clone = Some((value.clone(), model.clone())),
        }
        let longest = model
            .keys()
            .map(|(path, _)| &path[..])
            .rfind(|it| path.starts_with(it));
        let found = at_once(value.longest_prefix(&path, &mut Pace::new(1)));
        assert_eq!(found.map(|(path, _)| &**path), longest);
    }
    for (mut value, model) in clone.into_iter().chain([(value, model)]) {
        assert!(content(&value) == model);
        if !model.is_empty() {
            let payload = payload(AnyValue::holding(value.clone()));
            let Ok(Value::Module(restored)) = dump::restore(&payload, &[&PATH_HASH]) else {
                panic!("what is saved loads");
            };
            assert!(content(&*restored) == model);
        }
        while !value.free_step(1) {}
    }
}

/// What DUMP replies, written in the smallest steps.
pub(crate) fn payload(value: AnyValue) -> Vec<u8> {
    let mut pieces = Pieces::new(Shape::Registered(&PATH_HASH), true);
    let mut saving = Saving::new(value, b"k", Purpose::Dump);
    while !saving.step(&mut pieces.encoder, 1) {}
    pieces.end().concat()
}

fn content(value: &dyn DataType) -> Model {
    value.invariants();
    let mut model = Model::new();
    value.digest(&mut |parts| {
        let old = model.insert((parts[0].into(), parts[1].into()), parts[2].into());
        assert!(old.is_none());
    });
    model
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(40))]

        #[test]
        fn any_operations_pass_the_checks_of_the_fuzzer(data in prop::collection::vec(any::<u8>(), 0..300)) {
            super::operations(&data);
        }
    }
}
