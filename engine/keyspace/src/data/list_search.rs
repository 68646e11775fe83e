//! Commands that search a list for an element: LINSERT, LPOS and LREM.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::collection::{Reading, delete_if_empty, edit, edit_counted, find, of, read};
use super::context::Data;
use super::draw::negatable_integer;
use super::error::{CommandError, Outcome};
use super::limits::list_limits;
use super::list::{at_least, len, make_room_for};
use super::long;
use super::pace::{BYTES_PER_UNIT, Pace, at_once};
use crate::config::NotifyEvents;
use crate::resp::Output;
use crate::store::{Key, Place};
use crate::value::list::chunk::Needle;
use crate::value::list::{End, List, Sweep};

/// A search may compare this many elements for each unit of a step before it is worth going on in steps: that takes less than
/// a millisecond, and writes to the list need not wait in a queue.
const COMPARED_PER_UNIT: usize = 2;

/// What a search looks for: the options of LPOS.
#[derive(Clone, Copy)]
struct Search {
    from: End,
    /// RANK: the number of matches to pass over.
    skip: usize,
    /// COUNT: the number of further matches with which the search ends.
    wanted: usize,
    /// MAXLEN: the number of elements after which the search ends.
    max_compared: usize,
}

/// How far a [`Search`] has come.
#[derive(Default)]
struct Progress {
    compared: usize,
    matches: usize,
}

impl Search {
    /// For the first `wanted` matches.
    fn first(wanted: usize, from: End) -> Search {
        Search {
            from,
            skip: 0,
            wanted,
            max_compared: usize::MAX,
        }
    }

    /// Parses the options of LPOS; also returns whether there is a COUNT.
    fn parse(mut args: &[&[u8]]) -> Result<(Search, bool), CommandError> {
        let (mut search, mut has_count) = (Search::first(1, End::Front), false);
        let or_all = |n| if n == 0 { usize::MAX } else { n };
        while let [word, rest @ ..] = args {
            let [value, rest @ ..] = rest else {
                return Err(CommandError::SYNTAX);
            };
            args = rest;
            if word.eq_ignore_ascii_case(b"rank") {
                let rank = negatable_integer(value)?;
                if rank == 0 {
                    return Err(CommandError::fixed(
                        "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... \
                         or use negative to start from the end of the list",
                    ));
                }
                search.from = if rank < 0 { End::Back } else { End::Front };
                search.skip = usize::try_from(rank.unsigned_abs() - 1).unwrap_or(usize::MAX);
            } else if word.eq_ignore_ascii_case(b"count") {
                search.wanted = or_all(at_least(value, 0, "ERR COUNT can't be negative")?);
                has_count = true;
            } else if word.eq_ignore_ascii_case(b"maxlen") {
                search.max_compared = or_all(at_least(value, 0, "ERR MAXLEN can't be negative")?);
            } else {
                return Err(CommandError::SYNTAX);
            }
        }
        Ok((search, has_count))
    }

    /// Compares up to `budget` more elements, fewer if they are long, and calls `found` with the index of each wanted
    /// match. Returns whether the search has ended.
    fn go_on(
        &self,
        (list, element): (&List, &[u8]),
        at: &mut Progress,
        budget: usize,
        mut found: impl FnMut(usize),
    ) -> bool {
        let (needle, len) = (Needle::new(element), list.len());
        let (last, enough) = (
            len.min(self.max_compared),
            self.skip.saturating_add(self.wanted),
        );
        let count = (budget / weight(list)).max(1).min(last - at.compared);
        list.visit(at.compared, count, self.from, |entry| {
            if needle.is(entry) {
                at.matches += 1;
                match self.from {
                    _ if at.matches <= self.skip => {}
                    End::Front => found(at.compared),
                    End::Back => found(len - 1 - at.compared),
                }
            }
            at.compared += 1;
            at.matches < enough
        });
        at.matches == enough || at.compared == last
    }

    /// The rest of the search, in steps.
    async fn finish(
        &self,
        of: (&List, &[u8]),
        mut at: Progress,
        pace: &mut Pace,
        mut found: impl FnMut(usize),
    ) {
        let left = of.0.len().min(self.max_compared) - at.compared;
        pace.announce(left * weight(of.0)).await;
        while !self.go_on(of, &mut at, pace.left(), &mut found) {
            pace.end_step().await;
        }
    }
}

/// How many short elements an average one of this list counts for.
fn weight(list: &List) -> usize {
    1 + list.content_bytes() / BYTES_PER_UNIT / list.len().max(1)
}

/// How many short elements can be compared in a step of `units` units.
fn budget(units: usize) -> usize {
    units.saturating_mul(COMPARED_PER_UNIT)
}

/// A [long edit](long::edit) that adds or removes elements; returns how many, or `None` if it has to be prepared.
fn resize_in_steps(
    d: &mut Data<'_>,
    key: Key<'_>,
    place: Place,
    change: impl AsyncFnOnce(&mut List, &mut Pace) + 'static,
) -> Option<usize> {
    let before = len(d, place);
    d.counted(|d| {
        let is_done = long::edit(d, key, place, true, change);
        let changes = len(d, place).abs_diff(before);
        (is_done.then_some(changes), changes)
    })
}

