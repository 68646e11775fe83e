//! Random writes and queries, compared with a scan of the documents and with an index that is built afresh.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use reprise_base::random::Random;
use reprise_keyspace::module::query::Scope;
use reprise_keyspace::store::Object;
use reprise_value::geohash::{self, Position};
use reprise_value::mover::Mover;

use super::{index_of, scores_in};
use crate::fuzz::hash;
use crate::index::SearchIndex;
use crate::query::View;

/// Each with its stem.
const WORDS: [WordAndStem; 8] = [
    ("run", "run"),
    ("runs", "run"),
    ("running", "run"),
    ("cat", "cat"),
    ("cats", "cat"),
    ("dog", "dog"),
    ("dot", "dot"),
    ("rare", "rare"),
];
const TAGS: [&str; 4] = ["x", "xy", "y z", "q"];

/// The last two share their bit in postings.
const TEXT_FIELDS: [&str; 3] = ["f0", "f11", "f12"];

/// What has a deadline of 1 has expired.
const NOW: u64 = 2;

#[derive(Clone, Debug, Default)]
struct Document {
    texts: [Vec<usize>; 3],
    tags: Option<Vec<usize>>,
    number: Option<i32>,
    place: Option<(i32, i32)>,
    expired_field: Option<&'static str>,
    deadline: Option<u64>,
}

type Test<T = Document> = Box<dyn Fn(&T) -> bool>;
type WordAndStem = (&'static str, &'static str);

struct Dice(Random);

impl Dice {
    fn below(&mut self, n: usize) -> usize {
        self.0.below(n as u64) as usize
    }

    fn around_zero(&mut self, n: usize) -> i32 {
        self.below(2 * n + 1) as i32 - n as i32
    }

    /// The last is rare.
    fn word(&mut self) -> usize {
        self.below(7 * 20 + 1) / 20
    }

    fn document(&mut self, expires: bool) -> Document {
        let fields = ["f0", "f12", "t", "n", "g"];
        Document {
            texts: [(); 3].map(|()| (0..self.below(5)).map(|_| self.word()).collect()),
            tags: (self.below(4) > 0).then(|| (0..self.below(3)).map(|_| self.below(4)).collect()),
            number: (self.below(4) > 0).then(|| self.around_zero(50)),
            place: (self.below(2) > 0).then(|| (self.around_zero(180), self.around_zero(85))),
            expired_field: fields.get(self.below(20)).copied().filter(|_| expires),
            deadline: [1, 2].get(self.below(10)).copied().filter(|_| expires),
        }
    }

    /// A query's text, and what it means.
    fn query(&mut self, depth: usize) -> (String, Test) {
        match self.below(if depth == 0 { 6 } else { 12 }) {
            0..=2 => self.text(),
            3..=5 => self.filter(),
            6 => {
                let (text, test) = self.query(depth - 1);
                (format!("(-{text})"), Box::new(move |it| !test(it)))
            }
            7 => (
                format!("(~{})", self.query(depth - 1).0),
                Box::new(|_| true),
            ),
            kind => {
                let (texts, tests): (Vec<_>, Vec<_>) = (0..2 + self.below(2))
                    .map(|_| self.query(depth - 1))
                    .unzip();
                match kind {
                    8 | 9 => (
                        format!("({})", texts.join(" ")),
                        Box::new(move |it| tests.iter().all(|test| test(it))),
                    ),
                    _ => (
                        format!("({})", texts.join("|")),
                        Box::new(move |it| tests.iter().any(|test| test(it))),
                    ),
                }
            }
        }
    }

