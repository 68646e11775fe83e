//! An index of a core type, which exists only once it is defined: as a search index would be.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use reprise_keyspace::store::{Hasher, Index, Object, Table};

use crate::testing::{after_ms, engine, run, run_at};

/// The number of fields of each hash.
#[derive(Default)]
pub(crate) struct HashLengths(Option<Lengths>);

type Lengths = BTreeMap<Vec<u8>, usize>;

impl HashLengths {
    pub(crate) fn boxed(_: &Hasher) -> Box<dyn Index> {
        Box::<HashLengths>::default()
    }
}

impl Index for HashLengths {
    fn follows_core_types(&self) -> bool {
        self.0.is_some()
    }

    fn before_change(&mut self, key: &[u8], value: &Object) {
        if let Some(lengths) = &mut self.0 {
            assert_eq!(lengths.remove(key), length(value));
        }
    }

    fn after_change(&mut self, key: &[u8], value: Option<&Object>, _: Option<u64>) {
        if let Some((lengths, len)) = self.0.as_mut().zip(value.and_then(length)) {
            assert_eq!(lengths.insert(key.to_vec(), len), None);
        }
    }

    fn memory(&self) -> usize {
        self.0.as_ref().map_or(0, |lengths| 64 * lengths.len())
    }

    fn free_step(&mut self, _: usize) -> bool {
        true
    }

    fn invariants(&self, table: &Table) {
        assert!(self.0.as_ref().is_none_or(|it| *it == lengths_in(table)));
    }
}

fn length(value: &Object) -> Option<usize> {
    match value {
        Object::Hash(hash) => Some(hash.len()),
        _ => None,
    }
}

fn lengths_in(table: &Table) -> Lengths {
    let (mut lengths, mut position) = (Lengths::new(), Some(0));
    while let Some(at) = position {
        position = table.walk(at, |_, entry| {
            let len = entry.object().and_then(length);
            lengths.extend(len.map(|len| (entry.key().to_vec(), len)));
        });
    }
    lengths
}

#[test]
fn an_index_follows_hashes_from_its_definition_on() {
    let e = &mut engine();
    run(e, "HSET old a 1");
    let define = |index: &mut HashLengths, table: &Table| index.0 = Some(lengths_in(table));
    e.state.keyspace.store.edit_index(0, define).unwrap();
    for command in [
        "HSET h a 1 b 2 c 3",
        "HDEL h a",
        "COPY h copy",
        "RENAME copy old",
        "SET old string",
        "RPUSH list a",
        "COPY h list REPLACE",
        "MOVE list 1",
        "HSET emptied a 1",
        "HGETDEL emptied FIELDS 1 a",
        "HSET expires a 1",
        "PEXPIRE expires 10",
        "HPEXPIRE h 10 FIELDS 1 b",
        "TS.CREATE series LABELS a 1",
        "RENAME h renamed",
    ] {
        assert!(!run(e, command).starts_with('-'), "{command}");
        e.invariants();
    }
    for command in ["EXISTS expires", "HGET renamed b"] {
        run_at(e, after_ms(20), command);
        e.invariants();
    }
    let index: &HashLengths = e.state.keyspace.store.index(0).unwrap();
    assert_eq!(index.0, Some([(b"renamed".to_vec(), 1)].into()));
}
