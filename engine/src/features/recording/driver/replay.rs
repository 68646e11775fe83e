//! What the player of a recording needs. These methods are for an engine that has no clients and no files: most of them
//! leave it unfit to serve, or to go on with a recording of its inputs.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_keyspace::module::{definitions, links};

use crate::changes;
use crate::client::{Session, alert};
use crate::config::{Config, ProtectedAction};
use crate::engine::Engine;
use crate::executor::handle::Executor;
use crate::executor::request::Request;
use crate::executor::server_state::Conditions;
use crate::executor::table::{Command, Properties, flag};
use crate::executor::{execute, request};
use crate::face::{Address, Checkpoint, ConnId, Listener, Now};
use crate::features::persistence::driver::snapshot::Reader;
use crate::features::replication::driver::incoming::IncomingSnapshot;
use crate::features::scripting::state::libraries;
use crate::rdb::Origin;
use crate::replication::Filter;
use crate::snapshot::{digest, dump, preview};
use crate::store::EntryRef;

/// The subcommands of DEBUG that only show something.
const SHOWING_DEBUG: [&[u8]; 3] = [b"digest", b"digest-value", b"object"];

impl Engine {
    /// An engine that only holds data: that of a snapshot, which comes in parts. It keeps expired keys.
    ///
    /// # Errors
    /// The snapshot is invalid, or ends too early.
    pub fn from_snapshot(
        config: &Config,
        now: Now,
        parts: impl IntoIterator<Item = Bytes>,
    ) -> Result<Engine, String> {
        let mut engine = Engine::new(config.for_data_only(), [0; 32], now);
        (engine.boot, engine.files.loader) = (None, None);
        let state = &mut engine.state;
        let store = &mut state.keyspace.store;
        let empty = store.blank();
        store.replace(IncomingSnapshot::load(&state.config, now, empty, parts)?);
        state.set(Conditions::LOADING, false);
        crate::features::scripting::libraries::refresh(&mut Executor::of(state));
        Ok(engine)
    }

    /// Applies a command of the change log.
    ///
    /// # Errors
    /// The command has failed: the data is not what it was when it was logged.
    pub fn apply(&mut self, now: Now, effect: &changes::Effect<'_>) -> Result<(), String> {
        let words = effect.words().map_err(|error| format!("{error}"))?;
        let found = self.state.index.find_original(words[0]);
        let (number, command) = request::resolve(&words, found).map_err(|error| text(&error.0))?;
        if effect.db >= self.state.keyspace.store.databases().len() {
            return Err(format!("there is no database {}", effect.db));
        }
        let mut session = (self.files.loader.take()).unwrap_or_else(|| Session::trusted(now));
        session.db = effect.db;
        let request = Request::new(&words, found);
        let state = &mut self.state;
        execute::execute(state, &mut session, now, number, command, &request);
        let reply = session.out.take_back(session.out.sent());
        self.files.loader = Some(session);
        self.now = now;
        state.pending.requests.clear();
        state.pending.outbox.clear();
        state.keyspace.store.free_some(usize::MAX);
        match &reply[..] {
            [b'-', error @ ..] => Err(text(error.trim_ascii_end())),
            _ => Ok(()),
        }
    }

    /// Executes a command that only reads, whatever state the server is in, and returns its reply in RESP2.
    pub fn inspect(&mut self, now: Now, db: usize, words: &[&[u8]]) -> Vec<u8> {
        let nowhere = || Address::Unix("replay".into());
        let conn = ConnId::accepted(u32::MAX, 0);
        let mut session = Session::new(0, conn, Listener::Unix, nowhere(), nowhere(), now);
        // As in a transaction, commands do not block.
        session.set(alert::MULTI, true);
        (session.db, session.no_touch, session.authenticated) = (db, true, true);
        let state = &mut self.state;
        let found = words
            .first()
            .and_then(|name| state.index.find_original(name));
        let is_showing = |command: &Command| match (command.name, words.get(1)) {
            ("debug", Some(sub)) => SHOWING_DEBUG.iter().any(|s| s.eq_ignore_ascii_case(sub)),
            _ => command.is(flag::READONLY) || command.has(Properties::SHOWS),
        };
        match found.map(|_| request::resolve(words, found)) {
            _ if db >= state.keyspace.store.databases().len() => {
                session.out.error("ERR DB index is out of range");
            }
            None => session.out.error("ERR unknown command"),
            Some(Err(error)) => session.out.error(&error.0),
            Some(Ok((number, command))) if is_showing(command) => {
                let request = Request::new(words, found);
                // Expired keys are hidden, not deleted.
                state.set(Conditions::REHEARSAL, true);
                let debug = state.config.enable_debug_command;
                if command.name == "debug" {
                    state.config.enable_debug_command = ProtectedAction::Yes;
                }
                execute::execute(state, &mut session, now, number, command, &request);
                state.config.enable_debug_command = debug;
                state.set(Conditions::REHEARSAL, false);
            }
            Some(Ok(_)) => (session.out).error("ERR a recording answers only commands that read"),
        }
        session.out.take_back(0)
    }

