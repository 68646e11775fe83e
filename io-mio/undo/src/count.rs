//! `UNDO COUNT`: how many changes a plan would undo. By that the tool chooses among the recordings of a primary and its replicas.

use crate::describe::Map;
use crate::failure::Result;
use crate::request::Request;
use crate::select::Selector;
use reprise_engine::resp::Output;
use reprise_record::past::{Order, Past, Point};

pub(crate) fn answer(past: &Past, request: &Request<'_>, out: &mut Output) -> Result {
    let selector = Selector::new(request);
    let (choice, filter) = (selector.choose(past)?, selector.by_target());
    let (mut changes, mut times_us) = (0, None);
    past.changes(
        &filter,
        choice.from,
        Point::End,
        Order::Oldest,
        &mut |found| {
            if choice.has(found) {
                let unix_us = found.change.unix_us;
                changes += 1;
                times_us.get_or_insert([unix_us; 2])[1] = unix_us;
            }
            true
        },
    )?;
    let mut map = Map::new(out, 3);
    map.number("changes", Some(changes));
    map.number("first", times_us.map(|it| it[0]));
    map.number("last", times_us.map(|it| it[1]));
    Ok(())
}
