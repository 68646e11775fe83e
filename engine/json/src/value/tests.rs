use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use proptest::prelude::*;
use proptest::sample::Index as Pick;
use reprise_base::data_type::{DataType, Mover};

use super::packed::{self, PackedNumber};
use super::*;
use crate::Document;
use crate::fuzz::{loaded, saved};

/// A value in the simplest form.
#[derive(Clone, Debug)]
enum Model {
    /// The value's JSON text.
    Scalar(String),
    /// Without escapes.
    String(String),
    Array(Vec<Model>),
    Object(Vec<(String, Model)>),
}

impl Model {
    fn text(&self) -> String {
        let member = |(name, value): &(String, Model)| format!("\"{name}\":{}", value.text());
        match self {
            Model::Scalar(text) => text.clone(),
            Model::String(text) => format!("\"{text}\""),
            Model::Array(items) => format!(
                "[{}]",
                Vec::from_iter(items.iter().map(Model::text)).join(",")
            ),
            Model::Object(items) => {
                format!("{{{}}}", Vec::from_iter(items.iter().map(member)).join(","))
            }
        }
    }

    fn node(&self) -> Node {
        node(&self.text())
    }

    fn item(&mut self, pick: Pick) -> Option<(usize, &mut Model)> {
        match self {
            Model::Array(items) if !items.is_empty() => {
                let index = pick.index(items.len());
                Some((index, &mut items[index]))
            }
            Model::Object(items) if !items.is_empty() => {
                let index = pick.index(items.len());
                Some((index, &mut items[index].1))
            }
            _ => None,
        }
    }

    /// Makes a change of the kind `choice`, and returns it as an edit.
    fn change(&mut self, choice: u8, [a, b]: [Pick; 2], new: Model, name: String) -> Edit {
        match (self, choice) {
            (Model::String(text), 1..) => {
                text.push_str(&name);
                Edit::Append(Model::String(name).node())
            }
            (Model::Array(items), 1..=3) if !items.is_empty() => {
                let index = a.index(items.len());
                items.remove(index);
                Edit::RemoveElement(index)
            }
            (Model::Array(items), 4) => {
                let (a, b) = (a.index(items.len() + 1), b.index(items.len() + 1));
                *items = items[a.min(b)..a.max(b)].to_vec();
                Edit::Keep(a.min(b)..a.max(b))
            }
            (Model::Array(items), 5..) => {
                let (index, count) = (a.index(items.len() + 1), 1 + b.index(3));
                items.splice(index..index, alloc::vec![new.clone(); count]);
                Edit::Insert(index, alloc::vec![new.node(); count])
            }
            (Model::Object(items), 1..=4) if !items.is_empty() => {
                let index = a.index(items.len());
                items.swap_remove(index);
                Edit::RemoveMember(index)
            }
            (Model::Object(items), 5..) if items.iter().all(|item| item.0 != name) => {
                items.push((name.clone(), new.clone()));
                Edit::AddMember(TextBuf::of(name.as_bytes()), new.node())
            }
            (any, _) => {
                *any = new;
                Edit::Replace(any.node())
            }
        }
    }
}

fn node(text: &str) -> Node {
    loaded(text.as_bytes(), usize::MAX).unwrap()
}

fn text(node: &Node) -> String {
    String::from_utf8(saved(node.value())).unwrap()
}

/// Lengths around all those at which the form changes.
fn strings() -> impl Strategy<Value = String> {
    let len = prop_oneof![8 => 0usize..9, 1 => 60usize..100, 1 => 995usize..1015];
    (
        len,
        0usize..999,
        prop::sample::select(&["a", "B.", "é"][..]),
    )
        .prop_map(|(len, n, unit)| format!("{}{n}", unit.repeat(len / unit.len())))
}

