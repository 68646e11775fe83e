//! The story of a run: what happened, as events in the order of their time.

mod faults;
mod filter;
mod recorder;
mod timeline;

pub use filter::Filter;
pub(crate) use recorder::Recorder;
pub use timeline::timeline;

use crate::checkers::Violation;
use crate::faults::Fault;
use crate::history::Op;
use crate::network::ConnRef;
use crate::time::Micros;
use std::fmt;

/// Something that happened. It is displayed as one line.
#[derive(Clone, Debug)]
pub struct Event {
    /// When it happened or began.
    pub at: Micros,
    /// What it was.
    pub what: What,
}

/// The kinds of events.
#[derive(Clone, Debug)]
pub enum What {
    /// A fault began.
    Fault {
        /// The fault.
        fault: Fault,
        /// The nodes that it struck.
        nodes: Vec<u16>,
        /// The connection that it struck, if only one.
        connection: Option<ConnRef>,
    },
    /// A node wrote this line to its log.
    Log(u16, String),
    /// A node sent something to another one.
    Message(Message),
    /// Something else happened to a node.
    Note(u16, String),
    /// A client began an operation.
    Operation(Op),
    /// The world entered the phase with this name.
    Phase(String),
    /// A node's role, epoch or slots changed.
    State(u16, State),
    /// An invariant was seen broken.
    Violation(Violation),
}

/// A packet of the cluster bus, or what one write to another connection between nodes has sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The sender.
    pub from: u16,
    /// The receiver.
    pub to: u16,
    /// The message's connection.
    pub connection: ConnRef,
    /// When the receiver's process had read it, if ever.
    pub read_at: Option<Micros>,
    /// The type of the packet, the name of the command, `reply` or `data`.
    pub kind: String,
    /// What it says.
    pub text: String,
}

/// What a node is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct State {
    /// The node's role.
    pub role: Role,
    /// The config epoch of a cluster's primary.
    pub epoch: Option<u64>,
    /// The node's slots, or whom it follows or names; may be empty.
    pub detail: String,
}

/// The role of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The node's process does not run.
    Down,
    /// The node loads its data.
    Loading,
    /// The node is a primary.
    Primary,
    /// The node is a replica.
    Replica,
    /// The node is a Sentinel.
    Sentinel,
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>12.6} ", self.at as f64 / 1e6)?;
        match &self.what {
            What::Fault {
                fault, connection, ..
            } => {
                write!(f, "fault: {fault}")?;
                connection.map_or(Ok(()), |connection| write!(f, " (#{connection})"))
            }
            What::Log(node, line) => write!(f, "n{node} │ {line}"),
            What::Message(message) => {
                let Message {
                    from,
                    to,
                    connection,
                    kind,
                    text,
                    ..
                } = message;
                write!(f, "n{from} → n{to} #{connection}: {kind} {text} ")?;
                match message.read_at {
                    Some(at) => write!(f, "(read after {})", Span(at - self.at)),
                    None => f.write_str("(never read)"),
                }
            }
            What::Note(node, text) => write!(f, "n{node} {text}"),
            What::Operation(op) => {
                write!(f, "c{} → n{}", op.client, op.node)?;
                op.conn
                    .map_or(Ok(()), |connection| write!(f, " #{connection}"))?;
                write!(f, ": {} → {}", op.request(), op.result())?;
                op.ended
                    .map_or(Ok(()), |at| write!(f, " after {}", Span(at - self.at)))
            }
            What::Phase(name) => write!(f, "phase {name}"),
            What::State(node, state) => write!(f, "n{node} is {state}"),
            What::Violation(violation) => write!(f, "✗ {} is broken", violation.invariant),
        }
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.role {
            Role::Down => "down",
            Role::Loading => "loading",
            Role::Primary => "a primary",
            Role::Replica => "a replica",
            Role::Sentinel => "a Sentinel",
        })?;
        if !self.detail.is_empty() {
            write!(f, " {}", self.detail)?;
        }
        self.epoch
            .map_or(Ok(()), |epoch| write!(f, " in epoch {epoch}"))
    }
}

/// Microseconds, displayed in the unit that suits them.
struct Span(u64);

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            us @ ..1_000 => write!(f, "{us} µs"),
            us @ ..1_000_000 => write!(f, "{:.1} ms", us as f64 / 1e3),
            us => write!(f, "{:.2} s", us as f64 / 1e6),
        }
    }
}
