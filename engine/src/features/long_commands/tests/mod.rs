//! Long commands give the results that they would give at once, whatever others do between their steps.

mod drafts;
mod inner;
mod interleaving;
pub(crate) mod long_writes;
mod parts;

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use proptest::prelude::*;

use crate::Engine;
use crate::config::{Config, DataConfig, ProtectedAction};
use crate::face::{ConnId, Input};
use crate::rdb;
use crate::rdb::dump::DumpError;
use crate::snapshot::dataset::{Limits, decode_value};
use crate::testing::*;

/// An engine with steps of `step` units, and values of each type that have `len` elements.
fn filled(step: u32, len: usize) -> Engine {
    let mut e = engine_with(Config {
        enable_debug_command: ProtectedAction::Yes,
        data: DataConfig {
            long_command_step: step,
            hash_max_listpack_entries: 128,
            list_max_listpack_size: 8,
            stream_node_max_entries: 4,
            ..DataConfig::default()
        },
        ..Config::default()
    });
    let script = format!(
        "for i = 1, {len} do redis.call('hset', 'h', 'f' .. i, i) redis.call('rpush', 'l', i * 7 % 101) \
         redis.call('sadd', 's', 'm' .. i) redis.call('sadd', 't', 'm' .. 2 * i) redis.call('sadd', 'n', i) \
         redis.call('zadd', 'y', i % 9, 'm' .. i) redis.call('zadd', 'z', i / 2, 'm' .. 3 * i) \
         redis.call('xadd', 'x', i .. '-1', 'f', i) redis.call('set', 'k' .. i, i) \
         redis.call('geoadd', 'g', i % 7, i % 11, 'm' .. i) redis.call('append', 'b', 'some bytes' .. i) \
         redis.call('arring', 'ar', 190, i % 23) redis.call('arset', 'sparse', i * i * i, 'm' .. i) \
         redis.call('vadd', 'v', 'values', 2, i % 13, i % 17 - 8, 'm' .. i, 'm', 4, 'ef', 8, 'setattr', cjson.encode{{n = i}}) end"
    );
    assert_eq!(run(&mut e, &format!("EVAL \"{script}\" 0")), "$-1");
    run(&mut e, "XGROUP CREATE x readers 0");
    run(
        &mut e,
        &format!("XREADGROUP GROUP readers me COUNT {} STREAMS x >", len / 2),
    );
    run(&mut e, "SET a 17bytes3some9");
    run(&mut e, "RPUSH q 1");
    run(&mut e, "SETRANGE w 99000 end");
    e
}

/// Runs turns until no long command is left; returns what the client has received.
fn finish(e: &mut Engine, client: ConnId) -> String {
    let mut received = Vec::new();
    loop {
        received.push(wait(e, client, NOW));
        e.quick_invariants();
        if e.deadline() != Some(0) {
            received.retain(|text| !text.is_empty());
            return received.join(" ");
        }
    }
}

/// Executes commands of a journal, as a replica does.
fn apply(replica: &mut Engine, effects: &[String]) {
    let mut session = crate::client::Session::trusted(NOW);
    for effect in effects {
        let args: Vec<&[u8]> = effect.split(' ').map(str::as_bytes).collect();
        let request =
            crate::executor::request::Request::new(&args, replica.state.index.find(args[0]));
        crate::executor::execute::process(&mut replica.state, &mut session, NOW, request);
    }
}

