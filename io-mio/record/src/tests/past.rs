//! Questions that the index answers, compared with what the server had.

use super::server::Server;
use super::{ask, play, recorded};
use crate::file;
use crate::past::{Error, EventId, Filter, Key, Keys, Order, Past, Point, State};
use crate::player::{Recording, Stop};
use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;

/// Commands in which `s`, `l`, `z`, `h`, `j` and `t` stand for one of three keys of a type, `k` for any, `d` for a database and
/// `n` for a number.
const COMMANDS: &[&str] = &[
    "SET s n",
    "SET s n PX 30",
    "INCRBY s n",
    "MSET s n s n s n",
    "MSETEX 2 s n s n EX 1000",
    "BITOP XOR s s s",
    "DEL k k",
    "RENAME k k",
    "COPY k k DB d REPLACE",
    "MOVE k d",
    "EXPIRE k 1000",
    "RPUSH l 0 1 2",
    "LMOVE l l LEFT RIGHT",
    "SORT l BY s* GET s* STORE l",
    "ZADD z n n",
    "ZUNIONSTORE z 2 z z",
    "HSETEX h PX 50 FIELDS 1 n n",
    "HSET h n n",
    "JSON.MSET j $ n j $ n",
    "TS.ADD t * n ON_DUPLICATE SUM",
    "TS.ADD t * n ON_DUPLICATE SUM",
    "TS.CREATERULE t t AGGREGATION sum 10",
    "MULTI ; INCR s ; RENAME s s ; INCR s ; EXEC",
    "SELECT d",
];
const RARE_COMMANDS: &[&str] = &["SWAPDB 0 1", "FLUSHDB", "SWAPDB 1 2", "FLUSHALL"];
const TYPES: [&str; 6] = ["s", "l", "z", "h", "j", "t"];

/// The deadline and the content of each key.
type Data = BTreeMap<(usize, Vec<u8>), (Option<u64>, String)>;

fn random_command(rng: &mut fastrand::Rng) -> String {
    let all = if rng.u8(..60) == 0 {
        RARE_COMMANDS
    } else {
        COMMANDS
    };
    let words = all[rng.usize(..all.len())]
        .split(' ')
        .map(|word| match word {
            "n" => rng.u8(..).to_string(),
            "d" => rng.u8(..2).to_string(),
            "k" => format!("{}{}", TYPES[rng.usize(..TYPES.len())], rng.u8(..3)),
            kind if TYPES.contains(&kind) => format!("{kind}{}", rng.u8(..3)),
            word => word.into(),
        });
    Vec::from_iter(words).join(" ")
}

/// (Values are so small that a payload does not depend on hashes.)
fn entry(engine: &reprise_engine::Engine, db: usize, name: &[u8]) -> Option<(Option<u64>, String)> {
    let payload = engine.payload(db, name)?.escape_ascii().to_string();
    Some((engine.entry(db, name)?.deadline(), payload))
}

fn data(server: &Server) -> Data {
    let keys = server.engine.all_keys().into_iter();
    Data::from_iter(keys.map(|(db, name)| {
        let value = entry(&server.engine, db, &name).unwrap();
        ((db, name), value)
    }))
}

fn value(state: &mut State<'_>) -> Option<(Option<u64>, String)> {
    let (db, name) = (state.key().db, state.key().name.to_vec());
    entry(state.engine(), db, &name)
}

fn keys_at(past: &Past, pattern: Option<&[u8]>, at: Point) -> Result<Data, Error> {
    let mut data = Data::new();
    past.keys(None, pattern, at, &mut |mut state| {
        let key = (state.key().db, state.key().name.to_vec());
        assert_eq!(data.insert(key, value(&mut state).unwrap()), None);
        true
    })?;
    Ok(data)
}

/// The beginning of a string at a point.
fn string_at(past: &Past, name: &str, at: Point) -> Result<Option<String>, Error> {
    let (name, mut found) = (name.as_bytes(), None);
    past.states(&[(Key { db: 0, name }, at)], &mut |_, state| {
        found = (state.preview()).map(|it| String::from_utf8_lossy(&it.elements[0].0).into());
        true
    })?;
    Ok(found)
}

fn ids(past: &Past, filter: &Filter, order: Order) -> Vec<String> {
    let mut ids = Vec::new();
    let visited = past.changes(filter, Point::Start, Point::End, order, &mut |found| {
        ids.push(found.id.to_string());
        true
    });
    visited.unwrap();
    ids
}

fn of_key(pattern: &str) -> Filter {
    Filter {
        keys: Some(Keys::Pattern(pattern.into())),
        ..Filter::default()
    }
}

