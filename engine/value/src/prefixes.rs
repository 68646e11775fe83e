//! Finds the entries of a map whose keys begin a text, in few lookups however many others there are.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use core::ops::Bound;

/// A walk through the keys that are prefixes of a text, the longest first.
///
/// In sorted order a text's prefixes come before it, the longest last. A key that is found on the way back and is no prefix may
/// still share some first bytes with the text. No further prefix is longer than those, so the walk leaps there.
pub struct Prefixes<'t>(Option<&'t [u8]>);

impl<'t> Prefixes<'t> {
    /// The walk for this text.
    pub fn of(text: &'t [u8]) -> Prefixes<'t> {
        Prefixes(Some(text))
    }

    /// The next prefix of the text that is a key of the map, and its value.
    pub fn next_in<'m, V>(&mut self, map: &'m BTreeMap<Box<[u8]>, V>) -> Option<(&'t [u8], &'m V)> {
        loop {
            let rest = self.0?;
            let mut before = map.range::<[u8], _>((Bound::Unbounded, Bound::Included(rest)));
            let (key, value) = before.next_back()?;
            let common = &rest[..key.iter().zip(rest).take_while(|(a, b)| a == b).count()];
            if common.len() == key.len() {
                self.0 = common.split_last().map(|(_, shorter)| shorter);
                return Some((common, value));
            }
            self.0 = Some(common);
        }
    }
}
