//! Fuzz targets. Each panics if its input shows a fault.

use alloc::rc::Rc;
use alloc::vec::Vec;

use bytes::Bytes;
use reprise_base::resp::Output;
use reprise_keyspace::data::pace::{Pace, at_once};
use reprise_keyspace::module::FuzzTarget;
use reprise_keyspace::module::query::Scope;
use reprise_keyspace::store::Object;
use reprise_value::hash::{Hash, Limits};

use crate::commands::search;
use crate::index::SearchIndex;
use crate::query::{Query, Request, View};
use crate::schema::Definition;
use crate::shape::{Relation, Shape, Surface};

pub(crate) const TARGETS: &[FuzzTarget] = &[
    ("search-expression", crate::expression::fuzz::evaluate),
    ("search-steps", crate::aggregate::fuzz::steps),
    ("search-query", query),
    ("search-schema", schema),
    ("search-part", part),
    ("search-shape", shapes),
];

const SCHEMA: &[u8] = b"i SYNONYMS 4 cat 1 kitten 1 SCHEMA a TEXT WEIGHT 2 INDEXEMPTY b TEXT NOSTEM INDEXMISSING t TAG \
    INDEXEMPTY n NUMERIC g GEO v VECTOR FLAT 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2";

const DOCUMENTS: [&[u8]; 3] = [
    b"a|Running cats and a dog|b|run dog|t|x,y z|n|1|g|1,2|v|ab",
    b"a|kitten runs|t|x|n|-2.5|v|ac",
    b"a||b|dog dog cat|t||g|-3,4",
];

/// A query is parsed in each dialect, explained, and run in one step and in many, with the same result.
fn query(text: &[u8]) {
    run(&example(), text);
}

fn example() -> View {
    let index = index(SCHEMA, &DOCUMENTS).expect("the schema is valid");
    View::new(index, Scope::default(), 0)
}

fn run(view: &View, text: &[u8]) {
    for dialect in 1..=2 {
        let params: [(&[u8], &[u8]); 3] = [(b"v", b"ab"), (b"n", b"1"), (b"w", b"dog")];
        let request = Request {
            dialect,
            params: params.into(),
            ..Request::plain(text)
        };
        let Ok(query) = Query::parse(&request, &view.index.definition) else {
            continue;
        };
        _ = query.explain(&view.index.definition);
        let run = |mut pace| at_once(view.run(&query, &mut pace)).map(|hits| hits.matches);
        let matches = run(Pace::endless());
        assert_eq!(matches, run(Pace::new(10)));
        assert!((matches.iter().flatten()).all(|it| it.score >= 0.0 && it.score.is_finite()));
    }
}

/// The words of an FT.CREATE on the first line; then a hash on each, with `|` between its names and values.
fn schema(input: &[u8]) {
    let lines = Vec::from_iter(input.split(|byte| *byte == b'\n'));
    let Some(mut index) = index(lines[0], &lines[1..]) else {
        return;
    };
    let words = index.definition.words();
    let again = Definition::parse(&Vec::from_iter(words.iter().map(Vec::as_slice)));
    assert_eq!(again.expect("its own words are valid").words(), words);
    index.invariants();
    (0..lines.len()).for_each(|at| index.write(&[at as u8 % 4], None, None));
    index.invariants();
    assert_eq!((index.len(), index.text.len()), (0, 0));
}

/// The words of an FT.SEARCH on the first line; then a shard's part.
fn part(input: &[u8]) {
    let mut pieces = input.splitn(2, |byte| *byte == b'\n');
    let words = Vec::from_iter(pieces.next().unwrap_or_default().split(|it| *it == b' '));
    let parts = alloc::vec![Bytes::copy_from_slice(pieces.next().unwrap_or_default()); 2];
    _ = at_once(search::merge(
        &words,
        100,
        parts,
        Output::default(),
        Pace::new(10),
    ));
}

/// A shape on each of two lines.
fn shapes(input: &[u8]) {
    for surface in [Surface::Flat, Surface::Spherical] {
        let mut shapes = (input.split(|byte| *byte == b'\n')).map(|it| Shape::parse(it, surface));
        let (Some(Ok(a)), Some(Ok(b))) = (shapes.next(), shapes.next()) else {
            continue;
        };
        let relations = |a, b| Relation::ALL.map(|it| at_once(it.holds(a, b, &mut Pace::new(10))));
        let [within, contains, intersects, disjoint] = relations(&a, &b);
        assert_eq!(
            relations(&b, &a),
            [contains, within, !disjoint, !intersects]
        );
    }
}

/// The documents are written to four keys in turn.
fn index(schema: &[u8], documents: &[&[u8]]) -> Option<SearchIndex> {
    let words = Vec::from_iter(schema.split(|byte| *byte == b' '));
    let mut index = SearchIndex::new(Rc::new(Definition::parse(&words).ok()?), (1, 2));
    for (at, document) in documents.iter().enumerate() {
        let items = Vec::from_iter(document.split(|byte| *byte == b'|'));
        index.write(&[at as u8 % 4], Some(&hash(items.as_chunks().0)), None);
    }
    Some(index)
}

pub(crate) fn hash(pairs: &[[&[u8]; 2]]) -> Object {
    const LIMITS: Limits = Limits {
        max_entries: 8,
        max_value: 64,
        hash_key: (1, 2),
    };
    let mut hash = Hash::new();
    (pairs.iter()).for_each(|[name, value]| _ = hash.set(name, value, &LIMITS));
    Object::Hash(hash)
}

#[cfg(test)]
mod tests {
    use super::*;
    use reprise_base::random::Random;

    #[test]
    fn any_pieces_of_queries_are_refused_or_run() {
        const PIECES: &str = r#"( ) ( ) { } [ ] | - ~ * % " ' \ $ @ : ; , = => w' ä 1 -1 1e999 inf km dog cats the @a: @b: @t:{ @n:[ @n
            @g:[ @v:[ @v @z: != <= $v $w $n KNN AS VECTOR_RANGE ismissing( @b) =>{ $weight: $slop: $inorder: $phonetic: true
            $yield_distance_as: *=>[KNN (dog|run) 1e300"#;
        let pieces = Vec::from_iter(PIECES.split_whitespace().chain([" "; 12]));
        let random = &mut Random::new([1; 32], "queries");
        let view = example();
        for _ in 0..20_000 {
            let piece = |random: &mut Random| pieces[random.below(pieces.len() as u64) as usize];
            let text = Vec::from_iter((0..random.below(9)).flat_map(|_| piece(random).bytes()));
            run(&view, &text);
        }
    }
}
