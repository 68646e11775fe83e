//! Every registered type goes through every job of the contract.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::data_type::{AnyValue, Format};

use super::{MODULE_TYPES, MODULES, Module, ModuleType, TYPES};
use crate::Engine;
use crate::commands::docs;
use crate::config::{Config, DataConfig, ProtectedAction};
use crate::data::long::Views;
use crate::executor::table::flag;
use crate::features::replication::driver::incoming::IncomingSnapshot;
use crate::rdb::dump::{self, DumpError, Part, Unpacking};
use crate::rdb::{self, Encoder, Header, Options, ValueView};
use crate::resp::write_command;
use crate::snapshot::dataset::{AccessMeta, Writer};
use crate::snapshot::examine::Examiner;
use crate::snapshot::rebuild::CommandWriter;
use crate::snapshot::version;
use crate::store::{Object, Store};
use crate::testing::{NOW, conn, engine_with, run};

/// A large value takes at least this many steps for any job.
const STEPS_MIN: usize = 3;

#[test]
fn every_type_does_every_job() {
    for (module, kind) in MODULE_TYPES {
        let e = &mut engine();
        let empty_bytes = e.state.keyspace.store.bytes();
        grow(e, kind, "k", 0..kind.large);
        let digest = run(e, "DEBUG DIGEST");
        is_described(e, module, kind);
        is_counted(e, kind, empty_bytes);
        is_dumped_and_restored_in_steps(e, kind);
        is_saved_and_loaded_in_steps(e, kind);
        is_rewritten_in_steps(e, kind);
        is_defragmented(e, kind);
        assert_eq!(run(e, "DEBUG DIGEST"), digest, "{}", kind.info.name);
        is_shared_until_it_changes(e, kind);
        is_freed_in_steps(e, kind, empty_bytes);
        survives_damage(e, kind);
    }
}

fn engine() -> Engine {
    engine_with(Config {
        enable_debug_command: ProtectedAction::Yes,
        data: DataConfig {
            long_command_step: 1000,
            ..DataConfig::default()
        },
        ..Config::default()
    })
}

fn grow(e: &mut Engine, kind: &ModuleType, key: &str, numbers: core::ops::Range<usize>) {
    for command in numbers.map(|n| (kind.grow)(key, n)) {
        let reply = run(e, &command);
        assert!(!reply.starts_with('-'), "{command}: {reply}");
    }
}

fn object<'a>(store: &'a Store, key: &str) -> &'a Object {
    store.object(0, store.hasher().key(key.as_bytes())).unwrap()
}

fn value(store: &Store, key: &str) -> AnyValue {
    let Object::Module(value) = object(store, key) else {
        panic!("{key} has a core type");
    };
    value.invariants();
    value.clone()
}

/// What must be the same wherever the value at `k` arrives.
fn content(store: &Store) -> BTreeSet<Vec<Vec<u8>>> {
    let (value, mut all) = (value(store, "k"), BTreeSet::new());
    let mut add =
        |parts: &[&[u8]]| _ = all.insert(parts.iter().map(|part| part.to_vec()).collect());
    value.digest(&mut add);
    value.digest_structure(&mut add);
    all
}

fn assert_same(here: &Engine, there: &Store, kind: &ModuleType) {
    let is_same = content(&here.state.keyspace.store) == content(there);
    assert!(is_same, "{} has changed on its way", kind.info.name);
}

/// Sends requests; returns the replies, and the number of turns that they took.
fn ask(e: &mut Engine, requests: &[u8]) -> (Vec<u8>, usize) {
    let (mut reads, mut turns) = (&[(conn(), requests)][..], 0);
    while !reads.is_empty() || crate::features::long_commands::steps::can_step(&e.state) {
        let mut turn = e.receive(core::mem::take(&mut reads));
        while turn.step(NOW) {}
        turns += 1;
    }
    while e.poll_effect().is_some() {}
    while e.poll_output().is_some() {}
    let replies: Vec<u8> = e.output(conn()).flatten().copied().collect();
    e.sent(conn(), replies.len());
    (replies, turns)
}

fn dumped(e: &mut Engine) -> (Vec<u8>, usize) {
    let (reply, turns) = ask(e, b"DUMP k\r\n");
    let start = reply.iter().position(|&byte| byte == b'\n').unwrap() + 1;
    (reply[start..reply.len() - 2].to_vec(), turns)
}

