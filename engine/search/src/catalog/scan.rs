//! Gives indexes the keys that existed before them.
//!
//! Those that have come equally far go on together. So after a start the keys are read once, however many indexes there are.

use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_keyspace::data::pace::LOOKUP;
use reprise_keyspace::store::{EntryRef, Table};

use super::Catalog;

impl Catalog {
    /// Scans keys for an index for about `units` units; returns whether it has all.
    pub(super) fn scan(&mut self, name: &[u8], table: &Table, units: usize) -> bool {
        let Some(start) = self.entries[name].scan_position() else {
            return true;
        };
        let is_with_it = |name: &&Rc<[u8]>| self.entries[*name].scan_position() == Some(start);
        let together = Vec::from_iter(self.busy.iter().filter(is_with_it).cloned());
        // Most of a step must be left for the keys.
        let units = units.max(4 * LOOKUP * self.busy.len());
        let (mut next, mut spent) = (Some(start), 0);
        while let Some(position) = next.filter(|_| spent < units) {
            let visit = |_, found: EntryRef<'_>| {
                spent += LOOKUP;
                for name in self.prefixes.covering(found.key()) {
                    let entry = self.entries.get_mut(name).expect("it has prefixes");
                    if entry.scan_position() == Some(start) {
                        spent += entry.put_scanned(found);
                    }
                }
            };
            next = table.walk_once(position, |key| self.hasher.hash(key), visit);
            spent += 1;
        }
        for name in together {
            self.edit(&name, |entry| entry.advance_scan(next));
        }
        next.is_none()
    }
}
