//! Indexes against plain arithmetic on their vectors.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::pin::pin;

use reprise_keyspace::data::pace::{Pace, at_once, step};
use reprise_value::hash::{Hash, Limits};

use super::distance::Distance;
use super::*;

const LIMITS: Limits = Limits {
    max_entries: 128,
    max_value: 64,
    hash_key: (1, 2),
};

fn parse(text: &str) -> Result<VectorOptions, String> {
    let words: Vec<&[u8]> = text.split_whitespace().map(str::as_bytes).collect();
    VectorOptions::parse(&words).map(|(options, used)| {
        assert_eq!(used, words.len());
        options
    })
}

fn among(docs: Option<&[u32]>) -> Candidates<'_> {
    Candidates {
        among: docs,
        accepts: &|_| true,
        order: &|a, b| a.cmp(&b),
    }
}

/// An index, and beside it the vectors as numbers.
struct Bench {
    options: VectorOptions,
    index: VectorIndex,
    model: BTreeMap<u32, Vec<Vec<f64>>>,
    random: u64,
}

impl Bench {
    fn new(options: &str) -> Bench {
        let options = parse(options).unwrap();
        Bench {
            options,
            index: VectorIndex::new(&options),
            model: BTreeMap::new(),
            random: 1,
        }
    }

    /// A graph of random vectors.
    fn graph(distance: &str, docs: u32) -> Bench {
        let mut bench = Bench::new(&format!(
            "HNSW 12 TYPE FLOAT32 DIM 6 DISTANCE_METRIC {distance} M 8 EF_CONSTRUCTION 32 EF_RUNTIME 20"
        ));
        (0..docs).for_each(|doc| bench.put_random(doc, 1));
        bench.index.upkeep(usize::MAX);
        bench
    }

    fn below(&mut self, limit: u32) -> u32 {
        self.random = xxhash_rust::xxh3::xxh3_64(&self.random.to_le_bytes());
        (self.random % u64::from(limit)) as u32
    }

    /// Of components that all types have exactly.
    fn random_vector(&mut self) -> Vec<f64> {
        let least = if self.options.type_name() == "UINT8" {
            0.0
        } else {
            -128.0
        };
        (0..self.options.space.dim)
            .map(|_| least + f64::from(self.below(256)))
            .collect()
    }

    fn blob(&self, vector: &[f64]) -> Vec<u8> {
        let mut blob = Vec::new();
        (vector.iter()).for_each(|x| self.options.space.encode(*x, &mut blob).unwrap());
        blob
    }

    fn read(&self, blob: &[u8]) -> Result<Vectors, String> {
        let mut hash = Hash::new();
        hash.set(b"v", blob, &LIMITS);
        self.options.read_hash(&hash, b"v")
    }

    fn put(&mut self, doc: u32, vectors: Vec<Vec<f64>>) {
        let read = vectors
            .iter()
            .flat_map(|it| self.read(&self.blob(it)).unwrap());
        self.index.put(doc, read.collect());
        assert_eq!(self.index.contains(doc), !vectors.is_empty());
        self.model.insert(doc, vectors);
    }

    fn put_random(&mut self, doc: u32, count: u32) {
        let vectors = (0..count).map(|_| self.random_vector()).collect();
        self.put(doc, vectors);
    }

    fn remove(&mut self, doc: u32) {
        self.index.remove(doc);
        self.model.remove(&doc);
    }

    fn query(&self, vector: &[f64]) -> VectorQuery {
        VectorQuery::new(&self.options, &self.blob(vector)).unwrap()
    }

    fn nearest(&self, vector: &[f64], k: usize, docs: Option<&[u32]>) -> Vec<Neighbour> {
        let (index, query) = (self.index.clone(), self.query(vector));
        at_once(index.nearest(&query, k, &among(docs), &mut Pace::new(100)))
    }

