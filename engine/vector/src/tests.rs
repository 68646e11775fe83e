//! The set against brute force, and against itself after changes.

use super::*;
use alloc::format;
use reprise_base::random::Random;

/// Numbers are compared by their bits, so that every set equals itself.
impl PartialEq for VectorSet {
    fn eq(&self, other: &Self) -> bool {
        let shape = |set: &VectorSet| {
            let Shape {
                dim,
                quantisation,
                m,
                projection,
            } = &set.shape;
            let input = projection.as_ref().map(|projection| projection.input);
            (*dim, *quantisation, *m, input, set.len())
        };
        let element = |set: &VectorSet, number: u32| {
            let Element {
                name,
                attributes,
                norm,
            } = set.element(number).clone();
            let links = 0..=set.graph.level(number);
            let links = links.map(|level| set.graph.links(number, level).to_vec());
            let links: Vec<Vec<u32>> = links.collect();
            (
                name,
                attributes,
                norm.to_bits(),
                set.code(number).to_bytes(),
                links,
            )
        };
        shape(self) == shape(other)
            && (0..self.len() as u32).all(|number| element(self, number) == element(other, number))
    }
}

fn random_vector(random: &mut Random, dim: usize) -> Vec<f32> {
    // Sums of several draws are nearly normal, so directions are even.
    let draw = |random: &mut Random| (random.word() >> 40) as f32 / (1 << 24) as f32 - 0.5;
    (0..dim)
        .map(|_| (0..4).map(|_| draw(random)).sum())
        .collect()
}

fn set(quantisation: Quantisation, dim: usize) -> VectorSet {
    VectorSet::new(Shape {
        dim,
        quantisation,
        m: 16,
        projection: None,
    })
}

fn looking_for(count: usize, exact: bool) -> Search<'static> {
    Search {
        count,
        effort: 100,
        filter: None,
        tries: usize::MAX,
        exact,
    }
}

fn recall(set: &VectorSet, random: &mut Random, queries: usize) -> f64 {
    let mut hits = 0;
    for _ in 0..queries {
        let query = random_vector(random, set.shape().dim);
        let truth = set.search(&query, &looking_for(10, true));
        let found = set.search(&query, &looking_for(10, false));
        assert!(found.is_sorted() && found.len() == 10);
        hits += truth.iter().filter(|near| found.contains(near)).count();
    }
    hits as f64 / (10 * queries) as f64
}

#[test]
fn search_finds_what_brute_force_finds_also_after_changes() {
    for quantisation in [Quantisation::None, Quantisation::Q8, Quantisation::Binary] {
        let mut random = Random::new([1; 32], "vectors");
        let mut set = set(quantisation, 24);
        for number in 0..1000 {
            let vector = random_vector(&mut random, 24);
            assert_eq!(
                set.add(format!("{number}").as_bytes(), &vector, 100, None),
                Change::Added
            );
        }
        set.invariants();
        assert!(recall(&set, &mut random, 50) > 0.93);
        let before = set.clone();
        for number in 0..500 {
            assert!(set.remove(format!("{}", number * 2).as_bytes()));
            if number % 3 == 0 {
                let vector = random_vector(&mut random, 24);
                let name = format!("{}", number * 2 + 1);
                assert_eq!(
                    set.add(name.as_bytes(), &vector, 100, None),
                    Change::Changed
                );
            }
        }
        set.invariants();
        before.invariants();
        assert_eq!((set.len(), before.len()), (500, 1000));
        assert!(recall(&set, &mut random, 50) > 0.93);
    }
}

fn name(number: usize) -> Vec<u8> {
    format!("{number}").into_bytes()
}

/// Checks that no element has too many links, and that all can be reached.
#[track_caller]
fn assert_bounded_and_connected(set: &VectorSet, case: &str) {
    set.invariants();
    let (graph, m) = (set.graph(), set.shape().m);
    for element in 0..set.len() as u32 {
        for level in 0..=graph.level(element) {
            let most = if level == 0 { 2 * m } else { m };
            assert!(graph.links(element, level).len() <= most, "{case}");
        }
    }
    let (mut seen, mut open) = (alloc::collections::BTreeSet::from([0]), alloc::vec![0]);
    while let Some(element) = open.pop() {
        open.extend(
            graph
                .links(element, 0)
                .iter()
                .filter(|it| seen.insert(**it)),
        );
    }
    assert_eq!(seen.len(), set.len(), "{case}");
}

