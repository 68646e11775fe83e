//! A primary may have more databases than its replica. What it writes to one that is missing here must not land in the
//! database that was selected before.

use alloc::format;

use super::execute;
use super::propagated::is_from_primary;
use super::request::Request;
use super::server_state::ServerState;
use super::table::{Handler, Properties, flag};
use crate::client::Session;
use crate::data::error::CommandError;
use crate::value::number::parse_i64;

/// The database that a primary's commands have selected, if it does not exist here.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MissingDb(Option<u32>);

impl MissingDb {
    /// The commands that follow are for this database.
    pub fn of(state: &ServerState, db: u32) -> MissingDb {
        MissingDb(Some(db).filter(|db| *db as usize >= state.keyspace.store.databases().len()))
    }

    /// Its number.
    pub fn number(self) -> Option<u32> {
        self.0
    }

    /// Call it before each command. True if that was refused here, because it is for the missing database.
    #[inline]
    pub fn refuses(
        &mut self,
        state: &mut ServerState,
        session: &mut Session,
        request: Request<'_>,
    ) -> bool {
        let Some((_, command)) = request.command else {
            return false;
        };
        if let [_, db] = request.args
            && command.is(flag::SELECT)
        {
            let db = parse_i64(db).and_then(|db| u32::try_from(db).ok());
            if let Some(db) = db.filter(|_| is_from_primary(state)) {
                *self = MissingDb::of(state, db);
            }
        }
        let Some(db) = self.0 else { return false };
        let uses_it = matches!(command.handler, Handler::Data(_))
            && !command.has(Properties::SWAPS_DATABASES);
        if uses_it {
            let error = CommandError::text(format!("ERR There is no DB {db} here"));
            let start = session.out.position();
            execute::reject(state, session, start, request.command, error);
        }
        uses_it
    }
}