const READS: &[&str] = &[
    "ARGETRANGE none 0 900",
    "ARGETRANGE sparse 900 3",
    "ARGREP sparse + - RE ^m1 MATCH 7 WITHVALUES",
    "ARINFO sparse FULL",
    "ARLASTITEMS ar 150",
    "AROP ar 0 999 SUM",
    "ARSCAN sparse 9 9999999 LIMIT 170",
    "BITCOUNT w",
    "BITPOS w 1 9 -7 BIT",
    "DUMP w",
    "DUMP h",
    "DUMP l",
    "DUMP s",
    "DUMP x ",
    "DUMP z",
    "GEORADIUSBYMEMBER g m3 900 km DESC WITHCOORD",
    "GEOSEARCH g BYPOLYGON 3 0 0 9 0 0 12 WITHHASH",
    "GEOSEARCH g FROMLONLAT 3 5 BYBOX 900 700 km COUNT 40 WITHDIST",
    "GEOSEARCH g FROMLONLAT 3 5 BYRADIUS 500 mi COUNT 50 ANY ASC",
    "GETRANGE w 33000 -2",
    "HGETALL h",
    "HKEYS h",
    "HVALS h",
    "KEYS *",
    "KEYS k1*",
    "LCS a b",
    "LCS b a IDX MINMATCHLEN 2 WITHMATCHLEN",
    "LCS b b LEN",
    "LPOS l 7 RANK -2 COUNT 0",
    "LPOS l none MAXLEN 190",
    "LRANGE l 1 -2",
    "SCAN 0 COUNT 999 MATCH k* TYPE STRING",
    "SDIFF s t",
    "SDIFF s n x",
    "SDIFFCARD 2 s t",
    "SINTER s t",
    "SINTERCARD 2 s t LIMIT 40",
    "SMEMBERS s",
    "SORT l",
    "SORT l DESC LIMIT 3 20 GET # GET a",
    "SORT l BY k* DESC GET k*0 GET # GET *->f3",
    "SORT n BY k1* ALPHA LIMIT 0 150",
    "SORT n BY nosort GET k*",
    "SORT s",
    "SORT s ALPHA",
    "SORT s BY nosort GET k*0 GET #",
    "SORT z BY nosort DESC LIMIT 2 90",
    "SUNION s none t",
    "SUNIONCARD 2 s t",
    "VRANGE v (m1 [m8 150",
    "VSIM v ELE m3 COUNT 40 EF 9 WITHSCORES",
    "VSIM v VALUES 2 1 -3 TRUTH COUNT 150 EPSILON 0.3 WITHATTRIBS",
    "VSIM v VALUES 2 5 1 EF 30 FILTER .n%3==0 FILTER-EF 90",
    "XPENDING x readers - + 70",
    "XPENDING x readers IDLE 1 3 + 1 me",
    "XRANGE x - +",
    "XREAD COUNT 90 MAXSIZE 5000 STREAMS none x x 0 5 2",
    "XREVRANGE x + 3 COUNT 70",
    "ZDIFF 2 y z WITHSCORES",
    "ZINTER 3 y z s WITHSCORES",
    "ZINTERCARD 2 y z",
    "ZRANGE z 0 -1 WITHSCORES",
    "ZREVRANGEBYSCORE y 7 1",
    "ZUNION 3 y z t WEIGHTS 1 2 3 AGGREGATE MAX WITHSCORES",
];

const STORES: &[&str] = &[
    "ARRING ar 170 x y",
    "ARRING ar 999 x",
    "BITCONVERT w",
    "BITOP AND d b k3 k4",
    "BITOP NOT b b",
    "BITOP XOR d k3 b none",
    "GEORADIUS g 3 5 600 km STOREDIST d",
    "GEOSEARCHSTORE g g FROMMEMBER m3 BYRADIUS 600 km COUNT 150",
    "LINSERT l AFTER 0 new",
    "LINSERT l BEFORE none new",
    "LREM l 0 7",
    "LREM l -2 0",
    "LTRIM l 90 -95",
    "SDIFFSTORE d s t",
    "SDIFFSTORE s s n",
    "SINTERSTORE d s t",
    "SORT l STORE d",
    "SORT n BY k*0 DESC GET k1*7 GET # STORE d",
    "SORT s BY nosort GET k*0 GET # STORE s",
    "SORT s STORE d",
    "SORT s BY nosort STORE l",
    "SUNIONSTORE s s t",
    "XADD x MAXLEN 3 * f 1",
    "XAUTOCLAIM x readers you 0 2 COUNT 999",
    "XGROUP DELCONSUMER x readers me",
    "XREADGROUP GROUP readers me STREAMS x 2",
    "XREADGROUP GROUP readers me COUNT 70 NOACK STREAMS x >",
    "XREADGROUP GROUP readers you CLAIM 0 STREAMS x >",
    "XTRIM x MAXLEN 3",
    "XTRIM x MAXLEN ~ 3 LIMIT 120",
    "XTRIM x MINID ~ 190 LIMIT 0",
    "ZDIFFSTORE d 2 y z",
    "ZINTERSTORE y 2 y z",
    "ZMOVE y d MIN COUNT 999",
    "ZMOVE y z BYSCORE 1 7",
    "ZMOVE z y MAX COUNT 150",
    "ZRANGESTORE d z 2 -2",
    "ZREMRANGEBYRANK z 3 -4",
    "ZREMRANGEBYSCORE y 2 7",
    "ZUNIONSTORE d 3 y z s",
    "ZUNIONSTORE d 2 y none AGGREGATE COUNT",
];

