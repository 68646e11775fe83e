//! What a row of the command table is made of: flags, ACL categories, and where the keys are.

mod properties;
pub mod tip;

pub use properties::Properties;

use crate::data::keys::ParsedKeys;

/// Finds the keys among a command's words by parsing its options. Returns ranges of words, each with the index of the
/// key specification that has their flags. `None` if the options are invalid.
pub type KeyParser = fn(&[&[u8]]) -> Option<ParsedKeys>;

/// Where some of a command's keys are, in the terms of COMMAND INFO's key specifications.
/// <https://redis.io/docs/latest/develop/reference/key-specs/>
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeySpec {
    /// Where the search for keys begins.
    pub begin: Begin,
    /// Which words from there are keys.
    pub find: Find,
    /// See [`key`].
    pub flags: u16,
}

/// Where the search for keys begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Begin {
    /// At this word.
    Index(usize),
    /// After this keyword, which is searched from the given word on; if the index is negative, backwards from there,
    /// counted from the end.
    Keyword(&'static str, i32),
    /// Unknown to clients: it depends on the options (`Command::key_parser`) or on data. With a keyword, the key is
    /// the word after that.
    Unknown(Option<&'static str>),
}

/// Which words are keys, counted from where the search began.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Find {
    /// Every `step`th word from the first to `last`; with a `limit` above 1, only the first `1/limit` of them.
    Range {
        /// The last key, relative to the first; negative: relative to the end of the command.
        last: i32,
        /// The distance between keys.
        step: usize,
        /// The keys are the first one part in `limit` of the words (two for XREAD: keys and IDs).
        limit: usize,
    },
    /// The first word is the number of keys; then every `step`th word is a key.
    Numbered {
        /// The distance between keys.
        step: usize,
    },
}

/// A single key at a fixed index.
pub const fn at(first: usize, flags: u16) -> KeySpec {
    span(first, 0, 1, flags)
}

/// Keys from `first` to `last`.
pub const fn span(first: usize, last: i32, step: usize, flags: u16) -> KeySpec {
    KeySpec {
        begin: Begin::Index(first),
        find: Find::Range {
            last,
            step,
            limit: 0,
        },
        flags,
    }
}

/// The word at `count` is the number of keys, which follow it.
pub const fn numbered(count: usize, flags: u16) -> KeySpec {
    numbered_by(count, 1, flags)
}

/// The word at `count` is the number of keys; the first one follows it, and they are `step` words apart.
pub const fn numbered_by(count: usize, step: usize, flags: u16) -> KeySpec {
    KeySpec {
        begin: Begin::Index(count),
        find: Find::Numbered { step },
        flags,
    }
}

/// Keys after a keyword.
pub const fn keyword(
    word: &'static str,
    from: i32,
    last: i32,
    step: usize,
    limit: usize,
    flags: u16,
) -> KeySpec {
    KeySpec {
        begin: Begin::Keyword(word, from),
        find: Find::Range { last, step, limit },
        flags,
    }
}

/// Keys that are only known when the command runs.
pub const fn unknown(flags: u16) -> KeySpec {
    KeySpec {
        begin: Begin::Unknown(None),
        find: Find::Range {
            last: 0,
            step: 1,
            limit: 0,
        },
        flags,
    }
}

/// A key after a keyword at any position; clients are told that its position is unknown.
pub const fn hidden(word: &'static str, flags: u16) -> KeySpec {
    KeySpec {
        begin: Begin::Unknown(Some(word)),
        find: Find::Range {
            last: 0,
            step: 1,
            limit: 0,
        },
        flags,
    }
}

impl KeySpec {
    /// Whether the numkeys argument is not a valid integer.
    pub fn counts_loosely<'a>(&self, words: usize, word: impl Fn(usize) -> &'a [u8]) -> bool {
        match (self.begin, self.find) {
            (Begin::Index(i), Find::Numbered { .. }) if i < words => {
                crate::value::number::parse_i64(word(i)).is_none()
            }
            _ => false,
        }
    }

    /// Calls `emit` with the index of each key among `words` words.
    ///
    /// # Errors
    /// The number of keys is invalid, or greater than the number of words.
    #[inline]
    pub fn positions<'a>(
        &self,
        words: usize,
        word: impl Fn(usize) -> &'a [u8],
        mut emit: impl FnMut(usize),
    ) -> Result<(), InvalidKeys> {
        let is = |i: usize, name: &str| word(i).eq_ignore_ascii_case(name.as_bytes());
        let begin = match self.begin {
            Begin::Index(index) => Some(index),
            Begin::Keyword(name, from) if from >= 0 => {
                (from as usize..words).find(|&i| is(i, name)).map(|i| i + 1)
            }
            Begin::Keyword(name, from) => (1..(words as i64 + i64::from(from) + 1).max(1) as usize)
                .rev()
                .find(|&i| is(i, name))
                .map(|i| i + 1),
            Begin::Unknown(_) => None,
        };
        let Some(first) = begin.filter(|&first| first < words) else {
            return Ok(());
        };
        match self.find {
            Find::Range { last, step, limit } => {
                let end = if last >= 0 {
                    first + last as usize
                } else if limit > 1 {
                    first + (words - first) / limit - last.unsigned_abs() as usize
                } else {
                    words.saturating_sub(last.unsigned_abs() as usize)
                };
                (first..=end.min(words - 1)).step_by(step).for_each(emit);
            }
            Find::Numbered { step } => {
                let count = leading_number(word(first))
                    .filter(|&n| n <= (words - first - 1) / step)
                    .ok_or(InvalidKeys)?;
                (first + 1..words)
                    .step_by(step)
                    .take(count)
                    .for_each(&mut emit);
            }
        }
        Ok(())
    }
}

