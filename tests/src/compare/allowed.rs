//! Intended differences to Redis and Valkey. Each has a reason; a difference without one is a bug.

use crate::peers::{Maker, Release};
use crate::resp::Value;

/// An intended difference.
pub(crate) struct Allowed {
    /// The command's name, lower case (`config|get`); `*` for all.
    pub command: &'static str,
    /// The reason.
    #[expect(dead_code, reason = "it is for the reader")]
    pub why: &'static str,
    /// Recognises the difference.
    pub is: fn(args: &[Vec<u8>], subject: &Value, oracle: &Value) -> bool,
}

/// All intended differences.
pub(crate) const ALLOWED: &[Allowed] = &[
    Allowed {
        command: "exec",
        why: "it takes conditions, as in Valkey 9.2",
        is: |args, subject, oracle| args.len() > 1 && subject.is_error() && oracle.is_error(),
    },
    Allowed {
        command: "*",
        why: "effects are written as commands that Redis 7.0 knows",
        is: |_, subject, oracle| are_older_effects(subject, oracle),
    },
    Allowed {
        command: "client|list",
        why: "it has Valkey's filters, of which there may be several",
        is: |args, subject, oracle| {
            args.len() > 4
                && oracle.is_error()
                && (subject.is_error()
                    || subject.text().is_empty()
                    || subject.text().contains("id="))
        },
    },
    Allowed {
        command: "arlastitems",
        why: "holes do not push elements out of the reply, as in Redis 8.12",
        is: |_, subject, oracle| {
            let has_hole = |reply: &Value| reply.items().iter().any(Value::is_null);
            !oracle.is_error()
                && (has_hole(subject)
                    || has_hole(oracle)
                    || subject.text().starts_with("ERR count exceeds"))
        },
    },
    Allowed {
        command: "wait",
        why: "replicas are asked only if they have not acknowledged everything yet",
        is: |_, subject, _| subject.items().first() == Some(&Value::simple("effects")),
    },
    Allowed {
        command: "hsetex",
        why: "it has NX and XX, as in Valkey, beside FNX and FXX",
        is: |args, subject, oracle| has_nx_or_xx(args) && subject.is_error() && oracle.is_error(),
    },
    Allowed {
        command: "hsetex",
        why: "with NX and XX, too, a time that is past raises `hdel` as in Redis, not `hexpire` and `hexpired`",
        is: |args, subject, oracle| {
            let events = |reply: &Value| format!("{reply:?}").replace("hexpired", "hdel");
            let mut theirs = oracle.items();
            let is_events = theirs.first() == Some(&Value::simple("events"));
            theirs.retain(|event| {
                !event
                    .items()
                    .iter()
                    .any(|word| word.text().ends_with("hexpire"))
            });
            has_nx_or_xx(args) && is_events && events(subject) == events(&Value::Array(theirs))
        },
    },
    Allowed {
        command: "move",
        why: "it has REPLACE, as in Valkey 9.2, so a further word is no wrong number of arguments",
        is: |args, _, oracle| args.len() > 3 && oracle.is_error(),
    },
    Allowed {
        command: "sismember",
        why: "it has XX, as in Valkey 9.2, so a further word is no wrong number of arguments",
        is: |args, _, oracle| args.len() > 3 && oracle.is_error(),
    },
    Allowed {
        command: "bitcount",
        why: "the end of the range is optional, as in Valkey",
        is: |args, _, oracle| args.len() == 3 && *oracle == Value::error("ERR syntax error"),
    },
    Allowed {
        command: "*",
        why: "in HEXPIRE and its variants XX goes with GT or LT, as in Valkey; the effect has one of them, which Redis can apply",
        is: |args, subject, oracle| {
            let has = |word: &[u8]| args.iter().any(|arg| arg.eq_ignore_ascii_case(word));
            let name = String::from_utf8_lossy(&args[0]).to_lowercase();
            (name.starts_with("hexpire") || name.starts_with("hpexpire"))
                && has(b"XX")
                && (has(b"GT") || has(b"LT"))
                && (oracle.is_error() || is_witnessed(subject))
        },
    },
    Allowed {
        command: "acl|cat",
        why: "a category has the commands of both Redis and Valkey",
        is: |args, subject, oracle| match (subject, oracle) {
            (Value::Array(ours), Value::Array(theirs)) => {
                args.len() == 3 && theirs.iter().all(|name| ours.contains(name))
            }
            _ => false,
        },
    },
    Allowed {
        command: "object|refcount",
        why: "Redis shares one object for each of the numbers below 10,000 and counts its references; here every entry owns its value",
        is: |_, subject, oracle| {
            *subject == Value::Int(1) && matches!(oracle, Value::Int(n) if *n > 1)
        },
    },
    Allowed {
        command: "object|refcount",
        why: "a number below 10,000 counts as shared, as in Redis 8.0; newer servers keep it with its key",
        is: |_, subject, oracle| {
            *subject == Value::Int(i32::MAX.into()) && *oracle == Value::Int(1)
        },
    },
    Allowed {
        command: "set",
        why: "with a time that is past the key is written and then expires, as in Redis 8.0; newer servers do not write it",
        is: |args, subject, _| is_witnessed(subject) && has_past_time(args),
    },
    Allowed {
        command: "xclaim",
        why: "replicas are told of a new consumer also if it has claimed nothing, so that they have the same consumers",
        is: |_, subject, oracle| only_creates_consumer(subject) && oracle.items().len() == 1,
    },
    Allowed {
        command: "xautoclaim",
        why: "as XCLAIM",
        is: |_, subject, oracle| only_creates_consumer(subject) && oracle.items().len() == 1,
    },
    Allowed {
        command: "*",
        why: "replicas need no reply and no condition, so GET, NX and XX are not in the effect of SET",
        is: |_, subject, oracle| {
            let words = |effect: &Value| -> Vec<Vec<u8>> {
                let mut words: Vec<_> = effect
                    .items()
                    .iter()
                    .map(|word| word.bytes().to_vec())
                    .collect();
                if words.len() > 4 && words[1] == b"SET" {
                    let options = words
                        .split_off(4)
                        .into_iter()
                        .map(|word| word.to_ascii_uppercase());
                    words.extend(
                        options.filter(|word| !matches!(&word[..], b"GET" | b"NX" | b"XX")),
                    );
                }
                words
            };
            let (ours, theirs) = (subject.items(), oracle.items());
            ours.first() == Some(&Value::simple("effects"))
                && ours.iter().map(words).eq(theirs.iter().map(words))
        },
    },
    Allowed {
        command: "lset",
        why: "Redis keeps only 32 bits of the index, and so changes another element instead of refusing",
        is: |args, subject, oracle| {
            let index = args
                .get(2)
                .and_then(|arg| std::str::from_utf8(arg).ok()?.parse::<i64>().ok());
            index.is_some_and(|index| i32::try_from(index).is_err())
                && *subject == Value::error("ERR index out of range")
                && *oracle == Value::simple("OK")
        },
    },
    Allowed {
        command: "object|idletime",
        why: "the objects that Redis shares for numbers below 10,000 share their time of last use too, which a write of such a number does not renew",
        is: |_, subject, oracle| matches!((subject, oracle), (Value::Int(ours), Value::Int(theirs)) if ours < theirs),
    },
    Allowed {
        command: "sort",
        why: "elements that the wanted order does not tell apart come as a table, or an unstable sort, leaves them",
        is: orderless_sort,
    },
    Allowed {
        command: "sort_ro",
        why: "as SORT",
        is: orderless_sort,
    },
    Allowed {
        command: "hincrbyfloat",
        why: "Redis 8 writes HSETEX to its replicas, which older ones do not know",
        is: |_, subject, oracle| effect(subject) == b"HSET" && effect(oracle) == b"HSETEX",
    },
    Allowed {
        command: "hexpire",
        why: "options may follow the fields, as in Redis 8.8, which also words the errors differently",
        is: |_, _, oracle| is_field_list_error(oracle),
    },
    Allowed {
        command: "hexpireat",
        why: "as HEXPIRE",
        is: |_, _, oracle| is_field_list_error(oracle),
    },
    Allowed {
        command: "hpexpire",
        why: "as HEXPIRE",
        is: |_, _, oracle| is_field_list_error(oracle),
    },
    Allowed {
        command: "hpexpireat",
        why: "as HEXPIRE",
        is: |_, _, oracle| is_field_list_error(oracle),
    },
    Allowed {
        command: "hgetex",
        why: "as HEXPIRE; the effects of Redis also name fields that do not change",
        is: |_, subject, oracle| {
            let name = effect(oracle);
            is_field_list_error(oracle)
                || (name == b"HPEXPIREAT" || name == b"HPERSIST") && effect(subject) == name
        },
    },
    Allowed {
        command: "hsetex",
        why: "as HEXPIRE and HINCRBYFLOAT",
        is: |_, _, oracle| is_field_list_error(oracle) || effect(oracle) == b"HSETEX",
    },
];

