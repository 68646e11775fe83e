//! The migrations that are ordered here, and the [series] in which they wait for each other.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use crate::cluster::node::NodeId;
use crate::cluster::series;
use crate::cluster::slots::SlotSet;
use crate::random::Random;

/// The series that can go on. They are not saved: a name must not be given twice.
pub(crate) struct Orders {
    pub series: Vec<Series>,
    pub random: Random,
}

pub(crate) struct Series {
    /// The last order of the series, with the slots of all.
    pub last: Order,
    pub state: State,
    /// The migrations that have not begun. Some may have been cancelled.
    pub waiting: VecDeque<NodeId>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    /// All that have begun have succeeded.
    Ready,
    Running(NodeId),
    /// This migration has failed, so no later name may be used.
    Broken(NodeId),
}

impl Orders {
    pub(crate) fn new(seed: [u8; 32]) -> Orders {
        Orders {
            series: Vec::new(),
            random: Random::new(seed, "migrations"),
        }
    }

    /// A migration has ended.
    pub(crate) fn on_end(&mut self, id: NodeId, has_succeeded: bool) {
        let mut all = self.series.iter_mut();
        if let Some(series) = all.find(|one| one.state == State::Running(id)) {
            series.state = match has_succeeded {
                true => State::Ready,
                false => State::Broken(id),
            };
        }
    }

    /// Whether a migration has yet to begin.
    pub(crate) fn has_waiting(&self, id: NodeId) -> bool {
        (self.series.iter()).any(|one| one.waiting.binary_search(&id).is_ok())
    }

    /// Whether the wait of some migration is over.
    pub(crate) fn can_continue(&self) -> bool {
        let is_due = |one: &Series| !matches!(one.state, State::Running(_));
        (self.series.iter()).any(|one| is_due(one) && !one.waiting.is_empty())
    }

    /// Gives an order the next name of a series that fits, and lets it wait there; whether there was one.
    pub(crate) fn append(&mut self, order: &mut Order) -> bool {
        let fits = |one: &&mut Series| {
            !matches!(one.state, State::Broken(_))
                && (one.last.source, one.last.target) == (order.source, order.target)
                && !one.last.slots.overlaps(&order.slots)
        };
        let series = self.series.iter_mut().find(fits);
        let Some((id, series)) = series.and_then(|one| Some((series::next(one.last.id)?, one)))
        else {
            return false;
        };
        (order.id, series.last.id) = (id, id);
        series.last.slots.unite(&order.slots);
        series.waiting.push_back(id);
        true
    }
}

/// A user and its password.
pub(crate) type Login = [Vec<u8>; 2];

/// What is to move.
#[derive(Clone, Debug)]
pub(crate) struct Order {
    pub id: NodeId,
    pub slots: SlotSet,
    pub source: NodeId,
    pub target: NodeId,
    /// The user and password for the target, instead of `masteruser` and `masterauth`.
    pub login: Option<Login>,
}