    /// Writes the data as a snapshot file, at once. Another snapshot is given up for it.
    pub fn export<E>(
        &mut self,
        now: Now,
        mut write: impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        self.export_with_starts(now, |bytes, _| write(bytes))
    }

    /// Like [`Engine::export`], with the positions of [`Engine::checkpoint_step`].
    pub fn export_with_starts<E>(
        &mut self,
        now: Now,
        mut write: impl FnMut(&[u8], &[usize]) -> Result<(), E>,
    ) -> Result<(), E> {
        if let Some(reader) = self.snapshot_reader() {
            self.cancel_snapshot(reader);
        }
        while self.state.keyspace.store.walking() {
            self.state.keyspace.store.walk_step(|_| ());
        }
        self.begin_snapshot(now, Reader::Checkpoint, Filter::ALL, Origin::Redis);
        loop {
            let mut starts = Vec::new();
            match self.checkpoint_step(now, &mut starts) {
                Checkpoint::Part(bytes) => write(&bytes, &starts)?,
                Checkpoint::Last(bytes) => return write(&bytes, &starts),
                Checkpoint::Aborted => unreachable!("no other snapshot was in the way"),
            }
        }
    }

    /// The replication offset at the end of the stream.
    pub fn replication_offset(&self) -> u64 {
        self.state.keyspace.journal.end()
    }

    /// What DEBUG DIGEST replies. Changes nothing.
    pub fn digest(&self) -> [u8; 20] {
        digest::digest(&self.state.keyspace.store)
    }

    /// The digest for a comparison with data that has gone through a snapshot, in which a score of -0 may have become 0.
    pub fn digest_as_saved(&self) -> [u8; 20] {
        digest::as_saved(&self.state.keyspace.store)
    }

    /// The beginning of a key's value, also if it has expired. Changes nothing.
    pub fn preview(&self, db: usize, key: &[u8]) -> Option<preview::Preview> {
        self.entry(db, key).map(preview::of)
    }

    /// A key's entry, also if it has expired.
    pub fn entry(&self, db: usize, key: &[u8]) -> Option<EntryRef<'_>> {
        let store = &self.state.keyspace.store;
        store.databases().get(db)?;
        let place = store.find(db, store.hasher().key(key))?;
        Some(store.entry(db, place))
    }

    /// A key's value as MIGRATE sends it.
    pub fn payload(&self, db: usize, key: &[u8]) -> Option<Vec<u8>> {
        Some(dump::payload(self.entry(db, key)?, &self.state.config))
    }

    /// All keys with their databases, also those that have expired.
    pub fn all_keys(&self) -> Vec<(usize, Vec<u8>)> {
        let mut keys = Vec::new();
        for (db, database) in self.state.keyspace.store.databases().iter().enumerate() {
            let mut position = (!database.is_empty()).then_some(0);
            while let Some(from) = position {
                position = (database.table()).walk(from, |_, it| keys.push((db, it.key().into())));
            }
        }
        keys
    }

    /// The keys that a write on this one may change without naming them, and those whose writes may change it.
    pub fn linked_keys(&self, db: usize, key: &[u8]) -> Vec<Vec<u8>> {
        match self.entry(db, key) {
            Some(_) => links::linked_keys(&self.state.keyspace.store, &self.state.config, db, key),
            None => Vec::new(),
        }
    }

    /// The code of the function libraries, by their names.
    pub fn libraries_by_name(&self) -> BTreeMap<Vec<u8>, Vec<u8>> {
        let named = |code: &[u8]| Some((libraries::name(code).ok()?, code.to_vec()));
        (self.state.keyspace.store.functions())
            .filter_map(named)
            .collect()
    }

    /// The commands that make the definitions of indexes, with their databases.
    pub fn index_commands(&self) -> Vec<(usize, Vec<Vec<u8>>)> {
        let (store, mut all) = (&self.state.keyspace.store, Vec::new());
        for db in 0..store.databases().len() {
            for (_, module) in definitions::all(store) {
                all.extend((module.commands)(store, db).into_iter().map(|it| (db, it)));
            }
        }
        all
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