fn models() -> impl Strategy<Value = Model> {
    let numbered = |n: usize| Model::Scalar(n.to_string());
    let leaf = prop_oneof![
        10 => any::<i64>().prop_map(|n| Model::Scalar((n >> (n & 63)).to_string())),
        3 => prop::sample::select(&["null", "true", "-0.25"][..]).prop_map(|it| Model::Scalar(it.into())),
        10 => strings().prop_map(Model::String),
        1 => (0usize..3000).prop_map(move |len| Model::Array((0..len).map(numbered).collect())),
        1 => (0usize..400).prop_map(move |len| Model::Object((0..len).map(|n| (format!("m{n}"), numbered(n))).collect())),
    ];
    leaf.prop_recursive(3, 20, 5, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..5).prop_map(Model::Array),
            prop::collection::btree_map(strings(), inner, 0..5)
                .prop_map(|it| Model::Object(it.into_iter().collect())),
        ]
    })
}

pub(crate) fn seeded(cases: u32) -> ProptestConfig {
    ProptestConfig {
        cases,
        rng_seed: prop::test_runner::RngSeed::Fixed(942_100_000),
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

proptest! {
    #![proptest_config(seeded(60))]

    #[test]
    fn edits_do_what_they_do_to_a_model_and_leave_clones_alone(
        mut model in models(),
        changes in prop::collection::vec(
            (prop::collection::vec(any::<Pick>(), 0..3), 0u8..10, any::<[Pick; 2]>(), models(), strings()),
            1..20,
        ),
    ) {
        let mut node = model.node();
        for (picks, choice, ends, new, name) in changes {
            let (clone, before) = (node.clone(), model.text());
            let (mut position, mut target) = (Position::new(), &mut model);
            for pick in picks {
                if target.item(pick).is_some() {
                    let (index, item) = target.item(pick).unwrap();
                    position.push(index);
                    target = item;
                }
            }
            node.edit(&position, &target.change(choice, ends, new, name), &mut Trash::default());
            prop_assert!(text(&node) == model.text() && text(&clone) == before);
            let mut flat = Vec::new();
            node.flatten(&mut flat);
            let again = Node::from_flat(&flat);
            again.invariants();
            prop_assert!(text(&again) == model.text() && again.size().bytes <= node.size().bytes);
        }
        node.invariants();
    }
}

proptest! {
    #![proptest_config(seeded(2000))]

    #[test]
    fn numbers_come_back_bit_for_bit(bits: u64, shift in 0u32..64, places in 0i32..14) {
        let (int, float) = (bits as i64 >> shift, f64::from_bits(bits));
        let floats = [float, f64::from(float as f32), f64::from_bits(bits << shift), int as f64 / libm::pow(10.0, places.into())];
        let floats = floats.into_iter().filter(|x| x.is_finite()).map(Number::Float);
        for number in floats.chain([Number::Int(int), Number::unsigned(bits)]) {
            let packed = PackedNumber::new(number);
            prop_assert_eq!(packed::size(&packed), packed.len());
            let again = node(&text(&number.into()));
            prop_assert_eq!(format!("{:?}", again.value().number()), format!("{:?}", Some(number)));
        }
    }

    #[test]
    fn texts_come_back_and_never_grow(plain in "[a-z0-9_ -]{0,100}|[a-zA-Z.@:/=]{0,70}|[ -~é]{0,9}") {
        let stored = TextBuf::of(plain.as_bytes());
        prop_assert_eq!(stored.text().to_str(), &plain[..]);
        prop_assert!(stored.text().size() <= plain.len());
    }

    #[test]
    fn floats_are_rounded_as_the_processor_does(bits: u64, exponent in -160i32..140) {
        let x = libm::scalbn(bits as i64 as f64, exponent - 63);
        prop_assert_eq!(Precision::Single.round(x), Some(f64::from(x as f32)).filter(|it| it.is_finite()));
    }
}

#[test]
fn an_object_finds_its_members_while_it_grows_and_shrinks() {
    let (mut node, trash) = (Node::empty(Kind::Object), &mut Trash::default());
    let name = |n: i64| TextBuf::of(format!("member {n}").as_bytes());
    for n in 0..6000 {
        node.edit(&[], &Edit::AddMember(name(n), Number::Int(n).into()), trash);
    }
    for n in (0..6000).map(|n| n * 7 % 6000) {
        let (index, member) = node.value().follow(PathStep::Name(name(n).text())).unwrap();
        assert_eq!(member.value.number(), Some(Number::Int(n)));
        node.edit(&[], &Edit::RemoveMember(index), trash);
        assert!(
            node.value()
                .follow(PathStep::Name(name(n).text()))
                .is_none()
        );
        if n % 1500 == 0 {
            node.invariants();
        }
    }
    assert_eq!(node.size(), Node::empty(Kind::Object).size());
}

#[test]
fn a_repeated_name_keeps_its_first_place_and_its_last_value() {
    for len in [1, 200, 3000] {
        let members = |first: &str| {
            format!(
                "{{\"a\":{first}{}",
                String::from_iter((0..len).map(|n| format!(",\"m{n}\":0")))
            )
        };
        let node = node(&format!("{},\"a\":[2],\"a\":3}}", members("1")));
        node.invariants();
        assert_eq!(text(&node), format!("{}}}", members("3")));
    }
}

fn records(count: usize) -> Node {
    let record = |n| format!(r#"{{"id":{n},"text":"{}"}}"#, "x".repeat(300));
    node(&format!(
        r#"{{"records":[{}]}}"#,
        Vec::from_iter((0..count).map(record)).join(",")
    ))
}

/// The blocks that only this node has: those that defragmentation may move.
fn own_blocks(node: &mut Node) -> (u64, usize) {
    let (mut document, mut mover) = (Document(core::mem::take(node)), Mover::new(&|_| true));
    let (mut from, mut steps) = (Some(0), 0);
    while let Some(next) = from {
        (from, steps) = (document.defrag(next, &mut mover), steps + 1);
    }
    *node = document.0;
    (mover.hits, steps)
}

#[test]
fn a_write_to_a_shared_document_copies_only_the_way_to_it() {
    let mut node = records(10_000);
    let (blocks, steps) = own_blocks(&mut node);
    assert!(blocks as usize >= node.size().blocks && steps > 100);
    let snapshot = node.clone();
    node.edit(
        &[0, 5000, 0],
        &Edit::Replace(true.into()),
        &mut Trash::default(),
    );
    let mut mover = Mover::new(&|_| true);
    node.defrag(
        &mut Window {
            skip: 0,
            seen: 0,
            left: usize::MAX,
        },
        &mut mover,
    );
    assert!(
        mover.bytes < 4000 && snapshot.size().bytes > 3_000_000,
        "{}",
        mover.bytes
    );
}

#[test]
fn what_a_write_removes_is_freed_in_steps() {
    let (mut node, mut trash) = (records(10_000), Trash::default());
    node.edit(&[0], &Edit::Keep(5000..5002), &mut trash);
    node.invariants();
    assert!(node.size().bytes < 2000);
    let mut removed = trash.into_node().unwrap();
    assert!((0..).take_while(|_| !removed.free(&mut 100)).count() > 20);
}

#[test]
fn a_user_record_takes_two_thirds_of_its_text() {
    let record = r#"{"id":4711042,"name":"Alice Johnson","email":"alice.johnson@example.com","age":34,"active":true,"score":87.25,"created_at":"2024-01-15T10:30:00Z","address":{"street":"1234 Main Street","city":"Springfield","zip":"62704","country":"US","geo":{"lat":39.781721,"lon":-89.650148}},"tags":["admin","beta-tester","premium"],"settings":{"theme":"dark","language":"en-US","notifications":true,"page_size":50},"last_order":{"sku":"A-10293","total":129.99,"currency":"USD"},"logins":[170,1843,20911]}"#;
    assert!(record.len() >= 488 && node(record).size().bytes <= 320);
}