/// Whether the arguments give a Unix time that is long past.
pub(super) fn has_past_time(args: &[Vec<u8>]) -> bool {
    args.windows(2).any(|option| {
        let time = String::from_utf8_lossy(&option[1]).parse::<u32>();
        matches!(&option[0].to_ascii_uppercase()[..], b"EXAT" | b"PXAT")
            && time.is_ok_and(|time| time < 1_000_000_000)
    })
}

/// Whether a value is no reply, but the list of a command's events or effects.
fn is_witnessed(value: &Value) -> bool {
    let lists = ["events", "effects"].map(Value::simple);
    (value.items().first()).is_some_and(|name| lists.contains(name))
}

/// Whether a list of effects has nothing but XGROUP CREATECONSUMER.
fn only_creates_consumer(effects: &Value) -> bool {
    let created = Value::bulk("CREATECONSUMER");
    matches!(&effects.items()[..], [_, only] if only.items().contains(&created))
}

fn has_nx_or_xx(args: &[Vec<u8>]) -> bool {
    let has = |word: &[u8]| args.iter().any(|arg| arg.eq_ignore_ascii_case(word));
    has(b"NX") || has(b"XX")
}

/// Words in the effects of Redis 8 that older servers do not know.
const NEWER_EFFECTS: &[&str] = &[
    "ACKED", "DELEX", "DELREF", "HSETEX", "IFDEQ", "IFDNE", "IFEQ", "IFNE", "INCREX", "KEEPREF",
    "MSETEX",
];

