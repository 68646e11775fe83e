//! The cursors of SCAN and its relatives.
//!
//! ```text
//! cursor:  | position: 30 bits | restarts: 2 bits | tag: 21 bits |        0 begins and ends a scan
//! ```
//!
//! A cursor is below 2⁵³, because some clients keep it in a double or a signed integer.
//!
//! The position is the first bits of a hash. Each process has its own hash function, unless `hash-seed` is set, so a position
//! means nothing after a restart, a failover or a move of the key. The *tag* names the function. A scan that comes with another
//! tag begins again: it then repeats elements, which Redis allows, but misses none. Two functions have the same tag once in two million.
//!
//! A scan whose calls go to several servers in turn would begin again for ever. So the cursor counts the restarts in a row.

use super::key::Hasher;
use crate::value::hashtable::CURSOR_BITS;

const TAG_BITS: u32 = 21;
const RESTART_BITS: u32 = 2;
const RESTARTS_MAX: u64 = (1 << RESTART_BITS) - 1;

/// The hashes at which a page can begin are multiples of this.
pub(super) const PAGE_ALIGNMENT: u64 = 1 << (64 - CURSOR_BITS);

/// A cursor that a client has sent, as this process understands it.
#[derive(Clone, Copy, Debug)]
pub struct Cursor {
    position: u64,
    restarts: u64,
    tag: u64,
}

impl Cursor {
    /// Reads a client's cursor. `None` if the scan has begun again too often in a row.
    pub fn resume(number: u64, hasher: &Hasher) -> Option<Cursor> {
        let tag = hasher.hash(b"SCAN") % (1 << TAG_BITS);
        let position = number >> (TAG_BITS + RESTART_BITS);
        let (position, restarts) = match number {
            _ if number == 0 || position >> CURSOR_BITS != 0 => (0, 0),
            _ if number % (1 << TAG_BITS) == tag => (position, 0),
            _ => (0, (number >> TAG_BITS & RESTARTS_MAX) + 1),
        };
        (restarts <= RESTARTS_MAX).then_some(Cursor {
            position,
            restarts,
            tag,
        })
    }

    /// Where the page begins in a collection.
    pub(crate) fn position(self) -> u64 {
        self.position
    }

    /// Where the page begins in the table of keys.
    pub fn table_position(self) -> u64 {
        self.position * PAGE_ALIGNMENT
    }

    /// The cursor for the client, if the next page of a collection begins at `position`; both are 0 at the end.
    pub(crate) fn next(self, position: u64) -> i64 {
        match position {
            0 => 0,
            _ => ((position << RESTART_BITS | self.restarts) << TAG_BITS | self.tag) as i64,
        }
    }

    /// The cursor for the client, from the result of [`Table::end_page`](super::Table::end_page).
    pub fn next_in_table(self, position: Option<u64>) -> i64 {
        self.next(position.unwrap_or(0) / PAGE_ALIGNMENT)
    }
}
