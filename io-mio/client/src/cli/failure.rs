//! Why the tool, or one command at its prompt, ends early.

use super::output;
use crate::connection;
use std::process::ExitCode;

/// The result of anything that the tool does.
pub(crate) type Result<T = ()> = std::result::Result<T, Failure>;

/// See the module.
#[derive(Debug)]
pub(crate) enum Failure {
    /// A line for the user.
    Message(String),
    /// A command got no reply, or a mode got an error reply.
    Connection(connection::Error),
    /// The user knows already.
    Reported,
    /// Ctrl-C.
    Interrupted,
    /// Nobody reads the output any more, as after `| head`.
    OutputClosed,
}

impl Failure {
    /// The line for the user, if there is one.
    pub(crate) fn message(&self) -> Option<String> {
        use connection::Error::{Connect, Session};
        match self {
            Failure::Message(text) => Some(text.clone()),
            Failure::Connection(error @ (Connect { .. } | Session { .. })) => {
                Some(error.to_string())
            }
            Failure::Connection(error) => Some(format!("Error: {error}")),
            Failure::Reported | Failure::Interrupted | Failure::OutputClosed => None,
        }
    }

    /// Writes the message to stderr.
    pub(crate) fn report(&self) {
        if let Some(message) = self.message() {
            output::warn(message);
        }
    }

    /// Where a signal would end redis-cli, the code is the one that a shell shows for the signal.
    pub(crate) fn exit_code(&self) -> ExitCode {
        ExitCode::from(match self {
            Failure::Interrupted => 130,
            Failure::OutputClosed => 141,
            _ => 1,
        })
    }

    /// Whether a script goes on with its next line, on a new connection.
    pub(crate) fn is_passing(&self) -> bool {
        matches!(self, Failure::Connection(error) if !matches!(error, connection::Error::Protocol(_)))
    }

    /// Makes this failure one that ends a script.
    pub(crate) fn into_fatal(self) -> Failure {
        self.message().map_or(self, Failure::Message)
    }

    /// Puts `context` before an error reply, and leaves other errors as they are.
    pub(crate) fn refused(context: &str) -> impl FnOnce(connection::Error) -> Failure {
        move |error| match error {
            connection::Error::Server(reply) => format!("{context}: {reply}").into(),
            other => other.into(),
        }
    }

    /// Puts `context` before an error of the system.
    pub(crate) fn io(context: impl std::fmt::Display) -> impl FnOnce(std::io::Error) -> Failure {
        move |error| format!("{context}: {}", reprise_tls::words(&error)).into()
    }
}

impl From<connection::Error> for Failure {
    fn from(error: connection::Error) -> Failure {
        Failure::Connection(error)
    }
}

impl From<String> for Failure {
    fn from(text: String) -> Failure {
        Failure::Message(text)
    }
}

impl From<&str> for Failure {
    fn from(text: &str) -> Failure {
        Failure::Message(text.into())
    }
}
