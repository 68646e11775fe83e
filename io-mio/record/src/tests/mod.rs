//! Recordings of an engine without a runtime. `tests/tests/record.rs` has those of real servers.

mod disk;
mod passwords;
mod past;
mod retention;
mod server;

use crate::file::{self, Content};
use crate::player::{End, EventId, Moment, Needs, Recording, Seen, Stop};
use reprise_engine::changes::Cause;
use reprise_engine::config::file::{Loader, lines};
use reprise_engine::config::{Config, Included};
use server::Server;
use std::fs;

pub(crate) use disk::simulated_space;

/// Requests whose effects depend on chance, time and other clients; each makes at most one change.
const REQUESTS: &[(u32, &str)] = &[
    (0, "SADD s a b c d e f"),
    (1, "SPOP s 2"),
    (0, "SET gone 1 PX 3"),
    (0, "XADD x * a 1"),
    (1, "SELECT 5 ; INCRBYFLOAT f 0.1"),
    (0, "MULTI ; INCR n ; LPUSH l a b ; GET n ; SPOP s ; EXEC"),
    (
        0,
        "EVAL \"redis.set_repl(redis.REPL_NONE) redis.call('incr', 'n') redis.call('spop', 's')\" 0",
    ),
    (0, "HSETEX h PX 900000 FIELDS 1 a b"),
    (
        1,
        "FUNCTION LOAD \"#!lua name=l\\nredis.register_function('f', function() return redis.call('incr', 'm') end)\"",
    ),
    (1, "FCALL f 0"),
    (
        0,
        "EVAL \"for i = 1, 3000000 do end redis.call('incr', 'n') for i = 1, 3000000 do end redis.call('incr', 'n')\" 0",
    ),
    (0, "DEBUG POPULATE 3"),
    (1, "FLUSHALL"),
    (0, "SET last 1"),
];

/// A server that is recorded from its start, or from a snapshot.
fn recorded(from_start: bool) -> Server {
    let mut server = Server::start(|config| config.record = from_start);
    if !from_start {
        server.run(0, "SET before 1 ; RPUSH list a b");
        assert_eq!(server.run(0, "CONFIG SET record yes"), "+OK");
    }
    server
}

fn end(server: &mut Server) -> Recording {
    server.engine.end_recording().expect("it was recording");
    Recording::open(&server.recording()).unwrap()
}

fn play(recording: &Recording, stop: Stop) -> Moment {
    let part = recording
        .part_at(stop)
        .unwrap()
        .expect("a file with the stop");
    let moment = part.play(stop, Needs::Data, &mut |_| true).unwrap();
    assert_eq!(moment.differs_since_us, None);
    moment
}

fn digest(moment: &Moment) -> [u8; 20] {
    moment.engine.as_ref().unwrap().digest()
}

fn ask(moment: &mut Moment, command: &str) -> String {
    let words: Vec<&[u8]> = command.split(' ').map(str::as_bytes).collect();
    let reply = moment
        .engine
        .as_mut()
        .unwrap()
        .inspect(moment.now, 0, &words);
    String::from_utf8_lossy(&reply)
        .replace("\r\n", " ")
        .trim()
        .into()
}

/// Each change as `author command scripts: effects`.
fn changes(recording: &Recording) -> Vec<String> {
    let (mut all, text) = (Vec::new(), |b: &[u8]| {
        String::from_utf8_lossy(b).into_owned()
    });
    for part in &recording.parts {
        let played = part.play(Stop::End, Needs::Changes, &mut |seen| {
            if let Seen::Change(_, change, _) = seen {
                let author = change.author.as_ref();
                let author =
                    author.map(|a| [&a.address, &a.name, &a.user].map(|w| text(w)).join("/"));
                let effects = change.effects.iter().map(|effect| {
                    let words = text(&effect.words().unwrap().join(&b' '));
                    match effect.cause {
                        Cause::Request => words,
                        cause => format!("{words} ({cause:?})"),
                    }
                });
                let effects = effects.collect::<Vec<_>>().join(", ");
                let head = [
                    author.unwrap_or_default(),
                    text(change.command),
                    text(change.scripts),
                ];
                all.push(format!("{}: {effects}", head.join(" ").trim()));
            }
            true
        });
        played.unwrap();
    }
    all
}

