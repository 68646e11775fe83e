//! Who may use an index or a dictionary. The engine asks before each command without keys, so handlers check nothing.
//!
//! To use an index takes the right to read all keys that its prefixes could cover; to create, change or drop one takes the
//! right to write them, too. So an index holds nothing that its users may not read: no document, and no word, score or count.
//! A dictionary has no prefixes, and its name is checked like that of a key.

use reprise_base::acl::{KeyRights, READ, WRITE};
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::options::is;
use reprise_keyspace::module::ModuleCommand;
use reprise_keyspace::module::definitions::Refusal;
use reprise_keyspace::store::Store;

use crate::catalog::Catalog;
use crate::schema::Definition;

const NO_INDEX: CommandError = CommandError::fixed(
    "NOPERM User does not have the required permissions to query the index: it must be able to read all keys with its prefixes",
);

const NO_CHANGE: CommandError = CommandError::fixed(
    "NOPERM User does not have the required permissions to change the index: it must be able to read and write all keys with its prefixes",
);

const NO_DICTIONARY: CommandError = CommandError::fixed(
    "NOPERM No permissions to access the dictionary: its name must match the user's key patterns",
);

/// Whether the user has this access to all keys that an index could have.
pub(crate) fn permits(rights: &KeyRights, definition: &Definition, needs: u8) -> bool {
    (definition.prefixes.iter()).all(|prefix| rights.permits_prefix(prefix, needs))
}

/// See `Definitions::check_rights`. A command that is not listed here names an index in its first argument.
pub(crate) fn check(
    store: &Store,
    db: usize,
    command: &ModuleCommand,
    args: &[&[u8]],
    rights: &KeyRights,
) -> Result<(), Refusal> {
    let (needs, denial) = match command.writes() {
        true => (READ | WRITE, NO_CHANGE),
        false => (READ, NO_INDEX),
    };
    let require = |is_permitted: bool, at, error: &CommandError| match is_permitted {
        true => Ok(()),
        false => Err(Refusal {
            at,
            error: error.clone(),
        }),
    };
    let index = |at: usize| {
        let entry = store.index::<Catalog>(db).and_then(|it| it.find(args[at]));
        let is_permitted = entry.is_none_or(|it| permits(rights, it.definition(), needs));
        require(is_permitted, at, &denial)
    };
    let dictionary =
        |at: usize, needs| require(rights.permits(args[at], needs), at, &NO_DICTIONARY);
    match command.name {
        "ft._list" => Ok(()),
        "ft.cursor" => index(2),
        "ft.aliasadd" | "ft._aliasaddifnx" | "ft.aliasupdate" => index(1).and_then(|()| index(2)),
        "ft.create" | "ft._createifnx" => {
            let new = Definition::parse(&args[1..]).ok();
            require(new.is_none_or(|it| permits(rights, &it, needs)), 1, &denial)?;
            index(1)
        }
        "ft.dictadd" | "ft.dictdel" => dictionary(1, WRITE),
        "ft.dictdump" => dictionary(1, READ),
        "ft.spellcheck" => {
            index(1)?;
            let mut named = (5..args.len()).filter(|at| is(args[at - 2], "TERMS"));
            named.try_for_each(|at| dictionary(at, READ))
        }
        _ => index(1),
    }
}
