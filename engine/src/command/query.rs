//! Runs the [queries](reprise_keyspace::module::query) of modules: here, with the keys that they may show, or on all shards.

use alloc::boxed::Box;

use reprise_keyspace::module::query::Scope;

use crate::client::alert;
use crate::cluster::{Cluster, Route, RouteRequest};
use crate::data::error::{CommandError, Outcome};
use crate::exec::parts::Server;
use crate::face::Now;
use crate::forward::{self, query};
use crate::registry;
use crate::store::{SLOT_SHIFT, Store};
use crate::value::slot_set::SlotSet;

const CANNOT_WAIT: CommandError = CommandError::fixed(
    "Can not run multi sharded command inside a multi exec, lua, or when blocking is not allowed",
);

/// The handler of every query.
pub(super) fn run(s: &mut Server<'_>, mut args: &[&[u8]]) -> Outcome {
    let (_, command) = s.parts.index.find_original(args[0]).expect("it is running");
    let mut scope = Scope::default();
    if let Some(cluster) = s.parts.cluster.as_deref() {
        let mut slots = answered_slots(cluster, &s.parts.keyspace.store, s.now);
        if let [words @ .., query::PART] = args
            && command.arity_ok(words.len())
        {
            (args, scope.is_part) = (words, true);
            query::begin_part(&mut s.session.out, &slots);
        } else if slots.is_empty() || !query::covers_all(cluster, &slots) {
            if s.session.is(alert::MUTED) {
                // Nobody would get the reply.
                return Ok(());
            }
            if s.session.is(alert::MULTI | alert::TRUSTED) || s.session.is_script() {
                return Err(CANNOT_WAIT);
            }
            return forward::begin(s.parts, s.session, s.now, command, args);
        }
        // MIGRATE brings the keys before the slot.
        (cluster.nodes().slots.importing.keys()).for_each(|slot| _ = slots.insert(*slot));
        scope.slots = Some(Box::new(slots));
    }
    if s.session.is(alert::LIMITED) {
        let user = s.parts.acl.user(s.session.user);
        let user = user.ok_or(CommandError::fixed("NOPERM The user is gone"))?;
        scope.user = (!user.root().reads_all_keys()).then(|| Box::new(user.clone()));
    }
    s.parts.keyspace.scope = Some(scope);
    let (_, own) = registry::find_command(command.name).expect("it is a module's");
    let outcome = (own.handler)(&mut s.parts.data(s.session, s.now, None), args);
    s.parts.keyspace.scope = None;
    outcome
}

/// The slots on which this node would execute a read now.
fn answered_slots(cluster: &Cluster, store: &Store, now: Now) -> SlotSet {
    let is_answered = |slot: &u16| {
        let read = RouteRequest {
            slot: *slot,
            ..RouteRequest::default()
        };
        cluster.route(now, &read) == Route::Local
            && !store.hides_hash(u64::from(*slot) << SLOT_SHIFT)
    };
    let (mut slots, mut moving) = (cluster.nodes().me().slots.clone(), SlotSet::new());
    for record in cluster.ledger().records() {
        moving.unite(&record.slots);
    }
    moving.intersect(&slots);
    slots.subtract(&moving);
    // One stands for all that are not changing hands.
    if !slots.iter().next().as_ref().is_some_and(is_answered) {
        slots = SlotSet::new();
    }
    (moving.iter().filter(is_answered)).for_each(|slot| _ = slots.insert(slot));
    slots
}