    /// All documents, the nearest first.
    fn expected(&self, query: &[f64], docs: Option<&[u32]>) -> Vec<Neighbour> {
        let dot = |a: &[f64], b: &[f64]| a.iter().zip(b).map(|(a, b)| a * b).sum::<f64>();
        let distance = |it: &Vec<f64>| match self.options.space.distance {
            Distance::Cosine => 1.0 - dot(it, query) / libm::sqrt(dot(it, it) * dot(query, query)),
            Distance::Euclidean => dot(it, it) + dot(query, query) - 2.0 * dot(it, query),
            _ => 1.0 - dot(it, query),
        };
        let model = (self.model.iter())
            .filter(|(doc, _)| docs.is_none_or(|docs| docs.binary_search(doc).is_ok()));
        let all = model.filter_map(|(doc, vectors)| {
            let distance = vectors.iter().map(distance).reduce(f64::min)?;
            Some(Neighbour {
                doc: *doc,
                distance,
            })
        });
        let mut all: Vec<Neighbour> = all.collect();
        all.sort_by(|a, b| a.distance.total_cmp(&b.distance));
        all
    }

    /// The share of the 10 nearest that random queries find.
    fn recall(&mut self, docs: Option<&[u32]>) -> f64 {
        let mut hits = 0;
        for _ in 0..40 {
            let query = self.random_vector();
            let (found, expected) = (self.nearest(&query, 10, docs), self.expected(&query, docs));
            assert_eq!(found.len(), 10);
            let is_near = |it: &&Neighbour| expected[..10].iter().any(|near| near.doc == it.doc);
            hits += found.iter().filter(is_near).count();
        }
        hits as f64 / 400.0
    }

    /// Replaces the index by one that got the model's vectors in another order, and then the chunks.
    fn restart(&mut self, chunks: &[Vec<u8>]) -> Result<(), DamagedGraph> {
        self.index = VectorIndex::new(&self.options);
        for (doc, vectors) in self.model.clone().into_iter().rev() {
            self.put(doc, vectors);
        }
        let mut reader = GraphReader::default();
        chunks.iter().try_for_each(|chunk| reader.push(chunk))?;
        while !reader.finish_step(&mut self.index, 500)? {}
        Ok(())
    }

    fn chunks(&self) -> Vec<Vec<u8>> {
        GraphWriter::new(&self.index).unwrap().collect()
    }
}

#[test]
fn options_go_through_their_words() {
    for text in [
        "flat 10 type uint8 INITIAL_CAP 0 dim 3 BLOCK_SIZE 9 distance_metric ip",
        "HNSW 14 TYPE BFLOAT16 DIM 65536 DISTANCE_METRIC L2 M 2 EF_CONSTRUCTION 7 EF_RUNTIME 9 EPSILON 0.3",
    ] {
        let options = parse(text).unwrap();
        let words = String::from_utf8(options.words().join(&b' ')).unwrap();
        assert_eq!(parse(&words), Ok(options));
    }
    for (text, error) in [
        ("", "none provided"),
        ("SVS-VAMANA 0", "cannot create SVS-VAMANA index"),
        ("FLAT", "none provided"),
        ("FLAT 3 DIM 2 TYPE", "expected even"),
        ("FLAT 4 DIM 2", "Expected 4 parameters but got 2"),
        ("FLAT 4 DIM 2 TYPE INT8", "specifying DISTANCE_METRIC"),
        ("FLAT 2 M 16", "algorithm FLAT: M"),
        ("FLAT 2 DIM 0", "1 to 65536"),
        ("HNSW 2 M 513", "2 to 512"),
        ("HNSW 2 TYPE INT32", "`TYPE`: Unknown"),
        ("HNSW 2 EPSILON -1", "above 0"),
    ] {
        let message = parse(text).unwrap_err();
        assert!(message.contains(error), "{text}: {message}");
    }
}

