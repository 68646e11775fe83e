//! MIGRATE: sends keys to another server, and deletes them here when that has acknowledged them.
//!
//! The command itself only checks its arguments; then its client is blocked ([`Pending::Migrate`]) while [`crate::features::migrate::state`]
//! talks to the target like a client: AUTH, SELECT, and RESTORE for each key. Redis blocks the whole server meanwhile;
//! here this takes many turns, so writes to the keys have to wait ([`crate::executor::locks`]). At the end all keys are deleted, and
//! their DEL journalled, at once.
//!
//! In a transaction or script, MIGRATE is executed in two steps. The first only begins the transfer
//! ([`begin_nested`]) and suspends the transaction or script, and with it all clients. After the transfer the command
//! is executed like any other and uses its result. Only commands from a file or from our primary cannot wait, and
//! fail. (A debugged script whose changes are rolled back cannot migrate keys, either.)

pub(crate) mod driver;
pub(crate) mod state;
#[cfg(test)]
mod tests;

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;

use crate::client::{Pending, Session, alert};
use crate::cluster::{Cluster, slot_of};
use crate::config::{Config, NotifyEvents};
use crate::data::error::{CommandError, Outcome};
use crate::data::keys::{ParsedKeys, option_positions};
use crate::data::string::integer;
use crate::executor::server_state::{Conditions, Server};
use crate::executor::table::{Command, key};
use crate::face::Now;
use crate::resp::write_command;
use crate::snapshot::dump;
use crate::store::{Signal, Store};
use crate::value::number::{ItoaBuffer, parse_i64};
use state::{CANNOT_CONNECT, Commands, MigrateOptions, Outcome as TransferOutcome, Transfers};

type Executor<'a> = crate::executor::handle::Executor<'a, Transfers>;

/// The timeout in milliseconds, if the command gives 0 or less.
const DEFAULT_TIMEOUT_MS: i64 = 1000;

/// `MIGRATE host port <key | ""> destination-db timeout [COPY] [REPLACE] [AUTH password | AUTH2 username password]
/// [KEYS key [key …]]`. <https://redis.io/commands/migrate/>
pub(crate) fn migrate(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (mut options, keys) = parse(args)?;
    let executor = &mut Executor::of(s.state);
    let mut data = executor.data(s.session, s.now);
    for &name in &args[keys.clone()] {
        let key = data.key(name);
        if data.lookup_read(key).is_some() {
            options.keys.push(name.to_vec());
        }
    }
    options.db = s.session.db;
    if options.keys.is_empty()
        && let Some(db) = database_of_moving_slot(executor, s.session, &args[keys.clone()])
    {
        (options.db, options.target_db) = (db, db as i64);
        options.keys = args[keys].iter().map(|name| name.to_vec()).collect();
    }
    if options.keys.is_empty() {
        s.session.out.simple("NOKEY");
        return Ok(());
    }
    options.port = port(args[2]).ok_or_else(|| CommandError::text(CANNOT_CONNECT))?;
    if let Some(over) = executor.own_mut().take_nested() {
        return complete_nested(executor, s.session, over);
    }
    if s.session.alerts & (alert::MULTI | alert::TRUSTED) != 0 {
        return Err(CommandError::fixed("ERR MIGRATE cannot wait here"));
    }
    executor.lock_keys(Some(s.session.conn), options.db, &options.keys);
    executor.own_mut().begin(Some(s.session.conn), options);
    s.session.begin_pending(Pending::Migrate);
    Ok(())
}

/// `redis-cli --cluster reshard` knows only database 0. So while a slot moves, and that database has no keys of it left,
/// CLUSTER GETKEYSINSLOT names the keys of the next one that has some, and MIGRATE finds them there: this is the
/// database, for a client that has selected 0.
fn database_of_moving_slot(
    executor: &Executor<'_>,
    session: &Session,
    keys: &[&[u8]],
) -> Option<usize> {
    let db = next_database_of_moving_slot(executor, session, slot_of(keys.first()?))?;
    let store = &executor.keyspace().store;
    let has = |name: &&[u8]| store.find(db, store.hasher().key(name)).is_some();
    keys.iter().all(has).then_some(db)
}

/// The first database that has keys of a slot which is being moved to another node, if database 0 is selected and has
/// none, and the user may use all databases.
pub(crate) fn next_database_of_moving_slot(
    executor: &Executor<'_>,
    session: &Session,
    slot: u16,
) -> Option<usize> {
    let store = &executor.keyspace().store;
    let moves = |cluster: &Cluster| cluster.nodes().slots.migrating.contains_key(&slot);
    if session.db != 0 || !executor.cluster().is_some_and(moves) {
        return None;
    }
    if executor.acl().user(session.user)?.limits_databases() {
        return None;
    }
    let has_keys = |db: &usize| !store.some_slot_keys(*db, slot, 1).is_empty();
    (0..store.databases().len())
        .find(has_keys)
        .filter(|db| *db != 0)
}

