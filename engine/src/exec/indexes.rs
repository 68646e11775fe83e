//! The background work of modules with [definitions](reprise_keyspace::module::definitions).

use alloc::vec::Vec;

use reprise_keyspace::module::definitions::{self, Command};
use reprise_keyspace::module::query::Scope;

use super::execute;
use super::parts::{Conditions, Parts};
use super::request::Request;
use crate::client::Session;
use crate::face::Now;
use crate::registry;

/// Does about so many units of work in each database; true if more is left. `expires`: whether this server may delete what has expired.
pub(crate) fn keep_up(parts: &mut Parts, now: Now, units: usize, expires: bool) -> bool {
    if parts.is(Conditions::LOADING) {
        return false;
    }
    // In a cluster, such a command takes the way of a client's.
    let runs_due = expires && !parts.is(Conditions::CLUSTER | Conditions::LOCKS);
    let mut has_more = false;
    for db in 0..parts.keyspace.store.databases().len() {
        if !parts.keyspace.store.has_indexes(db) {
            continue;
        }
        for (_, it) in definitions::all(&parts.keyspace.store) {
            has_more |= (it.upkeep)(&mut parts.keyspace.store, db, now, units, expires);
            if runs_due && let Some(command) = (it.due)(&parts.keyspace.store, db, now) {
                has_more |= run_step(parts, now, db, &command);
            }
        }
    }
    has_more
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
