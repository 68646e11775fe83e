//! The changes of a debugged script that are rolled back.
//!
//! The session has its own versions of the keys that its commands write. While its commands run, these replace the
//! real values, which are kept aside: from [`Rollback::prepare`] to [`Rollback::hide`]. In that time no other
//! client's command is executed, nothing expires, and no snapshot or replication link advances. Afterwards the real
//! values are restored, and with them everything else that commands affect: watched and blocking keys, tracking,
//! monitors, the journal, the count of changes. So nothing has to be rolled back when the session ends.
//!
//! Large values share their parts: a version only takes memory for its differences.

use alloc::vec::Vec;
use reprise_keyspace::module::links::linked_keys;

use super::handle::Executor;
use super::permit::Refusal;
use super::state::{Aside, Debug, Rollback, Running, Versions};
use crate::client::Scope;
use crate::executor::server_state::Conditions;
use crate::executor::table::{Command, flag, key};
use crate::store::{OwnedValue, Parts as Version, Store};
use crate::value::number::{parse_i64, write_i64};

/// Most keys that a session may change.
const KEYS_MAX: usize = 10_000;

/// Most bytes of a session's own versions.
const BYTES_MAX: usize = 256 << 20;

impl Rollback {
    /// Prepares a command: replaces the real values with the session's own versions, and keeps a copy of each key
    /// that the command may write.
    ///
    /// # Errors
    /// The command cannot be rolled back.
    pub(super) fn prepare(
        &mut self,
        executor: &mut Executor<'_>,
        db: usize,
        command: &'static Command,
        args: &[&[u8]],
    ) -> Result<(), &'static str> {
        self.show(executor);
        let is = |flags: u32| command.flags & flags != 0;
        let writes = is(flag::WRITE | flag::MAY_REPLICATE);
        let general = is(flag::WRITE) && command.keys.is_empty();
        if is(flag::NOSCRIPT | flag::ADMIN) || general || command.has_key(key::SENT) {
            return Err(
                "ERR This command cannot be undone at the end of the session. Use SCRIPT DEBUG SYNC.",
            );
        }
        let Some(aside) = self.aside.as_mut().filter(|_| writes) else {
            return Ok(());
        };
        let mut names = Vec::new();
        // (If the arguments are contradictory, the command fails and changes nothing.)
        let _ = command.each_key(args.len(), |i| args[i], |i, _| names.push(args[i]));
        let (store, config) = (&executor.keyspace().store, executor.config());
        let linked = names
            .iter()
            .flat_map(|name| linked_keys(store, config, db, name));
        let linked: Vec<Vec<u8>> = linked.collect();
        names.extend(linked.iter().map(Vec::as_slice));
        let mut dbs = alloc::vec![db];
        if command.has_key(key::OTHER_DB) {
            // COPY and MOVE also name another database: any number among the arguments may be it.
            let count = executor.keyspace().store.databases().len();
            let numbers = args[1..].iter().filter_map(|word| parse_i64(word));
            let numbers = numbers.filter_map(|n| usize::try_from(n).ok());
            dbs.extend(numbers.filter(|&n| n < count));
        }
        if aside.real.len() + names.len() * dbs.len() > KEYS_MAX || self.bytes > BYTES_MAX {
            return Err(
                "ERR Too much would have to be undone at the end of the session. Use SCRIPT DEBUG SYNC.",
            );
        }
        for db in dbs {
            for &name in &names {
                let real = &mut aside.real;
                real.entry((db, name.to_vec()))
                    .or_insert_with(|| copy(&executor.keyspace().store, db, name));
            }
        }
        Ok(())
    }

    fn show(&mut self, executor: &mut Executor<'_>) {
        if self.aside.is_some() {
            return;
        }
        executor.set(Conditions::REHEARSAL, true);
        let own = core::mem::take(&mut self.own);
        let mut real = Versions::new();
        for ((db, name), version) in own {
            let was = take(&mut executor.keyspace_mut().store, db, &name);
            put(&mut executor.keyspace_mut().store, db, &name, version);
            real.insert((db, name), was);
        }
        self.aside = Some(Aside {
            real,
            watches: core::mem::take(&mut executor.keyspace_mut().watches),
            events: core::mem::take(&mut executor.keyspace_mut().events),
            monitors: core::mem::take(&mut executor.sessions_mut().monitors),
            own_keys: core::mem::take(executor.own_keys_mut()),
            wanted: core::mem::take(&mut executor.keyspace_mut().effects.wanted),
            log: executor.keyspace_mut().effects.log.take(),
            changes: executor.keyspace().changes,
        });
        executor.keyspace_mut().deliver_notices();
    }

    /// Restores the real state.
    pub(super) fn hide(&mut self, executor: &mut Executor<'_>) {
        let Some(aside) = self.aside.take() else {
            return;
        };
        self.bytes = 0;
        for ((db, name), version) in aside.real {
            let own = take(&mut executor.keyspace_mut().store, db, &name);
            put(&mut executor.keyspace_mut().store, db, &name, version);
            self.bytes += name.len() + own.as_ref().map_or(0, bytes);
            self.own.insert((db, name), own);
        }
        // Clients have seen nothing of the session's versions, and hear nothing of their removal.
        executor.keyspace_mut().deliver_notices();
        executor.keyspace_mut().watches = aside.watches;
        executor.keyspace_mut().update_listeners();
        executor.keyspace_mut().events = aside.events;
        executor.sessions_mut().monitors = aside.monitors;
        *executor.own_keys_mut() = aside.own_keys;
        executor.keyspace_mut().effects.wanted = aside.wanted;
        executor.keyspace_mut().effects.log = aside.log;
        executor.keyspace_mut().changes = aside.changes;
        executor.set(Conditions::REHEARSAL, false);
    }
}

