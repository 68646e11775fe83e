//! A plain client at any member of a group works as at a single server.

use crate::group::{address, addresses, configure, group_of, info, is_whole, leader, plain};
use reprise_tests::resp::command;
use reprise_tests::server::{Launch, free_port};
use reprise_tests::wait::{SOON, eventually, until};
use reprise_tests::{Conn, Server, Value, subject};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

/// Commands outlast an election on a slow machine.
pub(crate) fn member() -> Launch {
    subject().set("group-command-timeout", "15000")
}

/// A group whose leader is the first.
pub(crate) fn group(launch: impl Fn() -> Launch) -> Option<[Server; 3]> {
    let mut servers = group_of(launch)?;
    let first = leader(&servers);
    servers.swap(0, first);
    Some(servers)
}

pub(crate) fn hand_over(at: &Server, to: &Server) {
    until(SOON, "the successor has taken over", || {
        at.run(&format!("GROUP HANDOVER {}", address(to))).is_ok()
    });
}

fn set_everywhere(servers: &[Server], directive: &str) {
    for server in servers {
        server.ok(&format!("CONFIG SET {directive}"));
    }
}

fn send(conn: &mut Conn, lines: &[&str]) {
    let requests = (lines.iter()).flat_map(|line| command(&Vec::from_iter(line.split(' '))));
    conn.send_raw(&Vec::from_iter(requests));
}

/// Sends the lines at once, and returns their replies.
pub(crate) fn pipeline(conn: &mut Conn, lines: &[&str]) -> Vec<Value> {
    send(conn, lines);
    lines.iter().map(|_| conn.reply()).collect()
}

#[track_caller]
fn has_blocked(server: &Server, count: usize) {
    until(SOON, "the commands are blocked", || {
        server.conn().info("clients", "blocked_clients") == count.to_string()
    });
}

#[track_caller]
fn fails(reply: Value, start: &str) {
    assert!(
        reply.is_error() && reply.text().starts_with(start),
        "{reply:?}"
    );
}

#[test]
fn a_follower_answers_as_a_single_server_would() {
    let Some(servers) = group(member) else {
        return;
    };
    let single = subject().start();
    let sha = single.run("SCRIPT LOAD return(KEYS)").text();
    let library = "#!lua\tname=l\nredis.register_function('f',function()return(1)end)";
    let script = format!(
        "FLUSHALL|FUNCTION FLUSH|SCRIPT FLUSH|SET a 1|INCR a|PING|GET a|HSET h f v|HGETALL h|GET h|MSET b 2 c|\
         ZADD z 1.5 m|ZSCORE z m|DBSIZE|KEYS z|SCAN 0 MATCH h COUNT 99|OBJECT ENCODING a|MEMORY USAGE none|\
         SELECT 2|SET a two|RANDOMKEY|SWAPDB 2 3|GET a|SELECT 3|GET a|SELECT 0|\
         MULTI|INCR a|PING|GET a|EXEC|MULTI|SET a|INCR a|EXEC|MULTI|INCR a|DISCARD|EXEC|MULTI|ECHO x|EXEC|\
         MULTI|SELECT 3|SELECT 99|GET a|EXEC|GET a|SELECT 0|GET a|\
         WATCH a|WATCH b|MULTI|WATCH a|INCR a|EXEC|WATCH a|INCR a|MULTI|INCR a|EXEC|WATCH a|INCR a|UNWATCH|MULTI|INCR a|EXEC|\
         EVALSHA {sha} 1 a|SCRIPT LOAD return(KEYS)|SCRIPT EXISTS {sha}|EVALSHA {sha} 1 a|SCRIPT FLUSH|EVALSHA {sha} 1 a|\
         EVAL return{{err='TRYAGAIN',redis.call('incr','a')}} 0|GET a|SCRIPT KILL|\
         FUNCTION LOAD {library}|FCALL f 0|FUNCTION LIST|\
         BLPOP none 0.01|RPUSH l x|BLPOP l 0|XREAD BLOCK 10 STREAMS s $|PUBLISH c m|FLUSHDB|DBSIZE"
    );
    let lines: Vec<&str> = script.split('|').collect();
    for protocol in ["HELLO 2", "HELLO 3"] {
        let [mut expected, mut one_by_one, mut at_once] =
            [&single, &servers[1], &servers[2]].map(Server::conn);
        for conn in [&mut expected, &mut one_by_one, &mut at_once] {
            conn.ok(protocol);
        }
        let replies = pipeline(&mut expected, &lines);
        for (line, reply) in lines.iter().zip(&replies) {
            assert_eq!(pipeline(&mut one_by_one, &[line])[0], *reply, "{line}");
        }
        assert_eq!(pipeline(&mut at_once, &lines), replies);
    }

    let mut conn = servers[1].conn();
    conn.ok("SET a 1");
    assert_eq!(conn.run("WAIT 2 0"), Value::Int(2));
    assert_eq!(
        conn.run("WAITAOF 1 2 0").items(),
        [Value::Int(1), Value::Int(2)]
    );
    let mut subscriber = servers[2].conn();
    subscriber.ok("SUBSCRIBE channel");
    conn.ok("PUBLISH channel message");
    assert_eq!(subscriber.reply().items()[2], Value::bulk("message"));
    let replies = pipeline(&mut conn, &["MULTI", "INCR a", "BGSAVE", "EXEC"]);
    assert!(replies[3].text().ends_with("cannot be forwarded"));

    // A pipeline reaches the leader as one.
    let reads = || servers[0].conn().info("stats", "total_reads_processed");
    let before: usize = reads().parse().unwrap();
    let replies = pipeline(&mut conn, &["INCR n"; 3000]);
    assert!(replies.into_iter().eq((1..=3000).map(Value::Int)));
    assert!(reads().parse::<usize>().unwrap() - before < 1000);

    conn.send(&["GET", "n"]);
    conn.finish_sending();
    assert_eq!(conn.reply(), Value::bulk("3000"));
}