#[test]
fn every_moment_has_the_data_that_the_server_had() {
    for from_start in [true, false] {
        let mut server = recorded(from_start);
        let mut moments = vec![(server.now.unix_us, server.engine.digest())];
        for (client, request) in REQUESTS {
            assert!(!server.run(*client, request).contains("-ERR"), "{request}");
            moments.push((server.now.unix_us, server.engine.digest()));
            server.pass(200);
            moments.push((server.now.unix_us, server.engine.digest()));
        }
        let recording = end(&mut server);
        let is_exact = matches!(recording.parts[0].header.content, Content::Calls { .. });
        assert_eq!((recording.parts.len(), is_exact), (1, from_start));
        for (unix_us, expected) in &moments {
            let moment = play(&recording, Stop::Time(*unix_us));
            let next = EventId {
                change: moment.last.change + 1,
                ..moment.last
            };
            let others = [Stop::After(moment.last), Stop::Before(next)];
            let others = others.map(|stop| digest(&play(&recording, stop)));
            assert_eq!(
                [digest(&moment), others[0], others[1]],
                [*expected; 3],
                "{next}"
            );
        }
        let last = play(&recording, Stop::End).last.change;
        assert_eq!(last as usize, REQUESTS.len() + 1, "one key has expired");
    }
}

#[test]
fn changes_of_one_step_are_told_apart() {
    for from_start in [true, false] {
        let mut server = recorded(from_start);
        server.run(1, "BLMOVE q done LEFT LEFT 0");
        server.run(0, "RPUSH q job");
        let recording = end(&mut server);
        let seen = [0, 1, 2].map(|change| {
            let mut moment = play(&recording, Stop::After(EventId { file: 1, change }));
            [ask(&mut moment, "LLEN q"), ask(&mut moment, "LLEN done")].join(" ")
        });
        assert_eq!(seen, [":0 :0", ":1 :0", ":0 :1"]);
    }
}

#[test]
fn what_passes_a_suspended_request_is_played_before_it() {
    for (request, by) in [
        ("MULTI ; INCR n ; SUNIONSTORE d s ; EXEC", "exec"),
        (
            "EVAL \"redis.call('INCR', 'n') redis.call('SUNIONSTORE', 'd', 's')\" 0",
            "eval",
        ),
    ] {
        for from_start in [true, false] {
            let mut server = recorded(from_start);
            server.run(0, "CONFIG SET long-command-step 1");
            server.run(0, "SADD s a b c d e f g h i j k l");
            server.send(0, request);
            server.send(1, "SET other 1");
            assert!(server.engine.is_suspended() && server.engine.stores(b"other"));
            server.pass(0);
            let recording = end(&mut server);
            let all = changes(&recording);
            assert_eq!(all[1], "10.0.0.2:5000//default set: SET other 1");
            assert!(all[2].starts_with(&format!("10.0.0.1:5000//default {by}")));
            assert!(all[2].ends_with(": INCR n, SUNIONSTORE d s") && all.len() == 3);
            let seen = [1, 2, 3].map(|change| {
                let mut moment = play(&recording, Stop::After(EventId { file: 1, change }));
                ask(&mut moment, "EXISTS other n d")
            });
            assert_eq!(seen, [":0", ":1", ":3"]);
        }
    }
}

