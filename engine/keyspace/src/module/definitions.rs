//! Definitions: what a module's [index](crate::store::Index) is told by commands, and cannot derive from the keys.
//!
//! They are a part of their database's data. A command with the property [`DEFINES`](crate::command_spec::Properties::DEFINES) changes
//! them, and is journalled like any write. Snapshots hold them as *records* before the keys:
//!
//! ```text
//! aux field "reprise-index"   the module's name, a blank, and a record, whose form is up to the module
//! ```
//!
//! All shards of a cluster have the same definitions, and find that out by comparing their [`Version`]s.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use super::ModuleCommand;
use crate::acl::KeyRights;
use crate::data::error::CommandError;
use crate::face::Now;
use crate::rdb::{INDEX_AUX, MODULE_AUX, ModuleAux};
use crate::store::Store;

/// The words of a command.
pub type Command = Vec<Vec<u8>>;

/// The records of a snapshot, as of the moment when this was made. Each takes one step.
pub type Records = Box<dyn Iterator<Item = Vec<u8>>>;

/// What the engine does with a module's definitions. Each function with a number is about that database.
#[derive(Debug)]
pub struct Definitions {
    /// Does a step of background work; returns whether another can follow at once. Not called while data is loaded.
    pub upkeep: fn(&mut Store, usize, Now, Upkeep) -> bool,
    /// Whether an index is incomplete.
    pub is_building: fn(&Store, usize) -> bool,
    /// A command that is due, such as one that drops what has expired. A primary executes it; in a cluster, only one.
    pub due: fn(&Store, usize, Now) -> Option<Command>,
    /// Begins to save those of all databases.
    pub save: fn(&Store) -> Records,
    /// Takes the next record; fails if it is damaged.
    pub load: fn(&mut Store, &[u8]) -> Result<(), String>,
    /// Takes what Redis's module has saved, if it is this one's. Fails rather than leave anything out.
    pub take_over: fn(&mut Store, &ModuleAux) -> Result<(), String>,
    /// The commands that make them.
    pub commands: fn(&Store, usize) -> Vec<Command>,
    /// Whether a command that changes them also deletes keys, so that each shard has to do its part.
    pub deletes_keys: fn(&Store, usize, &[&[u8]]) -> bool,
    /// Whether a user may execute a command that has a scope, as far as the definitions go that it uses or makes.
    pub check_rights: CheckRights,
    /// The definitions' version in a cluster.
    pub version: fn(&Store, usize) -> Version,
    /// The command to which another node replies with its version.
    pub question: fn(&Store, usize, Now) -> Command,
    /// The command that gives ours to a node with this version. Its reply is like that of the question.
    pub update: fn(&Store, usize, Version) -> Command,
}

type CheckRights = fn(&Store, usize, &ModuleCommand, &[&[u8]], &KeyRights) -> Result<(), Refusal>;

/// Why a user may not use a definition.
#[derive(Debug)]
pub struct Refusal {
    /// The index of the argument that names it.
    pub at: usize,
    /// The reply.
    pub error: CommandError,
}

/// What a step of background work may do.
#[derive(Clone, Copy, Debug)]
pub struct Upkeep {
    /// About how many [units](crate::data::pace) of work.
    pub units: usize,
    /// Whether this server may delete what has expired.
    pub expires: bool,
    /// Whether indexes may take more memory.
    pub has_room: bool,
}

/// Tells the states of a database's definitions apart. The greater one is the newer; the default stands for none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version {
    /// How many changes have led to it.
    pub changes: u64,
    /// A hash of these changes: a failover can lead to two states with the same number.
    pub digest: u64,
}

impl Version {
    /// The version of a shard that had this one, and has lost its definitions by a flush. It is older than this one, so
    /// other shards give them back; if all were flushed, they agree on it. The next change is newer than both.
    #[must_use]
    pub fn flushed(self) -> Version {
        Version { digest: 0, ..self }
    }

    /// The inverse of `Display`.
    pub fn parse(text: &[u8]) -> Option<Version> {
        let (changes, digest) = core::str::from_utf8(text).ok()?.split_once('-')?;
        Some(Version {
            changes: changes.parse().ok()?,
            digest: u64::from_str_radix(digest, 16).ok()?,
        })
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:x}", self.changes, self.digest)
    }
}

/// The modules that have definitions, by name.
pub fn all(store: &Store) -> impl Iterator<Item = (&'static str, &'static Definitions)> + use<> {
    let modules = store.modules().iter();
    modules.filter_map(|module| Some((module.name, module.across_keys.definitions?)))
}

/// The values of the aux fields for a snapshot that begins now.
pub fn save(store: &Store) -> Records {
    let of_module = |(name, definitions): (&'static str, &Definitions)| {
        (definitions.save)(store).map(move |record| [name.as_bytes(), b" ", &record].concat())
    };
    Box::new(
        Vec::from_iter(all(store).map(of_module))
            .into_iter()
            .flatten(),
    )
}

/// Whether an aux field with this name is for [`load`].
pub fn is_aux(name: &[u8]) -> bool {
    name == INDEX_AUX.as_bytes() || name == MODULE_AUX.as_bytes()
}

/// Takes an aux field of a snapshot.
///
/// # Errors
/// It is damaged, or cannot be taken over.
pub fn load(store: &mut Store, name: &[u8], value: &[u8]) -> Result<(), String> {
    if name == MODULE_AUX.as_bytes() {
        let aux = ModuleAux::parse(value).ok_or("a module's data is damaged")?;
        return all(store).try_for_each(|(_, it)| (it.take_over)(store, &aux));
    }
    for (module, definitions) in all(store) {
        if let Some([b' ', record @ ..]) = value.strip_prefix(module.as_bytes()) {
            return (definitions.load)(store, record);
        }
    }
    Err("it has an index of an unknown kind".into())
}
