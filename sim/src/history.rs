//! What the clients sent and received, and which server answered: the input of the checkers.
//!
//! A *primary term* is the time in which one process was a primary with one history of data. A restart or a promotion
//! starts a new term, which continues its parent's data up to some point (its [`Fork`]). Terms form a tree; after a
//! split brain, two terms have the same parent.

use crate::checkers::linear::reads_only;
use crate::model::{Argv, keys_of};
use crate::network::ConnRef;
use crate::resharding::Shards;
use crate::resp::Reply;
use crate::time::Micros;
use std::collections::{BTreeMap, BTreeSet};

/// The [`Op::client`] of an operator.
pub(crate) const OPERATOR: u16 = u16::MAX;

/// The input of the checkers of client-visible behaviour.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// Operations in order of invocation.
    pub ops: Vec<Op>,
    /// Terms in order of their start: parents come before children.
    pub terms: Vec<PrimaryTerm>,
    /// The state of the node when it sent a reply; the bytes carry an index into this list.
    pub stamps: Vec<Stamp>,
    /// When the server closed its end of a connection: what was sent on it is not executed after that.
    pub server_closed: BTreeMap<ConnRef, Micros>,
    /// Terms and key groups: that primary may have deleted its copy of the group, which another one served.
    pub deleted_copies: BTreeSet<(usize, u16)>,
}

/// An operation: a command or a transaction on the keys of one group.
#[derive(Clone, Debug)]
pub struct Op {
    /// The client.
    pub client: u16,
    /// The operation's key group; the keys of a group share a slot.
    pub group: u16,
    /// One command, or the commands between MULTI and EXEC.
    pub cmds: Vec<Argv>,
    /// How they were sent.
    pub shape: Shape,
    /// When it was first sent.
    pub invoke: Micros,
    /// When the client knew the outcome: at the reply, or at the end of the connection.
    pub ended: Option<Micros>,
    /// How it ended.
    pub outcome: Outcome,
    /// The node to which it was sent last.
    pub node: u16,
    /// The connection on which it was sent last.
    pub conn: Option<ConnRef>,
    /// Index of the reply's [`Stamp`].
    pub stamp: u32,
}

/// How an operation's commands were sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Shape {
    /// As a single command.
    Single,
    /// In MULTI … EXEC.
    Transaction,
    /// In a script.
    Script,
    /// In MULTI … EXEC after WATCH and GET of a key.
    Guarded {
        /// The watched key.
        key: Vec<u8>,
        /// The reply to GET.
        seen: Option<Vec<u8>>,
    },
}

/// How an operation ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Answered: one reply for each command.
    Done(Vec<Reply>),
    /// Not answered yet.
    Pending,
    /// Not executed: refused with an error, or aborted by WATCH.
    Refused(Vec<u8>),
    /// The connection ended before the reply: it may or may not have been executed.
    Unknown,
}

/// The state of a node when it sent a reply.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stamp {
    /// Which node.
    pub node: u16,
    /// The node's term, or [`NO_TERM`](crate::checkers::primary_terms::NO_TERM) if it was no primary.
    pub term: u32,
    /// The node's replication offset; one more while there may be writes that have not moved it.
    pub offset: u64,
}

/// The time in which one process was a primary with one history of data.
#[derive(Clone, Debug)]
pub struct PrimaryTerm {
    /// The node.
    pub node: u16,
    /// The term's start.
    pub start: Micros,
    /// The term's end, if it is over.
    pub end: Option<Micros>,
    /// The term whose data it continues; `None` if it began empty.
    pub parent: Option<(u32, Fork)>,
    /// Terms whose data may still be in the node's files, because it replicated them earlier. Matters only for
    /// [`Fork::Anything`].
    pub held: Vec<u32>,
}

/// Which acknowledged operations of the parent a term may have lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fork {
    /// Any: the disk was lost or replaced by an older image, or `appendfsync` guarantees nothing.
    Anything,
    /// All: the node has no files.
    Everything,
    /// As with `Offset`, but none that was answered until a time: the parent had paused its writes for a failover.
    Handover {
        /// The parent's offset that the new primary had.
        offset: u64,
        /// When the pause may have ended.
        until: Micros,
    },
    /// None.
    Nothing,
    /// The operations answered when the parent's replication offset was greater than this.
    Offset(u64),
    /// The operations answered after this time.
    Time(Micros),
}

