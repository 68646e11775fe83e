//! Errors of commands that come from our primary or from a file. They succeeded there, so our data may differ from
//! now on: the error is logged and counted, and the process exits if `propagation-error-behavior` says so. Otherwise a
//! replica goes on as an incomplete one (`engine/replication/src/unapplied.rs`).

use alloc::format;
use alloc::string::String;

use super::request::Request;
use super::server_state::{Conditions, ServerState};
use super::table::{Command, flag};
use crate::client::{Session, alert};
use crate::config::{Config, PropagationErrorBehavior};
use crate::data::error::CommandError;
use crate::face::LogLevel;
use crate::resp::user_error;

/// Where a command came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    File,
    Primary,
}

impl Origin {
    /// The names of our side and of the other side in Redis's log message.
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

/// Logs and counts a command's error, if the command came from a primary, a replica or a file.
#[inline]
pub(crate) fn note_error(
    state: &mut ServerState,
    session: &Session,
    command: Option<&Command>,
    error: &CommandError,
) {
    // (Errors of commands within a script are left to the script.)
    if session.is(alert::TRUSTED) && !session.is_script() {
        let origin = match state.is(Conditions::LOADING) {
            true => Origin::File,
            false if state.is(Conditions::REPLICA) => Origin::Primary,
            // An import of keys, which reports its own failure.
            false => return,
        };
        log_error(state, origin.roles(), command, error);
        if is_from_primary(state) {
            (state.replication).count_unapplied(|| describe(command, error));
        } else if origin == Origin::File && names_missing_database(error) {
            state.persistence.reject_load(format!(
                "The append-only file uses a database that this server does not have. Nothing was changed. Start with the \
                 'databases' and 'cluster-enabled' that it was written with (now {} and {})",
                state.keyspace.store.databases().len(),
                if state.config.cluster_enabled { "yes" } else { "no" },
            ));
        }
    } else if session.is(alert::REPLICA) {
        log_error(state, ("master", "replica"), command, error);
    }
}

/// Whether SELECT, MOVE, COPY or SWAPDB has failed for its database. What follows would land in another.
fn names_missing_database(error: &CommandError) -> bool {
    error.0 == CommandError::DB_INDEX.0 || error.0.ends_with(b"is not allowed in cluster mode")
}

/// After a command of a primary or a file. If it could not be queued, its transaction goes on without it: the others
/// were executed there.
#[inline]
pub(crate) fn keep_transaction(session: &mut Session) {
    if let Some(multi) = &mut session.multi {
        multi.aborted = false;
    }
}

/// Whether a trusted command is a primary's: on the link, or in a file that this server has written as a replica.
pub(crate) fn is_from_primary(state: &ServerState) -> bool {
    state.is_or_starts_as_replica() || state.replication.has_unapplied()
}

/// A command and its error, without the arguments that the error for an unknown command shows.
fn describe(command: Option<&Command>, error: &CommandError) -> String {
    let error = String::from_utf8_lossy(&error.0);
    match command {
        Some(command) => format!("{}: {error}", command.name),
        None => error.split(", with args").next().unwrap_or("").into(),
    }
}

#[cold]
fn log_error(
    state: &mut ServerState,
    (us, them): (&str, &str),
    command: Option<&Command>,
    error: &CommandError,
) {
    state.stats.unexpected_errors += 1;
    let text = format!(
        "== CRITICAL == This {us} is sending an error to its {them}: '{}' after processing the command '{}'",
        user_error(&error.0),
        command.map_or("<unknown>", |command| command.name),
    );
    state.log(LogLevel::Warning, text);
}

/// The reason to exit after a command, if there is one. `errors_before` is the number of unexpected errors before it.
pub(crate) fn fatal_error(
    state: &ServerState,
    origin: Origin,
    errors_before: u64,
) -> Option<String> {
    if state.stats.unexpected_errors == errors_before || !origin.ends_process(&state.config) {
        return None;
    }
    let (us, them) = origin.roles();
    Some(format!(
        "This {us} ends because a command of its {them} failed (propagation-error-behavior)"
    ))
}

/// The reason to exit after a command of the primary, if it is a write that our files may never get.
#[inline]
pub(crate) fn fatal_disk_error(state: &ServerState, request: &Request<'_>) -> Option<String> {
    if !state.is(Conditions::DISK_ERROR) || state.config.replica_ignore_disk_write_errors {
        return None;
    }
    (request.command).filter(|(_, command)| command.flags & flag::WRITE != 0)?;
    let why = state.persistence.write_gate()?.message();
    Some(format!(
        "Replica was unable to write command to disk, and ends (replica-ignore-disk-write-errors): {why}"
    ))
}
