//! How a former primary points out changes to a former replica, whose recording does not say who has made them.
//!
//! A change lies between the same replication offsets on both. After a failover or a restart other changes can have these
//! offsets, too, so a mark also has a hash of what is written.
//!
//! ```text
//! marks := first-time (hash end length)*        numbers as in the change log; one mark for each target of a change
//! ```

use crate::failure::Result;
use crate::request::Request;
use crate::select::{Selector, is_from_primary, label_of, may_see};
use reprise_engine::changes::wire::{Malformed, Reader, put_number};
use reprise_engine::resp::Output;
use reprise_record::past::{Filter, Found, Order, Past, Point, Target};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// At least as much as the journal adds to an effect or a change: SELECT; MULTI and EXEC.
const WRAPPING_BYTES: u64 = 32;

#[derive(Default)]
pub struct Marks {
    /// A hash, the offset at which the change ends, and one at which it has not begun. In order.
    all: Vec<(u32, u64, u64)>,
    first_us: Option<u64>,
}

impl Marks {
    pub fn add(&mut self, bytes: &[u8]) -> Result {
        let mut reader = Reader(bytes);
        let mut read = || -> std::result::Result<(), Malformed> {
            let first_us: u64 = reader.number()?;
            self.first_us = Some(first_us.min(self.first_us.unwrap_or(u64::MAX)));
            while !reader.0.is_empty() {
                let (hash, end, len): (u32, u64, u64) =
                    (reader.number()?, reader.number()?, reader.number()?);
                self.all.push((hash, end, end.saturating_sub(len)));
            }
            Ok(())
        };
        read().map_err(|_| "ERR Invalid MARKS")?;
        self.all.sort();
        Ok(())
    }

    /// When the first of the changes was made, by its primary's clock.
    pub fn first_us(&self) -> Option<u64> {
        self.first_us
    }

    /// Whether a change that came from a primary is marked.
    pub fn has(&self, found: &Found<'_>) -> bool {
        let offset = found.change.offset;
        let is_marked = |target| {
            let wanted = hash(target);
            let at = self
                .all
                .partition_point(|it| (it.0, it.1) < (wanted, offset));
            (self.all.get(at)).is_some_and(|&(hash, _, start)| hash == wanted && start < offset)
        };
        !self.all.is_empty() && found.targets().into_iter().any(is_marked)
    }
}

fn hash(target: Target<'_>) -> u32 {
    match target {
        Target::Key(key) => xxh3_64_with_seed(key.name, key.db as u64) as u32,
        _ => 0,
    }
}

/// `UNDO MARKS`. Its numbers and times are of all matching changes, its marks of those that clients have made here.
pub fn answer(past: &Past, request: &Request<'_>, out: &mut Output) -> Result {
    let (selector, all) = (Selector::new(request), Filter::default());
    let choice = selector.choose(past)?;
    let mut previous = 0;
    past.changes(
        &all,
        Point::Start,
        choice.from,
        Order::Newest,
        &mut |found| {
            previous = found.change.offset;
            false
        },
    )?;
    let (mut marks, mut changes, mut times, mut undo) = (Vec::new(), 0, None, None);
    past.changes(&all, choice.from, Point::End, Order::Oldest, &mut |found| {
        let change = found.change;
        let before = std::mem::replace(&mut previous, change.offset);
        if !choice.has(found) {
            return true;
        }
        changes += 1;
        times.get_or_insert([change.unix_us; 2])[1] = change.unix_us;
        if is_from_primary(change) {
            return true;
        }
        undo = label_of(change).map(Vec::from);
        let lengths = change
            .effects
            .iter()
            .map(|it| it.request.len() as u64 + WRAPPING_BYTES);
        let most = lengths.sum::<u64>() + WRAPPING_BYTES;
        let len = change
            .offset
            .checked_sub(before)
            .map_or(most, |len| len.min(most));
        if marks.is_empty() {
            put_number(&mut marks, change.unix_us);
        }
        let targets = found.targets().into_iter();
        for target in targets.filter(|it| len > 0 && may_see(&request.question.rights, *it)) {
            for number in [hash(target).into(), change.offset, len] {
                put_number(&mut marks, number);
            }
        }
        true
    })?;
    let mut map = crate::describe::Map::new(out, 5);
    map.text("marks", Some(&marks[..]).filter(|it| !it.is_empty()));
    map.number("changes", Some(changes));
    map.number("first", times.map(|it| it[0]));
    map.number("last", times.map(|it| it[1]));
    map.text("undo", undo);
    Ok(())
}
