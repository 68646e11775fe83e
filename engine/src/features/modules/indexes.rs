//! The background work of modules with [definitions](reprise_keyspace::module::definitions).

use alloc::vec::Vec;
use reprise_keyspace::module::definitions::{self, Command, Upkeep};
use reprise_keyspace::module::query::Scope;

use crate::client::Session;
use crate::executor::execute;
use crate::executor::request::Request;
use crate::executor::server_state::{Conditions, Parts};
use crate::face::{LogLevel, Now};
use crate::features::memory::evict;
use crate::registry;

/// Does about so many units of work in each database; true if more is left. `expires`: whether this server may delete what has expired.
pub(crate) fn keep_up(parts: &mut Parts, now: Now, units: usize, expires: bool) -> bool {
    if parts.is(Conditions::LOADING) {
        return false;
    }
    // In a cluster, such a command takes the way of a client's.
    let runs_due = expires && !parts.is(Conditions::CLUSTER | Conditions::LOCKS);
    evict::note_use(parts);
    let has_room = parts.keyspace.has_room_for_indexes(parts.config.maxmemory);
    let step = Upkeep {
        units,
        expires,
        has_room,
    };
    let (mut has_more, mut is_stalled) = (false, false);
    for db in 0..parts.keyspace.store.databases().len() {
        if !parts.keyspace.store.has_indexes(db) {
            continue;
        }
        for (_, it) in definitions::all(&parts.keyspace.store) {
            has_more |= (it.upkeep)(&mut parts.keyspace.store, db, now, step);
            is_stalled |= !has_room && (it.is_building)(&parts.keyspace.store, db);
            if runs_due && let Some(command) = (it.due)(&parts.keyspace.store, db, now) {
                has_more |= run_step(parts, now, db, &command);
            }
        }
    }
    report_stall(parts, is_stalled && !parts.keyspace.memory.evicts);
    has_more
}

/// Warns once when indexes cannot be built further.
fn report_stall(parts: &mut Parts, is_stalled: bool) {
    let was_stalled = core::mem::replace(&mut parts.pool.has_stalled_indexes, is_stalled);
    if is_stalled && !was_stalled {
        let text = "A search index is not built further, because the memory exceeds 'maxmemory'. Its queries fail until \
                    you delete keys or raise maxmemory. FT.INFO shows which it is, and FT.DROPINDEX frees it";
        parts.log(LogLevel::Warning, text);
    }
}

/// Executes a command, or its next step. It is due again until it has ended. False if it fails.
fn run_step(parts: &mut Parts, now: Now, db: usize, command: &Command) -> bool {
    let args = Vec::from_iter(command.iter().map(Vec::as_slice));
    let found = parts.index.find_original(args[0]);
    let own = found.and_then(|(_, command)| registry::find_command(command.name));
    let (_, own) = own.expect("it is a module's");
    let (mut session, mut succeeds) = (Session::trusted(now), false);
    session.db = db;
    let request = Request::new(&args, found);
    execute::call_in_place(parts, &mut session, now, &request, |d| {
        (d.may_step, d.keyspace.scope) = (true, Some(Scope::default()));
        succeeds = (own.handler)(d, &args).is_ok();
        (d.keyspace.scope, d.keyspace.long.begun) = (None, None);
    });
    succeeds
}
