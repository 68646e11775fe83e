//! Whether two values are equal. The order of members does not matter.

use alloc::vec::Vec;

use reprise_keyspace::data::pace::BYTES_PER_UNIT;

use crate::value::{PathStep, Value, View};
use crate::work::{LimitError, Work};

/// When numbers are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Numbers {
    ByValue,
    /// No integer equals a float.
    ByKindAndValue,
}

pub(crate) async fn are_equal<'a, 'b>(
    mut a: Value<'a>,
    mut b: Value<'b>,
    numbers: Numbers,
    work: &mut Work,
) -> Result<bool, LimitError> {
    let mut open = Vec::new();
    loop {
        let (is_alike, units) = match (a.view(), b.view()) {
            (View::Number(a), View::Number(b)) if numbers == Numbers::ByValue => {
                (a.compare(b).is_eq(), 1)
            }
            (View::String(a), View::String(b)) => {
                (a == b, 1 + a.size().min(b.size()) / BYTES_PER_UNIT)
            }
            (View::Array, View::Array) | (View::Object, View::Object) => {
                open.push((a.items(), b.items(), b));
                (a.len() == b.len(), a.lookup_units() + b.lookup_units())
            }
            (a, b) => (a == b, 1),
        };
        work.spend(units).await?;
        if !is_alike {
            return Ok(false);
        }
        (a, b) = loop {
            let Some((items, others, parent)) = open.last_mut() else {
                return Ok(true);
            };
            let Some((item, other)) = items.next().zip(others.next()) else {
                open.pop();
                continue;
            };
            let Some(name) = item.name.filter(|name| other.name != Some(*name)) else {
                break (item.value, other.value);
            };
            work.spend(parent.lookup_units() + name.size() / BYTES_PER_UNIT)
                .await?;
            match parent.follow(PathStep::Name(name)) {
                Some((_, other)) => break (item.value, other.value),
                None => return Ok(false),
            }
        };
    }
}