/// Begins the transfer if the command is a MIGRATE in a transaction or script. True if its end has to be awaited;
/// false if the command can be executed now.
#[inline]
pub(crate) fn begin_nested(
    executor: &mut Executor<'_>,
    session: &Session,
    now: Now,
    command: &'static Command,
    args: &[&[u8]],
) -> bool {
    command.has_key(key::SENT) && begin_transfer(executor, session, now, args)
}

/// Like [`begin_nested`], for a command that is known to be MIGRATE.
pub(crate) fn begin_transfer(
    executor: &mut Executor<'_>,
    session: &Session,
    now: Now,
    args: &[&[u8]],
) -> bool {
    if executor.own().nested_has_ended() || session.is(alert::TRUSTED) {
        return false;
    }
    // (Invalid arguments are reported when the command is executed.)
    let Ok((mut options, keys)) = parse(args) else {
        return false;
    };
    let Some(port) = port(args[2]) else {
        return false;
    };
    let store = &executor.keyspace().store;
    let is_there = |name: &&&[u8]| {
        let place = store.find(session.db, store.hasher().key(name));
        let deadline = place.map(|place| store.entry(session.db, place).deadline());
        deadline.is_some_and(|at| at.is_none_or(|at| at >= now.unix_ms()))
    };
    let keys = args[keys].iter().filter(is_there).map(|name| name.to_vec());
    options.keys = keys.collect();
    (options.port, options.db) = (port, session.db);
    let any = !options.keys.is_empty();
    if any {
        executor.lock_keys(None, options.db, &options.keys);
        executor.own_mut().begin(None, options);
        executor.set(Conditions::SCRIPT, true);
    }
    any
}

/// Completes the MIGRATE of a transaction or script: deletes the keys that were moved.
fn complete_nested(
    executor: &mut Executor<'_>,
    session: &mut Session,
    over: TransferOutcome,
) -> Result<(), CommandError> {
    delete_moved(executor, over.db, &over.moved);
    let effects = &mut executor.keyspace_mut().effects;
    effects.dirty += over.moved.len() as u64;
    effects.nothing();
    if !over.moved.is_empty() {
        effects.also(over.db, &del(&over.moved));
    }
    match over.error {
        Some(error) => Err(CommandError::text(error)),
        None => {
            session.out.ok();
            Ok(())
        }
    }
}

fn port(word: &[u8]) -> Option<u16> {
    parse_i64(word).and_then(|port| u16::try_from(port).ok())
}

/// The keys of MIGRATE: the single one, or those after KEYS.
pub(crate) fn keys(args: &[&[u8]]) -> Option<ParsedKeys> {
    let one = 3..4;
    let keys = match parse(args) {
        Ok((_, keys)) if keys.is_empty() => one,
        Ok((_, keys)) => keys,
        // (Redis first finds KEYS by the key specification, which requires a word after it.)
        Err(_)
            if !args[1..args.len() - 1]
                .iter()
                .any(|word| word.eq_ignore_ascii_case(b"keys")) =>
        {
            one
        }
        Err(_) => match option_positions(args, 6, "keys", &[("auth", 1), ("auth2", 2)]).next() {
            Some(_) if !args[3].is_empty() => return Some(ParsedKeys::new()),
            Some(at) => at + 1..args.len(),
            None => one,
        },
    };
    Some([(keys, 0)].into_iter().collect())
}

/// Parses the arguments; also returns the range of the keys.
fn parse(args: &[&[u8]]) -> Result<(MigrateOptions, Range<usize>), CommandError> {
    let mut options = MigrateOptions {
        host: String::from_utf8_lossy(args[1]).into_owned(),
        ..MigrateOptions::default()
    };
    let mut keys = 3..4;
    let mut words = &args[6..];
    while let [word, rest @ ..] = words {
        let is = |name: &str| word.eq_ignore_ascii_case(name.as_bytes());
        words = rest;
        match rest {
            _ if is("copy") => options.copy = true,
            _ if is("replace") => options.replace = true,
            [password, rest @ ..] if is("auth") => {
                options.auth = [b"AUTH", *password].map(<[u8]>::to_vec).into();
                words = rest;
            }
            [user, password, rest @ ..] if is("auth2") => {
                options.auth = [b"AUTH", *user, *password].map(<[u8]>::to_vec).into();
                words = rest;
            }
            _ if is("keys") => {
                if !args[3].is_empty() {
                    return Err(CommandError::fixed(
                        "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string",
                    ));
                }
                keys = args.len() - rest.len()..args.len();
                words = &[];
            }
            _ => return Err(CommandError::SYNTAX),
        }
    }
    let timeout = integer(args[5])?;
    options.target_db = integer(args[4])?;
    let timeout_ms = if timeout > 0 {
        timeout
    } else {
        DEFAULT_TIMEOUT_MS
    };
    options.timeout_us = timeout_ms.unsigned_abs().saturating_mul(1000);
    Ok((options, keys))
}