#[test]
fn flat_searches_are_exact_for_all_types_and_distances() {
    for component in ["BFLOAT16", "FLOAT16", "FLOAT32", "FLOAT64", "INT8", "UINT8"] {
        for distance in ["COSINE", "IP", "L2"] {
            let options = format!("FLAT 6 TYPE {component} DIM 37 DISTANCE_METRIC {distance}");
            let mut bench = Bench::new(&options);
            (0..100).for_each(|doc| bench.put_random(doc, 1));
            let query = bench.random_vector();
            let expected = bench.expected(&query, None);
            for (k, count) in [(0, 0), (7, 7), (usize::MAX, 100)] {
                let found = bench.nearest(&query, k, None);
                assert_eq!(found.len(), count);
                for (found, expected) in found.iter().zip(&expected) {
                    assert_eq!(found.doc, expected.doc, "{options}");
                    assert!(
                        (found.distance - expected.distance).abs() < 1e-6,
                        "{options}"
                    );
                }
            }
        }
    }
}

#[test]
fn bad_vectors_are_refused() {
    for (component, infinity) in [
        ("FLOAT16", &[0, 0x7C][..]),
        ("BFLOAT16", &[0x80, 0x7F]),
        ("FLOAT32", &f32::NAN.to_le_bytes()),
        ("FLOAT64", &f64::NEG_INFINITY.to_le_bytes()),
    ] {
        let bench = Bench::new(&format!("FLAT 6 TYPE {component} DIM 1 DISTANCE_METRIC L2"));
        for blob in [infinity, b"", b"123456789"] {
            assert!(bench.read(blob).is_err());
            assert!(VectorQuery::new(&bench.options, blob).is_err());
        }
    }
}

#[test]
fn cosines_hold_for_lengths_whose_squares_no_float_has() {
    let mut bench = Bench::new("FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC COSINE");
    for (doc, vector) in (0..).zip([[3e30, 0.0], [0.6e-30, 0.8e-30], [0.0, 0.0], [-1.0, 0.0]]) {
        bench.put(doc, vec![vector.to_vec()]);
    }
    for length in [1e-30, 1.0, 1e30] {
        let found = bench.nearest(&[length, 0.0], 4, None);
        let texts: Vec<_> = found.iter().map(|it| distance_text(it.distance)).collect();
        assert_eq!(texts.join(&b' '), b"0 0.399999976158 1 2");
    }
}

#[test]
fn the_vector_of_a_hash_is_not_copied() {
    let mut bench = Bench::new("HNSW 6 TYPE FLOAT32 DIM 384 DISTANCE_METRIC COSINE");
    (0..64).for_each(|doc| bench.put_random(doc, 1));
    bench.index.upkeep(usize::MAX);
    assert!(bench.index.memory() < 64 * 240, "{}", bench.index.memory());
    // Writing the same vector again keeps its node.
    bench.put(5, bench.model[&5].clone());
    assert!(!bench.index.needs_upkeep());
}

#[test]
fn any_order_of_changes_keeps_the_index_equal_to_its_model() {
    let mut bench = Bench::new("HNSW 8 TYPE INT8 DIM 2 DISTANCE_METRIC L2 M 2");
    for round in 0..1500 {
        let (doc, count) = (bench.below(30), bench.below(4));
        match bench.below(5) {
            0 => bench.remove(doc),
            1 => drop(bench.index.upkeep(200)),
            2 => bench.put_random(doc, count),
            // Vectors that stay, and equal ones.
            _ => {
                let mut vectors = bench.model.get(&doc).cloned().unwrap_or_default();
                vectors.truncate(count as usize);
                vectors.push(vec![f64::from(count); 2]);
                bench.put(doc, vectors);
            }
        }
        bench.index.invariants();
        if round % 10 == 0 {
            let query = bench.random_vector();
            let expected = bench.expected(&query, None);
            assert_eq!(
                bench.nearest(&query, 5, None),
                expected[..expected.len().min(5)]
            );
        }
    }
    (0..30).for_each(|doc| bench.remove(doc));
    assert_eq!((bench.index.len(), bench.index.memory()), (0, 0));
}