/// Recall: the share of search results that are as near as those of brute force.
fn recall_by_distance(set: &VectorSet, queries: &[Vec<f32>], count: usize) -> f64 {
    let mut hits = 0;
    for query in queries {
        let truth = set.search(query, &looking_for(count, true));
        let found = set.search(query, &looking_for(count, false));
        assert_eq!(found.len(), count);
        let pairs = truth.iter().zip(found);
        hits += pairs.filter(|(a, b)| a.distance() == b.distance()).count();
    }
    hits as f64 / (count * queries.len()) as f64
}

#[test]
fn repeated_vectors_leave_links_bounded_and_all_elements_findable() {
    use Quantisation::{Binary, None as Floats, Q8};
    const ELEMENTS: usize = 900;
    type Pick = fn(usize, &[Vec<f32>]) -> Vec<f32>;
    let cases: [(&str, Quantisation, Pick); 9] = [
        ("equal", Q8, |_, pool| pool[0].clone()),
        ("zeros", Floats, |_, _| alloc::vec![0.0; 8]),
        ("infinite", Floats, |_, _| alloc::vec![f32::INFINITY; 8]),
        ("a few", Q8, |at, pool| pool[at % 5].clone()),
        ("one after the other", Floats, |at, pool| {
            pool[at / 20].clone()
        }),
        ("equal signs", Binary, |at, pool| pool[at].clone()),
        ("some others", Floats, |at, pool| {
            pool[if at % 4 == 3 { at } else { 0 }].clone()
        }),
        ("zeros among others", Q8, |at, pool| match at % 3 {
            1 => pool[at].clone(),
            _ => alloc::vec![0.0; 8],
        }),
        ("almost equal", Q8, |at, pool| {
            let noisy = pool[0].iter().zip(&pool[at]);
            noisy.map(|(x, noise)| x + noise * 1e-4).collect()
        }),
    ];
    let mut random = Random::new([2; 32], "vectors");
    let pool: Vec<_> = (0..ELEMENTS)
        .map(|_| random_vector(&mut random, 8))
        .collect();
    for (case, quantisation, pick) in cases {
        let mut set = set(quantisation, 8);
        let queries: Vec<_> = (0..ELEMENTS)
            .step_by(31)
            .map(|at| pick(at, &pool))
            .collect();
        let check = |set: &VectorSet| {
            assert_bounded_and_connected(set, case);
            let recall = recall_by_distance(set, &queries, 10);
            assert!(recall > 0.95, "{case}: {recall}");
        };
        for at in 0..ELEMENTS {
            set.add(&name(at), &pick(at, &pool), 40, None);
        }
        check(&set);
        // The oldest elements are the heads of the chains of twins.
        for at in 0..ELEMENTS / 2 {
            assert!(set.remove(&name(at)));
        }
        check(&set);
        for at in (0..ELEMENTS).step_by(3) {
            set.add(&name(at), &pick(ELEMENTS - 1 - at, &pool), 40, None);
        }
        check(&set);
    }
}

#[test]
fn search_among_equal_vectors_does_not_compare_them_all() {
    let mut set = set(Quantisation::Q8, 3);
    for at in 0..5000 {
        set.add(&name(at), &[1.0, 2.0, 3.0], 200, None);
    }
    let mut searching = Searching::new(&set, &[1.0, 2.0, 3.0], looking_for(10, false));
    let compared: usize = core::iter::from_fn(|| searching.advance()).sum();
    assert!((10..200).contains(&compared), "{compared}");
}

#[test]
fn equidistant_vectors_leave_links_bounded() {
    const DIM: usize = 300;
    let mut set = VectorSet::new(Shape {
        m: 4,
        ..set(Quantisation::Binary, DIM).shape().clone()
    });
    for at in 0..DIM {
        let vector: Vec<f32> = (0..DIM).map(|it| f32::from(u8::from(it == at))).collect();
        set.add(&name(at), &vector, 10, None);
    }
    assert_bounded_and_connected(&set, "added");
    for at in 0..DIM / 2 {
        set.remove(&name(at));
    }
    assert_bounded_and_connected(&set, "removed");
}

