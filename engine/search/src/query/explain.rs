//! A query's tree as text, in the form of FT.EXPLAIN.

use alloc::format;
use alloc::vec::Vec;

use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_value::geohash::Form;

use super::tree::{Kind, Node, Proximity, Query};
use crate::schema::{Definition, TextFields};
use crate::text::{Pattern, sound};

/// Each line may repeat the names of fields, so the text can be far longer than the query.
const TEXT_MAX: usize = 16 << 20;

struct Printer<'a> {
    query: &'a Query,
    definition: &'a Definition,
    text: Vec<u8>,
    depth: usize,
}

impl Query {
    /// # Errors
    /// The text is too long.
    pub(crate) fn explain(&self, definition: &Definition) -> Result<Vec<u8>, CommandError> {
        let mut printer = Printer {
            query: self,
            definition,
            text: Vec::new(),
            depth: 0,
        };
        let Some(nearest) = &self.nearest else {
            printer.node(&self.root)?;
            return Ok(printer.text);
        };
        if matches!(self.root.kind, Kind::All) {
            printer.put(&[b"VECTOR {"]);
        } else {
            printer.block(&[b"VECTOR"], |printer| printer.node(&self.root))?;
            printer.put(&[b" => {"]);
        }
        printer.put(&[format!("K={} nearest vectors", nearest.k).as_bytes()]);
        printer.vector_field(nearest.field, Some(self.yields.len() - 1));
        printer.put(&[b"\n"]);
        Ok(printer.text)
    }
}

impl<'a> Printer<'a> {
    fn put(&mut self, pieces: &[&[u8]]) {
        if self.text.last().is_none_or(|last| *last == b'\n') {
            self.text.extend(core::iter::repeat_n(b' ', 2 * self.depth));
        }
        pieces.iter().for_each(|it| self.text.extend_from_slice(it));
    }

    fn line(&mut self, pieces: &[&[u8]]) -> Outcome {
        self.put(pieces);
        self.text.push(b'\n');
        match self.text.len() > TEXT_MAX {
            true => Err(CommandError::fixed(
                "SEARCH_LIMIT_OVER The explanation is longer than 16 MiB",
            )),
            false => Ok(()),
        }
    }

    fn block(&mut self, head: &[&[u8]], body: impl FnOnce(&mut Self) -> Outcome) -> Outcome {
        self.put(head);
        self.line(&[b" {"])?;
        self.depth += 1;
        body(self)?;
        self.depth -= 1;
        self.put(&[b"}"]);
        Ok(())
    }

