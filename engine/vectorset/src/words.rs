//! The arguments, errors and replies that several commands have.

use alloc::format;
use alloc::vec::Vec;

use reprise_base::resp::Output;
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::options::is;
use reprise_keyspace::data::string::integer;
use reprise_value::number::parse_f64;
use reprise_vector::{MAX_DIM, VectorSet};

pub(crate) const INVALID_VECTOR: CommandError =
    CommandError::fixed("ERR invalid vector specification");

/// The largest effort of a search that a client can ask for (EF).
pub(crate) const MAX_EFFORT: u64 = 1_000_000;

/// An integer option between 1 and `most`.
pub(crate) fn positive(word: &[u8], most: u64) -> Option<usize> {
    let number = u64::try_from(integer(word).ok()?).ok()?;
    (1..=most).contains(&number).then_some(number as usize)
}

/// Reads `FP32 blob` or `VALUES n x…` at the start of the words; returns the vector and the rest.
pub(crate) fn parse_vector<'a, 'b>(
    words: &'a [&'b [u8]],
) -> Result<(Vec<f32>, &'a [&'b [u8]]), CommandError> {
    let (vector, rest): (Option<Vec<f32>>, _) = match words {
        [word, blob, rest @ ..] if is(word, "fp32") => {
            let (numbers, odd) = blob.as_chunks();
            let vector = numbers.iter().map(|x| f32::from_le_bytes(*x)).collect();
            (odd.is_empty().then_some(vector), rest)
        }
        [word, count, rest @ ..] if is(word, "values") => {
            let count = positive(count, MAX_DIM as u64);
            let (numbers, rest) = count
                .and_then(|count| rest.split_at_checked(count))
                .ok_or(INVALID_VECTOR)?;
            let numbers = numbers.iter().map(|x| parse_f64(x).map(|x| x as f32));
            (numbers.collect(), rest)
        }
        _ => return Err(INVALID_VECTOR),
    };
    let vector = vector.filter(|vector| (1..=MAX_DIM).contains(&vector.len()));
    Ok((vector.ok_or(INVALID_VECTOR)?, rest))
}

pub(crate) fn wrong_dimension(got: usize, set: &VectorSet) -> CommandError {
    CommandError::text(format!(
        "ERR Vector dimension mismatch - got {got} but set has {}",
        set.shape().dim
    ))
}

pub(crate) fn wrong_input(got: usize, expected: usize) -> CommandError {
    CommandError::text(format!(
        "ERR Input dimension mismatch for projection - got {got} but projection expects {expected}"
    ))
}

/// A distance as clients get it: 1 for the same direction, 0 for the opposite one.
pub(crate) fn similarity(distance: f32) -> f64 {
    1.0 - f64::from(distance) / 2.0
}

/// Replies a text, or null.
pub(crate) fn reply_text(out: &mut Output, text: Option<&[u8]>) {
    match text {
        Some(text) => out.bulk(text),
        None => out.null(),
    }
}