/// Parses the number of keys as Redis does to find keys: text after the digits is ignored. (The command itself
/// refuses such an argument.)
fn leading_number(word: &[u8]) -> Option<usize> {
    let word = word.trim_ascii_start();
    let word = word.strip_prefix(b"+").unwrap_or(word);
    let digits = word.iter().take_while(|byte| byte.is_ascii_digit()).count();
    core::str::from_utf8(&word[..digits]).ok()?.parse().ok()
}

/// The keys cannot be determined: the arguments are contradictory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidKeys;

macro_rules! named_bits {
    ($(#[$doc:meta])* $module:ident: $int:ty; $($name:ident = $bit:literal, $text:literal;)*
     $(@unnamed { $($(#[$own_doc:meta])* $own:ident = $own_bit:literal;)* })?) => {
        $(#[$doc])*
        #[allow(missing_docs)]
        pub mod $module {
            $(pub const $name: $int = 1 << $bit;)*
            $($($(#[$own_doc])* pub const $own: $int = 1 << $own_bit;)*)?
            /// Each bit with its name for COMMAND INFO and ACL.
            pub const NAMES: &[($int, &str)] = &[$(($name, $text)),*];
        }
    };
}

named_bits! {
    /// Command flags. Clients do not see the unnamed ones.
    flag: u32;
    WRITE = 0, "write"; READONLY = 1, "readonly"; DENYOOM = 2, "denyoom"; ADMIN = 3, "admin";
    PUBSUB = 4, "pubsub"; NOSCRIPT = 5, "noscript"; BLOCKING = 6, "blocking"; LOADING = 7, "loading";
    STALE = 8, "stale"; SKIP_MONITOR = 9, "skip_monitor"; SKIP_SLOWLOG = 10, "skip_slowlog";
    ASKING = 11, "asking"; FAST = 12, "fast"; NO_AUTH = 13, "no_auth";
    MAY_REPLICATE = 14, "may_replicate"; NO_MANDATORY_KEYS = 15, "no_mandatory_keys";
    NO_ASYNC_LOADING = 16, "no_async_loading"; NO_MULTI = 17, "no_multi"; ALLOW_BUSY = 18, "allow_busy";
    TOUCHES_ARBITRARY_KEYS = 19, "touches_arbitrary_keys"; MOVABLE_KEYS = 20, "movablekeys";
    @unnamed {
        /// The command runs the queued commands, and is judged by their flags and keys.
        EXEC = 23;
        /// The command runs a script, and is judged by the flags that the script declares.
        SCRIPT = 24;
        /// The command changes the database of the commands that follow.
        SELECT = 25;
        /// The command uses no key, and it does no harm to run it twice.
        NO_STATE = 26;
        /// The command runs at once inside MULTI.
        UNQUEUED = 27;
        /// A RESP2 client may send it while it is subscribed.
        ALLOW_SUBSCRIBED = 28;
        /// The command runs while a transaction or script is suspended: what it takes to connect, and to see that the server
        /// is well.
        ALLOW_SUSPENDED = 29;
        /// The command needs permission for all databases.
        ALL_DBS = 30;
        /// A node that forwards commands asks every shard.
        ALL_SHARDS = 31;
    }
}

named_bits! {
    /// ACL categories.
    category: u64;
    KEYSPACE = 0, "keyspace"; READ = 1, "read"; WRITE = 2, "write"; SET = 3, "set";
    SORTEDSET = 4, "sortedset"; LIST = 5, "list"; HASH = 6, "hash"; STRING = 7, "string";
    BITMAP = 8, "bitmap"; HYPERLOGLOG = 9, "hyperloglog"; GEO = 10, "geo"; STREAM = 11, "stream";
    PUBSUB = 12, "pubsub"; ADMIN = 13, "admin"; FAST = 14, "fast"; SLOW = 15, "slow";
    BLOCKING = 16, "blocking"; DANGEROUS = 17, "dangerous"; CONNECTION = 18, "connection";
    TRANSACTION = 19, "transaction"; SCRIPTING = 20, "scripting";
}

named_bits! {
    /// Key flags: what a command does with a key. Clients do not see the unnamed ones.
    key: u16;
    RO = 0, "RO"; RW = 1, "RW"; OW = 2, "OW"; RM = 3, "RM"; ACCESS = 4, "access";
    UPDATE = 5, "update"; INSERT = 6, "insert"; DELETE = 7, "delete"; NOT_KEY = 8, "not_key";
    INCOMPLETE = 9, "incomplete"; VARIABLE_FLAGS = 10, "variable_flags";
    @unnamed {
        /// The key is also used in a database that an argument names.
        OTHER_DB = 13;
        /// The key is sent to another server.
        SENT = 14;
        /// Reading it changes it, though Redis describes it as read-only; and nobody waits for it to be created.
        CONSUMED = 15;
    }
}
