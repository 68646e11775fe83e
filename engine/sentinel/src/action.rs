//! The actions that Sentinel returns, as plain data.

use alloc::string::String;
use bytes::Bytes;
use reprise_base::{ConnId, LogLevel, ProgramRequest};

/// An action. Execute all actions in order before the next input.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub enum Action {
    /// Open a connection; call `on_connected` or `on_closed` afterwards.
    Connect {
        /// The ID of the new connection, from the range given to [`super::Sentinel::new`].
        conn: ConnId,
        /// Host name or IP address.
        host: String,
        /// Port.
        port: u16,
    },
    /// Close a connection, without calling `on_closed`.
    Close {
        /// The connection.
        conn: ConnId,
    },
    /// Send requests. Every epoch and vote in them is durable already, unless its save has failed.
    Send {
        /// The connection.
        conn: ConnId,
        /// The requests.
        bytes: Bytes,
    },
    /// Write a log line.
    Log {
        /// Severity.
        level: LogLevel,
        /// The line.
        text: String,
    },
    /// Tell our own subscribers of an event.
    Publish {
        /// The event's kind, which is the channel.
        channel: &'static str,
        /// What the event is about.
        message: String,
    },
    /// Rewrite the configuration file with the lines of [`super::Sentinel::begin_save`], then call `on_saved` or
    /// `on_save_failed`.
    Save,
    /// The configuration file is durable up to this version, see [`super::Sentinel::version`].
    Saved {
        /// The version.
        version: u64,
    },
    /// The configuration file could not be written. It is retried; what has waited for it goes ahead.
    SaveFailed,
    /// Run a program, or stop one.
    Program(ProgramRequest),
    /// Exit at once (SENTINEL SIMULATE-FAILURE).
    Exit {
        /// The exit code.
        code: i32,
    },
}
