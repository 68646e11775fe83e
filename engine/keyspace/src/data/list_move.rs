//! LMOVE, RPOPLPUSH and LMOVEM, which move elements from one list to another. Their blocking forms are in
//! `list_blocking.rs`.

use alloc::vec::Vec;

use super::collection::{delete_if_empty, edit, find, of};
use super::context::Data;
use super::error::{CommandError, Outcome};
use super::limits::list_limits;
use super::list::{at_least, len};
use super::texts::Texts;
use crate::config::NotifyEvents;
use crate::store::Key;
use crate::value::list::{End, List};
use crate::value::number::ItoaBuffer;

/// Most elements in one journalled LPUSH or RPUSH.
const MAX_PUSHED: usize = 1024;

/// What is moved, and where to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Move {
    /// The end of the source from which elements are popped.
    pub from: End,
    /// The end of the destination to which they are pushed.
    pub to: End,
    /// How many to move at most.
    count: usize,
    /// EXACTLY: move nothing if the source has fewer.
    exactly: bool,
    /// BULK: the elements keep their order. Otherwise each is pushed before the next one is popped, which reverses them
    /// if both ends are the same.
    bulk: bool,
}

impl Move {
    /// A move of a single element.
    pub(crate) fn one(from: End, to: End) -> Move {
        Move {
            from,
            to,
            count: 1,
            exactly: false,
            bulk: false,
        }
    }

    /// Parses `LEFT|RIGHT LEFT|RIGHT` and `[COUNT count|EXACTLY count OBO|BULK]`.
    ///
    /// # Errors
    /// A syntax error, or the number is not positive.
    pub(crate) fn parse(ends: &[&[u8]], amount: &[&[u8]]) -> Result<Move, CommandError> {
        let one = Move::one(
            super::list::parse_end(ends[0])?,
            super::list::parse_end(ends[1])?,
        );
        let [selector, count, order] = amount else {
            return match amount {
                [] => Ok(one),
                _ => Err(CommandError::SYNTAX),
            };
        };
        let exactly = selector.eq_ignore_ascii_case(b"exactly");
        let bulk = order.eq_ignore_ascii_case(b"bulk");
        if !(exactly || selector.eq_ignore_ascii_case(b"count"))
            || !(bulk || order.eq_ignore_ascii_case(b"obo"))
        {
            return Err(CommandError::SYNTAX);
        }
        Ok(Move {
            count: at_least(count, 1, "ERR count should be greater than 0")?,
            exactly,
            bulk,
            ..one
        })
    }

    /// How many elements to move from a list of `len`; `None` if there are not enough.
    fn count_from(&self, len: usize) -> Option<usize> {
        let enough = len > 0 && (!self.exactly || len >= self.count);
        enough.then_some(self.count.min(len))
    }

    /// The first `count` elements to pop, in the order that they will have in the destination.
    fn read(&self, list: &List, count: usize) -> Texts {
        let order_of_popping = match self.bulk {
            true => self.from == End::Front,
            false => self.to == End::Back,
        };
        let (start, end) = match order_of_popping {
            true => (0, self.from),
            false => (list.len() - count, self.from.opposite()),
        };
        let mut texts = Texts::default();
        list.visit(start, count, end, |element| {
            texts.push(element);
            true
        });
        texts
    }

    /// Journals the move of `moved` as commands that Redis 7.0 has.
    pub(crate) fn journal(
        &self,
        d: &mut Data<'_>,
        source: &[u8],
        destination: &[u8],
        moved: &Texts,
    ) {
        let (effects, db) = (&mut d.keyspace.effects, d.db);
        if moved.len() == 1 {
            let ends = (self.from.name(), self.to.name());
            return effects.instead(db, &[b"LMOVE", source, destination, ends.0, ends.1]);
        }
        if source == destination && self.from == self.to {
            // Only the order of the elements at this end changes, if anything. (Popping all of them would delete the
            // key, and its expiry with it.)
            effects.nothing();
            let first = match self.from {
                End::Front => 0,
                End::Back => -(moved.len() as i64),
            };
            for (index, text) in (first..).zip(moved.iter()).filter(|_| !self.bulk) {
                effects.instead(db, &[b"LSET", source, &ItoaBuffer::new(index), text]);
            }
            return;
        }
        let words: Vec<&[u8]> = match self.to {
            End::Front => moved.iter().rev().collect(),
            End::Back => moved.iter().collect(),
        };
        for pushed in words.chunks(MAX_PUSHED) {
            let mut command = alloc::vec![self.to.push_command(), destination];
            command.extend_from_slice(pushed);
            effects.instead(db, &command);
        }
        let count = ItoaBuffer::new(moved.len() as i64);
        effects.instead(db, &[self.from.pop_command(), source, &count]);
    }
}

