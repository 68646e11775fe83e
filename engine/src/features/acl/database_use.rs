//! Which databases a command uses, for the database rules of ACL.

use alloc::vec::Vec;

use crate::acl::DatabaseUse;
use crate::executor::exec_conditions;
use crate::executor::table::{Command, Properties, category, flag, key};
use crate::value::number::parse_i64;

/// The databases that a command uses: first those that its arguments name, then its client's database `current`. A
/// word that names none of the `count` databases is left to the command, which fails.
pub(crate) fn databases(
    command: &Command,
    args: &[&[u8]],
    current: usize,
    count: usize,
) -> Vec<DatabaseUse> {
    let named = |at: usize| {
        let number = args.get(at).and_then(|word| parse_i64(word))?;
        let number = u32::try_from(number).ok().filter(|&n| (n as usize) < count);
        number.map(|number| DatabaseUse {
            at,
            number: Some(number),
        })
    };
    let mut uses: Vec<DatabaseUse> = match command {
        _ if command.is(flag::SELECT) => named(1).into_iter().collect(),
        _ if command.has(Properties::SWAPS_DATABASES) => {
            [1, 2].into_iter().filter_map(named).collect()
        }
        _ if command.has(Properties::DB_OPTION) => (4..args.len())
            .filter(|&at| args[at - 1].eq_ignore_ascii_case(b"db"))
            .filter_map(named)
            .collect(),
        _ if command.has_key(key::OTHER_DB) => named(2).into_iter().collect(),
        _ => Vec::new(),
    };
    let own = match uses_all(command, args) {
        true => Some(None),
        // (Each queued command is checked by itself.)
        false if command.is(flag::EXEC) && !exec_conditions::are_in(args) => None,
        false => uses_current(command).then_some(Some(current as u32)),
    };
    uses.extend(own.map(|number| DatabaseUse { at: 0, number }));
    uses
}

/// Whether the command shows, deletes or moves keys of all databases, or stops what does.
fn uses_all(command: &Command, args: &[&[u8]]) -> bool {
    let action_is = |name: &[u8]| {
        args.get(2)
            .is_some_and(|word| word.eq_ignore_ascii_case(name))
    };
    command.is(flag::ALL_DBS)
        || command.has(Properties::READS_ALL_KEYS)
        || command.has(Properties::CONTROLS_MIGRATION) && !action_is(b"status")
}

/// Whether the command works on its client's database: it has keys, or a category for that.
fn uses_current(command: &Command) -> bool {
    const ON_KEYS: u64 = category::KEYSPACE | category::READ | category::WRITE;
    !command.has(Properties::SWAPS_DATABASES)
        && (command.categories & ON_KEYS != 0
            || command
                .keys
                .iter()
                .any(|spec| spec.flags & key::NOT_KEY == 0))
}
