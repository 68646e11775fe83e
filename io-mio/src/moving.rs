//! What `reprise move` needs of the engine.

use reprise_client::moving::{Formats, Head, HeadReader, Reach};
use reprise_engine::acl::Acl;
use reprise_engine::config::DataConfig;
use reprise_engine::rdb::{self, Decoder, Event, Value};
use reprise_engine::registry::{MODULES, TYPES, definitions};
use reprise_engine::resp::RawReply;
use reprise_engine::snapshot::dataset::{Limits, decode_value};
use reprise_engine::snapshot::digest;
use reprise_engine::store::{Hasher, Store};

pub(crate) const FORMATS: Formats = Formats {
    reach,
    are_equal,
    has_timed_elements,
    has_type,
    check_rules,
    read_head,
};

thread_local! {
    static LIMITS: Limits = Limits::new(&DataConfig::default(), &store(1));
}

fn store(databases: u32) -> Store {
    Store::new(databases as _, Hasher::new((0, 0), false)).with_modules(MODULES)
}

fn reach(db: u32, words: &[&[u8]]) -> Reach {
    match reprise_record::reach(db as usize, words) {
        reprise_record::Reach::Keys(keys) => Reach::Keys(
            keys.into_iter()
                .map(|(db, key)| (db as u32, key.into()))
                .collect(),
        ),
        reprise_record::Reach::Functions => Reach::Functions,
        reprise_record::Reach::Anything => Reach::Anything,
        reprise_record::Reach::Unknown => Reach::Unknown,
    }
}

fn are_equal(payloads: [Option<&[u8]>; 2], horizon_ms: u64) -> bool {
    let lasts = |time: &Option<u64>| time.is_none_or(|at| at > horizon_ms);
    let decode = |payload: &[u8]| {
        let mut value = rdb::dump::restore(payload, TYPES).map_err(drop)?;
        let is_gone = match &mut value {
            Value::HashTimed(pairs) => {
                pairs.retain(|pair| lasts(&pair.2));
                pairs.is_empty()
            }
            Value::SetTimed(members) => {
                members.retain(|member| lasts(&member.1));
                members.is_empty()
            }
            _ => false,
        };
        let decoded = (!is_gone).then(|| LIMITS.with(|limits| decode_value(value, limits)));
        decoded.transpose().map_err(drop)
    };
    match payloads.map(|payload| payload.map_or(Ok(None), decode)) {
        [Ok(Some(one)), Ok(Some(other))] => digest::are_equal([one.view(), other.view()]),
        [Ok(None), Ok(None)] => true,
        _ => false,
    }
}

fn has_timed_elements(payload: &[u8]) -> bool {
    let value = rdb::dump::restore(payload, TYPES);
    matches!(value, Ok(Value::HashTimed(_) | Value::SetTimed(_)))
}

fn has_type(name: &str) -> bool {
    ["hash", "list", "set", "stream", "string", "zset"].contains(&name)
        || TYPES.iter().any(|info| info.name == name)
}

fn check_rules(rules: &[&[u8]]) -> Result<(), String> {
    let mut acl = Acl::new(reprise_engine::commands::catalogue(), false);
    let outcome = acl.set(b"user", rules).map(drop);
    outcome.map_err(|why| String::from_utf8_lossy(&why).into_owned())
}

fn read_head(databases: u32) -> HeadReader {
    let mut decoder = Decoder::new(None, false, TYPES).any_version(true);
    let (mut store, mut stream_db) = (store(databases), 0);
    Box::new(move |bytes| {
        decoder.feed(bytes);
        loop {
            match decoder
                .next_event()
                .map_err(|error| decoder.explain(&error.kind))?
            {
                Event::NeedMore => return Ok(None),
                Event::Aux { name, value } if name == b"repl-stream-db" => {
                    stream_db = String::from_utf8_lossy(&value).parse().unwrap_or(0);
                }
                Event::Aux { name, value } if definitions::is_aux(&name) && !is_graph(&value) => {
                    definitions::load(&mut store, &name, &value)?;
                }
                Event::SelectDb(_) | Event::Key { .. } | Event::End { .. } => {
                    let definitions = commands_of(&store);
                    return Ok(Some(Head {
                        stream_db,
                        definitions,
                    }));
                }
                _ => {}
            }
        }
    })
}

/// The graph of a vector index grows with the data, and the target builds its own.
fn is_graph(record: &[u8]) -> bool {
    let words = record
        .strip_prefix(b"search ")
        .map(|it| RawReply(it).elements());
    words.is_some_and(|words| words.get(1).and_then(|word| word.bulk()) == Some(b"GRAPH"))
}

/// Without the version that the definitions have in the source's cluster.
fn commands_of(store: &Store) -> Vec<(u32, definitions::Command)> {
    let mut all = Vec::new();
    for (_, module) in definitions::all(store) {
        for db in 0..store.databases().len() {
            let commands = (module.commands)(store, db).into_iter();
            all.extend(
                commands
                    .filter(|it| it[0] != b"FT._SYNC")
                    .map(|it| (db as u32, it)),
            );
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(line: &str) -> Reach {
        reach(3, &Vec::from_iter(line.split(' ').map(str::as_bytes)))
    }

    #[test]
    fn a_command_reaches_the_keys_that_it_writes() {
        for (line, keys) in [
            ("MSET a 1 b 2", &[(3, "a"), (3, "b")][..]),
            ("RENAME a b", &[(3, "a"), (3, "b")]),
            ("SUNIONSTORE a b c", &[(3, "a")]),
            ("SORT a STORE b", &[(3, "b")]),
            ("MOVE a 5", &[(3, "a"), (5, "a")]),
            ("COPY a b DB 5", &[(5, "b")]),
            ("XGROUP SETID a g 1-1", &[(3, "a")]),
            ("PFCOUNT a", &[(3, "a")]),
            ("PUBLISH a b", &[]),
            ("SPUBLISH a b", &[]),
            ("SCRIPT LOAD x", &[]),
            ("REPLCONF GETACK *", &[]),
            ("MULTI", &[]),
        ] {
            let keys = keys.iter().map(|(db, key)| (*db, key.as_bytes().to_vec()));
            assert_eq!(of(line), Reach::Keys(keys.collect()), "{line}");
        }
    }

    #[test]
    fn some_commands_reach_further() {
        for line in [
            "FLUSHALL",
            "FLUSHDB",
            "SWAPDB 0 1",
            "EVAL x 1 a",
            "TRIMSLOTS RANGES 1 0 5",
            "_FT.CREATE i SCHEMA a TAG",
        ] {
            assert_eq!(of(line), Reach::Anything, "{line}");
        }
        assert_eq!(of("FUNCTION DELETE a"), Reach::Functions);
        assert_eq!(of("GRAPH.QUERY a b"), Reach::Unknown);
    }

    #[test]
    fn values_are_compared_by_their_contents() {
        let hash = |pairs: &[[&str; 2]]| {
            let bytes = pairs
                .iter()
                .map(|[field, value]| (field.as_bytes(), value.as_bytes()));
            rdb::dump::dump_hash(pairs.len() as u64, bytes, false)
        };
        let one = hash(&[["a", "1"], ["b", "2"]]);
        assert!(are_equal(
            [Some(&one), Some(&hash(&[["b", "2"], ["a", "1"]]))],
            0
        ));
        assert!(!are_equal(
            [Some(&one), Some(&hash(&[["a", "1"], ["b", "3"]]))],
            0
        ));
        assert!(!are_equal([Some(&one), None], 0));
        assert!(!are_equal([Some(b"damaged"), None], 0));
    }
}