#[test]
fn the_leader_checks_the_rights_of_the_client() {
    let launch = || (member().set("requirepass", "secret")).login("default", "secret");
    let Some(servers) = group(launch) else {
        return;
    };
    let set_at = |index: usize, rules: &str| {
        let mut admin = servers[index].conn();
        admin.ok("CLIENT FORWARD OFF");
        admin.ok(&format!("ACL SETUSER app {rules}"));
    };
    set_at(1, "on >pw +@all ~*");
    let mut conn = servers[1].conn();
    conn.ok("AUTH app pw");
    fails(conn.run("GET a"), "NOPERM User app is not enabled");
    set_at(0, "on >pw +@all ~a");
    conn.ok("SET a 1");
    fails(conn.run("SET b 1"), "NOPERM");
    servers[0].ok("HSET b field text");
    servers[0].ok("FT.CREATE all SCHEMA field TEXT");
    assert_eq!(conn.ok("KEYS *").items(), [Value::bulk("a")]);
    for line in ["FT.SEARCH all *", "FT.DROPINDEX all DD", "FLUSHDB"] {
        fails(conn.run(line), "NOPERM");
    }
    let replies = pipeline(&mut conn, &["MULTI", "INCR a", "INCR b", "EXEC"]);
    assert!(replies[3].text().contains("NOPERM"), "{replies:?}");
    set_at(0, "-multi");
    let replies = pipeline(&mut conn, &["MULTI", "INCR a", "EXEC"]);
    assert_eq!(replies[2], Value::Closed);
    let mut conn = servers[1].conn();
    conn.ok("AUTH app pw");
    assert_eq!(conn.run("GET a"), Value::bulk("1"));

    // The follower's rules hold too, also inside a pipeline.
    set_at(1, "-incr");
    fails(
        pipeline(&mut conn, &["GET a", "INCR a"]).remove(1),
        "NOPERM",
    );
    fails(conn.run("GROUP FORWARD RESP2 0 default"), "NOPERM");
    fails(conn.run("GROUP TUNNEL 1"), "NOPERM");
    fails(servers[0].run("GROUP FORWARD RESP4 0 app"), "ERR syntax");
    fails(servers[0].run("GROUP FORWARD RESP2 99 app"), "ERR DB index");
}

