//! What ends a run. The texts that scripts may look for are those of `redis-benchmark`.

use crate::connection;
use crate::resp::ProtocolError;
use crate::target::Address;
use reprise_tls::words;
use std::io;

/// Why the tool exits with code 1.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The options cannot be followed.
    #[error("{0}")]
    Input(String),
    /// No connection was made.
    #[error(transparent)]
    Connect(connection::Error),
    /// A connection has ended, or what came on it is no reply.
    #[error("Error: {0}")]
    Connection(connection::Error),
    /// More replies came than requests were sent.
    #[error("Error: The server sent a reply that no request asked for")]
    ExtraReply,
    /// An error reply in a test.
    #[error("Error from server: {0}")]
    Reply(String),
    /// An error reply in a test of a cluster.
    #[error("Error from server {0}: {1}")]
    NodeReply(Address, String),
    /// The password is wrong or missing.
    #[error("Node {0} replied with error:\n{1}")]
    Denied(Address, String),
    /// The node does not tell the other nodes.
    #[error(
        "Cluster node {0} replied with error:\n{1}\nFailed to fetch cluster configuration from {0}"
    )]
    NoCluster(Address, String),
    /// Too few primaries have slots; this is their number.
    #[error("Invalid cluster: {0} node(s).")]
    TooFewNodes(usize),
    /// An error with one of two servers that are compared.
    #[error("{0}: {1}")]
    Compared(Address, Box<Error>),
    /// The system refuses a thread, a poll or a timer.
    #[error("Error: {}", words(.0))]
    System(io::Error),
    /// The results cannot be written.
    #[error("Error writing the output: {}", words(.0))]
    Output(io::Error),
}

impl From<connection::Error> for Error {
    fn from(error: connection::Error) -> Error {
        match error {
            connection::Error::Connect { .. } => Error::Connect(error),
            connection::Error::Server(reply) => Error::Reply(reply),
            _ => Error::Connection(error),
        }
    }
}

impl From<ProtocolError> for Error {
    fn from(error: ProtocolError) -> Error {
        Error::Connection(error.into())
    }
}
