//! What follows `@field`: text, tags, numbers and places.

use alloc::format;
use alloc::vec::Vec;

use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::options::is;
use reprise_value::geohash::{Area, Form};
use reprise_value::number::parse_f64;

use super::scanner::unescaped;
use super::terms::{EMPTY_IS_NOT_INDEXED, affixed, checked};
use super::{Parsed, Parser};
use crate::index::position;
use crate::query::tree::{Kind, Node, Range};
use crate::schema::{Field, FieldKind};
use crate::shape::{Relation, Shape};
use crate::text::{Pattern, Word, lower_case, word_len};
use crate::words::quoting;

/// A field as a query names it.
#[derive(Clone, Copy)]
pub(super) struct Named {
    offset: usize,
    number: Option<usize>,
}

/// The units of distance, with their lengths in metres.
const UNITS: [(&str, f64); 4] = [("m", 1.0), ("km", 1000.0), ("ft", 0.3048), ("mi", 1609.34)];

const BELOW_ALL: (f64, bool) = (f64::NEG_INFINITY, true);
const ABOVE_ALL: (f64, bool) = (f64::INFINITY, true);

impl<'a> Parser<'a> {
    /// All from the `@` that is here.
    pub(super) fn field_clause(&mut self) -> Parsed {
        let named = self.field_name(b"@")?;
        self.skip_blanks();
        if !self.is_dialect_1() && matches!(self.rest(), [b'<' | b'>' | b'=' | b'!', ..]) {
            return self.comparison(named);
        }
        let mut all = alloc::vec![named];
        while self.take(b"|") {
            self.count_node()?;
            self.take(b"@");
            all.push(self.field_name(b"")?);
        }
        self.expect(b":")?;
        match self.peek() {
            Some(b'{') if all.len() == 1 => self.tags(named),
            Some(b'[') if all.len() == 1 => self.bracket(named),
            _ => self.text_in(&all),
        }
    }

    pub(super) fn field_name(&mut self, sign: &[u8]) -> Result<Named, CommandError> {
        self.expect(sign)?;
        let offset = self.at - sign.len();
        let number = self.definition.field_number(&unescaped(self.word()?));
        match number.is_some() || self.is_dialect_1() {
            true => Ok(Named { offset, number }),
            false => Err(self.error_at(offset, "Unknown field")),
        }
    }

    /// The field, which has to be of this type. `None` if it matches nothing: it is not indexed, or in dialect 1, there is
    /// no such field.
    pub(super) fn field_of(
        &self,
        named: Named,
        kind: &str,
    ) -> Result<Option<(usize, &'a Field)>, CommandError> {
        let field = named.number.map(|at| (at, &self.definition.fields[at]));
        match field.filter(|(_, field)| field.kind.name() == kind) {
            None if !self.is_dialect_1() => {
                Err(self.error_at(named.offset, &format!("Expected a {kind} field")))
            }
            field => Ok(field.filter(|(_, field)| field.is_indexed)),
        }
    }

    fn text_in(&mut self, all: &[Named]) -> Parsed {
        let (outer, mut fields) = (self.fields, 0);
        for named in all {
            fields |= (self.field_of(*named, "TEXT")?).map_or(0, |(_, field)| field.text_bit());
        }
        self.fields &= fields;
        let node = match self.is_dialect_1() {
            true => self.union(Parser::unary)?,
            false => self.unary()?,
        };
        self.fields = outer;
        Ok(node)
    }

    /// What follows `ismissing`.
    pub(super) fn missing(&mut self) -> Parsed {
        self.expect(b"(")?;
        let at = (self.field_name(b"@")?.number).expect("this dialect knows its fields");
        self.expect(b")")?;
        let field = &self.definition.fields[at];
        match field.indexes_missing {
            true => Ok(Some(Kind::Missing(at).into())),
            false => Err(quoting(
                "SEARCH_SYNTAX 'ismissing' requires field '",
                &field.name,
                "' to be defined with 'INDEXMISSING'",
            )),
        }
    }