#[test]
fn nobody_sees_an_error_when_the_leader_hands_over_or_stops() {
    let Some(mut servers) = group(member) else {
        return;
    };
    let mut blocked = servers.each_ref().map(Server::conn);
    (blocked.iter_mut()).for_each(|conn| send(conn, &["BLPOP list 0"]));
    let mut reader = servers[2].conn();
    send(&mut reader, &["XREAD BLOCK 0 STREAMS stream $"]);
    let mut waiter = servers[0].conn();
    send(&mut waiter, &["WAIT 3 0"]);
    has_blocked(&servers[0], 5);
    let mut watcher = servers[2].conn();
    watcher.ok("WATCH watched");
    let mut scripter = servers[2].conn();
    scripter.ok("EVAL return(1) 0");
    let evaluated = servers[1].run("EVAL return(redis.sha1hex('return(1)')) 0");
    let loaded = servers[0].run("SCRIPT LOAD return(2)");

    let is_over = AtomicBool::new(false);
    let count = |mut conn: Conn, key: String| {
        let (incr, get, mut n) = (format!("INCR {key}"), format!("GET {key}"), 0);
        while !is_over.load(Ordering::Relaxed) {
            let replies = pipeline(&mut conn, &[&incr, &get, &incr, "MULTI", &incr, "EXEC"]);
            assert_eq!(replies[0], Value::Int(n + 1));
            assert_eq!(replies[1].text(), (n + 1).to_string());
            assert_eq!(replies[2], Value::Int(n + 2));
            assert_eq!(replies[5].items(), [Value::Int(n + 3)]);
            n += 3;
        }
        assert!(n > 0);
    };
    let under_load = |conns: Vec<Conn>, name: &str, event: &mut dyn FnMut()| {
        is_over.store(false, Ordering::Relaxed);
        thread::scope(|scope| {
            for (at, conn) in conns.into_iter().enumerate() {
                let (count, key) = (&count, format!("{name}{at}"));
                scope.spawn(move || count(conn, key));
            }
            let outcome = std::panic::catch_unwind(std::panic::AssertUnwindSafe(event));
            is_over.store(true, Ordering::Relaxed);
            outcome.unwrap();
        });
    };
    let conns = servers.iter().chain(&servers).map(Server::conn).collect();
    under_load(conns, "handover", &mut || {
        for (at, to) in [(2, 1), (1, 2), (0, 0), (1, 1)] {
            hand_over(&servers[at], &servers[to]);
        }
    });
    assert_eq!(
        pipeline(&mut watcher, &["MULTI", "SET watched 1", "EXEC"])[2].items(),
        [Value::simple("OK")]
    );
    assert_eq!(waiter.try_reply(Duration::from_millis(1)), Ok(None));
    for (sha, result) in [(evaluated, 1), (loaded, 2)] {
        let line = format!("EVALSHA {} 0", sha.text());
        assert_eq!(scripter.run(&line), Value::Int(result));
    }

    let conns = [0, 2, 0, 2].map(|at| servers[at].conn()).into();
    under_load(conns, "stop", &mut || {
        until(SOON, "the load has begun", || {
            !servers[0].run("GET stop3").is_null()
        });
        assert!(servers[1].terminate().success());
    });
    servers[0].ok("RPUSH list a b");
    servers[0].ok("XADD stream 1-1 f v");
    for at in [0, 2] {
        assert_eq!(blocked[at].reply().items()[0], Value::bulk("list"));
    }
    assert_eq!(reader.reply().items()[0].items()[0], Value::bulk("stream"));
}

#[test]
fn when_the_leader_freezes_all_goes_on_with_the_next() {
    let Some(servers) = group(member) else {
        return;
    };
    let [mut reader, mut writer, mut popper, mut listener, mut cache] =
        [1, 1, 2, 2, 1].map(|at| servers[at].conn());
    reader.ok("SET key 1");
    reader.ok("WAIT 2 0");
    send(&mut popper, &["BLPOP list 0"]);
    send(&mut listener, &["XREAD BLOCK 0 STREAMS stream $"]);
    has_blocked(&servers[0], 2);
    cache.ok("HELLO 3");
    cache.ok("CLIENT TRACKING ON");
    cache.ok("GET key");
    writer.ok("GET key");

    servers[0].signal("STOP");
    send(&mut writer, &["INCR n", "GET key"]);
    until(SOON, "the write is under way", || {
        let mut conn = servers[1].conn();
        conn.ok("CLIENT FORWARD OFF");
        conn.info("clients", "blocked_clients") == "1"
    });
    assert_eq!(servers[1].run("PING"), Value::simple("PONG"));
    assert_eq!(reader.run("GET key"), Value::bulk("1"));
    assert_eq!(writer.reply(), Value::Int(1));
    assert_eq!(writer.reply(), Value::bulk("1"));
    writer.ok("RPUSH list job");
    assert_eq!(popper.reply().items()[1], Value::bulk("job"));
    writer.ok("XADD stream 1-1 f v");
    assert_eq!(
        listener.reply().items()[0].items()[0],
        Value::bulk("stream")
    );
    assert_eq!(
        cache.reply().items(),
        [Value::bulk("invalidate"), Value::Null]
    );
}

