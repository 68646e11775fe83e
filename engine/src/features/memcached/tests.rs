//! What concerns both protocols. The replies alone are compared with memcached's in `tests/tests/memcached/`.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Engine;
use crate::config::{Config, DataConfig};
use crate::face::{Address, ConnId, Input, Listener, Now};
use crate::testing::{NOW, after_ms, engine, engine_with, run, run_at};

fn client() -> ConnId {
    ConnId::accepted(1, 0)
}

fn connect(mut engine: Engine) -> Engine {
    let ip = || Address::Ip(([127, 0, 0, 1], 11211).into());
    let accepted = Input::Accepted {
        conn: client(),
        listener: Listener::Memcached,
        peer: ip(),
        local: ip(),
    };
    engine.handle(NOW, accepted);
    engine
}

/// Sends text in which `|` ends a line, and returns the replies in the same form.
fn ask_at(engine: &mut Engine, now: Now, text: &str) -> String {
    engine.handle(now, Input::Tick);
    let bytes = text.replace('|', "\r\n");
    let reads = [(client(), bytes.as_bytes())];
    let mut turn = engine.receive(&reads);
    while turn.step(now) {}
    drop(turn);
    while engine.poll_effect().is_some() {}
    let reply: Vec<u8> = engine.output(client()).flatten().copied().collect();
    engine.sent(client(), reply.len());
    engine.state.keyspace.store.invariants();
    String::from_utf8_lossy(&reply).replace("\r\n", "|")
}

fn ask(engine: &mut Engine, text: &str) -> String {
    ask_at(engine, NOW, text)
}

#[test]
fn both_protocols_share_their_keys() {
    let e = &mut connect(engine());
    assert_eq!(ask(e, "set a 7 100 2|41|"), "STORED|");
    assert_eq!(run(e, "GET a"), "$2 41");
    assert_eq!(run(e, "TTL a"), ":100");
    run(e, "SET b text");
    run(e, "HSET h f v");
    assert_eq!(ask(e, "get a h b|"), "VALUE a 7 2|41|VALUE b 0 4|text|END|");
    assert_eq!(ask(e, "add h 0 0 1|x|mg h N9|"), "NOT_STORED|EN|");
    assert!(ask(e, "append h 0 0 1|x|").starts_with("CLIENT_ERROR"));
    assert_eq!(run(e, "HGET h f"), "$1 v");
}

#[test]
fn flags_and_version_follow_a_key_until_redis_changes_its_value() {
    let long = "x".repeat(600);
    for value in ["5", "five", &long] {
        for (command, key, keeps) in [
            ("EXPIRE k 9", "k", true),
            ("RENAME k other", "other", true),
            ("COPY k other", "other", true),
            ("SETBIT k 0 0", "k", true),
            ("BITFIELD k SET u1 0 0", "k", true),
            ("SETBIT k 0 1", "k", false),
            ("BITFIELD k SET u1 9999 0", "k", false),
            ("APPEND k 1", "k", false),
            ("SETRANGE k 0 6", "k", false),
            ("SET k 6", "k", false),
            ("SET k sixx", "k", false),
        ] {
            let e = &mut connect(engine());
            ask(e, &format!("ms k {} F3 E77|{value}|", value.len()));
            run(e, command);
            let reply = ask(e, &format!("mg {key} f c|"));
            assert_eq!(reply == "HD f3 c77|", keeps, "{command}: {reply}");
            assert!(keeps || reply.starts_with("HD f0 c"), "{command}: {reply}");
        }
    }
}

#[test]
fn a_hyperloglog_keeps_its_version_until_pfadd_changes_it() {
    let e = &mut connect(engine());
    run(e, "PFADD k a");
    ask(e, "ms k 0 MA||");
    let version = ask(e, "mg k c|");
    assert_eq!(run(e, "PFADD k a"), ":0");
    assert_eq!(ask(e, "mg k c|"), version);
    assert_eq!(run(e, "PFADD k b"), ":1");
    assert_ne!(ask(e, "mg k c|"), version);
}

