//! The conditions of `EXEC`, as in Valkey 9.2. A transaction runs only if all of them hold.
//!
//! ```text
//! EXEC (IFEQ key value | IFNE key value | NX key | XX key)*
//! ```
//!
//! Their keys are those of EXEC's row, so permissions and slots are checked as for any command. Looking at them changes nothing.

use super::server_state::ServerState;
use crate::data::context::Text;
use crate::data::error::CommandError;
use crate::data::keys::ParsedKeys;
use crate::face::Now;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Test {
    Equal,
    Different,
    Absent,
    Present,
}

impl Test {
    /// The test that a word names, and the number of words that its condition has.
    fn named(word: &[u8]) -> Option<(Test, usize)> {
        let all = [
            ("ifeq", Test::Equal, 3),
            ("ifne", Test::Different, 3),
            ("nx", Test::Absent, 2),
            ("xx", Test::Present, 2),
        ];
        let found = (all.into_iter()).find(|(name, ..)| word.eq_ignore_ascii_case(name.as_bytes()));
        found.map(|(_, test, len)| (test, len))
    }
}

/// Whether this `EXEC` has conditions, or at least words in their place.
#[inline]
pub(crate) fn are_in(args: &[&[u8]]) -> bool {
    args.len() > 1
}

/// The keys of the conditions; `None` if those are invalid.
pub(crate) fn keys(args: &[&[u8]]) -> Option<ParsedKeys> {
    let (mut keys, mut at) = (ParsedKeys::new(), 1);
    while let Some(word) = args.get(at) {
        keys.push((at + 1..at + 2, 0));
        at += Test::named(word)?.1;
    }
    (at == args.len()).then_some(keys)
}

/// Whether all conditions hold in this database.
///
/// # Errors
/// They are invalid, or a value that is compared is no string.
#[cold]
pub(super) fn hold(
    state: &ServerState,
    db: usize,
    now: Now,
    args: &[&[u8]],
) -> Result<bool, CommandError> {
    let keys = keys(args).ok_or_else(|| match Test::named(args[1]) {
        Some(_) => CommandError::fixed("ERR invalid check condition syntax"),
        None => CommandError::fixed("ERR wrong number of arguments for 'exec' command"),
    })?;
    let store = &state.keyspace.store;
    for at in keys.into_iter().map(|(range, _)| range.start) {
        let (test, _) = Test::named(args[at - 1]).expect("it was parsed");
        let entry = (store.find(db, store.hasher().key(args[at])))
            .map(|place| store.entry(db, place))
            .filter(|entry| entry.deadline().is_none_or(|due| due >= now.unix_ms()));
        let holds = match (test, entry) {
            (Test::Absent | Test::Different, None) | (Test::Present, Some(_)) => true,
            (Test::Equal | Test::Present, None) | (Test::Absent, Some(_)) => false,
            (Test::Equal | Test::Different, Some(entry)) => {
                let is_equal = entry.read(|value| Text::of(value).map(|it| *it == *args[at + 1]));
                is_equal.ok_or(CommandError::WRONG_TYPE)? == (test == Test::Equal)
            }
        };
        if !holds {
            return Ok(false);
        }
    }
    Ok(true)
}
