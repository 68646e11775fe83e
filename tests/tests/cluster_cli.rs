//! All commands of `redis-cli --cluster`, on clusters of six and of twenty nodes with a password. They are executed with
//! nodes of Reprise and of Redis, and redis-cli must print the same.

use reprise_tests::conn::Conn;
use reprise_tests::server::{Launch, subject_is_oracle};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, Value, oracle, subject};
use std::collections::BTreeSet;
use std::io::Write;
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};

const PASSWORD: &str = "sesame";
const KEYS: usize = 300;
/// Number of keys that are imported from a server outside of the cluster.
const IMPORTED: usize = 50;

/// Held by the test that runs: their nodes together are too many for a small machine.
static MACHINE: Mutex<()> = Mutex::new(());

/// A command of redis-cli and its output: lines without names, addresses and numbers.
type CommandOutput = (String, BTreeSet<String>);

struct Admin {
    /// Primaries with one replica each, and two nodes that join later.
    nodes: Vec<Server>,
    transcript: Vec<CommandOutput>,
}

impl Admin {
    fn new(launch: impl Fn() -> Launch, members: usize) -> Admin {
        let node = |_| {
            launch()
                .set("cluster-enabled", "yes")
                .set("cluster-node-timeout", "5000")
                .set("requirepass", PASSWORD)
                .set("masterauth", PASSWORD)
                .start()
        };
        Admin {
            nodes: (0..members + 2).map(node).collect(),
            transcript: Vec::new(),
        }
    }

    fn address(&self, node: usize) -> String {
        format!("127.0.0.1:{}", self.nodes[node].port())
    }

    fn conn(&self, node: usize) -> Conn {
        let mut conn = self.nodes[node].conn();
        conn.ok(&format!("AUTH {PASSWORD}"));
        conn
    }

    fn ask(&self, node: usize, line: &str) -> Value {
        self.conn(node).run(line)
    }

    fn id(&self, node: usize) -> String {
        self.ask(node, "CLUSTER MYID").text()
    }

    /// Runs `redis-cli --cluster`, which must succeed, and records its output.
    #[track_caller]
    fn cli(&mut self, order: &str, words: &[&str]) -> String {
        let (succeeded, report) = redis_cli(&[&["--cluster", order], words].concat(), "");
        assert!(succeeded, "{order} {words:?}\n{report}");
        let directory = self.nodes[0].dir().display().to_string();
        let said = report.replace(&directory, "DIRECTORY");
        let lines = said.lines().map(mask).filter(|line| !line.is_empty());
        self.transcript.push((order.to_owned(), lines.collect()));
        report
    }

    /// Waits until the first `members` nodes know each other, agree on the slots, and serve.
    #[track_caller]
    fn settle(&self, members: usize) {
        let known = format!("cluster_known_nodes:{members}\r");
        until(SOON, "all nodes agree and serve", || {
            let agree = (0..members).all(|node| {
                let info = self.ask(node, "CLUSTER INFO").text();
                info.contains("cluster_state:ok") && info.contains(&known)
            });
            let check = || redis_cli(&["--cluster", "check", &self.address(0)], "").1;
            agree && check().contains("[OK] All nodes agree about slots configuration.")
        });
    }

    /// Number of keys in the cluster. Each must be found and have its value.
    fn count_keys(&self) -> usize {
        let gets: String = (0..KEYS).map(|n| format!("GET key:{n}\n")).collect();
        let port = self.nodes[0].port().to_string();
        let (_, values) = redis_cli(&["-c", "-p", &port], &gets);
        let values: BTreeSet<&str> = values.lines().collect();
        (0..KEYS)
            .filter(|n| values.contains(format!("value {n}").as_str()))
            .count()
    }
}

fn redis_cli(args: &[&str], input: &str) -> (bool, String) {
    let mut child = Command::new("redis-cli")
        .args(args)
        .env("REDISCLI_AUTH", PASSWORD)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("redis-cli");
    let mut stdin = child.stdin.take().expect("its input");
    stdin.write_all(input.as_bytes()).expect("its input");
    drop(stdin);
    let output = child.wait_with_output().expect("redis-cli's end");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let report = text(&output.stdout) + &text(&output.stderr);
    (output.status.success(), report)
}

/// A line without colours, node names, numbers, slot ranges, and progress marks.
fn mask(line: &str) -> String {
    let mut plain = String::new();
    for (at, part) in line.split('\u{1b}').enumerate() {
        let colour = part.find('m').filter(|_| at > 0);
        plain += &part[colour.map_or(0, |end| end + 1)..];
    }
    let word = |word: &str| {
        let hexadecimal = word.len() >= 8 && word.bytes().all(|b| b.is_ascii_hexdigit());
        let number = !word.is_empty() && word.bytes().all(|b| b.is_ascii_digit());
        match hexadecimal || number {
            true => "N".to_owned(),
            false => word.to_owned(),
        }
    };
    let letters = |c: char| !c.is_ascii_alphanumeric();
    let mut masked = String::new();
    for piece in plain.split_inclusive(letters) {
        let end = piece.find(letters).unwrap_or(piece.len());
        masked += &word(&piece[..end]);
        masked += &piece[end..];
    }
    let mut last = ' ';
    masked.retain(|c| {
        let repeated = (c == '.' || c == '#' || c == ' ') && c == last;
        last = c;
        !repeated
    });
    if let Some((before, ranges)) = masked.split_once("slots:") {
        let after = ranges.find(" (").map_or("", |end| &ranges[end..]);
        masked = format!("{before}slots:{after}");
    }
    masked.trim_matches([' ', '.', '#']).to_owned()
}

