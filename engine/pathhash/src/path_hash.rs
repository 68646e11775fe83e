//! The value of a key.

use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;

use reprise_base::data_type::{DataType, Mover, Purpose, Saver, ShowElement, TypeInfo};
use reprise_keyspace::data::pace::{LOOKUP, Pace};
use reprise_keyspace::store::RegisteredCollection;
use reprise_value::ordered_map::OrderedMap;

use crate::codec::{PATH_HASH, saver};
use crate::fields::{Fields, RankedName, Text, text_memory};

/// About the allocations that a node of a tree owns.
const NODE_ALLOCATIONS: usize = 48;

/// Paths with their fields. Each has at least one.
#[derive(Clone, Debug, Default)]
pub(crate) struct PathHash {
    paths: OrderedMap<Text, Fields>,
    /// The memory and the allocations of all paths and their fields.
    bytes: usize,
    allocations: usize,
    /// Where defragmentation goes on.
    defrag_from: Option<Box<(Text, RankedName)>>,
}

impl PathHash {
    pub(crate) fn get(&self, path: &[u8]) -> Option<&Fields> {
        self.paths.get(path)
    }

    /// The paths that begin with `prefix`, in order; with `after`, only those after that one, which has the prefix.
    pub(crate) fn with_prefix<'a>(
        &'a self,
        prefix: &[u8],
        after: Option<&[u8]>,
    ) -> impl Iterator<Item = (&'a Text, &'a Fields)> + Clone {
        let paths = match after {
            Some(path) => self.paths.iter_after(&path.into()),
            None => self.paths.iter_from(&prefix.into()),
        };
        paths.take_while(move |(path, _)| path.starts_with(prefix))
    }

    /// The longest path with which `query` begins.
    pub(crate) async fn longest_prefix(
        &self,
        mut query: &[u8],
        pace: &mut Pace,
    ) -> Option<(&Text, &Fields)> {
        loop {
            // A path between a prefix and the query begins with that prefix, too.
            let (path, fields) = self.paths.floor(query)?;
            let common = path.iter().zip(query).take_while(|(a, b)| a == b).count();
            pace.spend(LOOKUP + common / 4).await;
            if common == path.len() {
                return Some((path, fields));
            }
            query = &query[..common];
        }
    }

    /// Has `change` edit the fields of a path, which exists afterwards if it has any.
    pub(crate) fn edit<R>(&mut self, path: &[u8], change: impl FnOnce(&mut Fields) -> R) -> R {
        let Some(fields) = self.paths.get_mut(path) else {
            let mut fields = Fields::default();
            let result = change(&mut fields);
            self.insert(path, fields);
            return result;
        };
        let (bytes, allocations) = (fields.memory(), fields.allocations());
        let result = change(fields);
        self.bytes = self.bytes + fields.memory() - bytes;
        self.allocations = self.allocations + fields.allocations() - allocations;
        if fields.len() == 0 {
            self.remove(path);
        }
        result
    }

    /// Adds a path that it does not have, unless that has no fields.
    pub(crate) fn insert(&mut self, path: &[u8], fields: Fields) {
        if fields.len() > 0 {
            self.bytes += text_memory(path) + fields.memory();
            self.allocations += 1 + fields.allocations();
            self.paths.insert(path.into(), fields);
        }
    }

    pub(crate) fn remove(&mut self, path: &[u8]) -> Option<Fields> {
        let fields = self.paths.remove(path)?;
        self.bytes -= text_memory(path) + fields.memory();
        self.allocations -= 1 + fields.allocations();
        Some(fields)
    }

    /// Moves the blocks of one path or field; returns whether there are more.
    fn defrag_next(
        &mut self,
        (path, field): &mut (Text, RankedName),
        mover: &mut Mover<'_>,
    ) -> bool {
        let fields = (self.paths).defrag(path, mover, &mut |path, mover| mover.move_slice(path));
        if let Some(next) = fields.and_then(|fields| fields.defrag(field, mover)) {
            *field = next;
            return true;
        }
        let Some((next, _)) = self.paths.iter_after(path).next() else {
            return false;
        };
        // A copy, since what is shared does not move.
        (*path, *field) = (Text::from(&**next), RankedName::default());
        true
    }
}

impl RegisteredCollection for PathHash {}

impl DataType for PathHash {
    fn info(&self) -> &'static TypeInfo {
        &PATH_HASH
    }

    fn len(&self) -> usize {
        self.paths.len()
    }

    fn is_empty(&self) -> bool {
        self.paths.is_empty()
    }

    fn memory(&self) -> usize {
        self.paths.memory_bytes() + self.bytes
    }

    fn copy(&self) -> Box<dyn DataType> {
        Box::new(self.clone())
    }

    fn digest(&self, add: &mut dyn FnMut(&[&[u8]])) {
        for (path, fields) in self.paths.iter() {
            (fields.iter()).for_each(|(name, value)| add(&[path, &name, &value]));
        }
    }

    fn digest_structure(&self, _: &mut dyn FnMut(&[&[u8]])) {}

    fn allocations(&self) -> usize {
        self.allocations
    }

    fn free_step(&mut self, budget: usize) -> bool {
        (0..budget.div_ceil(NODE_ALLOCATIONS)).any(|_| {
            let tree = self.paths.freed_next().find(|fields| !fields.is_packed());
            tree.map(Fields::free_node).is_none() && self.paths.free_step(1)
        })
    }

    fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        const AT_ONCE: usize = 4;
        let mut at = (self.defrag_from.take().filter(|_| from > 0)).unwrap_or_default();
        let has_more = (0..AT_ONCE).all(|_| self.defrag_next(&mut at, mover));
        self.defrag_from = has_more.then_some(at);
        has_more.then_some(from + AT_ONCE)
    }

    fn save(self: Rc<Self>, _: &[u8], _: Purpose) -> Box<dyn Saver> {
        saver(self)
    }

    fn preview(&self, most: usize, show: &mut ShowElement<'_>) {
        for (path, fields) in self.paths.iter().take(most) {
            show(path, Some(format!("fields: {}", fields.len()).as_bytes()));
        }
    }

    fn invariants(&self) {
        self.paths.invariants();
        let (mut bytes, mut allocations) = (0, 0);
        for (path, fields) in self.paths.iter() {
            fields.invariants();
            bytes += text_memory(path) + fields.memory();
            allocations += 1 + fields.allocations();
        }
        assert_eq!((bytes, allocations), (self.bytes, self.allocations));
    }
}
