//! A query with the terms that its words and patterns stand for in an index.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::cell::Cell;

use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::pace::{LOOKUP, Pace};

use super::boxed;
use super::tree::{Kind, Node, Proximity, Query};
use crate::index::{Contents, Dictionary, Postings, TermId, sound_term, stem_term};
use crate::schema::TextFields;
use crate::text::{Language, Pattern};

/// The most terms that all patterns and synonyms of a query may stand for.
const EXPANDED_MAX: usize = 1 << 20;

/// The numbers in a range are counted up to here. A range with more is taken for half of all.
const COUNTED_MAX: usize = 1024;

/// A node of a query, for one view of an index.
pub(crate) struct Plan<'a> {
    pub step: PlanOperator<'a>,
    pub weight: f64,
    /// About how many documents it matches.
    pub estimate: usize,
    /// How many the node has matched, among those that it was asked about.
    pub matched: Cell<usize>,
}

pub(crate) enum PlanOperator<'a> {
    Term(Term<'a>),
    And(Vec<Plan<'a>>, Proximity),
    Or(Vec<Plan<'a>>),
    Not(Box<Plan<'a>>),
    Optional(Box<Plan<'a>>),
    /// A node without terms or children.
    Leaf(&'a Kind),
}

/// What counts as one term for a score: a tag, a word, or the other words with one stem.
pub(crate) struct Term<'a> {
    pub word: &'a [u8],
    pub list: List<'a>,
    /// `None` for text.
    pub tag_field: Option<usize>,
}

impl Term<'_> {
    /// How many documents have it, in any field.
    pub(super) fn documents(&self) -> usize {
        self.list.postings.len()
    }
}

#[derive(Clone, Copy)]
pub(crate) struct List<'a> {
    pub id: TermId,
    pub postings: &'a Postings,
    /// The fields in which the list counts.
    pub fields: TextFields,
}

impl<'a> Plan<'a> {
    pub(super) async fn new(
        index: &'a Contents,
        query: &'a Query,
        pace: &mut Pace,
    ) -> Result<Plan<'a>, CommandError> {
        let definition = &index.definition;

        let mut planner = Planner {
            index,
            language: query.language,
            stemmed: definition.text_fields(|_| true) & !definition.unstemmed_fields(),
            phonetic: definition.text_fields(|field| field.phonetic.is_some()),

            expanded: 0,
        };
        planner.plan(&query.root, pace).await
    }

    pub(crate) fn children(&self) -> &[Plan<'a>] {
        match &self.step {
            PlanOperator::And(children, _) | PlanOperator::Or(children) => children,
            PlanOperator::Not(child) | PlanOperator::Optional(child) => {
                core::slice::from_ref(child)
            }
            PlanOperator::Term(_) | PlanOperator::Leaf(_) => &[],
        }
    }

    /// Calls `visit` for each list of a word that is not negated.
    pub(super) fn visit_words(&self, visit: &mut impl FnMut(&List<'a>)) {
        match &self.step {
            PlanOperator::Term(term) if term.tag_field.is_none() => visit(&term.list),
            PlanOperator::Not(_) => {}
            _ => (self.children().iter()).for_each(|child| child.visit_words(visit)),
        }
    }

    fn of(step: PlanOperator<'a>, estimate: usize) -> Plan<'a> {
        Plan {
            step,
            weight: 1.0,
            estimate,
            matched: Cell::new(0),
        }
    }

    fn of_list(word: &'a [u8], list: List<'a>, tag_field: Option<usize>) -> Plan<'a> {
        Plan::of(
            PlanOperator::Term(Term {
                word,
                list,
                tag_field,
            }),
            list.postings.len(),
        )
    }

    fn union(mut children: Vec<Plan<'a>>) -> Plan<'a> {
        children.retain(|child| !matches!(child.step, PlanOperator::Leaf(Kind::Nothing)));
        match children.len() {
            0 => Plan::of(PlanOperator::Leaf(&Kind::Nothing), 0),
            1 => children.remove(0),
            _ => {
                let estimate = children
                    .iter()
                    .map(|it| it.estimate)
                    .fold(0, usize::saturating_add);
                Plan::of(PlanOperator::Or(children), estimate)
            }
        }
    }
}

struct Planner<'a> {
    index: &'a Contents,
    language: Language,
    /// The fields without NOSTEM, and those with PHONETIC.
    stemmed: TextFields,
    phonetic: TextFields,

    expanded: usize,
}

impl<'a> Planner<'a> {
    async fn plan(&mut self, node: &'a Node, pace: &mut Pace) -> Result<Plan<'a>, CommandError> {
        let (index, mut children) = (self.index, Vec::with_capacity(node.children().len()));
        for child in node.children() {
            children.push(boxed(|| self.plan(child, pace)).await?);
        }
        pace.spend(3 * LOOKUP).await;
        let leaf = |estimate| Plan::of(PlanOperator::Leaf(&node.kind), estimate);
        let mut plan = match &node.kind {
            Kind::Word {
                word,
                fields,
                is_verbatim,
                is_phonetic,
            } => {
                children.extend(self.term(word, word, *fields));
                if !is_verbatim && fields & self.stemmed != 0 {
                    // As in Redis, these add to the score of the word as it is written.
                    let stem = self.language.stem(word);
                    children.extend(self.term(
                        word,
                        &stem_term(stem.as_deref().unwrap_or(word)),
                        *fields,
                    ));
                    children
                        .extend(stem.and_then(|it| self.term(word, &it, fields & self.stemmed)));
                }
                if *is_phonetic && fields & self.phonetic != 0 {
                    children.extend(sound_term(word).and_then(|it| self.term(word, &it, *fields)));
                }
                if !is_verbatim {
                    for synonym in index.definition.synonyms.of(word) {
                        children.extend(self.term(synonym, synonym, *fields));
                        self.count_term()?;
                        pace.spend(LOOKUP).await;
                    }
                }
                Plan::union(children)
            }
            Kind::Words(pattern, fields) => {
                self.expand(pattern, (None, *fields), &mut children, pace)
                    .await?;
                Plan::union(children)
            }
            Kind::Tags(field, patterns) => {
                for pattern in patterns {
                    self.expand(
                        pattern,
                        (Some(*field), TextFields::MAX),
                        &mut children,
                        pace,
                    )
                    .await?;
                }
                Plan::union(children)
            }
            Kind::Or(_) => Plan::union(children),
            Kind::And(_, proximity) => {
                let estimate = children.iter().map(|it| it.estimate).min().unwrap_or(0);
                Plan::of(PlanOperator::And(children, *proximity), estimate)
            }
            // Negations and optional nodes need the candidates of others, so they come last.
            Kind::Not(_) => Plan::of(PlanOperator::Not(children.remove(0).into()), usize::MAX - 1),
            Kind::Optional(_) => Plan::of(
                PlanOperator::Optional(children.remove(0).into()),
                usize::MAX,
            ),
            Kind::Numbers(field, range) => {
                let numbers = index.numbers(*field).expect("the field has numbers");
                let count = numbers.within(&range.inclusive()).take(COUNTED_MAX).count();
                pace.spend(count / 8).await;
                leaf(if count < COUNTED_MAX {
                    count
                } else {
                    count.max(numbers.len() / 2)
                })
            }
            Kind::Nothing => leaf(0),
            Kind::Places(..) => leaf(index.len() / 8),
            Kind::Shapes(..) | Kind::Missing(_) | Kind::Vectors { .. } | Kind::All => {
                leaf(index.len())
            }
        };
        plan.weight *= node.weight;
        Ok(plan)
    }

    /// A term of the index that a word stands for. `None` if no document has it.
    fn term(&self, word: &'a [u8], term: &[u8], fields: TextFields) -> Option<Plan<'a>> {
        let text = &self.index.text;
        Some(Plan::of_list(
            word,
            list_of(text, text.find(term)?, fields),
            None,
        ))
    }

    /// Adds a plan for each word or tag that matches a pattern.
    async fn expand(
        &mut self,
        pattern: &Pattern,
        (tag_field, fields): (Option<usize>, TextFields),
        plans: &mut Vec<Plan<'a>>,
        pace: &mut Pace,
    ) -> Result<(), CommandError> {
        let tags = tag_field.and_then(|field| self.index.tags(field));
        let dictionary = tags.unwrap_or(&self.index.text);
        pace.spend(LOOKUP).await;
        for (units, found) in dictionary.matching(pattern, tags.is_some()) {
            if let Some((word, id)) = found {
                self.count_term()?;
                let list = list_of(dictionary, id, fields);
                plans.push(Plan::of_list(word, list, tag_field));
            }
            pace.spend(units).await;
        }
        Ok(())
    }

    fn count_term(&mut self) -> Result<(), CommandError> {
        self.expanded += 1;
        match self.expanded > EXPANDED_MAX {
            true => Err(CommandError::fixed(
                "SEARCH_LIMIT_OVER The query's patterns match more than 1048576 terms",
            )),
            false => Ok(()),
        }
    }
}

fn list_of(dictionary: &Dictionary, id: TermId, fields: TextFields) -> List<'_> {
    let postings = &dictionary.term(id).postings;
    List {
        id,
        postings,
        fields,
    }
}

/// The words that a query looks for, with their stems, expansions and synonyms, but without negated ones.
pub(crate) struct MatchedTerms<'a> {
    index: &'a Contents,
    pub language: Language,
    phonetic: TextFields,
    /// In order.
    terms: Vec<(TermId, TextFields)>,
}

impl<'a> MatchedTerms<'a> {
    pub(crate) fn new(index: &'a Contents, query: &Query, plan: &Plan<'_>) -> MatchedTerms<'a> {
        let mut terms = Vec::new();
        plan.visit_words(&mut |list| terms.push((list.id, list.fields)));
        terms.sort_unstable();
        let language = query.language;
        MatchedTerms {
            index,
            language,
            phonetic: index
                .definition
                .text_fields(|field| field.phonetic.is_some()),
            terms,
        }
    }

    /// Whether a word of a [token](crate::text::tokens) is one of them in one of these fields.
    pub(crate) fn has(&self, word: &[u8], fields: TextFields) -> bool {
        let has = |term: &[u8]| {
            self.index.text.find(term).is_some_and(|id| {
                let from = &self.terms[self.terms.partition_point(|it| it.0 < id)..];
                (from.iter().take_while(|it| it.0 == id)).any(|it| it.1 & fields != 0)
            })
        };
        let has_sounds = self.phonetic & fields != 0;
        has(word)
            || has_sounds && sound_term(word).is_some_and(|it| has(&it))
            || word.len() >= Language::STEMMED_MIN
                && (self.language.stem(word)).is_some_and(|stem| has(&stem_term(&stem)))
    }
}
