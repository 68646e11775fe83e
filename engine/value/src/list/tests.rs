use super::*;
use alloc::collections::VecDeque;
use alloc::string::ToString;
use alloc::vec;
use alloc::vec::Vec;
use proptest::prelude::*;

type Model = VecDeque<Vec<u8>>;

fn contents(list: &List, from: End) -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    list.visit(0, usize::MAX, from, |entry| {
        all.push(entry.text().to_vec());
        true
    });
    all
}

/// Adds an element as commands do.
fn add(list: &mut List, end: End, text: &[u8], limits: &Limits) {
    list.make_room(1, text.len(), limits);
    list.push(end, text, limits);
}

/// The list after a round trip through the snapshot format.
fn reread(list: &List, limits: &Limits) -> List {
    let (mut index, mut copy) = (0, List::new());
    let mut nodes = 0;
    while let Some(next) = list.visit_node(index, |node| {
        let unpacked = |bytes: Vec<u8>| {
            let list = crate::listpack::Listpack::from_bytes(bytes).unwrap();
            Node::Packed(Chunk::from_listpack(list))
        };
        let node = match node {
            NodeRef::Plain(text) => Node::Plain(alloc::rc::Rc::new(text.to_vec())),
            NodeRef::Packed(chunk) => {
                let mut bytes = Vec::new();
                chunk.write_listpack(&mut bytes);
                assert_eq!(bytes.len(), chunk.listpack_bytes());
                unpacked(bytes)
            }
            NodeRef::Compressed(lzf, len) => unpacked(crate::lzf::decompress(lzf, len).unwrap()),
        };
        copy.push_node(node, limits);
    }) {
        assert!(next > index);
        index = next;
        nodes += 1;
    }
    assert_eq!((index, nodes), (list.len(), list.nodes()));
    copy.settle(limits);
    copy
}

#[derive(Clone, Debug)]
enum Op {
    Push(bool, Vec<u8>),
    Pop(bool, usize),
    Set(usize, Vec<u8>),
    Insert(usize, Vec<u8>),
    Remove(usize, usize),
    RemoveEqual(bool, Vec<u8>, usize),
    Snapshot,
    Reread,
}

fn text() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        6 => (0i64..8).prop_map(|i| i.to_string().into_bytes()),
        2 => any::<i64>().prop_map(|i| (i >> 30).to_string().into_bytes()),
        4 => proptest::collection::vec(any::<u8>(), 0..20),
        2 => (60usize..140).prop_map(|n| vec![b'x'; n]),
        8 => (0u8..20).prop_map(|n| alloc::format!("{{\"job\":{n},\"done\":false}}").into_bytes()),
        1 => (2000usize..5000).prop_map(|n| vec![b'y'; n]),
    ]
}

fn op() -> impl Strategy<Value = Op> {
    let at = 0usize..400;
    prop_oneof![
        24 => (any::<bool>(), text()).prop_map(|(end, text)| Op::Push(end, text)),
        6 => (any::<bool>(), prop_oneof![4 => 0usize..3, 1 => 0usize..30]).prop_map(|(end, n)| Op::Pop(end, n)),
        8 => (at.clone(), text()).prop_map(|(at, text)| Op::Set(at, text)),
        16 => (at.clone(), text()).prop_map(|(at, text)| Op::Insert(at, text)),
        2 => (at.clone(), 0usize..40).prop_map(|(at, n)| Op::Remove(at, n)),
        2 => (any::<bool>(), text(), 0usize..6).prop_map(|(end, text, n)| Op::RemoveEqual(end, text, n)),
        1 => Just(Op::Snapshot),
        1 => Just(Op::Reread),
    ]
}

fn limits() -> impl Strategy<Value = Limits> {
    let fill = prop_oneof![
        Just(0),
        Just(1),
        Just(3),
        Just(7),
        Just(-1),
        Just(-2),
        Just(-9),
        Just(1 << 20)
    ];
    let depth = prop_oneof![2 => Just(0usize), 1 => 1usize..4];
    let plain_at = prop_oneof![Just(PLAIN_AT), Just(100)];
    (fill, depth, plain_at).prop_map(|(fill, compress_depth, plain_at)| Limits {
        fill,
        compress_depth,
        plain_at,
    })
}

fn end(back: bool) -> End {
    if back { End::Back } else { End::Front }
}

