//! What clients of a writable replica have written. None of it is journalled: the journal is the primary's stream.
//!
//! A replica does not expire keys: it waits for its primary's DEL. For keys that only exist on the replica none will
//! come. So these keys are tracked, and the replica deletes them itself when they expire.

use super::state::own_keys::OwnKeys;
use crate::changes::Cause;
use crate::client::{Session, alert};
use crate::config::{Config, NotifyEvents};
use crate::data::keyspace::Keyspace;
use crate::data::stats::Stats;
use crate::executor::request::Request;
use crate::executor::server_state::{Conditions, PendingWork};
use crate::executor::state::view::view;
use crate::executor::table::Command;
use crate::face::{LogLevel, Now};
use crate::persistence::Persistence;
use crate::replication::Replication;
use crate::store::{Signal, Store};

view! {
    /// What a promotion changes if clients have written to the replica.
    pub(crate) struct Adoption {
        reads { config: Config, keyspace: Keyspace }
        writes {
            own_keys: OwnKeys,
            replication: Replication,
            persistence: Persistence,
            pending: PendingWork,
        }
    }
}

view! {
    /// What the expiry of a replica's own keys needs.
    pub(crate) struct OwnExpiry {
        reads { config: Config, conditions: Conditions }
        writes { own_keys: OwnKeys, keyspace: Keyspace, stats: Stats }
    }
}

/// After a write on a replica: records which of the command's keys have a deadline.
#[cold]
pub(crate) fn note(
    own_keys: &mut OwnKeys,
    store: &Store,
    session: &Session,
    command: &'static Command,
    request: &Request<'_>,
) {
    if session.is(alert::TRUSTED) {
        return;
    }
    own_keys.has_writes = true;
    let word = |i: usize| request.args[i];
    // If the arguments are contradictory there are no keys: the command has failed.
    let _ = command.each_key(request.args.len(), word, |i, _| {
        let key = store.hasher().key(word(i));
        let place = store.find(session.db, key);
        let deadline = place.and_then(|place| store.entry(session.db, place).deadline());
        own_keys.set(session.db, word(i), deadline);
    });
}

/// After a promotion the replica's own writes are a part of the data: the append-only file needs a new base with them, and
/// other servers a full synchronisation.
pub(crate) fn adopt(cx: &mut Adoption<'_>) {
    if core::mem::take(&mut cx.own_keys.has_writes) {
        let text =
            "Clients have written to this server while it was a replica: its history begins anew";
        cx.pending.log(cx.config, LogLevel::Notice, text);
        cx.replication.change_id();
        cx.persistence.rebase(cx.keyspace.journal.end());
    }
}

/// Deletes up to `most` of the tracked keys that have expired; true if there are more.
pub(crate) fn expire(cx: &mut OwnExpiry<'_>, now: Now, most: usize) -> bool {
    if cx.own_keys.is_empty() || !cx.conditions.intersects(Conditions::REPLICA) {
        cx.own_keys.deadlines.clear();
        cx.own_keys.by_time.clear();
        return false;
    }
    for _ in 0..most {
        let Some((db, name)) = cx.own_keys.due(now.unix_ms()) else {
            return false;
        };
        let key = cx.keyspace.store.hasher().key(&name);
        let place = cx.keyspace.store.find(db, key);
        let deadline = place.and_then(|place| cx.keyspace.store.entry(db, place).deadline());
        // The replication stream may have changed the key since.
        let later = deadline.filter(|at| *at >= now.unix_ms());
        cx.own_keys.set(db, &name, later);
        if let Some(place) = place.filter(|_| deadline.is_some() && later.is_none()) {
            (cx.keyspace).write(Signal::All, |store| store.delete(db, key, place));
            let chosen = cx.config.notify_keyspace_events;
            cx.keyspace
                .events
                .note(chosen, NotifyEvents::EXPIRED, db, "expired", &name);
            cx.stats.expired += 1;
            if let Some(log) = &mut cx.keyspace.effects.log {
                log.add(db, Cause::Expiry, &[b"DEL", &name], None);
            }
            cx.keyspace.effects.sign_by_server(&cx.keyspace.journal);
        }
    }
    cx.own_keys.due(now.unix_ms()).is_some()
}

#[cfg(test)]
mod tests {
    use crate::face::Input;
    use crate::testing::*;

    #[test]
    fn replica_expires_only_keys_of_its_own_clients() {
        let mut e = engine();
        run(&mut e, "SET theirs v PX 5");
        run(&mut e, "CONFIG SET replica-read-only no");
        run(&mut e, "REPLICAOF 10.0.0.1 7000");
        run(&mut e, "SET ours v PX 5");
        run(&mut e, "SET again v PX 5");
        run(&mut e, "PERSIST again");
        run(&mut e, "SET later v PX 500");
        for ms in [0, 200] {
            e.handle(after_ms(ms), Input::Tick);
        }
        assert_eq!(e.state.stats.expired, 1);
        assert_eq!(e.state.own_keys.len(), 1);
        assert_eq!(run_at(&mut e, after_ms(200), "DBSIZE"), ":3");
        run_at(&mut e, after_ms(300), "REPLICAOF NO ONE");
        e.handle(after_ms(500), Input::Tick);
        assert!(e.state.own_keys.is_empty());
    }

    #[test]
    fn only_writes_make_a_key_the_replicas_own() {
        let mut e = engine();
        run(&mut e, "PFADD theirs v");
        run(&mut e, "PEXPIRE theirs 5");
        run(&mut e, "REPLICAOF 10.0.0.1 7000");
        run(&mut e, "PFCOUNT theirs");
        let script = "\"return redis.pcall('set', KEYS[1], 'v')\"";
        let reply = run(&mut e, &alloc::format!("EVAL {script} 1 theirs"));
        assert!(reply.starts_with("-READONLY"), "{reply}");
        run(&mut e, "CONFIG SET replica-read-only no");
        run(&mut e, "SET theirs v NX");
        assert!(e.state.own_keys.is_empty());
        e.handle(after_ms(200), Input::Tick);
        assert_eq!(e.state.stats.expired, 0);
        // Keys that a script has written are tracked, too.
        run(&mut e, &alloc::format!("EVAL {script} 1 ours"));
        let expire = "\"redis.call('pexpire', KEYS[1], 5)\"";
        run(&mut e, &alloc::format!("EVAL {expire} 1 ours"));
        assert_eq!(e.state.own_keys.len(), 1);
    }

    #[test]
    fn lowering_maxmemory_evicts_at_once() {
        let mut e = engine();
        run(&mut e, "SET k v");
        run(
            &mut e,
            "CONFIG SET maxmemory-policy allkeys-lru maxmemory 1",
        );
        assert_eq!(e.state.stats.evicted, 1);
    }
}
