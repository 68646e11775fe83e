//! Reads the values of a schema's fields from a key, and checks them. The index is not touched, so one bad value keeps
//! the whole key out.

use alloc::borrow::Cow;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use reprise_base::resp::shown;
use reprise_json::{Value, View};
use reprise_value::geohash::{self, LATITUDE_MAX, LONGITUDE_MAX, Position};
use reprise_value::hash::Hash;
use reprise_value::listpack::Entry;
use reprise_value::number::parse_f64;
use smallvec::SmallVec;

use super::document::Extras;
use crate::schema::{Definition, Field, FieldKind, Special};
use crate::shape::{Shape, Surface};
use crate::source::Source;
use crate::text::Language;
use crate::vector::Vectors;

/// What each string, number or place counts for beside its bytes.
const VALUE_BYTES: usize = 16;

pub(super) type Strings<'a> = SmallVec<Cow<'a, [u8]>, 1>;

/// The value of a field.
pub(super) enum Extracted<'a> {
    Missing,
    Strings(Strings<'a>),
    Numbers(SmallVec<f64, 1>),
    Shape(Rc<Shape>),
    Vectors(Vectors),
}

/// All that an index needs of a key.
pub(super) struct Extract<'a> {
    pub values: Vec<Extracted<'a>>,
    pub language: Language,
    pub score: f32,
    pub extras: Extras,
}

/// Why a key has no [`Extract`].
pub(super) enum Refusal {
    /// The value of the field with this number does not fit it.
    Unfit(usize, String),
    TooLarge,
}

impl<'a> Extract<'a> {
    /// Reads at most `bytes_max` bytes of values other than vectors.
    pub(crate) fn of(
        source: Source<'a>,
        definition: &Definition,
        bytes_max: usize,
    ) -> Result<Extract<'a>, Refusal> {
        let room = &mut Room(Some(bytes_max));
        let values = definition.fields.iter().enumerate().map(|(at, field)| {
            let value = match source {
                Source::Hash(hash) => of_hash(hash.whole(), field, room),
                Source::Json(root) => of_json(root, field, room),
            };
            value.map_err(|reason| {
                room.0
                    .map_or(Refusal::TooLarge, |_| Refusal::Unfit(at, reason))
            })
        });
        let [language, score, payload] =
            Special::ALL.map(|it| definition.special_value(it, source));
        let score =
            (score.and_then(|text| parse_f64(&text))).filter(|score| (*score as f32).is_finite());
        let mut extras = Extras {
            payload: payload.map(Vec::into_boxed_slice),
            ..Extras::default()
        };
        if let Source::Hash(hash) = source {
            note_field_deadlines(hash.whole(), definition, &mut extras);
        }
        Ok(Extract {
            values: values.collect::<Result<_, _>>()?,
            language: (language.and_then(|it| Language::named(&it))).unwrap_or(definition.language),
            score: score.unwrap_or(definition.score) as f32,
            extras,
        })
    }
}

/// The bytes that may still be read; `None` once there were more.
struct Room(Option<usize>);

impl Room {
    fn take(&mut self, bytes: usize) -> Result<(), String> {
        self.0 = self.0.and_then(|left| left.checked_sub(bytes));
        self.0.map(drop).ok_or_else(String::new)
    }
}

fn note_field_deadlines(hash: &Hash, definition: &Definition, extras: &mut Extras) {
    if hash.timed_len() == 0 {
        return;
    }
    let deadlines = (definition.fields.iter()).map(|field| hash.time(&field.locator.text));
    if deadlines.clone().any(|deadline| deadline.is_some()) {
        extras.field_deadlines = deadlines.collect();
    }
    if hash.timed_len() == hash.len() {
        extras.last_field_deadline = hash.last_time();
    }
}