/// Writes with a long reply.
const POPS: &[&str] = &[
    "BLMPOP 0 3 none l q LEFT COUNT 140",
    "LMPOP 2 none l RIGHT COUNT 999",
    "LPOP l 150",
    "RPOP l 17",
    "SPOP s 999",
    "ZMPOP 2 y z MAX COUNT 120",
    "ZPOPMAX z 999",
    "ZPOPMIN y 110",
];

/// The last ones change keys without naming them.
const CHANGES: &[&str] = &[
    "ARDELRANGE sparse 8 999999",
    "ARSET ar 7 100",
    "DEL h k1 k10 k11",
    "DEL s z",
    "HDEL h f1 f2",
    "HSET h f3 new g 1",
    "LPOP l",
    "RENAME k12 k1new",
    "RPUSH l 5",
    "SADD s new",
    "SET k1 again",
    "SET k17 0 PX 5",
    "SET k1000 7",
    "SET k1brand new",
    "SREM t m2",
    "SWAPDB 0 1",
    "SETBIT b 70 1",
    "SETBIT w 700000 1",
    "VADD v VALUES 2 1 -3 m2new M 4",
    "VREM v m5",
    "XDEL x 4-1",
    "ZREM g m3",
    "ZADD none 1 a",
    "ZADD y 50 m1",
    "ZREM z m3",
    "PEXPIRE k13 0",
    "FLUSHALL",
    "EVAL \"redis.call('sadd', 's', 'secret')\" 0",
    "EVAL \"redis.call('zincrby', 'y', 1, 'm2')\" 0",
    "EVAL \"redis.call('del', 'l', 't')\" 0",
    "EVAL \"redis.call('setrange', 'b', 9, '!')\" 0",
    "EVAL \"redis.call('append', 'k3', 0) redis.call('zrem', 'g', 'm5')\" 0",
    "EVAL \"redis.call('xack', 'x', 'readers', '5-1') redis.call('set', 'k20', 999)\" 0",
    "EVAL \"redis.call('lpush', 'l', 7, 100)\" 0",
];

/// The replies of KEYS and SCAN have no order.
fn comparable(command: &str, reply: &str) -> Vec<String> {
    let mut words: Vec<String> = reply.split(' ').map(String::from).collect();
    if command.contains("KEYS") || command.contains("SCAN") {
        words.sort();
    }
    words
}

fn payload_of(e: &Engine, key: &str) -> Vec<u8> {
    let store = &e.state.keyspace.store;
    let place = store.find(0, store.hasher().key(key.as_bytes())).unwrap();
    crate::snapshot::dump::payload(store.entry(0, place), &e.state.config)
}