#[test]
fn fifty_clients_count_exactly_and_see_no_error_when_the_leader_is_killed() {
    let Some(mut servers) = group(member) else {
        return;
    };
    let is_over = AtomicBool::new(false);
    let count = |mut conn: Conn| {
        let replies = std::iter::repeat_with(|| conn.run("INCR n").int().expect("a number"));
        Vec::from_iter(replies.take_while(|_| !is_over.load(Ordering::Relaxed)))
    };
    let has_grown = |server: &Server| {
        let counter = || server.run("INCRBY n 0").int().unwrap();
        let before = counter();
        until(SOON * 3, "the clients count", || counter() > before + 500);
    };
    let conns = Vec::from_iter((0..50).map(|n| servers[1 + n % 2].conn()));
    let mut seen = thread::scope(|scope| {
        let clients = Vec::from_iter(conns.into_iter().map(|conn| scope.spawn(|| count(conn))));
        let outcome = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            has_grown(&servers[1]);
            servers[0].kill();
            has_grown(&servers[1]);
        }));
        is_over.store(true, Ordering::Relaxed);
        outcome.unwrap();
        Vec::from_iter(clients.into_iter().flat_map(|it| it.join().unwrap()))
    });
    // Each client has dropped its last reply.
    let total = seen.len() + 50;
    assert_eq!(servers[2].run("GET n").text(), total.to_string());
    seen.sort_unstable();
    assert!(seen.is_sorted_by(|a, b| a < b));
}

#[test]
fn a_reader_of_a_stream_misses_nothing_between_two_leaders() {
    let Some(servers) = group(member) else {
        return;
    };
    let mut reader = servers[2].conn();
    send(&mut reader, &["XREAD BLOCK 0 STREAMS stream $"]);
    has_blocked(&servers[0], 1);
    servers[2].signal("STOP");
    hand_over(&servers[0], &servers[1]);
    servers[1].ok("XADD stream 1-1 f v");
    servers[2].signal("CONT");
    assert_eq!(reader.reply().items()[0].items()[0], Value::bulk("stream"));
}

/// A request for each of these commands that has keys, reads or writes, and is no subscription and no EXEC.
fn requests_on_data(commands: &Value) -> Vec<Vec<String>> {
    let mut requests = Vec::new();
    for facts in commands.items().iter().map(Value::items) {
        let (name, arity) = (facts[0].text(), facts[1].int().unwrap().unsigned_abs());
        let is_in = |category: &Value| ["@read", "@write"].contains(&&category.text()[..]);
        let uses_data = facts[6].items().iter().any(is_in) || !facts[8].items().is_empty();
        if uses_data && !name.ends_with("subscribe") && name != "exec" {
            let words = name.split('|').chain(std::iter::repeat("0"));
            requests.push(words.take(arity as usize).map(String::from).collect());
        }
        requests.extend(requests_on_data(&facts[9]));
    }
    requests
}

