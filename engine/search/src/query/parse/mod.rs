//! The grammar of queries.
//!
//! ```text
//! query         expression [ "=>" "[" "KNN" k @field $vector option* "]" [attributes] ]
//! expression    intersection ( "|" intersection )*
//! intersection  unary+
//! unary         ( "-" | "~" | @field ( "|" field )* ":" ) unary  |  primary [attributes]
//! primary       "(" expression ")" | "*" | word | "\"" word* "\"" | pattern | $parameter
//!               | @field ":" "{" tag ( "|" tag )* "}" | @field ":" "[" … "]" | @field comparison number | ismissing(@field)
//! attributes    "=>" "{" ( $name ":" value ";" )* "}"
//! ```
//!
//! Dialect 1 binds differently: a run of plain words is one primary, `|` binds more tightly than the intersection,
//! `@field:` covers a union, and `-` and `~` cover what follows up to the next of their kind. It has no parameters.
//!
//! Punctuation without a meaning separates words, as it does in documents.

mod clauses;
mod scanner;
mod terms;
mod vectors;

use alloc::boxed::Box;
use alloc::vec::Vec;

use reprise_base::resp::shown;
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::options::is;
use reprise_value::number::{parse_f64, parse_i64};

pub(crate) use clauses::circle;
pub(super) use clauses::unit_name;

use super::request::{Request, slop};
use super::tree::{Kind, Nearest, Node, Proximity, Query};
use crate::schema::{Definition, TextFields};
use crate::text::Language;
use crate::words::quoting;

/// The longest query, in bytes.
pub(crate) const TEXT_MAX: usize = 8 << 20;

/// The most bytes that parameters may put into it, in all.
const SUBSTITUTED_MAX: usize = 16 << 20;

/// The most words, tags, ranges and brackets.
const NODES_MAX: usize = 1 << 18;

/// The deepest nesting, apart from brackets that open together. The parser calls itself for each level.
const DEPTH_MAX: usize = 128;

/// The highest tree. Other functions call themselves for each of its levels.
const HEIGHT_MAX: usize = 3 * DEPTH_MAX;

const TOO_DEEP: CommandError =
    CommandError::fixed("SEARCH_SYNTAX The query is nested more than 128 deep");

/// `None` stands for stop words, which are left out.
type Parsed = Result<Option<Node>, CommandError>;

struct Parser<'a> {
    request: &'a Request<'a>,
    definition: &'a Definition,
    language: Language,
    text: &'a [u8],
    at: usize,
    /// Where words are looked for at this point.
    fields: TextFields,
    /// The operand before this point, which has been parsed already.
    first: Option<Option<Node>>,
    depth: usize,
    nodes: usize,
    substituted: usize,
    nearest: Option<(Nearest, Box<[u8]>)>,
    yields: Vec<Box<[u8]>>,
}

impl Query {
    /// # Errors
    /// The text is no query for this schema, or beyond a limit.
    pub(crate) fn parse(
        request: &Request<'_>,
        definition: &Definition,
    ) -> Result<Query, CommandError> {
        if request.text.len() > TEXT_MAX {
            return Err(CommandError::fixed(
                "SEARCH_LIMIT_OVER The query is longer than 8 MiB",
            ));
        }
        let mut parser = Parser {
            request,
            definition,
            language: request.language.unwrap_or(definition.language),
            text: request.text,
            at: 0,
            fields: match request.in_fields {
                [] => TextFields::MAX,
                names => definition.text_fields(|field| names.contains(&&field.name[..])),
            },
            first: None,
            depth: 0,
            nodes: 0,
            substituted: 0,
            nearest: None,
            yields: Vec::new(),
        };
        let root = match parser.peek() {
            None => None,
            Some(_) => parser.whole(true)?,
        };
        if parser.peek().is_some() {
            return Err(parser.syntax_error());
        }

        let (nearest, name) = parser.nearest.take().unzip();
        name.map(|name| parser.add_yield(&name)).transpose()?;
        Ok(Query {
            // A filter of nothing but stop words is none.
            root: root
                .unwrap_or_else(|| nearest.as_ref().map_or(Kind::Nothing, |_| Kind::All).into()),
            nearest,
            yields: parser.yields,
            dialect: request.dialect,
            scorer: Some(request.scorer.unwrap_or(request.default_scorer)),
            tanh_factor: request.tanh_factor,
            payload: request.payload.map(Box::from),
            language: parser.language,
            in_keys: (request.in_keys).map(|keys| keys.iter().map(|it| Box::from(*it)).collect()),
        })
    }
}

