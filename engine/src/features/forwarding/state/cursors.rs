//! The cursors of a forwarded SCAN. Clients take them for numbers, and those of CLUSTERSCAN are texts: so the text stays
//! here, and the number has its slot and its name. Where the name is not known, the slot is read again from its start.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::cluster::{SLOTS, slot_of};
use crate::value::slot::hash_tag;

/// How many texts are kept.
const CURSORS_MAX: usize = 4096;

/// A number has the slot above this many bits, and stays below 2^53 for JavaScript.
const NAME_BITS: u32 = 38;

#[derive(Debug, Default)]
pub(crate) struct Cursors {
    /// By the order in which they came.
    texts: BTreeMap<u64, (u64, Vec<u8>)>,
    order: BTreeMap<u64, u64>,
    count: u64,
}

impl Cursors {
    /// The number for a cursor that CLUSTERSCAN has returned. `word` is random.
    pub(crate) fn number(&mut self, text: &[u8], word: u64) -> u64 {
        if text == b"0" {
            return 0;
        }
        let number = u64::from(slot_of(text)) << NAME_BITS | word >> (64 - NAME_BITS) | 1;
        self.count += 1;
        self.texts.insert(self.count, (number, text.to_vec()));
        self.order.insert(number, self.count);
        if self.texts.len() > CURSORS_MAX
            && let Some((_, (oldest, _))) = self.texts.pop_first()
        {
            self.order.remove(&oldest);
        }
        number
    }

    /// The cursor for CLUSTERSCAN; `None` if the number cannot be one of ours.
    pub(crate) fn text(&self, number: u64) -> Option<Vec<u8>> {
        let slot = u16::try_from(number >> NAME_BITS)
            .ok()
            .filter(|slot| *slot < SLOTS)?;
        Some(
            match self.order.get(&number).and_then(|at| self.texts.get(at)) {
                Some((_, text)) => text.clone(),
                None => alloc::format!("0-{{{}}}-0", hash_tag(slot)).into(),
            },
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_that_was_forgotten_begins_its_slot_again() {
        let mut cursors = Cursors::default();
        let first = cursors.number(b"ab-{06T}-17", 1 << 60);
        assert_eq!(cursors.text(first).unwrap(), b"ab-{06T}-17");
        for n in 0..CURSORS_MAX as u64 {
            assert!(cursors.number(b"ab-{x}-1", n << 40) < 1 << 53);
        }
        let text = cursors.text(first).unwrap();
        assert!(text.ends_with(b"-0") && slot_of(&text) == slot_of(b"06T"));
        assert_eq!((cursors.number(b"0", 5), cursors.text(u64::MAX)), (0, None));
    }
}