#[test]
fn an_item_that_is_copied_for_an_edit_without_effect_keeps_its_flags() {
    let e = &mut connect(engine_with(Config {
        data: DataConfig {
            long_command_step: 10,
            ..DataConfig::default()
        },
        ..Config::default()
    }));
    ask(e, &format!("ms k 99000 F3|{}|", "x".repeat(99_000)));
    run(e, "COPY k sharer");
    assert_eq!(run(e, "BITFIELD k SET u1 0 0"), "*1 :0");
    assert_eq!(ask(e, "mg k f|"), "HD f3|");
}

#[test]
fn a_string_of_redis_has_a_version_that_changes_with_it() {
    let e = &mut connect(engine());
    run(e, "SET k 1");
    let cas = ask(e, "mg k c|").replace("HD c", "").replace('|', "");
    run(e, "INCR k");
    assert_eq!(ask(e, &format!("cas k 0 0 1 {cas}|x|")), "EXISTS|");
    run(e, "DECR k");
    assert_eq!(ask(e, &format!("cas k 0 0 1 {cas}|x|")), "STORED|");
}

#[test]
fn a_value_that_is_too_large_is_skipped_in_any_pieces() {
    let config = Config {
        data: DataConfig {
            memcached_max_item_size: 1024,
            ..DataConfig::default()
        },
        ..Config::default()
    };
    let text = format!(
        "set k 0 0 1|a|set k 0 0 1400|{}|get k|",
        "quit|".repeat(200) + &"x".repeat(200)
    );
    for piece in [1, 7, 500, text.len()] {
        let e = &mut connect(engine_with(config.clone()));
        let pieces = text.as_bytes().chunks(piece);
        let replies: String = pieces.map(|p| ask(e, str::from_utf8(p).unwrap())).collect();
        assert_eq!(
            replies,
            "STORED|SERVER_ERROR object too large for cache|END|"
        );
    }
}

#[test]
fn users_log_in_and_have_their_rights() {
    let mut e = engine();
    run(&mut e, "ACL SETUSER web on >pw ~web:* +@all -flushdb");
    run(&mut e, "CONFIG SET requirepass secret");
    let e = &mut connect(e);
    assert_eq!(ask(e, "get web:a|"), "CLIENT_ERROR unauthenticated|");
    assert_eq!(
        ask(e, "set x 0 0 6|web no|"),
        "CLIENT_ERROR authentication failure|"
    );
    assert_eq!(
        ask(e, "set x 0 0 6|web pw|set web:a 0 0 1|a|"),
        "STORED|STORED|"
    );
    for denied in [
        "get web:a b|",
        "gat 9 web:a b|",
        "md b|",
        "flush_all|",
        "flush_all 9|",
    ] {
        let reply = ask(e, denied);
        assert!(
            reply.starts_with("CLIENT_ERROR NOPERM"),
            "{denied}: {reply}"
        );
    }
    assert_eq!(ask(e, "mg web:a t|"), "HD t-1|");
}

#[test]
fn writes_wait_for_the_end_of_a_pause() {
    let e = &mut connect(engine());
    run(e, "CLIENT PAUSE 500 WRITE");
    assert_eq!(ask(e, "get k|set k 0 0 1|a|get k|flush_all|get k|"), "END|");
    assert_eq!(
        ask_at(e, after_ms(600), ""),
        "STORED|VALUE k 0 1|a|END|OK|END|"
    );
}

/// A server with keys of Redis's clients, and more items than one step of `flush_all` deletes.
fn with_keys_and_items() -> Engine {
    let mut e = connect(engine());
    run(&mut e, "HSET hash f v");
    run(&mut e, "SET string v");
    run(&mut e, &format!("SET {} v", "long".repeat(100)));
    let items = (0..3000).map(|n| format!("ms item{n} 1 q|v|"));
    assert_eq!(ask(&mut e, &String::from_iter(items)), "");
    e
}

#[test]
fn a_flush_deletes_only_items_and_in_steps() {
    for (request, at_once) in [("flush_all|", ""), ("flush_all 1|", "OK|")] {
        let e = &mut with_keys_and_items();
        let mut replies = ask(e, request);
        assert_eq!(replies, at_once);
        for ms in 1100..1116 {
            replies += &ask_at(e, after_ms(ms), "");
        }
        assert_eq!(replies, "OK|");
        assert_eq!(run(e, "HLEN hash"), ":1");
        assert_eq!(run(e, "EXISTS string"), ":0");
        assert_eq!(run(e, "DBSIZE"), ":2");
    }
}