fn is_described(e: &mut Engine, module: &Module, kind: &ModuleType) {
    let name = kind.info.name;
    assert_eq!(run(e, "TYPE k"), format!("+{name}"));
    assert!(run(e, "OBJECT ENCODING k").ends_with(kind.info.encoding));
    assert!(run(e, &format!("SCAN 0 TYPE {name}")).ends_with("*1 $1 k"));
    assert!(run(e, "LLEN k").starts_with("-WRONGTYPE"));
    assert!(name.len() == 9 || matches!(kind.info.format, Format::Native { .. }));

    let mut shown = 0;
    value(&e.state.keyspace.store, "k").preview(3, &mut |_, _| shown += 1);
    assert!((1..=3).contains(&shown), "{name} shows {shown} elements");

    assert!(module.web_view.contains("export default ["), "{name}");
    assert!(module.web_view.contains(&format!("name: \"{name}\"")));
    let key = format!("@{}", kind.key_letter);
    assert!(module.write_patterns.iter().any(|it| it.contains(&key)));
}

fn is_counted(e: &mut Engine, kind: &ModuleType, empty_bytes: usize) {
    let counted = e.state.keyspace.store.bytes() - empty_bytes;
    let usage: usize = run(e, "MEMORY USAGE k")[1..].parse().unwrap();
    let name = kind.info.name;
    assert!(counted.min(usage) > 500_000, "{name}: {counted}, {usage}");
    e.invariants();
}

fn is_dumped_and_restored_in_steps(e: &mut Engine, kind: &ModuleType) {
    let (name, (payload, turns)) = (kind.info.name, dumped(e));
    assert!(turns >= STEPS_MIN, "DUMP of {name} takes {turns} steps");
    let (there, mut request) = (&mut engine(), Vec::new());
    write_command(&mut request, &[b"RESTORE", b"k", b"0", &payload]);
    let (reply, turns) = ask(there, &request);
    assert_eq!(reply, b"+OK\r\n", "{name}");
    assert!(turns >= STEPS_MIN, "RESTORE of {name} takes {turns} steps");
    assert_same(e, &there.state.keyspace.store, kind);
    there.state.config.long_command_step = 0;
    assert!(dumped(there) == (payload.clone(), 1), "{name} at once");

    let examined = Examiner::new().examine(dump::restore(&payload, TYPES).unwrap());
    let len = value(&e.state.keyspace.store, "k").len() as u64;
    assert_eq!(
        examined.map(|it| (it.type_name, it.elements)),
        Ok((name, len))
    );
}

/// As for a replica, and then through a file.
fn is_saved_and_loaded_in_steps(e: &mut Engine, kind: &ModuleType) {
    let mut encoder = Encoder::new(Options::default());
    encoder.require(version::oldest(&e.state.keyspace.store, rdb::Origin::Redis));
    encoder.begin(&Header {
        redis_version: crate::REDIS_VERSION,
        ctime_s: 0,
        used_memory: 0,
        replication: None,
        aof_base: false,
    });
    let store = &mut e.state.keyspace.store;
    let mut writer = Writer::new(encoder, store.begin_walk(), AccessMeta::None);
    let mut pieces: Vec<Bytes> = Vec::new();
    while !writer.step(store, usize::MAX) {
        pieces.push(writer.take());
    }
    let steps = pieces.len();
    assert!(steps >= STEPS_MIN, "{}: {steps} steps", kind.info.name);
    pieces.push(writer.take());
    let empty = Store::new(1, *store.hasher());
    let loaded = IncomingSnapshot::load(&e.state.config, NOW, empty, pieces).unwrap();
    assert_same(e, &loaded, kind);

    assert_eq!(run(e, "DEBUG RELOAD"), "+OK");
    assert_same(e, &loaded, kind);
}

fn is_rewritten_in_steps(e: &mut Engine, kind: &ModuleType) {
    let store = &mut e.state.keyspace.store;
    let walks = store.begin_walk().is_some();
    let (mut writer, mut file, mut steps) = (CommandWriter::new(store, walks), Vec::new(), 0);
    while !writer.step(store, 1) {
        steps += usize::from(writer.keys == 1);
        file.extend_from_slice(&writer.take());
    }
    assert!(steps >= 20 * STEPS_MIN, "{}: {steps} steps", kind.info.name);
    let there = &mut engine();
    assert_eq!(ask(there, &file).0, b"+OK\r\n+OK\r\n");
    assert_same(e, &there.state.keyspace.store, kind);
}

