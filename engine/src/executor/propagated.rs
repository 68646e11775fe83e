//! Errors of commands that come from our primary or from a file. They succeeded there, so our data may differ from
//! now on: the error is logged and counted, and the process exits if `propagation-error-behavior` says so. Otherwise a
//! replica goes on as an incomplete one (`engine/replication/src/unapplied.rs`).

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;

use super::request::Request;
use super::server_state::{Conditions, PendingWork};
use super::state::view::view;
use super::table::{Command, flag};
use crate::client::{Session, alert};
use crate::cluster::Cluster;
use crate::config::{Config, PropagationErrorBehavior};
use crate::data::error::CommandError;
use crate::data::keyspace::Keyspace;
use crate::data::stats::Stats;
use crate::face::LogLevel;
use crate::persistence::Persistence;
use crate::replication::Replication;
use crate::resp::user_error;

/// Where a command came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    File,
    Primary,
}

impl Origin {
    /// The names of this server and of the command's source in Redis's log message.
    fn roles(self) -> (&'static str, &'static str) {
        match self {
            Origin::File => ("server", "AOF-loading-client"),
            Origin::Primary => ("replica", "master"),
        }
    }

    /// Whether the process exits if a command fails.
    fn ends_process(self, config: &Config) -> bool {
        use PropagationErrorBehavior::{Ignore, Panic, PanicOnReplicas};
        match (config.propagation_error_behavior, self) {
            (Ignore, _) | (PanicOnReplicas, Origin::File) => false,
            (Panic, Origin::File) => true,
            // (The data of a writable replica may differ anyway.)
            (Panic | PanicOnReplicas, Origin::Primary) => config.replica_read_only,
        }
    }
}

view! {
    /// What has to learn that a command of a primary or of a file has failed.
    pub(crate) struct Divergence {
        reads {
            cluster: Option<Box<Cluster>>,
            conditions: Conditions,
            config: Config,
            keyspace: Keyspace,
        }
        writes {
            pending: PendingWork,
            persistence: Persistence,
            replication: Replication,
            stats: Stats,
        }
    }
}

impl Divergence<'_> {
    /// Logs and counts a command's error, if the command came from a primary, a replica or a file.
    #[inline]
    pub(crate) fn note_error(
        &mut self,
        session: &Session,
        command: Option<&Command>,
        error: &CommandError,
    ) {
        // (Errors of commands within a script are left to the script.)
        if session.is(alert::TRUSTED) && !session.is_script() {
            let origin = match self.conditions.intersects(Conditions::LOADING) {
                true => Origin::File,
                false if self.conditions.intersects(Conditions::REPLICA) => Origin::Primary,
                // A session of this server's own, whose owner reads the reply.
                false => return,
            };
            self.log_error(origin.roles(), command, error);
            if is_from_primary(self.replication, self.cluster.as_deref()) {
                (self.replication).count_unapplied(|| describe(command, error));
            } else if origin == Origin::File && names_missing_database(error) {
                self.persistence.reject_load(format!(
                    "The append-only file uses a database that this server does not have. Nothing was changed. Start with the \
                     'databases' and 'cluster-enabled' that it was written with (now {} and {})",
                    self.keyspace.store.databases().len(),
                    if self.config.cluster_enabled { "yes" } else { "no" },
                ));
            }
        } else if session.is(alert::REPLICA) {
            self.log_error(("master", "replica"), command, error);
        }
    }

    #[cold]
    fn log_error(
        &mut self,
        (us, them): (&str, &str),
        command: Option<&Command>,
        error: &CommandError,
    ) {
        self.stats.unexpected_errors += 1;
        let text = format!(
            "== CRITICAL == This {us} is sending an error to its {them}: '{}' after processing the command '{}'",
            user_error(&error.0),
            command.map_or("<unknown>", |command| command.name),
        );
        self.pending.log(self.config, LogLevel::Warning, text);
    }

    /// The reason to exit after a command, if there is one. `errors_before` is the number of unexpected errors before it.
    #[inline]
    pub(crate) fn fatal_error(&self, origin: Origin, errors_before: u64) -> Option<String> {
        if self.stats.unexpected_errors == errors_before || !origin.ends_process(self.config) {
            return None;
        }
        let (us, them) = origin.roles();
        Some(format!(
            "This {us} ends because a command of its {them} failed (propagation-error-behavior)"
        ))
    }

    /// The reason to exit after a command of the primary, if it is a write that our files may never get.
    #[inline]
    pub(crate) fn fatal_disk_error(&self, request: &Request<'_>) -> Option<String> {
        if !self.conditions.intersects(Conditions::DISK_ERROR)
            || self.config.replica_ignore_disk_write_errors
        {
            return None;
        }
        (request.command).filter(|(_, command)| command.flags & flag::WRITE != 0)?;
        let why = self.persistence.write_gate()?.message();
        Some(format!(
            "Replica was unable to write command to disk, and ends (replica-ignore-disk-write-errors): {why}"
        ))
    }
}

/// Whether SELECT, MOVE, COPY or SWAPDB has failed for its database. What follows would land in another.
fn names_missing_database(error: &CommandError) -> bool {
    error.0 == CommandError::DB_INDEX.0 || error.0.ends_with(b"is not allowed in cluster mode")
}

/// Lets the transaction of a primary or a file go on without a command that could not be queued, since the source has
/// executed the others. Call it after each of their commands.
#[inline]
pub(crate) fn keep_transaction(session: &mut Session) {
    if let Some(multi) = &mut session.multi {
        multi.aborted = false;
    }
}

/// Whether this server follows a primary, or is a node of a cluster that will when its files are loaded.
pub(crate) fn is_or_starts_as_replica(
    replication: &Replication,
    cluster: Option<&Cluster>,
) -> bool {
    replication.following() || cluster.is_some_and(Cluster::is_replica)
}

/// Whether a trusted command is a primary's: on the link, or in a file that this server has written as a replica.
pub(crate) fn is_from_primary(replication: &Replication, cluster: Option<&Cluster>) -> bool {
    is_or_starts_as_replica(replication, cluster) || replication.has_unapplied()
}

/// A command and its error, without the arguments that the error for an unknown command shows.
fn describe(command: Option<&Command>, error: &CommandError) -> String {
    let error = String::from_utf8_lossy(&error.0);
    match command {
        Some(command) => format!("{}: {error}", command.name),
        None => error.split(", with args").next().unwrap_or("").into(),
    }
}
