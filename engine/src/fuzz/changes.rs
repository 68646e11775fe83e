//! The change log of a recording.

use crate::changes::wire::{Malformed, Reader};
use crate::changes::{Change, Decoder, rewrite};
use crate::resp::write_command;
use alloc::vec::Vec;

/// A log that is copied with the same commands has the same changes.
pub fn changes(data: &[u8]) {
    let copy = rewrite(data, |words, out| write_command(out, words));
    if let (Ok(original), Ok(copy)) = (read(data), &copy) {
        assert_eq!(read(copy), Ok(original));
    }
}

/// A change without its effects, and the database and the words of each.
type Decoded<'a> = (Change<'a>, Vec<(usize, Vec<&'a [u8]>)>);

/// All changes in a log.
pub(super) fn read(data: &[u8]) -> Result<Vec<Decoded<'_>>, Malformed> {
    let (mut decoder, mut log, mut all) = (Decoder::default(), Reader(data), Vec::new());
    while let Some(mut change) = decoder.next(&mut log)? {
        let effects = change.effects.drain(..);
        let effects = effects.map(|effect| Ok((effect.db, effect.words()?)));
        let effects = effects.collect::<Result<_, _>>()?;
        all.push((change, effects));
    }
    Ok(all)
}