    fn name(&self, field: usize) -> &'a [u8] {
        &self.definition.fields[field].name
    }

    /// `@a|b:`, or nothing for all.
    fn fields(&self, fields: TextFields) -> Vec<u8> {
        let named = self
            .definition
            .fields
            .iter()
            .filter(|it| it.text_bit() & fields != 0);
        match fields {
            TextFields::MAX => Vec::new(),
            0 => b"@NULL:".into(),
            _ => [
                &b"@"[..],
                &Vec::from_iter(named.map(|it| &it.name[..])).join(&b'|'),
                b":",
            ]
            .concat(),
        }
    }

    fn node(&mut self, node: &Node) -> Outcome {
        let children =
            |printer: &mut Self| node.children().iter().try_for_each(|it| printer.node(it));
        let fields = self.fields(common_fields(node).unwrap_or(TextFields::MAX));
        match &node.kind {
            Kind::Nothing => self.put(&[b"<empty>"]),
            Kind::All => self.put(&[b"<WILDCARD>"]),
            Kind::Word {
                word,
                is_verbatim: true,
                ..
            } => self.put(&[&fields, word]),
            Kind::Word {
                word,
                fields: bits,
                is_phonetic,
                ..
            } => self.word(word, (*bits, *is_phonetic), &fields)?,
            Kind::Words(pattern, _) => self.put(&[&fields, &pattern_text(pattern)]),
            Kind::Tags(field, patterns) => {
                let body = |printer: &mut Self| {
                    patterns
                        .iter()
                        .try_for_each(|it| printer.line(&[&pattern_text(it)]))
                };
                self.block(&[b"TAG:@", self.name(*field)], body)?;
            }
            Kind::Numbers(field, range) => {
                let sign = |is_included| if is_included { "<=" } else { "<" };
                let min = format!("NUMERIC {{{:.6} {} @", range.min.0, sign(range.min.1));
                let max = format!(" {} {:.6}}}", sign(range.max.1), range.max.0);
                self.put(&[min.as_bytes(), self.name(*field), max.as_bytes()]);
            }
            Kind::Places(field, area) => {
                let (Form::Circle { radius } | Form::Box { width: radius, .. }) = area.form;
                let (longitude, latitude) = (area.centre.longitude, area.centre.latitude);
                let unit = super::parse::unit_name(area.unit);
                let circle = format!(":{{{longitude:.6},{latitude:.6} --> {radius:.6} {unit}}}");
                self.put(&[b"GEO ", self.name(*field), circle.as_bytes()]);
            }
            Kind::Shapes(field, relation, _) => self.put(&[
                b"GEOSHAPE{@",
                self.name(*field),
                b" ",
                relation.name().as_bytes(),
                b"}",
            ]),
            Kind::Missing(field) => self.put(&[b"ISMISSING{", self.name(*field), b"}"]),
            Kind::Vectors {
                field,
                radius,
                yielded,
                ..
            } => {
                self.put(&[
                    format!("VECTOR {{Vectors that are within {radius} distance radius").as_bytes(),
                ]);
                self.vector_field(*field, *yielded);
            }
            Kind::And(_, Proximity::PHRASE) => self.block(&[&fields, b"EXACT"], children)?,
            Kind::And(..) => self.block(&[&fields, b"INTERSECT"], children)?,
            Kind::Or(_) => self.block(&[&fields, b"UNION"], children)?,
            Kind::Not(_) => self.block(&[&fields, b"NOT"], children)?,
            Kind::Optional(_) => self.block(&[&fields, b"OPTIONAL"], children)?,
        }
        self.attributes(node)
    }

    fn word(
        &mut self,
        word: &[u8],
        (bits, is_phonetic): (TextFields, bool),
        fields: &[u8],
    ) -> Outcome {
        let phonetic = self.definition.text_fields(|it| it.phonetic.is_some());
        let sound = sound(word).filter(|_| is_phonetic && bits & phonetic != 0);
        let is_stemmed =
            bits & self.definition.text_fields(|_| true) & !self.definition.unstemmed_fields() != 0;
        let (stem, synonyms) = (
            self.query.language.stem(word),
            self.definition.synonyms.of(word),
        );
        if !is_stemmed && synonyms.is_empty() && sound.is_none() {
            self.put(&[fields, word]);
            return Ok(());
        }
        self.block(&[fields, b"UNION"], |printer| {
            printer.line(&[fields, word])?;
            if let Some(sound) = &sound {
                printer.line(&[fields, b"<", sound, b"(expanded)"])?;
            }
            if is_stemmed {
                printer.line(&[fields, b"+", stem.as_deref().unwrap_or(word), b"(expanded)"])?;
            }
            let mut others = stem.iter().filter(|_| is_stemmed).chain(synonyms);
            others.try_for_each(|other| printer.line(&[fields, other, b"(expanded)"]))
        })
    }

    fn vector_field(&mut self, field: usize, yielded: Option<usize>) {
        self.put(&[
            b" in vector index associated with field @",
            self.name(field),
        ]);
        if let Some(at) = yielded {
            self.put(&[b", yields distance as `", &self.query.yields[at], b"`"]);
        }
        self.put(&[b"}"]);
    }

    /// Prints the attributes of a node, which end its line.
    fn attributes(&mut self, node: &Node) -> Outcome {
        let mut all =
            Vec::from_iter((node.weight != 1.0).then(|| format!(" $weight: {};", node.weight)));
        if let Kind::And(_, proximity) = node.kind
            && ![Proximity::PHRASE, Proximity::default()].contains(&proximity)
        {
            all.extend(proximity.slop.map(|slop| format!(" $slop: {slop};")));
            all.push(format!(" $inorder: {};", proximity.in_order));
        }
        match all.is_empty() {
            true => self.line(&[]),
            false => self.line(&[b" => {", all.concat().as_bytes(), b" }"]),
        }
    }
}

/// The fields in which all of a node is looked for, if it has only words and they agree.
fn common_fields(node: &Node) -> Option<TextFields> {
    if let Kind::Word { fields, .. } | Kind::Words(_, fields) = node.kind {
        return Some(fields);
    }
    let mut all = node.children().iter().map(common_fields);
    let first = all.next()??;
    all.all(|it| it == Some(first)).then_some(first)
}

fn pattern_text(pattern: &Pattern) -> Vec<u8> {
    let (before, after) = match pattern {
        Pattern::Exact(_) => ("", ""),
        Pattern::Prefix(_) => ("PREFIX{", "*}"),
        Pattern::Suffix(_) => ("SUFFIX{*", "}"),
        Pattern::Infix(_) => ("INFIX{*", "*}"),
        Pattern::Wildcard(_) => ("WILDCARD{", "}"),
        Pattern::Fuzzy(..) => ("FUZZY{", "}"),
    };
    [before.as_bytes(), pattern.text(), after.as_bytes()].concat()
}
