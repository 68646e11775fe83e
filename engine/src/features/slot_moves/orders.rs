//! Names the migrations that are ordered here, and lets them wait for each other in a [series] when there are many.
//!
//! A record stays in the ledger for two node timeouts at least, and each change journals all of them. Without series, a
//! script that moves slots one by one would get slower with each.

use alloc::collections::VecDeque;
use alloc::format;

use super::context::Context;
use super::jobs::{begin, start};
use super::reports;
use super::state::move_orders::{Login, Order, Series, State};
use super::state::move_reports::Report;
use crate::cluster::node::NodeId;
use crate::cluster::series;
use crate::cluster::slots::SlotSet;
use crate::face::Now;

/// Orders a migration, and returns its name.
pub(crate) fn order(
    cx: &mut Context<'_>,
    now: Now,
    slots: SlotSet,
    source: NodeId,
    target: NodeId,
    login: Option<Login>,
) -> NodeId {
    let remembered = cx.cluster.ledger().records().len() + cx.moves.jobs.len();
    let orders = &mut cx.moves.orders;
    let mut order = Order {
        id: NodeId::parse(&orders.random.hex40()).expect("40 hexadecimal digits"),
        slots,
        source,
        target,
        login,
    };
    let waits = orders.append(&mut order);
    if !waits && remembered >= cx.config.cluster_slot_migration_series_after as usize {
        order.id = series::first(order.id);
        orders.series.push(Series {
            last: order.clone(),
            state: State::Running(order.id),
            waiting: VecDeque::new(),
        });
    }
    let id = order.id;
    match waits {
        true => (cx.moves.reports).add(Report::new(order, now, None)),
        false => start(cx, now, order, None),
    }
    id
}

/// Begins the migrations whose turn it is, and forgets the series that are over.
pub(super) fn advance(cx: &mut Context<'_>, now: Now) {
    for mut series in core::mem::take(&mut cx.moves.orders.series) {
        while !matches!(series.state, State::Running(_))
            && let Some(id) = series.waiting.pop_front()
        {
            if let State::Broken(earlier) = series.state {
                let why = format!("it waited for migration {earlier}, which has not succeeded");
                reports::finish(cx, now, id, Err(why));
            } else if let Some(report) = cx.moves.reports.running(id) {
                let order = report.order.clone();
                begin(cx, order);
                series.state = State::Running(id);
            }
        }
        let goes_on = match series.state {
            State::Ready => cx.cluster.ledger().get(series.last.id).is_some(),
            State::Running(_) => true,
            State::Broken(_) => false,
        };
        cx.moves.orders.series.extend(goes_on.then_some(series));
    }
}
