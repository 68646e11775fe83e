//! Makes the row of a hit.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hint::black_box;

use reprise_json::View as Json;
use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::{LOOKUP, Pace};
use reprise_keyspace::module::query::Finder;
use reprise_keyspace::store::Object;
use reprise_value::number::parse_f64;

use super::held::{Held, Row};
use crate::expression::{MATCHED_TERMS_MAX, Value};
use crate::index::{DocumentId, Item, SortValue, TermId};
use crate::query::{self, PlanOperator, View};
use crate::schema::{Definition, FieldKind, KeyType, TextFields};
use crate::source::{Locator, Source};

/// Where the value of a slot comes from.
#[derive(Clone)]
pub(crate) enum Origin {
    /// A later step.
    Computed,
    Key,
    KeyLength,
    /// A score or distance, which the command [sets](set_measures) by this number.
    Measure(usize),
    MatchedTerms,
    /// The index has the value of the field with this number.
    Indexed(usize),
    Field(Locator),
    /// All matches of a path, as a JSON array.
    Matches(Locator),
    AllFields,
}

impl Origin {
    /// The origin of a field which a step uses without a LOAD. As in Redis, the text of a SORTABLE one is then normalised.
    pub(crate) fn of_unloaded(definition: &Definition, name: &[u8]) -> Origin {
        match definition.field_number(name) {
            Some(at)
                if definition.key_type == KeyType::Hash && is_sortable_text(definition, at) =>
            {
                Origin::Indexed(at)
            }
            _ => Origin::of_field(definition, name),
        }
    }

    /// The origin of a field in a LOAD. The path of a number in JSON may lead to an array, which only the key has.
    pub(crate) fn of_loaded(definition: &Definition, name: &[u8]) -> Origin {
        match definition.key_type {
            KeyType::Hash => Origin::of_field(definition, name),
            KeyType::Json => Origin::Field(definition.locator(name)),
        }
    }

    /// The origin of a field's first value.
    pub(crate) fn of_field(definition: &Definition, name: &[u8]) -> Origin {
        let is_number = |at: &usize| {
            let field = &definition.fields[*at];
            field.kind == FieldKind::Numeric && (field.is_indexed || field.is_sortable)
        };
        let number = definition.field_number(name).filter(is_number);
        number.map_or_else(|| Origin::Field(definition.locator(name)), Origin::Indexed)
    }

    fn needs_key(&self) -> bool {
        matches!(
            self,
            Origin::Field(_) | Origin::Matches(_) | Origin::AllFields
        )
    }
}

fn is_sortable_text(definition: &Definition, at: usize) -> bool {
    let field = &definition.fields[at];
    field.is_sortable && matches!(field.kind, FieldKind::Text { .. } | FieldKind::Tag { .. })
}

/// Fills the slots of scores and distances.
pub(crate) fn set_measures(
    origins: &[Origin],
    row: &mut Row,
    measure: impl Fn(usize) -> Option<f64>,
) {
    for (origin, value) in origins.iter().zip(row) {
        if let Origin::Measure(number) = origin {
            *value = Value::or_missing(measure(*number));
        }
    }
}

/// Makes the rows of some documents, one after the other.
pub(crate) struct Rows<'a, D> {
    origins: &'a [Origin],
    view: &'a View,
    finder: &'a Finder,
    dialect: u8,
    /// The words of the query in their order, once for each term that it stands for.
    words: Vec<(Value, TermId, TextFields)>,
    documents: D,
    /// The next ones with the values of their keys; the first is last.
    batch: Vec<(DocumentId, Option<Object>)>,
}

