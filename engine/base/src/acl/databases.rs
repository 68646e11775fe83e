//! The databases that a selector permits (`db=`, `alldbs`, `resetdbs`), as Valkey 9.1 has them.

use alloc::string::ToString;
use alloc::vec::Vec;

use super::rule::RuleError;

/// A database that a command uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DatabaseUse {
    /// Index of the argument that names it; 0 if it is the client's database, or all of them.
    pub at: usize,
    /// The database's number; `None` if the command uses all databases.
    pub number: Option<u32>,
}

/// The permitted databases.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Databases {
    /// All of them, at first.
    #[default]
    All,
    /// The databases with these numbers, in ascending order.
    Listed(Vec<u32>),
}

impl Databases {
    /// Whether all databases are permitted.
    pub(crate) fn is_all(&self) -> bool {
        *self == Databases::All
    }

    /// The first use that is not permitted.
    pub(crate) fn first_denied(&self, uses: &[DatabaseUse]) -> Option<DatabaseUse> {
        let Databases::Listed(allowed) = self else {
            return None;
        };
        let denied = |each: &&DatabaseUse| {
            each.number
                .is_none_or(|number| allowed.binary_search(&number).is_err())
        };
        uses.iter().find(denied).copied()
    }

    /// The databases of a rule `db=0,1`, given the text after `=`.
    ///
    /// # Errors
    /// It is not a list of numbers, or one is too great.
    pub(crate) fn parse(list: &[u8]) -> Result<Databases, RuleError> {
        let numbers: Result<Vec<u32>, RuleError> = list.split(|&b| b == b',').map(number).collect();
        let mut numbers = numbers?;
        numbers.sort_unstable();
        numbers.dedup();
        Ok(Databases::Listed(numbers))
    }

    /// The rule that permits these databases: `alldbs`, `db=…`, or nothing if there are none.
    pub(crate) fn rule(&self) -> Vec<u8> {
        match self {
            Databases::All => b"alldbs".to_vec(),
            Databases::Listed(numbers) if numbers.is_empty() => Vec::new(),
            Databases::Listed(numbers) => {
                let numbers: Vec<_> = numbers.iter().map(u32::to_string).collect();
                [b"db=", numbers.join(",").as_bytes()].concat()
            }
        }
    }
}

fn number(word: &[u8]) -> Result<u32, RuleError> {
    let word = word.trim_ascii_start();
    let (negative, digits) = match word {
        [b'-', digits @ ..] => (true, digits),
        [b'+', digits @ ..] => (false, digits),
        digits => (false, digits),
    };
    if digits.is_empty() || !digits.iter().all(u8::is_ascii_digit) {
        return Err(RuleError::Syntax);
    }
    let number = core::str::from_utf8(digits)
        .ok()
        .and_then(|digits| digits.parse().ok());
    number
        .filter(|&number| number <= i32::MAX as u32 && !(negative && number > 0))
        .ok_or(RuleError::DatabaseRange)
}