#[test]
fn a_recording_that_begins_during_a_long_write_has_its_result() {
    let mut server = Server::start(|config| config.long_command_step = 1);
    let members: Vec<String> = (0..300).map(|n| format!("m{n}")).collect();
    server.run(0, &format!("SADD s {}", members.join(" ")));
    server.send(0, "SPOP s 100");
    server.send(1, "CONFIG SET record yes");
    server.send(1, "PING");
    assert!(server.engine.has_long_command());
    server.pass(0);
    server.pass(20_000);
    let expected = server.engine.digest();
    assert_eq!(digest(&play(&end(&mut server), Stop::End)), expected);
}

#[test]
fn a_zero_that_a_snapshot_has_robbed_of_its_sign_is_no_difference() {
    let mut server = Server::start(|config| config.zset_max_listpack_entries = 1);
    server.run(0, "ZADD z 1 a 2 b ; ZADD z -0 b ; ZADD z -0 c ; ZREM z a b");
    assert_eq!(server.run(0, "CONFIG SET record yes"), "+OK");
    server.pass(20_000);
    let played = play(&end(&mut server), Stop::End).engine.unwrap();
    assert_ne!(played.digest(), server.engine.digest());
    assert_eq!(played.digest_as_saved(), server.engine.digest_as_saved());
}

#[test]
fn changes_name_their_authors() {
    for from_start in [true, false] {
        let mut server = recorded(from_start);
        server.run(
            0,
            "SET k 1 ; GET k ; SET k 2 NX ; CLIENT SETNAME shop ; SET k 2",
        );
        server.run(1, "ACL SETUSER bob on nopass ~* +@all ; DEL k ; AUTH bob x ; MULTI ; INCR a ; INCR b ; EXEC");
        server.run(
            0,
            "EVAL \"redis.call('del', 'a')\" 0 ; PEXPIREAT b 1700000000100",
        );
        server.pass(500);
        server.run(0, "SET big 1 ; CONFIG SET maxmemory-policy allkeys-random");
        let sha = server.run(0, "SCRIPT LOAD \"redis.call('del', 'a')\"");
        let script = format!("10.0.0.1:5000/shop/default eval {}: del a", &sha[4..]);
        let expected = [
            "10.0.0.1:5000//default set: SET k 1",
            "10.0.0.1:5000/shop/default set: SET k 2",
            "10.0.0.2:5000//default del: DEL k",
            "10.0.0.2:5000//bob exec: INCR a, INCR b",
            &script,
            "10.0.0.1:5000/shop/default pexpireat: PEXPIREAT b 1700000000100",
            ": DEL b (Expiry)",
            "10.0.0.1:5000/shop/default set: SET big 1",
        ];
        server.run(0, "CONFIG SET maxmemory 1");
        let all = changes(&end(&mut server));
        assert_eq!(all[..expected.len()], expected);
        assert!(all.contains(&": DEL big (Eviction)".into()), "{all:?}");
    }
}

#[test]
fn keys_that_were_evicted_for_waste_are_evicted_again() {
    let mut server = recorded(true);
    server.run(
        0,
        "CONFIG SET maxmemory 50% maxmemory-policy allkeys-random",
    );
    let fill = "for i = 1, 300 do redis.call('set', i, ('v'):rep(1000)) end";
    server.run(0, &format!("EVAL \"{fill}\" 0"));
    let limit = server.engine.data_bytes() / 20 * 21;
    server
        .engine
        .report(reprise_engine::Report::Waste(reprise_engine::WasteReport {
            available_bytes: 2 * limit,
            base_bytes: 0,
            waste_bytes: limit,
            is_lasting: true,
        }));
    server.pass(500);
    assert_ne!(server.run(0, "DBSIZE"), ":300");
    let expected = server.engine.digest();
    assert_eq!(digest(&play(&end(&mut server), Stop::End)), expected);
}