    fn text(&mut self) -> (String, Test) {
        let ((a, stem), (b, other_stem)) = (WORDS[self.below(8)], WORDS[self.word()]);
        let any = |test: Test<WordAndStem>| -> Test<[usize]> {
            Box::new(move |words| words.iter().any(|it| test(&WORDS[*it])))
        };
        let (text, test) = match self.below(7) {
            0 => (
                format!("{}*", &a[..2]),
                any(Box::new(move |it| it.0[..2] == a[..2])),
            ),
            1 => ("*s".into(), any(Box::new(|it| it.0.ends_with('s')))),
            2 => ("%dob%".into(), any(Box::new(|it| it.0.starts_with("do")))),
            3 => {
                let test = move |words: &[usize]| {
                    words
                        .windows(2)
                        .any(|it| (WORDS[it[0]].0, WORDS[it[1]].0) == (a, b))
                };
                (format!("\"{a} the {b}\""), Box::new(test) as _)
            }
            4 => {
                let (slop, in_order) = (self.below(3), self.below(2) == 0);
                let test = move |words: &[usize]| {
                    let places =
                        |stem| (0..words.len()).filter(move |at| WORDS[words[*at]].1 == stem);
                    let is_near =
                        |x: usize, y: usize| x.abs_diff(y) <= slop + 1 && (x < y || !in_order);
                    places(stem).any(|x| places(other_stem).any(|y| is_near(x, y)))
                };
                (
                    format!("({a} {b})=>{{$slop: {slop}; $inorder: {in_order}}}"),
                    Box::new(test) as _,
                )
            }
            _ => (a.into(), any(Box::new(move |it| it.1 == stem))),
        };
        let (name, fields) = match self.below(6) {
            at @ 0..3 => (format!("@{}:", TEXT_FIELDS[at]), at..at + 1),
            3 => ("@f0|f11:".into(), 0..2),
            _ => (String::new(), 0..3),
        };
        let test = move |it: &Document| it.texts[fields.clone()].iter().any(|words| test(words));
        (format!("({name}({text}))"), Box::new(test))
    }

    fn filter(&mut self) -> (String, Test) {
        let (a, b) = (self.below(4), self.below(4));
        let has_tag = |test: Box<dyn Fn(usize) -> bool>| -> Test {
            Box::new(move |it| it.tags.iter().flatten().any(|tag| test(*tag)))
        };
        match self.below(6) {
            0 => (
                format!("@t:{{{}|{}}}", TAGS[a], TAGS[b]),
                has_tag(Box::new(move |it| it == a || it == b)),
            ),
            1 => ("@t:{X*}".into(), has_tag(Box::new(|it| it < 2))),
            2 => ("ismissing(@t)".into(), Box::new(|it| it.tags.is_none())),
            3 => {
                let centre = (self.around_zero(180), self.around_zero(85));
                let km = [400, 499, 3000, 15_000][a];
                let is_within = move |place| {
                    let stored = geohash::decode(geohash::encode(position(place)) as f64);
                    geohash::distance(position(centre), stored) <= f64::from(km) * 1000.0
                };
                (
                    format!("@g:[{} {} {km} km]", centre.0, centre.1),
                    Box::new(move |it| it.place.is_some_and(is_within)),
                )
            }
            _ => {
                let min = self.around_zero(50);
                let max = min + [1, 2, 10, 80][a];
                (
                    format!("@n:[({min} {max}]"),
                    Box::new(move |it| it.number.is_some_and(|n| n > min && n <= max)),
                )
            }
        }
    }
}

fn position((longitude, latitude): (i32, i32)) -> Position {
    Position {
        longitude: longitude.into(),
        latitude: latitude.into(),
    }
}

impl Document {
    fn put(&self, key: usize, index: &mut SearchIndex) {
        let text = |words: &Vec<usize>| {
            Some(Vec::from_iter(words.iter().map(|it| WORDS[*it].0)).join(" a "))
        };
        let others = [
            (
                "t",
                (self.tags.as_ref())
                    .map(|it| Vec::from_iter(it.iter().map(|it| TAGS[*it])).join(" ,")),
            ),
            ("n", self.number.map(|it| it.to_string())),
            ("g", self.place.map(|it| format!("{},{}", it.0, it.1))),
        ];
        let fields = Vec::from_iter(
            TEXT_FIELDS
                .into_iter()
                .zip(self.texts.iter().map(text))
                .chain(others),
        );
        let pairs = fields
            .iter()
            .filter_map(|(name, value)| Some([name.as_bytes(), value.as_ref()?.as_bytes()]));
        let mut object = hash(&Vec::from_iter(pairs));
        if let (Object::Hash(hash), Some(field)) = (&mut object, self.expired_field)
            && hash.contains(field.as_bytes())
        {
            hash.set_time(field.as_bytes(), Some(1), (1, 2));
        }
        index.write(key.to_string().as_bytes(), Some(&object), self.deadline);
    }

