//! Reads the fields of a hash or a JSON document.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_json::{Document, Path, Value, View};
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::pace::{Pace, at_once};
use reprise_keyspace::store::{Collection, Object};
use reprise_value::hash::Live;

use crate::schema::KeyType;
use crate::words::quoting;

/// Says where a value is: a field of a hash, or a JSONPath.
#[derive(Clone, Debug)]
pub(crate) struct Locator {
    /// As the client wrote it.
    pub text: Box<[u8]>,
    path: Option<Rc<Path>>,
}

impl Locator {
    /// # Errors
    /// For JSON, if it is no path.
    pub(crate) fn new(text: &[u8], key_type: KeyType) -> Result<Locator, CommandError> {
        let locator = Locator::lenient(text, key_type);
        match key_type == KeyType::Json && locator.path.is_none() {
            true => Err(quoting("SEARCH_PATH_BAD Invalid JSONPath '", text, "'")),
            false => Ok(locator),
        }
    }

    /// Like `new`, but what is no path finds nothing in JSON.
    pub(crate) fn lenient(text: &[u8], key_type: KeyType) -> Locator {
        let path = (str::from_utf8(text).ok())
            .filter(|_| key_type == KeyType::Json)
            .and_then(|text| Path::parse(text).ok());
        Locator {
            text: text.into(),
            path: path.map(Rc::new),
        }
    }

    /// The path's matches in a document.
    ///
    /// # Errors
    /// The path takes too much work.
    pub(crate) fn select<'a>(
        &self,
        root: Value<'a>,
    ) -> Result<Vec<Value<'a>>, reprise_json::LimitError> {
        (self.path.as_ref()).map_or(Ok(Vec::new()), |path| path.select(root))
    }
}

/// The value of a key that an index may cover.
#[derive(Clone, Copy)]
pub(crate) enum Source<'a> {
    Hash(Live<'a>),
    Json(Value<'a>),
}

impl<'a> Source<'a> {
    /// Without the fields that expire before a Unix time in milliseconds. `None` for a value of another type.
    pub(crate) fn of(object: &'a Object, due_before: u64) -> Option<Source<'a>> {
        match object {
            Object::Hash(hash) => Some(Source::Hash(hash.at(due_before))),
            _ => Some(Source::Json(Document::of(object)?.root())),
        }
    }

    /// Whether a value is a hash or a JSON document.
    pub(crate) fn is_one(object: &Object) -> bool {
        Source::of(object, 0).is_some()
    }

    pub(crate) fn key_type(self) -> KeyType {
        match self {
            Source::Hash(_) => KeyType::Hash,
            Source::Json(_) => KeyType::Json,
        }
    }

    /// A value as clients see it. In JSON that is the first match, a string without its quotes; from dialect 3 on, an
    /// array of all matches.
    ///
    /// # Errors
    /// The path takes too much work.
    pub(crate) async fn load(
        self,
        locator: &Locator,
        dialect: u8,
        pace: &mut Pace,
    ) -> Result<Option<Vec<u8>>, CommandError> {
        let matches = match self {
            Source::Hash(hash) => {
                let value = hash.get(&locator.text).map(|value| value.text().to_vec());
                pace.spend_on(4, value.as_deref().unwrap_or_default()).await;
                return Ok(value);
            }
            Source::Json(root) => locator.select(root)?,
        };
        pace.spend(8 + matches.len()).await;
        let Some(first) = matches.first() else {
            return Ok(None);
        };
        if dialect >= 3 {
            return Ok(Some(json_array(&matches, pace).await?));
        }
        Ok(match first.view() {
            View::Null => None,
            View::Bool(value) => Some([b'0' + u8::from(value)].into()),
            View::String(text) => Some(text.to_str().into_owned().into_bytes()),
            View::Number(_) | View::Array | View::Object => Some(first.to_text(pace).await),
        })
    }

    /// Whether the first match is JSON's null, for which `load` gives nothing.
    pub(crate) fn has_null(self, locator: &Locator) -> bool {
        let Source::Json(root) = self else {
            return false;
        };
        (locator.select(root))
            .is_ok_and(|all| all.first().is_some_and(|it| it.view() == View::Null))
    }

    /// Like `load`, in one step and in dialect 1.
    pub(crate) fn get(self, locator: &Locator) -> Option<Vec<u8>> {
        at_once(self.load(locator, 1, &mut Pace::endless())).ok()?
    }

    /// All fields of a hash with their values, or `$` with the text of a JSON document.
    pub(crate) async fn load_all(self, dialect: u8, pace: &mut Pace) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut all = Vec::new();
        match self {
            Source::Hash(hash) => {
                for (name, value) in hash.iter() {
                    all.push((name.text().to_vec(), value.text().to_vec()));
                    pace.spend_on(4, &value.text()).await;
                }
            }
            Source::Json(root) => {
                let text = root.to_text(pace).await;
                let text = match dialect {
                    3.. => [b"[", &text[..], b"]"].concat(),
                    _ => text,
                };
                all.push((b"$".into(), text));
            }
        }
        all
    }
}

async fn json_array(values: &[Value<'_>], pace: &mut Pace) -> Result<Vec<u8>, CommandError> {
    /// Matches may be within each other, so their text can be far longer than the document.
    const BYTES_MAX: usize = 512 << 20;
    let mut text = Vec::from(b"[");
    for (at, value) in values.iter().enumerate() {
        text.extend((at > 0).then_some(b','));
        text.append(&mut value.to_text(pace).await);
        if text.len() > BYTES_MAX {
            return Err(reprise_json::LimitError::Bytes.into());
        }
    }
    text.push(b']');
    Ok(text)
}