#[test]
fn a_value_that_is_too_large_deletes_no_key_of_another_type() {
    let e = &mut with_keys_and_items();
    run(e, "CONFIG SET memcached-max-item-size 1024");
    for (key, exists) in [("hash", ":1"), ("item1", ":0"), ("string", ":0")] {
        let request = format!("set {key} 0 0 2000|{}|", "x".repeat(2000));
        assert_eq!(ask(e, &request), "SERVER_ERROR object too large for cache|");
        assert_eq!(run(e, &format!("EXISTS {key}")), exists, "{key}");
    }
}

#[test]
fn a_flush_with_a_time_waits_for_it() {
    let e = &mut connect(engine());
    assert_eq!(ask(e, "flush_all 2|ms k 1|a|"), "OK|HD|");
    assert_eq!(ask_at(e, after_ms(1900), "mg k|"), "HD|");
    assert_eq!(ask_at(e, after_ms(2100), "mg k|ms k 1|a|"), "EN|HD|");
    assert_eq!(ask_at(e, after_ms(9000), "mg k|"), "HD|");
}

#[test]
fn items_expire() {
    let e = &mut connect(engine());
    let unix = NOW.unix_ms() / 1000 + 5;
    ask(e, &format!("ms a 1 T2|a|ms b 1 T{unix}|b|ms c 1 T-1|c|"));
    assert_eq!(
        ask_at(e, after_ms(1000), "mg a t|mg b t|mg c t|"),
        "HD t1|HD t4|EN|"
    );
    assert_eq!(ask_at(e, after_ms(2001), "mg a|touch b 0|"), "EN|TOUCHED|");
    assert_eq!(run_at(e, after_ms(9000), "TTL b"), ":-1");
}

#[test]
fn a_full_server_does_not_keep_what_was_to_be_replaced() {
    let e = &mut connect(engine());
    ask(e, "ms k 1|a|ms other 1|a|");
    run(e, "CONFIG SET maxmemory 1");
    let full = "SERVER_ERROR out of memory storing object|";
    assert_eq!(
        ask(e, "set k 0 0 1|b|append other 0 0 1|b|"),
        full.repeat(2)
    );
    assert_eq!(ask(e, "get k other|"), "VALUE other 0 1|a|END|");
}

#[test]
fn only_commands_that_know_noreply_are_silent() {
    let e = &mut connect(engine());
    assert!(ask(e, "version noreply|").starts_with("VERSION "));
    assert_eq!(ask(e, "stats noreply|nonsense noreply|"), "ERROR|ERROR|");
    assert_eq!(ask(e, "delete noreply|mn noreply|"), "NOT_FOUND|MN|");
    assert!(ask(e, "set k noreply|").starts_with("CLIENT_ERROR"));
    assert_eq!(
        ask(e, "flush_all noreply|delete k 0 noreply|incr k x noreply|"),
        ""
    );
}

#[test]
fn lists_show_the_items() {
    let e = &mut connect(engine());
    ask(e, "ms a/b 2 F3 E77 T9|xy|ms gone 1 T-1|x|");
    run(e, "HSET h f v");
    let (now, end) = (NOW.unix_ms() / 1000, (NOW.unix_ms() + 9000).div_ceil(1000));
    let line = ask(e, "lru_crawler metadump all|");
    let start = format!("key=a%2Fb exp={end} la={now} cas=77 fetch=no cls=1 size=");
    assert!(
        line.starts_with(&start) && line.ends_with(" flags=3\nEND|"),
        "{line}"
    );
    assert_eq!(
        ask(e, "stats cachedump 1 0|"),
        format!("ITEM a/b [2 b; {end} s]|END|")
    );
    assert_eq!(
        ask(e, "stats cachedump 2 0|lru_crawler mgdump 2,3|"),
        "END|EN|"
    );
    ask(e, "md a/b|ms YSBi 1 b|x|");
    assert_eq!(
        ask(e, "lru_crawler mgdump hash|stats cachedump 1 0|"),
        "mg YSBi b|EN|END|"
    );
    run(e, "CONFIG SET memcached-dump no");
    assert_eq!(
        ask(e, "lru_crawler metadump all|"),
        "ERROR metadump not allowed|"
    );
}