fn of_hash<'a>(hash: &'a Hash, field: &Field, room: &mut Room) -> Result<Extracted<'a>, String> {
    if let FieldKind::Vector(options) = &field.kind {
        return options.read_hash(hash, &field.locator.text).map(vectors);
    }
    let text = match hash.get(&field.locator.text) {
        None => return Ok(Extracted::Missing),
        Some(Entry::Str(text)) => Cow::Borrowed(text),
        Some(other) => Cow::Owned(other.text().to_vec()),
    };
    room.take(VALUE_BYTES + text.len())?;
    Ok(match field.kind {
        FieldKind::Numeric => {
            let number = parse_f64(&text).ok_or_else(|| invalid("numeric value", &text))?;
            Extracted::Numbers(SmallVec::from([number]))
        }
        FieldKind::Geo => Extracted::Numbers(SmallVec::from([place(&text)?])),
        FieldKind::Shape(surface) => shape(&text, surface)?,
        _ => Extracted::Strings(SmallVec::from([text])),
    })
}

fn of_json<'a>(root: Value<'a>, field: &Field, room: &mut Room) -> Result<Extracted<'a>, String> {
    let matches = field.locator.select(root).map_err(|it| it.to_string())?;
    if let FieldKind::Vector(options) = &field.kind {
        return options.read_json(&matches).map(vectors);
    }
    if matches.iter().all(|it| it.view() == View::Null) {
        return Ok(Extracted::Missing);
    }
    if let (FieldKind::Shape(surface), [only]) = (&field.kind, &matches[..])
        && let View::String(text) = only.view()
    {
        let text = text.to_str();
        room.take(text.len())?;
        return shape(text.as_bytes(), *surface);
    }
    let (mut strings, mut numbers) = (Strings::new(), SmallVec::new());
    let mut add = |value: Value<'a>| {
        room.take(VALUE_BYTES)?;
        match (value.view(), &field.kind) {
            (View::Null, _) => {}
            (View::Number(number), FieldKind::Numeric) => numbers.push(number.to_f64()),
            (View::String(text), FieldKind::Geo) => numbers.push(place(text.to_str().as_bytes())?),
            (View::String(text), FieldKind::Text { .. } | FieldKind::Tag { .. }) => {
                let text = text.to_str();
                room.take(text.len())?;
                strings.push(match text {
                    Cow::Borrowed(text) => Cow::Borrowed(text.as_bytes()),
                    Cow::Owned(text) => Cow::Owned(text.into_bytes()),
                });
            }
            (View::Bool(value), FieldKind::Tag { .. }) => {
                strings.push(Cow::Borrowed(if value { b"true" } else { b"false" }));
            }
            _ => {
                let (kind, name) = (field.kind.name(), String::from_utf8_lossy(&field.name));
                return Err(format!("Invalid JSON type for the {kind} field '{name}'"));
            }
        }
        Ok(())
    };
    for value in matches {
        match value.view() {
            View::Array => value.items().try_for_each(|item| add(item.value))?,
            _ => add(value)?,
        }
    }
    Ok(match field.kind {
        FieldKind::Numeric | FieldKind::Geo => Extracted::Numbers(numbers),
        _ => Extracted::Strings(strings),
    })
}

fn vectors<'a>(vectors: Vectors) -> Extracted<'a> {
    match vectors.is_empty() {
        true => Extracted::Missing,
        false => Extracted::Vectors(vectors),
    }
}

fn shape<'a>(text: &[u8], surface: Surface) -> Result<Extracted<'a>, String> {
    let shape =
        Shape::parse(text, surface).map_err(|why| format!("Error indexing geoshape: {why}"))?;
    Ok(Extracted::Shape(Rc::new(shape)))
}

/// The geohash of `longitude,latitude`.
fn place(text: &[u8]) -> Result<f64, String> {
    let position = || {
        let text = text.trim_ascii();
        let (longitude, latitude) = text.split_at(text.iter().position(|it| b", ".contains(it))?);
        let latitude = latitude.trim_ascii();
        let latitude = latitude.strip_prefix(b",").unwrap_or(latitude);
        position(parse_f64(longitude)?, parse_f64(latitude.trim_ascii())?)
    };
    let position = position().ok_or_else(|| invalid("geo string", text))?;
    Ok(geohash::encode(position) as f64)
}

/// A position, if it is on the map.
pub(crate) fn position(longitude: f64, latitude: f64) -> Option<Position> {
    (longitude.abs() <= LONGITUDE_MAX && latitude.abs() <= LATITUDE_MAX).then_some(Position {
        longitude,
        latitude,
    })
}

fn invalid(what: &str, text: &[u8]) -> String {
    format!("Invalid {what}: '{}'", String::from_utf8_lossy(shown(text)))
}
