//! Shows a run of several nodes as one web page that needs no other file and no network.
//!
//! Fill in a [`Timeline`] and call [`Timeline::write_html`]:
//!
//! ```
//! use reprise_timeline::{Lane, Mark, Role, State, Timeline};
//!
//! let state = State { from_us: 0, role: Role::Primary, epoch: Some(1), text: "slots 0-16383".into() };
//! let timeline = Timeline {
//!     title: "Seed 7".into(),
//!     lanes: vec![Lane { name: "n0".into(), states: vec![state] }],
//!     marks: vec![Mark { at_us: 1_500_000, lane: Some(0), text: "a write is lost".into(), is_violation: true }],
//!     ..Timeline::default()
//! };
//! let mut page = Vec::new();
//! timeline.write_html(&mut page)?;
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! Times are in microseconds, and the lists may be in any order. An end of [`u64::MAX`] means that something lasts beyond the
//! end of the run. Lanes are named by their index in [`Timeline::lanes`]. Any text is safe: the page never treats it as markup.

mod data;
mod html;

use std::io::{self, BufWriter, Write};

/// All that the page shows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Timeline {
    /// The heading of the page.
    pub title: String,
    /// Lines below the heading, such as the command that repeats the run.
    pub notes: Vec<String>,
    /// How times are shown.
    pub clock: Clock,
    /// The nodes, from top to bottom.
    pub lanes: Vec<Lane>,
    /// Faults.
    pub bands: Vec<Band>,
    /// Messages between nodes.
    pub arrows: Vec<Arrow>,
    /// What clients asked for.
    pub operations: Vec<Operation>,
    /// Log lines, events and broken promises.
    pub marks: Vec<Mark>,
}

impl Timeline {
    /// Writes the page. `out` needs no buffer of its own.
    ///
    /// # Errors
    ///
    /// Those of `out`; and [`io::ErrorKind::InvalidInput`], before anything is written, if an index names no lane.
    pub fn write_html(&self, out: impl Write) -> io::Result<()> {
        self.check_lanes()?;
        let mut out = BufWriter::new(out);
        html::write(self, &mut out)?;
        out.flush()
    }

    fn check_lanes(&self) -> io::Result<()> {
        let count = self.lanes.len();
        let mut used = (self
            .bands
            .iter()
            .flat_map(|band| band.lanes.iter().copied()))
        .chain(self.arrows.iter().flat_map(|arrow| [arrow.from, arrow.to]))
        .chain(self.operations.iter().map(|operation| operation.lane))
        .chain(self.marks.iter().filter_map(|mark| mark.lane));
        match used.find(|&lane| lane >= count) {
            Some(lane) => Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                format!("the timeline refers to lane {lane}, but has {count} lanes"),
            )),
            None => Ok(()),
        }
    }
}

/// What times count from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Clock {
    /// The start of the run. Times are shown as seconds.
    #[default]
    SinceStart,
    /// The Unix epoch. Times are shown as date and time in UTC.
    Unix,
}

/// A node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lane {
    /// A short name, such as `n3` or an address.
    pub name: String,
    /// What the node was, over time.
    pub states: Vec<State>,
}

/// What a node is, until its next state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct State {
    /// When the state begins.
    pub from_us: u64,
    /// Gives the colour.
    pub role: Role,
    /// Gives the shade of the colour.
    pub epoch: Option<u64>,
    /// Shown after the role and the epoch, such as `of n0`. May be empty.
    pub text: String,
}

/// What a node does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The node accepts writes.
    Primary,
    /// The node follows a primary.
    Replica,
    /// The node watches other nodes.
    Sentinel,
    /// The node runs, but does not serve yet.
    Starting,
    /// The node does not run.
    Down,
}

/// A fault that lasts for a time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Band {
    /// When the fault begins.
    pub from_us: u64,
    /// When the fault ends.
    pub until_us: u64,
    /// The nodes that it concerns; all, if this is empty.
    pub lanes: Vec<usize>,
    /// What the fault is.
    pub text: String,
}

/// A message from one node to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Arrow {
    /// The sender's lane.
    pub from: usize,
    /// The receiver's lane.
    pub to: usize,
    /// When the message was sent.
    pub sent_us: u64,
    /// When the message arrived. May be before `sent_us`, if the nodes' clocks differ.
    pub received_us: u64,
    /// The kind of message, such as `PING`. The page has a switch for each kind, so there should be few.
    pub kind: String,
    /// What the message says. May be empty.
    pub text: String,
}

/// A client's request, from its sending to its reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The node that was asked.
    pub lane: usize,
    /// When the request was sent.
    pub from_us: u64,
    /// When the reply came, or the client gave up.
    pub until_us: u64,
    /// Who asked.
    pub client: String,
    /// The keys that it names.
    pub keys: Vec<String>,
    /// The request.
    pub text: String,
    /// The reply, or why there was none.
    pub result: String,
    /// Whether the request took effect.
    pub outcome: Outcome,
}

/// What a client knows about its request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The request was executed.
    Done,
    /// The request was not executed.
    Refused,
    /// The request may have been executed: there was no reply.
    Unknown,
}

/// Something that happens at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mark {
    /// When the event happens.
    pub at_us: u64,
    /// The node, if it concerns only one.
    pub lane: Option<usize>,
    /// What happens. The list shows the first line, the details all lines.
    pub text: String,
    /// Whether this is a broken promise. The page opens with the first one selected.
    pub is_violation: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_without_a_lane_is_refused_before_anything_is_written() {
        let timeline = Timeline {
            lanes: vec![Lane::default()],
            marks: vec![Mark {
                at_us: 0,
                lane: Some(1),
                text: String::new(),
                is_violation: false,
            }],
            ..Timeline::default()
        };
        let mut out = Vec::new();
        let error = timeline.write_html(&mut out).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidInput);
        assert!(out.is_empty());
    }

    #[test]
    fn an_error_at_the_last_byte_is_reported() {
        let mut page = Vec::new();
        Timeline::default().write_html(&mut page).unwrap();
        let error = Timeline::default().write_html(&mut page[1..]).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::WriteZero);
    }
}
