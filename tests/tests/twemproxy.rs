//! Servers behind twemproxy (`nutcracker`).

use reprise_tests::cluster::Cluster;
use reprise_tests::conn::Conn;
use reprise_tests::server::{Launch, free_port, subject_is_oracle};
use reprise_tests::skip::installed;
use reprise_tests::wait::{SOON, eventually};
use reprise_tests::{Server, Value, oracle, subject};
use std::fs;
use std::process::{Child, Command, Stdio};

/// The first two commands have keys of several servers, and are divided by the proxy.
const COMMANDS: &[&str] = &[
    "MSET a 1 b 2 c 3 d 4 e 5 f 6",
    "MGET a b none c d e f",
    "INCRBY a 41",
    "LPUSH a x",
    "RPUSH list x y z",
    "LRANGE list 0 -1",
    "HSET hash field value",
    "HGETALL hash",
    "ZADD ranks 1.5 one 2 two",
    "ZRANGE ranks 0 -1 WITHSCORES",
    "EVAL return(redis.call('get',KEYS[1])) 1 b",
    "SET e 1 EX 0",
    "DEL a b c none list",
    "MGET a b c d",
];

struct Proxy(Child);

impl Drop for Proxy {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The replies to [`COMMANDS`] through a proxy for these servers.
fn replies(servers: &[Server]) -> Vec<Value> {
    let (port, file) = (free_port(), servers[0].path("nutcracker.yml"));
    let mut text = format!("pool:\n  listen: 127.0.0.1:{port}\n  redis: true\n  servers:\n");
    for (number, server) in servers.iter().enumerate() {
        text += &format!("   - 127.0.0.1:{}:1 server{number}\n", server.port());
    }
    fs::write(&file, text).expect("its configuration");
    let mut command = Command::new("nutcracker");
    command.args(["-a", "127.0.0.1", "-s", &free_port().to_string(), "-c"]);
    let _proxy = Proxy(
        command
            .arg(file)
            .stderr(Stdio::null())
            .spawn()
            .expect("it starts"),
    );
    let mut conn = eventually(SOON, "the proxy listens", || Conn::open(port).ok());
    COMMANDS.iter().map(|line| conn.run(line)).collect()
}

#[test]
fn single_servers_and_a_cluster_that_forwards_answer_as_redis_does() {
    let three = |launch: fn() -> Launch| [(); 3].map(|()| launch().start());
    if oracle().is_none() || subject_is_oracle() || !installed("twemproxy", "nutcracker", &["-V"]) {
        return;
    }
    let expected = replies(&three(|| oracle().expect("a Redis")));
    assert_eq!(expected[2].int(), Some(42));
    assert_eq!(replies(&three(subject)), expected);
    let nodes = (0..3).map(|_| subject().set("cluster-forward", "yes"));
    let cluster = Cluster::create(nodes.collect(), 0);
    assert_eq!(replies(&cluster.nodes), expected);
}
