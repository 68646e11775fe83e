//! The limit on the memory of one aggregation.

use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::{BYTES_PER_UNIT, Pace};

use crate::expression::Value;

/// An aggregation may hold this much in groups, in rows to be sorted, and in its results.
pub(crate) const HELD_BYTES_MAX: usize = 1 << 30;

const TOO_LARGE: CommandError =
    CommandError::fixed("SEARCH_LIMIT_OVER The aggregation needs more than 1 GB of memory");

/// The values of a row, by slot.
pub(crate) type Row = alloc::vec::Vec<Value>;

/// Counts what an aggregation holds.
#[derive(Default)]
pub(crate) struct Held {
    bytes: usize,
    allowance: Allowance,
}

impl Held {
    /// The count for a part of the aggregation that has this allowance.
    pub(crate) fn within(allowance: &Allowance) -> Held {
        Held {
            bytes: 0,
            allowance: allowance.part(),
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// What the allowance can still give.
    pub(crate) fn left(&self) -> usize {
        self.allowance.left()
    }

    pub(crate) fn add(&mut self, bytes: usize) -> Outcome {
        self.bytes = self.bytes.saturating_add(bytes);
        self.allow(0)
    }

    /// Checks that there is room for `bytes` bytes beside what it holds.
    pub(crate) fn allow(&mut self, bytes: usize) -> Outcome {
        match self.bytes.saturating_add(bytes) {
            all @ ..=HELD_BYTES_MAX => self.allowance.grow_to(all),
            _ => Err(TOO_LARGE),
        }
    }

    pub(crate) fn remove(&mut self, bytes: usize) {
        self.bytes -= bytes;
    }
}

pub(crate) fn memory_of(values: &[Value]) -> usize {
    (values.iter().map(Value::memory)).fold(size_of::<Row>(), usize::saturating_add)
}

/// Counts `units`, and the work of copying or comparing `bytes` bytes.
pub(crate) async fn spend(pace: &mut Pace, units: usize, bytes: usize) {
    pace.spend(units + bytes / BYTES_PER_UNIT).await;
}

/// Frees a row, whose lists may be long.
pub(crate) async fn free(mut values: Row, pace: &mut Pace) {
    while let Some(value) = values.pop() {
        if let Value::List(list) = value
            && let Some(list) = alloc::rc::Rc::into_inner(list)
        {
            values.extend(list.items);
        }
        pace.spend(1).await;
    }
}