/// Moves elements. Returns them in the order that they have in the destination; `None` if the source has not enough.
///
/// # Errors
/// [`CommandError::WRONG_TYPE`].
pub(crate) fn move_elements(
    d: &mut Data<'_>,
    source: Key<'_>,
    destination: Key<'_>,
    m: &Move,
) -> Result<Option<Texts>, CommandError> {
    let place = find::<List>(d, source)?;
    let Some(count) = place.and_then(|place| m.count_from(len(d, place))) else {
        return Ok(None);
    };
    let found = find::<List>(d, destination)?;
    // The lookup of the destination may have deleted an expired key, which invalidates places.
    let Some(place) = d.keyspace.store.find(d.db, source) else {
        return Ok(None);
    };
    let moved = m.read(of::<List>(d.value(place))?, count);
    let limits = list_limits(d.config);
    let push = |list: &mut List| {
        list.make_room(count, moved.total_bytes(), &limits);
        match m.to {
            End::Front => (moved.iter().rev()).for_each(|text| list.push(m.to, text, &limits)),
            End::Back => (moved.iter()).for_each(|text| list.push(m.to, text, &limits)),
        }
    };
    d.counted(|d| {
        if source.bytes == destination.bytes {
            edit::<List, _>(d, source, Some(place), |list| {
                list.pop(m.from, count, &limits);
                push(list);
                list.shrink(&limits);
            });
        } else {
            edit::<List, _>(d, destination, found, push);
            // The insertion may have invalidated the place.
            if let Some(place) = d.keyspace.store.find(d.db, source) {
                edit::<List, _>(d, source, Some(place), |list| {
                    list.pop(m.from, count, &limits);
                    list.shrink(&limits);
                });
            }
        }
        ((), count)
    });
    d.notify(NotifyEvents::LIST, m.to.push_event(), destination.bytes);
    d.notify(NotifyEvents::LIST, m.from.pop_event(), source.bytes);
    if let Some(place) = d.keyspace.store.find(d.db, source) {
        delete_if_empty::<List>(d, source, place);
    }
    Ok(Some(moved))
}

fn move_one(d: &mut Data<'_>, args: &[&[u8]], from: End, to: End) -> Outcome {
    let (source, destination) = (d.first_key(args[1]), d.key(args[2]));
    match move_elements(d, source, destination, &Move::one(from, to))? {
        Some(moved) => d.out.bulk(moved.get(0)),
        None => d.out.null(),
    }
    Ok(())
}

/// `LMOVE source destination LEFT|RIGHT LEFT|RIGHT`. <https://redis.io/commands/lmove/>
pub fn lmove(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (from, to) = (
        super::list::parse_end(args[3])?,
        super::list::parse_end(args[4])?,
    );
    move_one(d, args, from, to)
}

/// `RPOPLPUSH source destination`. <https://redis.io/commands/rpoplpush/>
pub fn rpoplpush(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    move_one(d, args, End::Back, End::Front)
}

/// `LMOVEM source destination LEFT|RIGHT LEFT|RIGHT [COUNT count|EXACTLY count OBO|BULK]`.
/// <https://redis.io/commands/lmovem/>
pub fn lmovem(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let m = Move::parse(&args[3..5], &args[5..])?;
    let (source, destination) = (d.first_key(args[1]), d.key(args[2]));
    match move_elements(d, source, destination, &m)? {
        Some(moved) => {
            m.journal(d, args[1], args[2], &moved);
            reply(d, &moved);
        }
        None if m.exactly => d.out.null_array(),
        None => d.out.array(0),
    }
    Ok(())
}

/// Replies moved elements as an array.
pub(crate) fn reply(d: &mut Data<'_>, moved: &Texts) {
    d.out.array(moved.len());
    moved.iter().for_each(|text| d.out.bulk(text));
}