/// Whether the replies are lists of effects, and Redis's contain words of [`NEWER_EFFECTS`] or `AGGREGATE COUNT`.
fn are_older_effects(subject: &Value, oracle: &Value) -> bool {
    let is_list = |reply: &Value| reply.items().first() == Some(&Value::simple("effects"));
    let effects = oracle.items();
    let words = effects.iter().flat_map(Value::items);
    let words: Vec<String> = words.map(|word| word.text().to_uppercase()).collect();
    let is_newer = words
        .iter()
        .any(|word| NEWER_EFFECTS.contains(&word.as_str()))
        || words.windows(2).any(|pair| pair == ["AGGREGATE", "COUNT"]);
    is_list(subject) && is_list(oracle) && is_newer
}

/// Intended differences to Redis 8.2 and newer, where Reprise does what 8.0 did.
const TO_NEWER_REDIS: &[Allowed] = &[
    Allowed {
        command: "*",
        why: "newer ones do not repeat the arguments of an unknown command",
        is: |_, subject, oracle| {
            let start = "ERR unknown command ";
            subject.text().starts_with(&oracle.text()) && oracle.text().starts_with(start)
        },
    },
    Allowed {
        command: "object|encoding",
        why: "newer ones keep short strings in one block with their keys, so that the key's length counts",
        is: |_, subject, oracle| {
            let either = [Value::bulk("embstr"), Value::bulk("raw")];
            either.contains(subject) && either.contains(oracle)
        },
    },
    Allowed {
        command: "config|set",
        why: "newer ones have more eviction policies",
        is: |_, subject, oracle| {
            let options = "must be one of the following: ";
            subject.text().contains(options) && oracle.text().contains(options)
        },
    },
    Allowed {
        command: "acl|cat",
        why: "the real server comes without JSON, sketches and time series",
        is: |_, subject, oracle| {
            let (ours, theirs) = (subject.items(), oracle.items());
            let is_list = theirs.contains(&Value::bulk("keyspace"));
            is_list && theirs.iter().all(|name| ours.contains(name))
        },
    },
];

