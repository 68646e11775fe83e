//! How commands and the engine get at the catalog of a database.

use alloc::rc::Rc;
use core::future::{Future, poll_fn};
use core::pin::pin;
use core::task::Poll;

use reprise_base::face::Now;
use reprise_base::resp::Output;
use reprise_keyspace::data::context::{Data, Overdue};
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long::Work;
use reprise_keyspace::data::pace::Pace;
use reprise_keyspace::module::definitions::{Command, Upkeep};
use reprise_keyspace::module::query::{self, Finder, Scope};
use reprise_keyspace::store::{Index, Store};

use super::{Catalog, Entry, unknown_index};
use crate::query::View;
use crate::schema::Definition;
use crate::source::Source;

use reprise_base::info::Fields;
use reprise_base::info_fields;

const TIMED_OUT: CommandError = CommandError::fixed("SEARCH_TIMEOUT Timeout limit was reached");

const STALLED: CommandError = CommandError::fixed(
    "OOM the index is incomplete, and cannot be built further while used memory > 'maxmemory'.",
);

/// A command that builds an index at once looks at the memory after this many units.
const CHECKED_UNITS: usize = 1 << 14;

/// `None` stands for an empty one.
pub(crate) fn of<'a>(d: &'a Data<'_>) -> Option<&'a Catalog> {
    d.keyspace.store.index(d.db)
}

/// Changes what is not saved.
pub(crate) fn with<R>(d: &mut Data<'_>, change: impl FnOnce(&mut Catalog) -> R) -> R {
    let result = (d.keyspace.store).edit_index(d.db, |catalog, _| change(catalog));
    result.expect("the module is registered")
}

/// Changes definitions. Unless that fails, these words are journalled: they have to make the same change elsewhere.
pub(crate) fn change<R>(
    d: &mut Data<'_>,
    words: &[&[u8]],
    change: impl FnOnce(&mut Catalog) -> Result<R, CommandError>,
) -> Result<R, CommandError> {
    let result = with(d, |it| change(it).inspect(|_| it.note_change(words)))?;
    d.keyspace.effects.dirty += 1;
    d.keyspace.effects.instead(d.db, words);
    Ok(result)
}

fn find<'a>(d: &'a Data<'_>, name: &[u8]) -> Result<&'a Entry, CommandError> {
    let entry = of(d).and_then(|catalog| catalog.find(name));
    entry.ok_or_else(|| unknown_index(name))
}

/// The definition of the index with this name or alias.
pub(crate) fn definition(d: &Data<'_>, name: &[u8]) -> Result<Rc<Definition>, CommandError> {
    find(d, name).map(|entry| Rc::clone(entry.definition()))
}

/// Notes the dialect of a query, for FT.INFO.
pub(crate) fn note_dialect(d: &Data<'_>, name: &[u8], dialect: u8) -> Outcome {
    find(d, name).map(|entry| entry.dialects[usize::from(dialect) - 1].set(true))
}

/// Goes on with the build of an index for about `units` units; returns whether it has all writes. It fails if there is no memory
/// for that, unless the command can wait for eviction.
pub(crate) fn build(d: &mut Data<'_>, name: &[u8], units: usize) -> Result<bool, CommandError> {
    let entry = find(d, name)?;
    if entry.is_current() {
        return Ok(true);
    }
    let name = Rc::clone(&entry.name);
    if !entry.is_built() && !scan(d, &name, units)? {
        return Ok(false);
    }
    let step = |catalog: &mut Catalog, table: &_| {
        let hasher = catalog.hasher;
        catalog.edit(&name, |entry| {
            entry.is_current() || entry.catch_up_for_query((table, &hasher), units)
        })
    };
    Ok(d.keyspace.store.edit_index(d.db, step) == Some(true))
}

fn scan(d: &mut Data<'_>, name: &[u8], units: usize) -> Result<bool, CommandError> {
    let is_at_once = units == usize::MAX;
    let units = if is_at_once { CHECKED_UNITS } else { units };
    while d.overdue == Overdue::Keep || d.keyspace.has_room_for_indexes(d.config.maxmemory) {
        let step = |catalog: &mut Catalog, table: &_| catalog.scan(name, table, units);
        let is_built = d.keyspace.store.edit_index(d.db, step) == Some(true);
        if is_built || !is_at_once {
            return Ok(is_built);
        }
    }
    (d.may_step && d.keyspace.memory.evicts)
        .then_some(false)
        .ok_or(STALLED)
}