fn open(server: &mut Server) -> Past {
    server.settle();
    Past::open(&server.recording()).unwrap()
}

#[test]
fn every_key_is_at_every_moment_as_the_server_had_it() {
    for seed in 0..4 {
        let (mut rng, mut server) = (fastrand::Rng::with_seed(seed), Server::start(|_| {}));
        server.run(0, "DEBUG POPULATE 60 other 100");
        let mut moments = Vec::new();
        for step in 0..500 {
            if step == 100 {
                server.run(0, "CONFIG SET record yes record-keep 1h");
                server.settle();
            }
            server.run(rng.u32(..2), &random_command(&mut rng));
            server.pass(if step == 300 { 1_800_000 } else { rng.u64(..8) });
            if step > 100 && step % 50 == 49 {
                moments.push((Point::Time(server.now.unix_us), data(&server)));
                server.pass(1);
            }
        }
        let past = open(&mut server);
        assert_eq!((past.last().unwrap().file, past.gaps()), (2, Vec::new()));
        let names = TYPES.map(|kind| [0, 1, 2].map(|n| format!("{kind}{n}").into_bytes()));
        let (mut wanted, mut expected) = (Vec::new(), Vec::new());
        for (at, data) in &moments {
            assert_eq!(keys_at(&past, None, *at).unwrap(), *data, "{seed} {at:?}");
            let mut lists = data.clone();
            lists.retain(|(_, name), _| name[0] == b'l');
            assert_eq!(
                keys_at(&past, Some(b"l*"), *at).unwrap(),
                lists,
                "{seed} {at:?}"
            );
            let mut matching = data.clone();
            matching.retain(|(_, name), _| name[1..] == *b"1");
            assert_eq!(
                keys_at(&past, Some(b"?1"), *at).unwrap(),
                matching,
                "{seed} {at:?}"
            );
            for (db, name) in [0, 1]
                .into_iter()
                .flat_map(|db| names.as_flattened().iter().map(move |it| (db, it)))
            {
                wanted.push((Key { db, name }, *at));
                expected.push(data.get(&(db, name.clone())).cloned());
            }
        }
        // All together, and some alone: then nothing else is in the scratch engine by chance.
        let alone = (0..30)
            .map(|_| rng.usize(..wanted.len()))
            .map(|at| at..at + 1);
        for range in alone.chain(std::iter::once(0..wanted.len())) {
            let (wanted, expected, mut count) = (&wanted[range.clone()], &expected[range], 0);
            let visited = past.states(wanted, &mut |at, mut state| {
                assert_eq!(value(&mut state), expected[at], "{seed} {:?}", wanted[at]);
                count += 1;
                true
            });
            assert_eq!(
                (visited, count),
                (Ok(()), wanted.len()),
                "{seed} {:?}",
                wanted[0]
            );
        }
        assert_eq!(past.problems(), Vec::<String>::new());
    }
}

#[test]
fn values_that_are_larger_than_a_segment_come_whole_out_of_a_snapshot() {
    let mut server = Server::start(|_| {});
    server.run(
        0,
        "DEBUG POPULATE 2000 key 100 ; SELECT 3 ; DEBUG POPULATE 2000 key 100",
    );
    let fill = "for i = 1, 20000 do redis.call('rpush', 'list', redis.sha1hex(i)) end";
    server.run(0, &format!("EVAL \"{fill}\" 0 ; CONFIG SET record yes"));
    let past = open(&mut server);
    let wanted = [
        (3, "list"),
        (0, "list"),
        (3, "key:1999"),
        (0, "key:7"),
        (1, "key:7"),
    ];
    let wanted = wanted.map(|(db, name)| {
        (
            Key {
                db,
                name: name.as_bytes(),
            },
            Point::End,
        )
    });
    let mut lens = [None; 5];
    let visited = past.states(&wanted, &mut |at, state| {
        lens[at] = state.preview().map(|it| it.len);
        true
    });
    assert_eq!(
        (visited, lens),
        (Ok(()), [Some(20_000), None, Some(100), Some(100), None])
    );
}

