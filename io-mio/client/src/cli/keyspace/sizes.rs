//! Asks for the types and sizes of keys, and sums them up by type.

use crate::cli::failure::{Failure, Result};
use crate::cli::output;
use crate::cli::quoting::printable;
use crate::cli::words::Word;
use crate::connection::{Connection, Error};

/// Each type with the command for its length and the unit of that, in the order in which redis-cli reports them.
const TYPES: [(&str, &str, &str); 6] = [
    ("list", "LLEN", "items"),
    ("hash", "HLEN", "fields"),
    ("stream", "XLEN", "entries"),
    ("string", "STRLEN", "bytes"),
    ("set", "SCARD", "members"),
    ("zset", "ZCARD", "members"),
];

/// Like `TYPES`, for types that are reported only if they occur.
const FURTHER_TYPES: [(&str, &str, &str); 3] = [
    ("array", "ARCOUNT", "entries"),
    ("bitmap", "BITCOUNT", "set bits"),
    ("pathhash", "PHPATHCOUNT", "paths"),
];

fn length_of(kind: &str) -> Option<(&'static str, &'static str)> {
    let mut known = TYPES.into_iter().chain(FURTHER_TYPES);
    known.find(|it| it.0 == kind).map(|it| (it.1, it.2))
}

/// What the size of a key is.
#[derive(Clone, Copy)]
pub(crate) enum Measure {
    /// The key's elements, or the bytes of a string.
    Length,
    /// The key's memory, estimated from the given number of elements or from the server's default number.
    Memory(Option<u64>),
}

impl Measure {
    /// The unit for this type; `None` if its keys cannot be measured so.
    pub(crate) fn unit(self, kind: &str) -> Option<&'static str> {
        match self {
            Measure::Length => length_of(kind).map(|(_, unit)| unit),
            Measure::Memory(_) => Some("bytes"),
        }
    }

    fn command(self, key: &Key) -> Option<Vec<Word>> {
        let mut command: Vec<Word> = match self {
            Measure::Length => vec![length_of(&key.kind)?.0.into()],
            Measure::Memory(_) => vec!["MEMORY".into(), "USAGE".into()],
        };
        command.push(key.name.clone());
        if let Measure::Memory(Some(samples)) = self {
            command.extend(["SAMPLES".into(), samples.to_string().into()]);
        }
        Some(command)
    }
}

/// A key that exists.
pub(crate) struct Key {
    /// The key's name.
    pub name: Word,
    /// The key's type.
    pub kind: String,
}

/// The keys that still exist, with their types.
pub(crate) fn ask_types(connection: &mut Connection, names: Vec<Word>) -> Result<Vec<Key>> {
    for name in &names {
        connection.send(&[b"TYPE" as &[u8], &name[..]]);
    }
    let mut keys = Vec::new();
    for name in names {
        let reply = (connection.result()).map_err(Failure::refused("TYPE returned an error"))?;
        let kind = printable(reply.bytes().ok_or("TYPE returned no type")?);
        if kind != "none" {
            keys.push(Key { name, kind });
        }
    }
    Ok(keys)
}

/// The size of each key; 0 where there is none.
pub(crate) fn ask_sizes(
    connection: &mut Connection,
    keys: &[Key],
    measure: Measure,
) -> Result<Vec<u64>> {
    let commands: Vec<_> = keys.iter().map(|key| measure.command(key)).collect();
    for command in commands.iter().flatten() {
        connection.send(command);
    }
    let receive = |(key, command): (&Key, &Option<Vec<Word>>)| {
        let Some(command) = command else {
            return Ok(0);
        };
        let size = match connection.result() {
            Ok(reply) => reply.integer().and_then(|size| size.try_into().ok()),
            Err(Error::Server(_)) => None,
            Err(error) => return Err(error.into()),
        };
        if size.is_none() {
            let (command, key) = (printable(&command[0]), printable(&key.name));
            output::warn(format!(
                "Warning:  {command} on '{key}' failed (may have changed type)"
            ));
        }
        Ok(size.unwrap_or(0))
    };
    keys.iter().zip(&commands).map(receive).collect()
}

/// The sums for one type.
#[derive(Default)]
pub(crate) struct Total {
    /// The type.
    pub kind: String,
    /// How many keys have it.
    pub keys: u64,
    /// The total size of those keys.
    pub size: u64,
    /// The first of its biggest keys, with its size, unless that is 0.
    pub biggest: Option<(Word, u64)>,
}

/// The sums for the built-in types, and for each other type that has occurred.
pub(crate) struct Totals(Vec<Total>);

impl Totals {
    /// No keys yet.
    pub(crate) fn new() -> Totals {
        Totals(TYPES.iter().map(|known| Total::new(known.0)).collect())
    }

    /// Counts a key, and returns whether it is the biggest of its type so far.
    pub(crate) fn add(&mut self, key: &Key, size: u64) -> bool {
        let known = self.0.iter().position(|total| total.kind == key.kind);
        let index = known.unwrap_or_else(|| {
            self.0.push(Total::new(&key.kind));
            self.0.len() - 1
        });
        let total = &mut self.0[index];
        total.keys += 1;
        total.size = total.size.saturating_add(size);
        let is_biggest = size > total.biggest.as_ref().map_or(0, |(_, size)| *size);
        if is_biggest {
            total.biggest = Some((key.name.clone(), size));
        }
        is_biggest
    }

    /// The sums, by type.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Total> {
        self.0.iter()
    }

    /// The type, name and size of each type's biggest key.
    pub(crate) fn biggest(&self) -> impl Iterator<Item = (&str, &[u8], u64)> {
        self.iter().filter_map(|total| {
            let (name, size) = total.biggest.as_ref()?;
            Some((total.kind.as_str(), name.as_slice(), *size))
        })
    }
}

impl Total {
    fn new(kind: &str) -> Total {
        Total {
            kind: kind.into(),
            ..Total::default()
        }
    }
}
