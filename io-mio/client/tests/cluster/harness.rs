//! Runs the tool, and makes clusters with known keys.

use reprise_tests::server::Launch;
use reprise_tests::skip::installed;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Conn, Server, Value, oracle, peers, subject};
use std::collections::BTreeMap;
use std::io::Write;
use std::process::{Command, Stdio};

/// The keys that [`Cluster::fill`] writes.
pub(crate) const KEYS: usize = 300;

/// The program under test.
pub(crate) fn tool() -> Command {
    let mut command = Command::new(reprise_tests::server::link("reprise-cli"));
    command.env_remove("REDISCLI_CLUSTER_YES");
    command
}

/// The real one, if it is on the path.
pub(crate) fn redis_cli() -> Option<Command> {
    let mut command = Command::new("redis-cli");
    // Otherwise it writes colours, also to a pipe.
    command.env("TERM", "dumb");
    installed("redis-cli", "redis-cli", &["--version"]).then_some(command)
}

/// What a program has left.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Run {
    pub code: Option<i32>,
    pub out: String,
    pub err: String,
}

impl Run {
    /// Runs `--cluster` with the words of the line, and this input.
    pub(crate) fn of(mut program: Command, line: &str, input: &str) -> Run {
        program.arg("--cluster").args(line.split_whitespace());
        let piped = program.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = piped.stderr(Stdio::piped()).spawn().unwrap();
        let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
        let output = child.wait_with_output().unwrap();
        Run {
            code: output.status.code(),
            out: String::from_utf8_lossy(&output.stdout).into(),
            err: String::from_utf8_lossy(&output.stderr).into(),
        }
    }

    #[track_caller]
    pub(crate) fn succeeds(self) -> Run {
        assert_eq!(self.code, Some(0), "{}{}", self.out, self.err);
        self
    }

    #[track_caller]
    pub(crate) fn fails(self) -> Run {
        assert_eq!(self.code, Some(1), "{}{}", self.out, self.err);
        self
    }

    #[track_caller]
    pub(crate) fn says(self, text: &str) -> Run {
        let all = format!("{}{}", self.out, self.err);
        assert!(all.contains(text), "no {text:?} in:\n{all}");
        self
    }
}

pub(crate) fn run(line: &str) -> Run {
    Run::of(tool(), line, "")
}

pub(crate) fn address(node: &Server) -> String {
    format!("127.0.0.1:{}", node.port())
}

pub(crate) fn id(node: &Server) -> String {
    node.ok("CLUSTER MYID").text()
}

pub(crate) fn size(node: &Server) -> usize {
    node.ok("DBSIZE").int().unwrap() as usize
}

/// The node's own line of CLUSTER NODES.
pub(crate) fn own_line(node: &Server) -> String {
    let nodes = node.ok("CLUSTER NODES").text();
    let own = nodes.lines().find(|line| line.contains("myself"));
    own.unwrap().into()
}

/// The node's slots and its marks, as it lists them.
pub(crate) fn slots(node: &Server) -> String {
    let line = own_line(node);
    line.split(' ').skip(8).collect::<Vec<_>>().join(" ")
}

pub(crate) fn start_node(launch: Launch) -> Server {
    start(launch.set("cluster-enabled", "yes"))
}

/// Also for a server with a password, whose NOAUTH hides from `Launch::start` that it is still loading.
pub(crate) fn start(launch: Launch) -> Server {
    let server = launch.start();
    until(SOON, "it has loaded", || !server.run("DBSIZE").is_error());
    server
}

/// Reprise, Redis and Valkey; Reprise stands in for those that this machine lacks.
pub(crate) fn mixed() -> [Launch; 3] {
    [Some(subject()), oracle(), peers::valkey()].map(|launch| launch.unwrap_or_else(subject))
}

pub(crate) struct Cluster {
    pub nodes: Vec<Server>,
    /// What the tool needs to log in.
    pub options: String,
    /// What each key must hold.
    pub expected: BTreeMap<String, String>,
}

impl Cluster {
    /// Nodes that have not met.
    pub(crate) fn start(launches: impl IntoIterator<Item = Launch>) -> Cluster {
        Cluster {
            nodes: launches.into_iter().map(start_node).collect(),
            options: String::new(),
            expected: BTreeMap::new(),
        }
    }

    /// Three primaries of Reprise, with keys.
    pub(crate) fn small() -> Cluster {
        Cluster::start([(); 3].map(|()| subject())).create(0)
    }

    /// Creates the cluster, and fills it. The first nodes are the primaries, in the order of their slots.
    #[track_caller]
    pub(crate) fn create(mut self, replicas: usize) -> Cluster {
        let line = format!("create @all --cluster-replicas {replicas} --cluster-yes");
        self.run(&line).succeeds();
        self.fill();
        self
    }