/// `LINSERT key BEFORE|AFTER pivot element`. <https://redis.io/commands/linsert/>
pub fn linsert(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let behind = args[2].eq_ignore_ascii_case(b"after");
    if !behind && !args[2].eq_ignore_ascii_case(b"before") {
        return Err(CommandError::SYNTAX);
    }
    let key = d.first_key(args[1]);
    let Some(place) = find::<List>(d, key)? else {
        d.out.int(0);
        return Ok(());
    };
    make_room_for(d, key, place, args[4]);
    let (search, limits) = (Search::first(1, End::Front), list_limits(d.config));
    let list = of::<List>(d.value(place))?;
    let (mut at, mut pivot) = (Progress::default(), None);
    let budget = budget(d.write_units());
    let is_short = !long::is_prepared(d)
        && search.go_on((list, args[3]), &mut at, budget, |i| pivot = Some(i));
    let is_inserted = if !is_short {
        let (wanted, element): (Box<[u8]>, Box<[u8]>) = (args[3].into(), args[4].into());
        let insert = async move |list: &mut List, pace: &mut Pace| {
            let found = |index| pivot = Some(index);
            search.finish((list, &wanted), at, pace, found).await;
            if let Some(index) = pivot {
                list.insert(index + usize::from(behind), &element, &limits);
            }
        };
        let Some(inserted) = resize_in_steps(d, key, place, insert) else {
            return Ok(());
        };
        inserted > 0
    } else if let Some(index) = pivot {
        edit::<List, _>(d, key, Some(place), |list| {
            list.insert(index + usize::from(behind), args[4], &limits);
        });
        true
    } else {
        false
    };
    if !is_inserted {
        d.out.int(-1);
        return Ok(());
    }
    d.notify(NotifyEvents::LIST, "linsert", key.bytes);
    d.out.int(len(d, place) as i64);
    Ok(())
}

/// `LREM key count element`. <https://redis.io/commands/lrem/>
pub fn lrem(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let count = negatable_integer(args[2])?;
    let key = d.first_key(args[1]);
    let Some(place) = find::<List>(d, key)? else {
        d.out.int(0);
        return Ok(());
    };
    let end = if count < 0 { End::Back } else { End::Front };
    let most = match count {
        0 => usize::MAX,
        n => usize::try_from(n.unsigned_abs()).unwrap_or(usize::MAX),
    };
    let (list, limits) = (of::<List>(d.value(place))?, list_limits(d.config));
    let (before, budget) = (list.len(), budget(d.write_units()));
    // An item of a long queue is usually near the end at which the search begins.
    let ends_soon = || {
        let at = &mut Progress::default();
        count != 0 && Search::first(most, end).go_on((list, args[3]), at, budget, |_| {})
    };
    let removed = if long::is_prepared(d) || before * weight(list) > budget && !ends_soon() {
        let element: Box<[u8]> = args[3].into();
        let remove = async move |list: &mut List, pace: &mut Pace| {
            let mut sweep = Sweep::new(most);
            pace.announce(list.len() * weight(list)).await;
            while !list.sweep(&element, end, &mut sweep, pace.left(), &limits) {
                pace.end_step().await;
            }
            list.shrink(&limits);
        };
        let Some(removed) = resize_in_steps(d, key, place, remove) else {
            return Ok(());
        };
        removed
    } else {
        edit_counted(d, key, Some(place), |list: &mut List| {
            list.remove_equal(args[3], end, most, &limits);
            list.shrink(&limits);
            before - list.len()
        })
    };
    if removed > 0 {
        d.notify(NotifyEvents::LIST, "lrem", key.bytes);
        delete_if_empty::<List>(d, key, place);
    }
    d.out.int(removed as i64);
    Ok(())
}

/// `LPOS key element [RANK rank] [COUNT num-matches] [MAXLEN len]`. <https://redis.io/commands/lpos/>
pub fn lpos(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (search, has_count) = Search::parse(&args[3..])?;
    let budget = budget(d.read_units());
    let Reading { value, out, .. } = read::<List>(d, args[1])?;
    let (mut found, mut at) = (Vec::new(), Progress::default());
    let ends = |list| search.go_on((list, args[2]), &mut at, budget, |i| found.push(i));
    if value.is_none_or(ends) {
        at_once(reply_indexes(out, &found, has_count, &mut Pace::endless()));
        return Ok(());
    }
    let element: Box<[u8]> = args[2].into();
    long::reply_from(d, args[1], async move |list: &List, out, pace| {
        let add = |index| found.push(index);
        search.finish((list, &element), at, pace, add).await;
        reply_indexes(out, &found, has_count, pace).await;
    })
}

async fn reply_indexes(out: &mut Output, found: &[usize], as_array: bool, pace: &mut Pace) {
    if as_array {
        out.array(found.len());
    } else if found.is_empty() {
        out.null();
    }
    let reply = |out: &mut Output, index: &usize| out.int(*index as i64);
    pace.reply_each(out, found.len(), found.iter(), reply).await;
}