#[test]
fn repair_links_anew_only_what_a_hub_holds() {
    let mut random = Random::new([3; 32], "vectors");
    let pool: Vec<_> = (0..700).map(|_| random_vector(&mut random, 8)).collect();
    let mut sound = set(Quantisation::None, 8);
    for (at, vector) in pool[..600].iter().enumerate() {
        sound.add(&name(at), vector, 40, None);
    }
    let mut unchanged = sound.clone();
    unchanged.repair();
    assert!(unchanged == sound);
    // Twins of element 0, and some others, are linked only to it.
    let mut set = set(Quantisation::None, 8);
    for at in 0..1000 {
        let links = |to: &[u32]| Links::new(to, (0, f32::NAN));
        let (mut ground, mut above) = (alloc::vec![0], Vec::new());
        if let number @ ..600 = at as u32 {
            ground = sound.graph.links(number, 0).to_vec();
            ground.extend((600..1000).filter(|_| at == 0));
            let levels = 1..=sound.graph.level(number);
            above.extend(levels.map(|level| links(sound.graph.links(number, level))));
        }
        let code = Code::new(pool.get(at).unwrap_or(&pool[0]), Quantisation::None);
        assert!(set.restore(&name(at), code, b"", links(&ground), above));
    }
    set.repair();
    assert_bounded_and_connected(&set, "repaired");
    assert!(recall_by_distance(&set, &pool[550..], 1) > 0.98);
    assert!(recall_by_distance(&set, &pool[..1], 50) > 0.98);
    let is_kept = |it: &u32| set.graph.links(*it, 0) == sound.graph.links(*it, 0);
    assert!((0..600).filter(is_kept).count() > 10);
}

/// Adds, removes and searches; returns a hash of all links, distances and numbers of comparisons.
fn fingerprint(quantisation: Quantisation, dim: usize, m: usize) -> u64 {
    let mut random = Random::new([4; 32], "vectors");
    let pool: Vec<_> = (0..170).map(|_| random_vector(&mut random, dim)).collect();
    let mut set = VectorSet::new(Shape {
        m,
        ..set(quantisation, dim).shape().clone()
    });
    for at in 0..200 {
        let attributes = format!("{{\"n\":{}}}", at % 3);
        set.add(&name(at), &pool[at % 170], 30, Some(attributes.as_bytes()));
        if at % 4 == 3 {
            set.remove(&name(at / 2));
        }
    }
    let mut seen = Vec::new();
    for element in 0..set.len() as u32 {
        for level in 0..=set.graph.level(element) {
            let (index, distance) = set.farthest_link(element, level);
            seen.extend([index, distance.to_bits()]);
            seen.extend(set.graph.links(element, level));
        }
    }
    let filter = Filter::compile(b".n == 1").expect("it is valid");
    for (at, query) in pool[..12].iter().enumerate() {
        let search = Search {
            effort: 20,
            filter: (at % 2 == 1).then_some(&filter),
            tries: 25 + 5 * at,
            ..looking_for(10, at % 3 == 2)
        };
        let mut searching = Searching::new(&set, query, search);
        seen.extend(core::iter::from_fn(|| searching.advance()).map(|compared| compared as u32));
        for found in searching.into_found() {
            seen.extend([found.element(), found.distance().to_bits()]);
        }
    }
    let bytes: Vec<u8> = seen.iter().flat_map(|it| it.to_le_bytes()).collect();
    hash(&bytes)
}

/// Replicas of other releases and old recordings rely on this, on every CPU. The comparisons decide in which turn a
/// long VSIM ends, and so in which order the writes behind it are executed.
#[test]
fn graphs_scores_and_steps_are_those_of_earlier_releases() {
    let fingerprints = [
        fingerprint(Quantisation::None, 53, 4),
        fingerprint(Quantisation::None, 7, 24),
        fingerprint(Quantisation::Q8, 75, 8),
        fingerprint(Quantisation::Binary, 130, 8),
    ];
    let expected = [
        0xc9c7_e4db_a428_a830,
        0x6596_c3e4_693c_9424,
        0xd6c6_c3f6_746a_4dcc,
        0x7757_b3af_c571_0466,
    ];
    assert_eq!(fingerprints, expected);
}

#[test]
fn components_are_rounded_as_by_roundf() {
    let halves = (-260..=260).map(|halves| halves as f32 / 2.0);
    let near = halves.flat_map(|x| [x.next_down(), x, x.next_up()]);
    for x in near.chain([f32::NAN, f32::INFINITY, f32::MIN]) {
        assert_eq!(code::round_to_i8(x), libm::roundf(x) as i8, "{x}");
    }
}

#[test]
fn vectors_of_different_quantisations_are_as_far_as_can_be() {
    let all = [Quantisation::None, Quantisation::Q8, Quantisation::Binary];
    let codes = all.map(|quantisation| Code::new(&[1.0], quantisation).0);
    for a in &codes {
        for b in &codes {
            assert_eq!(a.distance(b), if a == b { 0.0 } else { 2.0 });
        }
    }
}