fn restore_request(payload: &[u8]) -> Vec<u8> {
    let mut request = Vec::new();
    crate::resp::write_command(&mut request, &[b"RESTORE", b"r", b"0", payload]);
    request
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(250))]

    #[test]
    fn a_read_shows_the_data_as_it_was_when_it_began(
        read in prop::sample::select(READS),
        changes in prop::collection::vec(prop::sample::select(CHANGES), 0..12),
        (step, len) in (1u32..300, prop_oneof![Just(20usize), Just(200)]),
    ) {
        let (mut e, mut plain) = (filled(step, len), filled(0, len));
        let (reader, expected) = (join(&mut e, 1), run(&mut plain, read));
        let mut reply = send(&mut e, reader, NOW, read);
        for change in changes {
            let mut answer = send(&mut e, conn(), NOW, change);
            // (This one may have to copy the string that is being read.)
            if change.starts_with("SETBIT") && answer.is_empty() {
                answer = finish(&mut e, conn());
            }
            prop_assert_eq!(answer, run(&mut plain, change));
        }
        reply += &finish(&mut e, reader);
        prop_assert_eq!(comparable(read, &reply), comparable(read, &expected));
        prop_assert_eq!(run(&mut e, "DEBUG DIGEST"), run(&mut plain, "DEBUG DIGEST"));
        e.invariants();
    }

    #[test]
    fn a_payload_is_restored_or_refused_in_steps_as_it_is_as_a_whole(
        key in prop::sample::select(&["h", "l", "n", "s", "x", "y"][..]),
        damage in prop::option::of((any::<prop::sample::Index>(), any::<u8>(), any::<bool>())),
        (step, len) in (1u32..300, prop_oneof![Just(20usize), Just(600)]),
    ) {
        let mut e = filled(step, len);
        let mut payload = payload_of(&e, key);
        if let Some((at, byte, is_sealed)) = damage {
            *at.get_mut(&mut payload) = byte;
            if let Some((checked, sum)) = payload.split_last_chunk_mut().filter(|_| is_sealed) {
                *sum = rdb::checksum(checked).to_le_bytes();
            }
        }
        let limits = Limits::new(&e.state.config, &e.state.keyspace.store);
        let whole = rdb::dump::restore(&payload, crate::registry::TYPES)
            .and_then(|value| decode_value(value, &limits).map_err(|_| DumpError::Format));
        let expected = whole.map_or_else(|error| format!("-ERR {error}"), |_| "+OK".into());
        let mut reply = send_raw(&mut e, conn(), &restore_request(&payload));
        reply += &finish(&mut e, conn());
        prop_assert_eq!(reply, expected);
        for command in ["DEBUG DIGEST-VALUE", "OBJECT ENCODING"].iter().filter(|_| damage.is_none()) {
            let [old, new] = [key, "r"].map(|key| run(&mut e, &format!("{command} {key}")));
            prop_assert_eq!(old, new);
        }
        e.invariants();
    }

    #[test]
    fn a_write_gives_what_it_would_at_its_place_among_the_others(
        store in prop::sample::select([STORES, POPS].concat()),
        changes in prop::collection::vec(prop::sample::select(CHANGES), 0..6),
        (step, len) in (1u32..300, prop_oneof![Just(20usize), Just(200)]),
    ) {
        let (mut e, mut plain) = (filled(step, len), filled(0, len));
        let commands: Vec<&str> = [store].into_iter().chain(changes).collect();
        let clients: Vec<ConnId> = (1..).take(commands.len()).map(|n| join(&mut e, n)).collect();
        // MONITOR shows the order in which they take effect.
        let monitor = join(&mut e, 99);
        send(&mut e, monitor, NOW, "MONITOR");
        let mut replies: Vec<String> =
            clients.iter().zip(&commands).map(|(c, command)| send(&mut e, *c, NOW, command)).collect();
        let seen = finish(&mut e, monitor);
        let order = seen.split("127.0.0.1:5").skip(1).map(|rest| rest[..4].parse::<usize>().unwrap() - 1);
        let order: Vec<usize> = order.collect();
        prop_assert_eq!(order.len(), commands.len());
        for at in order {
            replies[at] += &format!(" {}", collect(&mut e, clients[at]));
            prop_assert_eq!(replies[at].trim(), &run(&mut plain, commands[at]));
        }
        // A blocking pop that came after FLUSHALL holds its connection.
        let other = join(&mut plain, 1);
        prop_assert_eq!(run(&mut e, "DEBUG DIGEST"), send(&mut plain, other, NOW, "DEBUG DIGEST"));
        e.invariants();
    }
}

