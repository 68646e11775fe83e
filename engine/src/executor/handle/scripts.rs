//! What the handle offers to scripts, which call commands and make other clients wait.

use alloc::boxed::Box;
use alloc::string::String;

use super::{Executor, Numbered};
use crate::acl::{self, Denied};
use crate::client::Session;
use crate::data::error::CommandError;
use crate::data::long::Allowed;
use crate::executor::delivery::Delivery;
use crate::executor::describe::ClientFacts;
use crate::executor::request::{self, Request};
use crate::executor::state::suspended::Suspended;
use crate::executor::table::Command;
use crate::executor::{blocking, execute, replies};
use crate::face::{ConnId, Now};
use crate::features::acl::permission::Audit;
use crate::features::cluster::compatibility::Sampling;
use crate::features::cluster::redirect::Routing;
use crate::features::cluster::{compatibility, redirect};
use crate::features::long_commands::interleaving::Interleaver;
use crate::features::long_commands::state::{Begun, KeptRequest};
use crate::features::long_commands::{LongWork, inner, interleaving, used_keys};
use crate::features::migrate::state::Transfers;
use crate::features::monitoring::logs::Ended;
use crate::features::monitoring::state::nested::Nested;
use crate::features::replication::demotion;
use crate::features::replication::state::own_keys::OwnKeys;
use crate::features::scripting::state::{Running, Scripts};
use crate::features::{pubsub, tracking};
use crate::persistence::WriteGate;

/// State.
impl Executor<'_, Scripts> {
    /// What other clients wait for: a script may be it, or a part of it.
    #[inline]
    pub(crate) fn suspended(&self) -> &Suspended {
        &self.0.suspended
    }

    #[inline]
    pub(crate) fn suspended_mut(&mut self) -> &mut Suspended {
        &mut self.0.suspended
    }

    /// The keys that a replica has written itself, which a script with rollback keeps aside.
    pub(crate) fn own_keys_mut(&mut self) -> &mut OwnKeys {
        &mut self.0.own_keys
    }

    /// The handle for a MIGRATE that a script calls.
    pub(crate) fn for_migrate(&mut self) -> Executor<'_, Transfers> {
        Executor::of(self.0)
    }

    /// A client's line of CLIENT LIST.
    pub(crate) fn client_line(&self, session: &Session, now: Now) -> String {
        ClientFacts!(self.0).client_line(session, now)
    }
}

/// The gates of a script's commands.
impl Executor<'_, Scripts> {
    /// Finds the command or subcommand that a request names.
    #[inline]
    pub(crate) fn find(&self, args: &[&[u8]]) -> Option<Numbered> {
        request::find(&self.0.index, args)
    }

    /// Checks a script's command against its user's permissions, and logs a denial.
    /// `caller` is the session of the script's client, while that is taken out.
    #[inline]
    pub(crate) fn check_permission(
        &mut self,
        running: &Running,
        caller: Option<&Session>,
        command: Numbered,
        args: &[&[u8]],
    ) -> Result<(), Denied> {
        let (session, start) = (&running.session, running.start);
        let clients = &self.0.sessions.clients;
        let client = |facts: &ClientFacts<'_>| match caller.or(clients.get(running.caller)) {
            Some(caller) => facts.client_line(caller, start),
            None => running.client.clone(),
        };
        let lua = acl::Context::Lua;
        Audit!(self.0).check(session, start, command, args, lua, Some(&client))
    }

    /// Counts a command that a cluster could not execute, if it belongs to the sample.
    pub(crate) fn sample_compatibility(
        &mut self,
        session: &Session,
        command: &Command,
        args: &[&[u8]],
    ) {
        compatibility::sample(&mut Sampling!(self.0), session, command, args);
    }

    /// Whether this server refuses writes as a replica, now or after the running transaction.
    #[inline]
    pub(crate) fn is_read_only(&self) -> bool {
        demotion::is_replica_or_about_to_be(self.0) && self.0.config.replica_read_only
    }

    /// Whether other members wait to hear from this server.
    #[inline]
    pub(crate) fn is_in_group(&self) -> bool {
        self.0.replication.group().is_active()
    }

    /// Why the disk allows no writes now.
    pub(crate) fn write_gate(&self) -> Option<WriteGate> {
        self.0.persistence.write_gate()
    }

    /// The error for a command whose keys this node does not serve.
    pub(crate) fn redirect(
        &self,
        session: &Session,
        now: Now,
        command: &'static Command,
        request: &Request<'_>,
    ) -> Option<CommandError> {
        redirect::redirect(&Routing!(self.0), session, now, command, request)
    }
}