fn apply(list: &mut List, model: &mut Model, op: Op, limits: &Limits) {
    let len = model.len();
    match op {
        Op::Push(back, text) => {
            add(list, end(back), &text, limits);
            if back {
                model.push_back(text);
            } else {
                model.push_front(text);
            }
        }
        Op::Pop(back, n) => {
            let mut got = Vec::new();
            list.visit(0, n, end(back), |entry| {
                got.push(entry.text().to_vec());
                true
            });
            list.pop(end(back), n, limits);
            list.shrink(limits);
            let expected: Vec<_> = (0..n)
                .map_while(|_| {
                    if back {
                        model.pop_back()
                    } else {
                        model.pop_front()
                    }
                })
                .collect();
            assert_eq!(got, expected);
        }
        Op::Set(at, text) if len > 0 => {
            list.make_room(1, text.len(), limits);
            list.set(at % len, &text, limits);
            list.shrink(limits);
            model[at % len] = text;
        }
        Op::Insert(at, text) => {
            list.make_room(1, text.len(), limits);
            list.insert(at % (len + 1), &text, limits);
            model.insert(at % (len + 1), text);
        }
        Op::Remove(at, n) if len > 0 => {
            let (from, to) = (at % len, (at % len + n).min(len));
            list.remove(from, to, limits);
            list.shrink(limits);
            model.drain(from..to);
        }
        Op::RemoveEqual(back, text, n) => {
            let hits = model.iter().filter(|t| **t == text).count();
            if len.is_multiple_of(2) {
                assert_eq!(list.remove_equal(&text, end(back), n, limits), hits.min(n));
            } else {
                let mut sweep = Sweep::new(n);
                while !list.sweep(&text, end(back), &mut sweep, 1 + len % 7, limits) {
                    list.invariants();
                }
            }
            let skip = if back { hits - hits.min(n) } else { 0 };
            let mut seen = 0;
            model.retain(|t| {
                seen += usize::from(*t == text);
                *t != text || seen <= skip || seen > skip + n
            });
        }
        Op::Reread => *list = reread(list, limits),
        _ => {}
    }
}

fn check(list: &List, model: &Model) {
    list.invariants();
    assert_eq!(
        (list.len(), list.is_empty()),
        (model.len(), model.is_empty())
    );
    let expected: Vec<_> = model.iter().cloned().collect();
    assert_eq!(contents(list, End::Front), expected);
    let mut back = contents(list, End::Back);
    back.reverse();
    assert_eq!(back, expected);
}

proptest! {
    #[test]
    fn list_behaves_like_a_deque(limits in limits(), ops in proptest::collection::vec(op(), 1..300)) {
        let (mut list, mut model) = (List::new(), Model::new());
        let mut snapshots = Vec::new();
        for (i, op) in ops.into_iter().enumerate() {
            if matches!(op, Op::Snapshot) {
                snapshots.push((list.clone(), model.clone()));
            }
            apply(&mut list, &mut model, op, &limits);
            assert_eq!(list.len(), model.len());
            if i % 8 == 0 {
                list.invariants();
            }
        }
        snapshots.push((list, model));
        for (list, model) in &snapshots {
            check(list, model);
            for i in 0..model.len() + 2 {
                prop_assert_eq!(list.get(i, |e| e.text().to_vec()), model.get(i).cloned());
            }
        }
        for (mut list, _) in snapshots {
            let mut steps = 0;
            while !list.free_step(1) {
                steps += 1;
                prop_assert!(list.is_empty() && steps < 10_000);
            }
        }
    }
}

const LIMITS: Limits = Limits {
    fill: -2,
    compress_depth: 0,
    plain_at: PLAIN_AT,
};

/// Redis limits nodes to 8 KiB, estimating an overhead of 8 bytes per element, and listpacks without that.
#[test]
fn nodes_are_filled_like_in_redis() {
    let mut list = List::new();
    for i in 0..10_000 {
        add(&mut list, End::Back, &[b'v'; 10], &LIMITS);
        // An element takes 12 bytes. (8192 - 7 - 10) / 12 + 1 elements fit the listpack, which becomes the first node,
        // and (8192 - 7 - 18) / 12 + 1 each further one.
        let nodes = if i < 682 { 1 } else { (i - 682) / 681 + 2 };
        assert_eq!(list.nodes(), nodes);
    }
    let counted = Limits { fill: 5, ..LIMITS };
    let mut list = List::new();
    (0..11).for_each(|_| add(&mut list, End::Front, b"x", &counted));
    assert_eq!(list.nodes(), 3);
}