#[test]
fn without_a_leader_nothing_is_shown_unless_the_client_asks_for_it() {
    let Some(mut servers) = group(member) else {
        return;
    };
    let mut stale = servers[1].conn();
    stale.ok("READONLY");
    stale.ok("SET key 1");
    stale.ok("WAIT 2 0");
    let [mut redirected, mut direct] = [(); 2].map(|()| servers[1].conn());
    redirected.ok("CLIENT CAPA redirect");
    let redirection = format!("REDIRECT {}", address(&servers[0]));
    assert_eq!(redirected.run("GET key"), Value::error(&redirection));
    direct.ok("CLIENT FORWARD OFF");
    fails(direct.run("SET key 2"), "READONLY");
    fails(direct.run("GET key"), "MASTERDOWN");
    let requests = requests_on_data(&direct.run("COMMAND"));
    assert!(requests.len() > 200);
    for request in requests {
        let reply = direct.cmd(&request);
        let is_refused = |code| reply.is_error() && reply.text().starts_with(code);
        assert!(
            is_refused("READONLY") || is_refused("MASTERDOWN"),
            "{request:?}: {reply:?}"
        );
    }

    servers[1].ok("CONFIG SET group-command-timeout 100");
    servers[0].kill();
    servers[2].kill();
    until(SOON, "the leader is missed", || {
        info(&servers[1], "group_has_leader") == "0"
    });
    let mut conn = servers[1].conn();
    for line in [
        "GET key",
        "SET key 2",
        "DBSIZE",
        "WATCH key",
        "BLPOP list 0",
        "FUNCTION LIST",
        "FUNCTION DUMP",
        "EVAL #!lua\tflags=no-writes\nreturn(redis.call('get','key')) 0",
        "PUBLISH c m",
        "GROUP HANDOVER",
    ] {
        let reply = pipeline(&mut conn, &[line]).remove(0);
        fails(reply, "MASTERDOWN The group has no leader");
    }
    let replies = pipeline(&mut conn, &["MULTI", "GET key", "EXEC", "PING"]);
    fails(replies[2].clone(), "MASTERDOWN");
    assert_eq!(replies[3], Value::simple("PONG"));
    fails(redirected.run("GET key"), "MASTERDOWN");
    assert_eq!(stale.run("GET key"), Value::bulk("1"));
    stale.ok("READWRITE");
    fails(stale.run("GET key"), "MASTERDOWN");

    servers[1].ok("CONFIG SET group-command-timeout 15000");
    send(&mut conn, &["INCR key", "GET key"]);
    servers[2].restart();
    assert_eq!(
        [conn.reply(), conn.reply()],
        [Value::Int(2), Value::bulk("2")]
    );
}

/// A leader, a follower and a witness.
fn with_witness() -> Option<[Server; 3]> {
    let mut servers = plain::<3>(member)?;
    let line = format!("group {}", addresses(&servers));
    configure(&mut servers[2], "group-witness yes");
    servers.iter_mut().for_each(|s| configure(s, &line));
    servers.iter_mut().for_each(Server::restart);
    let first = is_whole(&servers);
    servers.swap(0, first);
    Some(servers)
}

#[test]
fn subscribers_at_a_witness_get_each_message_once() {
    let Some(servers) = with_witness() else {
        return;
    };
    let next = |conn: &mut Conn| Vec::from_iter(conn.reply().items().iter().map(Value::text));
    let [mut plain, mut all, mut sharded] = [(); 3].map(|()| servers[2].conn());
    // Once a subscription is confirmed, the leader has it.
    plain.ok("SUBSCRIBE news");
    assert_eq!(servers[0].run("PUBLISH news 1"), Value::Int(1));
    assert_eq!(next(&mut plain), ["message", "news", "1"]);
    all.ok("PSUBSCRIBE *");
    sharded.ok("SSUBSCRIBE news");
    servers[2].ok("SPUBLISH news 2");
    servers[1].ok("PUBLISH news 3");
    assert_eq!(next(&mut sharded), ["smessage", "news", "2"]);
    assert_eq!(next(&mut plain), ["message", "news", "3"]);
    assert_eq!(next(&mut all), ["pmessage", "*", "news", "3"]);

    let has_subscribers = |server: &Server, count| {
        until(SOON, "the witness has told the leader", || {
            server.run("PUBSUB NUMSUB news").items()[1] == Value::Int(count)
        });
    };
    hand_over(&servers[0], &servers[1]);
    has_subscribers(&servers[1], 1);
    has_subscribers(&servers[0], 1);
    // What members publish for Sentinel's clients comes from the witness alone.
    servers[1].ok("PUBLISH +switch-master foreign");
    servers[1].ok("PUBLISH news 4");
    assert_eq!(next(&mut plain), ["message", "news", "4"]);
    let messages = std::iter::repeat_with(|| next(&mut all));
    let before = messages.take_while(|message| message[2] != "news");
    assert_eq!(before.filter(|m| m[2] == "+switch-master").count(), 1);

    drop(plain);
    has_subscribers(&servers[1], 0);
}

#[test]
fn a_witness_without_a_leader_confirms_subscriptions() {
    let Some(mut servers) = with_witness() else {
        return;
    };
    // A witness that has never heard a leader cannot tell which messages a subscriber has missed, and closes it.
    let mut conn = servers[2].conn();
    conn.ok("SET key 1");
    conn.ok("GET key");
    servers[..2].iter_mut().for_each(Server::kill);
    assert_eq!(conn.run("SUBSCRIBE news").items()[0].text(), "subscribe");
    servers[..2].iter_mut().for_each(Server::restart);
    let first = is_whole(&servers);
    until(SOON, "the witness has subscribed", || {
        servers[first].run("PUBLISH news 1") == Value::Int(1)
    });
    assert_eq!(conn.reply().items()[2].text(), "1");
}