    /// Replaces `@n` by the address of a node, `#n` by its ID and `@all` by all addresses.
    pub(crate) fn expand(&self, text: &str) -> String {
        let all: Vec<String> = self.nodes.iter().map(address).collect();
        let mut text = text.replace("@all", &all.join(" "));
        for (n, node) in self.nodes.iter().enumerate() {
            text = text.replace(&format!("@{n}"), &all[n]);
            if text.contains(&format!("#{n}")) {
                text = text.replace(&format!("#{n}"), &id(node));
            }
        }
        text
    }

    pub(crate) fn run(&self, line: &str) -> Run {
        self.answer(line, "")
    }

    pub(crate) fn answer(&self, line: &str, input: &str) -> Run {
        let line = format!("{} {}", self.expand(line), self.options);
        Run::of(tool(), &line, &self.expand(input))
    }

    /// Sends a command to a node; it must succeed.
    #[track_caller]
    pub(crate) fn on(&self, node: usize, line: &str) -> Value {
        self.nodes[node].ok(&self.expand(line))
    }

    pub(crate) fn fill(&mut self) {
        let mut conns = self.primaries();
        for n in 0..KEYS {
            let (key, value) = (format!("key:{n}"), format!("value{n}"));
            let stored = |conn: &mut Conn| conn.cmd(&["SET", &key, &value]).is_ok();
            assert!(conns.iter_mut().any(stored), "{key}");
            self.expected.insert(key, value);
        }
    }

    /// Each key can be read with its value, and there are no others.
    #[track_caller]
    pub(crate) fn assert_keys(&self) {
        let mut conns = self.primaries();
        until(SOON, "all primaries serve", || {
            let info = |conn: &mut Conn| conn.ok("CLUSTER INFO").text();
            (conns.iter_mut().map(info)).all(|info| info.contains("cluster_state:ok"))
        });
        for (key, value) in &self.expected {
            let replies = conns.iter_mut().map(|conn| conn.cmd(&["GET", key]));
            let found: Vec<Value> = replies.filter(|reply| !reply.is_error()).collect();
            assert_eq!(found, [Value::bulk(value)], "{key}");
        }
        until(SOON, "no node has further keys", || {
            let sizes = self.primaries().into_iter().map(|mut c| c.ok("DBSIZE"));
            sizes.filter_map(|size| size.int()).sum::<i64>() == self.expected.len() as i64
        });
    }

    /// The tool finds nothing wrong, and all keys are there.
    #[track_caller]
    pub(crate) fn assert_sound(&self) {
        self.run("check @0").succeeds();
        self.assert_keys();
    }

    fn primaries(&self) -> Vec<Conn> {
        let running = self.nodes.iter().filter(|node| node.pid().is_some());
        let primaries = running.filter(|node| own_line(node).contains("master"));
        primaries.map(Server::conn).collect()
    }

    /// Writes a key on a node that owns or imports its slot, and expects it from then on.
    #[track_caller]
    pub(crate) fn put(&mut self, node: usize, key: &str, value: &str) {
        self.asking(node, &format!("SET {key} {value}"));
        self.expected.insert(key.into(), value.into());
    }

    #[track_caller]
    pub(crate) fn asking(&self, node: usize, line: &str) -> Value {
        let mut conn = self.nodes[node].conn();
        conn.ok("ASKING");
        conn.ok(line)
    }

    /// Leaves a key on a node that does not own its slot, and no mark.
    #[track_caller]
    pub(crate) fn put_stray(&mut self, node: usize, owner: usize, key: &str, value: &str) {
        let slot = self.slot(key);
        self.on(node, &format!("CLUSTER SETSLOT {slot} IMPORTING #{owner}"));
        self.put(node, key, value);
        self.on(node, &format!("CLUSTER SETSLOT {slot} STABLE"));
    }

    pub(crate) fn slot(&self, key: &str) -> i64 {
        self.on(0, &format!("CLUSTER KEYSLOT {key}")).int().unwrap()
    }

    /// Hash tags in different slots of the first of three primaries, in which `fill` has written nothing.
    pub(crate) fn free_tags(&self, count: usize) -> Vec<(String, i64)> {
        let mut conn = self.nodes[0].conn();
        let mut tags = BTreeMap::new();
        for tag in (0..).map(|n| format!("{{t{n}}}")) {
            let slot = conn.cmd(&["CLUSTER", "KEYSLOT", &tag]).int().unwrap();
            if slot < 5_461 && conn.ok(&format!("CLUSTER COUNTKEYSINSLOT {slot}")).int() == Some(0)
            {
                tags.insert(slot, tag);
            }
            if tags.len() == count {
                break;
            }
        }
        tags.into_iter().map(|(slot, tag)| (tag, slot)).collect()
    }
}