impl<'a, D: Iterator<Item = DocumentId>> Rows<'a, D> {
    pub(crate) fn new(
        origins: &'a [Origin],
        (view, finder): (&'a View, &'a Finder),
        (query, plan): (&query::Query, &query::Plan<'_>),
        documents: D,
    ) -> Self {
        let mut words = Vec::new();
        let mut open = Vec::from_iter(
            origins
                .iter()
                .any(|it| matches!(it, Origin::MatchedTerms))
                .then_some(plan),
        );
        while let Some(plan) = open.pop() {
            match &plan.step {
                PlanOperator::Term(term) if term.tag_field.is_none() => {
                    words.push((Value::text(term.word), term.list.id, term.list.fields));
                }
                PlanOperator::Not(_) => {}
                _ => open.extend(plan.children().iter().rev()),
            }
        }
        Rows {
            origins,
            view,
            finder,
            dialect: query.dialect,
            words,
            documents,
            batch: Vec::new(),
        }
    }

    /// Overwrites a row with that of the next document, which must exist.
    pub(crate) async fn fill(
        &mut self,
        row: &mut Row,
        allowance: &Allowance,
        pace: &mut Pace,
    ) -> Outcome {
        if self.batch.is_empty() {
            self.fetch(pace).await;
        }
        let (document, object) = self.batch.pop().expect("the caller has counted");
        let source = object
            .as_ref()
            .and_then(|it| Source::of(it, self.view.due_before));
        let mut held = Held::within(allowance);
        row.clear();
        row.reserve_exact(self.origins.len());
        for origin in self.origins {
            let value = match (origin, source) {
                (Origin::Field(locator), Some(source)) => field(source, locator, pace).await?,
                (Origin::Matches(locator), Some(source)) => {
                    Value::or_missing(source.load(locator, self.dialect, pace).await?)
                }
                (Origin::AllFields, Some(source)) => {
                    let mut items = Vec::new();
                    for (name, value) in source.load_all(self.dialect, pace).await {
                        items.extend([Value::text(&name), Value::text(&value)]);
                        pace.spend_on(4, &value).await;
                    }
                    Value::map(items)
                }
                (Origin::MatchedTerms, _) => self.matched_terms(document, pace).await,
                _ => self.of_index(origin, document),
            };
            held.add(value.memory())?;
            row.push(value);
        }
        pace.spend(4 + 2 * row.len()).await;
        if let Some(object) = object {
            pace.free(object).await;
        }
        Ok(())
    }

    async fn fetch(&mut self, pace: &mut Pace) {
        let documents = self.documents.by_ref().take(Finder::batch(pace));
        self.batch
            .extend(documents.map(|document| (document, None)));
        self.batch.reverse();
        // In this short loop the waits for the documents' memory overlap.
        for origin in self.origins {
            if let Origin::Indexed(field) = origin {
                for (document, _) in &self.batch {
                    black_box(self.view.index.sort_value(*document, *field, 0));
                }
            }
        }
        if self.origins.iter().any(Origin::needs_key) {
            let keys = Vec::from_iter(
                self.batch
                    .iter()
                    .map(|it| Rc::clone(self.view.index.key(it.0))),
            );
            let values = self.finder.values(&keys, pace).await;
            self.batch
                .iter_mut()
                .zip(values)
                .for_each(|(it, value)| it.1 = value);
        }
    }

    fn of_index(&self, origin: &Origin, document: DocumentId) -> Value {
        let index = &self.view.index;
        match origin {
            Origin::Key => Value::Text(Rc::clone(index.key(document))),
            Origin::KeyLength => (index.key(document).len() as f64).into(),
            Origin::Indexed(field) => {
                match index.sort_value(document, *field, self.view.due_before) {
                    SortValue::Number(number) => number.into(),
                    SortValue::Text(text) => Value::text(text),
                    SortValue::Missing => Value::Missing,
                }
            }
            _ => Value::Missing,
        }
    }

    async fn matched_terms(&self, document: DocumentId, pace: &mut Pace) -> Value {
        let (index, mut own) = (&self.view.index, BTreeMap::<TermId, TextFields>::new());
        for (at, field) in index
            .definition()
            .fields
            .iter()
            .enumerate()
            .filter(|(_, it)| it.text_bit() != 0)
        {
            for term in index
                .document(document)
                .live_value(at, self.view.due_before)
                .items()
                .filter_map(Item::term)
            {
                *own.entry(term).or_default() |= field.text_bit();
                pace.spend(4).await;
            }
        }
        let mut matched = Vec::new();
        for (word, term, fields) in &self.words {
            let has_it = own.get(term).is_some_and(|it| it & fields != 0);
            if matched.len() < MATCHED_TERMS_MAX && has_it && !matched.contains(word) {
                matched.push(word.clone());
            }
            pace.spend(LOOKUP).await;
        }
        Value::list(matched)
    }
}

/// The first value, which is a text unless JSON has a number there.
async fn field(
    source: Source<'_>,
    locator: &Locator,
    pace: &mut Pace,
) -> Result<Value, CommandError> {
    let loaded = source.load(locator, 1, pace).await?;
    if let Source::Json(root) = source
        && let Some(number) = loaded.as_deref().and_then(parse_f64)
        && locator
            .select(root)?
            .first()
            .is_some_and(|it| matches!(it.view(), Json::Number(_)))
    {
        return Ok(number.into());
    }
    Ok(match loaded {
        None if source.has_null(locator) => Value::Null,
        loaded => Value::or_missing(loaded),
    })
}