    /// Without what has expired.
    fn live(&self) -> Option<Document> {
        let mut live = self.clone();
        match self.expired_field {
            Some("f0") => live.texts[0].clear(),
            Some("f12") => live.texts[2].clear(),
            Some("t") => live.tags = None,
            Some("n") => live.number = None,
            Some(_) => live.place = None,
            None => {}
        }
        self.deadline.is_none_or(|at| at >= NOW).then_some(live)
    }
}

fn empty_index() -> SearchIndex {
    let texts = String::from_iter(
        (0..13).map(|at| format!("f{at} TEXT WEIGHT {} ", 0.3 * f64::from(at + 1))),
    );
    index_of(
        &format!("SCHEMA {texts} t TAG INDEXMISSING n NUMERIC g GEO"),
        &[],
    )
}

fn compare(index: SearchIndex, documents: &BTreeMap<usize, Document>, dice: &mut Dice) {
    let mut fresh = empty_index();
    (documents.iter().rev()).for_each(|(key, it)| it.put(*key, &mut fresh));
    index.invariants();
    index.assert_same(&fresh);
    let live = Vec::from_iter(
        documents
            .iter()
            .filter_map(|(key, it)| Some((*key, it.live()?))),
    );
    let [view, fresh] = [index, fresh].map(|it| View::new(it, Scope::default(), NOW));
    for _ in 0..60 {
        let (text, test) = dice.query(3);
        let options = ["DIALECT 2", "DIALECT 2 SCORER TFIDF"][dice.below(5) / 4];
        let found = scores_in(&view, &text, options);
        let expected = Vec::from_iter(live.iter().filter(|it| test(&it.1)).map(|it| it.0));
        assert_eq!(
            Vec::from_iter(found.iter().map(|it| it.0)),
            expected,
            "{text}"
        );
        assert_eq!(found, scores_in(&fresh, &text, options), "{text}");
    }
}

#[test]
fn queries_agree_with_a_scan_and_a_clone_stays_as_it_was() {
    for (seed, keys, expires) in [
        (1, 12, false),
        (2, 12, true),
        (3, 100, true),
        (4, 700, false),
    ] {
        let dice = &mut Dice(Random::new([seed; 32], "search"));
        let (mut index, mut documents) = (empty_index(), BTreeMap::<usize, Document>::new());
        for removed_of_8 in [1, 3, 7] {
            let before = (index.clone(), documents.clone());
            for _ in 0..2 * keys {
                let key = dice.below(keys);
                if dice.below(8) < removed_of_8 {
                    documents.remove(&key);
                    index.write(key.to_string().as_bytes(), None, None);
                    continue;
                }
                let mut new = dice.document(expires);
                if let Some(old) = documents.get(&key).filter(|_| dice.below(2) == 0) {
                    new.texts[1..].clone_from_slice(&old.texts[1..]);
                    new.tags.clone_from(&old.tags);
                }
                new.put(key, &mut index);
                documents.insert(key, new);
            }
            compare(before.0, &before.1, dice);
            let (memory, mover) = (index.memory(), &mut Mover::new(&|_| true));
            (documents.keys()).for_each(|key| index.defrag_key(key.to_string().as_bytes(), mover));
            assert!(index.memory() == memory && mover.hits >= 2 * documents.len() as u64);
        }
        compare(index.clone(), &documents, dice);
        (documents.keys()).for_each(|key| index.write(key.to_string().as_bytes(), None, None));
        assert_eq!(index.memory(), empty_index().memory());
    }
}