#[test]
fn graphs_find_the_nearest_with_any_filter() {
    for distance in ["COSINE", "IP", "L2"] {
        let mut bench = Bench::graph(distance, 2000);
        assert!(bench.recall(None) > 0.95, "{distance}");
        let every = |n| (0..2000).step_by(n).collect::<Vec<u32>>();
        assert!(bench.recall(Some(&every(2))) > 0.95, "{distance}");
        assert_eq!(bench.recall(Some(&every(100))), 1.0, "{distance}");
        // The candidates are all on one side.
        let side = bench.model.iter().filter(|it| it.1[0][0] > 0.0);
        let side: Vec<u32> = side.map(|it| *it.0).collect();
        assert!(bench.recall(Some(&side)) > 0.95, "{distance}");
    }
}

#[test]
fn a_graph_gives_k_hits_of_the_few_that_a_client_may_see() {
    let mut bench = Bench::graph("L2", 1000);
    let (vector, mut candidates) = (bench.random_vector(), among(None));
    candidates.accepts = &|doc| doc % 100 == 0;
    let (index, query) = (bench.index.clone(), bench.query(&vector));
    let found = at_once(index.nearest(&query, 10, &candidates, &mut Pace::endless()));
    let visible: Vec<u32> = (0..1000).step_by(100).collect();
    assert_eq!(found, bench.expected(&vector, Some(&visible)));
}

#[test]
fn recall_survives_churn_and_memory_returns() {
    let mut bench = Bench::graph("L2", 1500);
    let full = bench.index.memory();
    for doc in 0..4500 {
        bench.remove(doc);
        bench.put_random(doc + 1500, 1);
        bench.index.upkeep(1);
    }
    assert!(bench.recall(None) > 0.95 && bench.index.memory() < full * 11 / 10);
    (4500..5400).for_each(|doc| bench.remove(doc));
    bench.index.invariants();
    assert!(bench.recall(None) > 0.95 && bench.index.memory() < full / 2);
}

#[test]
fn vectors_are_found_before_they_are_linked_and_documents_once() {
    let mut bench = Bench::graph("L2", 1000);
    let centre = bench.random_vector();
    let close = |n| [&[centre[0] + f64::from(n) / 64.0], &centre[1..]].concat();
    bench.put(5000, (0..50).map(close).collect());
    for _ in 0..2 {
        assert_eq!(
            bench.nearest(&centre, 3, None),
            bench.expected(&centre, None)[..3]
        );
        bench.index.upkeep(usize::MAX);
    }
}

#[test]
fn vectors_of_one_direction_do_not_cut_the_graph() {
    let mut bench = Bench::graph("COSINE", 0);
    for doc in 0..1600 {
        match doc % 4 {
            0 => bench.put(doc, vec![vec![f64::from(doc + 1); 6]]),
            _ => bench.put_random(doc, 1),
        }
    }
    bench.index.upkeep(usize::MAX);
    let others: Vec<u32> = (0..1600).filter(|doc| doc % 4 > 0).collect();
    assert!(bench.recall(Some(&others)) > 0.95);
}

#[test]
fn vectors_on_a_line_are_found_after_most_are_removed() {
    let mut bench = Bench::graph("L2", 0);
    (0..3000).for_each(|doc| bench.put(doc, vec![vec![f64::from(doc); 6]]));
    bench.index.upkeep(usize::MAX);
    (0..3000)
        .filter(|doc| doc % 500 > 100)
        .for_each(|doc| bench.remove(doc));
    for at in (0..3000).step_by(70) {
        let query = [f64::from(at); 6];
        assert_eq!(
            bench.nearest(&query, 5, None),
            bench.expected(&query, None)[..5]
        );
    }
}

#[test]
fn ranges_have_what_is_within_them() {
    let mut bench = Bench::graph("L2", 2000);
    for count in [1, 20, 100, 1500] {
        let vector = bench.random_vector();
        let mut expected = bench.expected(&vector, None);
        let radius = expected[count - 1].distance;
        expected.retain(|it| it.distance <= radius);
        let (index, query) = (bench.index.clone(), bench.query(&vector));
        let found = at_once(index.within(&query, radius, &among(None), &mut Pace::new(100)));
        assert_eq!(found, expected);
    }
}

