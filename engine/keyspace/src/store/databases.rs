//! The list of databases, whose total memory is known at once: with `maxmemory`, each request asks for it.

use alloc::vec::Vec;
use core::ops::{Deref, Index, IndexMut};

use super::database::Database;

/// Only one database can be changed at a time, so the sum of all others stays valid until another is changed.
pub(super) struct Databases {
    all: Vec<Database>,
    /// The one that was last borrowed to be changed, and the memory of the others.
    open: usize,
    other_bytes: usize,
}

impl Databases {
    /// Makes `count` empty databases.
    pub(crate) fn new(count: usize) -> Databases {
        let all: Vec<Database> = (0..count).map(|_| Database::new()).collect();
        Databases {
            other_bytes: all.iter().skip(1).map(Database::memory).sum(),
            open: 0,
            all,
        }
    }

    /// The memory of all of them.
    #[inline]
    pub(crate) fn memory(&self) -> usize {
        self.other_bytes + self.all.get(self.open).map_or(0, Database::memory)
    }

    pub(crate) fn swap(&mut self, a: usize, b: usize) {
        self.open(a);
        self.all.swap(a, b);
        self.open = b;
    }

    pub(crate) fn into_vec(self) -> Vec<Database> {
        self.all
    }

    #[cold]
    fn open(&mut self, db: usize) {
        self.other_bytes = self.memory() - self.all[db].memory();
        self.open = db;
    }
}

impl Deref for Databases {
    type Target = [Database];

    #[inline]
    fn deref(&self) -> &[Database] {
        &self.all
    }
}

impl Index<usize> for Databases {
    type Output = Database;

    #[inline(always)]
    fn index(&self, db: usize) -> &Database {
        &self.all[db]
    }
}

impl IndexMut<usize> for Databases {
    #[inline(always)]
    fn index_mut(&mut self, db: usize) -> &mut Database {
        if db != self.open {
            self.open(db);
        }
        &mut self.all[db]
    }
}