/// Whether the build of an index waits for memory that eviction does not free.
pub(crate) fn is_stalled(d: &Data<'_>, entry: &Entry) -> bool {
    !(entry.is_built()
        || d.keyspace.memory.evicts
        || d.keyspace.has_room_for_indexes(d.config.maxmemory))
}

/// See `Definitions::is_building`.
pub(crate) fn is_building(store: &Store, db: usize) -> bool {
    (store.index::<Catalog>(db)).is_some_and(|it| it.entries().any(|entry| !entry.is_built()))
}

/// Has `write` reply from an index as it is now, in steps if that takes long. `timeout_ms` is the query's own; 0 is none.
///
/// While the index is being built, this does a step of that instead, and the command is executed again. So its handler
/// must have had no effect before.
pub(crate) fn query(
    d: &mut Data<'_>,
    name: &[u8],
    timeout_ms: Option<u64>,
    write: impl AsyncFnOnce(&View, &Finder, &mut Output, &mut Pace) -> Outcome + 'static,
) -> Outcome {
    if !build(d, name, d.repeat_units())? {
        d.keyspace.long.begun = Some(Work::Wait);
        return Ok(());
    }
    let (scope, now_ms) = (Scope::take(d), d.now.mono_ms());
    let entry = find(d, name)?;
    entry.uses.set(entry.uses.get() + 1);
    entry.used_ms.set(now_ms);
    let view = View::new(entry.index.clone(), scope, d.due_before());
    let end_ms = match timeout_ms.unwrap_or(d.config.search_timeout) {
        0 => u64::MAX,
        timeout_ms => now_ms.saturating_add(timeout_ms),
    };
    query::reply(d, Source::is_one, async move |finder, out, pace| {
        let outcome = {
            let mut work = pin!(write(&view, finder, out, pace));
            let in_time = poll_fn(|cx| match finder.now_ms() > end_ms {
                true => Poll::Ready(Err(TIMED_OUT)),
                false => work.as_mut().poll(cx),
            });
            in_time.await
        };
        view.end(pace).await;
        outcome
    })
}

/// See `Definitions::upkeep`.
pub(crate) fn upkeep(store: &mut Store, db: usize, now: Now, upkeep: Upkeep) -> bool {
    let step = |it: &mut Catalog, table: &_| it.upkeep(table, now.mono_ms(), upkeep);
    store.edit_index(db, step) == Some(true)
}

/// The command that drops a temporary index which has expired, with its keys.
pub(crate) fn due(store: &Store, db: usize, _: Now) -> Option<Command> {
    let name = store.index::<Catalog>(db)?.expired()?;
    Some(alloc::vec![b"FT.DROPINDEX".into(), name.to_vec()])
}

/// Appends the fields of INFO's section `search`: sums over all databases.
pub fn info(store: &Store, out: &mut Fields) {
    let catalogs = (0..store.databases().len()).filter_map(|db| store.index::<Catalog>(db));
    let entries = || catalogs.clone().flat_map(Catalog::entries);
    let sum = |figure: fn(&Entry) -> usize| entries().map(figure).sum::<usize>();
    info_fields!(out;
        "search_number_of_indexes": entries().count();
        "search_number_of_active_indexes_indexing": sum(|it| usize::from(!it.is_current()));
        "search_total_num_docs_in_indexes": sum(|it| it.index.len());
        "search_used_memory_indexes": catalogs.clone().map(Index::memory).sum::<usize>();
        "search_used_memory_vector_index": sum(|it| it.index.statistics().vector_bytes);
        "search_unlinked_vectors": sum(Entry::unlinked);
        "search_errors_indexing_failures": sum(|it| it.index.failures().count as usize);
        "search_global_total_user": catalogs.clone().map(|it| it.cursors.len()).sum::<usize>();
    );
}
