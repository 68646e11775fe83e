//! A primary may have more databases than its replica. What it writes to one that is missing here must not land in the
//! database that was selected before.

use alloc::format;

use super::request::Request;
use super::table::{Handler, Properties, flag};
use crate::data::error::CommandError;
use crate::store::Store;
use crate::value::number::parse_i64;

/// The database that a primary's commands have selected, if it does not exist here.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MissingDb(Option<u32>);

impl MissingDb {
    /// The state after the primary has selected the database `db`.
    pub(crate) fn of(store: &Store, db: u32) -> MissingDb {
        MissingDb(Some(db).filter(|db| *db as usize >= store.databases().len()))
    }

    /// The number of the missing database.
    pub(crate) fn number(self) -> Option<u32> {
        self.0
    }

    /// The error for a command that would use the missing database. Call it before each command, since it notes SELECT.
    #[inline]
    pub(crate) fn refusal(
        &mut self,
        store: &Store,
        request: Request<'_>,
        is_from_primary: impl FnOnce() -> bool,
    ) -> Option<CommandError> {
        let (_, command) = request.command?;
        if let [_, db] = request.args
            && command.is(flag::SELECT)
        {
            let db = parse_i64(db).and_then(|db| u32::try_from(db).ok());
            if let Some(db) = db.filter(|_| is_from_primary()) {
                *self = MissingDb::of(store, db);
            }
        }
        let db = self.0?;
        let uses_it = matches!(command.handler, Handler::Data(_))
            && !command.has(Properties::SWAPS_DATABASES);
        uses_it.then(|| CommandError::text(format!("ERR There is no DB {db} here")))
    }
}