fn is_defragmented(e: &mut Engine, kind: &ModuleType) {
    // Earlier jobs have left clones to be freed, and what is shared stays.
    while !e.state.keyspace.store.free_some(1000) {}
    let bytes = e.state.keyspace.store.bytes();
    let (mut report, mut steps) = (crate::DefragReport::default(), 1);
    while !e.defragment(10, &|_| true, &mut report) {
        steps += 1;
    }
    let (moved, blocks) = (
        report.blocks.0 as usize,
        value(&e.state.keyspace.store, "k").allocations(),
    );
    assert!(
        moved >= blocks / 2,
        "{}: {moved} of {blocks}",
        kind.info.name
    );
    assert!(moved / steps < 200, "{}: {steps} steps", kind.info.name);
    assert_eq!(e.state.keyspace.store.bytes(), bytes);
}

fn is_shared_until_it_changes(e: &mut Engine, kind: &ModuleType) {
    let reader = format!("local call, key = redis.call, KEYS[1] {}", kind.lua_reader);
    let read = format!("return redis.sha1hex(cmsgpack.pack((function() {reader} end)()))");
    let seen = |e: &mut Engine, key: &str| -> [String; 2] {
        let mut request = Vec::new();
        write_command(
            &mut request,
            &[b"EVAL", read.as_bytes(), b"1", key.as_bytes()],
        );
        let sum = String::from_utf8(ask(e, &request).0).unwrap();
        assert!(sum.starts_with("$40"), "{sum}");
        [sum, run(e, &format!("DEBUG DIGEST-VALUE {key}"))]
    };
    let is_clone = |e: &Engine| {
        let store = &e.state.keyspace.store;
        let view = Views::new(0, &[b"copy"], &[Some(object(store, "copy"))]);
        view.show(&[Some(object(store, "small"))])
    };
    grow(e, kind, "small", 0..3);
    let before = seen(e, "small");
    assert_eq!(run(e, "COPY small copy"), ":1");
    assert!(is_clone(e), "{}", kind.info.name);
    grow(e, kind, "small", 3..4);
    assert!(!is_clone(e), "{}", kind.info.name);
    assert_eq!(seen(e, "copy"), before);
    let after = seen(e, "small");
    assert!(after[0] != before[0] && after[1] != before[1], "{after:?}");

    let small = value(&e.state.keyspace.store, "small");
    assert!(
        AnyValue::from(small.copy()) == small && small != value(&e.state.keyspace.store, "copy")
    );
    assert_eq!(run(e, "DEL small copy"), ":2");
}

/// (`engine/tests/steps.rs` counts the allocator's calls, for every way to lose a key.)
fn is_freed_in_steps(e: &mut Engine, kind: &ModuleType, empty_bytes: usize) {
    let mut doomed = Object::Module(value(&e.state.keyspace.store, "k"));
    assert_eq!(run(e, "FLUSHALL"), "+OK");
    e.state.keyspace.store.free_all();
    assert_eq!(e.state.keyspace.store.bytes(), empty_bytes);
    let Object::Module(value) = &mut doomed else {
        unreachable!()
    };
    assert!(value.unshared().is_some(), "{}", kind.info.name);
    let expected = value.allocations() / 100;
    let steps = (0..).take_while(|_| !doomed.free_some(100)).count();
    let is_about = (expected / 10..=expected * 10 + 10).contains(&steps);
    assert!(is_about, "{}: {steps} steps", kind.info.name);
}

/// A payload is the same in pieces of any size, and no damage to it breaks anything.
fn survives_damage(e: &mut Engine, kind: &ModuleType) {
    grow(e, kind, "k", 0..2);
    let (payload, _) = dumped(e);
    let whole = dump::restore(&payload, TYPES).unwrap();
    assert_eq!(unpacked(&payload, 1), Ok(whole));
    let mut body = payload[..payload.len() - 10].to_vec();
    for at in 0..body.len().min(200) {
        assert!(unpacked(&sealed(&body[..at]), 1).is_err());
        body[at] ^= 0x41;
        crate::fuzz::value(&body);
        body[at] ^= 0x41;
    }
    crate::fuzz::value(&body);
}

