//! A query that has been parsed. It depends on the schema, but not on the documents.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use reprise_value::geohash::Area;

use super::Scorer;
use crate::schema::TextFields;
use crate::shape::{Relation, Shape};
use crate::text::{Language, Pattern, Word};
use crate::vector::VectorQuery;

/// A parsed query. It depends on the schema, but not on the documents.
pub(crate) struct Query {
    /// With KNN, its filter.
    pub root: Node,
    pub nearest: Option<Nearest>,
    /// The names of the distances that hits have. That of KNN is the last.
    pub yields: Vec<Box<[u8]>>,
    pub dialect: u8,
    /// `None` if nobody needs the scores.
    pub scorer: Option<Scorer>,
    pub tanh_factor: f64,
    pub payload: Option<Box<[u8]>>,
    pub language: Language,
    pub in_keys: Option<Vec<Box<[u8]>>>,
}

/// A KNN clause.
pub(crate) struct Nearest {
    pub k: usize,
    pub field: usize,
    pub vector: VectorQuery,
}

pub(crate) struct Node {
    pub kind: Kind,
    /// The node's score is multiplied by this.
    pub weight: f64,
}

/// Fields are given by their numbers.
pub(crate) enum Kind {
    Nothing,
    All,
    /// A word. Unless it is verbatim, it stands for all with its stem, and for its synonyms.
    Word {
        word: Word,
        fields: TextFields,
        is_verbatim: bool,
        /// Whether the word also stands for those that sound like it, in PHONETIC fields.
        is_phonetic: bool,
    },
    Words(Pattern, TextFields),
    Tags(usize, Vec<Pattern>),
    Numbers(usize, Range),
    Places(usize, Area),
    Shapes(usize, Relation, Box<Shape>),
    Missing(usize),
    /// The vectors within a radius. `yielded` is an index of [`Query::yields`].
    Vectors {
        field: usize,
        radius: f64,
        vector: Box<VectorQuery>,
        yielded: Option<usize>,
    },
    And(Vec<Node>, Proximity),
    Or(Vec<Node>),
    Not(Box<Node>),
    /// Matches all documents, and scores those that its node matches.
    Optional(Box<Node>),
}

/// How near to each other the words of an intersection have to be.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Proximity {
    /// The most words between them, in all.
    pub slop: Option<u32>,
    pub in_order: bool,
}

impl Proximity {
    pub(crate) const PHRASE: Proximity = Proximity {
        slop: Some(0),
        in_order: true,
    };
}

/// A range of numbers: each end, and whether it is included.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Range {
    pub min: (f64, bool),
    pub max: (f64, bool),
}

impl Range {
    pub(crate) fn inclusive(self) -> RangeInclusive<f64> {
        match (self.min, self.max) {
            ((f64::INFINITY, false), _) | (_, (f64::NEG_INFINITY, false)) => 1.0..=0.0,
            ((min, has_min), (max, has_max)) => {
                (if has_min { min } else { min.next_up() })..=(if has_max {
                    max
                } else {
                    max.next_down()
                })
            }
        }
    }
}

impl From<Kind> for Node {
    fn from(kind: Kind) -> Node {
        Node { kind, weight: 1.0 }
    }
}

impl Node {
    /// The node's plain words in their order, also negated ones, each with the fields in which it is looked for.
    pub(crate) fn words(&self) -> Vec<(&[u8], TextFields)> {
        let (mut words, mut open) = (Vec::new(), alloc::vec![self]);
        while let Some(node) = open.pop() {
            if let Kind::Word { word, fields, .. } = &node.kind {
                words.push((&word[..], *fields));
            }
            open.extend(node.children().iter().rev());
        }
        words
    }

    /// For the attribute `$phonetic`.
    pub(super) fn set_phonetic(&mut self, wanted: bool) {
        match &mut self.kind {
            Kind::Word { is_phonetic, .. } => *is_phonetic = wanted,
            Kind::And(children, _) | Kind::Or(children) => {
                children.iter_mut().for_each(|it| it.set_phonetic(wanted))
            }
            Kind::Not(child) | Kind::Optional(child) => child.set_phonetic(wanted),
            _ => {}
        }
    }

    pub(crate) fn children(&self) -> &[Node] {
        match &self.kind {
            Kind::And(children, _) | Kind::Or(children) => children,
            Kind::Not(child) | Kind::Optional(child) => core::slice::from_ref(child),
            _ => &[],
        }
    }
}

impl Query {
    /// See [`Node::words`].
    pub(crate) fn words(&self) -> Vec<(&[u8], TextFields)> {
        self.root.words()
    }

    /// Lets only those documents match that another node matches, too.
    pub(crate) fn restrict(&mut self, kind: Kind) {
        let root = core::mem::replace(&mut self.root, Kind::Nothing.into());
        let filter = Node { kind, weight: 0.0 };
        self.root = Kind::And([root, filter].into(), Proximity::default()).into();
    }
}
