//! A key's value at one moment, and how it differs from that at another.

use reprise_engine::store::{Object, OwnedValue, ValueRef};
use reprise_engine::undo::elements::{Content, Value, View, at_path};
use reprise_record::past::State;

/// The name of an element; `None` for the key's deadline.
pub(crate) type Name = Option<Vec<u8>>;

/// A clone of a key's value, which shares its memory.
#[derive(Default)]
pub(crate) struct Held {
    value: Option<OwnedValue>,
    pub deadline_ms: Option<u64>,
}

impl Held {
    pub(crate) fn of(state: &mut State<'_>) -> Held {
        let (db, name) = (state.key().db, state.key().name.to_vec());
        let entry = state.engine().entry(db, &name);
        Held {
            value: entry.map(|entry| entry.read(|value| value.to_owned())),
            deadline_ms: entry.and_then(|entry| entry.deadline()),
        }
    }

    /// What TYPE replies, if there is such a key.
    pub(crate) fn kind(&self) -> Option<&'static str> {
        self.view().map(ValueRef::type_name)
    }

    pub(crate) fn get(&self, name: &Name) -> Option<Content> {
        match name {
            Some(name) => Content::of(self.view()?, name),
            None => Content::of_deadline(self.deadline_ms),
        }
    }

    /// The value at a path, if this is a document.
    pub(crate) fn at(&self, path: &[u8]) -> Option<Value<'_>> {
        at_path(self.view()?, path)
    }

    fn view(&self) -> Option<ValueRef<'_>> {
        self.value.as_ref().map(OwnedValue::view)
    }

    fn object(&self) -> Option<&Object> {
        match &self.value {
            Some(OwnedValue::Object(object)) => Some(object),
            _ => None,
        }
    }

    /// The names of all its elements, unless it is a document.
    pub(crate) fn names(&self) -> Box<dyn Iterator<Item = Vec<u8>> + '_> {
        match self.object() {
            Some(Object::Hash(hash)) => Box::new(hash.iter().map(|it| it.0.text().to_vec())),
            Some(Object::Set(set)) => Box::new(set.iter().map(|it| it.text().to_vec())),
            Some(Object::ZSet(zset)) => Box::new(zset.iter().map(|it| it.0.text().to_vec())),
            _ => Box::new(self.value.iter().map(|_| Vec::new())),
        }
    }

    /// At least the members that it has more than `after`. Those of a sorted set must be neighbours.
    pub(crate) fn removed_range(&self, after: &Held) -> Vec<Vec<u8>> {
        let (Some(Object::ZSet(all)), Some(Object::ZSet(rest))) = (self.object(), after.object())
        else {
            return self.names().collect();
        };
        // The members before the range have kept their ranks.
        let (mut start, mut end) = (0, rest.len());
        while start < end {
            let middle = start.midpoint(end);
            let [was, is] = [all, rest].map(|it| it.range(middle, 1, false).next());
            match was.map(|it| it.0.text().to_vec()) == is.map(|it| it.0.text().to_vec()) {
                true => start = middle + 1,
                false => end = middle,
            }
        }
        let removed = all.slice(start..start + all.len().saturating_sub(rest.len()), false);
        removed.map(|it| it.0.text().to_vec()).collect()
    }
}

/// Adds the paths at which two values at this path differ. It goes into objects, and into arrays of which only one
/// element differs. If more do, they may have moved, and an index does not tell which is which.
pub(crate) fn add_differences(
    path: &[u8],
    values: [Option<Value<'_>>; 2],
    paths: &mut Vec<Vec<u8>>,
) {
    let (old, new) = match values {
        [Some(old), Some(new)] if old.view() == View::Object && new.view() == View::Object => {
            (old, new)
        }
        [Some(old), Some(new)] if are_equal(old, new) => return,
        [Some(old), Some(new)] if let Some((index, elements)) = only_difference(old, new) => {
            let inner = [path, format!("[{index}]").as_bytes()].concat();
            return add_differences(&inner, elements.map(Some), paths);
        }
        [None, None] => return,
        _ => return paths.push(path.into()),
    };
    let added = new.items().filter_map(|it| it.name);
    for name in
        (old.items().filter_map(|it| it.name)).chain(added.filter(|it| old.member(*it).is_none()))
    {
        let inner = [path, &name.as_step()].concat();
        add_differences(&inner, [old.member(name), new.member(name)], paths);
    }
}

/// The index and the two elements, if these are arrays of one length that differ in exactly one place.
fn only_difference<'a>(old: Value<'a>, new: Value<'a>) -> Option<(usize, [Value<'a>; 2])> {
    let are_alike = [old, new].map(Value::view) == [View::Array; 2]
        && old.items().count() == new.items().count();
    let pairs = old
        .items()
        .zip(new.items())
        .map(|(old, new)| [old.value, new.value]);
    let mut different = pairs
        .enumerate()
        .filter(|(_, [old, new])| !are_equal(*old, *new));
    let first = are_alike.then(|| different.next())??;
    different.next().is_none().then_some(first)
}

fn are_equal(old: Value<'_>, new: Value<'_>) -> bool {
    let (mut old_items, mut new_items) = (old.items(), new.items());
    old.view() == new.view()
        && old_items.all(|old| {
            (new_items.next())
                .is_some_and(|new| old.name == new.name && are_equal(old.value, new.value))
        })
        && new_items.next().is_none()
}