#[test]
fn others_are_served_between_the_steps_of_each_long_command() {
    for command in READS.iter().chain(STORES).filter(|c| !c.ends_with(" x")) {
        let mut e = filled(10, 300);
        let client = join(&mut e, 1);
        assert_eq!(send(&mut e, client, NOW, command), "", "{command}");
        assert_eq!(send(&mut e, conn(), NOW, "INCR k1"), ":2");
        assert!(!finish(&mut e, client).is_empty(), "{command}");
    }
}

#[test]
fn a_write_that_makes_a_bitmap_of_a_long_string_does_that_in_steps() {
    for (command, reply) in [("SETBIT w 5 1", ":0"), ("BITFIELD w SET u1 5 1", "*1 :0")] {
        let mut e = filled(10, 20);
        run(&mut e, "CONFIG SET bitmap-default-roaring yes");
        assert_eq!(send(&mut e, conn(), NOW, command), "");
        assert_eq!(finish(&mut e, conn()), reply);
        assert_eq!(
            [run(&mut e, "TYPE w"), run(&mut e, "BITCOUNT w 0 0")],
            ["+bitmap", ":1"]
        );
    }
}

#[test]
fn later_commands_of_the_client_wait_and_each_is_counted_once() {
    let mut e = filled(10, 200);
    run(&mut e, "CONFIG SET slowlog-log-slower-than 0");
    run(&mut e, "CONFIG RESETSTAT");
    let requests = b"SINTERCARD 2 s t\r\nSUNIONSTORE s s t\r\nSCARD s\r\nSORT t\r\n";
    assert_eq!(send_raw(&mut e, conn(), requests), "");
    assert!(e.works_for(conn()) && e.room(conn(), 100) == 0);
    let error = "-ERR One or more scores can\\'t be converted into double";
    assert_eq!(finish(&mut e, conn()), format!(":100 :300 :300 {error}"));
    assert!(!e.works_for(conn()));
    let info = run(&mut e, "INFO commandstats stats");
    for line in [
        "sintercard:calls=1,",
        "sunionstore:calls=1,",
        "failed_calls=1",
        "keyspace_hits:6 ",
    ] {
        assert!(info.contains(line), "{line} in {info}");
    }
    let log = run(&mut e, "SLOWLOG GET");
    assert_eq!(
        ["SINTERCARD", "SUNIONSTORE", "SORT"].map(|name| log.matches(name).count()),
        [1; 3]
    );
}

#[test]
fn the_longest_wait_is_that_of_a_step_and_the_time_that_of_all() {
    let mut e = filled(100, 200);
    let (mut reads, mut now, mut turns) = (&[(conn(), &b"KEYS *\r\n"[..])][..], NOW, 0);
    while turns == 0 || !e.state.long.is_empty() {
        let mut turn = e.receive(core::mem::take(&mut reads));
        while turn.step(now) {
            now.mono_us += 7;
        }
        turns += 1;
    }
    let info = run(&mut e, "INFO waitstats commandstats");
    assert!(
        turns > 5 && info.contains("longest_wait_usec_keys:7 "),
        "{info}"
    );
    assert!(
        info.contains(&format!("keys:calls=1,usec={},", 7 * (1 + turns))),
        "{info}"
    );
}

#[test]
fn the_beginning_of_a_long_command_counts_for_the_longest_wait() {
    for (name, request) in [
        ("smembers", "SMEMBERS s\r\n"),
        ("sunionstore", "SUNIONSTORE copy s\r\n"),
    ] {
        let mut e = filled(10, 200);
        let reads = [(conn(), request.as_bytes())];
        let mut turn = e.receive(&reads);
        turn.step(NOW);
        while turn.step(after_ms(3)) {}
        drop(turn);
        assert!(e.has_long_command(), "{name}");
        finish(&mut e, conn());
        let info = run(&mut e, "INFO waitstats");
        assert!(info.contains(&format!("usec_{name}:3000 ")), "{info}");
    }
}

