//! A query that has been parsed. It depends on the schema, but not on the documents.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem::discriminant;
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
    /// The number of levels below it.
    pub height: usize,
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

impl Kind {
    fn children_mut(&mut self) -> &mut [Node] {
        match self {
            Kind::And(children, _) | Kind::Or(children) => children,
            Kind::Not(child) | Kind::Optional(child) => core::slice::from_mut(child),
            _ => &mut [],
        }
    }
}

impl From<Kind> for Node {
    fn from(mut kind: Kind) -> Node {
        let height = (kind.children_mut().iter()).fold(0, |most, it| most.max(it.height + 1));
        Node {
            kind,
            weight: 1.0,
            height,
        }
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

    /// Lets tags add nothing to the score, unless they have a weight of their own.
    pub(crate) fn unscore_tags(&mut self) {
        match &mut self.kind {
            Kind::Tags(..) if self.weight == 1.0 => self.weight = 0.0,
            kind => kind.children_mut().iter_mut().for_each(Node::unscore_tags),
        }
    }

    /// Makes `(a b) c` into `a b c`, and `(a|b)|c` into `a|b|c`, in a time that does not depend on the inner node.
    pub(super) fn flatten_first(&mut self) {
        let plain_operator = |node: &Node| match node.kind {
            Kind::And(_, proximity) if proximity != Proximity::default() => None,
            _ => (node.weight == 1.0).then_some(discriminant(&node.kind)),
        };
        let own = plain_operator(self);
        if let Kind::And(children, _) | Kind::Or(children) = &mut self.kind
            && own.is_some()
            && plain_operator(&children[0]) == own
        {
            let first = children.remove(0);
            self.height = (children.iter()).fold(first.height, |most, it| most.max(it.height + 1));
            if let Kind::And(mut all, _) | Kind::Or(mut all) = first.kind {
                all.append(children);
                *children = all;
            }
        }
    }

    /// For the attribute `$phonetic`.
    pub(super) fn set_phonetic(&mut self, wanted: bool) {
        match &mut self.kind {
            Kind::Word { is_phonetic, .. } => *is_phonetic = wanted,
            kind => (kind.children_mut().iter_mut()).for_each(|it| it.set_phonetic(wanted)),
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
        let filter = Node {
            weight: 0.0,
            ..kind.into()
        };
        self.root = Kind::And([root, filter].into(), Proximity::default()).into();
    }
}