/// The commands to send to the target. Keys that have expired meanwhile are left out.
pub(crate) fn build_commands(
    store: &Store,
    config: &Config,
    now: Now,
    options: &MigrateOptions,
    selected: Option<i64>,
) -> Commands {
    let (mut bytes, mut setup_commands, mut sent) = (Vec::new(), 0, Vec::new());
    if !options.auth.is_empty() {
        let words: Vec<&[u8]> = options.auth.iter().map(Vec::as_slice).collect();
        write_command(&mut bytes, &words);
        setup_commands += 1;
    }
    if selected != Some(options.target_db) {
        write_command(
            &mut bytes,
            &[b"SELECT", &ItoaBuffer::new(options.target_db)],
        );
        setup_commands += 1;
    }
    let verb: &[u8] = if config.cluster_enabled {
        b"RESTORE-ASKING"
    } else {
        b"RESTORE"
    };
    let mut seen = BTreeSet::new();
    // A key that is named again is sent once, or a short request could make any number of copies.
    for (index, name) in (options.keys.iter().enumerate()).filter(|(_, name)| seen.insert(*name)) {
        let Some(place) = store.find(options.db, store.hasher().key(name)) else {
            continue;
        };
        let entry = store.entry(options.db, place);
        let span = match entry.deadline().map(|at| at.checked_sub(now.unix_ms())) {
            None => 0,
            Some(None) => continue,
            Some(Some(left)) => left.max(1),
        };
        let payload = dump::payload(entry, config);
        let span = ItoaBuffer::new(span as i64);
        let words: [&[u8]; 5] = [verb, name, &span, &payload, b"REPLACE"];
        write_command(&mut bytes, &words[..4 + usize::from(options.replace)]);
        sent.push(index);
    }
    Commands {
        bytes,
        setup_commands,
        keys: sent,
    }
}

/// Completes the transfers that have ended, once [that is allowed](can_complete): deletes the moved keys, answers the clients, and
/// releases the locks. Returns whether there were any.
pub(crate) fn complete(executor: &mut Executor<'_>) -> bool {
    let mut has_completed = false;
    while can_complete(executor)
        && let Some(over) = executor.own_mut().next_ended()
    {
        answer_client(executor, &over);
        executor.release_keys(over.client);
        has_completed = true;
    }
    has_completed
}

/// Deletes the keys that a client's MIGRATE has moved, and answers that client if it is still there.
fn answer_client(executor: &mut Executor<'_>, over: &TransferOutcome) {
    let session = (over.client).and_then(|conn| executor.sessions_mut().clients.take(conn));
    if !over.moved.is_empty() {
        delete_and_journal(executor, over, session.as_deref());
    }
    let Some(session) = session else {
        return;
    };
    debug_assert!(session.awaits(Pending::Migrate));
    if let Some(error) = &over.error {
        executor.stats_mut().error(error);
        if let Some(number) = session.last_command {
            executor.stats_mut().commands[usize::from(number)].failed += 1;
        }
    }
    executor.answer_write(session, |session| match &over.error {
        None => session.out.ok(),
        Some(error) => session.out.error(error),
    });
}

/// Deletes the moved keys after their command has ended; `author` has sent it, if that client is still there.
fn delete_and_journal(
    executor: &mut Executor<'_>,
    over: &TransferOutcome,
    author: Option<&Session>,
) {
    delete_moved(executor, over.db, &over.moved);
    let keyspace = executor.keyspace_mut();
    keyspace.changes += over.moved.len() as u64;
    keyspace.effects.begin();
    keyspace.effects.also(over.db, &del(&over.moved));
    match author {
        Some(session) => executor.end_late_effects(session, "migrate", over.db),
        None => (keyspace.effects).end_by_server(&mut keyspace.journal, over.db),
    }
}

/// Deletes keys that have moved to another server, with a `del` event for each.
pub(crate) fn delete_moved(executor: &mut Executor<'_>, db: usize, keys: &[Vec<u8>]) {
    let chosen = executor.config().notify_keyspace_events;
    let keyspace = executor.keyspace_mut();
    for name in keys {
        let key = keyspace.store.hasher().key(name);
        if let Some(place) = keyspace.store.find(db, key) {
            keyspace.write(Signal::All, |store| store.delete(db, key, place));
            (keyspace.events).note(chosen, NotifyEvents::GENERIC, db, "del", name);
        }
    }
}

/// The DEL command to journal for these keys.
pub(crate) fn del(keys: &[Vec<u8>]) -> Vec<&[u8]> {
    let mut words: Vec<&[u8]> = alloc::vec![b"DEL"];
    words.extend(keys.iter().map(Vec::as_slice));
    words
}

/// Whether ended transfers can be completed: not while a script is suspended, nor while writes are paused.
fn can_complete(executor: &Executor<'_>) -> bool {
    let waits = Conditions::PAUSED | Conditions::SCRIPT | Conditions::LOADING;
    !executor.is_reloading() && (!executor.is(waits) || executor.is(Conditions::REPLICA))
}