    fn tags(&mut self, named: Named) -> Parsed {
        let (field, mut patterns) = (self.field_of(named, "TAG")?, Vec::new());
        let keeps_case = field.is_some_and(|(_, field)| {
            matches!(field.kind, FieldKind::Tag { is_case_sensitive, .. } if is_case_sensitive)
        });
        self.at += 1;
        loop {
            self.count_node()?;
            let pattern = self.tag(if keeps_case {
                |text| Word::from(text)
            } else {
                lower_case
            })?;
            if pattern == Pattern::Exact(Word::new()) && field.is_some_and(|it| !it.1.indexes_empty)
            {
                return Err(EMPTY_IS_NOT_INDEXED);
            }
            patterns.push(checked(pattern)?);
            self.skip_blanks();
            if !self.take_here(b"|") {
                break;
            }
        }
        self.expect(b"}")?;
        Ok(Some(or_nothing(field, |at| Kind::Tags(at, patterns))))
    }

    /// Punctuation in a tag needs no escape, apart from `|`, `{`, `}`, and a `*`, `$` or quote at an end.
    fn tag(&mut self, normalize: fn(&[u8]) -> Word) -> Result<Pattern, CommandError> {
        self.skip_blanks();
        if !self.is_dialect_1() && self.rest().starts_with(b"w'") {
            return Ok(Pattern::Wildcard(normalize(self.wildcard()?)));
        }
        let is_suffix = self.take_here(b"*");
        let tag = match self.rest() {
            [b'$', ..] => normalize(&self.tag_parameters()?),
            [b'"', ..] => normalize(&unescaped(self.quoted()?)),
            [b'\'', ..] if !self.is_dialect_1() => normalize(&unescaped(self.quoted()?)),
            _ => normalize(&unescaped(self.bare_tag()?)),
        };
        Ok(affixed(tag, is_suffix, self.take_here(b"*")))
    }

    /// Parameters that follow each other are the words of one tag.
    fn tag_parameters(&mut self) -> Result<Vec<u8>, CommandError> {
        let mut tag = unescaped(self.parameter()?).into_owned();
        while self.rest().trim_ascii_start().starts_with(b"$") {
            self.skip_blanks();
            tag.push(b' ');
            tag.extend_from_slice(&unescaped(self.parameter()?));
        }
        Ok(tag)
    }

