//! L3 in a group: a server that runs answers each command in time, if only with an error.

use super::{Invariant, Violation};
use crate::history::History;
use crate::time::{Micros, SEC};
use std::collections::BTreeMap;
use std::ops::Range;

/// How long a client may take to notice that its connection has died with a machine.
const AFTERMATH_US: Micros = 4 * SEC;

/// The times in which a server could not answer.
#[derive(Debug, Default)]
pub(crate) struct Hangs {
    excuses: Vec<(u16, Range<Micros>)>,
}

impl Hangs {
    /// In this time a node does not run, or clients may not reach it.
    pub(crate) fn excuse(&mut self, node: u16, time: Range<Micros>) {
        self.excuses
            .push((node, time.start..time.end + AFTERMATH_US));
    }

    /// Looks for an operation that was the first on its connection for longer than this. Only `is_eager` clients count.
    pub(crate) fn judge(
        &self,
        history: &History,
        bound_us: Micros,
        is_eager: impl Fn(u16) -> bool,
    ) -> Option<Violation> {
        let mut last_ends = BTreeMap::new();
        let mut ops = history.ops.iter().filter(|op| is_eager(op.client));
        ops.find_map(|op| {
            let ended = op.ended?;
            let since = op
                .invoke
                .max(last_ends.insert(op.conn?, ended).unwrap_or(0));
            let excuses = |(node, time): &(u16, Range<Micros>)| {
                *node == op.node && time.start <= since + bound_us && since <= time.end
            };
            (ended > since + bound_us && !self.excuses.iter().any(excuses)).then(|| {
                let text = format!("no reply within {bound_us} µs: {}", op.describe());
                Violation::new(Invariant::RequestsEnd, ended, text)
            })
        })
    }
}