impl Fork {
    /// Whether an operation that was answered at `ended`, with its primary at the offset `reached`, may be lost.
    fn may_lose(self, ended: Micros, reached: u64) -> bool {
        match self {
            Fork::Anything | Fork::Everything => true,
            Fork::Handover { offset, until } => reached > offset && ended > until,
            Fork::Nothing => false,
            Fork::Offset(offset) => reached > offset,
            Fork::Time(moment) => ended > moment,
        }
    }
}

impl History {
    /// Adds a stamp unless it equals the last one; returns its index.
    pub(crate) fn stamp(&mut self, stamp: Stamp) -> u32 {
        if self.stamps.last() != Some(&stamp) {
            self.stamps.push(stamp);
        }
        self.stamps.len() as u32 - 1
    }

    /// This history as if one server had answered everything and never lost anything: what a cluster promises whose shards
    /// keep all that they acknowledge (M1). With `forwards`, an operation may have been executed by any node.
    ///
    /// Reads are left out while a shard has two primaries: the deposed one may still answer them.
    pub(crate) fn as_one_term(&self, shards: &Shards, forwards: bool) -> History {
        let mut rivalries = Vec::new();
        for (at, old) in self.terms.iter().enumerate() {
            let is_rival = |new: &&PrimaryTerm| {
                shards.of(new.node, new.start) == shards.of(old.node, old.start)
                    && new.node != old.node
            };
            for new in self.terms[at + 1..].iter().filter(is_rival) {
                let end = old
                    .end
                    .unwrap_or(Micros::MAX)
                    .min(new.end.unwrap_or(Micros::MAX));
                rivalries.extend((new.start < end).then_some((new.start, end)));
            }
        }
        let may_be_stale = |op: &Op| {
            let overlaps = |(start, end): &(Micros, Micros)| {
                op.invoke <= *end && op.ended.is_none_or(|at| at >= *start)
            };
            op.only_reads() && rivalries.iter().any(overlaps)
        };
        let anywhere = |op: &Op| Op {
            node: 0,
            stamp: 0,
            conn: op.conn.filter(|_| !forwards),
            ..op.clone()
        };
        History {
            ops: self
                .ops
                .iter()
                .filter(|op| !may_be_stale(op))
                .map(anywhere)
                .collect(),
            terms: vec![PrimaryTerm {
                node: 0,
                start: 0,
                end: None,
                parent: None,
                held: Vec::new(),
            }],
            stamps: vec![Stamp::default()],
            server_closed: self.server_closed.clone(),
            deleted_copies: BTreeSet::new(),
        }
    }

    /// Forgets what the clients have sent and learnt from this time on.
    pub(crate) fn cut_off(&mut self, at: Micros) {
        self.ops.retain(|op| op.invoke < at);
        for op in &mut self.ops {
            if matches!(op.outcome, Outcome::Done(_)) && op.ended >= Some(at) {
                op.outcome = Outcome::Unknown;
            }
        }
    }

    /// The term in which an operation was executed, if its reply shows that.
    ///
    /// A reply may wait for the disk, for replicas or for a slow reader while its node changes its role. A write is then
    /// from the node's only term in that time, if there is just one. A read may be from a replica, and stale.
    pub(crate) fn executed_in(&self, op: &Op) -> Option<usize> {
        if !matches!(op.outcome, Outcome::Done(_)) {
            return None;
        }
        let sent_in = self.stamps.get(op.stamp as usize)?.term as usize;
        if (self.terms.get(sent_in)).is_some_and(|term| term.start <= op.invoke) {
            return Some(sent_in);
        }
        let mut terms = self.terms_around(op).filter(|&term| term <= sent_in);
        let only = terms.next().filter(|_| terms.next().is_none());
        only.filter(|_| !op.only_reads())
    }

    /// Whether a term that continues the one of an operation may have lost it.
    pub(crate) fn may_lose(&self, op: &Op, fork: Fork) -> bool {
        let Some(term) = self.executed_in(op) else {
            return true;
        };
        // (An offset from after its term says nothing about it.)
        let stamp = self.stamps[op.stamp as usize];
        let offset = match stamp.term as usize == term {
            true => stamp.offset,
            false => u64::MAX,
        };
        fork.may_lose(self.due(op), offset)
    }

    /// The time after which an operation can no longer be executed.
    pub(crate) fn due(&self, op: &Op) -> Micros {
        let due = match op.outcome {
            Outcome::Done(_) => op.ended,
            _ => (op.conn).and_then(|conn| self.server_closed.get(&conn).copied()),
        };
        due.unwrap_or(Micros::MAX)
    }

