//! Names the migrations that are ordered here, and lets them wait for each other in a [series] when there are many.
//!
//! A record stays in the ledger for two node timeouts at least, and each change journals all of them. Without series, a
//! script that moves slots one by one would get slower with each.

use alloc::collections::VecDeque;
use alloc::format;
use alloc::vec::Vec;

use super::reports::{self, Report};
use super::{Order, begin};
use crate::cluster::node::NodeId;
use crate::cluster::series;
use crate::cluster::slots::SlotSet;
use crate::exec::parts::Parts;
use crate::face::Now;
use crate::random::Random;

/// The series that can go on. They are not saved: a name must not be given twice.
pub(super) struct Orders {
    series: Vec<Series>,
    random: Random,
}

struct Series {
    /// Its last order, with the slots of all.
    last: Order,
    state: State,
    /// The migrations that have not begun. Some may have been cancelled.
    waiting: VecDeque<NodeId>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// All that have begun have succeeded.
    Ready,
    Running(NodeId),
    /// This one has not, so no later name may be used.
    Broken(NodeId),
}

impl Orders {
    pub fn new(seed: [u8; 32]) -> Orders {
        Orders {
            series: Vec::new(),
            random: Random::new(seed, "migrations"),
        }
    }

    /// A migration has ended.
    pub fn on_end(&mut self, id: NodeId, has_succeeded: bool) {
        let mut all = self.series.iter_mut();
        if let Some(series) = all.find(|one| one.state == State::Running(id)) {
            series.state = match has_succeeded {
                true => State::Ready,
                false => State::Broken(id),
            };
        }
    }

    /// Whether a migration has yet to begin.
    pub fn has_waiting(&self, id: NodeId) -> bool {
        (self.series.iter()).any(|one| one.waiting.binary_search(&id).is_ok())
    }

    /// Whether the wait of some migration is over.
    pub fn can_continue(&self) -> bool {
        let is_due = |one: &Series| !matches!(one.state, State::Running(_));
        (self.series.iter()).any(|one| is_due(one) && !one.waiting.is_empty())
    }

    /// Gives an order the next name of a series that fits, and lets it wait there; whether there was one.
    fn append(&mut self, order: &mut Order) -> bool {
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

/// Orders a migration, and returns its name.
pub(crate) fn order(
    parts: &mut Parts,
    now: Now,
    slots: SlotSet,
    source: NodeId,
    target: NodeId,
) -> NodeId {
    let remembered = parts.in_cluster().ledger().records().len() + parts.moves.jobs.len();
    let orders = &mut parts.moves.orders;
    let mut order = Order {
        id: NodeId::parse(&orders.random.hex40()).expect("40 hexadecimal digits"),
        slots,
        source,
        target,
    };
    let waits = orders.append(&mut order);
    if !waits && remembered >= parts.config.cluster_slot_migration_series_after as usize {
        order.id = series::first(order.id);
        orders.series.push(Series {
            last: order.clone(),
            state: State::Running(order.id),
            waiting: VecDeque::new(),
        });
    }
    let id = order.id;
    match waits {
        true => (parts.moves.reports).add(Report::new(order, now, None)),
        false => super::start(parts, now, order, None),
    }
    id
}

/// Begins the migrations whose turn it is, and forgets the series that are over.
pub(super) fn advance(parts: &mut Parts, now: Now) {
    for mut series in core::mem::take(&mut parts.moves.orders.series) {
        while !matches!(series.state, State::Running(_))
            && let Some(id) = series.waiting.pop_front()
        {
            if let State::Broken(earlier) = series.state {
                let why = format!("it waited for migration {earlier}, which has not succeeded");
                reports::finish(parts, now, id, Err(why));
            } else if let Some(report) = parts.moves.reports.running(id) {
                let order = report.order.clone();
                begin(parts, order);
                series.state = State::Running(id);
            }
        }
        let goes_on = match series.state {
            State::Ready => parts.in_cluster().ledger().get(series.last.id).is_some(),
            State::Running(_) => true,
            State::Broken(_) => false,
        };
        parts.moves.orders.series.extend(goes_on.then_some(series));
    }
}
