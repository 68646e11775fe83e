//! Keeps a compaction from going back without its source.
//!
//! A source closes each bucket once. If its compaction lost a bucket that the source has closed for good, nothing would write it
//! again. So a compaction that chosen changes have written through its source is planned last, and its step has the condition
//! that the source is back.

use reprise_engine::undo::Fingerprint;
use reprise_record::past::Key;
use std::collections::HashMap;

type OwnedKey = (usize, Vec<u8>);

/// What a plan does with a source.
#[derive(Clone, Copy)]
pub(crate) enum Fate {
    /// No chosen change has written it.
    Unwritten,
    /// It is left alone, or the request is not about it.
    Stays,
    /// It goes back to this, or is so already.
    GoesBack(Fingerprint),
}

#[derive(Default)]
pub(crate) struct Compactions {
    sources: HashMap<OwnedKey, Vec<u8>>,
    fates: HashMap<OwnedKey, Fate>,
}

impl Compactions {
    /// A chosen change has written a key through a source. `is_included`: the request is about that source, too.
    pub(crate) fn add(&mut self, key: Key<'_>, source: &[u8], is_included: bool) {
        let fate = if is_included {
            Fate::Unwritten
        } else {
            Fate::Stays
        };
        self.sources
            .entry((key.db, key.name.into()))
            .or_insert_with(|| source.into());
        self.fates.insert((key.db, source.into()), fate);
    }

    /// The name and the fate of a key's source, if it is such a compaction.
    pub(crate) fn source_of(&self, key: Key<'_>) -> Option<(&[u8], Fate)> {
        let sources = (!self.sources.is_empty()).then_some(&self.sources)?;
        let source = sources.get(&(key.db, key.name.into()))?;
        Some((source, self.fates[&(key.db, source.clone())]))
    }

    /// Takes note of what is done with a key, if it is a source.
    pub(crate) fn note(&mut self, key: Key<'_>, fate: Fate) {
        if !self.fates.is_empty() {
            (self.fates.entry((key.db, key.name.into()))).and_modify(|it| *it = fate);
        }
    }
}