    /// The terms in which an operation may have been executed.
    pub(crate) fn terms_of<'a>(&'a self, op: &'a Op) -> impl Iterator<Item = usize> + 'a {
        let certain = self.executed_in(op);
        let possible = certain.is_none().then(|| self.terms_around(op));
        certain.into_iter().chain(possible.into_iter().flatten())
    }

    /// The terms of an operation's node between its invocation and the time when it is due.
    fn terms_around<'a>(&'a self, op: &'a Op) -> impl Iterator<Item = usize> + 'a {
        let due = self.due(op);
        (0..self.terms.len()).filter(move |&index| {
            let term = &self.terms[index];
            term.node == op.node && term.start <= due && term.end.is_none_or(|end| end >= op.invoke)
        })
    }
}

impl Op {
    /// What an operator has just sent.
    pub(crate) fn of_operator(cmds: Vec<Argv>, now: Micros, node: u16, conn: ConnRef) -> Op {
        Op {
            client: OPERATOR,
            group: 0,
            cmds,
            shape: Shape::Single,
            invoke: now,
            ended: None,
            outcome: Outcome::Unknown,
            node,
            conn: Some(conn),
            stamp: 0,
        }
    }

    /// A command that node 0 has answered.
    #[cfg(test)]
    pub(crate) fn for_test(line: &str, time: std::ops::Range<Micros>, reply: Reply) -> Op {
        Op {
            client: 0,
            group: 0,
            cmds: vec![line.split(' ').map(Vec::from).collect()],
            shape: Shape::Single,
            invoke: time.start,
            ended: Some(time.end),
            outcome: Outcome::Done(vec![reply]),
            node: 0,
            conn: None,
            stamp: 0,
        }
    }

    /// Whether none of its commands changes anything.
    pub(crate) fn only_reads(&self) -> bool {
        self.cmds.iter().all(|argv| reads_only(argv))
    }

    /// The keys that its commands name, each once.
    pub fn keys(&self) -> BTreeSet<&[u8]> {
        self.cmds.iter().flat_map(|argv| keys_of(argv)).collect()
    }

    /// One line with its times, for the evidence of a violation.
    pub(crate) fn describe(&self) -> String {
        let seconds = |at: Micros| format!("{:.6}", at as f64 / 1e6);
        let (from, until) = (seconds(self.invoke), self.ended.map_or("…".into(), seconds));
        let (request, result) = (self.request(), self.result());
        let sender = match self.client {
            OPERATOR => "operator".into(),
            client => format!("c{client}"),
        };
        format!(
            "[{from} .. {until}] {sender} → n{}: {request} → {result}",
            self.node
        )
    }

    /// What was sent.
    pub(crate) fn request(&self) -> String {
        let line = |argv: &Argv| {
            argv.iter()
                .map(|arg| text(arg))
                .collect::<Vec<_>>()
                .join(" ")
        };
        let cmds = self.cmds.iter().map(line).collect::<Vec<_>>().join("; ");
        let shape = match &self.shape {
            Shape::Single => String::new(),
            Shape::Script => "EVAL ".into(),
            Shape::Transaction => "MULTI ".into(),
            Shape::Guarded { key, seen } => {
                let seen = seen.as_deref().map_or("nil".into(), text);
                format!("WATCH {}={seen} MULTI ", text(key))
            }
        };
        shape + &cmds
    }

    /// The replies, or why there are none.
    pub fn result(&self) -> String {
        match &self.outcome {
            Outcome::Done(replies) => replies.iter().map(show).collect::<Vec<_>>().join("; "),
            Outcome::Pending => "(pending)".into(),
            Outcome::Refused(why) => format!("(refused: {})", text(why)),
            Outcome::Unknown => "(unknown)".into(),
        }
    }
}

/// The beginning of a value, on one line.
fn text(bytes: &[u8]) -> String {
    let shown = bytes[..bytes.len().min(40)].escape_ascii();
    match bytes.len() {
        ..=40 => shown.to_string(),
        all => format!("{shown}…({all} bytes)"),
    }
}

/// A reply, on one line.
pub(crate) fn show(reply: &Reply) -> String {
    match reply {
        Reply::Nil => "nil".into(),
        Reply::Int(n) => n.to_string(),
        Reply::Bulk(bytes) | Reply::Simple(bytes) | Reply::Error(bytes) => text(bytes),
        Reply::Array(items) | Reply::Push(items) => {
            format!("[{}]", items.iter().map(show).collect::<Vec<_>>().join(" "))
        }
    }
}
