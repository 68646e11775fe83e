//! The questions of HISTORY and UNDO. The engine has no files, so it hands them to the runtime as
//! `Effect::History`.

mod rights;

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use crate::face::Now;
pub use rights::Rights;

/// Work for the part of the runtime that reads the recording.
#[derive(Clone, Debug)]
#[must_use]
pub enum Task {
    /// Answer with `Input::Answer`.
    Ask(Box<Question>),
    /// The client with this id no longer waits for its answer.
    Cancel(u64),
    /// The plan with this id is no longer needed.
    EndPlan(String),
}

/// A HISTORY or UNDO command that only the recording can answer.
#[derive(Clone, Debug)]
pub struct Question {
    /// The id of the client that waits.
    pub client: u64,
    /// The command's name in the table, such as `history|key`.
    pub command: &'static str,
    /// The command's arguments.
    pub args: Vec<Vec<u8>>,
    /// The id of the plan that the command makes or reads. For a new plan, writes are noted from now on.
    pub plan: String,
    /// The client's database.
    pub db: usize,
    /// Whether the reply is to be in RESP3.
    pub resp3: bool,
    /// What the client may see and do.
    pub rights: Rights,
    /// The time of the command.
    pub now: Now,
    /// Whether the server is a node of a cluster.
    pub in_cluster: bool,
    /// Whether changes are being recorded, so that the files lack none of the latest.
    pub is_recorded: bool,
}