#[test]
fn a_cache_hears_of_changes_at_a_follower_and_at_a_witness() {
    let Some(servers) = with_witness() else {
        return;
    };
    servers[0].ok("SET key 1");
    let invalidation = Value::Push(vec![
        Value::bulk("invalidate"),
        Value::Array(vec![Value::bulk("key")]),
    ]);
    let [mut follower, mut witness] = [1, 2].map(|at| servers[at].conn());
    for conn in [&mut follower, &mut witness] {
        conn.ok("HELLO 3");
        conn.ok("CLIENT TRACKING ON");
    }
    assert_eq!(witness.run("GET key"), Value::bulk("1"));
    servers[0].ok("SET key 1");
    assert_eq!(witness.reply(), invalidation);

    // The write reaches the follower while the reply to the earlier read may be under way.
    let mut writer = servers[0].conn();
    for n in 2..100 {
        send(&mut follower, &["GET key"]);
        writer.ok(&format!("SET key {n}"));
        writer.ok("WAIT 1 0");
        send(&mut follower, &["PING"]);
        let mut cached = None;
        loop {
            match follower.reply() {
                Value::Simple(_) => break,
                Value::Push(_) => cached = None,
                value => cached = Some(value.text()),
            }
        }
        assert!(cached.is_none_or(|value| value == n.to_string()), "{n}");
    }
}

/// Sends text in which `|` ends a line, and returns the replies in the same form.
fn ask(client: &mut BufReader<TcpStream>, text: &str) -> String {
    let text = format!("{text}mn|").replace('|', "\r\n");
    client.get_mut().write_all(text.as_bytes()).unwrap();
    let mut replies = String::new();
    while !replies.ends_with("MN\r\n") {
        assert!(client.read_line(&mut replies).unwrap() > 0, "{replies}");
    }
    replies[..replies.len() - 4].replace("\r\n", "|")
}

#[test]
fn clients_of_memcached_are_forwarded() {
    let launch = || {
        (member().set("memcached-port", &free_port().to_string()))
            .set("memcached-max-item-size", "1kb")
    };
    let Some(mut servers) = group(launch) else {
        return;
    };
    let connect = |server: &Server| {
        let port = server.run("CONFIG GET memcached-port").items()[1].text();
        let stream = TcpStream::connect(format!("127.0.0.1:{port}")).unwrap();
        stream.set_read_timeout(Some(SOON)).unwrap();
        BufReader::new(stream)
    };
    let [mut a, mut b, mut c] = servers.each_ref().map(connect);
    assert_eq!(
        ask(
            &mut b,
            "flush_all|set k 7 0 1|1|incr k 1 noreply|bogus|get k none|mg none q v|mg k v f|"
        ),
        "OK|STORED|ERROR|VALUE k 7 1|2|END|VA 1 f7|2|"
    );
    let item = ask(&mut c, "gets k|");
    assert_eq!(item, ask(&mut a, "gets k|"));
    let version = item.split([' ', '|']).nth(4).unwrap();
    hand_over(&servers[0], &servers[1]);
    let swap = format!("cas k 7 0 1 {version}|3|");
    assert_eq!(ask(&mut a, &swap), "STORED|");
    assert_eq!(ask(&mut c, &swap), "EXISTS|");

    // A value that is too large deletes the old one.
    let large = format!("set k 0 0 2000|{}|get k|", "x".repeat(2000));
    assert_eq!(
        ask(&mut c, &large),
        "SERVER_ERROR object too large for cache|END|"
    );
    let many = String::from_iter((0..2000).map(|n| format!("set {n} 0 0 1 noreply|x|")));
    assert_eq!(ask(&mut c, &many), "");
    let list = ask(&mut a, "lru_crawler mgdump all|");
    assert_eq!(list.matches("mg ").count(), 2000);

    let mut binary = connect(&servers[2]);
    let mut get = |expected_status: u8| {
        let header = [
            [0x80, 0, 0, 1],
            [0; 4],
            [0, 0, 0, 1],
            [0; 4],
            [0; 4],
            [0; 4],
        ];
        let request = [header.as_flattened(), b"5"].concat();
        binary.get_mut().write_all(&request).unwrap();
        let mut header = [0; 24];
        binary.read_exact(&mut header).unwrap();
        assert_eq!(header[7], expected_status);
        let mut body = vec![0; header[11].into()];
        binary.read_exact(&mut body).unwrap();
        String::from_utf8(body).unwrap()
    };
    assert_eq!(get(0), "\0\0\0\0x");

    servers[2].ok("CONFIG SET group-command-timeout 100");
    servers[..2].iter_mut().for_each(Server::kill);
    assert!(get(0x86).starts_with("MASTERDOWN"));
    let replies = ask(&mut c, "delete 5 noreply|get 5|");
    assert!(replies.starts_with("SERVER_ERROR MASTERDOWN") && replies.matches('|').count() == 1);
}