#[test]
fn a_moment_answers_only_what_reads() {
    let mut server = recorded(true);
    server.run(0, "SET k v PX 50");
    let recording = end(&mut server);
    let mut moment = play(&recording, Stop::End);
    assert_eq!(ask(&mut moment, "GET k"), "$1 v");
    assert!(ask(&mut moment, "INFO clients").contains("connected_clients:"));
    assert!(ask(&mut moment, "CLIENT LIST").contains("addr=10.0.0.2:5000"));
    assert_eq!(ask(&mut moment, "XREAD BLOCK 0 STREAMS x $"), "*-1");
    for refused in [
        "DEL k",
        "SHUTDOWN",
        "DEBUG SEGFAULT",
        "CONFIG SET hz 1",
        "EVAL 1 0",
        "GET",
    ] {
        assert!(ask(&mut moment, refused).starts_with("-ERR"), "{refused}");
    }
    let mut later = play(&recording, Stop::Time(server.now.unix_us + 60_000));
    assert_eq!(ask(&mut later, "GET k"), "$-1");
}

#[test]
fn a_file_that_is_cut_or_damaged_plays_as_far_as_it_is_whole() {
    for from_start in [true, false] {
        let mut server = recorded(from_start);
        for _ in 0..3 {
            server.run(0, "INCR n");
            server.pass(20);
        }
        end(&mut server);
        let path = file::path(&server.recording(), 1);
        let whole = fs::read(&path).unwrap();
        let count = |bytes: &[u8]| {
            fs::write(&path, bytes).unwrap();
            let mut moment = play(&Recording::open(&path).ok()?, Stop::End);
            let n = moment.last.change;
            assert_eq!(
                ask(&mut moment, "GET n"),
                if n == 0 {
                    "$-1".into()
                } else {
                    format!("$1 {n}")
                }
            );
            Some((n, moment.end))
        };
        let mut counts: Vec<Option<u64>> = Vec::new();
        for at in (0..whole.len()).step_by(7) {
            let cut = count(&whole[..at]).map(|(n, _)| n);
            let mut damaged = whole.clone();
            damaged[at] ^= 0x10;
            // Neither the pointer to the index nor the reach is needed for the data.
            let optional = file::POINTER_BYTES + file::REACH_BYTES;
            if (file::MAGIC.len()..file::MAGIC.len() + optional).contains(&at) {
                assert!(matches!(count(&damaged), Some((3, End::File))), "{at}");
            } else if let Some((n, end)) = count(&damaged) {
                assert!(
                    matches!(end, End::Unreadable(_) | End::CutShort),
                    "{at}: {end:?}"
                );
                assert_eq!(Some(n), cut, "{at}");
            }
            counts.push(cut);
        }
        counts.push(count(&whole).map(|(n, _)| n));
        counts.dedup();
        assert_eq!(counts, [None, Some(0), Some(1), Some(2), Some(3)]);
    }
}

#[test]
fn masked_changes_have_keys_and_no_values() {
    let mut server = Server::start(|config| (config.record, config.record_values) = (true, false));
    server.run(
        0,
        "MSET k hunter2 j hunter2 ; HSET h field hunter3 ; XGROUP CREATE x group $ MKSTREAM",
    );
    let recording = end(&mut server);
    let all = changes(&recording);
    let words: Vec<Vec<&str>> = all
        .iter()
        .map(|c| c.split_once(": ").unwrap().1.split(' ').collect())
        .collect();
    assert_eq!(words[0][..4], ["MSET", "k", "<7", "bytes"]);
    assert_eq!(words[0][4], words[0][8], "equal values");
    assert_ne!(words[0][4], words[1][7], "different values");
    assert_eq!(words[2][..4], ["XGROUP", "CREATE", "x", "<5"]);
    assert!(!all.concat().contains("hunter") && !all.concat().contains("field"));
    assert!(play(&recording, Stop::End).engine.is_none());
}