#[test]
fn changes_are_found_by_key_author_and_command() {
    for from_start in [true, false] {
        let mut server = recorded(from_start);
        let library = "#!lua name=l\\nredis.register_function('bump', function() return redis.call('incr', 'a:2') end)";
        server.run(0, &format!("SET a:1 1 ; FUNCTION LOAD \"{library}\""));
        // Segments without anything of interest.
        for _ in 0..5 {
            server.run(0, &format!("SET filler {}", "x".repeat(3000)));
            server.pass(20);
        }
        server.run(
            1,
            "CLIENT SETNAME nightly ; FCALL bump 0 ; COPY a:1 b ; SELECT 1 ; FLUSHDB",
        );
        let past = open(&mut server);
        let (all, some) = (Filter::default, |text: &str| Some(text.as_bytes().to_vec()));
        for (filter, expected) in [
            (of_key("a:1"), "1-1 1-10"),
            (
                Filter {
                    db: Some(0),
                    ..of_key("a:*")
                },
                "1-1 1-8",
            ),
            (
                Filter {
                    client: some("nightly"),
                    ..all()
                },
                "1-8 1-9 1-10",
            ),
            (
                Filter {
                    client: some("10.0.0.2"),
                    ..of_key("b")
                },
                "1-9 1-10",
            ),
            (
                Filter {
                    user: some("nightly"),
                    ..all()
                },
                "",
            ),
            (
                Filter {
                    function: some("bump"),
                    ..all()
                },
                "1-8",
            ),
            (
                Filter {
                    command: some("INCR"),
                    ..all()
                },
                "1-8",
            ),
            (
                Filter {
                    command: some("function"),
                    ..all()
                },
                "1-2",
            ),
        ] {
            let mut newest = ids(&past, &filter, Order::Newest);
            newest.reverse();
            let both = [ids(&past, &filter, Order::Oldest), newest].map(|ids| ids.join(" "));
            assert_eq!(both, [expected; 2], "{filter:?}");
        }
    }
}

#[test]
fn functions_and_indexes_are_as_they_were() {
    let mut server = Server::start(|_| {});
    let library = "#!lua name=l\\nredis.register_function('f', function() end)";
    server.run(
        0,
        &format!("FUNCTION LOAD \"{library}\" ; FT.CREATE old SCHEMA a TAG"),
    );
    server.run(0, "CONFIG SET record yes");
    server.run(
        0,
        "FT.CREATE new SCHEMA a TEXT ; FT.DROPINDEX old ; FUNCTION FLUSH ; FLUSHALL",
    );
    let past = open(&mut server);
    let seen = [0, 1, 2, 3, 4].map(|change| {
        let found = past
            .definitions(Point::After(EventId { file: 1, change }))
            .unwrap();
        (found.libraries.len(), found.indexes.len())
    });
    assert_eq!(seen, [(1, 1), (1, 2), (1, 1), (0, 1), (0, 0)]);
}

#[test]
fn a_restart_is_a_gap_and_what_was_before_it_stays() {
    let mut server = recorded(true);
    server.run(0, "SET k old");
    let before_us = server.now.unix_us;
    let mut server = server.restart(|config| config.record = true);
    let mut past = open(&mut server);
    server.run(0, "SET k new");
    server.settle();
    past.refresh().unwrap();
    let first = EventId { file: 2, change: 0 };
    assert_eq!(
        Vec::from_iter(past.gaps().iter().map(|gap| gap.before)),
        [first]
    );
    let points = [
        Point::Time(before_us + 500_000),
        Point::After(first),
        Point::End,
    ];
    let values = points.map(|at| string_at(&past, "k", at).unwrap());
    assert_eq!(values, [Some("old".into()), None, Some("new".into())]);
    for outside in [Point::Time(1), Point::After(EventId { file: 2, change: 2 })] {
        std::assert_matches!(string_at(&past, "k", outside), Err(Error::NotRecorded(_)));
    }
    past.cancel_on(Arc::new(true.into()));
    assert_eq!(string_at(&past, "k", Point::End), Err(Error::Cancelled));
}

#[test]
fn masked_changes_are_found_and_have_no_values() {
    let mut server = Server::start(|config| (config.record, config.record_values) = (true, false));
    server.run(0, "SET a 1 ; MSET b 1 a 2 ; SET b a");
    let past = open(&mut server);
    assert_eq!(ids(&past, &of_key("a"), Order::Oldest), ["1-1", "1-2"]);
    std::assert_matches!(string_at(&past, "a", Point::End), Err(Error::NoValues(_)));
}