/// Execution.
impl Executor<'_, Scripts> {
    /// Executes a script's command, and notes the keys that it uses. Returns what it has left to do in steps.
    #[inline(always)]
    pub(crate) fn call_nested(
        &mut self,
        running: &mut Running,
        (number, command): Numbered,
        args: &[&[u8]],
        allowed: Allowed,
    ) -> Option<Box<Begun>> {
        let state = &mut *self.0;
        let used = &mut state.suspended.used_by_scripts;
        let used_before = used.len();
        let request = Request {
            args,
            raw: None,
            command: Some((number, command)),
            first_hash: used_keys::add_command(used, state.keyspace.store.hasher(), command, args),
        };
        let session = &mut running.session;
        inner::before(
            &mut state.long,
            &mut state.keyspace,
            session.db,
            args,
            allowed,
        );
        execute::call(state, session, running.start, number, command, &request);
        let begun = inner::after(&mut state.keyspace, number, args)?;
        match begun.is_write() {
            true => state.suspended.used_by_scripts.truncate(used_before),
            false => state.running.nested.take_back(number),
        }
        Some(begun)
    }

    /// Publishes the keyspace events of a script's command.
    #[inline]
    pub(crate) fn after_nested(&mut self, now: Now) {
        replies::after_nested(self.0, now);
    }

    /// Suspends the script for a long write, and lets other clients' commands pass meanwhile.
    pub(crate) fn interleave(&mut self, now: Now, caller: ConnId, begun: Begun) {
        interleaving::begin(&mut Interleaver!(self.0), now, caller, begun);
    }

    /// Prepares a long write in steps; then `request` is executed again.
    pub(crate) fn prepare_write(
        &mut self,
        session: &mut Session,
        request: KeptRequest,
        write: Begun,
    ) {
        inner::prepare(&mut LongWork!(self.0), session, request, write);
    }

    /// Releases the reply that begins at `start` as that of a write, and unblocks the session.
    pub(crate) fn complete_write(&mut self, session: Box<Session>, start: u64) {
        replies::complete_write(self.0, session, start);
    }

    /// After a script that was suspended: tells subscribers, caches and blocked clients what it has changed.
    pub(crate) fn announce_changes(&mut self, now: Now) {
        if !self.0.keyspace.events.is_empty() {
            pubsub::publish_events(&mut Delivery!(self.0), None, now);
        }
        if self.0.keyspace.watches.tracking.any_due() {
            tracking::deliver(&mut Delivery!(self.0), None, now);
        }
        if self.0.keyspace.watches.waits.any_ready() {
            blocking::serve(self.0, now);
        }
    }

    /// Ends CLIENT CACHING and sends invalidations, as after any request.
    pub(crate) fn after_request(&mut self, session: &mut Session, now: Now, request: &Request<'_>) {
        execute::after_request(self.0, session, now, request);
    }
}

/// The times of scripts and of their commands.
impl Executor<'_, Scripts> {
    #[inline]
    pub(crate) fn nested(&mut self) -> &mut Nested {
        &mut self.0.running.nested
    }

    /// Gives the script's next command a step of its own, so that its time is measured.
    pub(crate) fn measure_next_command(&mut self) {
        let tracking = self.0.config.latency_tracking;
        (self.0.running.nested).set_apart(&mut self.0.stats, tracking);
    }

    /// Distributes the time of a step among the commands that scripts have called in it.
    #[inline]
    pub(crate) fn count_step_time(&mut self, micros: u64) {
        if !self.0.running.nested.is_empty() {
            let tracking = self.0.config.latency_tracking;
            (self.0.running.nested).settle(&mut self.0.stats, micros, tracking);
        }
    }

    /// Adds a client's script to the logs that have to remember it.
    pub(crate) fn record(&mut self, ended: &Ended<'_>, now: Now, conn: ConnId) {
        let client = self.0.sessions.clients.get(conn);
        ended.record(&mut self.0.logs, now, &self.0.config, client);
    }
}
