//! The handle by which a feature that executes commands uses the executor.
//!
//! The handle lets a feature pass the gates, execute and answer, and reach the keyspace, the sessions and the configuration. Of
//! the features' states it lends only the one in its type. `engine/tests/layers.rs` checks that these features do nothing
//! with [`ServerState`] but make a handle.

mod scripts;

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::marker::PhantomData;

use super::execute::Gated;
use super::gates::{self, Verdict};
use super::locks::Locking;
use super::request::Request;
use super::server_state::{Conditions, Process, ServerState};
use super::state::sessions::Sessions;
use super::table::{Command, Index};
use super::{execute, http, replies};
use crate::acl::{self, Acl, Denied};
use crate::client::{Holder, Session};
use crate::cluster::Cluster;
use crate::config::Config;
use crate::data::context::Data;
use crate::data::keyspace::Keyspace;
use crate::data::stats::Stats;
use crate::face::{ConnId, LogLevel, Now};
use crate::features::acl::permission::{Audit, Permissions};
use crate::features::memcached::state as memcached;
use crate::features::memory::evict;
use crate::features::memory::evict::Eviction;
use crate::features::migrate::state::Transfers;
use crate::features::recording::authors::Authors;
use crate::features::scripting::state::Scripts;
use crate::features::slot_moves::state::Moves;

/// A command with its number.
type Numbered = (usize, &'static Command);

/// The executor, as the feature sees it whose state is `Own`.
pub(crate) struct Executor<'a, Own>(&'a mut ServerState, PhantomData<Own>);

/// The state of a feature.
pub(crate) trait FeatureState {
    fn of(state: &ServerState) -> &Self;
    fn of_mut(state: &mut ServerState) -> &mut Self;
}

macro_rules! feature_states {
    ($($state:ty => $($field:ident).+;)*) => {
        $(impl FeatureState for $state {
            #[inline]
            fn of(state: &ServerState) -> &Self {
                &state.$($field).+
            }

            #[inline]
            fn of_mut(state: &mut ServerState) -> &mut Self {
                &mut state.$($field).+
            }
        })*
    };
}

feature_states! {
    memcached::State => memcached;
    Moves => moves;
    Scripts => scripts;
    Transfers => suspended.transfers;
}

/// State.
impl<'a, Own: FeatureState> Executor<'a, Own> {
    pub(crate) fn of(state: &'a mut ServerState) -> Self {
        Executor(state, PhantomData)
    }

    pub(crate) fn own(&self) -> &Own {
        Own::of(self.0)
    }

    pub(crate) fn own_mut(&mut self) -> &mut Own {
        Own::of_mut(self.0)
    }

    pub(crate) fn config(&self) -> &Config {
        &self.0.config
    }

    pub(crate) fn commands(&self) -> &Index {
        &self.0.index
    }

    pub(crate) fn acl(&self) -> &Acl {
        &self.0.acl
    }

    pub(crate) fn cluster(&self) -> Option<&Cluster> {
        self.0.cluster.as_deref()
    }

    pub(crate) fn keyspace(&self) -> &Keyspace {
        &self.0.keyspace
    }

    pub(crate) fn keyspace_mut(&mut self) -> &mut Keyspace {
        &mut self.0.keyspace
    }

    pub(crate) fn sessions(&self) -> &Sessions {
        &self.0.sessions
    }

    pub(crate) fn sessions_mut(&mut self) -> &mut Sessions {
        &mut self.0.sessions
    }

    pub(crate) fn stats(&self) -> &Stats {
        &self.0.stats
    }

    pub(crate) fn stats_mut(&mut self) -> &mut Stats {
        &mut self.0.stats
    }

    /// Whether one of these conditions holds.
    pub(crate) fn is(&self, conditions: Conditions) -> bool {
        self.0.is(conditions)
    }

    pub(crate) fn set(&mut self, condition: Conditions, on: bool) {
        self.0.set(condition, on);
    }

    pub(crate) fn log(&mut self, level: LogLevel, text: impl Into<String>) {
        self.0.log(level, text);
    }
}

