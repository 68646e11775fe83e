//! A program for `reprise-engine` as of `5ca9813f` that handles vector sets as values: it names what the cases `Vectors`
//! hold, moves sets in and out of them, and matches their enums without `_`. It is never changed.

use reprise_engine::rdb::dump::{self, VectorDump};
use reprise_engine::rdb::{self, Decoder, Encoder, Event, Header, KeyMeta, Options};
use reprise_engine::rdb::{ValueView, VectorPosition};
use reprise_engine::store::{Collection, Hasher, Object, Store, Value, ValueRef};
use reprise_engine::value::vector::{Change, Shape, VectorSet};
use std::rc::Rc;

fn set_of(names: &[&str]) -> VectorSet {
    let mut set = VectorSet::new(Shape {
        dim: 2,
        m: 4,
        ..Shape::default()
    });
    for (at, name) in names.iter().enumerate() {
        let change = set.add(name.as_bytes(), &[1.0, at as f32], 10, None);
        assert_eq!(change, Change::Added);
    }
    set
}

fn names(set: &VectorSet) -> Vec<&[u8]> {
    set.names_from(b"").map(|name| &name[..]).collect()
}

fn from_value(value: rdb::Value) -> Option<Box<VectorSet>> {
    use rdb::Value::*;
    match value {
        Vectors(set) => Some(set),
        Str(_) | Int(_) | HashListpack(_) | Hash(_) | HashTimed(_) | List(_) | SetIntset(_)
        | SetListpack(_) | Set(_) | Stream(_) | ZSetListpack(_) | ZSet(_) => None,
    }
}

fn from_view(view: ValueView<'_>) -> Option<&VectorSet> {
    use ValueView::*;
    match view {
        Vectors(set) => Some(set),
        Str(_) | Int(_) | HashPack(_) | List(_) | Set(_) | Stream(_) | ZSetPack(_)
        | HashTimed(_) => None,
    }
}

fn from_object(object: Object) -> Option<Rc<VectorSet>> {
    use Object::*;
    match object {
        Vectors(set) => Some(set),
        Str(_) | Hash(_) | Set(_) | Stream(_) | ZSet(_) | List(_) => None,
    }
}

#[test]
fn a_set_is_moved_out_of_a_payload_and_changed() {
    let set = set_of(&["a", "b"]);
    let view = ValueView::Vectors(&set);
    assert_eq!(from_view(view), Some(&set));
    let payload = dump::dump(view, true);
    let mut in_steps = VectorDump::new(true);
    let stepped = (0..9).find_map(|_| in_steps.step(&set, 1));
    assert_eq!(stepped.as_ref(), Some(&payload));

    let value = dump::restore(&payload).expect("a whole payload");
    let mut read: VectorSet = *from_value(value).expect("a vector set");
    assert_eq!(read, set);
    let before = read.clone();
    assert!(read.remove(b"a") && read.describe(0, b"{}"));
    assert_eq!((names(&read), read.described()), (vec![&b"b"[..]], 1));
    assert_eq!((before.len(), before.described()), (2, 0));
    assert_ne!(read, before);
}

#[test]
fn a_set_comes_back_from_a_snapshot() {
    let set = set_of(&["a", "b", "c"]);
    let mut encoder = Encoder::new(Options::default());
    encoder.begin(&Header {
        redis_version: "8.0.0",
        ctime_s: 1,
        used_memory: 0,
        replication: None,
        aof_base: false,
    });
    encoder.vectors(b"k", &KeyMeta::default());
    let mut position = VectorPosition::default();
    while !position.step(&set, &mut encoder, 1) {}
    encoder.end();

    let mut decoder = Decoder::new(None, true);
    decoder.feed(&encoder.take());
    let value = loop {
        match decoder.next_event().expect("a whole snapshot") {
            Event::Key { value, .. } => break value,
            other => assert!(matches!(other, Event::Aux { .. })),
        }
    };
    assert_eq!(value, rdb::Value::Vectors(Box::new(set)));
}

#[test]
fn a_set_is_shared_with_a_store() {
    let mut store = Store::new(1, Hasher::new((1, 2), false));
    let key = store.hasher().key(b"k");
    let object = Object::Vectors(Rc::new(set_of(&["a"])));
    store.insert(0, key, Value::Object(object), None, 0);

    let place = store.find(0, key).expect("the key");
    let ValueRef::Object(object) = store.entry(0, place).value() else {
        panic!("a string");
    };
    let mut own = from_object(object.clone()).expect("a vector set");
    Rc::make_mut(&mut own).add(b"b", &[0.0, 1.0], 10, None);
    assert_eq!(VectorSet::of(object).map(VectorSet::len), Some(1));

    let mut own = Rc::try_unwrap(own).expect("no other owner").into_object();
    assert!(VectorSet::of_mut(&mut own).is_some_and(|set| set.remove(b"a")));
    assert_eq!(VectorSet::of(&own).map(names), Some(vec![&b"b"[..]]));
}
