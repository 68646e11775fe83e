//! Finds the indexes that cover a key, with one lookup for each length that a prefix has.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;

use super::Name;
use crate::schema::Definition;

/// The names of the indexes that have a prefix, by its length and itself.
#[derive(Default)]
pub(super) struct Prefixes(BTreeMap<usize, BTreeMap<Box<[u8]>, BTreeSet<Name>>>);

impl Prefixes {
    pub(crate) fn add(&mut self, name: &Name, definition: &Definition) {
        for prefix in shortest(definition) {
            let of_length = self.0.entry(prefix.len()).or_default();
            (of_length.entry(prefix.into()).or_default()).insert(Rc::clone(name));
        }
    }

    pub(crate) fn remove(&mut self, name: &Name, definition: &Definition) {
        for prefix in shortest(definition) {
            let of_length = self.0.get_mut(&prefix.len()).expect("it was added");
            let names = of_length.get_mut(prefix).expect("it was added");
            names.remove(name);
            if names.is_empty() {
                of_length.remove(prefix);
            }
            if of_length.is_empty() {
                self.0.remove(&prefix.len());
            }
        }
    }

    /// Each of them once.
    #[inline]
    pub(crate) fn covering(&self, key: &[u8]) -> impl Iterator<Item = &Name> {
        (self.0.iter())
            .map_while(|(len, of_length)| Some(of_length.get(key.get(..*len)?)))
            .flatten()
            .flatten()
    }
}

/// The prefixes of a definition that begin with no other one.
fn shortest(definition: &Definition) -> Vec<&[u8]> {
    let mut prefixes = Vec::from_iter(definition.prefixes.iter().map(|it| &it[..]));
    prefixes.sort_unstable();
    prefixes.dedup_by(|longer, shorter| longer.starts_with(shorter));
    prefixes
}