#[test]
fn masking_begins_and_ends_with_a_new_file() {
    let mut server = recorded(true);
    server.run(0, "SET k open ; CONFIG SET record-values no");
    server.run(0, "SET k secret ; CONFIG SET record-values yes");
    server.run(0, "SET k again");
    let all = changes(&end(&mut server));
    let has = |at: usize, text| all[at].contains(text);
    assert!(
        all.len() == 3 && has(0, "open") && has(1, "<6 bytes") && has(2, "again"),
        "{all:?}"
    );
}

#[test]
fn a_directory_has_one_writer() {
    let first = recorded(true);
    let dir = first.recording().to_str().unwrap().to_owned();
    let mut second = Server::start(|config| config.record_dir = dir);
    let reply = second.run(0, "CONFIG SET record yes");
    assert!(reply.ends_with("is in use by a server"), "{reply}");
    assert!(second.run(0, "CONFIG GET record").ends_with("no"));
}

#[test]
fn recording_goes_on_after_an_error() {
    let mut server = recorded(false);
    // The name of the next file is taken.
    let obstacle = file::path(&server.recording(), 2);
    fs::create_dir(&obstacle).unwrap();
    server.run(0, "CONFIG SET record no");
    server.run(0, "CONFIG SET record yes");
    while !server
        .run(0, "INFO recording")
        .contains("record_status:failed")
    {
        std::thread::yield_now();
    }
    assert!(
        server.log.concat().contains("Recording has stopped: "),
        "{:?}",
        server.log
    );
    assert_eq!(server.run(0, "SET k v"), "+OK");
    fs::remove_dir(&obstacle).unwrap();
    server.pass(10_000);
    server.run(0, "SET j v");
    assert!(
        server
            .run(0, "INFO recording")
            .contains("record_status:recording")
    );
    let expected = server.engine.digest();
    assert_eq!(digest(&play(&end(&mut server), Stop::End)), expected);
}

#[test]
fn a_pause_of_the_process_is_not_taken_for_a_slow_disk() {
    let mut server = Server::start(|_| {});
    server.run(0, "DEBUG POPULATE 5000");
    server.send(0, "CONFIG SET record yes");
    server.send(0, "PING");
    assert!(server.engine.snapshot_under_way());
    server.pass(60_000);
    assert!(!server.log.concat().contains("stopped"), "{:?}", server.log);
    assert_eq!(
        ask(&mut play(&end(&mut server), Stop::End), "DBSIZE"),
        ":5000"
    );
}

#[test]
fn configurations_are_stored_exactly() {
    let text = "bind 127.0.0.1 -::1\nsave 1 2 3 4\nreplicaof host 7\nrequirepass \"a b\"\nmaxmemory-clients 10%\n\
        notify-keyspace-events KEA\nclient-output-buffer-limit pubsub 1mb 2kb 3\nunixsocketperm 770\ndir /a\n\
        latency-tracking-info-percentiles 50 99.99\nshutdown-on-sigterm nosave now\noom-score-adj-values 1 2 3\n\
        rename-command get fetch\nuser bob on >secret\nio-threads auto\ncluster-seeds a:1 b:2\nrecord here\n\
        cluster-allowed-peers 10.0.0.0/8\nappendfsync always\nlogfile \"\"\nproc-title-template \"{title} x\"";
    let mut loader = Loader::new(Config::default());
    for (number, line) in lines(text.as_bytes()) {
        let _ = loader.line(number, line).unwrap();
    }
    let mut config = loader.finish().unwrap();
    assert_eq!((config.record, &*config.record_dir), (true, "here"));
    config.included = Some(Box::new(Included {
        config: config.clone(),
        names: vec!["save"],
    }));
    let mut nothing = Config::default();
    nothing.save.0.clear();
    for config in [config, nothing] {
        let stored = postcard::to_vec(&config).unwrap();
        assert_eq!(postcard::from_bytes::<Config>(&stored).unwrap(), config);
        assert!(!format!("{:?}", config.for_data_only()).contains("a b"));
    }
}

