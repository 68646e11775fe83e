//! Why a command fails, and where that is printed: redis-cli has most errors on standard output.

use super::arguments::Endpoint;
use super::console::{self, say};
use crate::connection;

/// The result of anything that can end a command.
pub(crate) type Outcome<T = ()> = Result<T, Failure>;

/// Each of these ends the program with 1.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// An error reply.
    #[error("Node {node} replied with error:\n{reply}")]
    Refused { node: Endpoint, reply: String },
    /// No reply, or one that makes no sense.
    #[error("[ERR] Node {node}: {reason}")]
    Broken { node: Endpoint, reason: String },
    /// Lines for standard output.
    #[error("{0}")]
    Stdout(String),
    /// Lines for standard error.
    #[error("{0}")]
    Stderr(String),
    /// All has been said.
    #[error("failed")]
    Reported,
}

impl Failure {
    /// The failure for an error on the connection to this node.
    pub(crate) fn of(node: &Endpoint, error: connection::Error) -> Failure {
        let node = node.clone();
        match error {
            connection::Error::Server(reply) | connection::Error::Session { reply, .. } => {
                Failure::Refused { node, reply }
            }
            connection::Error::Connect { reason, .. } => {
                Failure::Stderr(format!("Could not connect to Redis at {node}: {reason}"))
            }
            other => Failure::Broken {
                node,
                reason: other.to_string(),
            },
        }
    }

    /// Whether this is an error reply with this text in it.
    pub(crate) fn says(&self, text: &str) -> bool {
        matches!(self, Failure::Refused { reply, .. } if reply.contains(text))
    }

    /// Prints it.
    pub(crate) fn report(&self) {
        match self {
            Failure::Stderr(text) => console::note(text),
            Failure::Reported => {}
            other => say!(Bad, "{other}"),
        }
    }
}

/// Success, or a failure that needs no more words.
pub(crate) fn succeed_if(condition: bool) -> Outcome {
    condition.then_some(()).ok_or(Failure::Reported)
}
