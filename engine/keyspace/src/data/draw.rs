//! The random choice of HRANDFIELD, SRANDMEMBER and ZRANDMEMBER.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::allowance::{Allowance, FRAMING_BYTES};
use super::context::Data;
use super::error::{CommandError, Outcome};
use super::pace::{BYTES_PER_UNIT, LOOKUP, Pace};
use super::string::integer;
use crate::client::limits::EXEMPT_OUTPUT;
use crate::random::Random;
use crate::resp::Output;
use crate::value::sample;

/// Limit on random draws with repetition (negative counts) in one reply that no output limit ends earlier.
const MAX_DRAWS: u64 = 1 << 24;

/// Parses an integer whose sign has a meaning of its own: the lowest one, which has no positive counterpart, is refused.
///
/// # Errors
/// With Redis's texts.
pub(crate) fn negatable_integer(arg: &[u8]) -> Result<i64, CommandError> {
    match integer(arg)? {
        i64::MIN => Err(CommandError::fixed(
            "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
        )),
        number => Ok(number),
    }
}

/// How many elements to choose.
#[derive(Clone, Copy, Debug)]
pub struct Draw {
    /// Number of elements; if they differ, the collection may have fewer.
    pub count: usize,
    /// Whether an element can be chosen more than once: the count was negative.
    pub repeats: bool,
    /// Whether values or scores are wanted, too.
    pub with_values: bool,
}

impl Draw {
    /// Parses `count [WITHVALUES]`; `option` is the name of the latter.
    ///
    /// # Errors
    /// With Redis's texts.
    pub(crate) fn parse(d: &Data<'_>, args: &[&[u8]], option: &[u8]) -> Result<Draw, CommandError> {
        let count = negatable_integer(args[0])?;
        let with_values = match &args[1..] {
            [] => false,
            [word] if word.eq_ignore_ascii_case(option) => true,
            _ => return Err(CommandError::SYNTAX),
        };
        if with_values && count.unsigned_abs() > i64::MAX as u64 / 2 {
            return Err(CommandError::fixed("ERR value is out of range"));
        }
        let repeats = count < 0;
        let count = match repeats {
            true => repeated_draws(d, count.unsigned_abs())?,
            false => usize::try_from(count).unwrap_or(usize::MAX),
        };
        Ok(Draw {
            count,
            repeats,
            with_values,
        })
    }

    /// How many elements the reply has, of a collection of `len`.
    pub fn replied(&self, len: usize) -> usize {
        match self.repeats {
            true => self.count,
            false => self.count.min(len),
        }
    }

    /// Takes the memory of a reply with repetitions, from `len` elements that have `memory` bytes. Their `lengths` are added
    /// up only if it may not fit.
    ///
    /// # Errors
    /// That of the allowance.
    pub fn take_memory(
        &self,
        allowance: &mut Allowance,
        (len, memory): (usize, usize),
        lengths: impl Iterator<Item = usize>,
    ) -> Outcome {
        /// The header of a short string, and its end.
        const HEADER_BYTES: usize = 8;
        if !self.repeats {
            return Ok(());
        }
        let strings = 1 + usize::from(self.with_values);
        let bytes = |all: usize, framing: usize| {
            (self.count).saturating_mul(all / len.max(1) + strings * framing)
        };
        match bytes(memory, FRAMING_BYTES) {
            at_most if at_most <= allowance.left() => allowance.take(at_most),
            _ => allowance.take(bytes(lengths.sum(), strings * HEADER_BYTES)),
        }
    }

    /// A generator for `Draw::in_steps`, if it takes more than `units` to draw from `len` elements that have `memory` bytes.
    pub fn long(
        &self,
        units: usize,
        (len, memory): (usize, usize),
        random: &mut Random,
    ) -> Option<Random> {
        let each = LOOKUP + memory / len.max(1) / BYTES_PER_UNIT;
        (self.replied(len).saturating_mul(each) > units).then(|| Random::new(random.seed(), "draw"))
    }

