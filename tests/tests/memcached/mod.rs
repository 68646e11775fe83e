//! memcached's protocol: beside a real memcached, through files and replication, and by memcached's command line.

mod binary;
mod clients;
mod listeners;
mod options;
mod rights;

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng};
use reprise_tests::server::{Launch, free_port, subject_is_oracle, subject_path};
use reprise_tests::skip::installed;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, eventually, oracle, subject};
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpStream, UdpSocket};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};

struct Client(BufReader<TcpStream>);

impl Client {
    fn connect(port: u16) -> Client {
        let stream = eventually(SOON, "it listens", || {
            TcpStream::connect(("127.0.0.1", port)).ok()
        });
        stream.set_read_timeout(Some(SOON)).unwrap();
        stream.set_nodelay(true).unwrap();
        Client(BufReader::new(stream))
    }

    /// Sends text in which `|` ends a line, and returns the replies in the same form; `closed` at the connection's end.
    fn ask(&mut self, text: &str) -> String {
        let text = format!("{text}mn|").replace('|', "\r\n");
        self.0.get_mut().write_all(text.as_bytes()).unwrap();
        let mut replies = String::new();
        while !replies.ends_with("MN\r\n") {
            if self.0.read_line(&mut replies).unwrap() == 0 {
                replies += "closedMN\r\n";
            }
        }
        replies[..replies.len() - 4].replace("\r\n", "|")
    }
}

/// A program that was started with memcached's options.
struct Memcached(Child, u16);

impl Memcached {
    fn start(mut command: Command, options: &[&str]) -> Memcached {
        let port = free_port();
        let at = port.to_string();
        command.args(["-l", "127.0.0.1", "-u", "nobody", "-p", &at, "-U", &at]);
        Memcached(command.args(options).spawn().expect("it starts"), port)
    }

    fn our_command() -> Command {
        let mut command = Command::new(subject_path());
        command.arg0("memcached").current_dir("/");
        command
    }

    fn ours(options: &[&str]) -> Option<Memcached> {
        let start = || Memcached::start(Memcached::our_command(), options);
        (!subject_is_oracle()).then(start)
    }

    fn real() -> Option<Memcached> {
        Memcached::real_with(&[])
    }

    fn real_with(options: &[&str]) -> Option<Memcached> {
        installed("memcached", "memcached", &["-V"])
            .then(|| Memcached::start(Command::new("memcached"), options))
    }
}