#[test]
fn long_scripts_and_transactions_do_not_cost_the_leader_its_office() {
    let launch =
        || (member().set("busy-reply-threshold", "60000")).set("enable-debug-command", "yes");
    let Some(servers) = group(launch) else {
        return;
    };
    let term = info(&servers[0], "group_term");
    let spin =
        |ms: u32| format!("local stop = os.clock() + {ms} / 1e3 while os.clock() < stop do end");
    let [mut caller, mut other, mut local] = [1, 2, 0].map(|at| servers[at].conn());
    let script = format!(
        "redis.call('set', 'k', 'half') {} redis.call('set', 'k', 'whole')",
        spin(3500)
    );
    caller.send(&["EVAL", &script, "0"]);
    has_blocked(&servers[0], 1);
    send(&mut other, &["GET k"]);
    assert_eq!(local.run("GET k"), Value::bulk("whole"));
    assert_eq!(other.reply(), Value::bulk("whole"));
    assert_eq!(caller.reply(), Value::NullBulk);

    // Long scripts at the followers must do no harm either.
    let mut readers = [1, 2].map(|at| servers[at].conn());
    for reader in &mut readers {
        reader.ok("READONLY");
        reader.send(&["EVAL_RO", &spin(2500), "0"]);
    }
    (readers.iter_mut()).for_each(|reader| assert_eq!(reader.reply(), Value::NullBulk));

    // Followers apply a long transaction in steps, too, and show none of them.
    let mut lines = vec!["MULTI", "SELECT 1"];
    for _ in 0..25 {
        lines.push("DEBUG SLEEP 0.1");
        lines.extend(["INCR n"; 1000]);
    }
    lines.push("EXEC");
    readers[0].ok("SELECT 1");
    send(&mut local, &lines);
    let first_seen = eventually(SOON, "the transaction arrives", || {
        Some(readers[0].run("GET n")).filter(|value| !value.is_null())
    });
    assert_eq!(first_seen, Value::bulk("25000"));
    let reply = lines.iter().map(|_| local.reply()).last().unwrap();
    assert_eq!(reply.items().last(), Some(&Value::Int(25_000)));
    local.ok("INCR n");
    local.ok("WAIT 2 0");
    assert_eq!(readers[0].run("GET n"), Value::bulk("25001"));
    assert_eq!(info(&servers[0], "group_term"), term);

    set_everywhere(&servers, "busy-reply-threshold 300");
    caller.send(&["EVAL", "while true do end", "0"]);
    has_blocked(&servers[0], 1);
    fails(other.run("GET k"), "BUSY");
    fails(other.run("PING"), "BUSY");
    other.ok("SCRIPT KILL");
    assert!(caller.reply().text().contains("killed"));
}

/// The second order reaches a leader that is about to hand over, and then one that the others do not follow yet.
#[test]
fn an_order_that_outlasts_its_leader_goes_to_the_next() {
    let Some(servers) = group(member) else {
        return;
    };
    // The handover waits for a successor that lacks a write.
    set_everywhere(&servers, "group-timeout 60000");
    is_whole(&servers);
    servers[2].signal("STOP");
    servers[0].ok("SET key 1");
    let (mut first, mut second) = (servers[0].conn(), servers[1].conn());
    first.send(&["GROUP", "HANDOVER", &address(&servers[2])]);
    has_blocked(&servers[0], 1);
    second.send(&["GROUP", "REMOVE", &address(&servers[0])]);
    has_blocked(&servers[0], 2);
    servers[2].signal("CONT");
    let ok = || Value::simple("OK");
    assert_eq!([first.reply(), second.reply()], [ok(), ok()]);
}
