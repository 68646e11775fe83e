//! The fields that are replied of each hit.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::pace::Pace;
use reprise_value::number::parse_f64;

use super::options::Options;
use crate::expression::{KEY, exact_number_text};
use crate::highlight::Highlighting;
use crate::query::{MatchedTerms, Query};
use crate::schema::{Definition, Field, FieldKind, KeyType};
use crate::source::{Locator, Source};
use crate::vector::distance_text;

/// Names and values. JSON's null has no value.
pub(super) type Fields = Vec<(Vec<u8>, Option<Vec<u8>>)>;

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
    Key,
    Value(Locator),
    /// A NUMERIC field in RETURN.
    Number(Locator),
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
        if has_rest && definition.key_type == KeyType::Json && !options.highlighting.is_empty() {
            return Err(CommandError::fixed(
                "SEARCH_QUERY_BAD HIGHLIGHT/SUMMARIZE on JSON indexes requires RETURN with explicit field names",
            ));
        }
        let is_number = |it: &Field| !has_rest && it.kind == FieldKind::Numeric;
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
            None if field == KEY => (name.into(), Column::Key),
            None if definition.field(field).is_some_and(is_number) => {
                (name.into(), Column::Number(definition.locator(field)))
            }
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
        self.has_rest
            || (self.columns.iter()).any(|it| matches!(it.1, Column::Value(_) | Column::Number(_)))
    }

    /// Whether the content needs the query's terms.
    pub(crate) fn has_marks(&self) -> bool {
        !self.highlighting.is_empty()
    }

    /// What the columns have beyond `own_bytes`, because they repeat the document, is taken from the allowance.
    pub(crate) async fn fields(
        &self,
        (key, source): (&[u8], Option<Source<'_>>),
        (mut own_bytes, allowance): (usize, &mut Allowance),
        distance: impl Fn(usize) -> Option<f64>,
        (definition, terms): (&Definition, Option<&MatchedTerms<'_>>),
        pace: &mut Pace,
    ) -> Result<Fields, CommandError> {
        let mut fields = Fields::new();
        for (name, column) in &self.columns {
            let value = match (column, source) {
                (Column::Distance(yielded), _) => distance(*yielded).map(distance_text),
                (Column::Key, _) => Some(key.into()),
                (Column::Value(locator) | Column::Number(locator), Some(source)) => {
                    match source.load(locator, self.dialect, pace).await? {
                        Some(value) if matches!(column, Column::Number(_)) => {
                            Some(plain_number(value))
                        }
                        Some(value) => Some(
                            self.marked(&locator.text, value, (definition, terms), pace)
                                .await?,
                        ),
                        None => {
                            fields.extend(source.has_null(locator).then(|| (name.to_vec(), None)));
                            None
                        }
                    }
                }
                (Column::Value(_) | Column::Number(_), None) => None,
            };
            if let Some(value) = value {
                let bytes = name.len() + value.len();
                if bytes > own_bytes {
                    allowance.grow_by(bytes - own_bytes)?;
                }
                own_bytes = own_bytes.saturating_sub(bytes);
                fields.push((name.to_vec(), Some(value)));
            }
        }
        let Some(source) = source.filter(|_| self.has_rest) else {
            return Ok(fields);
        };
        let is_distance = |name: &[u8]| {
            (self.columns.iter()).any(|it| matches!(it.1, Column::Distance(_)) && *it.0 == *name)
        };
        let columns = fields.len();
        for (name, value) in source.load_all(self.dialect, pace).await {
            if definition.is_special(&name) || is_distance(&name) {
                continue;
            }
            let value = Some(self.marked(&name, value, (definition, terms), pace).await?);
            // The field of SORTBY gives way to the key's own field with its name.
            match fields[..columns].iter_mut().find(|it| it.0 == name) {
                Some(sorted) => sorted.1 = value,
                None => fields.push((name, value)),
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

/// A number as Redis writes it, unless it has more digits than a double is sure to keep.
fn plain_number(text: Vec<u8>) -> Vec<u8> {
    let number = (text.len() <= f64::DIGITS as usize).then(|| parse_f64(&text));
    number.flatten().map_or(text, exact_number_text)
}
