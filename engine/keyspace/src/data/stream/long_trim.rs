//! Trimming that takes more than a step: whole blocks are removed beforehand, and the command does the rest as always.

use alloc::vec::Vec;

use super::{journal_forgotten, journal_ids};
use crate::data::context::Data;
use crate::data::draft::{self, Writing};
use crate::data::error::CommandError;
use crate::data::pace::{LOOKUP, Pace};
use crate::data::{collection, long};
use crate::store::{Key, Place};
use crate::value::stream::{References, Stream, StreamId, Trim};

/// Units of work of removing a block.
const REMOVED_BLOCK: usize = 40;

/// How far trimming has come.
#[derive(Clone, Copy, Default)]
pub(super) struct Progress {
    /// The number of removed entries. What groups have lost by them is journalled, and with `ACKED` their removal, too.
    pub removed: u64,
    /// With `ACKED`: the block at which to go on.
    pub next_block: Option<StreamId>,
}

/// Removes the whole blocks of a long trimming; `None` if that has to be [prepared](long::edit). The command counts them
/// with the rest.
pub(super) fn remove_many_blocks(
    d: &mut Data<'_>,
    args: &[&[u8]],
    (key, place): (Key<'_>, Place),
    (trim, references): (Trim, References),
) -> Result<Option<Progress>, CommandError> {
    let stream = collection::of::<Stream>(d.value(place))?;
    if references != References::Keep && !stream.groups.is_empty() {
        let is_long =
            |units| stream.looks_at_more_than(&trim, references, units / entry_units(stream));
        if !draft::threshold(d).is_some_and(is_long) {
            let drafted = d.quietly(|d| draft::commit(d, &[key.bytes]));
            return Ok(Some(drafted.unwrap_or_default()));
        }
        draft::begin(
            d,
            args,
            &[key.bytes],
            async move |values, w| match references {
                References::Delete => {
                    remove_with_references(draft::typed(&mut values[0]), &trim, w).await
                }
                _ => remove_acknowledged(draft::typed(&mut values[0]), &trim, w).await,
            },
        );
        return Ok(None);
    }
    let blocks = d.write_units() / REMOVED_BLOCK;
    if !long::is_prepared(d) && !stream.entries.trims_more_than(&trim, blocks) {
        return Ok(Some(Progress::default()));
    }
    let before = stream.entries.len();
    let remove = async move |stream: &mut Stream, pace: &mut Pace| {
        while stream
            .entries
            .trim_first_block(&trim, before - stream.entries.len())
        {
            pace.spend(REMOVED_BLOCK).await;
        }
    };
    if !d.quietly(|d| long::edit(d, key, place, true, remove)) {
        return Ok(None);
    }
    Ok(Some(Progress {
        removed: before - collection::of::<Stream>(d.value(place))?.entries.len(),
        next_block: None,
    }))
}

/// Units of work for an entry that each group is asked about.
fn entry_units(stream: &Stream) -> usize {
    (1 + stream.groups.len()) * LOOKUP
}

/// `DELREF`.
async fn remove_with_references(stream: &mut Stream, trim: &Trim, w: &mut Writing<'_>) -> Progress {
    let mut progress = Progress::default();
    loop {
        let ids: Vec<StreamId> = stream.entries.ids_of_first_block().collect();
        if !stream.entries.trim_first_block(trim, progress.removed) {
            return progress;
        }
        progress.removed += ids.len() as u64;
        journal_forgotten(w.effects, w.db, w.args[1], &stream.forget(&ids));
        w.pace.spend(ids.len() * entry_units(stream)).await;
    }
}

/// `ACKED`.
async fn remove_acknowledged(stream: &mut Stream, trim: &Trim, w: &mut Writing<'_>) -> Progress {
    let mut progress = Progress::default();
    while let Some(block) =
        stream.trim_acknowledged_block(trim, progress.next_block, progress.removed)
    {
        progress.removed += block.ids.len() as u64;
        progress.next_block = Some(block.next);
        journal_ids(w.effects, w.db, &[b"XDEL", w.args[1]], &block.ids);
        w.pace.spend(block.had as usize * entry_units(stream)).await;
    }
    progress
}