/// A payload of version 10, without a checksum.
fn sealed(body: &[u8]) -> Vec<u8> {
    [body, &[10, 0], &[0; 8]].concat()
}

fn unpacked(payload: &[u8], piece_bytes: usize) -> Result<rdb::Value, DumpError> {
    let mut unpacking = Unpacking::new(payload, TYPES)?;
    loop {
        if let Part::Last(value) = unpacking.next(piece_bytes)? {
            return value.ok_or(DumpError::Format);
        }
    }
}

#[test]
fn every_command_has_its_documentation_categories_and_patterns() {
    let (e, docs) = (&mut engine(), docs::all());
    for module in MODULES {
        for command in module.commands {
            let (name, upper) = (command.name, command.doc.name);
            assert_eq!(name.to_uppercase(), upper);
            assert_eq!(docs[upper].group, module.group);
            let shown = if module.upper_case_errors {
                upper
            } else {
                name
            };
            let wrong = format!("{name}{}", if command.arity == 1 { " x" } else { "" });
            assert!(run(e, &wrong).contains(&format!("for \\'{shown}\\' command")));
            if let Some(category) = command.own_category {
                assert!(run(e, "ACL CAT").contains(category));
                assert!(run(e, &format!("ACL CAT {category}")).contains(name));
                assert!(run(e, &format!("COMMAND INFO {name}")).contains(&format!("@{category}")));
            }
            let is_drawn = module.write_patterns.iter().any(|it| it.contains(upper));
            let is_clients_write = command.flags & (flag::WRITE | flag::ADMIN) == flag::WRITE;
            assert!(is_drawn || !is_clients_write, "{name}");
        }
    }
    let names = BTreeSet::from_iter(TYPES.iter().map(|info| info.name));
    assert_eq!(names.len(), TYPES.len());
}

#[test]
fn a_module_value_needs_its_own_name_and_a_known_version() {
    let e = &mut engine();
    run(e, "TAGGED.APPEND k text");
    let (payload, _) = dumped(e);
    let with_id = |last_bytes: [u8; 2]| {
        let body = [&payload[..8], &last_bytes, &payload[10..payload.len() - 10]].concat();
        dump::restore(&sealed(&body), TYPES).is_ok()
    };
    let [high, low] = [payload[8], payload[9]];
    assert_eq!(low, 2, "the version that is written");
    assert!(with_id([high, 1]) && !with_id([high, 3]) && !with_id([high ^ 4, low]));
    assert_eq!(dump::restore(&payload, &[]), Err(DumpError::Format));
}

#[test]
fn a_decoder_refuses_an_unknown_type_by_its_name() {
    let e = &mut engine();
    run(e, "TAGGED.APPEND k text");
    let mut encoder = Encoder::new(Options::default());
    let value = value(&e.state.keyspace.store, "k");
    encoder.key(b"k", &rdb::KeyMeta::default(), ValueView::Module(&value));
    let mut decoder = rdb::Decoder::new(None, false, &[]);
    decoder.feed(&[&b"REDIS0010"[..], &encoder.take()].concat());
    let error = decoder.next_event().unwrap_err().kind;
    core::assert_matches!(error, rdb::RdbErrorKind::Unsupported { .. });
    assert!(decoder.explain(&error).contains(value.info().name));
}

#[test]
fn a_native_value_has_its_own_type_byte_and_version() {
    let e = &mut engine();
    run(e, "NATIVE.APPEND k ''");
    assert_eq!(run(e, "EXISTS k"), ":1");
    assert_eq!(dumped(e).0[..4], [63, 0, 14, 0]);
    assert_eq!(run(e, "DEBUG RELOAD"), "+OK");
    assert_eq!(run(e, "NATIVE.GET k"), "$0");
}

#[test]
fn long_strings_are_read_in_each_form_that_redis_writes() {
    for text in [&b"abc".repeat(1000)[..], b"-12345", b"", b"plain"] {
        let string = dump::dump(ValueView::Str(text), true);
        let payload = sealed(&[&[63], &string[1..string.len() - 10]].concat());
        for piece_bytes in [1, 7, usize::MAX] {
            let Ok(rdb::Value::Module(value)) = unpacked(&payload, piece_bytes) else {
                panic!("{}", text.escape_ascii());
            };
            value.digest(&mut |state| assert_eq!(state, [text]));
        }
    }
}