/// An engine with `count` items, whose keys are long.
fn with_items(count: usize) -> Engine {
    let mut e = connect(engine());
    let sets = (0..count).map(|n| format!("ms old{n:0200} 1 q|a|"));
    ask(&mut e, &sets.collect::<String>());
    e
}

#[test]
fn a_long_list_goes_in_steps_and_has_each_item_once() {
    let e = &mut with_items(3000);
    let mut list = ask(e, "lru_crawler mgdump all|mn|");
    assert!((1..1000).contains(&list.matches('|').count()));
    for step in 0..1000 {
        // (The table grows meanwhile.)
        let pairs: String = (0..200).map(|n| format!(" new{step}:{n} a")).collect();
        if step < 20 {
            assert_eq!(run(e, &format!("MSET{pairs}")), "+OK");
        }
        list += &ask_at(e, after_ms(step * 100), "");
    }
    let lines: Vec<_> = list.strip_suffix("|EN|MN|").unwrap().split('|').collect();
    assert_eq!(BTreeSet::from_iter(&lines).len(), lines.len());
    assert_eq!(list.matches("mg old").count(), 3000);

    let mut list = ask(e, "stats cachedump 1 2500|");
    (1000..1100).for_each(|step| list += &ask_at(e, after_ms(step * 100), ""));
    assert!(list.ends_with("END|"));
    assert_eq!(list.matches("ITEM").count(), 2500);
}

#[test]
fn a_list_waits_for_its_reader() {
    let e = &mut with_items(6000);
    let mut list = ask(e, "lru_crawler mgdump all|");
    for step in 0..500 {
        e.handle(after_ms(step * 100), Input::Tick);
        run_at(e, after_ms(step * 100), "PING");
    }
    let unread = e.output(client()).flatten().count();
    assert!((200_000..500_000).contains(&unread), "{unread}");
    assert!(e.works_for(client()));
    (500..1000).for_each(|step| list += &ask_at(e, after_ms(step * 100), ""));
    assert_eq!(list.matches('|').count(), 6001);
}

#[test]
fn binary_requests_may_come_in_any_pieces() {
    let config = Config {
        data: DataConfig {
            memcached_max_item_size: 1024,
            ..DataConfig::default()
        },
        ..Config::default()
    };
    let set = |key: &[u8; 1], value: &[u8]| {
        let mut header = [0; 32];
        header[..5].copy_from_slice(&[0x80, 0x01, 0, 1, 8]);
        header[8..12].copy_from_slice(&(9 + value.len() as u32).to_be_bytes());
        [&header[..], key, value].concat()
    };
    let skipped = set(b"c", b"x").repeat(40);
    let bytes = [set(b"a", b"1"), set(b"b", &skipped), set(b"d", b"2")].concat();
    for piece in [1, 7, 500, bytes.len()] {
        let e = &mut connect(engine_with(config.clone()));
        for piece in bytes.chunks(piece) {
            let reads = [(client(), piece)];
            let mut turn = e.receive(&reads);
            while turn.step(NOW) {}
        }
        assert_eq!(
            e.output(client()).flatten().count(),
            3 * 24 + "Too large.".len()
        );
        assert_eq!(
            (run(e, "EXISTS a d"), run(e, "DBSIZE")),
            (":2".into(), ":2".into())
        );
    }
}

#[test]
fn a_request_that_repeats_a_key_beyond_the_memory_limit_is_refused() {
    let e = &mut connect(engine());
    run(e, "SETRANGE k 9999 x");
    run(e, "CONFIG SET maxmemory 1mb");
    for command in ["get", "gat 0"] {
        let reply = ask(e, &format!("{command}{}|", " k".repeat(2000)));
        assert_eq!(reply, "SERVER_ERROR out of memory writing get response|");
        let reply = ask(e, &format!("{command}{}|", " k".repeat(200)));
        assert_eq!(reply.matches("VALUE k 0 10000|").count(), 200);
    }
}