/// Gates, execution and replies.
impl<Own> Executor<'_, Own> {
    /// Checks whether a command may be executed now.
    pub(crate) fn check_gates(
        &mut self,
        session: &mut Session,
        now: Now,
        command: Numbered,
        request: &Request<'_>,
    ) -> Verdict {
        gates::check(self.0, session, now, command, request)
    }

    /// Whether the session's user may execute a command. A denial is not logged.
    pub(crate) fn permits(
        &self,
        session: &Session,
        command: Numbered,
        args: &[&[u8]],
    ) -> Result<(), Denied> {
        Permissions!(self.0).check(session, command, args)
    }

    /// Evicts keys before a command. False if the memory is still over the limit and nothing is left to evict.
    pub(crate) fn make_room(&mut self, now: Now) -> bool {
        evict::make_room(&mut Eviction!(self.0), now)
    }

    /// Whether as many replicas are connected as writes need.
    pub(crate) fn has_enough_replicas(&self, now: Now) -> bool {
        self.0.replication.writes_allowed(now)
    }

    /// Executes, queues or refuses a command like a client's request.
    pub(crate) fn process(
        &mut self,
        session: &mut Session,
        now: Now,
        request: Request<'_>,
    ) -> Gated {
        execute::process(self.0, session, now, request)
    }

    /// Executes a command without gates.
    pub(crate) fn execute(
        &mut self,
        session: &mut Session,
        now: Now,
        (number, command): Numbered,
        request: &Request<'_>,
    ) {
        execute::execute(self.0, session, now, number, command, request);
    }

    /// Releases the reply that begins at `start`, sends messages, and serves the clients that were blocked on changed keys.
    pub(crate) fn after_command(&mut self, session: &mut Session, now: Now, start: u64) {
        execute::after_command(self.0, session, now, (start, None));
    }

    /// The context in which a session's commands use the data.
    pub(crate) fn data<'d>(&'d mut self, session: &'d mut Session, now: Now) -> Data<'d> {
        self.0.data(session, now, None)
    }

    /// Journals and signs the effects of the transaction or script that the session has begun with this command.
    pub(crate) fn close_effects(&mut self, session: &Session, command: &str) {
        Authors!(self.0).close_effects(session, command);
        self.0.sessions.batches.end_nested();
    }

    /// Journals and signs effects that a command has after its end.
    pub(crate) fn end_late_effects(&mut self, session: &Session, command: &str, db: usize) {
        Authors!(self.0).end_late_effects(session, command, db);
    }

    /// Answers and unblocks a session that was taken out. As after any write, the reply may wait for the disk and for
    /// replicas, and so does a `WAIT` that follows.
    pub(crate) fn answer_write(
        &mut self,
        mut session: Box<Session>,
        reply: impl FnOnce(&mut Session),
    ) {
        let start = session.out.position();
        reply(&mut session);
        session.last_offset = self.0.keyspace.journal.end();
        replies::complete_write(self.0, session, start);
    }
}

/// For memcached's requests, which are no commands but take their place.
impl Executor<'_, memcached::State> {
    pub(crate) fn process_facts(&self) -> &Process {
        &self.0.process
    }

    /// Checks a command against the permissions of the session's user, and logs a denial.
    pub(crate) fn check_permission(
        &mut self,
        session: &Session,
        now: Now,
        command: Numbered,
        args: &[&[u8]],
    ) -> Result<(), Denied> {
        let context = acl::Context::TopLevel;
        Audit!(self.0).check(session, now, command, args, context, None)
    }

    /// Runs `body` in place of the command's handler, and journals and counts it as that command.
    pub(crate) fn call_in_place(
        &mut self,
        session: &mut Session,
        now: Now,
        request: &Request<'_>,
        body: impl FnOnce(&mut Data<'_>),
    ) {
        execute::call_in_place(self.0, session, now, request, body);
    }

    /// Closes the connection of an HTTP client, with a warning.
    pub(crate) fn close_http(&mut self, session: &mut Session, now: Now) {
        http::close_http(
            &mut self.0.process,
            &mut self.0.pending,
            &self.0.config,
            session,
            now,
        );
    }
}

/// For MIGRATE, which makes other commands wait.
impl Executor<'_, Transfers> {
    /// Locks the keys of this client's transfer, or with `None` of a transaction's or script's.
    pub(crate) fn lock_keys(&mut self, client: Option<ConnId>, db: usize, keys: &[Vec<u8>]) {
        Locking!(self.0).lock(Holder::Transfer(client), db, keys);
    }

    /// Releases the keys of a transfer, and wakes the requests that wait for them.
    pub(crate) fn release_keys(&mut self, client: Option<ConnId>) {
        Locking!(self.0).release(Holder::Transfer(client));
    }

    /// Whether no command is executed, since files are read again.
    pub(crate) fn is_reloading(&self) -> bool {
        self.0.debug.reloading
    }
}