/// Ends a debugging session: frees its versions, large ones in steps.
pub(super) fn end(executor: &mut Executor<'_>, debug: Debug) {
    let Some(mut rollback) = debug.rollback else {
        return;
    };
    rollback.hide(executor);
    for version in rollback.own.into_values().flatten() {
        if let OwnedValue::Object(object) = version.value {
            executor.keyspace_mut().store.discard_object(object);
        }
    }
}

fn bytes(version: &Version) -> usize {
    match &version.value {
        OwnedValue::Bytes(bytes) => bytes.len(),
        OwnedValue::Int(_) => 0,
        OwnedValue::Object(object) => object.memory(),
    }
}

fn copy(store: &Store, db: usize, name: &[u8]) -> Option<Version> {
    let place = store.find(db, store.hasher().key(name))?;
    Some(store.entry(db, place).to_parts())
}

fn take(store: &mut Store, db: usize, name: &[u8]) -> Option<Version> {
    let key = store.hasher().key(name);
    let place = store.find(db, key)?;
    Some(store.remove(db, key, place))
}

fn put(store: &mut Store, db: usize, name: &[u8], version: Option<Version>) {
    let Some(version) = version else {
        return;
    };
    let key = store.hasher().key(name);
    let (value, deadline) = (version.value.as_value(), version.deadline);
    let place = store.insert(db, key, value, deadline, version.access);
    store.restore_properties(db, key, place, &version);
}

/// Prepares a script's command to be rolled back, if the script's changes are; fails if that is impossible.
pub(super) fn prepare_command(
    executor: &mut Executor<'_>,
    running: &mut Running,
    found: (usize, &'static Command),
    args: &[&[u8]],
) -> Result<(usize, &'static Command), Refusal> {
    let db = running.session.db;
    if let Some(rollback) = running.debug.as_mut().and_then(|d| d.rollback.as_mut()) {
        let admitted = rollback.prepare(executor, db, found.1, args);
        admitted.map_err(|why| (Some(found.0), why.as_bytes().to_vec()))?;
    }
    Ok(found)
}

/// Hides the changes that will be rolled back from other clients, after the script's commands.
pub(super) fn hide_changes(executor: &mut Executor<'_>, running: &mut Running) {
    if let Some(rollback) = running.debug.as_mut().and_then(|d| d.rollback.as_mut()) {
        rollback.hide(executor);
    }
}

/// The reply to PUBLISH in a session with rollback: the number of subscribers; nothing is sent.
pub(super) fn count_listeners(
    executor: &Executor<'_>,
    command: &Command,
    args: &[&[u8]],
    reply: &mut Vec<u8>,
) {
    let scope = match command.has_shard_channel() {
        true => Scope::Shard,
        false => Scope::Channel,
    };
    reply.push(b':');
    write_i64(
        reply,
        executor.sessions().channels.count(scope, args[1]) as i64,
    );
    reply.extend_from_slice(b"\r\n");
}