/// Executes all commands. `patient`: waits for Redis nodes, which need some time before they serve.
fn run_all_commands(
    launch: impl Fn() -> Launch,
    primaries: usize,
    patient: bool,
) -> Vec<CommandOutput> {
    let members = 2 * primaries;
    let mut admin = Admin::new(launch, members);
    let [first, seventh, eighth] = [0, members, members + 1].map(|node| admin.address(node));
    let addresses: Vec<String> = (0..members).map(|node| admin.address(node)).collect();
    let mut words: Vec<&str> = addresses.iter().map(String::as_str).collect();
    words.extend(["--cluster-replicas", "1", "--cluster-yes"]);
    admin.cli("create", &words);
    if patient {
        admin.settle(members);
    }
    for node in 0..primaries {
        let info = admin.ask(node, "CLUSTER INFO").text();
        assert!(info.contains("cluster_state:ok"), "node {node}: {info}");
    }
    let sets: String = (0..KEYS)
        .map(|n| format!("SET key:{n} \"value {n}\"\n"))
        .collect();
    let port = admin.nodes[0].port().to_string();
    redis_cli(&["-c", "-p", &port], &sets);
    assert_eq!(admin.count_keys(), KEYS);
    admin.settle(members);
    admin.cli("check", &[&first]);
    admin.cli("info", &[&first]);

    // A slot whose migration was interrupted.
    let (zero, one) = (admin.id(0), admin.id(1));
    for (node, order) in [
        (1, format!("IMPORTING {zero}")),
        (0, format!("MIGRATING {one}")),
    ] {
        assert!(
            admin
                .ask(node, &format!("CLUSTER SETSLOT 7 {order}"))
                .is_ok()
        );
    }
    admin.cli("fix", &[&first]);
    admin.cli("check", &[&first]);

    admin.cli("add-node", &[&seventh, &first]);
    admin.settle(members + 1);
    let joined = admin.id(members);
    let to_it = ["--cluster-from", "all", "--cluster-to", &joined];
    let slots = ["--cluster-slots", "300", "--cluster-yes"];
    admin.cli("reshard", &[&[first.as_str()], &to_it[..], &slots].concat());
    assert_eq!(admin.count_keys(), KEYS);
    let replica = ["--cluster-slave", "--cluster-master-id", &joined];
    admin.cli(
        "add-node",
        &[&[eighth.as_str(), &first], &replica[..]].concat(),
    );
    admin.settle(members + 2);
    for weight in [format!("{joined}=0"), format!("{zero}=1.1")] {
        admin.cli("rebalance", &[&first, "--cluster-weight", &weight]);
        admin.settle(members + 2);
    }

    admin.cli("set-timeout", &[&first, "4000"]);
    admin.cli("call", &[&first, "CONFIG", "GET", "cluster-node-timeout"]);
    admin.cli("call", &[&first, "DBSIZE", "--cluster-only-masters"]);
    let directory = admin.nodes[0].dir().display().to_string();
    admin.cli("backup", &[&first, &directory]);
    assert!(admin.nodes[0].path("nodes.json").exists());
    let outside = subject().start();
    for n in 0..IMPORTED {
        outside.ok(&format!("SET imported:{n} {n}"));
    }
    let from = format!("127.0.0.1:{}", outside.port());
    admin.cli(
        "import",
        &[&first, "--cluster-from", &from, "--cluster-copy"],
    );

    let second = admin.id(members + 1);
    admin.cli("del-node", &[&first, &second]);
    admin.cli("del-node", &[&first, &joined]);
    admin.settle(members);
    for node in [members, members + 1] {
        let info = admin.ask(node, "CLUSTER INFO").text();
        assert!(info.contains("cluster_known_nodes:1\r"), "{info}");
    }
    admin.cli("check", &[&first]);
    assert_eq!(admin.count_keys(), KEYS);
    let info = admin.cli("info", &[&first]);
    let total = format!("[OK] {} keys in {primaries} masters.", KEYS + IMPORTED);
    assert!(info.contains(&total), "{info}");
    admin.transcript
}

#[test]
fn redis_cli_cluster_commands_work_as_with_redis() {
    let Some(_) = oracle() else { return };
    let _machine = MACHINE.lock().unwrap_or_else(PoisonError::into_inner);
    let (ours, theirs) = std::thread::scope(|scope| {
        let theirs = scope.spawn(|| run_all_commands(|| oracle().expect("a Redis"), 3, true));
        let ours = run_all_commands(subject, 3, subject_is_oracle());
        (ours, theirs.join().expect("the walk with Redis"))
    });
    assert_same_output(&ours, &theirs);
}

#[test]
fn redis_cli_cluster_commands_work_on_ten_primaries() {
    let Some(_) = oracle() else { return };
    let _machine = MACHINE.lock().unwrap_or_else(PoisonError::into_inner);
    let ours = run_all_commands(subject, 10, subject_is_oracle());
    let theirs = run_all_commands(|| oracle().expect("a Redis"), 10, true);
    assert_same_output(&ours, &theirs);
}

fn assert_same_output(ours: &[CommandOutput], theirs: &[CommandOutput]) {
    for ((order, ours), (_, theirs)) in ours.iter().zip(theirs) {
        assert_eq!(ours, theirs, "{order}");
    }
    assert_eq!(ours.len(), theirs.len());
}
