//! What a user may see of a change. Nothing in it depends on a key that the user may not read.

use reprise_engine::changes::{Cause, Effect};
use reprise_engine::undo::Rights;
use reprise_record::past::{RecordedChange, Target};
use std::borrow::Cow;

/// Whether a user may know that something was written.
pub(crate) fn may_see(rights: &Rights, target: Target<'_>) -> bool {
    match target {
        Target::Key(key) => rights.may_read(key.db, key.name),
        Target::Database(db) => rights.may_use(db),
        Target::AllDatabases => true,
        Target::Functions => rights.may_run("function|list", None),
        // A definition may be that of any index.
        Target::Definitions(db) => {
            rights.may_run("ft.info", Some(db)) && rights.may_read_all(Some(db))
        }
    }
}

/// Whether a user may know of an effect at all.
pub(crate) fn may_see_effect(
    rights: &Rights,
    found: &RecordedChange<'_>,
    effect: &Effect<'_>,
) -> bool {
    let targets = found.targets_of(effect);
    targets.iter().any(|it| may_see(rights, *it)) || targets.is_empty() && rights.may_read_all(None)
}

/// The part of an effect that a user may see.
pub(crate) struct VisibleEffect<'a> {
    pub db: usize,
    pub cause: Cause,
    /// The keys that it writes.
    pub keys: Vec<&'a [u8]>,
    pub words: Vec<Cow<'a, [u8]>>,
}

impl<'a> VisibleEffect<'a> {
    pub(crate) fn of(
        rights: &Rights,
        found: &RecordedChange<'a>,
        effect: &Effect<'a>,
    ) -> VisibleEffect<'a> {
        let keys =
            Vec::from_iter(found.targets_of(effect).into_iter().filter_map(
                |target| match target {
                    Target::Key(key) if may_see(rights, target) => Some(key),
                    _ => None,
                },
            ));
        let all_keys = rights.may_read_all(Some(effect.db));
        let other_db = keys.first().filter(|_| !rights.may_use(effect.db));
        VisibleEffect {
            db: other_db.map_or(effect.db, |key| key.db),
            cause: effect.cause,
            keys: keys.iter().map(|key| key.name).collect(),
            words: found.words_of(effect, |target| may_see(rights, target), all_keys),
        }
    }
}