#[test]
fn writes_to_a_source_wait_and_go_before_the_next_long_write() {
    let mut e = filled(10, 200);
    let (first, writer, second) = (join(&mut e, 1), join(&mut e, 2), join(&mut e, 3));
    send_raw(&mut e, first, b"SUNIONSTORE a s t\r\nSUNIONSTORE c s t\r\n");
    assert_eq!(send(&mut e, writer, NOW, "SADD s new"), "");
    assert_eq!(send(&mut e, second, NOW, "SDIFFSTORE b s n"), "");
    assert_eq!(send(&mut e, conn(), NOW, "SCARD s"), ":200");
    assert!(e.works_for(writer) && e.works_for(second));
    assert_eq!(finish(&mut e, first), ":300 :301");
    assert_eq!(
        [writer, second].map(|client| collect(&mut e, client)),
        [":1", ":201"]
    );
}

#[test]
fn a_prepared_write_passes_the_gates_again() {
    let mut e = filled(10, 200);
    let client = join(&mut e, 1);
    send_raw(
        &mut e,
        client,
        b"SUNIONSTORE d s t\r\n*2\r\n$5\r\nSCARD\r\n$1",
    );
    send(&mut e, conn(), NOW, "CLIENT PAUSE 1000 WRITE");
    assert_eq!(finish(&mut e, client), "");
    assert_eq!(send(&mut e, conn(), NOW, "EXISTS d"), ":0");
    send(&mut e, conn(), NOW, "CLIENT UNPAUSE");
    send_raw(&mut e, client, b"\r\nd\r\n");
    assert_eq!(finish(&mut e, client), ":300 :300");

    send(&mut e, client, NOW, "SUNIONSTORE e s t");
    send(&mut e, conn(), NOW, "REPLICAOF 10.0.0.1 7000");
    assert!(finish(&mut e, client).starts_with("-READONLY"));
}

#[test]
fn a_write_that_is_paused_at_its_end_keeps_its_place_before_requests_that_have_just_come() {
    let mut e = filled(10, 200);
    let client = join(&mut e, 1);
    send(&mut e, client, NOW, "SUNIONSTORE d s t");
    send(&mut e, conn(), NOW, "CLIENT PAUSE 1000 WRITE");
    let mut asked = 0;
    while !e.state.long.is_empty() {
        send(&mut e, client, NOW, "SCARD d");
        asked += 1;
    }
    send(&mut e, conn(), NOW, "CLIENT UNPAUSE");
    assert_eq!(finish(&mut e, client), [":300"].repeat(1 + asked).join(" "));
}

#[test]
fn an_invalidation_follows_the_reply_that_it_makes_stale() {
    let mut e = filled(10, 200);
    let client = join(&mut e, 1);
    send(&mut e, client, NOW, "HELLO 3");
    send(&mut e, client, NOW, "CLIENT TRACKING ON");
    send(&mut e, client, NOW, "SINTERCARD 2 s t");
    send(&mut e, conn(), NOW, "DEL s");
    assert_eq!(collect(&mut e, client), "");
    assert!(
        !e.state.keyspace.watches.tracking.any_due(),
        "it is not looked at after each command"
    );
    assert_eq!(finish(&mut e, client), ":100 >2 $10 invalidate *1 $1 s");
}

#[test]
fn a_command_ends_with_its_connection() {
    for command in ["KEYS *", "HGETALL h", "SUNIONSTORE d s t"] {
        let mut e = filled(10, 200);
        let client = join(&mut e, 1);
        send(&mut e, client, NOW, command);
        send(&mut e, conn(), NOW, "SADD s new");
        let reason = String::new();
        e.handle(
            NOW,
            Input::Closed {
                conn: client,
                reason,
            },
        );
        finish(&mut e, conn());
        assert_eq!(run(&mut e, "EXISTS d"), ":0");
        assert_eq!(run(&mut e, "SCARD s"), ":201");
        e.invariants();
    }
}

