//! Parses the line of a request.

use smallvec::SmallVec;

use super::frame::block_length;
use super::meta::{Meta, MetaCommand};
use super::{BAD_FORMAT, KEY_MAX, number};

const BAD_TIME: &str = "CLIENT_ERROR invalid exptime argument";

/// memcached's slab classes end before this one. All items are in class 1.
const CLASSES: u32 = 64;

/// The commands that need arguments.
const ON_ITEMS: &str =
    "add append cas decr delete gat gats get gets incr ma md me mg ms prepend replace set touch";

/// The words of a line.
pub type Words<'a> = SmallVec<&'a [u8], 8>;

/// How a value is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// In any case.
    Set,
    /// If the key does not exist.
    Add,
    /// If the key exists.
    Replace,
    /// After the present value.
    Append,
    /// Before it.
    Prepend,
}

/// What a list says of each item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DumpFormat {
    /// `lru_crawler metadump`.
    Metadata,
    /// `lru_crawler mgdump`.
    Keys,
    /// `stats cachedump`.
    Sizes,
}

/// A request. A time is 0 for never, seconds from now up to 30 days, and otherwise a Unix time.
#[derive(Debug)]
#[allow(missing_docs, reason = "the names are those of the protocol")]
pub enum Request<'a> {
    /// `get`, `gets`, and with a time `gat`, `gats`.
    Get {
        keys: &'a [&'a [u8]],
        with_cas: bool,
        time: Option<i32>,
    },
    /// `set`, `add`, `replace`, `append`, `prepend`, `cas`.
    Store {
        mode: Mode,
        key: &'a [u8],
        flags: u32,
        time: i32,
        cas: Option<u64>,
    },
    /// `delete`.
    Delete { key: &'a [u8] },
    /// `incr`, `decr`.
    Count { key: &'a [u8], delta: u64, up: bool },
    /// `touch`.
    Touch { key: &'a [u8], time: i32 },
    /// `mg`, `ms`, `md`, `ma`, `me`.
    Meta(Meta<'a>),
    /// `mn`, `verbosity`, and what tunes memcached's crawler: nothing happens, and this is the reply.
    Nothing(&'static str),
    /// `flush_all`.
    Flush { time: i32 },
    /// `stats`, with its argument if it has one.
    Stats(&'a [u8]),
    /// A list of at most `limit` items.
    Dump { format: DumpFormat, limit: u64 },
    /// `shutdown`.
    Shutdown,
    /// `cache_memlimit`.
    MemoryLimit { megabytes: u32 },
    /// `version`.
    Version,
    /// `quit`.
    Quit,
    /// The first line of an HTTP request, which a web page can make a browser send.
    Http,
}

/// The words of a line, without its end.
pub fn words(line: &[u8]) -> impl Iterator<Item = &[u8]> {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    let line = line.strip_suffix(b"\r").unwrap_or(line);
    line.split(|byte| *byte == b' ')
        .filter(|word| !word.is_empty())
}

/// Whether the client expects no reply, not even an error.
pub fn is_quiet(words: &[&[u8]]) -> bool {
    // A command that does not know the word, or lacks arguments, is answered.
    let least_before = match words {
        [name, .., b"noreply"] => match *name {
            b"cache_memlimit" | b"flush_all" | b"verbosity" => 1,
            b"decr" | b"delete" | b"incr" | b"touch" => 2,
            b"add" | b"append" | b"cas" | b"prepend" | b"replace" | b"set" => 4,
            _ => return false,
        },
        _ => return false,
    };
    words.len() > least_before
}

/// Parses a line with these words. An error is the reply.
pub fn parse<'a>(line: &[u8], words: &'a [&'a [u8]]) -> Result<Request<'a>, &'static str> {
    let words = &words[..words.len() - usize::from(is_quiet(words))];
    let key = |key: &'a [u8]| (key.len() <= KEY_MAX).then_some(key).ok_or(BAD_FORMAT);
    let time = |word| number(word).ok_or(BAD_TIME);
    let get = |name: &[u8], time, keys: &'a [&'a [u8]]| {
        keys.iter().try_for_each(|word| key(word).map(drop))?;
        let with_cas = name.ends_with(b"s");
        Ok(Request::Get {
            keys,
            with_cas,
            time,
        })
    };
    let meta = |command, key, flags| Meta::parse(command, key, flags).map(Request::Meta);
    let has_block = || block_length(line).is_some();
    match *words {
        [name @ (b"get" | b"gets"), _, ..] => get(name, None, &words[1..]),
        [name @ (b"gat" | b"gats"), at, _, ..] => get(name, Some(time(at)?), &words[2..]),
        [b"mg", name, ..] => meta(MetaCommand::Get, name, &words[2..]),
        [b"ms", name, _, ..] if has_block() => meta(MetaCommand::Set, name, &words[3..]),
        [b"md", name, ..] => meta(MetaCommand::Delete, name, &words[2..]),
        [b"ma", name, ..] => meta(MetaCommand::Count, name, &words[2..]),
        [b"me", name, ..] => meta(MetaCommand::Debug, name, &words[2..]),
        [b"mn", ..] => Ok(Request::Nothing("MN")),
        [command, name, flags, at, _, ..] if has_block() => Ok(Request::Store {
            mode: match command {
                b"add" => Mode::Add,
                b"replace" => Mode::Replace,
                b"append" => Mode::Append,
                b"prepend" => Mode::Prepend,
                _ => Mode::Set,
            },
            key: key(name)?,
            flags: number(flags).ok_or(BAD_FORMAT)?,
            time: number(at).ok_or(BAD_FORMAT)?,
            cas: match command {
                b"cas" => Some(words.get(5).and_then(|cas| number(cas)).ok_or(BAD_FORMAT)?),
                _ => None,
            },
        }),
        [b"delete", name] | [b"delete", name, _] => Ok(Request::Delete { key: key(name)? }),
        [command @ (b"incr" | b"decr"), name, delta, ..] => Ok(Request::Count {
            key: key(name)?,
            delta: number(delta).ok_or("CLIENT_ERROR invalid numeric delta argument")?,
            up: command == b"incr",
        }),
        [b"touch", name, at, ..] => Ok(Request::Touch {
            key: key(name)?,
            time: time(at)?,
        }),
        [b"flush_all"] => Ok(Request::Flush { time: 0 }),
        [b"flush_all", at, ..] => Ok(Request::Flush { time: time(at)? }),
        [b"stats", b"cachedump", class, limit, ..] => parse_cachedump(class, limit),
        [b"stats", b"cachedump", ..] => Err("CLIENT_ERROR bad command line"),
        [b"lru_crawler", ..] => parse_crawler(&words[1..]),
        [b"stats", ..] => Ok(Request::Stats(words.get(1).copied().unwrap_or_default())),
        [b"cache_memlimit", limit, ..] => Ok(Request::MemoryLimit {
            megabytes: number(limit).ok_or("ERROR")?,
        }),
        [b"verbosity", level, ..] => number::<u32>(level)
            .map(|_| Request::Nothing("OK"))
            .ok_or(BAD_FORMAT),
        [b"version", ..] => Ok(Request::Version),
        [b"quit", ..] => Ok(Request::Quit),
        [b"shutdown"] | [b"shutdown", b"graceful"] => Ok(Request::Shutdown),
        [b"shutdown", ..] => Err("CLIENT_ERROR invalid shutdown mode"),
        [_, .., last] if last.starts_with(b"HTTP/") => Ok(Request::Http),
        [name, ..] if !ON_ITEMS.split(' ').any(|known| known.as_bytes() == name) => Err("ERROR"),
        _ => Err(BAD_FORMAT),
    }
}

fn parse_cachedump(class: &[u8], limit: &[u8]) -> Result<Request<'static>, &'static str> {
    let limit = match number(class).zip(number(limit)).ok_or(BAD_FORMAT)? {
        (CLASSES.., _) => return Err("CLIENT_ERROR Illegal slab id"),
        (1, 0) => u64::MAX,
        (1, limit) => limit,
        _ => 0,
    };
    let format = DumpFormat::Sizes;
    Ok(Request::Dump { format, limit })
}

/// The words after `lru_crawler`.
fn parse_crawler(words: &[&[u8]]) -> Result<Request<'static>, &'static str> {
    let dump = |format, classes| {
        let limit = if has_items(classes)? { u64::MAX } else { 0 };
        Ok(Request::Dump { format, limit })
    };
    match *words {
        [b"metadump", classes] => dump(DumpFormat::Metadata, classes),
        [b"mgdump", classes] => dump(DumpFormat::Keys, classes),
        // Items that have expired are deleted unasked.
        [b"crawl", classes] => has_items(classes).map(|_| Request::Nothing("OK")),
        [b"enable" | b"disable"] => Ok(Request::Nothing("OK")),
        [b"sleep" | b"tocrawl", count] => number::<u32>(count)
            .map(|_| Request::Nothing("OK"))
            .ok_or(BAD_FORMAT),
        _ => Err("ERROR"),
    }
}

/// Whether a list of slab classes has the one with the items.
fn has_items(classes: &[u8]) -> Result<bool, &'static str> {
    if matches!(classes, b"all" | b"hash") {
        return Ok(true);
    }
    let mut classes = classes.split(|byte| *byte == b',').map(number::<u32>);
    classes.try_fold(false, |has, class| match class {
        Some(class @ 1..CLASSES) => Ok(has || class == 1),
        _ => Err("BADCLASS invalid class id"),
    })
}