#[test]
fn a_cut_or_damaged_file_gives_no_wrong_value() {
    let mut server = recorded(false);
    for n in 0..6 {
        server.run(
            0,
            &format!("INCR n ; SET filler {}", n.to_string().repeat(1500)),
        );
        server.pass(20);
    }
    server.engine.end_recording();
    let path = file::path(&server.recording(), 1);
    let whole = fs::read(&path).unwrap();
    let mut counts = Vec::new();
    for at in 0..whole.len() {
        let mut damaged = whole.clone();
        damaged[at] ^= 0x10;
        for (bytes, is_cut) in [(&whole[..at], true), (&damaged, false)] {
            fs::write(&path, bytes).unwrap();
            let Ok(past) = Past::open(&path) else {
                continue;
            };
            let found = ids(&past, &of_key("n"), Order::Oldest);
            let is_told = !past.problems().is_empty();
            assert!(found.len() == 6 || is_cut || is_told, "{at}: {found:?}");
            assert!(!(is_cut && is_told), "{at}: {:?}", past.problems());
            counts.extend(is_cut.then_some(found.len()));
            let Some(last) = found.last().map(|id| id.parse::<EventId>().unwrap()) else {
                continue;
            };
            match string_at(&past, "n", Point::After(last)) {
                Ok(value) => assert_eq!(value, Some(last.change.div_ceil(2).to_string()), "{at}"),
                Err(error) => assert!(!is_cut, "{at}: {error}"),
            }
        }
    }
    counts.dedup();
    assert_eq!(counts, [0, 1, 2, 3, 4, 5, 6]);
}

/// Version 0.1.0+6 has recorded this: it loaded a snapshot with keys of many types, a function and an index. The first file has
/// its inputs, too. These files are never changed.
#[test]
fn files_of_the_second_format_answer_in_every_later_release() {
    let dir = concat!(env!("CARGO_MANIFEST_DIR"), "/src/tests/version-2");
    let past = Past::open(dir.as_ref()).unwrap();
    let after = |id: &str| Point::After(id.parse().unwrap());
    assert_eq!(
        ids(&past, &of_key("price"), Order::Oldest),
        ["1-1", "1-2", "1-3", "2-2", "2-3"]
    );
    let nightly = Filter {
        client: Some("nightly".into()),
        command: Some("copy".into()),
        ..Filter::default()
    };
    assert_eq!(ids(&past, &nightly, Order::Oldest), ["2-1"]);
    let prices = ["1-1", "1-2", "1-3", "2-2"].map(|id| string_at(&past, "price", after(id)));
    assert_eq!(prices, ["1", "2", "3", "4"].map(|it| Ok(Some(it.into()))));
    assert_eq!(keys_at(&past, None, after("2-2")).unwrap().len(), 11);
    let definitions = past.definitions(after("1-6")).unwrap();
    assert_eq!(
        (definitions.libraries.len(), definitions.indexes.len()),
        (1, 1)
    );
    assert_eq!((past.problems(), past.gaps()), (Vec::new(), Vec::new()));

    let recording = Recording::open(dir.as_ref()).unwrap();
    for (id, digest) in [
        ("1-6", "+c7d7bf7666b97c6ec58bc4b82534bf99f8cbaec5"),
        ("2-2", "+9145ee4efd51f167f8ca0b428685eb290f382617"),
    ] {
        let mut moment = play(&recording, Stop::After(id.parse().unwrap()));
        assert_eq!(ask(&mut moment, "DEBUG DIGEST"), digest);
    }
}

#[test]
fn files_of_the_first_format_answer_too() {
    let fixture = |name: &str| {
        let path = format!("{}/src/tests/{name}.rec", env!("CARGO_MANIFEST_DIR"));
        Past::open(path.as_ref()).unwrap()
    };
    let changes = fixture("version-1");
    assert_eq!(ids(&changes, &of_key("l"), Order::Oldest), ["1-2"]);
    assert_eq!(string_at(&changes, "k", Point::End), Ok(Some("2".into())));
    let inputs = fixture("refused-while-loading");
    assert_eq!(string_at(&inputs, "n", Point::End), Ok(Some("5".into())));
    assert_eq!(keys_at(&inputs, None, Point::Start).unwrap().len(), 2000);
}

#[test]
fn a_gap_begins_when_recording_ends_and_not_at_the_last_change() {
    let mut server = Server::start(|config| config.record = true);
    server.run(0, "SET k 1");
    server.pass(60_000);
    let idle_us = server.now.unix_us;
    server.run(0, "CONFIG SET record no");
    server.pass(60_000);
    server.run(0, "CONFIG SET record yes");
    server.settle();
    let gaps = Past::open(&server.recording()).unwrap().gaps();
    assert!(gaps.len() == 1 && gaps[0].from_us >= idle_us, "{gaps:?}");
    assert!(!gaps[0].hides(idle_us) && gaps[0].hides(idle_us + 30_000_000));
}
