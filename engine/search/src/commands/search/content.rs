//! The fields that are replied of each hit.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::pace::Pace;

use super::options::Options;
use crate::highlight::Highlighting;
use crate::query::{MatchedTerms, Query};
use crate::schema::{Definition, Field};
use crate::source::{Locator, Source};
use crate::vector::distance_text;

pub(super) type Fields = Vec<(Vec<u8>, Vec<u8>)>;

/// As in Redis, distances come first, and then the field of SORTBY.
pub(super) struct Content {
    /// The columns, with their names.
    columns: Vec<(Box<[u8]>, Column)>,
    /// Without RETURN, all other fields follow.
    has_rest: bool,
    highlighting: Highlighting,
    dialect: u8,
}

enum Column {
    /// An index of [`Query::yields`].
    Distance(usize),
    Value(Locator),
}

impl Content {
    /// `None` if no fields are replied.
    pub(crate) fn new(
        options: Options<'_>,
        query: &Query,
        definition: &Definition,
    ) -> Result<Option<Content>, CommandError> {
        options.highlighting.check(definition)?;
        if !options.page.with_content {
            return Ok(None);
        }
        let has_rest = options.returned.is_none();
        let mut returned = options.returned.unwrap_or_else(|| {
            let sorted_by = options
                .sort_by
                .filter(|name| definition.field(name).is_some());
            let names = query.yields.iter().map(|it| &it[..]).chain(sorted_by);
            names.map(|name| (name, name)).collect()
        });
        let mut names = BTreeSet::new();
        returned.retain(|(_, name)| names.insert(*name));
        let yielded = |field: &[u8]| query.yields.iter().position(|it| **it == *field);
        returned
            .sort_by_key(|(field, _)| (yielded(field).is_none(), Some(*field) != options.sort_by));
        let column = |(field, name): (&[u8], &[u8])| match yielded(field) {
            Some(at) => (name.into(), Column::Distance(at)),
            None => (name.into(), Column::Value(definition.locator(field))),
        };
        Ok(Some(Content {
            columns: returned.into_iter().map(column).collect(),
            has_rest,
            highlighting: options.highlighting,
            dialect: query.dialect,
        }))
    }

    /// Whether the content needs the values of the keys.
    pub(crate) fn reads_keys(&self) -> bool {
        self.has_rest || (self.columns.iter()).any(|it| matches!(it.1, Column::Value(_)))
    }

    /// Whether the content needs the query's terms.
    pub(crate) fn has_marks(&self) -> bool {
        !self.highlighting.is_empty()
    }

    /// What the columns have beyond `own_bytes`, because they repeat the document, is taken from the allowance.
    pub(crate) async fn fields(
        &self,
        source: Option<Source<'_>>,
        (mut own_bytes, allowance): (usize, &mut Allowance),
        distance: impl Fn(usize) -> Option<f64>,
        (definition, terms): (&Definition, Option<&MatchedTerms<'_>>),
        pace: &mut Pace,
    ) -> Result<Fields, CommandError> {
        let mut fields = Fields::new();
        for (name, column) in &self.columns {
            let value = match (column, source) {
                (Column::Distance(yielded), _) => distance(*yielded).map(distance_text),
                (Column::Value(locator), Some(source)) => {
                    match source.load(locator, self.dialect, pace).await? {
                        Some(value) => Some(
                            self.marked(&locator.text, value, (definition, terms), pace)
                                .await?,
                        ),
                        None => None,
                    }
                }
                (Column::Value(_), None) => None,
            };
            if let Some(value) = value {
                let bytes = name.len() + value.len();
                if bytes > own_bytes {
                    allowance.grow_by(bytes - own_bytes)?;
                }
                own_bytes = own_bytes.saturating_sub(bytes);
                fields.push((name.to_vec(), value));
            }
        }
        let Some(source) = source.filter(|_| self.has_rest) else {
            return Ok(fields);
        };
        let hidden = [
            &definition.language_field,
            &definition.score_field,
            &definition.payload_field,
        ];
        let hidden = (hidden.into_iter().flatten().map(|it| &it.text))
            .chain(self.columns.iter().map(|it| &it.0));
        for (name, value) in source.load_all(self.dialect, pace).await {
            if !hidden.clone().any(|it| **it == *name) {
                let value = self.marked(&name, value, (definition, terms), pace).await?;
                fields.push((name, value));
            }
        }
        Ok(fields)
    }

    /// With HIGHLIGHT and SUMMARIZE, if the value is that of a TEXT field.
    async fn marked(
        &self,
        identifier: &[u8],
        value: Vec<u8>,
        (definition, terms): (&Definition, Option<&MatchedTerms<'_>>),
        pace: &mut Pace,
    ) -> Result<Vec<u8>, CommandError> {
        let is_its_field = |it: &&Field| it.text_bit() != 0 && *it.locator.text == *identifier;
        let Some((terms, field)) =
            terms.and_then(|it| Some((it, definition.fields.iter().find(is_its_field)?)))
        else {
            return Ok(value);
        };
        let is_match = |word: &[u8]| terms.has(word, field.text_bit());
        Box::pin(
            self.highlighting
                .apply(&field.name, (value, terms.language), is_match, pace),
        )
        .await
    }
}
