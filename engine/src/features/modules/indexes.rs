//! The background work of modules with [definitions](reprise_keyspace::module::definitions).

use alloc::vec::Vec;
use reprise_keyspace::module::definitions::{self, Command, Upkeep};
use reprise_keyspace::module::query::Scope;

use crate::client::Session;
use crate::executor::execute;
use crate::executor::request::Request;
use crate::executor::server_state::{Conditions, ServerState};
use crate::face::{LogLevel, Now};
use crate::features::memory::evict;
use crate::features::memory::evict::Eviction;
use crate::registry;

/// Does about `units` units of work in each database; true if more is left. `expires`: whether this server may delete what has expired.
pub(crate) fn keep_up(state: &mut ServerState, now: Now, units: usize, expires: bool) -> bool {
    if state.is(Conditions::LOADING) {
        return false;
    }
    // In a cluster, such a command takes the way of a client's.
    let runs_due = expires && !state.is(Conditions::CLUSTER | Conditions::LOCKS);
    evict::note_use(&mut Eviction!(state));
    let has_room = state.keyspace.has_room_for_indexes(state.config.maxmemory);
    let step = Upkeep {
        units,
        expires,
        has_room,
    };
    let (mut has_more, mut is_stalled) = (false, false);
    for db in 0..state.keyspace.store.databases().len() {
        if !state.keyspace.store.has_indexes(db) {
            continue;
        }
        for (_, it) in definitions::all(&state.keyspace.store) {
            has_more |= (it.upkeep)(&mut state.keyspace.store, db, now, step);
            is_stalled |= !has_room && (it.is_building)(&state.keyspace.store, db);
            if runs_due && let Some(command) = (it.due)(&state.keyspace.store, db, now) {
                has_more |= run_step(state, now, db, &command);
            }
        }
    }
    report_stall(state, is_stalled && !state.keyspace.memory.evicts);
    has_more
}

/// Warns once when indexes cannot be built further.
fn report_stall(state: &mut ServerState, is_stalled: bool) {
    let was_stalled = core::mem::replace(&mut state.pool.has_stalled_indexes, is_stalled);
    if is_stalled && !was_stalled {
        let text = "A search index is not built further, because the memory exceeds 'maxmemory'. Its queries fail until \
                    you delete keys or raise maxmemory. FT.INFO shows which it is, and FT.DROPINDEX frees it";
        state.log(LogLevel::Warning, text);
    }
}

/// Executes a command, or its next step. It is due again until it has ended. False if it fails.
fn run_step(state: &mut ServerState, now: Now, db: usize, command: &Command) -> bool {
    let args = Vec::from_iter(command.iter().map(Vec::as_slice));
    let found = state.index.find_original(args[0]);
    let own = found.and_then(|(_, command)| registry::find_command(command.name));
    let (_, own) = own.expect("it is a module's");
    let (mut session, mut succeeds) = (Session::trusted(now), false);
    session.db = db;
    let request = Request::new(&args, found);
    execute::call_in_place(state, &mut session, now, &request, |d| {
        (d.may_step, d.keyspace.scope) = (true, Some(Scope::default()));
        succeeds = (own.handler)(d, &args).is_ok();
        (d.keyspace.scope, d.keyspace.long.begun) = (None, None);
    });
    succeeds
}