impl Parser<'_> {
    fn is_dialect_1(&self) -> bool {
        self.request.dialect == 1
    }

    /// An expression, and if only brackets are around it, its KNN clause.
    fn whole(&mut self, may_have_knn: bool) -> Parsed {
        let node = match self.is_dialect_1() {
            true => self.intersection(b"")?,
            false => self.union(|parser| parser.intersection(b"|"))?,
        };
        if may_have_knn && !self.is_dialect_1() && self.take(b"=>") {
            self.nearest()?;
            let is_last = |byte: &u8| *byte == b')' || byte.is_ascii_whitespace();
            if !self.rest().iter().all(is_last) {
                return Err(self.syntax_error());
            }
        }
        Ok(node)
    }

    fn union(&mut self, operand: fn(&mut Self) -> Parsed) -> Parsed {
        let mut nodes = Vec::from_iter(operand(self)?);
        while self.take(b"|") {
            nodes.extend(operand(self)?);
        }
        Ok(joined(nodes, Kind::Or))
    }

    /// Up to one of these bytes, or to the end of the brackets.
    fn intersection(&mut self, ends: &[u8]) -> Parsed {
        let mut nodes = Vec::new();
        loop {
            let node = match self.is_dialect_1() {
                true => self.union(Parser::unary)?,
                false => self.unary()?,
            };
            nodes.extend(node);
            let next = self.peek();
            if next.is_none_or(|it| b")=".contains(&it) || ends.contains(&it)) {
                return Ok(self.all_of(nodes));
            }
        }
    }

    fn all_of(&self, nodes: Vec<Node>) -> Option<Node> {
        let (slop, in_order) = (self.request.slop, self.request.in_order);
        joined(nodes, |nodes| {
            Kind::And(nodes, Proximity { slop, in_order })
        })
    }

    fn unary(&mut self) -> Parsed {
        let mut node = match self.first.take() {
            Some(node) => node,
            None => self.operand()?,
        };
        if self.take_attributes_start() {
            for (name, value) in self.attributes()? {
                self.apply(node.as_mut(), name, &value)?;
            }
        }
        match node.as_ref().is_some_and(|it| it.height > HEIGHT_MAX) {
            true => Err(TOO_DEEP),
            false => Ok(node),
        }
    }

    fn operand(&mut self) -> Parsed {
        self.count_node()?;
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(TOO_DEEP);
        }
        let node = match self.peek() {
            Some(b'-') if !self.is_at_negative_number() => self.prefixed(Kind::Not, b"-~\"")?,
            Some(b'~') => self.prefixed(Kind::Optional, b"~")?,
            Some(b'@') => self.field_clause()?,
            Some(b'(') => self.bracketed()?,
            _ => self.terms()?,
        };
        self.depth -= 1;
        Ok(node)
    }

    /// `ends` are for dialect 1.
    fn prefixed(&mut self, kind: fn(Box<Node>) -> Kind, ends: &[u8]) -> Parsed {
        self.at += 1;
        let operand = match self.is_dialect_1() {
            true => self.intersection(ends)?,
            false => self.unary()?,
        };
        Ok(operand.map(|node| kind(Box::new(node)).into()))
    }

    /// Object mappers join any number of conditions as `(((a) | (b)) | (c))`, so brackets that open together take a loop.
    fn bracketed(&mut self) -> Parsed {
        let (is_outermost, mut open) = (self.nodes == 1, 0);
        while self.take(b"(") {
            self.count_node()?;
            open += 1;
        }
        let mut node = self.whole(is_outermost)?;
        for _ in 1..open {
            self.expect(b")")?;
            self.first = Some(node);
            node = self.whole(is_outermost)?;
            node.iter_mut().for_each(Node::flatten_first);
        }
        self.expect(b")")?;
        Ok(node)
    }

    fn count_node(&mut self) -> Result<(), CommandError> {
        self.nodes += 1;
        match self.nodes > NODES_MAX {
            true => Err(CommandError::fixed(
                "SEARCH_LIMIT_OVER The query has more than 262144 terms",
            )),
            false => Ok(()),
        }
    }

    fn apply(
        &mut self,
        node: Option<&mut Node>,
        name: &[u8],
        value: &[u8],
    ) -> Result<(), CommandError> {
        let Some(node) = node else { return Ok(()) };
        let invalid = || {
            let (name, value) = (shown(name), shown(value));
            CommandError::showing(&[
                b"SEARCH_SYNTAX Invalid value (",
                value,
                b") for `",
                name,
                b"`",
            ])
        };
        let boolean = || match &value.to_ascii_lowercase()[..] {
            b"true" | b"1" => Ok(true),
            b"false" | b"0" => Ok(false),
            _ => Err(invalid()),
        };
        if is(name, "weight") {
            let weight = parse_f64(value).filter(|it| *it >= 0.0 && it.is_finite());
            node.weight = weight.ok_or_else(invalid)?;
        } else if is(name, "slop") {
            let number = parse_i64(value).filter(|it| *it >= -1);
            let number = number.ok_or_else(invalid)?;
            if let Kind::And(_, proximity) = &mut node.kind {
                proximity.slop = slop(number);
            }
        } else if is(name, "inorder") {
            let in_order = boolean()?;
            if let Kind::And(_, proximity) = &mut node.kind {
                proximity.in_order = in_order;
            }
        } else if is(name, "phonetic") {
            let phonetic = self.definition.text_fields(|it| it.phonetic.is_some());
            let is_wanted = boolean()?;
            if is_wanted
                && node
                    .words()
                    .iter()
                    .any(|(_, fields)| fields & phonetic == 0)
            {
                return Err(CommandError::fixed(
                    "SEARCH_QUERY_BAD field does not support phonetics",
                ));
            }
            node.set_phonetic(is_wanted);
        } else if let Kind::Vectors {
            vector, yielded, ..
        } = &mut node.kind
        {
            match vectors::names_distance(name) {
                true if yielded.is_none() => *yielded = Some(self.add_yield(value)?),
                true => return Err(vectors::NAMED_TWICE),
                false => vector
                    .set_in_query(name, value)
                    .map_err(CommandError::text)?,
            }
        } else {
            return Err(quoting(
                "SEARCH_OPTION_INVALID Invalid attribute ",
                name,
                "",
            ));
        }
        Ok(())
    }
}

/// One node stands for itself.
fn joined(mut nodes: Vec<Node>, kind: impl FnOnce(Vec<Node>) -> Kind) -> Option<Node> {
    match nodes.len() {
        0 | 1 => nodes.pop(),
        _ => Some(kind(nodes).into()),
    }
}