impl Drop for Memcached {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A server that speaks both protocols, and its port for memcached's.
fn both(launch: Launch) -> (Server, u16) {
    let port = free_port();
    (
        launch.set("memcached-port", &port.to_string()).start(),
        port,
    )
}

/// Requests in which `K` stands for a key, `V` for a value of two bytes, and `#` for the key's version or another one.
const REQUESTS: &[&str] = &[
    "set K 7 0 2|V|",
    "set K 4294967295 1000 2 noreply|V|",
    "set K 0 -1 2|V|",
    "add K 1 0 2|V|",
    "replace K 2 0 2|V|",
    "append K 3 0 2|V|",
    "prepend K 3 0 2|V|",
    "cas K 5 0 2 #|V|",
    "get K|",
    "get a  b c a|",
    "gat 0 K b|",
    "touch K 0|",
    "delete K|",
    "incr K 18446744073709551615|",
    "decr K 9|",
    "incr K x|",
    "mg K f s v k Oxy|",
    "mg K q v|",
    "mg K N0 s|",
    "mg K T0 t|",
    "ms K 2 F9 k|V|",
    "ms K 2 q ME|V|",
    "ms K 2 MA|V|",
    "ms K 2 MR|V|",
    "ms K 2 C#|V|",
    "md K q|",
    "md K C#|",
    "md K I|",
    "ma K N0 J10 v|",
    "ma K q|",
    "mg YQ== b s|",
    "nonsense|",
    "nonsense noreply|",
    "stats noreply|",
    "verbosity 0 noreply|",
    "lru_crawler crawl 64|",
    "stats cachedump 64 0|",
];

#[test]
fn random_requests_get_the_replies_of_memcached() {
    let Some((ours, real)) = Memcached::ours(&[]).zip(Memcached::real()) else {
        return;
    };
    let mut clients = [ours.1, real.1].map(Client::connect);
    let mut random = ChaCha8Rng::seed_from_u64(1);
    let mut pick = |from: &[&'static str]| from[random.next_u32() as usize % from.len()];
    for step in 0..4000 {
        let (key, request) = (pick(&["a", "b", "c"]), pick(REQUESTS));
        let request = request.replace('K', key).replace('V', pick(&["99", "xy"]));
        let is_current = pick(&["yes", "no"]) == "yes";
        let [ours, real] = clients.each_mut().map(|client| {
            let mut cas = String::from("4000000000");
            if request.contains('#') && is_current {
                let item = client.ask(&format!("gets {key}|"));
                cas = item.split([' ', '|']).nth(4).map_or(cas, String::from);
            }
            let reply = client.ask(&request.replace('#', &cas));
            // In place, memcached pads a number that gets shorter, and keeps the marks of an item that it counts with.
            if matches!(&request[..3], "inc" | "dec" | "ma ") {
                let item = client.ask(&format!("get {key}|"));
                if let [_, _, flags, _, value, ..] = item.split([' ', '|']).collect::<Vec<_>>()[..]
                {
                    client.ask(&format!("set {key} {flags} 0 {}|{value}|", value.len()));
                }
            }
            reply
        });
        assert_eq!(ours, real, "step {step}: {request}");
    }
}

#[test]
fn flags_and_versions_survive_each_kind_of_file() {
    if subject_is_oracle() {
        return;
    }
    let long = "x".repeat(300_000);
    for (appendonly, preamble, command) in [
        ("no", "yes", "SAVE"),
        ("yes", "yes", "PING"),
        ("yes", "yes", "BGREWRITEAOF"),
        ("yes", "no", "BGREWRITEAOF"),
    ] {
        let launch = subject()
            .set("appendonly", appendonly)
            .set("appendfsync", "always");
        let (mut server, port) = both(launch.set("aof-use-rdb-preamble", preamble));
        let mut client = Client::connect(port);
        client.ask(&format!(
            "set a 1 0 1|5|set b 2 900 1|b|set long 3 0 300000|{long}|"
        ));
        client.ask("incr a 1|append b 0 0 1|c|ms gone 1 F9 T-1|x|ms stale 1 F4|s|md stale I|");
        server.ok("MSET plain 1 other 2");
        let all = "gets a b long gone plain other|mg stale f c v|";
        let before = client.ask(all);
        assert!(before.contains("VALUE b 2 2 ") && before.contains(" X W|"));
        server.ok(command);
        until(SOON, "the file is written", || {
            let info = server.ok("INFO persistence").text();
            info.contains("aof_rewrite_in_progress:0") && info.contains("aof_rewrite_scheduled:0")
        });
        server.kill();
        server.restart();
        let after = Client::connect(port).ask(all);
        assert!(
            after == before,
            "{command} {preamble}: {}",
            after.replace(&long, "…")
        );
        if let Some(redis) = oracle() {
            server.terminate();
            let dir = server.dir().to_str().unwrap();
            let redis = redis.set("appendonly", appendonly).arg("--dir").arg(dir);
            let redis = redis.set("logfile", "redis.log").start();
            assert_eq!(redis.ok("GET b").text(), "bc");
            assert_eq!(redis.ok("GET a").text(), "6");
        }
    }
}

#[test]
fn a_replica_has_flags_and_versions_and_can_take_over() {
    if subject_is_oracle() {
        return;
    }
    let (primary, port) = both(subject());
    let mut client = Client::connect(port);
    client.ask("set early 1 0 1|a|");
    let address = format!("127.0.0.1 {}", primary.port());
    let (replica, replica_port) = both(subject().set("replicaof", &address));
    let redis = oracle().map(|redis| redis.set("replicaof", &address).start());
    let wait = format!("WAIT {} 20000", 1 + usize::from(redis.is_some()));
    let mut writer = primary.conn();
    let mut sync = || {
        writer.ok("INCR sync");
        writer.ok(&wait);
    };
    sync();
    client.ask("set late 2 0 1|b|append late 0 0 1|c|touch late 900|");
    sync();
    let items = client.ask("gets early late|");
    let mut client = Client::connect(replica_port);
    assert_eq!(client.ask("gets early late|"), items);
    assert!(
        client
            .ask("delete late|")
            .starts_with("SERVER_ERROR READONLY")
    );
    if let Some(redis) = redis {
        assert_eq!(redis.ok("GET late").text(), "bc");
        assert_eq!(redis.conn().info("stats", "unexpected_error_replies"), "0");
    }
    replica.ok("REPLICAOF NO ONE");
    let cas = items.split([' ', '|']).nth(4).unwrap();
    let write = format!("cas early 0 0 1 {cas}|z|");
    assert_eq!(client.ask(&write.repeat(2)), "STORED|EXISTS|");
}

#[test]
fn as_memcached_it_obeys_its_options() {
    let Some(server) = Memcached::ours(&["-m", "16", "-c", "77", "-I", "2k", "-F"]) else {
        return;
    };
    let mut client = Client::connect(server.1);
    let value = "v".repeat(2048);
    assert!(client.ask("stats settings|").contains("STAT maxconns 77|"));
    assert_eq!(
        client.ask("flush_all|"),
        "CLIENT_ERROR flush_all not allowed|"
    );
    assert!(
        client
            .ask(&format!("ms k 2049|{value}v|"))
            .contains("too large")
    );
    for round in 0..200 {
        let sets = (0..100).map(|n| format!("ms {round}:{n} 2048 q|{value}|"));
        assert_eq!(client.ask(&sets.collect::<String>()), "");
    }
    let stats = client.ask("stats|");
    assert!(
        stats.contains("limit_maxbytes 16777216|") && !stats.contains("evictions 0|"),
        "{stats}"
    );

    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.set_read_timeout(Some(SOON)).unwrap();
    socket
        .send_to(b"id\0\0\0\x01\0\0get 199:99\r\n", ("127.0.0.1", server.1))
        .unwrap();
    let mut reply: Vec<u8> = Vec::new();
    for number in 0..2 {
        let mut datagram = [0; 1500];
        let len = socket.recv(&mut datagram).unwrap();
        assert_eq!(datagram[..8], [b'i', b'd', 0, number, 0, 2, 0, 0]);
        reply.extend(&datagram[8..len]);
    }
    assert_eq!(
        reply,
        format!("VALUE 199:99 0 2048\r\n{value}\r\nEND\r\n").as_bytes()
    );
}

#[test]
fn what_is_not_the_protocol_is_refused() {
    if subject_is_oracle() {
        return;
    }
    let (server, port) = both(subject());
    let ask = |text: &str| Client::connect(port).ask(text);
    assert_eq!(ask("POST / HTTP/1.1|set k 0 0 1|a|"), "closed");
    assert_eq!(ask("set k 0 0 1|abc"), "CLIENT_ERROR bad data chunk|");
    assert_eq!(ask(&"x".repeat(3000)), "CLIENT_ERROR line too long|closed");
    assert_eq!(server.ok("DBSIZE"), reprise_tests::Value::Int(0));

    let node = subject().set("cluster-enabled", "yes").start();
    let refusal = node.run(&format!("CONFIG SET memcached-port {}", free_port()));
    assert!(
        format!("{refusal:?}").contains("Unable to listen"),
        "{refusal:?}"
    );
}