/// A list that shrinks stays a quicklist until it takes up at most half of the limit.
#[test]
fn encoding_changes_at_the_limit_and_back_at_half() {
    let by_count = |fill| Limits { fill, ..LIMITS };
    for (limits, most, least) in [
        (LIMITS, 682, 340),
        (Limits { fill: -1, ..LIMITS }, 340, 170),
        (by_count(5), 5, 2),
        (by_count(1), 1, 0),
        (by_count(0), 1, 0),
    ] {
        let mut list = List::new();
        for len in 1..=most + 1 {
            add(&mut list, End::Back, &[b'v'; 10], &limits);
            let encoding = if len <= most { "listpack" } else { "quicklist" };
            assert_eq!(list.encoding(), encoding, "{limits:?} {len}");
        }
        while list.len() > 1 {
            list.pop(End::Back, 1, &limits);
            list.shrink(&limits);
            let is_listpack = list.len() <= least;
            assert_eq!(list.encoding() == "listpack", is_listpack, "{limits:?}");
            list.invariants();
        }
        // A loaded list has no history.
        (0..most).for_each(|_| list.append(&[b'v'; 10], &limits));
        list.settle(&limits);
        assert_eq!(list.nodes(), reread(&list, &limits).nodes());
    }
}

#[test]
fn long_lists_have_little_overhead() {
    let mut list = List::new();
    for i in 0..100_000 {
        list.append(alloc::format!("element:{i:08}").as_bytes(), &LIMITS);
    }
    // 16 bytes of text per element, and two bytes of encoding.
    assert!(
        (100_000 * 18..100_000 * 18 * 21 / 20).contains(&list.content_bytes()),
        "{}",
        list.content_bytes()
    );
    list.invariants();
    let depth = Limits {
        compress_depth: 1,
        ..LIMITS
    };
    let mut packed = List::new();
    list.visit(0, usize::MAX, End::Front, |e| {
        packed.append(&e.text(), &depth);
        true
    });
    assert!(
        packed.memory_bytes() < list.content_bytes() / 2,
        "{}",
        packed.memory_bytes()
    );
    assert_eq!(contents(&packed, End::Front), contents(&list, End::Front));
}

#[test]
fn inserting_in_the_middle_fills_nodes() {
    let mut list = List::new();
    for i in 0..20_000usize {
        let text = i.to_string();
        list.make_room(1, text.len(), &LIMITS);
        list.insert(list.len() / 2, text.as_bytes(), &LIMITS);
    }
    list.invariants();
    let bytes: usize = 20_000 * 4;
    assert!(
        list.memory_bytes() < bytes * 5 / 2,
        "{}",
        list.memory_bytes()
    );
    let mut list = List::new();
    for i in 0..3000usize {
        list.append(i.to_string().as_bytes(), &LIMITS);
    }
    let before = list.nodes();
    for _ in 0..6000 {
        // Always inserts before the same element.
        list.insert(list.len() - 1500, &[b'v'; 10], &LIMITS);
    }
    assert!(list.nodes() <= before + 2 * 10, "{}", list.nodes());
}

#[test]
fn elements_that_are_alike_stay_small_when_some_are_removed() {
    let job = |i: usize| alloc::format!("queue:mail:job:{:04}", i % 100).into_bytes();
    for from in [End::Front, End::Back] {
        let mut list = List::new();
        (0..50_000).for_each(|i| add(&mut list, from, &job(i), &LIMITS));
        let is_small = |list: &List| list.memory_bytes() < list.content_bytes() / 4;
        assert!(is_small(&list) && is_small(&reread(&list, &LIMITS)));
        assert_eq!(list.remove_equal(&job(7), from, usize::MAX, &LIMITS), 500);
        assert!(is_small(&list));
        let mut model: Model = (0..50_000).filter(|i| i % 100 != 7).map(job).collect();
        if from == End::Front {
            model.make_contiguous().reverse();
        }
        while list.len() > 1 {
            check(&list, &model);
            let count = list.len() / 2;
            apply(
                &mut list,
                &mut model,
                Op::Pop(from == End::Front, count),
                &LIMITS,
            );
        }
        assert_eq!(list.encoding(), "listpack");
    }
}
