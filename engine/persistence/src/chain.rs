//! Disk operations that depend on each other: each is sent when the previous one succeeded, and the first failure
//! ends the chain.
//!
//! Crash safety depends on this order, and the list that is passed in shows it in one place.

use super::outbox::{Answer, Outbox, Ticket};
use alloc::collections::VecDeque;
use reprise_base::face::{DiskError, DiskRequest};

/// A chain of disk operations; each step has a name for error messages.
#[derive(Debug)]
pub(super) struct Chain<S> {
    steps: VecDeque<(S, DiskRequest)>,
    current: Option<S>,
}

/// What an answer means for the chain.
#[derive(Debug)]
pub(super) enum Progress<S> {
    Going,
    Done,
    Failed(S, DiskError),
}

impl<S: Copy> Chain<S> {
    /// Starts with the first of `steps`, which must not be empty.
    pub(crate) fn start(
        steps: impl IntoIterator<Item = (S, DiskRequest)>,
        ticket: Ticket,
        outbox: &mut Outbox,
    ) -> Chain<S> {
        let mut chain = Chain {
            steps: steps.into_iter().collect(),
            current: None,
        };
        chain.advance(ticket, outbox);
        chain
    }

    /// The step in flight.
    pub(crate) fn current(&self) -> Option<S> {
        self.current
    }

    /// Handles the answer to the current step and sends the next.
    pub(crate) fn on_disk(
        &mut self,
        result: &Answer,
        ticket: Ticket,
        outbox: &mut Outbox,
    ) -> Progress<S> {
        if let (Err(error), Some(step)) = (result, self.current) {
            self.steps.clear();
            return Progress::Failed(step, error.clone());
        }
        self.advance(ticket, outbox);
        if self.current.is_none() {
            Progress::Done
        } else {
            Progress::Going
        }
    }

    fn advance(&mut self, ticket: Ticket, outbox: &mut Outbox) {
        self.current = self.steps.pop_front().map(|(step, request)| {
            outbox.disk(request, ticket);
            step
        });
    }
}