/// Intended differences to Redis before 8.2 and to Valkey, where Reprise does what newer versions of Redis do.
const TO_OLDER_REDIS: &[Allowed] = &[
    Allowed {
        command: "command|getkeys",
        why: "the module of vector sets declared no numbers of arguments",
        is: |args, subject, _| {
            asks_for_vector_command(args)
                && *subject == Value::error("ERR Invalid number of arguments specified for command")
        },
    },
    Allowed {
        command: "command|getkeysandflags",
        why: "as COMMAND GETKEYS; and the module declared all keys as written",
        is: |args, _, _| asks_for_vector_command(args),
    },
    Allowed {
        command: "*",
        why: "commands on vector sets were those of a module, whose arguments are counted when it executes them",
        is: |_, subject, oracle| {
            let refused = "ERR wrong number of arguments for 'V";
            let (ours, theirs) = (subject.text(), oracle.text());
            ours.starts_with(refused) && ["QUEUED", "OK"].contains(&theirs.as_str())
                || ours.starts_with("EXECABORT ")
                    && oracle
                        .items()
                        .iter()
                        .any(|reply| reply.text().starts_with(refused))
                || ours == "ERR Invalid number of arguments specified for command"
                    && theirs == "ERR Invalid arguments specified for command"
        },
    },
    Allowed {
        command: "*",
        why: "the field lists of commands on hashes are refused in the words of newer versions",
        is: |args, subject, oracle| {
            let (name, ours) = (args[0].to_ascii_lowercase(), subject.text());
            let sets_time = name.starts_with(b"hexpire") || name.starts_with(b"hpexpire");
            let is_miscounted = ours == "ERR wrong number of arguments"
                || ours.starts_with("ERR unknown argument: ");
            (is_field_list_error(subject) || sets_time && is_miscounted) && oracle.is_error()
        },
    },
    Allowed {
        command: "*",
        why: "older versions tell their replicas of a new consumer only when it has messages",
        is: |_, subject, oracle| only_creates_consumer(subject) && oracle.items().len() == 1,
    },
    Allowed {
        command: "set",
        why: "IFEQ and IFNE can be combined with other conditions, as in Redis 8.4",
        is: |args, _, oracle| {
            let conditional = |arg: &Vec<u8>| arg.to_ascii_uppercase().starts_with(b"IF");
            args.iter().any(conditional) && *oracle == Value::error("ERR syntax error")
        },
    },
    Allowed {
        command: "msetex",
        why: "Valkey words errors differently, and an older Redis beside it does not know the command",
        is: |_, subject, oracle| subject.is_error() && oracle.is_error(),
    },
    Allowed {
        command: "bitfield",
        why: "a write that fails by OVERFLOW FAIL creates the key, of which older versions do not tell their replicas",
        is: |_, subject, oracle| effect(subject) == b"BITFIELD" && oracle.items().len() == 1,
    },
    Allowed {
        command: "memory|usage",
        why: "older versions also measure a key that has expired but is not deleted yet",
        is: |_, subject, oracle| *subject == Value::Null && matches!(oracle, Value::Int(_)),
    },
    Allowed {
        command: "restore",
        why: "a time to live beyond the largest time: older versions restore the key, and expire it at once",
        is: |args, subject, oracle| {
            let ttl = args
                .get(2)
                .map(|arg| String::from_utf8_lossy(arg).into_owned());
            ttl.is_some_and(|ttl| ttl.parse::<i64>().is_ok_and(|ttl| ttl > i64::MAX / 2))
                && subject.items().len() == 1
                && !oracle.is_error()
        },
    },
];

/// Whether COMMAND is asked about a command on vector sets: only their names begin with V.
fn asks_for_vector_command(args: &[Vec<u8>]) -> bool {
    matches!(args.get(2).map(Vec::as_slice), Some([b'v' | b'V', ..]))
}

/// The replies have the same length, and the order is undefined: elements compare equal, or are sorted as texts.
fn orderless_sort(args: &[Vec<u8>], subject: &Value, oracle: &Value) -> bool {
    let at = |word: &[u8]| args.iter().position(|arg| arg.eq_ignore_ascii_case(word));
    let by = at(b"by").and_then(|at| args.get(at + 1));
    let orderless = by.is_some_and(|by| {
        at(b"alpha").is_some() || by.split(|b| *b == 0).next() == Some(by) && !by.contains(&b'*')
    });
    orderless
        && matches!((subject, oracle), (Value::Array(a), Value::Array(b)) if a.len() == b.len())
}

/// The name of the first effect, if the reply is a list of a command's effects.
fn effect(reply: &Value) -> Vec<u8> {
    let words = reply.items().get(1).map_or(Vec::new(), Value::items);
    words
        .get(1)
        .map_or(Vec::new(), |name| name.bytes().to_vec())
}

/// Whether Redis 8.0 did not find its list of fields at the end of the arguments.
fn is_field_list_error(reply: &Value) -> bool {
    [
        "ERR Mandatory argument FIELDS is missing or not at the right position",
        "ERR The `numfields` parameter must match the number of arguments",
        "ERR Number of fields must be a positive integer",
        "ERR wrong number of arguments for 'hsetex' command",
        "ERR FIELDS requires at least numfields and one field argument",
    ]
    .iter()
    .any(|text| *reply == Value::error(text))
}

/// Whether this difference to a release is intended.
pub(crate) fn is_allowed(
    release: Release,
    command: &str,
    args: &[Vec<u8>],
    subject: &Value,
    oracle: &Value,
) -> bool {
    let is_newer = release.maker == Maker::Redis && release.version >= [8, 2, 0];
    let others = if is_newer {
        TO_NEWER_REDIS
    } else {
        TO_OLDER_REDIS
    };
    ALLOWED.iter().chain(others).any(|allowed| {
        (allowed.command == command || allowed.command == "*")
            && (allowed.is)(args, subject, oracle)
    })
}
