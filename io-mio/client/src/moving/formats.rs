//! What the tool needs to know of commands, values and snapshots. The engine knows that, on which this crate does not depend.

/// Functions that the program supplies.
#[derive(Clone, Copy)]
pub struct Formats {
    /// What a command of a replication stream changes, with this database selected.
    pub reach: fn(u32, &[&[u8]]) -> Reach,
    /// Whether two payloads of DUMP hold the same, apart from elements that expire by this Unix time in milliseconds.
    /// `None` stands for no key.
    pub are_equal: fn([Option<&[u8]>; 2], u64) -> bool,
    /// Whether a payload has elements that expire.
    pub has_timed_elements: fn(&[u8]) -> bool,
    /// Whether Reprise has the type for which TYPE replies this.
    pub has_type: fn(&str) -> bool,
    /// Whether Reprise takes these rules for a user, or why not.
    pub check_rules: fn(&[&[u8]]) -> Result<(), String>,
    /// Begins to read a snapshot of a server with so many databases.
    pub read_head: fn(u32) -> HeadReader,
}

/// What a command changes.
#[derive(Debug, PartialEq, Eq)]
pub enum Reach {
    /// These keys, each with its database; perhaps none.
    Keys(Vec<(u32, Vec<u8>)>),
    /// The libraries of functions.
    Functions,
    /// Definitions of indexes, or keys that it does not name.
    Anything,
    /// Reprise does not have the command.
    Unknown,
}

/// What a snapshot has before its keys.
#[derive(Debug, Default)]
pub struct Head {
    /// The database that is selected where the replication stream goes on.
    pub stream_db: u32,
    /// The commands that define the search indexes, each with its database.
    pub definitions: Vec<(u32, Vec<Vec<u8>>)>,
}

/// Takes the next bytes of a snapshot, and gives the head once that is complete.
pub type HeadReader = Box<dyn FnMut(&[u8]) -> Result<Option<Head>, String>>;