    /// Without blanks or a `*` at its end.
    fn bare_tag(&mut self) -> Result<&'a [u8], CommandError> {
        let (rest, mut at, mut len) = (self.rest(), 0, 0);
        while let Some(&byte) = rest.get(at).filter(|it| !b"|{}".contains(it)) {
            at = rest.len().min(at + if byte == b'\\' { 2 } else { 1 });
            if byte != b'*' && !byte.is_ascii_whitespace() {
                len = at;
            }
        }
        match len {
            0 => Err(self.syntax_error()),
            _ => Ok(self.advance(len)),
        }
    }

    fn comparison(&mut self, named: Named) -> Parsed {
        let field = self.field_of(named, "NUMERIC")?;
        let signs = ["==", "!=", "<=", ">=", "<", ">"];
        let sign = signs.into_iter().find(|it| self.take_here(it.as_bytes()));
        let (sign, value) = (sign.ok_or_else(|| self.syntax_error())?, self.number()?);
        let range = |min, max| or_nothing(field, |at| Kind::Numbers(at, Range { min, max }));
        let end = (value, !matches!(sign, "<" | ">"));
        Ok(Some(match sign {
            "==" => range(end, end),
            "!=" => Kind::Not(range(end, end).into()).into(),
            "<" | "<=" => range(BELOW_ALL, end),
            _ => range(end, ABOVE_ALL),
        }))
    }

    /// All from the `[` that is here.
    fn bracket(&mut self, named: Named) -> Parsed {
        self.at += 1;
        self.skip_blanks();
        let keyword = &self.rest()[..word_len(self.rest())];
        if is(keyword, "VECTOR_RANGE") && !self.is_dialect_1() {
            self.at += keyword.len();
            return self.vector_range(named);
        }
        if let Some(relation) = Relation::ALL.into_iter().find(|it| is(keyword, it.name())) {
            self.at += keyword.len();
            return self.shape(named, relation);
        }
        let min = self.end_of_range()?;
        let max = match self.rest() {
            [b']', ..] if min.1 && !self.is_dialect_1() => min,
            _ => self.end_of_range()?,
        };
        if self.take_here(b"]") {
            let (field, range) = (self.field_of(named, "NUMERIC")?, Range::new(min, max)?);
            return Ok(Some(or_nothing(field, |at| Kind::Numbers(at, range))));
        }
        let (radius, unit) = (self.end_of_range()?.0, self.argument()?);
        self.expect(b"]")?;
        let area = circle([min.0, max.0, radius], &unit)?;
        let field = self.field_of(named, "GEO")?;
        Ok(Some(or_nothing(field, |at| Kind::Places(at, area))))
    }

    /// What follows `WITHIN` and its like.
    fn shape(&mut self, named: Named, relation: Relation) -> Parsed {
        self.skip_blanks();
        let text = self.parameter()?;
        self.expect(b"]")?;
        let field = self.field_of(named, "GEOSHAPE")?;
        let Some((at, &FieldKind::Shape(surface))) = field.map(|(at, it)| (at, &it.kind)) else {
            return Ok(Some(Kind::Nothing.into()));
        };
        let invalid = |why| {
            CommandError::text(format!(
                "SEARCH_VALUE_BAD Error querying geoshape index: {why}"
            ))
        };
        let shape = Shape::parse(text, surface).map_err(invalid)?;
        Ok(Some(Kind::Shapes(at, relation, shape.into()).into()))
    }

    /// A number and whether it is included; then the blanks or the comma behind it.
    fn end_of_range(&mut self) -> Result<(f64, bool), CommandError> {
        let end = (!self.take_here(b"("), self.number()?);
        self.skip_blanks();
        _ = self.take_here(b",") || self.take_here(b"..");
        self.skip_blanks();
        Ok((end.1, end.0))
    }
}

fn or_nothing(field: Option<(usize, &Field)>, kind: impl FnOnce(usize) -> Kind) -> Node {
    field.map_or(Kind::Nothing, |(at, _)| kind(at)).into()
}

impl Range {
    fn new(min: (f64, bool), max: (f64, bool)) -> Result<Range, CommandError> {
        match min.0 > max.0 {
            true => Err(CommandError::fixed(
                "SEARCH_SYNTAX Invalid numeric range (min > max)",
            )),
            false => Ok(Range { min, max }),
        }
    }

    /// From the two words of FT.SEARCH's FILTER.
    pub(crate) fn parse(min: &[u8], max: &[u8]) -> Result<Range, CommandError> {
        let end = |word: &[u8], which: &str| {
            let excluded = word.strip_prefix(b"(");
            let value = parse_f64(excluded.unwrap_or(word)).ok_or_else(|| quoting(which, word, ""));
            value.map(|value| (value, excluded.is_none()))
        };
        Range::new(
            end(min, "SEARCH_PARSE_ARGS Bad lower range: ")?,
            end(max, "SEARCH_PARSE_ARGS Bad upper range: ")?,
        )
    }
}

/// The area within a radius of a longitude and a latitude.
pub(crate) fn circle(
    [longitude, latitude, radius]: [f64; 3],
    unit: &[u8],
) -> Result<Area, CommandError> {
    let unit = UNITS.iter().find(|it| is(unit, it.0)).map(|it| it.1);
    let unit = unit.ok_or(CommandError::fixed("SEARCH_SYNTAX Invalid GeoFilter unit"))?;
    if radius <= 0.0 {
        return Err(CommandError::fixed(
            "SEARCH_SYNTAX Invalid GeoFilter radius",
        ));
    }
    let centre = position(longitude, latitude).ok_or(CommandError::fixed(
        "SEARCH_SYNTAX Invalid GeoFilter lat/lon",
    ))?;
    let form = Form::Circle { radius };
    Ok(Area { centre, form, unit })
}

pub(in crate::query) fn unit_name(metres: f64) -> &'static str {
    (UNITS.iter().find(|it| it.1 == metres)).map_or("m", |it| it.0)
}