#[test]
fn a_search_goes_in_steps_and_ignores_writes_between_them() {
    for policy in ["BATCHES", "ADHOC_BF"] {
        let mut bench = Bench::graph("L2", 600);
        let vector = bench.random_vector();
        let (index, mut query) = (bench.index.clone(), bench.query(&vector));
        query.set(b"hybrid_policy", policy.as_bytes()).unwrap();
        let (expected, all) = (bench.expected(&vector, None), among(None));
        let (mut pace, mut steps) = (Pace::new(30), 0);
        let mut search = pin!(index.nearest(&query, 5, &all, &mut pace));
        let found = loop {
            if let Some(found) = step(search.as_mut()) {
                break found;
            }
            bench.remove(expected[steps].doc);
            bench.put(1000 + steps as u32, vec![vector.clone()]);
            steps += 1;
        };
        assert!(steps > 5);
        assert_eq!(found, expected[..5]);
    }
}

#[test]
fn a_saved_graph_comes_back_as_it_was() {
    let mut bench = Bench::graph("COSINE", 1000);
    let chunks = bench.chunks();
    assert!(chunks.len() > 3);
    bench.restart(&chunks).unwrap();
    bench.index.invariants();
    assert!(!bench.index.needs_upkeep() && bench.chunks() == chunks);
}

#[test]
fn a_saved_graph_is_mended_where_the_keys_differ() {
    let mut bench = Bench::graph("L2", 2000);
    let chunks = bench.chunks();
    bench.model.retain(|doc, _| doc % 5 > 1);
    (2000..2050).for_each(|doc| bench.put_random(doc, 1));
    bench.restart(&chunks).unwrap();
    bench.index.invariants();
    assert_eq!((bench.index.len(), bench.index.unlinked()), (1250, 50));
    assert!(bench.recall(None) > 0.95);
    bench.model.retain(|doc, _| doc % 5 == 2);
    bench.restart(&chunks).unwrap();
    assert_eq!(bench.index.unlinked(), bench.index.len());
}

#[test]
fn writes_while_a_graph_is_restored_are_kept() {
    let mut bench = Bench::graph("L2", 600);
    let (mut reader, mut steps) = (GraphReader::default(), 0);
    (bench.chunks().iter()).for_each(|chunk| reader.push(chunk).unwrap());
    assert!(bench.restart(&[]).is_err());
    while !reader.finish_step(&mut bench.index, 500).unwrap() {
        let (doc, count) = (bench.below(700), bench.below(2));
        bench.put_random(doc, count);
        steps += 1;
    }
    assert!(steps > 50 && bench.index.unlinked() < steps, "{steps}");
    let restored = bench.index.clone();
    restored.invariants();
    assert!(bench.restart(&[]).is_err());
    assert!((0..700).all(|doc| restored.same_vectors(doc, &bench.index, doc)));
}

#[test]
fn a_damaged_graph_is_refused_or_does_no_harm() {
    let mut bench = Bench::graph("L2", 40);
    let (chunks, mut refused) = (bench.chunks(), 0);
    assert!(bench.restart(&chunks[..1]).is_err() && bench.restart(&[]).is_err());
    assert!(Bench::graph("IP", 40).restart(&chunks).is_err());
    for round in 0..300 {
        let mut damaged = chunks.clone();
        let chunk = &mut damaged[usize::from(round > 30)];
        let at = bench.below(chunk.len() as u32) as usize;
        match round % 10 {
            0 => chunk.truncate(at),
            _ => chunk[at] ^= 1 << bench.below(8),
        }
        refused += usize::from(bench.restart(&damaged).is_err());
        bench.index.invariants();
        assert_eq!(bench.index.len(), 40);
    }
    // The others hit a fingerprint.
    assert!(refused > 240, "{refused}");
}
