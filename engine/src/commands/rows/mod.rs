//! The rows of the command table: one for each command, with all that COMMAND INFO and COMMAND DOCS say, and its handler.
//!
//! The macro `commands!` in [the table's module](crate::executor::table) describes the columns. The facts follow Redis:
//! <https://redis.io/docs/latest/commands/>.

mod clients;
mod cluster;
mod collections;
mod keys;
mod member;
mod observation;
mod replication;
mod scripting;
mod sentinel;
mod server;
mod sorted_sets;
mod streams;
mod strings;

use alloc::vec::Vec;

use crate::executor::table::Handler::{Data, Server};
use crate::executor::table::{Command, Doc, Index, Properties};
use crate::registry::{CATEGORIES, COMMANDS, category_bit};

/// All commands of a data server. Their order gives them their numbers, and is that of the reply to COMMAND.
pub(crate) static GROUPS: &[&[Command]] = &[
    strings::STRING,
    keys::GENERIC,
    keys::EXPIRE,
    keys::DUMP,
    collections::HASH,
    collections::SET,
    strings::BITMAP,
    strings::HYPERLOGLOG,
    sorted_sets::GEO,
    streams::STREAM,
    &MODULE_COMMANDS,
    sorted_sets::ZSET,
    collections::LIST,
    clients::TRANSACTION,
    clients::CONNECTION,
    server::PERSISTENCE,
    replication::REPLICATION,
    server::SERVER,
    cluster::CLUSTER_GROUP,
    clients::PUBSUB_GROUP,
    observation::OBSERVATION,
    scripting::SCRIPTING,
];

impl Default for Index {
    fn default() -> Index {
        Index::new(GROUPS)
    }
}

impl Index {
    /// All commands, of which some have other names, or (if the new name is empty) none.
    pub fn renamed(names: &[(Vec<u8>, Vec<u8>)]) -> Index {
        Index::with_names(GROUPS, names)
    }
}

/// The commands of the registered modules.
static MODULE_COMMANDS: [Command; COMMANDS.len()] = {
    let (mut rows, mut at) = ([const { row_of(0) }; _], 1);
    while at < COMMANDS.len() {
        rows[at] = row_of(at);
        at += 1;
    }
    rows
};

/// The documentation of the commands of the registered modules.
static MODULE_DOCS: [Doc; COMMANDS.len()] = {
    let (mut docs, mut at) = ([const { doc_of(0) }; _], 1);
    while at < COMMANDS.len() {
        docs[at] = doc_of(at);
        at += 1;
    }
    docs
};

const fn doc_of(at: usize) -> Doc {
    let (module, command) = COMMANDS[at];
    Doc {
        since: command.doc.since,
        group: module.group,
        complexity: command.doc.complexity,
        summary: command.doc.summary,
        syntax: command.doc.syntax,
        deprecated: command.doc.deprecated,
        flags: &[],
        history: &[],
    }
}

const fn row_of(at: usize) -> Command {
    let command = COMMANDS[at].1;
    let own_category = match command.own_category {
        Some(name) => category_bit(CATEGORIES, name),
        None => 0,
    };
    Command {
        name: command.name,
        arity: command.arity,
        flags: command.flags,
        categories: command.categories | own_category,
        keys: command.keys,
        key_parser: command.key_parser,
        tips: command.tips,
        properties: command.properties,
        handler: match () {
            () if command.is_query() => Server(crate::features::modules::commands::query::run),
            () if command.has(Properties::SCOPED) => {
                Server(crate::features::modules::commands::query::run_scoped)
            }
            () if command.has(Properties::DEFINES) => {
                Server(crate::features::modules::commands::query::define)
            }
            () if command.has(Properties::CONFIGURES) => {
                Server(crate::features::modules::commands::configure_by_command)
            }
            () => Data(command.handler),
        },
        subcommands: &[],
        doc: &MODULE_DOCS[at],
    }
}
