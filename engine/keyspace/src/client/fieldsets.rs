//! The lists of field names that a connection has prepared for HIMPORT SET.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

/// What a name takes besides its bytes.
const NAME_OVERHEAD: usize = 40;

/// Different field names, each with the position of its value. As in Redis, they are sorted by length, then by their bytes.
pub type Fieldset = Vec<(Box<[u8]>, usize)>;

/// A connection's fieldsets, by their names.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Fieldsets {
    sets: BTreeMap<Box<[u8]>, Fieldset>,
    bytes: usize,
}

fn memory_of(name: &[u8], set: &Fieldset) -> usize {
    let names = set.iter().map(|(field, _)| &field[..]).chain([name]);
    names.map(|name| NAME_OVERHEAD + name.len()).sum()
}

impl Fieldsets {
    /// Adds or replaces a fieldset. False if a field is named twice; then nothing changes.
    pub fn prepare(&mut self, name: &[u8], fields: &[&[u8]]) -> bool {
        let mut set: Fieldset = fields.iter().map(|&field| field.into()).zip(0..).collect();
        set.sort_unstable_by(|(a, _), (b, _)| (a.len(), a).cmp(&(b.len(), b)));
        if set.windows(2).any(|pair| pair[0].0 == pair[1].0) {
            return false;
        }
        self.discard(name);
        self.bytes += memory_of(name, &set);
        self.sets.insert(name.into(), set);
        true
    }

    /// The fieldset with this name.
    pub fn get(&self, name: &[u8]) -> Option<&Fieldset> {
        self.sets.get(name)
    }

    /// Removes a fieldset; returns whether it existed.
    pub fn discard(&mut self, name: &[u8]) -> bool {
        let bytes = self.sets.remove(name).map(|set| memory_of(name, &set));
        self.bytes = self.bytes.saturating_sub(bytes.unwrap_or(0));
        bytes.is_some()
    }

    /// Removes all; returns their number.
    pub fn discard_all(&mut self) -> usize {
        core::mem::take(self).sets.len()
    }

    /// Their memory, which counts as the client's.
    pub fn memory(&self) -> usize {
        self.bytes
    }
}
