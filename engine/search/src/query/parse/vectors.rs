//! `KNN` and `VECTOR_RANGE`.

use alloc::boxed::Box;
use alloc::vec::Vec;

use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::is;
use reprise_value::number::parse_i64;

use super::clauses::Named;
use super::{Parsed, Parser};
use crate::query::tree::{Kind, Nearest};
use crate::schema::FieldKind;
use crate::vector::VectorQuery;
use crate::words::quoting;

/// The most distances that a hit may have.
const YIELDS_MAX: usize = 64;

pub(super) const NAMED_TWICE: CommandError =
    CommandError::fixed("SEARCH_FIELD_DUP Distance field was specified twice for vector query");

impl Parser<'_> {
    /// What follows `=>`.
    pub(super) fn nearest(&mut self) -> Outcome {
        self.expect(b"[")?;
        self.skip_blanks();
        let start = self.at;
        if self.nearest.is_some() || !is(self.word()?, "KNN") {
            return Err(self.error_at(start, "Syntax error"));
        }
        let k = self.argument()?;
        let k = (parse_i64(&k).and_then(|it| usize::try_from(it).ok())).ok_or_else(|| {
            quoting(
                "SEARCH_NUMERIC_VALUE_INVALID Invalid numeric value (",
                &k,
                ") for the K of KNN",
            )
        })?;
        let named = self.field_name(b"@")?;
        let (field, mut vector) = self.vector(named)?;
        let mut options = Vec::new();
        while !self.take(b"]") {
            self.count_node()?;
            options.push((self.word()?, self.argument()?));
        }
        if self.take_attributes_start() {
            options.extend(self.attributes()?);
        }
        let mut name = None;
        for (option, value) in options {
            match is(option, "AS") || names_distance(option) {
                true if name.is_none() => name = Some(Box::from(&*value)),
                true => return Err(NAMED_TWICE),
                false => vector
                    .set_in_query(option, &value)
                    .map_err(CommandError::text)?,
            }
        }
        let field_name = &self.definition.fields[field].name[..];
        let name = name.unwrap_or_else(|| [b"__", field_name, b"_score"].concat().into());
        self.nearest = Some((Nearest { k, field, vector }, name));
        Ok(())
    }

    /// What follows `VECTOR_RANGE`.
    pub(super) fn vector_range(&mut self, named: Named) -> Parsed {
        let radius = self.number()?;
        if radius < 0.0 {
            return Err(CommandError::fixed(
                "SEARCH_QUERY_BAD Error parsing vector similarity query: negative radius given in a range query",
            ));
        }
        let (field, vector) = self.vector(named)?;
        self.expect(b"]")?;
        let kind = Kind::Vectors {
            field,
            radius,
            vector: Box::new(vector),
            yielded: None,
        };
        Ok(Some(kind.into()))
    }

    /// The number of the field, and the next parameter as a vector for it.
    fn vector(&mut self, named: Named) -> Result<(usize, VectorQuery), CommandError> {
        let field = self.field_of(named, "VECTOR")?;
        let Some((at, FieldKind::Vector(options))) = field.map(|(at, it)| (at, &it.kind)) else {
            unreachable!("vectors are always indexed, and dialect 1 has none");
        };
        self.skip_blanks();
        let vector = VectorQuery::new(options, self.parameter()?).map_err(CommandError::text)?;
        Ok((at, vector))
    }

    /// Notes the name of a distance, and returns its index.
    pub(super) fn add_yield(&mut self, name: &[u8]) -> Result<usize, CommandError> {
        if self.definition.field(name).is_some() {
            return Err(quoting(
                "SEARCH_INDEX_EXISTS Property `",
                name,
                "` already exists in schema",
            ));
        }
        if self.yields.iter().any(|it| **it == *name) {
            return Err(quoting(
                "SEARCH_FIELD_DUP Property `",
                name,
                "` specified more than once",
            ));
        }
        if self.yields.len() == YIELDS_MAX {
            return Err(CommandError::fixed(
                "SEARCH_LIMIT_OVER The query yields more than 64 distances",
            ));
        }
        self.yields.push(name.into());
        Ok(self.yields.len() - 1)
    }
}

pub(super) fn names_distance(attribute: &[u8]) -> bool {
    is(attribute, "YIELD_DISTANCE_AS")
}