#[test]
fn a_deleted_value_that_only_a_view_holds_is_freed_in_steps() {
    let mut e = filled(100, 3000);
    let client = join(&mut e, 1);
    for (change, freed) in [("PING", 0), ("DEL h", 1)] {
        send(&mut e, client, NOW, "HKEYS h");
        send(&mut e, conn(), NOW, change);
        e.state.keyspace.store.free_all();
        while !e.state.long.is_empty() {
            send_raw(&mut e, conn(), b"");
        }
        assert_eq!(e.state.keyspace.store.garbage(), freed);
    }
}

#[test]
fn long_writes_that_queue_up_do_not_begin_again_and_again() {
    let mut e = filled(10, 200);
    // The use counter of a key then tells how often a command has looked it up.
    run(
        &mut e,
        "CONFIG SET maxmemory-policy allkeys-lfu lfu-log-factor 0",
    );
    let clients: Vec<ConnId> = (1..=8).map(|n| join(&mut e, n)).collect();
    for n in 0..8 {
        run(&mut e, &format!("COPY l l{n}"));
    }
    for (n, client) in clients.iter().enumerate() {
        send(&mut e, *client, NOW, &format!("LREM l{n} 0 7"));
    }
    assert_eq!(finish(&mut e, clients[7]), ":2");
    let uses = ["l1", "l7"].map(|key| run(&mut e, &format!("OBJECT FREQ {key}")));
    assert_eq!(uses[0], uses[1]);
}

#[test]
fn a_restored_key_appears_at_once_unless_another_has_come_first() {
    for (change, reply) in [
        ("redis.call('ping')", "+OK"),
        ("redis.call('set', 'r', 1)", "-BUSYKEY"),
    ] {
        let mut e = filled(100, 600);
        let (client, request) = (join(&mut e, 1), restore_request(&payload_of(&e, "z")));
        assert_eq!(send_raw(&mut e, client, &request), "");
        assert_eq!(send(&mut e, conn(), NOW, "EXISTS r"), ":0");
        send(&mut e, conn(), NOW, &format!("EVAL \"{change}\" 0"));
        assert!(finish(&mut e, client).starts_with(reply));
        assert_eq!(run(&mut e, "ZCARD r") == ":600", reply == "+OK");
        e.invariants();
    }
}

#[test]
fn what_is_found_early_in_a_long_list_takes_no_steps() {
    let mut e = filled(10, 600);
    for (command, reply) in [
        ("LPOS l 14", ":1"),
        ("LINSERT l AFTER 14 new", ":601"),
        ("LREM l 1 new", ":1"),
        ("LTRIM l 1 -2", "+OK"),
    ] {
        assert_eq!(send(&mut e, conn(), NOW, command), reply);
    }
}

#[test]
fn a_list_that_takes_little_memory_is_still_read_in_steps() {
    for depth in [0, 1] {
        let mut e = engine_with(Config {
            data: DataConfig {
                list_compress_depth: depth,
                ..DataConfig::default()
            },
            ..Config::default()
        });
        let fill = "for i = 1, 1000 do redis.call('rpush', 'l', string.rep('x', 1000) .. i) end";
        run(&mut e, &format!("EVAL \"{fill}\" 0"));
        let memory: usize = run(&mut e, "MEMORY USAGE l")[1..].parse().unwrap();
        assert!(memory < 200_000, "{memory}");
        for read in ["LRANGE l 0 -1", "DUMP l", "SORT l ALPHA"] {
            assert_eq!(send(&mut e, conn(), NOW, read), "", "{read}");
            assert_ne!(finish(&mut e, conn()), "");
        }
    }
}

#[test]
fn a_blocked_read_gets_many_entries_at_once() {
    let mut e = filled(10, 200);
    let client = join(&mut e, 1);
    assert_eq!(send(&mut e, client, NOW, "XREAD BLOCK 0 STREAMS new 0"), "");
    send(&mut e, conn(), NOW, "RENAME x new");
    assert!(collect(&mut e, client).starts_with("*1 *2 $3 new *200 "));
    e.invariants();
}