#[test]
fn blocks_of_any_size_are_read_back() {
    let mut server = recorded(false);
    server.run(
        0,
        "EVAL \"redis.call('set', 'k', string.rep('x', 40000000))\" 0 ; APPEND k y",
    );
    let mut moment = play(&end(&mut server), Stop::End);
    assert_eq!(ask(&mut moment, "STRLEN k"), ":40000001");
}

#[test]
fn a_file_of_the_first_format_still_plays() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/tests/version-1.rec");
    let recording = Recording::open(path.as_ref()).unwrap();
    let author = "127.0.0.1:57078/shop/default";
    let expected = [
        format!("{author} set: set k 1"),
        format!("{author} exec: incr k, lpop l"),
    ];
    assert_eq!(changes(&recording), expected);
    let digest = ask(&mut play(&recording, Stop::End), "DEBUG DIGEST");
    assert_eq!(digest, "+5a1d9e80d255a35a50cc1964f4fce15f5edb69e2");
}

/// Version 0.1.0+3 has recorded this: one client sent a long VSIM and `COPY n seen`, while another sent `INCR n` 40 times.
#[test]
fn a_write_behind_a_long_vsim_of_an_earlier_release_keeps_its_place() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/tests/long-vsim.rec");
    let mut moment = play(&Recording::open(path.as_ref()).unwrap(), Stop::End);
    assert_eq!(ask(&mut moment, "MGET seen n"), "*2 $2 20 $2 40");
}

/// Version 0.1.0+3 has recorded this: it loaded 2,000 keys, and meanwhile refused the first four of nine `INCR n`.
#[test]
fn a_write_that_an_earlier_release_refused_while_loading_is_refused_again() {
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/src/tests/refused-while-loading.rec"
    );
    let mut moment = play(&Recording::open(path.as_ref()).unwrap(), Stop::End);
    assert_eq!(ask(&mut moment, "GET n"), "$1 5");
}

/// Version 0.1.0 has recorded this: two clients send pipelines of short scripts, each of which appends its client's letter.
#[test]
fn scripts_that_an_earlier_release_has_suspended_keep_their_order() {
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/src/tests/suspended-scripts.rec"
    );
    let mut moment = play(&Recording::open(path.as_ref()).unwrap(), Stop::End);
    let order = "abababababbbbbbaabbbbbaaabaaaaaaaabbbaaaaaabbbbbbbaaaaaabbbaabbb";
    assert_eq!(ask(&mut moment, "GET order"), format!("$64 {order}"));
}

/// Version 0.1.0+8 has recorded these, and they were given the first line of version 1, so that their inputs are played. The
/// servers had `min-replicas-to-ack 1`. The primary got `INCR n` 35 times, and refused some while its replicas connected again.
#[test]
fn the_members_of_an_earlier_replication_group_give_their_data() {
    for role in ["primary", "replica"] {
        let path = format!(
            "{}/src/tests/old-group-{role}.rec",
            env!("CARGO_MANIFEST_DIR")
        );
        let mut moment = play(&Recording::open(path.as_ref()).unwrap(), Stop::End);
        assert_eq!(ask(&mut moment, "GET n"), "$2 22", "{role}");
        assert_eq!(moment.differs_since_us, None, "{role}");
    }
}

#[test]
fn data_that_did_not_play_as_recorded_is_not_exported() {
    let mut server = recorded(true);
    assert_eq!(server.run(0, "SELECT 5 ; SET k 1"), "+OK +OK");
    let mut recording = end(&mut server);
    let path = server.recording().join("export.rdb");
    let Content::Calls { config, .. } = &mut recording.parts[0].header.content else {
        panic!("it has no inputs");
    };
    config.databases = 1;
    let played = recording.parts[0].play(Stop::End, Needs::Data, &mut |_| true);
    let error = crate::replay::export(&mut played.unwrap(), &path).unwrap_err();
    assert!(error.to_string().starts_with("nothing was exported"));
    assert!(!path.exists());
}