    /// Has `write` reply the elements that are drawn from `all`, which are `len`. `nth` finds one by its index, if the
    /// collection can do so quickly.
    pub(crate) async fn in_steps<T: Copy>(
        &self,
        mut random: Random,
        (all, len): (impl Iterator<Item = T>, usize),
        nth: Option<impl Fn(usize) -> Option<T>>,
        (out, pace): (&mut Output, &mut Pace),
        write: impl Fn(&mut Output, T),
    ) {
        let mut reply = |element: T| {
            let start = out.position();
            write(out, element);
            2 + (out.position() - start) as usize / BYTES_PER_UNIT
        };
        if !self.repeats {
            return distinct(self.count, &mut random, (all, len), nth, pace, reply).await;
        }
        let indexes = (0..self.count).map(|_| sample::below(len, random.word()));
        if let Some(nth) = nth {
            for element in indexes.filter_map(nth) {
                pace.spend(LOOKUP + reply(element)).await;
            }
            return;
        }
        let mut listed = Vec::with_capacity(len);
        for element in all {
            listed.push(element);
            pace.spend(2).await;
        }
        for index in indexes {
            pace.spend(1 + reply(listed[index])).await;
        }
    }

    /// Calls `emit` with `count` elements, of which each is chosen from all. `one` chooses an element by a random
    /// number; a packed collection has no random access, and gives all its elements instead.
    pub(crate) fn repeat<T: Copy>(
        &self,
        random: &mut Random,
        packed: Option<Vec<T>>,
        one: impl Fn(u64) -> Option<T>,
        emit: impl FnMut(T),
    ) {
        let draws = 0..self.count;
        match packed {
            Some(all) => draws
                .map(|_| all[random.below(all.len() as u64) as usize])
                .for_each(emit),
            None => draws.filter_map(|_| one(random.word())).for_each(emit),
        }
    }
}

/// Calls `emit` with `count` different elements of `all`, as `Draw::in_steps` takes them. It returns its units of work.
pub async fn distinct<T>(
    count: usize,
    random: &mut Random,
    (all, len): (impl Iterator<Item = T>, usize),
    nth: Option<impl Fn(usize) -> Option<T>>,
    pace: &mut Pace,
    mut emit: impl FnMut(T) -> usize,
) {
    let Some(nth) = nth.filter(|_| !sample::is_dense(len, count)) else {
        for (element, is_taken) in all.zip(sample::selection(len, count, || random.word())) {
            pace.spend(2 + if is_taken { emit(element) } else { 0 })
                .await;
        }
        return;
    };
    let mut chosen = BTreeSet::new();
    for top in len - count..len {
        sample::choose_up_to(&mut chosen, top, random.word());
        pace.spend(LOOKUP).await;
    }
    for element in chosen.into_iter().filter_map(nth) {
        pace.spend(LOOKUP + emit(element)).await;
    }
}

/// How many elements to draw for a negative count. Fewer than `wanted` only if the reply exceeds the client's output
/// buffer limit anyway: the client is disconnected then, and need not get the rest.
pub fn repeated_draws(d: &Data<'_>, wanted: u64) -> Result<usize, CommandError> {
    /// The fewest bytes that one element takes in a reply.
    const MIN_ELEMENT_BYTES: u64 = 6;
    let limits = &d.config.client_output_buffer_limit;
    let limit = match d.subscribed {
        true => limits.pubsub.hard_bytes,
        false => limits.normal.hard_bytes,
    };
    let draws = match (limit + EXEMPT_OUTPUT) / MIN_ELEMENT_BYTES + 1 {
        _ if wanted <= MAX_DRAWS => wanted,
        fatal if limit > 0 && !d.scripted && fatal <= MAX_DRAWS => fatal.min(wanted),
        _ => return Err(CommandError::fixed("ERR value is out of range")),
    };
    Ok(draws as usize)
}
