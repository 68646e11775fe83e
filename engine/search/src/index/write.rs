//! How a change of a key gets into an index: a small one at once, and a large one in steps.
//!
//! Both take the same way. The steps work on a clone of the contents, which replaces them at the end; so the index is
//! consistent meanwhile, and must get no other write.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

use reprise_base::resp::shown;
use reprise_keyspace::data::pace::{LOOKUP, Pace, at_once};
use reprise_keyspace::store::Object;
use reprise_value::copy_on_write::make_mut;

use super::extract::{Extract, Extracted, Refusal};
use super::{Contents, DocumentId, SearchIndex};
use crate::source::Source;
use crate::vector::Vectors;

/// A document with more bytes than this is not gone through at once, unless nobody could go on meanwhile.
pub(crate) const AT_ONCE_BYTES_MAX: usize = 1 << 20;

/// The writes whose keys were left out because a value did not fit its field.
#[derive(Clone, Debug, Default)]
pub(crate) struct Failures {
    pub count: u64,
    /// The reason, and the beginning of the key.
    pub last: Option<(String, Vec<u8>)>,
    /// The same for each field that has any, by its number.
    pub of_fields: BTreeMap<usize, Failures>,
}

impl Failures {
    fn note(&mut self, reason: &str, key: &[u8]) {
        (self.count, self.last) = (self.count + 1, Some((reason.into(), shown(key).into())));
    }
}

/// What is left to do of a write when the contents have it.
#[derive(Default)]
struct Rest {
    /// The number that the key has, or had.
    id: Option<DocumentId>,
    /// With the numbers of their fields.
    vectors: Vec<(usize, Vectors)>,
    /// The number of a field, and why its value does not fit.
    failure: Option<(usize, String)>,
    units: usize,
}

/// A large write whose steps are done.
pub(crate) struct Written(Rc<Contents>, Rest);

impl SearchIndex {
    /// Indexes a key of any size if the definition covers it, and otherwise forgets it. `value` is `None` if it is gone, and
    /// `deadline` is when it expires, in Unix milliseconds.
    pub(crate) fn write(&mut self, key: &[u8], value: Option<&Object>, deadline: Option<u64>) {
        self.write_at_once(key, value, deadline, usize::MAX);
    }

    /// Like `write`, unless the key has or had more than `bytes_max` bytes to index. Returns about the units of work that it took.
    pub(crate) fn write_at_once(
        &mut self,
        key: &[u8],
        value: Option<&Object>,
        deadline: Option<u64>,
        bytes_max: usize,
    ) -> Option<usize> {
        let pace = &mut Pace::endless();
        let rest = at_once(write(
            &mut self.contents,
            (key, value, deadline),
            bytes_max,
            pace,
        ))?;
        Some(self.complete(key, rest))
    }

    /// Like `write`, in steps of about `units` units. Its result is for [`SearchIndex::finish`].
    pub(crate) fn write_large(
        &self,
        (key, value, deadline): (Rc<[u8]>, Option<Object>, Option<u64>),
        units: usize,
    ) -> impl Future<Output = Written> + use<> {
        let mut contents = Rc::clone(&self.contents);
        async move {
            let pace = &mut Pace::new(units);
            let rest = write(
                &mut contents,
                (&key, value.as_ref(), deadline),
                usize::MAX,
                pace,
            )
            .await;
            if let Some(value) = value {
                pace.free(value).await;
            }
            Written(contents, rest.expect("nothing is too large"))
        }
    }

    /// Returns the former contents, to be freed in steps.
    pub(crate) fn finish(&mut self, key: &[u8], Written(contents, rest): Written) -> Rc<Contents> {
        self.complete(key, rest);
        core::mem::replace(&mut self.contents, contents)
    }

    fn complete(&mut self, key: &[u8], mut rest: Rest) -> usize {
        if let Some((field, reason)) = rest.failure {
            let failures = make_mut(&mut self.failures);
            failures.note(&reason, key);
            failures
                .of_fields
                .entry(field)
                .or_default()
                .note(&reason, key);
        }
        if let Some(id) = rest.id {
            for (field, index) in self.vectors.iter_mut().rev() {
                match rest.vectors.pop_if(|it| it.0 == *field) {
                    Some((_, vectors)) => index.put(id, vectors),
                    None => index.remove(id),
                }
            }
        }
        LOOKUP + rest.units
    }
}

impl Contents {
    pub(super) fn is_large(&self, id: DocumentId) -> bool {
        self.document(id).memory() > AT_ONCE_BYTES_MAX
    }

    fn units_of(&self, id: DocumentId) -> usize {
        let values = self.document(id).values().iter();
        let items = values.map(|it| 2 + it.numbers().len() + it.terms().map_or(0, |it| it.size()));
        LOOKUP * (1 + items.sum::<usize>())
    }
}

/// `None`, and no change, if the old document or the new one has more than `bytes_max` bytes.
async fn write(
    contents: &mut Rc<Contents>,
    (key, value, deadline): (&[u8], Option<&Object>, Option<u64>),
    bytes_max: usize,
    pace: &mut Pace,
) -> Option<Rest> {
    let (definition, mut rest) = (&contents.definition, Rest::default());
    if !definition.covers(key) {
        return Some(rest);
    }
    rest.id = contents.find(key);
    if rest
        .id
        .is_some_and(|id| contents.document(id).memory() > bytes_max)
    {
        return None;
    }
    let source = (value.and_then(|it| Source::of(it, 0))).filter(|it| definition.accepts(key, *it));
    match source.map(|source| Extract::of(source, definition, bytes_max)) {
        Some(Ok(mut extract)) => {
            extract.extras.deadline = deadline;
            let contents = make_mut(contents);
            let id = *rest.id.get_or_insert_with(|| contents.add(key));
            contents.update(id, &extract, pace).await;
            for (field, value) in extract.values.into_iter().enumerate() {
                if let Extracted::Vectors(vectors) = value {
                    rest.vectors.push((field, vectors));
                }
            }
            rest.units = contents.units_of(id);
            return Some(rest);
        }
        Some(Err(Refusal::TooLarge)) => return None,
        Some(Err(Refusal::Unfit(field, reason))) => rest.failure = Some((field, reason)),
        None => {}
    }
    if let Some(id) = rest.id {
        rest.units = contents.units_of(id);
        make_mut(contents).remove(id, pace).await;
    }
    Some(rest)
}
